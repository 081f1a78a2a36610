/* Long decisions run in steps. No step exceeds the work limit, whatever the request holds, and the result is the same as without
 * steps. */
#include "metadata/decide/decide.h"
#include "proto/schema/AlterConfigs.h"
#include "proto/schema/AlterUserScramCredentials.h"
#include "proto/schema/CreatePartitions.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/DeleteTopics.h"
#include "proto/schema/ElectLeaders.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "tests/unit/metadata/meta_world.h"

/* Wraps a decision to count its steps and measure the largest. */
struct watched {
    ctl_decide_fn decide;
    const void *in;
    int *steps;
    int *largest; /* records plus cost of the largest step */
};

static void decide_watched(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct watched *w = in;

    w->decide(tip, w->in, out, o);
    ++*w->steps;
    if (o->records.n + o->cost > *w->largest)
        *w->largest = o->records.n + o->cost;
}

enum { SLACK = 50 }; /* a step may exceed the limit by records that must stay together */

static int call_watched(struct ctl_world *w, ctl_decide_fn decide, const void *in, void *out, int16_t version)
{
    int steps = 0, largest = 0;

    ctl_world_call(w, decide_watched, &(struct watched){decide, in, &steps, &largest}, out, version);
    CHECK(largest <= CTL_STEP_MAX + SLACK);
    return steps;
}

static void start_three_brokers(struct ctl_world *w)
{
    ctl_world_start(w);
    for (int i = 1; i <= 3; i++)
        ctl_world_broker(w, i, NULL);
}

/* Creates n topics (t0, t1, …) with one partition each. */
static void make_topics(struct ctl_world *w, int n)
{
    const void *req = BUILD_REQUEST(&w->arena, CreateTopics, .topic = "t", .topics = n);
    struct CreateTopicsResponse resp;

    proto_defaults(&CreateTopicsResponse_type, &resp);
    CHECK(call_watched(w, decide_create_topics, req, &resp, 4) >= 2 * n / (CTL_STEP_MAX + SLACK));
    CHECK_EQ(ctl_image(w->c)->topics.count, n);
}

static const struct image_topic *topic(struct ctl_world *w, const char *name)
{
    return image_topic_by_name(ctl_image(w->c), SLICE(name));
}

/* ---- one topic ---- */

struct growth_case {
    bool manual;
    bool validate_only;
};
static const struct growth_case GROWTHS[] = {{false, false}, {true, false}, {false, true}, {true, true}};

/* The manual replica assignment of partition i. */
static void assign_manually(struct ctl_world *w, int32_t **v, int32_t *n, int i)
{
    *n = 2;
    *v = arena_array(&w->arena, **v, 2);
    (*v)[0] = 1 + i % 3;
    (*v)[1] = 1 + (i + 1) % 3;
}

static void check_placed(struct ctl_world *w, const struct growth_case *row, int from, int to)
{
    int leads[4] = {0};

    for (int i = from; i < to; i++) {
        const struct image_partition *p = image_partition(topic(w, "t"), i);

        CHECK(p->n_replicas == 2 && p->n_isr == 2 && p->ids[0] != p->ids[1]);
        CHECK(!row->manual || p->leader == 1 + i % 3);
        leads[p->leader]++;
    }
    for (int b = 1; b <= 3; b++) /* leaders are spread evenly across all steps */
        CHECK(leads[b] >= (to - from) / 3 - 1 && leads[b] <= (to - from) / 3 + 1);
}

/* The controller splits the creation of a topic with 10,000 partitions into several steps, and still spreads the leaders evenly. */
TEST_EACH(decision_steps, large_topic_is_created_incrementally, GROWTHS)
{
    enum { N = 10000 };
    struct CreateTopicsRequest req;
    struct CreateTopicsResponse resp;
    struct ctl_world w;
    int steps;

    start_three_brokers(&w);
    proto_defaults(&CreateTopicsRequest_type, &req);
    proto_defaults(&CreateTopicsResponse_type, &resp);
    req.validate_only = row->validate_only;
    PROTO_ARRAY_NEW(&w.arena, CreateTopicsRequest_CreatableTopic, req.topics, 1);
    req.topics.v[0].name = SLICE("t");
    req.topics.v[0].num_partitions = row->manual ? -1 : N;
    req.topics.v[0].replication_factor = row->manual ? -1 : 2;
    if (row->manual)
        PROTO_ARRAY_NEW(&w.arena, CreateTopicsRequest_CreatableReplicaAssignment, req.topics.v[0].assignments,
                        N);
    for (int i = 0; row->manual && i < N; i++) {
        req.topics.v[0].assignments.v[i].partition_index = N - 1 - i;
        assign_manually(&w, &req.topics.v[0].assignments.v[i].broker_ids.v,
                        &req.topics.v[0].assignments.v[i].broker_ids.n, N - 1 - i);
    }
    steps = call_watched(&w, decide_create_topics, &req, &resp, 7);
    CHECK_EQ(resp.topics.v[0].error_code, 0);
    CHECK(resp.topics.v[0].num_partitions == N && resp.topics.v[0].replication_factor == 2);
    CHECK_EQ(topic(&w, "t") != NULL, !row->validate_only);
    if (!row->validate_only) {
        CHECK(steps >= N / CTL_STEP_MAX);
        check_placed(&w, row, 0, N);
    }
    ctl_world_stop(&w);
}

