/* IP addresses as text. IPv4 addresses are kept as ::ffff:a.b.c.d, as in struct addr. Any thread. */
#pragma once
#include "base/mem.h"

enum { IP_BYTES = 16, IP_TEXT_MAX = 40 };

/* Writes an address as Java does, because Kafka shows and compares that text: IPv6 without "::". */
void ip_text(const uint8_t ip[IP_BYTES], char to[IP_TEXT_MAX]);
/* Accepts every usual notation. Returns false if `text` isn't an IP address. */
bool ip_parse(struct slice text, uint8_t ip[IP_BYTES]);
bool ip_is_loopback(const uint8_t ip[IP_BYTES]); /* 127.0.0.0/8 or ::1 */
