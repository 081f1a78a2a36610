/* Tests the dead-letter queue in a complete node. The group g reads the topic t, and its dead letters go to dlq.t. */
#include "base/fairness/account.h"
#include "broker/node/node.h"
#include "broker/security/authorize.h"
#include "broker/services/share/leader/dead_letter_batch.h"
#include "proto/schema/CreateAcls.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/ReadShareGroupStateSummary.h"
#include "tests/unit/broker/services/share/share_world.h"

static struct share_world world_new(const char *setting)
{
    struct share_world w = share_world_new(1, setting, 0);

    share_set(&w, "errors.deadletterqueue.topic.name", "dlq.t");
    share_set(&w, "errors.deadletterqueue.copy.record.enable", "true");
    return w;
}

static void create_queue(struct share_world *w, const char *name, const char *enable)
{
    CHECK_EQ(node_topic(w->node, name, 1,
                        &(struct node_setting){"errors.deadletterqueue.group.enable", enable}, 1),
             0);
}

static void produce_and_reject(struct share_world *w, int n)
{
    share_produce(w, 0, n);
    (void)share_fetch_next(w, 1);
    CHECK_EQ(share_ack(w, 1, 0, n - 1, ACK_REJECT), 0);
}

static int64_t stored_start_offset(struct share_world *w)
{
    struct ReadShareGroupStateSummaryRequest *in = node_in(w->node, 0, API_ReadShareGroupStateSummary);
    struct ReadShareGroupStateSummaryRequest_PartitionData partition = {0};
    struct ReadShareGroupStateSummaryRequest_ReadStateSummaryData topic = {w->topic, {&partition, 1}};
    const struct ReadShareGroupStateSummaryResponse *out;

    *in = (struct ReadShareGroupStateSummaryRequest){SLICE("g"), {&topic, 1}};
    out = node_request(w->node, 0, -1, in);
    CHECK_EQ(out->results.v[0].partitions.v[0].error_code, 0);
    return out->results.v[0].partitions.v[0].start_offset;
}

/* Also checks that they have the values of the first records, in order. */
static int count_letters(struct share_world *w)
{
    return node_records(
        w->node, node_fetched(node_request(w->node, 0, 12, node_fetch_in(w->node, 0, "dlq.t", 0, 0, 0, 0))),
        0, 0);
}

/* While the topic is missing, rejected records are neither archived nor delivered. Their letters are written later, even after a crash. */
TEST(dead_letters, failed_write_is_repeated_after_a_crash)
{
    struct share_world w = world_new(NULL);

    produce_and_reject(&w, 1200);
    node_run(w.node, 10000);
    CHECK_EQ(stored_start_offset(&w), 0);
    share_world_restart(&w);
    CHECK_STR(share_fetch_next(&w, 1), "");
    sim_cache_drop(w.node->sim, 1, "/data/0/t-0");
    create_queue(&w, "dlq.t", "true");
    node_run(w.node, 3000);
    CHECK_EQ(count_letters(&w), 1200);
    CHECK_EQ(stored_start_offset(&w), 1200);
    node_world_drop(w.node);
}

/* Whenever the node crashes or stops after a confirmed rejection, the letters are written at least once, and nothing leaks. */
TEST(dead_letters, no_moment_of_a_crash_or_stop_loses_a_letter)
{
    for (int i = 0; i < 24; i++) {
        struct share_world w = world_new(NULL);

        create_queue(&w, "dlq.t", "true");
        share_produce(&w, 0, 3);
        CHECK_STR(share_fetch_next(&w, 1), "0-2x1");
        node_run(w.node, 5000);
        sim_cache_drop(w.node->sim, 1, "/data/0/t-0"); /* so that the copy waits for the disk */
        sim_disk_slow(w.node->sim, 1, "/data/0", 2 * NS_PER_MS, SIM_FOREVER);
        CHECK_EQ(share_ack(&w, 1, 0, 2, ACK_REJECT), 0);
        (void)sim_run(w.node->sim, NULL, NULL, INT64_C(4000) << (i / 2));
        if (i % 2) {
            node_world_stop(w.node);
            node_world_start(w.node);
        }
        share_world_restart(&w);
        CHECK_STR(share_fetch_next(&w, 1), "");
        CHECK(node_offset(w.node, "dlq.t", 0, -1) >= 3);
        CHECK_EQ(stored_start_offset(&w), 3);
        node_world_drop(w.node);
    }
}

#define VOTERS "controller.quorum.voters=1@10.0.0.1:9093"

