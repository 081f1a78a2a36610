/* Remembers the damaged parts of a segment. A part begins where no good batch follows the one before, and ends where a walk can go on
 * (segment_read.c). It is logged once, and its offsets go to log_damage(). All other batches of the segment stay readable.
 *
 * Loop:   the log's.
 * Memory: 40 bytes for each part, while the log is open; the next start finds them again. */
#pragma once
#include "log/segment/segment.h"

struct damage {
    struct damage *next; /* list, most recently found first */
    int64_t at, end;     /* byte range in the .log file; empty: the file has lost its end */
    int64_t first, last; /* offset range; last < first: the bytes follow the last batch */
};

/* These two return the part that contains the byte or the offset, or NULL. */
const struct damage *damage_at_position(const struct segment *s, int64_t at);
const struct damage *damage_with_offset(const struct segment *s, int64_t offset);
int64_t damage_next(const struct segment *s, int64_t at); /* start of the next part, or the segment's size */
/* The active segment's row at the last checkpoint, or a zeroed one. While the log is opened, it is known even if the manifest is lost. */
const struct manifest_row *log_checkpointed_row(const struct log *log);

void damage_add(struct segment *s, const struct damage *part);
void damage_add_whole(struct segment *s); /* the segment differs from its row, and no batch is to blame */
void damage_learn_from(struct segment *s, const struct segment *copy); /* adds the parts that `s` lacks */
void damage_forget(struct segment *s);
