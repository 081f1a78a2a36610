/* Compacts one log in steps (clean.h). The phases:
 *
 *     SYNC ──► MAP ──map full, or all dirty segments entered──► COPY ──last segment of the group──► swap ──► COPY
 *                                                                └── no segment below map_end is left ──► DONE
 *
 * 1. A position is kept as the base offset of a segment and a position in its file, never as a pointer: any
 *    segment may be deleted between two steps. If the next segment to read was deleted, the cleaning ends.
 * 2. Segments from range.upto on are neither read nor replaced. The active segment is one of them.
 * 3. A record is dropped as outdated only if the map has a later record with the same key. The later one
 *    stays.
 * 4. The later one is on disk, and so is the marker that has committed it. Otherwise a power cut could take both records. */
#include "log/clean.h"
#include "base/check.h"
#include "log/clean_batch.h"
#include "log/clean_map.h"
#include "log/clean_swap.h"
#include "log/clean_txns.h"
#include "log/log_internal.h"

enum phase { SYNC, MAP, COPY, DONE };
enum { RECORD_MAX = 256 << 20 }; /* one record, uncompressed */

enum { STEP_BYTES_MIN = 4096, SHORT_BYTES = 2 * CLEAN_STEP_BYTES };

/* A batch that is too slow to process within a step. The walk has moved past it, and the next step begins with its result. */
struct long_batch {
    struct batch_view view; /* points to a copy of the batch; p is NULL: none */
    struct clean_facts facts;
    enum err err;
};

struct clean {
    struct log *log;
    struct clean_range range;
    struct clean_map map;
    struct clean_rules rules;
    struct clean_txns txns;
    struct clean_progress progress;
    enum phase phase;
    uint32_t truncations; /* the log's truncation count when the compaction began */
    int64_t base;         /* base offset of the segment being read */
    int64_t at;           /* read position in its file */
    int64_t next;         /* offset expected at that position */
    int64_t map_end;      /* the map covers the dirty offsets below this one */
    int64_t group_base;   /* base offset of the group's first segment */
    int64_t group_end;    /* base offset of the segment after the group */
    int64_t step_bytes;
    struct segment *fresh; /* the group's compacted copy; NULL between groups */
    struct bytes out;
    struct heap *heap;
    struct loop *short_on; /* NULL: steps have no time limit */
    struct long_batch long_batch;
};

/* ---- choosing the range ---- */

/* Estimates the size of the index from index.interval.bytes, because counting its rows would need a file descriptor. */
static enum err summarize_segment(struct segment *s, bool times, struct clean_segment *out)
{
    int64_t interval = segment_index_interval(s);
    enum err err = times ? segment_load_timestamps(s) : E_OK;

    *out = (struct clean_segment){
        .base = s->base,
        .bytes = s->size,
        .index_bytes = (s->size / (interval > BATCH_HEAD ? interval : BATCH_HEAD) + 1) * TIME_ROW,
        .first_timestamp = s->first_timestamp,
        .largest_timestamp = s->max_timestamp,
    };
    return err;
}

/* Builds the summary of the log for clean_choose.h. Free it with view_drop(). */
static enum err build_log_view(struct log *log, bool times, struct clean_view *view)
{
    struct clean_segment *v = heap_alloc(log->env->heap, (log->segments_n + 1) * sizeof(*v));
    enum err err = E_OK;

    *view = (struct clean_view){
        .segments = v, .n = log->segments_n, .log_start = log->start, .log_end = log->end};
    for (uint32_t i = 0; i < log->segments_n && !err; i++)
        err = summarize_segment(log->segments[i], times, &v[i]);
    return err;
}

static void view_drop(struct log *log, struct clean_view *view)
{
    heap_free(log->env->heap, (void *)(uintptr_t)view->segments);
}

/* Returns the offset at which compaction must stop. If much of the log is unsynced, that is the synced part, because rule 4 would otherwise
 * need a long sync that blocks the loop. The next checkpoint syncs the rest anyway. */
static int64_t compactable_end(struct log *log, int64_t stable_end)
{
    int64_t settled = log->synced_stable < log->synced ? log->synced_stable : log->synced;

    if (!log_unsynced(log) || !log_has_much_to_sync(log))
        return stable_end;
    return stable_end < settled ? stable_end : settled;
}

enum err clean_find_range(struct log *log, int64_t checkpoint, int64_t stable_end, int64_t now_ms,
                          struct clean_range *out)
{
    struct clean_view view;
    const struct log_config *c = log->config;

