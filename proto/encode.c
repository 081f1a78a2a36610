/* Encodes messages by their tables, without computing their sizes first. The length of a tagged field is
 * filled in when the field is complete. */
#include "base/check.h"
#include "proto/bigend.h"
#include "proto/field.h"
#include "proto/varint.h"

const uint8_t proto_elsewhere[1];

enum { GROW_BYTES = 512 };

struct enc {
    uint8_t *p, *end; /* free space in `out` */
    struct bytes *out;
    size_t begin; /* where this message begins in `out` */
    struct proto_cuts *cuts;
    const struct proto_place *place;
    enum err err;
    int version;
    bool flexible;
};

static void encode_struct(struct enc *e, const struct proto_type *t, const void *msg);

static void fail_encoding(struct enc *e, enum err err)
{
    if (!e->err)
        e->err = err;
}

/* Makes room for `len` bytes and GROW_BYTES more. While a message is encoded, out->len includes the free
 * space, and only e->p tells how much has been written. */
static void grow_output(struct enc *e, size_t len)
{
    e->out->len = (size_t)(e->p - e->out->p);
    e->p = bytes_more(e->out, len + GROW_BYTES);
    e->end = e->p + len + GROW_BYTES;
}

/* Ensures that len bytes can be written at e->p. */
static inline void reserve_output(struct enc *e, size_t len)
{
    if ((size_t)(e->end - e->p) < len)
        grow_output(e, len);
}

static inline void put_number(struct enc *e, size_t len, uint64_t v)
{
    reserve_output(e, 8);
    switch (len) {
    case 1:
        e->p[0] = (uint8_t)v;
        break;
    case 2:
        put_be16(e->p, (uint16_t)v);
        break;
    case 4:
        put_be32(e->p, (uint32_t)v);
        break;
    default:
        put_be64(e->p, v);
    }
    e->p += len;
}

static inline void put_varint(struct enc *e, uint32_t v)
{
    reserve_output(e, VARINT32_MAX);
    e->p = varint_write(e->p, v);
}

static void put_bytes(struct enc *e, const void *p, size_t len)
{
    reserve_output(e, len);
    if (len)
        memcpy(e->p, p, len);
    e->p += len;
}

/* Writes a length or a count; -1 means null. */
static void put_length(struct enc *e, bool compact, size_t width, int64_t len)
{
    if (compact)
        put_varint(e, (uint32_t)(len + 1));
    else
        put_number(e, width, (uint64_t)len);
}

static bool check_nullable(struct enc *e, const struct proto_field *f)
{
    if (!proto_in(f->nullable, e->version))
        fail_encoding(e, E_UNSUPPORTED_VERSION);
    return !e->err;
}

/* Leaves `records` out of the output and notes where they belong, so that the caller can send them without a
 * copy. */
static void add_cut(struct enc *e, struct slice records)
{
    struct proto_cuts *c = e->cuts;

    if (c->n == c->capacity) {
        int capacity = c->capacity ? 2 * c->capacity : 8;
        struct proto_cut *v = arena_array(c->arena, struct proto_cut, capacity);

        if (!v) {
            fail_encoding(e, E_NOMEM);
            return;
        }
        if (c->n)
            memcpy(v, c->v, (size_t)c->n * sizeof *v);
        c->v = v;
        c->capacity = capacity;
    }
    c->v[c->n++] = (struct proto_cut){.at = (size_t)(e->p - e->out->p), .records = records};
    c->len += records.len;
}

/* Encodes a string, bytes or records. `nullable` is false for an element of an array, which may never be
 * null. */
static void encode_slice(struct enc *e, const struct proto_field *f, bool nullable, const struct slice *s)
{
    bool compact = e->flexible && !(f->flags & PROTO_NEVER_COMPACT);
    size_t width = f->kind == PROTO_STRING ? 2 : 4;

    if (!s->p) {
        if (!nullable)
            fail_encoding(e, E_UNSUPPORTED_VERSION);
        else if (check_nullable(e, f))
            put_length(e, compact, width, -1);
        return;
    }
    if (s->len > (f->kind == PROTO_STRING ? PROTO_STRING_MAX : INT32_MAX)) {
        fail_encoding(e, E_MESSAGE_TOO_LARGE);
        return;
    }
    put_length(e, compact, width, (int64_t)s->len);

    const bool may_cut = f->kind == PROTO_RECORDS && e->cuts && e->cuts->arena;

    if (may_cut && (s->p == PROTO_ELSEWHERE || s->len >= PROTO_CUT_MIN)) {
        add_cut(e, *s);
        return;
    }
    ASSERT(s->p != PROTO_ELSEWHERE);
    if (e->cuts && e->cuts->max && (size_t)(e->p - e->out->p) - e->begin + s->len > e->cuts->max)
        fail_encoding(e, E_NOMEM);
    if (!e->err)
        put_bytes(e, s->p, s->len);
}

