/* Fixed voters begin a log together and record their directory ids. A voter that returns with an empty disk is replaced, and doesn't
 * vote until then. */
#include "base/trace.h"
#include "quorum/peers.h"
#include "tests/unit/quorum/voters_world.h"

static void start_all(struct vworld *w, int voters)
{
    for (int i = 1; i <= voters; i++)
        vworld_start(w, i);
}

static bool all_vote(struct vworld *w, void *arg)
{
    struct quorum_view v = quorum_view(vworld_leader(w)->quorum);
    const int *voters = arg;

    for (int i = 0; i < v.n_voters; i++)
        if (!v.progress[i].votes ||
            !uuid_eq(v.progress[i].directory_id, w->nodes[v.voters[i]].settings.directory_id))
            return false;
    return v.n_voters == *voters;
}

/* Waits until every configured voter votes with its current directory. */
static void await_all_voters(struct vworld *w, int voters)
{
    CHECK(vworld_until(w, all_vote, &voters));
    vworld_agree(w);
    CHECK_EQ(vworld_voters(w), (2 << voters) - 2);
    CHECK_EQ(quorum_view(vworld_leader(w)->quorum).kraft_version, 0);
}

static void begin(struct vworld *w, int voters, uint64_t seed)
{
    vworld_init_fixed(w, voters, seed);
    start_all(w, voters);
    vworld_write(w, 20);
    await_all_voters(w, voters);
}

static bool anybody_leads(const struct vworld *w)
{
    bool leads = false;

    for (int i = 1; i <= VWORLD_NODES; i++)
        leads |= w->nodes[i].leads;
    return leads;
}

/* Checks that no node leads for `ns` nanoseconds. */
static void check_no_leader(struct vworld *w, int64_t ns)
{
    for (int64_t end = sim_now(w->sim) + ns; sim_now(w->sim) < end;) {
        vworld_run(w, 50000000);
        CHECK(!anybody_leads(w));
    }
}

static int follower(struct vworld *w, int voters, int which)
{
    return (vworld_leader(w)->id - 1 + which) % voters + 1;
}

static void crash_and_empty_disk(struct vworld *w, int i, enum sim_crash how)
{
    vworld_crash(w, i, how);
    vworld_new_disk(w, i);
}

/* A quorum with static voters forms for the first time only when all of them have started, in any order. Later starts need only a
 * majority. */
TEST(voter_disk_replace, the_first_start_needs_all_static_voters)
{
    struct vworld w;

    vworld_init_fixed(&w, 3, 21);
    vworld_start(&w, 3);
    vworld_start(&w, 1);
    check_no_leader(&w, 5000000000);
    vworld_start(&w, 2);
    vworld_write(&w, 20);
    await_all_voters(&w, 3);
    for (int i = 1; i <= 3; i++)
        vworld_stop(&w, i);
    vworld_start(&w, 2);
    vworld_start(&w, 3);
    vworld_write(&w, 20);
    vworld_drop(&w);
}

