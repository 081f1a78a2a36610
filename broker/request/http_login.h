/* Logs an HTTP request in by the name and password in its header Authorization (Basic, RFC 7617). The users are those that a listener's
 * mechanisms PLAIN and SCRAM know. Nothing is cached, so a changed password counts at once.
 *
 * Loop:   that of `net`. The pool stretches the passwords, one at a time.
 * Memory: from the request's arena.
 * Always: a wrong login is refused after connection.failed.authentication.delay.ms, and in the same way whether or not its user exists. */
#pragma once
#include "broker/node/node.h"
#include "broker/request/client_log.h"
#include "broker/request/listener_security.h"
#include "net/http/server.h"

/* For the server's headers. */
#define HTTP_LOGIN_HEADER "WWW-Authenticate: Basic realm=\"weir\", charset=\"UTF-8\"\r\n"

struct http_logins {
    struct net_loop *net; /* its image has the users */
    const char *listener; /* for log lines */
    struct pool_queue queue;
    struct client_log log;
};

struct http_logins *http_logins_new(struct net_loop *net, const char *listener); /* on any loop */
void http_logins_drop(struct http_logins *all); /* after the last request; NULL is fine */

/* For a server's admit(): either refuses the request, or calls `done` later. `security` is lent for this call. */
struct principal;
typedef void (*http_login_done)(struct http_request *r, const struct principal *user);
void http_login(struct http_logins *all, const struct listener_security *security, struct http_request *r,
                http_login_done done);
