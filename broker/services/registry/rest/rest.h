/* Confluent's REST API of a schema registry, as routes for net/http/server.h. routes.c has the table, with the right that each needs.
 *
 * Loop:   a serving loop, after its first image. The pool parses and compares schemas, and users take turns there.
 * Memory: a request has its body, one response of the coordinator, and its own response. The server's admit() limits the requests.
 * Always: 1. a subject has the ACLs of a topic: that of its name, without "-key" or "-value"
 *         2. a client sees a schema only if it may describe one of its subjects
 *         3. each admitted request gets its response, also after the loop's registry_calls have stopped */
#pragma once
#include "broker/node/node.h"
#include "net/http/server.h"

struct principal;

extern const struct http_route registry_routes[];

struct registry_rest *registry_rest_new(struct net_loop *net); /* on any loop */
void registry_rest_drop(struct registry_rest *rest);           /* after the last request */

/* If so, the request needs no coordinator. */
bool registry_rest_has_cached(const struct registry_rest *rest, struct http_request *r);
/* For admit(), when the user is known: refuses the request, or admits it. `user` must last as long as the request. */
void registry_rest_admit(struct registry_rest *rest, struct http_request *r, const struct principal *user);
/* Responds with an error, as the API's clients expect it. `code` is an enum registry_status or an HTTP status. */
void registry_rest_refuse(struct http_request *r, int code, struct slice message);
