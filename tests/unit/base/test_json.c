#include "base/text/json_doc.h"
#include "base/text/json_scan.h"
#include "base/text/text.h"
#include "tests/check.h"

static struct arena arena;

static void begin(void)
{
    arena_init(&arena, heap_new(true), SIZE_MAX);
}

/* Returns the tree as JSON, or else the line and the reason. */
static const char *parse_and_write(struct slice text, struct doc_options options, enum doc_order order)
{
    struct doc_outcome outcome;
    const struct doc *d = doc_parse(&arena, text, &options, &outcome);
    struct bytes out = {.heap = arena.heap};

    if (!d)
        return arena_printf(&arena, "%s %d: %s", outcome.is_limit ? "limit" : "line", outcome.line,
                            outcome.why);
    doc_write(&(struct json){.out = &out}, NULL, d, order);
    return arena_str(&arena, bytes_slice(&out));
}

/* Returns `piece` n times, between `before` and `after`. */
static struct slice repeat(const char *before, const char *piece, int n, const char *after)
{
    struct bytes out = {.heap = arena.heap};

    bytes_printf(&out, "%s", before);
    for (int i = 0; i < n; i++)
        bytes_printf(&out, piece, i);
    bytes_printf(&out, "%s", after);
    return bytes_slice(&out);
}

static const struct {
    const char *text, *as_given, *sorted;
} valid[] = {
    {" [ 1 ,\t{ } ,\r\n[ ] , null ] ", "[1,{},[],null]", NULL},
    {"[-0,1.10,1E+999,123456789012345678901234567890]", "[-0,1.10,1E+999,123456789012345678901234567890]",
     NULL},
    {"\"\\u00e9\\ud83d\\ude00\\/\\b\"", "\"é😀/\\u0008\"", NULL},
    {"{\"b\":true,\"\":0,\"a\":false}", "{\"b\":true,\"\":0,\"a\":false}", "{\"\":0,\"a\":false,\"b\":true}"},
    {"{\"b\":1,\"a\":2,\"b\":[3],\"c\":4,\"\\u0062\":{\"x\":5}}", "{\"b\":{\"x\":5},\"a\":2,\"c\":4}",
     "{\"a\":2,\"b\":{\"x\":5},\"c\":4}"},
};

/* A tree keeps the text of numbers and the order of members. Of members with the same name, it has the last value. */
TEST_EACH(json, a_tree_has_the_values_of_the_text, valid)
{
    begin();
    CHECK_STR(parse_and_write(SLICE(row->text), (struct doc_options){0}, DOC_AS_GIVEN), row->as_given);
    CHECK_STR(parse_and_write(SLICE(row->text), (struct doc_options){0}, DOC_SORTED),
              row->sorted ?: row->as_given);
    heap_drop(arena.heap);
}

static const struct {
    const char *text, *result;
    struct doc_options options;
} checked[] = {
    {"", "line 1: a value expected near end of file", {0}},
    {"[1,\n]", "line 2: a value expected near ']'", {0}},
    {"[1\n\n2]", "line 3: ',' or ']' expected near '2'", {0}},
    {"{\"a\":1", "line 1: ',' or '}' expected near end of file", {0}},
    {"{user:\"secret\"}", "line 1: a name in double quotes expected near 'user'", {0}},
    {"{\"a\"=1}", "line 1: ':' expected near '=1'", {0}},
    {"{} x", "line 1: end of file expected near 'x'", {0}},
    {"[01]", "line 1: invalid number near '01'", {0}},
    {"1.", "line 1: invalid number near '1.'", {0}},
    {"nulll", "line 1: a value expected near 'nulll'", {0}},
    {"\x1b[2J", "line 1: a value expected near byte 0x1b", {0}},
    {"aaaaaaaaaaaaaaaaaaaé", "line 1: a value expected near 'aaaaaaaaaaaaaaaaaaa'", {0}},
    {"\"a", "line 1: a string has no closing quote", {0}},
    {"\"a\n\"", "line 1: a string has a line break, or no closing quote", {0}},
    {"\"\t\"", "line 1: a string has a control character", {0}},
    {"\"\\u12g4\"", "line 1: a string has an invalid escape", {0}},
    {"\"\xed\xa0\x80\"", "line 1: a string isn't UTF-8", {0}},
    {"\"\\ud83dx\"", "line 1: a string has half of a surrogate pair", {0}},
    {"\"\\ude00\"", "line 1: a string has half of a surrogate pair", {0}},
    {"\"\\u0000\"", "line 1: \\u0000 isn't allowed here", {0}},
    {"\"\\u0000\"", "\"\\u0000\"", {.allows_nul = true}},
    {"{\"\\u0000\":1}", "line 1: \\u0000 isn't allowed here", {.allows_nul = true}},
    {"{\"a\":1,\n\"\\u0061\":2,\n\"b\":3}",
     "line 2: duplicate object key near '\"\\u0061\"'",
     {.refuses_duplicate_names = true}},
    {"{\"a\":{\"a\":1}}", "{\"a\":{\"a\":1}}", {.refuses_duplicate_names = true}},
    {"[{\"a\":1},[]]", "[{\"a\":1},[]]", {.depth_max = 2, .values_max = 4}},
    {"[{\"a\":[]}]", "limit 1: the JSON is nested more than 2 levels deep", {.depth_max = 2}},
    {"[{\"a\":1},[]]", "limit 1: the JSON has too many values", {.values_max = 3}},
};

