/* The demands 1 to 5 and 8 to 10 of judge.h. */
#include "judge.h"
#include "base/text/text.h"
#include "broker/control/controller/control_internal.h"
#include "metadata/kinds/tiers.h"
#include "proto/bigend.h"
#include "proto/restore_codes.h"
#include "tests/sim/tally.h"

#define SECONDS(ns) ((double)(ns) / NS_PER_S)

static int64_t now_ns(const struct bucket_judge *j)
{
    return sim_now(j->history->s);
}

/* It may be archived or hidden. */
static bool is_stored(const struct bucket_judge *j, const struct stored_object *o)
{
    return s3_server_find(j->server, o->key);
}

/* change: 1 for a new root, -1 for one that goes. */
static void count_needs(struct bucket_judge *j, const struct stored_root *root, int change)
{
    for (int i = 0; i < root->objects.n; i++) {
        struct stored_object *o = root->objects.v[i];

        DEMAND(j->history, "points", o->removed_ns == NEVER || o->harmed_ns,
               "%s needs %s, which was written at %.3f, last needed at %.3f, and removed at %.3f", root->name,
               o->key, SECONDS(o->written_ns), SECONDS(o->needed_ns), SECONDS(o->removed_ns));
        o->needs += change;
        o->needed_ns = now_ns(j);
        o->needed_by = change > 0 || o->needs == 0 ? root->name : o->needed_by;
    }
}

/* ---- the metadata ---- */

static void check_tiered_records(struct bucket_history *h, struct known_log *log, const struct judged_tier *t)
{
    struct reading r = {.log = log, .source = t->root.name, .next = max(t->start, log->tier_end)};
    struct stored_batches batches = {0};
    struct arena a;

    history_tell(h, log->name, "tiered from %" PRId64 " to %" PRId64, t->start, t->end);
    history_check_start(h, log, t->start, r.source);
    DEMAND(h, log->name, t->start >= log->tier_start && t->end >= log->tier_end, "the tier has gone back");
    arena_init(&a, h->arena.heap, SIZE_MAX);
    const int64_t end = stored_runs_read(&t->root.runs, 0, t->start, t->end, &a, &batches);

    for (int i = 0; i < batches.n; i++)
        history_read_batch(h, &r, &batches.v[i], UNDECIDED);
    DEMAND(h, log->name, end == t->end && r.next == end,
           "%s has runs up to %" PRId64 " and batches up to %" PRId64, r.source, end, r.next);
    arena_drop(&a);
    tally_add(TALLY_bucket_uploads, t->end > log->tier_end);
    tally_add(TALLY_bucket_tiers_cut_by_retention, t->start > max(log->tier_start, log->deletable_below));
    log->tier_start = t->start;
    log->tier_end = t->end;
}

/* A node that has checked a pack can't foresee that the leader uploads its records again, and that the bucket loses the new copy. */
static void inherit_readers(const struct stored_runs *runs, const struct stored_runs *old_runs)
{
    for (const struct stored_run *run = runs->v; run < runs->v + runs->n; run++)
        for (const struct stored_run *old = old_runs->v; old < old_runs->v + old_runs->n; old++)
            if (max(run->first, old->first) < min(run->end, old->end))
                run->pack->readers |= old->pack->readers;
}

