/* A metadata directory that Kafka has used. */
#include "tests/unit/quorum/observer_world.h"
#include <stdio.h>

/* weir would repair, replace or set aside each of these, if it took them for its own. */
static const char *const kafka_files[] = {"quorum-state", "00000000000000000000.log",
                                          "00000000000000000009-0000000001.checkpoint"};
enum { FILES = sizeof(kafka_files) / sizeof(kafka_files[0]) };
static const char content[] = "written by Kafka";

static void put_kafka_files(struct sim *sim, int node, const char *dir)
{
    char path[256];

    for (size_t i = 0; i < FILES; i++) {
        (void)snprintf(path, sizeof(path), "%s/%s", dir, kafka_files[i]);
        CHECK_OK(sim_file_put(sim, node, path, content, sizeof(content)));
    }
}

struct listing {
    struct sim *sim;
    int node;
    size_t of_kafka, of_weir;
};

static void check_file(void *arg, const char *path, bool is_dir, int64_t size)
{
    struct listing *l = arg;
    char text[sizeof(content)];
    size_t got;

    if (strstr(path, "-0/weir/")) {
        l->of_weir++;
    } else if (!is_dir) {
        CHECK_EQ(size, sizeof(content));
        CHECK_OK(sim_file_read(l->sim, l->node, path, 0, text, sizeof(text), &got));
        CHECK(memcmp(text, content, sizeof(content)) == 0);
        l->of_kafka++;
    }
}

/* Checks that Kafka's files are unchanged, and returns the number of files in weir/. */
static size_t check_kafka_files(struct sim *sim, int node, const char *dir)
{
    struct listing l = {.sim = sim, .node = node};

    sim_files(sim, node, dir, check_file, &l);
    CHECK_EQ(l.of_kafka, FILES);
    return l.of_weir;
}

/* A controller refuses to start on a metadata log that Apache Kafka wrote, and changes none of its files. */
TEST(kafka_files, a_controller_refuses_kafkas_metadata_log)
{
    struct quorum_world w;

    qworld_init(&w, 1);
    put_kafka_files(w.sim, WORLD_NODE, WORLD_LOG);
    CHECK(qworld_start(&w) && !qworld_up(&w));
    CHECK_EQ(w.failed, E_UNSUPPORTED_VERSION);
    CHECK(qworld_stop(&w));
    CHECK_EQ(check_kafka_files(w.sim, WORLD_NODE, WORLD_LOG), 0);
    qworld_drop(&w);
}

/* A broker that finds a metadata log written by Apache Kafka leaves it untouched. It keeps its own log and snapshots in the subdirectory
 * weir/, and finds them there after a restart. */
TEST(kafka_files, a_broker_leaves_kafkas_metadata_log_untouched)
{
    struct observer_world w;

    oworld_init(&w, 1);
    w.settings.observes = true;
    w.settings.snapshot_bytes = 1000;
    put_kafka_files(w.voter.sim, OBSERVER_NODE, OBSERVER_LOG);
    oworld_write(&w, 30);
    CHECK(oworld_start(&w) && oworld_follow(&w) && oworld_await_snapshot(&w));
    CHECK_EQ(oworld_topics(&w), 30);
    oworld_begin(&w);
    CHECK(oworld_start(&w));
    (void)sim_run(w.voter.sim, NULL, NULL, NS_PER_S);
    CHECK(w.fetch_pending && w.offset > 30);
    CHECK(check_kafka_files(w.voter.sim, OBSERVER_NODE, OBSERVER_LOG) > 0);
    oworld_drop(&w);
}
