/* Moves of replicas between the log directories of a broker, and directories that get no new replicas. */
#include "broker/data/storage/store_internal.h"
#include "broker/node/node.h"
#include "proto/schema/AlterReplicaLogDirs.h"
#include "proto/schema/DescribeLogDirs.h"
#include "tests/unit/broker/support/node_world.h"
#include <stdio.h>

enum { BATCHES = 40, RECORDS = 50, FILL = 1000, WRITES = 27 };

static struct node_world *world(uint64_t seed, const char *set)
{
    const char *sets[] = {set};
    return node_world_new(seed, 2, sets, 1);
}

static int64_t size_in(struct node_world *w, int dir)
{
    char path[64];

    snprintf(path, sizeof(path), "/data/%d/t-0/00000000000000000000.log", dir);
    return sim_file_size(w->sim, 1, path);
}

static uint8_t dir_id(struct node_world *w)
{
    const struct image *image = w->whole->node->net[FIRST_SERVING_LOOP]->image;

    return partition_dir_of(image_partition(image_topic_by_name(image, SLICE("t")), 0), 1).b[0];
}

/* The directory of t-0, as soon as the metadata names it. Directory i has the id 0x11 + i (weir_node.c). */
static int dir_in_metadata(struct node_world *w)
{
    for (int i = 0; i < 100 && dir_id(w) == 0; i++)
        node_run(w, 10);
    return dir_id(w) - 0x11;
}

static void append(struct node_world *w, int batches)
{
    const struct node_batch b = {.producer_id = -1, .n = RECORDS, .fill = FILL};

    for (int i = 0; i < batches; i++)
        CHECK_EQ(node_produce(w, "t", 0, &b)->error_code, 0);
}

static const void *move_in(struct node_world *w, const char *dir, const char *topic)
{
    struct AlterReplicaLogDirsRequest *in = node_in(w, 0, API_AlterReplicaLogDirs);
    struct arena *a = &w->requests[0].arena;

    PROTO_ARRAY_NEW(a, AlterReplicaLogDirsRequest_AlterReplicaLogDir, in->dirs, 1);
    in->dirs.v[0].path = SLICE(dir);
    PROTO_ARRAY_NEW(a, AlterReplicaLogDirsRequest_AlterReplicaLogDirTopic, in->dirs.v[0].topics, 1);
    in->dirs.v[0].topics.v[0].name = SLICE(topic);
    in->dirs.v[0].topics.v[0].partitions.v = arena_alloc(a, sizeof(int32_t));
    in->dirs.v[0].topics.v[0].partitions.n = 1;
    return in;
}

static int16_t move_to(struct node_world *w, const char *dir, const char *topic)
{
    const struct AlterReplicaLogDirsResponse *out = node_request(w, 0, -1, move_in(w, dir, topic));

    return out->results.v[0].partitions.v[0].error_code;
}

/* The number of copies in progress, and their lag, as DescribeLogDirs reports them. */
static int count_future_replicas(struct node_world *w, int64_t *lag)
{
    struct DescribeLogDirsRequest *in = node_in(w, 0, API_DescribeLogDirs);
    const struct DescribeLogDirsResponse *out;
    int n = 0;

    in->topics.n = -1;
    out = node_request(w, 0, -1, in);
    for (int d = 0; d < out->results.n; d++)
        for (int t = 0; t < out->results.v[d].topics.n; t++)
            if (out->results.v[d].topics.v[t].partitions.v[0].is_future_key) {
                n++;
                *lag = out->results.v[d].topics.v[t].partitions.v[0].offset_lag;
            }
    return n;
}

static const char *other_dir(int dir)
{
    return dir ? "/data/0" : "/data/1";
}

/* A replica can move to another directory and back while clients write to it. It keeps all records, and the metadata follows. */
TEST(directory_moves, a_replica_moves_there_and_back)
{
    struct node_world *w = world(1, "log.durable=false");
    int from;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    append(w, BATCHES);
    for (int i = 1; i <= 2; i++) {
        from = dir_in_metadata(w);
        CHECK_EQ(move_to(w, other_dir(from), "t"), 0);
        append(w, 2);
        node_run(w, 2000);
        CHECK_EQ(dir_in_metadata(w), 1 - from);
        CHECK(size_in(w, 1 - from) > 0 && size_in(w, from) == -1);
        CHECK_EQ(node_offset(w, "t", 0, -1), (BATCHES + 2 * i) * RECORDS);
    }
    node_world_drop(w);
}

/* A replica without records can be moved to another log directory, even if it was never used. */
TEST(directory_moves, an_empty_replica_moves)
{
    struct node_world *w = world(2, "log.durable=false");
    int from;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    node_run(w, 100);
    from = dir_in_metadata(w);
    CHECK_EQ(move_to(w, other_dir(from), "t"), 0);
    node_run(w, 1000);
    append(w, 1);
    CHECK_EQ(dir_in_metadata(w), 1 - from);
    CHECK(size_in(w, 1 - from) > 0);
    node_world_drop(w);
}

