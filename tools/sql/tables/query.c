#include "tools/sql/tables/query.h"
#include "tools/sql/tables/table.h"

bool sql_query_open(struct sql_query *q, struct sql_database *d, const struct sql_statement *statement,
                    struct sql_output *output, struct sql_error *e)
{
    struct sql_rewrite rewrite = {.arena = &d->arena};

    *q = (struct sql_query){.database = d};
    d->output = output;
    if (!sql_tables_add(d, statement, &rewrite, e) || !sql_tables_take_snapshot(d, e))
        return false;
    sql_rewrite_copy(&rewrite, statement->query);
    q->statement = sql_tables_prepare(d, &rewrite, e);
    if (!q->statement)
        return false;

    int n = sqlite3_column_count(q->statement);
    struct sql_result_column *columns = arena_alloc(&d->arena, (size_t)n * sizeof(*columns));
    q->columns = sql_result_columns(d, q->statement, &statement->select);
    for (int i = 0; i < n; i++)
        columns[i] = (struct sql_result_column){.name = q->columns[i].name,
                                                .is_time = q->columns[i].type == SQL_TYPE_TIMESTAMP};
    q->result = (struct sql_result){.columns = columns, .n_columns = n};
    q->values = arena_alloc(&d->arena, (size_t)n * sizeof(*q->values));
    return true;
}

enum sql_read sql_query_next(struct sql_query *q, struct sql_error *e)
{
    struct sql_database *d = q->database;

    if (sql_cluster_is_interrupted(d->cluster)) {
        sql_fail_interrupted(e);
        return SQL_READ_FAILED;
    }
    int rc = sqlite3_step(q->statement);
    if (rc == SQLITE_DONE)
        return SQL_READ_END;
    if (rc != SQLITE_ROW) {
        sql_database_fail(d, e);
        return SQL_READ_FAILED;
    }
    for (int i = 0; i < q->result.n_columns; i++)
        q->values[i] = sql_result_value(d->heap, sql_value_of(sqlite3_column_value(q->statement, i)),
                                        q->columns[i].type);
    return SQL_READ_RECORD;
}

void sql_query_close(struct sql_query *q)
{
    sqlite3_finalize(q->statement);
    sql_tables_report(q->database, q->database->output);
}

bool sql_query_run(struct sql_database *d, const struct sql_statement *statement, struct sql_output *output,
                   struct sql_error *e)
{
    enum sql_read read = SQL_READ_FAILED;
    struct sql_query q;

    if (sql_query_open(&q, d, statement, output, e)) {
        output->begin(output, &q.result);
        while ((read = sql_query_next(&q, e)) == SQL_READ_RECORD)
            output->row(output, &(struct sql_row){.values = q.values});
        output->end(output);
    }
    sql_query_close(&q);
    return read == SQL_READ_END;
}
