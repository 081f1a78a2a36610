/* Tests the share coordinator's core. The node is only there for its image, which has the topic "t". */
#include "broker/services/share/state/share_states.h"
#include "broker/services/step/owner.h"
#include "tests/unit/broker/support/node_world.h"
#include <stdio.h>

struct world {
    struct node_world *node;
    struct heap *heap, *state_heap;
    struct arena arena;
    struct share_states *core;
    struct step_effects fx;
    struct accounts *accounts;
    struct step_time now;
    struct uuid topic_id;
    enum err append_result;
    struct share_entry out;
    struct batch_record record; /* the last one */
};

static void world_init(struct world *w, size_t memory_max)
{
    const struct image *image;

    *w = (struct world){.node = node_world_new(1, 1, NULL, 0),
                        .heap = heap_new(true),
                        .state_heap = heap_new(false),
                        .now = {1, 0x77}};
    CHECK_EQ(node_topic(w->node, "t", 1, NULL, 0), 0);
    image = w->node->whole->node->serving->v[0]->image;
    w->topic_id = image_topic_by_name(image, SLICE("t"))->id;
    arena_init(&w->arena, w->heap, SIZE_MAX);
    step_effects_init(&w->fx, w->heap);
    w->accounts = accounts_new(w->heap, NULL, 1);
    w->core = share_states_new(w->state_heap, 1, &(struct share_states_config){500, memory_max, w->accounts});
    share_states_adopt_image(w->core, image, false);
}

static void world_drop(struct world *w)
{
    share_states_close(w->core, E_NOT_COORDINATOR, &w->fx);
    accounts_free(w->accounts);
    heap_drop(w->state_heap);
    heap_drop(w->heap);
    node_world_drop(w->node);
}

/* Returns the number of appended records. */
static int finish_step(struct world *w)
{
    int n = w->fx.records.n;

    if (n > 0) {
        w->record.key = arena_copy(&w->arena, w->fx.records.v[n - 1].key);
        w->record.value = arena_copy(&w->arena, w->fx.records.v[n - 1].value);
        share_states_appended(w->core, &w->fx, w->append_result, w->now);
    }
    list_init(&w->fx.responses);
    list_init(&w->fx.responses_committed);
    step_effects_reset(&w->fx);
    return w->append_result ? 0 : n;
}

static enum err request(struct world *w, int16_t api, struct share_entry in)
{
    struct step_request r = {.api = api, .in = &in, .out = &w->out, .arena = &w->arena};

    in.group_id = in.group_id.p ? in.group_id : SLICE("g");
    in.topic_id = w->topic_id;
    w->out = (struct share_entry){0};
    share_states_request(w->core, &r, w->now, &w->fx);
    (void)finish_step(w);
    return err_of_wire(w->out.error_code);
}

