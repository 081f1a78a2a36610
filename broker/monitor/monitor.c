#include "broker/monitor/monitor.h"
#include "base/call.h"
#include "base/check.h"
#include "base/ip.h"
#include "base/text.h"
#include "broker/controller/control.h"
#include "broker/monitor/collect.h"
#include "broker/monitor/exposition.h"
#include "broker/monitor/group_lag.h"
#include "broker/monitor/http.h"
#include "broker/monitor/page.h"
#include "broker/monitor/status.h"
#include "broker/net/request.h"
#include <proto_gen.h>
#include <strings.h>

#define TEXT_PLAIN   "text/plain; charset=utf-8"
#define TEXT_JSON    "application/json; charset=utf-8"
#define TEXT_METRICS "text/plain; version=0.0.4; charset=utf-8"

enum {
    NODE_STATUS_MS = 2000, /* the timeout for another node's status */
    HEALTH_MS = 500        /* the delay between a metadata change and the recount of partitions */
};

struct monitor {
    struct node *node;
    struct net_loop net; /* for its channels: only node, loop, image, config and names are set */
    struct loop *loop;
    struct addr at;
    const char *host; /* of metrics.listener */
    char machine[256];
    struct image_slot slot; /* the metadata */
    struct health health;
    struct timer recount;
    _Atomic enum node_stage stage;
    bool stopping;
    struct http *http;
    struct collector *collector; /* for /metrics and the status page */
    struct collector *pulse;     /* for /health/live: checks that the loops respond */
    enum err listen_err;
    void (*failed)(void *arg, enum err err);
    void *failed_arg;
    struct msg open, stop;
    struct msg *stopped;
};

/* Responds with 503 if many requests wait already, so that connections are left for health checks. */
static bool refuse_if_busy(struct monitor *m, struct http_request *r)
{
    if (!http_is_busy(m->http))
        return false;
    http_respond_static(r, 503, TEXT_PLAIN, SLICE("Too many requests are waiting. Try again.\n"));
    return true;
}

/* ---- /metrics ---- */

struct metrics_response {
    struct collect_wait wait;
    struct monitor *monitor;
    struct http_request *request;
    struct http_body body;
    struct collection *collection;
    struct exposition exposition;
};

/* True: more pieces follow. */
static bool write_next_metrics(struct http_body *body, struct bytes *to)
{
    return exposition_write_next(&container_of(body, struct metrics_response, body)->exposition, to,
                                 HTTP_PIECE);
}

static void free_metrics_response(struct http_body *body)
{
    struct metrics_response *a = container_of(body, struct metrics_response, body);

    collection_release(a->collection);
    heap_free(a->monitor->node->heap, a);
}

static void on_metrics_collected(struct collect_wait *w, struct collection *c)
{
    struct metrics_response *a = container_of(w, struct metrics_response, wait);

    a->collection = c;
    a->exposition =
        exposition_begin(&c->numbers, config_bool(a->monitor->node->config, C_metrics_partitions));
    a->body = (struct http_body){.more = write_next_metrics, .end = free_metrics_response};
    http_respond(a->request, 200, TEXT_METRICS, &a->body);
}

static void serve_metrics(struct monitor *m, struct http_request *r)
{
    struct metrics_response *a;

    if (refuse_if_busy(m, r))
        return;
    a = heap_alloc(m->node->heap, sizeof(*a));
    a->monitor = m;
    a->request = r;
    a->wait.done = on_metrics_collected;
    collect(m->collector, &a->wait);
}

/* ---- /health ---- */

struct live_response {
    struct collect_wait wait;
    struct monitor *monitor;
    struct http_request *request;
};

/* Serving loops aren't checked: a slow disk can hold up their writes for seconds, and a restart doesn't help against that. */
static void on_liveness_collected(struct collect_wait *w, struct collection *c)
{
    struct live_response *a = container_of(w, struct live_response, wait);
    bool late = false;

    for (int i = 0; i < c->numbers.n_loops; i++)
        late |= c->numbers.loops[i].late;
    collection_release(c);
    if (late)
        http_respond_static(a->request, 503, TEXT_PLAIN,
                            SLICE("A thread of this node hasn't responded for 3 s. Restart the process.\n"));
    else
        http_respond_static(a->request, 200, TEXT_PLAIN, SLICE("This node works.\n"));
    heap_free(a->monitor->node->heap, a);
}

