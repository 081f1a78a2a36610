/* Services on real threads, with a cluster in memory. tests/sql/test_service.py kills real servers. */
#include "sql/service/service.h"
#include "sql/service/status.h"
#include "tests/unit/sql/sql_world.h"
#include <glob.h>

enum { QUERIES = 4, WAITS_MAX = 20000 };

struct world {
    struct arena arena;
    struct sql_world *sql;
    struct sql_cluster *cluster;
    atomic_bool denies;
    atomic_bool must_hang, hangs; /* the thread of the first query */
};

#define AWAIT(w, condition)                                                                                  \
    for (int waits = 0; !(condition); sql_cluster_wait((w)->cluster, 10))                                    \
    CHECK(++waits < WAITS_MAX)

static void run(struct world *w, const char *text)
{
    if (!sql_engine_run(w->sql->engine, SLICE(text), &w->sql->output, &w->sql->error))
        CHECK_STR(w->sql->error.message, "");
}

static void keep_waiting(struct sql_cluster *c)
{
}

/* Each query copies the stream, which has one record. */
static void world_init(struct world *w)
{
    *w = (struct world){0};
    arena_init(&w->arena, heap_new(false), SIZE_MAX);
    w->sql = sql_world_new(w->arena.heap, 1);
    w->sql->cluster->on_idle = keep_waiting;
    w->cluster = sql_cluster_fork(w->sql->cluster);
    run(w, "CREATE STREAM s (v INT) WITH (kafka_topic = 's', value_format = 'JSON', partitions = 1); INSERT "
           "INTO s VALUES (1)");
    for (int i = 0; i < QUERIES; i++)
        run(w, arena_printf(&w->arena, "CREATE STREAM q%d AS SELECT v FROM s", i));
}

static void world_drop(struct world *w)
{
    struct heap *heap = w->arena.heap;

    sql_cluster_close_fork(w->cluster);
    sql_world_drop(w->sql);
    arena_drop(&w->arena);
    heap_drop(heap);
}

static bool check_rights(void *user, const struct sql_definition *d, struct sql_error *e)
{
    struct world *w = user;

    while (strcmp(d->sink->name, "Q0") == 0 && w->must_hang) {
        w->hangs = true;
        sched_yield();
    }
    return !w->denies || sql_fail(e, "no rights");
}

static struct sql_service *start(struct world *w, const char *name, const char *state_dir)
{
    const struct sql_service_options options = {.service_id = SQL_DEFAULT_SERVICE_ID,
                                                .name = name,
                                                .state_dir = state_dir,
                                                .is_prompt = strcmp(name, "prompt") == 0,
                                                .user = w,
                                                .check_rights = check_rights,
                                                .rights_interval_ms = 1000};

    return sql_service_start(w->arena.heap, w->cluster, &options, &w->sql->error);
}

/* Counts the queries with such a report. */
static int count(struct world *w, enum sql_query_state state, const char *server, int64_t read, int64_t lag)
{
    struct sql_reports reports;
    int n = 0;

    arena_reset(&w->arena);
    CHECK(sql_status_read(w->cluster, &w->arena, SQL_DEFAULT_SERVICE_ID, &reports, &w->sql->error));
    for (int i = 0; i < reports.n; i++) {
        const struct sql_report *r = &reports.v[i];

        n += r->state == state && strcmp(r->server ?: "", server) == 0 && r->counts.read == read &&
             r->lag == lag;
    }
    return n;
}

static void check_results(struct world *w, const char *rows)
{
    sql_cluster_wait(w->cluster, 10); /* for the last markers */
    for (int i = 0; i < QUERIES; i++)
        CHECK_STR(sql_world_run(w->sql, arena_printf(&w->arena, "SELECT v FROM q%d", i)), rows);
}

