/* Tests the text of authority.pem, with one authority and with two. */
#include "base/crypto/authorities.h"
#include "base/text/text.h"
#include "tests/check.h"

enum { NOW_S = 1767225600, YEAR_S = 365 * 24 * 3600 };

struct world {
    struct heap *heap;
    struct arena arena;
    struct authorities all; /* an old authority whose admin uses SCRAM, and a new one */
};

static void world_init(struct world *w, int64_t new_made_s)
{
    *w = (struct world){.heap = heap_new(true)};
    arena_init(&w->arena, w->heap, SIZE_MAX);
    authorities_add_new(&w->arena, &w->all, false, NOW_S);
    authorities_add_new(&w->arena, &w->all, true, new_made_s);
}

static void world_drop(struct world *w)
{
    arena_drop(&w->arena);
    heap_drop(w->heap);
}

static enum authority_step step_of(struct world *w, struct authorities all)
{
    return authority_state_of(&w->arena, SLICE(authorities_certificates(&w->arena, &all))).step;
}

/* Each authority keeps its key, its certificate and admin's mechanism, at either place in the file. */
TEST(authorities, text_keeps_each_authority)
{
    struct world w;

    world_init(&w, NOW_S);
    for (int first = 0; first < 2; first++) {
        const struct authorities written = {{w.all.v[first], w.all.v[1 - first]}, 2};
        struct authorities read;

        CHECK(authorities_parse(&w.arena, authorities_text(&w.arena, &written), &read));
        CHECK_EQ(read.n, 2);
        for (int i = 0; i < 2; i++) {
            CHECK(slice_eq(read.v[i].pem, written.v[i].pem));
            CHECK_EQ(read.v[i].admin_is_plain, written.v[i].admin_is_plain);
        }
    }
    world_drop(&w);
}

/* The steps can be told apart even if the operator's clock is behind that of the first authority. */
TEST(authorities, step_follows_from_the_order_whatever_the_clock_says)
{
    struct world w;

    world_init(&w, NOW_S - YEAR_S);
    CHECK_EQ(step_of(&w, w.all), AUTHORITY_ADDED);
    CHECK_EQ(step_of(&w, (struct authorities){{w.all.v[1], w.all.v[0]}, 2}), AUTHORITY_SWITCHED);
    CHECK_EQ(step_of(&w, (struct authorities){{w.all.v[1]}, 1}), AUTHORITY_ALONE);
    world_drop(&w);
}

/* A node must not start with half of its second authority, or ignore a third one. */
TEST(authorities, cut_file_and_third_key_are_refused)
{
    struct authorities read;
    struct world w;

    world_init(&w, NOW_S);
    const struct slice text = authorities_text(&w.arena, &w.all);
    const size_t second_key_at = text.len - w.all.v[1].pem.len;

    CHECK(!authorities_parse(&w.arena, SLICE(""), &read));
    CHECK(!authorities_parse(&w.arena, slice_head(text, second_key_at + 60), &read));
    CHECK(!authorities_parse(&w.arena, slice_head(text, text.len - 60), &read));
    CHECK(!authorities_parse(
        &w.arena, SLICE(arena_printf(&w.arena, "%.*s%.*s", STR(text), STR(w.all.v[0].pem))), &read));
    world_drop(&w);
}
