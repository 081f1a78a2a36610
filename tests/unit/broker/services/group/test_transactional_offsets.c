/* Offsets that are committed in a transaction take effect when it commits, and are dropped if it aborts. */
#include "group_client.h"
#include "proto/schema/DeleteGroups.h"
#include "proto/schema/OffsetCommit.h"
#include "proto/schema/OffsetDelete.h"
#include "proto/schema/OffsetFetch.h"

static const int64_t A_DAY_MS = 86400000;
enum { FIRST = 100, SECOND = 200 /* producers */ };

/* Sends the equivalent of TxnOffsetCommit for partition 0 of topic t. */
static int16_t commit_as(struct group_world *w, int64_t producer_id, const char *group, const char *member,
                         int32_t generation, int64_t offset)
{
    const void *in = BUILD_REQUEST(&w->arena, OffsetCommit, .group = group, .member = member,
                                   .generation = generation, .topic = "t", .offset = offset);
    struct step_producer producer = {.id = producer_id, .epoch = 0};
    const struct OffsetCommitResponse *out;

    w->producer = &producer;
    out = GROUP_OUT(group_world_send(w, API_OffsetCommit, 8, in), OffsetCommit);
    w->producer = NULL;
    return out->topics.v[0].partitions.v[0].error_code;
}

static int16_t commit(struct group_world *w, int64_t producer_id, int64_t offset)
{
    return commit_as(w, producer_id, "g", "", -1, offset);
}

static int64_t committed(struct group_world *w)
{
    return group_world_committed(w, "g", "t", 0);
}

/* Sends OffsetFetch with require_stable. topics == NULL: requests all offsets of the group. */
static const struct OffsetFetchResponse_OffsetFetchResponseGroup *fetch_stable(
    struct group_world *w, struct OffsetFetchRequest_OffsetFetchRequestTopics *topics)
{
    struct OffsetFetchRequest *in = proto_new(&OffsetFetchRequest_type, &w->arena, 1);

    in->require_stable = true;
    PROTO_ARRAY_NEW(&w->arena, OffsetFetchRequest_OffsetFetchRequestGroup, in->groups, 1);
    in->groups.v[0].group_id = SLICE("g");
    in->groups.v[0].topics.v = topics;
    in->groups.v[0].topics.n = topics ? 1 : -1;
    return &GROUP_OUT(group_world_send(w, API_OffsetFetch, 9, in), OffsetFetch)->groups.v[0];
}

static bool is_stable(struct group_world *w)
{
    int32_t partition = 0;
    struct OffsetFetchRequest_OffsetFetchRequestTopics t = {.name = SLICE("t"),
                                                            .partition_indexes = {&partition, 1}};
    int16_t err = fetch_stable(w, &t)->topics.v[0].partitions.v[0].error_code;

    CHECK(err == 0 || err == err_wire(E_UNSTABLE_OFFSET_COMMIT));
    return err == 0;
}

/* A group coordinator that has lost leadership returns no offsets to an OffsetFetch with require_stable. A stale offset would make a
 * consumer process records twice. */
TEST(group_transactions, stable_offset_is_returned_by_the_leader_only)
{
    struct group_world w;

    group_world_init(&w);
    (void)group_world_commit(&w, "g", "t", 0, 1);
    w.append = E_NOT_LEADER_OR_FOLLOWER;
    CHECK(fetch_stable(&w, NULL)->error_code != 0);
    w.append = E_OK;
    CHECK_EQ(fetch_stable(&w, NULL)->error_code, 0);
    CHECK_EQ(committed(&w), 1);
    group_world_drop(&w);
}

/* A transactional offset becomes visible only when its transaction commits. */
TEST(group_transactions, offset_is_visible_after_commit)
{
    struct group_world w;

    group_world_init(&w);
    (void)group_world_commit(&w, "g", "t", 0, 1);
    CHECK_EQ(commit(&w, FIRST, 5), 0);
    CHECK_EQ(committed(&w), 1);
    group_world_transaction_ended(&w, FIRST, true);
    CHECK_EQ(committed(&w), 5);
    group_world_drop(&w);
}

/* An aborted transaction leaves no offset behind, even if the group had no offset before. */
TEST(group_transactions, aborted_offset_is_dropped)
{
    struct group_world w;

    group_world_init(&w);
    CHECK_EQ(commit(&w, FIRST, 5), 0);
    group_world_transaction_ended(&w, FIRST, false);
    CHECK_EQ(committed(&w), -1);
    (void)group_world_commit(&w, "g", "t", 0, 1);
    CHECK_EQ(commit(&w, FIRST, 6), 0);
    group_world_transaction_ended(&w, FIRST, false);
    CHECK_EQ(committed(&w), 1);
    CHECK(is_stable(&w));
    group_world_drop(&w);
}

