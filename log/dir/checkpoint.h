/* Kafka's checkpoint files in a log directory: the recovery point, high watermark and start offset of each
 * partition, and how far it has been compacted. Each is a text file with version 0, the number of rows, and the
 * rows: `topic partition offset`. It is replaced as a whole. A missing or empty file has no rows.
 *
 * A flipped bit could make a node delete records, so weir adds a last row, `#crc32c 0 N`, with the checksum of all before it. To Kafka that
 * is a partition that doesn't exist, and it writes the file without the row. Kafka 4 stops compacting if two directories have the same partition
 * in cleaner-offset-checkpoint, so there a hash of the directory's path takes the place of the 0.
 *
 * A topic may have been deleted and created again since the files were written. So there is one more file, which
 * Kafka doesn't have: weir-topic-checkpoint. It has the beginning of the topic's id in place of the offset, and
 * is written last. If the topic has another id now, the rows of its partitions are ignored. That file says nothing about a file without the
 * checksum row, which Kafka has written since.
 *
 * Loop:   one at a time.
 * Memory: one row for each partition, until checkpoint_drop(). */
#pragma once
#include "base/containers/map.h"
#include "base/io.h"

#define CHECKPOINT_RECOVERY  "recovery-point-offset-checkpoint"
#define CHECKPOINT_LOG_START "log-start-offset-checkpoint"
#define CHECKPOINT_HW        "replication-offset-checkpoint"
#define CHECKPOINT_CLEANER   "cleaner-offset-checkpoint"
#define CHECKPOINT_TOPICS    "weir-topic-checkpoint"

/* The checkpoint files of a log directory, in the order in which they are written. */
enum { ROWS_RECOVERY, ROWS_START, ROWS_HW, ROWS_CLEANED, ROWS_TOPICS, ROWS_KINDS };
extern const char *const checkpoint_names[ROWS_KINDS];

struct checkpoint_row {
    int64_t offset;
    int32_t partition;
    uint32_t topic_len;
    char key[]; /* topic-partition */
};

struct checkpoint {
    struct heap *heap;
    struct map rows; /* by "topic-partition" */
};
void checkpoint_init(struct checkpoint *c, struct heap *h, uint64_t seed);
void checkpoint_drop(struct checkpoint *c);
void checkpoint_set(struct checkpoint *c, struct slice topic, int32_t partition, int64_t offset);
void checkpoint_remove(struct checkpoint *c, struct slice topic, int32_t partition);
int64_t checkpoint_get(const struct checkpoint *c, struct slice topic, int32_t partition); /* -1: no row */
/* A missing file is not an error. E_CORRUPT_MESSAGE: its checksum is wrong, and no row is loaded. E_MALFORMED: it has a bad line; the rows
 * before it are kept. */
enum err checkpoint_load(struct checkpoint *c, struct io *io, const char *dir, const char *name);
/* True if Kafka has written the file: it is complete, and has no checksum row. Only its end is read. */
bool checkpoint_is_written_by_kafka(struct io *io, const char *dir, const char *name);
/* Replaces the file atomically and syncs it. */
enum err checkpoint_save(const struct checkpoint *c, struct io *io, const char *dir, const char *name);