/* A throttled move of a replica to another log directory continues after a restart and after a crash, and reports its lag meanwhile. */
TEST(directory_moves, a_throttled_move_survives_restarts)
{
    struct node_world *w = world(3, "replica.alter.log.dirs.io.max.bytes.per.second=200000");
    int64_t lag = 0, before;
    int from;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    append(w, BATCHES); /* 2 MB, which take ten seconds at this rate */
    from = dir_in_metadata(w);
    CHECK_EQ(move_to(w, other_dir(from), "t"), 0);
    node_run(w, 1000);
    CHECK_EQ(count_future_replicas(w, &lag), 1);
    CHECK(lag > 0 && lag < BATCHES * RECORDS);
    before = lag;
    node_world_stop(w);
    node_world_start(w);
    CHECK_EQ(count_future_replicas(w, &lag), 1);
    CHECK(lag <= before);
    node_world_crash(w, SIM_PROCESS);
    node_world_start(w);
    CHECK_EQ(count_future_replicas(w, &lag), 1);
    node_run(w, 3000);
    CHECK(size_in(w, from) > 0);
    node_run(w, 12000);
    CHECK_EQ(count_future_replicas(w, &lag), 0);
    CHECK_EQ(dir_in_metadata(w), 1 - from);
    CHECK_EQ(node_offset(w, "t", 0, -1), BATCHES * RECORDS);
    node_world_drop(w);
}

/* An accepted move of a replica to another log directory continues after a crash, even if it was still queued and had copied nothing. */
TEST(directory_moves, a_waiting_move_survives_a_crash)
{
    struct node_world *w = world(12, "replica.alter.log.dirs.io.max.bytes.per.second=20000");
    const struct node_batch b = {.producer_id = -1, .n = RECORDS, .fill = FILL};
    static const char *const topics[] = {"t", "u", "v"};
    int64_t lag;

    for (int i = 0; i < 3; i++) {
        CHECK_EQ(node_topic(w, topics[i], 1, NULL, 0), 0);
        for (int k = 0; k < 3; k++) /* a move copies at least one batch at once */
            CHECK_EQ(node_produce(w, topics[i], 0, &b)->error_code, 0);
    }
    for (int i = 0; i < 3;
         i++) { /* the replica is in one of the two directories, so a move to the other one begins */
        CHECK_EQ(move_to(w, "/data/0", topics[i]), 0);
        if (count_future_replicas(w, &lag) <= i)
            CHECK_EQ(move_to(w, "/data/1", topics[i]), 0);
    }
    CHECK_EQ(count_future_replicas(w, &lag), 3);
    node_world_crash(w, SIM_PROCESS);
    node_world_start(w);
    CHECK_EQ(count_future_replicas(w, &lag), 3);
    node_world_drop(w);
}

static const enum sim_fault CRASHES[] = {SIM_CRASH_PROCESS, SIM_CRASH_POWER};

/* If a crash interrupts a replica's move between log directories, at whichever disk operation, the replica ends up in exactly one directory
 * with all its records. */
TEST_EACH(directory_moves, survive_any_crash, CRASHES)
{
    struct node_world *w = world(4, "log.durable=true");
    int batches = 3;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    append(w, batches);
    for (int nth = 1; nth < 60; nth += 2) {
        int from = dir_in_metadata(w);

        sim_fail_at(w->sim, 1, nth, *row);
        node_send(w, 0, -1, move_in(w, other_dir(from), "t"));
        node_run(w, 500);
        node_world_crash(w, *row == SIM_CRASH_POWER ? SIM_POWER : SIM_PROCESS);
        node_world_start(w);
        node_run(w, 1000);
        CHECK((size_in(w, 0) > 0) + (size_in(w, 1) > 0) == 1);
        CHECK_EQ(node_offset(w, "t", 0, -1), batches * RECORDS);
        append(w, 1);
        batches++;
    }
    node_world_drop(w);
}

static void count_leftover(void *arg, const char *path, bool is_dir, int64_t size)
{
    *(int *)arg += is_dir && (strstr(path, "-future") || strstr(path, "-stray"));
}

/* Checks that t-0 is in `dir` with all its records, and has no other copy. `nth` identifies the case in a failure message. */
static void check_arrived(struct node_world *w, int dir, int batches, int nth)
{
    int leftovers = 0;

    sim_files(w->sim, 1, "/data", count_leftover, &leftovers);
    if (size_in(w, dir) <= 0 || size_in(w, 1 - dir) != -1 || dir_in_metadata(w) != dir || leftovers > 0)
        test_fail(__FILE__, __LINE__,
                  "crash at disk operation %d: the replica is in %d, not %d; %d leftovers", nth,
                  dir_in_metadata(w), dir, leftovers);
    CHECK_EQ(node_offset(w, "t", 0, -1), batches * RECORDS);
}

