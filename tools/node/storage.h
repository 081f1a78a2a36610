/* Settings and log directories of a node, for the commands that format or start one.
 * Loop:   the main thread, before any loop. */
#pragma once
#include "broker/server/node_presets.h"
#include "config/config.h"
#include "metadata/controller.h"
#include "quorum/formatted.h"
#include "tools/cli/tool.h"

/* Loads the settings of a node, and fills in its presets (node_presets.h), which are also returned in `presets`. NULL after
 * tool_fail(). */
struct config *storage_load_node_config(struct tool *t, const struct node_source *from,
                                        struct node_presets *presets);
/* Loads the settings from a file (NULL: none) and name=value overrides. */
struct config *storage_load_config(struct tool *t, const char *path, const char *const *sets, int n_sets);
/* Loads the settings from the command's --config and --set. */
struct config *storage_load_config_from_flags(struct tool *t);
/* Lists the metadata log's directory and then log.dirs, each once. Returns their number. */
int storage_dirs(struct tool *t, const struct config *c, const char ***out);

struct storage_plan {
    const char *cluster_id; /* NULL: a random one, or that of the directories that are formatted already */
    bool again;             /* skip directories that are already formatted */
    struct initial_features features; /* of a new cluster */
    struct initial_users users;
    struct formatted first; /* the first voters, if controller.quorum.voters doesn't name them */
};
/* Makes this node the only voter: with the address of its controller listener, and a new directory id. */
void storage_make_standalone_voter(struct tool *t, const struct config *c, struct formatted *out);
/* Creates missing directories, and formats those that aren't formatted yet. Prints what it does. Returns false if it has reported an error. */
bool storage_format(struct tool *t, const struct config *c, const struct storage_plan *plan);
/* Returns false if a directory needs formatting. An unreadable directory is ignored here, because the server reports it. */
bool storage_is_formatted(struct tool *t, const struct config *c);
/* Locks the metadata directory of a stopped controller, and fills the settings for opening its log. NULL: the error has been reported. */
struct quorum_settings;
struct file *storage_lock_controller(struct tool *t, const struct config *c, struct quorum_settings *out);
void storage_random_uuid(struct tool *t, char text[]); /* never begins with '-' */
/* Print the feature levels of --release-version, and the features that each --feature depends on. `weir storage` and
 * `weir features` share these. */
void storage_print_version_mapping(struct tool *t);
void storage_print_feature_dependencies(struct tool *t);
