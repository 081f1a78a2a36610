/* `weir quorum recover`: the last remaining voter becomes the whole quorum. */
#include "quorum/quorum_state.h"
#include "quorum/recover.h"
#include "tests/unit/quorum/voters_world.h"

#define LOG   VOTERS_DIR "/__cluster_metadata-0"
#define FIRST LOG "/00000000000000000000.log"

struct recovering {
    struct vnode *node;
    bool write;
    struct recovery r;
    enum err err;
};

static void recover_run(struct loop *loop, void *arg)
{
    struct recovering *x = arg;

    (void)loop;
    x->err = recover(x->node->io, &x->node->settings, x->write, &x->r);
}

/* Runs the recovery in its own process, and cuts the power afterwards. */
static struct recovering run(struct vworld *w, int i, bool write)
{
    struct recovering x = {.node = &w->nodes[i], .write = write};

    x.node->io = sim_node(w->sim, i);
    CHECK(sim_call(w->sim, x.node->io, LOOP_DISK, recover_run, &x));
    vworld_crash(w, i, SIM_POWER);
    return x;
}

static bool all_there(struct vworld *w, void *arg)
{
    const struct vnode *n = arg;
    struct image_topics it;
    int count = 0;

    (void)w;
    if (!n->committed)
        return false;
    for (it = image_topics_from(n->committed, SLICE_NULL); image_topics_next(&it);)
        count++;
    return count >= w->acknowledged;
}

/* Writes 20 topics to three voters, crashes voters 2 and 3, and stops voter 1. */
static void survivor(struct vworld *w, uint64_t seed)
{
    vworld_init(w, 3, seed);
    vworld_write(w, 20);
    for (int i = 1; i <= 3; i++)
        CHECK(vworld_until(w, all_there, &w->nodes[i]));
    vworld_crash(w, 2, SIM_POWER);
    vworld_crash(w, 3, SIM_POWER);
    vworld_stop(w, 1);
}

/* After a forced quorum recovery and a power cut, the surviving voter leads alone with all its data, in a much higher epoch, and accepts
 * writes and a new voter. A dry run of the recovery writes nothing. */
TEST(recover, the_remaining_voter_continues_with_its_log)
{
    struct vworld w;
    struct recovering x;
    int32_t epoch;

    survivor(&w, 1);
    x = run(&w, 1, false);
    CHECK_OK(x.err);
    CHECK(x.r.votes && x.r.voters.n == 3 && x.r.committed == 0 && x.r.end > 20);
    epoch = x.r.epoch;
    x = run(&w, 1, true);
    CHECK_OK(x.err);
    CHECK(x.r.epoch >= epoch + RECOVER_EPOCHS);
    vworld_start(&w, 1);
    CHECK(vworld_leader(&w) == &w.nodes[1] && w.nodes[1].epoch > x.r.epoch);
    CHECK(all_there(&w, &w.nodes[1]));
    CHECK_EQ(vworld_voters(&w), 1 << 1);
    CHECK(quorum_view(w.nodes[1].quorum).snapshot > x.r.end);
    CHECK_EQ(quorum_view(w.nodes[1].quorum).kraft_version, 1);
    vworld_write(&w, 20);
    vworld_start(&w, 4);
    CHECK_OK(vworld_change(&w, QUORUM_ADD, 4, 1, NULL));
    vworld_agree(&w);
    CHECK_EQ(vworld_voters(&w), 1 << 1 | 1 << 4);
    vworld_restart_all(&w);
    vworld_agree(&w);
    vworld_drop(&w);
}

/* A recovery reports metadata of another cluster id, and makes it usable, also for nodes that copy it. */
TEST(recover, metadata_can_get_a_new_cluster_id)
{
    struct vworld w;

    survivor(&w, 1);
    CHECK(!run(&w, 1, false).r.has_wrong_stamps);
    w.nodes[1].settings.cluster_id = w.nodes[4].settings.cluster_id = "new";
    CHECK(run(&w, 1, false).r.has_wrong_stamps);
    CHECK_OK(run(&w, 1, true).err);
    vworld_start(&w, 1);
    vworld_start(&w, 4);
    CHECK_OK(vworld_change(&w, QUORUM_ADD, 4, 1, NULL));
    vworld_restart_all(&w);
    vworld_agree(&w);
    CHECK(all_there(&w, &w.nodes[4]));
    vworld_drop(&w);
}

/* The recovery of a single voter begins an epoch without a control batch. That keeps no later voter out. */
TEST(recover, a_voter_can_join_a_restored_single_voter)
{
    struct vworld w;

    vworld_init(&w, 1, 1);
    vworld_write(&w, 3);
    vworld_crash(&w, 1, SIM_PROCESS);
    CHECK_OK(run(&w, 1, true).err);
    vworld_start(&w, 1);
    vworld_start(&w, 2);
    CHECK_OK(vworld_change(&w, QUORUM_ADD, 2, 1, NULL));
    vworld_drop(&w);
}

