/* Replaces ${env:NAME} and ${file:PATH:KEY} in the values of settings. */
#include "base/properties.h"
#include "broker/config/rows.h"
#include <stdio.h>

static bool read_file_variable(const struct config_world *w, struct slice what, struct arena *a,
                               struct slice *out, char *why, size_t why_size)
{
    size_t at = what.len;
    const char *key, *fault, *value = NULL;
    struct properties file;
    struct bytes text;
    char *path;
    enum err err;

    while (at > 0 && what.p[at - 1] != ':')
        at--;
    if (at < 2) {
        snprintf(why, why_size, "${file:…} needs a path and a key");
        return false;
    }
    key = arena_str(a, slice_of(what.p + at, what.len - at));
    path = arena_str(a, slice_of(what.p, at - 1));
    bytes_init(&text, a->heap);
    err = w->read(w->arg, path, &text);
    if (err)
        snprintf(why, why_size, "%s: %s", path, err_text(err));
    else if ((fault = properties_parse(a, bytes_slice(&text), &file)))
        snprintf(why, why_size, "%s", fault);
    else if (!(value = properties_get(&file, key)))
        snprintf(why, why_size, "%s has no key %s", path, key);
    bytes_drop(&text);
    *out = value ? SLICE(value) : SLICE_NULL;
    return value != NULL;
}

static bool read_env_variable(const struct config_world *w, struct slice name, struct arena *a,
                              struct slice *out, char *why, size_t why_size)
{
    const char *text = arena_str(a, name), *value = w->env(w->arg, text);

    if (!value) {
        snprintf(why, why_size, "the environment has no %s", text);
        return false;
    }
    *out = SLICE(value);
    return true;
}

bool config_expand(const struct config_world *w, struct slice in, struct arena *a, struct slice *out,
                   char *why, size_t why_size)
{
    struct bytes all;
    bool ok = true;
    size_t i = 0;

    bytes_init(&all, a->heap);
    while (ok && i < in.len) {
        struct slice rest = slice_of(in.p + i, in.len - i), value = SLICE("");
        uint8_t *end = memchr(rest.p, '}', rest.len);
        bool env = end && rest.len > 6 && memcmp(rest.p, "${env:", 6) == 0;
        bool file = end && rest.len > 7 && memcmp(rest.p, "${file:", 7) == 0;

        if (!env && !file) {
            bytes_add(&all, rest.p, 1);
            i++;
            continue;
        }
        rest.len = (size_t)(end - rest.p);
        i += rest.len + 1;
        ok = env ? read_env_variable(w, slice_of(rest.p + 6, rest.len - 6), a, &value, why, why_size)
                 : read_file_variable(w, slice_of(rest.p + 7, rest.len - 7), a, &value, why, why_size);
        bytes_add(&all, value.p, value.len);
    }
    *out = ok ? arena_copy(a, bytes_slice(&all)) : SLICE_NULL;
    if (ok && !out->p)
        *out = SLICE("");
    bytes_drop(&all);
    return ok;
}
