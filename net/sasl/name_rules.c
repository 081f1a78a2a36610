#include "net/sasl/name_rules.h"
#include "base/text/regex.h"
#include "base/text/utf8.h"
#include <stdio.h>

enum { RULES_MAX = 64 };

struct name_rule {
    struct regex *pattern; /* NULL: DEFAULT */
    struct slice replacement;
    char letters; /* L, U or 0 */
};

struct name_rules {
    struct heap *heap;
    char *text; /* the rules point into it */
    int n;
    struct name_rule v[RULES_MAX];
};

/* Finds the end of a part: the next slash that no backslash escapes. NULL: there is none. */
static char *part_end(char *at)
{
    for (; *at && *at != '/'; at++)
        if (*at == '\\' && at[1])
            at++;
    return *at ? at : NULL;
}

static bool rule_read(struct heap *h, struct name_rule *r, char **at)
{
    char *pattern = *at + strlen("RULE:"), *middle = part_end(pattern),
         *end = middle ? part_end(middle + 1) : NULL;

    if (!end || regex_new(h, slice_of(pattern, (size_t)(middle - pattern)), REGEX_JAVA, &r->pattern))
        return false;
    r->replacement = slice_of(middle + 1, (size_t)(end - middle - 1));
    *at = end + 1;
    if (**at == 'L' || **at == 'U')
        r->letters = *(*at)++;
    return true;
}

enum err name_rules_new(struct heap *h, const char *text, char *why, size_t why_size, struct name_rules **out)
{
    struct name_rules *r = heap_alloc(h, sizeof(*r));
    char *at;
    bool ok = true;

    r->heap = h;
    at = r->text = heap_str(h, SLICE(text && *text ? text : "DEFAULT"));
    for (at += strspn(at, " \t"); *at && ok && r->n < RULES_MAX; at += strspn(at, " \t,")) {
        if (strncmp(at, "DEFAULT", 7) == 0)
            at += 7;
        else
            ok = strncmp(at, "RULE:", 5) == 0 && rule_read(h, &r->v[r->n], &at);
        r->n++;
        at += ok ? strspn(at, " \t") : 0;
        ok = ok && (!*at || *at == ',');
    }
    *out = r;
    if (ok && !*at)
        return E_OK;
    (void)snprintf(
        why, why_size,
        "ssl.principal.mapping.rules: a rule must be DEFAULT or RULE:PATTERN/REPLACEMENT/ with L or U, "
        "not \"%.100s\"",
        at);
    name_rules_drop(r);
    *out = NULL;
    return E_INVALID_CONFIG;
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

/* Appends the replacement: $N is a group, \x is x. */
static void append_replacement(struct slice by, const struct regex_matcher *m, struct bytes *to)
{
    for (size_t i = 0; i < by.len; i++) {
        uint8_t c = by.p[i], next = i + 1 < by.len ? by.p[i + 1] : 0;
        struct slice group = c == '$' && next >= '0' && next <= '9' ? regex_group(m, next - '0') : SLICE_NULL;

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
    int names; /* 0: DEFAULT */
    struct slice format;
    struct regex *match; /* NULL: every name */
    struct regex *from;  /* NULL: nothing is replaced */
    struct slice to;
    bool everywhere;
    char letters; /* L, U or 0 */
};

struct kerberos_rules {
    struct heap *heap;
    char *text; /* the rules point into it */
    int n;
    struct kerberos_rule v[RULES_MAX];
};

/* Consumes the text up to and including `end`. False: there is no `end`. */
static bool part_take(char **at, char end, struct slice *out)
{
    char *to = strchr(*at, end);

    if (!to)
        return false;
    *out = slice_of(*at, (size_t)(to - *at));
    *at = to + 1;
    return true;
}

/* $ must be followed by the number of a part that the principal has. */
static bool format_is_valid(struct slice format, int names)
{
    for (size_t i = 0; i < format.len; i++)
        if (format.p[i] == '$' &&
            (i + 1 == format.len || format.p[i + 1] < '0' || format.p[i + 1] > '0' + names))
            return false;
    return true;
}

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
    (void)snprintf(why, why_size,
                   "sasl.kerberos.principal.to.local.rules: a rule must be DEFAULT or "
                   "RULE:[N:FORMAT](EXPRESSION)s/FROM/TO/g with L or U, not \"%.100s\"",
                   one);
    kerberos_rules_drop(r);
    *out = NULL;
    return E_INVALID_CONFIG;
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

/* v: the realm, then the names. Returns the number of names; 0: it isn't NAME@REALM or NAME/NAME@REALM.
 * Kerberos writes a backslash before a / or @ that is part of a name; the rules would take it for a
 * separator. */
static int principal_split(struct slice principal, struct slice v[PARTS_MAX])
{
    uint8_t *at = principal.len ? memchr(principal.p, '@', principal.len) : NULL, *slash;
    struct slice names;

    if (!at || !utf8_ok(principal) || memchr(principal.p, '\\', principal.len) ||
        memchr(principal.p, 0, principal.len))
        return 0;
    v[0] = slice_of(at + 1, principal.len - (size_t)(at + 1 - principal.p));
    names = slice_of(principal.p, (size_t)(at - principal.p));
    slash = memchr(names.p, '/', names.len);
    v[1] = slash ? slice_of(names.p, (size_t)(slash - names.p)) : names;
    v[2] = slash ? slice_of(slash + 1, (size_t)(at - slash - 1)) : SLICE_NULL;
    if (memchr(v[0].p, '@', v[0].len) || memchr(v[0].p, '/', v[0].len))
        return 0;
    return !slash ? 1 : memchr(v[2].p, '/', v[2].len) ? 0 : 2;
}

/* Copies `name`, with `to` in place of the first or each part that matches. */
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
        if (found.len == 0) { /* an empty match: the next one is after the next character */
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

/* Appends the user name that the rule makes of the principal's parts. False: the rule doesn't match. */
static bool kerberos_rule_apply(const struct kerberos_rule *r, const struct slice v[PARTS_MAX],
                                struct regex_matcher *m, struct bytes *to)
{
    struct bytes name;
    bool found;

    bytes_init(&name, to->heap);
    for (size_t i = 0; i < r->format.len; i++) {
        uint8_t c = r->format.p[i];

        if (c == '$')
            bytes_add(&name, v[r->format.p[i + 1] - '0'].p, v[r->format.p[i + 1] - '0'].len);
        else
            bytes_add(&name, &c, 1);
        i += c == '$';
    }
    found = !r->match || regex_matches(m, r->match, bytes_slice(&name));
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

        if (rule->names == names)
            found = kerberos_rule_apply(rule, v, m, to);
        else if (rule->names == 0 && slice_eq(v[0], realm)) {
            bytes_add(to, v[1].p, v[1].len);
            found = true;
        }
        if (found)
            change_case(rule->letters, to, from);
    }
    found = found && !regex_gave_up(m);
    regex_matcher_drop(m);
    return found && to->len > from && !memchr(to->p + from, '/', to->len - from) &&
           !memchr(to->p + from, '@', to->len - from);
}