/* Starts broker 2, and creates dlq.t with a follower there. Its slow heartbeats give it a long session, so a pause doesn't fence it. */
static struct weir_node *create_replicated_queue(struct share_world *w)
{
    static const char *const sets[] = {VOTERS, "controller.quorum.bootstrap.servers=10.0.0.1:9093",
                                       "broker.heartbeat.interval.ms=2000"};
    struct weir_node *follower = weir_node_new_as(w->node->sim, 2, WEIR_NODE_BROKER, 1, sets, 3);
    const void *in =
        WIRE_BUILD(&w->node->requests[0], CreateTopics, .topic = "dlq.t", .brokers = {(int32_t[]){1, 2}, 2},
                   .settings = "errors.deadletterqueue.group.enable=true");
    const struct CreateTopicsResponse *out;

    weir_node_start(follower);
    CHECK(sim_run(w->node->sim, weir_node_ready, follower, 20 * NS_PER_S));
    out = node_request(w->node, 0, -1, in);
    CHECK_EQ(out->topics.v[0].error_code, 0);
    return follower;
}

/* A rejected record isn't finished while an in-sync replica lacks its letter. */
TEST(dead_letters, record_waits_for_the_replicas_in_sync)
{
    struct share_world w = world_new(VOTERS);
    struct weir_node *follower = create_replicated_queue(&w);

    node_run(w.node, 1000);
    sim_pause(w.node->sim, follower->id, true);
    produce_and_reject(&w, 3);
    node_run(w.node, 2000);
    CHECK(sim_file_size(w.node->sim, 1, "/data/0/dlq.t-0/00000000000000000000.log") > 0);
    CHECK_EQ(stored_start_offset(&w), 0);
    sim_pause(w.node->sim, follower->id, false);
    node_run(w.node, 2000);
    CHECK_EQ(count_letters(&w), 3);
    CHECK_EQ(stored_start_offset(&w), 3);
    weir_node_crash(follower, SIM_PROCESS);
    weir_node_drop(follower);
    node_world_drop(w.node);
}

/* A group can't write to a topic that lacks the prefix or hasn't allowed it. Without a dead-letter topic, the records are archived. */
TEST(dead_letters, only_marked_topics_get_letters)
{
    struct share_world w = world_new(NULL);

    create_queue(&w, "dlq.t", "false");
    create_queue(&w, "other", "true");
    produce_and_reject(&w, 3);
    node_run(w.node, 3000);
    share_set(&w, "errors.deadletterqueue.topic.name", "other");
    node_run(w.node, 3000);
    CHECK_EQ(stored_start_offset(&w), 0);
    share_set(&w, "errors.deadletterqueue.topic.name", "");
    node_run(w.node, 3000);
    CHECK_EQ(stored_start_offset(&w), 3);
    CHECK(node_offset(w.node, "dlq.t", 0, -1) == 0 && node_offset(w.node, "other", 0, -1) == 0);
    node_world_drop(w.node);
}

static void allow(struct share_world *w, enum acl_operation op, const char *host)
{
    struct CreateAclsRequest *in = node_in(w->node, 0, API_CreateAcls);
    struct CreateAclsRequest_AclCreation acl = {.resource_type = RES_TOPIC,
                                                .resource_name = SLICE("dlq.t"),
                                                .resource_pattern_type = ACL_LITERAL,
                                                .principal = SLICE("User:ANONYMOUS"),
                                                .host = SLICE(host),
                                                .operation = (int8_t)op,
                                                .permission_type = ACL_ALLOW};

    *in = (struct CreateAclsRequest){.creations = {&acl, 1}};
    (void)node_request(w->node, 0, -1, in);
    node_run(w->node, 10000);
}

static const struct authorizer open_without_acls = {.allow_everyone = true};

/* The client names the topic again, and owns that setting because the node has seen a login. It may only describe the topic. */
static struct share_world world_with_owner(void)
{
    struct share_world w = world_new("errors.deadletterqueue.auto.create.topics.enable=true");

    CHECK_STR(share_fetch_next(&w, 1), ""); /* a connection without any request would be closed */
    account_unref(account_open(w.node->whole->node->accounts, SLICE("bob")));
    share_set(&w, "errors.deadletterqueue.topic.name", "dlq.t");
    w.node->whole->node->authorizer = &open_without_acls;
    allow(&w, OP_DESCRIBE, "*");
    return w;
}

/* Letters wait while the user who has named their topic may not write to it from any host. */
TEST(dead_letters, wait_while_write_is_revoked)
{
    struct share_world w = world_with_owner();

    create_queue(&w, "dlq.t", "true");
    produce_and_reject(&w, 3);
    node_run(w.node, 3000);
    CHECK(node_offset(w.node, "dlq.t", 0, -1) == 0 && stored_start_offset(&w) == 0);
    allow(&w, OP_WRITE, "192.0.2.1");
    CHECK(node_offset(w.node, "dlq.t", 0, -1) == 3 && stored_start_offset(&w) == 3);
    node_world_drop(w.node);
}

