#include "schema/protobuf/wire.h"
#include "proto/varint.h"
#include <stdlib.h>

enum { VALUE_STEPS = 4, COPIED_BYTES_PER_STEP = 256 };

static size_t fixed_len(enum pb_wire wire)
{
    return wire == WIRE_FIXED32 ? 4 : 8;
}

/* ---- reading without a schema ---- */

static bool take_bytes(struct slice *rest, uint64_t len, struct slice *out)
{
    if (len > rest->len || len > INT32_MAX)
        return false;
    *out = slice_of(rest->p, len);
    *rest = slice_of(rest->p + len, rest->len - len);
    return true;
}

static bool take_number(struct slice *rest, enum pb_wire wire, uint64_t *out)
{
    const uint8_t *at = rest->p;
    struct slice bytes;

    if (wire == WIRE_VARINT)
        return rest->len > 0 && varint64_read(&at, at + rest->len, out) &&
               take_bytes(rest, (size_t)(at - rest->p), &bytes);
    if (!take_bytes(rest, fixed_len(wire), &bytes))
        return false;
    for (*out = 0; bytes.len > 0;)
        *out = *out << 8 | bytes.p[--bytes.len];
    return true;
}

/* Consumes a group's fields and its end tag, and sets group->bytes to the fields. A group has no length, so
 * its end is found only by reading all its fields. */
static bool take_group(struct schema_work *w, struct slice *rest, struct pb_raw *group)
{
    struct pb_raw inner;
    bool ok;

    if (!schema_enter(w))
        return false;
    group->bytes.p = rest->p;
    do {
        group->bytes.len = (size_t)(rest->p - group->bytes.p);
        ok = pb_take_raw(w, rest, &inner);
    } while (ok && inner.wire != WIRE_GROUP_END);
    schema_leave(w);
    return ok && inner.tag == group->tag;
}

bool pb_take_raw(struct schema_work *w, struct slice *rest, struct pb_raw *out)
{
    uint64_t key, len;

    if (!schema_step(w, 1) || !take_number(rest, WIRE_VARINT, &key))
        return false;
    /* A key has the wire type in its lowest three bits, and above them the field's number, which is never
     * 0. */
    if (key < 8 || key > UINT32_MAX || (key & 7) > WIRE_FIXED32)
        return false;
    *out = (struct pb_raw){.tag = (int32_t)(key >> 3), .wire = key & 7};
    if (out->wire == WIRE_LENGTH)
        return take_number(rest, WIRE_VARINT, &len) && take_bytes(rest, len, &out->bytes);
    if (out->wire == WIRE_GROUP)
        return take_group(w, rest, out);
    return out->wire == WIRE_GROUP_END || take_number(rest, out->wire, &out->number);
}

/* ---- reading a message ---- */

/* Converts a number as it is encoded to the value that a field of this type has. */
static uint64_t number_from_wire(const struct pb_type_info *t, uint64_t n)
{
    if (t->bits == 32)
        n = (uint32_t)n;
    if (t->family == PB_SINT64)
        return (uint64_t)unzigzag(n);
    if (t->bits == 32 && t->is_signed)
        return (uint64_t)(int32_t)n;
    return t->bits == 1 ? n != 0 : n;
}

/* Adds one value of a field. In proto2, a number that the field's enum doesn't declare is dropped. */
static bool add_value(struct schema_work *w, const struct pb_node *field, const struct pb_raw *raw,
                      struct pb_values *out)
{
    struct pb_value v = {.field = field, .order = out->n};

    if (pb_is_numeric(field)) {
        v.number = number_from_wire(&pb_types[field->field->type], raw->number);
    } else {
        v.p = raw->bytes.p;
        v.len = (uint32_t)raw->bytes.len;
    }
    if (field->field->type == PB_ENUM && !field->type->file->is_proto3 &&
        !pb_member(w, field->type, (int32_t)v.number))
        out->has_unknown_constant = true;
    else
        *vector_add(w->arena, out) = v;
    return schema_step(w, VALUE_STEPS);
}

/* Adds the value of one encoded field, or all values of a packed list. A field with another wire type than
 * the schema says is skipped, like an unknown field. */
static bool add_field(struct schema_work *w, const struct pb_node *field, struct pb_raw raw,
                      struct pb_values *out)
{
    const enum pb_wire wire = pb_types[field->field->type].wire;

