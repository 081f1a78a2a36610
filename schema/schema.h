/* The interface to the three schema formats of the schema registry: Avro, protobuf and JSON Schema. It
 * parses, prints and compares schemas, and converts records to JSON and back. Each call takes a struct
 * schema_work (work.h), which limits its time and memory and collects its error messages.
 *
 * Loop:   any. The code does no I/O and never fetches a reference, so the caller passes in the schemas that a
 *         schema imports.
 * Memory: a schema is allocated from the arena of the work that has parsed it, with copies of its texts. A
 *         schema never changes, so other work may use it, even on another thread. Imported schemas must
 *         outlive the schema that imports them. Output counts against the work's limits, so its size is
 *         bounded too.
 * Errors: a function that fails returns NULL or false, and schema_why() gives the reason. `out` may then have
 *         a part of the result. */
#pragma once
#include "proto/schema_id.h"
#include "schema/work.h"

enum schema_type { SCHEMA_AVRO, SCHEMA_PROTOBUF, SCHEMA_JSON, SCHEMA_TYPES };

/* The base of a parsed schema. Each format's own struct begins with this struct. */
struct schema {
    const struct schema_format *format;
};

/* A schema that another schema refers to directly. The imported schema has the same format, and already
 * includes its own imports. */
struct schema_import {
    /* The name by which the importing schema refers to the import. In Avro that is a type's full name, in
     * protobuf the imported file's name, and in JSON Schema the URL in a $ref. */
    struct slice name;
    const struct schema *schema;
};

/* Describes the client that has posted a schema. Clients differ in how they number the messages of a protobuf
 * file, and these fields tell which numbering applies. See protobuf/indexes.c. */
struct schema_sender {
    struct slice client; /* the request's header Confluent-Client-Version, such as "python/2.16.2" */
    bool asks_to_normalize;
};

struct schema_source {
    /* The schema's text. For protobuf, either a .proto file or a FileDescriptorProto in base64. */
    struct slice text;
    const struct schema_import *imports;
    int n_imports;
    /* True if a registry has accepted this schema before. Mistakes that don't hinder the schema's use are
     * then tolerated. */
    bool is_stored;
    /* The client that has posted the schema. Leave it zeroed unless `text` is exactly what a serializer has
     * posted. */
    struct schema_sender sender;
};

enum schema_style {
    /* The text that the registry stores. It keeps everything but layout and comments, and leaves imported
     * types out. Parsing and printing this text gives the same text again. Equal texts get the same schema id
     * in all subjects, so the text shouldn't change between releases of weir. */
    SCHEMA_CANONICAL,
    /* Like the canonical text, but everything whose order has no meaning is sorted. Printing a normalized
     * text in the canonical style doesn't change it. */
    SCHEMA_NORMALIZED,
    /* For protobuf, a FileDescriptorProto in base64. For other formats, the canonical text. */
    SCHEMA_SERIALIZED,
    /* For Avro, the normalized text with the imported types defined inline. For other formats, the canonical
     * text. */
    SCHEMA_INLINED,
};

struct schema_format {
    const struct schema *(*parse)(struct schema_work *w, const struct schema_source *source);
    bool (*print)(struct schema_work *w, const struct schema *s, enum schema_style style, struct bytes *out);
    /* Returns true if a consumer with the schema `reader` can read records that were written with the schema
     * `writer`. Each error message names the field, and calls the two schemas "the reader" and "the
     * writer". */
    bool (*can_read)(struct schema_work *w, const struct schema *reader, const struct schema *writer);
    /* Converts a record's payload to one line of JSON, and appends that to `out`. The payload is the bytes
     * after the schema id. For protobuf, the payload begins with the message indexes. */
    bool (*decode)(struct schema_work *w, const struct schema *s, struct slice payload, struct bytes *out);
    /* Converts JSON to a record's payload, and appends that to `out`. For protobuf, `message` names a message
     * of the .proto file, and a null slice means the first message. */
    bool (*encode)(struct schema_work *w, const struct schema *s, struct slice message, struct slice json,
                   struct bytes *out);
    /* The format's own test of whether two schemas are the same, for identity.c. If this is NULL, two schemas
     * are the same if they print the same text. */
    bool (*is_same)(struct schema_work *w, const struct schema *posted, const struct schema *stored,
                    bool normalizes);
};
extern const struct schema_format avro_format, protobuf_format, json_schema_format;

/* Returns the format's name as in the REST API: AVRO, PROTOBUF or JSON. */
const char *schema_type_name(enum schema_type type);
bool schema_type_by_name(struct slice name, enum schema_type *out);
/* schema_parse() parses a schema of this format. schema_can_read() returns true if a consumer with the schema
 * `reader` can read records that were written with the schema `writer`. Both call the format's own function.
 * They also check that the text isn't too large, that all involved schemas have the same format, and that no
 * limit of the budget `w` was exceeded. */
const struct schema *schema_parse(struct schema_work *w, enum schema_type type,
                                  const struct schema_source *source);
bool schema_can_read(struct schema_work *w, const struct schema *reader, const struct schema *writer);

/* ---- Confluent's framing of a key or a value (proto/schema_id.h) ---- */

struct schema_frame {
    struct schema_id id;  /* zero if the record names no schema */
    struct slice payload; /* the bytes to pass to schema_format.decode() */
    /* True if the id was found at the beginning of a key or value of exactly 8 bytes. Those bytes may just as
     * well be a Java long without any schema. */
    bool may_be_long;
};
/* Splits a record's key or value (`data`) into the schema id and the payload. `header` is the value of the
 * record's last schema id header for this key or value, or a null slice if there is no such header. The
 * payload points into `data`, or is allocated from the arena. */
struct schema_frame schema_frame_read(struct slice data, struct slice header, struct arena *a);
void schema_frame_add(struct bytes *out, int32_t id);
