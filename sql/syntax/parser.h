/* What parse.c, grammar.y and actions.c share.
 *
 * Always: the first error counts, and no token is read after it. An action that fails still returns a valid part, so no rule checks. */
#pragma once
#include "sql/syntax/parse.h"
#include "sql/syntax/token.h"

struct parser {
    struct arena *arena;
    const struct sql_fields *types;
    struct sql_error *error;
    bool has_failed;
    struct sql_statement *statement;

    struct slice rest;
    struct sql_token token;    /* the one that the grammar looks ahead at */
    struct sql_token previous; /* a rule that is reduced ends with this one */
    int size;                  /* of the statement: its tokens, and the parts of its types */
};
enum { PARSER_SIZE_MAX = 500 * 1000 };

/* ---- grammar.y ---- */

void grammar_run(struct parser *p, int goal); /* TOKEN_GOAL_STATEMENT or TOKEN_GOAL_TYPE */
int grammar_keyword(struct slice word);       /* its token; TOKEN_NAME: it is no keyword */
bool grammar_is_reserved(int token);

/* ---- parse.c ---- */

int parser_advance(struct parser *p); /* returns the next token; 0: the end */
/* `expected` has the names of the tokens that could come here, each after a blank, and then a blank. */
void parser_fail_syntax(struct parser *p, const char *expected);

/* ---- actions.c ---- */

#define PARSER_FAIL(p, ...)                                                                                  \
    ((void)((p)->has_failed = (p)->has_failed || !sql_fail_at((p)->error, __VA_ARGS__)))
void parser_fail_too_deep(struct parser *p);
struct slice parser_since(const struct parser *p, struct slice first); /* up to the end of the rule */

struct sql_name parser_name(struct parser *p, struct sql_token t);
int64_t parser_count(struct parser *p, struct sql_token number);
int64_t parser_duration(struct parser *p, int64_t count, struct sql_name unit);

struct sql_node *parser_node(struct parser *p, enum sql_node_kind kind, struct slice first);
/* NULL adds nothing. */
struct sql_node *parser_add(struct parser *p, struct sql_node *node, const struct sql_node *operand);
struct sql_node *parser_add_all(struct parser *p, struct sql_node *node, struct sql_nodes operands);
struct sql_node *parser_add_query(struct parser *p, struct sql_node *node, const struct sql_select *query);
struct sql_node *parser_add_ordered(struct parser *p, struct sql_node *call, const struct sql_node *value,
                                    bool is_descending);
struct sql_node *parser_add_over(struct parser *p, struct sql_node *call, const struct sql_over *over);
struct sql_node *parser_operator(struct parser *p, enum sql_node_kind kind, struct sql_node *left,
                                 const struct sql_node *right);
struct sql_node *parser_not_if(struct parser *p, bool is_negated, struct sql_node *node);
struct sql_node *parser_negate(struct parser *p, struct slice minus, struct sql_node *operand);
struct sql_node *parser_lambda(struct parser *p, struct slice first, struct sql_nodes parameters,
                               const struct sql_node *body);

const struct sql_type *parser_named_type(struct parser *p, struct sql_name name);
const struct sql_type *parser_decimal_type(struct parser *p, struct sql_name name, int64_t precision,
                                           int64_t scale);
void parser_add_field(struct parser *p, struct sql_fields *fields, struct sql_name name,
                      const struct sql_type *type);
void parser_check_type(struct parser *p, const struct sql_type *type, int depth);

struct sql_from parser_topic_function(struct parser *p, struct sql_name function, struct sql_name topic);
void parser_check_window(struct parser *p, const struct sql_window *window);
struct sql_select *parser_select(struct parser *p, struct slice first, struct sql_select select);
void parser_add_property(struct parser *p, struct sql_name name, struct sql_token value);
