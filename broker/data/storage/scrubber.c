/* Implements scrubber.h. The scrubber either sleeps, or waits for one of three things, after which
 * take_step() runs again:
 *
 *     take_step() ─┬─► a timer: for the pace, the throttle, or another task of the log
 *                  ├─► the load of the next partition
 *                  └─► a stretch ──► now and then, in a tour: saving the position */
#include "base/text/text.h"
#include "base/whole_file.h"
#include "broker/data/storage/store_internal.h"
#include "broker/data/storage/throttle.h"
#include "log/damage/scrub.h"
#include <stdio.h>
#include <stdlib.h>

enum {
    STRETCH_BYTES = 8 << 20, /* the most that one stretch reads */
    /* For the pace, a partition counts this much besides its size, so that small partitions are spread
     * too. */
    PARTITION_BYTES = 256 << 10,
    /* The wait before the scrubber tries again on a log that other work uses. */
    LOG_BUSY_NS = 100 * NS_PER_MS,
    THROTTLE_WINDOWS = 60, /* the throttle's longest pause, in seconds */
    CHECKPOINT_BYTES_MAX = 1024,
};
#define INTERVAL_MAX_MS (INT64_MAX / NS_PER_MS / 2) /* a longer interval would overflow in nanoseconds */

/* One of the four queues of scrubber.h. */
struct queue {
    struct list partitions;           /* linked by stored_partition.to_scrub */
    struct stored_partition *current; /* the first partition, once its scrub has begun; otherwise NULL */
    int64_t offset;                   /* where the next stretch of `current` begins */
    /* The log's end when the first stretch began, so that appends can't prolong the scrub. INT64_MAX before
     * then. */
    int64_t end;
};

/* The regular scrub of all partitions. */
struct tour {
    enum { TOUR_ENDED, TOUR_INTERRUPTED /* by a restart */, TOUR_RUNNING } state;
    int64_t began_ms;
    char resume_name[PARTITION_NAME_SIZE]; /* the partition at which the last process was interrupted */
    int64_t resume_offset;
    struct scrub_pace pace;
    int64_t due_ns;      /* when the next stretch is due */
    int64_t reviewed_ns; /* the time of the last *review*, which measures the logs and saves the position */
};

struct scrubber {
    struct store *store;
    struct loop *loop;
    struct queue queues[SCRUB_QUEUES];
    struct tour tour;
    struct map results; /* stored_partition.name → struct scrub_result */
    struct scrub_numbers numbers;
    enum { NEW, SLEEPING, WAITING /* for a stretch, a load, a save or a posted message */ } state;
    struct msg *stopped; /* the call of scrubber_stop(), or NULL */
    struct timer timer;
    int64_t rest_until_ns;    /* no stretch begins before this time */
    enum scrub_queue serving; /* the queue of the running stretch */
    int64_t began_ns;         /* when the running stretch began */
    struct store_task task;
    struct log_scrub stretch;
    struct pool_job job;   /* for every wait except a stretch */
    const char *saving_in; /* the directory in which the pool writes the checkpoint file */
    struct bytes saving;   /* the text of that file */
};

static void write_checkpoint(struct pool_job *job);
static void end_tour(struct scrubber *sc);
static void take_step(struct scrubber *sc);
static void serve_queue(struct scrubber *sc, enum scrub_queue kind);
static void load_partition(struct scrubber *sc, enum scrub_queue kind, struct stored_partition *s);
static void start_stretch(struct scrubber *sc, enum scrub_queue kind, struct open_log *o);
static void on_stretch_ended(struct store_task *t, enum err err);

static void on_waited(struct msg *call)
{
    take_step(container_of(call, struct scrubber, job.call));
}

/* Lets the loop's other work go first, such as retention that has waited for the last stretch. */
static void take_step_soon(struct scrubber *sc)
{
    loop_post(sc->loop, &sc->job.call, on_waited);
}

static void on_timer(struct timer *t)
{
    take_step(container_of(t, struct scrubber, timer));
}

static void sleep_until(struct scrubber *sc, int64_t due_ns)
{
    sc->state = SLEEPING;
    timer_set(sc->loop, &sc->timer, due_ns);
}

