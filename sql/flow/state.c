/* Reads the bytes of a query's stored state, which may be damaged. */
#include "sql/flow/state.h"

bool sql_state_check(struct sql_state *s, bool is_intact)
{
    if (!is_intact && !s->rows->has_failed) {
        sql_fail(&s->rows->error, "the query's state is damaged; drop the query, and create it again");
        s->rows->has_failed = true;
    }
    return !s->rows->has_failed;
}

struct slice sql_state_copy(struct sql_state *s, struct slice key)
{
    const struct sql_entry *entry = sql_cache_get(s->rows, key);

    return entry->len ? arena_copy(&s->context->scratch, slice_of(entry->value, entry->len)) : SLICE_NULL;
}

struct slice sql_state_take_slice(struct sql_state *s, struct slice *rest)
{
    int64_t len = sql_state_take_number(s, rest);

    return len == -1 ? SLICE_NULL : sql_state_take(s, rest, len);
}

int64_t sql_state_take_below(struct sql_state *s, struct slice *rest, int64_t end)
{
    int64_t number = sql_state_take_number(s, rest);

    return sql_state_check(s, number >= 0 && number < end) ? number : 0;
}

int64_t sql_state_take_time(struct sql_state *s, struct slice *rest)
{
    return sql_state_take_below(s, rest, 2 * SQL_TIME_MAX + 1);
}

struct sql_value sql_state_take_value(struct sql_state *s, struct slice *rest, const struct sql_type *type)
{
    struct sql_value value;

    if (!sql_state_check(s, sql_value_unpack(&s->context->scratch, rest, type, &value)))
        return SQL_NULL_VALUE;
    return value;
}
