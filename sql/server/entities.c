/* The classes of ksqlDB's clients require some members that mean nothing in weir, such as the tasks of Kafka
 * Streams. Those members are written empty. Clients ignore the members that weir adds; docs/sql-server.md
 * lists them. */
#include "sql/server/entities.h"
#include "sql/server/rest.h"
#include "sql/service/status.h"

static void write_empty_array(struct json *j, const char *name)
{
    json_raw(j, name, SLICE("[]"));
}

static void write_array_of_one(struct json *j, const char *name, const char *text_or_null)
{
    json_open(j, name, '[');
    if (text_or_null)
        json_str(j, NULL, text_or_null);
    json_close(j, ']');
}

static void write_statement(const struct sql_entity *x, const char *name, const char *text)
{
    json_str(x->json, name, text ? sql_rest_statement_text(x->arena, SLICE(text)) : "");
}

/* ---- types ---- */

static void write_column(struct json *j, const struct sql_column *column);

/* Writes a type in ksqlDB's form, or null if `type` is NULL. "keySchema" is weir's addition, for a map whose
 * keys aren't strings. */
static void write_schema(struct json *j, const char *name, const struct sql_type *type)
{
    if (!type) {
        json_str(j, name, NULL);
        return;
    }
    json_open(j, name, '{');
    json_str(j, "type", sql_kind_name(type->kind));
    if (type->kind == SQL_STRUCT) {
        json_open(j, "fields", '[');
        each_value (field, type->fields)
            write_column(j, &(struct sql_column){.field = field});
        json_close(j, ']');
    } else {
        json_str(j, "fields", NULL);
    }
    if (type->key && type->key->kind != SQL_STRING)
        write_schema(j, "keySchema", type->key);
    write_schema(j, "memberSchema", type->element);
    if (type->kind == SQL_DECIMAL) {
        json_open(j, "parameters", '{');
        json_int(j, "precision", type->precision);
        json_int(j, "scale", type->scale);
        json_close(j, '}');
    }
    json_close(j, '}');
}

static void write_column(struct json *j, const struct sql_column *column)
{
    json_open(j, NULL, '{');
    json_str(j, "name", column->field.name);
    write_schema(j, "schema", column->field.type);
    if (column->part != SQL_IN_VALUE)
        json_str(j, "type", column->part == SQL_IN_KEY ? "KEY" : "HEADER");
    if (column->header)
        json_str(j, "headerKey", column->header);
    json_close(j, '}');
}

static void write_window(struct json *j, enum sql_window_kind window)
{
    static const char *const windows[] = {[SQL_WINDOW_TUMBLING] = "TUMBLING",
                                          [SQL_WINDOW_HOPPING] = "HOPPING",
                                          [SQL_WINDOW_SESSION] = "SESSION"};

    json_str(j, "windowType", windows[window]);
}

static void write_fields(struct json *j, const struct sql_columns *columns, enum sql_window_kind window)
{
    write_window(j, window);
    json_open(j, "fields", '[');
    each (column, *columns)
        write_column(j, column);
    json_close(j, ']');
}

/* ---- queries ---- */

/* Returns the query's state as ksqlDB's clients know it. ksqlDB has no state for a query that waits for a
 * server. Such a wait is brief while any server lives, as this one does, so the query counts as running. */
static enum sql_query_state shown_state(const struct sql_stored_query *query, const struct sql_report *report)
{
    if (query->is_paused)
        return SQL_QUERY_PAUSED;
    return report->state == SQL_QUERY_WAITING ? SQL_QUERY_RUNNING : report->state;
}

