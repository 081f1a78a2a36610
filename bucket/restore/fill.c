/* Fills the topics and opens them, a portion at a time. A portion is a few topics that are restored together,
 * or one large topic.
 *
 * The schemas come first, and then the urgent topics. Among equals the small ones come first, so that most
 * topics open early. Then the order is that of the topics' ids, as in the pages and in the packs. So a
 * portion reads few pages, and the runs that its topics have in one pack take one request. */
#include "bucket/restore/internal.h"
#include "proto/order.h"
#include <stdlib.h>

#define SMALL_TOPIC_BYTES (INT64_C(1) << 30)
#define PORTION_BYTES     (INT64_C(32) << 30) /* a minute or two; a portion takes no further topic after that */

static int64_t topic_bytes(const struct restored_topic *t)
{
    return t->local_bytes + t->tiered_bytes;
}

/* A portion has only topics of one rank. A topic that lacks objects is likely to fail, so it comes last. */
static int rank_topic(const struct restored_topic *t)
{
    if (slice_is(t->saved->name, REGISTRY_TOPIC))
        return -1;
    return 4 * (t->lost_object != NULL) + 2 * (t->wish != RESTORE_URGENT) +
           (topic_bytes(t) > SMALL_TOPIC_BYTES);
}

static int compare_turns(const void *left, const void *right)
{
    const struct restored_topic *a = *(struct restored_topic *const *)left,
                                *b = *(struct restored_topic *const *)right;

    return rank_topic(a) - rank_topic(b) ?: compare_uuids(&a->saved->id, &b->saved->id);
}

/* Returns how many of the topics the next portion has. */
static int count_portion(const struct restore *r, struct restored_topic *const *v, int left)
{
    int64_t runs = 0, bytes = 0;
    int n = 0;

    for (; n < left && rank_topic(v[n]) == rank_topic(v[0]) && bytes < PORTION_BYTES;
         bytes += topic_bytes(v[n++])) {
        for (int32_t i = 0; i < v[n]->wanted.num_partitions; i++)
            runs += restore_estimate_runs(r, &v[n]->partitions[i]);
        if (n > 0 && runs > r->o.slice_runs)
            break;
    }
    return n;
}

/* Whoever continues the restore must know the holes too, or it would change a producer's id within a
 * transaction (download.c). */
static bool mark_damaged_topics(struct restore *r)
{
    struct topic_list damaged = {0};

    for (int i = 0; i < r->watched.n; i++)
        if (r->watched.v[i]->has_holes)
            *vector_add(&r->arena, &damaged) = r->watched.v[i];
    return restore_change_topics(r, damaged, RESTORE_MARK_DAMAGED);
}

static bool fill_slice(struct restore *r, void *arg)
{
    r->stalled_since = 0;
    return restore_check_begun_logs(r) && restore_fill_partitions(r);
}

/* The first slice of a large topic may have been complete hours ago, so all leaders are asked once more. */
static bool are_all_complete(struct restore *r, struct partition_list all)
{
    r->partitions = all;
    const bool are_complete = restore_are_complete(r);
    r->partitions = (struct partition_list){0};
    return are_complete;
}

static bool is_whole(const struct restored_topic *t)
{
    bool is_complete = is_being_filled(t);

    for (int32_t i = 0; i < t->wanted.num_partitions; i++)
        is_complete &= t->partitions[i].is_complete;
    return is_complete;
}

static bool open_topics(struct restore *r)
{
    struct topic_list whole = {0};

    for (int i = 0; i < r->watched.n; i++)
        if (is_being_filled(r->watched.v[i])) {
            ASSERT(is_whole(r->watched.v[i])); /* invariant 3 */
            *vector_add(&r->arena, &whole) = r->watched.v[i];
        }
    if (!restore_change_topics(r, whole, RESTORE_OPEN))
        return false;
    for (int i = 0; i < whole.n; i++) {
        r->plan.opened_topics += whole.v[i]->state == TOPIC_OTHER;
        if (whole.v[i]->state == TOPIC_OTHER && r->o.host.show_opened)
            r->o.host.show_opened(r->o.host.arg, whole.v[i]->wanted.name);
    }
    return true;
}

static bool restore_portion(struct restore *r)
{
    struct partition_list all = {0};
    bool has_work = false;

    if (!restore_update_topics(r) || !mark_damaged_topics(r))
        return false;
    for (int i = 0; i < r->watched.n; i++) {
        restore_add_partitions(r, r->watched.v[i], &all);
        has_work |= is_being_filled(r->watched.v[i]);
    }
    while (has_work && restore_load_slices(r, all, fill_slice, NULL))
        has_work = !are_all_complete(r, all);
    return !r->err && open_topics(r);
}

bool restore_fill_topics(struct restore *r)
{
    struct topic_list turns = {0};
    int64_t bytes_done = 0;

    if (!restore_update_topics(r))
        return false;
    if (!r->o.topic) /* another command may have created the topics */
        restore_check_names(r);
    each_value (topic, r->topics)
        if (topic->is_planned && !topic->failure)
            *vector_add(&r->arena, &turns) = topic;
    if (turns.n > 1)
        qsort(turns.v, (size_t)turns.n, sizeof(*turns.v), compare_turns);
    restore_begin_step(r, "Restoring records", r->plan.local_bytes + r->plan.tiered_bytes);
    for (int at = 0; at < turns.n && !r->err; at += r->watched.n) {
        r->watched =
            (struct topic_list){.v = turns.v + at, .n = count_portion(r, turns.v + at, turns.n - at)};
        if (!restore_portion(r))
            break;
        for (int i = 0; i < r->watched.n; i++)
            bytes_done += topic_bytes(r->watched.v[i]);
        restore_count_bytes(r,
                            bytes_done - r->progress.bytes_done); /* with what an earlier command has sent */
    }
    r->watched = r->topics;
    return !r->err;
}
