/* The takeover from Kafka's controllers. weir writes the logs here, and a quorum-state of Kafka's then makes them Kafka's. The simulator's
 * scenario has the logs that only Kafka writes. */
#include "base/trace.h"
#include "proto/schema/VotersRecord.h"
#include "quorum/recover.h"
#include "quorum/stamp.h"
#include "quorum/takeover.h"
#include "tests/unit/quorum/voters_world.h"
#include <stdio.h>

#define LOG_DIR VOTERS_DIR "/" METADATA_LOG_NAME
#define STATE_0                                                                                              \
    "{\"clusterId\":\"\",\"leaderId\":1,\"leaderEpoch\":70,\"votedId\":-1,\"appliedOffset\":0,"              \
    "\"currentVoters\":[{\"voterId\":1},{\"voterId\":2},{\"voterId\":3}],\"data_version\":0}"
#define STATE_1                                                                                              \
    "{\"leaderId\":1,\"leaderEpoch\":70,\"votedId\":-1,\"votedDirectoryId\":\"AAAAAAAAAAAAAAAAAAAAAA\","     \
    "\"data_version\":1}"

struct permit {
    struct vnode *node;
    struct takeover_permission permission;
    enum err err;
};

static void permit_run(struct loop *loop, void *arg)
{
    struct permit *p = arg;
    struct takeover_report report;

    p->err = takeover_permit(p->node->io, &p->node->settings, &p->permission, &report);
}

/* without: a node id, or 0. */
static enum err permit(struct vworld *w, int i, int without)
{
    struct permit p = {.node = &w->nodes[i], .permission = {.n_without = without > 0, .without = {without}}};

    vworld_crash(w, i, SIM_PROCESS);
    p.node->io = sim_node(w->sim, i);
    CHECK(sim_call(w->sim, p.node->io, LOOP_DISK, permit_run, &p));
    vworld_crash(w, i, SIM_PROCESS);
    return p.err;
}

static void run_kafka(struct vworld *w, int i, const char *state)
{
    vworld_crash(w, i, SIM_PROCESS);
    CHECK_OK(sim_file_put(w->sim, i, LOG_DIR "/" KAFKA_STATE_FILE, state, strlen(state)));
}

struct addresses {
    struct vnode *node;
    enum err of_stopped;
};

static void addresses_run(struct loop *loop, void *arg)
{
    const struct addresses *a = arg;

    for (int k = 1; k <= VWORLD_NODES; k++)
        if (!vnode_up(&a->node->world->nodes[k]))
            quorum_node_unreachable(a->node->quorum, k, a->of_stopped);
        else if (k != a->node->id)
            quorum_node_returned(a->node->quorum, k);
}

/* Tells each running node what it finds at the others' addresses. */
static void report_addresses(struct vworld *w, enum err of_stopped)
{
    for (int i = 1; i <= VWORLD_NODES; i++)
        if (vnode_up(&w->nodes[i]))
            (void)sim_call(w->sim, w->nodes[i].io, LOOP_DISK, addresses_run,
                           &(struct addresses){&w->nodes[i], of_stopped});
}

static void start_after_kafka(struct vworld *w, int i, int without)
{
    run_kafka(w, i, STATE_1);
    CHECK_OK(permit(w, i, without));
    vworld_start(w, i);
}

static void take_over(struct vworld *w, int i)
{
    start_after_kafka(w, i, 0);
    report_addresses(w, E_REFUSED);
}

static void kill_all(struct vworld *w)
{
    for (int i = 1; i <= VWORLD_NODES; i++)
        vworld_crash(w, i, SIM_PROCESS);
}

static void start_three(struct vworld *w, bool fixed)
{
    (fixed ? vworld_init_fixed : vworld_init)(w, 3, 1);
    for (int i = 1; i <= 3; i++)
        vworld_start(w, i);
    vworld_write(w, 5);
    vworld_agree(w);
}

static void check_quorum_works(struct vworld *w)
{
    vworld_write(w, 2);
    vworld_agree(w);
}

static void check_nothing_begins(struct vworld *w)
{
    vworld_run(w, 10 * NS_PER_S);
    for (int i = 1; i <= VWORLD_NODES; i++)
        CHECK(!vnode_up(&w->nodes[i]) || (!w->nodes[i].failed && quorum_view(w->nodes[i].quorum).observes));
}

