/* Parses and prints IP addresses and ranges of addresses. An address always has 16 bytes: an IPv4 address is
 * kept as ::ffff:a.b.c.d, as in struct addr. Any thread may call these functions. */
#pragma once
#include "base/mem.h"

enum { IP_BYTES = 16, IP_TEXT_MAX = 40 };

/* Formats an address as Java does, because Kafka shows and compares that text. So an IPv6 address is never
 * shortened with "::". */
void ip_text(const uint8_t ip[IP_BYTES], char to[IP_TEXT_MAX]);
/* Parses an IPv4 or IPv6 address in any usual notation. Returns false if `text` isn't an IP address. */
bool ip_parse(struct slice text, uint8_t ip[IP_BYTES]);
bool ip_is_v4(const uint8_t ip[IP_BYTES]);
/* Returns true for an address in 127.0.0.0/8, and for ::1. */
bool ip_is_loopback(const uint8_t ip[IP_BYTES]);

/* A CIDR range: all addresses that begin with the first `bits` bits of `ip`. */
struct ip_range {
    uint8_t ip[IP_BYTES];
    uint8_t bits;
};
/* Parses one address, or a range such as 10.0.0.0/8 or 2001:db8::/32. A range of IPv4 addresses must be
 * written in IPv4 notation, and not as IPv4-mapped IPv6. */
bool ip_range_parse(struct slice text, struct ip_range *out);
/* Returns true if `ip` is in the range. An IPv4 address is never in an IPv6 range, not even in ::/0. */
bool ip_range_has(const struct ip_range *range, const uint8_t ip[IP_BYTES]);
