/* Takes a request of the REST API from its admission to its response: its rights, its calls to the
 * coordinator, and its work in the pool. */
#include "base/fairness/account.h"
#include "base/libc.h"
#include "base/reason.h"
#include "base/text/ip.h"
#include "broker/request/audit.h"
#include "broker/services/registry/rest/rest_internal.h"
#include "metadata/acl.h"
#include "metadata/payer.h"
#include "proto/schema/Registry.h"

#define MEDIA_TYPE "application/vnd.schemaregistry.v1+json"

enum {
    RETRY_MS = 8000,       /* for how long a call is repeated while the registry has no coordinator */
    QUOTA_WAIT_MS = 20000, /* for how long a change waits for its user's quota */
    REFRESH_MS = 1000,     /* the wait for the coordinator, if an older response is cached */
    OUTAGE_MS = 5000, /* after such a wait was in vain, cached responses are served at once for this long */
    CACHE_BYTES = 16 << 20,
    MESSAGE_MAX = 8192
};

/* ---- the response ---- */

void registry_rest_refuse(struct http_request *r, int code, struct slice message)
{
    const int status =
        code >= 1000 ? code / 100 : code; /* a code such as 40401 begins with its HTTP status */
    struct bytes body = {.heap = r->arena.heap};
    struct json j = {.out = &body};

    json_open(&j, NULL, '{');
    json_int(&j, "error_code", code);
    json_text(&j, "message", message);
    json_close(&j, '}');
    http_respond(r, status >= 400 && status < 600 ? status : 500, MEDIA_TYPE, bytes_slice(&body));
    bytes_drop(&body);
}

bool exchange_fail(struct exchange *x, enum registry_status status, const char *fmt, ...)
{
    char text[MESSAGE_MAX];

    if (x->status)
        return false;
    FORMAT_ARGUMENTS(text, fmt);
    x->status = status;
    x->message = arena_str(&x->http->arena, SLICE(text));
    return false;
}

void exchange_respond(struct exchange *x)
{
    struct bytes body = x->body; /* the response may free `x` */

    arena_drop(&x->call_arena);
    if (x->status)
        registry_rest_refuse(x->http, x->status, SLICE(x->message));
    else
        http_respond(x->http, 200, MEDIA_TYPE, bytes_slice(&body));
    bytes_drop(&body);
}

static void continue_or_refuse(struct exchange *x)
{
    if (x->status)
        exchange_respond(x);
    else
        x->then(x);
}

/* ---- the cache ---- */

struct cached_response {
    struct cache_entry entry;
    struct slice key, response;
    int64_t stored_at;
};

static void remove_cached(struct response_cache *cache, struct cached_response *c)
{
    fair_cache_remove(&cache->shares, &c->entry);
    map_remove(&cache->entries, c->key);
    heap_free(cache->entries.heap, c->response.p);
    heap_free(cache->entries.heap, c);
}

static void shrink_cache(struct response_cache *cache, size_t bytes)
{
    for (struct cache_entry *e; (e = fair_cache_evict(&cache->shares, bytes));)
        remove_cached(cache, container_of(e, struct cached_response, entry));
}

static struct slice encode_response(const struct RegistryResponse *out, struct arena *a)
{
    struct bytes bytes = {.heap = a->heap};
    const struct slice copy =
        proto_encode(&RegistryResponse_type, RegistryResponse_type.versions.last, out, &bytes, NULL)
            ? SLICE_NULL
            : arena_copy(a, bytes_slice(&bytes));

    bytes_drop(&bytes);
    return copy;
}

static bool asks_for_format(struct http_request *r)
{
    return http_parameter(r, "format").len > 0;
}

/* The key names no user: all users share a cached response, and their rights are checked after the
 * look-up. */
struct slice look_up_key(struct http_request *r, int32_t skip)
{
    struct {
        int64_t id, skip, has_imports;
        struct uuid guid;
    } key = {.skip = skip, .has_imports = asks_for_format(r)};

