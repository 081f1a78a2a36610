/* The file is an SQLite database (version 1). The last eight bytes of each page have a checksum of the rest
 * and of the page's place.
 *
 *   t0        the table of latest.c
 *   identity  one row: the version, the release of weir and the source, with blanks between them
 *   contents  one row of JSON: {"boot":…, "topicId":…, "read":[[start, next offset]], "foreignSchemas":[ids],
 *             "whole":…, "time":…, "skipped":[count, the first], "incomplete":[count, the first]}
 *
 * "boot" is null in a file that was closed. A new file is filled without a journal, and gets the row of
 * `contents` only afterwards. */
#include "sql/once/copy_file.h"
#include "base/check.h"
#include "base/compression/codec.h"
#include "base/containers/list.h"
#include "base/libc.h"
#include "base/text/text.h"
#include "base/version.h"
#include <limits.h>
#include <stdio.h>

#define IDENTITY_PREFIX "2 " WEIR_VERSION_TEXT " "

enum {
    PAGE_BYTES = 4096,
    CHECKSUM_BYTES = 8,
    CHECKED_BYTES = PAGE_BYTES - CHECKSUM_BYTES,
    MEMORY_KIB = 4 << 10
};

/* ---- checksums ---- */

static const sqlite3_io_methods *get_plain_methods(const sqlite3_file *file)
{
    return container_of(file->pMethods, struct once_copy_file, checked_methods)->plain_methods;
}

/* Returns a page's checksum. It includes the offset, so that a page at the wrong place is noticed too. */
static uint64_t hash_page(const void *page, int64_t offset)
{
    return htole64(xxh3_64(slice_of(page, CHECKED_BYTES)) + (uint64_t)offset);
}

/* Replaces SQLite's xRead(). SQLite may ask for only a part of a page, but the whole page is read, to verify
 * its checksum. */
static int read_checked(sqlite3_file *file, void *out, int n, sqlite3_int64 offset)
{
    const int skipped = (int)(offset % PAGE_BYTES);
    uint8_t page[PAGE_BYTES];

    if (skipped + n > PAGE_BYTES)
        return SQLITE_IOERR_DATA;

    const int code = get_plain_methods(file)->xRead(file, page, PAGE_BYTES, offset - skipped);
    const uint64_t checksum = hash_page(page, offset - skipped);

    memcpy(out, page + skipped, n);
    if (code == SQLITE_IOERR_SHORT_READ && offset < PAGE_BYTES) /* A new file has no first page yet. */
        return code;
    if (code != SQLITE_OK || memcmp(page + CHECKED_BYTES, &checksum, CHECKSUM_BYTES) != 0)
        return SQLITE_IOERR_DATA;
    return SQLITE_OK;
}

/* Replaces SQLite's xWrite(), and puts the checksum into the bytes that each page reserves for it. */
static int write_checked(sqlite3_file *file, const void *bytes, int n, sqlite3_int64 offset)
{
    uint8_t page[PAGE_BYTES];

    if (n != PAGE_BYTES)
        return SQLITE_IOERR_DATA;

    const uint64_t checksum = hash_page(bytes, offset);

    memcpy(page, bytes, CHECKED_BYTES);
    memcpy(page + CHECKED_BYTES, &checksum, CHECKSUM_BYTES);
    return get_plain_methods(file)->xWrite(file, page, PAGE_BYTES, offset);
}

/* Makes SQLite read and write the database file through the two functions above. The write-ahead log needs no
 * such hooks, because it has checksums of its own. */
static void check_pages(struct once_copy_file *f)
{
    sqlite3 *connection = f->database.connection;
    sqlite3_file *file = NULL;

    ASSERT(sqlite3_file_control(connection, "main", SQLITE_FCNTL_FILE_POINTER, &file) == SQLITE_OK);
    ASSERT(sqlite3_file_control(connection, "main", SQLITE_FCNTL_RESERVE_BYTES, &(int){CHECKSUM_BYTES}) ==
           SQLITE_OK);
    f->plain_methods = file->pMethods;
    f->checked_methods = *file->pMethods;
    f->checked_methods.xRead = read_checked;
    f->checked_methods.xWrite = write_checked;
    file->pMethods = &f->checked_methods;
}

