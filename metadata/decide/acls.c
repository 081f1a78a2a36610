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

/* Refuses a new ACL whose enums have an unknown value, or a value that only a filter may use, such as ANY. */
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

/* Checks the host of a new ACL. Only a range of addresses is parsed; any other text is accepted, and at worst
 * matches no client. */
static struct api_error check_host(const struct image *tip, struct ctl_out *o, struct slice host)
{
    struct ip_range range;

    if (host.len == 0)
        return api_error(o, E_INVALID_REQUEST, "The host is empty. Name an address, a range, or *.");
    if (!memchr(host.p, '/', host.len))
        return API_OK;
    /* An older node would ignore an ACL for a range, even a denial. */
    if (image_feature(tip, FEATURE_METADATA) < METADATA_VERSION_CIDR)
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

/* Returns false if the ACL exists already, in the tip or among the at most CTL_STEP_MAX records of this
 * step. */
static bool is_new_acl(const struct image *tip, const struct ctl_out *o,
                       const struct AccessControlEntryRecord *a)
{
    each (emitted, o->records)
        if (acl_equal(&emitted->record.acl, a))
            return false;
    return !acl_has_duplicate(tip, a);
}

/* Writes the record of one new ACL, or returns why that ACL is refused. Creating an ACL that exists succeeds,
 * and writes nothing. */
static struct api_error create_acl(const struct image *tip, struct ctl_out *o,
                                   struct AccessControlEntryRecord acl)
{
    struct api_error e = check_acl(tip, o, &acl);

    if (e.err || !is_new_acl(tip, o, &acl))
        return e;
    /* The image holds the resource's name twice: as a text, and in the ACL's key. */
    const size_t bytes =
        sizeof(struct image_acl) + 2 * acl.resource_name.len + acl.principal.len + acl.host.len;

    e = reserve_memory(tip, o, (struct growth){.bytes = bytes});
    if (e.err)
        return e;
    acl.id = unused_acl_id(tip, o);
    ctl_emit(o, RECORD_ACL, false)->acl = acl;
    return API_OK;
}

void decide_create_acls(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct CreateAclsRequest *req = in;
    struct CreateAclsResponse *resp = out;
    int *next = o->state; /* the index of the request's next ACL */

    if (!next) {
        next = o->state = arena_alloc(o->arena, sizeof(*next));
        o->together = "CreateAcls";
        PROTO_ARRAY_NEW(o->arena, CreateAclsResponse_AclCreationResult, resp->results, req->creations.n);
    }
    for (; *next < req->creations.n && !ctl_pause(o); ++*next) {
        struct CreateAclsResponse_AclCreationResult *result = &resp->results.v[*next];
        const int records_before = o->records.n;
        const struct api_error e = create_acl(tip, o, acl_from_creation(&req->creations.v[*next]));

        if (e.err)
            api_error_set(e, &result->error_code, &result->error_message);
        if (o->records.n == records_before) /* the checks are work too, so that the step still ends in time */
            o->cost++;
    }
}

/* ---- DeleteAcls ---- */

typedef struct DeleteAclsResponse_DeleteAclsMatchingAcl matching;

/* The progress of a DeleteAcls decision, which compares each ACL with all filters of the request. An ACL is
 * removed once, but is reported for every filter that it matches. */
struct deletion {
    struct acl_filter *filters;
    VECTOR(matching) * matches; /* one vector for each filter; the response points into these */
    struct uuid at;             /* the id of the ACL at which the next step begins */
};

static struct api_error check_filter(struct ctl_out *o, const struct acl_filter *f)
{
    if (!acl_resource_name(f->resource_type) || !acl_pattern_name(f->pattern))
        return api_error(o, E_INVALID_REQUEST, "The filter has an unknown resource type or pattern type.");
    if (!acl_operation_name(f->operation) || !acl_permission_name(f->permission))
        return api_error(o, E_INVALID_REQUEST, "The filter has an unknown operation or permission type.");
    return API_OK;
}

/* Converts and checks the request's filters, and puts the error of an invalid filter into the response.
 * Returns the decision's state. */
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

/* Adds the ACL to the result of each valid filter that it matches. Returns true if there is such a filter. */
static bool report_matches(struct deletion *d, const struct AccessControlEntryRecord *acl,
                           struct DeleteAclsResponse *resp, struct ctl_out *o)
{
    bool has_match = false;

    for (int i = 0; i < resp->filter_results.n; i++) {
        struct DeleteAclsResponse_DeleteAclsFilterResult *result = &resp->filter_results.v[i];

        if (result->error_code || !acl_matches(&d->filters[i], acl))
            continue;
        *vector_add(o->arena, &d->matches[i]) = copy_matching_acl(o, acl);
        result->matching_acls.v = d->matches[i].v;
        result->matching_acls.n = d->matches[i].n;
        has_match = true;
    }
    return has_match;
}

void decide_delete_acls(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct DeleteAclsRequest *req = in;
    struct DeleteAclsResponse *resp = out;

    if (!o->state)
        o->state = deletion_begin(req, resp, o);
    struct deletion *d = o->state;
    struct pmap_iter it = pmap_from(&tip->acls, slice_of(d->at.b, sizeof(d->at.b)));
    int compared = 0; /* comparisons that o->cost doesn't include yet */

    for (const struct image_acl *a; (a = (const struct image_acl *)pmap_next(&it));) {
        d->at = a->acl.id;
        if (ctl_pause(o))
            return;
        if (report_matches(d, &a->acl, resp, o))
            ctl_emit(o, RECORD_REMOVE_ACL, false)->remove_acl.id = a->acl.id;
        compared += req->filters.n;
        o->cost += compared / COMPARED_PER_COST;
        compared %= COMPARED_PER_COST;
    }
}