/* Has a sleeping scrubber look at its queues at once. A waiting scrubber does so anyway when its wait
 * ends. */
static void wake_up(struct scrubber *sc)
{
    if (sc->state == SLEEPING && !sc->stopped)
        sleep_until(sc, loop_now(sc->loop));
}

/* ---- the queues ---- */

/* Returns the partition whose to_scrub[kind] is `link`. */
static struct stored_partition *partition_of(struct list *link, enum scrub_queue kind)
{
    return container_of(link - kind, struct stored_partition, to_scrub);
}

static void dequeue(struct scrubber *sc, enum scrub_queue kind, struct stored_partition *s)
{
    list_remove(&s->to_scrub[kind]);
    if (sc->queues[kind].current == s)
        sc->queues[kind].current = NULL;
}

static void begin_partition(struct queue *q, struct stored_partition *s, int64_t offset)
{
    q->current = s;
    q->offset = offset;
    q->end = INT64_MAX;
}

/* Returns how many bytes of the partition the queue has yet to scrub. The size of a log that isn't open is
 * unknown, and counts as 0. */
static int64_t bytes_left(const struct queue *q, const struct stored_partition *s)
{
    if (!s->open)
        return 0;
    return log_scrub_bytes_left(s->open->log, q->current == s ? q->offset : 0);
}

/* ---- the checkpoint file ---- */

enum { CHECKPOINT_NAME_SIZE = 40 };

static const char *checkpoint_name(const struct scrubber *sc, char name[CHECKPOINT_NAME_SIZE])
{
    (void)snprintf(name, CHECKPOINT_NAME_SIZE, "weir-scrub-checkpoint-%d", sc->store->owner->index);
    return name;
}

/* Returns the first log directory that works, which has the checkpoint file. Returns NULL if none works. */
static struct store_dir *checkpoint_dir(const struct store *st)
{
    for (int i = 0; i < st->n_dirs; i++)
        if (!store_dir_is_offline(st, i))
            return &st->dirs[i];
    return NULL;
}

/* Reads the number before the next `separator`, and removes both from `text`. */
static bool take_number(struct slice *text, uint8_t separator, int64_t *out)
{
    struct slice word;

    return slice_cut(text, separator, &word) && slice_int(word, 0, INT64_MAX / 2, out);
}

/* Takes the position from the checkpoint file, whose format scrubber.h shows. Whatever can't be parsed is
 * ignored. */
static void parse_checkpoint(struct scrubber *sc, struct slice text)
{
    struct tour *tour = &sc->tour;
    struct slice name;
    int64_t version;
    int64_t loops;
    int64_t began_ms;

    if (!take_number(&text, '\n', &version) || version != 0)
        return;
    if (!take_number(&text, ' ', &loops) || !take_number(&text, ' ', &began_ms) ||
        !take_number(&text, '\n', &sc->numbers.completed_ms))
        return;
    /* With another number of loops, this loop has other partitions, and so begins a new tour. */
    if (loops != sc->store->owner->node->serving->n)
        return;
    tour->began_ms = began_ms;
    if (!slice_cut(&text, ' ', &name) || name.len >= sizeof(tour->resume_name) ||
        !take_number(&text, '\n', &tour->resume_offset))
        return;
    memcpy(tour->resume_name, name.p, name.len);
    tour->state = TOUR_INTERRUPTED;
}

void scrubber_load(struct scrubber *sc)
{
    const struct store *st = sc->store;
    const struct store_dir *dir = checkpoint_dir(st);
    char name[CHECKPOINT_NAME_SIZE];
    struct bytes text;

    if (!dir)
        return;
    char *path = path_join(st->heap, dir->log_dir->path, checkpoint_name(sc, name));

    bytes_init(&text, st->heap);
    if (!whole_file_read(st->io, path, CHECKPOINT_BYTES_MAX, &text))
        parse_checkpoint(sc, bytes_slice(&text));
    bytes_drop(&text);
    heap_free(st->heap, path);
}

