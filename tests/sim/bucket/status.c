/* Asks all the time what `weir status` would say, and holds the cluster to its word. It demands:
 *   1. no broker reports a younger point than the newest complete one. So a partial point never counts
 *   2. status doesn't stay OK while no complete points come
 *   3. if status is OK and shows a point, and a sweep has run since the bucket's last fault, then the bucket has that point or a later
 *      one, and all that the newest complete point needs. restores.c restores the point of one such moment
 *
 * A point that is partial only because users' partitions had no leader counts as complete here.
 *
 * "OK" means more moments here than for the operator: a warning that says nothing about the backup is no excuse. */
#include "cluster/diagnosis.h"
#include "cluster/image_view.h"
#include "config/settings.h"
#include "tests/sim/tally.h"
#include "world.h"
#include <stdlib.h>

enum { PAUSE_MS = 1200, CLOCKS_DIFFER_MS = 5, MESSAGE_MS = 200, OLD_INTERVALS = 6, NOTICE_MS = 3000 };
enum { OPERATOR_SLEEPS_S = 30 };
static const char DELETE_ADVICE[] = "weir backup delete --point ";

/* ---- what status says ---- */

/* Returns the text of a warning that has these words and could make an operator doubt the backup, or NULL. */
static const char *find_warning(const struct diagnosis *d, const char *words)
{
    static const bool is_unrelated[FINDING_KINDS] = {
        [FINDING_BROKER_DOWN] = true,       [FINDING_QUORUM_AT_RISK] = true,
        [FINDING_UNDER_REPLICATED] = true,  [FINDING_UNKNOWN_PARTITIONS] = true,
        [FINDING_RECORDS_SET_ASIDE] = true, [FINDING_DISK_ALMOST_FULL] = true,
        [FINDING_RECORDS_GIVEN_UP] = true};
    const char *found = NULL;

    for (const struct finding *f = d->v; f < d->v + d->n && !found; f++)
        found = finding_kinds[f->id].severity != VERDICT_OK && !is_unrelated[f->id] && strstr(f->what, words)
                    ? f->what
                    : find_warning(&f->effects, words);
    return found;
}

static void add_partitions(struct arena *a, struct view *v, const struct config *config,
                           const struct image *image)
{
    VECTOR(struct view_partition) all = {0};
    struct image_topics topics = image_topics_from(image, SLICE(""));

    for (const struct image_topic *t; (t = image_topics_next(&topics));) {
        const int min_isr = (int)setting_int(settings_of(config, image, t->name), T_min_insync_replicas);
        struct image_partitions partitions = image_partitions_from(t, 0);

        for (const struct image_partition *p; (p = image_partitions_next(&partitions));)
            *vector_add(a, &all) = image_view_partition(a, t, p, min(min_isr, p->n_replicas));
    }
    v->partitions = all.v;
    v->n_partitions = all.n;
    view_sort(v);
}

/* The metadata is the active controller's. `reports` is by node; NULL: the node is silent. */
static struct view build_view(struct bucket_world *w, struct arena *a,
                              const struct NodeStatusResponse *const *reports)
{
    const struct image *image = bucket_judge_find_image(&w->judge);
    struct view v = {.controller = image ? 1 : -1, .brokers = arena_array(a, *v.brokers, w->n)};

    if (!image)
        return v;
    for (; v.n_brokers < w->n; v.n_brokers++)
        v.brokers[v.n_brokers] = image_view_broker(image, v.n_brokers + 1);
    add_partitions(a, &v, w->nodes[1]->config, image);
    for (struct view_broker *b = v.brokers; b < v.brokers + v.n_brokers; b++) {
        b->silent = !reports[b->id];
        if (!b->silent && !b->fenced)
            view_add_status(a, &v, b, reports[b->id]);
    }
    return v;
}

static const struct NodeStatusResponse *ask_node(struct bucket_client *c, struct arena *a, int node)
{
    struct NodeStatusRequest *in = caller_in(&c->caller, API_NodeStatus);

    in->node_id = node;
    in->brief = true;
    struct NodeStatusResponse *out =
        sim_up(c->caller.s, node) ? caller_request(&c->caller, node, -1, in) : NULL;

    if (!out || out->error_code)
        return NULL;
    /* A broker that needs the bucket no more shows its last failure for 15 minutes. No seed waits for that. */
    if (c->all->must_end)
        out->bucket.failure.len = 0;
    arena_take(a, &c->caller.ask.arena);
    return out;
}

