#include "tests/unit/sql/sql_world.h"

static void on_begin(struct sql_output *o, const struct sql_result *result)
{
    struct sql_world *w = (struct sql_world *)o;

    struct arena arena;

    CHECK_EQ(w->n_columns, 0);
    w->n_columns = result->n_columns;
    w->result = result->columns;
    w->columns.len = w->types.len = 0;
    arena_init(&arena, w->types.heap, SIZE_MAX);
    for (int i = 0; i < result->n_columns; i++)
        bytes_printf(&w->columns, "%s%s%s", i > 0 ? "|" : "", result->columns[i].name,
                     result->columns[i].is_time ? "@" : "");
    for (int i = 0; i < result->n_columns; i++)
        bytes_printf(&w->types, "%s%s", i > 0 ? "|" : "", sql_type_text(&arena, result->columns[i].type));
    arena_drop(&arena);
}

static void on_row(struct sql_output *o, const struct sql_row *row)
{
    struct sql_world *w = (struct sql_world *)o;

    CHECK(w->n_columns > 0);
    bytes_printf(&w->rows, "%s%s", w->rows.len > 0 ? "; " : "", row->is_deleted ? "deleted " : "");
    for (int i = 0; i < w->n_columns; i++) {
        const struct sql_value *value = &row->values[i];

        bytes_printf(&w->rows, "%s%s", i > 0 ? "|" : "", value->kind == SQL_NULL ? "NULL" : "");
        if (value->kind != SQL_NULL)
            sql_value_print(&w->rows, value, w->result[i].type);
    }
}

static void on_end(struct sql_output *o)
{
    ((struct sql_world *)o)->n_columns = 0;
}

static void on_progress(struct sql_output *o, const struct sql_progress *progress)
{
}

static void on_notice(struct sql_output *o, const char *text)
{
    struct sql_world *w = (struct sql_world *)o;

    bytes_printf(&w->notices, "%s%s", w->notices.len > 0 ? "\n" : "", text);
}

struct sql_world *sql_world_new(struct heap *heap, uint64_t seed)
{
    struct sql_world *w = heap_alloc(heap, sizeof(*w));

    w->output = (struct sql_output){
        .begin = on_begin, .row = on_row, .end = on_end, .progress = on_progress, .notice = on_notice};
    w->cluster = memory_cluster_new(heap, seed);
    w->engine = sql_engine_new(heap, w->cluster, &(struct sql_options){0});
    bytes_init(&w->columns, heap);
    bytes_init(&w->types, heap);
    bytes_init(&w->rows, heap);
    bytes_init(&w->notices, heap);
    return w;
}

void sql_world_restart(struct sql_world *w, const struct sql_options *options)
{
    sql_engine_drop(w->engine);
    w->engine = sql_engine_new(w->rows.heap, w->cluster, options);
}

void sql_world_drop(struct sql_world *w)
{
    struct heap *heap = w->rows.heap;

    sql_engine_drop(w->engine);
    memory_cluster_drop(w->cluster);
    bytes_drop(&w->columns);
    bytes_drop(&w->types);
    bytes_drop(&w->rows);
    bytes_drop(&w->notices);
    heap_free(heap, w);
}

const char *sql_world_run(struct sql_world *w, const char *sql)
{
    w->columns.len = w->types.len = w->rows.len = w->notices.len = 0;
    w->error = (struct sql_error){0};
    w->cluster->interrupted = false;
    w->cluster->records_read = 0;
    if (!sql_engine_run(w->engine, SLICE(sql), &w->output, &w->error) && !w->error.interrupted) {
        w->rows.len = 0;
        bytes_printf(&w->rows, "error: %s", w->error.message);
    }
    CHECK_EQ(w->n_columns, 0);
    bytes_add(&w->columns, "", 1);
    bytes_add(&w->types, "", 1);
    bytes_add(&w->rows, "", 1);
    bytes_add(&w->notices, "", 1);
    return (const char *)w->rows.p;
}
