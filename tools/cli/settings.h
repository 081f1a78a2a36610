/* Lets the settings that a command reads refer to real files and environment variables, as in ${env:NAME}.
 * Loop:   the main thread.
 * Memory: from t->arena. */
#pragma once
#include "config/config.h"
#include "tools/cli/tool.h"

/* Returns the callbacks through which config_load() reads files and the environment. Its warnings go to
 * stderr. */
struct config_world tool_config_world(struct tool *t);
/* Replaces ${env:NAME} and similar references in the settings' values (config/providers.h). Returns false
 * after printing an error. */
bool tool_expand_settings(struct tool *t, struct properties *settings);
/* Turns a value such as 7d into milliseconds, in each setting whose name ends in .ms. When weir is called by
 * the name of one of Kafka's scripts, the values stay as they are. */
void tool_convert_durations(struct tool *t, struct properties *settings);
