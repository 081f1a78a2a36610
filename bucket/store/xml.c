/* A strict reader for a small part of XML. */
#include "bucket/store/xml.h"
#include "base/text/text.h"

enum { DEPTH_MAX = 8 }; /* limits the recursion that a hostile document can cause */

static void skip(struct slice *s, size_t len)
{
    *s = slice_of(s->p + len, s->len - len);
}

/* Advances *rest past the next tag, and sets *tag to the text between that tag's brackets. Returns false if
 * there is no further tag, or if the tag is empty or malformed. */
static bool read_tag(struct slice *rest, struct slice *tag)
{
    if (rest->len == 0)
        return false;
    const uint8_t *open = memchr(rest->p, '<', rest->len);
    if (!open)
        return false;
    const uint8_t *close = memchr(open, '>', rest->len - (size_t)(open - rest->p));
    if (!close)
        return false;
    *tag = slice_of(open + 1, (size_t)(close - open - 1));
    skip(rest, (size_t)(close + 1 - rest->p));
    return tag->len > 0 && !memchr(tag->p, '<', tag->len);
}

/* Returns the element's name in a start tag. The name is empty for an end tag, a comment or a declaration. */
static struct slice name_of(struct slice tag)
{
    size_t len = 0;

    while (len < tag.len && tag.p[len] > ' ' && !strchr("/!?", tag.p[len]))
        len++;
    return slice_head(tag, len);
}

/* Returns the content of the element whose start tag has just been read, and advances *rest past the
 * element's end tag. Returns a null slice if the element is malformed. */
static struct slice read_content(struct slice *rest, struct slice start, int depth)
{
    const struct slice name = name_of(start);
    const uint8_t *begin = rest->p;
    struct slice tag;

    if (name.len == 0 || depth > DEPTH_MAX)
        return SLICE_NULL;
    if (start.p[start.len - 1] == '/') /* <name/> */
        return slice_of(begin, 0);
    while (read_tag(rest, &tag)) {
        if (tag.p[0] == '/' && slice_eq(slice_of(tag.p + 1, tag.len - 1), name))
            return slice_of(begin, (size_t)(tag.p - 1 - begin));
        if (!read_content(rest, tag, depth + 1).p)
            break;
    }
    return SLICE_NULL;
}

struct slice xml_root(struct slice document, const char *name)
{
    struct slice tag;

    if (!read_tag(&document, &tag))
        return SLICE_NULL;
    const bool is_declaration = tag.p[0] == '?';
    if (is_declaration && !read_tag(&document, &tag))
        return SLICE_NULL;
    const struct slice content = read_content(&document, tag, 0);
    const bool is_whole_document = slice_trim(document).len == 0;
    return slice_is(name_of(tag), name) && is_whole_document ? content : SLICE_NULL;
}

struct slice xml_next(struct slice *rest, const char *name)
{
    struct slice tag;

    while (read_tag(rest, &tag)) {
        const struct slice content = read_content(rest, tag, 0);

        if (slice_is(name_of(tag), name))
            return content;
    }
    return SLICE_NULL;
}

struct slice xml_child(struct slice parent, const char *name)
{
    return xml_next(&parent, name);
}

/* Returns the next character of *text, and advances *text. Entities that the table lacks stay as they are,
 * because no object's name needs one. A NUL byte, which would end the C string, becomes '?'. */
static char read_character(struct slice *text)
{
    static const struct {
        const char *entity;
        char character;
    } ENTITIES[] = {{"&amp;", '&'}, {"&lt;", '<'},    {"&gt;", '>'},  {"&quot;", '"'},
                    {"&#34;", '"'}, {"&apos;", '\''}, {"&#39;", '\''}};
    const char first = (char)text->p[0];

    for (size_t i = 0; first == '&' && i < sizeof(ENTITIES) / sizeof(ENTITIES[0]); i++)
        if (slice_starts_with(*text, ENTITIES[i].entity)) {
            skip(text, strlen(ENTITIES[i].entity));
            return ENTITIES[i].character;
        }
    skip(text, 1);
    return first ?: '?';
}

const char *xml_text(struct arena *a, struct slice parent, const char *name)
{
    struct slice rest = xml_child(parent, name);
    char *text = arena_alloc(a, rest.len + 1);

    for (char *end = text; rest.len > 0; end++)
        *end = read_character(&rest);
    return text;
}
