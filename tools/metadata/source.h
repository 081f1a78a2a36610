/* Reads batches of metadata records in order, from files or from a running cluster (tools/metadata/live.h). Also finds the segments
 * and snapshots that a path means.
 * Loop:   the main thread. Memory: a batch is valid until the next call. Files are read piece by piece.
 * Always: damaged input gives an error that says where, never a failed assertion. */
#pragma once
#include "proto/batch.h"
#include "tools/cli/tool.h"

enum { META_BATCH_MAX = 64 << 20 }; /* controllers write much smaller ones */

struct meta_batch {
    struct batch_view view;
    const char *where; /* the file's path. This and `position` are also set if next() fails */
    int64_t position;
    int file; /* grows with each file of the source */
};

struct meta_source {
    /* E_EOF at the end. E_TRUNCATED, E_CORRUPT_MESSAGE …: there is no batch, and no more will come. The caller checks the
     * checksum. */
    enum err (*next)(struct meta_source *s, struct meta_batch *out);
    void (*close)(struct meta_source *s);
    const char *why; /* after next() has failed: a message to print; NULL: print the error */
};

/* ---- places ---- */

struct meta_file {
    const char *path;
    int64_t offset; /* from its name: where a segment begins, or a checkpoint ends; 0: the name has none */
    int32_t epoch;  /* of a checkpoint; -1: the log of a running cluster */
    struct meta_live *live; /* the running cluster that it is read from; NULL: it is a file */
};

/* What a path means: a directory with segments and checkpoints (or the one above it, with __cluster_metadata-0), one
 * checkpoint, or one segment with the checkpoints beside it. */
struct meta_place {
    const char *path;
    struct meta_file *logs, *checkpoints; /* by offset */
    int n_logs, n_checkpoints;
    bool directory;
};
/* false after tool_fail(). */
bool meta_place_find(struct tool *t, const char *path, struct meta_place *out);

/* Reads these files, from the batch with the offset `from` on. n must be 1 for a running cluster. Borrows v. */
struct meta_source *meta_files(struct tool *t, const struct meta_file *v, int n, int64_t from);
