/* Finds the functions of functions.def, binds their calls, and passes each row to their code. */
#include "base/text/regex.h"
#include "base/text/text.h"
#include "sql/functions/builtin.h"
#include <math.h>

/* The most regular expressions and time patterns in a query. Each call keeps its compiled one in memory. */
enum { PATTERNS_MAX = 2000 };

#define ROW(of_kind, of_category, of_name, of_signature, text, ...)                                          \
    {.function.name = of_name,                                                                               \
     .function.kind = SQL_FUNCTION_##of_kind,                                                                \
     .function.category = of_category,                                                                       \
     .function.usage = of_name of_signature,                                                                 \
     .function.description = text,                                                                           \
     .signature = of_signature,                                                                              \
     __VA_ARGS__},
#define SCALAR(category, name, code, signature, text, ...)                                                   \
    ROW(SCALAR, #category, #name, signature, text, .scalar = sql_scalar_##code, __VA_ARGS__)
#define TABLE(category, name, code, signature, text)                                                         \
    ROW(TABLE, #category, #name, signature, text, .scalar = sql_scalar_##code)
#define AGGREGATE(category, name, code, signature, text, ...)                                                \
    ROW(AGGREGATE, #category, #name, signature, text, .aggregator = &sql_aggregator_##code, __VA_ARGS__)
#define PERCENTILE(category, name, how, signature, text)                                                     \
    ROW(AGGREGATE, #category, #name, signature, text, .function.is_percentile = true,                        \
        .prepare = sql_prepare_percentile, .variant = SQL_##how)
#define EXTERNAL(category, name, kind, signature, text) ROW(kind, #category, #name, signature, text)

static const struct sql_builtin builtins[] = {
#include "sql/functions/functions.def"
};

const struct sql_function *sql_function_at(int index)
{
    return (size_t)index < sizeof(builtins) / sizeof(builtins[0]) ? &builtins[index].function : NULL;
}

const struct sql_function *sql_function_find(const char *name)
{
    for (int i = 0; sql_function_at(i); i++)
        if (strcmp(builtins[i].function.name, name) == 0)
            return &builtins[i].function;
    return NULL;
}

void sql_context_init(struct sql_context *c, struct arena *a, int64_t now_ms, uint64_t seed)
{
    *c = (struct sql_context){.heap = a->heap, .arena = a, .now_ms = now_ms, .seed = seed};
    arena_init(&c->scratch, c->heap, SIZE_MAX);
    c->cache = heap_alloc(c->heap, sizeof(*c->cache));
    c->cache->zones.arena = a;
    bytes_init(&c->cache->text, c->heap);
}

void sql_context_drop(struct sql_context *c)
{
    struct sql_function_cache *cache = c->cache;

    if (!cache)
        return;
    each_value (bound, cache->calls) {
        regex_drop(bound->regex);
        arena_drop(&bound->compiled);
        heap_free(c->heap, bound);
    }
    if (cache->matcher)
        regex_matcher_drop(cache->matcher);
    if (cache->unicode)
        freelocale(cache->unicode);
    vector_drop(c->heap, &cache->calls);
    bytes_drop(&cache->text);
    heap_free(c->heap, cache);
    arena_drop(&c->scratch);
    c->cache = NULL;
}

static struct sql_computation begin_computation(const struct sql_call *call,
                                                const struct sql_value *arguments, struct sql_error *e)
{
    struct sql_function_cache *cache = call->context->cache;
    struct sql_bound *bound = call->bound;

    cache->text.len = cache->work = 0;
    return (struct sql_computation){.call = call,
                                    .bound = bound,
                                    .cache = cache,
                                    .v = arguments,
                                    .n = call->n_arguments,
                                    .variant = bound->builtin->variant,
                                    .arena = &call->context->scratch,
                                    .text = &cache->text,
                                    .error = e};
}

/* Parses argument `i` now if it is a constant string, so that a mistake fails the statement, and not each
 * row. The parameter's name in the signature, such as `regex` or `zone`, says which syntax the argument
 * has. */
static bool check_constant(const struct sql_call *call, int i, struct sql_error *e)
{
    struct sql_computation c = begin_computation(call, NULL, e);
    const struct sql_value *constant = call->arguments[i].constant;
    struct slice name = c.bound->parameters[i].name;

    if ((slice_is(name, "regex") || slice_is(name, "pattern")) && ++c.cache->n_patterns > PATTERNS_MAX)
        return sql_fail_at(e, call->place, "a query can have at most %d regular expressions and patterns",
                           PATTERNS_MAX);
    if (!constant || constant->kind != SQL_STRING)
        return true;
    if (slice_is(name, "regex"))
        sql_read_regex(&c, constant->bytes);
    else if (slice_is(name, "pattern"))
        sql_read_pattern(&c, constant->bytes);
    else if (slice_is(name, "zone"))
        sql_read_zone(&c, constant->bytes);
    else if (slice_is(name, "interval"))
        sql_read_interval(&c, constant->bytes);
    else if (slice_is(name, "period"))
        sql_read_period(&c, constant->bytes);
    if (c.failed)
        e->place = call->arguments[i].place;
    return !c.failed;
}

bool sql_call_bind(struct sql_call *call, struct sql_error *e)
{
    const struct sql_builtin *builtin = (const struct sql_builtin *)call->function;
    struct sql_context *context = call->context;

    if (!builtin->scalar && call->function->kind != SQL_FUNCTION_AGGREGATE)
        return sql_fail_at(e, call->place, "%s can't be used here", call->function->name);
    struct sql_bound *bound = heap_alloc(context->heap, sizeof(*bound));

    call->bound = bound;
    *vector_add(context->heap, &context->cache->calls) = bound;
    bound->builtin = builtin;
    arena_init(&bound->compiled, context->heap, SIZE_MAX);
    if (!sql_signature_match(builtin->signature, call, e))
        return false;
    for (int i = 0; i < call->n_arguments; i++)
        if (!check_constant(call, i, e))
            return false;
    if (call->function->kind == SQL_FUNCTION_TABLE)
        call->type = sql_type_array(context->arena, call->type);
    call->can_retract = builtin->aggregator && builtin->aggregator->retract;
    return !builtin->prepare || builtin->prepare(call, e);
}

/* Returns false if an argument is NULL where the signature allows none. A scalar function then gives NULL,
 * and an aggregate skips the row. */
static bool takes_arguments(const struct sql_computation *c)
{
    for (int i = 0; i < c->n; i++)
        if (c->v[i].kind == SQL_NULL && !c->bound->parameters[i].takes_null)
            return false;
    return true;
}

bool sql_call_run(const struct sql_call *call, const struct sql_value *arguments, struct sql_value *out,
                  struct sql_error *e)
{
    struct sql_computation c = begin_computation(call, arguments, e);
    struct sql_value result = takes_arguments(&c) ? c.bound->builtin->scalar(&c) : SQL_NULL_VALUE;

    *out = c.failed ? SQL_NULL_VALUE : result;
    return !c.failed;
}

size_t sql_call_work(const struct sql_context *c)
{
    return c->cache->work + c->cache->text.len;
}

bool sql_aggregate_add(const struct sql_call *call, struct bytes *state, const struct sql_value *arguments,
                       int64_t sequence, struct sql_error *e)
{
    struct sql_computation c = begin_computation(call, arguments, e);

    if (takes_arguments(&c))
        c.bound->builtin->aggregator->add(&c, state, sequence);
    return !c.failed;
}

bool sql_aggregate_retract(const struct sql_call *call, struct bytes *state,
                           const struct sql_value *arguments, struct sql_error *e)
{
    struct sql_computation c = begin_computation(call, arguments, e);

    if (!call->can_retract)
        sql_give_error(&c, "it doesn't work on a table");
    else if (takes_arguments(&c))
        c.bound->builtin->aggregator->retract(&c, state);
    return !c.failed;
}

bool sql_aggregate_merge(const struct sql_call *call, struct bytes *state, struct slice later,
                         struct sql_error *e)
{
    struct sql_computation c = begin_computation(call, NULL, e);

    c.bound->builtin->aggregator->merge(&c, state, later);
    return !c.failed;
}

bool sql_aggregate_result(const struct sql_call *call, struct slice state, struct sql_value *out,
                          struct sql_error *e)
{
    struct sql_computation c = begin_computation(call, NULL, e);
    struct sql_value result = c.bound->builtin->aggregator->result(&c, state);

    *out = c.failed ? SQL_NULL_VALUE : result;
    return !c.failed;
}
