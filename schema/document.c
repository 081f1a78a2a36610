#include "schema/document.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include <jansson.h>
#include <stdlib.h>

enum {
    VALUE_BYTES = 320 /* for one value, in jansson's tree and in ours */,
    VALUE_STEPS = 8,
    BYTES_PER_STEP = 4
};

struct parser {
    struct schema_work *work;
    struct bytes text; /* for jansson: each number is replaced by its index in `numbers` */
    VECTOR(struct slice) numbers;
};

/* A text of one line may be any line of the user's input, so it gets no number. */
static bool fail_syntax(struct schema_work *w, struct slice text, int line, const char *why)
{
    if (text.len > 0 && memchr(text.p, '\n', text.len))
        return schema_fail(w, "line %d isn't valid JSON: %s", line, why);
    return schema_fail(w, "it isn't valid JSON: %s", why);
}

/* ---- before jansson allocates anything ---- */

static size_t skip_digits(struct slice s, size_t at)
{
    while (at < s.len && s.p[at] >= '0' && s.p[at] <= '9')
        at++;
    return at;
}

/* Returns `at` if no valid number begins there. */
static size_t skip_number(struct slice s, size_t at)
{
    size_t from = at + (s.p[at] == '-'), end = skip_digits(s, from);

    if (end == from || (s.p[from] == '0' && end > from + 1))
        return at;
    if (end < s.len && s.p[end] == '.')
        end = skip_digits(s, from = end + 1);
    if (end > from && end + 1 < s.len && (s.p[end] | 0x20) == 'e')
        end = skip_digits(s, from = end + 1 + (s.p[end + 1] == '+' || s.p[end + 1] == '-'));
    return end > from ? end : at;
}

static size_t skip_string(struct slice s, size_t at)
{
    for (at++; at < s.len && s.p[at] != '"'; at++)
        at += s.p[at] == '\\';
    return at < s.len ? at + 1 : s.len;
}

static bool prepare_text(struct parser *p, struct slice s)
{
    struct schema_work *w = p->work;
    size_t n_values = 1;
    int depth = 0, line = 1;

    for (size_t at = 0, end; at < s.len; at = end) {
        const uint8_t c = s.p[at];
        const bool is_number = c == '-' || (c >= '0' && c <= '9');

        end = is_number ? skip_number(s, at) : c == '"' ? skip_string(s, at) : at + 1;
        line += c == '\n';
        depth += (c == '{' || c == '[') - (c == '}' || c == ']');
        n_values += c == ',' || c == '{' || c == '[';
        if (end == at)
            return fail_syntax(w, s, line, "invalid number");
        if (depth > SCHEMA_DEPTH_MAX)
            return schema_fail(w, "the JSON is nested more than %d levels deep", SCHEMA_DEPTH_MAX);
        if (w->arena->used + n_values * VALUE_BYTES > w->bytes_max)
            return schema_fail(w, "the JSON has too many values");
        if (is_number) {
            bytes_printf(&p->text, "%d ", p->numbers.n);
            *vector_add(w->arena, &p->numbers) = slice_of(s.p + at, end - at);
        } else {
            bytes_add(&p->text, s.p + at, end - at);
        }
    }
    return schema_step(w, (int64_t)(n_values * VALUE_STEPS + s.len / BYTES_PER_STEP));
}

/* ---- from jansson's tree to ours ---- */

static struct slice copy_text(const struct parser *p, struct slice s)
{
    return slice_of(arena_str(p->work->arena, s), s.len);
}

static int compare_names(const void *a, const void *b)
{
    return slice_cmp((*(struct doc *const *)a)->name, (*(struct doc *const *)b)->name);
}

static void copy_value(const struct parser *p, json_t *from, struct doc *to);

static void copy_members(const struct parser *p, json_t *from, struct doc *to)
{
    const size_t n = json_object_size(from);

    to->v = arena_alloc(p->work->arena, n * sizeof(*to->v));
    to->by_name = arena_alloc(p->work->arena, n * sizeof(*to->by_name));
    for (void *it = json_object_iter(from); it; it = json_object_iter_next(from, it), to->n++) {
        to->by_name[to->n] = &to->v[to->n];
        to->v[to->n].name = copy_text(p, SLICE(json_object_iter_key(it)));
        copy_value(p, json_object_iter_value(it), &to->v[to->n]);
    }
    if (n > 1)
        qsort(to->by_name, n, sizeof(*to->by_name), compare_names);
}

static void copy_value(const struct parser *p, json_t *from, struct doc *to)
{
    if (json_is_object(from)) {
        to->kind = DOC_OBJECT;
        copy_members(p, from, to);
    } else if (json_is_array(from)) {
        to->kind = DOC_ARRAY;
        to->n = (int)json_array_size(from);
        to->v = arena_alloc(p->work->arena, (size_t)to->n * sizeof(*to->v));
        for (int i = 0; i < to->n; i++)
            copy_value(p, json_array_get(from, (size_t)i), &to->v[i]);
    } else if (json_is_string(from)) {
        to->kind = DOC_STRING;
        to->text = copy_text(p, slice_of(json_string_value(from), json_string_length(from)));
    } else if (json_is_integer(from)) {
        to->kind = DOC_NUMBER;
        to->text = copy_text(p, p->numbers.v[json_integer_value(from)]);
    } else {
        to->kind = json_is_true(from) ? DOC_TRUE : json_is_false(from) ? DOC_FALSE : DOC_NULL;
    }
}

