/* Names and takes back "kept logs": the directories of a deleted topic's partitions, which a broker keeps so
 * that the topic can be undeleted (broker/data/storage/kept_logs.h).
 *
 * A kept log has Kafka's name for a deleted log, <topic>-<n>.<32 hexadecimal digits>-delete. So Kafka and
 * older releases remove it when they start. Kafka's digits are random. Here they are:
 *
 *     de1e    the first 6 bytes of the topic id, 12 digits    the in-sync end plus 1, 16 digits
 *
 * The "in-sync end" is the log's end offset at the deletion, if the replica was known to have every committed
 * record, and otherwise -1. So one rename stores all that an undeletion needs to know. The files inside are
 * left as a killed process would leave them. A partition that never had a record is kept as an empty
 * directory, to tell it from a partition whose files are lost.
 *
 * Loop: any that may wait for the disk. kept_name_new() and kept_name_parse() use no file. */
#pragma once
#include "base/io.h"
#include "proto/uuid.h"

enum { KEPT_ID_BYTES = 6 };

struct kept_name {
    uint8_t topic_id[KEPT_ID_BYTES]; /* the first bytes of the id */
    int32_t index;
    int64_t in_sync_end;
};

/* Returns the name under which to keep the directory `partition`, such as "orders-7". The caller frees it. */
char *kept_name_new(struct io *io, const char *partition, struct uuid topic_id, int64_t in_sync_end);
/* Returns false if `name` isn't that of a kept log. */
bool kept_name_parse(const char *name, struct kept_name *out);

/* Makes the kept log of the deleted topic `deleted_id` in the log directory `dir` the log of `partition`, which
 * belongs to the topic `new_id` and has the same number. The change is durable, and may be repeated after a
 * crash. Does nothing if there is no such kept log, or if the partition already has a log. */
enum err kept_log_take_back(struct io *io, const char *dir, struct uuid deleted_id, const char *partition,
                            struct uuid new_id);
