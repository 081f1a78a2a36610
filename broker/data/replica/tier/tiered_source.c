/* The bucket, as a source of the records below the local start. This source finds batches in the blocks of
 * the cache (tier/cache.h). A range never spans two runs (uploaded objects), because after a restore a
 * transaction may go on in the next run under another producer id. */
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/tier/cache.h"
#include "broker/data/replica/tier/cache_file.h"

static int64_t tier_start(const struct partition *p)
{
    const struct image_tier *tier = partition_tier(p);

    return tier ? tier->start : INT64_MAX;
}

/* Tells the cache that the range's block is damaged, so that the block is downloaded again. */
static void note_in_cache(const struct partition *p, const struct log_range *range)
{
    range->origin->failed(range->origin, range, E_CORRUPT_MESSAGE);
}

/* Visits the headers of the range's batches. With E_COLD, *cold gets the range, for the pool to load. */
static enum err walk_range(const struct partition *p, const struct log_range *range, log_header_fn visit,
                           void *arg, struct log_range *cold)
{
    const enum err err = cache_file_walk(p->all->heap, range, visit, arg);

    if (err == E_COLD) {
        *cold = *range;
        file_ref(cold->file);
    } else if (err) {
        note_in_cache(p, range);
        return E_KAFKA_STORAGE_ERROR;
    }
    return err;
}

/* Visits the headers of the block's batches, from the batch with `offset` on, or from shortly before that
 * batch. */
static enum err walk_block(const struct partition *p, const struct span_content *block, int64_t offset,
                           log_header_fn visit, void *arg, struct log_range *cold)
{
    const int64_t at = span_position_before(block, offset);
    const struct log_range rest = {.file = block->file,
                                   .origin = tier_cache_origin(block),
                                   .at = at,
                                   .len = (size_t)(block->span.bytes - at)};

    return walk_range(p, &rest, visit, arg, cold);
}

static struct log_range range_of_batch(const struct span_content *block, const struct batch_view *v,
                                       int64_t at)
{
    return (struct log_range){.file = file_ref(block->file),
                              .origin = tier_cache_origin(block),
                              .at = at,
                              .len = v->len,
                              .base_offset = v->base_offset,
                              .first_end = v->last_offset + 1,
                              .first_len = v->len};
}

/* ---- by offset ---- */

/* Looks for the batch with `offset`. The walk leaves that batch's position in `at`, and its header in
 * `head`. */
struct seek {
    int64_t offset, at;
    struct batch_view head;
};

static bool is_before_offset(void *arg, const struct batch_view *head, int64_t at)
{
    struct seek *seek = arg;

    seek->at = at;
    seek->head = *head;
    return head->last_offset < seek->offset;
}

/* Adds the block's aborted transactions that reach `offset` to `out`, for a read_committed consumer. */
static void collect_aborted(const struct span_content *block, int64_t offset, struct aborted_list *out)
{
    each (transaction, block->aborted)
        if (transaction->last >= offset)
            *vector_add(out->heap, out) = *transaction;
    out->rows_read += (uint32_t)block->aborted.n;
}

/* Sets *out to the batches from `offset` on, within one cached block. The range ends with the block, before
 * the batch with limits->up_to, or at the limit of bytes. */
static enum err find_in_tier(const struct partition *p, const struct read_terms *terms, int64_t offset,
                             const struct log_limits *limits, struct log_range *out)
{
    const struct span_content *block;

    if (offset >= limits->up_to)
        return E_OK;
    enum err err = tier_cache_find_block(p, terms, offset, &block);

    if (err)
        return err;

    struct seek first = {.offset = offset};
    struct seek end = {.offset = limits->up_to, .at = block->span.bytes};

    err = walk_block(p, block, offset, is_before_offset, &first, out);
    if (!err && end.offset < block->batches_end)
        err = walk_block(p, block, end.offset, is_before_offset, &end, out);

    const size_t max_bytes = limits->min_one ? max(first.head.len, limits->max_bytes) : limits->max_bytes;

    if (err || end.at <= first.at || max_bytes == 0)
        return err;
    *out = range_of_batch(block, &first.head, first.at);
    out->len = min((size_t)(end.at - first.at), max_bytes);
    if (limits->aborted)
        collect_aborted(block, offset, limits->aborted);
    return E_OK;
}

