#include "tests/unit/metadata/cluster_world.h"
#include "base/check.h"
#include "metadata/image_check.h"
#include "proto/schema/AlterPartition.h"
#include "proto/schema/BrokerRegistration.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "proto/schema/UpdateFeatures.h"
#include "tests/unit/metadata/recount.h"

enum { ELECTION_TIMEOUT_MS = 5000 };

static void follower_propose(void *arg, struct ctl_batch *b)
{
    struct cluster *c = arg;

    ASSERT(c->takeovers > 0); /* it proposes nothing before a takeover */
    c->w.proposed[c->w.n_proposed++] = b;
}

static void follower_random(void *arg, uint8_t seed[16])
{
    memset(seed, ((struct cluster *)arg)->takeovers, 16);
}

static const struct ctl_ops FOLLOWER_OPS = {.propose = follower_propose, .random = follower_random};

void cluster_start(struct cluster *c)
{
    cluster_start_at(c, METADATA_VERSION);
}

void cluster_start_at(struct cluster *c, int16_t metadata_version)
{
    struct bootstrap b = {.features = {.metadata = metadata_version}};

    memset(c, 0, sizeof(*c));
    c->dirs = 1;
    c->kafka_broker = NOBODY;
    ctl_world_start_empty(&c->w);
    c->w.rules.health = c->health = health_new(c->w.heap);
    c->w.rules.logs = c->logs = reported_logs_new(c->w.heap, 1, ELECTION_TIMEOUT_MS);
    c->follower = ctl_new(c->w.heap, &c->w.rules, &FOLLOWER_OPS, c);
    cluster_call(c, decide_bootstrap, &b, NULL, 0);
}

void cluster_stop(struct cluster *c)
{
    image_unref(c->before, ctl_free_list(c->w.c));
    ctl_drop(c->follower);
    reported_logs_drop(c->logs);
    health_drop(c->health);
    ctl_world_stop(&c->w);
}

/* Fails the test on a fault. A note about an unfinished decision fails it only if the decision is complete (*arg). */
static void fail_on_fault(void *arg, const char *sentence, bool note)
{
    if (!note || (*(const bool *)arg && strstr(sentence, "this is normal while")))
        test_fail(__FILE__, __LINE__, "%s", sentence);
}

static void check_image(struct cluster *c, bool over)
{
    const char *fault = image_check_invariants(c->before, ctl_image(c->w.c), c->w.heap);

    if (fault)
        test_fail(__FILE__, __LINE__, "%s", fault);
    if (over)
        check_partition_sets(ctl_image(c->w.c));
    image_report_faults(ctl_image(c->w.c), c->w.heap, fail_on_fault, &over);
    CHECK(image_equal(ctl_image(c->w.c), ctl_image(c->follower), c->w.heap));
}

static void commit_one(struct cluster *c)
{
    CHECK_OK(
        ctl_replay_batch(c->follower, bytes_slice(&c->w.proposed[0]->bytes), (char[REFUSAL_TEXT_MAX]){0}));
    ctl_world_commit(&c->w);
    (void)health_set_image(c->health, ctl_image(c->w.c));
}

/* Runs and commits all pending decisions, and checks the image after each batch. call: the request in progress, or NULL. */
static void settle(struct cluster *c, const struct ctl_call *call)
{
    struct image *before = image_ref(ctl_image(c->w.c));

    if (c->before)
        image_unref(c->before, ctl_free_list(c->w.c));
    c->before = before;
    ctl_world_turns(&c->w);
    while (c->w.n_proposed) {
        commit_one(c);
        check_image(c, call && call->done && !c->midway);
        ctl_world_turns(&c->w);
    }
}

void cluster_call(struct cluster *c, ctl_decide_fn decide, const void *in, void *out, int16_t version)
{
    struct ctl_call call;

    ctl_world_submit(&c->w, &call, decide, in, out, version);
    settle(c, &call);
    CHECK(call.done == 1 && call.err == E_OK);
}

void cluster_settle(struct cluster *c)
{
    settle(c, NULL);
}

void cluster_takeover(struct cluster *c, ctl_decide_fn decide, const void *in, void *out, int16_t version,
                      int batches)
{
    struct controller *old = c->w.c;
    struct ctl_call call;

    ctl_world_submit(&c->w, &call, decide, in, out, version);
    ctl_world_turns(&c->w);
    for (int i = 0; i < batches; i++) {
        CHECK(c->w.n_proposed > 0);
        commit_one(c);
        check_image(c, false);
        ctl_world_turns(&c->w);
    }
    CHECK(!call.done);
    c->w.n_proposed = 0;
    ctl_on_leadership_lost(old);
    CHECK(call.done == 1 && call.err == E_NOT_CONTROLLER);
    c->w.c = c->follower;
    c->follower = old;
    c->takeovers++;
    c->midway = true;
    ctl_become_leader(c->w.c, 1 + c->takeovers, ctl_image(c->w.c)->offset + 1);
}

