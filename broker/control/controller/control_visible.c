/* Once this broker has acknowledged a change, the change is visible on all its connections. So the response
 * waits until all loops that serve requests have adopted an image with the change. Nothing polls: each loop
 * reports what it has adopted.
 *
 *     decided here ─► committed ─► published ──────────────┐
 *     decided elsewhere ─► response, with the offset        ├─► adopted by all of them ─► respond
 *                          … this node follows up to it ───┘
 *
 * 1. A response waits at most VISIBLE_WAIT_MS, and never past its request's deadline. Then it is sent as it
 *    is: a success doesn't become an error because this node is behind. The log says once that responses are
 *    sent before the image is adopted.
 * 2. A response without a change waits too, for the state that it was decided on: it may be the response to a
 *    repeated request. Responses on the controller listener or to this broker's own requests don't wait.
 * 3. On the active controller, the newest image is enough. Higher offsets belong to later responses, or to
 *    records that change no image (voters, control records).
 * 4. Some changes aren't part of an image. control_call.is_visible checks whether they are visible. For
 *    example, kraft.version is visible when the voters' configuration has it.
 * 5. A request is kept while its response waits. So the limits for requests also limit how many responses
 *    wait. */
#include "broker/control/controller/control_internal.h"

enum { VISIBLE_WAIT_MS = 1000 };

static bool is_change_visible(const struct control *c, const struct control_call *call)
{
    const int64_t newest = ctl_image(c->ctl)->offset;
    const int64_t from = c->leads ? min(call->visible_from, newest) : call->visible_from; /* rule 3 */

    return publisher_adopted_offset(c->publisher) >= from && (!call->is_visible || call->is_visible(call));
}

/* Sends the response although the change isn't visible yet (rule 1). */
static void on_image_timeout(struct timer *timer)
{
    struct control_call *call = container_of(timer, struct control_call, timer);
    struct control *c = call->node->control;

    list_remove(&call->ctl.link);
    if (!c->responded_before_image)
        TRACE(c->node->io, response_before_image, (long long)call->visible_from,
              (long long)publisher_adopted_offset(c->publisher));
    c->responded_before_image = true;
    loop_return(&call->msg);
}

/* Returns true if the response is held until its change is visible, false if it can be sent now. */
bool wait_for_image(struct control_call *call)
{
    struct control *c = call->node->control;
    const int64_t now = loop_now(c->loop);
    const int64_t until = now + (int64_t)VISIBLE_WAIT_MS * NS_PER_MS;
    const bool is_for_client = call->request && !call->request->listener->controller;
    const bool may_wait = !c->ending && now < call->deadline;

    if (!is_for_client || call->err || !may_wait || is_change_visible(c, call))
        return false;
    list_add(&c->waiting_for_image, &call->ctl.link);
    publisher_wake_now(c->publisher);
    call->timer = (struct timer){.fire = on_image_timeout};
    timer_set(c->loop, &call->timer, min(until, call->deadline));
    return true;
}

static void send_response(struct control_call *call)
{
    list_remove(&call->ctl.link);
    timer_stop(&call->timer);
    loop_return(&call->msg);
}

void send_visible_responses(struct control *c)
{
    c->responded_before_image = false;
    list_each_safe (it, &c->waiting_for_image) {
        struct control_call *call = container_of(it, struct control_call, ctl.link);

        if (!is_change_visible(c, call))
            continue;
        send_response(call);
    }
}

void send_waiting_responses(struct control *c)
{
    list_each_safe (it, &c->waiting_for_image)
        send_response(container_of(it, struct control_call, ctl.link));
}
