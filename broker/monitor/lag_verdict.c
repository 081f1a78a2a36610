#include "broker/monitor/lag_verdict.h"
#include "base/text/text.h"
#include "base/text/units.h"
#include "broker/peer/record_ages.h"
#include "broker/services/group/group.h"
#include "cluster/findings.h"
#include "proto/lag_codes.h"

enum { STEADY_MS = 10000 }; /* Commits come in steps, so a smaller change of the lag in time is no trend. */
enum { OVERDUE_PACES = 3 };
/* A speed is measured over a "span" of at least SPAN_MS. Several consumers don't commit together, so their
 * span must also be SPAN_PAUSES times as long as the longest pause between their commits. */
enum { SPAN_MS = 30000, SPAN_PAUSES = 5 };

/* ---- partitions and topics ---- */

static void add_behind(struct partitions_behind *sum, const struct partitions_behind *more)
{
    sum->n += more->n;
    sum->n_overdue += more->n_overdue;
    sum->due_ms = max(sum->due_ms, more->due_ms);
    sum->pace_ms = max(sum->pace_ms, more->pace_ms);
    sum->retention_used = (int16_t)max(sum->retention_used, more->retention_used);
}

static void add_lost(struct lost_records *sum, const struct lost_records *more)
{
    if (sum->n == 0)
        sum->first_partition = more->first_partition;
    sum->n = count_add(sum->n, more->n);
    sum->partitions += more->partitions;
}

/* Returns how long a partition's committed offset may stay the same before the partition is overdue. A pace
 * of 0 is unknown. */
static int64_t overdue_after_ms(int64_t pace_ms)
{
    if (pace_ms == 0 || pace_ms > STUCK_MS / OVERDUE_PACES)
        return STUCK_MS;
    return max(OVERDUE_PACES * pace_ms, BEHIND_MS);
}

void lag_add_partition(struct group_numbers *g, const struct partition_offset *c,
                       const struct record_age *age, int64_t now_ms)
{
    if (!age || age->age_ms < 0) {
        g->has_unknown_age = true;
        return;
    }
    /* An offset counts as unmoved only from the time at which there was a record to read. */
    const int64_t unmoved_ms = now_ms - max(c->moved_ms, now_ms - age->age_ms);
    const int64_t due_ms = now_ms - unmoved_ms + overdue_after_ms(c->pace_ms);

    if (age->age_ms > g->oldest.age_ms)
        g->oldest =
            (struct oldest_record){age->age_ms, c->partition, c->offset, unmoved_ms, age->is_unstable};
    if (age->deleted > 0)
        add_lost(&g->lost, &(struct lost_records){age->deleted, 1, c->partition});
    if (age->age_ms >= BEHIND_MS)
        add_behind(&g->behind,
                   &(struct partitions_behind){1, due_ms <= now_ms, due_ms, c->pace_ms, age->retention_used});
}

/* The sums over all topics of a group. */
struct overview {
    struct lag_sample sample;
    struct oldest_record oldest;
    struct slice oldest_topic, lost_topic;
    struct partitions_behind behind;
    struct lost_records lost;
    bool is_partial; /* some partition couldn't be measured */
    bool keeps_restarting;
    bool is_empty; /* the group has no members, and doesn't keep restarting */
};

static struct overview survey(const struct group_activity *group, const struct group_numbers *topics,
                              int64_t now_ms)
{
    struct overview o = {.sample.at_ms = now_ms,
                         .oldest = {.partition = -1, .offset = -1},
                         .oldest_topic = SLICE(""),
                         .is_partial = group->n_topics == 0};

    for (const struct group_numbers *t = topics; t < topics + group->n_topics; t++) {
        if (t->is_left_over)
            continue;
        o.sample.committed += t->end - (uint64_t)t->lag;
        o.sample.end += t->end;
        o.sample.partitions += t->partitions - t->unmeasured;
        o.sample.moved_ms = max(o.sample.moved_ms, t->moved_ms);
        o.is_partial |= t->has_unknown_age;
        if (t->oldest.age_ms > o.oldest.age_ms) {
            o.oldest = t->oldest;
            o.oldest_topic = t->topic;
        }
        if (o.lost.n == 0)
            o.lost_topic = t->topic;
        add_lost(&o.lost, &t->lost);
        add_behind(&o.behind, &t->behind);
    }
    /* If the measured partitions are fine, a partition that wasn't measured may still be behind. */
    o.sample.age_ms = o.is_partial && o.oldest.age_ms < BEHIND_MS ? -1 : o.oldest.age_ms;
    o.keeps_restarting = group->restarting_ms > 0 && group->restarting_ms <= o.oldest.unmoved_ms;
    o.is_empty = group->members == 0 && !o.keeps_restarting;
    return o;
}

/* ---- trend and speed ---- */

/* Compares the newest lag in time with the oldest sample's. Returns "" if either is unknown. */
static const char *trend(const struct lag_verdict *v)
{
    const int64_t now = v->samples[0].age_ms, first = v->samples[v->n_samples - 1].age_ms;

    if (v->n_samples < 2 || now < 0 || first < 0)
        return "";
    if (now - first >= STEADY_MS)
        return "growing";
    return first - now >= STEADY_MS ? "shrinking" : "steady";
}

