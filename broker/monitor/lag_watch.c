#include "broker/monitor/lag_watch.h"
#include "base/call.h"
#include "base/text/text.h"
#include "broker/events/events.h"
#include "cluster/findings.h"
#include "net/client_log.h"
#include "proto/lag_codes.h"
#include "proto/wire.h"

/* A group without members counts as abandoned when it hasn't committed for this long. */
enum { LAG_ABANDONED_MS = 24 * 3600 * 1000 };

/* The last few measurements of one group's lag in one topic. */
struct lag_history {
    struct slice group, topic;
    int32_t partitions;
    bool is_lower_bound; /* the newest sample is only a lower bound of the lag */
    int n;
    struct topic_sample {
        int64_t lag;
        uint64_t end;
    } samples[LAG_SAMPLES]; /* the newest first */
};

struct lag_histories {
    VECTOR(struct lag_history); /* The histories of one group are adjacent. */
    struct arena arena;
};

struct verdicts {
    struct map by_group; /* struct lag_verdict */
    struct arena arena;
};

struct lag_watch {
    struct net_loop *net;
    struct image_slot *slot;
    struct lag_source *source;
    struct lag_histories histories, share_histories;
    VECTOR(struct NodeStatusResponse_ShareGroup) share_groups; /* in the arena of share_histories */
    struct verdicts verdicts;
    struct timer timer;
    struct published *held; /* the image of the measurement in progress, or NULL */
    struct group_lag measurement;
    struct arena arena; /* the memory of the measurement in progress */
    struct msg *stopped;
};

/* ---- the histories ---- */

/* Returns the history that the measurement `g` continues, or NULL. If the measurement covers another
 * number of partitions, the sums can't be compared, and the history begins anew. */
static const struct lag_history *history_find(const struct lag_histories *all, const struct group_numbers *g)
{
    for (const struct lag_history *h = all->v; h < all->v + all->n; h++)
        if (h->partitions == g->partitions && slice_eq(h->group, g->group) && slice_eq(h->topic, g->topic))
            return h;
    return NULL;
}

/* Replaces the histories by new ones that begin with the measurements in `v`. A lag below the threshold of
 * `finding` ends its history (rule 1 of lag_watch.h). */
static void histories_advance(struct lag_histories *all, const struct group_numbers *v, int n,
                              enum finding_id finding)
{
    struct lag_histories next = {0};

    arena_init(&next.arena, all->arena.heap, SIZE_MAX);
    for (int i = 0; i < n && next.n < LAG_HISTORIES_MAX; i++) {
        const struct group_numbers *g = &v[i];

        if (g->lag < finding_kinds[finding].limit)
            continue;
        const struct lag_history *before = history_find(all, g);
        struct lag_history *h = vector_add(&next.arena, &next);

        *h = (struct lag_history){.group = arena_copy(&next.arena, g->group),
                                  .topic = arena_copy(&next.arena, g->topic),
                                  .partitions = g->partitions,
                                  .is_lower_bound = g->unmeasured > 0,
                                  .n = 1,
                                  .samples[0] = {g->lag, g->end}};
        for (; before && h->n <= before->n && h->n < LAG_SAMPLES; h->n++)
            h->samples[h->n] = before->samples[h->n - 1];
    }
    arena_drop(&all->arena);
    *all = next;
}

/* Rules 2 and 3 of lag_watch.h. */
static bool falls_behind(const struct lag_history *h)
{
    const struct topic_sample *now = &h->samples[0];
    const struct topic_sample *first = &h->samples[LAG_SAMPLES - 1];
    const uint64_t written_since = now->end - first->end;

    return h->n == LAG_SAMPLES && now->lag > first->lag && (uint64_t)now->lag > written_since;
}

/* Explains to the operator why dead letters can't be written, from an error of
 * share/leader/dead_letters.c. */
static const char *stuck_reason(enum err err)
{
    switch (err) {
    case E_INVALID_TOPIC_EXCEPTION:
        return "the dead-letter topic's name is invalid or lacks the prefix, by default \"dlq.\"";
    case E_UNKNOWN_TOPIC_OR_PARTITION:
        return "the dead-letter topic doesn't exist";
    case E_INVALID_CONFIG:
        return "the dead-letter topic lacks errors.deadletterqueue.group.enable=true";
    case E_KAFKA_STORAGE_ERROR:
        return "a disk is full or has failed";
    default:
        return err_text(err);
    }
}

/* Builds the share groups' rows for NodeStatus: first the lags of the groups that this broker coordinates,
 * and then the deliveries in the partitions that it leads. */
