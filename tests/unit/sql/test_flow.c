/* Plans and flows, without a cluster. All sources have the columns K INTEGER (the key), V INTEGER and W STRING. Those whose name begins
 * with T are tables, those with W have windows of 10 ms, and those with U are undeclared.
 *
 * A script has records such as "S:1,2,x@30/1": the source, its columns, the timestamp and the partition. "_" is NULL, and a record with
 * only a key is a tombstone. Changes are written alike, with "-" before a tombstone and with their window. */
#include "base/containers/list.h"
#include "base/containers/map.h"
#include "base/text/text.h"
#include "sql/flow/clock.h"
#include "sql/flow/flow.h"
#include "sql/syntax/parse.h"
#include "tests/check.h"
#include <inttypes.h>

enum { COLUMNS = 3, NOW_MS = 1000 * 1000 * 1000 };

struct world {
    struct heap *heap;
    struct arena arena;
    struct sql_context context;
    struct sql_resolver resolver;
    struct sql_flow_output output;
    const struct sql_plan *plan;
    sqlite3 *db;
    struct sql_cache rows;
    struct sql_flow *flow;
    struct sql_error error;
    struct sql_value row[COLUMNS + SQL_PSEUDO_COLUMNS];
    struct bytes seen;
    bool restarts; /* after each record, and each pause */
    int pauses;
};

static const struct sql_source *resolve(struct sql_resolver *r, const struct sql_from *from,
                                        struct sql_error *e)
{
    struct arena *a = &container_of(r, struct world, resolver)->arena;
    struct sql_source *s = arena_alloc(a, sizeof *s);
    const char *name = from->name.text;

    *s = (struct sql_source){
        .name = name, .topic = name, .is_table = *name == 'T', .is_undeclared = *name == 'U'};
    if (*name == 'W')
        s->window = (struct sql_window){.kind = SQL_WINDOW_TUMBLING, .size_ms = 10};
    vector_add(a, &s->columns)->field = (struct sql_field){.name = "K", .type = sql_type_of(SQL_INTEGER)};
    vector_add(a, &s->columns)->field = (struct sql_field){.name = "V", .type = sql_type_of(SQL_INTEGER)};
    vector_add(a, &s->columns)->field = (struct sql_field){.name = "W", .type = sql_type_of(SQL_STRING)};
    s->columns.v[0].part = SQL_IN_KEY;
    return s;
}

static bool see_change(struct sql_flow_output *o, const struct sql_change *c, struct sql_error *e)
{
    struct world *w = container_of(o, struct world, output);

    bytes_printf(&w->seen, " %s", c->is_tombstone ? "-" : "");
    for (int i = 0; i < w->plan->result.columns.n; i++) {
        bytes_printf(&w->seen, "%s%s", i ? "," : "", c->values[i].kind == SQL_NULL ? "_" : "");
        if (c->values[i].kind != SQL_NULL)
            sql_value_print(&w->seen, &c->values[i], w->plan->result.columns.v[i].field.type);
    }
    bytes_printf(&w->seen, "@%" PRId64, c->timestamp);
    if (w->plan->result.window.kind != SQL_WINDOW_NONE)
        bytes_printf(&w->seen, "[%" PRId64 ",%" PRId64 "]", c->window_start, c->window_end);
    return true;
}

static void see_problem(struct sql_flow_output *o, const struct sql_error *why)
{
    bytes_printf(&container_of(o, struct world, output)->seen, " problem");
}

static void see_late(struct sql_flow_output *o)
{
    bytes_printf(&container_of(o, struct world, output)->seen, " late");
}

static struct world *world_new(void)
{
    struct heap *heap = heap_new(false);
    struct world *w = heap_alloc(heap, sizeof *w);

    *w = (struct world){
        .heap = heap,
        .resolver.resolve = resolve,
        .output = {
            .change = see_change, .problem = see_problem, .late = see_late, .wants_every_change = true}};
    arena_init(&w->arena, heap, SIZE_MAX);
    bytes_init(&w->seen, heap);
    sql_context_init(&w->context, &w->arena, NOW_MS, 1);
    CHECK_EQ(sqlite3_open(":memory:", &w->db), SQLITE_OK);
    CHECK_EQ(sqlite3_exec(w->db, SQL_STATE_SCHEMA, NULL, NULL, NULL), SQLITE_OK);
    return w;
}

static void world_drop(struct world *w)
{
    struct heap *heap = w->heap;

    sql_flow_drop(w->flow);
    sql_cache_close(&w->rows);
    CHECK_EQ(sqlite3_close(w->db), SQLITE_OK);
    sql_context_drop(&w->context);
    bytes_drop(&w->seen);
    arena_drop(&w->arena);
    heap_free(heap, w);
    heap_drop(heap);
}

static const struct sql_plan *plan(struct world *w, const char *query, enum sql_purpose purpose)
{
    const struct sql_statement *s = sql_parse(&w->arena, SLICE(query), NULL, &w->error);

    return w->plan = s ? sql_plan_query(&w->context, s->query, &w->resolver, purpose, &w->error) : NULL;
}

/* The new flow has only what the file has. */
static void reopen(struct world *w)
{
    sql_flow_drop(w->flow);
    sql_cache_close(&w->rows);
    arena_drop(&w->context.scratch);
    sql_cache_open(&w->rows, w->db, 1);
    CHECK(sql_cache_load(&w->rows));
    w->flow = sql_flow_new(w->plan, &w->rows, &w->output, &w->error);
}

static void restart(struct world *w)
{
    const uint64_t checksum = w->rows.checksum;

    CHECK_STR(w->error.message, "");
    if (w->flow)
        sql_cache_write(&w->rows);
    reopen(w);
    CHECK(w->flow);
    CHECK_EQ(w->rows.checksum, checksum);
}

/* Commits and restarts at each pause. */
static bool finish_work(struct world *w)
{
    for (; sql_flow_has_work(w->flow); w->pauses++) {
        if (!sql_flow_flush(w->flow, &w->error))
            return false;
        restart(w);
        if (!sql_flow_resume(w->flow, &w->error))
            return false;
    }
    return true;
}

