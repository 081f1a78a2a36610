#include "net/sasl/name_rules.h"
#include "base/reason.h"
#include "base/text/regex.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include <stdio.h>

enum { RULES_MAX = 64 };

struct name_rule {
    struct regex *pattern; /* NULL for DEFAULT */
    struct slice replacement;
    char letters; /* L for lower case, U for upper case, or 0 */
};

struct name_rules {
    struct heap *heap;
    char *text; /* the rules point into it */
    int n;
    struct name_rule v[RULES_MAX];
};

/* Returns the end of a rule's pattern or replacement: the next slash that no backslash escapes. Returns NULL
 * if there is none. */
static char *part_end(char *at)
{
    for (; *at && *at != '/'; at++)
        if (*at == '\\' && at[1])
            at++;
    return *at ? at : NULL;
}

/* Reads RULE:PATTERN/REPLACEMENT/ and an optional L or U, and advances *at past them. */
static bool rule_read(struct heap *h, struct name_rule *r, char **at)
{
    char *pattern = *at + strlen("RULE:");
    char *middle = part_end(pattern);
    char *end = middle ? part_end(middle + 1) : NULL;

    if (!end || regex_new(h, slice_of(pattern, (size_t)(middle - pattern)), REGEX_JAVA, &r->pattern))
        return false;
    r->replacement = slice_of(middle + 1, (size_t)(end - middle - 1));
    *at = end + 1;
    if (**at == 'L' || **at == 'U')
        r->letters = *(*at)++;
    return true;
}

/* Reads the next rule into `rules`, and advances *at to the comma behind it. After an error, *at is near the
 * mistake. */
static bool add_name_rule(struct name_rules *rules, char **at)
{
    struct name_rule *rule = &rules->v[rules->n++];

    if (strncmp(*at, "DEFAULT", strlen("DEFAULT")) == 0)
        *at += strlen("DEFAULT");
    else if (strncmp(*at, "RULE:", strlen("RULE:")) != 0 || !rule_read(rules->heap, rule, at))
        return false;
    *at += strspn(*at, " \t");
    return !**at || **at == ',';
}

enum err name_rules_new(struct heap *h, const char *text, char *why, size_t why_size, struct name_rules **out)
{
    struct name_rules *r = heap_alloc(h, sizeof(*r));
    bool ok = true;

    r->heap = h;
    r->text = heap_str(h, SLICE(text && *text ? text : "DEFAULT"));

    char *at = r->text + strspn(r->text, " \t");

    while (*at && ok && r->n < RULES_MAX) {
        ok = add_name_rule(r, &at);
        at += strspn(at, " \t,");
    }
    *out = r;
    if (ok && !*at)
        return E_OK;

    const enum err err = error_because(
        E_INVALID_CONFIG, why, why_size,
        "ssl.principal.mapping.rules: a rule must be DEFAULT or RULE:PATTERN/REPLACEMENT/ with L or U, "
        "not \"%.100s\"",
        at);

    name_rules_drop(r); /* only now, because `at` points into the rules' text */
    *out = NULL;
    return err;
}

void name_rules_drop(struct name_rules *r)
{
    if (!r)
        return;
    for (int i = 0; i < r->n; i++)
        regex_drop(r->v[i].pattern);
    heap_free(r->heap, r->text);
    heap_free(r->heap, r);
}

/* Appends the replacement `by` for the matcher's last match. $N stands for a group, and a backslash makes the
 * next character stand for itself. */
static void append_replacement(struct slice by, const struct regex_matcher *m, struct bytes *to)
{
    for (size_t i = 0; i < by.len; i++) {
        uint8_t c = by.p[i];
        const uint8_t next = i + 1 < by.len ? by.p[i + 1] : 0;
        const bool names_group = c == '$' && next >= '0' && next <= '9';
        const struct slice group = names_group ? regex_group(m, next - '0') : SLICE_NULL;

        if (group.p) {
            bytes_add(to, group.p, group.len);
            i++;
            continue;
        }
        if (c == '\\' && next)
            c = by.p[++i];
        bytes_add(to, &c, 1);
    }
}

static void change_case(char how, struct bytes *to, size_t from)
{
    for (size_t i = from; i < to->len; i++) {
        uint8_t *c = &to->p[i];

        if (how == 'L' && *c >= 'A' && *c <= 'Z')
            *c += 'a' - 'A';
        if (how == 'U' && *c >= 'a' && *c <= 'z')
            *c -= 'a' - 'A';
    }
}

