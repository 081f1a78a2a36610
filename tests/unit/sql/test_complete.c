/* Tests completion, and the end of a statement at the prompt (sql/syntax/complete.h). */
#include "sql/syntax/complete.h"
#include "tests/check.h"

static struct sql_words list_names(struct sql_completer *c, const char *table)
{
    static const char *const names[][2] = {
        {"", "orders"},
        {"", "shop.new-items"},
        {"orders", "key"},
        {"orders", "status"},
        {"orders", "order"},
        {"orders", "s\033[2J"},
        {"shop.new-items", "stock"},
        {"shop.new-items", "a \"b\""},
    };
    struct sql_words words = {0};

    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        if (strcmp(names[i][0], table ? table : "") == 0)
            *vector_add(c->arena, &words) = names[i][1];
    return words;
}

/* The cursor is after `word`. */
static const struct {
    const char *before, *word, *after, *candidates;
} completions[] = {
    {"", "sel", "", " select"},
    {"SELECT 1; ", "SH", "", " SHOW"},
    {"SHOW ", "T", "", " TABLES TOPICS TYPES"},
    {"SELECT ", "tum", "", " tumble("},
    {"SELECT * FROM ", "", "", " orders `shop.new-items`"},
    {"SELECT * FROM ", "shop.new-", "", " `shop.new-items`"},
    {"DESCRIBE ", "\"o", "", " `orders`"},
    {"SELECT * FROM orders JOIN ", "la", "", " latest("},
    {"SELECT * FROM latest(", "'sh", "", " 'shop.new-items')"},
    {"SELECT * FROM orders\nWHERE ", "", "", " key status `order`"},
    {"SELECT key, ", "sta", " FROM orders", " status"},
    {"SELECT ", "\"a ", " FROM shop.new-items", " `a \"b\"`"},
    {"SELECT i.", "s", " FROM orders o, latest('shop.new-items') AS i", " stock"},
    {"SELECT orders.", "s", " FROM orders JOIN shop.new-items", " status"},
    {"SELECT 1 FROM orders; SELECT ", "sta", "; SELECT 1 FROM orders", ""},
    {"SELECT * FROM orders WHERE key = ", "'sta", "", ""},
};

TEST_EACH(sql_complete, offers_what_may_stand_at_the_cursor, completions)
{
    struct heap *heap = heap_new(true);
    struct arena a;
    struct sql_completer completer = {&a, list_names, {.v = (const char *[]){"TUMBLE"}, .n = 1}};
    const char *all = "";
    size_t start;

    arena_init(&a, heap, SIZE_MAX);
    const char *text = arena_printf(&a, "%s%s%s", row->before, row->word, row->after);
    struct sql_words words = sql_complete(&completer, SLICE(text), strlen(text) - strlen(row->after), &start);
    for (int i = 0; i < words.n; i++)
        all = arena_printf(&a, "%s %s", all, words.v[i]);
    CHECK_STR(all, row->candidates);
    CHECK_EQ(start, strlen(row->before));
    for (size_t cursor = 0; cursor <= strlen(text); cursor++) {
        sql_complete(&completer, SLICE(text), cursor, &start);
        CHECK(start <= cursor);
    }
    arena_drop(&a);
    heap_drop(heap);
}

TEST(sql_complete, only_a_semicolon_outside_quotes_and_comments_ends_a_statement)
{
    CHECK(!sql_is_unfinished(SLICE("SELECT 1; -- done\n")));
    CHECK(!sql_is_unfinished(SLICE("-- nothing\n")));
    CHECK(sql_is_unfinished(SLICE("SELECT 1; SELECT ';")));
    CHECK(sql_is_unfinished(SLICE("SELECT 1 -- ;")));
}
