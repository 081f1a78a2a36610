#include "cluster/balancer_status.h"
#include "base/text/text.h"
#include "base/text/units.h"

enum { RECEIVERS_MAX = 256 };

const struct BalancerStatus *balancer_status_decode(struct arena *a, struct slice bytes)
{
    struct BalancerStatus *s = arena_alloc(a, sizeof(*s));

    return bytes.len == 0 || proto_decode(&BalancerStatus_type, 0, bytes, a, s) ? NULL : s;
}

/* The status lists the running moves first, and then the proposals. `s` may be NULL. */
static int count_moves_in_progress(const struct BalancerStatus *s)
{
    int n = 0;

    while (s && n < s->moves.n && !s->moves.v[n].is_proposal)
        n++;
    return n;
}

/* The throttle applies to each receiving broker, so the copies get faster with the number of receivers. */
int64_t balancer_status_seconds_left(const struct BalancerStatus *s)
{
    const int moving = count_moves_in_progress(s);
    int32_t receivers[RECEIVERS_MAX];
    int n = 0;

    for (int i = 0; i < moving && n < RECEIVERS_MAX; i++)
        if (!ids_has((struct ids){receivers, n}, s->moves.v[i].to))
            receivers[n++] = s->moves.v[i].to;
    if (n == 0 || s->pause.len > 0 || s->bytes_left <= 0 || s->bytes_per_second <= 0)
        return -1;
    return (s->bytes_left - 1) / s->bytes_per_second / n + 1;
}

static const char *plan_text(struct arena *a, const struct BalancerStatus *s)
{
    const int64_t seconds = balancer_status_seconds_left(s);
    const char *text =
        arena_printf(a, "%d step%s and %s are %s", s->steps_left, s->steps_left == 1 ? "" : "s",
                     text_of_bytes(a, s->bytes_left), slice_is(s->mode, "on") ? "left" : "proposed");

    if (seconds < 0)
        return text;
    return arena_printf(a, "%s, about %s", text, text_of_duration(a, seconds));
}

static const char *add_clause(struct arena *a, const char *text, const char *label, struct slice clause)
{
    if (clause.len == 0)
        return text;
    return arena_printf(a, "%s%s%s: %s", text, *text ? "; " : "", label, arena_str(a, clause));
}

const char *balancer_status_summary(struct arena *a, const struct BalancerStatus *s)
{
    const char *text = s->steps_left > 0 ? plan_text(a, s) : "";

    if (slice_is(s->mode, "off"))
        return "it begins no moves";
    if (!s->has_plan)
        return "the active controller has reported no plan yet";
    text = add_clause(a, text, "paused", s->pause);
    text = add_clause(a, text, "blocked", s->obstacle);
    if (!*text)
        text = s->moves.n > 0 ? "its last moves are under way" : "nothing has to move";
    return add_clause(a, text, "held after an operator's reassignment", s->holds);
}

bool view_balances_itself(const struct view *v)
{
    return v->balancer && slice_is(v->balancer->mode, "on");
}

struct ids view_leaving_brokers(const struct view *v)
{
    return v->balancer ? (struct ids){v->balancer->leaving.v, v->balancer->leaving.n} : (struct ids){0};
}

struct ids view_held_brokers(const struct view *v)
{
    return v->balancer ? (struct ids){v->balancer->held_brokers.v, v->balancer->held_brokers.n}
                       : (struct ids){0};
}

bool view_is_moving(const struct view_partition *p)
{
    for (int i = 0; p && i < p->n; i++)
        if (p->v[i].adding || p->v[i].removing)
            return true;
    return false;
}

int view_count_operator_moves(const struct view *v)
{
    const int own = count_moves_in_progress(v->balancer);

    return v->moving > own ? v->moving - own : 0;
}

bool view_is_moved_by_balancer(const struct view *v, const struct view_partition *p)
{
    for (int i = count_moves_in_progress(v->balancer) - 1; i >= 0; i--)
        if (view_partition(v, v->balancer->moves.v[i].topic, v->balancer->moves.v[i].partition) == p)
            return true;
    return false;
}

void view_undo_balancer_moves(struct view *v)
{
    for (int i = count_moves_in_progress(v->balancer) - 1; i >= 0; i--) {
        const struct BalancerStatus_Move *m = &v->balancer->moves.v[i];
        struct view_partition *p = view_partition(v, m->topic, m->partition);
        int n = 0;

        if (!p)
            continue;
        for (int k = 0; k < p->n; k++) {
            p->v[k].removing = false;
            if (!p->v[k].adding)
                p->v[n++] = p->v[k];
        }
        p->n = n;
    }
}
