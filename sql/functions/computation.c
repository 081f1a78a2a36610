/* Builds the result of a function within the limits on size, or its error. */
#include "base/crypto/siphash.h"
#include "base/reason.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "sql/functions/builtin.h"

struct sql_value sql_give_error(struct sql_computation *c, const char *fmt, ...)
{
    char reason[sizeof(c->error->message)];

    if (c->failed)
        return SQL_NULL_VALUE;
    FORMAT_ARGUMENTS(reason, fmt);
    c->failed = true;
    sql_fail_at(c->error, c->call->place, "%s: %s", c->call->function->name, reason);
    return SQL_NULL_VALUE;
}

struct sql_value sql_pass_error(struct sql_computation *c)
{
    return sql_give_error(c, "%s", c->error->message);
}

bool sql_check_size(struct sql_computation *c, size_t bytes)
{
    if (bytes > SQL_VALUE_BYTES_MAX)
        sql_give_error(c, "its result would take more than %d MiB", SQL_VALUE_BYTES_MAX >> 20);
    return !c->failed;
}

void sql_add_bytes(struct sql_computation *c, struct slice text)
{
    c->cache->work += SQL_STEP_WORK;
    if (sql_check_size(c, c->text->len + text.len))
        bytes_add(c->text, text.p, text.len);
}

void sql_add_character(struct sql_computation *c, uint32_t character)
{
    uint8_t encoded[4];

    sql_add_bytes(c, slice_of(encoded, utf8_encode(encoded, character)));
}

void sql_add_item(struct sql_computation *c, struct sql_value item)
{
    if (c->failed)
        return;
    c->items_size += sizeof(item) + sql_value_size(&item);
    if (sql_check_size(c, c->items_size))
        *vector_add(c->arena, &c->items) = item;
}

struct slice sql_finish_text(struct sql_computation *c)
{
    struct slice text = bytes_slice(c->text);

    c->text->len = 0;
    return text.len && sql_check_size(c, text.len) ? arena_copy(c->arena, text) : SLICE("");
}

struct sql_value sql_give_text(struct sql_computation *c)
{
    return SQL_BYTES_VALUE(c->call->type->kind, sql_finish_text(c));
}

struct sql_value sql_give_items(struct sql_computation *c)
{
    return SQL_ITEMS_VALUE(c->call->type->kind, c->items.v, c->items.n);
}

struct sql_value sql_give_map(struct sql_computation *c)
{
    return c->failed ? SQL_NULL_VALUE : sql_value_map(c->arena->heap, c->items.v, c->items.n);
}

struct sql_value sql_give_overflow(struct sql_computation *c)
{
    return sql_give_error(c, "its result doesn't fit into the type %s",
                          sql_type_text(c->arena, c->call->type));
}

struct sql_value sql_give_exact(struct sql_computation *c, __int128 number)
{
    const struct sql_type *type = c->call->type;

    if (type->kind == SQL_DECIMAL) {
        const __int128 ten_to_19 = UINT64_C(10000000000000000000);
        const __int128 limit = ten_to_19 * ten_to_19; /* the first number with more than SQL_DECIMAL_DIGITS */
        const struct sql_value decimal = SQL_DECIMAL_VALUE(number, type->scale);

        if (number <= -limit || number >= limit || sql_decimal_digits(&decimal) > type->precision)
            return sql_give_overflow(c);
        return decimal;
    }
    if (number != (type->kind == SQL_INTEGER || type->kind == SQL_DATE ? (int32_t)number : (int64_t)number))
        return sql_give_overflow(c);
    return SQL_INTEGER_VALUE(type->kind, (int64_t)number);
}

/* RANDOM() and UUID() differ at each call. UUID(bytes) only formats its argument. */
bool sql_prepare_random(struct sql_call *call, struct sql_error *e)
{
    call->is_volatile = call->n_arguments == 0;
    return true;
}

/* Hashes a counter, so that the numbers don't give away the seed, which is also the key of hash maps. */
uint64_t sql_next_random(struct sql_computation *c)
{
    const uint64_t key[2] = {c->call->context->seed, (uint64_t)c->call->context->now_ms};
    const uint64_t n = c->cache->n_random++;

    return siphash_64(key, slice_of(&n, sizeof(n)));
}

int sql_word_index(struct slice word, const char *words)
{
    struct slice rest = SLICE(words), one;

    for (int i = 0; slice_cut(&rest, ' ', &one); i++)
        if (one.len == word.len && strncasecmp((const char *)one.p, (const char *)word.p, one.len) == 0)
            return i;
    return -1;
}
