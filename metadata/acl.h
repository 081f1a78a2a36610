/* ACLs, and the decision whether they allow an operation. The rules are those of Kafka's StandardAuthorizer.
 *
 * An ACL allows or denies a principal an operation on a resource, for clients at one address, in a range of
 * addresses, or anywhere. The ACL's pattern is the resource's name, a prefix of the name, or "*" for all
 * resources. A denial outweighs every permission. Permission to READ, WRITE, DELETE or ALTER includes
 * DESCRIBE, and permission to ALTER_CONFIGS includes DESCRIBE_CONFIGS. A denial includes no other operation.
 *
 * Loop: any loop, while somebody holds a reference to the metadata image.
 * Cost: a decision searches an index in the image, so the ACLs of other principals don't slow it down. */
#pragma once
#include "base/text/ip.h"
#include "metadata/pmap.h"
#include "metadata/record.h"
#include "proto/records/AccessControlEntryRecord.h"

/* The operations that an ACL can allow or deny. The numbers are Kafka's. */
enum acl_operation {
    OP_ANY = 1, /* in filters only */
    OP_ALL,
    OP_READ,
    OP_WRITE,
    OP_CREATE,
    OP_DELETE,
    OP_ALTER,
    OP_DESCRIBE,
    OP_CLUSTER_ACTION,
    OP_DESCRIBE_CONFIGS,
    OP_ALTER_CONFIGS,
    OP_IDEMPOTENT_WRITE,
    OP_CREATE_TOKENS,
    OP_DESCRIBE_TOKENS,
    OP_TWO_PHASE_COMMIT,
};
enum acl_resource {
    RES_ANY = 1,
    RES_TOPIC,
    RES_GROUP,
    RES_CLUSTER,
    RES_TRANSACTIONAL_ID,
    RES_DELEGATION_TOKEN,
    RES_USER
};
#define CLUSTER_NAME SLICE("kafka-cluster") /* the only resource of the type RES_CLUSTER */
enum acl_pattern { ACL_ANY_PATTERN = 1, ACL_MATCH, ACL_LITERAL, ACL_PREFIXED };
enum acl_permission { ACL_ANY_PERMISSION = 1, ACL_DENY, ACL_ALLOW };

/* These four functions return Kafka's name for an ACL's operation, resource type, pattern type or permission,
 * such as "READ", "TOPIC", "LITERAL" or "ALLOW". They return NULL for an unknown number. */
const char *acl_operation_name(int number);
const char *acl_resource_name(int number);
const char *acl_pattern_name(int number);
const char *acl_permission_name(int number);

/* The identity of a client. "User:alice" has the type "User" and the name "alice". */
struct principal {
    struct slice type;
    struct slice name;
    bool by_token; /* the client has logged in with a delegation token */
    /* True only in the constant principal_broker, the identity that this broker uses for its own actions. No
     * login and no message can set this field. */
    bool is_this_broker;
};
struct slice principal_join(struct slice type, struct slice name, struct arena *a);
/* Splits a text such as "User:alice" at the first colon. If the text has no colon, the type is empty. */
struct principal principal_split(struct slice text);

struct image;
struct image_acl {
    struct pval ref;
    struct AccessControlEntryRecord acl;
    struct principal who;
    bool any_host;
    /* False if the ACL's host is neither an address nor a range; it then matches no client. */
    bool host_known;
    struct ip_range hosts;
    /* The ACL's keys in the image's three maps of ACLs. The bytes of the keys follow this struct in memory,
     * so a search loads them together with the struct. */
    struct slice id_key, name_key, rule_key;
};

struct acl_question {
    struct principal who;
    /* The client's address, in 16 bytes. NULL asks whether the operation is allowed from at least one
     * address: then a denial counts only if it is for all hosts. */
    const uint8_t *ip;
    enum acl_operation operation;
    enum acl_resource type;
    struct slice name;
};
enum acl_result {
    ACL_NO_MATCH, /* no ACL allows or denies the operation */
    ACL_ALLOWED,
    ACL_DENIED
};
enum acl_result acl_decide(const struct image *i, const struct acl_question *q);
/* Returns true if the ACLs allow the client q->who to do q->operation to at least one resource of the type
 * q->type. q->name is ignored. */
bool acl_allows_some(const struct image *i, const struct acl_question *q);
/* Returns true if the resource has an ACL, for any principal. */
bool acl_exists(const struct image *i, enum acl_resource type, struct slice name);

/* The filter of a DescribeAcls or DeleteAcls request. A null `resource`, `principal` or `host` matches
 * everything. */
struct acl_filter {
    int8_t resource_type, pattern, operation, permission;
    struct slice resource, principal, host;
};
bool acl_matches(const struct acl_filter *f, const struct AccessControlEntryRecord *a);
/* Returns true if the two ACLs differ at most in their ids. */
bool acl_equal(const struct AccessControlEntryRecord *a, const struct AccessControlEntryRecord *b);
/* Returns true if the image already has an ACL that equals `a`. */
bool acl_has_duplicate(const struct image *i, const struct AccessControlEntryRecord *a);
