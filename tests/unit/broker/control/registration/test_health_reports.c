/* What a broker finds out about its own health, as its heartbeats say it. */
#include "base/trace.h"
#include "broker/control/registration/health_reports.h"
#include "broker/node/health_problem.h"
#include "metadata/broker_health.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "tests/unit/broker/support/node_world.h"
#include "tests/unit/broker/support/replicated_topic.h"

enum { MIB = 1 << 20, HANG_FOUND_MS = 5000, UNREACHABLE_FOUND_MS = 4000 };
enum { ENDS_MS = PROBLEM_HOLD_FIRST_MS + 4000 };

/* The lengths of the lists in a heartbeat. */
struct named {
    int full, hanging, unreachable, damaged, blocking;
};

static struct named named_by(const struct weir_node *v)
{
    struct BrokerHeartbeatRequest in = {0};
    struct named n;
    struct arena a;

    arena_init(&a, v->node->heap, SIZE_MAX);
    health_reports_fill(v->node->health, &a, &in);
    n = (struct named){in.full_log_dirs.n, in.hanging_log_dirs.n, in.unreachable_leaders.n,
                       in.damaged_replicas.n, 0};
    for (int i = 0; i < in.damaged_replicas.n; i++)
        n.blocking += in.damaged_replicas.v[i].blocks_follower;
    arena_drop(&a);
    return n;
}

static bool is_unhealthy(void *node)
{
    return health_reports_any(((const struct weir_node *)node)->node->health);
}

static bool is_well(void *node)
{
    return !is_unhealthy(node);
}

static bool is_unhealthy_within(struct sim *sim, struct weir_node *v, int64_t ms)
{
    return sim_run(sim, is_unhealthy, v, ms * NS_PER_MS);
}

static bool is_well_within(struct sim *sim, struct weir_node *v, int64_t ms)
{
    return sim_run(sim, is_well, v, ms * NS_PER_MS);
}

/* ---- directories ---- */

static const struct node_batch batch = {.producer_id = -1, .n = 5};

/* The partition t-0 has records, and syncs each append. */
static struct node_world *world_with_topic(int n_dirs)
{
    struct node_world *w = node_world_new(1, n_dirs, NULL, 0);

    CHECK_EQ(node_topic(w, "t", 1, &(struct node_setting){"log.durable", "true"}, 1), 0);
    CHECK_EQ(node_produce(w, "t", 0, &batch)->error_code, 0);
    return w;
}

static void leave_free(struct node_world *w, int64_t bytes)
{
    sim_disk_limit(w->sim, 1, sim_disk_used(w->sim, 1) + bytes);
}

static void fill_and_get_refused(struct node_world *w)
{
    leave_free(w, MIB);
    node_run(w, 1100); /* a loop checks the free space once a second */
    CHECK(is_well(w->whole));
    CHECK_EQ(node_produce(w, "t", 0, &batch)->error_code, err_wire(E_KAFKA_STORAGE_ERROR));
}

static void begin_produce(struct node_world *w)
{
    const void *in;

    node_produce_make(w, 1, "t", 0, -1, &batch, &in);
    node_send(w, 1, 9, in);
}

/* A directory is full from the first refused append. That ends without another append, but only with a margin of free space. */
TEST(health_reports, full_directory_needs_a_margin_to_recover)
{
    struct node_world *w = world_with_topic(1);

    fill_and_get_refused(w);
    CHECK(is_unhealthy_within(w->sim, w->whole, 10));
    CHECK_EQ(named_by(w->whole).full, 1);
    leave_free(w, 3 * MIB);
    CHECK(!is_well_within(w->sim, w->whole, 2 * ENDS_MS));
    leave_free(w, 100 * MIB);
    CHECK(!is_well_within(w->sim, w->whole, PROBLEM_HOLD_FIRST_MS / 2));
    CHECK(is_well_within(w->sim, w->whole, ENDS_MS));
    node_world_drop(w);
}

/* If no other replica can take over, appends don't wait for the margin. */
TEST(health_reports, appends_resume_while_the_directory_still_counts_as_full)
{
    struct node_world *w = world_with_topic(1);

    fill_and_get_refused(w);
    leave_free(w, 3 * MIB);
    node_run(w, 600);
    CHECK_EQ(node_produce(w, "t", 0, &batch)->error_code, 0);
    CHECK_EQ(named_by(w->whole).full, 1);
    node_world_drop(w);
}

