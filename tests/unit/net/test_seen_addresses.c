/* Tests the table of addresses from which nodes have called. */
#include "net/seen_addresses.h"
#include "tests/check.h"

static void add(struct seen_addresses *s, int32_t node, const char *ip, int64_t ms)
{
    struct seen_address a = {.node = node, .at = ms * NS_PER_MS};

    CHECK(ip_parse(SLICE(ip), a.ip));
    seen_addresses_add(s, &a);
}

/* The last byte of the node's address; -1: it has none. */
static int find(const struct seen_addresses *s, int32_t node, int64_t ms)
{
    uint8_t ip[IP_BYTES];

    return seen_addresses_find_other(s, node, ms * NS_PER_MS, NULL, 0, ip) ? ip[IP_BYTES - 1] : -1;
}

/* A node's newest address counts until it expires. Neither older news nor a loopback address replaces it. */
TEST(seen_addresses, the_newest_address_counts_for_a_while)
{
    struct seen_addresses s = {0};

    CHECK_EQ(find(&s, 0, 0), -1);
    add(&s, 0, "10.0.0.1", 1);
    add(&s, 0, "10.0.0.3", 3);
    add(&s, 0, "10.0.0.2", 2);
    add(&s, 0, "127.0.0.6", 4);
    CHECK_EQ(find(&s, 0, SEEN_ADDRESS_MS + 2), 3);
    CHECK_EQ(find(&s, 0, SEEN_ADDRESS_MS + 3), -1);
}

/* A full table forgets the node that has been silent longest. */
TEST(seen_addresses, the_oldest_entry_gives_way)
{
    struct seen_addresses s = {0};

    for (int i = 0; i <= SEEN_ADDRESSES_MAX; i++)
        add(&s, i, "10.0.0.1", i);
    for (int i = 0; i <= SEEN_ADDRESSES_MAX; i++)
        CHECK_EQ(find(&s, i, SEEN_ADDRESSES_MAX), i == 0 ? -1 : 1);
}
