#include "broker/monitor/share_survey.h"
#include "base/call.h"
#include "broker/monitor/group_lag.h"
#include "broker/services/share/leader/shares.h"
#include "cluster/findings.h"
#include "proto/schema/ListGroups.h"
#include <stdlib.h>

enum { STEP_PARTITIONS = 400, RESPONSE_MAX = 16 << 20 };
/* The most calls at a time. A call's handler goes on after the call's timeout, so this limits the work that
 * can pile up. */
enum { CALLS_MAX = 32 };

/* A survey in progress. */
struct run {
    struct share_survey *survey;
    struct msg *call;
    int pending; /* the calls in progress, plus 1 while the serving loops are visited */
    struct arena scratch;
    struct node_call list;
    int next_group; /* an index into the response to `list` */
    /* The remaining fields belong to the serving loop that is being visited. */
    struct msg visit;
    int loop;
    uint32_t at;
    struct map rows; /* a topic's id and a group's id → struct delivery_numbers */
    struct arena rows_arena;
};

/* Ends the survey when the last call and the visit of the serving loops have both ended. */
static void finish_part(struct run *r)
{
    if (--r->pending > 0)
        return;
    map_drop(&r->rows);
    arena_drop(&r->rows_arena);
    arena_drop(&r->scratch);
    loop_return(r->call);
}

/* ---- lag ---- */

struct lag_call {
    struct node_call call;
    struct run *run;
    const struct ListGroupsResponse_ListedGroup *group;
    struct arena arena; /* of the response, which may be large */
};

bool is_share_lag_unmeasured(
    const struct DescribeShareGroupOffsetsResponse_DescribeShareGroupOffsetsResponsePartition *p)
{
    return p->error_code || (p->start_offset >= 0 && p->lag < 0);
}

static void add_topic_lag(
    struct share_survey *s, const struct ListGroupsResponse_ListedGroup *group,
    const struct DescribeShareGroupOffsetsResponse_DescribeShareGroupOffsetsResponseTopic *from)
{
    const struct image_topic *topic = image_topic_by_id(s->image, from->topic_id);
    struct group_numbers g = {0};

    each (p, from->partitions) {
        g.unmeasured += is_share_lag_unmeasured(p);
        if (p->error_code || p->lag < 0)
            continue;
        g.partitions++;
        g.lag = count_add(g.lag, p->lag);
        /* This estimate of the end offset is too low by the acknowledged records beyond the start offset. */
        g.end += (uint64_t)p->start_offset + (uint64_t)p->lag;
    }
    if (!topic || g.partitions + g.unmeasured == 0 || s->result.lags.n == SHARE_SURVEY_SERIES_MAX)
        return;
    g.group = arena_copy(s->arena, group->group_id);
    g.state = arena_copy(s->arena, group->group_state);
    g.topic = topic->name;
    *vector_add(s->arena, &s->result.lags) = g;
}

static void describe_more_groups(struct run *r);

static void on_offsets_described(struct node_call *call)
{
    struct lag_call *c = container_of(call, struct lag_call, call);
    const struct DescribeShareGroupOffsetsResponse *out = call->out;

    for (int i = 0; !call->err && out->groups.n == 1 && i < out->groups.v[0].topics.n; i++)
        add_topic_lag(c->run->survey, c->group, &out->groups.v[0].topics.v[i]);
    arena_drop(&c->arena);
    describe_more_groups(c->run);
    finish_part(c->run);
}

const struct DescribeShareGroupOffsetsRequest *share_offsets_request(struct arena *a, struct slice group)
{
    struct DescribeShareGroupOffsetsRequest *in = proto_new(&DescribeShareGroupOffsetsRequest_type, a, 1);

    PROTO_ARRAY_NEW(a, DescribeShareGroupOffsetsRequest_DescribeShareGroupOffsetsRequestGroup, in->groups, 1);
    in->groups.v[0].group_id = group;
    in->groups.v[0].topics.n = -1; /* null asks for all topics */
    return in;
}

static void call_this_broker(struct run *r, struct node_call *call)
{
    call->to = to_node(r->survey->net->node->id);
    call->as_broker = true;
    call->response_more = RESPONSE_MAX;
    r->pending++;
    channel_send(r->survey->channel, call);
}

/* Asks for the lag of the next groups, as far as CALLS_MAX and the deadline allow. */
static void describe_more_groups(struct run *r)
{
    const struct ListGroupsResponse *out = r->list.out;
    const int n = min(out->groups.n, SHARE_SURVEY_GROUPS_MAX);

    while (r->next_group < n && r->pending <= CALLS_MAX &&
           loop_now(r->survey->net->loop) < r->survey->deadline) {
        const int i = r->next_group++;

        if (out->groups.v[i].group_id.len > GROUP_LAG_ID_MAX)
            continue;
        struct lag_call *c = arena_alloc(&r->scratch, sizeof(*c));

        c->run = r;
        c->group = &out->groups.v[i];
        arena_init(&c->arena, r->scratch.heap, SIZE_MAX);
        c->call = (struct node_call){.api_key = API_DescribeShareGroupOffsets,
                                     .in = share_offsets_request(&r->scratch, c->group->group_id),
                                     .arena = &c->arena,
                                     .done = on_offsets_described};
        call_this_broker(r, &c->call);
    }
}