static const struct {
    bool fixed;
} quorums[] = {{true}, {false}};

/* ---- `weir migrate take-over` ---- */

/* Appends a segment of Kafka's to the log of node 1, with the voters 1 to n. */
static void append_kafka_voters(struct vworld *w, int64_t offset, int n)
{
    struct VotersRecord_Voter voters[VOTERS_MAX + 1] = {{0}};
    struct heap *heap = heap_new(false);
    struct control_record record;
    struct bytes log;
    struct arena a;

    arena_init(&a, heap, SIZE_MAX);
    bytes_init(&log, heap);
    for (int i = 0; i < n; i++)
        voters[i].voter_id = i + 1;
    record = control_record_of(CONTROL_KRAFT_VOTERS, &VotersRecord_type,
                               &(struct VotersRecord){.voters = {.v = voters, .n = n}}, &a);
    batches_write_control(&(struct batch_place){.base_offset = offset, .epoch = 70}, &record, 1, &a, &log);
    CHECK_OK(
        sim_file_put(w->sim, 1, arena_printf(&a, LOG_DIR "/%020lld.log", (long long)offset), log.p, log.len));
    bytes_drop(&log);
    arena_drop(&a);
    heap_drop(heap);
}

/* A quorum of eight voters is refused, until Kafka has removed one. */
TEST(takeover, at_most_seven_voters_take_over)
{
    struct vworld w;
    int64_t end;

    start_three(&w, false);
    end = quorum_view(w.nodes[1].quorum).end;
    run_kafka(&w, 1, STATE_1);
    append_kafka_voters(&w, end, VOTERS_MAX + 1);
    CHECK_EQ(permit(&w, 1, 0), E_INVALID_CONFIG);
    append_kafka_voters(&w, end + 1, VOTERS_MAX);
    CHECK_OK(permit(&w, 1, 0));
    vworld_drop(&w);
}

static const struct {
    const char *text;
    enum err err;
    const char *voters;
} states[] = {{STATE_0, E_OK, "{\"voterId\":1},{\"voterId\":2},{\"voterId\":3}"},
              {STATE_1, E_OK, ""},
              {"", E_CORRUPT_MESSAGE, ""},
              {"{\"leaderId\":1,\"leaderEpoch\":7", E_CORRUPT_MESSAGE, ""},
              {"{\"leaderEpoch\":-7}", E_CORRUPT_MESSAGE, ""},
              {"{\"leaderEpoch\":7000000000}", E_CORRUPT_MESSAGE, ""},
              {"{\"takeOver\":{\"without\":[1,2,3,4,5,6,7,8]},\"leaderEpoch\":7}", E_CORRUPT_MESSAGE, ""}};

/* Permitting a takeover, even repeatedly, doesn't change Kafka's epoch. It fails if quorum-state is damaged. */
TEST_EACH(takeover, the_permission_keeps_kafkas_epoch, states)
{
    static const char golden[] =
        "{\"takeOver\":{\"without\":[3],\"voters\":[%s]},\"leaderId\":-1,\"leaderEpoch\":71,\"votedId\":-1,"
        "\"votedDirectoryId\":\"AAAAAAAAAAAAAAAAAAAAAA\",\"data_version\":1}";
    char text[256] = "", expected[256];
    struct vworld w;
    size_t got;

    vworld_init(&w, 1, 1);
    vworld_write(&w, 1);
    run_kafka(&w, 1, row->text);
    CHECK_EQ(permit(&w, 1, 0), row->err);
    CHECK_EQ(permit(&w, 1, 3), row->err);
    CHECK_OK(sim_file_read(w.sim, 1, LOG_DIR "/" KAFKA_STATE_FILE, 0, text, sizeof(text) - 1, &got));
    snprintf(expected, sizeof(expected), golden, row->voters);
    CHECK_STR(text, row->err ? row->text : expected);
    vworld_drop(&w);
}

