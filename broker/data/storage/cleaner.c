/* One round of a loop's cleaner. It is always in exactly one of these steps:
 *
 *     back-off ──► load missing timestamps ──► is a log due? ──► wait for a turn ──► compact ──► return the turn
 *        ▲                                       │ no    ▲                                            │
 *        └───────────────────────────────────────┘       └────────────────────────────────────────────┘
 *
 * After a compaction that has failed or was canceled, it backs off instead. */
#include "broker/data/storage/store_internal.h"
#include "broker/data/storage/throttle.h"
#include "log/clean/clean.h"
#include "log/manifest.h"

enum {
    MAPS_SHARE = 8,            /* the offset maps of all compactions may take 1/8 of the node's memory */
    MEMORY_PER_TURN = 1 << 30, /* a compaction may hold a very large batch uncompressed */
    THROTTLE_WINDOWS = 3600    /* of a second: the longest pause */
};

/* A shorter wait of a purge is normal: by default, followers sync and the backup copies once a minute. */
enum { REPORTED_WAIT_MS = 5 * 60 * 1000 };

/* The offset up to which a partition has been compacted. */
struct cleaned {
    struct slice name;
    int64_t offset;       /* -1: never */
    int64_t held_until;   /* loop time: store_hold_compaction() */
    int64_t awaits_since; /* loop time at which the log was first seen unverified; 0: it is verified */
    int64_t due_since;    /* loop time: store_compaction_backlog(); 0: it isn't due */
    int64_t due_bytes;    /* at its last look, because a log can't tell at all times */
    bool broken;          /* cleaning failed, which was logged: it isn't tried again before the next start */
    struct held_purge held_purge; /* by the last compaction */
};

/* A node's compactions take turns. Only the first serving loop uses this. */
struct turns {
    int taken;
    struct list waiting; /* cleaner.waiting */
};

struct cleaner {
    struct store *store;
    struct map rows; /* name → struct cleaned: compacted partitions and those of the checkpoint */
    struct timer timer;
    int64_t backoff_began;
    enum { IDLE, BACKING_OFF, WORKING } state;
    struct msg *stopped; /* NULL: it isn't stopping */
    uint32_t at;         /* of the search for missing timestamps */
    struct store_task task;
    struct open_log *busy; /* the task's log; NULL: there is none, or it was forgotten */
    struct log_task timestamps;
    struct clean *clean;
    int64_t charged; /* bytes of `clean` that the throttle has counted */
    bool advanced;   /* the last turn has compacted something */
    /* This loop's part of the node's counts. */
    int32_t purges_awaiting_backup, purges_awaiting_followers;
    /* The first serving loop uses these while it has `turn_call`. */
    struct msg turn_call;
    struct list waiting;
    int turns_max; /* when the turn was granted */
    struct turns turns;
};

static void on_backoff_ended(struct timer *t);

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
    int64_t backoff = config_int(c->store->owner->config, C_log_cleaner_backoff_ms);

    backoff = backoff < 1 ? 1 : backoff < INT32_MAX ? backoff : INT32_MAX;
    if (c->state == BACKING_OFF && !c->stopped)
        timer_set(c->store->owner->loop, &c->timer, c->backoff_began + backoff * NS_PER_MS);
}

static void schedule_cleaning(struct cleaner *c)
{
    if (c->state != IDLE || c->stopped || !config_bool(c->store->owner->config, C_log_cleaner_enable))
        return;
    c->state = BACKING_OFF;
    c->backoff_began = loop_now(c->store->owner->loop);
    cleaner_configure(c);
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
    struct cleaned *row;

    if (!log_settings(o->log)->cleanup_compact)
        return;
    row = find_or_add_row(c, o->stored->name);
    if (row->offset > log_end(o->log)) /* the log was truncated, perhaps before a crash */
        row->offset = -1;
    schedule_cleaning(c);
}

/* ---- turns, on the first serving loop ---- */

static struct serving_loop *first_loop(const struct cleaner *c)
{
    return c->store->owner->node->serving->v[0];
}

/* log.cleaner.threads, as far as the node's loops and memory allow. */
static int turns_max(const struct serving_loop *first)
{
    int64_t n = config_int(first->config, C_log_cleaner_threads);
    int64_t affordable = io_memory_max(first->node->io) / MEMORY_PER_TURN;

    n = min(n, affordable);
    n = min(n, first->node->serving->n);
    return n > 1 ? (int)n : 1;
}