/* If the matcher gives up on a rule, that rule might have matched. So no later rule is tried. */
bool name_rules_apply(const struct name_rules *r, struct slice name, struct bytes *to)
{
    struct regex_matcher *m = regex_matcher_new(r->heap);
    size_t from = to->len;
    bool found = false;

    for (int i = 0; i < r->n && !found && !regex_gave_up(m); i++) {
        const struct name_rule *rule = &r->v[i];

        found = !rule->pattern || regex_matches(m, rule->pattern, name);
        if (!rule->pattern) {
            bytes_add(to, name.p, name.len);
        } else if (found) {
            append_replacement(rule->replacement, m, to);
            change_case(rule->letters, to, from);
        }
    }
    regex_matcher_drop(m);
    return found;
}

/* ---- Kerberos ---- */

enum { PARTS_MAX = 3 }; /* of a principal: the realm and at most two names */

struct kerberos_rule {
    int names; /* how many names a principal must have before its realm, or 0 for DEFAULT */
    struct slice format;
    struct regex *match; /* NULL if the rule applies to every name */
    struct regex *from;  /* NULL if nothing is replaced */
    struct slice to;
    bool everywhere;
    char letters; /* L for lower case, U for upper case, or 0 */
};

struct kerberos_rules {
    struct heap *heap;
    char *text; /* the rules point into it */
    int n;
    struct kerberos_rule v[RULES_MAX];
};

/* Takes the text up to the character `end`, and skips that character. Returns false if there is no `end`. */
static bool part_take(char **at, char end, struct slice *out)
{
    char *to = strchr(*at, end);

    if (!to)
        return false;
    *out = slice_of(*at, (size_t)(to - *at));
    *at = to + 1;
    return true;
}

/* Returns true if each $ in the format is followed by the number of a part that the principal has. */
static bool format_is_valid(struct slice format, int names)
{
    for (size_t i = 0; i < format.len; i++)
        if (format.p[i] == '$' &&
            (i + 1 == format.len || format.p[i + 1] < '0' || format.p[i + 1] > '0' + names))
            return false;
    return true;
}

/* Parses DEFAULT, or RULE:[N:FORMAT](EXPRESSION)s/FROM/TO/g/L, in which everything after the ] is
 * optional. */
static bool kerberos_rule_read(struct heap *h, struct kerberos_rule *r, char *at)
{
    struct slice text;

    if (strcmp(at, "DEFAULT") == 0)
        return true;
    if (strncmp(at, "RULE:[", 6) != 0 || (at[6] != '1' && at[6] != '2') || at[7] != ':')
        return false;
    r->names = at[6] - '0';
    at += 8;
    if (!part_take(&at, ']', &r->format) || !format_is_valid(r->format, r->names))
        return false;
    if (*at == '(') {
        at++;
        if (!part_take(&at, ')', &text) || regex_new(h, text, REGEX_JAVA, &r->match))
            return false;
    }
    if (strncmp(at, "s/", 2) == 0) {
        at += 2;
        if (!part_take(&at, '/', &text) || !part_take(&at, '/', &r->to) ||
            regex_new(h, text, REGEX_JAVA, &r->from))
            return false;
        r->everywhere = *at == 'g';
        at += r->everywhere;
    }
    at += *at == '/';
    if (*at == 'L' || *at == 'U')
        r->letters = *at++;
    return !*at;
}

enum err kerberos_rules_new(struct heap *h, const char *text, char *why, size_t why_size,
                            struct kerberos_rules **out)
{
    struct kerberos_rules *r = heap_alloc(h, sizeof(*r));
    char *one = NULL, *at;
    bool ok = true;

    r->heap = h;
    at = r->text = heap_str(h, SLICE(text && *text ? text : "DEFAULT"));
    while (ok && at) {
        one = at + strspn(at, " \t");
        at = strchr(one, ',');
        if (at)
            *at++ = 0;
        for (size_t len = strlen(one); len && (one[len - 1] == ' ' || one[len - 1] == '\t'); len--)
            one[len - 1] = 0;
        ok = r->n < RULES_MAX && kerberos_rule_read(h, &r->v[r->n++], one);
    }
    *out = r;
    if (ok)
        return E_OK;

    const enum err err = error_because(E_INVALID_CONFIG, why, why_size,
                                       "sasl.kerberos.principal.to.local.rules: a rule must be DEFAULT or "
                                       "RULE:[N:FORMAT](EXPRESSION)s/FROM/TO/g with L or U, not \"%.100s\"",
                                       one);

