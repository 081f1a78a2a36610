/* The parts of authorization that come from a broker's settings instead of from ACLs: super.users and
 * allow.everyone.if.no.acl.found. The functions are pure. */
#pragma once
#include "metadata/acl.h"

/* Returns true if `who` is in `list`, which has the form of super.users: "User:a;User:b". A NULL list has
 * nobody. */
bool principal_is_listed(const char *list, const struct principal *who);
/* Returns true if a client that is not a super user may do the operation. `allows_everyone` is the setting
 * allow.everyone.if.no.acl.found. */
bool acl_allows(const struct image *i, const struct acl_question *q, bool allows_everyone);
