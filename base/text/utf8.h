/* Validates, repairs and encodes UTF-8. */
#pragma once
#include "base/mem.h"

bool utf8_ok(struct slice text);
/* Appends `text` to `out`, and replaces each invalid UTF-8 sequence by U+FFFD, as Java does. */
void utf8_add(struct bytes *out, struct slice text);
/* Removes the first character from *rest, which must not be empty, and returns its code point. An invalid
 * sequence gives U+FFFD. */
uint32_t utf8_next(struct slice *rest);
/* Writes the code point `c` to `to` as UTF-8, and returns the number of bytes, which is at most 4. */
size_t utf8_encode(uint8_t *to, uint32_t c);
/* Returns how many bytes at the beginning of `text` are safe to show on a terminal: valid UTF-8 without
 * control characters, line separators, or characters that change the direction of writing. */
size_t utf8_printable_len(struct slice text);
/* Appends untrusted text to `out`, escaped so that it is safe to show to a person. An unprintable character
 * becomes an escape such as \u001b, which is also valid in JSON. An invalid byte becomes an escape such as
 * \xff. The ASCII characters in `keep` aren't escaped. */
void utf8_escape(struct bytes *out, struct slice text, const char *keep);