static void grant_turns(struct serving_loop *first)
{
    struct turns *turns = &first->store->cleaner->turns;
    int max = turns_max(first);
    struct cleaner *c;

    while (turns->taken < max && (c = list_first(&turns->waiting, struct cleaner, waiting))) {
        list_remove(&c->waiting);
        turns->taken++;
        c->turns_max = max;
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

/* The copy of an unverified log may take days, or need a broker that is down. Compaction changes no live
 * record, and the disk must not fill up. */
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

static enum err find_dirty_range(const struct store *st, const struct open_log *o, const struct cleaned *row,
                                 struct clean_range *range)
{
    const int64_t stable = log_last_stable(o->log, st->ops->high_watermark(o->user));

    return clean_find_range(o->log, row->offset, stable, io_wall_ms(st->io), range);
}

/* E_COLD: as in clean_find_range(). */
static enum err find_range(struct cleaner *c, const struct open_log *o, struct clean_range *range)
{
    struct cleaned *row = log_settings(o->log)->cleanup_compact ? find_or_add_row(c, o->stored->name) : NULL;

    range->due = false;
    if (!row || row->broken || loop_now(c->store->owner->loop) < row->held_until || log_is_offline(o->log) ||
        log_settings(o->log)->restoring || !store_task_may_start(o))
        return E_OK;
    limit_wait_for_verification(c, row, o->log);
    return find_dirty_range(c->store, o, row, range);
}

/* Returns the dirtiest log that is due for compaction, or NULL. */
static struct open_log *choose_log_to_clean(struct cleaner *c, struct clean_range *range)
{
    struct open_log *best = NULL, *o;
    struct clean_range candidate;
    uint32_t at = 0;

    while (!c->stopped && (o = store_next_open(c->store, &at)))
        if (!find_range(c, o, &candidate) && candidate.due && (!best || candidate.ratio > range->ratio)) {
            best = o;
            *range = candidate;
        }
    return best;
}

/* ---- limits of one compaction ---- */

/* As in Kafka, each compaction reads into half of its share of the buffer. CLEAN_STEP_BYTES is the limit, so
 * that a cancellation doesn't wait long. */
static int64_t step_bytes(const struct cleaner *c)
{
    int64_t bytes = config_int(c->store->owner->config, C_log_cleaner_io_buffer_size) / c->turns_max / 2;

    return min(bytes, CLEAN_STEP_BYTES);
}

/* As in Kafka, a map has at most 2 GB. A smaller one only needs more passes. */
static uint64_t offset_map_bytes(const struct cleaner *c)
{
    int64_t all = config_int(c->store->owner->config, C_log_cleaner_dedupe_buffer_size);
    int64_t most = io_memory_max(c->store->io) / MAPS_SHARE;
    int64_t bytes = min(all, most) / c->turns_max;

    return bytes < 0 ? 0 : bytes < INT32_MAX ? (uint64_t)bytes : INT32_MAX;
}

/* All compactions of the node share log.cleaner.io.max.bytes.per.second. */
static int64_t throttle_compaction(struct store_task *t)
{
    struct cleaner *c = container_of(t, struct cleaner, task);
    const struct serving_loop *owner = c->store->owner;
    const struct clean_progress *p = clean_progress(c->clean);
    double limit = config_double(owner->config, C_log_cleaner_io_max_bytes_per_second);
    struct throttle_rate rate = {.bytes = limit > 0 && limit < 1e18 ? (int64_t)limit : INT64_MAX,
                                 .window_ns = NS_PER_S,
                                 .windows = THROTTLE_WINDOWS};
    struct throttle *throttle = &owner->node->throttles->cleaner;

    throttle_add(throttle, &rate, p->bytes_read + p->bytes_written - c->charged, loop_now(owner->loop));
    c->charged = p->bytes_read + p->bytes_written;
    return throttle_wait(throttle, &rate, loop_now(owner->loop));
}

/* ---- purges that wait (log/clean/purges.h) ---- */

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

/* For `weir status`. */
static void count_held_purges(struct cleaner *c)
{
    struct node *node = c->store->owner->node;
    int32_t for_backup = 0, for_followers = 0;

    map_each (struct cleaned, row, &c->rows) {
        const struct stored_partition *s =
            has_long_held_purge(c, row) ? map_get(&c->store->partitions, row->name) : NULL;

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

/* ---- a round ---- */

static void end_round(struct cleaner *c)
{
    ASSERT(c->state == WORKING && !c->busy);
    c->state = IDLE;
    if (c->stopped)
        loop_return(c->stopped);
    schedule_cleaning(c);
}

static void end_task(struct cleaner *c, enum err err)
{
    if (c->busy && err && err != E_CANCELED && log_damage(c->busy->log)->n == 0) {
        find_or_add_row(c, c->busy->stored->name)->broken = err != E_FULL;
        TRACE(c->store->io, log_not_cleaned, log_name(c->busy->log), err_text(err));
    }
    c->busy = NULL;
}

static void ask_for_turn(struct cleaner *c);

static void on_turn_returned(struct msg *call)
{
    struct cleaner *c = container_of(call, struct cleaner, turn_call);

    if (c->advanced)
        ask_for_turn(c);
    else
        end_round(c);
}

static void return_turn(struct cleaner *c, bool advanced)
{
    c->advanced = advanced;
    loop_call(c->store->owner->loop, first_loop(c)->loop, &c->turn_call, take_turn_back, on_turn_returned);
}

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

/* Kafka 3.9 never finishes loading a partition of __transaction_state in which a segment ends with an empty
 * batch. Any batch may end a segment on the follower that copies it. */
static bool may_be_loaded_by_kafka_3(const struct cleaner *c)
{
    return slice_eq(c->busy->stored->topic, SLICE("__transaction_state")) &&
           image_feature(c->store->owner->image, FEATURE_METADATA) < METADATA_VERSION_KAFKA_4;
}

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

static void ask_for_turn(struct cleaner *c)
{
    struct clean_range range;

    count_held_purges(c);
    if (choose_log_to_clean(c, &range))
        loop_call(c->store->owner->loop, first_loop(c)->loop, &c->turn_call, await_turn,
                  compact_dirtiest_log);
    else
        end_round(c);
}

static void load_missing_timestamps(struct cleaner *c);

static void on_timestamps_loaded(struct store_task *t, enum err err)
{
    struct cleaner *c = container_of(t, struct cleaner, task);

    end_task(c, err);
    load_missing_timestamps(c);
}

static void load_missing_timestamps(struct cleaner *c)
{
    struct clean_range range;
    struct open_log *o;

    while (!c->stopped && (o = store_next_open(c->store, &c->at)))
        if (find_range(c, o, &range) == E_COLD) {
            c->busy = o;
            clean_load_timestamps(&c->timestamps, o->log);
            c->task = (struct store_task){.task = &c->timestamps, .done = on_timestamps_loaded};
            store_task_start(c->store, o, &c->task);
            return;
        }
    ask_for_turn(c);
}

static void on_backoff_ended(struct timer *t)
{
    struct cleaner *c = container_of(t, struct cleaner, timer);

    ASSERT(c->state == BACKING_OFF);
    c->state = WORKING;
    c->at = 0;
    load_missing_timestamps(c);
}

/* ---- for the store ---- */

int64_t store_compacted_below(const struct store *st, const struct open_log *o)
{
    const struct cleaned *row = map_get(&st->cleaner->rows, o->stored->name);

    return row ? row->offset : -1;
}

struct compaction_backlog store_compaction_backlog(struct store *st, const struct open_log *o)
{
    struct cleaned *row =
        log_settings(o->log)->cleanup_compact ? map_get(&st->cleaner->rows, o->stored->name) : NULL;
    const int64_t now = loop_now(st->owner->loop);
    struct clean_range range;

    if (!row || log_is_offline(o->log))
        return (struct compaction_backlog){0};
    if (!log_is_lent(o->log) && find_dirty_range(st, o, row, &range) == E_OK) {
        row->due_bytes = range.due ? range.dirty_bytes : 0;
        row->due_since = !range.due ? 0 : row->due_since ? row->due_since : now;
    }
    if (row->due_since == 0)
        return (struct compaction_backlog){.has_failed = row->broken};
    return (struct compaction_backlog){row->due_bytes, (now - row->due_since) / NS_PER_MS, row->broken};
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
