/* What the files behind partitions.h share: partitions.c finds and loads partitions, commit.c appends, leader.c waits for
 * followers, follow_metadata.c applies metadata images, lifecycle.c starts and stops. Loop, memory and order: partitions.h. */
#pragma once
#include "base/check.h"
#include "base/trace.h"
#include "broker/config/topic_config.h"
#include "broker/registration/directory_reports.h"
#include "broker/replica/partitions.h"
#include "broker/storage/cleaner.h"
#include "broker/storage/directory_moves.h"
#include "broker/storage/maintenance.h"

enum { LOG_DIRS_MAX = 64 };

bool partition_invariant(const struct partition *p);
/* Finds the settings for the partition's log. They live as long as the partition. */
void partition_configure(struct partitions *ps, struct partition *p, struct slice topic,
                         const struct log_config **out);
/* Loads a partition. It must not be loaded already. */
enum err partition_make(struct partitions *ps, const struct image_topic *topic, int32_t index,
                        struct partition **out);
/* Applies role, epochs and ISR from the newest image to a loaded partition, if the image still has it. */
void partition_adopt(struct partitions *ps, struct partition *p);
void partition_free(struct partitions *ps, struct partition *p); /* its log is closed or deleted */
struct stored_partition *stored_of(const struct partitions *ps, const struct partition *p);
void stored_put(struct partitions *ps, struct stored_partition *r);
void stored_take(struct partitions *ps, struct stored_partition *r);
void stored_forget(struct partitions *ps, struct stored_partition *r);
void partition_reconfigure(struct partitions *ps, struct partition *p,
                           struct slice topic); /* settings may have changed */
/* Returns `records` without the last batch if that batch is incomplete. */
struct slice batches_whole(struct slice records);
/* leader.c */
void leader_begin(struct partitions *ps);
void leader_stop(struct partitions *ps);
int64_t partitions_now_ms(const struct partitions *ps);               /* the loop's clock */
void partition_committed(struct partitions *ps, struct partition *p); /* its high watermark rose */
void partition_waits_end(struct partition *p, enum err err);
void partition_isr_check(struct partitions *ps, struct partition *p); /* proposes another ISR if necessary */
void partition_isr_watch(struct partitions *ps); /* does so regularly for all partitions */
void unsynced_flush(struct partitions *ps);      /* does this turn's flush now */
void commit_now(struct partitions *ps);          /* the same, then answers the requests that wait for it */
