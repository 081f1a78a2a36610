/* Decides what the callers of a SQL server may do. The server reads and writes topics with its own login, and
 * stores no caller's password. So the server keeps a copy of the cluster's ACLs, and authorizes each caller
 * as a broker would.
 *
 * Loop:   any thread. `now_ms` is monotonic time.
 * Always: nothing is allowed while the copy of the ACLs is missing or older than SQL_RIGHTS_MAX_AGE_MS. Nor
 *         is anything allowed while a user who is neither a SQL server nor an admin could change the SQL
 *         service's internal topics. Such a user could store a query under any creator's name. */
#pragma once
#include "proto/schema/DescribeAcls.h"
#include "sql/statements/request.h"

enum { SQL_RIGHTS_MAX_AGE_MS = 30000 };

struct sql_rights;
/* `servers` lists the principals of the SQL servers, as in "User:a;User:b". `prefix` is the start of the
 * names of the service's internal topics. Both strings must outlive the result. */
struct sql_rights *sql_rights_new(struct heap *heap, const char *servers, const char *prefix);
void sql_rights_drop(struct sql_rights *r);

struct sql_access_rules {
    const struct DescribeAclsResponse *acls; /* NULL if the cluster has no authorizer */
    /* The brokers' setting super.users. NULL if there are no super users, or if the broker hides the setting,
     * as Kafka does. */
    const char *super_users;
    enum { SQL_NO_ACL_DENIES, SQL_NO_ACL_ALLOWS, SQL_NO_ACL_UNKNOWN } without_acl;
};
/* Replaces the server's copy of the ACLs by `rules`. Returns false if no caller may do anything under these
 * rules; `e` then advises the operator. */
bool sql_rights_update(struct sql_rights *r, const struct sql_access_rules *rules, int64_t now_ms,
                       struct sql_error *e);

/* Checks that `who` has this permission on the topic. On failure, `e` has `is_denied` if the user lacks the
 * permission, or `retriable` if the server can't authorize anyone right now. SQL_RIGHT_ADMIN needs ALTER on
 * the cluster. If `who` has no host, a DENY counts only if it applies to all hosts. */
bool sql_rights_check(struct sql_rights *r, struct sql_identity who, enum sql_right right, const char *topic,
                      int64_t now_ms, struct sql_error *e);
bool sql_rights_are_known(struct sql_rights *r, int64_t now_ms, struct sql_error *e);
bool sql_rights_have_acls(struct sql_rights *r); /* Returns false if the cluster has no authorizer. */
/* Returns true if super.users, or an ACL for a topic or the cluster, names this user. */
bool sql_rights_name_user(struct sql_rights *r, struct slice user);
