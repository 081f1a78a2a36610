/* Parses the flags of a command. A table has one row for each flag; parsing, help and error messages follow
 * from it.
 *
 *     --name value    --name=value    -n value    a name may be abbreviated to a unique prefix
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
    FLAG_MAYBE, /* the value is optional; without a value, the flag gets `preset` */
    /* Not a flag, but a word that says what the command does, as in `cluster unregister`; only the help uses
     * such rows. */
    FLAG_ACTION,
};

struct flag {
    const char *name;
    char letter; /* the flag's one-letter form; 0 if it has none */
    enum flag_kind kind;
    const char *value;  /* the value's placeholder in the help, such as FILE */
    const char *preset; /* the default, or NULL; for FLAG_MAYBE, the value if the flag is given without one */
    /* If not NULL, weir doesn't support this flag, and this sentence tells the user what to do instead. */
    const char *advice;
    const char *help; /* NULL leaves the flag out of the help */
};

/* clang-format off */
#define ACTION(word, help) {word, 0, FLAG_ACTION, NULL, NULL, NULL, help}
/* clang-format on */

struct flag_value {
    bool given;
    int times; /* how often the flag occurs on the command line */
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

/* Parses the command line by the table `rows`, which ends with a NULL name. `rest_max` is the maximum number
 * of positional arguments. On an error, returns false and writes a message to `why`. */
bool flags_parse(struct flags *f, const struct flag *rows, int argc, char **argv, int rest_max,
                 struct arena *a, struct bytes *why);
/* Returns true if the user has given the flag. Here, and for flag_text(), flag_number() and flag_list(),
 * `name` must be one of the command's flags. */
bool flag_given(const struct flags *f, const char *name);
/* Returns the flag's value, or else its default. Returns NULL if the flag wasn't given and has no default. */
const char *flag_text(const struct flags *f, const char *name);
int64_t flag_number(const struct flags *f, const char *name);
const struct flag_value *flag_list(const struct flags *f, const char *name);
bool flag_is_defined(const struct flags *f, const char *name); /* true if the command has this flag */
/* True if the command has this flag, and it was given. */
bool flag_is_present(const struct flags *f, const char *name);
/* Makes `text` the flag's default, in place of the default in the flag's row. */
void flag_set_default(struct flags *f, const char *name, const char *text);
/* Sets a flag as if it had been given on the command line. On an error, returns false and writes a message to
 * `why`. */
bool flag_set(struct flags *f, const char *name, const char *text, struct bytes *why);
/* If a flag was given under its older name `older`, copies the value to the flag `name`. */
void flag_apply_alias(struct flags *f, const char *older, const char *name);

/* Builds a table for --help, with one row for each action and flag of a command, and no headings. The caller
 * drops the table. */
struct table;
void flags_build_help_table(const struct flag *rows, struct table *out, struct arena *a);
