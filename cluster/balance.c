/* One round of the balancer: finds out which goals must wait, drafts the whole plan for the other goals, and
 * picks the plan's first steps. */
#include "cluster/balance.h"
#include "base/text/units.h"
#include "cluster/plan/draft.h"
#include <stdlib.h>

enum { NEGLIGIBLE_BYTES = 64 << 20 }; /* for draft_begin(): so few bytes on a broker don't matter */
/* For each copy that may begin, a round looks at this many moves of the plan, to find brokers that aren't
 * busy. */
enum { CHOICES_PER_COPY = 16 };

/* The balancer begins when a gap exceeds AT_REST, and then continues until all gaps are within UNDER_WAY. */
static const struct tolerance AT_REST = {.percent = 10,
                                         .bytes = 256 << 20,
                                         .bytes_per_s = 2 * NEGLIGIBLE_BYTES_PER_S,
                                         .chance = {[BYTES] = 2, [REPLICAS] = 1}};
static const struct tolerance UNDER_WAY = {
    .percent = 5, .bytes = 128 << 20, .bytes_per_s = NEGLIGIBLE_BYTES_PER_S, .chance = {[BYTES] = 0.1}};

/* Returns the tolerance beyond which uneven traffic starts the balancer. The first look at the traffic is
 * stricter. Otherwise a gap just below the tolerance would stay, and the noise of some later day would move
 * replicas. */
static const struct tolerance *choose_traffic_tolerance(const struct draft *d)
{
    static const struct tolerance FIRST_LOOK = {.percent = 6, .bytes_per_s = 3 * NEGLIGIBLE_BYTES_PER_S / 2};

    return traffic_is_newly_known(d) ? &FIRST_LOOK : &AT_REST;
}

const char *balance_reason_text(enum balance_reason reason)
{
    static const char *const TEXTS[BALANCE_REASONS] = {
        [BALANCE_LEAVING] = "its broker is to leave",
        [BALANCE_GONE] = "its broker is gone",
        [BALANCE_RACKS] = "it can be in more racks",
        [BALANCE_FULL_DISK] = "its disk is almost full",
        [BALANCE_SHARE] = "a broker has less than its share",
        [BALANCE_LEADERS] = "another broker should lead it",
        [BALANCE_SPREAD] = "a broker has less than its share of this topic",
        [BALANCE_TRAFFIC] = "a broker has less than its share of the traffic",
    };

    return (unsigned)reason < BALANCE_REASONS ? TEXTS[reason] : "the reason is unknown";
}

/* ---- pauses ---- */

/* Returns true if the broker is down, although it has replicas and is meant to keep them. */
static bool is_missed(const struct candidate *c)
{
    return !c->is_up && !c->leaves && c->has_replicas;
}

/* Returns true if all brokers in the rack of `c` are down. A rack with a single broker counts as lost only if
 * the remaining racks are too few for one of that broker's partitions. */
