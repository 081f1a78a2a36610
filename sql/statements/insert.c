/* The INSERT statements that run once. Such an INSERT makes all its records before it writes the first, so a
 * wrong row writes nothing. Rows in JSON are the exception: they are written up to the wrong one, because
 * they are part of a client's stream whose earlier rows are written already. */
#include "base/containers/list.h"
#include "sql/formats/codec.h"
#include "sql/statements/json_row.h"
#include "sql/statements/statements.h"

enum { INSERT_MIB_MAX = 64, COLUMNS_MAX = 2000 };

struct insert {
    struct sql_output output; /* takes the rows of a SELECT */
    struct sql_run *run;
    struct sql_context context;
    const char *topic;
    int32_t partitions;
    struct sql_fields fields; /* the columns of the rows, if the topic is undeclared */
    VECTOR(struct sql_record) records;
    struct sql_error failure; /* kept here, because the callbacks of `output` can't return an error */
    bool has_failed;
};

/* Keeps a copy of the record for write_records(), and frees the values of its row. */
static bool add_record(struct insert *in, struct sql_record record, struct sql_error *e)
{
    struct arena *a = in->run->arena;

    record.key = arena_copy(a, record.key);
    record.value = arena_copy(a, record.value);
    arena_reset(&in->context.scratch);
    if (a->used > INSERT_MIB_MAX << 20)
        return sql_fail(e,
                        "the records of one INSERT must fit into %d MiB of memory; use CREATE STREAM … AS "
                        "SELECT for more",
                        INSERT_MIB_MAX);
    *vector_add(a, &in->records) = record;
    return !sql_cluster_is_interrupted(in->run->cluster) || sql_fail_interrupted(e);
}

/* Writes all records. There is no transaction, so after a failure some of them may be in the topic. */
static bool write_records(struct insert *in)
{
    struct sql_run *r = in->run;

    if (!sql_cluster_await_quota(r->cluster, r->e))
        return false;
    struct sql_writer *writer = sql_writer_open(r->cluster, NULL, r->e);
    bool ok = true;

    if (!writer)
        return false;
    for (int i = 0; ok && i < in->records.n; i++)
        ok = sql_writer_send(writer, in->topic, &in->records.v[i], r->e);
    ok = ok && sql_writer_commit(writer, r->e);

    const struct sql_offset last = sql_writer_last_written(writer);

    sql_writer_close(writer);
    if (!ok && !r->e->interrupted && !r->e->is_denied && (in->records.n > 1 || r->e->retriable))
        return sql_fail(r->e, "%s. Records may have been written nevertheless", r->e->message);
    if (in->records.n == 1)
        r->outcome->message = arena_printf(r->arena, "wrote 1 record to %s, partition %d, offset %lld",
                                           in->topic, last.partition, (long long)last.offset);
    else
        r->outcome->message = arena_printf(r->arena, "wrote %d records to %s", in->records.n, in->topic);
    return ok;
}

/* Computes one value of VALUES as a *type. If *type is NULL, it is set to the expression's own type. */
static bool evaluate(struct insert *in, const struct sql_node *node, const struct sql_type **type,
                     struct sql_value *out)
{
    struct sql_scope scope = {.context = &in->context};
    struct sql_error *e = in->run->e;
    const struct sql_expression *x;

    if (*type)
        x = sql_compile_as(&scope, node, *type, e);
    else
        x = sql_compile(&scope, node, e);
    if (!x || !sql_evaluate(x, NULL, out, e))
        return false;
    *type = sql_expression_type(x);
    return in->run->arena->used + in->context.scratch.used <= INSERT_MIB_MAX << 20 ||
           sql_fail_at(e, node->place, "the values of one INSERT must fit into %d MiB", INSERT_MIB_MAX);
}

static bool check_count(struct sql_run *r, const struct sql_nodes *row, int n_columns)
{
    return row->n == n_columns ||
           sql_fail_at(r->e, row->n > 0 ? row->v[0]->place : r->statement->name.place,
                       "the number of values is %d, but the number of columns is %d", row->n, n_columns);
}

/* Sets *out to the value of ROWTIME, unless that is NULL. */
static bool take_timestamp(const struct sql_value *value, int64_t *out, struct sql_error *e)
{
    if (value->kind == SQL_NULL)
        return true;
    const bool counts_ms =
        value->kind == SQL_INTEGER || value->kind == SQL_BIGINT || value->kind == SQL_TIMESTAMP;

    *out = value->integer;
    return (counts_ms && *out >= 0) || sql_fail(e, "ROWTIME takes the milliseconds since 1970");
}

