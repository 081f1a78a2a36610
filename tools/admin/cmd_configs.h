/* Shared by the files of `weir configs`. */
#pragma once
#include "tools/cli/tool.h"

/* Reads --add-config, --add-config-file and --delete-config. After an error, t->ended is true. */
void configs_parse_changes(struct tool *t, struct properties *add, struct properties *remove);
/* Reports that the cluster has accepted the changes. `plural` and `singular` name the entity's type; name "" is its defaults. */
void configs_print_altered(struct tool *t, const char *plural, const char *singular, const char *name,
                           int changes);
/* Runs the command and returns true if --entity-type is users, clients or ips. */
bool configs_handle_client_entities(struct tool *t);
