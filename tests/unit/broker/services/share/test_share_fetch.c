/* Tests ShareFetch and ShareAcknowledge on a whole node. tests/interop/test_share_fetch.py has invalid requests, rights and transactions. */
#include "broker/services/share/leader/shares.h"
#include "proto/schema/AlterClientQuotas.h"
#include "proto/schema/DeleteShareGroupState.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/ReadShareGroupState.h"
#include "proto/schema/ShareFetch.h"
#include "proto/schema/ShareGroupHeartbeat.h"
#include "tests/unit/broker/services/share/share_world.h"
#include "tests/unit/broker/support/replicated_topic.h"

enum { ALICE = 1, BOB, CAROL };

static const struct ShareFetchResponse_PartitionData *first_partition(const struct ShareFetchResponse *out)
{
    CHECK(out->responses.n > 0);
    return &out->responses.v[0].partitions.v[0];
}

static void begin_long_poll(struct share_world *w, int member)
{
    struct ShareFetchRequest *in = share_fetch_in(w, member);

    in->max_wait_ms = INT32_MAX;
    w->node->wires[member].timeout = 60 * NS_PER_S;
    node_send(w->node, member, -1, in);
    node_run(w->node, 50);
    CHECK(!node_has_response(w->node, member));
}

static const char *end_long_poll(struct share_world *w, int member)
{
    return share_fetched(node_wait(w->node, member, 100));
}

static void cut_wire(struct loop *loop, void *wire)
{
    wire_cut(wire);
}

static void disconnect(struct share_world *w, int member)
{
    CHECK(sim_call(w->node->sim, w->node->client, LOOP_NET, cut_wire, &w->node->wires[member]));
    node_run(w->node, 50);
}

static int count_loaded(const struct share_world *w)
{
    const struct serving_loops *loops = w->node->whole->node->serving;
    struct share_numbers numbers;
    int n = 0;

    for (int i = 0; i < loops->n; i++)
        for (uint32_t at = 0; shares_next_numbers(loops->v[i]->shares, &at, &numbers);)
            n++;
    return n;
}

/* ---- acknowledgements and locks ---- */

/* Confirmed acknowledgements and their delivery counts survive a kill. Records that were only held are delivered again. */
TEST(share_fetch, acknowledgements_survive_a_kill)
{
    struct share_world w = share_world_new(1, NULL, 0);

    share_produce(&w, 0, 10);
    CHECK_STR(share_fetch_next(&w, ALICE), "0-9x1");
    CHECK_EQ(share_ack(&w, ALICE, 0, 1, ACK_ACCEPT), 0);
    CHECK_EQ(share_ack(&w, ALICE, 4, 5, ACK_RELEASE), 0);
    CHECK_EQ(share_ack(&w, ALICE, 6, 7, ACK_REJECT), 0);
    share_world_restart(&w);
    CHECK_STR(share_fetch_next(&w, BOB), "2-3x1 4-5x2 8-9x1");
    node_world_drop(w.node);
}

/* When a lock expires, a waiting member gets the record, and the old holder can't acknowledge it. A renewed lock lasts longer. */
TEST(share_fetch, locks_expire_unless_renewed)
{
    struct share_world w = share_world_new(1, NULL, 0);

    share_set(&w, "share.record.lock.duration.ms", "15000");
    share_produce(&w, 0, 10);
    CHECK_STR(share_fetch_next(&w, ALICE), "0-9x1");
    begin_long_poll(&w, BOB);
    node_run(w.node, 14000);
    CHECK_EQ(share_ack(&w, ALICE, 0, 4, ACK_RENEW), 0);
    CHECK_STR(share_fetched(node_wait(w.node, BOB, 1100)), "5-9x2");
    CHECK_EQ(share_ack(&w, ALICE, 5, 9, ACK_ACCEPT), err_wire(E_INVALID_RECORD_STATE));
    begin_long_poll(&w, BOB);
    CHECK_STR(share_fetched(node_wait(w.node, BOB, 14500)), "0-4x2");
    node_world_drop(w.node);
}

