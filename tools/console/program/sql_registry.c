/* Implements sql/common/registry.h with the console's client for the schema registry. All handles share that
 * client, and take turns with it. Each handle has a cache of its own, so records with known schemas need no
 * lock.
 *
 * Memory: a cache is emptied when it has grown beyond 32 MiB.
 * Always: 1. after a failure, requests for schemas by their ids take at most half of a handle's time
 *         2. of all handles with one payer, only one waits for the client at a time. So one user's backlog
 *            doesn't delay another user */
#include "base/containers/map.h"
#include "base/text/text.h"
#include "sql/common/registry.h"
#include "tools/console/program/sql_cluster.h"
#include "tools/schemas/versions.h"
#include <pthread.h>
#include <signal.h>

enum {
    CACHE_BYTES = 32 << 20,
    TIMEOUT_MS = 5000,
    PAUSE_MIN_MS = 200,
    REFUSAL_KEPT_MS = 30000,
    PAYER_LOCKS = 64
};

struct cached_schema {
    struct schema_id key;
    struct sql_schema schema;
    bool is_denied;
    int64_t retry_ms; /* when to ask again for a schema that was missing, invalid or denied */
};

struct sql_schema_cache {
    struct arena arena;
    /* From before the cache was last emptied; a caller may still hold one of its schemas. */
    struct arena previous;
    struct map by_id;
    int64_t paused_until_ms; /* until then, the last failure stands for all new ids */
    struct sql_error failure;
};

/* One handle's use of the client. */
struct turn {
    struct registry_client *client;
    struct arena *arena;
    sigset_t blocked; /* the thread's signal mask, which the client changes and end_turn() restores */
    pthread_mutex_t *payer_lock;
};
static pthread_mutex_t turn_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_mutex_t payer_locks[PAYER_LOCKS] = {[0 ... PAYER_LOCKS - 1] = PTHREAD_MUTEX_INITIALIZER};

static void unlock_turn(const struct turn *t)
{
    (void)pthread_mutex_unlock(&turn_lock);
    (void)pthread_mutex_unlock(t->payer_lock);
}

void sql_cluster_drop_schemas(struct sql_cluster *c)
{
    if (!c->schemas)
        return;
    map_drop(&c->schemas->by_id);
    arena_drop(&c->schemas->arena);
    arena_drop(&c->schemas->previous);
    heap_free(c->console->heap, c->schemas);
    c->schemas = NULL;
}

/* Waits until this handle may use the shared client. First creates the handle's cache, or empties it if it is
 * too large. Returns false after an interruption; otherwise end_turn() must follow. */
static bool begin_turn(struct sql_cluster *c, struct turn *t, struct sql_error *e)
{
    struct heap *heap = c->console->heap;

    if (c->schemas && c->schemas->arena.used > CACHE_BYTES) {
        map_drop(&c->schemas->by_id);
        map_init(&c->schemas->by_id, heap, sql_cluster_random(c));
        arena_reset(&c->schemas->previous);
        arena_take(&c->schemas->previous, &c->schemas->arena);
    }
    if (!c->schemas) {
        c->schemas = heap_alloc(heap, sizeof(*c->schemas));
        arena_init(&c->schemas->arena, heap, SIZE_MAX);
        arena_init(&c->schemas->previous, heap, SIZE_MAX);
        map_init(&c->schemas->by_id, heap, sql_cluster_random(c));
    }
    *t = (struct turn){.arena = &c->schemas->arena,
                       .payer_lock = &payer_locks[map_hash(0, SLICE(c->payer ?: "")) % PAYER_LOCKS]};
    (void)pthread_mutex_lock(t->payer_lock);
    (void)pthread_mutex_lock(&turn_lock);
    if (sql_cluster_is_interrupted(c)) {
        unlock_turn(t);
        sql_fail_interrupted(e);
        return false;
    }
    (void)pthread_sigmask(SIG_SETMASK, NULL, &t->blocked);
    t->client = console_registry(c->console);
    t->client->timeout_ms = TIMEOUT_MS;
    t->client->header = c->payer_header;
    return true;
}

/* Gives the client to the next handle, and returns `ok`. Unless `ok`, fills `e` with `what` and the client's
 * reason. */
