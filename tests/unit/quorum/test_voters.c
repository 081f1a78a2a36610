/* Voters are added and removed while nodes stop and crash. Acknowledged entries must survive, and all nodes must agree on the voters. */
#include "base/trace.h"
#include "proto/wire.h"
#include "tests/unit/quorum/voters_world.h"

static void add_voter(struct vworld *w, int node)
{
    vworld_start(w, node);
    CHECK_OK(vworld_change(w, QUORUM_ADD, node, 1, NULL));
    vworld_agree(w);
}

/* A quorum grows from one voter to three, and each addition survives a restart of all nodes. When the first voter crashes, the others
 * continue with all acknowledged entries. */
TEST(voters, one_voter_grows_to_three_and_the_first_crashes)
{
    struct vworld w;

    vworld_init(&w, 1, 1);
    vworld_write(&w, 20);
    add_voter(&w, 2);
    CHECK_EQ(vworld_voters(&w), 1 << 1 | 1 << 2);
    vworld_write(&w, 20);
    vworld_restart_all(&w);
    vworld_agree(&w);
    CHECK_EQ(vworld_voters(&w), 1 << 1 | 1 << 2);
    add_voter(&w, 3);
    vworld_restart_all(&w);
    vworld_agree(&w);
    vworld_write(&w, 20);
    CHECK_EQ(vworld_voters(&w), 1 << 1 | 1 << 2 | 1 << 3);
    vworld_crash(&w, 1, SIM_POWER);
    vworld_write(&w, 20);
    vworld_agree(&w);
    CHECK(vworld_leader(&w)->id != 1);
    vworld_start(&w, 1);
    vworld_agree(&w);
    CHECK_EQ(w.acknowledged, 80);
    vworld_drop(&w);
}

/* A removed follower becomes an observer, and can be added again. */
TEST(voters, a_follower_is_removed_and_added_again)
{
    struct vworld w;
    int gone;

    vworld_init(&w, 3, 2);
    vworld_write(&w, 20);
    gone = vworld_leader(&w)->id % 3 + 1;
    CHECK_OK(vworld_change(&w, QUORUM_REMOVE, gone, 1, NULL));
    vworld_agree(&w);
    CHECK(quorum_view(w.nodes[gone].quorum).observes);
    CHECK_EQ(vworld_voters(&w), (1 << 1 | 1 << 2 | 1 << 3) & ~(1 << gone));
    vworld_write(&w, 20);
    vworld_restart_all(&w);
    vworld_agree(&w);
    CHECK_OK(vworld_change(&w, QUORUM_ADD, gone, 1, NULL));
    vworld_agree(&w);
    CHECK_EQ(vworld_voters(&w), 1 << 1 | 1 << 2 | 1 << 3);
    vworld_write(&w, 20);
    vworld_restart_all(&w);
    vworld_agree(&w);
    vworld_drop(&w);
}

/* A leader that is asked to remove itself hands over its leadership, and the next leader removes it. No acknowledged entry is lost. */
TEST(voters, a_leader_is_removed_by_the_next)
{
    struct vworld w;
    struct vnode *led;

    vworld_init(&w, 3, 3);
    vworld_write(&w, 20);
    led = vworld_leader(&w);
    vworld_submit(&w, led, 5);
    CHECK_EQ(vworld_change(&w, QUORUM_REMOVE, led->id, 1, NULL), E_NOT_CONTROLLER);
    CHECK(vworld_leader(&w) != led);
    CHECK_OK(vworld_change(&w, QUORUM_REMOVE, led->id, 5, NULL));
    vworld_agree(&w);
    CHECK(quorum_view(led->quorum).observes);
    vworld_write(&w, 20);
    vworld_restart_all(&w);
    vworld_agree(&w);
    vworld_drop(&w);
}

