/* The cleaner of a loop works in cycles, and is always in exactly one of these steps:
 *
 *     back-off ──► load missing timestamps ──► is a log due? ──► wait for a turn ──► compact ──► return the turn
 *        ▲                                       │ no    ▲                                            │
 *        └───────────────────────────────────────┘       └────────────────────────────────────────────┘
 *
 * After a compaction that has failed or was canceled, the cleaner backs off instead. */
#include "broker/data/storage/store_internal.h"
#include "broker/data/storage/throttle.h"
#include "log/clean/clean.h"
#include "log/manifest.h"

enum {
    MAPS_SHARE = 8, /* the offset maps of all compactions may take 1/8 of the node's memory */
    /* The node's memory for each compaction that may run, because one may hold a very large batch
     * uncompressed. */
    MEMORY_PER_TURN = 1 << 30,
    THROTTLE_WINDOWS = 3600 /* the throttle's longest pause, in seconds */
};

/* `weir status` reports a tombstone whose removal (purge) has waited this long for another copy. A shorter
 * wait is normal: by default, followers sync and the backup copies once a minute. */
enum { REPORTED_WAIT_MS = 5 * 60 * 1000 };

/* What the cleaner knows of one compacted partition. The times are on the loop's clock. */
struct cleaned {
    struct slice name;
    int64_t offset;       /* the offset up to which the partition is compacted; -1 if it never was */
    int64_t held_until;   /* no compaction begins before this time (store_hold_compaction()) */
    int64_t awaits_since; /* when the log was first seen unverified; 0 if the log is verified */
    int64_t due_since; /* when store_compaction_backlog() first found the log due; 0 if the log isn't due */
    /* The dirty bytes at the last look of store_compaction_backlog(), because a log can't tell at all
     * times. */
    int64_t due_bytes;
    bool broken;                  /* a compaction has failed, and isn't tried again before the next start */
    struct held_purge held_purge; /* the first purge that the last compaction has held back */
};

/* The turns of all compactions of the node. Only the first serving loop's cleaner uses this struct. */
struct turns {
    int taken;
    struct list waiting; /* the cleaners that wait for a turn (cleaner.waiting) */
};

struct cleaner {
    struct store *store;
    struct map rows; /* name → struct cleaned: compacted partitions and those of the checkpoint */
    struct timer timer;
    int64_t backoff_began;
    enum { IDLE, BACKING_OFF, WORKING } state;
    struct msg *stopped;    /* the call of cleaner_stop(), or NULL */
    uint32_t at;            /* the position of the search for missing timestamps, in the store's partitions */
    struct store_task task; /* loads timestamps, or compacts */
    struct open_log *busy;  /* the task's log; NULL if no task runs, or after cleaner_forget() */
    struct log_task timestamps;
    struct clean *clean; /* the running compaction */
    int64_t charged;     /* the bytes of `clean` that the throttle has counted */
    bool advanced;       /* the last turn has compacted something */
    /* This loop's part of the node's counts of the same names. */
    int32_t purges_awaiting_backup, purges_awaiting_followers;
    /* The first serving loop uses these fields while it has `turn_call`. */
    struct msg turn_call;
    struct list waiting;
    int turns_max; /* how many compactions could run at a time when this turn was granted */
    struct turns turns;
};

static void on_backoff_ended(struct timer *t);
static void load_missing_timestamps(struct cleaner *c);
static void on_timestamps_loaded(struct store_task *t, enum err err);
static void ask_for_turn(struct cleaner *c);
static void compact_dirtiest_log(struct msg *call);
static void on_compacted(struct store_task *t, enum err err);
static void return_turn(struct cleaner *c, bool advanced);
static void on_turn_returned(struct msg *call);
static void end_cycle(struct cleaner *c);

struct cleaner *cleaner_new(struct store *st)
{
    struct cleaner *c = heap_alloc(st->heap, sizeof(*c));
    uint64_t seed;

    io_random(st->io, &seed, sizeof(seed));
    c->store = st;
    map_init(&c->rows, st->heap, seed);
    list_init(&c->timer.link);
    list_init(&c->turns.waiting);
    c->timer.fire = on_backoff_ended;
    return c;
}

static struct cleaned *find_or_add_row(struct cleaner *c, struct slice name)
{
    struct cleaned *row = map_get(&c->rows, name);

    if (row)
        return row;
    row = heap_alloc(c->store->heap, sizeof(*row) + name.len);
    row->name = slice_of(row + 1, name.len);
    memcpy(row->name.p, name.p, name.len);
    row->offset = -1;
    map_put(&c->rows, row->name, row);
    return row;
}

