/* The grammar of KSQL, for the parser generator lemon. Its actions build the tree of tree.h. */

%include {
#undef NDEBUG /* or lemon leaves out the names of the tokens */
#include "base/text/text.h"
#include "sql/syntax/parser.h"
#include <assert.h>

#define S (p->statement)
#define EMPTY(list) memset(&(list), 0, sizeof(list))
#define ADD(list) (*vector_add(p->arena, &(list)))
#define NODE(kind, first) parser_node(p, SQL_NODE_##kind, first)
#define OPERATOR(kind, left, right) parser_operator(p, SQL_NODE_##kind, left, right)
#define VALUE(token) sql_token_value(p->arena, token)
}

%name grammar
%token_prefix TOKEN_
%token_type {struct sql_token}
%default_type {struct sql_node *}
%extra_context {struct parser *p}
%stack_size 500
%stack_overflow { parser_fail_too_deep(p); }
%syntax_error {
    const char *expected = " ";

    for (int token = 1; token < YYNTOKEN; token++)
        if (yy_find_shift_action(token, yypParser->yytos->stateno) != YY_ERROR_ACTION)
            expected = arena_printf(p->arena, "%s%s ", expected, yyTokenName[token]);
    parser_fail_syntax(p, expected);
}

%code {
void grammar_run(struct parser *p, int goal)
{
    yyParser state;

    grammarInit(&state, p);
    for (int token = goal; !p->has_failed; token = parser_advance(p)) {
        grammar(&state, token, p->token);
        if (token == 0)
            break;
    }
    grammarFinalize(&state);
}

int grammar_keyword(struct slice word)
{
    for (int token = TOKEN_KEYWORD_AS_NAME + 1; token < YYNTOKEN; token++)
        if (slice_is_caseless(word, yyTokenName[token]))
            return token;
    return TOKEN_NAME;
}

bool grammar_is_reserved(int token)
{
    return token != TOKEN_NAME && !grammarFallback(token);
}
}

/* All tokens after these are keywords. */
%token GOAL_STATEMENT GOAL_TYPE ILLEGAL NAME STRING NUMBER OPEN CLOSE OPEN_BRACKET CLOSE_BRACKET COMMA DOT ARROW ASSIGN LAMBDA
       PLUS MINUS STAR SLASH PERCENT CONCAT EQ NE LT LE GT GE SIGN KEYWORD_AS_NAME.

/* These keywords are names wherever they can't be keywords. The others are reserved. */
%fallback KEYWORD_AS_NAME ADD ADVANCE ALL ALTER ARRAY ASC BEGINNING BY CHANGES COLUMN CROSS CURRENT DEFINE DELETE DESC DESCRIBE DROP EMIT
    END ESCAPE EXPLAIN EXTENDED FINAL FIRST FOLLOWING FULL FUNCTION FUNCTIONS GRACE HEADER HEADERS HOPPING IF INNER INSERT INTERVAL KEY
    LAST LEFT LIMIT LIST MAP NULLS OFFSET OUTER OVER PARTITION PAUSE PERIOD PRECEDING PRIMARY PRINT PROPERTIES QUERIES RANGE REPLACE RESUME
    RETENTION RIGHT ROW ROWS RUN SAMPLE SCRIPT SESSION SET SHOW SIZE SOURCE STREAM STREAMS STRUCT TABLE TABLES TERMINATE TOPIC TOPICS
    TUMBLING TYPE TYPES UNBOUNDED UNDEFINE UNSET VALUES VARIABLES WINDOW WITHIN ASSERT ID SCHEMA SUBJECT TIMEOUT.

%left UNION EXCEPT.
%left INTERSECT.
%left OR.
%left AND.
%right NOT.
%left CONCAT.
%left PLUS MINUS.
%left STAR SLASH PERCENT.
%right SIGN.