    if (raw.wire == wire)
        return add_value(w, field, &raw, out);
    while (raw.wire == WIRE_LENGTH && pb_is_repeated(field) && pb_is_numeric(field) && raw.bytes.len > 0)
        if (!take_number(&raw.bytes, wire, &raw.number) || !add_value(w, field, &raw, out))
            return pb_fail(w, field, "has malformed numbers");
    return true;
}

/* Returns the number by which a value is sorted. All fields of a oneof share one place, so that their values
 * stay in the order of the input, and the last one can win. */
static int32_t place_of(const struct pb_value *v)
{
    return (v->field->oneof ? v->field->oneof->members.v[0] : v->field)->number;
}

static int compare_places(const void *left, const void *right)
{
    const struct pb_value *a = left, *b = right;

    if (place_of(a) != place_of(b))
        return place_of(a) < place_of(b) ? -1 : 1;
    return a->order - b->order;
}

static int compare_numbers(const void *left, const void *right)
{
    const struct pb_value *a = left, *b = right;

    return (a->field->number - b->field->number) ?: a->order - b->order;
}

int pb_run_end(const struct pb_values *values, int at)
{
    int end = at + 1;

    while (end < values->n && values->v[end].field == values->v[at].field)
        end++;
    return end;
}

struct pb_value pb_value_of(const struct pb_values *values, const struct pb_node *field)
{
    each (value, *values)
        if (value->field == field)
            return *value;
    return (struct pb_value){
        .field = field,
        .number = field->field->type == PB_ENUM ? (uint64_t)field->type->members.v[0]->number : 0};
}

/* Checks that each part of a message but the last consists of whole fields. After join(), a field that is cut
 * off would go unnoticed, because the next part would complete it. */
static bool check_parts(struct schema_work *w, const struct pb_value *parts, int n)
{
    struct pb_raw raw;

    for (int i = 0; i < n - 1; i++)
        for (struct slice rest = pb_bytes(parts[i]); rest.len > 0;)
            if (!pb_take_raw(w, &rest, &raw))
                return pb_fail(w, parts->field->type, "is cut off or malformed");
    return true;
}

/* Merges the occurrences of a message field. In protobuf, that is the same as joining their bytes. */
static struct pb_value join(struct schema_work *w, const struct pb_value *parts, int n)
{
    struct pb_value all = {.field = parts->field};
    size_t len = 0;

    for (int i = 0; i < n; i++)
        len += parts[i].len;
    all.p = arena_alloc(w->arena, len + 1);
    for (int i = 0; i < n; i++) {
        memcpy(all.p + all.len, parts[i].p, parts[i].len);
        all.len += parts[i].len;
    }
    return all;
}

/* An encoded entry of a map, with its decoded key. */
struct entry {
    struct pb_value key, whole;
};

static int compare_keys(struct pb_value a, struct pb_value b)
{
    if (!pb_is_numeric(a.field))
        return slice_cmp(pb_bytes(a), pb_bytes(b));
    return ((int64_t)a.number > (int64_t)b.number) - ((int64_t)a.number < (int64_t)b.number);
}

static int compare_entries(const void *left, const void *right)
{
    const struct entry *a = left, *b = right;

    return compare_keys(a->key, b->key) ?: a->whole.order - b->whole.order;
}

/* Appends the `n` entries of a map to `out`, sorted by key. Of entries with the same key, only the last one
 * is kept. An entry whose value is an unknown constant of proto2 is dropped. */
static bool keep_entries(struct schema_work *w, const struct pb_file *file, const struct pb_value *run, int n,
                         struct pb_values *out)
{
    const struct pb_node *type = run->field->type;
    struct entry *entries = arena_array(w->arena, struct entry, n);
    int count = 0;

    for (int i = 0; i < n; i++) {
        struct pb_values pair;

        if (!pb_read(w, file, type, pb_bytes(run[i]), &pair))
            return false;
        if (!pair.has_unknown_constant)
            entries[count++] = (struct entry){pb_value_of(&pair, type->members.v[0]), run[i]};
    }
    qsort(entries, (size_t)count, sizeof(*entries), compare_entries);
    for (int i = 0; i < count; i++) {
        entries[i].whole.order = i;
        if (i + 1 == count || compare_keys(entries[i].key, entries[i + 1].key) != 0)
            out->v[out->n++] = entries[i].whole;
    }
    return true;
}

