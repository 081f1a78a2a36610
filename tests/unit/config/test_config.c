#include "config/rows.h"
#include "config/topic_config.h"
#include "log/log.h"
#include "metadata/controller.h"
#include "tests/unit/config/config_world.h"
#include <limits.h>
#include <time.h>

static struct config_entry entry(const char *name, const char *value)
{
    return (struct config_entry){.name = SLICE(name), .value = value ? SLICE(value) : SLICE_NULL};
}

/* A setting takes its value from the first of these that has one: this broker's dynamic value, the cluster-wide dynamic value, the
 * configuration file, the default. */
TEST(config, dynamic_values_override_the_file_and_the_default)
{
    struct small_world w;
    struct config *c = small_config(&w, "num.io.threads=5\n"), *d;
    struct config_entry cluster[] = {entry("num.io.threads", "6"), entry("log.retention.ms", "77"),
                                     entry("num.partitions", "9")};
    struct config_entry broker[] = {entry("num.io.threads", "7"), entry("num.network.threads", "rubbish")};

    CHECK_EQ(config_int(c, C_num_io_threads), 5);
    CHECK_EQ(config_int(c, C_num_network_threads), 3);
    d = config_with_dynamic(c, cluster, 3, broker, 0);
    CHECK_EQ(config_int(d, C_num_io_threads), 6);
    CHECK_EQ(config_int(d, C_num_partitions), 1); /* read-only: a stored record can't change it */
    d = config_with_dynamic(d, cluster, 3, broker, 2);
    CHECK_EQ(config_int(d, C_num_io_threads), 7);
    CHECK_EQ(config_int(d, C_num_network_threads), 3);
    d = config_with_dynamic(d, NULL, 0, NULL, 0);
    CHECK_EQ(config_int(d, C_num_io_threads), 5);
    CHECK_EQ(config_int(c, C_num_io_threads), 5);
    heap_drop(w.heap);
}

/* A topic's own setting overrides the broker's equivalent settings. Among those, the one with the finer unit wins (ms over hours). */
TEST(config, topics_fall_back_to_synonyms)
{
    struct small_world w;
    struct config *c =
        small_config(&w, "log.retention.minutes=2\nlog.roll.hours=3\nmessage.max.bytes=5000\n"
                         "log.cleanup.policy=compact\ncompression.type=zstd\nlog.durable=true\n"
                         "log.flush.scheduler.interval.ms=9\n");
    struct config_entry own[] = {entry("max.message.bytes", "6000"),
                                 entry("cleanup.policy", "delete,compact"), entry("compression.type", "gzip"),
                                 entry("log.durable", "false"), entry("internal.segment.bytes", "1000")};
    struct log_config log;

    config_fill_log_config(settings_of_entries(c, NULL, 0), &log);
    CHECK_EQ(log.retention_ms, 120000);
    CHECK_EQ(log.segment_ms, 3 * 3600000);
    CHECK_EQ(log.max_message_bytes, 5000);
    CHECK_EQ(log.flush_ms, 9);
    CHECK(log.cleanup_compact && !log.cleanup_delete && log.durable);
    CHECK(log.recompress && log.codec == CODEC_ZSTD && log.codec_level == 3);
    config_fill_log_config(settings_of_entries(c, own, 5), &log);
    CHECK_EQ(log.max_message_bytes, 6000);
    CHECK_EQ(log.segment_bytes, 1000);
    CHECK(log.cleanup_compact && log.cleanup_delete && !log.durable);
    CHECK(log.codec == CODEC_GZIP && log.codec_level == INT_MIN);
    c = small_load(&w, "");
    config_fill_log_config(settings_of_entries(c, NULL, 0), &log);
    CHECK_EQ(log.retention_ms, 604800000);
    CHECK_EQ(log.flush_ms, INT64_MAX);
    CHECK(!log.recompress && log.cleanup_delete && !log.durable && !log.append_time);
    heap_drop(w.heap);
}