static void read_tier(struct bucket_judge *j, const struct image_tier *now)
{
    struct bucket_history *h = j->history;
    struct known_log *log = history_find_log(h, now->topic, now->index);
    int i = 0;

    while (i < j->tiers.n && !(uuid_eq(j->tiers.v[i].topic, now->topic) && j->tiers.v[i].index == now->index))
        i++;
    struct judged_tier *t = i < j->tiers.n ? &j->tiers.v[i] : vector_add(&h->arena, &j->tiers);

    if (t->root.name && t->start == now->start && t->end == now->end && slice_eq(t->ref, now->catalog))
        return;
    const char *name = arena_printf(&h->arena, "the catalog of %s up to %" PRId64,
                                    log ? log->name : "a restored topic", now->end);

    const struct slice old_ref = t->ref.len ? t->ref : SLICE("");
    const struct stored_runs old_runs = t->root.runs;

    count_needs(j, &t->root, -1);
    *t = (struct judged_tier){now->topic,
                              now->index,
                              now->start,
                              now->end,
                              arena_copy(&h->arena, now->catalog),
                              stored_catalog_read(&j->objects, name, now->catalog)};
    count_needs(j, &t->root, 1);
    inherit_readers(&t->root.runs, &old_runs);
    if (log)
        check_tiered_records(h, log, t);
    if (log && t->ref.len > 0 && log->leader > 0)
        *vector_add(&h->arena, &log->uploads) = (struct past_upload){log->leader,
                                                                     {.topic_id = t->topic,
                                                                      .partition_id = t->index,
                                                                      .leader_epoch = log->epoch,
                                                                      .old_catalog = old_ref,
                                                                      .catalog = t->ref,
                                                                      .start = t->start,
                                                                      .end = t->end},
                                                                     now_ns(j)};
}

static void forget_tier(struct bucket_judge *j, int i)
{
    struct known_log *log = history_find_log(j->history, j->tiers.v[i].topic, j->tiers.v[i].index);

    count_needs(j, &j->tiers.v[i].root, -1);
    vector_remove(&j->tiers, i, 1);
    if (!log || log->deleted_ns != NEVER)
        return;
    history_tell(j->history, log->name, "its tier is removed");
    DEMAND(j->history, log->name, log->topic == SWITCHED, "nobody has turned tiering off");
    tally_add(TALLY_bucket_tiers_turned_off, 1);
    log->deletable_below = max(log->deletable_below, log->tier_end);
    log->tier_start = log->tier_end = 0;
    log->tier_removed_ns = now_ns(j);
}

static void read_partition(struct bucket_history *h, const struct image_topic *t, int topic, int index)
{
    const struct image_partition *p = t ? image_partition(t, index) : NULL;
    struct known_log *log = h->current[topic][index];

    if (log && log->deleted_ns == NEVER && !(t && uuid_eq(t->id, log->id))) {
        history_tell(h, log->name, "deleted");
        log->deleted_ns = sim_now(h->s);
    }
    if (p && (!log || log->deleted_ns != NEVER) && !h->is_settled)
        log = history_add_log(h, topic, index, t->id);
    if (!p || (p->leader == log->leader && p->leader_epoch == log->epoch))
        return;
    history_tell(h, log->name, "leader %d in epoch %d", p->leader, p->leader_epoch);
    log->leader = p->leader;
    log->epoch = p->leader_epoch;
    log->elected_ns = sim_now(h->s);
}

/* A topic without its own min.insync.replicas has the cluster's, which is at most 2. */
static bool can_commit(const struct image *image, const struct known_log *log)
{
    const struct image_topic *t = image_topic_by_id(image, log->id);
    const struct image_partition *p = t ? image_partition(t, log->index) : NULL;

    if (!p)
        return true;
    const int min_isr =
        slice_is(image_config(image, CONFIG_TOPIC, t->name, "min.insync.replicas"), "1") ? 1 : 2;
    return p->leader >= 0 && p->n_isr >= min(min_isr, p->n_replicas);
}

static void read_settings(struct bucket_judge *j, const struct image *image)
{
    struct image_configs all = image_configs_all(image);
    bool is_restoring = false;

    for (const struct image_config *c; (c = image_configs_next(&all));)
        is_restoring |= slice_is(c->name, SETTING_RESTORE_POINT) && c->value.len > 0;
    j->restoring_since_ns = is_restoring ? j->restoring_since_ns ?: now_ns(j) : 0;
    for (int i = 0; j->view && i < j->history->logs.n; i++) {
        struct known_log *log = j->history->logs.v[i];
        const struct slice topic = SLICE(history_topic_name(log->topic));

        log->stuck_until_ns =
            can_commit(image, log) ? min(log->stuck_until_ns, sim_now(j->history->s)) : NEVER;
        if (log->deleted_ns == NEVER &&
            slice_is(image_config(image, CONFIG_TOPIC, topic, "backup.enable"), "false"))
            log->left_out_until_ns = NEVER;
        else if (log->deleted_ns == NEVER)
            log->left_out_until_ns = min(log->left_out_until_ns, now_ns(j));
    }
}

