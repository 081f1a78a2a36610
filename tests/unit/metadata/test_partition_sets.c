/* The sets of partitions agree with the partitions, and keep a decision's work independent of the cluster's size. */
#include "metadata/kinds/partition_sets.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/ListPartitionReassignments.h"
#include "proto/schema/UnregisterBroker.h"
#include "tests/sim/tally.h"
#include "tests/unit/metadata/meta_world.h"
#include "tests/unit/metadata/recount.h"

struct drafts {
    struct heap *heap;
    struct free_list fl;
    struct arena arena;
};

static struct image *drafts_start(struct drafts *d)
{
    d->heap = heap_new(false);
    free_list_init(&d->fl, d->heap);
    arena_init(&d->arena, d->heap, SIZE_MAX);
    return image_new(&d->fl);
}

static void drafts_end(struct drafts *d, struct image *last)
{
    image_unref(last, &d->fl);
    free_list_drain(&d->fl);
    arena_drop(&d->arena);
    CHECK_EQ(heap_used(d->heap), 0);
    heap_drop(d->heap);
}

/* After any records, the sets and counts are what a full recount finds, and those of the previous image haven't changed. */
TEST(partition_sets, agree_with_a_recount)
{
    struct test_random random;
    struct drafts d;
    struct image *old = drafts_start(&d);

    test_random_init(&random, 1);
    for (int step = 0; step < 300; step++) {
        image_seal(old);
        struct image *draft = image_draft(old, &d.fl);

        for (int i = 0; i < 20; i++) {
            struct meta_record r;

            random_record(&random, draft, &d.arena, &r);
            image_replay(draft, &d.fl, &r);
        }
        check_partition_sets(draft);
        check_partition_sets(old);
        image_unref(old, &d.fl);
        old = draft;
    }
    drafts_end(&d, old);
}

/* Replays a topic whose partition n has its replica on broker n % 7. The partitions come in falling order, as Kafka may write
 * them. Each ISR has the ids of the special sets, which no broker has. */
static void replay_odd_topic(struct drafts *d, struct image *draft, int32_t partitions)
{
    const struct uuid id = {{1}};

    image_replay(draft, &d->fl,
                 &(struct meta_record){.type = RECORD_TOPIC, .topic = {.name = SLICE("t"), .topic_id = id}});
    for (int32_t n = partitions - 1; n >= 0; n--) {
        const int32_t ids[] = {n % 7, SET_LEADERLESS, SET_MOVING};
        const struct record_partition p = {.topic = id,
                                           .index = n,
                                           .leader = ids[0],
                                           .replicas = {ids, 1},
                                           .isr = {ids, 3},
                                           .dirs = {&DIR_UNASSIGNED, 1}};

        image_replay(draft, &d->fl, &(struct meta_record){.type = RECORD_PARTITION, .partition = p});
    }
}

/* Partitions that come out of order, or name negative ids, get into the right sets. */
TEST(partition_sets, odd_partitions_get_into_the_right_sets)
{
    struct drafts d;
    struct image *draft = drafts_start(&d);

    replay_odd_topic(&d, draft, 700);
    check_partition_sets(draft);
    CHECK_EQ(partition_set_size(draft, 3), 100);
    drafts_end(&d, draft);
}

/* An iterator begins at the given partition, or else at the next one of the set. */
TEST(partition_sets, an_iterator_resumes_anywhere)
{
    struct drafts d;
    struct image *draft = drafts_start(&d);

    replay_odd_topic(&d, draft, 701);
    for (int32_t from = 0; from <= 700; from++) {
        struct set_partitions it = set_partitions_from(draft, 0, SLICE("t"), from);

        CHECK_EQ(partition_index(set_partitions_next(&it)), (from + 6) / 7 * 7);
    }
    struct set_partitions from_deleted = set_partitions_from(draft, 0, SLICE("s"), 50);
    struct set_partitions beyond_end = set_partitions_from(draft, 0, SLICE("t"), 5000);

    CHECK_EQ(partition_index(set_partitions_next(&from_deleted)), 0);
    CHECK(!set_partitions_next(&beyond_end));
    drafts_end(&d, draft);
}

/* ---- the work of decisions ---- */

