/* Manages a SQL server's local copies of tables, and their files. A process locks the first free one of the
 * directories NAME, NAME.1, NAME.2 and so on, so that servers may share a state directory. A file is named
 * after a hash of its table's declaration. */
#include "sql/once/cache.h"
#include "base/check.h"
#include "base/containers/map.h"
#include "base/system/threads.h"
#include "base/text/text.h"
#include "sql/common/registry.h"
#include "sql/common/state_dir.h"
#include "sql/once/follower.h"
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum {
    COPIES_MAX = 32, /* Copies that have ended don't count. */
    DIRECTORIES_MAX = 100,
    AGE_MAX_MS = 5000,              /* how far a copy may be behind its topic when a query gets it */
    CATALOG_DELAY_MAX_MS = 2000,    /* A read of the catalog that takes longer counts as late. */
    UNUSED_MAX_MS = 60 * 60 * 1000, /* An unused copy ends after this time, but its file stays. */
    UNUSED_FILE_MAX_S = 7 * 24 * 3600,
    SWEEP_INTERVAL_MS = 60 * 60 * 1000,
    NAP_NS = 2 * 1000 * 1000,
    NAME_LEN = 16, /* the hexadecimal digits of a file's name */
};

struct sql_table_cache {
    struct heap *heap;
    struct sql_cluster *cluster;
    char *path;             /* the directory's path; NULL if the files are temporary */
    DIR *directory;         /* stays open, to hold the lock on the directory */
    struct sql_error error; /* why the directory couldn't be used; empty if there was no failure */

    pthread_mutex_t lock;              /* guards the fields below */
    VECTOR(struct once_copy *) copies; /* the least recently used one is first */
    struct arena tables_arena;
    struct map tables_by_name, tables_by_file;
    int64_t version;
    int64_t asked_ms; /* when the pending read of the catalog began; ONCE_NEVER if none is pending */
    int64_t sweep_due_ms;
};

void once_nap(void)
{
    nanosleep(&(struct timespec){.tv_nsec = NAP_NS}, NULL);
}

/* Returns the name of the file for a table's declaration, without the directory and the extension. */
static struct slice name_file(struct arena *a, struct slice saved_source)
{
    return SLICE(arena_printf(a, "%0*" PRIx64, NAME_LEN, map_hash(0, saved_source)));
}

/* ---- copies; the caller holds the cache's lock ---- */

static void end_copy(struct once_copy *c)
{
    c->has_ended = true;
    sql_cluster_set_interrupted(c->cluster, true);
}

static void free_copy(struct once_copy *c)
{
    sql_cluster_close_fork(c->cluster);
    pthread_mutex_destroy(&c->lock);
    arena_drop(&c->arena);
    heap_free(c->arena.heap, c);
}

/* Frees the copies whose threads have finished, and which no query uses any more. */
static void free_closed_copies(struct sql_table_cache *cache)
{
    for (int i = cache->copies.n - 1; i >= 0; i--) {
        struct once_copy *c = cache->copies.v[i];

        if (c->is_closed && c->users == 0) {
            vector_remove(&cache->copies, i, 1);
            pthread_join(c->thread, NULL);
            free_copy(c);
        }
    }
}

/* Creates a copy of the table, and starts its thread. `saved` is the table's declaration. `previous` is the
 * table's ended copy or NULL; the new thread waits until that copy has closed the file. */
static struct once_copy *start_copy(struct sql_table_cache *cache, const struct sql_source *source,
                                    struct slice saved, struct once_copy *previous, struct sql_error *e)
{
    struct once_copy *c = heap_alloc(cache->heap, sizeof(*c));

