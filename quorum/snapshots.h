/* Writes snapshots of the committed metadata when they are due, and fetches the leader's snapshot when this
 * node is too far behind. Only one snapshot is written or fetched at a time.
 *
 * A leader offers its snapshot to a voter that lacks entries which aren't in the leader's log any more. An
 * observer learns of the snapshot when it fetches the log. The file is fetched in pieces, which the DISK loop
 * writes, and the complete file is then validated. If a piece is missing or the file can't be read, the
 * leader offers a snapshot again, or the observer asks for one again. */
#pragma once
#include "quorum/delivery.h"
#include "quorum/storage.h"

struct snapshots {
    const struct quorum_env *env;
    const struct core *core;
    const struct delivery *delivery;
    struct storage *storage;
    /* Called when the fetch of a snapshot has ended. The snapshot `id` should now replace this node's log. If
     * id.offset is 0, the fetch has failed or is no longer needed. */
    void (*fetched)(struct snapshots *s, struct snapshot_id id);
    int64_t required_offset; /* a snapshot is due until one covers all records before this offset */

    /* ---- snapshots.c's own ---- */
    /* How many of the log's bytes that were delivered since the start (delivery->bytes) the newest snapshot
     * covers. */
    int64_t covered_bytes;
    /* When the next snapshot is due. 0 if nothing has committed since the newest snapshot. */
    int64_t due_ns;
    bool postponed;     /* a full disk postponed the last snapshot, so the next one waits until due_ns */
    struct image *held; /* the image that is being written */
    struct snapshot_fetch {
        enum { FETCH_NONE, FETCH_REQUESTED, FETCH_WRITING, FETCH_CANCELLED /* while writing */ } state;
        int32_t node;
        uint64_t index;             /* the Raft index of the snapshot's last entry; 0 on an observer */
        struct storage_piece piece; /* the next piece to fetch and write */
    } fetch;
};

void snapshots_take_if_due(struct snapshots *s, bool due_now);
/* Begins to write a last snapshot before the node stops, if the log has grown enough since the previous
 * snapshot. Returns false if no snapshot was begun. */
bool snapshots_take_last(struct snapshots *s);
/* Ends the writing of a snapshot, and releases the snapshot's image. If `good` is false, the snapshot is
 * tried again later. Call this from the callback storage.written(). */
void snapshots_on_written(struct snapshots *s, bool good);
/* Returns how many entries should stay in memory although the newest snapshot covers them, for voters that
 * lag. */
unsigned snapshots_count_trailing_entries(const struct snapshots *s);
bool snapshots_busy(const struct snapshots *s);

/* Begins to fetch the snapshot `id` from `node`. Returns false, and does nothing, if this node doesn't need
 * that snapshot, if no log could continue from it, or if another snapshot is being written or fetched. */
bool snapshots_fetch(struct snapshots *s, int32_t node, uint64_t index, struct snapshot_id id);
/* Handles one fetched piece of a snapshot, or the error of its fetch. Implements quorum_snapshot_piece(). */
void snapshots_on_piece(struct snapshots *s, struct snapshot_id id, int64_t at, int64_t size,
                        struct slice bytes, enum err err);
/* Cancels the fetch of a snapshot from another node. If a piece of the snapshot is being written to the disk
 * right now, the callback s->fetched still runs afterwards. Otherwise that callback doesn't run. */
void snapshots_cancel_fetch(struct snapshots *s);
