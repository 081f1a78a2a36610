#include "broker/monitor/monitor.h"
#include "base/call.h"
#include "base/check.h"
#include "base/text/text.h"
#include "broker/control/controller/control.h"
#include "broker/monitor/collect.h"
#include "broker/monitor/exposition.h"
#include "broker/monitor/lag_watch.h"
#include "broker/monitor/loop_load.h"
#include "broker/monitor/node_report.h"
#include "broker/monitor/page.h"
#include "broker/monitor/port.h"
#include "broker/monitor/status.h"
#include "broker/peer/channel.h"
#include "proto/schema/DescribeLogDirs.h"
#include "proto/schema/NodeStatus.h"
#include <strings.h>

#define TEXT_JSON    "application/json; charset=utf-8"
#define TEXT_METRICS "text/plain; version=0.0.4; charset=utf-8"

enum {
    NODE_STATUS_MS = 2000, /* the timeout for another node's status */
    HEALTH_MS = 500        /* the delay between a metadata change and the recount of partitions */
};

struct monitor {
    struct node *node;
    struct net_loop net; /* For the monitor's channels. Only node, loop, image, config and names are set. */
    struct loop *loop;
    struct http_port port;
    struct image_slot slot; /* the metadata */
    struct health health;
    struct timer recount;
    _Atomic enum node_stage stage;
    int64_t name_is_known_at; /* when DNS caches have the node's address: dns.cache.ms after the start */
    bool has_caught_up;   /* The broker's replicas have been in sync after that time. Fencing resets this. */
    bool vote_is_settled; /* The controller has had its vote, or needed none, at some time since the start. */
    bool stopping;
    struct collector *collector; /* for /metrics and the status page */
    struct collector *pulse;     /* for /health: asks only the loops that never wait for a disk */
    struct collector *quick;     /* for `weir status`, which must not wait for a loop that hangs */
    struct recent recent;
    struct loop_load loop_load;
    struct lag_source lag_source;
    struct lag_watch *lag_watch;
    int group_reads; /* how many groups are being read for status pages */
    int reports;     /* how many NodeStatus responses are being collected */
    /* A stop's call that is returned when the last report has ended, or NULL. */
    struct msg *reports_done;
    enum err listen_err;
    void (*failed)(void *arg, enum err err);
    void *failed_arg;
    struct msg open, serve, stop;
    struct msg *stopped;
};

static struct monitor *monitor_of(const struct http_request *r)
{
    return container_of(r->arg, struct monitor, port);
}

/* ---- /metrics ---- */

struct metrics_response {
    struct collect_wait wait;
    struct monitor *monitor;
    struct http_request *request;
    struct http_body body;
    struct collection *collection;
    struct node_report report; /* its arena also has the findings of the exposition */
    struct exposition exposition;
};

/* Writes the next piece of the response. Returns true if more pieces follow. */
static bool write_next_metrics(struct http_body *body, struct bytes *to)
{
    return exposition_write_next(&container_of(body, struct metrics_response, body)->exposition, to,
                                 HTTP_PIECE);
}

static void free_metrics_response(struct http_body *body)
{
    struct metrics_response *a = container_of(body, struct metrics_response, body);

    arena_drop(&a->report.arena);
    collection_release(a->collection);
    heap_free(a->monitor->node->heap, a);
}

static void on_metrics_collected(struct collect_wait *w, struct collection *c)
{
    struct metrics_response *a = container_of(w, struct metrics_response, wait);
    static const struct NodeStatusRequest full = {0};
    struct monitor *m = a->monitor;

    a->collection = c;
    node_report_init(&a->report, m->node->heap, &full);
    lag_watch_report(m->lag_watch, &a->report.arena, &a->report.out);
    node_report_add_facts(&a->report, &m->net, &c->numbers);
    a->exposition = exposition_begin(&c->numbers, config_bool(m->node->config, C_metrics_partitions));
    a->exposition.has_kafka_names = config_bool(m->node->config, C_metrics_kafka_names);
    if (a->exposition.has_kafka_names)
        a->exposition.recent = recent_update(&m->recent, &c->numbers, loop_now(m->loop), &a->report.arena);
    a->exposition.findings = own_findings_find(&a->report.arena, &c->numbers, &a->report.out);
    a->body = (struct http_body){.more = write_next_metrics, .end = free_metrics_response};
    http_respond_in_pieces(a->request, TEXT_METRICS, &a->body);
}

