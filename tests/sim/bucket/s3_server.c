/* The simulated S3 server. It runs on the fiber of the calling loop, and keeps no pointer to an object while that sleeps.
 * It checks no signature; the tests with MinIO do that. */
#include "tests/sim/bucket/s3_server.h"
#include "base/containers/vector.h"
#include "base/http_client.h"
#include "base/text/text.h"
#include "tests/sim/io/sim_impl.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { KEY_MAX = 640, PAGE_NAMES = 1000 };

struct stored {
    uint64_t rank; /* the hash of its key */
    struct s3_object *object;
};

struct s3_server {
    struct sim *sim;
    struct heap *heap;
    VECTOR(struct stored) objects; /* by rank */
    struct s3_faults faults;
    enum s3_outage outages[SIM_NODES_MAX];
    int64_t late_until, list_flipped_at;
    int64_t bytes, bytes_max;
    s3_hook hook;
    void *hook_arg;
};

struct request {
    struct s3_server *server;
    int node;
    enum s3_action action;
    char key[KEY_MAX], source[KEY_MAX];
    struct slice content;
    bool has_hash, lists_folders;
    struct http_range range;
    uint64_t first_rank; /* of a page */
};

/* ---- objects ---- */

static int first_from(const struct s3_server *server, uint64_t rank)
{
    int low = 0, high = server->objects.n;

    while (low < high) {
        const int middle = (low + high) / 2;

        if (server->objects.v[middle].rank < rank)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static int index_of(const struct s3_server *server, const char *key)
{
    const uint64_t rank = sim_hash(SLICE(key));

    for (int i = first_from(server, rank); i < server->objects.n && server->objects.v[i].rank == rank; i++)
        if (strcmp(server->objects.v[i].object->key, key) == 0)
            return i;
    return -1;
}

int s3_server_count(const struct s3_server *server)
{
    return server->objects.n;
}

const struct s3_object *s3_server_at(const struct s3_server *server, int index)
{
    ASSERT(index >= 0 && index < server->objects.n);
    return server->objects.v[index].object;
}

const struct s3_object *s3_server_find(const struct s3_server *server, const char *key)
{
    const int index = index_of(server, key);

    return index < 0 ? NULL : s3_server_at(server, index);
}

void s3_server_remove(struct s3_server *server, const char *key)
{
    const int index = index_of(server, key);

    if (index < 0)
        return;
    server->bytes -= (int64_t)server->objects.v[index].object->content.len;
    heap_free(server->heap, server->objects.v[index].object);
    vector_remove(&server->objects, index, 1);
}

static struct s3_object *new_object(struct s3_server *server, int node, const char *key, struct slice content)
{
    const size_t key_bytes = strlen(key) + 1;
    struct s3_object *o = heap_resize(server->heap, NULL, sizeof(*o) + key_bytes + content.len);

    *o = (struct s3_object){.key = memcpy(o + 1, key, key_bytes),
                            .content = slice_copy_to((char *)(o + 1) + key_bytes, content),
                            .writer = node,
                            .written_at = sim_now(server->sim)};
    return o;
}

static void store(struct s3_server *server, struct s3_object *o)
{
    const uint64_t rank = sim_hash(SLICE(o->key));

    s3_server_remove(server, o->key);
    *vector_insert(server->heap, &server->objects, first_from(server, rank)) = (struct stored){rank, o};
    server->bytes += (int64_t)o->content.len;
}

void s3_server_put(struct s3_server *server, const char *key, struct slice content)
{
    store(server, new_object(server, 0, key, content));
}

void s3_server_archive(struct s3_server *server, const char *key, bool is_archived)
{
    const int index = index_of(server, key);

    if (index >= 0)
        server->objects.v[index].object->is_archived = is_archived;
}

void s3_server_hide(struct s3_server *server, const char *key, int64_t until_ns)
{
    const int index = index_of(server, key);

    if (index >= 0)
        server->objects.v[index].object->hidden_until = until_ns;
}

int s3_server_apply_rule(struct s3_server *server, enum s3_rule rule, const char *prefix, int64_t before_ns)
{
    int n = 0;

    for (int i = server->objects.n; i-- > 0;) {
        struct s3_object *o = server->objects.v[i].object;

        if (o->written_at >= before_ns || !slice_starts_with(SLICE(o->key), prefix))
            continue;
        n++;
        if (rule == S3_ARCHIVE)
            o->is_archived = true;
        else
            s3_server_remove(server, o->key);
    }
    return n;
}

/* ---- requests; each returns the status ---- */

static bool is_visible(const struct s3_server *server, const struct s3_object *o)
{
    return o && o->hidden_until <= sim_now(server->sim);
}

/* Returns when something that stalls now takes effect. */
static int64_t draw_late_time(struct s3_server *server)
{
    const int64_t at = sim_now(server->sim) + world_draw(server->sim, server->faults.stall);

    if (at > server->late_until)
        server->late_until = at;
    return at;
}

static void flip_bit(struct sim *s, struct slice bytes)
{
    const uint64_t bit = sim_below(s, 8 * bytes.len ?: 1);

    if (bytes.len)
        bytes.p[bit / 8] ^= (uint8_t)(1 << bit % 8);
}

static int refuse(struct bytes *body, int status, const char *code)
{
    body->len = 0;
    bytes_printf(body, "<Error><Code>%s</Code><Message>simulated</Message></Error>", code);
    return status;
}

/* Returns 0 if the object can be read. */
static int refuse_reading(const struct s3_server *server, const struct s3_object *o, struct bytes *body)
{
    if (!is_visible(server, o))
        return refuse(body, 404, "NoSuchKey");
    return o->is_archived ? refuse(body, 403, "InvalidObjectState") : 0;
}

static void announce(const struct request *r, struct slice content)
{
    static const char *const VERBS[] = {"writes", "removes", "reads", "lists"};

    sim_note(r->server->sim, "bucket: node %d %s %s", r->node, VERBS[r->action], r->key);
    if (r->server->hook)
        r->server->hook(r->server->hook_arg, r->node, r->action, r->key, content);
}

static int serve_put(const struct request *r, struct bytes *body)
{
    struct s3_server *server = r->server;
    const struct s3_object *source = *r->source ? s3_server_find(server, r->source) : NULL;
    const bool is_damaged = !*r->source && sim_chance(server->sim, server->faults.request_damage_ppm);
    const struct s3_object *old = s3_server_find(server, r->key);
    const struct slice content = source ? source->content : r->content;
    const int64_t growth = (int64_t)content.len - (old ? (int64_t)old->content.len : 0);
    const int refusal = *r->source ? refuse_reading(server, source, body) : 0;

    if (refusal)
        return refusal;
    if (server->bytes_max >= 0 && server->bytes + growth > server->bytes_max)
        return sim_below(server->sim, 2) ? refuse(body, 507, "XMinioStorageFull")
                                         : refuse(body, 403, "QuotaExceeded");
    if (is_damaged && r->has_hash)
        return refuse(body, 400, "BadDigest");
    struct s3_object *o = new_object(server, r->node, r->key, content);
    if (!old && sim_chance(server->sim, server->faults.delay_ppm))
        o->hidden_until = draw_late_time(server);
    if (is_damaged)
        flip_bit(server->sim, o->content);
    announce(r, o->content);
    store(server, o);
    if (*r->source)
        bytes_printf(body, "<CopyObjectResult><ETag>0</ETag></CopyObjectResult>");
    return 200;
}

static int serve_get(const struct request *r, struct bytes *body)
{
    enum { FLIPPED, SHORT, OTHER, INTACT };
    struct s3_server *server = r->server;
    struct sim *s = server->sim;
    const struct s3_object *o = s3_server_find(server, r->key);
    const uint64_t damage = sim_chance(s, server->faults.damage_ppm) ? sim_below(s, INTACT) : INTACT;
    const size_t at = (size_t)r->range.at;
    const int refusal = refuse_reading(server, o, body);

    if (refusal)
        return refusal;
    if (damage != INTACT)
        sim_note(s, "bucket: the response is damaged");
    if (damage == OTHER)
        o = s3_server_at(server, (int)sim_below(s, (uint64_t)server->objects.n));
    if (at >= o->content.len)
        return refuse(body, 416, "InvalidRange");
    const struct slice range = slice_head(slice_of(o->content.p + at, o->content.len - at), r->range.len);
    bytes_add(body, range.p, damage == SHORT ? sim_below(s, range.len) : range.len);
    if (damage == FLIPPED)
        flip_bit(s, bytes_slice(body));
    return 206;
}

/* A folder is listed in the place of its first object. */
static bool add_entry(const struct request *r, int index, struct bytes *body)
{
    const struct s3_object *o = s3_server_at(r->server, index);

    if (!is_visible(r->server, o) || !slice_starts_with(SLICE(o->key), r->key))
        return false;
    const char *slash = r->lists_folders ? strchr(o->key + strlen(r->key), '/') : NULL;
    if (!slash) {
        bytes_printf(body,
                     "<Contents><Key>%s</Key><Size>%zu</Size><StorageClass>%s</StorageClass></Contents>",
                     o->key, o->content.len, o->is_archived ? "GLACIER" : "STANDARD");
        return true;
    }
    const int len = (int)(slash + 1 - o->key);
    for (int i = 0; i < index; i++)
        if (is_visible(r->server, s3_server_at(r->server, i)) &&
            strncmp(s3_server_at(r->server, i)->key, o->key, (size_t)len) == 0)
            return false;
    bytes_printf(body, "<CommonPrefixes><Prefix>%.*s</Prefix></CommonPrefixes>", len, o->key);
    return true;
}

static int serve_list(const struct request *r, struct bytes *body)
{
    struct s3_server *server = r->server;
    const struct s3_faults *faults = &server->faults;
    struct sim *s = server->sim;
    uint64_t room = faults->page_max ? sim_below(s, (uint64_t)faults->page_max + 1) : PAGE_NAMES;
    int next = first_from(server, r->first_rank);

    bytes_printf(body, "<?xml version=\"1.0\"?>\n<ListBucketResult>");
    for (; next < server->objects.n && room > 0; next++)
        room -= add_entry(r, next, body);
    if (next < server->objects.n) /* the random part makes each token new, also after an empty page */
        bytes_printf(body, "<NextContinuationToken>%" PRIu64 "+%" PRIu64 "</NextContinuationToken>",
                     server->objects.v[next].rank, sim_random(s));
    bytes_printf(body, "<IsTruncated>%s</IsTruncated></ListBucketResult>",
                 next < server->objects.n ? "true" : "false");
    if (sim_chance(s, faults->damage_ppm))
        body->len = sim_below(s, body->len);
    if (sim_chance(s, faults->list_damage_ppm)) {
        flip_bit(s, bytes_slice(body));
        server->list_flipped_at = sim_now(s);
    }
    return 200;
}

static int serve(const struct request *r, struct bytes *body)
{
    if (r->action == S3_PUT)
        return serve_put(r, body);
    announce(r, SLICE_NULL);
    if (r->action != S3_REMOVE)
        return r->action == S3_GET ? serve_get(r, body) : serve_list(r, body);
    s3_server_remove(r->server, r->key);
    return 204;
}

static int serve_or_fail(const struct request *r, struct bytes *body)
{
    struct sim *s = r->server->sim;

    if (!sim_chance(s, r->server->faults.error_ppm))
        return serve(r, body);
    if (sim_below(s, 2))
        return refuse(body, *r->source ? 200 : 503, "SlowDown");
    serve(r, body);
    return refuse(body, 500, "InternalError");
}

static void on_late_request(struct sim *s, void *arg, int64_t unused)
{
    struct request *r = arg;
    struct bytes body = {.heap = r->server->heap};

    serve(r, &body);
    bytes_drop(&body);
    heap_free(r->server->heap, r);
}

static void serve_late(const struct request *r)
{
    struct s3_server *server = r->server;
    struct request *copy = heap_alloc(server->heap, sizeof(*copy) + r->content.len);

    *copy = *r;
    copy->content = slice_copy_to(copy + 1, r->content);
    world_at(server->sim, draw_late_time(server), on_late_request, copy, 0);
}

/* ---- HTTP ---- */

static const char *text_after(const char *text, const char *mark)
{
    const char *found = strstr(text, mark);

    return found ? found + strlen(mark) : NULL;
}

static void decode_key(const char *text, char key[KEY_MAX])
{
    for (int n = 0; *text && *text != '&'; text += *text == '%' ? 3 : 1) {
        ASSERT(n < KEY_MAX - 1);
        key[n++] = *text == '%' ? (char)(hex_digit(text[1]) * 16 + hex_digit(text[2])) : *text;
    }
}

/* False: it is for another bucket. */
static bool parse_request(const struct http_call *call, struct request *r)
{
    const char *key = text_after(call->url, S3_SERVER_ENDPOINT "/" S3_SERVER_BUCKET "/");
    const char *query = text_after(call->url, S3_SERVER_ENDPOINT "/" S3_SERVER_BUCKET "?");

    for (int i = 0; i < call->n_headers; i++) {
        decode_key(text_after(call->headers[i], "x-amz-copy-source:/" S3_SERVER_BUCKET "/") ?: "", r->source);
        r->has_hash |= slice_starts_with(SLICE(call->headers[i]), "content-md5:");
    }
    if (key) {
        r->action = strcmp(call->method, "PUT") == 0   ? S3_PUT
                    : strcmp(call->method, "GET") == 0 ? S3_GET
                                                       : S3_REMOVE;
        decode_key(key, r->key);
    } else if (query) {
        r->action = S3_LIST;
        r->lists_folders = strstr(query, "delimiter=%2F");
        r->first_rank = strtoull(text_after(query, "continuation-token=") ?: "0", NULL, 10);
        decode_key(text_after(query, "prefix="), r->key);
    }
    return key || query;
}

static bool fail(struct http_call *call, const char *why)
{
    snprintf(call->why, sizeof(call->why), "%s", why);
    return false;
}

/* Waits for one way through the network. False: the client gives up first. */
static bool travel(struct s3_server *server, struct io *io, struct http_call *call, int64_t ns)
{
    const int64_t timeout = call->timeout_ms * NS_PER_MS, step = HTTP_CANCEL_MS * NS_PER_MS;

    ns += world_draw(server->sim, server->sim->opt.net);
    ns += world_draw(server->sim, server->faults.latency);
    for (int64_t left = min(ns, timeout); left > 0 && !http_is_canceled(call); left -= step)
        io_sleep(io, min(left, step));
    return (ns < timeout && !http_is_canceled(call)) || fail(call, "the server doesn't respond");
}

static bool exchange(void *arg, struct io *io, struct http_call *call, struct bytes *body)
{
    struct s3_server *server = arg;
    struct sim *s = server->sim;
    const struct s3_faults *faults = &server->faults;
    const enum s3_outage outage = server->outages[io->node];
    struct request r = {.server = server, .node = io->node, .content = call->content, .range = call->range};
    const bool is_known = parse_request(call, &r);

    if (!travel(server, io, call, outage == S3_SILENT ? SIM_FOREVER : 0))
        return false;
    if (outage == S3_REFUSES)
        return fail(call, "the connection was refused");
    if (is_known && (r.action == S3_PUT || r.action == S3_REMOVE) && sim_chance(s, faults->late_ppm)) {
        serve_late(&r);
        return fail(call, "the connection was reset");
    }
    call->status = is_known ? serve_or_fail(&r, body) : refuse(body, 404, "NoSuchBucket");
    if (sim_chance(s, faults->lost_ppm))
        return fail(call, "the connection was reset");
    return travel(server, io, call, sim_chance(s, faults->slow_ppm) ? world_draw(s, faults->stall) : 0);
}

/* ---- for tests ---- */

struct s3_server *s3_server_new(struct sim *s)
{
    struct heap *heap = heap_new(true);
    struct s3_server *server = heap_alloc(heap, sizeof(*server));

    server->sim = s;
    server->heap = heap;
    server->bytes_max = -1;
    sim_http_set(s, exchange, server);
    return server;
}

void s3_server_drop(struct s3_server *server)
{
    heap_drop(server->heap);
}

struct s3_faults *s3_server_faults(struct s3_server *server)
{
    return &server->faults;
}

void s3_server_outage(struct s3_server *server, int node, enum s3_outage outage)
{
    for (int i = 0; i < SIM_NODES_MAX; i++)
        if (node == S3_ALL_NODES || node == i)
            server->outages[i] = outage;
}

void s3_server_limit(struct s3_server *server, int64_t bytes)
{
    server->bytes_max = bytes;
}

int64_t s3_server_bytes(const struct s3_server *server)
{
    return server->bytes;
}

int64_t s3_server_calm(struct s3_server *server)
{
    server->bytes_max = -1;
    server->faults = (struct s3_faults){0};
    s3_server_outage(server, S3_ALL_NODES, S3_UP);
    return server->late_until > sim_now(server->sim) ? server->late_until : sim_now(server->sim);
}

int64_t s3_server_last_deceit(const struct s3_server *server)
{
    return max(server->late_until, server->list_flipped_at);
}

void s3_server_watch(struct s3_server *server, s3_hook hook, void *arg)
{
    server->hook = hook;
    server->hook_arg = arg;
}
