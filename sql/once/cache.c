/* Once a second, the thread of a copy asks where its topic ends, and checks that the topic still has the same id.
 * When it has read that far, the copy is known to be as new as that check. The thread ends at its first error, and the next query makes a
 * new copy. */
#include "sql/once/cache.h"
#include "sql/once/latest.h"
#include "sql/once/topic.h"
#include <pthread.h>
#include <time.h>

enum {
    COPIES_MAX = 32,
    COPY_MEMORY_KIB = 4 << 10,
    CHECK_INTERVAL_MS = 1000,
    AGE_MAX_MS = 5000,
    UNUSED_MAX_MS = 60 * 60 * 1000,
    FOLLOWER_WAIT_MS = 100,
    QUERY_WAIT_NS = 2 * 1000 * 1000,
};
#define NEVER (INT64_MIN / 2)

struct sql_table_cache {
    struct heap *heap;
    struct sql_cluster *cluster;
    char *directory;
    pthread_mutex_t lock;
    VECTOR(struct once_copy *) copies; /* the least recently used one is first */
};

struct once_copy {
    struct arena arena;
    const struct sql_source *source;
    struct slice saved_source;
    struct sql_cluster *cluster;
    pthread_t thread;

    atomic_int users; /* it rises only under the cache's lock */
    atomic_bool has_ended;
    _Atomic int64_t used_ms;
    _Atomic int64_t complete_ms; /* the copy has all that was committed by then */
    _Atomic int64_t active_ms;   /* when the thread has last made progress */
    _Atomic int64_t records, total;

    pthread_mutex_t lock; /* for the rest */
    struct once_database database;
    struct once_latest latest;
    struct once_losses losses;
};

/* ---- the thread of a copy ---- */

struct follower {
    struct once_copy *copy;
    struct arena arena, scratch;
    struct sql_reader *reader;
    struct sql_decoder *decoder;
    struct sql_value *row;
    struct bytes key, packed;
    struct once_ranges unread, checked;
    int64_t checked_ms;
    int n_behind;                 /* partitions that haven't reached the ends of `checked` */
    struct sql_topic_id topic_id; /* from before the first read */
    struct sql_error error;
};

static bool open_follower(struct follower *f)
{
    struct once_copy *c = f->copy;
    size_t n_slots = (size_t)sql_source_slots(c->source);
    bool *is_used = arena_alloc(&f->arena, n_slots);

    memset(is_used, true, (size_t)c->source->columns.n + ONCE_COPIED_PSEUDO_COLUMNS);
    f->decoder = sql_decoder_new(c->arena.heap, c->cluster, c->source, is_used);
    (void)sql_decoder_watch(f->decoder, NULL);
    f->row = arena_alloc(&f->arena, n_slots * sizeof(*f->row));
    f->checked_ms = sql_cluster_monotonic_ms(c->cluster);
    if (!sql_cluster_find_topic_id(c->cluster, c->source->topic, SQL_ALL_BROKERS, &f->topic_id, &f->error) ||
        uuid_is_zero(f->topic_id.uuid) ||
        !once_ranges_find(c->cluster, &f->arena, c->source->topic, &f->checked, &f->error))
        return false;
    c->total = once_ranges_size(&f->checked);
    f->unread = once_ranges_copy(&f->arena, &f->checked);
    for (int32_t i = 0; i < f->unread.n; i++) {
        f->n_behind += f->unread.v[i].start < f->unread.v[i].end;
        f->unread.v[i].end = SQL_NO_END;
    }
    f->reader = sql_reader_open(c->cluster, c->source->topic, f->unread.v, f->unread.n, &f->error);
    return f->reader;
}

/* False also if the topic isn't the one that was copied. */
static bool check_topic(struct follower *f)
{
    struct once_copy *c = f->copy;
    struct once_ranges now;
    struct sql_topic_id id;

    c->active_ms = f->checked_ms = sql_cluster_monotonic_ms(c->cluster);
    if (!once_ranges_find(c->cluster, &f->scratch, c->source->topic, &now, &f->error) ||
        !sql_cluster_find_topic_id(c->cluster, c->source->topic, SQL_ANY_BROKER, &id, &f->error) ||
        !uuid_eq(id.uuid, f->topic_id.uuid) || now.n != f->checked.n)
        return false;
    for (int32_t i = 0; i < now.n; i++) {
        if (now.v[i].end < f->checked.v[i].end || now.v[i].start < f->checked.v[i].start)
            return false;
        if (now.v[i].start > f->checked.v[i].start) {
            pthread_mutex_lock(&c->lock);
            once_latest_trim(&c->latest, &now.v[i]);
            pthread_mutex_unlock(&c->lock);
        }
        f->checked.v[i] = now.v[i];
        f->n_behind += f->unread.v[i].start < now.v[i].end;
    }
    return true;
}

