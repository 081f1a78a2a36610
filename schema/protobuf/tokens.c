#include "schema/protobuf/tokens.h"
#include "base/text/utf8.h"
#include <ctype.h>
#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <stdckdint.h>
#include <stdlib.h>

enum { TOKEN_STEPS = 3, REAL_STEPS = 30 };

void *pb_grow(struct schema_work *w, void *array, size_t n, size_t more, size_t size)
{
    size_t capacity = 1;

    while (capacity < n + more)
        capacity *= 2;
    if (n > capacity / 2) /* the array has this capacity already */
        return array;
    void *grown = arena_alloc(w->arena, capacity * size);

    return n > 0 ? memcpy(grown, array, n * size) : grown;
}

static void append(struct pb_lexer *l, ProtobufCBinaryData *to, struct slice s)
{
    to->data = pb_grow(l->work, to->data, to->len, s.len, 1);
    memcpy(to->data + to->len, s.p, s.len);
    to->len += s.len;
}

/* ---- tokens ---- */

static uint8_t byte_at(struct slice s, size_t at)
{
    return at < s.len ? s.p[at] : 0;
}

static bool is_in_word(uint8_t c)
{
    return c < 128 && (isalnum(c) || c == '_');
}

bool pb_is_word(struct slice text)
{
    size_t n = 0;

    while (is_in_word(byte_at(text, n)))
        n++;
    return n > 0 && n == text.len && !isdigit(text.p[0]);
}

void pb_refuse(struct pb_lexer *l, const char *why)
{
    if (!l->failed)
        schema_fail(l->work, "line %d: %s", l->line, why);
    l->failed = true;
    l->kind = TOKEN_END;
    l->token = l->rest = SLICE("");
}

void pb_expected(struct pb_lexer *l, const char *what)
{
    const char *found =
        l->kind == TOKEN_END ? "the end" : pb_escape(l->work, slice_head(l->token, 40), PB_STRING);

    pb_refuse(l, arena_printf(l->work->arena, "expected %s, but found %s", what,
                              l->kind == TOKEN_STRING ? "a string" : found));
}

/* Returns the length of the blank or the comment with which `s` begins. Returns 0 if there is neither, and
 * for a comment that doesn't end. */
static size_t blank_len(struct slice s)
{
    size_t n = 2;

    if (slice_starts_with(s, "//")) {
        while (n < s.len && s.p[n] != '\n')
            n++;
        return n;
    }
    if (!slice_starts_with(s, "/*"))
        return isspace(byte_at(s, 0)) ? 1 : 0;
    while (n < s.len && (s.p[n] != '*' || byte_at(s, n + 1) != '/'))
        n++;
    return n < s.len ? n + 2 : 0;
}

/* Returns true if the byte at `at` continues a number. A sign does so only in an exponent, as in 1e-5. */
static bool is_in_number(struct slice s, size_t at)
{
    const uint8_t c = byte_at(s, at);

    return is_in_word(c) || c == '.' || ((c == '+' || c == '-') && (s.p[at - 1] | 0x20) == 'e');
}

/* Moves to the next token, past any blanks and comments. */
static void advance(struct pb_lexer *l)
{
    struct slice s = l->rest;
    size_t n;

    while ((n = blank_len(s)) > 0)
        for (; n > 0; n--, s.len--)
            l->line += *s.p++ == '\n';
    const uint8_t c = byte_at(s, 0);

    n = s.len > 0;
    l->kind = s.len > 0 ? TOKEN_SYMBOL : TOKEN_END;
    if (isdigit(c) || (c == '.' && isdigit(byte_at(s, 1)))) {
        l->kind = TOKEN_NUMBER;
        while (is_in_number(s, n))
            n++;
    } else if (is_in_word(c)) {
        l->kind = TOKEN_WORD;
        while (is_in_word(byte_at(s, n)))
            n++;
    } else if (c == '"' || c == '\'') {
        l->kind = TOKEN_STRING;
        while (n < s.len && s.p[n] != c && s.p[n] != '\n')
            n += s.p[n] == '\\' ? 2 : 1;
        if (byte_at(s, n++) != c) {
            pb_refuse(l, "a string doesn't end");
            return;
        }
    }
    /* If the budget is exceeded, this only stops the lexer: the work reports its limit instead of the
     * message. */
    if (!schema_step(l->work, TOKEN_STEPS + (int64_t)(l->rest.len - s.len + n) / 8) ||
        slice_starts_with(s, "/*")) {
        pb_refuse(l, "a comment doesn't end");
        return;
    }
    l->token = slice_of(s.p, n);
    l->rest = slice_of(s.p + n, s.len - n);
}