/* Every setting is found by its resource type and name, and unknown names aren't found. */
TEST(config, settings_are_found_by_name)
{
    for (int id = 0; id < CONFIG_COUNT; id++) {
        const struct config_row *row = config_row((enum config_id)id);
        char longer[200];

        CHECK_EQ(config_find(row->resource, SLICE(row->name)), id);
        CHECK(id == 0 || config_row((enum config_id)(id - 1))->resource != row->resource ||
              strcmp(config_row((enum config_id)(id - 1))->name, row->name) < 0);
        (void)snprintf(longer, sizeof(longer), "%s.", row->name);
        CHECK_EQ(config_find(row->resource, SLICE(longer)), CONFIG_COUNT);
        CHECK_EQ(config_find(CONFIG_BROKER_LOGGER, SLICE(row->name)), CONFIG_COUNT);
    }
    CHECK_EQ(config_find(CONFIG_BROKER, SLICE("")), CONFIG_COUNT);
    CHECK_EQ(config_find(CONFIG_CLIENT_METRICS, SLICE("zzz")), CONFIG_COUNT);
}

/* A misspelt name doesn't lead an operator to a setting that only weir writes. */
TEST(config, internal_settings_are_not_suggested)
{
    CHECK_STR(config_nearest_name(CONFIG_BROKER, SLICE("balancer.moves.")), "balancer.mode");
    CHECK(!config_nearest_name(CONFIG_TOPIC, SLICE("restore.points")));
}

static clock_t load_unknown_settings(int n)
{
    struct small_world w;
    const struct config *c = small_config(&w, "");
    struct config_entry *v = heap_array(c->heap, struct config_entry, n);
    struct config_described *d;
    struct config *with;
    struct arena a;
    clock_t from;
    int n_described, seen = 0;

    arena_init(&a, c->heap, SIZE_MAX);
    for (int i = 0; i < n; i++)
        v[i] = entry(arena_printf(&a, "my.%d", i % (n - 1)), i == n - 1 ? "new" : "old");
    from = clock();
    with = config_with_dynamic(c, NULL, 0, v, n);
    from = clock() - from;
    d = config_describe(with, CONFIG_BROKER, false, NULL, 0, &a, &n_described);
    for (int i = 0; i < n_described; i++)
        if (strncmp(d[i].name, "my.", 3) == 0)
            seen++;
    CHECK_EQ(seen, n - 1); /* the duplicate appears once, with its last value */
    CHECK_EQ(with->unknown.n, n - 1);
    CHECK_STR(with->unknown.v[0].value, "new");
    CHECK_STR(with->unknown.v[n - 2].value, "old");
    config_drop(with);
    heap_free(c->heap, v);
    arena_drop(&a);
    heap_drop(w.heap);
    return from;
}

/* The time to load unknown settings grows only linearly with their number. */
TEST(config, many_unknown_settings_load_in_linear_time)
{
    test_check_linear(load_unknown_settings, 100000, 100);
}

static int16_t check(const struct config *c, enum config_resource type, const char *resource,
                     const char *name, const char *value)
{
    char why[512];

    return err_wire(config_check(c, type, SLICE(resource), SLICE(name), value ? SLICE(value) : SLICE_NULL,
                                 why, sizeof(why)));
}

