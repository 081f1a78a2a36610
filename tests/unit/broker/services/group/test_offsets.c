#include "base/time.h"
#include "group_client.h"
#include "proto/schema/DeleteGroups.h"
#include "proto/schema/OffsetCommit.h"
#include "proto/schema/OffsetDelete.h"
#include "proto/schema/OffsetFetch.h"

static const int64_t A_DAY_MS = 86400000;

/* ---- Commits ---- */

/* Committed offsets survive a coordinator failover, with their metadata and leader epoch. */
TEST(group, committed_offsets_survive_failover)
{
    struct group_world w;
    struct OffsetCommitRequest_OffsetCommitRequestPartition p[2] = {
        {.partition_index = 3,
         .committed_offset = 70,
         .committed_leader_epoch = 5,
         .committed_metadata = SLICE("m")},
        {.partition_index = 1, .committed_offset = 8, .committed_leader_epoch = -1},
    };
    struct OffsetCommitRequest_OffsetCommitRequestTopic t = {.name = SLICE("t"), .partitions = {p, 2}};
    struct OffsetCommitRequest in = {.group_id = SLICE("g"),
                                     .generation_id_or_member_epoch = -1,
                                     .member_id = SLICE(""),
                                     .retention_time_ms = -1,
                                     .topics = {&t, 1}};
    struct OffsetFetchRequest_OffsetFetchRequestGroup all = {.group_id = SLICE("g"), .topics = {NULL, -1}};
    struct OffsetFetchRequest fetch = {.groups = {&all, 1}};
    const struct OffsetFetchResponse_OffsetFetchResponseTopics *got;

    group_world_init(&w);
    CHECK_EQ(
        GROUP_OUT(group_world_send(&w, API_OffsetCommit, 9, &in), OffsetCommit)->topics.v[0].partitions.n, 2);
    group_world_failover(&w);
    got = GROUP_OUT(group_world_send(&w, API_OffsetFetch, 9, &fetch), OffsetFetch)->groups.v[0].topics.v;
    CHECK(slice_eq(got->name, SLICE("t")));
    CHECK_EQ(got->partitions.n, 2);
    CHECK_EQ(got->partitions.v[0].partition_index, 3);
    CHECK_EQ(got->partitions.v[0].committed_offset, 70);
    CHECK_EQ(got->partitions.v[0].committed_leader_epoch, 5);
    CHECK(slice_eq(got->partitions.v[0].metadata, SLICE("m")));
    CHECK_EQ(got->partitions.v[1].committed_offset, 8);
    group_world_drop(&w);
}

/* If the append to __consumer_offsets fails, OffsetCommit returns an error and the previously committed offset stays. */
TEST(group, failed_append_refuses_the_commit)
{
    struct group_world w;

    group_world_init(&w);
    CHECK_EQ(group_world_commit(&w, "g", "t", 0, 5), 0);
    w.append = E_COORDINATOR_NOT_AVAILABLE;
    CHECK_EQ(group_world_commit(&w, "g", "t", 0, 9), err_wire(E_COORDINATOR_NOT_AVAILABLE));
    CHECK_EQ(group_world_committed(&w, "g", "t", 0), 5);
    group_world_drop(&w);
}

