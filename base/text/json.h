/* Writes JSON on one line, commas included. name is NULL inside an array and at the top. */
#pragma once
#include "base/mem.h"

struct json {
    struct bytes *out;
    bool comma;
};
void json_quote(struct bytes *out, struct slice text);          /* a string; invalid UTF-8 becomes U+FFFD */
void json_open(struct json *j, const char *name, char bracket); /* '{' or '[' */
void json_close(struct json *j, char bracket);                  /* '}' or ']' */
void json_text(struct json *j, const char *name, struct slice text); /* null for a null slice */
void json_str(struct json *j, const char *name, const char *text);
void json_int(struct json *j, const char *name, int64_t number);
void json_number(struct json *j, const char *name, double number, int digits);
void json_raw(struct json *j, const char *name, struct slice value); /* `value` is JSON already */
void json_bool(struct json *j, const char *name, bool yes);
