/* The SQLite connection of one statement, and what all parts of that statement share.
 *
 * Memory: SQLite caches a few MiB. Tables and sorts that are larger go to temporary files, which have no name.
 * Always: no SQL on the connection can name a file, load an extension or change a setting. Ctrl-C interrupts it. */
#pragma once
#include "tools/sql/common/cluster.h"
#include "tools/sql/common/output.h"
#include "tools/sql/syntax/select.h"
#include <sqlite3.h>

/* What outlives a statement. */
struct sql_session {
    struct heap *heap;
    struct sql_cluster *cluster;
    struct sql_catalog *catalog;
    bool is_raw;
};

struct sql_database {
    struct heap *heap;
    struct sql_cluster *cluster;
    struct sql_catalog *catalog;
    struct arena arena; /* lasts until the database is closed */
    sqlite3 *db;
    int64_t now_ms; /* of now(); it may be changed before the query runs */

    VECTOR(struct sql_source *) sources; /* of catalog.h */
    VECTOR(struct sql_table *) tables;   /* of table.h */

    bool is_raw;                /* keys and values aren't decoded */
    bool needs_registry;        /* the results are stored, so an unavailable schema registry is an error */
    struct sql_error undecoded; /* the first record since the last report that has stayed bytes */

    struct sql_output *output; /* gets the progress of a one-time query; else NULL */
    struct sql_progress progress;
    int64_t progress_due_ms;
    struct sql_error failure; /* of a virtual table, which can give SQLite only an error code */
};

struct sql_database *sql_database_open(const struct sql_session *session, struct sql_error *e);
void sql_database_close(struct sql_database *d); /* finalize its statements first; NULL is fine */
/* Reports the progress if that is due. False: the user has interrupted the statement. */
bool sql_database_tick(struct sql_database *d);
/* Says why sqlite3_step() on d->db has failed, and returns false. */
bool sql_database_fail(struct sql_database *d, struct sql_error *e);

/* ---- any connection ---- */

/* Opens a connection to a temporary file, with the limits above. */
sqlite3 *sql_connection_open(struct sql_database *d, struct sql_error *e);
bool sql_connection_fail(sqlite3 *db, struct sql_error *e); /* takes its last error */
bool sql_connection_run(sqlite3 *db, const char *sql, struct sql_error *e);

struct sql_value sql_value_of(sqlite3_value *value);                            /* borrows the bytes */
int sql_value_bind(sqlite3_stmt *statement, int index, struct sql_value value); /* borrows them, too */
void sql_value_return(sqlite3_context *context, struct sql_value value);        /* copies them */
