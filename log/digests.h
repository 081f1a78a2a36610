/* A batch's digest stands for all its bytes: it is its CRC, continued over its offset and leader epoch.
 *
 * A log hands out ranges of its files, and the disk may change them before they are sent. So whoever copies batches also gets their
 * digests (log_limits.digests), and takes only the batches that match.
 *
 * 1. The digests come from a scan that the segment's row has confirmed (damage/scan.h), or else the range `is_unchecked`.
 * 2. But a leader remembers those of the batches that it appends, until they are committed. So a follower that keeps up costs no read.
 * 3. A batch that differs from its remembered digest is damaged.
 * 4. A batch whose digest finds no room goes to a segment that has a row, and a follower that keeps up gets it only if that row confirms it.
 *    A damaged segment's row confirms nothing. Such a follower then gets E_CORRUPT_MESSAGE, and producers with acks=all wait until the
 *    segment is repaired or the leader has given way. A follower that catches up gets the batch as suspect (log/damage/suspect.h).
 *
 * Loop:   the log's.
 * Memory: 24 bytes for each uncommitted batch, for about DIGESTS_MAX of a log and LOOP_DIGESTS_MAX of a loop. */
#pragma once
#include "log/log.h"

enum { DIGEST_BYTES = 4, DIGESTS_MAX = 16 << 10, LOOP_DIGESTS_MAX = 512 << 10 };

/* ---- a list of digests, big-endian; pure ---- */

uint32_t batch_digest(const struct batch_view *header);
void digests_add(struct bytes *digests, const struct batch_view *header);
/* Returns the whole batches at the start of `records` whose headers match the list. The caller checks their CRCs. */
struct slice digests_confirm(struct slice digests, struct slice records);

/* ---- what a log remembers ---- */

struct remembered_batch {
    struct offset_range offsets;
    uint32_t len, digest;
};

bool log_has_room_for_digest(const struct log *log);
void log_remember_digest(struct log *log, const struct batch_view *appended);
/* Call it when these batches are committed, truncated or replaced. A lent log ignores it. */
void log_forget_digests(struct log *log, struct offset_range offsets);
bool log_remembers_digest(const struct log *log, int64_t offset);
bool log_contradicts_header(const struct log *log, const struct batch_view *header);
/* Lists the remembered batches from `offset` on that follow each other and fit into `max_len`. Returns their length. */
int64_t log_list_digests(const struct log *log, int64_t offset, int64_t max_len, struct bytes *digests);
