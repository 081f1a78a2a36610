/* Kafka's config providers: they replace ${PROVIDER:KEY} and ${PROVIDER:PATH:KEY} in the settings file.
 *
 *   config.providers=NAME,…                            env and file also exist without these lines
 *   config.providers.NAME.class=…                      one of KINDS
 *   config.providers.NAME.param.PARAMETER=…            restricts what the provider may read
 *
 * As in Kafka, a reference to a provider that nothing defines is plain text, except in a password while
 * config.providers is set. Unlike in Kafka, any other reference that can't be resolved is an error, because
 * the reference's own text might otherwise become a password. */
#include "config/providers.h"
#include "base/text/regex.h"
#include "config/rows.h"

#define KAFKAS "org.apache.kafka.common.config.provider."

/* A reference ${provider:path:key}, as slices of the setting's value. */
struct reference {
    struct slice all, provider, path, key; /* `path` is empty in ${provider:key}. */
};

/* The state for resolving one reference. */
struct lookup {
    const struct config_world *world;
    struct arena *arena;
    const char *path, *key;
    const char *allowed; /* the provider's parameter, or NULL if the provider may read anything */
    bool drops_line_end;
    const char *why;
};

struct provider_kind {
    const char *class;
    const char *name;      /* the name under which the provider exists without any settings, or NULL */
    const char *parameter; /* the name of the parameter that restricts what the provider may read */
    const char *(*get)(struct lookup *l); /* Returns the value, or NULL with the reason in l->why. */
};

/* ---- the three providers ---- */

static const char *fail(struct lookup *l, const char *why)
{
    l->why = why;
    return NULL;
}

static bool matches_pattern(struct heap *heap, const char *pattern, const char *name)
{
    struct regex *regex;

    if (regex_new(heap, slice_trim(SLICE(pattern)), REGEX_JAVA, &regex) != E_OK)
        return false;

    struct regex_matcher *matcher = regex_matcher_new(heap);
    const bool matches = regex_matches(matcher, regex, SLICE(name));

    regex_matcher_drop(matcher);
    regex_drop(regex);
    return matches;
}

static const char *get_from_environment(struct lookup *l)
{
    if (*l->path)
        return fail(l, "a variable of the environment is written as ${PROVIDER:NAME}");
    if (l->allowed && !matches_pattern(l->arena->heap, l->allowed, l->key))
        return fail(l, arena_printf(l->arena, "%s doesn't match the provider's allowlist.pattern", l->key));

    const char *value = l->world->env(l->world->arg, l->key);

    if (!value)
        return fail(l, arena_printf(l->arena, "the environment has no %s", l->key));
    return value;
}

/* Takes the next name off a path, and skips "." and empty names. Returns false at the path's end. */
static bool next_name(struct slice *path, struct slice *name)
{
    while (slice_cut(path, '/', name))
        if (name->len > 0 && !slice_is(*name, "."))
            return true;
    return false;
}

/* Returns true if `path` is `top` or lies below `top`. A path with .. below `top` may lead anywhere, so it
 * doesn't count. */
static bool is_within(struct slice path, struct slice top)
{
    struct slice name, wanted;

    if (top.len == 0 || (path.p[0] == '/') != (top.p[0] == '/'))
        return false;
    while (next_name(&top, &wanted))
        if (!next_name(&path, &name) || !slice_eq(name, wanted))
            return false;
    while (next_name(&path, &name))
        if (slice_is(name, ".."))
            return false;
    return true;
}

/* Returns true if the provider's allowed.paths is empty, or has a directory that `path` lies within. */
static bool is_path_allowed(const struct lookup *l, const char *path)
{
    struct slice tops = slice_trim(SLICE(l->allowed ? l->allowed : ""));
    struct slice top;

    if (tops.len == 0)
        return true;
    while (slice_cut(&tops, ',', &top))
        if (is_within(SLICE(path), slice_trim(top)))
            return true;
    return false;
}

