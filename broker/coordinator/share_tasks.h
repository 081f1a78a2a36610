/* Carries out the tasks of share groups (group/share/share_task.h) for the group coordinator, on its loop. */
#pragma once
#include "broker/coordinator/coordinator.h"
#include "broker/group/share/share_task.h"

/* `running` is the list of the loop's tasks. */
void share_task_start(struct list *running, struct coordinator *c, const struct share_task *task);
void share_tasks_cancel(struct list *running, const struct coordinator *c);
