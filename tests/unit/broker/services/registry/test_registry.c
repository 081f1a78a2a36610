/* What the registry's core decides. It parses no schema, so any text will do. */
#include "base/fairness/account.h"
#include "proto/schema/Registry.h"
#include "registry_world.h"
#include "schema/work.h"
#include "tests/check.h"

static struct slice numbered(struct registry_world *w, int width, int n)
{
    const char *text = arena_printf(&w->arena, "%0*d", width, n);

    return SLICE(text);
}

static struct slice reference_to_a(struct registry_world *w, int version)
{
    return registry_world_json(w,
                               arena_printf(&w->arena, "[{'name':'n','subject':'a','version':%d}]", version));
}

static const struct RegistryRequest rivals[] = {
    {.operation = REGISTRY_REGISTER, .text = {(uint8_t *)"z", 1}},
    {.operation = REGISTRY_DELETE, .version = 1},
    {.operation = REGISTRY_SET_CONFIG, .level = COMPAT_FULL},
};

/* If the versions or the level change while a broker compares a schema, it has to compare again. */
TEST_EACH(registry, an_old_comparison_registers_nothing, rivals)
{
    struct RegistryRequest in = {.operation = REGISTRY_REGISTER, .subject = SLICE("a"), .text = SLICE("y")},
                           rival = *row;
    struct registry_world w = {0};

    registry_world_init(&w);
    REGISTER(&w, "a", "x");
    registry_world_step(&w, in);
    in.fingerprint = w.out.fingerprint;
    rival.subject = in.subject;
    CHECK_EQ(registry_world_request(&w, rival), 0);
    CHECK(registry_world_step(&w, in) == 0 && !w.out.may_have_written);
    in.fingerprint = w.out.fingerprint;
    CHECK(registry_world_step(&w, in) == 0 && w.out.may_have_written);
    registry_world_drop(&w);
}

/* The versions that may be the posted schema are sent newest first, and only as many that a huge subject still gets new versions. */
TEST(registry, a_huge_subject_is_compared_in_part)
{
    enum { VERSIONS = 10 };
    struct registry_world w = {0};

    registry_world_init(&w);
    for (int i = 0; i < VERSIONS; i++)
        CHECK_EQ(REQUEST(&w, REGISTER, .subject = SLICE("a"), .text = numbered(&w, SCHEMA_TEXT_MAX, i)), 0);
    CHECK_EQ(REQUEST(&w, LOOK_UP, .subject = SLICE("a"), .text = SLICE("x")), 0);
    CHECK(w.out.entries.n > 1 && w.out.entries.n < VERSIONS);
    CHECK(w.out.entries.v[0].version == VERSIONS && w.out.entries.v[0].roles == ENTRY_MAY_EQUAL);
    registry_world_drop(&w);
}

/* Neither a new schema nor an import gets the id of another one, even if compaction has left no trace of that. */
TEST(registry, an_id_is_never_used_again)
{
    struct registry_world w = {0};

    registry_world_init(&w);
    REGISTER(&w, "a", "x");
    DELETE(&w, "a");
    DELETE(&w, "a", .permanent = true);
    registry_world_compact(&w, w.log.n);
    CHECK_EQ(w.log.n, 1);
    REGISTER(&w, "a", "y");
    CHECK_EQ(REGISTER(&w, "b", "z", .id = 9), SR_NOT_PERMITTED);
    REQUEST(&w, SET_MODE, .subject = SLICE("b"), .mode = MODE_IMPORT);
    CHECK_EQ(REGISTER(&w, "b", "z", .id = 1), SR_NOT_PERMITTED);
    CHECK_EQ(REGISTER(&w, "b", "z", .id = 2), SR_NOT_PERMITTED);
    CHECK_EQ(REGISTER(&w, "b", "z", .id = INT32_MAX, .version = 5), 0);
    CHECK_EQ(REGISTER(&w, "a", "new"), SR_STORE_FAILED);
    CHECK_STR(registry_world_versions(&w), "a:1=2 b:5=2147483647 ");
    registry_world_drop(&w);
}

