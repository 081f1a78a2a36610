#include "tools/cli/flags.h"
#include "base/check.h"
#include "base/text/text.h"
#include "tools/cli/table.h"
#include <errno.h>
#include <stdlib.h>
#include <strings.h>

static int count_flags(const struct flag *rows)
{
    int n = 0;

    while (rows[n].name)
        n++;
    return n;
}

static const struct flag *find_flag_by_letter(const struct flag *rows, char letter)
{
    for (; rows->name; rows++)
        if (rows->letter == letter)
            return rows;
    return NULL;
}

/* Returns the flag with this name, or else the only flag that begins with it. A prefix needs two
 * characters. */
static const struct flag *find_flag_by_name(const struct flag *rows, const char *name, size_t len)
{
    const struct flag *found = NULL;
    bool several = false;

    for (; rows->name; rows++) {
        if (rows->kind == FLAG_ACTION || strncmp(rows->name, name, len) != 0)
            continue;
        if (strlen(rows->name) == len)
            return rows;
        several = found != NULL;
        found = rows;
    }
    return several || len < 2 ? NULL : found;
}

/* Writes the reason to `why`, with the most similar flag if there is one, and returns false. */
static bool reject_unknown_flag(const struct flag *rows, const char *word, struct arena *a, struct bytes *why)
{
    const char **names = arena_array(a, const char *, count_flags(rows) + 1);
    char *name = arena_str(a, slice_of(word + 2, strcspn(word + 2, "=")));
    int n = 0;

    for (; rows->name; rows++)
        if (rows->kind != FLAG_ACTION)
            names[n++] = rows->name;
    const char *near = word[1] == '-' ? closest_spelling(name, names, n) : NULL;
    bytes_printf(why, "there is no flag %.*s", (int)strcspn(word, "="), word);
    if (near)
        bytes_printf(why, "; did you mean --%s?", near);
    return false;
}

static bool number_parse(const char *text, int64_t *out)
{
    char *end;

    errno = 0;
    *out = strtoll(text, &end, 10);
    return errno == 0 && end != text && *end == 0;
}

static bool value_set(const struct flag *row, struct flag_value *v, const char *text, struct bytes *why)
{
    v->text = text;
    if (row->kind == FLAG_NUMBER && !number_parse(text, &v->number)) {
        bytes_printf(why, "--%s takes a whole number, not \"%s\"", row->name, text);
        return false;
    }
    return true;
}

static bool is_flag(const char *word)
{
    if (strncmp(word, "-- ", 3) == 0) /* SQL that begins with a comment */
        return false;
    return word[0] == '-' && word[1] && !(word[1] >= '0' && word[1] <= '9');
}

/* Returns true if the flag takes a list of NAME=VALUE, and `text` can't be one more of them, because its name
 * would have several words. So in `--define a=b "SELECT 1"`, the statement is the command's own argument. */
static bool ends_settings(const struct flag *row, const char *text)
{
    const char *rest = text + strcspn(text, " \t\n=");

    return row->value && strcmp(row->value, "NAME=VALUE") == 0 && rest[0] &&
           rest[strspn(rest, " \t\n")] != '=';
}

/* Reads the value of the flag argv[*at] into `v`. `joined` is the value if the flag has the form
 * --name=value, and else NULL. If the following arguments are the value, *at advances to the last of them. */
static bool value_consume(const struct flag *row, struct flag_value *v, const char *joined, int argc,
                          char **argv, int *at, struct bytes *why)
{
    bool has_next_value = *at + 1 < argc && !is_flag(argv[*at + 1]);

    v->given = true;
    v->times++;
    if (row->kind == FLAG_BOOL) {
        if (joined)
            bytes_printf(why, "--%s takes no value", row->name);
        return !joined;
    }
    if (joined && row->kind == FLAG_LIST)
        v->list[v->n++] = joined;
    if (joined)
        return value_set(row, v, joined, why);
    if (row->kind == FLAG_MAYBE && !has_next_value)
        return value_set(row, v, row->preset, why);
    /* A required value may begin with a single dash, as in `--key-separator -`. */
    if (!has_next_value && (*at + 1 >= argc || strncmp(argv[*at + 1], "--", 2) == 0)) {
        bytes_printf(why, "--%s needs a value: --%s %s", row->name, row->name, row->value);
        return false;
    }
    if (row->kind == FLAG_LIST) {
        do
            v->list[v->n++] = argv[++*at];
        while (*at + 1 < argc && !is_flag(argv[*at + 1]) && !ends_settings(row, argv[*at + 1]));
        return true;
    }
    return value_set(row, v, argv[++*at], why);
}