static void read_state_as_next_leader(struct share_world *w)
{
    struct ReadShareGroupStateRequest *in = node_in(w->node, 0, API_ReadShareGroupState);
    struct ReadShareGroupStateRequest_PartitionData partition = {.leader_epoch = 7};
    struct ReadShareGroupStateRequest_ReadStateData topic = {.topic_id = w->topic,
                                                             .partitions = {.v = &partition, .n = 1}};

    *in = (struct ReadShareGroupStateRequest){.group_id = SLICE("g"), .topics = {.v = &topic, .n = 1}};
    (void)node_request(w->node, 0, -1, in);
}

static const bool BOTH[] = {false, true};

/* A leader that doesn't know of its successor neither delivers records nor confirms acknowledgements. */
TEST_EACH(share_fetch, deposed_leader_is_fenced, BOTH)
{
    struct share_world w = share_world_new(1, NULL, 0);

    share_produce(&w, 0, 10);
    CHECK_STR(share_fetch_next(&w, ALICE), "0-9x1");
    share_produce(&w, 0, 10);
    read_state_as_next_leader(&w);
    if (*row)
        CHECK_STR(share_fetch_next(&w, ALICE), "NOT_LEADER_OR_FOLLOWER");
    else
        CHECK_EQ(share_ack(&w, ALICE, 0, 9, ACK_ACCEPT), err_wire(E_NOT_LEADER_OR_FOLLOWER));
    node_world_drop(w.node);
}

/* A follower names the leader and its address, without waiting. */
TEST(share_fetch, follower_names_the_leader)
{
    struct ShareFetchRequest_FetchPartition partition = {0};
    struct ShareFetchRequest_FetchTopic topic = {.partitions = {.v = &partition, .n = 1}};
    const struct ShareFetchResponse *out;
    struct ShareFetchRequest *in;
    struct three_nodes w;

    three_nodes_init(&w, 1);
    topic.topic_id = three_nodes_topic(&w, 1, 3, "min.insync.replicas", "2");
    three_nodes_run(&w, 500);
    in = wire_in(&w.requests[1], API_ShareFetch);
    *in = (struct ShareFetchRequest){.group_id = SLICE("g"),
                                     .member_id = SLICE("m"),
                                     .max_wait_ms = INT32_MAX,
                                     .max_records = 1,
                                     .topics = {.v = &topic, .n = 1}};
    out = three_nodes_request(&w, 1, in);
    CHECK_STR(share_fetched(out), "NOT_LEADER_OR_FOLLOWER");
    CHECK_EQ(first_partition(out)->current_leader.leader_id, 1);
    CHECK(out->node_endpoints.n == 1 && out->node_endpoints.v[0].node_id == 1);
    three_nodes_drop(&w);
}

/* ---- where a group begins ---- */

/* A reset of the offsets reaches the next member, even if the leader has nothing to deliver or to store. */
TEST(share_fetch, offset_reset_takes_effect)
{
    struct share_world w = share_world_new(1, NULL, 0);

    share_produce(&w, 0, 10);
    CHECK_STR(share_fetch_next(&w, ALICE), "0-9x1");
    CHECK_EQ(share_ack(&w, ALICE, 0, 9, ACK_ACCEPT), 0);
    share_initialize(&w, 2, 3);
    CHECK_STR(share_fetch_next(&w, BOB), "NOT_LEADER_OR_FOLLOWER");
    CHECK_STR(share_fetch_next(&w, BOB), "3-9x1");
    node_world_drop(w.node);
}

static const struct {
    const char *reset, *at_first, *after_kill;
} RESETS[] = {{"earliest", "0-19x1", "0-29x1"},
              {"latest", "", "20-29x1"},
              {"by_duration:PT5S", "10-19x1", "10-29x1"},
              {"by_duration:P99999D", "0-19x1", "0-29x1"},
              {"by_duration:PT0S", "", "20-29x1"}};

