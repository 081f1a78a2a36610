#include "broker/monitor/group_details.h"
#include "base/call.h"
#include "base/text/text.h"
#include "broker/monitor/status.h"
#include "proto/schema/ConsumerGroupDescribe.h"
#include "proto/schema/ConsumerProtocolAssignment.h"
#include "proto/schema/DescribeGroups.h"
#include "proto/schema/DescribeShareGroupOffsets.h"
#include "proto/schema/ShareGroupDescribe.h"
#include "proto/schema/StreamsGroupDescribe.h"
#include <stdlib.h>

enum { DESCRIBE_MS = 1000 };
enum { TASK_PARTITIONS_MAX = 1000000 }; /* a client chooses the topology, so the work for it is limited */

/* ---- reading ---- */

static void on_channel_stopped(struct msg *call)
{
    struct group_details *d = container_of(call, struct group_details, stop);

    d->done(d);
}

static void count_response(struct group_details *d)
{
    if (--d->pending == 0)
        channel_stop(d->channel, call_begin(d->net->loop, &d->stop, on_channel_stopped));
}

static void on_described(struct node_call *call)
{
    count_response(container_of(call, struct details_call, call)->of);
}

static void on_lag_found(struct group_lag *lag)
{
    count_response(container_of(lag, struct group_details, lag));
}

/* Sends a request to this broker itself, so that the page shows just what a client would be told. */
static void describe(struct group_details *d, struct details_call *c, int16_t api_key, const void *in)
{
    d->pending++;
    c->of = d;
    c->call = (struct node_call){.to = to_node(d->net->node->id),
                                 .api_key = api_key,
                                 .as_broker = true,
                                 .in = in,
                                 .arena = d->arena,
                                 .response_more = STATUS_BYTES_MAX,
                                 .done = on_described};
    channel_send(d->channel, &c->call);
}

void group_details_read(struct group_details *d)
{
    const struct channel_options o = {
        .home = d->net->loop, .net = d->net, .to = DIAL_BROKERS, .timeout_ms = DESCRIBE_MS};
    struct ConsumerGroupDescribeRequest *consumer =
        proto_new(&ConsumerGroupDescribeRequest_type, d->arena, 1);
    struct DescribeGroupsRequest *classic = proto_new(&DescribeGroupsRequest_type, d->arena, 1);
    struct StreamsGroupDescribeRequest *streams = proto_new(&StreamsGroupDescribeRequest_type, d->arena, 1);
    struct ShareGroupDescribeRequest *share = proto_new(&ShareGroupDescribeRequest_type, d->arena, 1);

    consumer->group_ids.v = classic->groups.v = streams->group_ids.v = share->group_ids.v = &d->id;
    consumer->group_ids.n = classic->groups.n = streams->group_ids.n = share->group_ids.n = 1;
    d->channel = channel_new(&o, "monitor");
    d->lag = (struct group_lag){.net = d->net,
                                .source = d->lag_source,
                                .image = d->image,
                                .arena = d->arena,
                                .only = d->id,
                                .done = on_lag_found};
    d->pending = 1;
    /* The group's type is unknown, so the requests for all types are sent at once. */
    describe(d, &d->consumer, API_ConsumerGroupDescribe, consumer);
    describe(d, &d->classic, API_DescribeGroups, classic);
    describe(d, &d->streams, API_StreamsGroupDescribe, streams);
    describe(d, &d->share, API_ShareGroupDescribe, share);
    describe(d, &d->share_offsets, API_DescribeShareGroupOffsets, share_offsets_request(d->arena, d->id));
    group_lag_start(&d->lag);
}

/* ---- joining members and partitions ---- */

struct member {
    struct slice id, instance, client, host;
    int partitions;
    int64_t lag;
};

/* One partition that the group reads. */
struct row {
    struct partition_lag offsets;
    int64_t lag;
    struct slice member, client; /* null if the partition isn't assigned */
    int readers;                 /* the number of members to which the partition is assigned */
};

