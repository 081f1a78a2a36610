/* Fills node.seen_addresses (net/seen_addresses.h), so that nodes reach one that has restarted with a new address before DNS caches
 * know it. "Names" in net/client/client.h says how connections use that table.
 *
 * 1. Every node sends NodeAddresses to each controller, twice a second. The controller notes where the request comes from, and responds
 *    with its whole table. So it is enough that a restarted node reaches one controller, and no quorum is needed.
 * 2. A node is noted only in its first two minutes, or for dns.cache.ms if that is longer. Afterwards its name alone counts, because the
 *    operator may have chosen a proxy or a network with it.
 * 3. An entry doesn't get younger by being passed on.
 * 4. Nothing is sent unless the settings give another controller by a host name.
 * Loop: the cluster's. It is a row of node/parts.def. */
#pragma once
#include "broker/node/node.h"

struct address_exchange *address_exchange_new(struct net_loop *net); /* NULL: this loop needs none */
void address_exchange_stop(struct address_exchange *x, struct msg *call);
void address_exchange_drop(struct address_exchange *x);
