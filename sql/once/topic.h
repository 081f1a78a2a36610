/* Helpers for reading a topic, which are shared by the scans of one-time queries and by a server's local
 * copies of tables. */
#pragma once
#include "sql/formats/codec.h"
#include "sql/once/step.h"

/* One range of offsets for each partition, in the order of the partitions. */
struct once_ranges {
    struct sql_range *v;
    int32_t n;
};
/* Finds the ranges of offsets that cover all committed records that the topic has now. */
bool once_ranges_find(struct sql_cluster *c, struct arena *a, const char *topic, struct once_ranges *out,
                      struct sql_error *e);
struct once_ranges once_ranges_copy(struct arena *a, const struct once_ranges *ranges);
/* Returns the total number of offsets in the ranges. */
int64_t once_ranges_size(const struct once_ranges *ranges);

/* What decoding a record has given. ONCE_MISFIT means that the record doesn't fit the source's format or
 * columns; the error then says where the record is. */
enum once_decoded { ONCE_ROW, ONCE_TOMBSTONE, ONCE_MISFIT, ONCE_FAILED };
enum once_decoded once_decode(struct sql_decoder *d, const struct sql_source *source,
                              const struct sql_record *record, struct arena *a, struct sql_value *row,
                              struct sql_error *e);
/* Counts the record that once_decode() has just seen in `losses`, if the record couldn't be decoded (for the
 * reason `why`), or has a field without a column. Returns true if the record was counted. */
bool once_count_loss(struct once_losses *losses, enum once_decoded decoded, const struct sql_decoder *d,
                     const struct sql_record *record, const struct sql_error *why);
