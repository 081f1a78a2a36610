/* Remembers the damaged parts of a segment. A damaged "part" is a range of bytes and offsets. It begins where
 * a valid batch isn't followed by another valid batch, and it ends where reading can continue
 * (segment_read.c). Each part is reported once in the server's log, and its offsets are added to
 * log_damage(). All other batches of the segment stay readable.
 *
 * Loop:   that of the log.
 * Memory: 40 bytes for each part, while the log is open. After a restart, the parts are found again. */
#pragma once
#include "log/segment/segment.h"

struct damage {
    struct damage *next; /* list, most recently found first */
    int64_t at, end;     /* the bytes in the .log file; at == end if the file has lost its end */
    /* The offsets. If last < first, no offset is lost: the bad bytes follow the last batch. */
    int64_t first, last;
};

/* damage_at_position() and damage_with_offset() return the damaged part that contains the file position or
 * the offset, or NULL if there is none. */
const struct damage *damage_at_position(const struct segment *s, int64_t at);
const struct damage *damage_with_offset(const struct segment *s, int64_t offset);
/* Returns the file position of the first damaged part that begins after `at`, or the segment's size if there
 * is none. */
int64_t damage_next(const struct segment *s, int64_t at);
/* Returns the description of the active segment that the last checkpoint has saved, or a zeroed one if there
 * is none. While the log is being opened, that description is available even if the manifest file is lost. */
const struct manifest_row *log_checkpointed_row(const struct log *log);

void damage_add(struct segment *s, const struct damage *part);
/* Marks the whole segment as damaged. It is for a segment that differs from its manifest, although no single
 * batch is invalid. */
void damage_add_whole(struct segment *s);
/* Adds to `s` the damaged parts that were found through `copy`, a task's copy of the same segment. */
void damage_learn_from(struct segment *s, const struct segment *copy);
void damage_forget(struct segment *s);
