#include "broker/peer/channel.h"
#include "base/call.h"
#include "base/check.h"
#include "base/reason.h"
#include "base/trace.h"
#include "base/version.h"
#include "broker/request/request.h"

enum {
    /* A failure of TLS or of a login is logged only if it recurs for this long, because a node that stops
     * during a handshake looks like one without TLS. */
    UNTRUSTED_LASTS_MS = 1000,
    UNTRUSTED_LOG_MS = 5000,  /* the least time between two lines of a node, whose channels all keep trying */
    UNTRUSTED_OVER_MS = 15000 /* after so long without a failure, the trouble is over */
};

struct channel {
    struct channel_options o;
    struct heap *heap;
    char client_id[48];
    struct msg stop;
    struct msg *stopped; /* the call of channel_stop() */
    /* Only the loop of the connections uses the remaining fields. */
    struct client *client; /* NULL before the first call */
    struct list link;      /* in serving_loop.broker_channels, or in no list */
    int n_calls;
    int64_t untrusted_since, untrusted_until; /* the current run of failures of TLS or of logins */
};

/* Returns true if the caller's loop also has the connections, so that a call needn't change loops. */
static bool is_home_net(const struct channel *ch)
{
    return ch->o.home == ch->o.net->loop;
}

/* ---- on the loop of the connections ---- */

/* Creates the channel's Kafka client, at the channel's first call. */
static void client_open(struct channel *ch)
{
    struct net_loop *net = ch->o.net;
    const struct node *node = net->node;
    struct client_options o = {
        .io = node->io,
        .net = net->loop,
        .dialing = &net->dialing,
        .client_id = ch->client_id,
        .software_version = WEIR_VERSION_TEXT,
        .security = ch->o.to == DIAL_BROKERS ? node->to_brokers : node->to_controllers,
        .timeout_ns = ch->o.timeout_ms * NS_PER_MS,
        .setup_ns = config_int(node->config, C_socket_connection_setup_timeout_ms) * NS_PER_MS,
        .setup_max_ns = config_int(node->config, C_socket_connection_setup_timeout_max_ms) * NS_PER_MS,
        .cluster_id = node->cluster_id,
        .seen = node->seen_addresses,
        .ready = ch->o.ready,
        .ready_arg = ch->o.ready_arg,
        .ended = ch->o.ended,
        .ended_arg = ch->o.ended_arg};

    /* A call to this broker itself needs no socket, and goes straight to a loop that runs request handlers.
     * The monitor's loop runs none, so it uses the first serving loop. */
    if (ch->o.to == DIAL_BROKERS && (net->net || node->serving)) {
        struct net_loop *server = net->net ? net : node->serving->v[0]->net;

        o.local = (struct local_server){
            .node = node->id, .loop = server->loop, .run = request_run_local, .server = server};
    }
    const enum err err = client_new(&o, &ch->client);

    ASSERT(!err); /* only a bootstrap list can be invalid, and there is none */
    if (ch->o.to == DIAL_BROKERS && net->serving)
        list_add(&net->serving->broker_channels, &ch->link);
}

/* Tells the client where the target is. An open connection stays in use, even if the metadata no longer has
 * the node's address. */
static enum err route_find(struct channel *ch, struct target to, struct client_route *out)
{
    struct slice host;
    uint16_t port;

    *out = client_node(to.node);
    if (to.address) {
        if (!client_parse_address(SLICE(to.address), &host, &port))
            return E_INVALID_REQUEST;
        if (to.node < 0)
            *out = client_address(host, port);
    } else if (client_has_connection(ch->client, to.node)) {
        return E_OK;
    } else if (!dial_find_address(ch->o.net, ch->o.to, to.node, &host, &port)) {
        return E_BROKER_NOT_AVAILABLE;
    }
    client_set_address(ch->client, to.node, host, port);
    return E_OK;
}

static void call_deliver(struct msg *msg)
{
    struct node_call *call = container_of(msg, struct node_call, msg);

    call->done(call);
}

static const char *advice_for_untrusted(const struct node *node, enum connect_problem problem)
{
    if (config_bool(node->config, C_secure) && problem != CONNECT_WRONG_HOST)
        return "With secure=true, all nodes need that setting and the same authority.pem";
    switch (problem) {
    case CONNECT_UNTRUSTED:
        return "This node's ssl.truststore.location must have the authority of that node's certificate";
    case CONNECT_WRONG_HOST:
        return "That node's certificate must have the host name under which this node calls it";
    case CONNECT_TLS_FAILED:
        return "Check this node's certificate, and that the other node trusts it; that node's log may say "
               "more";
    case CONNECT_WRONG_MECHANISM:
    case CONNECT_LOGIN_FAILED:
        return "Check this node's sasl.* settings for that listener; the other node's log may say more";
    default:
        return "Compare the port, and listener.security.protocol.map on both nodes";
    }
}

/* Logs why another node was reached, but TLS or the login has failed. The callers only retry, and to them the
 * node looks as if it were down. */
static void log_untrusted(struct channel *ch, const struct connect_error *e)
{
    struct node *node = ch->o.net->node;
    const int64_t now = loop_now(ch->o.net->loop);
    int64_t last = node->untrusted_at;

    if (now >= ch->untrusted_until)
        ch->untrusted_since = now;
    ch->untrusted_until = now + UNTRUSTED_OVER_MS * NS_PER_MS;

    const bool has_lasted = now - ch->untrusted_since >= UNTRUSTED_LASTS_MS * NS_PER_MS;
    const bool is_due = last == 0 || now - last >= UNTRUSTED_LOG_MS * NS_PER_MS;

    if (has_lasted && is_due && atomic_compare_exchange_strong(&node->untrusted_at, &last, now))
        TRACE(node->io, peer_untrusted, ch->o.to == DIAL_BROKERS ? "broker" : "controller", e->address,
              e->detail[0] ? e->detail : "it uses another protocol", advice_for_untrusted(node, e->problem));
}

