/* Checks the name and the password of HTTP Basic by logging in to the cluster with them.
 *
 * Loop:   the server's. Another loop may create and drop it.
 * Memory: from the request's arena, and the cache of net/http/login.h.
 * Always: 1. a password that was changed or deleted stops working within SQL_LOGIN_CACHE_MS
 *         2. a wrong one is refused after half a second, and an address has at most four tries at a time */
#pragma once
#include "net/client/client.h"
#include "net/http/login.h"

enum { SQL_LOGIN_CACHE_MS = 30000 };

struct sql_logins;
/* Takes the options of the server's own client, which has a login. */
struct sql_logins *sql_logins_new(const struct client_options *own);
void sql_logins_stop(struct sql_logins *all); /* refuses the requests that wait */
void sql_logins_drop(struct sql_logins *all); /* after the last request */

/* For admit(): either refuses the request or calls `done`, perhaps inside this call. */
void sql_log_in(struct sql_logins *all, struct http_request *r,
                void (*done)(struct http_request *r, const char *principal));
