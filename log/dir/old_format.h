/* Finds messages in Kafka's old message formats 0 and 1, which Kafka could write until 3.9. weir can't read
 * those messages, and must not mistake them for damage.
 * Loop: any that may wait for the disk; is_old_format() does no I/O. Nothing is written or locked, so Kafka
 *       may be running on the same directory. */
#pragma once
#include "base/io.h"

#define OLD_FORMAT_ADVICE                                                                                    \
    "weir reads only format 2. Keep Kafka until retention or `weir delete-records` has removed those "       \
    "segments, or copy the records to a new topic and delete the old one"

/* True if `bytes` begin with a whole message in format 0 or 1. A format 2 batch whose magic byte is damaged
 * gives false. */
bool is_old_format(struct slice bytes);

/* log_dir_find_old_formats() calls `visit` once for every partition in `dir` that has a message in an old
 * format. For most partitions it reads only the leader epochs and one batch header. */
typedef void (*old_format_cb)(void *arg, const char *partition, int format);
enum err log_dir_find_old_formats(struct io *io, const char *dir, old_format_cb visit, void *arg);
