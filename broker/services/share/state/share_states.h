/* The logic of the share coordinator, for one partition of __share_group_state. It stores the state of "share
 * partitions", each of which is one partition as one share group sees it. This "core" does no I/O, and
 * step/step.h says how it is driven. share_coordinator.c lists its functions in a struct coordinator_kind;
 * those functions take their struct share_states as `void *core`. `in` and `out` of a request are each a
 * struct share_entry.
 *
 * A share partition's state is its last ShareSnapshot record and the ShareUpdate records after that snapshot.
 * So the log can't be compacted, and its old records are deleted ("pruned") instead. A "checkpoint" writes a
 * snapshot of every share partition, which makes all earlier records redundant:
 *
 *       log start          checkpoint begins        checkpoint ends
 *           │ ─── redundant ─── │ ─ snapshots, updates ─ │ ─ updates ─►
 *
 * Tasks:  the entries of step_effects.tasks are of enum share_states_task.
 * Always: 1. Within a state epoch, the start offset never moves back and a finished record stays finished, in
 *            whatever order the writes arrive. The exceptions are share_batch_truncation(), and a repeated
 *            initialization in a cluster with Kafka brokers.
 *         2. Once a leader has read a state, the reads and writes of earlier leaders are refused.
 *         3. Every request that succeeds, except a summary, writes a record of its own. A deposed coordinator
 *            can't commit that record, and so can't respond.
 *         4. The stored state changes only by records: share_states_appended() and share_states_replay()
 *            apply records by the same code. */
#pragma once
#include "broker/services/share/state/share_entry.h"
#include "broker/services/step/step.h"
#include "metadata/image.h"

#define SHARE_STATE_TOPIC "__share_group_state"

/* Old records of __share_group_state are deleted this long after the snapshots that have replaced them.
 * Before deleting, the leader checks that it has synced those snapshots. Followers rely on their periodic
 * sync, which by default has the same interval. */
enum { SHARE_PRUNE_INTERVAL_MS = 60000 };

struct share_states_config {
    int32_t updates_per_snapshot; /* share.coordinator.snapshot.update.records.per.snapshot */
    /* The limit on the heap of share_states_new(), applied by the rules of base/fairness/growth.h. 0 for no
     * limit. */
    size_t memory_max;
    struct accounts *accounts; /* the accounts of the users who own the states (step/owner.h) */
};

enum share_states_task {
    /* Old records may be due for deletion: the caller must call share_states_prune(). */
    SHARE_TASK_PRUNE,
    /* Every state has a new snapshot record: the caller must call share_states_end_checkpoint(), and flush
     * the log. */
    SHARE_TASK_END_CHECKPOINT,
};

struct share_states *share_states_new(struct heap *heap, uint64_t seed,
                                      const struct share_states_config *config);
void share_states_close(void *core, enum err err, struct step_effects *fx);
/* Sets the metadata image in which topics are looked up. It must be called before the coordinator's first
 * step. The image must stay valid until the next call. If topics were deleted, or can't be undeleted any
 * more, later ticks remove the state that is no longer needed. */
void share_states_adopt_image(struct share_states *ss, const struct image *image, bool topics_deleted);

enum err share_states_replay(void *core, struct slice key, struct slice value, struct slice owner);
void share_states_loaded(void *core, struct step_time now, struct step_effects *fx);
void share_states_request(void *core, struct step_request *r, struct step_time now, struct step_effects *fx);
void share_states_refuse(struct step_request *r, enum err err);
void share_states_appended(void *core, struct step_effects *fx, enum err err, struct step_time now);
int64_t share_states_due(const void *core);
void share_states_tick(void *core, struct step_time now, struct step_effects *fx);

/* Returns the offset before which the log's records are redundant and may be deleted, or 0 if none may be
 * deleted yet. Also begins the next checkpoint, which writes a snapshot of every state, if the log has grown
 * enough. The caller promises that the records before `durable_end` are committed and on disk. */
int64_t share_states_prune(struct share_states *ss, int64_t log_end, int64_t durable_end);
void share_states_end_checkpoint(struct share_states *ss, int64_t log_end);
