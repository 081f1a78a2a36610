/* Shared by the files of `weir configs`. */
#pragma once
#include "tools/cli/tool.h"

/* Reads --add-config, --add-config-file and --delete-config. After an error, t->ended is true. */
void configs_changes(struct tool *t, struct properties *add, struct properties *remove);
/* With --dry-run, says that the cluster accepts the changes, and returns true. */
bool configs_only_checked(struct tool *t);
/* Runs the command and returns true if --entity-type is users, clients or ips. */
bool configs_of_clients(struct tool *t);
