/* Regular expressions (base/text/regex.h). */
#include "base/text/regex.h"
#include "tests/check.h"

static bool matches_in(enum regex_syntax syntax, const char *text, const char *name)
{
    struct heap *heap = heap_new(true);
    struct regex_matcher *m = regex_matcher_new(heap);
    struct regex *r;
    bool yes;

    if (regex_new(heap, SLICE(text), syntax, &r) != E_OK)
        test_fail(__FILE__, __LINE__, "%s is refused", text);
    yes = regex_matches(m, r, SLICE(name));
    regex_drop(r);
    regex_matcher_drop(m);
    CHECK_EQ(heap_used(heap), 0);
    heap_drop(heap);
    return yes;
}

static bool matches(const char *text, const char *name)
{
    return matches_in(REGEX_RE2, text, name);
}

/* A regular expression matches a name, such as a topic's, only if it matches the whole name and not just a part. */
TEST(regex, matches_whole_names)
{
    CHECK(matches("orders", "orders") && !matches("orders", "orders-2") && !matches("orders", "my-orders"));
    CHECK(matches("a|ab", "ab") && matches("orders.*", "orders-2") && matches("(?i)ORDERS", "orders"));
    CHECK(matches("[^]x]+\\.v\\d{1,3}?", "a.v12") && matches("(?P<team>[[:alpha:]]+)-(?:in|out)", "web-out"));
    CHECK(matches("", "") && !matches("", "a") && matches("\\Qa.(\\E+", "a.((") && !matches(".*", "\xff"));
}

/* Java's lazy and possessive quantifiers, look-around and back-references mean what they mean in Java. */
TEST(regex, reads_java_as_java_does)
{
    CHECK(!matches_in(REGEX_JAVA, "orders.+?", "orders") && matches_in(REGEX_JAVA, "orders.+?", "orders-2"));
    CHECK(!matches_in(REGEX_JAVA, "a*+a", "aa") && matches_in(REGEX_JAVA, "(a)\\1[\\w.]", "aa."));
    CHECK(matches_in(REGEX_JAVA, "(?!_).*", "a") && !matches_in(REGEX_JAVA, "(?!_).*", "_a"));
}

static const struct {
    const char *text;
    bool java; /* Java's syntax has it */
} refused[] = {
    {"(a)\\1", true},        {"(?=a)a", true},
    {"(?!a)b", true},        {"(?<=a)b", true},
    {"(?<!a)b", true},       {"(?>a)", true},
    {"a++", true},           {"a*+", true},
    {"(?<n>a)\\k<n>", true}, {"a**", false},
    {"a{2}{3}", false},      {"a{1001}", false},
    {"(a?){3000}", false},   {"(?P=n)", false},
    {"(?R)", false},         {"(*UTF)a", false},
    {"\\Ka", false},         {"a\\", false},
    {"(a", false},           {"[a", false},
    {"(?#x)", false},        {"(?(1)a)", false},
    {"\\g{1}", false},       {"(?C1)a", false},
    {"[\\E][](?R)]", false}, {"(?i)[a-\\x{10ffff}]", false},
};

/* Where Kafka uses RE2 regular expressions, syntax that only our PCRE2 library supports is refused, so accepted expressions also work on
 * Kafka. */
TEST_EACH(regex, re2_mode_refuses_syntax_that_kafka_lacks, refused)
{
    struct heap *heap = heap_new(true);

    CHECK(!regex_is_valid(heap, SLICE(row->text), REGEX_RE2));
    CHECK_EQ(regex_is_valid(heap, SLICE(row->text), REGEX_JAVA), row->java);
    CHECK_EQ(heap_used(heap), 0);
    heap_drop(heap);
}

/* Java's nested character classes are refused, because PCRE2 would interpret them differently. */
TEST(regex, refuses_nested_character_classes)
{
    struct heap *heap = heap_new(true);

    CHECK(!regex_is_valid(heap, SLICE("[a-z&&[^b]]"), REGEX_JAVA) &&
          !regex_is_valid(heap, SLICE("[a[b]]"), REGEX_JAVA));
    heap_drop(heap);
}

static const struct {
    const char *begin, *part;
    int times;
    const char *end;
} large[] = {{"", "(", 51, ")"}, {"", "(a)", 251, ""}, {"[", "[:", 16000, ""}, {"", "a", 9000, ""}};

/* A regular expression is refused if compiling it would take too much stack or time. */
TEST_EACH(regex, refuses_large_expressions, large)
{
    struct heap *heap = heap_new(true);
    struct bytes text;

    bytes_init(&text, heap);
    bytes_printf(&text, "%s", row->begin);
    for (int i = 0; i < 2 * row->times; i++)
        bytes_printf(&text, "%s", i < row->times ? row->part : row->end);
    CHECK(!regex_is_valid(heap, bytes_slice(&text), REGEX_RE2));
    heap_drop(heap);
}

static const struct {
    const char *text;
    bool gives_up;
    int pauses_min;
} efforts[] = {
    {"(.*)*[!?]", true, 1},       /* too much for one name */
    {".*.*.*[!?]", true, 1},      /* too much for many names */
    {"(?:|){25}\\b\\B", true, 1}, /* consumes no character of the name */
    {".*.*[!?]", false, 10},      /* slow, but allowed */
    {".*-(north|south)", false, 1},
};

/* While a regular expression is matched against thousands of topic names, the matcher regularly tells its caller to yield the thread. It
 * gives up if the expression is too slow. */
TEST_EACH(regex, work_over_many_names_is_limited, efforts)
{
    struct heap *heap = heap_new(true);
    struct regex_matcher *m = regex_matcher_new(heap);
    struct regex *r;
    int names = 0, pauses = 0;

    CHECK_OK(regex_new(heap, SLICE(row->text), REGEX_RE2, &r));
    for (; names < 5000 && !regex_gave_up(m); names++) {
        (void)regex_matches(m, r, SLICE("orders-of-the-warehouse-in-the-north"));
        pauses += regex_should_pause(m);
    }
    CHECK_EQ(regex_gave_up(m), row->gives_up);
    CHECK(pauses >= row->pauses_min && (!row->gives_up || names < 100));
    regex_drop(r);
    regex_matcher_drop(m);
    CHECK_EQ(heap_used(heap), 0);
    heap_drop(heap);
}
