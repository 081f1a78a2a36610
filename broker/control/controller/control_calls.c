#include "base/text/utf8.h"
#include "broker/control/controller/control_internal.h"
#include "broker/request/net.h"
#include "proto/field.h"

/* Handles requests to the active controller, from clients and from this node itself. If this node is the
 * active controller, a request is decided here. Otherwise it is forwarded to the active controller. */

enum {
    CALL_WAIT_MS = 30000,   /* the timeout of a call that names none */
    RECORD_COST_BYTES = 64, /* reading this many bytes of a request costs as much as one record */
};

/* Returns a message for the client about why its request wasn't decided, or NULL if the error says enough. */
static const char *why_undecided(enum err err)
{
    switch (err) {
    case E_REQUEST_TIMED_OUT:
        return "the active controller didn't decide in time, so a change may still happen; `weir status` "
               "shows whether the quorum works";
    case E_UNSUPPORTED_VERSION:
        return "the active controller's release or the cluster's metadata.version is too old for this "
               "request; see `weir features describe`";
    case E_CLUSTER_AUTHORIZATION_FAILED:
        return "this broker can't forward the request, because its own user lacks the right CLUSTER_ACTION "
               "on the cluster";
    case E_THROTTLING_QUOTA_EXCEEDED:
        return "the controller's audit log is behind with this user's changes; try again later";
    case E_INVALID_REQUEST:
        return "the active controller can't read the request that this broker has forwarded";
    case E_UNKNOWN_SERVER_ERROR:
        return "this broker has no readable response from the active controller, so a change may have "
               "happened";
    default:
        return NULL;
    }
}

/* The last step of a call, on the caller's loop. */
static void deliver_call_result(struct msg *msg)
{
    struct control_call *c = container_of(msg, struct control_call, msg);

    if (c->request && c->err == E_NOT_CONTROLLER)
        c->request->not_controller = true;
    if (c->request && why_undecided(c->err))
        (void)request_explain(c->request, c->err, why_undecided(c->err));
    if (c->request) {
        c->request->visible_from = c->visible_from;
        request_enter_phase(c->request, TIME_LOCAL);
    }
    c->done(c); /* may free c */
}

/* Returns the call to its caller, once the change is visible on all of this node's loops
 * (control_visible.c). */
static void call_respond(struct control_call *call)
{
    if (call->request && call->err == E_NOT_CONTROLLER)
        call->request->abandoned = call->node->control->ending;
    if (!wait_for_image(call))
        loop_return(&call->msg); /* the call may be freed from now on */
}

void control_send_responses(struct control *c)
{
    list_each_safe (it, &c->decided) {
        list_remove(it);
        call_respond(container_of(it, struct control_call, ctl.link));
    }
}

static void call_submit(struct control_call *call);

/* A call counts as a client's if brokers forward its API, even if a node made the call itself. */
static bool is_client_call(const struct control_call *call)
{
    return call->handler->traits & FORWARDED;
}

/* The forwarded call has ended. If this node has become the active controller meanwhile, it decides the call
 * itself. */
static void on_forwarded_call_done(struct controller_call *forwarded)
{
    struct control_call *call = container_of(forwarded, struct control_call, forwarded);

    call->err = forwarded->err;
    call->repeated |= forwarded->failures > 0;
    if (forwarded->here)
        call_submit(call);
    else
        call_respond(call);
}

static void end_wait_for_successor(struct timer *timer)
{
    struct control_call *call = container_of(timer, struct control_call, timer);

    timer_stop(timer);
    list_remove(&call->ctl.link);
    call_respond(call);
}

void control_end_waits_for_successor(struct control *c)
{
    list_each_safe (it, &c->awaiting_successor)
        end_wait_for_successor(&container_of(it, struct control_call, ctl.link)->timer);
}

/* Tells a client that looks for the active controller itself that this node isn't that controller. Kafka's
 * admin client then asks once who leads, and after the answer "nobody" doesn't ask again before its timeout.
 * So a call with `awaits_successor` is held until a leader is known. */
static void call_refuse(struct control_call *call)
{
    struct control *c = call->node->control;

    if (!call->awaits_successor || c->knows_leader || c->ending) {
        call_respond(call);
        return;
    }
    list_add(&c->awaiting_successor, &call->ctl.link);
    call->timer = (struct timer){.fire = end_wait_for_successor};
    timer_set(c->loop, &call->timer, call->deadline);
}

