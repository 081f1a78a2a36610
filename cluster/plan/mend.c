/* The urgent goals: to empty brokers, to spread partitions over racks, and to relieve full disks. Each goal
 * finds the replicas that must move, the largest first, and puts them on brokers from which they need not
 * move again. */
#include "base/text/units.h"
#include "cluster/findings.h"
#include "cluster/plan/draft.h"

#define TOPIC_IMPORTANCE 0.1 /* how much an evenly spread topic counts, compared with evenly loaded brokers */

/* Returns true if the broker `c` may get the replica at the index `at`, provided that its disks have room. */
static bool may_take(const struct candidate *c, const struct planned *p, int at, bool must_add_rack)
{
    if (!c->is_usable || planned_is_on(p, c))
        return false;
    return !must_add_rack || planned_adds_rack(p, at, c);
}

/* Returns the least loaded broker that can take the replica at the index `at`, or NULL. The larger the
 * partition, the more a broker's bytes count, and the less its number of replicas. With `may_keep_disk`,
 * `limit` doesn't apply to a broker that shares the replica's disk. */
static struct candidate *choose_broker(const struct draft *d, const struct planned *p, int at,
                                       bool must_add_rack, enum fill_limit limit, bool may_keep_disk)
{
    const double relative_size = (double)p->weight * (double)d->mean[REPLICAS] / (double)d->mean[BYTES];
    const double per_byte = relative_size / (double)d->mean[BYTES];
    const double per_replica = 1 / (double)d->mean[REPLICAS];
    /* A sibling is a replica of the same topic. */
    const double per_sibling =
        TOPIC_IMPORTANCE * (1 + relative_size) * d->n_usable / (p->topic->n_replicas + d->n_usable);
    const int *siblings = draft_topic_counts(d, p->topic);
    const struct disk *source = may_keep_disk ? disk_of_replica(p->v[at].on, p->v[at].seen) : NULL;
    struct candidate *best = NULL;
    double least = 0;

    for (struct candidate *c = d->candidates; c < d->candidates + d->n_candidates; c++) {
        const double load = per_byte * (double)c->load[BYTES] + per_replica * (double)c->load[REPLICAS] +
                            per_sibling * siblings[c->index];
        const bool is_better = !best || load < least;

        if (!is_better || !may_take(c, p, at, must_add_rack))
            continue;
        if (disks_have_room(c, p, limit) || disks_fit_in_place(c, source, p->size)) {
            best = c;
            least = load;
        }
    }
    return best;
}

/* ---- brokers that leave or are gone ---- */

/* Tells the operator why no broker can take the replica: too few brokers, too few racks, or too little
 * room. */
static const char *explain_no_broker(const struct draft *d, const struct planned *p, int at)
{
    if (d->n_usable < p->n) {
        const char *how_many = d->n_usable ? arena_printf(d->a, "only %d", d->n_usable) : "no";
        const char *other = p->v[at].seen ? " other" : "";

        return arena_printf(d->a,
                            PARTITION_FORMAT " needs %d replica%s, and %s%s broker%s can take one: add a "
                                             "broker, or use a lower replication factor",
                            PARTITION_ARGS(p), p->n, p->n == 1 ? "" : "s", how_many, other,
                            d->n_usable > 1 ? "s" : "");
    }
    if (choose_broker(d, p, at, false, FILL_ON_REQUEST, true))
        return arena_printf(d->a,
                            PARTITION_FORMAT " would be in fewer racks without broker %d: add a broker or a "
                                             "disk in its rack, or accept that with `weir drain`",
                            PARTITION_ARGS(p), p->v[at].on->broker->id);
    return arena_printf(d->a,
                        PARTITION_FORMAT
                        " has %s, and with the other moves, no broker can take it and keep "
                        "%d %% of its disk free: add a broker or a disk, or delete records first",
                        PARTITION_ARGS(p), text_of_bytes(d->a, p->size), 100 - FILL_ON_REQUEST);
}

/* Returns true if the operator has asked for the replica's move, and false if the move only replaces a broker
 * that is gone. */
static bool is_requested(const struct planned *p, int at)
{
    return p->v[at].on->leaves || !p->v[at].on->is_gone;
}

/* Returns how full the replacement of this replica may make another disk. draft_whole_plan() in balance.c
 * explains the low limit for a broker that can't be replaced as a whole. */
static enum fill_limit replacement_fill_limit(const struct planned *p, int at)
{
    if (is_requested(p, at))
        return FILL_ON_REQUEST;
    return p->v[at].on->is_irreplaceable ? FILL_TO_SHARE : FILL_TO_ALARM;
}

