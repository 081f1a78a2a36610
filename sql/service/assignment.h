/* Which member of a service's group runs which query. It is pure, and the order of the members doesn't matter. So all members derive the same
 * assignment from the same members, queries and last assignment.
 *
 * 1. A query moves only if its member has left, or to a member that has just joined. So creating or dropping a query moves no other.
 * 2. A new query goes to a member with the fewest queries. So does one whose member has left, unless its home has just joined.
 * 3. A member that has just joined takes queries until no other has two more than it has, first those whose home it is.
 *    So a server gets its queries and their files back after a restart.
 * 4. Prompts get no queries while a server lives.
 * 5. weir 0.3.0 knows no last assignment. While such a member could get queries, all members use its rule in place of the first three. */
#pragma once
#include "sql/service/status.h"

struct sql_placement {
    const char *query;  /* a name that no other query has */
    const char *member; /* its id */
    const char *home;   /* the name of the server that has the query when all servers run */
};
struct sql_assignment {
    VECTOR(const char *) members;            /* the ids of those that may get queries, sorted */
    VECTOR(struct sql_placement) placements; /* in the order of the queries; empty if there are no members */
};

/* The result lies in the arena, and points into the arguments. */
struct sql_assignment sql_assign_queries(struct arena *a, const struct sql_assignment *last,
                                         const struct sql_servers *members, const char *const *queries,
                                         int n);

/* The stored form. Loading gives an empty assignment for what it can't read. */
void sql_assignment_save(struct bytes *out, const struct sql_assignment *assignment);
struct sql_assignment sql_assignment_load(struct arena *a, struct slice saved);
