/* The functions on strings, many of which also take BYTES. Positions count characters in a STRING, and bytes
 * in BYTES. */
#include "base/libc.h"
#include "base/text/json_scan.h"
#include "base/text/utf8.h"
#include "sql/functions/builtin.h"
#include <ctype.h>
#include <stdlib.h>
#include <wctype.h>

static bool begins_character(const struct sql_value *text, size_t offset)
{
    return text->kind == SQL_BYTES || (text->bytes.p[offset] & 0xc0) != 0x80;
}

static int64_t count_characters(const struct sql_value *text)
{
    int64_t n = 0;

    for (size_t i = 0; i < text->bytes.len; i++)
        n += begins_character(text, i);
    return n;
}

/* Takes up to `n` characters from `rest`. */
static struct sql_value take_characters(struct sql_value *rest, int64_t n)
{
    struct sql_value head = *rest;

    head.bytes.len = 0;
    while (head.bytes.len < rest->bytes.len && (!begins_character(rest, head.bytes.len) || n-- > 0))
        head.bytes.len++;
    rest->bytes = sql_slice_from(rest->bytes, head.bytes.len);
    return head;
}

/* Moves the text before the first separator from `rest` to `head`, and drops the separator, which isn't
 * empty. Returns false if there is no separator; `head` then has all the text. */
static bool cut_at(struct slice *rest, struct slice separator, struct slice *head)
{
    const uint8_t *found = rest->len ? memmem(rest->p, rest->len, separator.p, separator.len) : NULL;

    *head = slice_of(rest->p, found ? (size_t)(found - rest->p) : rest->len);
    *rest = sql_slice_from(*rest, head->len + (found ? separator.len : 0));
    return found;
}

struct sql_value sql_scalar_len(struct sql_computation *c)
{
    return sql_give_exact(c, count_characters(c->v));
}

struct sql_value sql_scalar_trim(struct sql_computation *c)
{
    return SQL_BYTES_VALUE(SQL_STRING, slice_trim(c->v->bytes));
}

struct sql_value sql_scalar_substring(struct sql_computation *c)
{
    const int64_t from = c->v[1].integer;
    struct sql_value rest = c->v[0];

    take_characters(&rest, from < 0 ? count_characters(&rest) + from : from - 1);
    return c->n == 3 ? take_characters(&rest, c->v[2].integer) : rest;
}

static struct sql_value join(struct sql_computation *c, struct slice separator, struct sql_value parts)
{
    for (int i = 0, joined = 0; i < parts.items.n; i++) {
        if (parts.items.v[i].kind == SQL_NULL)
            continue;
        if (joined++)
            sql_add_bytes(c, separator);
        sql_add_bytes(c, parts.items.v[i].bytes);
    }
    return sql_give_text(c);
}

struct sql_value sql_scalar_concat(struct sql_computation *c)
{
    return join(c, SLICE(""), SQL_ITEMS_VALUE(SQL_ARRAY, c->v, c->n));
}

struct sql_value sql_scalar_concat_ws(struct sql_computation *c)
{
    return join(c, c->v[0].bytes, sql_later_arguments(c));
}

struct sql_value sql_scalar_pad(struct sql_computation *c)
{
    const int64_t length = c->v[1].integer;
    const int64_t filler_length = count_characters(&c->v[2]);
    struct sql_value rest = c->v[0];
    const struct sql_value text = take_characters(&rest, length);

    if (length < 0 || filler_length == 0 || !sql_check_size(c, (size_t)length))
        return SQL_NULL_VALUE;
    if (c->variant == SQL_RIGHT)
        sql_add_bytes(c, text.bytes);
    for (int64_t missing = length - count_characters(&text); missing > 0; missing -= filler_length) {
        struct sql_value filler = c->v[2];

        sql_add_bytes(c, take_characters(&filler, missing).bytes);
    }
    if (c->variant == SQL_LEFT)
        sql_add_bytes(c, text.bytes);
    return sql_give_text(c);
}

/* ---- searching ---- */

struct sql_value sql_scalar_replace(struct sql_computation *c)
{
    const struct slice old = c->v[1].bytes, new = c->v[2].bytes;
    struct sql_value rest = c->v[0];
    struct slice head = SLICE("");

    if (old.len == 0) { /* The empty text occurs before and after each character. */
        sql_add_bytes(c, new);
        while (rest.bytes.len) {
            sql_add_bytes(c, take_characters(&rest, 1).bytes);
            sql_add_bytes(c, new);
        }
    }
    while (cut_at(&rest.bytes, old, &head)) {
        sql_add_bytes(c, head);
        sql_add_bytes(c, new);
    }
    sql_add_bytes(c, head);
    return sql_give_text(c);
}

