/* Looks at the tiered partitions that a serving loop leads, every remote.log.manager.task.interval.ms, and lets those with work take turns.
 *
 *     upload_rules.h   what is due             upload.h         one turn
 *     starts.h         new starts              upload_draft.h   its catalog
 *                                              hole_reader.h    what its log lacks
 *
 * Loop:   the partitions'.
 * Memory: nothing for a partition without work. A node runs UPLOADS_MAX turns at a time.
 * Order:  1. The owners of the topics take turns, across all loops. So a partition waits for at most one turn of each other user.
 *         2. A partition that has made progress queues again at once. After a failure it waits for the next look, and the second failure in
 *            a row is reported as BUCKET_UPLOADS.
 *         3. Each look renews the users' budgets of small packs (upload_rules.h). Partitions that have waited for one go first. */
#pragma once
#include "broker/node/node.h"

enum { UPLOADS_MAX = 2 };

/* What the uploaders of a node share. */
struct upload_turns *upload_turns_new(struct node *node);
void upload_turns_drop(struct upload_turns *turns);

struct uploader *uploader_new(struct serving_loop *owner);
void uploader_on_new_image(struct uploader *up, const struct published *old, const struct published *now);
void uploader_stop(struct uploader *up, struct msg *call);
void uploader_drop(struct uploader *up);
