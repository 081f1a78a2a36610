/* Parses the flags of a command. A table has one row for each flag; parsing, help and error messages follow
 * from it.
 *
 *     --name value    --name=value    -n value    and the beginning of a name, if only one flag begins so
 *
 * Loop:   any.
 * Memory: values point into argv; lists come from the arena.
 * Always: a flag of Kafka that weir doesn't support is refused with advice on what to do instead. For an
 *         unknown flag, the error names the most similar one. */
#pragma once
#include "base/mem.h"

enum flag_kind {
    FLAG_BOOL,
    FLAG_TEXT,
    FLAG_NUMBER,
    FLAG_LIST,  /* may be repeated, or take several values: --producer-props a=b c=d */
    FLAG_MAYBE, /* may come without a value: then the value is `preset` */
};

struct flag {
    const char *name;
    char letter; /* 0: none */
    enum flag_kind kind;
    const char *value;  /* what the help calls its value */
    const char *preset; /* the default; for FLAG_MAYBE, the value if none is given; NULL: none */
    const char
        *advice;      /* the flag isn't supported, and this sentence says what to do; NULL: it is supported */
    const char *help; /* NULL: left out of the help */
};

struct flag_value {
    bool given;
    const char *text;
    int64_t number;
    const char **list;
    int n;
};

struct flags {
    const struct flag *rows;
    struct flag_value *values; /* one for each row */
    const char **rest;         /* arguments that aren't flags */
    int n_rest;
};

/* The last of `rows` has a NULL name. false: `why` is a sentence. rest_max: the maximum number of arguments that aren't
 * flags; one more is an error. */
bool flags_parse(struct flags *f, const struct flag *rows, int argc, char **argv, int rest_max,
                 struct arena *a, struct bytes *why);
/* These functions need a name that is in the table. */
bool flag_given(const struct flags *f, const char *name);
const char *flag_text(const struct flags *f, const char *name); /* NULL: not given and no default */
int64_t flag_number(const struct flags *f, const char *name);
const struct flag_value *flag_list(const struct flags *f, const char *name);
bool flag_known(const struct flags *f, const char *name); /* the command has such a flag */
/* Replaces the default in the flag's row. */
void flag_preset(struct flags *f, const char *name, const char *text);
/* Sets a flag as if it had been given on the command line. false: `why` is a sentence. */
bool flag_set(struct flags *f, const char *name, const char *text, struct bytes *why);
/* If a flag was given by its older name, copies its value to the new one. */
void flag_renamed(struct flags *f, const char *older, const char *name);

/* The candidate with the most similar spelling. NULL: none is similar. */
const char *nearest(const char *word, const char *const *candidates, int n);

/* Lists the flags of a command with their help, one row each, without headings. The caller drops the table. */
struct table;
void flags_help(const struct flag *rows, struct table *out, struct heap *heap);