/* Neither weir's own directory nor the empty log of an only voter gets the permission. */
TEST(takeover, only_a_log_of_kafkas_gets_the_permission)
{
    struct vworld w;

    vworld_init(&w, 1, 1);
    vworld_write(&w, 1);
    CHECK_EQ(permit(&w, 1, 0), E_EXISTS);
    CHECK_OK(sim_file_remove(w.sim, 1, LOG_DIR));
    run_kafka(&w, 1, STATE_1);
    CHECK_EQ(permit(&w, 1, 0), E_NOENT);
    vworld_drop(&w);
}

/* One of Kafka's three fixed voters can't take over alone because its settings name only itself. Both the command and the server refuse. */
TEST(takeover, the_fixed_voters_must_be_those_that_kafka_had)
{
    struct vworld w;
    struct vnode *n = &w.nodes[1];

    start_three(&w, true);
    kill_all(&w);
    run_kafka(&w, 1, STATE_0);
    CHECK_OK(permit(&w, 1, 0));
    n->settings.n_voters = 1;
    n->settings.voters[0] = 1;
    vworld_start(&w, 1);
    vworld_run(&w, NS_PER_S);
    CHECK_EQ(n->failed, E_INCONSISTENT_VOTER_SET);
    run_kafka(&w, 1, STATE_0);
    CHECK_EQ(permit(&w, 1, 0), E_INCONSISTENT_VOTER_SET);
    vworld_drop(&w);
}

/* A snapshot that weir can't read keeps its name, because Kafka may need it. */
TEST(takeover, an_unreadable_snapshot_is_left_to_kafka)
{
    static const char path[] = LOG_DIR "/00000000000000000002-0000000001.checkpoint";
    struct vworld w;
    size_t got;
    char byte;

    vworld_init(&w, 1, 1);
    vworld_write(&w, 1);
    run_kafka(&w, 1, STATE_1);
    CHECK_OK(sim_file_put(w.sim, 1, path, "?", 1));
    CHECK(permit(&w, 1, 0) != E_OK);
    CHECK_OK(sim_file_read(w.sim, 1, path, 0, &byte, 1, &got));
    vworld_drop(&w);
}

/* ---- when it begins ---- */

static const struct {
    enum err third;
    int without;
    bool begins;
} addresses[] = {{E_REFUSED, 0, true},
                 {E_REQUEST_TIMED_OUT, 0, false},
                 {E_REQUEST_TIMED_OUT, 3, true},
                 {E_UNSUPPORTED_VERSION, 0, false},
                 {E_UNSUPPORTED_VERSION, 3, false}};

/* Two voters take over if the third one's port refuses, or if it is silent and the operator has named it. They never do while it runs Kafka. */
TEST_EACH(takeover, it_waits_while_kafka_may_run, addresses)
{
    struct vworld w;

    start_three(&w, true);
    kill_all(&w);
    start_after_kafka(&w, 1, row->without);
    start_after_kafka(&w, 2, row->without);
    report_addresses(&w, row->third);
    (row->begins ? check_quorum_works : check_nothing_begins)(&w);
    vworld_drop(&w);
}

/* One log and an empty disk are no majority. The empty disk becomes a voter after the takeover. */
TEST(takeover, an_empty_disk_does_not_count)
{
    struct vworld w;

    start_three(&w, true);
    kill_all(&w);
    vworld_new_disk(&w, 3);
    vworld_start(&w, 3);
    take_over(&w, 1);
    check_nothing_begins(&w);
    take_over(&w, 2);
    check_quorum_works(&w);
    vworld_drop(&w);
}

/* ---- what it keeps ---- */

/* The log with the later epoch wins over a longer one with an uncommitted tail, also if it takes many messages to copy it. */
TEST_EACH(takeover, the_newest_log_wins_and_not_the_longest, quorums)
{
    struct vworld w;
    int longest;

    start_three(&w, row->fixed);
    longest = vworld_leader(&w)->id;
    w.isolated[longest] = true;
    vworld_submit(&w, &w.nodes[longest], VWORLD_FLIGHT);
    w.padding = 200000;
    vworld_write(&w, 4);
    w.padding = 0;
    vworld_agree(&w);
    kill_all(&w);
    w.isolated[longest] = false;
    take_over(&w, longest);
    take_over(&w, longest % 3 + 1);
    check_quorum_works(&w);
    CHECK(!image_topic_by_name(w.nodes[longest].committed, SLICE("topic-000005")));
    CHECK(w.nodes[longest].epoch > 70);
    vworld_drop(&w);
}