static const struct {
    const char *what;
    bool member; /* the request has a member id */
    int32_t generation;
    int16_t version;
    const char *group;
    enum err err;
} committers[] = {
    {"member of this generation", true, 1, 9, "g", E_OK},
    {"member of an old generation", true, 0, 9, "g", E_ILLEGAL_GENERATION},
    {"no member id, group has members", false, -1, 9, "g", E_UNKNOWN_MEMBER_ID},
    {"no member id, but a generation", false, 1, 9, "g", E_UNKNOWN_MEMBER_ID},
    {"no member id, new group", false, -1, 9, "new", E_OK},
    {"unknown group", false, 1, 9, "new", E_GROUP_ID_NOT_FOUND},
    {"unknown group, old version", false, 1, 8, "new", E_ILLEGAL_GENERATION},
};
/* Only members of the current generation may commit offsets. If the group has no members, any client may. */
TEST_EACH(group, only_members_commit_in_a_live_group, committers)
{
    struct group_world w;
    struct group_request *a[1];

    group_world_init(&w);
    group_world_stable(&w, "g", a, 1);
    const void *in = BUILD_REQUEST(&w.arena, OffsetCommit, .group = row->group,
                                   .member = row->member ? joined_member_id(a[0]) : "",
                                   .generation = row->generation, .topic = "t", .offset = 4);
    CHECK_EQ(GROUP_OUT(group_world_send(&w, API_OffsetCommit, row->version, in), OffsetCommit)
                 ->topics.v[0]
                 .partitions.v[0]
                 .error_code,
             err_wire(row->err));
    CHECK_EQ(group_world_committed(&w, row->group, "t", 0), row->err ? -1 : 4);
    group_world_drop(&w);
}

static const struct {
    const char *what;
    bool classic;
} protocols[] = {{"classic", true}, {"consumer", false}};

/* Creates the group g with one member, and returns a commit of that member. */
static struct OffsetCommitRequest *member_commit(struct group_world *w, bool classic)
{
    struct group_client client = {.id = "one", .topics = 1};
    struct group_request *joined;

    group_world_topic(w, "a", 1);
    if (classic)
        group_world_stable(w, "g", &joined, 1);
    else
        group_clients_run(w, &client, 1, 1);
    return BUILD_REQUEST(&w->arena, OffsetCommit, .group = "g",
                         .member = classic ? joined_member_id(joined) : client.id,
                         .generation = classic ? 1 : client.epoch, .topic = "a");
}

/* Lets some time pass, and returns when a connection that is opened now has arrived. */
static int64_t new_connection(struct group_world *w)
{
    group_world_run(w, 10);
    return w->now.ms * NS_PER_MS;
}

/* Returns false if the commit is refused, which must close its connection. */
static bool commits_on(struct group_world *w, int64_t connection, struct OffsetCommitRequest *in,
                       int64_t offset)
{
    const struct group_request *a;

    w->connected_ns = connection;
    in->topics.v[0].partitions.v[0].committed_offset = offset;
    a = group_world_send(w, API_OffsetCommit, 9, in);
    CHECK_EQ(GROUP_OUT(a, OffsetCommit)->topics.v[0].partitions.v[0].error_code != 0, a->r.overtaken);
    return !a->r.overtaken;
}

/* Once a member has committed on a new connection, its old one can raise an offset, but not lower it. */
TEST_EACH(group, old_connection_cannot_lower_an_offset, protocols)
{
    struct group_world w;
    struct OffsetCommitRequest *in;
    int64_t old, new;

    group_world_init(&w);
    in = member_commit(&w, row->classic);
    old = new_connection(&w);
    new = new_connection(&w);
    CHECK(commits_on(&w, new, in, 622));
    CHECK(commits_on(&w, old, in, 623));
    CHECK(!commits_on(&w, old, in, 432));
    CHECK_EQ(group_world_committed(&w, "g", "a", 0), 623);
    CHECK(commits_on(&w, new, in, 100));
    CHECK_EQ(group_world_committed(&w, "g", "a", 0), 100);
    group_world_drop(&w);
}

/* A new coordinator doesn't know where a member has committed last. So the first commit can lower an offset only on a new connection. */
TEST_EACH(group, connection_older_than_the_coordinator_cannot_lower_an_offset, protocols)
{
    struct group_world w;
    struct OffsetCommitRequest *in;
    int64_t old;

    group_world_init(&w);
    in = member_commit(&w, row->classic);
    old = new_connection(&w);
    CHECK(commits_on(&w, new_connection(&w), in, 622));
    group_world_failover(&w);
    CHECK(!commits_on(&w, old, in, 432));
    CHECK(commits_on(&w, new_connection(&w), in, 432));
    group_world_drop(&w);
}

