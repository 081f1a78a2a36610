/* Reads a restore point from the bucket as a consumer would read it after a restore. So each point is judged, and not only the one
 * that a seed restores. */
#include "base/check.h"
#include "judge.h"
#include "log/producers/marker.h"
#include "proto/bigend.h"
#include "tests/sim/tally.h"

static const struct stored_partition *find_partition(const struct judged_point *p, struct uuid topic,
                                                     int index)
{
    for (int i = 0; i < p->root.partitions.n; i++)
        if (uuid_eq(p->root.partitions.v[i].topic, topic) && p->root.partitions.v[i].index == index)
            return &p->root.partitions.v[i];
    return NULL;
}

const struct stored_partition *judged_point_find(const struct judged_point *p, const struct known_log *log)
{
    const struct stored_partition *in = find_partition(p, log->id, log->index);

    return in && log->topic == RISKY && (p->began_ns <= log->elected_ns || in->is_stale) ? NULL : in;
}

static struct stored_batches read_batches(struct bucket_history *h, const struct judged_point *p,
                                          const struct stored_partition *in, const char *name,
                                          struct arena *a)
{
    struct stored_batches batches = {0};
    int64_t end = stored_runs_read(&in->tiered, 0, in->start, in->runs_from, a, &batches);

    history_tell(h, name, "%s has %" PRId64 " to %" PRId64 ", from %" PRId64 " on in series %04x",
                 p->root.name, in->start, in->end, in->runs_from, (uint16_t)in->series);
    if (end == in->runs_from)
        end = stored_runs_read(&p->root.runs, in->series, in->runs_from, in->end, a, &batches);
    DEMAND(h, name, end == in->end, "%s has no run for offset %" PRId64, p->root.name, end);
    return batches;
}

static enum visibility find_visibility(const struct stored_batches *batches, int i)
{
    const struct batch_view *v = &batches->v[i];
    struct marker m;

    if (!(v->attributes & BATCH_TRANSACTIONAL))
        return VISIBLE;
    for (; i < batches->n; i++)
        if (batches->v[i].producer_id == v->producer_id && batches->v[i].attributes & BATCH_CONTROL &&
            marker_read(&batches->v[i], &m))
            return m.commit ? VISIBLE : ABORTED;
    return UNDECIDED;
}

/* In Kafka's format, the key of a committed offset begins with the type 1 and ends with the partition. Its value has a version first. */
static void read_group_offsets(const struct stored_batches *batches, int64_t offsets[PARTS])
{
    for (int i = 0; i < batches->n; i++) {
        struct record_iter it;
        struct record r;

        if (batches->v[i].attributes & BATCH_CONTROL || find_visibility(batches, i) != VISIBLE)
            continue;
        record_iter_open(&it, NULL, NULL, &batches->v[i], batches->v[i].len);
        while (record_next(&it, &r) == E_OK) {
            const int32_t partition =
                get_be16(r.key.p) == 1 ? (int32_t)get_be32(r.key.p + r.key.len - 4) : -1;

            ASSERT(partition < PARTS);
            if (partition >= 0) /* the record of a group's owner has -1 too */
                offsets[partition] = r.value.p ? (int64_t)get_be64(r.value.p + 2) : 0;
        }
        record_iter_close(&it);
    }
}

/* Tiered records are in each point, whatever backup.enable says. */
static void check_tier_is_named(struct bucket_history *h, const struct judged_point *p,
                                const struct known_log *log, const struct stored_partition *in)
{
    int64_t tier_end = 0;

    for (const struct past_upload *u = log->uploads.v; u < log->uploads.v + log->uploads.n; u++)
        if (log->tier_removed_ns < u->committed_ns && u->committed_ns < p->began_ns)
            tier_end = u->change.start < u->change.end ? u->change.end : 0;
    if (tier_end == 0 || in->is_stale)
        return;
    DEMAND(h, log->name, in->end >= tier_end, "%s ends at %" PRId64 ", before what was tiered", p->root.name,
           in->end);
    history_check_start(h, log, min(in->start, tier_end), p->root.name);
    tally_add(TALLY_bucket_tiers_in_points_without_backup, p->left_out >> log->number & 1);
}

struct cut judged_point_begin_cut(struct bucket_history *h, const struct judged_point *p, const char *name)
{
    struct cut cut = history_begin_cut(h, name, p->began_ns);

    cut.is_partial = p->root.needs_request;
    for (int i = 0; i < h->logs.n; i++) {
        const struct stored_partition *in = find_partition(p, h->logs.v[i]->id, h->logs.v[i]->index);
        const bool is_left_out = p->left_out >> i & 1;

        cut.logs[i].is_stale = is_left_out || (in && in->is_stale);
        cut.is_partial |= is_left_out && h->logs.v[i]->topic < TOPICS;
    }
    return cut;
}

void bucket_judge_check_point(struct bucket_judge *j, const struct judged_point *p)
{
    struct bucket_history *h = j->history;
    struct cut cut = judged_point_begin_cut(h, p, p->root.name);
    const struct stored_partition *in;
    struct stored_batches batches;
    struct arena a;

    arena_init(&a, h->arena.heap, SIZE_MAX);
    for (int i = 0; i < h->logs.n; i++) {
        struct known_log *log = h->logs.v[i];

        DEMAND(h, log->name,
               find_partition(p, log->id, log->index) || log->created_ns >= p->began_ns ||
                   log->deleted_ns <= p->object->written_ns,
               "%s lacks this partition", cut.name);
        if (!(in = judged_point_find(p, log)))
            continue;
        struct reading r = {.log = log, .source = cut.name, .next = in->start, .cut = &cut};

        batches = read_batches(h, p, in, log->name, &a);
        for (int k = 0; k < batches.n; k++)
            history_read_batch(h, &r, &batches.v[k], find_visibility(&batches, k));
        cut.logs[i] = (struct cut_log){true, in->start, in->end, cut.logs[i].is_stale};
        check_tier_is_named(h, p, log, in);
    }
    if ((in = find_partition(p, j->offsets_topic, 0))) {
        batches = read_batches(h, p, in, "__consumer_offsets-0", &a);
        read_group_offsets(&batches, cut.group_offsets);
    }
    cut.has_group = true;
    history_check_cut(h, &cut);
    arena_drop(&a);
    tally_add(TALLY_bucket_points, 1);
    tally_add(TALLY_bucket_partial_points, p->root.needs_request);
    tally_add(TALLY_bucket_nearly_complete_points, p->root.is_partial && !p->root.needs_request);
}
