/* Gives settings access to real files and environment variables.
 * Loop:   the main thread.
 * Memory: from t->arena. */
#pragma once
#include "config/config.h"
#include "tools/cli/tool.h"

/* For config_load(), whose warnings go to stderr. */
struct config_world tool_config_world(struct tool *t);
/* Replaces ${env:NAME} and the like (config/providers.h). Returns false if it has reported an error. */
bool tool_expand_settings(struct tool *t, struct properties *settings);
/* Turns a value such as 7d into milliseconds, in each setting whose name ends in .ms. Kafka's scripts pass it on as it is. */
void tool_convert_durations(struct tool *t, struct properties *settings);