/* Has the pool save how far the tour has come. The scrubber takes its next step afterwards. */
static void save_checkpoint(struct scrubber *sc)
{
    const struct queue *q = &sc->queues[SCRUB_TOUR];
    struct store_dir *dir = checkpoint_dir(sc->store);

    if (!dir) {
        take_step_soon(sc);
        return;
    }
    sc->saving_in = dir->log_dir->path;
    bytes_init(&sc->saving, sc->store->heap);
    bytes_printf(&sc->saving, "0\n%d %lld %lld\n", sc->store->owner->node->serving->n,
                 (long long)sc->tour.began_ms, (long long)sc->numbers.completed_ms);
    if (!list_empty(&q->partitions))
        bytes_printf(&sc->saving, "%s %lld\n", stored_name(partition_of(q->partitions.next, SCRUB_TOUR)),
                     q->current ? (long long)q->offset : 0);
    pool_call(sc->loop, &dir->queues[DIR_BACKGROUND], &sc->job, write_checkpoint, on_waited);
}

/* Writes the checkpoint file in the pool. An error is ignored: the next process only reads some logs again,
 * and the other checkpoints report a disk that is full or has failed. */
static void write_checkpoint(struct pool_job *job)
{
    struct scrubber *sc = container_of(job, struct scrubber, job);
    char name[CHECKPOINT_NAME_SIZE];

    (void)whole_file_replace(sc->store->io, sc->saving_in, checkpoint_name(sc, name),
                             bytes_slice(&sc->saving));
    bytes_drop(&sc->saving);
}

/* ---- the tour ---- */

int64_t scrub_pause_ns(const struct scrub_pace *pace, int64_t bytes)
{
    /* The bytes get their share of the time that is left. The 1 avoids a division by zero. */
    const double in_time_ms =
        (double)pace->time_left_ms * (double)bytes / (double)(bytes + pace->bytes_left + 1);
    const double at_double_speed_ms =
        (double)pace->interval_ms * (double)bytes / (double)(bytes + 2 * pace->bytes + 1);

    return (int64_t)(max(in_time_ms, at_double_speed_ms) * NS_PER_MS);
}

/* Returns the time between two reviews, which is the most work that a restart loses. The scrubber also rests
 * this long after a start. With the default interval of a week, that is 10 minutes. */
static int64_t review_ns(const struct tour *tour)
{
    enum { REVIEWS = 1000, MIN_MS = 1000, MAX_MS = 600000 };

    return min(max(tour->pace.interval_ms / REVIEWS, MIN_MS), MAX_MS) * NS_PER_MS;
}

/* Returns how much of log.scrub.interval.ms is left since the last tour began. If the wall clock has gone
 * back, the time is up. */
static int64_t time_left_ms(const struct scrubber *sc)
{
    const int64_t elapsed_ms = io_wall_ms(sc->store->io) - sc->tour.began_ms;
    const int64_t interval_ms = sc->tour.pace.interval_ms;

    return elapsed_ms >= 0 && elapsed_ms < interval_ms ? interval_ms - elapsed_ms : 0;
}

/* Sets when the tour continues, or when the next tour begins. That is never before the rest of
 * review_ns(). */
static void schedule_tour(struct scrubber *sc)
{
    struct tour *tour = &sc->tour;
    int64_t wait_ns = 0;

    if (tour->state == TOUR_ENDED)
        wait_ns = time_left_ms(sc) * NS_PER_MS;
    tour->due_ns = loop_now(sc->loop) + max(wait_ns, review_ns(tour));
}

/* Counts the bytes of all logs, and the bytes that the tour has yet to read, because the logs grow and shrink
 * during a tour. */
static void measure_logs(struct scrubber *sc)
{
    struct scrub_pace *pace = &sc->tour.pace;

    pace->bytes = pace->bytes_left = 0;
    map_each (struct stored_partition, s, &sc->store->partitions) {
        if (!s->fresh)
            pace->bytes += (s->open ? log_size(s->open->log) : 0) + PARTITION_BYTES;
        if (!list_empty(&s->to_scrub[SCRUB_TOUR]))
            pace->bytes_left += bytes_left(&sc->queues[SCRUB_TOUR], s) + PARTITION_BYTES;
    }
}

