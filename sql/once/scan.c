#include "sql/once/scan.h"
#include "base/check.h"
#include "sql/once/bounds.h"
#include "sql/once/cache.h"
#include "sql/once/latest.h"
#include "sql/once/topic.h"
#include <stdlib.h>

enum {
    WAIT_MS = 50,
    RECORDS_PER_TICK = 256,
    KEYS_MAX = 10000,        /* If a condition allows more keys, the scan reads the whole table. */
    KEY_BYTES_MAX = 4 << 20, /* of all keys that a scan looks up */
    FIRST_SLICE_RECORDS = 128,
    SLICE_GROWTH = 8,
    GROWING_SLICE_BYTES_MAX = 4 << 20, /* After a slice of this size, the next slice is no wider. */
    RECORD_OVERHEAD_BYTES = 32,        /* counts towards a slice's size, so that empty records count too */
};

/* A topic that the query reads, with all scans of that topic. */
struct once_topic {
    const char *name;
    VECTOR(struct scan *) scans;
    bool is_stored;
    struct once_losses losses;
};

struct scan {
    struct once_step step;
    const struct sql_source *source;
    struct once_topic *topic;
    struct once_bounds *bounds;        /* for each slot */
    struct once_bounds *pseudo_bounds; /* the part of `bounds` for the pseudo columns */
    const struct sql_demand *demands;  /* for each column */
    struct once_slots needed;
    bool has_keys;
    VECTOR(struct slice) keys; /* with `has_keys`: the only keys of the table that are wanted, sorted */

    struct once_ranges ranges;
    struct sql_decoder *decoder;
    struct sql_reader *reader;

    /* For a scan that reads its topic in slices. */
    struct once_ranges unread;
    bool is_descending;
    int64_t slice_width;
    size_t slice_bytes;

    /* For a scan whose rows are stored in SQLite first. */
    struct once_latest latest;
    sqlite3_stmt *insert, *rows;

    /* For a scan that looks up its keys in the server's local copy of a table. */
    struct once_copy *copy;
    int next_key;
    struct slice last_key; /* of the search that is under way */
};

/* Returns true if the scan passes its rows on as it reads them. A table must be stored, to find each key's
 * latest row, and so must a topic that several scans share. */
static bool is_streamed(const struct scan *s)
{
    return !s->source->is_table && s->topic->scans.n == 1;
}

static struct sql_value *row_of(const struct scan *s)
{
    return &s->step.query->row[s->step.slots.v[0]];
}

/* ---- planning ---- */

struct once_step *once_scan_new(struct once_query *q, const struct sql_source *source, const char *qualifier,
                                struct sql_scope *scope)
{
    struct scan *s = once_step_new(q, &once_scan, NULL);
    const int first_slot = q->slots.n;
    const int first_column = scope->columns.n;

    s->source = source;
    s->bounds = arena_array(q->arena, *s->bounds, sql_source_slots(source));
    s->pseudo_bounds = s->bounds + source->columns.n;
    for (int i = 0; i < sql_source_slots(source); i++) {
        int pseudo = i - source->columns.n;

        if (pseudo < 0) {
            once_slot_new(q, &s->step, source->columns.v[i].field.type);
            q->slots.v[first_slot + i].is_key = source->columns.v[i].part == SQL_IN_KEY;
        } else {
            once_slot_new(q, &s->step, sql_type_of(SQL_BIGINT));
            q->slots.v[first_slot + i].is_key = pseudo == SQL_WINDOWSTART || pseudo == SQL_WINDOWEND;
        }
        s->bounds[i] = ONCE_NO_BOUNDS;
    }
    s->demands = sql_source_add_to_scope(source, qualifier, first_slot, scope);
    /* Not all pseudo columns are BIGINT. The scope knows their types. */
    for (int i = first_column; i < scope->columns.n; i++) {
        const struct sql_scope_column *column = &scope->columns.v[i];

        q->slots.v[column->slot].type = column->field.type;
    }
    return &s->step;
}

int once_scan_slot(const struct once_step *s, enum sql_pseudo_column column)
{
    return s->slots.v[s->slots.n - SQL_PSEUDO_COLUMNS + (int)column];
}

