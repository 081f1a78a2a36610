/* The topic has one partition, with these records (version 2):
 *
 *   key           value
 *   #owner        when the process started, as 15 digits of milliseconds; a blank; 16 random hex digits
 *   #checkpoint   the version; a blank; the checksum of all rows (cache.c), as 16 hex digits
 *   a row's key   its value. Null: the row was deleted
 *
 * The file has the table `state`, and the table `checkpoint` with the offset of its checkpoint. */
#include "sql/running/store.h"
#include "base/check.h"
#include "base/containers/list.h"
#include "base/reason.h"
#include "base/text/text.h"
#include "sql/common/disk.h"
#include "sql/common/state_dir.h"
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

#define OWNER_KEY      "#owner"
#define CHECKPOINT_KEY "#checkpoint"
#define VERSION        "2"

/* What weir 0.2.0 wrote. No upgrade converts or deletes such a state, so it is recognized to be refused. */
#define OLD_VERSION   "1"
#define OLD_FIRST_KEY "#definition"

enum { WAIT_MS = 100, LOCK_TIMEOUT_MS = 3000 };

/* These decide when the file is written. Writing a row takes 2 to 10 µs, but whatever the file lacks must be
 * read from the topic at the next start. */
enum {
    FILE_INTERVAL_MS = 30 * 1000,
    FILE_ROWS_PER_MS = 10, /* the interval grows with the unwritten rows: by 100 s for a million */
    UNWRITTEN_ROWS_MAX = 2 * 1000 * 1000, /* the cache may have to write all of them during a transaction */
    CLOSING_ROWS_MAX = 100 * 1000,        /* more would delay a stop */
};

struct checkpoint {
    char text[32];
};

static struct checkpoint format_checkpoint(uint64_t checksum)
{
    struct checkpoint c;

    snprintf(c.text, sizeof(c.text), VERSION " %016" PRIx64, checksum);
    return c;
}

bool sql_store_fail_for_good(const struct sql_store *s, struct sql_error *e, const char *fmt, ...)
{
    FORMAT_ARGUMENTS(e->message, fmt);
    return sql_fail(e, "%s. %s", e->message, s->advice);
}

static bool fail_old_state(const struct sql_store *s, struct sql_error *e)
{
    return sql_store_fail_for_good(s, e,
                                   "weir 0.2.0 has written this query's state, and this version can't "
                                   "continue it. Keep running it with 0.2.0, or write to another topic");
}

/* Asserts that the store may be used. A row that changed while the store isn't open would never reach the
 * topic, and a commit after a failed one might write a checkpoint without its rows. */
static void assert_open(const struct sql_store *s)
{
    ASSERT(s->state == SQL_STORE_OPEN);
    ASSERT(s->db && s->writer && s->was_owner); /* invariant 4 of store.h */
}

/* ---- the topic ---- */

bool sql_store_create_topic(struct sql_cluster *cluster, struct arena *a, const char *topic,
                            const char *results_topic, struct sql_error *e)
{
    /* The newest segment is never compacted, so its size adds to the time of a restore. */
    struct property settings[] = {{.name = "cleanup.policy", .value = "compact"},
                                  {.name = "segment.bytes", .value = "8388608"},
                                  {.name = "max.message.bytes", .value = "8388608"}};

    return sql_cluster_create_own_topic(cluster, a, topic, results_topic,
                                        &(struct properties){.v = settings, .n = 3}, e);
}

bool sql_store_peek(struct sql_store *s, struct arena *a, const char *key, const char **value,
                    struct sql_error *e)
{
    struct sql_record record;
    enum sql_read read;
    int32_t partitions;

    *value = NULL;
    if (!sql_cluster_count_partitions(s->cluster, s->topic, &partitions, e))
        return false;
    if (partitions == 0)
        return true;

    struct sql_reader *reader = sql_reader_open_whole(s->cluster, s->topic, e);
    if (!reader)
        return false;
    do
        read = sql_read_record(s->cluster, reader, &record, e);
    while (read == SQL_READ_RECORD && slice_is(record.key, OWNER_KEY));
    if (read == SQL_READ_RECORD && slice_is(record.key, key))
        *value = arena_str(a, record.value);