static bool flush(struct world *w)
{
    bool (*should_pause)(struct sql_flow_output *) = w->output.should_pause;
    bool ok = sql_flow_flush(w->flow, &w->error) && finish_work(w);

    w->output.should_pause = NULL;
    ok = ok && (!should_pause || sql_flow_flush(w->flow, &w->error)); /* stores that the work is done */
    w->output.should_pause = should_pause;
    return ok;
}

static struct world *start(const char *query)
{
    struct world *w = world_new();

    plan(w, query, SQL_FOR_TOPIC);
    restart(w);
    return w;
}

static struct sql_value take_value(struct slice *rest, char end, enum sql_kind kind)
{
    struct slice text;
    int64_t number;

    if (!slice_cut(rest, end, &text) || slice_is(text, "_"))
        return SQL_NULL_VALUE;
    return slice_int(text, INT64_MIN, INT64_MAX, &number) ? SQL_INTEGER_VALUE(kind, number)
                                                          : SQL_BYTES_VALUE(kind, text);
}

static bool begin_push(struct world *w, struct slice record)
{
    struct sql_value *row = memset(w->row, 0, sizeof w->row), *pseudo = row + COLUMNS;
    struct sql_arrival arrival = {.row = row};
    struct slice name, columns;

    slice_cut(&record, ':', &name);
    slice_cut(&record, '@', &columns);
    while (!slice_is(name, w->plan->inputs.v[arrival.input].source->name))
        arrival.input++;
    const struct sql_input *input = &w->plan->inputs.v[arrival.input];
    arrival.is_tombstone = !memchr(columns.p, ',', columns.len);
    for (int i = 0; i < COLUMNS; i++)
        row[i] = take_value(&columns, ',', input->source->columns.v[i].field.type->kind);
    arrival.has_no_key = row[0].kind == SQL_NULL;
    pseudo[SQL_ROWTIME] = take_value(&record, '/', SQL_BIGINT);
    pseudo[SQL_ROWPARTITION] = take_value(&record, '/', SQL_INTEGER);
    if (input->source->window.kind != SQL_WINDOW_NONE) {
        pseudo[SQL_WINDOWSTART] = SQL_INTEGER_VALUE(SQL_BIGINT, pseudo[SQL_ROWTIME].integer / 10 * 10);
        pseudo[SQL_WINDOWEND] = SQL_INTEGER_VALUE(SQL_BIGINT, pseudo[SQL_WINDOWSTART].integer + 10);
    }
    for (int i = 0; i < COLUMNS + SQL_PSEUDO_COLUMNS; i++)
        if (!input->is_used[i])
            row[i] = SQL_NULL_VALUE;
    arena_reset(&w->context.scratch);
    return sql_flow_push(w->flow, &arrival, &w->error);
}

static bool push(struct world *w, struct slice record)
{
    return begin_push(w, record) && finish_work(w);
}

/* Returns the changes of these records and of a flush, or the error. */
static const char *play(struct world *w, const char *script)
{
    w->seen.len = 0;
    for (struct slice rest = SLICE(script), record;
         slice_cut(&rest, ' ', &record) && record.len && push(w, record);)
        if (w->restarts && flush(w))
            restart(w);
    return flush(w) ? arena_str(&w->arena, slice_trim(bytes_slice(&w->seen))) : w->error.message;
}

static const char *ask_state(struct world *w, const char *query)
{
    sqlite3_stmt *s;

    sql_cache_write(&w->rows);
    CHECK_EQ(sqlite3_prepare_v2(w->db, query, -1, &s, NULL), SQLITE_OK);
    const char *text =
        sqlite3_step(s) == SQLITE_ROW ? arena_printf(&w->arena, "%s", sqlite3_column_text(s, 0)) : NULL;
    CHECK_EQ(sqlite3_finalize(s), SQLITE_OK);
    return text;
}

#define COUNT_IN(window) "SELECT k, COUNT(*) FROM s WINDOW " window " GROUP BY k"
#define TUMBLING         COUNT_IN("TUMBLING (SIZE 10 MILLISECONDS, GRACE PERIOD 5 MILLISECONDS)")
#define SESSION          COUNT_IN("SESSION (10 MILLISECONDS, GRACE PERIOD 20 MILLISECONDS)")
#define STREAMS(key, kind, grace)                                                                            \
    "SELECT " key ", s.v, r.v FROM s " kind " JOIN r WITHIN 10 MILLISECONDS " grace " ON s.k = r.k"
#define GRACE             "GRACE PERIOD 5 MILLISECONDS"
#define TABLES(key, kind) "SELECT " key ", t.v, t2.v FROM t " kind " JOIN t2 ON t.k = t2.k"
#define FOREIGN(kind)     "SELECT t.k, t2.w FROM t " kind " JOIN t2 ON t.v = t2.k"

