/* Finds the feeders of a join, and follows their reports. */
#include "sql/service/feeders.h"
#include "sql/flow/steps.h"
#include "sql/running/task.h"

enum { GOOD_SCANS = 2 };

/* Appends the queries that write the inputs of `reader`, each after its own feeders. `is_seen` has a flag for
 * each query of the image. */
static void add_feeders(struct arena *a, const struct sql_catalog_image *image,
                        const struct sql_definition *reader, bool *is_seen, struct sql_feeders *out)
{
    for (int i = 0; i < image->queries.n; i++) {
        const struct sql_definition *writer = image->queries.v[i].definition;

        if (!is_seen[i] && sql_definition_feeds(writer, reader)) {
            is_seen[i] = true;
            add_feeders(a, image, writer, is_seen, out);
            *vector_add(a, out) = writer;
        }
    }
}

struct sql_feeders sql_feeders_find(struct arena *a, const struct sql_catalog_image *image,
                                    const struct sql_definition *d)
{
    struct sql_feeders feeders = {0};

    if (d->inputs.n > 1)
        add_feeders(a, image, d, arena_array(a, bool, image->queries.n), &feeders);
    return feeders;
}

bool sql_feeders_equal(const struct sql_feeders *x, const struct sql_feeders *y)
{
    for (int i = 0; i < x->n && i < y->n; i++)
        if (strcmp(x->v[i]->state_topic, y->v[i]->state_topic) != 0)
            return false;
    return x->n == y->n;
}

/* ---- watching ---- */

/* What a feeder has last reported. A position is the sum of the offsets of one input's partitions. */
struct progress {
    bool is_running;
    int64_t positions[SQL_INPUTS_MAX];
};

struct sql_feeder_watch {
    struct sql_cluster *cluster;
    const char *service_id;
    const struct sql_feeders *feeders;
    struct arena scratch;
    struct sql_reader *reader; /* reads the status reports; NULL until the first check */
    bool has_read_reports;     /* The reader has reached the end of the reports at least once. */
    int64_t due_ms;

    int visited;       /* the index of the feeder at which the current scan stands */
    int awaited;       /* the index of the feeder that a scan last had to wait for */
    int scans_to_wait; /* how many scans must still end before the join may run */
    /* The ends of the visited feeder's inputs, and when they were looked up. */
    bool has_goal;
    int64_t goal[SQL_INPUTS_MAX], goal_ms;
    struct progress reported[]; /* for each feeder */
};

struct sql_feeder_watch *sql_feeder_watch_new(struct heap *heap, struct sql_cluster *c,
                                              const char *service_id, const struct sql_feeders *feeders)
{
    struct sql_feeder_watch *w = heap_alloc(heap, sizeof(*w) + feeders->n * sizeof(*w->reported));

    *w = (struct sql_feeder_watch){.cluster = c,
                                   .service_id = service_id,
                                   .feeders = feeders,
                                   .scans_to_wait = feeders->n > 0 ? GOOD_SCANS : 0};
    arena_init(&w->scratch, heap, SIZE_MAX);
    return w;
}

void sql_feeder_watch_drop(struct sql_feeder_watch *w)
{
    struct heap *heap = w->scratch.heap;

    sql_reader_close(w->reader);
    arena_drop(&w->scratch);
    heap_free(heap, w);
}

static bool open_reports(struct sql_feeder_watch *w, struct sql_error *e)
{
    const char *topic = sql_report_topic(&w->scratch, w->service_id);
    struct sql_range range = {.end = SQL_NO_END};

    if (!sql_cluster_find_offsets(w->cluster, topic, 1, SQL_LOG_START, &range.start, e))
        return false;
    w->reader = sql_reader_open(w->cluster, topic, &range, 1, e);
    return w->reader != NULL;
}

/* Reads the new status reports, and updates w->reported from those of the feeders. */
static bool read_reports(struct sql_feeder_watch *w, struct sql_error *e)
{
    struct sql_record record;
    enum sql_read read;
    struct map latest;

    map_init(&latest, w->scratch.heap, sql_cluster_random(w->cluster));
    while ((read = sql_reader_next(w->reader, &record, e)) == SQL_READ_RECORD || read == SQL_READ_CAUGHT_UP) {
        if (read == SQL_READ_RECORD)
            sql_reports_add(&latest, record.key, record.value);
        else
            w->has_read_reports = true;
    }

    /* With the time 0, no report counts as stale, so the clocks of the servers needn't agree. */
    const struct sql_reports news = sql_reports_finish(&latest, &w->scratch, 0);

    for (int i = 0; i < w->feeders->n; i++) {
        const struct sql_report *r = sql_status_find(&news, w->feeders->v[i]->state_topic);

        if (r->inputs.n > 0)
            w->reported[i].is_running = r->state == SQL_QUERY_RUNNING;
        for (int k = 0; k < r->inputs.n && k < SQL_INPUTS_MAX; k++)
            w->reported[i].positions[k] = r->inputs.v[k].position;
    }
    return read != SQL_READ_FAILED;
}

/* Notes the current ends of the visited feeder's inputs, up to which that feeder must read. */
static bool set_goal(struct sql_feeder_watch *w, struct sql_error *e)
{
    const struct sql_definition *d = w->feeders->v[w->visited];

    for (int i = 0; i < SQL_INPUTS_MAX; i++) {
        struct sql_offsets ends = {0};

        if (i < d->inputs.n && !sql_cluster_list_offsets(w->cluster, &w->scratch, d->inputs.v[i]->topic,
                                                         SQL_LAST_STABLE, &ends, e))
            return false;
        w->goal[i] = ends.sum;
    }
    w->goal_ms = sql_cluster_monotonic_ms(w->cluster);
    w->has_goal = true;
    return true;
}

static bool has_reached_goal(const struct sql_feeder_watch *w)
{
    for (int i = 0; i < SQL_INPUTS_MAX; i++)
        if (w->reported[w->visited].positions[i] < w->goal[i])
            return false;
    return true;
}

/* Goes on from feeder to feeder, until one hasn't reached its goal or the scan ends. If that feeder isn't
 * running or is too slow, the join must wait for the rest of this scan and for GOOD_SCANS more. */
static bool continue_scan(struct sql_feeder_watch *w, struct sql_error *e)
{
    for (; w->visited < w->feeders->n; w->visited++, w->has_goal = false) {
        if (!w->has_goal && !set_goal(w, e))
            return false;
        if (has_reached_goal(w))
            continue;
        if (!w->reported[w->visited].is_running ||
            sql_cluster_monotonic_ms(w->cluster) - w->goal_ms > SQL_FEEDER_DELAY_MS)
            w->scans_to_wait = 1 + GOOD_SCANS;
        w->awaited = w->visited;
        return true;
    }
    w->visited = 0;
    if (w->scans_to_wait > 0)
        w->scans_to_wait--;
    return true;
}

bool sql_feeder_watch_check(struct sql_feeder_watch *w, const char **awaited, struct sql_error *e)
{
    if (w->feeders->n > 0 && sql_cluster_monotonic_ms(w->cluster) >= w->due_ms) {
        arena_reset(&w->scratch);
        if ((!w->reader && !open_reports(w, e)) || !read_reports(w, e) ||
            (w->has_read_reports && !continue_scan(w, e)))
            return false;
        w->due_ms = sql_cluster_monotonic_ms(w->cluster) + SQL_TASK_PACE_MS;
    }
    *awaited = w->scans_to_wait > 0 ? w->feeders->v[w->awaited]->id : NULL;
    return true;
}
