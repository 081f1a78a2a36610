#include "broker/liveness/liveness_client.h"
#include "base/call.h"
#include "base/check.h"
#include "broker/peer/client.h"
#include "broker/peer/controller_channel.h"
#include "broker/peer/dial.h"
#include "broker/peer/leader_apis.h"
#include "broker/voters/raft_transport.h"
#include "proto_gen.h"
#include <stdio.h>

enum { CALL_MS = 2000 };
_Static_assert((int)LIVENESS_VOTERS_MAX <= (int)RAFT_PEERS_MAX,
               "control.dead has room for all voters that are reported dead");

/* A connection to one voter. It belongs to net[0]. */
struct voter_connection {
    struct liveness_client *liveness;
    int32_t node;
    struct client *client; /* NULL before the first dial */
    struct client_call call;
    struct BrokerHeartbeatRequest in;
    struct arena arena;
    struct timer again;
    int64_t retry_ms;
    int64_t sent_epoch; /* the broker epoch that was sent on this connection; -1: none */
    bool asking, waiting;
    bool wanted; /* it is a voter */
    bool dead;   /* reported dead */
};

struct liveness_client {
    struct node *node;
    struct loop *control;
    struct liveness_client_ops ops;
    /* ---- control loop ---- */
    struct net_loop *net; /* NULL: not open yet */
    int32_t voters[QUORUM_VOTERS_MAX];
    int n_voters;
    int64_t epoch;
    bool ended;
    struct msg end;
    struct msg *ended_msg;
    /* ---- net[0] ---- */
    struct voter_connection *connections[LIVENESS_VOTERS_MAX];
    int n;
    int64_t epoch_to_send; /* the broker epoch that all voters should get; -1: none yet */
    int n_clients;
    bool ending;
};

/* ---- reports to the control loop ---- */

struct voter_status {
    struct msg msg;
    struct liveness_client *liveness;
    int32_t node;
    bool dead;
};

static void status_arrived(struct msg *msg)
{
    struct voter_status *t = container_of(msg, struct voter_status, msg);
    struct liveness_client *p = t->liveness;

    if (!p->ended)
        p->ops.voter_dead(p->ops.arg, t->node, t->dead);
    heap_free(p->node->heap, t);
}

static void status_post(struct voter_connection *at, bool dead)
{
    struct voter_status *t;

    if (at->dead == dead)
        return;
    at->dead = dead;
    t = heap_alloc(at->liveness->node->heap, sizeof(*t));
    *t = (struct voter_status){
        .msg = {.run = status_arrived}, .liveness = at->liveness, .node = at->node, .dead = dead};
    loop_post(at->liveness->control, &t->msg, t->msg.run);
}

/* ---- one connection ---- */

static void send_if_needed(struct voter_connection *at);

static void on_retry(struct timer *timer)
{
    struct voter_connection *at = container_of(timer, struct voter_connection, again);

    at->waiting = false;
    send_if_needed(at);
}

static void wait_and_retry(struct voter_connection *at)
{
    struct loop *loop = at->liveness->net->loop;

    at->waiting = true;
    timer_set(loop, &at->again, loop_now(loop) + at->retry_ms * NS_PER_MS);
    at->retry_ms = 2 * at->retry_ms < LIVENESS_RETRY_MAX_MS ? 2 * at->retry_ms : LIVENESS_RETRY_MAX_MS;
}

static void connection_ended(void *arg)
{
    struct voter_connection *at = arg;

    at->sent_epoch = -1;
    if (at->liveness->ending || at->asking || at->waiting)
        return;
    wait_and_retry(at);
    at->retry_ms = LIVENESS_RETRY_MS; /* the voter may ask to reconnect again, and then it won't wait long */
}

/* Any answer will do: the voter knows this connection now. */
static void heartbeat_answered(struct client_call *call)
{
    struct voter_connection *at = call->arg;

    at->asking = false;
    if (at->liveness->ending)
        return;
    if (call->err) {
        at->sent_epoch = -1;
        if (at->wanted && call->err == E_REFUSED)
            status_post(at, true);
        wait_and_retry(at);
        return;
    }
    status_post(at, false);
    at->retry_ms = LIVENESS_RETRY_MS;
    at->sent_epoch = at->in.broker_epoch;
    send_if_needed(at);
}

static void client_make(struct voter_connection *at)
{
    struct liveness_client *p = at->liveness;
    char id[32];
    struct client_options o = dial_options(p->net, DIAL_CONTROLLERS, id, CALL_MS);
    enum err err;

    snprintf(id, sizeof(id), "broker-%d", p->node->id);
    o.ready = leader_apis_learn;
    o.ready_arg = p->node->leader_apis;
    o.ended = connection_ended;
    o.ended_arg = at;
    err = client_new(&o, &at->client);
    ASSERT(!err); /* the list is empty, so it can't be wrong */
    p->n_clients++;
}

static void heartbeat_send(struct voter_connection *at)
{
    arena_reset(&at->arena);
    proto_defaults(&BrokerHeartbeatRequest_type, &at->in);
    at->in.broker_id = at->liveness->node->id;
    at->in.broker_epoch = at->liveness->epoch_to_send;
    at->in.current_metadata_offset = -1;
    client_call_init(&at->call, API_BrokerHeartbeat, client_node(at->node), &at->in, &at->arena);
    at->call.done = heartbeat_answered;
    at->call.arg = at;
    at->asking = true;
    client_send(at->client, &at->call);
}

