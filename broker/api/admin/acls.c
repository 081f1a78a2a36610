/* DescribeAcls, CreateAcls and DeleteAcls. Any node describes them from its image; the controller creates and
 * deletes them (metadata/decide/acls.c). */
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/control/controller/control.h"
#include "broker/request/audit.h"
#include "broker/request/long_response.h"
#include "proto/records/AccessControlEntryRecord.h"
#include "proto/schema/CreateAcls.h"
#include "proto/schema/DeleteAcls.h"
#include "proto/schema/DescribeAcls.h"

#define NO_AUTHORIZER SLICE("No Authorizer is configured. ACLs need authorizer.class.name on all nodes.")

static struct slice acl_error_text(enum err err)
{
    return err == E_SECURITY_DISABLED ? NO_AUTHORIZER : SLICE_NULL;
}

/* ---- DescribeAcls ---- */

static void set_describe_error(struct request *r, enum err err)
{
    struct DescribeAclsResponse *out = r->out;

    out->error_code = err_wire(err);
    out->error_message = acl_error_text(err);
}

struct describing {
    struct acl_filter filter;
    struct pmap_iter it;
    const struct image_acl *next; /* the first matching ACL of the next resource */
};

static const struct image_acl *next_matching_acl(struct describing *d)
{
    const struct image_acl *a;

    while ((a = (const struct image_acl *)pmap_next(&d->it)))
        if (acl_matches(&d->filter, &a->acl))
            return a;
    return NULL;
}

static bool same_resource(const struct AccessControlEntryRecord *a, const struct AccessControlEntryRecord *b)
{
    return a->resource_type == b->resource_type && a->pattern_type == b->pattern_type &&
           slice_eq(a->resource_name, b->resource_name);
}

/* Adds one resource with its ACLs, which are adjacent in the image's index acl_names. Returns false after the
 * last resource. */
static bool add_next_resource(struct long_response *response, struct request *r, void *state)
{
    struct describing *d = state;
    const struct image_acl *first = d->next;
    const struct image_acl *a = first;
    struct DescribeAclsResponse_DescribeAclsResource one = {0};
    VECTOR(struct DescribeAclsResponse_AclDescription) acls = {0};

    if (!first)
        return false;
    one.resource_type = first->acl.resource_type;
    one.resource_name = first->acl.resource_name;
    one.pattern_type = first->acl.pattern_type;
    for (; a && same_resource(&a->acl, &first->acl); a = next_matching_acl(d))
        *vector_add(long_scratch(response), &acls) =
            (struct DescribeAclsResponse_AclDescription){.principal = a->acl.principal,
                                                         .host = a->acl.host,
                                                         .operation = a->acl.operation,
                                                         .permission_type = a->acl.permission_type};
    one.acls.v = acls.v;
    one.acls.n = acls.n;
    long_count_work(response, one.acls.n);
    long_add(response, &DescribeAclsResponse_DescribeAclsResource_type, &one);
    d->next = a;
    return d->next != NULL;
}

static void begin_describe_response(struct request *r, struct long_plan *plan)
{
    const struct DescribeAclsRequest *in = r->in;
    struct DescribeAclsResponse *out = r->out;
    struct describing *d = arena_alloc(&r->arena, sizeof(*d));

    d->filter = (struct acl_filter){.resource_type = in->resource_type_filter,
                                    .resource = in->resource_name_filter,
                                    .pattern = in->pattern_type_filter,
                                    .principal = in->principal_filter,
                                    .host = in->host_filter,
                                    .operation = in->operation,
                                    .permission = in->permission_type};
    d->it = pmap_first(&r->net->image->acl_names);
    d->next = next_matching_acl(d);
    *plan = (struct long_plan){.array = (void *)&out->resources, .step = add_next_resource, .state = d};
}

void describe_acls(struct request *r)
{
    if (!cluster_authorize_or_respond(r, OP_DESCRIBE, set_describe_error))
        return;
    if (r->net->node->authorizer) {
        request_respond_long(r, begin_describe_response);
        return;
    }
    set_describe_error(r, E_SECURITY_DISABLED);
    request_respond(r);
}

/* ---- CreateAcls and DeleteAcls: an error is reported for each element of the request ---- */

static void set_create_error(struct request *r, enum err err)
{
    const struct CreateAclsRequest *in = r->in;
    struct CreateAclsResponse *out = r->out;

    PROTO_ARRAY_NEW(&r->arena, CreateAclsResponse_AclCreationResult, out->results, in->creations.n);
    each (result, out->results) {
        result->error_code = err_wire(err);
        result->error_message = acl_error_text(err);
    }
}

/* Writes the request's ACLs into the audit log in steps. authorize() would write them all at once, and block
 * the loop. */
static void audit_if_allowed(struct request *r, void (*done)(struct request *r))
{
    if (may(r, OP_ALTER, RES_CLUSTER, CLUSTER_NAME))
        audit_list_request(r, done);
    else
        done(r);
}

static void authorize_and_create(struct request *r)
{
    if (!cluster_authorize_or_respond(r, OP_ALTER, set_create_error))
        return;
    if (r->net->node->authorizer) {
        control_decide(r, decide_create_acls, set_create_error);
        return;
    }
    set_create_error(r, E_SECURITY_DISABLED);
    request_respond(r);
}

void create_acls(struct request *r)
{
    audit_if_allowed(r, authorize_and_create);
}

static void set_delete_error(struct request *r, enum err err)
{
    const struct DeleteAclsRequest *in = r->in;
    struct DeleteAclsResponse *out = r->out;

    PROTO_ARRAY_NEW(&r->arena, DeleteAclsResponse_DeleteAclsFilterResult, out->filter_results, in->filters.n);
    each (filter_result, out->filter_results) {
        filter_result->error_code = err_wire(err);
        filter_result->error_message = acl_error_text(err);
    }
}

static void authorize_and_delete(struct request *r)
{
    if (!cluster_authorize_or_respond(r, OP_ALTER, set_delete_error))
        return;
    if (r->net->node->authorizer) {
        control_decide(r, decide_delete_acls, set_delete_error);
        return;
    }
    set_delete_error(r, E_SECURITY_DISABLED);
    request_respond(r);
}

void delete_acls(struct request *r)
{
    audit_if_allowed(r, authorize_and_delete);
}