goal ::= GOAL_STATEMENT.
goal ::= GOAL_STATEMENT statement.
goal ::= GOAL_STATEMENT EXPLAIN NAME(N). { S->kind = SQL_STATEMENT_EXPLAIN; S->name = parser_name(p, N); }
goal ::= GOAL_STATEMENT EXPLAIN(E) statement. {
    struct sql_statement *explained = S;
    struct slice after = slice_of(E.text.p + E.text.len, S->text.len - E.text.len);

    S = arena_alloc(p->arena, sizeof(*S));
    *S = (struct sql_statement){.kind = SQL_STATEMENT_EXPLAIN, .text = explained->text, .explained = explained};
    explained->text = sql_take_statement(&after);
}
goal ::= GOAL_TYPE whole_type(T). { S->type = T; }

/* ---- names and numbers ---- */

%type name {struct sql_name}
name(A) ::= NAME|KEYWORD_AS_NAME(N). { A = parser_name(p, N); }

%type name_or_string {struct sql_name}
name_or_string(A) ::= name(A).
name_or_string(A) ::= STRING(N). { A = parser_name(p, N); }

%type alias {struct sql_name}
alias(A) ::= . { EMPTY(A); }
alias(A) ::= AS name(N). { A = N; }
alias(A) ::= NAME|FIRST|KEY|LAST|SESSION|SIZE|SOURCE|TOPIC|TYPE(N). { A = parser_name(p, N); }

%type count {int64_t}
count(A) ::= NUMBER(N). { A = parser_count(p, N); }

%type duration {int64_t}
duration(A) ::= count(N) name(U). { A = parser_duration(p, N, U); }

/* ---- statements ---- */

statement ::= query(Q). { S->kind = SQL_STATEMENT_QUERY; S->query = Q; }
statement ::= create maybe_columns maybe_properties. { S->kind = SQL_STATEMENT_CREATE; }
statement ::= create maybe_columns maybe_properties AS(T) query(Q). {
    S->kind = SQL_STATEMENT_CREATE_AS;
    S->query = Q;
    if (S->columns.n > 0 || S->is_source)
        PARSER_FAIL(p, T.text, "CREATE … AS SELECT takes neither SOURCE nor a list of columns");
}
statement ::= ALTER stream_or_table subject added_columns. { S->kind = SQL_STATEMENT_ALTER; }
statement ::= DROP stream_or_table if_exists subject delete_topic. { S->kind = SQL_STATEMENT_DROP; }
statement ::= CREATE TYPE if_not_exists subject AS whole_type(T). { S->kind = SQL_STATEMENT_CREATE_TYPE; S->type = T; }
statement ::= DROP TYPE if_exists subject. { S->kind = SQL_STATEMENT_DROP_TYPE; }
statement ::= INSERT INTO subject VALUES rows. { S->kind = SQL_STATEMENT_INSERT_VALUES; }
statement ::= INSERT INTO subject OPEN names CLOSE VALUES rows. { S->kind = SQL_STATEMENT_INSERT_VALUES; }
statement ::= INSERT INTO subject OPEN STRING(T) CLOSE OPEN names CLOSE VALUES rows. {
    if (strcmp(S->name.text, "RECORDS") != 0)
        PARSER_FAIL(p, S->name.place, "the only function after INSERT INTO is RECORDS");
    S->kind = SQL_STATEMENT_INSERT_VALUES;
    S->name = parser_name(p, T);
    S->names_topic = true;
}
statement ::= INSERT INTO subject maybe_properties ordered(Q). { S->kind = SQL_STATEMENT_INSERT_QUERY; S->query = Q; }
statement ::= SHOW|LIST list extended. { S->kind = SQL_STATEMENT_SHOW; }
statement ::= DESCRIBE source_list extended. { S->kind = SQL_STATEMENT_SHOW; S->is_extended = true; }
statement ::= DESCRIBE subject extended. { S->kind = SQL_STATEMENT_DESCRIBE; }
statement ::= DESCRIBE EXTENDED subject. { S->kind = SQL_STATEMENT_DESCRIBE; S->is_extended = true; }
statement ::= DESCRIBE FUNCTION subject. { S->kind = SQL_STATEMENT_DESCRIBE_FUNCTION; }
statement ::= PRINT subject print_options. { S->kind = SQL_STATEMENT_PRINT; }
statement ::= PAUSE subject_or_all. { S->kind = SQL_STATEMENT_PAUSE; }
statement ::= RESUME subject_or_all. { S->kind = SQL_STATEMENT_RESUME; }
/* The two words are no keywords, because a stored query may have them as aliases. */
statement ::= RESUME subject NAME(A) NAME(G) setting. {
    S->kind = SQL_STATEMENT_RESUME;
    if (!slice_is_caseless(A.text, "ACCEPT") || !slice_is_caseless(G.text, "GAP"))
        PARSER_FAIL(p, A.text, "expected ACCEPT GAP, or the end of the statement");
}
statement ::= TERMINATE subject_or_all. { S->kind = SQL_STATEMENT_TERMINATE; }
statement ::= SET subject EQ setting. { S->kind = SQL_STATEMENT_SET; }
statement ::= UNSET subject. { S->kind = SQL_STATEMENT_SET; }
statement ::= DEFINE subject EQ setting. { S->kind = SQL_STATEMENT_DEFINE; }
statement ::= UNDEFINE subject. { S->kind = SQL_STATEMENT_DEFINE; }
statement ::= RUN SCRIPT setting. { S->kind = SQL_STATEMENT_RUN_SCRIPT; }
statement ::= assert TOPIC subject maybe_properties timeout. { S->kind = SQL_STATEMENT_ASSERT_TOPIC; }
statement ::= assert SCHEMA asserted_schema timeout. { S->kind = SQL_STATEMENT_ASSERT_SCHEMA; }