struct pb_lexer pb_lexer_begin(struct schema_work *w, struct slice text)
{
    const size_t bom_len = slice_starts_with(text, "\xef\xbb\xbf") ? 3 : 0; /* UTF-8's byte order mark */
    struct pb_lexer l = {.work = w, .rest = slice_of(text.p + bom_len, text.len - bom_len), .line = 1};

    advance(&l);
    return l;
}

bool pb_at(const struct pb_lexer *l, const char *token)
{
    return byte_at(l->token, 0) == token[0] && slice_is(l->token, token);
}

bool pb_accept(struct pb_lexer *l, const char *token)
{
    if (!pb_at(l, token))
        return false;
    advance(l);
    return true;
}

void pb_expect(struct pb_lexer *l, const char *token)
{
    if (!pb_accept(l, token))
        pb_expected(l, arena_printf(l->work->arena, "\"%s\"", token));
}

bool pb_until(struct pb_lexer *l, const char *closer)
{
    if (l->kind == TOKEN_END)
        pb_expect(l, closer);
    return !l->failed && !pb_accept(l, closer);
}

static struct slice take(struct pb_lexer *l, enum pb_token kind, const char *what)
{
    if (l->kind != kind)
        pb_expected(l, what);
    const struct slice token = l->token;

    advance(l);
    return token;
}

char *pb_take_word(struct pb_lexer *l)
{
    return arena_str(l->work->arena, take(l, TOKEN_WORD, "a name"));
}

char *pb_take_name(struct pb_lexer *l)
{
    ProtobufCBinaryData name = {0};

    do {
        if (pb_accept(l, "."))
            append(l, &name, SLICE("."));
        append(l, &name, take(l, TOKEN_WORD, "a name"));
    } while (pb_at(l, "."));
    append(l, &name, slice_of("", 1));
    return (char *)name.data;
}

char *pb_take_key(struct pb_lexer *l)
{
    char *name = pb_take_name(l);

    if (pb_accept(l, "/"))
        name = arena_printf(l->work->arena, "%s/%s", name, pb_take_name(l));
    pb_expect(l, "]");
    return name;
}

char *pb_take_literal(struct pb_lexer *l)
{
    const bool is_negative = !pb_accept(l, "+") && pb_accept(l, "-"); /* the Go client writes +Inf */
    char *text =
        arena_str(l->work->arena, take(l, l->kind == TOKEN_WORD ? TOKEN_WORD : TOKEN_NUMBER, "a value"));

    return is_negative ? arena_printf(l->work->arena, "-%s", text) : text;
}

struct slice pb_take_string(struct pb_lexer *l)
{
    ProtobufCBinaryData all = {0};

    do {
        const struct slice quoted = take(l, TOKEN_STRING, "a string");
        const struct slice part =
            l->failed ? SLICE_NULL : pb_unescape(l->work, slice_of(quoted.p + 1, quoted.len - 2));

        if (!part.p)
            pb_refuse(l, "a string has an invalid escape");
        append(l, &all, part.p ? part : SLICE(""));
    } while (l->kind == TOKEN_STRING);
    return slice_of(all.data, all.len);
}

/* ---- options ---- */

static void copy_value(struct pb_lexer *l, ProtobufCBinaryData *out, int depth);

/* Copies the members of a message's value up to `closer`, in the one notation that options.c reads. The input
 * may leave out colons and commas, and may have lists: `a: [1, 2]` becomes `a: 1, a: 2`. */
static void copy_members(struct pb_lexer *l, const char *closer, ProtobufCBinaryData *out, int depth)
{
    int n = 0;

    append(l, out, SLICE("{"));
    while (pb_until(l, closer)) {
        const char *name;

        if (pb_accept(l, "["))
            name = arena_printf(l->work->arena, "[%s]", pb_take_key(l));
        else
            name = pb_take_word(l);
        pb_accept(l, ":");
        const bool is_list = pb_accept(l, "[");

        for (bool more = !is_list || !pb_at(l, "]"); more; more = is_list && pb_accept(l, ",")) {
            append(l, out, SLICE(n > 0 ? ", " : " "));
            append(l, out, SLICE(name));
            append(l, out, SLICE(": "));
            copy_value(l, out, depth + 1);
            n++;
        }
        if (is_list)
            pb_expect(l, "]");
        if (!pb_accept(l, ","))
            pb_accept(l, ";");
    }
    append(l, out, SLICE(" }"));
}

