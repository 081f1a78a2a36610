/* The operator for GROUP BY, windows and HAVING. An aggregate that has no room for a row leaves the row out,
 * and reports that; the group's other aggregates still take the row.
 *
 * A stored group has: one byte that says whether the query's result has the group's row; the group's newest
 * timestamp; and for each aggregate, the length of its state and that state. */
#include "sql/flow/operators.h"

/* An aggregate whose state is large must leave some of the group's room to the other aggregates, such as MAX
 * and COUNT_DISTINCT. */
enum { LARGE_STATE_BYTES = 20 * 1000, LARGE_GROUP_BYTES_MAX = SQL_STATE_BYTES_MAX - 5 * LARGE_STATE_BYTES };
enum { COMBINED_MS = 100 }; /* the time between two commits of a query that has caught up */
/* These limit the groups whose results are delayed; see limit_pending(). */
enum { RELEASE_MS = 1000, FIRST_PENDING_MAX = 16, PENDING_GROWTH_MAX = 16 };

struct group {
    bool is_shown; /* The query's result has a row for this group. */
    int64_t timestamp;
    /* The aggregates' states that take_state() hasn't taken yet; empty for a new group. */
    struct slice states;
};

static inline struct group read_group(struct sql_flow *f, struct slice stored)
{
    struct group g = {.timestamp = INT64_MIN};

    if (stored.len) {
        g.is_shown = stored.p[0];
        g.states = slice_of(stored.p + 1, stored.len - 1);
        g.timestamp = sql_state_take_number(&f->state, &g.states);
    }
    return g;
}

static inline struct slice take_state(struct sql_flow *f, struct group *g)
{
    if (!g->states.len)
        return SLICE_NULL;
    return sql_state_take(&f->state, &g->states, sql_state_take_number(&f->state, &g->states));
}

static bool is_final(const struct sql_flow *f)
{
    return f->plan->select->emit == SQL_EMIT_FINAL;
}

/* ---- results ---- */

/* Decodes a group's key into the terms and window bounds of f->group_row, and returns a change with that
 * row. */
static struct sql_change read_key(struct sql_flow *f, struct slice key)
{
    const struct sql_steps *s = f->steps;
    struct sql_change c = {.values = f->group_row};

    sql_state_take(&f->state, &key, SQL_PREFIX_BYTES);
    if (s->window.kind == SQL_WINDOW_TUMBLING || s->window.kind == SQL_WINDOW_HOPPING) {
        c.window_start = sql_state_take_time(&f->state, &key);
        c.window_end = c.window_start + s->window.size_ms;
    }
    for (int i = 0; i < s->group_by.n; i++)
        f->group_row[SQL_GROUP_TERMS + i] =
            sql_state_take_value(&f->state, &key, sql_expression_type(s->group_by.v[i].value));
    if (s->window.kind == SQL_WINDOW_SESSION) {
        c.window_end = sql_state_take_time(&f->state, &key);
        c.window_start = sql_state_take_time(&f->state, &key);
    }
    f->group_row[SQL_GROUP_START] = SQL_INTEGER_VALUE(SQL_BIGINT, c.window_start);
    f->group_row[SQL_GROUP_END] = SQL_INTEGER_VALUE(SQL_BIGINT, c.window_end);
    return c;
}

/* Emits the group's row. If the group is removed or HAVING refuses it, emits a tombstone instead, provided
 * that the result had the row. Returns true if the result has the row now. */
static bool emit_group(struct sql_flow *f, struct slice key, struct slice stored, bool is_removed)
{
    /* One row or flush may emit any number of groups, so each uses an arena that is reset afterwards. */
    struct arena outer = f->context->scratch;
    struct group g = read_group(f, stored);
    struct sql_error why;

    f->context->scratch = f->group_scratch;
    struct sql_change c = read_key(f, key);
    for (int i = 0; i < f->steps->aggregates.n && !is_removed; i++) {
        const struct sql_planned_call *call = &f->steps->aggregates.v[i];
        if (!sql_aggregate_result(&call->compiled->call, take_state(f, &g), &f->group_row[call->slot],
                                  &why)) {
            f->group_row[call->slot] = SQL_NULL_VALUE;
            f->output->problem(f->output, &why);
        }
    }
    c.timestamp = g.timestamp;
    c.group = key;
    c.is_tombstone = is_removed || !sql_flow_holds(f, f->steps->having, c.values);
    if (!c.is_tombstone || g.is_shown)
        sql_flow_emit(f, &c);
    arena_reset(&f->context->scratch);
    f->group_scratch = f->context->scratch;
    f->context->scratch = outer;
    return !c.is_tombstone;
}

