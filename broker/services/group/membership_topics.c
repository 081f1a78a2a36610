#include "broker/services/group/membership.h"
#include "proto/order.h"
#include <stdlib.h>

/* The topics that the members of a group subscribe to: notices when they change, and prepares them for an
 * assignor. */

/* ---- Hashes ---- */

static const struct image_topic *find_topic(const struct step *s, struct slice name)
{
    return group_topic_by_name(s->gs, name);
}

/* Sets subscribed_topic.leaving to the number of lists with that topic that lose their last member when the
 * members in `gone` leave. The caller must reset these counts to 0. */
static void count_leaving_lists(struct modern_group *mg, struct modern_member *const *gone, int32_t gone_n)
{
    for (int32_t i = 0; i < gone_n; i++) {
        struct topic_list *l = gone[i]->list;

        if (l && ++l->leaving == l->members)
            each_value (topic, l->topics)
                ((struct subscribed_topic *)map_get(&mg->topics, topic))->leaving++;
    }
    for (int32_t i = 0; i < gone_n; i++)
        if (gone[i]->list)
            gone[i]->list->leaving = 0;
}

int64_t topics_hash(const struct step *s, struct modern_group *mg, struct modern_member *const *gone,
                    int32_t gone_n, const struct modern_member *m)
{
    VECTOR(const struct image_topic *) topics = {0};

    count_leaving_lists(mg, gone, gone_n);
    if (mg)
        map_each (struct subscribed_topic, sub, &mg->topics) {
            const bool stays = sub->lists > sub->leaving;
            const struct image_topic *t = stays ? find_topic(s, sub->name) : NULL;

            sub->leaving = 0;
            if (t && !(m && topic_names_has(&m->topics, sub->name))) /* the next loop adds m's topics */
                *vector_add(&s->fx->arena, &topics) = t;
        }
    for (int32_t i = 0; m && i < m->topics.n; i++) {
        const struct image_topic *t = find_topic(s, m->topics.v[i]);
        if (t)
            *vector_add(&s->fx->arena, &topics) = t;
    }
    return metadata_hash(s->gs, mg, topics.v, topics.n);
}

bool membership_needs_epoch(struct step *s, struct modern_group *mg, struct modern_member *old,
                            const struct modern_member *m, bool changed, int64_t *hash)
{
    if (!changed && mg && mg->images == s->gs->images)
        return false; /* the hash was already checked against this metadata image */
    *hash = topics_hash(s, mg, &old, old != NULL, m);
    if (changed || !mg || *hash != mg->topics_hash) {
        rebalance_note_if_first(s, REBALANCE_SUBSCRIPTION);
        return true;
    }
    mg->images = s->gs->images;
    return false;
}

/* ---- Topics that exist ---- */

struct assignment assignment_existing(const struct step *s, struct assignment all)
{
    struct assignment some = assignment_alloc(&s->fx->arena, all.n);

    while (all.n > 0) {
        struct assignment topic = assignment_next_topic(&all);
        const struct image_topic *t = group_topic_by_id(s->gs, topic.v[0].topic_id);

        for (int32_t i = 0; t && i < topic.n && topic.v[i].partition < (int32_t)t->partitions.count; i++)
            some.v[some.n++] = topic.v[i];
    }
    return some;
}

struct uuid *sorted_topic_ids(const struct step *s, const struct names *names, int32_t *n)
{
    struct uuid *ids = arena_array(&s->fx->arena, ids[0], names->n);

    *n = 0;
    each_value (name, *names) {
        const struct image_topic *t = find_topic(s, name);
        if (t)
            ids[(*n)++] = t->id;
    }
    qsort(ids, (size_t)*n, sizeof(ids[0]), compare_uuids);
    return ids;
}

/* ---- The input and the result of an assignor ---- */

static int topic_order(const void *a, const void *b)
{
    return compare_uuids(&((const struct assignor_topic *)a)->id, &((const struct assignor_topic *)b)->id);
}

/* For each member, finds the index of the first member with the same list of topics, which may be the member
 * itself. */
