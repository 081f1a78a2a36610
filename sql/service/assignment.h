/* Decides which SQL server runs which persistent query. The *members* are the processes in the service's
 * consumer group: SQL servers, and interactive prompts. A query's *home* is the server that runs the query
 * when all servers are up.
 * The decision is a pure function, and doesn't depend on the order of the members. So all members derive the
 * same assignment from the same members, queries and last assignment.
 *
 * 1. A query moves only if its member has left, or to a member that has just joined. So creating or dropping
 *    a query moves no other query.
 * 2. A new query goes to a member with the fewest queries. So does a query whose member has left, unless the
 *    query's home has just joined.
 * 3. A member that has just joined takes queries from others, until no other member has two more queries than
 *    it has. It first takes the queries whose home it is. So after a restart, a server gets back the queries
 *    for which it has the files.
 * 4. Prompts get no queries while any server is alive. */
#pragma once
#include "sql/service/status.h"

struct sql_placement {
    const char *query;  /* a name that identifies the query */
    const char *member; /* the id of the process that runs the query */
    const char *home;   /* the name of the server that runs the query when all servers are up */
};
struct sql_assignment {
    VECTOR(const char *) members;            /* the sorted ids of the processes that may get queries */
    VECTOR(struct sql_placement) placements; /* in the order of the queries; empty if there are no members */
};

/* Assigns the `n` queries to the members, starting from the `last` assignment. The result is allocated in the
 * arena, and points into the arguments. */
struct sql_assignment sql_assign_queries(struct arena *a, const struct sql_assignment *last,
                                         const struct sql_servers *members, const char *const *queries,
                                         int n);

/* sql_assignment_save() writes the assignment of queries to servers as JSON, and sql_assignment_load() reads
 * it back. Loading returns an empty assignment if it can't read the JSON. */
void sql_assignment_save(struct bytes *out, const struct sql_assignment *assignment);
struct sql_assignment sql_assignment_load(struct arena *a, struct slice saved);
