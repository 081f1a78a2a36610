#include "broker/control/registration/tier_changes.h"
#include "base/call.h"
#include "broker/control/controller/control.h"
#include "broker/node/reports.h"
#include "proto/schema/AlterTier.h"

static void on_response(struct control_call *call)
{
    struct tier_changes *changes = call->arg;

    changes->err = call->err ? call->err : err_of_wire(changes->out.error_code);
    /* The caller indexes the results, and computes with the controller's time. */
    const bool is_plausible =
        changes->out.results.n == changes->in.changes.n && changes->out.now_ms <= INT64_MAX / 2;

    if (!changes->err && !is_plausible)
        changes->err = E_MALFORMED;
    loop_return(&changes->report.call);
}

static void send_changes(struct msg *m)
{
    struct tier_changes *changes = container_of(m, struct tier_changes, report.call);
    struct node *node = changes->report.receiver;
    struct control_call *call = arena_alloc(changes->arena, sizeof(*call));

    proto_defaults(&AlterTierResponse_type, &changes->out);
    *call = (struct control_call){.node = node,
                                  .back = node->tier_inbox.loop,
                                  .api_key = API_AlterTier,
                                  .decide = decide_alter_tier,
                                  .in = &changes->in,
                                  .out = &changes->out,
                                  .arena = changes->arena,
                                  .done = on_response,
                                  .arg = changes};
    control_start_call(call);
}

struct report_inbox tier_changes_inbox(struct node *node, struct loop *control)
{
    return (struct report_inbox){.loop = control, .receive = send_changes, .receiver = node};
}
