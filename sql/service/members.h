/* The members of a service's group, and which of them runs which query. The group only says who is a member. Each member derives the same
 * assignment from that list, so a new query needs no rebalance. */
#pragma once
#include "sql/service/status.h"

const char *sql_members_group(struct arena *a, const char *service_id);        /* for the catalog's queries */
const char *sql_member_name(struct arena *a, const struct sql_server *server); /* in the group */
bool sql_members_list(struct sql_cluster *c, struct arena *a, const char *group, struct sql_servers *out,
                      struct sql_error *e);
bool sql_members_have(const struct sql_servers *members, struct slice id);

/* Returns the member of each query, as an index; -1 if there are no members. Their numbers of queries differ by at most one, and few queries
 * move when one of the lists changes. Prompts get none while a server lives. The order of the members doesn't matter. */
int *sql_members_assign(struct arena *a, const struct sql_servers *members, const char *const *queries,
                        int n);