/* After a failover, the new coordinator knows the pending offsets and the outcome of earlier transactions. */
TEST(group_transactions, pending_offset_survives_failover)
{
    struct group_world w;

    group_world_init(&w);
    (void)group_world_commit(&w, "g", "t", 0, 1);
    CHECK_EQ(commit(&w, FIRST, 5), 0);
    group_world_failover(&w);
    CHECK_EQ(committed(&w), 1);
    CHECK(!is_stable(&w));
    group_world_transaction_ended(&w, FIRST, true);
    CHECK_EQ(committed(&w), 5);
    CHECK_EQ(commit(&w, FIRST, 6), 0);
    group_world_transaction_ended(&w, FIRST, false);
    group_world_failover(&w);
    CHECK_EQ(committed(&w), 5);
    CHECK(is_stable(&w));
    group_world_drop(&w);
}

/* A plain OffsetCommit overrides an offset that an open transaction has written earlier, whether that transaction then commits or
 * aborts. */
TEST(group_transactions, later_plain_commit_overrides_a_pending_offset)
{
    struct group_world w;

    for (int commits = 0; commits < 2; commits++) {
        group_world_init(&w);
        CHECK_EQ(commit(&w, FIRST, 5), 0);
        (void)group_world_commit(&w, "g", "t", 0, 9);
        group_world_transaction_ended(&w, FIRST, commits);
        CHECK_EQ(committed(&w), 9);
        group_world_failover(&w);
        CHECK_EQ(committed(&w), 9);
        group_world_drop(&w);
    }
}

/* If two transactions commit offsets for the same partition, the offset that was written later wins, whichever transaction ends first. */
TEST(group_transactions, later_offset_wins_between_two_transactions)
{
    struct group_world w;

    group_world_init(&w);
    CHECK_EQ(commit(&w, FIRST, 5), 0);
    CHECK_EQ(commit(&w, SECOND, 6), 0);
    group_world_transaction_ended(&w, FIRST, false);
    CHECK_EQ(committed(&w), -1);
    CHECK(!is_stable(&w));
    group_world_transaction_ended(&w, SECOND, true);
    CHECK_EQ(committed(&w), 6);
    CHECK(is_stable(&w));
    CHECK_EQ(commit(&w, FIRST, 7), 0);
    CHECK_EQ(commit(&w, SECOND, 8), 0);
    group_world_transaction_ended(&w, SECOND, true);
    group_world_transaction_ended(&w, FIRST, true);
    CHECK_EQ(committed(&w), 8);
    group_world_drop(&w);
}

/* If a transaction commits two offsets for the same partition, the second one wins. */
TEST(group_transactions, last_commit_of_a_transaction_counts)
{
    struct group_world w;

    group_world_init(&w);
    CHECK_EQ(commit(&w, FIRST, 5), 0);
    CHECK_EQ(commit(&w, FIRST, 6), 0);
    group_world_transaction_ended(&w, FIRST, true);
    CHECK_EQ(committed(&w), 6);
    group_world_drop(&w);
}

/* OffsetFetch with require_stable returns UNSTABLE_OFFSET_COMMIT for a pending offset. A fetch of all offsets lists only partitions that
 * have a committed offset. */
TEST(group_transactions, unstable_offsets_are_reported)
{
    struct group_world w;
    const struct OffsetFetchResponse_OffsetFetchResponseGroup *all;

    group_world_init(&w);
    CHECK_EQ(commit(&w, FIRST, 5), 0);
    CHECK(!is_stable(&w));
    CHECK_EQ(fetch_stable(&w, NULL)->topics.n, 0);
    (void)group_world_commit(&w, "g", "t", 0, 9);
    (void)group_world_commit(&w, "g", "t", 1, 3);
    all = fetch_stable(&w, NULL);
    CHECK_EQ(all->topics.n, 1);
    CHECK_EQ(all->topics.v[0].partitions.n, 2);
    CHECK_EQ(all->topics.v[0].partitions.v[0].error_code, err_wire(E_UNSTABLE_OFFSET_COMMIT));
    CHECK_EQ(all->topics.v[0].partitions.v[0].committed_offset, -1);
    CHECK_EQ(all->topics.v[0].partitions.v[1].committed_offset, 3);
    group_world_drop(&w);
}

/* If the append to __consumer_offsets fails, TxnOffsetCommit returns an error and leaves no pending offset. */
TEST(group_transactions, failed_append_leaves_no_pending_offset)
{
    struct group_world w;

    group_world_init(&w);
    w.append = E_COORDINATOR_NOT_AVAILABLE;
    CHECK_EQ(commit(&w, FIRST, 5), err_wire(E_COORDINATOR_NOT_AVAILABLE));
    w.append = E_OK;
    CHECK(is_stable(&w));
    group_world_transaction_ended(&w, FIRST, true);
    CHECK_EQ(committed(&w), -1);
    group_world_drop(&w);
}

/* ---- Membership checks ---- */

