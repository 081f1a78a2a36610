/* The SQL servers of one service id are members of a Kafka consumer group. The group only tells which servers
 * are alive, and assignment.h decides which server runs which query. So a new query needs no rebalance. */
#pragma once
#include "sql/service/status.h"

/* Returns the name of the group whose members run the catalog's queries. */
const char *sql_members_group(struct arena *a, const char *service_id);
/* Returns the name under which the server joins the group. */
const char *sql_member_name(struct arena *a, const struct sql_server *server);
bool sql_members_list(struct sql_cluster *c, struct arena *a, const char *group, struct sql_servers *out,
                      struct sql_error *e);
bool sql_members_have(const struct sql_servers *members, struct slice id);

const char *sql_member_new_id(struct arena *a, uint64_t random);
