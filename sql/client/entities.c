/* Reads a response of /ksql: an array with the statement's entity, or with none. An entity becomes the tables
 * that statements/present.c shows without a server. A member that the server doesn't send becomes NULL. */
#include "base/text/text.h"
#include "sql/client/response.h"

/* ---- cells ---- */

/* Turns a member of an entity into a cell of a table. `member` is NULL if the server hasn't sent it. */
typedef struct sql_value cell_reader(struct arena *a, const struct doc *member);

static struct sql_value text_value(const char *text)
{
    return text ? SQL_BYTES_VALUE(SQL_STRING, SLICE(text)) : SQL_NULL_VALUE;
}

static struct sql_value text(struct arena *a, const struct doc *member)
{
    return text_value(doc_str(member));
}

static struct sql_value text_or_empty(struct arena *a, const struct doc *member)
{
    return text_value(doc_str(member) ?: "");
}

static struct sql_value text_unless_empty(struct arena *a, const struct doc *member)
{
    return doc_string(member).len > 0 ? text(a, member) : SQL_NULL_VALUE;
}

/* Returns a statement's text without its semicolon. */
static struct sql_value statement(struct arena *a, const struct doc *member)
{
    struct sql_value value = text_unless_empty(a, member);

    if (value.bytes.len > 0 && value.bytes.p[value.bytes.len - 1] == ';')
        value.bytes.len--;
    return value;
}

static struct sql_value count(struct arena *a, const struct doc *member)
{
    int64_t number;

    return doc_int(member, 0, INT64_MAX, &number) ? SQL_INTEGER_VALUE(SQL_BIGINT, number) : SQL_NULL_VALUE;
}

static struct sql_value length(struct arena *a, const struct doc *member)
{
    return SQL_INTEGER_VALUE(SQL_BIGINT, doc_length(member));
}

static struct sql_value first_count(struct arena *a, const struct doc *member)
{
    return count(a, doc_at(member, 0));
}

/* Joins an array of names with commas. An item may also be a query, whose id is then used. */
static struct sql_value names(struct arena *a, const struct doc *member)
{
    struct bytes list = {.heap = a->heap};

    for (int i = 0; i < doc_length(member); i++) {
        const struct doc *item = doc_at(member, i);
        const struct doc *name = doc_get(item, "id") ?: item;

        bytes_printf(&list, "%s%s", i > 0 ? ", " : "", doc_str(name) ?: "");
    }

    const char *joined = list.len > 0 ? arena_str(a, bytes_slice(&list)) : "";

    bytes_drop(&list);
    return text_value(joined);
}

static struct sql_value first_member_name(struct arena *a, const struct doc *member)
{
    return doc_is(member, DOC_OBJECT) && member->n > 0 ? SQL_BYTES_VALUE(SQL_STRING, member->v[0].name)
                                                       : SQL_NULL_VALUE;
}

static struct sql_value last_error(struct arena *a, const struct doc *member)
{
    return text(a, doc_get(doc_at(member, max(doc_length(member) - 1, 0)), "errorMessage"));
}

/* Returns a function's description without the usage, which weir's server puts in front of it. */
static struct sql_value function_description(struct arena *a, const struct doc *function)
{
    const char *description = doc_str(doc_get(function, "description"));
    const char *prefix = arena_printf(a, "%s: ", doc_str(doc_get(function, "usage")) ?: "");

    if (description && slice_starts_with(SLICE(description), prefix))
        description += strlen(prefix);
    return text_value(description);
}

/* ---- types ---- */

/* Reads a type in ksqlDB's form. An unknown type becomes the type of NULL. A map's keys are strings, unless
 * weir's server adds "keySchema". */