/* Sends the call to the active controller, because this node isn't that controller, or isn't any more. */
static void call_forward(struct control_call *call)
{
    struct control *c = call->node->control;

    timer_stop(&call->timer);
    if (c->ending || !forward_allowed(call)) {
        call_refuse(call);
        return;
    }
    forward_call(call);
    call->forwarded.done = on_forwarded_call_done;
    call->forwarded.timeout_ms = (call->deadline - loop_now(c->loop)) / NS_PER_MS;
    controller_channel_send(is_client_call(call) ? c->forwarding : c->channel, &call->forwarded);
}

/* ---- deciding ---- */

static void on_leadership_confirmed(struct quorum_confirm *confirm, enum err err)
{
    struct control_call *call = container_of(confirm, struct control_call, confirm);

    call->err = err;
    if (err)
        call_forward(call);
    else
        call_respond(call);
}

void control_call_end(struct control_call *call, enum err err)
{
    call->err = err;
    if (err == E_NOT_CONTROLLER)
        call_forward(call);
    else
        call_respond(call);
}

/* Returns the first metadata offset that reflects the response, or 0 if every offset does. A client's request
 * that changed nothing still needs the current offset, because the request may be the retry of one that did
 * change something. */
static int64_t first_visible_offset(const struct control_call *call)
{
    if (call->ctl.changed)
        return call->ctl.after;
    return is_client_call(call) ? ctl_image(call->node->control->ctl)->offset : 0;
}

/* Responds to a call that this node has decided. A decision that wrote no records could come from a
 * controller that has lost its leadership without knowing it. So a majority must confirm the leadership
 * before such a response is sent. */
static void on_call_decided(struct ctl_request *r, enum err err)
{
    struct control_call *call = container_of(r, struct control_call, ctl);
    struct control *c = call->node->control;

    timer_stop(&call->timer);
    call->err = err;
    call->visible_from = err ? 0 : first_visible_offset(call);
    if (!err)
        controller_tasks_after_decision(c->tasks, call);
    if (err == E_NOT_CONTROLLER) {
        call_forward(call);
    } else if (!err && call->here && (!call->wants || call->wants(call))) {
        call->here(call);
    } else if (c->committing) { /* the commit proves the leadership; the new image is published first */
        list_add(&c->decided, &r->link);
    } else if (!err && c->n_voters > 1) {
        call->confirm.done = on_leadership_confirmed;
        quorum_confirm(c->quorum, &call->confirm);
    } else {
        call_respond(call);
    }
}

/* Submits the calls that were held while the disk was nearly full. With an error, forwards them instead. */
void control_release_held(struct control *c, enum err err)
{
    list_each_safe (it, &c->held) {
        struct control_call *call = container_of(it, struct control_call, ctl.link);

        list_remove(it);
        call->held = false;
        if (!err) {
            control_submit(c, &call->ctl);
            continue;
        }
        call->err = err;
        call_forward(call);
    }
}

/* Ends a call that hasn't been decided by its deadline. A call of which some records were submitted can't
 * time out, and completes when all its records have committed. */
static void on_call_timeout(struct timer *timer)
{
    struct control_call *call = container_of(timer, struct control_call, timer);

    if (call->held)
        list_remove(&call->ctl.link);
    else if (!ctl_cancel(call->node->control->ctl, &call->ctl))
        return;
    call->held = false;
    call->err = E_REQUEST_TIMED_OUT;
    call_respond(call);
}

/* Returns true for a client's request that changes nothing, such as DescribeQuorum. */
static bool is_read(const struct control_call *call)
{
    return is_client_call(call) && !(call->handler->traits & AUDITED);
}

/* Responds to a read from the committed metadata, in one step. In the controller's queue, the read would wait
 * until all earlier records have committed, and on a full disk those records wait for space. */
static void read_committed(struct control *c, struct control_call *call)
{
    struct ctl_out o = {.rules = &c->rules,
                        .user = call->user,
                        .arena = call->arena,
                        .work = call->arena,
                        .version = call->version};

    call->decide(ctl_image(c->ctl), call->in, call->out, &o);
    ASSERT(o.records.n == 0 && !o.more);
    on_call_decided(&call->ctl, E_OK);
}