/* A member may keep its connection to the broker that becomes its coordinator. Once it has committed there, it can seek backwards. */
TEST_EACH(group, only_connection_can_lower_an_offset_after_a_failover, protocols)
{
    struct group_world w;
    struct OffsetCommitRequest *in;
    int64_t kept;

    group_world_init(&w);
    in = member_commit(&w, row->classic);
    kept = new_connection(&w);
    CHECK(commits_on(&w, new_connection(&w), in, 622));
    group_world_failover(&w);
    CHECK(commits_on(&w, kept, in, 630));
    CHECK(commits_on(&w, kept, in, 100));
    group_world_drop(&w);
}

/* A transaction commits on its producer's connection, which may be older or newer than the member's. */
TEST_EACH(group, transactional_commit_may_use_an_older_connection, protocols)
{
    struct group_world w;
    struct OffsetCommitRequest *in;
    int64_t old, members;

    group_world_init(&w);
    in = member_commit(&w, row->classic);
    old = new_connection(&w);
    members = new_connection(&w);
    CHECK(commits_on(&w, members, in, 622));
    w.producer = &(struct step_producer){.id = 7};
    CHECK(commits_on(&w, old, in, 432));
    CHECK(commits_on(&w, new_connection(&w), in, 432));
    w.producer = NULL;
    CHECK(commits_on(&w, members, in, 100));
    group_world_drop(&w);
}

/* An OffsetCommit renews the member's session, like a heartbeat. */
TEST(group, commit_renews_the_session)
{
    struct group_world w;
    struct group_request *a[1];
    struct OffsetCommitRequest in = {
        .group_id = SLICE("g"), .generation_id_or_member_epoch = 1, .retention_time_ms = -1};

    group_world_init(&w);
    group_world_stable(&w, "g", a, 1);
    in.member_id = SLICE(joined_member_id(a[0]));
    for (int i = 0; i < 5; i++) {
        group_world_run(&w, 9000);
        (void)group_world_send(&w, API_OffsetCommit, 9, &in);
    }
    CHECK_STR(group_world_state(&w, "g"), "Stable");
    group_world_drop(&w);
}

/* offset.metadata.max.bytes counts characters, as in Kafka. Only the partition whose metadata is too long is refused. */
TEST(group, metadata_of_an_offset_is_limited)
{
    struct group_world w;
    struct OffsetCommitRequest_OffsetCommitRequestPartition p[2] = {
        {.partition_index = 0,
         .committed_offset = 1,
         .committed_metadata = SLICE("\xc3\xbc\xc3\xbc\xc3\xbc\xc3\xbc")},
        {.partition_index = 1, .committed_offset = 1, .committed_metadata = SLICE("12345")},
    };
    struct OffsetCommitRequest_OffsetCommitRequestTopic t = {.name = SLICE("t"), .partitions = {p, 2}};
    struct OffsetCommitRequest in = {.group_id = SLICE("g"),
                                     .generation_id_or_member_epoch = -1,
                                     .member_id = SLICE(""),
                                     .retention_time_ms = -1,
                                     .topics = {&t, 1}};
    const struct OffsetCommitResponse_OffsetCommitResponseTopic *out;

    group_world_init(&w);
    w.config.offset_metadata_max_bytes = 4;
    groups_configure(w.groups, &w.config);
    out = GROUP_OUT(group_world_send(&w, API_OffsetCommit, 9, &in), OffsetCommit)->topics.v;
    CHECK_EQ(out->partitions.v[0].error_code, 0);
    CHECK_EQ(out->partitions.v[1].error_code, err_wire(E_OFFSET_METADATA_TOO_LARGE));
    CHECK_EQ(group_world_committed(&w, "g", "t", 0), 1);
    CHECK_EQ(group_world_committed(&w, "g", "t", 1), -1);
    group_world_drop(&w);
}

/* ---- Expiry and deletion ---- */