/* What the page shows of a group, whatever its type. */
struct group {
    struct arena *arena;
    struct slice state, protocol, assignor;
    VECTOR(struct member) members;
    VECTOR(struct row) rows;
    bool is_lower_bound;     /* the lag of some partition couldn't be measured */
    int64_t task_partitions; /* how many partitions the Streams tasks seen so far read */
};

static int by_partition(const void *a, const void *b)
{
    const struct partition_lag *x = &((const struct row *)a)->offsets, *y = &((const struct row *)b)->offsets;
    int by_topic = slice_cmp(x->topic, y->topic);

    return by_topic ? by_topic : (x->partition > y->partition) - (x->partition < y->partition);
}

static int rows_by_lag(const void *a, const void *b)
{
    const struct row *x = a, *y = b;

    if (x->lag != y->lag)
        return x->lag > y->lag ? -1 : 1;
    return by_partition(a, b);
}

static int members_by_lag(const void *a, const void *b)
{
    const struct member *x = a, *y = b;

    if (x->lag != y->lag)
        return x->lag > y->lag ? -1 : 1;
    return slice_cmp(x->id, y->id);
}

static void sort(void *v, int n, size_t size, int (*order)(const void *, const void *))
{
    if (n > 0)
        qsort(v, (size_t)n, size, order);
}

/* Notes that the member reads these partitions, and adds their lag to the member's. The rows must be sorted
 * by partition. */
static void assign(struct group *g, struct member *m, struct slice topic, const int32_t *partitions, int n)
{
    m->partitions += n;
    for (int i = 0; i < n && g->rows.n > 0; i++) {
        const struct row key = {.offsets = {.topic = topic, .partition = partitions[i]}};
        struct row *r = bsearch(&key, g->rows.v, (size_t)g->rows.n, sizeof(key), by_partition);

        if (!r)
            continue;
        r->readers++;
        r->member = m->id;
        r->client = m->client;
        m->lag = count_add(m->lag, r->lag);
    }
}

static void add_consumer_members(struct group *g,
                                 const struct ConsumerGroupDescribeResponse_DescribedGroup *from)
{
    g->state = from->group_state;
    g->protocol = SLICE("consumer");
    g->assignor = from->assignor_name;
    each (in, from->members) {
        struct member *m = vector_add(g->arena, &g->members);

        *m = (struct member){.id = in->member_id,
                             .instance = in->instance_id,
                             .client = in->client_id,
                             .host = in->client_host};
        each (t, in->assignment.topic_partitions)
            assign(g, m, t->topic_name, t->partitions.v, t->partitions.n);
    }
}

/* Decodes a classic member's assignment, which has two bytes of version and then the partitions. A client has
 * written those bytes, so their decoding gets limited memory, and may fail. */
static void add_classic_assignment(struct group *g, struct member *m, struct slice bytes)
{
    struct ConsumerProtocolAssignment in;
    struct arena scratch;
    size_t used;

    arena_init(&scratch, g->arena->heap, STATUS_BYTES_MAX);
    if (bytes.len >= 2 && !proto_decode_prefix(&ConsumerProtocolAssignment_type, 0,
                                               slice_of(bytes.p + 2, bytes.len - 2), &scratch, &in, &used))
        each (t, in.assigned_partitions)
            assign(g, m, t->topic, t->partitions.v, t->partitions.n);
    arena_drop(&scratch);
}

static void add_classic_members(struct group *g, const struct DescribeGroupsResponse_DescribedGroup *from)
{
    g->state = from->group_state;
    g->protocol = SLICE("classic");
    g->assignor = from->protocol_data;
    each (in, from->members) {
        struct member *m = vector_add(g->arena, &g->members);

        *m = (struct member){.id = in->member_id,
                             .instance = in->group_instance_id,
                             .client = in->client_id,
                             .host = in->client_host};
        if (slice_is(from->protocol_type, "consumer"))
            add_classic_assignment(g, m, in->member_assignment);
    }
}

