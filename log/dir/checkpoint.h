/* Reads and writes Kafka's checkpoint files in a log directory. They store an offset for each partition: its
 * recovery point, its high watermark, its start offset, or how far it has been compacted. Each is a text file
 * with the version 0, the number of rows, and the rows `topic partition offset`. A file is always replaced as
 * a whole. A missing or empty file has no rows.
 *
 * A flipped bit in such a file could make a node delete records. So weir adds a last row, `#crc32c 0 N`,
 * where N is the checksum of all earlier bytes. Kafka takes that row for a partition that doesn't exist, and
 * leaves the row out when it writes the file. In cleaner-offset-checkpoint, a hash of the directory's path
 * takes the place of the 0, because Kafka 4 stops compacting if two directories list the same partition
 * there.
 *
 * A topic may have been deleted and created again under the same name since the files were written. So weir
 * writes one more file, after all others: weir-topic-checkpoint. Its rows have the beginning of the topic's
 * id in place of an offset. If the topic has another id now, its rows in the other files are ignored. This
 * check doesn't apply to a file without the checksum row, because Kafka has written that file later.
 *
 * Loop:   any, but one at a time.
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
/* Returns the partition's offset, or -1 if the checkpoint has no row for it. */
int64_t checkpoint_get(const struct checkpoint *c, struct slice topic, int32_t partition);
/* Loads the rows of the checkpoint file dir/name into `c`. A missing file is not an error. Returns
 * E_CORRUPT_MESSAGE, and loads no row, if the checksum is wrong. Returns E_MALFORMED if a line is invalid;
 * the rows before that line are kept. */
enum err checkpoint_load(struct checkpoint *c, struct io *io, const char *dir, const char *name);
/* True if Kafka, and not weir, has written the checkpoint file: the file is complete, but lacks weir's
 * checksum row. Only the file's end is read. */
bool checkpoint_is_written_by_kafka(struct io *io, const char *dir, const char *name);
/* Replaces the file atomically and syncs it. */
enum err checkpoint_save(const struct checkpoint *c, struct io *io, const char *dir, const char *name);
