/* Settings that a cluster brings along from Kafka 3. */
#include "log/log.h"
#include "tests/unit/broker/config/config_world.h"

/* A broker's file may have settings that Kafka 4 has removed, and may advertise a controller listener that it doesn't have. */
TEST(kafka_3_settings, an_old_file_is_accepted)
{
    struct small_world w;

    small_world_init(&w);
    CHECK(small_load_bare(
        &w,
        "node.id=1\ncontroller.listener.names=CONTROLLER\n"
        "process.roles=broker\ncontroller.quorum.voters=9@c:9093\nlisteners=PLAINTEXT://:9092\n"
        "advertised.listeners=PLAINTEXT://b:9092,CONTROLLER://b:9093\ninter.broker.protocol.version=3.9\n",
        NULL, 0));
    CHECK(text_contains(&w.warned, "inter.broker.protocol.version has no effect"));
    heap_drop(w.heap);
}

/* A topic keeps a segment size that only Kafka 3 allows. */
TEST(kafka_3_settings, a_topic_keeps_its_small_segments)
{
    const struct config_entry own = {.name = SLICE("segment.bytes"), .value = SLICE("5000")};
    struct small_world w;
    struct log_config log;

    config_fill_log_config(small_config(&w, ""), &own, 1, &log);
    CHECK_EQ(log.segment_bytes, 5000);
    heap_drop(w.heap);
}
