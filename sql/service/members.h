/* The members of a service's group. The group only says who is a member, and assignment.h which of them runs which query. So a new query
 * needs no rebalance. */
#pragma once
#include "sql/service/status.h"

const char *sql_members_group(struct arena *a, const char *service_id);        /* for the catalog's queries */
const char *sql_member_name(struct arena *a, const struct sql_server *server); /* in the group */
bool sql_members_list(struct sql_cluster *c, struct arena *a, const char *group, struct sql_servers *out,
                      struct sql_error *e);
bool sql_members_have(const struct sql_servers *members, struct slice id);

const char *sql_member_new_id(struct arena *a, uint64_t random);
bool sql_member_is_sticky(const char *id); /* false: its release doesn't know the last assignment */