static int compare_names(const void *a, const void *b)
{
    const struct stored_partition *const *x = a;
    const struct stored_partition *const *y = b;

    return slice_cmp((*x)->name, (*y)->name);
}

/* Begins a tour, or continues that of the last process. The partitions are queued by name, so that one name
 * says how far the tour has come. */
static void begin_tour(struct scrubber *sc)
{
    struct store *st = sc->store;
    struct tour *tour = &sc->tour;
    struct queue *q = &sc->queues[SCRUB_TOUR];
    struct slice from = SLICE(tour->state == TOUR_INTERRUPTED ? tour->resume_name : "");
    VECTOR(struct stored_partition *) sorted = {0};

    map_each (struct stored_partition, s, &st->partitions)
        if (!s->fresh && slice_cmp(s->name, from) >= 0)
            *vector_add(st->heap, &sorted) = s;
    if (sorted.n > 1)
        qsort(sorted.v, (size_t)sorted.n, sizeof(*sorted.v), compare_names);
    each_value (s, sorted)
        list_add(&q->partitions, &s->to_scrub[SCRUB_TOUR]);
    if (sorted.n > 0 && slice_eq(sorted.v[0]->name, from))
        begin_partition(q, sorted.v[0], tour->resume_offset);
    vector_drop(st->heap, &sorted);
    if (tour->state == TOUR_ENDED)
        tour->began_ms = io_wall_ms(st->io);
    tour->state = TOUR_RUNNING;
    tour->reviewed_ns = loop_now(sc->loop) - review_ns(tour); /* so that a review follows the first stretch */
}

/* Sets the pause after a stretch of the tour that counts for `bytes`, or ends the tour. Now and then, also
 * reviews the tour. */
static void pause_tour(struct scrubber *sc, int64_t bytes)
{
    struct tour *tour = &sc->tour;
    const int64_t now = loop_now(sc->loop);
    const bool is_review_due = now - tour->reviewed_ns >= review_ns(tour);

    if (list_empty(&sc->queues[SCRUB_TOUR].partitions)) {
        end_tour(sc);
        return;
    }
    tour->pace.bytes_left = max(tour->pace.bytes_left - bytes, 0);
    if (is_review_due)
        measure_logs(sc);
    tour->pace.time_left_ms = time_left_ms(sc);
    tour->due_ns = now + scrub_pause_ns(&tour->pace, bytes);
    if (is_review_due) {
        tour->reviewed_ns = now;
        save_checkpoint(sc);
    } else {
        take_step_soon(sc);
    }
}

static void end_tour(struct scrubber *sc)
{
    sc->tour.state = TOUR_ENDED;
    sc->numbers.completed_ms = io_wall_ms(sc->store->io);
    schedule_tour(sc);
    save_checkpoint(sc);
}

/* ---- the results of requests ---- */

static struct scrub_result *find_or_add_result(struct scrubber *sc, const struct stored_partition *s)
{
    struct scrub_result *result = map_get(&sc->results, s->name);

    if (!result) {
        result = heap_alloc(sc->store->heap, sizeof(*result));
        map_put(&sc->results, s->name, result);
    }
    return result;
}

/* Adds what the ended stretch has found to the partition's result for `weir scrub`. `err` is the stretch's
 * failure, or E_OK. The failure of a whole directory is reported elsewhere. */
static void add_to_result(struct scrubber *sc, const struct stored_partition *s, enum err err)
{
    const struct log_scrub *stretch = &sc->stretch;
    const enum err own_err = store_dir_is_offline(sc->store, s->dir) ? E_OK : err;

    if (stretch->damage.n == 0 && !stretch->wrong_index && !own_err)
        return;
    struct scrub_result *result = find_or_add_result(sc, s);

    ranges_add_all(&result->damage, sc->store->heap, &stretch->damage);
    result->wrong_index |= stretch->wrong_index;
    result->err = own_err;
}

