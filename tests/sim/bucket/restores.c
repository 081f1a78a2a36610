/* Runs what `weir restore` runs, on a machine of its own, and reads the result as a client. Beyond history.h it demands:
 *   - each partition has the point's offsets, then only markers, no open transaction, and takes the next record
 *   - a restored cluster needs nothing in the original's folder
 *   - a tool that has failed or was killed succeeds when the faults have ended
 *   - no client gets a record of a topic before all partitions of that topic are whole
 *   - a partial point is restored only on request, unless it lacks only partitions without a leader. No group's offset is then beyond its partition's end
 *   - a topic whose objects are lost stays closed, and stops no other topic */
#include "bucket/restore/restore.h"
#include "bucket/sweep/sweep.h"
#include "tests/sim/tally.h"
#include "world.h"

enum { TOOL_NODE = 21, POLL_NS = 3000000, PATIENCE_MS = 30000 };

struct rehearsal {
    struct bucket_world *world; /* that is restored into */
    struct judged_point point;
    int topic;            /* ALL_TOPICS: the cluster */
    uint32_t lost_topics; /* they lack an object */
    bool is_vouched_for, accepts_partial, must_end;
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

/* Returns the partition if this restore brings it back, or else NULL. */
static const struct stored_partition *find_wanted(const struct rehearsal *r, const struct known_log *log)
{
    return r->topic == ALL_TOPICS || r->topic == log->topic ? judged_point_find(&r->point, log) : NULL;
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
            call->version = min(call->version_max, call->api->stable_max);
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
        .slice_runs = bucket_world_below(r->world, 100),
        .host = {.send = send_calls, .open_folder = open_folder, .arg = r},
        .topic = r->topic == ALL_TOPICS ? NULL : history_topic_name(r->topic),
        .refuses_partial = !r->accepts_partial,
        .avoids_losses = r->is_vouched_for,
        .patience_ms = PATIENCE_MS};
    char why[BUCKET_WHY_MAX] = "";
    struct bucket *source = open_folder(r, NULL, WEIR_NODE_CLUSTER_ID, why);
    struct restore *restore = restore_new(&options);
    const struct restore_plan *plan;
    struct object_id id;

    SIM_CHECK(source && object_name_parse(strchr(r->point.object->key, '/') + 1, &id), "%s", why);
    const enum err err = restore_make_plan(restore, source, &id, &plan) ?: restore_run(restore);
    DEMAND(r->world->history, "points", err || object_id_eq(&plan->point, &id),
           "the plan takes another point");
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
    *r = (struct rehearsal){w,
                            r->point,
                            r->topic,
                            r->lost_topics,
                            r->is_vouched_for,
                            r->accepts_partial,
                            .attempts = r->attempts + 1,
                            .io = sim_node(w->s, TOOL_NODE),
                            .failure = "it doesn't end"};
    caller_start(&r->courier, w->s, r->io, loop_start(r->io, LOOP_NET, "courier"), w->n, deliver_calls);
    loop_post(loop_start(r->io, LOOP_DISK, "restore"), &r->start, run_tool);
}

static void end_tool_within(struct rehearsal *r, int ms)
{
    for (; ms > 0 && !r->has_ended; ms -= 50)
        bucket_world_run(r->world, min(ms, 50));
    tally_add(TALLY_bucket_restores_interrupted, !r->has_ended);
    sim_crash(r->world->s, TOOL_NODE, SIM_PROCESS);
    caller_drop(&r->courier);
}

/* ---- an impatient consumer ---- */

static int64_t find_end_on_disks(const struct bucket_world *w, const struct known_log *log)
{
    const struct partition_name name = {.topic = history_topic_name(log->topic), .index = log->index};
    int64_t end = 0;
    struct arena a;

    arena_init(&a, w->history->arena.heap, SIZE_MAX);
    for (int node = 1; node <= w->n; node++) {
        const struct replica_files files = replica_files_read(w->s, &a, node, &name);

        end = max(end, files.end);
    }
    arena_drop(&a);
    return end;
}

