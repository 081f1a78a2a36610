/* Tests the catalog's log of changes (sql/catalog/catalog.h). */
#include "base/text/text.h"
#include "sql/catalog/catalog.h"
#include "tests/unit/sql/memory_cluster.h"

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
