/* ReadReplica: another broker repairs or verifies its replica, or `weir restore` checks a log, with
 * LeaderEpoch -1 for any. repair/replica_server.h describes the response. */
#include "broker/api/handlers.h"
#include "broker/data/replica/repair/replica_server.h"
#include "config/topic_config.h"
#include "proto/schema/ReadReplica.h"

static void respond(struct scatter *s)
{
    struct served_read *read = s->state;
    const struct log_range *range = &read->reader.range;

    read->out->error_code = err_wire(read->item.err);
    if (range->file)
        read->out->records = request_attach_range(
            s->request, &(struct part){.file = range->file, .at = range->at, .len = range->len});
    request_respond(s->request);
}

/* Whoever may fill a topic may also look at what it has so far. */
static bool is_check_of_restore(struct request *r, const struct image_topic *topic)
{
    return topic && topic_is_being_restored(r->net->config, r->net->image, topic->name) &&
           may(r, OP_ALTER, RES_CLUSTER, CLUSTER_NAME);
}

void read_replica(struct request *r)
{
    const struct ReadReplicaRequest *in = r->in;
    struct ReadReplicaResponse *out = r->out;
    const struct image_topic *topic = image_topic_by_id(r->net->image, in->topic_id);
    struct served_read *read;
    struct scatter *s;
    enum err err = E_OK;

    if (!is_check_of_restore(r, topic) && !authorize(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME))
        err = E_CLUSTER_AUTHORIZATION_FAILED;
    else if (in->offset < 0 || in->offset == INT64_MAX || in->max_bytes < 0 || in->leader_epoch < -1)
        err = E_INVALID_REQUEST;
    else if (!topic || in->partition < 0 || !image_partition(topic, in->partition))
        err = topic ? E_UNKNOWN_TOPIC_OR_PARTITION : E_UNKNOWN_TOPIC_ID;
    if (err) {
        out->error_code = err_wire(err);
        request_respond(r);
        return;
    }
    request_exempt_from_quota(r);
    read = arena_alloc(&r->arena, sizeof(*read));
    *read = (struct served_read){.item.id.index = in->partition, .in = in, .out = out};
    s = scatter_new(r, NULL, replica_serve_read, respond);
    s->state = read;
    s->must_finish = true;
    scatter_set_destination(r, &read->item, topic);
    scatter_add(s, &read->item);
    scatter_send(s);
}
