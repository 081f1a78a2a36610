/* The offsets of deleted topics, and their way back to an undeleted topic. */
#include "base/fairness/account.h"
#include "base/text/text.h"
#include "group_world.h"

/* The ids of the topic t: before its deletion, when it is created anew, and when it is undeleted. */
static const struct uuid OLD = {{'t'}}, NEWER = {{2}}, UNDELETED = {{3}};

static int16_t commit(struct group_world *w, const char *group, struct uuid id, int32_t partition,
                      int64_t offset)
{
    struct OffsetCommitRequest *in = BUILD_REQUEST(&w->arena, OffsetCommit, .group = group, .topic = "t",
                                                   .topic_id = id, .partition = partition, .offset = offset);

    in->topics.v->partitions.v->committed_metadata = SLICE("hi");
    in->topics.v->partitions.v->committed_leader_epoch = 7;
    return GROUP_OUT(group_world_send(w, API_OffsetCommit, 10, in), OffsetCommit)
        ->topics.v->partitions.v->error_code;
}

/* The group g has committed 10 and 11 in the two partitions of t. */
static void begin(struct group_world *w)
{
    group_world_init(w);
    group_world_topic(w, "t", 2);
    CHECK_EQ(commit(w, "g", OLD, 0, 10), 0);
    CHECK_EQ(commit(w, "g", OLD, 1, 11), 0);
}

static void delete_topic(struct group_world *w)
{
    group_world_delete_topic(w, "t", true);
    group_world_run(w, 0);
}

static const struct UndeleteOffsetsResponse_Coordinator *give_back(struct group_world *w)
{
    return group_world_undelete_offsets(w, OLD, UNDELETED, SIZE_MAX);
}

/* Undeletes t as `name`, and returns the offset that g then has in partition 0. */
static int64_t undelete_as(struct group_world *w, const char *name)
{
    group_world_undelete_topic(w, OLD, name, UNDELETED);
    group_world_run(w, 0);
    CHECK_EQ(give_back(w)->error_code, 0);
    return group_world_committed(w, "g", name, 0);
}

static bool is_saved_offset(const struct group_log_entry *e)
{
    return e->key.len >= 2 && get_be16(e->key.p) == 0x7000;
}

/* Returns how many saved offsets a compacted log would have. */
static int count_saved(const struct group_world *w)
{
    int n = 0;

    for (int i = 0; i < w->log_n; i++) {
        bool counts = is_saved_offset(&w->log[i]) && w->log[i].value.p;

        for (int later = i + 1; counts && later < w->log_n; later++)
            counts = !slice_eq(w->log[later].key, w->log[i].key);
        n += counts;
    }
    return n;
}

/* An undeleted topic gets the offsets and their metadata back, without the old leader epochs, even after a failover. */
TEST(saved_offsets, come_back_after_a_failover)
{
    struct OffsetFetchRequest_OffsetFetchRequestGroup all = {.group_id = SLICE("g"), .topics = {NULL, -1}};
    const struct OffsetFetchRequest fetch = {.groups = {&all, 1}};
    struct group_world w;

    begin(&w);
    delete_topic(&w);
    group_world_failover(&w);
    CHECK_EQ(GROUP_OUT(group_world_send(&w, API_OffsetFetch, 9, &fetch), OffsetFetch)->groups.v->topics.n, 0);
    CHECK_EQ(undelete_as(&w, "t"), 10);
    group_world_failover(&w);
    const struct OffsetFetchResponse_OffsetFetchResponseTopics *got =
        GROUP_OUT(group_world_send(&w, API_OffsetFetch, 9, &fetch), OffsetFetch)->groups.v->topics.v;
    CHECK_EQ(got->partitions.v[1].committed_offset, 11);
    CHECK_EQ(got->partitions.v[1].committed_leader_epoch, -1);
    CHECK(slice_is(got->partitions.v[1].metadata, "hi"));
    group_world_drop(&w);
}