/* ---- the contents ---- */

static void save_misfits(struct json *j, const char *name, const struct once_misfits *m)
{
    json_open(j, name, '[');
    json_int(j, NULL, m->count);
    json_str(j, NULL, m->first.message);
    json_close(j, ']');
}

static bool load_misfits(const struct doc *saved, struct once_misfits *m)
{
    sql_fail(&m->first, "%s", doc_str(doc_at(saved, 1)) ?: "");
    return doc_int(doc_at(saved, 0), 0, INT64_MAX / 2, &m->count);
}

/* Writes f->contents into the file, as the JSON that the head of this file shows. */
static void put_contents(struct once_copy_file *f, const char *boot_id)
{
    const struct once_contents *c = &f->contents;
    struct bytes text = {.heap = f->heap};
    struct json j = {.out = &text};
    char id[UUID_TEXT_LEN + 1];

    uuid_text(c->topic_id, id);
    json_open(&j, NULL, '{');
    json_str(&j, "boot", boot_id);
    json_str(&j, "topicId", id);
    json_open(&j, "read", '[');
    each (range, c->read) {
        json_open(&j, NULL, '[');
        json_int(&j, NULL, range->start);
        json_int(&j, NULL, range->end);
        json_close(&j, ']');
    }
    json_close(&j, ']');
    json_open(&j, "foreignSchemas", '[');
    each_value (schema_id, c->foreign_schemas)
        json_int(&j, NULL, schema_id);
    json_close(&j, ']');
    json_bool(&j, "whole", c->is_whole);
    json_int(&j, "time", c->time_ms);
    save_misfits(&j, "skipped", &c->losses.skipped);
    save_misfits(&j, "incomplete", &c->losses.incomplete);
    json_close(&j, '}');

    sqlite3_stmt *put = once_prepare(&f->database, "REPLACE INTO contents(rowid, text) VALUES (1, ?)");

    once_bind(&f->database, put, 1, bytes_slice(&text));
    once_fetch(&f->database, put);
    sqlite3_finalize(put);
    bytes_drop(&text);
}

/* Fills f->contents from the saved JSON. Returns false if the JSON is malformed, or if the file wasn't closed
 * before the machine last booted (invariant 2). */
static bool parse_contents(struct once_copy_file *f, const struct doc *saved)
{
    struct once_contents *c = &f->contents;
    const char *boot_id = doc_str(doc_get(saved, "boot"));
    const struct doc *schemas = doc_get(saved, "foreignSchemas");
    const struct doc *pair;

    for (int i = 0; (pair = doc_at(doc_get(saved, "read"), i)); i++) {
        struct sql_range *r = vector_add(f->heap, &c->read);

        r->partition = i;
        if (!doc_int(doc_at(pair, 0), 0, INT64_MAX, &r->start) ||
            !doc_int(doc_at(pair, 1), r->start, INT64_MAX, &r->end))
            return false;
    }
    for (int i = 0; i < doc_length(schemas); i++)
        *vector_add(f->heap, &c->foreign_schemas) = (int32_t)doc_int_or_zero(doc_at(schemas, i));
    c->is_whole = doc_is(doc_get(saved, "whole"), DOC_TRUE);

    const bool is_well_formed = uuid_parse(doc_string(doc_get(saved, "topicId")), &c->topic_id) &&
                                doc_int(doc_get(saved, "time"), 0, INT64_MAX, &c->time_ms) &&
                                load_misfits(doc_get(saved, "skipped"), &c->losses.skipped) &&
                                load_misfits(doc_get(saved, "incomplete"), &c->losses.incomplete);
    const bool was_closed = !boot_id;
    const bool is_same_boot = boot_id && boot_id[0] && strcmp(boot_id, f->boot_id) == 0;

    return is_well_formed && (was_closed || is_same_boot);
}

/* Loads f->contents. Returns false if the file is new or unusable, or was made for another declaration or
 * release (invariant 4). */