static bool is_rack_lost(const struct draft *d, const struct candidate *c)
{
    bool *is_rack_up = arena_array(d->a, bool, d->n_racks);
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

/* Returns a description of an outage, during which all goals wait. Returns NULL if there is none. */
static const char *find_outage(const struct draft *d, const struct balance_input *in)
{
    const struct candidate *end = d->candidates + d->n_candidates;
    int up = 0, missed = 0;

    for (const struct candidate *c = d->candidates; c < end; c++) {
        up += c->is_up;
        missed += is_missed(c);
        if (is_missed(c) && c->broker->fenced && is_rack_lost(d, c))
            return arena_printf(d->a, "all brokers of rack %.*s are down", STR(c->broker->rack));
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

/* Returns true if the replica is out of the ISR, and will return by itself. The balancer must not wait for a
 * replica that has no leader, or whose broker or disk has failed. */
static bool is_catching_up(const struct draft *d, const struct planned *p, const struct planned_replica *r)
{
    if (r->seen->in_sync || r->seen->adding || !r->on->is_usable || p->seen->leader < 0)
        return false;
    for (int i = 0; i < r->on->n_dirs; i++)
        if (r->on->broker->dirs[i].error)
            return false;
    return !view_replica_is_offline(d->view, p->seen, r->seen->broker);
}

/* Returns a description of a recovery, or NULL if there is none. Only the goals that aren't urgent wait for a
 * recovery, because a recovery may take long, and a single topic can cause one. */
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

/* Lets at most the goals of `most` change the partitions of these topics. `names` is sorted. */
static void restrict_topics(struct draft *d, struct view_names names, enum freedom most)
{
    for (struct planned *p = d->parts; p < d->parts + d->n_parts && names.n > 0; p++)
        if (p->freedom > most &&
            bsearch(&p->seen->topic, names.v, (size_t)names.n, sizeof(*names.v), name_order))
            p->freedom = most;
}

/* Keeps all goals away from the partitions that may be in repair, or whose leader is down. */
static void restrict_damaged_partitions(struct draft *d)
{
    for (struct planned *p = d->parts; p < d->parts + d->n_parts; p++)
        for (int i = 0; i < p->n; i++) {
            const struct candidate *c = p->v[i].on;
            /* The broker hasn't said which replicas it repairs, so all its replicas wait. But a broker that
             * needs space for the repair, or is to leave, must be able to give replicas away. */
            const bool may_be_in_repair =
                c->broker->replicas_in_repair > 0 && c->broker->full_dirs.n == 0 && !c->leaves;
            const bool is_dead_leader = !c->is_up && p->v[i].seen->broker == p->seen->leader;

            if (may_be_in_repair || is_dead_leader)
                p->freedom = FOR_NO_GOAL;
        }
}

/* Returns advice if a broker can't get its share because other files fill over a quarter of its disk, and
 * otherwise NULL. A small disk is the operator's choice, but such files may be an oversight, such as the old
 * replicas of a broker that was gone. */
static const char *find_cluttered_disk(const struct draft *d)
{
    for (const struct candidate *c = d->candidates; c < d->candidates + d->n_candidates; c++)
        for (int i = 0; i < c->open_disks.n && c->lacks_room && c->copies == 0; i++) {
            const struct disk *disk = c->open_disks.v[i];

            if (disk->used - disk->logs > disk->total / 4)
                return arena_printf(d->a,
                                    "broker %d has no room for its share, because other files take %s of its "
                                    "disk: remove some, such as those that weir log-dirs --strays shows",
                                    c->broker->id, text_of_bytes(d->a, disk->used - disk->logs));
        }
    return NULL;
}

/* Returns advice if balancer.leader.rack names a rack that no broker is in, and otherwise NULL. */
static const char *find_unknown_rack(const struct draft *d, struct slice rack)
{
    if (rack.len == 0)
        return NULL;
    for (const struct candidate *c = d->candidates; c < d->candidates + d->n_candidates; c++)
        if (slice_eq(c->broker->rack, rack))
            return NULL;
    return arena_printf(d->a, "no broker is in rack %.*s: correct or delete balancer.leader.rack", STR(rack));
}

/* Plans the moves that even out traffic, bytes and numbers of replicas. An unevenly spread topic alone starts
 * no moves, so the topics of an even cluster stay as they are. */
static void even_out_replicas(struct draft *d, bool is_under_way)
{
    const int before = d->moves.n;

    if (is_under_way || traffic_is_uneven(d, choose_traffic_tolerance(d)) || share_is_uneven(d, &AT_REST)) {
        spread_topics(d, &UNDER_WAY);
        (void)traffic_move_replicas(d, &UNDER_WAY);
        (void)share_even_out(d, &UNDER_WAY);
    }
    if (d->moves.n == before && !d->obstacle)
        d->obstacle = find_cluttered_disk(d);
}

/* Plans the changes of preferred leaders. A topic's leaders wait until its replicas have been copied, because
 * the copies would upset the leaders again. At rest, busy partitions keep their leaders, which an earlier
 * round may have chosen for their traffic. */
static void even_out_leaders(struct draft *d, struct slice rack, bool is_under_way)
{
    for (struct candidate *c = d->candidates; c < d->candidates + d->n_candidates; c++)
        c->is_preferred = rack.len > 0 && slice_eq(c->broker->rack, rack);
    for (struct planned *p = d->parts; p < d->parts + d->n_parts; p++)
        if (p->topic->is_copied)
            p->freedom = FOR_NO_GOAL;
    const struct tolerance *tolerance =
        is_under_way || leaders_are_uneven(d, choose_traffic_tolerance(d)) ? &UNDER_WAY : NULL;

    (void)leaders_even_out(d, tolerance, d->moves.n == 0);
    if (tolerance && d->moves.n == 0 && d->view->moving == 0 && traffic_move_leaders(d, tolerance))
        (void)leaders_even_out(d, tolerance, true);
}

/* Lets each goal change the draft, the most urgent first. Returns what the other goals are waiting for, or
 * NULL if none waits. */
static const char *pursue_goals(struct draft *d, const struct balance_input *in)
{
    struct candidate *unregistered = &d->candidates[d->n_candidates];

    for (struct candidate *c = d->candidates; c <= unregistered; c++) {
        c->is_gone = c == unregistered || (!c->is_up && ids_has(in->gone, c->broker->id));
        c->is_overdue = c->is_gone && ids_has(in->overdue, c->broker->id);
        c->is_held = ids_has(in->held_brokers, c->broker->id);
    }
    const char *outage = find_outage(d, in);
    const char *pause = outage ? outage : find_recovery(d);

    /* Replicas still move off dead leaving brokers and off full disks, because that may end the outage. */
    for (struct candidate *c = d->candidates; c <= unregistered && outage; c++) {
        c->keeps_replicas = c->broker->fenced ? !c->leaves : c->broker->full_dirs.n == 0;
        c->is_usable &= !ids_has(in->unsettled, c->broker->id);
    }
    restrict_topics(d, in->pinned, FOR_EMPTYING);
    restrict_topics(d, in->held_topics, FOR_MENDING);
    restrict_damaged_partitions(d);
    mend_empty_brokers(d);
    if (!pause)
        mend_racks(d);
    mend_full_disks(d, in->is_under_way);
    if (outage)
        d->obstacle = NULL; /* the obstacle may vanish when the brokers return */
    if (pause)
        return pause;
    for (struct candidate *c = d->candidates; c < unregistered; c++)
        c->is_usable &= !c->is_held;
    even_out_replicas(d, in->is_under_way);
    even_out_leaders(d, in->leader_rack, in->is_under_way);
    /* A full or unknown rack is reported only at rest, so that it doesn't hide what holds up a move. */
    if (!d->obstacle && d->moves.n == 0 && d->view->moving == 0)
        d->obstacle = d->full_rack ?: find_unknown_rack(d, in->leader_rack);
    return NULL;
}

/* Drafts the plan, and sets *pause as pursue_goals() says. If a dead broker can't be replaced as a whole, the
 * cluster stays short of replicas until the operator comes, maybe for days. The other disks then need room
 * for more than one day, because a full disk would take a second replica from many partitions. So the plan is
 * drafted again, with a lower fill limit for that broker's replicas. */
static struct draft draft_whole_plan(struct arena *a, const struct balance_input *in, const char **pause)
{
    struct draft first = draft_begin(a, in->view, in->leaving, NEGLIGIBLE_BYTES);
    bool lacks_room = false;

    *pause = pursue_goals(&first, in);
    for (int i = 0; i <= first.n_candidates; i++)
        lacks_room |= first.candidates[i].is_irreplaceable;
    if (!lacks_room)
        return first;
    struct draft second = draft_begin(a, in->view, in->leaving, NEGLIGIBLE_BYTES);

    for (int i = 0; i <= first.n_candidates; i++)
        second.candidates[i].is_irreplaceable = first.candidates[i].is_irreplaceable;
    second.obstacle = first.obstacle;
    *pause = pursue_goals(&second, in);
    return second;
}

/* ---- the plan's first steps ---- */

/* Returns the index of a replica that can be the preferred leader in place of a broker that is held, or 0 if
 * there is none. */
static int find_unheld_leader(const struct draft *d, const struct view_partition *p)
{
    for (int i = 1; i < p->n; i++) {
        const struct candidate *c = draft_candidate(d, p->v[i].broker);

        if (p->v[i].in_sync && c->is_usable && !c->is_held)
            return i;
    }
    return 0;
}

/* Turns a move of the plan into a step, and counts the step in the loads and the running copies of its
 * brokers. */
static struct balance_step begin_move(struct draft *d, struct planned_move *move)
{
    const struct view_partition *p = move->part->seen;
    int32_t *replicas = arena_array(d->a, int32_t, p->n);

    for (int i = 0; i < p->n; i++)
        replicas[i] = i == move->at ? move->to->broker->id : p->v[i].broker;
    /* An urgent move may need a broker that an operator has relieved of load, but another replica can
     * lead. */
    if (move->at == 0 && move->to->is_held) {
        const int leader = find_unheld_leader(d, p);

        replicas[0] = replicas[leader];
        replicas[leader] = move->to->broker->id;
    }
    move->to->copies++;
    move->sender->copies++;
    planned_count_on(move->part, move->from, -1);
    planned_count_on(move->part, move->to, 1);
    return (struct balance_step){
        p, replicas, p->v[move->at].broker, move->to->broker->id, move->part->size, move->reason};
}

static int count_copies(const struct planned_move *move)
{
    return move->sender->copies + move->to->copies;
}

/* Adds steps for the first moves with this reason, beginning with the moves whose senders and receivers are
 * the least busy. The draft's other moves may never happen, so each move is checked again, against the loads
 * that this round's steps really lead to. */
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
        struct planned_move *m = &first.v[best];

        if (draft_spares_other_goals(d, &UNDER_WAY, m->part, m->from, m->to, reason))
            *vector_add(d->a, &round->steps) = begin_move(d, m);
        vector_remove(&first, best, 1);
    }
}

struct balance_round balance_next(struct arena *a, const struct balance_input *in)
{
    static const enum balance_reason BY_URGENCY[] = {BALANCE_LEAVING,   BALANCE_GONE,   BALANCE_RACKS,
                                                     BALANCE_FULL_DISK, BALANCE_SPREAD, BALANCE_TRAFFIC,
                                                     BALANCE_SHARE};
    struct balance_round round = {0};
    struct draft d = draft_whole_plan(a, in, &round.pause);

    round.obstacle = d.obstacle;
    round.steps_left = d.moves.n;
    each (move, d.moves) {
        round.bytes_left += move->part->size;
        round.replacements += move->is_ready && move->reason <= BALANCE_GONE;
    }
    /* add_copies() judges each step by the present loads, and not by the loads after the whole plan. */
    for (struct candidate *c = d.candidates; c <= d.candidates + d.n_candidates; c++)
        memcpy(c->load, c->first_load, sizeof(c->load));
    for (size_t i = 0; i < sizeof(BY_URGENCY) / sizeof(*BY_URGENCY); i++)
        add_copies(&d, &round, BY_URGENCY[i], in->copies_max);
    /* The remaining steps copy nothing, and only give a partition another preferred leader. */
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
