/* Describes parts of metadata records as text for people to read.
 * Loop:   any.
 * Memory: the texts are allocated in the arena. */
#pragma once
#include "metadata/record.h"

/* Describes the resource to which a setting belongs, for example "topic orders" or "all brokers". */
const char *meta_resource_text(int8_t type, struct slice name, struct arena *a);
/* Describes an ACL, for example "ALLOW User:ann from *: READ on TOPIC orders". */
const char *meta_acl_text(const struct AccessControlEntryRecord *acl, struct arena *a);
/* Describes to whom a quota applies, for example "user alice, client-id default". */
const char *meta_quota_entity_text(const struct record_quota *q, struct arena *a);