    *out = (struct clean_range){.from = log->start, .upto = log->start};
    if (log->segments_n < 2)
        return E_OK;
    enum err err =
        build_log_view(log, c->min_compaction_lag_ms > 0 || c->max_compaction_lag_ms < now_ms, &view);
    view.checkpoint = checkpoint;
    view.stable_end = stable_end;
    if (!err)
        *out = clean_range_of(&view, c, now_ms);
    if (!err && out->due) {
        view.stable_end = compactable_end(log, stable_end);
        *out = clean_range_of(&view, c, now_ms);
    }
    view_drop(log, &view);
    return err ? log_handle_error(log, err, "looking for what to compact") : E_OK;
}

struct clean *clean_new(struct log *log, const struct clean_range *range, uint64_t map_bytes, int64_t now_ms)
{
    struct clean *c = heap_alloc(log->env->heap, sizeof(*c));
    const struct segment *s = log_segment_at(log, range->from);
    uint64_t key[2];

    ASSERT(s && range->from < range->upto && range->upto <= log->end);
    io_random(log->env->io, key, sizeof(key));
    clean_map_open(&c->map, log->env->heap, (uint64_t)(range->upto - range->from), map_bytes, key);
    c->log = log;
    c->heap = log->env->heap;
    c->range = *range;
    c->truncations = log->truncations;
    c->base = s->base;
    c->map_end = range->from;
    c->step_bytes = CLEAN_STEP_BYTES;
    bytes_init(&c->out, log->env->heap);
    clean_txns_init(&c->txns, log->env->heap);
    c->rules = (struct clean_rules){.heap = log->env->heap,
                                    .codecs = log->env->config.codecs,
                                    .map = &c->map,
                                    .producers = &log->producers,
                                    .now_ms = now_ms,
                                    .delete_retention_ms = log->config->delete_retention_ms,
                                    .record_max = RECORD_MAX};
    return c;
}

void clean_set_limits(struct clean *c, double map_load, int64_t step_bytes)
{
    double most = map_load * (double)c->map.n_slots;

    if (most < (double)c->map.n_max)
        c->map.n_max = most < 1 ? 1 : (uint64_t)most;
    c->step_bytes = step_bytes < STEP_BYTES_MIN ? STEP_BYTES_MIN : step_bytes;
}

void clean_use_short_steps(struct clean *c, struct loop *loop)
{
    c->short_on = loop;
}

/* ---- both passes ---- */

/* E_NOMEM: the map is full. The mapped range ends inside a batch only if that is its first batch. */
static enum err add_keys_to_map(struct clean *c, struct codec_cache *codecs, const struct batch_view *v)
{
    int64_t end;
    enum err err = clean_batch_map(&c->map, c->heap, codecs, v, c->range.from, RECORD_MAX, &end);

    if (err)
        return err;
    if (end > v->last_offset || c->map_end == c->range.from)
        c->map_end = end;
    return end > v->last_offset ? E_OK : E_NOMEM;
}

/* Appends the records that compaction keeps to c->out. */
static enum err copy_records(struct clean *c, struct codec_cache *codecs, const struct batch_view *v,
                             struct clean_facts facts)
{
    struct clean_rules rules = c->rules;
    int32_t kept;

    rules.codecs = codecs;
    enum err err = clean_batch(&rules, v, facts, &c->out, &kept);
    if (!err) {
        c->progress.records_read += v->count;
        c->progress.records_kept += kept;
    }
    return err;
}

static enum err process_batch(struct clean *c, struct codec_cache *codecs, const struct batch_view *v,
                              struct clean_facts facts)
{
    return c->phase == MAP ? add_keys_to_map(c, codecs, v) : copy_records(c, codecs, v, facts);
}

/* Processes the batch, or copies it for clean_process_long_batch() if it is too slow for this step. */
static enum err process_or_defer(struct clean *c, const struct batch_view *v, struct clean_facts facts)
{
    enum err err = process_batch(c, c->rules.codecs, v, facts);

    if (err != E_BUSY)
        return err;
    c->long_batch = (struct long_batch){.view = *v, .facts = facts};
    c->long_batch.view.p = heap_copy(c->heap, slice_of(v->p, v->len)).p;
    return E_OK;
}

bool clean_has_long_batch(const struct clean *c)
{
    return c->long_batch.view.p;
}

