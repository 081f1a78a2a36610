#include "broker/control/controller/controller_tasks.h"
#include "base/check.h"
#include "base/trace.h"
#include "broker/control/controller/give_way.h"
#include "broker/control/controller/log_elections.h"
#include "broker/control/liveness/broker_liveness.h"
#include "broker/control/liveness/liveness_client.h"
#include "broker/peer/dial.h"
#include "broker/peer/port_probe.h"
#include "metadata/program.h"
#include "metadata/token.h"
#include "proto/schema/CreateDelegationToken.h"

enum {
    ELECTIONS_MAX = 1000, /* the most partitions in one decision, as in Kafka */
    /* A new controller waits this long before it looks for leaderless partitions. By then it has fenced the
     * brokers that died with the previous controller. */
    LEADERLESS_CHECK_MS = 1000,
    DELETED_TOPICS_CHECK_MS = 5000
};

enum { ELECT_PREFERRED, ELECT_UNCLEAN, ELECT_LEADERLESS, REMOVE_TOKENS, FORGET_TOPICS, PERIODIC_TASKS };

/* A decision that runs periodically. Most are elections. */
struct periodic_task {
    ctl_decide_fn decide;
    const char *description; /* which leaders it elects, for the log */
    struct balance in;
    struct balance_done out;
    struct ctl_request ctl;
    struct arena arena;
    struct timer timer;
    struct controller_tasks *tasks;
    int64_t every_ms; /* 0 if the task isn't repeated */
    /* Each run first waits this long, and leaves out the brokers that register meanwhile. So a preferred
     * leader gets its partitions back only when DNS caches know its address. */
    int64_t delay_ms;
    bool in_flight;
};

struct controller_tasks {
    struct node *node;
    struct loop *loop;
    struct controller_tasks_ops ops;
    struct broker_liveness *liveness;
    struct give_way *give_way;
    struct log_elections *log_elections;
    struct port_prober *prober;
    struct timer check_brokers;
    struct periodic_task periodic[PERIODIC_TASKS];
    struct token_index tokens;
    /* The offset after the newest image. A broker that registers from now on gets at least this broker
     * epoch. */
    int64_t next_offset;
    bool open, leads, ended;
};

static void check_broker_liveness(struct controller_tasks *t);

static int64_t now_ms(const struct controller_tasks *t)
{
    return loop_now(t->loop) / NS_PER_MS;
}

/* ---- fencing a broker ---- */

struct fence_request {
    struct controller_tasks *tasks;
    struct ctl_request ctl;
    struct arena arena;
    struct broker_fence in;
    const char *why;
    bool fenced;
};

static void fence_done(struct ctl_request *r, enum err err)
{
    struct fence_request *f = container_of(r, struct fence_request, ctl);
    struct controller_tasks *t = f->tasks;

    if (!err && f->fenced)
        TRACE(t->node->io, broker_fenced, f->in.id, f->in.epoch, f->why);
    broker_liveness_fence_done(t->liveness, f->in.id);
    arena_drop(&f->arena);
    heap_free(t->node->heap, f);
}

static void submit_fence_request(void *arg, int32_t id, int64_t epoch, const char *why)
{
    struct controller_tasks *t = arg;
    struct fence_request *f = heap_alloc(t->node->heap, sizeof(*f));

    *f = (struct fence_request){.tasks = t, .in = {.id = id, .epoch = epoch}, .why = why};
    arena_init(&f->arena, t->node->heap, SIZE_MAX);
    f->ctl = (struct ctl_request){.decide = decide_fence_broker,
                                  .in = &f->in,
                                  .out = &f->fenced,
                                  .cause = why,
                                  .arena = &f->arena,
                                  .done = fence_done};
    t->ops.submit(t->ops.arg, &f->ctl);
}

/* ---- probing a broker's port ---- */

/* Returns the timeouts for judging brokers. A broker that sends fast heartbeats gets a short session, unless
 * the operator has set broker.session.timeout.ms, which then applies to all brokers. */
static struct liveness_rules liveness_rules_of(const struct config *c)
{
    int64_t session_ms = config_int(c, C_broker_session_timeout_ms);
    int64_t min_ms = LIVENESS_MIN_ELECTIONS * config_int(c, C_quorum_election_ms);

