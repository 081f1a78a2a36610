/* Any bytes as JSON. The tree and the scan must accept the same texts and find the same values, and a tree must survive being written. */
#include "base/text/json_doc.h"
#include "base/text/json_scan.h"
#include "base/text/utf8.h"
#include "tests/fuzz/fuzz.h"

enum { COMPARED_DEPTH = 100 }; /* the comparison needs more stack for a level than the parser does */

static const struct doc_options lenient = {.allows_nul = true};

/* `text` is a valid value without duplicate names. */
static void compare_with_scan(struct arena *a, const struct doc *d, struct slice text, int depth)
{
    struct slice name, value;
    int n = 0;

    if (d->kind == DOC_STRING || d->kind == DOC_NUMBER)
        ASSERT(slice_eq(d->text, d->kind == DOC_STRING ? json_unquote(a, text) : text) &&
               !d->text.p[d->text.len]);
    if ((d->kind != DOC_ARRAY && d->kind != DOC_OBJECT) || depth == COMPARED_DEPTH)
        return;
    for (; json_next(a, &text, d->kind == DOC_OBJECT ? &name : NULL, &value); n++) {
        ASSERT(n < d->n && (d->kind == DOC_ARRAY || doc_find(d, name) == &d->v[n]));
        compare_with_scan(a, &d->v[n], value, depth + 1);
    }
    ASSERT(n == d->n);
}

static struct slice write_tree(struct arena *a, const struct doc *d)
{
    struct bytes out = {.heap = a->heap};

    ASSERT(d);
    doc_write(&(struct json){.out = &out}, NULL, d, DOC_AS_GIVEN);
    return bytes_slice(&out);
}

static void check_valid(struct arena *a, const struct doc *d, struct slice value)
{
    const struct doc_options unique = {.allows_nul = true, .refuses_duplicate_names = true};
    const struct slice written = write_tree(a, d);

#ifdef FUZZ_CANARY
    ASSERT(doc_length(d) < 2);
#endif
    ASSERT(slice_eq(written, write_tree(a, doc_parse(a, written, &unique, NULL))));
    ASSERT(slice_eq(written, write_tree(a, doc_parse(a, json_compact(a, value), &lenient, NULL))));
    compare_with_scan(a, d, doc_parse(a, value, &unique, NULL) ? value : written, 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
    const struct slice text = slice_of(data, len), value = json_check(text);
    struct doc_outcome outcome;
    struct arena a;

    arena_init(&a, heap_new(true), SIZE_MAX);

    const struct doc *d = doc_parse(&a, text, &lenient, &outcome);

    ASSERT(a.used <= (1 + outcome.n_values) * DOC_VALUE_BYTES + len);
    if (d) {
        ASSERT(value.p && !outcome.why);
        check_valid(&a, d, value);
    } else {
        ASSERT(outcome.line >= 1 && utf8_printable_len(SLICE(outcome.why)) == strlen(outcome.why));
        ASSERT(!value.p || strstr(outcome.why, "surrogate") || strstr(outcome.why, "\\u0000"));
    }
    heap_drop(a.heap);
    return 0;
}
