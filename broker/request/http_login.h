/* Logs a request of an http_port in by its header Authorization. Basic (RFC 7617) takes the users that a listener's mechanisms PLAIN and
 * SCRAM know, and Bearer (RFC 6750) the tokens of OAUTHBEARER.
 *
 * Loop:   that of `net`. The pool checks passwords and tokens, one at a time. The clients' addresses take turns.
 * Memory: from the request's arena, and the cache of net/http/login.h.
 * Always: 1. a wrong login is refused after connection.failed.authentication.delay.ms, and in the same way whether or not its user exists
 *         2. a changed password and an expired token count at once */
#pragma once
#include "broker/node/node.h"
#include "broker/request/client_log.h"
#include "broker/request/listener_security.h"
#include "net/http/login.h"
#include "net/http/queue.h"

struct http_logins {
    struct net_loop *net; /* its image has the users */
    const char *listener; /* for log lines */
    struct http_queue turns;
    struct pool_queue queue;
    struct login_cache cache;
    struct client_log log;
};

/* On any loop. */
struct http_logins *http_logins_new(struct net_loop *net, const char *listener, int waiting_max);
void http_logins_drop(struct http_logins *all); /* after the last request; NULL is fine */

enum http_login_ways { LOGIN_BY_PASSWORD, LOGIN_BY_PASSWORD_OR_TOKEN };
/* For admit() of a port that has logins: either refuses the request or calls `done`, perhaps inside this call. */
struct principal;
typedef void (*http_login_done)(struct http_request *r, const struct principal *user);
void http_login(struct http_request *r, enum http_login_ways ways, http_login_done done);
