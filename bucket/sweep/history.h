/* Finds out whether the metadata has gone back in time. Each object's name has a stamp, which is a place in the metadata log. In one
 * history all stamps fit together, whatever the clocks say:
 *
 * 1. An epoch begins once, so it has one mark.
 * 2. A later epoch has higher offsets.
 * 3. Epochs rise in small steps. `weir quorum recover` makes a leap.
 * 4. No stamp is ahead of a fresh image.
 *
 * A controller that starts from an old disk begins an epoch at an old offset. So any stamp from the lost part breaks one of these rules.
 *
 * Pure. Memory: from the arena; only the newest HISTORY_SPANS_MAX spans are kept. */
#pragma once
#include "base/containers/vector.h"
#include "bucket/format/object.h"

enum { HISTORY_SPANS_MAX = 16384 };

/* The offsets that were seen of one epoch. */
struct epoch_span {
    int32_t epoch;
    uint32_t mark; /* 0: unknown */
    int64_t first, last;
};
struct history {
    VECTOR(struct epoch_span); /* by epoch and mark */
};

static inline struct epoch_span span_of_stamp(struct object_stamp s)
{
    return (struct epoch_span){s.metadata_epoch, s.epoch_mark, s.metadata_offset, s.metadata_offset};
}
/* True: its epoch or its mark is new. */
bool history_add(struct history *h, struct arena *a, struct epoch_span span);
bool history_covers(const struct history *h, struct epoch_span span);
/* Of rules 1 to 3, as a clause; NULL: none. */
const char *history_find_break(const struct history *h, struct arena *a);
/* False if the history would have a break with this span. */
bool history_admits(const struct history *h, struct arena *a, struct epoch_span span);
bool history_is_ahead_of(const struct history *h, const struct image *image); /* rule 4 */
/* False if rule 1, 2 or 4 shows that this stamp is of another history than the image. The image must be newer than the stamp's object. */
bool stamp_fits_image(struct object_stamp stamp, const struct image *image);
