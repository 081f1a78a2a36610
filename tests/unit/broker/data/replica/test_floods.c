/* What a node does with a topic that floods its disk. The scenario `floods` has the followers, and the faults. */
#include "broker/data/storage/flood_watch.h"
#include "log/dir/reserve.h"
#include "tests/unit/broker/support/node_world.h"

enum { DISK_BYTES = 40 << 20, FREE_BYTES = 10 << 20, LAST_SPACE = DISK_BYTES / 20, BATCH_BYTES = 100000 };

static int16_t produce(struct node_world *w, const char *topic, int32_t sequence)
{
    const struct node_batch b = {.producer_id = 7, .sequence = sequence, .n = 1, .fill = BATCH_BYTES};

    return node_produce(w, topic, 0, &b)->error_code;
}

static int64_t room(const struct node_world *w)
{
    return FREE_BYTES - LOG_KEEP_FREE_BYTES - sim_disk_used(w->sim, 1);
}

/* Starts a node, and floods its disk. Sets *next to the sequence number of the first refused batch. */
static struct node_world *flooded_node(int32_t *next)
{
    struct node_world *w = node_world_new(1, 1, NULL, 0);

    sim_disk_share(w->sim, 1, DISK_BYTES, DISK_BYTES - FREE_BYTES);
    CHECK_EQ(node_topic(w, "careless", 1, NULL, 0), 0);
    CHECK_EQ(node_topic(w, "orders", 1, NULL, 0), 0);
    for (*next = 0; produce(w, "careless", *next) == 0;)
        ++*next;
    return w;
}

/* A flooder gets at most one batch of the last space, and then a retriable error with the reason. Other topics go on. */
TEST(floods, a_flooder_is_refused_with_the_reason)
{
    int32_t next;
    struct node_world *w = flooded_node(&next);
    const struct node_batch b = {.producer_id = -1, .n = 1};
    const struct ProduceResponse_PartitionProduceResponse *out = node_produce(w, "careless", 0, &b);

    CHECK_EQ(out->error_code, err_wire(E_KAFKA_STORAGE_ERROR));
    CHECK(memmem(out->error_message.p, out->error_message.len, "broker 1 is almost full", 23));
    CHECK(room(w) < LAST_SPACE + BATCH_BYTES / 2 && room(w) > LAST_SPACE - 3 * BATCH_BYTES / 2);
    CHECK_EQ(produce(w, "orders", 0), 0);
    node_world_drop(w);
}

/* While a topic is refused, a stored batch is still acknowledged, and a batch behind a refused one gets no fatal error. */
TEST(floods, an_idempotent_producer_keeps_its_order)
{
    int32_t next;
    struct node_world *w = flooded_node(&next);

    node_run(w, 60000);
    CHECK_EQ(produce(w, "careless", next - 1), 0);
    CHECK_EQ(produce(w, "careless", next), err_wire(E_KAFKA_STORAGE_ERROR));
    sim_disk_share(w->sim, 1, DISK_BYTES, 0);
    node_run(w, 3000);
    CHECK_EQ(produce(w, "careless", next + 1), err_wire(E_NOT_ENOUGH_REPLICAS));
    CHECK_EQ(produce(w, "careless", next), 0);
    CHECK_EQ(sim_file_size(w->sim, 1, "/data/0/" DISK_GROWTH_FILE), -1);
    node_world_drop(w);
}

/* Without log.flood.protection.enable, a topic that was refused takes the rest of the disk. */
TEST(floods, the_setting_turns_the_protection_off)
{
    int32_t next;
    struct node_world *w = flooded_node(&next);

    CHECK_EQ(node_alter(w, 0, CONFIG_BROKER, "", "log.flood.protection.enable", "false"), 0);
    node_run(w, 3000);
    while (produce(w, "careless", next) == 0)
        next++;
    CHECK(room(w) < 2 * BATCH_BYTES);
    node_world_drop(w);
}

/* A topic that is deleted and created again isn't refused for what its predecessor has written. */
TEST(floods, a_deleted_topic_is_forgotten)
{
    int32_t next;
    struct node_world *w = flooded_node(&next);

    CHECK_EQ(node_delete_topic(w, "careless"), 0);
    CHECK_EQ(node_topic(w, "careless", 1, NULL, 0), 0);
    node_run(w, 65000);
    CHECK_EQ(produce(w, "careless", 0), 0);
    node_world_drop(w);
}

/* The indexes that a retention pass removes are soon written again, so a flooder doesn't get their space. */
TEST(floods, a_topic_with_small_segments_keeps_its_space)
{
    const char *const sets[] = {"log.retention.check.interval.ms=10000", "log.segment.delete.delay.ms=0"};
    const struct node_setting settings[] = {{"segment.ms", "1"}, {"retention.bytes", "1"}};
    struct node_world *w = node_world_new(1, 1, sets, 2);
    int32_t next = 0;

    sim_disk_share(w->sim, 1, DISK_BYTES, DISK_BYTES - FREE_BYTES);
    CHECK_EQ(node_topic(w, "careless", 1, NULL, 0), 0);
    CHECK_EQ(node_topic(w, "steady", 1, settings, 2), 0);
    for (int32_t i = 0; i < 700; i++) {
        const struct node_batch b = {.producer_id = 8, .sequence = i, .n = 1, .fill = 8000};

        CHECK_EQ(node_produce(w, "steady", 0, &b)->error_code, 0);
        if (i >= 300 && produce(w, "careless", next) == 0)
            next++;
        CHECK(room(w) > LAST_SPACE * 3 / 4);
        node_run(w, 100);
    }
    CHECK(produce(w, "careless", next) != 0);
    node_world_drop(w);
}
