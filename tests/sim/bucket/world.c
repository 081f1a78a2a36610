/* Draws the settings of a cluster, starts it, and keeps it running. */
#include "world.h"

enum {
    STEP_MS = 100,
    PATIENCE_S = 90,
    WARNING_LASTS_S = 120 /* after the last failure to read tiered records */,
    SETS_MAX = 48
};

int bucket_world_below(const struct bucket_world *w, int64_t n)
{
    return (int)sim_below(w->s, (uint64_t)n);
}

/* ---- nodes ---- */

static void set_clock(void *arg, int node)
{
    struct bucket_world *w = arg;

    if (!w->judge.has_wrong_clocks)
        sim_wall_jump(w->s, node, sim_wall_ms(w->s, CLIENTS_NODE) - sim_wall_ms(w->s, node));
    bucket_judge_note_clock(&w->judge, node);
}

static int draw_numbers(struct bucket_world *w, const char **sets)
{
    const int replicas = min(w->n, 3), min_isr = min(w->n, 2);
    const struct {
        const char *name;
        int64_t min, max;
    } numbers[] = {
        {"bucket.grace.ms", w->judge.grace_ms, w->judge.grace_ms},
        {"bucket.timeout.ms", 300, 1500},
        {"bucket.cache.bytes", 0, bucket_world_below(w, 2) ? 20000 : 4 << 20},
        {"backup.interval.ms", w->interval_ms, w->interval_ms},
        {"backup.retention.ms", w->retention_ms, w->retention_ms},
        {"remote.log.manager.task.interval.ms", 200, 1000},
        {"num.serving.threads", 1, 2},
        {"min.insync.replicas", min_isr, min_isr},
        {"transaction.state.log.min.isr", min_isr, min_isr},
        {"transaction.state.log.replication.factor", replicas, replicas},
        {"transaction.state.log.num.partitions", 1, 1},
        {"offsets.topic.replication.factor", replicas, replicas},
        {"offsets.topic.num.partitions", 1, 1},
        {"offsets.commit.timeout.ms", CLIENT_TIMEOUT_MS, CLIENT_TIMEOUT_MS},
        {"replica.lag.time.max.ms", 1000, 3000},
        {"replica.fetch.backoff.ms", 100, 500},
        {"leader.imbalance.check.interval.seconds", 2, 20},
        {"log.flush.offset.checkpoint.interval.ms", 1000, 4000},
        {"log.roll.ms", 700, 3000},
        {"log.index.interval.bytes", 0, 1000},
        {"log.segment.delete.delay.ms", 0, 1000},
        {"log.retention.check.interval.ms", 300, 1500},
        {"log.cleaner.backoff.ms", 300, 1500},
        {"log.cleaner.delete.retention.ms", 500, 2000},
        {"log.cleaner.purge.max.wait.ms", 0, bucket_world_below(w, 2) ? 500 : 1000000},
        {"log.cleaner.dedupe.buffer.size", 1 << 20, 1 << 20},
        {"log.scrub.interval.ms", 3000, w->damages ? 8000 : 100000},
        {"deleted.topic.retention.ms", 0, 5000}, /* a deleted topic keeps its tiered objects for so long */
    };
    enum { NUMBERS = sizeof(numbers) / sizeof(numbers[0]) };

    for (int i = 0; i < NUMBERS; i++)
        sets[i] = arena_printf(&w->history->arena, "%s=%" PRId64, numbers[i].name,
                               numbers[i].min + bucket_world_below(w, numbers[i].max - numbers[i].min + 1));
    return NUMBERS;
}

