/* Decides which deleted topics the metadata remembers (kinds/deleted_topics.h), and for how long.
 *
 * A deleted topic is forgotten after deleted.topic.retention.ms. But an application's tests may delete
 * thousands of topics in that time, and each takes memory on every node, and directories on the brokers. So
 * the entries have a limit. Above the limit, the user who has the most entries loses the oldest of them, and
 * so can't push out another team's topic. */
#include "metadata/kinds/deleted_topics.h"
#include "base/containers/map.h"
#include "metadata/decide/decide.h"
#include <stdlib.h>

enum {
    KEPT_BYTES = 2 << 20, /* the limit: about 7,000 small topics, or 20,000 partitions */
    /* Entries are forgotten only every few seconds. In between, a deletion adds no entry beyond this. */
    KEPT_BYTES_MAX = 4 * KEPT_BYTES,
    /* An entry is one record of a snapshot, and an undeletion is one request. Kafka's CreateTopics has the
     * same limit. */
    KEPT_PARTITIONS_MAX = 10000
};

void emit_topic_removal(const struct image *tip, struct ctl_out *o, const struct image_topic *t)
{
    const bool has_room =
        t->partitions.count <= KEPT_PARTITIONS_MAX && tip->deleted_topics.bytes < KEPT_BYTES_MAX;
    const bool is_kept = o->rules->keep_deleted_ms > 0 && has_room;

    if (is_kept) {
        ctl_emit(o, RECORD_NO_OP, false)->no_op = (struct NoOpRecord){
            .topic_id = t->id, .deleted_ms = max(o->now_ms, 1), .deleted_by = o->user.name};
        o->cost += (int)t->partitions.count / 4; /* replay copies the partitions into the entry */
    }
    ctl_emit(o, RECORD_REMOVE_TOPIC, is_kept)->remove_topic.topic_id = t->id;
    o->cost++; /* replay also removes the topic's names and settings */
}

void emit_forgetting(struct ctl_out *o, struct uuid deleted_id, bool glued)
{
    ctl_emit(o, RECORD_NO_OP, glued)->no_op = (struct NoOpRecord){.topic_id = deleted_id};
}

/* ---- forgetting ---- */

/* An entry that may be forgotten for lack of room. */
struct candidate {
    const struct image_deleted_topic *topic;
    size_t newer_bytes; /* the memory of the newer entries of the same owner */
};

static size_t entry_bytes(const struct image_deleted_topic *d)
{
    return sizeof(*d) + d->records.len;
}

static int compare_newest_first(const void *a, const void *b)
{
    const struct image_deleted_topic *x = ((const struct candidate *)a)->topic;
    const struct image_deleted_topic *y = ((const struct candidate *)b)->topic;

    if (x->deleted_ms != y->deleted_ms)
        return x->deleted_ms > y->deleted_ms ? -1 : 1;
    return memcmp(x->id.b, y->id.b, sizeof(x->id.b));
}

/* Sorts the entries first that have the best claim to stay. */
static int compare_claims(const void *a, const void *b)
{
    const struct candidate *x = a;
    const struct candidate *y = b;

    if (x->newer_bytes != y->newer_bytes)
        return x->newer_bytes < y->newer_bytes ? -1 : 1;
    return compare_newest_first(a, b);
}

/* Forgets the entries that exceed KEPT_BYTES. All owners keep their newest entries up to the same size. */
static void forget_surplus(struct candidate *v, int n, struct ctl_out *o)
{
    struct map bytes_by_owner;
    size_t bytes = 0;

    qsort(v, (size_t)n, sizeof(*v), compare_newest_first);
    map_init(&bytes_by_owner, o->work->heap, ctl_random(o));
    for (struct candidate *c = v; c < v + n; c++) {
        const struct slice owner = c->topic->owner.p ? c->topic->owner : SLICE("");
        size_t *sum = map_get(&bytes_by_owner, owner);

        if (!sum) {
            sum = arena_alloc(o->work, sizeof(*sum));
            map_put(&bytes_by_owner, owner, sum);
        }
        c->newer_bytes = *sum;
        *sum += entry_bytes(c->topic);
    }
    map_drop(&bytes_by_owner);

    qsort(v, (size_t)n, sizeof(*v), compare_claims);
    for (const struct candidate *c = v; c < v + n; c++) {
        bytes += entry_bytes(c->topic);
        if (bytes > KEPT_BYTES)
            emit_forgetting(o, c->topic->id, false);
    }
}

void decide_forget_deleted_topics(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    struct image_deleted_topics all = image_deleted_topics_all(tip);
    const bool is_over_limit = tip->deleted_topics.bytes > KEPT_BYTES;
    VECTOR(struct candidate) candidates = {0};

    for (const struct image_deleted_topic *d; (d = image_deleted_topics_next(&all));) {
        if (deleted_topic_successor(tip, d)) /* the undeletion needs the entry */
            continue;
        if (d->deleted_ms > o->now_ms && o->now_ms > 0) /* an earlier controller's clock was ahead */
            ctl_emit(o, RECORD_NO_OP, false)->no_op = (struct NoOpRecord){
                .topic_id = d->id, .deleted_ms = o->now_ms, .deleted_by = arena_copy(o->work, d->deleted_by)};
        else if (o->now_ms - d->deleted_ms >= o->rules->keep_deleted_ms)
            emit_forgetting(o, d->id, false);
        else if (is_over_limit)
            vector_add(o->work, &candidates)->topic = d;
    }
    if (candidates.n > 0)
        forget_surplus(candidates.v, candidates.n, o);
}