/* A broker that starts on a full disk knows it before it serves. */
TEST(health_reports, full_directory_is_known_at_the_start)
{
    struct node_world *w = world_with_topic(1);

    node_world_stop(w);
    leave_free(w, 2 * MIB);
    node_world_start(w);
    CHECK_EQ(named_by(w->whole).full, 1);
    node_world_drop(w);
}

/* A sync that doesn't return marks its directory and no other one, until the disk works again. */
TEST(health_reports, hanging_sync_marks_only_its_directory)
{
    struct node_world *w = world_with_topic(2);
    const char *dir = sim_file_size(w->sim, 1, "/data/0/t-0/partition.metadata") >= 0 ? "/data/0" : "/data/1";

    sim_disk_slow(w->sim, 1, dir, SIM_FOREVER, sim_now(w->sim) + 20 * NS_PER_S);
    begin_produce(w);
    CHECK(is_unhealthy_within(w->sim, w->whole, HANG_FOUND_MS));
    CHECK(!is_well_within(w->sim, w->whole, 13000));
    CHECK_EQ(named_by(w->whole).hanging, 1);
    CHECK(is_well_within(w->sim, w->whole, HANG_FOUND_MS + ENDS_MS));
    node_world_drop(w);
}

/* A read that doesn't return marks its directory, even if the disk still syncs other files. */
TEST(health_reports, hanging_read_marks_its_directory)
{
    struct node_world *w = world_with_topic(1);

    sim_cache_drop(w->sim, 1, "/data/0/t-0");
    sim_disk_slow(w->sim, 1, "/data/0/t-0", SIM_FOREVER, sim_now(w->sim) + 20 * NS_PER_S);
    node_send(w, 1, 7, WIRE_BUILD(&w->requests[1], ListOffsets, .topic = "t", .timestamp = 0));
    CHECK(is_unhealthy_within(w->sim, w->whole, HANG_FOUND_MS));
    CHECK(!is_well_within(w->sim, w->whole, 13000));
    CHECK_EQ(named_by(w->whole).hanging, 1);
    CHECK(is_well_within(w->sim, w->whole, HANG_FOUND_MS + ENDS_MS));
    node_world_drop(w);
}

/* New replicas go to a directory that works. */
TEST(health_reports, new_replicas_avoid_an_unhealthy_directory)
{
    struct node_world *w = world_with_topic(2);
    const char *dir = sim_file_size(w->sim, 1, "/data/0/t-0/partition.metadata") >= 0 ? "/data/0" : "/data/1";
    const struct image *image;
    struct uuid hanging;

    sim_disk_slow(w->sim, 1, dir, SIM_FOREVER, sim_now(w->sim) + 10 * NS_PER_S);
    begin_produce(w);
    CHECK(is_unhealthy_within(w->sim, w->whole, HANG_FOUND_MS));
    CHECK_EQ(node_topic(w, "new", 8, NULL, 0), 0);
    CHECK(is_well_within(w->sim, w->whole, HANG_FOUND_MS + ENDS_MS));
    image = control_image(w->whole->node->control);
    hanging = partition_dir_of(image_partition(image_topic_by_name(image, SLICE("t")), 0), 1);
    for (int i = 0; i < 8; i++) {
        struct uuid chosen =
            partition_dir_of(image_partition(image_topic_by_name(image, SLICE("new")), i), 1);

        CHECK(!directory_is_reserved(&chosen) && !uuid_eq(chosen, hanging));
    }
    node_world_drop(w);
}

/* A write that blocks a serving loop is seen from outside that loop. */
TEST(health_reports, blocked_serving_loop_is_a_hang)
{
    struct node_world *w = world_with_topic(1);

    sim_disk_stall(w->sim, 1, sim_now(w->sim) + 10 * NS_PER_S);
    begin_produce(w);
    CHECK(is_unhealthy_within(w->sim, w->whole, HANG_FOUND_MS));
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_serving_loop_blocked), 1);
    CHECK_EQ(named_by(w->whole).hanging, 1);
    CHECK(is_well_within(w->sim, w->whole, HANG_FOUND_MS + ENDS_MS));
    node_world_drop(w);
}