static void read_image(struct bucket_judge *j, const struct image *image)
{
    const struct image_topic *offsets = image_topic_by_name(image, SLICE("__consumer_offsets"));
    struct image_tiers tiers = image_tiers_all(image);

    j->offset = image->offset;
    if (offsets)
        j->offsets_topic = offsets->id;
    for (int topic = 0; j->view && topic < ALL_TOPICS; topic++)
        for (int index = 0; index < history_partitions(topic); index++)
            read_partition(j->history, image_topic_by_name(image, SLICE(history_topic_name(topic))), topic,
                           index);
    read_settings(j, image);
    for (int i = j->tiers.n; i-- > 0;)
        if (!image_tier(image, j->tiers.v[i].topic, j->tiers.v[i].index))
            forget_tier(j, i);
    for (const struct image_tier *t; (t = image_tiers_next(&tiers));)
        read_tier(j, t);
    for (int i = 0; j->view && i < j->view->n_partitions; i++) {
        struct viewed_partition *p = &j->view->partitions[i];
        const struct known_log *log = history_find_log(j->history, p->topic_id, p->name.index);

        p->name.deleted_below = log ? max(log->tier_end, log->deletable_below) : 0;
    }
}

const struct image *bucket_judge_find_image(const struct bucket_judge *j)
{
    const struct image *newest = NULL;

    for (int node = 1; node <= min(j->n, VIEW_VOTERS); node++) {
        const struct control *c = sim_up(j->history->s, node) ? weir_node_control(j->nodes[node]) : NULL;

        if (c && c->leads && ctl_image(c->ctl)->offset >= (newest ? newest->offset : j->offset))
            newest = ctl_image(c->ctl);
    }
    return newest;
}

/* ---- the bucket ---- */

void bucket_judge_note_clock(struct bucket_judge *j, int node)
{
    *vector_add(&j->history->arena, &j->clocks) =
        (struct wall_clock){node, now_ns(j), sim_wall_ms(j->history->s, node)};
}

/* Returns when the writer's clock first showed the object's stamp. */
static int64_t find_stamp_ns(const struct bucket_judge *j, const struct stored_object *o)
{
    int64_t found = -1, until = now_ns(j);

    for (int i = j->clocks.n; i-- > 0;) {
        const struct wall_clock *c = &j->clocks.v[i];
        const int64_t ns = c->since_ns + (o->stamp_ms - c->since_ms - 1) * NS_PER_MS;

        if (c->node != o->writer)
            continue;
        found = ns >= c->since_ns && ns <= until ? ns : found;
        until = c->since_ns;
    }
    DEMAND(j->history, "points", found >= 0, "the clock of node %d has never shown the time of %s", o->writer,
           o->key);
    return found;
}

static struct judged_point *find_point(const struct bucket_judge *j, const struct stored_object *o)
{
    for (int i = 0; i < j->points.n; i++)
        if (j->points.v[i].object == o)
            return &j->points.v[i];
    return NULL;
}

static void count_unconfirmed_needs(struct bucket_judge *j, const struct stored_object *point, int change)
{
    const struct stored_root root = stored_point_read(&j->objects, point->key, point);

    for (int i = 0; i < root.objects.n; i++) {
        root.objects.v[i]->unconfirmed_needs += change;
        root.objects.v[i]->spared_ns = now_ns(j);
    }
}

/* The point's objects may stay from now on, or go. */
static void spare_if_harmed(struct bucket_judge *j, struct judged_point *p)
{
    bool is_harmed = p->object->harmed_ns;

    for (int i = 0; i < p->root.objects.n; i++)
        is_harmed |= p->root.objects.v[i]->harmed_ns && p->root.objects.v[i]->kind != STORED_PACK;
    if (!is_harmed || !p->is_root)
        return;
    p->is_root = false;
    count_needs(j, &p->root, -1);
    for (int i = 0; i < p->root.objects.n; i++) {
        p->root.objects.v[i]->is_cut_off = true;
        p->root.objects.v[i]->unconfirmed_needs += is_stored(j, p->object);
    }
}

