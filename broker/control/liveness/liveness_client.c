#include "broker/control/liveness/liveness_client.h"
#include "base/call.h"
#include "base/check.h"
#include "base/trace.h"
#include "broker/control/voters/raft_transport.h"
#include "broker/peer/channel.h"
#include "broker/peer/leader_apis.h"
#include "net/backoff.h"
#include "proto/schema/BrokerHeartbeat.h"

enum { CALL_MS = 2000 };
static_assert((int)LIVENESS_VOTERS_MAX <= (int)RAFT_PEERS_MAX,
              "control.dead has space for all voters that are reported dead");

/* A connection to one voter. It belongs to net[0]. */
struct voter_connection {
    struct liveness_client *liveness;
    int32_t node;
    struct backoff backoff;
    /* The broker epoch that was sent on this connection, or -1 if a heartbeat is due. */
    int64_t sent_epoch;
    int n_sending;      /* heartbeats without a response so far */
    bool has_responded; /* the last heartbeat that has ended got a response */
    bool wanted;        /* the node is a voter at present */
    bool dead;          /* the node has been reported as dead */
};

struct heartbeat {
    struct voter_connection *connection;
    struct node_call call;
    struct BrokerHeartbeatRequest in;
    struct arena arena;
    int64_t sent_ms;
};

struct liveness_client {
    struct node *node;
    struct loop *control;
    struct liveness_client_ops ops;
    int32_t interval_ms; /* the interval of fast heartbeats, or 0 if none are sent */
    /* ---- control loop ---- */
    struct net_loop *net; /* NULL: not open yet */
    int32_t voters[QUORUM_VOTERS_MAX];
    int n_voters;
    int64_t epoch;
    struct msg stop;
    struct msg *stopped; /* the call of liveness_client_stop() */
    /* ---- net[0] ---- */
    struct channel *channel;
    struct voter_connection *connections[LIVENESS_VOTERS_MAX];
    int n;
    int64_t epoch_to_send; /* the broker epoch that all voters should get; -1: none yet */
    struct timer repeat;
    bool ending;
};

int64_t full_heartbeat_interval_ms(const struct config *c)
{
    int64_t ms = config_int(c, C_broker_heartbeat_interval_ms);

    return max(ms, FULL_HEARTBEAT_MS);
}

/* Returns 0 if broker.heartbeat.interval.ms is so long that the full heartbeats are enough. */
static int32_t fast_heartbeat_interval_ms(const struct config *c)
{
    int64_t ms = config_int(c, C_broker_heartbeat_interval_ms);

    return ms >= FULL_HEARTBEAT_MS ? 0 : (int32_t)max(ms, 1);
}

int64_t kafka_heartbeat_interval_ms(const struct config *c)
{
    int64_t fast_ms = fast_heartbeat_interval_ms(c);

    if (fast_ms > 0 && config_is_given(c, C_broker_heartbeat_interval_ms))
        return fast_ms;
    return full_heartbeat_interval_ms(c);
}

/* ---- reports to the control loop ---- */

struct voter_status {
    struct msg msg;
    struct liveness_client *liveness;
    int32_t node;
    bool dead;
};

static void on_voter_status(struct msg *msg)
{
    struct voter_status *t = container_of(msg, struct voter_status, msg);
    struct liveness_client *p = t->liveness;

    if (!p->stopped)
        p->ops.voter_dead(p->ops.arg, t->node, t->dead);
    heap_free(p->node->heap, t);
}

/* Tells the control loop that the voter is dead or alive, if that is news. */
static void post_voter_status(struct voter_connection *at, bool dead)
{
    if (at->dead == dead)
        return;
    at->dead = dead;
    struct voter_status *t = heap_alloc(at->liveness->node->heap, sizeof(*t));

    *t = (struct voter_status){.liveness = at->liveness, .node = at->node, .dead = dead};
    loop_post(at->liveness->control, &t->msg, on_voter_status);
}

/* ---- one connection ---- */

static void heartbeat_done(struct node_call *call);

/* Sends a heartbeat if one is due. On a connection that works, the heartbeat doesn't wait for earlier
 * responses: TCP may need seconds to get a response through a full link, and the controller must hear of this
 * broker meanwhile. */
