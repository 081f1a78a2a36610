/* Fetches schemas from a registry, posts them, and parses them with all that they refer to.
 * Loop, memory and errors: as in registry_client.h. */
#pragma once
#include "schema/schema.h"
#include "tools/schemas/registry_client.h"

enum { LATEST_VERSION = -1 };

struct version_name {
    const char *subject;
    int64_t number;
};

struct schema_reference {
    const char *name;
    struct version_name target;
};

/* What isn't known is 0 or NULL. */
struct schema_version {
    struct version_name name;
    int64_t id;
    enum schema_type type;
    struct slice text;
    VECTOR(struct schema_reference) references;
    const struct doc *rules, *metadata;
    const char *guid;
};

struct listed_versions {
    VECTOR(struct listed_version {
        int64_t number;
        bool is_deleted;
    });
};

struct version_name version_name_parse(struct arena *a, const char *text); /* SUBJECT or SUBJECT:VERSION */
const char *version_path(struct arena *a, struct version_name name);

/* Returns an array of strings. */
const struct doc *subjects_fetch(struct registry_client *r, struct arena *a, bool with_deleted);
bool versions_fetch(struct registry_client *r, struct arena *a, const char *subject, bool with_deleted,
                    struct listed_versions *out);
/* A number also finds a soft-deleted version. */
bool version_fetch(struct registry_client *r, struct arena *a, struct version_name name,
                   struct schema_version *out);
bool version_fetch_by_id(struct registry_client *r, struct arena *a, int64_t id, struct schema_version *out);
bool version_find_id(struct registry_client *r, struct arena *a, struct uuid guid, int64_t *id);
/* its metadata and rules; may be empty */
struct slice version_contract_text(struct arena *a, const struct schema_version *v);
/* Only Confluent's serializers run rules. A record that has skipped them may be invalid, or have a secret in the clear. */
bool version_has_rules(struct arena *a, const struct schema_version *v);
/* Includes the id, the GUID and the version's number, if `v` has an id. */
const struct doc *version_post(struct registry_client *r, struct arena *a, const char *path,
                               const struct schema_version *v);

/* Its limit on memory applies to what it adds to `a`. */
struct schema_work version_work_begin(struct registry_client *r, struct arena *a);
/* Sends requests only if `v` has references. STATUS_INVALID: a schema is invalid. */
const struct schema *version_parse(struct registry_client *r, struct arena *a,
                                   const struct schema_version *v);
