/* Calls of functions: finds the function, binds the call, and converts the arguments to the types that it
 * wants. */
#include "sql/expression/compiled.h"
#include "sql/syntax/parse.h"

enum { CALL_WORK = 256 }; /* what any call costs, on top of the function's own work */

static const struct sql_function *find_function(struct sql_compiler *c, const struct sql_node *node)
{
    const struct sql_function *function = sql_function_find(node->name.text);
    struct sql_suggestion s = {.name = node->name.text};

    if (function)
        return function;
    for (int i = 0; sql_function_at(i); i++)
        sql_suggest(&s, sql_function_at(i)->name);
    sql_fail_at(c->e, node->name.place,
                "there is no function %s%s SHOW FUNCTIONS lists them; Java UDFs aren't supported", s.name,
                s.best ? arena_printf(c->arena, "; did you mean %s?", s.best) : ".");
    return NULL;
}

const struct sql_node *sql_find_call(const struct sql_node *node, enum sql_function_kind kind)
{
    if (!node)
        return NULL;

    const struct sql_function *function =
        node->kind == SQL_NODE_CALL && !node->over ? sql_function_find(node->name.text) : NULL;
    const struct sql_node *found = function && function->kind == kind ? node : NULL;

    for (int i = 0; !found && i < node->operands.n; i++)
        found = sql_find_call(node->operands.v[i], kind);
    for (int i = 0; !found && node->over && i < node->over->partition_by.n; i++)
        found = sql_find_call(node->over->partition_by.v[i], kind);
    for (int i = 0; !found && node->over && i < node->over->order_by.n; i++)
        found = sql_find_call(node->over->order_by.v[i].value, kind);
    return found;
}

/* Compiles a word such as DAYS, which the parser takes for a column, into a constant of milliseconds. */
static const struct sql_expression *compile_unit(struct sql_compiler *c, const struct sql_node *node)
{
    const int64_t ms =
        node->kind == SQL_NODE_COLUMN && !node->qualifier.text ? sql_unit_ms(SLICE(node->name.text)) : 0;
    struct sql_expression *x = sql_expression_new(c->scope->context, SQL_NODE_NUMBER, node->place, 0);

    if (ms == 0) {
        sql_fail_at(c->e, node->place, "expected a unit: MILLISECONDS, SECONDS, MINUTES, HOURS or DAYS");
        return NULL;
    }
    sql_set_constant(x, sql_type_of(SQL_BIGINT), SQL_INTEGER_VALUE(SQL_BIGINT, ms));
    return x;
}

static bool compile_arguments(struct sql_compiler *c, const struct sql_function *function,
                              const struct sql_node *node, struct sql_expression *x)
{
    for (int i = 0; i < x->n_operands; i++) {
        if (i == 0 && function->takes_unit)
            x->operands[i] = compile_unit(c, node->operands.v[i]);
        else
            x->operands[i] = sql_compile_node(c, node->operands.v[i]);
        if (!x->operands[i])
            return false;
    }
    return true;
}

/* As in ksqlDB, an argument that is itself a call, and fails, becomes NULL. A call that fails still pays for
 * its work. */
static bool evaluate_call(const struct sql_expression *x, struct sql_evaluation *run, struct sql_value *out)
{
    for (int i = 0; i < x->n_operands; i++)
        if (!sql_compute_operand(x, run, i) &&
            (x->operands[i]->kind != SQL_NODE_CALL || !sql_recover(run, &x->values[i])))
            return false;

    const bool ok = sql_call_run(x->call, x->values, out, run->e);

    return sql_spend(x, run, CALL_WORK + sql_call_work(run->context)) && ok &&
           sql_spend_on_value(x, run, sql_value_size(out));
}

/* Fails if finding the common type of the arguments takes too long. sql_call_bind() looks for that type
 * without any limit, so the search is tried here first, where its work is counted. */
static bool pay_for_common_type(struct sql_compiler *c, const struct sql_expression *x)
{
    const struct sql_type *common = sql_type_of(SQL_NULL);

    for (int i = 0; x->n_operands > 1 && i < x->n_operands; i++) {
        const struct sql_type *type = x->operands[i]->type;

        if (type->kind >= SQL_ARRAY)
            common = sql_unite(c, common, type) ?: type;
        if (!sql_check_typing_work(c, x->operands[i]->place))
            return false;
    }
    return true;
}

/* Binds the call x, whose operands are compiled, and converts them to the types that the function wants. */
static const struct sql_compiled_call *bind_call(struct sql_compiler *c, const struct sql_function *function,
                                                 struct sql_expression *x)
{
    struct sql_compiled_call *compiled = arena_alloc(c->arena, sizeof(*compiled));
    struct sql_argument *arguments = arena_array(c->arena, struct sql_argument, x->n_operands);

    for (int i = 0; i < x->n_operands; i++)
        arguments[i] = (struct sql_argument){.type = x->operands[i]->type,
                                             .constant = sql_expression_constant(x->operands[i]),
                                             .place = x->operands[i]->place};
    compiled->arguments = x->operands;
    compiled->call = (struct sql_call){.function = function,
                                       .context = x->context,
                                       .place = x->place,
                                       .arguments = arguments,
                                       .n_arguments = x->n_operands};
    if (!pay_for_common_type(c, x) || !sql_call_bind(&compiled->call, c->e))
        return NULL;
    for (int i = 0; i < x->n_operands; i++)
        if (!sql_convert(c, &x->operands[i], arguments[i].type))
            return NULL;
    x->call = &compiled->call;
    x->type = compiled->call.type;
    x->evaluate = evaluate_call;
    return sql_check_type_size(c, x) ? compiled : NULL;
}

bool sql_rule_call(struct sql_compiler *c, const struct sql_node *node, struct sql_expression *x)
{
    static const char *const refusals[] = {
        [SQL_FUNCTION_AGGREGATE] =
            "is an aggregate, so it belongs into SELECT or HAVING, outside other aggregates",
        [SQL_FUNCTION_TABLE] =
            "is a table function, so it belongs into SELECT, outside aggregates and other table functions",
        [SQL_FUNCTION_WINDOW] = "is a window function, so it needs OVER (…)",
    };
    const struct sql_function *function = find_function(c, node);

    if (!function)
        return false;
    if (node->over)
        return sql_fail_at(c->e, x->place,
                           "OVER is only for aggregates and window functions, in SELECT or ORDER BY of a "
                           "query that runs once");
    if (refusals[function->kind])
        return sql_fail_at(c->e, x->place, "%s %s", function->name, refusals[function->kind]);
    if (node->is_distinct)
        return sql_fail_at(c->e, x->place, "%s is no aggregate, so it can't have DISTINCT", function->name);
    if (function->kind == SQL_FUNCTION_LAMBDA)
        return sql_rule_lambda_call(c, node, x);
    return compile_arguments(c, function, node, x) && bind_call(c, function, x);
}

bool sql_rule_concat(struct sql_compiler *c, const struct sql_node *node, struct sql_expression *x)
{
    return bind_call(c, sql_function_find("CONCAT"), x);
}

const struct sql_compiled_call *sql_compile_call(struct sql_scope *scope, const struct sql_node *node,
                                                 struct sql_error *e)
{
    struct sql_compiler c = {.scope = scope, .arena = scope->context->arena, .e = e};
    struct sql_expression *x = sql_expression_new(scope->context, node->kind, node->place, node->operands.n);
    const struct sql_function *function = find_function(&c, node);

    if (!function || !compile_arguments(&c, function, node, x))
        return NULL;
    return bind_call(&c, function, x);
}
