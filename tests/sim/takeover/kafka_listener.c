/* A Kafka controller answers ApiVersions, Fetch and FetchSnapshot. Any other request closes its connection, so brokers can't register.
 * A connection's memory is freed when the controller stops. */
#include "base/check.h"
#include "kafka.h"
#include "proto/bigend.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/FetchSnapshot.h"
#include "tests/sim/node/weir_node.h"
#include "tests/sim/tally.h"

enum { WEIR_API_KEY_MIN = 0x7000, SNAPSHOT_PIECE_BYTES = 4000 };
static const int64_t DELAY_NS = 40 * NS_PER_MS; /* at most, before each response; it replaces the long poll */

struct connection {
    struct sock sock;
    struct kafka_controller *c;
    struct arena arena;
    struct bytes received, response;
    uint8_t buffer[1024];
    struct timer timer;
    struct part part;
    struct out out;
    bool is_busy;
};

/* ---- responses ---- */

static void *handle_api_versions(struct arena *a)
{
    struct ApiVersionsResponse *out = proto_new(&ApiVersionsResponse_type, a, 1);

    out->api_keys.v = proto_new(&ApiVersionsResponse_ApiVersion_type, a, proto_apis_n);
    for (const struct proto_api *api = proto_apis; api < proto_apis + proto_apis_n; api++)
        if (api->key < WEIR_API_KEY_MIN && api->listeners & PROTO_ON_CONTROLLER)
            out->api_keys.v[out->api_keys.n++] = (struct ApiVersionsResponse_ApiVersion){
                .api_key = api->key, .min_version = api->version_min, .max_version = api->stable_max};
    PROTO_ARRAY_NEW(a, ApiVersionsResponse_SupportedFeatureKey, out->supported_features, 1);
    out->supported_features.v[0].name = SLICE("metadata.version");
    out->supported_features.v[0].min_version = 7;
    out->supported_features.v[0].max_version = 30;
    return out;
}

static int16_t leader_error(const struct kafka_controller *c, int32_t epoch)
{
    if (epoch != c->log.epoch)
        return err_wire(epoch < c->log.epoch ? E_FENCED_LEADER_EPOCH : E_UNKNOWN_LEADER_EPOCH);
    return err_wire(c->leads ? E_OK : E_NOT_LEADER_OR_FOLLOWER);
}

static void *handle_fetch(const struct kafka_controller *c, const struct FetchRequest *request,
                          struct arena *a)
{
    const struct FetchRequest_FetchPartition *in = request->topics.v[0].partitions.v;
    struct FetchResponse *response = proto_new(&FetchResponse_type, a, 1);
    struct FetchResponse_PartitionData *out;
    struct kafka_fetched f;
    struct bytes batches;

    PROTO_ARRAY_NEW(a, FetchResponse_FetchableTopicResponse, response->responses, 1);
    response->responses.v[0].topic_id = request->topics.v[0].topic_id;
    out = PROTO_ARRAY_NEW(a, FetchResponse_PartitionData, response->responses.v[0].partitions, 1);
    out->current_leader.leader_id = c->log.leader;
    out->current_leader.leader_epoch = c->log.epoch;
    out->high_watermark = -1;
    out->error_code = leader_error(c, in->current_leader_epoch);
    if (in->fetch_offset < 0 || in->last_fetched_epoch < 0 ||
        in->last_fetched_epoch > in->current_leader_epoch)
        out->error_code = err_wire(E_INVALID_REQUEST);
    if (out->error_code)
        return response;
    if (log_tree_prefix(c->log.last, c->high_watermark)->epoch == c->log.epoch)
        out->high_watermark = c->high_watermark;
    out->log_start_offset = c->log.start;
    f = kafka_fetch(c, in->fetch_offset, in->last_fetched_epoch);
    if (f.kind == FETCHED_SNAPSHOT) {
        out->snapshot_id.end_offset = f.last->end;
        out->snapshot_id.epoch = f.last->epoch;
    } else if (f.kind == FETCHED_DIVERGENCE) {
        out->diverging_epoch.end_offset = f.last->end;
        out->diverging_epoch.epoch = f.last->epoch;
    } else if (f.last->end > in->fetch_offset) {
        tally_add(TALLY_takeover_uncommitted_batches_to_the_broker, f.last->end > c->high_watermark);
        bytes_init(&batches, a->heap);
        kafka_copy_batches(f.last, in->fetch_offset, &batches);
        out->records = arena_copy(a, bytes_slice(&batches));
        bytes_drop(&batches);
    }
    return response;
}