subject ::= name_or_string(N). { S->name = N; }
subject_or_all ::= subject.
subject_or_all ::= ALL.
setting ::= STRING(V). { S->value = VALUE(V); }

assert ::= ASSERT.
assert ::= ASSERT NOT EXISTS. { S->is_negated = true; }
asserted_schema ::= SUBJECT subject.
asserted_schema ::= SUBJECT subject schema_id.
asserted_schema ::= schema_id.
schema_id ::= ID(T) count(N). {
    S->schema_id = (int32_t)N;
    if (N < 1 || N > INT32_MAX)
        PARSER_FAIL(p, T.text, "a schema's id is a positive INTEGER");
}
timeout ::= . { S->timeout_ms = SQL_UNSET; }
timeout ::= TIMEOUT duration(D). { S->timeout_ms = D; }

create ::= CREATE or_replace maybe_source stream_or_table if_not_exists subject.
or_replace ::= .
or_replace ::= OR REPLACE. { S->replaces = true; }
maybe_source ::= .
maybe_source ::= SOURCE. { S->is_source = true; }
stream_or_table ::= STREAM.
stream_or_table ::= TABLE. { S->is_table = true; }
if_not_exists ::= .
if_not_exists ::= IF NOT EXISTS. { S->is_conditional = true; }
if_exists ::= .
if_exists ::= IF EXISTS. { S->is_conditional = true; }
delete_topic ::= .
delete_topic ::= DELETE TOPIC. { S->deletes_topic = true; }
extended ::= .
extended ::= EXTENDED. { S->is_extended = true; }

maybe_columns ::= .
maybe_columns ::= OPEN columns CLOSE.
columns ::= column.
columns ::= columns COMMA column.
added_columns ::= added_column.
added_columns ::= added_columns COMMA added_column.
added_column ::= ADD COLUMN column.
added_column ::= ADD column.
column ::= name(N) whole_type(T) constraint(C). { C.name = N; C.type = T; ADD(S->columns) = C; }

%type constraint {struct sql_column_definition}
constraint(A) ::= . { EMPTY(A); }
constraint(A) ::= KEY. { EMPTY(A); A.constraint = SQL_KEY; }
constraint(A) ::= PRIMARY KEY. { EMPTY(A); A.constraint = SQL_PRIMARY_KEY; }
constraint(A) ::= HEADERS. { EMPTY(A); A.constraint = SQL_ALL_HEADERS; }
constraint(A) ::= HEADER OPEN STRING(H) CLOSE. { EMPTY(A); A.constraint = SQL_ONE_HEADER; A.header = VALUE(H); }

maybe_properties ::= .
maybe_properties ::= WITH OPEN properties CLOSE.
properties ::= property.
properties ::= properties COMMA property.
property ::= name_or_string(N) EQ STRING|NUMBER|TRUE|FALSE(V). { parser_add_property(p, N, V); }
property ::= name_or_string(N) EQ MINUS(V) NUMBER. { V.text = parser_since(p, V.text); parser_add_property(p, N, V); }

