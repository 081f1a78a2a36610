/* Lets another thread check batches against the manifest, so that the log's loop reads none of them.
 *
 * A stretch lies between two rows of a segment that are known to be right (scan.h). Its batches are right if they lead from the first row to
 * the second. A long stretch is surveyed first: a pass over its headers finds the rows that divide it into short ones.
 *
 * Loop:   the log's, which must not be lent. The functions that take bytes are pure.
 * Memory: a segment keeps a row for each STRETCH_BYTES of a survey, until a reader has reached the last one. */
#pragma once
#include "log/log.h"

enum { STRETCH_BYTES = 512 << 10 };

struct stretch {
    struct manifest_row before, after;
};
/* Finds the one with the first batch from `offset` on. E_EOF: there is no such batch. E_OFFSET_NOT_AVAILABLE: its segment has no row yet. */
enum err log_find_stretch(struct log *log, int64_t offset, struct stretch *out);
bool stretch_is_short(const struct stretch *s); /* at most STRETCH_BYTES, or one batch */
/* True if it has exactly these headers, and the CRCs hold from the offset `from` on. Damage in deleted records is never repaired. */
bool stretch_has_batches(const struct stretch *s, struct slice bytes, int64_t from);

struct survey {
    struct stretch of;
    struct manifest_row seen; /* of.before at first; its size is the position of the next bytes */
    VECTOR(struct manifest_row) rows;
};
/* Returns false if the bytes aren't those of the stretch. The survey is complete when seen.size is of.after.size. */
bool survey_add(struct survey *s, struct heap *heap, struct slice bytes);
/* Takes a complete survey. The log must not have been truncated or rewritten since it began. */
void log_keep_survey(struct log *log, const struct survey *s);
