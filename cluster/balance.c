/* A round: finds out what must wait, drafts the whole plan for the rest, and picks its first steps. */
#include "cluster/balance.h"
#include "base/text/units.h"
#include "cluster/plan/draft.h"
#include <stdlib.h>

enum {
    NEGLIGIBLE_BYTES = 64 << 20, /* of a broker */
    CHOICES_PER_COPY = 16,       /* how far a round looks ahead in the plan for brokers that aren't busy */
};

static const struct tolerance AT_REST = {
    .percent = 10, .bytes = 256 << 20, .chance = {[BYTES] = 2, [REPLICAS] = 1}};
static const struct tolerance UNDER_WAY = {.percent = 5, .bytes = 128 << 20, .chance = {[BYTES] = 0.1}};

const char *balance_reason_text(enum balance_reason reason)
{
    static const char *const TEXTS[BALANCE_REASONS] = {
        [BALANCE_LEAVING] = "its broker is to leave",
        [BALANCE_GONE] = "its broker is gone",
        [BALANCE_RACKS] = "it can be in more racks",
        [BALANCE_FULL_DISK] = "its disk is almost full",
        [BALANCE_SHARE] = "a broker has less than its share",
        [BALANCE_LEADERS] = "another broker should lead it",
    };

    return (unsigned)reason < BALANCE_REASONS ? TEXTS[reason] : "the reason is unknown";
}

/* ---- pauses ---- */

static bool is_missed(const struct candidate *c)
{
    return !c->is_up && !c->leaves && c->has_replicas;
}

/* True if all brokers of c's rack are down. A single broker is no loss of a rack if other racks can take its place. */
static bool is_rack_lost(const struct draft *d, const struct candidate *c)
{
    bool *is_rack_up = arena_alloc(d->a, (size_t)d->n_racks * sizeof(*is_rack_up));
    int racks_up = 0, missed = 0;

    for (const struct candidate *other = d->candidates; other < d->candidates + d->n_candidates; other++) {
        racks_up += other->is_up && !is_rack_up[other->rack];
        is_rack_up[other->rack] |= other->is_up;
        missed += other->rack == c->rack && is_missed(other);
    }
    if (c->broker->rack.len == 0 || is_rack_up[c->rack])
        return false;
    for (int i = 0; i < d->n_parts; i++)
        if (d->parts[i].n > racks_up && planned_is_on(&d->parts[i], c))
            return true;
    return missed > 1;
}

/* What stops all goals; NULL: nothing. */
static const char *find_outage(const struct draft *d, const struct balance_input *in)
{
    const struct candidate *end = d->candidates + d->n_candidates;
    int up = 0, missed = 0;

    for (const struct candidate *c = d->candidates; c < end; c++) {
        up += c->is_up;
        missed += is_missed(c);
        if (is_missed(c) && c->broker->fenced && is_rack_lost(d, c))
            return arena_printf(d->a, "all brokers of rack %.*s are down", (int)c->broker->rack.len,
                                c->broker->rack.p);
    }
    if (missed > 0 && missed >= up)
        return arena_printf(d->a, "%d of %d brokers are down", missed, missed + up);
    for (const struct candidate *c = d->candidates; c < end; c++) {
        if (is_missed(c) && !c->is_gone)
            return arena_printf(d->a, "broker %d %s", c->broker->id,
                                c->broker->fenced ? "is down" : "doesn't respond");
        if (c->is_up && ids_has(in->unsettled, c->broker->id))
            return arena_printf(d->a, "broker %d has just started, or is stopping", c->broker->id);
    }
    return NULL;
}

/* False for a replica that waiting won't bring into the ISR. */
static bool is_catching_up(const struct draft *d, const struct planned *p, const struct planned_replica *r)
{
    if (r->seen->in_sync || r->seen->adding || !r->on->is_usable || p->seen->leader < 0)
        return false;
    for (int i = 0; i < r->on->n_dirs; i++)
        if (r->on->broker->dirs[i].error)
            return false;
    return !view_replica_is_offline(d->view, p->seen, r->seen->broker);
}

