/* Which voter stands for election, and when, after the leader is known to be dead. */
#include "tests/unit/quorum/voters_world.h"

struct rank {
    int behind; /* which of the two remaining voters has the shorter log */
    int first;  /* which of them is notified first that the leader is dead */
};

static const struct rank ranks[] = {{0, 0}, {0, 1}, {1, 0}, {1, 1}};

struct death {
    struct vnode *notified;
    int32_t of;
};

static void dead_run(struct loop *loop, void *arg)
{
    struct death *d = arg;

    quorum_node_died(d->notified->quorum, d->of);
}

static bool node_leads(struct vworld *w, void *arg)
{
    return ((struct vnode *)arg)->leads;
}

/* When the Raft leader dies, the remaining voter that has all committed entries becomes leader without an election timeout, whichever
 * voter learns of the death or becomes a candidate first. */
TEST_EACH(early_election, the_longest_log_leads_without_a_timeout, ranks)
{
    struct vworld w;
    struct vnode *dead, *left[2];
    int64_t began;

    vworld_init(&w, 3, 1);
    dead = vworld_leader(&w);
    vworld_write(&w, 3);
    for (int i = 1, n = 0; i <= 3; i++)
        if (&w.nodes[i] != dead)
            left[n++] = &w.nodes[i];
    w.isolated[left[row->behind]->id] = true;
    vworld_write(&w, 2);
    vworld_crash(&w, dead->id, SIM_PROCESS);
    w.isolated[left[row->behind]->id] = false;
    began = sim_now(w.sim);
    for (int i = 0; i < 2; i++) {
        struct death d = {left[i == 0 ? row->first : !row->first], dead->id};

        CHECK(sim_call(w.sim, d.notified->io, LOOP_DISK, dead_run, &d));
        vworld_run(&w, 5000000);
    }
    CHECK(vworld_until(&w, node_leads, left[!row->behind]));
    CHECK(sim_now(w.sim) - began < 200000000); /* half of the election timeout */
    vworld_drop(&w);
}

static bool loses_append_results(struct vworld *w, int from, int to, struct slice bytes)
{
    return vworld_read(w, bytes)->kind_case == QUORUM__MESSAGE__KIND_APPEND_RESULT;
}

/* Drops the former leader's appends, so it learns of the new leader from an append and not from a rejection. */
static bool loses_old_appends(struct vworld *w, int from, int to, struct slice bytes)
{
    return vworld_read(w, bytes)->kind_case == QUORUM__MESSAGE__KIND_APPEND &&
           w->nodes[from].epoch < w->nodes[to].epoch;
}

/* If a deposed Raft leader's last entry is committed by its successor, the deposed node reports its loss of leadership before that
 * commit. So it submits no further entries. */
TEST(early_election, a_leader_change_is_reported_before_later_commits)
{
    struct vworld w;
    struct vnode *former, *next;

    vworld_init(&w, 3, 2);
    vworld_write(&w, 3);
    former = vworld_leader(&w);
    next = &w.nodes[former->id == 1 ? 2 : 1];
    w.loses = loses_append_results;
    vworld_submit(&w, former, 1);
    vworld_run(&w, 30000000);
    w.loses = NULL;
    w.isolated[former->id] = true;
    for (int i = 1; i <= 3; i++) {
        struct death d = {&w.nodes[i], former->id};

        if (i != former->id)
            CHECK(sim_call(w.sim, d.notified->io, LOOP_DISK, dead_run, &d));
    }
    CHECK(vworld_until(&w, node_leads, next));
    CHECK(former->leads && former->in_flight == 1);
    w.eager = true;
    w.loses = loses_old_appends;
    w.isolated[former->id] = false;
    vworld_run(&w, 1000000000);
    w.eager = false;
    CHECK_EQ(former->in_flight, 0);
    vworld_agree(&w);
    vworld_drop(&w);
}

static bool checks_for_pre_votes(struct vworld *w, int from, int to, struct slice bytes)
{
    const Quorum__Message *m = vworld_read(w, bytes);
    const bool is_pre_vote = m->kind_case == QUORUM__MESSAGE__KIND_VOTE && m->vote->pre_vote;
    const int candidate = vnode_up(&w->nodes[1]) ? 1 : 2;

    CHECK(!is_pre_vote || from != candidate);
    return false;
}

/* The time in which a candidate stores its vote doesn't count towards its election timeout. */
TEST(early_election, storing_a_vote_causes_no_timeout)
{
    struct vworld w;

    vworld_init(&w, 3, 1);
    vworld_write(&w, 3);
    vworld_agree(&w);
    const int dead = vworld_leader(&w)->id;
    struct death d = {&w.nodes[dead == 1 ? 2 : 1], dead};

    vworld_crash(&w, dead, SIM_PROCESS);
    w.loses = checks_for_pre_votes;
    sim_disk_speed(w.sim, d.notified->id, &(struct sim_range){NS_PER_S / 2, NS_PER_S / 2});
    CHECK(sim_call(w.sim, d.notified->io, LOOP_DISK, dead_run, &d));
    CHECK(vworld_until(&w, node_leads, d.notified));
    sim_disk_speed(w.sim, d.notified->id, NULL);
    vworld_drop(&w);
}
