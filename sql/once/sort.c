/* The steps for ORDER BY, DISTINCT, UNION, INTERSECT and EXCEPT. Each is one statement of SQLite on the
 * virtual table input(), through which SQLite pulls the rows of an earlier step. */
#include "base/containers/map.h"
#include "sql/once/scan.h"

enum { BUNDLES_BYTES_MAX = 4 << 20, BUNDLE_BYTES_MAX = 64 << 10, BUNDLE_OVERHEAD_BYTES = 128 };

static const char POINTER_TYPE[] = "once_feed";

/* The argument of input(), which says whose rows the virtual table has. */
struct feed {
    struct sorter *sorter;
    const struct once_input *input;
};

struct sorter {
    struct once_step step;
    const char *sql;
    bool is_stable; /* `sequence` is appended to each key, so that rows with equal keys keep their order */
    int64_t sequence;
    struct feed feeds[2];
    sqlite3_stmt *rows;
    struct once_step *sliced; /* a scan whose slices are sorted one after the other, or NULL */

    bool makes_bundles;
    struct map bundles;
    struct bytes carried;          /* of the bundle that SQLite reads */
    struct slice sorted_key, rest; /* of the bundle that SQLite has returned */
};

/* ---- bundles ---- */

/* Rows with the same key, which SQLite sorts as one. That makes GROUP BY cheap if there are few groups. */
struct bundle {
    struct slice key;
    struct bytes rows; /* each is a zero byte, and its carried values */
};

/* Advances the input to its next row that has a key, and packs that key into s->key. */
static bool next_with_key(struct once_step *s, const struct once_input *input)
{
    do {
        arena_reset(&s->values);
        if (!once_next(input->step))
            return false;
    } while (!once_pack_key(s, &input->keys));
    return true;
}

/* Appends the current row to a bundle's rows, and returns the added bytes. The zero byte lets even a row
 * without carried values be counted. */
static size_t append_row(struct once_step *s, struct bytes *rows)
{
    struct slice packed = once_pack_slots(s->query, &s->left.carried);
    uint8_t *to = bytes_more(rows, 1 + packed.len);

    *to = 0;
    return 1 + slice_copy_to(to + 1, packed).len;
}

/* Reads input rows into bundles, until this sort's share of the memory is used or one bundle is full. Returns
 * false if the input has ended. */
static bool fill_bundles(struct sorter *sorter)
{
    struct once_step *s = &sorter->step;
    struct heap *heap = s->query->o->heap;
    size_t bytes_max = BUNDLES_BYTES_MAX / (size_t)s->query->n_sorts, n_rows = 0;

    for (size_t bytes = 0; bytes < bytes_max; n_rows++) {
        if (!next_with_key(s, &s->left))
            return false;
        struct bundle *b = map_get(&sorter->bundles, bytes_slice(&s->key));
        if (!b) {
            b = heap_alloc(heap, sizeof(*b) + s->key.len);
            b->key = slice_copy_to(b + 1, bytes_slice(&s->key));
            bytes_init(&b->rows, heap);
            map_put(&sorter->bundles, b->key, b);
            bytes += BUNDLE_OVERHEAD_BYTES + s->key.len;
        }
        bytes += append_row(s, &b->rows);
        /* Bundles must stay small, because SQLite holds one of each sorted run while it merges the runs. */
        if (b->rows.len > BUNDLE_BYTES_MAX)
            break;
    }
    /* Bundles pay only if they have two rows or more on average. */
    sorter->makes_bundles = n_rows >= 2 * sorter->bundles.count;
    return true;
}

/* Removes any one bundle from the map, and makes it the current row of the virtual table. */
static void take_bundle(struct sorter *sorter)
{
    struct bundle *b = map_next(&sorter->bundles, &(uint32_t){0});

    sorter->step.key.len = 0;
    bytes_add(&sorter->step.key, b->key.p, b->key.len);
    bytes_drop(&sorter->carried);
    sorter->carried = b->rows;
    heap_free(b->rows.heap, map_remove(&sorter->bundles, b->key));
}

/* ---- the virtual table ---- */

enum { COLUMN_KEY, COLUMN_CARRIED, COLUMN_FEED };

struct cursor {
    sqlite3_vtab_cursor base;
    const struct feed *feed;
    bool has_row, has_input;
};

static int connect_table(sqlite3 *db, void *unused, int argc, const char *const *argv, sqlite3_vtab **out,
                         char **error)
{
    int code = sqlite3_declare_vtab(db, "CREATE TABLE input(key, carried, feed HIDDEN)");

    if (code != SQLITE_OK)
        return code;
    *out = sqlite3_malloc(sizeof(**out));
    return *out ? SQLITE_OK : SQLITE_NOMEM;
}

