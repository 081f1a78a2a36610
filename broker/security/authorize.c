#include "broker/security/authorize.h"
#include "base/fairness/account.h"
#include "metadata/acl_settings.h"

const struct principal principal_anonymous = {
    .type = {.p = (uint8_t *)"User", .len = sizeof("User") - 1},
    .name = {.p = (uint8_t *)ANONYMOUS_USER, .len = sizeof(ANONYMOUS_USER) - 1}};

const struct principal principal_broker = {
    .type = {.p = (uint8_t *)"Broker", .len = sizeof("Broker") - 1},
    .name = {.p = (uint8_t *)ANONYMOUS_USER, .len = sizeof(ANONYMOUS_USER) - 1},
    .is_this_broker = true};

bool authorizer_init(struct authorizer *a, const struct config *c)
{
    const char *name = config_str(c, C_authorizer_class_name);

    *a = (struct authorizer){.super_users = config_str(c, C_super_users),
                             .allow_everyone = config_bool(c, C_allow_everyone_if_no_acl_found)};
    return name && *name;
}

bool authorizer_is_super_user(const struct authorizer *a, const struct principal *who)
{
    return principal_is_listed(a->super_users, who);
}

bool authorizer_allows(const struct authorizer *a, const struct image *image, const struct acl_question *q)
{
    if (q->who.is_this_broker || authorizer_is_super_user(a, &q->who))
        return true;
    return image && acl_allows(image, q, a->allow_everyone);
}

bool authorizer_allows_some(const struct authorizer *a, const struct image *image,
                            const struct acl_question *q)
{
    struct acl_question none = *q;

    /* Like Kafka, this first asks about an arbitrary name, which covers super users and
     * allow.everyone.if.no.acl.found. */
    none.name = SLICE("hardcode");
    return authorizer_allows(a, image, &none) || (image && acl_allows_some(image, q));
}
