/* The next restore point, as far as it is uploaded: a series for each partition, and the pages that list their runs. It is published as a
 * point after a cut. Without one it is published as a draft, which can't be restored, but keeps its objects and survives a restart.
 *
 * Loop:   a thread of the pool, because functions with a bucket_call wait.
 * Memory: an entry for each partition, the runs since the last publication, and a few pages at a time.
 * Always: 1. `pages` and `new_runs` have all runs of all series
 *         2. all that it refers to is referred to by `base`, or was written after draft_open() */
#pragma once
#include "broker/services/backup/cut.h"
#include "broker/services/backup/series.h"

struct draft_entry {
    struct series series;
    struct series *renewal; /* a new base that will replace it; NULL: none */
    /* From the image. */
    int32_t leader, leader_epoch;
    uint8_t step; /* enum cut_step */
    bool is_compacted;
    bool keeps_records; /* backup.enable */
    /* For attempt.c. */
    bool may_copy; /* it was marked, and nothing has failed since */
    bool is_cut;   /* its goal is that of the cut, with its records */
};

struct draft {
    struct heap *heap;
    struct series_source source;
    int n_page_failures; /* publications in a row that have met a damaged page; after a few, draft_open() continues nothing */
    struct object_id base; /* the last point or draft that was read or written; no object: none */
    struct object_id newest, newest_point; /* that are known to be in the bucket */
    int32_t generation;
    VECTOR(struct draft_entry) entries; /* by topic id and index */
    VECTOR(struct run_page) pages;      /* the first one is cleaned next */
    struct runs new_runs;
    struct snapshot_parts snapshot;
    uint64_t snapshot_hash;
};

/* Makes sure that its base still exists, or else continues the newest point or draft that can be read. Begins anew if that has another
 * backup.generation. A draft that is zeroed but for its heap is closed. */
enum err draft_open(struct draft *d, struct bucket_call *c, int32_t generation);
void draft_close(struct draft *d); /* forgets what isn't published, and frees all memory */

/* Adds an empty entry for each new partition that a cut covers, and removes the entries of partitions that it no longer covers. */
void draft_follow_image(struct draft *d, const struct published *p);
struct draft_entry *draft_find(const struct draft *d, struct uuid topic, int32_t index); /* or NULL */
void draft_drop_renewal(struct draft *d, struct draft_entry *e);
int64_t draft_count_runs(const struct draft *d);

struct publication {
    enum object_kind kind; /* OBJECT_POINT or OBJECT_DRAFT */
    struct object_stamp stamp;
    const char *cluster_id;
    const struct published *metadata;
    int64_t deadline; /* io_clock(): after it, the sweeper may be about to remove what the draft refers to */
};
/* An error closes the draft. */
enum err draft_publish(struct draft *d, struct bucket_call *c, const struct publication *p);
