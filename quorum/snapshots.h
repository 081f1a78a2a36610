/* Takes snapshots of the committed image when they are due, and fetches those of the leader. Only one is written or fetched at a time.
 *
 * A leader offers its snapshot to a voter that lacks entries which aren't in the leader's log any more. An observer learns of one when it
 * fetches the log. The file is fetched in pieces, which the DISK loop writes, and is read as a test. If a piece is missing or the file
 * can't be read, the leader offers a snapshot again, or the observer asks for one. */
#pragma once
#include "quorum/delivery.h"
#include "quorum/storage.h"

struct snapshots {
    const struct quorum_env *env;
    const struct core *core;
    const struct delivery *delivery;
    struct storage *storage;
    /* A fetch has ended. The file `id` should replace the log now; offset 0: it failed, or isn't needed any more. */
    void (*fetched)(struct snapshots *s, struct snapshot_id id);

    /* ---- snapshots.c's own ---- */
    int64_t covered_bytes; /* of delivery->bytes, by the newest snapshot */
    int64_t due_ns;        /* by time; 0: nothing has committed since the newest */
    bool postponed;        /* the last one, because the disk is full: the next one is due by time only */
    struct image *held;    /* is being written */
    struct snapshot_fetch {
        enum { FETCH_NONE, FETCH_ASKED, FETCH_WRITING, FETCH_CANCELLED /* while writing */ } state;
        int32_t node;
        uint64_t index; /* of its last entry; 0: this node is an observer */
        int64_t size;
        struct storage_piece piece; /* the next one */
    } fetch;
};

void snapshots_take_if_due(struct snapshots *s, bool due_now);
bool snapshots_take_last(struct snapshots *s);          /* before a stop; false: it isn't worth it */
void snapshots_written(struct snapshots *s, bool good); /* from storage.written() */
unsigned snapshots_trailing(const struct snapshots *s); /* entries of the newest one that stay in memory */
bool snapshots_busy(const struct snapshots *s);

/* Begins to fetch that node's snapshot. Returns false if it isn't needed, if no log could continue it, or if another one is being
 * written or fetched. */
bool snapshots_fetch(struct snapshots *s, int32_t node, uint64_t index, struct snapshot_id id);
/* As quorum_snapshot_piece(). */
void snapshots_piece(struct snapshots *s, struct snapshot_id id, int64_t at, int64_t size, struct slice bytes,
                     enum err err);
void snapshots_cancel_fetch(struct snapshots *s); /* fetched() follows only if a piece is being written */
