/* A copy of some columns of a topic's records, in a temporary file. It serves the scans that can't use records as they arrive: the inner
 * loop of a join, latest(), and a scan in the order of the offsets.
 *
 * A copy for latest() shows one record for each key. In a partition the highest offset wins. Among the winners of several partitions
 * the highest timestamp wins, and then the highest partition. So the result doesn't depend on how the partitions were interleaved. */
#pragma once
#include "tools/sql/tables/database.h"
#include "tools/sql/tables/decoder.h"

/* `columns` is SQLite's colUsed: a bit for each column, where the last bit stands for all further columns. */
struct sql_copy;
struct sql_copy *sql_copy_open(struct sql_database *d, const struct sql_schema *schema, uint64_t columns,
                               bool is_latest, struct sql_bad_values *bad, struct sql_error *e);
void sql_copy_close(struct sql_copy *c); /* NULL is fine */
/* For latest(), the record must have a key, and those of a partition must come in their order. */
bool sql_copy_add(struct sql_copy *c, const struct sql_record *record, struct sql_error *e);
bool sql_copy_clear(struct sql_copy *c, struct sql_error *e);

struct sql_match {
    int column;
    bool matches_null; /* IS and not = */
};
struct sql_search {
    VECTOR(struct sql_match) matches; /* each compares its column with the next parameter */
    VECTOR(struct sqlite3_index_orderby) order;
};
/* Prepares the search, and makes an index for it. It finds all rows that may be equal to the parameters in some affinity, such as 42,
 * '42' and '042', so the caller must compare them again. The statement ends with the copy. */
sqlite3_stmt *sql_copy_search(struct sql_copy *c, const struct sql_search *search, struct sql_error *e);
/* The index of a column in the rows of a search. -1: it wasn't copied. */
int sql_copy_find_column(const struct sql_copy *c, int column);