/* If one voter crashes at any file call of the first start, the quorum still forms after that voter restarts. */
TEST(voter_disk_replace, a_crash_during_the_first_start)
{
    for (int call = 1; call < 60; call++) {
        struct vworld w;

        vworld_init_fixed(&w, 3, 22 + (uint64_t)call);
        start_all(&w, 3);
        sim_fail_at(w.sim, 1 + call % 3, call, call % 2 ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
        vworld_run(&w, 1500000000);
        vworld_crash(&w, 1 + call % 3, SIM_PROCESS);
        vworld_start(&w, 1 + call % 3);
        vworld_write(&w, 5);
        await_all_voters(&w, 3);
        vworld_drop(&w);
    }
}

/* If the disk of one voter is full during the first start, that voter joins the others once it has space. */
TEST(voter_disk_replace, a_full_disk_during_the_first_start)
{
    struct vworld w;

    vworld_init_fixed(&w, 3, 300);
    vworld_start(&w, 1); /* makes its directory */
    vworld_run(&w, 100000000);
    vworld_crash(&w, 1, SIM_PROCESS);
    sim_disk_limit(w.sim, 1, 0);
    start_all(&w, 3);
    vworld_run(&w, 3000000000);
    sim_disk_limit(w.sim, 1, -1);
    vworld_write(&w, 5);
    await_all_voters(&w, 3);
    vworld_drop(&w);
}

/* A voter with an emptied disk is automatically removed, catches up, and votes again. The quorum then survives the loss of another voter
 * and a restart of all. */
TEST(voter_disk_replace, an_emptied_voter_is_replaced)
{
    for (int leads = 0; leads <= 1; leads++) {
        struct vworld w;
        int gone, other;

        begin(&w, 3, 100 + (uint64_t)leads);
        gone = leads ? vworld_leader(&w)->id : follower(&w, 3, 1);
        crash_and_empty_disk(&w, gone, SIM_POWER);
        vworld_write(&w, 20);
        vworld_start(&w, gone);
        await_all_voters(&w, 3);
        other = vworld_leader(&w)->id;
        vworld_crash(&w, other, SIM_POWER);
        vworld_write(&w, 20);
        CHECK(vworld_leader(&w)->id != other);
        vworld_start(&w, other);
        await_all_voters(&w, 3);
        vworld_restart_all(&w);
        await_all_voters(&w, 3);
        CHECK_EQ(w.acknowledged, 60);
        vworld_drop(&w);
    }
}

/* If the start of the leader's log was deleted, a voter with an emptied disk catches up from a snapshot. */
TEST(voter_disk_replace, an_emptied_voter_begins_with_a_snapshot)
{
    struct vworld w;
    int gone;

    vworld_init_fixed(&w, 3, 110);
    for (int i = 1; i <= 3; i++) {
        w.nodes[i].settings.snapshot_bytes = 2000;
        w.nodes[i].settings.retention_bytes = w.nodes[i].settings.segment_bytes = 1000;
    }
    start_all(&w, 3);
    vworld_write(&w, 200);
    gone = follower(&w, 3, 1);
    crash_and_empty_disk(&w, gone, SIM_PROCESS);
    vworld_write(&w, 200);
    CHECK(quorum_view(vworld_leader(&w)->quorum).log_start > 0);
    vworld_start(&w, gone);
    await_all_voters(&w, 3);
    vworld_restart_all(&w);
    await_all_voters(&w, 3);
    vworld_drop(&w);
}

/* If the disks of two of three voters are wiped, no leader is elected and no voter is replaced. When one of the old disks is restored,
 * all acknowledged entries are there and the other wiped voter is replaced. */
TEST(voter_disk_replace, two_emptied_voters_of_three_wait)
{
    for (int runs = 0; runs <= 1; runs++) {
        struct vworld w;
        int left;

        begin(&w, 3, 120 + (uint64_t)runs);
        left = vworld_leader(&w)->id;
        for (int i = 1; i <= 3; i++) {
            vworld_crash(&w, i, SIM_POWER);
            if (i != left)
                vworld_new_disk(&w, i);
        }
        for (int i = 1; i <= 3; i++)
            if (runs || i != left)
                vworld_start(&w, i);
        check_no_leader(&w, 10000000000);
        vworld_start(&w, left);
        check_no_leader(&w, 10000000000);
        vworld_crash(&w, left % 3 + 1, SIM_PROCESS);
        vworld_old_disk(&w, left % 3 + 1);
        vworld_start(&w, left % 3 + 1);
        vworld_write(&w, 10);
        await_all_voters(&w, 3);
        CHECK_EQ(w.acknowledged, 30);
        vworld_drop(&w);
    }
}

/* Both followers crash, and one returns with an empty disk before the leader notices that the other is down. The leader doesn't begin a
 * disk replacement that it couldn't finish, so restoring the old disk makes the quorum work again. */
TEST(voter_disk_replace, no_replacement_begins_without_a_live_majority)
{
    struct vworld w;
    int a, b;

    begin(&w, 3, 125);
    vworld_run(&w, 1000000000);
    a = follower(&w, 3, 1);
    b = follower(&w, 3, 2);
    vworld_crash(&w, b, SIM_POWER);
    crash_and_empty_disk(&w, a, SIM_POWER);
    vworld_start(&w, a);
    vworld_run(&w, 5000000000);
    vworld_crash(&w, a, SIM_PROCESS);
    vworld_old_disk(&w, a);
    vworld_start(&w, a);
    vworld_write(&w, 10);
    CHECK_EQ(w.acknowledged, 30);
    vworld_drop(&w);
}

/* If all three disks are emptied, the voters begin a new log. */
TEST(voter_disk_replace, all_emptied_voters_begin_a_new_log)
{
    struct vworld w;

    begin(&w, 3, 130);
    for (int i = 1; i <= 3; i++)
        crash_and_empty_disk(&w, i, SIM_PROCESS);
    w.acknowledged = 0;
    start_all(&w, 3);
    vworld_write(&w, 10);
    await_all_voters(&w, 3);
    vworld_drop(&w);
}

/* A voter's disk is wiped before the quorum has recorded its directory id. It doesn't vote for a follower that lacks acknowledged
 * entries, so nothing is lost when the old leader returns. */
TEST(voter_disk_replace, an_emptied_voter_without_a_recorded_directory_does_not_vote)
{
    struct vworld w;
    int led, lags, gone;

    vworld_init_fixed(&w, 3, 140);
    w.no_hellos = true;
    start_all(&w, 3);
    led = vworld_leader(&w)->id;
    lags = led % 3 + 1;
    gone = lags % 3 + 1;
    w.isolated[lags] = true;
    vworld_write(&w, 20);
    crash_and_empty_disk(&w, gone, SIM_POWER);
    vworld_crash(&w, led, SIM_PROCESS);
    w.isolated[lags] = false;
    vworld_start(&w, gone);
    check_no_leader(&w, 10000000000);
    w.no_hellos = false;
    vworld_start(&w, led);
    vworld_write(&w, 5);
    await_all_voters(&w, 3);
    CHECK_EQ(w.acknowledged, 25);
    vworld_drop(&w);
}

/* A voter with an emptied disk stays an observer, also across restarts, until its new directory id is recorded. Then it votes. */
TEST(voter_disk_replace, an_emptied_voter_waits_until_its_directory_is_recorded)
{
    struct vworld w;
    int gone;

    vworld_init_fixed(&w, 3, 145);
    w.no_hellos = true;
    start_all(&w, 3);
    vworld_write(&w, 20);
    gone = follower(&w, 3, 1);
    crash_and_empty_disk(&w, gone, SIM_POWER);
    for (int i = 0; i < 3; i++) {
        vworld_start(&w, gone);
        vworld_run(&w, 2000000000);
        CHECK(quorum_view(w.nodes[gone].quorum).observes && w.nodes[gone].committed);
        vworld_stop(&w, gone);
    }
    w.no_hellos = false;
    vworld_start(&w, gone);
    await_all_voters(&w, 3);
    vworld_drop(&w);
}

struct stage {
    int voters;
    bool all_vote;
};

static bool at_stage(struct vworld *w, void *arg)
{
    const struct stage *s = arg;
    bool all = true, there = false;

    for (int i = 1; i <= VWORLD_NODES; i++) {
        struct quorum_view v;

        if (!w->nodes[i].leads)
            continue;
        v = quorum_view(w->nodes[i].quorum);
        there = v.n_voters == s->voters;
        for (int k = 0; k < v.n_voters; k++)
            all &= v.progress[k].votes;
    }
    return there && all == s->all_vote;
}

/* If the leader or all voters crash during a disk replacement, the next leader finishes it. */
TEST(voter_disk_replace, the_next_leader_finishes_a_replacement)
{
    static const struct stage stages[] = {{2, true}, {3, false}};

    for (int variant = 0; variant < 6; variant++) {
        const struct stage *stage = &stages[variant % 2];
        struct vworld w;
        int gone, led;

        begin(&w, 3, 150 + (uint64_t)variant);
        led = vworld_leader(&w)->id;
        gone = follower(&w, 3, 1);
        crash_and_empty_disk(&w, gone, SIM_POWER);
        vworld_start(&w, gone);
        CHECK(vworld_until(&w, at_stage, (void *)stage));
        for (int i = 1; i <= 3; i++)
            if (variant >= 4 || i == led)
                vworld_crash(&w, i, variant >= 2 ? SIM_POWER : SIM_PROCESS);
        vworld_run(&w, 500000000);
        start_all(&w, 3);
        vworld_write(&w, 10);
        await_all_voters(&w, 3);
        vworld_restart_all(&w);
        await_all_voters(&w, 3);
        CHECK_EQ(w.acknowledged, 30);
        vworld_drop(&w);
    }
}

/* One of four voters was removed because its disk was wiped, and another voter is down. The leader adds the wiped voter back only after
 * the other one has returned. */
TEST(voter_disk_replace, the_new_disk_is_not_added_while_another_voter_is_down)
{
    static const struct stage out = {3, true};
    struct vworld w;
    int gone, down;

    begin(&w, 4, 157);
    gone = follower(&w, 4, 1);
    down = follower(&w, 4, 2);
    crash_and_empty_disk(&w, gone, SIM_POWER);
    vworld_start(&w, gone);
    CHECK(vworld_until(&w, at_stage, (void *)&out));
    vworld_crash(&w, gone, SIM_POWER);
    vworld_run(&w, 38000000000); /* the new disk has 40 s to catch up, and is then removed again */
    vworld_crash(&w, down, SIM_POWER);
    vworld_run(&w, 3000000000);
    vworld_start(&w, gone);
    vworld_run(&w, 10000000000);
    CHECK_EQ(quorum_view(vworld_leader(&w)->quorum).n_voters, 3);
    vworld_write(&w, 5);
    vworld_start(&w, down);
    await_all_voters(&w, 4);
    vworld_drop(&w);
}

/* If two of five disks are emptied at once, the voters are replaced one after the other. */
TEST(voter_disk_replace, one_voter_is_replaced_at_a_time)
{
    struct vworld w;
    int a, b, voters = 5;

    begin(&w, 5, 160);
    a = follower(&w, 5, 1);
    b = follower(&w, 5, 2);
    crash_and_empty_disk(&w, a, SIM_POWER);
    crash_and_empty_disk(&w, b, SIM_POWER);
    vworld_start(&w, a);
    vworld_start(&w, b);
    while (!all_vote(&w, &voters)) {
        CHECK(quorum_view(vworld_leader(&w)->quorum).n_voters >= 4);
        vworld_run(&w, 10000000);
    }
    await_all_voters(&w, 5);
    vworld_write(&w, 10);
    vworld_drop(&w);
}

/* A voter that was removed while it was down doesn't behave like a new node with an empty disk when it returns. Otherwise removed
 * initial voters could start a second metadata log. */
TEST(voter_disk_replace, a_removed_voter_does_not_count_as_emptied)
{
    struct vworld w;
    int gone;

    begin(&w, 3, 51);
    CHECK_OK(vworld_change(&w, QUORUM_UPGRADE, 1, 3, NULL));
    gone = follower(&w, 3, 1);
    vworld_crash(&w, gone, SIM_PROCESS);
    CHECK_OK(vworld_change(&w, QUORUM_REMOVE, gone, 3, NULL));
    vworld_start(&w, gone);
    vworld_agree(&w);
    CHECK(quorum_view(w.nodes[gone].quorum).removed);
    CHECK_EQ(trace_count(io_trace(w.nodes[gone].io), TR_initial_voters_awaited), 0);
    vworld_drop(&w);
}

/* With kraft.version 1, a voter with an emptied disk isn't replaced automatically. It observes until the operator acts. */
TEST(voter_disk_replace, a_dynamic_quorum_waits_for_the_operator)
{
    struct vworld w;
    int gone;

    begin(&w, 3, 170);
    CHECK_OK(vworld_change(&w, QUORUM_UPGRADE, 1, 3, NULL));
    gone = follower(&w, 3, 1);
    crash_and_empty_disk(&w, gone, SIM_PROCESS);
    vworld_start(&w, gone);
    vworld_run(&w, 10000000000);
    CHECK(quorum_view(w.nodes[gone].quorum).observes);
    CHECK_EQ(vworld_voters(&w), 1 << 1 | 1 << 2 | 1 << 3);
    CHECK_EQ(vworld_change(&w, QUORUM_ADD, gone, 1, NULL), E_DUPLICATE_VOTER);
    vworld_drop(&w);
}

/* A node that has another disk than the configuration names isn't that voter, whichever server id its messages give. */
TEST(voter_disk_replace, a_node_with_another_disk_cannot_speak_for_the_voter)
{
    struct vworld w;

    begin(&w, 3, 170);
    CHECK_OK(vworld_change(&w, QUORUM_UPGRADE, 1, 3, NULL));

    const int gone = follower(&w, 3, 1);

    crash_and_empty_disk(&w, gone, SIM_PROCESS);
    vworld_start(&w, gone);
    vworld_run(&w, 3 * NS_PER_S);

    const struct vnode *leader = vworld_leader(&w);
    const int32_t epoch = leader->epoch;
    Quorum__Message response = MESSAGE_APPEND_RESULT();

    response.epoch = epoch + 1;
    response.sender = gone + 1;
    response.receiver = leader->id + 1;
    vworld_send(&w, gone, leader->id, &response.base);
    vworld_run(&w, 3 * NS_PER_S);
    CHECK_EQ(vworld_leader(&w)->epoch, epoch);
    vworld_drop(&w);
}

/* Voter A's disk is replaced while voter B can't reach A. When B later becomes leader, it doesn't remove A for a second disk
 * replacement. */
TEST(voter_disk_replace, a_replaced_disk_is_not_replaced_again)
{
    struct vworld w;
    int leads, gone, other;

    begin(&w, 3, 120);
    leads = vworld_leader(&w)->id;
    gone = leads % 3 + 1;
    other = gone % 3 + 1;
    crash_and_empty_disk(&w, gone, SIM_POWER);
    w.apart[0] = gone;
    w.apart[1] = other;
    vworld_start(&w, gone);
    await_all_voters(&w, 3);
    vworld_stop(&w, leads);
    vworld_start(&w, leads);
    while (vworld_leader(&w)->id != other) {
        int now = vworld_leader(&w)->id;

        vworld_stop(&w, now);
        vworld_run(&w, 2000000000);
        vworld_start(&w, now);
    }
    vworld_run(&w, 10000000000);
    CHECK_EQ(trace_count(io_trace(w.nodes[other].io), TR_voter_disk_removed), 0);
    vworld_drop(&w);
}

/* If the leader crashes when a voter with a replaced disk has already caught up, the next leader restores its right to vote without
 * waiting for new writes. */
TEST(voter_disk_replace, the_next_leader_promotes_a_voter_without_new_writes)
{
    static const struct stage half = {4, false};

    for (int seed = 0; seed < 10; seed++) {
        struct vworld w;
        int gone;

        begin(&w, 4, 400 + (uint64_t)seed);
        gone = follower(&w, 4, 1);
        crash_and_empty_disk(&w, gone, SIM_POWER);
        vworld_start(&w, gone);
        CHECK(vworld_until(&w, at_stage, (void *)&half));
        vworld_run(&w, seed * 1000000);
        vworld_crash(&w, vworld_leader(&w)->id, SIM_PROCESS);
        vworld_run(&w, 10000000000);
        for (int i = 1; i <= 4; i++)
            if (w.nodes[i].io)
                CHECK_EQ(trace_count(io_trace(w.nodes[i].io), TR_voter_late), 0);
        vworld_drop(&w);
    }
}

/* One voter crashes during the first start, and another loses its disk before that one is back. The quorum still forms. */
TEST(voter_disk_replace, a_lost_disk_during_the_first_start)
{
    for (int call = 1; call < 60; call++) {
        struct vworld w;

        vworld_init_fixed(&w, 3, 22 + (uint64_t)call);
        start_all(&w, 3);
        sim_fail_at(w.sim, 1, call, SIM_CRASH_PROCESS);
        vworld_run(&w, 3 * NS_PER_S);
        vworld_crash(&w, 1, SIM_PROCESS);
        vworld_crash(&w, 2, SIM_PROCESS);
        vworld_new_disk(&w, 2);
        sim_fail_at(w.sim, 1, 0, SIM_CRASH_PROCESS);
        start_all(&w, 2);
        vworld_write(&w, 3);
        await_all_voters(&w, 3);
        vworld_drop(&w);
    }
}

/* A node says hello from its third disk before the configuration with its second one arrives. Its next fetch shows which is newer. */
TEST(voter_disk_replace, a_late_configuration_does_not_hide_a_newer_disk)
{
    static struct core core = {.observes = true, .voters.now = {.n = 1, .v = {{.server_id = 1}}}};
    const struct uuid second = {{2}}, third = {{3}};
    struct peers p = {.env = &(struct quorum_env){0}, .core = &core};

    (void)peers_update(&p);
    CHECK(peers_set_directory(&p, 3, &third, DIRECTORY_FROM_HELLO));
    core.voters.now.v[core.voters.now.n++] =
        (struct voter){.server_id = 9, .node = 3, .directory_id = second};
    (void)peers_update(&p);
    CHECK(!peers_directory_differs(&p, 1));
    CHECK(!peers_set_directory(&p, 3, &second, DIRECTORY_FROM_FETCH));
    CHECK(peers_set_directory(&p, 3, &third, DIRECTORY_FROM_FETCH) && peers_directory_differs(&p, 1));
}