static int disconnect_table(sqlite3_vtab *table)
{
    sqlite3_free(table);
    return SQLITE_OK;
}

/* Accepts only the plan of SQLite that passes the argument of input() to start_cursor(). */
static int choose_index(sqlite3_vtab *table, sqlite3_index_info *info)
{
    for (int i = 0; i < info->nConstraint; i++) {
        if (info->aConstraint[i].iColumn == COLUMN_FEED && info->aConstraint[i].usable) {
            info->aConstraintUsage[i] = (struct sqlite3_index_constraint_usage){.argvIndex = 1, .omit = true};
            return SQLITE_OK;
        }
    }
    return SQLITE_CONSTRAINT;
}

static int open_cursor(sqlite3_vtab *table, sqlite3_vtab_cursor **out)
{
    *out = sqlite3_malloc(sizeof(struct cursor));
    return *out ? SQLITE_OK : SQLITE_NOMEM;
}

static int close_cursor(sqlite3_vtab_cursor *cursor)
{
    sqlite3_free(cursor);
    return SQLITE_OK;
}

/* Moves to the virtual table's next row, which is a bundle if any is waiting, and else a single row of the
 * input. */
static int advance_cursor(sqlite3_vtab_cursor *cursor)
{
    struct cursor *c = (struct cursor *)cursor;
    struct sorter *sorter = c->feed->sorter;

    if (sorter->makes_bundles && sorter->bundles.count == 0 && c->has_input)
        c->has_input = fill_bundles(sorter);
    sorter->carried.len = 0;
    c->has_row = sorter->bundles.count > 0 || (c->has_input && next_with_key(&sorter->step, c->feed->input));
    if (sorter->bundles.count > 0)
        take_bundle(sorter);
    if (sorter->is_stable)
        once_pack_number(&sorter->step.key, sorter->sequence++);
    return sorter->step.query->database.has_failed ? SQLITE_ERROR : SQLITE_OK;
}

static int start_cursor(sqlite3_vtab_cursor *cursor, int index, const char *name, int argc,
                        sqlite3_value **argv)
{
    struct cursor *c = (struct cursor *)cursor;

    c->feed = sqlite3_value_pointer(argv[0], POINTER_TYPE);
    c->has_input = true;
    once_start(c->feed->input->step);
    return advance_cursor(cursor);
}

static int is_at_end(sqlite3_vtab_cursor *cursor)
{
    return !((struct cursor *)cursor)->has_row;
}

/* Gives SQLite a column as text, which it compares bytewise like a blob, but sorts faster. A single row's
 * carried values are packed only when SQLite asks for them. */
static int get_column(sqlite3_vtab_cursor *cursor, sqlite3_context *context, int column)
{
    struct sorter *sorter = ((struct cursor *)cursor)->feed->sorter;
    const struct bytes *bytes = column == COLUMN_KEY ? &sorter->step.key : &sorter->carried;

    if (column == COLUMN_CARRIED && bytes->len == 0)
        append_row(&sorter->step, &sorter->carried);
    sqlite3_result_text64(context, (char *)bytes->p, bytes->len, SQLITE_TRANSIENT, SQLITE_UTF8);
    return SQLITE_OK;
}

int once_register_inputs(sqlite3 *connection)
{
    static const sqlite3_module module = {
        .xConnect = connect_table,
        .xDisconnect = disconnect_table,
        .xBestIndex = choose_index,
        .xOpen = open_cursor,
        .xClose = close_cursor,
        .xFilter = start_cursor,
        .xNext = advance_cursor,
        .xEof = is_at_end,
        .xColumn = get_column,
    };

    return sqlite3_create_module(connection, "input", &module, NULL);
}

/* ---- the steps ---- */

/* Prepares the statement at the first start. The inputs are started later, by SQLite, through
 * start_cursor(). */
static void start_sorter(struct once_step *s)
{
    struct sorter *sorter = (struct sorter *)s;

    if (sorter->rows)
        return;
    sorter->rows = once_prepare(once_database(s->query), "%s", sorter->sql);
    for (int i = 0; i < sqlite3_bind_parameter_count(sorter->rows); i++) {
        sorter->feeds[i] = (struct feed){sorter, i == 0 ? &s->left : &s->right};
        sqlite3_bind_pointer(sorter->rows, i + 1, &sorter->feeds[i], POINTER_TYPE, NULL);
    }
    if (sorter->sliced && !once_scan_cut_slices(sorter->sliced, s->left.keys.v[0].is_descending))
        sorter->sliced = NULL;
}

