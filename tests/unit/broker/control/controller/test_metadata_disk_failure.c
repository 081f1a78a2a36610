/* A node stops when its metadata directory fails, and says why and what to do. The others go on, and the node
 * is a voter again after a start with a working disk. */
#include "base/trace.h"
#include "tests/unit/broker/support/three_nodes_world.h"

#define LOG "/meta/__cluster_metadata-0"

static void create_topic(struct three_nodes *w, int i)
{
    three_nodes_create_begin(w, i);
    three_nodes_wait_created(w, i, 10000);
}

static void start_node(struct three_nodes *w, int i)
{
    weir_node_start(w->v[i]);
    CHECK(sim_run(w->sim, three_nodes_is_voter, w->v[i], 20000 * NS_PER_MS));
    sim_reset(w->sim, CLIENT, i + 1);
    three_nodes_run(w, 10);
    three_nodes_dial(w);
}

/* Checks that node i votes again: with another voter down, a topic can be created only if it does. */
static void check_votes_again(struct three_nodes *w, int i)
{
    struct weir_node *next = w->v[(i + 1) % N];

    weir_node_crash(next, SIM_PROCESS);
    create_topic(w, i);
    weir_node_start(next);
    CHECK(sim_run(w->sim, three_nodes_is_voter, next, 20000 * NS_PER_MS));
    sim_reset(w->sim, CLIENT, next->id);
    three_nodes_run(w, 10);
    three_nodes_dial(w);
}

/* ---- while it runs ---- */

/* If the metadata disk of a leader or a follower fails, that node stops and the others lose nothing. The node rejoins with a repaired or
 * an empty disk. */
TEST(metadata_disk, a_node_stops_and_comes_back)
{
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct three_nodes w;

        three_nodes_init(&w, seed);
        for (int n = 0; n < 2; n++) {
            int i = (three_nodes_leader(&w) + n) % N, other = (i + 1) % N;

            sim_disk_break(w.sim, i + 1, "/meta");
            create_topic(&w, other);
            three_nodes_check_stopped(&w, i, LOG);
            create_topic(&w, other);
            CHECK(three_nodes_leader(&w) >= 0 && three_nodes_leader(&w) != i);
            sim_disk_break(w.sim, i + 1, NULL);
            if (seed % 2) {
                weir_node_new_disk(w.v[i]);
                weir_node_dir(w.v[i], "/meta", (uint8_t)(0x20 + i));
            }
            start_node(&w, i);
            check_votes_again(&w, i);
            CHECK(sim_run(w.sim, three_nodes_all_equal, &w, 5000 * NS_PER_MS));
        }
        three_nodes_drop(&w);
    }
}

struct failing {
    const struct three_nodes *w;
    int i;
};

static bool has_failed(void *arg)
{
    const struct failing *f = arg;

    return three_nodes_log_count(f->w, f->i, TR_server_failed) > 0;
}

static bool has_other_leader(void *arg)
{
    const struct failing *f = arg;

    return three_nodes_leader(f->w) >= 0 && three_nodes_leader(f->w) != f->i;
}

/* A leader whose disk fails closes its port, so another voter takes over without waiting for a timeout. */
TEST(metadata_disk, a_failed_leader_is_replaced_at_once)
{
    for (uint64_t seed = 20; seed < 28; seed++) {
        struct three_nodes w;
        struct failing f = {.w = &w};

        three_nodes_init(&w, seed);
        f.i = three_nodes_leader(&w);
        sim_disk_break(w.sim, f.i + 1, "/meta");
        three_nodes_create_begin(&w, (f.i + 1) % N);
        CHECK(sim_run(w.sim, has_failed, &f, 5000 * NS_PER_MS));
        CHECK(sim_run(w.sim, has_other_leader, &f, 100 * NS_PER_MS));
        three_nodes_wait_created(&w, (f.i + 1) % N, 5000);
        three_nodes_check_stopped(&w, f.i, LOG);
        sim_disk_break(w.sim, f.i + 1, NULL);
        start_node(&w, f.i);
        three_nodes_drop(&w);
    }
}