static void drop_result(struct scrubber *sc, const struct stored_partition *s)
{
    struct scrub_result *result = map_remove(&sc->results, s->name);

    if (result)
        vector_drop(sc->store->heap, &result->damage);
    heap_free(sc->store->heap, result);
}

/* ---- a step, and its stretch ---- */

static struct throttle_rate max_rate(const struct scrubber *sc)
{
    return (struct throttle_rate){
        .bytes = config_int(sc->store->owner->config, C_log_scrub_io_max_bytes_per_second),
        .window_ns = NS_PER_S,
        .windows = THROTTLE_WINDOWS};
}

/* Serves the most urgent queue that has a partition. The tour comes last, and only when its pause has
 * ended. */
static void take_step(struct scrubber *sc)
{
    struct tour *tour = &sc->tour;

    sc->state = WAITING;
    if (sc->stopped) {
        loop_return(sc->stopped);
    } else if (!list_empty(&sc->queues[SCRUB_STARTS].partitions)) {
        serve_queue(sc, SCRUB_STARTS);
    } else if (!list_empty(&sc->queues[SCRUB_REQUESTS].partitions)) {
        serve_queue(sc, SCRUB_REQUESTS);
    } else if (!list_empty(&sc->queues[SCRUB_URGENT].partitions)) {
        serve_queue(sc, SCRUB_URGENT);
    } else if (tour->pace.interval_ms == 0) { /* the settings allow no regular scrub */
        sc->state = SLEEPING;
    } else if (loop_now(sc->loop) < tour->due_ns) {
        sleep_until(sc, tour->due_ns);
    } else {
        if (tour->state != TOUR_RUNNING)
            begin_tour(sc);
        if (list_empty(&sc->queues[SCRUB_TOUR].partitions))
            end_tour(sc);
        else
            serve_queue(sc, SCRUB_TOUR);
    }
}

/* Takes the next step for the queue's first partition: loads its log, waits, or scrubs a stretch. */
static void serve_queue(struct scrubber *sc, enum scrub_queue kind)
{
    struct queue *q = &sc->queues[kind];
    struct stored_partition *s = partition_of(q->partitions.next, kind);
    const struct throttle_rate rate = max_rate(sc);
    const int64_t now = loop_now(sc->loop);
    const int64_t throttled_ns = throttle_wait(&sc->store->owner->node->throttles->scrubber, &rate, now);
    const int64_t wait_ns = max(throttled_ns, sc->rest_until_ns - now);

    if (!q->current)
        begin_partition(q, s, 0);
    if (!s->open)
        load_partition(sc, kind, s);
    else if (wait_ns > 0)
        sleep_until(sc, now + wait_ns);
    else if (!store_task_may_start(s->open))
        sleep_until(sc, now + LOG_BUSY_NS);
    else
        start_stretch(sc, kind, s->open);
}

/* Waits until a partition that isn't open is loaded. A partition that can't be loaded leaves the queue. */
static void load_partition(struct scrubber *sc, enum scrub_queue kind, struct stored_partition *s)
{
    const bool has_load_failed =
        s->opening && s->opening->load_failed && !store_dir_is_offline(sc->store, s->dir);

    if (!has_load_failed && store_load_files_later(sc->store, s)) {
        store_await_loads(sc->store, call_begin(sc->loop, &sc->job.call, on_waited));
        return;
    }
    if (has_load_failed && kind == SCRUB_REQUESTS)
        find_or_add_result(sc, s)->err = E_KAFKA_STORAGE_ERROR;
    dequeue(sc, kind, s);
    take_step_soon(sc);
}

/* Starts to scrub the next stretch of the queue's current log. A stretch has at most a second's worth of
 * bytes, and at least one batch. */
static void start_stretch(struct scrubber *sc, enum scrub_queue kind, struct open_log *o)
{
    struct queue *q = &sc->queues[kind];
    const int64_t bytes = kind == SCRUB_STARTS ? 1 : max_rate(sc).bytes;

    ASSERT(sc->state == WAITING && !sc->stopped);
    if (kind == SCRUB_URGENT && q->end == INT64_MAX) /* the first stretch skips what is already scanned */
        q->offset = log_scrub_urgent_offset(o->log);
    q->end = min(q->end, log_end(o->log));
    sc->serving = kind;
    sc->began_ns = loop_now(sc->loop);
    log_scrub_init(&sc->stretch, o->log, q->offset, min(bytes, STRETCH_BYTES));
    sc->task = (struct store_task){.task = &sc->stretch.task, .done = on_stretch_ended};
    store_task_start(sc->store, o, &sc->task);
}

