/* A "task" asks the share coordinator to initialize or delete a share group's state for some partitions. The
 * group coordinator's logic does no I/O, so it only describes the task, in step_effects.tasks, and its caller
 * carries the task out.
 *
 * Order:  the caller waits until the step's records have committed. Then it calls the share coordinator for
 *         each partition, and passes the results to groups_share_task_done(). A group has one task at a time.
 * Memory: the group coordinator owns the task. The caller may use the task until groups_share_task_done() or
 *         groups_close(). */
#pragma once
#include "broker/services/group/assignor.h"
#include "broker/services/step/step.h"

struct groups;

struct share_task {
    struct slice group_id;
    struct slice owner; /* the user who owns the group; null if unknown */
    bool deletes;       /* true to delete the partitions' state, false to initialize it */
    /* Initialize only those partitions whose state is missing; Kafka's share coordinator can't do that. */
    bool restores;
    /* If this isn't zero, the partitions are those of an undeleted topic, which had this id. The caller then
     * first reads the start offsets from the state of that deleted topic; start_offsets has their upper limits. */
    struct uuid deleted_id;
    int32_t state_epoch;
    struct assignment partitions;
    /* The start offset for each partition; with -1, share.auto.offset.reset applies. */
    int64_t *start_offsets;
    enum err *results; /* the result for each partition, which the caller sets */
    /* private */
    struct arena arena;
    struct step_request *request; /* the admin request that waits for this task; NULL if there is none */
};

void groups_share_task_done(struct groups *gs, const struct share_task *task, struct step_time now,
                            struct step_effects *fx);
