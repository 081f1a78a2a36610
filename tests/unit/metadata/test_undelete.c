/* The controller's part of `weir topics undelete`, and how long it remembers deleted topics. */
#include "cluster_world.h"
#include "metadata/kinds/deleted_topics.h"
#include "metadata/snapshot.h"
#include "proto/schema/DeleteTopics.h"
#include "proto/schema/UndeleteTopic.h"
#include "proto/undelete_codes.h"

enum { HOUR_MS = 3600000, NOT_IN_SYNC = -1, NO_LOG = -2 };

static const struct image *image_of(struct cluster *c)
{
    return ctl_image(c->w.c);
}

static struct uuid delete_named(struct ctl_world *w, const char *name)
{
    struct slice names[] = {SLICE(name)};
    struct DeleteTopicsResponse out = {0};

    ctl_world_call(w, decide_delete_topics, &(struct DeleteTopicsRequest){.topic_names = {names, 1}}, &out,
                   5);
    CHECK_EQ(out.responses.v[0].error_code, 0);
    return out.responses.v[0].topic_id;
}

/* Starts three brokers, which have the only partition of t. */
static void start_with_topic(struct cluster *c)
{
    cluster_start(c);
    CHECK_EQ(cluster_feature(c, FEATURE_ELR, 1, 1), 0);
    c->w.rules.keep_deleted_ms = HOUR_MS;
    for (int id = 1; id <= 3; id++)
        cluster_join(c, id, NULL);
    cluster_place(c, "t", 3, (int32_t[]){1, 2, 3});
}

static struct uuid delete_t(struct cluster *c)
{
    struct slice names[] = {SLICE("t")};
    struct DeleteTopicsResponse out = {0};

    cluster_call(c, decide_delete_topics, &(struct DeleteTopicsRequest){.topic_names = {names, 1}}, &out, 5);
    return out.responses.v[0].topic_id;
}

/* Begins to undelete the topic as t. ends[i] is the in-sync end of broker i + 1, or one of the values above. */
static enum err begin(struct cluster *c, struct uuid id, enum undelete_demand demand, const int64_t ends[3])
{
    struct UndeleteTopicRequest_Log logs[3];
    struct UndeleteTopicRequest in = {.action = UNDELETE_BEGIN,
                                      .topic_id = id,
                                      .name = SLICE("t"),
                                      .replaces = true,
                                      .replaces_undeleted = true,
                                      .demand = (int8_t)demand,
                                      .logs.v = logs};
    struct UndeleteTopicResponse out = {0};

    for (int i = 0; i < 3; i++)
        if (ends[i] != NO_LOG)
            logs[in.logs.n++] = (struct UndeleteTopicRequest_Log){
                .broker_id = i + 1,
                .directory_id = image_broker(image_of(c), i + 1)->reg.dirs.v[0],
                .in_sync_end = ends[i]};
    cluster_call(c, decide_undelete_topic, &in, &out, 0);
    return err_of_wire(out.error_code);
}

static const struct {
    const char *what, *isr;
    int64_t ends[3];
    int n_witnesses; /* 0 if the undeletion is refused */
    int64_t end_offset;
} holdings[] = {
    {"all logs", "123", {9, 7, 8}, 3, 7},
    {"one log that was in sync", "123", {NO_LOG, 7, NO_LOG}, 1, 7},
    {"two logs of restarted brokers", "123", {NOT_IN_SYNC, NOT_IN_SYNC, NO_LOG}, 2, 0},
    {"one log of a restarted broker", "123", {NOT_IN_SYNC, NO_LOG, NO_LOG}, 0, 0},
    {"the only witness has restarted", "1", {NOT_IN_SYNC, NO_LOG, NO_LOG}, 1, 0},
    {"a replica that had left the ISR", "12", {9, NO_LOG, 3}, 1, 9},
    {"only replicas that had left the ISR", "1", {NO_LOG, 5, 5}, 0, 0},
    {"no logs", "123", {NO_LOG, NO_LOG, NO_LOG}, 0, 0},
};

