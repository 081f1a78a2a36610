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
    struct damage *next; /* the segment's next damaged part; the most recently found part comes first */
    int64_t at, end;     /* the bytes in the .log file; at == end if the file has lost its end */
    /* The first and the last offset of the damaged batches. If last < first, no offset is affected: the bad
     * bytes follow the segment's last batch. */
    int64_t first, last;
};

/* True if the damaged part has taken records, and isn't only bad bytes between or after the batches. */
static inline bool damage_has_offsets(const struct damage *part)
{
    return part->first <= part->last;
}

/* damage_at_position() and damage_with_offset() return the damaged part that contains the file position or
 * the offset, or NULL if there is none. */
const struct damage *damage_at_position(const struct segment *s, int64_t at);
const struct damage *damage_with_offset(const struct segment *s, int64_t offset);
/* Returns the file position of the first damaged part that begins after `at`, or the segment's size if there
 * is none. */
int64_t damage_next(const struct segment *s, int64_t at);
/* True if the segment has damaged records, and all of them lie before the log's start. No repair mends
 * those. */
bool damage_is_all_deleted(const struct segment *s);
/* Returns the size, offsets and checksums that the last checkpoint has saved for the active segment, or a
 * zeroed struct if there are none. While the log is being opened, these values are available even if the
 * log's manifest file is missing. */
const struct manifest_row *log_checkpointed_row(const struct log *log);

void damage_add(struct segment *s, const struct damage *part);
/* Marks the whole segment as damaged. It is for a segment that differs from its manifest, although no single
 * batch is invalid. */
void damage_add_whole(struct segment *s);
/* Adds to `s` the damaged parts that were found through `copy`, a task's copy of the same segment. */
void damage_learn_from(struct segment *s, const struct segment *copy);
void damage_forget(struct segment *s);
