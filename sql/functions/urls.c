/* The functions on URLs. They split them by RFC 2396, as Java does:
 * scheme://user@host:port/path?query#fragment. */
#include "base/text/utf8.h"
#include "sql/functions/builtin.h"
#include <ctype.h>

static bool is_alphanumeric_or(uint8_t byte, const char *others)
{
    return byte > 0 && byte < 0x80 && (isalnum(byte) || strchr(others, byte));
}

static bool consists_of(struct slice text, const char *others)
{
    for (size_t i = 0; i < text.len; i++)
        if (!is_alphanumeric_or(text.p[i], others))
            return false;
    return text.len > 0;
}

static bool has_escape_at(struct slice text, size_t i)
{
    return text.p[i] == '%' && i + 2 < text.len && isxdigit(text.p[i + 1]) && isxdigit(text.p[i + 2]);
}

/* Decodes the %XX escapes, and replaces + by `for_plus`. Bytes that aren't UTF-8 become replacement
 * characters. */
static struct sql_value unescape(struct sql_computation *c, struct slice text, uint8_t for_plus)
{
    for (size_t i = 0; i < text.len; i++) {
        uint8_t byte = text.p[i] == '+' ? for_plus : text.p[i];

        if (has_escape_at(text, i)) {
            byte = (uint8_t)(hex_digit(text.p[i + 1]) * 16 + hex_digit(text.p[i + 2]));
            i += 2;
        } else if (byte == '%') {
            return sql_give_error(c, "two hexadecimal digits must follow each percent sign");
        }
        sql_add_bytes(c, slice_of(&byte, 1));
    }
    utf8_add(c->text, sql_finish_text(c));
    return sql_give_text(c);
}

struct sql_value sql_scalar_url_decode(struct sql_computation *c)
{
    return unescape(c, c->v->bytes, ' ');
}

struct sql_value sql_scalar_url_encode(struct sql_computation *c)
{
    for (size_t i = 0; i < c->v->bytes.len && sql_check_size(c, c->text->len); i++) {
        const uint8_t byte = c->v->bytes.p[i];

        if (is_alphanumeric_or(byte, " -_.*"))
            sql_add_character(c, byte == ' ' ? '+' : byte);
        else
            bytes_printf(c->text, "%%%02X", byte);
    }
    return sql_give_text(c);
}

static struct slice take_until(struct slice *rest, const char *stops)
{
    struct slice head = slice_of(rest->p ?: (uint8_t *)"", 0);

    while (head.len < rest->len && !strchr(stops, head.p[head.len]))
        head.len++;
    *rest = sql_slice_from(*rest, head.len);
    return head;
}

/* Sets the host and the port in `parts` from user@host:port. An authority of another form is allowed, but
 * gives neither. */
static void split_authority(struct slice rest, struct slice *parts)
{
    struct slice after_user = rest;

    take_until(&after_user, "@");
    if (sql_slice_take(&after_user, "@"))
        rest = after_user;
    struct slice host = rest;
    bool is_host;

    if (sql_slice_take(&rest, "["))
        is_host = consists_of(take_until(&rest, "]"), ":.") && sql_slice_take(&rest, "]");
    else
        is_host = consists_of(take_until(&rest, ":"), "-.");
    host.len -= rest.len;
    sql_slice_take(&rest, ":");
    if (is_host && (rest.len == 0 || slice_int(rest, 0, INT32_MAX, &(int64_t){0}))) {
        parts[SQL_URL_HOST] = host;
        parts[SQL_URL_PORT] = rest;
    }
}

/* Fills `parts`, which is indexed by SQL_URL_SCHEME and so on. Returns false if the text is no URL. */
static bool split_url(struct slice rest, struct slice *parts)
{
    struct slice after_scheme = rest;
    const struct slice scheme = take_until(&after_scheme, ":/?#");

    for (size_t i = 0; i < rest.len; i++)
        if (rest.p[i] < 0x80 && !is_alphanumeric_or(rest.p[i], "-_.!~*'();/?:@&=+$,[]#") &&
            !has_escape_at(rest, i))
            return false;
    if (sql_slice_take(&after_scheme, ":")) {
        if (!consists_of(scheme, "+-.") || !isalpha(scheme.p[0]) || after_scheme.len == 0)
            return false;
        parts[SQL_URL_SCHEME] = scheme;
        rest = after_scheme;
    }
    if (parts[SQL_URL_SCHEME].p && rest.p[0] != '/') { /* such as mailto:ann@example.org, which has no path */
        take_until(&rest, "#");
    } else {
        if (sql_slice_take(&rest, "//"))
            split_authority(take_until(&rest, "/?#"), parts);
        parts[SQL_URL_PATH] = take_until(&rest, "?#[]");
    }
    if (sql_slice_take(&rest, "?"))
        parts[SQL_URL_QUERY] = take_until(&rest, "#");
    if (sql_slice_take(&rest, "#"))
        parts[SQL_URL_FRAGMENT] = take_until(&rest, "#");
    return rest.len == 0;
}

/* Returns a part of the URL in the first argument, or a null slice if the URL lacks that part. */
static struct slice find_part(struct sql_computation *c, int which)
{
    struct slice parts[SQL_URL_PARTS] = {0};

    if (split_url(c->v->bytes, parts))
        return parts[which];
    sql_give_error(c, "the text isn't a URL");
    return SLICE_NULL;
}

struct sql_value sql_scalar_url_part(struct sql_computation *c)
{
    const struct slice part = find_part(c, c->variant);
    int64_t port;

    if (c->variant == SQL_URL_PORT)
        return slice_int(part, 0, INT32_MAX, &port) ? sql_give_exact(c, port) : SQL_NULL_VALUE;
    return part.p ? unescape(c, part, '+') : SQL_NULL_VALUE;
}

struct sql_value sql_scalar_url_parameter(struct sql_computation *c)
{
    for (struct slice rest = find_part(c, SQL_URL_QUERY); rest.len; sql_slice_take(&rest, "&")) {
        const struct slice name = take_until(&rest, "=&");
        const struct slice value = sql_slice_take(&rest, "=") ? take_until(&rest, "&") : SLICE("");

        if (slice_eq(memchr(name.p, '%', name.len) ? unescape(c, name, '+').bytes : name, c->v[1].bytes))
            return unescape(c, value, '+');
    }
    return SQL_NULL_VALUE;
}
