#include "base/text/ip.h"
#include <arpa/inet.h>
#include <stdio.h>

enum { IPV4_AT = 12 };

/* An IPv4 address is kept behind these bytes. */
static const uint8_t mapped[IPV4_AT] = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};

bool ip_is_v4(const uint8_t ip[IP_BYTES])
{
    return memcmp(ip, mapped, sizeof(mapped)) == 0;
}

void ip_text(const uint8_t ip[IP_BYTES], char to[IP_TEXT_MAX])
{
    int n = 0;

    if (ip_is_v4(ip)) {
        (void)snprintf(to, IP_TEXT_MAX, "%d.%d.%d.%d", ip[12], ip[13], ip[14], ip[15]);
        return;
    }
    for (int i = 0; i < IP_BYTES; i += 2)
        n += snprintf(to + n, (size_t)(IP_TEXT_MAX - n), "%s%x", i ? ":" : "", ip[i] << 8 | ip[i + 1]);
}

/* Reads a number of at most three digits at *at, and moves *at past it. */
static bool read_number(struct slice text, size_t *at, unsigned *out)
{
    int n = 0;

    for (*out = 0; *at < text.len && n < 3 && text.p[*at] >= '0' && text.p[*at] <= '9'; ++*at, n++)
        *out = *out * 10 + (text.p[*at] - (unsigned)'0');
    return n > 0;
}

/* Parses a.b.c.d by hand, because inet_pton() refuses leading zeros. Java accepts leading zeros, so a stored
 * ACL may have them. */
static bool parse_v4(struct slice text, uint8_t to[4])
{
    size_t at = 0;

    for (int i = 0; i < 4; i++) {
        unsigned v;

        if (i > 0 && (at >= text.len || text.p[at++] != '.'))
            return false;
        if (!read_number(text, &at, &v) || v > UINT8_MAX)
            return false;
        to[i] = (uint8_t)v;
    }
    return at == text.len;
}

static bool parse_v6(struct slice text, uint8_t ip[IP_BYTES])
{
    char string[INET6_ADDRSTRLEN] = "";
    uint8_t v4[4];

    if (text.len == 0 || text.len >= sizeof(string) || memchr(text.p, 0, text.len))
        return false;
    memcpy(string, text.p, text.len);

    /* The address may end with an IPv4 address, which is written again without leading zeros. */
    char *end = strrchr(string, ':');

    if (end && parse_v4(SLICE(end + 1), v4))
        (void)snprintf(end, sizeof(string) - (size_t)(end - string), ":%d.%d.%d.%d", v4[0], v4[1], v4[2],
                       v4[3]);
    return inet_pton(AF_INET6, string, ip) == 1;
}

bool ip_parse(struct slice text, uint8_t ip[IP_BYTES])
{
    uint8_t v4[4];

    if (!parse_v4(text, v4))
        return parse_v6(text, ip);
    memcpy(ip, mapped, sizeof(mapped));
    memcpy(ip + IPV4_AT, v4, sizeof(v4));
    return true;
}

bool ip_is_loopback(const uint8_t ip[IP_BYTES])
{
    static const uint8_t v6[IP_BYTES] = {[15] = 1};

    return memcmp(ip, v6, sizeof(v6)) == 0 || (ip_is_v4(ip) && ip[12] == 127);
}

bool ip_range_parse(struct slice text, struct ip_range *out)
{
    const uint8_t *slash = text.len ? memchr(text.p, '/', text.len) : NULL;
    struct slice address = slash ? slice_of(text.p, (size_t)(slash - text.p)) : text;
    size_t at = address.len + 1;
    unsigned bits = 8 * IP_BYTES;

    if (!ip_parse(address, out->ip))
        return false;
    if (slash && (!read_number(text, &at, &bits) || at != text.len))
        return false;
    if (slash && ip_is_v4(out->ip)) {
        if (memchr(address.p, ':', address.len)) /* IPv4-mapped IPv6, as in ::ffff:10.0.0.0/8 */
            return false;
        bits += 8 * IPV4_AT;
    }
    out->bits = (uint8_t)bits;
    return bits <= 8 * IP_BYTES;
}

bool ip_range_has(const struct ip_range *range, const uint8_t ip[IP_BYTES])
{
    const size_t bytes = range->bits / 8;
    const size_t bits = range->bits % 8;

    if (ip_is_v4(range->ip) != ip_is_v4(ip) || memcmp(range->ip, ip, bytes) != 0)
        return false;
    return bits == 0 || (range->ip[bytes] ^ ip[bytes]) >> (8 - bits) == 0;
}