bool channels_are_untrusted(const struct node *node, int64_t now)
{
    const int64_t last = node->untrusted_at;

    return last != 0 && now - last < UNTRUSTED_OVER_MS * NS_PER_MS;
}

/* Hands the response to the caller's loop. A transient channel closes its connections when its last call has
 * ended. */
static void on_client_call_done(struct client_call *sent)
{
    struct node_call *call = container_of(sent, struct node_call, client_call);
    struct channel *ch = call->channel;

    call->err = sent->err;
    call->out = sent->out;
    call->version = sent->version;
    if (sent->connect_error && connect_problem_is_lasting(sent->connect_error->problem))
        log_untrusted(ch, sent->connect_error);
    if (call->inspect)
        call->inspect(call);
    if (--ch->n_calls == 0 && ch->o.transient)
        client_disconnect_all(ch->client);
    if (is_home_net(ch))
        call->done(call);
    else
        loop_return(&call->msg);
}

static void call_send(struct msg *msg)
{
    struct node_call *call = container_of(msg, struct node_call, msg);
    struct client_call *sent = &call->client_call;
    struct channel *ch = call->channel;
    struct client_route route;

    if (!ch->client)
        client_open(ch);
    call->out = NULL;
    call->err = route_find(ch, call->to, &route);
    if (!call->err && call->prepare)
        call->err = call->prepare(call);
    if (call->err) {
        loop_return(msg); /* also on the home loop, so that `done` doesn't run inside channel_send() */
        return;
    }
    client_call_init(sent, call->api_key, route, call->in, call->arena);
    sent->version_min = max(sent->version_min, call->version_min);
    sent->timeout_ns = call->timeout_ms * NS_PER_MS;
    sent->is_patient = call->is_patient;
    sent->response_more = call->response_more;
    sent->records_max = call->records_max;
    sent->only_to_weir = call->only_to_weir;
    sent->as_user = call->as_user;
    sent->as_broker = call->as_broker;
    sent->buffer = call->buffer;
    sent->done = on_client_call_done;
    ch->n_calls++;
    client_send_portions(ch->client, sent);
}

struct cancel {
    struct msg msg;
    struct channel *channel;
    int32_t node;
};

static void disconnect_node(struct msg *msg)
{
    struct cancel *c = container_of(msg, struct cancel, msg);

    if (c->channel->client)
        client_disconnect(c->channel->client, c->node);
    heap_free(c->channel->heap, c);
}

void channels_disconnect_broker(struct serving_loop *loop, int32_t broker)
{
    list_each (it, &loop->broker_channels)
        client_disconnect(container_of(it, struct channel, link)->client, broker);
}

static void on_client_closed(void *arg)
{
    loop_return(arg);
}

static void stop_on_net_loop(struct msg *call)
{
    struct channel *ch = container_of(call, struct channel, stop);

    list_remove(&ch->link);
    if (ch->client)
        client_close(ch->client, on_client_closed, call);
    else
        loop_return(call);
}

const struct ApiVersionsResponse *node_call_versions(const struct node_call *call)
{
    return client_call_versions(&call->client_call);
}

void node_call_disconnect(const struct node_call *call)
{
    client_call_disconnect(&call->client_call);
}

const char *node_call_error_text(const struct node_call *call)
{
    return client_error_text(call->channel->client);
}

/* ---- on the home loop ---- */

struct channel *channel_new(const struct channel_options *options, const char *format, ...)
{
    struct heap *heap = options->net->node->heap;
    struct channel *ch = heap_alloc(heap, sizeof(*ch));

    ch->o = *options;
    ch->heap = heap;
    list_init(&ch->link);
    FORMAT_ARGUMENTS(ch->client_id, format);
    return ch;
}

struct channel *channel_to_brokers(struct net_loop *net, const char *purpose)
{
    const struct channel_options o = {.home = net->loop,
                                      .net = net,
                                      .to = DIAL_BROKERS,
                                      .timeout_ms = config_int(net->node->config, C_request_timeout_ms)};

    return channel_new(&o, "broker-%d-%s-%d", net->node->id, purpose, net->index);
}

void channel_send(struct channel *ch, struct node_call *call)
{
    ASSERT(!ch->stopped && call->done);
    call->channel = ch;
    if (is_home_net(ch))
        call_send(call_begin(ch->o.home, &call->msg, call_deliver));
    else
        loop_call(ch->o.home, ch->o.net->loop, &call->msg, call_send, call_deliver);
}

void channel_cancel(struct channel *ch, int32_t node)
{
    struct cancel *c = heap_alloc(ch->heap, sizeof(*c));

    ASSERT(!ch->stopped);
    *c = (struct cancel){.channel = ch, .node = node};
    loop_post(ch->o.net->loop, &c->msg, disconnect_node);
}

uint64_t channel_bytes_received(const struct channel *ch, int32_t node)
{
    ASSERT(is_home_net(ch));
    return ch->client ? client_bytes_received(ch->client, node) : 0;
}

/* Runs after the last `done`, because the loop of the connections has returned all calls before this one. */
static void channel_free(struct msg *call)
{
    struct channel *ch = container_of(call, struct channel, stop);
    struct msg *stopped = ch->stopped;

    heap_free(ch->heap, ch);
    loop_return(stopped);
}

void channel_stop(struct channel *ch, struct msg *call)
{
    if (!ch) {
        loop_return(call);
        return;
    }
    ASSERT(!ch->stopped);
    ch->stopped = call;
    loop_call(ch->o.home, ch->o.net->loop, &ch->stop, stop_on_net_loop, channel_free);
}
