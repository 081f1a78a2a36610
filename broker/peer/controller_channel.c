#include "broker/peer/controller_channel.h"
#include "base/call.h"
#include "base/check.h"
#include "broker/peer/dial.h"
#include "broker/peer/leader_apis.h"
#include "proto_gen.h"
#include <stdio.h>

struct controller_channel {
    struct node *node;
    struct loop *control;
    int32_t leader;      /* -1: unknown */
    struct list waiting; /* for a leader or for a retry */
    struct list sent;    /* handed to the NET loop */
    struct timer former_leader_timer;
    bool ending;
    bool closed;
    struct msg close;
    struct msg *ended; /* posted when `closed` is set */
    /* used by the NET loop */
    struct net_loop *net;
    struct client *client; /* NULL before the first call */
    bool closing;
};

/* ---- on the NET loop ---- */

static void call_returned(struct msg *msg);

static void call_return(struct channel_call *c)
{
    loop_post(c->channel->control, &c->msg, call_returned);
}

static void call_answered(struct client_call *call)
{
    struct channel_call *c = container_of(call, struct channel_call, call);

    c->out = call->out;
    c->version = call->version;
    c->err = call->err;
    if (!c->err && c->read)
        c->err = c->read(c);
    call_return(c);
}

static enum err client_open(struct controller_channel *u)
{
    char id[32];
    struct client_options o;

    if (u->client)
        return E_OK;
    snprintf(id, sizeof(id), "broker-%d", u->node->id);
    o = dial_options(u->net, DIAL_CONTROLLERS, id, CHANNEL_GRACE_MS);
    o.ready = leader_apis_learn;
    o.ready_arg = u->node->leader_apis;
    return client_new(&o, &u->client);
}

bool controller_address_find(const struct net_loop *net, int32_t id, struct slice *host, uint16_t *port)
{
    const struct config *config = net->node->config;
    const struct config_list names = config_list(config, C_controller_listener_names);
    const struct image_controller *c = net->image ? image_controller(net->image, id) : NULL;
    int n;
    const struct config_voter *voters = config_voters(config, &n);

    for (int i = 0; i < n; i++) {
        if (voters[i].id != id)
            continue;
        *host = SLICE(voters[i].host);
        *port = voters[i].port;
        return true;
    }
    for (int i = 0; c && i < c->reg.n_endpoints; i++) {
        if (names.n == 0 || !slice_eq(c->reg.endpoints[i].name, SLICE(names.v[0])))
            continue;
        *host = c->reg.endpoints[i].host;
        *port = c->reg.endpoints[i].port;
        return true;
    }
    return false;
}

/* At least 1: 0 means that the request has no time limit. */
static int32_t time_left_ms(const struct channel_call *c)
{
    int64_t ms = (c->deadline - loop_now(c->channel->net->loop)) / NS_PER_MS;

    return ms < 1 ? 1 : ms > INT32_MAX ? INT32_MAX : (int32_t)ms;
}

/* The timeout of one attempt. After it the call is sent again, to the leader of that time. */
static int64_t try_ns(const struct channel_call *c)
{
    int64_t left = c->deadline - loop_now(c->channel->net->loop) + (int64_t)CHANNEL_GRACE_MS * NS_PER_MS;
    int64_t most = config_int(c->channel->node->config, C_controller_socket_timeout_ms) * NS_PER_MS;

    if (most > 0 && left > most)
        left = most;
    return left > NS_PER_MS ? left : NS_PER_MS;
}

static void call_send(struct msg *msg)
{
    struct channel_call *c = container_of(msg, struct channel_call, msg);
    struct controller_channel *u = c->channel;
    struct slice host;
    uint16_t port;

    c->err = u->closing ? E_CANCELED : client_open(u);
    if (!c->err && !controller_address_find(u->net, c->to, &host, &port))
        c->err = E_BROKER_NOT_AVAILABLE;
    if (!c->err && c->make && !c->made)
        c->err = c->make(c);
    if (c->err) {
        call_return(c);
        return;
    }
    c->made = true;
    if (c->left_ms)
        *c->left_ms = time_left_ms(c);
    client_place(u->client, c->to, host, port);
    client_call_init(&c->call, c->api_key, client_node(c->to), c->in, c->arena);
    if (c->version_min || c->version_max) {
        c->call.version_min = c->version_min;
        c->call.version_max = c->version_max;
    }
    c->call.timeout_ns = try_ns(c);
    c->call.response_more = c->response_more;
    c->call.done = call_answered;
    client_send(u->client, &c->call);
}

/* ---- on the control loop ---- */

static void call_ended(struct msg *msg)
{
    struct channel_call *c = container_of(msg, struct channel_call, msg);

    c->done(c); /* may free c */
}

static void call_end(struct channel_call *c, enum err err)
{
    list_remove(&c->link);
    timer_stop(&c->timer);
    c->err = err;
    loop_post(c->channel->control, &c->msg, call_ended);
}

static void call_try(struct channel_call *c);

static void call_due(struct timer *timer)
{
    call_try(container_of(timer, struct channel_call, timer));
}

/* Waits for another leader, for the retry delay, or for the call's deadline. */
static void call_wait(struct channel_call *c, int64_t until)
{
    int64_t due = until > 0 && until < c->deadline ? until : c->deadline;

    list_remove(&c->link);
    list_add(&c->channel->waiting, &c->link);
    timer_set(c->channel->control, &c->timer, due);
}

