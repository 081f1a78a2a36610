/* Unfinished work is stored as one string of bytes, cut into pieces that fit into a row. Without such work
 * there is no piece.
 *
 * Version 1, which task.c names. Numbers have 8 bytes, and a slice has its length first:
 *   the flow's partition and fan-out; the caller's cause, as a slice; and then each job, the oldest first:
 *     its kind, join and side
 *     if its kind has a row: the timestamp, the window's start and end, `is_tombstone`, `has_no_key`, and each slot that has a type
 *     for table functions, the result of each: the number of its items, and these
 *     `number`, `fan_out`, `is_matched`, the cursor as a slice, and `prefix`
 * What a step changes comes last, so most pieces of a large job are sent only once. */
#include "base/check.h"
#include "sql/flow/operators.h"

enum { PIECE_BYTES = 256 << 10 };

/* For each kind of job: its step, and which of the job's fields it uses. take_job() checks a stored job
 * against this table. */
static const struct kind {
    sql_step_fn *step;
    enum { NO_JOIN, ANY_JOIN, STREAM_JOIN } join;
    bool has_row, has_cursor;
} KINDS[SQL_JOB_KINDS] = {
    [SQL_JOB_CLOCKS] = {sql_flow_step_clocks, .join = NO_JOIN},
    [SQL_JOB_CLOSE_WINDOWS] = {sql_grouping_step_windows, .has_cursor = true},
    [SQL_JOB_EXPIRE_UNMATCHED] = {sql_join_step_unmatched, STREAM_JOIN, .has_cursor = true},
    [SQL_JOB_EXPIRE_ROWS] = {sql_join_step_old_rows, STREAM_JOIN, .has_cursor = true},
    [SQL_JOB_KEEP_ROW] = {sql_join_step_keep, STREAM_JOIN, .has_row = true},
    [SQL_JOB_MATCH_STREAM] = {sql_join_step_stream, STREAM_JOIN, .has_row = true, .has_cursor = true},
    [SQL_JOB_MATCH_INDEX] = {sql_join_step_index, ANY_JOIN, .has_row = true, .has_cursor = true},
    [SQL_JOB_TABLE_FUNCTIONS] = {sql_flow_step_table_functions, .has_row = true},
    [SQL_JOB_FILL_WINDOWS] = {sql_grouping_step_hops, .join = NO_JOIN},
};

/* ---- running ---- */

struct sql_job *sql_work_add(struct sql_flow *f, enum sql_job_kind kind, int join, const struct sql_change *c)
{
    struct sql_work *w = &f->work;
    struct heap *heap = f->context->heap;

    ASSERT(KINDS[kind].has_row == (c != NULL));
    if (w->depth == w->jobs.n) {
        struct sql_job *spare = *vector_add(heap, &w->jobs) = heap_alloc(heap, sizeof *spare);
        bytes_init(&spare->cursor, heap);
        arena_init(&spare->scratch, heap, f->context->scratch.max);
    }
    struct sql_job *job = w->jobs.v[w->depth++];
    *job = (struct sql_job){
        .kind = kind, .join = join, .fan_out = f->fan_out, .cursor = job->cursor, .scratch = job->scratch};
    job->cursor.len = 0;
    if (c)
        job->change = *c;
    return job;
}

bool sql_job_next_row(struct sql_flow *f, struct sql_job *job, struct slice *value)
{
    return sql_cache_next(f->state.rows, &job->cursor, job->prefix, &f->context->scratch, value);
}

/* Runs one step of the job, with the job's own arena as the context's scratch arena. */
static void run_step(struct sql_flow *f, struct sql_job *job)
{
    const struct arena outer = f->context->scratch;

    f->context->scratch = job->scratch;
    arena_reset(&f->context->scratch);
    job->is_done = !KINDS[job->kind].step(f, job);
    job->scratch = f->context->scratch;
    f->context->scratch = outer;
}

