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
    bool deep, data, skip_metadata; /* print records, too; with keys and values; only keys and values */
    bool verify, sanity;            /* for indexes: print only errors; only check that the offsets rise */
    enum dump_decoder decoder;
    int64_t max_bytes; /* how much of a log is read */
    size_t max_record;
    struct codec_cache *codecs;
    struct arena arena; /* of one batch */
    struct bytes text;  /* of one record */
    int faults;         /* errors found in the files; if there are any, the exit code is 1 */
};

/* A log file, batch after batch. */
struct dump_reader {
    struct heap *heap;
    struct file *file;
    int64_t size;
    size_t batch_max; /* a longer one is E_NOMEM; 0: no limit */
    struct bytes buf; /* the file's bytes from buf_at on */
    int64_t buf_at;
};
/* end: reads the file only up to this position. */
enum err dump_open(struct dump *d, struct dump_reader *r, const char *path, int64_t end);
/* The batch at `at`, lent until the next call. E_EOF at the end; E_TRUNCATED, E_CORRUPT_MESSAGE: no batch begins there. */
enum err dump_batch(struct dump_reader *r, int64_t at, struct batch_view *v);
void dump_close(struct dump_reader *r);

void dump_log(struct dump *d, const char *path);
void dump_index(struct dump *d, const char *path);
void dump_timeindex(struct dump *d, const char *path);
void dump_txnindex(struct dump *d, const char *path);
void dump_snapshot(struct dump *d, const char *path);

/* Prints an error in a file to stderr, and counts it. */
void dump_fault(struct dump *d, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Appends " key: " and the key, " payload: " and the value, as the decoder reads them. */
void dump_payload(struct dump *d, const struct record *r, struct bytes *out);
void dump_control(struct slice key, struct slice value, struct arena *a,
                  struct bytes *out); /* appends a blank and the control record */
/* A metadata record as JSON. */
void dump_metadata(struct arena *a, struct slice value, struct bytes *out);
