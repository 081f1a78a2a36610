#include "base/text/json_doc.h"
#include "base/containers/vector.h"
#include "base/text/json_tokens.h"
#include "base/text/text.h"
#include <stdlib.h>

enum { EXCERPT_MAX = 20, FIRST_ITEMS = 16 /* enough for most records of the registry */ };

/* A value that has been read, or is being read, and isn't in its array or object yet. */
struct item {
    struct doc doc;
    const uint8_t *start; /* where the item begins in the text, for an error message */
};

struct parser {
    struct arena *arena;
    struct doc_options options;
    struct doc_outcome outcome;
    const uint8_t *start, *p, *end;
    /* The root, and then the items of each array or object that is still open. A closing bracket moves its
     * items to the arena. */
    VECTOR(struct item) items;
};

/* ---- errors: each function returns false ---- */

static bool fail(struct parser *r, const char *why)
{
    r->outcome.why = why;
    r->outcome.line = 1;
    for (const uint8_t *p = r->start; p < r->p; p++)
        r->outcome.line += *p == '\n';
    return false;
}

static bool fail_limit(struct parser *r, const char *why)
{
    r->outcome.is_limit = true;
    return fail(r, why);
}

/* Fails with a message that quotes the text at the error. It quotes no more than one word, because the text
 * may have a secret further on. */
static bool fail_near(struct parser *r, const char *why)
{
    const struct slice rest = slice_head(slice_of(r->p, (size_t)(r->end - r->p)), EXCERPT_MAX);
    const size_t printable = utf8_printable_len(rest);
    size_t len = 0;

    if (rest.len == 0)
        return fail(r, arena_printf(r->arena, "%s near end of file", why));
    if (printable == 0)
        return fail(r, arena_printf(r->arena, "%s near byte 0x%02x", why, *rest.p));
    while (len < printable && !strchr(" ,:[]{}", rest.p[len]))
        len++;
    return fail(r, arena_printf(r->arena, "%s near '%.*s'", why, len ? (int)len : 1, rest.p));
}

/* Fails for the invalid string at r->p, with a message about the string's first invalid character. */
static bool fail_string(struct parser *r)
{
    r->p = json_skip_characters(r->p + 1, r->end);
    if (r->p == r->end)
        return fail(r, "a string has no closing quote");
    if (*r->p == '\\')
        return fail(r, "a string has an invalid escape");
    if (*r->p == '\n')
        return fail(r, "a string has a line break, or no closing quote");
    if (*r->p < ' ')
        return fail(r, "a string has a control character");
    return fail(r, "a string isn't UTF-8");
}

/* ---- the members of an object ---- */

static int compare_names(const void *a, const void *b)
{
    return slice_cmp((*(struct doc *const *)a)->name, (*(struct doc *const *)b)->name);
}

/* Members with the same name keep the order that they have in the text, which merge_duplicates() needs. */
static int compare_names_and_places(const void *a, const void *b)
{
    const struct doc *x = *(struct doc *const *)a;
    const struct doc *y = *(struct doc *const *)b;

    return slice_cmp(x->name, y->name) ?: (x > y) - (x < y);
}

static void sort_members(struct doc *object)
{
    for (int i = 0; i < object->n; i++)
        object->by_name[i] = &object->v[i];
    qsort(object->by_name, (size_t)object->n, sizeof(*object->by_name), compare_names_and_places);
}

/* Returns a member that has the name of an earlier member, or NULL. */
static const struct doc *find_duplicate(const struct doc *object)
{
    for (int i = 1; i < object->n; i++)
        if (slice_eq(object->by_name[i - 1]->name, object->by_name[i]->name))
            return object->by_name[i];
    return NULL;
}

/* Keeps one member of each name: the last member's value, at the first member's position. The other members
 * get a null name, and are then squeezed out. */
static void merge_duplicates(struct doc *object)
{
    int kept = 0;

    for (int i = object->n - 1; i > 0; i--) {
        struct doc *earlier = object->by_name[i - 1];
        struct doc *later = object->by_name[i];

        if (slice_eq(earlier->name, later->name)) {
            *earlier = *later;
            later->name = SLICE_NULL;
        }
    }
    for (int i = 0; i < object->n; i++)
        if (object->v[i].name.p)
            object->v[kept++] = object->v[i];
    object->n = kept;
    sort_members(object);
}

