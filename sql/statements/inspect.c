/* SHOW, DESCRIBE and EXPLAIN. They fill the outcome with what the caller may see. */
#include "sql/flink/flink.h"
#include "sql/statements/settings.h"
#include "sql/statements/statements.h"

static bool is_creator(const struct sql_run *r, const char *creator)
{
    return creator && sql_principal(r) && strcmp(creator, sql_principal(r)) == 0;
}

/* Adds the query to the list if the caller may see it. A query's text names its sources and its sink, so it
 * is visible only to its creator, and to users who may describe all of those. */
static bool add_query(struct sql_run *r, struct sql_stored_queries *list,
                      const struct sql_stored_query *query)
{
    const struct sql_definition *d = query->definition;
    const bool is_own = is_creator(r, d->creator);
    bool is_visible = true;

    for (int i = 0; !is_own && is_visible && i <= d->inputs.n; i++)
        if (!sql_ask_right(r, SQL_RIGHT_DESCRIBE, i < d->inputs.n ? d->inputs.v[i]->topic : d->sink->topic,
                           &is_visible))
            return false;
    if (is_visible)
        *vector_add(r->arena, list) = *query;
    return true;
}

static bool has_creating_query(const struct sql_source_info *info)
{
    each (writer, info->writers)
        if (!sql_is_insert_query(writer->definition))
            return true;
    return false;
}

/* Adds a source to the outcome; with `has_details`, also its topic and the visible queries that use it. */
static bool add_source(struct sql_run *r, const struct sql_stored_source *stored, bool has_details)
{
    const struct sql_stored_queries *queries = &sql_catalog_image(r->session->catalog)->queries;
    struct sql_source_info *info = vector_add(r->arena, &r->outcome->sources);

    info->stored = *stored;
    for (int i = 0; has_details && i < queries->n; i++) {
        const struct sql_stored_query *query = &queries->v[i];

        if (sql_query_reads(query->definition, stored->source->name) && !add_query(r, &info->readers, query))
            return false;
        if (sql_query_writes(query->definition, stored->source->name) && !add_query(r, &info->writers, query))
            return false;
    }
    /* A derived source's text is that of its query, so it is hidden unless that query is listed too. */
    if (stored->source->is_derived && r->session->caller && !has_creating_query(info) &&
        !is_creator(r, stored->creator))
        info->stored.text = NULL;
    return !has_details || sql_describe_topic(r, stored->source->topic, &info->topic);
}

/* ---- SHOW ---- */

/* Lists the built-in stream of the processing log, once a query has created its topic, and unless a declared
 * source has its name. */
static bool add_processing_log(struct sql_run *r)
{
    struct sql_stored_source log;
    struct sql_topic topic;

    if (sql_catalog_find_source(r->session->catalog, SQL_PROCESSING_LOG_STREAM))
        return true;
    if (!sql_find_declared(r, SQL_PROCESSING_LOG_STREAM, &log) ||
        !sql_describe_topic(r, log.source->topic, &topic))
        return r->e->is_denied;
    return topic.partitions == 0 || add_source(r, &log, r->statement->is_extended);
}

static bool show_catalog(struct sql_run *r, enum sql_list list)
{
    const struct sql_catalog_image *image = sql_catalog_image(r->session->catalog);
    bool ok = true, is_visible;

    if (image->unreadable > 0)
        sql_notice(r, "%lld changes of the catalog can't be read; a newer release may have written them",
                   (long long)image->unreadable);
    for (int i = 0; ok && i < image->sources.n; i++) {
        const struct sql_stored_source *stored = &image->sources.v[i];

        if (list == (stored->source->is_table ? SQL_LIST_TABLES : SQL_LIST_STREAMS))
            ok = sql_ask_right(r, SQL_RIGHT_DESCRIBE, stored->source->topic, &is_visible) &&
                 (!is_visible || add_source(r, stored, r->statement->is_extended));
    }
    for (int i = 0; ok && list == SQL_LIST_QUERIES && i < image->queries.n; i++)
        ok = add_query(r, &r->outcome->queries, &image->queries.v[i]);
    for (int i = 0; list == SQL_LIST_TYPES && i < image->types.n; i++)
        *vector_add(r->arena, &r->outcome->types) = image->types.v[i].field;
    return ok && (list != SQL_LIST_STREAMS || add_processing_log(r));
}

