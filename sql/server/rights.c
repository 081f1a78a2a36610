/* The server's copy of the ACLs is an image of the cluster's metadata that has nothing else, so that the
 * brokers' own code can search it. */
#include "sql/server/rights.h"
#include "base/text/text.h"
#include "metadata/acl_settings.h"
#include "metadata/image.h"
#include "metadata/image_check.h"
#include "proto/records/AccessControlEntryRecord.h"
#include <pthread.h>

struct snapshot {
    struct image *image; /* NULL if the cluster has no authorizer */
    char *super_users;
    bool allows_everyone; /* A resource without any ACL is open to everybody. */
    bool is_safe;         /* The ACLs are valid, and protect the service's internal topics. */
    int64_t taken_ms;
};

struct sql_rights {
    struct heap *heap;
    const char *servers, *prefix;
    pthread_mutex_t lock; /* for `current` */
    struct snapshot current;
};

/* ---- deciding ---- */

static bool allows(const struct snapshot *s, struct acl_question q)
{
    return !s->image || principal_is_listed(s->super_users, &q.who) ||
           acl_allows(s->image, &q, s->allows_everyone);
}

static bool allows_on_cluster(const struct snapshot *s, struct acl_question q, enum acl_operation operation)
{
    return allows(s, (struct acl_question){q.who, q.ip, operation, RES_CLUSTER, CLUSTER_NAME});
}

/* Fails with a retriable error if the copy of the ACLs is unsafe or too old to decide anything. */
static bool check_snapshot(const struct snapshot *s, int64_t now_ms, struct sql_error *e)
{
    if (s->is_safe && (!s->image || now_ms - s->taken_ms <= SQL_RIGHTS_MAX_AGE_MS))
        return true;
    sql_fail(e, "the server allows nothing now, because %s; its log says more",
             s->is_safe ? "it can't read the cluster's ACLs" : "the ACLs don't protect its catalog");
    e->retriable = true;
    return false;
}

static bool check_right(const struct snapshot *s, struct sql_identity who, enum sql_right right,
                        const char *topic, struct sql_error *e)
{
    static const enum acl_operation operations[] = {[SQL_RIGHT_DESCRIBE] = OP_DESCRIBE,
                                                    [SQL_RIGHT_READ] = OP_READ,
                                                    [SQL_RIGHT_WRITE] = OP_WRITE,
                                                    [SQL_RIGHT_CREATE] = OP_CREATE,
                                                    [SQL_RIGHT_DELETE] = OP_DELETE,
                                                    [SQL_RIGHT_ADMIN] = OP_ALTER,
                                                    [SQL_RIGHT_DESCRIBE_CONFIGS] = OP_DESCRIBE_CONFIGS};
    uint8_t ip[IP_BYTES];
    const struct acl_question q = {.who = principal_split(SLICE(who.principal)),
                                   .ip = who.host && ip_parse(SLICE(who.host), ip) ? ip : NULL,
                                   .operation = operations[right],
                                   .type = RES_TOPIC,
                                   .name = topic ? SLICE(topic) : SLICE_NULL};

    if (right != SQL_RIGHT_ADMIN && allows(s, q))
        return true;
    if ((right == SQL_RIGHT_ADMIN || right == SQL_RIGHT_CREATE) && allows_on_cluster(s, q, q.operation))
        return true;
    if (right == SQL_RIGHT_ADMIN)
        sql_fail(e, "no ACL lets %s ALTER the cluster, as an admin may", who.principal);
    else
        sql_fail(e, "no ACL lets %s %s the topic %s", who.principal, acl_operation_name(q.operation), topic);
    e->is_denied = true;
    return false;
}

bool sql_rights_check(struct sql_rights *r, struct sql_identity who, enum sql_right right, const char *topic,
                      int64_t now_ms, struct sql_error *e)
{
    pthread_mutex_lock(&r->lock);
    const bool ok = check_snapshot(&r->current, now_ms, e) && check_right(&r->current, who, right, topic, e);
    pthread_mutex_unlock(&r->lock);
    return ok;
}