/* Servers share the queries evenly, a prompt has them only without servers, and each record counts once. */
TEST(sql_service, queries_follow_the_members)
{
    struct world w;

    world_init(&w);
    CHECK_EQ(count(&w, SQL_QUERY_WAITING, "", 0, 1), QUERIES);
    struct sql_service *prompt = start(&w, "prompt", NULL);
    AWAIT(&w, count(&w, SQL_QUERY_RUNNING, "prompt", 1, 0) == QUERIES);
    struct sql_service *a = start(&w, "a", NULL), *b = start(&w, "b", NULL);
    run(&w, "INSERT INTO s VALUES (2)");
    AWAIT(&w, count(&w, SQL_QUERY_RUNNING, "a", 2, 0) == 2 && count(&w, SQL_QUERY_RUNNING, "b", 2, 0) == 2);
    CHECK(sql_service_is_healthy(a));
    run(&w, "INSERT INTO s VALUES (3)");
    sql_service_stop(a);
    sql_service_stop(b);
    AWAIT(&w, count(&w, SQL_QUERY_RUNNING, "prompt", 3, 0) == QUERIES);
    sql_service_stop(prompt);
    CHECK_EQ(count(&w, SQL_QUERY_WAITING, "", 3, 0), QUERIES);
    check_results(&w, "1; 2; 3");
    world_drop(&w);
}

static bool has_assigned(struct world *w, const char *server)
{
    return strstr(sql_world_run(w->sql, "SELECT rowvalue_text FROM latest('_weir-sql-default_-status') WHERE "
                                        "rowkey_text LIKE '#assignment %'"),
                  arena_printf(&w->arena, "\"%s\"]", server));
}

/* Both queries of one server are dropped. The other server keeps its two, and the next two queries fill the empty server. */
TEST(sql_service, drop_and_create_move_no_other_query)
{
    struct world w;

    world_init(&w);
    struct sql_service *a = start(&w, "a", NULL);
    AWAIT(&w, has_assigned(&w, "a"));
    struct sql_service *b = start(&w, "b", NULL);
    AWAIT(&w, has_assigned(&w, "b"));
    run(&w, "TERMINATE CSAS_Q0_1; TERMINATE CSAS_Q1_2");
    run(&w, "SET 'auto.offset.reset' = 'latest'; CREATE STREAM x AS SELECT v FROM s; CREATE STREAM y AS "
            "SELECT v FROM s");
    AWAIT(&w, count(&w, SQL_QUERY_RUNNING, "a", 0, 0) == 2 && count(&w, SQL_QUERY_RUNNING, "b", 1, 0) == 2);
    sql_service_stop(a);
    sql_service_stop(b);
    world_drop(&w);
}

TEST(sql_service, query_that_is_slow_to_end_delays_no_other)
{
    struct world w;

    world_init(&w);
    w.must_hang = true;
    struct sql_service *a = start(&w, "a", NULL);
    AWAIT(&w, w.hangs && count(&w, SQL_QUERY_RUNNING, "a", 1, 0) == QUERIES - 1);
    run(&w, "DROP STREAM q0; CREATE STREAM later AS SELECT v FROM s");
    AWAIT(&w, count(&w, SQL_QUERY_RUNNING, "a", 1, 0) == QUERIES);
    w.must_hang = false;
    sql_service_stop(a);
    world_drop(&w);
}

static const bool by_statement[] = {true, false};

/* After PAUSE, or without its creator's rights, a query shows its lag, and later continues where it was. */
TEST_EACH(sql_service, paused_query_continues, by_statement)
{
    struct world w;

    world_init(&w);
    struct sql_service *a = start(&w, "a", NULL);
    AWAIT(&w, count(&w, SQL_QUERY_RUNNING, "a", 1, 0) == QUERIES);
    w.denies = !*row;
    run(&w, *row ? "PAUSE ALL" : "");
    AWAIT(&w, count(&w, SQL_QUERY_PAUSED, "a", 1, 0) == QUERIES);
    run(&w, "INSERT INTO s VALUES (2)");
    sql_service_stop(a);
    a = start(&w, "b", NULL);
    AWAIT(&w, count(&w, SQL_QUERY_PAUSED, "b", 1, 1) == QUERIES);
    w.denies = false;
    run(&w, *row ? "RESUME ALL" : "");
    AWAIT(&w, count(&w, SQL_QUERY_RUNNING, "b", 2, 0) == QUERIES);
    sql_service_stop(a);
    check_results(&w, "1; 2");
    world_drop(&w);
}

