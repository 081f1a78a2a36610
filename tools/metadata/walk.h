/* Rebuilds the cluster's metadata (the *image*) as it was at one point of the metadata log, and then at later
 * points. A walk starts from a snapshot, or from the beginning of the log, and applies the records that
 * follow.
 *
 * Loop:   the main thread.
 * Memory: that of the images.
 * Order:  a walk only goes forward, so each point must not be earlier than the point before.
 * Errors: reported by tool_fail(), once. */
#pragma once
#include "tools/metadata/point.h"
#include "tools/metadata/state.h"

struct meta_walk {
    struct tool *t;
    const struct meta_location *place;
    struct meta_state state;
    struct meta_reader reader;
    struct meta_item held; /* a record that has been read, but not applied yet */
    bool holds, ended;
};
/* Prepares `w` for replaying the metadata log, from the newest checkpoint (snapshot file) that isn't after
 * the offset or time `point`. With `oldest`, the replay begins as early as the files allow. Damaged
 * checkpoints are skipped with a warning. */
bool meta_walk_open(struct meta_walk *w, struct tool *t, const struct meta_location *place,
                    struct meta_point point, bool oldest);
/* Returns the next record up to `point`, without applying it. Returns NULL if there is no such record, or
 * after printing an error. If the last file ends inside a batch, that is only a warning, because a node may
 * still be writing that batch. */
const struct meta_item *meta_walk_peek(struct meta_walk *w, struct meta_point point);
/* Applies the record that meta_walk_peek() has returned. Returns false after printing an error. */
bool meta_walk_apply(struct meta_walk *w);
/* Applies all metadata records up to the offset or time `point`, and returns the metadata as it was then.
 * Returns NULL after printing an error. */
struct image *meta_walk_to(struct meta_walk *w, struct meta_point point);
void meta_walk_close(struct meta_walk *w);

/* Loads a checkpoint (a snapshot file of the metadata) into the empty state `s`. Returns NULL, or a message
 * that says why the checkpoint isn't complete. */
const char *meta_load_checkpoint(struct tool *t, const struct meta_file *f, struct meta_state *s);
