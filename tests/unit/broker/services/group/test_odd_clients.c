/* Clients of all protocols send random requests for one group, with few ids, while appends fail and the coordinator moves. */
#include "broker/services/group/membership.h"
#include "broker/services/group/streams/streams_heartbeat.h"
#include "group_client.h"
#include "proto/bigend.h"
#include "proto/schema/DeleteGroups.h"
#include "proto/schema/ShareGroupHeartbeat.h"
#include "proto/schema/StreamsGroupHeartbeat.h"

enum { MEMBERS = 3, STEPS = 200 };

struct odd_world {
    struct group_world w;
    struct test_random random;
    struct group_client clients[MEMBERS];
    struct group_request *joined[MEMBERS];
};

static int below(struct odd_world *o, int n)
{
    return (int)test_random_below(&o->random, (uint64_t)n);
}

static const char *any_name(struct odd_world *o)
{
    return group_client_topics[below(o, TOPICS)];
}

static const char *name_or_null(struct odd_world *o)
{
    return below(o, 2) ? any_name(o) : NULL;
}

/* An expression matches the topic with its name. */
static enum err match_literally(void *arg, const struct image *image, struct slice regex,
                                const struct step_request *by, struct arena *a, struct slice **topics,
                                int32_t *n)
{
    if (image) {
        *topics = memcpy(arena_alloc(a, sizeof(regex)), &regex, sizeof(regex));
        *n = 1;
    }
    return E_OK;
}

/* ---- Requests ---- */

static void send_as_classic_member(struct odd_world *o, struct group_request **joined)
{
    const char *id = *joined && (*joined)->responded ? joined_member_id(*joined) : NULL;

    if (id && below(o, 2)) {
        (void)group_world_sync(&o->w, "g", *joined, "");
    } else {
        struct group_member m = {.topic = any_name(o)};

        m.instance = name_or_null(o);
        m.id = below(o, 2) ? id : name_or_null(o);
        m.version = m.instance ? 9 : 3;
        *joined = group_world_join_as(&o->w, m);
    }
}

static void send_as_share_member(struct odd_world *o, struct group_client *c)
{
    const struct ShareGroupHeartbeatRequest in = {.group_id = SLICE("g"),
                                                  .member_id = SLICE(c->id),
                                                  .member_epoch = c->epoch,
                                                  .subscribed_topic_names = {&SLICE("a"), 1}};

    c->epoch = GROUP_OUT(group_world_send(&o->w, API_ShareGroupHeartbeat, 1, &in), ShareGroupHeartbeat)
                   ->member_epoch;
}

static void send_as_streams_member(struct odd_world *o, struct group_client *c)
{
    struct StreamsGroupHeartbeatRequest_Subtopology sub = {.subtopology_id = SLICE("0"),
                                                           .source_topics = {&SLICE("a"), 1}};
    struct StreamsGroupHeartbeatRequest_Topology topology = {.subtopologies = {&sub, 1}};
    const struct StreamsGroupHeartbeatRequest in = {.group_id = SLICE("g"),
                                                    .member_id = SLICE(c->id),
                                                    .member_epoch = c->epoch,
                                                    .instance_id =
                                                        c->instance ? SLICE(c->instance) : SLICE_NULL,
                                                    .rebalance_timeout_ms = 30000,
                                                    .process_id = SLICE(c->id),
                                                    .topology = c->epoch == 0 ? &topology : NULL};

    o->w.next_out = arena_alloc(&o->w.arena, sizeof(struct streams_heartbeat_result));
    proto_defaults(&StreamsGroupHeartbeatResponse_type, o->w.next_out);
    c->epoch = GROUP_OUT(group_world_send(&o->w, API_StreamsGroupHeartbeat, 1, &in), StreamsGroupHeartbeat)
                   ->member_epoch;
}

static void change_client(struct odd_world *o, struct group_client *c)
{
    *c = (struct group_client){.id = any_name(o)};
    c->instance = name_or_null(o);
    c->regex = name_or_null(o);
    c->topics = below(o, 1 << TOPICS);
}

