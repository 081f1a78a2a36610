/* A server's copy of the ACLs. */
#include "metadata/acl.h"
#include "proto/schema/DescribeAcls.h"
#include "sql/server/rights.h"
#include "tests/check.h"

enum { ACLS_MAX = 3 };

/* A name that ends with a plus is a prefix. NULL: the cluster. */
struct acl {
    enum acl_permission permission;
    const char *principal;
    enum acl_operation operation;
    const char *name, *host;
};
#define ALLOW(principal, operation, ...)                                                                     \
    {                                                                                                        \
        ACL_ALLOW, "User:" principal, OP_##operation, .name = __VA_ARGS__                                    \
    }
#define DENY(principal, operation, ...)                                                                      \
    {                                                                                                        \
        ACL_DENY, "User:" principal, OP_##operation, .name = __VA_ARGS__                                     \
    }
#define RESERVED ALLOW("sql", ALL, "_own-+")

static const struct question {
    enum verdict { YES, NO, CLOSED } verdict;
    enum sql_right right;
    struct acl acls[ACLS_MAX];
    int without_acl;
    const char *super_users;
    int64_t age_ms;
} rights[] =
    {
        {NO, .right = SQL_RIGHT_READ},
        {YES, SQL_RIGHT_READ, .super_users = "User:x; User:ann"},
        {YES, SQL_RIGHT_DESCRIBE, .acls = {ALLOW("*", READ, "ord+")}},
        {NO, SQL_RIGHT_WRITE, .acls = {ALLOW("ann", READ, "*")}},
        {NO, SQL_RIGHT_READ, .acls = {ALLOW("ann", READ, "orders", "10.0.0.2")}},
        {NO, SQL_RIGHT_READ, .acls = {ALLOW("ann", READ, "*"), DENY("*", ALL, "orders", "10.0.0.0/8")}},
        {YES, SQL_RIGHT_CREATE, .acls = {ALLOW("ann", CREATE, NULL)}},
        {NO, SQL_RIGHT_READ, .acls = {ALLOW("ann", ALL, NULL)}},
        {YES, SQL_RIGHT_ADMIN, .acls = {ALLOW("ann", ALTER, NULL)}},
        {NO, SQL_RIGHT_ADMIN, .acls = {ALLOW("ann", ALTER, "*")}},
        {YES, SQL_RIGHT_READ, {RESERVED}, .without_acl = SQL_NO_ACL_ALLOWS},
        {NO, SQL_RIGHT_READ, {RESERVED}, .without_acl = SQL_NO_ACL_UNKNOWN},
        {NO, SQL_RIGHT_READ, {RESERVED, ALLOW("bob", WRITE, "orders")}, .without_acl = SQL_NO_ACL_ALLOWS},
},
  closings[] = {
      {CLOSED, .super_users = "User:ann", .age_ms = SQL_RIGHTS_MAX_AGE_MS + 1},
      {CLOSED, .acls = {{99, "User:bob", OP_READ, "orders", NULL}}},
      {CLOSED, .without_acl = SQL_NO_ACL_ALLOWS},
      {CLOSED, .acls = {ALLOW("sql", ALL, "_own-")}, .without_acl = SQL_NO_ACL_UNKNOWN},
      {CLOSED, .acls = {ALLOW("*", WRITE, "_+")}},
      {CLOSED, .acls = {ALLOW("bob", DELETE, "_own-catalog", "10.0.0.2")}},
      {CLOSED, .acls = {ALLOW("bob", ALTER_CONFIGS, "_own-c+")}},
      {CLOSED, .acls = {ALLOW("bob", ALL, "*"), DENY("bob", ALL, "_own-")}},
      {CLOSED, .acls = {ALLOW("bob", ALL, "*"), DENY("bob", ALL, "_own-+", "10.0.0.2")}},
      {CLOSED, .acls = {ALLOW("*", WRITE, "*"), ALLOW("*", ALTER, NULL, "10.0.0.2")}},
      {NO, .acls = {ALLOW("bob", ALL, "*"), DENY("bob", ALL, "_own-+")}},
      {NO, .acls = {ALLOW("bob", ALL, "*"), ALLOW("bob", ALTER, NULL)}},
      {NO, .acls = {ALLOW("bob", READ, "*"), ALLOW("bob", ALL, "_other+"), ALLOW("sql", ALL, "*")}},
};

/* Asks for User:ann at 10.0.0.1, and the topic orders. */
static enum verdict ask(const struct question *q)
{
    struct DescribeAclsResponse_AclDescription entries[ACLS_MAX];
    struct DescribeAclsResponse_DescribeAclsResource resources[ACLS_MAX];
    struct DescribeAclsResponse response = {.resources.v = resources};
    struct heap *heap = heap_new(false);
    struct sql_rights *r = sql_rights_new(heap, "User:sql", "_own-");
    struct sql_error e;

    for (int i = 0; i < ACLS_MAX && q->acls[i].principal; i++) {
        const struct acl *acl = &q->acls[i];
        const char *name = acl->name ?: "kafka-cluster";

        entries[i] = (struct DescribeAclsResponse_AclDescription){
            SLICE(acl->principal), SLICE(acl->host ?: "*"), acl->operation, acl->permission};
        resources[response.resources.n++] =
            (struct DescribeAclsResponse_DescribeAclsResource){acl->name ? RES_TOPIC : RES_CLUSTER,
                                                               slice_of(name, strcspn(name, "+")),
                                                               strchr(name, '+') ? ACL_PREFIXED : ACL_LITERAL,
                                                               {&entries[i], 1}};
    }
    sql_rights_update(r, &(struct sql_access_rules){&response, q->super_users, q->without_acl}, 0, &e);
    const bool ok =
        sql_rights_check(r, (struct sql_identity){"User:ann", "10.0.0.1"}, q->right, "orders", q->age_ms, &e);

    CHECK(ok || e.is_denied != e.retriable);
    sql_rights_drop(r);
    heap_drop(heap);
    return ok ? YES : e.is_denied ? NO : CLOSED;
}

/* The SQL server grants a caller exactly what the cluster's ACLs would grant on a broker. */
TEST_EACH(sql_rights, are_those_of_a_broker, rights)
{
    CHECK_EQ(ask(row), row->verdict);
}

/* Nothing is allowed while the ACLs are old or unknown, or let a stranger change the service's topics. */
TEST_EACH(sql_rights, close_when_in_doubt, closings)
{
    CHECK_EQ(ask(row), row->verdict);
}
