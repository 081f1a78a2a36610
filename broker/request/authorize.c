/* Checks with the node's authorizer what a request may do, and counts the use of client quotas. */
#include "base/text/text.h"
#include "broker/request/internal.h"
#include "broker/security/quotas.h"
#include "metadata/payer.h"

static struct acl_question make_acl_question(const struct caller_identity *c, enum acl_operation op,
                                             enum acl_resource type, struct slice name)
{
    return (struct acl_question){
        .who = *c->principal, .ip = c->peer->ip, .operation = op, .type = type, .name = name};
}

bool caller_may(const struct caller_identity *c, enum acl_operation op, enum acl_resource type,
                struct slice name)
{
    const struct authorizer *a = c->net->node->authorizer;

    if (!a)
        return true;
    const struct acl_question q = make_acl_question(c, op, type, name);
    return authorizer_allows(a, c->net->image, &q);
}

bool caller_authorize(const struct caller_identity *c, enum acl_operation op, enum acl_resource type,
                      struct slice name)
{
    return audit_caller(c, caller_may(c, op, type, name), op, type, name);
}

/* Returns true if an ACL or the rank of a super user allows the operation. The copy of the authorizer lacks
 * allow.everyone.if.no.acl.found, so that setting grants nothing here. */
static bool is_explicitly_allowed(const struct authorizer *a, const struct image *image,
                                  const struct acl_question *q)
{
    return authorizer_allows(&(struct authorizer){.super_users = a->super_users}, image, q);
}

/* No ACL has an empty name, so only the ACLs for all resources match the empty name. */
bool caller_authorize_all(const struct caller_identity *c, enum acl_operation op, enum acl_resource type)
{
    const struct authorizer *a = c->net->node->authorizer;
    const struct acl_question q = make_acl_question(c, op, type, SLICE(""));
    const bool is_allowed = !a || is_explicitly_allowed(a, c->net->image, &q);

    return audit_caller(c, is_allowed, op, type, SLICE("*"));
}

/* allow.everyone.if.no.acl.found doesn't count, or every user could evade its quotas in a cluster that has no
 * SQL server. */
bool caller_may_name_payer(const struct caller_identity *c)
{
    const struct authorizer *a = c->net->node->authorizer;
    const struct acl_question q = make_acl_question(c, OP_WRITE, RES_TOPIC, SLICE(PAYER_RIGHT_TOPIC));

    if (slice_eq(c->principal->name, principal_anonymous.name))
        return false;
    if (!a)
        return true;
    return is_explicitly_allowed(a, c->net->image, &q) &&
           caller_may(c, OP_DESCRIBE_CONFIGS, RES_CLUSTER, CLUSTER_NAME);
}

/* ---- Kafka's requests ---- */

struct caller_identity request_caller(const struct request *r)
{
    return (struct caller_identity){.net = r->net,
                                    .log = &r->net->net->log,
                                    .principal = r->principal,
                                    .peer = r->peer,
                                    .request_name = proto_api(r->handler->key)->name};
}

bool may(const struct request *r, enum acl_operation op, enum acl_resource type, struct slice name)
{
    const struct caller_identity c = request_caller(r);

    return caller_may(&c, op, type, name);
}

bool may_some(const struct request *r, enum acl_operation op, enum acl_resource type)
{
    const struct authorizer *a = r->net->node->authorizer;
    const struct caller_identity c = request_caller(r);
    const struct acl_question q = make_acl_question(&c, op, type, SLICE_NULL);

    return !a || authorizer_allows_some(a, r->net->image, &q);
}

static bool note_and_audit(const struct request *r, bool allowed, enum acl_operation op,
                           enum acl_resource type, struct slice name)
{
    if (!allowed)
        refusal_note_denial(r, op, type, name);
    return audit(r, allowed, op, type, name);
}

bool authorize(const struct request *r, enum acl_operation op, enum acl_resource type, struct slice name)
{
    return note_and_audit(r, may(r, op, type, name), op, type, name);
}

bool authorize_topic_or_cluster(const struct request *r, enum acl_operation op, struct slice topic)
{
    bool allowed = may(r, op, RES_CLUSTER, CLUSTER_NAME) || may(r, op, RES_TOPIC, topic);

    return note_and_audit(r, allowed, op, RES_TOPIC, topic);
}

/* Returns true if requests of this API may be charged to another user. Of the controller's changes, only
 * CreateTopics may. The controller stores the payer as the owner of a change, and dead letters are written
 * with the rights of the user who owns their setting. So a service could otherwise borrow the payer's
 * rights. */
static bool may_have_payer(const struct handler *h)
{
    return !(h->traits & FORWARDED) || h->key == API_CreateTopics;
}

void request_find_payer(struct request *r)
{
    const size_t skip = strlen(PAYER_CLIENT_ID_PREFIX);

    if (r->client_id.len <= skip || !slice_starts_with(r->client_id, PAYER_CLIENT_ID_PREFIX))
        return;
    const struct caller_identity c = request_caller(r);

    if (may_have_payer(r->handler) && caller_may_name_payer(&c))
        r->payer = arena_copy(&r->arena, slice_of(r->client_id.p + skip, r->client_id.len - skip));
}

void request_use_quota(struct request *r, const char *name, int64_t amount)
{
    const struct quota_client c = {request_payer(r), r->client_id};
    struct node *node = r->net->node;
    /* A service does the waiting for its payer's produce quota itself (request.payer_wait_ms). */
    int32_t *wait_ms = r->payer.p && strcmp(name, QUOTA_PRODUCE) == 0 ? &r->payer_wait_ms : &r->throttle_ms;

    if (!node->quotas || r->net->image->quotas.count == 0)
        return;
    const int32_t ms = quotas_use(node->quotas, r->net->image, &c, name, (double)amount, QUOTA_COUNT,
                                  loop_now(r->net->loop));

    *wait_ms = max(*wait_ms, ms);
}

void request_exempt_from_quota(struct request *r)
{
    r->throttle_ms = 0;
    container_of(r, struct net_request, r)->is_between_nodes = true;
    if (r->conn)
        r->conn->exempt = true;
}