static void write_query_state(const struct sql_entity *x, const struct sql_stored_query *query)
{
    const struct sql_report *report = sql_status_find(&x->reports, query->definition->state_topic);
    const char *state = sql_query_state_name(shown_state(query, report));
    struct json *j = x->json;

    json_str(j, "id", query->definition->id);
    json_str(j, "queryType", "PERSISTENT");
    json_str(j, "state", state);
    json_raw(j, "statusCount", SLICE(arena_printf(x->arena, "{\"%s\":1}", state)));
    json_open(j, "ksqlHostQueryStatus", '{');
    if (report->server)
        json_str(j, report->server, state);
    json_close(j, '}');
    json_open(j, "queryErrors", '[');
    if (report->error) {
        json_open(j, NULL, '{');
        json_int(j, "timestamp", report->error_ms);
        json_str(j, "errorMessage", report->error);
        json_str(j, "type", "UNKNOWN");
        json_close(j, '}');
    }
    json_close(j, ']');
    json_str(j, "creator", query->definition->creator);
    json_int(j, "lag", report->lag);
    json_int(j, "recordsRead", report->counts.read);
    json_int(j, "recordsWritten", report->counts.written);
    json_int(j, "recordsSkipped", report->counts.skipped);
    json_int(j, "recordsLate", report->counts.late);
    json_int(j, "recordsIncomplete", report->counts.incomplete);
    json_int(j, "expressionErrors", report->counts.failed);
    json_str(j, "acceptedGaps", report->accepted_gaps);
}

static void write_queries(const struct sql_entity *x, const char *name,
                          const struct sql_stored_queries *queries)
{
    json_open(x->json, name, '[');
    each (query, *queries) {
        const struct sql_definition *d = query->definition;

        json_open(x->json, NULL, '{');
        write_statement(x, "queryString", d->text);
        write_array_of_one(x->json, "sinks", d->sink->name);
        write_array_of_one(x->json, "sinkKafkaTopics", d->sink->topic);
        write_query_state(x, query);
        json_close(x->json, '}');
    }
    json_close(x->json, ']');
}

static void write_plan(struct json *j, const struct sql_explanation *plan, const struct properties *settings)
{
    write_fields(j, &plan->columns, plan->sink ? plan->sink->window.kind : SQL_WINDOW_NONE);
    json_open(j, "sources", '[');
    each_value (input, plan->inputs)
        json_str(j, NULL, input->name);
    json_close(j, ']');
    write_array_of_one(j, "sinks", plan->sink ? plan->sink->name : NULL);
    json_str(j, "topology", "");
    json_str(j, "consumerGroupId", "");
    json_str(j, "executionPlan", plan->steps ?: "");
    json_open(j, "overriddenProperties", '{');
    each (setting, *settings)
        json_str(j, setting->name, setting->value);
    json_close(j, '}');
    write_empty_array(j, "tasksMetadata");
}

static void write_query_description(const struct sql_entity *x, const char *name,
                                    const struct sql_stored_query *query)
{
    const struct sql_definition *d = query->definition;
    const struct sql_explanation plan = {.steps = x->outcome->explanation.steps,
                                         .columns = d->sink->columns,
                                         .inputs = {.v = d->inputs.v, .n = d->inputs.n},
                                         .sink = d->sink};

    json_open(x->json, name, '{');
    write_statement(x, "statementText", d->text);
    write_query_state(x, query);
    write_plan(x->json, &plan, &d->settings);
    json_close(x->json, '}');
}

void sql_entity_write_explanation(const struct sql_entity *x)
{
    struct json *j = x->json;

    json_str(j, "@type", "queryDescription");
    if (!x->statement->explained) { /* EXPLAIN names an existing query, and no statement. */
        write_query_description(x, "queryDescription", &x->outcome->queries.v[0]);
        return;
    }
    json_open(j, "queryDescription", '{');
    json_str(j, "statementText", sql_rest_statement_text(x->arena, x->statement->explained->text));
    json_str(j, "id", "");
    json_str(j, "queryType", x->outcome->explanation.sink ? "PERSISTENT" : "PUSH");
    json_raw(j, "ksqlHostQueryStatus", SLICE("{}"));
    write_empty_array(j, "queryErrors");
    write_plan(j, &x->outcome->explanation, &(struct properties){0});
    json_close(j, '}');
}

