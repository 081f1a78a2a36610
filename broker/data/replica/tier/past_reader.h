/* Reads the past of a log (log/past.h) from the bucket.
 * Loop: one that may wait. */
#pragma once
#include "bucket/format/object.h"
#include "log/past.h"

/* Fills `past` from a catalog, which must end at past->end. It also reads all records from `checked_from` on, and fails unless they are whole. */
enum err past_read(struct bucket_call *c, const struct object_ref *catalog, int64_t checked_from,
                   struct log_past *past);
