/* The balancer's list of its own moves, and its decision. cluster_text() returns "replicas/ISR leader epoch …". */
#include "metadata/balancing.h"
#include "metadata/holds.h"
#include "proto/schema/AlterConfigs.h"
#include "proto/schema/AlterPartitionReassignments.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/schema/CreatePartitions.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "tests/unit/metadata/cluster_world.h"

#define ID     "AQAAAAAAAAAAAAAAAAAAAA"
#define MOVING "4 2 3 1/1 2 3 L1 E0 adding 4 removing 1"

static void start(struct cluster *c)
{
    cluster_start(c);
    for (int i = 1; i <= 5; i++)
        cluster_join(c, i, NULL);
    cluster_place(c, "t", 3, (int32_t[]){1, 2, 3});
}

/* A step for t-0 as it is now. The replicas are digits. */
static struct balancing_step step_to(struct cluster *c, const char *replicas, int32_t from, int32_t to)
{
    const struct record_partition *p = cluster_part(c, "t", 0);
    int32_t *v = arena_array(&c->w.arena, int32_t, 9), n = 0;

    for (; replicas[n]; n++)
        v[n] = replicas[n] - '0';
    return (struct balancing_step){{.topic = p->topic, .from = from, .to = to}, p->partition_epoch, {v, n}};
}

static struct balancing_done decide(struct cluster *c, struct balancing in)
{
    struct balancing_done done = {0};

    cluster_call(c, decide_balancing, &in, &done, 0);
    return done;
}

static struct balancing_done take(struct cluster *c, struct balancing_step step)
{
    return decide(
        c, (struct balancing){.steps = {.v = &step, .n = 1}, .copies_max = OWN_MOVES_MAX, .retired = -1});
}

static void start_moving(struct cluster *c)
{
    start(c);
    CHECK_EQ(take(c, step_to(c, "423", 1, 4)).begun.n, 1);
    CHECK_STR(cluster_text(c, "t", 0), MOVING);
}

static bool is_own(struct cluster *c)
{
    return own_move_find(ctl_image(c->w.c), cluster_part(c, "t", 0));
}

static int16_t reassign_as_operator(struct cluster *c, const char *replicas)
{
    const struct ids to = step_to(c, replicas, -1, -1).replicas;
    struct AlterPartitionReassignmentsRequest *in =
        BUILD_REQUEST(&c->w.arena, AlterPartitionReassignments, .topic = "t", .brokers = to);
    struct AlterPartitionReassignmentsResponse out = {0};

    in->allow_replication_factor_change = false;
    cluster_call(c, decide_alter_reassignments, in, &out, 1);
    return out.responses.v[0].partitions.v[0].error_code;
}

static const struct {
    const char *text, *kept;
} LISTS[] = {{"v1 " ID ":7:1:4:2:1700000000000 " ID ":8:2:5:99:0", NULL},
             {"v2 " ID ":7:1:4:2:0", ""},
             {"", ""},
             {"v1  x " ID ":7:1:4:2 " ID ":-1:1:4:2:0 " ID ":7:1:4:2:0:0 " ID ":7:1:4:128:0 " ID ":9:1:4:2:0",
              "v1 " ID ":9:1:4:2:0"}};

/* The format stays as it is. Other versions and malformed entries are left out. */
TEST_EACH(balancing, the_list_has_a_fixed_format, LISTS)
{
    struct own_move golden = {.topic = {{1}}, .index = 7, .from = 1, .to = 4, .reason = 2, .begin_ms = 9};
    struct heap *heap = heap_new(true);
    struct arena a;

    arena_init(&a, heap, SIZE_MAX);
    CHECK(slice_eq(own_moves_encode(&a, (struct own_moves){.v = &golden, .n = 1}),
                   SLICE("v1 " ID ":7:1:4:2:9")));
    CHECK(slice_eq(own_moves_encode(&a, own_moves_decode(&a, SLICE(row->text))),
                   SLICE(row->kept ? row->kept : row->text)));
    heap_drop(heap);
}