static void serve_metrics(struct http_request *r)
{
    struct monitor *m = monitor_of(r);

    if (port_refuse_if_busy(r))
        return;
    struct metrics_response *a = heap_alloc(m->node->heap, sizeof(*a));

    a->monitor = m;
    a->request = r;
    a->wait.done = on_metrics_collected;
    collect(m->collector, &a->wait);
}

/* ---- /metrics/clients ---- */

struct clients_response {
    struct http_body body;
    struct scrape scrape;
};

static bool write_next_client_metrics(struct http_body *body, struct bytes *to)
{
    return scrape_write_next(&container_of(body, struct clients_response, body)->scrape, to, HTTP_PIECE);
}

static void free_clients_response(struct http_body *body)
{
    struct clients_response *a = container_of(body, struct clients_response, body);

    scrape_end(&a->scrape);
    heap_free(a->scrape.table->heap, a);
}

static void serve_client_metrics(struct http_request *r)
{
    struct monitor *m = monitor_of(r);
    struct clients_response *a = heap_alloc(m->node->heap, sizeof(*a));

    a->body = (struct http_body){.more = write_next_client_metrics, .end = free_clients_response};
    telemetry_begin_scrape(m->node->telemetry, &a->scrape, loop_now(m->loop) / NS_PER_MS);
    http_respond_in_pieces(r, TEXT_METRICS, &a->body);
}

/* ---- /health ---- */

struct health_check {
    struct collect_wait wait;
    struct monitor *monitor;
    struct http_request *request;
};

/* The node counts as alive unless one of its loops is late. The serving loops weren't asked: a slow disk can
 * hold up their writes for seconds, and a restart wouldn't help against that. */
static void on_liveness_collected(struct collect_wait *w, struct collection *c)
{
    struct health_check *a = container_of(w, struct health_check, wait);
    bool late = false;

    for (int i = 0; i < c->numbers.n_loops; i++)
        late |= c->numbers.loops[i].late;
    collection_release(c);
    if (late)
        http_respond_text(a->request, 503,
                          "A thread of this node hasn't responded for 3 s. Restart the process.\n");
    else
        http_respond_text(a->request, 200, "This node works.\n");
    heap_free(a->monitor->node->heap, a);
}

static void begin_health_check(struct monitor *m, struct http_request *r,
                               void (*done)(struct collect_wait *w, struct collection *c))
{
    struct health_check *a = heap_alloc(m->node->heap, sizeof(*a));

    a->monitor = m;
    a->request = r;
    a->wait.done = done;
    collect(m->pulse, &a->wait);
}

static void serve_liveness(struct http_request *r)
{
    begin_health_check(monitor_of(r), r, on_liveness_collected);
}

static bool awaits_dns_caches(const struct monitor *m)
{
    return config_is_broker(m->node->config) && loop_now(m->loop) < m->name_is_known_at;
}

/* Notes that all the broker's replicas are in sync. For readiness, that needs to be so only once. Otherwise
 * one slow leader would make all its followers unready. */
static void note_if_caught_up(struct monitor *m)
{
    if (!m->has_caught_up && m->slot.now && !awaits_dns_caches(m))
        m->has_caught_up = broker_is_caught_up(m->slot.now->image, m->node->id, m->node->incarnation);
}

static bool awaits_vote(const struct monitor *m)
{
    return config_is_controller(m->node->config) && !m->vote_is_settled;
}

/* Returns the reason why this node can't serve clients now, or NULL if the node is ready. */
static const char *not_ready_reason(const struct monitor *m)
{
    const struct published *now = m->slot.now;
    const struct image_broker *self = now ? image_broker(now->image, m->node->id) : NULL;

    const bool lacks_controller =
        atomic_load(&m->stage) == NODE_LOADS || control_lacks_quorum(m->node->control, m->loop);

    if (lacks_controller && channels_are_untrusted(m->node, loop_now(m->loop)))
        return "This node can't make a secure connection to other nodes. Its log says why.\n";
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
    if (control_lacks_quorum(m->node->control, m->loop))
        return "This node has no quorum: more than half of the controllers are down, or it can't reach "
               "them.\n";
    if (awaits_dns_caches(m))
        return "This broker has just started: clients may still have its old address (dns.cache.ms).\n";
    if (config_is_broker(m->node->config) && !m->has_caught_up)
        return "This broker is catching up: some of its replicas aren't in sync yet.\n";
    if (awaits_vote(m))
        return "This controller doesn't vote yet, as with a new disk. If that lasts, look into its log, "
               "or use weir metadata-quorum: remove-controller for its old directory, then add-controller.\n";
    return NULL;
}

