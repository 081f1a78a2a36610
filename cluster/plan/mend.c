/* The urgent goals: to empty brokers, to spread partitions over racks, and to relieve full disks. Each finds
 * replicas that must move, the largest first, and puts them where they need not move again. */
#include "base/text/units.h"
#include "cluster/findings.h"
#include "cluster/plan/draft.h"

#define TOPIC_IMPORTANCE 0.1 /* of an even topic, compared with even brokers */

/* Chooses the least loaded broker that can take replica `at`. The larger the partition, the more a broker's
 * bytes count, and the less its number of replicas. With `may_keep_disk`, the limit doesn't apply to a broker
 * that shares the replica's disk. NULL: there is none. */
static struct candidate *choose_broker(const struct draft *d, const struct planned *p, int at,
                                       bool must_add_rack, enum fill_limit limit, bool may_keep_disk)
{
    const double relative_size = (double)p->weight * (double)d->mean[REPLICAS] / (double)d->mean[BYTES];
    const double per_byte = relative_size / (double)d->mean[BYTES],
                 per_replica = 1 / (double)d->mean[REPLICAS];
    const double per_sibling =
        TOPIC_IMPORTANCE * (1 + relative_size) * d->n_usable / (p->topic->n_replicas + d->n_usable);
    const int *siblings = draft_topic_counts(d, p->topic);
    const struct disk *source = may_keep_disk ? disk_of_replica(p->v[at].on, p->v[at].seen) : NULL;
    struct candidate *best = NULL;
    double least = 0;

    for (struct candidate *c = d->candidates; c < d->candidates + d->n_candidates; c++) {
        const double load = per_byte * (double)c->load[BYTES] + per_replica * (double)c->load[REPLICAS] +
                            per_sibling * siblings[c->index];

        if (c->is_usable && (!best || load < least) && (!must_add_rack || planned_adds_rack(p, at, c)) &&
            !planned_is_on(p, c) &&
            (disks_have_room(c, p, limit) || disks_fit_in_place(c, source, p->size))) {
            best = c;
            least = load;
        }
    }
    return best;
}

/* ---- brokers that leave or are gone ---- */

static const char *explain_no_broker(const struct draft *d, const struct planned *p, int at)
{
    const char *other = p->v[at].seen ? " other" : "";

    if (d->n_usable < p->n)
        return arena_printf(d->a,
                            PARTITION_FORMAT " needs %d replica%s, and %s%s broker%s can take one: add a "
                                             "broker, or use a lower replication factor",
                            PARTITION_ARGS(p), p->n, p->n == 1 ? "" : "s",
                            d->n_usable ? arena_printf(d->a, "only %d", d->n_usable) : "no", other,
                            d->n_usable > 1 ? "s" : "");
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

static bool is_requested(const struct planned *p, int at)
{
    return p->v[at].on->leaves || !p->v[at].on->is_gone;
}

static struct candidate *choose_broker_in_need(const struct draft *d, const struct planned *p, int at,
                                               bool must_add_rack)
{
    const enum fill_limit most = is_requested(p, at)             ? FILL_ON_REQUEST
                                 : p->v[at].on->is_irreplaceable ? FILL_TO_SHARE
                                                                 : FILL_TO_ALARM;
    struct candidate *roomy =
        most > FILL_TO_MEND ? choose_broker(d, p, at, must_add_rack, FILL_TO_MEND, false) : NULL;

    return roomy ? roomy : choose_broker(d, p, at, must_add_rack, most, true);
}

/* True if a broker could take the replica, if only its disk were larger. */
static bool lacks_only_room(const struct draft *d, const struct planned *p, int at, bool must_add_rack)
{
    for (const struct candidate *c = d->candidates; c < d->candidates + d->n_candidates; c++)
        if (c->is_usable && !planned_is_on(p, c) && (!must_add_rack || planned_adds_rack(p, at, c)))
            return true;
    return false;
}

static const char *explain_no_room(const struct draft *d, const struct planned *p, int at, bool must_add_rack)
{
    return arena_printf(
        d->a,
        "the replicas of broker %d would fill the other disks%s beyond %d %%, counting a day's growth: "
        "start that broker, add a broker or a disk, or delete records",
        p->v[at].seen->broker, must_add_rack && p->v[at].on->broker->rack.len > 0 ? " of its rack" : "",
        FILL_TO_ALARM);
}

void mend_replace_replica(struct draft *d, struct planned *p, int at)
{
    const bool is_alone_in_rack = planned_adds_rack(p, at, p->v[at].on);
    struct candidate *to = choose_broker_in_need(d, p, at, true);

    if (!to && (!is_alone_in_rack || d->may_lose_racks)) {
        to = choose_broker_in_need(d, p, at, false);
        d->fewer_racks += to && is_alone_in_rack;
    }
    if (to) {
        draft_move(d, p, at, to, p->v[at].on->leaves ? BALANCE_LEAVING : BALANCE_GONE);
        return;
    }
    const bool lacks_room = !is_requested(p, at) && lacks_only_room(d, p, at, is_alone_in_rack);

    p->v[at].on->is_irreplaceable |= lacks_room;
    if (!d->obstacle)
        d->obstacle = lacks_room ? explain_no_room(d, p, at, is_alone_in_rack) : explain_no_broker(d, p, at);
}

static bool is_to_be_emptied(const struct candidate *c)
{
    return (c->leaves || c->is_gone) && !c->keeps_replicas;
}

/* Replaces the replicas on those brokers to be emptied that are up, or on those that are down. */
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
        replace_replicas(d, d->by_size[i], false); /* first the copy that the partition lacks */
        replace_replicas(d, d->by_size[i], true);
    }
}

/* ---- racks ---- */

static bool may_mend(const struct planned *p, int at)
{
    return p->freedom >= FOR_MENDING && p->v[at].seen && p->v[at].on->is_up && !p->v[at].on->keeps_replicas;
}

/* Of the replicas that share their rack, moves the one on the most loaded broker to another rack. */
static bool add_rack(struct draft *d, struct planned *p)
{
    const enum measure m = p->weight ? BYTES : REPLICAS;
    int at = -1;

    for (int i = 0; i < p->n; i++)
        if (!planned_adds_rack(p, i, p->v[i].on) && may_mend(p, i) &&
            (at < 0 || p->v[i].on->load[m] >= p->v[at].on->load[m]))
            at = i;
    struct candidate *to = at < 0 ? NULL : choose_broker(d, p, at, true, FILL_TO_MEND, true);
    if (to)
        draft_move(d, p, at, to, BALANCE_RACKS);
    return to != NULL;
}

void mend_racks(struct draft *d)
{
    for (int i = 0; i < d->n_parts && d->n_racks > 1 && d->n_racks < d->n_candidates; i++)
        while (add_rack(d, d->by_size[i]))
            ;
}

/* ---- full disks ---- */

/* The bytes that should leave a disk, if it is at least `percent` full. */
static int64_t excess_bytes(const struct disk *disk, int percent)
{
    if (!disk || disk->used * 100 < disk->total * percent)
        return 0;
    return disk->used - disk->outgoing - disk->total * FILL_TO_MEND / 100;
}

/* A broker with a disk that is still `percent` full after the draft's moves. NULL: there is none. */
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
