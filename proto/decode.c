/* Decodes messages by their tables. After the first error the input counts as empty, so every later read
 * fails too. A loop therefore needs only one error check per iteration. */
#include "base/text/utf8.h"
#include "proto/bigend.h"
#include "proto/field.h"
#include "proto/varint.h"

struct dec {
    const uint8_t *p, *end;
    struct arena *arena;
    int64_t elements; /* how many more elements the message may have (proto_request.elements_max) */
    enum err err;
    int version;
    bool flexible;
    bool repairs_strings;
};

static void decode_struct(struct dec *d, const struct proto_type *t, void *msg);

static void fail_decoding(struct dec *d, enum err err)
{
    if (!d->err)
        d->err = err;
    d->p = d->end;
}

static size_t bytes_left(const struct dec *d)
{
    return (size_t)(d->end - d->p);
}

/* Charges n elements to the budget. Returns false if decoding has failed. */
static bool charge_elements(struct dec *d, int64_t n)
{
    d->elements -= n;
    if (d->elements < 0)
        fail_decoding(d, E_NOMEM);
    return !d->err;
}

/* Consumes len bytes and returns them, or NULL if the input is too short. */
static const uint8_t *take_bytes(struct dec *d, size_t len)
{
    const uint8_t *p = d->p;

    if (bytes_left(d) < len) {
        fail_decoding(d, E_TRUNCATED);
        return NULL;
    }
    d->p += len;
    return p;
}

static uint32_t take_varint(struct dec *d)
{
    uint32_t v = 0;

    if (!varint32_read(&d->p, d->end, &v))
        fail_decoding(d, bytes_left(d) < VARINT32_MAX ? E_TRUNCATED : E_MALFORMED);
    return v;
}

static inline uint64_t take_number(struct dec *d, size_t len)
{
    const uint8_t *p = take_bytes(d, len);

    if (!p)
        return 0;
    switch (len) {
    case 1:
        return p[0];
    case 2:
        return get_be16(p);
    case 4:
        return get_be32(p);
    default:
        return get_be64(p);
    }
}

/* Reads a length or a count: a varint if compact, otherwise `width` bytes. A negative result means null. */
static int64_t take_length(struct dec *d, bool compact, size_t width)
{
    if (compact)
        return (int64_t)take_varint(d) - 1;
    return width == 2 ? (int16_t)take_number(d, 2) : (int32_t)take_number(d, 4);
}

static void fail_unless_nullable(struct dec *d, const struct proto_field *f)
{
    if (!proto_in(f->nullable, d->version))
        fail_decoding(d, E_MALFORMED);
}

enum err proto_repair_string(struct arena *a, struct slice *s)
{
    struct bytes valid;
    enum err err = E_OK;

    if (s->len == 0 || utf8_ok(*s))
        return E_OK;
    bytes_init(&valid, a->heap);
    utf8_add(&valid, *s);

    uint8_t *copy = arena_alloc(a, valid.len);

    if (!copy)
        err = E_NOMEM;
    else if (valid.len > PROTO_STRING_MAX)
        err = E_MALFORMED;
    else
        *s = slice_of(memcpy(copy, valid.p, valid.len), valid.len);
    bytes_drop(&valid);
    return err;
}

/* Decodes a string, bytes or records. `nullable` is false for an element of an array, which may never be
 * null, even if the array may. */
static void decode_slice(struct dec *d, const struct proto_field *f, bool nullable, struct slice *out)
{
    bool compact = d->flexible && !(f->flags & PROTO_NEVER_COMPACT);
    int64_t len = take_length(d, compact, f->kind == PROTO_STRING ? 2 : 4);

    *out = SLICE_NULL;
    if (d->err)
        return;
    if (f->kind == PROTO_STRING && len > PROTO_STRING_MAX)
        fail_decoding(d, E_MALFORMED); /* the compact form could be longer, but Kafka's strings are not */
    else if (len >= 0)
        *out = slice_of(take_bytes(d, (size_t)len), (size_t)len);
    else if (nullable)
        fail_unless_nullable(d, f);
    else
        fail_decoding(d, E_MALFORMED);
    if (f->kind == PROTO_STRING && d->repairs_strings && !d->err) {
        const enum err err = proto_repair_string(d->arena, out);

        if (err)
            fail_decoding(d, err);
    }
    if (f->kind != PROTO_RECORDS && out->len >= PROTO_ELEMENT_BYTES)
        (void)charge_elements(d, (int64_t)(out->len / PROTO_ELEMENT_BYTES));
}