static void take_random_step(struct odd_world *o)
{
    const struct DeleteGroupsRequest deletion = {.groups_names = {&SLICE("g"), 1}};
    struct group_client *c = &o->clients[below(o, MEMBERS)];
    int choice = below(o, 32);

    if (!c->id || c->epoch < 0 || below(o, 8) == 0)
        change_client(o, c);
    else if (below(o, 5) == 0)
        c->epoch = -below(o, 3);
    o->w.append = below(o, 8) ? E_OK : E_COORDINATOR_NOT_AVAILABLE;
    if (choice < 10)
        (void)group_client_heartbeat(&o->w, c);
    else if (choice < 16)
        send_as_classic_member(o, &o->joined[below(o, MEMBERS)]);
    else if (choice < 21)
        send_as_streams_member(o, c);
    else if (choice < 23)
        send_as_share_member(o, c);
    else if (choice < 25)
        (void)group_world_commit(&o->w, "g", "a", 0, 1);
    else if (choice < 27)
        (void)group_world_send(&o->w, API_DeleteGroups, 2, &deletion);
    else if (choice < 31)
        group_world_run(&o->w, below(o, 2) ? 4000 : 50000);
    else
        group_world_failover(&o->w);
    while (o->w.task)
        group_world_end_task(&o->w, E_OK);
}

/* ---- What Kafka demands of the log ---- */

static int16_t type_of_key(struct slice key)
{
    return (int16_t)get_be16(key.p);
}

/* True if Kafka accepts the tombstone of `key` only after that of `other`. */
static bool must_outlive(const struct membership_type *t, struct slice key, struct slice other)
{
    int16_t record = type_of_key(key), other_record = type_of_key(other);

    if (record == t->member_record)
        return (other_record == t->current_record || other_record == t->target_record) &&
               slice_eq(slice_of(key.p + 2, key.len - 2), slice_of(other.p + 2, other.len - 2));
    if (record == t->target_epoch_record)
        return other_record == t->target_record;
    return record == t->group_record &&
           (other_record == t->member_record || other_record == t->target_epoch_record);
}

static void check_log(const struct group_world *w)
{
    struct map live; /* the records that compaction would keep */

    map_init(&live, w->heap, 0);
    for (int i = 0; i < w->log_n; i++) {
        struct group_log_entry *e = &w->log[i];
        const struct group_type *type = group_type_of_record(type_of_key(e->key));

        if (!type)
            continue;
        map_each (struct group_log_entry, other, &live) {
            CHECK(group_type_of_record(type_of_key(other->key)) == type);
            CHECK(e->value.p || !type->membership || !must_outlive(type->membership, e->key, other->key));
        }
        if (e->value.p)
            (void)map_put(&live, e->key, e);
        else
            map_remove(&live, e->key);
    }
    map_drop(&live);
}

static void check_owners(const struct group_world *w)
{
    const struct modern_group *mg = consumer_group_of(group_find(w->groups, SLICE("g")));

    if (mg)
        map_each (struct held_partition, p, &mg->held)
            CHECK_EQ(p->members, 1);
}

/* The log keeps the rules by which Kafka loads it: one type of group at a time, tombstones in order, one owner for each partition. */
TEST(odd_clients, kafka_can_load_what_they_leave)
{
    for (uint64_t seed = 1; seed <= 100; seed++) {
        struct odd_world o = {0};

        test_random_init(&o.random, seed);
        group_world_init(&o.w);
        o.w.config.upgrade = o.w.config.downgrade = true;
        o.w.config.streams_max_size = INT32_MAX;
        o.w.config.topics_matching = match_literally;
        o.w.config.timing[PROTOCOL_CONSUMER].assignment_interval_ms = 1000 * below(&o, 2);
        groups_configure(o.w.groups, &o.w.config);
        for (int i = 0; i < TOPICS; i++)
            group_world_topic(&o.w, group_client_topics[i], 3);
        for (int i = 0; i < STEPS; i++) {
            take_random_step(&o);
            check_owners(&o.w);
        }
        check_log(&o.w);
        group_world_drop(&o.w);
    }
}
