#include "broker/data/replica/tier/read_problem.h"
#include "broker/data/replica/partitions_internal.h"
#include "broker/node/bucket_health.h"
#include "metadata/kinds/tiers.h"
#include <stdio.h>

enum {
    BEGINS_MS = 2000, /* the operator is told if reads still fail this long after the first failure */
    ENDS_MS = 120000  /* the problem is over this long after the last failure */
};

void read_problem_note_failure(struct read_problem *problem, const struct partition_id *id,
                               const struct span *span, const char *why)
{
    const struct image_topic *topic = image_topic_by_id(problem->owner->image, id->topic_id);
    struct node *node = problem->owner->node;
    char text[BUCKET_PROBLEM_MAX];

    if (!topic)
        return;
    problem->last_ms = loop_now(problem->owner->loop) / NS_PER_MS;
    if (!problem->exists)
        problem->since_ms = problem->last_ms;
    problem->exists = true;
    problem->id = *id;
    problem->span = *span;
    if (problem->last_ms - problem->since_ms < BEGINS_MS)
        return;
    snprintf(text, sizeof(text), "offsets %lld to %lld of %.*s-%d can't be read: %.500s",
             (long long)span->first, (long long)span->end - 1, STR(topic->name), id->index, why);
    if (node->bucket_health)
        bucket_problem_set(node, BUCKET_READS, text);
    else if (!problem->is_reported)
        TRACE(node->io, bucket_problem_began, "reading", text);
    if (!problem->is_reported)
        (*problem->loops_reporting)++;
    problem->is_reported = true;
}

/* Ends this loop's problem. The node's problem ends with that of the last loop. */
static void end_problem(struct read_problem *problem)
{
    struct node *node = problem->owner->node;

    if (problem->is_reported && --*problem->loops_reporting == 0 && node->bucket_health)
        bucket_problem_set(node, BUCKET_READS, NULL);
    problem->exists = problem->is_reported = false;
}

void read_problem_note_success(struct read_problem *problem, const struct partition_id *id,
                               const struct span *span)
{
    const bool is_same_partition = slice_eq(partition_id_key(&problem->id), partition_id_key(id));
    const bool overlaps = span->first < problem->span.end && span->end > problem->span.first;

    if (is_same_partition && span->kind == problem->span.kind && overlaps)
        end_problem(problem);
}

void read_problem_expire(struct read_problem *problem)
{
    const struct image_tier *tier =
        image_tier(problem->owner->image, problem->id.topic_id, problem->id.index);

    if (!tier || tier->start >= problem->span.end ||
        loop_now(problem->owner->loop) / NS_PER_MS - problem->last_ms >= ENDS_MS)
        end_problem(problem);
}