/* A version is deleted no further than the versions that refer to it. */
TEST(registry, references_stay)
{
    struct registry_world w = {0};

    registry_world_init(&w);
    REGISTER(&w, "a", "x");
    CHECK_EQ(REGISTER(&w, "b", "y", .references = reference_to_a(&w, 1)), 0);
    CHECK_EQ(DELETE(&w, "a"), SR_IS_REFERENCED);
    CHECK_EQ(DELETE(&w, "a", .version = VERSION_LATEST), SR_IS_REFERENCED);
    CHECK(!DELETE(&w, "b") && !DELETE(&w, "a"));
    CHECK_EQ(REGISTER(&w, "c", "y", .references = reference_to_a(&w, 1)), SR_INVALID_SCHEMA);
    CHECK_EQ(DELETE(&w, "a", .permanent = true), SR_IS_REFERENCED);
    CHECK(!DELETE(&w, "b", .permanent = true) && !DELETE(&w, "a", .permanent = true));
    registry_world_drop(&w);
}

/* A chain of references can't grow so long that its last schema can't be read. */
TEST(registry, what_is_registered_can_be_read_with_its_imports)
{
    struct registry_world w = {0};
    int n = 1;

    registry_world_init(&w);
    REGISTER(&w, "a", "x");
    while (REGISTER(&w, "a", "x", .references = reference_to_a(&w, n)) == 0)
        CHECK(++n < 200);
    CHECK_EQ(w.out.status, SR_TOO_LARGE);
    CHECK_EQ(REQUEST(&w, GET_ID, .id = n, .with_imports = true), 0);
    CHECK_EQ(w.out.entries.n, n);
    registry_world_drop(&w);
}

/* A change has no effect if its records can't be appended, or if the topic would delete them one day. */
TEST(registry, nothing_changes_without_a_lasting_record)
{
    struct registry_world w = {.append_error = E_COORDINATOR_NOT_AVAILABLE};

    registry_world_init(&w);
    CHECK(REGISTER(&w, "a", "x") && w.out.entries.n == 0);
    CHECK(!w.out.may_have_written); /* so a broker may try again, also a deletion */
    w.append_error = E_OK;
    registry_set_records_expire(w.core, true);
    CHECK_EQ(REGISTER(&w, "a", "x"), SR_STORE_FAILED);
    CHECK_STR(registry_world_versions(&w), "");
    registry_world_drop(&w);
}

/* The longest text can be stored and loaded, even if each of its bytes needs an escape. */
TEST(registry, the_longest_text_is_stored)
{
    struct registry_world w = {0};

    registry_world_init(&w);
    const struct slice text = slice_of(arena_alloc(&w.arena, SCHEMA_TEXT_MAX), SCHEMA_TEXT_MAX);
    CHECK_EQ(REQUEST(&w, REGISTER, .subject = SLICE("a"), .text = text), 0);
    CHECK(!REQUEST(&w, GET_ID, .id = 1, .with_text = true) && slice_eq(w.out.entries.v[0].text, text));
    registry_world_drop(&w);
}

static const struct RegistryRequest floods[] = {
    {.operation = REGISTRY_REGISTER},
    {.operation = REGISTRY_SET_CONFIG, .level = COMPAT_NONE},
    {.operation = REGISTRY_SET_MODE, .mode = MODE_READONLY},
};

/* A user who floods the registry is stopped within the limit, also after a reload, and leaves room for others. */
TEST_EACH(registry, memory_is_limited_by_user, floods)
{
    struct registry_world w = {.memory_max = 1 << 20};
    struct RegistryRequest in = *row;
    int n = 0;

    registry_world_init(&w);
    in.user = SLICE("mallory");
    do
        in.subject = in.text = numbered(&w, 5, n++);
    while (registry_world_request(&w, in) == 0 && n < 10000);
    CHECK(n > 500 && heap_used(w.core_heap) < w.memory_max);
    registry_world_compact(&w, 0);
    CHECK_EQ(registry_world_request(&w, in), SR_NOT_PERMITTED);
    in.user = SLICE("alice");
    CHECK_EQ(registry_world_request(&w, in), 0);
    registry_world_drop(&w);
}

