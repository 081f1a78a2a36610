/* The scrubber either sleeps, or waits for one of these. Each ends in take_step():
 *
 *     take_step() ─┬─► a timer: for the pace, the throttle, or another task of the log
 *                  ├─► the load of the next partition
 *                  └─► a stretch ──► now and then, in a pass: saving the position */
#include "base/text/text.h"
#include "base/whole_file.h"
#include "broker/data/storage/store_internal.h"
#include "broker/data/storage/throttle.h"
#include "log/damage/scrub.h"
#include <stdio.h>
#include <stdlib.h>

enum {
    STRETCH_BYTES = 8 << 20,
    PARTITION_BYTES =
        256
        << 10, /* what a partition counts for the pace besides its size, so that small ones are spread too */
    LOG_BUSY_NS = 100 * NS_PER_MS,
    THROTTLE_WINDOWS = 60, /* of a second: the longest pause */
    CHECKPOINT_BYTES_MAX = 1024,
};
#define INTERVAL_MAX_MS (INT64_MAX / NS_PER_MS / 2)

struct queue {
    struct list partitions;           /* stored_partition.to_scrub */
    struct stored_partition *current; /* the first of them, once it is begun; else NULL */
    int64_t offset;                   /* of its next stretch */
    int64_t end; /* its log's end at the first stretch, so that appends can't prolong it */
};

struct pass {
    enum { PASS_ENDED, PASS_INTERRUPTED /* by a restart */, PASS_RUNNING } state;
    int64_t began_ms;
    char resume_name[PARTITION_NAME_SIZE]; /* where the last process has left it */
    int64_t resume_offset;
    struct scrub_pace pace;
    int64_t due_ns;      /* of its next stretch */
    int64_t reviewed_ns; /* when it last measured the logs and saved its position */
};

struct scrubber {
    struct store *store;
    struct loop *loop;
    struct queue queues[SCRUB_QUEUES];
    struct pass pass;
    struct map results; /* stored_partition.name → struct scrub_result */
    struct scrub_numbers numbers;
    enum { NEW, SLEEPING, WAITING } state;
    struct msg *stopped; /* NULL: it isn't stopping */
    struct timer timer;
    int64_t rest_until_ns;
    enum scrub_queue serving; /* during a stretch */
    int64_t began_ns;
    struct store_task task;
    struct log_scrub stretch;
    struct pool_job job; /* for every other wait */
    const char *saving_in;
    struct bytes saving;
};

static void take_step(struct scrubber *sc);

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

static void wake_up(struct scrubber *sc)
{
    if (sc->state == SLEEPING && !sc->stopped)
        sleep_until(sc, loop_now(sc->loop));
}

/* ---- the queues ---- */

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

static int64_t bytes_left(const struct queue *q, const struct stored_partition *s)
{
    return s->open ? log_scrub_bytes_left(s->open->log, q->current == s ? q->offset : 0) : 0;
}

/* ---- the checkpoint file ---- */

enum { CHECKPOINT_NAME_SIZE = 40 };

static const char *checkpoint_name(const struct scrubber *sc, char name[CHECKPOINT_NAME_SIZE])
{
    (void)snprintf(name, CHECKPOINT_NAME_SIZE, "weir-scrub-checkpoint-%d", sc->store->owner->index);
    return name;
}

static struct store_dir *checkpoint_dir(const struct store *st)
{
    for (int i = 0; i < st->n_dirs; i++)
        if (!store_dir_is_offline(st, i))
            return &st->dirs[i];
    return NULL;
}

static bool take_number(struct slice *text, uint8_t separator, int64_t *out)
{
    struct slice word;

    return slice_cut(text, separator, &word) && slice_int(word, 0, INT64_MAX / 2, out);
}

/* With another number of loops this one has other partitions, so it begins a new pass. */
static void parse_checkpoint(struct scrubber *sc, struct slice text)
{
    struct pass *p = &sc->pass;
    struct slice name;
    int64_t version, loops, began_ms;

    if (!take_number(&text, '\n', &version) || version != 0 || !take_number(&text, ' ', &loops) ||
        !take_number(&text, ' ', &began_ms) || !take_number(&text, '\n', &sc->numbers.completed_ms) ||
        loops != sc->store->owner->node->serving->n)
        return;
    p->began_ms = began_ms;
    if (!slice_cut(&text, ' ', &name) || name.len >= sizeof(p->resume_name) ||
        !take_number(&text, '\n', &p->resume_offset))
        return;
    memcpy(p->resume_name, name.p, name.len);
    p->state = PASS_INTERRUPTED;
}