/* A voter that was removed while it was down returns as an observer, and truncates its uncommitted entries. */
TEST(voters, a_voter_removed_while_down_learns_it)
{
    struct vworld w;
    int gone;

    vworld_init(&w, 3, 4);
    vworld_write(&w, 20);
    gone = vworld_leader(&w)->id;
    for (int i = 1; i <= 3; i++)
        w.isolated[i] = i != gone;
    vworld_submit(&w, &w.nodes[gone], 3);
    vworld_run(&w, 100000000);
    vworld_crash(&w, gone, SIM_PROCESS);
    for (int i = 1; i <= 3; i++)
        w.isolated[i] = false;
    vworld_write(&w, 20);
    CHECK_OK(vworld_change(&w, QUORUM_REMOVE, gone, 5, NULL));
    vworld_write(&w, 20);
    vworld_start(&w, gone);
    vworld_agree(&w);
    CHECK(quorum_view(w.nodes[gone].quorum).observes);
    vworld_restart_all(&w);
    vworld_agree(&w);
    CHECK(quorum_view(w.nodes[gone].quorum).observes);
    vworld_drop(&w);
}

/* A voter that was removed while it was down, and knows none of the current voters, learns of its removal from observers. */
TEST(voters, a_removed_voter_learns_it_from_observers)
{
    struct vworld w;

    vworld_init(&w, 3, 20);
    vworld_write(&w, 20);
    vworld_crash(&w, 3, SIM_PROCESS);
    add_voter(&w, 4);
    add_voter(&w, 5);
    for (int i = 1; i <= 3; i++)
        CHECK_OK(vworld_change(&w, QUORUM_REMOVE, i, 5, NULL));
    vworld_write(&w, 5);
    vworld_start(&w, 3);
    vworld_agree(&w);
    CHECK(quorum_view(w.nodes[3].quorum).removed);
    CHECK_EQ(vworld_voters(&w), 1 << 4 | 1 << 5);
    vworld_drop(&w);
}

/* Adding a node that is down times out and leaves the voters unchanged. */
TEST(voters, a_node_that_is_down_is_not_added)
{
    struct vworld w;
    char why[QUORUM_WHY_MAX];

    vworld_init(&w, 3, 5);
    vworld_write(&w, 5);
    CHECK_EQ(vworld_change(&w, QUORUM_ADD, 4, 1, why), E_REQUEST_TIMED_OUT);
    CHECK(strstr(why, "node 4"));
    vworld_agree(&w);
    CHECK_EQ(vworld_voters(&w), 1 << 1 | 1 << 2 | 1 << 3);
    vworld_start(&w, 4);
    vworld_agree(&w);
    CHECK_OK(vworld_change(&w, QUORUM_ADD, 4, 1, NULL));
    vworld_agree(&w);
    vworld_drop(&w);
}

/* A change that is impossible with the current voters is refused with a reason. */
TEST(voters, impossible_changes_are_refused)
{
    struct vworld w;
    char why[QUORUM_WHY_MAX];
    int lead, other;

    vworld_init(&w, 3, 6);
    lead = vworld_leader(&w)->id;
    other = lead % 3 + 1;
    CHECK_EQ(vworld_change(&w, QUORUM_ADD, other, 1, why), E_DUPLICATE_VOTER);
    CHECK_EQ(vworld_change(&w, QUORUM_REMOVE, 4, 1, why), E_VOTER_NOT_FOUND);
    CHECK_EQ(vworld_change(&w, QUORUM_UPGRADE, 1, 1, why), E_UNSUPPORTED_VERSION);
    vworld_crash(&w, other % 3 + 1 == lead ? lead % 3 + 1 : other % 3 + 1, SIM_PROCESS);
    vworld_run(&w, 2000000000);
    lead = vworld_leader(&w)->id;
    for (int i = 1; i <= 3; i++)
        if (i != lead && w.nodes[i].io)
            other = i;
    CHECK_EQ(vworld_change(&w, QUORUM_REMOVE, other, 1, why), E_INVALID_REQUEST);
    CHECK(strstr(why, "majority"));
    vworld_drop(&w);

    vworld_init(&w, 1, 7);
    CHECK_EQ(vworld_change(&w, QUORUM_REMOVE, 1, 1, why), E_INVALID_REQUEST);
    CHECK(strstr(why, "only voter"));
    vworld_drop(&w);
}