/* Hands the call to this node's controller, which decides it or refuses it with E_NOT_CONTROLLER. */
static void call_submit(struct control_call *call)
{
    struct control *c = call->node->control;

    /* While this node stops, its connections to the other voters end: nothing that begins now would
     * commit. */
    if (c->ending && c->n_voters > 1) {
        control_call_end(call, E_NOT_CONTROLLER);
        return;
    }
    timer_set(c->loop, &call->timer, call->deadline);
    call->ctl = (struct ctl_request){.decide = call->decide,
                                     .in = call->in,
                                     .out = call->out,
                                     .version = call->version,
                                     .user = call->user,
                                     .arena = call->arena,
                                     .of_client = is_client_call(call),
                                     .done = on_call_decided};
    if (call->request) {
        call->ctl.cost = (int)(call->request->frame.len / RECORD_COST_BYTES);
        call->ctl.client = &call->quota_client;
        call->ctl.client_ip = call->peer.ip;
        /* The handlers differ if another request, such as Metadata, creates a topic on the side. */
        call->ctl.quota_permissive = call->handler != call->request->handler;
        /* An old version of a request is normally only throttled on its connection. That wouldn't slow down a
         * service that acts for a payer, because the service opens a new connection for each payer. */
        call->ctl.quota_strict = call->request->payer.p != NULL;
    }
    if (c->leads)
        controller_tasks_before_decision(c->tasks, call);

    const bool lacks_space = c->on_reserve && c->leads && !c->ending;

    if (lacks_space && is_read(call)) {
        read_committed(c, call);
        return;
    }
    call->held = lacks_space && !(call->handler->traits & ON_FULL_DISK);
    if (call->held)
        list_add(&c->held, &call->ctl.link);
    else
        control_submit(c, &call->ctl);
}

static void call_start(struct msg *msg)
{
    struct control_call *call = container_of(msg, struct control_call, msg);

    call->timer = (struct timer){.fire = on_call_timeout};
    call->deadline = loop_now(call->node->control->loop) +
                     (call->timeout_ms > 0 ? call->timeout_ms : CALL_WAIT_MS) * NS_PER_MS;
    call_submit(call);
}

/* Returns the user who owns what the call creates. A cluster without logins stores no owners, so its records
 * are exactly Kafka's. A name that doesn't fit into a record's string shares the common account. */
static struct ctl_user user_of_call(const struct control_call *c)
{
    struct account *account =
        c->request ? account_ref(request_account(c->request)) : account_open(c->node->accounts, SLICE_NULL);
    struct ctl_user user = {.rank = account_rank(account)};
    struct slice name = account_user(account);

    if (user.rank != USER_SOLE && name.len > 0 && name.len <= PROTO_STRING_MAX && utf8_ok(name))
        user.name = name;
    account_unref(account); /* the request keeps the name alive */
    return user;
}

void control_start_call(struct control_call *c)
{
    c->user = user_of_call(c);
    c->handler = net_handler(c->node->net_shared, c->api_key);
    if (c->request) {
        request_enter_phase(c->request, TIME_REMOTE);
        c->peer = *c->request->peer;
        c->principal = *c->request->principal;
        c->quota_client = (struct quota_client){request_payer(c->request), c->request->client_id};
        if (c->request->time_left_ms > 0 && (c->timeout_ms <= 0 || c->timeout_ms > c->request->time_left_ms))
            c->timeout_ms = c->request->time_left_ms;
    }
    if (allowance_exceeded(c->arena->allowance))
        c->err = E_NOMEM;
    else
        c->err = forward_version_known(c) ? E_OK : E_UNSUPPORTED_VERSION;
    if (c->err)
        loop_post(c->back, &c->msg, deliver_call_result);
    else
        loop_call(c->back, c->node->control->loop, &c->msg, call_start, deliver_call_result);
}

struct control_call control_call_for_request(struct request *r, ctl_decide_fn decide, const void *in,
                                             void (*done)(struct control_call *c), void *arg)
{
    return (struct control_call){.node = r->net->node,
                                 .back = r->net->loop,
                                 .request = r->principal->is_this_broker ? NULL : r,
                                 .api_key = r->handler->key,
                                 .decide = decide,
                                 .in = in,
                                 .out = r->out,
                                 .version = r->version,
                                 .arena = &r->arena,
                                 .done = done,
                                 .arg = arg};
}

struct decided {
    struct control_call call;
    void (*failed)(struct request *r, enum err err);
};

static void on_request_decided(struct control_call *c)
{
    struct request *r = c->arg;

    if (c->err)
        container_of(c, struct decided, call)->failed(r, c->err);
    request_respond(r);
}

void control_decide_with_input(struct request *r, ctl_decide_fn decide, const void *in,
                               void (*failed)(struct request *r, enum err err))
{
    struct decided *d = arena_alloc(&r->arena, sizeof(*d));

    d->failed = failed;
    d->call = control_call_for_request(r, decide, in, on_request_decided, r);
    d->call.sent = r->in;
    control_start_call(&d->call);
}

void control_decide(struct request *r, ctl_decide_fn decide, void (*failed)(struct request *r, enum err err))
{
    control_decide_with_input(r, decide, r->in, failed);
}