/* Runs the node until `fault` crashes it at its nth disk operation from now. Returns false if it made fewer operations. */
static bool crash_at(struct node_world *w, int nth, enum sim_fault fault)
{
    bool crashed;

    sim_fail_at(w->sim, 1, nth, fault);
    node_run(w, 1000);
    crashed = !sim_up(w->sim, 1);
    sim_fail_at(w->sim, 1, 0, fault);
    node_world_crash(w, fault == SIM_CRASH_POWER ? SIM_POWER : SIM_PROCESS);
    return crashed;
}

/* Once the broker has accepted a replica's move to another log directory, it completes the move, whichever disk operation a crash
 * interrupts. */
TEST_LONG_EACH(directory_moves, an_accepted_move_completes_after_any_crash, CRASHES)
{
    bool crashed = true;

    for (int nth = 1; crashed; nth++) {
        struct node_world *w = world((uint64_t)nth, "log.durable=true");
        int to;

        CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
        append(w, 3);
        to = 1 - dir_in_metadata(w);
        node_send(w, 0, -1, move_in(w, other_dir(1 - to), "t"));
        crashed = crash_at(w, nth, *row);
        bool accepted = node_has_response(w, 0) && w->end == E_OK;
        node_world_start(w);
        if (!accepted)
            CHECK_EQ(move_to(w, other_dir(1 - to), "t"), 0);
        node_run(w, 1000);
        check_arrived(w, to, 3, nth);
        node_world_drop(w);
    }
}

/* A broker crashes after accepting a replica's move to another log directory, and crashes again while it restarts. It still completes the
 * move. */
TEST_LONG_EACH(directory_moves, an_accepted_move_completes_after_a_crash_during_the_restart, CRASHES)
{
    bool crashed = true;

    for (int nth = 1; crashed; nth++) {
        struct node_world *w = world((uint64_t)nth, "replica.alter.log.dirs.io.max.bytes.per.second=100000");
        int to;

        CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
        append(w, 3);
        to = 1 - dir_in_metadata(w);
        node_world_stop(w); /* this syncs the records */
        node_world_start(w);
        CHECK_EQ(move_to(w, other_dir(1 - to), "t"), 0);
        node_world_crash(w, *row == SIM_CRASH_POWER ? SIM_POWER : SIM_PROCESS);
        weir_node_start(w->whole);
        crashed = crash_at(w, nth, *row);
        node_world_start(w);
        CHECK_EQ(node_offset(w, "t", 0, -1), 3 * RECORDS);
        node_run(w, 5000);
        check_arrived(w, to, 3, nth);
        node_world_drop(w);
    }
}

static bool has_arrived(struct node_world *w, int dir)
{
    return size_in(w, dir) > 0 && size_in(w, 1 - dir) == -1;
}

/* Makes syncs in the other directory take 2 s, and begins to move t-0 there. Returns that directory. */
static int move_to_slow_directory(struct node_world *w)
{
    int to;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    append(w, 3);
    to = 1 - dir_in_metadata(w);
    sim_disk_slow(w->sim, 1, other_dir(1 - to), 2 * NS_PER_S, SIM_FOREVER);
    w->wires[0].timeout = 30 * NS_PER_S;
    node_send(w, 0, -1, move_in(w, other_dir(1 - to), "t"));
    (void)node_wait(w, 0, 30000);
    return to;
}

/* A replica that moves to a directory whose syncs take 2 s answers each produce at once, and keeps all records. */
TEST(directory_moves, a_slow_target_delays_no_produce)
{
    struct node_world *w = world(14, "log.durable=false");
    int to = move_to_slow_directory(w), batches = 3;

    for (; !has_arrived(w, to); batches++) {
        int64_t began = sim_now(w->sim);

        CHECK(batches < 300);
        append(w, 1);
        CHECK(sim_now(w->sim) - began < 50 * NS_PER_MS);
        node_run(w, 300);
    }
    CHECK_EQ(node_offset(w, "t", 0, -1), batches * RECORDS);
    sim_disk_slow(w->sim, 1, NULL, 0, 0);
    node_world_drop(w);
}

struct interrupted_move {
    struct io *io;
    int to;
};

