/* Replays the point's __consumer_offsets and __share_group_state, to find the groups' offsets in the topics
 * that are restored. Of two records with the same key, the later one counts. The records of a transaction
 * count only once its commit marker has come. */
#include "base/containers/map.h"
#include "bucket/restore/internal.h"
#include "log/producers/marker.h"
#include "proto/records/LegacyOffsetCommit.h"
#include "proto/records/OffsetCommit.h"
#include "proto/records/ShareSnapshot.h"
#include "proto/records/ShareUpdate.h"
#include <stdlib.h>

#define OFFSETS_TOPIC "__consumer_offsets"
#define SHARES_TOPIC  "__share_group_state"

const char *const GROUP_TOPICS[2] = {OFFSETS_TOPIC, SHARES_TOPIC};
/* The plan for one topic reads the groups' offsets only if they are in at most this many runs. Otherwise
 * restore_run() reads them. */
enum { PLANNED_RUNS_MAX = 100 };

/* An open transaction, with the offsets that it will commit. */
struct transaction {
    int64_t key[2]; /* the producer id, and the partition of the internal topic */
    struct arena arena;
    VECTOR(struct saved_offset) offsets;
};

/* The replay of one internal topic. */
struct replay {
    struct download download;
    const char *topic;
    int32_t partition;       /* of the current batch */
    struct map offsets;      /* each struct saved_offset, by topic id, partition and group */
    struct map transactions; /* each struct transaction, by its key */
};

/* ---- decoding records ---- */

/* Returns a record's key without its first two bytes, which are the record's type. */
static struct slice key_fields(const struct record *record)
{
    return slice_of(record->key.p + 2, record->key.len - 2);
}

/* Decodes a record of __consumer_offsets. Returns false if the record is no committed offset, or is
 * malformed. A tombstone gives the offset -1. */
static bool read_consumer_offset(struct restore *r, const struct proto_record *type,
                                 const struct record *record, struct saved_offset *out)
{
    const struct proto_record value_type = {.value = &OffsetCommitValue_type};
    struct OffsetCommitValue value = {.offset = -1};
    struct OffsetCommitKey key;

    /* The legacy record differs from version 0 only in its type, so the same decoders read both. */
    if (type->key != &OffsetCommitKey_type && type->key != &LegacyOffsetCommitKey_type)
        return false;
    if (proto_decode(&OffsetCommitKey_type, 0, key_fields(record), &r->scratch, &key) != E_OK)
        return false;
    if (record->value.p && proto_record_value_read(&value_type, record->value, &r->scratch, &value) != E_OK)
        return false;
    *out = (struct saved_offset){.group = key.group,
                                 .topic = restore_find_topic(r, key.topic),
                                 .partition = key.partition,
                                 .offset = value.offset,
                                 .metadata = value.metadata};
    if (out->topic && !uuid_is_zero(value.topic_id) && !uuid_eq(value.topic_id, out->topic->saved->id))
        out->offset = -1; /* the offset belongs to an earlier topic with the same name */
    return true;
}

/* Decodes a record of __share_group_state. Returns false if the record doesn't set a start offset, or is
 * malformed. Only the start offset is restored, so the records that the group had finished beyond that offset
 * are delivered again. */
static bool read_share_offset(struct restore *r, const struct proto_record *type, const struct record *record,
                              struct saved_offset *out)
{
    const bool is_update = type->key == &ShareUpdateKey_type;
    struct ShareSnapshotValue snapshot = {.start_offset = -1};
    struct ShareUpdateValue update = {.start_offset = -1};
    void *value = is_update ? (void *)&update : &snapshot;
    struct ShareSnapshotKey key; /* an update's key has the same fields */

    if (proto_decode(&ShareSnapshotKey_type, 0, key_fields(record), &r->scratch, &key) != E_OK)
        return false;
    if (record->value.p && proto_record_value_read(type, record->value, &r->scratch, value) != E_OK)
        return false;
    const struct image_topic *topic = image_topic_by_id(r->image, key.topic_id);
    if (!topic)
        return false;
    *out = (struct saved_offset){.group = key.group_id,
                                 .is_share = true,
                                 .topic = restore_find_topic(r, topic->name),
                                 .partition = key.partition,
                                 .offset = is_update ? update.start_offset : snapshot.start_offset};
    return !is_update || out->offset >= 0; /* an update with -1 leaves the start offset as it is */
}

