#include "config/client_racks.h"
#include "tests/unit/config/config_world.h"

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