/* Returns the text of a file, or NULL with the reason in l->why. */
static const char *read_allowed_file(struct lookup *l, const char *path)
{
    const char *text = NULL;
    struct bytes content;

    if (!*l->path)
        return fail(l, "a value from a file is written as ${PROVIDER:PATH:KEY}");
    if (!is_path_allowed(l, path))
        return fail(l, arena_printf(l->arena, "%s isn't within the provider's allowed.paths", path));
    bytes_init(&content, l->arena->heap);

    const enum err err = l->world->read(l->world->arg, path, &content);

    if (err)
        l->why = arena_printf(l->arena, "%s can't be read: %s", path, err_text(err));
    else if (content.len > 0 && memchr(content.p, 0, content.len))
        l->why = arena_printf(l->arena, "%s isn't a text file", path);
    else
        text = content.len > 0 ? arena_str(l->arena, bytes_slice(&content)) : "";
    bytes_drop(&content);
    return text;
}

/* Kafka's FileConfigProvider: the reference's path is a properties file. */
static const char *get_from_file(struct lookup *l)
{
    const char *text = read_allowed_file(l, l->path);
    struct properties file;

    if (!text)
        return NULL;

    const char *fault = properties_parse(l->arena, SLICE(text), &file);

    if (fault)
        return fail(l, arena_printf(l->arena, "%s: %s", l->path, fault));

    const char *value = properties_get(&file, l->key);

    if (!value)
        return fail(l, arena_printf(l->arena, "%s has no key %s", l->path, l->key));
    return value;
}

/* Kafka's DirectoryConfigProvider: the reference's path is a directory with one file for each key, as
 * Kubernetes mounts a secret. */
static const char *get_from_directory(struct lookup *l)
{
    return read_allowed_file(l, arena_printf(l->arena, "%s/%s", l->path, l->key));
}

static const struct provider_kind KINDS[] = {
    {KAFKAS "EnvVarConfigProvider", "env", "allowlist.pattern", get_from_environment},
    {KAFKAS "FileConfigProvider", "file", "allowed.paths", get_from_file},
    {KAFKAS "DirectoryConfigProvider", NULL, "allowed.paths", get_from_directory},
};

/* ---- their settings ---- */

static const char *provider_setting(const struct properties *settings, struct slice provider,
                                    const char *name, struct arena *a)
{
    return properties_get(settings, arena_printf(a, PROVIDERS_PREFIX "%.*s.%s", STR(provider), name));
}

static bool is_listed(const struct properties *settings, struct slice provider)
{
    const char *list = properties_get(settings, config_row(C_config_providers)->name);
    struct slice rest = SLICE(list ? list : ""), one;

    while (slice_cut(&rest, ',', &one))
        if (slice_eq(slice_trim(one), provider))
            return true;
    return false;
}

/* Finds the provider's kind by its class, or without a class by its name. Returns NULL if weir has no such
 * kind. */
static const struct provider_kind *find_kind(const struct properties *settings, struct slice provider,
                                             struct arena *a)
{
    const char *class = provider_setting(settings, provider, "class", a);

    for (size_t i = 0; i < sizeof(KINDS) / sizeof(KINDS[0]); i++) {
        if (class && slice_is(slice_trim(SLICE(class)), KINDS[i].class))
            return &KINDS[i];
        if (!class && KINDS[i].name && slice_is(provider, KINDS[i].name))
            return &KINDS[i];
    }
    return NULL;
}

struct config_verdict config_judge_provider(const struct properties *settings, const struct property *p,
                                            struct arena *a)
{
    const char *name = p->name + strlen(PROVIDERS_PREFIX); /* NAME.class or NAME.param.PARAMETER */
    const char *parameter = strstr(name, ".param.");
    const char *end = parameter ? parameter : strrchr(name, '.'); /* the end of NAME */

    if (!parameter && (!end || strcmp(end, ".class") != 0))
        return (struct config_verdict){SETTING_REFUSED, "a provider has only the settings class and param.*"};

    const struct provider_kind *kind = find_kind(settings, slice_of(name, (size_t)(end - name)), a);

    if (!kind)
        return (struct config_verdict){SETTING_IGNORED,
                                       "weir can't run Java classes; it has Kafka's providers for the "
                                       "environment, files and directories"};
    if (parameter && strcmp(parameter + strlen(".param."), kind->parameter) != 0)
        return (struct config_verdict){
            SETTING_REFUSED, arena_printf(a, "the provider's only parameter is %s", kind->parameter)};
    if (parameter && kind->get == get_from_environment &&
        !regex_is_valid(a->heap, slice_trim(SLICE(p->value)), REGEX_JAVA))
        return (struct config_verdict){SETTING_INVALID, "it must be a regular expression"};
    return (struct config_verdict){SETTING_USED, NULL};
}

/* ---- references ---- */

