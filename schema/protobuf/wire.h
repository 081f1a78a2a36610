/* Reads and writes fields in protobuf's binary encoding, for Kafka records and for the options in
 * descriptors. A number of any type is held in a uint64_t, as tokens.h describes.
 *
 * Memory: values are allocated from the work's arena, and point into the input. */
#pragma once
#include "schema/protobuf/model.h"

#define PB_DURATION_MAX_S 315576000000

struct pb_raw {
    int32_t tag; /* the field's number */
    enum pb_wire wire;
    uint64_t number;
    struct slice bytes;
};
/* Parses one encoded field from the front of *rest, and advances *rest. Returns false if no field is left, or
 * the field is malformed. No error message is added to `w`. */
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

/* Reads the fields of an encoded message, without descending into nested messages. It follows the rules of
 * protobuf's libraries: the last value of a field, of a oneof or of a map's key wins, and repeated
 * occurrences of a message field are merged. Unknown fields are dropped, and so are zero values of fields
 * without presence. The result is sorted by field, and a map's entries by key. */
bool pb_read(struct schema_work *w, const struct pb_file *file, const struct pb_node *type,
             struct slice bytes, struct pb_values *out);
/* Returns the field's value among `values`, or the zero of the field's type if the field has no value. */
struct pb_value pb_value_of(const struct pb_values *values, const struct pb_node *field);
/* Returns the index after the last value that belongs to the same field as the value at the index `at`. */
int pb_run_end(const struct pb_values *values, int at);

void pb_put_varint(struct bytes *out, uint64_t number);
/* Appends a number as an element of a packed field, so without a tag. */
void pb_put_packed(struct bytes *out, const struct pb_node *field, uint64_t number);
void pb_put_number(struct bytes *out, const struct pb_node *field, uint64_t number);
void pb_put_bytes(struct bytes *out, const struct pb_node *field, struct slice bytes);
/* pb_open() and pb_close() enclose the content of a nested message, a group or a packed field. pb_open()
 * appends the field's tag, and the caller then appends the content. pb_close() inserts the content's length,
 * or ends the group. Pass the result of pb_open() as `opened`. */
size_t pb_open(struct bytes *out, const struct pb_node *field);
bool pb_close(struct schema_work *w, struct bytes *out, const struct pb_node *field, size_t opened);
