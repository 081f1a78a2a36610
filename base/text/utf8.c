#include "base/text/utf8.h"

#define REPLACEMENT "\xef\xbf\xbd"

static bool is_byte_in_range(const uint8_t *p, const uint8_t *end, uint8_t min, uint8_t max)
{
    return p < end && *p >= min && *p <= max;
}

/* Returns the length of a sequence that begins with the byte `first`, or 0 if no sequence begins with it. */
static size_t announced_len(uint8_t first)
{
    if (first < 0x80)
        return 1;
    if (first < 0xc2)
        return 0;
    if (first < 0xe0)
        return 2;
    if (first < 0xf0)
        return 3;
    return first < 0xf5 ? 4 : 0;
}

/* Returns the length of the sequence at `p`, and sets *ok to whether the sequence is valid. An invalid
 * sequence is what Java replaces by one U+FFFD: a stray byte, the valid beginning of a sequence, or a
 * surrogate. */
static size_t scan_sequence(const uint8_t *p, const uint8_t *end, bool *ok)
{
    const uint8_t first = *p;
    const size_t want = announced_len(first);
    uint8_t min = 0x80;
    uint8_t max = 0xbf;
    size_t n = 1;

    /* A narrower range for the second byte rules out overlong forms, and code points above U+10FFFF. */
    if (first == 0xe0)
        min = 0xa0;
    else if (first == 0xf0)
        min = 0x90;
    else if (first == 0xf4)
        max = 0x8f;
    for (; n < want && is_byte_in_range(p + n, end, min, max); n++) {
        min = 0x80;
        max = 0xbf;
    }
    *ok = n == want && !(first == 0xed && p[1] >= 0xa0); /* ED A0 to ED BF begin the surrogates. */
    return n;
}

static bool are_eight_ascii(const uint8_t *p)
{
    uint64_t word;

    memcpy(&word, p, sizeof(word));
    return (word & 0x8080808080808080) == 0;
}

bool utf8_ok(struct slice text)
{
    const uint8_t *p = text.p, *end = p + text.len;
    bool ok = true;

    while (end - p >= 8 && are_eight_ascii(p))
        p += 8;
    while (p < end && ok)
        if (*p < 0x80)
            p++;
        else
            p += scan_sequence(p, end, &ok);
    return ok;
}

void utf8_add(struct bytes *out, struct slice text)
{
    const uint8_t *p = text.p, *end = p + text.len;

    while (p < end) {
        bool ok;
        size_t n = scan_sequence(p, end, &ok);

        if (ok)
            bytes_add(out, p, n);
        else
            bytes_add(out, REPLACEMENT, strlen(REPLACEMENT));
        p += n;
    }
}

static size_t encoded_len(uint32_t c)
{
    if (c < 0x80)
        return 1;
    if (c < 0x800)
        return 2;
    return c < 0x10000 ? 3 : 4;
}

size_t utf8_encode(uint8_t *to, uint32_t c)
{
    static const uint8_t first[] = {0, 0, 0xc0, 0xe0, 0xf0}; /* the first byte's high bits, for each length */
    const size_t n = encoded_len(c);

    for (size_t i = n; i > 1; i--, c >>= 6)
        to[i - 1] = (uint8_t)(0x80 | (c & 0x3f));
    to[0] = (uint8_t)(first[n] | c);
    return n;
}

/* Returns the code point of a valid sequence of n bytes. */
static uint32_t decode_code_point(const uint8_t *p, size_t n)
{
    uint32_t c = n == 1 ? *p : *p & (0xffu >> (n + 1));

    for (size_t i = 1; i < n; i++)
        c = c << 6 | (p[i] & 0x3f);
    return c;
}

uint32_t utf8_next(struct slice *rest)
{
    const uint8_t *p = rest->p;
    bool ok;
    size_t n = scan_sequence(p, p + rest->len, &ok);

    *rest = slice_of(p + n, rest->len - n);
    return ok ? decode_code_point(p, n) : 0xfffd;
}

static bool is_printable(uint32_t c)
{
    const bool is_control = c < ' ' || (c >= 0x7f && c <= 0x9f);
    const bool is_separator = c == 0x2028 || c == 0x2029;
    const bool changes_direction = (c >= 0x202a && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069);

    return !is_control && !is_separator && !changes_direction;
}

enum { ASCII_BLOCK = 16 };

/* The loop has no branch, so the compiler checks all bytes of the block at once. */
static bool is_printable_ascii(const uint8_t block[ASCII_BLOCK])
{
    uint8_t has_other = 0;

    for (int i = 0; i < ASCII_BLOCK; i++)
        has_other |= (uint8_t)(block[i] - ' ') > '~' - ' ';
    return !has_other;
}

size_t utf8_printable_len(struct slice text)
{
    size_t at = 0;

    while (text.len - at >= ASCII_BLOCK && is_printable_ascii(text.p + at))
        at += ASCII_BLOCK;
    while (at < text.len && text.p[at] >= ' ' && text.p[at] <= '~')
        at++;
    while (at < text.len) {
        bool ok;
        size_t n = scan_sequence(text.p + at, text.p + text.len, &ok);

        if (!ok || !is_printable(decode_code_point(text.p + at, n)))
            break;
        at += n;
    }
    return at;
}

/* Appends an escape for the first character of `text`, or for the first byte if that begins no valid
 * character. Returns how many bytes of `text` the escape stands for. */
static size_t escape_first_character(struct bytes *out, struct slice text)
{
    bool ok;
    size_t n = scan_sequence(text.p, text.p + text.len, &ok);

    if (ok)
        bytes_printf(out, "\\u%04x", decode_code_point(text.p, n));
    else
        bytes_printf(out, "\\x%02x", *text.p);
    return ok ? n : 1;
}

void utf8_escape(struct bytes *out, struct slice text, const char *keep)
{
    while (text.len > 0) {
        const bool is_kept = *text.p && strchr(keep, *text.p);
        size_t n = is_kept ? 1 : utf8_printable_len(text);

        if (n > 0)
            bytes_add(out, text.p, n);
        else
            n = escape_first_character(out, text);
        text = slice_of(text.p + n, text.len - n);
    }
}