static const struct {
    enum config_resource type;
    const char *resource, *name, *value;
    int16_t code;
} alterations[] = {
    {CONFIG_TOPIC, "t", "retention.ms", "-1", 0},
    {CONFIG_TOPIC, "t", "retention.ms", " +5 ", 0},
    {CONFIG_TOPIC, "t", "retention.ms", "-2", 40},
    {CONFIG_TOPIC, "t", "retention.ms", "", 40},
    {CONFIG_TOPIC, "t", "retention.ms", "9223372036854775808", 40},
    {CONFIG_TOPIC, "t", "nope", "1", 40},
    {CONFIG_TOPIC, "t", "segment.bytes", "1.5", 40},
    {CONFIG_TOPIC, "t", "cleanup.policy", "", 0},
    {CONFIG_TOPIC, "t", "cleanup.policy", "delete, compact", 0},
    {CONFIG_TOPIC, "t", "cleanup.policy", "delete,", 40},
    {CONFIG_TOPIC, "t", "cleanup.policy", "Delete", 40},
    {CONFIG_TOPIC, "t", "preallocate", "TRUE", 0},
    {CONFIG_TOPIC, "t", "preallocate", "yes", 40},
    {CONFIG_TOPIC, "t", "compression.type", "GZIP", 40},
    {CONFIG_TOPIC, "t", "min.cleanable.dirty.ratio", "0.5d", 0},
    {CONFIG_TOPIC, "t", "min.cleanable.dirty.ratio", "NaN", 40},
    {CONFIG_TOPIC, "t", "min.cleanable.dirty.ratio", "f", 40},
    {CONFIG_TOPIC, "t", "min.cleanable.dirty.ratio", "0x1", 40},
    {CONFIG_TOPIC, "t", "leader.replication.throttled.replicas", "+1:2", 40},
    {CONFIG_TOPIC, "t", "leader.replication.throttled.replicas", "*", 0},
    {CONFIG_TOPIC, "t", "leader.replication.throttled.replicas", "1:2,3:4", 0},
    {CONFIG_TOPIC, "t", "leader.replication.throttled.replicas", "*,1:2", 40},
    {CONFIG_TOPIC, "t", "leader.replication.throttled.replicas", "1-2", 40},
    {CONFIG_TOPIC, "t", "remote.storage.enable", "yes", 40},
    {CONFIG_TOPIC, "t", "log.durable", "true", 0},
    {CONFIG_BROKER, "1", "num.io.threads", "10", 0},
    {CONFIG_BROKER, "1", "num.io.threads", "17", 42},
    {CONFIG_BROKER, "1", "num.io.threads", "3", 42},
    {CONFIG_BROKER, "", "log.retention.ms", "5", 0},
    {CONFIG_BROKER, "x", "log.retention.ms", "5", 42},
    {CONFIG_BROKER, "", "log.retention.hours", "5", 42},
    {CONFIG_BROKER, "", "principal.builder.class", "x", 42},
    {CONFIG_BROKER, "1", "ssl.keystore.location", "x", 42},
    {CONFIG_BROKER, "1", "ssl.client.auth", "none", 0},
    {CONFIG_BROKER, "", "listener.name.plaintext.ssl.keystore.location", "x", 42},
    {CONFIG_BROKER, "1", "listener.name.controller.max.connections", "5", 0},
    {CONFIG_BROKER, "1", "ssl.engine.factory.class", "x", 42},
    {CONFIG_BROKER, "1", "listener.name.plaintext.ssl.keystore.location", "x", 0},
    {CONFIG_BROKER, "1", "listener.name.plaintext.ssl.nope", "x", 42},
    {CONFIG_BROKER, "1", "nobody.knows.it", "x", 0},
    {CONFIG_CLIENT_METRICS, "s", "interval.ms", "100", 0},
    {CONFIG_CLIENT_METRICS, "s", "interval.ms", "99", 42},
    {CONFIG_CLIENT_METRICS, "s", "nope", "1", 42},
    {CONFIG_BROKER, "1", "listener.name.plaintext.max.connections", "5", 0},
    {CONFIG_BROKER, "", "listener.name.plaintext.max.connection.creation.rate", "5", 0},
    {CONFIG_BROKER, "1", "listener.name.plaintext.max.connections", "-1", 42},
    {CONFIG_BROKER, "1", "listener.name.other.max.connections", "5", 42},
    {CONFIG_BROKER, "1", "listener.name.plaintext.num.network.threads", "5", 0},
    {CONFIG_BROKER, "", "leader.replication.throttled.rate", "5", 0},
    {CONFIG_CLIENT_METRICS, "s", "match", "client_id=a.*,client_software_name=librdkafka", 0},
    {CONFIG_CLIENT_METRICS, "s", "match", "client_id=(", 40},
    {CONFIG_CLIENT_METRICS, "s", "match", "name=a", 40},
    {CONFIG_CLIENT_METRICS, "", "interval.ms", "100", 42},
    {CONFIG_GROUP, "g", "share.auto.offset.reset", "by_duration:P1DT2H3.5S", 0},
    {CONFIG_GROUP, "g", "share.auto.offset.reset", "by_duration:1h", 40},
    {CONFIG_GROUP, "g", "consumer.nope", "1", 40},
    {CONFIG_GROUP, "", "consumer.session.timeout.ms", "45000", 42},
    {CONFIG_BROKER_LOGGER, "1", "server", "INFO", 42},
};

