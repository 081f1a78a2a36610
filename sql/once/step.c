#include "sql/once/step.h"
#include "sql/common/disk.h"
#include "sql/once/standard.h"

enum {
    PROGRESS_INTERVAL_MS = 100,
    CALLS_PER_TICK = 256,
    INSTRUCTIONS_PER_TICK = 10000,
    SORTS_KIB = 16 << 10,       /* for all sorts of a query */
    ROWS_BYTES_MAX = 512 << 20, /* for the current rows of all steps */
};

/* ---- building ---- */

void *once_step_new(struct once_query *q, const struct once_kind *kind, struct once_step *input)
{
    struct once_step *s = arena_alloc(q->arena, kind->size);

    *s = (struct once_step){.kind = kind, .query = q, .left.step = input};
    arena_init(&s->values, q->o->heap, SIZE_MAX);
    bytes_init(&s->key, q->o->heap);
    *vector_add(q->arena, &q->steps) = s;
    return s;
}

int once_slot_new(struct once_query *q, struct once_step *producer, const struct sql_type *type)
{
    if (producer)
        *vector_add(q->arena, &producer->slots) = q->slots.n;
    *vector_add(q->arena, &q->slots) = (struct once_slot){.type = type, .producer = producer};
    return q->slots.n - 1;
}

bool once_slots_have(const struct once_slots *slots, int slot)
{
    each_value (other, *slots)
        if (other == slot)
            return true;
    return false;
}

struct once_slots once_need_slots(struct once_query *q, struct once_slots slots)
{
    each (slot, slots)
        q->slots.v[*slot].is_needed = true;
    return slots;
}

struct once_term once_slot_term(struct once_query *q, int slot)
{
    struct once_term term = {.expression = sql_expression_slot(&q->context, slot, q->slots.v[slot].type),
                             .slot = slot};

    *vector_add(q->arena, &term.reads) = slot;
    return term;
}

const struct sql_type *once_term_type(const struct once_term *term)
{
    return term->cast ? term->cast : sql_expression_type(term->expression);
}

void once_add_term(struct once_step *s, struct once_terms *list, const struct once_term *term)
{
    *vector_add(s->query->arena, list) = *term;
    s->has_correlated_term |= term->is_correlated;
}

bool once_is_correlated(const struct once_step *s)
{
    return s &&
           (s->has_correlated_term || once_is_correlated(s->left.step) || once_is_correlated(s->right.step));
}

static bool contains(const struct once_step *s, const struct once_step *part)
{
    return s && (s == part || contains(s->left.step, part) || contains(s->right.step, part));
}

bool once_provides(const struct once_step *s, const struct once_term *term)
{
    each_value (slot, term->reads)
        if (!contains(s, s->query->slots.v[slot].producer))
            return false;
    return true;
}

/* Marks the slots that the term reads as needed, and ends the planning of the term's subqueries. */
static void need_term(struct once_query *q, const struct once_term *term)
{
    once_need_slots(q, term->reads);
    each_value (subquery, term->subqueries) {
        if (subquery->is_complete)
            continue;
        subquery->is_complete = true;
        need_term(q, &subquery->sought);
        need_term(q, &subquery->column);
        once_complete(subquery->step);
    }
}

/* Lists in `out` the needed slots that `from` and its inputs set, and that `s` doesn't set itself. A step
 * that stores rows must store these values with them. */
static void find_carried(const struct once_step *s, const struct once_step *from, struct once_slots *out)
{
    if (!from)
        return;
    each_value (slot, from->slots)
        if (s->query->slots.v[slot].is_needed && !once_slots_have(&s->slots, slot))
            *vector_add(s->query->arena, out) = slot;
    if (!from->kind->hides_inputs) {
        find_carried(s, from->left.step, out);
        find_carried(s, from->right.step, out);
    }
}

/* Ends the planning of one input of `s`. A correlated step is started many times, so an uncorrelated input of
 * it gets a step that stores its rows. A join stores its right input anyway. */