static void check_open_topic(const struct rehearsal *r, const struct known_log *opened)
{
    struct bucket_history *h = r->world->history;

    DEMAND(h, opened->name, !(r->lost_topics & TOPIC_BIT(opened->topic)),
           "a topic with lost objects is open");
    for (int i = 0; i < h->logs.n; i++) {
        const struct known_log *log = h->logs.v[i];
        const struct stored_partition *in = uuid_eq(log->id, opened->id) ? find_wanted(r, log) : NULL;

        DEMAND(h, log->name, !in || in->runs_from == in->end || find_end_on_disks(r->world, log) >= in->end,
               "a client can read %s, although no replica of this partition is whole", opened->name);
    }
}

/* Returns true if a leader has served the restored partition. */
static bool peek(struct bucket_client *c, const struct rehearsal *r, struct known_log *log)
{
    const struct stored_partition *in = find_wanted(r, log);
    const struct image *image = in ? bucket_judge_find_image(&r->world->judge) : NULL;
    const struct image_topic *t =
        image ? image_topic_by_name(image, SLICE(history_topic_name(log->topic))) : NULL;
    const struct image_partition *p =
        t && !history_find_log(c->history, t->id, 0) ? image_partition(t, log->index) : NULL;

    if (!p)
        return false;
    struct reading reading = {log, "a fetch during the restore", in->start, .is_restored = true};
    const bool is_open = client_fetch(c, (struct target){t->id, max(p->leader, 0), -1}, &reading, false) >= 0;

    tally_add(TALLY_bucket_fetches_refused_during_a_restore, !is_open && c->last_error > 0);
    if (is_open)
        check_open_topic(r, log);
    return is_open;
}

static void peek_until_open(struct bucket_client *c)
{
    const struct rehearsal *r = c->arg;

    for (uint32_t open = 0; !r->must_end; client_sleep(c, 100)) {
        struct known_log *log = c->history->logs.v[client_below(c, c->history->logs.n)];

        if (!(open & TOPIC_BIT(log->topic)) && peek(c, r, log))
            open |= TOPIC_BIT(log->topic);
    }
}

/* ---- a restore ---- */

static void check_refusal_of_partial_point(struct rehearsal *r)
{
    start_tool(r);
    end_tool_within(r, PATIENCE_MS);
    DEMAND(r->world->history, "points", r->has_ended && r->failure && strstr(r->failure, "partial"),
           "nobody has asked for a partial point, but the tool says: %s", r->failure ?: "done");
    r->accepts_partial = true;
    r->attempts = 0;
    tally_add(TALLY_bucket_restores_of_a_partial_point, 1);
}