/* share.auto.offset.reset is applied once. The next leader begins at the same offset, although nothing was acknowledged. */
TEST_EACH(share_fetch, start_offset_is_chosen_once, RESETS)
{
    struct share_world w = share_world_new(1, "log.message.timestamp.type=LogAppendTime", 0);

    share_initialize(&w, 2, -1);
    share_set(&w, "share.auto.offset.reset", row->reset);
    for (int i = 0; i < 2; i++) {
        share_produce(&w, 0, 10);
        node_run(w.node, 4000);
    }
    share_world_restart(&w);
    sim_cache_drop(w.node->sim, 1, "/");
    CHECK_STR(share_fetch_next(&w, ALICE), row->at_first);
    share_produce(&w, 0, 10);
    share_world_restart(&w);
    CHECK_STR(share_fetch_next(&w, ALICE), row->after_kill);
    node_world_drop(w.node);
}

/* If the log ends before the start offset, the group gets the records that are appended from then on, also from the next
 * leader. */
TEST(share_fetch, log_ends_before_the_start_offset)
{
    struct share_world w = share_world_new(1, NULL, 0);

    share_produce(&w, 0, 10);
    share_initialize(&w, 2, INT64_MAX);
    begin_long_poll(&w, ALICE);
    share_produce(&w, 0, 10);
    CHECK_STR(end_long_poll(&w, ALICE), "10-19x1");
    CHECK_EQ(share_ack(&w, ALICE, 12, 19, ACK_ACCEPT), 0);
    share_world_restart(&w);
    CHECK_STR(share_fetch_next(&w, ALICE), "10-11x1");
    node_world_drop(w.node);
}

/* If a log loses records that were accepted, the new records at their offsets don't inherit that state. */
TEST(share_fetch, states_of_lost_records_are_forgotten)
{
    const char *segment = "/data/0/t-0/00000000000000000000.log";
    struct share_world w = share_world_new(1, NULL, 0);

    share_produce(&w, 0, 10);
    share_produce(&w, 0, 10);
    CHECK_STR(share_fetch_next(&w, ALICE), "0-19x1");
    CHECK_EQ(share_ack(&w, ALICE, 5, 14, ACK_ACCEPT), 0);
    CHECK_EQ(share_ack(&w, ALICE, 17, 19, ACK_ACCEPT), 0);
    CHECK_OK(sim_file_cut(w.node->sim, 1, segment, sim_file_size(w.node->sim, 1, segment) / 2));
    share_world_restart(&w);
    CHECK_STR(share_fetch_next(&w, ALICE), "0-4x1");
    share_produce(&w, 0, 10);
    share_world_restart(&w);
    CHECK_STR(share_fetch_next(&w, ALICE), "0-4x1 10-19x1");
    node_world_drop(w.node);
}

static void join_group(struct share_world *w)
{
    struct FindCoordinatorRequest *find = node_in(w->node, 0, API_FindCoordinator);
    struct ShareGroupHeartbeatRequest *in = node_in(w->node, ALICE, API_ShareGroupHeartbeat);
    struct slice topic = SLICE("t");

    find->key = in->group_id = SLICE("g");
    (void)node_request(w->node, 0, 3, find);
    node_run(w->node, 1000);
    in->member_id = SLICE("b");
    in->subscribed_topic_names.v = &topic;
    in->subscribed_topic_names.n = 1;
    CHECK_EQ(((struct ShareGroupHeartbeatResponse *)node_request(w->node, ALICE, -1, in))->error_code, 0);
    node_run(w->node, 1000);
}

static void delete_state(struct share_world *w)
{
    struct DeleteShareGroupStateRequest *in = node_in(w->node, 0, API_DeleteShareGroupState);
    struct DeleteShareGroupStateRequest_PartitionData partition = {0};
    struct DeleteShareGroupStateRequest_DeleteStateData topic = {w->topic, {&partition, 1}};

    *in = (struct DeleteShareGroupStateRequest){SLICE("g"), {&topic, 1}};
    (void)node_request(w->node, 0, -1, in);
}

