/* The SQL server's audit log. The brokers see only the server's own user, so the server records what it
 * decides about its callers, on its stderr and in the form of a node's audit lines:
 *
 *     allowed: User:bob from 192.0.2.8: DELETE TOPIC orders (SQL)
 *     changed: User:bob from 192.0.2.8: DROP SOURCE ORDERS
 *     denied: User:eve from 192.0.2.7: "no ACL lets User:eve READ the topic orders" (SQL)
 *
 * Always: 1. No line about a change is dropped. While too many lines aren't written yet, the worker that adds
 *            a line waits.
 *         2. Lines about refusals are rate-limited for each address (net/client_log.h).
 *         3. No line has a statement's text, because its literals may be confidential. */
#pragma once
#include "net/client_log.h"
#include "net/http/server.h"
#include "sql/server/rights.h"

/* ---- on a worker ---- */

/* Records that the caller was allowed to create or delete a topic. Other rights need no line. */
void sql_audit_right(struct io *io, const struct sql_caller *caller, enum sql_right right, const char *topic);
/* Records changes of the catalog. Without `is_confirmed`, the server doesn't know whether they took effect. */
void sql_audit_edits(struct io *io, const struct sql_caller *caller, const struct sql_edits *edits,
                     bool is_confirmed);

/* ---- on the loop of `log` ---- */

void sql_audit_denial(struct client_log *log, const struct sql_caller *caller, const char *reason);
/* Records the refusal of a request's login, unless the request has no credentials. */
void sql_audit_failed_login(struct client_log *log, struct sql_rights *rights, struct http_request *r);