static void deny_first_sink(struct world *w, bool denies)
{
    MEMORY_LOCK(c, w->cluster);

    memory_find_topic(c, "Q0")->denies_writing = denies;
}

/* The other queries run meanwhile. */
TEST(sql_service, failing_query_is_tried_again)
{
    struct world w;

    world_init(&w);
    deny_first_sink(&w, true);
    struct sql_service *a = start(&w, "a", NULL);
    AWAIT(&w, count(&w, SQL_QUERY_RUNNING, "a", 1, 0) == QUERIES - 1 &&
                  count(&w, SQL_QUERY_ERROR, "a", 0, 1) == 1);
    deny_first_sink(&w, false);
    AWAIT(&w, count(&w, SQL_QUERY_RUNNING, "a", 1, 0) == QUERIES);
    sql_service_stop(a);
    check_results(&w, "1");
    world_drop(&w);
}

/* SHOW QUERIES has the statement that accepts a gap, and afterwards the gap. Another name is refused. */
TEST(sql_service, query_goes_on_behind_an_accepted_gap)
{
    struct world w;
    char statement[64];

    world_init(&w);
    struct sql_service *a = start(&w, "a", NULL);
    AWAIT(&w, count(&w, SQL_QUERY_RUNNING, "a", 1, 0) == QUERIES);
    sql_service_stop(a);
    run(&w, "INSERT INTO s VALUES (2), (3)");
    memory_find_topic(w.sql->cluster, "s")->partitions.v[0].start = 2;
    a = start(&w, "a", NULL);
    AWAIT(&w, count(&w, SQL_QUERY_ERROR, "a", 1, 2) == QUERIES);
    CHECK_EQ(sscanf(strstr(sql_world_run(w.sql, "SHOW QUERIES"), "RESUME CSAS_Q0_1"), "%63[^.]", statement),
             1);
    CHECK(strstr(sql_world_run(w.sql, "RESUME CSAS_Q0_1 ACCEPT GAP '0123abcd'"), "hasn't stopped at a gap"));
    run(&w, statement);
    AWAIT(&w, count(&w, SQL_QUERY_RUNNING, "a", 2, 0) == 1);
    CHECK(strstr(sql_world_run(w.sql, "SHOW QUERIES EXTENDED"), "': the offsets 1 to 1 of partition 0 of s"));
    sql_service_stop(a);
    sql_cluster_wait(w.cluster, 10);
    CHECK_STR(sql_world_run(w.sql, "SELECT v FROM q0; SELECT v FROM q1"), "1; 3; 1");
    world_drop(&w);
}

/* The records that a stream had at CREATE are input of the query, even if no server runs the query until retention has deleted them. */
TEST(sql_service, deletion_before_the_first_run_is_a_gap)
{
    struct world w;
    char statement[64];

    world_init(&w);
    run(&w, "INSERT INTO s VALUES (2)");
    memory_find_topic(w.sql->cluster, "s")->partitions.v[0].start = 1;
    struct sql_service *a = start(&w, "a", NULL);
    AWAIT(&w, strstr(sql_world_run(w.sql, "SHOW QUERIES"), "RESUME CSAS_Q0_1"));
    CHECK(
        strstr(sql_world_run(w.sql, "SHOW QUERIES"), "the offsets 0 to 0 of partition 0 of s were deleted"));
    CHECK_EQ(sscanf(strstr(sql_world_run(w.sql, "SHOW QUERIES"), "RESUME CSAS_Q0_1"), "%63[^.]", statement),
             1);
    run(&w, statement);
    AWAIT(&w, count(&w, SQL_QUERY_RUNNING, "a", 1, 0) == 1);
    sql_service_stop(a);
    world_drop(&w);
}

/* ---- chains ---- */

/* Q0 feeds the join through a table. */
static void add_chain(struct world *w)
{
    run(w, "CREATE TABLE t AS SELECT v, count(*) AS n FROM q0 GROUP BY v; CREATE STREAM j AS SELECT s.v, n "
           "FROM s LEFT JOIN t ON s.v = t.v");
}

