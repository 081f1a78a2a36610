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
#include "metadata/kinds/partition_sets.h"
#include "proto/order.h"
#include <stdlib.h>

/* What one broker has got so far from this placer. */
struct broker_load {
    int32_t broker;
    int leaders;
    int replicas;       /* including those that lead */
    int last_partition; /* the value of placer.placed when the broker got its last replica */
};

struct broker_set {
    struct broker_load *brokers;
    int n;
};

struct rack {
    struct slice name;      /* null for the brokers that have no rack */
    struct broker_set up;   /* the brokers that can lead */
    struct broker_set down; /* the brokers that get only followers (rules 5 and 6) */
};

struct placer {
    struct ctl_out *out;
    struct rack *racks;
    int n_racks;
    int n_up;            /* the brokers that can lead */
    int n_all;           /* the brokers that take replicas */
    int replicas;        /* of each partition */
    int placed;          /* the number of partitions so far */
    int next_rack;       /* the rack with which the next partition begins */
    struct ids relieved; /* the brokers from which an operator has taken all leaderships (rule 7) */
};

/* Returns true if broker `a` is to get the next replica rather than broker `b`. A leader goes to the broker
 * with the fewest leaders, and a follower to the broker with the fewest replicas. On a tie, a follower goes
 * to the broker with more leaders, which keeps the other broker free for a leader. */
static bool is_less_loaded(const struct broker_load *a, const struct broker_load *b, bool leads)
{
    if (leads && a->leaders != b->leaders)
        return a->leaders < b->leaders;
    if (a->replicas != b->replicas)
        return a->replicas < b->replicas;
    return a->leaders > b->leaders;
}

/* Gives a replica of the partition to the least loaded broker of the set that has none yet, and returns that
 * broker's id. Returns -1 if there is no such broker. */
static int32_t take_least_loaded_broker(struct broker_set *set, int partition, bool leads)
{
    struct broker_load *best = NULL;

    for (int i = 0; i < set->n; i++) {
        struct broker_load *load = &set->brokers[i];

        if (load->last_partition == partition)
            continue;
        if (!best || is_less_loaded(load, best, leads))
            best = load;
    }
    if (!best)
        return -1;
    best->leaders += leads;
    best->replicas++;
    best->last_partition = partition;
    return best->broker;
}

/* Puts the `n` elements of `v` into a random order. The elements are racks, or something smaller. */
static void shuffle(struct ctl_out *o, void *v, int n, size_t size)
{
    uint8_t *p = v;
    uint8_t tmp[sizeof(struct rack)];

    ASSERT(size <= sizeof(tmp));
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
    p->next_rack = 0;
}

/* Returns the rack with this name. A new rack gets room for `capacity` brokers. */
static struct rack *find_or_add_rack(struct placer *p, struct slice name, uint32_t capacity)
{
    for (int i = 0; i < p->n_racks; i++) {
        const struct slice known = p->racks[i].name;

        if (slice_eq(known, name) && (known.p == NULL) == (name.p == NULL)) /* no rack isn't the rack "" */
            return &p->racks[i];
    }
    struct rack *r = &p->racks[p->n_racks++];

    r->name = name;
    r->up.brokers = arena_array(p->out->work, *r->up.brokers, capacity);
    r->down.brokers = arena_array(p->out->work, *r->down.brokers, capacity);
    return r;
}

