#include "broker/control/balancer/round.h"
#include "base/text/text.h"
#include "base/text/units.h"
#include "cluster/findings.h"
#include "cluster/image_view.h"
#include "config/settings.h"
#include "metadata/decide/change.h"
#include "metadata/kinds/tiers.h"
#include "proto/wire.h"

/* The state while one round is planned. */
struct planning {
    const struct round_input *in;
    struct arena *result, *work;
    struct view view;
    struct holds holds;
    VECTOR(struct slice) pinned, held_topics;
    VECTOR(int32_t) leaving, gone, overdue, unsettled;
    int n_copies;             /* the moves that are copying records now */
    struct own_moves stalled; /* the copying moves whose targets are down */
    struct own_moves patient; /* the other copying moves that aren't urgent, and empty no broker */
    struct round_plan plan;
};

#define IDS(vector) ((struct ids){(vector).v, (vector).n})

/* ---- holds ---- */

static bool is_topic_held(const struct holds *holds, struct uuid id)
{
    each (hold, *holds)
        if (hold->kind == HOLD_ALL_TOPICS || uuid_eq(hold->topic, id))
            return true;
    return false;
}

/* Returns what the hold is about, for a message. Returns NULL if the hold's topic was deleted. */
static const char *name_hold(struct arena *a, const struct image *image, const struct hold *h)
{
    if (h->kind == HOLD_BROKER)
        return arena_printf(a, "broker %d", h->broker);
    if (h->kind == HOLD_ALL_TOPICS)
        return "all topics";
    const struct image_topic *t = image_topic_by_id(image, h->topic);

    return t ? arena_printf(a, "topic %.*s", QUOTED(t->name)) : NULL;
}

const char *round_describe_holds(struct arena *a, const struct image *image, int64_t now_ms, int64_t hold_ms)
{
    enum { NAMED_MAX = 4 };
    const struct holds holds = holds_decode(a, holds_text(image));
    const char *names = NULL;
    int64_t longest_ms = 0;
    int n = 0;

    for (int i = holds.n - 1; i >= 0; i--) { /* the newest first */
        const int64_t left_ms = hold_ms_left(&holds.v[i], now_ms, hold_ms);
        const char *name = left_ms > 0 ? name_hold(a, image, &holds.v[i]) : NULL;

        if (!name)
            continue;
        if (n++ < NAMED_MAX)
            names = names ? arena_printf(a, "%s, %s", names, name) : name;
        longest_ms = max(longest_ms, left_ms);
    }
    if (n > NAMED_MAX)
        names = arena_printf(a, "%s and %d more", names, n - NAMED_MAX);
    return names ? arena_printf(a, "%s, for %s", names, text_of_duration(a, longest_ms / 1000)) : NULL;
}

/* ---- the view ---- */

static bool has_bucket_failure(const struct round_input *in)
{
    each (b, in->brokers)
        if (b->status && b->status->bucket.failure.len > 0)
            return true;
    return false;
}

/* Adds the topic's partitions to the view, and notes whether the balancer has to leave the topic alone. */
static void add_topic(struct planning *x, const struct image_topic *t)
{
    const struct image *image = x->in->image;
    const bool is_enabled = setting_bool(settings_of(x->in->config, image, t->name), T_balancer_enable);
    struct image_partitions partitions = image_partitions_from(t, 0);
    const bool is_tiered = topic_is_tiered(image, t->name);
    const bool is_pinned = !is_enabled || (is_tiered && has_bucket_failure(x->in));

    for (const struct image_partition *p; (p = image_partitions_next(&partitions));) {
        struct view_partition *seen = &x->view.partitions[x->view.n_partitions++];

        *seen = image_view_partition(x->work, t, p, 0);
        seen->is_tiered = is_tiered;
        x->view.moving += p->n_adding + p->n_removing > 0;
    }
    if (is_pinned)
        *vector_add(x->work, &x->pinned) = t->name;
    if (is_topic_held(&x->holds, t->id))
        *vector_add(x->work, &x->held_topics) = t->name;
}

static const struct view_partition *find_partition(const struct planning *x, struct uuid topic, int32_t index)
{
    const struct image_topic *t = image_topic_by_id(x->in->image, topic);

    return t ? view_partition(&x->view, t->name, index) : NULL;
}

