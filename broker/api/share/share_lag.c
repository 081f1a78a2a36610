/* DescribeShareGroupOffsets: how far share groups have got in their partitions.
 *
 *   1. For a group without a list of topics, its coordinator lists the partitions.
 *   2. The share coordinators have each start offset, and the number of finished records after it.
 *   3. The partitions' leaders have the end offsets. The lag is what lies between the two offsets and isn't
 *      finished. */
#include "broker/api/share/share_lag.h"
#include "broker/api/groups/group_members.h"
#include "broker/api/handlers.h"
#include "broker/api/partition_call.h"
#include "broker/peer/end_offsets.h"
#include "broker/security/quotas.h"
#include "broker/services/coordinator/calls.h"
#include "broker/services/share/state/share_state_fanout.h"
#include "proto/schema/DescribeShareGroupOffsets.h"

typedef struct DescribeShareGroupOffsetsRequest_DescribeShareGroupOffsetsRequestTopic requested_topic;
typedef struct DescribeShareGroupOffsetsResponse_DescribeShareGroupOffsetsResponseGroup described_group;
typedef struct DescribeShareGroupOffsetsResponse_DescribeShareGroupOffsetsResponseTopic described_topic;
typedef struct DescribeShareGroupOffsetsResponse_DescribeShareGroupOffsetsResponsePartition
    described_partition;

enum { END_OFFSETS_TIMEOUT_MS = 5000 };

/* A partition that exists and that the client may describe. */
struct lagging_partition {
    struct slice group;
    struct uuid topic_id;
    described_partition *out;
    int32_t finished;        /* the finished records after the start offset; -1 if unknown */
    struct topic_ends *ends; /* NULL if the lag can't be computed */
};

struct share_lag {
    struct request *request;
    VECTOR(struct lagging_partition) partitions;
    struct share_state_fanout summaries;
    struct end_offsets ends;
};

static void request_summaries(struct request *r);
static struct share_state_call prepare_summary(struct share_state_fanout *s, int32_t i);
static void store_summary(struct share_state_fanout *s, int32_t i, const struct share_state_call *call);
static void request_end_offsets(struct share_state_fanout *s);
static void respond_with_lags(struct end_offsets *ends);

/* ---- 1. the partitions ---- */

static void copy_topics(struct arena *a, const requested_topic *from, int32_t n, described_group *g)
{
    PROTO_ARRAY_NEW(a, DescribeShareGroupOffsetsResponse_DescribeShareGroupOffsetsResponseTopic, g->topics,
                    n);
    for (int32_t i = 0; i < n; i++) {
        described_topic *to = &g->topics.v[i];

        to->topic_name = from[i].topic_name;
        PROTO_ARRAY_NEW(a, DescribeShareGroupOffsetsResponse_DescribeShareGroupOffsetsResponsePartition,
                        to->partitions, from[i].partitions.n);
        for (int32_t j = 0; j < to->partitions.n; j++)
            to->partitions.v[j].partition_index = from[i].partitions.v[j];
    }
}

void describe_share_group_offsets(struct request *r)
{
    const struct DescribeShareGroupOffsetsRequest *in = r->in;
    struct DescribeShareGroupOffsetsResponse *out = r->out;
    struct coordinator_calls *calls = coordinator_calls_new(r, &group_coordinator, request_summaries);

    PROTO_ARRAY_NEW(&r->arena, DescribeShareGroupOffsetsResponse_DescribeShareGroupOffsetsResponseGroup,
                    out->groups, in->groups.n);
    for (int32_t i = 0; i < in->groups.n; i++) {
        described_group *g = &out->groups.v[i];

        g->group_id = in->groups.v[i].group_id;
        if (!is_share_protocol_enabled(r))
            g->error_code = err_wire(E_UNSUPPORTED_VERSION);
        else if (!authorize(r, OP_DESCRIBE, RES_GROUP, g->group_id))
            g->error_code = err_wire(E_GROUP_AUTHORIZATION_FAILED);
        else if (in->groups.v[i].topics.n < 0)
            coordinator_calls_add(calls, g->group_id, &g->group_id, g);
        else
            copy_topics(&r->arena, in->groups.v[i].topics.v, in->groups.v[i].topics.n, g);
    }
    coordinator_calls_send(calls);
}

/* ---- 2. the start offsets ---- */

/* As in Kafka, a partition that doesn't exist has no offset and no error. */
static void add_topic(struct share_lag *l, struct slice group, described_topic *to)
{
    struct named_topic t = topic_resolve(l->request, to->topic_name, OP_DESCRIBE);

    if (t.allowed && t.topic)
        to->topic_id = t.topic->id;
    each (p, to->partitions) {
        p->start_offset = -1;
        if (!t.allowed)
            p->error_code = err_wire(E_TOPIC_AUTHORIZATION_FAILED);
        else if (t.topic && image_partition(t.topic, p->partition_index))
            *vector_add(&l->request->arena, &l->partitions) =
                (struct lagging_partition){.group = group, .topic_id = t.topic->id, .out = p};
    }
}