/* A finished move leaves its preferred leader, no entry, and the operator's throttle. */
TEST(balancing, a_move_leaves_no_trace)
{
    static const char THROTTLE[] = "leader.replication.throttled.replicas";
    struct cluster c;

    start(&c);
    cluster_set(&c, CONFIG_TOPIC, "t", THROTTLE, "0:1");
    (void)take(&c, step_to(&c, "412", 3, 4));
    CHECK(is_own(&c));
    CHECK_OK(cluster_propose(&c, "1234"));
    CHECK_EQ(decide(&c, (struct balancing){.retired = -1}).finished.n, 1);
    CHECK_STR(cluster_text(&c, "t", 0), "4 1 2/1 2 4 L4 E2");
    CHECK(!own_moves_text(ctl_image(c.w.c)).p &&
          image_config(ctl_image(c.w.c), CONFIG_TOPIC, SLICE("t"), THROTTLE).p);
    cluster_stop(&c);
}

/* A new order comes with its leader. */
TEST(balancing, a_reorder_elects)
{
    struct cluster c;

    start(&c);
    CHECK_EQ(take(&c, step_to(&c, "213", -1, -1)).reordered, 1);
    CHECK_STR(cluster_text(&c, "t", 0), "2 1 3/1 2 3 L2 E1");
    cluster_stop(&c);
}

static void report_damage(struct cluster *c, int32_t broker)
{
    struct BrokerHeartbeatRequest_DamagedReplica r = {.topic_id = cluster_part(c, "t", 0)->topic};

    (void)cluster_beat(c, broker, &(struct BrokerHeartbeatRequest){.damaged_replicas = {&r, 1}});
}

static void report_unverified(struct cluster *c, int32_t broker)
{
    struct BrokerHeartbeatRequest_Replica r = {.topic_id = cluster_part(c, "t", 0)->topic};

    (void)cluster_beat(c, broker, &(struct BrokerHeartbeatRequest){.unverified_replicas = {&r, 1}});
}

static void fence(struct cluster *c, int32_t broker)
{
    CHECK(cluster_fence(c, broker));
}

static void mark_as_leaving(struct cluster *c, int32_t broker)
{
    cluster_set(c, CONFIG_BROKER, "", SETTING_BALANCER_LEAVING, arena_printf(&c->w.arena, "77, %d", broker));
}

static const struct event {
    void (*happen)(struct cluster *c, int32_t broker);
    int32_t broker;
} SINCE_THE_PLAN[] = {{fence, 2}, {fence, 4}, {mark_as_leaving, 4}, {report_damage, 3}},
  FLAWS[] = {{report_damage, 4}, {report_unverified, 4}};

/* A step is left out if its partition or its target has changed since it was planned. */
TEST_EACH(balancing, an_outdated_step_writes_nothing, SINCE_THE_PLAN)
{
    struct cluster c;

    start(&c);
    const struct balancing_step step = step_to(&c, "423", 1, 4);
    row->happen(&c, row->broker);
    const int64_t offset = ctl_image(c.w.c)->offset;
    (void)take(&c, step);
    CHECK_EQ(ctl_image(c.w.c)->offset, offset);
    cluster_stop(&c);
}

/* The old replica stays while the new one has a flaw, although two others are whole. */
TEST_EACH(balancing, the_old_replica_goes_only_for_a_whole_one, FLAWS)
{
    struct cluster c;

    start_moving(&c);
    row->happen(&c, row->broker);
    (void)cluster_propose(&c, "1234");
    CHECK(is_own(&c));
    (void)cluster_beat(&c, 4, &(struct BrokerHeartbeatRequest){0});
    (void)cluster_propose(&c, "1234");
    CHECK_EQ(cluster_part(&c, "t", 0)->replicas.n, 3);
    cluster_stop(&c);
}