static const struct sql_type *read_type(struct arena *a, const struct doc *schema)
{
    const struct doc *parameters = doc_get(schema, "parameters");
    const struct doc *list = doc_get(schema, "fields");
    const struct doc *key = doc_get(schema, "keySchema");
    const struct doc *element = doc_get(schema, "memberSchema");
    enum sql_kind kind = SQL_KINDS - 1;
    struct sql_fields fields = {0};
    int64_t precision = 1;
    int64_t scale = 0;

    while (kind > SQL_NULL && !slice_is(doc_string(doc_get(schema, "type")), sql_kind_name(kind)))
        kind--;
    switch (kind) {
    case SQL_DECIMAL:
        doc_int(doc_get(parameters, "precision"), 1, SQL_PRECISION_MAX, &precision);
        doc_int(doc_get(parameters, "scale"), 0, precision, &scale);
        return sql_type_decimal(a, (int)precision, (int)scale);
    case SQL_ARRAY:
        return sql_type_array(a, read_type(a, element));
    case SQL_MAP:
        return sql_type_map(a, key ? read_type(a, key) : sql_type_of(SQL_STRING), read_type(a, element));
    case SQL_STRUCT:
        for (int i = 0; i < doc_length(list); i++)
            *vector_add(a, &fields) =
                (struct sql_field){.name = doc_str(doc_get(doc_at(list, i), "name")) ?: "",
                                   .type = read_type(a, doc_get(doc_at(list, i), "schema"))};
        return sql_type_struct(a, fields);
    default:
        return sql_type_of(kind);
    }
}

static struct sql_value type_text(struct arena *a, const struct doc *schema)
{
    return text_value(sql_type_text(a, read_type(a, schema)));
}

static struct sql_value own_name(struct arena *a, const struct doc *member)
{
    return member->name.p ? SQL_BYTES_VALUE(SQL_STRING, member->name) : SQL_NULL_VALUE;
}

/* ---- tables ---- */

/* One column of a table that shows a list of items. */
struct column {
    const char *heading;
    const char *member; /* the item's member that the column shows; NULL for the item itself */
    cell_reader *read;
    enum { ALWAYS, EXTENDED } shown; /* The EXTENDED columns must come last. */
};

/* clang-format off */
static const struct column source_columns[] = {
    {NULL, "name", text, ALWAYS}, /* its heading is "stream" or "table" */
    {"topic", "topic", text, ALWAYS},
    {"key_format", "keyFormat", text, ALWAYS},
    {"value_format", "valueFormat", text, ALWAYS},
    {"window", "windowType", text_or_empty, ALWAYS},
    {"partitions", "partitions", count, EXTENDED},
    {"replicas", "replication", count, EXTENDED},
    {"timestamp", "timestamp", text_unless_empty, EXTENDED},
    {"read_by", "readQueries", names, EXTENDED},
    {"written_by", "writeQueries", names, EXTENDED},
    {"creator", "creator", text, EXTENDED},
    {"statement", "statement", statement, EXTENDED},
    {0},
};
static const struct column query_columns[] = {
    {"query", "id", text, ALWAYS},
    {"state", "state", text, ALWAYS},
    {"sink", "sinks", names, ALWAYS},
    {"server", "ksqlHostQueryStatus", first_member_name, ALWAYS},
    {"lag", "lag", count, ALWAYS},
    {"error", "queryErrors", last_error, ALWAYS},
    {"sources", "sources", names, EXTENDED},
    {"read", "recordsRead", count, EXTENDED},
    {"written", "recordsWritten", count, EXTENDED},
    {"skipped", "recordsSkipped", count, EXTENDED},
    {"failed", "expressionErrors", count, EXTENDED},
    {"late", "recordsLate", count, EXTENDED},
    {"incomplete", "recordsIncomplete", count, EXTENDED},
    {"creator", "creator", text, EXTENDED},
    {"statement", "statementText", statement, EXTENDED},
    {"gaps", "acceptedGaps", text, EXTENDED},
    {0},
};
static const struct column function_columns[] = {
    {"function", "name", text, ALWAYS},
    {"category", "category", text, ALWAYS},
    {"usage", "usage", text, ALWAYS},
    {"description", NULL, function_description, EXTENDED},
    {0},
};
static const struct column topic_columns[] = {
    {"topic", "name", text, ALWAYS},
    {"partitions", "replicaInfo", length, ALWAYS},
    {"replicas", "replicaInfo", first_count, ALWAYS},
    {0},
};
static const struct column type_columns[] = {{"name", NULL, own_name, ALWAYS}, {"type", NULL, type_text, ALWAYS}, {0}};
static const struct column property_columns[] = {{"name", "name", text, ALWAYS}, {"value", "value", text, ALWAYS}, {0}};