static int32_t *first_with_list(const struct step *s, struct modern_member *const *members, int32_t n)
{
    int32_t *first = arena_array(&s->fx->arena, first[0], n);
    struct map seen; /* address of a list's names → its first member's entry in `first` */

    map_init(&seen, s->gs->heap, s->gs->seed);
    for (int32_t i = 0; i < n; i++) {
        struct slice address = slice_of(&members[i]->topics.v, sizeof(members[i]->topics.v));
        const int32_t *earlier = members[i]->topics.n > 0 ? map_get(&seen, address) : NULL;

        first[i] = earlier ? *earlier : i;
        if (!earlier && members[i]->topics.n > 0)
            (void)map_put(&seen, address, &first[i]);
    }
    map_drop(&seen);
    return first;
}

/* Fills t->topics with the subscribed topics that exist, sorted by id, and maps each one's name to its entry
 * in `index`. Each shared list of topics is read only once, for its `first` member. */
static void collect_task_topics(const struct step *s, struct modern_member *const *members,
                                const int32_t *first, struct assignor_task *t, struct map *index)
{
    for (int32_t i = 0; i < t->members_n; i++) {
        if (first[i] != i)
            continue;
        each_value (name, members[i]->topics) {
            const struct image_topic *topic = map_get(index, name) ? NULL : find_topic(s, name);
            if (topic)
                (void)map_put(index, topic->name, (void *)topic);
        }
    }
    t->topics = arena_array(t->arena, t->topics[0], index->count);
    map_each (const struct image_topic, topic, index)
        t->topics[t->topics_n++] =
            (struct assignor_topic){.id = topic->id, .partitions = (int32_t)topic->partitions.count};
    qsort(t->topics, (size_t)t->topics_n, sizeof(t->topics[0]), topic_order);
    for (int32_t i = 0; i < t->topics_n; i++)
        (void)map_put(index, group_topic_by_id(s->gs, t->topics[i].id)->name, &t->topics[i]);
}

/* Fills in the topics that exist, and which of them each member subscribes to. Members with the same list of
 * topics share one array of indices. */
static void fill_task_topics(const struct step *s, struct modern_member *const *members,
                             struct assignor_task *t)
{
    const int32_t *first = first_with_list(s, members, t->members_n);
    struct map index; /* name → its entry in t->topics */

    map_init(&index, s->gs->heap, s->gs->seed);
    collect_task_topics(s, members, first, t, &index);
    for (int32_t i = 0; i < t->members_n; i++) {
        struct assignor_member *to = &t->members[i];

        if (first[i] == i) {
            int32_t *mine = arena_array(t->arena, mine[0], members[i]->topics.n);
            each_value (name, members[i]->topics) {
                const struct assignor_topic *topic = map_get(&index, name);
                if (topic)
                    mine[to->topics_n++] = (int32_t)(topic - t->topics);
            }
            qsort(mine, (size_t)to->topics_n, sizeof(mine[0]), compare_int32s);
            to->topics = mine;
        }
        to->topics = t->members[first[i]].topics;
        to->topics_n = t->members[first[i]].topics_n;
        for (int32_t j = 0; j < to->topics_n; j++)
            t->topics[to->topics[j]].subscribers++;
    }
    map_drop(&index);
}

struct assignor_task membership_assignor_task(const struct step *s, struct modern_member *const *members,
                                              int32_t n)
{
    struct assignor_task task = {.arena = &s->fx->arena, .members_n = n};

    task.members = arena_array(task.arena, task.members[0], n);
    for (int32_t i = 0; i < n; i++)
        task.members[i] = (struct assignor_member){
            .id = members[i]->id, .instance_id = members[i]->instance_id, .before = members[i]->target};
    fill_task_topics(s, members, &task);
    return task;
}

void membership_record_targets(struct step *s, const struct group_type *type, struct slice group,
                               struct modern_member *const *members, const struct assignor_task *task,
                               int32_t epoch)
{
    for (int32_t i = 0; i < task->members_n; i++)
        if (!members[i]->has_target || !assignment_same(members[i]->target, task->members[i].after))
            type->membership->record_target(s, group, members[i]->id, task->members[i].after);
    membership_record_target_epoch(s, type, group, epoch, s->now.wall_ms);
}
