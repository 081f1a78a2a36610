/* One struct for all that is sent or stored about a share partition. Kafka has five requests, five responses and two records for that.
 * They differ only in which of these fields they have, so they are converted by the names of their fields.
 *
 * Loop:   any.
 * Memory: strings and batches aren't copied. Arrays come from the arena. */
#pragma once
#include "base/containers/vector.h"
#include "broker/services/share/state/share_batch.h"
#include "proto/wire.h"

struct share_entry {
    struct slice group_id;
    struct slice owner; /* of the group (step/owner.h); null: unknown */
    struct uuid topic_id;
    int32_t partition;
    int32_t state_epoch; /* the group coordinator raises it when it resets the state */
    int32_t leader_epoch;
    int32_t delivery_complete_count;
    int64_t start_offset;
    struct share_batches batches;
    /* only in records */
    int64_t create_timestamp, write_timestamp;
    int32_t snapshot_epoch;
    /* only in responses */
    int16_t error_code;
    struct slice error_message;
};

struct share_entries {
    VECTOR(struct share_entry);
};

/* These two copy the fields that both the entry and the generated struct have. */
void share_entry_read(struct share_entry *e, const struct proto_type *type, const void *from);
void share_entry_write(const struct share_entry *e, const struct proto_type *type, void *to);

/* Returns one entry for each partition in a request or response of the APIs 83 to 87. */
struct share_entries share_entries_read(const struct proto_type *type, const void *message, struct arena *a);
/* The reverse. All entries belong to one group, and they keep their order. */
void share_entries_write(struct share_entries entries, const struct proto_type *type, void *message,
                         struct arena *a);

/* Returns GROUP:TOPIC_ID:PARTITION, whose hash selects the coordinator. It replaces the contents of `buffer`. */
struct slice share_key_text(struct slice group_id, struct uuid topic_id, int32_t partition,
                            struct bytes *buffer);
bool share_key_is_valid(struct slice text);