    if (config_is_given(c, C_broker_session_timeout_ms) || min_ms > session_ms)
        min_ms = session_ms;
    return (struct liveness_rules){.grace_ms = config_int(c, C_broker_fence_grace_ms),
                                   .session_ms = session_ms,
                                   .session_min_ms = min_ms};
}

struct broker_probe {
    struct controller_tasks *tasks;
    struct port_probe probe;
    int32_t id;
    int64_t epoch;
    char host[];
};

static void on_port_probe_done(struct port_probe *k)
{
    struct broker_probe *d = container_of(k, struct broker_probe, probe);
    struct controller_tasks *t = d->tasks;

    broker_liveness_probed(t->liveness, d->id, d->epoch, k->refused, now_ms(t));
    heap_free(t->node->heap, d);
    if (!t->ended)
        check_broker_liveness(t);
}

/* Tries to connect to a suspected broker's port. The probe waits as long as a short session lasts, because
 * even a late refusal from a distant broker ends the doubt sooner than the session would. */
static void start_port_probe(void *arg, const struct image_broker *b)
{
    struct controller_tasks *t = arg;
    const struct endpoint *e = dial_broker_endpoint(t->node, b);

    if (!e || !t->open || t->ended) {
        broker_liveness_probed(t->liveness, b->reg.id, b->reg.epoch, false, now_ms(t));
        return;
    }
    struct broker_probe *d = heap_alloc(t->node->heap, sizeof(*d) + e->host.len + 1);

    d->tasks = t;
    d->id = b->reg.id;
    d->epoch = b->reg.epoch;
    memcpy(d->host, e->host.p, e->host.len);
    d->probe = (struct port_probe){.node = d->id,
                                   .host = d->host,
                                   .port = e->port,
                                   .timeout_ms = liveness_rules_of(t->node->config).session_min_ms,
                                   .done = on_port_probe_done};
    port_prober_start(t->prober, &d->probe);
}

/* ---- checking brokers ---- */

static void check_broker_liveness(struct controller_tasks *t)
{
    int64_t again = t->leads && !t->ended ? broker_liveness_check(t->liveness, now_ms(t)) : INT64_MAX;

    if (again == INT64_MAX)
        timer_stop(&t->check_brokers);
    else
        timer_set(t->loop, &t->check_brokers, again * NS_PER_MS);
}

static void on_check_timer(struct timer *timer)
{
    check_broker_liveness(container_of(timer, struct controller_tasks, check_brokers));
}

void controller_tasks_set_image(struct controller_tasks *t, const struct image *image)
{
    t->next_offset = image->offset + 1;
    broker_liveness_set_image(t->liveness, image);
    give_way_set_image(t->give_way, image);
    log_elections_set_image(t->log_elections, image);
    if (t->leads)
        check_broker_liveness(t);
}

const struct broker_health *controller_tasks_health(const struct controller_tasks *t)
{
    return give_way_health(t->give_way);
}

const struct reported_logs *controller_tasks_logs(const struct controller_tasks *t)
{
    return log_elections_logs(t->log_elections);
}

void controller_tasks_set_own_epoch(struct controller_tasks *t, int64_t epoch)
{
    broker_liveness_set_own_epoch(t->liveness, epoch);
}

void controller_tasks_note_message(struct controller_tasks *t, int32_t node)
{
    broker_liveness_other_message(t->liveness, node, now_ms(t));
}

void controller_tasks_before_decision(struct controller_tasks *t, const struct control_call *call)
{
    if (call->handler->key == API_BrokerRegistration) {
        struct broker_registration *registration = (struct broker_registration *)call->in;

        if (registration_is_too_old(registration->request))
            TRACE(t->node->io, broker_too_old, registration->request->broker_id);
        broker_liveness_before_registration(t->liveness, registration, now_ms(t));
    } else if (call->handler->key == API_BrokerHeartbeat) {
        struct broker_heartbeat *beat = (struct broker_heartbeat *)call->in;

        broker_liveness_before_heartbeat(t->liveness, beat, now_ms(t));
        give_way_on_heartbeat(t->give_way, beat->request);
        log_elections_on_heartbeat(t->log_elections, beat->request);
    } else if (call->decide == decide_create_token || call->decide == decide_renew_token ||
               call->decide == decide_expire_token) {
        ((struct token_request *)call->in)->index = &t->tokens;
    }
}

