#include "cluster/examination.h"
#include "base/check.h"
#include "base/text/text.h"

enum { NAME_BYTES_MAX = 300 }; /* A sentence shortens longer names. */

/* ---- sentences ---- */

void subject_add(struct subjects *s, struct slice name)
{
    if (s->n < FINDING_NAMES_MAX)
        s->v[s->n] = name;
    s->n++;
}

const char *subjects_text(struct arena *a, const struct subjects *s)
{
    const char *out = "";

    for (int i = 0; i < s->n && i < NAMED_MAX; i++) {
        const char *separator = i + 1 == s->n ? " and " : ", ";
        const char *ellipsis = s->v[i].len > NAME_BYTES_MAX ? "..." : "";

        out = arena_printf(a, "%s%s%.*s%s", out, i ? separator : "", STR_HEAD(s->v[i], NAME_BYTES_MAX),
                           ellipsis);
    }
    return s->n > NAMED_MAX ? arena_printf(a, "%s and %d more", out, s->n - NAMED_MAX) : out;
}

const char *subjects_with_noun(struct arena *a, const char *noun, const struct subjects *s)
{
    return arena_printf(a, "%s%s %s", noun, s->n == 1 ? "" : "s", subjects_text(a, s));
}

struct view_names subjects_copy(struct arena *a, const struct subjects *s)
{
    const int n = min(s->n, FINDING_NAMES_MAX);

    return (struct view_names){(const void *)arena_copy(a, slice_of(s->v, (size_t)n * sizeof(*s->v))).p, n};
}

/* Returns the text for a placeholder of findings.def: {n}, {names}, {detail}, or a choice by number such as
 * {is|are}. */
static struct slice placeholder_value(struct arena *a, struct slice placeholder, struct values values)
{
    struct slice many = placeholder, key;

    (void)slice_cut(&many, '|', &key);
    if (many.p)
        return values.n == 1 ? key : many;
    if (slice_is(key, "n"))
        return SLICE(arena_printf(a, "%d", values.n));
    const char *text = slice_is(key, "names") ? values.names : values.detail;
    ASSERT(text); /* whoever adds a finding gives each value that its row in findings.def names */
    return SLICE(text);
}

static const char *expand_template(struct arena *a, const char *template, struct values values)
{
    struct slice rest = SLICE(template), text, placeholder;
    const char *out = "";

    while (slice_cut(&rest, '{', &text)) {
        const struct slice value =
            slice_cut(&rest, '}', &placeholder) ? placeholder_value(a, placeholder, values) : SLICE("");

        out = arena_printf(a, "%s%.*s%.*s", out, STR(text), STR(value));
    }
    return out;
}

const char *add_flags_to_commands(struct arena *a, const char *advice, const char *flags)
{
    const char *out = "";

    for (;;) {
        const char *command = strstr(advice, "`weir ");
        const char *end = command ? strchr(command + 1, '`') : NULL;

        if (!end)
            break;
        out = arena_printf(a, "%s%.*s%s`", out, (int)(end - advice), advice, flags);
        advice = end + 1;
    }
    return arena_printf(a, "%s%s", out, advice);
}

/* ---- findings ---- */

struct finding *finding_insert(struct arena *a, struct diagnosis *d, const struct finding *f)
{
    int at = 0;

    while (at < d->n && d->v[at].level >= f->level)
        at++;
    *vector_insert(a, d, at) = *f;
    return &d->v[at];
}

struct finding *add_finding(struct examination *x, enum finding_id cause, enum finding_id id,
                            struct values values)
{
    const struct finding_kind *kind = &finding_kinds[id];
    struct finding f = {
        .id = id, .level = kind->severity, .what = expand_template(x->arena, kind->text, values)};

    if (cause == NO_FINDING) {
        f.next = expand_template(x->arena, kind->advice, values);
        x->causes[id] = f;
        return &x->causes[id];
    }
    if (x->causes[cause].level < f.level)
        x->causes[cause].level = f.level;
    return finding_insert(x->arena, &x->causes[cause].effects, &f);
}

void add_cause(struct examination *x, enum finding_id id, const struct subjects *s, const char *detail)
{
    if (s->n > 0)
        add_finding(x, NO_FINDING, id, (struct values){s->n, subjects_text(x->arena, s), detail});
}

void add_advice(struct examination *x, enum finding_id cause, enum finding_id advice, struct values values)
{
    x->causes[cause].next = arena_printf(x->arena, "%s; %s", x->causes[cause].next,
                                         expand_template(x->arena, finding_kinds[advice].advice, values));
}

/* Returns the flags that select these groups in a command that the operator will paste. Any client can choose
 * a group's name, so a name with a shell's special characters must not get into the command. */
static const char *group_flags(struct arena *a, const struct subjects *groups)
{
    const char *flags = "";

    for (int i = 0; i < groups->n; i++) {
        if (i == NAMED_MAX || !slice_is_shell_word(groups->v[i]))
            return "--all-groups";
        flags = arena_printf(a, "%s%s--group %.*s", flags, i ? " " : "", STR(groups->v[i]));
    }
    return flags;
}

void add_group_cause(struct examination *x, enum finding_id id, enum finding_id advice,
                     const struct subjects *groups, const char *detail)
{
    if (groups->n == 0)
        return;
    add_cause(x, id, groups, detail);
    add_advice(x, id, advice, (struct values){.n = groups->n, .detail = group_flags(x->arena, groups)});
    x->causes[id].groups = subjects_copy(x->arena, groups);
}