static void encode_value(struct enc *e, const struct proto_field *f, bool nullable, const void *at)
{
    switch ((enum proto_kind)f->kind) {
    case PROTO_BOOL:
        put_number(e, 1, *(const bool *)at);
        break;
    case PROTO_INT8:
        put_number(e, 1, *(const uint8_t *)at);
        break;
    case PROTO_INT16:
    case PROTO_UINT16:
        if (f->flags & PROTO_ERROR_CODE && e->cuts && !e->cuts->error)
            e->cuts->error = *(const int16_t *)at;
        put_number(e, 2, *(const uint16_t *)at);
        break;
    case PROTO_INT32:
    case PROTO_UINT32:
        put_number(e, 4, *(const uint32_t *)at);
        break;
    case PROTO_INT64:
        put_number(e, 8, *(const uint64_t *)at);
        break;
    case PROTO_FLOAT64: {
        uint64_t bits;

        memcpy(&bits, at, 8);
        put_number(e, 8, bits);
        break;
    }
    case PROTO_UUID:
        put_bytes(e, at, 16);
        break;
    case PROTO_STRING:
    case PROTO_BYTES:
    case PROTO_RECORDS:
        encode_slice(e, f, nullable, at);
        break;
    case PROTO_STRUCT:
        encode_struct(e, f->sub, at);
        break;
    }
}

static void encode_array(struct enc *e, const struct proto_field *f, const struct proto_array *a)
{
    size_t size = proto_item_size(f);

    if (a->n < 0 && !check_nullable(e, f))
        return;
    put_length(e, e->flexible, 4, a->n);
    if (a->v == PROTO_ELSEWHERE) {
        ASSERT(e->cuts);
        add_cut(e, slice_of(PROTO_ELSEWHERE, e->cuts->elements));
        return;
    }
    for (int32_t i = 0; i < a->n && !e->err; i++)
        encode_value(e, f, false, (char *)a->v + (size_t)i * size);
}

/* Encodes the explainer's message for an error code. Without one, the field is null if it can be, because
 * Java's client would show an empty message in place of its own text. This isn't inlined, so that only a response with an error pays for the buffer on the stack. */
static __attribute__((noinline)) void encode_explanation(struct enc *e, const struct proto_field *f,
                                                         int16_t code)
{
    char buffer[PROTO_MESSAGE_MAX];
    const struct slice text = e->cuts->explainer->explain(e->cuts->explainer, code, e->place, buffer);
    const struct slice empty = SLICE("");

    encode_slice(e, f, true, text.p || proto_in(f->nullable, e->version) ? &text : &empty);
}

/* Encodes the message of an error code. If the handler has given none, the explainer may supply one. */
static void encode_error_message(struct enc *e, const struct proto_field *f, const struct slice *message)
{
    const int16_t code = *(const int16_t *)((const char *)e->place->value + f->code_offset);

    if (code && message->len == 0 && e->cuts && e->cuts->explainer)
        encode_explanation(e, f, code);
    else
        encode_slice(e, f, true, message);
}

/* Returns the byte before a nullable struct: 1 if the struct follows. Null is -1, but 0 in a tagged field. */
static uint8_t presence_byte(const struct enc *e, const struct proto_field *f, bool is_present)
{
    if (is_present)
        return 1;
    return proto_in(f->tagged, e->version) ? 0 : 255;
}

static void encode_field(struct enc *e, const struct proto_field *f, const void *at)
{
    if (f->flags & PROTO_ARRAY) {
        encode_array(e, f, at);
    } else if (f->flags & PROTO_POINTER) {
        const void *sub = *(const proto_pointer *)at;

        if (!sub && !check_nullable(e, f))
            return;
        put_number(e, 1, presence_byte(e, f, sub != NULL));
        if (sub)
            encode_struct(e, f->sub, sub);
    } else if (f->flags & PROTO_ERROR_MESSAGE) {
        encode_error_message(e, f, at);
    } else {
        encode_value(e, f, true, at);
    }
}