/* Makes t-0 the first third of a replica that is in the other directory, and gives it a placeholder. */
static void fake_interrupted_move(struct loop *loop, void *arg)
{
    const struct interrupted_move *m = arg;
    static uint8_t bytes[3 * RECORDS * (FILL + 100)];
    struct sim *sim = sim_of(m->io);
    char path[80];
    size_t len;

    snprintf(path, sizeof(path), "/data/%d/t-0/00000000000000000000.log", m->to);
    CHECK_OK(sim_file_read(sim, 1, path, 0, bytes, sizeof(bytes), &len));
    CHECK_OK(sim_file_put(sim, 1, path, bytes, len / 3));
    snprintf(path, sizeof(path), "/data/%d/t-0/00000000000000000000.log", 1 - m->to);
    CHECK_OK(sim_file_put(sim, 1, path, bytes, len));
    snprintf(path, sizeof(path), "/data/%d/t-0.%032d-future", m->to, 1);
    CHECK_OK(dir_make(m->io, path));
}

/* A copy has its final name before it has the last records. After a crash at that moment the replica is served, even if the metadata still
 * names the copy's directory from an earlier move. */
TEST(directory_moves, an_incomplete_copy_never_replaces_the_replica)
{
    struct node_world *w = world(15, "log.durable=false");
    struct interrupted_move m;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    append(w, 3);
    m.to = dir_in_metadata(w);
    node_world_crash(w, SIM_PROCESS);
    m.io = sim_node(w->sim, 1);
    CHECK(sim_call(w->sim, m.io, LOOP_DISK, fake_interrupted_move, &m));
    sim_crash(w->sim, 1, SIM_PROCESS);
    node_world_start(w);
    CHECK_EQ(node_offset(w, "t", 0, -1), 3 * RECORDS);
    node_world_drop(w);
}

static bool has_answered_or_crashed(void *arg)
{
    struct node_world *w = arg;

    return node_has_response(w, 1) || !sim_up(w->sim, 1);
}

/* Sends produces until the node is down or t-0 has been in `dir` for some of them. Returns how many were acknowledged. */
static int append_during_move(struct node_world *w, int dir)
{
    const struct node_batch b = {.producer_id = -1, .n = RECORDS};
    const void *in;
    int acknowledged = 0;

    for (int after = 0; after < 5; after += has_arrived(w, dir), acknowledged++) {
        node_produce_make(w, 1, "t", 0, -1, &b, &in);
        node_send(w, 1, 9, in);
        CHECK(sim_run(w->sim, has_answered_or_crashed, w, NS_PER_S));
        if (!sim_up(w->sim, 1))
            break;
    }
    return acknowledged;
}

/* A producer writes throughout a move, and the broker crashes at any disk operation. No acknowledged record is lost: after a killed process
 * in any case, after a power cut with log.durable. */
TEST_EACH(directory_moves, appends_during_a_move_survive_any_crash, CRASHES)
{
    bool crashed = true;

    for (int nth = 1; crashed; nth += 3) {
        struct node_world *w =
            world((uint64_t)nth, *row == SIM_CRASH_POWER ? "log.durable=true" : "log.durable=false");
        int to, batches;

        CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
        append(w, 1);
        to = 1 - dir_in_metadata(w);
        sim_disk_slow(w->sim, 1, "/data", NS_PER_MS / 10, SIM_FOREVER);
        node_send(w, 0, -1, move_in(w, other_dir(1 - to), "t"));
        sim_fail_at(w->sim, 1, nth, *row);
        batches = 1 + append_during_move(w, to);
        crashed = !sim_up(w->sim, 1);
        sim_fail_at(w->sim, 1, 0, *row);
        node_world_crash(w, *row == SIM_CRASH_POWER ? SIM_POWER : SIM_PROCESS);
        node_world_start(w);
        CHECK(node_offset(w, "t", 0, -1) >= batches * RECORDS);
        node_world_drop(w);
    }
}

/* If the disk fills up while a replica moves to another log directory, the move continues once there is free space, whichever of its writes
 * failed. */
TEST(directory_moves, a_move_waits_for_free_space)
{
    struct node_world *w = world(7, "log.durable=true");
    const struct node_batch b = {.producer_id = 5, .n = RECORDS, .fill = FILL};

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    CHECK_EQ(node_produce(w, "t", 0, &b)->error_code, 0);
    for (int nth = 1; nth <= WRITES; nth++) {
        int from = dir_in_metadata(w);

        sim_fail_at(w->sim, 1, nth, SIM_FULL);
        if (move_to(w, other_dir(from), "t")) /* it could not even begin */
            CHECK_EQ(move_to(w, other_dir(from), "t"), 0);
        node_run(w, 3000);
        CHECK_EQ(node_offset(w, "t", 0, -1), RECORDS);
        if (dir_in_metadata(w) ==
            from) { /* a sync failed, which takes the directory offline until a restart */
            node_world_stop(w);
            node_world_start(w);
        }
    }
    node_world_drop(w);
}

