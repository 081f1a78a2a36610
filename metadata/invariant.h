/* The invariants of every image that our controller produces. Tests check all of them after
 * each step. change.c asserts 1 to 7 for each partition that it changes. (image.h promises less, because
 * Kafka or a broken leader may have written the image.)
 *
 * Of a partition:
 *  1. It has at least one replica. No broker has two of them, or a negative id. Each replica has a directory.
 *  2. The ISR contains only replicas, and none twice.
 *  3. The ELR contains only replicas, none twice, and none that is in the ISR.
 *  4. The leader is in the ISR, or there is no leader.
 *  5. Replicas that are being added or removed are among the replicas.
 *  6. While a partition recovers from an unclean election, its ISR has at most one replica.
 *  7. Epochs aren't negative.
 * Of the cluster:
 *  8. A topic has at least one partition. Its partitions are numbered 0 … n-1. n_partitions is the sum of all
 *     topics.
 *  9. `names` has exactly the names of the topics. `collisions` has exactly those names that could collide,
 *     because they contain '.' or '_'.
 * 10. If a partition has more than one replica, its leader is registered and unfenced. If its ISR has more
 *     than one broker, all of them are registered and unfenced.
 * 11. No directory id occurs twice, neither in one broker nor in two.
 * 12. Settings of a topic belong to a topic that exists.
 * 13. With ELR on, min.insync.replicas has a default for all brokers, and no single broker has its own value.
 * 14. This build supports the level of each finalized feature.
 * Of two images, the later after the earlier:
 * 15. While a partition exists, its leader epoch and partition epoch never go down. A topic never loses
 *     partitions. Epochs of brokers never go down, and neither does the next producer id. */
#pragma once
#include "metadata/image.h"

/* Returns a description of an invariant that `after` violates, or NULL if all hold. `before` is an earlier
 * image. It is only needed to check that epochs and counts never go down (invariant 15), and may be NULL. */
const char *image_check_invariants(const struct image *before, const struct image *after, struct heap *h);
/* Returns true if the partition's replicas, ISR, ELR, leader, reassignment and epochs are valid and agree
 * with each other (invariants 1 to 7 at the head of this file). */
bool partition_is_valid(const struct record_partition *p);
/* Each of these returns a description of a violated invariant, or NULL. partition_basic_fault() checks the
 * replicas and the epochs (invariants 1 and 7); replay refuses a record that violates those.
 * partition_list_fault() checks that the ISR, the leader and the reassignment agree with the replicas
 * (invariants 2, 4, 5 and 6); Kafka's controllers may violate those, and decide/change.c repairs such a
 * partition. */
const char *partition_basic_fault(const struct record_partition *p);
const char *partition_list_fault(const struct record_partition *p);
