/* What a node needs to connect to ("dial") other nodes: their addresses, and its own certificates and logins.
 * Loop: any, unless a function's comment names a loop. */
#pragma once
#include "broker/node/node.h"
#include "net/client/client.h"

enum { DIAL_HOST_MAX = 255, DIAL_TEXT_MAX = DIAL_HOST_MAX + 16 };

enum dial_to { DIAL_BROKERS, DIAL_CONTROLLERS };

/* Reads this node's certificates and login for connections to brokers or to controllers. May block. Sets *out
 * to NULL if these connections use plain text. */
enum err dial_read_credentials(const struct node *node, const struct config *c, enum dial_to to, char *why,
                               size_t why_size, struct client_security **out);
/* Reads the credentials for connections to brokers and to controllers, and stores them in `node`. Call it on
 * the control loop, before the first connection. */
enum err dial_load_credentials(struct node *node, const struct config *c, char *why, size_t why_size);
/* Returns the listener name and security settings for connections to other brokers or controllers. */
const struct config_peers *dial_peer_settings(const struct node *node, enum dial_to to);
/* Reloads the credentials that dial_load_credentials() has read, after their files or settings have changed.
 * `c` has the newest settings. */
void dial_renew_credentials(struct node *node, const struct config *c, enum dial_to to);
/* Returns the endpoint at which other brokers reach the broker `b`: that of the inter-broker listener
 * (config_brokers()), or else the broker's first endpoint. Returns NULL if the broker has no endpoint. */
const struct endpoint *dial_broker_endpoint(const struct node *node, const struct image_broker *b);
/* Finds the address of the node `id`, or returns false if the address is unknown. A broker's address comes
 * from its registration. A controller's address comes from dial_find_listed_voter(), or else from its
 * registration. Call it on the event loop `net`. *host is valid only during that loop's current callback. */
bool dial_find_address(const struct net_loop *net, enum dial_to to, int32_t id, struct slice *host,
                       uint16_t *port);
/* Writes the address as host:port or [v6]:port. `host` must have at most DIAL_HOST_MAX characters. */
void dial_format_address(char to[DIAL_TEXT_MAX], struct slice host, uint16_t port);

/* ---- voters that move to another machine ----
 *
 * controller.quorum.voters says where the voters are for as long as the node runs. But cluster.nodes, from
 * which that setting may be derived, only says where they were when the list was written. So among nodes with
 * cluster.nodes, each node's entry for itself counts more than the other nodes' entries for it. */

/* Returns true if this node's list of voters comes from cluster.nodes. */
bool dial_voters_may_move(const struct config *c);
/* Notes that the voter `id` is no longer at the address that this node's list has for it. */
void dial_note_voter_moved(const struct node *node, int32_t id);
/* Returns the voter's entry in controller.quorum.voters. Returns NULL if there is none, or if the voter has
 * moved. */
const struct config_voter *dial_find_listed_voter(const struct node *node, int32_t id);
/* Writes the address with which the controller `id` has registered. Returns false if there is none. */
bool dial_registered_controller(const struct config *c, const struct image *image, int32_t id,
                                char to[DIAL_TEXT_MAX]);
/* Writes the address with which a controller with the settings `c` registers, or "" for a broker. */
void dial_own_controller(const struct config *c, char to[DIAL_TEXT_MAX]);