/* Returns true if the stretch that has ended was the last that the partition needs. A check of the log's
 * start is done when it meets a segment with more than the one batch that it has read. */
static bool was_last_stretch(const struct scrubber *sc)
{
    if (sc->stretch.is_partial)
        return sc->serving == SCRUB_STARTS;
    return sc->stretch.next >= sc->queues[sc->serving].end;
}

/* Makes the log unverified if the stretch has found its first segment damaged only among deleted records,
 * because no repair would replace that segment. */
static void doubt_first_segment(struct store *st, const struct stored_partition *s)
{
    if (s->open && s->open->user && log_doubt_first_segment(s->open->log)) {
        store_offsets_changed(st);
        st->ops->log_synced(st->owner, s->open->user);
    }
}

/* Tells the replica that its log was scanned. The log may still be unscanned, after a truncation or on a full
 * disk, and is then queued again. */
static void end_urgent_scrub(struct scrubber *sc, struct stored_partition *s, bool failed)
{
    if (!s->open || !s->open->user || store_is_offline(sc->store, s))
        return;
    if (failed)
        sc->rest_until_ns = loop_now(sc->loop) + LOG_BUSY_NS;
    scrubber_check_log(sc, s, false);
    sc->store->ops->log_synced(sc->store->owner, s->open->user);
}

/* Counts the stretch and notes what it has found. The partition leaves its queue after its last stretch, or
 * after a failure. A canceled stretch is repeated. */
static void on_stretch_ended(struct store_task *t, enum err err)
{
    struct scrubber *sc = container_of(t, struct scrubber, task);
    struct queue *q = &sc->queues[sc->serving];
    struct stored_partition *s = q->current; /* NULL if the partition was deleted meanwhile */
    struct log_scrub *stretch = &sc->stretch;
    const struct throttle_rate rate = max_rate(sc);
    const int64_t now = loop_now(sc->loop);
    const bool has_failed = err && err != E_CANCELED;
    const bool has_finished = !err && was_last_stretch(sc);
    const bool leaves_queue = s && (has_failed || has_finished);

    throttle_add(&sc->store->owner->node->throttles->scrubber, &rate, stretch->bytes_read, now);
    sc->numbers.bytes += (uint64_t)stretch->bytes;
    sc->numbers.restored += stretch->restored;
    if (s && sc->serving == SCRUB_REQUESTS)
        add_to_result(sc, s, has_failed ? err : E_OK);
    vector_drop(sc->store->heap, &stretch->damage);
    if (!err)
        q->offset = stretch->next;
    if (!err && s)
        doubt_first_segment(sc->store, s);
    if (leaves_queue) {
        dequeue(sc, sc->serving, s);
        if (sc->serving == SCRUB_URGENT)
            end_urgent_scrub(sc, s, has_failed);
    } else if (s && log_settings(s->open->log)->cleanup_compact) {
        /* The cleaner skips a log that has a task. So the scrubber rests for as long as the stretch took. */
        sc->rest_until_ns = now + (now - sc->began_ns);
    }
    if (sc->serving == SCRUB_TOUR)
        pause_tour(sc, stretch->bytes + (leaves_queue ? PARTITION_BYTES : 0));
    else
        take_step_soon(sc);
}

/* ---- for others ---- */

void store_scrub(struct store *st, struct slice topic, int32_t index)
{
    struct stored_partition *s = store_find(st, topic, index);

    ASSERT(s);
    if (s->fresh || !list_empty(&s->to_scrub[SCRUB_REQUESTS]))
        return;
    drop_result(st->scrubber, s);
    list_add(&st->scrubber->queues[SCRUB_REQUESTS].partitions, &s->to_scrub[SCRUB_REQUESTS]);
    wake_up(st->scrubber);
}

