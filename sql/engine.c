/* Takes statements from a text, and calls the function of statements/ for each. */
#include "sql/engine.h"
#include "sql/running/run.h"
#include "sql/statements/json_row.h"
#include "sql/statements/settings.h"
#include "sql/statements/statements.h"
#include "sql/syntax/parse.h"

enum { ATTEMPTS_MAX = 30, SCRIPT_DEPTH_MAX = 8 };

struct sql_engine {
    struct sql_session session;
    /* What the current or last sql_engine_run() has done, for sql_engine_stopped_normally(). */
    struct last_run {
        int script_depth;
        bool has_endless_query, has_undone_work, was_interrupted;
    } last;
};

struct sql_engine *sql_engine_new(struct heap *heap, struct sql_cluster *cluster,
                                  const struct sql_options *options)
{
    struct sql_engine *engine = heap_alloc(heap, sizeof(*engine));
    struct sql_session *session = &engine->session;

    *session = (struct sql_session){.heap = heap,
                                    .cluster = cluster,
                                    .options = *options,
                                    .is_private = options->is_headless || options->read_only};
    if (!options->service_id)
        session->options.service_id = SQL_DEFAULT_SERVICE_ID;
    session->catalog = sql_catalog_new(heap, cluster, session->options.service_id);
    return engine;
}

void sql_engine_drop(struct sql_engine *engine)
{
    sql_engine_reset(engine, NULL);
    sql_catalog_drop(engine->session.catalog);
    heap_free(engine->session.heap, engine);
}

void sql_engine_reset(struct sql_engine *engine, struct sql_caller *caller)
{
    sql_list_clear(engine->session.heap, &engine->session.settings);
    sql_list_clear(engine->session.heap, &engine->session.variables);
    engine->session.caller = caller;
}

struct sql_catalog *sql_engine_catalog(struct sql_engine *engine)
{
    return engine->session.catalog;
}

bool sql_engine_set(struct sql_engine *engine, const char *name, const char *value, struct sql_error *e)
{
    return sql_settings_put(engine->session.heap, &engine->session.settings, name, value, e);
}

bool sql_engine_define(struct sql_engine *engine, const char *name, const char *value, struct sql_error *e)
{
    return sql_variables_put(engine->session.heap, &engine->session.variables, name, value, e);
}

/* ---- one statement ---- */

static struct sql_runner runner_of(const struct sql_session *session, struct sql_output *output)
{
    return (struct sql_runner){.heap = session->heap,
                               .cluster = session->cluster,
                               .output = output,
                               .service_id = session->options.service_id,
                               .state_dir = session->options.state_dir};
}

/* Returns true if statements of this session have created private queries, which always come last in the
 * image. */
static bool has_own_queries(const struct sql_session *session)
{
    const struct sql_stored_queries *queries = &sql_catalog_image(session->catalog)->queries;

    return queries->n > 0 && queries->v[queries->n - 1].is_private;
}

static bool run_nothing(struct sql_run *r)
{
    return true;
}

/* Runs a SELECT: as a push query if it has EMIT, and otherwise as a one-time query. */
static bool run_query(struct sql_run *r)
{
    const struct sql_select *select = r->statement->query;
    struct sql_runner runner = runner_of(r->session, r->output);
    const struct sql_once once = sql_once_of(r);

    if (!select->emit)
        return sql_once_run(&once, select, r->e);
    if (has_own_queries(r->session))
        return sql_fail_at(r->e, select->place,
                           "the persistent queries of a file start after its last statement, so run this "
                           "query in another process");
    r->resolver.needs_no_sample =
        select->from.n == 1 && select->from.v[0].kind == SQL_FROM_RECORDS && !sql_select_needs_sample(select);
    /* As in ksqlDB, a server's default of 'latest' doesn't apply to tables. */
    runner.hides_old_rows = sql_starts_at_end(&r->session->settings);
    return sql_push_run(&runner, select, &r->resolver, &r->settings, r->e);
}

static bool run_assignment(struct sql_run *r)
{
    return sql_run_assignment(r->session->heap, &r->session->settings, &r->session->variables, r->statement,
                              r->e);
}

static bool refuse_script(struct sql_run *r)
{
    return sql_fail_at(r->e, r->statement->text,
                       "only the command `weir sql` reads files; send the statements themselves");
}