void cleaner_configure(struct cleaner *c)
{
    const int64_t configured_ms = config_int(c->store->owner->config, C_log_cleaner_backoff_ms);
    const int64_t backoff_ms = min(max(configured_ms, 1), INT32_MAX);

    if (c->state == BACKING_OFF && !c->stopped)
        timer_set(c->store->owner->loop, &c->timer, c->backoff_began + backoff_ms * NS_PER_MS);
}

/* Begins the back-off before the next cycle, unless a cycle is already under way. */
static void schedule_cleaning(struct cleaner *c)
{
    if (c->state != IDLE || c->stopped || !config_bool(c->store->owner->config, C_log_cleaner_enable))
        return;
    c->state = BACKING_OFF;
    c->backoff_began = loop_now(c->store->owner->loop);
    cleaner_configure(c); /* which sets the timer */
}

void cleaner_start(struct cleaner *c)
{
    if (c->rows.count > 0)
        schedule_cleaning(c);
}

void cleaner_set_cleaned(struct cleaner *c, struct slice name, int64_t offset)
{
    find_or_add_row(c, name)->offset = offset;
}

void cleaner_track_log(struct cleaner *c, const struct open_log *o)
{
    if (!log_settings(o->log)->cleanup_compact)
        return;
    struct cleaned *row = find_or_add_row(c, o->stored->name);

    if (row->offset > log_end(o->log)) /* the log was truncated, perhaps before a crash */
        row->offset = -1;
    schedule_cleaning(c);
}

/* ---- turns, on the first serving loop ---- */

static struct serving_loop *first_loop(const struct cleaner *c)
{
    return c->store->owner->node->serving->v[0];
}

/* Returns how many compactions may run at a time: log.cleaner.threads, as far as the node's loops and memory
 * allow. */
static int turns_max(const struct serving_loop *first)
{
    int64_t n = config_int(first->config, C_log_cleaner_threads);
    const int64_t affordable = io_memory_max(first->node->io) / MEMORY_PER_TURN;

    n = min(n, affordable);
    n = min(n, first->node->serving->n);
    return (int)max(n, 1);
}

/* Gives the free turns to the cleaners that have waited longest. */
static void grant_turns(struct serving_loop *first)
{
    struct turns *turns = &first->store->cleaner->turns;
    const int allowed = turns_max(first);

    while (turns->taken < allowed && !list_empty(&turns->waiting)) {
        struct cleaner *c = list_first(&turns->waiting, struct cleaner, waiting);

        list_remove(&c->waiting);
        turns->taken++;
        c->turns_max = allowed;
        loop_return(&c->turn_call);
    }
}

static void await_turn(struct msg *call)
{
    struct cleaner *c = container_of(call, struct cleaner, turn_call);
    struct serving_loop *first = first_loop(c);

    list_add(&first->store->cleaner->turns.waiting, &c->waiting);
    grant_turns(first);
}

static void take_turn_back(struct msg *call)
{
    struct serving_loop *first = first_loop(container_of(call, struct cleaner, turn_call));

    ASSERT(first->store->cleaner->turns.taken > 0);
    first->store->cleaner->turns.taken--;
    grant_turns(first);
    loop_return(call);
}

/* ---- choosing a log ---- */

/* Permits the compaction of a log that has been unverified for log.verification.timeout.ms. Normally
 * compaction waits until such a log is verified. But copying the log may take days, or need a broker that is
 * down. Compaction changes no live record, and the disk must not fill up. */
static void limit_wait_for_verification(const struct cleaner *c, struct cleaned *row, struct log *log)
{
    const struct serving_loop *owner = c->store->owner;
    const int64_t now = loop_now(owner->loop);

    if (log_is_verified(log))
        row->awaits_since = 0;
    else if (row->awaits_since == 0)
        row->awaits_since = now;
    else if ((now - row->awaits_since) / NS_PER_MS >=
             config_int(owner->config, C_log_verification_timeout_ms))
        log_permit_compaction(log);
}

/* Finds the offsets that a compaction would cover now. The range ends before open transactions and the high
 * watermark. */
static enum err find_dirty_range(const struct store *st, const struct open_log *o, const struct cleaned *row,
                                 struct clean_range *range)
{
    const int64_t stable = log_last_stable(o->log, st->ops->high_watermark(o->user));

    return clean_find_range(o->log, row->offset, stable, io_wall_ms(st->io), range);
}

/* Like find_dirty_range(), but leaves range->due false if the log may not be compacted now. Returns E_COLD if
 * the segments' timestamps have to be loaded first. */