/* ---- into a stream or a table ---- */

bool sql_check_insertable(struct sql_run *r, const struct sql_source *target)
{
    if (target->is_read_only)
        return sql_fail_at_name(r, "the %s %s is read-only", sql_source_noun(target), target->name);
    return sql_check_right(r, SQL_RIGHT_WRITE, target->topic);
}

/* Where each value of a row goes: the index of a column, or the number of columns for ROWTIME. */
struct slots {
    VECTOR(int);
};

static bool has_slot(const struct slots *slots, int slot)
{
    each_value (taken, *slots)
        if (taken == slot)
            return true;
    return false;
}

/* Returns the slot of ROWTIME, or of the key's or value's column that fits the name best. Returns -1 if none
 * fits. */
static int find_slot(const struct sql_source *target, struct sql_name name)
{
    int slot = strcmp(name.text, "ROWTIME") == 0 ? target->columns.n : -1;
    enum sql_fit best = slot < 0 ? SQL_FIT_NONE : SQL_FIT_EXACT;

    for (int i = 0; i < target->columns.n; i++) {
        const enum sql_fit fit = sql_name_fit(name, &target->columns.v[i].field);

        if (fit > best && target->columns.v[i].part != SQL_IN_HEADERS) {
            best = fit;
            slot = i;
        }
    }
    return slot;
}

static bool add_named_slot(struct sql_run *r, const struct sql_source *target, struct sql_name name,
                           struct slots *slots)
{
    const int slot = find_slot(target, name);

    if (slot < 0)
        return sql_fail_at(r->e, name.place, "%s has no column %s in its key or value", target->name,
                           name.text);
    if (has_slot(slots, slot))
        return sql_fail_at(r->e, name.place, "the column %s is named twice", name.text);
    *vector_add(r->arena, slots) = slot;
    return true;
}

static bool check_key_is_named(struct sql_run *r, const struct sql_source *target, const struct slots *slots)
{
    for (int i = 0; target->is_table && i < target->columns.n; i++)
        if (target->columns.v[i].part == SQL_IN_KEY && !has_slot(slots, i))
            return sql_fail_at_name(r, "%s is a table, so each row needs its key %s", target->name,
                                    target->columns.v[i].field.name);
    return true;
}

/* Fills `slots` from the statement's list of columns. Without a list, the values are those of the key's
 * columns, and then of the value's. */
static bool find_slots(struct sql_run *r, const struct sql_source *target, struct slots *slots)
{
    const struct sql_names *names = &r->statement->names;

    each_value (name, *names)
        if (!add_named_slot(r, target, name, slots))
            return false;
    for (int i = 0, keys = 0; names->n == 0 && i < target->columns.n; i++) {
        const struct sql_column *column = &target->columns.v[i];

        if (column->part != SQL_IN_HEADERS)
            *vector_insert(r->arena, slots, column->part == SQL_IN_KEY ? keys++ : slots->n) = i;
    }
    return check_key_is_named(r, target, slots);
}

/* Encodes a row, and adds its record. `values` has a value for each column, and then ROWTIME. */
static bool encode_values(struct insert *in, const struct sql_source *target, struct sql_encoder *encoder,
                          const struct sql_value *values)
{
    struct sql_run *r = in->run;
    struct sql_change change = {.values = values, .timestamp = in->context.now_ms};
    struct sql_record record;

    if (!take_timestamp(&values[target->columns.n], &change.timestamp, r->e) ||
        !sql_encode(encoder, &change, &record, r->e))
        return false;
    if (target->is_table && !record.key.p)
        return sql_fail_at_name(r, "%s is a table, so its key can't be NULL", target->name);
    return add_record(in, record, r->e);
}

static bool encode_row(struct insert *in, const struct sql_source *target, struct sql_encoder *encoder,
                       const struct slots *slots, const struct sql_nodes *row)
{
    const int n = target->columns.n;
    struct sql_value *values = arena_array(&in->context.scratch, struct sql_value, n + 1);

    for (int i = 0; i < row->n; i++) {
        const struct sql_type *type = slots->v[i] < n ? target->columns.v[slots->v[i]].field.type : NULL;

        if (!evaluate(in, row->v[i], &type, &values[slots->v[i]]))
            return false;
    }
    return encode_values(in, target, encoder, values);
}