/* What stops the goals that aren't urgent; NULL: nothing. It may last, and one topic can cause it. */
static const char *find_recovery(const struct draft *d)
{
    for (const struct candidate *c = d->candidates; c < d->candidates + d->n_candidates; c++) {
        if (c->broker->restoring_topics > 0)
            return "topics are being restored";
        if (c->broker->replicas_in_repair > 0)
            return arena_printf(d->a, "broker %d repairs replicas", c->broker->id);
    }
    for (const struct planned *p = d->parts; p < d->parts + d->n_parts; p++)
        for (int i = 0; i < p->n && p->freedom != FOR_ALL_GOALS; i++) {
            if (p->v[i].seen->in_repair)
                return arena_printf(d->a, PARTITION_FORMAT " is being repaired", PARTITION_ARGS(p));
            if (is_catching_up(d, p, &p->v[i]))
                return arena_printf(d->a, "broker %d catches up", p->v[i].seen->broker);
        }
    return NULL;
}

/* ---- the plan ---- */

static int name_order(const void *a, const void *b)
{
    return slice_cmp(*(const struct slice *)a, *(const struct slice *)b);
}

static void restrict_topic(struct planned_topic *t, enum freedom most)
{
    for (struct planned *p = t->parts; p < t->parts + t->n_parts; p++)
        if (p->freedom > most)
            p->freedom = most;
}

static void restrict_partitions(struct draft *d, struct view_names pinned)
{
    for (int i = 0; i < d->topics.n && pinned.n > 0; i++)
        if (bsearch(&d->topics.v[i]->parts->seen->topic, pinned.v, (size_t)pinned.n, sizeof(*pinned.v),
                    name_order))
            restrict_topic(d->topics.v[i], FOR_EMPTYING);
    for (struct planned *p = d->parts; p < d->parts + d->n_parts; p++)
        for (int i = 0; i < p->n; i++) {
            const struct candidate *c = p->v[i].on;
            /* The broker hasn't said which replicas it repairs. If it needs space for that, or is to leave, it can't wait. */
            const bool may_be_in_repair =
                c->broker->replicas_in_repair > 0 && c->broker->full_dirs.n == 0 && !c->leaves;

            if (may_be_in_repair || (!c->is_up && p->v[i].seen->broker == p->seen->leader))
                p->freedom = FOR_NO_GOAL;
        }
}

/* A small disk is the operator's choice. Other files on it may be an oversight, such as the old replicas of a broker that was gone. */
static const char *find_cluttered_disk(const struct draft *d)
{
    for (const struct candidate *c = d->candidates; c < d->candidates + d->n_candidates; c++)
        for (int i = 0; i < c->open_disks.n && c->lacks_room && c->copies == 0; i++) {
            const struct disk *disk = c->open_disks.v[i];

            if (disk->used - disk->logs > disk->total / 4)
                return arena_printf(d->a,
                                    "broker %d has no room for its share, because other files take %s of its "
                                    "disk: remove some, such as directories that end in -stray",
                                    c->broker->id, text_of_bytes(d->a, disk->used - disk->logs));
        }
    return NULL;
}

static const char *find_unknown_rack(const struct draft *d, struct slice rack)
{
    if (rack.len == 0)
        return NULL;
    for (const struct candidate *c = d->candidates; c < d->candidates + d->n_candidates; c++)
        if (slice_eq(c->broker->rack, rack))
            return NULL;
    return arena_printf(d->a, "no broker is in rack %.*s: correct or delete balancer.leader.rack",
                        (int)rack.len, rack.p);
}

