/* Reads batches of metadata records in order, from files or from a running cluster (tools/metadata/live.h).
 * Also finds the segments and snapshots at a path.
 * Loop:   the main thread. Memory: a batch is valid until the next call. Files are read piece by piece.
 * Always: damaged input gives an error that says where, never a failed assertion. */
#pragma once
#include "proto/batch.h"
#include "tools/cli/tool.h"

/* The largest batch that is read, which is far more than controllers write. */
enum { META_BATCH_MAX = 64 << 20 };

struct meta_batch {
    struct batch_view view;
    const char *where; /* the file's path; this field and `position` are set even if next() fails */
    int64_t position;
    int file; /* the index of the file in the source */
};

struct meta_source {
    /* Reads the next batch; the caller checks its checksum. Returns E_EOF at the end. After any other error,
     * no more batches follow. */
    enum err (*next)(struct meta_source *s, struct meta_batch *out);
    void (*close)(struct meta_source *s);
    /* After next() has failed: a message to print; if NULL, print the returned error's text. */
    const char *why;
};

/* ---- locating the files ---- */

struct meta_file {
    const char *path;
    /* From the file's name: a segment's base offset or a checkpoint's end offset; otherwise 0. */
    int64_t offset;
    int32_t epoch;          /* a checkpoint's epoch; -1 for the log of a running cluster */
    struct meta_live *live; /* the running cluster from which the data is read; NULL for a real file */
};

/* The metadata files at a path. The path may be a directory with segments and checkpoints, the parent of
 * __cluster_metadata-0, one checkpoint, or one segment (with the checkpoints in its directory). */
struct meta_location {
    const char *path;
    struct meta_file *logs, *checkpoints; /* each sorted by offset */
    int n_logs, n_checkpoints;
    bool directory;
};
/* Finds the metadata files at `path`. Returns false after printing an error. */
bool meta_location_find(struct tool *t, const char *path, struct meta_location *out);

/* Opens a source that reads the `n` files, beginning at the batch with the offset `from`. `n` must be 1 for a
 * running cluster. `v` must outlive the source. */
struct meta_source *meta_open_files(struct tool *t, const struct meta_file *v, int n, int64_t from);
