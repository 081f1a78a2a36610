/* Restores _schemas like any other topic, but with one more record. The old registry may have handed out
 * schema ids after the point, and records with those ids may survive somewhere. So the added record makes new
 * ids continue after a gap. It is the registry's "ownership" record, whose format is in
 * broker/services/registry/state/records.c. */
#include "bucket/restore/internal.h"
#include "proto/schema/DeleteTopics.h"
#include "proto/schema/RestoreMetadata.h"
#include "proto/schema/RestoreRecords.h"
#include "schema/work.h"

#define OWNERSHIP_KEY "{\"keytype\":\"NOOP\",\"subject\":\"weir\",\"magic\":0}"
enum { ID_GAP = 100000, TIMEOUT_MS = 30000 };

/* Reads the end of the point's _schemas. */
struct registry_reader {
    struct download download;
    /* The value of the last record so far. Empty if that isn't an ownership record of weir's registry. */
    struct bytes ownership;
};

static void note_record(struct download *d, const struct batch_view *batch, const struct record *record)
{
    struct bytes *ownership = &container_of(d, struct registry_reader, download)->ownership;

    ownership->len = 0;
    if (slice_is(record->key, OWNERSHIP_KEY) && record->value.len > 0)
        bytes_add(ownership, record->value.p, record->value.len);
}

static void take_batch(struct download *d, struct restored_partition *p, struct batch_view *batch)
{
    download_each_record(d, batch, note_record);
}

/* Builds p->last_batch, which is a copy of the ownership record `old` with a new `lastId`. */
static void add_gap_record(struct restore *r, struct restored_partition *p, const struct doc *old,
                           int64_t last_id)
{
    struct bytes value = {.heap = r->heap};
    struct bytes batch = {.heap = r->heap};
    struct json j = {.out = &value};
    struct batch_spec spec;

    json_open(&j, NULL, '{');
    each (member, *old)
        if (slice_is(member->name, "lastId"))
            json_int(&j, "lastId", last_id);
        else
            doc_write(&j, (const char *)member->name.p, member, DOC_AS_GIVEN);
    json_close(&j, '}');
    batch_spec_init(&spec);
    spec.base_offset = p->saved.end;
    spec.v = &(struct batch_record){
        .timestamp = r->point.id.stamp.ms, .key = SLICE(OWNERSHIP_KEY), .value = bytes_slice(&value)};
    spec.n = 1;
    batch_build(NULL, &spec, &batch);
    p->last_batch = arena_copy(&r->arena, bytes_slice(&batch));
    bytes_drop(&batch);
    bytes_drop(&value);
}

/* Reads the last record of _schemas. If that record says which id was handed out last, plans the record that
 * leaves the gap. */
static bool plan_gap(struct restore *r, void *partition)
{
    struct registry_reader reader = {.download = {.restore = r, .take = take_batch},
                                     .ownership.heap = r->heap};
    struct restored_partition *p = partition;
    const struct doc *old = NULL;
    int64_t last_id;

    if (p->runs.n == 0)
        return true;
    download_add(&reader.download, p, &p->runs, p->runs.v[p->runs.n - 1].end - 1);
    if (download_run(&reader.download) && reader.ownership.len > 0) {
        struct schema_work work = schema_work_begin(&r->scratch, r->seed);

        old = schema_parse_json(&work, bytes_slice(&reader.ownership));
    }
    if (old && doc_int(doc_get(old, "lastId"), 0, INT32_MAX - 2 * ID_GAP, &last_id)) {
        add_gap_record(r, p, old, last_id + ID_GAP);
        restore_note(r, "Schemas keep their ids. New ones get ids above %lld.",
                     (long long)(last_id + ID_GAP));
    } else if (!has_failed(p->topic)) {
        restore_note(r,
                     "Another registry has written " REGISTRY_TOPIC ", so its ids continue without a gap.");
    }
    bytes_drop(&reader.ownership);
    return !r->err;
}

bool restore_plan_schemas(struct restore *r, struct restored_topic *t)
{
    if (!slice_is(t->wanted.name, REGISTRY_TOPIC))
        return true;

    struct restored_partition *only_partition = &t->partitions[0];
    return restore_load_slices(r, (struct partition_list){.v = &only_partition, .n = 1}, plan_gap,
                               only_partition);
}

/* ---- the new cluster's own _schemas ---- */

/* Asks the leader of the cluster's _schemas whether that topic is empty. With `once_closed`, it waits until
 * the leader refuses clients' records, so that the answer stays true. Returns false if another command
 * replaces the topic meanwhile. */
static bool has_no_records(struct restore *r, const struct restored_topic *t, bool once_closed)
{
    struct RestoreRecordsRequest_Partition partition = {
        .topic_id = t->wanted.topic_id, .end_offset = 1, .records = SLICE("")};
    const struct RestoreRecordsRequest in = {.partitions = {&partition, 1}};
    struct client_call call;

    while (uuid_eq(t->wanted.topic_id, partition.topic_id)) {
        const int32_t leader = t->partitions[0].leader;

        restore_init_call(r, &call, leader < 0 ? client_any() : client_node(leader), API_RestoreRecords, &in);
        r->o.host.send(r->o.host.arg, &call, 1);
        struct refusal why = restore_refusal(r, &call);
        const struct RestoreRecordsResponse *out = call.out;
        const bool is_open_and_empty = why.err == E_POLICY_VIOLATION;

        if (!why.err)
            return out->partitions.n == 1 && out->partitions.v[0].next_offset == 0;
        if (is_open_and_empty && !once_closed)
            return true;
        why.is_temporary |= is_open_and_empty;
        if (!restore_await_retry(r, REGISTRY_TOPIC " can't be read", why) || !restore_update_topics(r))
            break;
    }
    return false;
}

bool restore_is_empty_registry(struct restore *r, const struct restored_topic *t)
{
    return slice_is(t->wanted.name, REGISTRY_TOPIC) && has_no_records(r, t, false);
}

/* A client may register a schema at any moment. So the topic is first closed, then checked once more, and
 * only then deleted. If it has a record by then, it is opened again. */
bool restore_remove_empty_registry(struct restore *r, const struct restored_topic *t)
{
    struct RestoreMetadataRequest_Topic topic = t->wanted;
    struct RestoreMetadataRequest in = {
        .stage = RESTORE_CREATING, .action = RESTORE_CLOSE, .topics = {&topic, 1}};
    struct DeleteTopicsRequest_DeleteTopicState doomed = {.topic_id = topic.topic_id};

    ASSERT(slice_is(topic.name, REGISTRY_TOPIC)); /* invariant 7 */
    if (restore_ask_controller(r, in) && has_no_records(r, t, true))
        return restore_ask(r, API_DeleteTopics,
                           &(struct DeleteTopicsRequest){.topics = {&doomed, 1}, .timeout_ms = TIMEOUT_MS},
                           E_UNKNOWN_TOPIC_ID);
    in.action = RESTORE_OPEN;
    return !r->err && restore_ask_controller(r, in);
}
