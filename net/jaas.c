#include "net/jaas.h"
#include "base/reason.h"
#include "base/text/text.h"
#include <stdio.h>

enum { OPTIONS_MAX = 10000, MODULES_MAX = 32 };

#define BLANKS " \t\r\n\f"

/* ---- Words ---- */

struct reader {
    const char *at;
    struct arena *arena;
    const char *fault; /* the first mistake in the text */
};

/* Notes a mistake in the text, unless there is an earlier one, and returns false. */
static bool reject(struct reader *r, const char *fault)
{
    if (!r->fault)
        r->fault = fault;
    return false;
}

static bool is_comment(const char *at)
{
    return at[0] == '/' && (at[1] == '/' || at[1] == '*');
}

static void skip_blanks_and_comments(struct reader *r)
{
    r->at += strspn(r->at, BLANKS);
    while (is_comment(r->at)) {
        if (r->at[1] == '/') {
            r->at += strcspn(r->at, "\r\n");
        } else {
            const char *end = strstr(r->at + 2, "*/");

            r->at = end ? end + 2 : r->at + strlen(r->at);
        }
        r->at += strspn(r->at, BLANKS);
    }
}

static bool is_at_end(struct reader *r)
{
    skip_blanks_and_comments(r);
    return !*r->at;
}

/* Takes the next character if it is `c`. */
static bool take(struct reader *r, char c)
{
    if (is_at_end(r) || *r->at != c)
        return false;
    r->at++;
    return true;
}

/* Returns the character that a backslash followed by `c` stands for. */
static char unescape(char c)
{
    static const char letters[] = "abfnrtv";
    static const char controls[] = "\a\b\f\n\r\t\v";
    const char *found = strchr(letters, c);

    return found ? controls[found - letters] : c;
}

/* Reads a text in single or double quotes, and decodes its escapes. Returns NULL if the closing quote is
 * missing. */
static const char *read_quoted(struct reader *r)
{
    const char quote = *r->at;
    const char *end = r->at + 1;

    while (*end && *end != quote)
        end += *end == '\\' && end[1] ? 2 : 1;
    if (!*end) {
        reject(r, "a closing quote is missing");
        return NULL;
    }

    char *word = arena_alloc(r->arena, (size_t)(end - r->at));
    char *to = word;

    for (r->at++; r->at < end; r->at++) {
        if (*r->at == '\\')
            *to++ = unescape(*++r->at);
        else
            *to++ = *r->at;
    }
    r->at++;
    return word;
}

/* Reads a word, or a text in quotes. Returns NULL if neither follows. */
static const char *read_word(struct reader *r)
{
    skip_blanks_and_comments(r);
    if (*r->at == '"' || *r->at == '\'')
        return read_quoted(r);

    const char *begin = r->at;

    while (*r->at && !strchr(BLANKS "=;{}\"'", *r->at) && !is_comment(r->at))
        r->at++;
    if (r->at == begin)
        return NULL;
    return arena_str(r->arena, slice_of(begin, (size_t)(r->at - begin)));
}

/* ---- Modules ---- */

static bool is_control_flag(const char *word)
{
    static const char *const flags[] = {"required", "requisite", "sufficient", "optional"};

    for (size_t i = 0; word && i < sizeof(flags) / sizeof(flags[0]); i++)
        if (slice_is_caseless(SLICE(word), flags[i]))
            return true;
    return false;
}

/* Reads: CLASS required name="value" ... ; */
static bool read_module(struct reader *r, struct jaas *out)
{
    *out = (struct jaas){.module = read_word(r)};
    if (!out->module)
        return reject(r, "the class of a login module is missing");
    if (!is_control_flag(read_word(r)))
        return reject(r, "the word \"required\" must follow the class");
    while (!take(r, ';')) {
        struct jaas_option o = {.name = read_word(r)};

        if (!o.name)
            return reject(r, "the semicolon at the end of a login module is missing");
        if (take(r, '='))
            o.value = read_word(r);
        if (!o.value)
            return reject(r, "an option has no value");
        if (out->n == OPTIONS_MAX)
            return reject(r, "a login module has too many options");
        *vector_add(r->arena, out) = o;
    }
    return true;
}

bool jaas_parse(const char *text, struct arena *a, struct jaas *out, char *why, size_t why_size)
{
    struct reader r = {.at = text, .arena = a};

    if (read_module(&r, out) && !is_at_end(&r))
        reject(&r, "something follows the semicolon");
    if (r.fault)
        return fail_because(why, why_size, "%s; it must be: CLASS required name=\"value\" ... ;", r.fault);
    return true;
}

const char *jaas_option(const struct jaas *j, const char *name)
{
    for (int i = j->n - 1; i >= 0; i--)
        if (strcmp(j->v[i].name, name) == 0)
            return j->v[i].value;
    return NULL;
}

bool jaas_is_module(const struct jaas *j, const char *class)
{
    const char *dot = strrchr(j->module, '.');

    return strcmp(dot ? dot + 1 : j->module, class) == 0;
}

/* ---- Files ---- */

struct slice java_property(const char *options, struct slice name)
{
    struct slice value = SLICE_NULL;

    for (const char *at = options ? options : ""; *at; at += strspn(at, BLANKS)) {
        const size_t len = strcspn(at, BLANKS);
        const size_t before_value = strlen("-D=") + name.len;
        const bool has_definition = len >= before_value && memcmp(at, "-D", 2) == 0;

        if (has_definition && memcmp(at + 2, name.p, name.len) == 0 && at[before_value - 1] == '=')
            value = slice_of(at + before_value, len - before_value);
        at += len;
    }
    return value;
}

