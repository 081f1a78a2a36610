/* What an operator does for a node with a bad disk. Each step is a recipe of docs/manual.md or docs/troubleshooting.md, and is taken only
 * when the node has asked for it:
 *
 *     a directory is offline                             restart the node; if that doesn't help, replace the disk
 *     the metadata directory is gone                     restart the node
 *     meta.properties is missing or wrong                remove it, and run `weir format --ignore-formatted`
 *     the metadata is damaged                            set metadata.log.dir to a new directory, and format that
 *
 * If the node refuses to start and no recipe fits, a check fails. */
#pragma once
#include "tests/sim/node/weir_node.h"

enum { RECIPES_DIRS_MAX = 2 };

struct recipes {
    struct weir_node *node;
    char metadata_dir[24];
    uint32_t offline; /* a bit for each log directory that has gone offline since the node started */
    int times_offline[RECIPES_DIRS_MAX]; /* in a row */
    bool has_wrong_cluster_id, has_lost_metadata_dir;
    int refusals; /* in a row, for which there was no recipe */
};

void recipes_init(struct recipes *r, struct weir_node *node);
void recipes_read_log_line(struct recipes *r, struct slice line);
void recipes_use_new_metadata_dir(struct recipes *r);
/* Call it before each start of the node. */
void recipes_follow(struct recipes *r, struct arena *a);
bool recipes_need_restart(const struct recipes *r); /* by what the running node has logged */