/* A saved offset has these bytes, which later versions must read. It is in the batch of the offset's tombstone. */
TEST(saved_offsets, record_has_its_golden_bytes)
{
    static const uint8_t key[] = {0x70, 0, 0, 1, 'g', 't', [21] = 0, 0, 0, 1};
    static const uint8_t value[] = {0, 0, 0, 0, 0, 0, 0, 0, 0, 11, 3, 'h', 'i', 0};
    struct group_world w;

    begin(&w);
    w.appends = 0;
    delete_topic(&w);
    CHECK_EQ(w.appends, 1);
    CHECK(slice_eq(w.log[w.log_n - 2].key, slice_of(key, sizeof(key))));
    CHECK(slice_eq(w.log[w.log_n - 2].value, slice_of(value, sizeof(value))));
    CHECK(!w.log[w.log_n - 1].value.p);
    group_world_drop(&w);
}

/* Nothing is saved for a topic that can't be undeleted. */
TEST(saved_offsets, need_the_entry_of_the_topic)
{
    struct group_world w;

    begin(&w);
    group_world_delete_topic(&w, "t", false);
    group_world_run(&w, 0);
    CHECK_EQ(w.log_n, 4); /* two commits and two tombstones */
    group_world_drop(&w);
}

/* A coordinator that begins after the deletion saves the offsets. It spares an offset without a topic id, which may be a newer topic's. */
TEST(saved_offsets, are_saved_by_a_later_coordinator)
{
    struct group_world w;

    begin(&w);
    group_world_delete_topic(&w, "t", true);
    group_world_failover(&w);
    group_world_topic_with_id(&w, "t", NEWER, 2);
    CHECK_EQ(group_world_commit(&w, "other", "t", 0, 3), 0);
    CHECK_EQ(undelete_as(&w, "u"), 10);
    CHECK_EQ(group_world_committed(&w, "other", "t", 0), 3);
    group_world_drop(&w);
}

static const struct overwrite {
    const char *name;
    bool is_transactional, knows_deletion;
} OVERWRITES[] = {{"plain", false, true}, {"transactional", true, true}, {"with_an_old_image", false, false}};

/* A commit to a new topic of the same name may come before the coordinator has handled the deletion. Both offsets survive. */
TEST_EACH(saved_offsets, are_saved_before_they_are_overwritten, OVERWRITES)
{
    const struct step_producer producer = {.id = 5};
    struct group_world w;

    begin(&w);
    if (row->knows_deletion)
        group_world_delete_topic(&w, "t", true);
    w.producer = row->is_transactional ? &producer : NULL;
    CHECK_EQ(commit(&w, "g", NEWER, 0, 1), 0);
    w.producer = NULL;
    if (!row->knows_deletion)
        delete_topic(&w);
    group_world_transaction_ended(&w, producer.id, true);
    group_world_topic_with_id(&w, "t", NEWER, 2);
    group_world_failover(&w);
    CHECK_EQ(undelete_as(&w, "u"), 10);
    CHECK_EQ(group_world_committed(&w, "g", "t", 0), 1);
    group_world_drop(&w);
}

/* A commit that was checked before the deletion may reach the coordinator after it. That offset is the one that comes back. */
TEST(saved_offsets, include_a_late_commit)
{
    struct group_world w;

    begin(&w);
    delete_topic(&w);
    CHECK_EQ(commit(&w, "g", OLD, 0, 12), 0);
    CHECK_EQ(undelete_as(&w, "t"), 12);
    group_world_drop(&w);
}

/* An undeletion that replaces a newer topic waits until that topic's offsets are saved, so the newer topic can be undeleted in turn. */
TEST(saved_offsets, of_a_replaced_topic_are_kept)
{
    const struct uuid last = {{4}};
    struct group_world w;

    begin(&w);
    delete_topic(&w);
    group_world_topic_with_id(&w, "t", NEWER, 2);
    CHECK_EQ(commit(&w, "g", NEWER, 0, 1), 0);
    group_world_delete_topic(&w, "t", true);
    group_world_undelete_topic(&w, OLD, "t", UNDELETED);
    CHECK_EQ(give_back(&w)->error_code, err_wire(E_COORDINATOR_LOAD_IN_PROGRESS));
    CHECK_EQ(give_back(&w)->restored, 1);
    CHECK_EQ(group_world_committed(&w, "g", "t", 0), 10);
    group_world_undelete_topic(&w, NEWER, "u", last);
    CHECK_EQ(group_world_undelete_offsets(&w, NEWER, last, SIZE_MAX)->restored, 1);
    CHECK_EQ(group_world_committed(&w, "g", "u", 0), 1);
    group_world_drop(&w);
}

