#include "tools/cli/short_form.h"
#include "base/containers/vector.h"
#include "base/text/text.h"
#include "tools/cli/table.h"

/* A short form: `weir COMMAND ACTION NAME` stands for `weir COMMAND --ACTION --NAME_FLAG NAME`. */
static const struct form {
    const char *command;
    const char *action;    /* the first word, and the flag that it sets; NULL if the command has no actions */
    const char *name_flag; /* the flag that gets the other words; NULL if no words may follow */
    const char *name;      /* the placeholder for those words in the help */
    const char *delegate;  /* the command that gets all other actions; only in a command's first row */
} forms[] = {
/* clang-format off */
#define GROUP_FORMS(command)                             \
    {command, "list", NULL, NULL, NULL},                 \
    {command, "describe", "group", "GROUP...", NULL},    \
    {command, "delete", "group", "GROUP...", NULL},      \
    {command, "reset-offsets", "group", "GROUP", NULL},  \
    {command, "delete-offsets", "group", "GROUP", NULL}
    {"topics", "list", NULL, NULL, NULL},
    {"topics", "create", "topic", "TOPIC", NULL},
    {"topics", "describe", "topic", "TOPIC", NULL},
    {"topics", "alter", "topic", "TOPIC", NULL},
    {"topics", "delete", "topic", "TOPIC", NULL},
    {"produce", NULL, "topic", "TOPIC", NULL},
    {"consume", NULL, "topic", "TOPIC", NULL},
    {"share-consume", NULL, "topic", "TOPIC", NULL},
    {"groups", "list", NULL, NULL, "consumer-groups"},
    GROUP_FORMS("consumer-groups"),
    {"consumer-groups", "watch", "group", "GROUP...", NULL},
    {"consumer-groups", "validate-regex", "validate-regex", "REGEX", NULL},
    GROUP_FORMS("share-groups"),
    GROUP_FORMS("streams-groups"),
    {"users", "list", NULL, NULL, NULL},
    {"users", "describe", "user", "USER", NULL},
    {"users", "create", "user", "USER", NULL},
    {"users", "set-password", "user", "USER", NULL},
    {"users", "delete", "user", "USER", NULL},
    {"acls", "list", "principal", "[USER...]", NULL},
    {"acls", "add", "allow-principal", "USER...", NULL},
    {"acls", "remove", "allow-principal", "USER...", NULL},
    {"quotas", "list", "user", "[USER]", NULL},
    {"quotas", "set", "user", "USER QUOTA=VALUE...", NULL},
    {"quotas", "delete", "user", "USER [QUOTA...]", NULL},
    {"profiles", "list", NULL, NULL, NULL},
    {"profiles", "add", "name", "NAME", NULL},
    {"profiles", "remove", "name", "NAME", NULL},
    {0},
    /* clang-format on */
};

#define DEFAULT_ACTION "list"

/* Other words that people guess. A word that is no action of the command stands for the first of these actions
 * that the command has. */
static const struct {
    const char *word, *actions[2];
} synonyms[] = {
    {"add", {"create", "set"}},
    {"create", {"add", "set"}},
    {"set", {"alter", "set-password"}},
    {"alter", {"set", "set-password"}},
    {"passwd", {"set-password"}},
    {"delete", {"remove"}},
    {"remove", {"delete"}},
    {"show", {"describe", "list"}},
    {"get", {"describe", "list"}},
    {"describe", {"list"}},
    {"ls", {"list"}},
};

/* Returns the command's next form after `after`, or its first form if `after` is NULL. Returns NULL at the
 * end. */
static const struct form *next_form(const char *command, const struct form *after)
{
    for (const struct form *form = after ? after + 1 : forms; form->command; form++)
        if (strcmp(form->command, command) == 0)
            return form;
    return NULL;
}

static const struct form *find_form_by_action(const char *command, const char *word)
{
    for (const struct form *form = NULL; (form = next_form(command, form));)
        if (form->action && strcmp(form->action, word) == 0)
            return form;
    return NULL;
}

static const struct form *find_form_by_word(const char *command, const char *word)
{
    const struct form *form = find_form_by_action(command, word);

    for (size_t i = 0; i < sizeof(synonyms) / sizeof(synonyms[0]); i++)
        for (int k = 0; !form && k < 2 && strcmp(synonyms[i].word, word) == 0; k++)
            form = find_form_by_action(command, synonyms[i].actions[k] ?: "");
    return form;
}

/* Returns true if the form's action stands for a flag without a value, such as --list. That isn't so if the
 * form has no action, or if the action's flag takes the name itself, as in --validate-regex REGEX. */
static bool has_action_flag(const struct form *form)
{
    return form->action && !(form->name_flag && strcmp(form->action, form->name_flag) == 0);
}

bool short_form_exists(const char *command)
{
    return next_form(command, NULL) != NULL;
}

/* ---- parsing ---- */

/* Finds the form that the user means. If the first word is an action, that word decides, and is removed from
 * f->rest. Otherwise a flag such as --describe decides. Without any action, the command lists; but if the
 * user has named a topic or group, the action is missing, and the result is NULL. */
