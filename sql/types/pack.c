/* The stored form of values. This form is part of a query's state, whose version covers it.
 *
 * A value begins with one byte: its kind + 1. Then follows:
 *   NULL            nothing
 *   DOUBLE          its 8 bytes, big-endian, with the sign inverted, or all bits if it is negative. There is one zero and one NaN
 *   STRING, BYTES   the bytes, with ff after each 00, and then 00 00
 *   ARRAY, STRUCT   the items, and then 00
 *   MAP             the same, with the entries in the order of their keys
 *   all others      80 + n, or 7f - n if the number is negative, and then its last n bytes, big-endian. The bytes before those are all
 *                   00, or all ff. A DECIMAL is stored without its scale */
#include "base/libc.h"
#include "base/text/utf8.h"
#include "sql/types/calendar.h"
#include "sql/types/decimal.h"
#include <math.h>
#include <stdlib.h>

enum { END = 0, ESCAPE = 0xff, POSITIVE = 0x80, NEGATIVE = 0x7f };
#define SIGN_BIT (UINT64_C(1) << 63)

static void pack_number(struct bytes *out, __int128 number)
{
    int n = 0;

    for (__int128 rest = number < 0 ? ~number : number; rest; rest >>= 8)
        n++;

    uint8_t *p = bytes_more(out, (size_t)n + 1);

    p[0] = (uint8_t)(number < 0 ? NEGATIVE - n : POSITIVE + n);
    for (; n > 0; n--, number >>= 8)
        p[n] = (uint8_t)number;
}

static void pack_double(struct bytes *out, double real)
{
    uint64_t bits;

    if (isnan(real)) /* Equal values need equal bytes, so all NaNs become one, and -0 becomes 0. */
        real = NAN;
    else if (real == 0)
        real = 0;
    memcpy(&bits, &real, sizeof(bits));
    bits = htobe64(bits & SIGN_BIT ? ~bits : bits ^ SIGN_BIT);
    bytes_add(out, &bits, sizeof(bits));
}

static void pack_bytes(struct bytes *out, struct slice bytes)
{
    for (size_t at = 0, len; at < bytes.len; at += len + 1) {
        len = strnlen((const char *)bytes.p + at, bytes.len - at);
        bytes_add(out, bytes.p + at, len);
        if (at + len < bytes.len)
            bytes_add(out, (uint8_t[]){0, ESCAPE}, 2);
    }
    bytes_add(out, (uint8_t[]){0, END}, 2);
}

static int compare_slices(const void *x, const void *y)
{
    return slice_cmp(*(const struct slice *)x, *(const struct slice *)y);
}

/* Packs a MAP's entries in the order of their keys. The entries get their pointers only at the end, because
 * `packed` moves as it grows. */
static void pack_sorted_entries(struct bytes *out, const struct sql_value *items, size_t n_entries)
{
    struct slice *entries = heap_array(out->heap, struct slice, n_entries);
    struct bytes packed;

    bytes_init(&packed, out->heap);
    for (size_t i = 0, start = 0; i < n_entries; i++, start = packed.len) {
        sql_value_pack(&packed, &items[2 * i]);
        sql_value_pack(&packed, &items[2 * i + 1]);
        entries[i].len = packed.len - start;
    }
    for (size_t i = 0, start = 0; i < n_entries; start += entries[i++].len)
        entries[i].p = packed.p + start;
    qsort(entries, n_entries, sizeof(*entries), compare_slices);
    for (size_t i = 0; i < n_entries; i++)
        bytes_add(out, entries[i].p, entries[i].len);
    bytes_drop(&packed);
    heap_free(out->heap, entries);
}

static void pack_items(struct bytes *out, const struct sql_value *value)
{
    if (value->kind == SQL_MAP && value->items.n > 2)
        pack_sorted_entries(out, value->items.v, (size_t)value->items.n / 2);
    else
        each (item, value->items)
            sql_value_pack(out, item);
    *bytes_more(out, 1) = END;
}

void sql_value_pack(struct bytes *out, const struct sql_value *value)
{
    *bytes_more(out, 1) = (uint8_t)(value->kind + 1);
    if (value->kind == SQL_DOUBLE)
        pack_double(out, value->real);
    else if (value->kind == SQL_STRING || value->kind == SQL_BYTES)
        pack_bytes(out, value->bytes);
    else if (value->kind >= SQL_ARRAY)
        pack_items(out, value);
    else if (value->kind != SQL_NULL)
        pack_number(out, value->kind == SQL_DECIMAL ? value->unscaled : value->integer);
}