static void complete_input(struct once_step *s, struct once_input *input)
{
    bool is_stored = s->kind == &once_join && input == &s->right;

    if (!input->step)
        return;
    if (once_is_correlated(s) && !once_is_correlated(input->step) && !is_stored &&
        input->step->kind != &once_single_row)
        input->step = once_store_new(input->step);
    find_carried(s, input->step, &input->carried);
    each (key, input->keys)
        need_term(s->query, key);
    once_complete(input->step);
}

void once_complete(struct once_step *s)
{
    if (s->kind->complete)
        s->kind->complete(s);
    each (term, s->terms)
        need_term(s->query, term);
    complete_input(s, &s->left);
    complete_input(s, &s->right);
}

/* ---- running ---- */

void once_start(struct once_step *s)
{
    if (s->query->database.has_failed)
        return;
    if (s->kind->start)
        s->kind->start(s);
    else
        once_start(s->left.step);
}

bool once_next(struct once_step *s)
{
    struct once_query *q = s->query;

    if (++q->calls % CALLS_PER_TICK == 0)
        once_tick(q);
    if (s->values.used > 0)
        arena_reset(&s->values);
    return !q->database.has_failed && s->kind->next(s) && !q->database.has_failed;
}

void once_stop(struct once_step *s)
{
    if (!s)
        return;
    if (s->kind->stop)
        s->kind->stop(s);
    once_stop(s->left.step);
    once_stop(s->right.step);
}

bool once_goes_on(struct once_query *q)
{
    if (!q->database.has_failed && sql_cluster_is_interrupted(q->o->cluster)) {
        sql_fail_interrupted(&q->database.error);
        q->database.has_failed = true;
    }
    if (!q->database.has_failed && !sql_disk_check(&q->database.error))
        q->database.has_failed = true;
    return !q->database.has_failed;
}

bool once_tick(struct once_query *q)
{
    int64_t now_ms = sql_cluster_monotonic_ms(q->o->cluster);

    if (now_ms >= q->progress_due_ms) {
        if (q->progress_due_ms > 0)
            q->o->output->progress(q->o->output, &q->progress);
        q->progress_due_ms = now_ms + PROGRESS_INTERVAL_MS;
    }
    return once_goes_on(q);
}

bool once_fail(struct once_query *q, struct slice place, const char *message)
{
    struct sql_error e;

    sql_fail_at(&e, place, "%s", message);
    return once_database_fail(&q->database, &e);
}

void once_count_misfit(struct once_misfits *m, const struct sql_error *why)
{
    if (m->count++ == 0)
        m->first = *why;
}

/* SQLite calls this during a long statement, and aborts the statement if the result isn't 0. */
static int on_progress(void *query)
{
    return !once_tick(query);
}

struct once_database *once_database(struct once_query *q)
{
    struct once_database *d = &q->database;

    if (d->connection || d->has_failed)
        return d;
    once_database_open(d, SORTS_KIB / max(1, q->n_sorts));
    if (!d->has_failed && once_database_check(d, once_register_inputs(d->connection)))
        sqlite3_progress_handler(d->connection, INSTRUCTIONS_PER_TICK, on_progress, q);
    return d;
}

/* ---- values ---- */

bool once_check_size(struct once_query *q, size_t bytes)
{
    return bytes * (size_t)q->steps.n <= ROWS_BYTES_MAX ||
           once_fail(q, SLICE_NULL, "a row of this query is too large; select fewer or smaller values");
}

/* Evaluates the term and its cast, and allocates the value in `a`, which serves as the context's scratch
 * arena meanwhile. Adds to *met the rules of ksqlDB that the term has met (see standard.h). */
static bool evaluate(struct once_query *q, const struct once_term *term, struct arena *a,
                     struct sql_value *out, unsigned *met)
{
    struct sql_error e;

    each_value (subquery, term->subqueries)
        once_subquery_run(subquery, a);
    *out = SQL_NULL_VALUE;
    if (!once_goes_on(q))
        return false;

