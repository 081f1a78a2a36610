#include "metadata/broker_health.h"
#include "metadata/decide/decide.h"
#include "proto/order.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/wire.h"
#include <stdlib.h>

enum { CUTS_MAX = 1000 }; /* the most cuts that count in one heartbeat */

/* Rules 4 to 6 of the header. */
enum {
    /* A follower reports a leader after 3 s of silence. So moves cause no cut that is reported sooner. */
    SAME_FAULT_MS = 3000,
    /* Brokers need some tens of microseconds for a changed partition. So even a broker with a hundredth of a
     * core has applied the moves before the next ones begin. */
    MOVE_COST_MS = 10,
    MOVES_COST_MAX_MS = 300000,
    /* When a fault of the whole network ends, the brokers withdraw their cuts one after the other. The last
     * cuts must not look like the fault of a single broker. */
    PAUSE_AFTER_MS = 10000,
};

/* A sorted array without duplicates. Its elements have no padding, so their bytes can be compared. */
struct set {
    void *v;
    int n;
};

/* A registered broker, and the problems that its last heartbeat has listed. */
struct broker_report {
    int32_t id;
    int64_t epoch;
    bool active;
    bool is_busy;
    enum { REPORT_AWAITED, REPORT_OVERDUE, REPORT_RECEIVED } state;
    int n_dirs;           /* the log directories in the broker's registration */
    int n_reported;       /* the cuts that the broker takes part in, at either end */
    int n_accepted;       /* how many of those cuts are accepted */
    bool has_waiting_cut; /* the broker reports a cut that isn't accepted */
    /* The broker is blamed for cuts that were accepted. So further cuts that blame this broker are accepted
     * at once (rule 4). */
    bool is_blamed;
    struct set unwritable;  /* of struct uuid: the log directories that are full or hang */
    struct set damaged;     /* of struct listed_replica */
    struct set unverified;  /* of struct listed_replica */
    struct set unreachable; /* of int32_t: the leaders that the broker can't fetch from */
    struct set accepted;    /* of int32_t: the part of `unreachable` whose cuts are accepted */
};

struct broker_health {
    struct heap *heap;
    VECTOR(struct broker_report) brokers; /* the brokers of the image, sorted by id */
    bool has_problems;                    /* false lets most queries return without a search */
    bool has_waiting_cut;
    bool are_most_accused;
    int64_t same_fault_until_ms; /* until then, every cut is accepted (rule 4) */
    int64_t paid_ms;             /* when the earlier moves are paid for (rule 5) */
    int64_t paused_until_ms;     /* until then, no cut is accepted (rule 6) */
    enum cut_wait wait;          /* why the cuts that aren't accepted have to wait */
};

/* ---- sets ---- */

struct set_kind {
    size_t size;
    int (*compare)(const void *a, const void *b);
};

/* Compares only the topic and the partition, so that a search needn't know the replica's health. */
static int compare_replicas(const void *a, const void *b)
{
    return memcmp(a, b, offsetof(struct listed_replica, health));
}

/* A broker's report begins with its id, so reports compare like ids. */
static const struct set_kind BROKERS = {sizeof(struct broker_report), compare_int32s};
static const struct set_kind IDS = {sizeof(int32_t), compare_int32s};
static const struct set_kind DIRS = {sizeof(struct uuid), compare_uuids};
static const struct set_kind REPLICAS = {sizeof(struct listed_replica), compare_replicas};

static void *set_find(struct set s, const struct set_kind *kind, const void *key)
{
    if (s.n <= 0)
        return NULL;
    return bsearch(key, s.v, (size_t)s.n, kind->size, kind->compare);
}

/* Allocates a set of `n` zeroed elements for the caller to fill, but of no more than `max`. */
static struct set set_new(struct heap *h, const struct set_kind *kind, int n, int max)
{
    n = min(n, max);
    if (n <= 0)
        return (struct set){0};
    return (struct set){heap_alloc(h, (size_t)n * kind->size), n};
}

