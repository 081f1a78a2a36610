#include "broker/services/share/group/share_internal.h"
#include "proto/schema/AlterShareGroupOffsets.h"
#include "proto/schema/DeleteGroups.h"
#include "proto/schema/DeleteShareGroupOffsets.h"
#include "proto/schema/DescribeShareGroupOffsets.h"

/* An admin's requests about the offsets of a share group, and its deletion. The share coordinator has the
 * offsets, so a request that changes them waits for a task (share_progress.c). The group must be empty, and
 * admits no member meanwhile. */

/* Checks that an admin may change the group's offsets now. While another task runs, the request gets an error
 * after which every admin client retries. */
static enum err check_group(const struct group *g)
{
    const struct modern_group *mg = membership_of(g, &share_type);

    if (!mg)
        return E_GROUP_ID_NOT_FOUND;
    if (mg->members.count > 0)
        return E_NON_EMPTY_GROUP;
    return mg->share->task ? E_COORDINATOR_LOAD_IN_PROGRESS : E_OK;
}

static void refuse(struct step *s, struct step_request *r, enum err err)
{
    group_refuse(r, err);
    group_respond(s, r);
}

/* Returns a partition's index in the task's arrays. The partition must be one of the task's. */
static ptrdiff_t index_in_task(const struct share_task *task, struct uuid topic_id, int32_t partition)
{
    return assignment_find(task->partitions, topic_id, partition) - task->partitions.v;
}

/* ---- DescribeShareGroupOffsets ---- */

void share_list_partitions(struct step *s, struct step_request *r)
{
    struct DescribeShareGroupOffsetsResponse_DescribeShareGroupOffsetsResponseGroup *out = r->out;
    const struct modern_group *mg =
        membership_of(group_find(s->gs, *(const struct slice *)r->in), &share_type);
    struct assignment rest =
        mg ? assignment_existing(s, mg->share->progress.initialized) : (struct assignment){0};

    PROTO_ARRAY_NEW(r->arena, DescribeShareGroupOffsetsResponse_DescribeShareGroupOffsetsResponseTopic,
                    out->topics, assignment_count_topics(rest));
    for (int32_t i = 0; i < out->topics.n; i++) {
        struct DescribeShareGroupOffsetsResponse_DescribeShareGroupOffsetsResponseTopic *to =
            &out->topics.v[i];
        struct assignment topic = assignment_next_topic(&rest);

        to->topic_id = topic.v[0].topic_id;
        to->topic_name = arena_copy(r->arena, group_topic_by_id(s->gs, to->topic_id)->name);
        PROTO_ARRAY_NEW(r->arena,
                        DescribeShareGroupOffsetsResponse_DescribeShareGroupOffsetsResponsePartition,
                        to->partitions, topic.n);
        for (int32_t j = 0; j < topic.n; j++)
            to->partitions.v[j].partition_index = topic.v[j].partition;
    }
    group_respond_committed(s, r);
}

/* ---- AlterShareGroupOffsets ---- */

typedef struct AlterShareGroupOffsetsResponse_AlterShareGroupOffsetsResponseTopic altered_topic;

/* Returns the partitions that the handler hasn't refused. */
static struct assignment partitions_to_alter(struct arena *a,
                                             const struct AlterShareGroupOffsetsResponse *out)
{
    VECTOR(struct assigned) all = {0};

    each (t, out->responses) {
        each (partition, t->partitions)
            if (!partition->error_code)
                *vector_add(a, &all) =
                    (struct assigned){.topic_id = t->topic_id, .partition = partition->partition_index};
    }
    return assignment_normalize((struct assignment){all.v, all.n});
}

/* Begins a task that initializes the partitions' state anew, with the admin's start offsets. The group's new
 * epoch becomes the state epoch, which fences a leader that still has the old state. */
void share_alter_offsets(struct step *s, struct step_request *r)
{
    const struct AlterShareGroupOffsetsRequest *in = r->in;
    const struct AlterShareGroupOffsetsResponse *out = r->out;
    const struct group *g = group_find(s->gs, in->group_id);
    const struct modern_group *mg = membership_of(g, &share_type);
    struct assignment partitions = partitions_to_alter(&s->fx->arena, out);
    int32_t epoch = mg ? group_next_epoch(mg->epoch) : CONSUMER_NEW_GROUP_EPOCH;
    enum err err = g ? check_group(g) : E_OK;

    const bool is_deleting = mg && mg->share->progress.deleting.n > 0;
    if (!err && is_deleting) /* share_check() finishes that deletion first */
        err = E_COORDINATOR_LOAD_IN_PROGRESS;
    if (!err && !share_may_initialize(s, in->group_id, partitions))
        err = E_COORDINATOR_NOT_AVAILABLE;
    if (err) {
        refuse(s, r, err);
        return;
    }
    if (partitions.n == 0) {
        group_respond_committed(s, r);
        return;
    }
    share_record_group(s, in->group_id, epoch, 0);
    membership_record_target_epoch(s, &share_type, in->group_id, epoch, 0);
    struct share_task *task = share_begin_initializing(s, in->group_id, mg, partitions, epoch, r);
    for (int32_t i = 0; i < out->responses.n; i++) {
        const altered_topic *t = &out->responses.v[i];

        for (int32_t j = 0; j < t->partitions.n; j++)
            if (!t->partitions.v[j].error_code)
                task->start_offsets[index_in_task(task, t->topic_id, t->partitions.v[j].partition_index)] =
                    in->topics.v[i].partitions.v[j].start_offset;
    }
}