/* Whoever deletes a version, its writer pays for it until it is deleted permanently. */
TEST(registry, the_writer_pays)
{
    struct registry_world w = {0};

    registry_world_init(&w);
    struct account *alice = account_open(w.accounts, SLICE("alice"));
    REGISTER(&w, "a", "x", .user = SLICE("alice"));
    DELETE(&w, "a", .version = 1, .user = SLICE("bob"));
    registry_world_compact(&w, w.log.n);
    CHECK(account_used(alice, ACCOUNT_SCHEMAS) > 0);
    DELETE(&w, "a", .version = 1, .user = SLICE("bob"), .permanent = true);
    CHECK_EQ(accounts_used(w.accounts, ACCOUNT_SCHEMAS), 0);
    account_unref(alice);
    registry_world_drop(&w);
}

static const struct {
    int subjects, versions;
    struct RegistryRequest in;
} lists[] = {
    {50, 50, {.operation = REGISTRY_LIST, .with_text = true}},
    {2500, 1, {.operation = REGISTRY_LIST, .latest_only = true}},
    {1, 2500, {.operation = REGISTRY_LIST_VERSIONS}},
    {2500, 1, {.operation = REGISTRY_GET_ID, .id = 1}},
};

/* A long list comes in pages, which have each version once, in order. */
TEST_EACH(registry, pages_add_up, lists)
{
    struct RegistryRequest in = row->in;
    struct registry_world w = {0};
    int n = 0, pages = 0;

    registry_world_init(&w);
    /* Without the version's number, each response would have all earlier versions, for the broker to compare. */
    for (int i = 0; i < row->subjects * row->versions; i++)
        REQUEST(&w, REGISTER, .subject = numbered(&w, SUBJECT_LEN_MAX, i / row->versions),
                .version = 1 + i % row->versions, .text = numbered(&w, 1, i % row->versions));
    if (in.operation == REGISTRY_LIST_VERSIONS)
        in.subject = numbered(&w, SUBJECT_LEN_MAX, 0);
    do {
        CHECK_EQ(registry_world_request(&w, in), 0);
        for (int i = 0; i < w.out.entries.n; i++, n++) {
            CHECK(slice_eq(w.out.entries.v[i].subject, numbered(&w, SUBJECT_LEN_MAX, n / row->versions)));
            CHECK_EQ(w.out.entries.v[i].version, 1 + n % row->versions);
        }
        in.subject = w.out.next_subject;
        in.skip = w.out.next_skip;
        pages++;
    } while (w.out.has_more);
    CHECK(n == row->subjects * row->versions && pages > 2);
    registry_world_drop(&w);
}

static clock_t register_after_deleted_versions(int n)
{
    struct registry_world w = {0};

    registry_world_init(&w);
    for (int i = 1; i <= n; i++) {
        const char *key =
            arena_printf(&w.arena, "{'keytype':'SCHEMA','subject':'a','version':%d,'magic':1}", i);
        const struct logged_record r = {.key = registry_world_json(&w, key),
                                        .value =
                                            registry_world_json(&w, "{'id':1,'schema':'x','deleted':true}")};

        CHECK_EQ(registry_world_append(&w, r), E_OK);
    }
    CHECK_EQ(REQUEST(&w, TAKE_OVER), 0);
    const clock_t began = clock();

    CHECK_EQ(REGISTER(&w, "a", "x", .latest_only = true), 0);
    const clock_t spent = clock() - began;

    registry_world_drop(&w);
    return spent;
}

/* A registration with the version -1 looks for the latest version once, and not once for each deleted version. */
TEST(registry, deleted_versions_cost_linear_time)
{
    test_check_linear(register_after_deleted_versions, SUBJECT_VERSIONS_MAX - 1, 20);
}

/* A list shows a subject as deleted only if all its versions are. */
TEST(registry, a_subject_with_a_live_version_is_listed_as_live)
{
    struct registry_world w = {0};

    registry_world_init(&w);
    REGISTER(&w, "a", "x");
    REGISTER(&w, "a", "y");
    for (int version = 2; version > 0; version--) {
        DELETE(&w, "a", .version = version);
        REQUEST(&w, LIST, .latest_only = true, .with_deleted = true);
        CHECK(w.out.entries.n == 1 && w.out.entries.v[0].is_deleted == (version == 1));
    }
    registry_world_drop(&w);
}
