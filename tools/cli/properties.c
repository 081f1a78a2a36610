#include "tools/cli/properties.h"
#include "broker/config/rows.h"
#include <stdlib.h>

static struct slice trimmed(const char *p, size_t len)
{
    return slice_trim(slice_of(p, len));
}

bool property_parse(struct arena *a, const char *text, struct property *out)
{
    const char *equals = strchr(text, '=');

    if (!equals)
        return false;
    out->name = arena_str(a, trimmed(text, (size_t)(equals - text)));
    out->value = arena_str(a, trimmed(equals + 1, strlen(equals + 1)));
    return true;
}

/* How far the next name=value reaches: to a comma outside of brackets. */
static size_t element_len(const char *text)
{
    int deep = 0;
    size_t i;

    for (i = 0; text[i] && (deep || text[i] != ','); i++)
        deep += (text[i] == '[') - (text[i] == ']');
    return i;
}

static void brackets_off(struct arena *a, struct property *p)
{
    size_t len = strlen(p->value);

    if (len >= 2 && p->value[0] == '[' && p->value[len - 1] == ']')
        p->value = arena_str(a, slice_of(p->value + 1, len - 2));
}

bool properties_inline(struct arena *a, const char *text, struct properties *out, struct bytes *why)
{
    *out = (struct properties){.v = arena_alloc(a, (strlen(text) / 2 + 1) * sizeof(*out->v))};
    while (*text) {
        size_t len = element_len(text);
        char *one = arena_str(a, slice_of(text, len));

        if (!property_parse(a, one, &out->v[out->n])) {
            bytes_printf(why, "--add-config takes name=value, not \"%s\"", one);
            if (out->n)
                bytes_printf(why, " (a value with commas stands in brackets: name=[a,b])");
            return false;
        }
        brackets_off(a, &out->v[out->n++]);
        text += len + (text[len] == ',');
    }
    return true;
}

void properties_names(struct arena *a, const char *text, struct properties *out)
{
    *out = (struct properties){.v = arena_alloc(a, (strlen(text) + 1) * sizeof(*out->v))};
    while (*text) {
        size_t len = strcspn(text, ",");
        struct slice name = trimmed(text, len);

        if (name.len)
            out->v[out->n++].name = arena_str(a, name);
        text += len + (text[len] == ',');
    }
}

bool ids_parse(struct arena *a, const char *text, char separator, int32_t **out, int32_t *n)
{
    *out = arena_alloc(a, (strlen(text) + 1) * sizeof(**out));
    *n = 0;
    for (;;) {
        char *end;
        long id = strtol(text, &end, 10);

        if (end == text || id < 0 || id > INT32_MAX)
            return false;
        (*out)[(*n)++] = (int32_t)id;
        if (*end == 0)
            return true;
        if (*end != separator)
            return false;
        text = end + 1;
    }
}

struct reading {
    struct arena *arena;
    struct properties *out;
};

static void property_add(void *arg, int line, struct slice name, struct slice value)
{
    const struct reading *r = arg;

    r->out->v[r->out->n++] =
        (struct property){.name = arena_str(r->arena, name), .value = arena_str(r->arena, value)};
}

const char *properties_file(struct arena *a, struct slice text, struct properties *out)
{
    struct reading r = {.arena = a, .out = out};
    size_t lines = 1;
    char why[128];

    for (size_t i = 0; i < text.len; i++)
        lines += text.p[i] == '\n' || text.p[i] == '\r';
    *out = (struct properties){.v = arena_alloc(a, lines * sizeof(*out->v))};
    return config_properties(text, a, property_add, &r, why, sizeof(why)) ? NULL : arena_str(a, SLICE(why));
}