    ASSERT(!previous || previous->has_ended);
    arena_init(&c->arena, cache->heap, SIZE_MAX);
    c->source = sql_source_copy(&c->arena, source);
    c->file = (struct once_copy_file){.heap = cache->heap, .source = arena_copy(&c->arena, saved)};
    c->file_name = name_file(&c->arena, saved);
    if (cache->path)
        c->file.path = arena_printf(&c->arena, "%s/%s.db", cache->path, (const char *)c->file_name.p);
    c->cluster = sql_cluster_fork(cache->cluster);
    c->active_ms = sql_cluster_monotonic_ms(c->cluster);
    c->complete_ms = ONCE_NEVER;
    c->previous = previous;
    if (previous)
        previous->users++;
    pthread_mutex_init(&c->lock, NULL);
    if (system_start_thread(&c->thread, once_follow_topic, c) == 0)
        return c;
    sql_fail(e, "no thread can be started");
    once_copy_release(previous);
    free_copy(c);
    return NULL;
}

/* Makes room for one more copy: at the limit, ends the least recently used copy that has no users. Fails if
 * all copies are in use. */
static bool make_room(struct sql_table_cache *cache, struct sql_error *e)
{
    struct once_copy *unused = NULL;
    int n = 0;

    for (int i = cache->copies.n - 1; i >= 0; i--) {
        struct once_copy *c = cache->copies.v[i];

        n += !c->has_ended;
        if (!c->has_ended && c->users == 0)
            unused = c;
    }
    if (n < COPIES_MAX)
        return true;
    if (!unused)
        return sql_fail(e, "all %d copies are in use", COPIES_MAX);
    end_copy(unused);
    return true;
}

/* Returns the table's running copy, or starts one, and counts the caller as a user. The copy moves to the end
 * of the list, as the most recently used one. So the search from the end finds a table's newest copy; all its
 * older copies have ended. */
static struct once_copy *use_copy(struct sql_table_cache *cache, const struct sql_source *source,
                                  struct slice saved, struct sql_error *e)
{
    free_closed_copies(cache);

    int at = cache->copies.n - 1;

    while (at >= 0 && !slice_eq(cache->copies.v[at]->file.source, saved))
        at--;

    struct once_copy *c = at >= 0 ? cache->copies.v[at] : NULL;

    if (c && !c->has_ended) {
        vector_remove(&cache->copies, at, 1);
    } else {
        if (!make_room(cache, e))
            return NULL;
        c = start_copy(cache, source, saved, c, e);
        if (!c)
            return NULL;
    }
    c->users++;
    c->used_ms = sql_cluster_monotonic_ms(cache->cluster);
    return *vector_add(cache->heap, &cache->copies) = c;
}

/* ---- queries ---- */

#define give_notice(q, ...) (q)->o->output->notice((q)->o->output, arena_printf((q)->arena, __VA_ARGS__))

/* Decides about a query while the cluster is unavailable. Returns true, with a notice, if the query accepts
 * the copy's stale rows. Otherwise fails the query at once, because reading the topic would only wait for the
 * cluster. */
static bool accept_old_rows(struct once_query *q, struct once_copy *c)
{
    const int64_t wall_ms = sql_cluster_wall_ms(q->o->cluster);

    pthread_mutex_lock(&c->lock);
    const bool is_whole = c->file.contents.is_whole;
    const long long age_s = (wall_ms - c->file.contents.time_ms) / 1000;
    struct sql_error e = c->error;
    pthread_mutex_unlock(&c->lock);

    if (is_whole && q->o->accepts_old_rows) {
        give_notice(q, "the rows of %s are as they were %lld s ago: %s", c->source->name, age_s, e.message);
        return true;
    }
    if (is_whole)
        sql_fail(&e, "%s. To get the rows of %lld s ago, set '" SQL_OLD_ROWS "' to 'true'", e.message, age_s);
    e.retriable = true;
    return once_database_fail(&q->database, &e);
}

/* Waits until the copy is recent enough for the query, and reports the copy's progress meanwhile. Returns
 * false if the query has failed, or the copy has ended or is stuck for an unknown reason. In the last two
 * cases the query reads the topic itself, and so gets either new rows or the reason. */