/* Builds the object's index by name, and refuses or merges members with the same name. `items` are the
 * members as they were read, which tell where a duplicate stands in the text. */
static bool index_members(struct parser *r, struct doc *object, const struct item *items)
{
    object->by_name = arena_array(r->arena, *object->by_name, object->n);
    sort_members(object);

    const struct doc *duplicate = find_duplicate(object);

    if (duplicate && r->options.refuses_duplicate_names) {
        r->p = items[duplicate - object->v].start;
        return fail_near(r, "duplicate object key");
    }
    if (duplicate)
        merge_duplicates(object);
    return true;
}

/* ---- parsing: each read_ function begins at a token, and goes to the token after what it has read ---- */

static void advance(struct parser *r, const uint8_t *token_end)
{
    r->p = json_skip_space(token_end, r->end);
}

static bool is_at(const struct parser *r, uint8_t c)
{
    return r->p < r->end && *r->p == c;
}

static bool take(struct parser *r, uint8_t c)
{
    if (!is_at(r, c))
        return false;
    advance(r, r->p + 1);
    return true;
}

static bool read_string(struct parser *r, bool allows_nul, struct slice *out)
{
    const uint8_t *after = json_skip_string(r->p, r->end);
    bool has_half_pair = false;

    if (!after)
        return fail_string(r);

    const struct slice characters = slice_of(r->p + 1, (size_t)(after - r->p) - 2);

    *out = json_unescape(arena_alloc(r->arena, characters.len + 1), characters, &has_half_pair);
    if (has_half_pair)
        return fail(r, "a string has half of a surrogate pair");
    if (!allows_nul && memchr(out->p, 0, out->len))
        return fail(r, "\\u0000 isn't allowed here");
    advance(r, after);
    return true;
}

static bool read_name(struct parser *r, struct slice *out)
{
    if (!is_at(r, '"'))
        return fail_near(r, "a name in double quotes expected");
    if (!read_string(r, false, out))
        return false;
    if (!take(r, ':'))
        return fail_near(r, "':' expected");
    return true;
}

/* Returns the kind of the valid number or word that begins with the byte `first`. */
static enum doc_kind kind_of_unquoted(uint8_t first)
{
    switch (first) {
    case 't':
        return DOC_TRUE;
    case 'f':
        return DOC_FALSE;
    case 'n':
        return DOC_NULL;
    default:
        return DOC_NUMBER;
    }
}

static bool read_scalar(struct parser *r, struct doc *out)
{
    if (is_at(r, '"')) {
        out->kind = DOC_STRING;
        return read_string(r, r->options.allows_nul, &out->text);
    }

    const uint8_t first = r->p < r->end ? *r->p : 0;
    const uint8_t *after = first ? json_skip_scalar(r->p, r->end) : NULL;
    const bool is_number = first == '-' || isdigit(first);

    if (!after || (after < r->end && isalnum(*after)))
        return fail_near(r, is_number ? "invalid number" : "a value expected");
    out->kind = kind_of_unquoted(first);
    if (is_number) {
        const size_t len = (size_t)(after - r->p);

        out->text = slice_of(memcpy(arena_alloc(r->arena, len + 1), r->p, len), len);
    }
    advance(r, after);
    return true;
}

/* Completes the array or object that is item number `index`. All later items are its elements or members, and
 * move to the arena. */
static bool close_container(struct parser *r, int index, enum doc_kind kind)
{
    struct doc *container = &r->items.v[index].doc;
    const struct item *items = &r->items.v[index + 1];

    container->kind = kind;
    container->n = r->items.n - index - 1;
    container->v = arena_array(r->arena, *container->v, container->n);
    for (int i = 0; i < container->n; i++)
        container->v[i] = items[i].doc;
    r->items.n = index + 1;
    return kind == DOC_ARRAY || index_members(r, container, items);
}

static bool read_item(struct parser *r, int depth, bool has_name);

/* Reads an array or an object into the last item. The container lies inside `depth` other containers. */
static bool read_container(struct parser *r, int depth)
{
    const bool is_object = is_at(r, '{');
    const uint8_t closer = is_object ? '}' : ']';
    const int index = r->items.n - 1;

    if (depth == r->options.depth_max)
        return fail_limit(r, arena_printf(r->arena, "the JSON is nested more than %d levels deep", depth));
    advance(r, r->p + 1);
    for (bool more = !is_at(r, closer); more; more = take(r, ','))
        if (!read_item(r, depth + 1, is_object))
            return false;
    if (!take(r, closer))
        return fail_near(r, is_object ? "',' or '}' expected" : "',' or ']' expected");
    return close_container(r, index, is_object ? DOC_OBJECT : DOC_ARRAY);
}

