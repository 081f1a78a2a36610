/* The internals of the SQL parser, which parse.c, grammar.y and actions.c share.
 *
 * Always: only the first error is kept, and no token is read after it. An action that fails still returns a
 *         valid piece of the tree, so the grammar's rules needn't check for errors. */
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
    struct sql_token token;    /* the lookahead token */
    struct sql_token previous; /* the token before `token`, with which the rule that is being reduced ends */
    int size;                  /* the statement's size so far: its tokens, plus the parts of its types */
};
enum { PARSER_SIZE_MAX = 500 * 1000 };

/* ---- grammar.y ---- */

void grammar_run(struct parser *p, int goal); /* `goal` is TOKEN_GOAL_STATEMENT or TOKEN_GOAL_TYPE */
/* Returns the keyword's token, or TOKEN_NAME if the word is no keyword. */
int grammar_keyword(struct slice word);
bool grammar_is_reserved(int token);

/* ---- parse.c ---- */

int parser_advance(struct parser *p); /* Returns the next token, or 0 at the end of the text. */
/* Fails with a syntax error. `expected` lists the names of the tokens that could come here, with a blank
 * before each name and a blank at the end. */
void parser_fail_syntax(struct parser *p, const char *expected);

/* ---- actions.c ---- */

#define PARSER_FAIL(p, ...)                                                                                  \
    ((void)((p)->has_failed = (p)->has_failed || !sql_fail_at((p)->error, __VA_ARGS__)))
void parser_fail_too_deep(struct parser *p);
/* Returns the text from `first` to the end of the rule that is being reduced. */
struct slice parser_since(const struct parser *p, struct slice first);

struct sql_name parser_name(struct parser *p, struct sql_token t);
int64_t parser_count(struct parser *p, struct sql_token number);
int64_t parser_duration(struct parser *p, int64_t count, struct sql_name unit);

struct sql_node *parser_node(struct parser *p, enum sql_node_kind kind, struct slice first);
/* Appends an operand to the node. A NULL `operand` adds nothing. */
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
