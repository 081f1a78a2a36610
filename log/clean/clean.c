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
 * 2. A record is dropped as outdated only if the map has a later record with the same key. That later record
 *    stays.
 * 3. The later record is on disk, and so is the marker that has committed it. Otherwise a power cut could
 *    take both records.
 * 4. Both the map phase and the copy phase scan each segment to its end. So a segment has matched its row in
 *    the manifest before anything is replaced because of that segment. */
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
/* The new segment is synced after this many bytes, so that a cancellation never waits for a long sync. */
enum { UNSYNCED_BYTES_MAX = 32 << 20 };

/* What compaction needs in order to keep tombstones and markers for other copies of the log
 * (clean/purges.h). */
struct purges {
    struct purge_wait (*find_wait)(void *arg); /* NULL if no purge has to wait */
    void *arg;
    struct purge_wait wait; /* the last result of `find_wait` */
    int64_t next_offset;    /* the lowest purge offset that the log can have after another purge */
    int64_t group_offset;   /* the log's purge offset after the next swap; 0 if that swap purges nothing */
    /* The offset that all copies must still have reached at the next swap. Unlike `group_offset`, it leaves
     * out the purges whose wait has reached its limit. */
    int64_t awaited_offset;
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
    enum err result;          /* what the task will end with, once the map is freed */
    uint32_t segment;         /* the index of the view's segment that is being read */
    struct manifest_row seen; /* the scan of that segment so far; its size is 0 before the scan begins */
    bool is_map_full;
    int64_t map_end; /* the map covers the dirty offsets below this one */
    struct purges purges;
    /* The "group": the view's segments that become one. */
    uint32_t group_first;
    uint32_t group_n;
    struct segment *copy; /* the group's compacted copy; NULL between groups */
    int64_t copy_synced;  /* the bytes of `copy` that are synced */
    struct log_swap swap;
    struct bytes out; /* the compacted batches of the current step, which are written together */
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

/* Sets *i to the index of the first closed segment whose timestamps aren't loaded. Returns false if there is
 * none. */
static bool find_undated_segment(const struct log *log, uint32_t *i)
{
    for (*i = 0; *i + 1 < log->segments_n; ++*i) {
        const struct segment *s = log->segments[*i];
        const bool is_loaded = s->max_timestamp != INT64_MIN && s->first_timestamp != INT64_MIN;

        if (s->size > 0 && !is_loaded)
            return true;
    }
    return false;
}

/* True unless compaction could hide a loss, or destroy records that a repair needs. */
static bool may_compact(const struct log *log)
{
    if (log_damage(log)->n > 0)
        return false;
    if (log_is_verified(log))
        return true;
    return log->manifest.may_compact && log_is_scanned(log);
}

enum err clean_find_range(const struct log *log, int64_t checkpoint, int64_t stable_end, int64_t now_ms,
                          struct clean_range *out)
{
    const struct log_config *c = log->config;
    const bool has_lag_setting = c->min_compaction_lag_ms > 0 || c->max_compaction_lag_ms < now_ms;
    uint32_t undated;

    *out = (struct clean_range){.from = log->start, .upto = log->start};
    if (log->segments_n < 2 || !may_compact(log))
        return E_OK;
    if (has_lag_setting && find_undated_segment(log, &undated))
        return E_COLD;

    struct clean_view summary = summarize_log(log);
    /* Compaction collects keys only from summary.checkpoint on. If that offset were beyond a tombstone that
     * no compaction has read, the key's old value would stay, and return when the tombstone expires. */
    summary.checkpoint = min(checkpoint, log->manifest.compact_from);
    summary.stable_end = stable_end;
    *out = clean_range_of(&summary, c, now_ms);
    summary_drop(log, &summary);
    return E_OK;
}

/* The only step of clean_load_timestamps() on the log's loop. It has the timestamps of one segment after the
 * other loaded. */
static enum err load_next_timestamps(struct log_task *task, enum err err)
{
    uint32_t undated;

