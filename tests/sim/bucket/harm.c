/* What the judge knows of objects that the bucket has lost, archived or hidden, and demand 7 of judge.h. */
#include "judge.h"
#include "tests/sim/damage/stored_files.h"
#include "tests/sim/tally.h"
#include <stdlib.h>

bool bucket_judge_can_read(const struct bucket_judge *j, const struct stored_object *o)
{
    const struct s3_object *stored = s3_server_find(j->server, o->key);

    return stored && stored->hidden_until <= sim_now(j->history->s) &&
           (!stored->is_archived || o->kind == STORED_RECEIPT); /* its name is enough */
}

int64_t bucket_judge_last_fault(const struct bucket_judge *j)
{
    return j->harmed_ns ? max(j->harmed_ns, s3_server_last_deceit(j->server)) : 0;
}

struct folder_copy bucket_judge_copy_folder(const struct bucket_judge *j)
{
    struct folder_copy copy = {0};

    for (int i = 0; i < j->objects.n; i++) {
        const struct stored_object *o = j->objects.v[i];
        const struct s3_object *stored = o->removed_ns == NEVER ? s3_server_find(j->server, o->key) : NULL;

        if (stored)
            *vector_add(&j->history->arena, &copy) = (struct copied_object){o, stored->is_archived};
    }
    return copy;
}

/* ---- what is lost ---- */

static struct stored_object *unless_readable(const struct bucket_judge *j, struct stored_object *o)
{
    return o && o->harmed_ns && !bucket_judge_can_read(j, o) ? o : NULL;
}

static struct stored_object *find_loss_of_run(const struct bucket_judge *j, const struct stored_run *run)
{
    return unless_readable(j, run->catalog) ?: unless_readable(j, run->page) ?: unless_readable(j, run->pack);
}

static struct stored_object *find_lost_run(const struct bucket_judge *j, const struct stored_runs *runs,
                                           uint64_t series, int64_t first, int64_t end)
{
    struct stored_object *lost = NULL;

    for (const struct stored_run *run = runs->v; run < runs->v + runs->n && !lost; run++)
        if (run->series == series && max(first, run->first) < min(end, run->end))
            lost = find_loss_of_run(j, run);
    return lost;
}

const struct stored_object *judged_point_find_loss(const struct bucket_judge *j, const struct judged_point *p,
                                                   const struct uuid *topic)
{
    const struct stored_root *root = &p->root;
    const struct stored_object *lost = NULL;

    for (int i = 0; i < root->objects.n && !lost; i++)
        if (root->objects.v[i]->kind == STORED_SNAPSHOT)
            lost = unless_readable(j, root->objects.v[i]);
    for (const struct stored_partition *in = root->partitions.v;
         in < root->partitions.v + root->partitions.n && !lost; in++)
        if (!topic || uuid_eq(*topic, in->topic))
            lost = find_lost_run(j, &in->tiered, 0, in->start, in->runs_from)
                       ?: find_lost_run(j, &root->runs, in->series, in->runs_from, in->end);
    return lost;
}

const struct judged_point *bucket_judge_find_newest_complete(const struct bucket_judge *j)
{
    const struct judged_point *newest = NULL;

    for (const struct judged_point *p = j->points.v; p < j->points.v + j->points.n; p++)
        if (!p->root.needs_request && (!newest || strcmp(p->object->key, newest->object->key) > 0) &&
            bucket_judge_can_read(j, p->object) && bucket_judge_can_read(j, p->object->receipt))
            newest = p;
    return newest;
}

/* ---- tiered records on the disks ---- */

static const struct viewed_partition *find_viewed(const struct bucket_judge *j, const struct judged_tier *t)
{
    const struct viewed_partition *p = j->view->partitions;

    while (p < j->view->partitions + j->view->n_partitions &&
           !(uuid_eq(p->topic_id, t->topic) && p->name.index == t->index))
        p++;
    return p < j->view->partitions + j->view->n_partitions ? p : NULL;
}

/* True if each offset from `first` to `end` is in the log of one of these nodes. A segment may still have bytes
 * before its log's start, but the replica has given those up, for example because some were damaged. */
