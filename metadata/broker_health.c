#include "metadata/broker_health.h"
#include "metadata/decide/decide.h"
#include "proto/order.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/wire.h"
#include <stdlib.h>

enum { CUTS_MAX = 1000 }; /* in one heartbeat */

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

struct broker_report {
    int32_t id;
    int64_t epoch;
    bool active;
    bool is_busy;
    enum { REPORT_AWAITED, REPORT_OVERDUE, REPORT_RECEIVED } state;
    int n_dirs;           /* as registered */
    int n_reported;       /* the cuts that it takes part in, at either end */
    int n_accepted;       /* how many of these are accepted */
    bool has_waiting_cut; /* a cut that it reports isn't accepted */
    bool is_blamed;       /* for the fault whose cuts were accepted, so further cuts count at once (rule 4) */
    struct set unwritable;  /* struct uuid */
    struct set damaged;     /* struct listed_replica */
    struct set unverified;  /* struct listed_replica */
    struct set unreachable; /* int32_t */
    struct set accepted;    /* int32_t; a part of `unreachable` */
};

struct broker_health {
    struct heap *heap;
    VECTOR(struct broker_report) brokers; /* those of the image, by id */
    bool any;
    bool has_waiting_cut;
    bool are_most_accused;
    int64_t same_fault_until_ms; /* rule 4 */
    int64_t paid_ms;             /* rule 5 */
    int64_t paused_until_ms;     /* rule 6 */
    enum cut_wait wait;          /* of the cuts that aren't accepted */
};

/* ---- sets ---- */

struct set_kind {
    size_t size;
    int (*compare)(const void *a, const void *b);
};

static int compare_replicas(const void *a, const void *b)
{
    return memcmp(a, b, offsetof(struct listed_replica, health));
}

static const struct set_kind BROKERS = {sizeof(struct broker_report), compare_int32s},
                             IDS = {sizeof(int32_t), compare_int32s},
                             DIRS = {sizeof(struct uuid), compare_uuids},
                             REPLICAS = {sizeof(struct listed_replica), compare_replicas};

static void *set_find(struct set s, const struct set_kind *kind, const void *key)
{
    return s.n > 0 ? bsearch(key, s.v, (size_t)s.n, kind->size, kind->compare) : NULL;
}

