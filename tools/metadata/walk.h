/* Rebuilds the metadata image as it was at one moment, and then at later ones. It starts from a snapshot, or
 * from the beginning of the log, and applies the records that follow.
 *
 * Loop:   the main thread. Memory: the images. Order: no moment may be earlier than the one before.
 * Errors: reported by tool_fail(), once. */
#pragma once
#include "tools/metadata/point.h"
#include "tools/metadata/state.h"

struct meta_walk {
    struct tool *t;
    const struct meta_location *place;
    struct meta_state state;
    struct meta_reader reader;
    struct meta_item held; /* read and not applied yet */
    bool holds, ended;
};
/* Begins at the newest checkpoint that isn't after `point`. oldest: begins as early as the files allow. Skips damaged
 * checkpoints with a warning. */
bool meta_walk_open(struct meta_walk *w, struct tool *t, const struct meta_location *place,
                    struct meta_point point, bool oldest);
/* Returns the next record up to `point` without applying it. NULL: there is none, or it has reported an error. If the last file ends
 * inside a batch, that is only a warning, because the batch may be being written. */
const struct meta_item *meta_walk_peek(struct meta_walk *w, struct meta_point point);
bool meta_walk_apply(struct meta_walk *w); /* applies that record; false if it has reported an error */
/* Applies all records up to `point`; NULL if it has reported an error. */
struct image *meta_walk_to(struct meta_walk *w, struct meta_point point);
void meta_walk_close(struct meta_walk *w);

/* Loads a checkpoint into an empty state. Returns NULL, or why it isn't complete. */
const char *meta_load_checkpoint(struct tool *t, const struct meta_file *f, struct meta_state *s);
