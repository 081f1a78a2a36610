#include "tools/client/session.h"
#include "base/check.h"
#include "base/system/threads.h"
#include "base/time.h"
#include "net/client/client_security.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/DescribeCluster.h"

enum { CONTROLLER_ENDPOINTS = 2 }; /* DescribeCluster's endpoint type that asks for controllers */
enum { RETRY_MS = 50 };
enum { CLUSTER_ID_TIMEOUT_S = 5 }; /* a question shouldn't wait long for a cluster that is down */

struct queued_call {
    struct client_call call;
    struct queued_call *next;
};

/* The main thread and the NET loop take turns with a session. The main thread puts arguments into the fields,
 * has the loop run a function by run_on_loop(), and sleeps until the loop calls wake_main_thread(). */
struct session {
    struct tool *t;
    struct arena arena;
    bool is_lent;                     /* `t` is the guest of session_lend() */
    bool retry;                       /* session_schedule_retry() has ended the action */
    int64_t retry_until;              /* when retries end; 0 before the first retry */
    struct queued_call *first, **end; /* calls that were added and not sent yet */
    /* The loop posts this semaphore when the main thread may use the fields below again. */
    struct system_semaphore loop_done;
    struct msg msg;
    struct timer timer;
    struct client_call *call; /* the calls of session_call_all() */
    int pending;              /* how many calls haven't finished yet */
    int closing;              /* how many clients are being closed */
    bool ending;              /* the loops stop as soon as all clients have closed */
    int pause_ms;
    int64_t now;
    int32_t node;
    struct slice host;
    uint16_t port;
    enum err err;
    int32_t watched; /* the node of session_watch_node(); only the loop uses this field */
    _Atomic bool reconnected;
};

/* ---- the NET loop ---- */

static void wake_main_thread(struct session *s)
{
    s->now = loop_now(s->t->net);
    system_semaphore_post(&s->loop_done); /* after this, `s` belongs to the main thread */
}

/* The client looks up a broker's address only once. A lent session may last for days, and meanwhile a broker
 * may come back at another address. */
static void update_addresses(struct session *s, const struct MetadataResponse *m)
{
    each (broker, m->brokers)
        if (broker->port >= 0 && broker->port <= UINT16_MAX)
            client_set_address(s->t->client, broker->node_id, broker->host, (uint16_t)broker->port);
}

static void on_call_done(struct client_call *call)
{
    struct session *s = call->arg;

    if (s->is_lent && !call->err && call->api->key == API_Metadata)
        update_addresses(s, call->out);
    /* The error is copied, because the client may overwrite it while the main thread reads it. */
    if (call->connect_error) {
        struct connect_error *copy = arena_alloc(call->arena, sizeof(*copy));

        *copy = *call->connect_error;
        call->connect_error = copy;
    }
    if (--s->pending == 0)
        wake_main_thread(s);
}

static void on_connection_ready(void *arg, int32_t node, const struct ApiVersionsResponse *has)
{
    struct session *s = arg;

    (void)has;
    if (node == s->watched)
        s->reconnected = true;
}

static void watch_node_on_loop(struct msg *msg)
{
    struct session *s = container_of(msg, struct session, msg);

    s->watched = s->node;
    s->reconnected = false;
    wake_main_thread(s);
}

static void create_client_on_loop(struct msg *msg)
{
    struct session *s = container_of(msg, struct session, msg);

    s->err = client_new(&s->t->options, &s->t->client);
    wake_main_thread(s);
}

static void on_client_closed(void *arg);

/* Replaces the client by a new one. The new client doesn't wait until the old one has closed, because the old
 * one may wait long for a name server. */
static void reconnect_on_loop(struct msg *msg)
{
    struct session *s = container_of(msg, struct session, msg);

    s->closing++;
    client_close(s->t->client, on_client_closed, s);
    s->t->client = NULL;
    create_client_on_loop(msg);
}

static void send_queued_calls_on_loop(struct msg *msg)
{
    struct session *s = container_of(msg, struct session, msg);
    struct queued_call *next;

    /* All calls are counted before the first is sent, so that only the last to finish wakes the main
     * thread. */
    for (struct queued_call *a = s->first; a; a = a->next)
        s->pending++;
    for (struct queued_call *a = s->first; a; a = next) {
        next = a->next;
        client_send_portions(s->t->client, &a->call);
    }
}

