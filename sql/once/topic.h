/* What scans and copies of tables have in common when they read a topic. */
#pragma once
#include "sql/formats/codec.h"
#include "sql/once/step.h"

/* One range for each partition, in their order. */
struct once_ranges {
    struct sql_range *v;
    int32_t n;
};
/* Finds all committed records that the topic has now. */
bool once_ranges_find(struct sql_cluster *c, struct arena *a, const char *topic, struct once_ranges *out,
                      struct sql_error *e);
struct once_ranges once_ranges_copy(struct arena *a, const struct once_ranges *ranges);
int64_t once_ranges_size(const struct once_ranges *ranges); /* the number of offsets */

/* The error of a MISFIT says where the record is. */
enum once_decoded { ONCE_ROW, ONCE_TOMBSTONE, ONCE_MISFIT, ONCE_FAILED };
enum once_decoded once_decode(struct sql_decoder *d, const struct sql_source *source,
                              const struct sql_record *record, struct arena *a, struct sql_value *row,
                              struct sql_error *e);
/* Counts the record that once_decode() has just seen, if it doesn't fit (for the reason `why`) or is incomplete. Returns whether it counts. */
bool once_count_loss(struct once_losses *losses, enum once_decoded decoded, const struct sql_decoder *d,
                     const struct sql_record *record, const struct sql_error *why);
