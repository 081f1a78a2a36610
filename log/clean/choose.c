#include "log/clean/choose.h"
#include "base/check.h"

/* Returns the first dirty offset. A checkpoint outside the log is ignored, and the whole log counts as
 * dirty. */
static int64_t first_dirty_offset(const struct clean_view *v)
{
    return v->checkpoint < v->log_start || v->checkpoint > v->log_end ? v->log_start : v->checkpoint;
}

static int64_t segment_end(const struct clean_view *v, uint32_t i)
{
    return i + 1 < v->n ? v->segments[i + 1].base : v->log_end;
}

/* Returns the base offset of the first segment that must not be compacted yet: it reaches past the last
 * stable offset, has dirty records (from the offset `from` on) that are too young, or is the active
 * segment. */
static int64_t first_uncleanable_offset(const struct clean_view *v, const struct log_config *c, int64_t from,
                                        int64_t now_ms)
{
    for (uint32_t i = 0; i + 1 < v->n; i++) {
        const struct clean_segment *s = &v->segments[i];
        const bool unstable = segment_end(v, i) > v->stable_end;
        const bool young = c->min_compaction_lag_ms > 0 && segment_end(v, i) > from &&
                           s->largest_timestamp > now_ms - c->min_compaction_lag_ms;

        if (unstable || young)
            return s->base;
    }
    return v->segments[v->n - 1].base;
}

/* True if the first record of the dirty segment `s` is older than max.compaction.lag.ms. */
static bool is_overdue(const struct clean_segment *s, const struct log_config *c, int64_t now_ms)
{
    const bool has_lag_limit = c->max_compaction_lag_ms < now_ms; /* the default is INT64_MAX */

    return has_lag_limit && s->first_timestamp > 0 && s->first_timestamp < now_ms - c->max_compaction_lag_ms;
}

struct clean_range clean_range_of(const struct clean_view *v, const struct log_config *c, int64_t now_ms)
{
    ASSERT(v->n > 0);
    struct clean_range r = {.from = first_dirty_offset(v)};
    bool overdue = false;

    r.upto = max(first_uncleanable_offset(v, c, r.from, now_ms), r.from);
    for (uint32_t i = 0; i + 1 < v->n; i++) {
        const struct clean_segment *s = &v->segments[i];

        if (segment_end(v, i) <= r.from) {
            r.clean_bytes += s->bytes;
            continue;
        }
        if (s->base < r.upto && r.from < r.upto)
            r.dirty_bytes += s->bytes;
        overdue |= is_overdue(s, c, now_ms);
    }
    if (r.dirty_bytes > 0) {
        r.ratio = (double)r.dirty_bytes / (double)(r.clean_bytes + r.dirty_bytes);
        r.due = overdue || r.ratio > c->min_cleanable_dirty_ratio;
    }
    return r;
}

uint32_t clean_count_mergeable(const struct clean_view *v, const struct log_config *c, uint32_t first,
                               int64_t upto)
{
    ASSERT(first < v->n && v->segments[first].base < upto);

    int64_t bytes = v->segments[first].bytes;
    int64_t index_bytes = v->segments[first].index_bytes;
    uint32_t n = 1;
    for (uint32_t i = first + 1; i < v->n && v->segments[i].base < upto && n < CLEAN_GROUP_MAX; i++) {
        bytes += v->segments[i].bytes;
        index_bytes += v->segments[i].index_bytes;
        if (bytes > c->segment_bytes || index_bytes > c->segment_index_bytes)
            break;
        if (segment_end(v, i) - 1 - v->segments[first].base >
            INT32_MAX) /* an index stores 31 bits of an offset */
            break;
        n++;
    }
    return n;
}
