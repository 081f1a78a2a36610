#include "sql/once/latest.h"

/* The table has a row for each key and partition, and `rows` picks the latest of a key's rows. A tombstone
 * stays in the table, because it hides its key's older records in other partitions. */
void once_latest_create(struct once_latest *l, struct once_database *d, int t, bool is_searched)
{
    l->database = d;
    l->table_number = t;
    once_execute(d, "CREATE TABLE IF NOT EXISTS t%d(key, part, position, time, packed, UNIQUE(key, part))",
                 t);
    l->put = once_prepare(d,
                          "INSERT INTO t%d VALUES (?1, ?2, ?3, ?4, ?5) ON CONFLICT DO UPDATE SET position = "
                          "?3, time = ?4, packed = ?5",
                          t);
    l->rows = once_prepare(d,
                           "SELECT packed, key FROM t%d r WHERE %s AND packed IS NOT NULL AND NOT EXISTS "
                           "(SELECT 1 FROM t%d other "
                           "WHERE other.key = r.key AND other.part != r.part AND (other.time, other.part) > "
                           "(r.time, r.part)) ORDER BY key",
                           t, is_searched ? "key BETWEEN ? AND ?" : "true", t);
}

void once_latest_key(struct bytes *out, const struct sql_source *source, const struct sql_record *record,
                     const struct sql_value *row)
{
    out->len = 0;
    for (int i = 0; !source->is_undeclared && i < source->columns.n; i++)
        if (source->columns.v[i].part == SQL_IN_KEY)
            sql_value_pack(out, &row[i]);
    if (out->len == 0)
        bytes_add(out, record->key.p, record->key.len);
    if (source->window.kind != SQL_WINDOW_NONE) {
        once_pack_number(out, row[source->columns.n + SQL_WINDOWSTART].integer);
        once_pack_number(out, row[source->columns.n + SQL_WINDOWEND].integer);
    }
}

void once_latest_put(struct once_latest *l, struct slice key, const struct sql_record *record,
                     struct slice packed_row)
{
    once_bind(l->database, l->put, 1, key);
    sqlite3_bind_int(l->put, 2, record->partition);
    sqlite3_bind_int64(l->put, 3, record->offset);
    sqlite3_bind_int64(l->put, 4, record->timestamp);
    if (packed_row.p)
        once_bind(l->database, l->put, 5, packed_row);
    else
        sqlite3_bind_null(l->put, 5);
    once_fetch(l->database, l->put);
}

void once_latest_trim(struct once_latest *l, const struct sql_range *kept)
{
    once_execute(l->database, "DELETE FROM t%d WHERE part = %d AND position < %lld", l->table_number,
                 kept->partition, (long long)kept->start);
}
