/* After the metadata has gone back in time, the bucket may hold tiered records that the metadata has
 * forgotten. This module checks whether producers have since written other records at the same offsets, which
 * happens if the logs went back in time too. Leader epochs may repeat in that case, so the check compares the
 * last batch that both the log and the bucket have.
 *
 * Loop: the main thread, in a session with the brokers. */
#pragma once
#include "bucket/sweep/forgotten.h"
#include "tools/backup/source.h"

/* `f` describes tiered records that the bucket has, but that the cluster's metadata no longer lists. Checks,
 * by asking the partition's leader, whether listing them again would replace other records at the same
 * offsets. Returns NULL if not. Otherwise returns a phrase for a message, which says why other records may be
 * replaced. `image` is the metadata, and must contain the records' topic. */
const char *overlap_find(struct backup_source *s, const struct image *image, const struct forgotten_tier *f);
