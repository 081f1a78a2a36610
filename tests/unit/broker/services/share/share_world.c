#include "tests/unit/broker/services/share/share_world.h"
#include "broker/node/node.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "proto/schema/InitializeShareGroupState.h"
#include "proto/schema/ShareAcknowledge.h"

enum { SHARE_KEY = 2 }; /* of FindCoordinator */

struct share_world share_world_new(int partitions, const char *setting, int64_t memory_max)
{
    const char *sets[] = {"num.serving.threads=3",
                          "share.coordinator.state.topic.num.partitions=1",
                          "transaction.state.log.num.partitions=1",
                          "log.cleaner.backoff.ms=100",
                          "log.segment.bytes=1048576",
                          "share.coordinator.state.topic.replication.factor=1",
                          "share.coordinator.state.topic.min.isr=1",
                          setting};
    struct sim_options options = sim_plain(1);
    struct share_world w = {.group = SLICE("g"), .partitions = partitions};
    struct FindCoordinatorRequest *find;
    struct slice key = SLICE("g:AAAAAAAAAAAAAAAAAAAAAg:0");

    options.memory_max = memory_max;
    w.node = node_world_with(&options, 1, sets, (int)(sizeof(sets) / sizeof(sets[0])) - !setting);
    CHECK_EQ(node_topic(w.node, "t", partitions, NULL, 0), 0);
    w.topic = image_topic_by_name(w.node->whole->node->serving->v[0]->image, SLICE("t"))->id;
    find = node_in(w.node, 0, API_FindCoordinator);
    find->key_type = SHARE_KEY;
    find->coordinator_keys.v = &key;
    find->coordinator_keys.n = 1;
    (void)node_request(w.node, 0, -1, find);
    node_run(w.node, 500);
    share_initialize(&w, 1, 0);
    return w;
}

void share_world_restart(struct share_world *w)
{
    node_world_crash(w->node, SIM_PROCESS);
    node_world_start(w->node);
    node_run(w->node, 500);
    memset(w->epochs, 0, sizeof(w->epochs));
}

void share_initialize(struct share_world *w, int32_t state_epoch, int64_t start_offset)
{
    struct InitializeShareGroupStateRequest *in = node_in(w->node, 0, API_InitializeShareGroupState);
    const struct InitializeShareGroupStateResponse *out;
    struct arena *a = &w->node->requests[0].arena;

    in->group_id = w->group;
    PROTO_ARRAY_NEW(a, InitializeShareGroupStateRequest_InitializeStateData, in->topics, 1);
    in->topics.v[0].topic_id = w->topic;
    PROTO_ARRAY_NEW(a, InitializeShareGroupStateRequest_PartitionData, in->topics.v[0].partitions,
                    w->partitions);
    for (int i = 0; i < w->partitions; i++)
        in->topics.v[0].partitions.v[i] = (struct InitializeShareGroupStateRequest_PartitionData){
            .partition = i, .state_epoch = state_epoch, .start_offset = start_offset};
    out = node_request(w->node, 0, -1, in);
    CHECK_EQ(out->results.v[0].partitions.v[0].error_code, 0);
}

void share_set(struct share_world *w, const char *name, const char *value)
{
    const void *in = WIRE_BUILD(&w->node->requests[0], IncrementalAlterConfigs, .type = CONFIG_GROUP,
                                .resource = arena_str(&w->node->requests[0].arena, w->group), .name = name,
                                .value = value);
    const struct IncrementalAlterConfigsResponse *out = node_request(w->node, 0, -1, in);

    CHECK_EQ(out->responses.v[0].error_code, 0);
}

void share_set_for_topic(struct share_world *w, const char *name, const char *value)
{
    CHECK_EQ(node_alter(w->node, 0, CONFIG_TOPIC, "t", name, value), 0);
}

void share_produce(struct share_world *w, int partition, int n)
{
    const struct node_batch batch = {
        .producer_id = -1, .epoch = -1, .sequence = -1, .n = n, .fill = 100, .key = "k"};

    CHECK_EQ(node_produce(w->node, "t", partition, &batch)->error_code, 0);
}

static struct slice member_id(int member)
{
    return slice_of(&"abcd"[member], 1);
}

struct ShareFetchRequest *share_fetch_in(struct share_world *w, int member)
{
    struct ShareFetchRequest *in = node_in(w->node, member, API_ShareFetch);
    struct arena *a = &w->node->requests[member].arena;

    in->group_id = w->group;
    in->member_id = member_id(member);
    in->share_session_epoch = w->epochs[member]++;
    in->max_wait_ms = 1000;
    in->min_bytes = 1;
    in->max_records = in->batch_size = 500;
    if (in->share_session_epoch != 0)
        return in;
    PROTO_ARRAY_NEW(a, ShareFetchRequest_FetchTopic, in->topics, 1);
    in->topics.v[0].topic_id = w->topic;
    PROTO_ARRAY_NEW(a, ShareFetchRequest_FetchPartition, in->topics.v[0].partitions, w->partitions);
    for (int i = 0; i < w->partitions; i++)
        in->topics.v[0].partitions.v[i].partition_index = i;
    return in;
}

const char *share_fetched(const struct ShareFetchResponse *out)
{
    static char text[1000];
    char *at = text;

    if (out->error_code)
        return err_wire_name(out->error_code);
    for (int i = 0; out->responses.n > 0 && i < out->responses.v[0].partitions.n; i++) {
        const struct ShareFetchResponse_PartitionData *p = &out->responses.v[0].partitions.v[i];

        CHECK_EQ(p->records.len > 0, p->acquired_records.n > 0);
        CHECK(!p->error_code || p->records.len == 0);
        if (p->error_code)
            return err_wire_name(p->error_code);
        for (int k = 0; k < p->acquired_records.n; k++) {
            const struct ShareFetchResponse_AcquiredRecords *r = &p->acquired_records.v[k];

            CHECK(at + 50 < text + sizeof(text));
            at += snprintf(at, 50, " %d-%dx%d", (int)r->first_offset, (int)r->last_offset, r->delivery_count);
        }
    }
    return at > text ? text + 1 : "";
}

const char *share_fetch_next(struct share_world *w, int member)
{
    return share_fetched(node_request(w->node, member, -1, share_fetch_in(w, member)));
}

int16_t share_ack(struct share_world *w, int member, int64_t first, int64_t last, enum ack_type type)
{
    struct ShareAcknowledgeRequest *in = node_in(w->node, member, API_ShareAcknowledge);
    int8_t code = (int8_t)type;
    struct ShareAcknowledgeRequest_AcknowledgementBatch batch = {
        .first_offset = first, .last_offset = last, .acknowledge_types = {.v = &code, .n = 1}};
    struct ShareAcknowledgeRequest_AcknowledgePartition partition = {
        .acknowledgement_batches = {.v = &batch, .n = 1}};
    struct ShareAcknowledgeRequest_AcknowledgeTopic topic = {.topic_id = w->topic,
                                                             .partitions = {.v = &partition, .n = 1}};
    const struct ShareAcknowledgeResponse *out;

    *in = (struct ShareAcknowledgeRequest){.group_id = w->group,
                                           .member_id = member_id(member),
                                           .share_session_epoch = w->epochs[member]++,
                                           .is_renew_ack = type == ACK_RENEW,
                                           .topics = {.v = &topic, .n = 1}};
    out = node_request(w->node, member, -1, in);
    return out->error_code ? out->error_code : out->responses.v[0].partitions.v[0].error_code;
}
