/* What a broker's settings add to the ACLs. Pure. */
#pragma once
#include "metadata/acl.h"

/* `list` is like super.users: "User:a;User:b". NULL: nobody. */
bool principal_is_listed(const char *list, const struct principal *who);
/* For a client that is no super user. `allows_everyone` is allow.everyone.if.no.acl.found. */
bool acl_allows(const struct image *i, const struct acl_question *q, bool allows_everyone);