static bool end_turn(struct turn *t, bool ok, const char *what, struct sql_error *e)
{
    struct registry_client *r = t->client;

    r->header = NULL;
    if (!ok) {
        sql_fail(e, "%s: %s", what, r->why);
        e->retriable = registry_is_unavailable(r) && r->status >= STATUS_UNREACHABLE;
        e->is_denied = r->status == 403;
    }
    (void)pthread_sigmask(SIG_SETMASK, &t->blocked, NULL);
    unlock_turn(t);
    return ok;
}

/* Evaluates `request`, and does so once more if the registry was unreachable at addresses that were found
 * earlier. The broker that served the registry then may have stopped since. */
#define WITH_FAILOVER(r, request)                                                                            \
    ({                                                                                                       \
        const bool may_have_moved_ = !(r)->urls && (r)->addresses.n > 0;                                     \
        (request) || (may_have_moved_ && (r)->status == STATUS_UNREACHABLE && (request));                    \
    })

static bool parse_version(struct turn *t, const struct schema_version *v, struct sql_schema *out)
{
    *out = (struct sql_schema){(int32_t)v->id, v->type, version_parse(t->client, t->arena, v),
                               version_has_rules(t->arena, v)};
    return out->parsed;
}

static bool fetch_version(struct turn *t, struct schema_id key, struct schema_version *v)
{
    int64_t id = key.number;

    return (id || version_find_id(t->client, t->arena, key.guid, &id)) &&
           version_fetch_by_id(t->client, t->arena, id, v);
}

/* Asks the registry for a schema, and caches the answer, also if the schema is missing or denied. An invalid
 * schema counts as a missing one. Returns NULL if the registry is unavailable. */
static const struct cached_schema *fetch_by_id(struct sql_cluster *c, struct schema_id key,
                                               struct sql_error *e)
{
    const int64_t began_ms = sql_cluster_monotonic_ms(c);
    char text[GUID_TEXT_LEN + 1];
    struct schema_version v;
    struct turn t;

    if (c->schemas && began_ms < c->schemas->paused_until_ms) {
        *e = c->schemas->failure;
        return NULL;
    }
    if (!begin_turn(c, &t, e))
        return NULL;
    struct cached_schema *cached = arena_alloc(t.arena, sizeof(*cached));

    *cached = (struct cached_schema){key, .schema.id = key.number, .retry_ms = began_ms + REFUSAL_KEPT_MS};
    const bool is_found =
        WITH_FAILOVER(t.client, fetch_version(&t, key, &v)) && parse_version(&t, &v, &cached->schema);

    cached->is_denied = !is_found && t.client->status == 403;
    if (!end_turn(&t, is_found || !registry_is_unavailable(t.client),
                  arena_printf(t.arena, "can't fetch schema %s", schema_id_text(key, text)), e)) {
        c->schemas->failure = *e;
        /* Pause for as long as the failed request has taken, and a little more (invariant 1). */
        c->schemas->paused_until_ms = 2 * sql_cluster_monotonic_ms(c) - began_ms + PAUSE_MIN_MS;
        return NULL;
    }
    map_put(&c->schemas->by_id, slice_of(&cached->key, sizeof(key)), cached);
    return cached;
}

static bool find_by_id(struct sql_cluster *c, struct schema_id id, struct sql_schema *out,
                       struct sql_error *e)
{
    char text[GUID_TEXT_LEN + 1];
    const struct cached_schema *cached =
        c->schemas ? map_get(&c->schemas->by_id, slice_of(&id, sizeof(id))) : NULL;

    if (!cached || (!cached->schema.parsed && sql_cluster_monotonic_ms(c) >= cached->retry_ms))
        cached = fetch_by_id(c, id, e);
    if (!cached)
        return false;
    *out = cached->schema;
    if (cached->is_denied) {
        sql_fail(e, "the registry doesn't allow this user to read schema %s", schema_id_text(id, text));
        e->is_denied = true;
    }
    return !cached->is_denied;
}

bool sql_registry_by_id(struct sql_cluster *c, int32_t id, struct sql_schema *out, struct sql_error *e)
{
    return find_by_id(c, (struct schema_id){.number = id}, out, e);
}

bool sql_registry_by_guid(struct sql_cluster *c, struct uuid guid, struct sql_schema *out,
                          struct sql_error *e)
{
    return find_by_id(c, (struct schema_id){.guid = guid}, out, e);
}

