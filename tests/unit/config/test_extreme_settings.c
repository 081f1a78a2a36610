/* Settings that clients can change, with the most extreme values that are accepted. They are in the metadata, so a value that crashes a
 * broker would crash every broker, and again after each restart. */
#include "config/config.h"
#include "tests/unit/broker/support/node_world.h"

static const struct extreme {
    const char *values[3]; /* each setting gets the first value that it accepts */
} EXTREMES[] = {
    {{"9223372036854775807", "2147483647", "1"}},
    {{"9223372036854775806", "2147483646", "1"}},
    {{"-9223372036854775808", "-2147483648", "0"}},
    {{"0", "1", "4"}},
    {{"Infinity", "-1", "1048576"}},
    {{"-Infinity", "4000000000000000000", "4"}},
};

static bool set(struct node_world *w, const struct config_row *row, const char *value)
{
    return node_alter(w, 0, row->resource, row->resource == CONFIG_TOPIC ? "own" : "", row->name, value) == 0;
}

static void produce(struct node_world *w, const char *topic)
{
    const struct node_batch batch = {.producer_id = -1, .epoch = -1, .sequence = -1, .n = 2, .key = "k"};

    for (int i = 0; i < 3; i++) {
        CHECK(node_produce(w, topic, 0, &batch)->error_code != err_wire(E_KAFKA_STORAGE_ERROR));
        node_run(w, 100);
    }
}

static void set_all(struct node_world *w, const struct extreme *extreme)
{
    for (int id = 0; id < CONFIG_COUNT; id++) {
        const struct config_row *row = config_row((enum config_id)id);
        bool number = row->type == CONFIG_INT || row->type == CONFIG_LONG || row->type == CONFIG_DOUBLE;
        bool dynamic = row->resource == CONFIG_TOPIC ||
                       (row->resource == CONFIG_BROKER && row->update != CONFIG_READ_ONLY);

        /* With these limits at 0, the broker would rightly refuse the test's records or connections. */
        if (!number || !dynamic || strstr(row->name, "max.connection") ||
            strstr(row->name, "message.max.bytes") || strstr(row->name, "max.message.bytes"))
            continue;
        for (int i = 0; i < 3 && !set(w, row, extreme->values[i]); i++)
            ;
    }
}

/* With extreme values in all numeric settings, a broker appends, rolls, compacts, deletes and restarts. */
TEST_EACH(extreme_settings, a_broker_survives_extreme_values, EXTREMES)
{
    const char *const sets[] = {"log.cleaner.backoff.ms=100", "log.retention.check.interval.ms=100",
                                "log.preallocate=true", "log.segment.bytes=1048576"};
    const struct node_setting rolling[] = {{"segment.ms", "1"}, {"cleanup.policy", "compact,delete"}};
    struct node_world *w = node_world_new(1, 1, sets, 4);

    CHECK_EQ(node_topic(w, "own", 1, rolling, 2), 0);
    CHECK_EQ(node_topic(w, "inherits", 1, rolling, 2), 0);
    produce(w, "own");
    set_all(w, row);
    produce(w, "inherits");
    produce(w, "own");
    node_world_stop(w);
    node_world_start(w);
    produce(w, "own");
    node_world_drop(w);
}

/* A topic setting whose number has hundreds of leading zeros is refused, because each partition of the topic would have to parse it. */
TEST(extreme_settings, a_padded_number_is_refused)
{
    static char padded[1000];
    struct node_world *w = node_world_new(1, 1, NULL, 0);

    CHECK_EQ(node_topic(w, "own", 1, NULL, 0), 0);
    memset(padded, '0', sizeof(padded) - 1);
    CHECK(!set(w, config_row(T_retention_ms), padded));
    CHECK(set(w, config_row(T_retention_ms), " 0001000 "));
    node_world_drop(w);
}