/* The entities that are one list. */
static const struct listing {
    const char *type, *member;
    const struct column *columns;
    bool is_extended;
} listings[] = {
    {"streams", "streams", source_columns, false},
    {"tables", "tables", source_columns, false},
    {"source_descriptions", "sourceDescriptions", source_columns, true},
    {"queries", "queries", query_columns, false},
    {"query_descriptions", "queryDescriptions", query_columns, true},
    {"function_names", "functions", function_columns, false},
    {"kafka_topics", "topics", topic_columns, false},
    {"type_list", "types", type_columns, false},
    {"properties", "properties", property_columns, false},
    {"variables", "variables", property_columns, false},
    {0},
};
/* clang-format on */

#define ROW(r, ...)                                                                                          \
    (r)->output->row((r)->output, &(struct sql_row){.values = (struct sql_value[]){__VA_ARGS__}})

/* Begins a table whose columns are all strings. `headings` has their names, with blanks between them. */
static void begin_texts(struct sql_response *r, const char *headings)
{
    VECTOR(struct sql_result_column) columns = {0};

    for (struct slice rest = SLICE(headings), name; slice_cut(&rest, ' ', &name);)
        *vector_add(r->arena, &columns) =
            (struct sql_result_column){.name = arena_str(r->arena, name), .type = sql_type_of(SQL_STRING)};
    sql_response_begin(r, (struct sql_result){.columns = columns.v, .n_columns = columns.n});
}

/* Shows a table with a row for each item. `first_heading` names the column that has no heading in `all`. */
static void show_items(struct sql_response *r, const struct column *all, bool is_extended,
                       const char *first_heading, const struct doc *items, int n_items)
{
    VECTOR(struct sql_result_column) columns = {0};

    for (const struct column *c = all; c->read && (is_extended || c->shown == ALWAYS); c++) {
        const bool is_number = c->read == count || c->read == length || c->read == first_count;

        *vector_add(r->arena, &columns) = (struct sql_result_column){
            .name = c->heading ?: first_heading, .type = sql_type_of(is_number ? SQL_BIGINT : SQL_STRING)};
    }

    struct sql_value *values = arena_array(r->arena, struct sql_value, columns.n);

    sql_response_begin(r, (struct sql_result){.columns = columns.v, .n_columns = columns.n});
    for (int i = 0; i < n_items; i++) {
        for (int c = 0; c < columns.n; c++)
            values[c] = all[c].read(r->arena, all[c].member ? doc_get(&items[i], all[c].member) : &items[i]);
        r->output->row(r->output, &(struct sql_row){.values = values});
    }
}

static void show_listing(struct sql_response *r, const struct listing *listing, const struct doc *entity)
{
    const struct doc *list = doc_get(entity, listing->member);
    const bool are_tables = r->statement && r->statement->list == SQL_LIST_TABLES;

    show_items(r, listing->columns, listing->is_extended, are_tables ? "table" : "stream",
               list ? list->v : NULL, list ? list->n : 0);
}

/* ---- DESCRIBE and EXPLAIN ---- */

static const char *describe_part(struct arena *a, const struct doc *field, bool is_table)
{
    const struct slice part = doc_string(doc_get(field, "type"));
    const char *header = doc_str(doc_get(field, "headerKey"));

    if (slice_is(part, "HEADER"))
        return header ? arena_printf(a, "header '%s'", header) : "headers";
    if (!slice_is(part, "KEY"))
        return "value";
    return is_table ? "primary key" : "key";
}

