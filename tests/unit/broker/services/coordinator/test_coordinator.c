/* Tests of the coordinator runtime (broker/services/coordinator/). The leader of a group's partition serves the group from its log, and responds
 * once the in-sync replicas have the records. */
#include "base/trace.h"
#include "proto/schema/CreatePartitions.h"
#include "proto/schema/DeleteGroups.h"
#include "proto/schema/DescribeGroups.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/JoinGroup.h"
#include "proto/schema/OffsetCommit.h"
#include "proto/schema/OffsetFetch.h"
#include "tests/unit/broker/support/node_world.h"
#include "tests/unit/broker/support/three_nodes_world.h"

enum { COMMIT = 9, FETCH = 8, JOIN = 5 /* API versions that use topic names */ };

/* ---- requests ---- */

/* Builds an OffsetCommit without a member id for partition 0 of t0. */
static const void *commit_of(struct wire_request *a, int64_t offset)
{
    return WIRE_BUILD(a, OffsetCommit, .group = "g", .topic = "t0", .offset = offset);
}

static int16_t commit_error(const void *response)
{
    const struct OffsetCommitResponse *out = response;

    CHECK(out->topics.n == 1 && out->topics.v[0].partitions.n == 1);
    return out->topics.v[0].partitions.v[0].error_code;
}

static void *fetch_of(struct wire_request *a)
{
    struct OffsetFetchRequest *in = wire_in(a, API_OffsetFetch);

    PROTO_ARRAY_NEW(&a->arena, OffsetFetchRequest_OffsetFetchRequestGroup, in->groups, 1);
    in->groups.v[0].group_id = SLICE("g");
    in->groups.v[0].topics.n = -1;
    return in;
}

/* Returns the committed offset, or -1. Stores the group's error in *err. */
static int64_t fetched_offset(const void *response, int16_t *err)
{
    const struct OffsetFetchResponse *out = response;

    CHECK_EQ(out->groups.n, 1);
    *err = out->groups.v[0].error_code;
    if (*err || out->groups.v[0].topics.n == 0)
        return -1;
    return out->groups.v[0].topics.v[0].partitions.v[0].committed_offset;
}

static const void *join_of(struct wire_request *a, const char *member)
{
    struct JoinGroupRequest *in = wire_in(a, API_JoinGroup);

    in->group_id = SLICE("g");
    in->member_id = SLICE(member);
    in->session_timeout_ms = in->rebalance_timeout_ms = 60000;
    in->protocol_type = SLICE("consumer");
    PROTO_ARRAY_NEW(&a->arena, JoinGroupRequest_JoinGroupRequestProtocol, in->protocols, 1);
    in->protocols.v[0].name = SLICE("range");
    in->protocols.v[0].metadata = SLICE("");
    return in;
}

/* ---- three nodes ---- */

struct send_args {
    struct three_nodes *w;
    int i, version;
    const void *in;
};

static void send_on_loop(struct loop *loop, void *arg)
{
    struct send_args *a = arg;

    a->w->responded[a->i] = false;
    CHECK(wire_send(&a->w->wires[a->i], &a->w->requests[a->i], a->version, a->in));
}

static void send(struct three_nodes *w, int i, int version, const void *in)
{
    struct send_args a = {w, i, version, in};

    CHECK(sim_call(w->sim, w->client, LOOP_NET, send_on_loop, &a));
}

static const void *response(struct three_nodes *w, int i)
{
    CHECK(sim_run(w->sim, three_nodes_has_response, &w->responded[i], 20000 * NS_PER_MS));
    CHECK_OK(w->requests[i].err);
    return w->requests[i].out;
}

/* Polls node i until it reports a coordinator of "g" other than `not`, and returns that node's index. */
static int coordinator(struct three_nodes *w, int i, int excluded)
{
    for (int tries = 0; tries < 300; tries++) {
        struct FindCoordinatorRequest *in = wire_in(&w->requests[i], API_FindCoordinator);
        const struct FindCoordinatorResponse *out;

        in->key = SLICE("g");
        send(w, i, 3, in);
        out = response(w, i);
        if (out->error_code == 0 && out->node_id - 1 != excluded)
            return out->node_id - 1;
        CHECK(out->error_code == 0 || out->error_code == err_wire(E_COORDINATOR_NOT_AVAILABLE));
        three_nodes_run(w, 100);
    }
    test_fail(__FILE__, __LINE__, "no coordinator");
    return -1;
}

