#include "sql/syntax/token.h"
#include "base/text/text.h"
#include <ctype.h>

/* Returns 0 past the end. */
static uint8_t byte_at(struct slice s, size_t i)
{
    return i < s.len ? s.p[i] : 0;
}

static struct slice take_bytes(struct slice *rest, size_t len)
{
    struct slice head = slice_of(rest->p, len);

    if (len > 0)
        *rest = slice_of(rest->p + len, rest->len - len);
    return head;
}

static bool is_one_of(uint8_t c, const char *set)
{
    return c != 0 && strchr(set, c);
}

static int is_name_byte(int c)
{
    return c >= 0x80 || isalnum(c) || c == '_' || c == '@';
}

static size_t skip_while(struct slice s, size_t i, int (*matches)(int))
{
    while (i < s.len && matches(s.p[i]))
        i++;
    return i;
}

/* Returns the length of the blanks, comment or byte order mark that `s` begins with. A comment that is never
 * closed gives 0, and becomes a token. */
static size_t blank_length(struct slice s)
{
    if (is_one_of(byte_at(s, 0), " \t\n\f\r"))
        return skip_while(s, 1, isspace);
    if (slice_starts_with(s, "--")) {
        uint8_t *end = memchr(s.p, '\n', s.len);
        return end ? (size_t)(end - s.p) : s.len;
    }
    if (slice_starts_with(s, "/*")) {
        uint8_t *end = memmem(s.p + 2, s.len - 2, "*/", 2);
        return end ? (size_t)(end + 2 - s.p) : 0;
    }
    return slice_starts_with(s, "\xef\xbb\xbf") ? 3 : 0;
}

static struct sql_token take_token(struct slice *rest, enum sql_token_kind kind, size_t len)
{
    return (struct sql_token){.kind = kind, .text = take_bytes(rest, len)};
}

/* A quote stands for itself if it is doubled. */
static struct sql_token take_quoted(struct slice *rest)
{
    uint8_t quote = rest->p[0];

    for (size_t i = 1; i < rest->len; i++)
        if (rest->p[i] == quote && byte_at(*rest, ++i) != quote)
            return take_token(rest, quote == '\'' ? SQL_TOKEN_STRING : SQL_TOKEN_QUOTED, i);
    return take_token(rest, SQL_TOKEN_UNCLOSED, rest->len);
}

/* Takes a number. If letters follow directly, as in 0x10 or 1_000, all of it is one word. Otherwise 0x10
 * would silently be the number 0 with the alias x10. */
static struct sql_token take_number(struct slice *rest)
{
    struct slice s = *rest;
    size_t len = skip_while(s, 0, isdigit);

    if (byte_at(s, len) == '.')
        len = skip_while(s, len + 1, isdigit);
    size_t exponent = len + 1 + is_one_of(byte_at(s, len + 1), "+-");
    if (is_one_of(byte_at(s, len), "eE") && isdigit(byte_at(s, exponent)))
        len = skip_while(s, exponent, isdigit);
    size_t with_letters = skip_while(s, len, is_name_byte);
    return take_token(rest, with_letters == len ? SQL_TOKEN_NUMBER : SQL_TOKEN_WORD, with_letters);
}

struct sql_token sql_token_next(struct slice *rest)
{
    static const char *const long_symbols[] = {"->>", "->", "||", "<=", ">=", "<>", "!=", ":=", "=>", "${"};

    for (size_t len; (len = blank_length(*rest)) > 0;)
        take_bytes(rest, len);
    if (rest->len == 0)
        return take_token(rest, SQL_TOKEN_END, 0);

    uint8_t first = rest->p[0];
    if (slice_starts_with(*rest, "/*"))
        return take_token(rest, SQL_TOKEN_UNCLOSED, rest->len);
    if (is_one_of(first, "'\"`"))
        return take_quoted(rest);
    if (isdigit(first) || (first == '.' && isdigit(byte_at(*rest, 1))))
        return take_number(rest);
    if (is_name_byte(first))
        return take_token(rest, SQL_TOKEN_WORD, skip_while(*rest, 1, is_name_byte));
    for (size_t i = 0; i < sizeof(long_symbols) / sizeof(long_symbols[0]); i++)
        if (slice_starts_with(*rest, long_symbols[i]))
            return take_token(rest, SQL_TOKEN_SYMBOL, strlen(long_symbols[i]));
    return take_token(rest, SQL_TOKEN_SYMBOL, 1);
}

struct sql_token sql_token_next_topic(struct slice *rest)
{
    struct sql_token t = sql_token_next(rest);

    while (t.kind == SQL_TOKEN_WORD && !slice_starts_with(*rest, "--") &&
           (is_name_byte(byte_at(*rest, 0)) || is_one_of(byte_at(*rest, 0), ".-")))
        t.text = sql_span(t.text, take_bytes(rest, 1));
    return t;
}

struct sql_token sql_token_peek(struct slice rest)
{
    return sql_token_next(&rest);
}

bool sql_token_is(struct sql_token t, const char *alternatives)
{
    for (struct slice rest = SLICE(alternatives), word; slice_cut(&rest, ' ', &word);)
        if (word.len == t.text.len &&
            strncasecmp((const char *)word.p, (const char *)t.text.p, word.len) == 0)
            return true;
    return false;
}

bool sql_token_is_name(struct sql_token t)
{
    return t.kind == SQL_TOKEN_WORD || t.kind == SQL_TOKEN_QUOTED;
}

char *sql_token_value(struct arena *a, struct sql_token t)
{
    if (t.kind != SQL_TOKEN_QUOTED && t.kind != SQL_TOKEN_STRING)
        return arena_str(a, t.text);

    struct slice inside = slice_of(t.text.p + 1, t.text.len - 2);
    uint8_t quote = t.text.p[t.text.len - 1];
    char *value = arena_alloc(a, inside.len + 1);
    for (size_t i = 0, len = 0; i < inside.len; i += inside.p[i] == quote ? 2 : 1)
        value[len++] = (char)inside.p[i];
    return value;
}

struct slice sql_span(struct slice first, struct slice last)
{
    return slice_of(first.p, (size_t)(last.p - first.p) + last.len);
}
