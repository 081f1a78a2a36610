/* Turns an outcome into the tables that a person sees at the prompt or in the page. */
#include "base/text/text.h"
#include "sql/service/status.h"
#include "sql/statements/statements.h"

#define ROW(r, ...)                                                                                          \
    (r)->output->row((r)->output, &(struct sql_row){.values = (struct sql_value[]){__VA_ARGS__}})

static struct sql_value text(const char *value)
{
    return value ? SQL_BYTES_VALUE(SQL_STRING, SLICE(value)) : SQL_NULL_VALUE;
}

static struct sql_value count(int64_t value)
{
    return value >= 0 ? SQL_INTEGER_VALUE(SQL_BIGINT, value) : SQL_NULL_VALUE;
}

/* Begins a table. `names` has the columns' names with blanks between them, and a # before each numeric
 * column. EXTENDED adds `extended_names`. A row may have more values than there are columns; the others
 * aren't shown. */
static void begin(struct sql_run *r, const char *names, const char *extended_names)
{
    struct slice rest =
        SLICE(arena_printf(r->arena, "%s%s", names, r->statement->is_extended ? extended_names : ""));
    struct sql_result *result = arena_alloc(r->arena, sizeof(*result));
    VECTOR(struct sql_result_column) columns = {0};

    for (struct slice name; slice_cut(&rest, ' ', &name);) {
        const bool is_number = name.p[0] == '#';

        *vector_add(r->arena, &columns) =
            (struct sql_result_column){.name = arena_str(r->arena, name) + is_number,
                                       .type = sql_type_of(is_number ? SQL_BIGINT : SQL_STRING)};
    }
    *result = (struct sql_result){.columns = columns.v, .n_columns = columns.n};
    r->output->begin(r->output, result);
}

static bool end(struct sql_run *r)
{
    r->output->end(r->output);
    return true;
}

static const char *join(struct sql_run *r, const char *list, const char *name)
{
    return list[0] ? arena_printf(r->arena, "%s, %s", list, name) : name;
}

/* ---- sources ---- */

static struct sql_value list_ids(struct sql_run *r, const struct sql_stored_queries *queries)
{
    const char *list = "";

    each (query, *queries)
        list = join(r, list, query->definition->id);
    return text(list);
}

static bool present_sources(struct sql_run *r, bool are_tables)
{
    static const char *const windows[] = {"", "TUMBLING", "HOPPING", "SESSION"};

    begin(r,
          arena_printf(r->arena, "%s topic key_format value_format window", are_tables ? "table" : "stream"),
          " #partitions #replicas timestamp read_by written_by creator statement");
    each (info, r->outcome->sources) {
        const struct sql_source *s = info->stored.source;

        ROW(r, text(s->name), text(s->topic), text(sql_serde_name(s->key.kind)),
            text(sql_serde_name(s->value.kind)), text(windows[s->window.kind]), count(info->topic.partitions),
            count(info->topic.replicas), text(s->timestamp_column), list_ids(r, &info->readers),
            list_ids(r, &info->writers), text(info->stored.creator), text(info->stored.text));
    }
    if (sql_catalog_image(r->session->catalog)->sources.n == 0 && r->statement->kind == SQL_STATEMENT_SHOW)
        sql_notice(r, "nothing is declared, but every topic can be queried; SHOW TOPICS lists them");
    return end(r);
}

static const char *describe_part(struct sql_run *r, const struct sql_column *column, bool is_table)
{
    if (column->part == SQL_IN_HEADERS)
        return column->header ? arena_printf(r->arena, "header '%s'", column->header) : "headers";
    if (column->part == SQL_IN_VALUE)
        return "value";
    return is_table ? "primary key" : "key";
}

static bool present_columns(struct sql_run *r, const struct sql_source *source)
{
    begin(r, "column type part", "");
    each (column, source->columns)
        ROW(r, text(column->field.name), text(sql_type_text(r->arena, column->field.type)),
            text(describe_part(r, column, source->is_table)));
    if (source->window.kind) {
        ROW(r, text("WINDOWSTART"), text("BIGINT"), text("window"));
        ROW(r, text("WINDOWEND"), text("BIGINT"), text("window"));
    }
    return end(r);
}

/* ---- queries ---- */