static void share_groups_advance(struct lag_watch *w, const struct share_group_numbers *n)
{
    struct arena *a = &w->share_histories.arena;
    struct NodeStatusResponse_ShareGroup *row = NULL;

    histories_advance(&w->share_histories, n->lags.v, n->lags.n, FINDING_SHARE_GROUPS_BEHIND);
    memset(&w->share_groups, 0, sizeof(w->share_groups));
    each (g, n->lags) {
        const struct lag_history *h = history_find(&w->share_histories, g);

        if (!row || !slice_eq(row->group, g->group)) {
            row = vector_add(a, &w->share_groups);
            row->group = arena_copy(a, g->group);
            row->stuck_reason = SLICE("");
        }
        row->lag = count_add(row->lag, g->lag);
        row->is_lower_bound |= g->unmeasured > 0;
        row->falls_behind |= h && falls_behind(h);
    }
    for (int at = 0; at < n->deliveries.n;) {
        const struct delivery_numbers d = share_deliveries_of_group(n, &at);

        *vector_add(a, &w->share_groups) = (struct NodeStatusResponse_ShareGroup){
            .group = arena_copy(a, d.group),
            .lag = -1,
            .redelivered = (int64_t)d.counts.redelivered,
            .rejected = (int64_t)d.counts.rejected,
            .exhausted = (int64_t)d.counts.exhausted,
            .stuck_records = d.stuck,
            .stuck_reason = SLICE(d.stuck ? stuck_reason(d.stuck_err) : "")};
    }
}

/* ---- the verdicts ---- */

static void verdicts_init(struct verdicts *all, const struct node *node)
{
    uint64_t seed;

    io_random(node->io, &seed, sizeof(seed));
    map_init(&all->by_group, node->heap, seed);
    arena_init(&all->arena, node->heap, SIZE_MAX);
}

static void verdicts_drop(struct verdicts *all)
{
    map_drop(&all->by_group);
    arena_drop(&all->arena);
}

/* Each run of Kafka's console consumer leaves a group behind. Nobody needs such a group again, so its losses
 * cause no warning. */
static bool is_abandoned_console(struct slice id, int32_t members)
{
    return slice_starts_with(id, "console-consumer-") && members == 0;
}

static void tell_of_loss(struct lag_watch *w, const struct lag_verdict *v)
{
    char group[CLIENT_NAME_MAX];

    events_add(
        w->net->node->events,
        &(struct event){.kind = EVENT_GROUP,
                        .is_warning = true,
                        .text = arena_printf(&w->arena,
                                             "group %s %s: they were deleted before the group committed them",
                                             client_name_text(group, v->row.group_id), v->new_loss.text),
                        .topic = v->new_loss.topic,
                        .group = v->row.group_id});
}

/* Judges each measured group, from the measurement and the group's previous verdict. */
static void verdicts_advance(struct lag_watch *w, const struct group_lag *l)
{
    struct verdicts next;

    verdicts_init(&next, w->net->node);
    for (int i = 0; i < l->activities.n && next.by_group.count < LAG_VERDICTS_MAX; i++) {
        const struct group_activity *g = &l->activities.v[i];

        if (g->n_topics == 0 && !g->keeps_rebalancing)
            continue;
        struct lag_verdict *v = arena_alloc(&next.arena, sizeof(*v));
        *v = lag_judge(&next.arena, g, &l->groups[g->first_topic], map_get(&w->verdicts.by_group, g->group),
                       io_wall_ms(w->net->node->io));
        (void)map_put(&next.by_group, v->row.group_id, v);
        if (is_abandoned_console(g->group, g->members))
            v->retention_warning = 0;
        else if (v->new_loss.text)
            tell_of_loss(w, v);
    }
    verdicts_drop(&w->verdicts);
    w->verdicts = next;
}

void lag_watch_answer(const struct lag_watch *w, const struct slice *groups, int n, struct arena *a,
                      struct GroupLagResponse *out)
{
    VECTOR(struct GroupLagResponse_Group) rows = {0};

    for (int i = 0; i < n; i++) {
        const struct lag_verdict *v = map_get(&w->verdicts.by_group, groups[i]);

        if (!v)
            continue;
        struct GroupLagResponse_Group *row = vector_add(a, &rows);
        *row = v->row;
        row->group_id = groups[i];
        row->topic = arena_copy(a, row->topic);
        row->detail = arena_copy(a, row->detail);
    }
    out->groups.v = rows.v;
    out->groups.n = rows.n;
}

static void report_troubles(const struct lag_watch *w, struct arena *a, struct NodeStatusResponse *out)
{
    VECTOR(struct NodeStatusResponse_TroubledGroup) rows = {0};

    map_each (const struct lag_verdict, v, &w->verdicts.by_group)
        if ((v->keeps_rebalancing || v->retention_warning) && rows.n < LAG_TROUBLES_MAX)
            *vector_add(a, &rows) = (struct NodeStatusResponse_TroubledGroup){
                .group = arena_copy(a, v->row.group_id),
                .rebalance_reason = SLICE(v->keeps_rebalancing ?: ""),
                .retention_used = v->retention_warning};
    out->troubled_groups.v = rows.v;
    out->troubled_groups.n = rows.n;
}

/* ---- the report ---- */