static void decode_value(struct dec *d, const struct proto_field *f, bool nullable, void *at)
{
    const uint8_t *p;

    switch ((enum proto_kind)f->kind) {
    case PROTO_BOOL:
        *(bool *)at = take_number(d, 1) != 0;
        break;
    case PROTO_INT8:
        *(int8_t *)at = (int8_t)take_number(d, 1);
        break;
    case PROTO_INT16:
    case PROTO_UINT16:
        *(uint16_t *)at = (uint16_t)take_number(d, 2);
        break;
    case PROTO_INT32:
    case PROTO_UINT32:
        *(uint32_t *)at = (uint32_t)take_number(d, 4);
        break;
    case PROTO_INT64:
        *(uint64_t *)at = take_number(d, 8);
        break;
    case PROTO_FLOAT64: {
        uint64_t bits = take_number(d, 8);

        memcpy(at, &bits, 8);
        break;
    }
    case PROTO_UUID:
        p = take_bytes(d, 16);
        if (p)
            memcpy(at, p, 16);
        break;
    case PROTO_STRING:
    case PROTO_BYTES:
    case PROTO_RECORDS:
        decode_slice(d, f, nullable, at);
        break;
    case PROTO_STRUCT:
        decode_struct(d, f->sub, at);
        break;
    }
}

/* Returns the fewest bytes that an element of this array takes in the input. So a count that the input can't
 * have is refused before the array is allocated. */
static size_t min_element_size(const struct dec *d, const struct proto_field *f)
{
    switch ((enum proto_kind)f->kind) {
    case PROTO_STRING:
        return d->flexible ? 1 : 2;
    case PROTO_BYTES:
    case PROTO_RECORDS:
        return d->flexible ? 1 : 4;
    case PROTO_STRUCT:
        return f->sub->wire_min;
    default:
        return proto_kind_size(f->kind);
    }
}

static void decode_array(struct dec *d, const struct proto_field *f, struct proto_array *out)
{
    int64_t n = take_length(d, d->flexible, 4);
    size_t size = proto_item_size(f);

    *out = (struct proto_array){.n = n < 0 ? -1 : 0};
    if (d->err || n == 0)
        return;
    if (n < 0) {
        fail_unless_nullable(d, f);
        return;
    }
    if ((uint64_t)n > bytes_left(d) / min_element_size(d, f)) {
        fail_decoding(d, E_TRUNCATED);
        return;
    }
    if (!charge_elements(d, n))
        return;
    out->v = arena_alloc(d->arena, (size_t)n * size);
    if (!out->v) {
        fail_decoding(d, E_NOMEM);
        return;
    }
    out->n = (int32_t)n;
    for (char *at = out->v, *end = at + (size_t)n * size; at < end && !d->err; at += size)
        decode_value(d, f, false, at);
}

/* Reads the byte before a nullable struct, and returns true if the struct follows. That byte is -1 for null
 * or 1, but in a tagged field it is a varint, 0 or 1. */
static bool take_presence_byte(struct dec *d, const struct proto_field *f)
{
    if (proto_in(f->tagged, d->version))
        return take_varint(d) > 0;
    return (int8_t)take_number(d, 1) >= 0;
}

static void decode_pointer(struct dec *d, const struct proto_field *f, proto_pointer *out)
{
    *out = NULL;
    if (!take_presence_byte(d, f)) {
        fail_unless_nullable(d, f);
        return;
    }
    if (d->err)
        return;
    *out = arena_alloc(d->arena, f->sub->size);
    if (*out)
        decode_struct(d, f->sub, *out);
    else
        fail_decoding(d, E_NOMEM);
}

static void decode_field(struct dec *d, const struct proto_field *f, void *at)
{
    if (f->flags & PROTO_ARRAY)
        decode_array(d, f, at);
    else if (f->flags & PROTO_POINTER)
        decode_pointer(d, f, at);
    else
        decode_value(d, f, true, at);
}

