/* Matches the arguments of a call with a signature of functions.def, such as
 *
 *     (a ARRAY<T>, [x T?...]) -> T | (n CONSTANT INTEGER) -> STRING
 *
 * The first form that fits counts. [x] may be left out, x... may be repeated, and x? may be NULL; any other
 * NULL gives NULL without a call, or makes an aggregate skip the row. A type is a kind, one of the variables
 * below, or ANY, MOMENT or UNIT. */
#include "base/text/text.h"
#include "sql/functions/builtin.h"

#define KIND(name) (1u << SQL_##name)

/* A variable stands for the common type of all arguments in its places. */
static const struct {
    const char *name;
    unsigned kinds;
    enum sql_kind for_null;
} variables[] = {
    {"T", ~0u, SQL_NULL},
    {"K", ~0u, SQL_STRING},
    {"TEXT", KIND(STRING) | KIND(BYTES), SQL_STRING},
    {"WHOLE", KIND(INTEGER) | KIND(BIGINT), SQL_INTEGER},
    {"NUMBER", KIND(INTEGER) | KIND(BIGINT) | KIND(DECIMAL) | KIND(DOUBLE), SQL_INTEGER},
    {"DECIMAL", KIND(DECIMAL), SQL_BIGINT},
};
enum { VARIABLES = sizeof(variables) / sizeof(variables[0]), PARAMETERS_MAX = 6 };

/* For each kind of parameter, the other kinds that are cast to it implicitly. Whole numbers in sample records
 * become BIGINTs, so a BIGINT must serve as an INTEGER. */
static const unsigned also_accepted[SQL_KINDS] = {
    [SQL_INTEGER] = KIND(BIGINT),
    [SQL_BIGINT] = KIND(INTEGER),
    [SQL_DOUBLE] = KIND(INTEGER) | KIND(BIGINT) | KIND(DECIMAL),
    [SQL_DATE] = KIND(STRING),
    [SQL_TIME] = KIND(STRING),
    [SQL_TIMESTAMP] = KIND(STRING) | KIND(DATE),
};

/* One alternative of a signature, while a call is matched with it. Types point into the signature's text. */
struct form {
    struct arena *arena;
    struct parameter {
        struct sql_parameter bound;
        const char *type;
        bool is_constant;
    } parameters[PARAMETERS_MAX];
    int n, n_required;
    int repeated; /* the index of the parameter that may be repeated, or -1 */
    const char *result;
    const struct sql_type *variables[VARIABLES]; /* the common type so far; NULL if no argument has set it */
};

static bool take(const char **at, const char *text)
{
    bool found = strncmp(*at, text, strlen(text)) == 0;

    *at += found ? strlen(text) : 0;
    return found;
}

static struct slice take_word(const char **at)
{
    struct slice word = slice_of(*at, strcspn(*at, " <>,?.])"));

    *at += word.len;
    return word;
}

/* Parses the form that begins at `at`. Signatures come only from functions.def, so nothing is checked. */
static struct form read_form(struct arena *a, const char *at)
{
    struct form form = {.arena = a, .repeated = -1};

    for (take(&at, "("); !take(&at, ") -> "); form.n++) {
        struct parameter *p = &form.parameters[form.n];

        form.n_required += !take(&at, "[");
        p->bound.name = take_word(&at);
        take(&at, " ");
        p->is_constant = take(&at, "CONSTANT ");
        p->type = at;
        take_word(&at);
        if (*at == '<')
            at = strchr(at, '>') + 1;
        p->bound.takes_null = take(&at, "?");
        if (take(&at, "..."))
            form.repeated = form.n;
        take(&at, "]");
        take(&at, ", ");
    }
    form.result = at;
    return form;
}

/* Returns the parameter for an argument. The repeated parameter takes the arguments that the others leave. */
static const struct parameter *parameter_of(const struct form *form, int argument, int n_arguments)
{
    const int without_repeats = argument - (n_arguments - form->n);

    if (form->repeated < 0 || argument <= form->repeated)
        return &form->parameters[argument];
    return &form->parameters[max(without_repeats, form->repeated)];
}

static int find_variable(struct slice word)
{
    for (int i = 0; i < VARIABLES; i++)
        if (slice_is(word, variables[i].name))
            return i;
    return -1;
}

/* Returns the kind that a word of a signature asks for, given the argument's type. A MOMENT is a BIGINT of
 * milliseconds or a TIMESTAMP, whichever is nearer to the argument. */