static void call_try(struct channel_call *c)
{
    struct controller_channel *u = c->channel;
    int64_t now = loop_now(u->control);

    if (u->ending) {
        call_end(c, E_NOT_CONTROLLER);
    } else if (u->leader == u->node->id) {
        c->here = true;
        call_end(c, E_NOT_CONTROLLER);
    } else if (now >= c->deadline) {
        call_end(c, E_REQUEST_TIMED_OUT);
    } else if (u->leader < 0 || !u->net) {
        call_wait(c, 0);
    } else if (u->leader == c->to && now < c->retry_at) {
        call_wait(c, c->retry_at);
    } else {
        timer_stop(&c->timer);
        list_remove(&c->link);
        list_add(&u->sent, &c->link);
        c->to = u->leader;
        loop_post(u->net->loop, &c->msg, call_send);
    }
}

/* True if the call must be sent again, because there was no answer or the node isn't the controller. */
static bool is_retriable(enum err err)
{
    return err == E_NOT_CONTROLLER || err == E_REFUSED || err == E_RESET || err == E_EOF ||
           err == E_TIMEOUT || err == E_CANCELED || err == E_NOENT || err == E_BROKER_NOT_AVAILABLE;
}

static void call_returned(struct msg *msg)
{
    struct channel_call *c = container_of(msg, struct channel_call, msg);
    int64_t retry_ms = CHANNEL_RETRY_MAX_MS;

    if (!is_retriable(c->err)) {
        call_end(c, c->err);
        return;
    }
    if (c->tries < 5 && CHANNEL_RETRY_MS << c->tries < CHANNEL_RETRY_MAX_MS)
        retry_ms = CHANNEL_RETRY_MS << c->tries;
    c->tries++;
    c->retry_at = loop_now(c->channel->control) + retry_ms * NS_PER_MS;
    call_try(c);
}

void controller_channel_send(struct controller_channel *u, struct channel_call *c)
{
    ASSERT(c->done && c->arena->max == SIZE_MAX);
    c->channel = u;
    c->deadline = loop_now(u->control) + c->timeout_ms * NS_PER_MS;
    c->timer = (struct timer){.fire = call_due};
    list_init(&c->timer.link);
    c->to = -1;
    c->tries = 0;
    c->made = c->here = false;
    c->out = NULL;
    list_init(&c->link);
    call_try(c);
}

/* ---- changes of the leader ---- */

/* Closes a node's connection; its calls come back and are sent again. */
struct disconnect_message {
    struct msg msg;
    struct controller_channel *channel;
    int32_t node;
};

static void disconnect_run(struct msg *msg)
{
    struct disconnect_message *h = container_of(msg, struct disconnect_message, msg);

    if (h->channel->client && !h->channel->closing)
        client_disconnect(h->channel->client, h->node);
    heap_free(h->channel->node->heap, h);
}

static void disconnect(struct controller_channel *u, int32_t node)
{
    struct disconnect_message *h = heap_alloc(u->node->heap, sizeof(*h));

    *h = (struct disconnect_message){.channel = u, .node = node};
    loop_post(u->net->loop, &h->msg, disconnect_run);
}

/* A former leader that doesn't answer is disconnected after FORMER_LEADER_WAIT_MS. */
static void on_former_leader_silent(struct timer *timer)
{
    struct controller_channel *u = container_of(timer, struct controller_channel, former_leader_timer);
    int32_t last = -1;

    if (u->ending)
        return;
    list_each (it, &u->sent) {
        const struct channel_call *c = container_of(it, struct channel_call, link);

        if (c->to != u->leader && c->to != last)
            disconnect(u, c->to);
        last = c->to;
    }
}

static void try_waiting(struct controller_channel *u)
{
    struct list all;

    list_init(&all);
    list_take(&all, &u->waiting);
    while (!list_empty(&all)) {
        struct channel_call *c = list_first(&all, struct channel_call, link);

        list_remove(&c->link);
        call_try(c);
    }
}

void controller_channel_set_leader(struct controller_channel *u, int32_t leader)
{
    u->leader = leader;
    leader_apis_set_leader(u->node->leader_apis, leader);
    if (u->ending || leader < 0)
        return;
    try_waiting(u);
    if (!list_empty(&u->sent))
        timer_set(u->control, &u->former_leader_timer,
                  loop_now(u->control) + (int64_t)FORMER_LEADER_WAIT_MS * NS_PER_MS);
}

/* ---- start and stop ---- */

static void client_closed(void *arg)
{
    struct controller_channel *u = arg;

    loop_return(&u->close);
}

static void close_run(struct msg *msg)
{
    struct controller_channel *u = container_of(msg, struct controller_channel, close);

    u->closing = true;
    if (u->client)
        client_close(u->client, client_closed, u);
    else
        client_closed(u);
}

static void close_finished(struct msg *msg)
{
    struct controller_channel *u = container_of(msg, struct controller_channel, close);

    u->closed = true;
    loop_return(u->ended);
}

void controller_channel_stop(struct controller_channel *u, struct msg *call)
{
    ASSERT(!u->ending);
    u->ending = true;
    u->ended = call;
    timer_stop(&u->former_leader_timer);
    try_waiting(u);
    if (u->net)
        loop_call(u->control, u->net->loop, &u->close, close_run, close_finished);
    else
        close_finished(&u->close);
}

struct controller_channel *controller_channel_new(struct node *node, struct loop *control)
{
    struct controller_channel *u = heap_alloc(node->heap, sizeof(*u));

    u->node = node;
    u->control = control;
    u->leader = -1;
    u->former_leader_timer.fire = on_former_leader_silent;
    list_init(&u->former_leader_timer.link);
    list_init(&u->waiting);
    list_init(&u->sent);
    return u;
}

void controller_channel_open(struct controller_channel *u, struct net_loop *net)
{
    u->net = net;
    try_waiting(u);
}

void controller_channel_drop(struct controller_channel *u)
{
    ASSERT(u->closed && list_empty(&u->waiting) && list_empty(&u->sent));
    heap_free(u->node->heap, u);
}