/* If metadata disks fail at random moments, one at a time, topic creation still succeeds and all nodes end up with the same metadata. */
TEST_LONG(metadata_disk, disks_break_at_any_moment)
{
    int stops = 0;

    for (uint64_t seed = 100; seed < 112; seed++) {
        struct three_nodes w;

        three_nodes_init(&w, seed);
        for (int round = 0; round < 12; round++) {
            int i = (int)sim_below(w.sim, N), at = (i + 1 + round % 2) % N;

            three_nodes_create_begin(&w, at);
            (void)sim_run(w.sim, NULL, NULL, (int64_t)sim_below(w.sim, 400000));
            sim_disk_break(w.sim, i + 1, "/meta");
            (void)sim_run(w.sim, NULL, NULL, (int64_t)sim_below(w.sim, round % 2 ? 1000000 : 4000000000));
            sim_disk_break(w.sim, i + 1, NULL);
            three_nodes_wait_created(&w, at, 20000);
            three_nodes_run(&w, 1000);
            if (w.v[i]->stopped) {
                CHECK(sim_run(w.sim, weir_node_over, w.v[i], 10000 * NS_PER_MS));
                start_node(&w, i);
                stops++;
            }
            CHECK(sim_run(w.sim, three_nodes_all_equal, &w, 5000 * NS_PER_MS));
        }
        three_nodes_drop(&w);
    }
    CHECK(stops > 40);
}

/* The only voter, or a broker outside the quorum, also stops when its metadata disk fails. It starts again once the disk works. */
TEST(metadata_disk, a_single_node_stops_too)
{
    static const char *const controller[] = {"process.roles=controller", "listeners=CONTROLLER://:9093",
                                             "advertised.listeners=CONTROLLER://10.0.0.1:9093",
                                             "controller.quorum.voters=1@10.0.0.1:9093",
                                             "metadata.log.dir=/meta"};
    static const char *const broker[] = {"process.roles=broker", "listeners=PLAINTEXT://:9092",
                                         "controller.quorum.voters=1@10.0.0.1:9093",
                                         "metadata.log.dir=/meta"};

    for (int i = 0; i < 2; i++) {
        struct three_nodes w = {.sim = sim_new(3)};

        w.v[0] = weir_node_new(w.sim, 1, 1, controller, 5);
        w.v[1] = weir_node_new(w.sim, 2, 1, broker, 4);
        for (int k = 0; k < 2; k++) {
            weir_node_dir(w.v[k], "/meta", 0x20);
            weir_node_start(w.v[k]);
            CHECK(sim_run(w.sim, weir_node_ready, w.v[k], 20000 * NS_PER_MS));
        }
        sim_disk_break(w.sim, i + 1, "/meta");
        w.client = sim_node(w.sim, CLIENT);
        CHECK(sim_call(w.sim, w.client, LOOP_NET, three_nodes_client_begin, &w));
        CHECK(sim_call(w.sim, w.client, LOOP_NET, three_nodes_client_dial, &w));
        three_nodes_run(&w, 10);
        three_nodes_create_begin(&w, 1);
        three_nodes_check_stopped(&w, i, LOG);
        sim_disk_break(w.sim, i + 1, NULL);
        weir_node_start(w.v[i]);
        CHECK(sim_run(w.sim, weir_node_ready, w.v[i], 20000 * NS_PER_MS));
        sim_crash(w.sim, CLIENT, SIM_PROCESS);
        for (int k = 1; k >= 0; k--) {
            weir_node_stop(w.v[k]);
            CHECK(sim_run(w.sim, weir_node_over, w.v[k], 30000 * NS_PER_MS));
            CHECK_OK(w.v[k]->why);
            weir_node_drop(w.v[k]);
        }
        sim_drop(w.sim);
    }
}

/* ---- at the start ---- */

/* If a metadata file can't be read at startup, the error names the file. It says "damaged" only for corrupt contents, not for an I/O
 * error. */
TEST(metadata_disk, a_start_names_the_unreadable_file)
{
    static const char *const sets[] = {"metadata.log.dir=/meta", "controller.quorum.voters=",
                                       "controller.quorum.bootstrap.servers=10.0.0.1:9093"};
    static const struct {
        const char *file, *words;
    } files[] = {
        {"/meta/meta.properties", "/meta"},
        {"/meta/bootstrap.checkpoint", "bootstrap.checkpoint can't be read"},
        {LOG "/00000000000000000000-0000000000.checkpoint", "00000000000000000000-0000000000.checkpoint"},
        {LOG "/weir-quorum-state", LOG ": reading weir-quorum-state"},
        {LOG "/00000000000000000000.log", LOG}};

    for (int k = 0; k < 5; k++)
        for (int corrupt = 0; corrupt < 2; corrupt++) {
            struct three_nodes w = {.sim = sim_new(17)};
            struct weir_node *v = w.v[0] = weir_node_new(w.sim, 1, 1, sets, 3);

            weir_node_dir(v, "/meta", 0x20);
            three_nodes_format(w.sim, v, 1);
            if (k > 2) { /* the first start creates these files */
                weir_node_start(v);
                CHECK(sim_run(w.sim, weir_node_ready, v, 20000 * NS_PER_MS));
                weir_node_crash(v, SIM_PROCESS);
            }
            if (corrupt)
                CHECK_OK(sim_file_put(w.sim, 1, files[k].file, "rotten", 6));
            else
                sim_disk_break(w.sim, 1, files[k].file);
            weir_node_start(v);
            if (!corrupt) {
                three_nodes_check_stopped(&w, 0, files[k].words);
                CHECK(!strstr(v->text, "damaged"));
            } else if (k < 3) {
                CHECK(sim_run(w.sim, weir_node_up, v, 10000 * NS_PER_MS));
                CHECK(!v->ready && strstr(v->text, "damaged") && !strstr(v->text, "replace the disk"));
            }
            weir_node_drop(v);
            sim_drop(w.sim);
        }
}

