/* Fetches schemas from a registry, posts schemas to it, and parses a schema together with all schemas that it
 * refers to.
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

/* One version of a subject's schema. A field that isn't known is 0 or NULL. */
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

/* Parses SUBJECT or SUBJECT:VERSION. */
struct version_name version_name_parse(struct arena *a, const char *text);
const char *version_path(struct arena *a, struct version_name name);

/* Returns the names of the registry's subjects, as a JSON array of strings. */
const struct doc *subjects_fetch(struct registry_client *r, struct arena *a, bool with_deleted);
bool versions_fetch(struct registry_client *r, struct arena *a, const char *subject, bool with_deleted,
                    struct listed_versions *out);
/* Fetches one version of a subject. An explicit version number also finds a soft-deleted version, but
 * LATEST_VERSION doesn't. */
bool version_fetch(struct registry_client *r, struct arena *a, struct version_name name,
                   struct schema_version *out);
bool version_fetch_by_id(struct registry_client *r, struct arena *a, int64_t id, struct schema_version *out);
bool version_find_id(struct registry_client *r, struct arena *a, struct uuid guid, int64_t *id);
/* Returns the version's metadata and rules (its data contract) as text, which may be empty. */
struct slice version_contract_text(struct arena *a, const struct schema_version *v);
/* Returns true if the version has rules, which only Confluent's serializers run. A record that is written
 * without running the rules may be invalid, or have a secret in clear text. */
bool version_has_rules(struct arena *a, const struct schema_version *v);
/* Posts the schema `v` to `path`, and returns the response. If `v` has an id, the request also includes the
 * id, the GUID and the version number. */
const struct doc *version_post(struct registry_client *r, struct arena *a, const char *path,
                               const struct schema_version *v);

/* Returns the limits for work on a schema (schema/work.h). The limit on memory applies to what the work adds
 * to the arena `a`. */
struct schema_work version_work_begin(struct registry_client *r, struct arena *a);
/* Parses a schema, and fetches the schemas that it refers to. Sends no request if `v` has no references. If a
 * schema is invalid, r->status is STATUS_INVALID. */
const struct schema *version_parse(struct registry_client *r, struct arena *a,
                                   const struct schema_version *v);