/* A group's offsets expire offsets.retention.minutes after it became empty. Then the group is deleted, too. */
TEST(group, offsets_of_an_empty_group_expire)
{
    struct group_world w;
    struct group_request *a[1];

    group_world_init(&w);
    (void)group_world_commit(&w, "g", "t", 0, 5);
    group_world_run(&w, 6 * A_DAY_MS);
    group_world_stable(&w, "g", a, 1);
    group_world_run(&w, 6 * A_DAY_MS); /* the member's session expires early on */
    CHECK_EQ(group_world_committed(&w, "g", "t", 0), 5);
    CHECK_STR(group_world_state(&w, "g"), "Empty");
    group_world_run(&w, A_DAY_MS + 700000);
    CHECK_EQ(group_world_committed(&w, "g", "t", 0), -1);
    CHECK_STR(group_world_state(&w, "g"), "Dead");
    group_world_failover(&w);
    CHECK_STR(group_world_state(&w, "g"), "Dead");
    group_world_drop(&w);
}

/* In a group with members, offsets expire only for topics that no member subscribes to. */
TEST(group, offsets_of_consumed_topics_stay)
{
    struct group_world w;
    struct group_request *a[1];

    group_world_init(&w);
    (void)group_world_commit(&w, "g", "t", 0, 5);
    (void)group_world_commit(&w, "g", "old", 0, 6);
    group_world_stable(&w, "g", a, 1);
    for (int64_t ms = 0; ms < 8 * A_DAY_MS; ms += 9000)
        if (group_world_heartbeat(&w, "g", joined_member_id(a[0]), 1) == 0)
            group_world_run(&w, 9000);
    CHECK_STR(group_world_state(&w, "g"), "Stable");
    CHECK_EQ(group_world_committed(&w, "g", "t", 0), 5);
    CHECK_EQ(group_world_committed(&w, "g", "old", 0), -1);
    group_world_drop(&w);
}

/* The coordinator deletes a large number of expired offsets in several small batches, and misses none. */
TEST(group, many_offsets_expire_in_batches)
{
    enum { GROUPS = 3, PARTITIONS = 900 };
    static const char *const names[GROUPS] = {"a", "b", "c"};
    struct group_world w;
    int appends;

    group_world_init(&w);
    for (int g = 0; g < GROUPS; g++)
        for (int p = 0; p < PARTITIONS; p++)
            (void)group_world_commit(&w, names[g], "t", p, 5);
    appends = w.appends;
    group_world_run(&w, 8 * A_DAY_MS);
    CHECK_EQ(w.appends - appends, 3); /* 2,700 offsets, about 1,000 at once */
    for (int g = 0; g < GROUPS; g++)
        CHECK_STR(group_world_state(&w, names[g]), "Dead");
    group_world_drop(&w);
}

/* Commits the offset 4 for partition 0 of the topic t with this id. */
static void commit_by_id(struct group_world *w, const char *group, struct uuid id)
{
    (void)group_world_send(
        w, API_OffsetCommit, 10,
        BUILD_REQUEST(&w->arena, OffsetCommit, .group = group, .topic = "t", .topic_id = id, .offset = 4));
}

/* Deleting a topic deletes its offsets in every group, but keeps those of a new topic with the same name. */
TEST(group, offsets_are_deleted_with_their_topic)
{
    struct group_world w;
    struct uuid old = {.b = {1}}, new = {.b = {2}};

    group_world_init(&w);
    commit_by_id(&w, "a", old);
    commit_by_id(&w, "b", new);
    step_effects_reset(&w.fx);
    groups_topic_deleted(w.groups, SLICE("t"), old);
    groups_tick(w.groups, w.now, &w.fx);
    CHECK_EQ(w.fx.records.v[0].timestamp, w.now.wall_ms);
    groups_appended(w.groups, &w.fx, E_OK, w.now);
    CHECK_EQ(group_world_committed(&w, "a", "t", 0), -1);
    CHECK_EQ(group_world_committed(&w, "b", "t", 0), 4);
    group_world_drop(&w);
}

/* If the tombstones for a deleted topic's offsets can't be appended, the coordinator retries a second later. Sessions still expire
 * meanwhile. */
