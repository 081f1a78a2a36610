#include "base/check.h"
#include "base/containers/deadlines.h"
#include "broker/services/group/assignor.h"

/* Balances a group and moves few partitions:
 *  1. Members keep the partitions that they have.
 *  2. Each free partition goes to the subscribed member with the fewest.
 *  3. Partitions move one by one from members with many to members with few, until no move makes the group
 *     more even. */

enum { NOBODY = -1 };
/* Total budget for the searches of move_along_chain(). They only matter for members that can't take each
 * other's partitions directly. */
enum { CHAIN_STEPS_MAX = 3000000 };

/* A topic, and the state of the search for its least loaded subscriber. A member's "load" is its number of
 * partitions. */
struct topic {
    int32_t first;        /* its partitions are shares[first …] */
    int32_t *subscribers; /* as indices in assignor_task.members */
    int32_t subscribers_n;
    int32_t at;      /* index in `subscribers` of the last least loaded member */
    int32_t low;     /* that member's load at the time */
    uint32_t looked; /* equals work.look if all subscribers were scanned since the last move */
};

/* One partition of one topic, and the member that has it so far. */
struct share {
    int32_t topic;
    int32_t owner;
    int32_t prev, next; /* in the circular list of its owner's partitions */
};

/* The state of one run of the assignor. Members, topics and partitions are known by their indices. */
struct work {
    struct assignor_task *t;
    struct topic *topics;
    struct share *shares;
    int32_t shares_n;
    int32_t *load; /* number of partitions of each member */
    int32_t *head; /* for each member, one of its partitions, if it has any */
    int32_t *by;   /* for move_along_chain(): two entries for each member */
    /* The members that may still give a partition away, as a priority queue with the most loaded member
     * first. */
    struct deadlines givers;
    struct deadline *giver_entries; /* each member's entry in `givers` */
    int64_t chain_steps;
    uint32_t look; /* the number of the current search; incrementing it invalidates each topic.looked */
};

static void work_init(struct work *w, struct assignor_task *t)
{
    *w = (struct work){.t = t, .topics = arena_array(t->arena, w->topics[0], t->topics_n)};
    for (int32_t i = 0; i < t->topics_n; i++) {
        w->topics[i].first = w->shares_n;
        w->topics[i].subscribers = arena_array(t->arena, int32_t, t->topics[i].subscribers);
        w->shares_n += t->topics[i].partitions;
    }
    w->shares = arena_array(t->arena, w->shares[0], w->shares_n);
    for (int32_t i = 0; i < t->topics_n; i++)
        for (int32_t p = 0; p < t->topics[i].partitions; p++)
            w->shares[w->topics[i].first + p] = (struct share){.topic = i, .owner = NOBODY};
    w->load = arena_array(t->arena, int32_t, t->members_n);
    w->head = arena_array(t->arena, int32_t, t->members_n);
    w->by = arena_alloc(t->arena, 2 * (size_t)t->members_n * sizeof(int32_t));
    w->giver_entries = arena_array(t->arena, w->giver_entries[0], t->members_n);
    for (int32_t m = 0; m < t->members_n; m++) {
        for (int32_t i = 0; i < t->members[m].topics_n; i++) {
            struct topic *topic = &w->topics[t->members[m].topics[i]];
            topic->subscribers[topic->subscribers_n++] = m;
        }
    }
}

/* Makes member `m` the owner of a partition, and puts the partition at the head of m's circular list. */
static void give_partition(struct work *w, int32_t m, int32_t share)
{
    struct share *s = &w->shares[share];

    s->owner = m;
    s->next = w->load[m] > 0 ? w->head[m] : share;
    s->prev = w->load[m] > 0 ? w->shares[s->next].prev : share;
    w->shares[s->prev].next = w->shares[s->next].prev = share;
    w->head[m] = share;
    w->load[m]++;
}

/* Gives member `m` its previous partitions, if they still exist, it still subscribes to their topics, and no
 * other member has taken them. Its assignment and its topics are both sorted by topic id, so they are read
 * side by side. */
static void keep_previous_partitions(struct work *w, int32_t m)
{
    const struct assignor_member *member = &w->t->members[m];
    int32_t i = 0;

    each (had, member->before) {
        int c = 1;
        for (; i < member->topics_n; i++) {
            c = memcmp(w->t->topics[member->topics[i]].id.b, had->topic_id.b, sizeof(had->topic_id.b));
            if (c >= 0)
                break;
        }
        if (i == member->topics_n)
            return;
        if (c == 0 && had->partition < w->t->topics[member->topics[i]].partitions) {
            int32_t share = w->topics[member->topics[i]].first + had->partition;
            if (w->shares[share].owner == NOBODY)
                give_partition(w, m, share);
        }
    }
}

/* Finds a subscriber that has no more partitions than the last result had, or else the least loaded one. The
 * search resumes where the last one ended, so one scan gives a partition to each of the least loaded
 * subscribers. */
static int32_t least_loaded_subscriber(struct work *w, struct topic *topic)
{
    int32_t least = 0;

    if (topic->looked == w->look)
        return topic->subscribers[topic->at];
    for (; topic->at < topic->subscribers_n; topic->at++)
        if (w->load[topic->subscribers[topic->at]] <= topic->low)
            return topic->subscribers[topic->at];
    for (int32_t i = 1; i < topic->subscribers_n; i++)
        if (w->load[topic->subscribers[i]] < w->load[topic->subscribers[least]])
            least = i;
    topic->looked = w->look;
    topic->at = least;
    topic->low = w->load[topic->subscribers[least]];
    return topic->subscribers[least];
}

/* Adds member `m` to the givers, or updates its place. The queue returns the smallest key first, so the key
 * is the negated load, with the member's index to break ties. */
