/* Keeps the topics "orders" and "Orders" apart on disks that ignore the case of file names. Most disks of
 * macOS and Windows ignore case, also when a container mounts one of their folders. On such a disk, the two
 * topics would get the same directories.
 *
 * 1. A broker with such a log directory says so in its registration. The broker lists DISK_IGNORES_CASE among
 *    its features, with the levels 0 to 0, so Kafka and older versions of weir store that name and ignore it.
 * 2. While such a broker is registered, the controller refuses a new topic whose name differs from another
 *    topic's only in case.
 * 3. Both topics may have existed before that broker registered. If the broker is then assigned both orders-0
 *    and Orders-0, it creates no directory for such a partition.
 *
 * Loop: any. The functions allocate no memory. */
#pragma once
#include "metadata/image.h"

#define DISK_IGNORES_CASE "weir.disk.ignores.case"

/* Returns a registered broker whose disk ignores the case of file names, or NULL if there is no such
 * broker. */
const struct image_broker *broker_that_ignores_case(const struct image *i);
/* Returns a topic whose name differs from `name` only in case, or NULL if there is no such topic. If `broker`
 * isn't negative, a topic counts only if that broker has a replica of the topic's partition `index`. The
 * function looks at all topics. */
const struct image_topic *topic_in_other_case(const struct image *i, struct slice name, int32_t broker,
                                              int32_t index);
