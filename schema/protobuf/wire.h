/* Reads and writes the fields of encoded messages, for records and for options. Numbers are held as in tokens.h.
 * Memory: values lie in the work's arena, and point into the input. */
#pragma once
#include "schema/protobuf/model.h"

#define PB_DURATION_MAX_S 315576000000

struct pb_raw {
    int32_t tag; /* the field's number */
    enum pb_wire wire;
    uint64_t number;
    struct slice bytes;
};
/* Takes one field from `rest`. False: there is none, or it is malformed; no problem is added. */
bool pb_take_raw(struct schema_work *w, struct slice *rest, struct pb_raw *out);

struct pb_value {
    const struct pb_node *field;
    union {
        uint64_t number;
        uint8_t *p;
    };
    uint32_t len;
    int order;
};
struct pb_values {
    VECTOR(struct pb_value);
    bool has_overwritten, has_unknown_constant;
};

static inline struct slice pb_bytes(struct pb_value v)
{
    return v.len > 0 ? slice_of(v.p, v.len) : SLICE("");
}

/* Reads one level of a message as protobuf's libraries do: the last value of a field, a oneof or a map's key counts, the parts of a
 * message are merged, and unknown fields and zeros without presence are dropped. The values are sorted by field, and maps by key. */
bool pb_read(struct schema_work *w, const struct pb_file *file, const struct pb_node *type,
             struct slice bytes, struct pb_values *out);
/* Returns the field's zero if it has no value. */
struct pb_value pb_value_of(const struct pb_values *values, const struct pb_node *field);
int pb_run_end(const struct pb_values *values, int at); /* the index after the last value of the same field */

void pb_put_varint(struct bytes *out, uint64_t number);
void pb_put_packed(struct bytes *out, const struct pb_node *field, uint64_t number); /* without a tag */
void pb_put_number(struct bytes *out, const struct pb_node *field, uint64_t number);
void pb_put_bytes(struct bytes *out, const struct pb_node *field, struct slice bytes);
/* These enclose a message, a group or packed numbers. */
size_t pb_open(struct bytes *out, const struct pb_node *field);
bool pb_close(struct schema_work *w, struct bytes *out, const struct pb_node *field, size_t opened);
