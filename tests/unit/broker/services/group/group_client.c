#include "group_client.h"
#include "proto/schema/ConsumerGroupDescribe.h"
#include "proto/schema/ConsumerGroupHeartbeat.h"

const char *const group_client_topics[TOPICS] = {"a", "b", "c"};

int group_client_owned(const struct group_client *c)
{
    int n = 0;

    for (int t = 0; t < TOPICS; t++)
        for (int p = 0; p < PARTITIONS_MAX; p++)
            n += c->has[t][p];
    return n;
}

static void fill_owned(struct group_world *w, const struct group_client *c,
                       struct ConsumerGroupHeartbeatRequest *in)
{
    PROTO_ARRAY_NEW(&w->arena, ConsumerGroupHeartbeatRequest_TopicPartitions, in->topic_partitions, TOPICS);
    for (int t = 0; t < TOPICS; t++) {
        struct ConsumerGroupHeartbeatRequest_TopicPartitions *to = &in->topic_partitions.v[t];
        to->topic_id.b[0] = (uint8_t)group_client_topics[t][0];
        to->partitions.v = arena_array(&w->arena, int32_t, PARTITIONS_MAX);
        for (int p = 0; p < PARTITIONS_MAX; p++)
            if (c->has[t][p])
                to->partitions.v[to->partitions.n++] = p;
    }
}

int16_t group_client_heartbeat(struct group_world *w, struct group_client *c)
{
    struct ConsumerGroupHeartbeatRequest *in = proto_new(&ConsumerGroupHeartbeatRequest_type, &w->arena, 1);
    const struct ConsumerGroupHeartbeatResponse *out;

    in->group_id = SLICE(c->group ? c->group : "g");
    in->member_id = SLICE(c->id);
    in->member_epoch = c->epoch;
    in->instance_id = c->instance ? SLICE(c->instance) : SLICE_NULL;
    in->topic_partitions.n = 0;
    if (c->epoch > 0)
        fill_owned(w, c, in);
    if (c->epoch == 0 || c->topics_sent != c->topics) {
        in->rebalance_timeout_ms = 30000;
        in->subscribed_topic_regex = c->regex ? SLICE(c->regex) : SLICE_NULL;
        in->server_assignor = c->assignor ? SLICE(c->assignor) : SLICE_NULL;
        in->subscribed_topic_names.v = arena_array(&w->arena, struct slice, TOPICS);
        in->subscribed_topic_names.n = 0;
        for (int t = 0; t < TOPICS; t++)
            if (c->topics >> t & 1)
                in->subscribed_topic_names.v[in->subscribed_topic_names.n++] = SLICE(group_client_topics[t]);
    }
    out = GROUP_OUT(group_world_send(w, API_ConsumerGroupHeartbeat, 1, in), ConsumerGroupHeartbeat);
    if (out->error_code) {
        if (out->error_code != err_wire(E_COORDINATOR_NOT_AVAILABLE)) {
            c->epoch = 0;
            memset(c->has, 0, sizeof(c->has));
        }
        return out->error_code;
    }
    c->topics_sent = c->topics;
    c->epoch = out->member_epoch;
    if (!out->assignment)
        return 0;
    memset(c->has, 0, sizeof(c->has));
    for (int i = 0; i < out->assignment->topic_partitions.n; i++)
        for (int j = 0; j < out->assignment->topic_partitions.v[i].partitions.n; j++)
            c->has[out->assignment->topic_partitions.v[i].topic_id.b[0] - 'a']
                  [out->assignment->topic_partitions.v[i].partitions.v[j]] = true;
    return 0;
}

void group_clients_check_owners(const struct group_client *c, int n)
{
    for (int t = 0; t < TOPICS; t++)
        for (int p = 0; p < PARTITIONS_MAX; p++) {
            int owners = 0;
            for (int i = 0; i < n; i++)
                owners += c[i].id && c[i].has[t][p];
            CHECK(owners <= 1);
        }
}

void group_clients_run(struct group_world *w, struct group_client *c, int n, int times)
{
    for (int i = 0; i < times; i++) {
        for (int j = 0; j < n; j++)
            if (c[j].id) {
                CHECK_EQ(group_client_heartbeat(w, &c[j]), 0);
                group_clients_check_owners(c, n);
            }
        group_world_run(w, 5000);
    }
}

const char *group_client_state(struct group_world *w)
{
    struct slice id = SLICE("g");
    struct ConsumerGroupDescribeRequest in = {.group_ids = {&id, 1}};
    struct group_request *a = group_world_send(w, API_ConsumerGroupDescribe, 1, &in);

    return arena_str(&a->arena, GROUP_OUT(a, ConsumerGroupDescribe)->groups.v[0].group_state);
}
