/* The structs and functions that the files of the schema registry's REST API share. An "exchange" is one HTTP
 * request with its response. A "call" is a request that this broker sends to the registry's coordinator for
 * an exchange. */
#pragma once
#include "base/compression/unpacker.h"
#include "base/fairness/fair_cache.h"
#include "base/text/text.h"
#include "broker/request/caller.h"
#include "broker/services/registry/calls/registry_calls.h"
#include "broker/services/registry/rest/rest.h"
#include "proto/schema/Registry.h"
#include "schema/schema.h"

typedef struct RegistryResponse_Entry registry_entry;

/* A cache of the coordinator's responses to look-ups by schema id. An id never comes to mean another schema,
 * so even an old response has the right schema. */
struct response_cache {
    struct map entries; /* the coordinator's responses, by the key that look_up_key() makes of a request */
    struct fair_cache shares;
    struct uuid topic_id;
    /* After the coordinator has failed, look-ups that have a cached response don't wait for the coordinator
     * until this time. */
    int64_t outage_until;
    /* The time of the last deletion through this broker. A response that was cached before this time doesn't
     * count as fresh. */
    int64_t deleted_at;
};

struct registry_rest {
    struct net_loop *net;
    /* The queue in the thread pool for parsing and comparing schemas. It is separate from the queue that
     * decompresses records (node.unpacker), so that no schema delays a Produce request. */
    struct unpacker *workers;
    struct client_log log;
    struct response_cache cache;
    uint64_t seed;
};

struct exchange;
typedef void (*exchange_fn)(struct exchange *x);

enum rest_parameter {
    P_DEFAULT_TO_GLOBAL,
    P_DELETED,
    P_DELETED_AS_NEGATIVE,
    P_DELETED_ONLY,
    P_FETCH_MAX_ID,
    P_FIND_TAGS,
    P_FORCE,
    P_FORMAT,
    P_KEY,
    P_LATEST_ONLY,
    P_LIMIT,
    P_NORMALIZE,
    P_OFFSET,
    P_PERMANENT,
    P_RECURSIVE,
    P_RULE_TYPE,
    P_SUBJECT,
    P_SUBJECT_PREFIX,
    P_VALUE,
    P_VERBOSE,
    REST_PARAMETERS
};

/* The details of one route of the REST API. http_route.data points to this struct. */
struct rest_route {
    /* The ACL operation that the route needs on the subject's topic. A request without a subject needs the
     * operation on the cluster instead, except that OP_DESCRIBE then needs no ACL. */
    enum acl_operation right;
    enum registry_op operation;
    exchange_fn begin;
    void (*write)(struct exchange *x, const registry_entry *e); /* adds one result to the response */
    uint32_t parameters; /* a bit for each enum rest_parameter that this route reads */
};

/* One HTTP request to the schema registry, and its response. The struct is allocated in the request's
 * arena. */
struct exchange {
    struct registry_rest *rest;
    struct http_request *http;
    const struct rest_route *route;
    struct caller_identity caller;
    /* If a service sends the request on behalf of a user, this is that user. The request then needs the
     * permissions of both. Otherwise served.principal is NULL. */
    struct caller_identity served;
    /* The caller may name other users (metadata/payer.h), so the audit log names the served user. */
    bool is_served_trusted;
    struct registry_call call;
    struct arena call_arena; /* holds only the coordinator's last response */
    struct unpack_job job;
    exchange_fn work, then;
    struct slice cache_key; /* null if the response isn't to be cached */
    bool is_from_cache;
    /* The query's parameters; null if one is missing, or the route doesn't list it. */
    struct slice parameters[REST_PARAMETERS];
    /* True if the client may want the schema printed in another format. Printing needs the schemas that this
     * schema refers to. */
    bool wants_format;

    /* The response. If `status` is set, the response is an error. */
    int status;
    const char *message;
    struct bytes body;
    struct json json;

    int64_t to_skip, to_list; /* for paging: how many items of a list to skip, and how many to list */
    /* The schema version with which to respond; its id is 0 while there is no result. */
    registry_entry result;

    /* The next fields concern the schema in the request's body. */
    struct references references;
    bool copies_latest;              /* the body has no schema, so the latest version's schema is used */
    VECTOR(const char *) objections; /* why the schema isn't compatible */
    int n_comparisons;
};

/* ---- exchange.c. exchange_call(), exchange_work() and exchange_respond() respond with the exchange's error,
 * if it has one before or after their work ---- */

/* Sends x->call.in to the registry's coordinator, and then runs `then`. */
void exchange_call(struct exchange *x, exchange_fn then);
/* Runs `work` in the thread pool, and then `then` on the event loop. */
void exchange_work(struct exchange *x, exchange_fn work, exchange_fn then);
void exchange_respond(struct exchange *x);
/* Like exchange_call(), but uses a cached response of the coordinator if that is younger than `fresh_ms`, or
 * if there is no coordinator. */
void exchange_call_cached(struct exchange *x, int64_t fresh_ms, exchange_fn then);
/* Returns the key under which the coordinator's response to a look-up by schema id or GUID is cached. The key
 * is allocated from the request's arena. */
struct slice look_up_key(struct http_request *r, int32_t skip);
void exchange_serve(struct http_request *r); /* the handler of every route */
/* Sets the error with which the request will be answered, unless an error is set already. Always returns
 * false. */
bool exchange_fail(struct exchange *x, enum registry_status status, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
bool exchange_may_see(const struct exchange *x, struct slice subject);
/* Writes to the audit log that the request is refused because exchange_may_see() is false for `subject`. */
void exchange_audit_unseen(const struct exchange *x, struct slice subject);
/* Returns true if the client has the ACL operation `right` on the subject's topic. With a null subject, the
 * operation is checked on the cluster. */
bool exchange_authorize(struct exchange *x, enum acl_operation right, struct slice subject);
/* Returns NULL if the coordinator's response has no result. */
const registry_entry *exchange_first_result(const struct exchange *x);

/* ---- parameters.c ---- */

/* Reads the query parameters of the HTTP request into x->parameters. If a parameter is refused, sets the error
 * with which the request will be answered, and returns false. */
bool exchange_read_parameters(struct exchange *x);
bool exchange_flag(const struct exchange *x, enum rest_parameter p);
/* Iterates over the values of a query parameter that may be repeated. Set `rest` to the request's query
 * before the first call. */
bool exchange_next_parameter(struct exchange *x, enum rest_parameter p, struct slice *rest,
                             struct slice *value);

/* ---- audit.c ---- */

/* Returns true if the HTTP request may make a change. If too many of the user's audit lines aren't written
 * yet, sets the error with which the request will be answered, and returns false. */
bool exchange_may_change(struct exchange *x);
/* Writes a line to the audit log if the request in x->call has changed the registry, or may have changed it.
 * Call this after each request to the registry's coordinator. */
void exchange_audit_call(struct exchange *x);

/* ---- schemas.c ---- */

/* Serves the operations that have a schema in their body: REGISTRY_REGISTER, REGISTRY_LOOK_UP and
 * REGISTRY_CHECK. */
void serve_posted_schema(struct exchange *x);
/* Responds to the HTTP request with the schema version in x->result, in the format that the client wants. */
void respond_with_result(struct exchange *x);
