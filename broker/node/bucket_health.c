#include "broker/node/bucket_health.h"
#include "base/trace.h"
#include "broker/node/node.h"
#include <stdio.h>

static const char *const TASK_NAMES[BUCKET_TASKS] = {
    [BUCKET_UPLOADS] = "uploading to tiered storage", [BUCKET_READS] = "reading from tiered storage",
    [BUCKET_POINTS] = "writing restore points",       [BUCKET_SWEEP] = "looking for unused objects",
    [BUCKET_HOLD] = "removing unused objects",
};

void bucket_problem_set(struct node *node, enum bucket_task task, const char *text)
{
    if (!node->bucket_health)
        return;
    struct bucket_problem *problem = &node->bucket_health->problems[task];
    int64_t now_ms = io_wall_ms(node->io);

    io_lock(node->io);
    bool had_problem = problem->since_ms != 0;
    if (!text || !had_problem)
        problem->since_ms = text ? now_ms : 0;
    snprintf(problem->text, sizeof(problem->text), "%s", text ? text : "");
    io_unlock(node->io);

    if (text && !had_problem)
        TRACE(node->io, bucket_problem_began, TASK_NAMES[task], text);
    if (!text && had_problem)
        TRACE(node->io, bucket_problem_ended, TASK_NAMES[task]);
}

struct bucket_problem bucket_problem_get(const struct node *node, enum bucket_task task)
{
    io_lock(node->io);
    struct bucket_problem problem = node->bucket_health->problems[task];
    io_unlock(node->io);
    return problem;
}

void complete_point_set(struct node *node, struct complete_point point)
{
    io_lock(node->io);
    /* A caller that knows nothing of the newest point doesn't erase the time that is known. */
    if (point.state == POINT_UNKNOWN && !point.ms)
        point.ms = node->bucket_health->point.ms;
    node->bucket_health->point = point;
    io_unlock(node->io);
}

struct complete_point complete_point_get(const struct node *node)
{
    io_lock(node->io);
    const struct complete_point point = node->bucket_health->point;
    io_unlock(node->io);
    return point;
}