static void serve_liveness(struct monitor *m, struct http_request *r)
{
    struct live_response *a = heap_alloc(m->node->heap, sizeof(*a));

    a->monitor = m;
    a->request = r;
    a->wait.done = on_liveness_collected;
    collect(m->pulse, &a->wait);
}

/* Returns the reason why this node can't serve clients now; NULL: it can. */
static const char *not_ready_reason(const struct monitor *m)
{
    const struct published *now = m->slot.now;
    const struct image_broker *self = now ? image_broker(now->image, m->node->id) : NULL;

    switch (atomic_load(&m->stage)) {
    case NODE_LOADS:
        return "This node is starting: it loads the metadata, or waits for other controllers.\n";
    case NODE_REGISTERS:
        return "This node is starting: it registers with the active controller.\n";
    case NODE_LEAVES:
        return "This node is shutting down: other brokers take over its partitions.\n";
    case NODE_SERVES:
        break;
    }
    if (config_is_broker(m->node->config) && self && self->reg.fenced)
        return "This broker is fenced: the active controller gets no heartbeats from it.\n";
    return NULL;
}

static void serve_readiness(struct monitor *m, struct http_request *r)
{
    const char *why = not_ready_reason(m);

    http_respond_static(r, why ? 503 : 200, TEXT_PLAIN,
                        SLICE(why ? why : "This node is ready for clients.\n"));
}

/* ---- the status page ---- */

/* The request for another node's part of the page. */
struct node_query {
    struct node_call call;
    struct status_get *get;
    struct NodeStatusRequest in;
};

struct status_get {
    struct collect_wait wait;
    struct monitor *monitor;
    struct http_request *request;
    struct http_body body;
    struct bytes text;
    struct collection *collection;
    struct channel *channels[2]; /* by enum dial_to */
    struct arena arena;
    struct node_query *queries;
    int n_queries, n_pending;
    struct msg stop;
};

/* Writes the whole text at once. Returns false: no piece follows. */
static bool write_status_body(struct http_body *body, struct bytes *to)
{
    const struct status_get *g = container_of(body, struct status_get, body);

    bytes_add(to, g->text.p, g->text.len);
    return false;
}

static void free_status_response(struct http_body *body)
{
    struct status_get *g = container_of(body, struct status_get, body);

    bytes_drop(&g->text);
    heap_free(g->monitor->node->heap, g);
}

static void status_send(struct status_get *g)
{
    collection_release(g->collection);
    g->body = (struct http_body){.more = write_status_body, .end = free_status_response};
    http_respond(g->request, 200, TEXT_JSON, &g->body);
}

static void write_node_error(struct json *j, int32_t node, const char *why)
{
    json_open(j, NULL, '{');
    json_int(j, "id", node);
    json_str(j, "error", why);
    json_close(j, '}');
}

static void send_combined_status(struct msg *call)
{
    struct status_get *g = container_of(call, struct status_get, stop);
    struct json j = {.out = &g->text};

    json_open(&j, NULL, '{');
    status_write_cluster(&j, &g->collection->numbers, &g->monitor->health);
    json_open(&j, "nodes", '[');
    status_write_node(&j, &g->collection->numbers);
    for (int i = 0; i < g->n_queries; i++) {
        const struct node_call *c = &g->queries[i].call;
        const struct NodeStatusResponse *out = c->out;

        if (c->err)
            write_node_error(&j, c->to.node, err_text(c->err));
        else if (out->error_code)
            write_node_error(&j, c->to.node, "metrics.listener isn't set on this node");
        else
            bytes_printf(j.out, ",%.*s", (int)out->status.len, (const char *)out->status.p);
    }
    json_close(&j, ']');
    json_close(&j, '}');
    arena_drop(&g->arena);
    status_send(g);
}

