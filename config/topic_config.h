/* What follows from the settings of a topic, such as the struct log_config of its logs. settings.h reads single settings. */
#pragma once
#include "config/settings.h"
#include "log/log.h"
#include "metadata/image.h"
#include "metadata/topic_name.h"

bool registry_is_enabled(const struct config *c);
/* True if the topic's cleanup.policy says so. A broker with a registry doesn't obey that: no record can be decoded without its schema. */
bool registry_topic_asks_for_deletion(const struct config *config, const struct image *image);
bool config_has_bucket(const struct config *c);

bool topic_has_settings(const struct image *image, struct slice topic);
bool cluster_is_being_restored(const struct image *image); /* as a whole */
bool topic_is_being_restored(const struct config *config, const struct image *image, struct slice topic);
/* What the topic's logs obey. log/ stands below config/, so it gets its settings as a struct. */
void topic_log_config(const struct config *config, const struct image *image, struct slice topic,
                      struct log_config *out);
/* The part of topic_log_config() that follows from the settings alone. */
void config_fill_log_config(struct settings s, struct log_config *out);
/* All settings of a topic, as DescribeConfigs shows them. */
struct config_described *topic_describe_settings(const struct config *config, const struct image *image,
                                                 struct slice topic, struct arena *a, int *n);
/* Lines of NAME=VALUE: the defaults of those settings of topics that decide which records are kept. */
struct slice topic_defaults_text(const struct config *config, struct arena *a);