/* A sweep looks at the objects that points lead to. So the harm to an object counts from the first point with that object. */
static void note_objects_of_point(struct bucket_judge *j, const struct judged_point *p)
{
    if (p->object->harmed_ns) /* before its receipt came */
        j->harmed_ns = max(j->harmed_ns, now_ns(j));
    for (int i = 0; i < p->root.objects.n; i++) {
        struct stored_object *o = p->root.objects.v[i];

        if (o->harmed_ns && !o->is_in_a_point)
            j->harmed_ns = max(j->harmed_ns, now_ns(j));
        o->is_in_a_point = true;
    }
}

static void check_kind_of_point(const struct bucket_judge *j, const struct judged_point *p)
{
    const bool is_during_restore = !j->view && j->restoring_since_ns && j->restoring_since_ns < p->began_ns;

    DEMAND(j->history, "points", (p->root.lineage != 0) == j->has_inherited, "%s has the lineage %" PRId64,
           p->root.name, p->root.lineage);
    DEMAND(j->history, "points", p->root.needs_request || !is_during_restore,
           "%s is complete, although the restore hasn't finished", p->root.name);
    tally_add(TALLY_bucket_points_during_a_restore, is_during_restore);
    tally_add(TALLY_bucket_points_of_a_new_lineage, j->has_inherited);
}

/* An attempt takes less than the grace period. */
static void check_stale_partitions(const struct bucket_judge *j, const struct judged_point *p)
{
    each (in, p->root.partitions) {
        const struct known_log *log = history_find_log(j->history, in->topic, in->index);
        const bool was_stuck = log && log->stuck_until_ns > max(p->began_ns - j->grace_ms * NS_PER_MS, 0);

        DEMAND(j->history, log ? log->name : "points", !in->is_stale || was_stuck,
               "%s counts as nearly complete, but %s is stale in it", p->root.name,
               log ? "this partition, which could commit," : "an internal topic");
    }
}

static void add_point(struct bucket_judge *j, const struct stored_object *o)
{
    struct bucket_history *h = j->history;
    struct judged_point *p = vector_add(&h->arena, &j->points);
    const int64_t began_ns = find_stamp_ns(j, o);
    const char *name = arena_printf(&h->arena, "the point of %.3f", SECONDS(began_ns));

    *p = (struct judged_point){o, now_ns(j), stored_point_read(&j->objects, name, o), began_ns,
                               .is_root = true};
    for (int i = 0; i < h->logs.n; i++)
        p->left_out |= (uint32_t)(h->logs.v[i]->left_out_until_ns >= began_ns) << i;
    const char *nearly = p->root.is_partial ? ", which is nearly complete" : "";

    history_tell(h, "points", "node %d writes %s, %.31s%s", o->writer, name, strrchr(o->key, '/') + 1,
                 p->root.needs_request ? ", which is partial" : nearly);
    *vector_add(&h->arena, &p->root.objects) = o->receipt;
    count_needs(j, &p->root, 1);
    check_kind_of_point(j, p);
    if (j->view && !p->root.needs_request)
        check_stale_partitions(j, p);
    note_objects_of_point(j, p);
    spare_if_harmed(j, p);
}

/* By the points that were there at that time. */
static bool has_newer_point(const struct bucket_judge *j, const struct judged_point *p, int64_t by_ms,
                            int64_t at_ns)
{
    for (int i = 0; i < j->points.n; i++) {
        const struct stored_object *o = j->points.v[i].object;

        if (j->points.v[i].confirmed_ns <= at_ns &&
            j->points.v[i].began_ns / NS_PER_MS >= p->began_ns / NS_PER_MS + by_ms &&
            strcmp(o->key, p->object->key) > 0)
            return true;
    }
    return false;
}

