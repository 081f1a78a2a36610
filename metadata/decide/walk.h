/* Visits every partition of every topic, for decisions of the controller that run in short steps (ctl_pause() in controller.h). Between
 * two steps it remembers where it is. Partitions may change meanwhile, but no topic is created or deleted.
 *
 *     struct walk *w = walk_get_state(o);              uses o->state; a decision with more state embeds a struct walk in its own
 *     walk_resume(w, tip, o);                     at the start of each step
 *     while ((p = walk_next(w))) …              w->topic is the topic of p
 *     if (!w->over) return;                     there is more: the decision is called again
 *
 * Memory: in the request's arena. */
#pragma once
#include "metadata/decide/decide.h"

struct walk {
    bool begun, over;
    struct slice name; /* with `index`: where the next step resumes, or the first one begins */
    int32_t index;
    /* The fields below are set during a step. */
    struct ctl_out *out;
    const struct image_topic *topic;
    struct image_topics topics;
    struct image_partitions partitions;
    int seen; /* partitions visited so far, for the cost */
};

struct walk *walk_get_state(struct ctl_out *o);
void walk_resume(struct walk *w, const struct image *tip, struct ctl_out *o);
/* NULL: all partitions were visited (w->over), or this step has done enough work. */
const struct image_partition *walk_next(struct walk *w);