/* A replica can be moved to another log directory after DeleteRecords has put its start offset into the middle of a batch. */
TEST(directory_moves, a_log_that_starts_within_a_batch_moves)
{
    struct node_world *w = world(8, "log.durable=true");
    int from;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    append(w, 3);
    CHECK_EQ(node_delete_records(w, "t", 0, RECORDS + 20)->error_code, 0);
    from = dir_in_metadata(w);
    CHECK_EQ(move_to(w, other_dir(from), "t"), 0);
    node_run(w, 1000);
    CHECK_EQ(dir_in_metadata(w), 1 - from);
    CHECK_EQ(node_offset(w, "t", 0, -2), RECORDS + 20);
    CHECK_EQ(node_offset(w, "t", 0, -1), 3 * RECORDS);
    node_world_drop(w);
}

/* Records that DeleteRecords has deleted stay deleted if the broker crashes right after moving the replica to another log directory. */
TEST(directory_moves, deleted_records_stay_deleted_after_a_crash)
{
    struct node_world *w = world(10, "log.durable=true");
    int from;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    append(w, 3);
    CHECK_EQ(node_delete_records(w, "t", 0, RECORDS + 20)->error_code, 0);
    node_world_stop(w); /* this writes the checkpoints */
    node_world_start(w);
    for (int i = 0; i < 2; i++) {
        from = dir_in_metadata(w);
        CHECK_EQ(move_to(w, other_dir(from), "t"), 0);
        node_run(w, 1000);
        node_world_crash(w, i ? SIM_POWER : SIM_PROCESS);
        node_world_start(w);
        CHECK_EQ(dir_in_metadata(w), 1 - from);
        CHECK_EQ(node_offset(w, "t", 0, -2), RECORDS + 20);
    }
    node_world_drop(w);
}

/* After a replica has moved to another log directory, a crash interrupts the first checkpoint at any disk operation. Records that
 * DeleteRecords had deleted stay deleted. */
TEST_LONG(directory_moves, deleted_records_stay_deleted_if_a_crash_interrupts_the_checkpoints)
{
    struct node_world *w = world(13, "log.flush.offset.checkpoint.interval.ms=2000");

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    append(w, 3);
    CHECK_EQ(node_delete_records(w, "t", 0, RECORDS + 20)->error_code, 0);
    for (int nth = 1; nth < 80; nth++) {
        int from = dir_in_metadata(w);

        append(w, 1);
        node_run(w, 3000); /* long enough for a checkpoint, which the new records make necessary */
        CHECK_EQ(move_to(w, other_dir(from), "t"), 0);
        node_run(w, 500);
        sim_fail_at(w->sim, 1, nth, SIM_CRASH_PROCESS);
        node_run(w, 3000);
        node_world_crash(w, SIM_PROCESS);
        node_world_start(w);
        CHECK_EQ(dir_in_metadata(w), 1 - from);
        CHECK_EQ(node_offset(w, "t", 0, -2), RECORDS + 20);
    }
    node_world_drop(w);
}

/* The move of a replica that has lost its last records waits until the log is whole. The replica keeps its end offset. */
TEST(directory_moves, a_log_without_its_last_records_moves)
{
    struct node_world *w = world(11, "log.durable=true");
    static uint8_t bytes[3 * RECORDS * (FILL + 100)];
    char path[64];
    size_t len;
    int from;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    append(w, 2);
    node_run(w, 100);
    from = dir_in_metadata(w);
    snprintf(path, sizeof(path), "/data/%d/t-0/00000000000000000000.log", from);
    CHECK_OK(sim_file_read(w->sim, 1, path, 0, bytes, sizeof(bytes), &len));
    append(w, 1);
    node_world_stop(w);
    CHECK_OK(sim_file_put(w->sim, 1, path, bytes, len));
    node_world_start(w);
    CHECK_EQ(node_offset(w, "t", 0, -1), 3 * RECORDS);
    CHECK_EQ(move_to(w, other_dir(from), "t"), 0);
    node_run(w, 3000);
    CHECK_EQ(dir_in_metadata(w), from);
    node_skip_damage(w, "t");
    node_run(w, 3000);
    CHECK_EQ(dir_in_metadata(w), 1 - from);
    CHECK_EQ(node_offset(w, "t", 0, -1), 3 * RECORDS);
    append(w, 1);
    node_world_drop(w);
}

/* A move that meets a wrong CRC notes exactly that batch as damaged, and goes on after the repair. */
TEST(directory_moves, a_move_notes_a_damaged_batch)
{
    struct node_world *w = world(12, "num.serving.threads=1");
    const struct ranges *damage;
    char path[64];
    int from;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    append(w, 3);
    from = dir_in_metadata(w);
    snprintf(path, sizeof(path), "/data/%d/t-0/00000000000000000000.log", from);
    CHECK_OK(sim_file_flip(w->sim, 1, path, size_in(w, from) / 2, 1));
    CHECK_EQ(move_to(w, other_dir(from), "t"), 0);
    node_run(w, 3000);
    damage = log_damage(store_find(w->whole->node->serving->v[0]->store, SLICE("t"), 0)->open->log);
    CHECK(damage->n == 1 && damage->v[0].first == RECORDS && damage->v[0].end == 2 * RECORDS);
    node_skip_damage(w, "t");
    node_run(w, 3000);
    CHECK_EQ(dir_in_metadata(w), 1 - from);
    node_world_drop(w);
}

