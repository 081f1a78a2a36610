/* Confluent's REST API of a schema registry, as routes for net/http/server.h. routes.c has the table of
 * routes, with the ACL operation that each route needs.
 *
 * Loop:   a serving loop, once it has the metadata. The thread pool parses and compares schemas, and users
 *         take turns there.
 * Memory: a request holds its body, one response of the coordinator, and its own response. The HTTP server's
 *         admit() limits the number of requests.
 * Always: 1. a subject has the ACLs of the topic that has the subject's name without "-key" or "-value"
 *         2. a client sees a schema only if the client may describe one of the schema's subjects
 *         3. each admitted request gets its response, also after the loop's calls to the coordinator
 *            (registry_calls.h) have stopped */
#pragma once
#include "broker/node/node.h"
#include "net/http/server.h"

struct principal;

extern const struct http_route registry_routes[];

struct registry_rest *registry_rest_new(struct net_loop *net); /* may be called on any loop */
void registry_rest_drop(struct registry_rest *rest);           /* after the last request */

/* Returns true if the response to `r` is in the cache, so that the request needs no coordinator. */
bool registry_rest_has_cached(const struct registry_rest *rest, struct http_request *r);
/* Refuses or admits an HTTP request. Call it from the server's admit() callback, once the user is known.
 * `user` must last as long as the request. */
void registry_rest_admit(struct registry_rest *rest, struct http_request *r, const struct principal *user);
/* Responds with an error, in the format that clients of Confluent's API expect. `code` is an enum
 * registry_status or an HTTP status. */
void registry_rest_refuse(struct http_request *r, int code, struct slice message);
