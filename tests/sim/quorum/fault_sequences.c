/* Sequences of faults that random faults produce too rarely. The steps are fixed; the nodes, the times and everything else are random.
 * The quorum must survive them like any other fault. */
#include "faults.h"
#include "tests/sim/tally.h"
#include "voter_changes.h"

static const int64_t SOON_NS = 2000000000, STABLE_NS = 20000000000;

static void run_up_to(struct qworld *w, int64_t ms)
{
    (void)sim_run(w->s, NULL, NULL, (int64_t)sim_below(w->s, (uint64_t)(ms * NS_PER_MS)));
}

/* Partitions nodes a and b, which may be the same, from all others. */
static void cut_off(struct qworld *w, int a, int b)
{
    for (int i = 1; i <= w->cluster.n; i++) {
        if (i == a || i == b)
            continue;
        sim_partition(w->s, a, i, true);
        sim_partition(w->s, b, i, true);
        sim_partition(w->s, i, a, true);
        sim_partition(w->s, i, b, true);
    }
}

static void cut_between(struct qworld *w, int a, int b)
{
    sim_partition(w->s, a, b, true);
    sim_partition(w->s, b, a, true);
}

/* Ends all faults and returns the leader; 0: there is none. */
static int healthy_leader(struct qworld *w)
{
    int leader = 0;

    qfault_heal(w);
    run_up_to(w, 3000);
    for (int i = 1; i <= w->cluster.n; i++)
        leader = w->nodes[i].io && sim_up(w->s, i) && w->nodes[i].leads ? i : leader;
    return leader;
}

/* From now on, what `a` appends reaches only `b`. */
static void reach_only(struct qworld *w, int a, int b)
{
    for (int i = 1; i <= w->cluster.n; i++)
        if (i != a && i != b)
            sim_partition(w->s, a, i, true);
    run_up_to(w, 400);
}

static int64_t election_ns(const struct qworld *w)
{
    return (int64_t)w->nodes[1].settings.election_ms * NS_PER_MS;
}

/* Returns a node other than these three; 0: there is none. */
static int other_than(const struct qworld *w, int a, int b, int c)
{
    int i = w->cluster.n;

    while (i == a || i == b || i == c)
        i--;
    return i;
}

/* Figure 8 of the Raft paper. An entry reaches two of five voters. The leader of the next epoch reaches none. The first two return, and
 * one is elected but fails before its own epoch is on disk. Then these three hold an election. */
static void figure_8(struct qworld *w)
{
    int a = healthy_leader(w), b = 1 + a % w->cluster.n, c, d;

    if (a == 0)
        return;
    reach_only(w, a, b);
    cut_off(w, a, b);
    c = qfault_await_leader(w);
    if (c == 0)
        return;
    cut_off(w, c, c);
    run_up_to(w, 100);
    for (int i = 1; i <= w->cluster.n;
         i++) /* c stays isolated, because its old messages would arrive first */
        for (int k = 1; k <= w->cluster.n; k++)
            if (i != c && k != c && i != k)
                sim_partition(w->s, i, k, false);
    d = qfault_await_leader(w);
    if (d == 0)
        return;
    sim_disk_stall(w->s, d, sim_now(w->s) + 1000 * NS_PER_MS);
    if (sim_below(w->s, 4)) /* the other of a and b keeps its old log */
        cut_between(w, d, d == a ? b : a);
    (void)sim_run(w->s, NULL, NULL, 50 * NS_PER_MS);
    run_up_to(w, 200);
    qfault_random_crash(w, d);
    qfault_end_faults(w, d);
    sim_heal(w->s);
    for (int i = 1; i <= w->cluster.n; i++)
        if (i != a && i != b && i != c)
            cut_off(w, i, i);
    qfault_start(w, d);
    run_up_to(w, 3000);
    tally_add(TALLY_quorum_figures_8, 1);
}

static bool all_follow(void *arg)
{
    return qfault_all_follow(arg);
}

struct wait {
    const struct qnode *n;
    struct sim *s;
};

static bool node_leads(void *arg)
{
    const struct wait *x = arg;

    return x->n->leads || !sim_up(x->s, x->n->node);
}

struct follow_wait {
    const struct qnode *n;
    int leader;
};

static bool node_follows(void *arg)
{
    const struct follow_wait *x = arg;

    return x->n->leader == x->leader;
}

