/* Shared by the files of `weir configs` and `weir client-metrics`. */
#pragma once
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/ListConfigResources.h"
#include "tools/cli/tool.h"

/* Reads --add-config, --add-config-file and --delete-config. After an error, t->ended is true. */
void configs_parse_changes(struct tool *t, struct properties *add, struct properties *remove);
/* Reports that the cluster has accepted the changes. `plural` and `singular` name the entity's type; name "" is its defaults. */
void configs_print_altered(struct tool *t, const char *plural, const char *singular, const char *name,
                           int changes);
/* Returns the resources of a type. NULL: it has reported an error. */
const struct ListConfigResourcesResponse *configs_list_resources(struct tool *t, int8_t type,
                                                                 const char *plural);
/* Requests the settings of one resource. After session_wait(), configs_described() returns them, sorted by name, or NULL if it has
 * reported an error. */
struct client_call *configs_queue_describe(struct tool *t, struct client_route route, int8_t type,
                                           struct slice name);
const struct DescribeConfigsResponse_DescribeConfigsResult *configs_described(struct tool *t,
                                                                              const struct client_call *call,
                                                                              struct slice name);
/* Sets and removes settings of one resource, unless --dry-run is given. Returns false if it has reported an error. */
bool configs_send_changes(struct tool *t, struct client_route route, int8_t type, const char *name,
                          const struct properties *add, const struct properties *remove);
/* Runs the command and returns true if --entity-type is users, clients or ips. */
bool configs_handle_client_entities(struct tool *t);
