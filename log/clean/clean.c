/* Compacts one log (clean.h). Each call of log_task_work() does one of these, on a view of the log as it was
 * after the sync:
 *
 *     sync ──► open_map ──► map_next_batches … ──► copy_next_batches … ──► the steps of log_task_swap() ──► release
 *                                                        ▲                                     │
 *                                                        └──── segments below map_end are left ┘
 *
 * A cancellation or an error leads to release(), but a swap that has begun is finished first.
 *
 * 1. Segments from range.upto on are neither compacted nor replaced. The active segment is one of them.
 * 2. A record is dropped as outdated only if the map has a later record with the same key. The later one
 *    stays.
 * 3. The later one is on disk, and so is the marker that has committed it. Otherwise a power cut could take
 *    both records.
 * 4. Both passes scan each segment to its end, so it has matched its row before anything is replaced because
 *    of it. */
#include "log/clean/clean.h"
#include "base/check.h"
#include "log/clean/batch.h"
#include "log/clean/map.h"
#include "log/clean/swap.h"
#include "log/clean/txns.h"
#include "log/damage/scan.h"
#include "log/damage/scrub.h"
#include "log/log_internal.h"
#include "log/segment/aborted.h"

enum phase { MAP, COPY, SWAP, DONE };
enum { STEP_BYTES_MIN = 4096 };
enum { UNSYNCED_BYTES_MAX = 32 << 20 }; /* of the copy, so that a cancellation never waits for a long sync */

/* clean/purges.h */
struct purges {
    struct purge_wait (*find_wait)(void *arg); /* NULL: no purge waits */
    void *arg;
    struct purge_wait wait;
    int64_t next_offset;    /* the lowest purge offset that the log can have after another purge */
    int64_t group_offset;   /* the log's purge offset after the next swap; 0: that swap purges nothing */
    int64_t awaited_offset; /* the same without the purges whose wait has reached its limit */
    struct held_purge first_held;
};

struct clean {
    struct log_task task;
    struct heap *heap;
    struct clean_range range;
    uint64_t map_bytes;
    double map_load;
    int64_t step_bytes;
    struct clean_map map;
    struct clean_rules rules;
    struct clean_txns txns;
    struct clean_progress progress;
    enum phase phase;
    enum err result;
    uint32_t segment;         /* the view's segment that is being read */
    struct manifest_row seen; /* its scan; size 0: it hasn't begun */
    bool is_map_full;
    int64_t map_end; /* the map covers the dirty offsets below this one */
    struct purges purges;
    uint32_t group_first; /* the view's segments that become one */
    uint32_t group_n;
    struct segment *fresh; /* their compacted copy; NULL between groups */
    int64_t fresh_synced;  /* bytes */
    struct log_swap swap;
    struct bytes out;
};

static struct clean *clean_of(struct log_task *task)
{
    return container_of(task, struct clean, task);
}

/* ---- choosing the range ---- */

/* Builds the summary of the log for clean/choose.h. Free it with summary_drop(). The size of an index is
 * estimated from index.interval.bytes, because counting its rows would need a file descriptor. */
static struct clean_view summarize_log(const struct log *log)
{
    struct clean_segment *v = heap_array(log->env->heap, struct clean_segment, log->segments_n);

    for (uint32_t i = 0; i < log->segments_n; i++) {
        const struct segment *s = log->segments[i];
        int64_t interval = segment_index_interval(s);

        v[i] = (struct clean_segment){
            .base = s->base,
            .bytes = s->size,
            .index_bytes = (s->size / max(interval, BATCH_HEAD) + 1) * TIME_ROW,
            .first_timestamp = s->first_timestamp,
            .largest_timestamp = s->max_timestamp,
        };
    }
    return (struct clean_view){
        .segments = v, .n = log->segments_n, .log_start = log->start, .log_end = log->end};
}

static void summary_drop(const struct log *log, struct clean_view *summary)
{
    heap_free(log->env->heap, (void *)(uintptr_t)summary->segments);
}