enum err cluster_register(struct cluster *c, int32_t id, const char *rack, bool kept)
{
    const struct image_broker *old = image_broker(ctl_image(c->w.c), id);
    struct BrokerRegistrationRequest req;
    struct BrokerRegistrationResponse resp;

    proto_defaults(&BrokerRegistrationRequest_type, &req);
    proto_defaults(&BrokerRegistrationResponse_type, &resp);
    req.broker_id = id;
    req.cluster_id = SLICE("cluster");
    req.incarnation_id.b[0] = (uint8_t)id;
    req.incarnation_id.b[1] = ++c->incarnations;
    req.rack = rack ? SLICE(rack) : SLICE_NULL;
    req.previous_broker_epoch = kept && old ? old->reg.epoch : -1;
    PROTO_ARRAY_NEW(&c->w.arena, BrokerRegistrationRequest_Feature, req.features, FEATURE_COUNT);
    for (int i = 0; i < FEATURE_COUNT; i++)
        req.features.v[i] = (struct BrokerRegistrationRequest_Feature){SLICE(FEATURES[i].name),
                                                                       FEATURES[i].min, FEATURES[i].max};
    if (id == c->kafka_broker)
        req.features.n = KAFKA_FEATURE_COUNT;
    req.log_dirs.n = c->dirs;
    req.log_dirs.v = arena_array(&c->w.arena, struct uuid, c->dirs);
    for (int i = 0; i < c->dirs; i++)
        memset(&req.log_dirs.v[i], 100 * (c->dirs_gone + i + 1) + id, sizeof(struct uuid));
    cluster_call(c, decide_broker_registration, &(struct broker_registration){.request = &req}, &resp, 4);
    return resp.error_code ? err_of_wire(resp.error_code) : E_OK;
}

struct BrokerHeartbeatResponse cluster_beat(struct cluster *c, int32_t id,
                                            struct BrokerHeartbeatRequest *beat)
{
    struct broker_heartbeat in = {.request = beat, .lowest_offset = INT64_MAX};
    struct BrokerHeartbeatResponse resp;

    proto_defaults(&BrokerHeartbeatResponse_type, &resp);
    beat->broker_id = id;
    beat->broker_epoch = image_broker(ctl_image(c->w.c), id)->reg.epoch;
    beat->current_metadata_offset = ctl_image(c->w.c)->offset;
    (void)health_note(c->health, beat, c->now_ms);
    cluster_call(c, decide_broker_heartbeat, &in, &resp, 2);
    CHECK_EQ(resp.error_code, 0);
    return resp;
}

void cluster_join(struct cluster *c, int32_t id, const char *rack)
{
    struct BrokerHeartbeatRequest beat;

    CHECK_OK(cluster_register(c, id, rack, true));
    proto_defaults(&BrokerHeartbeatRequest_type, &beat);
    CHECK(!cluster_beat(c, id, &beat).is_fenced);
}

struct gave_way cluster_give_way(struct cluster *c)
{
    struct gave_way done = {0};

    cluster_call(c, decide_give_way, NULL, &done, 0);
    health_charge_moves(c->health, done.for_cuts, c->now_ms);
    return done;
}

void cluster_report_logs(struct cluster *c, int32_t id, struct log_summary log)
{
    const struct image *image = ctl_image(c->w.c);
    struct BrokerHeartbeatRequest_Log sent;
    const struct BrokerHeartbeatRequest beat = {
        .broker_id = id, .broker_epoch = image_broker(image, id)->reg.epoch, .logs = {.v = &sent, .n = 1}};
    struct image_records records = image_records(image);
    struct meta_record r;

    while (image_records_next(&records, &r)) {
        if (r.type != RECORD_PARTITION)
            continue;
        log.topic = r.partition.topic;
        log.index = r.partition.index;
        log.leader_epoch = r.partition.leader_epoch;
        log_summary_write(&log, &c->w.arena, &sent);
        (void)reported_logs_note(c->logs, image, &beat, c->now_ms);
    }
    cluster_call(c, decide_stranded_leaders, NULL, &(struct balance_done){0}, 0);
}

void cluster_time_out(struct cluster *c)
{
    (void)reported_logs_age(c->logs, ctl_image(c->w.c), c->now_ms += ELECTION_TIMEOUT_MS);
    cluster_call(c, decide_stranded_leaders, NULL, &(struct balance_done){0}, 0);
}

