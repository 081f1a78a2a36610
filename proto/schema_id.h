/* Reads the reference by which a record names the schema of its key or its value, in the format of
 * Confluent's serializers. A reference has one of two forms:
 * - the byte 0, followed by the schema's id in four bytes
 * - the byte 1, followed by the schema's GUID in 16 bytes
 *
 * The reference is the value of the record's last header named __key_schema_id or __value_schema_id. If there
 * is no such header, or the header's value is null, the reference is at the beginning of the key or the
 * value. For protobuf, the message indexes follow the reference in either place. */
#pragma once
#include "proto/bigend.h"
#include "proto/uuid.h"

#define KEY_SCHEMA_HEADER   "__key_schema_id"
#define VALUE_SCHEMA_HEADER "__value_schema_id"

enum { SCHEMA_NUMBER_BYTES = 5, SCHEMA_GUID_BYTES = 17, GUID_TEXT_LEN = 36 };

/* Identifies a schema by its numeric id or by its GUID. At most one of the two fields is nonzero. The struct
 * has no padding, so its bytes can be the key of a map. */
struct schema_id {
    int32_t number;
    struct uuid guid;
};

static inline bool schema_id_is_none(struct schema_id id)
{
    return id.number == 0 && uuid_is_zero(id.guid);
}

/* Parses the schema reference at the beginning of `bytes`, and reads at most SCHEMA_GUID_BYTES. Returns a
 * zeroed id if there is no reference. A GUID is recognized only in a record header (`is_header`). Serializers
 * put no GUID in front of a key or a value, and many values without a schema happen to begin with the byte
 * 1. */
static inline struct schema_id schema_id_read(struct slice bytes, bool is_header)
{
    struct schema_id id = {0};

    if (bytes.len >= SCHEMA_NUMBER_BYTES && bytes.p[0] == 0 && bytes.p[1] <= INT8_MAX)
        id.number = (int32_t)get_be32(bytes.p + 1);
    else if (is_header && bytes.len >= SCHEMA_GUID_BYTES && bytes.p[0] == 1)
        memcpy(id.guid.b, bytes.p + 1, sizeof(id.guid.b));
    return id;
}

/* Returns true if the record header `name` must be dropped when a new record is derived from another record.
 * A schema id header may be passed on only if its key or value is copied unchanged (`copies_key`,
 * `copies_value`). If the key or value is encoded anew, the old header would make consumers decode the new
 * bytes with the wrong schema. */
static inline bool schema_header_is_stale(struct slice name, bool copies_key, bool copies_value)
{
    return (!copies_key && slice_eq(name, SLICE(KEY_SCHEMA_HEADER))) ||
           (!copies_value && slice_eq(name, SLICE(VALUE_SCHEMA_HEADER)));
}

/* Formats a GUID as a NUL-terminated text of hexadecimal digits in five groups, such as
 * 1c3bd0a2-77f1-09e4-5a6b-00c2d94e81f3. */
void guid_text(struct uuid guid, char text[GUID_TEXT_LEN + 1]);
bool guid_parse(struct slice text, struct uuid *out);
/* Formats the schema's id or GUID for a message to a person. Returns `text`. */
const char *schema_id_text(struct schema_id id, char text[GUID_TEXT_LEN + 1]);