static enum err find_range(struct cleaner *c, const struct open_log *o, struct clean_range *range)
{
    range->due = false;
    if (!log_settings(o->log)->cleanup_compact)
        return E_OK;
    struct cleaned *row = find_or_add_row(c, o->stored->name);
    const bool is_held = loop_now(c->store->owner->loop) < row->held_until || log_settings(o->log)->restoring;

    if (row->broken || is_held)
        return E_OK;
    if (log_is_offline(o->log) || !store_task_may_start(o))
        return E_OK;
    limit_wait_for_verification(c, row, o->log);
    return find_dirty_range(c->store, o, row, range);
}

/* Returns the dirtiest log that is due for compaction, and sets `range` to its dirty offsets. Returns NULL if
 * no log is due, or if the cleaner stops. */
static struct open_log *choose_log_to_clean(struct cleaner *c, struct clean_range *range)
{
    struct open_log *best = NULL;
    struct open_log *o;
    uint32_t at = 0;

    if (c->stopped)
        return NULL;
    while ((o = store_next_open(c->store, &at))) {
        struct clean_range candidate;

        if (find_range(c, o, &candidate) || !candidate.due)
            continue;
        if (!best || candidate.ratio > range->ratio) {
            best = o;
            *range = candidate;
        }
    }
    return best;
}

/* ---- limits of one compaction ---- */

/* Returns how many bytes a compaction reads in one step. As in Kafka, that is half of its share of
 * log.cleaner.io.buffer.size. CLEAN_STEP_BYTES is the limit, so that a cancellation doesn't wait long. */
static int64_t step_bytes(const struct cleaner *c)
{
    int64_t bytes = config_int(c->store->owner->config, C_log_cleaner_io_buffer_size) / c->turns_max / 2;

    return min(bytes, CLEAN_STEP_BYTES);
}

/* Returns the size of one compaction's map of keys, which is its share of log.cleaner.dedupe.buffer.size. As
 * in Kafka, a map has at most 2 GB. With a smaller map, a log only needs more passes. */
static uint64_t offset_map_bytes(const struct cleaner *c)
{
    const int64_t configured = config_int(c->store->owner->config, C_log_cleaner_dedupe_buffer_size);
    const int64_t affordable = io_memory_max(c->store->io) / MAPS_SHARE;
    const int64_t share = min(configured, affordable) / c->turns_max;

    return (uint64_t)min(max(share, 0), INT32_MAX);
}

/* Counts what the compaction has read and written since the last call, and returns how long it must pause.
 * All compactions of the node share log.cleaner.io.max.bytes.per.second. */
static int64_t throttle_compaction(struct store_task *t)
{
    struct cleaner *c = container_of(t, struct cleaner, task);
    const struct serving_loop *owner = c->store->owner;
    const struct clean_progress *p = clean_progress(c->clean);
    const double limit = config_double(owner->config, C_log_cleaner_io_max_bytes_per_second);
    /* The default, the largest double, fits into no integer. */
    const bool is_limited = limit > 0 && limit < 1e18;
    struct throttle_rate rate = {
        .bytes = is_limited ? (int64_t)limit : INT64_MAX, .window_ns = NS_PER_S, .windows = THROTTLE_WINDOWS};
    struct throttle *throttle = &owner->node->throttles->cleaner;

    throttle_add(throttle, &rate, p->bytes_read + p->bytes_written - c->charged, loop_now(owner->loop));
    c->charged = p->bytes_read + p->bytes_written;
    return throttle_wait(throttle, &rate, loop_now(owner->loop));
}

/* Returns true if the log must be left without empty batches, for a Kafka 3 broker in the cluster. Kafka 3.9
 * never finishes loading a partition of __transaction_state in which a segment ends with an empty batch. Any
 * batch may end a segment on the follower that copies it. */
static bool may_be_loaded_by_kafka_3(const struct cleaner *c)
{
    return slice_eq(c->busy->stored->topic, SLICE("__transaction_state")) &&
           image_feature(c->store->owner->image, FEATURE_METADATA) < METADATA_VERSION_KAFKA_4;
}

/* ---- purges that wait (log/clean/purges.h) ---- */

/* Tells the running compaction which tombstones the other copies of the log have, and how long to wait for
 * the others. Nothing is purged while the partition is removed or moves to another directory. */
static struct purge_wait find_purge_wait(void *cleaner)
{
    const struct cleaner *c = cleaner;

    if (!c->busy || !c->busy->user || c->busy->move)
        return (struct purge_wait){.copied_below = 0, .max_ms = INT64_MAX};
    return (struct purge_wait){.copied_below = c->store->ops->slowest_copy(c->busy->user).end,
                               .max_ms =
                                   config_int(c->store->owner->config, C_log_cleaner_purge_max_wait_ms)};
}

