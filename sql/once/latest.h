/* A table in SQLite that has the latest row of each key of a topic.
 *
 * Always: within a partition, the record with the higher offset wins. If a key occurs in several partitions,
 *         the record with the later timestamp wins. */
#pragma once
#include "sql/formats/source.h"
#include "sql/once/database.h"

struct once_latest {
    struct once_database *database;
    int table_number;
    sqlite3_stmt *put;
    sqlite3_stmt *rows; /* selects each encoded row and its key, in the order of the keys */
};
/* Creates the table. With `is_searched`, the statement `l->rows` selects a range of keys, and takes the first
 * and the last key as its parameters. */
void once_latest_create(struct once_latest *l, struct once_database *d, int table_number, bool is_searched);

/* The size of a window's two bounds in a key. once_latest_key() makes a key from the encoded key columns if
 * the source declares any, and else from the bytes of the record's key. For a windowed table it appends the
 * bounds, by once_pack_number(). */
enum { ONCE_WINDOW_BYTES = 16 };
void once_latest_key(struct bytes *out, const struct sql_source *source, const struct sql_record *record,
                     const struct sql_value *row);
/* Stores a record's row under its key. A null `packed_row` means that the record is a tombstone. */
void once_latest_put(struct once_latest *l, struct slice key, const struct sql_record *record,
                     struct slice packed_row);
/* Deletes the rows whose records came from the partition kept->partition, at offsets below kept->start. */
void once_latest_trim(struct once_latest *l, const struct sql_range *kept);