/* Adds a measurement to the current span. When the span is long enough, computes how fast the group reads and
 * the producers write, and begins the next span. */
static void speed_advance(struct lag_speed *s, const struct lag_sample *now, int32_t members)
{
    /* Only a new and recent commit counts, because the group may have been idle since an old commit. */
    if (now->moved_ms <= s->last.moved_ms || now->at_ms - now->moved_ms > BEHIND_MS)
        return;
    if (s->last.moved_ms == 0) {
        s->first = s->last = *now;
        return;
    }
    s->has_moved_twice = true;
    s->longest_pause_ms = max(s->longest_pause_ms, now->moved_ms - s->last.moved_ms);
    s->last = *now;

    const int64_t span_ms = now->moved_ms - s->first.moved_ms;
    if (span_ms < SPAN_MS || (members != 1 && span_ms < SPAN_PAUSES * s->longest_pause_ms))
        return;
    s->read = 1000 * (double)(int64_t)(now->committed - s->first.committed) / (double)span_ms;
    s->written =
        1000 * (double)(int64_t)(now->end - s->first.end) / (double)max(now->at_ms - s->first.at_ms, 1);
    s->is_known = s->read > 0 && s->written >= 0;
    s->first = *now;
    s->longest_pause_ms = 0;
}

static const char *speed_text(struct arena *a, const struct lag_speed *s)
{
    if (!s->is_known)
        return "its consumers are too slow; the broker needs more commits to tell their speed";
    return arena_printf(a,
                        "its consumers are too slow: they read %.1f records a second, and %.1f are written",
                        s->read, s->written);
}

/* ---- the cause ---- */

static void set_cause(struct lag_verdict *v, const char *cause, const char *detail)
{
    v->row.cause = SLICE(cause);
    v->row.detail = SLICE(detail);
}

/* Returns true if the consumers work on most partitions, but have long left out the partition with the oldest
 * record. */
static bool is_oldest_skipped(const struct overview *o)
{
    return o->oldest.unmoved_ms >= STUCK_MS && o->oldest.unmoved_ms / OVERDUE_PACES >= o->behind.pace_ms &&
           2 * o->behind.n_overdue < o->behind.n;
}

static const char *stuck_text(struct arena *a, const struct overview *o, int partitions)
{
    return arena_printf(a, "%sits offset has stayed the same for %s in %s",
                        o->keeps_restarting ? "its consumers keep restarting, and " : "",
                        text_of_duration(a, o->oldest.unmoved_ms / 1000),
                        partitions > 1 ? arena_printf(a, "%d partitions", partitions) : "one partition");
}

/* Sets the verdict's cause, in the order that lag_verdict.h lists. Returns false if the group isn't working
 * on a backlog, so that it has no speed to measure. */
static bool find_cause(struct arena *a, struct lag_verdict *v, const struct group_activity *group,
                       const struct overview *o)
{
    const bool all_are_overdue = v->due_ms <= o->sample.at_ms;
    const bool is_stuck = o->sample.age_ms >= BEHIND_MS && (all_are_overdue || is_oldest_skipped(o));
    const bool is_crash_loop = is_stuck && o->keeps_restarting; /* which also explains the rebalances */

    if (group->keeps_rebalancing && !is_crash_loop)
        set_cause(v, LAG_REBALANCES,
                  arena_printf(a, "it keeps rebalancing, because %s", group->keeps_rebalancing));
    else if (o->sample.age_ms < BEHIND_MS)
        set_cause(v, "", "");
    else if (o->is_empty && (all_are_overdue || !group->chooses_partitions))
        set_cause(v, LAG_NO_MEMBERS, "it has no members");
    else if (o->oldest.is_unstable && o->oldest.unmoved_ms >= BEHIND_MS)
        set_cause(
            v, LAG_OPEN_TRANSACTION,
            "a producer's transaction is still open, and consumers with read_committed wait for its end");
    else if (is_stuck)
        set_cause(v, LAG_STUCK_PARTITION, stuck_text(a, o, all_are_overdue ? o->behind.n : 1));
    else if (v->speed.has_moved_twice)
        set_cause(v, LAG_TOO_SLOW, speed_text(a, &v->speed));
    else
        set_cause(v, LAG_UNDECIDED, "the broker can't tell yet whether its consumers are slow or stuck");
    return slice_is(v->row.cause, LAG_TOO_SLOW) || slice_is(v->row.cause, LAG_UNDECIDED);
}

/* ---- retention ---- */

/* Describes the records that retention has deleted before the group committed them. A group with members only
 * "may have lost" them, because a member may have fetched the records in time. */
static const char *loss_text(struct arena *a, const struct group_activity *group, const struct overview *o)
{
    const char *verb = group->members > 0 ? "may have lost" : "lost";
    const char *others = "";

    if (o->lost.partitions > 1)
        others = arena_printf(a, " and other partitions, %d in all", o->lost.partitions);
    return arena_printf(a, "%s %lld unread record%s of %s-%d%s", verb, (long long)o->lost.n,
                        o->lost.n == 1 ? "" : "s", arena_str(a, o->lost_topic), o->lost.first_partition,
                        others);
}

