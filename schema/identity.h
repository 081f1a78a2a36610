/* Decides whether a schema that a client posts is the same as a schema that the registry has stored. The
 * answer doesn't depend on how the stored schema got there. It may have been registered, imported, or
 * inherited from another registry that prints schemas in its own layout.
 *
 * Two schemas are the same if all of this holds:
 * 1. They have the same format.
 * 2. They have the same references, in any order.
 * 3. Their texts differ only in layout and comments. If the client asks for normalization, they may also
 *    differ in any order that has no meaning.
 *
 * An Avro schema without references may also define inline the types that the stored schema refers to, as
 * Java's generated classes do. In protobuf, each message must also have the same index in both schemas,
 * because a record names its message by that index.
 *
 * The rules on threads, memory and errors are those of schema.h. Once the work has exceeded one of its
 * limits, no two schemas count as the same. */
#pragma once
#include "schema/schema.h"

struct reference {
    struct slice name, subject;
    int32_t version;
};
struct references {
    VECTOR(struct reference);
};

/* Everything that decides whether two schemas are the same: the parsed schema and its references. */
struct schema_identity {
    const struct schema *schema;
    struct references references;
};

bool schema_is_same(struct schema_work *w, const struct schema_identity *posted,
                    const struct schema_identity *stored, bool normalizes);

/* What the registry can know about a schema without parsing the schema's text. It is a quick filter before
 * schema_is_same(). */
struct schema_summary {
    enum schema_type type;
    uint64_t references_hash; /* a hash of the schema's references, or 0 if it has none */
};

struct schema_summary schema_summarize(enum schema_type type, const struct references *all, uint64_t seed);
/* A quick filter, which compares two schemas without parsing them. Returns false only if schema_is_same()
 * would return false too. */
bool schema_may_be_same(struct schema_summary posted, struct schema_summary stored);