/* The old leader stays while the new replica can't reach the next one, because it would leave the ISR at once. */
TEST(balancing, the_new_replica_must_reach_the_next_leader)
{
    struct cluster c;

    start(&c);
    (void)take(&c, step_to(&c, "243", 1, 4));
    (void)cluster_beat(&c, 1, &(struct BrokerHeartbeatRequest){.unreachable_leaders = {(int32_t[]){3}, 1}});
    (void)cluster_beat(&c, 4, &(struct BrokerHeartbeatRequest){.unreachable_leaders = {(int32_t[]){2}, 1}});
    (void)cluster_propose(&c, "1234");
    CHECK(is_own(&c));
    cluster_stop(&c);
}

/* A move that the operator has given another target is neither cancelled nor listed any more. */
TEST(balancing, the_operator_can_take_a_move_over)
{
    struct cluster c;

    start_moving(&c);
    CHECK_EQ(reassign_as_operator(&c, "523"), 0);
    CHECK(!is_own(&c));
    (void)take(&c, step_to(&c, "", 1, 4));
    CHECK(ids_has(cluster_part(&c, "t", 0)->adding, 5) && !own_moves_text(ctl_image(c.w.c)).p);
    cluster_stop(&c);
}

/* The operator also takes a move over by asking for the same replicas. */
TEST(balancing, the_same_target_makes_it_the_operators)
{
    struct cluster c;

    start_moving(&c);
    CHECK_EQ(reassign_as_operator(&c, "234"), 0);
    CHECK(!is_own(&c));
    cluster_stop(&c);
}

/* An operator who reassigns one partition doesn't take over the balancer's move of another partition of that topic. */
TEST(balancing, the_operator_takes_over_only_the_named_partition)
{
    struct CreatePartitionsResponse grown = {0};
    struct AlterPartitionReassignmentsResponse out = {0};
    struct cluster c;

    start_moving(&c);
    cluster_call(&c, decide_create_partitions,
                 BUILD_REQUEST(&c.w.arena, CreatePartitions, .topic = "t", .partitions = 2), &grown, 3);

    const struct ids to = step_to(&c, "1235", -1, -1).replicas;
    struct AlterPartitionReassignmentsRequest *in =
        BUILD_REQUEST(&c.w.arena, AlterPartitionReassignments, .topic = "t", .brokers = to);

    in->topics.v[0].partitions.v[0].partition_index = 1;
    cluster_call(&c, decide_alter_reassignments, in, &out, 0);
    CHECK_EQ(out.responses.v[0].partitions.v[0].error_code, 0);
    CHECK(is_own(&c));
    cluster_stop(&c);
}

/* Only the balancer's moves wait for a flawless new replica. An operator's move ends, because two whole replicas stay. */
TEST(balancing, the_operators_move_does_not_wait_for_a_cut)
{
    struct cluster c;

    start(&c);
    CHECK_EQ(reassign_as_operator(&c, "243"), 0);
    (void)cluster_beat(&c, 1, &(struct BrokerHeartbeatRequest){.unreachable_leaders = {(int32_t[]){3}, 1}});
    (void)cluster_beat(&c, 4, &(struct BrokerHeartbeatRequest){.unreachable_leaders = {(int32_t[]){2}, 1}});
    (void)cluster_propose(&c, "1234");
    CHECK_EQ(cluster_part(&c, "t", 0)->replicas.n, 3);
    cluster_stop(&c);
}

/* A partition that is added during a move has as many replicas as the others will have. */
TEST(balancing, a_move_gives_new_partitions_no_extra_replica)
{
    struct CreatePartitionsResponse out = {0};
    struct cluster c;

    start_moving(&c);
    cluster_call(&c, decide_create_partitions,
                 BUILD_REQUEST(&c.w.arena, CreatePartitions, .topic = "t", .partitions = 2), &out, 3);
    CHECK_EQ(cluster_part(&c, "t", 1)->replicas.n, 3);
    cluster_stop(&c);
}

