#include "proto/schema_id.h"
#include "base/text/text.h"
#include <stdio.h>

/* Returns true if a dash precedes this byte in a GUID's text, whose groups have 4, 2, 2, 2 and 6 bytes. */
static bool follows_dash(int byte)
{
    return byte == 4 || byte == 6 || byte == 8 || byte == 10;
}

void guid_text(struct uuid guid, char text[GUID_TEXT_LEN + 1])
{
    for (int i = 0; i < 16; i++) {
        if (follows_dash(i))
            *text++ = '-';
        *text++ = "0123456789abcdef"[guid.b[i] >> 4];
        *text++ = "0123456789abcdef"[guid.b[i] & 15];
    }
    *text = 0;
}

bool guid_parse(struct slice text, struct uuid *out)
{
    const uint8_t *p = text.p;

    if (text.len != GUID_TEXT_LEN)
        return false;
    for (int i = 0; i < 16; i++, p += 2) {
        if (follows_dash(i) && *p++ != '-')
            return false;
        if (hex_digit(p[0]) < 0 || hex_digit(p[1]) < 0)
            return false;
        out->b[i] = (uint8_t)(hex_digit(p[0]) << 4 | hex_digit(p[1]));
    }
    return true;
}

const char *schema_id_text(struct schema_id id, char text[GUID_TEXT_LEN + 1])
{
    if (uuid_is_zero(id.guid))
        snprintf(text, GUID_TEXT_LEN + 1, "%d", id.number);
    else
        guid_text(id.guid, text);
    return text;
}