static const struct sql_report *join_report(struct world *w)
{
    struct sql_reports reports;

    arena_reset(&w->arena);
    CHECK(sql_status_read(w->cluster, &w->arena, SQL_DEFAULT_SERVICE_ID, &reports, &w->sql->error));
    for (int i = 0; i < reports.n; i++)
        if (reports.v[i].inputs.n == 2)
            return &reports.v[i];
    return sql_status_find(&reports, "");
}

static bool join_waits(struct world *w)
{
    return strstr(join_report(w)->error ?: "", "waits for CSAS_Q0_") != NULL;
}

/* It waits at its start and later, also for the feeder of a feeder, and says so. */
TEST(sql_service, join_waits_for_its_feeders)
{
    struct world w;

    world_init(&w);
    add_chain(&w);
    deny_first_sink(&w, true);
    struct sql_service *a = start(&w, "a", NULL), *b = start(&w, "b", NULL);
    AWAIT(&w, join_waits(&w));
    deny_first_sink(&w, false);
    AWAIT(&w, join_report(&w)->counts.written == 1 && !join_waits(&w));
    deny_first_sink(&w, true);
    run(&w, "INSERT INTO s VALUES (2)"); /* the join may take it before the feeder fails */
    AWAIT(&w, join_waits(&w));
    run(&w, "INSERT INTO s VALUES (3)");
    deny_first_sink(&w, false);
    AWAIT(&w, join_report(&w)->counts.written == 3);
    sql_service_stop(a);
    sql_service_stop(b);
    sql_cluster_wait(w.cluster, 10);
    CHECK_STR(sql_world_run(w.sql, "SELECT * FROM j WHERE s_v != 2"), "1|1; 3|1");
    world_drop(&w);
}

/* The feeders needn't ever be at the end of their inputs. */
TEST(sql_service, steady_input_starves_no_join)
{
    struct world w;

    world_init(&w);
    add_chain(&w);
    struct sql_service *a = start(&w, "a", NULL);
    AWAIT(&w,
          memory_append(w.cluster, "s", 0, -1, NULL, "{\"V\":1}") > 0 && join_report(&w)->counts.written > 0);
    sql_service_stop(a);
    world_drop(&w);
}

/* A query that is gone holds nothing up. */
TEST(sql_service, join_forgets_a_terminated_feeder)
{
    struct world w;

    world_init(&w);
    run(&w, "PAUSE ALL");
    add_chain(&w);
    struct sql_service *a = start(&w, "a", NULL);
    AWAIT(&w, join_waits(&w));
    run(&w, "TERMINATE CSAS_Q0_1");
    AWAIT(&w, join_report(&w)->counts.written == 1);
    sql_service_stop(a);
    world_drop(&w);
}

/* ---- ending and sharing ---- */

static size_t count_files(struct world *w, const char *directory)
{
    glob_t files = {0};
    const size_t n =
        glob(arena_printf(&w->arena, "%s/*/*", directory), 0, NULL, &files) == 0 ? files.gl_pathc : 0;

    globfree(&files);
    return n;
}

/* Its state's topic, its file and its report are removed. */
TEST(sql_service, terminated_query_leaves_nothing)
{
    const char *directory = test_dir();
    struct sql_topics before, after;
    struct sql_reports reports;
    struct world w;

    world_init(&w);
    struct sql_service *a = start(&w, "a", directory);
    AWAIT(&w, count(&w, SQL_QUERY_RUNNING, "a", 1, 0) == QUERIES);
    CHECK(count_files(&w, directory) >= QUERIES);
    CHECK(sql_cluster_list_topics(w.cluster, &w.arena, &before, &w.sql->error));
    run(&w, "TERMINATE ALL");
    AWAIT(&w, count_files(&w, directory) == 0);
    sql_service_stop(a);
    CHECK(sql_cluster_list_topics(w.cluster, &w.arena, &after, &w.sql->error));
    CHECK_EQ(after.n, before.n - QUERIES);
    CHECK(sql_status_read(w.cluster, &w.arena, SQL_DEFAULT_SERVICE_ID, &reports, &w.sql->error));
    CHECK_EQ(reports.n, 0);
    world_drop(&w);
}