/* A stream is narrowed by the positions of its records. A table is narrowed only by its key, because skipping
 * a key's latest record for any other reason would bring back an older row. */
void once_scan_narrow(struct once_step *step, const struct sql_scope *scope, const struct sql_node *condition)
{
    struct scan *s = (struct scan *)step;

    for (int i = 0; i < step->slots.n; i++) {
        const int slot = step->slots.v[i];
        const int pseudo = i - s->source->columns.n;
        bool is_position = pseudo == SQL_ROWPARTITION || pseudo == SQL_ROWOFFSET ||
                           (pseudo == SQL_ROWTIME && !s->source->timestamp_column);

        if (s->source->is_table ? step->query->slots.v[slot].is_key : is_position)
            once_bounds_narrow(&s->bounds[i], slot, scope, condition);
    }
}

static int compare_keys(const void *x, const void *y)
{
    return slice_cmp(*(const struct slice *)x, *(const struct slice *)y);
}

/* Fills s->keys with each combination of the values that the conditions allow for the key's columns. Returns
 * false if a column's values aren't listed, or if there are too many keys. */
static bool list_keys(struct scan *s)
{
    struct arena *a = s->step.query->arena;
    VECTOR(const struct once_bounds *) columns = {0};
    size_t used = a->used;
    int64_t n = 1;

    for (int i = 0; i < s->source->columns.n; i++) {
        if (s->source->columns.v[i].part != SQL_IN_KEY)
            continue;
        *vector_add(a, &columns) = &s->bounds[i];
        n *= s->bounds[i].list.n;
        if (!s->bounds[i].has_list || n > KEYS_MAX)
            return false;
    }
    for (int combination = 0; combination < n; combination++) {
        s->step.key.len = 0;
        /* The combination's number has one digit for each column, in the base of that column's number of
         * values. */
        int rest = combination;
        each_value (column, columns) {
            sql_value_pack(&s->step.key, &column->list.v[rest % column->list.n]);
            rest /= column->list.n;
        }
        *vector_add(a, &s->keys) = arena_copy(a, bytes_slice(&s->step.key));
        if (a->used - used > KEY_BYTES_MAX)
            return false;
    }
    if (n > 1)
        qsort(s->keys.v, (size_t)n, sizeof(*s->keys.v), compare_keys);
    return columns.n > 0;
}

/* Ends the scan's planning: lists the needed slots and the wanted keys, and joins the other scans of the same
 * topic. */
static void complete_scan(struct once_step *step)
{
    struct scan *s = (struct scan *)step;
    struct once_query *q = step->query;

    each_value (slot, step->slots)
        if (q->slots.v[slot].is_needed)
            *vector_add(q->arena, &s->needed) = slot;
    s->has_keys = s->source->is_table && !s->source->is_undeclared && list_keys(s);
    each_value (topic, q->topics)
        if (strcmp(topic->name, s->source->topic) == 0)
            s->topic = topic;
    if (!s->topic) {
        s->topic = *vector_add(q->arena, &q->topics) = arena_alloc(q->arena, sizeof(*s->topic));
        s->topic->name = s->source->topic;
    }
    *vector_add(q->arena, &s->topic->scans) = s;
}

static void describe_scan(const struct once_step *step, struct bytes *out)
{
    const struct scan *s = (const struct scan *)step;
    const struct once_bounds *b = s->pseudo_bounds;

    bytes_printf(out, " the %s %s%s", s->source->is_table ? "table" : "stream", s->source->name,
                 s->has_keys ? ", by key" : "");
    for (int i = SQL_ROWPARTITION; i <= SQL_ROWOFFSET; i++)
        if (b[i].min > 0 || b[i].max < INT64_MAX)
            bytes_printf(out, ", only some %s", i == SQL_ROWOFFSET ? "offsets" : "partitions");
    if (b[SQL_ROWTIME].min > 0)
        bytes_printf(out, ", from a time on");
}

/* ---- the records that a query sees ---- */

static bool allows(const struct once_bounds *b, int64_t number)
{
    bool is_listed = !b->has_list;

    for (int i = 0; !is_listed && i < b->list.n; i++)
        is_listed = b->list.v[i].integer == number;
    return is_listed && number >= b->min && number <= b->max;
}

