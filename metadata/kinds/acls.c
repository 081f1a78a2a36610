/* The ACLs in an image. Each ACL is in three maps. metadata/acl.c builds the keys, and searches the two maps
 * that are indexes. */
#include "base/check.h"
#include "metadata/kinds/kinds.h"
#include "proto/records/AccessControlEntryRecord.h"

static struct slice acl_key(const struct pval *v)
{
    return ((const struct image_acl *)v)->id_key;
}

static struct slice acl_rule_key(const struct pval *v)
{
    return ((const struct image_acl *)v)->rule_key;
}

static struct slice acl_name_key(const struct pval *v)
{
    return ((const struct image_acl *)v)->name_key;
}

static size_t acl_size(const struct pval *v)
{
    const struct image_acl *a = (const struct image_acl *)v;

    return sizeof(*a) + a->rule_key.len + a->acl.resource_name.len + a->acl.principal.len + a->acl.host.len;
}

static struct meta_record acl_record(const struct pval *v)
{
    const struct image_acl *a = (const struct image_acl *)v;

    return (struct meta_record){.type = RECORD_ACL, .acl = a->acl};
}

const struct image_kind acl_kind = {.map = {.key = acl_key, .size = acl_size}, .record = acl_record};
const struct image_kind acl_rule_kind = {.map = {.key = acl_rule_key}};
const struct image_kind acl_name_kind = {.map = {.key = acl_name_key}};

/* ---- reading ---- */

const struct image_acl *image_acl(const struct image *i, struct uuid id)
{
    return (const struct image_acl *)pmap_get(&i->acls, slice_of(id.b, sizeof(id.b)));
}

/* ---- records ---- */

/* Returns true if the ACL's four enums have known values, and none that only a filter may use, such as ANY.
 * Kafka 3.9 writes an operation that it lacks as 0, UNKNOWN. Such an ACL is accepted, and matches no
 * request. */
static bool has_valid_enums(const struct AccessControlEntryRecord *acl)
{
    if (!acl_resource_name(acl->resource_type) || acl->resource_type == RES_ANY)
        return false;
    if (acl->pattern_type != ACL_LITERAL && acl->pattern_type != ACL_PREFIXED)
        return false;
    if (acl->permission_type != ACL_ALLOW && acl->permission_type != ACL_DENY)
        return false;
    if (acl->operation == 0)
        return true;
    return acl_operation_name(acl->operation) && acl->operation != OP_ANY;
}

const char *refuse_acl(const struct image *i, const struct meta_record *r, struct arena *a)
{
    const struct AccessControlEntryRecord *acl = &r->acl;

    if (image_acl(i, acl->id))
        return arena_printf(a, "ACL %s is created, but it exists", id_text(acl->id, a));
    if (!has_valid_enums(acl))
        return arena_printf(a, "ACL %s has resource type %d, pattern type %d, operation %d and permission %d",
                            id_text(acl->id, a), acl->resource_type, acl->pattern_type, acl->operation,
                            acl->permission_type);
    return NULL;
}

void replay_acl(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    struct image_acl *acl = image_acl_make(fl, &r->acl);

    ASSERT(!image_acl(i, r->acl.id));
    pmap_put(&i->acls, fl, &acl->ref);
    pmap_put(&i->acl_rules, fl, &acl->ref);
    pmap_put(&i->acl_names, fl, &acl->ref);
}

const char *refuse_remove_acl(const struct image *i, const struct meta_record *r, struct arena *a)
{
    struct uuid id = r->remove_acl.id;

    if (!image_acl(i, id))
        return arena_printf(a, "ACL %s, which doesn't exist, is removed", id_text(id, a));
    return NULL;
}

void replay_remove_acl(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    struct slice id = slice_of(r->remove_acl.id.b, sizeof(r->remove_acl.id.b));
    const struct image_acl *acl = image_acl(i, r->remove_acl.id);

    ASSERT(acl != NULL);
    image_remove_existing(&i->acl_rules, fl, acl->rule_key);
    image_remove_existing(&i->acl_names, fl, acl->name_key);
    image_remove_existing(&i->acls, fl, id); /* this may free `acl` */
}
