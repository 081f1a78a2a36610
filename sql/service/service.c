/* The service's thread. In each turn it reads the queries and the group's members, and starts and stops
 * workers to match them.
 *
 * Always: a query's state topic has at most one worker in this process, because two would fence each other
 *         for ever. So a query that has changed starts again only when its old worker has ended. Neither the
 *         catalog nor a file accepts two queries with one state topic. */
#include "base/check.h"
#include "base/system/threads.h"
#include "base/text/text.h"
#include "sql/once/cache.h"
#include "sql/service/board.h"
#include "sql/service/members.h"
#include "sql/service/worker.h"
#include <dirent.h>
#include <inttypes.h>
#include <signal.h>
#include <unistd.h>

enum { TURN_MS = 250, RETRY_MS = 1000 };

struct sql_service {
    struct sql_workplace place;
    struct sql_cluster *cluster, *reporter_cluster;
    pthread_t thread;
    atomic_bool is_healthy;
    struct arena arena, scratch;

    struct sql_server self;
    const char *group, *member_name, *subscribed_topic;
    struct sql_membership *membership;
    struct sql_board *board;
    struct sql_catalog *catalog;   /* NULL if the service runs the queries of a file */
    struct sql_catalog_image file; /* those queries */
    int64_t swept_version;         /* the catalog's version at the last sweep_files(); -1 if a sweep is due */
    VECTOR(struct sql_worker *) workers;
};

static const struct sql_catalog_image *get_image(const struct sql_service *s)
{
    return s->catalog ? sql_catalog_image(s->catalog) : &s->file;
}

static int find_query(const struct sql_catalog_image *image, struct slice state_topic)
{
    for (int i = 0; i < image->queries.n; i++)
        if (slice_is(state_topic, image->queries.v[i].definition->state_topic))
            return i;
    return -1;
}

/* ---- workers ---- */

/* Computes the next assignment, and posts it to the board. Returns for each query of the image whether this
 * process is to run it. */
static bool *find_own_queries(struct sql_service *s, const struct sql_assignment *last,
                              const struct sql_servers *members)
{
    const struct sql_catalog_image *image = get_image(s);
    const int n = image->queries.n;
    const char **names = arena_array(&s->scratch, const char *, n);
    bool *is_own = arena_array(&s->scratch, bool, n);

    for (int i = 0; i < n; i++)
        names[i] = image->queries.v[i].definition->state_topic;

    const struct sql_assignment next = sql_assign_queries(&s->scratch, last, members, names, n);

    for (int i = 0; i < next.placements.n; i++)
        is_own[i] = strcmp(next.placements.v[i].member, s->self.id) == 0;
    sql_board_post(s->board, s->self.id, &next);
    return is_own;
}

/* Waits for the worker's thread, and frees the worker. `unless_gone` is the farewell if its query still
 * exists. */
static void remove_worker(struct sql_service *s, int index, enum sql_farewell unless_gone)
{
    struct sql_worker *w = s->workers.v[index];
    const bool is_gone = find_query(get_image(s), SLICE(w->definition->state_topic)) < 0;

    sql_worker_stop(w, is_gone ? SQL_QUERY_ENDS : unless_gone);
    vector_remove(&s->workers, index, 1);
    s->swept_version = -1;
}

static bool has_same_feeders(struct sql_service *s, const struct sql_worker *w)
{
    const struct sql_feeders feeders = sql_feeders_find(&s->scratch, get_image(s), w->definition);

    return sql_feeders_equal(&feeders, &w->feeders);
}

/* Interrupts the workers whose queries have ended, changed or moved, and removes the workers that have
 * finished. It waits for none, because one record may take very long. Clears `is_own` for each query that
 * still has a worker, so that the remaining flags say which workers to start. */
static void stop_other_workers(struct sql_service *s, bool *is_own)
{
    const struct sql_catalog_image *image = get_image(s);

    for (int i = s->workers.n - 1; i >= 0; i--) {
        struct sql_worker *w = s->workers.v[i];
        const int at = find_query(image, SLICE(w->definition->state_topic));

        if (at >= 0 && is_own[at] && image->queries.v[at].version == w->version && has_same_feeders(s, w)) {
            w->is_paused = image->queries.v[at].is_paused;
        } else if (!sql_cluster_is_interrupted(w->cluster)) {
            const char *fate = "moves to another server";

            if (at < 0)
                fate = "terminated";
            else if (is_own[at])
                fate = "starts again, because it or the queries that feed it have changed";
            sql_cluster_set_interrupted(w->cluster, true);
            sql_workplace_notice(&s->place, "%s: %s", w->definition->id, fate);
        }
        if (w->has_ended)
            remove_worker(s, i, SQL_QUERY_MOVES);
        else if (at >= 0)
            is_own[at] = false;
    }
}