/* Decides whether to warn that retention threatens or has deleted the group's unread records. A loss is told
 * once, at the second measurement that shows it. `before` is the previous verdict, or NULL. */
static void judge_retention(struct arena *a, struct lag_verdict *v, const struct group_activity *group,
                            const struct overview *o, const struct lag_verdict *before)
{
    const bool loss_goes_on = before && before->lost_since_ms && (o->lost.n > 0 || o->is_partial);

    if (loss_goes_on)
        v->lost_since_ms = before->lost_since_ms;
    else
        v->lost_since_ms = o->lost.n > 0 ? o->sample.at_ms : 0;
    v->has_told_loss = loss_goes_on && before->has_told_loss;
    v->row.lost_records = loss_goes_on ? o->lost.n : 0;
    if (v->row.lost_records > 0 && !v->has_told_loss) {
        v->new_loss = (struct new_loss){loss_text(a, group, o), arena_copy(a, o->lost_topic)};
        v->has_told_loss = true;
    }
    /* A group that nobody uses any more mustn't cause a warning for ever. */
    if (v->has_told_loss && o->is_empty && o->sample.at_ms - v->lost_since_ms >= LOSS_WARNING_MS)
        return;
    if (v->has_told_loss)
        v->retention_warning = RETENTION_EXCEEDED;
    else if (v->lost_since_ms && before) /* until the next measurement confirms the loss */
        v->retention_warning = before->retention_warning;
    else if (v->row.retention_used >= 10 * finding_kinds[FINDING_RETENTION_OVERTAKES].limit)
        v->retention_warning = v->row.retention_used;
}

/* Returns true if the measurement makes a lagging group look better only because it lacks some partition. The
 * previous verdict then stays for a while, so that one late response doesn't end a warning. */
static bool should_keep_verdict(const struct lag_verdict *before, const struct overview *o)
{
    if (!before || !o->is_partial)
        return false;
    const bool is_recent = o->sample.at_ms - before->samples[0].at_ms <= VERDICT_KEPT_MS;

    return is_recent && before->row.age_ms >= BEHIND_MS && o->sample.age_ms < before->row.age_ms;
}

static struct lag_verdict kept_verdict(struct arena *a, const struct lag_verdict *before)
{
    struct lag_verdict v = *before;

    v.row.group_id = arena_copy(a, v.row.group_id);
    v.row.topic = arena_copy(a, v.row.topic);
    v.row.detail = arena_copy(a, v.row.detail);
    v.row.is_lower_bound = true;
    v.new_loss = (struct new_loss){0};
    return v;
}

struct lag_verdict lag_judge(struct arena *a, const struct group_activity *group,
                             const struct group_numbers *topics, const struct lag_verdict *before,
                             int64_t now_ms)
{
    const struct overview o = survey(group, topics, now_ms);

    if (should_keep_verdict(before, &o))
        return kept_verdict(a, before);
    struct lag_verdict v = {.row = {.group_id = arena_copy(a, group->group),
                                    .age_ms = o.sample.age_ms,
                                    .topic = arena_copy(a, o.oldest_topic),
                                    .partition = o.oldest.partition,
                                    .offset = o.oldest.offset,
                                    .retention_used = o.behind.retention_used,
                                    .is_lower_bound = o.is_partial,
                                    .keeps_restarting = o.keeps_restarting},
                            .keeps_rebalancing = group->keeps_rebalancing,
                            .samples[0] = o.sample,
                            .n_samples = 1,
                            .n_behind = o.behind.n,
                            .due_ms = o.behind.due_ms};

    /* The earlier samples are kept only if they cover as many partitions. Otherwise, as after a leader didn't
     * respond, the sums can't be compared. */
    if (before && before->samples[0].partitions == o.sample.partitions) {
        for (; v.n_samples <= before->n_samples && v.n_samples < LAG_SAMPLES; v.n_samples++)
            v.samples[v.n_samples] = before->samples[v.n_samples - 1];
        v.speed = before->speed;
    }
    /* A consumer that has just finished one partition gets that partition's time for its first commit in the
     * next one. Consumers that keep restarting have had their time. */
    const bool may_need_time = before && o.behind.n > 0 && !o.keeps_restarting;

    if (may_need_time && (o.behind.n < before->n_behind || o.sample.moved_ms == before->samples[0].moved_ms))
        v.due_ms = max(v.due_ms, before->due_ms);
    v.row.trend = SLICE(trend(&v));
    speed_advance(&v.speed, &o.sample, group->members);
    if (!find_cause(a, &v, group, &o))
        v.speed = (struct lag_speed){0};
    /* A consumer that joins the empty group needs time for its first commit. */
    if (o.is_empty && !group->chooses_partitions)
        v.due_ms = now_ms + overdue_after_ms(o.behind.pace_ms);
    judge_retention(a, &v, group, &o, before);
    return v;
}