static const struct proto_field *find_tagged_field(const struct dec *d, const struct proto_type *t,
                                                   uint32_t tag)
{
    for (int i = 0; t->n_tags && i < t->n_fields; i++) {
        if (t->fields[i].tag == tag && proto_in(t->fields[i].tagged, d->version))
            return &t->fields[i];
    }
    return NULL;
}

/* Decodes the tagged fields, and skips unknown ones. A known field must have exactly its declared length. */
static void decode_tags(struct dec *d, const struct proto_type *t, void *msg)
{
    const uint8_t *outer_end = d->end;

    for (uint32_t n = take_varint(d); n > 0 && charge_elements(d, 1); n--) {
        const uint32_t tag = take_varint(d);
        const uint32_t len = take_varint(d);
        const struct proto_field *f = find_tagged_field(d, t, tag);

        if (!f) {
            (void)take_bytes(d, len);
            continue;
        }
        if (len > bytes_left(d)) {
            fail_decoding(d, E_TRUNCATED);
            return;
        }
        d->end = d->p + len; /* The field must not read beyond its own bytes. */
        decode_field(d, f, (char *)msg + f->offset);
        if (d->p != d->end)
            fail_decoding(d, E_MALFORMED);
        d->end = outer_end;
        if (d->err) /* After an error the input must be empty, also up to the restored end. */
            fail_decoding(d, d->err);
    }
}

/* Gives its default to a nullable struct that the input doesn't have, if that default isn't null. The table
 * of defaults can't hold such a struct, because the struct needs memory from the arena. */
static void allocate_absent_struct(struct dec *d, const struct proto_field *f, void *at)
{
    *(proto_pointer *)at = proto_new(f->sub, d->arena, 1);
    if (!*(proto_pointer *)at)
        fail_decoding(d, E_NOMEM);
}

/* Begins with the defaults, and reads the fields that this version has. Tagged fields come last. The two
 * usual kinds of integer have a fast path. */
static void decode_struct(struct dec *d, const struct proto_type *t, void *msg)
{
    const int version = d->version;
    const struct proto_field *f = t->fields; /* NULL if there are no fields */

    memcpy(msg, t->defaults, t->size);
    for (int left = t->n_fields; left > 0; left--, f++) {
        void *at = (char *)msg + f->offset;

        if (!proto_in(f->versions, version) || proto_in(f->tagged, version)) {
            if ((f->flags & (PROTO_POINTER | PROTO_NULL_DEFAULT)) == PROTO_POINTER)
                allocate_absent_struct(d, f, at);
        } else if (proto_is_single(f, PROTO_INT64)) {
            *(uint64_t *)at = take_number(d, 8);
        } else if (proto_is_single(f, PROTO_INT32)) {
            *(uint32_t *)at = (uint32_t)take_number(d, 4);
        } else {
            decode_field(d, f, at);
        }
    }
    if (d->flexible)
        decode_tags(d, t, msg);
}

static enum err decode_message(struct dec d, const struct proto_type *t, int version, struct slice in,
                               void *msg, size_t *used)
{
    d.p = in.p;
    d.end = in.len ? in.p + in.len : in.p;
    d.version = version;
    *used = 0;
    if (!proto_in(t->versions, version))
        return E_UNSUPPORTED_VERSION;
    d.flexible = proto_in(t->flexible, version);
    decode_struct(&d, t, msg);
    if (d.err)
        return d.err;
    *used = (size_t)(d.p - in.p);
    return E_OK;
}

enum err proto_decode_from_client(const struct proto_type *t, int version, struct slice in, struct arena *a,
                                  int64_t elements, void *msg, size_t *used)
{
    const struct dec d = {.arena = a, .elements = elements, .repairs_strings = a != NULL};

    return decode_message(d, t, version, in, msg, used);
}

enum err proto_decode_prefix(const struct proto_type *t, int version, struct slice in, struct arena *a,
                             void *msg, size_t *used)
{
    return decode_message((struct dec){.arena = a, .elements = INT64_MAX}, t, version, in, msg, used);
}

enum err proto_decode(const struct proto_type *t, int version, struct slice in, struct arena *a, void *msg)
{
    size_t used;
    enum err err = proto_decode_prefix(t, version, in, a, msg, &used);

    return !err && used != in.len ? E_MALFORMED : err;
}