/* Node f receives the first message of the new leader c, and none after it. */
static void deliver_only_first_message(struct qworld *w, int c, int f)
{
    struct follow_wait x = {&w->nodes[f], c};

    if (sim_below(w->s, 2))
        sim_disk_stall(
            w->s, f, 0); /* the write in progress stays stalled; otherwise f's epoch waits for the disk too */
    (void)sim_run(w->s, node_follows, &x, (int64_t)w->nodes[c].settings.heartbeat_ms * NS_PER_MS * 8 / 10);
    sim_partition(w->s, c, f, true);
}

/* A write completes after its epoch is over. The entries of leader a reach only f, whose disk stalls until the others have elected a new
 * leader. f receives only that leader's first message, which has no entries. When f's write completes, the new leader has other entries
 * at these indexes. The new leader reaches one other node, and then both fail. */
static void old_write(struct qworld *w)
{
    int n = w->cluster.n, a = healthy_leader(w), f = 1 + (a + (int)sim_below(w->s, (uint64_t)n - 1)) % n, c,
        d, e;
    int64_t ends = sim_now(w->s) + election_ns(w) * (14 + (int64_t)sim_below(w->s, 12)) / 10;
    struct wait x = {.s = w->s};

    if (a == 0)
        return;
    sim_disk_stall(w->s, f, ends);
    for (int i = 1; i <= n; i++)
        if (i != a && i != f)
            cut_between(w, a, i);
    c = qfault_await_leader(w);
    if (c == 0 || c == a || c == f)
        return;
    e = other_than(w, a, f, c);
    for (d = 1; d == a || d == f || d == c;)
        d++;
    cut_between(w, c, e);
    deliver_only_first_message(w, c, f);
    tally_add(TALLY_quorum_old_writes, 1);
    x.n = &w->nodes[c];
    (void)sim_run(w->s, node_leads, &x, ends - sim_now(w->s) + 300 * NS_PER_MS);
    cut_off(w, c, d);
    sim_partition(w->s, a, e, false);
    sim_partition(w->s, e, a, false);
    if (sim_below(w->s, 2))
        qfault_random_crash(w, c);
    (void)qfault_await_leader(w);
    run_up_to(w, 1000);
}

struct election_state {
    const struct raft_check_seen *seen;
    int64_t stood, granted;
    int a, b; /* candidates that are ignored */
};

static struct election_state current_election_state(struct qworld *w, int a, int b)
{
    const struct raft_check_seen *seen = raft_check_seen(quorum_history_wire(w->cluster.history));

    return (struct election_state){seen, seen->stood, seen->granted, a, b};
}

static bool other_candidate(void *arg)
{
    const struct election_state *x = arg;

    return x->seen->stood > x->stood && x->seen->candidate != x->a && x->seen->candidate != x->b;
}

static bool vote_granted(void *arg)
{
    const struct election_state *x = arg;

    return x->seen->granted > x->granted;
}

/* Lets messages pass from `from` to `to`, and waits for a vote. */
static void allow_vote(struct qworld *w, int from, int to)
{
    struct election_state x = current_election_state(w, 0, 0);

    sim_partition(w->s, from, to, false);
    (void)sim_run(w->s, vote_granted, &x, 100 * NS_PER_MS);
}

/* x, which a has asked to take over, and y stand for election in the same epoch. a gets both vote requests late, after it has stopped
 * leading. */
static void votes_twice(struct qworld *w, int a, int x, int y)
{
    int z = other_than(w, a, x, y);
    struct election_state votes = current_election_state(w, 0, 0);

    for (int i = 1; i <= w->cluster.n; i++)
        if (i != y)
            sim_partition(w->s, i, y, true);
    (void)sim_run(w->s, vote_granted, &votes, 100 * NS_PER_MS);
    sim_partition(w->s, a, z, false); /* a's pending messages are from an old epoch */
    sim_partition(w->s, z, a, false);
    run_up_to(w, 50);
    allow_vote(w, y, a);
    allow_vote(w, x, a);
}

/* A leader hands over its leadership while only its successor can hear it, and another node stands for election by itself. Both are
 * candidates in the same epoch with equal logs, and the old leader must vote only once. */
