/* Injects a process crash, a power cut, EIO or a full disk at each file call of each log operation, and then restarts.
 * 
 * After a power cut the log has at least the synced records, and after a process crash at least the appended ones. It never has more than
 * was attempted. Its content and its lookups match the model, and the next append gets the next offset. */
#include "log/sync.h"
#include "tests/unit/log/fault_sweep.h"
#include "tests/unit/log/kafka_rules.h"
#include "tests/unit/log/log_world.h"
#include <stdlib.h>

enum { BEFORE = 40, SYNCED = 25 };

enum op {
    OP_FIRST_APPEND,
    OP_APPEND,
    OP_REWRITE, /* appends below the recovery point in the checkpoint */
    OP_SYNC_DATA,
    OP_SYNC_ALL,
    OP_TRUNCATE,
    OP_RETAIN,
    OP_RESTART_AT,
    OP_DELETE,
    OP_STOP,
    OP_RECOVER,
    OP_COUNT
};

struct fault_run {
    struct log_world w;
    enum op op;
    enum sim_fault fault;
    bool transactions;
    bool for_kafka;         /* Kafka has used the directory, and its rules are checked after the fault */
    int64_t truncated_to;   /* offset passed to log_truncate(); -1: none */
    int64_t restart_offset; /* offset passed to log_restart_at(); -1: none */
    bool deleted;           /* log_delete() was called */
};

static void fault_before(struct sweep *s)
{
    struct fault_run *r = s->arg;
    enum op op = r->op;
    enum sim_fault fault = r->fault;
    bool transactions = r->transactions;
    bool for_kafka = r->for_kafka;

    memset(r, 0, sizeof *r);
    r->transactions = r->w.transactions = transactions;
    r->op = op;
    r->for_kafka = for_kafka;
    r->fault = fault;
    r->truncated_to = r->restart_offset = -1;
    world_config(&r->w);
    if (for_kafka)
        CHECK_OK(sim_file_put(s->sim, 1, WORLD_DIR "/weir-from-kafka", "", 0));
    CHECK_OK(world_start(&r->w, s->io));
    if (op == OP_FIRST_APPEND)
        return;
    for (int i = 0; i < BEFORE; i++) {
        CHECK_OK(world_append(&r->w));
        if (i == SYNCED / 2 || i == SYNCED) {
            CHECK_OK(world_sync(&r->w, i == SYNCED ? LOG_SYNC_DATA : LOG_SYNC_ALL));
            CHECK_OK(world_checkpoint(&r->w));
        }
    }
    if (op == OP_RECOVER)
        world_drop(&r->w);
    if (op == OP_REWRITE) {
        r->w.n = SYNCED / 3;
        r->w.terms++;
        r->w.promised = r->w.written = r->w.attempted = r->w.base[r->w.n];
        CHECK_OK(log_truncate(r->w.log, r->w.promised));
        if (for_kafka) /* as a broker does (stale_rows.h) */
            CHECK_OK(world_checkpoint(&r->w));
    }
}

static enum err act_one(struct fault_run *r, struct io *io)
{
    struct log_world *w = &r->w;
    enum err err = E_OK;
    int removed;

    switch (r->op) {
    case OP_FIRST_APPEND:
    case OP_APPEND:
    case OP_REWRITE:
        for (int i = 0; i < 30 && !err; i++) {
            err = world_append(w);
            if (!err && i % 7 == 3)
                err = world_sync(w, LOG_SYNC_DATA);
        }
        return err;
    case OP_SYNC_DATA:
        return world_sync(w, LOG_SYNC_DATA);
    case OP_SYNC_ALL:
        err = world_sync(w, LOG_SYNC_ALL);
        return err ? err : world_checkpoint(w);
    case OP_TRUNCATE:
        r->truncated_to = w->base[18];
        w->promised = min(r->truncated_to, w->promised);
        w->written = r->truncated_to;
        return log_truncate(w->log, r->truncated_to);
    case OP_RETAIN:
        w->config.retention_bytes = 3000;
        return log_apply_retention(w->log, 5000, log_end(w->log), &removed);
    case OP_RESTART_AT:
        r->restart_offset = 1000;
        return log_restart_at(w->log, 1000, 5000);
    case OP_DELETE:
        r->deleted = true;
        err = log_delete(w->log, 5000);
        w->log = NULL;
        (void)log_env_run_due(w->env, 100000);
        return err;
    case OP_STOP:
        return world_stop(w);
    case OP_RECOVER:
        err = world_start(w, io);
        if (!err)
            err = world_sync(w, LOG_SYNC_ALL);
        return err ? err : world_checkpoint(w);
    case OP_COUNT:
        break;
    }
    return E_OK;
}