bool sql_run_show(struct sql_run *r)
{
    const enum sql_list list = r->statement->list;

    switch (list) {
    case SQL_LIST_TOPICS:
    case SQL_LIST_ALL_TOPICS:
        if (!sql_list_topics(r))
            return false;
        each_value (topic, r->topics)
            if (list == SQL_LIST_ALL_TOPICS || !sql_is_internal_topic(topic.name))
                *vector_add(r->arena, &r->outcome->topics) = topic;
        return true;
    case SQL_LIST_PROPERTIES:
        r->outcome->properties = sql_settings_with_defaults(r->arena, &r->settings);
        r->outcome->own_settings = r->session->settings;
        r->outcome->defaults = r->session->options.defaults;
        *vector_add(r->arena, &r->outcome->properties) =
            (struct property){.name = "ksql.service.id", .value = r->session->options.service_id};
        return true;
    case SQL_LIST_VARIABLES:
        r->outcome->properties = r->session->variables;
        return true;
    case SQL_LIST_FUNCTIONS:
        return true;
    default:
        return sql_refresh(r) && show_catalog(r, list);
    }
}

/* ---- DESCRIBE ---- */

bool sql_run_describe(struct sql_run *r)
{
    const struct sql_from from = {.kind = SQL_FROM_NAME, .name = r->statement->name};
    struct sql_stored_source stored;

    if (!sql_find_declared(r, from.name.text, &stored))
        return false;
    if (!stored.source)
        stored.source = sql_resolve(&r->resolver, &from, r->e);
    return stored.source && add_source(r, &stored, true);
}

bool sql_run_describe_function(struct sql_run *r)
{
    r->outcome->function = sql_function_find(r->statement->name.text);
    return r->outcome->function ||
           sql_fail_at_name(r, "there is no function %s; SHOW FUNCTIONS lists them", r->statement->name.text);
}

/* ---- EXPLAIN ---- */

bool sql_explain_plan(struct sql_run *r, const struct sql_plan *plan, const struct sql_source *sink)
{
    struct sql_explanation *x = &r->outcome->explanation;

    *x = (struct sql_explanation){
        .steps = sql_plan_explain(r->arena, plan), .columns = plan->result.columns, .sink = sink};
    each (input, plan->inputs)
        *vector_add(r->arena, &x->inputs) = input->source;

    const struct sql_flink_query query = {plan, r->session->options.flink_brokers, sink ? sink->topic : NULL};

    if (!query.brokers)
        return true;
    x->steps = sql_flink_print(r->cluster, &query, r->e);
    return x->steps != NULL;
}

static bool explain_once(struct sql_run *r, const struct sql_select *select)
{
    struct sql_explanation *x = &r->outcome->explanation;
    const struct sql_once once = sql_once_of(r);
    struct sql_result result;

    x->steps = sql_once_explain(&once, r->arena, select, &result, r->e);
    if (!x->steps)
        return false;
    for (int i = 0; i < result.n_columns; i++)
        *vector_add(r->arena, &x->columns) =
            (struct sql_column){.field = {.name = result.columns[i].name, .type = result.columns[i].type},
                                .part = result.columns[i].is_key ? SQL_IN_KEY : SQL_IN_VALUE};
    each (resolved, r->resolved)
        *vector_add(r->arena, &x->inputs) = resolved->source;
    return true;
}

/* Explains the persistent query `d`, or the statement's push query if `d` is NULL. */
static bool explain_continuous(struct sql_run *r, const struct sql_definition *d)
{
    struct sql_context context;
    const struct sql_plan *plan;

    sql_open_context(r, &context);
    if (d)
        plan = sql_definition_plan(d, &context, r->e);
    else
        plan = sql_plan_query(&context, r->statement->explained->query, &r->resolver, SQL_FOR_CLIENT, r->e);
    const bool ok = plan && sql_explain_plan(r, plan, d ? d->sink : NULL);

    sql_context_drop(&context);
    return ok;
}

bool sql_run_explain(struct sql_run *r)
{
    const struct sql_statement *s = r->statement->explained;

    /* EXPLAIN may name a query's id. A query that the caller may not see fails with that denial. */
    if (!s) {
        const struct sql_stored_query *query = sql_find_query(r);

        return query && add_query(r, &r->outcome->queries, query) && r->outcome->queries.n > 0 &&
               explain_continuous(r, query->definition);
    }
    if (!s->query)
        return sql_fail_at(r->e, s->text, "EXPLAIN takes a statement with a SELECT, or the id of a query");
    if (s->kind == SQL_STATEMENT_QUERY) {
        if (s->query->emit || r->session->options.flink_brokers)
            return explain_continuous(r, NULL);
        return explain_once(r, s->query);
    }

    struct sql_run inner = *r;

    inner.statement = s;
    return sql_explain_persistent(&inner);
}