    const bool is_old = read == SQL_READ_RECORD && slice_is(record.key, OLD_FIRST_KEY);

    sql_reader_close(reader);
    if (is_old)
        return fail_old_state(s, e);
    return read != SQL_READ_FAILED;
}

static bool send_record(struct sql_store *s, struct slice key, struct slice value, struct sql_error *e)
{
    const struct sql_record record = {.partition = 0, .timestamp = -1, .key = key, .value = value};

    return sql_writer_send(s->writer, s->topic, &record, e);
}

static bool fail_deleted(const struct sql_store *s, struct sql_error *e)
{
    return sql_store_fail_for_good(s, e, "the topic of the state was deleted");
}

/* Ends the Kafka transaction with this record, and sets *offset to its offset. */
static bool commit_with_record(struct sql_store *s, const char *key, const char *value, int64_t *offset,
                               struct sql_error *e)
{
    if (!send_record(s, SLICE(key), SLICE(value), e) || !sql_writer_commit(s->writer, e))
        return false;
    *offset = sql_writer_last_written(s->writer).offset;
    if (*offset < 0) { /* a broker may answer a repeated request without the offset */
        sql_fail(e, "the broker hasn't reported the offset of a record of %s", s->topic);
        e->retriable = true;
        return false;
    }
    if (*offset < s->unseen_offset) /* Offsets go back only if the topic was created again. */
        return fail_deleted(s, e);
    s->unseen_offset = *offset + 2; /* the commit marker follows the record */
    return true;
}

/* ---- SQLite ---- */

void sql_configure_sqlite(void)
{
    (void)sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
    sql_disk_install(NULL);
}

static bool fail_file(struct sql_store *s, struct sql_error *e)
{
    sql_fail(e, "can't keep the state in %s: %s", s->directory ? s->directory : "a temporary file",
             sqlite3_errmsg(s->db));
    e->retriable = true;
    return false;
}

static bool execute(struct sql_store *s, const char *sql, struct sql_error *e)
{
    return sqlite3_exec(s->db, sql, NULL, NULL, NULL) == SQLITE_OK || fail_file(s, e);
}

static void close_file(struct sql_store *s)
{
    sql_cache_close(&s->rows);
    sqlite3_close_v2(s->db);
    s->db = NULL;
}

/* Opens and locks the file, and begins a transaction. Nothing has to be synced, because a damaged file is
 * noticed and rebuilt (invariant 3). */
static bool open_file(struct sql_store *s, const char *path, bool is_new, struct sql_error *e)
{
    close_file(s);
    if (sqlite3_open_v2(path, &s->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, NULL))
        return fail_file(s, e);
    return execute(s, "PRAGMA locking_mode = EXCLUSIVE; PRAGMA synchronous = OFF", e) &&
           execute(s, is_new ? "PRAGMA journal_mode = OFF" : "PRAGMA journal_mode = WAL", e) &&
           execute(s, "PRAGMA journal_size_limit = 16000000; PRAGMA cache_size = -4000; BEGIN EXCLUSIVE", e);
}

/* Commits the file with the checkpoint that it names from now on, and begins the next transaction. A new file
 * is filled without a journal, and gets one here. */
static bool commit_file(struct sql_store *s, int64_t checkpoint_offset, struct sql_error *e)
{
    char sql[128];

    ASSERT(!sql_store_has_changes(s)); /* invariant 3 */
    snprintf(sql, sizeof(sql),
             "UPDATE checkpoint SET offset = %" PRId64 "; COMMIT; PRAGMA journal_mode = WAL; BEGIN EXCLUSIVE",
             checkpoint_offset);
    if (!sql_cache_check(&s->rows, e) || !execute(s, sql, e))
        return false;
    s->rows.has_spilled = false;
    s->file_offset = checkpoint_offset;
    s->file_ms = sql_cluster_monotonic_ms(s->cluster);
    return true;
}

/* Writes all changed rows to the file, which is then up to date with the last checkpoint. */
static bool write_file(struct sql_store *s, struct sql_error *e)
{
    s->state = SQL_STORE_IN_DOUBT;
    sql_cache_write(&s->rows);
    if (!commit_file(s, s->checkpoint_offset, e))
        return false;
    s->state = SQL_STORE_OPEN;
    return true;
}