static void set_sort_unique(struct set *s, const struct set_kind *kind)
{
    char *v = s->v;
    size_t last = 0;

    if (s->n == 0)
        return;
    qsort(v, (size_t)s->n, kind->size, kind->compare);
    for (size_t i = 1; i < (size_t)s->n; i++)
        if (kind->compare(v + last * kind->size, v + i * kind->size) != 0)
            memmove(v + ++last * kind->size, v + i * kind->size, kind->size);
    s->n = (int)last + 1;
}

static bool set_equal(struct set x, struct set y, const struct set_kind *kind)
{
    if (x.n != y.n)
        return false;
    return x.n == 0 || memcmp(x.v, y.v, (size_t)x.n * kind->size) == 0;
}

/* Replaces the set `s` by the elements of `by`, which may be in any order, and takes over their memory.
 * Returns true if the set has changed. */
static bool set_replace(struct heap *h, struct set *s, const struct set_kind *kind, struct set by)
{
    set_sort_unique(&by, kind);
    const bool changed = !set_equal(*s, by, kind);

    heap_free(h, s->v);
    *s = by;
    return changed;
}

/* ---- brokers ---- */

static struct broker_report *find_broker(const struct broker_health *all, int32_t id)
{
    return set_find((struct set){all->brokers.v, all->brokers.n}, &BROKERS, &id);
}

static void remove_broker(struct broker_health *all, int at)
{
    const struct broker_report *b = &all->brokers.v[at];

    heap_free(all->heap, b->unwritable.v);
    heap_free(all->heap, b->damaged.v);
    heap_free(all->heap, b->unverified.v);
    heap_free(all->heap, b->unreachable.v);
    heap_free(all->heap, b->accepted.v);
    vector_remove(&all->brokers, at, 1);
}

/* Returns true if a cut between these brokers counts: they are two different brokers, and both are active. A
 * broker that isn't registered is NULL. */
static bool cut_counts(const struct broker_report *from, const struct broker_report *to)
{
    if (!from || !to)
        return false;
    return from != to && from->active && to->active;
}

static bool has_id(struct set ids, int32_t id)
{
    return set_find(ids, &IDS, &id) != NULL;
}

/* Adds each cut that the broker `from` reports to the counts of the brokers at both ends of that cut. */
static void count_cuts_from(struct broker_health *all, struct broker_report *from)
{
    const int32_t *leaders = from->unreachable.v;

    from->has_waiting_cut = false;
    for (int i = 0; i < from->unreachable.n; i++) {
        struct broker_report *to = find_broker(all, leaders[i]);
        const bool is_accepted = has_id(from->accepted, leaders[i]);

        if (!cut_counts(from, to))
            continue;
        from->n_reported++;
        to->n_reported++;
        from->n_accepted += is_accepted;
        to->n_accepted += is_accepted;
        from->has_waiting_cut |= !is_accepted;
    }
}

/* Computes anew what follows from the reports: each broker's numbers of cuts, whether any cut waits, and
 * whether there is any problem at all. */
static void sum_up(struct broker_health *all)
{
    each (broker, all->brokers)
        broker->n_reported = broker->n_accepted = 0;
    each (broker, all->brokers)
        count_cuts_from(all, broker);
    all->has_problems = all->has_waiting_cut = false;
    each (b, all->brokers) {
        b->is_blamed &= b->n_accepted > 0; /* the blame ends with the broker's last accepted cut */
        all->has_waiting_cut |= b->has_waiting_cut;
        all->has_problems |= b->unwritable.n > 0 || b->damaged.n > 0 || b->n_reported > 0;
        all->has_problems |= b->active && b->state == REPORT_OVERDUE;
    }
}

