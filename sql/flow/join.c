/* The four methods of joining. Their results, timestamps and tombstones are those of Kafka Streams. NULL
 * matches nothing.
 *
 * A stored row has its timestamp, the bounds of its window if the inputs have windows, its value of ON, and
 * its side's stored slots. */
#include "sql/flow/operators.h"

enum { FAN_OUT_MAX = 1000 * 1000 }; /* the matches of several joins multiply */

static const enum sql_space ROWS[SQL_SIDES] = {SQL_SPACE_LEFT, SQL_SPACE_RIGHT};

/* Begins f->key with the row's value of ON. */
static struct slice begin_key(struct sql_flow *f, const struct sql_join *j, enum sql_space space,
                              const struct sql_change *c)
{
    sql_key_begin(&f->key, space, j->number);
    sql_value_pack(&f->key, &c->values[j->key_slot]);
    sql_flow_pack_window(f, &f->key, c);
    return bytes_slice(&f->key);
}

static bool has_key(const struct sql_join *j, const struct sql_change *c)
{
    return c->values[j->key_slot].kind != SQL_NULL;
}

/* Returns the stored form, in f->value. A row that is too large becomes a tombstone, whose form is empty. */
static struct slice pack_row(struct sql_flow *f, const struct sql_join *j, int side, struct sql_change *c)
{
    if (c->is_tombstone)
        return SLICE_NULL;
    f->value.len = 0;
    sql_number_add(&f->value, c->timestamp);
    if (f->steps->input_window != SQL_WINDOW_NONE) {
        sql_number_add(&f->value, c->window_start);
        sql_number_add(&f->value, c->window_end);
    }
    sql_value_pack(&f->value, &c->values[j->key_slot]);
    sql_flow_pack_slots(&f->value, &j->sides[side].stored, c->values);
    c->is_tombstone = !sql_flow_check_size(f, f->key.len + f->value.len);
    return c->is_tombstone ? SLICE_NULL : bytes_slice(&f->value);
}

/* Returns a stored row, joined with `partner` unless that is NULL. */
static struct sql_change unpack_row(struct sql_flow *f, const struct sql_join *j, int side,
                                    struct slice stored, const struct sql_value *partner)
{
    const struct sql_slots *slots = &j->sides[side].stored;
    struct sql_value *row = sql_flow_new_row(f, partner);
    struct sql_change c = {.values = row, .timestamp = sql_state_take_number(&f->state, &stored)};

    if (f->steps->input_window != SQL_WINDOW_NONE) {
        c.window_start = sql_state_take_number(&f->state, &stored);
        c.window_end = sql_state_take_number(&f->state, &stored);
    }
    row[j->key_slot] = sql_state_take_value(&f->state, &stored, f->steps->slots.v[j->key_slot].type);
    for (int i = 0; i < slots->n; i++)
        row[slots->v[i]] = sql_state_take_value(&f->state, &stored, f->steps->slots.v[slots->v[i]].type);
    return c;
}

/* Joins a change of one side with a stored row of the other. */
static struct sql_change combine(struct sql_flow *f, const struct sql_join *j, int side,
                                 const struct sql_change *c, struct slice partner)
{
    bool leaves_partner = c->is_tombstone && j->sides[!side].is_outer;
    struct sql_change joined = unpack_row(f, j, !side, partner, leaves_partner ? NULL : c->values);

    joined.timestamp = max(joined.timestamp, c->timestamp);
    joined.is_tombstone = c->is_tombstone && !leaves_partner;
    if (side == SQL_LEFT)
        joined.window_end = c->window_end;
    return joined;
}

static void forward(struct sql_flow *f, const struct sql_join *j, struct sql_change c)
{
    sql_flow_forward(f, j->number + 1, &c);
}

/* False: the current row has too many. */
static bool count_match(struct sql_flow *f, const struct sql_join_side *partner)
{
    if (++f->fan_out <= FAN_OUT_MAX)
        return true;
    sql_flow_report(f, partner->on.node->place,
                    "the row gives more than a million results, so its further matches are left out");
    return false;
}

/* ---- tables ---- */

/* Returns whether the table had a row with this key. */
static bool update_table(struct sql_flow *f, const struct sql_join *j, int side, struct sql_change *c)
{
    struct sql_entry *entry = sql_cache_get(f->state.rows, begin_key(f, j, ROWS[side], c));
    bool existed = entry->len > 0;

    sql_cache_set(f->state.rows, entry, pack_row(f, j, side, c));
    return existed;
}

static struct slice look_up(struct sql_flow *f, const struct sql_join *j, int side,
                            const struct sql_change *c)
{
    return has_key(j, c) ? sql_state_copy(&f->state, begin_key(f, j, ROWS[side], c)) : SLICE_NULL;
}