/* ---- its advice ---- */

void bucket_delete_unreadable_point(struct bucket_world *w, const char *warning)
{
    const char *command = strstr(warning, DELETE_ADVICE);

    for (int i = 0; command && i < w->judge.objects.n; i++) {
        const struct stored_object *o = w->judge.objects.v[i];
        const bool is_damaged = o->is_inherited ? o->needs == 0 : o->receipt && o->receipt->needs == 0;

        if (o->kind == STORED_POINT && is_damaged && s3_server_find(w->server, o->key) &&
            atoi(strrchr(o->key, '/') + 1) == atoi(command + strlen(DELETE_ADVICE))) {
            history_tell(w->history, "", "OPERATOR deletes %s", o->key);
            s3_server_remove(w->server, o->key);
            bucket_judge_note_harm(&w->judge, sim_now(w->s));
            tally_add(TALLY_bucket_unreadable_points_deleted, 1);
        }
    }
}

/* Follows the sweeper's advice if that has these words. */
static void ask_for_advice(struct bucket_client *c, struct bucket_world *w, const char *words)
{
    struct arena a;

    arena_init(&a, c->caller.ask.arena.heap, SIZE_MAX);
    const struct NodeStatusResponse *report = ask_node(c, &a, 1 + client_below(c, w->n));
    const char *problem = report ? arena_str(&a, report->bucket.sweep_problem) : "";

    if (strstr(problem, words))
        bucket_delete_unreadable_point(w, problem);
    arena_drop(&a);
}

void client_give_up_old_points(struct bucket_client *c)
{
    c->name = NULL; /* nobody waits for its end */
    for (;; client_sleep(c, PAUSE_MS))
        ask_for_advice(c, c->arg, "old lineage");
}

/* Rule 2 of election.h needs two witnesses, and the machine that has left is one of only two. */
static bool awaits_absent_witness(const struct bucket_world *w, const struct image_partition *p)
{
    return p->leader < 0 && p->n_elr == 2 && ids_has(partition_elr(p), w->absent_node);
}

static void force_election(struct bucket_client *c, struct slice topic, int32_t index)
{
    const void *in = WIRE_BUILD(&c->caller.ask, ElectLeaders, .topic = arena_str(&c->caller.ask.arena, topic),
                                .partition = index, .is_unclean = true, .timeout_ms = CLIENT_TIMEOUT_MS);

    history_tell(c->history, "", "OPERATOR forces an election for %.*s-%d", STR(topic), index);
    (void)client_ask_any(c, 2, in);
}

static void force_one_election(struct bucket_client *c, struct bucket_world *w, const struct image *image)
{
    struct image_topics topics = image_topics_from(image, SLICE(""));

    for (const struct image_topic *t; (t = image_topics_next(&topics));)
        for (int i = 0; image_partition(t, i); i++)
            if (awaits_absent_witness(w, image_partition(t, i))) {
                force_election(c, t->name, i); /* the image may be gone afterwards */
                return;
            }
}

void client_do_without_machine(struct bucket_client *c)
{
    struct bucket_world *w = c->arg;

    c->name = NULL; /* nobody waits for its end */
    caller_sleep(&c->caller, OPERATOR_SLEEPS_S * NS_PER_S);
    for (; !w->status.must_end; client_sleep(c, PAUSE_MS)) {
        const struct image *image = bucket_judge_find_image(&w->judge);

        if (image)
            force_one_election(c, w, image);
        if (bucket_world_find_abandoned(w))
            ask_for_advice(c, w, "can't be read");
    }
}

/* ---- the demands ---- */

/* Returns the time before which, by that broker, the newest complete point hasn't begun. 0: the judge can't tell. A broker that doesn't write
 * the points is told their age, so the time that such a message takes is missing. Only without faults has that time a limit. */
static int64_t find_claim_ns(const struct bucket_world *w, const struct view *v, const struct view_broker *b,
                             int64_t asked_ns)
{
    const struct bucket_judge *j = &w->judge;
    const bool is_writer = b->bucket == view_backup(v) && j->points.n > 0 &&
                           j->points.v[j->points.n - 1].object->writer == b->id;

    if (j->has_wrong_clocks || !(is_writer || asked_ns > w->status.calm_ns))
        return 0;
    return asked_ns - (b->bucket->point_age_ms + (is_writer ? CLOCKS_DIFFER_MS : MESSAGE_MS)) * NS_PER_MS;
}