names ::= name(N). { ADD(S->names) = N; }
names ::= names COMMA name(N). { ADD(S->names) = N; }
rows ::= row.
rows ::= rows COMMA row.
row ::= OPEN maybe_expressions(R) CLOSE. { ADD(S->rows) = R; }

source_list ::= STREAMS. { S->list = SQL_LIST_STREAMS; }
source_list ::= TABLES. { S->list = SQL_LIST_TABLES; }
list ::= source_list.
list ::= TOPICS. { S->list = SQL_LIST_TOPICS; }
list ::= ALL TOPICS. { S->list = SQL_LIST_ALL_TOPICS; }
list ::= QUERIES. { S->list = SQL_LIST_QUERIES; }
list ::= FUNCTIONS. { S->list = SQL_LIST_FUNCTIONS; }
list ::= TYPES. { S->list = SQL_LIST_TYPES; }
list ::= PROPERTIES. { S->list = SQL_LIST_PROPERTIES; }
list ::= VARIABLES. { S->list = SQL_LIST_VARIABLES; }

print_options ::= . { S->interval = S->limit = SQL_UNSET; }
print_options ::= print_options FROM BEGINNING. { S->from_beginning = true; }
print_options ::= print_options INTERVAL|SAMPLE count(N). { S->interval = N; }
print_options ::= print_options LIMIT count(N). { S->limit = N; }

/* ---- types ---- */

%type whole_type {const struct sql_type *}
whole_type(A) ::= type(A). { parser_check_type(p, A, 1); }

%type type {const struct sql_type *}
type(A) ::= name(N). { A = parser_named_type(p, N); }
type(A) ::= name(N) OPEN NAME CLOSE. { A = parser_named_type(p, N); } // ksqlDB prints VARCHAR(STRING)
type(A) ::= name(N) OPEN count(P) COMMA count(C) CLOSE. { A = parser_decimal_type(p, N, P, C); }
type(A) ::= ARRAY LT type(E) GT. { A = sql_type_array(p->arena, E); }
type(A) ::= MAP LT type(K) COMMA type(V) GT. { A = sql_type_map(p->arena, K, V); }
type(A) ::= STRUCT LT fields(F) GT. { A = sql_type_struct(p->arena, F); }
type(A) ::= STRUCT no_fields. { A = sql_type_struct(p->arena, (struct sql_fields){0}); }
no_fields ::= LT GT.
no_fields ::= NE.

%type fields {struct sql_fields}
fields(A) ::= name(N) type(T). { EMPTY(A); parser_add_field(p, &A, N, T); }
fields(A) ::= fields(A) COMMA name(N) type(T). { parser_add_field(p, &A, N, T); }

/* ---- queries ---- */

%type query {struct sql_select *}
query(A) ::= ordered(A).
query(A) ::= WITH(T) named_queries(W) ordered(Q). { Q->with = W; A = parser_select(p, T.text, *Q); }

%type subquery {struct sql_select *}
subquery(A) ::= OPEN(T) query(Q) CLOSE. { A = Q; A->place = parser_since(p, T.text); }

%type named_queries {struct sql_named_queries}
named_queries(A) ::= name(N) AS subquery(Q). { EMPTY(A); ADD(A) = (struct sql_named_query){N, Q}; }
named_queries(A) ::= named_queries(A) COMMA name(N) AS subquery(Q). { ADD(A) = (struct sql_named_query){N, Q}; }

%type ordered {struct sql_select *}
ordered(A) ::= select(Q) order_by(O) emit(E) limit(L) offset(F). {
    Q->order_by = O;
    Q->emit = E;
    Q->limit = L;
    Q->offset = F;
    A = parser_select(p, Q->place, *Q);
}