/* Emits a cached group, and notes in the group's first byte whether it is shown. This is also the cache's
 * `finish` callback. */
static void emit_entry(void *flow, struct sql_entry *entry)
{
    entry->value[0] =
        emit_group(flow, slice_of(entry->key, entry->key_len), slice_of(entry->value, entry->len), false);
}

/* Emits the pending groups if there are too many, and sets the next limit from how long that took. A flush
 * emits all pending groups without a pause, so only as many may be pending as can be emitted in
 * RELEASE_MS. */
static void limit_pending(struct sql_flow *f)
{
    const int64_t n = sql_cache_count_pending(f->state.rows);

    if (n <= f->pending_max || !f->output->monotonic_ms)
        return;
    const int64_t began_ms = f->output->monotonic_ms(f->output);

    sql_cache_release(f->state.rows);
    f->pending_max = min(n * RELEASE_MS / max(f->output->monotonic_ms(f->output) - began_ms, 1),
                         f->output->is_cautious ? FIRST_PENDING_MAX : n * PENDING_GROWTH_MAX);
}

/* Emits the result of a changed group, at once or combined with its later changes. With EMIT FINAL, the
 * result comes only when the window closes. */
static void announce(struct sql_flow *f, struct sql_entry *entry)
{
    if (is_final(f))
        return;
    if (f->output->wants_every_change)
        emit_entry(f, entry);
    else
        sql_cache_defer(f->state.rows, entry);
    limit_pending(f);
}

/* Emits the pending groups once their rows' timestamps span COMBINED_MS. So a query that reads old records
 * writes as many versions of a group as a live query would have, which matters if a stream is joined with
 * them. All groups are emitted together, which keeps their topic in the order of time. */
static void limit_combining(struct sql_flow *f, int64_t timestamp)
{
    f->pending_from_ms = min(f->pending_from_ms, timestamp);
    f->pending_to_ms = max(f->pending_to_ms, timestamp);
    if (sql_cache_count_pending(f->state.rows) == 0 ||
        (uint64_t)f->pending_to_ms - (uint64_t)f->pending_from_ms >= COMBINED_MS) {
        sql_cache_release(f->state.rows);
        f->pending_from_ms = f->pending_to_ms = timestamp;
    }
}

/* ---- changing a group ---- */

/* One change of a group's aggregates. */
struct update {
    enum { ADD, RETRACT, MERGE } kind;
    int64_t timestamp;
    const struct sql_value *arguments; /* of all aggregates */
    struct group later;                /* for MERGE: the later of the two sessions */
    struct slice refusals; /* for RETRACT: the aggregates that left the row out when it was added */
};

/* If the list `refusals` begins with this aggregate's index, removes that index and returns true. */
static bool take_refusal(struct sql_flow *f, struct slice *refusals, int aggregate)
{
    struct slice rest = *refusals;

    if (!rest.len || sql_state_take_number(&f->state, &rest) != aggregate)
        return false;
    *refusals = rest;
    return true;
}

/* Puts one aggregate's changed state into f->aggregate. Returns false, and reports the reason, if the update
 * fails or makes the group too large. `other_bytes` is the size of the rest of the group. */
static bool change_state(struct sql_flow *f, const struct sql_call *call, struct slice state,
                         size_t other_bytes, struct update *u)
{
    struct bytes *changed = &f->aggregate;
    struct sql_error why;

    changed->len = 0;
    bytes_add(changed, state.p, state.len);

    bool ok;
    if (u->kind == ADD)
        ok = sql_aggregate_add(call, changed, u->arguments, f->sequence, &why);
    else if (u->kind == RETRACT)
        ok = sql_aggregate_retract(call, changed, u->arguments, &why);
    else
        ok = sql_aggregate_merge(call, changed, take_state(f, &u->later), &why);

    const size_t bytes_max = changed->len > LARGE_STATE_BYTES ? LARGE_GROUP_BYTES_MAX : SQL_STATE_BYTES_MAX;
    if (ok && changed->len > state.len && other_bytes + changed->len > bytes_max)
        ok = sql_fail_at(&why, call->place,
                         "%s leaves values out, because their group would take more than %zu bytes",
                         call->function->name, bytes_max);
    if (!ok)
        f->output->problem(f->output, &why);
    return ok;
}