void scrubber_load(struct scrubber *sc)
{
    const struct store *st = sc->store;
    const struct store_dir *dir = checkpoint_dir(st);
    char name[CHECKPOINT_NAME_SIZE], *path;
    struct bytes text;

    if (!dir)
        return;
    path = path_join(st->heap, dir->log_dir->path, checkpoint_name(sc, name));
    bytes_init(&text, st->heap);
    if (!whole_file_read(st->io, path, CHECKPOINT_BYTES_MAX, &text))
        parse_checkpoint(sc, bytes_slice(&text));
    bytes_drop(&text);
    heap_free(st->heap, path);
}

/* After an error the next process reads some logs again. A disk that is full or has failed is reported by the
 * other checkpoints. */
static void write_checkpoint(struct pool_job *job)
{
    struct scrubber *sc = container_of(job, struct scrubber, job);
    char name[CHECKPOINT_NAME_SIZE];

    (void)!whole_file_replace(sc->store->io, sc->saving_in, checkpoint_name(sc, name),
                              bytes_slice(&sc->saving));
    bytes_drop(&sc->saving);
}

static void save_checkpoint(struct scrubber *sc)
{
    const struct queue *q = &sc->queues[SCRUB_PASS];
    struct store_dir *dir = checkpoint_dir(sc->store);

    if (!dir) {
        take_step_soon(sc);
        return;
    }
    sc->saving_in = dir->log_dir->path;
    bytes_init(&sc->saving, sc->store->heap);
    bytes_printf(&sc->saving, "0\n%d %lld %lld\n", sc->store->owner->node->serving->n,
                 (long long)sc->pass.began_ms, (long long)sc->numbers.completed_ms);
    if (!list_empty(&q->partitions))
        bytes_printf(&sc->saving, "%s %lld\n", stored_name(partition_of(q->partitions.next, SCRUB_PASS)),
                     q->current ? (long long)q->offset : 0);
    pool_call(sc->loop, &dir->queues[DIR_BACKGROUND], &sc->job, write_checkpoint, on_waited);
}

/* ---- the pass ---- */

int64_t scrub_pause_ns(const struct scrub_pace *pace, int64_t bytes)
{
    double in_time = (double)pace->time_left_ms * (double)bytes / (double)(bytes + pace->bytes_left + 1);
    double at_least = (double)pace->interval_ms * (double)bytes / (double)(bytes + 2 * pace->bytes + 1);

    return (int64_t)(max(in_time, at_least) * NS_PER_MS);
}

/* The time between two reviews, which is the most work that a restart loses. It is also the rest after a
 * start. */
static int64_t review_ns(const struct pass *p)
{
    enum { REVIEWS = 1000, MIN_MS = 1000, MAX_MS = 600000 };
    int64_t ms = p->pace.interval_ms / REVIEWS;

    return (ms < MIN_MS ? MIN_MS : ms < MAX_MS ? ms : MAX_MS) * NS_PER_MS;
}

/* If the wall clock has gone back, the time is up. */
static int64_t time_left_ms(const struct scrubber *sc)
{
    int64_t passed = io_wall_ms(sc->store->io) - sc->pass.began_ms, interval = sc->pass.pace.interval_ms;

    return passed >= 0 && passed < interval ? interval - passed : 0;
}

static void schedule_pass(struct scrubber *sc)
{
    struct pass *p = &sc->pass;
    int64_t wait_ns = p->state == PASS_ENDED ? time_left_ms(sc) * NS_PER_MS : 0;

    p->due_ns = loop_now(sc->loop) + (wait_ns > review_ns(p) ? wait_ns : review_ns(p));
}

static void measure_logs(struct scrubber *sc)
{
    struct scrub_pace *pace = &sc->pass.pace;

    pace->bytes = pace->bytes_left = 0;
    map_each (struct stored_partition, s, &sc->store->partitions) {
        if (!s->fresh)
            pace->bytes += (s->open ? log_size(s->open->log) : 0) + PARTITION_BYTES;
        if (!list_empty(&s->to_scrub[SCRUB_PASS]))
            pace->bytes_left += bytes_left(&sc->queues[SCRUB_PASS], s) + PARTITION_BYTES;
    }
}