/* Adds the broker to the view, with what it has reported. A broker that hasn't sent its status counts as
 * silent. */
static void add_broker(struct planning *x, const struct round_broker *from)
{
    struct view_broker *b = &x->view.brokers[x->view.n_brokers++];

    *b = image_view_broker(x->in->image, from->id);
    if (b->fenced)
        return;
    b->program = program_of_node(x->in->image, b->id);
    view_add_dirs(x->work, &x->view, b, from->dirs);
    if (from->status && !from->status->error_code)
        view_add_status(x->work, &x->view, b, from->status);
    else
        b->silent = true;
    each (d, from->damaged) {
        const struct view_partition *p = find_partition(x, d->topic, d->index);
        struct view_replica *r = p ? (struct view_replica *)view_replica(p, b->id) : NULL;

        if (r && d->health != HEALTH_UNWRITABLE) /* an offline replica isn't repaired */
            r->in_repair = true;
    }
}

static void build_view(struct planning *x)
{
    struct image_topics topics = image_topics_from(x->in->image, SLICE_NULL);
    struct view *v = &x->view;

    v->controllers_program = PROGRAM_WEIR;
    v->partitions = arena_array(x->work, *v->partitions, x->in->image->n_partitions + 1);
    for (const struct image_topic *t; (t = image_topics_next(&topics));)
        add_topic(x, t);
    view_sort(v);
    v->brokers = arena_array(x->work, *v->brokers, x->in->brokers.n);
    each (broker, x->in->brokers)
        add_broker(x, broker);
}

/* ---- brokers ---- */

static bool is_empty(const struct view *v, int32_t broker)
{
    for (int i = 0; i < v->n_partitions; i++)
        if (view_replica(&v->partitions[i], broker))
            return false;
    return true;
}

/* Sorts the broker into the planner's lists. A leaving broker that is empty and down is chosen to be
 * unregistered. */
static void classify_broker(struct planning *x, const struct round_broker *b)
{
    if (b->phase == PHASE_UNSETTLED)
        *vector_add(x->work, &x->unsettled) = b->id;
    if (b->phase == PHASE_GONE)
        *vector_add(x->work, &x->gone) = b->id;
    if (b->phase == PHASE_GONE && b->is_overdue)
        *vector_add(x->work, &x->overdue) = b->id;
    if (!broker_is_leaving(x->in->image, b->id))
        return;
    *vector_add(x->work, &x->leaving) = b->id;
    if (x->in->mode == BALANCER_ON && b->phase >= PHASE_DOWN && is_empty(&x->view, b->id))
        x->plan.decision.retired = b->id;
}

/* Returns the reason for a pause if a running broker is Kafka (invariant 3 of round.h), and otherwise
 * NULL. */
static const char *pause_for_other_program(const struct planning *x)
{
    struct image_brokers brokers = image_brokers_all(x->in->image);

    for (const struct image_broker *b; (b = image_brokers_next(&brokers));)
        if (!b->reg.fenced && program_of_node(x->in->image, b->reg.id) == PROGRAM_KAFKA)
            return arena_printf(x->result, "broker %d runs Kafka", b->reg.id);
    return NULL;
}

/* ---- moves in progress ---- */

struct balancer_move round_describe_move(struct arena *a, const struct image *image, const struct own_move *m)
{
    return (struct balancer_move){.topic = arena_copy(a, image_topic_by_id(image, m->topic)->name),
                                  .partition = m->index,
                                  .from = m->from,
                                  .to = m->to,
                                  .reason = m->reason < BALANCE_REASONS ? (enum balance_reason)m->reason
                                                                        : BALANCE_SHARE,
                                  .begin_ms = m->begin_ms,
                                  .bytes = -1,
                                  .copied = -1};
}

static const struct image_partition *partition_of_move(const struct planning *x, const struct own_move *m)
{
    return image_partition(image_topic_by_id(x->in->image, m->topic), m->index);
}

static void add_step(struct planning *x, const struct own_move *m, struct ids replicas)
{
    if (x->plan.decision.steps.n < BALANCING_STEPS_MAX)
        *vector_add(x->result, &x->plan.decision.steps) = (struct balancing_step){
            .move = *m, .partition_epoch = partition_of_move(x, m)->partition_epoch, .replicas = replicas};
}

