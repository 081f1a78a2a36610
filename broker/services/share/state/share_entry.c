#include "broker/services/share/state/share_entry.h"
#include "base/text/text.h"
#include "proto/field.h"
#include "proto/records/ShareSnapshot.h"
#include "proto/records/ShareUpdate.h"
#include "proto/schema/ReadShareGroupState.h"
#include "proto/schema/WriteShareGroupState.h"
#include <stdio.h>

/* ---- one partition ---- */

#define HAS_LAYOUT_OF_BATCH(type)                                                                            \
    (sizeof(struct type) == sizeof(struct share_batch) &&                                                    \
     offsetof(struct type, delivery_count) == offsetof(struct share_batch, delivery_count))
static_assert(HAS_LAYOUT_OF_BATCH(WriteShareGroupStateRequest_StateBatch) &&
                  HAS_LAYOUT_OF_BATCH(ReadShareGroupStateResponse_StateBatch) &&
                  HAS_LAYOUT_OF_BATCH(ShareSnapshotValue_StateBatch) &&
                  HAS_LAYOUT_OF_BATCH(ShareUpdateValue_StateBatch),
              "arrays of batches are shared with the generated structs");

/* The name that each field of struct share_entry has in Kafka's messages and records. */
static const struct entry_field {
    const char *name;
    size_t offset;
} entry_fields[] = {
    {"groupId", offsetof(struct share_entry, group_id)},
    {"owner", offsetof(struct share_entry, owner)},
    {"topicId", offsetof(struct share_entry, topic_id)},
    {"partition", offsetof(struct share_entry, partition)},
    {"stateEpoch", offsetof(struct share_entry, state_epoch)},
    {"leaderEpoch", offsetof(struct share_entry, leader_epoch)},
    {"deliveryCompleteCount", offsetof(struct share_entry, delivery_complete_count)},
    {"startOffset", offsetof(struct share_entry, start_offset)},
    {"stateBatches", offsetof(struct share_entry, batches)},
    {"createTimestamp", offsetof(struct share_entry, create_timestamp)},
    {"writeTimestamp", offsetof(struct share_entry, write_timestamp)},
    {"snapshotEpoch", offsetof(struct share_entry, snapshot_epoch)},
    {"errorCode", offsetof(struct share_entry, error_code)},
    {"errorMessage", offsetof(struct share_entry, error_message)},
};

static const struct entry_field *find_entry_field(const char *name)
{
    for (size_t i = 0; i < sizeof(entry_fields) / sizeof(entry_fields[0]); i++)
        if (entry_fields[i].name[0] == name[0] && strcmp(entry_fields[i].name, name) == 0)
            return &entry_fields[i];
    return NULL;
}

void share_entry_read(struct share_entry *e, const struct proto_type *type, const void *from)
{
    for (const struct proto_field *f = type->fields; f < type->fields + type->n_fields; f++) {
        const struct entry_field *own = find_entry_field(f->name);

        if (own)
            memcpy((char *)e + own->offset, (const char *)from + f->offset, f->size);
    }
}

void share_entry_write(const struct share_entry *e, const struct proto_type *type, void *to)
{
    for (const struct proto_field *f = type->fields; f < type->fields + type->n_fields; f++) {
        const struct entry_field *own = find_entry_field(f->name);

        if (own)
            memcpy((char *)to + f->offset, (const char *)e + own->offset, f->size);
    }
}

/* ---- whole messages ---- */

/* The topics of a message, or the partitions of a topic. They are always the last field. */
struct children {
    const struct proto_type *type;
    struct proto_array *array;
};

static struct children children_of(const struct proto_type *type, const void *parent)
{
    const struct proto_field *f = &type->fields[type->n_fields - 1];

    return (struct children){f->sub, (struct proto_array *)(void *)((char *)parent + f->offset)};
}

static void *child_at(struct children c, int32_t index)
{
    return (char *)c.array->v + (size_t)index * c.type->size;
}

struct share_entries share_entries_read(const struct proto_type *type, const void *message, struct arena *a)
{
    struct children topics = children_of(type, message);
    struct share_entries entries = {0};
    /* Collects the fields of the message, then of a topic, then of a partition. */
    struct share_entry e = {0};

    for (int32_t i = 0; i < topics.array->n; i++)
        entries.capacity += children_of(topics.type, child_at(topics, i)).array->n;
    entries.v = arena_array(a, *entries.v, entries.capacity);
    share_entry_read(&e, type, message);
    for (int32_t i = 0; i < topics.array->n; i++) {
        struct children partitions = children_of(topics.type, child_at(topics, i));

        share_entry_read(&e, topics.type, child_at(topics, i));
        for (int32_t j = 0; j < partitions.array->n; j++) {
            share_entry_read(&e, partitions.type, child_at(partitions, j));
            *vector_add(a, &entries) = e;
        }
    }
    return entries;
}

void share_entries_write(struct share_entries entries, const struct proto_type *type, void *message,
                         struct arena *a)
{
    struct children topics = children_of(type, message);

    if (entries.n == 0)
        return;
    share_entry_write(&entries.v[0], type, message);
    *topics.array = (struct proto_array){.v = proto_new(topics.type, a, entries.n)};
    /* Each run of entries with the same topic id becomes one topic of the message. */
    for (int from = 0, to = 0; from < entries.n; from = to) {
        void *topic = child_at(topics, topics.array->n++);
        struct children partitions = children_of(topics.type, topic);

        while (to < entries.n && uuid_eq(entries.v[to].topic_id, entries.v[from].topic_id))
            to++;
        share_entry_write(&entries.v[from], topics.type, topic);
        *partitions.array = (struct proto_array){proto_new(partitions.type, a, to - from), to - from};
        for (int i = from; i < to; i++)
            share_entry_write(&entries.v[i], partitions.type, child_at(partitions, i - from));
    }
}

/* ---- the key of FindCoordinator ---- */

struct slice share_key_text(struct slice group_id, struct uuid topic_id, int32_t partition,
                            struct bytes *buffer)
{
    char topic[UUID_TEXT_LEN + 1];
    char suffix[UUID_TEXT_LEN + sizeof("::-2147483648")];

    uuid_text(topic_id, topic);
    buffer->len = 0;
    bytes_add(buffer, group_id.p, group_id.len);
    bytes_add(buffer, suffix, (size_t)snprintf(suffix, sizeof(suffix), ":%s:%d", topic, partition));
    return bytes_slice(buffer);
}

/* Removes and returns the text after the last colon. */
static struct slice cut_last_part(struct slice *text)
{
    for (size_t end = text->len; text->len > 0;)
        if (text->p[--text->len] == ':')
            return slice_of(text->p + text->len + 1, end - text->len - 1);
    return SLICE("");
}

bool share_key_is_valid(struct slice text)
{
    struct uuid topic_id;
    int64_t partition;

    return slice_int(cut_last_part(&text), INT32_MIN, INT32_MAX, &partition) &&
           uuid_parse(cut_last_part(&text), &topic_id) && slice_trim(text).len > 0;
}