static void send_heartbeat_if_needed(struct voter_connection *at)
{
    const struct liveness_client *p = at->liveness;
    const bool is_due = at->wanted && p->epoch_to_send >= 0 && at->sent_epoch != p->epoch_to_send;
    const bool must_wait = backoff_is_waiting(&at->backoff) || (at->n_sending > 0 && !at->has_responded);

    if (p->ending || !is_due || must_wait)
        return;
    struct heartbeat *h = heap_alloc(p->node->heap, sizeof(*h));

    *h = (struct heartbeat){.connection = at, .sent_ms = loop_now(p->net->loop) / NS_PER_MS};
    arena_init(&h->arena, p->node->heap, SIZE_MAX);
    proto_defaults(&BrokerHeartbeatRequest_type, &h->in);
    h->in.broker_id = p->node->id;
    h->in.broker_epoch = p->epoch_to_send;
    h->in.current_metadata_offset = -1;
    h->in.heartbeat_interval_ms = p->interval_ms;
    h->call = (struct node_call){.to = to_node(at->node),
                                 .api_key = API_BrokerHeartbeat,
                                 .is_patient = true,
                                 .only_to_weir = true,
                                 .in = &h->in,
                                 .arena = &h->arena,
                                 .done = heartbeat_done};
    at->n_sending++;
    at->sent_epoch = p->epoch_to_send;
    channel_send(p->channel, &h->call);
}

static void on_retry(struct timer *timer)
{
    send_heartbeat_if_needed(container_of(timer, struct voter_connection, backoff.timer));
}

static void renew_lease(const struct heartbeat *h)
{
    struct node *node = h->connection->liveness->node;
    const struct BrokerHeartbeatResponse *out = h->call.out;
    const struct lease_grant grant = {
        .asked_ms = h->sent_ms, .length_ms = out->lease_ms, .metadata_offset = out->metadata_offset};

    if (grant.length_ms > 0)
        lease_renew(&node->lease, &grant, io_clock(node->io) / NS_PER_MS);
    else if (grant.length_ms < 0)
        lease_refuse(&node->lease);
}

/* A refused connection shows that the voter is dead. E_UNSUPPORTED_VERSION shows that it is alive, and runs
 * Kafka. */
static void handle_failure(struct voter_connection *at, enum err err)
{
    at->sent_epoch = -1;
    if (at->wanted && (err == E_REFUSED || err == E_UNSUPPORTED_VERSION))
        post_voter_status(at, err == E_REFUSED);
    if (at->n_sending == 0) /* the heartbeats of one connection fail together, and count as one failure */
        backoff_wait(&at->backoff, at->liveness->net->loop);
}

/* Any response, even an error, means that the voter now counts this connection for this broker. */
static void handle_response(const struct heartbeat *h)
{
    struct voter_connection *at = h->connection;

    renew_lease(h);
    post_voter_status(at, false);
    backoff_reset(&at->backoff);
    send_heartbeat_if_needed(at);
}

static void heartbeat_done(struct node_call *call)
{
    struct heartbeat *h = container_of(call, struct heartbeat, call);
    struct voter_connection *at = h->connection;
    const struct liveness_client *p = at->liveness;

    at->n_sending--;
    at->has_responded = !call->err;
    if (!p->ending && call->err)
        handle_failure(at, call->err);
    else if (!p->ending)
        handle_response(h);
    arena_drop(&h->arena);
    heap_free(p->node->heap, h);
}

/* ---- the voters ---- */

static struct voter_connection *find_or_add_connection(struct liveness_client *p, int32_t node)
{
    for (int i = 0; i < p->n; i++)
        if (p->connections[i]->node == node)
            return p->connections[i];
    if (p->n == LIVENESS_VOTERS_MAX)
        return NULL;
    struct voter_connection *at = heap_alloc(p->node->heap, sizeof(*at));

    at->liveness = p;
    at->node = node;
    at->sent_epoch = -1;
    backoff_init(&at->backoff, on_retry);
    at->backoff.max_ms = p->interval_ms > 0 ? p->interval_ms : BACKOFF_BACKGROUND_MAX_MS;
    p->connections[p->n++] = at;
    return at;
}

/* Connects again soon, because the active controller may have closed the connection to see whether this
 * broker is alive. */
static void on_connection_ended(void *arg, int32_t node)
{
    struct liveness_client *p = arg;
    struct voter_connection *at = find_or_add_connection(p, node);

    at->sent_epoch = -1;
    at->has_responded = false;
    if (!p->ending && at->n_sending == 0 && !backoff_is_waiting(&at->backoff))
        timer_set(p->net->loop, &at->backoff.timer,
                  loop_now(p->net->loop) + LIVENESS_RECONNECT_DELAY_MS * NS_PER_MS);
}

/* Sends each voter a heartbeat, and sets the timer for the next fast heartbeats. A node that has no other
 * voter to call sets no timer. */
