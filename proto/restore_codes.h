/* The codes and limits of the APIs RestoreMetadata and RestoreRecords. */
#pragma once
#include <stdint.h>

#define SETTING_RESTORE_POINT    "restore.point"
#define SETTING_RESTORE_PROGRESS "restore.progress"
#define SETTING_DEAD_LETTERS     "errors.deadletterqueue.topic.name"

/* Set in the producer id of each restored batch. No cluster hands out such an id, so no live producer inherits a restored one's state.
 * A second restore may give two producers one id. That is harmless: the first restore has ended all transactions of the older one. */
#define RESTORED_PRODUCER (INT64_C(1) << 62)

enum restore_action { RESTORE_DESCRIBE, RESTORE_CREATE, RESTORE_OPEN, RESTORE_CLOSE, RESTORE_MARK_DAMAGED };

/* How far the restore of a whole cluster has come. */
enum restore_stage {
    RESTORE_NOT_BEGUN,
    RESTORE_CREATING, /* settings, closed topics, and groups' offsets */
    RESTORE_SECURING, /* ACLs and users */
    RESTORE_OPENING,  /* each topic gets its records, and opens. The quotas follow the last one */
    RESTORE_FINISHED
};

enum {
    RESTORE_ITEMS_MAX = 200,         /* in each list of a RestoreMetadata request */
    RESTORE_PARTITIONS_MAX = 100000, /* that one such request creates */
    RESTORE_POINT_MAX = 500,         /* bytes of its Point */
    RESTORE_BATCHES_MAX = 4096       /* of a partition in RestoreRecords; more are ignored */
};
