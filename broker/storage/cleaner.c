#include "broker/storage/store_internal.h"
#include "log/clean_task.h"
#include <float.h>

enum { MAPS_SHARE = 8 }; /* the offset maps of all loops may take 1/8 of the node's memory */

/* The offset up to which a partition has been compacted. */
struct cleaned {
    struct slice name;
    int64_t offset; /* -1: never */
    bool broken;    /* cleaning failed, which was logged: it isn't tried again before the next start */
};

struct cleaner {
    struct store *store;
    struct map rows; /* name → struct cleaned: compacted partitions and those of the checkpoint */
    struct timer timer;
    bool ticking;
    bool stopping;
    struct msg *stopped;
    struct clean_task task;
    struct open_log *busy; /* being cleaned */
    bool ending;           /* the task was stopped, but on_task_done() hasn't run yet */
};

static void clean_dirtiest_log(struct timer *t);
static void on_task_done(struct clean_task *t, enum err err);

struct cleaner *cleaner_new(struct store *st)
{
    struct cleaner *c = heap_alloc(st->heap, sizeof(*c));
    uint64_t seed;

    io_random(st->io, &seed, sizeof(seed));
    c->store = st;
    map_init(&c->rows, st->heap, seed);
    list_init(&c->timer.link);
    c->timer.fire = clean_dirtiest_log;
    c->task.loop = st->owner->loop;
    c->task.io = st->io;
    c->task.unpacker = st->owner->node->unpacker;
    c->task.done = on_task_done;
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

static void schedule_cleaning(struct cleaner *c)
{
    int64_t backoff = config_int(c->store->owner->config, C_log_cleaner_backoff_ms);

    if (c->ticking || c->stopping || c->busy || c->ending ||
        !config_bool(c->store->owner->config, C_log_cleaner_enable))
        return;
    c->ticking = true;
    backoff = backoff < 1 ? 1 : backoff < INT32_MAX ? backoff : INT32_MAX;
    timer_set(c->store->owner->loop, &c->timer, loop_now(c->store->owner->loop) + backoff * NS_PER_MS);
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

static bool is_cleaning_due(struct cleaner *c, const struct open_log *o, struct clean_range *range)
{
    const struct cleaned *row =
        log_settings(o->log)->cleanup_compact ? find_or_add_row(c, o->stored->name) : NULL;
    int64_t stable;

    if (!row || row->broken || log_directory(o->log)->offline)
        return false;
    stable = log_last_stable(o->log, c->store->ops->high_watermark(o->user));
    return !clean_find_range(o->log, row->offset, stable, io_wall_ms(c->store->io), range) && range->due;
}

/* Returns the dirtiest log that is due for compaction, or NULL. */
static struct open_log *choose_log_to_clean(struct cleaner *c, struct clean_range *range)
{
    struct open_log *best = NULL, *o;
    struct clean_range candidate;
    uint32_t at = 0;

    while ((o = store_next_open(c->store, &at)))
        if (is_cleaning_due(c, o, &candidate) && (!best || candidate.ratio > range->ratio)) {
            best = o;
            *range = candidate;
        }
    return best;
}

/* As in Kafka, each thread reads into half of its share of the buffer. CLEAN_STEP_BYTES is the limit, so that other work of
 * the loop doesn't wait long. */
static int64_t step_bytes(const struct config *config)
{
    int64_t threads = config_int(config, C_log_cleaner_threads);
    int64_t bytes = config_int(config, C_log_cleaner_io_buffer_size) / (threads > 0 ? threads : 1) / 2;

    return bytes < CLEAN_STEP_BYTES ? bytes : CLEAN_STEP_BYTES;
}

/* This loop's share of the buffer. As in Kafka, a map has at most 2 GB. A smaller one only needs more passes. */
static uint64_t offset_map_bytes(const struct serving_loop *owner)
{
    int64_t all = config_int(owner->config, C_log_cleaner_dedupe_buffer_size);
    int64_t most = io_memory_max(owner->node->io) / MAPS_SHARE;
    int64_t bytes = (all < most ? all : most) / owner->node->serving->n;

    return bytes < 0 ? 0 : bytes < INT32_MAX ? (uint64_t)bytes : INT32_MAX;
}

static void clean_dirtiest_log(struct timer *t)
{
    struct cleaner *c = container_of(t, struct cleaner, timer);
    const struct config *config = c->store->owner->config;
    double rate = config_double(config, C_log_cleaner_io_max_bytes_per_second);
    struct clean_range range;
    struct clean *cleaning;
    struct open_log *o;

    c->ticking = false;
    o = choose_log_to_clean(c, &range);
    if (!o) {
        schedule_cleaning(c);
        return;
    }
    c->busy = o;
    c->task.bytes_per_second = rate > 0 ? rate : DBL_MAX;
    cleaning = clean_new(o->log, &range, offset_map_bytes(c->store->owner), io_wall_ms(c->store->io));
    clean_set_limits(cleaning, config_double(config, C_log_cleaner_io_buffer_load_factor),
                     step_bytes(config));
    clean_task_start(&c->task, cleaning);
}

static void on_task_done(struct clean_task *t, enum err err)
{
    struct cleaner *c = container_of(t, struct cleaner, task);

    c->ending = false;
    if (c->busy) {
        const char *name = log_name(c->busy->log);
        struct cleaned *row = find_or_add_row(c, SLICE(name));
        if (!err) {
            row->offset = t->reached;
            store_offsets_changed(c->store);
        } else if (err != E_CANCELED) {
            row->broken = err != E_FULL;
            TRACE(c->store->io, log_not_cleaned, name, err_text(err));
        }
    }
    c->busy = NULL;
    if (c->stopped)
        loop_return(c->stopped);
    else
        schedule_cleaning(c);
}

static void cancel_task(struct cleaner *c)
{
    c->busy = NULL;
    c->ending = true;
    clean_task_stop(&c->task);
}

void cleaner_forget(struct cleaner *c, const struct stored_partition *s)
{
    if (c->busy && c->busy == s->open)
        cancel_task(c);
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
    c->stopping = true;
    timer_stop(&c->timer);
    if (c->busy)
        cancel_task(c);
    if (c->ending)
        c->stopped = call;
    else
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
