/* Creates the values of an image (topics, partitions, brokers, settings and so on). For each kind of value it
 * tells the map how to find the key, copy the value and free it. Private to this folder. */
#pragma once
#include "metadata/image.h"

extern const struct pmap_kind image_topic_kind, image_name_kind, image_partition_kind, image_broker_kind,
    image_controller_kind, image_config_kind, image_feature_kind, image_acl_kind, image_acl_rule_kind,
    image_acl_name_kind, image_quota_kind, image_scram_kind;

struct image_topic *image_topic_make(struct free_list *g, const struct TopicRecord *r);
struct image_name *image_name_make(struct free_list *g, struct slice key, struct slice name, struct uuid id);
struct image_partition *image_partition_make(struct free_list *g, const struct record_partition *r);
struct image_broker *image_broker_make(struct free_list *g, const struct record_register_broker *r);
struct image_controller *image_controller_make(struct free_list *g,
                                               const struct record_register_controller *r);
struct image_config *image_config_make(struct free_list *g, const struct ConfigRecord *r);
struct image_scram *image_scram_make(struct free_list *g, const struct UserScramCredentialRecord *r);
struct image_feature *image_feature_make(struct free_list *g, const struct FeatureLevelRecord *r);
struct image_quota *image_quota_make(struct free_list *g, const struct record_quota *r);
/* It has one reference for each map that it belongs in. */
struct image_acl *image_acl_make(struct free_list *g, const struct AccessControlEntryRecord *r);

/* Keys for looking up. */
enum { SCRAM_KEY_MAX = 1024 };
struct slice image_scram_key(uint8_t to[SCRAM_KEY_MAX], struct slice user, int8_t mechanism);
enum { CONFIG_KEY_HEAD = 3, NAME_KEY_MAX = 2 * 256 };
struct slice image_config_key(uint8_t *to, size_t room, enum config_resource type, struct slice resource,
                              struct slice name); /* null: it needs more room */
struct slice image_quota_key(uint8_t *to, size_t room, const struct quota_part of[QUOTA_ENTITIES],
                             struct slice name); /* null: it needs more room */
bool image_quota_is(const struct image_quota *q, const struct quota_part of[QUOTA_ENTITIES],
                    struct slice name);
struct slice image_int_key(uint8_t to[4], int32_t n);
/* Returns true if the name has '.' or '_'. *key is then the beginning of its key in `collisions`, which names
 * that collide share. */
bool image_collision_prefix(struct slice name, uint8_t to[NAME_KEY_MAX], struct slice *key);