static bool (*const handlers[SQL_STATEMENT_KINDS])(struct sql_run *r) = {
    [SQL_STATEMENT_NONE] = run_nothing,
    [SQL_STATEMENT_QUERY] = run_query,
    [SQL_STATEMENT_CREATE] = sql_run_create,
    [SQL_STATEMENT_CREATE_AS] = sql_run_create_as,
    [SQL_STATEMENT_ALTER] = sql_run_alter,
    [SQL_STATEMENT_DROP] = sql_run_drop,
    [SQL_STATEMENT_CREATE_TYPE] = sql_run_create_type,
    [SQL_STATEMENT_DROP_TYPE] = sql_run_drop_type,
    [SQL_STATEMENT_INSERT_VALUES] = sql_run_insert_values,
    [SQL_STATEMENT_INSERT_QUERY] = sql_run_insert_query,
    [SQL_STATEMENT_SHOW] = sql_run_show,
    [SQL_STATEMENT_DESCRIBE] = sql_run_describe,
    [SQL_STATEMENT_DESCRIBE_FUNCTION] = sql_run_describe_function,
    [SQL_STATEMENT_EXPLAIN] = sql_run_explain,
    [SQL_STATEMENT_PRINT] = sql_run_print,
    [SQL_STATEMENT_PAUSE] = sql_run_control,
    [SQL_STATEMENT_RESUME] = sql_run_control,
    [SQL_STATEMENT_TERMINATE] = sql_run_control,
    [SQL_STATEMENT_SET] = run_assignment,
    [SQL_STATEMENT_DEFINE] = run_assignment,
    [SQL_STATEMENT_RUN_SCRIPT] = refuse_script,
    [SQL_STATEMENT_ASSERT_TOPIC] = sql_run_assert,
    [SQL_STATEMENT_ASSERT_SCHEMA] = sql_run_assert,
};

/* Returns the session's settings, and for each property that the session hasn't set, the server's default. */
static struct properties settings_in_force(const struct sql_session *session, struct arena *a)
{
    const bool takes_requests = session->options.is_server && !session->options.is_headless;
    struct properties all = {0};

    each_value (setting, session->settings)
        *vector_add(a, &all) = setting;
    each_value (setting, session->options.defaults)
        if (!properties_get(&all, setting.name))
            *vector_add(a, &all) = setting;
    if (!properties_get(&all, SQL_OFFSET_RESET))
        *vector_add(a, &all) =
            (struct property){.name = SQL_OFFSET_RESET, .value = takes_requests ? "latest" : "earliest"};
    return all;
}

/* The statement is first parsed without the types of CREATE TYPE. Only if that fails is the catalog read, so
 * most statements cost no request here. */
const struct sql_statement *sql_engine_parse(struct sql_engine *engine, struct arena *a, struct slice text,
                                             struct sql_error *e)
{
    struct sql_session *session = &engine->session;
    const struct properties settings = settings_in_force(session, a);
    const struct slice plain = sql_variables_replace(a, text, &settings, &session->variables, e);
    struct sql_error failure;

    if (text.p && !plain.p)
        return NULL;

    const struct sql_statement *s = sql_parse(a, plain, NULL, e);
    if (s)
        return s;
    if (!sql_session_refresh(session, &failure)) {
        sql_fail_at(e, e->place, "%s. The types of CREATE TYPE are unknown: %s", e->message, failure.message);
        e->interrupted = failure.interrupted;
        return NULL;
    }

    const struct sql_fields types = sql_types_in(session, a, plain);

    return types.n > 0 ? sql_parse(a, plain, &types, e) : NULL;
}

/* Runs the statement's handler, and runs it again from the start as long as it asks for that, as it does
 * after a conflict in the catalog. The caller has set the run's arena, statement, output, outcome and
 * error. */
static bool execute(struct sql_session *session, struct sql_run *r)
{
    struct sql_run fresh = *r;
    int attempts = 0;
    bool ok;

    if (sql_cluster_is_interrupted(session->cluster)) /* A quick statement wouldn't notice that by itself. */
        return sql_fail_interrupted(r->e);
    fresh.session = session;
    fresh.cluster = session->cluster;
    fresh.resolver.resolve = sql_resolve;
    fresh.settings = settings_in_force(session, r->arena);
    do {
        *r = fresh;
        *r->outcome = (struct sql_outcome){0};
        ok = handlers[r->statement->kind](r);
    } while (!ok && r->must_retry && ++attempts < ATTEMPTS_MAX);
    r->outcome->version = sql_catalog_image(session->catalog)->version;
    if (ok)
        *r->e = (struct sql_error){0};
    return ok;
}