/* A late voter joins even if only one of the two that took over is alive. */
TEST_EACH(takeover, a_late_voter_restores_the_majority, quorums)
{
    struct vworld w;

    start_three(&w, row->fixed);
    kill_all(&w);
    take_over(&w, 1);
    take_over(&w, 2);
    check_quorum_works(&w);
    vworld_crash(&w, 1, SIM_PROCESS);
    take_over(&w, 3);
    check_quorum_works(&w);
    vworld_drop(&w);
}

/* A takeover ends while every sync takes 500 ms. */
TEST(takeover, a_takeover_ends_on_slow_disks)
{
    struct vworld w;

    start_three(&w, true);
    kill_all(&w);
    for (int i = 1; i <= 3; i++)
        take_over(&w, i);
    for (int i = 1; i <= 3; i++)
        sim_disk_speed(w.sim, i, &(struct sim_range){500 * NS_PER_MS, 500 * NS_PER_MS});
    vworld_run(&w, 60 * NS_PER_S);
    check_quorum_works(&w);
    for (int i = 1; i <= 3; i++)
        sim_disk_speed(w.sim, i, NULL);
    vworld_drop(&w);
}

/* A voter closes its files to join a takeover. It survives that while it is watching a nearly full disk. */
TEST(takeover, a_voter_with_a_nearly_full_disk_takes_part)
{
    for (int64_t ms = 0; ms < 1000; ms += 100) {
        struct vworld w;

        start_three(&w, true);
        kill_all(&w);
        sim_disk_limit(w.sim, 3, sim_disk_used(w.sim, 3) + 100000);
        vworld_start(&w, 3);
        vworld_run(&w, ms * NS_PER_MS);
        start_after_kafka(&w, 2, 0);
        sim_disk_speed(w.sim, 3, &(struct sim_range){100 * NS_PER_MS, 100 * NS_PER_MS});
        report_addresses(&w, E_REFUSED);
        vworld_run(&w, 5 * NS_PER_S);
        sim_disk_speed(w.sim, 3, NULL);
        sim_disk_limit(w.sim, 3, -1);
        check_quorum_works(&w);
        vworld_drop(&w);
    }
}

/* Kafka was started by mistake on one of the two voters with the last commits. They survive although the other one is down. */
TEST_EACH(takeover, a_voter_of_weirs_takes_part_if_it_is_needed, quorums)
{
    struct vworld w;

    start_three(&w, row->fixed);
    vworld_crash(&w, 3, SIM_PROCESS);
    vworld_write(&w, 5);
    kill_all(&w);
    vworld_start(&w, 3);
    take_over(&w, 2);
    check_quorum_works(&w);
    vworld_start(&w, 1);
    check_quorum_works(&w);
    vworld_drop(&w);
}

/* A voter on which Kafka was started by mistake rejoins a working quorum without a new takeover. */
TEST(takeover, a_working_quorum_takes_a_voter_back)
{
    struct vworld w;

    start_three(&w, true);
    vworld_crash(&w, 3, SIM_PROCESS);
    vworld_write(&w, 1);
    take_over(&w, 3);
    check_quorum_works(&w);
    CHECK_EQ(quorum_view(w.nodes[1].quorum).log_start, 0);
    vworld_drop(&w);
}

/* A voter that was added later has another server id after a takeover. It votes again although it has missed that takeover. */
TEST(takeover, an_added_voter_may_miss_it)
{
    char why[QUORUM_WHY_MAX];
    struct vworld w;

    vworld_init(&w, 2, 1);
    vworld_start(&w, 3);
    check_quorum_works(&w);
    CHECK_OK(vworld_change(&w, QUORUM_ADD, 3, 5, why));
    check_quorum_works(&w);
    kill_all(&w);
    take_over(&w, 1);
    take_over(&w, 2);
    vworld_leader(&w);
    vworld_start(&w, 3);
    check_quorum_works(&w);
    vworld_crash(&w, 1, SIM_PROCESS);
    check_quorum_works(&w);
    vworld_drop(&w);
}