static void copy_value(struct pb_lexer *l, ProtobufCBinaryData *out, int depth)
{
    if (depth > PB_NESTING_MAX) {
        pb_refuse(l, "an option is nested too deeply");
    } else if (pb_accept(l, "{")) {
        copy_members(l, "}", out, depth);
    } else if (pb_accept(l, "<")) {
        copy_members(l, ">", out, depth);
    } else if (l->kind == TOKEN_STRING) {
        const char *quoted =
            arena_printf(l->work->arena, "\"%s\"", pb_escape(l->work, pb_take_string(l), PB_STRING));

        append(l, out, SLICE(quoted));
    } else {
        const char *literal = pb_take_literal(l);

        append(l, out, SLICE(literal));
    }
}

void pb_take_option(struct pb_lexer *l, ProtobufCBinaryData *out)
{
    do {
        const char *part;

        if (pb_accept(l, "(")) { /* a custom option */
            part = arena_printf(l->work->arena, "(%s)", pb_take_name(l));
            pb_expect(l, ")");
        } else {
            part = pb_take_word(l);
        }
        append(l, out, SLICE(part));
        append(l, out, SLICE(pb_at(l, ".") ? "." : " = "));
    } while (pb_accept(l, "."));
    pb_expect(l, "=");
    copy_value(l, out, 0);
    append(l, out, SLICE("\n"));
}

/* ---- strings ---- */

/* The letters that may follow a backslash, and the bytes that they stand for. pb_escape() writes only the
 * first six. */
static const char ESCAPES[] = "nrt\"'\\abfv?", ESCAPED[] = "\n\r\t\"'\\\a\b\f\v?";
enum { WRITTEN_ESCAPES = 6 };

/* Consumes up to `max` digits at *at, and returns their value. Returns -1 if there are fewer than `min`
 * digits. */
static int64_t take_digits(struct slice s, size_t *at, int base, int min, int max)
{
    int64_t value = 0;
    int n = 0;

    for (; n < max; n++, ++*at) {
        const int digit = hex_digit(byte_at(s, *at));

        if (digit < 0 || digit >= base)
            break;
        value = value * base + digit;
    }
    return n < min ? -1 : value;
}

/* Consumes the digits of a \u or \U escape, and returns the character, or -1 if it is invalid. A pair of
 * UTF-16 surrogates in two escapes is one character. */
static int64_t take_character(struct slice s, size_t *at, int n_digits)
{
    const int64_t c = take_digits(s, at, 16, n_digits, n_digits);

    if (c >= 0xd800 && c < 0xdc00 && byte_at(s, *at) == '\\' && byte_at(s, *at + 1) == 'u') {
        *at += 2;
        const int64_t low = take_digits(s, at, 16, 4, 4) - 0xdc00;

        return low >= 0 && low < 0x400 ? 0x10000 + (c - 0xd800) * 0x400 + low : -1;
    }
    return c > 0x10ffff ? -1 : c;
}

struct slice pb_unescape(struct schema_work *w, struct slice text)
{
    struct slice out = slice_of(arena_alloc(w->arena, text.len + 1), 0);

    for (size_t at = 0; at < text.len;) {
        int64_t value = text.p[at++];
        const uint8_t c = byte_at(text, at);
        const bool is_character = value == '\\' && (c | 0x20) == 'u';

        if (value == '\\') {
            const char *simple = memchr(ESCAPES, c, sizeof(ESCAPES) - 1);

            at += !isdigit(c);
            if (is_character)
                value = take_character(text, &at, c == 'u' ? 4 : 8);
            else if (isdigit(c))
                value = take_digits(text, &at, 8, 1, 3);
            else if ((c | 0x20) == 'x')
                value = take_digits(text, &at, 16, 1, 2);
            else
                value = simple ? ESCAPED[simple - ESCAPES] : -1;
        }
        if (value < 0)
            return SLICE_NULL;
        out.p[out.len] = (uint8_t)value;
        out.len += is_character ? utf8_encode(out.p + out.len, (uint32_t)value) : 1;
    }
    return out;
}

const char *pb_escape(struct schema_work *w, struct slice text, enum pb_type type)
{
    const bool is_text = type == PB_STRING && utf8_ok(text);
    char *result = arena_alloc(w->arena, 4 * text.len + 1); /* the longest escape is like \377 */
    char *to = result;

    for (size_t i = 0; i < text.len; i++) {
        const uint8_t c = text.p[i];
        const char *simple = is_text && c == '\'' ? NULL : memchr(ESCAPED, c, WRITTEN_ESCAPES);

        if (simple) {
            *to++ = '\\';
            *to++ = ESCAPES[simple - ESCAPED];
        } else if (c < ' ' || c == 127 || (c > 127 && !is_text)) {
            *to++ = '\\';
            for (int shift = 6; shift >= 0; shift -= 3)
                *to++ = (char)('0' + (c >> shift & 7));
        } else {
            *to++ = (char)c;
        }
    }
    return result;
}