TEST(group, offset_deletion_is_retried_without_blocking_groups)
{
    struct group_world w;
    struct group_request *joined;

    group_world_init(&w);
    group_world_stable(&w, "live", &joined, 1);
    CHECK_EQ(group_world_commit(&w, "a", "t", 0, 4), 0);
    w.append = E_COORDINATOR_NOT_AVAILABLE;
    w.appends = 0;
    groups_topic_deleted(w.groups, SLICE("t"), (struct uuid){0});
    CHECK_EQ(group_world_committed(&w, "a", "t", 0), 4);
    CHECK_EQ(w.appends, 1);
    group_world_run(&w, 11000);
    CHECK(strcmp(group_world_state(&w, "live"), "Empty") == 0);
    CHECK_EQ(group_world_committed(&w, "a", "t", 0), 4);
    w.append = E_OK;
    group_world_run(&w, 1000);
    CHECK_EQ(group_world_committed(&w, "a", "t", 0), -1);
    group_world_drop(&w);
}

/* If a topic is deleted while the coordinator loads, its offsets are deleted too, even those that are replayed later. */
TEST(group, topic_deleted_during_loading_loses_its_offsets)
{
    struct group_world w;

    group_world_init(&w);
    CHECK_EQ(group_world_commit(&w, "a", "t", 0, 4), 0);
    step_effects_reset(&w.fx);
    groups_close(w.groups, E_NOT_COORDINATOR, &w.fx);
    w.groups = groups_new(w.state, 1, &w.config);
    groups_adopt_image(w.groups, w.image);
    groups_topic_deleted(w.groups, SLICE("t"), (struct uuid){0});
    CHECK_OK(groups_replay(w.groups, w.log[0].key, w.log[0].value, SLICE_NULL));
    groups_loaded(w.groups, w.now, &w.fx);
    CHECK_EQ(group_world_committed(&w, "a", "t", 0), 4); /* the first tick follows this request */
    CHECK_EQ(group_world_committed(&w, "a", "t", 0), -1);
    group_world_drop(&w);
}

/* OffsetFetch by topic id doesn't return offsets of another topic with the same name. */
TEST(group, offset_of_another_topic_is_not_returned)
{
    struct group_world w;
    struct uuid old = {.b = {1}}, new = {.b = {2}};
    int32_t partition = 0;
    struct OffsetFetchRequest_OffsetFetchRequestTopics topics[2] = {
        {.name = SLICE("t"), .topic_id = old, .partition_indexes = {&partition, 1}},
        {.name = SLICE("t"), .topic_id = new, .partition_indexes = {&partition, 1}},
    };
    struct OffsetFetchRequest_OffsetFetchRequestGroup group = {.group_id = SLICE("g"), .topics = {topics, 2}};
    struct OffsetFetchRequest fetch = {.groups = {&group, 1}};
    const struct OffsetFetchResponse_OffsetFetchResponseTopics *got;

    group_world_init(&w);
    commit_by_id(&w, "g", old);
    got = GROUP_OUT(group_world_send(&w, API_OffsetFetch, 10, &fetch), OffsetFetch)->groups.v[0].topics.v;
    CHECK_EQ(got[0].partitions.v[0].committed_offset, 4);
    CHECK_EQ(got[1].partitions.v[0].committed_offset, -1);
    group_world_drop(&w);
}

/* OffsetFetch by name, or for all topics, doesn't return offsets of a deleted topic with the same name. Such offsets remain stored if
 * the coordinator's partition had no leader when the topic was deleted. */
