#include "broker/data/replica/leader_watch.h"
#include "base/call.h"
#include "base/version.h"
#include "broker/data/replica/shared_probes.h"
#include "broker/node/reports.h"
#include "proto/schema/ApiVersions.h"

/* A leader is unreachable after this much silence beyond replica.fetch.wait.max.ms. */
enum { UNREACHABLE_MS = 2000 + LEADER_CHECK_MS };
/* A silent leader is reported only if it stays silent for this long after a controller has accepted a
 * heartbeat of this broker. So a leader that has stalled together with the controller has time to respond. */
enum { WITNESSED_MS = 2 * LEADER_CHECK_MS };

static int64_t now_ms(const struct leader_watch *w)
{
    return loop_now(w->owner->loop) / NS_PER_MS;
}

static void on_probe_done(struct node_call *call);

static void send_probe(struct leader_watch *w, struct channel *probes)
{
    arena_init(&w->arena, w->owner->node->heap, SIZE_MAX);

    struct ApiVersionsRequest *in = proto_new(&ApiVersionsRequest_type, &w->arena, 1);

    in->client_software_name = SLICE("weir");
    in->client_software_version = SLICE(WEIR_VERSION_TEXT);
    w->probe = (struct node_call){.to = to_node(w->leader),
                                  .api_key = API_ApiVersions,
                                  .in = in,
                                  .arena = &w->arena,
                                  .timeout_ms = PROBE_TIMEOUT_MS,
                                  .done = on_probe_done};
    w->probing = true;
    channel_send(probes, &w->probe);
}

static void on_probe_done(struct node_call *call)
{
    struct leader_watch *w = container_of(call, struct leader_watch, probe);

    w->probing = false;
    w->probe_answered = !call->err;
    if (w->probe_answered)
        shared_probes_note_answer(w->owner->node->shared_probes, w->leader, now_ms(w));
    arena_drop(&w->arena);
}

/* Notes whether the leader is unreachable now, and tells the controller when that problem begins or ends. */
static void observe(struct leader_watch *w, bool unreachable)
{
    if (health_problem_observe(&w->unreachable, unreachable, now_ms(w)))
        report_leader_health(w->owner->node, (struct leader_health){w->leader, unreachable});
}

/* Returns true if the leader's silence counts: something is fetched from it, or it is reported as
 * unreachable. A fenced broker owes no answer, because the controller knows already that it is gone. */
static bool is_answer_due(const struct leader_watch *w, enum fetch_progress progress)
{
    const struct image_broker *b = image_broker(w->owner->image, w->leader);

    if (!b || b->reg.fenced)
        return false;
    return progress != FETCH_IDLE || w->unreachable.present;
}

/* Returns true if a probe of any loop has got a response since the last check. */
static bool take_probe_result(struct leader_watch *w)
{
    const bool answered = w->probe_answered || shared_probes_answered_since(w->owner->node->shared_probes,
                                                                            w->leader, w->checked_ms);

    w->probe_answered = false;
    w->checked_ms = now_ms(w);
    return answered;
}

static int64_t silence_max_ms(const struct leader_watch *w)
{
    return config_int(w->owner->config, C_replica_fetch_wait_max_ms) + UNREACHABLE_MS;
}

bool leader_watch_is_unreachable(const struct leader_watch *w)
{
    return w->silent_ms >= silence_max_ms(w);
}

static void on_heartbeat_accepted(struct msg *call)
{
    struct leader_watch *w = container_of(call, struct leader_watch, heartbeat);

    w->witness = w->heartbeat_err ? WITNESS_NONE : WITNESS_FOUND;
}

/* Counts the silence since a controller has accepted a heartbeat. Asks for that heartbeat just in time, so that
 * a working controller doesn't delay the report. */
static void count_witnessed_silence(struct leader_watch *w)
{
    if (w->silent_ms < silence_max_ms(w) - WITNESSED_MS) {
        w->witnessed_ms = 0;
        if (w->witness == WITNESS_FOUND)
            w->witness = WITNESS_NONE;
    } else if (w->witness == WITNESS_FOUND) {
        w->witnessed_ms += LEADER_CHECK_MS;
    } else if (w->witness == WITNESS_NONE) {
        w->witness = WITNESS_AWAITED;
        report_await_health(w->owner->node, &w->heartbeat_err,
                            call_begin(w->owner->loop, &w->heartbeat, on_heartbeat_accepted));
    }
}

bool leader_watch_check(struct leader_watch *w, enum fetch_progress progress, int64_t late_ms,
                        struct channel *probes)
{
    const int64_t wait_ms = config_int(w->owner->config, C_replica_fetch_wait_max_ms);
    const bool was_unreachable = leader_watch_is_unreachable(w);
    const bool probe_answered = take_probe_result(w);
    /* A probe's response doesn't excuse fetches that fail. */
    const bool is_only_slow = probe_answered && progress != FETCH_FAILING;
    const bool answered = progress == FETCH_ANSWERED || is_only_slow;
    /* While this loop didn't run, its requests may have timed out before they were even sent. */
    const bool has_slept = late_ms >= LEADER_CHECK_MS;
    const bool is_own_fault = has_slept && !was_unreachable;

    if (answered || !is_answer_due(w, progress) || is_own_fault)
        w->silent_ms = 0;
    else
        w->silent_ms += LEADER_CHECK_MS;
    count_witnessed_silence(w);
    observe(w, leader_watch_is_unreachable(w) && w->witnessed_ms >= WITNESSED_MS);

    const bool needs_probe = w->silent_ms > wait_ms && progress != FETCH_FAILING && !w->probing;

    if (needs_probe && shared_probes_begin(w->owner->node->shared_probes, w->leader, now_ms(w)))
        send_probe(w, probes);
    return was_unreachable && w->silent_ms == 0;
}

bool leader_watch_is_active(const struct leader_watch *w)
{
    return w->unreachable.present;
}

void leader_watch_init(struct leader_watch *w, struct serving_loop *owner, int32_t leader)
{
    *w = (struct leader_watch){
        .owner = owner, .leader = leader, .checked_ms = loop_now(owner->loop) / NS_PER_MS};
}
