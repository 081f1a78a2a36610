/* The functions that the group coordinator calls for share groups, in addition to those in the share groups'
 * struct group_type. services/share/group implements them. */
#pragma once
#include "base/containers/list.h"
#include <stdint.h>

struct coordinator;
struct share_task;
struct step;
struct step_request;

/* ---- requests, in the pure core (group.h) ---- */

void share_heartbeat(struct step *s, struct step_request *r);
void share_describe(struct step *s, struct step_request *r);
void share_list_partitions(struct step *s, struct step_request *r);
void share_alter_offsets(struct step *s, struct step_request *r);
void share_delete_offsets(struct step *s, struct step_request *r);
/* Does the share groups' part of UndeleteOffsets, and counts them in the response. The caller responds. */
void share_undelete_offsets(struct step *s, struct step_request *r);

/* ---- the calls to share coordinators that a step has asked for ---- */

/* The running calls from share groups to their share coordinators. Each serving loop has one such struct. */
struct share_tasks {
    struct list running;
    int64_t quiet_until_ns; /* no failure is logged before this time */
};

void share_task_start(struct share_tasks *all, struct coordinator *c, const struct share_task *task);
void share_tasks_cancel(struct share_tasks *all, const struct coordinator *c);
