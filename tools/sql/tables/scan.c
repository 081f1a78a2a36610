#include "tools/sql/tables/scan.h"
#include "tools/sql/tables/schema.h"
#include <math.h>
#include <sys/param.h>

enum {
    WAIT_MS = 50,
    RECORDS_PER_TICK = 64,
    SKIPPED_WORDS = sizeof(SQL_NO_BOUNDS.skipped) / sizeof(uint64_t)
};

/* ---- bounds ---- */

/* Rounds a number down and up. False: the value is no number, or is too large for that. */
static bool round_number(sqlite3_value *value, int64_t *down, int64_t *up)
{
    if (sqlite3_value_type(value) != SQLITE_INTEGER && sqlite3_value_type(value) != SQLITE_FLOAT)
        return false;
    double number = sqlite3_value_double(value);
    if (fabs(number) >= 0x1p53)
        return false;
    *down = (int64_t)floor(number);
    *up = (int64_t)ceil(number);
    return true;
}

static struct sql_interval intersect(struct sql_interval a, struct sql_interval b)
{
    return (struct sql_interval){MAX(a.min, b.min), MIN(a.max, b.max)};
}

static void limit_column(struct sql_bounds *b, int column, struct sql_interval limits)
{
    if (column == SQL_COLUMN_PARTITION)
        b->partition = intersect(b->partition, limits);
    else if (column == SQL_COLUMN_OFFSET)
        b->offset = intersect(b->offset, limits);
    else if (column == SQL_COLUMN_TIMESTAMP)
        b->timestamp_min = MAX(b->timestamp_min, limits.min);
}

void sql_bounds_add(struct sql_bounds *b, int column, int op, sqlite3_value *value)
{
    struct sql_interval limits = {0, INT64_MAX};
    int64_t down, up;

    if (!round_number(value, &down, &up))
        return;
    if (op == SQLITE_INDEX_CONSTRAINT_EQ || op == SQLITE_INDEX_CONSTRAINT_IS)
        limits = (struct sql_interval){up, down};
    else if (op == SQLITE_INDEX_CONSTRAINT_GE)
        limits.min = up;
    else if (op == SQLITE_INDEX_CONSTRAINT_GT)
        limits.min = down + 1;
    else if (op == SQLITE_INDEX_CONSTRAINT_LE)
        limits.max = down;
    else if (op == SQLITE_INDEX_CONSTRAINT_LT)
        limits.max = up - 1;
    limit_column(b, column, limits);
}

void sql_bounds_add_list(struct sql_bounds *b, int column, sqlite3_value *list)
{
    struct sql_interval limits = {INT64_MAX, -1};
    uint64_t named[SKIPPED_WORDS] = {0};
    sqlite3_value *value;
    int64_t down, up;

    for (int rc = sqlite3_vtab_in_first(list, &value); rc != SQLITE_DONE;
         rc = sqlite3_vtab_in_next(list, &value)) {
        if (rc != SQLITE_OK || !round_number(value, &down, &up))
            return;
        limits = (struct sql_interval){MIN(limits.min, up), MAX(limits.max, down)};
        if (down >= 0 && down / 64 < SKIPPED_WORDS)
            named[down / 64] |= 1ull << down % 64;
    }
    limit_column(b, column, limits);
    for (int i = 0; column == SQL_COLUMN_PARTITION && i < SKIPPED_WORDS; i++)
        b->skipped[i] |= ~named[i];
}

bool sql_bounds_contain(const struct sql_bounds *outer, const struct sql_bounds *inner)
{
    for (int i = 0; i < SKIPPED_WORDS; i++)
        if (outer->skipped[i] & ~inner->skipped[i])
            return false;
    return outer->partition.min <= inner->partition.min && outer->partition.max >= inner->partition.max &&
           outer->offset.min <= inner->offset.min && outer->offset.max >= inner->offset.max &&
           outer->timestamp_min <= inner->timestamp_min;
}

bool sql_bounds_have_partition(const struct sql_bounds *b, int32_t partition)
{
    bool is_skipped = partition / 64 < SKIPPED_WORDS && b->skipped[partition / 64] >> partition % 64 & 1;

    return !is_skipped && partition >= b->partition.min && partition <= b->partition.max;
}

/* ---- ranges ---- */

