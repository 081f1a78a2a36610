#include "broker/services/share/state/share_state_fanout.h"

enum {
    SLOTS_MAX = 500,    /* the calls that run at a time */
    TIMEOUT_MS = 10000, /* of one call; well below the timeout of an admin's request */
};

/* The memory of one running call. When the call ends, the next call reuses the slot. */
struct fanout_slot {
    struct share_state_call call;
    struct share_state_fanout *fanout;
    int32_t index;
};

static void on_call_done(struct share_state_call *call);

static void start_next_call(struct share_state_fanout *s, struct fanout_slot *slot)
{
    *slot = (struct fanout_slot){.call = s->prepare(s, s->started), .fanout = s, .index = s->started};
    slot->call.user = s->user;
    slot->call.timeout_ms = TIMEOUT_MS;
    slot->call.done = on_call_done;
    s->started++;
    s->running++;
    share_state_call_start(s->owner, &slot->call);
}

static void finish_if_idle(struct share_state_fanout *s)
{
    if (s->running > 0)
        return;
    share_state_fanout_cancel(s);
    s->done(s);
}

static void on_call_done(struct share_state_call *call)
{
    struct fanout_slot *slot = container_of(call, struct fanout_slot, call);
    struct share_state_fanout *s = slot->fanout;

    s->running--;
    s->result(s, slot->index, call);
    /* After a timeout, give up the calls that haven't begun, which would only time out one after another. */
    while (call->err == E_COORDINATOR_NOT_AVAILABLE && s->started < s->n)
        s->result(s, s->started++, call);
    if (s->started < s->n)
        start_next_call(s, slot);
    finish_if_idle(s);
}

static void start_first_calls(struct timer *timer)
{
    struct share_state_fanout *s = container_of(timer, struct share_state_fanout, begin);

    for (int32_t i = 0; i < s->slots_n; i++)
        start_next_call(s, &s->slots[i]);
    finish_if_idle(s);
}

/* The first calls start from a timer, so that no callback runs inside this function. */
void share_state_fanout_start(struct share_state_fanout *s)
{
    s->slots_n = min(s->n, SLOTS_MAX);
    s->slots = heap_array(s->owner->node->heap, s->slots[0], s->slots_n);
    list_init(&s->begin.link);
    s->begin.fire = start_first_calls;
    timer_set(s->owner->loop, &s->begin, loop_now(s->owner->loop));
}

void share_state_fanout_cancel(struct share_state_fanout *s)
{
    if (!s->begin.fire)
        return;
    timer_stop(&s->begin);
    s->begin.fire = NULL;
    for (int32_t i = 0; i < s->slots_n; i++)
        share_state_call_cancel(&s->slots[i].call);
    heap_free(s->owner->node->heap, s->slots);
}