static bool not_voting_yet(struct vworld *w, void *arg)
{
    int *node = arg;
    struct quorum_view v;

    if (!w->nodes[*node].io || !w->nodes[*node].leads)
        return false;
    v = quorum_view(w->nodes[*node].quorum);
    for (int i = 0; i < v.n_voters; i++)
        if (!v.progress[i].votes)
            return true;
    return false;
}

struct posted {
    struct quorum_change change;
    struct vnode *node;
    enum err err;
    bool done;
};

static void posted_done(struct quorum_change *c, enum err err)
{
    struct posted *p = container_of(c, struct posted, change);

    p->done = true;
    p->err = err;
}

static void post_run(struct loop *loop, void *arg)
{
    struct posted *p = arg;

    p->change.done = posted_done;
    quorum_change(p->node->quorum, &p->change);
}

static void post(struct vworld *w, struct posted *p, struct vnode *n, enum quorum_change_kind kind, int node)
{
    *p = (struct posted){
        .node = n,
        .change = {.kind = kind, .node = node, .directory_id = w->nodes[node].settings.directory_id}};
    CHECK(sim_call(w->sim, n->io, LOOP_DISK, post_run, p));
}

/* While a voter is being added or removed, a second change of the voter set is refused. */
TEST(voters, concurrent_changes_are_refused)
{
    struct posted first, second;
    struct vworld w;
    struct vnode *n;

    vworld_init(&w, 3, 8);
    n = vworld_leader(&w);
    post(&w, &first, n, QUORUM_ADD, 4);
    post(&w, &second, n, QUORUM_REMOVE, n->id % 3 + 1);
    vworld_run(&w, 1000000000);
    CHECK(!first.done && second.done && second.err == E_REQUEST_TIMED_OUT);
    vworld_run(&w, 8000000000);
    CHECK(first.done && first.err == E_REQUEST_TIMED_OUT);
    vworld_drop(&w);
}

/* A request to add a voter with a negative node id is refused, and writes no configuration that no node could read. */
TEST(voters, a_negative_node_id_is_refused)
{
    struct vworld w;

    vworld_init(&w, 1, 1);
    vworld_write(&w, 1);

    struct posted p = {.node = vworld_leader(&w),
                       .change = {.kind = QUORUM_ADD, .node = -1, .directory_id = {{7}}}};

    CHECK(sim_call(w.sim, p.node->io, LOOP_DISK, post_run, &p));
    vworld_run(&w, NS_PER_S);
    CHECK(p.done);
    CHECK_EQ(p.err, E_INVALID_REQUEST);
    vworld_drop(&w);
}

/* Fixed voters that were formatted with each other's directory ids can tell an emptied disk. So a majority of them begins the log. */
TEST(voters, formatted_voters_begin_without_the_third)
{
    struct vworld w;

    vworld_init_fixed(&w, 3, 1);
    for (int i = 1; i <= 2; i++) {
        for (int k = 1; k <= 3; k++)
            w.nodes[i].settings.voter_directories[k - 1] = w.nodes[k].settings.directory_id;
        vworld_start(&w, i);
    }
    vworld_write(&w, 1);
    vworld_drop(&w);
}

/* If the leader crashes while it adds a voter that is down, the next leader removes the half-added voter again. A single voter does the
 * same after its own restart. */
TEST(voters, a_half_added_voter_that_is_down_is_removed)
{
    for (int voters = 1; voters <= 3; voters += 2) {
        struct posted p;
        struct vworld w;
        int lead;

        vworld_init(&w, voters, 9);
        vworld_write(&w, 10);
        lead = vworld_leader(&w)->id;
        post(&w, &p, &w.nodes[lead], QUORUM_ADD, 5); /* which is down */
        CHECK(vworld_until(&w, not_voting_yet, &lead));
        vworld_run(&w, 300000000);
        vworld_crash(&w, lead, SIM_POWER);
        if (voters == 1)
            vworld_start(&w, lead);
        vworld_write(&w, 10);
        vworld_start(&w, lead);
        vworld_run(&w, 8000000000);
        vworld_agree(&w);
        CHECK_EQ(vworld_voters(&w), voters == 1 ? 1 << 1 : 1 << 1 | 1 << 2 | 1 << 3);
        vworld_start(&w, 5);
        CHECK_OK(vworld_change(&w, QUORUM_ADD, 5, 3, NULL));
        vworld_agree(&w);
        vworld_drop(&w);
    }
}