/* Applies the update to the `stored` group, and puts the changed group into f->value. An aggregate that can't
 * take the row keeps its state, and is listed in f->refusals. Returns false, after a report, if a retraction
 * fails or the group is too large. `u` can't be used again. */
static bool compute(struct sql_flow *f, struct slice stored, struct update *u)
{
    struct group g = read_group(f, stored);

    f->value.len = f->refusals.len = 0;
    *bytes_more(&f->value, 1) = g.is_shown;
    sql_number_add(&f->value, max(g.timestamp, u->timestamp));
    for (int i = 0; i < f->steps->aggregates.n; i++) {
        const struct sql_call *call = &f->steps->aggregates.v[i].compiled->call;
        struct slice state = take_state(f, &g);
        size_t other_bytes = f->key.len + f->value.len + SQL_NUMBER_BYTES + g.states.len;
        if (!take_refusal(f, &u->refusals, i)) {
            if (change_state(f, call, state, other_bytes, u))
                state = bytes_slice(&f->aggregate);
            else if (u->kind == RETRACT)
                return false;
            else
                sql_number_add(&f->refusals, i);
        }
        sql_number_add(&f->value, state.len);
        bytes_add(&f->value, state.p, state.len);
        if (u->kind != MERGE)
            u->arguments += call->n_arguments;
    }
    return sql_flow_check_size(f, f->key.len + f->value.len);
}

static bool update_group(struct sql_flow *f, struct sql_entry *entry, struct update *u)
{
    if (!compute(f, slice_of(entry->value, entry->len), u))
        return false;
    sql_cache_set(f->state.rows, entry, bytes_slice(&f->value));
    return true;
}

/* Adds the evaluated row to the group of f->key. */
static bool add_row(struct sql_flow *f, int64_t timestamp)
{
    struct sql_entry *entry = sql_cache_get(f->state.rows, bytes_slice(&f->key));
    struct update u = {.kind = ADD, .timestamp = timestamp, .arguments = f->arguments};

    if (!update_group(f, entry, &u))
        return false;
    announce(f, entry);
    return true;
}

static void begin_group_key(struct sql_flow *f, struct slice terms)
{
    sql_key_begin(&f->key, SQL_SPACE_GROUP, 0);
    bytes_add(&f->key, terms.p, terms.len);
}

/* Evaluates the row's terms of GROUP BY into f->terms, and the aggregates' arguments into f->arguments.
 * Returns false if the row belongs to no group. */
static bool evaluate_row(struct sql_flow *f, const struct sql_value *row)
{
    const struct sql_steps *s = f->steps;
    struct sql_value *argument = f->arguments;
    struct sql_value term;

    f->terms.len = 0;
    each (by, s->group_by) {
        if (!sql_flow_evaluate(f, by->value, row, &term))
            return false;
        if (term.kind == SQL_NULL) {
            sql_flow_report(f, by->node->place, "the row is left out, because a term of GROUP BY is NULL");
            return false;
        }
        sql_value_pack(&f->terms, &term);
        if (!sql_flow_check_size(f, f->terms.len))
            return false;
    }
    each (aggregate, s->aggregates)
        for (int k = 0; k < aggregate->compiled->call.n_arguments; k++)
            sql_flow_evaluate(f, aggregate->compiled->arguments[k], row, argument++);
    f->sequence++;
    return true;
}

/* Appends the evaluated row to `out`: the length of f->terms, those terms, and f->arguments. Stops early once
 * `out` has more than `bytes_max`. */
static void pack_evaluated_row(const struct sql_flow *f, struct bytes *out, size_t bytes_max)
{
    sql_number_add(out, f->terms.len);
    bytes_add(out, f->terms.p, f->terms.len);
    for (int i = 0; i < f->steps->n_arguments && out->len <= bytes_max; i++)
        sql_value_pack(out, &f->arguments[i]);
}

static void take_arguments(struct sql_flow *f, struct slice *packed, struct sql_value *arguments)
{
    each (aggregate, f->steps->aggregates) {
        const struct sql_call *call = &aggregate->compiled->call;
        for (int k = 0; k < call->n_arguments; k++)
            *arguments++ = sql_state_take_value(&f->state, packed, call->arguments[k].type);
    }
}

/* ---- tables ---- */