    if (err)
        return err;
    if (task->canceled)
        return E_CANCELED;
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

/* ---- the task's beginning; its steps run on the log's loop, unless their comment says otherwise ---- */

static enum err sync_log(struct log_task *task, enum err err);
static enum err begin_compaction(struct log_task *task, enum err err);
static enum err open_map(struct log_task *task);
static enum err choose_next_step(struct log_task *task, enum err err);
static enum err map_next_batches(struct log_task *task);
static enum err copy_next_batches(struct log_task *task);
static enum err swap_group(struct clean *c);
static void mark_compacted(struct log_task *task);
static enum err on_group_swapped(struct log_task *task, enum err err);
static enum err end_compaction(struct clean *c, enum err result);
static enum err release(struct log_task *task);
static enum err on_released(struct log_task *task, enum err err);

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

struct log_task *clean_task(struct clean *c)
{
    return &c->task;
}

/* The task's first step: the records that outdate others have to be on disk (rule 3). */
static enum err sync_log(struct log_task *task, enum err err)
{
    return err ? err : log_task_sync(task, LOG_SYNC_DATA, begin_compaction);
}

/* Gives the view the producers that may have a batch in the compacted range, so that compaction can keep the
 * headers that those producers need. The copy gets out of date while the log takes appends, but that only
 * keeps a header longer than necessary. */
static void copy_producers(struct clean *c)
{
    const struct producers *producers = &c->task.log->producers;

    for (uint32_t i = 0; i < producers->n; i++) {
        struct producer row = producers->rows[i];

        row.txn_first = -1; /* open transactions lie beyond the range */
        if (row.n == 0 || row.past[0].last_offset < c->range.upto)
            producers_put(&c->task.view->producers, &row);
    }
}

/* Gives the task its view of the synced log, and begins the map phase at the first dirty segment. */
static enum err begin_compaction(struct log_task *task, enum err err)
{
    struct clean *c = clean_of(task);
    const struct log *log = task->log;

    if (err)
        return err;
    if (task->canceled)
        return E_CANCELED;
    log_task_view(task, 0, log->segments_n);
    copy_producers(c);
    c->rules.codecs = task->view->env->config.codecs;
    c->rules.producers = &task->view->producers;
    c->rules.epochs = &task->view->epochs;
    c->segment = log_segment_number(log, log_segment_at(log, c->range.from));
    return log_task_continue(task, open_map, choose_next_step);
}

/* On the task's thread: allocates the offset map, with a new random key for its hash. */
static enum err open_map(struct log_task *task)
{
    struct clean *c = clean_of(task);
    uint64_t key[2];

    io_random(task->view->env->io, key, sizeof(key));
    clean_map_open(&c->map, c->heap, c->range.from, c->range.upto, c->map_bytes, key);

    const double keys_by_load_factor = c->map_load * (double)c->map.n_slots_max;
    if (keys_by_load_factor < (double)c->map.n_max)
        c->map.n_max = keys_by_load_factor < 1 ? 1 : (uint64_t)keys_by_load_factor;
    return E_OK;
}

/* Asks again how far the log's other copies have got. Returns E_CANCELED if the new segment is about to be
 * swapped in, and lacks a tombstone or a marker that a new copy needs. */
static enum err renew_purge_wait(struct clean *c)
{
    struct purges *p = &c->purges;

    /* Each purge raises the purge offset, but not beyond the log's end. A new replica's purge offset already
     * lies beyond its end, and must stay equal to its leader's. */
    p->next_offset = min(log_purged_below(c->task.log) + 1, c->task.log->end);
    if (p->find_wait)
        p->wait = p->find_wait(p->arg);
    return c->phase == SWAP && p->awaited_offset > p->wait.copied_below ? E_CANCELED : E_OK;
}

/* Runs between all steps of the work. It ends the task, or begins the next step of the current phase. */
static enum err choose_next_step(struct log_task *task, enum err err)
{
    struct clean *c = clean_of(task);

    if (!err && log_damage(task->log)->n > 0) /* a repair needs the records that are still there */
        err = E_CORRUPT_MESSAGE;
    if (!err && !task->canceled)
        err = renew_purge_wait(c);
    if (err || c->phase == DONE)
        return end_compaction(c, err);
    if (task->canceled)
        return end_compaction(c, E_CANCELED);
    if (c->phase == MAP)
        return log_task_continue(task, map_next_batches, choose_next_step);
    if (c->phase == COPY)
        return log_task_continue(task, copy_next_batches, choose_next_step);
    return swap_group(c);
}

/* ---- on the task's thread: reading the segments, for both phases ---- */

/* Loads the aborted transactions that have records in the segment that is being read. */
static enum err load_aborted(struct clean *c)
{
    struct log *view = c->task.view;

