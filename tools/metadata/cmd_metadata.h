/* Shared by the subcommands of `weir metadata`. */
#pragma once
#include "tools/cli/commands.h"
#include "tools/metadata/walk.h"
#include "tools/metadata/words.h"

/* Flags that all of these subcommands have. */
/* clang-format off */
#define FLAGS_METADATA                                                                                         \
    {"bootstrap-controller", 0, FLAG_TEXT, "HOST:PORT,...", NULL, NULL,                                        \
     "in place of PATH: a running cluster, by its controllers' listeners"},                                    \
    {"bootstrap-server", 'b', FLAG_TEXT, "HOST:PORT,...", NULL, NULL,                                          \
     "in place of PATH: a broker, which names the controllers; WEIR_BOOTSTRAP_SERVERS sets the default"},      \
    {"command-config", 0, FLAG_TEXT, "FILE", NULL, NULL, "settings of the client, as properties"},             \
    FLAG_PROFILE,                                                                                              \
    FLAGS_TOOL
/* clang-format on */

/* Finds the metadata to read: at the path in the first argument, or in the cluster that a --bootstrap flag
 * names. Returns false after tool_fail() or tool_usage(). After this call, Ctrl-C ends the process at once,
 * because the work may take long. */
bool meta_open(struct tool *t, struct meta_location *out);
/* Returns the index of the first positional argument after the path: 1, or 0 if the command reads a running
 * cluster and so has no path. The variable WEIR_BOOTSTRAP_SERVERS selects a running cluster, unless the first
 * argument is a file or has a slash. */
int meta_index_after_path(const struct tool *t);
/* Parses an offset or a time from the command line. Returns false after printing an error. */
bool meta_point(struct tool *t, const char *text, struct meta_point *out);
/* Adds the fields of a change of the metadata (kind, subject, what, before and after) to the output row that
 * the caller has begun. Templates for text output can print the change's description as {words}. */
void meta_add_change_fields(struct rows *r, const struct meta_change *c);
/* Describes the position of the image's last record: "offset 45, epoch 2, 2026-11-21T10:15:02.123Z", or
 * "before the first record". */
const char *meta_image_position(const struct image *i, struct arena *a);
