/* Runs what `weir restore` runs, on a machine of its own, and reads the result as a client. Beyond history.h it demands:
 *   - each partition has the point's offsets, then only markers, no open transaction, and takes the next record
 *   - a restored cluster needs nothing in the original's folder
 *   - a tool that has failed or was killed succeeds when the faults have ended */
#include "bucket/restore/restore.h"
#include "tests/sim/tally.h"
#include "world.h"

enum { TOOL_NODE = 21, POLL_NS = 3000000, PATIENCE_MS = 30000 };

struct rehearsal {
    struct bucket_world *world; /* that is restored into */
    struct judged_point point;
    int topic; /* ALL_TOPICS: the cluster */
    int attempts;
    /* One run of the tool. Its thread leaves calls here for the courier. */
    struct io *io;
    struct msg start;
    struct caller courier;
    struct client_call *calls;
    int n_calls;
    bool has_ended;
    const char *failure;
};

static struct judged_point draw_point(const struct bucket_world *w)
{
    for (;;) {
        const struct judged_point *p = &w->judge.points.v[bucket_world_below(w, w->judge.points.n)];

        if (!p->root.is_partial)
            return *p;
    }
}

/* ---- the tool ---- */

static void deliver_calls(struct caller *c)
{
    for (struct rehearsal *r = container_of(c, struct rehearsal, courier); !r->has_ended;
         caller_sleep(c, POLL_NS))
        for (; r->n_calls > 0; r->n_calls--) {
            struct client_call *call = &r->calls[r->n_calls - 1];
            const int node =
                call->route.target == CLIENT_NODE ? call->route.node : 1 + bucket_world_below(r->world, c->n);

            (void)caller_in(c, call->api->key);
            call->version = MIN(call->version_max, call->api->stable_max);
            call->out = node > 0 ? caller_request(c, node, call->version, call->in) : NULL;
            call->err = call->out ? E_OK : E_RESET;
            arena_take(call->arena, &c->ask.arena);
        }
}

static void send_calls(void *arg, struct client_call *calls, int n)
{
    struct rehearsal *r = arg;

    r->calls = calls;
    for (r->n_calls = n; r->n_calls > 0;)
        io_sleep(r->io, POLL_NS);
}

static struct bucket *open_folder(void *arg, const char *url, const char *cluster_id,
                                  char why[BUCKET_WHY_MAX])
{
    const struct rehearsal *r = arg;

    return bucket_open(r->io, r->world->nodes[1]->config, cluster_id, why);
}

static void run_tool(struct msg *start)
{
    struct rehearsal *r = container_of(start, struct rehearsal, start);
    const struct restore_options options = {
        .io = r->io,
        .host = {.send = send_calls, .open_folder = open_folder, .arg = r},
        .topic = r->topic == ALL_TOPICS ? NULL : history_topic_name(r->topic),
        .patience_ms = PATIENCE_MS};
    char why[BUCKET_WHY_MAX] = "";
    struct bucket *source = open_folder(r, NULL, WEIR_NODE_CLUSTER_ID, why);
    struct restore *restore = restore_new(&options);
    const struct restore_plan *plan;
    struct object_id id;

    SIM_CHECK(source && object_name_parse(strchr(r->point.object->key, '/') + 1, &id), "%s", why);
    const enum err err = restore_make_plan(restore, source, &id, &plan) ?: restore_run(restore);
    const bool was_finished = err == E_TOPIC_ALREADY_EXISTS && options.topic && r->attempts > 1;

    r->failure =
        err && !was_finished ? arena_str(&r->world->history->arena, SLICE(restore_why(restore))) : NULL;
    history_tell(r->world->history, "", "the tool ends: %s", r->failure ?: "done");
    restore_drop(restore);
    bucket_close(source);
    r->has_ended = true;
}

static void start_tool(struct rehearsal *r)
{
    struct bucket_world *w = r->world;

    history_tell(w->history, "", "OPERATOR restores %s", r->point.root.name);
    *r = (struct rehearsal){
        w, r->point, r->topic, r->attempts + 1, .io = sim_node(w->s, TOOL_NODE), .failure = "it doesn't end"};
    caller_start(&r->courier, w->s, r->io, loop_start(r->io, LOOP_NET, "courier"), w->n, deliver_calls);
    loop_post(loop_start(r->io, LOOP_DISK, "restore"), &r->start, run_tool);
}

static void end_tool_within(struct rehearsal *r, int ms)
{
    for (; ms > 0 && !r->has_ended; ms -= 50)
        bucket_world_run(r->world, MIN(ms, 50));
    tally_add(TALLY_bucket_restores_interrupted, !r->has_ended);
    sim_crash(r->world->s, TOOL_NODE, SIM_PROCESS);
    caller_drop(&r->courier);
}

