/* Reports failed logins and denied requests, in the node's log and as events for `weir events`
 * (broker/events). A client that has no login can cause both at will, so three rules apply:
 *
 * 1. A refusal becomes an event only if it passes the log's rate limit for the client's address
 *    (client_log.h). So an event's count is a lower bound.
 * 2. Repeated events are merged into a fixed number of streaks (events/history.h): two for failed logins, and
 *    one for each user and operation. All refusals of clients without a login count as one source in the
 *    history, however many addresses those clients have.
 * 3. No text that such a client has chosen is recorded. A failed login names its user only if that user
 *    exists, because people type their password in place of their name. A denial of ANONYMOUS names its
 *    resource only if the resource is a topic that exists.
 *
 * Loop: the loop of `log`. */
#pragma once
#include "broker/request/caller.h"

struct sasl_rules;

struct failed_login {
    const struct net_loop *net; /* the event loop whose metadata image has the SCRAM users */
    struct client_log *log;
    const struct addr *peer;
    const char *listener, *mechanism, *why;
    struct slice user;
    /* If the client has only claimed to be `user`: the listener's SASL settings, which are used to check that
     * such a user exists. NULL if a certificate or a token has proven the name. */
    const struct sasl_rules *claimed_at;
};

void tell_failed_login(const struct failed_login *f);
/* Records an event about a denied operation. Call it only if the denial has passed the log's rate limit
 * (client_log.h). */
void tell_denial(const struct caller_identity *c, enum acl_operation op, enum acl_resource type,
                 struct slice name);