/* True if the point is complete or nearly complete, and only worse points had followed it by that time. */
static bool is_last_complete(const struct bucket_judge *j, const struct judged_point *p, int64_t at_ns)
{
    for (const struct judged_point *later = j->points.v; later < j->points.v + j->points.n; later++)
        if (later->confirmed_ns <= at_ns && !later->root.needs_request &&
            later->root.is_partial <= p->root.is_partial && strcmp(later->object->key, p->object->key) > 0)
            return false;
    return !p->root.needs_request;
}

static void on_put(struct bucket_judge *j, int node, struct stored_object *o, struct slice content)
{
    DEMAND(j->history, "points", !o->content.p || slice_eq(o->content, content), "node %d overwrites %s",
           node, o->key);
    if (o->removed_ns == NEVER)
        return;
    if (!o->content.p) /* otherwise a late request brings it back */
        o->written_ns = o->needed_ns = now_ns(j);
    o->content = arena_copy(&j->history->arena, content);
    o->writer = node;
    o->removed_ns = NEVER;
    if (o->kind == STORED_POINT) {
        DEMAND(j->history, "points", !o->receipt, "a late request brings back %s", o->key);
        tally_add(TALLY_bucket_points_that_come_late,
                  now_ns(j) - find_stamp_ns(j, o) > j->grace_ms / 2 * NS_PER_MS);
        count_unconfirmed_needs(j, o, 1);
    }
    struct stored_object *point = o->kind == STORED_RECEIPT ? stored_point_of_receipt(&j->objects, o) : NULL;

    if (point && point->removed_ns == NEVER && !point->receipt) {
        point->receipt = o;
        count_unconfirmed_needs(j, point, -is_stored(j, point));
        add_point(j, point);
    }
}

static void on_expiry(struct bucket_judge *j, int node, struct judged_point *p)
{
    struct bucket_history *h = j->history;
    const bool has_receipt = !p->object->receipt->harmed_ns;

    history_tell(h, "points", "node %d removes %s", node, p->root.name);
    DEMAND(h, "points",
           has_newer_point(j, p, j->has_wrong_clocks ? INT32_MIN : j->retention_ms, now_ns(j)) ||
               !has_receipt,
           "%s hasn't expired", p->root.name);
    DEMAND(h, "points", !is_last_complete(j, p, now_ns(j)) || !has_receipt, "%s is the last complete one",
           p->root.name);
    if (p->is_root)
        count_needs(j, &p->root, -1);
    for (int i = 0; i < p->root.objects.n && !p->is_root; i++) {
        p->root.objects.v[i]->unconfirmed_needs -= is_stored(j, p->object);
        p->root.objects.v[i]->spared_ns = now_ns(j);
    }
    p->is_root = false;
    tally_add(TALLY_bucket_points_expired, 1);
}

static void on_removal(struct bucket_judge *j, int node, struct stored_object *o)
{
    struct bucket_history *h = j->history;

    if (o->is_inherited) {
        DEMAND(h, "points", o->needs == 0, "node %d removes %s, which %s of the earlier cluster needs", node,
               o->key, o->needed_by);
    } else if (o->kind == STORED_POINT && !o->receipt) {
        count_unconfirmed_needs(j, o, -is_stored(j, o));
    } else if (o->kind == STORED_POINT) {
        on_expiry(j, node, find_point(j, o));
    } else if (o->kind != STORED_DRAFT) { /* it has no records, and nothing refers to it */
        DEMAND(h, "points", o->needs == 0, "node %d removes %s, which %s needs", node, o->key, o->needed_by);
        DEMAND(h, "points", now_ns(j) - o->needed_ns >= j->grace_ms * NS_PER_MS || o->is_cut_off,
               "node %d removes %s within the grace period: %s needed it at %.3f", node, o->key,
               o->needed_by ?: "its writer", SECONDS(o->needed_ns));
        tally_add(o->needed_by ? TALLY_bucket_objects_removed : TALLY_bucket_orphans_removed, 1);
    }
    o->removed_ns = now_ns(j);
    if (o->is_cut_off && o->unconfirmed_needs > 0) /* a late effect of that harm */
        j->harmed_ns = max(j->harmed_ns, o->harmed_ns = now_ns(j));
}