static void drop_hidden_topics(const struct request *r, described_group *g)
{
    int32_t n = 0;

    each (topic, g->topics)
        if (may(r, OP_DESCRIBE, RES_TOPIC, topic->topic_name))
            g->topics.v[n++] = *topic;
    g->topics.n = n;
}

static void request_summaries(struct request *r)
{
    const struct DescribeShareGroupOffsetsRequest *in = r->in;
    struct DescribeShareGroupOffsetsResponse *out = r->out;
    struct share_lag *l = arena_alloc(&r->arena, sizeof(*l));

    l->request = r;
    for (int32_t i = 0; i < out->groups.n; i++) {
        described_group *g = &out->groups.v[i];

        if (in->groups.v[i].topics.n < 0)
            drop_hidden_topics(r, g);
        each (topic, g->topics)
            add_topic(l, g->group_id, topic);
    }
    if (l->partitions.n == 0 || allowance_exceeded(r->arena.allowance)) {
        request_respond(r);
        return;
    }
    l->summaries = (struct share_state_fanout){.owner = r->net->serving,
                                               .n = l->partitions.n,
                                               .user = request_user_hash(r),
                                               .prepare = prepare_summary,
                                               .result = store_summary,
                                               .done = request_end_offsets};
    request_use_quota(r, QUOTA_REQUESTS, l->partitions.n * QUOTA_CALL_NS);
    share_state_fanout_start(&l->summaries);
}

static struct share_state_call prepare_summary(struct share_state_fanout *s, int32_t i)
{
    const struct lagging_partition *p = &container_of(s, struct share_lag, summaries)->partitions.v[i];

    return (struct share_state_call){.type = SHARE_STATE_SUMMARY,
                                     .group_id = p->group,
                                     .topic_id = p->topic_id,
                                     .partition = p->out->partition_index};
}

static void store_summary(struct share_state_fanout *s, int32_t i, const struct share_state_call *call)
{
    struct share_lag *l = container_of(s, struct share_lag, summaries);
    struct lagging_partition *p = &l->partitions.v[i];

    p->out->error_code = err_wire(call->err);
    if (call->err == E_INVALID_REQUEST)
        (void)request_explain(l->request, call->err,
                              "the group id is empty, or too long for the share coordinator");
    if (call->err)
        return;
    p->out->start_offset = call->start_offset;
    p->out->leader_epoch = call->leader_epoch;
    p->finished = call->delivery_complete_count;
}

/* ---- 3. the lags ---- */

static void request_end_offsets(struct share_state_fanout *s)
{
    struct share_lag *l = container_of(s, struct share_lag, summaries);
    struct net_loop *net = l->request->net;

    end_offsets_init(&l->ends, net, respond_with_lags);
    for (int32_t i = 0; l->request->version >= 1 && i < l->partitions.n; i++) {
        struct lagging_partition *p = &l->partitions.v[i];

        if (p->out->start_offset >= 0 && p->finished >= 0)
            p->ends = end_offsets_topic(&l->ends, image_topic_by_id(net->image, p->topic_id));
        end_offsets_want(p->ends, p->out->partition_index);
    }
    l->ends.timeout_ms = END_OFFSETS_TIMEOUT_MS;
    end_offsets_request(&l->ends, net->image, net->share_lags->to_leaders);
}

static void respond_with_lags(struct end_offsets *ends)
{
    struct share_lag *l = container_of(ends, struct share_lag, ends);

    each (p, l->partitions) {
        int64_t end = end_offset(p->ends, p->out->partition_index);

        if (end < 0)
            continue;
        const int64_t unfinished_end = end - p->finished;

        p->out->lag = unfinished_end > p->out->start_offset ? unfinished_end - p->out->start_offset : 0;
    }
    end_offsets_drop(ends);
    request_respond(l->request);
}

/* ---- a loop's connections to the leaders ---- */

struct share_lags *share_lags_new(struct net_loop *net)
{
    struct share_lags *all = heap_alloc(net->node->heap, sizeof(*all));

    *all = (struct share_lags){.heap = net->node->heap, .to_leaders = channel_to_brokers(net, "lag")};
    return all;
}

void share_lags_stop(struct share_lags *all, struct msg *call)
{
    channel_stop(all->to_leaders, call);
    all->to_leaders = NULL;
}

void share_lags_drop(struct share_lags *all)
{
    heap_free(all->heap, all);
}
