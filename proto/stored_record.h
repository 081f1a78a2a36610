/* Builds the records that coordinators store: groups, offsets and transactions.
 * Loop:   any.
 * Memory: the record's bytes are in the arena. `scratch` is a buffer that the caller keeps for the next record. */
#pragma once
#include "proto/batch.h"
#include "proto/wire.h"

/* Encodes a record; a NULL value gives a tombstone. Encoding can't fail for names from a request, because strings have the same length
 * limit in both. */
struct batch_record stored_record(const struct proto_record *type, const void *key, int value_version,
                                  const void *value, struct arena *a, struct bytes *scratch);

/* A time in a stored record may be any number, because a producer can write to the internal topics. Returns the nearest time that
 * is safe to compute with, also in nanoseconds: from -1 (unknown) to the year 2109. */
static inline int64_t stored_time(int64_t ms)
{
    const int64_t latest = INT64_C(1) << 42;

    return ms < -1 ? -1 : ms > latest ? latest : ms;
}
