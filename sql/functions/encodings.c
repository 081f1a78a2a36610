/* The functions that turn bytes into text or numbers, and back. */
#include "base/crypto/crypto.h"
#include "base/crypto/crypto_md5.h"
#include "base/text/utf8.h"
#include "sql/functions/builtin.h"

enum encoding { UTF8, ASCII, BASE64, HEX, UPPER_HEX };

static enum encoding read_encoding(struct sql_computation *c, int argument)
{
    const int index = sql_word_index(c->v[argument].bytes, "utf8 ascii base64 hex");

    if (index < 0)
        sql_give_error(c, "an encoding must be 'utf8', 'ascii', 'hex' or 'base64'");
    return index < 0 ? UTF8 : (enum encoding)index;
}

static void add_encoded(struct sql_computation *c, struct slice bytes, enum encoding encoding)
{
    const char *digits = encoding == HEX ? "0123456789abcdef" : "0123456789ABCDEF";

    if (encoding == UTF8)
        utf8_add(c->text, bytes);
    else if (encoding == BASE64)
        base64_add(c->text, bytes);
    else if (encoding == ASCII)
        for (size_t i = 0; i < bytes.len; i++)
            sql_add_character(c, bytes.p[i] < 0x80 ? bytes.p[i] : 0xfffd);
    else
        for (size_t i = 0; i < bytes.len; i++)
            sql_add_bytes(c, slice_of((char[]){digits[bytes.p[i] >> 4], digits[bytes.p[i] & 15]}, 2));
}

/* Decodes hexadecimal digits, also in the forms 0x1F and X'1F'. After 0x, their number may be odd, as if a 0
 * led. Returns a null slice for any other text. */
static struct slice read_hex(struct arena *a, struct slice text)
{
    const bool may_be_odd = sql_slice_take(&text, "0x");

    if (text.len > 2 && text.p[text.len - 1] == '\'' &&
        (sql_slice_take(&text, "x'") || sql_slice_take(&text, "X'")))
        text.len--;
    const struct slice bytes = slice_of(arena_alloc(a, text.len / 2 + 1), (text.len + 1) / 2);

    for (size_t i = 0; i < text.len; i++) {
        uint8_t *byte = &bytes.p[(i + text.len % 2) / 2];

        if (hex_digit(text.p[i]) < 0)
            return SLICE_NULL;
        *byte = (uint8_t)(*byte << 4 | hex_digit(text.p[i]));
    }
    return may_be_odd || text.len % 2 == 0 ? bytes : SLICE_NULL;
}

static struct slice decode(struct sql_computation *c, struct slice text, enum encoding encoding)
{
    if (encoding == UTF8)
        return text;
    if (encoding == ASCII) {
        while (text.len) {
            const uint32_t character = utf8_next(&text);

            sql_add_character(c, character < 0x80 ? character : '?');
        }
        return sql_finish_text(c);
    }
    text = encoding == HEX ? read_hex(c->arena, text) : base64_read(c->arena, text);
    if (!text.p)
        sql_give_error(c, "the text isn't %s", encoding == HEX ? "hexadecimal" : "base64");
    return text;
}

struct sql_value sql_scalar_to_bytes(struct sql_computation *c)
{
    return SQL_BYTES_VALUE(SQL_BYTES, decode(c, c->v->bytes, read_encoding(c, 1)));
}

struct sql_value sql_scalar_from_bytes(struct sql_computation *c)
{
    const enum encoding encoding = read_encoding(c, 1);

    add_encoded(c, c->v->bytes, encoding == HEX ? UPPER_HEX : encoding);
    return sql_give_text(c);
}

struct sql_value sql_scalar_encode(struct sql_computation *c)
{
    add_encoded(c, sql_scalar_to_bytes(c).bytes, read_encoding(c, 2));
    return sql_give_text(c);
}

struct sql_value sql_scalar_number_from_bytes(struct sql_computation *c)
{
    const enum sql_kind kind = c->call->type->kind;
    const int order = c->n == 2 ? sql_word_index(c->v[1].bytes, "big_endian little_endian") : 0;
    const size_t size = kind == SQL_INTEGER ? 4 : 8;
    uint64_t bits = 0;

    if (order < 0)
        return sql_give_error(c, "the order must be 'BIG_ENDIAN' or 'LITTLE_ENDIAN'");
    if (c->v->bytes.len != size)
        return sql_give_error(c, "it needs exactly %zu bytes", size);
    for (size_t i = 0; i < size; i++)
        bits = bits << 8 | c->v->bytes.p[order == 0 ? i : size - 1 - i];
    /* In a value, `real` shares its bits with `integer`, so this also makes a DOUBLE. */
    return SQL_INTEGER_VALUE(kind, size == 4 ? (int32_t)bits : (int64_t)bits);
}

struct sql_value sql_scalar_md5(struct sql_computation *c)
{
    uint8_t digest[MD5_LEN];

    if (!md5_make(c->v->bytes, digest))
        return sql_give_error(c, "this system's OpenSSL doesn't allow it");
    add_encoded(c, slice_of(digest, sizeof(digest)), HEX);
    return sql_give_text(c);
}

/* Formats 16 bytes as a UUID: the argument, or else random ones. */
struct sql_value sql_scalar_uuid(struct sql_computation *c)
{
    const uint64_t numbers[2] = {sql_next_random(c), sql_next_random(c)};
    uint8_t random[sizeof(numbers)];
    const struct slice bytes = c->n ? c->v->bytes : slice_of(random, sizeof(random));

    memcpy(random, numbers, sizeof(random));
    if (bytes.len != sizeof(random))
        return SQL_NULL_VALUE;
    if (c->n == 0) { /* the version and the variant of RFC 4122 */
        bytes.p[6] = 0x40 | (bytes.p[6] & 0x0f);
        bytes.p[8] = 0x80 | (bytes.p[8] & 0x3f);
    }
    for (size_t i = 0; i < bytes.len; i += 2) {
        if (i >= 4 && i <= 10)
            sql_add_character(c, '-');
        add_encoded(c, slice_of(bytes.p + i, 2), HEX);
    }
    return sql_give_text(c);
}