static void list_queries(const struct sql_entity *x)
{
    json_str(x->json, "@type", x->statement->is_extended ? "query_descriptions" : "queries");
    if (!x->statement->is_extended) {
        write_queries(x, "queries", &x->outcome->queries);
        return;
    }
    json_open(x->json, "queryDescriptions", '[');
    each (query, x->outcome->queries)
        write_query_description(x, NULL, query);
    json_close(x->json, ']');
}

/* ---- streams and tables ---- */

static void write_source_details(const struct sql_entity *x, const struct sql_source_info *info)
{
    const struct sql_source *source = info->stored.source;
    struct json *j = x->json;

    write_fields(j, &source->columns, source->window.kind);
    write_queries(x, "readQueries", &info->readers);
    write_queries(x, "writeQueries", &info->writers);
    json_str(j, "timestamp", source->timestamp_column ?: "");
    json_bool(j, "extended", x->statement->is_extended);
    json_int(j, "partitions", info->topic.partitions);
    json_int(j, "replication", info->topic.replicas);
    write_statement(x, "statement", info->stored.text);
    json_str(j, "creator", info->stored.creator);
    json_open(j, "sourceConstraints", '[');
    each (reader, info->readers)
        json_str(j, NULL, reader->definition->sink->name);
    json_close(j, ']');
    json_str(j, "statistics", "");
    json_str(j, "errorStats", "");
    write_empty_array(j, "queryOffsetSummaries");
    write_empty_array(j, "clusterStatistics");
    write_empty_array(j, "clusterErrorStats");
}

static void write_source(const struct sql_entity *x, const char *name, const struct sql_source_info *info)
{
    const struct sql_source *source = info->stored.source;
    struct json *j = x->json;

    json_open(j, name, '{');
    json_str(j, "type", source->is_table ? "TABLE" : "STREAM");
    json_str(j, "name", source->name);
    json_str(j, "topic", source->topic);
    json_str(j, "keyFormat", sql_serde_name(source->key.kind));
    json_str(j, "valueFormat", sql_serde_name(source->value.kind));
    if (x->statement->kind == SQL_STATEMENT_DESCRIBE || x->statement->is_extended) {
        write_source_details(x, info);
    } else {
        json_bool(j, "isWindowed", source->window.kind != SQL_WINDOW_NONE);
        if (source->window.kind != SQL_WINDOW_NONE)
            write_window(j, source->window.kind);
    }
    json_close(j, '}');
}

void sql_entity_write_source(const struct sql_entity *x)
{
    json_str(x->json, "@type", "sourceDescription");
    write_source(x, "sourceDescription", &x->outcome->sources.v[0]);
}

static void list_sources(const struct sql_entity *x)
{
    const char *name = x->statement->list == SQL_LIST_TABLES ? "tables" : "streams";

    json_str(x->json, "@type", x->statement->is_extended ? "source_descriptions" : name);
    json_open(x->json, x->statement->is_extended ? "sourceDescriptions" : name, '[');
    each (source, x->outcome->sources)
        write_source(x, NULL, source);
    json_close(x->json, ']');
}

/* ---- functions ---- */

static const char *function_type(const struct sql_function *f)
{
    switch (f->kind) {
    case SQL_FUNCTION_AGGREGATE:
        return "AGGREGATE";
    case SQL_FUNCTION_TABLE:
        return "TABLE";
    default:
        return "SCALAR";
    }
}

static void write_function_summary(struct json *j, const struct sql_function *f)
{
    json_str(j, "name", f->name);
    json_str(j, "type", function_type(f));
    json_str(j, "category", f->category);
    json_str(j, "usage", f->usage);
}

void sql_entity_write_function(const struct sql_entity *x)
{
    const struct sql_function *f = x->outcome->function;

    json_str(x->json, "@type", "describe_function");
    write_function_summary(x->json, f);
    json_str(x->json, "description", arena_printf(x->arena, "%s: %s", f->usage, f->description));
    json_str(x->json, "author", "weir");
    json_str(x->json, "version", "");
    json_str(x->json, "path", "internal");
    write_empty_array(x->json, "functions");
}