bool sql_store_update_file(struct sql_store *s, struct sql_error *e)
{
    const int64_t rows = sql_cache_count_unwritten(&s->rows);
    const int64_t due_ms = s->file_ms + FILE_INTERVAL_MS + rows / FILE_ROWS_PER_MS;

    assert_open(s);
    if (s->file_offset == s->checkpoint_offset)
        return true;
    if (rows < UNWRITTEN_ROWS_MAX && sql_cluster_monotonic_ms(s->cluster) < due_ms)
        return true;
    return write_file(s, e);
}

/* ---- changing and committing ---- */

bool sql_store_get(struct sql_store *s, struct arena *a, const char *key, const char **value,
                   struct sql_error *e)
{
    assert_open(s);

    const struct sql_entry *entry = sql_cache_get(&s->rows, SLICE(key));

    *value = entry->len ? arena_str(a, slice_of(entry->value, entry->len)) : NULL;
    return sql_cache_check(&s->rows, e);
}

bool sql_store_put(struct sql_store *s, const char *key, const char *value, struct sql_error *e)
{
    assert_open(s);
    ASSERT(key[0] == '#');
    sql_cache_put(&s->rows, SLICE(key), value ? SLICE(value) : SLICE_NULL);
    return sql_cache_check(&s->rows, e);
}

/* The cache calls this to send a changed row to the topic, within the current Kafka transaction. */
static bool send_row(struct sql_cache *rows, struct slice key, struct slice value, struct sql_error *e)
{
    struct sql_store *s = container_of(rows, struct sql_store, rows);

    assert_open(s);
    s->has_sent = true;
    return send_record(s, key, value, e);
}

bool sql_store_has_changes(const struct sql_store *s)
{
    return s->has_sent || sql_cache_has_unsent(&s->rows);
}

bool sql_store_commit(struct sql_store *s, struct sql_error *e)
{
    const int64_t previous = s->checkpoint_offset;

    assert_open(s);
    sql_cache_send(&s->rows);
    s->state = SQL_STORE_IN_DOUBT;
    if (!sql_cache_check(&s->rows, e) ||
        !commit_with_record(s, CHECKPOINT_KEY, format_checkpoint(s->rows.checksum).text,
                            &s->checkpoint_offset, e))
        return false;
    s->has_sent = false;
    /* Eviction has written all rows since the previous checkpoint, so the file may name that one, at no
     * further cost. */
    if (s->rows.has_spilled && !commit_file(s, previous, e))
        return false;
    s->state = SQL_STORE_OPEN;
    return true;
}

/* ---- the owner ---- */

struct sql_owner sql_owner_new(struct sql_cluster *cluster)
{
    struct sql_owner owner;

    snprintf(owner.text, sizeof(owner.text), "%015" PRId64 " %016" PRIx64, sql_cluster_wall_ms(cluster),
             sql_cluster_random(cluster));
    return owner;
}

static bool fail_contested(struct sql_store *s, struct sql_error *e)
{
    sql_fail(e, "another process writes to %s, too", s->topic);
    e->retriable = true;
    return false;
}

/* Waits for the next record of the topic. Fails at the owner record of a successor (invariant 5). */
static enum sql_read read_record(struct sql_store *s, struct sql_reader *reader, struct sql_record *record,
                                 struct sql_error *e)
{
    const enum sql_read read = sql_read_record(s->cluster, reader, record, e);

    if (read != SQL_READ_RECORD || s->is_assigned || !slice_is(record->key, OWNER_KEY))
        return read;

    /* An owner's text begins with its start time, so the process that started later has the greater text. */
    if (record->offset > s->first_owner_offset && slice_cmp(record->value, SLICE(s->owner.text)) > 0) {
        s->has_successor = true;
        sql_fail(e, "another process has taken this query over, so this process is fenced and stops");
        return SQL_READ_FAILED;
    }
    return read;
}