/* An undeletion needs logs that are sure to have all committed records, and takes back no others. */
TEST_EACH(undelete, needs_logs_with_all_committed_records, holdings)
{
    struct cluster c;

    start_with_topic(&c);
    if (strlen(row->isr) < 3)
        CHECK_OK(cluster_propose(&c, row->isr));
    const struct uuid id = delete_t(&c);

    CHECK_EQ(begin(&c, id, DEMAND_ALL_RECORDS, row->ends),
             row->n_witnesses > 0 ? E_OK : E_NOT_ENOUGH_REPLICAS);
    if (row->n_witnesses > 0) {
        CHECK_EQ(cluster_part(&c, "t", 0)->elr.n, row->n_witnesses);
        CHECK_EQ(image_deleted_topic(image_of(&c), id)->end_offsets[0], row->end_offset);
    } else {
        CHECK(!image_topic_by_name(image_of(&c), SLICE("t")));
        CHECK_OK(begin(&c, id, DEMAND_NOTHING, row->ends));
    }
    CHECK_EQ(cluster_part(&c, "t", 0)->unclean_epoch > 0, row->n_witnesses == 0);
    cluster_stop(&c);
}

/* The epochs of an undeleted topic exceed those of the topic that it replaces, which may have been undeleted too. */
TEST(undelete, leader_epochs_exceed_those_of_the_name)
{
    const int64_t ends[] = {1, 1, 1};
    struct UndeleteTopicResponse out = {0};
    struct cluster c;

    start_with_topic(&c);
    const struct uuid first = delete_t(&c);

    cluster_place(&c, "t", 3, (int32_t[]){1, 2, 3});
    const struct uuid second = delete_t(&c);

    CHECK_OK(begin(&c, first, DEMAND_ALL_LOGS, ends));
    CHECK_EQ(cluster_part(&c, "t", 0)->leader_epoch, EPOCHS_PER_LIFE);
    cluster_call(&c, decide_undelete_topic,
                 &(struct UndeleteTopicRequest){.action = UNDELETE_OPEN, .topic_id = first}, &out, 0);
    CHECK_OK(begin(&c, second, DEMAND_ALL_LOGS, ends));
    CHECK_EQ(cluster_part(&c, "t", 0)->leader_epoch, 2 * EPOCHS_PER_LIFE);
    cluster_stop(&c);
}

/* A client may remember the epochs of a topic that the controller has forgotten. */
TEST(undelete, leader_epochs_exceed_those_of_a_purged_topic)
{
    const int64_t ends[] = {1, 1, 1};
    struct UndeleteTopicResponse out = {0};
    struct cluster c;

    start_with_topic(&c);
    const struct uuid first = delete_t(&c);

    CHECK_OK(begin(&c, first, DEMAND_ALL_LOGS, ends));
    cluster_call(&c, decide_undelete_topic,
                 &(struct UndeleteTopicRequest){.action = UNDELETE_OPEN, .topic_id = first}, &out, 0);
    const struct uuid second = delete_t(&c);

    cluster_call(&c, decide_undelete_topic,
                 &(struct UndeleteTopicRequest){.action = UNDELETE_PURGE, .topic_id = second}, &out, 0);
    CHECK_EQ(out.error_code, 0);
    cluster_place(&c, "t", 3, (int32_t[]){1, 2, 3});
    CHECK_OK(begin(&c, delete_t(&c), DEMAND_ALL_LOGS, ends));
    CHECK_EQ(cluster_part(&c, "t", 0)->leader_epoch, 2 * EPOCHS_PER_LIFE);
    cluster_stop(&c);
}

/* The only log that is at hand may turn out to be short or damaged. A broker that is down then has to take its log back. */
TEST(undelete, a_witness_that_is_down_stays_a_witness)
{
    struct cluster c;

    start_with_topic(&c);
    CHECK_OK(cluster_propose(&c, "12"));
    const struct uuid id = delete_t(&c);

    CHECK(cluster_fence(&c, 2));
    CHECK_OK(begin(&c, id, DEMAND_ALL_RECORDS, (int64_t[]){9, NO_LOG, 3}));
    CHECK_EQ(cluster_part(&c, "t", 0)->elr.n, 2);
    CHECK(ids_has(cluster_part(&c, "t", 0)->elr, 2));
    cluster_stop(&c);
}

/* Neither time nor a purge takes the entry away that an unfinished undeletion needs. */
TEST(undelete, a_topic_that_is_being_undeleted_isnt_forgotten)
{
    struct UndeleteTopicResponse out = {0};
    struct cluster c;

    start_with_topic(&c);
    const struct uuid id = delete_t(&c);

    CHECK_OK(begin(&c, id, DEMAND_ALL_LOGS, (int64_t[]){1, 1, 1}));
    c.w.rules.keep_deleted_ms = 0;
    cluster_call(&c, decide_forget_deleted_topics, NULL, NULL, 0);
    cluster_call(&c, decide_undelete_topic,
                 &(struct UndeleteTopicRequest){.action = UNDELETE_PURGE, .topic_id = id}, &out, 0);
    CHECK_EQ(err_of_wire(out.error_code), E_INVALID_REQUEST);
    CHECK(image_deleted_topic(image_of(&c), id));
    cluster_stop(&c);
}