/* True for the errors of a coordinator that is loading or doesn't know its role yet. Clients retry them. */
static bool is_starting_up(int16_t err)
{
    return err == err_wire(E_COORDINATOR_LOAD_IN_PROGRESS) || err == err_wire(E_NOT_COORDINATOR);
}

static int16_t commit_at(struct three_nodes *w, int i, int64_t offset)
{
    int16_t err = 0;

    for (int tries = 0; tries < 100; tries++) {
        send(w, i, COMMIT, commit_of(&w->requests[i], offset));
        err = commit_error(response(w, i));
        if (!is_starting_up(err) &&
            err != err_wire(E_UNKNOWN_TOPIC_OR_PARTITION)) /* the broker doesn't know the topic yet */
            return err;
        three_nodes_run(w, 50);
    }
    return err;
}

static int64_t offset_at(struct three_nodes *w, int i)
{
    int16_t err = 0;

    for (int tries = 0; tries < 100; tries++) {
        int64_t offset;

        send(w, i, FETCH, fetch_of(&w->requests[i]));
        offset = fetched_offset(response(w, i), &err);
        if (!err)
            return offset;
        CHECK(is_starting_up(err));
        three_nodes_run(w, 50);
    }
    test_fail(__FILE__, __LINE__, "error %d remains", err);
    return -1;
}

static const char *const replicated[] = {"offsets.topic.replication.factor=3",
                                         "offsets.topic.num.partitions=1", "offsets.commit.timeout.ms=1000",
                                         "group.initial.rebalance.delay.ms=30000"};
enum { REPLICATED = 4 };

/* A committed offset survives a crash of the coordinator that acknowledged it. */
TEST(coordinator, committed_offsets_survive_a_coordinator_crash)
{
    struct three_nodes w;
    int at, next, other;

    three_nodes_init_with(&w, 1, replicated, REPLICATED);
    three_nodes_create_begin(&w, 0);
    three_nodes_wait_created(&w, 0, 5000);
    at = coordinator(&w, 0, -1);
    other = (at + 1) % N;
    CHECK_EQ(commit_at(&w, at, 42), 0);
    weir_node_crash(w.v[at], SIM_PROCESS);
    next = coordinator(&w, other, at);
    CHECK_EQ(offset_at(&w, next), 42);
    weir_node_start(w.v[at]);
    CHECK(sim_run(w.sim, weir_node_up, w.v[at], 20000 * NS_PER_MS));
    three_nodes_drop(&w);
}

/* An OffsetCommit succeeds only when all in-sync replicas of __consumer_offsets have it. Until then the client gets a retriable error, and
 * its retry succeeds. */
TEST(coordinator, a_commit_waits_for_the_replicas_in_sync)
{
    struct three_nodes w;
    int at;

    three_nodes_init_with(&w, 2, replicated, REPLICATED);
    three_nodes_create_begin(&w, 0);
    three_nodes_wait_created(&w, 0, 5000);
    at = coordinator(&w, 0, -1);
    CHECK_EQ(commit_at(&w, at, 1), 0);
    for (int i = 0; i < N; i++)
        if (i != at)
            sim_pause(w.sim, i + 1, true);
    CHECK_EQ(commit_at(&w, at, 2), err_wire(E_COORDINATOR_NOT_AVAILABLE));
    for (int i = 0; i < N; i++)
        if (i != at)
            sim_pause(w.sim, i + 1, false);
    three_nodes_run(&w, 10000);
    at = coordinator(&w, at, -1);
    CHECK_EQ(offset_at(&w, at), 2);
    three_nodes_drop(&w);
}

