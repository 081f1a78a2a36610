/* A table in SQLite that has the latest row of each key of a topic.
 *
 * Always: in a partition the later offset wins. If a key is in several partitions, the later timestamp wins. */
#pragma once
#include "sql/formats/source.h"
#include "sql/once/database.h"

struct once_latest {
    struct once_database *database;
    int table_number;
    sqlite3_stmt *put;
    sqlite3_stmt *rows; /* the packed row and the key, in the order of the keys */
};
/* If it `is_searched`, `rows` takes the first and the last key as its parameters. */
void once_latest_create(struct once_latest *l, struct once_database *d, int table_number, bool is_searched);

/* A key is the packed columns of a declared key, or else the record's bytes. A window adds its bounds, by once_pack_number(). */
enum { ONCE_WINDOW_BYTES = 16 };
void once_latest_key(struct bytes *out, const struct sql_source *source, const struct sql_record *record,
                     const struct sql_value *row);
/* A null `packed_row` is a tombstone. */
void once_latest_put(struct once_latest *l, struct slice key, const struct sql_record *record,
                     struct slice packed_row);
/* Removes the rows whose records lie before the range. */
void once_latest_trim(struct once_latest *l, const struct sql_range *kept);
