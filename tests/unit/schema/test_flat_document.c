#include "base/text/text.h"
#include "schema/document.h"
#include "tests/check.h"

static const char *printed(const struct doc *d, struct arena *a)
{
    struct bytes out = {.heap = a->heap};
    const char *text;

    if (!d)
        return "invalid";
    doc_write(&(struct json){.out = &out}, NULL, d, DOC_AS_GIVEN);
    doc_write(&(struct json){.out = &out}, NULL, d, DOC_SORTED);
    text = arena_str(a, bytes_slice(&out));
    bytes_drop(&out);
    return text;
}

/* The fast path agrees with jansson, which gets the same text after a blank, whichever byte is changed and wherever the text ends. */
TEST(document, the_fast_path_agrees_with_jansson)
{
    const struct slice good =
        SLICE(" {\"b\":\"\\\"é\\n\\\\\",\"a\":-10.5e3,\"\":\"\",\"d\":true,\"c\":false}");
    struct heap *heap = heap_new(false);
    struct arena a;

    arena_init(&a, heap, SIZE_MAX);
    for (size_t at = 1; at < good.len; at++)
        for (int i = 0; i < 2 * 256; i++, arena_reset(&a)) {
            const struct slice text = arena_copy(&a, slice_head(good, i < 256 ? good.len : at + 1));
            struct schema_work slow = schema_work_begin(&a, 0), fast = slow;

            text.p[at] = (uint8_t)i;
            CHECK_STR(printed(doc_parse(&fast, slice_of(text.p + 1, text.len - 1)), &a),
                      printed(doc_parse(&slow, text), &a));
        }
    arena_drop(&a);
    heap_drop(heap);
}
