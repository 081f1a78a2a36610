/* Reads the metadata of a running cluster from its controllers, like an observer: Fetch of
 * __cluster_metadata, and FetchSnapshot if the log no longer begins at 0. Callers read it as they read
 * metadata files (source.h).
 *
 *     begin    ─► Fetch at 0: the leader, the high watermark, and the snapshot if the log begins later
 *     log      ─► Fetch from there up to that high watermark; each request has the epoch of the batch before
 *     snapshot ─► FetchSnapshot, piece by piece
 *
 * Any voter of weir responds. Of Apache Kafka's controllers only the leader responds. The others name the
 * leader, which gets the next request.
 *
 * Loop:   the main thread, in a session with the cluster.
 * Memory: one response, and the incomplete batch at the end of a snapshot's piece.
 * Always: nothing after the first high watermark is shown, because it may never commit.
 * Errors: as a message in meta_source.why. */
#pragma once
#include "tools/client/session.h"
#include "tools/metadata/source.h"

enum {
    LIVE_FETCH_BYTES = 1 << 20, /* the maximum size of a Fetch response */
    LIVE_TRIES = 50,            /* attempts to find a leader, LIVE_PAUSE_MS apart */
    LIVE_PAUSE_MS = 100,
};

struct meta_live {
    struct tool *t;
    const char *at;       /* the value of --bootstrap-controller */
    int32_t node;         /* the controller that gets the requests; -1 for any controller */
    int32_t leader_epoch; /* from the latest response */
    int64_t end;          /* the high watermark in the first response; -1 before that response */
    int64_t start;        /* the first offset to read: the log start, or the snapshot's end */
    int32_t start_epoch;  /* the epoch of the record before `start` */
    const char *why;
};

/* Starts a session with the controllers of --bootstrap-controller, or with those that the broker of
 * --bootstrap-server names. Then calls meta_live_begin(). Returns false after printing an error.
 * Memory: from t->arena. */
bool meta_live_open(struct tool *t, struct meta_location *out);

/* Finds the quorum's leader, its high watermark, and where the metadata log begins. On failure, l->why has
 * the message.
 * Memory: `out` points to `l`, which must outlive it. */
bool meta_live_begin(struct meta_live *l, struct tool *t, const char *at, struct meta_location *out);

/* Opens the log or the snapshot of a running cluster. `f` is one of the entries that meta_live_begin() has
 * listed as if they were files. */
struct meta_source *meta_live_source(const struct meta_file *f, int64_t from);
