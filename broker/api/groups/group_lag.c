/* GroupLag: returns what the monitor has last found out about the lag of some groups (monitor/lag_watch.h).
 * It measures nothing itself, so it is cheap enough for every user. */
#include "base/call.h"
#include "broker/api/handlers.h"
#include "broker/monitor/monitor.h"
#include "proto/schema/GroupLag.h"

struct lag_call {
    struct msg call;
    struct request *request;
    struct lag_question question;
    VECTOR(struct slice) allowed;
};

static void add_if_allowed(struct request *r, int32_t index, void *state);
static void ask_monitor(void *state);
static void respond_with_lags(struct msg *call);

void group_lag(struct request *r)
{
    struct lag_call *c = arena_alloc(&r->arena, sizeof(*c));

    c->request = r;
    request_for_each(r, ((const struct GroupLagRequest *)r->in)->group_ids.n, c, add_if_allowed, ask_monitor);
}

static void add_if_allowed(struct request *r, int32_t index, void *state)
{
    struct lag_call *c = state;
    const struct slice id = ((const struct GroupLagRequest *)r->in)->group_ids.v[index];

    if (authorize(r, OP_DESCRIBE, RES_GROUP, id))
        *vector_add(&r->arena, &c->allowed) = id;
}

static void ask_monitor(void *state)
{
    struct lag_call *c = state;
    struct request *r = c->request;

    if (c->allowed.n == 0) {
        request_respond(r);
        return;
    }
    c->question =
        (struct lag_question){.groups = c->allowed.v, .n = c->allowed.n, .arena = &r->arena, .out = r->out};
    monitor_answer(r->net->node->monitor, &c->question,
                   call_begin(r->net->loop, &c->call, respond_with_lags));
}

/* The monitor's answer names a topic for each group. A client that may not describe that topic doesn't get
 * the name. */
static void respond_with_lags(struct msg *call)
{
    struct request *r = container_of(call, struct lag_call, call)->request;
    struct GroupLagResponse *out = r->out;

    each (group, out->groups)
        if (group->topic.len > 0 && !may(r, OP_DESCRIBE, RES_TOPIC, group->topic))
            group->topic = SLICE("");
    request_respond(r);
}
