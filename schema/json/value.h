/* The operations on JSON values that JSON Schema needs: finding a value's type, comparing values and numbers,
 * and describing where a value is in its document.
 *
 * Always: numbers are treated as exact decimals. So 0.3 is a multiple of 0.1, and 1.0 equals 1.
 * Errors: each function charges its cost to the work's budget (schema/work.h). Once a limit of that budget is
 *         exceeded, the function's result is meaningless. */
#pragma once
#include "schema/work.h"

enum {
    JS_NULL = 1,
    JS_BOOLEAN = 2,
    JS_DIGITS = 4, /* an integer that is written with digits only, such as 1 */
    JS_FRACTION = 8,
    JS_WHOLE = 16, /* An integer that is written like 1.0 or 1e0. Draft 4 doesn't count it as an integer. */
    JS_STRING = 32,
    JS_ARRAY = 64,
    JS_OBJECT = 128,
    JS_INTEGER = JS_DIGITS | JS_WHOLE,
    JS_NUMBER = JS_INTEGER | JS_FRACTION,
    JS_ALL = 255,
};

/* Returns the value's type as JS_* bits. It returns JS_INTEGER for both 1 and 1.0. */
unsigned js_type_of(struct schema_work *w, const struct doc *value);
/* Returns the JS_* bits for the name of a type, such as "string", or 0 if there is no such type. */
unsigned js_type_by_name(struct slice name);
/* Returns the name of one of the types in the set `types`. */
const char *js_type_name(unsigned types);

/* Charges the time for reading `text` once to the operation's budget `w`. Returns false if a limit of that
 * budget is exceeded. */
bool js_pay_for(struct schema_work *w, struct slice text);
/* Appends a canonical key for the value to `out`. Two values have the same key if and only if they are
 * equal. */
void js_value_key(struct schema_work *w, const struct doc *value, struct bytes *out);
/* Returns a short text of the value, for an error message. */
const char *js_value_excerpt(struct schema_work *w, const struct doc *value);

/* The following functions take numbers as their JSON text. */
int js_number_cmp(struct schema_work *w, struct slice a, struct slice b);
/* Returns true if the number is usable as the divisor of "multipleOf": it is above 0, and has at most 36
 * significant digits. */
bool js_is_divisor(struct schema_work *w, struct slice number);
bool js_is_multiple(struct schema_work *w, struct slice number, struct slice divisor);

/* A position in a JSON document, such as $.lines[2].price, for error messages. A zeroed struct is the
 * document's root. Code that only tries an alternative passes NULL as the path, and then no error is
 * reported. */
struct js_path {
    const struct js_path *parent;
    struct slice name; /* the member's name, or a null slice for an item of an array */
    int index;         /* the item's index in its array; a negative index stands for any item */
};
#define JS_MEMBER(path, text) ((path) ? &(struct js_path){.parent = (path), .name = (text)} : NULL)
#define JS_ITEM(path, i)      ((path) ? &(struct js_path){.parent = (path), .index = (i)} : NULL)

/* Adds an error message to `w`, and evaluates to false. The message begins with `path`, the position in the
 * JSON document. If `path` is NULL, no message is added, and the message's arguments aren't evaluated. */
#define js_fail(w, path, ...) (js_is_reporting(w, path) && js_report(w, path, __VA_ARGS__))
bool js_is_reporting(const struct schema_work *w, const struct js_path *path);
bool js_report(struct schema_work *w, const struct js_path *path, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
