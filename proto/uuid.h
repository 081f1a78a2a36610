/* Compares, formats and parses Kafka's UUIDs. The text of a UUID has 22 characters in base64url. */
#pragma once
#include "base/mem.h"

struct uuid {
    uint8_t b[16];
};

enum { UUID_TEXT_LEN = 22 };

static inline bool uuid_eq(struct uuid a, struct uuid b)
{
    return memcmp(a.b, b.b, sizeof a.b) == 0;
}

static inline bool uuid_is_zero(struct uuid u)
{
    return uuid_eq(u, (struct uuid){{0}});
}

/* Writes the UUID as NUL-terminated text in base64url. */
void uuid_text(struct uuid u, char text[UUID_TEXT_LEN + 1]);
/* Parses a UUID. Returns false unless `text` is 22 characters of base64url. */
bool uuid_parse(struct slice text, struct uuid *out);