static void join_stream_table(struct sql_flow *f, const struct sql_join *j, int side, struct sql_change c)
{
    if (side == SQL_RIGHT) {
        struct slice key = begin_key(f, j, SQL_SPACE_RIGHT, &c);
        sql_cache_put(f->state.rows, key, pack_row(f, j, side, &c));
    } else if (!c.is_tombstone) {
        struct slice partner = look_up(f, j, SQL_RIGHT, &c);
        if (partner.len)
            c.values = unpack_row(f, j, SQL_RIGHT, partner, c.values).values;
        if (partner.len || j->sides[side].is_outer)
            forward(f, j, c);
    }
}

static void join_tables(struct sql_flow *f, const struct sql_join *j, int side, struct sql_change c)
{
    bool existed = update_table(f, j, side, &c);
    struct slice partner = look_up(f, j, !side, &c);

    if (partner.len)
        forward(f, j, combine(f, j, side, &c, partner));
    else if (j->sides[side].is_outer && (existed || !c.is_tombstone))
        forward(f, j, c);
}

/* ---- tables with an index on their value of ON ---- */

static void put_reference(struct sql_flow *f, const struct sql_join *j, const struct sql_change *c,
                          struct slice row_key, struct slice value)
{
    if (c->is_tombstone || !has_key(j, c))
        return;
    begin_key(f, j, SQL_SPACE_REFERENCE, c);
    bytes_add(&f->key, row_key.p, row_key.len);
    sql_cache_put(f->state.rows, bytes_slice(&f->key), value);
}

/* Returns whether the table had a row with this key. A tombstone gets the values of that row. */
static bool update_indexed_table(struct sql_flow *f, const struct sql_join *j, int side, struct sql_change *c)
{
    sql_key_begin(&f->key, ROWS[side], j->number);
    sql_flow_pack_slots(&f->key, side == SQL_LEFT ? &j->left_key : &j->indexed_key, c->values);
    sql_flow_pack_window(f, &f->key, c);
    struct slice key = arena_copy(&f->context->scratch, bytes_slice(&f->key));
    struct slice stored = sql_state_copy(&f->state, key);

    sql_cache_put(f->state.rows, key, pack_row(f, j, side, c));
    if (stored.len) {
        struct sql_change old = unpack_row(f, j, side, stored, NULL);
        put_reference(f, j, &old, key, SLICE_NULL);
        if (c->is_tombstone)
            c->values = old.values;
    }
    put_reference(f, j, c, key, SQL_MARK);
    return stored.len > 0;
}

/* Joins a change with each row that the other side's index has for it. */
static void match_by_index(struct sql_flow *f, const struct sql_join *j, int side, const struct sql_change *c)
{
    struct sql_job *job = sql_work_add(f, SQL_JOB_MATCH_INDEX, j->number, c);

    job->side = side;
    job->prefix = begin_key(f, j, SQL_SPACE_REFERENCE, c).len;
    bytes_add(&job->cursor, f->key.p, f->key.len);
}

bool sql_join_step_index(struct sql_flow *f, struct sql_job *job)
{
    const struct sql_join *j = &f->steps->joins.v[job->join];
    const bool is_stream = j->method == SQL_STREAM_TABLE;
    struct slice mark;

    if (!sql_job_next_row(f, job, &mark)) {
        if (is_stream && !job->is_matched && j->sides[job->side].is_outer)
            forward(f, j, job->change);
        return false;
    }
    job->is_matched = true;
    if (is_stream && !count_match(f, &j->sides[!job->side]))
        return false;
    struct slice key = slice_of(job->cursor.p + job->prefix, job->cursor.len - job->prefix);
    struct sql_change joined = combine(f, j, job->side, &job->change, sql_state_copy(&f->state, key));
    joined.timestamp = job->change.timestamp;
    forward(f, j, joined);
    return true;
}

static void join_stream_indexed_table(struct sql_flow *f, const struct sql_join *j, int side,
                                      struct sql_change c)
{
    if (side == SQL_RIGHT)
        update_indexed_table(f, j, side, &c);
    else if (!c.is_tombstone)
        match_by_index(f, j, side, &c);
}

static void change_referring_row(struct sql_flow *f, const struct sql_join *j, struct sql_change c)
{
    bool existed = update_indexed_table(f, j, SQL_LEFT, &c);
    struct slice partner = look_up(f, j, SQL_RIGHT, &c);

    if (partner.len)
        c = combine(f, j, SQL_LEFT, &c, partner);
    else if (!j->sides[SQL_LEFT].is_outer)
        c.is_tombstone = true;
    if (existed || !c.is_tombstone)
        forward(f, j, c);
}