/* A waiting JoinGroup gets NOT_COORDINATOR as soon as its broker learns that it has lost leadership. */
TEST(coordinator, waiting_join_fails_when_leadership_is_lost)
{
    struct three_nodes w;
    const struct JoinGroupResponse *out;
    int at;

    three_nodes_init_with(&w, 3, replicated, REPLICATED);
    three_nodes_create_begin(&w, 0);
    three_nodes_wait_created(&w, 0, 5000);
    at = coordinator(&w, 0, -1);
    CHECK_EQ(commit_at(&w, at, 1), 0); /* the group has been loaded */
    send(&w, at, 3, join_of(&w.requests[at], ""));
    three_nodes_run(&w, 2000);
    CHECK(!w.responded[at]);
    sim_pause(w.sim, at + 1, true);
    (void)coordinator(&w, (at + 1) % N, at);
    sim_pause(w.sim, at + 1, false);
    out = response(&w, at);
    CHECK_EQ(out->error_code, err_wire(E_NOT_COORDINATOR));
    three_nodes_drop(&w);
}

/* ---- one node ---- */

/* Starts one node with topic t0 and one partition of __consumer_offsets, and waits for the coordinator. */
static struct node_world *single_node(const struct sim_options *o, const char *one, const char *other)
{
    const char *sets[] = {"offsets.topic.num.partitions=1", one, other};
    struct node_world *w = node_world_with(o, 1, sets, other ? 3 : one ? 2 : 1);
    struct FindCoordinatorRequest *find;

    CHECK_EQ(node_topic(w, "t0", 1, NULL, 0), 0);
    find = node_in(w, 0, API_FindCoordinator);
    find->key = SLICE("g");
    (void)node_request(w, 0, 3, find);
    node_run(w, 500);
    return w;
}

/* While a coordinator loads its partition of __consumer_offsets, requests get COORDINATOR_LOAD_IN_PROGRESS and never see partial state. */
TEST(coordinator, loading_is_reported)
{
    struct sim_options o = sim_plain(4);
    struct node_world *w;
    int16_t err = 0;
    int loading = 0;

    o.file = (struct sim_range){100000, 100000};
    w = single_node(&o, "offsets.load.buffer.size=1", NULL);
    for (int i = 1; i <= 1000; i++)
        CHECK_EQ(commit_error(node_request(w, 0, COMMIT, commit_of(&w->requests[0], i))), 0);
    node_world_stop(w);
    node_world_start(w);
    for (int64_t offset = -1; offset != 1000;) {
        offset = fetched_offset(node_request(w, 0, FETCH, fetch_of(&w->requests[0])), &err);
        CHECK(err == err_wire(E_COORDINATOR_LOAD_IN_PROGRESS) || offset == 1000);
        loading += err != 0;
    }
    CHECK(loading > 0);
    node_world_drop(w);
}

/* A coordinator serves nothing of a damaged partition, and loads it when it is whole again. */
TEST(coordinator, damaged_partition_is_loaded_after_its_repair)
{
    static const char segment[] = "/data/0/__consumer_offsets-0/00000000000000000000.log";
    struct sim_options o = sim_plain(4);
    struct node_world *w = single_node(&o, NULL, NULL);
    int16_t err;

    for (int i = 1; i <= 3; i++)
        CHECK_EQ(commit_error(node_request(w, 0, COMMIT, commit_of(&w->requests[0], i))), 0);
    node_world_stop(w);
    CHECK_OK(sim_file_flip(w->sim, 1, segment, sim_file_size(w->sim, 1, segment) / 3 * 2 - 2, 1));
    node_world_start(w);
    node_run(w, 3000);
    (void)fetched_offset(node_request(w, 0, FETCH, fetch_of(&w->requests[0])), &err);
    CHECK_EQ(err, err_wire(E_NOT_COORDINATOR));
    node_skip_damage(w, "__consumer_offsets");
    node_run(w, 3000);
    CHECK_EQ(fetched_offset(node_request(w, 0, FETCH, fetch_of(&w->requests[0])), &err), 3);
    node_world_drop(w);
}

/* A waiting JoinGroup doesn't delay the broker's shutdown. */
TEST(coordinator, waiting_join_does_not_delay_shutdown)
{
    struct sim_options o = sim_plain(5);
    struct node_world *w = single_node(&o, "group.initial.rebalance.delay.ms=60000", NULL);
    int64_t began;

    node_send(w, 0, 3, join_of(&w->requests[0], ""));
    node_run(w, 500);
    CHECK(!node_has_response(w, 0));
    began = sim_now(w->sim);
    node_world_stop(w);
    CHECK(w->whole->stopped_at - began < 1000000000);
    node_world_drop(w);
}

