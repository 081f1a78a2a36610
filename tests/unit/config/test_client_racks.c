#include "config/client_racks.h"
#include "tests/unit/config/config_world.h"
#include <stdio.h>

static const struct {
    const char *address, *rack;
} ADDRESSES[] = {
    {"10.0.15.255", "a"},     {"10.0.16.0", "b"},   {"10.1.0.1", "rest"}, {"10.0.16.7", ""},
    {"::ffff:10.0.0.1", "a"}, {"2001:db8::1", "c"}, {"2001:db9::1", ""},  {"192.168.0.1", ""},
};

/* An address has the rack of the smallest range that it is in, whatever the order of the ranges. */
TEST_EACH(client_racks, the_smallest_range_counts, ADDRESSES)
{
    struct small_world w;
    struct config *c = small_config(
        &w,
        "client.rack.ranges=10.0.0.0/20=a, 10.0.0.0/8 = rest,10.0.16.0/20=b,10.0.16.7=,2001:db8::/32=c\n");
    uint8_t ip[IP_BYTES];

    CHECK(ip_parse(SLICE(row->address), ip));
    CHECK(slice_eq(config_client_rack(c, ip), SLICE(row->rack)));
    heap_drop(w.heap);
}

static const struct {
    const char *value, *refusal;
} VALUES[] = {
    {"10.0.0.0/24=a,10.0.1.0/24=b;10.0.2.0/24=c", "the element 10.0.1.0/24=b;10.0.2.0/24=c has"},
    {"10.0.0.0/24=a 10.0.1.0/24=b", "the element 10.0.0.0/24=a 10.0.1.0/24=b has"},
    {"10.0.0.0/24=a; 10.0.1.0/24", "the element 10.0.0.0/24=a; 10.0.1.0/24 has"},
    {"10.0.0.0/24=a,10.0.1.0/24=b,10.0.0.7/24=c", "10.0.0.0/24=a and 10.0.0.7/24=c"},
    {"10.0.0.0/24=a,10.0.1.0/33=b", "the element 10.0.1.0/33=b"},
    {"10.0.0.0/24=/eu/1,10.0.0.7/24=/eu/1,10.0.0.0/25=b,0.0.0.0/0=c,::/96=d", NULL},
};

/* A change or a settings file with a sure slip is refused, and the error names the element. */
TEST_EACH(client_racks, a_slip_is_refused, VALUES)
{
    struct small_world w;
    char why[512] = "", file[200];

    CHECK_EQ(config_check(small_config(&w, ""), CONFIG_BROKER, SLICE(""), SLICE("client.rack.ranges"),
                          SLICE(row->value), why, sizeof(why)),
             row->refusal ? E_INVALID_REQUEST : E_OK);
    CHECK(!row->refusal || strstr(why, row->refusal));
    snprintf(file, sizeof(file), "client.rack.ranges=%s", row->value);
    CHECK_EQ(small_load(&w, file) != NULL, row->refusal == NULL);
    heap_drop(w.heap);
}

/* The metadata may already have a value with a slip. The value's other elements still count. */
TEST(client_racks, a_stored_slip_stops_no_node)
{
    const struct config_entry stored = {.name = SLICE("client.rack.ranges"),
                                        .value = SLICE("10.0.0.0/24=a,10.0.1.0/24=b;10.0.2.0/24=c")};
    struct small_world w;
    uint8_t ip[IP_BYTES];

    CHECK(ip_parse(SLICE("10.0.0.1"), ip));
    CHECK(slice_eq(config_client_rack(config_with_dynamic(small_config(&w, ""), &stored, 1, NULL, 0), ip),
                   SLICE("a")));
    heap_drop(w.heap);
}