/* Changes of settings are validated by Kafka's rules, and refused with Kafka's error codes. */
TEST(config, alterations_are_checked_as_kafka_does)
{
    struct small_world w;
    struct config *c = small_config(&w, "");

    for (size_t i = 0; i < sizeof(alterations) / sizeof(alterations[0]); i++) {
        int16_t got =
            check(c, alterations[i].type, alterations[i].resource, alterations[i].name, alterations[i].value);
        if (got != alterations[i].code)
            test_fail(__FILE__, __LINE__, "%s=%s: %d, not %d", alterations[i].name, alterations[i].value, got,
                      alterations[i].code);
    }
    heap_drop(w.heap);
}

static int16_t check_all(const struct config *c, enum config_resource type, const char *resource,
                         const char *name, const char *value)
{
    struct slice n = SLICE(name), v = SLICE(value);
    char why[512];

    return err_wire(config_check_all(c, type, SLICE(resource), &n, &v, 1, why, sizeof(why)));
}

#define BUCKET "bucket.url=file:///bucket\n"
static const struct {
    const char *file, *topic, *name, *value, *refusal;
} TIERED[] = {
    {BUCKET, "t", "cleanup.policy", "", NULL},
    {BUCKET, "t", "remote.log.copy.disable", "true", NULL},
    {"", "t", "retention.ms", "1", "Set bucket.url"},
    {BUCKET, "__consumer_offsets", "cleanup.policy", "delete", "internal topic"},
    {BUCKET, "t", "cleanup.policy", "delete,compact", "only supports topics with cleanup.policy=delete"},
    {BUCKET "log.cleanup.policy=compact\n", "t", "retention.ms", "1", "only supports topics"},
    {BUCKET, "t", "local.retention.ms", "-1", "must not be -1 as retention.ms value is set as 604800000"},
    {BUCKET "log.retention.bytes=5\n", "t", "local.retention.bytes", "6", "more than retention.bytes"},
    {BUCKET "log.local.retention.ms=5\n", "t", "remote.copy.lag.ms", "6", "(effective value: 5)"},
    {BUCKET "log.local.retention.ms=5\n", "t", "remote.log.copy.disable", "true", "identical value"},
};

/* The settings of a tiered topic must fit each other, and the broker's. */
TEST_EACH(config, tiered_topics_have_kafkas_rules, TIERED)
{
    const struct slice names[] = {SLICE("remote.storage.enable"), SLICE(row->name)};
    const struct slice values[] = {SLICE("true"), SLICE(row->value)};
    struct small_world w;
    char why[512] = "";

    CHECK_EQ(config_check_all(small_config(&w, row->file), CONFIG_TOPIC, SLICE(row->topic), names, values, 2,
                              why, sizeof(why)),
             row->refusal ? E_INVALID_CONFIG : E_OK);
    CHECK(!row->refusal || strstr(why, row->refusal));
    heap_drop(w.heap);
}

