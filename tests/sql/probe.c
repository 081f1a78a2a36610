/* The engine on a cluster in memory, for probe.py. Each line of the input is a request in JSON, and gets a line of JSON. Bytes are hex. */
#include "base/check.h"
#include "base/containers/list.h"
#include "base/text/text.h"
#include "sql/common/registry.h"
#include "sql/engine.h"
#include "sql/running/run.h"
#include "tests/unit/sql/memory_cluster.h"
#include <stdlib.h>

struct probe {
    struct sql_output output;
    struct sql_runner runner;
    struct sql_cluster *cluster;
    struct sql_engine *engine;
    struct arena scratch, definitions;
    VECTOR(struct sql_task *) tasks;
    struct sql_result result;
    const struct doc *request;
    struct json response; /* an array of events, each an array that begins with its name */
    struct sql_error error;
};

static const char *text(const struct probe *p, const char *name)
{
    return doc_str(doc_get(p->request, name));
}

static int64_t number(const struct probe *p, const char *name)
{
    return doc_int_or_zero(doc_get(p->request, name));
}

static struct slice from_hex(struct probe *p, const char *hex)
{
    if (!hex)
        return SLICE_NULL;

    struct slice bytes = slice_of(arena_alloc(&p->scratch, strlen(hex) + 1), strlen(hex) / 2);
    for (size_t i = 0; i < bytes.len; i++)
        bytes.p[i] = (uint8_t)(hex_digit(hex[2 * i]) * 16 + hex_digit(hex[2 * i + 1]));
    return bytes;
}

static void add_hex(struct probe *p, const char *name, struct slice bytes)
{
    char *hex = arena_alloc(&p->scratch, 2 * bytes.len + 1);

    for (size_t i = 0; i < bytes.len; i++)
        snprintf(hex + 2 * i, 3, "%02x", bytes.p[i]);
    json_text(&p->response, name, bytes.p ? SLICE(hex) : SLICE_NULL);
}

static struct json *begin_event(struct probe *p, const char *name)
{
    json_open(&p->response, NULL, '[');
    json_str(&p->response, NULL, name);
    return &p->response;
}

static void add_text_event(struct probe *p, const char *name, const char *value)
{
    json_str(begin_event(p, name), NULL, value);
    json_close(&p->response, ']');
}

/* ---- results ---- */

static void on_begin(struct sql_output *o, const struct sql_result *result)
{
    struct probe *p = container_of(o, struct probe, output);

    p->result = *result;
    for (int i = 0; i < result->n_columns; i++) {
        add_text_event(p, "column", result->columns[i].name);
        add_text_event(p, "type", sql_type_text(&p->scratch, result->columns[i].type));
    }
}

static void on_row(struct sql_output *o, const struct sql_row *row)
{
    struct probe *p = container_of(o, struct probe, output);

    json_open(begin_event(p, "row"), NULL, '[');
    for (int i = 0; i < p->result.n_columns; i++)
        sql_value_print_json(&p->response, NULL, &row->values[i], p->result.columns[i].type);
    json_close(&p->response, ']');
    add_hex(p, NULL, row->group);
    json_bool(&p->response, NULL, row->is_deleted);
    json_close(&p->response, ']');
}

static void on_end(struct sql_output *o)
{
}

static void on_progress(struct sql_output *o, const struct sql_progress *progress)
{
}

static void on_notice(struct sql_output *o, const char *notice)
{
    add_text_event(container_of(o, struct probe, output), "notice", notice);
}

/* ---- requests ---- */

static bool create_topic(struct probe *p)
{
    return memory_create_topic(p->cluster, text(p, "topic"), (int32_t)number(p, "partitions"));
}