/* Finds the first closed segment whose timestamps aren't loaded. Returns false if there is none. */
static bool find_undated_segment(const struct log *log, uint32_t *i)
{
    for (*i = 0; *i + 1 < log->segments_n; ++*i) {
        const struct segment *s = log->segments[*i];

        if (s->size > 0 && (s->max_timestamp == INT64_MIN || s->first_timestamp == INT64_MIN))
            return true;
    }
    return false;
}

/* Returns the offset below which the log is known to be compacted. That is `checkpoint`, the offset from
 * cleaner-offset-checkpoint, unless a repair has put batches back before it. Then it is the first repaired
 * offset. */
static int64_t clean_known_offset(const struct log *log, int64_t checkpoint)
{
    int64_t repaired = log_damage_state(log)->compact_from;

    return min(repaired, checkpoint);
}

enum err clean_find_range(const struct log *log, int64_t checkpoint, int64_t stable_end, int64_t now_ms,
                          struct clean_range *out)
{
    const struct log_config *c = log->config;
    struct clean_view summary;
    uint32_t undated;

    *out = (struct clean_range){.from = log->start, .upto = log->start};
    if (log->segments_n < 2 || log_damage(log)->n > 0 ||
        !(log_is_verified(log) || (log->manifest.may_compact && log_is_scanned(log))))
        return E_OK;
    if ((c->min_compaction_lag_ms > 0 || c->max_compaction_lag_ms < now_ms) &&
        find_undated_segment(log, &undated))
        return E_COLD;
    summary = summarize_log(log);
    summary.checkpoint = clean_known_offset(log, checkpoint);
    summary.stable_end = stable_end;
    *out = clean_range_of(&summary, c, now_ms);
    summary_drop(log, &summary);
    return E_OK;
}

static enum err load_next_timestamps(struct log_task *task, enum err err)
{
    uint32_t undated;

    if (err || task->canceled)
        return err ? err : E_CANCELED;
    log_task_drop_view(task);
    if (!find_undated_segment(task->log, &undated))
        return E_OK;
    log_task_view(task, undated, 1);
    return log_task_continue(task, log_task_load_timestamps, load_next_timestamps);
}

void clean_load_timestamps(struct log_task *task, struct log *log)
{
    log_task_init(task, log, "looking for what to compact", load_next_timestamps);
}

/* ---- work: the first and the last step ---- */

static enum err open_map(struct log_task *task)
{
    struct clean *c = clean_of(task);
    uint64_t key[2];
    double most;

    io_random(task->view->env->io, key, sizeof(key));
    clean_map_open(&c->map, c->heap, c->range.from, c->range.upto, c->map_bytes, key);
    most = c->map_load * (double)c->map.n_slots_max;
    if (most < (double)c->map.n_max)
        c->map.n_max = most < 1 ? 1 : (uint64_t)most;
    return E_OK;
}

/* Freeing a large map takes long, too. */
static enum err release(struct log_task *task)
{
    struct clean *c = clean_of(task);

    if (c->fresh)
        clean_swap_discard(c->fresh);
    clean_map_drop(&c->map);
    return E_OK;
}

/* ---- work: both passes ---- */

/* Loads the aborted transactions that have records in the segment that is being read. */
static enum err load_aborted(struct clean *c)
{
    struct log *view = c->task.view;
    enum err err;

    c->txns.aborted.n = 0;
    err = log_collect_aborted(view, view->segments[c->segment]->base, log_segment_end(view, c->segment),
                              &c->txns.aborted);
    clean_txns_sort(&c->txns);
    return err;
}

/* Calls `visit` for the segment's next batches, until it fails or about step_bytes are read. At the segment's
 * end it goes to the next segment and returns E_EOF. */
static enum err visit_next_batches(struct clean *c,
                                   enum err (*visit)(struct clean *c, const struct batch_view *v))
{
    struct segment *s = c->task.view->segments[c->segment];
    struct segment_walk w;
    struct batch_view v;
    const int64_t began = c->seen.size;
    enum err err = began == 0 ? load_aborted(c) : E_OK;

