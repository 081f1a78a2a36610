/* DescribeQuorum: the voters, the leader, and the progress of each replica.
 *
 * Only the leader knows the progress. So brokers forward the request to it, and it responds after a majority
 * has confirmed that it still leads. On the controller listener, a node that isn't the leader returns
 * NOT_LEADER_OR_FOLLOWER, as in Kafka. The observers in the response are those that fetch from the leader. */
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/control/controller/control.h"
#include "broker/control/voters/metadata_fetch_server.h"
#include "broker/peer/dial.h"
#include "metadata/topic_name.h"
#include "proto/schema/DescribeQuorum.h"
#include "proto/uuid.h"

enum { OBSERVER_GONE_MS = 300000 }; /* as in Kafka: an observer that was silent for this long is omitted */

struct describe {
    struct DescribeQuorumRequest in; /* a copy, by which decide_describe_quorum() finds this struct */
    struct control_call call;
};

static bool is_metadata_request(const struct DescribeQuorumRequest *in)
{
    if (in->topics.n != 1 || !slice_eq(in->topics.v[0].topic_name, SLICE(METADATA_TOPIC)))
        return false;
    return in->topics.v[0].partitions.n == 1 && in->topics.v[0].partitions.v[0].partition_index == 0;
}

/* Reports all requested partitions as unknown: only the metadata partition has a quorum. */
static void respond_unknown(struct arena *a, const struct DescribeQuorumRequest *in,
                            struct DescribeQuorumResponse *out)
{
    PROTO_ARRAY_NEW(a, DescribeQuorumResponse_TopicData, out->topics, in->topics.n);
    for (int i = 0; i < in->topics.n; i++) {
        struct DescribeQuorumResponse_TopicData *t = &out->topics.v[i];

        t->topic_name = in->topics.v[i].topic_name;
        PROTO_ARRAY_NEW(a, DescribeQuorumResponse_PartitionData, t->partitions, in->topics.v[i].partitions.n);
        for (int k = 0; k < t->partitions.n; k++) {
            t->partitions.v[k].partition_index = in->topics.v[i].partitions.v[k].partition_index;
            t->partitions.v[k].error_code = err_wire(E_UNKNOWN_TOPIC_OR_PARTITION);
            t->partitions.v[k].error_message =
                SLICE("The quorum has only partition 0 of __cluster_metadata.");
        }
    }
}

static void add_voters(const struct quorum_view *v, struct ctl_out *o,
                       struct DescribeQuorumResponse_PartitionData *p)
{
    PROTO_ARRAY_NEW(o->arena, DescribeQuorumResponse_ReplicaState, p->current_voters, v->n_voters);
    for (int i = 0; i < v->n_voters; i++) {
        bool self = v->voters[i] == v->leader;

        p->current_voters.v[i] = (struct DescribeQuorumResponse_ReplicaState){
            .replica_id = v->voters[i],
            .replica_directory_id = o->version >= 2 ? v->progress[i].directory_id : (struct uuid){{0}},
            .log_end_offset = self ? v->end : v->progress[i].end,
            .last_fetch_timestamp = self ? o->now_ms : v->progress[i].heard_ms,
            .last_caught_up_timestamp = self ? o->now_ms : v->progress[i].caught_up_ms};
    }
}

static bool is_voter(const struct quorum_view *v, const struct known_observer *x)
{
    const int at = quorum_view_voter(v, x->replica);

    return at >= 0 && uuid_eq(v->progress[at].directory_id, x->directory);
}

/* Adds the non-voters that recently fetched from this node. Observers that fetch from another voter are not
 * listed. */
static void add_observers(const struct observers *f, const struct quorum_view *v, struct ctl_out *o,
                          struct DescribeQuorumResponse_PartitionData *p)
{
    int n = observers_count(f);

    PROTO_ARRAY_NEW(o->arena, DescribeQuorumResponse_ReplicaState, p->observers, n);
    p->observers.n = 0;
    for (int i = 0; i < n; i++) {
        const struct known_observer *x = observers_at(f, i);

        if (o->now_ms - x->fetched_ms > OBSERVER_GONE_MS || is_voter(v, x))
            continue;
        p->observers.v[p->observers.n++] = (struct DescribeQuorumResponse_ReplicaState){
            .replica_id = x->replica,
            .replica_directory_id = o->version >= 2 ? x->directory : (struct uuid){{0}},
            .log_end_offset = x->end,
            .last_fetch_timestamp = x->fetched_ms,
            .last_caught_up_timestamp = x->caught_up_ms};
    }
}

/* Returns this node's endpoint according to its settings. That is needed until the node has registered. */
static struct config_voter own_endpoint(const struct node *node)
{
    int n;
    const struct config_listener *all = config_listeners(node->config, &n);
    struct config_voter v = {.id = node->id, .host = "localhost"};