/* If an isolated leader's uncommitted change of the voter set is truncated from its log, that node returns to the previous voter set.
 * This also holds after a restart, and if the previous set is only in a snapshot. */
TEST(voters, an_uncommitted_configuration_is_undone)
{
    for (int variant = 0; variant < 4; variant++) {
        struct posted p;
        struct vworld w;
        int lead;

        vworld_init(&w, 3, 10 + (uint64_t)variant);
        for (int i = 1; i <= 3 && variant >= 2; i++)
            w.nodes[i].settings.snapshot_bytes = 500;
        if (variant >= 2)
            vworld_restart_all(&w);
        vworld_write(&w, 30);
        lead = vworld_leader(&w)->id;
        w.isolated[lead] = true;
        post(&w, &p, &w.nodes[lead], QUORUM_ADD, 5);
        CHECK(vworld_until(&w, not_voting_yet, &lead));
        CHECK_EQ(quorum_view(w.nodes[lead].quorum).n_voters, 4);
        if (variant % 2) {
            vworld_crash(&w, lead, SIM_PROCESS);
            vworld_start(&w, lead);
        }
        vworld_write(&w, 10);
        w.isolated[lead] = false;
        vworld_agree(&w);
        CHECK_EQ(quorum_view(w.nodes[lead].quorum).n_voters, 3);
        vworld_write(&w, 10);
        vworld_agree(&w);
        vworld_drop(&w);
    }
}

/* Returns how many snapshots a follower fetches after it has missed some topics. Each takes 100 bytes of the log. */
static uint64_t count_installs(int topics, int missed)
{
    struct vworld w;
    uint64_t installs;
    int away;

    vworld_init(&w, 3, 1);
    for (int i = 1; i <= 3; i++)
        w.nodes[i].settings.snapshot_bytes = 10000;
    vworld_restart_all(&w);
    vworld_write(&w, topics);
    vworld_agree(&w);
    away = vworld_leader(&w)->id % 3 + 1;
    vworld_stop(&w, away);
    vworld_write(&w, missed);
    vworld_start(&w, away);
    vworld_agree(&w);
    installs = trace_count(io_trace(w.nodes[away].io), TR_quorum_installed);
    vworld_drop(&w);
    return installs;
}

/* For followers that lag, a voter keeps old entries in memory: 32 KiB, or about as much as its snapshot holds. */
TEST(voters, old_entries_take_no_more_memory_than_the_snapshot)
{
    CHECK_EQ(count_installs(1, 200), 0);
    CHECK_EQ(count_installs(1, 500), 1);
    CHECK_EQ(count_installs(1200, 500), 0);
}

/* If the start of the log was deleted, a new voter gets the leader's snapshot with the right voters in it. It joins in less than a
 * second, even if no entries follow the snapshot. */
static void begins_with_a_snapshot(uint64_t seed)
{
    struct vworld w;
    int64_t began;

    vworld_init(&w, 1, seed);
    w.nodes[1].settings.snapshot_bytes = w.nodes[2].settings.snapshot_bytes = 2000;
    w.nodes[1].settings.retention_bytes = w.nodes[2].settings.retention_bytes = 1000;
    w.nodes[1].settings.segment_bytes = w.nodes[2].settings.segment_bytes = 1000;
    vworld_restart_all(&w);
    vworld_write(&w, 200);
    CHECK(quorum_view(vworld_leader(&w)->quorum).log_start > 0);
    add_voter(&w, 2);
    vworld_write(&w, 200);
    began = sim_now(w.sim);
    add_voter(&w, 3);
    CHECK(sim_now(w.sim) - began < 700000000);
    vworld_restart_all(&w);
    vworld_agree(&w);
    CHECK_EQ(vworld_voters(&w), 1 << 1 | 1 << 2 | 1 << 3);
    vworld_crash(&w, 1, SIM_POWER);
    vworld_write(&w, 50);
    vworld_start(&w, 1);
    vworld_agree(&w);
    vworld_drop(&w);
}