static void send_heartbeats(struct liveness_client *p)
{
    for (int i = 0; i < p->n; i++) {
        p->connections[i]->sent_epoch = -1;
        send_heartbeat_if_needed(p->connections[i]);
    }
    if (p->interval_ms > 0 && p->n > 0 && p->epoch_to_send >= 0)
        timer_set(p->net->loop, &p->repeat, loop_now(p->net->loop) + p->interval_ms * NS_PER_MS);
}

static void on_repeat_timer(struct timer *timer)
{
    struct liveness_client *p = container_of(timer, struct liveness_client, repeat);

    if (lease_tick(&p->node->lease, loop_now(p->net->loop) / NS_PER_MS))
        TRACE(p->node->io, lease_not_renewed, LEASE_PATIENCE_MS / 1000);
    send_heartbeats(p);
}

struct voter_update {
    struct msg msg;
    struct liveness_client *liveness;
    int32_t voters[QUORUM_VOTERS_MAX];
    int n;
    int64_t epoch;
};

static bool is_voter(const struct voter_update *update, int32_t node)
{
    for (int i = 0; i < update->n; i++)
        if (update->voters[i] == node)
            return true;
    return false;
}

static void apply_voter_update(struct msg *msg)
{
    struct voter_update *update = container_of(msg, struct voter_update, msg);
    struct liveness_client *p = update->liveness;

    p->epoch_to_send = update->epoch;
    for (int i = 0; i < update->n; i++)
        if (update->voters[i] != p->node->id)
            (void)find_or_add_connection(p, update->voters[i]);
    for (int i = 0; i < p->n; i++) {
        struct voter_connection *at = p->connections[i];

        at->wanted = is_voter(update, at->node);
        if (!at->wanted) {
            channel_cancel(p->channel, at->node);
            post_voter_status(at, false);
        }
    }
    send_heartbeats(p);
    heap_free(p->node->heap, update);
}

static void post_voter_update(struct liveness_client *p)
{
    struct voter_update *update;

    if (!p->net || p->stopped)
        return;
    update = heap_alloc(p->node->heap, sizeof(*update));
    update->liveness = p;
    update->epoch = p->epoch;
    update->n = p->n_voters;
    memcpy(update->voters, p->voters, sizeof(update->voters));
    loop_post(p->net->loop, &update->msg, apply_voter_update);
}

void liveness_client_open(struct liveness_client *p, struct net_loop *net)
{
    const struct channel_options o = {.home = net->loop,
                                      .net = net,
                                      .to = DIAL_CONTROLLERS,
                                      .timeout_ms = CALL_MS,
                                      .ready = leader_apis_learn,
                                      .ready_arg = p->node->leader_apis,
                                      .ended = on_connection_ended,
                                      .ended_arg = p};

    p->net = net;
    p->channel = channel_new(&o, "broker-%d", p->node->id);
    post_voter_update(p);
}

void liveness_client_set_voters(struct liveness_client *p, const int32_t *nodes, int n)
{
    ASSERT(n <= QUORUM_VOTERS_MAX);
    p->n_voters = n;
    memcpy(p->voters, nodes, (size_t)n * sizeof(*nodes));
    post_voter_update(p);
}

void liveness_client_set_epoch(struct liveness_client *p, int64_t epoch)
{
    p->epoch = epoch;
    post_voter_update(p);
}

/* ---- start and stop ---- */

struct liveness_client *liveness_client_new(struct node *node, struct loop *control,
                                            const struct liveness_client_ops *ops)
{
    struct liveness_client *p = heap_alloc(node->heap, sizeof(*p));

    p->node = node;
    p->control = control;
    p->ops = *ops;
    p->interval_ms = fast_heartbeat_interval_ms(node->config);
    p->repeat.fire = on_repeat_timer;
    p->epoch = p->epoch_to_send = -1;
    return p;
}

static void stop_on_net_loop(struct msg *msg)
{
    struct liveness_client *p = container_of(msg, struct liveness_client, stop);

    p->ending = true;
    timer_stop(&p->repeat);
    for (int i = 0; i < p->n; i++)
        backoff_reset(&p->connections[i]->backoff);
    channel_stop(p->channel, p->stopped);
}

void liveness_client_stop(struct liveness_client *p, struct msg *call)
{
    ASSERT(!p->stopped);
    p->stopped = call;
    if (p->net)
        loop_post(p->net->loop, &p->stop, stop_on_net_loop);
    else
        loop_return(call);
}

void liveness_client_drop(struct liveness_client *p)
{
    ASSERT(p->stopped);
    for (int i = 0; i < p->n; i++)
        heap_free(p->node->heap, p->connections[i]);
    heap_free(p->node->heap, p);
}
