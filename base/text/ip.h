/* IP addresses as text. IPv4 addresses are kept as ::ffff:a.b.c.d, as in struct addr. Any thread. */
#pragma once
#include "base/mem.h"

enum { IP_BYTES = 16, IP_TEXT_MAX = 40 };

/* Writes an address as Java does, because Kafka shows and compares that text: IPv6 without "::". */
void ip_text(const uint8_t ip[IP_BYTES], char to[IP_TEXT_MAX]);
/* Accepts every usual notation. Returns false if `text` isn't an IP address. */
bool ip_parse(struct slice text, uint8_t ip[IP_BYTES]);
bool ip_is_v4(const uint8_t ip[IP_BYTES]);
bool ip_is_loopback(const uint8_t ip[IP_BYTES]); /* 127.0.0.0/8 or ::1 */

/* The addresses that begin with the first `bits` bits of `ip`. */
struct ip_range {
    uint8_t ip[IP_BYTES];
    uint8_t bits;
};
/* Accepts one address, or a range such as 10.0.0.0/8 or 2001:db8::/32. A range of IPv4 addresses must be in IPv4's notation. */
bool ip_range_parse(struct slice text, struct ip_range *out);
/* A range of IPv6 addresses has no IPv4 address, not even ::/0. */
bool ip_range_has(const struct ip_range *range, const uint8_t ip[IP_BYTES]);
