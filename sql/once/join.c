/* The join step. It stores its right input in a table with an index of keys and times, and searches that
 * table for each row of its left input. A right or full join ends with the stored rows that found no
 * partner. */
#include "sql/once/scan.h"

struct join {
    struct once_step step;
    struct once_pairing pairing;
    sqlite3_stmt *insert, *clear, *search, *mark, *unmarked;
    /* Counts the starts of the step. Each stored row has the number of the last run in which it had a
     * partner, so a new run needn't reset the rows. */
    int64_t run;
    enum { NEEDS_LEFT_ROW, SEARCHES, LISTS_UNMARKED } state;
    bool has_partner;
};

#define SWAP(x, y)                                                                                           \
    ({                                                                                                       \
        typeof(x) old_ = (x);                                                                                \
        (x) = (y);                                                                                           \
        (y) = old_;                                                                                          \
    })

/* Returns the most records that a scan below `s` reads straight from its topic. That many records needn't be
 * stored if `s` is the left input. */
static int64_t count_streamed(const struct once_step *s)
{
    if (!s)
        return 0;
    if (s->kind->hides_inputs)
        return s->kind == &once_scan ? once_scan_count_streamed(s) : 0;

    const int64_t left = count_streamed(s->left.step);
    const int64_t right = count_streamed(s->right.step);
    return max(left, right);
}

/* Swaps the inputs of an inner join if the right one is the larger stream. The left input isn't stored, and
 * LIMIT can end it early. */
static void choose_sides(struct join *j)
{
    struct once_step *s = &j->step;
    struct once_pairing *p = &j->pairing;

    if (p->keeps_left || p->keeps_right || once_is_correlated(s) || s->left.step->kind == &once_single_row ||
        count_streamed(s->left.step) >= count_streamed(s->right.step))
        return;
    SWAP(s->left, s->right);
    SWAP(p->left_times, p->right_times);
    SWAP(p->within.before_ms, p->within.after_ms);
}

/* Packs the key of the input's current row into step.key, and sets *time to the row's time for WITHIN, or to
 * 0. Returns false if the row has no key or no time, and so can't have a partner. */
static bool find_key(struct join *j, const struct once_input *input, const struct once_slots *times,
                     int64_t *time)
{
    arena_reset(&j->step.values);
    *time = j->pairing.within.place.p ? once_row_time(j->step.query, times) : 0;
    return *time != INT64_MIN && once_pack_key(&j->step, &input->keys);
}

/* Fills the table with the right input's rows. A row without a key is stored only if an outer join must
 * return it; its NULL key matches nothing. */
static void store_right_input(struct join *j)
{
    struct once_step *s = &j->step;
    struct once_database *d = &s->query->database;
    int64_t time;

    once_fetch(d, j->clear);
    for (once_start(s->right.step); once_next(s->right.step);) {
        if (find_key(j, &s->right, &j->pairing.right_times, &time))
            once_bind(d, j->insert, 1, bytes_slice(&s->key));
        else if (j->pairing.keeps_right)
            sqlite3_bind_null(j->insert, 1);
        else
            continue;
        sqlite3_bind_int64(j->insert, 2, time);
        once_bind(d, j->insert, 3, once_pack_slots(s->query, &s->right.carried));
        once_fetch(d, j->insert);
    }
    once_stop(s->right.step);
}

/* Creates and fills the table of the right input. The index comes last, which is faster than updating it for
 * each row. */
static void create_table(struct join *j)
{
    struct once_database *d = once_database(j->step.query);
    int t = j->step.query->n_tables++;

    once_execute(d, "CREATE TABLE t%d(key, time, paired_run, carried)", t);
    j->insert = once_prepare(d, "INSERT INTO t%d VALUES (?, ?, 0, ?)", t);
    j->clear = once_prepare(d, "DELETE FROM t%d", t);
    store_right_input(j);
    once_execute(d, "CREATE INDEX i%d ON t%d(key, time)", t, t);
    j->search = once_prepare(
        d, "SELECT carried, rowid FROM t%d INDEXED BY i%d WHERE key = ? AND time BETWEEN ? AND ?", t, t);
    j->mark = once_prepare(d, "UPDATE t%d SET paired_run = ?1 WHERE rowid = ?2 AND paired_run != ?1", t);
    j->unmarked = once_prepare(d, "SELECT carried FROM t%d WHERE paired_run != ?", t);
}

