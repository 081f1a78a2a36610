#include "broker/peer/controller_channel.h"
#include "base/call.h"
#include "base/check.h"
#include "broker/peer/leader_apis.h"
#include "broker/peer/user_channels.h"
#include "metadata/program.h"
#include "net/backoff.h"
#include "proto/schema/ApiVersions.h"

struct controller_channel {
    struct node *node;
    struct loop *control;
    int32_t leader; /* the id of the active controller, or -1 if it is unknown */
    int32_t epoch;
    struct list waiting; /* the calls that wait for a leader or for their retry */
    struct list sent;    /* the calls that were handed to the NET loop */
    struct timer former_leader_timer;
    bool ending;
    struct net_loop *net;          /* NULL until controller_channel_open() */
    struct user_channels channels; /* Each attempt holds the channel of its call's user. */
};

/* ---- on the NET loop ---- */

/* Returns at least 1, because 0 would mean that the request has no time limit. */
static int32_t time_left_ms(const struct controller_call *c)
{
    int64_t ms = (c->deadline - loop_now(c->channel->net->loop)) / NS_PER_MS;

    return (int32_t)min(max(ms, 1), INT32_MAX);
}

/* Returns the timeout of one attempt. When it expires, the call is sent again to the current leader. */
static int64_t attempt_timeout_ms(const struct controller_call *c)
{
    int64_t left = (c->deadline - loop_now(c->channel->net->loop)) / NS_PER_MS + CHANNEL_GRACE_MS;
    int64_t most = config_int(c->channel->node->config, C_controller_socket_timeout_ms);

    if (most > 0 && left > most)
        left = most;
    return max(left, 1);
}

/* Runs before each attempt. The request is built only once, but each attempt tells the controller the time
 * that is left. */
static enum err attempt_prepare(struct node_call *attempt)
{
    struct controller_call *c = container_of(attempt, struct controller_call, attempt);
    enum err err = c->make && !c->made ? c->make(c) : E_OK;

    if (err)
        return err;
    c->made = true;
    if (c->left_ms)
        *c->left_ms = time_left_ms(c);
    attempt->in = c->in;
    attempt->timeout_ms = attempt_timeout_ms(c);
    return E_OK;
}

static void read_attempt_response(struct node_call *attempt)
{
    struct controller_call *c = container_of(attempt, struct controller_call, attempt);
    const struct ApiVersionsResponse *has = attempt->err ? NULL : node_call_versions(attempt);

    c->out = attempt->out;
    c->program = program_of_peer(has);
    if (!attempt->err && c->read)
        attempt->err = c->read(c);
}

/* ---- on the control loop ---- */

static void deliver_call_result(struct msg *msg)
{
    struct controller_call *c = container_of(msg, struct controller_call, msg);

    c->done(c); /* may free c */
}

static void call_end(struct controller_call *c, enum err err)
{
    list_remove(&c->link);
    timer_stop(&c->timer);
    c->err = err;
    loop_post(c->channel->control, &c->msg, deliver_call_result);
}

static void send_or_wait(struct controller_call *c);
static void attempt_done(struct node_call *attempt);

static void on_call_timer(struct timer *timer)
{
    send_or_wait(container_of(timer, struct controller_call, timer));
}

/* Lets the call wait until the time `until`, or until its deadline if `until` is 0 or later. A change of the
 * leader ends the wait early. */
static void call_wait(struct controller_call *c, int64_t until)
{
    int64_t due = until > 0 && until < c->deadline ? until : c->deadline;

    list_remove(&c->link);
    list_add(&c->channel->waiting, &c->link);
    timer_set(c->channel->control, &c->timer, due);
}

/* Takes the call's next step: sends it to the leader, lets it wait, or ends it. If this node is the leader,
 * the call ends with `here` set, and the caller decides the request locally. */
static void send_or_wait(struct controller_call *c)
{
    struct controller_channel *u = c->channel;
    int64_t now = loop_now(u->control);

    if (u->ending) {
        call_end(c, E_NOT_CONTROLLER);
    } else if (u->leader == u->node->id) {
        c->here = true;
        c->program = PROGRAM_UNKNOWN;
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
        c->epoch = u->epoch;
        c->attempt = (struct node_call){.to = to_node(c->to),
                                        .api_key = c->api_key,
                                        .arena = c->arena,
                                        .response_more = c->response_more,
                                        .prepare = attempt_prepare,
                                        .inspect = read_attempt_response,
                                        .done = attempt_done};
        channel_send(u->channels.v[user_channels_hold(&u->channels, c->user)], &c->attempt);
    }
}