static bool has_colon(struct slice text)
{
    return memchr(text.p, ':', text.len) != NULL;
}

/* Finds the first reference in `text`. A ${…} without a colon is no reference. Each byte is read only a few
 * times, because a client may have chosen the text. */
static bool find_reference(struct slice text, struct reference *out)
{
    while (text.len > 0) {
        const uint8_t *begin = memmem(text.p, text.len, "${", 2);
        const uint8_t *end = begin ? memchr(begin, '}', text.len - (size_t)(begin - text.p)) : NULL;

        if (!end)
            return false;
        struct slice rest =
            slice_of(begin + 2, (size_t)(end - begin - 2)); /* provider:key or provider:path:key */

        if (has_colon(rest)) {
            *out = (struct reference){.all = slice_of(begin, (size_t)(end + 1 - begin)), .path = SLICE("")};
            (void)slice_cut(&rest, ':', &out->provider);
            if (has_colon(rest))
                (void)slice_cut(&rest, ':', &out->path);
            out->key = rest;
            return true;
        }
        text = slice_of(end + 1, text.len - (size_t)(end + 1 - text.p));
    }
    return false;
}

bool config_has_reference(struct slice value)
{
    struct reference r;

    return find_reference(value, &r);
}

bool config_names_unknown_provider(const struct properties *settings, const char *text, struct arena *a)
{
    const char *list = properties_get(settings, config_row(C_config_providers)->name);
    struct reference r;

    if (!list || !*list)
        return false;
    for (; find_reference(SLICE(text), &r); text = (const char *)r.all.p + r.all.len)
        if (!find_kind(settings, r.provider, a))
            return true;
    return false;
}

/* Returns the text that replaces the reference, or NULL with the reason in l->why. A reference to a provider
 * that the settings don't mention stays as it is. */
static const char *resolve(struct lookup *l, const struct properties *settings, const struct reference *r)
{
    struct arena *a = l->arena;
    const struct provider_kind *kind = find_kind(settings, r->provider, a);

    if (kind) {
        l->path = arena_str(a, r->path);
        l->key = arena_str(a, r->key);
        l->allowed = provider_setting(settings, r->provider, arena_printf(a, "param.%s", kind->parameter), a);
        return kind->get(l);
    }
    if (!is_listed(settings, r->provider) && !provider_setting(settings, r->provider, "class", a))
        return arena_str(a, r->all);
    return fail(l, arena_printf(a,
                                "weir can't run Java classes: " PROVIDERS_PREFIX "%.*s.class must be " KAFKAS
                                "EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider",
                                STR(r->provider)));
}

struct slice config_without_line_end(struct slice secret)
{
    while (secret.len > 0 && (secret.p[secret.len - 1] == '\n' || secret.p[secret.len - 1] == '\r'))
        secret.len--;
    return secret;
}

/* Returns `text` with all its references replaced, or NULL with the reason in l->why. What a provider has
 * read isn't searched for references again. */
static const char *expand(struct lookup *l, const struct properties *settings, const char *text)
{
    const char *done = "";
    struct reference r;

    while (find_reference(SLICE(text), &r)) {
        const char *begin = (const char *)r.all.p;
        const char *value = resolve(l, settings, &r);

        if (!value)
            return NULL;
        if (l->drops_line_end)
            value = arena_str(l->arena, config_without_line_end(SLICE(value)));
        done = arena_printf(l->arena, "%s%.*s%s", done, (int)(begin - text), text, value);
        text = begin + r.all.len;
    }
    return *done ? arena_printf(l->arena, "%s%s", done, text) : text;
}

const char *config_expand(const struct config_world *w, const struct properties *settings, const char *text,
                          struct arena *a, const char **why)
{
    struct lookup l = {.world = w, .arena = a};
    const char *value = expand(&l, settings, text);

    if (!value)
        *why = l.why;
    return value;
}

const char *config_expand_client(const struct config_world *w, struct properties *settings, struct arena *a)
{
    struct lookup l = {.world = w, .arena = a, .drops_line_end = true};
    struct properties expanded = {0};

    each_value (p, *settings) {
        if (slice_starts_with(SLICE(p.name), config_row(C_config_providers)->name))
            continue;
        p.value = expand(&l, settings, p.value);
        if (!p.value)
            return arena_printf(a, "%s: %s", p.name, l.why);
        *vector_add(a, &expanded) = p;
    }
    *settings = expanded;
    return NULL;
}