/* A move isn't cancelled while its new replica is needed, even if the topic allows unclean elections. */
TEST(balancing, a_cancellation_risks_no_record)
{
    struct cluster c;

    start_moving(&c);
    cluster_set(&c, CONFIG_TOPIC, "t", SETTING_MIN_ISR, "2");
    cluster_set(&c, CONFIG_TOPIC, "t", "unclean.leader.election.enable", "true");
    CHECK_OK(cluster_propose(&c, "14"));
    CHECK_EQ(take(&c, step_to(&c, "", 1, 4)).stuck.n, 1);
    CHECK_OK(cluster_propose(&c, "12"));
    CHECK_EQ(take(&c, step_to(&c, "", 1, 4)).cancelled.n, 1);
    CHECK_STR(cluster_text(&c, "t", 0), "2 3 1/1 2 L1 E1");
    cluster_stop(&c);
}

/* No client writes the list, and the old AlterConfigs doesn't remove it by leaving it out. */
TEST(balancing, clients_cannot_change_the_list)
{
    struct AlterConfigsRequest_AlterableConfig v[] = {{SLICE(SETTING_MIN_ISR), SLICE("1")},
                                                      {SLICE(SETTING_BALANCER_MOVES), SLICE("v1")}};
    struct cluster c;

    start_moving(&c);
    for (int n = 1; n <= 2; n++) {
        struct AlterConfigsRequest_AlterConfigsResource r = {CONFIG_BROKER, SLICE(""), {v, n}};
        struct AlterConfigsResponse out = {0};

        cluster_call(&c, decide_alter_configs, &(struct AlterConfigsRequest){.resources = {&r, 1}}, &out, 2);
        CHECK_EQ(out.responses.v[0].error_code, n == 1 ? 0 : err_wire(E_INVALID_CONFIG));
        CHECK(is_own(&c));
    }
    cluster_stop(&c);
}

/* A leaving broker gets no replica from a new topic or from a reassignment. */
TEST(balancing, a_leaving_broker_gets_no_replicas)
{
    struct cluster c;

    start(&c);
    mark_as_leaving(&c, 4);
    CHECK_EQ(reassign_as_operator(&c, "423"), err_wire(E_INVALID_REPLICA_ASSIGNMENT));
    CHECK_EQ(cluster_create(&c, "new", 10, 4), 0);
    for (int i = 0; i < 10; i++)
        CHECK(!ids_has(cluster_part(&c, "new", i)->replicas, 4));
    cluster_stop(&c);
}

static const struct {
    int32_t broker, leaving, fenced;
    bool stays;
} RETIREMENTS[] = {{4, 4, 4, false}, {3, 3, 3, true}, {4, 5, 4, true}, {4, 4, 5, true}};

/* A broker is unregistered only if it is leaving, fenced and empty. */
TEST_EACH(balancing, only_a_stopped_empty_broker_is_unregistered, RETIREMENTS)
{
    struct cluster c;

    start(&c);
    mark_as_leaving(&c, row->leaving);
    fence(&c, row->fenced);
    (void)decide(&c, (struct balancing){.retired = row->broker});
    CHECK_EQ(image_broker(ctl_image(c.w.c), row->broker) != NULL, row->stays);
    cluster_stop(&c);
}

enum { BROKERS = 50, TOPICS = 10, PARTITIONS = 5000, TURN_MAX_MS = 20 };

/* The largest round moves partitions to broker 51, and unregisters an empty broker. Returns the processor time of its longest turn. */
static clock_t time_largest_round(struct ctl_world *w, int round)
{
    struct balancing in = {.copies_max = OWN_MOVES_MAX, .retired = BROKERS + 2 + round};
    struct balancing_done done = {0};
    struct ctl_call call;
    clock_t longest = 0;

    for (int i = 0; i < BALANCING_STEPS_MAX; i++) {
        const struct image_topic *t =
            image_topic_by_name(ctl_image(w->c), slice_of((char[]){'t', (char)('0' + i % TOPICS)}, 2));
        const struct image_partition *p = image_partition(t, 30 * i + round);

        *vector_add(&w->arena, &in.steps) = (struct balancing_step){
            {.topic = t->id, .index = partition_index(p), .from = p->ids[2], .to = BROKERS + 1},
            p->partition_epoch,
            ids_copy(&w->arena, (struct ids){(int32_t[]){p->ids[0], p->ids[1], BROKERS + 1}, 3})};
    }
    ctl_world_broker(w, in.retired, NULL);
    ctl_world_call(w, decide_fence_broker,
                   &(struct broker_fence){in.retired, image_broker(ctl_image(w->c), in.retired)->reg.epoch},
                   &(bool){false}, 0);
    ctl_world_submit(w, &call, decide_balancing, &in, &done, 0);
    for (bool more = true; more;) {
        const clock_t began = clock();

        more = ctl_decide_waiting(w->c, 0);
        const clock_t took = clock() - began;
        longest = max(took, longest);
    }
    CHECK_EQ(w->n_proposed, 1);
    ctl_world_settle(w);
    CHECK(done.begun.n == BALANCING_STEPS_MAX && done.has_unregistered);
    return longest;
}

