/* Handles observers' Fetch requests for the metadata log, on the controller listener. Every voter serves
 * them, not only the leader: it sends the records that it knows to be committed, and names the leader.
 * Fetches that wait for new records are in voters/metadata_fetch_server.h. */
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/control/controller/control.h"
#include "broker/control/voters/metadata_fetch_server.h"
#include "broker/control/voters/raft_transport.h"
#include "broker/peer/dial.h"
#include "proto/schema/Fetch.h"
#include "quorum/metadata_messages.h"

enum { VERSION_MIN = 12 }; /* the first whose response can name the leader, a snapshot or a diverging epoch */

struct metadata_fetch {
    struct observer_fetch fetch;
    struct request *r;
    const struct FetchRequest_FetchPartition *requested;
    struct FetchResponse_PartitionData *out;
};

static bool is_metadata_topic(const struct request *r, const struct FetchRequest_FetchTopic *t)
{
    const struct uuid id = METADATA_TOPIC_ID;

    return r->version >= 13 ? uuid_eq(t->topic_id, id) : slice_eq(t->topic, SLICE(METADATA_TOPIC));
}

static enum err request_check(const struct request *r)
{
    const struct FetchRequest *in = r->in;

    if (!authorize(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME))
        return E_CLUSTER_AUTHORIZATION_FAILED;
    if (in->cluster_id.p && !slice_eq(in->cluster_id, SLICE(r->net->node->cluster_id)))
        return E_INCONSISTENT_CLUSTER_ID;
    return in->topics.n == 1 && in->topics.v[0].partitions.n == 1 ? E_OK : E_INVALID_REQUEST;
}

static enum err partition_check(const struct request *r, const struct FetchRequest_FetchTopic *t)
{
    if (t->partitions.v[0].fetch_offset < 0)
        return E_OFFSET_OUT_OF_RANGE;
    if (!is_metadata_topic(r, t) || t->partitions.v[0].partition != 0)
        return r->version >= 13 ? E_UNKNOWN_TOPIC_ID : E_UNKNOWN_TOPIC_OR_PARTITION;
    return r->version < VERSION_MIN ? E_UNSUPPORTED_VERSION : E_OK;
}

static bool find_leader_address(const struct metadata_fetch *f, struct slice *host, uint16_t *port)
{
    struct net_loop *net = f->r->net;
    const struct raft_transport *transport = control_transport(net->node->control);
    int32_t leader = f->fetch.leader;

    if (leader < 0 || !transport)
        return false;
    /* Only the cluster's loop may use the transport. The transport lacks this node's own address, which only
     * a Kafka broker needs. Such a broker is recognized by sending a leader epoch. */
    const bool needs_own_address = leader == net->node->id && f->fetch.leader_epoch >= 0;

    if (net->index != CLUSTER_LOOP || needs_own_address)
        return dial_find_address(net, DIAL_CONTROLLERS, leader, host, port);
    return raft_transport_find_address(transport, leader, host, port);
}

/* Names the leader and its address in the response. A Kafka broker stops if it learns of a leader without an
 * address. And it never goes back to an older epoch, so it must not learn the epoch of a failed election. In
 * both cases such a broker is only told to ask again. */
static void name_leader(struct metadata_fetch *f)
{
    struct observer_fetch *x = &f->fetch;
    struct FetchResponse *out = f->r->out;
    struct slice host = {0};
    uint16_t port = 0;
    bool has_address = find_leader_address(f, &host, &port);

    if (!has_address && x->leader_epoch >= 0) {
        x->err = E_NOT_LEADER_OR_FOLLOWER;
        return;
    }
    f->out->current_leader.leader_id = x->leader;
    f->out->current_leader.leader_epoch = x->epoch;
    if (!has_address || f->r->version < 16)
        return;
    PROTO_ARRAY_NEW(&f->r->arena, FetchResponse_NodeEndpoint, out->node_endpoints, 1);
    out->node_endpoints.v[0].node_id = x->leader;
    out->node_endpoints.v[0].host = arena_copy(&f->r->arena, host);
    out->node_endpoints.v[0].port = port;
}

/* Responds with one of three results: the snapshot that the observer must load because the log begins later,
 * the point at which the observer's log diverges, or records. */
static void on_fetched(struct observer_fetch *x)
{
    struct metadata_fetch *f = container_of(x, struct metadata_fetch, fetch);
    struct FetchResponse_PartitionData *out = f->out;
    struct quorum_read *read = &x->read;

    request_enter_phase(f->r, TIME_LOCAL);
    name_leader(f);
    out->error_code = err_wire(x->err);
    if (!x->err) {
        out->high_watermark = out->last_stable_offset = read->committed;
        out->log_start_offset = read->log_start;
    }
    if (!x->err && x->begins_later) {
        out->snapshot_id.end_offset = read->newest.offset;
        out->snapshot_id.epoch = read->newest.epoch;
    } else if (!x->err && read->diverges) {
        out->diverging_epoch.epoch = read->ours_epoch;
        out->diverging_epoch.end_offset = read->ours_end;
    } else if (!x->err && read->batches.len > 0) {
        out->records = arena_copy(&f->r->arena, bytes_slice(&read->batches));
    }
    bytes_drop(&read->batches);
    request_respond(f->r);
}

static void start_observer_fetch(struct metadata_fetch *f)
{
    const struct FetchRequest *in = f->r->in;
    const int32_t requested_bytes = min(f->requested->partition_max_bytes, in->max_bytes);

    f->fetch = (struct observer_fetch){
        .observers = control_observers(f->r->net->node->control),
        .replica = f->r->version >= 15 ? in->replica_state.replica_id : in->replica_id,
        .directory = f->requested->replica_directory_id,
        .offset = f->requested->fetch_offset,
        .last_epoch = f->requested->last_fetched_epoch,
        .leader_epoch = f->requested->current_leader_epoch,
        .wait_ms = in->max_wait_ms,
        .max_bytes = min((size_t)max(requested_bytes, 1), (size_t)METADATA_FETCH_BYTES),
        .done = on_fetched,
    };
    request_enter_phase(f->r, TIME_IDLE);
    observers_fetch(f->r->net->loop, &f->fetch);
}

void fetch_metadata(struct request *r)
{
    const struct FetchRequest *in = r->in;
    struct FetchResponse *out = r->out;
    struct metadata_fetch *f = arena_alloc(&r->arena, sizeof(*f));
    enum err err = request_check(r);

    r->fetch_origin = FETCH_OF_METADATA;
    out->error_code = err_wire(err);
    if (err) {
        request_respond(r);
        return;
    }
    f->r = r;
    f->requested = &in->topics.v[0].partitions.v[0];
    PROTO_ARRAY_NEW(&r->arena, FetchResponse_FetchableTopicResponse, out->responses, 1);
    out->responses.v[0].topic = in->topics.v[0].topic;
    out->responses.v[0].topic_id = in->topics.v[0].topic_id;
    PROTO_ARRAY_NEW(&r->arena, FetchResponse_PartitionData, out->responses.v[0].partitions, 1);
    f->out = &out->responses.v[0].partitions.v[0];
    f->out->partition_index = f->requested->partition;
    f->out->high_watermark = -1;
    f->out->records = slice_of("", 0);
    f->out->error_code = err_wire(partition_check(r, &in->topics.v[0]));
    if (f->out->error_code)
        request_respond(r);
    else
        start_observer_fetch(f);
}
