/* What the files of the REST API share. */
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

/* The coordinator's responses for ids. An id never means another schema, so no response is too old to be right. */
struct response_cache {
    struct map entries; /* a look-up → its response */
    struct fair_cache shares;
    struct uuid topic_id;
    int64_t outage_until; /* the coordinator has just failed, so until then nobody waits for what is cached */
    int64_t deleted_at;   /* of the last deletion through this broker. No older response is fresh */
};

struct registry_rest {
    struct net_loop *net;
    struct unpacker *workers; /* not the node's, so that no schema delays a produce */
    struct client_log log;
    struct response_cache cache;
    uint64_t seed;
};

struct exchange;
typedef void (*exchange_fn)(struct exchange *x);

enum rest_parameter {
    P_ALIASES,
    P_ASSOCIATION_TYPE,
    P_DEFAULT_TO_GLOBAL,
    P_DELETED,
    P_DELETED_AS_NEGATIVE,
    P_DELETED_ONLY,
    P_FETCH_MAX_ID,
    P_FORCE,
    P_FORMAT,
    P_KEY,
    P_LATEST_ONLY,
    P_LIFECYCLE,
    P_LIMIT,
    P_NORMALIZE,
    P_OFFSET,
    P_PERMANENT,
    P_RESOURCE_TYPE,
    P_SUBJECT,
    P_SUBJECT_PREFIX,
    P_VALUE,
    P_VERBOSE,
    REST_PARAMETERS
};

/* http_route.data */
struct rest_route {
    /* On the subject's topic. Without a subject: on the cluster, but OP_DESCRIBE needs nothing. */
    enum acl_operation right;
    enum registry_op operation;
    exchange_fn begin;
    void (*write)(struct exchange *x, const registry_entry *e); /* adds a result to the response */
    uint32_t parameters; /* a bit for each enum rest_parameter that takes effect */
};

/* One request and its response. It lies in the request's arena. */
struct exchange {
    struct registry_rest *rest;
    struct http_request *http;
    const struct rest_route *route;
    struct caller_identity caller;
    /* The user for whom a service sends the request, and whose rights it needs too. principal NULL: there is none. */
    struct caller_identity served;
    struct registry_call call;
    struct arena call_arena; /* has only the last response */
    struct unpack_job job;
    exchange_fn work, then;
    struct slice cache_key; /* null: the response isn't cached */
    bool is_from_cache;
    struct slice parameters[REST_PARAMETERS]; /* null: it is missing, or the route doesn't list it */
    bool wants_format; /* the schema may have to be printed in another way, which needs its imports */

    /* The response. With a status it is an error. */
    int status;
    const char *message;
    struct bytes body;
    struct json json;

    int64_t to_skip, to_list; /* of a list's items */
    registry_entry result;    /* its id is 0 while there is none */

    /* The schema in the request's body. */
    struct references references;
    bool copies_latest;              /* the body has none, so it is that of the latest version */
    VECTOR(const char *) objections; /* why it isn't compatible */
    int n_comparisons;
};

/* ---- exchange.c. The first three end the request with its error, if it has one before or after their work ---- */

void exchange_call(struct exchange *x, exchange_fn then); /* sends x->call.in to the coordinator */
void exchange_work(struct exchange *x, exchange_fn work, exchange_fn then); /* `work` runs in the pool */
void exchange_respond(struct exchange *x);
/* Like exchange_call(), but takes a response from the cache if it is younger than `fresh_ms`, or if there is no coordinator. */
void exchange_call_cached(struct exchange *x, int64_t fresh_ms, exchange_fn then);
struct slice look_up_key(struct http_request *r, int32_t skip); /* in the cache */
void exchange_serve(struct http_request *r);                    /* for each route */
/* Sets the error, unless there is one. Returns false. */
bool exchange_fail(struct exchange *x, enum registry_status status, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
bool exchange_may_see(const struct exchange *x, struct slice subject);
/* A null subject is the cluster. */
bool exchange_authorize(struct exchange *x, enum acl_operation right, struct slice subject);
const registry_entry *exchange_first_result(const struct exchange *x); /* NULL: the response has none */

/* ---- parameters.c ---- */

bool exchange_read_parameters(struct exchange *x); /* false, with the error */
bool exchange_flag(const struct exchange *x, enum rest_parameter p);
/* For one that may be repeated. `rest` begins as the request's query. */
bool exchange_next_parameter(struct exchange *x, enum rest_parameter p, struct slice *rest,
                             struct slice *value);

/* ---- audit.c ---- */

bool exchange_may_change(struct exchange *x); /* false, with the error: the audit log is too far behind */
void exchange_audit_call(struct exchange *x); /* after each call */

/* ---- schemas.c ---- */

void serve_posted_schema(struct exchange *x); /* REGISTRY_REGISTER, REGISTRY_LOOK_UP and REGISTRY_CHECK */
void respond_with_result(struct exchange *x); /* x->result, in the format that the client wants */
