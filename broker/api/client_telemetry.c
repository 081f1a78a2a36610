/* GetTelemetrySubscriptions and PushTelemetry (KIP-714). As in Kafka, they need no permission.
 *
 *   the connection's loop ──► the unpacker ──► the loop of telemetry.h ──► the connection's loop
 *                             matches the client,     applies Kafka's rules,
 *                             decodes its payload     stores the samples
 *
 * Without subscriptions, the unpacker is left out. */
#include "base/compression/unpacker.h"
#include "broker/api/handlers.h"
#include "broker/monitor/monitor.h"
#include "broker/services/telemetry/telemetry.h"
#include "proto/schema/GetTelemetrySubscriptions.h"
#include "proto/schema/PushTelemetry.h"

struct telemetry_call {
    struct unpack_job job;
    struct msg call;
    struct request *request;
    const struct node *node;
    const struct PushTelemetryRequest *in; /* NULL for GetTelemetrySubscriptions */
    struct client_software software;
    struct client_identity client;
    struct published *published; /* held while the unpacker has the job */
    struct arena arena;          /* has the job's results, and counts against the unpacker's limit */
    bool is_matched;
    struct subscription subscription;
    struct push push;
    enum err err;
};

static int32_t payload_bytes_max(const struct node *node)
{
    return (int32_t)config_int(node->config, C_telemetry_max_bytes);
}

static void write_subscription(const struct telemetry_call *c, struct GetTelemetrySubscriptionsResponse *out)
{
    static const int8_t codecs[] = {CODEC_ZSTD, CODEC_LZ4, CODEC_GZIP, CODEC_SNAPPY}; /* the best first */
    const struct prefixes *metrics = &c->subscription.metrics;
    struct arena *a = &c->request->arena;

    out->error_code = err_wire(c->err);
    if (c->err)
        return;
    out->client_instance_id = c->client.instance;
    out->subscription_id = c->subscription.id;
    out->accepted_compression_types.v = (int8_t *)arena_copy(a, slice_of(codecs, sizeof(codecs))).p;
    out->accepted_compression_types.n = sizeof(codecs);
    out->push_interval_ms = c->subscription.interval_ms;
    out->telemetry_max_bytes = payload_bytes_max(c->node);
    out->delta_temporality = true;
    out->requested_metrics.v = arena_array(a, struct slice, metrics->n);
    out->requested_metrics.n = metrics->n;
    for (int i = 0; i < metrics->n; i++)
        out->requested_metrics.v[i] = arena_copy(a, metrics->v[i]);
}

static void respond(struct msg *call)
{
    struct telemetry_call *c = container_of(call, struct telemetry_call, call);
    struct request *r = c->request;

    if (c->in)
        ((struct PushTelemetryResponse *)r->out)->error_code = err_wire(c->err);
    else
        write_subscription(c, r->out);
    unpacker_count_results(c->node->unpacker, -(int64_t)arena_size(&c->arena));
    arena_drop(&c->arena);
    request_resume_connection(r, c->job.took_ns);
    request_respond(r);
}

/* Applies Kafka's rules, on the loop of telemetry.h. The rules get the time of the request's arrival, because
 * a wait for the unpacker must not make the client's next request seem early. */
static void decide(struct msg *call)
{
    struct telemetry_call *c = container_of(call, struct telemetry_call, call);
    const int64_t now = c->request->received_at / NS_PER_MS;

    if (c->in)
        c->err = telemetry_push(c->node->telemetry, &c->client, &c->subscription, &c->push, now);
    else
        c->err = telemetry_subscribe(c->node->telemetry, &c->client, &c->subscription, now);
    loop_return(call);
}

/* Checks a PushTelemetry request, and decodes its payload. `codecs` is needed only if the subscription
 * requests metrics. */
static enum err read_push(struct telemetry_call *c, struct codec_cache *codecs)
{
    const struct payload payload = {.bytes = c->in->metrics,
                                    .codec = (enum codec)c->in->compression_type,
                                    .bytes_max = (size_t)payload_bytes_max(c->node),
                                    .requested = c->subscription.metrics};

