/* Implements forming.h: sends NodeIdentity requests to the other machines, and responds to theirs on the
 * controller listener. */
#include "broker/server/forming.h"
#include "base/call.h"
#include "base/fairness/account.h"
#include "base/text/text.h"
#include "broker/api/handlers.h"
#include "broker/monitor/port.h"
#include "broker/peer/channel.h"
#include "broker/server/server_internal.h"
#include "net/client/client_security.h"
#include "proto/schema/NodeIdentity.h"
#include <stdio.h>

enum {
    POLL_MS = 300, /* how often each other machine is asked */
    RESPONSE_TIMEOUT_MS = 2000,
    QUIET_MS = 1000, /* for so long after the start, the log doesn't say what the node waits for */
    REMIND_MS = 10000,
    START_MORE_S = 60 /* each status notification extends systemd's start timeout by this much */
};

/* The repeated question to one other machine. Its buffers hold the texts to which `machine` points. */
struct identity_query {
    struct forming *forming;
    struct machine *machine;
    int32_t node; /* the node id that the machine must have; -1 for any */
    char name[DIAL_TEXT_MAX], cluster_id[64], text[400], holder[DIAL_TEXT_MAX], predecessor[DIAL_TEXT_MAX];
    struct channel *channel; /* not shared, so that node_call_error_text() is about this machine */
    struct node_call call;
    struct NodeIdentityRequest in;
    struct arena arena;
    bool in_flight;
};

struct forming {
    struct forming_options options;
    struct loop *control;
    struct node node; /* has only the fields that the network code needs */
    struct net_loop net;
    struct net_limits limits;
    struct listener_open listener; /* config is NULL on a node that has no controller listener */
    struct http_port port;         /* for health checks; its number is 0 if there is no metrics.listener */
    struct listener_security *port_security;
    struct identity_query *v;
    struct machine *machines; /* what is known about v[i] */
    int n, self;
    const char *voters;
    struct arena arena;
    struct timer timer;
    int64_t quiet_until, remind;
    char logged[sizeof(((struct forming_decision *)0)->why)];
    struct msg begin, signal, cancel, end;
    bool ending;   /* used by the NET loop */
    bool canceled; /* used by the control loop */
    bool closed;   /* used by the control loop: the network has closed, and its loop is ending */
    enum err err;
    char cluster_id[64];
};

static void begin_forming(struct msg *msg);
static void begin_network(struct msg *msg);
static void query_all_machines(struct timer *timer);
static void on_response(struct node_call *call);
static void decide_and_act(struct forming *f);
static void on_signal(struct msg *msg);
static void cancel_forming(struct msg *msg);
static void finish_forming(struct forming *f, enum err err, const char *cluster_id);
static void on_connections_closed(struct msg *call);
static void on_network_closed(struct msg *msg);
static void stop_pool(struct msg *msg);
static void stop_handling_signals(struct msg *msg);
static void free_and_report_result(struct msg *msg);

/* ---- 1. start ---- */

void forming_start(struct io *io, const struct forming_options *options)
{
    struct forming *f = heap_alloc(io_heap(io), sizeof(*f));
    uint64_t seed;

    f->options = *options;
    f->node.io = io;
    f->node.heap = io_heap(io);
    f->node.config = options->config;
    f->node.id = (int32_t)config_int(options->config, C_node_id);
    io_random(io, &seed, sizeof(seed));
    f->node.accounts = accounts_new(f->node.heap, io, seed);
    arena_init(&f->arena, f->node.heap, SIZE_MAX);
    f->voters = config_voters_text(options->config, &f->arena);
    f->control = loop_start(io, LOOP_DISK, "forming");
    io_on_stop(io, f->control, &f->signal, on_signal);
    loop_post(f->control, &f->begin, begin_forming);
}

