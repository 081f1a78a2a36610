/* Assigns the replicas of new partitions to brokers, so that the load is even and the replicas of a partition
 * are in as many racks as possible.
 *
 *  1. The racks form a ring. Each partition begins one rack further than the partition before.
 *  2. The leader is placed in that rack, or in the next one that has an active broker. The other replicas are
 *     placed in the racks after it, one in each.
 *  3. Within a rack, the leader goes to the broker with the fewest leaders, and a follower to the broker with
 *     the fewest replicas. Only replicas that were assigned in this request count.
 *  4. After as many partitions as there are active brokers, racks and brokers are shuffled. So a broker
 *     doesn't share all its partitions with the same other brokers.
 *  5. A broker whose log directories are all full or hang counts as fenced, unless no other broker is better.
 *  6. A broker that is fenced or shuts down gets followers, after the active ones of its rack. So a rolling
 *     restart never makes a creation fail. A rack without an active broker is left out if there are enough
 *     others.
 *  7. A broker from which an operator has taken all leaderships comes last among a partition's replicas,
 *     while its hold lasts (holds.h). */
#include "base/check.h"
#include "metadata/balancing.h"
#include "metadata/decide/change.h"
#include "metadata/election/witnesses.h"
#include "metadata/holds.h"
#include "proto/order.h"
#include <stdlib.h>

struct broker_load {
    int32_t broker;
    int leads;
    int holds;
    int last; /* the partition that was last put there */
};

struct ring {
    struct broker_load *brokers;
    int n;
};

struct rack {
    struct slice name;
    struct ring up;
    struct ring down;
};

struct placer {
    struct ctl_out *out;
    struct rack *racks;
    int n_racks;
    int n_up;
    int n_all;
    int replicas;
    int placed;          /* partitions */
    int offset;          /* the rack that the next one begins with */
    struct ids relieved; /* rule 7 */
};

/* Negative: broker a is preferred. A leader goes to the broker with the fewest leaders, a follower to the
 * broker with the fewest replicas. On a tie, a follower goes to the broker with more leaders, which keeps the
 * other one free for a leader. */
static int compare_load(const struct broker_load *a, const struct broker_load *b, bool leads)
{
    if (leads)
        return a->leads != b->leads ? a->leads - b->leads : a->holds - b->holds;
    return a->holds != b->holds ? a->holds - b->holds : b->leads - a->leads;
}

/* Takes the best broker that has no replica of this partition yet; -1: none. */
static int32_t take_least_loaded_broker(struct ring *r, int partition, bool leads)
{
    struct broker_load *best = NULL;

    for (int i = 0; i < r->n; i++) {
        struct broker_load *p = &r->brokers[i];

        if (p->last != partition && (!best || compare_load(p, best, leads) < 0))
            best = p;
    }
    if (!best)
        return -1;
    best->leads += leads;
    best->holds++;
    best->last = partition;
    return best->broker;
}

static void shuffle(struct ctl_out *o, void *v, int n, size_t size)
{
    uint8_t *p = v, tmp[sizeof(struct rack)];

    for (int i = n - 1; i > 0; i--) {
        int j = (int)(ctl_random(o) % (uint64_t)(i + 1));

        memcpy(tmp, p + (size_t)i * size, size);
        memcpy(p + (size_t)i * size, p + (size_t)j * size, size);
        memcpy(p + (size_t)j * size, tmp, size);
    }
}

static void placer_shuffle(struct placer *p)
{
    for (int i = 0; i < p->n_racks; i++) {
        struct rack *r = &p->racks[i];

        shuffle(p->out, r->up.brokers, r->up.n, sizeof(*r->up.brokers));
        shuffle(p->out, r->down.brokers, r->down.n, sizeof(*r->down.brokers));
    }
    shuffle(p->out, p->racks, p->n_racks, sizeof(struct rack));
    p->offset = 0;
}

static struct rack *find_or_add_rack(struct placer *p, struct slice name, uint32_t capacity)
{
    struct rack *r;