/* Only the topic that the metadata names as the deleted topic's successor gets the offsets. */
TEST(saved_offsets, go_to_no_other_topic)
{
    struct group_world w;

    begin(&w);
    delete_topic(&w);
    group_world_topic_with_id(&w, "t", UNDELETED, 2);
    CHECK_EQ(give_back(&w)->error_code, err_wire(E_UNKNOWN_TOPIC_ID));
    CHECK_EQ(group_world_committed(&w, "g", "t", 0), -1);
    group_world_drop(&w);
}

/* An offset that the group has in the undeleted topic stays, so a repeated request writes nothing. */
TEST(saved_offsets, replace_no_newer_offset)
{
    struct group_world w;

    begin(&w);
    delete_topic(&w);
    group_world_undelete_topic(&w, OLD, "t", UNDELETED);
    CHECK_EQ(commit(&w, "g", UNDELETED, 0, 2), 0);
    CHECK_EQ(give_back(&w)->restored, 1);
    CHECK_EQ(group_world_committed(&w, "g", "t", 0), 2);
    CHECK_EQ(group_world_committed(&w, "g", "t", 1), 11);
    w.appends = 0;
    CHECK_EQ(give_back(&w)->restored, 1);
    CHECK_EQ(w.appends, 0);
    group_world_drop(&w);
}

/* If the undeleted partition has lost records, the group gets its end, and so skips none of the next records. */
TEST(saved_offsets, are_lowered_to_the_end_of_the_partition)
{
    const int64_t ends[] = {4, 20};
    const struct offsets_undeletion in = {OLD, UNDELETED, ends, 2, SIZE_MAX};
    struct group_world w;

    begin(&w);
    delete_topic(&w);
    group_world_undelete_topic(&w, OLD, "t", UNDELETED);
    w.next_out = proto_new(&UndeleteOffsetsResponse_Coordinator_type, &w.arena, 1);
    (void)group_world_send(&w, API_UndeleteOffsets, 0, &in);
    CHECK_EQ(group_world_committed(&w, "g", "t", 0), 4);
    CHECK_EQ(group_world_committed(&w, "g", "t", 1), 11);
    group_world_drop(&w);
}

/* One request writes a limited number of bytes, and says how many offsets remain. */
TEST(saved_offsets, come_back_in_portions)
{
    struct group_world w;

    begin(&w);
    delete_topic(&w);
    group_world_undelete_topic(&w, OLD, "t", UNDELETED);
    CHECK_EQ(group_world_undelete_offsets(&w, OLD, UNDELETED, 0)->remaining, 1);
    CHECK_EQ(group_world_undelete_offsets(&w, OLD, UNDELETED, 0)->remaining, 0);
    CHECK_EQ(group_world_committed(&w, "g", "t", 1), 11);
    group_world_drop(&w);
}

/* A group with members gets no offsets. The response lists them instead. */
TEST(saved_offsets, of_a_group_with_members_are_listed)
{
    struct group_request *member;
    struct group_world w;

    begin(&w);
    group_world_stable(&w, "g", &member, 1);
    delete_topic(&w);
    CHECK_EQ(undelete_as(&w, "t"), -1);
    const struct UndeleteOffsetsResponse_Coordinator *out = give_back(&w);
    CHECK_EQ(out->restored, 0);
    CHECK_EQ(out->busy_groups.n, 1);
    CHECK(slice_is(out->busy_groups.v->group_id, "g"));
    CHECK_EQ(out->busy_groups.v->offsets.n, 2);
    CHECK_EQ(out->busy_groups.v->offsets.v[1].offset, 11);
    group_world_drop(&w);
}

