/* While the clients drain, the auditor repeats its audit until the group owes no record anything. An error only ends one audit. */
#include "base/text/text.h"
#include "clients.h"
#include "proto/schema/DescribeShareGroupOffsets.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/ListOffsets.h"
#include "tests/sim/scenario.h"

enum { FETCH_BYTES = 100000, RETAINED_RECORDS = 20 /* take far less than retention.bytes */ };

struct audit {
    struct share_clients *all;
    struct caller *c;
    struct uuid topic_ids[QUEUES];
    /* The partition that is being read. */
    const char *topic;
    int32_t partition;
    struct ledger *ledger;
    int64_t start_offset; /* of the group */
};

/* Returns false to end the audit. */
typedef bool (*record_visitor)(struct audit *a, const struct batch_view *batch, const struct record *record);

/* -1: unknown. */
static int64_t log_end_offset(struct audit *a, int node)
{
    const void *in = WIRE_BUILD(&a->c->ask, ListOffsets, .topic = a->topic, .partition = a->partition,
                                .timestamp = TIMESTAMP_OF_LATEST);
    const struct ListOffsetsResponse *out = caller_request(a->c, node, 7, in);

    return out ? out->topics.v[0].partitions.v[0].offset : -1;
}

/* No leader has deleted a record from there on. The log's start won't do: it can move back when the leader changes. -1: unknown. */
static int64_t first_retained_offset(struct audit *a, int node)
{
    int64_t end = log_end_offset(a, node);

    if (end < 0)
        return -1;
    return max(end - RETAINED_RECORDS, a->all->deleted_before);
}

/* -1: unknown. */
static int64_t group_start_offset(struct audit *a)
{
    int node = caller_coordinator(a->c, 0, SHARE_GROUP);
    struct DescribeShareGroupOffsetsRequest *in = caller_in(a->c, API_DescribeShareGroupOffsets);

    PROTO_ARRAY_NEW(&a->c->ask.arena, DescribeShareGroupOffsetsRequest_DescribeShareGroupOffsetsRequestGroup,
                    in->groups, 1);
    in->groups.v[0].group_id = SLICE(SHARE_GROUP);
    PROTO_ARRAY_NEW(&a->c->ask.arena, DescribeShareGroupOffsetsRequest_DescribeShareGroupOffsetsRequestTopic,
                    in->groups.v[0].topics, 1);
    in->groups.v[0].topics.v[0].topic_name = SLICE(a->topic);
    in->groups.v[0].topics.v[0].partitions.v = &a->partition;
    in->groups.v[0].topics.v[0].partitions.n = 1;
    const struct DescribeShareGroupOffsetsResponse *out = caller_request(a->c, node, 1, in);

    if (!out || out->groups.v[0].error_code || out->groups.v[0].topics.v[0].partitions.v[0].error_code)
        return -1;
    return out->groups.v[0].topics.v[0].partitions.v[0].start_offset;
}

/* NULL: an error. */
static const struct FetchResponse_PartitionData *fetch(struct audit *a, int node, struct uuid topic_id,
                                                       int64_t offset)
{
    const void *in = WIRE_BUILD(&a->c->ask, Fetch, .topic_id = topic_id, .partition = a->partition,
                                .offset = offset, .partition_max_bytes = FETCH_BYTES);
    const struct FetchResponse *out = caller_request(a->c, node, 13, in);

    if (!out || out->error_code || out->responses.v[0].partitions.v[0].error_code)
        return NULL;
    if (bad_disks_was_damaged(a->all->injector, node, a->c->ask.asked))
        return NULL;
    return &out->responses.v[0].partitions.v[0];
}

/* Visits the records from `position` to the high watermark. Returns true if it got there. */
static bool read_log(struct audit *a, int node, struct uuid topic_id, int64_t position, record_visitor visit)
{
    for (;;) {
        const struct FetchResponse_PartitionData *data = fetch(a, node, topic_id, position);
        struct batch_view batch;

        if (!data || data->records.len == 0)
            return data && position >= data->high_watermark;
        for (struct slice rest = data->records; batch_next(&rest, &batch) == E_OK;
             position = batch.last_offset + 1) {
            struct record_iter it;
            struct record record;
            bool ok = true;

            record_iter_open(&it, NULL, NULL, &batch, batch.len);
            while (ok && !(batch.attributes & BATCH_CONTROL) && record_next(&it, &record) == E_OK)
                ok = record.offset < position || visit(a, &batch, &record);
            record_iter_close(&it);
            if (!ok)
                return false;
        }
    }
}

