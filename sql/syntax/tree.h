/* The syntax tree of a SQL statement, as the parser builds it. No name is resolved yet, and no type is
 * checked.
 *
 * Memory: the tree is allocated in an arena, and never changes. Each field `place` points to the element's
 *         text within the statement.
 * Always: a field for something that the statement leaves out is zero. The tree is at most SQL_DEPTH_MAX
 *         levels deep, and no name contains a NUL. */
#pragma once
#include "sql/types/type.h"

struct sql_name {
    const char *text;    /* the name in upper case, or as written if it is quoted */
    const char *written; /* the name as the user wrote it; NULL if the name is quoted */
    struct slice place;
};
struct sql_names {
    VECTOR(struct sql_name);
};
struct sql_nodes {
    VECTOR(const struct sql_node *);
};

/* ---- expressions ---- */

/* The kinds of nodes in an expression. Each comment says which fields of struct sql_node are set, and what
 * the node's operands are. Parts in brackets are optional. */
enum sql_node_kind {
    SQL_NODE_NULL,
    SQL_NODE_TRUE,
    SQL_NODE_FALSE,
    SQL_NODE_NUMBER, /* sets `literal`, including a minus sign: 1, 1.50 or 1e3 */
    SQL_NODE_STRING, /* sets `literal`, without the quotes */
    /* Sets `name`, [`qualifier`]. Also stands for a lambda's parameter, or a unit such as DAYS. */
    SQL_NODE_COLUMN,
    SQL_NODE_STAR,    /* sets [`qualifier`]; operand: [the struct of x->*]. Only as a whole item of SELECT */
    SQL_NODE_FIELD,   /* sets `name`; operand: the struct */
    SQL_NODE_INDEX,   /* operands: the array or map, and the index */
    SQL_NODE_CALL,    /* sets `name`, [`is_distinct`], [`over`]; operands: the arguments. COUNT(*) has none */
    SQL_NODE_LAMBDA,  /* sets `names`; operand: the body. Only as a function's argument */
    SQL_NODE_CAST,    /* sets `type`; operand: the value */
    SQL_NODE_ARRAY,   /* operands: the elements */
    SQL_NODE_MAP,     /* operands: key, value, key, value… */
    SQL_NODE_STRUCT,  /* sets `names`; operands: the value for each name */
    SQL_NODE_CASE,    /* operands: when, then, when, then…, [else] */
    SQL_NODE_CASE_OF, /* operands: the value to compare, and then those of SQL_NODE_CASE */
    SQL_NODE_NEGATE,
    SQL_NODE_ADD,
    SQL_NODE_SUBTRACT,
    SQL_NODE_MULTIPLY,
    SQL_NODE_DIVIDE,
    SQL_NODE_MODULO,
    SQL_NODE_CONCAT,
    SQL_NODE_EQUAL,
    SQL_NODE_NOT_EQUAL,
    SQL_NODE_LESS,
    SQL_NODE_LESS_EQUAL,
    SQL_NODE_GREATER,
    SQL_NODE_GREATER_EQUAL,
    SQL_NODE_DISTINCT, /* IS DISTINCT FROM */
    SQL_NODE_IS_NULL,
    SQL_NODE_BETWEEN,  /* operands: the value, the lower bound, the upper bound */
    SQL_NODE_LIKE,     /* operands: the value, the pattern, [the escape character] */
    SQL_NODE_IN,       /* operands: the value, and then the list's items */
    SQL_NODE_NOT,      /* also wraps the five kinds above and IN_QUERY, for IS NOT NULL, NOT LIKE and so on */
    SQL_NODE_AND,      /* has two or more operands */
    SQL_NODE_OR,       /* has two or more operands */
    SQL_NODE_IN_QUERY, /* sets `query`; operand: the value to look for */
    SQL_NODE_EXISTS,   /* sets `query` */
    SQL_NODE_QUERY,    /* sets `query` */
};

struct sql_order_term {
    const struct sql_node *value;
    bool is_descending;
    enum sql_nulls { SQL_NULLS_DEFAULT, SQL_NULLS_FIRST, SQL_NULLS_LAST } nulls;
};
struct sql_order {
    VECTOR(struct sql_order_term);
};

