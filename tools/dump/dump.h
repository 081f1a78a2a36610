/* `weir dump`: the files of a log as text, in the format of Kafka's DumpLogSegments.
 * Loop:   the main thread, before any loop.
 * Memory: of one batch, and one index. Files are read in pieces. */
#pragma once
#include "metadata/record.h"
#include "proto/batch.h"
#include "tools/cli/tool.h"

enum dump_decoder { DUMP_STRINGS, DUMP_METADATA, DUMP_OFFSETS, DUMP_TRANSACTIONS, DUMP_SHARE };

struct dump {
    struct tool *t;
    /* deep: print records; data: print their keys and values; skip_metadata: print only those */
    bool deep, data, skip_metadata;
    /* For indexes. verify: print only errors; sanity: only check that the offsets increase. */
    bool verify, sanity;
    enum dump_decoder decoder;
    int64_t max_bytes; /* how much of a log is read */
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
    size_t batch_max; /* a longer batch fails with E_NOMEM; 0: no limit */
    struct bytes buf; /* the file's bytes from buf_at on */
    int64_t buf_at;
};
/* end: reads the file only up to this position. */
enum err dump_open(struct dump *d, struct dump_reader *r, const char *path, int64_t end);
/* Reads the batch at position `at`, which is valid until the next call. Returns E_EOF at the end of the file, and E_TRUNCATED or
 * E_CORRUPT_MESSAGE if no valid batch begins there. */
enum err dump_read_batch(struct dump_reader *r, int64_t at, struct batch_view *v);
void dump_close(struct dump_reader *r);

void dump_log(struct dump *d, const char *path);
void dump_index(struct dump *d, const char *path);
void dump_timeindex(struct dump *d, const char *path);
void dump_txnindex(struct dump *d, const char *path);
void dump_snapshot(struct dump *d, const char *path);

/* Prints an error in a file to stderr, and counts it. */
void dump_report_fault(struct dump *d, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Appends " key: " and the key, " payload: " and the value, as the decoder reads them. */
void dump_payload(struct dump *d, const struct record *r, struct bytes *out);
/* Appends a blank and the control record. */
void dump_control(struct slice key, struct slice value, struct arena *a, struct bytes *out);