void controller_tasks_after_decision(struct controller_tasks *t, const struct control_call *call)
{
    if (call->handler->key == API_BrokerHeartbeat)
        broker_liveness_after_heartbeat(t->liveness, call->in, call->out, call->ctl.after);
    else if (call->handler->key == API_AlterConfigs || call->handler->key == API_IncrementalAlterConfigs)
        give_way_on_settings_changed(t->give_way);
}

/* ---- fast heartbeats ---- */

struct fast_heartbeat {
    struct msg call;
    struct request *request;
};

/* Runs on the control loop. Notes that the broker is alive, and grants it a lease (node/lease.h). */
static void note_fast_heartbeat(struct msg *call)
{
    const struct request *r = container_of(call, struct fast_heartbeat, call)->request;
    struct controller_tasks *t = control_tasks(r->net->node->control);
    const struct control *control = t->node->control;
    const struct BrokerHeartbeatRequest *in = r->in;
    struct BrokerHeartbeatResponse *out = r->out;

    broker_liveness_fast_heartbeat(t->liveness, in, now_ms(t));
    out->lease_ms = (int32_t)broker_liveness_lease_ms(t->liveness, in->broker_id, in->broker_epoch,
                                                      control_quorum_view(control).leader);
    /* A broker that seems cut off may lose its leaderships without a handover, so it gets no lease. 0 is no
     * refusal: a broker that stays leader goes on without a lease after LEASE_PATIENCE_MS. */
    if (out->lease_ms > 0 && health_is_blamed(give_way_health(t->give_way), in->broker_id))
        out->lease_ms = 0;
    if (out->lease_ms > 0)
        out->metadata_offset = control_image(control)->offset;
    loop_return(call);
}

static void on_fast_heartbeat_noted(struct msg *call)
{
    request_respond(container_of(call, struct fast_heartbeat, call)->request);
}

void handle_fast_heartbeat(struct request *r)
{
    struct fast_heartbeat *h = arena_alloc(&r->arena, sizeof(*h));

    h->request = r;
    loop_call(r->net->loop, control_loop(r->net->node->control), &h->call, note_fast_heartbeat,
              on_fast_heartbeat_noted);
}

/* ---- connections of brokers ---- */

/* A connection on which a broker has sent a heartbeat. Its end tells the controller that the broker may have
 * died. */
struct broker_connection {
    struct conn_binding binding;
    struct list link; /* in net_loop.broker_connections */
    struct node *node;
    int32_t id;
    int64_t epoch;
    bool dedicated; /* the broker keeps this connection only to show that it is alive */
};

enum connection_event { CONNECTION_OPENED, CONNECTION_CLOSED };

/* A message from the connection's loop to the control loop: a broker's connection has opened or closed. */
struct connection_change {
    struct msg msg;
    struct node *node;
    int32_t id;
    int64_t epoch;
    enum connection_event event;
};

static void apply_connection_change(struct msg *msg)
{
    struct connection_change *n = container_of(msg, struct connection_change, msg);
    struct controller_tasks *t = control_tasks(n->node->control);

    if (n->event == CONNECTION_OPENED) {
        broker_liveness_connected(t->liveness, n->id, n->epoch);
    } else {
        broker_liveness_disconnected(t->liveness, n->id, n->epoch, now_ms(t));
        check_broker_liveness(t);
    }
    heap_free(n->node->heap, n);
}

static void connection_change_post(const struct broker_connection *l, enum connection_event event)
{
    struct connection_change *n = heap_alloc(l->node->heap, sizeof(*n));

    *n = (struct connection_change){.node = l->node, .id = l->id, .epoch = l->epoch, .event = event};
    loop_post(control_loop(l->node->control), &n->msg, apply_connection_change);
}

static void on_broker_connection_closed(struct conn_binding *binding)
{
    struct broker_connection *l = container_of(binding, struct broker_connection, binding);

    list_remove(&l->link);
    connection_change_post(l, CONNECTION_CLOSED);
    heap_free(l->node->heap, l);
}

