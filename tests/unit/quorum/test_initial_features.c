#include "base/trace.h"
#include "broker/control/controller/control.h"
#include "metadata/features.h"
#include "proto/records/UserScramCredentialRecord.h"
#include "quorum/initial_features.h"
#include "tests/check.h"
#include "tests/sim/node/weir_node.h"

#define DIR "data"

struct fixture {
    struct io *io;
    struct initial_features features;
    enum err err;
};

static void write_and_read(struct loop *loop, void *arg)
{
    struct initial_features older = initial_features_of(METADATA_VERSION - 1);
    const struct initial_features oldest = initial_features_of(METADATA_VERSION_MIN),
                                  unknown = initial_features_of(METADATA_VERSION + 1);
    const struct UserScramCredentialRecord alice = {.name = SLICE("alice"),
                                                    .mechanism = SCRAM_SHA_512,
                                                    .salt = SLICE("salt"),
                                                    .stored_key = SLICE("key"),
                                                    .server_key = SLICE("key")};
    const struct initial_users nobody = {0}, one = {&alice, 1};
    struct initial_users users;
    struct fixture *k = arg;
    struct arena a;

    (void)loop;
    arena_init(&a, io_heap(k->io), SIZE_MAX);
    CHECK_OK(dir_make(k->io, DIR));
    k->features = initial_features_of(METADATA_VERSION);
    CHECK_OK(bootstrap_read(k->io, DIR, &a, &k->features, &users));
    CHECK_EQ(k->features.metadata, METADATA_VERSION);
    CHECK_OK(bootstrap_write(k->io, DIR, &oldest, &nobody));
    CHECK_OK(bootstrap_read(k->io, DIR, &a, &k->features, &users));
    CHECK_EQ(k->features.metadata, METADATA_VERSION_MIN);
    CHECK_OK(bootstrap_write(k->io, DIR, &unknown, &nobody));
    CHECK_OK(bootstrap_read(k->io, DIR, &a, &k->features, &users));
    CHECK_EQ(k->features.metadata, METADATA_VERSION);
    older.transaction = older.group = 0;
    CHECK_OK(bootstrap_write(k->io, DIR, &older, &one));
    CHECK_OK(bootstrap_read(k->io, DIR, &a, &k->features, &users));
    CHECK(users.n == 1 && slice_eq(users.v[0].name, alice.name) && slice_eq(users.v[0].salt, alice.salt));
    CHECK_OK(bootstrap_write(k->io, DIR, &older, &nobody));
    arena_drop(&a);
}

static void read_again(struct loop *loop, void *arg)
{
    struct fixture *k = arg;
    struct initial_users users;
    struct arena a;

    (void)loop;
    arena_init(&a, io_heap(k->io), SIZE_MAX);
    k->err = bootstrap_read(k->io, DIR, &a, &k->features, &users);
    arena_drop(&a);
}

/* bootstrap.checkpoint stores the features of a new cluster; without the file the newest are used. A damaged file is refused,
 * but not one that a later version has written. */
TEST(bootstrap, stores_the_initial_features)
{
    struct sim_options o = sim_plain(1);
    struct sim *sim = sim_new_with(&o);
    struct fixture k = {.io = sim_node(sim, 1)};
    int64_t size;

    CHECK(sim_call(sim, k.io, LOOP_DISK, write_and_read, &k));
    CHECK(sim_call(sim, k.io, LOOP_DISK, read_again, &k));
    CHECK(!k.err && k.features.metadata == METADATA_VERSION - 1);
    CHECK(k.features.group == 0 && k.features.transaction == 0 && k.features.elr == ELR_VERSION);
    size = sim_file_size(sim, 1, DIR "/weir-bootstrap.checkpoint");
    CHECK(size > 0);
    for (int64_t at = 17; at < size; at++) { /* no checksum covers the first 17 bytes */
        CHECK_OK(sim_file_flip(sim, 1, DIR "/weir-bootstrap.checkpoint", at, 1));
        CHECK(sim_call(sim, k.io, LOOP_DISK, read_again, &k));
        CHECK(k.err == E_MALFORMED || k.features.metadata == METADATA_VERSION - 1);
        CHECK_OK(sim_file_flip(sim, 1, DIR "/weir-bootstrap.checkpoint", at, 1));
    }
    sim_drop(sim);
}

