/* Topics are deleted, created again, undeleted and exchanged under faults, while clients go on. ledger.h has
 * the demands on what comes back, and operator.c those on refusals. In the end all replicas must be equal, and
 * the deleted topics must leave nothing behind. */
#include "log/dir/stray.h"
#include "tests/sim/bucket/s3_server.h"
#include "tests/sim/damage/stored_files.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include "world.h"
#include <stdio.h>

enum { ROUNDS = 3, SETS_MAX = 40 };

/* ---- the cluster ---- */

/* Deleted topics expire by the controller's clock, and the simulator's clocks differ by minutes. */
static void set_clock(void *arg, int node)
{
    struct undelete_world *w = arg;

    sim_wall_jump(w->s, node, sim_wall_ms(w->s, UNDELETE_CLIENTS_NODE) - sim_wall_ms(w->s, node));
}

static int draw_settings(struct undelete_world *w, const char **sets)
{
    static const char *const bucket[] = {S3_SERVER_SETTINGS, "backup.interval.ms=0", "bucket.grace.ms=3000",
                                         "bucket.timeout.ms=1000", "remote.log.manager.task.interval.ms=400"};
    const struct {
        const char *name;
        int min, max;
    } numbers[] = {
        {"num.serving.threads", 1, 3},
        {"num.partitions", 1, PARTITIONS_MAX},
        {"default.replication.factor", 3, 3},
        {"min.insync.replicas", 2, 2},
        {"transaction.state.log.min.isr", 2, 2},
        {"transaction.state.log.replication.factor", 3, 3},
        {"transaction.state.log.num.partitions", 1, 1},
        {"offsets.topic.replication.factor", 3, 3},
        {"offsets.topic.num.partitions", 1, 2},
        {"offsets.commit.timeout.ms", 2000, 2000},
        {"group.initial.rebalance.delay.ms", 0, 0},
        {"replica.lag.time.max.ms", 1000, 3000},
        {"replica.fetch.backoff.ms", 100, 500},
        {"leader.election.timeout.ms", 2000, 5000},
        {"log.flush.offset.checkpoint.interval.ms", 1000, 4000},
        {"log.segment.delete.delay.ms", 0, 1000},
        {"log.retention.check.interval.ms", 500, 2000},
        {"log.cleaner.backoff.ms", 500, 2000},
        {"log.cleaner.dedupe.buffer.size", 1 << 20, 1 << 20},
        {"log.scrub.interval.ms", w->has_bad_disk ? 4000 : 100000, w->has_bad_disk ? 8000 : 100000},
    };
    int n = 0;

    sets[n++] = "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093";
    sets[n++] = "log.cleaner.min.cleanable.ratio=0.01";
    sets[n++] = w->is_durable ? "log.durable=true" : "log.durable=false";
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        sets[n++] = arena_printf(&w->ledger.arena, "%s=%d", numbers[i].name,
                                 numbers[i].min + undelete_below(w, numbers[i].max - numbers[i].min + 1));
    for (size_t i = 0; w->tiers && i < sizeof(bucket) / sizeof(bucket[0]); i++)
        sets[n++] = bucket[i];
    return n;
}

static void begin_world(struct undelete_world *w)
{
    const char *sets[SETS_MAX];

    w->n = 3 + undelete_below(w, 2);
    w->n_dirs = 1 + undelete_below(w, 2);
    w->is_durable = undelete_below(w, 3) == 0;
    w->weak_node = 1 + undelete_below(w, w->n);
    w->is_harsh = undelete_below(w, 3) == 0;
    w->has_bad_disk = undelete_below(w, w->is_harsh ? 2 : 5) == 0;
    w->has_little_space = undelete_below(w, 3) == 0;
    w->tiers = undelete_below(w, 6) == 0;
    w->creates_automatically = undelete_below(w, 3) == 0;
    w->moves = undelete_below(w, 2);
    w->has_noise = undelete_below(w, 3) == 0;
    sim_disk_errors(w->s, 0);
    if (!w->has_noise)
        sim_calm(w->s);
    sim_note(w->s, "SETTING %d nodes with %d directories, weak node %d, bad disk %d, noise %d", w->n,
             w->n_dirs, w->weak_node, w->has_bad_disk, w->has_noise);
    undelete_ledger_init(&w->ledger, w->s, w->nodes, w->n);
    undelete_clients_start(w);
    const int n_sets = draw_settings(w, sets);

    for (int i = 0; i < n_sets; i++)
        sim_note(w->s, "SETTING %s", sets[i]);
    for (int id = 1; id <= w->n; id++) {
        w->nodes[id] = weir_node_new_as(w->s, id, id <= VIEW_VOTERS ? WEIR_NODE_BOTH : WEIR_NODE_BROKER,
                                        w->n_dirs, sets, n_sets);
        w->nodes[id]->begins = set_clock;
        w->nodes[id]->begins_arg = w;
    }
}

