/* Shows a metadata image as a tree of files, laid out as in Kafka's metadata shell. Pure.
 *
 *                                                 /image/topics/byName/<topic>/{id,<partition>…}
 *     /image/cluster/{brokers,controllers}/<id>   /image/topics/byId/<topic id>/{name,<partition>…}
 *     /image/features/<name>                      /image/configs/<TOPIC:orders, BROKER, …>/<setting>
 *     /image/producerIds/nextProducerId           /image/provenance      /local/version
 *     /image/acls/<acl id>                        /image/clientQuotas/<user alice, client-id default>/<quota>
 *
 * Loop:   any. Memory: nodes are values that borrow the image; a name is valid only during its callback.
 * Names:  a '/' inside one is written %2F, a '%' %25. */
#pragma once
#include "metadata/image.h"

struct tree_node {
    int kind;
    bool directory;
    const struct image_topic *topic;
    const struct image_partition *partition;
    const struct image_broker *broker;
    const struct image_controller *controller;
    const struct image_feature *feature;
    /* For the directory of a config resource: any one of that resource's settings. */
    const struct image_config *config;
    const struct image_acl *acl;
    /* For the directory of a quota entity: any one of that entity's quotas. */
    const struct image_quota *quota;
};

struct tree {
    const struct image *image;
    struct heap *heap;
};

struct tree_node tree_root(void);
bool tree_find_child(const struct tree *t, const struct tree_node *dir, const char *name,
                     struct tree_node *out);
/* The callback of tree_visit_children(). Returning false ends the visit. */
typedef bool (*tree_fn)(void *arg, const char *name, const struct tree_node *node);
void tree_visit_children(const struct tree *t, const struct tree_node *dir, tree_fn visit, void *arg);
/* Appends the content of a file, and a newline. */
void tree_cat(const struct tree *t, const struct tree_node *file, struct bytes *out);

/* Makes `path` absolute, without "." and "..", and without a '/' at its end unless it is the root. */
void tree_resolve_path(const char *cwd, const char *path, struct bytes *out);
/* Finds the node for a path that tree_resolve_path() has made. Returns false if there is no such node. */
bool tree_find(const struct tree *t, const char *path, struct tree_node *out);