static void cordon(struct node_world *w, const char *value, int16_t error)
{
    CHECK_EQ(node_alter(w, 0, CONFIG_BROKER, "1", "cordoned.log.dirs", value), error);
    node_run(w, 200);
}

static int cordoned(struct node_world *w)
{
    struct DescribeLogDirsRequest *in = node_in(w, 0, API_DescribeLogDirs);
    const struct DescribeLogDirsResponse *out;
    int bits = 0;

    in->topics.n = -1;
    out = node_request(w, 0, -1, in);
    for (int d = 0; d < out->results.n; d++)
        bits |= out->results.v[d].is_cordoned << d;
    return bits;
}

static void find_copied_segment(void *found, const char *path, bool is_dir, int64_t size)
{
    if (strstr(path, "-future/00000000000000000000.log"))
        snprintf(found, 128, "%s", path);
}

static const struct {
    bool is_removed, is_stopped;
} bad_copies[] = {{false, false}, {true, false}, {false, true}, {true, true}};

/* The new disk damages or loses a part of the copy. The move starts over, and the replica arrives whole. */
TEST_EACH(directory_moves, a_damaged_copy_never_replaces_the_replica, bad_copies)
{
    struct node_world *w = world(3, "replica.alter.log.dirs.io.max.bytes.per.second=200000");
    char path[128] = "";
    int64_t size;
    int from;

    CHECK_EQ(node_topic(w, "t", 1, &(struct node_setting){"retention.ms", "-1"}, 1), 0);
    append(w, BATCHES / 2);
    from = dir_in_metadata(w);
    size = size_in(w, from);
    CHECK_EQ(move_to(w, other_dir(from), "t"), 0);
    node_run(w, 1000);
    if (row->is_stopped)
        node_world_stop(w);
    sim_files(w->sim, 1, other_dir(from), find_copied_segment, path);
    CHECK_OK(row->is_removed ? sim_file_remove(w->sim, 1, path) : sim_file_flip(w->sim, 1, path, 500, 1));
    if (row->is_stopped)
        node_world_start(w);
    node_run(w, 20000);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_replica_move_starts_over), 1);
    CHECK(size_in(w, 1 - from) == size && size_in(w, from) < 0);
    node_world_drop(w);
}

/* Kills the broker while it moves t-0. Returns the replica's directory, and stores the path of the copy's first segment. */
static int crash_during_move(struct node_world *w, char copy[static 128])
{
    int from;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    append(w, 10);
    from = dir_in_metadata(w);
    CHECK_EQ(move_to(w, other_dir(from), "t"), 0);
    node_run(w, 1000);
    node_world_crash(w, SIM_PROCESS);
    sim_files(w->sim, 1, other_dir(from), find_copied_segment, copy);
    CHECK(sim_file_size(w->sim, 1, copy) > 0);
    return from;
}

static void add_segment_size(void *sum, const char *path, bool is_dir, int64_t size)
{
    if (strstr(path, "/t-0/") && strstr(path, ".log"))
        *(int64_t *)sum += size;
}

/* A power cut can lose a page of a copy, and keep later pages. Such a copy stays while its replica is offline. When the move continues, the
 * broker doesn't blame the disk for the hole, and the replica arrives whole. */
TEST(directory_moves, a_copy_that_a_power_cut_has_torn_is_no_damage)
{
    enum { PAGE = 4096 };
    static char bytes[1 << 20];
    struct node_world *w = world(3, "replica.alter.log.dirs.io.max.bytes.per.second=200000");
    char copy[128] = "";
    const int from = crash_during_move(w, copy);
    const int64_t size = size_in(w, from);
    int64_t arrived = 0;
    size_t len;

    CHECK_OK(sim_file_read(w->sim, 1, copy, 0, bytes, sizeof(bytes), &len));
    memset(bytes + len - 2 * PAGE, 0, PAGE); /* a page of the copy's last batch is lost */
    CHECK_OK(sim_file_put(w->sim, 1, copy, bytes, len));
    sim_disk_forbid(w->sim, 1, from ? "/data/1/t-0/" : "/data/0/t-0/");
    node_world_start(w);
    node_run(w, 1000);
    node_world_stop(w);
    sim_disk_forbid(w->sim, 1, NULL);
    node_world_start(w);
    node_run(w, 10000);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_log_damaged), 0);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_log_tail_damaged), 0);
    sim_files(w->sim, 1, other_dir(from), add_segment_size, &arrived);
    CHECK_EQ(arrived, size);
    CHECK_EQ(dir_in_metadata(w), 1 - from);
    node_world_drop(w);
}