/* A round of the sweeper reads the state. A sweep then lists the drafts and the whole folder, and writes that it has waited for 0 ms. */
static void follow_sweeper(struct bucket_judge *j, int node, enum s3_action action, const char *name,
                           struct slice content)
{
    enum {
        WAITED_AT = 8 + 2 + 8 + 4
    }; /* after the header, the document's version and codec, the state's version, and the cluster */
    struct sweep_round *round = &j->rounds[node];
    const bool is_state = strcmp(name, "/sweep/state") == 0;

    if (action == S3_GET && is_state)
        *round = (struct sweep_round){.began_ns = now_ns(j)};
    round->has_listed_drafts |= action == S3_LIST && strcmp(name, "/drafts/") == 0;
    round->has_listed_all |= action == S3_LIST && strcmp(name, "/") == 0 && round->has_listed_drafts;
    if (action == S3_PUT && is_state && round->has_listed_all && get_be64(content.p + WAITED_AT) == 0) {
        j->swept_ns = max(j->swept_ns, round->began_ns);
        if (j->harmed_ns)
            history_tell(j->history, "points", "node %d ends the sweep of %.3f", node,
                         SECONDS(round->began_ns));
    }
}

static void on_request(void *arg, int node, enum s3_action action, const char *key, struct slice content)
{
    struct bucket_judge *j = arg;
    const char *folder = j->nodes[1]->cluster_id;
    const bool is_change = action == S3_PUT || action == S3_REMOVE;

    if (strncmp(key, folder, strlen(folder)) != 0) {
        DEMAND(j->history, "points", !is_change, "node %d changes %s, outside its folder", node, key);
        return;
    }
    if (node <= j->n)
        follow_sweeper(j, node, action, key + strlen(folder), content);
    struct stored_object *o = stored_object_named(&j->objects, key);

    if (o && (action == S3_GET ? bucket_judge_can_read(j, o) : action == S3_PUT && o->harmed_ns))
        o->readers |= NODE_BIT(node);
    if (!is_change)
        return;
    if (!o)
        DEMAND(j->history, "points", strstr(key, "/sweep/"), "node %d changes %s", node, key);
    else if (action == S3_PUT)
        on_put(j, node, o, content);
    else if (o->removed_ns == NEVER)
        on_removal(j, node, o);
}

static bool is_garbage(const struct bucket_judge *j, const struct stored_object *o, int64_t since_ns)
{
    if (o->is_inherited || (o->harmed_ns && !is_stored(j, o)))
        return false;
    if (o->kind != STORED_POINT)
        return o->needs + o->unconfirmed_needs == 0 && max(o->needed_ns, o->spared_ns) <= since_ns;
    if (o->receipt && !o->receipt->harmed_ns)
        return has_newer_point(j, find_point(j, o), j->retention_ms, since_ns) &&
               !is_last_complete(j, find_point(j, o), since_ns);
    for (int i = 0; i < j->points.n; i++)
        if (j->points.v[i].object->removed_ns <= since_ns && strcmp(j->points.v[i].object->key, o->key) > 0)
            return true;
    return false;
}

const char *bucket_judge_find_garbage(const struct bucket_judge *j, int64_t since_ns)
{
    for (int i = 0; i < j->objects.n; i++)
        if (j->objects.v[i]->removed_ns == NEVER && is_garbage(j, j->objects.v[i], since_ns))
            return j->objects.v[i]->key;
    return NULL;
}