static void send_call_on_loop(struct msg *msg)
{
    struct session *s = container_of(msg, struct session, msg);

    for (int i = 0; i < s->pending; i++)
        client_send(s->t->client, &s->call[i]);
}

static void set_address_on_loop(struct msg *msg)
{
    struct session *s = container_of(msg, struct session, msg);

    client_set_address(s->t->client, s->node, s->host, s->port);
    wake_main_thread(s);
}

static void forget_leaders_on_loop(struct msg *msg)
{
    struct session *s = container_of(msg, struct session, msg);

    client_forget_leaders(s->t->client);
    wake_main_thread(s);
}

static void read_clock_on_loop(struct msg *msg)
{
    wake_main_thread(container_of(msg, struct session, msg));
}

static void on_pause_over(struct timer *timer)
{
    wake_main_thread(container_of(timer, struct session, timer));
}

static void start_pause_on_loop(struct msg *msg)
{
    struct session *s = container_of(msg, struct session, msg);

    s->timer.fire = on_pause_over;
    timer_set(s->t->net, &s->timer, loop_now(s->t->net) + s->pause_ms * NS_PER_MS);
}

static void on_pool_stopped(struct msg *call)
{
    struct session *s = container_of(call, struct session, msg);

    pool_drop(s->t->pool);
    loop_stop(s->t->net, NULL);
}

static void on_client_closed(void *arg)
{
    struct session *s = arg;

    if (--s->closing == 0 && s->ending)
        pool_stop(s->t->pool, s->t->net, call_begin(s->t->net, &s->msg, on_pool_stopped));
}

static void check_lookups_on_loop(struct msg *msg)
{
    struct session *s = container_of(msg, struct session, msg);

    s->t->lookup_hangs = s->closing > 0 || (s->t->client && client_is_resolving(s->t->client));
    wake_main_thread(s);
}

static void close_client_on_loop(struct msg *msg)
{
    struct session *s = container_of(msg, struct session, msg);

    s->ending = true;
    s->closing++;
    if (s->t->client)
        client_close(s->t->client, on_client_closed, s);
    else
        on_client_closed(s);
}

/* ---- the main thread ---- */

/* Has the NET loop call `run`, and waits until the loop calls wake_main_thread(). In the simulator, the loop
 * has no thread of its own, so this function lets the loop run meanwhile. */
static void run_on_loop(struct session *s, void (*run)(struct msg *msg))
{
    const struct tool_world *world = s->t->world;

    loop_post(s->t->net, &s->msg, run);
    if (world->yield)
        while (!system_semaphore_try_wait(&s->loop_done))
            world->yield(world->arg);
    else
        system_semaphore_wait(&s->loop_done);
}

/* Begins to close the client and to stop the loops; main() waits for them. The session's memory goes to
 * t->arena, so that it lasts until tool_end(). */
static void close_session(struct tool *t)
{
    struct session *s = t->session;

    run_on_loop(s, check_lookups_on_loop);
    arena_take(&t->arena, &s->arena);
    loop_post(t->net, &s->msg, close_client_on_loop);
}

/* Any user may ask for the id. */
static const char *find_cluster_id(struct tool *t)
{
    struct DescribeClusterRequest *in = session_request(t, API_DescribeCluster);

    if (t->to_controllers)
        in->endpoint_type = CONTROLLER_ENDPOINTS;

    struct client_call *call = session_queue_call(t, client_any(), API_DescribeCluster, in);

    call->timeout_ns = CLUSTER_ID_TIMEOUT_S * NS_PER_S;
    session_wait(t);

    const struct DescribeClusterResponse *out = call->err ? NULL : call->out;

    return out && out->cluster_id.len > 0 ? arena_str(&t->arena, out->cluster_id) : NULL;
}

bool session_open(struct tool *t)
{
    struct session *s = arena_alloc(&t->arena, sizeof(*s));

    s->t = t;
    s->end = &s->first;
    arena_init(&s->arena, t->heap, SIZE_MAX);
    system_semaphore_init(&s->loop_done);
    tool_start_net_loop(t);
    t->world->interruptible(t->world->arg);
    t->options.ready = on_connection_ready;
    t->options.ready_arg = s;
    t->session = s;
    t->cleanup = close_session;
    t->find_cluster_id = find_cluster_id;
    run_on_loop(s, create_client_on_loop);
    return s->err == E_OK;
}

