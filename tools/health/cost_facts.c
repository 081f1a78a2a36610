#include "tools/health/cost_facts.h"
#include "base/text/text.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/NodeLoad.h"
#include "tools/client/positions.h"
#include "tools/client/record_log.h"
#include "tools/client/settings.h"
#include "tools/client/view_reader.h"
#include <limits.h>

enum {
    RESPONSE_BYTES = 64 << 20, /* enough for the rows of 100,000 topics */
    /* Only the costliest topics are examined further, because no other can be a hundredth of the bill. */
    TOPICS_EXAMINED = 200,
    /* A sample has up to SAMPLE_BYTES from each of a few partitions, from SAMPLE_RECORDS before their ends. */
    TOPICS_SAMPLED = 30,
    SAMPLE_PARTITIONS = 3,
    SAMPLE_RECORDS = 2000,
    SAMPLE_BYTES = 256 << 10,
    SAMPLE_WAIT_MS = 2000, /* for records that the leader must first read from its disk */
    FOREIGN_RACKS_MAX = 5, /* each gets a note */
};

/* ---- 1. the traffic ---- */

static void add_if_foreign(struct cost_facts *f, struct slice rack)
{
    for (int i = 0; i < f->view.n_brokers; i++)
        if (slice_eq(f->view.brokers[i].rack, rack))
            return;
    each_value (listed, f->foreign_racks)
        if (slice_eq(listed, rack))
            return;
    if (rack.len > 0 && f->foreign_racks.n < FOREIGN_RACKS_MAX)
        *vector_add(f->arena, &f->foreign_racks) = rack;
}

static void add_broker(struct cost_facts *f, int32_t id, const struct NodeLoadResponse *out,
                       struct map *users, struct map *topics)
{
    *vector_add(f->arena, &f->brokers) = (struct cost_broker){id, out->observed_ms, out->uptime_ms};
    f->has_rack_ranges &= out->client_racks.n > 0;
    f->has_bucket &= out->has_bucket;
    f->allows_tiers &= out->allows_tiers;
    each_value (rack, out->client_racks)
        add_if_foreign(f, rack);
    each (cost, out->costs) {
        struct cost_row row = {.name = cost->name, .known_ms = cost->known_ms, .unread_ms = cost->unread_ms};

        for (int i = 0; i < min(cost->rates.n, (int)COST_RATES); i++)
            row.rates[i] = cost->rates.v[i];
        cost_sum_add(cost->is_topic ? topics : users, f->arena, &row);
    }
}

static void read_traffic(struct tool *t, struct cost_facts *f, struct missing_nodes *missing)
{
    const struct NodeLoadRequest in = {.with_cost = true};
    const struct view_broker *brokers = f->view.brokers;
    struct client_call **calls = arena_array(f->arena, *calls, f->view.n_brokers);
    struct map users, topics;

    for (int i = 0; i < f->view.n_brokers; i++)
        if (!brokers[i].fenced) {
            calls[i] = session_queue_call(t, client_node(brokers[i].id), API_NodeLoad, &in);
            calls[i]->only_to_weir = true;
            calls[i]->response_more = RESPONSE_BYTES;
        }
    session_wait(t);
    map_init(&users, t->heap, (uint64_t)session_now(t));
    map_init(&topics, t->heap, (uint64_t)session_now(t));
    f->has_rack_ranges = f->has_bucket = f->allows_tiers = true;
    for (int i = 0; i < f->view.n_brokers; i++) {
        const int32_t id = brokers[i].id;

        if (!calls[i]) {
            *vector_add(f->arena, missing) = (struct missing_node){id, "it is down"};
            continue;
        }
        const struct NodeLoadResponse *out = calls[i]->err ? &(struct NodeLoadResponse){0} : calls[i]->out;

        if (!missing_nodes_check(t, missing, id, calls[i], out->error_code, out->error_message))
            continue;
        if (out->observed_ms < 0)
            *vector_add(f->arena, missing) =
                (struct missing_node){id, "its version of weir doesn't count bytes by zone"};
        else
            add_broker(f, id, out, &users, &topics);
    }
    cost_facts_sum_up(f, &users, &topics);
    map_drop(&users);
    map_drop(&topics);
}