static void start_join(struct once_step *s)
{
    struct join *j = (struct join *)s;

    if (j->run++ == 0) {
        choose_sides(j);
        create_table(j);
    } else if (once_is_correlated(s->right.step)) {
        store_right_input(j);
    }
    sqlite3_bind_int64(j->mark, 1, j->run);
    sqlite3_bind_int64(j->unmarked, 1, j->run);
    j->state = NEEDS_LEFT_ROW;
    once_start(s->left.step);
}

/* Starts the search for the partners of the current left row: the stored rows with the same key, whose time
 * is in the range of WITHIN. min() and max() keep that range from overflowing. */
static void begin_search(struct join *j)
{
    const struct sql_within *within = &j->pairing.within;
    int64_t time;

    if (find_key(j, &j->step.left, &j->pairing.left_times, &time))
        once_bind(&j->step.query->database, j->search, 1, bytes_slice(&j->step.key));
    else
        sqlite3_bind_null(j->search, 1);
    sqlite3_bind_int64(j->search, 2, max(time, INT64_MIN + within->before_ms) - within->before_ms);
    sqlite3_bind_int64(j->search, 3, min(time, INT64_MAX - within->after_ms) + within->after_ms);
    j->state = SEARCHES;
    j->has_partner = false;
}

/* Loads the next row of the search for which the join's conditions hold. Returns false if there is none. */
static bool next_partner(struct join *j)
{
    struct once_step *s = &j->step;
    struct once_database *d = &s->query->database;

    do {
        arena_reset(&s->values);
        if (!once_fetch(d, j->search) || !once_unpack_slots(s, &s->right.carried, once_column(j->search, 0)))
            return false;
    } while (!once_terms_hold(s));
    if (j->pairing.keeps_right) {
        sqlite3_bind_int64(j->mark, 2, sqlite3_column_int64(j->search, 1));
        once_fetch(d, j->mark);
    }
    j->has_partner = true;
    return true;
}

static void set_nulls(struct once_query *q, const struct once_slots *slots)
{
    each_value (slot, *slots)
        q->row[slot] = SQL_NULL_VALUE;
}

static bool next_joined(struct once_step *s)
{
    struct join *j = (struct join *)s;

    while (j->state == SEARCHES || (j->state == NEEDS_LEFT_ROW && once_next(s->left.step))) {
        if (j->state == NEEDS_LEFT_ROW)
            begin_search(j);
        if (next_partner(j))
            return true;
        j->state = NEEDS_LEFT_ROW;
        if (j->pairing.keeps_left && !j->has_partner) {
            set_nulls(s->query, &s->right.carried);
            return true;
        }
    }
    /* The left input has ended. A right or full join now returns the stored rows that had no partner. */
    j->state = LISTS_UNMARKED;
    set_nulls(s->query, &s->left.carried);
    return j->pairing.keeps_right && once_fetch(&s->query->database, j->unmarked) &&
           once_unpack_slots(s, &s->right.carried, once_column(j->unmarked, 0));
}

static void stop_join(struct once_step *s)
{
    sqlite3_reset(((struct join *)s)->search);
    sqlite3_reset(((struct join *)s)->unmarked);
}

static void describe_join(const struct once_step *s, struct bytes *out)
{
    static const char *const kinds[2][2] = {{"inner", "right"}, {"left", "full"}};
    const struct once_pairing *p = once_join_pairing(s);

    bytes_printf(out, " (%s), %s", kinds[p->keeps_left][p->keeps_right],
                 s->left.keys.n > 0 || p->within.place.p ? "with an index" : "each row with each");
}

const struct once_kind once_join = {"join",
                                    sizeof(struct join),
                                    .start = start_join,
                                    .next = next_joined,
                                    .stop = stop_join,
                                    .describe = describe_join};

struct once_step *once_join_new(struct once_step *left, struct once_step *right,
                                const struct once_pairing *pairing)
{
    struct join *j = once_step_new(left->query, &once_join, left);

    j->step.right.step = right;
    j->pairing = *pairing;
    return &j->step;
}

const struct once_pairing *once_join_pairing(const struct once_step *s)
{
    return &((const struct join *)s)->pairing;
}

struct once_step *once_store_new(struct once_step *input)
{
    return once_join_new(once_step_new(input->query, &once_single_row, NULL), input,
                         &(struct once_pairing){0});
}