/* A state that the share coordinator has lost is created again, after a restart or within minutes. One that it has stays as it is. */
TEST_EACH(share_fetch, lost_state_is_created_again, BOTH)
{
    struct share_world w = share_world_new(1, "offsets.topic.num.partitions=1", 0);

    share_set(&w, "share.auto.offset.reset", "earliest");
    share_produce(&w, 0, 10);
    join_group(&w);
    delete_state(&w);
    CHECK_STR(share_fetch_next(&w, ALICE), "UNKNOWN_SERVER_ERROR");
    if (*row)
        share_world_restart(&w);
    for (int i = 0; !*row && i < 10; i++) {
        node_run(w.node, 30000);
        join_group(&w);
    }
    CHECK_STR(share_fetch_next(&w, ALICE), "0-9x1");
    CHECK_EQ(share_ack(&w, ALICE, 0, 4, ACK_ACCEPT), 0);
    share_world_restart(&w);
    CHECK_STR(share_fetch_next(&w, ALICE), "5-9x1");
    node_world_drop(w.node);
}

/* ---- reading the log ---- */

/* A response has only the batches with acquired records, also if they aren't adjacent and have to be read from the disk. */
TEST(share_fetch, only_acquired_batches_are_sent)
{
    struct share_world w = share_world_new(1, NULL, 0);
    const struct ShareFetchResponse *out;
    struct batch_view batch;
    struct slice records;

    for (int i = 0; i < 5; i++)
        share_produce(&w, 0, 100);
    CHECK_STR(share_fetch_next(&w, ALICE), "0-499x1");
    CHECK_EQ(share_ack(&w, ALICE, 0, 198, ACK_ACCEPT), 0);
    CHECK_EQ(share_ack(&w, ALICE, 200, 299, ACK_ACCEPT), 0);
    CHECK_EQ(share_ack(&w, ALICE, 301, 499, ACK_ACCEPT), 0);
    share_world_restart(&w);
    sim_cache_drop(w.node->sim, 1, "/");
    out = node_request(w.node, BOB, -1, share_fetch_in(&w, BOB));
    CHECK_STR(share_fetched(out), "199-199x1 300-300x1");
    records = first_partition(out)->records;
    CHECK(!batch_next(&records, &batch) && batch.base_offset == 100 && batch_crc_ok(&batch));
    CHECK(!batch_next(&records, &batch) && batch.base_offset == 300 && batch_crc_ok(&batch));
    CHECK_EQ(records.len, 0);
    node_world_drop(w.node);
}

/* Offsets that compaction has removed hold nothing up, even if they were delivered before and outnumber the locks. */
TEST(share_fetch, compacted_offsets_are_skipped)
{
    struct share_world w = share_world_new(1, "log.cleanup.policy=compact", 0);

    share_produce(&w, 0, 10);
    CHECK_STR(share_fetch_next(&w, ALICE), "0-9x1");
    CHECK_EQ(share_ack(&w, ALICE, 0, 9, ACK_RELEASE), 0);
    share_produce(&w, 0, 5000);
    share_produce(&w, 0, 1);
    share_produce(&w, 0, 5000); /* into the next segment */
    node_run(w.node, 35000);
    CHECK_STR(share_fetch_next(&w, ALICE), "5010-10010x1");
    node_world_drop(w.node);
}

static void damage_second_batch(void *arg, const char *path, bool is_dir, int64_t size)
{
    if (strstr(path, "/t-0/") && strstr(path, ".log"))
        CHECK_OK(sim_file_flip(arg, 1, path, size / 3 + 16, 0x55));
}

/* Damaged records are an error and not a gap, until an operator gives them up. */
TEST(share_fetch, damage_is_not_skipped)
{
    struct share_world w = share_world_new(1, NULL, 0);

    for (int i = 0; i < 3; i++)
        share_produce(&w, 0, 10);
    sim_files(w.node->sim, 1, "/", damage_second_batch, w.node->sim);
    CHECK_STR(share_fetch_next(&w, ALICE), "0-9x1");
    node_run(w.node, 1000);
    CHECK_STR(share_fetch_next(&w, ALICE), "CORRUPT_MESSAGE");
    node_skip_damage(w.node, "t");
    node_run(w.node, 1000);
    CHECK_STR(share_fetch_next(&w, ALICE), "20-29x1");
    node_world_drop(w.node);
}