TEST(group, offset_of_an_earlier_topic_is_not_returned_by_name)
{
    struct group_world w;
    struct OffsetFetchRequest_OffsetFetchRequestGroup all = {.group_id = SLICE("g"), .topics = {NULL, -1}};
    struct OffsetFetchRequest fetch = {.groups = {&all, 1}};

    group_world_init(&w);
    commit_by_id(&w, "g", (struct uuid){.b = {1}});
    CHECK_EQ(group_world_committed(&w, "g", "t", 0), 4);
    group_world_topic(&w, "t", 1); /* has another id */
    CHECK_EQ(group_world_committed(&w, "g", "t", 0), -1);
    CHECK_EQ(GROUP_OUT(group_world_send(&w, API_OffsetFetch, 9, &fetch), OffsetFetch)->groups.v[0].topics.n,
             0);
    commit_by_id(&w, "g", (struct uuid){.b = {'t'}});
    CHECK_EQ(group_world_committed(&w, "g", "t", 0), 4);
    CHECK_EQ(GROUP_OUT(group_world_send(&w, API_OffsetFetch, 9, &fetch), OffsetFetch)->groups.v[0].topics.n,
             1);
    group_world_drop(&w);
}

static int16_t delete_offset(struct group_world *w, const char *group, const char *topic)
{
    struct OffsetDeleteRequest *in = proto_new(&OffsetDeleteRequest_type, &w->arena, 1);
    const struct OffsetDeleteResponse *out;

    in->group_id = SLICE(group);
    PROTO_ARRAY_NEW(&w->arena, OffsetDeleteRequest_OffsetDeleteRequestTopic, in->topics, 1);
    in->topics.v[0].name = SLICE(topic);
    PROTO_ARRAY_NEW(&w->arena, OffsetDeleteRequest_OffsetDeleteRequestPartition, in->topics.v[0].partitions,
                    1);
    out = GROUP_OUT(group_world_send(w, API_OffsetDelete, 0, in), OffsetDelete);
    return out->error_code ? out->error_code : out->topics.v[0].partitions.v[0].error_code;
}

/* OffsetDelete refuses topics that the group's members subscribe to, and deletes the offsets of other topics. */
TEST(group, offsets_in_use_are_not_deleted)
{
    struct group_world w;
    struct group_request *a[1], *connect;

    group_world_init(&w);
    (void)group_world_commit(&w, "g", "t", 0, 5);
    (void)group_world_commit(&w, "g", "old", 0, 6);
    group_world_stable(&w, "g", a, 1);
    CHECK_EQ(delete_offset(&w, "g", "t"), err_wire(E_GROUP_SUBSCRIBED_TO_TOPIC));
    CHECK_EQ(delete_offset(&w, "g", "old"), 0);
    CHECK_EQ(group_world_committed(&w, "g", "t", 0), 5);
    CHECK_EQ(group_world_committed(&w, "g", "old", 0), -1);
    CHECK_EQ(delete_offset(&w, "nobody", "t"), err_wire(E_GROUP_ID_NOT_FOUND));
    connect = JOIN(&w, .group = "c", .type = "connect", .instance = "1");
    CHECK_EQ(delete_offset(&w, "c", "t"), err_wire(E_NON_EMPTY_GROUP));
    CHECK(!connect->responded);
    group_world_drop(&w);
}

/* DeleteGroups deletes only groups without members, and also deletes their offsets. */
TEST(group, only_empty_groups_are_deleted)
{
    struct group_world w;
    struct group_request *a[1];
    struct slice names[3] = {SLICE("live"), SLICE("idle"), SLICE("nobody")};
    const enum err results[3] = {E_NON_EMPTY_GROUP, E_OK, E_GROUP_ID_NOT_FOUND};

    group_world_init(&w);
    (void)group_world_commit(&w, "idle", "t", 0, 5);
    group_world_stable(&w, "live", a, 1);
    for (int i = 0; i < 3; i++) {
        struct DeleteGroupsRequest in = {.groups_names = {&names[i], 1}};

        CHECK_EQ(
            GROUP_OUT(group_world_send(&w, API_DeleteGroups, 3, &in), DeleteGroups)->results.v[0].error_code,
            err_wire(results[i]));
    }
    group_world_failover(&w);
    CHECK_STR(group_world_state(&w, "live"), "Stable");
    CHECK_STR(group_world_state(&w, "idle"), "Dead");
    CHECK_EQ(group_world_committed(&w, "idle", "t", 0), -1);
    group_world_drop(&w);
}

/* ---- Records ---- */

