/* The next catalog of a partition, while its leader adds runs to it or trims it.
 *
 *     draft_open ─┬► draft_begin_run ─► draft_add ─► draft_end_run ─► draft_find_markers ─► draft_upload_run ─┬► draft_write
 *                 │         ▲─────────────────────────────────────────────────────────────────────────────────┤
 *                 └► draft_trim ──────────────────────────────────────────────────────────────────────────────┘
 *
 * Leader epochs, producers and aborted transactions follow from the last catalog and from the batches. No index or snapshot on a disk is
 * believed, or needed. So a catalog may end after any batch.
 *
 * If the bucket has lost an object, draft_rewind takes the place of draft_open. It leaves out the runs from the loss on, and the caller adds
 * them again, up to just the old end. A draft that begins in the middle knows no producers. Its runs are right all the same, because it sees
 * each aborted batch that they have.
 *
 * Loop:   any, one at a time. Functions with a bucket_call wait.
 * Always: `catalog` has just the runs that were uploaded, so it may be written after an error. No run may be added then. */
#pragma once
#include "broker/data/replica/tier/upload_rules.h"
#include "bucket/format/catalog.h"
#include "proto/schema/AlterTier.h"

/* Clients can invent producer ids, and every reader of a catalog pays for them. So it keeps only the latest ones, and more for each open
 * transaction, since those are never evicted. */
enum { CATALOG_PRODUCERS_MAX = 10000 };

/* How a transaction ends that is open at the end of a run. */
struct outcome {
    int64_t producer_id, first;
    int64_t marker; /* -1: not found yet */
    bool aborts;
};
/* By producer id. They are kept from run to run, so that a long transaction is searched once. */
struct outcomes {
    VECTOR(struct outcome);
};

struct tier_draft {
    /* Set by the caller after tier_draft_init(). */
    struct object_stamp stamp; /* `ms` is also the time for retention */
    int64_t producer_expiration_ms;

    struct tier_catalog catalog;
    struct AlterTierRequest_Change change; /* after tier_draft_write(): what the controller has to commit */
    bool is_rewound;
    int n_undecided; /* outcomes without a marker */

    /* ---- upload_draft.c's own ---- */
    struct arena arena;
    struct outcomes *outcomes;
    struct pack_writer *pack;
    int64_t run_end;
    struct producers producers;
    struct epochs epochs;
    struct bytes snapshot;
    /* after a rewind: its epochs and producers stay right; zeroed: it is lost */
    struct tier_catalog replaced;
};

void tier_draft_init(struct tier_draft *d, struct heap *heap, uint64_t seed, const struct image_tier *tier,
                     struct outcomes *outcomes);
void tier_draft_drop(struct tier_draft *d);
enum err tier_draft_open(struct tier_draft *d, struct bucket_call *c);
/* Sets is_rewound if the run with `offset` can't be read. For a lost catalog it goes back to `previous`, from which that catalog was made,
 * or else to the tier's start. `previous` may be NULL. */
enum err tier_draft_rewind(struct tier_draft *d, struct bucket_call *c, int64_t offset,
                           const struct object_ref *previous);

void tier_draft_begin_run(struct tier_draft *d);
void tier_draft_add(struct tier_draft *d, struct slice batches); /* checked ones, in their order */
void tier_draft_end_run(struct tier_draft *d, int64_t end);
/* Those after the run, while any is undecided. */
void tier_draft_find_markers(struct tier_draft *d, struct slice batches);
enum err tier_draft_upload_run(struct tier_draft *d, struct bucket_call *c);

/* Leaves out the runs that have expired, or lie before the tier's start. */
enum err tier_draft_trim(struct tier_draft *d, struct bucket_call *c, const struct log_config *settings,
                         int64_t local_bytes);
enum err tier_draft_write(struct tier_draft *d, struct bucket_call *c);