void bucket_judge_note_harm(struct bucket_judge *j, int64_t until_ns)
{
    j->harmed_ns = max(j->harmed_ns, until_ns);
    for (int i = 0; i < j->objects.n; i++) {
        struct stored_object *o = j->objects.v[i];

        if (o->removed_ns != NEVER || o->harmed_ns || bucket_judge_can_read(j, o))
            continue;
        history_tell(j->history, "points", "HARM to %s, which %s needs", o->key,
                     o->needs ? o->needed_by : "no root");
        o->harmed_ns = now_ns(j);
        if (o->kind == STORED_POINT && !o->receipt && !o->is_inherited && !is_stored(j, o))
            count_unconfirmed_needs(j, o, -1);
        tally_add(TALLY_bucket_needed_objects_harmed, o->needs > 0);
    }
    for (int i = 0; i < j->points.n; i++)
        spare_if_harmed(j, &j->points.v[i]);
}

void bucket_judge_inherit(struct bucket_judge *j, const struct bucket_judge *earlier,
                          const struct folder_copy *folder)
{
    j->has_inherited = true;
    for (int i = 0; i < folder->n; i++) {
        struct stored_object *o = stored_object_named(&j->objects, folder->v[i].object->key);

        o->content = folder->v[i].object->content;
        o->removed_ns = NEVER;
        o->is_inherited = true;
    }
    for (const struct judged_point *p = earlier->points.v; p < earlier->points.v + earlier->points.n; p++) {
        struct stored_root root = {.name = p->root.name};
        bool is_whole = is_stored(j, p->object);

        *vector_add(&j->history->arena, &root.objects) = stored_object_named(&j->objects, p->object->key);
        for (int i = 0; i < p->root.objects.n && is_whole; i++) {
            is_whole = is_stored(j, p->root.objects.v[i]);
            *vector_add(&j->history->arena, &root.objects) =
                stored_object_named(&j->objects, p->root.objects.v[i]->key);
        }
        if (is_whole)
            count_needs(j, &root, 1);
    }
}

/* ---- the judge ---- */

static void after_event(struct sim_watcher *w)
{
    struct bucket_judge *j = container_of(w, struct bucket_judge, watcher);
    const struct image *image = bucket_judge_find_image(j);

    if (image && image->offset > j->offset)
        read_image(j, image);
    if (s3_server_faults(j->server)->delay_ppm && j->deceit_ns != s3_server_last_deceit(j->server))
        bucket_judge_note_harm(j, j->deceit_ns = s3_server_last_deceit(j->server));
}

static void before_change(struct sim_watcher *w, int node, const char *path, enum sim_change change)
{
    const struct bucket_judge *j = container_of(w, struct bucket_judge, watcher);

    if (j->harmed_ns && j->view && (change == SIM_RENAMES || change == SIM_REMOVES))
        bucket_judge_check_deletion(j, node, path);
}

/* What a node says is part of the story of each partition that it names. */
static void on_log_line(struct sim_watcher *w, int node, struct slice line)
{
    struct bucket_judge *j = container_of(w, struct bucket_judge, watcher);
    const bool is_about_bucket =
        memmem(line.p, line.len, "bucket", 6) || memmem(line.p, line.len, "restore", 7);

    history_tell(j->history, is_about_bucket ? "points" : "nodes", "node %d: %.*s", node,
                 (int)line.len - (line.p[line.len - 1] == '\n'), (const char *)line.p);
}

static void after_fault(struct sim_watcher *w, int node, const char *damage)
{
    struct bucket_history *h = container_of(w, struct bucket_judge, watcher)->history;

    history_tell(h, "", "FAULT on node %d: %s", node, damage ?: "it loses power");
}

void bucket_judge_begin(struct bucket_judge *j)
{
    struct heap *heap = j->history->arena.heap;

    j->objects = (struct stored_objects){.history = j->history, .codecs = codec_cache_new(heap)};
    map_init(&j->objects.by_id, heap, 1);
    j->watcher = (struct sim_watcher){.after_event = after_event,
                                      .before_change = before_change,
                                      .log_line = on_log_line,
                                      .after_fault = after_fault};
    sim_watch(j->history->s, &j->watcher);
    s3_server_watch(j->server, on_request, j);
}

void bucket_judge_end(struct bucket_judge *j)
{
    list_remove(&j->watcher.link);
    codec_cache_drop(j->objects.codecs);
}