/* Sends a heartbeat if the voter hasn't got the current epoch. */
static void send_if_needed(struct voter_connection *at)
{
    const struct liveness_client *p = at->liveness;
    struct slice host;
    uint16_t port;

    if (p->ending || at->asking || at->waiting || !at->wanted || p->epoch_to_send < 0 ||
        at->sent_epoch == p->epoch_to_send)
        return;
    if (!controller_address_find(p->net, at->node, &host, &port)) {
        wait_and_retry(at);
        return;
    }
    if (!at->client)
        client_make(at);
    client_place(at->client, at->node, host, port);
    heartbeat_send(at);
}

/* ---- the voters ---- */

static struct voter_connection *connection_of(struct liveness_client *p, int32_t node)
{
    struct voter_connection *at;

    for (int i = 0; i < p->n; i++)
        if (p->connections[i]->node == node)
            return p->connections[i];
    if (p->n == LIVENESS_VOTERS_MAX)
        return NULL;
    at = heap_alloc(p->node->heap, sizeof(*at));
    at->liveness = p;
    at->node = node;
    at->sent_epoch = -1;
    at->retry_ms = LIVENESS_RETRY_MS;
    at->again.fire = on_retry;
    list_init(&at->again.link);
    arena_init(&at->arena, p->node->heap, SIZE_MAX);
    p->connections[p->n++] = at;
    return at;
}

struct voter_update {
    struct msg msg;
    struct liveness_client *liveness;
    int32_t voters[QUORUM_VOTERS_MAX];
    int n;
    int64_t epoch;
};

static bool votes(const struct voter_update *news, int32_t node)
{
    for (int i = 0; i < news->n; i++)
        if (news->voters[i] == node)
            return true;
    return false;
}

static void update_run(struct msg *msg)
{
    struct voter_update *news = container_of(msg, struct voter_update, msg);
    struct liveness_client *p = news->liveness;

    p->epoch_to_send = news->epoch;
    for (int i = 0; i < news->n && !p->ending; i++)
        if (news->voters[i] != p->node->id)
            (void)connection_of(p, news->voters[i]);
    for (int i = 0; i < p->n && !p->ending; i++) {
        struct voter_connection *at = p->connections[i];

        at->wanted = votes(news, at->node);
        if (at->client && !at->wanted)
            client_disconnect(at->client, at->node);
        if (!at->wanted)
            status_post(at, false);
        send_if_needed(at);
    }
    heap_free(p->node->heap, news);
}

static void update_post(struct liveness_client *p)
{
    struct voter_update *news;

    if (!p->net || p->ended)
        return;
    news = heap_alloc(p->node->heap, sizeof(*news));
    news->msg.run = update_run;
    news->liveness = p;
    news->epoch = p->epoch;
    news->n = p->n_voters;
    memcpy(news->voters, p->voters, sizeof(news->voters));
    loop_post(p->net->loop, &news->msg, news->msg.run);
}

void liveness_client_open(struct liveness_client *p, struct net_loop *net)
{
    p->net = net;
    update_post(p);
}

void liveness_client_set_voters(struct liveness_client *p, const int32_t *nodes, int n)
{
    ASSERT(n <= QUORUM_VOTERS_MAX);
    p->n_voters = n;
    memcpy(p->voters, nodes, (size_t)n * sizeof(*nodes));
    update_post(p);
}

void liveness_client_set_epoch(struct liveness_client *p, int64_t epoch)
{
    p->epoch = epoch;
    update_post(p);
}

/* ---- beginning and end ---- */

struct liveness_client *liveness_client_new(struct node *node, struct loop *control,
                                            const struct liveness_client_ops *ops)
{
    struct liveness_client *p = heap_alloc(node->heap, sizeof(*p));

    p->node = node;
    p->control = control;
    p->ops = *ops;
    p->epoch = p->epoch_to_send = -1;
    return p;
}

static void all_closed(struct liveness_client *p)
{
    loop_return(p->ended_msg);
}

static void client_closed(void *arg)
{
    struct liveness_client *p = arg;

    if (--p->n_clients == 0)
        all_closed(p);
}

static void end_run(struct msg *msg)
{
    struct liveness_client *p = container_of(msg, struct liveness_client, end);

    p->ending = true;
    for (int i = 0; i < p->n; i++)
        timer_stop(&p->connections[i]->again);
    if (p->n_clients == 0) {
        all_closed(p);
        return;
    }
    for (int i = 0; i < p->n; i++)
        if (p->connections[i]->client)
            client_close(p->connections[i]->client, client_closed, p);
}

void liveness_client_stop(struct liveness_client *p, struct msg *ended)
{
    ASSERT(!p->ended);
    p->ended = true;
    p->ended_msg = ended;
    if (p->net)
        loop_post(p->net->loop, &p->end, end_run);
    else
        loop_return(ended);
}

void liveness_client_drop(struct liveness_client *p)
{
    ASSERT(p->ended);
    for (int i = 0; i < p->n; i++) {
        arena_drop(&p->connections[i]->arena);
        heap_free(p->node->heap, p->connections[i]);
    }
    heap_free(p->node->heap, p);
}