/* Observers have the voters' Raft indexes after a takeover, whether they ran weir or Kafka. So they can become voters. */
TEST(takeover, observers_can_become_voters_afterwards)
{
    char why[QUORUM_WHY_MAX];
    struct vworld w;

    vworld_init(&w, 1, 1);
    vworld_start(&w, 2);
    vworld_start(&w, 3);
    check_quorum_works(&w);
    take_over(&w, 1);
    take_over(&w, 2);
    check_quorum_works(&w);
    CHECK_OK(vworld_change(&w, QUORUM_ADD, 2, 5, why));
    CHECK_OK(vworld_change(&w, QUORUM_ADD, 3, 5, why));
    vworld_crash(&w, 1, SIM_PROCESS);
    check_quorum_works(&w);
    vworld_drop(&w);
}

static void register_two_listeners(struct loop *loop, void *arg)
{
    const struct vnode *n = arg;
    const struct endpoint endpoints[] = {{.name = SLICE("ADMIN"), .host = SLICE("a"), .port = 1},
                                         {.name = SLICE("CONTROLLER"), .host = SLICE("c"), .port = 2}};
    const struct meta_record r = {.type = RECORD_REGISTER_CONTROLLER,
                                  .register_controller = {.id = 1, .endpoints = endpoints, .n_endpoints = 2}};
    struct takeover_log l;
    struct bytes value, batches;
    struct batch_place at;
    struct arena a;

    arena_init(&a, io_heap(n->io), SIZE_MAX);
    bytes_init(&value, a.heap);
    bytes_init(&batches, a.heap);
    CHECK_OK(takeover_log_open(&l, n->io, &n->settings));
    at = (struct batch_place){takeover_log_end(&l).offset, l.epoch, 1};
    record_encode(&r, &value);
    batches_write_data(&at, bytes_slice(&value), &value.len, 1, &a, &batches);
    at.base_offset++;
    l.voters.v[0].endpoint = voter_endpoint_of(SLICE("ADMIN"), SLICE("a"), 1);
    voters_write_batch(&at, &l.voters, &a, &batches);
    CHECK_OK(takeover_log_append(&l, bytes_slice(&batches)));
    CHECK_EQ(l.voters.v[0].endpoint.port, 2);
}

/* If the log has another listener of a voter, the takeover finds the one between controllers in the voter's registration. */
TEST(takeover, voters_are_reached_on_the_listener_between_controllers)
{
    struct vworld w;
    struct vnode *n = &w.nodes[1];

    vworld_init(&w, 1, 1);
    vworld_write(&w, 1);
    run_kafka(&w, 1, STATE_1);
    n->settings.listener = "CONTROLLER";
    n->io = sim_node(w.sim, 1);
    CHECK(sim_call(w.sim, n->io, LOOP_DISK, register_two_listeners, n));
    kill_all(&w);
    vworld_drop(&w);
}

static void append_foreign_batch(struct loop *loop, void *arg)
{
    const struct vnode *n = arg;
    struct takeover_log l;
    struct bytes batch;
    struct arena a;

    arena_init(&a, io_heap(n->io), SIZE_MAX);
    bytes_init(&batch, a.heap);
    CHECK_OK(takeover_log_open(&l, n->io, &n->settings));
    voters_write_batch(&(struct batch_place){takeover_log_end(&l).offset, l.epoch, 1}, &l.voters, &a, &batch);
    stamp_log_batches(bytes_slice(&batch), "other");
    CHECK_EQ(takeover_log_append(&l, bytes_slice(&batch)), E_CORRUPT_MESSAGE);
}

/* A follower takes no batch with another cluster's stamp. */
TEST(takeover, a_foreign_batch_is_refused)
{
    struct vworld w;
    struct vnode *n = &w.nodes[1];

    vworld_init(&w, 1, 1);
    vworld_write(&w, 1);
    run_kafka(&w, 1, STATE_1);
    n->io = sim_node(w.sim, 1);
    CHECK(sim_call(w.sim, n->io, LOOP_DISK, append_foreign_batch, n));
    kill_all(&w);
    vworld_drop(&w);
}

/* ---- snapshots ---- */

/* Nodes 1 and 2 have taken over. Their snapshot has three pieces. */
static void take_over_with_a_large_snapshot(struct vworld *w)
{
    start_three(w, true);
    vworld_crash(w, 3, SIM_PROCESS);
    w->padding = 200000;
    w->random_padding = true;
    vworld_write(w, 3);
    w->padding = 0;
    kill_all(w);
    take_over(w, 1);
    take_over(w, 2);
    check_quorum_works(w);
}

