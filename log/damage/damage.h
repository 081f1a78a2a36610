/* Remembers the damaged parts of a segment. A damaged part begins where no valid batch follows the one before,
 * and ends at the next valid batch. It is found while the segment is read or scanned, logged once with file,
 * position and offsets, and skipped from then on. Readers get E_CORRUPT_MESSAGE for its offsets, and all other
 * records of the segment.
 *
 * Loop:   the log's.
 * Memory: 40 bytes for each part, while the segment is open; the next start finds them again. */
#pragma once
#include "log/segment.h"

struct damage {
    struct damage *next; /* list, most recently found first */
    int64_t at, end;     /* byte range in the .log file */
    int64_t first, last; /* offset range; last < first: the damage lies between two batches */
};

const struct damage *damage_at_position(const struct segment *s,
                                        int64_t at); /* the part that begins there; or NULL */
/* Returns the damaged part that contains `offset`, or NULL. */
const struct damage *damage_with_offset(const struct segment *s, int64_t offset);
int64_t damage_next(const struct segment *s,
                    int64_t at); /* start of the next damaged part, or the segment's size */
/* Returns the damaged part at w->at. If it is new, finds its end, logs it and remembers it. */
enum err damage_find(const struct segment_walk *w, const struct damage **out);
void damage_add_missing_end(const struct segment_walk *w); /* the file ends at w->at, before w->next_base */
void damage_forget(struct segment *s);
void damage_learn_from(struct segment *s, const struct segment *copy); /* adds the parts that `s` lacks */
/* Sets *whole if the batch at position `at` matches the CRC in its header `v`. */
enum err segment_batch_check_crc(const struct segment_walk *w, int64_t at, const struct batch_view *v,
                                 bool *whole);
