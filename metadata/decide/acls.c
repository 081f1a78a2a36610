/* Decides CreateAcls and DeleteAcls with Kafka's rules and messages. */
#include "metadata/decide/decide.h"
#include "proto/records/AccessControlEntryRecord.h"
#include "proto/schema/CreateAcls.h"
#include "proto/schema/DeleteAcls.h"

enum { COMPARED_PER_COST = 16 }; /* comparing this many ACLs with a filter costs as much as one record */

static const char *name_or_unknown(const char *name)
{
    return name ? name : "UNKNOWN";
}

static struct api_error check_enums(struct ctl_out *o, const struct AccessControlEntryRecord *a)
{
    if (!acl_resource_name(a->resource_type) || a->resource_type == RES_ANY)
        return api_error(o, E_INVALID_REQUEST, "Invalid resourceType %s",
                         name_or_unknown(acl_resource_name(a->resource_type)));
    if (a->pattern_type != ACL_LITERAL && a->pattern_type != ACL_PREFIXED)
        return api_error(o, E_INVALID_REQUEST, "Invalid patternType %s",
                         name_or_unknown(acl_pattern_name(a->pattern_type)));
    if (!acl_operation_name(a->operation) || a->operation == OP_ANY)
        return api_error(o, E_INVALID_REQUEST, "Invalid operation %s",
                         name_or_unknown(acl_operation_name(a->operation)));
    if (a->permission_type != ACL_ALLOW && a->permission_type != ACL_DENY)
        return api_error(o, E_INVALID_REQUEST, "Invalid permissionType %s",
                         name_or_unknown(acl_permission_name(a->permission_type)));
    return API_OK;
}

static struct api_error check_host(const struct image *tip, struct ctl_out *o, struct slice host)
{
    struct ip_range range;

    if (host.len == 0)
        return api_error(o, E_INVALID_REQUEST, "The host is empty. Name an address, a range, or *.");
    if (!memchr(host.p, '/', host.len))
        return API_OK;
    if (image_feature(tip, FEATURE_METADATA) < METADATA_VERSION_CIDR) /* older nodes would ignore it */
        return api_error(o, E_UNSUPPORTED_VERSION,
                         "A range of hosts needs metadata.version %s. Name a single address, or *.",
                         metadata_version_name(METADATA_VERSION_CIDR));
    if (!ip_range_parse(host, &range))
        return api_error(o, E_INVALID_REQUEST, "`%.*s` is no range such as 10.0.0.0/8 or 2001:db8::/32.",
                         QUOTED(host));
    return API_OK;
}

static struct api_error check_acl(const struct image *tip, struct ctl_out *o,
                                  const struct AccessControlEntryRecord *a)
{
    struct api_error e = check_enums(o, a);

    if (e.err)
        return e;
    if (a->resource_type == RES_CLUSTER && !slice_eq(a->resource_name, CLUSTER_NAME))
        return api_error(o, E_INVALID_REQUEST,
                         "The only valid name for the CLUSTER resource is kafka-cluster");
    if (a->resource_name.len == 0)
        return api_error(o, E_INVALID_REQUEST, "Resource name should not be empty");
    if (principal_split(a->principal).type.len == 0)
        return api_error(o, E_INVALID_REQUEST,
                         "Could not parse principal from `%.*s` (no colon is present separating the "
                         "principal type from the principal name)",
                         QUOTED(a->principal));
    return check_host(tip, o, a->host);
}

static struct uuid unused_acl_id(const struct image *tip, struct ctl_out *o)
{
    struct uuid id;

    do {
        id = ctl_random_uuid(o);
    } while (image_acl(tip, id));
    return id;
}

static struct AccessControlEntryRecord acl_from_creation(const struct CreateAclsRequest_AclCreation *c)
{
    return (struct AccessControlEntryRecord){.resource_type = c->resource_type,
                                             .resource_name = c->resource_name,
                                             .pattern_type = c->resource_pattern_type,
                                             .principal = c->principal,
                                             .host = c->host,
                                             .operation = c->operation,
                                             .permission_type = c->permission_type};
}

static bool acl_equal(const struct AccessControlEntryRecord *a, const struct AccessControlEntryRecord *b)
{
    return a->resource_type == b->resource_type && a->pattern_type == b->pattern_type &&
           a->operation == b->operation && a->permission_type == b->permission_type &&
           slice_eq(a->resource_name, b->resource_name) && slice_eq(a->principal, b->principal) &&
           slice_eq(a->host, b->host);
}

/* Returns false if the ACL exists already. Creating it again succeeds and changes nothing. */
static bool is_new_acl(const struct image *tip, const struct ctl_out *o,
                       const struct AccessControlEntryRecord *a)
{
    each (record, o->records) /* of this step, at most CTL_STEP_MAX */
        if (acl_equal(&record->record.acl, a))
            return false;
    return !acl_has_duplicate(tip, a);
}