static const struct example {
    const char *name, *query, *script, *expected;
} EXAMPLES[] = {
    {"projection", "SELECT 6 / v, k FROM s", "S:1,2@1 S:_,0@2 S:3@3", "1,3@1 problem _,_@2 -3,_@3"},
    {"filter", "SELECT k, v FROM s WHERE 6 / v > 2", "S:1,2@1 S:1,3@2 S:1,0@3 S:1@4", "1,2@1 problem"},
    {"table_filter", "SELECT k, v FROM t WHERE v > 0", "T:1,0@1 T:1,1@2 T:1,0@3 T:1@4 T:_,1@5",
     "1,1@2 -1,_@3 problem"},
    {"table_functions", "SELECT k, EXPLODE(ARRAY[v, 7]) + 1, EXPLODE(ARRAY[w]) FROM s", "S:1,2,x@1 S:1@2",
     "1,3,x@1 1,8,_@1"},
    {"partition_by", "SELECT v, k + 1, w FROM s PARTITION BY w, k + 1", "S:1,5,x@1 S:1@2",
     "x,2,5@1 -_,2,_@2"},
    {"groups", "SELECT w, SUM(v) FROM s GROUP BY w", "S:1,1,x@5 S:2,2,x@3 S:1,1,_@6 S:1@7",
     "x,1@5 x,3@5 problem"},
    {"one_group", "SELECT COUNT(*) FROM s", "S:1,1@1 S:2,2@2", "all,1@1 all,2@2"},
    {"having", "SELECT k, SUM(v) FROM s GROUP BY k HAVING SUM(v) > 1", "S:1,1@1 S:1,1@2 S:1,-1@3 S:1,-1@4",
     "1,2@2 -1,_@3"},
    {"overflow", "SELECT k, COUNT(*), SUM(v) FROM s GROUP BY k", "S:1,1@1 S:1,2147483647@2 S:1,-2@3",
     "1,1,1@1 problem 1,2,_@2 1,3,2147483646@3"},
    {"retraction", "SELECT w, SUM(v) FROM t WHERE v < 9 GROUP BY w",
     "T:1,1,x@1 T:2,2,x@2 T:1,5,x@3 T:1,5,y@4 T:2@5 T:1,9,y@6 T:1@7",
     "x,1@1 x,3@2 x,7@3 x,2@4 y,5@4 x,0@5 y,0@6"},
    {"tumbling", TUMBLING, "S:1,0@9 S:1,0@14 S:1,0@0 S:2,0@15 S:1,0@9",
     "1,1@9[0,10] 1,1@14[10,20] 1,2@9[0,10] 2,1@15[10,20] late"},
    {"final", TUMBLING " EMIT FINAL", "S:2,0@1 S:1,0@2 S:1,0@14 S:1,0@3 S:1,0@15 S:1,0@4",
     "1,2@3[0,10] 2,1@1[0,10] late"},
    {"hopping", COUNT_IN("HOPPING (SIZE 10 MILLISECONDS, ADVANCE BY 4 MILLISECONDS)"),
     "S:1,0@1 S:1,0@9 S:1,0@14",
     "1,1@1[0,10] 1,2@9[0,10] 1,1@9[4,14] 1,1@9[8,18] 1,2@14[8,18] 1,1@14[12,22]"},
    {"extreme_times", TUMBLING, "S:1,0@-1 S:1,0@9223372036854775807 S:1,0@9000000000 S:1,0@1",
     "problem problem 1,1@9000000000[9000000000,9000000010] 1,1@1[0,10]"},
    {"sessions", SESSION, "S:1,0@0 S:1,0@20 S:1,0@10 S:1,0@51 S:1,0@20",
     "1,1@0[0,0] 1,1@20[20,20] -1,_@0[0,0] -1,_@20[20,20] 1,3@20[0,20] 1,1@51[51,51] late"},
    {"final_sessions", SESSION " EMIT FINAL", "S:1,0@0 S:2,0@30 S:1,0@5 S:2,0@36", "1,2@5[0,5]"},
    {"merged_order",
     "SELECT k, LATEST_BY_OFFSET(v) FROM s WINDOW SESSION (10 MILLISECONDS, GRACE PERIOD 20 MILLISECONDS) "
     "GROUP BY k EMIT FINAL",
     "S:1,1@20 S:1,2@0 S:1,_@10 S:2,0@99", "1,2@20[0,20]"},
    {"stream_table", "SELECT s.v, t.w FROM s JOIN t ON s.v = t.k", "S:0,1@1 T:1,0,x@9 S:0,1@3 T:1@4 S:0,1@5",
     "1,x@3"},
    {"stream_table_left", "SELECT t.k, t.w FROM s LEFT JOIN t ON t.k = CAST(s.v AS BIGINT)",
     "S:0,1@1 T:1,0,x@2 S:0,1@3 S:0,_@4", "1,_@1 1,x@3 _,_@4"},
    {"streams", STREAMS("s.k", "", ""), "S:1,1@10 S:1,2@10 R:1,3@20 R:1,4@21 S:_,5@21 R:_,6@21",
     "1,1,3@20 1,2,3@20"},
    {"streams_uneven", "SELECT s.k, r.v FROM s JOIN r WITHIN (1 MILLISECOND, 5 MILLISECONDS) ON s.k = r.k",
     "R:1,8@8 R:1,9@9 S:1,0@10 R:1,15@15 R:1,16@16", "1,9@10 1,15@15"},
    {"streams_left", STREAMS("s.k", "LEFT", ""), "S:1,1@1 R:1,2@2 R:2,3@3", "1,1,_@1 1,1,2@2"},
    {"streams_right", STREAMS("s.k", "RIGHT", ""), "S:1,1@1 R:1,2@2 R:2,3@3", "1,1,2@2 2,_,3@3"},
    {"streams_grace", STREAMS("rowkey", "FULL", GRACE), "S:1,1@1 S:2,2@2 R:3,3@3 R:4,4@16 R:1,5@11 S:5,5@19",
     "1,1,5@11 2,2,_@2 3,_,3@3"},
    {"windowed_streams", "SELECT w.k, w2.v FROM w JOIN w2 WITHIN 1 SECOND ON w.k = w2.k",
     "W:1,1@11 W2:1,2@9 W2:1,3@12", "1,3@12[10,20]"},
    {"tables", TABLES("t.k", ""), "T:1,1@5 T2:1,2@2 T:1@6 T2:1@7", "1,1,2@5 -1,_,_@6"},
    {"tables_left", TABLES("t.k", "LEFT"), "T:1,1@1 T2:1,2@2 T2:1@3 T:1@4 T:1@5",
     "1,1,_@1 1,1,2@2 1,1,_@3 -1,_,_@4"},
    {"tables_full", TABLES("rowkey", "FULL"), "T:1,1@1 T2:1,2@2 T:1@3 T2:1@4",
     "1,1,_@1 1,1,2@2 1,_,2@3 -1,_,_@4"},
    {"foreign_key", FOREIGN(""), "T:1,7@1 T:2,7@2 T2:7,0,x@3 T:1,8@4 T2:7@5", "1,x@3 2,x@3 -1,_@4 -2,_@5"},
    {"foreign_key_left", FOREIGN("LEFT"), "T:1,7@1 T2:7,0,x@2 T2:7@3 T:1@4 T2:7,0,y@5",
     "1,_@1 1,x@2 1,_@3 -1,_@4"},
    {"three_inputs",
     "SELECT t3.w, SUM(t.v) FROM t JOIN t2 ON t.k = t2.k JOIN t3 ON t2.v = t3.k GROUP BY t3.w",
     "T:1,5@1 T2:1,7@2 T3:7,0,x@3 T3:7,0,y@4 T2:1@5", "x,5@3 x,0@4 y,5@4 y,0@5"},
};

