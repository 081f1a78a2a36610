/* The handler of ReadReplica. With this request, another broker repairs or verifies its replica, or `weir
 * restore` checks a log. A LeaderEpoch of -1 accepts any epoch. repair/replica_server.h describes the
 * response. */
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

/* Returns true if the topic is being restored and the client may restore topics. A client that may fill a
 * topic may also read what the topic has so far. */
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
    const bool is_offset_valid = in->offset >= 0 && in->offset < INT64_MAX;
    enum err err = E_OK;

    if (!is_check_of_restore(r, topic) && !authorize(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME))
        err = E_CLUSTER_AUTHORIZATION_FAILED;
    else if (!is_offset_valid || in->max_bytes < 0 || in->leader_epoch < -1)
        err = E_INVALID_REQUEST;
    else if (!topic)
        err = E_UNKNOWN_TOPIC_ID;
    else if (in->partition < 0 || !image_partition(topic, in->partition))
        err = E_UNKNOWN_TOPIC_OR_PARTITION;
    if (err) {
        out->error_code = err_wire(err);
        request_respond(r);
        return;
    }
    request_exempt_from_quota(r);
    struct served_read *read = arena_alloc(&r->arena, sizeof(*read));
    struct scatter *s = scatter_new(r, NULL, replica_serve_read, respond);

    *read = (struct served_read){.item.id.index = in->partition, .in = in, .out = out};
    s->state = read;
    s->must_finish = true;
    scatter_set_destination(r, &read->item, topic);
    scatter_add(s, &read->item);
    scatter_send(s);
}