/* Encodes a row that a client has sent as a JSON object. A member that names no column is an error. ksqlDB
 * ignores such a member, and so acknowledges a row whose misspelled column is lost. */
static bool encode_json_row(struct insert *in, const struct sql_source *target, struct sql_encoder *encoder,
                            struct slice text)
{
    struct sql_run *r = in->run;
    struct arena *a = &in->context.scratch;
    const int n = target->columns.n;
    const struct doc *row = doc_parse(a, text, &(struct doc_options){.allows_nul = true}, NULL);
    struct sql_value *values = arena_array(a, struct sql_value, n + 1);
    struct slots slots = {0};

    if (!doc_is(row, DOC_OBJECT))
        return sql_fail(r->e, "a row must be a JSON object on one line");
    for (int i = 0; i < row->n; i++) {
        const int slot = find_slot(target, sql_json_name(a, row->v[i].name));

        if (slot < 0)
            return sql_fail(r->e, "%s has no column %.100s in its key or value", target->name,
                            (const char *)row->v[i].name.p);
        const struct sql_field column =
            slot < n ? target->columns.v[slot].field
                     : (struct sql_field){.name = "ROWTIME", .type = sql_type_of(SQL_TIMESTAMP)};

        if (has_slot(&slots, slot))
            return sql_fail(r->e, "the column %s is named twice", column.name);
        *vector_add(a, &slots) = slot;
        if (!sql_json_value(a, &row->v[i], column.type, &values[slot]))
            return sql_fail(r->e, "the value of %s doesn't fit the type %s exactly", column.name,
                            sql_type_text(a, column.type));
    }
    return check_key_is_named(r, target, &slots) && encode_values(in, target, encoder, values);
}

static bool encode_declared(struct insert *in, struct sql_source target)
{
    struct sql_run *r = in->run;
    const struct sql_rows *rows = &r->statement->rows;
    struct slots slots = {0};

    if (target.window.kind)
        return sql_fail_at_name(r, "the keys of %s have windows, which INSERT … VALUES can't write",
                                target.name);
    /* As in ksqlDB, only readers apply the TIMESTAMP column. The record's own timestamp is ROWTIME. */
    target.timestamp_column = target.timestamp_format = NULL;

    struct sql_encoder *encoder = sql_encoder_new(r->session->heap, r->cluster, &target);
    bool ok = find_slots(r, &target, &slots);

    for (int i = 0; ok && i < rows->n; i++)
        ok = check_count(r, &rows->v[i], slots.n) && encode_row(in, &target, encoder, &slots, &rows->v[i]);
    for (int i = 0; ok && r->json_rows && i < r->json_rows->n; i++)
        ok = encode_json_row(in, &target, encoder, r->json_rows->v[i]);
    sql_encoder_drop(encoder);
    return ok;
}

/* ---- into an undeclared topic ---- */

static bool take_bytes(const char *name, const struct sql_value *value, struct slice *out,
                       struct sql_error *e)
{
    if (value->kind != SQL_STRING && value->kind != SQL_BYTES)
        return value->kind == SQL_NULL ||
               sql_fail(e, "%s takes a STRING or BYTES; CAST it, or declare the topic with CREATE STREAM",
                        name);
    *out = value->bytes.len > 0 ? value->bytes : SLICE("");
    return true;
}

static bool take_partition(const struct insert *in, const struct sql_value *value, int32_t *out,
                           struct sql_error *e)
{
    if (value->kind == SQL_NULL)
        return true;
    if ((value->kind != SQL_INTEGER && value->kind != SQL_BIGINT) || value->integer < 0 ||
        value->integer >= in->partitions)
        return sql_fail(e, "the topic %s has only the partitions 0 to %d", in->topic, in->partitions - 1);
    *out = (int32_t)value->integer;
    return true;
}

/* Sets the record's headers from ROWHEADERS, which is a MAP, or an ARRAY of STRUCTs with a name and a
 * value. */
static bool take_headers(struct arena *a, const struct sql_value *given, struct sql_record *record,
                         struct sql_error *e)
{
    const struct sql_value list = sql_value_copy(a, given);
    const int step = list.kind == SQL_MAP ? 2 : 1;
    VECTOR(struct sql_header) headers = {0};
    bool ok = list.kind == SQL_MAP || list.kind == SQL_ARRAY;