/* A disk whose syncs take 2 s is slow, and doesn't hang. Nor does it while the whole process is paused. */
TEST(health_reports, slow_disk_or_paused_process_is_not_reported_as_hanging)
{
    struct node_world *w = world_with_topic(1);

    sim_disk_slow(w->sim, 1, "/data/0", 2 * NS_PER_S, SIM_FOREVER);
    w->wires[1].timeout = 60 * NS_PER_S;
    for (int i = 0; i < 10; i++) {
        begin_produce(w);
        CHECK(!is_unhealthy_within(w->sim, w->whole, 1900));
        sim_pause(w->sim, 1, true);
        node_run(w, i % 2 ? 8000 : 0);
        sim_pause(w->sim, 1, false);
        (void)node_wait(w, 1, 20000);
        CHECK(is_well(w->whole));
    }
    sim_disk_slow(w->sim, 1, NULL, 0, 0);
    node_world_drop(w);
}

/* ---- damaged replicas ---- */

static void report_all(struct node_world *w, int n, enum replica_damage damage)
{
    for (int i = 0; i < n; i++)
        report_replica_damage(w->whole->node, (struct partition_id){.topic_id.b = {1}, .index = i}, damage);
    node_run(w, 100);
}

/* A heartbeat names a limited number of damaged replicas. The others follow as the first ones are repaired. */
TEST(health_reports, damaged_replicas_take_turns_in_heartbeats)
{
    struct node_world *w = node_world_new(1, 1, NULL, 0);

    report_all(w, DAMAGED_REPLICAS_MAX + 7, REPLICA_DAMAGED);
    report_all(w, 2, REPLICA_BLOCKS_FOLLOWER);
    CHECK_EQ(named_by(w->whole).damaged, DAMAGED_REPLICAS_MAX);
    CHECK_EQ(named_by(w->whole).blocking, 2);
    report_all(w, DAMAGED_REPLICAS_MAX, REPLICA_WHOLE);
    CHECK_EQ(named_by(w->whole).damaged, 7);
    node_world_drop(w);
}

/* ---- leaders ---- */

struct pair {
    struct three_nodes nodes;
    struct uuid topic;
    int leader, follower; /* indexes */
};

/* Begins to move the partition to the leader alone, or to both. */
static void pair_assign(struct pair *p, int replicas)
{
    const int32_t ids[] = {p->leader + 1, p->follower + 1};

    CHECK_EQ(three_nodes_reassign(&p->nodes, 0, (struct ids){ids, replicas}), 0);
}

/* The leader is the node that comes `distance` after the active controller, and the follower is the next one. */
static void pair_init_at(struct pair *p, int distance)
{
    struct three_nodes *w = &p->nodes;

    three_nodes_init(w, 1);
    p->topic = three_nodes_topic(w, 1, 1, "min.insync.replicas", "1");
    p->leader = (three_nodes_leader(w) + distance) % N;
    p->follower = (p->leader + 1) % N;
    for (int replicas = 1; replicas <= 2; replicas++) {
        pair_assign(p, replicas);
        three_nodes_wait_reassigned(w, 0);
    }
}

static void pair_cut(struct pair *p, bool cut)
{
    sim_partition(p->nodes.sim, p->leader + 1, p->follower + 1, cut);
    sim_partition(p->nodes.sim, p->follower + 1, p->leader + 1, cut);
}

/* A leader that falls silent is reported until it answers again, also if nothing is fetched from it by then. */
TEST(health_reports, silent_leader_is_reported_until_it_answers)
{
    struct pair p;
    struct weir_node *follower;

    pair_init_at(&p, 1);
    follower = p.nodes.v[p.follower];
    pair_cut(&p, true);
    CHECK(is_unhealthy_within(p.nodes.sim, follower, UNREACHABLE_FOUND_MS));
    CHECK_EQ(named_by(follower).unreachable, 1);
    pair_assign(&p, 1);
    CHECK(!is_well_within(p.nodes.sim, follower, 45000));
    pair_cut(&p, false);
    CHECK(is_well_within(p.nodes.sim, follower, ENDS_MS));
    three_nodes_drop(&p.nodes);
}

