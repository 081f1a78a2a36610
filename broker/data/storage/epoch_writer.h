/* Has the pool write the node's epoch journal (log/dir/epoch_journal.h), for store_write_epochs() in store.h.
 *
 * 1. This is a group commit for all loops and log directories: the entries that arrive during a write share the next one.
 * 2. It has its own queue, so it waits for no other work. The journal lies beside the metadata log, where each new leader epoch was written
 *    a moment before. So it doesn't depend on a further disk, nor on where a replica is.
 * 3. A write that fails is repeated until the node stops. If that takes long, its replicas give way (dir_watch.h).
 * 4. The files are checked at the start, and every log.flush.offset.checkpoint.interval.ms.
 * 5. Kafka acknowledges records without the journal. If this broker's last registration is Kafka's, each replica gets an entry
 *    that says so. It names the leader epoch, so it stays true if the journal is put back to it.
 *
 * Loop: the first serving loop; new and drop on the control loop. */
#pragma once
#include "broker/data/storage/log_dirs.h"

struct epoch_writer;
/* After an error, dirs->why has the message. */
enum err epoch_writer_new(struct node *node, struct log_dirs *dirs, const struct image *image,
                          struct epoch_writer **out);
void epoch_writer_start(struct epoch_writer *w);
/* Returns the number of the write that replicas wait for; 0: none. On any loop. */
uint64_t epoch_writer_awaited(const struct epoch_writer *w);
void epoch_writer_stop(struct epoch_writer *w, struct msg *call); /* no loop may ask for a write any more */
void epoch_writer_drop(struct epoch_writer *w);