/* An empty separator splits the text into its characters. */
struct sql_value sql_scalar_split(struct sql_computation *c)
{
    struct sql_value rest = c->v[0], part = rest;

    for (bool more = true; more && !c->failed;) {
        if (c->v[1].bytes.len) {
            more = cut_at(&rest.bytes, c->v[1].bytes, &part.bytes);
        } else {
            part = take_characters(&rest, 1);
            more = rest.bytes.len > 0;
        }
        sql_add_item(c, part);
    }
    return sql_give_items(c);
}

struct sql_value sql_scalar_split_to_map(struct sql_computation *c)
{
    const struct slice between_entries = c->v[1].bytes, after_key = c->v[2].bytes;

    if (between_entries.len == 0 || after_key.len == 0 || slice_eq(between_entries, after_key))
        return SQL_NULL_VALUE;
    for (struct slice rest = c->v[0].bytes, entry, key, value; rest.len;) {
        cut_at(&rest, between_entries, &entry);
        if (!cut_at(&entry, after_key, &key))
            continue;
        cut_at(&entry, after_key, &value);
        sql_add_item(c, SQL_BYTES_VALUE(SQL_STRING, key));
        sql_add_item(c, SQL_BYTES_VALUE(SQL_STRING, value));
    }
    return sql_give_map(c);
}

/* Searches without regard to the case of ASCII letters, in copies of both texts in lower case. */
struct sql_value sql_scalar_contains_text(struct sql_computation *c)
{
    const size_t text_len = c->v[0].bytes.len, part_len = c->v[1].bytes.len;

    if (part_len == 0 || part_len > text_len)
        return sql_give_exact(c, part_len == 0);
    bytes_add(c->text, c->v[0].bytes.p, text_len);
    bytes_add(c->text, c->v[1].bytes.p, part_len);
    uint8_t *both = c->text->p;

    for (size_t i = 0; i < text_len + part_len; i++)
        both[i] += both[i] >= 'A' && both[i] <= 'Z' ? 'a' - 'A' : 0;
    return sql_give_exact(c, memmem(both, text_len, both + text_len, part_len) != NULL);
}

static struct slice reverse(struct arena *a, struct slice text)
{
    uint8_t *reversed = arena_alloc(a, text.len + 1);

    for (size_t i = 0; i < text.len; i++)
        reversed[i] = text.p[text.len - 1 - i];
    return slice_of(reversed, text.len);
}

/* Returns the offset of the n-th occurrence of `part`, or -1. Occurrences may overlap, so each can cost the
 * whole length of `part`, and the work is limited. */
static int64_t find_occurrence(struct sql_computation *c, struct slice text, struct slice part, int64_t n)
{
    int64_t offset = -1;

    if (part.len == 0)
        return n > 0 ? 0 : -1;
    while (n-- > 0) {
        struct slice rest = sql_slice_from(text, (size_t)(offset + 1)), before;

        c->cache->work += SQL_STEP_WORK + part.len;
        if (c->cache->work > SQL_VALUE_BYTES_MAX)
            sql_give_error(c, "the search takes too long");
        if (c->failed || !cut_at(&rest, part, &before))
            return -1;
        offset += 1 + (int64_t)before.len;
    }
    return offset;
}

/* INSTR(text, part, from, n): the position of the n-th occurrence, or 0. A negative `from` searches backwards
 * from the end, which is done on the reversed bytes. `before` ends up as the text before the occurrence. */
struct sql_value sql_scalar_instr(struct sql_computation *c)
{
    const int64_t from = c->n > 2 ? c->v[2].integer : 1;
    const int64_t n = c->n > 3 ? c->v[3].integer : 1;
    const struct slice part = c->v[1].bytes;
    struct sql_value rest = c->v[0], before;
    int64_t offset;

    if (rest.kind == SQL_NULL || c->v[1].kind == SQL_NULL || from == 0 ||
        llabs(from) > count_characters(&rest))
        return sql_give_exact(c, 0);
    if (from > 0) {
        before = take_characters(&rest, from - 1);
        offset = find_occurrence(c, rest.bytes, part, n);
        before.bytes.len += (size_t)offset;
    } else {
        before = take_characters(&rest, count_characters(&rest) + from + 1);
        offset = find_occurrence(c, reverse(c->arena, before.bytes), reverse(c->arena, part), n);
        before.bytes.len -= (size_t)offset + part.len;
    }
    return sql_give_exact(c, offset < 0 ? 0 : count_characters(&before) + 1);
}

/* ---- characters ---- */