/* Reads a value as a new item, and before that the value's name if it is a member of an object. */
static bool read_item(struct parser *r, int depth, bool has_name)
{
    if (r->outcome.n_values == r->options.values_max)
        return fail_limit(r, "the JSON has too many values");
    r->outcome.n_values++;

    struct item *item = vector_add(r->arena->heap, &r->items);

    item->start = r->p;
    if (has_name && !read_name(r, &item->doc.name))
        return false;
    if (is_at(r, '{') || is_at(r, '['))
        return read_container(r, depth);
    return read_scalar(r, &item->doc);
}

static bool read_document(struct parser *r)
{
    advance(r, r->start);
    if (!read_item(r, 0, false))
        return false;
    if (r->p != r->end)
        return fail_near(r, "end of file expected");
    return true;
}

const struct doc *doc_parse(struct arena *a, struct slice text, const struct doc_options *options,
                            struct doc_outcome *outcome)
{
    const uint8_t *start = text.p ?: (const uint8_t *)"";
    struct parser r = {.arena = a, .start = start, .end = start + text.len};
    struct doc *root = NULL;

    if (options)
        r.options = *options;
    if (r.options.depth_max == 0)
        r.options.depth_max = JSON_DEPTH_MAX;
    if (r.options.values_max == 0 || r.options.values_max > DOC_VALUES_MAX)
        r.options.values_max = DOC_VALUES_MAX;
    r.items.v = heap_resize(a->heap, NULL, FIRST_ITEMS * sizeof(*r.items.v));
    r.items.capacity = FIRST_ITEMS;
    if (read_document(&r)) {
        root = arena_alloc(a, sizeof(*root));
        *root = r.items.v[0].doc;
    }
    vector_drop(a->heap, &r.items);
    if (outcome)
        *outcome = r.outcome;
    return root;
}

/* ---- reading and writing a tree ---- */

bool doc_is(const struct doc *d, enum doc_kind kind)
{
    return d && d->kind == kind;
}

const struct doc *doc_find(const struct doc *object, struct slice name)
{
    const struct doc *key = &(struct doc){.name = name};
    struct doc **found = NULL;

    if (doc_is(object, DOC_OBJECT) && object->n > 0)
        found = bsearch(&key, object->by_name, (size_t)object->n, sizeof(*found), compare_names);
    return found ? *found : NULL;
}

const struct doc *doc_get(const struct doc *object, const char *name)
{
    return doc_find(object, SLICE(name));
}

int doc_length(const struct doc *array)
{
    return doc_is(array, DOC_ARRAY) ? array->n : 0;
}

const struct doc *doc_at(const struct doc *array, int index)
{
    return index < doc_length(array) ? &array->v[index] : NULL;
}

struct slice doc_string(const struct doc *d)
{
    return doc_is(d, DOC_STRING) ? d->text : SLICE_NULL;
}

const char *doc_str(const struct doc *d)
{
    return (const char *)doc_string(d).p;
}

bool doc_int(const struct doc *d, int64_t min, int64_t max, int64_t *out)
{
    return doc_is(d, DOC_NUMBER) && slice_int(d->text, min, max, out);
}

int64_t doc_int_or_zero(const struct doc *d)
{
    int64_t number;

    return doc_int(d, INT64_MIN, INT64_MAX, &number) ? number : 0;
}

void doc_write(struct json *j, const char *name, const struct doc *d, enum doc_order order)
{
    const bool is_object = d->kind == DOC_OBJECT;

    if (is_object || d->kind == DOC_ARRAY) {
        json_open(j, name, is_object ? '{' : '[');
        for (int i = 0; i < d->n; i++) {
            const struct doc *item = is_object && order == DOC_SORTED ? d->by_name[i] : &d->v[i];

            doc_write(j, is_object ? (const char *)item->name.p : NULL, item, order);
        }
        json_close(j, is_object ? '}' : ']');
    } else if (d->kind == DOC_NUMBER) {
        json_raw(j, name, d->text);
    } else if (d->kind == DOC_STRING || d->kind == DOC_NULL) {
        json_text(j, name, d->text);
    } else {
        json_bool(j, name, d->kind == DOC_TRUE);
    }
}
