#include "tools/reassign/drain.h"
#include "cluster/balancer_status.h"
#include "cluster/plan.h"

int drain_count_replicas(const struct view *v, struct ids brokers)
{
    int n = 0;

    for (const struct view_partition *p = v->partitions; p < v->partitions + v->n_partitions; p++)
        for (int i = 0; i < p->n; i++)
            n += ids_has(brokers, p->v[i].broker);
    return n;
}

static bool move_replicas(struct tool *t, const struct view *v, struct ids brokers, struct waiting *w)
{
    const struct plan plan = plan_drain(&t->arena, v, brokers);

    if (plan.why) {
        tool_fail(t, "the remaining replicas can't be moved: %s", plan.why);
        return false;
    }
    return moves_throttle_and_start(t, v, &plan.moves, true) && moves_wait_until_done(t, &plan.moves, w);
}

static bool watch_balancer(struct tool *t, const struct view *v, int left, struct waiting *w)
{
    struct arena *a = session_arena(t);

    return waiting_continue(
        t, w,
        arena_printf(a, "%d replica%s yet to leave%s; balancer: %s", left, left == 1 ? " has" : "s have",
                     view_count_operator_moves(v) > 0 ? ", perhaps after your own reassignments" : "",
                     balancer_status_summary(a, v->balancer)));
}

bool drain_until_empty(struct tool *t, struct ids brokers, bool costs_racks, struct waiting *w)
{
    struct view v;

    while (view_read(t, &v)) {
        const int left = drain_count_replicas(&v, brokers);
        const bool watches =
            view_balances_itself(&v) && !costs_racks && flag_number(&t->flags, "throttle") < 0;

        if (v.balancer && ids_except(session_arena(t), brokers, view_leaving_brokers(&v)).n > 0) {
            waiting_end(t, w);
            w->deadline = 0;
            tool_fail(t, "another command has cancelled the drain");
            return false;
        }
        if (left == 0) {
            waiting_end(t, w);
            return true;
        }
        if (watches && !watch_balancer(t, &v, left, w))
            return false;
        if (!watches && !move_replicas(t, &v, brokers, w))
            return false;
    }
    return false;
}