static void list_functions(const struct sql_entity *x)
{
    json_str(x->json, "@type", "function_names");
    json_open(x->json, "functions", '[');
    for (int i = 0; sql_function_at(i); i++) {
        json_open(x->json, NULL, '{');
        write_function_summary(x->json, sql_function_at(i));
        json_close(x->json, '}');
    }
    json_close(x->json, ']');
}

/* ---- assertions ---- */

void sql_entity_write_assertion(const struct sql_entity *x)
{
    const struct sql_statement *s = x->statement;
    const bool is_of_topic = s->kind == SQL_STATEMENT_ASSERT_TOPIC;

    json_str(x->json, "@type", is_of_topic ? "assert_topic" : "assert_schema");
    json_str(x->json, is_of_topic ? "topicName" : "subject", s->name.written ?: s->name.text);
    if (s->schema_id)
        json_int(x->json, "id", s->schema_id);
    else if (!is_of_topic)
        json_str(x->json, "id", NULL); /* ksqlDB's Java client requires the member. */
    json_bool(x->json, "exists", !s->is_negated);
    json_str(x->json, "message", x->outcome->message);
}

/* ---- other lists ---- */

static void list_topics(const struct sql_entity *x)
{
    struct json *j = x->json;

    json_str(j, "@type", "kafka_topics");
    json_open(j, "topics", '[');
    each (topic, x->outcome->topics) {
        json_open(j, NULL, '{');
        json_str(j, "name", topic->name);
        json_open(j, "replicaInfo", '[');
        for (int32_t partition = 0; partition < topic->partitions; partition++)
            json_int(j, NULL, topic->replicas);
        json_close(j, ']');
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void list_types(const struct sql_entity *x)
{
    json_str(x->json, "@type", "type_list");
    json_open(x->json, "types", '{');
    each (type, x->outcome->types)
        write_schema(x->json, type->name, type->type);
    json_close(x->json, '}');
}

/* Names the settings that the request has made, and those that nobody has made. ksqlDB's CLI shows all other
 * settings as the server's. */
static void write_origins(struct json *j, const struct sql_outcome *o)
{
    json_open(j, "overwrittenProperties", '[');
    each (setting, o->own_settings)
        json_str(j, NULL, setting->name);
    json_close(j, ']');
    json_open(j, "defaultProperties", '[');
    each (setting, o->properties) {
        const bool is_of_server =
            properties_get(&o->defaults, setting->name) || strcmp(setting->name, "ksql.service.id") == 0;

        if (!is_of_server && !properties_get(&o->own_settings, setting->name))
            json_str(j, NULL, setting->name);
    }
    json_close(j, ']');
}

static void list_names_and_values(const struct sql_entity *x)
{
    const bool are_settings = x->statement->list == SQL_LIST_PROPERTIES;
    const char *name = are_settings ? "properties" : "variables";
    struct json *j = x->json;

    json_str(j, "@type", name);
    json_open(j, name, '[');
    each (property, x->outcome->properties) {
        json_open(j, NULL, '{');
        json_str(j, "name", property->name);
        json_str(j, "value", property->value);
        if (are_settings)
            json_str(j, "scope", "KSQL");
        json_close(j, '}');
    }
    json_close(j, ']');
    if (are_settings)
        write_origins(j, x->outcome);
}

void sql_entity_write_list(const struct sql_entity *x)
{
    static void (*const writers[SQL_LISTS])(const struct sql_entity *x) = {
        [SQL_LIST_TOPICS] = list_topics,
        [SQL_LIST_ALL_TOPICS] = list_topics,
        [SQL_LIST_STREAMS] = list_sources,
        [SQL_LIST_TABLES] = list_sources,
        [SQL_LIST_QUERIES] = list_queries,
        [SQL_LIST_FUNCTIONS] = list_functions,
        [SQL_LIST_TYPES] = list_types,
        [SQL_LIST_PROPERTIES] = list_names_and_values,
        [SQL_LIST_VARIABLES] = list_names_and_values,
    };

    writers[x->statement->list](x);
}