/* Returns the pause. */
static const char *pursue_goals(struct draft *d, const struct balance_input *in)
{
    struct candidate *unregistered = &d->candidates[d->n_candidates];

    for (struct candidate *c = d->candidates; c <= unregistered; c++)
        c->is_gone = c == unregistered || (!c->is_up && ids_has(in->gone, c->broker->id));
    const char *outage = find_outage(d, in), *pause = outage ? outage : find_recovery(d);
    /* Replicas still move off dead leaving brokers and off full disks, because that may end the outage. */
    for (struct candidate *c = d->candidates; c <= unregistered && outage; c++) {
        c->keeps_replicas = c->broker->fenced ? !c->leaves : c->broker->full_dirs.n == 0;
        c->is_usable &= !ids_has(in->unsettled, c->broker->id);
    }
    restrict_partitions(d, in->pinned);
    mend_empty_brokers(d);
    if (!pause)
        mend_racks(d);
    mend_full_disks(d, in->is_under_way);
    if (outage)
        d->obstacle = NULL; /* the brokers that return may remove it */
    if (pause)
        return pause;
    if (!share_even_out(d, in->is_under_way ? &UNDER_WAY : &AT_REST, &UNDER_WAY) && !d->obstacle)
        d->obstacle = find_cluttered_disk(d);
    /* Leaders wait for the copies that would upset them again. */
    for (int i = 0; i < d->topics.n; i++)
        if (d->topics.v[i]->is_copied)
            restrict_topic(d->topics.v[i], FOR_NO_GOAL);
    leaders_even_out(d, in->leader_rack, d->moves.n == 0);
    /* Only at rest, so that it doesn't hide what holds up a move. */
    if (!d->obstacle && d->moves.n == 0 && d->view->moving == 0)
        d->obstacle = find_unknown_rack(d, in->leader_rack);
    return NULL;
}

/* ---- its first steps ---- */

static struct balance_step begin_move(struct draft *d, struct planned_move *move)
{
    const struct view_partition *p = move->part->seen;
    int32_t *replicas = arena_alloc(d->a, (size_t)p->n * sizeof(*replicas));

    for (int i = 0; i < p->n; i++)
        replicas[i] = i == move->at ? move->to->broker->id : p->v[i].broker;
    move->to->copies++;
    move->sender->copies++;
    return (struct balance_step){
        p, replicas, p->v[move->at].broker, move->to->broker->id, move->part->size, move->reason};
}

static int count_copies(const struct planned_move *move)
{
    return move->sender->copies + move->to->copies;
}

/* Of the first moves for this reason, begins those whose senders and receivers are the least busy. */
static void add_copies(struct draft *d, struct balance_round *round, enum balance_reason reason,
                       int copies_max)
{
    VECTOR(struct planned_move) first = {0};

    for (int i = 0; i < d->moves.n && first.n / CHOICES_PER_COPY < copies_max; i++)
        if (d->moves.v[i].is_ready && d->moves.v[i].reason == reason)
            *vector_add(d->a, &first) = d->moves.v[i];
    while (first.n > 0 && round->steps.n < copies_max) {
        int best = 0;

        for (int i = 1, fewest = count_copies(first.v); i < first.n; i++)
            if (count_copies(&first.v[i]) < fewest) {
                best = i;
                fewest = count_copies(&first.v[i]);
            }
        *vector_add(d->a, &round->steps) = begin_move(d, &first.v[best]);
        vector_remove(&first, best, 1);
    }
}

struct balance_round balance_next(struct arena *a, const struct balance_input *in)
{
    struct draft d = draft_begin(a, in->view, in->leaving, NEGLIGIBLE_BYTES);
    struct balance_round round = {.pause = pursue_goals(&d, in)};

    round.obstacle = d.obstacle;
    round.steps_left = d.moves.n;
    for (int i = 0; i < d.moves.n; i++) {
        round.bytes_left += d.moves.v[i].part->size;
        round.replacements += d.moves.v[i].is_ready && d.moves.v[i].reason <= BALANCE_GONE;
    }
    for (enum balance_reason reason = 0; reason < BALANCE_LEADERS; reason++)
        add_copies(&d, &round, reason, in->copies_max);
    for (const struct planned *p = d.parts; p < d.parts + d.n_parts; p++) {
        if (!p->is_changed || p->topic->is_copied || p->v[0].seen == p->seen->v)
            continue;
        round.steps_left++;
        if (round.steps.n < BALANCE_STEPS_MAX)
            *vector_add(a, &round.steps) =
                (struct balance_step){p->seen, draft_replica_ids(&d, p), -1, -1, 0, BALANCE_LEADERS};
    }
    return round;
}