    for (int i = 0; i < p->n_racks; i++)
        if (slice_eq(p->racks[i].name, name) && !p->racks[i].name.p == !name.p)
            return &p->racks[i];
    r = &p->racks[p->n_racks++];
    r->name = name;
    r->up.brokers = arena_array(p->out->work, *r->up.brokers, capacity);
    r->down.brokers = arena_array(p->out->work, *r->down.brokers, capacity);
    return r;
}

/* No new replica goes to directories that are cordoned. */
static bool all_cordoned(const struct image_broker *b)
{
    int n = 0;

    each_value (dir, b->reg.dirs)
        for (int j = 0; j < b->reg.cordoned.n; j++)
            n += uuid_eq(dir, b->reg.cordoned.v[j]);
    return n > 0 && n >= b->reg.dirs.n;
}

bool broker_takes_replicas(const struct image *tip, const struct image_broker *b)
{
    return !all_cordoned(b) && !broker_is_leaving(tip, b->reg.id);
}

static bool is_active(const struct image_broker *b)
{
    return !b->reg.fenced && !b->reg.in_controlled_shutdown;
}

static bool has_writable_broker(const struct image *tip, const struct broker_health *a)
{
    struct image_brokers w = image_brokers_all(tip);
    const struct image_broker *b;

    while ((b = image_brokers_next(&w)))
        if (broker_takes_replicas(tip, b) && is_active(b) && health_has_writable_dir(a, b->reg.id))
            return true;
    return false;
}

/* Rule 6. Otherwise a partition could begin below min.insync.replicas, although it would be in no more
 * racks. */
static void leave_out_inactive_racks(struct placer *p)
{
    int active = 0;

    for (int i = 0; i < p->n_racks; i++)
        active += p->racks[i].up.n > 0;
    for (int i = p->n_racks - 1; i >= 0 && active >= p->replicas; i--)
        if (p->racks[i].up.n == 0)
            p->racks[i] = p->racks[--p->n_racks];
}

/* A partition with one replica doesn't count, because nobody else could lead it. */
static bool is_a_preferred_leader(const struct image *tip, int32_t broker)
{
    struct image_topics topics = image_topics_from(tip, SLICE_NULL);

    for (const struct image_topic *t; (t = image_topics_next(&topics));) {
        struct image_partitions partitions = image_partitions_from(t, 0);

        for (const struct image_partition *p; (p = image_partitions_next(&partitions));)
            if (p->n_replicas > 1 && partition_replicas(p).v[0] == broker)
                return true;
    }
    return false;
}

/* Rule 7. A hold alone isn't enough: the reassignment of one small topic may hold most brokers, and the rest
 * would lead every new partition. */
static struct ids list_relieved_brokers(const struct image *tip, struct ctl_out *o)
{
    const struct ids held = holds_list_brokers(o->work, holds_begin(tip, o).holds);
    VECTOR(int32_t) relieved = {0};

    for (int i = 0; i < held.n; i++)
        if (!is_a_preferred_leader(tip, held.v[i]))
            *vector_add(o->work, &relieved) = held.v[i];
    return (struct ids){relieved.v, relieved.n};
}

struct api_error placer_new(const struct image *tip, struct ctl_out *o, int replicas, struct placer **out)
{
    struct placer *p = *out = arena_alloc(o->work, sizeof(*p));
    struct image_brokers w = image_brokers_all(tip);
    const struct broker_health *health = has_writable_broker(tip, o->rules->health) ? o->rules->health : NULL;
    const bool has_leaving = image_config(tip, CONFIG_BROKER, SLICE(""), SETTING_BALANCER_LEAVING).len > 0;
    const char *hint = has_leaving ? " Those in " SETTING_BALANCER_LEAVING " don't count." : "";
    const struct image_broker *b;