static const char *const UNREADABLE[] = {"", "/t-0/"}; /* the whole log directory, or only the replica */

/* After a crash, an unfinished copy stays while its replica is offline, because the copy may have the only records that are left. */
TEST_EACH(directory_moves, the_copy_of_an_offline_replica_stays, UNREADABLE)
{
    struct node_world *w = world(18, "replica.alter.log.dirs.io.max.bytes.per.second=200000");
    char copy[128] = "", unreadable[64];
    const int from = crash_during_move(w, copy);
    const int64_t size = sim_file_size(w->sim, 1, copy);

    snprintf(unreadable, sizeof(unreadable), "/data/%d%s", from, *row);
    sim_disk_forbid(w->sim, 1, unreadable);
    node_world_start(w);
    node_run(w, 1000);
    CHECK_EQ(sim_file_size(w->sim, 1, copy), size);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_copy_not_resumed), 1);
    node_world_drop(w);
}

/* A crash has left the unfinished copy of a move. The broker removes that copy if the topic is deleted and created again while the broker
 * is still loading the replica. */
TEST(directory_moves, deleting_a_topic_during_the_start_removes_its_unfinished_copy)
{
    struct node_world *w = world(18, "replica.alter.log.dirs.io.max.bytes.per.second=200000");
    char copy[128] = "", replica[64];
    const int from = crash_during_move(w, copy);

    snprintf(replica, sizeof(replica), "/data/%d/t-0/0", from);
    sim_disk_hang(w->sim, 1, replica, true);
    node_world_start(w);
    CHECK_EQ(node_delete_topic(w, "t"), 0);
    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    sim_disk_hang(w->sim, 1, NULL, true);
    node_run(w, 5000);
    CHECK_EQ(sim_file_size(w->sim, 1, copy), -1);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_copy_not_resumed), 0);
    node_world_drop(w);
}

static void make_orphaned_copy(struct loop *loop, void *io)
{
    CHECK_OK(dir_make(io, "/data/0/deleted-0.00000000000000000000000000000001-future"));
}

/* After a crash, the broker removes an unfinished copy of a partition that it no longer has. */
TEST(directory_moves, the_copy_of_a_deleted_replica_is_removed)
{
    struct node_world *w = world(19, "log.durable=false");
    struct io *io;
    int leftovers = 0;

    node_world_crash(w, SIM_PROCESS);
    io = sim_node(w->sim, 1);
    CHECK(sim_call(w->sim, io, LOOP_DISK, make_orphaned_copy, io));
    sim_crash(w->sim, 1, SIM_PROCESS);
    node_world_start(w);
    node_run(w, 1000);
    sim_files(w->sim, 1, "/data", count_leftover, &leftovers);
    CHECK_EQ(leftovers, 0);
    node_world_drop(w);
}

/* cordoned.log.dirs keeps new replicas out of a directory or of the whole broker. Existing replicas stay. */
TEST(directory_moves, cordoned_directories_get_nothing_new)
{
    struct node_world *w = world(5, "log.durable=false");

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    cordon(w, "/nowhere", err_wire(E_INVALID_REQUEST));
    cordon(w, "/data/1", 0);
    CHECK_EQ(cordoned(w), 2);
    CHECK_EQ(move_to(w, "/data/1", "t"), err_wire(E_INVALID_REPLICA_ASSIGNMENT));
    CHECK_EQ(node_topic(w, "more", 8, NULL, 0), 0);
    node_run(w, 200);
    for (int p = 0; p < 8; p++) {
        const struct image *image = w->whole->node->net[FIRST_SERVING_LOOP]->image;
        CHECK_EQ(partition_dir_of(image_partition(image_topic_by_name(image, SLICE("more")), p), 1).b[0],
                 0x11);
    }
    cordon(w, "*", 0);
    CHECK_EQ(cordoned(w), 3);
    CHECK_EQ(node_topic(w, "none", 1, NULL, 0), err_wire(E_INVALID_REPLICATION_FACTOR));
    append(w, 1);
    cordon(w, "", 0);
    CHECK_EQ(node_topic(w, "none", 1, NULL, 0), 0);
    node_world_drop(w);
}

/* A replica is moving out of a directory in cordoned.log.dirs. Requesting a move back to that directory is accepted and cancels the
 * move. */
