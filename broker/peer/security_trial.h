/* Tries out new TLS and SASL settings of this node before a client's change of these settings is accepted, so
 * that a mistake can't cut the node off.
 * Loop:   the thread pool, because the functions read files. They change nothing.
 * Always: the new settings pass only if both of these hold:
 *           1. All listeners, and this node's own connections to other nodes, can use the new settings.
 *           2. If the node could connect to itself before, as it would to another node, it still can. The
 *              other nodes get the change earlier or later than this node. So such a connection must also
 *              work with the old settings at one end and the new settings at the other. */
#pragma once
#include "broker/peer/dial.h"

/* Returns true if the node may change its TLS and SASL settings from `before` to `after` without cutting
 * itself off from other nodes. If it returns false, `why` has a sentence for the client that has asked for
 * the change. */
bool security_trial_passes(const struct node *node, const struct config *before, const struct config *after,
                           char *why, size_t why_size);
/* Returns true if this node, with the TLS and SASL settings in `c`, could connect to its own listener as it
 * would to another node's listener. Also returns false if the node has no secure listener for `to`. Use it to
 * test a change that didn't come as a request to this node, such as a certificate file that was replaced. */
bool security_connects_to_itself(const struct node *node, const struct config *c, enum dial_to to, char *why,
                                 size_t why_size);