/* Returns true if all of the broker's log directories are cordoned, so that no new replica may go there. */
static bool all_cordoned(const struct image_broker *b)
{
    int n = 0;

    each_value (dir, b->reg.dirs)
        each_value (cordoned, b->reg.cordoned)
            n += uuid_eq(dir, cordoned);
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

/* Returns true if some broker that could lead a new partition has a log directory that is neither full nor
 * hangs. */
static bool has_writable_broker(const struct image *tip, const struct broker_health *health)
{
    struct image_brokers w = image_brokers_all(tip);
    const struct image_broker *b;

    while ((b = image_brokers_next(&w)))
        if (broker_takes_replicas(tip, b) && is_active(b) && health_has_writable_dir(health, b->reg.id))
            return true;
    return false;
}

/* Removes the racks without an active broker, if the other racks suffice for one replica in each (rule 6).
 * Otherwise a partition could begin below min.insync.replicas, although it would be in no more racks. */
static void leave_out_inactive_racks(struct placer *p)
{
    int active = 0;

    for (int i = 0; i < p->n_racks; i++)
        active += p->racks[i].up.n > 0;
    for (int i = p->n_racks - 1; i >= 0 && active >= p->replicas; i--)
        if (p->racks[i].up.n == 0)
            p->racks[i] = p->racks[--p->n_racks];
}

/* Returns true if the broker is the first replica of some partition. A partition with one replica doesn't
 * count, because no other broker could lead it. */
static bool is_a_preferred_leader(const struct image *tip, int32_t broker)
{
    struct set_partitions own = set_partitions_all(tip, broker);

    for (const struct image_partition *p; (p = set_partitions_next(&own));)
        if (p->n_replicas > 1 && partition_replicas(p).v[0] == broker)
            return true;
    return false;
}

/* Returns the brokers that are held and are no partition's preferred leader (rule 7). A hold alone isn't
 * enough: the reassignment of one small topic may hold most brokers, and the remaining brokers would then
 * lead every new partition. */
static struct ids list_relieved_brokers(const struct image *tip, struct ctl_out *o)
{
    const struct ids held = holds_list_brokers(o->work, holds_begin(tip, o).holds);
    VECTOR(int32_t) relieved = {0};

    each_value (id, held)
        if (!is_a_preferred_leader(tip, id))
            *vector_add(o->work, &relieved) = id;
    return (struct ids){relieved.v, relieved.n};
}

/* Sorts the brokers that take new replicas into their racks. */
static void fill_racks(struct placer *p, const struct image *tip)
{
    const struct broker_health *health = p->out->rules->health;
    struct image_brokers brokers = image_brokers_all(tip);

    if (!has_writable_broker(tip, health)) /* no broker is better, so the disks are ignored (rule 5) */
        health = NULL;
    p->racks = arena_array(p->out->work, *p->racks, tip->brokers.count + 1);
    for (const struct image_broker *b; (b = image_brokers_next(&brokers));) {
        if (!broker_takes_replicas(tip, b))
            continue;
        const bool can_lead = is_active(b) && health_has_writable_dir(health, b->reg.id);
        struct rack *rack = find_or_add_rack(p, b->reg.rack, tip->brokers.count);
        struct broker_set *set = can_lead ? &rack->up : &rack->down;

        set->brokers[set->n++] = (struct broker_load){.broker = b->reg.id, .last_partition = -1};
        p->n_up += can_lead;
        p->n_all++;
    }
}

struct api_error placer_new(const struct image *tip, struct ctl_out *o, int replicas, struct placer **out)
{
    struct placer *p = *out = arena_alloc(o->work, sizeof(*p));
    const bool has_leaving = image_config(tip, CONFIG_BROKER, SLICE(""), SETTING_BALANCER_LEAVING).len > 0;
    const char *hint = has_leaving ? " Those in " SETTING_BALANCER_LEAVING " don't count." : "";

    p->out = o;
    p->replicas = replicas;
    p->relieved = list_relieved_brokers(tip, o);
    fill_racks(p, tip);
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

/* Reorders a partition's replicas so that the relieved brokers don't come first (rule 7). The other brokers
 * that can lead move to the front, in their order, so the first replica is still one that can lead. */
static void put_relieved_brokers_last(const struct placer *p, int32_t *replicas)
{
    int front = 0;

    if (p->relieved.n == 0)
        return;
    for (int i = 0; i < p->replicas; i++) {
        const int32_t broker = replicas[i];

        if (ids_has(p->relieved, broker) || !is_up(p, broker))
            continue;
        memmove(&replicas[front + 1], &replicas[front], (size_t)(i - front) * sizeof(*replicas));
        replicas[front++] = broker;
    }
}

/* Chooses the next partition's followers, replicas[1] and on. Goes around the ring of racks as often as
 * needed, and takes one broker from each rack that has one left. The loop ends, because placer_new() has
 * checked that there are enough brokers. */
static void place_followers(struct placer *p, int leader_rack, int32_t *replicas)
{
    bool has_skipped_leader = false;
    int n = 1;

    for (int at = p->next_rack; n < p->replicas; at = (at + 1) % p->n_racks) {
        struct rack *rack = &p->racks[at];

        if (at == leader_rack && !has_skipped_leader) { /* this rack has got its first replica already */
            has_skipped_leader = true;
            continue;
        }
        int32_t broker = take_least_loaded_broker(&rack->up, p->placed, false);

        if (broker < 0)
            broker = take_least_loaded_broker(&rack->down, p->placed, false);
        if (broker >= 0)
            replicas[n++] = broker;
    }
}

void placer_next(struct placer *p, int32_t *replicas)
{
    ASSERT(p->n_up > 0 && p->n_all >= p->replicas);               /* placer_new() has succeeded */
    if (p->placed > 0 && p->placed % p->n_up == 0 && p->n_up > 1) /* rule 4 */
        placer_shuffle(p);
    p->next_rack %= p->n_racks;

    /* The leader goes to the first rack that has a broker which can lead (rule 2). */
    int leader_rack = p->next_rack;

    while (p->racks[leader_rack].up.n == 0)
        leader_rack = (leader_rack + 1) % p->n_racks;
    replicas[0] = take_least_loaded_broker(&p->racks[leader_rack].up, p->placed, true);
    place_followers(p, leader_rack, replicas);
    put_relieved_brokers_last(p, replicas);
    p->placed++;
    p->next_rack++;
}

static void copy_set_to_arena(struct broker_set *set, struct arena *a)
{
    struct broker_load *to = arena_array(a, struct broker_load, set->n + 1);

    if (set->n)
        memcpy(to, set->brokers, (size_t)set->n * sizeof(*to));
    set->brokers = to;
}

struct placer *placer_copy(const struct placer *p, struct arena *a)
{
    struct placer *copy = arena_alloc(a, sizeof(*copy));

    *copy = *p;
    copy->relieved = ids_copy(a, p->relieved);
    copy->racks = arena_array(a, *copy->racks, p->n_racks);
    memcpy(copy->racks, p->racks, (size_t)p->n_racks * sizeof(*copy->racks));
    for (int i = 0; i < copy->n_racks; i++) {
        /* The name points into the first step's tip, and is no longer needed. */
        copy->racks[i].name = SLICE_NULL;
        copy_set_to_arena(&copy->racks[i].up, a);
        copy_set_to_arena(&copy->racks[i].down, a);
    }
    return copy;
}

bool broker_is_active(const struct image *tip, int32_t id)
{
    const struct image_broker *b = image_broker(tip, id);

    return b && is_active(b);
}

/* Returns the ISR of a new partition: the healthiest of the replicas on active brokers. If
 * min.insync.replicas needs less healthy replicas too, those join with their first fetch. */
static struct ids initial_isr(const struct image *tip, struct ctl_out *o, const struct record_partition *p)
{
    int32_t *isr = arena_array(o->work, int32_t, p->replicas.n);
    enum replica_health best = HEALTH_UNWRITABLE;
    int n = 0;

    for (int i = 0; i < p->replicas.n; i++) {
        enum replica_health health = health_of_replica(o->rules->health, p, p->replicas.v[i], p->dirs.v[i]);

        if (!broker_is_active(tip, p->replicas.v[i]) || health > best)
            continue;
        if (health < best) /* the replicas so far are worse than this one */
            n = 0;
        best = health;
        isr[n++] = p->replicas.v[i];
    }
    return (struct ids){isr, n};
}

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
    /* If the ISR is only the leader, all replicas are witnesses, because none has missed a record yet (rule 1
     * of election/witnesses.h). */
    if (p.isr.n == 1 && witnesses_are_kept(tip, replicas))
        p.last_elr = witnesses_as_last_elr(o->work, replicas, &p, &p);
    ctl_emit(o, RECORD_PARTITION, glued)->partition = p;
    return true;
}

struct api_error check_manual_assignment(const struct image *tip, struct ctl_out *o, struct ids replicas,
                                         struct ids current, int factor)
{
    if (replicas.n <= 0)
        return api_error(o, E_INVALID_REPLICA_ASSIGNMENT,
                         "The manual partition assignment includes an empty replica list.");
    /* In a sorted copy, a broker that is named twice follows itself. */
    int32_t *sorted = arena_array(o->work, int32_t, replicas.n);

    memcpy(sorted, replicas.v, (size_t)replicas.n * sizeof(*sorted));
    qsort(sorted, (size_t)replicas.n, sizeof(*sorted), compare_int32s);
    for (int i = 0; i < replicas.n; i++) {
        const int32_t id = sorted[i];
        const struct image_broker *b = image_broker(tip, id);
        const bool is_new = !ids_has(current, id);

        if (!b)
            return api_error(
                o, E_INVALID_REPLICA_ASSIGNMENT,
                "The manual partition assignment includes broker %d, but no such broker is registered.", id);
        if (is_new && all_cordoned(b))
            return api_error(o, E_INVALID_REPLICA_ASSIGNMENT,
                             "Broker %d takes no new replicas, because all its log directories are cordoned.",
                             id);
        if (is_new && broker_is_leaving(tip, id))
            return api_error(
                o, E_INVALID_REPLICA_ASSIGNMENT,
                "Broker %d takes no new replicas, because it is in " SETTING_BALANCER_LEAVING ".", id);
        if (i > 0 && id == sorted[i - 1])
            return api_error(o, E_INVALID_REPLICA_ASSIGNMENT,
                             "The manual partition assignment includes the broker %d more than once.", id);
    }
    if (factor >= 0 && replicas.n != factor)
        return api_error(
            o, E_INVALID_REPLICA_ASSIGNMENT,
            "The manual partition assignment includes a partition with %d replica(s), but this is not "
            "consistent with previous partitions, which have %d replica(s).",
            replicas.n, factor);
    return API_OK;
}
