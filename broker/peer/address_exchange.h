/* Lets nodes reach a node that has restarted with a new IP address, before DNS caches know that address. The
 * nodes exchange the addresses that they have seen, and keep them in the table node.seen_addresses
 * (net/seen_addresses.h). "Names" in net/client/client.h says how connections use that table.
 *
 * 1. Every node sends a NodeAddresses request to each controller, twice a second. The controller notes the
 *    address that the request comes from, and responds with its whole table. So it is enough that a restarted
 *    node reaches one controller, and no quorum is needed.
 * 2. A node's address is noted only in the node's first two minutes, or for dns.cache.ms if that is longer.
 *    Afterwards only the node's host name counts, because the operator may have used the name to choose a
 *    proxy or a network.
 * 3. An entry of the table keeps its age when it is passed on to another node.
 * 4. A node sends no requests unless its settings name another controller by a host name.
 *
 * Loop: the cluster's loop. The exchange is one of the components in node/parts.def. */
#pragma once
#include "broker/node/node.h"

/* Starts asking the controllers regularly for the IP addresses at which they have seen other nodes. Returns
 * NULL, and does nothing, unless `net` is the event loop for Raft and heartbeats, and the settings name
 * another controller by a host name. */
struct address_exchange *address_exchange_new(struct net_loop *net);
void address_exchange_stop(struct address_exchange *x, struct msg *call);
void address_exchange_drop(struct address_exchange *x);