bool sql_store_check_owner(struct sql_store *s, struct sql_error *e)
{
    struct sql_range range = {.start = s->unseen_offset};
    struct sql_record record;
    enum sql_read read = SQL_READ_FAILED;
    bool is_contested = false;

    if (!sql_cluster_find_offsets(s->cluster, s->topic, 1, SQL_LAST_STABLE, &range.end, e))
        return false;
    if (range.end <= range.start)
        return true;

    struct sql_reader *reader = sql_reader_open(s->cluster, s->topic, &range, 1, e);

    while (reader && (read = read_record(s, reader, &record, e)) == SQL_READ_RECORD)
        is_contested |= slice_is(record.key, OWNER_KEY);
    sql_reader_close(reader);
    if (read == SQL_READ_FAILED)
        return false;
    s->unseen_offset = range.end;
    return !s->writer || !is_contested || fail_contested(s, e);
}

/* Fences all other writers, and commits this process's owner record, whose offset goes to *offset (invariant
 * 4). A process that was the owner before first looks for a successor, so that it doesn't fence that
 * successor. */
static bool become_owner(struct sql_store *s, int64_t *offset, struct sql_error *e)
{
    int32_t partitions;

    if (!sql_cluster_count_partitions(s->cluster, s->topic, &partitions, e))
        return false;
    if (partitions == 0) {
        fail_deleted(s, e);
        e->retriable = !s->was_owner; /* this broker may not know a new topic yet */
        return false;
    }
    if (s->was_owner && !s->is_assigned && !sql_store_check_owner(s, e))
        return false;
    s->writer = sql_writer_open_limited(s->cluster, s->topic, s->batch_bytes, e);
    if (!s->writer || !commit_with_record(s, OWNER_KEY, s->owner.text, offset, e))
        return false;
    if (!s->was_owner)
        s->first_owner_offset = *offset;
    s->was_owner = true;
    return true;
}

/* ---- restoring ---- */

struct restore {
    struct sql_store *store;
    char path[PATH_MAX]; /* empty for a temporary file */
    int64_t log_start, owner_offset;
    struct checkpoint checkpoint; /* the last one that was read */
    int64_t checkpoint_offset;    /* -1 if none was read */
    bool agrees;                  /* The restored rows have the checksum of that checkpoint. */
};

/* Applies one record of the state's topic: stores a row, or notes a checkpoint. A record that another program
 * has written needs no check here, because it changes the checksum. */
static bool apply_record(struct restore *r, const struct sql_record *record, struct sql_error *e)
{
    if (slice_is(record->key, OWNER_KEY))
        return true;
    if (slice_is(record->key, CHECKPOINT_KEY)) {
        if (slice_starts_with(record->value, OLD_VERSION " "))
            return fail_old_state(r->store, e);
        if (!slice_starts_with(record->value, VERSION " "))
            return sql_fail(e, "a newer version of weir has written the topic %s; use that version",
                            r->store->topic);
        snprintf(r->checkpoint.text, sizeof(r->checkpoint.text), "%.*s", STR(record->value));
        r->checkpoint_offset = record->offset;
        return true;
    }
    sql_cache_restore(&r->store->rows, record->key, record->value);
    return sql_cache_check(&r->store->rows, e);
}

/* Applies the records from `start` up to the owner record, and sets r->agrees. */
static bool apply_records(struct restore *r, int64_t start, struct sql_error *e)
{
    struct sql_store *s = r->store;
    struct sql_reader *reader =
        sql_reader_open(s->cluster, s->topic, &(struct sql_range){0, start, SQL_NO_END}, 1, e);
    struct sql_record record = {.offset = -1};
    bool ok = reader != NULL;

    sql_cache_open(&s->rows, s->db, sql_cluster_random(s->cluster));
    s->rows.send = send_row;
    r->checkpoint = format_checkpoint(0);
    r->checkpoint_offset = -1;
    while (ok && record.offset < r->owner_offset)
        ok = read_record(s, reader, &record, e) == SQL_READ_RECORD && apply_record(r, &record, e);
    sql_reader_close(reader);
    if (ok && record.offset > r->owner_offset) /* compaction has replaced our owner record */
        return fail_contested(s, e);
    r->agrees = ok && sql_cache_load(&s->rows) &&
                strcmp(r->checkpoint.text, format_checkpoint(s->rows.checksum).text) == 0;
    return ok && sql_cache_check(&s->rows, e);
}