static void fault_act(struct sweep *s)
{
    struct fault_run *r = s->arg;

    s->err = act_one(r, s->io);
}

/* Checks a log that survived the fault. An offline log rejects appends, and a full one can still be searched. */
static void check_before_restart(struct sweep *s, struct fault_run *r)
{
    struct log_world *w = &r->w;

    if (r->op == OP_STOP || !w->log)
        return;
    if (log_is_offline(w->log)) {
        struct log_append a = {.now_ms = 1};

        CHECK_EQ(w->offline, !log_has_failed(w->log));
        CHECK_EQ(log_append(w->log, &a), E_KAFKA_STORAGE_ERROR);
    } else if (s->err == E_FULL) {
        (void)world_search(w->log, world_time(0), log_end(w->log));
        CHECK_OK(world_sync(w, LOG_SYNC_ALL));
    }
}

static void check_after_restart(struct sweep *s, struct fault_run *r)
{
    struct log_world *w = &r->w;

    if (r->restart_offset >= 0 && log_end(w->log) == r->restart_offset) {
        CHECK_EQ(log_start(w->log), r->restart_offset);
        return;
    }
    if (r->deleted &&
        log_size(w->log) == 0) /* the checkpoint still has its row, so its offsets count as lost */
        return;
    if (r->restart_offset < 0 && !r->deleted) {
        bool process = r->fault == SIM_CRASH_PROCESS || s->acted;

        CHECK(log_end(w->log) >= w->promised);
        CHECK(!process || r->op == OP_DELETE || log_end(w->log) >= w->written);
        CHECK(log_end(w->log) <= w->attempted);
        CHECK(r->truncated_to < 0 || !s->acted || s->err || log_end(w->log) == r->truncated_to);
    }
    if (r->restart_offset >= 0 ||
        r->deleted) { /* an interrupted operation leaves a shorter but correct log */
        if (log_end(w->log) > log_start(w->log))
            while (w->n > 0 && w->base[w->n] > log_end(w->log))
                w->n--;
        w->attempted = w->base[w->n];
        if (w->attempted != log_end(w->log))
            return;
    }
    world_adopt_end(w);
    world_verify(w);
    for (int i = 0; i < 12; i++)
        CHECK_OK(world_append(w));
    CHECK_OK(world_sync(w, LOG_SYNC_ALL));
    world_verify(w);
}

static void fault_after(struct sweep *s)
{
    struct fault_run *r = s->arg;
    struct log_world *w = &r->w;

    if (s->acted && !(r->op == OP_STOP)) {
        if (r->op != OP_RECOVER || w->log)
            check_before_restart(s, r);
        world_drop(w);
    } else if (s->acted && w->log) {
        world_drop(w);
    }
    if (r->for_kafka) {
        check_kafka_rules(s->io, r->fault == SIM_CRASH_POWER);
        return;
    }
    CHECK_OK(world_start(w, s->io));
    CHECK(r->deleted || log_damage(w->log)->n == 0);
    CHECK(r->deleted || log_is_verified(w->log) ||
          (s->acted && (r->fault == SIM_FULL || r->op == OP_RECOVER)));
    check_after_restart(s, r);
    CHECK_OK(world_stop(w));
    CHECK_OK(world_start(w, s->io));
    CHECK_EQ(log_env_counters(w->env)->recovered_bytes, 0);
    CHECK_OK(world_stop(w));
}

struct fault_row {
    enum op op;
    enum sim_fault fault;
    int min_faults; /* a row that triggers fewer faults fails, because it tests too little */
};