    p->out = o;
    p->replicas = replicas;
    p->relieved = list_relieved_brokers(tip, o);
    p->racks = arena_array(o->work, *p->racks, tip->brokers.count + 1);
    while ((b = image_brokers_next(&w))) {
        const bool can_lead = is_active(b) && health_has_writable_dir(health, b->reg.id);
        struct rack *r;
        struct ring *ring;

        if (!broker_takes_replicas(tip, b))
            continue;
        r = find_or_add_rack(p, b->reg.rack, tip->brokers.count);
        ring = can_lead ? &r->up : &r->down;
        ring->brokers[ring->n++] = (struct broker_load){.broker = b->reg.id, .last = -1};
        p->n_up += can_lead;
        p->n_all++;
    }
    if (replicas <= 0)
        return api_error(o, E_INVALID_REPLICATION_FACTOR,
                         "Invalid replication factor %d: the replication factor must be positive.", replicas);
    if (p->n_up == 0)
        return api_error(o, E_INVALID_REPLICATION_FACTOR,
                         "All brokers are currently fenced, or have all their log directories cordoned.%s",
                         hint);
    if (p->n_all < replicas)
        return api_error(
            o, E_INVALID_REPLICATION_FACTOR,
            "The target replication factor of %d cannot be reached because only %d broker(s) are "
            "registered or some brokers have all their log directories cordoned.%s",
            replicas, p->n_all, hint);
    leave_out_inactive_racks(p);
    placer_shuffle(p);
    return API_OK;
}

static bool is_up(const struct placer *p, int32_t broker)
{
    for (const struct rack *r = p->racks; r < p->racks + p->n_racks; r++)
        for (int i = 0; i < r->up.n; i++)
            if (r->up.brokers[i].broker == broker)
                return true;
    return false;
}

/* Rule 7. The other brokers that are up move to the front, so the first replica is still one that can
 * lead. */
static void put_relieved_brokers_last(const struct placer *p, int32_t *replicas)
{
    for (int i = 0, front = 0; p->relieved.n > 0 && i < p->replicas; i++) {
        const int32_t broker = replicas[i];

        if (ids_has(p->relieved, broker) || !is_up(p, broker))
            continue;
        memmove(&replicas[front + 1], &replicas[front], (size_t)(i - front) * sizeof(*replicas));
        replicas[front++] = broker;
    }
}

void placer_next(struct placer *p, int32_t *replicas)
{
    int first, at;

    if (p->placed > 0 && p->placed % p->n_up == 0 && p->n_up > 1)
        placer_shuffle(p);
    at = first = p->offset = p->offset % p->n_racks;
    while ((replicas[0] = take_least_loaded_broker(&p->racks[first].up, p->placed, true)) < 0)
        first = (first + 1) % p->n_racks;
    for (int i = 1; i < p->replicas; i++) {
        int broker = -1;

        for (; broker < 0; at = (at + 1) % p->n_racks) {
            struct rack *r = &p->racks[at];

            if (at == first) { /* the leader is in this rack: skip it once */
                first = -1;
                continue;
            }
            broker = take_least_loaded_broker(&r->up, p->placed, false);
            if (broker < 0)
                broker = take_least_loaded_broker(&r->down, p->placed, false);
        }
        replicas[i] = broker;
    }
    put_relieved_brokers_last(p, replicas);
    p->placed++;
    p->offset++;
}

static void copy_ring_to_arena(struct ring *r, struct arena *a)
{
    struct broker_load *to = arena_array(a, struct broker_load, r->n + 1);

    if (r->n)
        memcpy(to, r->brokers, (size_t)r->n * sizeof(*to));
    r->brokers = to;
}

struct placer *placer_copy(const struct placer *p, struct arena *a)
{
    struct placer *k = arena_alloc(a, sizeof(*k));

    *k = *p;
    k->relieved = ids_copy(a, p->relieved);
    k->racks = arena_array(a, *k->racks, p->n_racks);
    memcpy(k->racks, p->racks, (size_t)p->n_racks * sizeof(*k->racks));
    for (int i = 0; i < k->n_racks; i++) {
        k->racks[i].name = SLICE_NULL; /* was lent by the first step's tip, and isn't needed any more */
        copy_ring_to_arena(&k->racks[i].up, a);
        copy_ring_to_arena(&k->racks[i].down, a);
    }
    return k;
}