static void change_referred_row(struct sql_flow *f, const struct sql_join *j, struct sql_change c)
{
    update_table(f, j, SQL_RIGHT, &c);
    match_by_index(f, j, SQL_RIGHT, &c);
}

/* ---- two streams ---- */

/* The timestamp of the oldest row that a side keeps. Kafka Streams leaves out the first millisecond, which
 * only a one-sided window still needs. */
static int64_t kept_from(const struct sql_flow *f, const struct sql_join *j, int side)
{
    const struct sql_clock *clock = &f->joins[j->number].clock;
    int64_t before = j->sides[SQL_RIGHT].reach_ms, after = j->sides[SQL_LEFT].reach_ms;

    return min(clock->closed_ms, clock->newest_ms[side]) - before - after - j->grace_ms +
           (before > 0 && after > 0);
}

bool sql_join_step_unmatched(struct sql_flow *f, struct sql_job *job)
{
    const struct sql_join *j = &f->steps->joins.v[job->join];
    struct slice key, mark;

    if (!sql_timeline_take(f, &f->joins[job->join].unmatched, job, &key, &mark)) {
        f->fan_out = job->fan_out;
        return false;
    }
    int side = key.len && key.p[0] == SQL_SPACE_LEFT ? SQL_LEFT : SQL_RIGHT;
    f->fan_out = 0; /* this is another row */
    forward(f, j, unpack_row(f, j, side, sql_state_copy(&f->state, key), NULL));
    return true;
}

bool sql_join_step_old_rows(struct sql_flow *f, struct sql_job *job)
{
    struct slice key, mark;

    if (!sql_timeline_take(f, &f->joins[job->join].rows[job->side], job, &key, &mark))
        return false;
    sql_cache_put(f->state.rows, key, SLICE_NULL);
    return true;
}

void sql_join_expire(struct sql_flow *f, const struct sql_join *j)
{
    const struct sql_join_times *t = &f->joins[j->number];

    if (j->method != SQL_STREAM_STREAM)
        return;
    for (int side = 0; side < SQL_SIDES; side++)
        sql_timeline_expire(f, &t->rows[side], kept_from(f, j, side), SQL_JOB_EXPIRE_ROWS);
    /* This job runs first, while its rows still exist. */
    sql_timeline_expire(f, &t->unmatched, t->clock.closed_ms - j->grace_ms, SQL_JOB_EXPIRE_UNMATCHED);
}

static struct slice make_row_key(struct sql_flow *f, const struct sql_join *j, int side,
                                 const struct sql_change *c, int64_t sequence)
{
    begin_key(f, j, ROWS[side], c);
    sql_number_add(&f->key, c->timestamp);
    sql_number_add(&f->key, sequence);
    return arena_copy(&f->context->scratch, bytes_slice(&f->key));
}

/* Stores the row for later partners, and returns its sequence number. 0: it isn't stored. */
static int64_t keep_row(struct sql_flow *f, const struct sql_join *j, int side, struct sql_change c)
{
    const bool is_expired = c.timestamp < kept_from(f, j, side);
    const bool may_lack_partners = max(c.timestamp - j->sides[!side].reach_ms, 0) < kept_from(f, j, !side);

    if (is_expired || may_lack_partners)
        f->output->late(f->output);
    if (is_expired)
        return 0;
    struct slice key = make_row_key(f, j, side, &c, ++f->sequence);
    struct slice stored = pack_row(f, j, side, &c);
    if (!stored.len)
        return 0;
    sql_cache_put(f->state.rows, key, stored);
    sql_timeline_put(f, &f->joins[j->number].rows[side], c.timestamp, key, SQL_MARK);
    return f->sequence;
}

/* `sequence` is that of keep_row(). */
static void handle_unmatched(struct sql_flow *f, const struct sql_join *j, int side,
                             const struct sql_change *c, int64_t sequence)
{
    struct sql_join_times *t = &f->joins[j->number];
    int64_t last_partner = c->timestamp + j->sides[side].reach_ms;

    if (!j->sides[side].is_outer)
        return;
    /* As in Kafka Streams, a row that comes after the end of its window gets no grace period. */
    if (sequence && j->awaits_partner && last_partner >= t->clock.closed_ms)
        sql_timeline_put(f, &t->unmatched, last_partner, make_row_key(f, j, side, c, sequence), SQL_MARK);
    else
        forward(f, j, *c);
}