/* A text that is invalid, or that the options forbid, is refused with its line and a reason that is safe to print. */
TEST_EACH(json, a_refusal_has_a_line_and_a_reason, checked)
{
    begin();
    CHECK_STR(parse_and_write(SLICE(row->text), row->options, DOC_AS_GIVEN), row->result);
    heap_drop(arena.heap);
}

/* Both the tree and the scan take JSON_DEPTH_MAX levels, and no more. */
TEST(json, depth_is_limited)
{
    begin();
    for (int depth = JSON_DEPTH_MAX; depth <= JSON_DEPTH_MAX + 1; depth++) {
        const struct slice text = repeat("", "[", depth, arena_str(&arena, repeat("", "]", depth, "")));

        CHECK_EQ(doc_parse(&arena, text, NULL, NULL) != NULL, depth == JSON_DEPTH_MAX);
        CHECK_EQ(json_check(text).p != NULL, depth == JSON_DEPTH_MAX);
    }
    heap_drop(arena.heap);
}

/* The tree and the scan accept the same texts, whichever byte is changed and wherever the text ends. */
TEST(json, the_tree_and_the_scan_agree)
{
    const struct slice good =
        SLICE("{\"b\":\"\\\"é\\n\\u1234\", \"a\":[-10.5e3,{},[]],\"\":null,\"d\":[true,false]}");

    begin();
    for (size_t at = 0; at < good.len; at++)
        for (int i = 0; i < 2 * 256; i++, arena_reset(&arena)) {
            const struct slice text = arena_copy(&arena, slice_head(good, i < 256 ? good.len : at + 1));

            text.p[at] = (uint8_t)i;
            CHECK_EQ(doc_parse(&arena, text, NULL, NULL) != NULL, json_check(text).p != NULL);
        }
    heap_drop(arena.heap);
}

static const char *const members[] = {"\"%d\":0,", "\"same\":%d,", "\"%d\":{\"\":\"\"},"};

/* A tree takes no more memory than DOC_VALUE_BYTES for each value and the length of its text, and parsing leaves nothing else behind. */
TEST_EACH(json, memory_is_in_proportion, members)
{
    struct doc_outcome outcome;
    struct arena tree;

    begin();
    arena_init(&tree, heap_new(false), SIZE_MAX);

    const struct slice text = repeat("{", *row, 10000, "\"\":0}");

    CHECK(doc_parse(&tree, text, NULL, &outcome));
    CHECK(heap_used(tree.heap) <= outcome.n_values * DOC_VALUE_BYTES + text.len);
    arena_drop(&tree);
    CHECK_EQ(heap_used(tree.heap), 0);
    heap_drop(tree.heap);
    heap_drop(arena.heap);
}

static clock_t parse_names_twice(int n)
{
    begin();

    const struct slice text = repeat("{", "\"%1$d\":0,\"%1$d\":1,", n, "\"\":0}");
    const clock_t start = clock();

    CHECK_EQ(doc_parse(&arena, text, NULL, NULL)->n, n + 1);

    const clock_t taken = clock() - start;

    heap_drop(arena.heap);
    return taken;
}

/* An object with many members, and with many duplicates among them, doesn't take quadratic time. */
TEST(json, many_members_take_linear_time)
{
    test_check_linear(parse_names_twice, 32000, 20);
}

/* A value that is missing, or of another kind, reads as nothing. So a caller can follow a path, and check only its end. */
TEST(json, a_value_of_another_kind_reads_as_nothing)
{
    begin();

    const struct doc *d =
        doc_parse(&arena, SLICE("{\"list\":[7,\"7\",7.0,9223372036854775808]}"), NULL, NULL);
    const struct doc *list = doc_get(d, "list");

    CHECK(doc_length(list) == 4 && doc_length(d) == 0 && doc_length(NULL) == 0);
    CHECK(!doc_at(list, 4) && !doc_at(d, 0) && !doc_get(list, "") && !doc_get(doc_get(d, "other"), "list"));
    CHECK(!doc_str(doc_at(list, 0)) && strcmp(doc_str(doc_at(list, 1)), "7") == 0);
    for (int i = 0; i <= 4; i++)
        CHECK_EQ(doc_int_or_zero(doc_at(list, i)), i == 0 ? 7 : 0);
    heap_drop(arena.heap);
}
