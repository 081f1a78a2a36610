/* _schemas is restored as any topic, and gets one more record. The old registry may have handed out ids after the point, and copies of
 * records with those may survive somewhere. So new ids continue after a gap. broker/services/registry/state/records.c has the format. */
#include "bucket/restore/internal.h"
#include "schema/document.h"

#define OWNERSHIP_KEY "{\"keytype\":\"NOOP\",\"subject\":\"weir\",\"magic\":0}"
enum { ID_GAP = 100000, LATEST = -1 };

struct registry_reader {
    struct download download;
    struct bytes ownership; /* the value of the last record; empty: another registry has written that */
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

static void add_gap_record(struct restore *r, struct restored_partition *p, const struct doc *old,
                           int64_t last_id)
{
    struct bytes value = {.heap = r->heap}, batch = {.heap = r->heap};
    struct json j = {.out = &value};
    struct batch_spec spec;

    json_open(&j, NULL, '{');
    for (int i = 0; i < old->n; i++)
        if (slice_is(old->v[i].name, "lastId"))
            json_int(&j, "lastId", last_id);
        else
            doc_write(&j, (const char *)old->v[i].name.p, &old->v[i], DOC_AS_GIVEN);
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

bool restore_plan_schemas(struct restore *r, struct restored_topic *t)
{
    struct registry_reader reader = {.download = {.restore = r, .take = take_batch},
                                     .ownership.heap = r->heap};
    struct restored_partition *p = &t->partitions[0];
    const struct doc *old = NULL;
    int64_t last_id;

    if (!slice_is(t->wanted.name, REGISTRY_TOPIC) || p->saved.start == p->saved.end)
        return true;
    download_add(&reader.download, p, p->saved.end - 1);
    if (download_run(&reader.download) && reader.ownership.len > 0) {
        struct schema_work work = schema_work_begin(&r->scratch, r->seed);

        old = doc_parse(&work, bytes_slice(&reader.ownership));
    }
    if (old && doc_int(doc_get(old, "lastId"), 0, INT32_MAX - 2 * ID_GAP, &last_id)) {
        add_gap_record(r, p, old, last_id + ID_GAP);
        restore_note(r, "Schemas keep their ids. New ones get ids above %lld.",
                     (long long)(last_id + ID_GAP));
    } else {
        restore_note(r,
                     "Another registry has written " REGISTRY_TOPIC ", so its ids continue without a gap.");
    }
    bytes_drop(&reader.ownership);
    return !r->err;
}

bool restore_is_empty_registry(struct restore *r, const struct restored_topic *t)
{
    struct ListOffsetsRequest_ListOffsetsPartition partition = {.current_leader_epoch = -1,
                                                                .timestamp = LATEST};
    struct ListOffsetsRequest_ListOffsetsTopic topic = {.name = t->wanted.name,
                                                        .partitions = {&partition, 1}};
    const struct ListOffsetsRequest in = {.replica_id = -1, .topics = {&topic, 1}};
    struct client_call call;

    while (slice_is(t->wanted.name, REGISTRY_TOPIC) && t->state == TOPIC_OTHER) {
        restore_init_call(r, &call,
                          t->partitions[0].leader < 0 ? client_any() : client_node(t->partitions[0].leader),
                          API_ListOffsets, &in);
        r->o.host.send(r->o.host.arg, &call, 1);
        const struct refusal why = restore_refusal(r, &call);
        const struct ListOffsetsResponse *out = call.out;

        if (!why.err)
            return out->topics.n == 1 && out->topics.v[0].partitions.n == 1 &&
                   out->topics.v[0].partitions.v[0].offset == 0;
        if (!restore_await_retry(r, REGISTRY_TOPIC " can't be read", why) || !restore_update_topics(r))
            break;
    }
    return false;
}
