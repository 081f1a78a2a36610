#include "tools/sql/engine.h"
#include "tools/sql/continuous/continuous.h"
#include "tools/sql/tables/catalog.h"
#include "tools/sql/tables/query.h"
#include "tools/sql/writing/insert.h"
#include "tools/sql/writing/persistent.h"

struct sql_engine {
    struct sql_session session;
    struct sql_options options;
    struct sql_catalog catalog;
    struct sql_persistent_queries persistent; /* of the text that is running */
    bool from_end;                            /* of the last SET */
    bool stopped_normally;
};

struct sql_engine *sql_engine_new(struct heap *heap, struct sql_cluster *cluster,
                                  const struct sql_options *options)
{
    struct sql_engine *engine = heap_alloc(heap, sizeof(*engine));

    engine->session = (struct sql_session){
        .heap = heap, .cluster = cluster, .catalog = &engine->catalog, .is_raw = options->is_raw};
    engine->options = *options;
    arena_init(&engine->catalog.arena, heap, SIZE_MAX);
    return engine;
}

void sql_engine_drop(struct sql_engine *engine)
{
    arena_drop(&engine->catalog.arena);
    heap_free(engine->session.heap, engine);
}

/* ---- SHOW and DESCRIBE ---- */

static struct sql_value text_value(const char *text)
{
    return (struct sql_value){.type = SQL_TEXT, .bytes = SLICE(text)};
}

static bool show_topics(struct sql_database *d, struct sql_output *output, struct sql_error *e)
{
    const struct sql_result_column columns[] = {
        {.name = "topic"}, {.name = "partitions"}, {.name = "replicas"}};
    const struct sql_result result = {.columns = columns, .n_columns = 3};
    struct sql_topics topics = {0};

    if (!sql_cluster_list_topics(d->cluster, &d->arena, &topics, e))
        return false;
    output->begin(output, &result);
    for (int i = 0; i < topics.n; i++) {
        struct sql_value values[] = {text_value(topics.v[i].name),
                                     {.type = SQL_INTEGER, .integer = topics.v[i].partitions},
                                     {.type = SQL_INTEGER, .integer = topics.v[i].replicas}};

        output->row(output, &(struct sql_row){.values = values});
    }
    output->end(output);
    return true;
}

static void show_declarations(const struct sql_catalog *catalog, bool tables, struct sql_output *output)
{
    const struct sql_result_column columns[] = {
        {.name = tables ? "table" : "stream"}, {.name = "topic"}, {.name = "format"}};
    const struct sql_result result = {.columns = columns, .n_columns = 3};

    output->begin(output, &result);
    for (int i = 0; i < catalog->n; i++) {
        const struct sql_source *s = &catalog->v[i];
        struct sql_value values[] = {text_value(s->name), text_value(s->topic),
                                     text_value(s->schema.delimiter ? "DELIMITED" : "JSON")};

        if (s->is_table == tables)
            output->row(output, &(struct sql_row){.values = values});
    }
    output->end(output);
    if (catalog->n == 0)
        output->notice(output, "nothing is declared, but every topic can be queried; SHOW TOPICS lists them");
}

static bool describe(struct sql_database *d, const struct sql_statement *s, struct sql_output *output,
                     struct sql_error *e)
{
    const struct sql_result_column columns[] = {{.name = "column"}, {.name = "type"}, {.name = "origin"}};
    const struct sql_result result = {.columns = columns, .n_columns = 3};
    struct sql_source *source = sql_source_find(d, s->name, s->name_text, e);

    if (!source || !sql_source_sample(d, source, e))
        return false;
    output->begin(output, &result);
    for (int i = 0; i < source->schema.n; i++) {
        const struct sql_column *c = &source->schema.v[i];
        const char *origin = i < SQL_BUILT_IN_COLUMNS ? "built in"
                             : c->is_sampled          ? "sampled"
                             : c->is_key              ? "declared key"
                                                      : "declared";
        struct sql_value values[] = {text_value(c->name), text_value(sql_type_name(c->type)),
                                     text_value(origin)};

        output->row(output, &(struct sql_row){.values = values});
    }
    output->end(output);
    return true;
}

/* ---- CREATE and DROP ---- */

/* As in KSQL, a declaration with `partitions` creates its topic if that doesn't exist. */
static bool ensure_topic(struct sql_database *d, const struct sql_statement *s, const char *name,
                         struct sql_error *e)
{
    struct sql_topic topic = {name, s->properties.partitions,
                              s->properties.replicas > 0 ? s->properties.replicas : -1};
    struct properties settings = {0};

    if (topic.partitions == 0)
        return sql_topic_check(d, name, s->name_text, e);
    if (s->is_table)
        *vector_add(&d->arena, &settings) = (struct property){.name = "cleanup.policy", .value = "compact"};
    return sql_cluster_create_topic(d->cluster, &topic, &settings, e);
}