static bool start_workers(struct sql_service *s, const bool *is_wanted, struct sql_error *e)
{
    const struct sql_catalog_image *image = get_image(s);

    for (int i = 0; i < image->queries.n; i++) {
        const char *state_topic = image->queries.v[i].definition->state_topic;

        if (!is_wanted[i])
            continue;
        each_value (worker, s->workers)
            ASSERT(strcmp(worker->definition->state_topic, state_topic) != 0);

        const struct sql_feeders feeders =
            sql_feeders_find(&s->scratch, image, image->queries.v[i].definition);
        struct sql_worker *w = sql_worker_start(&s->place, &image->queries.v[i], &feeders, e);

        if (!w)
            return false;
        *vector_add(&s->arena, &s->workers) = w;
    }
    return true;
}

/* Removes the files of queries that are gone, also of those that ended while this process didn't run. */
static void sweep_files(struct sql_service *s)
{
    const struct sql_catalog_image *image = get_image(s);
    const char *path = s->place.options.state_dir;

    if (!s->catalog || !path || image->version == s->swept_version)
        return;

    DIR *directory = opendir(path);
    if (!directory)
        return;
    for (const struct dirent *file; (file = readdir(directory));) {
        const char *name = file->d_name;
        const char *dot = strrchr(name, '.');

        if (dot && slice_starts_with(SLICE(name), SQL_INTERNAL_PREFIX) &&
            slice_starts_with(SLICE(dot), ".db") && find_query(image, slice_of(name, dot - name)) < 0)
            (void)unlinkat(dirfd(directory), name, 0);
    }
    closedir(directory);
    s->swept_version = image->version;
}

/* ---- turns ---- */

/* Refreshes the catalog, and tells the cache of tables which sources exist now. */
static bool read_catalog(struct sql_service *s, struct sql_error *e)
{
    const struct sql_catalog_image *image = get_image(s);
    struct sql_sources sources = {0};

    sql_table_cache_await_catalog(s->place.options.table_cache);
    if (!sql_catalog_refresh(s->catalog, e))
        return false;
    each (stored, image->sources)
        *vector_add(&s->scratch, &sources) = stored->source;
    sql_table_cache_set_catalog(s->place.options.table_cache, image->version, &sources);
    return true;
}

static bool stay_in_group(struct sql_service *s, struct sql_error *e)
{
    if (!s->membership && sql_reports_create_topic(s->cluster, &s->scratch, s->place.options.service_id, e))
        s->membership = sql_group_join(s->cluster, s->group, s->subscribed_topic, s->member_name, e);
    if (s->membership && !sql_group_stay(s->membership, e)) {
        sql_group_leave(s->membership);
        s->membership = NULL;
    }
    return s->membership != NULL;
}

/* Reads the queries and the members, and makes the workers match this process's share. After an error, the
 * workers go on as they are. */
static bool take_turn(struct sql_service *s, struct sql_error *e)
{
    const int64_t began_ms = sql_cluster_monotonic_ms(s->cluster);
    struct sql_assignment last;
    struct sql_servers members;

    arena_reset(&s->scratch);
    if (s->catalog && !read_catalog(s, e))
        return false;
    if (s->self.is_prompt && !s->membership && get_image(s)->queries.n == 0)
        return true; /* Without queries, a prompt joins no group, and so creates nothing in the cluster. */
    if (!stay_in_group(s, e) || !sql_board_read(s->board, &s->scratch, &last, e) ||
        !sql_members_list(s->cluster, &s->scratch, s->group, &members, e))
        return false;

    bool *is_own = find_own_queries(s, &last, &members);

    stop_other_workers(s, is_own);
    sweep_files(s);
    s->place.confirmed_ms = began_ms;
    s->is_healthy = sql_members_have(&members, SLICE(s->self.id));
    return start_workers(s, is_own, e);
}

/* The main function of the service's thread. It repeats take_turn() until the service is stopped. The same
 * error is told only once in a row. */