/* ---- 2. the settings of the costliest topics ---- */

static void take_setting(struct cost_topic *topic, struct slice name, struct slice value)
{
    if (slice_is(name, "cleanup.policy"))
        topic->is_compacted = !slice_is(value, "delete");
    else if (slice_is(name, "compression.type"))
        topic->keeps_codec = slice_is(value, "producer");
    else if (slice_is(name, "remote.storage.enable"))
        topic->is_tiered = slice_is(value, "true");
    else if (slice_is(name, "retention.ms"))
        (void)slice_int(value, -1, INT64_MAX, &topic->retention_ms);
    else if (slice_is(name, "retention.bytes"))
        (void)slice_int(value, -1, INT64_MAX, &topic->retention_bytes);
    else if (slice_is(name, "segment.bytes"))
        (void)slice_int(value, 1, INT32_MAX, &topic->segment_bytes);
}

/* Returns the number of topics whose settings couldn't be read. */
static int read_settings(struct tool *t, struct cost_topic *topics, int n)
{
    struct DescribeConfigsRequest *in = session_request(t, API_DescribeConfigs);
    int n_read = 0;

    PROTO_ARRAY_NEW(session_arena(t), DescribeConfigsRequest_DescribeConfigsResource, in->resources, n);
    for (int i = 0; i < n; i++) {
        in->resources.v[i].resource_type = SETTING_TOPIC;
        in->resources.v[i].resource_name = topics[i].row.name;
        in->resources.v[i].configuration_keys.n = -1;
    }
    const struct client_call *call = session_try(t, client_any(), API_DescribeConfigs, in);
    const struct DescribeConfigsResponse *out = call->err ? &(struct DescribeConfigsResponse){0} : call->out;

    for (struct cost_topic *topic = topics; topic < topics + n; topic++) {
        each (result, out->results)
            if (!result->error_code && slice_eq(result->resource_name, topic->row.name)) {
                topic->has_settings = true;
                each (setting, result->configs)
                    take_setting(topic, setting->name, setting->value);
            }
        n_read += topic->has_settings;
    }
    return n - n_read;
}

/* ---- 3. their old records, and samples of their new ones ---- */

/* Leaves out a partition whose leader hasn't responded before, because each further request would wait for its timeout. */
static void add_position(const struct cost_facts *f, struct positions *to, const struct view_partition *p)
{
    const struct view_broker *leader = view_broker(&f->view, p->leader);

    if (leader && !leader->silent)
        *vector_add(f->arena, to) =
            (struct position){.topic = p->topic, .partition = p->id, .leader = p->leader};
}

/* Returns -1 if the offset is unknown. */
static int64_t offset_of(const struct positions *offsets, const struct view_partition *p)
{
    const struct position *found = positions_find(offsets, p->topic, p->id);

    return found ? found->offset : -1;
}

/* All records of a partition count as equally large. The records' timestamps decide, and not the recent rate
 * of writes, so the result is the same after a restart or in a quiet hour. */
static void measure_old_records(struct tool *t, const struct cost_facts *f, struct cost_topic *topics, int n)
{
    struct positions asked = {0};

    for (const struct cost_topic *topic = topics; topic < topics + n; topic++)
        for (int i = 0; i < topic->n_partitions && cost_wants_old_bytes(topic); i++)
            if (view_partition_size(&topic->partitions[i]) > topic->segment_bytes)
                add_position(f, &asked, &topic->partitions[i]);
    positions_sort(&asked);
    const int64_t day_ago_ms = max(io_wall_ms(t->io) - COST_LOCAL_MS, (int64_t)0);
    const struct positions starts = positions_try_offsets(t, &asked, POSITION_EARLIEST);
    const struct positions recent = positions_try_offsets(t, &asked, day_ago_ms);
    const struct positions firsts = positions_try_offsets(t, &asked, 0);
    const struct positions ends = positions_try_offsets(t, &asked, POSITION_LATEST);

    for (struct cost_topic *topic = topics; topic < topics + n; topic++)
        for (const struct view_partition *p = topic->partitions; p < topic->partitions + topic->n_partitions;
             p++) {
            const int64_t start = offset_of(&starts, p), end = offset_of(&ends, p);
            /* No offset means that no record is recent, but only if the search by time works at all. */
            const int64_t first_recent = offset_of(&recent, p) >= 0 ? offset_of(&recent, p) : end;
            const bool is_known = start >= 0 && offset_of(&firsts, p) >= 0;

            if (is_known && start < first_recent && first_recent <= end)
                cost_add_old_segments(topic, p, (double)(first_recent - start) / (double)(end - start));
        }
}