void clean_process_long_batch(struct clean *c, struct codec_cache *codecs)
{
    struct long_batch *b = &c->long_batch;

    b->err = process_batch(c, codecs, &b->view, b->facts);
    heap_free(c->heap, b->view.p);
    b->view.p = NULL;
}

/* The segment with exactly this base; NULL: it was deleted. */
static struct segment *segment_with_base(const struct clean *c, int64_t base)
{
    struct segment *s = log_segment_at(c->log, base);
    return s && s->base == base ? s : NULL;
}

static int64_t next_segment_base(const struct clean *c, const struct segment *s)
{
    return log_segment_end(c->log, log_segment_number(c->log, s));
}

/* Loads the aborted transactions that have records in this segment. */
static enum err load_aborted(struct clean *c, const struct segment *s)
{
    enum err err;

    c->txns.aborted.n = 0;
    err = log_collect_aborted(c->log, s->base, next_segment_base(c, s), &c->txns.aborted);
    clean_txns_sort(&c->txns);
    return err;
}

/* Calls `each` for the segment's batches from c->at on, until it fails or about step_bytes are read. Returns E_EOF at the segment's end. */
static enum err visit_next_batches(struct clean *c, struct segment *s,
                                   enum err (*each)(struct clean *c, const struct batch_view *v))
{
    struct segment_walk w;
    struct batch_view v;
    int64_t began = c->at;
    enum err err = c->long_batch.err;

    c->long_batch.err = E_OK;
    if (!err && c->at == 0)
        err = load_aborted(c, s);
    if (!err)
        err = segment_walk_open(&w, s, (size_t)c->step_bytes);
    if (err)
        return err;
    if (c->at > 0) {
        w.at = c->at;
        w.next = c->next;
    }
    while (!err && c->at - began < c->step_bytes && !clean_has_long_batch(c)) {
        err = segment_walk_batch(&w, &v);
        if (!err)
            err = each(c, &v);
        else if (err == E_CORRUPT_MESSAGE && segment_walk_skip_damage(&w) == E_OK)
            err = E_CORRUPT_MESSAGE; /* segment_walk_skip_damage() has logged the damage */
        if (!err) {
            c->at = w.at;
            c->next = w.next;
        }
    }
    segment_walk_close(&w);
    c->progress.bytes_read += c->at - began;
    return err;
}

/* ---- first pass ---- */

static enum err sync_before_mapping(struct clean *c)
{
    c->phase = MAP;
    return log_sync(&c->log, 1, LOG_SYNC_DATA);
}

static void begin_copy_phase(struct clean *c)
{
    c->phase = COPY;
    c->rules.map_end = c->map_end;
    c->base = c->log->segments[0]->base;
    c->at = 0;
}

static enum err map_batch(struct clean *c, const struct batch_view *v)
{
    if (v->last_offset < c->range.from)
        return E_OK;
    if (!clean_txns_is_aborted(&c->txns, v))
        return process_or_defer(c, v, (struct clean_facts){0});
    c->map_end = v->last_offset + 1;
    return E_OK;
}

static enum err map_next_batches(struct clean *c)
{
    struct segment *s = segment_with_base(c, c->base);

    if (!s)
        return E_CANCELED;
    enum err err = visit_next_batches(c, s, map_batch);
    if (err == E_NOMEM && c->map_end > c->range.from) {
        begin_copy_phase(c);
        return E_OK;
    }
    if (err != E_EOF)
        return err;
    c->base = next_segment_base(c, s);
    c->at = 0;
    c->map_end = c->base;
    if (c->base >= c->range.upto)
        begin_copy_phase(c);
    return E_OK;
}

/* ---- second pass ---- */

static enum err begin_output_segment(struct clean *c)
{
    struct clean_view view;
    enum err err = build_log_view(c->log, false, &view);
    uint32_t first = log_segment_number(c->log, segment_with_base(c, c->base));

    if (!err)
        err = clean_swap_begin(c->log, c->base, &c->fresh);
    if (!err) {
        uint32_t n = clean_count_mergeable(&view, c->log->config, first, c->map_end);
        c->group_base = c->base;
        c->group_end = c->rules.upto = log_segment_end(c->log, first + n - 1);
        c->progress.segments_before += n;
        c->progress.segments_after++;
    }
    view_drop(c->log, &view);
    return err;
}

