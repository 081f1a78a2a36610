/* A statement as the parser gives it. No name is resolved, and no type is checked.
 *
 * Memory: the tree lies in an arena, and never changes. Each `place` points into the statement's text.
 * Always: what the text leaves out is zero. The tree is at most SQL_DEPTH_MAX levels deep, and no name has a NUL. */
#pragma once
#include "sql/types/type.h"

struct sql_name {
    const char *text;    /* in upper case, unless it has quotes */
    const char *written; /* in the user's case; NULL if it has quotes */
    struct slice place;
};
struct sql_names {
    VECTOR(struct sql_name);
};
struct sql_nodes {
    VECTOR(const struct sql_node *);
};

/* ---- expressions ---- */

/* The comments name the fields that are set, and then the operands. */
enum sql_node_kind {
    SQL_NODE_NULL,
    SQL_NODE_TRUE,
    SQL_NODE_FALSE,
    SQL_NODE_NUMBER,  /* literal, with its minus sign: 1, 1.50 or 1e3 */
    SQL_NODE_STRING,  /* literal, without quotes */
    SQL_NODE_COLUMN,  /* name, [qualifier]. Also a lambda's parameter, or a unit such as DAYS */
    SQL_NODE_STAR,    /* [qualifier]; [the struct of x->*]. Only as a whole item of SELECT */
    SQL_NODE_FIELD,   /* name; the struct */
    SQL_NODE_INDEX,   /* the array or map, the index */
    SQL_NODE_CALL,    /* name, [is_distinct], [over]; the arguments. COUNT(*) has none */
    SQL_NODE_LAMBDA,  /* names; the body. Only as an argument */
    SQL_NODE_CAST,    /* type; the value */
    SQL_NODE_ARRAY,   /* the elements */
    SQL_NODE_MAP,     /* key, value, key, value… */
    SQL_NODE_STRUCT,  /* names; their values */
    SQL_NODE_CASE,    /* when, then, when, then…, [else] */
    SQL_NODE_CASE_OF, /* the value, and then the same */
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
    SQL_NODE_BETWEEN,  /* the value, the lowest, the highest */
    SQL_NODE_LIKE,     /* the value, the pattern, [the escape] */
    SQL_NODE_IN,       /* the value, and then the list */
    SQL_NODE_NOT,      /* also around the five above and IN_QUERY, for IS NOT NULL, NOT LIKE and so on */
    SQL_NODE_AND,      /* two or more */
    SQL_NODE_OR,       /* two or more */
    SQL_NODE_IN_QUERY, /* query; the value */
    SQL_NODE_EXISTS,   /* query */
    SQL_NODE_QUERY,    /* query */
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
        int64_t start, end; /* negative: PRECEDING; 0: CURRENT ROW; INT64_MIN and INT64_MAX: UNBOUNDED */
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

/* A duration is at most 2^53 ms. */
struct sql_window {
    enum sql_window_kind {
        SQL_WINDOW_NONE,
        SQL_WINDOW_TUMBLING,
        SQL_WINDOW_HOPPING,
        SQL_WINDOW_SESSION
    } kind;
    int64_t size_ms;                /* above 0; of a session: the gap */
    int64_t advance_ms;             /* 1 to size_ms; only a hopping window's may be less than that */
    int64_t retention_ms, grace_ms; /* or SQL_UNSET */
    struct slice place;
};

struct sql_within {
    int64_t before_ms, after_ms;
    int64_t grace_ms;   /* or SQL_UNSET */
    struct slice place; /* null: the join has no WITHIN */
};

/* A source in FROM, and how it is joined with those before it. */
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
    bool keeps_case; /* sql_expand_items() took the alias from a sampled field */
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

    /* Either two queries are combined… */
    enum sql_combination { SQL_SINGLE, SQL_UNION, SQL_UNION_ALL, SQL_INTERSECT, SQL_EXCEPT } combination;
    const struct sql_select *left, *right;
    /* …or it is a single one. */
    bool is_distinct;
    struct sql_items items;
    struct sql_froms from;
    struct sql_window window;
    const struct sql_node *where, *having;
    struct sql_nodes group_by, partition_by;

    struct sql_order order_by;
    enum sql_emit { SQL_EMIT_NONE, SQL_EMIT_CHANGES, SQL_EMIT_FINAL } emit;
    int64_t limit; /* or SQL_UNSET */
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
    struct sql_name name; /* in upper case; none comes twice */
    const char *value;    /* a string without its quotes, a number, "true" or "false" */
    struct slice value_place;
};
struct sql_properties {
    VECTOR(struct sql_property);
};
struct sql_rows {
    VECTOR(struct sql_nodes);
};

/* The comments name the fields that may be set. */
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
    SQL_STATEMENT_EXPLAIN,           /* explained, or the name of a query */
    SQL_STATEMENT_PRINT,             /* name, from_beginning, interval, limit */
    SQL_STATEMENT_PAUSE,             /* name; none: ALL */
    SQL_STATEMENT_RESUME,            /* the same; value, after ACCEPT GAP */
    SQL_STATEMENT_TERMINATE,         /* name; none: ALL */
    SQL_STATEMENT_SET,               /* name, value; UNSET has no value */
    SQL_STATEMENT_DEFINE,            /* name, value; UNDEFINE has no value */
    SQL_STATEMENT_RUN_SCRIPT,        /* value */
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
    struct slice text; /* from its first token to its last, without the semicolon */
    struct sql_name name;
    bool is_table, replaces, is_source, deletes_topic, is_extended, from_beginning;
    bool is_conditional; /* IF [NOT] EXISTS */
    bool names_topic;    /* INSERT INTO RECORDS('topic') */
    struct sql_definitions columns;
    struct sql_properties properties;
    const struct sql_select *query;
    const struct sql_type *type;
    struct sql_names names;
    struct sql_rows rows;
    enum sql_list list;
    const struct sql_statement *explained;
    int64_t interval, limit; /* of PRINT: or SQL_UNSET */
    const char *value;
};

/* How well a name in a query fits a field. The best fit counts, and two of those are ambiguous. */
enum sql_fit { SQL_FIT_NONE, SQL_FIT_OTHER_CASE, SQL_FIT_EXACT };
enum sql_fit sql_name_fit(struct sql_name name, const struct sql_field *field);
