/* The part of the diagnosis that depends on time: what will soon expire, what has waited too long, and what
 * has happened recently. */
#include "base/crypto/authorities.h"
#include "base/text/units.h"
#include "cluster/examination.h"

#define each_broker(b, view)                                                                                 \
    for (const struct view_broker *b = (view)->brokers; b < (view)->brokers + (view)->n_brokers; b++)

enum { MINUTE_MS = 60 * 1000, HOUR_MS = 60 * MINUTE_MS, DAY_S = 24 * 3600 };

/* Reports the nodes whose first certificate to expire has at least `from_s` seconds left, but less than the
 * limit of the finding `id`. */
static void certificates_check(struct examination *x, enum finding_id id, int64_t from_s)
{
    struct subjects s = {0};
    int64_t least_s = INT64_MAX;

    each_broker(b, x->view)
    {
        const int64_t left_s = b->certificate_left_s;

        if (b->certificate_listener.len == 0 || left_s < from_s || left_s >= finding_kinds[id].limit * DAY_S)
            continue;
        SUBJECT_PRINTF(x, &s, "node %d (listener %.*s)", b->id, STR(b->certificate_listener));
        least_s = min(least_s, left_s);
    }
    if (s.n > 0)
        add_cause(x, id, &s, least_s > 0 ? text_of_duration(x->arena, least_s) : "no time");
}

/* Tells the step of a replacement of the certificate authority. A broker with one authority is before step 1
 * if the other brokers are in step 1, and else after step 3. */
static void authority_check(struct examination *x)
{
    struct subjects alone = {0}, added = {0}, switched = {0};

    each_broker(b, x->view)
    {
        if (b->authority_step == AUTHORITY_ADDED)
            SUBJECT_PRINTF(x, &added, "%d", b->id);
        else if (b->authority_step == AUTHORITY_SWITCHED)
            SUBJECT_PRINTF(x, &switched, "%d", b->id);
        else if (b->version.len > 0) /* the broker has reported its status */
            SUBJECT_PRINTF(x, &alone, "%d", b->id);
    }
    if (added.n > 0 && alone.n > 0)
        add_cause(x, FINDING_AUTHORITY_STEP_UNFINISHED, &alone, "1 of 3 (add)");
    else if (added.n > 0 && switched.n > 0)
        add_cause(x, FINDING_AUTHORITY_STEP_UNFINISHED, &added, "2 of 3 (switch)");
    else if (added.n > 0)
        add_cause(x, FINDING_AUTHORITY_ADDED, &added, NULL);
    else if (alone.n > 0)
        add_cause(x, FINDING_AUTHORITY_STEP_UNFINISHED, &switched, "3 of 3 (finish)");
    else
        add_cause(x, FINDING_AUTHORITY_SWITCHED, &switched, NULL);
}

/* Reports the brokers with a transaction that is open for too long, or with an overdue compaction, depending
 * on `id`. */
static void backlog_check(struct examination *x, enum finding_id id, int64_t unit_ms)
{
    struct subjects s = {0};
    int64_t longest_ms = 0;

    each_broker(b, x->view)
    {
        const int64_t ms = id == FINDING_TRANSACTION_HANGS ? b->transaction_age_ms : b->compaction_delay_ms;

        if (ms <= finding_kinds[id].limit * unit_ms)
            continue;
        SUBJECT_PRINTF(x, &s, "broker %d", b->id);
        longest_ms = max(longest_ms, ms);
    }
    add_cause(x, id, &s, text_of_duration(x->arena, longest_ms / 1000));
}

static bool has_subject(const struct subjects *s, struct slice name)
{
    for (int i = 0; i < min(s->n, FINDING_NAMES_MAX); i++)
        if (slice_eq(s->v[i], name))
            return true;
    return false;
}

/* Reports the partitions whose records were given up at least `from_ms` ago, but within the limit of the
 * finding `id`. The newest decision gives the reason. */