/* A newly added voter can catch up from a snapshot of the metadata log. */
TEST_LONG(voters, a_new_voter_begins_with_a_snapshot)
{
    for (uint64_t seed = 11; seed <= 30; seed++)
        begins_with_a_snapshot(seed);
}

static bool both_vote(struct vworld *w, void *arg)
{
    const struct vnode *n = &w->nodes[1];
    const struct quorum_view v = quorum_view(n->quorum);

    return n->leads && v.n_voters == 2 && v.progress[0].votes && v.progress[1].votes;
}

/* After a restart, a single voter can send its whole log to a new voter and needs no snapshot for that. */
TEST(voters, a_new_voter_gets_entries_from_before_a_restart)
{
    struct posted p;
    struct vworld w;
    int lead = 1;

    vworld_init(&w, 1, 19);
    vworld_write(&w, 10);
    post(&w, &p, vworld_leader(&w), QUORUM_ADD, 2); /* which is down */
    CHECK(vworld_until(&w, not_voting_yet, &lead));
    vworld_write(&w, 2500); /* more than fit in a few messages */
    vworld_crash(&w, 1, SIM_PROCESS);
    vworld_start(&w, 1);
    CHECK_EQ(quorum_view(vworld_leader(&w)->quorum).snapshot, 0);
    vworld_start(&w, 2);
    CHECK(vworld_until(&w, both_vote, NULL)); /* the leader goes on after its restart */
    vworld_agree(&w);
    CHECK_EQ(quorum_view(w.nodes[1].quorum).snapshot, 0);
    vworld_drop(&w);
}

/* A voter that returns with another directory id becomes an observer. It can't be added while its old directory is still a voter. */
TEST(voters, a_node_with_an_emptied_disk_observes)
{
    struct vworld w;
    int node;

    vworld_init(&w, 3, 15);
    vworld_write(&w, 10);
    node = vworld_leader(&w)->id % 3 + 1;
    vworld_stop(&w, node);
    w.nodes[node].settings.directory_id.b[4] = 77;
    w.nodes[node].settings.joins = true;
    w.nodes[node].settings.dir = VOTERS_EMPTY;
    vworld_start(&w, node);
    vworld_run(&w, 3000000000);
    CHECK(quorum_view(w.nodes[node].quorum).observes);
    CHECK_EQ(vworld_change(&w, QUORUM_ADD, node, 1, NULL), E_DUPLICATE_VOTER);
    vworld_drop(&w);
}

/* With kraft.version 0, adding a voter is refused. It succeeds after the upgrade to version 1, which survives a restart. */
TEST(voters, a_fixed_quorum_is_upgraded)
{
    struct vworld w;

    vworld_init_fixed(&w, 3, 16);
    for (int i = 1; i <= 3; i++)
        vworld_start(&w, i);
    vworld_write(&w, 10);
    CHECK_EQ(quorum_view(vworld_leader(&w)->quorum).kraft_version, 0);
    vworld_start(&w, 4);
    CHECK_EQ(vworld_change(&w, QUORUM_ADD, 4, 1, NULL), E_UNSUPPORTED_VERSION);
    CHECK_OK(vworld_change(&w, QUORUM_UPGRADE, 1, 1, NULL));
    vworld_agree(&w);
    vworld_restart_all(&w);
    vworld_agree(&w);
    CHECK_EQ(quorum_view(vworld_leader(&w)->quorum).kraft_version, 1);
    CHECK_OK(vworld_change(&w, QUORUM_ADD, 4, 1, NULL));
    vworld_agree(&w);
    vworld_drop(&w);
}