/* Narrows the scan's ranges by the conditions on ROWPARTITION, ROWOFFSET and ROWTIME. Only the lower bound of
 * ROWTIME helps: timestamps aren't ordered, so an early one may come at any later offset. */
static bool narrow_ranges(struct scan *s, struct sql_error *e)
{
    struct once_query *q = s->step.query;
    const struct once_bounds *offset = &s->pseudo_bounds[SQL_ROWOFFSET];
    const int64_t time = s->pseudo_bounds[SQL_ROWTIME].min;
    /* For each partition, the first offset at that time or later; negative if there is none. */
    int64_t *by_time = arena_array(q->arena, *by_time, s->ranges.n);

    if (time > 0 && !sql_cluster_find_offsets(q->o->cluster, s->topic->name, s->ranges.n, time, by_time, e))
        return false;
    for (int32_t i = 0; i < s->ranges.n; i++) {
        struct sql_range *r = &s->ranges.v[i];

        if (by_time[i] < 0 || !allows(&s->pseudo_bounds[SQL_ROWPARTITION], i))
            r->start = r->end;
        r->start = min(r->end, max(r->start, max(by_time[i], offset->min)));
        if (offset->max < r->end)
            r->end = max(r->start, offset->max + 1);
    }
    return true;
}

/* Creates a decoder for the needed columns. For a declared table it decodes all columns, so that each query
 * and the server's copy skip the same records, and agree on which row is the latest. Returns true if the
 * query's result can lack fields that a record has. */
static bool create_decoder(struct scan *s)
{
    struct once_query *q = s->step.query;
    bool *is_used = arena_alloc(q->arena, (size_t)s->step.slots.n);
    int n_checked = s->source->is_table && !s->source->is_undeclared
                        ? s->source->columns.n + ONCE_COPIED_PSEUDO_COLUMNS
                        : 0;

    for (int i = 0; i < s->step.slots.n; i++)
        is_used[i] = i < n_checked || q->slots.v[s->step.slots.v[i]].is_needed;
    s->decoder = sql_decoder_new(q->o->heap, q->o->cluster, s->source, is_used);
    return sql_decoder_watch(s->decoder, s->demands);
}

/* Returns for each partition the smallest range that covers the ranges of all scans of the topic. */
static struct once_ranges cover_scans(struct arena *a, const struct once_topic *t)
{
    struct once_ranges all = once_ranges_copy(a, &t->scans.v[0]->ranges);

    for (int i = 1; i < t->scans.n; i++) {
        for (int32_t p = 0; p < all.n; p++) {
            struct sql_range one = t->scans.v[i]->ranges.v[p], *r = &all.v[p];

            if (r->start == r->end)
                *r = one;
            else if (one.start < one.end)
                *r = (struct sql_range){p, min(r->start, one.start), max(r->end, one.end)};
        }
    }
    return all;
}

/* Fixes the offsets that each scan of the topic will read, and adds them to the total of the query's
 * progress. */
static bool begin_topic(struct once_query *q, struct once_topic *t, struct sql_error *e)
{
    struct once_ranges all;

    if (!once_ranges_find(q->o->cluster, q->arena, t->name, &all, e))
        return false;
    each_value (scan, t->scans) {
        scan->ranges = once_ranges_copy(q->arena, &all);
        if (!narrow_ranges(scan, e))
            return false;
        create_decoder(scan);
    }
    all = cover_scans(q->arena, t);
    q->progress.total += min(once_ranges_size(&all), INT64_MAX - q->progress.total);
    return true;
}

/* Returns true if the server's local copy of a table serves the query. That needs a single scan, which looks
 * up keys and uses no pseudo column that the copy lacks. */
static bool begin_from_cache(struct once_query *q)
{
    if (!q->o->cache || q->topics.n != 1 || q->topics.v[0]->scans.n != 1)
        return false;
    struct scan *s = q->topics.v[0]->scans.v[0];
    int n_copied = s->source->columns.n + ONCE_COPIED_PSEUDO_COLUMNS;
    if (!s->has_keys || s->needed.v[s->needed.n - 1] >= s->step.slots.v[n_copied])
        return false;
    s->copy = once_copy_acquire(q, s->source, &s->topic->losses);
    if (!s->copy)
        return false;
    s->needed = (struct once_slots){.v = s->step.slots.v, .n = n_copied};
    /* The copy counts the records with unknown fields for all queries, but this query may lack no field. */
    if (s->topic->losses.incomplete.count > 0 && !create_decoder(s))
        s->topic->losses.incomplete.count = 0;
    return true;
}

