/* Work that a share group needs from the share coordinator. It is the type of step_effects.tasks in broker/services/group/.
 *
 * Order:  the caller waits until the step's records have committed. Then it calls the share coordinator for each partition, and
 *         passes the results to groups_share_task_done(). A group has one task at a time.
 * Memory: the task is lent until groups_share_task_done() or groups_close(). */
#pragma once
#include "broker/services/group/assignor.h"
#include "broker/services/step/step.h"

struct groups;

struct share_task {
    struct slice group_id;
    struct slice owner; /* of the group; null: unknown */
    bool deletes;       /* the state of the partitions; false: it initializes them */
    bool restores; /* it initializes only states that are missing; Kafka's share coordinator can't do that */
    int32_t state_epoch;
    struct assignment partitions;
    int64_t *start_offsets; /* for each partition; -1: share.auto.offset.reset applies */
    enum err *results;      /* for each partition; the caller sets them */
    /* private */
    struct arena arena;
    struct step_request *request; /* the admin's request that waits for it; NULL: none */
};

void groups_share_task_done(struct groups *gs, const struct share_task *task, struct step_time now,
                            struct step_effects *fx);
