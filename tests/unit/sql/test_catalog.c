/* Tests the catalog's log of changes (sql/catalog/catalog.h). */
#include "base/text/text.h"
#include "sql/catalog/catalog.h"
#include "tests/unit/sql/sql_world.h"

#define TOPIC "_weir-sql-shop-catalog"

struct pair {
    struct heap *heap;
    struct sql_cluster *cluster;
    struct sql_catalog *one, *other;
    struct sql_error e;
};

static struct pair open_pair(void)
{
    struct pair p = {.heap = heap_new(false)};

    p.cluster = memory_cluster_new(p.heap, 1);
    p.one = sql_catalog_new(p.heap, p.cluster, "shop");
    p.other = sql_catalog_new(p.heap, p.cluster, "shop");
    return p;
}

static void close_pair(struct pair *p)
{
    sql_catalog_drop(p->one);
    sql_catalog_drop(p->other);
    memory_cluster_drop(p->cluster);
    heap_drop(p->heap);
}

#define PAIR(p) struct pair p __attribute__((cleanup(close_pair))) = open_pair()

static enum sql_commit add_type(struct pair *p, struct sql_catalog *c, const char *name)
{
    struct sql_edit edit = {SQL_EDIT_TYPE, name, .type = sql_type_of(SQL_BIGINT), .creator = "User:a"};

    return sql_catalog_commit(c, &(struct sql_edits){.v = &edit, .n = 1}, &p->e);
}

static bool has_type(struct pair *p, struct sql_catalog *c, const char *name)
{
    CHECK(sql_catalog_refresh(c, &p->e));
    return sql_catalog_find_type(c, name);
}

TEST(sql_catalog, missing_topic_costs_one_request_and_is_not_created)
{
    PAIR(p);

    CHECK(!has_type(&p, p.one, "A") && !memory_find_topic(p.cluster, TOPIC));
    CHECK_EQ(p.cluster->calls, 1);
}

TEST(sql_catalog, record_has_format_1)
{
    PAIR(p);
    struct slice field;

    CHECK_EQ(add_type(&p, p.one, "A"), SQL_COMMIT_DONE);
    struct slice rest = memory_find_topic(p.cluster, TOPIC)->partitions.v[0].v[0].record.value;
    CHECK(slice_cut(&rest, ',', &field) && slice_is(field, "{\"version\":1"));
    CHECK(slice_cut(&rest, ',', &field) && slice_starts_with(field, "\"id\":"));
    CHECK(slice_is(rest, "\"format\":1,\"edits\":[{\"kind\":\"type\",\"name\":\"A\",\"creator\":\"User:a\","
                         "\"value\":\"BIGINT\"}]}"));
}

TEST(sql_catalog, change_on_an_old_image_does_not_count)
{
    PAIR(p);

    CHECK_EQ(add_type(&p, p.one, "A"), SQL_COMMIT_DONE);
    CHECK_EQ(add_type(&p, p.other, "B"), SQL_COMMIT_CONFLICT);
    CHECK(!has_type(&p, p.one, "B") && sql_catalog_find_type(p.other, "A"));
    CHECK_EQ(add_type(&p, p.other, "B"), SQL_COMMIT_DONE);
    CHECK(has_type(&p, p.one, "B"));
}

#define DROP_A_AND(edit)                                                                                     \
    "{\"version\":2,\"format\":1,\"edits\":[{\"kind\":\"type\",\"name\":\"A\"}," edit "]}"
static const char *const hostile[] = {
    NULL,
    "",
    "\xff",
    "[2]",
    "{\"version\":9223372036854775807}",
    "{\"version\":2,\"format\":2,\"edits\":[{\"kind\":\"type\",\"name\":\"A\"}]}",
    DROP_A_AND("7"),
    DROP_A_AND("{\"kind\":\"view\",\"name\":\"X\"}"),
    DROP_A_AND("{\"kind\":\"type\",\"name\":\"X\",\"value\":\"ARRAY<\"}"),
    DROP_A_AND("{\"kind\":\"source\",\"name\":\"X\",\"text\":\"\",\"value\":{}}"),
    DROP_A_AND("{\"kind\":\"query\",\"name\":\"X\",\"value\":null}"),
    "{\"version\":2,\"format\":1,\"edits\":[{\"kind\":\"pause\",\"name\":\"A\"}]}",
};

