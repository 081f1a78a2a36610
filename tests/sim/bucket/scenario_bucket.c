/* A cluster tiers its records, or writes restore points, or both, while its nodes, its disks and its bucket fail. Then it must become
 * whole and tidy, and a random point is restored. history.h, judge.h, status.c and restores.c have the other demands. */
#include "tests/sim/tally.h"
#include "world.h"

enum { USES_BOTH, ONLY_TIERS, ONLY_BACKS_UP, USES }; /* the remainder of the seed */

/* ---- what the scenario waits for ---- */

static const char *find_unbegun(struct bucket_world *w)
{
    return w->clients.have_begun ? NULL : "the topics can't be created";
}

static const char *find_flaw(struct bucket_world *w)
{
    return w->absent_node ? NULL : bad_disks_find_flaw(w->disks);
}

static const char *find_unswept_harm(struct bucket_world *w)
{
    if (w->judge.swept_ns < bucket_judge_last_fault(&w->judge))
        return "no sweep has ended";
    return w->status.asked_ns < w->judge.swept_ns ? "status wasn't asked" : NULL;
}

/* The cluster must mend all by itself, except that the operator puts back the only copy of tiered records or of their catalog, from the bucket's versions. */
static const char *find_doubt(struct bucket_world *w)
{
    for (const struct stored_object *o; (o = bucket_judge_find_gone_records(&w->judge));) {
        history_tell(w->history, "", "OPERATOR puts %s back", o->key);
        s3_server_put(w->server, o->key, o->content);
        tally_add(TALLY_bucket_objects_put_back, 1);
    }
    if (bucket_world_find_abandoned(w))
        return NULL;
    if (w->status.warning && w->retention_ms == LONG_RETENTION_MS)
        bucket_delete_unreadable_point(w, w->status.warning);
    if (w->status.warning)
        return w->status.warning;
    return w->backs_up && w->status.vouched_began_ns < w->calm_ns ? "status shows no new point" : NULL;
}

static void await_trust(struct bucket_world *w)
{
    w->calm_ns = sim_now(w->s);
    bucket_world_await(w, find_doubt);
}

/* As in Kafka, the oldest segment goes if the others have local.retention.bytes. */
static bool has_surplus_segment(struct bucket_world *w, const struct viewed_partition *p, int node,
                                struct arena *a)
{
    const struct replica_files r = replica_files_read(w->s, a, node, &p->name);
    const struct replica_files leader = replica_files_read(w->s, a, p->state.leader, &p->name);
    size_t bytes = 0;

    for (int i = 1; i < r.segments.n; i++)
        bytes += r.segments.v[i].bytes.len;
    return bytes > (size_t)w->clients.local_bytes && leader.segments.n > 0 &&
           r.segments.v[1].base <= leader.segments.v[leader.segments.n - 1].base;
}

static const char *find_long_log(struct bucket_world *w)
{
    const struct cluster_watch *view = w->judge.view;
    const char *found = NULL;
    struct arena a;

    arena_init(&a, w->history->arena.heap, SIZE_MAX);
    for (const struct viewed_partition *p = view->partitions; p < view->partitions + view->n_partitions;
         p++) {
        const struct known_log *log = history_find_log(w->history, p->topic_id, p->name.index);

        for (int node = 1; node <= w->n && log && !log->is_compacted && log->topic != SWITCHED &&
                           !log->has_other_settings && !log->is_abandoned && !found;
             node++)
            if (p->state.replicas & NODE_BIT(node) && node != w->absent_node &&
                (p->state.leader <= 0 || has_surplus_segment(w, p, node, &a)))
                found = arena_printf(&w->history->arena, "%s on node %d exceeds its local retention",
                                     log->name, node);
    }
    arena_drop(&a);
    return found;
}