/* The controller splits a CreatePartitions request for thousands of partitions into several steps, and still spreads the leaders evenly. */
TEST_EACH(decision_steps, many_partitions_are_added_incrementally, GROWTHS)
{
    enum { FROM = 1, TO = 5001 };
    struct CreatePartitionsRequest req;
    struct CreatePartitionsResponse resp;
    struct ctl_world w;
    int steps;

    start_three_brokers(&w);
    CHECK_EQ(ctl_world_topic(&w, "t", FROM, 2)->error_code, 0);
    CHECK_EQ(ctl_world_topic(&w, "other", FROM, 2)->error_code, 0);
    proto_defaults(&CreatePartitionsRequest_type, &req);
    proto_defaults(&CreatePartitionsResponse_type, &resp);
    req.validate_only = row->validate_only;
    PROTO_ARRAY_NEW(&w.arena, CreatePartitionsRequest_CreatePartitionsTopic, req.topics, 2);
    for (int k = 0; k < 2; k++) {
        req.topics.v[k].name = SLICE(k ? "other" : "t");
        req.topics.v[k].count = TO;
        req.topics.v[k].assignments.n = -1;
        if (row->manual)
            PROTO_ARRAY_NEW(&w.arena, CreatePartitionsRequest_CreatePartitionsAssignment,
                            req.topics.v[k].assignments, TO - FROM);
        for (int i = FROM; row->manual && i < TO; i++)
            assign_manually(&w, &req.topics.v[k].assignments.v[i - FROM].broker_ids.v,
                            &req.topics.v[k].assignments.v[i - FROM].broker_ids.n, i);
    }
    steps = call_watched(&w, decide_create_partitions, &req, &resp, 3);
    CHECK(resp.results.n == 2 && resp.results.v[0].error_code == 0 && resp.results.v[1].error_code == 0);
    CHECK_EQ(topic(&w, "t")->partitions.count, row->validate_only ? FROM : TO);
    CHECK_EQ(topic(&w, "other")->partitions.count, row->validate_only ? FROM : TO);
    if (!row->validate_only) {
        CHECK(steps >= 2 * (TO - FROM) / CTL_STEP_MAX);
        check_placed(&w, row, FROM, TO);
    }
    ctl_world_stop(&w);
}

/* ---- many ---- */

/* The controller splits a DeleteTopics request for thousands of topics into several steps. A topic that is listed both by name and by id
 * isn't deleted, as in Kafka, even if the two entries fall into different steps. */
TEST(decision_steps, many_topics_are_deleted)
{
    enum { N = 3000 };
    struct DeleteTopicsRequest req;
    struct DeleteTopicsResponse resp;
    struct ctl_world w;
    int gone = 0;

    start_three_brokers(&w);
    make_topics(&w, N);
    proto_defaults(&DeleteTopicsRequest_type, &req);
    proto_defaults(&DeleteTopicsResponse_type, &resp);
    PROTO_ARRAY_NEW(&w.arena, DeleteTopicsRequest_DeleteTopicState, req.topics, N + 4);
    for (int i = 0; i < N; i++) {
        if (i % 2)
            req.topics.v[i].topic_id = topic(&w, arena_printf(&w.arena, "t%d", i))->id;
        else
            req.topics.v[i].name = SLICE(arena_printf(&w.arena, "t%d", i));
    }
    req.topics.v[N].name = SLICE("t1");                 /* also named by id */
    req.topics.v[N + 1].topic_id = topic(&w, "t0")->id; /* also named by name */
    req.topics.v[N + 2].name =
        SLICE("t3"); /* also named by id; the duplicate name is refused, so the id deletes it */
    req.topics.v[N + 3].name = SLICE("t3");
    CHECK(call_watched(&w, decide_delete_topics, &req, &resp, 6) >= N / CTL_STEP_MAX);
    CHECK(ctl_image(w.c)->topics.count == 2 && topic(&w, "t0") && topic(&w, "t1") && !topic(&w, "t3"));
    for (int i = 0; i < resp.responses.n; i++) {
        const struct DeleteTopicsResponse_DeletableTopicResult *r = &resp.responses.v[i];

        gone += r->error_code == 0;
        if (r->error_code)
            CHECK_EQ(r->error_code, err_wire(E_INVALID_REQUEST));
    }
    CHECK(gone == N - 2 && resp.responses.n == N + 1);
    ctl_world_stop(&w);
}

