/* Decisions that are larger than a batch. They are split by record count and by size, and become transactions if they must be
 * atomic. */
#include "proto/records/ConfigRecord.h"
#include "proto/schema/CreatePartitions.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "tests/unit/metadata/meta_world.h"

/* Submits a topic of more partitions than a batch can hold. */
static void submit_large(struct ctl_world *w, struct ctl_call *call, struct CreateTopicsResponse *resp)
{
    const void *req = BUILD_REQUEST(&w->arena, CreateTopics, .topic = "t", .partitions = 10000);

    proto_defaults(&CreateTopicsResponse_type, resp);
    ctl_world_submit(w, call, decide_create_topics, req, resp, 7);
    ctl_world_turns(w);
}

/* A topic that doesn't fit into one batch is written as a transaction, with at most 1,000 records in a batch and four batches in
 * flight. The topic becomes visible only when the end of the transaction has committed. */
TEST(controller, large_topic_is_a_transaction)
{
    struct CreateTopicsResponse resp;
    struct ctl_call call;
    struct ctl_world w;
    int batches = 0;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    submit_large(&w, &call, &resp);
    CHECK_EQ(w.n_proposed, CTL_FLIGHT_MAX);
    for (; w.n_proposed; batches++) {
        CHECK(!call.done && !image_topic_by_name(ctl_image(w.c), SLICE("t")));
        CHECK(w.proposed[0]->last_offset - w.proposed[0]->base_offset < CTL_BATCH_MAX);
        ctl_world_commit(&w);
        CHECK(ctl_in_transaction(w.c) == !call.done);
        ctl_world_turns(&w);
    }
    CHECK_EQ(batches, 11);
    CHECK(call.done && resp.topics.v[0].num_partitions == 10000);
    CHECK_EQ(ctl_image(w.c)->n_partitions, 10000);
    CHECK_EQ(ctl_image(w.c)->offset, ctl_tip(w.c)->offset);
    ctl_world_stop(&w);
}

/* A new active controller first aborts the metadata transaction that its predecessor left open. The half-created topic can then be
 * created again. */
TEST(controller, new_leader_aborts_an_open_transaction)
{
    struct CreateTopicsResponse resp;
    struct ctl_call call;
    struct ctl_world w;
    int64_t before;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    before = ctl_image(w.c)->offset;
    submit_large(&w, &call, &resp);
    ctl_world_commit(&w);
    CHECK(ctl_in_transaction(w.c) && ctl_image(w.c)->offset == before);
    ctl_on_leadership_lost(w.c);
    w.n_proposed = 0;
    CHECK(call.done && call.err == E_NOT_CONTROLLER);
    ctl_become_leader(w.c, 9, ctl_tip(w.c)->offset + 2); /* after the new leader's barrier record */
    CHECK_EQ(ctl_world_topic(&w, "t", 2, 1)->error_code, 0);
    CHECK(!ctl_in_transaction(w.c));
    CHECK_EQ(ctl_image(w.c)->n_partitions, 2);
    ctl_world_stop(&w);
}

/* If a request exceeds its memory limit after writing some batches, the controller aborts its metadata transaction and leaves nothing
 * behind. */
TEST(controller, a_request_that_exceeds_its_memory_is_undone)
{
    struct allowance allowance = {0};
    struct CreateTopicsResponse resp;
    struct ctl_call call;
    struct ctl_world w;
    struct arena arena;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    submit_large(&w, &call, &resp);
    ctl_world_commit(&w);
    arena = (struct arena){.allowance = &allowance};
    allowance.exceeded = true;
    call.r.arena = &arena;
    ctl_world_settle(&w);
    CHECK(call.done && call.err == E_NOMEM);
    CHECK(!ctl_in_transaction(w.c));
    CHECK_EQ(ctl_image(w.c)->n_partitions, 0);
    CHECK_EQ(ctl_world_topic(&w, "t", 2, 1)->error_code, 0);
    ctl_world_stop(&w);
}

/* CreatePartitions uses a metadata transaction if the new partitions don't fit into one batch. */
TEST(controller, adding_many_partitions_is_a_transaction)
{
    struct CreatePartitionsResponse resp;
    struct ctl_call call;
    struct ctl_world w;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    CHECK_EQ(ctl_world_topic(&w, "t", 2, 1)->error_code, 0);
    proto_defaults(&CreatePartitionsResponse_type, &resp);
    ctl_world_submit(&w, &call, decide_create_partitions,
                     BUILD_REQUEST(&w.arena, CreatePartitions, .topic = "t", .partitions = 3000), &resp, 3);
    for (ctl_world_turns(&w); w.n_proposed; ctl_world_turns(&w)) {
        CHECK_EQ(ctl_image(w.c)->n_partitions, 2);
        ctl_world_commit(&w);
    }
    CHECK(call.done && resp.results.v[0].error_code == 0);
    CHECK_EQ(ctl_image(w.c)->n_partitions, 3000);
    ctl_world_stop(&w);
}

