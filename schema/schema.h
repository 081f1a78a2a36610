/* Avro, protobuf and JSON Schema: parses, prints and compares schemas, and turns their records into JSON and back.
 *
 * Loop:   any. It is pure: no reference is ever fetched, and the caller passes in what a schema imports.
 * Memory: a schema lies in the arena of the work that has parsed it, with copies of its texts. It never changes, so other work may use it,
 *         also on another thread. Its imports must outlive it. Output is charged as steps, so it is bounded too.
 * Errors: NULL or false, and schema_why() says why. `out` may then have a part of the result. */
#pragma once
#include "proto/schema_id.h"
#include "schema/work.h"

enum schema_type { SCHEMA_AVRO, SCHEMA_PROTOBUF, SCHEMA_JSON, SCHEMA_TYPES };

/* Each format's own struct begins with this. */
struct schema {
    const struct schema_format *format;
};

/* A direct reference. The imported schema has the same format, and brings its own imports. */
struct schema_import {
    /* Avro: a type's full name. Protobuf: the imported file. JSON Schema: the URL in a $ref. */
    struct slice name;
    const struct schema *schema;
};

/* How a serializer counts the messages of a protobuf file depends on these: see protobuf/indexes.c. */
struct schema_sender {
    struct slice client; /* its header Confluent-Client-Version, such as "python/2.16.2" */
    bool asks_to_normalize;
};

struct schema_source {
    struct slice text; /* protobuf: a .proto file, or a FileDescriptorProto in base64 */
    const struct schema_import *imports;
    int n_imports;
    bool is_stored; /* a registry has accepted it before, so flaws that don't hinder its use are tolerated */
    struct schema_sender sender; /* empty unless the text is exactly what a serializer has posted */
};

enum schema_style {
    /* What a registry stores. It keeps all but layout and comments, leaves imported types out, and prints as itself again.
     * Equal texts get one id in all subjects, so it shouldn't change between releases. */
    SCHEMA_CANONICAL,
    SCHEMA_NORMALIZED, /* the same, but what has no meaningful order is sorted; its canonical text is itself */
    SCHEMA_SERIALIZED, /* protobuf: a FileDescriptorProto in base64. Otherwise canonical */
    SCHEMA_INLINED,    /* Avro: normalized, with the imported types spelled out. Otherwise canonical */
};

struct schema_format {
    const struct schema *(*parse)(struct schema_work *w, const struct schema_source *source);
    bool (*print)(struct schema_work *w, const struct schema *s, enum schema_style style, struct bytes *out);
    /* True if `reader` can read what was written with `writer`. Each problem names the field, and speaks of "the reader" and "the writer". */
    bool (*can_read)(struct schema_work *w, const struct schema *reader, const struct schema *writer);
    /* Appends the payload as one line of JSON. The payload is what follows the id; for protobuf it begins with the message's indexes. */
    bool (*decode)(struct schema_work *w, const struct schema *s, struct slice payload, struct bytes *out);
    /* The reverse. `message` names one of a .proto file; null: the first. */
    bool (*encode)(struct schema_work *w, const struct schema *s, struct slice message, struct slice json,
                   struct bytes *out);
    /* For identity.c. NULL: two schemas are the same if they print alike. */
    bool (*is_same)(struct schema_work *w, const struct schema *posted, const struct schema *stored,
                    bool normalizes);
};
extern const struct schema_format avro_format, protobuf_format, json_schema_format;

const char *schema_type_name(enum schema_type type); /* as in the REST API: AVRO, PROTOBUF, JSON */
bool schema_type_by_name(struct slice name, enum schema_type *out);
/* These two also check the text's size, that the formats agree, and that no limit was exceeded. */
const struct schema *schema_parse(struct schema_work *w, enum schema_type type,
                                  const struct schema_source *source);
bool schema_can_read(struct schema_work *w, const struct schema *reader, const struct schema *writer);

/* ---- Confluent's framing of a key or a value (proto/schema_id.h) ---- */

struct schema_frame {
    struct schema_id id;  /* none: the record names no schema */
    struct slice payload; /* for decode() */
    bool may_be_long;     /* the id is the beginning of 8 bytes, which may as well be one of Java's longs */
};
/* `header` is the value of the record's last schema header for this key or value, or null. The payload points into `data` or the arena. */
struct schema_frame schema_frame_read(struct slice data, struct slice header, struct arena *a);
void schema_frame_add(struct bytes *out, int32_t id);
