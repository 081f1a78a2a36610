#include "tools/schemas/record_decoder.h"
#include "base/containers/map.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "base/time.h"
#include "tools/schemas/versions.h"
#include <inttypes.h>
#include <time.h>

enum {
    CACHE_BYTES = 32 << 20,
    TIMEOUT_MS = 5000,
    PAUSE_MIN_MS = 1000,
    PAUSE_FACTOR = 10,
    REFUSAL_KEPT_MS = 30000
};

/* Whether a schema is a version of a subject. A "no" is asked again at `retry_ms`; a "yes" never expires. */
struct membership {
    const char *subject;
    bool is_member;
    int64_t retry_ms;
};

struct cached_schema {
    struct schema_id key;
    const struct schema *schema; /* NULL: the registry has refused it, or it is invalid */
    struct decoded failure;
    int64_t retry_ms;
    VECTOR(struct membership) memberships;
};

struct record_decoder {
    struct registry_client *(*get_registry)(void *arg);
    void *arg;
    struct registry_client *registry; /* NULL: no record has needed it yet */
    /* Until this time, the registry isn't asked, and its last error stands for all new ids. */
    int64_t paused_until_ms;
    struct arena cache;
    struct map by_id;
    struct bytes json;
};

struct record_decoder *record_decoder_new(struct heap *heap,
                                          struct registry_client *(*get_registry)(void *arg), void *arg)
{
    struct record_decoder *d = heap_alloc(heap, sizeof(*d));

    *d = (struct record_decoder){.get_registry = get_registry, .arg = arg, .json.heap = heap};
    arena_init(&d->cache, heap, SIZE_MAX);
    map_init(&d->by_id, heap, 0);
    return d;
}

void record_decoder_drop(struct record_decoder *d)
{
    if (!d)
        return;
    struct heap *heap = d->cache.heap;
    map_drop(&d->by_id);
    arena_drop(&d->cache);
    bytes_drop(&d->json);
    heap_free(heap, d);
}

/* ---- schemas ---- */

static int64_t now_ms(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (now.tv_sec * NS_PER_S + now.tv_nsec) / NS_PER_MS;
}

static void empty_cache(struct record_decoder *d)
{
    map_drop(&d->by_id);
    map_init(&d->by_id, d->cache.heap, d->registry->seed);
    arena_reset(&d->cache);
}

/* After a failure, pauses for PAUSE_FACTOR times as long as the failed request has taken, so that an
 * unavailable registry slows decoding down only a little. */
static void pause_requests(struct record_decoder *d, int64_t began_ms)
{
    d->paused_until_ms = now_ms() + PAUSE_MIN_MS + PAUSE_FACTOR * (now_ms() - began_ms);
}

static bool fetch_version(struct record_decoder *d, struct schema_id key, struct schema_version *v)
{
    int64_t id = key.number;

    return (id || version_find_id(d->registry, &d->cache, key.guid, &id)) &&
           version_fetch_by_id(d->registry, &d->cache, id, v);
}

/* Asks the registry for a schema, and caches the answer, even a refusal. Returns NULL if the registry is
 * unavailable. */
static struct cached_schema *fetch_schema(struct record_decoder *d, struct schema_id key)
{
    struct registry_client *r = d->registry;
    /* If a broker has named the registry earlier, that broker may have stopped since. A second try asks
     * anew. */
    const bool may_have_moved = !r->urls && r->addresses.n > 0;
    const int64_t began_ms = now_ms();
    struct schema_version v;

    if (began_ms < d->paused_until_ms)
        return NULL;
    if (d->cache.used > CACHE_BYTES)
        empty_cache(d);
    struct cached_schema *c = arena_alloc(&d->cache, sizeof(*c));

    c->key = key;
    if (fetch_version(d, key, &v) ||
        (may_have_moved && r->status == STATUS_UNREACHABLE && fetch_version(d, key, &v)))
        c->schema = version_parse(r, &d->cache, &v);
    if (!c->schema && registry_is_unavailable(r)) {
        pause_requests(d, began_ms);
        return NULL;
    }
    if (!c->schema) {
        c->failure =
            (struct decoded){.error = arena_str(&d->cache, SLICE(r->why)), .is_temporary = r->status == 403};
        c->retry_ms = now_ms() + REFUSAL_KEPT_MS;
    }
    map_put(&d->by_id, slice_of(&c->key, sizeof(c->key)), c);
    return c;
}

/* Asks the registry whether the schema `id` is a version of m->subject. Returns false if the registry is
 * unavailable. */
static bool fetch_membership(struct record_decoder *d, int32_t id, struct membership *m, struct arena *a)
{
    const int64_t began_ms = now_ms();

    if (began_ms < d->paused_until_ms)
        return false;
    const char *path = arena_printf(a, "/schemas/ids/%d/subjects?deleted=true", id);
    const struct doc *subjects = registry_send(d->registry, a, "GET", path, NULL, DOC_ARRAY);

    if (!subjects && registry_is_unavailable(d->registry)) {
        pause_requests(d, began_ms);
        return false;
    }
    for (int i = 0; subjects && i < subjects->n; i++)
        m->is_member |= slice_is(doc_string(&subjects->v[i]), m->subject);
    m->retry_ms = m->is_member ? INT64_MAX : now_ms() + REFUSAL_KEPT_MS;
    return true;
}

