/* Validates, repairs and encodes UTF-8. */
#pragma once
#include "base/mem.h"

bool utf8_ok(struct slice text);
/* Replaces each invalid sequence by U+FFFD, as Java does. */
void utf8_add(struct bytes *out, struct slice text);
/* Takes one character from `rest`, which isn't empty. An invalid sequence gives U+FFFD. */
uint32_t utf8_next(struct slice *rest);
/* Writes one character, and returns its length: 4 at most. */
size_t utf8_encode(uint8_t *to, uint32_t c);
/* Returns how many bytes at the beginning of `text` are safe to show on a terminal: valid UTF-8 without control characters, line
 * separators, or characters that change the direction of writing. */
size_t utf8_printable_len(struct slice text);
/* Appends untrusted text for a person to read. A character that isn't printable becomes \u001b, which leaves JSON valid, and an
 * invalid byte becomes \xff. The ASCII characters in `keep` stay as they are. */
void utf8_escape(struct bytes *out, struct slice text, const char *keep);
