/* What the steps of opening a log share. recover.c has their order.
 * Loop: the log's. All calls wait for the disk. */
#pragma once
#include "log/log_internal.h"
#include "log/manifest_file.h"

/* The files that a partition's directory has for one base offset. */
struct listed_segment {
    int64_t base;
    uint8_t kinds; /* a bit per segment_file */
};

struct listing {
    struct heap *heap;
    VECTOR(struct listed_segment) segments; /* by base */
    struct bytes leftovers;                 /* the names of files to remove, each with a NUL */
    int64_t generation;                     /* of the newest manifest; 0: there is none */
    int n_manifests;
    int64_t limit; /* the lowest offset in the name of a .recovery file; INT64_MAX: there is none */
    bool has_swap; /* a swap was interrupted (clean/swap.h) */
};

struct recovery {
    struct log *log;
    const struct log_start *from;
    char *path;
    struct listing listing;
    int64_t rewrite_from; /* the rows of .txnindex may be missing or wrong from this offset on */
};

/* ---- listing.c ---- */
enum err listing_read(struct io *io, const char *dir, struct listing *out); /* drop it in any case */
void listing_drop(struct listing *l);
/* Gives the log a segment for each .log from offset `from` on, with an empty row. Removes leftovers, and the files of all other segments
 * that the log doesn't have. */
enum err listing_add_segments(struct recovery *r, int64_t from);
bool listing_has_file(const struct listing *l, int64_t base, enum segment_file kind);
enum err recovery_write_limit(struct recovery *r, int64_t offset); /* a .recovery file, durably */
enum err recovery_remove_limit(struct recovery *r);

/* ---- tail.c: what follows the synced part ---- */
/* Extends the rows, from segment i on, by the unbroken run of good batches, and removes the rest. */
enum err recovery_scan_tail(struct recovery *r, uint32_t i);
enum err recovery_cut_segment(struct recovery *r, struct segment *s); /* to the size of its row */
enum err recovery_drop_segments(struct recovery *r, uint32_t first);  /* that one, and all after it */
/* Counts the leading rows of both indexes that are in order and lie before offset `limit`. */
enum err recovery_count_index_rows(struct segment *s, int64_t limit, uint32_t *index_n, uint32_t *time_n);
enum err recovery_index_tail(struct segment *s, int64_t from); /* writes the index rows from there on again */

/* ---- adopt.c, recover_epochs.c: a log without a manifest ---- */
enum err recovery_adopt_files(struct recovery *r); /* sets the rows, the start and `recovered` */
enum err recovery_adopt_epochs(struct recovery *r);