/* Returns `json` only if the schema belongs to the topic's own subject. This is for 8 bytes that may just as
 * well be a Java long. */
static struct decoded accept_if_in_subject(struct record_decoder *d, struct cached_schema *c,
                                           struct record_part part, struct slice json, struct arena *a)
{
    const char *subject = arena_printf(a, "%s-%s", part.topic, part.is_key ? "key" : "value");
    int i = 0;

    while (i < c->memberships.n && strcmp(c->memberships.v[i].subject, subject) != 0)
        i++;
    if (i == c->memberships.n)
        *vector_add(&d->cache, &c->memberships) =
            (struct membership){.subject = arena_str(&d->cache, SLICE(subject))};
    struct membership *m = &c->memberships.v[i];

    if (now_ms() >= m->retry_ms && !fetch_membership(d, c->key.number, m, a))
        return (struct decoded){.error = d->registry->why, .is_temporary = true};
    if (!m->is_member)
        return (struct decoded){
            .error = arena_printf(a, "it is no version of %s, so these 8 bytes may be a number", subject)};
    return (struct decoded){.json = json};
}

static struct decoded decode_with_schema(struct record_decoder *d, struct schema_frame frame,
                                         struct record_part part, struct arena *a)
{
    if (!d->registry) {
        d->registry = d->get_registry(d->arg);
        d->registry->timeout_ms = TIMEOUT_MS;
        empty_cache(d);
    }
    struct cached_schema *c = map_get(&d->by_id, slice_of(&frame.id, sizeof(frame.id)));
    struct schema_work w = version_work_begin(d->registry, a);

    if (!c || (!c->schema && now_ms() > c->retry_ms))
        c = fetch_schema(d, frame.id);
    if (!c)
        return (struct decoded){.error = d->registry->why,
                                .is_temporary = d->registry->status >= STATUS_UNREACHABLE};
    if (!c->schema)
        return c->failure;
    d->json.len = 0;
    if (!c->schema->format->decode(&w, c->schema, frame.payload, &d->json))
        return (struct decoded){.error = schema_why(&w)};
    const struct slice json = arena_copy(a, bytes_slice(&d->json));
    const bool may_be_long = frame.may_be_long && (part.is_key || !slice_starts_with(json, "{"));

    return may_be_long ? accept_if_in_subject(d, c, part, json, a) : (struct decoded){.json = json};
}

/* ---- what needs no registry: each returns a null slice for anything else ---- */

/* Returns the payload of Kafka Connect's envelope {"schema":…,"payload":…}. Connect writes the schema first,
 * so other JSON needn't be parsed. */
static struct slice decode_envelope(struct record_decoder *d, struct slice data, struct arena *a)
{
    if (!slice_starts_with(data, "{") ||
        !slice_starts_with(slice_trim(slice_of(data.p + 1, data.len - 1)), "\"schema\""))
        return SLICE_NULL;
    struct schema_work w = schema_work_begin(a, 0);
    const struct doc *all = schema_parse_json(&w, data);
    const struct doc *schema = doc_get(all, "schema");
    const struct doc *payload = doc_get(all, "payload");

    if (!payload || all->n != 2 || !(doc_is(schema, DOC_NULL) || doc_get(schema, "type")))
        return SLICE_NULL;
    d->json.len = 0;
    doc_write(&(struct json){.out = &d->json}, NULL, payload, DOC_AS_GIVEN);
    return arena_copy(a, bytes_slice(&d->json));
}

/* Returns 4 or 8 bytes as the number of a Java int or long, unless they look like text. */
static struct slice decode_integer(struct slice data, struct arena *a)
{
    bool has_control_byte = false;
    uint64_t bits = 0;

    if (data.len != sizeof(int32_t) && data.len != sizeof(int64_t))
        return SLICE_NULL;
    for (size_t i = 0; i < data.len; i++) {
        bits = bits << 8 | data.p[i];
        has_control_byte |= data.p[i] < ' ' && !memchr("\t\n\r", data.p[i], 3);
    }
    if (!has_control_byte && utf8_ok(data))
        return SLICE_NULL;
    const char *text =
        arena_printf(a, "%" PRId64, data.len == sizeof(int32_t) ? (int32_t)bits : (int64_t)bits);
    return SLICE(text);
}

struct decoded record_decoder_run(struct record_decoder *d, struct record_part part, struct arena *a)
{
    const struct slice integer = part.is_key ? decode_integer(part.data, a) : SLICE_NULL;
    const struct schema_frame frame = schema_frame_read(part.data, part.header, a);
    char id[GUID_TEXT_LEN + 1];

    if (schema_id_is_none(frame.id))
        return (struct decoded){.json = integer.p ? integer : decode_envelope(d, part.data, a)};
    struct decoded result = decode_with_schema(d, frame, part, a);

    /* A large long begins like a schema's id. So a key that its supposed schema can't decode is a number. */
    if (result.error && !result.is_temporary && integer.p && !part.header.p)
        return (struct decoded){.json = integer};
    if (result.error)
        result.error = arena_printf(a, "schema %s: %s", schema_id_text(frame.id, id), result.error);
    return result;
}
