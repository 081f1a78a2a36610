/* Once a client has been told that a change succeeded, this broker shows it on every connection. So the
 * answer waits until all NET loops have adopted an image with the change. Nothing polls: each loop reports
 * what it has adopted.
 *
 *     decided here ─► committed ─► published ──────────────┐
 *     decided elsewhere ─► answer, with the offset          ├─► adopted by all NET loops ─► answered
 *                          … this node follows up to it ───┘
 *
 * 1. An answer waits at most SHOWN_WAIT_MS, and never past its request's deadline. Then it is sent as it is:
 *    a success doesn't become an error because this node is behind. The log says once that answers are sent
 *    before the image is adopted.
 * 2. A response without a change waits too, for the state that it was decided on: it may be the response to a
 *    repeated request. Responses on the controller listener or to this broker's own requests don't wait.
 * 3. On the active controller, the newest image is enough. Higher offsets belong to later answers, or to
 *    records that change no image (voters, control records).
 * 4. Some changes aren't part of an image. control_call.shows checks whether they are visible. For
 *    example, kraft.version is visible when the voters' configuration has it.
 * 5. A request is kept while its answer waits. So the limits for requests also limit how many answers wait. */
#include "broker/controller/control_internal.h"

enum { SHOWN_WAIT_MS = 1000 };

static bool is_shown(const struct control *c, const struct control_call *call)
{
    int64_t newest = ctl_image(c->ctl)->offset;
    int64_t from = c->leads && call->visible_from > newest ? newest : call->visible_from;

    return publisher_adopted_offset(c->publisher) >= from && (!call->shows || call->shows(call));
}

static void on_image_timeout(struct timer *timer)
{
    struct control_call *call = container_of(timer, struct control_call, timer);
    struct control *c = call->node->control;

    list_remove(&call->ctl.link);
    if (!c->answered_before_image)
        TRACE(c->node->io, response_before_image, (long long)call->visible_from,
              (long long)publisher_adopted_offset(c->publisher));
    c->answered_before_image = true;
    loop_return(&call->msg);
}

bool wait_for_image(struct control_call *call)
{
    struct control *c = call->node->control;
    int64_t now = loop_now(c->loop), until = now + (int64_t)SHOWN_WAIT_MS * NS_PER_MS;

    if (!call->request || call->request->listener->controller || call->err || c->ending ||
        now >= call->deadline || is_shown(c, call))
        return false;
    list_add(&c->waiting_for_image, &call->ctl.link);
    publisher_wake_now(c->publisher);
    call->timer = (struct timer){.fire = on_image_timeout};
    timer_set(c->loop, &call->timer, until < call->deadline ? until : call->deadline);
    return true;
}

static void send_answer(struct control_call *call)
{
    list_remove(&call->ctl.link);
    timer_stop(&call->timer);
    loop_return(&call->msg);
}

void send_visible_answers(struct control *c)
{
    c->answered_before_image = false;
    list_each_safe (it, &c->waiting_for_image) {
        struct control_call *call = container_of(it, struct control_call, ctl.link);

        if (!is_shown(c, call))
            continue;
        send_answer(call);
    }
}

void send_waiting_answers(struct control *c)
{
    list_each_safe (it, &c->waiting_for_image)
        send_answer(container_of(it, struct control_call, ctl.link));
}
