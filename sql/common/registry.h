/* All that SQL needs from a schema registry. Like cluster.h, it exists twice.
 *
 * Memory: a schema stays valid during the next of these calls on the same handle, and until the one after that. So a caller can hold two
 *         schemas: that of a record, and the reader's.
 * Errors: retriable if the registry is to blame. */
#pragma once
#include "schema/schema.h"
#include "sql/common/cluster.h"

struct sql_schema {
    int32_t id;
    enum schema_type type;
    const struct schema *parsed; /* NULL: the registry has no such id or subject */
    bool has_rules;
};
/* These two are cached. */
bool sql_registry_by_id(struct sql_cluster *c, int32_t id, struct sql_schema *out, struct sql_error *e);
bool sql_registry_by_guid(struct sql_cluster *c, struct uuid guid, struct sql_schema *out,
                          struct sql_error *e);
bool sql_registry_latest(struct sql_cluster *c, const char *subject, struct sql_schema *out,
                         struct sql_error *e);
bool sql_registry_add(struct sql_cluster *c, const char *subject, enum schema_type type, struct slice text,
                      struct sql_schema *out, struct sql_error *e);
/* Makes a schema that the registry has a version of this subject too, with its references. */
bool sql_registry_add_id(struct sql_cluster *c, const char *subject, int32_t id, struct sql_error *e);
/* Softly; it may be gone already. */
bool sql_registry_delete(struct sql_cluster *c, const char *subject, struct sql_error *e);