/* Returns the character for a code point, or for an escape of Java such as \u00e9. JSON has the same escapes,
 * so the text is decoded as a JSON string. */
struct sql_value sql_scalar_chr(struct sql_computation *c)
{
    const int64_t code = c->v->integer;

    if (c->v->kind == SQL_INTEGER) {
        if (code < 0 || code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff))
            return SQL_NULL_VALUE;
        sql_add_character(c, (uint32_t)code);
        return sql_give_text(c);
    }
    sql_add_character(c, '"');
    sql_add_bytes(c, c->v->bytes);
    sql_add_character(c, '"');
    const struct slice quoted = json_check(sql_finish_text(c));

    return slice_starts_with(quoted, "\"\\u") ? SQL_BYTES_VALUE(SQL_STRING, json_unquote(c->arena, quoted))
                                              : SQL_NULL_VALUE;
}

/* Returns a UTF-8 locale, which is loaded at first use. The process's own locale must not change a result. */
static locale_t unicode_locale(struct sql_computation *c)
{
    if (!c->cache->unicode && !c->failed)
        c->cache->unicode = newlocale(LC_CTYPE_MASK, UTF8_LOCALE, NULL);
    if (!c->cache->unicode)
        sql_give_error(c, "letters beyond ASCII need the locale " UTF8_LOCALE ", which this system lacks");
    return c->cache->unicode;
}

enum character_class { UPPER, LOWER, DIGIT, OTHER, CLASSES };

static enum character_class classify(struct sql_computation *c, uint32_t x)
{
    if (x >= 0x80 && unicode_locale(c)) {
        if (iswupper_l(x, c->cache->unicode))
            return UPPER;
        return iswlower_l(x, c->cache->unicode) ? LOWER : OTHER;
    }
    if (x >= 'A' && x <= 'Z')
        return UPPER;
    if (x >= 'a' && x <= 'z')
        return LOWER;
    return x >= '0' && x <= '9' ? DIGIT : OTHER;
}

/* UCASE, LCASE and INITCAP. As in Java, ß becomes SS, and a Greek sigma has its own form at a word's end. */
struct sql_value sql_scalar_change_case(struct sql_computation *c)
{
    uint32_t previous = ' ';

    for (struct slice rest = c->v->bytes; rest.len;) {
        const bool upper = c->variant == SQL_UPPER_CASE ||
                           (c->variant == SQL_CAPITALIZED && previous < 0x80 && isspace((int)previous));
        const uint32_t x = utf8_next(&rest);
        struct slice ahead = rest;

        if (classify(c, x) != (upper ? LOWER : UPPER))
            sql_add_character(c, x);
        else if (x < 0x80)
            sql_add_character(c, x ^ ('a' - 'A'));
        else if (x == U'ß')
            sql_add_bytes(c, SLICE("SS"));
        else if (x == U'Σ' && classify(c, previous) <= LOWER &&
                 (!ahead.len || classify(c, utf8_next(&ahead)) > LOWER))
            sql_add_character(c, U'ς');
        else
            sql_add_character(c, upper ? towupper_l(x, c->cache->unicode) : towlower_l(x, c->cache->unicode));
        previous = x;
    }
    return sql_give_text(c);
}

/* MASK and its variants replace each character by the mask for its class; a NULL mask keeps the character.
 * MASK_LEFT and MASK_RIGHT mask only n characters at that end, and with SQL_KEEP all but those. */
struct sql_value sql_scalar_mask(struct sql_computation *c)
{
    struct slice masks[CLASSES] = {SLICE("X"), SLICE("x"), SLICE("n"), SLICE("-")};
    struct slice rest = c->v->bytes;
    const int64_t length = count_characters(c->v);
    const int64_t n = c->variant ? c->v[1].integer : length;
    const bool keeps = c->variant & SQL_KEEP;

    if (n < 0)
        return sql_give_error(c, "the number of characters is negative");
    for (int first = c->variant ? 2 : 1, i = first; i < c->n; i++) {
        if (c->v[i].kind != SQL_NULL && count_characters(&c->v[i]) != 1)
            return sql_give_error(c, "a mask must be one character, or NULL");
        masks[i - first] = c->v[i].kind == SQL_NULL ? SLICE_NULL : c->v[i].bytes;
    }
    for (int64_t i = 0; rest.len; i++) {
        const bool is_among_n = c->variant & SQL_RIGHT ? i >= length - n : i < n;
        const uint32_t x = utf8_next(&rest);
        const struct slice mask = masks[classify(c, x)];

        if (mask.p && is_among_n != keeps)
            sql_add_bytes(c, mask);
        else
            sql_add_character(c, x);
    }
    return sql_give_text(c);
}