/* Compresses each batch by itself, as the leader would. A batch that its producer has compressed stays. */
static void compress_sample(struct tool *t, struct cost_topic *topic, struct slice batches)
{
    struct codec_cache *codecs = codec_cache_new(t->heap);
    struct batch_view batch;
    struct bytes packed;

    bytes_init(&packed, t->heap);
    while (batch_next(&batches, &batch) == E_OK) {
        const bool stays = batch_codec(&batch) != CODEC_NONE || (batch.attributes & BATCH_CONTROL);

        packed.len = 0;
        if (!stays)
            codec_compress(codecs, CODEC_ZSTD, INT_MIN,
                           slice_of(batch.p + BATCH_HEAD, batch.len - BATCH_HEAD), &packed);
        topic->sample_bytes += (double)batch.len;
        topic->sample_compressed += (double)(stays ? batch.len : BATCH_HEAD + packed.len);
    }
    bytes_drop(&packed);
    codec_cache_drop(codecs);
}

/* Returns false if the topic has records, but none could be read. */
static bool sample_topic(struct tool *t, const struct cost_facts *f, struct cost_topic *topic)
{
    struct positions asked = {0};
    VECTOR(struct client_call *) calls = {0};

    for (int i = 0; i < topic->n_partitions; i++)
        if (view_partition_size(&topic->partitions[i]) > 0 && asked.n < SAMPLE_PARTITIONS)
            add_position(f, &asked, &topic->partitions[i]);
    const struct positions starts = positions_try_offsets(t, &asked, POSITION_EARLIEST);
    const struct positions ends = positions_try_offsets(t, &asked, POSITION_LATEST);

    for (int i = 0; i < asked.n; i++) {
        if (starts.v[i].offset < 0 || ends.v[i].offset <= starts.v[i].offset)
            continue;
        const int64_t offset = max(starts.v[i].offset, ends.v[i].offset - SAMPLE_RECORDS);
        struct client_call *call =
            record_log_fetch(t, topic->row.name, asked.v[i].partition, offset, SAMPLE_WAIT_MS);
        struct FetchRequest *in = (struct FetchRequest *)call->in;

        in->max_bytes = SAMPLE_BYTES;
        in->rack_id = SLICE(COST_SAMPLE_RACK); /* no broker has this rack, so the leader serves the fetch */
        *vector_add(session_arena(t), &calls) = call;
    }
    session_wait(t);
    each_value (call, calls) {
        struct slice batches;
        int64_t end;

        if (record_log_fetch_result(call, &batches, &end) == E_OK)
            compress_sample(t, topic, batches);
    }
    return asked.n == 0 || topic->sample_bytes > 0;
}

bool cost_facts_read(struct tool *t, struct cost_facts *f, struct cost_gaps *gaps)
{
    if (!view_read_replicas(t, &f->view))
        return false;
    view_read_dirs(t, &f->view);
    read_traffic(t, f, &gaps->nodes);
    const int n = min(f->topics.n, (int)TOPICS_EXAMINED);

    if (t->ended || n == 0)
        return !t->ended;
    gaps->lacks_settings = read_settings(t, f->topics.v, n);
    measure_old_records(t, f, f->topics.v, n);
    for (int i = 0, n_sampled = 0; i < n && n_sampled < TOPICS_SAMPLED; i++)
        if (cost_wants_sample(&f->topics.v[i])) {
            n_sampled++;
            gaps->lacks_sample += !sample_topic(t, f, &f->topics.v[i]);
        }
    return !t->ended;
}
