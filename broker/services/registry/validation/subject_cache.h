/* The schema ids of the subjects whose topics check their records. A subject's ids are fetched all at once, so what a producer sends
 * adds nothing to the cache.
 *
 * Loop:   each loop with connections has its own cache. Any thread may read `ids` of a use, except during subject_refresh().
 * Memory: about SUBJECT_CACHE_BYTES, besides the subjects that are in use. The user who has the most loses its least recently
 *         used subject (base/fairness/fair_cache.h).
 * Always: 1. the registry is asked for a subject at most once in SUBJECT_ASK_GAP_MS, not counting retries while it isn't available
 *         2. ids are trusted for SUBJECT_TRUST_MS, and beyond that only while the registry doesn't answer
 *         3. a refresh without a problem gives what the registry had at some time after subject_refresh() */
#pragma once
#include "broker/node/node.h"
#include "broker/node/partition_id.h"
#include "proto/batch.h"

enum { SUBJECT_CACHE_BYTES = 8 << 20, SUBJECT_ASK_GAP_MS = 50, SUBJECT_TRUST_MS = 3000 };

/* One request's view of a subject. */
struct subject_use {
    struct schema_ids ids; /* before a refresh it is empty if the cached ids are too old */
    const char *problem;   /* why the refresh has failed; `ids` are then the last known ones */
    /* private */
    struct cached_subject *subject;
    struct id_list *list;
    struct arena *arena;
    struct list link;
    struct msg *refreshed;
};

/* The use and its texts lie in `a`. The subject counts for `user`, and calls to the registry take its turns. */
struct subject_use *subject_use_begin(struct subject_cache *c, struct slice topic, enum record_field field,
                                      uint64_t user, struct arena *a);
void subject_refresh(struct subject_use *use, struct msg *call); /* returns `call` within about two seconds */
/* After a refresh: why the subject may have the id, although `ids` lacks it. NULL: the registry has said that it doesn't. */
const char *subject_use_problem(const struct subject_use *use, struct schema_id id);
void subject_use_end(struct subject_use *use); /* not during a refresh */

/* A log takes any batch as the first of a new producer. So if that batch was postponed for want of a registry, the later ones must not
 * overtake it. Call this for each batch, in order. False: postpone this one too. */
bool subject_cache_keeps_order(struct subject_cache *c, const struct partition_id *partition,
                               const struct batch_view *head, bool is_postponed, uint64_t user);

struct subject_cache *subject_cache_new(struct net_loop *net);
void subject_cache_stop(struct subject_cache *c, struct msg *call);
void subject_cache_drop(struct subject_cache *c);