static int compare_names(const void *a, const void *b)
{
    const struct stored_partition *const *x = a, *const *y = b;

    return slice_cmp((*x)->name, (*y)->name);
}

/* Begins a pass, or continues that of the last process. */
static void begin_pass(struct scrubber *sc)
{
    struct store *st = sc->store;
    struct pass *p = &sc->pass;
    struct queue *q = &sc->queues[SCRUB_PASS];
    struct slice from = SLICE(p->state == PASS_INTERRUPTED ? p->resume_name : "");
    VECTOR(struct stored_partition *) sorted = {0};

    map_each (struct stored_partition, s, &st->partitions)
        if (!s->fresh && slice_cmp(s->name, from) >= 0)
            *vector_add(st->heap, &sorted) = s;
    if (sorted.n > 1)
        qsort(sorted.v, (size_t)sorted.n, sizeof(*sorted.v), compare_names);
    for (int i = 0; i < sorted.n; i++)
        list_add(&q->partitions, &sorted.v[i]->to_scrub[SCRUB_PASS]);
    if (sorted.n > 0 && slice_eq(sorted.v[0]->name, from))
        begin_partition(q, sorted.v[0], p->resume_offset);
    vector_drop(st->heap, &sorted);
    if (p->state == PASS_ENDED)
        p->began_ms = io_wall_ms(st->io);
    p->state = PASS_RUNNING;
    p->reviewed_ns = loop_now(sc->loop) - review_ns(p);
}

static void end_pass(struct scrubber *sc)
{
    sc->pass.state = PASS_ENDED;
    sc->numbers.completed_ms = io_wall_ms(sc->store->io);
    schedule_pass(sc);
    save_checkpoint(sc);
}

/* After a stretch of the pass. `bytes` is what it counts for. */
static void pause_pass(struct scrubber *sc, int64_t bytes)
{
    struct pass *p = &sc->pass;
    int64_t now = loop_now(sc->loop);
    bool review = now - p->reviewed_ns >= review_ns(p);

    if (list_empty(&sc->queues[SCRUB_PASS].partitions)) {
        end_pass(sc);
        return;
    }
    p->pace.bytes_left = p->pace.bytes_left > bytes ? p->pace.bytes_left - bytes : 0;
    if (review)
        measure_logs(sc);
    p->pace.time_left_ms = time_left_ms(sc);
    p->due_ns = now + scrub_pause_ns(&p->pace, bytes);
    if (review) {
        p->reviewed_ns = now;
        save_checkpoint(sc);
    } else {
        take_step_soon(sc);
    }
}

/* ---- the results of requests ---- */

static struct scrub_result *find_or_add_result(struct scrubber *sc, const struct stored_partition *s)
{
    struct scrub_result *result = map_get(&sc->results, s->name);

    if (!result)
        map_put(&sc->results, s->name, result = heap_alloc(sc->store->heap, sizeof(*result)));
    return result;
}

static void add_to_result(struct scrubber *sc, const struct stored_partition *s,
                          const struct scrub_result *more)
{
    struct scrub_result *result;

    if (more->damage.n == 0 && !more->wrong_index && !more->err)
        return;
    result = find_or_add_result(sc, s);
    ranges_add_all(&result->damage, sc->store->heap, &more->damage);
    result->wrong_index |= more->wrong_index;
    result->err = more->err;
}

static void drop_result(struct scrubber *sc, const struct stored_partition *s)
{
    struct scrub_result *result = map_remove(&sc->results, s->name);

    if (result)
        vector_drop(sc->store->heap, &result->damage);
    heap_free(sc->store->heap, result);
}

/* ---- a stretch ---- */

static struct throttle_rate max_rate(const struct scrubber *sc)
{
    return (struct throttle_rate){
        .bytes = config_int(sc->store->owner->config, C_log_scrub_io_max_bytes_per_second),
        .window_ns = NS_PER_S,
        .windows = THROTTLE_WINDOWS};
}