%type select {struct sql_select *}
select(A) ::= SELECT(T) distinct(D) items(I) from(F) window(W) where(C) group_by(G) partition_by(P) having(H). {
    A = parser_select(p, T.text, (struct sql_select){.is_distinct = D, .items = I, .from = F, .window = W, .where = C, .group_by = G,
                                                     .partition_by = P, .having = H, .limit = SQL_UNSET});
}
select(A) ::= select(L) union_or_except(C) select(R). [UNION] {
    A = parser_select(p, L->place, (struct sql_select){.combination = C, .left = L, .right = R, .limit = SQL_UNSET});
}
select(A) ::= select(L) INTERSECT select(R). {
    A = parser_select(p, L->place, (struct sql_select){.combination = SQL_INTERSECT, .left = L, .right = R, .limit = SQL_UNSET});
}

%type union_or_except {enum sql_combination}
union_or_except(A) ::= UNION. { A = SQL_UNION; }
union_or_except(A) ::= UNION ALL. { A = SQL_UNION_ALL; }
union_or_except(A) ::= EXCEPT. { A = SQL_EXCEPT; }

%type distinct {bool}
distinct(A) ::= . { A = false; }
distinct(A) ::= DISTINCT. { A = true; }

%type items {struct sql_items}
items(A) ::= item(I). { EMPTY(A); ADD(A) = I; }
items(A) ::= items(A) COMMA item(I). { ADD(A) = I; }

%type item {struct sql_item}
item(A) ::= expression(V) alias(N). { A = (struct sql_item){V, N}; }
item(A) ::= star(V). { A = (struct sql_item){.value = V}; }
star(A) ::= STAR(T). { A = NODE(STAR, T.text); }
star(A) ::= name(Q) DOT STAR. { A = NODE(STAR, Q.place); A->qualifier = Q; }
star(A) ::= primary(V) ARROW STAR. { A = OPERATOR(STAR, V, NULL); }

%type from {struct sql_froms}
from(A) ::= . { EMPTY(A); }
from(A) ::= FROM sources(F). { A = F; }

%type sources {struct sql_froms}
sources(A) ::= aliased(F). { EMPTY(A); ADD(A) = F; }
sources(A) ::= sources(A) cross_join aliased(F). { F.join = SQL_JOIN_CROSS; ADD(A) = F; }
sources(A) ::= sources(A) join(J) aliased(F) within(W) ON expression(C). { F.join = J; F.within = W; F.on = C; ADD(A) = F; }
cross_join ::= COMMA.
cross_join ::= CROSS JOIN.

%type aliased {struct sql_from}
aliased(A) ::= source(A) alias(N). { A.alias = N; }

%type source {struct sql_from}
source(A) ::= name_or_string(N). { A = (struct sql_from){.name = N, .place = N.place}; }
source(A) ::= name(F) OPEN name_or_string(N) CLOSE. { A = parser_topic_function(p, F, N); }
source(A) ::= subquery(Q). { A = (struct sql_from){.kind = SQL_FROM_QUERY, .query = Q, .place = Q->place}; }

%type join {enum sql_join_kind}
join(A) ::= JOIN. { A = SQL_JOIN_INNER; }
join(A) ::= INNER JOIN. { A = SQL_JOIN_INNER; }
join(A) ::= LEFT outer JOIN. { A = SQL_JOIN_LEFT; }
join(A) ::= RIGHT outer JOIN. { A = SQL_JOIN_RIGHT; }
join(A) ::= FULL outer JOIN. { A = SQL_JOIN_FULL; }
outer ::= .
outer ::= OUTER.

%type within {struct sql_within}
within(A) ::= . { EMPTY(A); }
within(A) ::= WITHIN(T) duration(D) grace(G). { A = (struct sql_within){D, D, G, parser_since(p, T.text)}; }
within(A) ::= WITHIN(T) OPEN duration(B) COMMA duration(F) CLOSE grace(G). { A = (struct sql_within){B, F, G, parser_since(p, T.text)}; }

%type grace {int64_t}
grace(A) ::= . { A = SQL_UNSET; }
grace(A) ::= GRACE PERIOD duration(D). { A = D; }

%type window {struct sql_window}
window(A) ::= . { EMPTY(A); }
window(A) ::= WINDOW(T) window_name shape(W) CLOSE. { A = W; A.place = parser_since(p, T.text); parser_check_window(p, &A); }
window_name ::= .
window_name ::= NAME.

