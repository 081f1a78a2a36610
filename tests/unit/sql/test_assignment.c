/* Which server runs which query. */
#include "sql/service/assignment.h"
#include "sql/service/members.h"
#include "tests/check.h"

enum { QUERIES_MAX = 26 };

static struct arena arena;
static struct sql_assignment last;

static void begin(void)
{
    arena_init(&arena, heap_new(false), SIZE_MAX);
}

static void end(void)
{
    struct heap *heap = arena.heap;

    arena_drop(&arena);
    heap_drop(heap);
}

/* Each character is a member or a query. A and a are two processes of one server, and p is a prompt.
 * Returns the member of each query. The assignment passes through its stored form, and must stay when it is derived again. */
static const char *assign(const char *members, const char *queries)
{
    const int n = (int)strlen(queries);
    const char *names[QUERIES_MAX];
    struct sql_servers servers = {0};
    struct bytes saved[2] = {{.heap = arena.heap}, {.heap = arena.heap}};
    char *owners = arena_alloc(&arena, n + 1);

    for (const char *m = members; *m; m++)
        *vector_add(&arena, &servers) = (struct sql_server){arena_printf(&arena, "%c", *m | 0x20),
                                                            arena_printf(&arena, "%c", *m), *m == 'p'};
    for (int i = 0; i < n; i++)
        names[i] = arena_printf(&arena, "%c", queries[i]);
    for (int k = 0; k < 2; k++) {
        const struct sql_assignment next = sql_assign_queries(&arena, &last, &servers, names, n);

        sql_assignment_save(&saved[k], &next);
        last = sql_assignment_load(&arena, arena_copy(&arena, bytes_slice(&saved[k])));
    }
    CHECK(slice_eq(bytes_slice(&saved[0]), bytes_slice(&saved[1])));
    for (int i = 0; i < last.placements.n; i++)
        owners[i] = last.placements.v[i].member[0];
    bytes_drop(&saved[0]);
    bytes_drop(&saved[1]);
    return owners;
}

TEST(sql_assignment, create_and_drop_move_no_other_query)
{
    begin();
    CHECK_STR(assign("abp", "123456"), "ababab");
    CHECK_STR(assign("pba", "135"), "aaa");
    CHECK_STR(assign("abp", "13578"), "aaabb");
    CHECK_STR(assign("p", "13578"), "ppppp");
    end();
}

/* After a stop, after a kill with a quick restart, and after a stop of all. The queries of the other servers stay meanwhile. */
TEST(sql_assignment, restarted_server_gets_its_queries_back)
{
    begin();
    CHECK_STR(assign("abc", "123456789"), "abcabcabc");
    CHECK_STR(assign("bc", "123456789"), "bbccbcbbc");
    CHECK_STR(assign("Abc", "123456789"), "AbcAbcAbc");
    CHECK_STR(assign("Aabc", "123456789"), "AbcAbcabc");
    CHECK_STR(assign("abc", "123456789"), "abcabcabc");
    CHECK_STR(assign("C", "123456789"), "CCCCCCCCC");
    CHECK_STR(assign("ABC", "123456789"), "ABCABCABC");
    end();
}

/* A query moves only from a member that has left, or to one that has joined. That member gets its share. */
TEST(sql_assignment, queries_move_only_with_members)
{
    static const char queries[] = "ABCDEFGHIJKLMNOPQRSTUVW";
    struct test_random random = {1};
    char members[8] = "a";

    begin();
    const char *before = assign(members, queries);
    for (int round = 0; round < 300; round++) {
        const char changed = (char)('b' + test_random_below(&random, 5));
        char *at = strchr(members, changed);
        int share = 0;

        if (at)
            memmove(at, at + 1, strlen(at));
        else
            strncat(members, &changed, 1);

        const char *after = assign(members, queries);

        for (int i = 0; queries[i]; i++) {
            CHECK(after[i] == before[i] || (at ? before[i] : after[i]) == changed);
            share += after[i] == changed;
        }
        CHECK(at || share == (int)(strlen(queries) / strlen(members)));
        before = after;
    }
    end();
}

/* Servers of different releases must read each other's record, and weir 0.4.0 needs the suffix of the ids. */
TEST(sql_assignment, agrees_with_servers_of_0_4_0)
{
    struct bytes saved = {0};

    begin();
    saved.heap = arena.heap;
    assign("ba", "12");
    sql_assignment_save(&saved, &last);
    CHECK_STR(
        arena_str(&arena, bytes_slice(&saved)),
        "{\"version\":1,\"members\":[\"a\",\"b\"],\"queries\":[[\"1\",\"a\",\"a\"],[\"2\",\"b\",\"b\"]]}");
    CHECK_STR(sql_member_new_id(&arena, 1), "0000000000000001-sticky");
    bytes_drop(&saved);
    end();
}