void session_lend(struct tool *owner, struct tool *guest)
{
    struct session *s = owner->session;

    guest->session = s;
    guest->net = owner->net;
    guest->pool = owner->pool;
    guest->client = owner->client;
    guest->client_settings = owner->client_settings;
    guest->options = owner->options;
    (void)client_security_ref(guest->options.security); /* for tool_end() */
    s->t = guest;
    s->is_lent = true;
    session_forget_leaders(guest);
}

void session_take_back(struct tool *owner, struct tool *guest)
{
    struct session *s = owner->session;

    owner->client = guest->client; /* A retry may have replaced the client. */
    s->t = owner;
    s->is_lent = s->retry = false;
    s->retry_until = 0;
    session_reset_arena(owner);
}

/* A guest's own timeout applies unless --command-config has one, as in a session of its own. */
static void begin_as_guest(struct tool *t)
{
    const bool is_timeout_set = properties_get(&t->client_settings, "default.api.timeout.ms") ||
                                properties_get(&t->client_settings, "request.timeout.ms");

    if (t->timeout_ms > 0 && !is_timeout_set)
        t->options.timeout_ns = t->timeout_ms * NS_PER_MS;
}

bool session_begin(struct tool *t)
{
    if (t->session && t->session->is_lent) {
        begin_as_guest(t);
        return !t->ended;
    }
    bool controllers = flag_is_present(&t->flags, "bootstrap-controller");
    const char *flag = controllers ? "bootstrap-controller" : "bootstrap-server";

    if (controllers && flag_given(&t->flags, "bootstrap-server"))
        tool_usage(t, "give either --bootstrap-server or --bootstrap-controller, not both");
    if (t->ended || !tool_read_client_options(t, flag))
        return false;
    if (!session_open(t))
        tool_usage(t, "--%s takes host:port, or several of them separated by commas, not \"%s\"", flag,
                   t->options.bootstrap);
    return !t->ended;
}

bool session_move(struct tool *t, const char *servers, bool to_controllers)
{
    t->options.bootstrap = servers;
    t->to_controllers = to_controllers;
    run_on_loop(t->session, reconnect_on_loop);
    if (t->session->err)
        tool_usage(t, "\"%s\" isn't host:port, or several of them separated by commas", servers);
    return !t->ended;
}

struct arena *session_arena(struct tool *t)
{
    return &t->session->arena;
}

void *session_request(struct tool *t, int16_t api_key)
{
    const struct proto_api *api = proto_api(api_key);

    ASSERT(api);
    return proto_new(api->request, &t->session->arena, 1);
}

void session_reset_arena(struct tool *t)
{
    ASSERT(!t->session->first);
    arena_reset(&t->session->arena);
}

const struct client_call *session_list_controllers(struct tool *t)
{
    struct DescribeClusterRequest *in = session_request(t, API_DescribeCluster);

    in->endpoint_type = CONTROLLER_ENDPOINTS;
    struct client_call *call = session_try(t, client_any(), API_DescribeCluster, in);
    const struct DescribeClusterResponse *out = call->out;
    if (out)
        each (controller, out->brokers)
            session_set_node_address(t, controller->broker_id, controller->host, (uint16_t)controller->port);
    return call;
}

struct client_route session_controller_route(struct tool *t)
{
    if (!t->to_controllers)
        return client_any();
    const struct DescribeClusterResponse *out = session_list_controllers(t)->out;
    if (out)
        each (controller, out->brokers)
            if (controller->broker_id == out->controller_id)
                return client_node(out->controller_id);
    return client_any(); /* if no controller is active, the request's response will report that */
}

struct client_call *session_queue_call(struct tool *t, struct client_route route, int16_t api_key,
                                       const void *in)
{
    struct session *s = t->session;
    struct queued_call *a = arena_alloc(&s->arena, sizeof(*a));

    client_call_init(&a->call, api_key, route, in, &s->arena);
    if (s->is_lent) /* The client's default is the owner's timeout. */
        a->call.timeout_ns = t->options.timeout_ns;
    a->call.done = on_call_done;
    a->call.arg = s;
    *s->end = a;
    s->end = &a->next;
    return &a->call;
}

