/* Test fixture: runs the queries of a file on a topic of orders, each time as a new process does. */
#pragma once
#include "tests/unit/sql/sql_world.h"

#define TOTALS                                                                                               \
    "CREATE TABLE `totals` AS SELECT shop, count(*) AS n, sum(total) AS sum FROM orders GROUP BY shop;"
#define BIG         "CREATE STREAM `big` AS SELECT id, shop FROM orders WHERE total >= 5;"
#define STATE_TOPIC "_weir-sql-totals"

enum { TRANSACTION_TIMEOUT_MS = 60000 };

struct world {
    struct sql_world *sql;
    struct heap *heap;
    struct arena arena;
    struct sql_cluster *cluster;
    struct sql_options options;
    int n_orders;
    int64_t stop_ms; /* a query that is idle then is interrupted */
    /* It happens once: at the call `event_call`, or else instead of the first stop. */
    void (*event)(struct world *w);
    int64_t event_call;
    int send_ms;            /* each record that a query writes takes so long */
    int64_t transaction_ms; /* of these, since the last commit */
};

static inline void raise_event(struct world *w)
{
    void (*event)(struct world *) = w->event;

    w->event = NULL;
    event(w);
    w->stop_ms = w->cluster->now_ms + 4000;
}

static inline void on_idle(struct sql_cluster *c)
{
    struct world *w = c->user;

    c->now_ms += 400; /* fewer idle steps */
    if (c->now_ms >= w->stop_ms && w->event && !w->event_call)
        raise_event(w);
    c->interrupted |= c->now_ms >= w->stop_ms;
}

static inline bool on_call(struct sql_cluster *c, const char *function)
{
    struct world *w = c->user;

    if (w->event && c->calls == w->event_call)
        raise_event(w);
    if (strcmp(function, "sql_writer_send") == 0) {
        c->now_ms += w->send_ms;
        w->stop_ms += w->send_ms;
        w->transaction_ms += w->send_ms;
    } else if (strcmp(function, "sql_writer_commit") == 0) {
        CHECK(w->transaction_ms < TRANSACTION_TIMEOUT_MS);
        w->transaction_ms = 0;
    }
    return true;
}

static inline void add_orders(struct world *w, int n)
{
    for (; n > 0; n--, w->n_orders++)
        memory_append(w->cluster, "orders", w->n_orders % 2, -1, NULL,
                      arena_printf(&w->arena, "{\"id\":%d,\"shop\":\"s%d\",\"total\":%d}", w->n_orders,
                                   w->n_orders * w->n_orders % 101, w->n_orders * 7 % 10));
}

static inline struct world *world_new(uint64_t seed, int n_orders)
{
    struct heap *heap = heap_new(false);
    struct world *w = heap_alloc(heap, sizeof(*w));

    w->heap = heap;
    arena_init(&w->arena, heap, SIZE_MAX);
    w->sql = sql_world_new(heap, seed);
    w->cluster = w->sql->cluster;
    w->cluster->user = w;
    w->cluster->on_idle = on_idle;
    w->cluster->on_call = on_call;
    w->options = (struct sql_options){.is_headless = true, .state_dir = test_dir()};
    memory_create_topic(w->cluster, "orders", 2);
    add_orders(w, n_orders);
    return w;
}

static inline void world_drop(struct world *w)
{
    struct heap *heap = w->heap;

    sql_world_drop(w->sql);
    arena_drop(&w->arena);
    heap_free(heap, w);
    heap_drop(heap);
}

/* Runs the text in a new engine, as a new process does. Returns its rows, or its error. */
static inline const char *run_for(struct world *w, const char *text, int ms)
{
    struct sql_engine *other = w->sql->engine;

    w->sql->engine = sql_engine_new(w->heap, w->cluster, &w->options);
    w->cluster->now_ms += 100;
    w->stop_ms = w->cluster->now_ms + ms;

    const char *result = sql_world_run(w->sql, text);

    sql_engine_drop(w->sql->engine);
    w->sql->engine = other;
    w->cluster->interrupted = false;
    return arena_str(&w->arena, SLICE(result));
}

static inline const char *run(struct world *w, const char *text)
{
    return run_for(w, text, 5000);
}

#define CHECK_FAILS(w, text, part)                                                                           \
    CHECK_STR(strstr(run(w, text), part) ? part : (w)->sql->error.message, part)

static inline void check_totals(struct world *w)
{
    CHECK_STR(run(w, "SELECT rowkey, n, sum FROM latest('totals') ORDER BY 1"),
              run(w, "SELECT shop, count(*), sum(total) FROM orders GROUP BY 1 ORDER BY 1"));
}

static inline struct memory_topic *topic(struct world *w, const char *name)
{
    return memory_find_topic(w->cluster, name);
}

static inline void crash(struct world *w)
{
    w->cluster->interrupted = true;
}