static enum sql_kind wanted_kind(struct slice word, const struct sql_type *given)
{
    if (slice_is(word, "UNIT"))
        return SQL_BIGINT;
    if (slice_is(word, "MOMENT") && given->units_per_ms)
        return SQL_TIMESTAMP;
    if (slice_is(word, "MOMENT"))
        return given->kind == SQL_INTEGER || given->kind == SQL_BIGINT ? SQL_BIGINT : SQL_TIMESTAMP;
    for (enum sql_kind kind = SQL_BOOLEAN; kind < SQL_KINDS; kind++)
        if (slice_is(word, sql_kind_name(kind)))
            return kind;
    return given->kind;
}

/* Returns true if an argument of the type `given` fits the type at `at` in the signature, and widens the
 * form's variables to include the argument. */
static bool type_fits(struct form *form, const char *at, const struct sql_type *given, bool is_constant)
{
    struct slice word = take_word(&at);
    int variable = find_variable(word);
    enum sql_kind kind = wanted_kind(word, given);

    if (given->kind == SQL_NULL || slice_is(word, "ANY"))
        return true;
    if (variable >= 0) {
        const struct sql_type **common = &form->variables[variable];

        /* A constant string adapts to a date or time, as in GREATEST(day, '2024-01-01'). */
        if (*common && is_constant && given->kind == SQL_STRING &&
            also_accepted[(*common)->kind] & KIND(STRING))
            return true;
        *common = *common ? sql_type_common(form->arena, *common, given) : given;
        return *common && (variables[variable].kinds >> given->kind & 1);
    }
    if (kind != given->kind)
        return (also_accepted[kind] >> given->kind & 1) || (kind == SQL_TIMESTAMP && given->units_per_ms);
    if (kind == SQL_MAP)
        return type_fits(form, at + 1, given->key, false) &&
               type_fits(form, strchr(at, ' ') + 1, given->element, false);
    return kind != SQL_ARRAY || type_fits(form, at + 1, given->element, false);
}

/* Returns the type that the text at `at` stands for, now that the variables are known. The fields of a STRUCT
 * are left to the function's `prepare`. */
static const struct sql_type *make_type(const struct form *form, const char *at, const struct sql_type *given)
{
    struct slice word = take_word(&at);
    int variable = find_variable(word);

    if (variable >= 0)
        return form->variables[variable] ?: sql_type_of(variables[variable].for_null);
    if (slice_is(word, "ANY") || slice_is(word, "STRUCT"))
        return given;
    if (slice_is(word, "ARRAY"))
        return sql_type_array(form->arena, make_type(form, at + 1, given));
    if (slice_is(word, "MAP"))
        return sql_type_map(form->arena, make_type(form, at + 1, given),
                            make_type(form, strchr(at, ' ') + 1, given));
    return sql_type_of(wanted_kind(word, given));
}

/* Returns how many of the call's arguments fit the form, up to the first that doesn't. Returns -1 if there
 * are too few or too many arguments. */
static int count_fitting(struct form *form, const struct sql_call *call)
{
    if (call->n_arguments < form->n_required || (call->n_arguments > form->n && form->repeated < 0))
        return -1;
    for (int i = 0; i < call->n_arguments; i++) {
        const struct parameter *p = parameter_of(form, i, call->n_arguments);
        const struct sql_argument *argument = &call->arguments[i];
        bool is_constant = argument->constant && argument->constant->kind != SQL_NULL;

        if ((p->is_constant && !is_constant) || !type_fits(form, p->type, argument->type, is_constant))
            return i;
    }
    return call->n_arguments;
}

static void apply_form(const struct form *form, struct sql_call *call)
{
    struct sql_bound *bound = call->bound;

    bound->parameters = arena_array(form->arena, *bound->parameters, call->n_arguments);
    for (int i = 0; i < call->n_arguments; i++) {
        const struct parameter *p = parameter_of(form, i, call->n_arguments);

        bound->parameters[i] = p->bound;
        call->arguments[i].type = make_type(form, p->type, call->arguments[i].type);
    }
    call->type = make_type(form, form->result, sql_type_of(SQL_NULL));
}

bool sql_signature_match(const char *signature, struct sql_call *call, struct sql_error *e)
{
    struct arena *a = call->context->arena;
    const struct sql_function *f = call->function;
    int best = -1; /* The error blames the argument at which the most promising form has failed. */

    for (const char *at = signature; at; at = strchr(at + 1, '(')) {
        struct form form = read_form(a, at);
        int fitting = count_fitting(&form, call);

        if (fitting == call->n_arguments) {
            apply_form(&form, call);
            return true;
        }
        best = max(fitting, best);
    }
    if (best < 0)
        return sql_fail_at(e, call->place, "%s doesn't take %d argument%s. Use it as %s", f->name,
                           call->n_arguments, call->n_arguments == 1 ? "" : "s", f->usage);
    return sql_fail_at(e, call->arguments[best].place, "%s doesn't take this %s as argument %d. Use it as %s",
                       f->name, sql_type_text(a, call->arguments[best].type), best + 1, f->usage);
}
