/* Shared by the files of `weir configs` and `weir client-metrics`. */
#pragma once
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/ListConfigResources.h"
#include "tools/cli/tool.h"

/* Parses --add-config and --add-config-file into `add`, and --delete-config into `remove`. After an error,
 * t->ended is true. */
void configs_parse_changes(struct tool *t, struct properties *add, struct properties *remove);
/* Prints that the cluster has accepted the changes of settings. `plural` and `singular` name the entity's
 * type, such as "topics" and "topic". An empty `name` stands for the defaults of that type. */
void configs_print_altered(struct tool *t, const char *plural, const char *singular, const char *name,
                           int changes);
/* Lists the cluster's config resources of one type. Returns NULL after printing an error. */
const struct ListConfigResourcesResponse *configs_list_resources(struct tool *t, int8_t type,
                                                                 const char *plural);
/* Queues a DescribeConfigs request for one resource. After session_wait(), configs_described() returns the
 * resource's settings, sorted by name, or NULL after printing an error. */
struct client_call *configs_queue_describe(struct tool *t, struct client_route route, int8_t type,
                                           struct slice name);
const struct DescribeConfigsResponse_DescribeConfigsResult *configs_described(struct tool *t,
                                                                              const struct client_call *call,
                                                                              struct slice name);
/* Sets and removes settings of one resource, unless --dry-run is given. Returns false after printing an
 * error. */
bool configs_send_changes(struct tool *t, struct client_route route, int8_t type, const char *name,
                          const struct properties *add, const struct properties *remove);
/* Runs `weir configs` for quotas and passwords: if --entity-type is users, clients or ips, runs the whole
 * command and returns true. Otherwise returns false, and the caller runs the command. */
bool configs_handle_client_entities(struct tool *t);
/* Adds the user's own quotas to the open row, as the list "quotas", and returns their number. If the cluster
 * doesn't tell, prints the reason and returns 0, but the command goes on. */
int quotas_print_of_user(struct tool *t, const char *user);
