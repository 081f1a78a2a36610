#include "schema/json/uri.h"
#include "base/text/text.h"

/* Returns the length of a scheme such as "https:", with its colon, or 0 if the URI has none. */
static size_t scheme_len(const char *uri)
{
    const size_t len = strcspn(uri, ":/?#");

    return uri[len] == ':' ? len + 1 : 0;
}

/* Returns where the URI's path begins, behind the scheme and the host. */
static size_t path_offset(const char *uri)
{
    const size_t at = scheme_len(uri);

    return strncmp(uri + at, "//", 2) == 0 ? at + 2 + strcspn(uri + at + 2, "/?") : at;
}

/* Returns how many bytes of `base` come before the reference in the resolved URI. With the base
 * http://host/a/b, that is "http:" for //other/c, "http://host" for /c, and "http://host/a/" for c. */
static size_t inherited_len(const char *base, const char *reference)
{
    const size_t path = path_offset(base);
    size_t end = strcspn(base, "?");

    if (scheme_len(reference) > 0)
        return 0;
    if (reference[0] == '/')
        return reference[1] == '/' ? scheme_len(base) : path;
    while (reference[0] != '?' && end > path && base[end - 1] != '/')
        end--;
    return end;
}

/* Removes each ./ from the path, and each ../ together with the segment before it. A ../ with no segment
 * before it is dropped from an absolute path, and stays in a relative path. */
static void remove_dot_segments(char *path)
{
    const bool is_absolute = *path == '/';
    char *top = path + is_absolute; /* no ../ removes what is before this */
    char *to = top;
    size_t len;

    for (const char *from = top; *from; from += len) {
        const bool is_up = strncmp(from, "../", 3) == 0;
        const bool is_here = strncmp(from, "./", 2) == 0;

        len = strcspn(from, "/");
        len += from[len] == '/';
        if (is_up && to > top) {
            to--;
            while (to > top && to[-1] != '/')
                to--;
            continue;
        }
        if (is_here || (is_up && is_absolute))
            continue;
        memmove(to, from, len);
        to += len;
        if (is_up)
            top = to;
    }
    *to = 0;
}

const char *js_uri_resolve(struct schema_work *w, const char *base, const char *reference)
{
    const size_t len = strcspn(reference, "#");

    if (len == 0 || !schema_step(w, (int64_t)(strlen(base) + len)))
        return base;
    const size_t kept = inherited_len(base, reference);
    /* A base that ends with its host, such as http://host, needs a slash before a relative path. */
    const bool lacks_slash = kept > scheme_len(base) && kept == path_offset(base) && reference[0] != '/';
    char *uri =
        arena_printf(w->arena, "%.*s%s%.*s", (int)kept, base, lacks_slash ? "/" : "", (int)len, reference);

    remove_dot_segments(uri + path_offset(uri));
    return uri;
}

struct slice js_uri_fragment(struct schema_work *w, const char *reference)
{
    const char *hash = strchr(reference, '#');
    uint8_t *text = (uint8_t *)arena_str(w->arena, SLICE(hash ? hash + 1 : ""));
    size_t len = 0;

    for (size_t i = 0; text[i]; i++, len++) {
        const bool is_escape = text[i] == '%' && hex_digit(text[i + 1]) >= 0 && hex_digit(text[i + 2]) >= 0;

        if (is_escape) {
            text[len] = (uint8_t)(hex_digit(text[i + 1]) * 16 + hex_digit(text[i + 2]));
            i += 2;
        } else {
            text[len] = text[i];
        }
    }
    return slice_of(text, len);
}

const struct doc *js_pointer_step(const struct doc *from, struct slice token)
{
    size_t len = 0;
    int64_t index;

    if (from->kind == DOC_ARRAY)
        return slice_int(token, 0, from->n - 1, &index) ? &from->v[index] : NULL;
    /* In a JSON pointer, ~0 stands for ~, and ~1 for /. The token is unescaped in place. */
    for (size_t i = 0; i < token.len; i++, len++) {
        token.p[len] = token.p[i];
        if (token.p[i] == '~' && i + 1 < token.len && (token.p[i + 1] == '0' || token.p[i + 1] == '1'))
            token.p[len] = token.p[++i] == '0' ? '~' : '/';
    }
    return doc_find(from, slice_of(token.p, len));
}