bool broker_is_active(const struct image *tip, int32_t id)
{
    const struct image_broker *b = image_broker(tip, id);

    return b && is_active(b);
}

/* The healthiest replicas on active brokers. If min.insync.replicas needs others too, they join with their
 * first fetch. */
static struct ids initial_isr(const struct image *tip, struct ctl_out *o, const struct record_partition *p)
{
    int32_t *isr = arena_array(o->work, int32_t, p->replicas.n);
    enum replica_health best = HEALTH_UNWRITABLE;
    int n = 0;

    for (int i = 0; i < p->replicas.n; i++) {
        enum replica_health health = health_of_replica(o->rules->health, p, p->replicas.v[i], p->dirs.v[i]);

        if (!broker_is_active(tip, p->replicas.v[i]) || health > best)
            continue;
        if (health < best)
            n = 0;
        best = health;
        isr[n++] = p->replicas.v[i];
    }
    return (struct ids){isr, n};
}

/* Writes the record of a new partition. Returns false if none of its replicas is on an active broker. */
bool partition_emit(const struct image *tip, struct ctl_out *o, struct uuid topic, int32_t index,
                    struct ids replicas, struct slice owner, bool glued)
{
    struct uuid *dirs = arena_array(o->work, struct uuid, replicas.n);
    struct record_partition p = {
        .topic = topic, .index = index, .replicas = replicas, .dirs = {dirs, replicas.n}, .owner = owner};

    for (int i = 0; i < replicas.n; i++)
        dirs[i] = directory_for_new_replica(tip, replicas.v[i]);
    p.isr = initial_isr(tip, o, &p);
    if (p.isr.n == 0)
        return false;
    p.leader = p.isr.v[0];
    if (p.isr.n == 1 && witnesses_are_kept(tip, replicas))
        p.last_elr = witnesses_as_last_elr(o->work, replicas, &p, &p);
    ctl_emit(o, RECORD_PARTITION, glued)->partition = p;
    return true;
}

struct api_error check_manual_assignment(const struct image *tip, struct ctl_out *o, struct ids replicas,
                                         struct ids current, int factor)
{
    int32_t *v;

    if (replicas.n <= 0)
        return api_error(o, E_INVALID_REPLICA_ASSIGNMENT,
                         "The manual partition assignment includes an empty replica list.");
    v = arena_array(o->work, *v, replicas.n);
    memcpy(v, replicas.v, (size_t)replicas.n * sizeof(*v));
    qsort(v, (size_t)replicas.n, sizeof(*v), compare_int32s);
    for (int i = 0; i < replicas.n; i++) {
        if (!image_broker(tip, v[i]))
            return api_error(
                o, E_INVALID_REPLICA_ASSIGNMENT,
                "The manual partition assignment includes broker %d, but no such broker is registered.",
                v[i]);
        if (all_cordoned(image_broker(tip, v[i])) && !ids_has(current, v[i]))
            return api_error(o, E_INVALID_REPLICA_ASSIGNMENT,
                             "Broker %d takes no new replicas, because all its log directories are cordoned.",
                             v[i]);
        if (!ids_has(current, v[i]) && broker_is_leaving(tip, v[i]))
            return api_error(
                o, E_INVALID_REPLICA_ASSIGNMENT,
                "Broker %d takes no new replicas, because it is in " SETTING_BALANCER_LEAVING ".", v[i]);
        if (i > 0 && v[i] == v[i - 1])
            return api_error(o, E_INVALID_REPLICA_ASSIGNMENT,
                             "The manual partition assignment includes the broker %d more than once.", v[i]);
    }
    if (factor >= 0 && replicas.n != factor)
        return api_error(
            o, E_INVALID_REPLICA_ASSIGNMENT,
            "The manual partition assignment includes a partition with %d replica(s), but this is not "
            "consistent with previous partitions, which have %d replica(s).",
            replicas.n, factor);
    return API_OK;
}