/* Each operator gives the changes that Kafka Streams gives. */
TEST_EACH(sql_flow, gives_each_change, EXAMPLES)
{
    struct world *w = start(row->query);

    CHECK_STR(play(w, row->script), row->expected);
    world_drop(w);
}

static const char *random_script(struct world *w)
{
    w->seen.len = 0;
    for (int i = 0; i < 200; i++) {
        uint64_t bits = map_hash(i, SLICE("script"));
        const uint8_t *dice = (const uint8_t *)&bits;
        bytes_printf(&w->seen, " %s:%d", w->plan->inputs.v[dice[0] % w->plan->inputs.n].source->name,
                     dice[1] % 4);
        if (dice[2] % 5)
            bytes_printf(&w->seen, ",%d,%c", dice[3] % 4, 'x' + dice[4] % 3);
        bytes_printf(&w->seen, "@%d/%d", 3 * i + dice[5] % 50, dice[6] % 2);
    }
    return arena_str(&w->arena, bytes_slice(&w->seen));
}

/* A flow that is flushed and built again after each record gives the same changes. */
TEST_EACH(sql_flow, continues_exactly, EXAMPLES)
{
    struct world *steady = start(row->query), *restarted = start(row->query);
    const char *script = arena_printf(&steady->arena, "%s%s", row->script, random_script(steady));

    restarted->restarts = true;
    CHECK_STR(play(restarted, script), play(steady, script));
    world_drop(steady);
    world_drop(restarted);
}

static bool always(struct sql_flow_output *o)
{
    return true;
}

#define DUMP_STATE "SELECT ifnull(group_concat(hex(key) || '=' || hex(value), ' '), '') FROM state"

/* Returns how often it has paused. */
static int check_pauses(const struct example *row)
{
    struct world *steady = start(row->query), *paused = start(row->query);
    const char *script = arena_printf(&steady->arena, "%s%s", row->script, random_script(steady));

    paused->output.should_pause = always;
    CHECK_STR(play(paused, script), play(steady, script));
    CHECK_STR(ask_state(paused, DUMP_STATE), ask_state(steady, DUMP_STATE));

    const int pauses = paused->pauses;

    world_drop(steady);
    world_drop(paused);
    return pauses;
}

static const struct example NESTED[] = {
    {"streams_and_windows",
     "SELECT s.w, COUNT(*), SUM(r.v), SUM(q.v) FROM s LEFT JOIN r WITHIN 10 MILLISECONDS " GRACE
     " ON s.k = r.k "
     "FULL JOIN q WITHIN 20 MILLISECONDS " GRACE
     " ON s.v = q.v WINDOW TUMBLING (SIZE 30 MILLISECONDS, GRACE PERIOD 60 MILLISECONDS) "
     "GROUP BY s.w EMIT FINAL",
     "S:1,1,x@1", NULL},
    {"index_and_table_functions",
     "SELECT s.v, t.k, EXPLODE(GENERATE_SERIES(0, t.k)), EXPLODE(ARRAY[s.w, t.w]) FROM s LEFT JOIN t ON s.v "
     "= t.v",
     "S:1,1,x@1", NULL},
    {"foreign_key_and_groups", "SELECT t2.w, COUNT(*) FROM t LEFT JOIN t2 ON t.v = t2.k GROUP BY t2.w",
     "T:1,1@1", NULL},
    {"hops_with_arguments",
     "SELECT k, COUNT(*), COUNT(NULL), AVG(v), TOPK(v, 2), LATEST_BY_OFFSET(w, 2, false), CORRELATION(v, 1.5 "
     "* k), "
     "TOPK(v, w, 2), HISTOGRAM(w), COLLECT_SET(MAP(w := v)) FROM s "
     "WINDOW HOPPING (SIZE 20 MILLISECONDS, ADVANCE BY 3 MILLISECONDS, GRACE PERIOD 20 MILLISECONDS) GROUP "
     "BY k",
     "S:1,1,x@1", NULL},
    {"windowed_streams", "SELECT w.k, w2.v FROM w LEFT JOIN w2 WITHIN 5 MILLISECONDS " GRACE " ON w.k = w2.k",
     "W:1,1@1", NULL},
};

/* A flow that pauses after each step, and is then flushed and built again, gives the changes and the state of one that never pauses. */
TEST_EACH(sql_flow, continues_exactly_after_any_step, EXAMPLES)
{
    check_pauses(row);
}

/* That holds for loops within loops, too. */
TEST_EACH(sql_flow, continues_exactly_in_nested_loops, NESTED)
{
    CHECK(check_pauses(row) > 50);
}

/* A flow whose state is in the file gives the changes of one whose state is in memory. */
TEST_EACH(sql_flow, gives_the_same_changes_from_the_file, EXAMPLES)
{
    struct world *in_memory = start(row->query), *in_file = start(row->query);
    const char *script = arena_printf(&in_memory->arena, "%s%s", row->script, random_script(in_memory));

    for (int i = 0; i < SQL_SPACES; i++)
        in_file->rows.spaces[i].is_complete = false;
    CHECK_STR(play(in_file, script), play(in_memory, script));
    CHECK_STR(ask_state(in_file, DUMP_STATE), ask_state(in_memory, DUMP_STATE));
    world_drop(in_memory);
    world_drop(in_file);
}

/* Plays the records until one leaves work after its first result, and stores that work. */
static struct world *start_unfinished(const char *query, const char *script, struct slice last)
{
    struct world *w = start(query);

    play(w, script);
    w->seen.len = 0;
    w->output.should_pause = always;
    CHECK(begin_push(w, last));
    while (w->seen.len == 0)
        CHECK(sql_flow_resume(w->flow, &w->error));
    CHECK(sql_flow_has_work(w->flow) && sql_flow_flush(w->flow, &w->error));
    return w;
}