/* Decodes a record of the internal topic. Returns false unless the record has an offset in a partition that
 * is restored. */
static bool read_offset(struct replay *replay, const struct record *record, struct saved_offset *out)
{
    struct restore *r = replay->download.restore;
    const struct proto_record *type;
    bool is_offset;

    if (proto_record_type(SLICE(replay->topic), record->key, &type) != E_OK)
        return false;
    if (strcmp(replay->topic, SHARES_TOPIC) == 0)
        is_offset = read_share_offset(r, type, record, out);
    else
        is_offset = read_consumer_offset(r, type, record, out);
    if (!is_offset || !out->topic)
        return false;
    return out->partition >= 0 && out->partition < out->topic->wanted.num_partitions;
}

/* ---- the replay ---- */

/* Stores the offset, unless a later record has set the same key. That happens if this offset's transaction
 * commits after that later record. One allocation holds the struct, its key in the map, and its strings. */
static void apply_offset(struct replay *replay, const struct saved_offset *o)
{
    struct restore *r = replay->download.restore;
    const size_t head = sizeof(struct uuid) + sizeof(o->partition);
    struct saved_offset *copy = heap_alloc(r->heap, sizeof(*o) + head + o->group.len + o->metadata.len);
    const struct slice key = slice_of(copy + 1, head + o->group.len);

    *copy = *o;
    memcpy(key.p, &o->topic->saved->id, sizeof(struct uuid));
    memcpy(key.p + sizeof(struct uuid), &o->partition, sizeof(o->partition));
    copy->group = slice_copy_to(key.p + head, o->group);
    copy->metadata = slice_copy_to(key.p + key.len, o->metadata);
    const struct saved_offset *old = map_get(&replay->offsets, key);
    if (old && old->at > o->at)
        heap_free(r->heap, copy);
    else
        heap_free(r->heap, map_put(&replay->offsets, key, copy)); /* frees the offset that is replaced */
}

static struct saved_offset copy_offset(struct arena *a, struct saved_offset o)
{
    o.group = arena_copy(a, o.group);
    o.metadata = arena_copy(a, o.metadata);
    return o;
}

/* Returns the producer's open transaction in the current partition, and begins one if there is none. */
static struct transaction *open_transaction(struct replay *replay, int64_t producer_id)
{
    const int64_t key[2] = {producer_id, replay->partition};
    struct transaction *t = map_get(&replay->transactions, slice_of(key, sizeof(key)));

    if (t)
        return t;
    t = heap_alloc(replay->transactions.heap, sizeof(*t));
    memcpy(t->key, key, sizeof(key));
    arena_init(&t->arena, replay->transactions.heap, SIZE_MAX);
    map_put(&replay->transactions, slice_of(t->key, sizeof(key)), t);
    return t;
}

static void end_transaction(struct replay *replay, struct transaction *t, bool commits)
{
    if (commits)
        each (offset, t->offsets)
            apply_offset(replay, offset);
    map_remove(&replay->transactions, slice_of(t->key, sizeof(t->key)));
    arena_drop(&t->arena);
    heap_free(replay->transactions.heap, t);
}

static void replay_record(struct download *d, const struct batch_view *batch, const struct record *record)
{
    struct replay *replay = container_of(d, struct replay, download);
    struct saved_offset o;

    arena_reset(&d->restore->scratch);
    if (!read_offset(replay, record, &o))
        return;
    /* In a partial point, or with backup.enable=false, the group's offset may be beyond the partition's end.
     * The offset is lowered, so that the group doesn't skip the records that are written there next. */
    o.offset = min(o.offset, o.topic->partitions[o.partition].saved.end);
    o.at = record->offset;
    if (batch->attributes & BATCH_TRANSACTIONAL) {
        struct transaction *t = open_transaction(replay, batch->producer_id);

        *vector_add(&t->arena, &t->offsets) = copy_offset(&t->arena, o);
    } else {
        apply_offset(replay, &o);
    }
}

static void replay_batch(struct download *d, struct restored_partition *p, struct batch_view *batch)
{
    struct replay *replay = container_of(d, struct replay, download);

    replay->partition = p->saved.index;
    if (batch->attributes & BATCH_CONTROL) {
        struct marker marker;
        const bool commits = marker_read(batch, &marker) && marker.commit;

        end_transaction(replay, open_transaction(replay, batch->producer_id), commits);
    } else {
        download_each_record(d, batch, replay_record);
    }
}

