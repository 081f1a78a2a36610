/* Tests lending a log to a fork of its environment. Borrower and lender take turns on one loop. */
#include "log/lend.h"
#include "log/read.h"
#include "log/sync.h"
#include "tests/unit/log/log_world.h"
#include <stdlib.h>

enum { BATCHES = 100 };

struct run {
    struct log_world w;
    struct sim *sim;
    struct io *io;
    struct log_env *fork;
    struct log *lent;
    void (*fn)(struct run *r);
};

static void lend_and_run(struct loop *loop, void *arg)
{
    struct run *r = arg;

    CHECK_OK(world_start(&r->w, r->io));
    for (int i = 0; i < BATCHES; i++)
        CHECK_OK(world_append(&r->w));
    r->fork = log_env_fork(r->w.env);
    r->lent = log_lend(r->w.log, r->fork);
    r->fn(r);
    world_drop(&r->w);
}

static void with_lent_log(void (*fn)(struct run *r))
{
    struct run *r = calloc(1, sizeof *r);

    r->fn = fn;
    r->sim = sim_new(1);
    r->io = sim_node(r->sim, 1);
    world_config(&r->w);
    r->w.idempotent = true;
    CHECK(sim_call(r->sim, r->io, LOOP_DISK, lend_and_run, r));
    sim_drop(r->sim);
    free(r);
}

static void truncate_while_lent(struct run *r)
{
    struct log_world *w = &r->w;
    struct log_limits limits = {.up_to = INT64_MAX, .max_bytes = 1};
    int64_t size = log_size(r->lent), calls;
    struct log_range range;

    CHECK_OK(log_truncate(r->lent, w->base[BATCHES / 2]));
    calls = sim_file_calls(r->sim, 1);
    CHECK(log_end(w->log) == w->base[BATCHES] && log_size(w->log) == size);
    CHECK_EQ(log_read(w->log, 0, &limits, &range), E_PENDING);
    CHECK_EQ(log_sync(&w->log, 1, LOG_SYNC_ALL), E_LENT);
    CHECK_EQ(log_truncate(w->log, 0), E_LENT);
    CHECK(sim_file_calls(r->sim, 1) == calls && log_env_files_open(w->env) == 0);
    log_env_join(r->fork);
    CHECK(log_end(w->log) == w->base[BATCHES / 2] && w->offline == 0);
    world_adopt_end(w);
    CHECK_OK(world_append(w));
    world_verify(w);
    world_verify_producers(w);
}

/* The lender sees neither the borrower's changes nor the log's files until it has the log back. */
TEST(lend, the_lender_cannot_reach_the_log)
{
    with_lent_log(truncate_while_lent);
}

static void fail_while_lent(struct run *r)
{
    sim_disk_break(r->sim, 1, WORLD_DIR);
    CHECK_EQ(log_sync(&r->lent, 1, LOG_SYNC_ALL), E_KAFKA_STORAGE_ERROR);
    CHECK(!r->w.dir->offline);
    log_env_join(r->fork);
    CHECK(r->w.dir->offline && r->w.offline == 1);
}

/* A disk error of the borrower takes the directory offline when the log comes back. */
TEST(lend, a_failure_reaches_the_lender)
{
    with_lent_log(fail_while_lent);
}