static const struct fan_out {
    const char *name, *query, *script, *last, *first, *others;
} FAN_OUTS[] = {
    {"foreign_key", FOREIGN(""), "T:1,7@1 T:2,7@2", "T2:7,0,x@3", " 1,x@3", " 1,x@3 2,x@3"},
    {"index", "SELECT t.v, t.k FROM s JOIN t ON s.v = t.v", "T:1,7@1 T:2,7@2", "S:0,7@3", " 7,1@3",
     " 7,1@3 7,2@3"},
    {"streams", STREAMS("s.k", "", ""), "S:1,1@1 S:1,2@2", "R:1,3@3", " 1,1,3@3", " 1,1,3@3 1,2,3@3"},
    {"unmatched", STREAMS("s.k", "LEFT", GRACE), "S:1,1@1 S:2,2@2", "R:3,3@99", " 1,1,_@1",
     " 1,1,_@1 2,2,_@2"},
    {"windows", TUMBLING " EMIT FINAL", "S:1,0@1 S:2,0@2", "S:1,0@99", " 1,1@1[0,10]",
     " 1,1@1[0,10] 2,1@2[0,10]"},
    {"hops",
     "SELECT k, SUM(v) FROM s WINDOW HOPPING (SIZE 3 MILLISECONDS, ADVANCE BY 1 MILLISECONDS) GROUP BY k", "",
     "S:1,7@5", " 1,7@5[3,6] 1,7@5[4,7]", " 1,7@5[3,6] 1,7@5[4,7] 1,7@5[5,8]"},
    {"sessions", SESSION " EMIT FINAL", "S:1,0@1 S:2,0@2", "S:1,0@99", " 1,1@1[1,1]",
     " 1,1@1[1,1] 2,1@2[2,2]"},
    {"table_functions", "SELECT k, EXPLODE(ARRAY[v, 7]) FROM s", "", "S:1,2@1", " 1,2@1", " 1,2@1 1,7@1"},
};

/* Each loop that depends on the data can be committed between two of its results. */
TEST_EACH(sql_flow, pauses_between_the_results_of_a_row, FAN_OUTS)
{
    struct world *w = start_unfinished(row->query, row->script, SLICE(row->last));

    CHECK_STR(arena_str(&w->arena, bytes_slice(&w->seen)), row->first);
    CHECK(finish_work(w));
    CHECK_STR(arena_str(&w->arena, bytes_slice(&w->seen)), row->others);
    world_drop(w);
}

/* Whatever bytes its unfinished work has, a flow goes on or says that it is damaged. */
TEST_EACH(sql_flow, survives_damaged_work, FAN_OUTS)
{
    for (int i = 0; i < 200; i++) {
        struct world *w = start_unfinished(row->query, row->script, SLICE(row->last));
        ask_state(w, arena_printf(
                         &w->arena,
                         "UPDATE state SET value = CAST(substr(value, 1, %d) || x'%02x' || substr(value, %d) "
                         "AS BLOB) WHERE hex(key) LIKE '77%%'",
                         i, i % 8 == 7 ? i / 8 % 8 : 0xff, i + 2));
        w->output.should_pause = NULL;
        reopen(w);
        if (w->flow)
            sql_flow_resume(w->flow, &w->error);
        CHECK(!w->error.message[0] || strstr(w->error.message, "damaged"));
        world_drop(w);
    }
}

static int64_t stand_still(struct sql_flow_output *o)
{
    return 0;
}

static const bool IS_CAUTIOUS[] = {false, true};

/* Fast groups let a flow combine more of them. A cautious flow leaves only a few to the flush, because the next ones may be slow. */
TEST_EACH(sql_flow, pace_decides_how_many_groups_are_combined, IS_CAUTIOUS)
{
    struct world *w = start("SELECT k, COUNT(*) FROM s GROUP BY k");

    w->output.wants_every_change = false;
    w->output.monotonic_ms = stand_still;
    w->output.is_cautious = *row;
    for (int i = 0; i < 1000; i++)
        CHECK(push(w, SLICE(arena_printf(&w->arena, "S:%d,0@1", i))));
    CHECK(*row ? sql_cache_count_pending(&w->rows) <= 16 : sql_cache_count_pending(&w->rows) > 500);
    world_drop(w);
}

/* Unfinished work may be larger than a record of the state's topic. */
TEST(sql_flow, large_work_is_stored_in_pieces)
{
    struct world *w = start_unfinished("SELECT k, LEN(EXPLODE(ARRAY[LPAD('a', 700000, 'abcdefghij'), "
                                       "LPAD('a', 800000, 'abcdefghij')])) FROM s",
                                       "", SLICE("S:1,2@1"));

    CHECK_STR(ask_state(w, "SELECT count(*) || ' ' || max(length(value)) FROM state"), "6 262144");
    CHECK(finish_work(w) && flush(w));
    CHECK_STR(arena_str(&w->arena, bytes_slice(&w->seen)), " 1,700000@1 1,800000@1");
    CHECK_STR(ask_state(w, DUMP_STATE), "");
    world_drop(w);
}

/* Table functions may share a value in memory, but unfinished work has a copy for each. So each counts towards the limit. */
TEST(sql_flow, shared_results_of_table_functions_are_limited)
{
    enum { BYTES = 900 * 1000 };
    struct bytes query = {.heap = heap_new(false)};

    bytes_printf(&query, "SELECT k");
    for (int i = 0; i < 400; i++)
        bytes_printf(&query, ", LEN(EXPLODE(ARRAY[w, '%d']))", i);
    bytes_printf(&query, " FROM s");

    struct world *w = start((const char *)query.p);
    const char *text = memset(arena_alloc(&w->arena, BYTES + 1), 'x', BYTES);

    CHECK_STR(play(w, arena_printf(&w->arena, "S:1,2,%s@1", text)), "problem");
    world_drop(w);
    bytes_drop(&query);
    heap_drop(query.heap);
}

/* The bytes of unfinished work are those of version 1. */
TEST(sql_flow, work_keeps_its_stored_format)
{
    struct world *w = start_unfinished(FAN_OUTS[0].query, FAN_OUTS[0].script, SLICE(FAN_OUTS[0].last));

    CHECK_STR(ask_state(w, DUMP_STATE " WHERE hex(key) LIKE '77%'"),
              "77000000000000000000="
              "00000000000000000000000000000000FFFFFFFFFFFFFFFF" /* partition, fan-out, cause */
              "000000000000000600000000000000000000000000000001" /* kind, join, side */
              "00000000000000030000000000000000000000000000000000000000000000000000000000000000"
              "0101010101010101010101038107010778000004810301010101010101038107" /* the slots */
              "000000000000000000000000000000000000000000000001"
              "000000000000000A66000381076C000381010000000000000005");
    world_drop(w);
}

