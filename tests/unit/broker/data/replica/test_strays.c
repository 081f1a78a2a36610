/* What becomes of a replica that was moved away while its broker was down, on whole nodes. The broker is node 0, and has led t-0. */
#include "log/dir/stray.h"
#include "proto/schema/Strays.h"
#include "tests/sim/damage/stored_files.h"
#include "tests/unit/broker/support/replicated_topic.h"

#define SEGMENT "/data/0/t-0/00000000000000000000.log"
enum { SETTLE_MS = 10000, RETRY_MS = 40000 };

struct cluster {
    struct three_nodes nodes;
    struct uuid topic;
    struct arena arena;
};

static void cluster_init(struct cluster *c, int n_batches)
{
    three_nodes_init(&c->nodes, 1);
    arena_init(&c->arena, heap_new(true), SIZE_MAX);
    c->topic = three_nodes_topic(&c->nodes, 1, 2, "min.insync.replicas", "1");
    three_nodes_set(&c->nodes, "retention.ms", "-1");
    for (int i = 0; i < n_batches; i++)
        three_nodes_produce(&c->nodes, 0, c->topic, 0, 1);
    three_nodes_run(&c->nodes, SETTLE_MS);
}

static void cluster_drop(struct cluster *c)
{
    heap_drop(c->arena.heap);
    three_nodes_drop(&c->nodes);
}

static void kill_node(struct cluster *c, int i)
{
    weir_node_crash(c->nodes.v[i], SIM_PROCESS);
    three_nodes_run(&c->nodes, SETTLE_MS);
}

static void start_node(struct cluster *c, int i)
{
    weir_node_start(c->nodes.v[i]);
    three_nodes_run(&c->nodes, RETRY_MS);
    CHECK(sim_call(c->nodes.sim, c->nodes.client, LOOP_NET, three_nodes_client_dial, &c->nodes));
    three_nodes_run(&c->nodes, 1000);
}

/* The request goes to node 0, which must still run. The move ends without it. */
static void kill_and_move_away(struct cluster *c)
{
    weir_node_crash(c->nodes.v[2], SIM_PROCESS);
    three_nodes_run(&c->nodes, SETTLE_MS);
    CHECK_EQ(three_nodes_reassign(&c->nodes, 0, (struct ids){(const int32_t[]){2, 3}, 2}), 0);
    weir_node_crash(c->nodes.v[0], SIM_PROCESS);
    weir_node_start(c->nodes.v[2]);
    three_nodes_run(&c->nodes, 2 * SETTLE_MS);
}

static struct stored_files find_files(struct cluster *c, const char *part)
{
    return stored_files_list(c->nodes.sim, &c->arena, 1, DISKS_ROOT, part);
}

/* Appends a copy of the first batch to the replica of node 0, which is down. Returns its size. */
static size_t append_batch(struct cluster *c, int64_t offset)
{
    const struct slice old = stored_file_read(c->nodes.sim, &c->arena, 1, SEGMENT);
    uint8_t *bytes = arena_alloc(&c->arena, 2 * old.len);
    struct batch_view v;

    memcpy(bytes, old.p, old.len);
    memcpy(bytes + old.len, old.p, old.len);
    CHECK_OK(batch_view(slice_of(bytes + old.len, old.len), &v));
    batch_base_offset_set(&v, offset);
    (void)sim_file_put(c->nodes.sim, 1, SEGMENT, bytes, old.len + v.len);
    return v.len;
}

/* Gives the only batch of node 0 another producer, as a history with the same epochs would. */
static void change_batch(struct cluster *c)
{
    const struct slice bytes = stored_file_read(c->nodes.sim, &c->arena, 1, SEGMENT);
    struct batch_view v;

    CHECK_OK(batch_view(bytes, &v));
    batch_producer_id_set(&v, 4711);
    (void)sim_file_put(c->nodes.sim, 1, SEGMENT, bytes.p, bytes.len);
}

static const struct StraysResponse *request_strays(struct cluster *c, const char *remove)
{
    struct StraysRequest *in = wire_in(&c->nodes.requests[0], API_Strays);

    in->remove = remove ? SLICE(remove) : SLICE_NULL;
    return three_nodes_request(&c->nodes, 0, in);
}

static const int BATCH_COUNTS[] = {0, 1, 200}; /* the last one gives the index rows */

/* The broker removes the directory by itself, and sets nothing aside. */
TEST_EACH(strays, a_replica_that_the_leader_covers_is_removed, BATCH_COUNTS)
{
    struct cluster c;

    cluster_init(&c, *row);
    kill_and_move_away(&c);
    start_node(&c, 0);
    CHECK_EQ(find_files(&c, "/t-0").n, 0);
    CHECK_EQ(find_files(&c, "weir-set-aside").n, 0);
    cluster_drop(&c);
}

