#include "tools/health/archive.h"
#include "base/check.h"
#include "base/compression/codec.h"
#include <limits.h>
#include <stdio.h>

enum { BLOCK = 512 };

/* The fields of a POSIX ustar header that weir sets. The numbers are octal text. */
struct tar_header {
    char name[100];
    char mode[8], owner[8], group[8];
    char size[12], modified[12];
    char checksum[8];
    char type;
    char link_name[100];
    char magic_and_version[8];
    char unused[247];
};
static_assert(sizeof(struct tar_header) == BLOCK, "a header fills one block");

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

/* Appends a header, and the file's text, which is padded to whole blocks. */
void archive_add(struct archive *a, const char *name, struct slice text)
{
    struct tar_header head = {.type = '0'}; /* a regular file */
    unsigned sum = 0;

    ASSERT(strlen(name) < sizeof(head.name));
    memcpy(head.name, name, strlen(name));
    snprintf(head.mode, sizeof(head.mode), "%07o", 0644u);
    snprintf(head.owner, sizeof(head.owner), "%07o", 0u);
    snprintf(head.group, sizeof(head.group), "%07o", 0u);
    snprintf(head.size, sizeof(head.size), "%011llo", (unsigned long long)text.len);
    snprintf(head.modified, sizeof(head.modified), "%011llo", (unsigned long long)a->now_s);
    memcpy(head.magic_and_version, "ustar\00000", sizeof(head.magic_and_version));
    /* The checksum is the sum of the header's bytes, with blanks in place of the checksum itself. */
    memset(head.checksum, ' ', sizeof(head.checksum));
    for (int i = 0; i < BLOCK; i++)
        sum += ((const uint8_t *)&head)[i];
    snprintf(head.checksum, sizeof(head.checksum), "%06o", sum);
    bytes_add(&a->tar, &head, BLOCK);
    if (text.len)
        bytes_add(&a->tar, text.p, text.len);
    zeros_add(&a->tar, (BLOCK - text.len % BLOCK) % BLOCK);
}

void archive_finish(struct archive *a, struct bytes *gzip)
{
    struct codec_cache *cache = codec_cache_new(a->tar.heap);

    zeros_add(&a->tar, (size_t)2 * BLOCK); /* two empty blocks end an archive */
    codec_compress(cache, CODEC_GZIP, INT_MIN, bytes_slice(&a->tar), gzip);
    codec_cache_drop(cache);
}

void archive_drop(struct archive *a)
{
    bytes_drop(&a->tar);
}
