/* What `weir users` takes from `weir acls`. */
#pragma once
#include "proto/records/AccessControlEntryRecord.h"
#include "tools/cli/tool.h"

/* Adds the principal's ACLs to the open row, as the list "acls", and returns their number. If the cluster
 * doesn't tell, prints the reason and returns 0, but the command goes on. */
int acls_print_of_principal(struct tool *t, const char *principal);

typedef struct AccessControlEntryRecord acl_entry;
typedef VECTOR(acl_entry) acl_entries;

/* These functions return false after printing an error. The first two append to `out`, in t->arena. */

/* Finds the ACLs that `weir acls` would add with these arguments, which include --add. Sends no request. */
bool acls_parse_additions(struct tool *t, int argc, char **argv, acl_entries *out);
/* Reads all ACLs of the cluster. Their names point into the session's arena. */
bool acls_read_all(struct tool *t, acl_entries *out);
/* Removes exactly this ACL. */
bool acls_remove_one(struct tool *t, const acl_entry *a);