    if (began == 0)
        c->seen = manifest_row_empty(s->base);
    if (err || (err = segment_scan_open(&w, s, &c->seen, (size_t)c->step_bytes)))
        return err;
    w.ahead_end = began + c->step_bytes;
    while (!err && w.at < w.ahead_end) {
        err = segment_scan_next(&w, &c->seen, &v);
        if (!err)
            err = visit(c, &v);
    }
    c->progress.bytes_read += w.at - began;
    if (err == E_EOF) {
        c->segment++;
        c->seen.size = 0;
    }
    segment_walk_close(&w);
    return err;
}

/* ---- work: the first pass ---- */

/* E_NOMEM: not even one record can be mapped. The mapped range ends inside a batch only if that is its first
 * batch. */
static enum err map_batch(struct clean *c, const struct batch_view *v)
{
    int64_t end = v->last_offset + 1;
    enum err err = E_OK;

    if (v->last_offset < c->range.from || c->is_map_full)
        return E_OK;
    if (!clean_txns_is_aborted(&c->txns, v))
        err = clean_batch_map(&c->map, c->heap, c->rules.codecs, v, c->range.from, CLEAN_RECORD_MAX, &end);
    if (err && err != E_NOMEM)
        return err;
    c->is_map_full = err || end <= v->last_offset;
    if (!err && (!c->is_map_full || c->map_end == c->range.from))
        c->map_end = end;
    return c->map_end > c->range.from ? E_OK : E_NOMEM;
}

static enum err map_next_batches(struct log_task *task)
{
    struct clean *c = clean_of(task);
    enum err err = visit_next_batches(c, map_batch);

    if (err != E_EOF)
        return err;
    if (!c->is_map_full)
        c->map_end = task->view->segments[c->segment]->base;
    if (c->is_map_full || c->map_end >= c->range.upto) {
        c->phase = COPY;
        c->rules.map_end = c->map_end;
        c->segment = 0;
    }
    return E_OK;
}

/* ---- work: the second pass ---- */

static enum err begin_group(struct clean *c)
{
    struct log *view = c->task.view;
    struct clean_view summary = summarize_log(view);

    c->group_first = c->segment;
    c->group_n = clean_count_mergeable(&summary, view->config, c->segment, c->map_end);
    summary_drop(view, &summary);
    c->rules.upto = log_batches_end(view, c->group_first + c->group_n - 1);
    c->progress.segments_before += c->group_n;
    c->progress.segments_after++;
    c->fresh_synced = 0;
    c->purges.group_offset = c->purges.awaited_offset = 0;
    return clean_swap_begin(view, view->segments[c->segment]->base, &c->fresh);
}

/* The header of a producer's last batch stays. If that batch was aborted, Kafka's compaction keeps the marker
 * only while .txnindex has its row. Without the marker, the transaction would stay open on a new replica. */
static enum err keep_last_aborted_row(struct clean *c, const struct batch_view *marker)
{
    const struct producer *p = producers_get(c->rules.producers, marker->producer_id);
    const struct aborted *a = p ? clean_txns_find_aborted(&c->txns, p->id, producer_last_offset(p)) : NULL;

    return a && a->last == marker->last_offset ? aborted_add(c->fresh, a) : E_OK;
}

/* Rule 1 of clean/purges.h, for a batch whose purge is due. Returns false if the purge has to wait. */
static bool admit_purge(struct purges *p, const struct batch_view *v, int64_t now_ms)
{
    const int64_t offset = max(v->last_offset + 1, p->next_offset), horizon_ms = max(v->base_timestamp, 0);
    const bool may_wait = now_ms - horizon_ms < p->wait.max_ms;

    if (may_wait && offset > p->wait.copied_below) {
        if (p->first_held.awaited_offset == 0)
            p->first_held = (struct held_purge){offset, horizon_ms};
        return false;
    }
    p->group_offset = offset;
    if (may_wait)
        p->awaited_offset = offset;
    return true;
}

