/* ORDER BY, DISTINCT, UNION and its kin. Each is one statement on the virtual table input(), which has the rows of an earlier step. */
#include "tools/sql/once/scan.h"

static const char POINTER_TYPE[] = "once_feed";

struct feed {
    struct sorter *sorter;
    const struct once_input *input;
};

struct sorter {
    struct once_step step;
    const char *sql;
    bool is_stable;
    int64_t sequence;
    struct feed feeds[2];
    sqlite3_stmt *rows;
    struct once_step *sliced; /* a scan whose slices are sorted one after the other; NULL: none */
};

/* ---- the virtual table ---- */

enum { COLUMN_KEY, COLUMN_CARRIED, COLUMN_FEED };

struct cursor {
    sqlite3_vtab_cursor base;
    const struct feed *feed;
    bool has_row;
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

static int advance_cursor(sqlite3_vtab_cursor *cursor)
{
    struct cursor *c = (struct cursor *)cursor;
    struct sorter *sorter = c->feed->sorter;

    do {
        arena_reset(&sorter->step.values);
        c->has_row = once_next(c->feed->input->step);
    } while (c->has_row && !once_pack_key(&sorter->step, &c->feed->input->keys));
    if (sorter->is_stable)
        once_pack_number(&sorter->step.key, sorter->sequence++);
    return sorter->step.query->database.has_failed ? SQLITE_ERROR : SQLITE_OK;
}

static int start_cursor(sqlite3_vtab_cursor *cursor, int index, const char *name, int argc,
                        sqlite3_value **argv)
{
    struct cursor *c = (struct cursor *)cursor;

    c->feed = sqlite3_value_pointer(argv[0], POINTER_TYPE);
    once_start(c->feed->input->step);
    return advance_cursor(cursor);
}

static int is_at_end(sqlite3_vtab_cursor *cursor)
{
    return !((struct cursor *)cursor)->has_row;
}

/* SQLite compares text bytewise too, and sorts it faster than blobs. */
static int get_column(sqlite3_vtab_cursor *cursor, sqlite3_context *context, int column)
{
    const struct feed *feed = ((struct cursor *)cursor)->feed;
    struct once_step *s = &feed->sorter->step;
    struct slice bytes =
        column == COLUMN_KEY ? bytes_slice(&s->key) : once_pack_slots(s->query, &feed->input->carried);

    sqlite3_result_text64(context, (char *)bytes.p, bytes.len, SQLITE_TRANSIENT, SQLITE_UTF8);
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

static bool next_sorted(struct once_step *s)
{
    struct sorter *sorter = (struct sorter *)s;

    while (!once_fetch(&s->query->database, sorter->rows))
        if (!sorter->sliced || !once_scan_has_slice(sorter->sliced) || !once_tick(s->query))
            return false;
    return once_unpack_slots(s, &s->slots, once_column(sorter->rows, COLUMN_KEY)) &&
           (s->left.carried.n == 0 || s->kind->hides_inputs ||
            once_unpack_slots(s, &s->left.carried, once_column(sorter->rows, COLUMN_CARRIED)));
}

static void stop_sorter(struct once_step *s)
{
    sqlite3_reset(((struct sorter *)s)->rows);
}

/* Finds the scan of ORDER BY ROWOFFSET. Equal offsets are sorted by partition, so that the same query gives the same rows. */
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
        name, sizeof(struct sorter), .hides_inputs = true, .start = start_sorter, .next = next_sorted,       \
                                     .stop = stop_sorter                                                     \
    }
    static const struct once_kind kinds[] = {
        [SQL_SINGLE] = KIND("distinct"),     [SQL_UNION] = KIND("union"),
        [SQL_UNION_ALL] = KIND("union all"), [SQL_INTERSECT] = KIND("intersect"),
        [SQL_EXCEPT] = KIND("except"),
    };
    struct sorter *sorter = once_step_new(left->query, &kinds[how], left);

    sorter->step.right.step = right;
    sorter->sql = how == SQL_SINGLE ? "SELECT DISTINCT key FROM input(?1)"
                                    : arena_printf(left->query->arena,
                                                   "SELECT key FROM input(?1) %s SELECT key FROM input(?2)",
                                                   kinds[how].name);
    return &sorter->step;
}