/* A leader whose connections are reset again and again is reported. */
TEST(health_reports, leader_that_resets_connections_is_reported)
{
    struct pair p;
    struct sim_link link;

    pair_init_at(&p, 1);
    link = sim_link_plain(p.nodes.sim);
    link.reset_ppm = 1000000;
    sim_link(p.nodes.sim, p.follower + 1, p.leader + 1, &link);
    CHECK(is_unhealthy_within(p.nodes.sim, p.nodes.v[p.follower], UNREACHABLE_FOUND_MS + 1000));
    sim_heal(p.nodes.sim);
    CHECK(is_well_within(p.nodes.sim, p.nodes.v[p.follower], ENDS_MS));
    three_nodes_drop(&p.nodes);
}

/* A response that takes ten seconds to arrive is no silence, and neither is a pause of the follower. */
TEST(health_reports, long_response_and_pause_are_no_silence)
{
    struct pair p;
    struct sim_link link;

    pair_init_at(&p, 1);
    link = sim_link_plain(p.nodes.sim);
    link.bytes_per_s = 50000;
    sim_link(p.nodes.sim, p.leader + 1, p.follower + 1, &link);
    three_nodes_produce(&p.nodes, p.leader, p.topic, 0, 5000);
    CHECK(!is_unhealthy_within(p.nodes.sim, p.nodes.v[p.follower], 15000));
    CHECK_EQ(three_nodes_replica_size(&p.nodes, p.follower, 0),
             three_nodes_replica_size(&p.nodes, p.leader, 0));
    sim_pause(p.nodes.sim, p.follower + 1, true);
    three_nodes_run(&p.nodes, 5000);
    sim_pause(p.nodes.sim, p.follower + 1, false);
    CHECK(!is_unhealthy_within(p.nodes.sim, p.nodes.v[p.follower], 5000));
    sim_heal(p.nodes.sim);
    three_nodes_drop(&p.nodes);
}

/* A leader that takes long to load a log answers no fetch for it meanwhile. But it answers probes, so it is not unreachable. */
TEST(health_reports, leader_with_a_slow_load_is_reachable)
{
    struct pair p;
    struct sim *sim;

    pair_init_at(&p, 1);
    sim = p.nodes.sim;
    pair_assign(&p, 1);
    three_nodes_wait_reassigned(&p.nodes, 0);
    three_nodes_produce(&p.nodes, p.leader, p.topic, 0, 100);
    weir_node_stop(p.nodes.v[p.leader]);
    CHECK(sim_run(sim, weir_node_over, p.nodes.v[p.leader], 10 * NS_PER_S));
    weir_node_start(p.nodes.v[p.leader]);
    CHECK(sim_run(sim, weir_node_up, p.nodes.v[p.leader], 10 * NS_PER_S));
    three_nodes_dial(&p.nodes);
    sim_disk_slow(sim, p.leader + 1, "/data/0/t-0", 10 * NS_PER_S, SIM_FOREVER);
    pair_assign(&p, 2);
    CHECK(!is_unhealthy_within(sim, p.nodes.v[p.follower], 8000));
    CHECK(three_nodes_replica_size(&p.nodes, p.follower, 0) <= 0);
    CHECK(is_well(p.nodes.v[p.leader])); /* one long job on a disk that works */
    sim_disk_slow(sim, p.leader + 1, NULL, 0, 0);
    three_nodes_drop(&p.nodes);
}

static bool is_led_by_follower(void *arg)
{
    const struct pair *p = arg;
    const struct image *image = control_image(p->nodes.v[p->follower]->node->control);

    return image_partition(image_topic_by_name(image, SLICE("t")), 0)->leader == p->follower + 1;
}

/* The report of a hang needs no disk. So a leader gives way even if its metadata log is on the disk that hangs. */
TEST(health_reports, leader_whose_only_disk_hangs_gives_way)
{
    for (int is_controller = 0; is_controller < 2; is_controller++) {
        struct pair p;

        pair_init_at(&p, is_controller ? 0 : 1);
        sim_disk_stall(p.nodes.sim, p.leader + 1, sim_now(p.nodes.sim) + 20 * NS_PER_S);
        three_nodes_send(&p.nodes, p.leader, three_nodes_produce_in(&p.nodes, p.leader, p.topic, 0, 1, 1));
        CHECK(sim_run(p.nodes.sim, is_led_by_follower, &p, (HANG_FOUND_MS + 5000) * NS_PER_MS));
        three_nodes_run(&p.nodes, 20000);
        three_nodes_drop(&p.nodes);
    }
}
