/* The files in which a node keeps, for each of its replicas, the last epochs of the leader that it has followed
 * (broker/data/replica/followed_epoch.c). One write and one sync store the entries of any number of partitions.
 *
 * <metadata directory>/weir-epoch-journal.0 and .1; numbers are big-endian
 *     version 2 (0), generation 8, blocks, and then any bytes
 *     a block:   length of its entries 4, entries, CRC-32C of the file up to here 4
 *     an entry:  topic id 16, partition 4, count 4, and that many times: leader epoch 4, start offset 8
 *                A single epoch that starts at EPOCH_START_UNKNOWN says that Kafka has run up to that epoch.
 *
 * 1. A file ends before its first invalid block. Of the files that have a block, the one with the higher generation counts, and there the
 *    last entry of each partition.
 * 2. When that file is used up or damaged, the entries that count become the first block of the other one. So a crash at any time loses
 *    no stored entry.
 * 3. Both files are allocated ahead and overwritten in place, so they work on a full disk.
 *
 * Loop:   one at a time that may wait for the disk, unless a function says otherwise.
 * Memory: the blocks of the current file, and the entries that were found at the start. */
#pragma once
#include "log/epochs.h"
#include "proto/uuid.h"

#define EPOCH_JOURNAL_FILE  "weir-epoch-journal"
#define EPOCH_START_UNKNOWN INT64_MAX

struct epoch_journal;
/* Missing and damaged files are no error. `dir` is borrowed. It appends `entries`; on a full disk the next write does. */
enum err epoch_journal_open(struct io *io, const char *dir, struct slice entries, struct epoch_journal **out);
void epoch_journal_drop(struct epoch_journal *j);
/* Adds the partition's epochs to `out`, as they were when the journal was opened. On any loop, at any time. */
void epoch_journal_find(const struct epoch_journal *j, struct uuid topic_id, int32_t partition,
                        struct epochs *out);

/* Says whose entries rule 2 may leave out. */
struct epoch_journal_filter {
    bool (*is_gone)(const void *arg, struct uuid topic_id, int32_t partition); /* NULL: nobody's */
    const void *arg;
};

void epoch_journal_encode(struct bytes *entries, struct uuid topic_id, int32_t partition,
                          const struct epochs *epochs); /* pure */
/* The entries are on disk if it succeeds. Otherwise it may be repeated. */
enum err epoch_journal_append(struct epoch_journal *j, struct slice entries,
                              struct epoch_journal_filter filter);
/* Reads the files, and writes the entries again if the disk has lost any. Allocates room for that many replicas if there is space. */
enum err epoch_journal_maintain(struct epoch_journal *j, int n_replicas);
