/* Decides what a client may do, from the settings and the ACLs of the cluster (metadata/acl.h). Without
 * authorizer.class.name there is no authorizer, and everybody may do everything. Any loop may call these
 * functions. */
#pragma once
#include "base/io.h"
#include "config/config.h"
#include "metadata/acl.h"

extern const struct principal principal_anonymous;
/* The principal of a request that this broker sends to itself. This principal may do everything. It has no
 * login, so quotas count it as ANONYMOUS. */
extern const struct principal principal_broker;

struct authorizer {
    const char *super_users; /* super.users, as in "User:a;User:b"; NULL if there are none */
    bool allow_everyone;     /* allow.everyone.if.no.acl.found */
};

/* Fills `a` from the settings `c`, which must outlive `a`. Returns false if no authorizer is configured. */
bool authorizer_init(struct authorizer *a, const struct config *c);
bool authorizer_is_super_user(const struct authorizer *a, const struct principal *who);
/* Returns true if the super users or the ACLs in `image` allow the operation `q`. `image` is NULL until this
 * node has loaded the metadata; only super users may do anything then. */
bool authorizer_allows(const struct authorizer *a, const struct image *image, const struct acl_question *q);
/* Returns true if the client may do q->operation to at least one resource of the type q->type. */
bool authorizer_allows_some(const struct authorizer *a, const struct image *image,
                            const struct acl_question *q);
