/* What a DISK loop does for its partitions without a request: flush.ms, retention, expiry of producers, closing
 * of unused files, and deletion of renamed files after their delay. After a power cut it also scans all
 * partitions. checkpointer.h and cleaner.h do the other work of this kind.
 * Loop:   the partitions' own.
 * Memory: lists of the partitions that wait for flush.ms, and for the next step of retention. A walk over all
 *         partitions keeps only its position, so partitions may come and go meanwhile.
 * Always: the timer is set to what is due first. All work is cut into short steps, of MAINTENANCE_STEP partitions at most
 *         in a walk, and the loop's other messages run between them. */
#pragma once
#include "broker/replica/partitions.h"

enum {
    MAINTENANCE_STEP = 50,
    MAINTENANCE_FIRST_RETENTION_MS = 30000 /* Kafka's initial delay */
};

struct maintenance *maintenance_new(struct partitions *ps);
void maintenance_run(struct maintenance *u);
/* Loads every partition, which scans it. Then `recovered` runs on this loop, unless maintenance was stopped before. */
void maintenance_recover(struct maintenance *u, void (*recovered)(void *arg), void *arg);
void maintenance_stop(struct maintenance *u);
bool maintenance_stopped(
    const struct maintenance *u); /* true: the last step after maintenance_stop() has ended */
void maintenance_drop(struct maintenance *u);
void maintenance_appended(struct partitions *ps, struct partition *p);
/* Deletes the segments that have expired or lie before the log start offset: the first ones now, the others in later steps. */
enum err maintenance_retain(struct partitions *ps, struct partition *p);
void maintenance_files(struct partitions *ps); /* files were renamed, to be deleted later */