/* Appends the records that compaction keeps to c->out. */
static enum err copy_batch(struct clean *c, const struct batch_view *v)
{
    int32_t kept;
    bool obsolete = clean_txns_visit(&c->txns, v);
    enum err err;

    c->rules.no_purges =
        !clean_is_purge_due(&c->rules, v, obsolete) || !admit_purge(&c->purges, v, c->rules.now_ms);
    err = clean_batch(&c->rules, v, obsolete, &c->out, &kept);
    if (!err && !obsolete && v->attributes & BATCH_CONTROL)
        err = keep_last_aborted_row(c, v);
    if (!err) {
        c->progress.records_read += v->count;
        c->progress.records_kept += kept;
    }
    return err;
}

static enum err write_copied_batches(struct clean *c)
{
    struct slice rest = bytes_slice(&c->out), all = rest;
    struct batch_view *v;
    struct batch_view b;
    int n = 0;

    if (all.len == 0)
        return E_OK;
    v = heap_resize(c->heap, NULL, (all.len / BATCH_HEAD + 1) * sizeof(*v));
    while (!batch_next(&rest, &b))
        v[n++] = b;
    ASSERT(rest.len == 0);
    enum err err = segment_append(c->fresh, &all, 1, v, n);
    heap_free(c->heap, v);
    c->progress.bytes_written += (int64_t)all.len;
    c->out.len = 0;
    if (err || c->fresh->size - c->fresh_synced < UNSYNCED_BYTES_MAX)
        return err;
    c->fresh_synced = c->fresh->size;
    return segment_sync(c->fresh);
}

static enum err copy_next_batches(struct log_task *task)
{
    struct clean *c = clean_of(task);
    enum err err = c->fresh ? E_OK : begin_group(c);

    if (!err)
        err = visit_next_batches(c, copy_batch);
    if (err && err != E_EOF)
        return err;
    if (c->segment == c->group_first + c->group_n)
        c->phase = SWAP;
    return write_copied_batches(c);
}

/* ---- on the log's loop ---- */

static enum err choose_next_step(struct log_task *task, enum err err);

static enum err on_released(struct log_task *task, enum err err)
{
    const struct clean *c = clean_of(task);

    if (c->result)
        return c->result;
    TRACE(task->log->env->io, log_compacted, task->log->name, (long long)c->map_end,
          (long long)c->progress.records_kept, (long long)c->progress.records_read);
    if (log_damage_state(task->log)->compact_from < c->map_end)
        log_damage_edit(task->log)->compact_from = c->map_end < c->range.upto ? c->map_end : INT64_MAX;
    return E_OK;
}

static void mark_compacted(struct log_task *task)
{
    const int64_t offset = clean_of(task)->purges.group_offset;

    log_set_compacted(task->log);
    if (offset > log_purged_below(task->log))
        log_note_purges(task->log, offset);
}

static enum err on_group_swapped(struct log_task *task, enum err err)
{
    struct clean *c = clean_of(task);

    c->fresh = NULL;
    c->segment = c->group_first + 1;
    c->phase = c->swap.bases.end >= c->map_end ? DONE : COPY;
    return choose_next_step(task, err);
}

static enum err swap_group(struct clean *c)
{
    c->swap = (struct log_swap){
        .bases = {c->fresh->base, log_segment_end(c->task.view, c->group_first + c->group_n - 1)},
        .fresh = &c->fresh,
        .fresh_n = 1,
        .switched = mark_compacted,
        .then = on_group_swapped};
    return log_task_swap(&c->task, &c->swap);
}

/* A new replica's purge offset lies beyond its end, and must stay equal to its leader's. */
static enum err renew_purge_wait(struct clean *c)
{
    struct purges *p = &c->purges;

