/* Carries out the tasks of share groups (group/share/share_task.h) for the group coordinator, on its loop. */
#pragma once
#include "broker/services/coordinator/coordinator.h"
#include "broker/services/group/share/share_task.h"

/* One for each serving loop. */
struct share_tasks {
    struct list running;
    int64_t quiet_until_ns; /* no failure is logged before this time */
};

void share_task_start(struct share_tasks *all, struct coordinator *c, const struct share_task *task);
void share_tasks_cancel(struct share_tasks *all, const struct coordinator *c);
