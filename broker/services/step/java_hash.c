#include "broker/services/step/java_hash.h"
#include "base/text/utf8.h"

static inline uint32_t next_code_point(struct slice *rest)
{
    if (*rest->p >= 0x80)
        return utf8_next(rest);
    rest->len--;
    return *rest->p++;
}

/* Removes the ASCII characters at the start of *rest, and returns their hash. One request can have megabytes
 * of ids, so each step hashes four characters. */
static uint32_t hash_ascii_prefix(struct slice *rest)
{
    const uint8_t *p = rest->p;
    size_t left = rest->len;
    uint32_t h = 0;

    for (; left >= 4 && (p[0] | p[1] | p[2] | p[3]) < 0x80; p += 4, left -= 4)
        h = h * (31 * 31 * 31 * 31) + (((p[0] * 31u + p[1]) * 31 + p[2]) * 31 + p[3]);
    *rest = slice_of(p, left);
    return h;
}

int32_t java_hash(struct slice utf8)
{
    uint32_t h = hash_ascii_prefix(&utf8);

    while (utf8.len > 0) {
        uint32_t c = next_code_point(&utf8);
        if (c >= 0x10000) { /* Java's strings have two UTF-16 surrogates for such a character */
            h = 31 * h + (0xd800 + ((c - 0x10000) >> 10));
            c = 0xdc00 + ((c - 0x10000) & 0x3ff);
        }
        h = 31 * h + c;
    }
    return (int32_t)h;
}

size_t java_length(struct slice utf8)
{
    size_t n = 0;

    while (utf8.len > 0)
        n += next_code_point(&utf8) >= 0x10000 ? 2 : 1;
    return n;
}

void java_add_utf16(struct bytes *to, struct slice utf8)
{
    while (utf8.len > 0) {
        uint32_t c = next_code_point(&utf8);
        uint32_t units = c < 0x10000 ? c : (0xd800 + ((c - 0x10000) >> 10)) | (0xdc00 + (c & 0x3ff)) << 16;

        for (int i = 0; i < (c < 0x10000 ? 2 : 4); i++)
            *(uint8_t *)bytes_more(to, 1) = (uint8_t)(units >> 8 * i);
    }
}

int32_t java_bucket(struct slice utf8)
{
    uint32_t h = (uint32_t)java_hash(utf8);

    return (int32_t)((h ^ h >> 16) & 15);
}

int32_t key_partition(struct slice id, int32_t partitions)
{
    int32_t h = java_hash(id);

    if (h == INT32_MIN || partitions == 0) /* Kafka's abs() makes 0 of INT32_MIN */
        return 0;
    return (h < 0 ? -h : h) % partitions;
}
