/* Finds out whether producers have used the offsets of forgotten tiered records again. That happens if the logs have gone back in time
 * with the metadata. Leader epochs may repeat then, so it compares the last batch that the log and the bucket both have.
 *
 * Loop: the main thread, in a session with the brokers. */
#pragma once
#include "bucket/sweep/forgotten.h"
#include "tools/backup/source.h"

/* Returns NULL if these records would replace no others, and else a clause that says why they may. The image has their topic. */
const char *overlap_find(struct backup_source *s, const struct image *image, const struct forgotten_tier *f);
