/* A stored clock is a list of numbers: `closed_ms`, the newest timestamp of each side, and the newest
 * timestamp of each partition. */
#include "sql/flow/clock.h"

enum {
    FUTURE_MS = 24 * 3600 * 1000,
    /* Further partitions share the times of the first ones, so that a clock fits into one row of the
     * state. */
    PARTITIONS_MAX = 1 << 16,
};

void sql_clock_expect(struct sql_clock *c, int32_t partitions)
{
    while (c->state && c->partitions.n < min(partitions, PARTITIONS_MAX))
        vector_add(c->state->context->heap, &c->partitions)->arrival_ms = c->state->context->now_ms;
}

void sql_clock_load(struct sql_clock *c, struct sql_state *s, enum sql_space space, int join)
{
    *c = (struct sql_clock){.state = s, .key = {space, join}, .arrival_ms = s->context->now_ms};
    struct slice rest = sql_state_copy(s, slice_of(c->key, sizeof c->key));

    if (!rest.len)
        return;
    c->closed_ms = sql_state_take_time(s, &rest);
    c->newest_ms[0] = sql_state_take_time(s, &rest);
    c->newest_ms[1] = sql_state_take_time(s, &rest);
    sql_clock_expect(c, rest.len / SQL_NUMBER_BYTES);
    each (partition, c->partitions)
        partition->newest_ms = sql_state_take_time(s, &rest);
}

void sql_clock_save(struct sql_clock *c)
{
    struct bytes value;

    if (!c->has_changed)
        return;
    bytes_init(&value, c->state->context->heap);
    sql_number_add(&value, c->closed_ms);
    sql_number_add(&value, c->newest_ms[0]);
    sql_number_add(&value, c->newest_ms[1]);
    each (partition, c->partitions)
        sql_number_add(&value, partition->newest_ms);
    sql_cache_put(c->state->rows, slice_of(c->key, sizeof c->key), bytes_slice(&value));
    bytes_drop(&value);
    c->has_changed = false;
}

void sql_clock_drop(struct sql_clock *c)
{
    if (c->state)
        vector_drop(c->state->context->heap, &c->partitions);
}

void sql_clock_advance(struct sql_clock *c)
{
    int64_t slowest = max(c->newest_ms[0], c->newest_ms[1]);

    for (int i = 0; i < c->partitions.n && slowest > c->closed_ms; i++) {
        const struct sql_partition_time *p = &c->partitions.v[i];
        int64_t idle_before = c->state->context->now_ms - SQL_IDLE_MS;
        slowest = min(slowest, p->arrival_ms <= idle_before ? max(p->newest_ms, idle_before) : p->newest_ms);
    }
    if (slowest > c->closed_ms) {
        c->closed_ms = slowest;
        c->has_changed = true;
    }
}

int64_t sql_clock_observe(struct sql_clock *c, int32_t partition, int side, int64_t timestamp)
{
    int64_t now = c->state->context->now_ms;
    int64_t reached = min(timestamp, now);
    int index = (uint32_t)partition % PARTITIONS_MAX;

    /* After a silence of all partitions, such as an outage, none counts as idle. Otherwise the first
     * partition that is back would close the windows of the others. */
    for (int i = 0; now - c->arrival_ms >= SQL_IDLE_MS && i < c->partitions.n; i++)
        c->partitions.v[i].arrival_ms = now;
    sql_clock_expect(c, index + 1);
    struct sql_partition_time *p = &c->partitions.v[index];
    c->arrival_ms = p->arrival_ms = now;
    if (reached > min(p->newest_ms, c->newest_ms[side]) && timestamp - FUTURE_MS <= now) {
        p->newest_ms = max(p->newest_ms, reached);
        c->newest_ms[side] = max(c->newest_ms[side], reached);
        c->has_changed = true;
        sql_clock_advance(c);
    }
    return max(p->newest_ms, c->closed_ms);
}