#define REQUEST(w, verb, ...)                                                                                \
    request(w, API_##verb##ShareGroupState, (struct share_entry){.partition = 0, __VA_ARGS__})

static const char *hex(struct world *w, struct slice s)
{
    const char *text = "";

    for (size_t i = 0; i < s.len; i++)
        text = arena_printf(&w->arena, "%s%02x", text, s.p[i]);
    return text;
}

/* The stored records have these bytes, which Kafka and later versions of weir must read. */
TEST(share_states, records_have_their_golden_bytes)
{
    struct share_batch batch = {8, 9, DELIVERY_ACKNOWLEDGED, 1};
    struct world w;
    const char *id;

    world_init(&w, 0);
    id = hex(&w, slice_of(&w.topic_id, sizeof(w.topic_id)));
    CHECK_OK(REQUEST(&w, Initialize, .state_epoch = 3, .start_offset = 5));
    CHECK_STR(hex(&w, w.record.key), arena_printf(&w.arena, "0000000167%s00000000", id));
    CHECK_STR(hex(&w, w.record.value),
              "00000000000000000003ffffffff0000000000000005000000000000007700000000000000770101000400000000");
    CHECK_OK(REQUEST(&w, Read, .leader_epoch = 4));
    CHECK_OK(REQUEST(&w, Write, .state_epoch = 3, .leader_epoch = 4, .start_offset = 6,
                     .delivery_complete_count = 2, .batches = {&batch, 1}));
    CHECK_STR(hex(&w, w.record.key), arena_printf(&w.arena, "0001000167%s00000000", id));
    CHECK_STR(hex(&w, w.record.value),
              "00000000000000000004000000000000000602000000000000000800000000000000090200010001000400000002");
    world_drop(&w);
}

/* Whatever a producer writes to the topic, a leader reads only valid batches in order. */
TEST(share_states, forged_records_leave_a_valid_state)
{
    struct share_batch batches[] = {{8, 9, DELIVERY_ACKNOWLEDGED, 1},
                                    {11, INT64_MAX - 1, DELIVERY_AVAILABLE, INT16_MAX}};
    struct batch_record records[2];
    struct world w;

    world_init(&w, 0);
    CHECK_OK(REQUEST(&w, Initialize));
    records[0] = w.record;
    CHECK_OK(REQUEST(&w, Read));
    CHECK_OK(REQUEST(&w, Write, .batches = {batches, 2}));
    records[1] = w.record;
    for (int i = 0; i < 4000; i++) {
        struct slice value = arena_copy(&w.arena, records[i % 2].value);

        value.p[sim_below(w.node->sim, value.len)] = sim_below(w.node->sim, 2) ? 0x7f : 0xff;
        (void)share_states_replay(w.core, records[i % 2].key, value, SLICE_NULL);
        CHECK_OK(REQUEST(&w, Read, .leader_epoch = INT32_MAX));
        CHECK(w.out.start_offset >= -1);
        for (const struct share_batch *b = w.out.batches.v; b < w.out.batches.v + w.out.batches.n; b++)
            CHECK(share_batch_is_valid(b) &&
                  b->first_offset >= (b == w.out.batches.v ? w.out.start_offset : b[-1].last_offset + 1));
    }
    world_drop(&w);
}

static enum err initialize_group(struct world *w, int number)
{
    char id[16];

    snprintf(id, sizeof(id), "%d", number);
    return REQUEST(w, Initialize, .group_id = SLICE(id));
}

/* At the memory limit new share partitions are refused, and existing ones go on. */
TEST(share_states, memory_limit_spares_existing_states)
{
    enum { MEMORY = 100000 };
    struct share_batch batch = {8, 9, DELIVERY_ACKNOWLEDGED, 1};
    struct world w;
    enum err err = E_OK;

    world_init(&w, MEMORY);
    CHECK_OK(REQUEST(&w, Initialize));
    for (int i = 0; !err; i++) {
        err = initialize_group(&w, i);
        CHECK(heap_used(w.state_heap) < MEMORY);
    }
    CHECK_EQ(err, E_COORDINATOR_NOT_AVAILABLE);
    CHECK_OK(REQUEST(&w, Read));
    CHECK_OK(REQUEST(&w, Write, .batches = {&batch, 1}));
    world_drop(&w);
}

/* A checkpoint ends only when every state has a snapshot, even if an append fails. Nothing is pruned until it is durable. */
TEST(share_states, checkpoint_repeats_failed_snapshots)
{
    enum { STATES = 4000, BEGIN = 9000, END = BEGIN + STATES };
    struct world w;
    int snapshots = 0;

    world_init(&w, 0);
    for (int i = 0; i < STATES; i++)
        CHECK_OK(initialize_group(&w, i));
    CHECK_EQ(share_states_prune(w.core, BEGIN, BEGIN), 0);
    for (int step = 0; w.fx.tasks.n == 0; step++) {
        w.append_result = step == 2 ? E_COORDINATOR_NOT_AVAILABLE : E_OK;
        snapshots += finish_step(&w);
        CHECK_EQ(share_states_prune(w.core, END, END), 0);
        w.now.ms += 1000;
        share_states_tick(w.core, w.now, &w.fx);
    }
    CHECK_EQ(snapshots, STATES);
    share_states_end_checkpoint(w.core, END);
    CHECK_EQ(share_states_prune(w.core, END, END - 1), 0);
    CHECK_EQ(share_states_prune(w.core, END, END), BEGIN);
    world_drop(&w);
}

/* Merging gives each record the most advanced of its states, whatever the order and the overlap of the batches. */
TEST(share_states, merge_agrees_with_a_table_of_records)
{
    enum { OFFSETS = 40, BATCHES = 9, START = 3 };
    static const struct share_batch ranks[] = {{0},
                                               {0, 0, DELIVERY_AVAILABLE, 1},
                                               {0, 0, DELIVERY_AVAILABLE, 4},
                                               {0, 0, DELIVERY_ARCHIVING, 3},
                                               {0, 0, DELIVERY_ARCHIVED, 2}};
    struct world w;

    world_init(&w, 0);
    for (int round = 0; round < 1000; round++) {
        struct share_batch in[BATCHES];
        uint64_t rank_of[OFFSETS] = {0};
        struct share_batches out;
        int n = 0;

        for (int i = 0; i < BATCHES; i++) {
            uint64_t rank = 1 + sim_below(w.node->sim, 4);

            in[i] = ranks[rank];
            in[i].first_offset = (int64_t)sim_below(w.node->sim, OFFSETS - 10);
            in[i].last_offset = in[i].first_offset + (int64_t)sim_below(w.node->sim, 8);
            for (int64_t at = in[i].first_offset; at <= in[i].last_offset; at++)
                rank_of[at] = max(rank, rank_of[at]);
        }
        out = share_batches_merge((struct share_batches){in, 4}, (struct share_batches){in + 4, BATCHES - 4},
                                  START, &w.arena);
        for (int from = START, to = START; from < OFFSETS; from = to) {
            while (to < OFFSETS && rank_of[to] == rank_of[from])
                to++;
            if (rank_of[from] == 0)
                continue;
            CHECK(n < out.n && out.v[n].first_offset == from && out.v[n].last_offset == to - 1);
            CHECK_EQ(out.v[n++].delivery_count, ranks[rank_of[from]].delivery_count);
        }
        CHECK_EQ(out.n, n);
    }
    world_drop(&w);
}

/* An initialization in the same state epoch is a retry, unless Kafka's group coordinator may have sent it to set the offset. */
TEST(share_states, kafka_sets_offsets_within_a_state_epoch)
{
    struct world w;

    world_init(&w, 0);
    CHECK_OK(REQUEST(&w, Initialize, .state_epoch = 3, .start_offset = 8));
    CHECK_OK(REQUEST(&w, Initialize, .state_epoch = 3, .start_offset = 4));
    CHECK_OK(REQUEST(&w, Read));
    CHECK_EQ(w.out.start_offset, 8);
    node_pose_as_kafka(w.node);
    CHECK_OK(REQUEST(&w, Initialize, .state_epoch = 3, .start_offset = 4));
    CHECK_OK(REQUEST(&w, Initialize, .state_epoch = 3, .start_offset = -1));
    CHECK_OK(REQUEST(&w, Read));
    CHECK_EQ(w.out.start_offset, 4);
    world_drop(&w);
}

/* An initialization with an old epoch gives a state its group's owner, and changes nothing else. */
TEST(share_states, a_state_follows_the_owner_of_its_group)
{
    struct world w;
    struct account *ann;

    world_init(&w, 0);
    CHECK_OK(REQUEST(&w, Initialize, .state_epoch = 3, .start_offset = 8));
    CHECK_EQ(REQUEST(&w, Initialize, .owner = SLICE("ann"), .start_offset = -1), E_FENCED_STATE_EPOCH);
    CHECK_OK(REQUEST(&w, Read));
    CHECK(w.out.start_offset == 8 && w.out.state_epoch == 3);
    ann = account_open(w.accounts, SLICE("ann"));
    CHECK(account_used(ann, ACCOUNT_GROUPS) > 0);
    CHECK_EQ(account_used(ann, ACCOUNT_GROUPS), accounts_used(w.accounts, ACCOUNT_GROUPS));
    account_unref(ann);
    world_drop(&w);
}