/* A coordinator without followers returns stable offsets on a full disk, however often it is asked. */
TEST(coordinator, a_sole_replica_returns_stable_offsets_on_a_full_disk)
{
    struct sim_options o = sim_plain(6);
    struct node_world *w = single_node(&o, NULL, NULL);
    int16_t err;

    CHECK_EQ(commit_error(node_request(w, 0, COMMIT, commit_of(&w->requests[0], 7))), 0);
    sim_disk_limit(w->sim, 1, sim_disk_used(w->sim, 1));
    for (int i = 0; i < 100; i++) { /* as many records wouldn't fit into the rest of a page */
        struct OffsetFetchRequest *in = fetch_of(&w->requests[0]);

        in->require_stable = true;
        CHECK_EQ(fetched_offset(node_request(w, 0, FETCH, in), &err), 7);
    }
    sim_disk_limit(w->sim, 1, -1);
    node_world_drop(w);
}

/* With a full disk, commits get a retriable error, and committed offsets can still be fetched. */
TEST(coordinator, a_full_disk_refuses_commits_until_there_is_space)
{
    struct sim_options o = sim_plain(6);
    struct node_world *w = single_node(&o, NULL, NULL);
    int64_t last = 1;
    int16_t err;

    CHECK_EQ(commit_error(node_request(w, 0, COMMIT, commit_of(&w->requests[0], last))), 0);
    sim_disk_limit(w->sim, 1, sim_disk_used(w->sim, 1));
    while (!(err = commit_error(node_request(w, 0, COMMIT, commit_of(&w->requests[0], last + 1)))))
        last++;
    CHECK_EQ(err, err_wire(E_COORDINATOR_NOT_AVAILABLE));
    CHECK_EQ(fetched_offset(node_request(w, 0, FETCH, fetch_of(&w->requests[0])), &err), last);
    sim_disk_limit(w->sim, 1, -1);
    node_run(w, 5000);
    CHECK_EQ(commit_error(node_request(w, 0, COMMIT, commit_of(&w->requests[0], 1000000))), 0);
    CHECK_EQ(fetched_offset(node_request(w, 0, FETCH, fetch_of(&w->requests[0])), &err), 1000000);
    node_world_drop(w);
}

/* Large JoinGroup requests that wait for a rebalance don't use up queued.max.request.bytes, so other requests are still served. */
TEST(coordinator, waiting_joins_do_not_use_up_request_memory)
{
    struct sim_options o = sim_plain(7);
    struct node_world *w =
        single_node(&o, "queued.max.request.bytes=2700000", "socket.request.max.bytes=1000000");
    enum { BYTES = 800000 };
    struct JoinGroupRequest *in;

    for (int i = 0; i < NODE_WIRES; i++) {
        in = (struct JoinGroupRequest *)join_of(&w->requests[i], "");
        in->protocols.v[0].metadata = slice_of(arena_alloc(&w->requests[i].arena, BYTES), BYTES);
        if (i == NODE_WIRES - 1)
            in->session_timeout_ms = 1; /* refused at once */
        node_send(w, i, 3, in);         /* needs no member id first */
        node_run(w, 500);
    }
    (void)node_wait(w, NODE_WIRES - 1, 2000);
    CHECK(!node_has_response(w, 0));
    node_world_drop(w);
}

/* A waiting JoinGroup frees its decoded request as soon as the group has copied the data. */
TEST(coordinator, waiting_join_frees_its_decoded_request)
{
    enum { PROTOCOLS = 10000, COPY = sizeof(struct slice) * 2 + 5 };
    struct sim_options o = sim_plain(7);
    struct node_world *w = single_node(&o, NULL, NULL);
    struct JoinGroupRequest *in = (struct JoinGroupRequest *)join_of(&w->requests[0], "");
    size_t before = heap_used(io_heap(w->whole->io));

    PROTO_ARRAY_NEW(&w->requests[0].arena, JoinGroupRequest_JoinGroupRequestProtocol, in->protocols,
                    PROTOCOLS);
    for (int i = 0; i < PROTOCOLS; i++) {
        in->protocols.v[i].name = SLICE("range");
        in->protocols.v[i].metadata = SLICE("");
    }
    node_send(w, 0, 3, in);
    node_run(w, 500);
    CHECK(!node_has_response(w, 0));
    CHECK(heap_used(io_heap(w->whole->io)) - before <
          PROTOCOLS * COPY * 3 / 2); /* the frame's buffer is kept for reuse */
    node_world_drop(w);
}