static void two_successors(struct qworld *w)
{
    int a = healthy_leader(w), successor = a == 1 ? 2 : 1; /* the lowest of the nodes that have every entry */
    struct election_state x;

    w->cluster.quiet = true;
    if (a > 0 && sim_run(w->s, all_follow, w, STABLE_NS) && w->nodes[1].leader == a) {
        (void)sim_run(w->s, NULL, NULL, 300 * NS_PER_MS);
        cut_off(w, a, successor);
        x = current_election_state(w, a, successor);
        (void)sim_run(w->s, NULL, NULL, election_ns(w) * (5 + (int64_t)sim_below(w->s, 5)) / 10);
        sim_partition(w->s, successor, a, true);
        voter_changes_hand_over(&w->nodes[a]);
        if (sim_run(w->s, other_candidate, &x, 2 * election_ns(w)))
            votes_twice(w, a, successor, x.seen->candidate);
        tally_add(TALLY_quorum_two_successors, x.seen->stood > x.stood);
        sim_heal(w->s);
    }
    w->cluster.quiet = false;
    run_up_to(w, 2000);
}

/* A deposed leader's log has a stale tail, which reached no other node, or one whose disk hasn't written it yet. The next leader reaches
 * that node and only as many others as it needs. As soon as it leads, it fails, and they do too. */
static void stale_end(struct qworld *w)
{
    int n = w->cluster.n, a = healthy_leader(w), b = n > 3 && sim_below(w->s, 2) ? 1 + a % n : a, c, e = 0;
    struct wait x = {.s = w->s};

    if (a == 0)
        return;
    if (b != a)
        sim_disk_stall(w->s, b, sim_now(w->s) + (int64_t)(500 + sim_below(w->s, 2500)) * NS_PER_MS);
    reach_only(w, a, b);
    cut_off(w, a, b);
    c = qfault_await_leader(w);
    if (c == 0)
        return;
    sim_heal(w->s);
    if (a != b)
        cut_off(w, a, a);
    for (int i = 1; i <= n; i++) {
        if (i == a || i == b || i == c)
            continue;
        if (n > 3 && e == 0)
            e = i;
        else
            cut_between(w, c, i);
    }
    x.n = &w->nodes[c];
    (void)sim_run(w->s, node_leads, &x, SOON_NS);
    qfault_random_crash(w, c);
    run_up_to(w, 50);
    sim_heal(w->s);
    if (e)
        cut_off(w, e, e);
    run_up_to(w, 3000);
    tally_add(TALLY_quorum_stale_ends, 1);
}

/* Resets a node's connections and slows their reopening, so that the caller can partition it first. Then no message sent meanwhile
 * arrives later. */
static void reset_connections(struct qworld *w, int a)
{
    struct sim_link slow = sim_link_plain(w->s);

    slow.net = (struct sim_range){30 * NS_PER_MS, 30 * NS_PER_MS};
    for (int i = 1; i <= w->cluster.n; i++)
        if (i != a) {
            sim_link(w->s, a, i, &slow);
            sim_link(w->s, i, a, &slow);
            sim_reset(w->s, a, i);
        }
    (void)sim_run(w->s, NULL, NULL, 40 * NS_PER_MS);
}

/* A follower's log has a stale tail, and the leader has more to send than fits into one message. So the leader's messages carry a commit
 * index far beyond the entries that both have in common. */
static void long_backlog(struct qworld *w)
{
    int a = healthy_leader(w), c;

    if (a == 0)
        return;
    if (sim_below(w->s, 4))
        reset_connections(w, a);
    cut_off(w, a, a);
    run_up_to(w, 300);
    c = qfault_await_leader(w);
    if (c == 0)
        return;
    w->cluster.big = true;
    run_up_to(w, 3000);
    w->cluster.big = false;
    sim_heal(w->s);
    run_up_to(w, 3000);
    tally_add(TALLY_quorum_long_backlogs, 1);
}

struct snapshot_wait {
    struct sim *s;
    int node;
};

static bool has_checkpoint(void *arg)
{
    const struct snapshot_wait *x = arg;

    return qdisk_checkpoint(x->s, x->node) >= 0 || !sim_up(x->s, x->node);
}

/* A leader that keeps its whole log gets no responses from a follower, which receives all entries but keeps almost none after a
 * snapshot. Some messages to the follower are lost. The leader then probes backwards to the very first entry, which the follower no
 * longer has. */