static void stop_query_channels(struct status_get *g)
{
    struct monitor *m = g->monitor;
    struct call_group *stops =
        call_group_new(m->node->heap, m->loop, call_begin(m->loop, &g->stop, send_combined_status));

    channel_stop(g->channels[DIAL_BROKERS], call_group_add(stops, NULL));
    channel_stop(g->channels[DIAL_CONTROLLERS], call_group_add(stops, NULL));
    call_group_close(stops);
}

static void on_node_status_response(struct node_call *call)
{
    struct status_get *g = container_of(call, struct node_query, call)->get;

    if (--g->n_pending == 0)
        stop_query_channels(g);
}

static void request_node_status(struct status_get *g, enum dial_to to, int32_t node)
{
    struct monitor *m = g->monitor;
    const struct channel_options o = {
        .home = m->loop, .net = &m->net, .to = to, .timeout_ms = NODE_STATUS_MS};
    struct node_query *q = &g->queries[g->n_queries++];

    if (!g->channels[to])
        g->channels[to] = channel_new(&o, "monitor");
    proto_defaults(&NodeStatusRequest_type, &q->in);
    q->in.node_id = node;
    q->get = g;
    q->call = (struct node_call){.to = to_node(node),
                                 .api_key = API_NodeStatus,
                                 .in = &q->in,
                                 .arena = &g->arena,
                                 .response_more = STATUS_BYTES_MAX,
                                 .done = on_node_status_response};
    g->n_pending++;
    channel_send(g->channels[to], &q->call);
}

static void on_own_status_collected(struct collect_wait *w, struct collection *c)
{
    struct status_get *g = container_of(w, struct status_get, wait);
    const struct image *image = c->numbers.image;
    const int32_t self = c->numbers.node_id;
    struct image_brokers brokers;
    struct image_controllers controllers;
    const struct image_broker *b;
    const struct image_controller *k;

    g->collection = c;
    if (!image) { /* this node is starting and knows no other nodes yet */
        struct json j = {.out = &g->text};
        json_open(&j, NULL, '{');
        status_write_cluster(&j, &c->numbers, &g->monitor->health);
        json_close(&j, '}');
        status_send(g);
        return;
    }
    arena_init(&g->arena, g->monitor->node->heap, SIZE_MAX);
    g->queries =
        arena_alloc(&g->arena, (image->brokers.count + image->controllers.count) * sizeof(*g->queries));
    brokers = image_brokers_all(image);
    while ((b = image_brokers_next(&brokers)))
        if (b->reg.id != self)
            request_node_status(g, DIAL_BROKERS, b->reg.id);
    controllers = image_controllers_all(image);
    while ((k = image_controllers_next(&controllers)))
        if (k->reg.id != self && !image_broker(image, k->reg.id))
            request_node_status(g, DIAL_CONTROLLERS, k->reg.id);
    if (g->n_pending == 0)
        stop_query_channels(g);
}

static void serve_status_json(struct monitor *m, struct http_request *r)
{
    struct status_get *g;

    if (refuse_if_busy(m, r))
        return;
    g = heap_alloc(m->node->heap, sizeof(*g));
    g->monitor = m;
    g->request = r;
    g->wait.done = on_own_status_collected;
    bytes_init(&g->text, m->node->heap);
    collect(m->collector, &g->wait);
}

/* ---- NodeStatus: serves the status page of another node ---- */

struct status_call {
    struct msg msg;
    struct collect_wait wait;
    struct request *request;
    struct bytes text;
};

static void status_respond(struct msg *msg)
{
    struct status_call *c = container_of(msg, struct status_call, msg);
    struct request *r = c->request;
    struct NodeStatusResponse *out = r->out;

    if (c->text.len)
        out->status = arena_copy(&r->arena, bytes_slice(&c->text));
    else
        out->error_code = err_wire(E_BROKER_NOT_AVAILABLE);
    bytes_drop(&c->text);
    request_respond(r);
}

