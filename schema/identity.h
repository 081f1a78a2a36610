/* Decides whether a schema that a client posts is one that a registry has stored. The answer doesn't depend on how the stored schema
 * came there: registered, imported, or inherited from another registry, which prints schemas in its own layout.
 *
 * Two schemas are the same if
 *   1. they have the same format,
 *   2. they have the same references, in any order, and
 *   3. their texts differ only in layout and comments. With normalization, an order that has no meaning doesn't count either.
 * An Avro schema without references may also spell out the types that the stored one refers to, as Java's generated classes do.
 * In protobuf, each message must also have the same index in both, because records name their message by that index.
 *
 * Loop, memory and errors: as in schema.h. Once a limit of the work is exceeded, no two schemas are the same. */
#pragma once
#include "schema/schema.h"

struct reference {
    struct slice name, subject;
    int32_t version;
};
struct references {
    VECTOR(struct reference);
};

/* All that counts. */
struct schema_identity {
    const struct schema *schema;
    struct references references;
};

bool schema_is_same(struct schema_work *w, const struct schema_identity *posted,
                    const struct schema_identity *stored, bool normalizes);

/* What a registry can know of a schema without parsing the schema's text. */
struct schema_summary {
    enum schema_type type;
    uint64_t references_hash; /* 0: it has no references */
};

struct schema_summary schema_summarize(enum schema_type type, const struct references *all, uint64_t seed);
/* False only if schema_is_same() would be false too. */
bool schema_may_be_same(struct schema_summary posted, struct schema_summary stored);
