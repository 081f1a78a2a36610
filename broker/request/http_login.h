/* Authenticates a request to one of the node's HTTP ports by its Authorization header. The scheme Basic (RFC
 * 7617) accepts the users of the SASL mechanisms PLAIN and SCRAM. The scheme Bearer (RFC 6750) accepts the
 * tokens of OAUTHBEARER.
 *
 * Loop:   the loop of `net`. The thread pool checks passwords and tokens, one at a time, and serves the
 *         clients' addresses in turn.
 * Memory: from the request's arena, and the gate of net/http/login.h.
 * Always: 1. a wrong login is refused after connection.failed.authentication.delay.ms, and in the same way
 *            whether or not its user exists
 *         2. an old password and an expired token are refused at once, despite the cache */
#pragma once
#include "broker/node/node.h"
#include "broker/request/client_log.h"
#include "broker/request/listener_security.h"
#include "net/http/login.h"

struct http_logins {
    struct net_loop *net; /* the event loop whose metadata image has the SCRAM users */
    const char *listener; /* the port's name, for log lines */
    struct login_gate gate;
    struct pool_queue queue;
    struct client_log log;
};

/* Creates the login state of one HTTP port. May be called on any loop. */
struct http_logins *http_logins_new(struct net_loop *net, const char *listener, int conns_max);
/* Frees the login state of an HTTP port, after the port's last request. `all` may be NULL. */
void http_logins_drop(struct http_logins *all);

enum http_login_ways { LOGIN_BY_PASSWORD, LOGIN_BY_PASSWORD_OR_TOKEN };
/* http_login() authenticates an HTTP request. Call it from the admit() callback of a port that requires
 * logins. It either refuses the request, or calls `done` with the user, perhaps before http_login()
 * returns. */
struct principal;
typedef void (*http_login_done)(struct http_request *r, const struct principal *user);
void http_login(struct http_request *r, enum http_login_ways ways, http_login_done done);