/* A batch that the killed leader hadn't replicated is all that stays. */
TEST(strays, an_uncommitted_tail_is_set_aside)
{
    struct cluster c;
    struct stored_files copies;
    size_t len;

    cluster_init(&c, 3);
    kill_and_move_away(&c);
    len = append_batch(&c, 3);
    start_node(&c, 0);
    CHECK_EQ(find_files(&c, "/t-0").n, 0);
    copies = find_files(&c, "weir-set-aside.unconfirmed.");
    CHECK_EQ(copies.n, 1);
    CHECK_EQ(sim_file_size(c.nodes.sim, 1, copies.v[0].path), (int64_t)len);
    cluster_drop(&c);
}

/* The stray stays while a replica is down, also over a restart, and goes when that replica is back. */
TEST(strays, a_stray_waits_for_a_full_isr)
{
    struct cluster c;

    cluster_init(&c, 3);
    kill_and_move_away(&c);
    kill_node(&c, 2);
    start_node(&c, 0);
    kill_node(&c, 0);
    start_node(&c, 0);
    CHECK(find_files(&c, "-stray").n > 0);
    CHECK(request_strays(&c, NULL)->strays.v[0].is_waiting);
    start_node(&c, 2);
    CHECK_EQ(find_files(&c, "/t-0").n, 0);
    cluster_drop(&c);
}

/* A stray whose files can't be read isn't taken for empty. It stays until they can. */
TEST(strays, an_unreadable_stray_waits)
{
    struct cluster c;

    cluster_init(&c, 3);
    kill_and_move_away(&c);
    kill_node(&c, 2);
    start_node(&c, 0);
    kill_node(&c, 0);
    sim_disk_forbid(c.nodes.sim, 1, find_files(&c, "-stray/00000000000000000000.log").v[0].path);
    weir_node_start(c.nodes.v[2]);
    start_node(&c, 0);
    CHECK(request_strays(&c, NULL)->strays.v[0].is_waiting);
    sim_disk_forbid(c.nodes.sim, 1, NULL);
    three_nodes_run(&c.nodes, 2 * RETRY_MS);
    CHECK_EQ(find_files(&c, "/t-0").n, 0);
    cluster_drop(&c);
}

/* If the partition comes back and this broker leads it, a follower confirms the stray. The new replica stays. */
TEST(strays, a_partition_may_come_back_first)
{
    struct cluster c;

    cluster_init(&c, 3);
    kill_and_move_away(&c);
    kill_node(&c, 2);
    start_node(&c, 0);
    CHECK_EQ(three_nodes_reassign(&c.nodes, 0, (struct ids){(const int32_t[]){1}, 1}), 0);
    three_nodes_run(&c.nodes, RETRY_MS);
    CHECK(find_files(&c, "-stray").n > 0);
    CHECK_EQ(three_nodes_reassign(&c.nodes, 0, (struct ids){(const int32_t[]){1, 2}, 2}), 0);
    three_nodes_run(&c.nodes, RETRY_MS);
    CHECK_EQ(find_files(&c, "-stray").n, 0);
    CHECK(three_nodes_replica_size(&c.nodes, 0, 0) > 0);
    start_node(&c, 2);
    cluster_drop(&c);
}

/* A stray with another batch than the leader's stays, even when retention has removed the leader's. The operator can remove it. */
TEST(strays, a_stray_that_differs_is_left_to_the_operator)
{
    const struct StraysResponse *out;
    struct cluster c;
    const char *path;

    cluster_init(&c, 1);
    kill_and_move_away(&c);
    change_batch(&c);
    start_node(&c, 0);
    three_nodes_set(&c.nodes, "retention.ms", "1");
    three_nodes_run(&c.nodes, 400000);
    CHECK(three_nodes_replica_size(&c.nodes, 1, 0) <= 0);
    kill_node(&c, 0);
    start_node(&c, 0);
    out = request_strays(&c, NULL);
    CHECK_EQ(out->strays.n, 1);
    CHECK(!out->strays.v[0].is_waiting && out->strays.v[0].size > 0);
    path = arena_str(&c.arena, out->strays.v[0].path);
    CHECK_EQ(stray_note_of(strrchr(path, '/') + 1).cause, STRAY_DIFFERS);
    CHECK_EQ(request_strays(&c, "/data/0")->error_code, err_wire(E_LOG_DIR_NOT_FOUND));
    CHECK_EQ(request_strays(&c, path)->error_code, 0);
    three_nodes_run(&c.nodes, SETTLE_MS);
    CHECK_EQ(find_files(&c, "/t-0").n, 0);
    cluster_drop(&c);
}
