#include "proto/uuid.h"

static const char uuid_digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/* The 128 bits give 21 digits of 6 bits. The last digit has the remaining 2 bits in its high bits. A digit
 * may span two bytes, so both functions work on a window of two bytes. */
void uuid_text(struct uuid u, char text[UUID_TEXT_LEN + 1])
{
    for (int i = 0; i < UUID_TEXT_LEN; i++) {
        const int bit = i * 6;
        const int at = bit / 8;
        unsigned two = (unsigned)u.b[at] << 8 | (at + 1 < 16 ? u.b[at + 1] : 0u);

        text[i] = uuid_digits[two >> (10 - bit % 8) & 63];
    }
    text[UUID_TEXT_LEN] = 0;
}

bool uuid_parse(struct slice text, struct uuid *out)
{
    if (text.len != UUID_TEXT_LEN)
        return false;
    *out = (struct uuid){{0}};
    for (int i = 0; i < UUID_TEXT_LEN; i++) {
        const char *digit = text.p[i] ? strchr(uuid_digits, text.p[i]) : NULL;
        const int bit = i * 6;
        const int at = bit / 8;

        if (!digit)
            return false;

        const unsigned two = (unsigned)(digit - uuid_digits) << (10 - bit % 8);

        out->b[at] |= (uint8_t)(two >> 8);
        if (at + 1 < 16)
            out->b[at + 1] |= (uint8_t)two;
    }
    return true;
}