static void on_node_status_collected(struct collect_wait *w, struct collection *collection)
{
    struct status_call *c = container_of(w, struct status_call, wait);
    struct json j = {.out = &c->text};

    status_write_node(&j, &collection->numbers);
    collection_release(collection);
    loop_return(&c->msg);
}

static void collect_node_status(struct msg *msg)
{
    struct status_call *c = container_of(msg, struct status_call, msg);
    struct monitor *m = c->request->net->node->monitor;

    c->wait.done = on_node_status_collected;
    if (m->stopping)
        loop_return(&c->msg);
    else
        collect(m->collector, &c->wait);
}

void monitor_respond_status(struct monitor *m, struct request *r)
{
    struct status_call *c = arena_alloc(&r->arena, sizeof(*c));

    c->request = r;
    bytes_init(&c->text, r->arena.heap);
    loop_call(r->net->loop, m->loop, &c->msg, collect_node_status, status_respond);
}

/* ---- the page itself ---- */

static void serve_page(struct monitor *m, struct http_request *r)
{
    (void)m;
    http_respond_static(r, 200, "text/html; charset=utf-8", page_html());
}

static void serve_stylesheet(struct monitor *m, struct http_request *r)
{
    (void)m;
    http_respond_static(r, 200, "text/css; charset=utf-8", page_css());
}

static void serve_script(struct monitor *m, struct http_request *r)
{
    (void)m;
    http_respond_static(r, 200, "text/javascript; charset=utf-8", page_js());
}

/* ---- dispatch ---- */

/* A web page can make its own host name resolve to this node (DNS rebinding), and the browser then lets it read the responses. Such a
 * request has that name in its Host header. So each route says which clients it serves if the Host header has an unknown name. */
enum other_names {
    NOBODY,
    PROGRAMS, /* anything but a browser, if the port is open to other machines: Prometheus may know this node by any name */
    EVERYBODY
};

static const struct route {
    const char *path;
    void (*get)(struct monitor *m, struct http_request *r);
    enum other_names other_names;
} routes[] = {
    {"/", serve_page, NOBODY},
    {"/page.css", serve_stylesheet, NOBODY},
    {"/page.js", serve_script, NOBODY},
    {"/status.json", serve_status_json, NOBODY},
    {"/metrics", serve_metrics, PROGRAMS},
    {"/health/live", serve_liveness, EVERYBODY},
    {"/health/ready", serve_readiness, EVERYBODY},
};

static bool is_own_host(const struct monitor *m, struct slice host)
{
    uint8_t ip[IP_BYTES];
    int n_listeners, n_voters;
    const struct config_listener *listeners = config_listeners(m->node->config, &n_listeners);
    const struct config_voter *voters = config_voters(m->node->config, &n_voters);
    bool own = host.len == 0 || ip_parse(host, ip) || slice_is_caseless(host, "localhost") ||
               slice_is_caseless(host, m->machine) || slice_is_caseless(host, m->host);

    for (int i = 0; i < n_listeners; i++)
        own = own || slice_is_caseless(host, listeners[i].host) ||
              slice_is_caseless(host, listeners[i].advertised_host);
    for (int i = 0; i < n_voters; i++)
        own = own || slice_is_caseless(host, voters[i].host);
    return own;
}

static bool is_host_header_allowed(const struct monitor *m, const struct route *route,
                                   const struct http_request *r)
{
    return route->other_names == EVERYBODY || is_own_host(m, r->host) ||
           (route->other_names == PROGRAMS && !r->from_browser && !ip_is_loopback(m->at.ip));
}

static void route_http_request(void *arg, struct http_request *r)
{
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++) {
        if (!slice_eq(r->path, SLICE(routes[i].path)))
            continue;
        if (is_host_header_allowed(arg, &routes[i], r))
            routes[i].get(arg, r);
        else
            http_respond_static(
                r, 403, TEXT_PLAIN,
                SLICE("This node doesn't know that host name. Use its IP address, or the name "
                      "in metrics.listener or advertised.listeners.\n"));
        return;
    }
    http_respond_static(r, 404, TEXT_PLAIN, SLICE("Try /, /metrics, /health/live or /health/ready.\n"));
}