const char *jaas_file_path(const char *java_options, struct arena *a)
{
    struct slice value = java_property(java_options, SLICE("java.security.auth.login.config"));

    if (value.len == 0)
        return NULL;

    const char *path = arena_str(a, value);

    if (*path == '=') /* A second = tells Java to read no other file. */
        path++;
    if (strncmp(path, "file://", strlen("file://")) == 0)
        return path + strlen("file://");
    if (strncmp(path, "file:", strlen("file:")) == 0)
        return path + strlen("file:");
    return path;
}

/* Replaces each ${NAME} in *value by the Java property NAME. As in Java, ${/} is a slash. Returns false if a
 * NAME isn't defined, because the text ${NAME} itself must not become a password. */
static bool expand_properties(const char *java_options, struct arena *a, const char **value)
{
    const char *at = *value;
    struct bytes text;
    bool ok = true;

    bytes_init(&text, a->heap);
    while (ok) {
        const char *open = strstr(at, "${");
        const char *close = open ? strchr(open, '}') : NULL;

        if (!close)
            break;

        const struct slice name = slice_of(open + 2, (size_t)(close - open - 2));
        const struct slice property = slice_is(name, "/") ? name : java_property(java_options, name);

        ok = property.p != NULL;
        bytes_printf(&text, "%.*s%.*s", (int)(open - at), at, (int)property.len,
                     ok ? (char *)property.p : "");
        at = close + 1;
    }
    bytes_printf(&text, "%s", at);
    if (at != *value)
        *value = arena_str(a, bytes_slice(&text));
    bytes_drop(&text);
    return ok;
}

/* Reads "{ MODULE; ... };". `out` gets the options of all modules of the class. As in Kafka, an earlier
 * module's options win. So they are put last, because jaas_option() takes the last value of a name. */
static bool read_section(struct reader *r, const char *class, struct jaas *out)
{
    *out = (struct jaas){0};
    if (!take(r, '{'))
        return reject(r, "a { must follow the name of a section");
    for (int n_modules = 0; !take(r, '}'); n_modules++) {
        struct jaas later;

        if (is_at_end(r))
            return reject(r, "the } at the end of a section is missing");
        if (n_modules == MODULES_MAX)
            return reject(r, "a section has too many login modules");
        if (!read_module(r, &later))
            return false;
        if (!jaas_is_module(&later, class))
            continue;
        if (out->n + later.n > OPTIONS_MAX)
            return reject(r, "a section has too many options");
        each_value (option, *out)
            *vector_add(r->arena, &later) = option;
        *out = later;
    }
    if (!take(r, ';'))
        return reject(r, "a semicolon must follow the } at the end of a section");
    return true;
}

static const char *listener_section_name(const char *listener, struct arena *a)
{
    char *name = arena_printf(a, "%s.KafkaServer", listener);

    for (size_t i = 0; listener[i]; i++)
        if (name[i] >= 'A' && name[i] <= 'Z')
            name[i] += 'a' - 'A';
    return name;
}

/* Reads all sections of a file. `out` gets the module from the listener's own section, or else from the
 * general section. */
static void read_sections(struct reader *r, const char *listener, const char *class, struct jaas *out)
{
    const char *general = listener ? "KafkaServer" : "KafkaClient";
    const char *own = listener ? listener_section_name(listener, r->arena) : general;
    bool has_own = false;
    bool has_general = false;

    while (!r->fault && !is_at_end(r)) {
        const char *name = read_word(r);
        struct jaas module;

        if (!name) {
            reject(r, "the name of a section is missing");
            return;
        }

        const bool is_own = strcmp(name, own) == 0;
        const bool is_general = strcmp(name, general) == 0;

        if ((is_own && has_own) || (is_general && has_general)) {
            reject(r, "an earlier section has the same name");
            return;
        }
        if (!read_section(r, class, &module))
            return;
        if (is_own || (is_general && !has_own))
            *out = module;
        has_own |= is_own;
        has_general |= is_general;
    }
}

static int line_number(const char *text, const char *at)
{
    int line = 1;

    for (; text < at; text++)
        line += *text == '\n';
    return line;
}

bool jaas_file_find(const struct jaas_file *file, const char *listener, const char *class, struct arena *a,
                    struct jaas *out, char *why, size_t why_size)
{
    struct reader r = {.at = file->text, .arena = a};

    *out = (struct jaas){0};
    if (!file->path)
        return true;
    if (!file->text)
        return fail_because(why, why_size, "the JAAS file %s, which KAFKA_OPTS names, can't be read: %s",
                            file->path, err_text(file->err));
    read_sections(&r, listener, class, out);
    if (r.fault)
        return fail_because(why, why_size, "%s:%d: %s", file->path, line_number(file->text, r.at), r.fault);
    each (option, *out)
        if (!expand_properties(file->java_options, a, &option->value))
            return fail_because(why, why_size,
                                "%s: the option %s has a ${NAME}, but KAFKA_OPTS has no -DNAME=VALUE for it",
                                file->path, option->name);
    return true;
}

bool jaas_option_is_true(const struct jaas *j, const char *name)
{
    const char *value = jaas_option(j, name);

    return value && slice_is_true(SLICE(value));
}