    c->txns.aborted.n = 0;

    const enum err err = log_collect_aborted(view, view->segments[c->segment]->base,
                                             log_segment_end(view, c->segment), &c->txns.aborted);
    clean_txns_sort(&c->txns);
    return err;
}

/* Calls `visit` for the next batches of the segment that is being read, until `visit` fails or about
 * step_bytes are read. At the segment's end, it moves c->segment on to the next segment, and returns
 * E_EOF. */
static enum err visit_next_batches(struct clean *c,
                                   enum err (*visit)(struct clean *c, const struct batch_view *v))
{
    struct segment *s = c->task.view->segments[c->segment];
    struct segment_walk w;
    struct batch_view v;
    const int64_t began = c->seen.size;
    enum err err = E_OK;

    if (began == 0) {
        err = load_aborted(c);
        c->seen = manifest_row_empty(s->base);
    }
    if (!err)
        err = segment_scan_open(&w, s, &c->seen, (size_t)c->step_bytes);
    if (err)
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

/* ---- on the task's thread: the map phase ---- */

/* Adds the keys of a dirty batch to the map, and advances c->map_end. Once the map is full, the segment's
 * other batches are only scanned (rule 4). Returns E_NOMEM if not even one record could be mapped. */
static enum err map_batch(struct clean *c, const struct batch_view *v)
{
    int64_t end = v->last_offset + 1;
    enum err err = E_OK;

    if (v->last_offset < c->range.from || c->is_map_full)
        return E_OK;
    if (!clean_txns_is_aborted(&c->txns, v)) /* an aborted record outdates no other record */
        err = clean_batch_map(&c->map, c->heap, c->rules.codecs, v, c->range.from, CLEAN_RECORD_MAX, &end);
    if (err && err != E_NOMEM)
        return err;
    c->is_map_full = err || end <= v->last_offset;

    /* The mapped range ends inside a batch only if that is its first batch, so that compaction still
     * advances. */
    const bool is_first_batch = c->map_end == c->range.from;
    const bool may_end_here = !c->is_map_full || is_first_batch;
    if (!err && may_end_here)
        c->map_end = end;
    return c->map_end > c->range.from ? E_OK : E_NOMEM;
}

/* One step of the map phase. At the end of a segment, the copy phase begins if the map is full or has all
 * dirty records. */
static enum err map_next_batches(struct log_task *task)
{
    struct clean *c = clean_of(task);
    enum err err = visit_next_batches(c, map_batch);

    if (err != E_EOF)
        return err;
    if (!c->is_map_full) /* the map covers a gap before the next segment too */
        c->map_end = task->view->segments[c->segment]->base;
    if (c->is_map_full || c->map_end >= c->range.upto) {
        c->phase = COPY;
        c->rules.map_end = c->map_end;
        c->segment = 0; /* the new records may outdate records anywhere from the log's start on */
    }
    return E_OK;
}

/* ---- on the task's thread: the copy phase ---- */

/* Chooses the segments from c->segment on that become one, and creates their new segment. */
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
    c->copy_synced = 0;
    c->purges.group_offset = c->purges.awaited_offset = 0;
    return clean_swap_begin(view, view->segments[c->segment]->base, &c->copy);
}

/* Gives the new segment the .txnindex row of `marker`, if that marker has aborted its producer's last batch.
 * The header of that batch stays. But Kafka's compaction would keep the marker only while .txnindex has its
 * row, and without the marker, the transaction would stay open on a new replica. */
static enum err keep_last_aborted_row(struct clean *c, const struct batch_view *marker)
{
    const struct producer *p = producers_get(c->rules.producers, marker->producer_id);

    if (!p)
        return E_OK;