TEST_EACH(sql_catalog, invalid_record_changes_and_blocks_nothing, hostile)
{
    PAIR(p);

    CHECK_EQ(add_type(&p, p.one, "A"), SQL_COMMIT_DONE);
    memory_append(p.cluster, TOPIC, 0, -1, NULL, *row);
    CHECK(has_type(&p, p.one, "A"));
    CHECK_EQ(add_type(&p, p.one, "B"), SQL_COMMIT_DONE);
    CHECK(has_type(&p, p.other, "A") && has_type(&p, p.other, "B"));
}

static const int new_lengths[] = {0, 1, 3};

TEST_EACH(sql_catalog, new_topic_replaces_the_old_one, new_lengths)
{
    PAIR(p);

    CHECK(add_type(&p, p.one, "A") == SQL_COMMIT_DONE && add_type(&p, p.one, "A") == SQL_COMMIT_DONE);
    CHECK(sql_cluster_delete_topic(p.cluster, TOPIC, &p.e));
    for (int i = 0; i < *row; i++)
        CHECK_EQ(add_type(&p, p.other, "B"), SQL_COMMIT_DONE);
    CHECK(!has_type(&p, p.one, "A"));
    CHECK_EQ(sql_catalog_image(p.one)->version, *row);
}

TEST(sql_catalog, topic_with_a_retention_is_refused)
{
    PAIR(p);
    struct property retention = {.name = "retention.ms", .value = "1000"};

    CHECK(sql_cluster_create_topic(p.cluster, &(struct sql_topic){TOPIC, 1, .replicas = 1},
                                   &(struct properties){.v = &retention, .n = 1}, &p.e));
    CHECK(add_type(&p, p.one, "A") == SQL_COMMIT_FAILED && strstr(p.e.message, "retention.ms=-1"));
}

TEST(sql_catalog, deleted_records_are_an_error)
{
    PAIR(p);

    CHECK_EQ(add_type(&p, p.one, "A"), SQL_COMMIT_DONE);
    memory_find_topic(p.cluster, TOPIC)->partitions.v[0].start = 1;
    CHECK(!sql_catalog_refresh(p.other, &p.e) && strstr(p.e.message, "were deleted"));
}

/* ---- snapshots ---- */

static void commit_edit(struct pair *p, struct sql_edit edit)
{
    CHECK_EQ(sql_catalog_commit(p->one, &(struct sql_edits){.v = &edit, .n = 1}, &p->e), SQL_COMMIT_DONE);
}

/* Declares a type whose record has about `bytes`. */
static void add_large_type(struct pair *p, const char *name, size_t bytes)
{
    char *text = memset(heap_alloc(p->heap, bytes + 1), 'x', bytes);

    commit_edit(p, (struct sql_edit){SQL_EDIT_TYPE, name, .type = sql_type_of(SQL_BIGINT), .text = text});
    heap_free(p->heap, text);
}