/* Members would reject a batch with a wrong checksum, and its records would be lost to the group although a replica has them. */
TEST(share_fetch, damaged_value_is_not_delivered)
{
    struct share_world w = share_world_new(1, NULL, 0);

    share_produce(&w, 0, 10);
    CHECK_OK(sim_file_flip(w.node->sim, 1, "/data/0/t-0/00000000000000000000.log", 100, 1));
    CHECK(!strstr(share_fetch_next(&w, ALICE), "x1"));
    node_run(w.node, 1000);
    CHECK_STR(share_fetch_next(&w, ALICE), "CORRUPT_MESSAGE");
    node_world_drop(w.node);
}

/* ---- waiting ---- */

/* New records go to the member that has waited longest. */
TEST(share_fetch, members_take_turns)
{
    struct share_world w = share_world_new(3, NULL, 0);

    for (int member = ALICE; member <= CAROL; member++)
        begin_long_poll(&w, member);
    for (int i = 0; i < 9; i++) {
        share_produce(&w, i / 3, 1);
        CHECK(strstr(end_long_poll(&w, ALICE + i % 3), "x1"));
        begin_long_poll(&w, ALICE + i % 3);
    }
    node_world_drop(w.node);
}

/* The partitions of all loops share max.records, and each gets its turn although the others have records too. */
TEST(share_fetch, partitions_take_turns)
{
    struct share_world w = share_world_new(6, NULL, 0);
    int seen = 0;

    CHECK_STR(share_fetch_next(&w, ALICE), "");
    for (int i = 0; i < 6; i++)
        share_produce(&w, i, 100);
    for (int i = 0; i < 100; i++) {
        struct ShareFetchRequest *in = share_fetch_in(&w, ALICE);
        const struct ShareFetchResponse *out;

        in->max_records = in->share_acquire_mode = 1;
        out = node_request(w.node, ALICE, -1, in);
        seen |= 1 << first_partition(out)->partition_index;
        CHECK_EQ(out->responses.v[0].partitions.n, 1);
    }
    CHECK_EQ(seen, 0x3f);
    node_world_drop(w.node);
}

/* A fetch that waits for min.bytes holds up no other member, and takes what there is when max.wait is over. */
TEST(share_fetch, min_bytes)
{
    struct share_world w = share_world_new(1, NULL, 0);
    struct ShareFetchRequest *in = share_fetch_in(&w, ALICE);

    in->min_bytes = 5000;
    node_send(w.node, ALICE, -1, in);
    node_run(w.node, 50);
    begin_long_poll(&w, BOB);
    share_produce(&w, 0, 1);
    CHECK_STR(end_long_poll(&w, BOB), "0-0x1");
    share_produce(&w, 0, 1);
    node_run(w.node, 500);
    CHECK(!node_has_response(w.node, ALICE));
    CHECK_STR(share_fetched(node_wait(w.node, ALICE, 500)), "1-1x1");
    node_world_drop(w.node);
}

