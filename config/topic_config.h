/* Effective settings of topics and groups: what the image has for the topic or group, else the broker's
 * setting. */
#pragma once
#include "config/config.h"
#include "log/log.h"
#include "metadata/image.h"
#include "metadata/topic_name.h"

bool registry_is_enabled(const struct config *c);
/* True if the topic's cleanup.policy says so. A broker with a registry doesn't obey that: no record can be decoded without its schema. */
bool registry_topic_asks_for_deletion(const struct config *config, const struct image *image);
bool config_has_bucket(const struct config *c);

bool topic_has_settings(const struct image *image, struct slice topic);
void topic_log_config(const struct config *config, const struct image *image, struct slice topic,
                      struct log_config *out);
/* The value in force of a group's setting, such as consumer.session.timeout.ms. */
int64_t group_setting(const struct config *config, const struct image *image, struct slice group,
                      enum config_id id, struct heap *heap);
/* The same for a setting of any type. Texts and lists may be from `a`. */
struct config_value group_setting_value(const struct config *config, const struct image *image,
                                        struct slice group, enum config_id id, struct arena *a);
/* True if `setting` names this partition on this broker. It is leader.replication.throttled.replicas or
 * follower.replication.throttled.replicas. */
bool topic_is_replica_throttled(const struct image *image, struct slice topic, const char *setting,
                                int32_t partition, int32_t broker);
/* All settings of a topic, as DescribeConfigs shows them. */
struct config_described *topic_describe_settings(const struct config *config, const struct image *image,
                                                 struct slice topic, struct arena *a, int *n);
/* Lines of NAME=VALUE: the defaults of those settings of topics that decide which records are kept. */
struct slice topic_defaults_text(const struct config *config, struct arena *a);
/* min.insync.replicas in force. */
int64_t topic_min_isr(const struct config *config, const struct image *image, struct slice topic,
                      struct heap *heap);