static const struct doc *parse_prepared(const struct parser *p)
{
    json_error_t error;
    json_t *tree = json_loadb(p->text.p ? (const char *)p->text.p : "", p->text.len,
                              JSON_DECODE_ANY | JSON_ALLOW_NUL, &error);
    struct doc *root;

    if (!tree) {
        char *quote = strstr(error.text, " near '");

        if (quote && skip_digits(SLICE(quote), strlen(" near '")) > strlen(" near '"))
            *quote = 0; /* it would show an index, and not the number */
        fail_syntax(p->work, bytes_slice(&p->text), error.line, error.text);
        return NULL;
    }
    root = arena_alloc(p->work->arena, sizeof(*root));
    copy_value(p, tree, root);
    json_decref(tree);
    return root;
}

/* ---- a fast path for most records of the registry, on which jansson would spend most of the time of loading: a small object without
 * blanks, nested values and rare escapes. It reports no errors: jansson gets each text that it can't read. ---- */

enum { FLAT_MEMBERS_MAX = 12 };

/* Unescapes the string at *at in place. A NUL follows the text. */
static bool take_flat_string(uint8_t **at, struct slice *out)
{
    uint8_t *from = *at + 1, *to = *at;

    if (**at != '"')
        return false;
    for (uint8_t c; (c = *from++) != '"'; *to++ = c) {
        if (c < ' ')
            return false;
        if (c != '\\' || (c = *from++) == '"' || c == '\\')
            continue;
        if (c != 'n')
            return false;
        c = '\n';
    }
    *out = slice_of(*at, (size_t)(to - *at));
    *at = from;
    return true;
}

static bool take_flat_value(uint8_t **at, struct doc *to)
{
    if (**at == '"') {
        to->kind = DOC_STRING;
        return take_flat_string(at, &to->text);
    }

    const struct slice word = slice_of(*at, strcspn((const char *)*at, ",}"));

    *at += word.len;
    to->kind = slice_is(word, "false") ? DOC_FALSE : slice_is(word, "true") ? DOC_TRUE : DOC_NUMBER;
    to->text = to->kind == DOC_NUMBER ? word : SLICE_NULL;
    return to->kind != DOC_NUMBER || (word.len > 0 && skip_number(word, 0) == word.len);
}

/* Returns the number of members, whose texts lie in `scratch`; 0: it is no such object. */
static int read_flat_object(struct slice text, struct bytes *scratch, struct doc v[FLAT_MEMBERS_MAX])
{
    uint8_t *at;
    int n = 0;

    bytes_add(scratch, text.p, text.len);
    bytes_add(scratch, "", 1);
    for (at = scratch->p; n < FLAT_MEMBERS_MAX && *at == (n == 0 ? '{' : ','); n++) {
        at++;
        v[n] = (struct doc){0};
        if (!take_flat_string(&at, &v[n].name) || *at++ != ':' || !take_flat_value(&at, &v[n]))
            return 0;
        for (int i = 0; i < n; i++)
            if (slice_eq(v[i].name, v[n].name))
                return 0;
    }
    return *at == '}' && at + 1 == scratch->p + text.len && utf8_ok(text) ? n : 0;
}

static const struct doc *copy_flat_object(const struct parser *p, const struct doc *v, int n)
{
    struct doc *root = arena_alloc(p->work->arena, (size_t)(1 + n) * sizeof(*root));

    *root = (struct doc){.kind = DOC_OBJECT, .n = n, .v = root + 1};
    root->by_name = arena_alloc(p->work->arena, (size_t)n * sizeof(*root->by_name));
    for (int i = 0; i < n; i++) {
        root->v[i] = (struct doc){.kind = v[i].kind, .name = copy_text(p, v[i].name)};
        root->v[i].text = v[i].text.p ? copy_text(p, v[i].text) : SLICE_NULL;
        root->by_name[i] = &root->v[i];
    }
    qsort(root->by_name, (size_t)n, sizeof(*root->by_name), compare_names);
    return root;
}

const struct doc *doc_parse(struct schema_work *w, struct slice text)
{
    struct parser p = {.work = w, .text.heap = w->arena->heap};
    struct doc members[FLAT_MEMBERS_MAX];
    const int n = read_flat_object(text, &p.text, members);
    const struct doc *root = NULL;

    if (n == 0) {
        p.text.len = 0;
        root = prepare_text(&p, text) ? parse_prepared(&p) : NULL;
    } else if (schema_step(w, (1 + n) * VALUE_STEPS + (int64_t)text.len / BYTES_PER_STEP)) {
        root = copy_flat_object(&p, members, n);
    }
    bytes_drop(&p.text);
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

struct slice doc_string(const struct doc *d)
{
    return doc_is(d, DOC_STRING) ? d->text : SLICE_NULL;
}

bool doc_int(const struct doc *d, int64_t min, int64_t max, int64_t *out)
{
    return doc_is(d, DOC_NUMBER) && slice_int(d->text, min, max, out);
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