/* Returns true if the broker isn't expected back: it is gone, unregistered, or both leaving and down. */
static bool is_given_up(const struct planning *x, int32_t id)
{
    return ids_has(IDS(x->gone), id) || !image_broker(x->in->image, id) ||
           (ids_has(IDS(x->leaving), id) && !broker_is_unfenced(x->in->image, id));
}

/* Returns true if the move's target runs, but can't write the copy, because its disk is full or has
 * failed. */
static bool is_target_unwritable(const struct planning *x, const struct own_move *m,
                                 const struct view_partition *p)
{
    const struct view_broker *b = view_broker(&x->view, m->to);
    const struct view_replica *r = view_replica(p, m->to);

    if (!b || !r || b->fenced)
        return false;
    each_value (full_dir, b->full_dirs)
        if (slice_eq(full_dir, r->dir) || b->full_dirs.n == b->n_dirs)
            return true;
    return view_replica_is_offline(&x->view, p, m->to) ||
           !directory_is_online(image_broker(x->in->image, m->to),
                                partition_dir_of(partition_of_move(x, m), m->to));
}

static bool is_urgent(const struct own_move *m)
{
    return m->reason != BALANCE_RACKS && !balance_only_evens_out((enum balance_reason)m->reason);
}

/* Returns true if the move can't finish, or keeps the partition from replacing a lost replica (invariant 2 of
 * round.h). */
static bool must_cancel(const struct planning *x, const struct own_move *m, const struct view_partition *p)
{
    for (int i = 0; i < p->n; i++)
        if (is_given_up(x, p->v[i].broker) && p->v[i].broker != m->from && !is_urgent(m))
            return true;
    return is_given_up(x, m->to) || ids_has(IDS(x->leaving), m->to) || is_target_unwritable(x, m, p);
}

/* Returns a broker that isn't expected back, and without which the move can't end, or NOBODY. That is so if
 * the partition has no leader, or if the copy is complete and the move still waits for that broker to be in
 * sync. */
static int32_t find_missed_broker(const struct planning *x, const struct own_move *m,
                                  const struct view_partition *p)
{
    const bool has_arrived = ids_has(partition_isr(partition_of_move(x, m)), m->to);

    each (r, *p) {
        const bool is_needed = p->leader == NOBODY || (has_arrived && !r->removing);

        if (!r->adding && is_given_up(x, r->broker) && is_needed)
            return r->broker;
    }
    return NOBODY;
}

/* Adds a running move to the state, and cancels the move if necessary. Otherwise notes whether the move could
 * be cancelled to make room for others. */
static void review_move(struct planning *x, const struct own_move *m)
{
    const struct view_partition *p = find_partition(x, m->topic, m->index);
    const struct view_replica *copy = view_replica(p, m->to);
    const bool is_copying = own_move_is_copying(x->in->image, m);
    const int32_t missed = find_missed_broker(x, m, p);
    struct balancer_state *s = &x->plan.state;
    struct balancer_move *shown = vector_add(x->result, &s->moves);

    *shown = round_describe_move(x->result, x->in->image, m);
    shown->bytes = view_partition_size(p);
    shown->copied = copy && copy->size > 0 ? copy->size : 0;
    s->steps_left++;
    s->bytes_left = count_add(s->bytes_left, shown->bytes - shown->copied);
    if (missed != NOBODY && !s->obstacle)
        s->obstacle = arena_printf(x->result, "the move of %.*s-%d can't end without broker %d: start it%s",
                                   QUOTED(p->topic), p->id, missed,
                                   p->leader == NOBODY ? "" : ", or reassign the partition");
    x->n_copies += is_copying;
    if (p->leader != NOBODY && must_cancel(x, m, p))
        add_step(x, m, (struct ids){0}); /* a step without replicas cancels the move */
    else if (is_copying && !broker_is_unfenced(x->in->image, m->to))
        *vector_add(x->work, &x->stalled) = *m;
    else if (is_copying && !is_urgent(m) && !is_given_up(x, m->from) && !ids_has(IDS(x->leaving), m->from))
        *vector_add(x->work, &x->patient) = *m;
}

/* ---- new steps ---- */