    p->next_offset = min(log_purged_below(c->task.log) + 1, c->task.log->end);
    if (p->find_wait)
        p->wait = p->find_wait(p->arg);
    return c->phase == SWAP && p->awaited_offset > p->wait.copied_below ? E_CANCELED : E_OK;
}

static enum err choose_next_step(struct log_task *task, enum err err)
{
    struct clean *c = clean_of(task);

    if (!err && log_damage(task->log)->n > 0) /* a repair needs the records that are still there */
        err = E_CORRUPT_MESSAGE;
    if (!err && !task->canceled)
        err = renew_purge_wait(c);
    if (err || task->canceled || c->phase == DONE) {
        c->result = err || c->phase == DONE ? err : E_CANCELED;
        return log_task_continue(task, release, on_released);
    }
    if (c->phase == SWAP)
        return swap_group(c);
    return log_task_continue(task, c->phase == MAP ? map_next_batches : copy_next_batches, choose_next_step);
}

/* The view's producers may be older than the log's. That only keeps a batch header longer than necessary. */
static enum err begin_compaction(struct log_task *task, enum err err)
{
    struct clean *c = clean_of(task);
    const struct log *log = task->log;

    if (err || task->canceled)
        return err ? err : E_CANCELED;
    log_task_view(task, 0, log->segments_n);
    for (uint32_t i = 0; i < log->producers.n; i++) {
        struct producer row = log->producers.rows[i];

        row.txn_first = -1;
        if (row.n == 0 || row.past[0].last_offset < c->range.upto)
            producers_put(&task->view->producers, &row);
    }
    c->rules.codecs = task->view->env->config.codecs;
    c->rules.producers = &task->view->producers;
    c->rules.epochs = &task->view->epochs;
    c->segment = log_segment_number(log, log_segment_at(log, c->range.from));
    return log_task_continue(task, open_map, choose_next_step);
}

static enum err sync_log(struct log_task *task, enum err err)
{
    return err ? err : log_task_sync(task, LOG_SYNC_DATA, begin_compaction);
}

struct clean *clean_new(struct log *log, const struct clean_range *range, uint64_t map_bytes, int64_t now_ms)
{
    struct heap *heap = log->env->heap;
    struct clean *c = heap_alloc(heap, sizeof(*c));

    ASSERT(log->start <= range->from && range->from < range->upto && range->upto <= log->end);
    *c = (struct clean){.heap = heap,
                        .range = *range,
                        .map_bytes = map_bytes,
                        .map_load = 1,
                        .step_bytes = CLEAN_STEP_BYTES,
                        .map_end = range->from};
    c->rules = (struct clean_rules){.heap = heap,
                                    .map = &c->map,
                                    .now_ms = now_ms,
                                    .delete_retention_ms = log->config->delete_retention_ms,
                                    .record_max = CLEAN_RECORD_MAX};
    bytes_init(&c->out, heap);
    clean_txns_init(&c->txns, heap);
    log_task_init(&c->task, log, "compacting", sync_log);
    return c;
}

void clean_set_limits(struct clean *c, double map_load, int64_t step_bytes)
{
    c->map_load = map_load;
    c->step_bytes = max(step_bytes, STEP_BYTES_MIN);
}

void clean_leave_no_empty_batches(struct clean *c)
{
    c->rules.no_empty_batches = true;
}

void clean_set_purge_wait(struct clean *c, struct purge_wait (*find_wait)(void *arg), void *arg)
{
    c->purges.find_wait = find_wait;
    c->purges.arg = arg;
}

struct held_purge clean_first_held_purge(const struct clean *c)
{
    return c->purges.first_held;
}

struct log_task *clean_task(struct clean *c)
{
    return &c->task;
}

int64_t clean_reached_offset(const struct clean *c)
{
    return c->map_end;
}

const struct clean_progress *clean_progress(const struct clean *c)
{
    return &c->progress;
}

void clean_drop(struct clean *c)
{
    ASSERT(!c->task.view);
    bytes_drop(&c->out);
    clean_txns_drop(&c->txns);
    heap_free(c->heap, c);
}