/* After quorum_upgrade_kraft_version(), the current leader raises kraft.version without a further request. */
TEST(voters, the_leader_raises_kraft_version)
{
    struct vworld w;
    int64_t until;

    vworld_init_fixed(&w, 3, 16);
    for (int i = 1; i <= 3; i++)
        vworld_start(&w, i);
    vworld_write(&w, 10);
    for (int i = 1; i <= 3; i++)
        quorum_upgrade_kraft_version(w.nodes[i].quorum);
    vworld_write(&w, 10);
    vworld_agree(&w);
    until = 100;
    while (quorum_view(vworld_leader(&w)->quorum).kraft_version == 0 && until-- > 0)
        vworld_write(&w, 1);
    CHECK_EQ(quorum_view(vworld_leader(&w)->quorum).kraft_version, 1);
    CHECK_EQ(vworld_change(&w, QUORUM_UPGRADE, 1, 1, NULL), E_UNSUPPORTED_VERSION);
    vworld_agree(&w);
    vworld_drop(&w);
}

/* An initial voter whose directory id was never recorded is known only by its node id. If it returns with an empty disk, it observes and
 * doesn't vote. */
TEST(voters, an_empty_disk_does_not_vote)
{
    struct vworld w;
    int node;

    vworld_init_fixed(&w, 3, 18);
    w.no_hellos = true;
    for (int i = 1; i <= 3; i++)
        vworld_start(&w, i);
    CHECK_OK(vworld_change(&w, QUORUM_UPGRADE, 1, 3, NULL));
    vworld_write(&w, 10);
    node = vworld_leader(&w)->id % 3 + 1;
    vworld_crash(&w, node, SIM_POWER);
    vworld_new_disk(&w, node);
    w.nodes[node].settings.joins = true;
    vworld_start(&w, node);
    vworld_run(&w, 3000000000);
    for (int again = 0; again < 2; again++) {
        CHECK(quorum_view(w.nodes[node].quorum).observes);
        vworld_crash(&w, node, SIM_PROCESS);
        vworld_start(&w, node);
        vworld_run(&w, 1000000000);
    }
    vworld_drop(&w);
}

/* ---- unknown servers ---- */

/* Sends every kind of message from a server that is in no configuration. */
static void send_every_kind(struct vworld *w, int from, int to, int32_t term)
{
    enum { UNKNOWN_SERVER = 99, FAR = 1 << 30 };

    for (int flags = 0; flags < 4; flags++) {
        const bool flag = flags & 1, pre_vote = flags & 2;
        Quorum__Message all[] = {
            MESSAGE_APPEND(),
            MESSAGE_APPEND_RESULT(),
            MESSAGE_VOTE(.last_index = FAR, .last_epoch = term, .pre_vote = pre_vote, .disrupt_leader = flag),
            MESSAGE_VOTE_RESULT(.granted = flag, .pre_vote = pre_vote),
            MESSAGE_INSTALL_SNAPSHOT(.last_index = FAR, .last_epoch = term, .end_offset = FAR),
            MESSAGE_TIMEOUT_NOW(),
            MESSAGE_REMOVED(.voters_index = FAR),
            MESSAGE_EMPTY_DISK()};

        for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
            all[i].epoch = term;
            all[i].sender = UNKNOWN_SERVER;
            all[i].receiver = to + 1;
            vworld_send(w, from, to, &all[i].base);
        }
    }
}

/* While the quorum has a leader, Raft messages from a server that isn't a voter change neither the epoch, the leader nor the voter set.
 * This includes vote requests that are marked to disrupt the leader. */
TEST(voters, an_unknown_server_is_ignored)
{
    struct vworld w;
    int32_t leader, epoch;

    vworld_init(&w, 3, 31);
    vworld_write(&w, 10);
    vworld_start(&w, 4);
    vworld_agree(&w);
    leader = vworld_leader(&w)->id;
    epoch = w.nodes[leader].epoch;
    for (int round = 0; round < 30; round++) {
        for (int i = 1; i <= 3; i++)
            send_every_kind(&w, 4, i, epoch + round % 3);
        vworld_run(&w, 100000000);
    }
    vworld_write(&w, 10);
    vworld_agree(&w);
    CHECK_EQ(vworld_leader(&w)->id, leader);
    CHECK_EQ(w.nodes[leader].epoch, epoch);
    for (int i = 1; i <= 3; i++)
        CHECK(!quorum_view(w.nodes[i].quorum).observes);
    vworld_drop(&w);
}

