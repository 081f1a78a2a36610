/* What a node needs to connect to others: their addresses, and its own certificates and logins.
 * Loop: any, unless a function names one. */
#pragma once
#include "broker/node/node.h"
#include "net/client/client.h"

enum { DIAL_HOST_MAX = 255, DIAL_TEXT_MAX = DIAL_HOST_MAX + 16 };

enum dial_to { DIAL_BROKERS, DIAL_CONTROLLERS };

/* Reads this node's certificates and login for connections to other nodes. It may block. *out is NULL for plain text. */
enum err dial_read_credentials(const struct node *node, const struct config *c, enum dial_to to, char *why,
                               size_t why_size, struct client_security **out);
/* Reads both kinds, for the node to use. On the control loop, before the first connection. */
enum err dial_load_credentials(struct node *node, const struct config *c, char *why, size_t why_size);
/* Returns the listener name and security settings for connections to other brokers or controllers. */
const struct config_peers *dial_peer_settings(const struct node *node, enum dial_to to);
/* Reloads what dial_load_credentials() has read, after its files or settings have changed. c: the newest settings. */
void dial_renew_credentials(struct node *node, const struct config *c, enum dial_to to);
/* The endpoint for other brokers (config_brokers()), else the first one. NULL: none. */
const struct endpoint *dial_broker_endpoint(const struct node *node, const struct image_broker *b);
/* On that loop: the address of a broker from its registration, or of a controller from controller.quorum.voters or else its
 * registration. Lent for this callback. False: unknown. */
bool dial_find_address(const struct net_loop *net, enum dial_to to, int32_t id, struct slice *host,
                       uint16_t *port);
/* host:port or [v6]:port; the host has at most DIAL_HOST_MAX characters. */
void dial_format_address(char to[DIAL_TEXT_MAX], struct slice host, uint16_t port);
