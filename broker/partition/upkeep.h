/* What a DISK loop does for its partitions without a request: flush.ms, retention, expiry of producers, closing
 * of unused files, and deletion of renamed files after their delay. After a power cut it also scans all
 * partitions. checkpoint_rounds.h and cleaner.h do the other work of this kind.
 * Loop:   the partitions' own.
 * Memory: lists of the partitions that wait for flush.ms, and for the next step of retention. A walk over all
 *         partitions keeps only its position, so partitions may come and go meanwhile.
 * Always: the timer is set to what is due first. All work is cut into short steps, of UPKEEP_STEP partitions at most
 *         in a walk, and the loop's other messages run between them. */
#pragma once
#include "broker/partition/partitions.h"

enum {
    UPKEEP_STEP = 50,
    UPKEEP_FIRST_RETENTION_MS = 30000 /* Kafka's initial delay */
};

struct upkeep *upkeep_new(struct partitions *ps);
void upkeep_run(struct upkeep *u);
/* Loads every partition, which scans it. Then `recovered` runs on this loop, unless upkeep was stopped before. */
void upkeep_recover(struct upkeep *u, void (*recovered)(void *arg), void *arg);
void upkeep_stop(struct upkeep *u);
bool upkeep_stopped(const struct upkeep *u); /* true: the last step after upkeep_stop() has ended */
void upkeep_drop(struct upkeep *u);
void upkeep_appended(struct partitions *ps, struct partition *p);
/* Deletes the segments that have expired or lie before the log start offset: the first ones now, the others in later steps. */
enum err upkeep_retain(struct partitions *ps, struct partition *p);
void upkeep_files(struct partitions *ps); /* files were renamed, to be deleted later */