static void respond_with_readiness(struct monitor *m, struct http_request *r)
{
    note_if_caught_up(m);
    const char *why = not_ready_reason(m);
    if (why)
        http_respond_text(r, 503, why);
    else
        http_respond_text(r, 200, "This node is ready for clients.\n");
}

static void on_vote_collected(struct collect_wait *w, struct collection *c)
{
    struct health_check *a = container_of(w, struct health_check, wait);

    a->monitor->vote_is_settled |= c->numbers.vote_is_settled;
    collection_release(c);
    respond_with_readiness(a->monitor, a->request);
    heap_free(a->monitor->node->heap, a);
}

static void serve_readiness(struct http_request *r)
{
    struct monitor *m = monitor_of(r);

    /* Only the control loop knows of the vote. That loop is asked until the vote is settled, and never
     * again. */
    if (awaits_vote(m) && atomic_load(&m->stage) == NODE_SERVES)
        begin_health_check(m, r, on_vote_collected);
    else
        respond_with_readiness(m, r);
}

/* ---- the status page ---- */

static void report_numbers(struct monitor *m, struct node_report *report, const struct collection *c)
{
    lag_watch_report(m->lag_watch, &report->arena, &report->out);
    report->group_reads = &m->group_reads;
    report->lag_source = &m->lag_source;
    node_report_add_numbers(report, &m->net, &c->numbers);
}

/* The request for another node's part of the page. */
struct node_query {
    struct node_call call;
    struct status_get *get;
    struct NodeStatusRequest in;
    enum dial_to to;
    struct DescribeLogDirsRequest dirs; /* without topics; for a broker of Kafka's */
};

/* A request for /status.json. The node collects its own numbers, asks all other nodes for theirs, and then
 * responds. */
struct status_get {
    struct collect_wait wait;
    struct monitor *monitor;
    struct http_request *request;
    struct bytes text;
    struct collection *collection;
    struct channel *channels[2]; /* by enum dial_to */
    struct arena arena;
    struct NodeStatusRequest wanted;
    struct node_report own;
    struct node_query *queries;
    int n_queries, n_pending;
    struct msg stop;
};

static void send_combined_status(struct msg *call)
{
    struct status_get *g = container_of(call, struct status_get, stop);
    struct node_response *nodes = arena_array(&g->arena, struct node_response, g->n_queries + 1);
    struct json j = {.out = &g->text};

    nodes[0] = (struct node_response){.node = g->monitor->node->id, .status = &g->own.out};
    for (int i = 0; i < g->n_queries; i++) {
        const struct node_call *c = &g->queries[i].call;

        nodes[i + 1] = (struct node_response){.node = c->to.node, .err = c->err, .status = c->out};
    }
    status_write(&j, &g->collection->numbers, &g->monitor->health, &g->wanted, nodes, g->n_queries + 1);
    arena_drop(&g->own.arena);
    arena_drop(&g->arena);
    collection_release(g->collection);
    http_respond(g->request, 200, TEXT_JSON, bytes_slice(&g->text));
    bytes_drop(&g->text);
    heap_free(g->monitor->node->heap, g);
}

/* After the last node has responded, closes the channels and then sends the page's data. */
static void count_node_response(struct status_get *g)
{
    struct monitor *m = g->monitor;

    if (--g->n_pending > 0)
        return;
    struct call_group *stops =
        call_group_new(m->node->heap, m->loop, call_begin(m->loop, &g->stop, send_combined_status));
    channel_stop(g->channels[DIAL_BROKERS], call_group_add(stops, NULL));
    channel_stop(g->channels[DIAL_CONTROLLERS], call_group_add(stops, NULL));
    call_group_close(stops);
}

static void on_kafka_dirs_response(struct node_call *call)
{
    struct status_get *g = container_of(call, struct node_query, call)->get;

    if (!call->err)
        call->out = status_of_kafka_node(&g->arena, call->to.node, call->out);
    count_node_response(g);
}

/* A node that runs Kafka doesn't support NodeStatus. But such a node is alive, since it has responded to
 * ApiVersions, and a broker can still be asked for its disks. */