void track_broker_connection(struct request *r, int32_t broker, int64_t epoch, bool dedicated)
{
    if (!r->conn) /* the connection has closed meanwhile */
        return;
    struct conn_binding *binding = request_binding(r, on_broker_connection_closed);
    struct broker_connection *tracked =
        binding ? container_of(binding, struct broker_connection, binding) : NULL;

    /* Only one object can be told of a connection's end, such as a Raft stream. Brokers send no heartbeats on
     * such a connection, so it needn't count. */
    if (!tracked && request_is_bound(r))
        return;
    if (tracked && tracked->id == broker && tracked->epoch == epoch)
        return;
    if (tracked) { /* the connection now belongs to another broker epoch */
        connection_change_post(tracked, CONNECTION_CLOSED);
    } else {
        tracked = heap_alloc(r->net->node->heap, sizeof(*tracked));
        tracked->binding.cut = on_broker_connection_closed;
        tracked->node = r->net->node;
        tracked->dedicated = dedicated;
        list_add(&r->net->broker_connections, &tracked->link);
        request_bind_connection(r, &tracked->binding);
    }
    tracked->id = broker;
    tracked->epoch = epoch;
    connection_change_post(tracked, CONNECTION_OPENED);
}

/* ---- closing connections, so that a live broker reconnects ---- */

static_assert((int)LIVENESS_RECONNECT_MS >= 2 * (int)LIVENESS_RECONNECT_DELAY_MS,
              "a live broker has reconnected by then");

/* A message from the control loop to a loop with connections: close this broker's liveness connections. */
struct close_connections {
    struct msg msg;
    struct net_loop *net;
    int32_t id;
    int64_t epoch;
};

static void close_liveness_connections(struct msg *msg)
{
    struct close_connections *a = container_of(msg, struct close_connections, msg);

    list_each (it, &a->net->broker_connections) {
        struct broker_connection *l = container_of(it, struct broker_connection, link);

        if (l->dedicated && l->id == a->id && l->epoch == a->epoch)
            conn_binding_close(&l->binding);
    }
    heap_free(a->net->node->heap, a);
}

static void force_broker_reconnect(void *arg, int32_t id, int64_t epoch)
{
    const struct controller_tasks *t = arg;

    for (int i = 0; i < t->node->n_net && !t->ended; i++) {
        struct close_connections *a = heap_alloc(t->node->heap, sizeof(*a));

        *a = (struct close_connections){.net = t->node->net[i], .id = id, .epoch = epoch};
        loop_post(a->net->loop, &a->msg, close_liveness_connections);
    }
}

/* ---- periodic decisions ---- */

static void periodic_schedule(struct periodic_task *r)
{
    struct controller_tasks *t = r->tasks;

    r->in.new_from_epoch = 0;
    if (t->leads && !t->ended && r->every_ms > 0)
        timer_set(t->loop, &r->timer, loop_now(t->loop) + r->every_ms * NS_PER_MS);
}

static void periodic_done(struct ctl_request *ctl, enum err err)
{
    struct periodic_task *r = container_of(ctl, struct periodic_task, ctl);
    struct controller_tasks *t = r->tasks;

    r->in_flight = false;
    if (!err && r->out.elected > 0)
        TRACE(t->node->io, leaders_elected, r->out.elected, r->description);
    /* A decision that has reached its limit of partitions continues at once. */
    if (!err && r->out.more && t->leads && !t->ended)
        timer_set(t->loop, &r->timer, loop_now(t->loop));
    else
        periodic_schedule(r);
}

static void periodic_submit(struct periodic_task *r)
{
    struct controller_tasks *t = r->tasks;

    if (!t->leads || t->ended || r->in_flight)
        return;
    r->in_flight = true;
    r->out = (struct balance_done){0};
    arena_reset(&r->arena);
    r->ctl = (struct ctl_request){
        .decide = r->decide, .in = &r->in, .out = &r->out, .arena = &r->arena, .done = periodic_done};
    t->ops.submit(t->ops.arg, &r->ctl);
}

static void on_periodic_timer(struct timer *timer)
{
    struct periodic_task *r = container_of(timer, struct periodic_task, timer);
    const struct controller_tasks *t = r->tasks;

    if (r->delay_ms > 0 && r->in.new_from_epoch == 0) {
        r->in.new_from_epoch = t->next_offset;
        timer_set(t->loop, timer, loop_now(t->loop) + r->delay_ms * NS_PER_MS);
    } else {
        periodic_submit(r);
    }
}