/* While a response waits for one partition's disk, the locks in its other partitions don't run. */
TEST(share_fetch, slow_partition_uses_up_no_locks)
{
    struct share_world w = share_world_new(3, NULL, 0);
    struct ShareFetchRequest *in;

    share_set(&w, "share.record.lock.duration.ms", "15000");
    CHECK_STR(share_fetch_next(&w, ALICE), "");
    /* Only a batch that is too large for the check of its CRC is acquired before it has been read. */
    share_set_for_topic(&w, "segment.bytes", "10000000");
    share_set_for_topic(&w, "max.message.bytes", "10000000");
    CHECK_EQ(node_produce(w.node, "t", 0, &(struct node_batch){.producer_id = -1, .n = 10, .fill = 450000})
                 ->error_code,
             0);
    node_run(w.node, 70000);
    sim_cache_drop(w.node->sim, 1, "/data/0/t-0");
    in = share_fetch_in(&w, ALICE);
    in->max_wait_ms = 0; /* it only brings the batch's header into the page cache */
    CHECK_STR(share_fetched(node_request(w.node, ALICE, -1, in)), "");
    node_run(w.node, 100);
    share_produce(&w, 1, 10);
    share_produce(&w, 2, 10);
    sim_disk_hang(w.node->sim, 1, "/data/0/t-0", false);
    begin_long_poll(&w, ALICE);
    node_run(w.node, 16000);
    sim_disk_hang(w.node->sim, 1, NULL, false);
    CHECK_STR(share_fetched(node_wait(w.node, ALICE, 1000)), "0-9x1 0-9x1 0-9x1");
    node_world_drop(w.node);
}

/* The deletion of a topic ends the fetches that wait for it, and unloads its share partitions. */
TEST(share_fetch, deleted_topic_ends_the_wait)
{
    struct share_world w = share_world_new(1, NULL, 0);

    begin_long_poll(&w, ALICE);
    CHECK_EQ(node_delete_topic(w.node, "t"), 0);
    CHECK_STR(end_long_poll(&w, ALICE), "UNKNOWN_TOPIC_OR_PARTITION");
    CHECK_STR(share_fetch_next(&w, ALICE), "UNKNOWN_TOPIC_ID");
    CHECK_EQ(count_loaded(&w), 0);
    node_world_drop(w.node);
}

/* A clean stop frees everything, at whichever step of a fetch it comes. */
TEST(share_fetch, stop_during_fetches)
{
    struct share_world w = share_world_new(4, NULL, 0);

    for (int64_t ns = 1000; ns < 100 * NS_PER_MS; ns += ns / 2) {
        share_produce(&w, 0, 1);
        memset(w.epochs, 0, sizeof(w.epochs));
        for (int member = ALICE; member <= CAROL; member++)
            node_send(w.node, member, -1, share_fetch_in(&w, member));
        (void)sim_run(w.node->sim, NULL, NULL, ns);
        node_world_stop(w.node);
        node_world_start(w.node);
    }
    node_world_drop(w.node);
}

/* ---- limits ---- */

/* A closed connection releases its member's records at once, and makes room for another session. */
TEST(share_fetch, closed_connection_ends_the_session)
{
    struct share_world w = share_world_new(1, "group.share.max.share.sessions=2", 0);

    share_produce(&w, 0, 10);
    CHECK_STR(share_fetch_next(&w, ALICE), "0-9x1");
    begin_long_poll(&w, ALICE);
    begin_long_poll(&w, BOB);
    CHECK_STR(share_fetch_next(&w, CAROL), "SHARE_SESSION_LIMIT_REACHED");
    disconnect(&w, ALICE);
    CHECK_STR(end_long_poll(&w, BOB), "0-9x2");
    w.epochs[CAROL] = 0;
    CHECK_STR(share_fetch_next(&w, CAROL), "");
    node_world_drop(w.node);
}

/* Sessions with long names can't fill the memory, and neither can partitions that don't exist. */
TEST(share_fetch, memory_is_bounded)
{
    static char name[30000];
    struct share_world w = share_world_new(1, NULL, 64 << 20);
    int opened = 0;

    for (int i = 0; i < 300; i++) {
        struct ShareFetchRequest *in = share_fetch_in(&w, ALICE);

        snprintf(name, sizeof(name), "%d", i);
        in->group_id = slice_of(name, sizeof(name));
        in->share_session_epoch = in->max_wait_ms = in->topics.n = 0;
        opened += !*share_fetched(node_request(w.node, ALICE, -1, in));
    }
    CHECK(opened > 50 && opened < 150);
    disconnect(&w, ALICE);
    CHECK_STR(share_fetch_next(&w, BOB), "");
    w.partitions = 1002;
    CHECK_STR(share_fetch_next(&w, CAROL), "SHARE_SESSION_LIMIT_REACHED");
    node_world_drop(w.node);
}