static void on_node_status_response(struct node_call *call)
{
    struct node_query *q = container_of(call, struct node_query, call);

    if (call->err == E_UNSUPPORTED_VERSION && q->to == DIAL_BROKERS) {
        *call = (struct node_call){.to = call->to,
                                   .api_key = API_DescribeLogDirs,
                                   .in = &q->dirs,
                                   .arena = call->arena,
                                   .done = on_kafka_dirs_response};
        channel_send(q->get->channels[q->to], call);
        return;
    }
    if (call->err == E_UNSUPPORTED_VERSION) {
        call->err = E_OK;
        call->out = status_of_kafka_node(call->arena, call->to.node, NULL);
    }
    count_node_response(q->get);
}

static void on_own_report(struct node_report *report)
{
    count_node_response(container_of(report, struct status_get, own));
}

static void request_node_status(struct status_get *g, enum dial_to to, int32_t node)
{
    struct monitor *m = g->monitor;
    const struct channel_options o = {
        .home = m->loop, .net = &m->net, .to = to, .timeout_ms = NODE_STATUS_MS};
    struct node_query *q = &g->queries[g->n_queries++];

    if (!g->channels[to])
        g->channels[to] = channel_new(&o, "monitor");
    q->in = g->wanted;
    q->in.node_id = node;
    q->get = g;
    q->to = to;
    q->call = (struct node_call){.to = to_node(node),
                                 .api_key = API_NodeStatus,
                                 .only_to_weir = true,
                                 .in = &q->in,
                                 .arena = &g->arena,
                                 .response_more = STATUS_BYTES_MAX,
                                 .done = on_node_status_response};
    g->n_pending++;
    channel_send(g->channels[to], &q->call);
}

static void request_other_nodes(struct status_get *g, const struct image *image, const struct quorum_view *q)
{
    const int32_t self = g->monitor->node->id;
    struct image_brokers brokers = image_brokers_all(image);
    struct image_controllers controllers = image_controllers_all(image);
    const struct image_broker *b;
    const struct image_controller *k;

    g->queries = arena_array(&g->arena, *g->queries,
                             image->brokers.count + image->controllers.count + (size_t)q->n_voters);
    while ((b = image_brokers_next(&brokers)))
        if (b->reg.id != self)
            request_node_status(g, DIAL_BROKERS, b->reg.id);
    while ((k = image_controllers_next(&controllers)))
        if (k->reg.id != self && !image_broker(image, k->reg.id))
            request_node_status(g, DIAL_CONTROLLERS, k->reg.id);
    /* Controllers register only from metadata.version 3.7-IV0 on. */
    for (const int32_t *id = q->voters; id < q->voters + q->n_voters; id++)
        if (*id != self && !image_broker(image, *id) && !image_controller(image, *id))
            request_node_status(g, DIAL_CONTROLLERS, *id);
}

static void on_own_status_collected(struct collect_wait *w, struct collection *c)
{
    struct status_get *g = container_of(w, struct status_get, wait);

    g->collection = c;
    g->n_pending = 1;
    if (c->numbers.image) /* a node that is starting knows no other nodes yet */
        request_other_nodes(g, c->numbers.image, &c->numbers.quorum);
    node_report_init(&g->own, g->monitor->node->heap, &g->wanted);
    g->own.done = on_own_report;
    report_numbers(g->monitor, &g->own, c);
}

static void serve_status_json(struct http_request *r)
{
    struct monitor *m = monitor_of(r);
    int64_t from;

    if (port_refuse_if_busy(r))
        return;
    struct status_get *g = heap_alloc(m->node->heap, sizeof(*g));

    g->monitor = m;
    g->request = r;
    g->wait.done = on_own_status_collected;
    bytes_init(&g->text, m->node->heap);
    arena_init(&g->arena, m->node->heap, SIZE_MAX);
    proto_defaults(&NodeStatusRequest_type, &g->wanted);
    g->wanted.topic = http_parameter(r, "topic");
    g->wanted.group = http_parameter(r, "group");
    if (slice_int(http_parameter(r, "from"), 0, INT32_MAX, &from))
        g->wanted.first_partition = (int32_t)from;
    collect(m->collector, &g->wait);
}

/* ---- NodeStatus: serves `weir status`, and the status page of another node ---- */