static bool wait_until_fresh(struct once_query *q, struct once_copy *c)
{
    const int64_t began_ms = sql_cluster_monotonic_ms(q->o->cluster);

    while (!c->has_ended && began_ms - c->complete_ms > AGE_MAX_MS) {
        if (c->is_unavailable)
            return accept_old_rows(q, c);
        q->progress = (struct sql_progress){c->records, c->total};
        bool goes_on = once_tick(q) && sql_cluster_monotonic_ms(q->o->cluster) - c->active_ms <= AGE_MAX_MS;
        q->progress = (struct sql_progress){0};
        if (!goes_on)
            return false;
        once_nap();
    }
    return !c->has_ended;
}

/* Returns the ids of the copy's foreign schemas, in `a`. The caller holds the copy's lock. */
static struct once_schema_ids list_foreign_schemas(const struct once_copy *c, struct arena *a)
{
    struct once_schema_ids ids = {0};

    each_value (id, c->file.contents.foreign_schemas)
        *vector_add(a, &ids) = id;
    return ids;
}

/* Checks that the query's user may see all these schemas (follower.h, invariant 4). */
static bool check_schemas(struct once_query *q, struct once_schema_ids ids, struct sql_error *e)
{
    struct sql_schema schema;

    each_value (id, ids)
        if (!sql_registry_by_id(q->o->cluster, id, &schema, e))
            return false;
    return true;
}

struct once_copy *once_copy_acquire(struct once_query *q, const struct sql_source *source,
                                    struct once_losses *losses)
{
    struct sql_table_cache *cache = q->o->cache;
    struct sql_error e = cache->error;

    q->packed.len = 0;
    sql_source_save(&(struct json){.out = &q->packed}, NULL, source);
    pthread_mutex_lock(&cache->lock);
    struct once_copy *c = e.message[0] ? NULL : use_copy(cache, source, bytes_slice(&q->packed), &e);
    pthread_mutex_unlock(&cache->lock);

    if (c && wait_until_fresh(q, c)) {
        pthread_mutex_lock(&c->lock);
        const struct once_losses copied = c->file.contents.losses;
        const struct once_schema_ids foreign = list_foreign_schemas(c, q->arena);
        pthread_mutex_unlock(&c->lock);

        if (check_schemas(q, foreign, &e)) {
            *losses = copied;
            return c;
        }
    } else if (c) {
        pthread_mutex_lock(&c->lock);
        if (c->file.database.has_failed)
            sql_fail(&e, "its file has failed: %s", sqlite3_errstr(c->file.database.code));
        pthread_mutex_unlock(&c->lock);
    }
    if (e.message[0])
        give_notice(q, "the server can't keep a copy of %s, so it reads the whole topic: %s", source->name,
                    e.message);
    once_copy_release(c);
    return NULL;
}

void once_copy_release(struct once_copy *c)
{
    if (c)
        c->users--;
}

/* Fails a query whose copy was emptied, or whose file has failed, while the query was reading it. The caller
 * holds the copy's lock. */
static void fail_lost_copy(struct once_query *q, struct once_copy *c)
{
    const struct once_database *d = &c->file.database;
    struct sql_error e;

    sql_fail(&e, "the server has lost its copy of %s (%s), and makes a new one; try again", c->source->name,
             d->has_failed ? sqlite3_errstr(d->code) : "the topic has changed");
    e.retriable = true;
    once_database_fail(&q->database, &e);
    if (d->has_failed)
        end_copy(c);
}

struct slice once_copy_next(struct once_copy *c, struct once_step *s, struct slice last_key)
{
    struct once_database *d = &c->file.database;
    struct slice packed = SLICE_NULL;
    struct sql_error e;

    pthread_mutex_lock(&c->lock);
    const struct once_schema_ids foreign = list_foreign_schemas(c, &s->values);