static void make_nodes(struct bucket_world *w)
{
    const char *sets[SETS_MAX] = {S3_SERVER_SETTINGS, "log.cleaner.min.cleanable.ratio=0.01",
                                  w->weak_node ? "log.durable=false" : "log.durable=true"};
    int n = 0;

    while (sets[n])
        n++;
    if (w->n > 1)
        sets[n++] = "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093";
    if (w->clients.topics & TOPIC_BIT(RISKY))
        sets[n++] = "leader.election.timeout.ms=2000";
    n += draw_numbers(w, sets + n);
    for (int i = 0; i < n; i++)
        sim_note(w->s, "SETTING %s", sets[i]);
    for (int id = 1; id <= w->n; id++) {
        struct weir_node *node = w->nodes[id] =
            weir_node_new_as(w->s, id, id <= VIEW_VOTERS ? WEIR_NODE_BOTH : WEIR_NODE_BROKER, 1, sets, n);

        node->begins = set_clock;
        node->begins_arg = w;
        if (w->has_new_id)
            node->cluster_id = "restored-cluster";
        if (w->is_restored) {
            node->disks += 100; /* as with random ids, no disk has the id of one that the first cluster had */
            weir_node_new_disk(node);
        }
    }
}

static void watch_disks(struct bucket_world *w)
{
    w->clients.disks = w->disks = bad_disks_new(w->s, w->nodes, w->n, w->weak_node);
    w->judge.view = bad_disks_view(w->disks);
    for (int topic = 0; topic < ALL_TOPICS; topic++) {
        const bool is_compacted = topic == KEYED || (topic == COPIED && w->history->compacts_copies);

        if (w->clients.topics & TOPIC_BIT(topic))
            cluster_watch_add_topic(w->judge.view, history_topic_name(topic), history_partitions(topic),
                                    is_compacted       ? TOPIC_COMPACTED
                                    : topic == TRIMMED ? TOPIC_PRUNED
                                                       : TOPIC_TRIMMED);
    }
    cluster_watch_add_topic(w->judge.view, "__consumer_offsets", 1, TOPIC_COMPACTED);
    cluster_watch_add_topic(w->judge.view, "__transaction_state", 1, TOPIC_COMPACTED);
}

void bucket_world_begin(struct bucket_world *w)
{
    w->judge = (struct bucket_judge){.history = w->history,
                                     .server = w->server,
                                     .nodes = w->nodes,
                                     .n = w->n,
                                     .grace_ms = 2000 + bucket_world_below(w, 2000),
                                     .retention_ms = w->retention_ms};
    w->interval_ms = w->backs_up ? 500 + bucket_world_below(w, 1501) : 0;
    w->weak_node =
        !(w->hardships & MACHINE_LEAVES) && bucket_world_below(w, 3) ? 1 + bucket_world_below(w, w->n) : 0;
    w->judge.has_wrong_clocks = bucket_world_below(w, 5) == 0;
    w->clients.history = w->history;
    w->clients.nodes = w->n;
    history_tell(w->history, "",
                 "%d nodes begin: tiering %d, backup %d, wrong clocks %d, grace %" PRId64
                 " ms, points stay %" PRId64 " ms, hardships %#x",
                 w->n, w->clients.tiers, w->backs_up, w->judge.has_wrong_clocks, w->judge.grace_ms,
                 w->retention_ms, w->hardships);
    bucket_clients_boot(&w->clients);
    make_nodes(w);
    if (!w->is_restored)
        watch_disks(w);
    bucket_judge_begin(&w->judge);
}

void bucket_world_end(struct bucket_world *w)
{
    bucket_clients_drop(&w->clients);
    if (w->disks)
        bad_disks_drop(w->disks);
    for (int id = 1; id <= w->n; id++)
        weir_node_crash(w->nodes[id], SIM_PROCESS);
    (void)sim_run(w->s, NULL, NULL, NS_PER_S); /* their last requests arrive */
    bucket_judge_end(&w->judge);
    for (int id = 1; id <= w->n; id++)
        weir_node_drop(w->nodes[id]);
}

/* ---- running ---- */

void bucket_world_run(struct bucket_world *w, int ms)
{
    do {
        for (int id = 1; id <= w->n; id++) {
            struct weir_node *node = w->nodes[id];

            if (node->io && !sim_up(w->s, id)) /* sim_fail_at() has ended it */
                weir_node_crash(node, sim_crashed(w->s, id));
            if (!sim_paused(w->s, id) && weir_node_over(node) && !(w->held_down & NODE_BIT(id)) &&
                id != w->absent_node) {
                if (w->hardships & BROKERS_CHANGE)
                    bucket_settings_draw_defaults(w, id);
                history_tell(w->history, "", "node %d starts", id);
                weir_node_start(node);
            }
        }
        (void)sim_run(w->s, NULL, NULL, min(ms, STEP_MS) * NS_PER_MS);
        ms -= STEP_MS;
    } while (ms > 0);
}

