/* Drives the backup on the one broker that writes the restore points, which is called the "owner". This code
 * decides when an attempt to write a point begins, runs the attempt's stages in the thread pool (attempt.h),
 * and reports the result to the monitor. If two brokers act as the owner at once, they waste work, but do no
 * harm.
 *
 * Loop:   the first serving loop. The other loops, and a broker without a bucket, have no backup_owner.
 * Always: an attempt holds back retention and compaction for a while. The pause after the attempt is at least
 *         that long. */
#pragma once
#include "broker/node/node.h"

/* A broker without bucket.url lists this name among the features of its registration, with the levels 0 to 0.
 * Kafka and older versions of weir store the name, and ignore it. */
#define BROKER_LACKS_BUCKET "weir.lacks.bucket"

/* True if this broker should write the restore points: of the unfenced brokers that have a bucket, it has the
 * lowest id, in this serving loop's copy of the metadata. */
bool backup_is_owner(const struct serving_loop *serving);

struct backup_owner *backup_owner_new(struct serving_loop *serving);
void backup_owner_on_new_image(struct backup_owner *o, const struct published *old,
                               const struct published *now);
void backup_owner_stop(struct backup_owner *o, struct msg *call);
void backup_owner_drop(struct backup_owner *o);