    if (c->file.contents.is_whole) {
        sqlite3_stmt *rows = c->file.latest.rows;

        once_bind(d, rows, 1, bytes_slice(&s->key));
        once_bind(d, rows, 2, last_key);
        if (once_fetch(d, rows)) {
            struct slice key = once_column(rows, 1);

            s->key.len = 0;
            bytes_add(&s->key, key.p, key.len);
            bytes_add(&s->key, "", 1); /* A zero byte more gives the smallest key after this one. */
            packed = arena_copy(&s->values, once_column(rows, 0));
            sqlite3_reset(rows);
        }
    }
    if (!c->file.contents.is_whole || d->has_failed)
        fail_lost_copy(s->query, c);
    pthread_mutex_unlock(&c->lock);
    /* A record with a foreign schema may have arrived since the query began. */
    if (check_schemas(s->query, foreign, &e))
        return packed;
    once_database_fail(&s->query->database, &e);
    return SLICE_NULL;
}

/* ---- the catalog ---- */

void sql_table_cache_forget(struct sql_table_cache *cache, const char *topic)
{
    if (!cache)
        return;
    pthread_mutex_lock(&cache->lock);
    each_value (copy, cache->copies)
        if (strcmp(copy->source->topic, topic) == 0)
            end_copy(copy);
    pthread_mutex_unlock(&cache->lock);
}

void sql_table_cache_await_catalog(struct sql_table_cache *cache)
{
    if (!cache)
        return;
    pthread_mutex_lock(&cache->lock);
    if (cache->asked_ms == ONCE_NEVER)
        cache->asked_ms = sql_cluster_monotonic_ms(cache->cluster);
    pthread_mutex_unlock(&cache->lock);
}

/* Rebuilds the two maps of the declared tables, after the catalog has changed. */
static void list_tables(struct sql_table_cache *cache, const struct sql_sources *sources)
{
    struct arena *a = &cache->tables_arena;
    struct bytes saved = {.heap = cache->heap};
    const uint64_t seed = sql_cluster_random(cache->cluster);

    map_drop(&cache->tables_by_name);
    map_drop(&cache->tables_by_file);
    arena_reset(a);
    map_init(&cache->tables_by_name, cache->heap, seed);
    map_init(&cache->tables_by_file, cache->heap, seed);
    each_value (source, *sources) {
        if (!source->is_table)
            continue;

        struct sql_source *table = sql_source_copy(a, source);

        saved.len = 0;
        sql_source_save(&(struct json){.out = &saved}, NULL, table);
        map_put(&cache->tables_by_name, SLICE(table->name), table);
        map_put(&cache->tables_by_file, name_file(a, bytes_slice(&saved)), table);
    }
    bytes_drop(&saved);
}

/* Ends the copies of dropped tables, and the copies that have been unused for long. A copy stays if it was
 * used after this read of the catalog began, because that query may know a newer catalog. Returns true if no
 * dropped table has a copy left. */
static bool end_unneeded_copies(struct sql_table_cache *cache)
{
    bool is_done = true;

    each_value (c, cache->copies) {
        const bool is_declared = map_get(&cache->tables_by_file, c->file_name);

        if (c->users == 0 && cache->asked_ms - c->used_ms > (is_declared ? UNUSED_MAX_MS : 0))
            end_copy(c);
        is_done &= is_declared;
    }
    return is_done;
}

/* Returns true if a copy has this file, or if the file belongs to a declared table and was written within
 * UNUSED_FILE_MAX_S. */
static bool is_file_needed(struct sql_table_cache *cache, const char *file)
{
    const struct slice name = slice_head(SLICE(file), NAME_LEN);
    struct stat status;

    each_value (copy, cache->copies)
        if (slice_eq(copy->file_name, name))
            return true;
    return map_get(&cache->tables_by_file, name) &&
           (fstatat(dirfd(cache->directory), file, &status, 0) != 0 ||
            time(NULL) - status.st_mtime < UNUSED_FILE_MAX_S);
}

/* Removes the databases that aren't needed any more. The test for ".db" also matches their ".db-wal"
 * files. */
static void sweep_files(struct sql_table_cache *cache)
{
    rewinddir(cache->directory);
    for (const struct dirent *file; (file = readdir(cache->directory));)
        if (slice_starts_with(SLICE(file->d_name + strcspn(file->d_name, ".")), ".db") &&
            !is_file_needed(cache, file->d_name))
            (void)unlinkat(dirfd(cache->directory), file->d_name, 0);
}

