#include "tools/sql/writing/insert.h"
#include "tools/sql/tables/catalog.h"
#include "tools/sql/tables/query.h"
#include "tools/sql/writing/encoder.h"

enum { INSERT_MIB_MAX = 64 };

struct insert {
    struct sql_database *database;
    const struct sql_statement *statement;
    const struct sql_source *target;
    int32_t partitions;
    struct sql_encoder encoder;
    VECTOR(struct sql_record) records;
};

static bool has_declared_fields(const struct sql_schema *schema)
{
    return schema->n > SQL_BUILT_IN_COLUMNS && !schema->v[SQL_BUILT_IN_COLUMNS].is_sampled;
}

/* Puts the fields into the declared order. Those that the statement doesn't name are NULL. */
static void add_declared_fields(struct insert *in, const int *indexes)
{
    const struct sql_schema *schema = &in->target->schema;
    const bool has_value = sql_encoder_has_role(&in->encoder, SQL_ROLE_VALUE);

    for (int i = SQL_BUILT_IN_COLUMNS; i < schema->n; i++) {
        const struct sql_column *column = &schema->v[i];

        if (indexes[i] >= 0 || (!column->is_key && !has_value))
            *vector_add(&in->database->arena, &in->encoder.columns) = (struct sql_encoder_column){
                column->name, column->is_key ? SQL_ROLE_KEY : SQL_ROLE_FIELD, indexes[i], column->type};
    }
}

static bool make_encoder(struct insert *in, int n_values, struct sql_error *e)
{
    const struct sql_statement *s = in->statement;
    const struct sql_schema *schema = &in->target->schema;
    const bool is_declared = has_declared_fields(schema);
    const int n_columns = s->columns.n > 0 ? s->columns.n : schema->n - SQL_BUILT_IN_COLUMNS;
    int *indexes = arena_alloc(&in->database->arena,
                               schema->n * sizeof(*indexes)); /* in the row, for each column of the schema */

    if (s->columns.n == 0 && !is_declared)
        return sql_fail_at(e, s->name_text,
                           "name the columns, as in INSERT INTO topic (key, value) VALUES ('a', 'b')");
    if (n_values != n_columns)
        return sql_fail_at(e, s->query, "the number of values is %d, but the number of columns is %d",
                           n_values, n_columns);
    for (int i = 0; i < schema->n; i++)
        indexes[i] = s->columns.n > 0 ? -1 : i - SQL_BUILT_IN_COLUMNS;
    for (int i = 0; i < s->columns.n; i++) {
        const char *name = s->columns.v[i].name;
        const enum sql_role role = sql_role_of(name);
        const int declared = sql_schema_find(schema, SLICE(name));

        if (role != SQL_ROLE_FIELD || !is_declared)
            *vector_add(&in->database->arena, &in->encoder.columns) =
                (struct sql_encoder_column){.name = name, .role = role, .index = i};
        else if (declared < 0 || indexes[declared] >= 0)
            return sql_fail_at(e, s->columns.v[i].text, "the column %s %s", name,
                               declared < 0 ? "wasn't declared" : "is named twice");
        else
            indexes[declared] = i;
    }
    if (is_declared)
        add_declared_fields(in, indexes);
    in->encoder.delimiter = schema->delimiter;
    return sql_encoder_check(&in->encoder, s->name_text, e);
}

static bool encode_rows(struct insert *in, struct sql_query *query, struct sql_error *e)
{
    struct arena *a = &in->database->arena;
    enum sql_read read;

    while ((read = sql_query_next(query, e)) == SQL_READ_RECORD) {
        struct sql_record record = {.partition = -1, .timestamp = -1};

        if (!sql_encode(&in->encoder, a, query->values, &record, e))
            return false;
        if (record.partition >= in->partitions)
            return sql_fail(e, "the topic %s has no partition %d", in->target->topic, record.partition);
        if (in->target->is_table && !record.key.p)
            return sql_fail(e, "%s is a table, so each of its records needs a key", in->target->name);
        if (a->used > INSERT_MIB_MAX << 20)
            return sql_fail(e,
                            "the records of one INSERT must fit into %d MiB of memory; use CREATE STREAM … "
                            "AS SELECT for more",
                            INSERT_MIB_MAX);
        *vector_add(a, &in->records) = record;
    }
    return read == SQL_READ_END;
}

static bool write_records(struct insert *in, struct sql_output *output, struct sql_error *e)
{
    struct arena *a = &in->database->arena;
    const char *topic = in->target->topic;
    struct sql_writer *writer = sql_writer_open(in->database->cluster, NULL, e);
    bool ok = true;

    if (!writer)
        return false;
    for (int i = 0; ok && i < in->records.n; i++)
        ok = sql_writer_send(writer, topic, &in->records.v[i], e);
    ok = ok && sql_writer_commit(writer, e);

    const struct sql_offset last = sql_writer_last_written(writer);

    sql_writer_close(writer);
    if (!ok && !e->interrupted && (in->records.n > 1 || e->retriable))
        return sql_fail(e, "%s. Records may have been written nevertheless", e->message);
    if (ok && in->records.n == 1)
        output->notice(output, arena_printf(a, "wrote 1 record to %s, partition %d, offset %lld", topic,
                                            last.partition, (long long)last.offset));
    else if (ok)
        output->notice(output, arena_printf(a, "wrote %d records to %s", in->records.n, topic));
    return ok;
}

bool sql_insert(struct sql_database *d, const struct sql_statement *statement, struct sql_output *output,
                struct sql_error *e)
{
    struct insert in = {.database = d, .statement = statement};
    struct sql_query query;

    if (statement->emit_changes.p)
        return sql_fail_at(e, statement->emit_changes,
                           "INSERT runs once; use CREATE STREAM … AS SELECT to keep writing");
    in.target = sql_source_find(d, statement->name, statement->name_text, e);
    if (!in.target || !sql_topic_check(d, in.target->topic, statement->name_text, e) ||
        !sql_cluster_count_partitions(d->cluster, in.target->topic, &in.partitions, e))
        return false;

    const bool ok = sql_query_open(&query, d, statement, output, e) &&
                    make_encoder(&in, query.result.n_columns, e) && encode_rows(&in, &query, e);

    sql_query_close(&query);
    return ok && write_records(&in, output, e);
}
