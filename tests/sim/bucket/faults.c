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
    f->delay_ppm = w->hardships & DELAYS_OBJECTS ? (uint32_t)below(w, 30000) : 0;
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
    s3_server_limit(w->server, -1);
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
    if (w->hardships & FILLS_UP && below(w, 2)) {
        history_tell(w->history, "", "FAULT: the bucket fills up");
        s3_server_limit(w->server, s3_server_bytes(w->server) + below(w, 6000) - 2000);
        bucket_world_run(w, below(w, 2 * w->judge.grace_ms));
        tally_add(TALLY_bucket_times_full, 1);
    }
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

/* ---- a bad day ---- */

static const char *key_of(struct bucket_world *w, const char *name)
{
    return arena_printf(&w->history->arena, WEIR_NODE_CLUSTER_ID "/%s", name);
}

/* Mostly one that a root needs. NULL: there is none of that kind. */
static const char *draw_object(struct bucket_world *w, int kind)
{
    const struct stored_objects *all = &w->judge.objects;
    const int odds_of_newer = 2 + below(w, 8);
    const char *key = NULL;

    for (int i = all->n; i-- > 0 && (!key || below(w, odds_of_newer));)
        if (all->v[i]->kind == kind && all->v[i]->removed_ns == NEVER &&
            (all->v[i]->needs || kind > STORED_SNAPSHOT || below(w, 4) == 0))
            key = all->v[i]->key;
    return key;
}

/* Nobody has read that object yet, and no root leads to it. */
static const char *await_object(struct bucket_world *w)
{
    struct ambush a = {&w->judge.objects, w->judge.objects.n + 1 + below(w, 4)};

    return sim_run(w->s, is_written, &a, 2 * NS_PER_S) ? a.objects->v[a.count - 1]->key : NULL;
}

static const char *draw_victim(struct bucket_world *w)
{
    switch (below(w, 8)) {
    case 0:
        return key_of(w, below(w, 2) ? "sweep/state" : "sweep/damage");
    case 1:
    case 2:
    case 3:
        return await_object(w);
    case 4:
        return draw_object(w, STORED_PACK);
    default:
        return draw_object(w, STORED_PACK + below(w, STORED_RECEIPT));
    }
}

static void harm_one_object(struct bucket_world *w)
{
    const char *key = draw_victim(w);
    const bool hides = w->hardships & DELAYS_OBJECTS && below(w, 2), archives = below(w, 3) == 0;
    const int64_t until_ns = sim_now(w->s) + (hides ? below(w, 2 * w->judge.grace_ms) * NS_PER_MS : 0);

    if (!key)
        return;
    history_tell(w->history, "", "FAULT: the bucket %s %s",
                 hides      ? "hides"
                 : archives ? "archives"
                            : "loses",
                 key);
    if (hides)
        s3_server_hide(w->server, key, until_ns);
    else if (archives)
        s3_server_archive(w->server, key, true);
    else
        s3_server_remove(w->server, key);
    w->hidden_until_ns = max(w->hidden_until_ns, until_ns);
    bucket_judge_note_harm(&w->judge, until_ns);
}

static void apply_lifecycle_rule(struct bucket_world *w)
{
    const char *prefix = key_of(w, below(w, 2) ? "" : "packs/");
    const int age_ms = below(w, 1 + sim_now(w->s) / NS_PER_MS / 2);
    const enum s3_rule rule = below(w, 2) ? S3_EXPIRE : S3_ARCHIVE;

    history_tell(w->history, "", "FAULT: a rule %s all in %s after %d ms",
                 rule == S3_EXPIRE ? "expires" : "archives", prefix, age_ms);
    tally_add(TALLY_bucket_lifecycle_rules,
              s3_server_apply_rule(w->server, rule, prefix, sim_now(w->s) - age_ms * NS_PER_MS) > 0);
    bucket_judge_note_harm(&w->judge, sim_now(w->s));
}

void bucket_faults_harm_objects(struct bucket_world *w)
{
    if (below(w, 6) == 0)
        apply_lifecycle_rule(w);
    else
        do
            harm_one_object(w);
        while (below(w, 2));
    bucket_world_run(w, below(w, 2) ? 0 : below(w, w->judge.grace_ms));
}

/* The first broker writes the points. Half of these faults last until status must have noticed that it doesn't. */
void bucket_faults_restart_without_bucket(struct bucket_world *w)
{
    const int node = below(w, 2) ? 1 : 1 + below(w, w->n);

    take_down(w, node);
    bucket_settings_forget_bucket(w, node);
    heal(w);
    bucket_world_run(w, below(w, 2) ? below(w, 5000) : 6 * (int)w->interval_ms + 8000);
    take_down(w, node);
    bucket_settings_recall_bucket(w, node);
    heal(w);
}

void bucket_faults_take_machine_away(struct bucket_world *w)
{
    struct known_log *lone = w->history->current[LONE][0];

    w->absent_node = lone && lone->leader > 0 && below(w, 4) ? lone->leader : 1 + below(w, w->n);
    w->judge.view->absent = NODE_BIT(w->absent_node);
    if (lone)
        lone->is_abandoned = lone->leader == w->absent_node;
    history_tell(w->history, "", "FAULT on node %d: it crashes, and stays away", w->absent_node);
    weir_node_crash(w->nodes[w->absent_node], SIM_PROCESS);
    tally_add(TALLY_bucket_machines_that_stay_away, 1);
}

/* ---- the end ---- */

void bucket_faults_end(struct bucket_world *w)
{
    const int64_t late_ns = max(s3_server_calm(w->server), w->hidden_until_ns);

    sim_calm(w->s);
    heal(w);
    history_tell(w->history, "", "FAULTS of the bucket end");
    bucket_world_run(w, (int)(max(late_ns - sim_now(w->s), 0) / NS_PER_MS) + 1);
}