static bool apply_record(struct follower *f, const struct sql_record *record)
{
    struct once_copy *c = f->copy;
    enum once_decoded decoded = once_decode(f->decoder, c->source, record, &f->scratch, f->row, &f->error);

    f->packed.len = 0;
    for (int i = 0; decoded == ONCE_ROW && i < c->source->columns.n + ONCE_COPIED_PSEUDO_COLUMNS; i++)
        sql_value_pack(&f->packed, &f->row[i]);
    pthread_mutex_lock(&c->lock);
    once_count_loss(&c->losses, decoded, f->decoder, record, &f->error);
    if (decoded == ONCE_ROW || decoded == ONCE_TOMBSTONE) {
        once_latest_key(&f->key, c->source, record, f->row);
        once_latest_put(&c->latest, bytes_slice(&f->key), record,
                        decoded == ONCE_ROW ? bytes_slice(&f->packed) : SLICE_NULL);
    }
    bool ok = decoded != ONCE_FAILED && !c->database.has_failed;
    pthread_mutex_unlock(&c->lock);
    c->records++;
    return ok;
}

static void advance(struct follower *f, int32_t partition, int64_t offset)
{
    int64_t *position = &f->unread.v[partition].start, end = f->checked.v[partition].end;

    if (offset <= *position)
        return;
    f->n_behind -= *position < end && offset >= end;
    *position = offset;
    f->copy->active_ms = sql_cluster_monotonic_ms(f->copy->cluster);
}

static bool follow_step(struct follower *f)
{
    struct once_copy *c = f->copy;
    struct sql_record record;
    enum sql_read read = sql_reader_next(f->reader, &record, &f->error);

    if (read == SQL_READ_FAILED || (read == SQL_READ_RECORD && !apply_record(f, &record)))
        return false;
    if (read == SQL_READ_RECORD || read == SQL_READ_CAUGHT_UP)
        advance(f, record.partition, record.offset + (read == SQL_READ_RECORD));
    if (f->n_behind == 0) {
        int64_t now_ms = sql_cluster_monotonic_ms(c->cluster);

        c->complete_ms = f->checked_ms;
        if (now_ms - f->checked_ms >= CHECK_INTERVAL_MS)
            return (c->users > 0 || now_ms - c->used_ms < UNUSED_MAX_MS) && check_topic(f);
    }
    if (read == SQL_READ_WAIT)
        sql_cluster_wait(c->cluster, FOLLOWER_WAIT_MS);
    return true;
}

static void *follow_topic(void *copy)
{
    struct follower f = {.copy = copy};
    struct heap *heap = f.copy->arena.heap;

    arena_init(&f.arena, heap, SIZE_MAX);
    arena_init(&f.scratch, heap, SIZE_MAX);
    bytes_init(&f.key, heap);
    bytes_init(&f.packed, heap);
    if (open_follower(&f))
        while (!f.copy->has_ended && follow_step(&f))
            arena_reset(&f.scratch);
    f.copy->has_ended = true;
    sql_reader_close(f.reader);
    sql_decoder_drop(f.decoder);
    bytes_drop(&f.key);
    bytes_drop(&f.packed);
    arena_drop(&f.scratch);
    arena_drop(&f.arena);
    return NULL;
}

/* ---- copies ---- */

static void free_copy(struct once_copy *c)
{
    sql_cluster_close_fork(c->cluster);
    once_database_close(&c->database);
    pthread_mutex_destroy(&c->lock);
    arena_drop(&c->arena);
    heap_free(c->arena.heap, c);
}

static struct once_copy *start_copy(struct sql_table_cache *cache, const struct sql_source *source,
                                    struct slice saved, struct sql_error *e)
{
    struct once_copy *c = heap_alloc(cache->heap, sizeof(*c));

    arena_init(&c->arena, cache->heap, SIZE_MAX);
    c->source = sql_source_copy(&c->arena, source);
    c->saved_source = arena_copy(&c->arena, saved);
    c->cluster = sql_cluster_fork(cache->cluster);
    c->used_ms = c->active_ms = sql_cluster_monotonic_ms(c->cluster);
    c->complete_ms = NEVER;
    pthread_mutex_init(&c->lock, NULL);
    once_database_open(&c->database, cache->directory, COPY_MEMORY_KIB);
    once_latest_create(&c->latest, &c->database, 0, true);
    if (!c->database.has_failed && pthread_create(&c->thread, NULL, follow_topic, c) == 0)
        return c;
    sql_fail(e, "%s", c->database.has_failed ? c->database.error.message : "no thread can be started");
    free_copy(c);
    return NULL;
}

static void end_copy(struct once_copy *c)
{
    c->has_ended = true;
    sql_cluster_set_interrupted(c->cluster, true);
}

static void drop_copy(struct once_copy *c)
{
    end_copy(c);
    pthread_join(c->thread, NULL);
    free_copy(c);
}

/* These two remove a copy from the list, and return it or NULL. */
static struct once_copy *take_matching(struct sql_table_cache *cache, struct slice saved)
{
    for (int i = 0; i < cache->copies.n; i++) {
        struct once_copy *c = cache->copies.v[i];

        if (!c->has_ended && slice_eq(c->saved_source, saved)) {
            vector_remove(&cache->copies, i, 1);
            return c;
        }
    }
    return NULL;
}