/* Until the node belongs to a cluster, it serves only ApiVersions, NodeIdentity and the SASL login. */
static const struct handler *find_forming_handler(int16_t key)
{
    const bool logs_in = key == API_SaslHandshake || key == API_SaslAuthenticate;

    return logs_in || key == API_ApiVersions || key == API_NodeIdentity ? handler_find_controller(key) : NULL;
}

/* While the node waits for its cluster, it is live, but not ready. */
static void serve_health(struct http_request *r)
{
    http_respond_text(r, slice_is(r->path, "/health/live") ? 200 : 503,
                      "This node is starting: it waits for the other machines of its cluster.\n");
}

static const struct http_route routes[] = {{"GET", "/*", serve_health, 0, &for_everybody}, {0}};

/* Adds a machine to ask, and prepares the request, which says who this node is. */
static void machine_add(struct forming *f, int32_t node, const char *name)
{
    const struct config *c = f->options.config;
    int n;
    const struct config_listener *l = config_listeners(c, &n);
    struct identity_query *query = &f->v[f->n];

    if (node == f->node.id)
        f->self = f->n;
    query->forming = f;
    query->node = node;
    snprintf(query->name, sizeof(query->name), "%s", name);
    query->machine = &f->machines[f->n++];
    query->machine->name = query->name;
    arena_init(&query->arena, f->node.heap, SIZE_MAX);
    proto_defaults(&NodeIdentityRequest_type, &query->in);
    query->in.node_id = f->node.id;
    query->in.voters = SLICE(config_is_controller(c) ? f->voters : "");
    /* The first listener counts: in a pod, a later one may have the address of the machine, which changes. */
    for (int i = n - 1; i >= 0; i--)
        if (l[i].advertised) {
            query->in.host = SLICE(config_advertised_host(c, &l[i]));
            query->in.port = l[i].advertised_port;
        }
}

/* The machines to ask are the voters, or the bootstrap servers if the settings name no voters. */
static void machines_add(struct forming *f)
{
    const struct config *c = f->options.config;
    const struct config_list servers = config_list(c, C_controller_quorum_bootstrap_servers);
    char name[DIAL_TEXT_MAX];
    int n;
    const struct config_voter *voters = config_voters(c, &n);

    f->self = -1;
    f->v = heap_array(f->node.heap, *f->v, n + servers.n);
    f->machines = heap_array(f->node.heap, *f->machines, n + servers.n);
    for (int i = 0; i < n; i++) {
        dial_format_address(name, SLICE(voters[i].host), voters[i].port);
        machine_add(f, voters[i].id, name);
    }
    for (int i = 0; i < servers.n && n == 0; i++)
        machine_add(f, -1, servers.v[i]);
}

/* Reads the credentials, and starts a small node that has only a network. This runs on the control loop,
 * because resolving names and reading files may take long. */
static void begin_forming(struct msg *msg)
{
    struct forming *f = container_of(msg, struct forming, begin);
    const struct config *c = f->options.config;
    char why[800];
    int n;
    const struct config_listener *l = config_listeners(c, &n);
    enum err err = dial_load_credentials(&f->node, c, why, sizeof(why));

    machines_add(f);
    net_limits_from_config(f->node.io, f->node.heap, c, &f->limits);
    for (int i = 0; i < n && !err; i++)
        if (l[i].controller && !f->listener.config)
            err = listener_prepare(f->node.io, c, &l[i], why, sizeof(why), &f->listener);
    if (!err)
        err = http_port_read_security(f->node.io, c, HTTP_METRICS, why, sizeof(why), &f->port_security);
    if (err)
        TRACE(f->node.io, server_failed, why);
    if (err || f->canceled) {
        f->err = err;
        stop_handling_signals(&f->end);
        return;
    }
    f->listener.serve = find_forming_handler;
    f->node.net_shared = net_shared_new(&f->node, &f->limits, handler_find);
    f->net.node = &f->node;
    f->net.config = c;
    f->net.loop = loop_start(f->node.io, LOOP_NET, "net-0");
    f->node.pool = pool_start(f->node.io);
    pool_queue_init(&f->net.dialing, f->node.pool, DIALING_JOBS);
    f->net.net = net_new(f->node.net_shared, &f->net);
    struct addr at = {0};
    const char *host = metrics_listener_resolve(&f->node, &f->arena, &at);
    port_init(&f->port, &f->net, host, &at, f->port_security, routes);
    loop_post(f->net.loop, &f->begin, begin_network);
}

