/* The faults of the scenario `bucket`. Some last longer than an object stays that nothing needs. */
#include "tests/sim/tally.h"
#include "world.h"

static int below(const struct bucket_world *w, int64_t n)
{
    return bucket_world_below(w, n);
}

static uint32_t draw_ppm(const struct bucket_world *w, int max)
{
    return below(w, 2) ? 0 : (uint32_t)below(w, max);
}

void bucket_faults_draw(struct bucket_world *w)
{
    struct s3_faults *f = s3_server_faults(w->server);

    f->latency.max = below(w, below(w, 4) ? 5 : 40) * NS_PER_MS;
    f->stall.max = below(w, below(w, 4) ? 1000 : 3 * w->judge.grace_ms) * NS_PER_MS;
    f->slow_ppm = draw_ppm(w, 30000);
    f->error_ppm = draw_ppm(w, 100000);
    f->lost_ppm = draw_ppm(w, 50000);
    f->late_ppm = draw_ppm(w, 30000);
    f->damage_ppm = draw_ppm(w, 200000);
    f->list_damage_ppm = draw_ppm(w, 50000);
    f->request_damage_ppm = draw_ppm(w, 50000);
    f->page_max = below(w, 2) ? 0 : 20 + below(w, 100);
}

static bool is_running(const struct bucket_world *w, int node)
{
    return sim_up(w->s, node) && !sim_paused(w->s, node) && !w->nodes[node]->stopped;
}

static bool draws_power_cut(const struct bucket_world *w, int node)
{
    return (!w->weak_node || w->weak_node == node) && below(w, 2);
}

static void take_down(struct bucket_world *w, int node)
{
    w->held_down |= NODE_BIT(node);
    weir_node_crash(w->nodes[node], draws_power_cut(w, node) ? SIM_POWER : SIM_PROCESS);
}

/* Returns what it has done. *may_last: this fault does most harm if it is long. */
static const char *cause_fault(struct bucket_world *w, int node, bool *may_last)
{
    static const char *const lasting[] = {"its disk is full", "its directory hangs", "its disk hangs",
                                          "it is cut off from the brokers"};

    switch (is_running(w, node) ? below(w, 12) : 0) {
    case 0:
    case 1:
        take_down(w, node);
        return "it crashes";
    case 2:
        for (int other = 1; other <= w->n; other++)
            take_down(w, other);
        w->held_down = NODE_BIT(node);
        return "it crashes, with all others";
    case 3:
        sim_fail_at(w->s, node, 1 + below(w, 200),
                    draws_power_cut(w, node) ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
        return "it will crash in a file call";
    case 4:
        weir_node_stop(w->nodes[node]);
        return "it is stopped";
    case 5:
    case 6:
        *may_last = true;
        sim_pause(w->s, node, true);
        return "it is paused";
    case 7:
        *may_last = true;
        (void)fault_cut(w->s, node, w->n);
        return "it can't reach some nodes";
    case 8:
        fault_resets(w->s, node, w->n);
        fault_link_slow(w->s, node, w->n);
        return "its links are slow";
    case 9:
        *may_last = true;
        node = below(w, 2) ? node : S3_ALL_NODES;
        s3_server_outage(w->server, node, below(w, 2) ? S3_REFUSES : S3_SILENT);
        return node ? "it can't reach the bucket" : "nobody can reach the bucket";
    default:
        lasting_fault_end(w->s, &w->lasting);
        w->lasting = lasting_fault_begin(w->s, (enum lasting_kind)below(w, LASTING_KINDS), node, w->n);
        return lasting[w->lasting.kind];
    }
}

static void heal(struct bucket_world *w)
{
    history_tell(w->history, "", "FAULTS of nodes and links end");
    sim_heal(w->s);
    lasting_fault_end(w->s, &w->lasting);
    s3_server_outage(w->server, S3_ALL_NODES, S3_UP);
    for (int node = 1; node <= w->n; node++) {
        fault_over(w->s, node);
        s3_server_outage(w->server, node, S3_UP);
    }
    w->held_down = 0;
}

/* Half of the faults hit a node that has just written an object, and hasn't yet published a reference to it. */
struct ambush {
    const struct stored_objects *objects;
    int count;
};

static bool is_written(void *arg)
{
    const struct ambush *a = arg;

    return a->objects->n >= a->count;
}

static int choose_node(struct bucket_world *w)
{
    struct ambush a = {&w->judge.objects, w->judge.objects.n + 1 + below(w, 4)};
    const int writer =
        below(w, 2) && sim_run(w->s, is_written, &a, NS_PER_S) ? a.objects->v[a.count - 1]->writer : 0;

    return writer >= 1 && writer <= w->n ? writer : 1 + below(w, w->n);
}

void bucket_faults_run_round(struct bucket_world *w)
{
    do {
        const int node = choose_node(w);
        bool may_last = false;
        const char *fault = cause_fault(w, node, &may_last);
        const bool is_long = below(w, may_last ? 2 : 8) == 0;
        const int ms = below(w, is_long ? 4 * w->judge.grace_ms : 2500);

        history_tell(w->history, "", "FAULT on node %d: %s", node, fault);
        tally_add(TALLY_bucket_pauses_beyond_the_grace_period,
                  sim_paused(w->s, node) && ms > w->judge.grace_ms);
        bucket_world_run(w, ms);
    } while (below(w, 4) == 0);
    if (w->damages && below(w, 2))
        bad_disks_damage(w->disks);
    heal(w);
    bucket_world_run(w, below(w, 2500));
    if (w->damages && below(w, 3) == 0)
        bad_disks_damage_during_a_change(w->disks, NS_PER_S);
}

/* The leader of RISKY goes on without its follower, and then they swap. */
void bucket_faults_force_unclean_election(struct bucket_world *w)
{
    const struct known_log *log = w->history->current[RISKY][0];
    const struct viewed_partition *p = w->judge.view->partitions;
    const int leader = log->leader;

    while (!uuid_eq(p->topic_id, log->id))
        p++;
    if (leader <= 0)
        return;
    const int follower = __builtin_ctz(p->state.replicas & ~NODE_BIT(leader));

    history_tell(w->history, "", "FAULT on node %d: it crashes", follower);
    take_down(w, follower);
    bucket_world_run(w, 1500 + below(w, 3000));
    history_tell(w->history, "", "FAULT on node %d: it crashes, as the last of an ISR", leader);
    w->held_down = 0;
    take_down(w, leader);
    if (below(w, 2)) /* so that the new history is the longer one at the next point */
        s3_server_outage(w->server, S3_ALL_NODES, S3_REFUSES);
    for (int i = 0; i < 50 && log->leader != follower; i++)
        bucket_world_run(w, 200);
    tally_add(TALLY_bucket_unclean_elections, log->leader == follower);
    bucket_world_run(w, below(w, 6000));
    heal(w);
}

/* Tombstones come and go while nothing can be uploaded. */
void bucket_faults_let_cleaner_overtake(struct bucket_world *w)
{
    history_tell(w->history, "", "FAULT: nobody can reach the bucket");
    s3_server_outage(w->server, S3_ALL_NODES, S3_REFUSES);
    bucket_world_run(w, 4000 + below(w, 6000));
    heal(w);
}

void bucket_faults_end(struct bucket_world *w)
{
    const int64_t late_ns = s3_server_calm(w->server);

    sim_calm(w->s);
    heal(w);
    history_tell(w->history, "", "FAULTS of the bucket end");
    bucket_world_run(w, (int)(MAX(late_ns - sim_now(w->s), 0) / NS_PER_MS) + 1);
}