static void read_everything(struct bucket_client *c)
{
    struct bucket_history *h = c->history;
    struct cut cut = history_begin_cut(h, "the cluster", sim_now(h->s));

    for (int i = 0; i < h->logs.n; i++) {
        struct known_log *log = h->logs.v[i];

        if (log->deleted_ns != NEVER || log->is_abandoned)
            continue;
        client_read_whole(c, log, &cut, false);
        DEMAND(h, log->name, cut.logs[i].start >= log->deleted_below,
               "deleted records are back, from %" PRId64 " on", cut.logs[i].start);
        DEMAND(h, log->name, cut.logs[i].end >= max(log->tier_end, log->offsets.n),
               "the log ends at %" PRId64 ", before what was tiered or read", cut.logs[i].end);
    }
    cut.has_group = c->all->topics & TOPIC_BIT(COPIED);
    if (cut.has_group)
        offsets_read(&c->caller, COPIER_GROUP, cut.group_offsets);
    history_check_cut(h, &cut);
}

static void await_healing(struct bucket_world *w)
{
    w->clients.must_end = true;
    bucket_faults_end(w);
    if (w->absent_node)
        bucket_client_start(&w->clients, "operator", client_do_without_machine, w);
    if (w->judge.harmed_ns) {
        bucket_world_await(w, find_unswept_harm);
        await_trust(w);
        tally_add(TALLY_bucket_recoveries_from_harm, 1);
    }
    bucket_world_await_clients(w);
    bucket_world_await(w, find_flaw);
    if (w->judge.view
            ->unread) { /* a node with bad disks must also be whole when it has read its files again */
        weir_node_crash(w->nodes[__builtin_ctz(w->judge.view->unread)], SIM_PROCESS);
        bucket_world_await(w, find_flaw);
    }
    w->history->is_settled = true;
    bucket_world_await_sweep(w);
    w->status.calm_ns = sim_now(w->s) + 2 * w->interval_ms * NS_PER_MS;
    if (w->clients.tiers)
        bucket_world_await(w, find_long_log);
    bucket_client_start(&w->clients, "auditor", read_everything, NULL);
    bucket_world_await_clients(w);
    tally_add(TALLY_bucket_points_without_a_leader, w->backs_up && bucket_world_find_abandoned(w));
    if (w->hardships & TOPICS_CHANGE && !w->absent_node && bucket_world_below(w, 2)) {
        bucket_client_start(&w->clients, "administrator", client_bar_writers, NULL);
        bucket_world_await_clients(w);
        w->status.n_moments = 0;
        w->calm_ns = sim_now(w->s);
    }
    bucket_world_await(w, find_doubt);
    w->status.must_end = true;
}

/* ---- what a seed draws ---- */

static bool one_in(const struct bucket_world *w, int n)
{
    return bucket_world_below(w, n) == 0;
}

static void draw_plan(struct bucket_world *w)
{
    struct bucket_clients *c = &w->clients;

    c->tiers = sim_seed(w->s) % USES != ONLY_BACKS_UP;
    w->backs_up = sim_seed(w->s) % USES != ONLY_TIERS;
    while (!c->topics) {
        if (one_in(w, 2))
            c->topics |= TOPIC_BIT(MADE) | (w->backs_up && !one_in(w, 3) ? TOPIC_BIT(COPIED) : 0);
        c->topics |= w->backs_up && one_in(w, 2) ? TOPIC_BIT(KEYED) : 0;
        c->topics |= one_in(w, 3) ? TOPIC_BIT(TRIMMED) : 0;
        c->topics |= c->tiers && one_in(w, 4) ? TOPIC_BIT(SWITCHED) : 0;
        c->topics |= one_in(w, 4) ? TOPIC_BIT(RECREATED) : 0;
    }
    w->damages = one_in(w, 2);
    c->topics |= !w->damages && one_in(w, 4) ? TOPIC_BIT(RISKY) : 0;
    c->moves_replicas = one_in(w, 4);
    c->pause_ms = 300 + bucket_world_below(w, 500);
    c->local_bytes = one_in(w, 2) ? 1 : 1 + bucket_world_below(w, 1000);
    c->large_batches = one_in(w, 50) ? 5 : 0;
    c->expired_until_ns = one_in(w, 2) ? bucket_world_below(w, 10) * NS_PER_S : 0;
    w->n = VIEW_VOTERS + c->moves_replicas;
    w->retention_ms = one_in(w, 6) ? LONG_RETENTION_MS : 1 + bucket_world_below(w, 6000);
    w->history->compacts_copies = one_in(w, 2);
    w->history->retention_bytes = one_in(w, 2) ? -1 : 1000 + bucket_world_below(w, 3000);
}