static void periodic_init(struct controller_tasks *t, struct periodic_task *r, ctl_decide_fn decide,
                          const char *description, int64_t every_ms)
{
    r->tasks = t;
    r->decide = decide;
    r->description = description;
    r->every_ms = min(every_ms, INT32_MAX); /* the deadline must fit into nanoseconds */
    r->in = (struct balance){.max = ELECTIONS_MAX};
    r->timer.fire = on_periodic_timer;
    arena_init(&r->arena, t->node->heap, SIZE_MAX);
}

/* ---- start and stop ---- */

void controller_tasks_set_active(struct controller_tasks *t, bool leads)
{
    t->leads = leads;
    broker_liveness_set_active(t->liveness, leads, now_ms(t));
    give_way_set_active(t->give_way, leads && !t->ended);
    log_elections_set_active(t->log_elections, leads && !t->ended);
    if (!leads)
        token_index_clear(&t->tokens);
    check_broker_liveness(t);
    for (int i = 0; i < PERIODIC_TASKS; i++) {
        timer_stop(&t->periodic[i].timer);
        periodic_schedule(&t->periodic[i]);
    }
    if (leads && !t->ended)
        timer_set(t->loop, &t->periodic[ELECT_LEADERLESS].timer,
                  loop_now(t->loop) + (int64_t)LEADERLESS_CHECK_MS * NS_PER_MS);
}

void controller_tasks_open(struct controller_tasks *t, struct net_loop *net)
{
    port_prober_open(t->prober, net);
    t->open = true;
}

void controller_tasks_stop(struct controller_tasks *t, struct msg *ended)
{
    t->ended = true;
    give_way_set_active(t->give_way, false);
    log_elections_set_active(t->log_elections, false);
    timer_stop(&t->check_brokers);
    for (int i = 0; i < PERIODIC_TASKS; i++)
        timer_stop(&t->periodic[i].timer);
    port_prober_stop(t->prober, ended);
}

struct controller_tasks *controller_tasks_new(struct node *node, struct loop *control,
                                              const struct controller_tasks_ops *ops)
{
    struct controller_tasks *t = heap_alloc(node->heap, sizeof(*t));
    const struct config *c = node->config;
    const struct broker_liveness_ops liveness = {.probe = start_port_probe,
                                                 .fence = submit_fence_request,
                                                 .reconnect = force_broker_reconnect,
                                                 .arg = t};
    const struct liveness_rules rules = liveness_rules_of(c);
    int64_t every_ms = config_int(c, C_leader_imbalance_check_interval_seconds) * 1000;

    token_index_init(&t->tokens, node->heap);
    t->node = node;
    t->loop = control;
    t->ops = *ops;
    t->check_brokers.fire = on_check_timer;
    t->liveness = broker_liveness_new(node->heap, node->id, &rules, &liveness);
    t->give_way = give_way_new(node, control, ops);
    t->log_elections = log_elections_new(node, control, ops);
    t->prober = port_prober_new(node, control);
    periodic_init(t, &t->periodic[ELECT_PREFERRED], decide_balance_leaders, "preferred replicas",
                  config_bool(c, C_auto_leader_rebalance_enable) ? every_ms : 0);
    t->periodic[ELECT_PREFERRED].delay_ms = config_int(c, C_dns_cache_ms);
    periodic_init(t, &t->periodic[ELECT_UNCLEAN], decide_unclean_leaders,
                  "unclean, for partitions without a leader", every_ms);
    periodic_init(t, &t->periodic[ELECT_LEADERLESS], decide_stranded_leaders,
                  "for partitions that the previous controller left without a leader", 0);
    periodic_init(t, &t->periodic[REMOVE_TOKENS], decide_remove_expired_tokens, NULL,
                  config_int(c, C_delegation_token_expiry_check_interval_ms));
    periodic_init(t, &t->periodic[FORGET_TOPICS], decide_forget_deleted_topics, NULL,
                  DELETED_TOPICS_CHECK_MS);
    return t;
}

void controller_tasks_drop(struct controller_tasks *t)
{
    for (int i = 0; i < PERIODIC_TASKS; i++) {
        ASSERT(!t->periodic[i].in_flight);
        arena_drop(&t->periodic[i].arena);
    }
    token_index_clear(&t->tokens);
    broker_liveness_drop(t->liveness);
    give_way_drop(t->give_way);
    log_elections_drop(t->log_elections);
    port_prober_drop(t->prober);
    heap_free(t->node->heap, t);
}
