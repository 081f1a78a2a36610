/* Writes JSON on one line, and inserts the commas between values by itself. In each function, `name` is the
 * name of the object's member to write. Pass NULL as `name` for an element of an array, and for the top-level
 * value. */
#pragma once
#include "base/mem.h"

struct json {
    struct bytes *out;
    bool comma;
};
/* Appends `text` as a quoted JSON string. Invalid UTF-8 becomes U+FFFD. */
void json_quote(struct bytes *out, struct slice text);
/* Begins an object or an array. `bracket` is '{' or '['. */
void json_open(struct json *j, const char *name, char bracket);
/* Ends an object or an array. `bracket` is '}' or ']'. */
void json_close(struct json *j, char bracket);
/* Writes `text` as a JSON string, or writes null if `text` is a null slice. */
void json_text(struct json *j, const char *name, struct slice text);
void json_str(struct json *j, const char *name, const char *text);
void json_int(struct json *j, const char *name, int64_t number);
void json_number(struct json *j, const char *name, double number, int digits);
/* Writes `value` unchanged, so it must be valid JSON already. */
void json_raw(struct json *j, const char *name, struct slice value);
void json_bool(struct json *j, const char *name, bool yes);
