#include "tools/sql/continuous/tail.h"
#include "base/codec.h"

uint64_t sql_record_hash(const struct sql_record *record)
{
    return (xxh3_64(record->key) * 31 + xxh3_64(record->value)) * 31 + (uint64_t)record->timestamp;
}

static int64_t partition_lag(const struct sql_tail *t, int32_t partition)
{
    int64_t lag = t->ends[partition] - t->positions.v[partition].next_offset;

    return sql_bounds_have_partition(&t->bounds, partition) && lag > 0 ? lag : 0;
}

/* Gives each new partition its first offset. `ends` is older than the other offsets, so no record that arrives meanwhile is skipped. */
static bool add_positions(struct sql_tail *t, struct arena *a, int32_t partitions, const int64_t *ends,
                          struct sql_error *e)
{
    int64_t *starts = arena_alloc(a, (size_t)partitions * sizeof(*starts));
    int64_t time_ms = t->bounds.timestamp_min > 0 ? t->bounds.timestamp_min : SQL_LOG_START;
    bool from_end = t->from_end && t->positions.n == 0;

    if (!from_end &&
        !sql_cluster_find_offsets(t->database->cluster, t->topic, partitions, time_ms, starts, e))
        return false;
    for (int32_t i = t->positions.n; i < partitions; i++) {
        int64_t start = starts[i] > t->bounds.offset.min ? starts[i] : t->bounds.offset.min;

        if (from_end || starts[i] < 0 || start > ends[i])
            start = ends[i];
        if (!sql_bounds_have_partition(&t->bounds, i))
            start = -1;
        *vector_add(t->database->heap, &t->positions) =
            (struct sql_position){.next_offset = start, .last_offset = -1};
    }
    return true;
}

static bool replace_reader(struct sql_tail *t, struct arena *a, struct sql_error *e)
{
    VECTOR(struct sql_range) ranges = {0};

    for (int32_t i = 0; i < t->positions.n; i++) {
        if (sql_bounds_have_partition(&t->bounds, i))
            *vector_add(a, &ranges) = (struct sql_range){i, t->positions.v[i].next_offset, SQL_NO_END};
    }
    struct sql_reader *reader = sql_reader_open(t->database->cluster, t->topic, ranges.v, ranges.n, e);

    if (!reader)
        return false;
    sql_reader_close(t->reader);
    t->reader = reader;
    return true;
}

static bool update_partitions(struct sql_tail *t, struct arena *a, int32_t partitions, struct sql_error *e)
{
    size_t size = (size_t)partitions * sizeof(*t->ends);
    int64_t *ends = arena_alloc(a, size);

    if (!sql_cluster_find_offsets(t->database->cluster, t->topic, partitions, SQL_LAST_STABLE, ends, e))
        return false;
    if (partitions > t->positions.n && !add_positions(t, a, partitions, ends, e))
        return false;
    if (partitions > t->partitions && !replace_reader(t, a, e))
        return false;
    t->partitions = partitions;
    t->ends = memcpy(heap_resize(t->database->heap, t->ends, size), ends, size);
    t->lag = 0;
    for (int32_t i = 0; i < partitions; i++)
        t->lag += partition_lag(t, i);
    return true;
}

bool sql_tail_refresh(struct sql_tail *t, bool find_ends, struct sql_error *e)
{
    int32_t partitions;
    struct arena a;

    if (!sql_cluster_count_partitions(t->database->cluster, t->topic, &partitions, e))
        return false;
    if (partitions == 0)
        return sql_fail(e, "the topic %s %s", t->topic, t->reader ? "has been deleted" : "doesn't exist");
    /* This broker's metadata may be behind. If a partition is really gone, the reader notices it. */
    if (partitions < t->positions.n)
        partitions = t->positions.n;
    if (partitions == t->partitions && !find_ends)
        return true;
    arena_init(&a, t->database->heap, SIZE_MAX);
    bool ok = update_partitions(t, &a, partitions, e);
    arena_drop(&a);
    return ok;
}

int64_t sql_tail_lag(const struct sql_tail *t)
{
    return t->lag;
}

enum sql_read sql_tail_next(struct sql_tail *t, struct sql_record *out, struct sql_record *decoded,
                            struct sql_error *e)
{
    enum sql_read read;

    while ((read = sql_reader_next(t->reader, out, e)) == SQL_READ_RECORD || read == SQL_READ_CAUGHT_UP) {
        struct sql_position *position = &t->positions.v[out->partition];

        *decoded = *out;
        if (read == SQL_READ_RECORD && sql_scan_decode(t->database, t->reader, decoded, e) == SQL_READ_FAILED)
            return SQL_READ_FAILED;
        t->lag -= partition_lag(t, out->partition);
        if (read == SQL_READ_RECORD)
            *position = (struct sql_position){out->offset + 1, out->offset, sql_record_hash(out)};
        else if (out->offset > position->next_offset)
            position->next_offset = out->offset;
        t->lag += partition_lag(t, out->partition);
        if (read == SQL_READ_RECORD)
            return read;
    }
    return read == SQL_READ_END ? SQL_READ_WAIT : read; /* END: no partition is needed yet */
}

void sql_tail_close(struct sql_tail *t)
{
    sql_reader_close(t->reader);
    heap_free(t->database->heap, t->ends);
    vector_drop(t->database->heap, &t->positions);
}