void session_wait(struct tool *t)
{
    struct session *s = t->session;

    if (s->first)
        run_on_loop(s, send_queued_calls_on_loop);
    s->first = NULL;
    s->end = &s->first;
}

struct client_call *session_try(struct tool *t, struct client_route route, int16_t api_key, const void *in)
{
    struct client_call *call = session_queue_call(t, route, api_key, in);

    session_wait(t);
    return call;
}

const void *session_send(struct tool *t, struct client_route route, int16_t api_key, const void *in)
{
    return tool_response_or_fail(t, session_try(t, route, api_key, in));
}

const struct MetadataResponse *session_list_brokers(struct tool *t)
{
    struct MetadataRequest *in = session_request(t, API_Metadata);

    in->topics.n = 0;
    in->allow_auto_topic_creation = false;
    return session_send(t, client_any(), API_Metadata, in);
}

const struct MetadataResponse *session_list_topics(struct tool *t, const char *name)
{
    struct MetadataRequest *in = session_request(t, API_Metadata);

    in->topics.n = -1;
    in->allow_auto_topic_creation = false;
    if (name) {
        PROTO_ARRAY_NEW(session_arena(t), MetadataRequest_MetadataRequestTopic, in->topics, 1);
        in->topics.v[0].name = SLICE(name);
    }
    return session_send(t, client_any(), API_Metadata, in);
}

void session_call(struct tool *t, struct client_call *call)
{
    session_call_all(t, call, 1);
}

void session_call_all(struct tool *t, struct client_call *calls, int n)
{
    struct session *s = t->session;

    for (int i = 0; i < n; i++) {
        calls[i].done = on_call_done;
        calls[i].arg = s;
    }
    s->call = calls;
    s->pending = n;
    run_on_loop(s, send_call_on_loop);
}

bool session_schedule_retry(struct tool *t)
{
    struct session *s = t->session;
    int64_t now = session_now(t);

    if (!s->retry_until)
        s->retry_until = now + t->options.timeout_ns;
    if (now > s->retry_until)
        return false;
    t->ended = s->retry = true;
    return true;
}

bool session_retry_if_leader_moved(struct tool *t, int16_t code)
{
    return code == err_wire(E_NOT_LEADER_OR_FOLLOWER) && session_schedule_retry(t);
}

bool session_should_repeat(struct tool *t)
{
    if (!t->session->retry) {
        t->session->retry_until = 0;
        return false;
    }
    session_restart(t, RETRY_MS);
    return true;
}

void session_restart(struct tool *t, int ms)
{
    tool_flush(t);
    session_pause(t, ms);
    run_on_loop(t->session, reconnect_on_loop);
    session_reset_arena(t);
    t->ended = t->session->retry = false;
    t->exit = EXIT_OK;
}

void session_set_node_address(struct tool *t, int32_t node, struct slice host, uint16_t port)
{
    struct session *s = t->session;

    s->node = node;
    s->host = host;
    s->port = port;
    run_on_loop(s, set_address_on_loop);
}

void session_forget_leaders(struct tool *t)
{
    run_on_loop(t->session, forget_leaders_on_loop);
}

void session_watch_node(struct tool *t, int32_t node)
{
    t->session->node = node;
    run_on_loop(t->session, watch_node_on_loop);
}

bool session_has_reconnected(struct tool *t)
{
    return t->session->reconnected;
}

void session_pause(struct tool *t, int ms)
{
    t->session->pause_ms = ms;
    run_on_loop(t->session, start_pause_on_loop);
}

int64_t session_now(struct tool *t)
{
    run_on_loop(t->session, read_clock_on_loop);
    return t->session->now;
}

const char *session_find_registry(struct tool *t, const char **cluster_id, const char **why)
{
    const struct client_call *call =
        session_try(t, client_any(), API_DescribeCluster, session_request(t, API_DescribeCluster));
    const struct DescribeClusterResponse *out = call->err ? NULL : call->out;

    *why = call->err && call->err != E_UNSUPPORTED_VERSION ? tool_call_error_text(t, call) : NULL;
    *cluster_id = out ? arena_str(&t->arena, out->cluster_id) : NULL;
    return out && out->schema_registry.len > 0 ? arena_str(&t->arena, out->schema_registry) : NULL;
}
