/* Describes in words what changed between two images of the metadata. Does no I/O.
 *
 *     topic orders: created with 3 partitions, id 6nmwQFAQ…
 *     partition orders-0: leader 1 -> 2 (leader epoch 3 -> 4)
 *     broker 2: fenced
 *     config of topic orders: retention.ms = 86400000 (was not set)
 *
 * The images may come from different clusters or logs: values are compared, not pointers.
 * Loop: any. Memory: a struct meta_change is valid only during the callback that gets it. */
#pragma once
#include "metadata/image.h"
#include "metadata/record_text.h"

struct meta_change {
    const char *kind;           /* "feature", "broker", "topic", "partition", "config", … */
    const char *subject;        /* "orders-0", "2", "topic orders" */
    const char *what;           /* "leader", "fenced", "created", "deleted", … */
    const char *before, *after; /* the old and the new value; NULL where there is no value */
    const char *words;          /* the complete description, as one line */
};
typedef void (*meta_change_fn)(void *arg, const struct meta_change *c);
/* Calls `visit` for every difference between the images. If `before` is NULL, it counts as empty. */
void meta_report_changes(const struct image *before, const struct image *after, struct heap *h,
                         meta_change_fn visit, void *arg);

/* Returns a list such as 1,2,3, or "none" for an empty list. */
const char *meta_ids_text(struct ids ids, struct arena *a);
const char *meta_endpoints_text(const struct endpoint *v, int32_t n, struct arena *a);
/* The value of a setting; "(hidden)" for a secret. */
struct slice meta_config_value(const struct image_config *c);