    (void)slice_int(http_path_part(r, r->route->path, "{id}"), 1, INT32_MAX, &key.id);
    (void)guid_parse(http_path_part(r, r->route->path, "{guid}"), &key.guid);
    return arena_copy(&r->arena, slice_of(&key, sizeof(key)));
}

/* Empties the cache first if the registry's topic was deleted, because in a new topic the same ids mean other
 * schemas. */
static struct cached_response *find_cached(const struct exchange *x)
{
    const struct image_topic *topic = image_topic_by_name(x->rest->net->image, SLICE(REGISTRY_TOPIC));
    struct response_cache *cache = &x->rest->cache;

    if (!topic || !uuid_eq(topic->id, cache->topic_id))
        shrink_cache(cache, 0);
    if (topic)
        cache->topic_id = topic->id;
    return map_get(&cache->entries, x->cache_key);
}

/* Caches the coordinator's response. `c` is the older response to the same look-up, or NULL. That entry is
 * reused, so the users who hold it keep their share. */
static void store_response(struct exchange *x, struct cached_response *c)
{
    struct response_cache *cache = &x->rest->cache;
    struct heap *heap = cache->entries.heap;

    if (!c) {
        c = heap_alloc(heap, sizeof(*c) + x->cache_key.len);
        c->key = slice_copy_to(c + 1, x->cache_key);
        cache_entry_init(&c->entry);
        map_put(&cache->entries, c->key, c);
    }
    heap_free(heap, c->response.p);
    c->response = heap_copy(heap, encode_response(&x->call.out, &x->call_arena));
    c->stored_at = loop_now(x->rest->net->loop);
    fair_cache_resize(&cache->shares, &c->entry,
                      sizeof(*c) + 2 * sizeof(struct map_row) + c->key.len + c->response.len);
    fair_cache_use(&cache->shares, &c->entry, x->call.user);
    shrink_cache(cache, CACHE_BYTES);
}

static void take_cached(struct exchange *x, struct cached_response *c)
{
    arena_reset(&x->call_arena);
    if (proto_decode(&RegistryResponse_type, RegistryResponse_type.versions.last,
                     arena_copy(&x->call_arena, c->response), &x->call_arena, &x->call.out))
        x->call.out = (struct RegistryResponse){.status = SR_STORE_FAILED,
                                                .message = SLICE("The cached response is invalid")};
    fair_cache_use(&x->rest->cache.shares, &c->entry, x->call.user);
    shrink_cache(&x->rest->cache, CACHE_BYTES);
}

/* A schema from the coordinator is cached. If the coordinator didn't answer, an older cached response takes
 * the answer's place. A refusal, such as "not found", removes the older response. */
static void update_or_use_cache(struct exchange *x)
{
    struct cached_response *c = find_cached(x);

    if (!x->call.out.status)
        store_response(x, c);
    else if (c && registry_gave_no_decision(&x->call.out))
        take_cached(x, c);
    else if (c)
        remove_cached(&x->rest->cache, c);
}

/* ---- calls and work ---- */

static void continue_with_response(struct exchange *x)
{
    const struct RegistryResponse *out = &x->call.out;

    if (out->status)
        exchange_fail(x, out->status, "%s", arena_str(&x->call_arena, out->message));
    continue_or_refuse(x);
}

static void on_call_done(struct registry_call *call)
{
    struct exchange *x = container_of(call, struct exchange, call);

    exchange_audit_call(x);
    if (!registry_gave_no_decision(&call->out))
        x->rest->cache.outage_until = 0;
    else if (call->wait_max_ms == REFRESH_MS)
        x->rest->cache.outage_until = loop_now(x->rest->net->loop) + OUTAGE_MS * NS_PER_MS;
    if (x->cache_key.p)
        update_or_use_cache(x);
    continue_with_response(x);
}