void bucket_world_await(struct bucket_world *w, const char *(*find)(struct bucket_world *w))
{
    const int64_t began_ns = sim_now(w->s);
    const char *found, *about = "points";

    while ((found = find(w)) &&
           sim_now(w->s) - began_ns <
               (PATIENCE_S + (found == w->status.warning ? WARNING_LASTS_S : 0)) * NS_PER_S)
        bucket_world_run(w, 2 * STEP_MS);
    for (int i = 0; found && i < w->history->logs.n; i++)
        about = strstr(found, w->history->logs.v[i]->name) ? w->history->logs.v[i]->name : about;
    DEMAND(w->history, about, !found, "after %d s without faults, %s",
           (int)((sim_now(w->s) - began_ns) / NS_PER_S), found);
}

static const char *find_running_client(struct bucket_world *w)
{
    const struct bucket_client *c = bucket_clients_find_running(&w->clients);

    return c ? arena_printf(&w->history->arena, "the client `%s` still tries %s; its last error is %d",
                            c->name, c->caller.ask.api ? c->caller.ask.api->name : "nothing", c->last_error)
             : NULL;
}

void bucket_world_await_clients(struct bucket_world *w)
{
    bucket_world_await(w, find_running_client);
}

const struct known_log *bucket_world_find_abandoned(const struct bucket_world *w)
{
    const struct known_log *lone = w->history->current[LONE][0];

    return !w->is_restored && lone && lone->is_abandoned && lone->deleted_ns == NEVER ? lone : NULL;
}

/* While a partition has no leader, nearly complete points go on and name it, and no other one. */
static const char *find_flaw_of_new_point(const struct bucket_world *w, const struct judged_point *p)
{
    const struct known_log *abandoned = bucket_world_find_abandoned(w);

    if (!p || p->began_ns < w->calm_ns)
        return "there is no new restore point";
    if (p->root.needs_request)
        return "no restore would take the new points unasked";
    if (p->root.is_partial != (abandoned && abandoned->left_out_until_ns != NEVER))
        return p->root.is_partial ? "the points are still partial"
                                  : "a point is complete without the leader of lone-0";
    for (const struct stored_partition *in = p->root.partitions.v;
         in < p->root.partitions.v + p->root.partitions.n; in++)
        if (p->root.is_partial && in->is_stale != uuid_eq(in->topic, abandoned->id))
            return "the points name other stale partitions than that without a leader";
    return NULL;
}

/* Nothing is removed while the last complete point can't be read, and only a leader could mend that. */
static bool may_keep_garbage(const struct bucket_world *w)
{
    const struct bucket_judge *j = &w->judge;
    const struct judged_point *complete = NULL;

    if (!bucket_world_find_abandoned(w) || j->points.n == 0)
        return false;
    for (const struct judged_point *p = j->points.v; p < j->points.v + j->points.n; p++)
        complete = p->root.is_partial ? complete : p;
    return complete && !complete->is_root;
}

const char *bucket_world_find_unswept(struct bucket_world *w)
{
    const struct bucket_judge *j = &w->judge;
    const char *key = bucket_judge_find_garbage(j, w->calm_ns);
    const char *flaw = find_flaw_of_new_point(w, j->points.n > 0 ? &j->points.v[j->points.n - 1] : NULL);

    if (w->status.warning && w->retention_ms == LONG_RETENTION_MS)
        bucket_delete_unreadable_point(w, w->status.warning);
    if (w->backs_up && flaw)
        return flaw;
    if (s3_server_find(w->server, arena_printf(&w->history->arena, "%s/sweep/hold", w->nodes[1]->cluster_id)))
        return "the sweeper waits for an operator";
    return key && !may_keep_garbage(w) ? arena_printf(&w->history->arena, "%s is left over", key) : NULL;
}

void bucket_world_await_sweep(struct bucket_world *w)
{
    w->calm_ns = sim_now(w->s);
    bucket_world_await(w, bucket_world_find_unswept);
}