static bool replay_slice(struct restore *r, void *replay)
{
    struct download *d = &((struct replay *)replay)->download;

    *d = (struct download){.restore = r, .take = replay_batch};
    each_value (p, r->partitions)
        download_add(d, p, &p->runs, 0);
    return download_run(d);
}

/* Replays one internal topic of the point, and adds the resulting offsets to r->offsets. */
static bool replay_topic(struct restore *r, const char *name)
{
    const struct image_topic *saved = image_topic_by_name(r->image, SLICE(name));
    struct replay replay = {.download.restore = r, .topic = name};

    if (!saved)
        return true;
    struct restored_partition *partitions = restore_find_partitions(r, saved);
    struct partition_list all = {0};
    for (uint32_t i = 0; i < saved->partitions.count; i++)
        *vector_add(&r->arena, &all) = &partitions[i];
    if (!restore_find_losses(r, all))
        return false;
    map_init(&replay.offsets, r->heap, r->seed);
    map_init(&replay.transactions, r->heap, r->seed);
    restore_load_slices(r, all, replay_slice, &replay);
    /* A transaction that is still open at the point counts as aborted. */
    map_each (struct transaction, t, &replay.transactions)
        end_transaction(&replay, t, false);
    map_each (struct saved_offset, o, &replay.offsets) {
        if (o->offset >= 0)
            *vector_add(&r->arena, &r->offsets) = copy_offset(&r->arena, *o);
        heap_free(r->heap, o);
    }
    map_drop(&replay.transactions);
    map_drop(&replay.offsets);
    return !r->err;
}

/* Orders the offsets of consumer groups before those of share groups, and then by group, topic and
 * partition. */
static int compare_offsets(const void *left, const void *right)
{
    const struct saved_offset *a = left, *b = right;

    if (a->is_share != b->is_share)
        return a->is_share - b->is_share;
    int order = slice_cmp(a->group, b->group);
    if (!order)
        order = slice_cmp(a->topic->saved->name, b->topic->saved->name);
    return order ? order : a->partition - b->partition;
}

/* Fails the restore of a whole cluster if there are too few brokers to create a coordinator's topic, whose
 * replication factor is `replicas`. That happens if the settings files of a larger cluster were reused for
 * fewer machines. */
static bool check_brokers(struct restore *r, enum config_id setting, int64_t replicas)
{
    if (replicas <= r->n_brokers || r->o.topic)
        return true;
    return restore_fail(r, E_INVALID_REPLICATION_FACTOR,
                        "Groups need %d brokers here, and there are %d. Start more, or lower %s.",
                        (int)replicas, r->n_brokers, config_row(setting)->name);
}

bool restore_read_groups(struct restore *r)
{
    r->plan.groups = 0;
    if (!replay_topic(r, OFFSETS_TOPIC) || !replay_topic(r, SHARES_TOPIC))
        return false;
    if (r->offsets.n == 0)
        return true;
    qsort(r->offsets.v, (size_t)r->offsets.n, sizeof(*r->offsets.v), compare_offsets);
    for (int i = 0; i < r->offsets.n; i++)
        r->plan.groups += i == 0 || !slice_eq(r->offsets.v[i].group, r->offsets.v[i - 1].group);
    restore_note_busy_groups(r);
    if (!check_brokers(r, C_offsets_topic_replication_factor, r->offsets_replicas))
        return false;

    const bool has_share_groups = r->offsets.v[r->offsets.n - 1].is_share; /* they sort last */
    return !has_share_groups ||
           check_brokers(r, C_share_coordinator_state_topic_replication_factor, r->shares_replicas);
}

/* Returns in how many runs the point has the records of the topic `name`. */
static int64_t count_runs(const struct restore *r, const char *name)
{
    const struct image_topic *saved = image_topic_by_name(r->image, SLICE(name));
    int64_t n = 0;

    if (!saved)
        return 0;
    each (p, r->point.partitions)
        if (uuid_eq(p->topic, saved->id))
            n += p->n_runs;
    return n;
}

bool restore_plan_groups(struct restore *r)
{
    if (r->o.skips_groups)
        restore_note(r, "The groups' offsets are left out.");
    else if (r->o.topic && !r->o.skips_damaged &&
             count_runs(r, OFFSETS_TOPIC) + count_runs(r, SHARES_TOPIC) > PLANNED_RUNS_MAX)
        r->plan.groups = -1;
    else
        restore_read_groups(r);
    return !r->err;
}
