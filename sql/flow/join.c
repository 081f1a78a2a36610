/* The four methods of joining. Their results, timestamps and tombstones are those of Kafka Streams. NULL matches nothing.
 *
 * A stored row has its timestamp, the bounds of its window if the inputs have windows, its value of ON, and its side's stored slots. */
#include "sql/flow/operators.h"
#include <sys/param.h>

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

    joined.timestamp = MAX(joined.timestamp, c->timestamp);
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
    struct sql_entry *entry = sql_state_get(&f->state, begin_key(f, j, ROWS[side], c));
    bool existed = entry->len > 0;

    sql_state_set(&f->state, entry, pack_row(f, j, side, c));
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
        sql_state_put(&f->state, key, pack_row(f, j, side, &c));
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
    sql_state_put(&f->state, bytes_slice(&f->key), value);
}

/* Returns whether the table had a row with this key. A tombstone gets the values of that row. */
static bool update_indexed_table(struct sql_flow *f, const struct sql_join *j, int side, struct sql_change *c)
{
    sql_key_begin(&f->key, ROWS[side], j->number);
    sql_flow_pack_slots(&f->key, side == SQL_LEFT ? &j->left_key : &j->indexed_key, c->values);
    sql_flow_pack_window(f, &f->key, c);
    struct slice key = arena_copy(&f->context->scratch, bytes_slice(&f->key));
    struct slice stored = sql_state_copy(&f->state, key);

    sql_state_put(&f->state, key, pack_row(f, j, side, c));
    if (stored.len) {
        struct sql_change old = unpack_row(f, j, side, stored, NULL);
        put_reference(f, j, &old, key, SLICE_NULL);
        if (c->is_tombstone)
            c->values = old.values;
    }
    put_reference(f, j, c, key, SQL_MARK);
    return stored.len > 0;
}

/* Joins a change with each row that the other side's index has for it. Returns whether there is one. */
static bool emit_indexed_matches(struct sql_flow *f, const struct sql_join *j, int side,
                                 const struct sql_change *c)
{
    struct slice prefix = begin_key(f, j, SQL_SPACE_REFERENCE, c);
    struct sql_state_scan scan = sql_state_scan_begin(&f->state, prefix, prefix.len);
    bool is_matched = false;

    while (sql_state_scan_next(&scan)) {
        is_matched = true;
        if (j->method == SQL_STREAM_TABLE && !count_match(f, &j->sides[!side]))
            break;
        sql_state_take(&f->state, &scan.key, scan.prefix);
        struct sql_change joined = combine(f, j, side, c, sql_state_copy(&f->state, scan.key));
        joined.timestamp = c->timestamp;
        forward(f, j, joined);
    }
    sql_state_scan_end(&scan);
    return is_matched;
}

static void join_stream_indexed_table(struct sql_flow *f, const struct sql_join *j, int side,
                                      struct sql_change c)
{
    if (side == SQL_RIGHT)
        update_indexed_table(f, j, side, &c);
    else if (!c.is_tombstone && !emit_indexed_matches(f, j, side, &c) && j->sides[side].is_outer)
        forward(f, j, c);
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
    emit_indexed_matches(f, j, SQL_RIGHT, &c);
}

/* ---- two streams ---- */

/* The timestamp of the oldest row that a side keeps. Kafka Streams leaves out the first millisecond, which only a one-sided window
 * still needs. */
static int64_t kept_from(const struct sql_flow *f, const struct sql_join *j, int side)
{
    const struct sql_clock *clock = &f->joins[j->number].clock;
    int64_t before = j->sides[SQL_RIGHT].reach_ms, after = j->sides[SQL_LEFT].reach_ms;

    return MIN(clock->closed_ms, clock->newest_ms[side]) - before - after - j->grace_ms +
           (before > 0 && after > 0);
}

static void emit_unmatched(struct sql_flow *f, int join, const struct sql_state_scan *row, struct slice key)
{
    const struct sql_join *j = &f->steps->joins.v[join];
    int side = key.len && key.p[0] == SQL_SPACE_LEFT ? SQL_LEFT : SQL_RIGHT;
    int64_t fan_out = f->fan_out;

    f->fan_out = 0; /* this is another row */
    forward(f, j, unpack_row(f, j, side, sql_state_copy(&f->state, key), NULL));
    f->fan_out = fan_out;
}

