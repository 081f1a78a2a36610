/* Builds the records that coordinators write to their internal topics, for groups, offsets and transactions.
 *
 * Loop:   any.
 * Memory: the record's bytes are allocated from the arena. `scratch` is a work buffer, which the caller keeps
 *         and reuses for the next record. */
#pragma once
#include "proto/batch.h"
#include "proto/wire.h"

/* Encodes a record for a coordinator's internal topic. If `value` is NULL, the record is a tombstone.
 * Encoding can't fail for names that come from a request, because strings have the same length limit in
 * requests and in stored records. */
struct batch_record stored_record(const struct proto_record *type, const void *key, int value_version,
                                  const void *value, struct arena *a, struct bytes *scratch);

/* Clamps a time in milliseconds that was read from an internal topic. Such a time may be any number, because
 * a producer can write to the internal topics. The result is between -1 (unknown) and the year 2109, so it
 * doesn't overflow even when converted to nanoseconds. */
static inline int64_t stored_time(int64_t ms)
{
    const int64_t latest = INT64_C(1) << 42;

    return min(max(ms, -1), latest);
}