/* Opens the ports, and begins to ask the other machines. Runs on the NET loop. */
static void begin_network(struct msg *msg)
{
    struct forming *f = container_of(msg, struct forming, begin);
    const struct config_listener *l = f->listener.config;
    enum err err = E_OK;
    const struct channel_options o = {
        .home = f->net.loop, .net = &f->net, .to = DIAL_CONTROLLERS, .timeout_ms = RESPONSE_TIMEOUT_MS};
    char why[400];

    if (l)
        err = listeners_add(f->node.net_shared, &f->net, &f->listener);
    if (err) {
        snprintf(why, sizeof(why), "listener %s://%.300s:%u could not be opened (%s)", l->name, l->host,
                 l->port, err_text(err));
        TRACE(f->node.io, server_failed, why);
        finish_forming(f, err, "");
        return;
    }
    if (f->port.at.port) /* the monitor tries again, and logs a failure */
        (void)http_port_open(&f->port);
    for (int i = 0; i < f->n; i++)
        f->v[i].channel = channel_new(&o, "weir");
    f->timer.fire = query_all_machines;
    f->quiet_until = loop_now(f->net.loop) + QUIET_MS * NS_PER_MS;
    query_all_machines(&f->timer);
}

/* ---- 2. ask the other machines ---- */

static void query_machine(struct identity_query *query)
{
    arena_reset(&query->arena);
    query->call = (struct node_call){.to = to_address(query->name),
                                     .api_key = API_NodeIdentity,
                                     .is_patient = true,
                                     .in = &query->in,
                                     .arena = &query->arena,
                                     .done = on_response};
    query->in_flight = true;
    channel_send(query->channel, &query->call);
}

static void query_all_machines(struct timer *timer)
{
    struct forming *f = container_of(timer, struct forming, timer);

    for (int i = 0; i < f->n; i++)
        if (i != f->self && !f->v[i].in_flight)
            query_machine(&f->v[i]);
    decide_and_act(f);
    if (!f->ending)
        timer_set(f->net.loop, &f->timer, loop_now(f->net.loop) + POLL_MS * NS_PER_MS);
}

static void mark_incompatible(struct identity_query *query, const char *why)
{
    snprintf(query->text, sizeof(query->text), "%s", why);
    query->machine->state = MACHINE_INCOMPATIBLE;
    query->machine->problem = query->text;
}

/* Returns true if a pod of another cluster has answered. A DNS cache may give an address that such a pod has
 * taken over. That pod doesn't have the requested name among its voters. */
static bool is_foreign_pod(struct identity_query *query, const struct NodeIdentityResponse *out)
{
    return *config_str(query->forming->node.config, C_cluster_pods) &&
           !strstr(arena_str(&query->arena, out->voters), arena_printf(&query->arena, "@%s", query->name));
}

/* Returns the address of the voter with this node's id if that voter is another machine, or else NULL. */
static const char *read_predecessor(struct identity_query *query, const struct NodeIdentityResponse *out)
{
    const struct config *c = query->forming->node.config;
    char own[DIAL_TEXT_MAX];

    dial_own_controller(c, own);
    if (!dial_voters_may_move(c) || out->voter.len == 0 || slice_is_caseless(out->voter, own))
        return NULL;
    snprintf(query->predecessor, sizeof(query->predecessor), "%.*s", STR(out->voter));
    return query->predecessor;
}