%type shape {struct sql_window}
shape(A) ::= TUMBLING OPEN SIZE duration(D). { A = (struct sql_window){SQL_WINDOW_TUMBLING, D, D, SQL_UNSET, SQL_UNSET}; }
shape(A) ::= HOPPING OPEN SIZE duration(D) COMMA ADVANCE BY duration(B). {
    A = (struct sql_window){SQL_WINDOW_HOPPING, D, B, SQL_UNSET, SQL_UNSET};
}
shape(A) ::= SESSION OPEN duration(D). { A = (struct sql_window){SQL_WINDOW_SESSION, D, D, SQL_UNSET, SQL_UNSET}; }
shape(A) ::= shape(A) COMMA RETENTION duration(D). { A.retention_ms = D; }
shape(A) ::= shape(A) COMMA GRACE PERIOD duration(D). { A.grace_ms = D; }

where(A) ::= . { A = NULL; }
where(A) ::= WHERE expression(C). { A = C; }
having(A) ::= . { A = NULL; }
having(A) ::= HAVING expression(C). { A = C; }

%type group_by {struct sql_nodes}
group_by(A) ::= . { EMPTY(A); }
group_by(A) ::= GROUP BY terms(T). { A = T; }

%type partition_by {struct sql_nodes}
partition_by(A) ::= . { EMPTY(A); }
partition_by(A) ::= PARTITION BY terms(T). { A = T; }

%type terms {struct sql_nodes}
terms(A) ::= expressions(A).
terms(A) ::= OPEN several(T) CLOSE. { A = T; }

%type order_by {struct sql_order}
order_by(A) ::= . { EMPTY(A); }
order_by(A) ::= ORDER BY order(O). { A = O; }

%type order {struct sql_order}
order(A) ::= expression(V) descending(D) nulls(N). { EMPTY(A); ADD(A) = (struct sql_order_term){V, D, N}; }
order(A) ::= order(A) COMMA expression(V) descending(D) nulls(N). { ADD(A) = (struct sql_order_term){V, D, N}; }

%type descending {bool}
descending(A) ::= . { A = false; }
descending(A) ::= ASC. { A = false; }
descending(A) ::= DESC. { A = true; }

%type nulls {enum sql_nulls}
nulls(A) ::= . { A = SQL_NULLS_DEFAULT; }
nulls(A) ::= NULLS FIRST. { A = SQL_NULLS_FIRST; }
nulls(A) ::= NULLS LAST. { A = SQL_NULLS_LAST; }

%type emit {enum sql_emit}
emit(A) ::= . { A = SQL_EMIT_NONE; }
emit(A) ::= EMIT CHANGES. { A = SQL_EMIT_CHANGES; }
emit(A) ::= EMIT FINAL. { A = SQL_EMIT_FINAL; }

%type limit {int64_t}
limit(A) ::= . { A = SQL_UNSET; }
limit(A) ::= LIMIT count(N). { A = N; }

%type offset {int64_t}
offset(A) ::= . { A = 0; }
offset(A) ::= OFFSET count(N). { A = N; }

/* ---- expressions ---- */

%type maybe_expressions {struct sql_nodes}
maybe_expressions(A) ::= . { EMPTY(A); }
maybe_expressions(A) ::= expressions(A).

%type expressions {struct sql_nodes}
expressions(A) ::= expression(X). { EMPTY(A); ADD(A) = X; }
expressions(A) ::= several(A).

%type several {struct sql_nodes}
several(A) ::= expressions(A) COMMA expression(X). { ADD(A) = X; }