bool once_scans_begin(struct once_query *q)
{
    struct sql_error e;

    if (begin_from_cache(q))
        return true;
    if (q->topics.n > 0 && q->o->before_scan && once_goes_on(q) && !q->o->before_scan(q->o->user, &e))
        return once_database_fail(&q->database, &e);
    for (int i = 0; once_tick(q) && i < q->topics.n; i++)
        if (!begin_topic(q, q->topics.v[i], &e))
            return once_database_fail(&q->database, &e);
    return !q->database.has_failed;
}

/* Tells the user about the topic's records that were skipped, and about those with fields that have no
 * column. */
static void report_losses(struct once_query *q, const struct once_topic *t)
{
    const struct once_misfits *skipped = &t->losses.skipped, *incomplete = &t->losses.incomplete;
    struct sql_output *output = q->o->output;

    if (skipped->count > 0)
        output->notice(output,
                       arena_printf(q->arena, "%lld record%s of %s didn't fit and %s at %s",
                                    (long long)skipped->count, skipped->count == 1 ? "" : "s", t->name,
                                    skipped->count == 1 ? "was skipped," : "were skipped, the first",
                                    skipped->first.message));
    if (incomplete->count == 0)
        return;
    const char *text = arena_printf(
        q->arena, "%lld record%s of %s had fields that the result lacks,%s at %s; " SQL_UNKNOWN_FIELD_ADVICE,
        (long long)incomplete->count, incomplete->count == 1 ? "" : "s", t->name,
        incomplete->count == 1 ? "" : " the first", incomplete->first.message);

    /* A declared source gets only a hint: the result has all columns that DESCRIBE shows, and ksqlDB's
     * clients expect no more. */
    if (t->scans.v[0]->source->is_undeclared)
        output->notice(output, text);
    else
        sql_output_hint(output, text);
}

void once_scans_end(struct once_query *q)
{
    each_value (t, q->topics) {
        each_value (scan, t->scans) {
            sql_decoder_drop(scan->decoder);
            once_copy_release(scan->copy);
        }
        report_losses(q, t);
    }
}

/* ---- reading ---- */

static void open_reader(struct scan *s, const struct once_ranges *ranges)
{
    struct once_query *q = s->step.query;
    struct sql_error e;

    if (once_ranges_size(ranges) <= 0)
        return;
    s->reader = sql_reader_open(q->o->cluster, s->topic->name, ranges->v, ranges->n, &e);
    if (!s->reader)
        once_database_fail(&q->database, &e);
}

static void stop_scan(struct once_step *step)
{
    struct scan *s = (struct scan *)step;

    sql_reader_close(s->reader);
    s->reader = NULL;
}

/* Waits for the reader's next record. Returns false at the end of the ranges, or if the query is interrupted
 * or has failed. */
static bool read_record(struct scan *s, struct sql_record *out)
{
    struct once_query *q = s->step.query;
    struct sql_error e;

    while (s->reader && !q->database.has_failed) {
        enum sql_read read = sql_reader_next(s->reader, out, &e);

        if (read == SQL_READ_RECORD)
            return ++q->progress.records % RECORDS_PER_TICK != 0 || once_tick(q);
        if (read == SQL_READ_FAILED)
            once_database_fail(&q->database, &e);
        else if (read == SQL_READ_END)
            stop_scan(&s->step);
        else if (once_tick(q))
            sql_cluster_wait(q->o->cluster, WAIT_MS);
    }
    return false;
}

/* Decodes the record into the scan's slots. All scans that see this record share *is_counted, so that a
 * record which doesn't fit is counted only once. */
static enum once_decoded decode_record(struct scan *s, const struct sql_record *record, bool *is_counted)
{
    struct sql_error e;

    if (s->step.values.used > 0)
        arena_reset(&s->step.values);
    enum once_decoded decoded = once_decode(s->decoder, s->source, record, &s->step.values, row_of(s), &e);
    if (decoded == ONCE_FAILED)
        once_database_fail(&s->step.query->database, &e);
    if (!*is_counted)
        *is_counted = once_count_loss(&s->topic->losses, decoded, s->decoder, record, &e);
    return decoded;
}

