/* Handles UndeleteOffsets, with which `weir topics undelete` gives the groups their offsets back. The client
 * needs ALTER on the cluster, and no right on any topic or group. So it may not be able to look up the leaders
 * of __consumer_offsets, and each broker responds for the partitions that it leads. */
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/services/coordinator/calls.h"
#include "broker/services/group/group.h"
#include "metadata/kinds/deleted_topics.h"
#include "proto/schema/UndeleteOffsets.h"

enum { RECORD_BYTES = 512 * 1024 }; /* what one request may write, divided among the coordinators */

static enum err check_request(const struct request *r)
{
    const struct UndeleteOffsetsRequest *in = r->in;
    const struct image_deleted_topic *deleted = image_deleted_topic(r->net->image, in->deleted_topic_id);

    if (!authorize(r, OP_ALTER, RES_CLUSTER, CLUSTER_NAME))
        return E_CLUSTER_AUTHORIZATION_FAILED;
    /* An older image might also lack __consumer_offsets, and the client would conclude that no groups exist. */
    return deleted && uuid_eq(deleted->undeleted_id, in->topic_id) ? E_OK : E_UNKNOWN_TOPIC_ID;
}

void undelete_group_offsets(struct request *r)
{
    const struct UndeleteOffsetsRequest *in = r->in;
    struct UndeleteOffsetsResponse *out = r->out;
    const struct image_topic *topic = image_topic_by_name(r->net->image, SLICE(group_coordinator.topic));

    out->error_code = err_wire(check_request(r));
    if (out->error_code || !topic) {
        request_respond(r);
        return;
    }
    struct coordinator_calls *calls = coordinator_calls_new(r, &group_coordinator, request_respond);
    struct offsets_undeletion *undeletion = arena_alloc(&r->arena, sizeof(*undeletion));

    out->partition_count = (int32_t)topic->partitions.count;
    out->coordinators.v =
        proto_new(&UndeleteOffsetsResponse_Coordinator_type, &r->arena, out->partition_count);
    for (int32_t i = 0; i < out->partition_count; i++) {
        const struct image_partition *p = image_partition(topic, i);

        if (p->leader != r->net->node->id)
            continue;
        struct UndeleteOffsetsResponse_Coordinator *result = &out->coordinators.v[out->coordinators.n++];
        result->partition = i;
        coordinator_calls_add_at(calls, p, undeletion, result);
    }
    *undeletion =
        (struct offsets_undeletion){.deleted_id = in->deleted_topic_id,
                                    .topic_id = in->topic_id,
                                    .end_offsets = in->end_offsets.v,
                                    .n_end_offsets = in->end_offsets.n,
                                    .max_bytes = RECORD_BYTES / (size_t)max(out->coordinators.n, 1)};
    coordinator_calls_send(calls);
}
