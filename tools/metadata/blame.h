/* Decides which metadata records concern a topic, a partition, a broker or a setting, for `weir metadata blame`.
 * Pure.
 *
 * The user names the thing with one word. If the word has several meanings, all of them count: `a-1` is topic a-1
 * and partition 1 of topic a; `7` is broker 7 and a topic with that name; `retention.ms` is that setting of any
 * resource and a topic with that name.
 *
 * Loop: any. Memory: the word is borrowed. */
#pragma once
#include "metadata/image.h"

struct meta_target {
    struct slice name;  /* of a topic, or of a setting */
    struct slice topic; /* set if the name has the form TOPIC-PARTITION; else null */
    int32_t partition;
    int32_t broker; /* -1: not a number */
};
struct meta_target meta_target(const char *word);
bool meta_targets_partition_name(const struct meta_target *t, const char *partition); /* "orders-0" */
/* True if the record affects the target. `i` is the image before the record. */
bool meta_record_affects(const struct meta_target *t, const struct image *i, const struct meta_record *r);