void exchange_call(struct exchange *x, exchange_fn then)
{
    if (x->status) {
        exchange_respond(x);
        return;
    }
    x->then = then;
    arena_reset(&x->call_arena);
    registry_call(x->rest->net, &x->call);
}

/* Returns how long a look-up waits for the coordinator; 0 is no limit. A look-up that has an old response to
 * fall back on waits briefly, and hardly at all during an outage. */
static int64_t look_up_wait_ms(const struct exchange *x, bool has_cached_response)
{
    if (!has_cached_response)
        return 0;
    return loop_now(x->rest->net->loop) < x->rest->cache.outage_until ? 1 : REFRESH_MS;
}

void exchange_call_cached(struct exchange *x, int64_t fresh_ms, exchange_fn then)
{
    x->cache_key = look_up_key(x->http, x->call.in.skip);

    struct cached_response *c = find_cached(x);

    x->is_from_cache = c && c->stored_at > x->rest->cache.deleted_at &&
                       loop_now(x->rest->net->loop) - c->stored_at < fresh_ms * NS_PER_MS;
    x->call.retry_ms = c ? 0 : RETRY_MS;
    x->call.wait_max_ms = look_up_wait_ms(x, c != NULL);
    if (!x->is_from_cache) {
        exchange_call(x, then);
        return;
    }
    x->then = then;
    take_cached(x, c);
    continue_with_response(x);
}

const registry_entry *exchange_first_result(const struct exchange *x)
{
    each (entry, x->call.out.entries)
        if (entry->roles & ENTRY_RESULT)
            return entry;
    return NULL;
}

static void run_work(struct unpack_job *job, struct codec_cache *codecs)
{
    struct exchange *x = container_of(job, struct exchange, job);

    if (!x->status)
        x->work(x);
}

static void on_work_done(struct msg *call)
{
    continue_or_refuse(container_of(call, struct exchange, job.pooled.call));
}

void exchange_work(struct exchange *x, exchange_fn work, exchange_fn then)
{
    x->work = work;
    x->then = then;
    x->job.user = x->call.user;
    unpacker_call(x->rest->net->loop, x->rest->workers, &x->job, run_work, on_work_done);
}

/* ---- rights ---- */

/* A right on a subject is the right on its topic: "orders" for orders-key and orders-value. Any other subject
 * counts as a topic of the subject's name. */
static struct slice topic_of_subject(struct slice subject)
{
    const uint8_t *dash = subject.len > 0 ? memrchr(subject.p, '-', subject.len) : NULL;
    const size_t len = dash ? (size_t)(dash - subject.p) : 0;
    const struct slice suffix = slice_of(subject.p + len, subject.len - len);

    if (len > 0 && (slice_is(suffix, "-key") || slice_is(suffix, "-value")))
        return slice_head(subject, len);
    return subject;
}

bool exchange_may_see(const struct exchange *x, struct slice subject)
{
    const struct slice topic = topic_of_subject(subject);

    return caller_may(&x->caller, OP_DESCRIBE, RES_TOPIC, topic) &&
           (!x->served.principal || caller_may(&x->served, OP_DESCRIBE, RES_TOPIC, topic));
}

void exchange_audit_unseen(const struct exchange *x, struct slice subject)
{
    const struct slice topic = topic_of_subject(subject);
    const bool may_caller = caller_may(&x->caller, OP_DESCRIBE, RES_TOPIC, topic);

    audit_denial(may_caller && x->is_served_trusted ? &x->served : &x->caller, OP_DESCRIBE, RES_TOPIC, topic);
}

bool exchange_authorize(struct exchange *x, enum acl_operation right, struct slice subject)
{
    const struct slice name = subject.p ? topic_of_subject(subject) : CLUSTER_NAME;
    const enum acl_resource type = subject.p ? RES_TOPIC : RES_CLUSTER;

    /* A service and the user whom it serves both need the right. */
    if (x->served.principal && !caller_may(&x->served, right, type, name))
        audit_denial(x->is_served_trusted ? &x->served : &x->caller, right, type, name);
    else if (caller_authorize(&x->caller, right, type, name))
        return true;
    return exchange_fail(x, SR_FORBIDDEN, "This needs the right %s on the %s %.*s", acl_operation_name(right),
                         subject.p ? "topic" : "cluster", STR(name));
}

