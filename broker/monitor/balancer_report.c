#include "broker/monitor/balancer_report.h"
#include "broker/control/balancer/state.h"
#include "broker/control/controller/control.h"
#include "metadata/balancing.h"
#include "metadata/holds.h"
#include "proto/schema/BalancerStatus.h"

static const char *const mode_names[] = {
    [BALANCER_OFF] = "off", [BALANCER_PROPOSE] = "propose", [BALANCER_ON] = "on"};

/* Returns why the replica moves. A move continues even if the operator has cancelled the drain that caused
 * it, and the text then says so. */
static const char *reason_text(const struct balancer_move *m, struct ids leaving)
{
    if (m->reason == BALANCE_LEAVING && !ids_has(leaving, m->from))
        return "its broker was to leave, but now stays";
    return balance_reason_text(m->reason);
}

/* Lists the running moves, and then the proposed moves. */
static void add_moves(struct arena *a, struct BalancerStatus *out, const struct balancer_state *s,
                      int64_t now_ms)
{
    PROTO_ARRAY_NEW(a, BalancerStatus_Move, out->moves, s->moves.n + s->proposals.n);
    for (int i = 0; i < out->moves.n; i++) {
        const bool is_proposal = i >= s->moves.n;
        const struct balancer_move *m = is_proposal ? &s->proposals.v[i - s->moves.n] : &s->moves.v[i];

        out->moves.v[i] = (struct BalancerStatus_Move){
            .topic = m->topic,
            .partition = m->partition,
            .from = m->from,
            .to = m->to,
            .reason = SLICE(reason_text(m, (struct ids){out->leaving.v, out->leaving.n})),
            .is_proposal = is_proposal,
            .age_ms = m->begin_ms > 0 && m->begin_ms < now_ms ? now_ms - m->begin_ms : 0,
            .bytes = m->bytes,
            .copied = m->copied};
    }
}

struct slice balancer_report(const struct node *node, struct arena *a)
{
    const struct image *image = control_image(node->control);
    const struct config *config = control_config(node->control);
    struct slice report = SLICE("");
    struct bytes encoded;
    int32_t ids[LEAVING_BROKERS_MAX];

    if (!image || !config)
        return report;
    const struct balancer_state s = balancer_state(control_balancer(node->control), a);
    const struct ids leaving =
        leaving_brokers_decode(image_config(image, CONFIG_BROKER, SLICE(""), SETTING_BALANCER_LEAVING), ids);
    struct BalancerStatus out = {.mode = SLICE(mode_names[s.mode]),
                                 .leaving = {.v = ids, .n = leaving.n},
                                 .has_plan = s.has_plan,
                                 .steps_left = s.steps_left,
                                 .bytes_left = s.bytes_left,
                                 .bytes_per_second = config_int(config, C_balancer_bytes_per_second),
                                 .pause = SLICE(s.pause ?: ""),
                                 .obstacle = SLICE(s.obstacle ?: ""),
                                 .holds = SLICE(s.holds ?: "")};

    const struct ids held = holds_list_brokers(a, holds_decode(a, holds_text(image)));

    out.held_brokers.v = (int32_t *)held.v;
    out.held_brokers.n = held.n;
    add_moves(a, &out, &s, io_wall_ms(node->io));
    bytes_init(&encoded, node->heap);
    if (!proto_encode(&BalancerStatus_type, 0, &out, &encoded, NULL))
        report = arena_copy(a, bytes_slice(&encoded));
    bytes_drop(&encoded);
    return report;
}