static void delete_row(struct sql_flow *f, int join, const struct sql_state_scan *row, struct slice key)
{
    sql_state_put(&f->state, key, SLICE_NULL);
}

void sql_join_expire(struct sql_flow *f, const struct sql_join *j)
{
    struct sql_join_times *t = &f->joins[j->number];

    if (j->method != SQL_STREAM_STREAM)
        return;
    sql_timeline_expire(f, &t->unmatched, t->clock.closed_ms - j->grace_ms, emit_unmatched);
    for (int side = 0; side < SQL_SIDES; side++)
        sql_timeline_expire(f, &t->rows[side], kept_from(f, j, side), delete_row);
}

/* Returns whether the row has a partner. */
static bool emit_matches(struct sql_flow *f, const struct sql_join *j, int side, const struct sql_change *c)
{
    const struct sql_join_side *other = &j->sides[!side];
    size_t prefix = begin_key(f, j, ROWS[!side], c).len;
    bool is_matched = false;

    sql_number_add(&f->key, MAX(c->timestamp - other->reach_ms, 0));
    struct sql_state_scan scan = sql_state_scan_begin(&f->state, bytes_slice(&f->key), prefix);
    while (sql_state_scan_next(&scan)) {
        struct slice value = scan.value;
        int64_t timestamp = sql_state_take_time(&f->state, &value);
        if (timestamp > c->timestamp + j->sides[side].reach_ms)
            break;
        is_matched = true;
        if (!count_match(f, other))
            break;
        if (other->is_outer && j->awaits_partner)
            sql_timeline_put(f, &f->joins[j->number].unmatched, timestamp + other->reach_ms, scan.key,
                             SLICE_NULL);
        forward(f, j, combine(f, j, side, c, scan.value));
    }
    sql_state_scan_end(&scan);
    return is_matched;
}

/* Stores the row for later partners, and returns its key. Null: it isn't stored. */
static struct slice keep_row(struct sql_flow *f, const struct sql_join *j, int side, struct sql_change c)
{
    const bool is_expired = c.timestamp < kept_from(f, j, side);
    const bool may_lack_partners = MAX(c.timestamp - j->sides[!side].reach_ms, 0) < kept_from(f, j, !side);

    if (is_expired || may_lack_partners)
        f->output->late(f->output);
    if (is_expired)
        return SLICE_NULL;
    begin_key(f, j, ROWS[side], &c);
    sql_number_add(&f->key, c.timestamp);
    sql_number_add(&f->key, ++f->sequence);
    struct slice key = arena_copy(&f->context->scratch, bytes_slice(&f->key));
    struct slice stored = pack_row(f, j, side, &c);
    if (!stored.len)
        return SLICE_NULL;
    sql_state_put(&f->state, key, stored);
    sql_timeline_put(f, &f->joins[j->number].rows[side], c.timestamp, key, SQL_MARK);
    return key;
}

static void join_streams(struct sql_flow *f, const struct sql_join *j, int side, struct sql_change c)
{
    struct sql_join_times *t = &f->joins[j->number];

    if (c.is_tombstone || !sql_flow_check_time(f, c.timestamp))
        return;
    sql_clock_observe(&t->clock, f->partition, side, c.timestamp);
    sql_join_expire(f, j);
    struct slice key = has_key(j, &c) ? keep_row(f, j, side, c) : SLICE_NULL;
    if ((has_key(j, &c) && emit_matches(f, j, side, &c)) || !j->sides[side].is_outer)
        return;
    /* As in Kafka Streams, a row that comes after the end of its window gets no grace period. */
    int64_t last_partner = c.timestamp + j->sides[side].reach_ms;
    if (key.len && j->awaits_partner && last_partner >= t->clock.closed_ms)
        sql_timeline_put(f, &t->unmatched, last_partner, key, SQL_MARK);
    else
        forward(f, j, c);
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