/* A voter that missed the addition of a new voter still votes for the new voter once there is no leader. */
TEST(voters, an_unknown_voter_gets_votes_when_there_is_no_leader)
{
    struct vworld w;
    int lead, other, late;

    vworld_init(&w, 3, 32);
    vworld_write(&w, 10);
    lead = vworld_leader(&w)->id;
    late = lead % 3 + 1;
    other = late % 3 + 1;
    w.isolated[late] = true;
    add_voter(&w, 4);
    w.isolated[other] = true;
    vworld_submit(&w, &w.nodes[lead], 3); /* only the leader and node 4 have these */
    vworld_run(&w, 100000000);
    vworld_crash(&w, lead, SIM_PROCESS);
    w.isolated[late] = w.isolated[other] = false;
    CHECK_EQ(vworld_leader(&w)->id, 4);
    vworld_write(&w, 10);
    vworld_start(&w, lead);
    vworld_agree(&w);
    vworld_drop(&w);
}

static bool votes_by_the_first(struct vworld *w, void *arg)
{
    struct quorum_view v = quorum_view(w->nodes[1].quorum);

    return v.n_voters == 2 && v.progress[0].votes && v.progress[1].votes;
}

/* Drops the entries from which node 2 would learn that it is a voter. */
static bool entries_for_the_second(struct vworld *w, int from, int to, struct slice bytes)
{
    const Quorum__Message *m = vworld_read(w, bytes);

    return from == 1 && to == 2 && m->kind_case == QUORUM__MESSAGE__KIND_APPEND && m->append->n_entries > 0 &&
           votes_by_the_first(w, NULL);
}

/* `arg` points to the previous epoch. */
static bool second_follows(struct vworld *w, void *arg)
{
    struct quorum_view v = quorum_view(w->nodes[2].quorum);

    return v.leader == 1 && v.epoch > *(int *)arg;
}

/* A new voter grants votes before it has received the entry that promotes it. It does so in each election, even though it had a leader
 * before. */
TEST(voters, a_new_voter_votes_before_it_learns_of_its_promotion)
{
    struct posted p;
    struct vworld w;

    vworld_init(&w, 1, 33);
    vworld_write(&w, 10);
    vworld_start(&w, 2);
    vworld_agree(&w);
    w.loses = entries_for_the_second;
    post(&w, &p, &w.nodes[1], QUORUM_ADD, 2);
    CHECK(vworld_until(&w, votes_by_the_first, NULL));
    for (int round = 0; round < 3; round++) {
        int epoch;

        vworld_run(&w, 1000000000);
        epoch = quorum_view(w.nodes[2].quorum).epoch;
        vworld_crash(&w, 1, SIM_PROCESS);
        vworld_start(&w, 1);
        CHECK(vworld_until(&w, second_follows, &epoch));
    }
    w.loses = NULL;
    vworld_write(&w, 10);
    vworld_agree(&w);
    CHECK_EQ(vworld_voters(&w), 1 << 1 | 1 << 2);
    vworld_drop(&w);
}

enum { ADDED = 4 }; /* its server id is the same each time it is added */

static bool knows_its_removal(struct vworld *w, void *arg)
{
    return quorum_view(w->nodes[ADDED].quorum).n_voters == 3;
}

static bool loses_its_votes(struct vworld *w, int from, int to, struct slice bytes)
{
    return from == ADDED && vworld_read(w, bytes)->kind_case == QUORUM__MESSAGE__KIND_VOTE;
}

static bool change_ended(struct vworld *w, void *arg)
{
    return ((struct posted *)arg)->done;
}

static bool was_removed(struct vworld *w, void *arg)
{
    const struct quorum_view v = quorum_view(w->nodes[ADDED].quorum);

    return v.removed && v.observes;
}

/* A removed voter is added again, but is cut off from the network and the addition times out. Once it is reconnected, it learns from the
 * other nodes that it is no voter, and becomes an observer. */