struct report_call {
    struct msg msg;
    struct monitor *monitor;
    struct node_report *report;
    struct collect_wait wait;
    struct collection *collection;
    struct msg *call;
};

static void return_report(struct report_call *c)
{
    struct msg *call = c->call;

    heap_free(c->monitor->node->heap, c);
    loop_return(call);
}

static void on_report_complete(struct node_report *report)
{
    struct report_call *c = report->arg;
    struct monitor *m = c->monitor;

    collection_release(c->collection);
    return_report(c);
    if (--m->reports == 0 && m->reports_done)
        loop_return(m->reports_done);
}

static void on_report_collected(struct collect_wait *w, struct collection *collection)
{
    struct report_call *c = container_of(w, struct report_call, wait);

    c->collection = collection;
    c->report->done = on_report_complete;
    c->report->arg = c;
    if (!c->report->in->brief) {
        report_numbers(c->monitor, c->report, collection);
        return;
    }
    lag_watch_report(c->monitor->lag_watch, &c->report->arena, &c->report->out);
    node_report_add_times(c->report, &collection->numbers);
    on_report_complete(c->report);
}

/* Runs on the monitor's loop. A brief report gets the groups' lag, which is known without asking other
 * loops. */
static void begin_report(struct msg *msg)
{
    struct report_call *c = container_of(msg, struct report_call, msg);
    struct monitor *m = c->monitor;
    struct node_report *report = c->report;

    if (m->stopping) {
        report->out.error_code = report->in->brief ? 0 : err_wire(E_BROKER_NOT_AVAILABLE);
        return_report(c);
    } else if (report->in->brief && !report->in->with_times) {
        lag_watch_report(m->lag_watch, &report->arena, &report->out);
        return_report(c);
    } else {
        m->reports++;
        c->wait.done = on_report_collected;
        collect(report->in->brief ? m->quick : m->collector, &c->wait);
    }
}

void monitor_add_to_report(struct monitor *m, struct node_report *report, struct msg *call)
{
    struct report_call *c = heap_alloc(m->node->heap, sizeof(*c));

    *c = (struct report_call){.monitor = m, .report = report, .call = call};
    loop_post(m->loop, &c->msg, begin_report);
}

/* ---- GroupLag ---- */

static void answer_question(struct msg *msg)
{
    const struct lag_question *q = container_of(msg, struct lag_question, msg);

    if (!q->monitor->stopping)
        lag_watch_answer(q->monitor->lag_watch, q->groups, q->n, q->arena, q->out);
    loop_return(q->call);
}

void monitor_answer(struct monitor *m, struct lag_question *q, struct msg *call)
{
    q->monitor = m;
    q->call = call;
    loop_post(m->loop, &q->msg, answer_question);
}

/* ---- routes ---- */

static const struct http_route routes[] = {
    {"GET", "/", page_serve_file, 0, &for_page},
    {"GET", "/page.js", page_serve_file, 0, &for_page},
    {"GET", "/shared/*", page_serve_file, 0, &for_page},
    {"GET", "/status.json", serve_status_json, 0, &for_page},
    {"GET", "/metrics", serve_metrics, 0, &for_metrics},
    {"GET", "/metrics/clients", serve_client_metrics, 0, &for_metrics},
    {"GET", "/health/live", serve_liveness, 0, &for_everybody},
    {"GET", "/health/ready", serve_readiness, 0, &for_everybody},
    {0},
};

/* ---- start and stop ---- */

static void start_listening(struct msg *call)
{
    struct monitor *m = container_of(call, struct monitor, open);

    m->listen_err = http_port_open(&m->port);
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
    note_if_caught_up(m);
}

struct monitor *monitor_start(struct node *node, struct loop *control, const char *host,
                              const struct addr *at, struct listener_security *security,
                              void (*failed)(void *arg, enum err err), void *arg)
{
    struct monitor *m = heap_alloc(node->heap, sizeof(*m));

    *m = (struct monitor){.node = node, .failed = failed, .failed_arg = arg};
    m->name_is_known_at = loop_now(control) + config_int(node->config, C_dns_cache_ms) * NS_PER_MS;
    m->loop = loop_start(node->io, LOOP_NET, "monitor");
    m->net = (struct net_loop){.node = node, .loop = m->loop, .config = node->config};
    pool_queue_init(&m->net.dialing, node->pool, DIALING_JOBS);
    list_init(&m->recount.link);
    m->recount.fire = health_recount;
    port_init(&m->port, &m->net, host, at, security, routes);
    recent_init(&m->recent, node->heap, loop_now(control));
    lag_source_init(&m->lag_source, &m->net);
    m->collector = collector_new(&m->net, &m->slot, &m->lag_source, COLLECT_ALL);
    m->pulse = collector_new(&m->net, &m->slot, NULL, COLLECT_PULSE);
    m->quick = collector_new(&m->net, &m->slot, NULL, COLLECT_QUICKLY);
    m->lag_watch = lag_watch_new(&m->net, &m->slot, &m->lag_source);
    if (at->port)
        loop_call(control, m->loop, &m->open, start_listening, on_listen_result);
    return m;
}