/* ---- by timestamp ---- */

/* A search has up to two phases. SEARCH_LARGEST, if the largest timestamp is wanted, finds out what that
 * timestamp is. SEARCH_RECORD then finds the first batch that reaches the wanted timestamp. */
struct search {
    struct log_search *state;
    const struct span_content *block;
};

/* Returns true if the search can skip the span without downloading it, because the span's largest timestamp
 * says enough. In SEARCH_LARGEST, that timestamp counts only if all records of the span are among the
 * searched offsets. */
static bool passes_span(void *arg, const struct span *span)
{
    struct log_search *s = arg;

    if (s->phase == SEARCH_RECORD)
        return span->max_timestamp < s->timestamp;
    const bool is_searched_whole =
        span->kind != SPAN_CATALOG && span->first >= s->start && span->end <= s->up_to;

    if (is_searched_whole && span->max_timestamp > s->timestamp) {
        s->timestamp = span->max_timestamp;
        s->largest_from = s->from;
    }
    return span->max_timestamp <= s->timestamp;
}

/* Takes one batch's header into account. Returns false, which ends the walk, if that batch has the wanted
 * record. */
static bool passes_batch(void *arg, const struct batch_view *v, int64_t at)
{
    const struct search *search = arg;
    struct log_search *s = search->state;

    if (v->last_offset < s->from || v->last_offset >= s->up_to)
        return true;
    if (s->phase == SEARCH_RECORD && v->max_timestamp >= s->timestamp) {
        s->batch = range_of_batch(search->block, v, at);
    } else if (s->phase == SEARCH_LARGEST && v->max_timestamp > s->timestamp) {
        s->timestamp = v->max_timestamp;
        s->largest_from = s->from;
    }
    s->from = v->last_offset + 1;
    return !s->batch.file;
}

/* Searches the next block that the search can't skip. Returns E_PENDING afterwards, so that one callback
 * never takes long, and E_EOF if the phase has no block left. */
static enum err search_next_block(const struct partition *p, const struct read_terms *terms,
                                  struct log_search *s)
{
    const int64_t end = min(s->up_to, partition_local_start(p));
    struct search search = {.state = s};

    s->start = tier_start(p);
    s->from = max(s->from, s->start);

    enum err err = tier_cache_search_block(p, terms, &s->from, end, passes_span, s, &search.block);

    if (!err)
        err = walk_block(p, search.block, s->from, passes_batch, &search, &s->cold);
    if (!err && !s->batch.file)
        s->from = search.block->span.end;
    return err ? err : E_PENDING;
}

/* Continues a search by timestamp among the tiered records, as log_search() does in the local log. */
static enum err search_tier(const struct partition *p, const struct read_terms *terms, struct log_search *s)
{
    if (s->batch_failed) {
        note_in_cache(p, &s->batch);
        return E_KAFKA_STORAGE_ERROR;
    }
    if (s->phase == SEARCH_NEW) {
        s->found = (struct log_at){.offset = -1, .timestamp = -1, .leader_epoch = -1};
        s->phase = s->largest ? SEARCH_LARGEST : SEARCH_RECORD;
        if (s->largest)
            s->timestamp = -1;
    }
    if (s->found.offset >= 0)
        return E_OK;
    const enum err err = search_next_block(p, terms, s);

    if (err == E_EOF && s->phase == SEARCH_LARGEST && s->timestamp >= 0) {
        s->phase = SEARCH_RECORD; /* the largest timestamp is known now, but not yet its record */
        s->from = s->largest_from;
        return E_PENDING;
    }
    return err == E_EOF ? E_OK : err;
}

const struct record_source tiered_source = {.start = tier_start,
                                            .find = find_in_tier,
                                            .walk = walk_range,
                                            .search = search_tier,
                                            .note_bad_batch = note_in_cache,
                                            .await = tier_cache_await};
