/* Loads a node's settings and formats its log directories, for the commands that format or start a node.
 * Loop: the main thread, before any event loop is started. */
#pragma once
#include "broker/server/node_presets.h"
#include "config/config.h"
#include "metadata/controller.h"
#include "quorum/formatted.h"
#include "tools/cli/tool.h"

/* Loads the settings of a node, and fills in its presets (node_presets.h), which are also returned in
 * `presets`. Returns NULL after tool_fail(). */
struct config *storage_load_node_config(struct tool *t, const struct node_source *from,
                                        struct node_presets *presets);
/* Reads a node's settings file together with its presets, without checking that a node could start with those
 * settings. Returns false after printing an error. */
bool storage_read_node_settings(struct tool *t, const char *path, struct properties *out);
/* Loads the settings from the command's --config and --set. */
struct config *storage_load_config_from_flags(struct tool *t);
/* Lists the metadata log's directory, and then the directories of log.dirs, without duplicates. Returns the
 * number of directories. */
int storage_dirs(struct tool *t, const struct config *c, const char ***out);

struct storage_plan {
    /* The cluster id to format with. If NULL, the id of the directories that are formatted already is used,
     * or else a random id. */
    const char *cluster_id;
    bool again;                       /* skip directories that are already formatted */
    struct initial_features features; /* the feature levels of a new cluster */
    struct initial_users users;
    struct formatted first; /* the quorum's first voters, if controller.quorum.voters doesn't name them */
};
/* Fills `out` so that this node is the quorum's only voter, with the address of its controller listener and a
 * new directory id. */
void storage_make_standalone_voter(struct tool *t, const struct config *c, struct formatted *out);
/* Creates missing directories, and formats those that aren't formatted yet. Prints what it does. Returns
 * false after printing an error. */
bool storage_format(struct tool *t, const struct config *c, const struct storage_plan *plan);
/* Returns false if a directory needs formatting. An unreadable directory is ignored here, because the server
 * reports it. */
bool storage_is_formatted(struct tool *t, const struct config *c);
/* storage_lock_controller() locks the metadata directory of a stopped controller, and fills this struct with
 * the settings for opening the metadata log. It returns NULL after printing an error. */
struct quorum_settings;
struct file *storage_lock_controller(struct tool *t, const struct config *c, struct quorum_settings *out);
/* Writes a random UUID whose text never begins with '-'. */
void storage_random_uuid(struct tool *t, char text[]);
/* storage_print_version_mapping() prints the feature levels of --release-version.
 * storage_print_feature_dependencies() prints the features that each --feature depends on. `weir storage` and
 * `weir features` share both functions. */
void storage_print_version_mapping(struct tool *t);
void storage_print_feature_dependencies(struct tool *t);
