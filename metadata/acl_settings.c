#include "metadata/acl_settings.h"
#include "base/text/text.h"

bool principal_is_listed(const char *list, const struct principal *who)
{
    struct slice rest = list ? SLICE(list) : SLICE_NULL;

    for (struct slice entry; slice_cut(&rest, ';', &entry);) {
        const struct principal p = principal_split(slice_trim(entry));

        if (p.type.len > 0 && slice_eq(p.name, who->name) && slice_eq(p.type, who->type))
            return true;
    }
    return false;
}

bool acl_allows(const struct image *i, const struct acl_question *q, bool allows_everyone)
{
    const enum acl_result result = acl_decide(i, q);

    if (result != ACL_NO_MATCH)
        return result == ACL_ALLOWED;
    /* allow.everyone.if.no.acl.found opens only those resources that have no ACL for any principal. */
    return allows_everyone && !acl_exists(i, q->type, q->name);
}
