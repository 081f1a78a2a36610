/* The codes and limits of RestoreMetadata and RestoreRecords. With these APIs of weir, `weir restore` writes
 * a backup into a running cluster. */
#pragma once
#include <stdint.h>

#define SETTING_RESTORE_POINT    "restore.point"
#define SETTING_RESTORE_PROGRESS "restore.progress"
#define SETTING_DEAD_LETTERS     "errors.deadletterqueue.topic.name"

/* A restore from a backup sets this bit in the producer id of each restored batch. No cluster hands out an id
 * with this bit, so a live producer never has the same id as a restored producer. If a restored cluster is
 * backed up and restored again, a producer from before the first restore and a later producer may end up with
 * the same id. That is harmless, because the first restore has ended all transactions of the older
 * producer. */
#define RESTORED_PRODUCER (INT64_C(1) << 62)

enum restore_action { RESTORE_DESCRIBE, RESTORE_CREATE, RESTORE_OPEN, RESTORE_CLOSE, RESTORE_MARK_DAMAGED };

/* The stages of the restore of a whole cluster from a backup, in their order. */
enum restore_stage {
    RESTORE_NOT_BEGUN,
    /* Creates the settings, the topics, and the groups' offsets. The topics are still closed to clients. */
    RESTORE_CREATING,
    RESTORE_SECURING, /* creates the ACLs and the users */
    /* Fills each topic with its records, and then opens the topic to clients. The quotas are restored after
     * the last topic. */
    RESTORE_OPENING,
    RESTORE_FINISHED
};

enum {
    RESTORE_ITEMS_MAX = 200,         /* the most items in each list of a RestoreMetadata request */
    RESTORE_PARTITIONS_MAX = 100000, /* the most partitions that one RestoreMetadata request creates */
    /* The most bytes in the field Point of a RestoreMetadata request. That field names the restore point,
     * which is the backed-up state that is being restored. */
    RESTORE_POINT_MAX = 500,
    /* The most batches for one partition in a RestoreRecords request. Further batches are ignored. */
    RESTORE_BATCHES_MAX = 4096
};