    for (int i = 0; i < n; i++) {
        if (!all[i].controller)
            continue;
        v.port = all[i].port;
        v.host = config_advertised_host(node->config, &all[i]);
    }
    return v;
}

/* Returns false if the controller hasn't registered. */
static bool add_registered_endpoints(const struct image *tip, int32_t id, struct arena *a,
                                     struct DescribeQuorumResponse_Node *to)
{
    const struct image_controller *c = image_controller(tip, id);

    if (!c)
        return false;
    PROTO_ARRAY_NEW(a, DescribeQuorumResponse_Listener, to->listeners, c->reg.n_endpoints);
    for (int i = 0; i < c->reg.n_endpoints; i++) {
        const struct endpoint *e = &c->reg.endpoints[i];

        to->listeners.v[i] = (struct DescribeQuorumResponse_Listener){
            .name = arena_copy(a, e->name), .host = arena_copy(a, e->host), .port = e->port};
    }
    return true;
}

static void add_endpoint(const struct node *node, const struct config_voter *at, struct arena *a,
                         struct DescribeQuorumResponse_Node *to)
{
    PROTO_ARRAY_NEW(a, DescribeQuorumResponse_Listener, to->listeners, 1);
    to->listeners.v[0].name = SLICE(config_controller_listener(node->config));
    to->listeners.v[0].host = arena_copy(a, SLICE(at->host));
    to->listeners.v[0].port = at->port;
}

/* Adds the voters' endpoints: from controller.quorum.voters, or else from their registrations. With cluster.nodes the registration comes first, because that list may name a voter's former or future machine. */
static void add_nodes(const struct image *tip, const struct node *node, const struct quorum_view *v,
                      struct ctl_out *o, struct DescribeQuorumResponse *out)
{
    const struct config_voter own = own_endpoint(node);

    PROTO_ARRAY_NEW(o->arena, DescribeQuorumResponse_Node, out->nodes, v->n_voters);
    out->nodes.n = 0;
    for (int i = 0; i < v->n_voters; i++) {
        struct DescribeQuorumResponse_Node *to = &out->nodes.v[out->nodes.n++];
        const struct config_voter *at = dial_find_listed_voter(node, v->voters[i]);

        to->node_id = v->voters[i];
        if (dial_voters_may_move(node->config) && add_registered_endpoints(tip, to->node_id, o->arena, to))
            continue;
        if (at)
            add_endpoint(node, at, o->arena, to);
        else if (!add_registered_endpoints(tip, to->node_id, o->arena, to) && to->node_id == node->id)
            add_endpoint(node, &own, o->arena, to);
    }
}

/* Runs on the active controller, and writes no records. `in` is the copy of the request in struct
 * describe. */
static void decide_describe_quorum(const struct image *tip, const void *in, void *response, struct ctl_out *o)
{
    const struct describe *d = container_of(in, const struct describe, in);
    const struct quorum_view v = control_quorum_view(d->call.node->control);
    struct DescribeQuorumResponse *out = response;

    if (!is_metadata_request(in)) {
        respond_unknown(o->arena, in, out);
        return;
    }
    PROTO_ARRAY_NEW(o->arena, DescribeQuorumResponse_TopicData, out->topics, 1);
    out->topics.v[0].topic_name = SLICE(METADATA_TOPIC);
    PROTO_ARRAY_NEW(o->arena, DescribeQuorumResponse_PartitionData, out->topics.v[0].partitions, 1);
    struct DescribeQuorumResponse_PartitionData *p = &out->topics.v[0].partitions.v[0];

    p->leader_id = v.leader;
    p->leader_epoch = v.epoch;
    p->high_watermark = v.committed;
    add_voters(&v, o, p);
    add_observers(control_observers(d->call.node->control), &v, o, p);
    if (o->version >= 2)
        add_nodes(tip, d->call.node, &v, o, out);
}

static void on_quorum_described(struct control_call *call)
{
    struct request *r = call->arg;
    struct DescribeQuorumResponse *out = r->out;

    if (call->err) {
        enum err err = call->err == E_NOT_CONTROLLER ? E_NOT_LEADER_OR_FOLLOWER : call->err;

        out->error_code = err_wire(err);
    }
    request_respond(r);
}

void describe_quorum(struct request *r)
{
    struct DescribeQuorumResponse *out = r->out;

    if (!authorize(r, OP_DESCRIBE, RES_CLUSTER, CLUSTER_NAME)) {
        out->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
        request_respond(r);
        return;
    }
    struct describe *d = arena_alloc(&r->arena, sizeof(*d));

    d->in = *(const struct DescribeQuorumRequest *)r->in;
    d->call = control_call_for_request(r, decide_describe_quorum, &d->in, on_quorum_described, r);
    control_start_call(&d->call);
}