/* Chooses a broker for a replica that must move. A broker with ample room comes first, even if it has more
 * load. */
static struct candidate *choose_broker_in_need(const struct draft *d, const struct planned *p, int at,
                                               bool must_add_rack)
{
    const enum fill_limit limit = replacement_fill_limit(p, at);

    if (limit > FILL_TO_MEND) {
        struct candidate *roomy = choose_broker(d, p, at, must_add_rack, FILL_TO_MEND, false);

        if (roomy)
            return roomy;
    }
    return choose_broker(d, p, at, must_add_rack, limit, true);
}

/* Returns a broker that could take the replica if only its disks were larger, or NULL. */
static const struct candidate *find_full_taker(const struct draft *d, const struct planned *p, int at,
                                               bool must_add_rack)
{
    for (const struct candidate *c = d->candidates; c < d->candidates + d->n_candidates; c++)
        if (may_take(c, p, at, must_add_rack))
            return c;
    return NULL;
}

static const char *explain_no_room(const struct draft *d, const struct planned *p, int at, bool must_add_rack)
{
    const bool is_kept_in_rack = must_add_rack && p->v[at].on->broker->rack.len > 0;

    return arena_printf(
        d->a,
        "the replicas of broker %d would fill the other disks%s beyond %d %%, counting a day's growth: "
        "start that broker, add a broker or a disk, or delete records%s",
        p->v[at].seen->broker, is_kept_in_rack ? " of its rack" : "", FILL_TO_ALARM,
        is_kept_in_rack ? "; when the broker has been down for a day, they go to other racks" : "");
}

void mend_replace_replica(struct draft *d, struct planned *p, int at)
{
    const bool is_alone_in_rack = planned_adds_rack(p, at, p->v[at].on);
    /* A second replica in one rack is better than a missing replica. add_rack() moves it back later. */
    const bool may_lose_rack = d->may_lose_racks || p->v[at].on->is_overdue;
    const bool must_add_rack = is_alone_in_rack && !may_lose_rack;
    struct candidate *to = choose_broker_in_need(d, p, at, true);

    if (!to && !must_add_rack) {
        to = choose_broker_in_need(d, p, at, false);
        d->fewer_racks += to && is_alone_in_rack;
    }
    if (to) {
        draft_move(d, p, at, to, p->v[at].on->leaves ? BALANCE_LEAVING : BALANCE_GONE);
        return;
    }
    const bool lacks_room = !is_requested(p, at) && find_full_taker(d, p, at, must_add_rack);

    p->v[at].on->is_irreplaceable |= lacks_room;
    if (d->obstacle)
        return;
    if (lacks_room)
        d->obstacle = explain_no_room(d, p, at, must_add_rack);
    else
        d->obstacle = explain_no_broker(d, p, at);
}

static bool is_to_be_emptied(const struct candidate *c)
{
    return (c->leaves || c->is_gone) && !c->keeps_replicas;
}

/* Moves the partition's replicas off brokers that are to be emptied: off the running brokers if `is_up` is
 * true, and otherwise off the brokers that are down. */
static void replace_replicas(struct draft *d, struct planned *p, bool is_up)
{
    for (int at = 0; at < p->n; at++) {
        const struct candidate *c = p->v[at].on;

        if (!is_to_be_emptied(c) || c->is_up != is_up)
            continue;
        if (p->freedom >= FOR_EMPTYING)
            mend_replace_replica(d, p, at);
        else if (p->seen->leader < 0 && !d->obstacle)
            d->obstacle =
                arena_printf(d->a, PARTITION_FORMAT " has no leader, so it can't be moved off broker %d",
                             PARTITION_ARGS(p), p->v[at].seen->broker);
    }
}

void mend_empty_brokers(struct draft *d)
{
    bool has_work = false;

    for (const struct candidate *c = d->candidates; c <= d->candidates + d->n_candidates; c++)
        has_work |= is_to_be_emptied(c) && c->load[REPLICAS] > 0;
    for (int i = 0; i < d->n_parts && has_work; i++) {
        /* A replica on a broker that is down is a missing copy, so it gets the best broker. */
        replace_replicas(d, d->by_size[i], false);
        replace_replicas(d, d->by_size[i], true);
    }
}

/* ---- racks ---- */

/* Returns true if the replica may move for its rack or its disk. A replica that the plan has placed doesn't
 * move again. */
static bool may_mend(const struct planned *p, int at)
{
    return p->freedom >= FOR_MENDING && p->v[at].seen && p->v[at].on->is_up && !p->v[at].on->keeps_replicas;
}

