/* The SQLite file in which a SQL server keeps its local copy of a table. The file has the latest row of each
 * key, and the offsets up to which the topic was read.
 *
 * 1. Rows and offsets are saved in one transaction, so they are consistent after a crash of the process.
 * 2. A file is synced only when it is opened and closed. While the file is open, it holds the machine's boot
 *    id. A file that has another boot id is discarded, because a power cut may have lost any of its writes.
 * 3. Each page has a checksum, which each read checks. So damage shows as an error of the database, and never
 *    as a wrong or missing row.
 * 4. A file is valid for only one declaration of the table and one release of weir, because both decide how a
 *    record becomes a row.
 *
 * Errors: as in database.h. Closing a file that has failed removes the file. */
#pragma once
#include "base/system/system.h"
#include "sql/once/latest.h"
#include "sql/once/step.h"
#include "sql/once/topic.h"

struct once_schema_ids {
    VECTOR(int32_t);
};

/* Says which records of the topic a table's copy has read. All zero means that the copy has no rows. */
struct once_contents {
    struct uuid topic_id;
    /* For each partition, the range from the log's start to the next offset to read. */
    VECTOR(struct sql_range) read;
    bool is_whole; /* the copy has reached the end of the topic at least once */
    /* The wall-clock time at which the copy last had all records of the topic. Until `is_whole` is set, the
     * time at which the copy was begun. */
    int64_t time_ms;
    struct once_losses losses;
    /* The ids of the schemas that records have named, but that aren't in the topic's own subjects. The right
     * to read the topic doesn't include the right to see those schemas. */
    struct once_schema_ids foreign_schemas;
};

struct once_copy_file {
    /* The caller sets these three fields, and zeroes the others. */
    struct heap *heap;
    const char *path;    /* NULL for a temporary file */
    struct slice source; /* the table's declaration, as sql_source_save() writes it */

    struct once_database database;
    struct once_latest latest;
    /* Which records of the topic the file's rows come from. The caller updates this field whenever it changes
     * the rows. */
    struct once_contents contents;

    /* ---- copy_file.c's own ---- */
    sqlite3_io_methods checked_methods;
    const sqlite3_io_methods *plain_methods;
    bool is_saved; /* the file has been saved at least once */
    char boot_id[SYSTEM_BOOT_ID_MAX];
};

/* Opens the SQLite file f->path, or replaces it with an empty file if it is unusable. No other local copy of
 * a table may have the file open. */
void once_copy_file_open(struct once_copy_file *f);
void once_copy_file_clear(struct once_copy_file *f);
void once_copy_file_save(struct once_copy_file *f);
void once_copy_file_close(struct once_copy_file *f); /* Saves the file, and closes it. */
