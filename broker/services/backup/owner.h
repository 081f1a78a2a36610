/* The broker that writes restore points: it decides when an attempt begins, runs its stages in the pool (attempt.h), and tells the
 * monitor. Two owners at once waste work, and do no harm.
 *
 * Loop:   the first serving loop. The others, and a broker without a bucket, have no such part.
 * Always: the pause after an attempt is at least as long as it has held removals. */
#pragma once
#include "broker/node/node.h"

/* True if this is the unfenced broker with the lowest id, by the loop's image. */
bool backup_is_owner(const struct serving_loop *serving);

struct backup_owner *backup_owner_new(struct serving_loop *serving);
void backup_owner_on_new_image(struct backup_owner *o, const struct published *old,
                               const struct published *now);
void backup_owner_stop(struct backup_owner *o, struct msg *call);
void backup_owner_drop(struct backup_owner *o);