/* Joins the row with its next partner. The job's number is the result of keep_row(). */
bool sql_join_step_stream(struct sql_flow *f, struct sql_job *job)
{
    const struct sql_join *j = &f->steps->joins.v[job->join];
    const struct sql_join_side *other = &j->sides[!job->side];
    const struct sql_change *c = &job->change;
    struct slice partner;
    int64_t timestamp = INT64_MAX;

    if (sql_job_next_row(f, job, &partner))
        timestamp = sql_state_take_time(&f->state, &(struct slice){partner.p, partner.len});
    if (timestamp > c->timestamp + j->sides[job->side].reach_ms) {
        if (!job->is_matched)
            handle_unmatched(f, j, job->side, c, job->number);
        return false;
    }
    job->is_matched = true;
    if (!count_match(f, other))
        return false;
    if (other->is_outer && j->awaits_partner)
        sql_timeline_put(f, &f->joins[j->number].unmatched, timestamp + other->reach_ms,
                         bytes_slice(&job->cursor), SLICE_NULL);
    forward(f, j, combine(f, j, job->side, c, partner));
    return true;
}

bool sql_join_step_keep(struct sql_flow *f, struct sql_job *job)
{
    const struct sql_join *j = &f->steps->joins.v[job->join];
    const struct sql_change *c = &job->change;

    if (!has_key(j, c)) {
        handle_unmatched(f, j, job->side, c, 0);
        return false;
    }
    struct sql_job *match = sql_work_add(f, SQL_JOB_MATCH_STREAM, j->number, c);
    match->side = job->side;
    match->number = keep_row(f, j, job->side, *c);
    match->prefix = begin_key(f, j, ROWS[!job->side], c).len;
    bytes_add(&match->cursor, f->key.p, f->key.len);
    sql_number_add(&match->cursor, max(c->timestamp - j->sides[!job->side].reach_ms, 0));
    return false;
}

static void join_streams(struct sql_flow *f, const struct sql_join *j, int side, struct sql_change c)
{
    if (c.is_tombstone || !sql_flow_check_time(f, c.timestamp))
        return;
    sql_clock_observe(&f->joins[j->number].clock, f->partition, side, c.timestamp);
    sql_work_add(f, SQL_JOB_KEEP_ROW, j->number, &c)->side = side;
    sql_join_expire(f, j); /* these jobs run first */
}

/* ---- the operator ---- */

static struct sql_value evaluate_on(struct sql_flow *f, const struct sql_join *j, int side,
                                    const struct sql_change *c)
{
    const struct sql_expression *on = j->sides[side].on.value;
    const struct sql_type *type = f->steps->slots.v[j->key_slot].type;
    struct sql_value value;
    struct sql_error why;

    if (c->is_tombstone && sql_expression_as_slot(on) < 0)
        return SQL_NULL_VALUE;
    sql_flow_evaluate(f, on, c->values, &value);
    if (!sql_kind_is_number(value.kind) ||
        sql_value_cast(&f->context->scratch, &value, sql_expression_type(on), type, &value, &why))
        return value;
    f->output->problem(f->output, &why);
    return SQL_NULL_VALUE;
}

void sql_join_push(struct sql_flow *f, const struct sql_join *j, int side, const struct sql_change *c)
{
    struct sql_value *row = sql_flow_new_row(f, c->values);
    struct sql_change keyed = *c;

    row[j->key_slot] = evaluate_on(f, j, side, c);
    keyed.values = row;
    keyed.has_no_key = c->has_no_key && !has_key(j, &keyed);
    if (j->indexed_key.n)
        join_stream_indexed_table(f, j, side, keyed);
    else if (j->method == SQL_STREAM_TABLE)
        join_stream_table(f, j, side, keyed);
    else if (j->method == SQL_STREAM_STREAM)
        join_streams(f, j, side, keyed);
    else if (j->method == SQL_TABLE_TABLE)
        join_tables(f, j, side, keyed);
    else if (side == SQL_LEFT)
        change_referring_row(f, j, keyed);
    else
        change_referred_row(f, j, keyed);
}

void sql_join_init(struct sql_flow *f, const struct sql_join *j)
{
    struct sql_join_times *t = &f->joins[j->number];

    if (j->method != SQL_STREAM_STREAM)
        return;
    sql_clock_load(&t->clock, &f->state, SQL_SPACE_JOIN_CLOCK, j->number);
    t->rows[SQL_LEFT] = (struct sql_timeline){.space = SQL_SPACE_LEFT_TIME, .join = j->number};
    t->rows[SQL_RIGHT] = (struct sql_timeline){.space = SQL_SPACE_RIGHT_TIME, .join = j->number};
    t->unmatched = (struct sql_timeline){.space = SQL_SPACE_UNMATCHED, .join = j->number};
}