static bool append(struct probe *p)
{
    const struct doc *given = doc_get(p->request, "headers");
    struct sql_record record = {.partition = (int32_t)number(p, "partition"),
                                .timestamp = number(p, "timestamp"),
                                .key = from_hex(p, text(p, "key")),
                                .value = from_hex(p, text(p, "value")),
                                .n_headers = doc_length(given) / 2};
    struct sql_header *headers = arena_array(&p->scratch, struct sql_header, record.n_headers);

    for (int i = 0; i < record.n_headers; i++) {
        headers[i].name = from_hex(p, doc_str(doc_at(given, 2 * i)));
        headers[i].value = from_hex(p, doc_str(doc_at(given, 2 * i + 1)));
    }
    record.headers = headers;
    memory_append_record(p->cluster, text(p, "topic"), &record);
    return true;
}

static bool read_topic(struct probe *p)
{
    const struct memory_topic *topic = memory_find_topic(p->cluster, text(p, "topic"));

    for (int partition = 0; topic && partition < topic->partitions.n; partition++) {
        for (int i = 0; i < topic->partitions.v[partition].n; i++) {
            const struct memory_record *r = &topic->partitions.v[partition].v[i];

            if (!memory_is_committed(r))
                continue;
            json_int(begin_event(p, "record"), NULL, partition);
            json_int(&p->response, NULL, r->record.offset);
            json_int(&p->response, NULL, r->record.timestamp);
            add_hex(p, NULL, r->record.key);
            add_hex(p, NULL, r->record.value);
            for (int h = 0; h < r->record.n_headers; h++) {
                add_hex(p, NULL, r->record.headers[h].name);
                add_hex(p, NULL, r->record.headers[h].value);
            }
            json_close(&p->response, ']');
        }
    }
    return true;
}

static bool run_statements(struct probe *p)
{
    return sql_engine_run(p->engine, SLICE(text(p, "sql")), &p->output, &p->error) || p->error.interrupted;
}

static bool stop_queries(struct probe *p)
{
    while (p->tasks.n > 0)
        sql_task_close(p->tasks.v[--p->tasks.n]);
    arena_reset(&p->definitions);
    return true;
}

/* Runs the catalog's queries until nothing is left to read. */
static bool run_queries(struct probe *p)
{
    const struct sql_catalog_image *image = sql_catalog_image(sql_engine_catalog(p->engine));

    p->runner.wants_every_change = number(p, "every_change");
    while (p->tasks.n < image->queries.n) {
        const struct sql_definition *d =
            sql_definition_copy(&p->definitions, image->queries.v[p->tasks.n].definition);
        struct sql_task *task = sql_task_open(&p->runner, d, &p->error);

        if (!task)
            return false;
        *vector_add(p->runner.heap, &p->tasks) = task;
    }
    for (int idle_rounds = 0; idle_rounds < 20; idle_rounds++) {
        for (int i = 0; i < p->tasks.n; i++) {
            enum sql_step step = sql_task_step(p->tasks.v[i], &p->error);

            if (step == SQL_STEP_FAILED)
                return false;
            if (step == SQL_STEP_BUSY)
                idle_rounds = 0;
        }
        sql_cluster_wait(p->cluster, 20);
        p->cluster->interrupted = false;
    }
    return true;
}

static void add_part(struct probe *p, const char *name, const struct sql_source *source,
                     enum sql_column_part part)
{
    const struct sql_serde *serde = part == SQL_IN_KEY ? &source->key : &source->value;
    struct sql_fields fields = {0};

    for (int i = 0; i < source->columns.n; i++)
        if (source->columns.v[i].part == part)
            *vector_add(&p->scratch, &fields) = source->columns.v[i].field;
    json_open(&p->response, name, '{');
    json_str(&p->response, "type", sql_type_text(&p->scratch, sql_type_struct(&p->scratch, fields)));
    json_str(&p->response, "format", sql_serde_name(serde->kind));
    json_bool(&p->response, "is_unwrapped", serde->is_unwrapped);
    json_int(&p->response, "nullables", serde->nullables);
    json_str(&p->response, "schema_name", serde->schema_name ? serde->schema_name : "");
    json_close(&p->response, '}');
}