/* ---- reading ---- */

static const uint8_t *take(struct slice *rest, size_t len)
{
    if (rest->len < len)
        return NULL;
    *rest = slice_of(rest->p + len, rest->len - len);
    return rest->p - len;
}

static bool take_if(struct slice *rest, unsigned byte)
{
    return rest->len && rest->p[0] == byte && take(rest, 1);
}

static bool unpack_number(struct slice *rest, const struct sql_type *type, struct sql_value *out)
{
    const uint8_t *p = take(rest, 1);

    if (!p)
        return false;

    const size_t n = (size_t)(p[0] >= POSITIVE ? p[0] - POSITIVE : NEGATIVE - p[0]);
    unsigned __int128 bits = p[0] >= POSITIVE ? 0 : -1;

    if (n > sizeof(bits) || !take(rest, n))
        return false;
    for (size_t i = 1; i <= n; i++)
        bits = bits << 8 | p[i];

    const __int128 number = (__int128)bits;

    out->integer = (int64_t)number;
    switch (type->kind) {
    case SQL_DECIMAL:
        return sql_decimal_rescale(&SQL_DECIMAL_VALUE(number, type->scale), type->scale, SQL_ROUND_EXACT,
                                   out);
    case SQL_BOOLEAN:
        return bits <= 1;
    case SQL_TIME:
        return bits < SQL_DAY_MS;
    case SQL_INTEGER:
        return number == (int32_t)number;
    default:
        return number == out->integer;
    }
}

static bool unpack_double(struct slice *rest, double *out)
{
    uint64_t bits;
    const uint8_t *p = take(rest, sizeof(bits));

    if (!p)
        return false;
    memcpy(&bits, p, sizeof(bits));
    bits = be64toh(bits);
    bits = bits & SIGN_BIT ? bits ^ SIGN_BIT : ~bits;
    memcpy(out, &bits, sizeof(bits));
    return true;
}

/* The result points into the packed bytes, unless those have escaped zeros, which need a copy. */
static bool unpack_bytes(struct arena *a, struct slice *rest, struct slice *out)
{
    const uint8_t *from = rest->p;
    size_t n_zeros = 0;

    while (take(rest, strnlen((const char *)rest->p, rest->len) + 1) && take_if(rest, ESCAPE))
        n_zeros++;
    if (!take_if(rest, END))
        return false;
    *out = slice_of(from, (size_t)(rest->p - from) - 2 - n_zeros);
    if (n_zeros) {
        out->p = arena_alloc(a, out->len);
        for (size_t i = 0; i < out->len; i++, from += *from ? 1 : 2)
            out->p[i] = *from;
    }
    return true;
}

/* Refuses what sql_value_pack() can't have written: a STRUCT with the wrong number of fields, or a MAP whose
 * keys don't ascend. */
static bool unpack_items(struct arena *a, struct slice *rest, const struct sql_type *type,
                         struct sql_value *out)
{
    VECTOR(struct sql_value) items = {0};

    while (!take_if(rest, END)) {
        const int i = items.n;

        if (type->kind == SQL_STRUCT && i == type->fields.n)
            return false;
        if (!sql_value_unpack(a, rest, sql_type_of_item(type, i), vector_add(a, &items)))
            return false;
        if (type->kind == SQL_MAP && i > 0 && i % 2 == 0 &&
            sql_value_compare(&items.v[i - 2], &items.v[i]) >= 0)
            return false;
    }
    *out = SQL_ITEMS_VALUE(type->kind, items.v, items.n);
    return type->kind == SQL_MAP ? items.n % 2 == 0 : items.n >= type->fields.n;
}

bool sql_value_unpack(struct arena *a, struct slice *rest, const struct sql_type *type, struct sql_value *out)
{
    *out = SQL_NULL_VALUE;
    if (take_if(rest, SQL_NULL + 1))
        return true;
    if (!take_if(rest, type->kind + 1))
        return false;
    out->kind = type->kind;
    if (type->kind == SQL_DOUBLE)
        return unpack_double(rest, &out->real);
    if (type->kind == SQL_STRING || type->kind == SQL_BYTES)
        return unpack_bytes(a, rest, &out->bytes) && (type->kind == SQL_BYTES || utf8_ok(out->bytes));
    if (type->kind >= SQL_ARRAY)
        return unpack_items(a, rest, type, out);
    return unpack_number(rest, type, out);
}