/* The log may still be unscanned, after a truncation or on a full disk. */
static void end_urgent_scrub(struct scrubber *sc, struct stored_partition *s, bool failed)
{
    if (!s->open || !s->open->user || store_is_offline(sc->store, s))
        return;
    if (failed)
        sc->rest_until_ns = loop_now(sc->loop) + LOG_BUSY_NS;
    scrubber_check_log(sc, s, false);
    sc->store->ops->log_synced(sc->store->owner, s->open->user);
}

static void on_stretch_ended(struct store_task *t, enum err err)
{
    struct scrubber *sc = container_of(t, struct scrubber, task);
    struct queue *q = &sc->queues[sc->serving];
    struct stored_partition *s = q->current; /* NULL: it was deleted */
    struct log_scrub *x = &sc->stretch;
    const struct throttle_rate rate = max_rate(sc);
    int64_t now = loop_now(sc->loop);
    const bool is_last = x->is_partial ? sc->serving == SCRUB_STARTS : x->next >= q->end;
    const bool failed = err && err != E_CANCELED, ended = s && (failed || (!err && is_last));

    throttle_add(&sc->store->owner->node->throttles->scrubber, &rate, x->bytes_read, now);
    sc->numbers.bytes += (uint64_t)x->bytes;
    sc->numbers.restored += x->restored;
    if (s && sc->serving == SCRUB_REQUESTS)
        add_to_result(
            sc, s,
            &(struct scrub_result){x->damage, x->wrong_index,
                                   failed && !store_dir_is_offline(sc->store, s->dir) ? err : E_OK});
    vector_drop(sc->store->heap, &x->damage);
    if (!err)
        q->offset = x->next;
    if (!err && s && s->open && s->open->user && log_doubt_first_segment(s->open->log)) {
        store_offsets_changed(sc->store);
        sc->store->ops->log_synced(sc->store->owner, s->open->user);
    }
    if (ended)
        dequeue(sc, sc->serving, s);
    else if (s &&
             log_settings(s->open->log)->cleanup_compact) /* the cleaner passes over a log that has a task */
        sc->rest_until_ns = now + (now - sc->began_ns);
    if (ended && sc->serving == SCRUB_URGENT)
        end_urgent_scrub(sc, s, failed);
    if (sc->serving == SCRUB_PASS)
        pause_pass(sc, x->bytes + (ended ? PARTITION_BYTES : 0));
    else
        take_step_soon(sc);
}

/* A stretch has at most a second's worth of bytes, and at least one batch. */
static void start_stretch(struct scrubber *sc, enum scrub_queue kind, struct open_log *o)
{
    struct queue *q = &sc->queues[kind];
    const int64_t bytes = kind == SCRUB_STARTS ? 1 : max_rate(sc).bytes;

    ASSERT(sc->state == WAITING && !sc->stopped);
    if (kind == SCRUB_URGENT && q->end == INT64_MAX)
        q->offset = log_scrub_urgent_offset(o->log);
    q->end = q->end < log_end(o->log) ? q->end : log_end(o->log);
    sc->serving = kind;
    sc->began_ns = loop_now(sc->loop);
    log_scrub_init(&sc->stretch, o->log, q->offset, min(bytes, STRETCH_BYTES));
    sc->task = (struct store_task){.task = &sc->stretch.task, .done = on_stretch_ended};
    store_task_start(sc->store, o, &sc->task);
}

static void load_partition(struct scrubber *sc, enum scrub_queue kind, struct stored_partition *s)
{
    bool failed = s->opening && s->opening->load_failed && !store_dir_is_offline(sc->store, s->dir);

    if (!failed && store_load_files_later(sc->store, s)) {
        store_await_loads(sc->store, call_begin(sc->loop, &sc->job.call, on_waited));
        return;
    }
    if (failed && kind == SCRUB_REQUESTS)
        find_or_add_result(sc, s)->err = E_KAFKA_STORAGE_ERROR;
    dequeue(sc, kind, s);
    take_step_soon(sc);
}

