/* The one way to read a setting of a topic, a group or a subscription to client metrics:
 *
 *     setting_int(settings_of(config, image, topic), T_min_insync_replicas)
 *
 * The result is the topic's own value if that is valid. Otherwise it is the value of the broker's setting that config.def names as
 * the SYNONYM, and otherwise the default.
 *
 * Loop:   any.
 * Memory: a struct settings borrows all that it points to.
 * Cost:   each read searches the image once. Code that runs for each record or batch keeps the value until the next image. */
#pragma once
#include "config/config.h"

struct settings {
    const struct config *config; /* has the defaults */
    const struct image *image;   /* has the own values; NULL: `entries` has them */
    struct slice resource; /* the name of the topic, group or subscription; the id of a setting says which */
    const struct config_entry *entries;
    int n_entries;
};

static inline struct settings settings_of(const struct config *config, const struct image *image,
                                          struct slice resource)
{
    return (struct settings){.config = config, .image = image, .resource = resource};
}

/* For values that no image has, such as those of a change that is being checked. */
static inline struct settings settings_of_entries(const struct config *config,
                                                  const struct config_entry *entries, int n)
{
    return (struct settings){.config = config, .entries = entries, .n_entries = n};
}

/* As for a broker's settings, it is a bug to use another type than the row's, or to read a number that is null. */
int64_t setting_int(struct settings s, enum config_id id);
bool setting_bool(struct settings s, enum config_id id);
double setting_double(struct settings s, enum config_id id);
/* The image or the config lends the text, which may be null. */
struct slice setting_str(struct settings s, enum config_id id);
struct config_list setting_list(struct settings s, enum config_id id, struct arena *a); /* may be from `a` */
bool setting_is_null(struct settings s, enum config_id id);
/* The value of any type as DescribeConfigs shows it. NULL: it is null. */
const char *setting_shown(struct settings s, enum config_id id, struct arena *a);
/* For T_leader_replication_throttled_replicas and T_follower_replication_throttled_replicas: true if the list has "*" or this replica. */
bool setting_names_replica(struct settings s, enum config_id id, int32_t partition, int32_t broker);
