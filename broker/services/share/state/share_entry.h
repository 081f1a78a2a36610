/* One struct for everything that is sent to the share coordinator, or stored there, about one partition of
 * one share group. Kafka has five requests, five responses and two records for that. Those messages differ
 * only in which of the struct's fields they have, so this code converts them by the names of their fields.
 *
 * Loop:   any.
 * Memory: strings and batches aren't copied. Arrays come from the arena. */
#pragma once
#include "base/containers/vector.h"
#include "broker/services/share/state/share_batch.h"
#include "proto/wire.h"

struct share_entry {
    struct slice group_id;
    struct slice owner; /* the user who owns the group (step/owner.h); null if unknown */
    struct uuid topic_id;
    int32_t partition;
    int32_t state_epoch; /* the group coordinator raises this epoch when it resets the state */
    int32_t leader_epoch;
    int32_t delivery_complete_count;
    int64_t start_offset;
    struct share_batches batches;
    /* Only stored records have create_timestamp, write_timestamp and snapshot_epoch. */
    int64_t create_timestamp, write_timestamp;
    int32_t snapshot_epoch;
    /* Only responses have error_code and error_message. */
    int16_t error_code;
    struct slice error_message;
};

struct share_entries {
    VECTOR(struct share_entry);
};

/* Both functions copy the fields that a struct share_entry and a generated message struct have in common.
 * share_entry_read() copies into the entry, and share_entry_write() into the message. */
void share_entry_read(struct share_entry *e, const struct proto_type *type, const void *from);
void share_entry_write(const struct share_entry *e, const struct proto_type *type, void *to);

/* Returns one entry for each partition in a request or response of the share coordinator's APIs, whose keys
 * are 83 to 87. */
struct share_entries share_entries_read(const struct proto_type *type, const void *message, struct arena *a);
/* Fills a request or response of the share coordinator from `entries`; the reverse of share_entries_read().
 * All entries must belong to one group, and they keep their order. */
void share_entries_write(struct share_entries entries, const struct proto_type *type, void *message,
                         struct arena *a);

/* Returns the text GROUP:TOPIC_ID:PARTITION, whose hash selects the share coordinator. The text is written
 * into `buffer`, and replaces the buffer's contents. */
struct slice share_key_text(struct slice group_id, struct uuid topic_id, int32_t partition,
                            struct bytes *buffer);
bool share_key_is_valid(struct slice text);