static void on_groups_listed(struct node_call *call)
{
    struct run *r = container_of(call, struct run, list);

    if (!call->err)
        describe_more_groups(r);
    finish_part(r);
}

static void list_share_groups(struct run *r)
{
    struct ListGroupsRequest *in = proto_new(&ListGroupsRequest_type, &r->scratch, 1);

    in->types_filter.v = arena_alloc(&r->scratch, sizeof(struct slice));
    in->types_filter.v[in->types_filter.n++] = SLICE("share");
    r->list = (struct node_call){
        .api_key = API_ListGroups, .in = in, .arena = &r->scratch, .done = on_groups_listed};
    call_this_broker(r, &r->list);
}

/* ---- deliveries ---- */

static void deliveries_add(struct delivery_numbers *to, const struct delivery_numbers *from)
{
    to->counts.delivered += from->counts.delivered;
    to->counts.redelivered += from->counts.redelivered;
    to->counts.accepted += from->counts.accepted;
    to->counts.released += from->counts.released;
    to->counts.rejected += from->counts.rejected;
    to->counts.expired += from->counts.expired;
    to->counts.exhausted += from->counts.exhausted;
    to->counts.dead_letters += from->counts.dead_letters;
    to->stuck = count_add(to->stuck, from->stuck);
    if (from->stuck > 0)
        to->stuck_err = from->stuck_err;
}

struct delivery_numbers share_deliveries_of_group(const struct share_group_numbers *n, int *at)
{
    struct delivery_numbers sum = {.group = n->deliveries.v[*at].group};

    while (*at < n->deliveries.n && slice_eq(n->deliveries.v[*at].group, sum.group))
        deliveries_add(&sum, &n->deliveries.v[(*at)++]);
    return sum;
}

/* Adds one share partition's counts to the row of its group and topic. */
static void add_share_partition(struct run *r, const struct share_numbers *p)
{
    const struct image_topic *topic = image_topic_by_id(r->survey->image, p->id.topic_id);
    uint8_t bytes[sizeof(struct uuid) + GROUP_LAG_ID_MAX];
    struct slice key = {bytes, sizeof(struct uuid) + p->group_id.len};

    if (!topic || key.len > sizeof(bytes))
        return;
    memcpy(bytes, &topic->id, sizeof(struct uuid));
    memcpy(bytes + sizeof(struct uuid), p->group_id.p, p->group_id.len);
    struct delivery_numbers *row = map_get(&r->rows, key);
    if (!row && r->rows.count == SHARE_SURVEY_SERIES_MAX)
        return;
    if (!row) {
        key = arena_copy(&r->rows_arena, key);
        row = arena_alloc(&r->rows_arena, sizeof(*row));
        row->group = slice_of(key.p + sizeof(struct uuid), p->group_id.len);
        row->topic = topic->name;
        (void)map_put(&r->rows, key, row);
    }
    deliveries_add(row, &(struct delivery_numbers){.counts = p->counts,
                                                   .stuck = p->dead_letter_err ? p->dead_letters_waiting : 0,
                                                   .stuck_err = p->dead_letter_err});
}

/* Runs on a serving loop, and counts that loop's next few share partitions. */
static void count_deliveries(struct msg *msg)
{
    struct run *r = container_of(msg, struct run, visit);
    const struct serving_loop *owner = r->survey->net->node->serving->v[r->loop];
    struct share_numbers partition;
    bool more = true;

    for (int i = 0; i < STEP_PARTITIONS && (more = shares_next_numbers(owner->shares, &r->at, &partition));
         i++)
        add_share_partition(r, &partition);
    if (!more) {
        r->loop++;
        r->at = 0;
    }
    loop_return(msg);
}

static int by_group(const void *a, const void *b)
{
    return slice_cmp(((const struct delivery_numbers *)a)->group,
                     ((const struct delivery_numbers *)b)->group);
}

/* Sends the visit to the next serving loop. After the last loop, sorts the rows into the result. */
static void continue_visit(struct msg *msg)
{
    struct run *r = container_of(msg, struct run, visit);
    struct share_survey *s = r->survey;
    const struct serving_loops *loops = s->net->node->serving;

    if (r->loop < loops->n) {
        loop_call(s->net->loop, loops->v[r->loop]->loop, msg, count_deliveries, continue_visit);
        return;
    }
    map_each (struct delivery_numbers, row, &r->rows) {
        row->group = arena_copy(s->arena, row->group);
        *vector_add(s->arena, &s->result.deliveries) = *row;
    }
    if (s->result.deliveries.n > 0)
        qsort(s->result.deliveries.v, (size_t)s->result.deliveries.n, sizeof(struct delivery_numbers),
              by_group);
    finish_part(r);
}

void share_survey_start(struct share_survey *s, struct msg *call)
{
    const struct node *node = s->net->node;

    /* Without that topic, nobody has used a share group. */
    if (!node->serving || !image_topic_by_name(s->image, SLICE("__share_group_state"))) {
        loop_return(call);
        return;
    }
    struct run *r = arena_alloc(s->arena, sizeof(*r));
    *r = (struct run){.survey = s, .call = call, .pending = 1};
    arena_init(&r->scratch, node->heap, SIZE_MAX);
    arena_init(&r->rows_arena, node->heap, SIZE_MAX);
    map_init(&r->rows, node->heap, (uint64_t)loop_now(s->net->loop));
    list_share_groups(r);
    continue_visit(&r->visit);
}
