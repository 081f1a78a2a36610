#include "net/http/request.h"
#include "base/text/text.h"

/* Takes lines off `rest` up to the next header of that name. Returns that header's value, or a null slice if
 * there is no such header. */
static struct slice take_header(struct slice *rest, const char *name)
{
    struct slice value, key;

    while (slice_cut(rest, '\n', &value))
        if (slice_cut(&value, ':', &key) && value.p && slice_is_caseless(key, name))
            return slice_trim(value);
    return SLICE_NULL;
}

struct slice http_header(const struct http_request *r, const char *name)
{
    struct slice rest = r->headers;

    return take_header(&rest, name);
}

int http_count_headers(const struct http_request *r, const char *name)
{
    int n = 0;

    for (struct slice rest = r->headers; take_header(&rest, name).p;)
        n++;
    return n;
}

/* Two Host headers are refused, because a proxy may have read the other one (RFC 9112, 3.2). */
bool http_set_head(struct http_request *r, struct slice method, struct slice target, struct slice headers)
{
    r->method = arena_str(&r->arena, method);
    r->headers = arena_copy(&r->arena, headers);
    r->query = arena_copy(&r->arena, target);
    slice_cut(&r->query, '?', &r->path);
    return slice_starts_with(r->path, "/") && http_count_headers(r, "Host") <= 1;
}

struct slice http_host(const struct http_request *r)
{
    const struct slice host = http_header(r, "Host");
    const bool brackets = host.len > 0 && host.p[0] == '[';
    const uint8_t terminator = brackets ? ']' : ':';
    const uint8_t *stop = host.len ? memchr(host.p, terminator, host.len) : NULL;
    const size_t start = brackets ? 1 : 0;

    return stop ? slice_of(host.p + start, (size_t)(stop - host.p) - start) : host;
}

/* Decodes %XX. As in browsers, a '%' without two hexadecimal digits stands for itself. `plus` is what a '+'
 * stands for: a blank in a query, and itself in a path. */
static struct slice percent_decode(struct slice text, uint8_t plus, struct arena *a)
{
    uint8_t *out = arena_alloc(a, text.len + 1);
    size_t n = 0;

    for (size_t i = 0; i < text.len; i++) {
        if (text.p[i] == '%' && i + 2 < text.len && hex_digit(text.p[i + 1]) >= 0 &&
            hex_digit(text.p[i + 2]) >= 0) {
            out[n++] = (uint8_t)(hex_digit(text.p[i + 1]) * 16 + hex_digit(text.p[i + 2]));
            i += 2;
        } else {
            out[n++] = text.p[i] == '+' ? plus : text.p[i];
        }
    }
    return slice_of(out, n);
}

bool http_next_parameter(struct http_request *r, struct slice *rest, struct slice *name, struct slice *value)
{
    if (!slice_cut(rest, '&', value))
        return false;
    (void)slice_cut(value, '=', name);
    *value = percent_decode(*value, ' ', &r->arena);
    return true;
}

struct slice http_parameter(struct http_request *r, const char *name)
{
    struct slice rest = r->query, value, key;

    while (slice_cut(&rest, '&', &value))
        if (slice_cut(&value, '=', &key) && slice_is(key, name))
            return percent_decode(value, ' ', &r->arena);
    return SLICE_NULL;
}

bool http_path_matches(const char *pattern, struct slice path)
{
    size_t at = 0;

    for (; *pattern && *pattern != '*'; pattern++) {
        if (at == path.len)
            return false;
        if (*pattern != '{') {
            if (path.p[at++] != *pattern)
                return false;
            continue;
        }
        /* A placeholder matches one segment that isn't empty. */
        if (path.p[at] == '/')
            return false;
        pattern = strchr(pattern, '}');
        while (at < path.len && path.p[at] != '/')
            at++;
    }

    const bool has_only_slash_left = at + 1 == path.len && path.p[at] == '/';

    return *pattern == '*' || at == path.len || has_only_slash_left;
}

struct slice http_path_part(struct http_request *r, const char *pattern, const char *name)
{
    struct slice names = SLICE(pattern), parts = r->path, key, part;

    while (slice_cut(&names, '/', &key) && slice_cut(&parts, '/', &part))
        if (slice_is(key, name))
            return percent_decode(part, '+', &r->arena);
    return SLICE_NULL;
}

/* In some browsers a page may replace User-Agent, but it can't remove Accept-Language. */
bool http_is_from_browser(const struct http_request *r)
{
    return slice_starts_with(http_header(r, "User-Agent"), "Mozilla/") || http_header(r, "Accept-Language").p;
}