struct sql_over {
    struct sql_nodes partition_by;
    struct sql_order order_by;
    struct sql_frame {
        enum sql_frame_kind { SQL_FRAME_DEFAULT, SQL_FRAME_ROWS, SQL_FRAME_RANGE } kind;
        /* Negative for PRECEDING, 0 for CURRENT ROW, INT64_MIN or INT64_MAX for UNBOUNDED. */
        int64_t start, end;
    } frame;
};

struct sql_node {
    enum sql_node_kind kind;
    struct slice place;
    int depth;
    struct sql_nodes operands;
    struct slice literal;
    struct sql_name name, qualifier;
    struct sql_names names;
    const struct sql_type *type;
    bool is_distinct;
    const struct sql_over *over;
    const struct sql_select *query;
};

/* ---- queries ---- */

#define SQL_UNSET INT64_C(-1)

/* A WINDOW clause. Each duration is at most 2^53 ms. */
struct sql_window {
    enum sql_window_kind {
        SQL_WINDOW_NONE,
        SQL_WINDOW_TUMBLING,
        SQL_WINDOW_HOPPING,
        SQL_WINDOW_SESSION
    } kind;
    int64_t size_ms;                /* above 0; for a session window, the gap of inactivity */
    int64_t advance_ms;             /* from 1 to size_ms; less than size_ms only for a hopping window */
    int64_t retention_ms, grace_ms; /* SQL_UNSET if not given */
    struct slice place;
};

struct sql_within {
    int64_t before_ms, after_ms;
    int64_t grace_ms;   /* SQL_UNSET if not given */
    struct slice place; /* null if the join has no WITHIN */
};

/* One source in a FROM clause, and how that source is joined with the sources before it. */
struct sql_from {
    enum sql_from_kind {
        SQL_FROM_NAME,    /* a query of WITH, a stream, a table or a topic */
        SQL_FROM_LATEST,  /* LATEST('topic'): the topic as a table */
        SQL_FROM_RECORDS, /* RECORDS('topic'): each record as a row, also tombstones */
        SQL_FROM_QUERY,
    } kind;
    struct sql_name name, alias;
    const struct sql_select *query;
    enum sql_join_kind {
        SQL_JOIN_NONE,
        SQL_JOIN_INNER,
        SQL_JOIN_LEFT,
        SQL_JOIN_RIGHT,
        SQL_JOIN_FULL,
        SQL_JOIN_CROSS
    } join;
    struct sql_within within;
    const struct sql_node *on;
    struct slice place;
};
struct sql_froms {
    VECTOR(struct sql_from);
};
struct sql_item {
    const struct sql_node *value;
    struct sql_name alias;
    /* The alias is a field's name as spelled in sampled records; sql_expand_items() sets this. */
    bool keeps_case;
};
struct sql_items {
    VECTOR(struct sql_item);
};
struct sql_named_query {
    struct sql_name name;
    const struct sql_select *query;
};
struct sql_named_queries {
    VECTOR(struct sql_named_query);
};

struct sql_select {
    struct slice place;
    int depth;
    struct sql_named_queries with;

    /* Unless `combination` is SQL_SINGLE, this query combines the two queries `left` and `right`. */
    enum sql_combination { SQL_SINGLE, SQL_UNION, SQL_UNION_ALL, SQL_INTERSECT, SQL_EXCEPT } combination;
    const struct sql_select *left, *right;
    /* The clauses of a single SELECT, for SQL_SINGLE. */
    bool is_distinct;
    struct sql_items items;
    struct sql_froms from;
    struct sql_window window;
    const struct sql_node *where, *having;
    struct sql_nodes group_by, partition_by;

    struct sql_order order_by;
    enum sql_emit { SQL_EMIT_NONE, SQL_EMIT_CHANGES, SQL_EMIT_FINAL } emit;
    int64_t limit; /* SQL_UNSET if there is no LIMIT */
    int64_t offset;
};

/* ---- statements ---- */

struct sql_column_definition {
    struct sql_name name;
    const struct sql_type *type;
    enum sql_constraint { SQL_PLAIN, SQL_KEY, SQL_PRIMARY_KEY, SQL_ALL_HEADERS, SQL_ONE_HEADER } constraint;
    const char *header;
};
struct sql_definitions {
    VECTOR(struct sql_column_definition);
};
struct sql_property {
    struct sql_name name; /* in upper case; no name occurs twice in a statement's properties */
    const char *value;    /* a string without its quotes, a number, "true" or "false" */
    struct slice value_place;
};
struct sql_properties {
    VECTOR(struct sql_property);
};
struct sql_rows {
    VECTOR(struct sql_nodes);
};