static bool is_closed_by(struct node_world *w, int i, int version, const void *in)
{
    node_send(w, i, version, in);
    node_run(w, 1000);
    return node_has_response(w, i) && w->requests[i].err != E_OK;
}

/* If the records of an OffsetCommit would exceed the memory that one request may use, the broker closes the connection and commits
 * nothing. */
TEST(coordinator, a_commit_that_needs_too_much_memory_changes_nothing)
{
    enum { PARTITIONS = 500, GROUP_BYTES = 1000 };
    struct sim_options o = sim_plain(7);
    struct node_world *w =
        single_node(&o, "queued.max.request.bytes=3000000", "socket.request.max.bytes=1000000");
    struct OffsetCommitRequest *in = (struct OffsetCommitRequest *)commit_of(&w->requests[1], 5);
    struct OffsetFetchRequest *asked = (struct OffsetFetchRequest *)fetch_of(&w->requests[0]);
    struct slice group = slice_of(arena_alloc(&w->requests[1].arena, GROUP_BYTES), GROUP_BYTES);
    int16_t err;

    memset(group.p, 'g', group.len);
    in->group_id = asked->groups.v[0].group_id = group;
    PROTO_ARRAY_NEW(&w->requests[1].arena, OffsetCommitRequest_OffsetCommitRequestPartition,
                    in->topics.v[0].partitions, PARTITIONS);
    CHECK(is_closed_by(w, 1, COMMIT, in));
    CHECK_EQ(fetched_offset(node_request(w, 0, FETCH, asked), &err), -1);
    CHECK_EQ(err, 0);
    node_world_drop(w);
}

/* If a small DescribeGroups request names a large group so often that the response would take too much memory, the broker closes the
 * connection. */
TEST(coordinator, describing_one_group_many_times_is_limited)
{
    enum { BYTES = 25000, REPEATS = 500 };
    struct sim_options o = sim_plain(7);
    struct node_world *w =
        single_node(&o, "queued.max.request.bytes=3000000", "socket.request.max.bytes=1000000");
    struct JoinGroupRequest *join = (struct JoinGroupRequest *)join_of(&w->requests[0], "");
    struct DescribeGroupsRequest *in = wire_in(&w->requests[1], API_DescribeGroups);

    join->protocol_type = slice_of(arena_alloc(&w->requests[0].arena, BYTES), BYTES);
    (void)node_request(w, 0, 3, join);
    in->groups.v = arena_array(&w->requests[1].arena, *in->groups.v, REPEATS);
    for (int i = 0; i < REPEATS; i++)
        in->groups.v[i] = SLICE("g");
    in->groups.n = 3;
    CHECK_EQ(((const struct DescribeGroupsResponse *)node_request(w, 1, 5, in))->groups.n, 3);
    in->groups.n = REPEATS;
    CHECK(is_closed_by(w, 1, 5, in));
    node_world_drop(w);
}

static void grow(struct node_world *w, int wire, int partitions)
{
    const void *in =
        WIRE_BUILD(&w->requests[wire], CreatePartitions, .topic = "t0", .partitions = partitions);
    const struct CreatePartitionsResponse *out = node_request(w, wire, 3, in);

    CHECK_EQ(out->results.v[0].error_code, 0);
}

/* An OffsetCommit that waits for its coordinator's loop is stored under the right topic name, even if the cluster metadata from which it took
 * the name is replaced and freed meanwhile. */
