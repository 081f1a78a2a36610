/* Caches the schema ids of subjects, for topics that validate the schema id of each produced record. All ids
 * of a subject are fetched from the registry at once, so the ids that a producer sends add nothing to the
 * cache. A "use" is one request's access to a cached subject. A "refresh" fetches the subject's ids again.
 *
 * Loop:   each loop with connections has its own cache. Any thread may read `ids` of a use, except during
 *         subject_refresh().
 * Memory: about SUBJECT_CACHE_BYTES, besides the subjects that are in use. When the cache is full, the user
 *         who has the most loses its least recently used subject (base/fairness/fair_cache.h).
 * Always: 1. the registry is asked for a subject at most once in SUBJECT_ASK_GAP_MS, not counting retries
 *            while the registry isn't available
 *         2. cached ids are trusted for SUBJECT_TRUST_MS, and beyond that only while the registry doesn't
 *            answer
 *         3. a refresh that succeeds gives the ids that the registry had at some time after the call of
 *            subject_refresh() */
#pragma once
#include "broker/node/node.h"
#include "broker/node/partition_id.h"
#include "proto/batch.h"

enum { SUBJECT_CACHE_BYTES = 8 << 20, SUBJECT_ASK_GAP_MS = 50, SUBJECT_TRUST_MS = 3000 };

/* One Produce request's access to the cached schema ids of a subject. */
struct subject_use {
    /* The subject's schema ids. If the cached ids are too old, this is empty until subject_refresh() has
     * fetched them again. */
    struct schema_ids ids;
    /* Why subject_refresh() has failed, or NULL; after a failure, `ids` has the last known ids. */
    const char *problem;
    /* private */
    struct cached_subject *subject;
    struct id_list *list;
    struct arena *arena;
    struct list link;
    struct msg *refreshed;
};

/* Begins a request's access to the schema ids of the subject for the topic's keys or values, as `field` says.
 * The result and its texts are allocated from `a`. The subject counts in the part of the cache that belongs
 * to `user`, and calls to the registry wait for that user's turn. */
struct subject_use *subject_use_begin(struct subject_cache *c, struct slice topic, enum record_field field,
                                      uint64_t user, struct arena *a);
/* Fetches the subject's schema ids from the registry again. Completes `call` (base/call.h) within about two
 * seconds. */
void subject_refresh(struct subject_use *use, struct msg *call);
/* Says whether a schema id that use->ids lacks is known to be wrong. Returns NULL if the registry has said
 * that the subject doesn't have the id. Otherwise returns the reason why that is unknown, for example because
 * the registry couldn't be reached. Call it after subject_refresh() has finished. */
const char *subject_use_problem(const struct subject_use *use);
/* Ends the request's access to the subject. Must not be called while subject_refresh() is in progress. */
void subject_use_end(struct subject_use *use);

/* Keeps a new producer's batches in order while the registry is unavailable. A batch is "postponed" if it
 * gets a retriable error because its schema ids can't be checked. A log accepts any batch as the first batch
 * of a new producer. So if the true first batch was postponed, later batches must not overtake it. Call this
 * for each batch, in order. Returns false if this batch must be postponed too. */
bool subject_cache_keeps_order(struct subject_cache *c, const struct partition_id *partition,
                               const struct batch_view *head, bool is_postponed, uint64_t user);

struct subject_cache *subject_cache_new(struct net_loop *net);
void subject_cache_stop(struct subject_cache *c, struct msg *call);
void subject_cache_drop(struct subject_cache *c);