bool sql_engine_execute(struct sql_engine *engine, struct arena *a, const struct sql_statement *statement,
                        struct sql_output *output, struct sql_outcome *outcome, struct sql_error *e)
{
    return execute(
        &engine->session,
        &(struct sql_run){.arena = a, .statement = statement, .output = output, .outcome = outcome, .e = e});
}

bool sql_engine_insert_json(struct sql_engine *engine, struct arena *a, struct slice target,
                            struct sql_json_rows *rows, struct sql_error *e)
{
    const struct sql_statement insert = {.kind = SQL_STATEMENT_INSERT_VALUES,
                                         .name = sql_json_name(a, target)};
    struct sql_outcome outcome;

    rows->n_written = 0;
    return execute(
        &engine->session,
        &(struct sql_run){.arena = a, .statement = &insert, .json_rows = rows, .outcome = &outcome, .e = e});
}

/* ---- a text of statements ---- */

/* Returns true if `place` points into `text`. A place before the text wraps around to a huge distance. */
static bool is_inside(struct slice place, struct slice text)
{
    return (uintptr_t)place.p - (uintptr_t)text.p <= text.len;
}

/* Notes a statement that has failed, or that an interruption has kept from running. `s` is NULL if the
 * statement is invalid. A query that never ends may be interrupted, and so may a statement that would only
 * have changed this session. Any other statement is undone work. */
static void note_unfinished(struct sql_engine *engine, const struct sql_statement *s)
{
    const bool is_headless = engine->session.options.is_headless;
    const enum sql_statement_kind kind = s ? s->kind : SQL_STATEMENT_KINDS;
    const bool is_push = kind == SQL_STATEMENT_PRINT || (kind == SQL_STATEMENT_QUERY && s->query->emit);
    const bool is_persistent =
        kind == SQL_STATEMENT_CREATE_AS || (kind == SQL_STATEMENT_INSERT_QUERY && s->query->emit);
    const bool is_assignment = kind == SQL_STATEMENT_SET || kind == SQL_STATEMENT_DEFINE;
    const bool is_declaration =
        kind == SQL_STATEMENT_CREATE || kind == SQL_STATEMENT_CREATE_TYPE || kind == SQL_STATEMENT_DROP;

    if (is_push || (is_headless && is_persistent))
        engine->last.has_endless_query = true;
    else if (!is_assignment && !(is_headless && is_declaration))
        engine->last.has_undone_work = true;
}

static bool run_text(struct sql_engine *engine, struct slice text, struct sql_output *output,
                     struct sql_error *e);

/* Runs the file of RUN SCRIPT. An error in the file gets the file's path and line, and points to the RUN
 * SCRIPT statement. */
static bool run_script(struct sql_engine *engine, const struct sql_run *r)
{
    const char *path = r->statement->value;
    struct slice text;
    int line = 1;

    if (engine->last.script_depth == SCRIPT_DEPTH_MAX)
        return sql_fail_at(r->e, r->statement->text, "scripts are nested more than %d deep",
                           SCRIPT_DEPTH_MAX);
    if (!engine->session.options.read_script(r->arena, path, &text, r->e))
        return false;
    engine->last.script_depth++;
    const bool ok = run_text(engine, text, r->output, r->e);
    engine->last.script_depth--;
    if (ok || !r->e->place.p)
        return ok;
    for (const uint8_t *p = text.p; p < r->e->place.p; p++)
        line += *p == '\n';
    return sql_fail_at(r->e, r->statement->text, "%s:%d: %s", path, line, r->e->message);
}

static bool run_statement(struct sql_engine *engine, struct arena *a, struct slice text,
                          struct sql_output *output, struct sql_error *e)
{
    const struct sql_statement *s = sql_engine_parse(engine, a, text, e);
    struct sql_outcome outcome;
    struct sql_run r = {.arena = a, .statement = s, .output = output, .outcome = &outcome, .e = e};