/* Room for the first `max` of `n` elements. */
static struct set set_new(struct heap *h, const struct set_kind *kind, int n, int max)
{
    n = min(n, max);
    return n > 0 ? (struct set){heap_alloc(h, (size_t)n * kind->size), n} : (struct set){0};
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

/* Takes over `by`, whose elements may be in any order. Returns true if the set has changed. */
static bool set_replace(struct heap *h, struct set *s, const struct set_kind *kind, struct set by)
{
    bool changed;

    set_sort_unique(&by, kind);
    changed = s->n != by.n || (by.n > 0 && memcmp(s->v, by.v, (size_t)by.n * kind->size) != 0);
    heap_free(h, s->v);
    *s = by;
    return changed;
}

/* ---- brokers ---- */

static struct broker_report *find_broker(const struct broker_health *a, int32_t id)
{
    return set_find((struct set){a->brokers.v, a->brokers.n}, &BROKERS, &id);
}

static void remove_broker(struct broker_health *a, int at)
{
    heap_free(a->heap, a->brokers.v[at].unwritable.v);
    heap_free(a->heap, a->brokers.v[at].damaged.v);
    heap_free(a->heap, a->brokers.v[at].unverified.v);
    heap_free(a->heap, a->brokers.v[at].unreachable.v);
    heap_free(a->heap, a->brokers.v[at].accepted.v);
    vector_remove(&a->brokers, at, 1);
}

static bool cut_counts(const struct broker_report *from, const struct broker_report *to)
{
    return from && to && from != to && from->active && to->active;
}

static bool has_id(struct set ids, int32_t id)
{
    return set_find(ids, &IDS, &id) != NULL;
}

static void count_cuts_from(struct broker_health *a, struct broker_report *from)
{
    const int32_t *leaders = from->unreachable.v;

    from->has_waiting_cut = false;
    for (int i = 0; i < from->unreachable.n; i++) {
        struct broker_report *to = find_broker(a, leaders[i]);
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

/* Computes what follows from the reports: `any`, the numbers of cuts, and whether cuts wait. */
static void sum_up(struct broker_health *a)
{
    each (broker, a->brokers)
        broker->n_reported = broker->n_accepted = 0;
    each (broker, a->brokers)
        count_cuts_from(a, broker);
    a->any = a->has_waiting_cut = false;
    each (b, a->brokers) {
        b->is_blamed &= b->n_accepted > 0;
        a->has_waiting_cut |= b->has_waiting_cut;
        a->any |= b->unwritable.n > 0 || b->damaged.n > 0 || b->n_reported > 0;
        a->any |= b->active && b->state == REPORT_OVERDUE;
    }
}

bool health_set_image(struct broker_health *a, const struct image *image)
{
    struct image_brokers brokers = image_brokers_all(image);
    const struct image_broker *in;
    bool changed = false;

    for (int i = a->brokers.n - 1; i >= 0; i--) {
        in = image_broker(image, a->brokers.v[i].id);
        if (!in || in->reg.epoch != a->brokers.v[i].epoch) {
            remove_broker(a, i);
            changed = true;
        }
    }
    for (int i = 0; (in = image_brokers_next(&brokers)); i++) {
        bool active = broker_is_active(image, in->reg.id);

        if (i == a->brokers.n || a->brokers.v[i].id != in->reg.id)
            *vector_insert(a->heap, &a->brokers, i) =
                (struct broker_report){.id = in->reg.id, .epoch = in->reg.epoch};
        changed |= a->brokers.v[i].active != active || a->brokers.v[i].n_dirs != in->reg.dirs.n;
        a->brokers.v[i].active = active;
        a->brokers.v[i].n_dirs = in->reg.dirs.n;
    }
    if (changed)
        sum_up(a);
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
static bool is_accused(const struct broker_health *a, const struct broker_report *b, int n_active)
{
    int n_ties = 0;

    for (int i = 0; b->n_reported > 0 && i < a->brokers.n; i++) {
        const struct broker_report *from = &a->brokers.v[i];

        if (!reports_cut(from, b))
            continue;
        if (from->n_reported < b->n_reported)
            return true;
        n_ties += from->n_reported == b->n_reported;
    }
    return n_ties >= 2 && 2 * n_ties > n_active - 1;
}

static bool are_most_accused(const struct broker_health *a)
{
    int n_active = 0, n_accused = 0;

    each (broker, a->brokers)
        n_active += broker->active;
    each (broker, a->brokers)
        n_accused += is_accused(a, broker, n_active);
    return 2 * n_accused > n_active;
}

static struct broker_report *blamed_end(struct broker_report *from, struct broker_report *to)
{
    return from->n_reported < to->n_reported ? to : from;
}

/* Accepts those cuts of one broker that need not wait. While all cuts are accepted, it also notes who is
 * blamed for them. Returns true if the accepted cuts have changed. */
static bool accept_cuts_from(struct broker_health *a, struct broker_report *from, bool accepts_all)
{
    const int32_t *leaders = from->unreachable.v;
    const int n_eligible = a->wait == CUT_WAIT_MOST_ACCUSED ? 0 : from->unreachable.n;
    struct set accepted = set_new(a->heap, &IDS, n_eligible, CUTS_MAX);

    accepted.n = 0;
    for (int i = 0; i < n_eligible; i++) {
        struct broker_report *to = find_broker(a, leaders[i]);
        struct broker_report *blamed = cut_counts(from, to) ? blamed_end(from, to) : NULL;

        if (blamed && accepts_all)
            blamed->is_blamed = true;
        if (has_id(from->accepted, leaders[i]) || (blamed && blamed->is_blamed))
            ((int32_t *)accepted.v)[accepted.n++] = leaders[i];
    }
    return set_replace(a->heap, &from->accepted, &IDS, accepted);
}

static bool accept_cuts(struct broker_health *a, bool accepts_all)
{
    bool changed = false;

    /* The first report of a fault is a tie, which blames the follower. Later reports must be able to take
     * that blame back. */
    for (int i = 0; accepts_all && i < a->brokers.n; i++)
        a->brokers.v[i].is_blamed = false;
    for (int i = 0; i < a->brokers.n; i++)
        changed |= accept_cuts_from(a, &a->brokers.v[i], accepts_all);
    sum_up(a);
    return changed;
}

/* Applies rules 4 to 6 to the present reports. Returns true if the accepted cuts have changed. */
static bool review_cuts(struct broker_health *a, int64_t now_ms)
{
    const bool were_most_accused = a->are_most_accused;
    bool changed;

    a->are_most_accused = are_most_accused(a);
    if (a->are_most_accused || were_most_accused) {
        a->paused_until_ms = now_ms + PAUSE_AFTER_MS;
        a->same_fault_until_ms = 0;
    }
    a->wait = now_ms < a->paused_until_ms ? CUT_WAIT_MOST_ACCUSED : CUT_WAIT_BUDGET;
    changed = accept_cuts(a, now_ms < a->same_fault_until_ms);
    if (a->has_waiting_cut && a->wait == CUT_WAIT_BUDGET && now_ms >= a->paid_ms) {
        a->same_fault_until_ms = now_ms + SAME_FAULT_MS;
        changed |= accept_cuts(a, true);
    }
    return changed;
}

void health_charge_moves(struct broker_health *a, int32_t n_partitions, int64_t now_ms)
{
    const int64_t unpaid_ms = a->paid_ms > now_ms ? a->paid_ms - now_ms : 0;
    const int64_t cost_ms = unpaid_ms + (int64_t)n_partitions * MOVE_COST_MS;

    a->paid_ms = now_ms + min(cost_ms, MOVES_COST_MAX_MS);
}

/* ---- reports ---- */

static struct set unwritable_dirs(struct heap *h, const struct BrokerHeartbeatRequest *beat)
{
    int n_full = beat->full_log_dirs.n;
    struct set s = set_new(h, &DIRS, n_full + beat->hanging_log_dirs.n, 2 * DIRS_MAX);
    struct uuid *v = s.v;

    for (int i = 0; i < s.n; i++)
        v[i] = i < n_full ? beat->full_log_dirs.v[i] : beat->hanging_log_dirs.v[i - n_full];
    return s;
}

static struct set damaged_replicas(struct heap *h, const struct BrokerHeartbeatRequest *beat)
{
    struct set s = set_new(h, &REPLICAS, beat->damaged_replicas.n, DAMAGED_REPLICAS_MAX);
    struct listed_replica *v = s.v;

    for (int i = 0; i < s.n; i++) {
        const struct BrokerHeartbeatRequest_DamagedReplica *r = &beat->damaged_replicas.v[i];

        v[i] = (struct listed_replica){r->topic_id, r->partition_index,
                                       r->offline           ? HEALTH_UNWRITABLE
                                       : r->blocks_follower ? HEALTH_BLOCKING
                                                            : HEALTH_DAMAGED};
    }
    return s;
}

static struct set listed_replicas(struct heap *h, const struct BrokerHeartbeatRequest_Replica *list, int n)
{
    struct set s = set_new(h, &REPLICAS, n, UNVERIFIED_REPLICAS_MAX);
    struct listed_replica *v = s.v;

    for (int i = 0; i < s.n; i++)
        v[i] = (struct listed_replica){.topic = list[i].topic_id, .index = list[i].partition_index};
    return s;
}

/* A busy leader's silence is no new cut. An older cut stays, because giving way may be what has made the
 * leader busy. */
static struct set unreachable_leaders(const struct broker_health *a, const struct broker_report *from,
                                      const struct BrokerHeartbeatRequest *beat)
{
    struct set s = set_new(a->heap, &IDS, beat->unreachable_leaders.n, CUTS_MAX);
    const int n_reported = s.n;

    s.n = 0;
    for (int i = 0; i < n_reported; i++) {
        const int32_t id = beat->unreachable_leaders.v[i];
        const struct broker_report *leader = find_broker(a, id);
        const bool is_new = !set_find(from->unreachable, &IDS, &id);

        if (!(is_new && leader && leader->is_busy))
            ((int32_t *)s.v)[s.n++] = id;
    }
    return s;
}

enum health_news health_note(struct broker_health *a, const struct BrokerHeartbeatRequest *beat,
                             int64_t now_ms)
{
    struct broker_report *b = find_broker(a, beat->broker_id);
    enum health_news news = NEWS_NONE;

    /* A heartbeat without an offset only announces a connection, and has no report. */
    if (!b || b->epoch != beat->broker_epoch || beat->current_metadata_offset < 0)
        return NEWS_NONE;
    b->is_busy = beat->busy;
    if (set_replace(a->heap, &b->unverified, &REPLICAS,
                    listed_replicas(a->heap, beat->unverified_replicas.v, beat->unverified_replicas.n)) ||
        b->state == REPORT_AWAITED)
        news = NEWS_FOR_MOVES;
    if (set_replace(a->heap, &b->unreachable, &IDS, unreachable_leaders(a, b, beat)))
        news = NEWS_OF_CUTS;
    if (set_replace(a->heap, &b->damaged, &REPLICAS, damaged_replicas(a->heap, beat)))
        news = NEWS_OF_REPLICAS;
    if (set_replace(a->heap, &b->unwritable, &DIRS, unwritable_dirs(a->heap, beat)))
        news = NEWS_OF_REPLICAS;
    if (b->state == REPORT_OVERDUE)
        news = NEWS_OF_REPLICAS;
    b->state = REPORT_RECEIVED;
    if (news != NEWS_NONE)
        sum_up(a);
    if ((news != NEWS_NONE || a->has_waiting_cut) && review_cuts(a, now_ms) && news < NEWS_OF_CUTS)
        news = NEWS_OF_CUTS;
    return news;
}

void health_set_overdue(struct broker_health *a)
{
    each (broker, a->brokers)
        if (broker->state == REPORT_AWAITED)
            broker->state = REPORT_OVERDUE;
    sum_up(a);
}

/* ---- queries ---- */

bool health_has_problems(const struct broker_health *a)
{
    return a && a->any;
}

static const struct broker_report *find_report(const struct broker_health *a, int32_t id)
{
    return health_has_problems(a) ? find_broker(a, id) : NULL;
}

bool health_await_report(const struct broker_health *a, int32_t broker)
{
    const struct broker_report *b = a ? find_broker(a, broker) : NULL;

    return b && b->state != REPORT_RECEIVED;
}

bool health_has_writable_dir(const struct broker_health *a, int32_t broker)
{
    const struct broker_report *b = find_report(a, broker);

    return !b || (b->state != REPORT_OVERDUE && (b->unwritable.n == 0 || b->unwritable.n < b->n_dirs));
}

bool health_has_cut(const struct broker_health *a, int32_t follower, int32_t leader)
{
    const struct broker_report *from = find_report(a, follower);

    return from && has_id(from->accepted, leader) && cut_counts(from, find_broker(a, leader));
}

int health_count_cuts(const struct broker_health *a, int32_t broker)
{
    const struct broker_report *b = find_report(a, broker);

    return b ? b->n_reported : 0;
}

enum cut_wait health_cut_wait(const struct broker_health *a, int32_t broker)
{
    const struct broker_report *b = find_report(a, broker);

    return b && b->has_waiting_cut ? a->wait : CUT_WAIT_NONE;
}

static const struct listed_replica *find_replica(struct set s, const struct record_partition *p)
{
    return set_find(s, &REPLICAS, &(struct listed_replica){.topic = p->topic, .index = p->index});
}

bool health_is_whole(const struct broker_health *a, const struct record_partition *p, int32_t broker)
{
    const struct broker_report *b = a ? find_broker(a, broker) : NULL;

    return !b || (b->state == REPORT_RECEIVED && b->damaged.n < DAMAGED_REPLICAS_MAX &&
                  !find_replica(b->damaged, p));
}

struct listed_replicas health_copy_damaged(const struct broker_health *a, int32_t broker, struct arena *arena)
{
    const struct broker_report *b = find_report(a, broker);
    const struct set s = b ? b->damaged : (struct set){0};

    return (struct listed_replicas){
        (const void *)arena_copy(arena, slice_of(s.v, (size_t)s.n * REPLICAS.size)).p, s.n};
}

bool health_is_unverified(const struct broker_health *a, const struct record_partition *p, int32_t broker)
{
    const struct broker_report *b = a ? find_broker(a, broker) : NULL;

    return b && (b->unverified.n == UNVERIFIED_REPLICAS_MAX || find_replica(b->unverified, p));
}

/* The directory of a new replica isn't known yet. Its broker chooses a writable one if it has any. */
static bool is_unwritable(const struct broker_health *a, const struct broker_report *b, struct uuid dir)
{
    if (directory_is_reserved(&dir) || b->state == REPORT_OVERDUE)
        return !health_has_writable_dir(a, b->id);
    return set_find(b->unwritable, &DIRS, &dir) != NULL;
}

static bool is_cut_off(const struct broker_health *a, const struct broker_report *b, struct ids replicas)
{
    for (int i = 0; b->n_accepted > 0 && i < replicas.n; i++)
        if (health_has_cut(a, replicas.v[i], b->id) &&
            find_broker(a, replicas.v[i])->n_accepted < b->n_accepted)
            return true;
    return false;
}

enum replica_health health_of_replica(const struct broker_health *a, const struct record_partition *p,
                                      int32_t broker, struct uuid dir)
{
    const struct broker_report *b = find_report(a, broker);
    const struct listed_replica *damage;

    if (!b)
        return HEALTH_GOOD;
    damage = find_replica(b->damaged, p);
    if (is_unwritable(a, b, dir) || (damage && damage->health == HEALTH_UNWRITABLE))
        return HEALTH_UNWRITABLE;
    if (is_cut_off(a, b, p->replicas))
        return HEALTH_CUT_OFF;
    return damage ? damage->health : HEALTH_GOOD;
}

/* ---- start and end ---- */

struct broker_health *health_new(struct heap *h)
{
    struct broker_health *a = heap_alloc(h, sizeof(*a));

    a->heap = h;
    return a;
}

void health_clear(struct broker_health *a)
{
    while (a->brokers.n > 0)
        remove_broker(a, a->brokers.n - 1);
    a->any = a->has_waiting_cut = a->are_most_accused = false;
}

void health_drop(struct broker_health *a)
{
    health_clear(a);
    vector_drop(a->heap, &a->brokers);
    heap_free(a->heap, a);
}