/* The controller splits a leader election over thousands of partitions into several steps, whether a client requested it or the
 * controller started it. */
TEST(decision_steps, elections_scan_partitions_incrementally)
{
    enum { N = 9000, SEEN_COST = 4 };
    struct ElectLeadersResponse elected;
    struct balance b = {.max = 100, .percent = 10};
    struct balance_done done;
    struct broker_fence f = {.id = 1};
    struct ctl_world w;
    bool fenced;
    int away = 0;

    start_three_brokers(&w);
    CHECK_EQ(ctl_world_topic(&w, "a", 1, 2)->error_code, 0);
    CHECK_EQ(ctl_world_topic(&w, "t", N, 2)->error_code, 0);
    f.epoch = image_broker(ctl_image(w.c), 1)->reg.epoch;
    ctl_world_call(&w, decide_fence_broker, &f, &fenced, 0);
    for (int i = 0; i < N; i++)
        away += partition_replicas(image_partition(topic(&w, "t"), i)).v[0] == 1;
    proto_defaults(&ElectLeadersResponse_type, &elected);
    const void *elect = BUILD_REQUEST(&w.arena, ElectLeaders, .topic = NULL);
    CHECK(call_watched(&w, decide_elect_leaders, elect, &elected, 2) > N / SEEN_COST / CTL_STEP_MAX);
    CHECK_EQ(elected.replica_election_results.n, 2);
    CHECK(slice_eq(elected.replica_election_results.v[1].topic, SLICE("t")));
    CHECK_EQ(elected.replica_election_results.v[1].partition_result.n, away);
    CHECK(call_watched(&w, decide_balance_leaders, &b, &done, 0) > 2 * N / SEEN_COST / CTL_STEP_MAX);
    CHECK(done.elected == 0 && !done.more);
    for (f.id = 2; f.id <= 3; f.id++) { /* unclean elections visit only the partitions without a leader */
        f.epoch = image_broker(ctl_image(w.c), f.id)->reg.epoch;
        ctl_world_call(&w, decide_fence_broker, &f, &fenced, 0);
    }
    CHECK(call_watched(&w, decide_unclean_leaders, &b, &done, 0) > N / SEEN_COST / CTL_STEP_MAX);
    ctl_world_stop(&w);
}

/* The controller splits one request that changes the settings of thousands of topics into several steps. A topic with one invalid
 * setting keeps all its old settings. */
TEST(decision_steps, one_request_alters_many_topics)
{
    enum { N = 2000 };
    struct IncrementalAlterConfigsRequest req;
    struct IncrementalAlterConfigsResponse resp;
    struct AlterConfigsRequest whole;
    struct AlterConfigsResponse replaced;
    struct ctl_world w;
    struct image_configs it;
    int left = 0;

    start_three_brokers(&w);
    make_topics(&w, N);
    proto_defaults(&IncrementalAlterConfigsRequest_type, &req);
    proto_defaults(&IncrementalAlterConfigsResponse_type, &resp);
    PROTO_ARRAY_NEW(&w.arena, IncrementalAlterConfigsRequest_AlterConfigsResource, req.resources, N + 1);
    for (int i = 0; i <= N; i++) { /* the last resource duplicates the second */
        struct IncrementalAlterConfigsRequest_AlterConfigsResource *r = &req.resources.v[i];

        r->resource_type = CONFIG_TOPIC;
        r->resource_name = SLICE(arena_printf(&w.arena, "t%d", i == N ? 1 : i));
        PROTO_ARRAY_NEW(&w.arena, IncrementalAlterConfigsRequest_AlterableConfig, r->configs, 3);
        for (int k = 0; k < 3; k++) {
            r->configs.v[k].name = SLICE(i == 5 && k == 2 ? "bad" : k == 2 ? "c" : k ? "b" : "a");
            r->configs.v[k].value = SLICE("1");
        }
    }
    CHECK(call_watched(&w, decide_incremental_alter_configs, &req, &resp, 1) >= 3 * N / CTL_STEP_MAX);
    CHECK_EQ(resp.responses.n, N + 1);
    for (int i = 0; i <= N; i++) {
        int16_t want = i == 5             ? err_wire(E_INVALID_CONFIG)
                       : i == 1 || i == N ? err_wire(E_INVALID_REQUEST)
                                          : 0;

        CHECK_EQ(resp.responses.v[i].error_code, want);
        CHECK(image_config(ctl_image(w.c), CONFIG_TOPIC, req.resources.v[i].resource_name, "a").p || want);
    }
    CHECK(!image_config(ctl_image(w.c), CONFIG_TOPIC, SLICE("t5"), "a").p);
    proto_defaults(&AlterConfigsRequest_type, &whole);
    proto_defaults(&AlterConfigsResponse_type, &replaced);
    PROTO_ARRAY_NEW(&w.arena, AlterConfigsRequest_AlterConfigsResource, whole.resources, N);
    for (int i = 0; i < N; i++) {
        whole.resources.v[i].resource_type = CONFIG_TOPIC;
        whole.resources.v[i].resource_name = req.resources.v[i].resource_name;
        PROTO_ARRAY_NEW(&w.arena, AlterConfigsRequest_AlterableConfig, whole.resources.v[i].configs, 1);
        whole.resources.v[i].configs.v[0].name = whole.resources.v[i].configs.v[0].value = SLICE("d");
    }
    CHECK(call_watched(&w, decide_alter_configs, &whole, &replaced, 1) >=
          4 * (N - 2) / (CTL_STEP_MAX + SLACK));
    for (it = image_configs_all(ctl_image(w.c)); image_configs_next(&it);)
        left++;
    CHECK_EQ(left, N);
    ctl_world_stop(&w);
}