/* Rules that involve several settings are checked against all settings of the resource together. */
TEST(config, alterations_are_checked_together)
{
    struct small_world w;
    struct config *c = small_config(&w, "log.cleaner.min.compaction.lag.ms=10\n");

    CHECK_EQ(check_all(c, CONFIG_TOPIC, "t", "max.compaction.lag.ms", "5"), 40);
    CHECK_EQ(check_all(c, CONFIG_TOPIC, "t", "max.compaction.lag.ms", "10"), 0);
    CHECK_EQ(check_all(c, CONFIG_GROUP, "g", "consumer.session.timeout.ms", "1"), 40);
    CHECK_EQ(check_all(c, CONFIG_GROUP, "g", "consumer.session.timeout.ms", "50000"), 0);
    CHECK_EQ(check_all(c, CONFIG_GROUP, "g", "consumer.heartbeat.interval.ms", "60000"), 40);
    CHECK_EQ(check_all(c, CONFIG_BROKER, "", "log.cleaner.dedupe.buffer.size", "1000"), 42);
    CHECK_EQ(check_all(c, CONFIG_BROKER, "1", "log.retention.ms", "0"), 42);
    CHECK_EQ(check_all(c, CONFIG_BROKER, "1", "log.retention.ms", "-1"), 0);
    heap_drop(w.heap);
}

static const struct config_described *of(const struct config_described *v, int n, const char *name)
{
    for (int i = 0; i < n; i++)
        if (strcmp(v[i].name, name) == 0)
            return &v[i];
    return NULL;
}

/* DescribeConfigs shows the value in force first, then the synonyms that it overrides, in Kafka's order. */
TEST(config, descriptions_name_sources_and_synonyms)
{
    struct small_world w;
    struct config *c = small_config(&w, "log.retention.hours=1\nlog.retention.minutes=5\nmy.own=secret\n");
    struct config_entry cluster = entry("log.retention.ms", "70"), own = entry("retention.ms", "60");
    const struct config_described *v, *d;
    struct arena a;
    int n;

    arena_init(&a, w.heap, SIZE_MAX);
    c = config_with_dynamic(c, &cluster, 1, NULL, 0);
    v = config_describe(c, CONFIG_TOPIC, false, &own, 1, &a, &n);
    CHECK_EQ(n, count_listed_topic_settings());
    d = of(v, n, "retention.ms");
    CHECK_STR(d->value, "60");
    CHECK_EQ(d->source, CONFIG_FROM_TOPIC);
    CHECK(!d->read_only && d->type == CONFIG_LONG && d->doc && *d->doc);
    CHECK_EQ(d->n_synonyms, 5);
    CHECK_STR(d->synonyms[0].name, "retention.ms");
    CHECK_STR(d->synonyms[1].name, "log.retention.ms");
    CHECK_EQ(d->synonyms[1].source, CONFIG_FROM_DYNAMIC_DEFAULT);
    CHECK_STR(d->synonyms[2].name, "log.retention.minutes");
    CHECK_EQ(d->synonyms[2].source, CONFIG_FROM_FILE);
    CHECK_STR(d->synonyms[3].name, "log.retention.hours");
    CHECK_EQ(d->synonyms[4].source, CONFIG_FROM_DEFAULT);
    CHECK_STR(d->synonyms[4].value, "168");
    d = of(v, n, "min.cleanable.dirty.ratio");
    CHECK_STR(d->value, "0.5");
    CHECK_EQ(d->source, CONFIG_FROM_DEFAULT);
    v = config_describe(c, CONFIG_BROKER, false, NULL, 0, &a, &n);
    d = of(v, n, "log.retention.ms");
    CHECK_STR(d->value, "70");
    CHECK_EQ(d->source, CONFIG_FROM_DYNAMIC_DEFAULT);
    d = of(v, n, "my.own");
    CHECK(d->sensitive && d->read_only && !d->value && d->type == 0);
    CHECK(of(v, n, "node.id")->read_only);
    CHECK(!of(v, n, "ssl.key.password")->value && of(v, n, "ssl.key.password")->sensitive);
    CHECK_STR(of(v, n, "log.cleaner.io.max.bytes.per.second")->value, "1.7976931348623157E308");
    v = config_describe(c, CONFIG_BROKER, true, NULL, 0, &a, &n);
    CHECK_EQ(n, 1);
    CHECK_STR(v[0].name, "log.retention.ms");
    CHECK_EQ(v[0].n_synonyms, 1);
    v = config_describe(c, CONFIG_GROUP, false, NULL, 0, &a, &n);
    d = of(v, n, "consumer.session.timeout.ms");
    CHECK_STR(d->synonyms[0].name, "group.consumer.session.timeout.ms");
    CHECK_EQ(d->source, CONFIG_FROM_DEFAULT);
    arena_drop(&a);
    heap_drop(w.heap);
}