static bool declare(struct sql_database *d, const struct sql_statement *s, struct sql_error *e)
{
    struct sql_source source = {.name = s->name,
                                .topic = s->properties.kafka_topic ? s->properties.kafka_topic : s->name,
                                .is_table = s->is_table,
                                .needs_sample = s->columns.n == 0};

    if (source.needs_sample && s->properties.is_delimited)
        return sql_fail_at(e, s->name_text,
                           "delimited fields have no names; list the columns, as in (id INTEGER, name TEXT)");
    if (!sql_schema_declare(&d->arena, s, &source.schema, e) ||
        !sql_catalog_declare(d->catalog, &source, s->name_text, e))
        return false;
    if (ensure_topic(d, s, source.topic, e))
        return true;
    sql_catalog_forget(d->catalog, s->name);
    return false;
}

static bool drop(struct sql_engine *engine, const struct sql_statement *s, struct sql_error *e)
{
    const struct sql_source *source = sql_catalog_find(&engine->catalog, s->name);

    if (!source)
        return s->if_exists || sql_fail_at(e, s->name_text,
                                           "%s isn't declared; DROP only forgets a declaration, and `weir "
                                           "topics --delete` deletes a topic",
                                           s->name);
    if (source->is_table != s->is_table)
        return sql_fail_at(e, s->name_text, "%s is a %s", s->name,
                           source->is_table ? "table; use DROP TABLE" : "stream; use DROP STREAM");
    if (engine->persistent.n > 0)
        return sql_fail_at(e, s->name_text, "DROP must come before the first persistent query");
    sql_catalog_forget(&engine->catalog, s->name);
    return true;
}

/* ---- statements ---- */

static bool changes_cluster(const struct sql_statement *s)
{
    return s->kind == SQL_INSERT || (s->kind == SQL_CREATE && (s->query.p || s->properties.partitions > 0));
}

static bool run_statement(struct sql_engine *engine, struct sql_database *d, const struct sql_statement *s,
                          struct sql_output *output, struct sql_error *e)
{
    if (engine->options.read_only && changes_cluster(s))
        return sql_fail_at(e, sql_token_peek(s->text).text,
                           "this statement changes the cluster, which --read-only forbids");
    switch (s->kind) {
    case SQL_SELECT:
        if (!s->emit_changes.p)
            return sql_query_run(d, s, output, e);
        if (engine->persistent.n > 0)
            return sql_fail_at(
                e, s->emit_changes,
                "persistent queries start after the last statement, so run this query in another process");
        return sql_continuous_run(d, s, engine->from_end, output, e);
    case SQL_CREATE:
        if (s->query.p && engine->from_end)
            return sql_fail_at(e, s->name_text,
                               "'auto.offset.reset' = 'latest' doesn't apply to a persistent query; write "
                               "WHERE timestamp >= now()");
        return s->query.p ? sql_persistent_add(&engine->persistent, s->text, e) : declare(d, s, e);
    case SQL_DROP:
        return drop(engine, s, e);
    case SQL_INSERT:
        d->needs_registry = true;
        return sql_insert(d, s, output, e);
    case SQL_DESCRIBE:
        return describe(d, s, output, e);
    case SQL_SHOW_TOPICS:
        return show_topics(d, output, e);
    case SQL_SHOW_STREAMS:
    case SQL_SHOW_TABLES:
        show_declarations(&engine->catalog, s->kind == SQL_SHOW_TABLES, output);
        break;
    case SQL_SET:
        engine->from_end = s->from_end;
        break;
    }
    return true;
}

/* `unfinished` has the interrupted statement and those after it. */
static bool is_normal_stop(const struct sql_engine *engine, struct slice unfinished)
{
    bool has_endless_query = engine->persistent.n > 0, is_normal = true;
    struct arena arena;

    arena_init(&arena, engine->session.heap, SIZE_MAX);
    for (struct slice next; is_normal && sql_statement_next(&unfinished, &next); arena_reset(&arena)) {
        struct sql_statement s;
        struct sql_error ignored;

        if (!sql_statement_parse(&arena, next, &s, &ignored))
            is_normal = false;
        else if ((s.kind == SQL_SELECT && s.emit_changes.p) || (s.kind == SQL_CREATE && s.query.p))
            has_endless_query = true;
        else
            is_normal = s.kind == SQL_CREATE || s.kind == SQL_DROP || s.kind == SQL_SET;
    }
    arena_drop(&arena);
    return is_normal && has_endless_query;
}

bool sql_engine_stopped_normally(const struct sql_engine *engine)
{
    return engine->stopped_normally;
}

bool sql_engine_run(struct sql_engine *engine, struct slice text, struct sql_output *output,
                    struct sql_error *e)
{
    struct slice unfinished = text;
    bool ok = true;

    engine->persistent = (struct sql_persistent_queries){
        .session = &engine->session, .state_dir = engine->options.state_dir, .output = output};
    for (struct slice next; ok && sql_statement_next(&text, &next);) {
        struct sql_database *d = sql_database_open(&engine->session, e);
        struct sql_statement statement;

        ok = d && sql_statement_parse(&d->arena, next, &statement, e) &&
             run_statement(engine, d, &statement, output, e);
        sql_database_close(d);
        if (ok)
            unfinished = text;
    }
    ok = ok && sql_persistent_run(&engine->persistent, e);
    engine->stopped_normally = !ok && e->interrupted && is_normal_stop(engine, unfinished);
    sql_persistent_clear(&engine->persistent);
    return ok;
}