/* Parses argv[*at], which is a flag or a positional argument, and the flag's value. */
static bool argument_parse(struct flags *f, int argc, char **argv, int *at, int rest_max, struct arena *a,
                           struct bytes *why)
{
    const char *word = argv[*at];
    const char *equals = strchr(word, '=');
    const size_t len = strcspn(word, "=");
    const struct flag *row = NULL;

    if (!is_flag(word)) {
        if (f->n_rest == rest_max)
            bytes_printf(why, "\"%s\" is an unexpected argument", word);
        else
            f->rest[f->n_rest++] = word;
        return why->len == 0;
    }
    if (word[1] == '-')
        row = find_flag_by_name(f->rows, word + 2, len - 2);
    else if (len == 2)
        row = find_flag_by_letter(f->rows, word[1]);
    if (!row)
        return reject_unknown_flag(f->rows, word, a, why);
    if (row->advice) {
        bytes_printf(why, "--%s isn't supported. %s.", row->name, row->advice);
        return false;
    }
    return value_consume(row, &f->values[row - f->rows], equals ? equals + 1 : NULL, argc, argv, at, why);
}

bool flags_parse(struct flags *f, const struct flag *rows, int argc, char **argv, int rest_max,
                 struct arena *a, struct bytes *why)
{
    int n = count_flags(rows);

    *f = (struct flags){.rows = rows, .values = arena_array(a, *f->values, n + 1)};
    f->rest = arena_array(a, *f->rest, rest_max + 1);
    for (int i = 0; i < n; i++) {
        f->values[i].list = arena_array(a, const char *, argc + 1);
        if (rows[i].preset && rows[i].kind != FLAG_MAYBE)
            ASSERT(value_set(&rows[i], &f->values[i], rows[i].preset, why));
    }
    for (int at = 0; at < argc; at++)
        if (!argument_parse(f, argc, argv, &at, rest_max, a, why))
            return false;
    return true;
}

static struct flag_value *find_flag_value(const struct flags *f, const char *name)
{
    for (int i = 0; f->rows[i].name; i++)
        if (strcmp(f->rows[i].name, name) == 0)
            return &f->values[i];
    ASSERT(!"a flag of the table");
    return NULL;
}

bool flag_is_defined(const struct flags *f, const char *name)
{
    for (int i = 0; f->rows[i].name; i++)
        if (strcmp(f->rows[i].name, name) == 0)
            return true;
    return false;
}

bool flag_set(struct flags *f, const char *name, const char *text, struct bytes *why)
{
    struct flag_value *v = find_flag_value(f, name);

    v->given = true;
    return value_set(&f->rows[v - f->values], v, text, why);
}

bool flag_is_present(const struct flags *f, const char *name)
{
    return flag_is_defined(f, name) && flag_given(f, name);
}

void flag_set_default(struct flags *f, const char *name, const char *text)
{
    if (!flag_given(f, name))
        find_flag_value(f, name)->text = text;
}

bool flag_given(const struct flags *f, const char *name)
{
    return find_flag_value(f, name)->given;
}

const char *flag_text(const struct flags *f, const char *name)
{
    return find_flag_value(f, name)->text;
}

int64_t flag_number(const struct flags *f, const char *name)
{
    return find_flag_value(f, name)->number;
}

const struct flag_value *flag_list(const struct flags *f, const char *name)
{
    return find_flag_value(f, name);
}

void flag_apply_alias(struct flags *f, const char *older, const char *name)
{
    if (flag_given(f, older))
        *find_flag_value(f, name) = *find_flag_value(f, older);
}

void flags_build_help_table(const struct flag *rows, struct table *out, struct arena *a)
{
    table_init(out, a->heap, 2, PAD_LIST);
    for (; rows->name; rows++) {
        char left[128], letter[8] = "";

        if (!rows->help || rows->advice)
            continue;
        if (rows->letter)
            snprintf(letter, sizeof(letter), "-%c, ", rows->letter);
        const char *dashes = rows->kind == FLAG_ACTION ? "" : "--";
        const char *blank = rows->value ? " " : "";
        snprintf(left, sizeof(left), "  %s%s%s%s%s", letter, dashes, rows->name, blank, rows->value ?: "");
        table_cell(out, left);
        if (rows->preset && *rows->preset)
            table_cell(out, arena_printf(a, "%s (default: %s)", rows->help, rows->preset));
        else
            table_cell(out, rows->help);
    }
}
