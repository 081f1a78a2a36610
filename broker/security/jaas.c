#include "broker/security/jaas.h"
#include <stdio.h>

enum { OPTIONS_MAX = 10000 };

struct reader {
    const char *at;
    struct arena *arena;
};

static void space_skip(struct reader *r)
{
    while (*r->at == ' ' || *r->at == '\t' || *r->at == '\n' || *r->at == '\r')
        r->at++;
}

/* Reads a word, or a text in quotes in which \ escapes a quote or a backslash. NULL: there is none. */
static const char *word_read(struct reader *r)
{
    char quote, *to, *word;
    size_t quoted = 0;

    space_skip(r);
    quote = *r->at == '"' || *r->at == '\'' ? *r->at++ : 0;
    if (!quote) {
        size_t len = strcspn(r->at, " \t\r\n=;\"'");

        word = len ? arena_str(r->arena, slice_of(r->at, len)) : NULL;
        r->at += len;
        return word;
    }
    while (r->at[quoted] && r->at[quoted] != quote)
        quoted += r->at[quoted] == '\\' && r->at[quoted + 1] ? 2 : 1;
    to = word = arena_alloc(r->arena, quoted + 1);
    while (*r->at && *r->at != quote) {
        if (*r->at == '\\' && r->at[1])
            r->at++;
        *to++ = *r->at++;
    }
    if (*r->at != quote)
        return NULL;
    r->at++;
    return word;
}

/* Writes the reason to `why`, and returns false. */
static bool report_syntax_error(const char *what, char *why, size_t why_size)
{
    (void)snprintf(why, why_size, "%s; it must be: CLASS required name=\"value\" ... ;", what);
    return false;
}

bool jaas_parse(const char *text, struct arena *a, struct jaas *out, char *why, size_t why_size)
{
    struct reader r = {.at = text, .arena = a};
    const char *control;
    int space = 1;

    for (const char *c = text; *c; c++)
        space += *c == '=';
    *out = (struct jaas){.module = word_read(&r)};
    control = word_read(&r);
    if (!out->module || !control)
        return report_syntax_error("the class or the word \"required\" is missing", why, why_size);
    if (strcmp(control, "required") != 0 && strcmp(control, "requisite") != 0 &&
        strcmp(control, "sufficient") != 0 && strcmp(control, "optional") != 0)
        return report_syntax_error("the word \"required\" must follow the class", why, why_size);
    if (space > OPTIONS_MAX)
        return report_syntax_error("it has too many options", why, why_size);
    out->options = arena_alloc(a, (size_t)space * sizeof(*out->options));
    for (space_skip(&r); *r.at != ';'; space_skip(&r)) {
        struct jaas_option *o = &out->options[out->n];

        o->name = word_read(&r);
        space_skip(&r);
        if (!o->name || *r.at != '=')
            return report_syntax_error(
                *r.at ? "an option has no value" : "the semicolon at the end is missing", why, why_size);
        r.at++;
        o->value = word_read(&r);
        if (!o->value)
            return report_syntax_error("an option has no value", why, why_size);
        out->n++;
    }
    r.at++;
    space_skip(&r);
    return !*r.at || report_syntax_error("something follows the semicolon", why, why_size);
}

const char *jaas_option(const struct jaas *j, const char *name)
{
    for (int i = 0; i < j->n; i++)
        if (strcmp(j->options[i].name, name) == 0)
            return j->options[i].value;
    return NULL;
}

bool jaas_is_module(const struct jaas *j, const char *class)
{
    const char *dot = strrchr(j->module, '.');

    return strcmp(dot ? dot + 1 : j->module, class) == 0;
}