/* The controller splits one request with thousands of settings for a single resource into several steps. */
TEST(decision_steps, one_resource_with_many_settings)
{
    enum { N = 5000 };
    struct IncrementalAlterConfigsRequest req;
    struct IncrementalAlterConfigsResponse resp;
    struct ctl_world w;
    int steps = 0, largest = 0;

    start_three_brokers(&w);
    proto_defaults(&IncrementalAlterConfigsRequest_type, &req);
    proto_defaults(&IncrementalAlterConfigsResponse_type, &resp);
    PROTO_ARRAY_NEW(&w.arena, IncrementalAlterConfigsRequest_AlterConfigsResource, req.resources, 1);
    req.resources.v[0].resource_type = CONFIG_BROKER;
    req.resources.v[0].resource_name = SLICE("1");
    PROTO_ARRAY_NEW(&w.arena, IncrementalAlterConfigsRequest_AlterableConfig, req.resources.v[0].configs, N);
    for (int i = 0; i < N; i++) {
        req.resources.v[0].configs.v[i].name = SLICE(arena_printf(&w.arena, "it%d", i));
        req.resources.v[0].configs.v[i].value = SLICE("1");
    }
    ctl_world_call(&w, decide_watched,
                   &(struct watched){decide_incremental_alter_configs, &req, &steps, &largest}, &resp, 1);
    CHECK_EQ(resp.responses.v[0].error_code, 0);
    CHECK(steps >= N / CTL_STEP_MAX);
    CHECK(image_config(ctl_image(w.c), CONFIG_BROKER, SLICE("1"), "it4999").p);
    ctl_world_stop(&w);
}

/* The controller splits one request that changes the passwords of thousands of users into several steps. A user with one invalid change
 * gets none of its changes. */
TEST(decision_steps, one_request_changes_many_passwords)
{
    enum { N = 2000 };
    struct AlterUserScramCredentialsRequest req;
    struct AlterUserScramCredentialsResponse resp;
    struct ctl_world w;

    start_three_brokers(&w);
    proto_defaults(&AlterUserScramCredentialsRequest_type, &req);
    proto_defaults(&AlterUserScramCredentialsResponse_type, &resp);
    PROTO_ARRAY_NEW(&w.arena, AlterUserScramCredentialsRequest_ScramCredentialUpsertion, req.upsertions, N);
    for (int i = 0; i < N; i++)
        req.upsertions.v[i] = (struct AlterUserScramCredentialsRequest_ScramCredentialUpsertion){
            .name = SLICE(arena_printf(&w.arena, "u%d", i)),
            .mechanism = SCRAM_SHA_256,
            .iterations = 4096,
            .salt = SLICE("salt"),
            .salted_password = SLICE("01234567890123456789012345678901")};
    PROTO_ARRAY_NEW(&w.arena, AlterUserScramCredentialsRequest_ScramCredentialDeletion, req.deletions, 1);
    req.deletions.v[0].name = SLICE("u5");
    req.deletions.v[0].mechanism = SCRAM_SHA_512; /* which u5 doesn't have */
    CHECK(call_watched(&w, decide_alter_scram, &req, &resp, 0) >= N / CTL_STEP_MAX);
    CHECK_EQ(resp.results.n, N);
    for (int i = 0; i < N; i++) {
        const struct AlterUserScramCredentialsResponse_AlterUserScramCredentialsResult *r =
            &resp.results.v[i];
        bool wrong = slice_eq(r->user, SLICE("u5"));

        CHECK_EQ(r->error_code, wrong ? err_wire(E_RESOURCE_NOT_FOUND) : 0);
        CHECK_EQ(image_scram(ctl_image(w.c), r->user, SCRAM_SHA_256) == NULL, wrong);
    }
    ctl_world_stop(&w);
}