expression(A) ::= expression(L) OR expression(R). { A = OPERATOR(OR, L, R); }
expression(A) ::= expression(L) AND expression(R). { A = OPERATOR(AND, L, R); }
expression(A) ::= NOT(T) expression(X). { A = parser_add(p, NODE(NOT, T.text), X); }
expression(A) ::= value(A).
expression(A) ::= value(L) comparison(K) value(R). { A = parser_operator(p, K, L, R); }
expression(A) ::= value(V) IS not(N) NULL. { A = parser_not_if(p, N, OPERATOR(IS_NULL, V, NULL)); }
expression(A) ::= value(L) IS not(N) DISTINCT FROM value(R). { A = parser_not_if(p, N, OPERATOR(DISTINCT, L, R)); }
expression(A) ::= value(V) not(N) BETWEEN value(L) AND value(H). { A = parser_not_if(p, N, parser_add(p, OPERATOR(BETWEEN, V, L), H)); }
expression(A) ::= value(V) not(N) LIKE value(P) escape(E). { A = parser_not_if(p, N, parser_add(p, OPERATOR(LIKE, V, P), E)); }
expression(A) ::= value(V) not(N) IN OPEN expressions(L) CLOSE. { A = parser_not_if(p, N, parser_add_all(p, OPERATOR(IN, V, NULL), L)); }
expression(A) ::= value(V) not(N) IN subquery(Q). { A = parser_not_if(p, N, parser_add_query(p, OPERATOR(IN_QUERY, V, NULL), Q)); }

%type comparison {enum sql_node_kind}
comparison(A) ::= EQ. { A = SQL_NODE_EQUAL; }
comparison(A) ::= NE. { A = SQL_NODE_NOT_EQUAL; }
comparison(A) ::= LT. { A = SQL_NODE_LESS; }
comparison(A) ::= LE. { A = SQL_NODE_LESS_EQUAL; }
comparison(A) ::= GT. { A = SQL_NODE_GREATER; }
comparison(A) ::= GE. { A = SQL_NODE_GREATER_EQUAL; }

%type not {bool}
not(A) ::= . { A = false; }
not(A) ::= NOT. { A = true; }

escape(A) ::= . { A = NULL; }
escape(A) ::= ESCAPE string(E). { A = E; }

value(A) ::= primary(A).
value(A) ::= value(L) CONCAT value(R). { A = OPERATOR(CONCAT, L, R); }
value(A) ::= value(L) PLUS value(R). { A = OPERATOR(ADD, L, R); }
value(A) ::= value(L) MINUS value(R). { A = OPERATOR(SUBTRACT, L, R); }
value(A) ::= value(L) STAR value(R). { A = OPERATOR(MULTIPLY, L, R); }
value(A) ::= value(L) SLASH value(R). { A = OPERATOR(DIVIDE, L, R); }
value(A) ::= value(L) PERCENT value(R). { A = OPERATOR(MODULO, L, R); }
value(A) ::= MINUS(T) value(V). [SIGN] { A = parser_negate(p, T.text, V); }
value(A) ::= PLUS value(V). [SIGN] { A = V; }

string(A) ::= STRING(T). { const char *text = VALUE(T); A = NODE(STRING, T.text); A->literal = SLICE(text); }

primary(A) ::= string(A).
primary(A) ::= NUMBER(T). { A = NODE(NUMBER, T.text); A->literal = T.text; }
primary(A) ::= NULL(T). { A = NODE(NULL, T.text); }
primary(A) ::= TRUE(T). { A = NODE(TRUE, T.text); }
primary(A) ::= FALSE(T). { A = NODE(FALSE, T.text); }
primary(A) ::= name(N). { A = NODE(COLUMN, N.place); A->name = N; }
primary(A) ::= name(Q) DOT name(N). { A = NODE(COLUMN, Q.place); A->qualifier = Q; A->name = N; }
primary(A) ::= primary(V) ARROW name(N). { A = OPERATOR(FIELD, V, NULL); A->name = N; }
primary(A) ::= primary(V) OPEN_BRACKET value(I) CLOSE_BRACKET. { A = OPERATOR(INDEX, V, I); }
primary(A) ::= OPEN(T) expression(X) CLOSE. { A = X; A->place = parser_since(p, T.text); }
primary(A) ::= subquery(Q). { A = parser_add_query(p, NODE(QUERY, Q->place), Q); }
primary(A) ::= EXISTS(T) subquery(Q). { A = parser_add_query(p, NODE(EXISTS, T.text), Q); }
primary(A) ::= CAST(T) OPEN expression(X) AS whole_type(Y) CLOSE. { A = parser_add(p, NODE(CAST, T.text), X); A->type = Y; }
primary(A) ::= name(Y) string(X). { A = parser_add(p, NODE(CAST, Y.place), X); A->type = parser_named_type(p, Y); }
primary(A) ::= ARRAY(T) OPEN_BRACKET maybe_expressions(L) CLOSE_BRACKET. { A = parser_add_all(p, NODE(ARRAY, T.text), L); }
primary(A) ::= constructor(A) CLOSE. { A->place = parser_since(p, A->place); }
primary(A) ::= whens(C) else(X) END. { A = parser_add(p, C, X); }
primary(A) ::= call(A).
primary(A) ::= call(C) OVER OPEN partition_by(P) order_by(O) frame(F) CLOSE. { A = parser_add_over(p, C, &(struct sql_over){P, O, F}); }

