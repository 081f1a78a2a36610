/* Helpers for working with the generated tables that describe the fields of Kafka's messages (wire.h).
 * Private to decode.c, encode.c, json.c and value.c. */
#pragma once
#include "proto/wire.h"

/* The longest string in the protocol, in bytes. It also applies to compact strings. */
enum { PROTO_STRING_MAX = 32767 };

/* The type through which generic code accesses any message field that is a pointer to a struct. */
typedef void *proto_pointer __attribute__((may_alias));

/* The type through which generic code accesses any message field that is an array. */
struct __attribute__((may_alias)) proto_array {
    void *v;
    int32_t n;
};

static inline size_t proto_kind_size(int kind)
{
    static const uint8_t sizes[] = {
        [PROTO_BOOL] = 1,
        [PROTO_INT8] = 1,
        [PROTO_INT16] = 2,
        [PROTO_UINT16] = 2,
        [PROTO_INT32] = 4,
        [PROTO_UINT32] = 4,
        [PROTO_INT64] = 8,
        [PROTO_FLOAT64] = 8,
        [PROTO_UUID] = 16,
        [PROTO_STRING] = sizeof(struct slice),
        [PROTO_BYTES] = sizeof(struct slice),
        [PROTO_RECORDS] = sizeof(struct slice),
    };

    return sizes[kind];
}

/* Returns the size in memory of the field's value, or of one element if the field is an array. */
static inline size_t proto_item_size(const struct proto_field *f)
{
    return f->kind == PROTO_STRUCT ? f->sub->size : proto_kind_size(f->kind);
}

/* Returns true if the field is a single value of this kind, and not an array. The loops over a struct's
 * fields use this for a fast path: most fields are integers of 32 or 64 bits, and a Fetch has thousands of
 * them. */
static inline bool proto_is_single(const struct proto_field *f, enum proto_kind kind)
{
    return f->kind == kind && !(f->flags & PROTO_ARRAY);
}

bool proto_field_is_default(const struct proto_field *f, const void *at);

/* Finds a top-level field of the type by the name that it has in Kafka's JSON schema. Returns NULL if there
 * is no such field. */
const struct proto_field *proto_field_find(const struct proto_type *t, const char *name);