/* Returns the start of a table row's *contribution*, which is stored so that the row can be retracted later.
 * A contribution has the evaluated row, and then the refusals, which the caller appends. Returns a null slice
 * if it could become too large. */
static struct slice pack_contribution(struct sql_flow *f, struct slice key)
{
    f->value.len = 0;
    pack_evaluated_row(f, &f->value, SQL_STATE_BYTES_MAX);
    if (!sql_flow_check_size(f, key.len + f->value.len + (size_t)f->steps->aggregates.n * SQL_NUMBER_BYTES))
        return SLICE_NULL;
    return arena_copy(&f->context->scratch, bytes_slice(&f->value));
}

/* Takes a row out of the group `entry`. `packed` is the row's contribution, without its terms. */
static bool retract_row(struct sql_flow *f, struct sql_entry *entry, struct slice packed, int64_t timestamp)
{
    struct sql_value *arguments = arena_array(&f->context->scratch, *arguments, f->steps->n_arguments);

    take_arguments(f, &packed, arguments);
    return update_group(
        f, entry,
        &(struct update){
            .kind = RETRACT, .timestamp = timestamp, .arguments = arguments, .refusals = packed});
}

/* Applies a change of an input table: retracts the key's old row from its group, adds the new row to its
 * group, and stores the new row's contribution. */
static void replace_row(struct sql_flow *f, const struct sql_change *c)
{
    sql_key_begin(&f->key, SQL_SPACE_CONTRIBUTION, 0);
    sql_flow_pack_slots(&f->key, &f->steps->input_key, c->values);
    sql_flow_pack_window(f, &f->key, c);
    struct slice key = arena_copy(&f->context->scratch, bytes_slice(&f->key));
    struct slice old = sql_state_copy(&f->state, key);
    struct slice added = SLICE_NULL;

    if (!c->is_tombstone && evaluate_row(f, c->values))
        added = pack_contribution(f, key);

    const bool was_counted = old.len > 0;
    bool is_counted = false;
    bool stays = false; /* The row stays in its group, which then emits only one change. */

    if (was_counted) {
        struct slice terms = sql_state_take(&f->state, &old, sql_state_take_number(&f->state, &old));
        struct update add = {.kind = ADD, .timestamp = c->timestamp, .arguments = f->arguments};
        begin_group_key(f, terms);
        struct sql_entry *entry = sql_cache_get(f->state.rows, bytes_slice(&f->key));
        if (!retract_row(f, entry, old, c->timestamp))
            return; /* the old row still counts */
        stays = added.len && slice_eq(terms, bytes_slice(&f->terms));
        is_counted = stays && update_group(f, entry, &add);
        announce(f, entry);
    }
    if (added.len && !stays) {
        begin_group_key(f, bytes_slice(&f->terms));
        is_counted = add_row(f, c->timestamp);
    }
    f->value.len = 0;
    if (is_counted) {
        bytes_add(&f->value, added.p, added.len);
        bytes_add(&f->value, f->refusals.p, f->refusals.len);
    }
    if (was_counted || is_counted)
        sql_cache_put(f->state.rows, key, bytes_slice(&f->value));
}

/* ---- windows ---- */

/* Adds the evaluated row to the window at *start and to later ones, until the output wants a pause. Returns
 * whether windows remain. */
static bool fill_windows(struct sql_flow *f, int64_t timestamp, int64_t *start)
{
    do {
        sql_key_begin(&f->key, SQL_SPACE_GROUP, 0);
        sql_number_add(&f->key, *start);
        bytes_add(&f->key, f->terms.p, f->terms.len);
        add_row(f, timestamp);
        f->fan_out++;
        f->windows.first_ms = min(f->windows.first_ms, *start);
        *start += f->steps->window.advance_ms;
    } while (*start <= timestamp && sql_flow_goes_on(f) && !sql_flow_should_pause(f));
    return *start <= timestamp;
}

/* Goes on adding a row to its hopping windows, after a pause. job->number is the start of the next window.
 * job->cursor is no key here: it holds the row's timestamp and the evaluated row. */
