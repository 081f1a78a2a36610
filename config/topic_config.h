/* Values that are derived from a topic's settings, such as the struct log_config for the topic's logs. To
 * read a single setting, use settings.h. */
#pragma once
#include "config/settings.h"
#include "log/log.h"
#include "metadata/image.h"
#include "metadata/topic_name.h"

bool registry_is_enabled(const struct config *c);
/* Returns true if the cleanup.policy of the schema registry's topic includes `delete`. A broker that runs the
 * registry ignores that policy, because records can't be decoded once their schema is deleted. */
bool registry_topic_asks_for_deletion(const struct config *config, const struct image *image);
bool config_has_bucket(const struct config *c);

bool topic_has_settings(const struct image *image, struct slice topic);
/* Returns true while the whole cluster, and not only single topics, is being restored from a backup. */
bool cluster_is_being_restored(const struct image *image);
bool topic_is_being_restored(const struct config *config, const struct image *image, struct slice topic);
/* Fills in the settings for the logs of the topic's partitions. The code in log/ may not include config/, so
 * it gets its settings as this struct. */
void topic_log_config(const struct config *config, const struct image *image, struct slice topic,
                      struct log_config *out);
/* Fills in those fields of a struct log_config that depend only on the settings `s`. topic_log_config() uses
 * this. */
void config_fill_log_config(struct settings s, struct log_config *out);
/* Returns all settings of a topic, as DescribeConfigs shows them. */
struct config_described *topic_describe_settings(const struct config *config, const struct image *image,
                                                 struct slice topic, struct arena *a, int *n);
/* Returns the broker's defaults for those topic settings that decide which records are kept, such as
 * retention.ms and cleanup.policy. The text has one line NAME=VALUE for each setting. */
struct slice topic_defaults_text(const struct config *config, struct arena *a);