    const struct aborted *a = clean_txns_find_aborted(&c->txns, p->id, producer_last_offset(p));
    if (!a || a->last != marker->last_offset)
        return E_OK;
    return aborted_add(c->copy, a);
}

/* Decides whether the batch `v`, whose purge is due, may lose its tombstones or its marker now. Returns false
 * if the purge has to wait for another copy of the log (clean/purges.h, rule 1). */
static bool admit_purge(struct purges *p, const struct batch_view *v, int64_t now_ms)
{
    const int64_t offset = max(v->last_offset + 1, p->next_offset); /* the purge offset that would result */
    const int64_t horizon_ms = max(v->base_timestamp, 0);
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

/* Appends what compaction keeps of the batch to c->out. */
static enum err copy_batch(struct clean *c, const struct batch_view *v)
{
    const bool obsolete = clean_txns_visit(&c->txns, v);
    const bool purges =
        clean_is_purge_due(&c->rules, v, obsolete) && admit_purge(&c->purges, v, c->rules.now_ms);
    int32_t kept;

    c->rules.no_purges = !purges;

    enum err err = clean_batch(&c->rules, v, obsolete, &c->out, &kept);
    if (!err && !obsolete && v->attributes & BATCH_CONTROL)
        err = keep_last_aborted_row(c, v);
    if (!err) {
        c->progress.records_read += v->count;
        c->progress.records_kept += kept;
    }
    return err;
}

/* Appends the batches in c->out to the new segment, with one write. */
static enum err write_copied_batches(struct clean *c)
{
    const struct slice all = bytes_slice(&c->out);

    if (all.len == 0)
        return E_OK;

    /* segment_append() needs the parsed headers. Each batch has at least BATCH_HEAD bytes, which limits their
     * number. */
    struct batch_view *headers = heap_resize(c->heap, NULL, (all.len / BATCH_HEAD + 1) * sizeof(*headers));
    struct slice rest = all;
    struct batch_view v;
    int n = 0;
    while (!batch_next(&rest, &v))
        headers[n++] = v;
    ASSERT(rest.len == 0);

    const enum err err = segment_append(c->copy, &all, 1, headers, n);
    heap_free(c->heap, headers);
    c->progress.bytes_written += (int64_t)all.len;
    c->out.len = 0;
    if (err || c->copy->size - c->copy_synced < UNSYNCED_BYTES_MAX)
        return err;
    c->copy_synced = c->copy->size;
    return segment_sync(c->copy);
}

/* One step of the copy phase. After the group's last segment, the swap is next. */
static enum err copy_next_batches(struct log_task *task)
{
    struct clean *c = clean_of(task);
    enum err err = E_OK;

    if (!c->copy) /* the previous group of segments is done */
        err = begin_group(c);
    if (!err)
        err = visit_next_batches(c, copy_batch);
    if (err && err != E_EOF)
        return err;
    if (c->segment == c->group_first + c->group_n)
        c->phase = SWAP;
    return write_copied_batches(c);
}

/* ---- the swap ---- */

/* Has the new segment replace the group (clean/swap.h). */
static enum err swap_group(struct clean *c)
{
    c->swap = (struct log_swap){
        .bases = {c->copy->base, log_segment_end(c->task.view, c->group_first + c->group_n - 1)},
        .fresh = &c->copy,
        .fresh_n = 1,
        .switched = mark_compacted,
        .then = on_group_swapped};
    return log_task_swap(&c->task, &c->swap);
}

/* Runs when the log switches to the new segment, so that the same manifest says that the log was compacted,
 * and what was purged. */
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

    c->copy = NULL;                  /* the swap owns that segment, even after an error */
    c->segment = c->group_first + 1; /* the group has become one segment of the view */
    c->phase = c->swap.bases.end >= c->map_end ? DONE : COPY;
    return choose_next_step(task, err);
}

/* ---- the task's end ---- */

/* Has the task free its memory, and then end with `result`. */
static enum err end_compaction(struct clean *c, enum err result)
{
    c->result = result;
    return log_task_continue(&c->task, release, on_released);
}

/* On the task's thread: deletes an unfinished new segment, and frees the map. Freeing a large map takes too
 * long for the log's loop. */
static enum err release(struct log_task *task)
{
    struct clean *c = clean_of(task);

    if (c->copy)
        clean_swap_discard(c->copy);
    clean_map_drop(&c->map);
    return E_OK;
}

/* Ends the task. */
static enum err on_released(struct log_task *task, enum err err)
{
    const struct clean *c = clean_of(task);

    if (c->result)
        return c->result;
    TRACE(task->log->env->io, log_compacted, task->log->name, (long long)c->map_end,
          (long long)c->progress.records_kept, (long long)c->progress.records_read);
    task->log->manifest.compact_from = c->map_end;
    task->log->manifest.dirty = true;
    return E_OK;
}

struct held_purge clean_first_held_purge(const struct clean *c)
{
    return c->purges.first_held;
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
