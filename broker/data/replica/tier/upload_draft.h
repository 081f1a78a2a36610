/* Builds the next catalog of a tiered partition, while the leader adds runs to the catalog or trims it. The
 * catalog is the object in the bucket that lists the partition's runs, and a run is the batches of one
 * uploaded object. A catalog that is being built is called a draft. The functions tier_draft_*() are called
 * in this order:
 *
 *     open ─┬► begin_run ─► add ─► end_run ─► find_markers ─► upload_run ─┬► write
 *           │      ▲──────────────────────────────────────────────────────┤
 *           └► trim ──────────────────────────────────────────────────────┘
 *
 * The draft derives the leader epochs, the producers and the aborted transactions from the last catalog and
 * from the batches. It neither trusts nor needs any index or snapshot on a disk. So a catalog may end after
 * any batch.
 *
 * If the bucket has lost an object, tier_draft_rewind() takes the place of tier_draft_open(). It leaves out
 * the runs from the lost object on, and the caller adds these runs again, up to exactly the old end. A draft
 * that begins in the middle like this knows no producers. Its runs are right all the same, because the draft
 * sees each aborted batch in these runs.
 *
 * Loop:   any, but one at a time. The functions that take a bucket_call block.
 * Always: the field `catalog` lists exactly the runs that were uploaded, so it may still be written after an
 *         error. No run may be added after an error. */
#pragma once
#include "broker/data/replica/tier/upload_rules.h"
#include "bucket/format/catalog.h"
#include "proto/schema/AlterTier.h"

/* The most producers whose state is kept in a catalog, the object in the bucket that lists a partition's
 * tiered records. Clients can invent producer ids, and every reader of a catalog has to download their state.
 * So a catalog keeps only the latest producers. Producers with an open transaction come on top of this limit,
 * because they are never evicted. */
enum { CATALOG_PRODUCERS_MAX = 10000 };

/* Says whether a transaction commits or aborts, for a transaction that is still open at the end of the
 * uploaded batches. */
struct outcome {
    int64_t producer_id, first;
    int64_t marker; /* the offset of the transaction's marker; -1 if the marker isn't found yet */
    bool aborts;
};
/* The outcomes (commit or abort) of the transactions that are open at the end of the uploaded batches, by
 * producer id. The outcomes are kept from one uploaded object to the next, so that the marker of a long
 * transaction is searched only once. */
struct outcomes {
    VECTOR(struct outcome);
};

struct tier_draft {
    /* The caller sets `stamp` and `producer_expiration_ms` after tier_draft_init(). */
    struct object_stamp stamp; /* stamp.ms is also the current time for retention */
    int64_t producer_expiration_ms;

    struct tier_catalog catalog;
    /* After tier_draft_write(), the change that the controller has to commit. */
    struct AlterTierRequest_Change change;
    bool is_rewound;
    int n_undecided; /* the number of open transactions whose marker isn't found yet */

    /* ---- upload_draft.c's own ---- */
    struct arena arena;
    struct outcomes *outcomes;
    struct pack_writer *pack;
    int64_t run_end;
    struct producers producers;
    struct epochs epochs;
    struct bytes snapshot;
    /* After tier_draft_rewind(), the old list of the tiered records (the catalog) that this draft replaces.
     * Its leader epochs and producers are still right. Zeroed if that catalog is missing or damaged in the
     * bucket. */
    struct tier_catalog replaced;
};

void tier_draft_init(struct tier_draft *d, struct heap *heap, uint64_t seed, const struct image_tier *tier,
                     struct outcomes *outcomes);
void tier_draft_drop(struct tier_draft *d);
enum err tier_draft_open(struct tier_draft *d, struct bucket_call *c);
/* Begins a new version (a draft) of the partition's catalog, the object that lists its tiered records, in
 * order to replace an object that is missing or damaged. If the uploaded object that has `offset` can't be
 * read, the draft leaves out that object and all later objects, and d->is_rewound is set. If the catalog
 * itself is missing or damaged, the draft begins from `previous`, the catalog's version before, or else from
 * the start of the tiered records. `previous` may be NULL. */
enum err tier_draft_rewind(struct tier_draft *d, struct bucket_call *c, int64_t offset,
                           const struct object_ref *previous);

void tier_draft_begin_run(struct tier_draft *d);
/* Adds batches to the object that is being built for upload (the current run). The batches must have been
 * checked, and come in the order of their offsets. */
void tier_draft_add(struct tier_draft *d, struct slice batches);
void tier_draft_end_run(struct tier_draft *d, int64_t end);
/* Looks in `batches` for the markers of the transactions that are open at the end of the object to upload
 * (the run), and notes whether each transaction commits or aborts. Pass the log's batches that follow the
 * run, as long as d->n_undecided is above 0. */
void tier_draft_find_markers(struct tier_draft *d, struct slice batches);
enum err tier_draft_upload_run(struct tier_draft *d, struct bucket_call *c);

/* Removes from the new list of tiered records (the draft) the uploaded objects that retention has expired, or
 * that lie before the partition's start offset. `local_bytes` is the size of the log after the tiered
 * records. */
enum err tier_draft_trim(struct tier_draft *d, struct bucket_call *c, const struct log_config *settings,
                         int64_t local_bytes);
enum err tier_draft_write(struct tier_draft *d, struct bucket_call *c);