    struct arena scratch = q->context.scratch;
    q->context.scratch = *a;
    q->context.met_rules = once_rules_of_reads(q, term);
    bool ok = sql_evaluate(term->expression, q->row, out, &e);
    *met |= q->context.met_rules;
    *a = q->context.scratch;
    q->context.scratch = scratch;
    if (ok &&
        (!term->cast || sql_value_cast(a, out, sql_expression_type(term->expression), term->cast, out, &e)))
        return once_check_size(q, a->used);
    *out = SQL_NULL_VALUE;
    once_count_misfit(&q->failed_terms, &e);
    return false;
}

bool once_evaluate(struct once_query *q, const struct once_term *term, struct arena *a, struct sql_value *out)
{
    unsigned met = 0;

    if (term->slot >= 0 && !term->cast) {
        *out = q->row[term->slot];
        if (q->standard.has_aggregates)
            once_check_value(q, out);
        return true;
    }
    const bool ok = evaluate(q, term, a, out, &met);

    if (met & ~q->standard.differing)
        once_check_term(q, term, met, out);
    /* The value has been checked, so it loses its rule. Otherwise COALESCE(AVG(x), 0) would pass on the rule
     * of AVG, although its result is the same in standard SQL. */
    if (out->kind == SQL_DOUBLE)
        out->rule = SQL_KSQL_NONE;
    return ok;
}

bool once_terms_hold(struct once_step *s)
{
    const struct once_term *first = NULL;
    struct sql_value value;
    bool holds = true;
    unsigned met = 0;
    int n = 0;

    for (; holds && n < s->terms.n; n++) {
        if (!met)
            first = &s->terms.v[n];
        holds = evaluate(s->query, &s->terms.v[n], &s->values, &value, &met) && value.kind != SQL_NULL &&
                value.integer;
    }
    if ((met & ~s->query->standard.differing) && !s->query->database.has_failed)
        once_check_conditions(s, n, first, met, holds);
    return holds;
}

int64_t once_row_time(const struct once_query *q, const struct once_slots *times)
{
    int64_t latest = INT64_MIN;

    each_value (slot, *times)
        if (q->row[slot].kind != SQL_NULL)
            latest = max(latest, q->row[slot].integer);
    return latest;
}

bool once_pack_key(struct once_step *s, const struct once_terms *keys)
{
    s->key.len = 0;
    each (term, *keys) {
        size_t start = s->key.len;
        struct sql_value value;
        bool ok = once_evaluate(s->query, term, &s->values, &value);

        if ((!ok && term->rejects_failure) || (value.kind == SQL_NULL && term->rejects_null))
            return false;
        /* Keys are compared bytewise. A leading 1 sorts NULL last, and inverted bytes sort in descending
         * order. */
        if (term->null_is_largest)
            *bytes_more(&s->key, 1) = value.kind == SQL_NULL;
        sql_value_pack(&s->key, &value);
        if (!once_check_size(s->query, s->key.len))
            return false;
        for (size_t at = start; term->is_descending && at < s->key.len; at++)
            s->key.p[at] ^= 0xff;
    }
    return true;
}

struct slice once_pack_slots(struct once_query *q, const struct once_slots *slots)
{
    q->packed.len = 0;
    for (int i = 0; i < slots->n && !q->database.has_failed; i++) {
        if (q->standard.has_aggregates)
            once_check_value(q, &q->row[slots->v[i]]);
        sql_value_pack(&q->packed, &q->row[slots->v[i]]);
        once_check_size(q, q->packed.len);
    }
    return slots->n > 0 ? bytes_slice(&q->packed) : SLICE("");
}

bool once_unpack(struct once_query *q, struct arena *a, struct slice *rest, const struct sql_type *type,
                 struct sql_value *out)
{
    if (sql_value_unpack(a, rest, type, out))
        return true;
    *out = SQL_NULL_VALUE;
    return once_fail(q, SLICE_NULL, "a temporary file of the query is damaged");
}

bool once_unpack_slots(struct once_step *s, const struct once_slots *slots, struct slice packed)
{
    struct once_query *q = s->query;

    each_value (slot, *slots)
        once_unpack(q, &s->values, &packed, q->slots.v[slot].type, &q->row[slot]);
    return !q->database.has_failed;
}
