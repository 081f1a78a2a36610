/* Finds out whether the cluster's metadata has gone back in time, for example because a controller has
 * started from an old disk. The sweeper must then remove nothing, because the metadata may have forgotten
 * objects that are still needed.
 *
 * Each object's name has a "stamp": the epoch and the offset that its writer had reached in the metadata log.
 * A stamp also has a "tag", which identifies the election that began the epoch. If the metadata has only
 * moved forward, all stamps fit these rules, whatever the clocks say:
 *
 * 1. An epoch begins only once, so all stamps of an epoch have the same tag.
 * 2. A later epoch has higher offsets.
 * 3. Epochs rise in small steps. `weir quorum recover` makes a leap.
 * 4. No stamp is ahead of the current metadata.
 *
 * A controller that starts from an old disk begins an epoch at an old offset. So any stamp from the lost part
 * of the metadata log breaks one of these rules.
 *
 * Loop:   any; these functions do no I/O.
 * Memory: from the arena. Only the newest HISTORY_SPANS_MAX spans are kept. */
#pragma once
#include "base/containers/vector.h"
#include "bucket/format/object.h"

enum { HISTORY_SPANS_MAX = 16384 };

/* The lowest and the highest offset of the metadata log that were seen, for one epoch of that log, in the
 * names (stamps) of the bucket's objects. */
struct epoch_span {
    int32_t epoch;
    /* Tells two epochs with the same number apart (object_stamp.epoch_tag); 0 if it is unknown. */
    uint32_t tag;
    int64_t first, last;
};
struct history {
    VECTOR(struct epoch_span); /* sorted by epoch and tag */
};

static inline struct epoch_span span_of_stamp(struct object_stamp s)
{
    return (struct epoch_span){s.metadata_epoch, s.epoch_tag, s.metadata_offset, s.metadata_offset};
}
/* Adds `span`, a range of metadata offsets within one epoch, to the history. If the history already has a
 * span with the same epoch and `tag`, that span is widened instead. Returns true if the history had no such
 * span. */
bool history_add(struct history *h, struct arena *a, struct epoch_span span);
bool history_covers(const struct history *h, struct epoch_span span);
/* Checks whether the epochs and offsets in `h` show that the metadata log has gone back in time, or was
 * recovered (rules 1, 2 and 3 at the head of this file). Returns a clause for the operator that describes the
 * evidence, or NULL if there is none. */
const char *history_find_break(const struct history *h, struct arena *a);
/* Returns false if the history, with `span` added, would show that the metadata has gone back in time or was
 * recovered (history_find_break()). It doesn't change `h`. */
bool history_admits(const struct history *h, struct arena *a, struct epoch_span span);
/* True if the history has a higher metadata epoch or offset than the current metadata `image`. That shows
 * that the metadata has gone back in time (rule 4). */
bool history_is_ahead_of(const struct history *h, const struct image *image);
/* Returns false if the writer of an object can't have used the same metadata log that led to `image`. It
 * judges by `stamp`, the metadata epoch and offset in the object's name (rules 1, 2 and 4). `image` must be
 * newer than the object. */
bool stamp_fits_image(struct object_stamp stamp, const struct image *image);