static void restore_point(struct rehearsal *r)
{
    struct bucket_world *w = r->world;

    r->failure = "it hasn't run";
    for (int troubles = bucket_world_below(w, w->n > 1 ? 4 : 2); troubles > 0 && r->failure; troubles--) {
        bucket_faults_draw(w);
        start_tool(r);
        bucket_world_run(w, bucket_world_below(w, 1 + bucket_world_below(w, 600)));
        if (w->n > 1 && bucket_world_below(w, 2))
            bucket_faults_run_round(w);
        end_tool_within(r, bucket_world_below(w, 3) ? 0 : bucket_world_below(w, 1500));
    }
    bucket_faults_end(w);
    if (r->failure) {
        start_tool(r);
        end_tool_within(r, 3 * PATIENCE_MS);
    }
    DEMAND(w->history, "points", !r->failure, "the restore fails without faults: %s", r->failure);
}

/* ---- the result ---- */

static void check_result(struct bucket_client *c)
{
    const struct rehearsal *r = c->arg;
    struct bucket_history *h = c->history;
    struct cut cut = history_begin_cut(h, arena_printf(&h->arena, "the restore of %s", r->point.root.name),
                                       r->point.began_ns);

    for (int i = 0; i < h->logs.n; i++) {
        struct known_log *log = h->logs.v[i];
        const struct stored_partition *in = judged_point_find(&r->point, log);

        if (!in || (r->topic != ALL_TOPICS && r->topic != log->topic))
            continue;
        client_read_whole(c, log, &cut, true);
        const struct cut_log got = cut.logs[i];

        DEMAND(h, log->name,
               (got.start == in->start || (got.start > in->start && log->topic == TRIMMED)) &&
                   (got.end == in->end || (got.end > in->end && log->topic < TOPICS)),
               "%s has the offsets %" PRId64 " to %" PRId64, cut.name, got.start, got.end);
        DEMAND(h, log->name, client_write_probe(c, log) == got.end, "%s doesn't continue at %" PRId64,
               cut.name, got.end);
        tally_add(TALLY_bucket_restores_of_open_transactions, got.end > in->end);
        tally_add(TALLY_bucket_restores_of_tiered_records, in->runs_from > in->start);
        cut.logs[i].end = in->end;
        cut.has_group |= log->topic == COPIED && r->topic == ALL_TOPICS;
    }
    if (cut.has_group)
        offsets_read(&c->caller, COPIER_GROUP, cut.group_offsets);
    history_check_cut(h, &cut);
}

static void judge_result(struct rehearsal *r)
{
    if (bucket_world_below(r->world, 4) == 0)
        bucket_world_await_sweep(r->world);
    bucket_client_start(&r->world->clients, "auditor", check_result, r);
    bucket_world_await_clients(r->world);
}

/* ---- a cluster ---- */

/* Makes the folder what it was at that time, as if the cluster had burnt down then. */
static void put_folder_back(const struct bucket_world *ended, int64_t ns)
{
    for (int i = 0; i < ended->judge.objects.n; i++) {
        const struct stored_object *o = ended->judge.objects.v[i];

        if (o->written_ns <= ns && ns < o->removed_ns)
            s3_server_put(ended->server, o->key, o->content);
        else
            s3_server_remove(ended->server, o->key);
    }
}

static const char *find_unready(struct bucket_world *w)
{
    for (int node = 1; node <= w->n; node++)
        if (!w->nodes[node]->ready)
            return "a node of the new cluster isn't ready";
    return NULL;
}

void bucket_restore_cluster(const struct bucket_world *ended)
{
    struct bucket_world w = {.s = ended->s,
                             .history = ended->history,
                             .server = ended->server,
                             .is_restored = true,
                             .backs_up = true,
                             .retention_ms = ended->retention_ms};
    struct rehearsal r = {&w, draw_point(ended), .topic = ALL_TOPICS};

    put_folder_back(ended, r.point.confirmed_ns);
    w.n = bucket_world_below(&w, 4) ? 1 : 3;
    w.clients.tiers = ended->clients.tiers && bucket_world_below(&w, 4);
    bucket_world_begin(&w);
    bucket_world_await(&w, find_unready);
    if (w.clients.tiers)
        bucket_client_start(&w.clients, "operator", client_allow_tiering, NULL);
    bucket_world_await_clients(&w);
    restore_point(&r);
    put_folder_back(ended, -1);
    judge_result(&r);
    bucket_world_end(&w);
    tally_add(w.n == 1 ? TALLY_bucket_restores_onto_one_node : TALLY_bucket_restores_onto_three_nodes, 1);
}

/* ---- a topic ---- */

static void delete_by_mistake(struct bucket_client *c)
{
    client_delete_topic(c, c->arg);
}

void bucket_restore_topic(struct bucket_world *w)
{
    struct bucket_history *h = w->history;
    struct rehearsal r = {.world = w};
    const struct known_log *log;

    do {
        r.point = draw_point(w);
        log = h->logs.v[bucket_world_below(w, h->logs.n)];
    } while (!judged_point_find(&r.point, log) || log->topic == RISKY);
    r.topic = log->topic;
    w->damages = false;
    bucket_client_start(&w->clients, "operator", delete_by_mistake, h->current[log->topic][0]);
    bucket_world_await_clients(w);
    bucket_world_run(w, 500 + bucket_world_below(w, 3 * w->judge.grace_ms));
    restore_point(&r);
    judge_result(&r);
    tally_add(TALLY_bucket_restores_of_a_topic, 1);
}