bool sql_registry_latest(struct sql_cluster *c, const char *subject, struct sql_schema *out,
                         struct sql_error *e)
{
    const struct version_name name = {subject, LATEST_VERSION};
    struct schema_version v;
    struct turn t;

    *out = (struct sql_schema){0};
    if (!begin_turn(c, &t, e))
        return false;
    bool ok;
    if (WITH_FAILOVER(t.client, version_fetch(t.client, t.arena, name, &v)))
        ok = parse_version(&t, &v, out);
    else
        ok = t.client->status == 404;

    /* The user may be given access to the subject later. Cached refusals would then still hide the subject's
     * schemas, so let those refusals expire now. */
    if (!out->parsed)
        map_each (struct cached_schema, cached, &c->schemas->by_id)
            cached->retry_ms = 0;
    return end_turn(&t, ok, arena_printf(t.arena, "can't fetch the schema of %s", subject), e);
}

bool sql_registry_has(struct sql_cluster *c, const char *subject, int32_t id, bool *exists,
                      struct sql_error *e)
{
    const struct doc *list = NULL;
    struct turn t;

    if (!begin_turn(c, &t, e))
        return false;
    const char *query = subject ? "" : "?deleted=true"; /* an id outlives the deletion of its versions */
    const char *path = id ? arena_printf(t.arena, "/schemas/ids/%d/subjects%s", id, query)
                          : registry_path(t.arena, "/subjects/", subject, "/versions");
    const bool ok =
        WITH_FAILOVER(t.client, list = registry_send(t.client, t.arena, "GET", path, NULL, DOC_ARRAY)) ||
        t.client->status == 404;

    /* The registry lists only the subjects that the user may see. For the user, an id without such a subject
     * doesn't exist. */
    *exists = doc_length(list) > 0 && !(subject && id);
    for (int i = 0; subject && id && i < doc_length(list); i++)
        *exists |= slice_is(doc_string(doc_at(list, i)), subject);
    return end_turn(&t, ok, "can't ask the registry for the schema", e);
}

/* Registers a schema in the subject. `v` has the schema's text, or else the id of an existing schema.
 * Afterwards, v->id is the id that the schema has in the subject. */
static bool add_version(struct sql_cluster *c, const char *subject, struct schema_version *v,
                        struct sql_error *e)
{
    const struct doc *response = NULL;
    const int64_t id = v->id;
    struct turn t;

    if (!begin_turn(c, &t, e))
        return false;
    const char *path = registry_path(t.arena, "/subjects/", subject, "/versions");
    bool ok = v->text.p || WITH_FAILOVER(t.client, version_fetch_by_id(t.client, t.arena, id, v));

    v->id = 0;
    ok = ok && WITH_FAILOVER(t.client, response = version_post(t.client, t.arena, path, v)) &&
         (doc_int(doc_get(response, "id"), 1, INT32_MAX, &v->id) ||
          registry_fail(t.client, STATUS_INVALID, "the response has no id"));
    return end_turn(&t, ok, arena_printf(t.arena, "can't register a schema for %s", subject), e);
}

bool sql_registry_add(struct sql_cluster *c, const char *subject, enum schema_type type, struct slice text,
                      struct sql_schema *out, struct sql_error *e)
{
    struct schema_version v = {.type = type, .text = text};

    if (!add_version(c, subject, &v, e))
        return false;
    /* Bypass the cache, which may remember this id as missing. */
    const struct cached_schema *cached = fetch_by_id(c, (struct schema_id){.number = (int32_t)v.id}, e);

    if (cached)
        *out = cached->schema;
    return cached;
}

bool sql_registry_add_id(struct sql_cluster *c, const char *subject, int32_t id, struct sql_error *e)
{
    return add_version(c, subject, &(struct schema_version){.id = id}, e);
}

bool sql_registry_delete(struct sql_cluster *c, const char *subject, struct sql_error *e)
{
    struct turn t;

    if (!begin_turn(c, &t, e))
        return false;
    const char *path = registry_path(t.arena, "/subjects/", subject, "");
    const bool ok =
        WITH_FAILOVER(t.client, registry_send(t.client, t.arena, "DELETE", path, NULL, DOC_ARRAY)) ||
        t.client->status == 404;

    return end_turn(&t, ok, arena_printf(t.arena, "can't delete the subject %s", subject), e);
}