static void create_topics(struct ctl_world *w, const char *prefix, int topics, struct ids brokers)
{
    const void *in = BUILD_REQUEST(&w->arena, CreateTopics, .topic = prefix, .topics = topics,
                                   .partitions = 10, .brokers = brokers);
    struct CreateTopicsResponse out = {0};

    ctl_world_call(w, decide_create_topics, in, &out, 7);
    each (topic, out.topics)
        CHECK_EQ(topic->error_code, 0);
}

static void create_topic(struct ctl_world *w)
{
    CHECK_EQ(ctl_world_topic(w, "new", 10, 2)->error_code, 0);
}

static void fence_broker(struct ctl_world *w)
{
    const struct broker_fence in = {.id = 3, .epoch = image_broker(ctl_image(w->c), 3)->reg.epoch};
    bool is_fenced = false;

    ctl_world_call(w, decide_fence_broker, &in, &is_fenced, 0);
    CHECK(is_fenced);
}

static void stop_broker(struct ctl_world *w)
{
    struct BrokerHeartbeatRequest request;
    struct BrokerHeartbeatResponse response = {0};
    const struct broker_heartbeat in = {.request = &request};

    proto_defaults(&BrokerHeartbeatRequest_type, &request);
    request.broker_id = 3;
    request.broker_epoch = image_broker(ctl_image(w->c), 3)->reg.epoch;
    request.want_shut_down = true;
    for (int i = 0; i < 2; i++)
        ctl_world_call(w, decide_broker_heartbeat, &in, &response, 2);
    CHECK(response.should_shut_down);
}

static void add_broker(struct ctl_world *w)
{
    ctl_world_broker(w, 5, NULL);
}

static void unregister_broker(struct ctl_world *w)
{
    struct UnregisterBrokerResponse out = {0};

    ctl_world_call(w, decide_unregister_broker, &(struct UnregisterBrokerRequest){.broker_id = 3}, &out, 0);
    CHECK_EQ(out.error_code, 0);
}

static void list_reassignments(struct ctl_world *w)
{
    struct ListPartitionReassignmentsResponse out = {0};

    ctl_world_call(w, decide_list_reassignments, &(struct ListPartitionReassignmentsRequest){.topics.n = -1},
                   &out, 0);
}

static void run_own_decisions(struct ctl_world *w)
{
    const struct balance in = {.max = 1000};

    ctl_world_call(w, decide_balance_leaders, &in, &(struct balance_done){0}, 0);
    ctl_world_call(w, decide_unclean_leaders, &in, &(struct balance_done){0}, 0);
    ctl_world_call(w, decide_stranded_leaders, &in, &(struct balance_done){0}, 0);
    ctl_world_call(w, decide_give_way, NULL, &(struct gave_way){0}, 0);
}

typedef void (*action_fn)(struct ctl_world *w);

/* Returns how many topics, partitions and other values of the metadata the action visits. Brokers 3 and 4 have 20
 * partitions, and brokers 1 and 2 have the `others`. */
static uint64_t count_visits(action_fn action, int others)
{
    struct ctl_world w;

    ctl_world_start(&w);
    for (int32_t id = 1; id <= 4; id++)
        ctl_world_broker(&w, id, NULL);
    create_topics(&w, "other", others / 10, (struct ids){(int32_t[]){1, 2}, 2});
    create_topics(&w, "own", 2, (struct ids){(int32_t[]){3, 4}, 2});
    tally_share();
    action(&w);
    const uint64_t visits = tally_of_mark("metadata_is_visited");

    ctl_world_stop(&w);
    return visits;
}

static const action_fn ACTIONS[] = {create_topic,      fence_broker,       stop_broker,      add_broker,
                                    unregister_broker, list_reassignments, run_own_decisions};

/* The controller visits as many partitions for one broker or one topic, whether other brokers have 1,000 partitions or
 * 10,000. */
TEST_EACH(partition_sets, decisions_ignore_the_partitions_of_other_brokers, ACTIONS)
{
    CHECK_EQ(count_visits(*row, 10000), count_visits(*row, 1000));
}

/* The tests above would notice a walk, because fencing a broker is counted as visiting each of its partitions. */
TEST(partition_sets, visits_are_counted)
{
    CHECK(count_visits(fence_broker, 1000) >= 20);
}