static void write_as_a_later_kafka(struct loop *loop, void *arg)
{
    const struct initial_features unknown = initial_features_of(METADATA_VERSION + 1);
    struct fixture *k = arg;

    CHECK_OK(dir_make(k->io, DIR));
    CHECK_OK(bootstrap_write(k->io, DIR, &unknown, &(struct initial_users){0}));
    CHECK_OK(path_move(k->io, DIR "/weir-bootstrap.checkpoint", DIR "/bootstrap.checkpoint"));
}

/* Only in weir's own file is an unknown metadata.version lowered. A disk that a later Kafka has formatted is refused. */
TEST(bootstrap, an_unknown_version_of_kafka_is_refused)
{
    struct sim *sim = sim_new(1);
    struct fixture k = {.io = sim_node(sim, 1)};

    CHECK(sim_call(sim, k.io, LOOP_DISK, write_as_a_later_kafka, &k));
    CHECK(sim_call(sim, k.io, LOOP_DISK, read_again, &k));
    CHECK_EQ(k.err, E_MALFORMED);
    sim_drop(sim);
}

/* A truncated bootstrap file is refused. Otherwise a new cluster could begin with other features, or without its first users. */
TEST(bootstrap, a_cut_file_is_refused)
{
    struct sim *sim = sim_new(1);
    struct fixture k = {.io = sim_node(sim, 1)};

    CHECK(sim_call(sim, k.io, LOOP_DISK, write_and_read, &k));
    for (int64_t size = sim_file_size(sim, 1, DIR "/weir-bootstrap.checkpoint") - 1; size >= 0; size--) {
        CHECK_OK(sim_file_cut(sim, 1, DIR "/weir-bootstrap.checkpoint", size));
        k.features = initial_features_of(METADATA_VERSION);
        CHECK(sim_call(sim, k.io, LOOP_DISK, read_again, &k));
        CHECK_EQ(k.err, E_MALFORMED);
    }
    sim_drop(sim);
}

/* ---- three nodes that start for the first time ---- */

enum { N = 3 };

static int first_leader(struct weir_node *const *v)
{
    for (int i = 0; i < N; i++)
        if (trace_count(io_trace(v[i]->io), TR_quorum_leads) > 0)
            return i;
    return -1;
}

static bool has_had_leader(void *arg)
{
    return first_leader(arg) >= 0;
}

/* A new cluster gets the newest metadata.version even if its first leader crashes before or while it replicates that record. */
TEST(bootstrap, survives_the_first_leaders_crash)
{
    const char *voters = "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093";

    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct sim *sim = sim_new(seed);
        struct weir_node *v[N];
        int leader;

        for (int i = 0; i < N; i++)
            weir_node_start(v[i] = weir_node_new(sim, i + 1, 1, &voters, 1));
        CHECK(sim_run(sim, has_had_leader, v, 5000 * NS_PER_MS));
        leader = first_leader(v);
        (void)sim_run(sim, NULL, NULL, (int64_t)(seed % 4) * NS_PER_MS / 20);
        weir_node_crash(v[leader], seed % 2 ? SIM_PROCESS : SIM_POWER);
        (void)sim_run(sim, NULL, NULL, 2000 * NS_PER_MS); /* another one leads */
        weir_node_start(v[leader]);
        for (int i = 0; i < N; i++) {
            CHECK(sim_run(sim, weir_node_ready, v[i], 20000 * NS_PER_MS));
            CHECK_EQ(image_feature(control_image(v[i]->node->control), FEATURE_METADATA), METADATA_VERSION);
        }
        for (int i = 0; i < N; i++)
            weir_node_crash(v[i], SIM_PROCESS);
        for (int i = 0; i < N; i++)
            weir_node_drop(v[i]);
        sim_drop(sim);
    }
}