static bool choose_path(struct restore *r, struct sql_error *e)
{
    const struct sql_store *s = r->store;

    if (snprintf(r->path, sizeof(r->path), "%s/%s.db", s->directory, s->topic) >= (int)sizeof(r->path))
        return sql_fail(e, "the path of the state directory is too long");
    return sql_make_state_dir(s->directory, e);
}

/* Opens the file of an earlier run, and returns the offset of its checkpoint, or -1 if the file is of no
 * use. */
static int64_t open_old_file(struct restore *r)
{
    struct sql_store *s = r->store;
    const int64_t deadline_ms = sql_cluster_monotonic_ms(s->cluster) + LOCK_TIMEOUT_MS;
    struct sql_error ignored;
    sqlite3_stmt *select = NULL;
    int64_t offset = -1;

    /* The process that we have fenced unlocks the file when it notices that, unless it hangs. */
    while (!open_file(s, r->path, false, &ignored)) {
        if (sqlite3_errcode(s->db) != SQLITE_BUSY)
            return -1;
        if (sql_cluster_monotonic_ms(s->cluster) > deadline_ms || sql_cluster_is_interrupted(s->cluster)) {
            s->output->notice(s->output,
                              "another process has locked the state's file; using a temporary file");
            r->path[0] = '\0';
            return -1;
        }
        sql_cluster_wait(s->cluster, WAIT_MS);
    }
    if (sqlite3_prepare_v2(
            s->db,
            "SELECT offset, (SELECT key || value FROM state)" /* fails if a column is missing */
            " FROM checkpoint, pragma_quick_check WHERE quick_check = 'ok'",
            -1, &select, NULL) == SQLITE_OK &&
        sqlite3_step(select) == SQLITE_ROW)
        offset = sqlite3_column_int64(select, 0);
    sqlite3_finalize(select);
    return offset;
}

/* Replaces the file by a new one, and fills that from the whole topic. If the checksum is still wrong then,
 * the topic itself is damaged. */
static bool rebuild_file(struct restore *r, struct sql_error *e)
{
    struct sql_store *s = r->store;

    close_file(s);
    if (r->path[0])
        remove(r->path); /* SQLite discards the write-ahead log of a new file */
    if (!open_file(s, r->path, true, e) ||
        !execute(s, SQL_STATE_SCHEMA "; CREATE TABLE checkpoint AS SELECT -1 AS offset", e) ||
        !apply_records(r, r->log_start, e))
        return false;
    return r->agrees ||
           sql_store_fail_for_good(
               s, e,
               "the state is damaged: its topic has lost records, or another program has written to it");
}

bool sql_store_open(struct sql_store *s, struct sql_error *e)
{
    struct restore r = {.store = s};

    ASSERT(s->state == SQL_STORE_CLOSED);
    s->state = SQL_STORE_IN_DOUBT;
    if ((s->directory && !choose_path(&r, e)) || !become_owner(s, &r.owner_offset, e) ||
        !sql_cluster_find_offsets(s->cluster, s->topic, 1, SQL_LOG_START, &r.log_start, e))
        return false;

    const int64_t cached = s->directory ? open_old_file(&r) : -1;

    /* Try the old file first. If the file itself fails, a new one may still work. */
    const bool is_file_usable = cached >= r.log_start && cached < r.owner_offset;
    if (is_file_usable && !apply_records(&r, cached, e) && !s->rows.has_failed)
        return false;
    if ((!r.agrees || r.checkpoint_offset < 0) && !rebuild_file(&r, e))
        return false;
    ASSERT(r.agrees); /* invariant 3 */
    s->checkpoint_offset = r.checkpoint_offset;
    return write_file(s, e);
}

void sql_store_close(struct sql_store *s)
{
    struct sql_error ignored; /* A failed write loses nothing, because the topic has all rows. */
    const bool may_write = s->state == SQL_STORE_OPEN && s->directory && !sql_store_has_changes(s);

    /* A file that is up to date makes the next start faster. */
    if (may_write && s->file_offset != s->checkpoint_offset &&
        sql_cache_count_unwritten(&s->rows) <= CLOSING_ROWS_MAX)
        write_file(s, &ignored);
    close_file(s);
    sql_writer_close(s->writer);
    s->writer = NULL;
    s->has_sent = false;
    s->state = SQL_STORE_CLOSED;
}
