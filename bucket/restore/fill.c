/* Fills the topics and opens them, a portion at a time. A portion is a few topics that are restored together,
 * or one large topic.
 *
 * The schemas come first, and then the urgent topics. Among equally urgent topics the small ones come first,
 * so that most topics open early. Beyond that, the order is that of the topics' ids, as in the pages and in
 * the packs. So a portion reads few pages, and the runs that its topics have in one pack take one request. */
#include "bucket/restore/internal.h"
#include "proto/order.h"
#include <stdlib.h>

#define SMALL_TOPIC_BYTES (INT64_C(1) << 30)
/* A portion takes no further topic once it has this many bytes, which are restored in a minute or two. */
#define PORTION_BYTES     (INT64_C(32) << 30)

static int64_t topic_bytes(const struct restored_topic *t)
{
    return t->local_bytes + t->tiered_bytes;
}

/* Returns the topic's rank. Lower ranks are restored first, and a portion has only topics of one rank. A
 * topic that lacks objects is likely to fail, so it comes last. */
static int rank_topic(const struct restored_topic *t)
{
    const bool lacks_objects = t->lost_object != NULL;
    const bool can_wait = t->wish != RESTORE_URGENT;
    const bool is_large = topic_bytes(t) > SMALL_TOPIC_BYTES;

    if (slice_is(t->saved->name, REGISTRY_TOPIC))
        return -1;
    return 4 * lacks_objects + 2 * can_wait + is_large;
}

static int compare_turns(const void *left, const void *right)
{
    const struct restored_topic *a = *(struct restored_topic *const *)left;
    const struct restored_topic *b = *(struct restored_topic *const *)right;

    if (rank_topic(a) != rank_topic(b))
        return rank_topic(a) - rank_topic(b);
    return compare_uuids(&a->saved->id, &b->saved->id);
}

/* Returns how many of the `n_left` topics `v` form the next portion. A portion of several topics must fit
 * into one slice. */
static int count_portion(const struct restore *r, struct restored_topic *const *v, int n_left)
{
    int64_t n_runs = 0;
    int64_t bytes = 0;
    int n = 0;

    while (n < n_left && rank_topic(v[n]) == rank_topic(v[0]) && bytes < PORTION_BYTES) {
        for (int32_t i = 0; i < v[n]->wanted.num_partitions; i++)
            n_runs += restore_estimate_runs(r, &v[n]->partitions[i]);
        if (n > 0 && n_runs > r->o.slice_runs)
            break;
        bytes += topic_bytes(v[n]);
        n++;
    }
    return n;
}

/* Has the controller remember which topics are restored with holes. A command that continues such a topic
 * must look for the holes too, because the producers' ids depend on them (download.c). Otherwise that command
 * would change a producer's id within a transaction. */
static bool mark_damaged_topics(struct restore *r)
{
    struct topic_list damaged = {0};

    each_value (t, r->watched)
        if (t->has_holes)
            *vector_add(&r->arena, &damaged) = t;
    return restore_change_topics(r, damaged, RESTORE_MARK_DAMAGED);
}

static bool fill_slice(struct restore *r, void *arg)
{
    r->stalled_since = 0;
    return restore_check_begun_logs(r) && restore_fill_partitions(r);
}

/* Asks all leaders once more whether their partitions are complete. The first slice of a large topic may have
 * been filled hours ago, and a replica may have lost records since. */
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

/* Lets clients into those topics of the portion that haven't failed. */
static bool open_topics(struct restore *r)
{
    struct topic_list whole = {0};

    each_value (t, r->watched)
        if (is_being_filled(t)) {
            ASSERT(is_whole(t)); /* invariant 3 */
            *vector_add(&r->arena, &whole) = t;
        }
    if (!restore_change_topics(r, whole, RESTORE_OPEN))
        return false;
    each_value (t, whole) {
        if (t->state != TOPIC_OTHER) /* an open topic no longer counts as the restore's own */
            continue;
        r->plan.opened_topics++;
        if (r->o.host.show_opened)
            r->o.host.show_opened(r->o.host.arg, t->wanted.name);
    }
    return true;
}

/* Fills the topics in r->watched, again and again until all their partitions are complete at once. Then opens
 * the topics. */
static bool restore_portion(struct restore *r)
{
    struct partition_list all = {0};
    bool has_work = false;

    if (!restore_update_topics(r) || !mark_damaged_topics(r))
        return false;
    each_value (t, r->watched) {
        restore_add_partitions(r, t, &all);
        has_work |= is_being_filled(t);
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
        /* The progress jumps to the portion's end, which includes what an earlier command has sent. */
        each_value (t, r->watched)
            bytes_done += topic_bytes(t);
        restore_count_bytes(r, bytes_done - r->progress.bytes_done);
    }
    r->watched = r->topics;
    return !r->err;
}
