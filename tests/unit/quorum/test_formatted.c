#include "base/whole_file.h"
#include "quorum/formatted.h"
#include "quorum/initial_features.h"
#include "quorum/metadata_snapshot.h"
#include "tests/check.h"
#include "tests/sim/sim.h"
#include "tests/wire/kafka_metadata.h"
#include <stdio.h>

#define DIR       "data"
#define LOG       DIR "/__cluster_metadata-0"
#define FILE_NAME LOG "/00000000000000000000-0000000000.checkpoint"

struct fixture {
    struct io *io;
    struct formatted f;
    enum err err;
};

static struct formatted two_voters(void)
{
    struct formatted f = {.n = 2};

    for (int i = 0; i < 2; i++) {
        f.v[i] = (struct formatted_voter){.node = 4 + i, .port = (uint16_t)(9093 + i)};
        memset(f.v[i].directory_id.b, 7 + i, 16);
        snprintf(f.v[i].host, sizeof(f.v[i].host), "host-%d", i);
    }
    return f;
}

static void write_voters(struct loop *loop, void *arg)
{
    struct fixture *k = arg;
    const struct formatted f = two_voters();
    struct metadata_snapshot_list list;
    int64_t oldest;

    (void)loop;
    CHECK_OK(dir_make(k->io, DIR));
    CHECK_OK(formatted_read(k->io, DIR, &k->f));
    CHECK_EQ(k->f.n, 0);
    CHECK_OK(formatted_write(k->io, DIR, "CONTROLLER", &f));
    CHECK_OK(metadata_snapshot_list_read(k->io, LOG, &list));
    CHECK_EQ(list.n, 0);
    CHECK_OK(metadata_snapshot_prune(k->io, LOG, 1, &oldest));
}

static void read_voters(struct loop *loop, void *arg)
{
    struct fixture *k = arg;

    (void)loop;
    k->err = formatted_read(k->io, DIR, &k->f);
}

/* The file that lists a formatted node's initial voters reads back as it was written, and is never mistaken for a snapshot. Reading
 * fails if the file is truncated or corrupt. */
TEST(formatted, initial_voters_are_read_back)
{
    struct sim_options o = sim_plain(1);
    struct sim *sim = sim_new_with(&o);
    struct fixture k = {.io = sim_node(sim, 1)};
    const struct formatted f = two_voters();
    uint8_t bytes[1024];
    size_t got;
    int64_t size;

    CHECK(sim_call(sim, k.io, LOOP_DISK, write_voters, &k));
    CHECK(sim_call(sim, k.io, LOOP_DISK, read_voters, &k));
    CHECK(!k.err && k.f.n == 2);
    for (int i = 0; i < 2; i++) {
        CHECK(k.f.v[i].node == f.v[i].node && k.f.v[i].port == f.v[i].port);
        CHECK(uuid_eq(k.f.v[i].directory_id, f.v[i].directory_id));
        CHECK_STR(k.f.v[i].host, f.v[i].host);
    }
    size = sim_file_size(sim, 1, FILE_NAME);
    CHECK(size > 100);
    for (int64_t at = 17; at < size; at++) {
        CHECK_OK(sim_file_flip(sim, 1, FILE_NAME, at, 1));
        CHECK(sim_call(sim, k.io, LOOP_DISK, read_voters, &k));
        CHECK(k.err ? k.f.n == 0 : k.f.n == 2);
        CHECK(k.err || at >= 83); /* no checksum covers the offsets and epochs of later batches */
        CHECK_OK(sim_file_flip(sim, 1, FILE_NAME, at, 1));
    }
    CHECK(size <= (int64_t)sizeof(bytes));
    CHECK_OK(sim_file_read(sim, 1, FILE_NAME, 0, bytes, (size_t)size, &got));
    CHECK_OK(sim_file_put(sim, 1, FILE_NAME, bytes, (size_t)size - 75)); /* the footer */
    CHECK(sim_call(sim, k.io, LOOP_DISK, read_voters, &k));
    CHECK_EQ(k.err, E_TRUNCATED);
    sim_drop(sim);
}

static void check_features_of_kafka_4(struct loop *loop, void *arg)
{
    struct fixture *k = arg;
    struct initial_features features = {0};
    struct initial_users users;
    struct arena a;

    arena_init(&a, io_heap(k->io), SIZE_MAX);
    CHECK_OK(bootstrap_read(k->io, DIR, &a, &features, &users));
    CHECK(features.metadata == 33 && features.transaction == 2);
    arena_drop(&a);
}

/* A disk that Kafka has formatted gives its first voters and its first feature levels. */
TEST(formatted, kafkas_files_are_read)
{
    struct sim_options o = sim_plain(1);
    struct sim *sim = sim_new_with(&o);
    struct fixture k = {.io = sim_node(sim, 1)};

    CHECK_OK(sim_file_put(sim, 1, FILE_NAME, KAFKA_3_CHECKPOINT, sizeof(KAFKA_3_CHECKPOINT) - 1));
    CHECK(sim_call(sim, k.io, LOOP_DISK, read_voters, &k));
    CHECK(!k.err && k.f.n == 1 && k.f.v[0].node == 3);
    CHECK_OK(sim_file_put(sim, 1, FILE_NAME, KAFKA_4_CHECKPOINT, sizeof(KAFKA_4_CHECKPOINT) - 1));
    CHECK(sim_call(sim, k.io, LOOP_DISK, read_voters, &k));
    CHECK(!k.err && k.f.n == 0);
    CHECK(sim_call(sim, k.io, LOOP_DISK, check_features_of_kafka_4, &k));
    sim_drop(sim);
}