static void add_share_rows(
    struct group *g,
    const struct DescribeShareGroupOffsetsResponse_DescribeShareGroupOffsetsResponseGroup *from)
{
    each (topic, from->topics)
        each (p, topic->partitions) {
            const bool known = !p->error_code && p->lag >= 0;

            g->is_lower_bound |= is_share_lag_unmeasured(p);
            *vector_add(g->arena, &g->rows) =
                (struct row){.offsets = {.topic = topic->topic_name,
                                         .partition = p->partition_index,
                                         .committed = p->error_code ? -1 : p->start_offset,
                                         .end = known ? count_add(p->start_offset, p->lag) : -1},
                             .lag = known ? p->lag : 0};
        }
}

static void add_share_members(struct group *g, const struct ShareGroupDescribeResponse_DescribedGroup *from)
{
    g->state = from->group_state;
    g->protocol = SLICE("share");
    g->assignor = from->assignor_name;
    each (in, from->members) {
        struct member *m = vector_add(g->arena, &g->members);

        *m = (struct member){.id = in->member_id, .client = in->client_id, .host = in->client_host};
        each (t, in->assignment.topic_partitions)
            assign(g, m, t->topic_name, t->partitions.v, t->partitions.n);
    }
}

typedef struct StreamsGroupDescribeResponse_Subtopology subtopology;

static int by_subtopology_id(const void *a, const void *b)
{
    return slice_cmp(((const subtopology *)a)->subtopology_id, ((const subtopology *)b)->subtopology_id);
}

/* Assigns to the member what its Streams tasks read: each task reads one partition of each source topic of
 * its subtopology. `all` is sorted by id. */
static void assign_tasks(struct group *g, struct member *m, const subtopology *all, int n,
                         const struct StreamsGroupDescribeResponse_TaskIds *tasks)
{
    const subtopology key = {.subtopology_id = tasks->subtopology_id};
    const subtopology *s = bsearch(&key, all, (size_t)n, sizeof(key), by_subtopology_id);

    if (!s)
        return;
    g->task_partitions +=
        ((int64_t)s->source_topics.n + s->repartition_source_topics.n) * tasks->partitions.n;
    if (g->task_partitions > TASK_PARTITIONS_MAX)
        return;
    each_value (source_topic, s->source_topics)
        assign(g, m, source_topic, tasks->partitions.v, tasks->partitions.n);
    each (repartition_source_topic, s->repartition_source_topics)
        assign(g, m, repartition_source_topic->name, tasks->partitions.v, tasks->partitions.n);
}

static void add_streams_members(struct group *g,
                                const struct StreamsGroupDescribeResponse_DescribedGroup *from)
{
    subtopology *all = from->topology ? from->topology->subtopologies.v : NULL;
    const int n = all ? from->topology->subtopologies.n : 0;

    g->state = from->group_state;
    g->protocol = SLICE("streams");
    g->assignor = from->assignor_name;
    sort(all, n, sizeof(*all), by_subtopology_id);
    each (in, from->members) {
        struct member *m = vector_add(g->arena, &g->members);

        *m = (struct member){.id = in->member_id,
                             .instance = in->instance_id,
                             .client = in->client_id,
                             .host = in->client_host};
        for (int k = 0; n > 0 && k < in->assignment.active_tasks.n; k++)
            assign_tasks(g, m, all, n, &in->assignment.active_tasks.v[k]);
    }
}

/* Fills `g` from the response that fits the group's type, and sorts the members and partitions by lag. */
static enum err group_join_responses(struct group *g, const struct group_details *d)
{
    const struct ConsumerGroupDescribeResponse *consumer = d->consumer.call.out;
    const struct DescribeGroupsResponse *classic = d->classic.call.out;
    const struct StreamsGroupDescribeResponse *streams = d->streams.call.out;
    const struct ShareGroupDescribeResponse *share = d->share.call.out;
    const struct DescribeShareGroupOffsetsResponse *share_offsets = d->share_offsets.call.out;
    const bool is_share_group = !d->share.call.err && share->groups.n == 1 && !share->groups.v[0].error_code;