/* A broker creates the topic only if the user who has named it may, and in that user's account. */
TEST(dead_letters, topic_is_created_as_its_user)
{
    static const struct authorizer only_acls;
    struct share_world w = world_with_owner();
    struct node *node = w.node->whole->node;

    allow(&w, OP_WRITE, "*");
    share_produce(&w, 0, 3);
    (void)share_fetch_next(&w, 1);
    share_set(&w, "errors.deadletterqueue.topic.name", "lacks-the-prefix");
    CHECK_EQ(share_ack(&w, 1, 0, 2, ACK_REJECT), 0);
    node_run(w.node, 3000);
    share_set(&w, "errors.deadletterqueue.topic.name", "dlq.t");
    node->authorizer = &only_acls;
    node_run(w.node, 10000);
    CHECK(!image_topic_by_name(node->serving->v[0]->image, SLICE("dlq.t")));
    node->authorizer = &open_without_acls;
    allow(&w, OP_CREATE, "*");
    CHECK_EQ(node_offset(w.node, "dlq.t", 0, -1), 3);
    CHECK(slice_eq(image_topic_by_name(node->serving->v[0]->image, SLICE("dlq.t"))->owner,
                   SLICE(ANONYMOUS_USER)));
    node_world_drop(w.node);
}

/* A group that reads its own dead-letter topic doesn't get the records back that it rejects there. */
TEST(dead_letters, letter_gets_no_letter)
{
    struct share_world w = world_new("errors.deadletterqueue.topic.name.prefix=t");

    share_set(&w, "errors.deadletterqueue.topic.name", "t");
    produce_and_reject(&w, 3);
    CHECK_STR(share_fetch_next(&w, 1), "");
    CHECK_EQ(stored_start_offset(&w), 3);
    node_world_drop(w.node);
}

/* A record whose bytes were damaged on disk isn't copied into a letter with a fresh checksum. */
TEST(dead_letters, damaged_record_is_not_copied)
{
    struct share_world w = world_new(NULL);

    produce_and_reject(&w, 3);
    CHECK_OK(sim_file_flip(w.node->sim, 1, "/data/0/t-0/00000000000000000000.log", 100, 1));
    create_queue(&w, "dlq.t", "true");
    node_run(w.node, 3000);
    CHECK(node_offset(w.node, "dlq.t", 0, -1) == 0 && stored_start_offset(&w) == 0);
    node_world_drop(w.node);
}

/* A record that is too large or was compacted away gets a letter without a value. One that hasn't been read waits for the next batch. */
TEST(dead_letters, records_that_cannot_be_copied_block_nothing)
{
    static uint8_t large[5000];
    const struct batch_record records[] = {{.value = SLICE("a")},
                                           {.value = slice_of(large, sizeof(large)), .offset_delta = 1},
                                           {.value = SLICE("not rejected"), .offset_delta = 3},
                                           {.value = SLICE("bb"), .offset_delta = 4}};
    const size_t expected_lengths[] = {1, 0, 0, 2};
    struct heap *heap = heap_new(true);
    struct codec_cache *codecs = codec_cache_new(heap);
    struct dead_letter_batch b = {.group_id = SLICE("g"),
                                  .topic = SLICE("t"),
                                  .bytes_max = sizeof(large),
                                  .ranges = {{0, 2, 1, true}, {4, 5, 1, true}, {7, 7, 1, true}},
                                  .ranges_n = 3,
                                  .bytes.heap = heap};
    struct bytes originals = {.heap = heap};
    struct batch_spec spec;
    struct batch_view v;
    struct record_iter it;
    struct record r;

    batch_spec_init(&spec);
    spec.codec = CODEC_ZSTD;
    spec.sparse = true;
    spec.v = records;
    spec.n = spec.last_offset_delta = 4;
    batch_build(codecs, &spec, &originals);
    dead_letter_batch_build(&b, bytes_slice(&originals), codecs);
    CHECK(b.ranges_n == 2 && b.ranges[1].last_offset == 4 && b.why_not_copied);
    CHECK_OK(batch_view(bytes_slice(&b.bytes), &v));
    CHECK_EQ(v.count, 4);
    record_iter_open(&it, heap, codecs, &v, v.len);
    while (!record_next(&it, &r))
        CHECK(r.value.len == expected_lengths[r.offset] && r.headers_n == 6);
    record_iter_close(&it);
    codec_cache_drop(codecs);
    heap_drop(heap);
}
