/* The operator for the four methods of joining. Their results, timestamps and tombstones are those of Kafka
 * Streams. NULL matches nothing.
 *
 * A stored row has its timestamp, the bounds of its window if the inputs have windows, its value of ON, and
 * its side's stored slots. */
#include "sql/flow/operators.h"

/* The most results for one input row. Without a limit, the matches of several joins would multiply. */
enum { FAN_OUT_MAX = 1000 * 1000 };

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

/* Encodes the row for the state into f->value, and returns those bytes. Returns a null slice for a tombstone.
 * A row that is too large to store becomes a tombstone. */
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

/* Decodes a stored row of this side. The other slots get the values of the row `partner`, or SQL's NULL if
 * `partner` is NULL. */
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
    each_value (slot, *slots)
        row[slot] = sql_state_take_value(&f->state, &stored, f->steps->slots.v[slot].type);
    return c;
}

/* Joins a change of one side with the stored row `partner` of the other side. A tombstone deletes the joined
 * row, unless an outer join keeps the partner alone. */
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

/* Counts one more match for the current input row. Returns false, after a report, if the row has too many. */
static bool count_match(struct sql_flow *f, const struct sql_join_side *partner)
{
    if (++f->fan_out <= FAN_OUT_MAX)
        return true;
    sql_flow_report(f, partner->on.node->place,
                    "the row gives more than a million results, so its further matches are left out");
    return false;
}

/* ---- tables ---- */

/* Stores or deletes a table's row under its value of ON. Returns true if the table had a row with this
 * key. */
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

/* A change of the table is only stored. A row of the stream is joined with the table's present row. */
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

/* Joins two tables on their primary keys. A change on either side is stored, and changes the joined row. */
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

/* Adds or deletes the index entry that leads from the row's value of ON to the row's key. A null `value`
 * deletes the entry. */
static void put_reference(struct sql_flow *f, const struct sql_join *j, const struct sql_change *c,
                          struct slice row_key, struct slice value)
{
    if (c->is_tombstone || !has_key(j, c))
        return;
    begin_key(f, j, SQL_SPACE_REFERENCE, c);
    bytes_add(&f->key, row_key.p, row_key.len);
    sql_cache_put(f->state.rows, bytes_slice(&f->key), value);
}

/* Stores or deletes a table's row under its primary key, and moves its entry in the index. Returns true if
 * the table had a row with this key. A tombstone gets the values of that old row, so that its old partner can
 * be found. */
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
    put_reference(f, j, c, key, SQL_PRESENT);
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

/* Joins the job's row with the next row that the index has for it. At the end, an outer join forwards a
 * stream's row that had no match. */
bool sql_join_step_index(struct sql_flow *f, struct sql_job *job)
{
    const struct sql_join *j = &f->steps->joins.v[job->join];
    const bool is_stream = j->method == SQL_STREAM_TABLE;
    struct slice unused;

    if (!sql_job_next_row(f, job, &unused)) {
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

/* In a foreign-key join, handles a change of the left table, whose rows each refer to one row of the right
 * table. */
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

/* In a foreign-key join, handles a change of the right table, which affects all left rows that refer to
 * it. */
static void change_referred_row(struct sql_flow *f, const struct sql_join *j, struct sql_change c)
{
    update_table(f, j, SQL_RIGHT, &c);
    match_by_index(f, j, SQL_RIGHT, &c);
}

/* ---- two streams ---- */

/* Returns the oldest timestamp for which a side still keeps rows. Kafka Streams drops the rows of the first
 * millisecond; they are kept only if WITHIN reaches in a single direction, and so still needs them. */
static int64_t kept_from(const struct sql_flow *f, const struct sql_join *j, int side)
{
    const struct sql_clock *clock = &f->joins[j->number].clock;
    const int64_t before = j->sides[SQL_RIGHT].reach_ms;
    const int64_t after = j->sides[SQL_LEFT].reach_ms;

    return min(clock->closed_ms, clock->newest_ms[side]) - before - after - j->grace_ms +
           (before > 0 && after > 0);
}

/* Forwards the oldest row of an outer join that has waited in vain for a partner. */
bool sql_join_step_unmatched(struct sql_flow *f, struct sql_job *job)
{
    const struct sql_join *j = &f->steps->joins.v[job->join];
    struct slice key, unused;

    if (!sql_timeline_take(f, &f->joins[job->join].unmatched, job, &key, &unused)) {
        f->fan_out = job->fan_out;
        return false;
    }
    int side = key.len && key.p[0] == SQL_SPACE_LEFT ? SQL_LEFT : SQL_RIGHT;
    f->fan_out = 0; /* This isn't the current input row, so its results are counted on their own. */
    forward(f, j, unpack_row(f, j, side, sql_state_copy(&f->state, key), NULL));
    return true;
}

/* Deletes a side's oldest row, if no row that is still in time can match it. */
bool sql_join_step_old_rows(struct sql_flow *f, struct sql_job *job)
{
    struct slice key, unused;

    if (!sql_timeline_take(f, &f->joins[job->join].rows[job->side], job, &key, &unused))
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
    /* The newest job runs first. So the unmatched rows are forwarded before the jobs above delete them. */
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

/* Stores a stream's row for later partners, and returns its sequence number, or 0 if the row is too late or
 * too large to store. The row is also reported as late if some of its partners may have expired. */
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
    sql_timeline_put(f, &f->joins[j->number].rows[side], c.timestamp, key, SQL_PRESENT);
    return f->sequence;
}

/* Handles a row that has found no partner. An outer join forwards the row, either now or when no partner can
 * come any more. `sequence` is the result of keep_row(). */
static void handle_unmatched(struct sql_flow *f, const struct sql_join *j, int side,
                             const struct sql_change *c, int64_t sequence)
{
    struct sql_join_times *t = &f->joins[j->number];
    int64_t last_partner = c->timestamp + j->sides[side].reach_ms;

    if (!j->sides[side].is_outer)
        return;
    /* As in Kafka Streams, a row that comes after the end of its window gets no grace period. */
    if (sequence && j->awaits_partner && last_partner >= t->clock.closed_ms)
        sql_timeline_put(f, &t->unmatched, last_partner, make_row_key(f, j, side, c, sequence), SQL_PRESENT);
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
    /* The partner has a match now, so it must not be forwarded alone later. */
    if (other->is_outer && j->awaits_partner)
        sql_timeline_put(f, &f->joins[j->number].unmatched, timestamp + other->reach_ms,
                         bytes_slice(&job->cursor), SLICE_NULL);
    forward(f, j, combine(f, j, job->side, c, partner));
    return true;
}

/* Stores the job's row, and adds the job that joins it with the other side's rows in the range of WITHIN. */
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
    sql_join_expire(f, j); /* These jobs are newer, so old rows expire before this row looks for partners. */
}

/* ---- the operator ---- */

/* Returns the row's value of ON, or NULL if the evaluation fails. Numbers are cast to the type of the join's
 * key, so that both sides encode equal numbers alike. */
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
