#include "metadata/decide/walk.h"
#include "base/check.h"

enum { SEEN_COST = 4 }; /* visiting this many uncached partitions costs as much as one record */

struct walk *walk_get_state(struct ctl_out *o)
{
    if (!o->state)
        o->state = arena_alloc(o->arena, sizeof(struct walk));
    return o->state;
}

static void advance_to_next_topic(struct walk *w, int32_t from)
{
    w->topic = image_topics_next(&w->topics);
    w->over = !w->topic;
    if (w->topic)
        w->partitions = image_partitions_from(w->topic, from);
}

void walk_resume(struct walk *w, const struct image *tip, struct ctl_out *o)
{
    w->begun = true;
    w->out = o;
    if (w->over)
        return;
    w->topics = image_topics_from(tip, w->name);
    advance_to_next_topic(w, w->index);
    if (w->name.p) /* no other decision runs between two steps, so the topic still exists */
        ASSERT(w->topic && slice_eq(w->topic->name, w->name));
}

void walk_resume_set(struct walk *w, const struct image *tip, struct ctl_out *o, int32_t set)
{
    w->begun = w->is_over_set = true;
    w->out = o;
    w->set = set_partitions_from(tip, set, w->name, w->index);
}

/* Saves the position for the next step. The topic's name is copied only if it has changed. */
static void save_position(struct walk *w, int32_t index)
{
    if (!w->name.p || !slice_eq(w->name, w->topic->name))
        w->name = arena_copy(w->out->arena, w->topic->name);
    w->index = index;
}

/* Returns the current topic's next partition. At the topic's end, returns NULL and goes on to the next topic. */
static const struct image_partition *next_of_all(struct walk *w)
{
    const struct image_partition *p = image_partitions_next(&w->partitions);

    if (!p) {
        w->out->cost++;
        advance_to_next_topic(w, 0);
    }
    return p;
}

static const struct image_partition *next_of_set(struct walk *w)
{
    const struct image_partition *p = set_partitions_next(&w->set);

    w->out->cost += p && w->set.topic != w->topic;
    w->topic = w->set.topic;
    w->over = !p;
    return p;
}

const struct image_partition *walk_next(struct walk *w)
{
    while (!w->over) {
        const struct image_partition *p = w->is_over_set ? next_of_set(w) : next_of_all(w);

        if (!p)
            continue;
        if (ctl_pause(w->out)) {
            save_position(w, partition_index(p));
            return NULL;
        }
        w->seen++;
        w->out->cost += w->seen % SEEN_COST == 0;
        return p;
    }
    w->out->more = false; /* the walk needs no further step */
    return NULL;
}