/* As in Kafka, if log.roll.hours is set but log.roll.ms isn't, DescribeConfigs lists no synonyms for log.roll.ms or segment.ms. */
TEST(config, synonyms_in_hours_are_not_listed_for_an_unset_ms_setting)
{
    struct small_world w;
    struct config *c = small_config(&w, "log.roll.hours=1\n");
    struct config_entry own = entry("retention.ms", "60");
    const struct config_described *v;
    struct arena a;
    int n;

    arena_init(&a, w.heap, SIZE_MAX);
    v = config_describe(c, CONFIG_TOPIC, false, &own, 1, &a, &n);
    CHECK_EQ(of(v, n, "retention.ms")->n_synonyms, 1);
    CHECK_EQ(of(v, n, "segment.ms")->n_synonyms, 0);
    CHECK_EQ(of(v, n, "segment.ms")->source, CONFIG_FROM_DEFAULT);
    CHECK_STR(of(v, n, "segment.ms")->value, "3600000");
    CHECK_EQ(of(v, n, "segment.bytes")->n_synonyms, 1);
    v = config_describe(c, CONFIG_BROKER, false, NULL, 0, &a, &n);
    CHECK_EQ(of(v, n, "log.roll.ms")->n_synonyms, 0);
    CHECK_EQ(of(v, n, "log.roll.hours")->n_synonyms, 2);
    arena_drop(&a);
    heap_drop(w.heap);
}

/* config_rules() gives the controller what it needs to validate and describe settings, such as their defaults and which of them are
 * comma-separated lists. */
TEST(config, the_controller_gets_defaults_and_validation_of_settings)
{
    struct small_world w;
    struct config *c = small_config(&w, "num.partitions=3\nlog.retention.hours=1\n");
    struct ctl_rules rules;
    struct ctl_topic_config t = {0};
    struct slice before = SLICE("");
    char why[512];
    int n = 0;

    config_rules(c, &rules);
    CHECK_EQ(rules.default_partitions, 3);
    CHECK(rules.is_list(rules.arg, CONFIG_TOPIC, SLICE("cleanup.policy")));
    CHECK(!rules.is_list(rules.arg, CONFIG_TOPIC, SLICE("retention.ms")));
    CHECK(slice_eq(rules.fallback(rules.arg, CONFIG_TOPIC, SLICE("cleanup.policy")), SLICE("delete")));
    CHECK(!rules.fallback(rules.arg, CONFIG_TOPIC, SLICE("nope")).p);
    CHECK_EQ(rules.check(rules.arg, CONFIG_BROKER, SLICE("1"), SLICE("num.io.threads"), SLICE("99"), why,
                         sizeof(why)),
             E_OK); /* only the broker itself checks this value */
    CHECK_EQ(rules.check(rules.arg, CONFIG_BROKER, SLICE("x"), SLICE("num.io.threads"), SLICE("8"), why,
                         sizeof(why)),
             E_INVALID_REQUEST);
    for (; rules.topic_config(rules.arg, n, &t); n++) {
        CHECK(slice_cmp(before, t.name) != 0);
        before = t.name;
        if (slice_eq(t.name, SLICE("retention.ms"))) {
            CHECK(slice_eq(t.value, SLICE("3600000")));
            CHECK_EQ(t.source, CONFIG_FROM_FILE);
            CHECK_STR(t.broker_name, "log.retention.ms");
        }
    }
    CHECK_EQ(n, count_listed_topic_settings());
    heap_drop(w.heap);
}