bool health_set_image(struct broker_health *all, const struct image *image)
{
    struct image_brokers brokers = image_brokers_all(image);
    bool changed = false;

    /* A report belongs to one process, so it is forgotten when the broker's epoch changes (rule 1). */
    for (int i = all->brokers.n - 1; i >= 0; i--)
        if (!broker_has_epoch(image, all->brokers.v[i].id, all->brokers.v[i].epoch)) {
            remove_broker(all, i);
            changed = true;
        }

    /* Both lists are sorted by id, so a broker that is missing here belongs at its index in the image. */
    const struct image_broker *registered;

    for (int i = 0; (registered = image_brokers_next(&brokers)); i++) {
        const struct record_register_broker *reg = &registered->reg;
        const bool active = broker_is_active(image, reg->id);

        if (i == all->brokers.n || all->brokers.v[i].id != reg->id)
            *vector_insert(all->heap, &all->brokers, i) =
                (struct broker_report){.id = reg->id, .epoch = reg->epoch};
        struct broker_report *b = &all->brokers.v[i];

        changed |= b->active != active || b->n_dirs != reg->dirs.n;
        b->active = active;
        b->n_dirs = reg->dirs.n;
    }
    if (changed)
        sum_up(all);
    return changed;
}

/* ---- accepting cuts ---- */

static bool reports_cut(const struct broker_report *from, const struct broker_report *to)
{
    return cut_counts(from, to) && has_id(from->unreachable, to->id);
}

/* A broker is accused if it gets the blame for another broker's report. If all brokers report each other, all
 * cuts are ties. So a broker is also accused if it ties with most other brokers. A single broken link accuses
 * nobody, even in a cluster of two. */
static bool is_accused(const struct broker_health *all, const struct broker_report *b, int n_active)
{
    int n_ties = 0;

    if (b->n_reported == 0)
        return false;
    each (from, all->brokers) {
        if (!reports_cut(from, b))
            continue;
        if (from->n_reported < b->n_reported)
            return true;
        n_ties += from->n_reported == b->n_reported;
    }
    const int n_others = n_active - 1;

    return n_ties >= 2 && 2 * n_ties > n_others;
}

static bool are_most_accused(const struct broker_health *all)
{
    int n_active = 0;
    int n_accused = 0;

    each (broker, all->brokers)
        n_active += broker->active;
    each (broker, all->brokers)
        n_accused += is_accused(all, broker, n_active);
    return 2 * n_accused > n_active;
}

/* Returns the broker that is blamed for a cut: the one that takes part in more cuts, or on a tie the one that
 * reports the cut. */
static struct broker_report *blamed_end(struct broker_report *from, struct broker_report *to)
{
    return from->n_reported < to->n_reported ? to : from;
}

/* Decides anew which of the cuts that the broker `from` reports are accepted. An accepted cut stays accepted,
 * and so is a new cut that blames a broker that is already blamed (rule 4). If `accepts_all` is true, each
 * cut first puts the blame on one of its brokers, and so is accepted too. While most brokers are accused, no
 * cut is accepted (rule 6). Returns true if the accepted cuts have changed. */
static bool accept_cuts_from(struct broker_health *all, struct broker_report *from, bool accepts_all)
{
    const int32_t *leaders = from->unreachable.v;
    const int n_eligible = all->wait == CUT_WAIT_MOST_ACCUSED ? 0 : from->unreachable.n;
    struct set accepted = set_new(all->heap, &IDS, n_eligible, CUTS_MAX);
    int32_t *accepted_ids = accepted.v;

    accepted.n = 0;
    for (int i = 0; i < n_eligible; i++) {
        struct broker_report *to = find_broker(all, leaders[i]);
        struct broker_report *blamed = cut_counts(from, to) ? blamed_end(from, to) : NULL;

        if (blamed && accepts_all)
            blamed->is_blamed = true;
        const bool is_known_fault = blamed && blamed->is_blamed;

        if (is_known_fault || has_id(from->accepted, leaders[i]))
            accepted_ids[accepted.n++] = leaders[i];
    }
    return set_replace(all->heap, &from->accepted, &IDS, accepted);
}

/* Calls accept_cuts_from() for every broker. Returns true if the accepted cuts have changed. */
static bool accept_cuts(struct broker_health *all, bool accepts_all)
{
    bool changed = false;

    /* The first report of a fault is a tie, which blames the follower. Later reports must be able to take
     * that blame back. */
    if (accepts_all)
        each (broker, all->brokers)
            broker->is_blamed = false;
    each (broker, all->brokers)
        changed |= accept_cuts_from(all, broker, accepts_all);
    sum_up(all);
    return changed;
}