bool sql_ranges_find(struct sql_database *d, const char *topic, struct sql_ranges *out, struct sql_error *e)
{
    int32_t n;

    if (!sql_cluster_count_partitions(d->cluster, topic, &n, e))
        return false;
    if (n == 0)
        return sql_fail(e, "there is no topic %s", topic);

    int64_t *starts = heap_alloc(d->heap, 2 * (size_t)n * sizeof(*starts)), *ends = starts + n;
    bool ok = sql_cluster_find_offsets(d->cluster, topic, n, SQL_LAST_STABLE, ends, e) &&
              sql_cluster_find_offsets(d->cluster, topic, n, SQL_LOG_START, starts, e);
    *out = (struct sql_ranges){topic, arena_alloc(&d->arena, (size_t)n * sizeof(*out->v)), n};
    for (int32_t i = 0; ok && i < n; i++)
        out->v[i] = (struct sql_range){i, MAX(0, starts[i]), MAX(0, MAX(starts[i], ends[i]))};
    heap_free(d->heap, starts);
    return ok;
}

bool sql_ranges_narrow(struct sql_database *d, struct sql_ranges *ranges, const struct sql_bounds *bounds,
                       struct sql_error *e)
{
    int64_t *by_time = heap_alloc(d->heap, (size_t)ranges->n * sizeof(*by_time));
    bool ok = bounds->timestamp_min == 0 || sql_cluster_find_offsets(d->cluster, ranges->topic, ranges->n,
                                                                     bounds->timestamp_min, by_time, e);

    for (int32_t i = 0; ok && i < ranges->n; i++) {
        struct sql_range *r = &ranges->v[i];

        if (by_time[i] < 0 || !sql_bounds_have_partition(bounds, i))
            r->start = r->end;
        r->start = MIN(r->end, MAX(r->start, MAX(by_time[i], bounds->offset.min)));
        if (bounds->offset.max < r->end)
            r->end = MAX(r->start, bounds->offset.max + 1);
    }
    heap_free(d->heap, by_time);
    return ok;
}

struct sql_ranges sql_ranges_copy(struct sql_database *d, const struct sql_ranges *ranges)
{
    size_t size = (size_t)ranges->n * sizeof(*ranges->v);

    return (struct sql_ranges){ranges->topic, memcpy(arena_alloc(&d->arena, size), ranges->v, size),
                               ranges->n};
}

static int64_t add_saturating(int64_t a, int64_t b)
{
    return a + MIN(b, INT64_MAX - a);
}

int64_t sql_ranges_size(const struct sql_ranges *ranges)
{
    int64_t size = 0;

    for (int32_t i = 0; i < ranges->n; i++)
        size = add_saturating(size, ranges->v[i].end - ranges->v[i].start);
    return size;
}

/* ---- reading ---- */

bool sql_scan_open(struct sql_database *d, const struct sql_ranges *ranges, struct sql_reader **out,
                   struct sql_error *e)
{
    int64_t size = sql_ranges_size(ranges);

    d->progress.total = add_saturating(d->progress.total, size);
    *out = size > 0 ? sql_reader_open(d->cluster, ranges->topic, ranges->v, ranges->n, e) : NULL;
    return size == 0 || *out;
}

enum sql_read sql_scan_decode(struct sql_database *d, struct sql_reader *reader, struct sql_record *record,
                              struct sql_error *e)
{
    struct sql_error why;

    if (d->is_raw || sql_reader_decode(reader, record, &why))
        return SQL_READ_RECORD;
    if (why.retriable && d->needs_registry) {
        *e = why;
        return SQL_READ_FAILED;
    }
    if (!d->undecoded.message[0])
        d->undecoded = why;
    return SQL_READ_RECORD;
}

enum sql_read sql_scan_next(struct sql_database *d, struct sql_reader *reader, struct sql_record *out,
                            struct sql_error *e)
{
    for (;;) {
        enum sql_read read = reader ? sql_reader_next(reader, out, e) : SQL_READ_END;

        if (read == SQL_READ_END || read == SQL_READ_FAILED)
            return read;
        if ((read != SQL_READ_RECORD || ++d->progress.records % RECORDS_PER_TICK == 0) &&
            !sql_database_tick(d)) {
            sql_fail_interrupted(e);
            return SQL_READ_FAILED;
        }
        if (read == SQL_READ_RECORD)
            return sql_scan_decode(d, reader, out, e);
        sql_cluster_wait(d->cluster, WAIT_MS);
    }
}
