/* The IP addresses from which nodes have called lately. A node that has restarted elsewhere can be reached there while DNS caches still
 * give its old address. An entry is only a hint: it may be the address of a NAT gateway or a proxy.
 *
 * 1. A node has one entry, the newest. It counts for SEEN_ADDRESS_MS. In a full table the oldest gives way.
 * 2. A loopback address gets no entry, because it means something else on each machine.
 * Loop:  one loop adds, and any loop reads. A reader misses an entry while its address changes.
 * Times: those of loop_now(). A zeroed struct is empty. */
#pragma once
#include "base/io.h"
#include "base/text/ip.h"
#include <stdatomic.h>

enum { SEEN_ADDRESSES_MAX = 64, SEEN_ADDRESS_MS = 10000 };

struct seen_address {
    int32_t node;
    uint8_t ip[IP_BYTES];
    int64_t at;
};

struct seen_addresses {
    struct seen_slot {
        atomic_uint changes; /* of node and ip; odd during one */
        _Atomic int32_t node;
        _Atomic uint64_t ip[2];
        _Atomic int64_t until;
    } slots[SEEN_ADDRESSES_MAX];
};

void seen_addresses_add(struct seen_addresses *s, const struct seen_address *a);
int seen_addresses_list(const struct seen_addresses *s, int64_t now,
                        struct seen_address out[SEEN_ADDRESSES_MAX]);
/* Finds the node's address, unless it is among the `n` that its name resolves to. `s` may be NULL. */
bool seen_addresses_find_other(const struct seen_addresses *s, int32_t node, int64_t now,
                               const struct addr *resolved, int n, uint8_t ip[IP_BYTES]);
