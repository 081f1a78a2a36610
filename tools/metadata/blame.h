/* Decides which metadata records concern a topic, a partition, a broker or a setting, for `weir metadata
 * blame`. This module does no I/O.
 *
 * The user names the target with one word. If the word has several meanings, all of them count: `a-1` is
 * topic a-1 and partition 1 of topic a; `7` is broker 7 and a topic with that name; `retention.ms` is that
 * setting of any resource and a topic with that name.
 *
 * Loop: any. Memory: the target points into the word. */
#pragma once
#include "metadata/image.h"

struct meta_target {
    struct slice name;  /* the whole word, as the name of a topic or of a setting */
    struct slice topic; /* the topic, if the word has the form TOPIC-PARTITION; otherwise null */
    int32_t partition;
    int32_t broker; /* the word as a broker id; -1 if the word isn't a number */
};
struct meta_target meta_target(const char *word);
/* Returns true if the user's word `t` names this partition, such as "orders-0", or the partition's topic. */
bool meta_targets_partition_name(const struct meta_target *t, const char *partition);
/* Returns true if the metadata record affects the topic, partition, broker or setting that `t` names. `i` is
 * the cluster's metadata before the record is applied. */
bool meta_record_affects(const struct meta_target *t, const struct image *i, const struct meta_record *r);