    if (s && s->kind == SQL_STATEMENT_RUN_SCRIPT && engine->session.options.read_script)
        return run_script(engine, &r);
    if (!s || !execute(&engine->session, &r) || !sql_present(&r)) {
        note_unfinished(engine, s);
        return false;
    }

    const bool concerns_query = outcome.query_id || outcome.queries.n > 0 || s->kind == SQL_STATEMENT_RESUME;
    if (!engine->session.is_private && concerns_query && engine->session.options.on_query)
        engine->session.options.on_query(engine->session.options.user, output);
    return true;
}

/* Runs the statements of `text` up to the first error. After an interruption, the remaining statements are
 * still parsed, to note what was left undone. */
static bool run_text(struct sql_engine *engine, struct slice text, struct sql_output *output,
                     struct sql_error *e)
{
    struct sql_error ignored;
    struct arena arena;
    bool ok = true;

    arena_init(&arena, engine->session.heap, SIZE_MAX);
    for (struct slice next, rest = text; (ok || e->interrupted) && (next = sql_take_statement(&rest)).p;
         arena_reset(&arena)) {
        if (!ok) {
            note_unfinished(engine, sql_engine_parse(engine, &arena, next, &ignored));
            continue;
        }
        ok = run_statement(engine, &arena, next, output, e);
        /* The place may point into a copy with replaced variables, which doesn't outlive the arena. */
        if (!ok && e->place.p && !is_inside(e->place, text))
            e->place = next;
    }
    arena_drop(&arena);
    return ok;
}

/* Runs the queries of a headless engine if all statements have succeeded, and forgets them in any case. */
static bool finish_own_queries(struct sql_session *session, bool ok, struct sql_output *output,
                               struct sql_error *e)
{
    const struct sql_stored_queries *queries = &sql_catalog_image(session->catalog)->queries;
    const struct sql_runner runner = runner_of(session, output);
    VECTOR(const struct sql_definition *) own = {0};
    struct sql_edits removals = {0};
    struct sql_error ignored;

    each (query, *queries)
        if (query->is_private) {
            *vector_add(session->heap, &own) = query->definition;
            *vector_add(session->heap, &removals) =
                (struct sql_edit){.kind = SQL_EDIT_QUERY, .name = query->definition->id};
        }
    if (ok) {
        ok = sql_tasks_run(&runner, own.v, own.n, e);
        if (!ok)
            e->place = SLICE_NULL;
    }
    sql_catalog_commit_privately(session->catalog, &removals, &ignored);
    vector_drop(session->heap, &own);
    vector_drop(session->heap, &removals);
    return ok;
}

bool sql_engine_run(struct sql_engine *engine, struct slice text, struct sql_output *output,
                    struct sql_error *e)
{
    engine->last = (struct last_run){0};

    bool ok = run_text(engine, text, output, e);

    if (has_own_queries(&engine->session) && !engine->session.options.is_server) {
        engine->last.has_endless_query = true;
        ok = finish_own_queries(&engine->session, ok, output, e);
    }
    engine->last.was_interrupted = !ok && e->interrupted;
    return ok;
}

bool sql_engine_stopped_normally(const struct sql_engine *engine)
{
    return engine->last.was_interrupted && engine->last.has_endless_query && !engine->last.has_undone_work;
}

const char *sql_engine_export(struct sql_engine *engine, struct arena *a, struct slice text,
                              struct sql_output *output, struct sql_error *e)
{
    struct slice last = text;
    struct sql_outcome outcome = {0};

    for (struct slice next, rest = text; (next = sql_take_statement(&rest)).p;)
        last = next;
    if (!run_text(engine, slice_of(text.p, (size_t)(last.p - text.p)), output, e))
        return NULL;

    const struct sql_statement *s = sql_engine_parse(engine, a, last, e);
    /* With the option `flink_brokers`, EXPLAIN gives the translation. */
    const struct sql_statement explain = {.kind = SQL_STATEMENT_EXPLAIN, .text = last, .explained = s};

    if (s &&
        sql_engine_execute(engine, a, s->kind == SQL_STATEMENT_EXPLAIN ? s : &explain, output, &outcome, e))
        return outcome.explanation.steps;
    if (e->place.p && !is_inside(e->place, text))
        e->place = last;
    return NULL;
}