TEST(voters, a_voter_that_is_removed_twice_learns_it)
{
    struct posted p;
    struct vworld w;

    vworld_init(&w, 3, 1);
    vworld_start(&w, ADDED);
    CHECK_OK(vworld_change(&w, QUORUM_ADD, ADDED, 1, NULL));
    vworld_write(&w, 10);
    vworld_agree(&w);
    w.isolated[ADDED] = true;
    CHECK_OK(vworld_change(&w, QUORUM_REMOVE, ADDED, 1, NULL));
    w.loses = loses_its_votes;
    post(&w, &p, vworld_leader(&w), QUORUM_ADD, ADDED);
    w.isolated[ADDED] = false;
    CHECK(vworld_until(&w, knows_its_removal, NULL));
    w.isolated[ADDED] = true;
    vworld_run(&w, 35000000000); /* a silent voter may only be slow, so it has 40 s to catch up */
    CHECK(vworld_until(&w, change_ended, &p));
    CHECK_EQ(p.err, E_REQUEST_TIMED_OUT);
    CHECK(!was_removed(&w, NULL));
    w.isolated[ADDED] = false;
    w.loses = NULL;
    CHECK(vworld_until(&w, was_removed, NULL));
    vworld_write(&w, 10);
    vworld_agree(&w);
    vworld_drop(&w);
}

static bool has_begun_upgrade(struct vworld *w, void *quorum)
{
    return quorum_view(quorum).kraft_version == 1;
}

/* A change that arrives while the leader commits a configuration of its own waits for it. */
TEST(voters, a_change_waits_for_the_leaders_own_configuration)
{
    struct vworld w;

    vworld_init_fixed(&w, 3, 1);
    for (int i = 1; i <= ADDED; i++)
        vworld_start(&w, i);
    vworld_write(&w, 1);
    vworld_agree(&w);
    quorum_upgrade_kraft_version(vworld_leader(&w)->quorum);
    CHECK(vworld_until(&w, has_begun_upgrade, vworld_leader(&w)->quorum));
    CHECK_OK(vworld_change(&w, QUORUM_ADD, ADDED, 1, NULL));
    vworld_drop(&w);
}

static bool is_append(struct vworld *w, int from, int to, struct slice bytes)
{
    return vworld_read(w, bytes)->kind_case == QUORUM__MESSAGE__KIND_APPEND;
}

static bool has_first_disk_stalled(struct vworld *w, void *arg)
{
    return trace_count(io_trace(w->nodes[1].io), TR_metadata_disk_stalled) > 0;
}

/* The only voter restarts while a second voter is being added, and its disk then stalls. The new node has the longer log, but can't lead
 * yet. So the voter hands over to nobody, and completes the addition when its disk responds. */
TEST(voters, a_leader_does_not_hand_over_to_a_node_that_is_being_added)
{
    const int64_t stall_ns = 25 * NS_PER_S;
    struct posted p;
    struct vworld w;

    vworld_init(&w, 1, 34);
    vworld_write(&w, 10);
    vworld_start(&w, 2);
    vworld_agree(&w);
    w.loses = is_append;
    post(&w, &p, &w.nodes[1], QUORUM_ADD, 2);
    vworld_run(&w, NS_PER_S);
    CHECK(not_voting_yet(&w, &(int){1}));
    vworld_crash(&w, 1, SIM_PROCESS);
    w.loses = NULL;
    sim_disk_slow(w.sim, 1, VOTERS_DIR "/__cluster_metadata-0/00000000000000000000.log", stall_ns,
                  SIM_FOREVER);
    vworld_start(&w, 1);
    vworld_run(&w, stall_ns); /* the start's own sync */
    CHECK(vworld_until(&w, has_first_disk_stalled, NULL));
    sim_disk_slow(w.sim, 1, NULL, 0, 0);
    vworld_run(&w, stall_ns);
    CHECK_EQ(trace_count(io_trace(w.nodes[1].io), TR_quorum_hands_over), 0);
    vworld_write(&w, 1);
    vworld_agree(&w);
    CHECK_EQ(vworld_voters(&w), 1 << 1 | 1 << 2);
    vworld_drop(&w);
}