/* ---- start and stop ---- */

static void start_listening(struct msg *call)
{
    struct monitor *m = container_of(call, struct monitor, open);

    m->listen_err = http_listen(m->http, &m->at);
    loop_return(call);
}

static void on_listen_result(struct msg *call)
{
    struct monitor *m = container_of(call, struct monitor, open);

    if (m->listen_err)
        m->failed(m->failed_arg, m->listen_err);
}

static void health_recount(struct timer *timer)
{
    struct monitor *m = container_of(timer, struct monitor, recount);

    health_update(&m->health, m->slot.now->image, io_wall_ms(m->node->io));
}

struct monitor *monitor_start(struct node *node, struct loop *control, const char *host,
                              const struct addr *at, void (*failed)(void *arg, enum err err), void *arg)
{
    struct monitor *m = heap_alloc(node->heap, sizeof(*m));

    *m = (struct monitor){.node = node, .at = *at, .host = host, .failed = failed, .failed_arg = arg};
    host_name(node->io, m->machine, sizeof(m->machine));
    m->loop = loop_start(node->io, LOOP_NET, "monitor");
    m->net = (struct net_loop){.node = node, .loop = m->loop, .config = node->config};
    pool_queue_init(&m->net.dialing, node->pool, DIALING_JOBS);
    list_init(&m->recount.link);
    m->recount.fire = health_recount;
    m->http = http_new(node->io, m->loop, route_http_request, m);
    m->collector = collector_new(&m->net, &m->slot);
    m->pulse = collector_new(&m->net, NULL);
    loop_call(control, m->loop, &m->open, start_listening, on_listen_result);
    return m;
}

static void on_new_image(struct image_slot *slot, const struct published *old, const struct published *now)
{
    struct monitor *m = container_of(slot, struct monitor, slot);

    m->net.image = now->image;
    if (!old)
        health_update(&m->health, now->image, io_wall_ms(m->node->io));
    else if (list_empty(&m->recount.link) && !m->stopping)
        timer_set(m->loop, &m->recount, loop_now(m->loop) + (int64_t)HEALTH_MS * NS_PER_MS);
}

/* Responses to clients don't wait until the monitor has adopted an image. */
void monitor_subscribe_to_images(struct monitor *m)
{
    control_add_image_slot(m->node->control, &m->slot, m->loop, false, on_new_image);
}

static void on_collectors_stopped(struct msg *call)
{
    struct monitor *m = container_of(call, struct monitor, stop);

    collector_drop(m->collector);
    collector_drop(m->pulse);
    http_drop(m->http);
    loop_return(m->stopped);
}

static void on_http_stopped(struct msg *call)
{
    struct monitor *m = container_of(call, struct monitor, stop);
    struct call_group *g =
        call_group_new(m->node->heap, m->loop, call_begin(m->loop, call, on_collectors_stopped));

    collector_stop(m->collector, call_group_add(g, NULL));
    collector_stop(m->pulse, call_group_add(g, NULL));
    call_group_close(g);
}

static void monitor_close(struct msg *msg)
{
    struct monitor *m = container_of(msg, struct monitor, stop);

    m->stopping = true;
    timer_stop(&m->recount);
    http_stop(m->http, call_begin(m->loop, msg, on_http_stopped));
}

void monitor_set_stage(struct monitor *m, enum node_stage stage)
{
    if (m)
        atomic_store(&m->stage, stage);
}

void monitor_set_quorum_lost(struct monitor *m, bool is)
{
    collector_set_quorum_lost(m->collector, is);
}

void monitor_stop(struct monitor *m, struct msg *call)
{
    m->stopped = call;
    loop_post(m->loop, &m->stop, monitor_close);
}

void monitor_stop_loop(struct monitor *m, struct msg *call)
{
    loop_stop(m->loop, call);
}

void monitor_drop(struct monitor *m)
{
    if (!m)
        return;
    heap_free(m->node->heap, m);
}
