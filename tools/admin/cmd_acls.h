/* What `weir users` takes from `weir acls`. */
#pragma once
#include "tools/cli/tool.h"

/* Adds the principal's ACLs to the open row, as the list "acls", and returns their number. If the cluster
 * doesn't tell, prints the reason and returns 0, but the command goes on. */
int acls_print_of_principal(struct tool *t, const char *principal);
