#include "sql/once/topic.h"

bool once_ranges_find(struct sql_cluster *c, struct arena *a, const char *topic, struct once_ranges *out,
                      struct sql_error *e)
{
    int32_t n;

    if (!sql_cluster_count_needed_partitions(c, topic, &n, e))
        return false;
    if (n == 0)
        return sql_fail(e, "there is no topic %s", topic);

    int64_t *starts = arena_array(a, int64_t, 2 * (size_t)n);
    int64_t *ends = starts + n;
    if (!sql_cluster_find_offsets(c, topic, n, SQL_LAST_STABLE, ends, e) ||
        !sql_cluster_find_offsets(c, topic, n, SQL_LOG_START, starts, e))
        return false;
    *out = (struct once_ranges){arena_array(a, *out->v, n), n};
    for (int32_t i = 0; i < n; i++)
        out->v[i] = (struct sql_range){i, max(0, starts[i]), max(0, max(starts[i], ends[i]))};
    return true;
}

struct once_ranges once_ranges_copy(struct arena *a, const struct once_ranges *ranges)
{
    size_t size = (size_t)ranges->n * sizeof(*ranges->v);

    return (struct once_ranges){memcpy(arena_alloc(a, size), ranges->v, size), ranges->n};
}

int64_t once_ranges_size(const struct once_ranges *ranges)
{
    int64_t size = 0;

    each (range, *ranges)
        size += min(range->end - range->start, INT64_MAX - size);
    return size;
}

enum once_decoded once_decode(struct sql_decoder *d, const struct sql_source *source,
                              const struct sql_record *record, struct arena *a, struct sql_value *row,
                              struct sql_error *e)
{
    bool is_tombstone;

    if (source->is_table && !record->key.p)
        sql_fail(e, "a row of a table needs a key");
    else if (sql_decode(d, record, a, row, &is_tombstone, e))
        return is_tombstone && !source->shows_tombstones ? ONCE_TOMBSTONE : ONCE_ROW;
    if (e->retriable || e->interrupted)
        return ONCE_FAILED;
    sql_fail(e, "offset %lld of partition %d: %s", (long long)record->offset, record->partition,
             arena_str(a, SLICE(e->message)));
    return ONCE_MISFIT;
}

bool once_count_loss(struct once_losses *losses, enum once_decoded decoded, const struct sql_decoder *d,
                     const struct sql_record *record, const struct sql_error *why)
{
    if (decoded == ONCE_MISFIT)
        once_count_misfit(&losses->skipped, why);
    if (decoded != ONCE_ROW)
        return decoded == ONCE_MISFIT;
    const struct sql_unknown_field unknown = sql_decoder_unknown_field(d);

    if (unknown.place && losses->incomplete.count++ == 0)
        sql_fail(&losses->incomplete.first, "offset %lld of partition %d: the field %s in %s",
                 (long long)record->offset, record->partition, unknown.name, unknown.place);
    return unknown.place;
}