/* ---- errands ---- */

static const char *find_errand(struct undelete_world *w)
{
    static const char *const errands[] = {[ERRAND_CREATE] = "a topic can't be created",
                                          [ERRAND_DELETE] = "a topic can't be deleted",
                                          [ERRAND_READ] = "a topic can't be read to its end",
                                          [ERRAND_SHORTEN_RETENTION] = "a setting can't be changed"};

    return errands[w->errand];
}

static void bring_node_back(struct undelete_world *w)
{
    w->away_node = 0;
    undelete_calm(w);
}

static void begin_errand(struct undelete_world *w, enum errand errand, int name)
{
    w->errand = errand;
    w->errand_name = name;
}

/* Ends the faults if they hold up the errand. An errand may also need the broker that is away. */
static void await_errand(struct undelete_world *w)
{
    for (int steps = 0; w->errand && steps < 500; steps++) {
        undelete_run(w, 10 * NS_PER_MS);
        if (steps == 200)
            undelete_calm(w);
    }
    if (w->errand)
        bring_node_back(w);
    undelete_await(w, find_errand);
}

static void run_errand(struct undelete_world *w, enum errand errand, int name)
{
    begin_errand(w, errand, name);
    await_errand(w);
}

/* ---- one mistake, and its undoing ---- */

static void run_with_faults(struct undelete_world *w, int faults_max)
{
    for (int faults = undelete_below(w, faults_max + 1); faults > 0; faults--) {
        undelete_fault(w);
        undelete_run_a_moment(w);
    }
}

static void make_mistake(struct undelete_world *w, int name)
{
    if (undelete_below(w, w->is_harsh ? 1 : 6) == 0)
        undelete_take_node_away(w);
    undelete_run(w, undelete_below(w, 2 * NS_PER_S));
    if (undelete_below(w, 2)) {
        run_with_faults(w, 3);
        undelete_run(w, undelete_below(w, 2 * NS_PER_S));
        run_with_faults(w, 2);
    }
    begin_errand(w, ERRAND_DELETE, name);
    undelete_run(w, undelete_below(w, 100 * NS_PER_MS));
    run_with_faults(w, 1);
    await_errand(w);
}

static void let_time_pass(struct undelete_world *w, int name)
{
    undelete_run_a_moment(w);
    run_with_faults(w, 1);
    if (undelete_below(w, 3) == 0) {
        run_errand(w, ERRAND_CREATE, name);
        undelete_run(w, undelete_below(w, 2 * NS_PER_S));
    }
    if (w->has_bad_disk)
        undelete_damage_kept_log(w);
    if (undelete_below(w, 5) == 0)
        undelete_restart_all(w);
    if (w->is_harsh) /* the broker that returns has missed the deletion */
        w->away_node = 0;
    if (undelete_below(w, 5) < (w->is_harsh ? 4 : 1))
        undelete_take_node_away(w);
    undelete_run_a_moment(w);
}

/* Prefers the topics that were deleted last. */
static struct incarnation *draw_deleted_topic(struct undelete_world *w)
{
    struct incarnation *chosen = NULL;

    for (struct incarnation *t = w->ledger.all; t < w->ledger.all + w->ledger.n; t++)
        if (t->is_remembered && !t->may_be_purged && (!chosen || undelete_below(w, 4) > 0))
            chosen = t;
    return chosen;
}

static void run_round(struct undelete_world *w)
{
    const int name = undelete_below(w, NAMES);

    if (!draw_deleted_topic(w) || undelete_below(w, 4) > 0) {
        run_errand(w, ERRAND_CREATE, name);
        make_mistake(w, name);
    }
    let_time_pass(w, name);
    if (undelete_below(w, 8) == 0 && draw_deleted_topic(w))
        undelete_operator_purge(w, draw_deleted_topic(w));
    struct incarnation *deleted = draw_deleted_topic(w);
    const struct incarnation *back = deleted ? undelete_operator_undelete(w, deleted) : NULL;

    if (back && undelete_below(w, 4) > 0) {
        if (undelete_below(w, 3) == 0) { /* other leaders, too, must have forgotten the sequences */
            run_with_faults(w, 2);
            undelete_calm(w);
        }
        run_errand(w, ERRAND_READ, back->name);
    }
    if (w->away_node && undelete_below(w, 2))
        bring_node_back(w);
}

/* ---- the end ---- */

static const char *find_running_client(struct undelete_world *w)
{
    return w->n_running > 0 ? "a client's last request doesn't succeed" : NULL;
}

