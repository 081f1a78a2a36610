/* Stores, for each replica of a node, the latest leader epochs of the leader that the replica has followed.
 * No checksum covers the leader epoch in a batch, so after a crash a replica compares its log with these
 * stored epochs (broker/data/replica/followed_epoch.c). An "entry" has the epochs of one partition. One write
 * and one sync store the entries of any number of partitions.
 *
 * The journal alternates between two files. Below, the number after a field is its size in bytes. Integers
 * are big-endian.
 *
 *   <metadata directory>/weir-epoch-journal.0 and .1
 *       a file:    version 2 (its value is 0), generation 8, blocks, and then arbitrary bytes
 *       a block:   length of its entries 4, entries, CRC-32C of the file up to here 4
 *       an entry:  topic id 16, partition 4, count 4, and that many times: leader epoch 4, start offset 8
 *
 * An entry with a single epoch that starts at EPOCH_START_UNKNOWN says that Kafka has run the replica up to
 * that epoch.
 *
 * 1. A file ends before its first invalid block. Of the files that have a valid block, the file with the
 *    higher generation is the current one. In that file, the last entry of each partition counts.
 * 2. When the current file is full or damaged, the entries that count are written as the first block of the
 *    other file. So a crash at any time loses no stored entry.
 * 3. Both files are allocated in advance and overwritten in place, so they work on a full disk.
 *
 * Loop:   any that may wait for the disk, but one at a time, unless a function says otherwise.
 * Memory: the blocks of the current file, and the entries that were found at the start. */
#pragma once
#include "log/epochs.h"
#include "proto/uuid.h"

#define EPOCH_JOURNAL_FILE  "weir-epoch-journal"
#define EPOCH_START_UNKNOWN INT64_MAX

struct epoch_journal;
/* Opens the journal in `dir`, and then appends `entries`, which epoch_journal_encode() has built. `dir` must
 * outlive the journal. Missing and damaged files are no error. If the disk is full, the journal's next write
 * stores those entries instead. */
enum err epoch_journal_open(struct io *io, const char *dir, struct slice entries, struct epoch_journal **out);
void epoch_journal_drop(struct epoch_journal *j);
/* Adds the partition's stored leader epochs to `out`, as they were when the journal was opened. Any loop may
 * call this at any time. */
void epoch_journal_find(const struct epoch_journal *j, struct uuid topic_id, int32_t partition,
                        struct epochs *out);

/* Tells which partitions no longer exist on this node. Their entries are left out when the journal is
 * rewritten into its other file. */
struct epoch_journal_filter {
    bool (*is_gone)(const void *arg, struct uuid topic_id, int32_t partition); /* NULL keeps all entries */
    const void *arg;
};

/* Encodes the leader epochs of one partition as a journal entry, and appends that entry to the buffer
 * `entries`. It does no I/O. */
void epoch_journal_encode(struct bytes *entries, struct uuid topic_id, int32_t partition,
                          const struct epochs *epochs);
/* Writes and syncs `entries`, which epoch_journal_encode() has built. They are on disk if the call succeeds.
 * After an error, the call may be repeated. */
enum err epoch_journal_append(struct epoch_journal *j, struct slice entries,
                              struct epoch_journal_filter filter);
/* Reads the journal's files, and writes the entries again if the disk has lost any. If the disk has space, it
 * also enlarges the files to fit `n_replicas` replicas. */
enum err epoch_journal_maintain(struct epoch_journal *j, int n_replicas);