/* Derives the machine's state from its response. */
static void read_identity(struct identity_query *query, const struct NodeIdentityResponse *out)
{
    const struct forming *f = query->forming;
    struct machine *m = query->machine;
    char why[sizeof(query->text)];

    m->loaded = out->loaded;
    m->predecessor = read_predecessor(query, out);
    m->holder = NULL;
    if (out->holder.p) {
        snprintf(query->holder, sizeof(query->holder), "%.*s", STR(out->holder));
        m->holder = query->holder;
    }
    if (out->error_code) {
        snprintf(why, sizeof(why), "refuses this node: %s", err_wire_name(out->error_code));
        mark_incompatible(query, why);
    } else if (is_foreign_pod(query, out)) {
        mark_incompatible(query, "has other cluster.pods; a DNS cache may have an old address");
    } else if (query->node >= 0 && out->node_id != query->node) {
        snprintf(why, sizeof(why), "is node %d, not node %d: start all machines with the same list",
                 out->node_id, query->node);
        mark_incompatible(query, why);
    } else if (out->cluster_id.len) {
        m->state = MACHINE_MEMBER;
        snprintf(query->cluster_id, sizeof(query->cluster_id), "%.*s", STR(out->cluster_id));
        m->cluster_id = query->cluster_id;
    } else if (f->self >= 0 && !slice_eq(out->voters, SLICE(f->voters))) {
        snprintf(why, sizeof(why), "was started with another list of machines: %.*s", STR(out->voters));
        mark_incompatible(query, why);
    } else {
        m->state = MACHINE_EMPTY;
    }
}

static bool is_security_error(enum err err)
{
    return err == E_TLS || err == E_SASL_AUTHENTICATION_FAILED || err == E_UNSUPPORTED_SASL_MECHANISM ||
           err == E_ILLEGAL_SASL_STATE;
}

static void on_response(struct node_call *call)
{
    struct identity_query *query = container_of(call, struct identity_query, call);
    char why[sizeof(query->text)];

    query->in_flight = false;
    if (call->err == E_UNSUPPORTED_VERSION) {
        mark_incompatible(query, "isn't a weir controller, or runs an older version");
    } else if (is_security_error(call->err)) {
        snprintf(why, sizeof(why),
                 "can't be trusted: %s. With secure=true all nodes need the same authority.pem",
                 node_call_error_text(call));
        mark_incompatible(query, why);
    } else if (call->err) {
        query->machine->state = MACHINE_SILENT;
    } else {
        read_identity(query, call->out);
        if (query->machine->state == MACHINE_INCOMPATIBLE)
            node_call_disconnect(call);
    }
    decide_and_act(query->forming);
}

/* ---- 3. decide ---- */

/* Reports what this node waits for. `systemctl status` always shows it. The log shows it when it changes, and
 * every REMIND_MS, but not in the first second, because other machines may be starting at the same time. */
static void report_waiting(struct forming *f, const char *why)
{
    int64_t now = loop_now(f->net.loop);
    char text[sizeof(f->logged) + 80];

    snprintf(text, sizeof(text), "EXTEND_TIMEOUT_USEC=%d000000\nSTATUS=Starting: this node %s", START_MORE_S,
             why);
    (void)io_notify(f->node.io, text);
    const bool is_logged_recently = strcmp(f->logged, why) == 0 && now < f->remind;

    if (now < f->quiet_until || is_logged_recently)
        return;
    snprintf(f->logged, sizeof(f->logged), "%s", why);
    f->remind = now + REMIND_MS * NS_PER_MS;
    TRACE(f->node.io, forming_waits, why);
}

static void decide_and_act(struct forming *f)
{
    struct forming_decision d;

    if (f->ending)
        return;
    forming_decide(f->machines, f->n, f->self, &d);
    switch (d.action) {
    case FORMING_WAIT:
        report_waiting(f, d.why);
        return;
    case FORMING_BEGIN:
        TRACE(f->node.io, forming_begins, f->n);
        finish_forming(f, E_OK, "");
        return;
    case FORMING_JOIN:
        TRACE(f->node.io, forming_joins, d.cluster_id);
        finish_forming(f, E_OK, d.cluster_id);
        return;
    case FORMING_REFUSE:
        TRACE(f->node.io, server_failed, d.why);
        finish_forming(f, E_DUPLICATE_BROKER_REGISTRATION, "");
        return;
    }
}