void qschedule_first(struct qworld *w)
{
    struct sim_link slow = sim_link_plain(w->s);
    struct snapshot_wait x = {.s = w->s};
    int a = 0;

    w->cluster.quiet = true;
    if (sim_run(w->s, all_follow, w, STABLE_NS))
        a = w->nodes[1].leader;
    x.node = 1 + a % w->cluster.n;
    if (a > 0) {
        w->nodes[x.node].settings.snapshot_bytes = 1000;
        w->nodes[x.node].settings.trailing_entries = 1;
        qfault_crash(w, x.node, SIM_PROCESS);
        qfault_start(w, x.node);
    }
    if (a == 0 || !sim_run(w->s, all_follow, w, STABLE_NS) || w->nodes[1].leader != a) {
        w->cluster.quiet = false;
        return;
    }
    slow.net.min += 50 * NS_PER_MS;
    slow.net.max += 150 * NS_PER_MS;
    sim_link(w->s, a, x.node, &slow);
    sim_partition(w->s, x.node, a, true);
    w->cluster.quiet = false;
    (void)sim_run(w->s, has_checkpoint, &x, 2 * SOON_NS);
    run_up_to(w, 300);
    sim_reset(w->s, a, x.node);
    sim_heal(w->s);
    run_up_to(w, 4000);
    tally_add(TALLY_quorum_first_entries_again, 1);
}

/* Returns true if no change of the voters is in progress. */
static bool voters_are_stable(void *arg)
{
    struct qworld *w = arg;
    const struct qvoters *v = quorum_history_voters(w->cluster.history);

    if (!qfault_all_follow(w) || !qvoters_all_vote(v))
        return false;
    for (int i = 1; i <= w->cluster.n; i++) {
        struct quorum_view view = quorum_view(w->nodes[i].quorum);

        if (w->nodes[i].changing > 0 || view.observes == qvoters_votes(v, i) ||
            view.n_voters != qvoters_voting(v))
            return false;
        for (int k = 0; k < view.n_voters; k++)
            if (!view.progress[k].votes || !qvoters_votes(v, view.voters[k]))
                return false;
    }
    return true;
}

/* Requests the removal of a second voter while one is lost. Only one of the remaining two would work, so the leader must refuse. First
 * waits until the leader has noticed the loss, which takes as long as the lost voter's last messages are in flight. */
static void request_unsafe_removal(struct qworld *w, int lost)
{
    const struct qvoters *v = quorum_history_voters(w->cluster.history);
    int i = 1;

    while (i == lost || !qvoters_votes(v, i))
        i++;
    (void)sim_run(w->s, NULL, NULL, SOON_NS + 3 * election_ns(w));
    voter_changes_add(&w->cluster, QCHANGE_REMOVE, i, &w->nodes[i].settings.directory_id);
    w->cluster.pending[w->cluster.n_pending - 1].led = true; /* this change may be refused */
}

/* A node loses its disk and comes back with an empty one. It then counts as a different voter. It is added after the old one was
 * removed, or the leader replaces the old one while kraft.version is 0. Only one disk at a time is lost, and only
 * without other changes: if two of three were lost, committed entries would be lost. */
static void lost_disk(struct qworld *w)
{
    const struct qvoters *v = quorum_history_voters(w->cluster.history);
    int i = 1 + (int)sim_below(w->s, (uint64_t)w->cluster.n);
    struct uuid old = w->nodes[i].settings.directory_id;
    bool votes, fixed;

    if (!voter_changes_done(&w->cluster) || w->nodes[i].settings.observes)
        return;
    w->cluster.still = true;
    if (healthy_leader(w) == 0 || !sim_run(w->s, voters_are_stable, w, STABLE_NS) ||
        !voter_changes_done(&w->cluster) || (qvoters_version(v) == 0 && !qvoters_knows(v, i)) ||
        (qvoters_votes(v, i) && qvoters_voting(v) < 3)) {
        w->cluster.still = false;
        return;
    }
    votes = qvoters_votes(v, i);
    fixed = qvoters_version(v) == 0;
    qfault_new_disk(w, i);
    if (votes && !fixed && qvoters_voting(v) == 3 && sim_below(w->s, 2))
        request_unsafe_removal(w, i);
    if (votes && !fixed)
        voter_changes_add(&w->cluster, QCHANGE_REMOVE, i, &old);
    if (!fixed)
        voter_changes_add(&w->cluster, QCHANGE_ADD, i, &w->nodes[i].settings.directory_id);
    w->cluster.still = false;
    qfault_start(w, i);
    run_up_to(w, 3000);
}

struct promotion {
    struct qworld *w;
    int leader, node;
};