static void *run_service(void *arg)
{
    struct sql_service *s = arg;
    struct sql_error e;
    struct sql_error last = {0};
    bool ok;

    do {
        ok = take_turn(s, &e);
        if (ok) {
            last.message[0] = '\0';
            continue;
        }
        s->is_healthy = false;
        if (s->self.is_prompt &&
            e.is_denied) /* A user without the rights leaves the queries to the servers. */
            break;
        if (!e.interrupted && strcmp(e.message, last.message) != 0 && (!s->self.is_prompt || s->membership))
            sql_workplace_notice(&s->place, "%s; trying again", e.message);
        last = e;
    } while (sql_cluster_sleep_until(s->cluster,
                                     sql_cluster_monotonic_ms(s->cluster) + (ok ? TURN_MS : RETRY_MS)));

    each_value (worker, s->workers)
        sql_cluster_set_interrupted(worker->cluster, true);
    while (s->workers.n > 0)
        remove_worker(s, s->workers.n - 1, SQL_QUERY_STAYS);
    sql_group_leave(s->membership);
    return NULL;
}

/* ---- starting and stopping ---- */

/* Makes the service run the queries of a file. Servers with other files can't run these queries, so each list
 * of queries has a group of its own. */
static void use_file(struct sql_service *s, const struct sql_service_options *o)
{
    uint64_t hash = 0;

    for (int i = 0; i < o->n_definitions; i++) {
        vector_add(&s->arena, &s->file.queries)->definition = o->definitions[i];
        hash = map_hash(hash, SLICE(o->definitions[i]->state_topic));
    }
    s->group = arena_printf(&s->arena, "%s-%016" PRIx64, s->group, hash);
}

/* Makes the service run the catalog's queries. Their files get a directory of their own, so that
 * sweep_files() can't remove those of other queries. */
static void use_catalog(struct sql_service *s, const struct sql_service_options *o)
{
    s->catalog = sql_catalog_new(s->place.heap, s->cluster, o->service_id);
    if (o->state_dir)
        s->place.options.state_dir = arena_printf(&s->arena, "%s/service-%s", o->state_dir, o->service_id);
}

static void free_service(struct sql_service *s)
{
    sql_board_drop(s->board);
    sql_reporter_drop(s->place.reporter);
    sql_catalog_drop(s->catalog);
    sql_cluster_close_fork(s->reporter_cluster);
    sql_cluster_close_fork(s->cluster);
    arena_drop(&s->scratch);
    arena_drop(&s->arena);
    heap_free(s->place.heap, s);
}

struct sql_service *sql_service_start(struct heap *heap, struct sql_cluster *cluster,
                                      const struct sql_service_options *options, struct sql_error *e)
{
    struct sql_service *s = heap_alloc(heap, sizeof(*s));
    sigset_t all, before;

    arena_init(&s->arena, heap, SIZE_MAX);
    arena_init(&s->scratch, heap, SIZE_MAX);
    s->cluster = sql_cluster_fork(cluster);
    s->reporter_cluster = sql_cluster_fork(cluster);
    s->place =
        (struct sql_workplace){heap, cluster, *options,
                               .reporter = sql_reporter_new(heap, s->reporter_cluster, options->service_id)};
    s->self = (struct sql_server){options->name, sql_member_new_id(&s->arena, sql_cluster_random(cluster)),
                                  options->is_prompt};
    s->member_name = sql_member_name(&s->arena, &s->self);
    s->group = sql_members_group(&s->arena, options->service_id);
    s->subscribed_topic = sql_report_topic(&s->arena, options->service_id);
    if (options->definitions)
        use_file(s, options);
    else
        use_catalog(s, options);
    s->board = sql_board_new(heap, s->cluster, s->place.reporter, options->service_id, s->group);

    /* The new thread inherits the mask, so signals go only to the process's other threads. */
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const int error = system_start_thread(&s->thread, run_service, s);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (!error)
        return s;
    sql_fail(e, "can't start a thread for the persistent queries: %s", strerror(error));
    free_service(s);
    return NULL;
}

void sql_service_stop(struct sql_service *s)
{
    if (!s)
        return;
    sql_cluster_set_interrupted(s->cluster, true);
    sql_cluster_set_interrupted(s->reporter_cluster, true);
    pthread_join(s->thread, NULL);
    free_service(s);
}

bool sql_service_is_healthy(const struct sql_service *s)
{
    return s->is_healthy;
}
