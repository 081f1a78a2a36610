/* The patterns of routes. */
#include "net/http/request.h"
#include "tests/check.h"

static const struct {
    const char *pattern, *path;
    bool matches;
} paths[] = {
    {"/", "/", true},
    {"/", "", false},
    {"/", "/a", false},
    {"/a", "/a/", true},
    {"/a", "/a//", false},
    {"/a", "/ab", false},
    {"/ab", "/a", false},
    {"/a/*", "/a/", true},
    {"/a/*", "/a/b/c", true},
    {"/a/*", "/a", false},
    {"/a/{x}", "/a/b%2Fc", true},
    {"/a/{x}", "/a/b/", true},
    {"/a/{x}", "/a/b/c", false},
    {"/a/{x}", "/a/", false},
    {"/a/{x}/c", "/a//c", false},
    {"/a/{x}/c", "/a/*", false},
    {"/{x}/{y}", "/{/}", true},
};

/* A name in braces matches one part that isn't empty, a star any rest, and the path may add one slash. */
TEST_EACH(http_paths, patterns_match, paths)
{
    CHECK_EQ(http_path_matches(row->pattern, SLICE(row->path)), row->matches);
}

/* A path is split before it is decoded, once. A plus stays. */
TEST(http_paths, parts_are_decoded)
{
    struct http_request r = {.path = SLICE("/a/b%2Fc+%2541/d%41/%4")};
    const char *pattern = "/a/{x}/{y}/{z}";
    struct heap *heap = heap_new(true);

    arena_init(&r.arena, heap, SIZE_MAX);
    CHECK_STR((char *)http_path_part(&r, pattern, "{x}").p, "b/c+%41");
    CHECK_STR((char *)http_path_part(&r, pattern, "{y}").p, "dA");
    CHECK_STR((char *)http_path_part(&r, pattern, "{z}").p, "%4");
    CHECK(!http_path_part(&r, pattern, "{other}").p);
    arena_drop(&r.arena);
    heap_drop(heap);
}