/* After a forced quorum recovery, a former voter returns with its old disk. The recovered voter keeps leading in the same epoch. */
TEST(recover, an_old_voter_does_not_disturb_the_new_quorum)
{
    struct vworld w;
    int32_t epoch;

    survivor(&w, 2);
    CHECK_OK(run(&w, 1, true).err);
    CHECK_EQ(run(&w, 1, false).err, E_INVALID_REQUEST);
    vworld_start(&w, 1);
    CHECK(vworld_leader(&w) == &w.nodes[1]);
    epoch = w.nodes[1].epoch;
    vworld_write(&w, 10);
    vworld_start(&w, 2);
    vworld_run(&w, 10000000000);
    CHECK(w.nodes[1].leads && w.nodes[1].epoch == epoch && !w.nodes[2].leads &&
          quorum_view(w.nodes[2].quorum).observes);
    vworld_write(&w, 10);
    CHECK(w.nodes[1].epoch == epoch);
    vworld_crash(&w, 2, SIM_PROCESS);
    vworld_restart_all(&w);
    vworld_agree(&w);
    vworld_drop(&w);
}

/* After a forced quorum recovery, two former voters return and form a majority on the old log. The recovered voter neither truncates its
 * log nor adopts their epochs. */
TEST(recover, an_old_majority_is_ignored)
{
    struct vworld w;
    int acknowledged;

    survivor(&w, 3);
    CHECK_OK(run(&w, 1, true).err);
    vworld_start(&w, 1);
    CHECK(vworld_leader(&w) == &w.nodes[1]);
    vworld_write(&w, 10);
    acknowledged = w.acknowledged;
    vworld_start(&w, 2);
    vworld_start(&w, 3);
    vworld_run(&w, 10000000000);
    CHECK(w.nodes[1].leads && (w.nodes[2].leads || w.nodes[3].leads));
    CHECK(all_there(&w, &w.nodes[1]) && w.acknowledged == acknowledged);
    CHECK(w.nodes[2].epoch < RECOVER_EPOCHS && w.nodes[1].epoch > RECOVER_EPOCHS);
    vworld_drop(&w);
}

/* Recovery refuses a log with a corrupt byte, and writes nothing. */
TEST(recover, refuses_a_damaged_log)
{
    struct vworld w;
    struct recovering x;
    int64_t size;

    survivor(&w, 4);
    size = sim_file_size(w.sim, 1, FIRST);
    CHECK_OK(sim_file_flip(w.sim, 1, FIRST, size / 2, 1));
    x = run(&w, 1, true);
    CHECK(x.err && x.r.what[0]);
    CHECK_EQ(sim_file_size(w.sim, 1, FIRST), size);
    vworld_drop(&w);
}

static void state_replace(struct loop *loop, void *arg)
{
    struct recovering *x = arg;
    struct quorum_state s;

    (void)loop;
    CHECK_OK(quorum_state_read(x->node->io, LOG, &s));
    s.epoch = x->r.epoch;
    CHECK_OK(quorum_state_write(x->node->io, LOG, &s));
}

/* Quorum recovery raises the epoch, which must stay below 2^31. So above RECOVER_EPOCH_MAX a recovery or its dry run fails and writes
 * nothing, while at that epoch both succeed. */
TEST(recover, an_epoch_near_its_end_is_refused)
{
    static const int32_t over[] = {INT32_MAX, INT32_MAX - 1, RECOVER_EPOCH_MAX + 1};
    struct vworld w;
    struct recovering x;

    survivor(&w, 6);
    for (int i = 0; i <= 3; i++) {
        x = (struct recovering){.node = &w.nodes[1]};
        x.r.epoch = i < 3 ? over[i] : RECOVER_EPOCH_MAX;
        x.node->io = sim_node(w.sim, 1);
        CHECK(sim_call(w.sim, x.node->io, LOOP_DISK, state_replace, &x));
        vworld_crash(&w, 1, SIM_POWER);
        for (int write = 0; write < 2; write++) {
            x = run(&w, 1, write);
            CHECK_EQ(x.err, i < 3 ? E_UNKNOWN_LEADER_EPOCH : E_OK);
            CHECK(i == 3 || x.r.epoch == over[i]);
        }
    }
    CHECK_EQ(x.r.epoch, RECOVER_EPOCH_MAX + RECOVER_EPOCHS);
    vworld_start(&w, 1);
    CHECK(vworld_leader(&w) == &w.nodes[1]);
    vworld_write(&w, 5);
    vworld_drop(&w);
}

/* If the power fails at any file call of a recovery, the recovery can be repeated. */
TEST_LONG(recover, may_crash_at_any_step)
{
    for (int at = 1;; at++) {
        struct vworld w;
        struct recovering x = {.write = true};
        bool whole;

        survivor(&w, 5);
        x.node = &w.nodes[1];
        x.node->io = sim_node(w.sim, 1);
        sim_fail_at(w.sim, 1, at, SIM_CRASH_POWER);
        whole = sim_call(w.sim, x.node->io, LOOP_DISK, recover_run, &x);
        vworld_crash(&w, 1, SIM_POWER);
        if (!whole)
            CHECK_OK(run(&w, 1, true).err);
        vworld_start(&w, 1);
        CHECK(vworld_leader(&w) == &w.nodes[1]);
        CHECK(all_there(&w, &w.nodes[1]));
        vworld_drop(&w);
        if (whole)
            return;
    }
}