/* Notes for the operator that the replica stays in a shared rack only because another rack has no room. */
static void note_full_rack(struct draft *d, const struct planned *p, int at)
{
    const struct candidate *full = d->full_rack ? NULL : find_full_taker(d, p, at, true);

    if (full)
        d->full_rack = arena_printf(
            d->a,
            "partitions such as " PARTITION_FORMAT
            " have several replicas in rack %.*s, and one moves to the rack of "
            "broker %d when that rack has room: start or add a broker there, add a disk, or delete records",
            PARTITION_ARGS(p), STR(p->v[at].on->broker->rack), full->broker->id);
}

/* Spreads the partition over one more rack, and returns false if that isn't possible. Of the replicas that
 * share a rack, the replica on the most loaded broker moves. */
static bool add_rack(struct draft *d, struct planned *p)
{
    const enum measure m = p->weight ? BYTES : REPLICAS;
    int at = -1;

    for (int i = 0; i < p->n; i++) {
        if (planned_adds_rack(p, i, p->v[i].on) || !may_mend(p, i))
            continue;
        if (at < 0 || p->v[i].on->load[m] >= p->v[at].on->load[m])
            at = i;
    }
    if (at < 0)
        return false;
    struct candidate *to = choose_broker(d, p, at, true, FILL_TO_MEND, true);

    if (to)
        draft_move(d, p, at, to, BALANCE_RACKS);
    else
        note_full_rack(d, p, at);
    return to != NULL;
}

void mend_racks(struct draft *d)
{
    /* With one rack, or with a rack for each broker, every partition is in as many racks as it can be. */
    if (d->n_racks <= 1 || d->n_racks >= d->n_candidates)
        return;
    for (int i = 0; i < d->n_parts; i++)
        while (add_rack(d, d->by_size[i]))
            ;
}

/* ---- full disks ---- */

/* Returns the bytes that should still leave the disk, or 0 if the disk is less than `percent` full. */
static int64_t excess_bytes(const struct disk *disk, int percent)
{
    if (!disk || disk->used * 100 < disk->total * percent)
        return 0;
    return disk->used - disk->outgoing - disk->total * FILL_TO_MEND / 100;
}

/* Returns a broker with a disk that is still `percent` full after the draft's moves, and still has logs that
 * could move. Returns NULL if there is none. */
static const struct candidate *find_full_broker(const struct draft *d, int percent)
{
    for (const struct candidate *c = d->candidates; c < d->candidates + d->n_candidates; c++)
        for (int i = 0; i < c->n_dirs && c->is_up && !c->keeps_replicas; i++) {
            const struct disk *disk = c->disk_of_dir[i];

            if (disk && disk->logs > disk->outgoing &&
                disk->used - disk->outgoing >= disk->total * percent / 100)
                return c;
        }
    return NULL;
}

/* Moves the partition's replicas off disks that are at least `percent` full. Without `may_overshoot`, a
 * replica stays if it is more than twice as large as the bytes that have to leave. */
static void relieve_disks_of(struct draft *d, struct planned *p, int percent, bool may_overshoot)
{
    for (int at = 0; at < p->n; at++) {
        if (!may_mend(p, at) || p->v[at].seen->size <= 0)
            continue;
        const int64_t excess = excess_bytes(disk_of_replica(p->v[at].on, p->v[at].seen), percent);
        if (excess <= 0 || (!may_overshoot && p->size > 2 * excess))
            continue;
        struct candidate *to =
            choose_broker(d, p, at, planned_adds_rack(p, at, p->v[at].on), FILL_TO_MEND, false);
        if (to)
            draft_move(d, p, at, to, BALANCE_FULL_DISK);
    }
}

void mend_full_disks(struct draft *d, bool is_under_way)
{
    const int almost_full = (int)finding_kinds[FINDING_DISK_ALMOST_FULL].limit;
    const int percent = is_under_way ? FILL_TO_MEND + 1 : almost_full;

    if (!find_full_broker(d, percent))
        return;
    /* The largest replicas that don't overshoot go first. If that isn't enough, the smallest of the others
     * follow. */
    for (int i = 0; i < d->n_parts; i++)
        relieve_disks_of(d, d->by_size[i], percent, false);
    for (int i = d->n_parts - 1; i >= 0; i--)
        relieve_disks_of(d, d->by_size[i], almost_full, true);
    const struct candidate *full = find_full_broker(d, almost_full);
    if (full && !d->obstacle)
        d->obstacle = arena_printf(d->a,
                                   "a disk of broker %d is almost full, and too few of its replicas can "
                                   "move: add a broker or a disk, or delete records",
                                   full->broker->id);
}