/* The kinds of statements. Each comment lists the fields of struct sql_statement that this kind may set. */
enum sql_statement_kind {
    SQL_STATEMENT_NONE,        /* the text has only blanks, comments and semicolons */
    SQL_STATEMENT_QUERY,       /* query */
    SQL_STATEMENT_CREATE,      /* name, is_table, replaces, is_source, is_conditional, columns, properties */
    SQL_STATEMENT_CREATE_AS,   /* name, is_table, replaces, is_conditional, properties, query */
    SQL_STATEMENT_ALTER,       /* name, is_table, columns */
    SQL_STATEMENT_DROP,        /* name, is_table, is_conditional, deletes_topic */
    SQL_STATEMENT_CREATE_TYPE, /* name, is_conditional, type */
    SQL_STATEMENT_DROP_TYPE,   /* name, is_conditional */
    SQL_STATEMENT_INSERT_VALUES,     /* name, names, rows */
    SQL_STATEMENT_INSERT_QUERY,      /* name, properties, query */
    SQL_STATEMENT_SHOW,              /* list, is_extended. DESCRIBE STREAMS is SHOW STREAMS EXTENDED */
    SQL_STATEMENT_DESCRIBE,          /* name, is_extended */
    SQL_STATEMENT_DESCRIBE_FUNCTION, /* name */
    SQL_STATEMENT_EXPLAIN,           /* `explained` for a statement, or else `name` for a query's id */
    SQL_STATEMENT_PRINT,             /* name, from_beginning, interval, limit */
    SQL_STATEMENT_PAUSE,             /* name, which is unset for PAUSE ALL */
    SQL_STATEMENT_RESUME,            /* name, which is unset for RESUME ALL; value, for ACCEPT GAP */
    SQL_STATEMENT_TERMINATE,         /* name, which is unset for TERMINATE ALL */
    SQL_STATEMENT_SET,               /* name, value; UNSET has no value */
    SQL_STATEMENT_DEFINE,            /* name, value; UNDEFINE has no value */
    SQL_STATEMENT_RUN_SCRIPT,        /* value */
    SQL_STATEMENT_ASSERT_TOPIC,      /* name, is_negated, properties, timeout_ms */
    SQL_STATEMENT_ASSERT_SCHEMA, /* name, which is the subject and may be unset; schema_id, is_negated, timeout_ms */
    SQL_STATEMENT_KINDS
};

enum sql_list {
    SQL_LIST_TOPICS,
    SQL_LIST_ALL_TOPICS,
    SQL_LIST_STREAMS,
    SQL_LIST_TABLES,
    SQL_LIST_QUERIES,
    SQL_LIST_FUNCTIONS,
    SQL_LIST_TYPES,
    SQL_LIST_PROPERTIES,
    SQL_LIST_VARIABLES,
    SQL_LISTS
};

struct sql_statement {
    enum sql_statement_kind kind;
    struct slice text; /* the statement from its first token to its last, without the semicolon */
    struct sql_name name;
    bool is_table, replaces, is_source, deletes_topic, is_extended, from_beginning;
    bool is_conditional; /* the statement has IF [NOT] EXISTS */
    bool names_topic;    /* the statement is INSERT INTO RECORDS('topic') */
    bool is_negated;     /* the statement is ASSERT NOT EXISTS */
    struct sql_definitions columns;
    struct sql_properties properties;
    const struct sql_select *query;
    const struct sql_type *type;
    struct sql_names names;
    struct sql_rows rows;
    enum sql_list list;
    const struct sql_statement *explained;
    int64_t interval, limit; /* PRINT's INTERVAL and LIMIT; SQL_UNSET if not given */
    int64_t timeout_ms;      /* SQL_UNSET if not given */
    int32_t schema_id;       /* 0 if not given */
    const char *value;
};

/* How well a name in a query matches a field. The field with the best match is chosen. If two fields share
 * the best match, the name is ambiguous. */
enum sql_fit { SQL_FIT_NONE, SQL_FIT_OTHER_CASE, SQL_FIT_EXACT };
enum sql_fit sql_name_fit(struct sql_name name, const struct sql_field *field);
