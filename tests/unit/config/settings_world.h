/* Changes the settings of a node_world.h. */
#pragma once
#include "tests/unit/broker/support/node_world.h"

/* Restarts the node with a SASL_SSL listener SECURE, on which brokers log in with GSSAPI. It also has PLAIN. The files /a.pem and /b.pem
 * are key stores, and /a.crt, /b.crt and /both.crt trust stores for them. The node uses those of a. */
void node_add_secure_listener(struct node_world *w);
/* Starts node 2 in the same cluster. */
struct weir_node *node_add_broker(struct node_world *w);