static struct slice header_text(const struct record *record, const char *name)
{
    struct slice rest = record->headers, key, value;
    bool is_malformed = false;

    do
        SIM_CHECK(record_header_next(&rest, &key, &value, &is_malformed), "a dead letter lacks %s", name);
    while (!slice_is(key, name));
    return value;
}

static int header_number(const struct record *record, const char *name)
{
    int64_t number;

    SIM_CHECK(slice_int(header_text(record, name), 0, INT32_MAX, &number), "%s is no number", name);
    return (int)number;
}

static bool visit_dead_letter(struct audit *a, const struct batch_view *batch, const struct record *record)
{
    for (int q = 0; q < QUEUES; q++)
        if (slice_is(header_text(record, "__dlq.errors.topic"), queue_specs[q].name))
            judge_dead_letter(
                judge_ledger(a->all->judge, a->topic_ids[q], header_number(record, "__dlq.errors.partition")),
                header_number(record, "__dlq.errors.offset"),
                header_number(record, "__dlq.errors.delivery.count"), record->value, q != QUEUE_RECREATED);
    return true;
}

static bool was_compacted_elsewhere(struct audit *a, const struct record *record)
{
    const struct partition_name name = {.topic = a->topic, .index = a->partition, .compacted = true};
    bool found = false;
    struct arena arena;

    arena_init(&arena, a->all->heap, SIZE_MAX);
    for (int node = 1; node <= THREE && !found; node++) {
        const struct replica_files replica = replica_files_read(a->all->s, &arena, node, &name);

        found = judge_compaction_excuses(a->ledger, record, &replica, a->start_offset);
    }
    arena_drop(&arena);
    return found;
}

static bool visit_record(struct audit *a, const struct batch_view *batch, const struct record *record)
{
    const char *why = judge_debt(a->ledger, batch, record);

    if (why && a->topic == queue_specs[QUEUE_COMPACTED].name && was_compacted_elsewhere(a, record))
        why = NULL;
    if (!why && record->offset >= a->start_offset)
        why = "isn't below the group's start offset";
    if (why)
        a->all->debt = (struct debt){a->ledger, a->topic, why, record->offset};
    return !why;
}

static bool audit(struct share_clients *all, struct caller *c)
{
    struct audit a = {.all = all, .c = c, .topic = DEAD_LETTER_TOPIC};

    for (int q = 0; q < QUEUES; q++)
        a.topic_ids[q] = caller_topic_id(c, queue_specs[q].name);
    if (all->rules.dead_letters) {
        struct uuid id = caller_topic_id(c, a.topic);

        if (!read_log(&a, caller_leader(c, a.topic, 0), id, 0, visit_dead_letter))
            return false;
    }
    for (int q = 0; q < QUEUES; q++)
        for (a.partition = 0; a.partition < queue_specs[q].partitions; a.partition++) {
            a.topic = queue_specs[q].name;
            a.ledger = judge_ledger(all->judge, a.topic_ids[q], a.partition);
            a.start_offset = group_start_offset(&a);
            int node = caller_leader(c, a.topic, a.partition);

            if (!read_log(&a, node, a.topic_ids[q], q == QUEUE_TRIMMED ? first_retained_offset(&a, node) : 0,
                          visit_record))
                return false;
        }
    return true;
}

static void run_auditor(struct share_clients *all, struct caller *c, void *arg)
{
    for (;; caller_sleep(c, NS_PER_S))
        if (all->draining && !all->drained && all->busy_writers == 0)
            all->drained = audit(all, c);
}

void share_auditor_start(struct share_clients *all)
{
    share_client_start(all, run_auditor, NULL);
}