    if (is_share_group && d->share_offsets.call.err)
        return d->share_offsets.call.err;
    if (is_share_group && share_offsets->groups.n == 1)
        add_share_rows(g, &share_offsets->groups.v[0]);
    each (p, d->lag.partitions) {
        *vector_add(g->arena, &g->rows) =
            (struct row){.offsets = *p, .lag = p->end > p->committed ? p->end - p->committed : 0};
        g->is_lower_bound |= p->end < 0;
    }
    sort(g->rows.v, g->rows.n, sizeof(struct row), by_partition);
    if (d->consumer.call.err || d->classic.call.err)
        return d->consumer.call.err ? d->consumer.call.err : d->classic.call.err;
    if (!consumer->groups.v[0].error_code)
        add_consumer_members(g, &consumer->groups.v[0]);
    else if (is_share_group)
        add_share_members(g, &share->groups.v[0]);
    else if (!d->streams.call.err && streams->groups.n == 1 && !streams->groups.v[0].error_code)
        add_streams_members(g, &streams->groups.v[0]);
    else if (!classic->groups.v[0].error_code)
        add_classic_members(g, &classic->groups.v[0]);
    else
        return err_of_wire(classic->groups.v[0].error_code);
    sort(g->rows.v, g->rows.n, sizeof(struct row), rows_by_lag);
    sort(g->members.v, g->members.n, sizeof(struct member), members_by_lag);
    return E_OK;
}

/* ---- writing ---- */

static void members_write(struct json *j, const struct group *g)
{
    json_int(j, "memberCount", g->members.n);
    json_open(j, "members", '[');
    for (int i = 0; i < g->members.n && i < GROUP_MEMBERS_SHOWN; i++) {
        const struct member *m = &g->members.v[i];

        json_open(j, NULL, '{');
        status_write_short(j, "id", m->id);
        status_write_short(j, "instance", m->instance);
        status_write_short(j, "client", m->client);
        status_write_short(j, "host", m->host);
        json_int(j, "partitions", m->partitions);
        json_int(j, "lag", m->lag);
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void rows_write(struct json *j, const struct group *g)
{
    int64_t lag = 0;

    each (row, g->rows)
        lag = count_add(lag, row->lag);
    json_int(j, "lag", lag);
    json_bool(j, "isLowerBound", g->is_lower_bound);
    json_int(j, "partitionCount", g->rows.n);
    json_open(j, "partitions", '[');
    for (int i = 0; i < g->rows.n && i < GROUP_PARTITIONS_SHOWN; i++) {
        const struct row *r = &g->rows.v[i];

        json_open(j, NULL, '{');
        json_text(j, "topic", r->offsets.topic);
        json_int(j, "partition", r->offsets.partition);
        json_int(j, "committed", r->offsets.committed);
        json_int(j, "end", r->offsets.end);
        json_int(j, "lag", r->lag);
        if (slice_is(g->protocol, "share"))
            json_int(j, "readers", r->readers);
        status_write_short(j, "member", r->member);
        status_write_short(j, "client", r->client);
        json_close(j, '}');
    }
    json_close(j, ']');
}

void group_details_write(struct json *j, struct group_details *d)
{
    struct group g = {.arena = d->arena};
    const enum err err = group_join_responses(&g, d);

    json_open(j, "group", '{');
    if (err) {
        json_str(j, "error", err == E_GROUP_ID_NOT_FOUND ? "there is no such group" : err_text(err));
    } else {
        json_text(j, "state", g.state);
        json_text(j, "protocol", g.protocol);
        status_write_short(j, "assignor", g.assignor);
        members_write(j, &g);
        rows_write(j, &g);
    }
    json_close(j, '}');
}