/* ---- admission ---- */

/* Takes the subject, version, id and GUID from the URL's path, as far as the route has them. */
static bool read_path(struct exchange *x)
{
    struct http_request *r = x->http;
    struct RegistryRequest *in = &x->call.in;
    const struct slice version = http_path_part(r, r->route->path, "{version}");
    const struct slice id = http_path_part(r, r->route->path, "{id}");
    const struct slice guid = http_path_part(r, r->route->path, "{guid}");
    int64_t number = VERSION_LATEST;

    in->subject = http_path_part(r, r->route->path, "{subject}");
    if (in->subject.p && subject_name_problem(in->subject))
        return exchange_fail(x, SR_INVALID_SUBJECT, "%s", subject_name_problem(in->subject));
    if (version.p && !slice_is_caseless(version, "latest") &&
        (!slice_int(version, VERSION_LATEST, INT32_MAX, &number) || number == 0))
        return exchange_fail(x, SR_INVALID_VERSION, "A version is a number from 1 on, or 'latest'");
    in->version = version.p ? (int32_t)number : 0;
    if (id.p && !slice_int(id, 1, INT32_MAX, &number))
        return exchange_fail(x, SR_NO_SCHEMA, "Schema not found: an id is a number from 1 on");
    in->id = id.p ? (int32_t)number : 0;
    return !guid.p || guid_parse(guid, &in->guid) ||
           exchange_fail(x, SR_NO_SCHEMA,
                         "Schema not found: a GUID has 32 hexadecimal digits, in five groups");
}

/* Refuses a form that a browser posts, because any web page can make a browser post one here. Before posting
 * JSON, the browser would ask this server for permission, and get none. */
static bool is_no_form(struct exchange *x)
{
    const struct slice type = http_header(x->http, "Content-Type");
    const bool is_posted_by_browser =
        strcmp(x->http->method, "POST") == 0 && http_header(x->http, "Origin").p;
    const bool is_json = slice_starts_with(type, "application/json") ||
                         slice_starts_with(type, "application/vnd.schemaregistry");

    if (is_posted_by_browser && !is_json)
        return exchange_fail(x, SR_WRONG_MEDIA_TYPE, "A browser must send the Content-Type " MEDIA_TYPE);
    return true;
}

/* Refuses a look-up in one of Confluent's contexts. An id means another schema in each context, so ignoring
 * the context would return a wrong schema. */
static bool has_no_context(struct exchange *x)
{
    return !subject_has_context(x->parameters[P_SUBJECT]) ||
           exchange_fail(x, SR_INVALID_SUBJECT, "weir has no contexts");
}

/* Returns the user whom the caller serves. An audit line about that user names the caller behind the route. */
static struct caller_identity served_identity(struct exchange *x, const struct principal *user,
                                              const struct addr *peer)
{
    struct caller_identity served = x->caller;
    char name[CLIENT_NAME_MAX];

    served.principal = user;
    served.peer = peer;
    served.request_name = arena_printf(&x->http->arena, "%s, through %s", x->caller.request_name,
                                       client_name_text(name, x->caller.principal->name));
    return served;
}

/* Reads the header in which a service, such as KSQL, names the user whom it serves (metadata/payer.h). The
 * service doesn't wait for that user's quota, because the service has other users to serve. */