enum { CALLS = 76 }; /* a few more than the file operations of one start */

/* Fails each file operation of a start in turn. The node must start anyway or report what failed. The next start must work and store
 * changes durably. Returns how many starts failed. */
static int fail_each_start_call(enum sim_fault fault, bool formatted)
{
    static const char *const sets[] = {"metadata.log.dir=/meta", "controller.quorum.voters=",
                                       "controller.quorum.bootstrap.servers=10.0.0.1:9093"};
    int stops = 0;

    for (int nth = 1; nth <= CALLS; nth++) {
        struct three_nodes w = {.sim = sim_new(40)};
        struct weir_node *v = w.v[0] = weir_node_new(w.sim, 1, 1, sets, formatted ? 3 : 1);

        weir_node_dir(v, "/meta", 0x20);
        if (formatted)
            three_nodes_format(w.sim, v, 1);
        if (nth % 2) { /* else it is its very first start */
            weir_node_start(v);
            CHECK(sim_run(w.sim, weir_node_ready, v, 20000 * NS_PER_MS));
            weir_node_crash(v, nth % 4 == 1 ? SIM_PROCESS : SIM_POWER);
        }
        sim_fail_at(w.sim, 1, nth, fault);
        weir_node_start(v);
        CHECK(sim_run(w.sim, weir_node_up, v, 60000 * NS_PER_MS));
        sim_fail_at(w.sim, 1, 0, SIM_EIO);
        if (v->stopped) {
            CHECK(strstr(v->text, "/meta") || strstr(v->text, "could not register"));
            CHECK(!strstr(v->text, LOG) ||
                  strstr(v->text, "replace the disk")); /* a full disk makes it wait, not stop */
            CHECK(sim_run(w.sim, weir_node_over, v, 10000 * NS_PER_MS));
            weir_node_start(v);
            CHECK(sim_run(w.sim, weir_node_ready, v, 20000 * NS_PER_MS));
            stops++;
        }
        w.client = sim_node(w.sim, CLIENT);
        CHECK(sim_call(w.sim, w.client, LOOP_NET, three_nodes_client_begin, &w));
        CHECK(sim_call(w.sim, w.client, LOOP_NET, three_nodes_client_dial, &w));
        three_nodes_run(&w, 10);
        create_topic(&w, 0);
        weir_node_crash(v, SIM_POWER);
        weir_node_start(v);
        CHECK(sim_run(w.sim, weir_node_ready, v, 20000 * NS_PER_MS));
        CHECK(image_topic_by_name(control_image(v->node->control), SLICE("t0")));
        sim_crash(w.sim, CLIENT, SIM_PROCESS);
        weir_node_stop(v);
        CHECK(sim_run(w.sim, weir_node_over, v, 10000 * NS_PER_MS));
        weir_node_drop(v);
        sim_drop(w.sim);
    }
    return stops;
}

/* If any one file operation fails at startup, the node either starts anyway or reports the error. In both cases the next start works. */
TEST(metadata_disk, survives_an_io_error_at_any_step_of_a_start)
{
    CHECK(fail_each_start_call(SIM_EIO, false) > 15);
}

/* A node that was formatted with initial voters also recovers from an I/O error in any one file operation at startup. */
TEST(metadata_disk, survives_an_io_error_at_any_step_of_a_formatted_start)
{
    CHECK(fail_each_start_call(SIM_EIO, true) > 15);
}

/* If any one file operation finds the disk full at startup, the node usually waits and retries instead of stopping. */
TEST(metadata_disk, survives_a_full_disk_at_any_step_of_a_start)
{
    CHECK(fail_each_start_call(SIM_FULL, false) < 20);
}
