/* Sets default values in messages, compares messages, and finds APIs, message types and record types in the
 * generated tables. */
#include "base/check.h"
#include "proto/field.h"
#include <stdlib.h>

void proto_defaults(const struct proto_type *t, void *msg)
{
    memcpy(msg, t->defaults, t->size);
}

void *proto_new(const struct proto_type *t, struct arena *a, int32_t n)
{
    ASSERT(n >= 0);

    char *v = arena_alloc(a, (size_t)n * t->size);

    for (int32_t i = 0; v && i < n; i++)
        proto_defaults(t, v + (size_t)i * t->size);
    return v;
}

static bool value_equal(const struct proto_field *f, const void *a, const void *b)
{
    switch ((enum proto_kind)f->kind) {
    case PROTO_STRING:
    case PROTO_BYTES:
    case PROTO_RECORDS: {
        const struct slice *x = a, *y = b;

        return !x->p == !y->p && slice_eq(*x, *y); /* Null doesn't equal empty. */
    }
    case PROTO_STRUCT:
        return proto_equal(f->sub, a, b);
    default:
        return memcmp(a, b, proto_kind_size(f->kind)) == 0;
    }
}

static bool array_equal(const struct proto_field *f, const struct proto_array *a, const struct proto_array *b)
{
    size_t size = proto_item_size(f);

    if (a->n != b->n)
        return false;
    for (int32_t i = 0; i < a->n; i++) {
        if (!value_equal(f, (char *)a->v + (size_t)i * size, (char *)b->v + (size_t)i * size))
            return false;
    }
    return true;
}

static bool field_equal(const struct proto_field *f, const void *a, const void *b)
{
    if (f->flags & PROTO_ARRAY)
        return array_equal(f, a, b);
    if (f->flags & PROTO_POINTER) {
        const void *x = *(const proto_pointer *)a, *y = *(const proto_pointer *)b;

        return x && y ? proto_equal(f->sub, x, y) : x == y;
    }
    return value_equal(f, a, b);
}

bool proto_equal(const struct proto_type *t, const void *a, const void *b)
{
    for (int i = 0; i < t->n_fields; i++) {
        const struct proto_field *f = &t->fields[i];

        if (!field_equal(f, (const char *)a + f->offset, (const char *)b + f->offset))
            return false;
    }
    return true;
}

static bool are_all_fields_default(const struct proto_type *t, const void *msg)
{
    for (int i = 0; i < t->n_fields; i++) {
        const struct proto_field *f = &t->fields[i];

        if (!proto_field_is_default(f, (const char *)msg + f->offset))
            return false;
    }
    return true;
}

bool proto_field_is_default(const struct proto_field *f, const void *at)
{
    const bool is_null_by_default = f->flags & PROTO_NULL_DEFAULT;

    if (f->flags & PROTO_ARRAY)
        return ((const struct proto_array *)at)->n == (is_null_by_default ? -1 : 0);
    if (f->flags & PROTO_POINTER) {
        const void *sub = *(const proto_pointer *)at;

        if (is_null_by_default)
            return !sub;
        return sub && are_all_fields_default(f->sub, sub);
    }
    switch ((enum proto_kind)f->kind) {
    case PROTO_STRING:
    case PROTO_BYTES:
    case PROTO_RECORDS: {
        const struct slice *s = at;

        return s->len == 0 && (s->p == NULL) == is_null_by_default;
    }
    case PROTO_STRUCT:
        return are_all_fields_default(f->sub, at);
    case PROTO_UUID:
        return uuid_is_zero(*(const struct uuid *)at);
    default:
        return memcmp(at, &f->number, proto_kind_size(f->kind)) == 0;
    }
}

const struct proto_field *proto_field_find(const struct proto_type *t, const char *name)
{
    for (int i = 0; i < t->n_fields; i++)
        if (strcmp(t->fields[i].name, name) == 0)
            return &t->fields[i];
    return NULL;
}

static int compare_api_key(const void *key, const void *api)
{
    return *(const int16_t *)key - ((const struct proto_api *)api)->key;
}

const struct proto_api *proto_api(int16_t key)
{
    /* The first keys, such as those of Produce and Fetch, have no gaps, and are their own indexes. */
    if (key >= 0 && key < proto_apis_n && proto_apis[key].key == key)
        return &proto_apis[key];
    return bsearch(&key, proto_apis, (size_t)proto_apis_n, sizeof proto_apis[0], compare_api_key);
}

const struct proto_type *proto_type_find(struct slice name)
{
    for (int i = 0; i < proto_types_n; i++) {
        if (slice_eq(name, SLICE(proto_types[i]->name)))
            return proto_types[i];
    }
    return NULL;
}

const struct proto_record *proto_record_find(struct slice topic, int16_t type)
{
    for (int i = 0; i < proto_records_n; i++) {
        if (proto_records[i].type == type && slice_eq(topic, SLICE(proto_records[i].topic)))
            return &proto_records[i];
    }
    return NULL;
}