    kerberos_rules_drop(r); /* only now, because `one` points into the rules' text */
    *out = NULL;
    return err;
}

void kerberos_rules_drop(struct kerberos_rules *r)
{
    if (!r)
        return;
    for (int i = 0; i < r->n; i++) {
        regex_drop(r->v[i].match);
        regex_drop(r->v[i].from);
    }
    heap_free(r->heap, r->text);
    heap_free(r->heap, r);
}

static bool has_byte(struct slice s, uint8_t c)
{
    return s.len > 0 && memchr(s.p, c, s.len);
}

/* Splits a principal into `v`: first the realm, and then the names. Returns the number of names, or 0 if the
 * principal is neither NAME@REALM nor NAME/NAME@REALM. A backslash is refused: Kerberos writes one before a /
 * or @ that is part of a name, and the rules would take that character for a separator. */
static int principal_split(struct slice principal, struct slice v[PARTS_MAX])
{
    struct slice names;

    if (!has_byte(principal, '@') || !utf8_ok(principal) || has_byte(principal, '\\') ||
        has_byte(principal, 0))
        return 0;
    v[0] = principal;
    slice_cut(&v[0], '@', &names);
    v[2] = names;
    slice_cut(&v[2], '/', &v[1]);
    if (has_byte(v[0], '@') || has_byte(v[0], '/') || has_byte(v[2], '/'))
        return 0;
    return v[2].p ? 2 : 1;
}

/* Appends `name` to `to`, with the rule's replacement in place of the first match, or of every match. */
static void replace_matches(const struct kerberos_rule *r, struct slice name, struct regex_matcher *m,
                            struct bytes *to)
{
    size_t at = 0;

    while (at <= name.len && regex_find(m, r->from, name, at)) {
        struct slice found = regex_group(m, 0);

        bytes_add(to, name.p + at, (size_t)(found.p - name.p) - at);
        append_replacement(r->to, m, to);
        at = (size_t)(found.p - name.p) + found.len;
        if (!r->everywhere)
            break;
        if (found.len ==
            0) { /* After an empty match, one whole character is copied, so that the search moves on. */
            size_t from = at++;

            while (at < name.len && (name.p[at] & 0xc0) == 0x80)
                at++;
            if (from < name.len)
                bytes_add(to, name.p + from, at - from);
        }
    }
    if (at < name.len)
        bytes_add(to, name.p + at, name.len - at);
}

/* Appends the user name that the rule makes of the principal's parts. Returns false if the rule doesn't
 * match. */
static bool kerberos_rule_apply(const struct kerberos_rule *r, const struct slice v[PARTS_MAX],
                                struct regex_matcher *m, struct bytes *to)
{
    struct bytes name;

    bytes_init(&name, to->heap);
    for (size_t i = 0; i < r->format.len; i++) {
        if (r->format.p[i] == '$') {
            const struct slice part = v[r->format.p[++i] - '0'];

            bytes_add(&name, part.p, part.len);
        } else {
            bytes_add(&name, &r->format.p[i], 1);
        }
    }

    const bool found = !r->match || regex_matches(m, r->match, bytes_slice(&name));

    if (found && r->from)
        replace_matches(r, name.len ? bytes_slice(&name) : SLICE(""), m, to);
    else if (found)
        bytes_add(to, name.p, name.len);
    bytes_drop(&name);
    return found;
}

bool kerberos_rules_apply(const struct kerberos_rules *r, struct slice principal, struct slice realm,
                          struct bytes *to)
{
    struct slice v[PARTS_MAX];
    int names = principal_split(principal, v);
    struct regex_matcher *m = regex_matcher_new(r->heap);
    size_t from = to->len;
    bool found = false;

    for (int i = 0; i < r->n && names && !found; i++) {
        const struct kerberos_rule *rule = &r->v[i];

        if (rule->names == names) {
            found = kerberos_rule_apply(rule, v, m, to);
        } else if (rule->names == 0 && slice_eq(v[0], realm)) { /* DEFAULT */
            bytes_add(to, v[1].p, v[1].len);
            found = true;
        }
        if (found)
            change_case(rule->letters, to, from);
    }
    found = found && !regex_gave_up(m);
    regex_matcher_drop(m);
    if (!found || to->len == from)
        return false;

    const struct slice user = slice_of(to->p + from, to->len - from);

    return !has_byte(user, '/') && !has_byte(user, '@');
}
