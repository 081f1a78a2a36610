/* Authenticates the SQL server's callers. The user name and password of HTTP Basic are checked by logging in
 * to the Kafka cluster with them.
 *
 * Loop:   the HTTP server's loop. Another loop may create and drop the `struct sql_logins`.
 * Memory: comes from the request's arena, and from the cache of net/http/login.h.
 * Always: 1. A password that was changed or deleted stops working within SQL_LOGIN_CACHE_MS.
 *         2. A wrong password is refused after half a second. net/http/login.h limits the attempts.
 *         3. While the chosen broker responds, no other broker is asked. So a dead machine among the bootstrap
 *            servers delays no refusal, and no login that waits for its turn behind that refusal. */
#pragma once
#include "net/client/client.h"
#include "net/http/login.h"

enum { SQL_LOGIN_CACHE_MS = 30000 };

struct sql_logins;
/* `own` has the options of the server's own Kafka client, which must have a login. */
struct sql_logins *sql_logins_new(const struct client_options *own);
/* Chooses the broker that checks passwords, as host:port. It should be alive, and have current metadata. With
 * NULL, and from the broker's first failure to the next call, all bootstrap servers are asked. */
void sql_logins_choose_broker(struct sql_logins *all, const char *address);
void sql_logins_stop(struct sql_logins *all); /* Refuses the requests that still wait for their login. */
/* Frees `all`. Call it after the last HTTP request has ended. */
void sql_logins_drop(struct sql_logins *all);

/* Checks a request's login, from the HTTP server's admit() callback. Either refuses the request or calls
 * `done`, perhaps before returning. */
void sql_log_in(struct sql_logins *all, struct http_request *r,
                void (*done)(struct http_request *r, const char *principal));