static const struct fault_row rows[] = {
    {OP_FIRST_APPEND, SIM_CRASH_PROCESS, 20},
    {OP_FIRST_APPEND, SIM_CRASH_POWER, 20},
    {OP_FIRST_APPEND, SIM_EIO, 4},
    {OP_FIRST_APPEND, SIM_FULL, 4},
    {OP_APPEND, SIM_CRASH_PROCESS, 20},
    {OP_APPEND, SIM_CRASH_POWER, 20},
    {OP_APPEND, SIM_EIO, 20},
    {OP_APPEND, SIM_FULL, 10},
    {OP_REWRITE, SIM_CRASH_PROCESS, 20},
    {OP_REWRITE, SIM_CRASH_POWER, 20},
    {OP_REWRITE, SIM_EIO, 20},
    {OP_REWRITE, SIM_FULL, 10},
    {OP_SYNC_DATA, SIM_CRASH_POWER, 1},
    {OP_SYNC_DATA, SIM_EIO, 1},
    {OP_SYNC_ALL, SIM_CRASH_POWER, 3},
    {OP_SYNC_ALL, SIM_CRASH_PROCESS, 3},
    {OP_SYNC_ALL, SIM_EIO, 3},
    {OP_TRUNCATE, SIM_CRASH_PROCESS, 10},
    {OP_TRUNCATE, SIM_CRASH_POWER, 10},
    {OP_TRUNCATE, SIM_EIO, 10},
    {OP_TRUNCATE, SIM_FULL, 10},
    {OP_RETAIN, SIM_FULL, 8},
    {OP_RESTART_AT, SIM_FULL, 8},
    {OP_RETAIN, SIM_CRASH_PROCESS, 8},
    {OP_RETAIN, SIM_CRASH_POWER, 8},
    {OP_RETAIN, SIM_EIO, 8},
    {OP_RESTART_AT, SIM_CRASH_PROCESS, 8},
    {OP_RESTART_AT, SIM_CRASH_POWER, 8},
    {OP_DELETE, SIM_CRASH_PROCESS, 2},
    {OP_DELETE, SIM_CRASH_POWER, 2},
    {OP_DELETE, SIM_EIO, 2},
    {OP_STOP, SIM_CRASH_PROCESS, 8},
    {OP_STOP, SIM_CRASH_POWER, 8},
    {OP_RECOVER, SIM_CRASH_PROCESS, 15},
    {OP_RECOVER, SIM_CRASH_POWER, 15},
    {OP_RECOVER, SIM_EIO, 15},
};

static void sweep_row(const struct fault_row *row, bool transactions, bool for_kafka)
{
    struct fault_run *r = calloc(1, sizeof *r);
    struct sweep_case c = {.before = fault_before, .act = fault_act, .after = fault_after, .arg = r};

    r->op = row->op;
    r->for_kafka = for_kafka;
    r->fault = row->fault;
    r->transactions = transactions;
    for (uint64_t seed = 0; seed < 2; seed++) {
        int n = sweep_run(&c, row->fault, seed * 1000 + 1);

        if (n < row->min_faults)
            test_fail(__FILE__, __LINE__, "only %d faults were triggered", n);
    }
    free(r);
}

/* A crash or disk error is injected at each file operation of a log in turn. Afterwards no synced record is lost, no offset is used twice,
 * and the indexes are correct. */
TEST_LONG_EACH(log_faults, log_survives_a_fault_at_every_file_call, rows)
{
    sweep_row(row, false, false);
}

/* A crash or disk error is injected at each file operation of a log with transactions. Afterwards the log's list of aborted transactions
 * matches the batches that survived. */
TEST_LONG_EACH(log_faults, transactions_survive_a_fault_at_every_file_call, rows)
{
    sweep_row(row, true, false);
}

/* Kafka can start on a log whatever file operation a kill or a power cut has interrupted. */
TEST_LONG_EACH(log_faults, kafka_can_start_after_a_crash_at_every_file_call, rows)
{
    if (row->fault == SIM_CRASH_PROCESS || row->fault == SIM_CRASH_POWER)
        sweep_row(row, true, true);
}
