/* An iterator over all partitions, or over one set of them, for decisions of the controller that run in short steps
 * (ctl_pause() in controller.h). The iterator remembers its position between two steps. Partitions may change
 * between steps, but no topic is created or deleted.
 *
 *     struct walk *w = walk_get_state(o);   uses o->state; or embed a struct walk in a larger state
 *     walk_resume(w, tip, o);               at the start of each step; or walk_resume_set()
 *     while ((p = walk_next(w))) …          w->topic is the topic of p
 *     if (!w->over) return;                 partitions are left, so the decision will be called again
 *
 * Memory: in the request's arena. */
#pragma once
#include "metadata/decide/decide.h"
#include "metadata/kinds/partition_sets.h"

struct walk {
    bool begun, over;
    struct slice name; /* `name` and `index` are the topic and the partition at which the next step begins. */
    int32_t index;
    /* The fields below are set during a step. */
    struct ctl_out *out;
    const struct image_topic *topic;
    struct image_topics topics;
    struct image_partitions partitions;
    bool is_over_set; /* `set` is the iterator, in place of `topics` and `partitions` */
    struct set_partitions set;
    int seen; /* the number of partitions visited so far, from which the step's work is counted */
};

struct walk *walk_get_state(struct ctl_out *o);
void walk_resume(struct walk *w, const struct image *tip, struct ctl_out *o);
/* Like walk_resume(), but the walk visits only the partitions of one set (kinds/partition_sets.h), such as the
 * partitions of one broker. Each step must name the same set. */
void walk_resume_set(struct walk *w, const struct image *tip, struct ctl_out *o, int32_t set);
/* Returns the next partition. Returns NULL if all partitions were visited; w->over is then set. Also returns
 * NULL, without setting w->over, if the caller has done enough work for one step; the iteration then
 * continues in the next step. */
const struct image_partition *walk_next(struct walk *w);