bool sql_grouping_step_hops(struct sql_flow *f, struct sql_job *job)
{
    struct slice packed = bytes_slice(&job->cursor);
    const int64_t timestamp = sql_state_take_time(&f->state, &packed);
    const struct slice terms = sql_state_take_slice(&f->state, &packed);

    f->terms.len = 0;
    bytes_add(&f->terms, terms.p, terms.len);
    take_arguments(f, &packed, f->arguments);

    /* The job may come from the stored state, which may be damaged. */
    const bool is_intact = f->steps->window.kind == SQL_WINDOW_HOPPING && timestamp <= SQL_TIME_MAX &&
                           job->number <= timestamp && timestamp - job->number < f->steps->window.size_ms;
    return sql_state_check(&f->state, is_intact) && fill_windows(f, timestamp, &job->number);
}

/* Adds the evaluated row to each open tumbling or hopping window that contains it. The row is reported as
 * late if any of its windows has closed. Most rows are done before a pause is due, so only the others get a
 * job. */
static void add_to_windows(struct sql_flow *f, int64_t timestamp, int64_t stream_time)
{
    const struct sql_window *w = &f->steps->window;
    int64_t start = max(timestamp - w->size_ms + w->advance_ms, 0) / w->advance_ms * w->advance_ms;
    int64_t last_closed = stream_time - w->grace_ms - w->size_ms;

    if (start <= last_closed) {
        f->output->late(f->output);
        start = (last_closed / w->advance_ms + 1) * w->advance_ms;
    }
    if (start > timestamp || !fill_windows(f, timestamp, &start))
        return;
    f->value.len = 0;
    sql_number_add(&f->value, timestamp);
    pack_evaluated_row(f, &f->value, SQL_JOB_BYTES_MAX);
    if (f->value.len >
        SQL_JOB_BYTES_MAX) { /* The row is too large for a job, so it is finished without a pause. */
        while (sql_flow_goes_on(f) && fill_windows(f, timestamp, &start))
            continue;
        return;
    }
    struct sql_job *job = sql_work_add(f, SQL_JOB_FILL_WINDOWS, 0, NULL);

    job->number = start;
    bytes_add(&job->cursor, f->value.p, f->value.len);
}

struct session {
    int64_t start, end;
    struct slice key, stored;
};
enum { NEIGHBOURS_MAX = 2 }; /* sessions are more than a gap apart, so a row reaches no more of them */

/* Finds the group's sessions that lie within one gap of the timestamp, the earlier one first. Returns their
 * number. */
static int find_sessions(struct sql_flow *f, int64_t timestamp, struct session found[NEIGHBOURS_MAX])
{
    int64_t gap = f->steps->window.size_ms;
    int n = 0;

    begin_group_key(f, bytes_slice(&f->terms));
    size_t prefix = f->key.len;
    struct slice stored;

    sql_number_add(&f->key, max(timestamp - gap, 0));
    while (n < NEIGHBOURS_MAX &&
           sql_cache_next(f->state.rows, &f->key, prefix, &f->context->scratch, &stored)) {
        struct slice key = arena_copy(&f->context->scratch, bytes_slice(&f->key));
        struct sql_change c = read_key(f, key);
        if (c.window_start > timestamp + gap)
            break;
        found[n++] = (struct session){c.window_start, c.window_end, key, stored};
    }
    return n;
}

/* Adds the evaluated row to a session: a new one, a neighbour that the row extends, or two neighbours that
 * the row merges. The bounds are part of a session's key, so the old sessions are replaced. */
static void add_to_session(struct sql_flow *f, int64_t timestamp, int64_t stream_time)
{
    struct session old[NEIGHBOURS_MAX];
    const int n = find_sessions(f, timestamp, old);
    int64_t start = timestamp;
    int64_t end = timestamp;
    struct slice stored = SLICE_NULL;

    if (n > 0) {
        start = min(old[0].start, timestamp);
        end = max(old[n - 1].end, timestamp);
        stored = old[0].stored;
    }

    if (end < stream_time - f->steps->window.grace_ms - f->steps->window.size_ms) {
        f->output->late(f->output);
        return;
    }
    begin_group_key(f, bytes_slice(&f->terms));
    sql_number_add(&f->key, end);
    sql_number_add(&f->key, start);
    struct slice key = arena_copy(&f->context->scratch, bytes_slice(&f->key));
    if (n > 1) {
        if (!compute(f, stored, &(struct update){.kind = MERGE, .later = read_group(f, old[1].stored)}))
            return;
        stored = arena_copy(&f->context->scratch, bytes_slice(&f->value));
    }
    if (!compute(f, stored, &(struct update){.kind = ADD, .timestamp = end, .arguments = f->arguments}))
        return;
    /* As in Kafka Streams, the old sessions get tombstones even if the bounds stay, unless all rows have one
     * timestamp. */
    for (int i = 0; i < n && start < end; i++) {
        emit_group(f, old[i].key, old[i].stored, true);
        sql_cache_put(f->state.rows, old[i].key, SLICE_NULL);
        sql_timeline_put(f, &f->windows, old[i].end, old[i].key, SLICE_NULL);
        f->value.p[0] = false; /* The new session isn't shown yet. */
    }
    if (!is_final(f))
        f->value.p[0] = emit_group(f, key, bytes_slice(&f->value), false);
    sql_cache_put(f->state.rows, key, bytes_slice(&f->value));
    sql_timeline_put(f, &f->windows, end, key, SQL_PRESENT);
}