static bool read_payer(struct exchange *x)
{
    struct arena *a = &x->http->arena;
    const struct slice text = http_header(x->http, PAYER_HEADER);

    if (!text.p)
        return true;
    const uint8_t *cut = memrchr(text.p, ';', text.len);
    const struct slice host = cut ? slice_of(cut + 1, (size_t)(text.p + text.len - cut - 1)) : SLICE_NULL;
    struct principal *payer = arena_alloc(a, sizeof(*payer));
    struct addr *peer = arena_alloc(a, sizeof(*peer));

    if (cut)
        *payer = principal_split(arena_copy(a, slice_head(text, (size_t)(cut - text.p))));
    if (payer->name.len == 0 || (host.len > 0 && !ip_parse(host, peer->ip)))
        return exchange_fail(x, SR_BAD_REQUEST,
                             "The header " PAYER_HEADER " must look like User:NAME;ADDRESS");
    if (host.len > 0)
        x->served = served_identity(x, payer, peer);
    if (caller_may_name_payer(&x->caller)) {
        x->is_served_trusted = host.len > 0;
        x->call.in.user = payer->name;
        x->call.user = map_hash(0, user_or_address(payer->name, peer->ip));
    }
    x->call.quota_wait_ms = 0;
    return true;
}

/* A read that names no subject needs no right here: its results are checked one by one. */
static bool has_right(struct exchange *x)
{
    return (!x->call.in.subject.p && x->route->right == OP_DESCRIBE) ||
           exchange_authorize(x, x->route->right, x->call.in.subject);
}

void registry_rest_admit(struct registry_rest *rest, struct http_request *r, const struct principal *user)
{
    struct heap *heap = rest->net->node->heap;

    if (!r->route) {
        registry_rest_refuse(r, SR_NOT_FOUND,
                             SLICE("The schema registry has no such path, or not for this method. weir has "
                                   "no contexts, exporters, tags and keys for encryption"));
        return;
    }

    struct exchange *x = arena_alloc(&r->arena, sizeof(*x));

    r->state = x;
    *x = (struct exchange){.rest = rest,
                           .http = r,
                           .route = r->route->data,
                           .caller = {.net = rest->net,
                                      .log = &rest->log,
                                      .principal = user,
                                      .peer = &r->peer,
                                      .request_name = r->route->path},
                           .call = {.arena = &x->call_arena,
                                    .user = map_hash(0, user_or_address(user->name, r->peer.ip)),
                                    .retry_ms = RETRY_MS,
                                    .quota_wait_ms = QUOTA_WAIT_MS,
                                    .done = on_call_done},
                           .wants_format = asks_for_format(r),
                           .body.heap = heap,
                           .json.out = &x->body};
    arena_init(&x->call_arena, heap, SIZE_MAX);
    proto_defaults(&RegistryRequest_type, &x->call.in);
    x->call.in.operation = (int8_t)x->route->operation;
    x->call.in.user = user->name;
    if (read_payer(x) && read_path(x) && exchange_read_parameters(x) && has_no_context(x) && is_no_form(x) &&
        exchange_may_change(x) && has_right(x))
        http_admit(r);
    else
        exchange_respond(x);
}

void exchange_serve(struct http_request *r)
{
    struct exchange *x = r->state;

    x->route->begin(x);
}

struct registry_rest *registry_rest_new(struct net_loop *net)
{
    const struct node *node = net->node;
    struct registry_rest *rest = heap_alloc(node->heap, sizeof(*rest));

    *rest = (struct registry_rest){.net = net,
                                   .workers = unpacker_new(node->io, node->pool),
                                   .log = {.io = node->io, .loop = net->loop}};
    io_random(node->io, &rest->seed, sizeof(rest->seed));
    map_init(&rest->cache.entries, node->heap, rest->seed);
    fair_cache_init(&rest->cache.shares, node->heap, rest->seed);
    return rest;
}

void registry_rest_drop(struct registry_rest *rest)
{
    client_log_flush(&rest->log);
    shrink_cache(&rest->cache, 0);
    map_drop(&rest->cache.entries);
    fair_cache_drop(&rest->cache.shares);
    unpacker_drop(rest->workers);
    heap_free(rest->net->node->heap, rest);
}
