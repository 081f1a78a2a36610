/* Signs requests as "Authenticating Requests (AWS Signature Version 4)" in the reference of S3 describes
 * it. */
#include "bucket/store/signature.h"
#include "base/check.h"
#include "base/crypto/crypto.h"
#include "base/text/calendar.h"
#include "base/text/text.h"
#include <stdio.h>
#include <stdlib.h>

#define ALGORITHM  "AWS4-HMAC-SHA256"
#define UNRESERVED "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.~"
enum { SHA256_LEN = 32, SECONDS_PER_DAY = 86400 };

static const char *hex_of(struct arena *a, const uint8_t digest[SHA256_LEN])
{
    static const char DIGITS[] = "0123456789abcdef";
    char *text = arena_alloc(a, 2 * SHA256_LEN + 1);

    for (int i = 0; i < SHA256_LEN; i++) {
        text[2 * i] = DIGITS[digest[i] >> 4];
        text[2 * i + 1] = DIGITS[digest[i] & 15];
    }
    return text;
}

const char *sha256_hex(struct arena *a, struct slice bytes)
{
    uint8_t digest[SHA256_LEN];

    digest_make(DIGEST_SHA256, bytes, digest);
    return hex_of(a, digest);
}

const char *query_encode(struct arena *a, const char *value)
{
    char *text = arena_alloc(a, 3 * strlen(value) + 1);
    char *end = text;

    for (; *value; value++) {
        if (strchr(UNRESERVED, *value))
            *end++ = *value;
        else
            end += snprintf(end, sizeof("%FF"), "%%%02X", (uint8_t)*value);
    }
    return text;
}

static const char *timestamp_of(struct arena *a, int64_t ms)
{
    const int second = (int)(ms / 1000 % SECONDS_PER_DAY);
    const struct date date = date_of_days(ms / 1000 / SECONDS_PER_DAY);

    return arena_printf(a, "%04d%02d%02dT%02d%02d%02dZ", date.year, date.month, date.day, second / 3600,
                        second / 60 % 60, second % 60);
}

static struct slice name_of(const char *header)
{
    return slice_of(header, strcspn(header, ":"));
}

static int compare_headers(const void *a, const void *b)
{
    return slice_cmp(name_of(*(const char *const *)a), name_of(*(const char *const *)b));
}

/* Returns the signature of `text`. Each part of the scope (the date, the region, the service and a constant)
 * derives a key from the key before, beginning with the secret. The last key signs the text. */
static const char *sign(struct arena *a, const char *secret, const char *scope, const char *text)
{
    const char *first_key = arena_printf(a, "AWS4%s", secret);
    struct slice key = SLICE(first_key);
    struct slice rest = SLICE(scope);
    struct slice part;
    uint8_t digest[SHA256_LEN];

    while (slice_cut(&rest, '/', &part)) {
        hmac_make(DIGEST_SHA256, key, part, digest);
        key = arena_copy(a, slice_of(digest, sizeof(digest)));
    }
    hmac_make(DIGEST_SHA256, key, SLICE(text), digest);
    return hex_of(a, digest);
}

void signature_add(struct arena *a, struct signed_request *r, const struct access_key *key,
                   const char *region, int64_t now_ms)
{
    const char *time = timestamp_of(a, now_ms);

    ASSERT(r->n_headers + 4 <= SIGNED_HEADERS_MAX);
    r->headers[r->n_headers++] = arena_printf(a, "x-amz-date:%s", time);
    r->headers[r->n_headers++] = arena_printf(a, "x-amz-content-sha256:%s", r->payload_hash);
    if (*key->token)
        r->headers[r->n_headers++] = arena_printf(a, "x-amz-security-token:%s", key->token);

    /* The signature covers all headers, sorted by name: their lines, and a list of their names. */
    qsort(r->headers, (size_t)r->n_headers, sizeof(*r->headers), compare_headers);
    const char *names = "";
    const char *lines = "";
    for (int i = 0; i < r->n_headers; i++) {
        names = arena_printf(a, "%s%s%.*s", names, i ? ";" : "", STR(name_of(r->headers[i])));
        lines = arena_printf(a, "%s%s\n", lines, r->headers[i]);
    }

    /* The reference calls `request` the canonical request, and `text` the string to sign. */
    const char *request = arena_printf(a, "%s\n%s\n%s\n%s\n%s\n%s", r->method, r->path, r->query, lines,
                                       names, r->payload_hash);
    const char *scope = arena_printf(a, "%.8s/%s/s3/aws4_request", time, region);
    const char *text = arena_printf(a, ALGORITHM "\n%s\n%s\n%s", time, scope, sha256_hex(a, SLICE(request)));
    r->headers[r->n_headers++] =
        arena_printf(a, "authorization:" ALGORITHM " Credential=%s/%s, SignedHeaders=%s, Signature=%s",
                     key->id, scope, names, sign(a, key->secret, scope, text));
}