/* After each batch of a metadata transaction, the same metadata is visible on a follower as on the leader. */
TEST(controller, follower_sees_transactions_as_the_leader_does)
{
    struct CreateTopicsResponse resp;
    struct ctl_world leader, follower;
    struct ctl_call call;

    ctl_world_start(&leader);
    ctl_world_broker(&leader, 1, NULL);
    ctl_world_start_empty(&follower);
    ctl_on_leadership_lost(follower.c);
    ctl_load_image(follower.c, image_ref(ctl_image(leader.c)));
    submit_large(&leader, &call, &resp);
    while (leader.n_proposed) {
        CHECK_OK(ctl_replay_batch(follower.c, bytes_slice(&leader.proposed[0]->bytes),
                                  (char[REFUSAL_TEXT_MAX]){0}));
        ctl_world_commit(&leader);
        CHECK_EQ(ctl_in_transaction(follower.c), ctl_in_transaction(leader.c));
        CHECK_EQ(ctl_image(follower.c)->offset, ctl_image(leader.c)->offset);
        CHECK(image_equal(ctl_image(follower.c), ctl_image(leader.c), leader.heap));
        ctl_world_turns(&leader);
    }
    CHECK(call.done);
    ctl_world_stop(&follower);
    ctl_world_stop(&leader);
}

/* If metadata.version is too old for transactions, a large topic grows batch by batch, and it is valid after each batch. */
TEST(controller, large_topic_is_created_without_transactions)
{
    const struct bootstrap old = {.features.metadata = METADATA_VERSION_BEGIN_END - 1};
    struct CreateTopicsResponse resp;
    struct ctl_call call;
    struct ctl_world w;

    ctl_world_start_empty(&w);
    ctl_world_call(&w, decide_bootstrap, &old, NULL, 0);
    ctl_world_broker(&w, 1, NULL);
    submit_large(&w, &call, &resp);
    while (w.n_proposed) {
        const struct image_topic *t;

        ctl_world_commit(&w);
        t = image_topic_by_name(ctl_image(w.c), SLICE("t"));
        CHECK(t && image_partition(t, (int32_t)t->partitions.count - 1)->leader == 1);
        ctl_world_turns(&w);
    }
    CHECK(call.done && ctl_image(w.c)->n_partitions == 10000);
    ctl_world_stop(&w);
}

/* A request with megabytes of settings is written in batches of about 1 MB. A follower that had to wait for a larger batch would
 * consider its leader dead. */
TEST(controller, large_values_go_in_batches_of_bounded_size)
{
    enum { GROUPS = 200, VALUE = 30000 };
    struct IncrementalAlterConfigsRequest alter;
    struct IncrementalAlterConfigsResponse resp;
    struct ctl_world w;
    char *value;

    ctl_world_start(&w);
    value = arena_alloc(&w.arena, VALUE);
    memset(value, 'v', VALUE);
    proto_defaults(&IncrementalAlterConfigsRequest_type, &alter);
    proto_defaults(&IncrementalAlterConfigsResponse_type, &resp);
    PROTO_ARRAY_NEW(&w.arena, IncrementalAlterConfigsRequest_AlterConfigsResource, alter.resources, GROUPS);
    for (int i = 0; i < GROUPS; i++) {
        struct IncrementalAlterConfigsRequest_AlterConfigsResource *r = &alter.resources.v[i];

        r->resource_type = CONFIG_GROUP;
        r->resource_name = SLICE(arena_printf(&w.arena, "g%d", i));
        PROTO_ARRAY_NEW(&w.arena, IncrementalAlterConfigsRequest_AlterableConfig, r->configs, 1);
        r->configs.v[0].name = SLICE("x");
        r->configs.v[0].value = slice_of(value, VALUE);
    }
    w.largest = 0;
    ctl_world_call(&w, decide_incremental_alter_configs, &alter, &resp, 1);
    for (int i = 0; i < GROUPS; i++)
        CHECK_EQ(resp.responses.v[i].error_code, 0);
    CHECK_EQ(ctl_image(w.c)->configs.count, GROUPS);
    CHECK(w.largest > CTL_BATCH_BYTES / 2 && w.largest < CTL_BATCH_BYTES + 2 * VALUE);
    ctl_world_stop(&w);
}