static bool has_long_held_purge(const struct cleaner *c, const struct cleaned *row)
{
    const int64_t waited_ms = io_wall_ms(c->store->io) - row->held_purge.horizon_ms;

    return row->held_purge.awaited_offset > 0 && waited_ms >= REPORTED_WAIT_MS;
}

/* Updates the node's counts of the partitions whose purges have waited long for the backup or for a follower.
 * `weir status` shows these counts. A wait whose copy has caught up is forgotten. */
static void count_held_purges(struct cleaner *c)
{
    struct node *node = c->store->owner->node;
    int32_t for_backup = 0;
    int32_t for_followers = 0;

    map_each (struct cleaned, row, &c->rows) {
        if (!has_long_held_purge(c, row))
            continue;
        const struct stored_partition *s = map_get(&c->store->partitions, row->name);

        if (!s || !s->open || !s->open->user)
            continue;
        const struct slowest_copy slowest = c->store->ops->slowest_copy(s->open->user);

        if (slowest.end >= row->held_purge.awaited_offset) {
            row->held_purge = (struct held_purge){0};
        } else if (slowest.is_backup) {
            for_backup++;
        } else if (slowest.broker >= 0) {
            for_followers++;
            atomic_store(&node->awaited_follower, slowest.broker);
        }
    }
    node->purges_awaiting_backup += for_backup - c->purges_awaiting_backup;
    node->purges_awaiting_followers += for_followers - c->purges_awaiting_followers;
    c->purges_awaiting_backup = for_backup;
    c->purges_awaiting_followers = for_followers;
}

/* ---- the steps of a cycle, in their order ---- */

/* Notes the end of the cleaner's task. After a failure the log isn't compacted again, unless the cause can go
 * away: a full disk, or damage that a repair will mend. */
static void end_task(struct cleaner *c, enum err err)
{
    const bool has_failed = err && err != E_CANCELED;

    if (has_failed && c->busy && log_damage(c->busy->log)->n == 0) {
        find_or_add_row(c, c->busy->stored->name)->broken = err != E_FULL;
        TRACE(c->store->io, log_not_cleaned, log_name(c->busy->log), err_text(err));
    }
    c->busy = NULL;
}

static void on_backoff_ended(struct timer *t)
{
    struct cleaner *c = container_of(t, struct cleaner, timer);

    ASSERT(c->state == BACKING_OFF);
    c->state = WORKING;
    c->at = 0;
    load_missing_timestamps(c);
}

/* Loads the segments' timestamps for the next log that lacks them, or asks for a turn if no such log is left.
 * Without the timestamps, a topic with a compaction lag setting can't tell whether it is due. */
static void load_missing_timestamps(struct cleaner *c)
{
    while (!c->stopped) {
        struct open_log *o = store_next_open(c->store, &c->at);
        struct clean_range range;

        if (!o)
            break;
        if (find_range(c, o, &range) != E_COLD)
            continue;
        c->busy = o;
        clean_load_timestamps(&c->timestamps, o->log);
        c->task = (struct store_task){.task = &c->timestamps, .done = on_timestamps_loaded};
        store_task_start(c->store, o, &c->task);
        return;
    }
    ask_for_turn(c);
}

static void on_timestamps_loaded(struct store_task *t, enum err err)
{
    struct cleaner *c = container_of(t, struct cleaner, task);

    end_task(c, err);
    load_missing_timestamps(c);
}

/* Asks the first serving loop for a turn if some log is due for compaction. Otherwise the cycle ends. */
static void ask_for_turn(struct cleaner *c)
{
    struct clean_range range;

    count_held_purges(c);
    if (choose_log_to_clean(c, &range))
        loop_call(c->store->owner->loop, first_loop(c)->loop, &c->turn_call, await_turn,
                  compact_dirtiest_log);
    else
        end_cycle(c);
}

/* Begins a compaction, once this cleaner has a turn. The log is chosen anew, because the wait for the turn
 * may have been long. */
static void compact_dirtiest_log(struct msg *call)
{
    struct cleaner *c = container_of(call, struct cleaner, turn_call);
    double map_load = config_double(c->store->owner->config, C_log_cleaner_io_buffer_load_factor);
    struct clean_range range;

    if (c->store->holds_removals) {
        store_await_removals(c->store, call_begin(c->store->owner->loop, call, compact_dirtiest_log));
        return;
    }
    c->busy = choose_log_to_clean(c, &range);
    if (!c->busy) {
        return_turn(c, false);
        return;
    }
    c->busy->changes.compactions++;
    c->clean = clean_new(c->busy->log, &range, offset_map_bytes(c), io_wall_ms(c->store->io));
    clean_set_limits(c->clean, map_load, step_bytes(c));
    if (may_be_loaded_by_kafka_3(c))
        clean_leave_no_empty_batches(c->clean);
    clean_set_purge_wait(c->clean, find_purge_wait, c);
    c->charged = 0;
    c->task = (struct store_task){
        .task = clean_task(c->clean), .pause_ns = throttle_compaction, .done = on_compacted};
    store_task_start(c->store, c->busy, &c->task);
}