static bool should_write_tag(const struct enc *e, const struct proto_field *f, const void *msg)
{
    return proto_in(f->tagged, e->version) && !proto_field_is_default(f, (const char *)msg + f->offset);
}

/* Encodes a tagged field: its tag, its length, and the field. The length is known only afterwards. So one
 * byte is kept for the length, and the field is moved if the length needs more. */
static void encode_tag(struct enc *e, const struct proto_field *f, const void *msg)
{
    put_varint(e, f->tag);

    const size_t at = (size_t)(e->p - e->out->p); /* a position, because the buffer may move */

    put_number(e, 1, 0);
    encode_field(e, f, (const char *)msg + f->offset);

    const size_t len = (size_t)(e->p - e->out->p) - at - 1;
    const size_t width = varint_size(len);

    if (width > 1) {
        reserve_output(e, width);
        memmove(e->out->p + at + width, e->out->p + at + 1, len);
        e->p += width - 1;
    }
    (void)varint_write(e->out->p + at, len);
}

/* Returns the field to write that has the lowest tag above `last`. Tagged fields must be written in the order
 * of their tags. */
static const struct proto_field *next_tagged_field(const struct enc *e, const struct proto_type *t,
                                                   const void *msg, int last)
{
    const struct proto_field *next = NULL;

    for (int i = 0; i < t->n_fields; i++) {
        const struct proto_field *f = &t->fields[i];

        if (f->tag > last && (!next || f->tag < next->tag) && should_write_tag(e, f, msg))
            next = f;
    }
    return next;
}

static void encode_tags(struct enc *e, const struct proto_type *t, const void *msg, uint32_t n)
{
    int last = -1;

    put_varint(e, n);
    for (; n > 0; n--) {
        const struct proto_field *f = next_tagged_field(e, t, msg, last);

        encode_tag(e, f, msg);
        last = f->tag;
    }
}

/* Returns true if the field has its default. Most fields that are asked about were never set, so comparing
 * their bytes with the table of defaults is enough. A pointer's default isn't in that table. */
static inline bool is_default(const struct proto_type *t, const struct proto_field *f, const void *at)
{
    if (!(f->flags & PROTO_POINTER) && memcmp(at, (const char *)t->defaults + f->offset, f->size) == 0)
        return true;
    return proto_field_is_default(f, at);
}

/* Writes the fields that this version has, and then the tagged fields that don't have their defaults. A field
 * that the version lacks must have its default, unless it is ignorable. The two usual kinds of integer have a
 * fast path. */
static void encode_struct(struct enc *e, const struct proto_type *t, const void *msg)
{
    const int version = e->version;
    const struct proto_field *f = t->fields; /* NULL if there are no fields */
    const struct proto_place place = {.type = t, .value = msg, .outer = e->place};
    uint32_t n_tags = 0;

    e->place = &place;
    for (int left = t->n_fields; left > 0; left--, f++) {
        const void *at = (const char *)msg + f->offset;

        if (!proto_in(f->versions, version)) {
            if (!(f->flags & PROTO_IGNORABLE) && !is_default(t, f, at))
                fail_encoding(e, E_UNSUPPORTED_VERSION);
        } else if (proto_in(f->tagged, version)) {
            n_tags += !is_default(t, f, at);
        } else if (proto_is_single(f, PROTO_INT64)) {
            put_number(e, 8, *(const uint64_t *)at);
        } else if (proto_is_single(f, PROTO_INT32)) {
            put_number(e, 4, *(const uint32_t *)at);
        } else {
            encode_field(e, f, at);
        }
    }
    if (e->flexible)
        encode_tags(e, t, msg, n_tags);
    e->place = place.outer;
}

enum err proto_encode(const struct proto_type *t, int version, const void *msg, struct bytes *out,
                      struct proto_cuts *cuts)
{
    size_t before = out->len;
    struct enc e = {.out = out, .begin = before, .cuts = cuts, .version = version};

    if (!proto_in(t->versions, version))
        return E_UNSUPPORTED_VERSION;
    e.flexible = proto_in(t->flexible, version);
    e.p = bytes_more(out, GROW_BYTES);
    e.end = e.p + GROW_BYTES;
    encode_struct(&e, t, msg);
    out->len = (size_t)(e.p - out->p);
    if (!e.err && out->len - before + (cuts ? cuts->len : 0) > INT32_MAX)
        e.err = E_MESSAGE_TOO_LARGE;
    if (e.err)
        out->len = before;
    return e.err;
}
