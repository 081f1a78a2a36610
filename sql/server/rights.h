/* What a server's callers may do. The server reads and writes with its own login and stores no password, so it keeps a copy of the
 * cluster's ACLs, and decides as a broker would.
 *
 * Loop:   any thread. `now_ms` is monotonic.
 * Always: nothing is allowed while the copy is missing or older than SQL_RIGHTS_MAX_AGE_MS, or while a user who is neither a server nor an
 *         admin could change the service's own topics. Such a user could store a query under any creator's name. */
#pragma once
#include "proto/schema/DescribeAcls.h"
#include "sql/statements/request.h"

enum { SQL_RIGHTS_MAX_AGE_MS = 30000 };

struct sql_rights;
/* `servers` are their principals, as in "User:a;User:b". `prefix` begins the names of the service's topics. Both are borrowed. */
struct sql_rights *sql_rights_new(struct heap *heap, const char *servers, const char *prefix);
void sql_rights_drop(struct sql_rights *r);

struct sql_access_rules {
    const struct DescribeAclsResponse *acls; /* NULL: the cluster has no authorizer */
    const char *super_users;                 /* NULL: none, or the broker hides them, as Kafka does */
    enum { SQL_NO_ACL_DENIES, SQL_NO_ACL_ALLOWS, SQL_NO_ACL_UNKNOWN } without_acl;
};
/* Copies the rules. False: nothing is allowed now, and `e` advises the operator. */
bool sql_rights_update(struct sql_rights *r, const struct sql_access_rules *rules, int64_t now_ms,
                       struct sql_error *e);

/* An error either is `is_denied`, or is `retriable` because nothing is allowed now. An admin has ALTER on the cluster. Without
 * a host, only denials for all hosts count. */
bool sql_rights_check(struct sql_rights *r, struct sql_identity who, enum sql_right right, const char *topic,
                      int64_t now_ms, struct sql_error *e);
bool sql_rights_are_known(struct sql_rights *r, int64_t now_ms, struct sql_error *e);
bool sql_rights_have_acls(struct sql_rights *r); /* false: the cluster has no authorizer */
