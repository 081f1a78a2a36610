/* Finds the records that a log's files have lost, while the log is opened. They become damage (log_damage()).
 *
 *     what is missing                        how it shows
 *     a segment, or the end of a closed one  the batches of a segment end before the next segment begins (gaps.c has the exceptions)
 *     the first segments                     after a clean stop: the checkpoint has a lower log start offset. After a crash that proves
 *                                            nothing, but an index without its .log does, or the snapshot at the new first segment:
 *                                            retention would have removed them
 *     the end of the log, or all of it       the log ends before its recovery point, or before the last row of an index
 *
 * A log may lose more at its end than these show. Nothing on the disk tells of the records after the recovery point and the last index row.
 *
 * Lost offsets always lie within a segment, so an empty one takes the place of the first.
 *
 * Loop: the log's. These calls wait for the disk. */
#pragma once
#include "log/log.h"

/* What the names in a partition's directory tell, apart from its segments. */
struct log_listing {
    struct ranges lost_bases;  /* of the segments that have an index, and have certainly lost their .log */
    struct bytes lost_indexes; /* the names of those indexes, each with a NUL */
    bool has_first_snapshot;   /* at the base offset of the first segment */
    bool has_epochs;           /* leader-epoch-checkpoint */
};

/* ---- listing.c ---- */
/* Finds the segments and their sizes, and removes leftovers of a crash. Drop the listing even after an error. */
enum err log_directory_load(struct log *log, const char *path, struct log_listing *out);
enum err log_remove_lost_indexes(struct log *log, const char *path, const struct log_listing *listing);
void log_listing_drop(struct log *log, struct log_listing *listing);

/* ---- missing.c, in the order of their calls ---- */
/* Before the scan: sets *end to the offset that the log is known to have reached, and replaces a missing first segment. */
enum err log_find_missing_files(struct log *log, const struct log_listing *listing, int64_t *end);
/* When the log's start and end are set: notes the offsets that are missing at the end of each segment. */
enum err log_check_segment_ends(struct log *log, const struct log_listing *listing);