static bool cuts_off_first_source(struct vworld *w, int from, int to, struct slice bytes)
{
    const Quorum__Message *m = vworld_read(w, bytes);

    if (m->kind_case != QUORUM__MESSAGE__KIND_TAKEOVER_SNAPSHOT || m->takeover_snapshot->position == 0)
        return false;
    w->isolated[from] = true;
    w->loses = NULL;
    return true;
}

/* If a voter fails while it sends a snapshot of several pieces, the snapshot is fetched from another one. */
TEST(takeover, a_large_snapshot_survives_the_loss_of_its_source)
{
    struct vworld w;

    take_over_with_a_large_snapshot(&w);
    w.loses = cuts_off_first_source;
    take_over(&w, 3);
    vworld_run(&w, 5 * NS_PER_S);
    CHECK(w.isolated[1] || w.isolated[2]);
    check_quorum_works(&w);
    vworld_drop(&w);
}

/* A snapshot that is too large for the disk fills neither the disk nor the node's log. It is fetched once there is space. */
TEST(takeover, a_snapshot_that_does_not_fit_is_not_fetched)
{
    struct vworld w;

    take_over_with_a_large_snapshot(&w);
    CHECK_OK(sim_file_remove(w.sim, 3, VOTERS_DIR "/weir-reserve"));
    sim_disk_limit(w.sim, 3, 400000);
    take_over(&w, 3);
    vworld_run(&w, 5 * NS_PER_S);
    CHECK(sim_disk_used(w.sim, 3) < 100000);
    CHECK(trace_count(io_trace(w.nodes[3].io), TR_quorum_install_failed) < 10);
    sim_disk_limit(w.sim, 3, -1);
    check_quorum_works(&w);
    vworld_drop(&w);
}

static void count_snapshot(void *count, const char *path, bool is_dir, int64_t size)
{
    *(int *)count += strstr(path, ".checkpoint") != NULL;
}

/* The takeover deletes the older snapshots, because the log that continues them is gone. */
TEST(takeover, it_leaves_one_snapshot)
{
    struct vworld w;
    int count = 0;

    vworld_init(&w, 1, 1);
    for (int i = 0; i < 2; i++) {
        vworld_write(&w, 1);
        take_over(&w, 1);
    }
    check_quorum_works(&w);
    sim_files(w.sim, 1, LOG_DIR, count_snapshot, &count);
    CHECK_EQ(count, 1);
    vworld_drop(&w);
}

/* ---- faults ---- */

static bool has_loaded_or_failed(struct vworld *w, void *arg)
{
    const struct vnode *n = arg;

    return !vnode_up(n) || n->failed || n->committed;
}

static const struct {
    int node; /* 1 leads the takeover, and 2 follows */
    enum sim_fault fault;
} faults[] = {{1, SIM_CRASH_POWER}, {1, SIM_FULL}, {2, SIM_CRASH_POWER}, {2, SIM_EIO}};

/* Whichever file call of a takeover fails or ends in a crash, the next start completes it and keeps what had committed. */
TEST_LONG_EACH(takeover, it_survives_a_fault_at_each_file_call, faults)
{
    bool struck = true;

    for (int64_t nth = 1; struck; nth++) {
        struct vworld w;
        struct vnode *n = &w.nodes[row->node];
        int64_t before;

        start_three(&w, true);
        vworld_crash(&w, 2, SIM_PROCESS);
        vworld_write(&w, 2);
        kill_all(&w);
        take_over(&w, 3 - row->node);
        take_over(&w, row->node);
        before = sim_file_calls(w.sim, n->id);
        sim_fail_at(w.sim, n->id, nth, row->fault);
        CHECK(vworld_until(&w, has_loaded_or_failed, n));
        struck = sim_file_calls(w.sim, n->id) - before >= nth;
        sim_fail_at(w.sim, n->id, 0, row->fault);
        vworld_stop(&w, n->id);
        vworld_start(&w, n->id);
        report_addresses(&w, E_REFUSED);
        check_quorum_works(&w);
        vworld_drop(&w);
    }
}

