/* `weir dump` prints the files of a partition's log as text, in the format of Kafka's DumpLogSegments.
 * Loop:   the main thread, before any event loop is started.
 * Memory: enough for one batch and one index. Files are read in pieces. */
#pragma once
#include "metadata/record.h"
#include "proto/batch.h"
#include "tools/cli/tool.h"

enum dump_decoder { DUMP_STRINGS, DUMP_METADATA, DUMP_OFFSETS, DUMP_TRANSACTIONS, DUMP_SHARE };

struct dump {
    struct tool *t;
    /* `deep` prints each record, and `data` prints the records' keys and values. `skip_metadata` prints only
     * the keys and values. */
    bool deep, data, skip_metadata;
    /* For indexes: `verify` prints only errors, and `sanity` only checks that the offsets increase. */
    bool verify, sanity;
    enum dump_decoder decoder;
    int64_t max_bytes; /* the most bytes that are read of a log file */
    size_t max_record;
    struct codec_cache *codecs;
    struct arena arena; /* memory for the current batch */
    struct bytes text;  /* the text of the current record */
    int faults;         /* errors found in the files; if there are any, the exit code is 1 */
};

/* Reads a log file batch by batch. */
struct dump_reader {
    struct heap *heap;
    struct file *file;
    int64_t size;
    size_t batch_max; /* a longer batch fails with E_NOMEM; 0 for no limit */
    struct bytes buf; /* the file's bytes from buf_at on */
    int64_t buf_at;
};
/* Opens a log file for reading. The reader stops at the byte position `end`. */
enum err dump_open(struct dump *d, struct dump_reader *r, const char *path, int64_t end);
/* Reads the batch at byte position `at`. The batch is valid until the next call. Returns E_EOF at the end of
 * the file, and E_TRUNCATED or E_CORRUPT_MESSAGE if no valid batch begins there. */
enum err dump_read_batch(struct dump_reader *r, int64_t at, struct batch_view *v);
void dump_close(struct dump_reader *r);

void dump_log(struct dump *d, const char *path);
void dump_index(struct dump *d, const char *path);
void dump_timeindex(struct dump *d, const char *path);
void dump_txnindex(struct dump *d, const char *path);
void dump_snapshot(struct dump *d, const char *path);

/* Prints to stderr an error that was found in a file, and counts it in d->faults. */
void dump_report_fault(struct dump *d, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Appends " key: " and the record's key, then " payload: " and the record's value, both decoded as d->decoder
 * says. */
void dump_payload(struct dump *d, const struct record *r, struct bytes *out);
/* Appends a blank, and then a description of the control record with this key and value. */
void dump_control(struct slice key, struct slice value, struct arena *a, struct bytes *out);