static void take_or_propose(struct planning *x, const struct balance_step *step)
{
    const struct own_move m = {.topic = image_topic_by_name(x->in->image, step->partition->topic)->id,
                               .index = step->partition->id,
                               .from = step->from,
                               .to = step->to,
                               .reason = (int8_t)step->reason};
    struct balancer_move shown = round_describe_move(x->result, x->in->image, &m);

    shown.bytes = step->bytes;
    shown.copied = 0;
    if (x->in->mode == BALANCER_PROPOSE) {
        shown.to = step->to < 0 ? step->replicas[0] : step->to;
        *vector_add(x->result, &x->plan.state.proposals) = shown;
        return;
    }
    add_step(x, &m, ids_copy(x->result, (struct ids){step->replicas, step->partition->n}));
    if (step->to >= 0)
        *vector_add(x->result, &x->plan.state.moves) = shown;
}

/* Cancels up to `wanted` of these moves (invariant 4 of round.h). The newest go first, because they have
 * copied the least. */
static void free_places(struct planning *x, struct own_moves moves, int wanted)
{
    for (int i = moves.n - 1; i >= 0 && wanted-- > 0 && x->in->mode == BALANCER_ON; i--)
        add_step(x, &moves.v[i], (struct ids){0});
}

/* Returns how many further moves may begin (invariant 6 of round.h). */
static int count_free_places(const struct planning *x)
{
    const int places = x->in->moves_max - x->n_copies;
    const int entries = OWN_MOVES_MAX - x->plan.state.moves.n;

    return places < 0 ? 0 : min(places, entries);
}

static void plan_steps(struct planning *x)
{
    struct balancer_state *s = &x->plan.state;
    const struct balance_input in = {.view = &x->view,
                                     .leaving = IDS(x->leaving),
                                     .gone = IDS(x->gone),
                                     .overdue = IDS(x->overdue),
                                     .unsettled = IDS(x->unsettled),
                                     .pinned = {x->pinned.v, x->pinned.n},
                                     .held_topics = {x->held_topics.v, x->held_topics.n},
                                     .held_brokers = holds_list_brokers(x->work, x->holds),
                                     .leader_rack = x->in->leader_rack,
                                     .copies_max = count_free_places(x),
                                     .is_under_way = x->plan.is_under_way};
    const struct balance_round next = balance_next(x->work, &in);

    for (int i = 0; i < next.steps.n && i < BALANCING_STEPS_MAX; i++)
        take_or_propose(x, &next.steps.v[i]);
    free_places(x, x->stalled, next.steps_left - in.copies_max);
    free_places(x, x->patient, next.replacements - in.copies_max - x->stalled.n);
    s->steps_left += next.steps_left;
    s->bytes_left = count_add(s->bytes_left, next.bytes_left);
    s->pause = next.pause ? arena_str(x->result, SLICE(next.pause)) : NULL;
    if (next.obstacle)
        s->obstacle = arena_str(x->result, SLICE(next.obstacle));
    /* A change of preferred leaders alone doesn't put the balancer under way. Otherwise each new topic would
     * lower the tolerance, and make small differences of size a reason to copy. */
    x->plan.is_under_way = s->moves.n > 0 || (in.is_under_way && (s->steps_left > 0 || s->pause));
}

struct round_plan round_plan(struct arena *a, const struct round_input *in)
{
    struct arena work;
    struct planning x = {.in = in,
                         .result = a,
                         .work = &work,
                         .plan = {.decision = {.copies_max = in->moves_max, .retired = -1},
                                  .state = {.mode = in->mode, .has_plan = true}}};

    arena_init(&work, a->heap, SIZE_MAX);
    x.holds = holds_decode(&work, holds_text(in->image));
    build_view(&x);
    each (broker, in->brokers)
        classify_broker(&x, broker);
    const struct own_moves listed = own_moves_decode(&work, own_moves_text(in->image));
    each (move, listed)
        if (own_move_is_running(in->image, move))
            review_move(&x, move);
    x.plan.is_under_way = in->is_under_way || listed.n > 0;
    if (in->mode != BALANCER_OFF) {
        x.plan.state.pause = pause_for_other_program(&x);
        if (!x.plan.state.pause)
            plan_steps(&x);
    }
    arena_drop(&work);
    return x.plan;
}