/* The large settings of a new topic are split into batches of about 1 MB. The topic becomes visible only when all have committed. */
TEST(controller, a_topic_with_large_values_goes_in_batches_of_bounded_size)
{
    enum { SETTINGS = 200, VALUE = 30000 };
    struct CreateTopicsResponse resp;
    struct ctl_world w;
    struct ctl_call call;
    char *value;
    int batches = 0;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    value = arena_alloc(&w.arena, VALUE + 1);
    memset(value, 'v', VALUE);
    struct CreateTopicsRequest *req = BUILD_REQUEST(&w.arena, CreateTopics, .topic = "t");
    for (int i = 0; i < SETTINGS; i++)
        add_topic_setting(&w.arena, req, arena_printf(&w.arena, "s%d", i), value);
    w.largest = 0;
    proto_defaults(&CreateTopicsResponse_type, &resp);
    ctl_world_submit(&w, &call, decide_create_topics, req, &resp, 7);
    for (ctl_world_turns(&w); w.n_proposed; ctl_world_turns(&w)) {
        CHECK_EQ(ctl_image(w.c)->topics.count, 0);
        ctl_world_commit(&w);
        batches++;
    }
    CHECK(call.done && !call.err && resp.topics.v[0].error_code == 0);
    CHECK_EQ(ctl_image(w.c)->topics.count, 1);
    CHECK_EQ(ctl_image(w.c)->configs.count, SETTINGS);
    CHECK(batches >= SETTINGS * VALUE / CTL_BATCH_BYTES && w.largest < CTL_BATCH_BYTES + 2 * VALUE);
    ctl_world_stop(&w);
}

/* A decision that writes 200 large settings, which must apply atomically. */
static void decide_whole(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct slice *value = in;

    o->together = "test";
    for (int i = 0; i < 200; i++)
        ctl_emit(o, RECORD_CONFIG, i > 0)->config =
            (struct ConfigRecord){.resource_type = CONFIG_GROUP,
                                  .resource_name = SLICE("g"),
                                  .name = SLICE(arena_printf(o->work, "s%d", i)),
                                  .value = *value};
}

/* Metadata records that must apply atomically are split into batches of about 1 MB, even if there are few enough of them for one batch. */
TEST(controller, atomic_records_go_in_batches_of_bounded_size)
{
    enum { VALUE = 30000 };
    struct ctl_world w;
    struct slice value;
    char *v;

    ctl_world_start(&w);
    v = arena_alloc(&w.arena, VALUE);
    memset(v, 'v', VALUE);
    value = slice_of(v, VALUE);
    w.largest = 0;
    ctl_world_call(&w, decide_whole, &value, NULL, 0);
    CHECK_EQ(ctl_image(w.c)->configs.count, 200);
    CHECK(w.largest > CTL_BATCH_BYTES / 2 && w.largest < CTL_BATCH_BYTES + 2 * VALUE);
    ctl_world_stop(&w);
}

/* The controller splits a CreateTopics request for thousands of topics into steps of at most 1,000 records. The split doesn't affect the
 * response. */
TEST(controller, a_large_request_is_processed_incrementally)
{
    enum { TOPICS = 3000 };
    struct CreateTopicsResponse resp;
    struct ctl_world w;
    struct ctl_call call;
    int64_t before;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    before = ctl_tip(w.c)->offset;
    proto_defaults(&CreateTopicsResponse_type, &resp);
    struct CreateTopicsRequest *req =
        BUILD_REQUEST(&w.arena, CreateTopics, .topic = "t", .topics = TOPICS, .partitions = 2);
    req->topics.v[TOPICS - 1].name = req->topics.v[0].name;
    ctl_world_submit(&w, &call, decide_create_topics, req, &resp, 4);
    for (int64_t offset = before, turns = 0; !call.done; turns++) {
        bool more = ctl_decide_waiting(w.c, 0);
        int64_t wrote = ctl_tip(w.c)->offset - offset;
        CHECK(wrote <= CTL_BATCH_MAX && turns < 100);
        offset += wrote;
        if (!more)
            ctl_world_commit(&w);
    }
    CHECK_EQ(resp.topics.n, TOPICS - 1);
    CHECK_EQ(resp.topics.v[0].error_code, err_wire(E_INVALID_REQUEST));
    for (int i = 1; i < TOPICS - 1; i++)
        CHECK_EQ(resp.topics.v[i].error_code, 0);
    CHECK_EQ(ctl_image(w.c)->n_partitions, 2 * (TOPICS - 2));
    ctl_world_stop(&w);
}

/* If the controller loses its leadership halfway through a large request, the request fails, its uncommitted records are discarded, and
 * nothing leaks. */
TEST(controller, leadership_is_lost_during_a_large_request)
{
    struct CreateTopicsResponse resp;
    struct ctl_world w;
    struct ctl_call call;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    proto_defaults(&CreateTopicsResponse_type, &resp);
    const void *req = BUILD_REQUEST(&w.arena, CreateTopics, .topic = "t", .topics = 2000);
    ctl_world_submit(&w, &call, decide_create_topics, req, &resp, 4);
    CHECK(ctl_decide_waiting(w.c, 0) && !call.done);
    ctl_on_leadership_lost(w.c);
    CHECK(call.done && call.err == E_NOT_CONTROLLER);
    CHECK_EQ(ctl_tip(w.c)->n_partitions, 0);
    ctl_world_stop(&w);
}