static bool list_sources(struct probe *p)
{
    const struct sql_catalog_image *image = sql_catalog_image(sql_engine_catalog(p->engine));

    for (int i = 0; i < image->sources.n; i++) {
        const struct sql_source *source = image->sources.v[i].source;

        json_open(begin_event(p, "source"), NULL, '{');
        json_str(&p->response, "name", source->name);
        json_str(&p->response, "topic", source->topic);
        json_bool(&p->response, "is_table", source->is_table);
        json_int(&p->response, "window", source->window.kind);
        json_int(&p->response, "window_ms", source->window.size_ms);
        add_part(p, "key", source, SQL_IN_KEY);
        add_part(p, "value", source, SQL_IN_VALUE);
        json_close(&p->response, '}');
        json_close(&p->response, ']');
    }
    return true;
}

/* Registers the request's schema, if it has one. Returns the subject's newest, or that of the id. */
static bool exchange_schema(struct probe *p)
{
    const char *subject = text(p, "subject");
    struct sql_schema schema;
    struct schema_work work = schema_work_begin(&p->scratch, 1);
    struct bytes printed;

    if (text(p, "schema") && !sql_registry_add(p->cluster, subject, number(p, "type"),
                                               SLICE(text(p, "schema")), &schema, &p->error))
        return false;
    if (subject ? !sql_registry_latest(p->cluster, subject, &schema, &p->error)
                : !sql_registry_by_id(p->cluster, (int32_t)number(p, "id"), &schema, &p->error))
        return false;
    if (!schema.parsed)
        return sql_fail(&p->error, "there is no such schema");
    bytes_init(&printed, p->runner.heap);
    ASSERT(schema.parsed->format->print(&work, schema.parsed, SCHEMA_SERIALIZED, &printed));
    json_int(begin_event(p, "schema"), NULL, schema.id);
    json_text(&p->response, NULL, bytes_slice(&printed));
    json_close(&p->response, ']');
    bytes_drop(&printed);
    return true;
}

static const struct {
    const char *name;
    bool (*serve)(struct probe *p);
} requests[] = {
    {"topic", create_topic}, {"append", append},     {"read", read_topic},      {"sql", run_statements},
    {"run", run_queries},    {"stop", stop_queries}, {"sources", list_sources}, {"schema", exchange_schema},
};

int main(int argc, char **argv)
{
    static struct probe p = {
        .output = {
            .begin = on_begin, .row = on_row, .end = on_end, .progress = on_progress, .notice = on_notice}};
    struct heap *heap = heap_new(true);
    struct bytes out;
    char *line = NULL;

    bytes_init(&out, heap);
    arena_init(&p.scratch, heap, SIZE_MAX);
    arena_init(&p.definitions, heap, SIZE_MAX);
    p.cluster = memory_cluster_new(heap, argc > 1 ? strtoull(argv[1], NULL, 10) : 1);
    p.engine = sql_engine_new(heap, p.cluster, &(struct sql_options){0});
    p.runner = (struct sql_runner){
        .heap = heap, .cluster = p.cluster, .output = &p.output, .service_id = SQL_DEFAULT_SERVICE_ID};
    for (size_t capacity = 0; getline(&line, &capacity, stdin) > 0; out.len = 0) {
        p.request = doc_parse(&p.scratch, SLICE(line), NULL, NULL);
        p.response = (struct json){.out = &out};
        p.cluster->interrupted = false;
        p.cluster->idle_waits = 0;
        json_open(&p.response, NULL, '[');
        for (size_t i = 0; i < sizeof(requests) / sizeof(requests[0]); i++)
            if (strcmp(requests[i].name, text(&p, "do")) == 0 && !requests[i].serve(&p))
                add_text_event(&p, "error", p.error.message);
        printf("%.*s]\n", STR(out));
        fflush(stdout);
        arena_reset(&p.scratch);
    }
    free(line);
    return 0;
}