static bool load_contents(struct once_copy_file *f)
{
    sqlite3_stmt *select = once_prepare(
        &f->database, "SELECT c.text FROM contents c, identity i WHERE i.text = '" IDENTITY_PREFIX "' || ?");
    struct arena a;

    arena_init(&a, f->heap, SIZE_MAX);
    once_bind(&f->database, select, 1, f->source);

    const bool ok = once_fetch(&f->database, select) &&
                    parse_contents(f, doc_parse(&a, once_column(select, 0), NULL, NULL));

    sqlite3_finalize(select);
    arena_drop(&a);
    return ok;
}

/* ---- the file ---- */

static void open_database(struct once_copy_file *f)
{
    struct once_database *d = &f->database;

    *d = (struct once_database){0};

    const int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX;
    const int code = sqlite3_open_v2(f->path ?: "", &d->connection, flags, NULL); /* "": a temporary file */

    if (once_database_check(d, code) && f->path)
        check_pages(f);
    once_execute(d,
                 "PRAGMA locking_mode = EXCLUSIVE; PRAGMA synchronous = OFF; PRAGMA secure_delete = OFF; "
                 "PRAGMA journal_size_limit = 16000000; PRAGMA cache_size = -%d",
                 MEMORY_KIB);
}

static void discard_file(struct once_copy_file *f)
{
    char log[PATH_MAX];

    once_database_close(&f->database);
    vector_drop(f->heap, &f->contents.read);
    vector_drop(f->heap, &f->contents.foreign_schemas);
    f->contents = (struct once_contents){0};
    f->is_saved = false;
    if (f->path && snprintf(log, sizeof(log), "%s-wal", f->path) < (int)sizeof(log)) {
        (void)remove(f->path);
        (void)remove(log);
    }
}

void once_copy_file_clear(struct once_copy_file *f)
{
    struct once_database *d = &f->database;

    discard_file(f);
    open_database(f);
    once_execute(
        d, "PRAGMA journal_mode = OFF; BEGIN; CREATE TABLE identity(text); CREATE TABLE contents(text)");

    sqlite3_stmt *insert = once_prepare(d, "INSERT INTO identity VALUES ('" IDENTITY_PREFIX "' || ?)");

    once_bind(d, insert, 1, f->source);
    once_fetch(d, insert);
    once_latest_create(&f->latest, d, 0, true);
}

/* Writes the boot id and syncs the file, for invariant 2. Afterwards the disk also has all that was saved
 * before. */
static void sync_boot_id(struct once_copy_file *f, const char *boot_id)
{
    once_execute(&f->database, "PRAGMA synchronous = FULL");
    put_contents(f, boot_id);
    once_execute(&f->database, "PRAGMA wal_checkpoint(TRUNCATE); PRAGMA synchronous = OFF");
}

void once_copy_file_open(struct once_copy_file *f)
{
    ASSERT(!f->database.connection);
    system_read_boot_id(f->boot_id);
    open_database(f);
    f->is_saved = load_contents(f);
    if (f->is_saved) {
        sync_boot_id(f, f->boot_id);
        once_execute(&f->database, "BEGIN");
        once_latest_create(&f->latest, &f->database, 0, true);
    }
    if (!f->is_saved || f->database.has_failed)
        once_copy_file_clear(f);
}

void once_copy_file_save(struct once_copy_file *f)
{
    if (!f->path)
        return;
    if (!f->is_saved)
        once_execute(&f->database, "COMMIT; PRAGMA journal_mode = WAL; BEGIN");
    put_contents(f, f->boot_id);
    once_execute(&f->database, "COMMIT; BEGIN");
    f->is_saved = true;
}

void once_copy_file_close(struct once_copy_file *f)
{
    if (f->path && f->contents.read.n > 0) {
        once_copy_file_save(f);
        once_execute(&f->database, "COMMIT");
        /* The rows must reach the disk before the null boot id, which says that the file is safe. SQLite
         * syncs only after a change, so the first call writes an empty id, which matches no boot. */
        sync_boot_id(f, "");
        sync_boot_id(f, NULL);
    }
    if (f->database.has_failed || f->contents.read.n == 0)
        discard_file(f);
    once_database_close(&f->database);
    vector_drop(f->heap, &f->contents.read);
    vector_drop(f->heap, &f->contents.foreign_schemas);
    f->contents.is_whole = false;
}