/* Returns true if the call must be sent again, because there was no response or the node isn't the
 * controller. */
static bool is_retriable(enum err err)
{
    return err == E_NOT_CONTROLLER || err == E_REFUSED || err == E_RESET || err == E_EOF ||
           err == E_TIMEOUT || err == E_CANCELED || err == E_NOENT || err == E_BROKER_NOT_AVAILABLE;
}

static void attempt_done(struct node_call *attempt)
{
    struct controller_call *c = container_of(attempt, struct controller_call, attempt);

    user_channels_release(&c->channel->channels, c->user);
    if (!is_retriable(attempt->err)) {
        call_end(c, attempt->err);
        return;
    }
    c->retry_at = loop_now(c->channel->control) +
                  backoff_ms(c->failures++, BACKOFF_FIRST_MS, BACKOFF_MAX_MS) * NS_PER_MS;
    send_or_wait(c);
}

void controller_channel_send(struct controller_channel *u, struct controller_call *c)
{
    ASSERT(c->done && c->arena->max == SIZE_MAX);
    c->channel = u;
    c->deadline = loop_now(u->control) + c->timeout_ms * NS_PER_MS;
    c->timer = (struct timer){.fire = on_call_timer};
    list_init(&c->timer.link);
    c->to = -1;
    c->failures = 0;
    c->made = c->here = false;
    c->program = PROGRAM_UNKNOWN;
    c->out = NULL;
    list_init(&c->link);
    send_or_wait(c);
}

/* ---- changes of the leader ---- */

/* Disconnects from former leaders that haven't responded within FORMER_LEADER_WAIT_MS of the change, so that
 * their calls are sent again. That includes a node that leads again in a new epoch: the node may have lost
 * power meanwhile, and then nothing would end the old connections. */
static void on_former_leader_silent(struct timer *timer)
{
    struct controller_channel *u = container_of(timer, struct controller_channel, former_leader_timer);
    int32_t last = -1;

    if (u->ending)
        return;
    list_each (it, &u->sent) {
        const struct controller_call *c = container_of(it, struct controller_call, link);

        const bool went_to_former_leader = c->to != u->leader || c->epoch != u->epoch;

        if (went_to_former_leader && c->to != last)
            for (int i = 0; i < USER_CHANNELS; i++)
                channel_cancel(u->channels.v[i], c->to);
        last = c->to;
    }
}

static void retry_waiting_calls(struct controller_channel *u)
{
    /* A call may return to `waiting`, so the loop works on a list of its own. */
    struct list all;

    list_init(&all);
    list_take(&all, &u->waiting);
    while (!list_empty(&all)) {
        struct controller_call *c = list_first(&all, struct controller_call, link);

        list_remove(&c->link);
        send_or_wait(c);
    }
}

void controller_channel_set_leader(struct controller_channel *u, int32_t leader, int32_t epoch)
{
    u->leader = leader;
    u->epoch = epoch;
    leader_apis_set_leader(u->node->leader_apis, leader);
    if (u->ending || leader < 0)
        return;
    retry_waiting_calls(u);
    if (!list_empty(&u->sent))
        timer_set(u->control, &u->former_leader_timer,
                  loop_now(u->control) + FORMER_LEADER_WAIT_MS * NS_PER_MS);
}

/* ---- start and stop ---- */

void controller_channel_stop(struct controller_channel *u, struct msg *call)
{
    ASSERT(!u->ending);
    u->ending = true;
    timer_stop(&u->former_leader_timer);
    retry_waiting_calls(u);
    user_channels_stop(&u->channels, u->control, call);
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
    user_channels_init(&u->channels, node->heap);
    return u;
}

void controller_channel_open(struct controller_channel *u, struct net_loop *net)
{
    const struct channel_options o = {.home = u->control,
                                      .net = net,
                                      .to = DIAL_CONTROLLERS,
                                      .timeout_ms = CHANNEL_GRACE_MS,
                                      .ready = leader_apis_learn,
                                      .ready_arg = u->node->leader_apis};

    ASSERT(!u->ending);
    u->net = net;
    for (int i = 0; i < USER_CHANNELS; i++)
        u->channels.v[i] = channel_new(&o, "broker-%d", u->node->id);
    retry_waiting_calls(u);
}

void controller_channel_drop(struct controller_channel *u)
{
    ASSERT(u->ending && list_empty(&u->waiting) && list_empty(&u->sent));
    user_channels_drop(&u->channels);
    heap_free(u->node->heap, u);
}