/* Remembers how far the log is compacted now, for the next compaction and the checkpoint, and returns the
 * turn. */
static void on_compacted(struct store_task *t, enum err err)
{
    struct cleaner *c = container_of(t, struct cleaner, task);

    if (c->busy && !err) {
        struct cleaned *row = find_or_add_row(c, c->busy->stored->name);

        row->offset = clean_reached_offset(c->clean);
        row->held_purge = clean_first_held_purge(c->clean);
        row->due_since = 0;
        store_offsets_changed(c->store);
    }
    end_task(c, err);
    clean_drop(c->clean);
    return_turn(c, !err);
}

static void return_turn(struct cleaner *c, bool advanced)
{
    c->advanced = advanced;
    loop_call(c->store->owner->loop, first_loop(c)->loop, &c->turn_call, take_turn_back, on_turn_returned);
}

static void on_turn_returned(struct msg *call)
{
    struct cleaner *c = container_of(call, struct cleaner, turn_call);

    if (c->advanced)
        ask_for_turn(c);
    else
        end_cycle(c);
}

static void end_cycle(struct cleaner *c)
{
    ASSERT(c->state == WORKING && !c->busy);
    c->state = IDLE;
    if (c->stopped)
        loop_return(c->stopped);
    schedule_cleaning(c);
}

/* ---- for the store ---- */

int64_t store_compacted_below(const struct store *st, const struct open_log *o)
{
    const struct cleaned *row = map_get(&st->cleaner->rows, o->stored->name);

    return row ? row->offset : -1;
}

struct compaction_backlog store_compaction_backlog(struct store *st, const struct open_log *o)
{
    struct cleaned *row = map_get(&st->cleaner->rows, o->stored->name);
    const int64_t now = loop_now(st->owner->loop);
    struct clean_range range;

    if (!row || !log_settings(o->log)->cleanup_compact || log_is_offline(o->log))
        return (struct compaction_backlog){0};
    /* While the log can't tell, the numbers of the last look stay. */
    if (!log_is_lent(o->log) && find_dirty_range(st, o, row, &range) == E_OK) {
        row->due_bytes = range.due ? range.dirty_bytes : 0;
        if (!range.due)
            row->due_since = 0;
        else if (row->due_since == 0)
            row->due_since = now;
    }
    if (row->due_since == 0)
        return (struct compaction_backlog){.has_failed = row->broken};
    return (struct compaction_backlog){
        .bytes = row->due_bytes, .delay_ms = (now - row->due_since) / NS_PER_MS, .has_failed = row->broken};
}

void store_hold_compaction(struct store *st, struct open_log *o, int64_t ms)
{
    struct cleaned *row = map_get(&st->cleaner->rows, o->stored->name);
    const int64_t until = loop_now(st->owner->loop) + ms * NS_PER_MS;

    if (row && row->held_until < until)
        row->held_until = until;
}

void cleaner_forget(struct cleaner *c, const struct stored_partition *s)
{
    if (c->busy && c->busy->stored == s) {
        store_task_cancel(c->busy);
        c->busy = NULL;
    }
    heap_free(c->store->heap, map_remove(&c->rows, s->name));
}

void cleaner_add_rows(const struct cleaner *c, int dir, struct checkpoint *cleaned)
{
    map_each (struct cleaned, row, &c->rows) {
        const struct stored_partition *s = map_get(&c->store->partitions, row->name);

        if (s && s->dir == dir && row->offset >= 0)
            checkpoint_set(cleaned, s->topic, s->index, row->offset);
    }
}

void cleaner_stop(struct cleaner *c, struct msg *call)
{
    c->stopped = call;
    timer_stop(&c->timer);
    if (c->busy)
        store_task_cancel(c->busy);
    if (c->state != WORKING)
        loop_return(call);
}

void cleaner_drop(struct cleaner *c)
{
    map_each (struct cleaned, row, &c->rows) {
        map_remove(&c->rows, row->name);
        heap_free(c->store->heap, row);
    }
    map_drop(&c->rows);
    heap_free(c->store->heap, c);
}