/* ---- numbers ---- */

bool pb_integer_read(const char *text, int base, enum pb_type type, uint64_t *out)
{
    const struct pb_type_info *t = &pb_types[type];
    const bool is_negative = *text == '-';
    const uint64_t max = (UINT64_MAX >> (64 - t->bits + t->is_signed)) + is_negative;
    uint64_t value = 0;

    text += is_negative;
    if (base == 0 && text[0] != '0')
        base = 10;
    else if (base == 0)
        base = text[1] == 'x' || text[1] == 'X' ? 16 : 8;
    if (base == 16)
        text += 2;
    do {
        const int digit = hex_digit((uint8_t)*text);

        if (digit < 0 || digit >= base || ckd_mul(&value, value, base) || ckd_add(&value, value, digit))
            return false;
    } while (*++text);
    *out = is_negative ? -value : value;
    return value <= max && (t->is_signed || !is_negative);
}

union real {
    float narrow;
    double wide;
    uint32_t narrow_bits;
    uint64_t wide_bits;
};

uint64_t pb_real_bits(double value, enum pb_type type)
{
    if (type == PB_FLOAT)
        return (union real){.narrow = (float)value}.narrow_bits;
    return (union real){.wide = value}.wide_bits;
}

double pb_real(uint64_t bits, enum pb_type type)
{
    if (type == PB_FLOAT)
        return (union real){.narrow_bits = (uint32_t)bits}.narrow;
    return (union real){.wide_bits = bits}.wide;
}

/* Reads the literal of a float or a double, which may end with an f. All NaNs get the same bits. */
static bool read_real(const char *text, enum pb_type type, uint64_t *out)
{
    const bool is_negative = *text == '-';
    char *end;
    double value = strtod(text, &end);

    if (pb_integer_read(text + is_negative, 0, PB_UINT64, out)) /* it may be octal */
        value = is_negative ? -(double)*out : (double)*out;
    *out = pb_real_bits(isnan(value) ? NAN : value, type);
    return end > text && (!*end || slice_is_caseless(SLICE(end), "f"));
}

bool pb_literal_read(struct schema_work *w, const struct pb_node *field, const char *text, uint64_t *out)
{
    static const char *const BOOLS[] = {"false", "true", "False", "True", "f", "t"};
    const enum pb_type type = field->field->type;
    const struct pb_node *constant =
        type == PB_ENUM && *text ? pb_index_find(w, &field->type->index, text, BY_NAME) : NULL;

    if (pb_types[type].bits == 0)
        return read_real(text, type, out);
    for (size_t i = 0; type == PB_BOOL && i < sizeof(BOOLS) / sizeof(*BOOLS); i++)
        if (strcmp(text, BOOLS[i]) == 0)
            text = i % 2 ? "1" : "0";
    if (constant) {
        *out = (uint64_t)constant->number;
        return true;
    }
    return pb_integer_read(text, 0, type, out) &&
           (type != PB_ENUM || field->type->file->is_proto3 || pb_member(w, field->type, (int32_t)*out));
}

/* Formats a float or a double as protoc does: with 6 or 15 digits if those give the same number again, or
 * else with 9 or 17. */
static const char *real_text(struct schema_work *w, uint64_t bits, enum pb_type type)
{
    const double value = pb_real(bits, type);
    const char *text = arena_printf(w->arena, "%.*g", type == PB_FLOAT ? FLT_DIG : DBL_DIG, value);

    schema_step(w, REAL_STEPS);
    if (isnan(value))
        return "nan";
    if (pb_real_bits(strtod(text, NULL), type) == bits)
        return text;
    return arena_printf(w->arena, "%.*g", type == PB_FLOAT ? FLT_DECIMAL_DIG : DBL_DECIMAL_DIG, value);
}

const char *pb_literal_text(struct schema_work *w, const struct pb_node *field, uint64_t number)
{
    const enum pb_type type = field->field->type;
    const struct pb_node *constant = type == PB_ENUM ? pb_member(w, field->type, (int32_t)number) : NULL;

    if (constant)
        return constant->name;
    if (type == PB_BOOL)
        return number ? "true" : "false";
    if (pb_types[type].bits == 0)
        return real_text(w, number, type);
    return arena_printf(w->arena, pb_types[type].is_signed ? "%" PRId64 : "%" PRIu64, number);
}

const char *pb_literal_in_text(struct schema_work *w, const char *literal)
{
    const char *plus = strchr(literal, '+');

    return plus ? arena_printf(w->arena, "%.*s%s", (int)(plus - literal), literal, plus + 1) : literal;
}