static const struct form *take_action(struct flags *f, const char *command)
{
    const struct form *form = f->n_rest ? find_form_by_word(command, f->rest[0]) : NULL;
    bool has_name = f->n_rest > 0;

    if (form) {
        f->rest++;
        f->n_rest--;
        return form;
    }
    while ((form = next_form(command, form))) {
        if (!form->action || flag_given(f, form->action))
            return form;
        has_name |= form->name_flag && flag_given(f, form->name_flag);
    }
    form = find_form_by_action(command, DEFAULT_ACTION);

    const bool narrows_list = f->n_rest == 0 && form->name_flag && flag_given(f, form->name_flag);

    return has_name && !narrows_list ? NULL : form;
}

static bool reject_unknown_action(const char *command, const char *word, struct arena *a, struct bytes *why)
{
    VECTOR(const char *) actions = {0};

    for (const struct form *form = NULL; (form = next_form(command, form));)
        *vector_add(a, &actions) = form->action;
    const char *near = closest_spelling(word, actions.v, actions.n);
    bytes_printf(why, "there is no action \"%s\"; ", word);
    if (near)
        bytes_printf(why, "did you mean \"%s\"?", near);
    for (int i = 0; !near && i < actions.n; i++)
        bytes_printf(why, "%s%s", i ? ", " : "the actions are ", actions.v[i]);
    return false;
}

/* Refuses a space in place of a hyphen: `delete offsets billing` would delete the groups "offsets" and
 * "billing". */
static bool check_hyphen(const struct form *form, const char *word, struct arena *a, struct bytes *why)
{
    const char *joined = arena_printf(a, "%s-%s", form->action, word);

    if (!find_form_by_action(form->command, joined))
        return true;
    bytes_printf(why, "did you mean \"%s\", or --%s %s?", joined, form->name_flag, word);
    return false;
}

/* Makes `word` a value of the flag, such as --topic. Returns false if `flag` is NULL, or if the flag has its
 * value already and isn't a list. */
static bool add_name(struct flags *f, const char *flag, const char *word, struct bytes *why)
{
    for (int i = 0; flag && f->rows[i].name; i++) {
        struct flag_value *v = &f->values[i];

        if (strcmp(f->rows[i].name, flag) == 0 && (!v->given || f->rows[i].kind == FLAG_LIST)) {
            v->list[v->n++] = word;
            return flag_set(f, flag, word, why);
        }
    }
    bytes_printf(why, "\"%s\" is an unexpected argument", word);
    return false;
}

bool short_form_parse(struct flags *f, const char *command, const struct flag *rows, int argc, char **argv,
                      struct arena *a, struct bytes *why)
{
    if (!flags_parse(f, rows, argc, argv, argc, a, why))
        return false;
    const struct form *form = take_action(f, command);
    if (!form) /* without words, the command itself says which flag it misses */
        return f->n_rest == 0 || reject_unknown_action(command, f->rest[0], a, why);
    if (form->action && f->n_rest > 0 && !check_hyphen(form, f->rest[0], a, why))
        return false;
    for (int i = 0; i < f->n_rest; i++)
        if (!add_name(f, form->name_flag, f->rest[i], why))
            return false;
    return !has_action_flag(form) || flag_set(f, form->action, NULL, why);
}

bool short_form_has_name(const struct flags *f)
{
    return f->n_rest > 0;
}

const char *short_form_delegate(const char *command)
{
    const struct form *first = next_form(command, NULL);

    return first ? first->delegate : NULL;
}

bool short_form_is_delegated(const char *command, const struct flag *rows, int argc, char **argv,
                             struct arena *a)
{
    struct flags f;
    struct bytes why;

    bytes_init(&why, a->heap);
    (void)flags_parse(&f, rows, argc, argv, argc, a, &why); /* the chosen command reports errors */
    bytes_drop(&why);
    return f.n_rest > 0 && !find_form_by_action(command, f.rest[0]);
}

/* ---- texts ---- */

static const char *prefixed_or_empty(struct arena *a, const char *prefix, const char *word)
{
    return word ? arena_printf(a, "%s%s", prefix, word) : "";
}

static void add_help_row(const char *command, const struct form *form, struct table *out, struct arena *a)
{
    const char *name = prefixed_or_empty(a, " ", form->name);

    if (form == find_form_by_action(command, DEFAULT_ACTION) && !form->name)
        table_cell(out, arena_printf(a, "  weir %s [%s]", command, form->action));
    else
        table_cell(out,
                   arena_printf(a, "  weir %s%s%s", command, prefixed_or_empty(a, " ", form->action), name));
    table_cell(out, arena_printf(a, "weir %s%s%s%s", form->command,
                                 prefixed_or_empty(a, " --", has_action_flag(form) ? form->action : NULL),
                                 prefixed_or_empty(a, " --", form->name_flag), name));
}

void short_form_build_help_table(const char *command, struct table *out, struct arena *a)
{
    const char *delegate = short_form_delegate(command);

    table_init(out, a->heap, 2, PAD_LIST);
    for (const struct form *form = NULL; (form = next_form(command, form));)
        add_help_row(command, form, out, a);
    for (const struct form *form = NULL; delegate && (form = next_form(delegate, form));)
        if (!find_form_by_action(command, form->action))
            add_help_row(command, form, out, a);
}

const char *missing_topic_text(struct arena *a, const char *name, const char *const *topics, int n)
{
    const char *near = closest_spelling(name, topics, n);

    if (near && strcmp(near, name) != 0)
        return arena_printf(a, "there is no topic %s; did you mean %s?", name, near);
    return arena_printf(
        a, "there is no topic %s; `weir topics` lists all topics, and `weir topics create %s` creates it",
        name, name);
}