int64_t once_scan_count_streamed(const struct once_step *step)
{
    const struct scan *s = (const struct scan *)step;

    return is_streamed(s) ? once_ranges_size(&s->ranges) : 0;
}

/* ---- slices ---- */

bool once_scan_cut_slices(struct once_step *step, bool is_descending)
{
    struct scan *s = (struct scan *)step;

    if (once_scan_count_streamed(step) == 0)
        return false;
    s->unread = once_ranges_copy(step->query->arena, &s->ranges);
    s->is_descending = is_descending;
    return true;
}

bool once_scan_has_slice(const struct once_step *step)
{
    return once_ranges_size(&((const struct scan *)step)->unread) > 0;
}

/* Moves the next slice, which has the highest or the lowest offsets, from `unread` to `ranges`. While slices
 * have few bytes, each is SLICE_GROWTH times as wide as the last, to get quickly across gaps in the
 * offsets. */
static void cut_slice(struct scan *s)
{
    int64_t low = INT64_MAX, high = 0, partitions = 0;

    each (r, s->unread) {
        if (r->start < r->end) {
            low = min(low, r->start);
            high = max(high, r->end);
            partitions++;
        }
    }
    ASSERT(partitions > 0); /* The caller has asked once_scan_has_slice(). */
    if (s->slice_bytes < GROWING_SLICE_BYTES_MAX && s->slice_width < INT64_MAX / SLICE_GROWTH)
        s->slice_width *= SLICE_GROWTH;
    s->slice_width =
        min(high - low, max(s->slice_width, divide_rounding_up(FIRST_SLICE_RECORDS, partitions)));
    s->slice_bytes = 0;

    int64_t border = s->is_descending ? high - s->slice_width : low + s->slice_width;
    for (int32_t i = 0; i < s->unread.n; i++) {
        struct sql_range below = s->unread.v[i], above = below;

        below.end = above.start = max(below.start, min(below.end, border));
        s->ranges.v[i] = s->is_descending ? above : below;
        s->unread.v[i] = s->is_descending ? below : above;
    }
}

/* ---- storing ---- */

static void create_table(struct scan *s)
{
    struct once_database *d = once_database(s->step.query);
    int t = s->step.query->n_tables++;

    if (s->source->is_table) {
        once_latest_create(&s->latest, d, t, false);
        s->rows = s->latest.rows;
    } else {
        once_execute(d, "CREATE TABLE t%d(packed)", t);
        s->insert = once_prepare(d, "INSERT INTO t%d VALUES (?)", t);
        s->rows = once_prepare(d, "SELECT packed FROM t%d ORDER BY rowid", t);
    }
}

static bool wants_key(const struct scan *s, struct slice key)
{
    if (s->source->window.kind != SQL_WINDOW_NONE)
        key.len -= ONCE_WINDOW_BYTES;
    return !s->has_keys ||
           (s->keys.n > 0 && bsearch(&key, s->keys.v, (size_t)s->keys.n, sizeof(key), compare_keys));
}

/* Puts the key of a table's record into step.key. If the key's schema id is in a header and the table is
 * undeclared, the id is made part of the key's bytes first. */
static bool pack_key(struct scan *s, struct sql_record record)
{
    struct once_query *q = s->step.query;
    struct slice key = record.key;
    struct sql_error e;

    if (s->source->is_undeclared && sql_has_schema_header(&record) &&
        !sql_key_with_id(q->o->cluster, &s->step.values, &record, &key, &e))
        return once_database_fail(&q->database, &e);
    record.key = key;
    once_latest_key(&s->step.key, s->source, &record, row_of(s));
    return true;
}

/* Stores the record's row for one scan. The reader covers the ranges of all scans of the topic, so the record
 * may lie outside this scan's range. */
