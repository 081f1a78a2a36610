/* Finds messages in the formats 0 and 1, which Kafka could write until 3.9. weir can't read them, and must not take them for damage.
 * Loop: DISK loops, except for is_old_format(). Nothing is written or locked, so Kafka may be running. */
#pragma once
#include "base/io.h"

#define OLD_FORMAT_ADVICE                                                                                    \
    "weir reads only format 2. Keep Kafka until retention or `weir delete-records` has removed those "       \
    "segments, or copy the records to a new topic and delete the old one"

/* True if `bytes` begin with a whole message in an old format. A batch whose magic byte is damaged isn't one. */
bool is_old_format(struct slice bytes);

/* Calls `each` once for every partition that has an old message. For most partitions it reads only the leader epochs and one header. */
typedef void (*old_format_cb)(void *arg, const char *partition, int format);
enum err log_dir_find_old_formats(struct io *io, const char *dir, old_format_cb each, void *arg);