enum err cluster_propose(struct cluster *c, const char *isr)
{
    const struct record_partition *p = cluster_part(c, "t", 0);
    int32_t ids[9];
    struct AlterPartitionRequest_PartitionData partition = {
        .leader_epoch = p->leader_epoch, .partition_epoch = p->partition_epoch, .new_isr.v = ids};
    struct AlterPartitionRequest_TopicData topic = {.topic_id = p->topic, .partitions = {&partition, 1}};
    struct AlterPartitionRequest req = {.broker_id = p->leader,
                                        .broker_epoch = image_broker(ctl_image(c->w.c), p->leader)->reg.epoch,
                                        .topics = {&topic, 1}};
    struct AlterPartitionResponse resp = {0};

    for (; *isr; isr++)
        ids[partition.new_isr.n++] = *isr - '0';
    cluster_call(c, decide_alter_partition, &req, &resp, 2);
    return err_of_wire(resp.topics.v[0].partitions.v[0].error_code);
}

bool cluster_fence(struct cluster *c, int32_t id)
{
    const struct image_broker *b = image_broker(ctl_image(c->w.c), id);
    struct broker_fence f = {.id = id, .epoch = b ? b->reg.epoch : -1};
    bool fenced = false;

    cluster_call(c, decide_fence_broker, &f, &fenced, 0);
    return fenced;
}

static int16_t create(struct cluster *c, struct CreateTopicsRequest *req)
{
    struct CreateTopicsResponse resp;

    proto_defaults(&CreateTopicsResponse_type, &resp);
    cluster_call(c, decide_create_topics, req, &resp, 7);
    return resp.topics.v[0].error_code;
}

int16_t cluster_create(struct cluster *c, const char *name, int partitions, int factor)
{
    return create(c, BUILD_REQUEST(&c->w.arena, CreateTopics, .topic = name, .partitions = partitions,
                                   .replicas = factor));
}

void cluster_place(struct cluster *c, const char *name, int n, const int32_t *replicas)
{
    CHECK_EQ(create(c, BUILD_REQUEST(&c->w.arena, CreateTopics, .topic = name, .brokers = {replicas, n})), 0);
}

void cluster_set(struct cluster *c, enum config_resource type, const char *resource, const char *name,
                 const char *value)
{
    const void *req = BUILD_REQUEST(&c->w.arena, IncrementalAlterConfigs, .type = type, .resource = resource,
                                    .name = name, .value = value);
    struct IncrementalAlterConfigsResponse resp;

    proto_defaults(&IncrementalAlterConfigsResponse_type, &resp);
    cluster_call(c, decide_incremental_alter_configs, req, &resp, 1);
    CHECK_EQ(resp.responses.v[0].error_code, 0);
}

int16_t cluster_feature(struct cluster *c, const char *name, int level, int8_t type)
{
    const void *req =
        BUILD_REQUEST(&c->w.arena, UpdateFeatures, .feature = name, .level = level, .upgrade_type = type);
    struct UpdateFeaturesResponse resp;

    proto_defaults(&UpdateFeaturesResponse_type, &resp);
    cluster_call(c, decide_update_features, req, &resp, 2);
    return resp.error_code;
}

const struct record_partition *cluster_part(struct cluster *c, const char *topic, int32_t index)
{
    const struct image_topic *t = image_topic_by_name(ctl_image(c->w.c), SLICE(topic));
    struct meta_record *r = arena_alloc(&c->w.arena, sizeof(*r));

    partition_record(t, image_partition(t, index), r);
    return &r->partition;
}

static void append_ids(struct bytes *b, const char *before, struct ids v)
{
    for (int i = 0; i < v.n; i++)
        bytes_printf(b, "%s%d", i ? " " : before, v.v[i]);
}

const char *cluster_text(struct cluster *c, const char *topic, int32_t index)
{
    const struct record_partition *p = cluster_part(c, topic, index);
    struct bytes b;
    const char *text;

    bytes_init(&b, c->w.heap);
    append_ids(&b, "", p->replicas);
    bytes_printf(&b, "/");
    append_ids(&b, "", p->isr);
    bytes_printf(&b, " L%d E%d", p->leader, p->leader_epoch);
    append_ids(&b, " elr ", p->elr);
    append_ids(&b, " last ", p->last_elr);
    append_ids(&b, " adding ", p->adding);
    append_ids(&b, " removing ", p->removing);
    bytes_printf(&b, "%s", p->recovering ? " recovering" : "");
    text = arena_str(&c->w.arena, bytes_slice(&b));
    bytes_drop(&b);
    return text;
}