bool sql_rights_are_known(struct sql_rights *r, int64_t now_ms, struct sql_error *e)
{
    pthread_mutex_lock(&r->lock);
    const bool ok = check_snapshot(&r->current, now_ms, e);
    pthread_mutex_unlock(&r->lock);
    return ok;
}

bool sql_rights_have_acls(struct sql_rights *r)
{
    pthread_mutex_lock(&r->lock);
    const bool has_acls = r->current.image != NULL;
    pthread_mutex_unlock(&r->lock);
    return has_acls;
}

static bool names_user(const struct snapshot *s, struct slice user)
{
    struct image_records all = image_records(s->image);
    struct meta_record record;

    while (image_records_next(&all, &record))
        if (record.type == RECORD_ACL && slice_eq(principal_split(record.acl.principal).name, user))
            return true;
    return principal_is_listed(s->super_users, &(struct principal){.type = SLICE("User"), .name = user});
}

bool sql_rights_name_user(struct sql_rights *r, struct slice user)
{
    pthread_mutex_lock(&r->lock);
    const bool is_named = r->current.image && names_user(&r->current, user);
    pthread_mutex_unlock(&r->lock);
    return is_named;
}

/* ---- the service's own topics ---- */

/* Returns a name that stands for all topics with the prefix. The name ends with a NUL, so only ACLs for a
 * prefix or for "*" can match it. */
static struct slice any_name_with(struct arena *a, struct slice prefix)
{
    return slice_of(arena_str(a, prefix), prefix.len + 1);
}

/* Returns a name that stands for those of the service's topics which the ACL covers, or a null slice if it
 * covers none. */
static struct slice covered_name(const struct sql_rights *r, struct arena *a,
                                 const struct AccessControlEntryRecord *acl)
{
    const struct slice name = acl->resource_name;
    const struct slice prefix = SLICE(r->prefix);
    const bool is_prefixed = acl->pattern_type == ACL_PREFIXED;

    if (slice_starts_with(name, r->prefix))
        return is_prefixed ? any_name_with(a, name) : name;
    if (is_prefixed ? slice_eq(name, slice_head(prefix, name.len)) : slice_is(name, "*"))
        return any_name_with(a, prefix);
    return SLICE_NULL;
}

/* Fails if the ACL's user may change the service's topics, and is neither a SQL server nor an admin. An admin
 * is trusted, because it could give itself any right. User:* never counts as an admin, because it may be one
 * only from some hosts. */
static bool check_grant(const struct sql_rights *r, const struct snapshot *s, struct arena *a,
                        const struct AccessControlEntryRecord *acl, struct sql_error *e)
{
    static const enum acl_operation changes[] = {OP_WRITE, OP_DELETE, OP_ALTER_CONFIGS};
    struct acl_question q = {
        .who = principal_split(acl->principal), .type = RES_TOPIC, .name = covered_name(r, a, acl)};

    if (acl->resource_type != RES_TOPIC || !q.name.p || principal_is_listed(r->servers, &q.who) ||
        (!slice_is(q.who.name, "*") && allows_on_cluster(s, q, OP_ALTER)))
        return true;
    for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
        q.operation = changes[i];
        if (acl_decide(s->image, &q) == ACL_ALLOWED)
            return sql_fail(
                e,
                "%s may %s topics that begin with %s, and so could change the queries of all users. If it is "
                "a server's user, name it with --server-principal. Otherwise remove its ACL, or add one with "
                "`weir acls --add --deny-principal NAME --topic %s --resource-pattern-type prefixed`",
                arena_str(a, acl->principal), acl_operation_name(q.operation), r->prefix, r->prefix);
    }
    return true;
}