/* Whatever bytes the state has, a flow goes on or says that it is damaged. */
TEST_EACH(sql_flow, survives_damaged_state, EXAMPLES)
{
    for (int i = 0; i < 48; i++) {
        struct world *w = start(row->query);
        const char *column = i % 2 ? "key" : "value";
        play(w, row->script);
        ask_state(w, arena_printf(&w->arena,
                                  "UPDATE OR REPLACE state SET %s = CAST(substr(%s, 1, %d) || x'7f' || "
                                  "substr(%s, %d) AS BLOB) WHERE length(key) > 2",
                                  column, column, i / 2, column, i % 3 ? i / 2 + 2 : 99));
        reopen(w);
        if (w->flow)
            play(w, row->script);
        CHECK(!w->error.message[0] || strstr(w->error.message, "damaged"));
        world_drop(w);
    }
}

/* Between two flushes a group changes once, even if its window closes meanwhile. */
TEST(sql_flow, combines_the_changes_of_a_group)
{
    struct world *w = start(TUMBLING);

    w->output.wants_every_change = false;
    CHECK_STR(play(w, "S:1,0@1 S:1,0@2"), "1,2@2[0,10]");
    CHECK_STR(play(w, "S:1,0@3 S:1,0@4 S:1,0@20"), "1,4@4[0,10] 1,1@20[20,30]");
    world_drop(w);
}

/* Without a window, only changes within 100 ms are combined, and no group falls behind the others. */
TEST(sql_flow, history_keeps_the_versions_of_a_group)
{
    struct world *w = start("SELECT k, COUNT(*) FROM s GROUP BY k");

    w->output.wants_every_change = false;
    CHECK_STR(play(w, "S:2,0@1 S:1,0@2 S:1,0@100 S:1,0@101 S:1,0@900"), "2,1@1 1,2@100 1,3@101 1,4@900");
    world_drop(w);
}

/* A row that is two hours ahead doesn't make those of the present late. */
TEST(sql_flow, time_never_passes_the_real_time)
{
    struct world *w = start(TUMBLING " EMIT FINAL");

    CHECK_STR(play(w, "S:1,0@1007200000 S:1,0@1000000000"), "");
    w->context.now_ms += 100;
    CHECK_STR(play(w, "S:1,0@1000000100"), "1,1@1000000000[1000000000,1000000010]");
    world_drop(w);
}

TEST(sql_flow, a_row_whose_partners_have_expired_is_late)
{
    struct world *w = start(
        "SELECT s.k, s.v FROM s JOIN r WITHIN 10 MILLISECONDS GRACE PERIOD 5 MILLISECONDS ON s.k = r.k");

    CHECK_STR(play(w, "S:1,0@100 S:2,0@500 R:1,0@100"), "late");
    world_drop(w);
}

/* A partition that is ahead makes only its own records late. */
TEST(sql_flow, each_partition_has_its_own_time)
{
    struct world *w = start(TUMBLING " EMIT FINAL");

    sql_flow_expect_partitions(w->flow, 2);
    CHECK_STR(play(w, "S:1,0@1/0 S:1,0@500/0 S:1,0@2/1 S:1,0@3/0"), "late");
    CHECK_STR(play(w, "S:1,0@15/1"), "1,2@2[0,10]");
    world_drop(w);
}

/* A window doesn't wait for an idle partition, and stays closed when that comes back. */
TEST(sql_flow, an_idle_partition_keeps_no_window_open)
{
    struct world *w = start(TUMBLING " EMIT FINAL");

    CHECK_STR(play(w, "S:1,0@1/1 S:1,0@500/0"), "");
    w->context.now_ms += SQL_IDLE_MS;
    CHECK_STR(play(w, ""), "1,1@1[0,10]");
    restart(w);
    CHECK_STR(play(w, "S:1,0@2/1"), "late");
    world_drop(w);
}

/* A producer whose clock is ahead doesn't make the current records of an idle partition late. */
TEST(sql_flow, an_idle_partition_keeps_the_present_open)
{
    struct world *w = start(TUMBLING);

    play(w, "S:1,0@1/1 S:1,0@1003600000/0");
    w->context.now_ms += SQL_IDLE_MS;
    play(w, "");
    CHECK_STR(play(w, "S:1,0@1000010000/1"), "1,1@1000010000[1000010000,1000010010]");
    world_drop(w);
}

static const struct example EXPIRING[] = {
    {"windows", TUMBLING, "S:1,0@9000/0 S:1,0@9000/1", "1"},
    {"sessions", SESSION, "S:1,0@9000/0 S:1,0@9000/1", "2"},
    {"streams", STREAMS("rowkey", "FULL", GRACE), "S:1,0@9000/0 R:1,0@9000/1", "4"},
};

/* After the grace period the state has only the rows of the newest records. */
TEST_EACH(sql_flow, frees_what_has_closed, EXPIRING)
{
    struct world *w = start(row->query);

    play(w, random_script(w) + 1);
    play(w, row->script);
    CHECK_STR(ask_state(w, "SELECT count(*) FROM state WHERE length(key) > 2"), row->expected);
    world_drop(w);
}

/* More state than the cache holds stays exact, and takes no more memory. */
TEST(sql_flow, outgrows_its_cache)
{
    struct world *w = start("SELECT k, COUNT(*) FROM s GROUP BY k HAVING LEN(MAX(LPAD(w, 100000, "
                            "'abcdefghij'))) > 0 AND COUNT(*) = 2 AND k % 100 = 0");

    w->output.wants_every_change = false;
    sql_caches_set_limit(8 << 20);
    for (int i = 0; i < 500; i++) {
        const char *record = arena_printf(&w->arena, "S:%d,0,x@1", i % 250);
        CHECK(push(w, SLICE(record)));
        CHECK(heap_used(w->heap) + sql_caches_used() < 14 << 20);
    }
    CHECK(sql_flow_flush(w->flow, &w->error));
    CHECK_STR(arena_str(&w->arena, bytes_slice(&w->seen)), " 0,2@1 100,2@1 200,2@1");
    world_drop(w);
}

