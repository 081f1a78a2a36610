/* How a record names the schema of its key or its value, as Confluent's serializers do it:
 *
 *     0, and the id in four bytes       or       1, and the GUID in 16 bytes
 *
 * These bytes are the value of the record's last header __key_schema_id or __value_schema_id. Only if there is no such header, or if its
 * value is null, they stand in front of the key or the value. Protobuf's message indexes follow them in either place. */
#pragma once
#include "proto/bigend.h"
#include "proto/uuid.h"

#define KEY_SCHEMA_HEADER   "__key_schema_id"
#define VALUE_SCHEMA_HEADER "__value_schema_id"

enum { SCHEMA_NUMBER_BYTES = 5, SCHEMA_GUID_BYTES = 17, GUID_TEXT_LEN = 36 };

/* At most one of the two isn't zero. It has no padding, so it can be the key of a map. */
struct schema_id {
    int32_t number;
    struct uuid guid;
};

static inline bool schema_id_is_none(struct schema_id id)
{
    return id.number == 0 && uuid_is_zero(id.guid);
}

/* Reads no more than SCHEMA_GUID_BYTES. In front of a key or a value only a number counts: serializers put no GUID there, and many
 * values without a schema begin with a 1. */
static inline struct schema_id schema_id_read(struct slice bytes, bool is_header)
{
    struct schema_id id = {0};

    if (bytes.len >= SCHEMA_NUMBER_BYTES && bytes.p[0] == 0 && bytes.p[1] <= INT8_MAX)
        id.number = (int32_t)get_be32(bytes.p + 1);
    else if (is_header && bytes.len >= SCHEMA_GUID_BYTES && bytes.p[0] == 1)
        memcpy(id.guid.b, bytes.p + 1, sizeof(id.guid.b));
    return id;
}

/* Whoever encodes a key or a value owns its header. A header from elsewhere would make readers decode the new bytes with the schema of
 * other bytes. So it may be passed on only with a key or a value that is copied as it is. */
static inline bool schema_header_is_stale(struct slice name, bool copies_key, bool copies_value)
{
    return (!copies_key && slice_eq(name, SLICE(KEY_SCHEMA_HEADER))) ||
           (!copies_value && slice_eq(name, SLICE(VALUE_SCHEMA_HEADER)));
}

/* A GUID's text has hexadecimal digits in five groups, as in 1c3bd0a2-77f1-09e4-5a6b-00c2d94e81f3. It ends with a NUL. */
void guid_text(struct uuid guid, char text[GUID_TEXT_LEN + 1]);
bool guid_parse(struct slice text, struct uuid *out);
/* for messages; returns `text` */
const char *schema_id_text(struct schema_id id, char text[GUID_TEXT_LEN + 1]);