void store_check_start(struct store *st, struct slice topic, int32_t index)
{
    struct stored_partition *s = store_find(st, topic, index);

    ASSERT(s);
    if (s->fresh || !list_empty(&s->to_scrub[SCRUB_STARTS]))
        return;
    list_add(&st->scrubber->queues[SCRUB_STARTS].partitions, &s->to_scrub[SCRUB_STARTS]);
    wake_up(st->scrubber);
}

void scrubber_check_log(struct scrubber *sc, struct stored_partition *s, bool after_crash)
{
    const struct log *log = s->open->log;
    const bool scrubs_regularly = config_int(sc->store->owner->config, C_log_scrub_interval_ms) > 0;
    struct list *before = &sc->queues[SCRUB_URGENT].partitions; /* inserting before the head appends */

    if (!list_empty(&s->to_scrub[SCRUB_URGENT]))
        return;
    const bool needs_check_after_crash = after_crash && scrubs_regularly && log_size(log) > 0;

    if (log_is_scanned(log) && !needs_check_after_crash)
        return;
    /* The scan of all logs may take days, and compaction waits for its log's scan. So a compacted log goes to
     * the front, but behind the first log, whose scan may be under way. */
    if (log_settings(log)->cleanup_compact && !log_is_scanned(log))
        before = before->next->next;
    list_add(before, &s->to_scrub[SCRUB_URGENT]);
    wake_up(sc);
}

struct scrub_status store_scrub_status(const struct store *st, struct slice topic, int32_t index)
{
    const struct stored_partition *s = store_find(st, topic, index);
    struct scrub_status status = {.pending = !list_empty(&s->to_scrub[SCRUB_REQUESTS]),
                                  .is_start_pending = !list_empty(&s->to_scrub[SCRUB_STARTS]),
                                  .result = map_get(&st->scrubber->results, s->name)};

    if (status.pending)
        status.bytes_left = bytes_left(&st->scrubber->queues[SCRUB_REQUESTS], s);
    if (s->open)
        status.missing_start = log_missing_start(s->open->log);
    return status;
}

struct scrub_numbers store_scrub_numbers(const struct store *st)
{
    return st->scrubber->numbers;
}

struct scrubber *scrubber_new(struct store *st)
{
    struct scrubber *sc = heap_alloc(st->heap, sizeof(*sc));
    uint64_t seed;

    io_random(st->io, &seed, sizeof(seed));
    *sc = (struct scrubber){.store = st, .loop = st->owner->loop, .timer.fire = on_timer};
    for (int i = 0; i < SCRUB_QUEUES; i++)
        list_init(&sc->queues[i].partitions);
    list_init(&sc->timer.link);
    map_init(&sc->results, st->heap, seed);
    return sc;
}

void scrubber_start(struct scrubber *sc)
{
    sc->state = SLEEPING;
    scrubber_configure(sc);
    wake_up(sc);
}

void scrubber_configure(struct scrubber *sc)
{
    const int64_t ms = min(config_int(sc->store->owner->config, C_log_scrub_interval_ms), INTERVAL_MAX_MS);

    if (sc->state == NEW || ms == sc->tour.pace.interval_ms)
        return;
    sc->tour.pace.interval_ms = ms;
    schedule_tour(sc);
    wake_up(sc);
}

void scrubber_forget(struct scrubber *sc, struct stored_partition *s)
{
    for (enum scrub_queue kind = 0; kind < SCRUB_QUEUES; kind++)
        dequeue(sc, kind, s);
    drop_result(sc, s);
}

void scrubber_stop(struct scrubber *sc, struct msg *call)
{
    sc->stopped = call;
    timer_stop(&sc->timer);
    if (sc->state != WAITING)
        loop_return(call);
}

void scrubber_drop(struct scrubber *sc)
{
    map_each (struct scrub_result, result, &sc->results) {
        vector_drop(sc->store->heap, &result->damage);
        heap_free(sc->store->heap, result);
    }
    map_drop(&sc->results);
    heap_free(sc->store->heap, sc);
}