/* Returns true if the group has the finding GROUP_LATE, unless it is stuck. */
static bool is_late(const struct lag_verdict *v)
{
    const struct lag_sample *now = &v->samples[0];
    const bool has_no_members = slice_is(v->row.cause, LAG_NO_MEMBERS);
    const bool is_abandoned =
        now->at_ms - now->moved_ms >= LAG_ABANDONED_MS || is_abandoned_console(v->row.group_id, 0);
    const bool may_catch_up = v->row.trend.len == 0 || slice_is(v->row.trend, "shrinking");

    if (may_catch_up || (has_no_members && is_abandoned))
        return false;
    return v->row.age_ms >= finding_kinds[FINDING_GROUP_LATE].limit * 60 * 1000;
}

static void report_late_groups(const struct lag_watch *w, struct arena *a, struct NodeStatusResponse *out)
{
    VECTOR(struct NodeStatusResponse_LateGroup) rows = {0};

    map_each (const struct lag_verdict, v, &w->verdicts.by_group) {
        const bool is_stuck = slice_is(v->row.cause, LAG_STUCK_PARTITION);

        if ((is_stuck || is_late(v)) && rows.n < LAG_TROUBLES_MAX)
            *vector_add(a, &rows) =
                (struct NodeStatusResponse_LateGroup){.group = arena_copy(a, v->row.group_id),
                                                      .is_stuck = is_stuck,
                                                      .age_ms = v->row.age_ms,
                                                      .is_lower_bound = v->row.is_lower_bound,
                                                      .topic = arena_copy(a, v->row.topic),
                                                      .partition = v->row.partition,
                                                      .offset = v->row.offset};
    }
    out->late_groups.v = rows.v;
    out->late_groups.n = rows.n;
}

void lag_watch_report(const struct lag_watch *w, struct arena *a, struct NodeStatusResponse *out)
{
    struct NodeStatusResponse_LaggingGroup *g = NULL;

    report_troubles(w, a, out);
    report_late_groups(w, a, out);
    out->lagging_groups.v = proto_new(&NodeStatusResponse_LaggingGroup_type, a, w->histories.n);
    for (const struct lag_history *h = w->histories.v; h < w->histories.v + w->histories.n; h++) {
        if (!falls_behind(h))
            continue;
        if (!g || !slice_eq(g->group, h->group)) {
            g = &out->lagging_groups.v[out->lagging_groups.n++];
            g->group = arena_copy(a, h->group);
        }
        g->lag = count_add(g->lag, h->samples[0].lag);
        g->is_lower_bound |= h->is_lower_bound;
    }
    PROTO_ARRAY_NEW(a, NodeStatusResponse_ShareGroup, out->share_groups, w->share_groups.n);
    for (int i = 0; i < w->share_groups.n; i++) {
        out->share_groups.v[i] = w->share_groups.v[i];
        out->share_groups.v[i].group = arena_copy(a, w->share_groups.v[i].group);
    }
}

/* ---- measuring ---- */

void lag_watch_start(struct lag_watch *w)
{
    timer_set(w->net->loop, &w->timer, loop_now(w->net->loop) + LAG_SAMPLE_MS * NS_PER_MS);
}

static void on_lag_measured(struct group_lag *measurement)
{
    struct lag_watch *w = container_of(measurement, struct lag_watch, measurement);

    histories_advance(&w->histories, measurement->groups, measurement->n, FINDING_CONSUMERS_BEHIND);
    verdicts_advance(w, measurement);
    share_groups_advance(w, &measurement->shares.result);
    arena_drop(&w->arena);
    slot_release(w->slot, w->held);
    w->held = NULL;
    if (w->stopped)
        loop_return(w->stopped);
    else
        lag_watch_start(w);
}

static void measure_lag(struct timer *timer)
{
    struct lag_watch *w = container_of(timer, struct lag_watch, timer);

    w->held = slot_hold(w->slot);
    arena_init(&w->arena, w->net->node->heap, SIZE_MAX);
    w->measurement = (struct group_lag){.net = w->net,
                                        .source = w->source,
                                        .image = w->held->image,
                                        .arena = &w->arena,
                                        .done = on_lag_measured};
    group_lag_start(&w->measurement);
}

struct lag_watch *lag_watch_new(struct net_loop *net, struct image_slot *slot, struct lag_source *source)
{
    struct lag_watch *w = heap_alloc(net->node->heap, sizeof(*w));

    *w = (struct lag_watch){.net = net, .slot = slot, .source = source, .timer.fire = measure_lag};
    list_init(&w->timer.link);
    verdicts_init(&w->verdicts, net->node);
    arena_init(&w->histories.arena, net->node->heap, SIZE_MAX);
    arena_init(&w->share_histories.arena, net->node->heap, SIZE_MAX);
    return w;
}

void lag_watch_stop(struct lag_watch *w, struct msg *call)
{
    timer_stop(&w->timer);
    w->stopped = call;
    if (!w->held)
        loop_return(call);
}

void lag_watch_drop(struct lag_watch *w)
{
    verdicts_drop(&w->verdicts);
    arena_drop(&w->histories.arena);
    arena_drop(&w->share_histories.arena);
    heap_free(w->net->node->heap, w);
}
