/* Writes the node's epoch journal in the thread pool, for store_write_epochs() in store.h. The epoch journal
 * (log/dir/epoch_journal.h) stores the offsets at which the latest leader epochs of each replica begin. A
 * replica waits for that write before it acknowledges any record of a new epoch.
 *
 * 1. The writes are a group commit for all loops and log directories: the entries that arrive during one
 *    write share the next write.
 * 2. The journal has its own job queue, so it waits for no other work. The journal lies beside the metadata
 *    log, where each new leader epoch was written a moment before. So the journal depends on no further disk,
 *    nor on the directory of a replica.
 * 3. A write that fails is repeated until it succeeds or the node stops. If that takes long, the broker
 *    reports itself as blocked (dir_watch.h), and healthier replicas take over from its replicas.
 * 4. The journal's files are checked at the start, and every log.flush.offset.checkpoint.interval.ms.
 * 5. Kafka acknowledges records without the journal. So if this broker last registered as a Kafka broker,
 *    each replica gets an entry that says "Kafka has run up to this leader epoch". Because the entry names
 *    the epoch, it stays true even if a bad disk later puts the journal back to that entry.
 *
 * Loop: the first serving loop. epoch_writer_new() and epoch_writer_drop() run on the control loop. */
#pragma once
#include "broker/data/storage/log_dirs.h"

struct epoch_writer;
/* Opens the epoch journal, the node's file of the offsets at which leader epochs begin, and sets *out to its
 * writer. After an error, dirs->why has the message for the operator. */
enum err epoch_writer_new(struct node *node, struct log_dirs *dirs, const struct image *image,
                          struct epoch_writer **out);
void epoch_writer_start(struct epoch_writer *w);
/* Returns the serial number of the journal write that replicas are waiting for, or 0 if no replica waits. May
 * be called on any loop. */
uint64_t epoch_writer_awaited(const struct epoch_writer *w);
/* Stops writing the epoch journal, and completes `call` when the writer has stopped. Call it only when no
 * event loop can ask for a write any more. */
void epoch_writer_stop(struct epoch_writer *w, struct msg *call);
void epoch_writer_drop(struct epoch_writer *w);
