/* Share groups (KIP-932), as far as the group coordinator keeps them: their members, and which partitions have state at the share
 * coordinator. The records in flight are kept by each partition's leader (share/leader). */
#pragma once
#include "broker/services/group/membership.h"
#include "broker/services/group/share_hooks.h"
#include "broker/services/share/group/share_task.h"

enum {
    SHARE_MEMBER_RECORD = 10,
    SHARE_GROUP_RECORD = 11,
    SHARE_TARGET_EPOCH_RECORD = 12,
    SHARE_TARGET_RECORD = 13,
    SHARE_CURRENT_RECORD = 14,
    SHARE_PARTITIONS_RECORD = 15,
};

/* The partitions that have state at the share coordinator, or may have. Some may belong to topics that have been deleted. */
struct share_progress {
    struct assignment initializing;
    struct assignment initialized;
    struct assignment deleting; /* whole topics: partition 0 stands for each */
};

/* What a share group adds to struct modern_group. */
struct share_group {
    struct share_progress progress;
    struct share_task *task; /* NULL: none is running */
    int64_t check_due;       /* when to look for partitions to initialize or delete */
    int64_t restore_due;     /* when to create the states again that the share coordinator has lost */
    int32_t retry_ms;        /* grows while checks find work */
};

/* ---- share_members.c ---- */

void share_remove(struct step *s, struct group *g, struct modern_member *const *gone, int32_t n);

/* ---- share_type.c ---- */

void share_record_group(struct step *s, struct slice group, int32_t epoch, int64_t topics_hash);
/* Leaves out topics that don't exist. */
void share_record_progress(struct step *s, struct slice group, struct share_progress progress);

/* ---- share_progress.c ---- */

/* Schedules share_check(). */
void share_check_at(struct groups *gs, struct group *g, int64_t ms);
/* Starts a task if the group has partitions to initialize or topics to delete. */
void share_check(struct step *s, struct group *g);
/* True if the memory limit lets the group have these partitions, too. */
bool share_may_initialize(struct step *s, struct slice group, struct assignment partitions);
/* These record the intent, and start a task when that record has been appended. `r` may be NULL. mg == NULL: the group is new. */
struct share_task *share_begin_initializing(struct step *s, struct slice group, const struct modern_group *mg,
                                            struct assignment partitions, int32_t state_epoch,
                                            struct step_request *r);
void share_begin_deleting(struct step *s, const struct group *g, struct assignment topics,
                          struct step_request *r);
void share_task_appended(struct step *s, enum err err);
void share_task_free(struct groups *gs, struct share_task *task);
/* The topics that exist and may have state, in the form of share_progress.deleting. */
struct assignment share_topics_with_state(const struct step *s, const struct share_progress *progress);

/* ---- share_offsets.c ---- */

bool share_defer_deletion(struct step *s, const struct group *g, struct step_request *r);
/* Responds to the request that has waited for the task. */
void share_finish_request(struct step *s, const struct group *g, const struct share_task *task);
