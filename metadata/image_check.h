/* Checks metadata records and images that come from files or from other nodes, and explains what is wrong
 * with them. image_replay() asserts that a record makes sense, so a record that may be damaged must be
 * checked here first.
 * Loop:   any.
 * Memory: the explanations are allocated in the caller's arena, which must have no limit. */
#pragma once
#include "metadata/batches.h"
#include "metadata/image.h"

/* Returns a text that says why the metadata record can't be applied to the image. Returns NULL if
 * image_replay() can apply the record and keep the guarantees of image.h. */
const char *image_check_record(const struct image *i, const struct meta_record *r, struct arena *a);

/* Checks the metadata record, and applies it to the draft (an image that can still be changed) if the record
 * is valid. Otherwise returns E_MALFORMED, and `why` names the record and its fault. */
enum err image_replay_checked(struct image *draft, struct free_list *fl, const struct meta_record *r,
                              int64_t offset, struct arena *a, char why[REFUSAL_TEXT_MAX]);
/* Checks that each topic's partitions are numbered without a gap. Returns E_MALFORMED if there is a gap, and
 * `why` then describes the gap. */
enum err image_check_complete(const struct image *i, struct arena *a, char why[REFUSAL_TEXT_MAX]);
/* Checks one batch of the metadata log, and applies it to the draft (an image that can still be changed). The
 * draft gets the batch's offset, epoch and time. After an error, the draft must be thrown away. */
enum err image_replay_batch(struct image *draft, struct free_list *fl, struct slice batch, struct arena *a,
                            char why[REFUSAL_TEXT_MAX]);
/* image_replay_batch_with() is like image_replay_batch(), but calls `removing` with each topic just before a
 * record removes that topic. `removing` may be NULL. */
typedef void (*image_topic_fn)(void *arg, const struct image_topic *topic);
enum err image_replay_batch_with(struct image *draft, struct free_list *fl, struct slice batch,
                                 struct arena *a, image_topic_fn removing, void *arg,
                                 char why[REFUSAL_TEXT_MAX]);

/* Checks whether the record `r` would lower the epoch of a broker or a partition in the image, or give a
 * feature a negative level. image_check_record() accepts such a record, but no controller writes one. Returns
 * an explanation, or NULL if nothing is wrong. */
const char *image_check_regression(const struct image *i, const struct meta_record *r, struct arena *a);

/* image_report_faults() calls `visit` for everything in the image that breaks one of the rules below.
 * `sentence` is valid only during the call. `note` is true for a harmless finding.
 * 1. The ELR and the last known ELR name no broker twice. No broker is in both the ISR and the ELR.
 * 2. The ELR and the last known ELR contain only replicas. A breach is only a note, because Kafka 4.3.1
 *    leaves a replica there that a reassignment has removed.
 * 3. The leader is registered. If the leader is fenced, no other broker of the ISR could lead.
 * 4. If a partition has no leader, no broker of the ISR (or of the ELR, if the ISR is empty) could lead. A
 *    broker could lead if it is registered, unfenced and not about to shut down, and its replica's directory
 *    is online.
 * 5. A topic has at least one partition, and no gap in its partition numbers.
 * 6. Settings of topics belong to topics that exist.
 * 7. The rules that partition_list_fault() checks (invariant.h).
 * The controller fences, unfences and shuts down a broker in several steps, and a log or checkpoint may end
 * between two steps. So two findings are only notes, and each is reported once for all partitions together:
 * - a partition has no leader, although the only broker in its ISR could lead;
 * - a leader is about to shut down while another broker of the ISR could lead. */
typedef void (*image_fault_fn)(void *arg, const char *sentence, bool note);
void image_report_faults(const struct image *i, struct heap *h, image_fault_fn visit, void *arg);
