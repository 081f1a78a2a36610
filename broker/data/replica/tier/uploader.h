/* Schedules the uploads to tiered storage. Every remote.log.manager.task.interval.ms, the uploader looks at
 * the tiered partitions that one serving loop leads, and lets the partitions with work take turns.
 *
 *     upload_rules.h   decides what is due
 *     upload.h         runs one turn of one partition
 *     upload_draft.h   builds that turn's catalog
 *     hole_reader.h    fetches the records that the leader's log lacks
 *     starts.h         sends new start offsets to the controller
 *
 * Loop:   the partitions' serving loop.
 * Memory: nothing for a partition without work. A node runs UPLOADS_MAX turns at a time.
 * Order:  1. The users who own the topics take turns, across all loops. So a partition waits for at most one
 *            turn of each other user.
 *         2. A partition that has made progress queues again at once. After a failure, the partition waits
 *            until the uploader next looks at it. The second failure in a row is reported as the problem
 *            BUCKET_UPLOADS.
 *         3. Each time the uploader looks, it renews the users' budgets of small objects (upload_rules.h).
 *            The partitions that have waited for a budget go first. */
#pragma once
#include "broker/node/node.h"

struct partition;

enum { UPLOADS_MAX = 2 };

/* Creates the state that the uploaders of all serving loops of a node share. */
struct upload_turns *upload_turns_new(struct node *node);
void upload_turns_drop(struct upload_turns *turns);

struct uploader *uploader_new(struct serving_loop *owner);
void uploader_on_new_image(struct uploader *up, const struct published *old, const struct published *now);
void uploader_stop(struct uploader *up, struct msg *call);
void uploader_drop(struct uploader *up);

/* Has a leader soon check whether the object with the tiered record `offset` is missing or damaged in the
 * bucket. If it is, the leader uploads the records again under new names, provided that any replica still has
 * them. Call it when that object seems to be missing or damaged. On a follower the function does nothing. */
void tier_suspect_loss(const struct partition *p, int64_t offset);