    if (c->in->subscription_id != c->subscription.id)
        return E_UNKNOWN_SUBSCRIPTION_ID;
    if (c->in->compression_type < CODEC_NONE || c->in->compression_type > CODEC_ZSTD)
        return E_UNSUPPORTED_COMPRESSION_TYPE;
    if (payload.bytes.len > payload.bytes_max)
        return E_TELEMETRY_TOO_LARGE;
    if (payload.bytes.len == 0 || payload.requested.n == 0)
        return E_OK;
    return payload_decode(&payload, codecs, &c->arena, &c->push.samples);
}

static void match_and_decode(struct unpack_job *job, struct codec_cache *codecs)
{
    struct telemetry_call *c = container_of(job, struct telemetry_call, job);

    c->subscription = subscription_match(c->published->image, c->published->config, &c->client, &c->arena);
    c->is_matched = true;
    if (c->in)
        c->push.err = read_push(c, codecs);
    unpacker_count_results(c->node->unpacker, (int64_t)arena_size(&c->arena));
}

static void on_connection_closed(struct request *r)
{
    struct telemetry_call *c = r->state;

    pool_cancel(&c->job.pooled);
}

static void on_decoded(struct msg *call)
{
    struct telemetry_call *c = container_of(call, struct telemetry_call, job.pooled.call);
    struct net_loop *net = c->request->net;

    slot_release(&net->slot, c->published);
    c->request->on_close = NULL;
    if (!c->is_matched) /* the job was canceled */
        respond(&c->call);
    else
        loop_call(net->loop, monitor_loop(c->node->monitor), &c->call, decide, respond);
}

/* Begins either request; `in` is NULL for GetTelemetrySubscriptions. The connection isn't read until the
 * response. */
static void begin_call(struct request *r, struct uuid instance, const struct PushTelemetryRequest *in)
{
    struct telemetry_call *c = arena_alloc(&r->arena, sizeof(*c));
    const struct node *node = r->net->node;

    *c = (struct telemetry_call){.request = r,
                                 .node = node,
                                 .in = in,
                                 .software = request_software(r),
                                 .push.terminating = in && in->terminating};
    c->client = (struct client_identity){.instance = instance,
                                         .user = r->principal->name,
                                         .client_id = r->client_id,
                                         .software_name = SLICE(c->software.name),
                                         .software_version = SLICE(c->software.version),
                                         .source = *r->peer};
    arena_init(&c->arena, node->heap, SIZE_MAX);
    request_pause_connection(r);
    if (monitor_http_port(node->monitor) && subscriptions_exist(r->net->image)) {
        c->published = slot_hold(&r->net->slot);
        r->state = c;
        r->on_close = on_connection_closed;
        c->job.user = request_user_hash(r);
        unpacker_call(r->net->loop, node->unpacker, &c->job, match_and_decode, on_decoded);
        return;
    }
    c->subscription = subscription_none(instance);
    if (in)
        c->push.err = read_push(c, NULL);
    loop_call(r->net->loop, monitor_loop(node->monitor), &c->call, decide, respond);
}

void get_telemetry_subscriptions(struct request *r)
{
    const struct GetTelemetrySubscriptionsRequest *in = r->in;
    struct uuid instance = in->client_instance_id;

    if (uuid_is_zero(instance))
        io_random(r->net->node->io, &instance, sizeof(instance));
    begin_call(r, instance, NULL);
}

void push_telemetry(struct request *r)
{
    const struct PushTelemetryRequest *in = r->in;
    struct PushTelemetryResponse *out = r->out;
    const struct uuid reserved = {.b[15] = 1};

    if (uuid_is_zero(in->client_instance_id) || uuid_eq(in->client_instance_id, reserved)) {
        out->error_code = err_wire(E_INVALID_REQUEST);
        request_respond(r);
        return;
    }
    begin_call(r, in->client_instance_id, in);
}