static const struct example OVERSIZED[] = {
    {"key", "SELECT w, COUNT(*) FROM s GROUP BY w", "S:1,0,x@2", "x,1@2"},
    {"aggregate", "SELECT k, COUNT(*), MAX(w) FROM s GROUP BY k HAVING COUNT(*) > 1", "S:1,0,x@2", "1,2,x@2"},
    {"join", "SELECT s.k, s.w FROM s JOIN r WITHIN 1 DAY ON s.k = r.k", "S:1,0,x@2 R:1,0@3", "1,x@3"},
};

/* A row that doesn't fit into the state is reported, and the flow goes on. */
TEST_EACH(sql_flow, leaves_out_a_huge_row, OVERSIZED)
{
    struct world *w = start(row->query);

    CHECK_STR(play(w, arena_printf(&w->arena, "S:1,0,y%0*d@1", SQL_STATE_BYTES_MAX, 0)), "problem");
    CHECK_STR(play(w, row->script), row->expected);
    world_drop(w);
}

/* The matches of one row are bounded, together with the windows that they change. */
TEST(sql_flow, bounds_the_results_of_a_row)
{
    struct world *w = start("SELECT COUNT(*) FROM s JOIN r WITHIN 1 DAY ON s.k = r.k WINDOW HOPPING (SIZE 2 "
                            "SECONDS, ADVANCE BY 1 MILLISECOND) EMIT FINAL");

    for (int i = 0; i < 600; i++)
        CHECK(push(w, SLICE("R:1,0@9000")));
    CHECK_STR(play(w, "S:1,0@9000"), "problem");
    world_drop(w);
}

static bool stop_after_a_problem(struct sql_flow_output *o, struct sql_error *e)
{
    return container_of(o, struct world, output)->seen.len == 0 || sql_fail(e, "stopped");
}

/* A flow can be stopped between two expressions of a row, and then gives no part of that row. */
TEST(sql_flow, stops_within_a_row)
{
    struct world *w = start("SELECT k, 1 / v, 2 / v FROM s");

    w->output.goes_on = stop_after_a_problem;
    CHECK_STR(play(w, "S:1,0@1"), "stopped");
    CHECK(slice_is(bytes_slice(&w->seen), " problem"));
    world_drop(w);
}

/* A client's tombstone says which key and window it deletes, in the order of SELECT. */
TEST(sql_flow, a_clients_tombstone_has_its_key)
{
    struct world *w = world_new();

    plan(w, "SELECT COUNT(*), windowend, k FROM s WINDOW SESSION (1 SECOND) GROUP BY k", SQL_FOR_CLIENT);
    restart(w);
    CHECK_STR(play(w, "S:7,0@3 S:7,0@4"), "1,3,7@3[3,3] -_,3,7@3[3,3] 2,4,7@4[3,4]");
    world_drop(w);
}

static const struct example GOLDEN[] = {
    {"shown", "SELECT * FROM t", "T:1,2@3",
     "version 1\n"
     "read topic T as a table\n"
     "key 1.`K` INTEGER\n"
     "6B00038101=01"},
    {"window", TUMBLING, "S:1,0@17",
     "version 1\n"
     "read topic S as a stream\n"
     "tumbling window of 10 ms, grace 5 ms\n"
     "group by 1.`K` INTEGER\n"
     "aggregate (call `COUNT`)\n"
     "6700000000000000000A038101=0100000000000000110000000000000009010100000000000000 "
     "6E00=0000000000000001 "
     "7400=0000000000000011000000000000001100000000000000000000000000000011"},
    {"session", SESSION, "S:1,0@3 S:1,0@4",
     "version 1\n"
     "read topic S as a stream\n"
     "session window of 10 ms, grace 20 ms\n"
     "group by 1.`K` INTEGER\n"
     "aggregate (call `COUNT`)\n"
     "65000000000000000004670003810100000000000000040000000000000003=01 "
     "670003810100000000000000040000000000000003=0100000000000000040000000000000009010200000000000000 "
     "6E00=0000000000000002 "
     "7400=0000000000000004000000000000000400000000000000000000000000000004"},
    {"contribution", "SELECT w, COUNT(v) FROM t GROUP BY w", "T:1,2,x@3",
     "version 1\n"
     "read topic T as a table\n"
     "key 1.`K` INTEGER\n"
     "group by 1.`W` STRING\n"
     "aggregate (call `COUNT` 1.`V`) INTEGER\n"
     "6300038101=000000000000000407780000038102 "
     "670007780000=0100000000000000030000000000000009010100000000000000 "
     "6E00=0000000000000001"},
    {"streams", STREAMS("s.k", "LEFT", GRACE), "S:1,2@3 R:4,5@6",
     "version 1\n"
     "read topic S as a stream\n"
     "read topic R as a stream\n"
     "left stream-stream join on 1.`K` = 2.`K` INTEGER, from 10 ms before to 10 ms after, grace 5 ms\n"
     "store left 1.`V` INTEGER\n"
     "store right 2.`V` INTEGER\n"
     "610000000000000000036C0003810100000000000000030000000000000001=01 "
     "62000000000000000006720003810400000000000000060000000000000002=01 "
     "6A00=0000000000000006000000000000000300000000000000060000000000000006 "
     "6C0003810100000000000000030000000000000001=0000000000000003038101038102 "
     "6E00=0000000000000002 "
     "720003810400000000000000060000000000000002=0000000000000006038104038105 "
     "7500000000000000000D6C0003810100000000000000030000000000000001=01"},
    {"foreign_key", FOREIGN(""), "T:1,2@3 T2:2,0,x@4",
     "version 1\n"
     "read topic T as a table\n"
     "read topic T2 as a table\n"
     "inner foreign-key join on 1.`V` = 2.`K` INTEGER\n"
     "store left 1.`K` INTEGER\n"
     "store right 2.`W` STRING\n"
     "key 1.`K` INTEGER\n"
     "66000381026C00038101=01 "
     "6B00038101=01 "
     "6C00038101=0000000000000003038102038101 "
     "7200038102=000000000000000403810207780000"},
};