struct http_port *monitor_http_port(struct monitor *m)
{
    return m && m->port.at.port ? &m->port : NULL;
}

static void on_new_image(struct image_slot *slot, const struct published *old, const struct published *now)
{
    struct monitor *m = container_of(slot, struct monitor, slot);
    const struct image_broker *self = image_broker(now->image, m->node->id);

    m->net.image = now->image;
    /* A broker that was paused may have been fenced and unfenced between two images. Then the two images
     * don't share the broker's entry, and the broker has to catch up again. */
    const bool has_stayed_unfenced =
        old && self && self == image_broker(old->image, m->node->id) && !self->reg.fenced;

    m->has_caught_up &= has_stayed_unfenced;
    if (!old)
        health_update(&m->health, now->image, io_wall_ms(m->node->io));
    else if (list_empty(&m->recount.link) && !m->stopping)
        timer_set(m->loop, &m->recount, loop_now(m->loop) + (int64_t)HEALTH_MS * NS_PER_MS);
}

/* The slot doesn't count as one that serves requests, so that no response to a client waits until the monitor
 * has adopted an image. */
void monitor_subscribe_to_images(struct monitor *m)
{
    control_add_image_slot(m->node->control, &m->slot, m->loop, false, on_new_image);
}

static void on_collectors_stopped(struct msg *call)
{
    struct monitor *m = container_of(call, struct monitor, stop);

    collector_drop(m->collector);
    collector_drop(m->pulse);
    collector_drop(m->quick);
    lag_watch_drop(m->lag_watch);
    http_port_drop(&m->port);
    lag_source_stop(&m->lag_source, m->stopped);
}

static void on_requests_ended(struct msg *call)
{
    struct monitor *m = container_of(call, struct monitor, stop);
    struct call_group *g =
        call_group_new(m->node->heap, m->loop, call_begin(m->loop, call, on_collectors_stopped));

    collector_stop(m->collector, call_group_add(g, NULL));
    collector_stop(m->pulse, call_group_add(g, NULL));
    collector_stop(m->quick, call_group_add(g, NULL));
    call_group_close(g);
}

/* The first step of the stop: ends all requests and measurements. The collectors stop afterwards, because the
 * requests use them. */
static void monitor_close(struct msg *msg)
{
    struct monitor *m = container_of(msg, struct monitor, stop);
    struct call_group *g =
        call_group_new(m->node->heap, m->loop, call_begin(m->loop, msg, on_requests_ended));

    m->stopping = true;
    timer_stop(&m->recount);
    loop_load_stop(&m->loop_load);
    http_port_stop(&m->port, call_group_add(g, NULL));
    lag_watch_stop(m->lag_watch, call_group_add(g, NULL));
    if (m->reports > 0)
        m->reports_done = call_group_add(g, NULL);
    call_group_close(g);
}

static void start_watching_broker(struct msg *msg)
{
    struct monitor *m = container_of(msg, struct monitor, serve);

    if (m->stopping)
        return;
    lag_watch_start(m->lag_watch);
    loop_load_start(&m->loop_load, m->node, m->loop);
}

int64_t monitor_loop_overloaded_at(const struct monitor *m)
{
    return m ? loop_load_overloaded_at(&m->loop_load) : 0;
}

struct loop *monitor_loop(const struct monitor *m)
{
    return m->loop;
}

void monitor_set_stage(struct monitor *m, enum node_stage stage)
{
    if (!m)
        return;
    atomic_store(&m->stage, stage);
    if (stage == NODE_SERVES && config_is_broker(m->node->config))
        loop_post(m->loop, &m->serve, start_watching_broker);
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
    recent_drop(&m->recent);
    heap_free(m->node->heap, m);
}