TEST(directory_moves, a_move_out_of_a_cordoned_directory_can_be_cancelled)
{
    struct node_world *w = world(9, "replica.alter.log.dirs.io.max.bytes.per.second=200000");
    int64_t lag;
    int from;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    append(w, BATCHES);
    from = dir_in_metadata(w);
    cordon(w, other_dir(1 - from), 0);
    CHECK_EQ(move_to(w, other_dir(from), "t"), 0);
    CHECK_EQ(count_future_replicas(w, &lag), 1);
    CHECK_EQ(move_to(w, other_dir(1 - from), "t"), 0);
    CHECK_EQ(count_future_replicas(w, &lag), 0);
    node_world_drop(w);
}

static bool is_in_both_directories(void *arg)
{
    return size_in(arg, 0) > 0 && size_in(arg, 1) > 0;
}

/* A topic is deleted while its copy has its final name, and is created again in the copy's directory. However late the copy is deleted, the
 * new partition keeps its files. */
TEST(directory_moves, deleting_the_copy_spares_a_new_partition_of_that_name)
{
    struct node_world *w = world(16, "log.durable=false");
    const struct node_batch b = {.producer_id = -1, .n = RECORDS};
    int to = move_to_slow_directory(w);
    struct pool_queue *background = &w->whole->node->serving->v[0]->store->dirs[to].queues[DIR_BACKGROUND];
    const void *in;

    CHECK(sim_run(w->sim, is_in_both_directories, w, 60 * NS_PER_S));
    sim_disk_slow(w->sim, 1, NULL, 0, 0);
    pool_queue_pause(background);
    CHECK_EQ(node_delete_topic(w, "t"), 0);
    cordon(w, other_dir(to), 0);
    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    node_produce_make(w, 0, "t", 0, 1, &b, &in);
    node_send(w, 0, 9, in);
    node_run(w, 4000);
    pool_queue_resume(background);
    (void)node_wait(w, 0, 1000);
    node_run(w, 1000);
    check_arrived(w, to, 1, 0);
    node_world_drop(w);
}

/* A replica doesn't move into a directory whose checkpoint still has the log start offset of a deleted topic with the same name. */
TEST(directory_moves, the_target_forgets_a_deleted_topic_first)
{
    struct node_world *w = world(17, "log.durable=false");
    char path[64], text[128] = "";
    size_t len;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    append(w, 1);
    CHECK_EQ(node_delete_records(w, "t", 0, 20)->error_code, 0);
    CHECK_EQ(move_to(w, other_dir(dir_in_metadata(w)), "t"), 0);
    node_run(w, 61000); /* a checkpoint */
    CHECK_EQ(node_delete_topic(w, "t"), 0);
    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    append(w, 1);
    snprintf(path, sizeof(path), "%s/" CHECKPOINT_LOG_START, other_dir(dir_in_metadata(w)));
    for (int is_moving = 0; is_moving < 2; is_moving++) {
        CHECK_OK(sim_file_read(w->sim, 1, path, 0, text, sizeof(text) - 1, &len));
        CHECK_EQ(!memmem(text, len, "t 0 20", 6), is_moving);
        CHECK_EQ(move_to(w, other_dir(dir_in_metadata(w)), "t"), 0);
    }
    node_world_drop(w);
}

/* AlterReplicaLogDirs returns LOG_DIR_NOT_FOUND for an unknown directory, and UNKNOWN_TOPIC_OR_PARTITION for an unknown topic. */
TEST(directory_moves, unknown_directory_or_topic_is_refused)
{
    struct node_world *w = world(6, "log.durable=false");

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    CHECK_EQ(move_to(w, "/nowhere", "t"), err_wire(E_LOG_DIR_NOT_FOUND));
    CHECK_EQ(move_to(w, "/data/1", "x"), err_wire(E_UNKNOWN_TOPIC_OR_PARTITION));
    node_world_drop(w);
}

/* A directory that is named before its topic exists gets the replica, however many such requests were never used. */
TEST(directory_moves, a_directory_can_be_named_before_the_topic)
{
    enum { UNUSED = 45000 };

    for (int dir = 0; dir < 2; dir++) {
        struct node_world *w = world(6, "log.durable=false");
        const struct AlterReplicaLogDirsRequest *in = move_in(w, "/data/0", "never");
        struct AlterReplicaLogDirsRequest_AlterReplicaLogDirTopic *never = in->dirs.v[0].topics.v;

        never->partitions.v = arena_array(&w->requests[0].arena, int32_t, UNUSED);
        for (never->partitions.n = 0; never->partitions.n < UNUSED; never->partitions.n++)
            never->partitions.v[never->partitions.n] = never->partitions.n;
        CHECK(node_request(w, 0, -1, in));
        CHECK_EQ(move_to(w, other_dir(!dir), "t"), err_wire(E_UNKNOWN_TOPIC_OR_PARTITION));
        CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
        CHECK_EQ(dir_in_metadata(w), dir);
        node_world_drop(w);
    }
}