/* True once the leader has written the node's promotion to voter, or no longer leads. */
static bool is_made_voter(void *arg)
{
    const struct promotion *x = arg;
    const struct qnode *n = &x->w->nodes[x->leader];
    struct quorum_view view;

    if (!n->io || !sim_up(x->w->s, x->leader) || !n->leads)
        return true;
    view = quorum_view(n->quorum);
    for (int i = 0; i < view.n_voters; i++)
        if (view.voters[i] == x->node && view.progress[i].votes)
            return true;
    return false;
}

/* The only voter promotes a second node, which fails before it learns of that. From then on, an election needs both. */
static void second_voter(struct qworld *w)
{
    const struct qvoters *v = quorum_history_voters(w->cluster.history);
    struct promotion x = {.w = w, .node = 1};

    w->cluster.still = true;
    x.leader = healthy_leader(w);
    while (x.node <= w->cluster.n && (w->nodes[x.node].settings.observes || qvoters_votes(v, x.node)))
        x.node++;
    if (x.leader > 0 && x.node <= w->cluster.n && voter_changes_done(&w->cluster) &&
        sim_run(w->s, voters_are_stable, w, STABLE_NS) && qvoters_voting(v) == 1 &&
        w->nodes[x.leader].leads) {
        voter_changes_add(&w->cluster, QCHANGE_ADD, x.node, &w->nodes[x.node].settings.directory_id);
        (void)sim_run(w->s, is_made_voter, &x, STABLE_NS);
        sim_partition(w->s, x.leader, x.node, true);
        tally_add(TALLY_quorum_second_voters, w->nodes[x.leader].leads && is_made_voter(&x));
        qfault_random_crash(w, x.node);
        (void)sim_run(w->s, NULL, NULL, 3 * election_ns(w)); /* the leader steps down meanwhile */
        qfault_heal(w);
    }
    w->cluster.still = false;
    run_up_to(w, 3000);
}

static bool sees_two_voters(void *arg)
{
    const struct qnode *n = arg;

    return !n->io || !sim_up(n->sim, n->node) || !n->quorum || quorum_view(n->quorum).n_voters == 2;
}

/* One of three voters is removed. The leader fails when the remaining follower has received the change but not yet written it. That
 * follower must not count the removed voter's vote. */
static void late_removal(struct qworld *w)
{
    const struct qvoters *v = quorum_history_voters(w->cluster.history);
    int a, f = 1, gone = 1;

    w->cluster.still = true;
    a = healthy_leader(w);
    if (a > 0 && sim_run(w->s, voters_are_stable, w, STABLE_NS) && voter_changes_done(&w->cluster) &&
        qvoters_voting(v) == 3 && w->nodes[a].leads) {
        while (f == a || !qvoters_votes(v, f))
            f++;
        while (gone == a || gone == f || !qvoters_votes(v, gone))
            gone++;
        sim_disk_stall(w->s, f, sim_now(w->s) + 6 * election_ns(w));
        voter_changes_add(&w->cluster, QCHANGE_REMOVE, gone, &w->nodes[gone].settings.directory_id);
        (void)sim_run(w->s, sees_two_voters, &w->nodes[f], 2 * election_ns(w));
        tally_add(TALLY_quorum_late_removals, sees_two_voters(&w->nodes[f]));
        sim_disk_stall(w->s, f, 0); /* the write in progress stays stalled */
        qfault_random_crash(w, a);
        (void)sim_run(w->s, NULL, NULL, 7 * election_ns(w));
    }
    w->cluster.still = false;
    qfault_heal(w);
}

/* Sequences that need five fixed voters. */
static void any_of_five(struct qworld *w)
{
    if (sim_below(w->s, 2)) {
        figure_8(w);
        return;
    }
    old_write(w);
    if (!w->fixed)
        two_successors(w);
}

void qschedule_any(struct qworld *w)
{
    const struct qvoters *v = quorum_history_voters(w->cluster.history);

    if (w->cluster.moves && qvoters_voting(v) == 1 && qvoters_version(v) > 0)
        second_voter(w);
    else if (!w->cluster.moves && w->cluster.n == 5 && sim_below(w->s, 4))
        any_of_five(w);
    else if (w->cluster.moves && qvoters_voting(v) == 3 && qvoters_version(v) > 0 && sim_below(w->s, 4) == 0)
        late_removal(w);
    else if ((w->cluster.moves || (w->fixed && w->cluster.n >= 3)) && sim_below(w->s, 2))
        lost_disk(w);
    else if (w->cluster.n >= 3 && sim_below(w->s, 4) == 0)
        long_backlog(w);
    else if (w->cluster.n >= 3)
        stale_end(w);
}