TEST(coordinator, a_slow_commit_survives_metadata_changes)
{
    struct sim_options o = sim_plain(8);
    struct node_world *w = single_node(&o, "num.serving.threads=4", NULL); /* one for each connection */
    int served[NODE_WIRES], n = 0;
    int16_t err;

    sim_disk_stall(w->sim, 1, sim_now(w->sim) + 4500 * NS_PER_MS);
    node_send(w, 0, COMMIT, commit_of(&w->requests[0], 41));
    node_run(w, 1);
    sim_disk_stall(w->sim, 1, 0); /* only the coordinator's write stays stalled */
    for (int i = 1; i < NODE_WIRES; i++) {
        node_send(w, i, 3, node_in(w, i, API_ApiVersions));
        node_run(w, 1);
        if (node_has_response(w, i))
            served[n++] = i;
    }
    CHECK(n >= 2);
    int commits = served[0], grows = served[1];
    grow(w, grows, 2);
    node_send(w, commits, COMMIT, commit_of(&w->requests[commits], 42));
    for (int partitions = 3; partitions < 6; partitions++)
        grow(w, grows, partitions);
    CHECK(!node_has_response(w, commits));
    CHECK_EQ(commit_error(node_wait(w, commits, 5000)), 0);
    CHECK_EQ(fetched_offset(node_request(w, commits, FETCH, fetch_of(&w->requests[commits])), &err), 42);
    node_world_drop(w);
}

/* Sets max.message.bytes of __consumer_offsets. */
static void limit_messages(struct node_world *w, const char *bytes)
{
    CHECK_EQ(node_alter(w, 0, CONFIG_TOPIC, "__consumer_offsets", "max.message.bytes", bytes), 0);
}

/* A group can be deleted even if its tombstones together exceed max.message.bytes, because that limit applies to each record. */
TEST(coordinator, a_large_group_is_deleted)
{
    struct sim_options o = sim_plain(10);
    struct node_world *w = single_node(&o, "group.initial.rebalance.delay.ms=100", NULL);
    struct DeleteGroupsRequest *in;
    struct slice name = SLICE("g");
    int16_t err;

    CHECK_EQ(commit_error(node_request(w, 0, COMMIT, commit_of(&w->requests[0], 1))), 0);
    limit_messages(w, "50"); /* a record has some 20 bytes, and a batch at least 61 */
    in = node_in(w, 0, API_DeleteGroups);
    in->groups_names.v = &name;
    in->groups_names.n = 1;
    CHECK_EQ(((struct DeleteGroupsResponse *)node_request(w, 0, 2, in))->results.v[0].error_code, 0);
    CHECK_EQ(fetched_offset(node_request(w, 0, FETCH, fetch_of(&w->requests[0])), &err), -1);
    node_world_drop(w);
}

/* Members can still join while the tombstones for a deleted topic's offsets can't be appended. */
TEST(coordinator, failed_offset_deletion_does_not_block_groups)
{
    struct sim_options o = sim_plain(9);
    struct node_world *w = single_node(&o, "group.initial.rebalance.delay.ms=100", NULL);
    int16_t err;

    CHECK_EQ(commit_error(node_request(w, 0, COMMIT, commit_of(&w->requests[0], 1))), 0);
    limit_messages(w, "10");
    CHECK_EQ(node_delete_topic(w, "t0"), 0);
    CHECK_EQ(((struct JoinGroupResponse *)node_request(w, 0, 3, join_of(&w->requests[0], "")))->error_code,
             0);
    CHECK_EQ(fetched_offset(node_request(w, 0, FETCH, fetch_of(&w->requests[0])), &err),
             1); /* it is still there */
    node_world_drop(w);
}

/* The coordinator saves a deleted topic's offset, and deletes the saved offset when deleted.topic.retention.ms has passed. */
TEST(coordinator, saved_offsets_go_when_the_deleted_topic_expires)
{
    struct sim_options o = sim_plain(10);
    struct node_world *w = single_node(&o, "deleted.topic.retention.ms=10000", NULL);

    CHECK_EQ(commit_error(node_request(w, 0, COMMIT, commit_of(&w->requests[0], 1))), 0);
    CHECK_EQ(node_delete_topic(w, "t0"), 0);
    node_run(w, 1000);
    CHECK_EQ(node_offset(w, "__consumer_offsets", 0, -1), 3); /* the commit, its saved copy, its tombstone */
    node_run(w, 30000);
    CHECK_EQ(node_offset(w, "__consumer_offsets", 0, -1), 4);
    node_world_drop(w);
}