static void inspect_run(struct loop *loop, void *arg)
{
    struct vnode *n = arg;
    struct recovery r;

    CHECK_OK(recover(n->io, &n->settings, 0, &r));
    CHECK(r.votes && r.voters.n == 3 && r.epoch == 70);
}

static void recover_run(struct loop *loop, void *arg)
{
    struct vnode *n = arg;
    struct recovery r;

    inspect_run(loop, n); /* the first inspection has changed nothing */
    CHECK_OK(recover(n->io, &n->settings, RECOVER_VOTERS, &r));
}

/* If the other voters are lost for good during a takeover, `weir quorum recover` continues from the last one. */
TEST_EACH(takeover, the_last_voter_can_be_recovered, quorums)
{
    struct vworld w;
    struct vnode *n = &w.nodes[1];

    start_three(&w, row->fixed);
    kill_all(&w);
    take_over(&w, 1);
    check_nothing_begins(&w);
    kill_all(&w);
    n->io = sim_node(w.sim, 1);
    CHECK(sim_call(w.sim, n->io, LOOP_DISK, inspect_run, n) &&
          sim_call(w.sim, n->io, LOOP_DISK, recover_run, n));
    vworld_start(&w, 1);
    check_quorum_works(&w);
    vworld_drop(&w);
}

/* ---- the election alone ---- */

static struct takeover_election election_of_three(void)
{
    struct takeover_election e = {
        .node = 1,
        .election_ms = 100,
        .own.end = {10, 4},
        .voters = {.n = 3, .v = {{.node = 1}, {.node = 2}, {.node = 3, .directory_id.b = {3}}}}};

    election_start(&e, 5);
    election_set_address(&e, 2, ADDRESS_REFUSES);
    election_set_address(&e, 3, ADDRESS_REFUSES);
    return e;
}

static void receive_status(struct takeover_election *e, int node, int32_t epoch, int voted,
                           struct snapshot_id end)
{
    election_receive(e, node, (struct uuid){{9}},
                     &(struct takeover_status){.epoch = epoch, .voted = voted, .end = end}, 1);
}

/* A node votes once in an epoch, never in the one from its disk, and only for a log that is as new as its own. */
TEST(takeover, a_node_votes_by_rafts_rules)
{
    struct takeover_election e = election_of_three();

    receive_status(&e, 2, 5, 2, e.own.end);
    CHECK_EQ(e.own.voted, -1);
    receive_status(&e, 2, 6, 2, (struct snapshot_id){9, 4});
    receive_status(&e, 2, 6, 2, (struct snapshot_id){99, 3});
    CHECK_EQ(e.own.voted, -1);
    receive_status(&e, 3, 6, 3, e.own.end);
    receive_status(&e, 2, 6, 2, e.own.end);
    CHECK_EQ(e.own.voted, 3);
}

/* The takeover commits when a majority has the whole log with the barrier. Node 3 has another directory than the voter, and never counts. */
TEST(takeover, it_commits_with_the_whole_log_on_a_majority)
{
    struct takeover_election e = election_of_three();

    receive_status(&e, 2, 5, -1, e.own.end);
    CHECK_EQ(election_step(&e, 1, 0), ELECTION_STANDS);
    receive_status(&e, 3, e.own.epoch, 1, e.own.end);
    CHECK_EQ(election_step(&e, 1, 0), ELECTION_WAITS);
    receive_status(&e, 2, e.own.epoch, 1, e.own.end);
    CHECK_EQ(election_step(&e, 1, 0), ELECTION_WON);
    e.own.end = (struct snapshot_id){12, e.own.epoch};
    receive_status(&e, 3, e.own.epoch, 1, e.own.end);
    receive_status(&e, 2, e.own.epoch, 1, (struct snapshot_id){12, 3});
    CHECK_EQ(election_step(&e, 1, 0), ELECTION_WAITS);
    receive_status(&e, 2, e.own.epoch, 1, (struct snapshot_id){11, e.own.epoch});
    CHECK_EQ(election_step(&e, 1, 0), ELECTION_WAITS);
    receive_status(&e, 2, e.own.epoch, 1, e.own.end);
    CHECK_EQ(election_step(&e, 1, 0), ELECTION_COMMITTED);
}
