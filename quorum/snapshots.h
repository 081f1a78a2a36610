/* Takes snapshots of the committed image when they are due, and fetches those of the leader. Only one is written or fetched at a time.
 *
 * A leader offers its snapshot to a voter that lacks entries which aren't in the leader's log any more. An observer learns of one when it
 * fetches the log. The file is fetched in pieces, which the DISK loop writes, and is then validated. If a piece is missing or the file
 * can't be read, the leader offers a snapshot again, or the observer asks for one. */
#pragma once
#include "quorum/delivery.h"
#include "quorum/storage.h"

struct snapshots {
    const struct quorum_env *env;
    const struct core *core;
    const struct delivery *delivery;
    struct storage *storage;
    /* Called when a fetch has ended. Snapshot `id` should now replace the log. Offset 0: the fetch failed or is no longer needed. */
    void (*fetched)(struct snapshots *s, struct snapshot_id id);
    int64_t required_offset; /* see quorum_require_snapshot() */

    /* ---- snapshots.c's own ---- */
    int64_t covered_bytes; /* the part of delivery->bytes that the newest snapshot covers */
    int64_t due_ns;        /* when the next snapshot is due; 0: nothing has committed since the newest one */
    bool postponed;        /* a full disk postponed the last snapshot, so the next one waits until due_ns */
    struct image *held;    /* the image that is being written */
    struct snapshot_fetch {
        enum { FETCH_NONE, FETCH_REQUESTED, FETCH_WRITING, FETCH_CANCELLED /* while writing */ } state;
        int32_t node;
        uint64_t index;             /* the index of the snapshot's last entry; 0 on an observer */
        struct storage_piece piece; /* the next one */
    } fetch;
};

void snapshots_take_if_due(struct snapshots *s, bool due_now);
bool snapshots_take_last(struct snapshots *s);             /* before a stop; false: no snapshot was begun */
void snapshots_on_written(struct snapshots *s, bool good); /* from storage.written() */
/* How many entries covered by the newest snapshot stay in memory. */
unsigned snapshots_count_trailing_entries(const struct snapshots *s);
bool snapshots_busy(const struct snapshots *s);

/* Begins to fetch that node's snapshot. Returns false if it isn't needed, if no log could continue it, or if another one is being
 * written or fetched. */
bool snapshots_fetch(struct snapshots *s, int32_t node, uint64_t index, struct snapshot_id id);
/* Implements quorum_snapshot_piece(). */
void snapshots_on_piece(struct snapshots *s, struct snapshot_id id, int64_t at, int64_t size,
                        struct slice bytes, enum err err);
void snapshots_cancel_fetch(struct snapshots *s); /* fetched() follows only if a piece is being written */