static struct once_copy *take_unused(struct sql_table_cache *cache, bool must_have_ended)
{
    for (int i = 0; i < cache->copies.n; i++) {
        struct once_copy *c = cache->copies.v[i];

        if (c->users == 0 && (c->has_ended || !must_have_ended)) {
            vector_remove(&cache->copies, i, 1);
            return c;
        }
    }
    return NULL;
}

static struct once_copy *use_copy(struct sql_table_cache *cache, const struct sql_source *source,
                                  struct slice saved, struct sql_error *e)
{
    pthread_mutex_lock(&cache->lock);
    struct once_copy *c = take_matching(cache, saved), *unused = take_unused(cache, true);
    if (cache->copies.n == COPIES_MAX)
        unused = take_unused(cache, false);
    if (!c && cache->copies.n < COPIES_MAX)
        c = start_copy(cache, source, saved, e);
    else if (!c)
        sql_fail(e, "all %d copies are in use", COPIES_MAX);
    if (c) {
        c->users++;
        *vector_add(cache->heap, &cache->copies) = c;
    }
    pthread_mutex_unlock(&cache->lock);
    if (unused)
        drop_copy(unused);
    return c;
}

/* False also if the copy is stuck. The query then reads the topic itself, and so gets either new rows or the reason. */
static bool wait_until_fresh(struct once_query *q, struct once_copy *c)
{
    int64_t began_ms = sql_cluster_monotonic_ms(q->o->cluster);

    c->used_ms = began_ms;
    while (!c->has_ended && began_ms - c->complete_ms > AGE_MAX_MS) {
        q->progress = (struct sql_progress){c->records, c->total};
        bool goes_on = once_tick(q) && sql_cluster_monotonic_ms(q->o->cluster) - c->active_ms <= AGE_MAX_MS;
        q->progress = (struct sql_progress){0};
        if (!goes_on)
            return false;
        nanosleep(&(struct timespec){.tv_nsec = QUERY_WAIT_NS}, NULL);
    }
    return !c->has_ended;
}

struct once_copy *once_copy_acquire(struct once_query *q, const struct sql_source *source,
                                    struct once_losses *losses)
{
    q->packed.len = 0;
    sql_source_save(&(struct json){.out = &q->packed}, NULL, source);

    struct sql_error e;
    struct once_copy *c = use_copy(q->o->cache, source, bytes_slice(&q->packed), &e);
    if (!c)
        q->o->output->notice(
            q->o->output,
            arena_printf(q->arena, "the server can't keep a copy of %s, so it reads the whole topic: %s",
                         source->name, e.message));
    if (!c || !wait_until_fresh(q, c)) {
        once_copy_release(c);
        return NULL;
    }
    pthread_mutex_lock(&c->lock);
    *losses = c->losses;
    pthread_mutex_unlock(&c->lock);
    return c;
}

void once_copy_release(struct once_copy *c)
{
    if (c)
        c->users--;
}

struct slice once_copy_next(struct once_copy *c, struct once_step *s, struct slice last_key)
{
    sqlite3_stmt *rows = c->latest.rows;
    struct slice packed = SLICE_NULL;

    pthread_mutex_lock(&c->lock);
    once_bind(&c->database, rows, 1, bytes_slice(&s->key));
    once_bind(&c->database, rows, 2, last_key);
    if (once_fetch(&c->database, rows)) {
        struct slice key = once_column(rows, 1);

        s->key.len = 0;
        bytes_add(&s->key, key.p, key.len);
        bytes_add(&s->key, "", 1);
        packed = arena_copy(&s->values, once_column(rows, 0));
        sqlite3_reset(rows);
    } else if (c->database.has_failed) {
        once_database_fail(&s->query->database, &c->database.error);
        end_copy(c);
    }
    pthread_mutex_unlock(&c->lock);
    return packed;
}

/* ---- the cache ---- */

struct sql_table_cache *sql_table_cache_new(struct heap *heap, struct sql_cluster *cluster,
                                            const char *directory)
{
    struct sql_table_cache *cache = heap_alloc(heap, sizeof(*cache));

    *cache = (struct sql_table_cache){
        .heap = heap, .cluster = cluster, .directory = directory ? heap_str(heap, SLICE(directory)) : NULL};
    pthread_mutex_init(&cache->lock, NULL);
    return cache;
}

void sql_table_cache_forget(struct sql_table_cache *cache, const char *topic)
{
    if (!cache)
        return;
    pthread_mutex_lock(&cache->lock);
    for (int i = 0; i < cache->copies.n; i++)
        if (strcmp(cache->copies.v[i]->source->topic, topic) == 0)
            end_copy(cache->copies.v[i]);
    pthread_mutex_unlock(&cache->lock);
}

void sql_table_cache_drop(struct sql_table_cache *cache)
{
    if (!cache)
        return;
    for (int i = 0; i < cache->copies.n; i++)
        end_copy(cache->copies.v[i]);
    for (int i = 0; i < cache->copies.n; i++)
        drop_copy(cache->copies.v[i]);
    vector_drop(cache->heap, &cache->copies);
    pthread_mutex_destroy(&cache->lock);
    heap_free(cache->heap, cache->directory);
    heap_free(cache->heap, cache);
}
