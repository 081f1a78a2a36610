/* The interface through which the SQL engine uses a schema registry. Like cluster.h, it has a real
 * implementation, and one in memory for tests.
 *
 * Memory: a returned schema survives the next call of these functions on the same `struct sql_cluster`, and
 *         becomes invalid at the call after that. So a caller can hold two schemas at once: the one that a
 *         record was written with, and the reader's schema.
 * Errors: an error is retriable if the registry is to blame. */
#pragma once
#include "schema/schema.h"
#include "sql/common/cluster.h"

struct sql_schema {
    int32_t id;
    enum schema_type type;
    const struct schema *parsed; /* NULL if the registry has no such id or subject */
    bool has_rules;
};
/* sql_registry_by_id() and sql_registry_by_guid() look up a schema in the schema registry, and cache the
 * result. */
bool sql_registry_by_id(struct sql_cluster *c, int32_t id, struct sql_schema *out, struct sql_error *e);
bool sql_registry_by_guid(struct sql_cluster *c, struct uuid guid, struct sql_schema *out,
                          struct sql_error *e);
bool sql_registry_latest(struct sql_cluster *c, const char *subject, struct sql_schema *out,
                         struct sql_error *e);
/* Finds out, without the cache, whether the registry has the subject, the schema with this id, or that schema
 * in that subject. `subject` may be NULL, or else `id` may be 0. */
bool sql_registry_has(struct sql_cluster *c, const char *subject, int32_t id, bool *exists,
                      struct sql_error *e);
bool sql_registry_add(struct sql_cluster *c, const char *subject, enum schema_type type, struct slice text,
                      struct sql_schema *out, struct sql_error *e);
/* Registers the existing schema with this id, together with its references, as a version of `subject` too. */
bool sql_registry_add_id(struct sql_cluster *c, const char *subject, int32_t id, struct sql_error *e);
/* Soft-deletes the subject. Also succeeds if the subject doesn't exist. */
bool sql_registry_delete(struct sql_cluster *c, const char *subject, struct sql_error *e);
