/* The operator LIKE. After a mismatch, matching goes back only to the last %, which takes one more character.
 * So the time is at most the product of the two lengths. */
#include "base/text/utf8.h"
#include "sql/expression/compiled.h"

/* Symbols that are no characters: %, _, the end of a string, an escape character at the end of the pattern,
 * and the lack of an ESCAPE clause. */
enum { ANY_TEXT = -1, ANY_CHARACTER = -2, END = -3, UNFINISHED = -4, NO_ESCAPE = -5 };
enum { STEP_WORK = 4 };

static inline int take_character(struct slice *rest)
{
    if (rest->len == 0)
        return END;
    if (rest->p[0] >= 0x80)
        return (int)utf8_next(rest);
    rest->len--;
    return *rest->p++;
}

static inline int take_symbol(struct slice *pattern, int escape)
{
    const int c = take_character(pattern);

    if (c == escape)
        return pattern->len ? take_character(pattern) : UNFINISHED;
    if (c == '%')
        return ANY_TEXT;
    return c == '_' ? ANY_CHARACTER : c;
}

/* Adds its steps to *work, and returns false beyond the limit, which the caller must check. */
static bool matches(struct slice text, struct slice pattern, int escape, size_t *work)
{
    struct slice retry_text = SLICE_NULL, retry_pattern = SLICE_NULL;

    for (; *work <= SQL_WORK_MAX; *work += STEP_WORK) {
        const int symbol = take_symbol(&pattern, escape);

        if (symbol == ANY_TEXT) {
            if (pattern.len == 0)
                return true;
            retry_text = text;
            retry_pattern = pattern;
            continue;
        }

        const int c = take_character(&text);

        if (c == END)
            return symbol == END;
        if (symbol == c || symbol == ANY_CHARACTER)
            continue;
        if (take_character(&retry_text) == END)
            return false;
        text = retry_text;
        pattern = retry_pattern;
    }
    return false;
}

/* Sets *escape to the only character of `text`, the operand of ESCAPE, and checks the pattern against it. */
static bool read_escape(const struct sql_expression *x, struct slice pattern, struct slice text, int *escape,
                        struct sql_error *e)
{
    *escape = take_character(&text);
    if (*escape == END || text.len)
        return sql_fail_at(e, x->operands[2]->place, "ESCAPE takes one character");
    while (pattern.len)
        if (take_symbol(&pattern, *escape) == UNFINISHED)
            return sql_fail_at(e, x->operands[1]->place, "the pattern ends in its escape character");
    return true;
}

static bool evaluate_like(const struct sql_expression *x, struct sql_evaluation *run, struct sql_value *out)
{
    const struct sql_value *v = x->values;
    int escape = NO_ESCAPE;

    if (!sql_compute_operands(x, run))
        return false;
    for (int i = 0; i < x->n_operands; i++)
        if (v[i].kind == SQL_NULL)
            return sql_give(out, SQL_NULL_VALUE);
    if (x->n_operands > 2 && !read_escape(x, v[1].bytes, v[2].bytes, &escape, run->e))
        return false;
    *out = SQL_INTEGER_VALUE(SQL_BOOLEAN, matches(v[0].bytes, v[1].bytes, escape, &run->work));
    return sql_spend(x, run, 0);
}

bool sql_rule_like(struct sql_compiler *c, const struct sql_node *node, struct sql_expression *x)
{
    x->type = sql_type_of(SQL_BOOLEAN);
    x->evaluate = evaluate_like;
    for (int i = 0; i < x->n_operands; i++)
        if (!sql_require(c, &x->operands[i], SQL_STRING))
            return false;
    /* A wrong literal ESCAPE fails the statement, instead of each row. */
    if (x->n_operands > 2 && node->operands.v[2]->kind == SQL_NODE_STRING)
        return read_escape(x, node->operands.v[1]->literal, node->operands.v[2]->literal, &(int){0}, c->e);
    return true;
}