/* Sorts a message's values by field, and keeps only those that count, by the rules that wire.h gives for
 * pb_read(). The result overwrites the same array. */
static bool reduce(struct schema_work *w, const struct pb_file *file, struct pb_values *out)
{
    const struct pb_values all = *out;
    bool has_oneof = false;

    qsort(all.v, (size_t)all.n, sizeof(*all.v), compare_places);
    out->n = 0;
    for (int at = 0, end; at < all.n; at = end) {
        end = pb_run_end(&all, at);
        const struct pb_value last = all.v[end - 1];

        has_oneof = has_oneof || last.field->oneof;
        if (pb_is_map(last.field)) {
            if (!keep_entries(w, file, all.v + at, end - at, out))
                return false;
        } else if (pb_is_repeated(last.field)) {
            while (at < end)
                out->v[out->n++] = all.v[at++];
        } else if (end < all.n && place_of(&all.v[end]) == place_of(&last)) {
            out->has_overwritten = true; /* another field of the same oneof follows */
        } else if (pb_is_message(last.field)) {
            if (!check_parts(w, all.v + at, end - at))
                return false;
            out->v[out->n++] = end - at > 1 ? join(w, all.v + at, end - at) : last;
        } else {
            const bool is_zero = pb_is_numeric(last.field) ? last.number == 0 : last.len == 0;

            out->has_overwritten |= end - at > 1;
            if (pb_has_presence(last.field) || !is_zero)
                out->v[out->n++] = last;
        }
    }
    if (has_oneof) /* the field that has won is still in the place of its oneof */
        qsort(out->v, (size_t)out->n, sizeof(*out->v), compare_numbers);
    return true;
}

bool pb_read(struct schema_work *w, const struct pb_file *file, const struct pb_node *type,
             struct slice bytes, struct pb_values *out)
{
    *out = (struct pb_values){0};
    while (bytes.len > 0) {
        struct pb_raw raw;

        if (!pb_take_raw(w, &bytes, &raw) || raw.wire == WIRE_GROUP_END)
            return pb_fail(w, type, "is cut off or malformed");
        const struct pb_node *field = pb_field(w, file, type, raw.tag);

        if (field && !add_field(w, field, raw, out))
            return false;
    }
    return (out->n == 0 || reduce(w, file, out)) && schema_step(w, 1);
}

/* ---- writing ---- */

void pb_put_varint(struct bytes *out, uint64_t number)
{
    varint_write(bytes_more(out, varint_size(number)), number);
}

static void put_tag(struct bytes *out, const struct pb_node *field, enum pb_wire wire)
{
    pb_put_varint(out, (uint64_t)field->number << 3 | wire);
}

void pb_put_packed(struct bytes *out, const struct pb_node *field, uint64_t number)
{
    const struct pb_type_info *t = &pb_types[field->field->type];

    if (t->wire == WIRE_VARINT)
        pb_put_varint(out, t->family == PB_SINT64 ? zigzag((int64_t)number) : number);
    else
        for (size_t i = 0; i < fixed_len(t->wire); i++)
            *bytes_more(out, 1) = (uint8_t)(number >> 8 * i);
}

void pb_put_number(struct bytes *out, const struct pb_node *field, uint64_t number)
{
    put_tag(out, field, pb_types[field->field->type].wire);
    pb_put_packed(out, field, number);
}

void pb_put_bytes(struct bytes *out, const struct pb_node *field, struct slice bytes)
{
    put_tag(out, field, WIRE_LENGTH);
    pb_put_varint(out, bytes.len);
    bytes_add(out, bytes.p, bytes.len);
}

size_t pb_open(struct bytes *out, const struct pb_node *field)
{
    put_tag(out, field, field->field->type == PB_GROUP ? WIRE_GROUP : WIRE_LENGTH);
    return out->len;
}

bool pb_close(struct schema_work *w, struct bytes *out, const struct pb_node *field, size_t opened)
{
    const size_t len = out->len - opened;

    if (field->field->type == PB_GROUP) {
        put_tag(out, field, WIRE_GROUP_END);
    } else {
        bytes_more(out, varint_size(len));
        memmove(out->p + out->len - len, out->p + opened, len);
        varint_write(out->p + opened, len);
    }
    return schema_step(w, 1 + (int64_t)len / COPIED_BYTES_PER_STEP);
}