/* With 50 brokers and 50,000 partitions, a round takes one batch and no turn of more than 20 ms. A busy machine only adds time. */
TEST(balancing, a_large_cluster_takes_short_turns)
{
    struct ctl_world w;

    ctl_world_start(&w);
    for (int id = 1; id <= BROKERS; id++)
        ctl_world_broker(&w, id, NULL);
    for (int i = 0; i < TOPICS; i++)
        CHECK_EQ(ctl_world_topic(&w, arena_printf(&w.arena, "t%d", i), PARTITIONS, 3)->error_code, 0);
    ctl_world_broker(&w, BROKERS + 1, NULL);
    ctl_world_call(&w, decide_incremental_alter_configs,
                   BUILD_REQUEST(&w.arena, IncrementalAlterConfigs, .type = CONFIG_BROKER,
                                 .name = SETTING_BALANCER_LEAVING, .value = "52,53"),
                   &(struct IncrementalAlterConfigsResponse){0}, 1);
    const clock_t first = time_largest_round(&w, 0), second = time_largest_round(&w, 1);
    CHECK(min(first, second) < TURN_MAX_MS * CLOCKS_PER_SEC / 1000);
    ctl_world_stop(&w);
}

/* ---- holds ---- */

static const struct {
    const char *text, *kept;
} HOLD_LISTS[] = {{"v1 " ID ":1700000000000 4:7 *:0", NULL},
                  {"v2 4:7", ""},
                  {"v1  x 4 -1:7 4:-7 4:7:7 " ID " 5:7", "v1 5:7"}};

/* The format stays as it is. Other versions and malformed entries are left out. */
TEST_EACH(balancing, the_holds_have_a_fixed_format, HOLD_LISTS)
{
    struct heap *heap = heap_new(true);
    struct arena a;

    arena_init(&a, heap, SIZE_MAX);
    CHECK(slice_eq(holds_encode(&a, holds_decode(&a, SLICE(row->text))),
                   SLICE(row->kept ? row->kept : row->text)));
    heap_drop(heap);
}

/* "t" for a topic, "*" for all topics, and the digit of a broker. */
static const char *held(struct cluster *c)
{
    const struct holds holds = holds_decode(&c->w.arena, holds_text(ctl_image(c->w.c)));
    char *text = arena_alloc(&c->w.arena, (size_t)holds.n + 1);

    for (int i = 0; i < holds.n; i++)
        text[i] = (char)(holds.v[i].kind == HOLD_BROKER ? '0' + holds.v[i].broker : "t*"[holds.v[i].kind]);
    return text;
}

static void start_holding(struct cluster *c)
{
    start(c);
    c->w.rules.hold_ms = 600;
}

/* A reassignment holds its topic, and the brokers from which it takes a leadership or a replica. The next one frees no broker. */
TEST(balancing, a_reassignment_holds_what_it_changes)
{
    struct cluster c;

    start_holding(&c);
    CHECK_EQ(reassign_as_operator(&c, "214"), 0);
    CHECK_STR(held(&c), "t13");
    CHECK_EQ(reassign_as_operator(&c, "134"), 0);
    CHECK_STR(held(&c), "13t2");
    cluster_stop(&c);
}

