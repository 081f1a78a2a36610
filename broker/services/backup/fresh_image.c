/* Asks the controller with an empty AlterTier request. The response has the committed offset of the metadata
 * log, and the serving loop's image must then reach that offset. */
#include "broker/services/backup/fresh_image.h"
#include "base/call.h"

enum { POLL_MS = 5, POLLS_MAX = 200 }; /* the image gets one second to catch up */

static void on_response(struct msg *call);
static void check_image(struct timer *timer);

void fresh_image_await(struct fresh_image *f, struct serving_loop *serving, msg_fn done)
{
    *f = (struct fresh_image){.serving = serving,
                              .question = {.arena = &f->arena, .in.broker_id = serving->node->id},
                              .poll.fire = check_image};
    arena_init(&f->arena, serving->node->heap, SIZE_MAX);
    call_begin(serving->loop, &f->call, done);
    report_tier_changes(serving->node, serving->loop, &f->question, on_response);
}

static void on_response(struct msg *call)
{
    struct fresh_image *f = container_of(call, struct fresh_image, question.report.call);

    arena_drop(&f->arena);
    /* Kafka's controllers don't know AlterTier. Under them, the image counts as fresh. */
    if (f->question.err == E_UNSUPPORTED_VERSION &&
        image_feature(f->serving->image, FEATURE_WEIR) < WEIR_VERSION_TIERS) {
        loop_return(&f->call);
        return;
    }
    f->err = f->question.err;
    check_image(&f->poll);
}

/* Ends the wait if the image has reached the controller's offset, or after an error. Otherwise looks again
 * soon. */
static void check_image(struct timer *timer)
{
    struct fresh_image *f = container_of(timer, struct fresh_image, poll);
    struct loop *loop = f->serving->loop;

    if (!f->err && f->serving->image->offset < f->question.out.metadata_offset) {
        if (f->polls++ < POLLS_MAX) {
            timer_set(loop, timer, loop_now(loop) + POLL_MS * NS_PER_MS);
            return;
        }
        f->err = E_TIMEOUT;
    }
    loop_return(&f->call);
}
