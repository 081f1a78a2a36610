/* Settings that a cluster brings along from Kafka 3. */
#include "config/rows.h"
#include "config/topic_config.h"
#include "log/log.h"
#include "tests/unit/config/config_world.h"
#include <stdio.h>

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

    config_fill_log_config(settings_of_entries(small_config(&w, ""), &own, 1), &log);
    CHECK_EQ(log.segment_bytes, 5000);
    heap_drop(w.heap);
}

static const struct {
    const char *file;
    enum config_id id;
    const char *value;
} spellings[] = {
    {"log.segment.bytes=5000", T_segment_bytes, "5000"},
    {"log.dirs=/a, ,/b,", C_log_dirs, "/a,/b"},
    {"ssl.enabled.protocols=TLSv1.3,", C_ssl_enabled_protocols, "TLSv1.3"},
    {"advertised.listeners=PLAINTEXT://fd00::1:9092,", C_advertised_listeners, "PLAINTEXT://[fd00::1]:9092"},
    {"controller.quorum.voters=1@CONTROLLER://a:1,1@a:1", C_controller_quorum_voters, "1@a:1"},
    {"controller.quorum.bootstrap.servers=SSL://a:1,::1:2", C_controller_quorum_bootstrap_servers,
     "a:1,[::1]:2"},
    {"max.connections.per.ip.overrides=a : 1,", C_max_connections_per_ip_overrides, "a : 1,"},
    {"delegation.token.master.key=k", C_delegation_token_secret_key, "k"},
    {.file = "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,"},
    {.file = "listener.name.plaintext.ssl.client.auth=REQUIRED"},
    {.file =
         "process.roles=controller\nlisteners=CONTROLLER://:9093\nadvertised.listeners=PLAINTEXT://a:9092"},
};

/* These lines are valid in Kafka 3.9, and mean the same in weir. */
TEST_EACH(kafka_3_settings, kafkas_spellings_are_accepted, spellings)
{
    struct small_world w;
    const struct config *c;
    char file[512];

    snprintf(file, sizeof(file),
             "node.id=1\nprocess.roles=broker,controller\ncontroller.quorum.voters=1@a:9093\n"
             "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER\n%s",
             row->file);
    small_world_init(&w);
    c = small_load_bare(&w, file, NULL, 0);
    CHECK(c && w.warned.len == 0);
    if (row->value)
        CHECK_STR(c->shown[row->id], row->value);
    heap_drop(w.heap);
}

static enum err check_change(const struct config *c, enum config_resource type, const char *name,
                             const char *value)
{
    char why[256];

    return config_check(c, type, SLICE("1"), SLICE(name), SLICE(value), why, sizeof(why));
}

/* A client can set only what Kafka 4 accepts. */
TEST(kafka_3_settings, a_change_must_be_valid_in_kafka_4)
{
    struct small_world w;
    const struct config *c = small_config(&w, "");

    CHECK_EQ(check_change(c, CONFIG_TOPIC, "segment.bytes", "5000"), E_INVALID_CONFIG);
    CHECK_EQ(check_change(c, CONFIG_BROKER, "log.segment.bytes", "5000"), E_INVALID_REQUEST);
    CHECK_EQ(check_change(c, CONFIG_TOPIC, "cleanup.policy", "delete,"), E_INVALID_CONFIG);
    CHECK_OK(check_change(c, CONFIG_TOPIC, "leader.replication.throttled.replicas", "0:1,"));
    heap_drop(w.heap);
}