static const char *find_unequal_replica(struct undelete_world *w)
{
    const struct cluster_watch view = {.s = w->s, .nodes = w->nodes, .n = w->n};
    const char *flaw = NULL;
    struct arena a;

    arena_init(&a, w->ledger.arena.heap, SIZE_MAX);
    for (int name = 0; name < NAMES; name++) {
        const struct incarnation *t = w->ledger.current[name];

        for (int i = 0; t && !t->is_closed && i < t->n_partitions && !flaw; i++) {
            const struct last_state *now = &t->partitions[i];
            struct viewed_partition p = {
                .name = {undelete_topic_names[name], i, t->is_compacted, .trimmed = true,
                         .pruned = t->is_trimmed || t->is_tiered},
                .state = {.leader = now->leader, .replicas = now->replicas, .isr = now->isr}};

            each_value (d, w->ledger.deletions)
                if (d->partition == i)
                    p.name.deleted_below = max(p.name.deleted_below, d->before);
            snprintf(p.folder, sizeof(p.folder), "/%s-%d", p.name.topic, i);
            flaw = cluster_watch_find_flaw(&view, &p, &a);
        }
    }
    flaw = flaw ? arena_str(&w->ledger.arena, SLICE(flaw)) : NULL;
    arena_drop(&a);
    return flaw;
}

/* docs/troubleshooting.md: a broker leaves a directory to the operator if a power cut or a bad disk has taken
 * its topic id, or if the replica was moved away while the broker was down. */
static bool is_left_to_operator(struct undelete_world *w, int node, const char *dir)
{
    const bool may_lose_id = w->is_durable || node == w->weak_node;

    if (w->moves && stray_note_of(strrchr(dir, '/') + 1).cause != STRAY_UNEXPLAINED)
        return true;
    if (w->has_bad_disk && node == w->weak_node &&
        path_ends_with(dir, "-stray")) /* a flipped bit has made another id */
        return true;
    return may_lose_id && !path_ends_with(dir, "-delete") && !stored_dir_names_topic(w->s, node, dir);
}

/* When all topics are deleted and forgotten, only the internal topics may have directories. */
static const char *find_leftover(struct undelete_world *w)
{
    if (w->ledger.remembers_topics)
        return "a deleted topic is still remembered";
    for (int id = 1; id <= w->n; id++) {
        const struct stored_files files = stored_files_list(w->s, &w->ledger.arena, id, DISKS_ROOT, "-");

        each (file, files)
            if (file->is_dir && !strstr(file->path, "/__") && !is_left_to_operator(w, id, file->path))
                return arena_printf(&w->ledger.arena, "%s is left over on node %d", file->path, id);
    }
    return NULL;
}

static void check_end(struct undelete_world *w)
{
    w->has_noise = false;
    sim_calm(w->s);
    bring_node_back(w);
    w->clients_must_end = true;
    for (int name = 0; name < NAMES; name++) /* a closed topic holds up transactions */
        if (w->ledger.current[name] && w->ledger.current[name]->is_closed)
            run_errand(w, ERRAND_DELETE, name);
    undelete_await(w, find_running_client);
    for (int name = 0; name < NAMES; name++)
        run_errand(w, ERRAND_READ, name);
    undelete_await(w, find_unequal_replica);

    if (undelete_below(w, 2))
        undelete_take_node_away(w);
    for (int name = 0; name < NAMES; name++)
        run_errand(w, ERRAND_DELETE, name);
    w->ledger.may_expire = undelete_below(w, 3) == 0;
    if (w->ledger.may_expire)
        run_errand(w, ERRAND_SHORTEN_RETENTION, 0);
    for (int tries = 0; tries < 3 && !w->ledger.may_expire && w->ledger.remembers_topics; tries++)
        undelete_operator_purge(w, NULL);
    tally_add(TALLY_undelete_expiries, w->ledger.may_expire);
    bring_node_back(w);
    undelete_await(w, find_leftover);
}

void scenario_undelete(struct sim *s)
{
    struct undelete_world w = {.s = s};
    struct s3_server *bucket = s3_server_new(s);

    begin_world(&w);
    undelete_calm(&w);
    for (int name = 0; name < NAMES; name++)
        run_errand(&w, ERRAND_CREATE, name);
    undelete_run(&w, NS_PER_S);
    for (int round = 0; round < ROUNDS; round++)
        run_round(&w);
    check_end(&w);
    undelete_clients_drop(&w);
    for (int id = 1; id <= w.n; id++)
        weir_node_drop(w.nodes[id]);
    undelete_ledger_drop(&w.ledger);
    s3_server_drop(bucket);
}
