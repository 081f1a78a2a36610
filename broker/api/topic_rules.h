/* Caches the settings of topics for Produce requests, so that each request needn't look them up in the
 * metadata image.
 * Loop:   each loop has its own cache, and only that loop uses it.
 * Memory: one entry for each topic that was produced to. All entries are dropped when any setting changes or
 *         a topic is deleted (topic_rules_on_new_image()). */
#pragma once
#include "base/containers/map.h"
#include "broker/node/node.h"
#include "log/log.h"
#include "proto/batch.h"

struct topic_rules {
    struct uuid id;
    struct log_config log;
    bool checks_schema[RECORD_FIELDS];
};

struct topic_rules_cache {
    struct heap *heap;
    struct map rows;
};

struct topic_rules_cache *topic_rules_new(const struct net_loop *net);
void topic_rules_drop(struct topic_rules_cache *c);
const struct topic_rules *topic_rules_get(struct topic_rules_cache *c, const struct net_loop *net,
                                          const struct image_topic *topic);
void topic_rules_on_new_image(struct topic_rules_cache *c, const struct published *old,
                              const struct published *now);