static void store_record(struct scan *s, const struct sql_record *record, bool *is_counted)
{
    struct once_query *q = s->step.query;
    const struct sql_range *range = &s->ranges.v[record->partition];

    if (record->offset < range->start || record->offset >= range->end)
        return;
    enum once_decoded decoded = decode_record(s, record, is_counted);
    if (s->source->is_table && (decoded == ONCE_ROW || decoded == ONCE_TOMBSTONE)) {
        if (pack_key(s, *record) && wants_key(s, bytes_slice(&s->step.key)))
            once_latest_put(&s->latest, bytes_slice(&s->step.key), record,
                            decoded == ONCE_ROW ? once_pack_slots(q, &s->needed) : SLICE_NULL);
    } else if (decoded == ONCE_ROW) {
        once_bind(&q->database, s->insert, 1, once_pack_slots(q, &s->needed));
        once_fetch(&q->database, s->insert);
    }
}

/* Reads the topic once, and stores the rows for all of its scans. */
static void store_topic(struct scan *s)
{
    struct once_topic *t = s->topic;
    struct once_ranges all = cover_scans(s->step.query->arena, t);
    struct sql_record record;

    t->is_stored = true;
    each_value (scan, t->scans)
        create_table(scan);
    for (open_reader(s, &all); read_record(s, &record);) {
        bool is_counted = false;

        each_value (scan, t->scans)
            store_record(scan, &record, &is_counted);
    }
}

/* ---- from the cache ---- */

static void set_search_key(struct scan *s, struct slice key, int64_t window_start, int64_t window_end)
{
    s->step.key.len = 0;
    bytes_add(&s->step.key, key.p, key.len);
    if (s->source->window.kind != SQL_WINDOW_NONE) {
        once_pack_number(&s->step.key, window_start);
        once_pack_number(&s->step.key, window_end);
    }
}

/* Prepares the search of the copy for the next wanted key: from step.key to last_key. For a windowed table,
 * that range covers the windows that the conditions allow. Returns false if no key is left. */
static bool begin_next_search(struct scan *s)
{
    const struct once_bounds *start = &s->pseudo_bounds[SQL_WINDOWSTART];
    const struct once_bounds *end = &s->pseudo_bounds[SQL_WINDOWEND];
    const struct sql_window *window = &s->source->window;
    int64_t first_start = window->kind != SQL_WINDOW_SESSION && end->min > 0
                              ? max(start->min, end->min - window->size_ms)
                              : start->min;

    if (s->next_key == s->keys.n)
        return false;
    struct slice key = s->keys.v[s->next_key];
    /* A condition may list a key twice, but its rows must come only once. */
    while (s->next_key < s->keys.n && slice_eq(key, s->keys.v[s->next_key]))
        s->next_key++;
    set_search_key(s, key, min(start->max, end->max), INT64_MAX);
    s->last_key = arena_copy(s->step.query->arena, bytes_slice(&s->step.key));
    set_search_key(s, key, first_start, INT64_MIN);
    return true;
}

static bool next_from_cache(struct scan *s)
{
    do {
        struct slice packed = s->last_key.p ? once_copy_next(s->copy, &s->step, s->last_key) : SLICE_NULL;

        if (packed.p)
            return once_unpack_slots(&s->step, &s->needed, packed);
    } while (begin_next_search(s));
    return false;
}

/* ---- the step ---- */

static void start_scan(struct once_step *step)
{
    struct scan *s = (struct scan *)step;

    if (once_scan_has_slice(step))
        cut_slice(s);
    if (is_streamed(s))
        open_reader(s, &s->ranges);
    else if (!s->copy && !s->topic->is_stored)
        store_topic(s);
}

static bool next_scanned(struct once_step *step)
{
    struct scan *s = (struct scan *)step;
    struct sql_record record;

    if (s->copy)
        return next_from_cache(s);
    if (s->rows)
        return once_fetch(&step->query->database, s->rows) &&
               once_unpack_slots(step, &s->needed, once_column(s->rows, 0));
    while (read_record(s, &record)) {
        s->slice_bytes += RECORD_OVERHEAD_BYTES + record.key.len + record.value.len;
        if (decode_record(s, &record, &(bool){false}) == ONCE_ROW)
            return true;
    }
    return false;
}

const struct once_kind once_scan = {"read",
                                    sizeof(struct scan),
                                    .hides_inputs = true,
                                    .complete = complete_scan,
                                    .start = start_scan,
                                    .next = next_scanned,
                                    .stop = stop_scan,
                                    .describe = describe_scan};