static void finish_alter_offsets(const struct share_task *task, struct AlterShareGroupOffsetsResponse *out)
{
    each (t, out->responses)
        each (partition, t->partitions)
            if (!partition->error_code)
                partition->error_code =
                    err_wire(task->results[index_in_task(task, t->topic_id, partition->partition_index)]);
}

/* ---- DeleteShareGroupOffsets ---- */

typedef struct DeleteShareGroupOffsetsResponse_DeleteShareGroupOffsetsResponseTopic deleted_topic;

void share_delete_offsets(struct step *s, struct step_request *r)
{
    const struct DeleteShareGroupOffsetsRequest *in = r->in;
    struct DeleteShareGroupOffsetsResponse *out = r->out;
    const struct group *g = group_find(s->gs, in->group_id);
    struct assignment topics = assignment_alloc(&s->fx->arena, out->responses.n);
    enum err err = check_group(g);

    if (err) {
        refuse(s, r, err);
        return;
    }
    const struct assignment known = share_topics_with_state(s, &g->modern->share->progress);
    each (t, out->responses) {
        const struct image_topic *topic = group_topic_by_name(s->gs, t->topic_name);

        if (t->error_code)
            continue;
        if (topic && assignment_find(known, topic->id, 0)) {
            t->topic_id = topic->id;
            topics.v[topics.n++].topic_id = topic->id;
        } else {
            t->error_code = err_wire(E_UNKNOWN_TOPIC_OR_PARTITION);
            t->error_message =
                SLICE(topic ? "The group has no offsets for this topic." : "The topic doesn't exist.");
        }
    }
    if (topics.n > 0)
        share_begin_deleting(s, g, assignment_normalize(topics), r);
    else
        group_respond_committed(s, r);
}

static void finish_delete_offsets(const struct share_task *task, struct DeleteShareGroupOffsetsResponse *out)
{
    /* The response has one result for each topic. So collect any partition's error in the topic's partition
     * 0. */
    for (int32_t i = 0; i < task->partitions.n; i++)
        if (task->results[i])
            task->results[index_in_task(task, task->partitions.v[i].topic_id, 0)] = task->results[i];
    each (t, out->responses)
        if (!t->error_code)
            t->error_code = err_wire(task->results[index_in_task(task, t->topic_id, 0)]);
}

/* ---- DeleteGroups ---- */

bool share_defer_deletion(struct step *s, const struct group *g, struct step_request *r)
{
    struct assignment topics = share_topics_with_state(s, &g->modern->share->progress);
    enum err err = check_group(g);

    if (err)
        refuse(s, r, err);
    else if (topics.n > 0)
        share_begin_deleting(s, g, topics, r);
    return err || topics.n > 0;
}

/* Deletes the group if the state of all its partitions is gone. Otherwise the group stays, and the request, a
 * DeleteGroups or a RemoveOwned, gets the first error. */
static void finish_deletion(struct step *s, const struct group *g, const struct share_task *task,
                            struct step_request *r)
{
    enum err err = E_OK;

    for (int32_t i = 0; i < task->partitions.n && !err; i++)
        err = task->results[i];
    if (!err) {
        (void)group_record_deletion(s, g, SIZE_MAX);
        return;
    }
    if (r->api == API_RemoveOwned) {
        group_refuse(r, err);
        return;
    }
    struct DeleteGroupsResponse_DeletableGroupResult *out =
        ((struct DeleteGroupsResponse *)r->out)->results.v;
    out->error_message = SLICE(arena_printf(
        r->arena, "The state of the group's partitions couldn't be deleted: %s.", err_name(err)));
    if (err != E_COORDINATOR_NOT_AVAILABLE && err != E_NOT_COORDINATOR) /* clients retry after these */
        err = r->version >= 3 ? E_GROUP_DELETION_FAILED : E_UNKNOWN_SERVER_ERROR;
    out->error_code = err_wire(err);
}

void share_finish_request(struct step *s, const struct group *g, const struct share_task *task)
{
    struct step_request *r = task->request;

    if (r->api == API_AlterShareGroupOffsets)
        finish_alter_offsets(task, r->out);
    else if (r->api == API_DeleteShareGroupOffsets)
        finish_delete_offsets(task, r->out);
    else
        finish_deletion(s, g, task, r);
    group_respond_committed(s, r);
}