static bool do_disks_have(const struct bucket_judge *j, const struct viewed_partition *p, uint32_t nodes,
                          int64_t first, int64_t end)
{
    struct arena a;

    arena_init(&a, j->history->arena.heap, SIZE_MAX);
    for (int64_t before = -1; first < end && first > before;) {
        before = first;
        for (int node = 1; node <= j->n; node++) {
            if (!(nodes & NODE_BIT(node)))
                continue;
            const struct replica_files r = replica_files_read(j->history->s, &a, node, &p->name);

            for (const struct stored_batch *b = r.batches.v; b < r.batches.v + r.batches.n; b++)
                first = max(b->view.base_offset, r.log_start) <= first && first <= b->view.last_offset
                            ? b->view.last_offset + 1
                            : first;
        }
    }
    arena_drop(&a);
    return first >= end;
}

/* After an unclean election, such a leader needs the catalog before it can lead. And only a leader writes a new catalog. */
static bool is_leader_behind_tier(const struct bucket_judge *j, const struct viewed_partition *p,
                                  const struct judged_tier *t)
{
    struct arena a;

    arena_init(&a, j->history->arena.heap, SIZE_MAX);
    const bool is_behind =
        p->state.leader > 0 && replica_files_read(j->history->s, &a, p->state.leader, &p->name).end < t->end;

    arena_drop(&a);
    return is_behind;
}

const struct stored_object *bucket_judge_find_gone_records(const struct bucket_judge *j)
{
    for (const struct judged_tier *t = j->tiers.v; t < j->tiers.v + j->tiers.n; t++) {
        const struct viewed_partition *p = find_viewed(j, t);

        for (const struct stored_run *run = t->root.runs.v; p && run < t->root.runs.v + t->root.runs.n;
             run++) {
            const struct stored_object *lost = find_loss_of_run(j, run);

            if (lost && lost == run->catalog && is_leader_behind_tier(j, p, t))
                return lost;
            if (lost && !do_disks_have(j, p, p->state.replicas & ~j->view->absent, max(run->first, t->start),
                                       run->end))
                return lost;
        }
    }
    return NULL;
}

/* A follower that has to start its log anew keeps such a copy of a segment. */
static bool is_set_aside(const struct bucket_judge *j, int node, const struct known_log *log, int64_t offset)
{
    struct arena *a = &j->history->arena;
    const struct stored_files files =
        stored_files_list(j->history->s, a, node, DISKS_ROOT, "/weir-set-aside.");
    const char *partition = arena_printf(a, ".%s.", log->name);

    for (int i = 0; i < files.n; i++) {
        const char *name = strstr(files.v[i].path, partition);

        if (name && strtoll(name + strlen(partition), NULL, 10) <= offset)
            return true;
    }
    return false;
}

/* A node that has read the pack, or has put it back, has found it by some catalog. No check can foresee the loss of a later catalog. */
static void check_offload(const struct bucket_judge *j, const struct judged_tier *t,
                          const struct viewed_partition *p, int node, const struct stored_segment *s)
{
    const struct known_log *log = history_find_log(j->history, t->topic, t->index);

    for (const struct stored_run *run = t->root.runs.v; run < t->root.runs.v + t->root.runs.n; run++) {
        const int64_t first = max(max(run->first, s->base), max(t->start, log->deletable_below)),
                      end = min(run->end, s->end);
        const struct stored_object *lost = first < end ? find_loss_of_run(j, run) : NULL;

        tally_add(TALLY_bucket_offloads_after_harm, first < end);
        DEMAND(j->history, log->name,
               !lost || (lost->readers | run->pack->readers) & NODE_BIT(node) ||
                   is_set_aside(j, node, log, first) ||
                   do_disks_have(j, p, p->state.replicas & ~NODE_BIT(node), first, end),
               "node %d deletes the last copy of %" PRId64 " to %" PRId64
               ", although it has never read %s, which is lost since %.3f",
               node, first, end, lost->key, (double)lost->harmed_ns / NS_PER_S);
    }
}

void bucket_judge_check_deletion(const struct bucket_judge *j, int node, const char *path)
{
    if (strcmp(strrchr(path, '.') ?: "", ".log") != 0)
        return;
    for (const struct judged_tier *t = j->tiers.v; t < j->tiers.v + j->tiers.n; t++) {
        const struct viewed_partition *p = find_viewed(j, t);
        struct arena a;

        if (!p || !strstr(path, p->folder) || !history_find_log(j->history, t->topic, t->index))
            continue;
        arena_init(&a, j->history->arena.heap, SIZE_MAX);
        const struct replica_files r = replica_files_read(j->history->s, &a, node, &p->name);

        for (int i = 0; i < r.segments.n; i++)
            if (strcmp(r.segments.v[i].path, path) == 0)
                check_offload(j, t, p, node, &r.segments.v[i]);
        arena_drop(&a);
    }
}