    for (int i = 0; ok && i < list.items.n; i += step) {
        const struct sql_value *pair = &list.items.v[i];
        struct sql_header *header = vector_add(a, &headers);

        if (list.kind == SQL_ARRAY)
            pair = pair->kind == SQL_STRUCT && pair->items.n == 2 ? pair->items.v : NULL;
        ok = pair && pair[0].kind == SQL_STRING && take_bytes("a header", &pair[0], &header->name, e) &&
             take_bytes("a header", &pair[1], &header->value, e);
    }
    record->headers = headers.v;
    record->n_headers = headers.n;
    return ok || list.kind == SQL_NULL ||
           sql_fail(e, "ROWHEADERS takes MAP('name' := 'value') or ARRAY[STRUCT(key := 'name', value := "
                       "'value')], with STRING or BYTES");
}

static bool has_bytes_in(const struct insert *in, const struct sql_value *values, const char *name)
{
    for (int i = 0; i < in->fields.n; i++)
        if (strcasecmp(in->fields.v[i].name, name) == 0)
            return values[i].kind == SQL_BYTES;
    return false;
}

/* Adds a record for an undeclared topic. ROWKEY, ROWVAL, ROWTIME, ROWPARTITION and ROWHEADERS set those parts
 * of the record. All other columns become the members of a JSON object, which is then the value. */
static bool add_plain_row(struct insert *in, const struct sql_value *values, struct sql_error *e)
{
    struct sql_record record = {.partition = -1, .timestamp = -1};
    struct bytes object = {.heap = in->run->session->heap};
    struct json j = {.out = &object};
    bool ok = true, has_value = false;

    json_open(&j, NULL, '{');
    for (int i = 0; ok && i < in->fields.n; i++) {
        const char *name = in->fields.v[i].name;

        if (strcasecmp(name, "ROWKEY") == 0)
            ok = take_bytes(name, &values[i], &record.key, e);
        else if (strcasecmp(name, "ROWVAL") == 0)
            ok = has_value = take_bytes(name, &values[i], &record.value, e);
        else if (strcasecmp(name, "ROWTIME") == 0)
            ok = take_timestamp(&values[i], &record.timestamp, e);
        else if (strcasecmp(name, "ROWPARTITION") == 0)
            ok = take_partition(in, &values[i], &record.partition, e);
        else if (strcasecmp(name, "ROWHEADERS") == 0)
            ok = take_headers(in->run->arena, &values[i], &record, e);
        else
            sql_value_print_json(&j, name, &values[i], in->fields.v[i].type);
    }
    json_close(&j, '}');
    const bool has_members = object.len > strlen("{}");

    if (ok && has_value == has_members)
        ok = sql_fail(
            e,
            "name either ROWVAL, which is the whole value and NULL for a tombstone, or fields of the value");
    if (!has_value)
        record.value = bytes_slice(&object);
    /* A SELECT may pass on a header that names the schema of data that the query has changed. VALUES has only
     * the headers that the user has spelled out, so those stay. */
    if (in->run->statement->query)
        sql_drop_stale_headers(in->run->arena, &record, has_bytes_in(in, values, "ROWKEY"),
                               has_bytes_in(in, values, "ROWVAL"));
    ok = ok && add_record(in, record, e);
    bytes_drop(&object);
    return ok;
}

static bool add_field(struct insert *in, const char *name, const struct sql_type *type, struct sql_error *e)
{
    each (field, in->fields)
        if (strcasecmp(field->name, name) == 0)
            return sql_fail(e, "the column %s is named twice", name);
    *vector_add(in->run->arena, &in->fields) = (struct sql_field){.name = name, .type = type};
    return in->fields.n <= COLUMNS_MAX || sql_fail(e, "an INSERT may have at most %d columns", COLUMNS_MAX);
}