static bool present_queries(struct sql_run *r)
{
    const struct sql_stored_queries *queries = &r->outcome->queries;
    struct sql_reports reports = {0};
    const bool is_known = queries->n == 0 || sql_status_read(r->cluster, r->arena,
                                                             r->session->options.service_id, &reports, r->e);

    if (!is_known && r->e->interrupted)
        return false;
    if (!is_known)
        sql_notice(r, "the states of the queries are unknown: %s", r->e->message);
    begin(r, "query state sink server #lag error",
          " sources #read #written #skipped #failed #late #incomplete creator statement gaps");
    each (query, *queries) {
        const struct sql_definition *d = query->definition;
        const struct sql_report *report = sql_status_find(&reports, d->state_topic);
        const struct sql_counts *n = &report->counts;
        const enum sql_query_state state = query->is_paused ? SQL_QUERY_PAUSED : report->state;
        const char *inputs = "";

        each_value (input, d->inputs)
            inputs = join(r, inputs, input->name);
        ROW(r, text(d->id), text(is_known ? sql_query_state_name(state) : NULL), text(d->sink->name),
            text(report->server), count(report->lag), text(report->error), text(inputs), count(n->read),
            count(n->written), count(n->skipped), count(n->failed), count(n->late), count(n->incomplete),
            text(d->creator), text(d->text), text(report->accepted_gaps));
    }
    return end(r);
}

static bool present_explanation(struct sql_run *r)
{
    const struct sql_explanation *x = &r->outcome->explanation;

    if (r->outcome->queries.n > 0 && !present_queries(r))
        return false;
    present_columns(r, x->sink ? x->sink : &(struct sql_source){.columns = x->columns});
    begin(r, "step", "");
    for (struct slice rest = SLICE(x->steps), line; slice_cut(&rest, '\n', &line);)
        if (line.len > 0)
            ROW(r, SQL_BYTES_VALUE(SQL_STRING, line));
    return end(r);
}

/* ---- lists ---- */

/* Prints the function `only`, or all functions if `only` is NULL. */
static bool present_functions(struct sql_run *r, const struct sql_function *only)
{
    const struct sql_function *f;

    begin(r, only ? "function category usage description" : "function category usage", "");
    for (int i = 0; (f = sql_function_at(i)); i++)
        if (!only || strcmp(f->name, only->name) == 0)
            ROW(r, text(f->name), text(f->category), text(f->usage), text(f->description));
    return end(r);
}

static bool present_list(struct sql_run *r, enum sql_list list)
{
    const struct sql_outcome *o = r->outcome;

    switch (list) {
    case SQL_LIST_STREAMS:
    case SQL_LIST_TABLES:
        return present_sources(r, list == SQL_LIST_TABLES);
    case SQL_LIST_QUERIES:
        return present_queries(r);
    case SQL_LIST_FUNCTIONS:
        return present_functions(r, NULL);
    case SQL_LIST_TYPES:
        begin(r, "name type", "");
        each (type, o->types)
            ROW(r, text(type->name), text(sql_type_text(r->arena, type->type)));
        return end(r);
    case SQL_LIST_PROPERTIES:
    case SQL_LIST_VARIABLES:
        begin(r, "name value", "");
        each (property, o->properties)
            ROW(r, text(property->name), text(property->value));
        return end(r);
    default:
        begin(r, "topic #partitions #replicas", "");
        each (topic, o->topics)
            ROW(r, text(topic->name), count(topic->partitions), count(topic->replicas));
        return end(r);
    }
}

bool sql_present(struct sql_run *r)
{
    const struct sql_outcome *o = r->outcome;
    const struct sql_statement *s = r->statement;

    switch (s->kind) {
    case SQL_STATEMENT_SHOW:
        return present_list(r, s->list);
    case SQL_STATEMENT_DESCRIBE:
        return present_columns(r, o->sources.v[0].stored.source) &&
               (!s->is_extended || present_sources(r, o->sources.v[0].stored.source->is_table));
    case SQL_STATEMENT_DESCRIBE_FUNCTION:
        return present_functions(r, o->function);
    case SQL_STATEMENT_EXPLAIN:
        return present_explanation(r);
    default:
        /* A file makes the same declarations at each start, so their messages would be noise. */
        if (o->message && !(r->session->options.is_headless && r->edits.n > 0))
            r->output->notice(r->output, o->message);
        return true;
    }
}