/* The layout's text and the state's bytes are those of version 1. */
TEST_EACH(sql_flow, keeps_its_stored_format, GOLDEN)
{
    struct world *w = start(row->query);

    play(w, row->script);
    const char *rows = ask_state(w, "SELECT group_concat(hex(key) || '=' || hex(value), ' ') FROM state");
    CHECK_STR(arena_printf(&w->arena, "%s%s", w->plan->state_layout, rows), row->expected);
    world_drop(w);
}

static const struct replacement {
    const char *name, *before, *after;
    bool is_allowed;
} REPLACEMENTS[] = {
    {"stream", "SELECT k, v FROM s", "SELECT k, v + 1, w FROM s WHERE v > 0", true},
    {"table", "SELECT k, v FROM t", "SELECT * FROM t WHERE v > 0", true},
    {"filters", "SELECT w, SUM(v) FROM t GROUP BY w",
     "select x.W, sum( x.v ) n from t x where k > 0 group by (w) having sum(v) > 1", true},
    {"source", "SELECT * FROM s", "SELECT * FROM r", false},
    {"key", "SELECT * FROM s PARTITION BY v + 1", "SELECT * FROM s PARTITION BY v + 2", false},
    {"aggregate", "SELECT w, SUM(v) FROM s GROUP BY w", "SELECT w, SUM(k) FROM s GROUP BY w", false},
    {"window", TUMBLING, SESSION, false},
    {"join", TABLES("t.k", ""), TABLES("t.k", "LEFT"), false},
    {"stored_column", TABLES("t.k", ""), TABLES("t.k, t.w", ""), false},
};

/* Two queries have the same layout if one can continue the state of the other. */
TEST_EACH(sql_plan, compares_layouts, REPLACEMENTS)
{
    struct world *w = start(row->before);
    const char *before = w->plan->state_layout;

    CHECK(plan(w, row->after, SQL_FOR_TOPIC));
    CHECK_EQ(!strcmp(before, w->plan->state_layout), row->is_allowed);
    world_drop(w);
}

static const struct outcome {
    const char *name, *query, *expected;
} NAMES[] = {
    {"copy", "SELECT AS_VALUE(k) c, k id FROM s", "*ID C"},
    {"new_key", "SELECT * FROM s PARTITION BY w", "*W V K"},
    {"computed_key", "SELECT * FROM s PARTITION BY v + 1", "*KSQL_COL_0 V W K"},
    {"no_key", "SELECT * FROM s PARTITION BY NULL", "V W K"},
    {"groups", "SELECT COUNT(*), v + 1, w FROM s GROUP BY w, v + 1", "*W *KSQL_COL_1 KSQL_COL_0"},
    {"windows", "SELECT *, windowstart b FROM w", "*K V W B"},
    {"join", "SELECT t.k, s.v FROM s JOIN t ON t.k = s.v", "*S_V T_K"},
    {"synthetic", "SELECT * FROM t FULL JOIN t2 ON t.k = t2.k", "*ROWKEY T_K T_V T_W T2_K T2_V T2_W"},
    {"undeclared", "SELECT v FROM u", "*ROWKEY V"},
};

/* A result has the columns that it has in ksqlDB. A star marks those of the key. */
TEST_EACH(sql_plan, names_the_columns, NAMES)
{
    struct world *w = start(row->query);
    const struct sql_columns *columns = &w->plan->result.columns;

    for (int i = 0; i < columns->n; i++)
        bytes_printf(&w->seen, " %s%s", columns->v[i].part == SQL_IN_KEY ? "*" : "",
                     columns->v[i].field.name);
    CHECK_STR(arena_str(&w->arena, bytes_slice(&w->seen)) + 1, row->expected);
    world_drop(w);
}

static const struct outcome REFUSALS[] = {
    {"order", "SELECT * FROM s ORDER BY v", "one-time query"},
    {"subquery", "SELECT * FROM s WHERE v IN (SELECT k FROM t)", "one-time query"},
    {"over", "SELECT k, SUM(v) OVER () FROM s", "one-time query"},
    {"no_key", "SELECT v FROM s", "add K to SELECT"},
    {"key_twice", "SELECT k, k c, v FROM s", "AS_VALUE"},
    {"only_key", "SELECT k FROM s", "only its key"},
    {"ungrouped", "SELECT k, v, COUNT(*) FROM s GROUP BY k", "add it to GROUP BY"},
    {"no_retraction", "SELECT w, MAX(v) FROM t GROUP BY w", "can't follow a table"},
    {"hops", COUNT_IN("HOPPING (SIZE 1 DAY, ADVANCE BY 1 MILLISECOND)"), "raise ADVANCE BY"},
    {"retention", COUNT_IN("TUMBLING (SIZE 2 DAYS, RETENTION 1 DAY)"), "RETENTION"},
    {"final", "SELECT * FROM s EMIT FINAL", "needs a WINDOW"},
    {"rekeyed_table", "SELECT * FROM t PARTITION BY v", "only on a stream"},
    {"no_within", "SELECT * FROM s JOIN r ON s.k = r.k", "WITHIN"},
    {"not_the_key", "SELECT * FROM t x JOIN t ON x.k = t.v", "primary key"},
    {"one_side", "SELECT * FROM s JOIN t ON s.k = s.v", "one side of ON"},
    {"types", "SELECT * FROM s JOIN t ON s.w = t.k", "STRING and INTEGER"},
    {"windows", "SELECT * FROM w JOIN t ON w.k = t.k", "never match"},
};

/* A query that can't run for ever is refused, with its place and with advice. */
TEST_EACH(sql_plan, refuses, REFUSALS)
{
    struct world *w = world_new();

    CHECK(!plan(w, row->query, SQL_FOR_TOPIC));
    CHECK(w->error.place.p && strstr(w->error.message, row->expected));
    world_drop(w);
}

/* EXPLAIN lists the steps in their order. */
TEST(sql_plan, explains_its_steps)
{
    struct world *w = start("SELECT t.w, SUM(s.v) n FROM s JOIN t ON t.k = s.k WHERE s.v > 0 GROUP BY t.w");

    CHECK_STR(sql_plan_explain(&w->arena, w->plan),
              "read topic S as a stream\nread topic T as a table\ninner stream-table join on s.k = t.k\n"
              "keep rows where s.v > 0\ngroup by t.w\naggregate SUM(s.v)\nselect T_W, N\n");
    world_drop(w);
}
