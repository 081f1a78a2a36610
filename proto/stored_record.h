/* Builds the records that coordinators store: groups, offsets and transactions.
 * Loop:   any.
 * Memory: the record's bytes are in the arena. `scratch` is a buffer that the caller keeps for the next record. */
#pragma once
#include "proto/batch.h"
#include "proto/wire.h"

/* value == NULL: a tombstone. Names that came in a request always fit, because strings have the same limit in records. */
struct batch_record stored_record(const struct proto_record *type, const void *key, int value_version,
                                  const void *value, struct arena *a, struct bytes *scratch);

/* A time in a stored record may be any number, because a producer can write to the internal topics. Returns the nearest time that
 * is safe to compute with, also in nanoseconds: from -1 (unknown) to the year 2109. */
static inline int64_t stored_time(int64_t ms)
{
    const int64_t latest = INT64_C(1) << 42;

    return ms < -1 ? -1 : ms > latest ? latest : ms;
}
