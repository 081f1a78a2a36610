/* The batches of a log for which only a disk vouches.
 *
 * Nothing in a batch names its log. So a bad disk can show valid batches of another log, with fitting offsets and leader epochs. A row of
 * the manifest exposes them, but only if it was made from the right batches.
 *
 * 1. A batch is suspect if recovery has found it beyond the manifest, or if its row can never be checked again.
 * 2. So is the copy of a batch that its source suspected, or couldn't check against a row. A copy never counts for more than its original.
 * 3. Only a comparison with the other replicas ends the suspicion. No row is saved without it, so it survives restarts.
 * 4. Suspect batches that lose the comparison are set aside: if two disks contradict each other, the wrong one may have won.
 *    An unverified log sets its losing batches aside too, if there is room. A bad disk and its copies may have outvoted it.
 *
 * Loop:   the log's.
 * Memory: one range, which may include batches that needn't be suspect. */
#pragma once
#include "log/log.h"

struct offset_range log_suspect_offsets(const struct log *log); /* empty as a rule */
void log_mark_suspect(struct log *log, struct offset_range offsets);
void log_clear_suspect(struct log *log, int64_t below);

struct refutation {
    struct offset_range offsets;
    bool exceeds_other_log; /* so it may have the last copy of a record */
    bool has_other_batches; /* another replica has different batches at the same offsets */
    /* A missed purge explains the difference (clean/purges.h), so nothing suggests a loss. */
    bool is_outdated;
};
/* Call it on a lent log before r->offsets are marked as damaged.
 * If one of them is suspect, all suspect batches from there on are set aside. r->offsets is extended over those of the same leader epoch,
 * or over all of them in a compacted log. With r->exceeds_other_log, its trusted batches are set aside too.
 * E_FULL: there is no room for that, so the batches must stay in the log. */
enum err log_keep_refuted(struct log *log, struct refutation *r, int64_t set_aside_room);

/* Returns where the log's epochs pass `newest_epoch`, if a bad disk explains that: no checksum covers them, and they are all in the last
 * segment. Otherwise the metadata may be what is wrong, and it returns the log's end. */
int64_t log_made_up_from(const struct log *log, int32_t newest_epoch);
