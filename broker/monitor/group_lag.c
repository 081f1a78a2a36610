#include "broker/monitor/group_lag.h"
#include "base/call.h"
#include "base/check.h"
#include "broker/monitor/lag_verdict.h"
#include "broker/services/coordinator/coordinator.h"
#include "broker/services/group/group.h"
#include <stdckdint.h>

enum { PIECE_OFFSETS = 1000 };
/* One step on a serving loop does as much work as copying STEP_COST offsets. A piece itself costs about as
 * much as PIECE_COST offsets. */
enum { STEP_COST = 20000, PIECE_COST = 10 };

/* Some committed offsets of one group for one topic. A last piece without offsets ends each group. */
struct piece {
    struct piece *next;
    struct slice group, state;
    struct uuid topic_id;
    bool continues;                   /* the previous piece has the same group and topic */
    const struct topic_ends *ends;    /* the topic's end offsets, or NULL if the topic is unknown */
    const struct record_age **ages;   /* one for each element of `v`, or NULL if no age was asked for */
    const struct walked_group *facts; /* set only in the piece that ends a group */
    int32_t n;
    struct partition_offset v[];
};

/* A copy of the committed offsets in one partition of __consumer_offsets. The copy goes back and forth
 * between two loops: the partition's serving loop adds pieces, and the monitor's loop notes the partitions
 * whose end offsets are needed. */
struct offsets_copy {
    struct msg msg;
    struct group_lag *lag;
    struct serving_loop *owner;
    int32_t partition;
    struct offsets_walk walk;
    int series, series_max;
    bool complete;
    struct arena arena;
    struct piece *first, *last;
    struct piece *noted; /* the last piece that the monitor's loop has seen */
};

static void copy_committed_offsets(struct msg *msg);
static void on_offsets_copied(struct msg *msg);
static void on_end_offsets_known(struct end_offsets *ends);
static void want_ages_of_next_copy(struct msg *msg);
static void start_summing_lags(struct record_ages *ages);
static void sum_next_copy(struct msg *msg);
static void survey_share_groups(struct group_lag *l);
static void finish(struct msg *call);

/* ---- 1. copy the committed offsets ---- */

void group_lag_start(struct group_lag *l)
{
    struct node *node = l->net->node;
    const struct image_topic *offsets = image_topic_by_name(l->image, SLICE("__consumer_offsets"));
    const int32_t n = offsets ? (int32_t)offsets->partitions.count : 0;
    const struct image_partition *only =
        l->only.p ? coordinator_partition(l->image, &group_coordinator, l->only) : NULL;

    lag_source_forget_deleted_topics(l->source, l->image);
    /* The last call may take GROUP_LAG_MS more, and the status page waits only 2 s for a node. */
    l->shares = (struct share_survey){.net = l->net,
                                      .channel = l->source->channel,
                                      .image = l->image,
                                      .arena = l->arena,
                                      .deadline = loop_now(l->net->loop) + NS_PER_S};
    arena_init(&l->scratch, node->heap, SIZE_MAX);
    end_offsets_init(&l->ends, l->net, on_end_offsets_known);
    /* A timeout would close a connection to a distant leader while it is still being set up. */
    l->ends.is_patient = true;
    l->copies = arena_array(&l->scratch, *l->copies, n);
    for (int32_t i = 0; i < n; i++) {
        const struct image_partition *p = image_partition(offsets, i);

        if (p && p->leader == node->id && (!only || p == only))
            l->copies[l->n_copies++] = (struct offsets_copy){
                .lag = l, .owner = partition_loop(node, offsets->name, i), .partition = i};
    }
    l->copying = l->n_copies;
    for (int i = 0; i < l->n_copies; i++) {
        l->copies[i].series_max = GROUP_LAG_SERIES_MAX / l->n_copies;
        arena_init(&l->copies[i].arena, node->heap, SIZE_MAX);
        loop_call(l->net->loop, l->copies[i].owner->loop, &l->copies[i].msg, copy_committed_offsets,
                  on_offsets_copied);
    }
    if (l->n_copies == 0)
        end_offsets_request(&l->ends, l->image, l->source->channel);
}

static const struct walked_group *copy_facts(struct arena *a, struct walked_group facts)
{
    facts.left_over =
        (void *)arena_copy(a, slice_of(facts.left_over, (size_t)facts.n_left_over * sizeof(struct uuid))).p;
    return (void *)arena_copy(a, slice_of(&facts, sizeof(facts))).p;
}

/* Appends a piece to the copy. Returns false if the copy already has as many pairs of a group and a topic as
 * it may. */
