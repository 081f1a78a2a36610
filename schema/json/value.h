/* What JSON Schema asks about a value: its type, whether it equals another, and where it is in its document.
 * Always: numbers are decimal and exact, so 0.3 is a multiple of 0.1, and 1.0 equals 1.
 * Errors: each function pays its steps. Once a limit is exceeded, its result means nothing. */
#pragma once
#include "schema/work.h"

enum {
    JS_NULL = 1,
    JS_BOOLEAN = 2,
    JS_DIGITS = 4, /* 1 */
    JS_FRACTION = 8,
    JS_WHOLE = 16, /* 1.0 or 1e0, which is no integer in draft 4 */
    JS_STRING = 32,
    JS_ARRAY = 64,
    JS_OBJECT = 128,
    JS_INTEGER = JS_DIGITS | JS_WHOLE,
    JS_NUMBER = JS_INTEGER | JS_FRACTION,
    JS_ALL = 255,
};

unsigned js_type_of(struct schema_work *w, const struct doc *value); /* JS_INTEGER for both 1 and 1.0 */
unsigned js_type_by_name(struct slice name);                         /* 0: there is none */
const char *js_type_name(unsigned types);                            /* of one of them */

bool js_pay_for(struct schema_work *w, struct slice text); /* the steps for reading it once */
/* Appends bytes that are the same for two values exactly if these are equal. */
void js_value_key(struct schema_work *w, const struct doc *value, struct bytes *out);
const char *js_value_excerpt(struct schema_work *w, const struct doc *value); /* for a message */

/* These take the texts of JSON numbers. */
int js_number_cmp(struct schema_work *w, struct slice a, struct slice b);
/* Above 0, with at most 36 significant digits. */
bool js_is_divisor(struct schema_work *w, struct slice number);
bool js_is_multiple(struct schema_work *w, struct slice number, struct slice divisor);

/* A place in a document, such as $.lines[2].price. The root is all zeros. Code that only tries an alternative passes NULL for the
 * path, and then no problem is reported. */
struct js_path {
    const struct js_path *parent;
    struct slice name; /* null: an item */
    int index;         /* negative: any item */
};
#define JS_MEMBER(path, text) ((path) ? &(struct js_path){.parent = (path), .name = (text)} : NULL)
#define JS_ITEM(path, i)      ((path) ? &(struct js_path){.parent = (path), .index = (i)} : NULL)

/* Adds a problem that begins with the path, and is false. Without a path, the arguments aren't evaluated. */
#define js_fail(w, path, ...) (js_is_reporting(w, path) && js_report(w, path, __VA_ARGS__))
bool js_is_reporting(const struct schema_work *w, const struct js_path *path);
bool js_report(struct schema_work *w, const struct js_path *path, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
