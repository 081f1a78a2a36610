#include "tools/health/archive.h"
#include "base/check.h"
#include "base/compression/codec.h"
#include <limits.h>
#include <stdio.h>

enum { BLOCK = 512, CHECKSUM_AT = 148, CHECKSUM_LEN = 8 };

void archive_init(struct archive *a, struct heap *h, int64_t now_s)
{
    a->now_s = now_s;
    bytes_init(&a->tar, h);
}

static void zeros_add(struct bytes *out, size_t n)
{
    if (n)
        memset(bytes_more(out, n), 0, n);
}

/* Writes a POSIX ustar header (name, mode, owner, group, size, time, checksum, type), whose numbers are octal
 * text, and the file. */
void archive_add(struct archive *a, const char *name, struct slice text)
{
    char head[BLOCK] = "";
    unsigned sum = 0;

    ASSERT(strlen(name) < 100);
    memcpy(head, name, strlen(name));
    snprintf(head + 100, 8, "%07o", 0644u);
    snprintf(head + 108, 8, "%07o", 0u);
    snprintf(head + 116, 8, "%07o", 0u);
    snprintf(head + 124, 12, "%011llo", (unsigned long long)text.len);
    snprintf(head + 136, 12, "%011llo", (unsigned long long)a->now_s);
    memset(head + CHECKSUM_AT, ' ', CHECKSUM_LEN);
    head[156] = '0';
    memcpy(head + 257, "ustar\00000", 8);
    for (int i = 0; i < BLOCK; i++)
        sum += (uint8_t)head[i];
    snprintf(head + CHECKSUM_AT, CHECKSUM_LEN, "%06o", sum);
    bytes_add(&a->tar, head, BLOCK);
    if (text.len)
        bytes_add(&a->tar, text.p, text.len);
    zeros_add(&a->tar, (BLOCK - text.len % BLOCK) % BLOCK);
}

void archive_finish(struct archive *a, struct bytes *gzip)
{
    struct codec_cache *cache = codec_cache_new(a->tar.heap);

    zeros_add(&a->tar, (size_t)2 * BLOCK);
    codec_compress(cache, CODEC_GZIP, INT_MIN, bytes_slice(&a->tar), gzip);
    codec_cache_drop(cache);
}

void archive_drop(struct archive *a)
{
    bytes_drop(&a->tar);
}