/* Decides which of the reported cuts are accepted now (rules 4 to 6). Returns true if the accepted cuts have
 * changed. */
static bool review_cuts(struct broker_health *all, int64_t now_ms)
{
    const bool were_most_accused = all->are_most_accused;

    /* The pause of rule 6 counts from the first review at which most brokers are no longer accused. */
    all->are_most_accused = are_most_accused(all);
    if (all->are_most_accused || were_most_accused) {
        all->paused_until_ms = now_ms + PAUSE_AFTER_MS;
        all->same_fault_until_ms = 0;
    }
    all->wait = now_ms < all->paused_until_ms ? CUT_WAIT_MOST_ACCUSED : CUT_WAIT_BUDGET;
    bool changed = accept_cuts(all, now_ms < all->same_fault_until_ms);

    /* A cut that still waits belongs to a new fault. That fault is accepted once the earlier moves are paid
     * for (rule 5). */
    if (all->has_waiting_cut && all->wait == CUT_WAIT_BUDGET && now_ms >= all->paid_ms) {
        all->same_fault_until_ms = now_ms + SAME_FAULT_MS;
        changed |= accept_cuts(all, true);
    }
    return changed;
}

void health_charge_moves(struct broker_health *all, int32_t n_partitions, int64_t now_ms)
{
    const int64_t unpaid_ms = max(all->paid_ms, now_ms) - now_ms;
    const int64_t cost_ms = unpaid_ms + (int64_t)n_partitions * MOVE_COST_MS;

    all->paid_ms = now_ms + min(cost_ms, MOVES_COST_MAX_MS);
}

/* ---- reports ---- */

static struct set unwritable_dirs(struct heap *h, const struct BrokerHeartbeatRequest *beat)
{
    const int n_full = beat->full_log_dirs.n;
    struct set s = set_new(h, &DIRS, n_full + beat->hanging_log_dirs.n, 2 * DIRS_MAX);
    struct uuid *v = s.v;

    for (int i = 0; i < s.n; i++)
        v[i] = i < n_full ? beat->full_log_dirs.v[i] : beat->hanging_log_dirs.v[i - n_full];
    return s;
}

static enum replica_health health_of_damage(const struct BrokerHeartbeatRequest_DamagedReplica *r)
{
    if (r->offline)
        return HEALTH_UNWRITABLE;
    return r->blocks_follower ? HEALTH_BLOCKING : HEALTH_DAMAGED;
}

static struct set damaged_replicas(struct heap *h, const struct BrokerHeartbeatRequest *beat)
{
    struct set s = set_new(h, &REPLICAS, beat->damaged_replicas.n, DAMAGED_REPLICAS_MAX);
    struct listed_replica *v = s.v;

    for (int i = 0; i < s.n; i++) {
        const struct BrokerHeartbeatRequest_DamagedReplica *r = &beat->damaged_replicas.v[i];

        v[i] = (struct listed_replica){r->topic_id, r->partition_index, health_of_damage(r)};
    }
    return s;
}

static struct set unverified_replicas(struct heap *h, const struct BrokerHeartbeatRequest *beat)
{
    const struct BrokerHeartbeatRequest_Replica *list = beat->unverified_replicas.v;
    struct set s = set_new(h, &REPLICAS, beat->unverified_replicas.n, UNVERIFIED_REPLICAS_MAX);
    struct listed_replica *v = s.v;

    for (int i = 0; i < s.n; i++)
        v[i] = (struct listed_replica){.topic = list[i].topic_id, .index = list[i].partition_index};
    return s;
}

/* Returns the leaders that the heartbeat lists as unreachable, without new reports about a leader that has
 * said that it is busy. An older cut of a busy leader stays, because the moves that followed from that cut
 * may be what has made the leader busy. */
static struct set unreachable_leaders(const struct broker_health *all, const struct broker_report *from,
                                      const struct BrokerHeartbeatRequest *beat)
{
    struct set s = set_new(all->heap, &IDS, beat->unreachable_leaders.n, CUTS_MAX);
    const int n_listed = s.n;
    int32_t *ids = s.v;

    s.n = 0;
    for (int i = 0; i < n_listed; i++) {
        const int32_t id = beat->unreachable_leaders.v[i];
        const struct broker_report *leader = find_broker(all, id);
        const bool is_busy = leader && leader->is_busy;

        if (!is_busy || has_id(from->unreachable, id))
            ids[s.n++] = id;
    }
    return s;
}

