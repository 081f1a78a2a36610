/* Replays the point's __consumer_offsets and __share_group_state, for the offsets of groups in the topics
 * that are restored. Of the two records for one key, the later one counts. A transaction's records count once
 * its commit marker has come. */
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
enum { PLANNED_RUNS_MAX = 100 }; /* that the plan for one topic reads */

struct transaction {
    int64_t key[2]; /* producer id, and partition of the internal topic */
    struct arena arena;
    VECTOR(struct saved_offset) offsets;
};

struct replay {
    struct download download;
    const char *topic;
    int32_t partition; /* of the current batch */
    struct map offsets, transactions;
};

/* ---- records. These return false for a record that is of no use ---- */

static bool read_consumer_offset(struct restore *r, const struct proto_record *type,
                                 const struct record *record, struct saved_offset *out)
{
    struct OffsetCommitValue value = {.offset = -1};
    struct OffsetCommitKey key;

    /* The legacy record differs from version 0 only in its type. */
    if ((type->key != &OffsetCommitKey_type && type->key != &LegacyOffsetCommitKey_type) ||
        proto_decode(&OffsetCommitKey_type, 0, slice_of(record->key.p + 2, record->key.len - 2), &r->scratch,
                     &key) ||
        (record->value.p && proto_record_value_read(&(struct proto_record){.value = &OffsetCommitValue_type},
                                                    record->value, &r->scratch, &value)))
        return false;
    *out = (struct saved_offset){.group = key.group,
                                 .topic = restore_find_topic(r, key.topic),
                                 .partition = key.partition,
                                 .offset = value.offset,
                                 .metadata = value.metadata};
    if (out->topic && !uuid_is_zero(value.topic_id) && !uuid_eq(value.topic_id, out->topic->saved->id))
        out->offset = -1; /* of an earlier topic with that name */
    return true;
}

/* What was finished beyond the start offset is delivered again. */
static bool read_share_offset(struct restore *r, const struct proto_record *type, const struct record *record,
                              struct saved_offset *out)
{
    const bool is_update = type->key == &ShareUpdateKey_type;
    struct ShareSnapshotValue snapshot = {.start_offset = -1};
    struct ShareUpdateValue update = {.start_offset = -1};
    const struct image_topic *topic;
    struct ShareSnapshotKey key;

    if (proto_decode(&ShareSnapshotKey_type, 0, slice_of(record->key.p + 2, record->key.len - 2), &r->scratch,
                     &key) ||
        (record->value.p && proto_record_value_read(type, record->value, &r->scratch,
                                                    is_update ? (void *)&update : &snapshot)) ||
        !(topic = image_topic_by_id(r->image, key.topic_id)))
        return false;
    *out = (struct saved_offset){.group = key.group_id,
                                 .is_share = true,
                                 .topic = restore_find_topic(r, topic->name),
                                 .partition = key.partition,
                                 .offset = is_update ? update.start_offset : snapshot.start_offset};
    return !is_update || out->offset >= 0; /* else it stays */
}

/* ---- the replay ---- */

static void apply_offset(struct replay *x, const struct saved_offset *o)
{
    struct restore *r = x->download.restore;
    const size_t head = sizeof(struct uuid) + sizeof(o->partition);
    struct saved_offset *copy = heap_alloc(r->heap, sizeof(*o) + head + o->group.len + o->metadata.len);
    const struct slice key = slice_of(copy + 1, head + o->group.len);

    *copy = *o;
    memcpy(key.p, &o->topic->saved->id, sizeof(struct uuid));
    memcpy(key.p + sizeof(struct uuid), &o->partition, sizeof(o->partition));
    copy->group = slice_copy_to(key.p + head, o->group);
    copy->metadata = slice_copy_to(key.p + key.len, o->metadata);
    const struct saved_offset *old = map_get(&x->offsets, key);
    heap_free(r->heap, old && old->at > o->at ? copy : map_put(&x->offsets, key, copy));
}

static struct saved_offset copy_offset(struct arena *a, struct saved_offset o)
{
    o.group = arena_copy(a, o.group);
    o.metadata = arena_copy(a, o.metadata);
    return o;
}

static struct transaction *open_transaction(struct replay *x, int64_t producer_id)
{
    const int64_t key[2] = {producer_id, x->partition};
    struct transaction *t = map_get(&x->transactions, slice_of(key, sizeof(key)));

    if (t)
        return t;
    t = heap_alloc(x->transactions.heap, sizeof(*t));
    memcpy(t->key, key, sizeof(key));
    arena_init(&t->arena, x->transactions.heap, SIZE_MAX);
    map_put(&x->transactions, slice_of(t->key, sizeof(key)), t);
    return t;
}