static void print_record(struct group_world *w, int i, struct bytes *out)
{
    const struct proto_record *row;
    struct arena a;
    void *key, *value;

    arena_init(&a, w->heap, SIZE_MAX);
    CHECK_OK(proto_record_type(SLICE("__consumer_offsets"), w->log[i].key, &row));
    key = proto_new(row->key, &a, 1);
    value = proto_new(row->value, &a, 1);
    CHECK_OK(proto_record_key_read(row, w->log[i].key, &a, key));
    CHECK_OK(proto_record_value_read(row, w->log[i].value, &a, value));
    proto_json(row->key, 0, key, out);
    bytes_printf(out, " v%d ", w->log[i].value.p[1]);
    proto_json(row->value, w->log[i].value.p[1], value, out);
    arena_drop(&a);
}

/* The expected JSON, with ' instead of ". */
static const char records[] =
    "{'group':'g'} v3 {'protocolType':'','generation':0,'protocol':null,'leader':null,'currentStateT"
    "imestamp':1700000000000,'members':[]}\n"
    "{'group':'g'} v3 {'protocolType':'consumer','generation':1,'protocol':'range','leader':'i-00000"
    "001-0000-0000-0000-000000000000','currentStateTimestamp':1700000003000,'members':[{'memberId':'"
    "i-00000001-0000-0000-0000-000000000000','groupInstanceId':'i','clientId':'client','clientHost':"
    "'/127.0.0.1','rebalanceTimeout':30000,'sessionTimeout':10000,'subscription':'AAMAAAABAAF0/////w"
    "AAAAD///////8=','assignment':'cDA='}]}\n"
    "{'group':'h','topic':'t','partition':2} v4 {'offset':41,'leaderEpoch':-1,'metadata':'','commitT"
    "imestamp':1700000003000}\n";

/* The group and offset records in __consumer_offsets have the same versions and content as in Kafka 4.3.1, so that Kafka's formatters and
 * brokers can read them. */
TEST(group, records_match_kafka)
{
    struct group_world w;
    struct group_request *a;
    struct bytes out;

    group_world_init(&w);
    bytes_init(&out, w.heap);
    a = JOIN(&w, .instance = "i", .protocols = {"range"});
    group_world_run(&w, 3000);
    (void)group_world_sync(&w, "g", a, "p0");
    (void)group_world_commit(&w, "h", "t", 2, 41);
    CHECK_EQ(w.log_n, 3);
    for (int i = 0; i < 3; i++) {
        print_record(&w, i, &out);
        bytes_add(&out, "\n", 1);
    }
    bytes_add(&out, "", 1);
    for (size_t i = 0; i < out.len; i++)
        if (out.p[i] == '"')
            out.p[i] = '\'';
    CHECK_STR((char *)out.p, records);
    bytes_drop(&out);
    group_world_drop(&w);
}

static int64_t pace_after_commit(struct group_world *w, int64_t pause_ms, int64_t offset)
{
    struct partition_offset c;
    struct walked_offsets got = {.v = &c, .capacity = 1};

    group_world_run(w, pause_ms);
    CHECK_EQ(group_world_commit(w, "g", "t", 0, offset), 0);
    CHECK(groups_walk_offsets(w->groups, &(struct offsets_walk){0}, w->now.ms, &got) && got.n == 1);
    return c.pace_ms;
}

/* The pace of an offset is the longest recent time between two of its moves. A commit of the same offset is no move. */
TEST(group, the_pace_counts_only_moves)
{
    struct group_world w;

    group_world_init(&w);
    group_world_topic(&w, "t", 1);
    CHECK_EQ(pace_after_commit(&w, 0, 0), 0);
    CHECK_EQ(pace_after_commit(&w, 5000, 0), 0);
    CHECK_EQ(pace_after_commit(&w, 75000, 500), 80000);
    CHECK_EQ(pace_after_commit(&w, 1000, 505), 70000);
    group_world_failover(&w);
    CHECK_EQ(pace_after_commit(&w, 1000, 505), 70000);
    group_world_drop(&w);
}