/* Replaces the broker's report by the one in the heartbeat, and returns the most urgent kind of change. The
 * comparisons stand in the order of rising urgency. */
static enum health_news replace_report(struct broker_health *all, struct broker_report *b,
                                       const struct BrokerHeartbeatRequest *beat)
{
    enum health_news news = NEWS_NONE;

    b->is_busy = beat->busy;
    if (b->state == REPORT_AWAITED)
        news = NEWS_FOR_MOVES;
    if (set_replace(all->heap, &b->unverified, &REPLICAS, unverified_replicas(all->heap, beat)))
        news = NEWS_FOR_MOVES;
    if (set_replace(all->heap, &b->unreachable, &IDS, unreachable_leaders(all, b, beat)))
        news = NEWS_OF_CUTS;
    if (set_replace(all->heap, &b->damaged, &REPLICAS, damaged_replicas(all->heap, beat)))
        news = NEWS_OF_REPLICAS;
    if (set_replace(all->heap, &b->unwritable, &DIRS, unwritable_dirs(all->heap, beat)))
        news = NEWS_OF_REPLICAS;
    if (b->state == REPORT_OVERDUE) /* its directories have counted as hanging until now */
        news = NEWS_OF_REPLICAS;
    b->state = REPORT_RECEIVED;
    return news;
}

enum health_news health_note(struct broker_health *all, const struct BrokerHeartbeatRequest *beat,
                             int64_t now_ms)
{
    struct broker_report *b = find_broker(all, beat->broker_id);

    if (!b || b->epoch != beat->broker_epoch)
        return NEWS_NONE;
    /* A heartbeat without an offset only announces a connection, and has no report. */
    if (beat->current_metadata_offset < 0)
        return NEWS_NONE;
    const enum health_news news = replace_report(all, b, beat);

    if (news != NEWS_NONE)
        sum_up(all);
    else if (!all->has_waiting_cut) /* a cut that waits is reviewed even without news: its wait may be over */
        return NEWS_NONE;
    const bool have_cuts_changed = review_cuts(all, now_ms);

    return have_cuts_changed && news < NEWS_OF_CUTS ? NEWS_OF_CUTS : news;
}

void health_set_overdue(struct broker_health *all)
{
    each (broker, all->brokers)
        if (broker->state == REPORT_AWAITED)
            broker->state = REPORT_OVERDUE;
    sum_up(all);
}

/* ---- queries ---- */

bool health_has_problems(const struct broker_health *all)
{
    return all && all->has_problems;
}

/* Like find_broker(), but returns NULL without a search if no broker has a problem, as is usual. */
static const struct broker_report *find_report(const struct broker_health *all, int32_t id)
{
    return health_has_problems(all) ? find_broker(all, id) : NULL;
}

bool health_await_report(const struct broker_health *all, int32_t broker)
{
    const struct broker_report *b = all ? find_broker(all, broker) : NULL;

    return b && b->state != REPORT_RECEIVED;
}

bool health_has_writable_dir(const struct broker_health *all, int32_t broker)
{
    const struct broker_report *b = find_report(all, broker);

    if (!b)
        return true;
    if (b->state == REPORT_OVERDUE)
        return false;
    /* n_dirs is 0 if the metadata.version is too old to record log directories. */
    return b->unwritable.n == 0 || b->unwritable.n < b->n_dirs;
}

bool health_has_cut(const struct broker_health *all, int32_t follower, int32_t leader)
{
    const struct broker_report *from = find_report(all, follower);

    return from && has_id(from->accepted, leader) && cut_counts(from, find_broker(all, leader));
}

int health_count_cuts(const struct broker_health *all, int32_t broker)
{
    const struct broker_report *b = find_report(all, broker);

    return b ? b->n_reported : 0;
}