static void end_transaction(struct replay *x, struct transaction *t, bool commits)
{
    for (int i = 0; commits && i < t->offsets.n; i++)
        apply_offset(x, &t->offsets.v[i]);
    map_remove(&x->transactions, slice_of(t->key, sizeof(t->key)));
    arena_drop(&t->arena);
    heap_free(x->transactions.heap, t);
}

static void replay_record(struct download *d, const struct batch_view *batch, const struct record *record)
{
    struct replay *x = container_of(d, struct replay, download);
    const struct proto_record *type;
    struct saved_offset o;

    arena_reset(&d->restore->scratch);
    if (proto_record_type(SLICE(x->topic), record->key, &type) ||
        !(strcmp(x->topic, SHARES_TOPIC) == 0 ? read_share_offset : read_consumer_offset)(d->restore, type,
                                                                                          record, &o) ||
        !o.topic || o.partition < 0 || o.partition >= o.topic->wanted.num_partitions)
        return;
    /* In a partial point, or with backup.enable=false, a partition may have an older end. The group must not
     * skip what is written there next. */
    const struct point_partition *saved = &o.topic->partitions[o.partition].saved;
    if (o.offset > saved->end)
        o.offset = saved->end;
    o.at = record->offset;
    if (batch->attributes & BATCH_TRANSACTIONAL) {
        struct transaction *t = open_transaction(x, batch->producer_id);

        *vector_add(&t->arena, &t->offsets) = copy_offset(&t->arena, o);
    } else {
        apply_offset(x, &o);
    }
}

static void replay_batch(struct download *d, struct restored_partition *p, struct batch_view *batch)
{
    struct replay *x = container_of(d, struct replay, download);
    struct marker m;

    x->partition = p->saved.index;
    if (!(batch->attributes & BATCH_CONTROL))
        download_each_record(d, batch, replay_record);
    else
        end_transaction(x, open_transaction(x, batch->producer_id), marker_read(batch, &m) && m.commit);
}

static bool replay_slice(struct restore *r, void *replay)
{
    struct download *d = &((struct replay *)replay)->download;

    *d = (struct download){.restore = r, .take = replay_batch};
    each (partition, r->partitions)
        download_add(d, *partition, &(*partition)->runs, 0);
    return download_run(d);
}

static bool replay_topic(struct restore *r, const char *name)
{
    const struct image_topic *saved = image_topic_by_name(r->image, SLICE(name));
    struct replay x = {.download.restore = r, .topic = name};

    if (!saved)
        return true;
    struct restored_partition *partitions = restore_find_partitions(r, saved);
    struct partition_list all = {0};
    for (uint32_t i = 0; i < saved->partitions.count; i++)
        *vector_add(&r->arena, &all) = &partitions[i];
    if (!restore_find_losses(r, all))
        return false;
    map_init(&x.offsets, r->heap, r->seed);
    map_init(&x.transactions, r->heap, r->seed);
    restore_load_slices(r, all, replay_slice, &x);
    map_each (struct transaction, t, &x.transactions)
        end_transaction(&x, t, false);
    map_each (struct saved_offset, o, &x.offsets) {
        if (o->offset >= 0)
            *vector_add(&r->arena, &r->offsets) = copy_offset(&r->arena, *o);
        heap_free(r->heap, o);
    }
    map_drop(&x.transactions);
    map_drop(&x.offsets);
    return !r->err;
}

static int compare_offsets(const void *left, const void *right)
{
    const struct saved_offset *a = left, *b = right;
    int order = a->is_share != b->is_share ? a->is_share - b->is_share : slice_cmp(a->group, b->group);

    if (!order)
        order = slice_cmp(a->topic->saved->name, b->topic->saved->name);
    return order ? order : a->partition - b->partition;
}

/* The files of a larger cluster may have been reused for fewer machines. */
static bool check_brokers(struct restore *r, enum config_id setting, int64_t replicas)
{
    return replicas <= r->n_brokers || r->o.topic ||
           restore_fail(r, E_INVALID_REPLICATION_FACTOR,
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
    return check_brokers(r, C_offsets_topic_replication_factor, r->offsets_replicas) &&
           (!r->offsets.v[r->offsets.n - 1].is_share ||
            check_brokers(r, C_share_coordinator_state_topic_replication_factor, r->shares_replicas));
}

static int64_t count_runs(const struct restore *r, const char *name)
{
    const struct image_topic *saved = image_topic_by_name(r->image, SLICE(name));
    int64_t n = 0;

    for (int i = 0; saved && i < r->point.partitions.n; i++)
        n += uuid_eq(r->point.partitions.v[i].topic, saved->id) ? r->point.partitions.v[i].n_runs : 0;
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