static enum err copy_batch(struct clean *c, const struct batch_view *v)
{
    struct clean_facts facts = {.obsolete = clean_txns_visit(&c->txns, v),
                                .header_stays = clean_must_keep_header(&c->rules, v)};

    return process_or_defer(c, v, facts);
}

static enum err flush_output_batches(struct clean *c)
{
    struct slice rest = bytes_slice(&c->out), all = rest;
    struct segment_batch *v;
    struct batch_view b;
    int n = 0;

    if (all.len == 0)
        return E_OK;
    v = heap_alloc(c->log->env->heap, (all.len / BATCH_HEAD + 1) * sizeof(*v));
    while (!batch_next(&rest, &b))
        v[n++] = (struct segment_batch){.base_offset = b.base_offset,
                                        .last_offset = b.last_offset,
                                        .max_timestamp = b.max_timestamp,
                                        .len = b.len};
    ASSERT(rest.len == 0);
    enum err err = segment_append(c->fresh, &all, 1, v, n);
    heap_free(c->log->env->heap, v);
    c->progress.bytes_written += (int64_t)all.len;
    c->out.len = 0;
    return err;
}

static enum err swap_in_output_segment(struct clean *c, int64_t now_ms)
{
    struct segment *first = segment_with_base(c, c->group_base), *after = segment_with_base(c, c->group_end);

    if (!first || !after)
        return E_CANCELED;
    uint32_t at = log_segment_number(c->log, first);
    struct segment *fresh = c->fresh;
    c->fresh = NULL; /* clean_swap() takes ownership */
    return clean_swap(c->log, at, log_segment_number(c->log, after) - at, fresh, now_ms);
}

static enum err copy_next_batches(struct clean *c, int64_t now_ms)
{
    struct segment *s = segment_with_base(c, c->base);
    enum err err = E_OK;

    if (!s)
        return E_CANCELED;
    if (!c->fresh)
        err = begin_output_segment(c);
    if (!err)
        err = visit_next_batches(c, s, copy_batch);
    if (err && err != E_EOF)
        return err;
    enum err appended = flush_output_batches(c);
    if (appended || err != E_EOF)
        return appended;
    c->base = next_segment_base(c, s);
    c->at = 0;
    if (c->base >= c->group_end)
        err = swap_in_output_segment(c, now_ms);
    else
        err = E_OK;
    if (!err && c->base >= c->map_end)
        c->phase = DONE;
    return err;
}

/* Returns errors that concern only this compaction unchanged. Passes disk errors to log_handle_error(). */
static enum err handle_step_error(struct clean *c, enum err err)
{
    switch (err) {
    case E_CANCELED:
    case E_NOMEM:
        return err;
    default:
        return log_handle_error(c->log, err, "compacting");
    }
}

enum err clean_step(struct clean *c, int64_t now_ms)
{
    enum err err;

    if (c->phase == DONE)
        return E_OK;
    if (c->log->dir->offline)
        return E_KAFKA_STORAGE_ERROR;
    ASSERT(!clean_has_long_batch(c));
    if (c->short_on)
        codec_short_begin(c->rules.codecs, c->short_on, SHORT_BYTES);
    if (c->truncations != c->log->truncations)
        err = E_CANCELED;
    else
        err = c->phase == SYNC  ? sync_before_mapping(c)
              : c->phase == MAP ? map_next_batches(c)
                                : copy_next_batches(c, now_ms);
    if (c->short_on)
        codec_short_end(c->rules.codecs);
    if (err)
        return handle_step_error(c, err);
    if (c->phase != DONE)
        return E_BUSY;
    TRACE(c->log->env->io, log_compacted, c->log->name, (long long)c->map_end,
          (long long)c->progress.records_kept, (long long)c->progress.records_read);
    return E_OK;
}

int64_t clean_reached_offset(const struct clean *c)
{
    return c->map_end;
}

const struct clean_progress *clean_progress(const struct clean *c)
{
    return &c->progress;
}

void clean_leave_log(struct clean *c)
{
    if (c->fresh)
        (void)!clean_swap_discard(c->fresh); /* if this fails, the next startup deletes the .cleaned files */
    c->fresh = NULL;
    c->log = NULL;
}

void clean_drop(struct clean *c)
{
    clean_leave_log(c);
    clean_map_drop(&c->map);
    bytes_drop(&c->out);
    clean_txns_drop(&c->txns);
    heap_free(c->heap, c->long_batch.view.p);
    heap_free(c->heap, c);
}
