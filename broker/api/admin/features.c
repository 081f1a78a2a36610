/* Handles UpdateFeatures. The controller writes the new feature levels as records
 * (metadata/decide/features.c). All records of one request are in one batch, so that all or none commit.
 *
 * kraft.version belongs to the quorum. Its record only says that the version is to be raised. The leader of
 * the quorum then raises it, or the next leader if this one fails (quorum_upgrade_kraft_version()). The
 * response waits for that. While voters are being added or removed, the version can't be raised. If that
 * takes longer than the request's timeout, the response is REQUEST_TIMED_OUT, and the version is raised
 * later. */
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/control/controller/control.h"
#include "proto/schema/UpdateFeatures.h"

enum { UPGRADE_RETRY_MS = 5 };

struct features_call {
    struct control_call call;
    struct quorum_change change;
    struct timer retry;
};

static void set_features_error(struct request *r, enum err err)
{
    struct UpdateFeaturesResponse *out = r->out;

    out->error_code = err_wire(err);
}

static void on_decided(struct control_call *call)
{
    struct request *r = call->arg;

    if (call->err)
        set_features_error(r, call->err);
    request_respond(r);
}

/* The quorum has answered the attempt to raise kraft.version. A timeout is retried until the request's
 * deadline. NOT_CONTROLLER ends the call with that error, and any other error goes into the response. */
static void on_upgrade_ended(struct quorum_change *change, enum err err)
{
    struct features_call *f = container_of(change, struct features_call, change);
    struct UpdateFeaturesResponse *out = f->call.out;
    struct loop *loop = control_loop(f->call.node->control);

    if (err == E_UNSUPPORTED_VERSION) /* the quorum has the version already */
        err = E_OK;
    if (err == E_REQUEST_TIMED_OUT && loop_now(loop) < f->call.deadline) {
        timer_set(loop, &f->retry, loop_now(loop) + (int64_t)UPGRADE_RETRY_MS * NS_PER_MS);
        return;
    }
    if (err && err != E_NOT_CONTROLLER) {
        out->error_code = err_wire(err);
        out->error_message = arena_copy(f->call.arena, SLICE(change->why[0] ? change->why : err_text(err)));
        out->results.n = 0;
        err = E_OK;
    }
    control_call_end(&f->call, err); /* f may be freed */
}

static bool is_upgrade_requested(const struct control_call *call)
{
    return features_raised_kraft_version(call->in, call->out);
}

/* True once this node's ApiVersions response has the new version. */
static bool upgrade_is_visible(const struct control_call *call)
{
    return !is_upgrade_requested(call) || control_kraft_version(call->node->control) > 0;
}

static void try_upgrade(struct timer *timer)
{
    struct features_call *f = container_of(timer, struct features_call, retry);

    f->change =
        (struct quorum_change){.kind = QUORUM_UPGRADE, .node = f->call.node->id, .done = on_upgrade_ended};
    control_change_voters(f->call.node->control, &f->change);
}

static void start_kraft_upgrade(struct control_call *call)
{
    struct features_call *f = container_of(call, struct features_call, call);

    f->retry.fire = try_upgrade;
    list_init(&f->retry.link);
    try_upgrade(&f->retry);
}

void update_features(struct request *r)
{
    if (!cluster_authorize_or_respond(r, OP_ALTER, set_features_error))
        return;
    struct features_call *f = arena_alloc(&r->arena, sizeof(*f));

    f->call = control_call_for_request(r, decide_update_features, r->in, on_decided, r);
    f->call.here = start_kraft_upgrade;
    f->call.wants = is_upgrade_requested;
    f->call.is_visible = upgrade_is_visible;
    control_start_call(&f->call);
}