bool health_is_blamed(const struct broker_health *all, int32_t broker)
{
    const struct broker_report *b = find_report(all, broker);

    return b && b->is_blamed && b->n_accepted > 0;
}

bool health_is_busy(const struct broker_health *all, int32_t broker)
{
    const struct broker_report *b = all ? find_broker(all, broker) : NULL;

    return b && b->is_busy;
}

enum cut_wait health_cut_wait(const struct broker_health *all, int32_t broker)
{
    const struct broker_report *b = find_report(all, broker);

    return b && b->has_waiting_cut ? all->wait : CUT_WAIT_NONE;
}

static const struct listed_replica *find_replica(struct set s, const struct record_partition *p)
{
    return set_find(s, &REPLICAS, &(struct listed_replica){.topic = p->topic, .index = p->index});
}

bool health_is_whole(const struct broker_health *all, const struct record_partition *p, int32_t broker)
{
    const struct broker_report *b = all ? find_broker(all, broker) : NULL;

    if (!b)
        return true;
    return b->state == REPORT_RECEIVED && b->damaged.n < DAMAGED_REPLICAS_MAX && !find_replica(b->damaged, p);
}

struct listed_replicas health_copy_damaged(const struct broker_health *all, int32_t broker,
                                           struct arena *arena)
{
    const struct broker_report *b = find_report(all, broker);
    const struct set s = b ? b->damaged : (struct set){0};

    const struct slice copy = arena_copy(arena, slice_of(s.v, (size_t)s.n * REPLICAS.size));

    return (struct listed_replicas){(const void *)copy.p, s.n};
}

bool health_is_unverified(const struct broker_health *all, const struct record_partition *p, int32_t broker)
{
    const struct broker_report *b = all ? find_broker(all, broker) : NULL;

    if (!b)
        return false;
    return b->unverified.n == UNVERIFIED_REPLICAS_MAX || find_replica(b->unverified, p);
}

/* Returns true if the broker can't write to a replica in the log directory `dir`. The directory of a new
 * replica isn't known yet, but the broker chooses a writable directory if it has any. */
static bool is_unwritable(const struct broker_health *all, const struct broker_report *b, struct uuid dir)
{
    if (directory_is_reserved(&dir) || b->state == REPORT_OVERDUE)
        return !health_has_writable_dir(all, b->id);
    return set_find(b->unwritable, &DIRS, &dir) != NULL;
}

/* Returns true if another one of the `replicas` can't fetch from the broker `b`, and `b` is blamed for that,
 * because it takes part in more accepted cuts. */
static bool is_cut_off(const struct broker_health *all, const struct broker_report *b, struct ids replicas)
{
    if (b->n_accepted == 0)
        return false;
    each_value (follower, replicas)
        if (health_has_cut(all, follower, b->id) && find_broker(all, follower)->n_accepted < b->n_accepted)
            return true;
    return false;
}

enum replica_health health_of_replica(const struct broker_health *all, const struct record_partition *p,
                                      int32_t broker, struct uuid dir)
{
    const struct broker_report *b = find_report(all, broker);

    if (!b)
        return HEALTH_GOOD;
    const struct listed_replica *damage = find_replica(b->damaged, p);
    const bool is_offline = damage && damage->health == HEALTH_UNWRITABLE;

    if (is_offline || is_unwritable(all, b, dir))
        return HEALTH_UNWRITABLE;
    if (is_cut_off(all, b, p->replicas))
        return HEALTH_CUT_OFF;
    return damage ? damage->health : HEALTH_GOOD;
}

/* ---- start and end ---- */

struct broker_health *health_new(struct heap *h)
{
    struct broker_health *all = heap_alloc(h, sizeof(*all));

    all->heap = h;
    return all;
}

void health_clear(struct broker_health *all)
{
    while (all->brokers.n > 0)
        remove_broker(all, all->brokers.n - 1);
    all->has_problems = all->has_waiting_cut = all->are_most_accused = false;
}

void health_drop(struct broker_health *all)
{
    health_clear(all);
    vector_drop(all->heap, &all->brokers);
    heap_free(all->heap, all);
}