static const struct {
    const char *name;
    enum err err;
} changes_to_x[] = {
    {"metric.reporters", E_OK},
    {"listener.name.plaintext.plain.sasl.jaas.config", E_OK},
    {"ssl.engine.factory.class", E_INVALID_REQUEST},
    {"listener.name.plaintext.ssl.engine.factory.class", E_INVALID_REQUEST},
};

/* As at the start, a valid change is refused only if ignoring it could lose data or weaken security. */
TEST_EACH(config, a_change_is_refused_only_if_ignoring_it_is_dangerous, changes_to_x)
{
    struct small_world w;
    const struct config *c = small_config(&w, "");
    char why[512];

    CHECK_EQ(config_check(c, CONFIG_BROKER, SLICE("1"), SLICE(row->name), SLICE("x"), why, sizeof(why)),
             row->err);
    heap_drop(w.heap);
}

/* A listener's setting is described once, with the value in force and with its synonyms. Only a password is hidden. */
TEST(config, describes_the_settings_of_a_listener)
{
    const struct config_entry own[] = {entry("listener.name.plaintext.max.connections", "500"),
                                       entry("listener.name.plaintext.plain.sasl.jaas.config", "secret")};
    struct small_world w;
    struct config *c =
        config_with_dynamic(small_config(&w, "listener.name.plaintext.max.connections=7\n"), NULL, 0, own, 2);
    int n;
    const struct config_described *v = config_describe(c, CONFIG_BROKER, false, NULL, 0, &c->arena, &n);
    const struct config_described *limit = &v[n - 2], *login = &v[n - 1];

    CHECK(strcmp(v[n - 3].name, limit->name) != 0);
    CHECK_STR(limit->value, "500");
    CHECK(limit->source == CONFIG_FROM_DYNAMIC_BROKER && limit->type == CONFIG_INT && limit->n_synonyms == 3);
    CHECK_STR(limit->synonyms[1].value, "7");
    CHECK(login->sensitive && !login->value && !login->synonyms[0].value);
    heap_drop(w.heap);
}

/* A directory has one absolute path, however the settings spell it. */
TEST(config, directories_have_one_spelling)
{
    struct small_world w;
    struct config *c;

    (void)small_config(&w, "");
    w.calls.working_dir = "/base";
    c = small_load(&w, "log.dirs=./a,/b//c/\nmetadata.log.dir=a/\ncordoned.log.dirs=/b/c\n");
    c = config_with_dynamic(c, NULL, 0, NULL, 0);
    CHECK_STR(config_log_dirs(c).v[0], "/base/a");
    CHECK_STR(config_log_dirs(c).v[1], "/b/c");
    CHECK_STR(config_metadata_dir(c), "/base/a");
    CHECK(!config_is_cordoned(c, 0) && config_is_cordoned(c, 1));
    CHECK_EQ(config_find_log_dir(c, SLICE("/b")), -1);
    heap_drop(w.heap);
}

static bool is_throttled(const char *list, int32_t partition, int32_t broker)
{
    const struct config_entry own = {SLICE("leader.replication.throttled.replicas"), SLICE(list)};

    return setting_names_replica(settings_of_entries(NULL, &own, 1), T_leader_replication_throttled_replicas,
                                 partition, broker);
}

/* A list of throttled replicas names a replica by its numbers, as in Kafka, so leading zeros make no difference. */
TEST(config, throttled_replicas_are_compared_as_numbers)
{
    CHECK(is_throttled("01:2", 1, 2));
    CHECK(is_throttled("1:3, 1:002 ,4:2", 1, 2));
    CHECK(is_throttled("00:0", 0, 0));
    CHECK(is_throttled(" * ", 1, 2));
    CHECK(!is_throttled("11:2,101:2,1:20,1:12,1:1,2:1,", 1, 2));
    CHECK(!is_throttled("10:0,0:1", 0, 0));
    CHECK(!is_throttled("", 0, 0));
}