static bool piece_add(struct offsets_copy *c, const struct walked_offsets *from)
{
    const bool same_group = c->last && slice_eq(c->last->group, from->group);
    const bool continues = same_group && !from->ends_group && uuid_eq(c->last->topic_id, from->topic_id);

    if (!continues && c->series == c->series_max)
        return false;
    c->series += !continues;
    struct piece *p = arena_alloc(&c->arena, sizeof(*p) + (size_t)from->n * sizeof(*p->v));

    *p = (struct piece){.group = same_group ? c->last->group : arena_copy(&c->arena, from->group),
                        .state = from->ends_group ? SLICE_NULL : SLICE(from->state),
                        .topic_id = from->topic_id,
                        .continues = continues,
                        .n = from->n};
    memcpy(p->v, from->v, (size_t)from->n * sizeof(*p->v));
    if (from->ends_group)
        p->facts = copy_facts(&c->arena, from->facts);
    if (c->last)
        c->last->next = p;
    else
        c->first = p;
    c->last = p;
    return true;
}

static bool is_group_wanted(const struct group_lag *l, struct slice group)
{
    return group.len <= GROUP_LAG_ID_MAX && (!l->only.p || slice_eq(group, l->only));
}

/* Runs on the partition's serving loop, and copies the next few thousand offsets. */
static void copy_committed_offsets(struct msg *msg)
{
    struct offsets_copy *c = container_of(msg, struct offsets_copy, msg);
    struct coordinator *led;
    const struct groups *gs =
        coordinator_find(c->owner, &group_coordinator, c->partition, &led) ? NULL : led->core;
    struct partition_offset buffer[PIECE_OFFSETS];

    for (int cost = 0; cost < STEP_COST && !c->complete;) {
        struct walked_offsets got = {.v = buffer, .capacity = PIECE_OFFSETS};

        c->complete = !gs || !groups_walk_offsets(gs, &c->walk, loop_now(c->owner->loop) / NS_PER_MS, &got);
        if ((got.n > 0 || got.ends_group) && is_group_wanted(c->lag, got.group) && !piece_add(c, &got))
            c->complete = true;
        cost += PIECE_COST + got.seen;
    }
    loop_return(msg);
}

/* ---- 2. get the end offsets ---- */

/* Runs on the monitor's loop, and notes which end offsets the new pieces need. When all copies are complete,
 * requests those end offsets. */
static void on_offsets_copied(struct msg *msg)
{
    struct offsets_copy *c = container_of(msg, struct offsets_copy, msg);
    struct group_lag *l = c->lag;

    for (struct piece *p = c->noted ? c->noted->next : c->first; p; p = p->next) {
        struct topic_ends *t = end_offsets_topic(&l->ends, image_topic_by_id(l->image, p->topic_id));

        p->ends = t;
        for (int32_t i = 0; i < p->n; i++)
            end_offsets_want(t, p->v[i].partition);
    }
    c->noted = c->last;
    if (!c->complete)
        loop_call(l->net->loop, c->owner->loop, &c->msg, copy_committed_offsets, on_offsets_copied);
    else if (--l->copying == 0)
        end_offsets_request(&l->ends, l->image, l->source->channel);
}

/* ---- 3. get the ages of unread records ---- */

static void on_end_offsets_known(struct end_offsets *ends)
{
    struct group_lag *l = container_of(ends, struct group_lag, ends);

    l->ages = (struct record_ages){.arena = &l->scratch, .done = start_summing_lags};
    want_ages_of_next_copy(&l->step);
}

/* Asks for the age of the first unread record in each of the piece's partitions that has a lag. */
static void want_ages(struct group_lag *l, struct offsets_copy *c, struct piece *p)
{
    for (int32_t i = 0; i < p->n; i++) {
        const struct partition_offset *at = &p->v[i];

        if (end_offset(p->ends, at->partition) <= at->offset)
            continue;
        const struct record_age *age = record_ages_want(&l->ages, p->ends->topic, at->partition, at->offset);

        if (!age)
            continue;
        if (!p->ages)
            p->ages = arena_array(&c->arena, *p->ages, p->n);
        p->ages[i] = age;
    }
}

/* Goes through one copy, and lets the loop do other work before the next copy. The page of a single group
 * shows no ages. */
static void want_ages_of_next_copy(struct msg *msg)
{
    struct group_lag *l = container_of(msg, struct group_lag, step);

    if (l->only.p || l->next_copy == l->n_copies) {
        record_ages_request(&l->ages, l->net->loop, l->source->channel);
        return;
    }
    struct offsets_copy *c = &l->copies[l->next_copy++];
    for (struct piece *p = c->first; p; p = p->next)
        want_ages(l, c, p);
    loop_post(l->net->loop, &l->step, want_ages_of_next_copy);
}

/* ---- 4. add up the lags ---- */

static void start_summing_lags(struct record_ages *ages)
{
    struct group_lag *l = container_of(ages, struct group_lag, ages);
    size_t series = 0;

    l->next_copy = 0;
    for (int i = 0; i < l->n_copies; i++)
        series += (size_t)l->copies[i].series;
    l->groups = arena_array(l->arena, *l->groups, series);
    loop_post(l->net->loop, &l->step, sum_next_copy);
}