static const struct {
    const char *what;
    const char *member; /* "" or an unknown id; NULL: the real member's id */
    int32_t generation;
    const char *group;
    enum err err;
} committers[] = {
    {"member of this generation", NULL, 1, "g", E_OK},
    {"member of an old generation", NULL, 0, "g", E_ILLEGAL_GENERATION},
    {"unknown member", "x", 1, "g", E_UNKNOWN_MEMBER_ID},
    {"old client", "", -1, "g", E_OK},
    {"old client, new group", "", -1, "new", E_OK},
    {"unknown group", "x", 1, "new", E_ILLEGAL_GENERATION},
};
/* A transactional commit is refused for an unknown member or an old generation. Old clients send no member id and aren't checked. */
TEST_EACH(group_transactions, only_members_commit, committers)
{
    struct group_world w;
    struct group_request *a[1];

    group_world_init(&w);
    group_world_stable(&w, "g", a, 1);
    CHECK_EQ(commit_as(&w, FIRST, row->group, row->member ? row->member : joined_member_id(a[0]),
                       row->generation, 5),
             err_wire(row->err));
    group_world_transaction_ended(&w, FIRST, true);
    CHECK_EQ(group_world_committed(&w, row->group, "t", 0), row->err ? -1 : 5);
    group_world_drop(&w);
}

/* In a consumer protocol group, TxnOffsetCommit with a stale member epoch is refused. The error is ILLEGAL_GENERATION, because producers
 * don't know STALE_MEMBER_EPOCH. */
TEST(group_transactions, stale_member_epoch_gets_illegal_generation)
{
    struct group_world w;
    struct group_client c = {.id = "m", .topics = 1};

    group_world_init(&w);
    group_world_topic(&w, "a", 1);
    CHECK_EQ(group_client_heartbeat(&w, &c), 0);
    CHECK_EQ(commit_as(&w, FIRST, "g", "m", c.epoch, 5), 0);
    CHECK_EQ(commit_as(&w, FIRST, "g", "m", c.epoch - 1, 6), err_wire(E_ILLEGAL_GENERATION));
    CHECK_EQ(commit_as(&w, FIRST, "g", "x", c.epoch, 6), err_wire(E_UNKNOWN_MEMBER_ID));
    CHECK_EQ(commit_as(&w, SECOND, "g", "", -1, 7), 0);
    group_world_transaction_ended(&w, FIRST, true);
    CHECK_EQ(committed(&w), 5);
    group_world_drop(&w);
}

/* ---- Expiry and deletion ---- */

/* An offset and its group don't expire while an open transaction has a pending offset for the partition. */
TEST(group_transactions, pending_offset_does_not_expire)
{
    struct group_world w;

    group_world_init(&w);
    (void)group_world_commit(&w, "g", "t", 0, 1);
    CHECK_EQ(commit(&w, FIRST, 5), 0);
    group_world_run(&w, 9 * A_DAY_MS);
    CHECK_EQ(committed(&w), 1);
    group_world_transaction_ended(&w, FIRST, false);
    group_world_run(&w, A_DAY_MS);
    CHECK_EQ(committed(&w), -1);
    CHECK_STR(group_world_state(&w, "g"), "Dead");
    group_world_drop(&w);
}

/* Deleting a group, an offset or a topic also deletes the matching offset of an open transaction. Committing the transaction doesn't
 * restore it. */
TEST(group_transactions, deleted_offset_does_not_come_back)
{
    struct slice name = SLICE("g");
    struct DeleteGroupsRequest group = {.groups_names = {&name, 1}};
    struct OffsetDeleteRequest_OffsetDeleteRequestPartition p = {.partition_index = 0};
    struct OffsetDeleteRequest_OffsetDeleteRequestTopic t = {.name = SLICE("t"), .partitions = {&p, 1}};
    struct OffsetDeleteRequest offset = {.group_id = name, .topics = {&t, 1}};

    for (int how = 0; how < 3; how++) {
        struct group_world w;

        group_world_init(&w);
        CHECK_EQ(commit(&w, FIRST, 5), 0);
        if (how == 0) {
            CHECK_EQ(GROUP_OUT(group_world_send(&w, API_DeleteGroups, 2, &group), DeleteGroups)
                         ->results.v[0]
                         .error_code,
                     0);
        } else if (how == 1) {
            CHECK_EQ(GROUP_OUT(group_world_send(&w, API_OffsetDelete, 0, &offset), OffsetDelete)->error_code,
                     0);
        } else {
            step_effects_reset(&w.fx);
            groups_topic_deleted(w.groups, SLICE("t"), (struct uuid){.b = {1}});
            groups_tick(w.groups, w.now, &w.fx);
            CHECK_EQ(w.fx.records.n, 1);
            groups_appended(w.groups, &w.fx, E_OK, w.now);
        }
        CHECK(is_stable(&w));
        group_world_transaction_ended(&w, FIRST, true);
        CHECK_EQ(committed(&w), -1);
        group_world_drop(&w);
    }
}