void sql_work_run(struct sql_flow *f)
{
    struct sql_work *w = &f->work;

    while (w->depth > 0 && sql_flow_goes_on(f)) {
        run_step(f, w->jobs.v[w->depth - 1]);
        while (w->depth > 0 && w->jobs.v[w->depth - 1]->is_done)
            arena_reset(&w->jobs.v[--w->depth]->scratch);
        if (w->depth > 0 && sql_flow_should_pause(f))
            break;
    }
}

void sql_work_drop(struct sql_flow *f)
{
    struct sql_work *w = &f->work;

    each_value (job, w->jobs) {
        bytes_drop(&job->cursor);
        arena_drop(&job->scratch);
        heap_free(f->context->heap, job);
    }
    vector_drop(f->context->heap, &w->jobs);
    arena_drop(&w->loaded);
}

/* ---- saving ---- */

static struct sql_entry *get_piece(struct sql_flow *f, int number)
{
    sql_key_begin(&f->key, SQL_SPACE_WORK, 0);
    sql_number_add(&f->key, number);
    return sql_cache_get(f->state.rows, bytes_slice(&f->key));
}

static void pack_change(const struct sql_flow *f, struct bytes *out, const struct sql_change *c)
{
    sql_number_add(out, c->timestamp);
    sql_number_add(out, c->window_start);
    sql_number_add(out, c->window_end);
    sql_number_add(out, c->is_tombstone);
    sql_number_add(out, c->has_no_key);
    for (int i = 0; i < f->steps->slots.n; i++)
        if (f->steps->slots.v[i].type)
            sql_value_pack(out, &c->values[i]);
}

static void pack_job(const struct sql_flow *f, struct bytes *out, const struct sql_job *job)
{
    sql_number_add(out, job->kind);
    sql_number_add(out, job->join);
    sql_number_add(out, job->side);
    if (KINDS[job->kind].has_row)
        pack_change(f, out, &job->change);
    for (int i = 0; job->kind == SQL_JOB_TABLE_FUNCTIONS && i < f->steps->table_functions.n; i++) {
        sql_number_add(out, job->lists[i].items.n);
        each (item, job->lists[i].items)
            sql_value_pack(out, item);
    }
    sql_number_add(out, job->number);
    sql_number_add(out, job->fan_out);
    sql_number_add(out, job->is_matched);
    sql_slice_add(out, slice_of(job->cursor.len ? job->cursor.p : NULL, job->cursor.len));
    sql_number_add(out, job->prefix);
}

static void pack_work(struct sql_flow *f, struct bytes *out)
{
    f->value.len = 0;
    if (f->output->pack_cause)
        f->output->pack_cause(f->output, &f->value);
    sql_number_add(out, f->partition);
    sql_number_add(out, f->fan_out);
    sql_slice_add(out, f->value.len ? bytes_slice(&f->value) : SLICE_NULL);
    for (int i = 0; i < f->work.depth; i++)
        if (!f->work.jobs.v[i]->is_done)
            pack_job(f, out, f->work.jobs.v[i]);
}

void sql_work_save(struct sql_flow *f)
{
    struct bytes packed = {.heap = f->context->heap};
    int n = 0;

    if (f->work.depth > 0)
        pack_work(f, &packed);
    for (size_t at = 0; at < packed.len; at += PIECE_BYTES) {
        struct slice piece = slice_of(packed.p + at, min(packed.len - at, PIECE_BYTES));
        struct sql_entry *entry = get_piece(f, n++);
        if (!slice_eq(piece, slice_of(entry->value, entry->len))) /* An unchanged piece isn't sent again. */
            sql_cache_set(f->state.rows, entry, piece);
    }
    for (int i = n; i < f->work.stored_pieces; i++)
        sql_cache_set(f->state.rows, get_piece(f, i), SLICE_NULL);
    f->work.stored_pieces = n;
    bytes_drop(&packed);
}

/* ---- loading ---- */

static struct sql_change take_change(struct sql_flow *f, struct slice *rest)
{
    struct sql_value *row = sql_flow_new_row(f, NULL);
    struct sql_change c = {.values = row};