static void *handle_fetch_snapshot(const struct kafka_controller *c,
                                   const struct FetchSnapshotRequest *request, struct arena *a)
{
    const struct FetchSnapshotRequest_PartitionSnapshot *in = request->topics.v[0].partitions.v;
    const char *path =
        log_tree_snapshot_path(a, METADATA_LOG, in->snapshot_id.end_offset, in->snapshot_id.epoch);
    struct slice file = log_tree_read_file(c->kafka->tree, a, c->id, path);
    struct FetchSnapshotResponse *response = proto_new(&FetchSnapshotResponse_type, a, 1);
    struct FetchSnapshotResponse_PartitionSnapshot *out;
    int64_t left = (int64_t)file.len - in->position;

    PROTO_ARRAY_NEW(a, FetchSnapshotResponse_TopicSnapshot, response->topics, 1);
    response->topics.v[0].name = request->topics.v[0].name;
    out = PROTO_ARRAY_NEW(a, FetchSnapshotResponse_PartitionSnapshot, response->topics.v[0].partitions, 1);
    out->current_leader.leader_id = c->log.leader;
    out->current_leader.leader_epoch = c->log.epoch;
    out->unaligned_records = SLICE("");
    out->error_code = leader_error(c, in->current_leader_epoch);
    if (!out->error_code && left <= 0)
        out->error_code = err_wire(file.p ? E_POSITION_OUT_OF_RANGE : E_SNAPSHOT_NOT_FOUND);
    if (out->error_code)
        return response;
    tally_add(TALLY_takeover_kafka_snapshots_to_the_broker, in->position == 0);
    out->snapshot_id.end_offset = in->snapshot_id.end_offset;
    out->snapshot_id.epoch = in->snapshot_id.epoch;
    out->size = (int64_t)file.len;
    out->position = in->position;
    out->unaligned_records = slice_of(file.p + in->position, (size_t)min(left, SNAPSHOT_PIECE_BYTES));
    return response;
}

static void *handle_request(const struct kafka_controller *c, const struct proto_request *r, struct arena *a)
{
    void *in = proto_new(r->api->request, a, 1);

    ASSERT(proto_request_body(r, a, in) == E_OK);
    if (r->key == API_ApiVersions)
        return handle_api_versions(a);
    if (r->key == API_Fetch)
        return handle_fetch(c, in, a);
    return r->key == API_FetchSnapshot ? handle_fetch_snapshot(c, in, a) : NULL;
}

/* ---- connections ---- */

static void schedule_response(struct connection *n)
{
    if (n->is_busy || n->received.len < 4 || n->received.len - 4 < get_be32(n->received.p))
        return;
    n->is_busy = true;
    timer_set(n->c->loop, &n->timer,
              loop_now(n->c->loop) + (int64_t)sim_below(n->c->kafka->s, (uint64_t)DELAY_NS));
}

static void on_sent(struct out *out, enum err err)
{
    struct connection *n = container_of(out, struct connection, out);

    n->is_busy = err != E_OK;
    schedule_response(n);
}

static void respond(struct timer *timer)
{
    struct connection *n = container_of(timer, struct connection, timer);
    struct slice frame = slice_of(n->received.p + 4, get_be32(n->received.p));
    struct proto_request r = {0};
    const void *out = proto_request_header(frame, &r) ? NULL : handle_request(n->c, &r, &n->arena);

    if (!out) {
        sock_close(&n->sock);
        return;
    }
    n->response.len = 0;
    ASSERT(proto_response_frame(r.api, r.version, r.correlation_id, out, &n->response, NULL) == E_OK);
    arena_reset(&n->arena);
    n->received.len -= 4 + frame.len;
    memmove(n->received.p, frame.p + frame.len, n->received.len);
    n->part = (struct part){.mem = bytes_slice(&n->response)};
    n->out = (struct out){.v = &n->part, .n = 1, .done = on_sent};
    sock_send(&n->sock, &n->out);
}

static void on_open(struct sock *sock)
{
}

static struct slice get_buffer(struct sock *sock)
{
    struct connection *n = container_of(sock, struct connection, sock);

    return slice_of(n->buffer, sizeof(n->buffer));
}

static void on_received(struct sock *sock, size_t len)
{
    struct connection *n = container_of(sock, struct connection, sock);

    bytes_add(&n->received, n->buffer, len);
    schedule_response(n);
}

static void on_closed(struct sock *sock, enum err why)
{
    timer_stop(&container_of(sock, struct connection, sock)->timer);
}

static void on_connection(struct listener *l, int ticket, const struct addr *peer)
{
    static const struct sock_ops ops = {on_open, get_buffer, on_received, on_closed};
    struct kafka_controller *c = container_of(l, struct kafka_controller, listener);
    struct heap *heap = io_heap(c->io);
    struct connection *n = heap_alloc(heap, sizeof(*n));

    n->c = c;
    n->timer.fire = respond;
    list_init(&n->timer.link);
    arena_init(&n->arena, heap, SIZE_MAX);
    bytes_init(&n->received, heap);
    bytes_init(&n->response, heap);
    sock_adopt(c->loop, &n->sock, &ops, ticket);
}

void kafka_listen(struct loop *loop, void *controller)
{
    struct kafka_controller *c = controller;
    struct addr at = sim_addr(c->id, WEIR_NODE_CONTROL_PORT);

    c->loop = loop;
    c->listener = (struct listener){.arrived = on_connection};
    ASSERT(sock_listen(loop, &c->listener, &at) == E_OK);
}
