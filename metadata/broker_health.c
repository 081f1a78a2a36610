#include "metadata/broker_health.h"
#include "metadata/decide/decide.h"
#include "proto/order.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/wire.h"
#include <stdlib.h>

enum { CUTS_MAX = 1000 }; /* in one heartbeat */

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
    int n_dirs;             /* as registered */
    int n_cuts;             /* that it takes part in, at either end */
    struct set unwritable;  /* struct uuid */
    struct set damaged;     /* struct listed_replica */
    struct set unverified;  /* struct listed_replica */
    struct set unreachable; /* int32_t */
};

struct broker_health {
    struct heap *heap;
    VECTOR(struct broker_report) brokers; /* those of the image, by id */
    bool any;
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
    n = n < max ? n : max;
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
    vector_remove(&a->brokers, at, 1);
}

static bool cut_counts(const struct broker_report *from, const struct broker_report *to)
{
    return from && to && from != to && from->active && to->active;
}

/* Computes `any`, and each broker's n_cuts. */
static void sum_up(struct broker_health *a)
{
    a->any = false;
    for (int i = 0; i < a->brokers.n; i++)
        a->brokers.v[i].n_cuts = 0;
    for (int i = 0; i < a->brokers.n; i++) {
        struct broker_report *from = &a->brokers.v[i];
        const int32_t *leaders = from->unreachable.v;

        for (int j = 0; j < from->unreachable.n; j++) {
            struct broker_report *to = find_broker(a, leaders[j]);

            if (cut_counts(from, to)) {
                from->n_cuts++;
                to->n_cuts++;
            }
        }
        a->any |= from->unwritable.n > 0 || from->damaged.n > 0 || from->n_cuts > 0;
        a->any |= from->active && from->state == REPORT_OVERDUE;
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

/* A busy leader's silence is no new cut. An older cut stays, because giving way may be what has made the leader busy. */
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

enum health_news health_note(struct broker_health *a, const struct BrokerHeartbeatRequest *beat)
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
    return news;
}

void health_set_overdue(struct broker_health *a)
{
    for (int i = 0; i < a->brokers.n; i++)
        if (a->brokers.v[i].state == REPORT_AWAITED)
            a->brokers.v[i].state = REPORT_OVERDUE;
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

    return from && set_find(from->unreachable, &IDS, &leader) && cut_counts(from, find_broker(a, leader));
}

int health_count_cuts(const struct broker_health *a, int32_t broker)
{
    const struct broker_report *b = find_report(a, broker);

    return b ? b->n_cuts : 0;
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
    for (int i = 0; b->n_cuts > 0 && i < replicas.n; i++)
        if (health_has_cut(a, replicas.v[i], b->id) && health_count_cuts(a, replicas.v[i]) < b->n_cuts)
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
    a->any = false;
}

void health_drop(struct broker_health *a)
{
    health_clear(a);
    vector_drop(a->heap, &a->brokers);
    heap_free(a->heap, a);
}