/* The reassignment holds the brokers 1 and 3, but broker 3 is still the preferred leader of another topic. */
TEST(balancing, a_relieved_broker_is_the_last_replica_of_new_partitions)
{
    struct cluster c;
    int led_by_3 = 0;

    start_holding(&c);
    cluster_place(&c, "other", 2, (int32_t[]){3, 1});
    CHECK_EQ(reassign_as_operator(&c, "321"), 0);
    CHECK_EQ(reassign_as_operator(&c, "231"), 0);
    CHECK_STR(held(&c), "1t3");
    CHECK_EQ(cluster_create(&c, "new", 10, 3), 0);
    for (int i = 0; i < 10; i++) {
        const struct record_partition *p = cluster_part(&c, "new", i);

        CHECK(p->replicas.v[0] != 1 && p->replicas.v[1] != 1);
        led_by_3 += p->leader == 3;
    }
    CHECK(led_by_3 >= 2);
    cluster_stop(&c);
}

/* Nothing is held for a request that is refused, for a drain, or in a cluster that doesn't use the balancer. */
TEST(balancing, only_a_choice_is_held)
{
    struct cluster c;

    start_holding(&c);
    CHECK(reassign_as_operator(&c, "119") != 0);
    cluster_set(&c, CONFIG_BROKER, "", SETTING_BALANCER_LEAVING, "3");
    CHECK_EQ(reassign_as_operator(&c, "124"), 0);
    c.w.rules.hold_ms = 0;
    CHECK_EQ(reassign_as_operator(&c, "214"), 0);
    CHECK_STR(held(&c), "");
    cluster_stop(&c);
}

/* Otherwise a fourth broker would stay empty for a day after a single node has grown to three. */
TEST(balancing, growing_from_one_node_holds_nothing)
{
    for (int is_growing = 0; is_growing < 2; is_growing++) {
        struct cluster c;

        start_holding(&c);
        cluster_place(&c, "single", 1, (int32_t[]){1});
        cluster_set(&c, CONFIG_BROKER, "", SETTING_CLUSTER_GROWING, is_growing ? "true" : "false");
        struct ctl_out o = {.work = &c.w.arena, .rules = &c.w.rules};
        struct hold_changes changes = holds_begin(ctl_image(c.w.c), &o);

        holds_note_reassignment(&changes, cluster_part(&c, "single", 0)->topic,
                                (struct ids){(int32_t[]){1}, 1}, (struct ids){(int32_t[]){2, 3, 1}, 3});
        CHECK_EQ(changes.holds.n, is_growing ? 0 : 1);
        cluster_stop(&c);
    }
}

/* A round removes the holds that have expired, and those from a clock that was far ahead. */
TEST(balancing, holds_expire)
{
    struct cluster c;

    start_holding(&c);
    CHECK_EQ(reassign_as_operator(&c, "213"), 0);
    const int64_t now_ms = holds_decode(&c.w.arena, holds_text(ctl_image(c.w.c))).v[0].begin_ms;
    cluster_set(&c, CONFIG_BROKER, "", SETTING_BALANCER_HOLDS,
                arena_printf(&c.w.arena, "v1 1:%lld 2:%lld 3:%lld", (long long)now_ms - 600,
                             (long long)now_ms - 300, (long long)now_ms + 1200));
    (void)decide(&c, (struct balancing){.retired = -1});
    CHECK_STR(held(&c), "2");
    cluster_stop(&c);
}

/* The list stays small however many topics an operator moves: then all topics are held. */
TEST(balancing, many_topics_are_held_together)
{
    struct cluster c;

    start_holding(&c);
    struct ctl_out o = {.rules = &c.w.rules, .work = &c.w.arena};
    struct hold_changes changes = holds_begin(ctl_image(c.w.c), &o);
    for (int i = 1; i <= 3 * HOLDS_MAX; i++)
        holds_note_reassignment(&changes, (struct uuid){{(uint8_t)i, (uint8_t)(i >> 8)}}, (struct ids){0},
                                (struct ids){0});
    CHECK(changes.holds.n <= HOLDS_MAX && changes.holds.v[0].kind == HOLD_ALL_TOPICS);
    cluster_stop(&c);
}