/* A snapshot has the deleted topics, with all that an undeletion needs. */
TEST(undelete, a_snapshot_has_the_deleted_topics)
{
    struct snapshot_writer writer;
    struct snapshot_reader reader;
    struct image *loaded;
    struct cluster c;

    start_with_topic(&c);
    const struct uuid id = delete_t(&c);
    struct bytes file = {.heap = c.w.heap};

    snapshot_start(&writer, c.w.heap, image_of(&c), NULL);
    while (snapshot_write_batch(&writer, SNAPSHOT_BATCH_MAX, &file))
        continue;
    snapshot_end(&writer);
    snapshot_read_start(&reader, ctl_free_list(c.w.c));
    for (size_t at = 0, used; at < file.len; at += used)
        CHECK_OK(snapshot_read_batch(&reader, slice_of(file.p + at, file.len - at), &used));
    CHECK_OK(snapshot_read_end(&reader, 1, 1, &loaded));
    CHECK(slice_eq(image_deleted_topic(loaded, id)->records, image_deleted_topic(image_of(&c), id)->records));
    CHECK_EQ(image_deleted_topic(loaded, id)->n_partitions, 1);
    image_unref(loaded, ctl_free_list(c.w.c));
    bytes_drop(&file);
    cluster_stop(&c);
}

/* Tests that create and delete topics in a loop take bounded memory, and push out no deleted topic of another user. */
TEST(undelete, a_loop_of_deletions_pushes_out_only_its_own_topics)
{
    struct ctl_world w;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    w.rules.keep_deleted_ms = HOUR_MS;
    w.user.name = SLICE("billing");
    CHECK_EQ(ctl_world_topic(&w, "orders", 3, 1)->error_code, 0);
    const struct uuid orders = delete_named(&w, "orders");

    w.user.name = SLICE("tests");
    for (int i = 0; i < 400; i++) {
        CHECK_EQ(ctl_world_topic(&w, "trial", 100, 1)->error_code, 0);
        delete_named(&w, "trial");
    }
    CHECK(ctl_image(w.c)->deleted_topics.bytes > 2 << 20);
    ctl_world_call(&w, decide_forget_deleted_topics, NULL, NULL, 0);
    CHECK(ctl_image(w.c)->deleted_topics.bytes < (2 << 20) + 10000);
    CHECK(ctl_image(w.c)->deleted_topics.count > 100);
    CHECK(image_deleted_topic(ctl_image(w.c), orders));
    ctl_world_stop(&w);
}

/* An entry comes from a disk, so records in it that make no topic give an error, and reach no assertion. */
TEST(undelete, an_invalid_entry_is_refused)
{
    struct UndeleteTopicResponse out = {0};
    struct cluster c;

    start_with_topic(&c);
    const struct uuid id = delete_t(&c);
    const struct slice records = image_deleted_topic(image_of(&c), id)->records;

    for (size_t at = 0; at < records.len; at++) {
        struct image *draft = image_draft(image_of(&c), ctl_free_list(c.w.c));
        uint8_t *damaged = (uint8_t *)arena_copy(&c.w.arena, records).p;
        struct ctl_out o = {.rules = &c.w.rules, .arena = &c.w.arena, .work = &c.w.arena};
        const struct UndeleteTopicRequest in = {
            .action = UNDELETE_BEGIN, .topic_id = id, .name = SLICE("t"), .demand = DEMAND_NOTHING};

        damaged[at] ^= 0x81;
        image_replay(draft, ctl_free_list(c.w.c),
                     &(struct meta_record){
                         .type = RECORD_NO_OP,
                         .no_op = {.topic_id = id, .deleted_ms = 1, .records = {damaged, records.len}}});
        decide_undelete_topic(draft, &in, &out, &o);
        each (emitted, o.records) /* asserts that the record is valid */
            image_replay(draft, ctl_free_list(c.w.c), &emitted->record);
        image_unref(draft, ctl_free_list(c.w.c));
    }
    cluster_stop(&c);
}