/* Deletes the oldest closed window, and with EMIT FINAL emits its result. For tumbling and hopping windows,
 * the timeline has the groups themselves. For sessions, it has only their keys. */
bool sql_grouping_step_windows(struct sql_flow *f, struct sql_job *job)
{
    struct slice rest, stored;

    if (!sql_timeline_take(f, &f->windows, job, &rest, &stored))
        return false;
    struct slice key = bytes_slice(&job->cursor);
    if (f->steps->window.kind == SQL_WINDOW_SESSION) {
        key = rest;
        stored = sql_state_copy(&f->state, key);
        sql_cache_put(f->state.rows, key, SLICE_NULL);
    }
    if (is_final(f))
        emit_group(f, key, stored, false);
    return true;
}

void sql_grouping_expire(struct sql_flow *f)
{
    const struct sql_window *w = &f->steps->window;
    int64_t limit = f->clock.closed_ms - w->grace_ms - w->size_ms;

    /* A window that starts exactly at `limit` is closed, but a session that ends there can still be
     * extended. */
    if (w->kind != SQL_WINDOW_NONE)
        sql_timeline_expire(f, &f->windows, limit + (w->kind != SQL_WINDOW_SESSION), SQL_JOB_CLOSE_WINDOWS);
}

/* ---- the operator ---- */

void sql_grouping_push(struct sql_flow *f, const struct sql_change *c)
{
    enum sql_window_kind window = f->steps->window.kind;

    if (window == SQL_WINDOW_NONE && f->steps->purpose == SQL_FOR_TOPIC)
        limit_combining(f, c->timestamp);
    if (f->steps->reads_table) {
        replace_row(f, c);
        return;
    }
    if (c->is_tombstone || !evaluate_row(f, c->values))
        return;
    if (window == SQL_WINDOW_NONE) {
        begin_group_key(f, bytes_slice(&f->terms));
        add_row(f, c->timestamp);
    } else if (sql_flow_check_time(f, c->timestamp)) {
        int64_t stream_time = sql_clock_observe(&f->clock, f->partition, SQL_LEFT, c->timestamp);
        if (window == SQL_WINDOW_SESSION)
            add_to_session(f, c->timestamp, stream_time);
        else
            add_to_windows(f, c->timestamp, stream_time);
        sql_grouping_expire(f);
    }
}

void sql_grouping_init(struct sql_flow *f)
{
    const struct sql_steps *s = f->steps;
    struct heap *heap = f->context->heap;
    int n_slots = SQL_GROUP_TERMS + s->group_by.n + s->aggregates.n;

    bytes_init(&f->terms, heap);
    bytes_init(&f->aggregate, heap);
    bytes_init(&f->refusals, heap);
    arena_init(&f->group_scratch, heap, SIZE_MAX);
    f->group_row = heap_array(heap, *f->group_row, n_slots + s->n_arguments);
    f->arguments = f->group_row + n_slots;
    f->pending_max = FIRST_PENDING_MAX;
    f->state.rows->finish = emit_entry;
    f->state.rows->user = f;
    f->windows.space = s->window.kind == SQL_WINDOW_SESSION ? SQL_SPACE_SESSION_END : SQL_SPACE_GROUP;
    if (s->window.kind != SQL_WINDOW_NONE)
        sql_clock_load(&f->clock, &f->state, SQL_SPACE_GROUP_CLOCK, 0);
}

void sql_grouping_drop(struct sql_flow *f)
{
    sql_clock_drop(&f->clock);
    bytes_drop(&f->terms);
    bytes_drop(&f->aggregate);
    bytes_drop(&f->refusals);
    arena_drop(&f->group_scratch);
    heap_free(f->context->heap, f->group_row);
}