/* Adds the lag of the piece's partitions to `g`, the numbers of one group for one topic. */
static void add_piece_lag(struct group_lag *l, const struct piece *p, struct group_numbers *g,
                          int64_t wall_ms)
{
    if (!p->ends)
        return;
    int64_t *last_ends = lag_source_last_ends(l->source, p->ends->topic);

    for (int32_t i = 0; i < p->n; i++) {
        const struct partition_offset *c = &p->v[i];

        if (!topic_ends_has(p->ends, c->partition))
            continue;
        int64_t end = end_offset(p->ends, c->partition);

        if (end >= 0) {
            last_ends[c->partition] = end;
        } else {
            end = max(last_ends[c->partition], c->offset);
            g->unmeasured++;
            g->has_unknown_age = true;
        }
        g->partitions++;
        g->end += (uint64_t)end;
        g->moved_ms = max(c->moved_ms, g->moved_ms);
        if (end <= c->offset)
            continue;
        if (ckd_add(&g->lag, g->lag, end - c->offset))
            g->lag = INT64_MAX;
        lag_add_partition(g, c, p->ages ? p->ages[i] : NULL, wall_ms);
    }
}

/* Lists each partition by itself, for the page of a single group. */
static void list_piece_partitions(struct group_lag *l, const struct piece *p)
{
    for (const struct partition_offset *c = p->v; c < p->v + p->n; c++)
        if (topic_ends_has(p->ends, c->partition))
            *vector_add(l->arena, &l->partitions) =
                (struct partition_lag){.topic = p->ends->topic->name,
                                       .partition = c->partition,
                                       .committed = c->offset,
                                       .end = end_offset(p->ends, c->partition)};
}

/* Adds the facts about a whole group, at the group's last piece. The group's topics are the last rows of
 * l->groups. */
static void add_activity(struct group_lag *l, const struct piece *end)
{
    int first = l->n;

    while (first > 0 && slice_eq(l->groups[first - 1].group, end->group))
        first--;
    for (int i = 0; i < end->facts->n_left_over; i++) {
        const struct image_topic *t = image_topic_by_id(l->image, end->facts->left_over[i]);

        for (struct group_numbers *g = l->groups + first; t && g < l->groups + l->n; g++)
            g->is_left_over |= slice_eq(g->topic, t->name);
    }
    *vector_add(l->arena, &l->activities) = (struct group_activity){
        .group = first < l->n ? l->groups[first].group : arena_copy(l->arena, end->group),
        .first_topic = first,
        .n_topics = l->n - first,
        .members = end->facts->members,
        .chooses_partitions = end->facts->chooses_partitions,
        .rebalances = end->facts->rebalances,
        .keeps_rebalancing = end->facts->keeps_rebalancing,
        .restarting_ms = end->facts->restarting_ms};
}

/* Adds a row to l->groups for each group and topic of the copy. */
static void sum_group_lags(struct group_lag *l, const struct offsets_copy *c)
{
    const int64_t wall_ms = io_wall_ms(l->net->node->io);

    for (const struct piece *p = c->first, *next; p; p = next) {
        struct group_numbers g = {.state = p->state};
        const struct group_numbers *before = l->n ? &l->groups[l->n - 1] : NULL;

        for (next = p; next == p || (next && next->continues); next = next->next) {
            add_piece_lag(l, next, &g, wall_ms);
            if (l->only.p)
                list_piece_partitions(l, next);
        }
        if (p->facts)
            add_activity(l, p);
        if (g.partitions == 0 || !p->ends)
            continue;
        if (before && slice_eq(before->group, p->group))
            g.group = before->group;
        else
            g.group = arena_copy(l->arena, p->group);
        g.topic = p->ends->topic->name;
        l->groups[l->n++] = g;
    }
}

/* Adds up the lags of one copy, and lets the loop do other work before the next copy. */
static void sum_next_copy(struct msg *msg)
{
    struct group_lag *l = container_of(msg, struct group_lag, step);

    if (l->next_copy == l->n_copies) {
        survey_share_groups(l);
        return;
    }
    sum_group_lags(l, &l->copies[l->next_copy]);
    arena_drop(&l->copies[l->next_copy++].arena);
    loop_post(l->net->loop, &l->step, sum_next_copy);
}

/* ---- 5. survey the share groups, and end ---- */

static void survey_share_groups(struct group_lag *l)
{
    if (l->only.p)
        finish(&l->step);
    else
        share_survey_start(&l->shares, call_begin(l->net->loop, &l->step, finish));
}

static void finish(struct msg *call)
{
    struct group_lag *l = container_of(call, struct group_lag, step);

    end_offsets_drop(&l->ends);
    arena_drop(&l->scratch);
    l->done(l);
}
