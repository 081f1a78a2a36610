#include "base/text/text.h"
#include <math.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

struct slice slice_trim(struct slice s)
{
    while (s.len > 0 && s.p[0] <= ' ')
        s = slice_of(s.p + 1, s.len - 1);
    while (s.len > 0 && s.p[s.len - 1] <= ' ')
        s.len--;
    return s;
}

bool slice_cut(struct slice *rest, uint8_t at, struct slice *head)
{
    if (!rest->p)
        return false;

    const uint8_t *separator = rest->len ? memchr(rest->p, at, rest->len) : NULL;

    if (separator) {
        *head = slice_of(rest->p, (size_t)(separator - rest->p));
        *rest = slice_of(separator + 1, rest->len - head->len - 1);
    } else {
        *head = *rest;
        *rest = SLICE_NULL;
    }
    return true;
}

struct slice slice_head(struct slice s, size_t max)
{
    return slice_of(s.p, min(s.len, max));
}

bool slice_is(struct slice s, const char *text)
{
    return slice_eq(s, SLICE(text));
}

bool slice_is_shell_word(struct slice s)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/:,@+";

    for (size_t i = 0; i < s.len; i++)
        if (!memchr(plain, s.p[i], sizeof(plain) - 1))
            return false;
    return s.len > 0 && s.p[0] != '-';
}

const char *shell_quote(struct arena *a, const char *text)
{
    /* Inside single quotes, a shell has no escape for a single quote. So Ann's becomes 'Ann'\''s'. */
    static const char escaped_quote[] = "'\\''";
    const size_t escaped_len = sizeof(escaped_quote) - 1;
    char *quoted = arena_array(a, char, escaped_len *strlen(text) + sizeof("''"));
    size_t len = 0;

    quoted[len++] = '\'';
    for (; *text; text++) {
        if (*text == '\'') {
            memcpy(quoted + len, escaped_quote, escaped_len);
            len += escaped_len;
        } else {
            quoted[len++] = *text;
        }
    }
    quoted[len] = '\'';
    return quoted;
}

const char *shell_word(struct arena *a, const char *text)
{
    return slice_is_shell_word(SLICE(text)) ? text : shell_quote(a, text);
}

bool slice_int(struct slice s, int64_t min, int64_t max, int64_t *out)
{
    const bool minus = s.len > 0 && s.p[0] == '-';
    const bool has_sign = minus || (s.len > 0 && s.p[0] == '+');
    /* The digits are read without the sign, as an unsigned number, so that INT64_MIN fits too. */
    const uint64_t limit = minus ? 0 - (uint64_t)min : (uint64_t)max;
    uint64_t n = 0;
    size_t i = has_sign;

    if (i == s.len || (minus && min >= 0))
        return false;
    for (; i < s.len; i++) {
        if (s.p[i] < '0' || s.p[i] > '9')
            return false;
        if (ckd_mul(&n, n, 10u) || ckd_add(&n, n, (uint64_t)(s.p[i] - '0')) || n > limit)
            return false;
    }
    *out = minus ? (int64_t)(0 - n) : (int64_t)n;
    return *out >= min;
}

bool slice_is_caseless(struct slice s, const char *text)
{
    return s.len == strlen(text) && strncasecmp((const char *)s.p, text, s.len) == 0;
}

bool slice_is_true(struct slice s)
{
    return slice_is_caseless(slice_trim(s), "true");
}

/* Computes Levenshtein's table one row at a time: after step i, row[j] is the distance between the first i
 * bytes of `a` and the first j bytes of `b`. */
int slice_edit_distance(struct slice a, struct slice b)
{
    enum { LEN_MAX = 255 };
    int row[LEN_MAX + 1];

    if (a.len > LEN_MAX || b.len > LEN_MAX)
        return INT32_MAX;
    for (size_t j = 0; j <= b.len; j++)
        row[j] = (int)j;
    for (size_t i = 1; i <= a.len; i++) {
        int diagonal = row[0];

        row[0] = (int)i;
        for (size_t j = 1; j <= b.len; j++) {
            const int replaced = diagonal + (a.p[i - 1] != b.p[j - 1]);
            const int shifted = min(row[j], row[j - 1]) + 1;

            diagonal = row[j];
            row[j] = min(replaced, shifted);
        }
    }
    return row[b.len];
}

const char *closest_spelling(const char *word, const char *const *candidates, int n)
{
    int limit = (int)strlen(word) / 3 + 1; /* "Similar" allows about one wrong letter in three. */
    const char *best = NULL;

    for (int i = 0; i < n; i++) {
        int d =
            strcasecmp(word, candidates[i]) == 0 ? 0 : slice_edit_distance(SLICE(word), SLICE(candidates[i]));

        if (d <= limit) {
            limit = d - 1;
            best = candidates[i];
        }
    }
    return best;
}

int hex_digit(uint8_t c)
{
    const uint8_t lower = c | 0x20;

    if (c >= '0' && c <= '9')
        return c - '0';
    if (lower >= 'a' && lower <= 'f')
        return lower - 'a' + 10;
    return -1;
}

bool slice_starts_with(struct slice s, const char *prefix)
{
    return slice_is(slice_head(s, strlen(prefix)), prefix);
}

/* Like Java, this prints the fewest digits from which the same number is read back, and uses an exponent
 * outside of 0.001 to 10,000,000. */
const char *text_of_double(struct arena *a, double d)
{
    char text[40];
    int digits = 0;

    if (isinf(d))
        return d > 0 ? "Infinity" : "-Infinity";
    if (d == 0 || (fabs(d) >= 1e-3 && fabs(d) < 1e7)) {
        do {
            snprintf(text, sizeof(text), "%.*f", ++digits, d);
        } while (strtod(text, NULL) != d && digits < 20);
        return arena_str(a, SLICE(text));
    }
    do {
        snprintf(text, sizeof(text), "%.*e", ++digits, d);
    } while (strtod(text, NULL) != d && digits < 17);

    char *e = strchr(text, 'e');

    *e = '\0';
    return arena_printf(a, "%sE%d", text, atoi(e + 1));
}