void sql_table_cache_set_catalog(struct sql_table_cache *cache, int64_t version,
                                 const struct sql_sources *sources)
{
    if (!cache)
        return;
    pthread_mutex_lock(&cache->lock);
    ASSERT(cache->asked_ms != ONCE_NEVER);
    if (version != cache->version) {
        list_tables(cache, sources);
        cache->version = version;
        cache->sweep_due_ms = ONCE_NEVER;
    }
    free_closed_copies(cache);
    /* The file of a dropped table can go only after its copy, so the sweep stays due until then. */
    if (!end_unneeded_copies(cache)) {
        cache->sweep_due_ms = ONCE_NEVER;
    } else if (cache->directory && cache->asked_ms >= cache->sweep_due_ms) {
        sweep_files(cache);
        cache->sweep_due_ms = cache->asked_ms + SWEEP_INTERVAL_MS;
    }
    cache->asked_ms = ONCE_NEVER;
    pthread_mutex_unlock(&cache->lock);
}

const struct sql_source *sql_table_cache_recall(struct sql_table_cache *cache, struct arena *a,
                                                const char *name, bool *is_late)
{
    if (!cache)
        return NULL;
    pthread_mutex_lock(&cache->lock);
    const struct sql_source *table = map_get(&cache->tables_by_name, SLICE(name));
    if (table)
        table = sql_source_copy(a, table);
    *is_late = cache->asked_ms != ONCE_NEVER &&
               sql_cluster_monotonic_ms(cache->cluster) - cache->asked_ms > CATALOG_DELAY_MAX_MS;
    pthread_mutex_unlock(&cache->lock);
    return table;
}

/* ---- the cache ---- */

/* Creates and locks the first of the directories `name`, `name`.1 and so on that no other process has
 * locked. */
static bool lock_directory(struct sql_table_cache *cache, const char *name, struct sql_error *e)
{
    for (int i = 0; i < DIRECTORIES_MAX; i++) {
        const char *path = i == 0 ? name : arena_printf(&cache->tables_arena, "%s.%d", name, i);

        if (!sql_make_state_dir(path, e))
            return false;
        cache->directory = opendir(path);
        if (!cache->directory)
            return sql_fail(e, "can't open the directory %s: %s", path, strerror(errno));
        if (flock(dirfd(cache->directory), LOCK_EX | LOCK_NB) == 0) {
            cache->path = heap_str(cache->heap, SLICE(path));
            return true;
        }
        closedir(cache->directory);
        cache->directory = NULL;
    }
    return sql_fail(e, "can't lock the directory %s", name);
}

struct sql_table_cache *sql_table_cache_new(struct heap *heap, struct sql_cluster *cluster,
                                            const char *directory)
{
    struct sql_table_cache *cache = heap_alloc(heap, sizeof(*cache));

    *cache =
        (struct sql_table_cache){.heap = heap, .cluster = cluster, .version = -1, .asked_ms = ONCE_NEVER};
    pthread_mutex_init(&cache->lock, NULL);
    arena_init(&cache->tables_arena, heap, SIZE_MAX);
    map_init(&cache->tables_by_name, heap, 0);
    map_init(&cache->tables_by_file, heap, 0);
    if (directory)
        (void)lock_directory(cache, directory, &cache->error);
    return cache;
}

void sql_table_cache_drop(struct sql_table_cache *cache)
{
    if (!cache)
        return;
    each_value (copy, cache->copies)
        end_copy(copy);
    each_value (copy, cache->copies)
        pthread_join(copy->thread, NULL);
    each_value (copy, cache->copies)
        free_copy(copy);
    vector_drop(cache->heap, &cache->copies);
    map_drop(&cache->tables_by_name);
    map_drop(&cache->tables_by_file);
    arena_drop(&cache->tables_arena);
    if (cache->directory)
        closedir(cache->directory);
    pthread_mutex_destroy(&cache->lock);
    heap_free(cache->heap, cache->path);
    heap_free(cache->heap, cache);
}