/* ---- 4. stop ---- */

static void on_signal(struct msg *msg)
{
    struct forming *f = container_of(msg, struct forming, signal);

    f->canceled = true;
    if (f->net.loop && !f->closed)
        loop_post(f->net.loop, &f->cancel, cancel_forming);
}

static void cancel_forming(struct msg *msg)
{
    finish_forming(container_of(msg, struct forming, cancel), E_CANCELED, "");
}

/* Stores the result, and begins to close the network. Runs on the NET loop. Later calls have no effect: the
 * first result counts. */
static void finish_forming(struct forming *f, enum err err, const char *cluster_id)
{
    if (f->ending)
        return;
    f->ending = true;
    f->err = err;
    snprintf(f->cluster_id, sizeof(f->cluster_id), "%s", cluster_id);
    timer_stop(&f->timer);
    listeners_close(f->node.net_shared);
    struct call_group *g =
        call_group_new(f->node.heap, f->net.loop, call_begin(f->net.loop, &f->end, on_connections_closed));

    for (int i = 0; i < f->n; i++)
        channel_stop(f->v[i].channel, call_group_add(g, NULL));
    http_port_stop(&f->port, call_group_add(g, NULL));
    net_stop(f->net.net, 0, call_group_add(g, NULL));
    call_group_close(g);
}

/* On the NET loop. */
static void on_connections_closed(struct msg *call)
{
    struct forming *f = container_of(call, struct forming, end);

    http_port_drop(&f->port);
    loop_post(f->control, &f->end, on_network_closed);
}

/* Runs on the control loop. Ends the NET loop, and then the pool. */
static void on_network_closed(struct msg *msg)
{
    struct forming *f = container_of(msg, struct forming, end);

    f->closed = true;
    loop_stop(f->net.loop, call_begin(f->control, &f->end, stop_pool));
}

static void stop_pool(struct msg *msg)
{
    struct forming *f = container_of(msg, struct forming, end);

    pool_stop(f->node.pool, f->control, call_begin(f->control, &f->end, stop_handling_signals));
}

/* Stops handling signals, on the control loop. The message of a signal that has already arrived runs before
 * free_and_report_result(). */
static void stop_handling_signals(struct msg *msg)
{
    struct forming *f = container_of(msg, struct forming, end);

    io_on_stop(f->node.io, NULL, NULL, NULL);
    loop_post(f->control, &f->end, free_and_report_result);
}

/* Frees everything and reports the result. Runs on the control loop, after any pending signal message. */
static void free_and_report_result(struct msg *msg)
{
    struct forming *f = container_of(msg, struct forming, end);
    struct forming_options o = f->options;
    struct heap *heap = f->node.heap;
    struct loop *control = f->control;
    enum err err = f->canceled ? E_CANCELED : f->err;
    char cluster_id[sizeof(f->cluster_id)];

    memcpy(cluster_id, f->cluster_id, sizeof(cluster_id));
    if (f->net.net)
        net_free(f->net.net);
    if (f->node.net_shared)
        net_shared_drop(f->node.net_shared);
    if (f->node.pool)
        pool_drop(f->node.pool);
    listener_security_unref(f->listener.security); /* NULL if the listener was opened and took it over */
    listener_security_unref(f->port_security);
    client_security_unref(f->node.to_brokers);
    client_security_unref(f->node.to_controllers);
    accounts_free(f->node.accounts);
    for (int i = 0; i < f->n; i++)
        arena_drop(&f->v[i].arena);
    heap_free(heap, f->v);
    heap_free(heap, f->machines);
    heap_free(heap, (void *)f->limits.per_ip);
    arena_drop(&f->arena);
    heap_free(heap, f);
    o.done(o.arg, err, cluster_id);
    loop_stop(control, NULL);
}