static void check_ages(struct bucket_world *w, const struct view *v, int64_t asked_ns)
{
    const struct judged_point *newest = NULL;

    for (const struct judged_point *p = w->judge.points.v; p < w->judge.points.v + w->judge.points.n; p++)
        newest = !p->root.needs_request && (!newest || p->began_ns > newest->began_ns) ? p : newest;
    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++) {
        if (!b->bucket || !b->bucket->has_point)
            continue;
        DEMAND(w->history, "points", newest && newest->began_ns >= find_claim_ns(w, v, b, asked_ns),
               "node %d reports a complete point that is %" PRId64 " ms old, but the newest is %s", b->id,
               b->bucket->point_age_ms, newest ? newest->root.name : "none");
        tally_add(TALLY_bucket_ages_checked, 1);
        tally_add(TALLY_bucket_ages_checked_after_a_partial_point,
                  w->judge.points.v[w->judge.points.n - 1].root.needs_request);
    }
    const int64_t since_ns = max(w->status.doubted_ns, newest ? newest->confirmed_ns : 0);

    DEMAND(w->history, "points",
           w->judge.has_wrong_clocks ||
               asked_ns - since_ns < (OLD_INTERVALS * w->interval_ms + NOTICE_MS) * NS_PER_MS,
           "status is OK, although no complete point has come for %" PRId64 " ms",
           (asked_ns - since_ns) / NS_PER_MS);
}

static void check_newest_point(struct bucket_world *w, int64_t claim_ns)
{
    const struct judged_point *p = bucket_judge_find_newest_complete(&w->judge);
    struct bucket_status *s = &w->status;

    DEMAND(w->history, "points", p && p->began_ns >= claim_ns,
           "status is OK, but the point that it shows is gone. The newest complete one is %s",
           p ? p->root.name : "none");
    const struct stored_object *lost = judged_point_find_loss(&w->judge, p, NULL);

    DEMAND(w->history, "points", !lost, "status is OK, but %s needs %s, which can't be read since %.3f",
           p->root.name, lost->key, (double)lost->harmed_ns / NS_PER_S);
    tally_add(TALLY_bucket_points_vouched_for, 1);
    tally_add(TALLY_bucket_points_vouched_for_after_harm, w->judge.harmed_ns > 0);
    s->vouched_began_ns = p->began_ns;
    if (bucket_world_below(w, ++s->n_moments) == 0) {
        s->point = *p;
        s->follows_harm = w->judge.harmed_ns;
        s->folder = bucket_judge_copy_folder(&w->judge);
    }
}

static void note_status(struct bucket_world *w, const char *warning, int64_t asked_ns)
{
    struct bucket_status *s = &w->status;

    if (!warning != !s->warning || (warning && strncmp(warning, s->warning, 30) != 0))
        history_tell(w->history, "points", "STATUS: %s", warning ?: "OK");
    s->warning = warning ? arena_str(&w->history->arena, SLICE(warning)) : NULL;
    s->asked_ns = asked_ns;
    if (warning)
        s->doubted_ns = sim_now(w->s);
}

static void judge_status(struct bucket_client *c, struct bucket_world *w, struct arena *a)
{
    const struct NodeStatusResponse *reports[VIEW_NODES_MAX + 1];
    const int64_t asked_ns = sim_now(w->s), swept_ns = w->judge.swept_ns;

    for (int node = 1; node <= w->n; node++)
        reports[node] = ask_node(c, a, node);
    const struct view v = build_view(w, a, reports);
    const struct diagnosis d = diagnose(a, &v, "");

    note_status(w, find_warning(&d, DELETE_ADVICE) ?: find_warning(&d, ""), asked_ns);
    if (w->backs_up)
        check_ages(w, &v, asked_ns);
    if (w->status.warning || swept_ns < bucket_judge_last_fault(&w->judge))
        return;
    for (const struct view_broker *b = v.brokers; b < v.brokers + v.n_brokers; b++)
        if (b->bucket && b->bucket == view_backup(&v) && b->bucket->has_point)
            check_newest_point(w, find_claim_ns(w, &v, b, asked_ns));
}

void client_watch_status(struct bucket_client *c)
{
    struct bucket_world *w = c->arg;
    struct arena a;

    c->name = NULL; /* nobody waits for its end */
    arena_init(&a, c->caller.ask.arena.heap, SIZE_MAX);
    for (; !w->status.must_end; client_sleep(c, PAUSE_MS)) {
        judge_status(c, w, &a);
        arena_reset(&a);
    }
}