/* Checks that only SQL servers and admins can change the service's internal topics. */
static bool check_protection(const struct sql_rights *r, const struct snapshot *s, struct arena *a,
                             const struct sql_access_rules *rules, struct sql_error *e)
{
    struct image_records all = image_records(s->image);
    struct meta_record record;

    if (rules->without_acl != SQL_NO_ACL_DENIES &&
        !acl_exists(s->image, RES_TOPIC, any_name_with(a, SLICE(r->prefix))))
        return sql_fail(e,
                        "with allow.everyone.if.no.acl.found, everybody could change the queries of all "
                        "users. Reserve their topics with `weir acls --add --allow-principal SERVER --topic "
                        "%s --resource-pattern-type prefixed`",
                        r->prefix);
    while (image_records_next(&all, &record))
        if (record.type == RECORD_ACL && !check_grant(r, s, a, &record.acl, e))
            return false;
    return true;
}

/* ---- the copy ---- */

/* Puts the ACLs for topics and for the cluster into the image. An image needs a different id for each ACL, so
 * they are numbered. */
static bool add_acls(struct image *image, struct free_list *fl, struct arena *a,
                     const struct DescribeAclsResponse *acls, struct sql_error *e)
{
    uint64_t count = 0;

    each (resource, acls->resources) {
        if (resource->resource_type != RES_TOPIC && resource->resource_type != RES_CLUSTER)
            continue;
        each (acl, resource->acls) {
            struct meta_record record = {.type = RECORD_ACL,
                                         .acl = {.resource_type = resource->resource_type,
                                                 .resource_name = resource->resource_name,
                                                 .pattern_type = resource->pattern_type,
                                                 .principal = acl->principal,
                                                 .host = acl->host,
                                                 .operation = acl->operation,
                                                 .permission_type = acl->permission_type}};

            count++;
            memcpy(record.acl.id.b, &count, sizeof(count));
            const char *why = image_check_record(image, &record, a);
            if (why)
                return sql_fail(e, "the cluster has an ACL that this version of weir doesn't know: %s", why);
            image_replay(image, fl, &record);
        }
    }
    return true;
}

static void drop_snapshot(struct snapshot s, struct free_list *fl)
{
    if (s.image)
        image_unref(s.image, fl);
    free_list_drain(fl);
    heap_free(fl->heap, s.super_users);
}

bool sql_rights_update(struct sql_rights *r, const struct sql_access_rules *rules, int64_t now_ms,
                       struct sql_error *e)
{
    struct snapshot next = {.super_users = heap_str(r->heap, SLICE(rules->super_users ?: "")),
                            .allows_everyone = rules->without_acl == SQL_NO_ACL_ALLOWS,
                            .is_safe = true,
                            .taken_ms = now_ms};
    struct free_list fl;
    struct arena a;

    free_list_init(&fl, r->heap);
    arena_init(&a, r->heap, SIZE_MAX);
    if (rules->acls) {
        next.image = image_new(&fl);
        next.is_safe =
            add_acls(next.image, &fl, &a, rules->acls, e) && check_protection(r, &next, &a, rules, e);
    }
    pthread_mutex_lock(&r->lock);
    const struct snapshot old = r->current;
    r->current = next;
    pthread_mutex_unlock(&r->lock);
    drop_snapshot(old, &fl);
    arena_drop(&a);
    return next.is_safe;
}

struct sql_rights *sql_rights_new(struct heap *heap, const char *servers, const char *prefix)
{
    struct sql_rights *r = heap_alloc(heap, sizeof(*r));

    *r = (struct sql_rights){
        .heap = heap, .servers = servers, .prefix = prefix, .lock = PTHREAD_MUTEX_INITIALIZER};
    return r;
}

void sql_rights_drop(struct sql_rights *r)
{
    struct free_list fl;

    free_list_init(&fl, r->heap);
    drop_snapshot(r->current, &fl);
    heap_free(r->heap, r);
}