    c.timestamp = sql_state_take_number(&f->state, rest);
    c.window_start = sql_state_take_number(&f->state, rest);
    c.window_end = sql_state_take_number(&f->state, rest);
    c.is_tombstone = sql_state_take_number(&f->state, rest);
    c.has_no_key = sql_state_take_number(&f->state, rest);
    for (int i = 0; i < f->steps->slots.n; i++)
        if (f->steps->slots.v[i].type)
            row[i] = sql_state_take_value(&f->state, rest, f->steps->slots.v[i].type);
    return c;
}

static const struct sql_value *take_lists(struct sql_flow *f, struct slice *rest)
{
    const struct sql_planned_calls *calls = &f->steps->table_functions;
    struct sql_value *lists = arena_array(&f->context->scratch, *lists, calls->n);

    for (int i = 0; i < calls->n; i++) {
        int n = sql_state_take_below(&f->state, rest, min(rest->len, INT32_MAX));
        struct sql_value *items = arena_array(&f->context->scratch, *items, n);
        for (int k = 0; k < n; k++)
            items[k] = sql_state_take_value(&f->state, rest, f->steps->slots.v[calls->v[i].slot].type);
        lists[i] = SQL_ITEMS_VALUE(SQL_ARRAY, items, n);
    }
    return lists;
}

/* Decodes one stored job, and puts it on the stack. Fails the query if the job doesn't fit its kind or the
 * plan, because its steps trust these fields. */
static void take_job(struct sql_flow *f, struct slice *rest)
{
    struct sql_state *s = &f->state;
    enum sql_job_kind number = sql_state_take_below(s, rest, SQL_JOB_KINDS);
    const struct kind *kind = &KINDS[number];
    int join = sql_state_take_below(s, rest, kind->join == NO_JOIN ? 1 : f->steps->joins.n);
    int side = sql_state_take_below(s, rest, SQL_SIDES);
    struct sql_change c = {0};

    if (kind->has_row)
        c = take_change(f, rest);

    struct sql_job *job = sql_work_add(f, number, join, kind->has_row ? &c : NULL);

    job->side = side;
    if (number == SQL_JOB_TABLE_FUNCTIONS)
        job->lists = take_lists(f, rest);
    job->number = sql_state_take_time(s, rest);
    job->fan_out = sql_state_take_time(s, rest);
    job->is_matched = sql_state_take_number(s, rest);
    struct slice cursor = sql_state_take_slice(s, rest);
    bytes_add(&job->cursor, cursor.p, cursor.len);
    job->prefix = sql_state_take_below(s, rest, cursor.len + 1);
    if (sql_state_check(s, kind->has_cursor == (job->prefix > 0)) && kind->join == STREAM_JOIN)
        sql_state_check(s, f->steps->joins.v[join].method == SQL_STREAM_STREAM && c.timestamp >= 0 &&
                               c.timestamp <= SQL_TIME_MAX);
}

void sql_work_load(struct sql_flow *f)
{
    struct sql_work *w = &f->work;
    struct bytes packed = {.heap = f->context->heap};
    const struct arena outer = f->context->scratch;

    for (;; w->stored_pieces++) {
        const struct sql_entry *piece = get_piece(f, w->stored_pieces);

        if (!piece->len)
            break;
        bytes_add(&packed, piece->value, piece->len);
    }
    /* The jobs' rows go into a new arena, which lasts as long as the flow. */
    arena_init(&f->context->scratch, f->context->heap, SIZE_MAX);
    if (packed.len) {
        struct slice rest = arena_copy(&f->context->scratch, bytes_slice(&packed));
        f->partition = (int32_t)sql_state_take_number(&f->state, &rest);
        f->fan_out = sql_state_take_time(&f->state, &rest);
        w->stored_cause = sql_state_take_slice(&f->state, &rest);
        do
            take_job(f, &rest);
        while (rest.len && !f->state.rows->has_failed);
    }
    w->loaded = f->context->scratch;
    f->context->scratch = outer;
    bytes_drop(&packed);
}