static void show_columns(struct sql_response *r, const struct doc *description, bool is_table)
{
    const struct doc *fields = doc_get(description, "fields");

    begin_texts(r, "column type part");
    for (int i = 0; i < doc_length(fields); i++) {
        const struct doc *field = doc_at(fields, i);

        ROW(r, text(r->arena, doc_get(field, "name")), type_text(r->arena, doc_get(field, "schema")),
            text_value(describe_part(r->arena, field, is_table)));
    }
    if (doc_str(doc_get(description, "windowType"))) {
        ROW(r, text_value("WINDOWSTART"), text_value("BIGINT"), text_value("window"));
        ROW(r, text_value("WINDOWEND"), text_value("BIGINT"), text_value("window"));
    }
}

static void show_source(struct sql_response *r, const struct doc *source)
{
    const bool is_table = slice_is(doc_string(doc_get(source, "type")), "TABLE");

    show_columns(r, source, is_table);
    if (doc_is(doc_get(source, "extended"), DOC_TRUE))
        show_items(r, source_columns, true, is_table ? "table" : "stream", source, 1);
}

static void show_explanation(struct sql_response *r, const struct doc *query)
{
    if (doc_string(doc_get(query, "id")).len > 0)
        show_items(r, query_columns, false, NULL, query, 1);
    show_columns(r, query, false);
    begin_texts(r, "step");
    for (struct slice rest = doc_string(doc_get(query, "executionPlan")), line;
         slice_cut(&rest, '\n', &line);)
        if (line.len > 0)
            ROW(r, SQL_BYTES_VALUE(SQL_STRING, line));
}

/* ---- an entity ---- */

/* Shows an entity that only another server has, such as ksqlDB's connectors, as its JSON. */
static void show_as_json(struct sql_response *r, const struct doc *entity)
{
    struct bytes json = {.heap = r->arena->heap};

    doc_write(&(struct json){.out = &json}, NULL, entity, DOC_AS_GIVEN);
    begin_texts(r, "entity");
    ROW(r, SQL_BYTES_VALUE(SQL_STRING, bytes_slice(&json)));
    bytes_drop(&json);
}

static void give_message(struct sql_response *r, const struct doc *object)
{
    const struct doc *message = doc_get(object, "message");

    if (doc_string(message).len > 0)
        r->output->notice(r->output, doc_str(message));
}

static void show_entity(struct sql_response *r, const struct doc *entity)
{
    const struct slice type = doc_string(doc_get(entity, "@type"));
    const struct doc *warnings = doc_get(entity, "warnings");
    const struct listing *listing = listings;

    for (int i = 0; i < doc_length(warnings); i++)
        give_message(r, doc_at(warnings, i));
    while (listing->type && !slice_is(type, listing->type))
        listing++;
    if (listing->type)
        show_listing(r, listing, entity);
    else if (slice_is(type, "currentStatus"))
        give_message(r, doc_get(entity, "commandStatus"));
    else if (slice_is(type, "warning_entity") || slice_starts_with(type, "assert_"))
        give_message(r, entity);
    else if (slice_is(type, "sourceDescription"))
        show_source(r, doc_get(entity, "sourceDescription"));
    else if (slice_is(type, "queryDescription"))
        show_explanation(r, doc_get(entity, "queryDescription"));
    else if (slice_is(type, "describe_function"))
        show_items(r, function_columns, true, NULL, entity, 1);
    else
        show_as_json(r, entity);
    sql_response_end(r);
}

void sql_response_read_entities(struct sql_response *r, struct slice body)
{
    const struct doc *entities = sql_response_parse(r->arena, body);

    if (!doc_is(entities, DOC_ARRAY))
        sql_response_refuse(r);
    for (int i = 0; i < doc_length(entities); i++)
        show_entity(r, doc_at(entities, i));
}