static void draw_hardships(struct bucket_world *w)
{
    struct bucket_clients *c = &w->clients;

    for (int i = 0; i < HARDSHIPS; i++)
        w->hardships |= (unsigned)one_in(w, 1 << i == LOSES_OBJECTS ? 2 : 4) << i;
    c->draws_settings = w->hardships & TOPICS_CHANGE;
    if (!(w->hardships & MACHINE_LEAVES))
        return;
    /* A machine that is gone counts as the one with bad disks. */
    w->damages = false;
    c->topics = (c->topics & ~TOPIC_BIT(RISKY)) | (one_in(w, 4) ? 0 : TOPIC_BIT(LONE));
    w->retention_ms = min(w->retention_ms, 6000);
}

static void run_faults(struct bucket_world *w)
{
    bucket_faults_draw(w);
    bucket_world_run(w, bucket_world_below(w, 4000));
    if (w->hardships & MACHINE_LEAVES)
        bucket_faults_take_machine_away(w);
    for (int rounds = 2 + bucket_world_below(w, 3); rounds > 0; rounds--) {
        if (w->hardships & LOSES_OBJECTS && !one_in(w, 3))
            bucket_faults_harm_objects(w);
        if (w->clients.topics & TOPIC_BIT(RISKY) && rounds == 2)
            bucket_faults_force_unclean_election(w);
        else if (w->clients.topics & TOPIC_BIT(KEYED) && one_in(w, 8))
            bucket_faults_let_cleaner_overtake(w);
        else if (w->hardships & BROKERS_CHANGE && one_in(w, 4))
            bucket_faults_restart_without_bucket(w);
        else
            bucket_faults_run_round(w);
    }
}

void scenario_bucket(struct sim *s)
{
    struct bucket_history history = {.s = s};
    struct bucket_world w = {.s = s, .history = &history, .server = s3_server_new(s)};

    arena_init(&history.arena, heap_new(true), SIZE_MAX);
    sim_disk_errors(s, 0);
    if (!one_in(&w, 4))
        sim_calm(s);
    draw_plan(&w);
    if (one_in(&w, 2))
        draw_hardships(&w);
    bucket_world_begin(&w);
    bucket_client_start(&w.clients, "administrator", client_administer, NULL);
    bucket_world_await(&w, find_unbegun);
    bucket_world_await(&w, find_flaw);
    bucket_client_start(&w.clients, "monitor", client_watch_status, &w);
    w.status = (struct bucket_status){.calm_ns = NEVER, .doubted_ns = sim_now(s)};
    run_faults(&w);
    await_healing(&w);
    for (int i = 0; i < w.judge.points.n; i++)
        bucket_judge_check_point(&w.judge, &w.judge.points.v[i]);
    if (w.backs_up && w.retention_ms == LONG_RETENTION_MS)
        bucket_restore_topic(&w);
    bucket_world_end(&w);
    if (w.status.n_moments > 0)
        bucket_restore_vouched_point(&w);
    if (w.backs_up && w.retention_ms != LONG_RETENTION_MS)
        bucket_restore_cluster(&w);
    tally_add(TALLY_bucket_virtual_seconds, (uint64_t)(sim_now(s) / NS_PER_S));
    s3_server_drop(w.server);
    heap_drop(history.arena.heap);
}
