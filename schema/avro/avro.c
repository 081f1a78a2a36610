#include "schema/avro/avro.h"
#include "base/reason.h"
#include "base/text/text.h"
#include "proto/varint.h"
#include <stdlib.h>

enum {
    PATH_NAMES_MAX = 6, /* an error message names only the innermost fields of a longer path */
    PROBLEM_STEPS = 30  /* the cost of formatting one error message */
};

const struct schema_format avro_format = {.parse = avro_parse,
                                          .print = avro_print,
                                          .can_read = avro_can_read,
                                          .decode = avro_decode,
                                          .encode = avro_encode};

static const char *const KIND_NAMES[AVRO_UNDEFINED] = {"null",   "boolean", "int",    "long",  "float",
                                                       "double", "bytes",   "string", "array", "map",
                                                       "union",  "record",  "enum",   "fixed"};

const struct avro_type *avro_root(const struct schema *s)
{
    return ((const struct avro_schema *)s)->root;
}

const char *avro_kind_name(enum avro_kind kind)
{
    return KIND_NAMES[kind];
}

enum avro_kind avro_kind_by_name(struct slice name)
{
    enum avro_kind kind = 0;

    while (kind < AVRO_UNDEFINED && !slice_is(name, KIND_NAMES[kind]))
        kind++;
    return kind;
}

const char *avro_short_name(const char *full_name)
{
    const char *dot = strrchr(full_name, '.');

    return dot ? dot + 1 : full_name;
}

static int compare_with_member(const void *name, const void *member)
{
    return slice_cmp(*(const struct slice *)name, SLICE((*(struct avro_member *const *)member)->name));
}

const struct avro_member *avro_find(const struct avro_list *list, struct slice name)
{
    struct avro_member **found = NULL;

    if (list->n > 0 && name.p)
        found = bsearch(&name, list->by_name, (size_t)list->n, sizeof(*found), compare_with_member);
    return found ? *found : NULL;
}

bool avro_pay_for_bytes(struct schema_work *w, size_t len)
{
    return schema_step(w, 1 + (int64_t)(len / AVRO_BYTES_PER_STEP));
}

bool avro_fail(struct schema_work *w, const struct avro_path *at, const char *fmt, ...)
{
    char text[SCHEMA_PROBLEM_LEN_MAX];
    const char *path = "";

    if (w->problems.n >= SCHEMA_PROBLEMS_MAX || !schema_step(w, PROBLEM_STEPS))
        return false;
    FORMAT_ARGUMENTS(text, fmt);
    for (int n = 0; at && n < PATH_NAMES_MAX; at = at->outer, n++)
        path = arena_printf(w->arena, "%s%s%s", at->name, n > 0 ? "." : ": ", path);
    return schema_fail(w, "%s%s%s%s", *path ? "field " : "", at ? "..." : "", path, text);
}

void avro_add_long(struct bytes *out, int64_t number)
{
    varint_write(bytes_more(out, varint_size(zigzag(number))), zigzag(number));
}

bool avro_take_long(struct slice *rest, int64_t min, int64_t max, int64_t *out)
{
    const uint8_t *at = rest->p;

    if (rest->len == 0 || !varint_read_i64(&at, at + rest->len, out) || *out < min || *out > max)
        return false;
    *rest = slice_of(at, rest->len - (size_t)(at - rest->p));
    return true;
}