/* Share partitions can't fill the memory. Those that are loaded go on, and idle ones make room. */
TEST(share_fetch, share_partitions_are_bounded)
{
    enum { PARTITIONS = 200, GROUPS = 40 };
    struct share_world w = share_world_new(PARTITIONS, NULL, 64 << 20);
    char name[10];

    CHECK_STR(share_fetch_next(&w, ALICE), "");
    for (int i = 0; i < 2 * GROUPS; i++) { /* all sessions open first, while their groups have no state */
        w.group = slice_of(name, (size_t)snprintf(name, sizeof(name), "%d", i % GROUPS));
        w.epochs[BOB] = i / GROUPS;
        if (i >= GROUPS)
            share_initialize(&w, 1, 0);
        (void)share_fetch_next(&w, BOB);
    }
    CHECK(count_loaded(&w) < GROUPS * PARTITIONS * 3 / 4);
    w.group = SLICE("g");
    share_produce(&w, 0, 10);
    CHECK_STR(share_fetch_next(&w, ALICE), "0-9x1");
    node_run(w.node, 400000);
    w.group = slice_of(name, strlen(name));
    CHECK_STR(share_fetch_next(&w, BOB), "0-9x1");
    node_world_drop(w.node);
}

/* A fetch gets no more records than one request can acknowledge. */
TEST(share_fetch, max_records_is_bounded)
{
    struct share_world w = share_world_new(6, NULL, 0);
    struct ShareFetchRequest *in;

    CHECK_STR(share_fetch_next(&w, ALICE), "");
    for (int i = 0; i < 6; i++)
        share_produce(&w, i, 2000);
    in = share_fetch_in(&w, ALICE);
    in->max_records = INT32_MAX;
    CHECK_STR(share_fetched(node_request(w.node, ALICE, -1, in)),
              "0-1999x1 0-1999x1 0-1999x1 0-1999x1 0-1999x1");
    node_world_drop(w.node);
}

/* A share partition that nobody uses is unloaded, and later goes on where it was. */
TEST(share_fetch, idle_partition_is_unloaded)
{
    struct share_world w = share_world_new(1, NULL, 0);

    share_produce(&w, 0, 10);
    CHECK_STR(share_fetch_next(&w, ALICE), "0-9x1");
    CHECK_EQ(count_loaded(&w), 1);
    node_run(w.node, 400000);
    CHECK_EQ(count_loaded(&w), 0);
    CHECK_STR(share_fetch_next(&w, ALICE), "0-9x2");
    node_world_drop(w.node);
}

/* consumer_byte_rate slows a member down, and uses up no delivery attempt. */
TEST(share_fetch, quota)
{
    struct share_world w = share_world_new(1, NULL, 0);
    struct AlterClientQuotasRequest *in = node_in(w.node, 0, API_AlterClientQuotas);
    struct AlterClientQuotasRequest_EntityData entity = {.entity_type = SLICE("user")};
    struct AlterClientQuotasRequest_OpData op = {.key = SLICE("consumer_byte_rate"), .value = 1000};
    struct AlterClientQuotasRequest_EntryData entry = {.entity = {.v = &entity, .n = 1},
                                                       .ops = {.v = &op, .n = 1}};
    const struct ShareFetchResponse *out;

    *in = (struct AlterClientQuotasRequest){.entries = {.v = &entry, .n = 1}};
    (void)node_request(w.node, 0, -1, in);
    share_produce(&w, 0, 150);
    share_produce(&w, 0, 150);
    out = node_request(w.node, ALICE, -1, share_fetch_in(&w, ALICE));
    CHECK_STR(share_fetched(out), "0-149x1");
    CHECK(out->throttle_time_ms > 1000);
    CHECK_STR(share_fetch_next(&w, BOB), "");
    node_run(w.node, 15000);
    CHECK_STR(share_fetch_next(&w, BOB), "150-299x1");
    node_world_drop(w.node);
}