static void giver_add(struct work *w, int32_t m)
{
    deadline_set(&w->givers, &w->giver_entries[m], -(int64_t)w->load[m] * w->t->members_n + m);
}

static void giver_remove(struct work *w, int32_t m)
{
    deadline_set(&w->givers, &w->giver_entries[m], INT64_MAX);
}

static void move_partition(struct work *w, int32_t share, int32_t to)
{
    const struct share *s = &w->shares[share];
    int32_t from = s->owner;

    w->shares[s->prev].next = s->next;
    w->shares[s->next].prev = s->prev;
    /* move_directly() resumes here, so that it doesn't rescan the same partitions for each move */
    w->head[from] = s->next;
    w->load[from]--;
    give_partition(w, to, share);
    /* Both loads have changed, so update the places of those members that are still givers. */
    if (w->giver_entries[from].at)
        giver_add(w, from);
    if (w->giver_entries[to].at)
        giver_add(w, to);
}

/* Moves one of m's partitions to a subscriber that has at least two partitions fewer. Returns false if there
 * is no such member. */
static bool move_directly(struct work *w, int32_t m)
{
    w->look++;
    for (int32_t i = 0, share = w->head[m]; i < w->load[m]; i++, share = w->shares[share].next) {
        struct topic *topic = &w->topics[w->shares[share].topic];

        if (topic->low + 2 > w->load[m]) /* `low` is too high; a subscriber may have fewer by now */
            topic->low = w->load[m] - 2;
        const int32_t to = least_loaded_subscriber(w, topic);
        if (w->load[to] + 2 <= w->load[m]) {
            move_partition(w, share, to);
            return true;
        }
    }
    return false;
}

/* If subscriptions differ, m may have to give a partition to a member that gives another one to a third.
 * Finds the shortest such chain from m to a member with at least two partitions fewer, and makes its moves. m
 * is the most loaded giver, so if it has no chain, neither has any member that the search reached. */
static bool move_along_chain(struct work *w, int32_t m)
{
    const int32_t n = w->t->members_n;
    int32_t *by = w->by;        /* for each member, the partition by which the search has reached it */
    int32_t *queue = w->by + n; /* the members that the search has reached, in that order */
    int32_t head = 0;
    int32_t tail = 0;
    int32_t to = NOBODY; /* the end of the chain */

    if (w->chain_steps > CHAIN_STEPS_MAX)
        return false;
    w->chain_steps += n;
    for (int32_t i = 0; i < n; i++)
        by[i] = NOBODY;
    w->look++;
    /* Search breadth first. From a member, each of its partitions leads to the subscribers of that topic. */
    for (queue[tail++] = m; head < tail && to == NOBODY; head++)
        for (int32_t left = w->load[queue[head]], share = w->head[queue[head]]; left > 0 && to == NOBODY;
             left--, share = w->shares[share].next) {
            struct topic *topic = &w->topics[w->shares[share].topic];
            w->chain_steps++;
            if (topic->looked == w->look)
                continue;
            w->chain_steps += topic->subscribers_n;
            topic->looked = w->look;
            for (int32_t i = 0; i < topic->subscribers_n && to == NOBODY; i++) {
                int32_t next = topic->subscribers[i];
                if (next == m || by[next] != NOBODY)
                    continue;
                by[next] = share;
                queue[tail++] = next;
                if (w->load[next] + 2 <= w->load[m])
                    to = next;
            }
        }
    /* Make the chain's moves, from its end back to m. */
    for (int32_t at = to; at != NOBODY && at != m;) {
        int32_t share = by[at], owner = w->shares[share].owner;
        move_partition(w, share, at);
        at = owner;
    }
    for (int32_t i = 0; to == NOBODY && i < tail; i++)
        giver_remove(w, queue[i]);
    return to != NOBODY;
}

/* Moves partitions away from the most loaded members until no move makes the group more even. A member that
 * can't give leaves the queue. Later moves may let it give again, so all is repeated until nothing moves. */
static void balance_members(struct work *w)
{
    bool moved = true;

    deadlines_init(&w->givers, w->t->arena->heap);
    while (moved) {
        const struct deadline *first;
        int32_t least = INT32_MAX;

        moved = false;
        for (int32_t i = 0; i < w->t->members_n; i++) {
            giver_add(w, i);
            least = min(w->load[i], least);
        }
        while ((first = deadlines_first(&w->givers))) {
            const int32_t m = (int32_t)(first - w->giver_entries);

            if (w->load[m] < least + 2)
                break;
            if (move_directly(w, m) || move_along_chain(w, m))
                moved = true;
            else
                giver_remove(w, m);
        }
    }
    deadlines_drop(&w->givers);
}

void assign_uniform(struct assignor_task *t)
{
    struct work w;

    work_init(&w, t);
    for (int32_t m = 0; m < t->members_n; m++)
        keep_previous_partitions(&w, m);
    for (int32_t i = 0; i < w.shares_n; i++) {
        w.look++;
        if (w.shares[i].owner == NOBODY && w.topics[w.shares[i].topic].subscribers_n > 0)
            give_partition(&w, least_loaded_subscriber(&w, &w.topics[w.shares[i].topic]), i);
    }
    balance_members(&w);
    for (int32_t m = 0; m < t->members_n; m++)
        t->members[m].after = (struct assignment){.v = arena_array(t->arena, struct assigned, w.load[m])};
    for (int32_t i = 0; i < w.shares_n; i++) {
        const struct share *s = &w.shares[i];
        struct assignment *to = s->owner == NOBODY ? NULL : &t->members[s->owner].after;
        if (to)
            to->v[to->n++] = (struct assigned){.topic_id = t->topics[s->topic].id,
                                               .partition = i - w.topics[s->topic].first};
    }
}
