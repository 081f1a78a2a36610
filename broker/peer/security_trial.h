/* Tries out new TLS and SASL settings of this node before a client's change is accepted.
 * Loop:   the pool, because it reads files. It changes nothing.
 * Always: settings pass only if
 *         1. all listeners, and this node's own connections, can use them;
 *         2. the node can still connect to itself as to another node, if it could before. The other nodes get their change earlier or
 *            later, so the old settings must also work on either side. */
#pragma once
#include "broker/peer/dial.h"

/* If it returns false, `why` has a sentence for the client. */
bool security_trial_passes(const struct node *node, const struct config *before, const struct config *after,
                           char *why, size_t why_size);
/* The first half of 2, for changes that no request to this node has made. Also false if the node has no secure listener of that kind. */
bool security_connects_to_itself(const struct node *node, const struct config *c, enum dial_to to, char *why,
                                 size_t why_size);