constructor(A) ::= empty_map(A).
constructor(A) ::= map(A).
constructor(A) ::= empty_struct(A).
constructor(A) ::= struct(A).

empty_map(A) ::= MAP(T) OPEN. { A = NODE(MAP, T.text); }
open_map(A) ::= empty_map(A).
open_map(A) ::= map(A) COMMA.
map(A) ::= open_map(M) expression(K) ASSIGN expression(V). { A = parser_add(p, parser_add(p, M, K), V); }

empty_struct(A) ::= STRUCT(T) OPEN. { A = NODE(STRUCT, T.text); }
open_struct(A) ::= empty_struct(A).
open_struct(A) ::= struct(A) COMMA.
struct(A) ::= open_struct(M) name(N) ASSIGN expression(V). { A = parser_add(p, M, V); ADD(A->names) = N; }

case(A) ::= CASE(T) WHEN. { A = NODE(CASE, T.text); }
case(A) ::= CASE(T) value(V) WHEN. { A = parser_add(p, NODE(CASE_OF, T.text), V); }
case(A) ::= whens(A) WHEN.
whens(A) ::= case(C) expression(W) THEN expression(T). { A = parser_add(p, parser_add(p, C, W), T); }
else(A) ::= . { A = NULL; }
else(A) ::= ELSE expression(X). { A = X; }

call(A) ::= name(N) OPEN CLOSE. { A = NODE(CALL, N.place); A->name = N; }
call(A) ::= name(N) OPEN STAR CLOSE. { A = NODE(CALL, N.place); A->name = N; }
call(A) ::= name(N) OPEN distinct(D) arguments(L) CLOSE. { A = parser_add_all(p, NODE(CALL, N.place), L); A->name = N; A->is_distinct = D; }
call(A) ::= call(C) WITHIN GROUP OPEN ORDER BY expression(V) descending(D) CLOSE. { A = parser_add_ordered(p, C, V, D); }

%type arguments {struct sql_nodes}
arguments(A) ::= argument(X). { EMPTY(A); ADD(A) = X; }
arguments(A) ::= arguments(A) COMMA argument(X). { ADD(A) = X; }

argument(A) ::= expression(A).
argument(A) ::= primary(X) LAMBDA expression(B). { struct sql_nodes one = {0}; ADD(one) = X; A = parser_lambda(p, X->place, one, B); }
argument(A) ::= OPEN(T) several(L) CLOSE LAMBDA expression(B). { A = parser_lambda(p, T.text, L, B); }

%type frame {struct sql_frame}
frame(A) ::= . { EMPTY(A); }
frame(A) ::= frame_kind(K) bound(F). { A = (struct sql_frame){K, F, 0}; }
frame(A) ::= frame_kind(K) BETWEEN bound(F) AND bound(L). { A = (struct sql_frame){K, F, L}; }

%type frame_kind {enum sql_frame_kind}
frame_kind(A) ::= ROWS. { A = SQL_FRAME_ROWS; }
frame_kind(A) ::= RANGE. { A = SQL_FRAME_RANGE; }

%type bound {int64_t}
bound(A) ::= UNBOUNDED PRECEDING. { A = INT64_MIN; }
bound(A) ::= count(N) PRECEDING. { A = -N; }
bound(A) ::= CURRENT ROW. { A = 0; }
bound(A) ::= count(N) FOLLOWING. { A = N; }
bound(A) ::= UNBOUNDED FOLLOWING. { A = INT64_MAX; }
