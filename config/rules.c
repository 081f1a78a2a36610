/* Gives the controller the checks and defaults of settings that its decisions need (struct ctl_rules). As in
 * Kafka, the controller doesn't check the values of a broker's settings. The broker checks them before it
 * forwards the request (api/admin/configs_alter.c), because only the broker knows its static settings. */
#include "config/rows.h"
#include "metadata/controller.h"

static enum err rules_check(const void *arg, enum config_resource type, struct slice resource,
                            struct slice name, struct slice value, char *why, size_t why_size)
{
    if (type == CONFIG_BROKER)
        return config_check_resource(type, resource, why, why_size);
    return config_check(arg, type, resource, name, value, why, why_size);
}

static enum err rules_check_all(const void *arg, enum config_resource type, struct slice resource,
                                const struct slice *names, const struct slice *values, int n, char *why,
                                size_t why_size)
{
    if (type == CONFIG_BROKER)
        return config_check_resource(type, resource, why, why_size);
    return config_check_all(arg, type, resource, names, values, n, why, why_size);
}

static bool rules_is_list(const void *arg, enum config_resource type, struct slice name)
{
    return config_is_list(type, name);
}

static struct slice value_text(const struct config *c, enum config_id id)
{
    return c->shown[id] ? SLICE(c->shown[id]) : SLICE_NULL;
}

static struct slice rules_default_value(const void *arg, enum config_resource type, struct slice name)
{
    enum config_id id = config_find(type, name);

    return id == CONFIG_COUNT ? SLICE_NULL : value_text(arg, id);
}

/* Returns true if the settings file has the broker's setting `id`, under any of its names. */
static bool is_in_file(const struct config *c, enum config_id id)
{
    enum config_id family[3];
    const int n = config_family(id, family);

    for (int i = 0; i < n; i++)
        if (c->text[LAYER_FILE][family[i]])
            return true;
    return false;
}

/* Returns the id of the topic setting number `row`, counted from 0 and without internal.segment.bytes.
 * Returns CONFIG_COUNT after the last setting. */
static enum config_id topic_setting_at(int row)
{
    for (enum config_id id = 0; id < CONFIG_COUNT; id++)
        if (config_row(id)->resource == CONFIG_TOPIC && id != T_internal_segment_bytes && row-- <= 0)
            return id;
    return CONFIG_COUNT;
}

/* Describes the default of the topic setting number `row`. Returns false after the last setting. */
static bool rules_topic_config(const void *arg, int row, struct ctl_topic_config *out)
{
    const struct config *c = arg;
    const enum config_id id = topic_setting_at(row);

    if (id == CONFIG_COUNT)
        return false;
    *out = (struct ctl_topic_config){
        .name = SLICE(config_row(id)->name), .value = value_text(c, id), .source = CONFIG_FROM_DEFAULT};

    const enum config_id broker = config_broker_synonym(id);

    if (broker != CONFIG_COUNT) {
        out->broker_name = config_row(broker)->name;
        if (is_in_file(c, broker))
            out->source = CONFIG_FROM_FILE;
    }
    return true;
}

void config_rules(const struct config *c, struct ctl_rules *out)
{
    *out = (struct ctl_rules){
        .arg = c,
        .node_id = (int32_t)config_int(c, C_node_id),
        .default_partitions = (int32_t)config_int(c, C_num_partitions),
        .default_replication_factor = (int32_t)config_int(c, C_default_replication_factor),
        .mutation_burst_s = (int32_t)(config_int(c, C_controller_quota_window_num) *
                                      config_int(c, C_controller_quota_window_size_seconds)),
        .delete_topics = config_bool(c, C_delete_topic_enable),
        .check = rules_check,
        .is_list = rules_is_list,
        .fallback = rules_default_value,
        .check_all = rules_check_all,
        .topic_config = rules_topic_config,
    };
}
