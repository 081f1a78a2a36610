/* The share partitions whose state is in one partition of __share_group_state. A pure core: step/step.h says how it is driven.
 * share/state/share_coordinator.c has its row in the table of coordinators; the functions in that row take their struct share_states as
 * `void *core`. `in` and `out` of a request are each a struct share_entry.
 *
 * A share partition's state is its last ShareSnapshot record and the ShareUpdate records after it. So the log can't be compacted, and is
 * pruned instead. A checkpoint writes a snapshot of every share partition, which makes all earlier records redundant:
 *
 *     log start          checkpoint begins        checkpoint ends
 *         │ ─── redundant ─── │ ─ snapshots, updates ─ │ ─ updates ─►
 *
 * Tasks:  enum share_states_task.
 * Always: 1. Within a state epoch, the start offset never moves back and a finished record stays finished, in whatever order the writes
 *            arrive. The exceptions are share_batch_truncation(), and a repeated initialization in a cluster with Kafka brokers.
 *         2. Once a leader has read a state, the reads and writes of earlier leaders are refused.
 *         3. Every request that succeeds, but for a summary, has a record of its own. A deposed coordinator can't commit it.
 *         4. What is stored changes only by records: share_states_appended() and share_states_replay() apply them by the same code. */
#pragma once
#include "broker/services/share/state/share_entry.h"
#include "broker/services/step/step.h"
#include "metadata/image.h"

#define SHARE_STATE_TOPIC "__share_group_state"

/* Records are deleted this long after the checkpoint that has replaced them. The leader checks that it has synced the checkpoint.
 * Followers rely on their periodic sync, which by default has the same interval. */
enum { SHARE_PRUNE_INTERVAL_MS = 60000 };

struct share_states_config {
    int32_t updates_per_snapshot; /* share.coordinator.snapshot.update.records.per.snapshot */
    size_t memory_max; /* for the heap of share_states_new(), as base/fairness/growth.h says; 0: no limit */
    struct accounts *accounts; /* of the owners (step/owner.h) */
};

enum share_states_task {
    SHARE_TASK_PRUNE,          /* call share_states_prune() */
    SHARE_TASK_END_CHECKPOINT, /* call share_states_end_checkpoint(), and flush the log */
};

struct share_states *share_states_new(struct heap *heap, uint64_t seed,
                                      const struct share_states_config *config);
void share_states_close(void *core, enum err err, struct step_effects *fx);
/* Must be called before the first step. The image is lent until the next one. The state of deleted topics is removed in later ticks. */
void share_states_adopt_image(struct share_states *ss, const struct image *image, bool topics_deleted);

enum err share_states_replay(void *core, struct slice key, struct slice value, struct slice owner);
void share_states_loaded(void *core, struct step_time now, struct step_effects *fx);
void share_states_request(void *core, struct step_request *r, struct step_time now, struct step_effects *fx);
void share_states_refuse(struct step_request *r, enum err err);
void share_states_appended(void *core, struct step_effects *fx, enum err err, struct step_time now);
int64_t share_states_due(const void *core);
void share_states_tick(void *core, struct step_time now, struct step_effects *fx);

/* Returns the offset before which the log may be deleted, or 0. Begins the next checkpoint if the log has grown enough. The records
 * before `durable_end` are committed and on disk. */
int64_t share_states_prune(struct share_states *ss, int64_t log_end, int64_t durable_end);
void share_states_end_checkpoint(struct share_states *ss, int64_t log_end);
