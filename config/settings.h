/* The only way to read a setting of a topic, of a group, or of a subscription to client metrics:
 *
 *     setting_int(settings_of(config, image, topic), T_min_insync_replicas)
 *
 * The result is the topic's own value if the topic has a valid value. Otherwise it is the value of the
 * broker's setting that config.def names as the SYNONYM, and otherwise the default.
 *
 * Each read searches the image (the cluster's metadata) once. So code that runs for each record or batch
 * should cache the value until the next image.
 *
 * Loop:   any.
 * Memory: a struct settings doesn't own anything that it points to. */
#pragma once
#include "config/config.h"

struct settings {
    const struct config *config; /* the broker's settings, which supply the defaults */
    /* The cluster's metadata, which has the values that are set on the topic, group or subscription itself.
     * If `image` is NULL, `entries` has those values. */
    const struct image *image;
    /* The name of the topic, group or metrics subscription. Which of the three is meant follows from the id
     * of the setting that is read. */
    struct slice resource;
    const struct config_entry *entries;
    int n_entries;
};

static inline struct settings settings_of(const struct config *config, const struct image *image,
                                          struct slice resource)
{
    return (struct settings){.config = config, .image = image, .resource = resource};
}

/* Returns a struct settings that reads a topic's or group's own values from `entries`, instead of from the
 * cluster's metadata. This is for values that aren't in the metadata, such as those of a change that is being
 * validated. */
static inline struct settings settings_of_entries(const struct config *config,
                                                  const struct config_entry *entries, int n)
{
    return (struct settings){.config = config, .entries = entries, .n_entries = n};
}

/* setting_int(), setting_bool() and setting_double() return the value of a topic's or group's setting. It is
 * a bug to call the function for a type other than the setting's type, or to read a number that is null. */
int64_t setting_int(struct settings s, enum config_id id);
bool setting_bool(struct settings s, enum config_id id);
double setting_double(struct settings s, enum config_id id);
/* Returns a string setting's value, which may be a null slice. The bytes belong to the image or to the
 * config. */
struct slice setting_str(struct settings s, enum config_id id);
/* Returns a list setting's value. The list may be allocated from `a`. */
struct config_list setting_list(struct settings s, enum config_id id, struct arena *a);
bool setting_is_null(struct settings s, enum config_id id);
/* Returns the value of a setting of any type as text, as DescribeConfigs shows it. Returns NULL if the value
 * is null. */
const char *setting_shown(struct settings s, enum config_id id, struct arena *a);
/* Returns true if a topic's list of throttled replicas is "*", or names this partition and broker. `id` is
 * T_leader_replication_throttled_replicas or T_follower_replication_throttled_replicas. */
bool setting_names_replica(struct settings s, enum config_id id, int32_t partition, int32_t broker);