/* Declares A, B and C, of which each fills a part of a snapshot. Then declares and drops another type `n` times. */
static void make_history(struct pair *p, int n, size_t bytes)
{
    add_large_type(p, "A", 200'000);
    add_large_type(p, "B", 200'000);
    add_large_type(p, "C", 200'000);
    for (int i = 0; i < n; i++) {
        add_large_type(p, "PASSING", bytes);
        commit_edit(p, (struct sql_edit){.kind = SQL_EDIT_TYPE, .name = "PASSING"});
    }
}

static void check_other_agrees(struct pair *p)
{
    CHECK(has_type(p, p->other, "A") && has_type(p, p->other, "B") && has_type(p, p->other, "C"));
    CHECK_EQ(sql_catalog_image(p->other)->types.n, 3);
    CHECK_EQ(sql_catalog_image(p->other)->version, sql_catalog_image(p->one)->version);
    CHECK_EQ(add_type(p, p->other, "D"), SQL_COMMIT_DONE);
    CHECK(has_type(p, p->one, "D"));
}

/* A history of 70 MB stops no statement, and a new process reads only the end of its 3,500 changes. */
TEST_LONG(sql_catalog, new_reader_skips_the_history)
{
    PAIR(p);

    make_history(&p, 1750, 40'000);
    p.cluster->records_read = 0;
    CHECK(has_type(&p, p.other, "A"));
    CHECK(p.cluster->records_read < 400);
    check_other_agrees(&p);
}

static const struct {
    const char *found, *put;
} harms[] = {{"\"part\":1", "\"part\":7,\"edits\":[]"},
             {"\"last\":true", "\"last\":null"},
             {"\"format\":1", "\"format\":2"},
             {"\"offset\":", "\"offset\":1,\"\":"},
             {"\"offset\":", "\"offset\":-1,\"\":"},
             {",\"id\":", ",\"id\":1,\"\":"},
             {"\"version\":", "\"version\":9223372036854775807,\"\":"}};

/* A snapshot that is incomplete, has a newer format, or was copied to other offsets is passed over. */
TEST_EACH(sql_catalog, harmed_snapshot_changes_nothing, harms)
{
    PAIR(p);
    struct bytes harmed = {.heap = p.heap};
    int n_harmed = 0;

    make_history(&p, 300, 4000);
    each (stored, memory_find_topic(p.cluster, TOPIC)->partitions.v[0]) {
        const struct slice value = stored->record.value;
        const uint8_t *at = memmem(value.p, value.len, row->found, strlen(row->found));

        if (!at || !slice_starts_with(value, "{\"snapshot\""))
            continue;
        harmed.len = 0;
        bytes_printf(&harmed, "%.*s%s", (int)(at - value.p), value.p, row->put);
        at += strlen(row->found);
        bytes_add(&harmed, at, (size_t)(value.p + value.len - at));
        stored->record.value = arena_copy(&p.cluster->arena, bytes_slice(&harmed));
        n_harmed++;
    }
    CHECK(n_harmed > 0);
    check_other_agrees(&p);
    bytes_drop(&harmed);
}

/* A snapshot by this release would hide a change that only a newer release can read. */
TEST(sql_catalog, no_snapshot_follows_an_unreadable_change)
{
    PAIR(p);

    CHECK_EQ(add_type(&p, p.one, "A"), SQL_COMMIT_DONE);
    memory_append(p.cluster, TOPIC, 0, -1, NULL, "{\"version\":2,\"format\":2}");
    CHECK(has_type(&p, p.one, "A"));
    make_history(&p, 300, 4000);
    CHECK(has_type(&p, p.other, "A"));
    CHECK_EQ(sql_catalog_image(p.other)->unreadable, 1);
}

/* A snapshot keeps streams and queries as they were: their order, their versions, and which query is paused. */
TEST(sql_catalog, snapshot_has_the_same_queries_as_the_history)
{
    struct heap *heap = heap_new(false);
    struct sql_world *w = sql_world_new(heap, 1);
    struct pair p = {heap, w->cluster, .one = sql_catalog_new(heap, w->cluster, SQL_DEFAULT_SERVICE_ID),
                     .other = sql_catalog_new(heap, w->cluster, SQL_DEFAULT_SERVICE_ID)};

    CHECK_STR(sql_world_run(
                  w,
                  "CREATE STREAM s (n INT) WITH (kafka_topic='s', partitions=1, value_format='JSON');"
                  "CREATE STREAM z AS SELECT * FROM s; CREATE STREAM y AS SELECT * FROM s; PAUSE CSAS_Z_1;"),
              "");
    CHECK(sql_catalog_refresh(p.one, &p.e));
    make_history(&p, 300, 4000);
    w->cluster->records_read = 0;
    CHECK(sql_catalog_refresh(p.other, &p.e));
    CHECK(w->cluster->records_read < 600);

    const struct sql_catalog_image *replayed = sql_catalog_image(p.one), *loaded = sql_catalog_image(p.other);

    CHECK_EQ(loaded->sources.n, 3);
    CHECK_EQ(loaded->queries.n, 2);
    for (int i = 0; i < 2; i++) {
        CHECK_STR(loaded->queries.v[i].definition->id, replayed->queries.v[i].definition->id);
        CHECK_EQ(loaded->queries.v[i].version, replayed->queries.v[i].version);
        CHECK_EQ(loaded->queries.v[i].is_paused, i == 0);
    }
    sql_catalog_drop(p.one);
    sql_catalog_drop(p.other);
    sql_world_drop(w);
    heap_drop(heap);
}
