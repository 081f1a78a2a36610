/* A table of the IP addresses from which other nodes have recently sent requests. When a node has restarted
 * at a new address, it can be reached at the address in this table while DNS caches still return the old
 * address. An entry is only a hint, because it may be the address of a NAT gateway or a proxy.
 *
 * 1. A node has one entry, with its newest address. The entry expires after SEEN_ADDRESS_MS. If the table is
 *    full, the oldest entry is replaced.
 * 2. A loopback address gets no entry, because such an address means something else on each machine.
 *
 * Times are on the clock of loop_now(). A zeroed struct is an empty table.
 *
 * Loop: only one loop adds entries, and any loop may read. A reader doesn't see an entry while the entry's
 *       address is being changed. */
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
        /* A sequence lock that protects `node` and `ip`. The counter is odd while they are being changed. */
        atomic_uint changes;
        _Atomic int32_t node;
        _Atomic uint64_t ip[2];
        _Atomic int64_t until;
    } slots[SEEN_ADDRESSES_MAX];
    /* Bit N is set once node N has named another address than the settings have for it (peer/dial.h). */
    _Atomic uint64_t moved_nodes;
};

void seen_addresses_add(struct seen_addresses *s, const struct seen_address *a);
int seen_addresses_list(const struct seen_addresses *s, int64_t now,
                        struct seen_address out[SEEN_ADDRESSES_MAX]);
/* Copies the address from which the node was last seen to `ip`, and returns true. Returns false if there is
 * no such address, or if it is among the `n` addresses in `resolved`, to which the node's host name resolves.
 * `s` may be NULL. */
bool seen_addresses_find_other(const struct seen_addresses *s, int32_t node, int64_t now,
                               const struct addr *resolved, int n, uint8_t ip[IP_BYTES]);