/* Saved offsets keep no group alive, but count for its owner. A group that has expired comes back, and has that owner again. */
TEST(saved_offsets, outlive_their_group)
{
    struct group_world w;

    group_world_init(&w);
    group_world_log_in(&w, "alice");
    struct account *alice = account_ref(w.user);
    group_world_topic(&w, "t", 2);
    CHECK_EQ(commit(&w, "g", OLD, 0, 10), 0);
    group_world_log_in(&w, "admin");
    delete_topic(&w);
    group_world_run(&w, w.config.offsets_retention_check_ms);
    CHECK_STR(group_world_state(&w, "g"), "Dead");
    CHECK(account_used(alice, ACCOUNT_GROUPS) > 0);
    CHECK_EQ(account_used(alice, ACCOUNT_GROUP_LIST), 0);
    CHECK_EQ(undelete_as(&w, "t"), 10);
    CHECK(account_used(alice, ACCOUNT_GROUP_LIST) > 0);
    account_unref(alice);
    group_world_drop(&w);
}

/* A group that an operator has deleted doesn't come back with the topic. */
TEST(saved_offsets, are_deleted_with_their_group)
{
    struct slice id = SLICE("g");
    const struct DeleteGroupsRequest in = {.groups_names = {&id, 1}};
    struct group_world w;

    begin(&w);
    delete_topic(&w);
    (void)group_world_send(&w, API_DeleteGroups, 2, &in);
    CHECK_EQ(count_saved(&w), 0);
    CHECK_EQ(undelete_as(&w, "t"), -1);
    group_world_drop(&w);
}

static const struct forgetting {
    const char *name;
    bool fails_over;
} FORGETTINGS[] = {{"at_once", false}, {"by_a_later_coordinator", true}};

/* When the topic can't be undeleted any more, its saved offsets leave the log and the memory. */
TEST_EACH(saved_offsets, are_deleted_with_the_entry_of_the_topic, FORGETTINGS)
{
    struct group_world w;

    begin(&w);
    delete_topic(&w);
    CHECK_EQ(count_saved(&w), 2);
    group_world_forget_topic(&w, OLD);
    if (row->fails_over)
        group_world_failover(&w);
    group_world_run(&w, w.config.offsets_retention_check_ms);
    CHECK_EQ(count_saved(&w), 0);
    CHECK_EQ(account_used(w.user, ACCOUNT_GROUPS), 0);
    group_world_drop(&w);
}

/* A coordinator whose image doesn't show the deletion yet keeps the saved offsets that it finds in its log. */
TEST(saved_offsets, survive_an_image_that_is_older_than_the_log)
{
    struct group_world w;

    begin(&w);
    struct image *before = image_ref(w.image);
    delete_topic(&w);
    struct image *after = w.image;
    w.image = before;
    group_world_failover(&w);
    group_world_run(&w, 0);
    w.image = after;
    CHECK_EQ(undelete_as(&w, "t"), 10);
    image_unref(before, &w.free_list);
    group_world_drop(&w);
}

/* A client that creates and deletes topics in a loop can't fill the memory with saved offsets: its commits go on, and an event warns. */
TEST(saved_offsets, leave_room_for_commits)
{
    struct group_world w;

    group_world_init(&w);
    w.config.memory_max = 200000;
    groups_configure(w.groups, &w.config);
    for (int i = 1; i <= 1000; i++) {
        const struct uuid id = {{9, (uint8_t)(i >> 8), (uint8_t)i}};

        group_world_topic_with_id(&w, "t", id, 1);
        CHECK_EQ(commit(&w, "g", id, 0, i), 0);
        delete_topic(&w);
    }
    CHECK(heap_used(w.state) < w.config.memory_max * 6 / 10);
    CHECK(strstr(w.last_event, "group g won't get its offsets back"));
    CHECK_EQ(commit(&w, "new", NEWER, 0, 1), 0);
    group_world_drop(&w);
}
