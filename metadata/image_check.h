/* Checks metadata records and images from files or other nodes, and explains what is wrong with them.
 * image_replay() asserts that a record makes sense, so records that may be damaged are checked here first.
 * Loop: any. Memory: explanations are in the arena, which has no limit. */
#pragma once
#include "metadata/batches.h"
#include "metadata/image.h"

/* Returns why the record doesn't fit the image, or NULL if image_replay() can apply it and keep the guarantees of image.h. */
const char *image_check_record(const struct image *i, const struct meta_record *r, struct arena *a);

/* Replays the record, or returns E_MALFORMED with a text that names it and its fault. */
enum err image_replay_checked(struct image *draft, struct free_list *fl, const struct meta_record *r,
                              int64_t offset, struct arena *a, char why[REFUSAL_TEXT_MAX]);
/* Returns E_MALFORMED if a topic has a gap between its partitions. */
enum err image_check_complete(const struct image *i, struct arena *a, char why[REFUSAL_TEXT_MAX]);
/* Applies a batch of the log to the draft, which takes over its offset, epoch and time. After an error the draft is useless. */
enum err image_replay_batch(struct image *draft, struct free_list *fl, struct slice batch, struct arena *a,
                            char why[REFUSAL_TEXT_MAX]);
/* The same, but calls `removing`, which may be NULL, with each topic just before a record removes it. */
typedef void (*image_topic_fn)(void *arg, const struct image_topic *topic);
enum err image_replay_batch_with(struct image *draft, struct free_list *fl, struct slice batch,
                                 struct arena *a, image_topic_fn removing, void *arg,
                                 char why[REFUSAL_TEXT_MAX]);

/* Finds records that image_check_record() accepts but no controller writes: an epoch of a broker or partition goes
 * back, or a feature has a negative level. NULL: nothing is wrong. */
const char *image_check_regression(const struct image *i, const struct meta_record *r, struct arena *a);

/* Reports each thing in the image that contradicts one of these rules. The text is lent for the call.
 *  1. ELR and last known ELR name no broker twice; ISR and ELR share no broker
 *  2. ELR and last known ELR lie within the replicas. That is only a note: Kafka 4.3.1 leaves a replica there that a
 *     reassignment has removed
 *  3. the leader is registered; if it is fenced, no other broker of the ISR could lead
 *  4. if a partition has no leader, no broker of the ISR (or of the ELR, if the ISR is empty) could lead: registered,
 *     unfenced, not about to shut down, its directory online
 *  5. a topic has at least one partition, and no gap between them
 *  6. settings of topics belong to topics that exist
 *  7. those that partition_list_fault() checks (invariant.h)
 * The controller fences, unfences and shuts down a broker in steps, and a log or checkpoint may end between two of
 * them. So two things are only notes, one for all partitions together: a single broker could lead a partition without a
 * leader, and the ISR names no other; a leader is about to shut down while another broker of the ISR could lead. */
typedef void (*image_fault_fn)(void *arg, const char *sentence, bool note);
void image_report_faults(const struct image *i, struct heap *h, image_fault_fn each, void *arg);