static void serve_queue(struct scrubber *sc, enum scrub_queue kind)
{
    struct queue *q = &sc->queues[kind];
    struct stored_partition *s = partition_of(q->partitions.next, kind);
    const struct throttle_rate rate = max_rate(sc);
    int64_t now = loop_now(sc->loop);
    int64_t wait_ns = throttle_wait(&sc->store->owner->node->throttles->scrubber, &rate, now);

    if (wait_ns < sc->rest_until_ns - now)
        wait_ns = sc->rest_until_ns - now;
    if (!q->current)
        begin_partition(q, s, 0);
    if (!s->open)
        load_partition(sc, kind, s);
    else if (wait_ns > 0 || !store_task_may_start(s->open))
        sleep_until(sc, now + (wait_ns > 0 ? wait_ns : LOG_BUSY_NS));
    else
        start_stretch(sc, kind, s->open);
}

static void take_step(struct scrubber *sc)
{
    struct pass *p = &sc->pass;

    sc->state = WAITING;
    if (sc->stopped) {
        loop_return(sc->stopped);
    } else if (!list_empty(&sc->queues[SCRUB_STARTS].partitions)) {
        serve_queue(sc, SCRUB_STARTS);
    } else if (!list_empty(&sc->queues[SCRUB_REQUESTS].partitions)) {
        serve_queue(sc, SCRUB_REQUESTS);
    } else if (!list_empty(&sc->queues[SCRUB_URGENT].partitions)) {
        serve_queue(sc, SCRUB_URGENT);
    } else if (p->pace.interval_ms == 0) {
        sc->state = SLEEPING;
    } else if (loop_now(sc->loop) < p->due_ns) {
        sleep_until(sc, p->due_ns);
    } else {
        if (p->state != PASS_RUNNING)
            begin_pass(sc);
        if (list_empty(&sc->queues[SCRUB_PASS].partitions))
            end_pass(sc);
        else
            serve_queue(sc, SCRUB_PASS);
    }
}

/* ---- for others ---- */

void store_scrub(struct store *st, struct slice topic, int32_t index)
{
    struct stored_partition *s = store_find(st, topic, index);

    if (s->fresh || !list_empty(&s->to_scrub[SCRUB_REQUESTS]))
        return;
    drop_result(st->scrubber, s);
    list_add(&st->scrubber->queues[SCRUB_REQUESTS].partitions, &s->to_scrub[SCRUB_REQUESTS]);
    wake_up(st->scrubber);
}

void store_check_start(struct store *st, struct slice topic, int32_t index)
{
    struct stored_partition *s = store_find(st, topic, index);

    if (s->fresh || !list_empty(&s->to_scrub[SCRUB_STARTS]))
        return;
    list_add(&st->scrubber->queues[SCRUB_STARTS].partitions, &s->to_scrub[SCRUB_STARTS]);
    wake_up(st->scrubber);
}

void scrubber_check_log(struct scrubber *sc, struct stored_partition *s, bool after_crash)
{
    const struct log *log = s->open->log;
    const bool scrubs = config_int(sc->store->owner->config, C_log_scrub_interval_ms) > 0;
    struct list *before = &sc->queues[SCRUB_URGENT].partitions;

    if (!list_empty(&s->to_scrub[SCRUB_URGENT]) ||
        (log_is_scanned(log) && !(after_crash && scrubs && log_size(log) > 0)))
        return;
    /* The scan of all logs may take days, and compaction waits for it. The first log in the queue may be
     * under way. */
    if (log_settings(log)->cleanup_compact && !log_is_scanned(log))
        before = before->next->next;
    list_add(before, &s->to_scrub[SCRUB_URGENT]);
    wake_up(sc);
}

struct scrub_status store_scrub_status(const struct store *st, struct slice topic, int32_t index)
{
    const struct stored_partition *s = store_find(st, topic, index);
    bool pending = !list_empty(&s->to_scrub[SCRUB_REQUESTS]);

    return (struct scrub_status){
        .pending = pending,
        .is_start_pending = !list_empty(&s->to_scrub[SCRUB_STARTS]),
        .bytes_left = pending ? bytes_left(&st->scrubber->queues[SCRUB_REQUESTS], s) : 0,
        .missing_start = s->open ? log_missing_start(s->open->log) : (struct offset_range){0},
        .result = map_get(&st->scrubber->results, s->name)};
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
    int64_t ms = config_int(sc->store->owner->config, C_log_scrub_interval_ms);

    ms = min(ms, INTERVAL_MAX_MS);
    if (sc->state == NEW || ms == sc->pass.pace.interval_ms)
        return;
    sc->pass.pace.interval_ms = ms;
    schedule_pass(sc);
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
