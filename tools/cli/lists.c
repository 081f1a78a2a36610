#include "tools/cli/lists.h"
#include "base/text/text.h"
#include <stdio.h>
#include <stdlib.h>

bool property_parse(struct arena *a, const char *text, struct property *out)
{
    if (!property_split(a, text, out))
        return false;
    out->value = arena_str(a, slice_trim(SLICE(out->value)));
    return true;
}

/* Returns the length of the next name=value, which ends at a comma outside brackets. */
static size_t element_len(const char *text)
{
    int depth = 0;
    size_t i;

    for (i = 0; text[i] && (depth || text[i] != ','); i++)
        depth += (text[i] == '[') - (text[i] == ']');
    return i;
}

static void brackets_strip(struct arena *a, struct property *p)
{
    size_t len = strlen(p->value);

    if (len >= 2 && p->value[0] == '[' && p->value[len - 1] == ']')
        p->value = arena_str(a, slice_of(p->value + 1, len - 2));
}

static const char NAME_CHARACTERS[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-$";
static const char USE_BRACKETS[] = " (put a value with commas in brackets: name=[a,b])";

bool properties_parse_inline(struct arena *a, const char *text, struct properties *out, struct bytes *why)
{
    *out = (struct properties){0};
    while (*text) {
        size_t len = element_len(text);
        char *one = arena_str(a, slice_of(text, len));
        struct property p;

        if (!property_parse(a, one, &p)) {
            bytes_printf(why, "--add-config takes name=value, not \"%s\"%s", one, out->n ? USE_BRACKETS : "");
            return false;
        }
        /* A name such as "10.0.16.0/20" comes from a list without brackets. Kafka's tool refuses it too. */
        if (p.name[strspn(p.name, NAME_CHARACTERS)]) {
            bytes_printf(why, "\"%s\" can't be the name of a setting%s", p.name, out->n ? USE_BRACKETS : "");
            return false;
        }
        brackets_strip(a, &p);
        *vector_add(a, out) = p;
        text += len + (text[len] == ',');
    }
    return true;
}

void properties_parse_names(struct arena *a, const char *text, struct properties *out)
{
    *out = (struct properties){0};
    while (*text) {
        size_t len = strcspn(text, ",");
        struct slice name = slice_trim(slice_of(text, len));

        if (name.len)
            vector_add(a, out)->name = arena_str(a, name);
        text += len + (text[len] == ',');
    }
}

bool names_select(const struct properties *names, struct slice name)
{
    each (wanted, *names)
        if (slice_eq(name, SLICE(wanted->name)))
            return true;
    return names->n == 0;
}

bool ids_parse(struct arena *a, const char *text, char separator, int32_t **out, int32_t *n)
{
    *out = arena_array(a, **out, strlen(text) + 1);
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

const char *ids_text(struct arena *a, const int32_t *v, int n)
{
    enum { ID_BYTES_MAX = 12 }; /* a comma, a sign and ten digits */
    char *text = arena_alloc(a, (size_t)n * ID_BYTES_MAX + 1);
    char *end = text;

    for (int i = 0; i < n; i++)
        end += sprintf(end, "%s%d", i ? "," : "", v[i]);
    return text;
}