static void given_up_check(struct examination *x, enum finding_id id, int64_t from_ms)
{
    const struct NodeStatusResponse_GivenUp *newest = NULL;
    struct subjects s = {0};

    each (g, x->view->given_up) {
        if (g->age_ms < from_ms || g->age_ms >= finding_kinds[id].limit * MINUTE_MS)
            continue;
        if (!has_subject(&s, g->partition))
            subject_add(&s, g->partition);
        if (!newest || g->age_ms < newest->age_ms)
            newest = g;
    }
    if (!newest)
        return;
    /* A node names only its newest partitions, so their number says nothing. */
    const bool has_more = s.n > NAMED_MAX;

    if (has_more) {
        s.n = NAMED_MAX;
        s.v[NAMED_MAX - 1] = SLICE("further partitions");
    }
    const char *where = s.n > 1 ? arena_printf(x->arena, " in %.*s", STR(newest->partition)) : "";

    add_cause(x, id, &s,
              arena_printf(x->arena, "%s ago%s, %.*s", text_of_duration(x->arena, newest->age_ms / 1000),
                           where, STR(newest->reason)));
}

static const char *stuck_text(struct arena *a, const struct NodeStatusResponse_LateGroup *g)
{
    const char *age = text_of_duration(a, max(g->age_ms, 0) / 1000);

    if (g->topic.len == 0) /* the user may not describe the topic */
        return arena_printf(a, "its next record is %s old", age);
    return arena_printf(a, "its next record, at offset %lld of %.*s-%d, is %s old", (long long)g->offset,
                        STR(g->topic), g->partition, age);
}

/* Returns true if an earlier row says the same of the group. Each broker reports the partitions that it leads. */
static bool is_repeated(const struct examination *x, const struct NodeStatusResponse_LateGroup *g)
{
    for (const struct NodeStatusResponse_LateGroup *other = x->view->late_groups.v; other < g; other++)
        if (other->is_stuck == g->is_stuck && slice_eq(other->group, g->group))
            return true;
    return false;
}

/* Reports the consumer groups that are stuck in a partition, and the other groups that lag in time. */
static void late_groups_check(struct examination *x)
{
    struct subjects stuck = {0}, late = {0};
    const char *first_stuck = NULL;
    int64_t oldest_ms = 0;
    bool is_lower_bound = false;

    each (g, x->view->late_groups) {
        if (!is_repeated(x, g))
            subject_add(g->is_stuck ? &stuck : &late, g->group);
        is_lower_bound |= g->is_lower_bound && !g->is_stuck;
        if (!g->is_stuck)
            oldest_ms = max(oldest_ms, g->age_ms);
        else if (!first_stuck)
            first_stuck = stuck_text(x->arena, g);
    }
    add_group_cause(x, FINDING_GROUP_STUCK, FINDING_MAY_DESCRIBE_GROUPS, &stuck, first_stuck);
    add_group_cause(x, FINDING_GROUP_LATE, FINDING_MAY_DESCRIBE_GROUPS, &late,
                    arena_printf(x->arena, "%s%s", text_of_duration(x->arena, oldest_ms / 1000),
                                 is_lower_bound ? " or more" : ""));
}

void examine_times(struct examination *x)
{
    certificates_check(x, FINDING_CERTIFICATE_ENDS, INT64_MIN);
    certificates_check(x, FINDING_CERTIFICATE_EXPIRES, finding_kinds[FINDING_CERTIFICATE_ENDS].limit * DAY_S);
    authority_check(x);
    backlog_check(x, FINDING_TRANSACTION_HANGS, MINUTE_MS);
    backlog_check(x, FINDING_COMPACTION_BEHIND, HOUR_MS);
    given_up_check(x, FINDING_RECORDS_GIVEN_UP, 0);
    given_up_check(x, FINDING_RECORDS_GIVEN_UP_EARLIER,
                   finding_kinds[FINDING_RECORDS_GIVEN_UP].limit * MINUTE_MS);
    late_groups_check(x);
}