void decide_create_acls(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct CreateAclsRequest *req = in;
    struct CreateAclsResponse *resp = out;
    int *at = o->state;

    if (!at) {
        at = o->state = arena_alloc(o->arena, sizeof(*at));
        o->together = "CreateAcls";
        PROTO_ARRAY_NEW(o->arena, CreateAclsResponse_AclCreationResult, resp->results, req->creations.n);
    }
    for (; *at < req->creations.n && !ctl_pause(o); ++*at) {
        struct CreateAclsResponse_AclCreationResult *r = &resp->results.v[*at];
        struct AccessControlEntryRecord acl = acl_from_creation(&req->creations.v[*at]);
        struct api_error e = check_acl(tip, o, &acl);
        bool adds = !e.err && is_new_acl(tip, o, &acl);

        if (adds)
            e = reserve_memory(tip, o,
                               (struct growth){.bytes = sizeof(struct image_acl) + 2 * acl.resource_name.len +
                                                        acl.principal.len + acl.host.len});
        if (e.err)
            api_error_set(e, &r->error_code, &r->error_message);
        if (e.err || !adds) {
            o->cost++;
            continue;
        }
        acl.id = unused_acl_id(tip, o);
        ctl_emit(o, RECORD_ACL, false)->acl = acl;
    }
}

/* ---- DeleteAcls ---- */

typedef struct DeleteAclsResponse_DeleteAclsMatchingAcl matching;

/* Compares each ACL with all filters of the request. An ACL is
 * removed once, but reported for every filter that it matches. */
struct deletion {
    struct acl_filter *filters;
    VECTOR(matching) * matches; /* of each filter; the response points to them */
    struct uuid at;             /* the next ACL */
};

static struct api_error check_filter(struct ctl_out *o, const struct acl_filter *f)
{
    if (!acl_resource_name(f->resource_type) || !acl_pattern_name(f->pattern))
        return api_error(o, E_INVALID_REQUEST, "The filter has an unknown resource type or pattern type.");
    if (!acl_operation_name(f->operation) || !acl_permission_name(f->permission))
        return api_error(o, E_INVALID_REQUEST, "The filter has an unknown operation or permission type.");
    return API_OK;
}

static struct deletion *deletion_begin(const struct DeleteAclsRequest *req, struct DeleteAclsResponse *resp,
                                       struct ctl_out *o)
{
    struct deletion *d = arena_alloc(o->arena, sizeof(*d));

    d->filters = arena_array(o->arena, *d->filters, req->filters.n + 1);
    d->matches = arena_array(o->arena, *d->matches, req->filters.n + 1);
    PROTO_ARRAY_NEW(o->arena, DeleteAclsResponse_DeleteAclsFilterResult, resp->filter_results,
                    req->filters.n);
    for (int i = 0; i < req->filters.n; i++) {
        const struct DeleteAclsRequest_DeleteAclsFilter *f = &req->filters.v[i];

        d->filters[i] = (struct acl_filter){.resource_type = f->resource_type_filter,
                                            .resource = f->resource_name_filter,
                                            .pattern = f->pattern_type_filter,
                                            .principal = f->principal_filter,
                                            .host = f->host_filter,
                                            .operation = f->operation,
                                            .permission = f->permission_type};
        api_error_set(check_filter(o, &d->filters[i]), &resp->filter_results.v[i].error_code,
                      &resp->filter_results.v[i].error_message);
    }
    o->together = "DeleteAcls";
    return d;
}

static matching copy_matching_acl(struct ctl_out *o, const struct AccessControlEntryRecord *a)
{
    return (matching){.resource_type = a->resource_type,
                      .resource_name = arena_copy(o->arena, a->resource_name),
                      .pattern_type = a->pattern_type,
                      .principal = arena_copy(o->arena, a->principal),
                      .host = arena_copy(o->arena, a->host),
                      .operation = a->operation,
                      .permission_type = a->permission_type};
}

void decide_delete_acls(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct DeleteAclsRequest *req = in;
    struct DeleteAclsResponse *resp = out;
    struct deletion *d = o->state ? o->state : (o->state = deletion_begin(req, resp, o));
    struct pmap_iter it = pmap_from(&tip->acls, slice_of(d->at.b, sizeof(d->at.b)));
    const struct image_acl *a;
    int compared = 0;

    while ((a = (const struct image_acl *)pmap_next(&it))) {
        bool matched = false;

        d->at = a->acl.id;
        if (ctl_pause(o))
            return;
        for (int i = 0; i < req->filters.n; i++) {
            if (resp->filter_results.v[i].error_code || !acl_matches(&d->filters[i], &a->acl))
                continue;
            *vector_add(o->arena, &d->matches[i]) = copy_matching_acl(o, &a->acl);
            resp->filter_results.v[i].matching_acls.v = d->matches[i].v;
            resp->filter_results.v[i].matching_acls.n = d->matches[i].n;
            matched = true;
        }
        if (matched)
            ctl_emit(o, RECORD_REMOVE_ACL, false)->remove_acl.id = a->acl.id;
        compared += req->filters.n;
        o->cost += compared / COMPARED_PER_COST;
        compared %= COMPARED_PER_COST;
    }
}