/* Makes the records of INSERT … VALUES for an undeclared topic. Each row may give a column another type. */
static bool encode_plain(struct insert *in)
{
    struct sql_run *r = in->run;
    const struct sql_statement *s = r->statement;
    bool ok =
        s->names.n > 0 ||
        sql_fail_at_name(r, "name the columns, as in INSERT INTO topic (ROWKEY, ROWVAL) VALUES ('a', 'b')");

    for (int i = 0; ok && i < s->names.n; i++)
        ok = add_field(in, s->names.v[i].written ?: s->names.v[i].text, NULL, r->e);
    for (int i = 0; ok && i < s->rows.n; i++) {
        struct sql_value *values = arena_array(&in->context.scratch, struct sql_value, s->names.n);

        ok = check_count(r, &s->rows.v[i], s->names.n);
        for (int k = 0; ok && k < s->names.n; k++) {
            in->fields.v[k].type = NULL;
            ok = evaluate(in, s->rows.v[i].v[k], &in->fields.v[k].type, &values[k]);
        }
        ok = ok && add_plain_row(in, values, r->e);
    }
    return ok;
}

static void on_begin(struct sql_output *o, const struct sql_result *result)
{
    struct insert *in = container_of(o, struct insert, output);

    for (int i = 0; i < result->n_columns && !in->has_failed; i++)
        in->has_failed = !add_field(in, result->columns[i].name, result->columns[i].type, &in->failure);
}

static void on_row(struct sql_output *o, const struct sql_row *row)
{
    struct insert *in = container_of(o, struct insert, output);

    in->has_failed = in->has_failed || !add_plain_row(in, row->values, &in->failure);
}

static void on_end(struct sql_output *o)
{
}

static void on_progress(struct sql_output *o, const struct sql_progress *progress)
{
    struct sql_output *user = container_of(o, struct insert, output)->run->output;

    user->progress(user, progress);
}

static void on_notice(struct sql_output *o, const char *text)
{
    sql_notice(container_of(o, struct insert, output)->run, "%s", text);
}

/* Makes the records of INSERT … SELECT for an undeclared topic, by running the SELECT as a one-time query. */
static bool encode_selected(struct insert *in)
{
    struct sql_run *r = in->run;
    struct sql_once once = sql_once_of(r);

    if (r->statement->query->emit || r->statement->properties.n > 0)
        return sql_fail_at_name(
            r,
            "an INSERT into an undeclared topic runs once; to keep writing, declare it with CREATE STREAM");
    in->output = (struct sql_output){
        .begin = on_begin, .row = on_row, .end = on_end, .progress = on_progress, .notice = on_notice};
    once.output = &in->output;

    const bool ok = sql_once_run(&once, r->statement->query, r->e);

    if (in->has_failed)
        *r->e = in->failure;
    return ok && !in->has_failed;
}

/* ---- the statements ---- */

/* Runs an INSERT into `target`, or into an undeclared topic if `target` is NULL. */
static bool insert(struct sql_run *r, const struct sql_source *target)
{
    struct insert in = {.run = r, .topic = target ? target->topic : sql_find_topic(r, r->statement->name)};

    if (!in.topic)
        return false;
    if (target && !sql_check_insertable(r, target))
        return false;
    if (!target && !sql_check_right(r, SQL_RIGHT_WRITE, in.topic))
        return false;
    if (!sql_cluster_count_needed_partitions(r->cluster, in.topic, &in.partitions, r->e))
        return false;
    if (in.partitions == 0)
        return sql_fail_at_name(r, "the topic %s no longer exists", in.topic);
    sql_open_context(r, &in.context);

    bool ok;

    if (target)
        ok = encode_declared(&in, *target);
    else if (r->statement->query)
        ok = encode_selected(&in);
    else
        ok = encode_plain(&in);
    sql_context_drop(&in.context);
    if (!r->json_rows)
        return ok && write_records(&in);
    /* The JSON rows before a wrong one are written, and the wrong row's error is reported afterwards. */
    const struct sql_error wrong_row = *r->e;

    if (in.records.n > 0 && !write_records(&in))
        return false;
    r->json_rows->n_written = in.records.n;
    *r->e = wrong_row;
    return ok;
}

bool sql_run_insert_values(struct sql_run *r)
{
    struct sql_stored_source target;

    if (r->statement->names_topic)
        return insert(r, NULL);
    if (!sql_find_declared(r, r->statement->name.text, &target))
        return false;
    if (r->json_rows && !target.source)
        return sql_fail(r->e, "there is no stream or table %s", r->statement->name.text);
    return insert(r, target.source);
}

bool sql_copy_to_topic(struct sql_run *r)
{
    return insert(r, NULL);
}