/* Returns the next row of the current bundle, and fetches the next bundle when that one is used up. With a
 * sliced scan, fetching after the statement's end runs the statement again, on the next slice. */
static bool next_sorted(struct once_step *s)
{
    struct sorter *sorter = (struct sorter *)s;
    struct once_query *q = s->query;

    while (sorter->rest.len == 0) {
        if (once_fetch(&q->database, sorter->rows)) {
            sorter->sorted_key = once_column(sorter->rows, COLUMN_KEY);
            sorter->rest = once_column(sorter->rows, COLUMN_CARRIED);
        } else if (!sorter->sliced || !once_scan_has_slice(sorter->sliced) || !once_tick(q)) {
            return false;
        }
    }
    sorter->rest = slice_of(sorter->rest.p + 1, sorter->rest.len - 1); /* skips the row's zero byte */
    for (int i = 0; i < s->left.carried.n; i++) {
        int slot = s->left.carried.v[i];

        once_unpack(q, &s->values, &sorter->rest, q->slots.v[slot].type, &q->row[slot]);
    }
    return once_unpack_slots(s, &s->slots, sorter->sorted_key);
}

static bool next_combined(struct once_step *s)
{
    sqlite3_stmt *rows = ((struct sorter *)s)->rows;

    return once_fetch(&s->query->database, rows) &&
           once_unpack_slots(s, &s->slots, once_column(rows, COLUMN_KEY));
}

static void stop_combination(struct once_step *s)
{
    sqlite3_reset(((struct sorter *)s)->rows);
}

static void stop_sorter(struct once_step *s)
{
    struct sorter *sorter = (struct sorter *)s;

    sqlite3_reset(sorter->rows);
    while (sorter->bundles.count > 0)
        take_bundle(sorter);
    map_drop(&sorter->bundles);
    bytes_drop(&sorter->carried);
    sorter->rest = SLICE_NULL;
}

/* Detects ORDER BY ROWOFFSET over a scan, which can then be read and sorted slice by slice, so that LIMIT
 * ends it early. Equal offsets are sorted by partition, so that the same query gives the same rows. */
static void find_sliced_scan(struct once_step *s)
{
    struct once_step *scan = s->left.step;

    while (scan->kind == &once_filter || scan->kind == &once_compute)
        scan = scan->left.step;
    if (scan->kind != &once_scan || once_is_correlated(s) ||
        s->left.keys.v[0].slot != once_scan_slot(scan, SQL_ROWOFFSET))
        return;
    struct once_term partition = once_slot_term(s->query, once_scan_slot(scan, SQL_ROWPARTITION));
    once_add_term(s, &s->left.keys, &partition);
    ((struct sorter *)s)->sliced = scan;
}

struct once_step *once_sort_new(struct once_step *input, int64_t limit)
{
    static const struct once_kind kind = {"sort",
                                          sizeof(struct sorter),
                                          .complete = find_sliced_scan,
                                          .start = start_sorter,
                                          .next = next_sorted,
                                          .stop = stop_sorter};
    struct sorter *sorter = once_step_new(input->query, &kind, input);

    sorter->is_stable = true;
    sorter->makes_bundles = limit == SQL_UNSET;
    map_init(&sorter->bundles, input->query->o->heap, input->query->context.seed);
    bytes_init(&sorter->carried, input->query->o->heap);
    sorter->sql = "SELECT key, carried FROM input(?1) ORDER BY key";
    if (limit != SQL_UNSET)
        sorter->sql = arena_printf(input->query->arena, "%s LIMIT %lld", sorter->sql, (long long)limit);
    input->query->n_sorts++;
    return &sorter->step;
}

struct once_step *once_combine_new(struct once_step *left, struct once_step *right, enum sql_combination how)
{
#define KIND(name)                                                                                           \
    {                                                                                                        \
        name, sizeof(struct sorter), .hides_inputs = true, .start = start_sorter, .next = next_combined,     \
                                     .stop = stop_combination                                                \
    }
    static const struct once_kind kinds[] = {
        [SQL_SINGLE] = KIND("distinct"),     [SQL_UNION] = KIND("union"),
        [SQL_UNION_ALL] = KIND("union all"), [SQL_INTERSECT] = KIND("intersect"),
        [SQL_EXCEPT] = KIND("except"),
    };
    struct sorter *sorter = once_step_new(left->query, &kinds[how], left);

    sorter->step.right.step = right;
    if (how == SQL_SINGLE)
        sorter->sql = "SELECT DISTINCT key FROM input(?1)";
    else
        sorter->sql = arena_printf(left->query->arena,
                                   "SELECT key FROM input(?1) %s SELECT key FROM input(?2)", kinds[how].name);
    return &sorter->step;
}