static void restore_point(struct rehearsal *r, int troubles)
{
    struct bucket_world *w = r->world;

    if (r->point.root.needs_request)
        check_refusal_of_partial_point(r);
    tally_add(TALLY_bucket_restores_of_a_nearly_complete_point,
              r->point.root.is_partial && !r->point.root.needs_request);
    bucket_client_start(&w->clients, "consumer", peek_until_open, r);
    for (r->failure = "it hasn't run"; troubles > 0 && r->failure; troubles--) {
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
    DEMAND(w->history, "points", !r->failure || r->lost_topics, "the restore fails without faults: %s",
           r->failure);
    DEMAND(w->history, "points", r->failure || !r->lost_topics,
           "the restore succeeds without all its objects");
    r->must_end = true;
    bucket_world_await_clients(w);
}

/* ---- the result ---- */

static void check_result(struct bucket_client *c)
{
    const struct rehearsal *r = c->arg;
    struct bucket_history *h = c->history;
    struct cut cut = judged_point_begin_cut(h, &r->point,
                                            arena_printf(&h->arena, "the restore of %s", r->point.root.name));
    int64_t input_ends[PARTS] = {0};

    cut.is_partial |= r->lost_topics & (TOPIC_BIT(MADE) | TOPIC_BIT(COPIED));
    for (int i = 0; i < h->logs.n; i++) {
        struct known_log *log = h->logs.v[i];
        const struct stored_partition *in = find_wanted(r, log);

        if (!in || (r->lost_topics & TOPIC_BIT(log->topic) && !peek(c, r, log)))
            continue;
        client_read_whole(c, log, &cut, true);
        if (h->bars_writers)
            client_admit_writers(c, log->topic);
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
        if (log->topic == MADE)
            input_ends[log->index] = got.end;
        cut.has_group |= log->topic == COPIED && r->topic == ALL_TOPICS;
    }
    if (cut.has_group)
        offsets_read(&c->caller, COPIER_GROUP, cut.group_offsets);
    for (int i = 0; i < PARTS && !(r->lost_topics & TOPIC_BIT(MADE)); i++)
        DEMAND(h, "points", cut.group_offsets[i] <= input_ends[i],
               "%s has a group at %" PRId64 ", beyond the end of made-%d", cut.name, cut.group_offsets[i], i);
    history_check_cut(h, &cut);
}

/* ---- the old folder ---- */

/* What the original's sweeper has last written stays. */
static void empty_folder(struct s3_server *server, const char *prefix)
{
    for (int i = s3_server_count(server); i-- > 0;) {
        const char *key = s3_server_at(server, i)->key;

        if (strstr(key, prefix) == key && !strstr(key, WEIR_NODE_CLUSTER_ID "/sweep/"))
            s3_server_remove(server, key);
    }
}

static void put_folder_back(const struct bucket_world *ended, const struct folder_copy *folder)
{
    empty_folder(ended->server, "");
    for (const struct copied_object *c = folder->v; c < folder->v + folder->n; c++) {
        s3_server_put(ended->server, c->object->key, c->object->content);
        s3_server_archive(ended->server, c->object->key, c->is_archived);
    }
}

static bool leads_to(const struct judged_point *p, const struct stored_object *o)
{
    for (int i = 0; i < p->root.objects.n; i++)
        if (p->root.objects.v[i] == o)
            return true;
    return p->object == o;
}

/* The folder as if the cluster had burnt down just after that point, and the operator had put back what the point has lost. */
static struct folder_copy find_folder_after(const struct bucket_world *ended, const struct judged_point *p)
{
    const int64_t ns = p->confirmed_ns;
    struct folder_copy folder = {0};

    for (int i = 0; i < ended->judge.objects.n; i++) {
        const struct stored_object *o = ended->judge.objects.v[i];

        if (o->harmed_ns && o->harmed_ns <= ns ? leads_to(p, o) : o->written_ns <= ns && ns < o->removed_ns)
            vector_add(&ended->history->arena, &folder)->object = o;
    }
    return folder;
}

/* Loses a pack that some topics need, but not all, nor the groups. Returns those topics. */
static uint32_t lose_some_topics(const struct bucket_world *ended, const struct judged_point *p)
{
    const struct bucket_history *h = ended->history;

    for (int tries = 0; tries < 20; tries++) {
        struct stored_object *o = p->root.objects.v[bucket_world_below(ended, p->root.objects.n)];
        uint32_t lost = 0, all = 0;

        if (o->kind != STORED_PACK)
            continue;
        o->harmed_ns = sim_now(ended->s);
        s3_server_remove(ended->server, o->key);
        for (int i = 0; i < h->logs.n; i++) {
            lost |= judged_point_find_loss(&ended->judge, p, &h->logs.v[i]->id)
                        ? TOPIC_BIT(h->logs.v[i]->topic)
                        : 0;
            all |= judged_point_find(p, h->logs.v[i]) ? TOPIC_BIT(h->logs.v[i]->topic) : 0;
        }
        if (lost && all & ~lost && !judged_point_find_loss(&ended->judge, p, &ended->judge.offsets_topic))
            return lost;
        s3_server_put(ended->server, o->key, o->content);
    }
    return 0;
}

/* ---- a new cluster with the old id ---- */

struct release {
    struct bucket_world *world;
    struct io *io;
    struct image *image;
    enum err err;
};

static void run_release(struct loop *loop, void *arg)
{
    struct release *r = arg;
    const struct bucket_world *w = r->world;
    char why[BUCKET_WHY_MAX];
    struct bucket_call call = {.bucket = bucket_open(r->io, w->nodes[1]->config, WEIR_NODE_CLUSTER_ID, why),
                               .heap = io_heap(r->io)};
    struct sweep s = {.call = &call,
                      .cluster_id = WEIR_NODE_CLUSTER_ID,
                      .settings = {w->judge.grace_ms, w->interval_ms, w->retention_ms}};

    r->err = sweep_preview(&s, r->image) ?: sweep_release(&s, r->image);
    history_tell(w->history, "", "OPERATOR releases the hold: %s", r->err ? call.why : "done");
    sweep_drop(&s);
    bucket_close(call.bucket);
}

static struct image *copy_image(const struct image *from, struct free_list *free_list)
{
    struct image_records records = image_records(from);
    struct image *copy = image_new(free_list);

    for (struct meta_record record; image_records_next(&records, &record);)
        image_replay(copy, free_list, &record);
    copy->offset = from->offset;
    copy->epoch = from->epoch;
    copy->opening = from->opening;
    image_seal(copy);
    return copy;
}

/* Does what `weir bucket release` does, as soon as there is a hold. */
static const char *release_hold(struct bucket_world *w)
{
    const struct image *image = bucket_judge_find_image(&w->judge);
    struct free_list free_list;

    if (!image || !s3_server_find(w->server, WEIR_NODE_CLUSTER_ID "/sweep/hold"))
        return "the sweeper hasn't noticed the objects of the earlier cluster";
    struct release r = {w, .io = sim_node(w->s, TOOL_NODE)};

    free_list_init(&free_list, io_heap(r.io));
    r.image = copy_image(image, &free_list);
    (void)sim_call(w->s, r.io, LOOP_DISK, run_release, &r);
    sim_crash(w->s, TOOL_NODE, SIM_PROCESS);
    return r.err ? "the hold can't be released" : NULL;
}

/* A sweeper that couldn't read its state has forgotten the release, and sets a new hold. */
static const char *release_until_swept(struct bucket_world *w)
{
    (void)release_hold(w);
    return bucket_world_find_unswept(w);
}

/* The judge sees to it that the sweeper takes nothing from the earlier lineage. */
static void let_sweeper_work(struct bucket_world *w)
{
    w->calm_ns = sim_now(w->s);
    bucket_world_await(w, release_hold);
    bucket_world_await(w, release_until_swept);
    bucket_world_run(w, 2 * (int)w->judge.grace_ms);
    tally_add(TALLY_bucket_holds_released, 1);
}

/* ---- a cluster ---- */

static void judge_result(struct rehearsal *r)
{
    struct bucket_world *w = r->world;

    w->calm_ns = sim_now(w->s);
    if (w->backs_up && !r->lost_topics && bucket_world_below(w, 4) == 0)
        bucket_world_await(w, w->judge.has_inherited ? release_until_swept : bucket_world_find_unswept);
    bucket_client_start(&r->world->clients, "auditor", check_result, r);
    bucket_world_await_clients(r->world);
}

static const char *find_unready(struct bucket_world *w)
{
    for (int node = 1; node <= w->n; node++)
        if (!w->nodes[node]->ready)
            return "a node of the new cluster isn't ready";
    return NULL;
}

static struct bucket_world plan_new_cluster(const struct bucket_world *ended)
{
    return (struct bucket_world){.s = ended->s,
                                 .history = ended->history,
                                 .server = ended->server,
                                 .n = 1,
                                 .is_restored = true,
                                 .has_new_id = true,
                                 .hardships = ended->hardships & BROKERS_CHANGE,
                                 .retention_ms = ended->retention_ms,
                                 .clients.tiers = ended->clients.tiers && bucket_world_below(ended, 4)};
}

static void await_new_cluster(struct bucket_world *w)
{
    bucket_world_await(w, find_unready);
    if (w->clients.tiers)
        bucket_client_start(&w->clients, "operator", client_allow_tiering, NULL);
    bucket_world_await_clients(w);
}

/* The original's objects are gone by then, so this shows that the new cluster needs none. */
static void judge_new_cluster(struct rehearsal *r)
{
    struct bucket_world *w = r->world;

    if (w->has_new_id)
        empty_folder(w->server, WEIR_NODE_CLUSTER_ID);
    judge_result(r);
    bucket_world_end(w);
}

void bucket_restore_vouched_point(const struct bucket_world *ended)
{
    struct bucket_world w = plan_new_cluster(ended);
    struct rehearsal r = {&w, ended->status.point, .topic = ALL_TOPICS, .is_vouched_for = true};

    put_folder_back(ended, &ended->status.folder);
    bucket_world_begin(&w);
    await_new_cluster(&w);
    restore_point(&r, 0);
    judge_new_cluster(&r);
    tally_add(TALLY_bucket_restores_vouched_for, 1);
    tally_add(TALLY_bucket_restores_vouched_for_after_harm, ended->status.follows_harm);
}

void bucket_restore_cluster(const struct bucket_world *ended)
{
    struct bucket_world w = plan_new_cluster(ended);
    struct rehearsal r = {&w, ended->judge.points.v[bucket_world_below(ended, ended->judge.points.n)],
                          .topic = ALL_TOPICS};
    const struct folder_copy folder = find_folder_after(ended, &r.point);
    const bool releases_first = bucket_world_below(&w, 2);

    put_folder_back(ended, &folder);
    w.n = bucket_world_below(&w, 4) ? 1 : 3;
    w.backs_up = true;
    w.has_new_id = !(ended->hardships & ID_IS_REUSED);
    if (w.has_new_id && ended->hardships && bucket_world_below(&w, 2))
        r.lost_topics = lose_some_topics(ended, &r.point);
    bucket_world_begin(&w);
    if (!w.has_new_id)
        bucket_judge_inherit(&w.judge, &ended->judge, &folder);
    await_new_cluster(&w);
    if (!w.has_new_id)
        bucket_client_start(&w.clients, "operator", client_give_up_old_points, &w);
    if (!w.has_new_id && releases_first)
        let_sweeper_work(&w);
    restore_point(&r, bucket_world_below(&w, w.n > 1 ? 4 : 2));
    if (!w.has_new_id && !releases_first)
        let_sweeper_work(&w);
    judge_new_cluster(&r);
    tally_add(w.n == 1 ? TALLY_bucket_restores_onto_one_node : TALLY_bucket_restores_onto_three_nodes, 1);
    tally_add(TALLY_bucket_restores_beside_a_lost_topic, r.lost_topics != 0);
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
        r.point = w->judge.points.v[bucket_world_below(w, w->judge.points.n)];
        log = h->logs.v[bucket_world_below(w, h->logs.n)];
    } while (!judged_point_find(&r.point, log) || log->topic == RISKY || r.point.object->harmed_ns ||
             r.point.object->receipt->harmed_ns ||
             judged_point_find_loss(&w->judge, &r.point, &w->judge.offsets_topic) ||
             judged_point_find_loss(&w->judge, &r.point, &log->id));
    r.topic = log->topic;
    w->damages = false;
    w->hardships = 0;
    bucket_client_start(&w->clients, "operator", delete_by_mistake, h->current[log->topic][0]);
    bucket_world_await_clients(w);
    bucket_world_run(w, 500 + bucket_world_below(w, 3 * w->judge.grace_ms));
    restore_point(&r, bucket_world_below(w, 4));
    judge_result(&r);
    tally_add(TALLY_bucket_restores_of_a_topic, 1);
}
