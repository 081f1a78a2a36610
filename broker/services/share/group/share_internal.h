/* The part of share groups (KIP-932) that the group coordinator keeps: the members, and which partitions have
 * state at the share coordinator. The records in flight are tracked elsewhere, by each partition's leader
 * (share/leader). */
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

/* The partitions for which a share group has state at the share coordinator, or may have state. Some of the
 * partitions may belong to topics that have been deleted. */
struct share_progress {
    struct assignment initializing;
    struct assignment initialized;
    /* Topics whose state is being deleted; each topic is listed as its partition 0. */
    struct assignment deleting;
};

/* What a share group adds to struct modern_group. */
struct share_group {
    struct share_progress progress;
    struct share_task *task; /* the group's running calls to the share coordinator; NULL if there are none */
    int64_t check_due;       /* when to look for partitions to initialize or delete */
    /* When to initialize again any of the group's partitions whose state is missing at the share
     * coordinator. */
    int64_t restore_due;
    /* The delay before the next share_check(); grows as long as each check finds partitions to initialize or
     * delete. */
    int32_t retry_ms;
};

/* ---- share_members.c ---- */

void share_remove(struct step *s, struct group *g, struct modern_member *const *gone, int32_t n);

/* ---- share_type.c ---- */

void share_record_group(struct step *s, struct slice group, int32_t epoch, int64_t topics_hash);
/* Adds the record that says which partitions of the group have state at the share coordinator. Topics that
 * don't exist are left out. */
void share_record_progress(struct step *s, struct slice group, struct share_progress progress);

/* ---- share_progress.c ---- */

/* Schedules share_check(), which looks for share group state to initialize or delete, for the group at the
 * time `ms`. */
void share_check_at(struct groups *gs, struct group *g, int64_t ms);
/* Starts calls to the share coordinator (share_task.h) if the group has partitions whose state must be
 * initialized, or topics whose state must be deleted. */
void share_check(struct step *s, struct group *g);
/* Returns true if the memory limit lets the group have state for these further partitions. */
bool share_may_initialize(struct step *s, struct slice group, struct assignment partitions);
/* share_begin_initializing() and share_begin_deleting() add a record that says which partitions' state will
 * be initialized or deleted. When that record has been appended, the calls to the share coordinator start.
 * `r` is the request that waits for the result, or NULL. `mg` is NULL for a new group. */
struct share_task *share_begin_initializing(struct step *s, struct slice group, const struct modern_group *mg,
                                            struct assignment partitions, int32_t state_epoch,
                                            struct step_request *r);
void share_begin_deleting(struct step *s, const struct group *g, struct assignment topics,
                          struct step_request *r);
void share_task_appended(struct step *s, enum err err);
void share_task_free(struct groups *gs, struct share_task *task);
/* Returns the existing topics that may have state at the share coordinator. Each topic is listed as its
 * partition 0, as in share_progress.deleting. */
struct assignment share_topics_with_state(const struct step *s, const struct share_progress *progress);

/* ---- share_offsets.c ---- */

bool share_defer_deletion(struct step *s, const struct group *g, struct step_request *r);
/* Responds to the admin request that has waited for `task`, the calls to the share coordinator. */
void share_finish_request(struct step *s, const struct group *g, const struct share_task *task);
