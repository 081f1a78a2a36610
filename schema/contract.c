/* The tables METADATA and RULE_SET describe the shape of a contract. The code that reads, writes and merges
 * contracts, and that makes the bytes of a GUID, only follows these tables. */
#include "schema/contract.h"
#include "base/check.h"
#include "base/text/text.h"
#include <ctype.h>
#include <stdlib.h>

#define NUMBER_PROPERTY    "confluent:version"
/* Confluent's registry adds this property when it has encrypted the sensitive properties with its own
 * secret. */
#define ENCRYPTED_PROPERTY "__enc__"

enum { RULES_MAX = 200 /* in one list */, RULE_NAME_MAX = 256 };

/* Describes the JSON that one term of a contract may have. */
struct shape {
    const char *name; /* as a member of an object */
    enum { TEXT, FLAG, SET, MAP, LIST, OBJECT } kind;
    const struct shape *inner; /* the elements, or an object's members up to one without a name */
    const char *const *words;  /* all that a text may be, up to a NULL */
    const char *fallback;      /* for a missing text */
};

#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

static const struct shape A_TEXT = {.kind = TEXT}, A_SET = {.kind = SET, .inner = &A_TEXT};

/* The positions of the members in the tables below. Don't reorder them: GUIDs depend on the order. */
enum {
    RULE_NAME,
    RULE_DOC,
    RULE_KIND,
    RULE_MODE,
    RULE_TYPE,
    RULE_TAGS,
    RULE_PARAMS,
    RULE_EXPR,
    RULE_ON_SUCCESS,
    RULE_ON_FAILURE
};
enum { MIGRATION_RULES, DOMAIN_RULES, ENCODING_RULES, RULE_LISTS };
enum { METADATA_TAGS, METADATA_PROPERTIES, METADATA_SENSITIVE, METADATA_MEMBERS };

/* clang-format off */
static const struct shape A_RULE = {.kind = OBJECT, .inner = (const struct shape[]){
    {.name = "name", TEXT},
    {.name = "doc", TEXT},
    {.name = "kind", TEXT, .words = WORDS("TRANSFORM", "CONDITION"), .fallback = "TRANSFORM"},
    {.name = "mode", TEXT, .words = WORDS("UPGRADE", "DOWNGRADE", "UPDOWN", "WRITE", "READ", "WRITEREAD"), .fallback = "WRITEREAD"},
    {.name = "type", TEXT},
    {.name = "tags", SET, &A_TEXT},
    {.name = "params", MAP, &A_TEXT},
    {.name = "expr", TEXT},
    {.name = "onSuccess", TEXT},
    {.name = "onFailure", TEXT},
    {.name = "disabled", FLAG},
    {0}}};
static const struct shape RULE_SET = {.name = "ruleSet", OBJECT, (const struct shape[]){
    {.name = "migrationRules", LIST, &A_RULE},
    {.name = "domainRules", LIST, &A_RULE},
    {.name = "encodingRules", LIST, &A_RULE},
    {.name = "enableAt", TEXT, .words = WORDS("ALL", "CLIENT", "GATEWAY", "SERVER", "NONE")},
    {0}}};
static const struct shape METADATA = {.name = "metadata", OBJECT, (const struct shape[]){
    {.name = "tags", MAP, &A_SET},
    {.name = "properties", MAP, &A_TEXT},
    {.name = "sensitive", SET, &A_TEXT},
    {0}}};
/* clang-format on */

/* ---- order ---- */

/* Returns the rank of a byte of UTF-8 in Java's order. Java compares UTF-16, in which the characters from
 * U+E000 to U+FFFF come after all others. In UTF-8, those characters begin with 0xee or 0xef. */
static int java_rank(uint8_t byte)
{
    return byte == 0xee || byte == 0xef ? byte + 0x100 : byte;
}

static int compare_names(const void *left, const void *right)
{
    const struct slice x = ((const struct contract_term *)left)->name;
    const struct slice y = ((const struct contract_term *)right)->name;

    for (size_t i = 0; i < x.len && i < y.len; i++)
        if (x.p[i] != y.p[i])
            return java_rank(x.p[i]) - java_rank(y.p[i]);
    return (x.len > y.len) - (x.len < y.len);
}

static void sort_without_repeats(struct contract_term *t)
{
    int n = 0;

    if (t->n > 0)
        qsort(t->v, (size_t)t->n, sizeof(*t->v), compare_names);
    for (int i = 0; i < t->n; i++)
        if (n == 0 || !slice_eq(t->v[n - 1].name, t->v[i].name))
            t->v[n++] = t->v[i];
    t->n = n;
}

static const struct contract_term *find_sorted(const struct contract_term *t, struct slice name)
{
    const struct contract_term key = {.name = name};

    return t->n > 0 ? bsearch(&key, t->v, (size_t)t->n, sizeof(key), compare_names) : NULL;
}

/* Returns true if one of the list's first `n` rules has this name. */
static bool has_rule(const struct contract_term *list, int n, struct slice name)
{
    for (int i = 0; i < n; i++)
        if (slice_eq(list->v[i].name, name))
            return true;
    return false;
}

/* ---- reading ---- */

struct reader {
    struct arena *arena;
    const char *flaw;
};

/* Records the first flaw of the input, and returns a missing term in place of the flawed one. */
static struct contract_term note_flaw(struct reader *r, const char *name, const char *what)
{
    if (!r->flaw)
        r->flaw = arena_printf(r->arena, "'%.100s' %s", name, what);
    return (struct contract_term){0};
}

static struct contract_term read_term(struct reader *r, const struct shape *shape, const char *name,
                                      const struct doc *d);

/* As in Java, a number, true and false may stand for their text. */
static struct contract_term read_text(struct reader *r, const struct shape *shape, const char *name,
                                      const struct doc *d)
{
    struct slice text = d->text;
    bool is_valid = !shape->words;

    if (d->kind == DOC_TRUE)
        text = SLICE("true");
    if (d->kind == DOC_FALSE)
        text = SLICE("false");
    if (d->kind == DOC_ARRAY || d->kind == DOC_OBJECT)
        return note_flaw(r, name, "must have text");
    for (const char *const *word = shape->words; word && *word; word++)
        is_valid |= slice_is(text, *word);
    if (!is_valid)
        return note_flaw(r, name, arena_printf(r->arena, "can't be '%.100s'", (const char *)text.p));
    /* Confluent's records leave out an empty member, so it must mean the same as a missing one. */
    return (struct contract_term){.text = text, .is_given = text.len > 0 || !shape->name};
}

/* Reads a set, a map or a list of rules. Each element gets a name, by which it is sorted, found and
 * merged. */
static struct contract_term read_elements(struct reader *r, const struct shape *shape, const char *name,
                                          const struct doc *d)
{
    struct contract_term t = {0};

    if (d->kind != (shape->kind == MAP ? DOC_OBJECT : DOC_ARRAY))
        return note_flaw(r, name, shape->kind == MAP ? "must have an object" : "must have a list");
    if (shape->kind == LIST && d->n > RULES_MAX)
        return note_flaw(r, name, arena_printf(r->arena, "has more than %d rules", RULES_MAX));
    each (from, *d) {
        struct contract_term element = read_term(r, shape->inner, name, from);

        if (!element.is_given) {
            note_flaw(r, name, "can't have a null");
            continue;
        }
        if (shape->kind == MAP)
            element.name = from->name;
        else if (shape->kind == SET)
            element.name = element.text;
        else
            element.name = element.v[RULE_NAME].text;
        *vector_add(r->arena, &t) = element;
    }
    if (shape->kind != LIST)
        sort_without_repeats(&t);
    t.is_given = t.n > 0 || !shape->name;
    return t;
}

/* Reads an object. The result has a term for each member of the shape, given or not, so that a member is
 * found by its position, such as RULE_MODE. */
static struct contract_term read_members(struct reader *r, const struct shape *shape, const char *name,
                                         const struct doc *d)
{
    struct contract_term t = {.is_given = true};

    if (d->kind != DOC_OBJECT)
        return note_flaw(r, name, "must have an object");
    for (const struct shape *m = shape->inner; m->name; m++) {
        const struct contract_term member = read_term(r, m, m->name, doc_get(d, m->name));

        *vector_add(r->arena, &t) = member;
    }
    each (from, *d) {
        const struct shape *m = shape->inner;

        while (m->name && !slice_is(from->name, m->name))
            m++;
        if (!m->name && from->kind != DOC_NULL)
            note_flaw(r, (const char *)from->name.p, arena_printf(r->arena, "is unknown in '%s'", name));
    }
    return t;
}

/* Reads a term of any shape. `d` may be NULL. `name` is the name of the nearest enclosing member, for error
 * messages. */
static struct contract_term read_term(struct reader *r, const struct shape *shape, const char *name,
                                      const struct doc *d)
{
    const bool is_missing = !d || d->kind == DOC_NULL;

    if (is_missing && shape->fallback)
        return (struct contract_term){.text = SLICE(shape->fallback), .is_given = true};
    if (is_missing)
        return (struct contract_term){0};
    switch (shape->kind) {
    case FLAG:
        if (d->kind != DOC_TRUE && d->kind != DOC_FALSE)
            return note_flaw(r, name, "must be true or false");
        return (struct contract_term){.is_given = d->kind == DOC_TRUE};
    case TEXT:
        return read_text(r, shape, name, d);
    case OBJECT:
        return read_members(r, shape, name, d);
    default:
        return read_elements(r, shape, name, d);
    }
}

struct contract contract_read(struct arena *a, const struct doc *metadata, const struct doc *rules)
{
    struct reader r = {.arena = a};
    struct contract c = {.metadata = read_term(&r, &METADATA, METADATA.name, metadata)};

    c.rules = read_term(&r, &RULE_SET, RULE_SET.name, rules);
    c.flaw = r.flaw;
    return c;
}

struct contract contract_parse(struct arena *a, struct slice text)
{
    if (text.len == 0)
        return (struct contract){0};

    const char *object = arena_printf(a, "{%.*s}", STR(text));
    const struct doc *d = doc_parse(a, SLICE(object), &(struct doc_options){.allows_nul = true}, NULL);

    if (!d)
        return (struct contract){.flaw = "it isn't JSON"};
    return contract_read(a, doc_get(d, METADATA.name), doc_get(d, RULE_SET.name));
}

/* ---- writing ---- */

static void write_term(struct json *j, const struct shape *shape, const char *name,
                       const struct contract_term *t)
{
    const bool is_object = shape->kind == OBJECT || shape->kind == MAP;

    if (shape->kind == FLAG) {
        json_bool(j, name, t->is_given);
    } else if (t->is_given && shape->kind == TEXT) {
        json_text(j, name, t->text);
    } else if (t->is_given) {
        json_open(j, name, is_object ? '{' : '[');
        for (int i = 0; i < t->n; i++) {
            const struct shape *inner = &shape->inner[shape->kind == OBJECT ? i : 0];

            write_term(j, inner, shape->kind == MAP ? (const char *)t->v[i].name.p : inner->name, &t->v[i]);
        }
        json_close(j, is_object ? '}' : ']');
    }
}

struct slice contract_text(struct arena *a, const struct contract *c)
{
    struct bytes text = {.heap = a->heap};
    struct json j = {.out = &text};

    write_term(&j, &METADATA, METADATA.name, &c->metadata);
    write_term(&j, &RULE_SET, RULE_SET.name, &c->rules);
    const struct slice copy = text.p ? arena_copy(a, bytes_slice(&text)) : SLICE("");
    bytes_drop(&text);
    return copy;
}

/* Appends the term's texts and the keys of its maps, without separators. A set flag adds the byte 1, and so
 * does the mere presence of the metadata or the rule set. */
static void add_guid_bytes(const struct shape *shape, const struct contract_term *t, struct bytes *out)
{
    if (t->is_given && (shape->kind == FLAG || shape == &METADATA || shape == &RULE_SET))
        bytes_add(out, "\1", 1);
    if (t->is_given && shape->kind == TEXT)
        bytes_add(out, t->text.p, t->text.len);
    for (int i = 0; i < t->n; i++) {
        if (shape->kind == MAP)
            bytes_add(out, t->v[i].name.p, t->v[i].name.len);
        add_guid_bytes(&shape->inner[shape->kind == OBJECT ? i : 0], &t->v[i], out);
    }
}

void contract_add_guid_bytes(const struct contract *c, struct bytes *out)
{
    add_guid_bytes(&METADATA, &c->metadata, out);
    add_guid_bytes(&RULE_SET, &c->rules, out);
}

/* ---- checking ---- */

static bool is_rule_name(struct slice name)
{
    for (size_t i = 0; i < name.len; i++) {
        const uint8_t c = name.p[i];
        const bool may_begin = isalpha(c) || c == '_' || c >= 0x80; /* all beyond ASCII counts as letters */
        const bool may_follow = isdigit(c) || c == '-';

        if (!may_begin && !(i > 0 && may_follow))
            return false;
    }
    return name.len > 0 && name.len <= RULE_NAME_MAX;
}

/* A rule for both directions may have one action for each, as in "ERROR,NONE". */
static bool has_two_actions(const struct contract_term *action)
{
    return action->is_given && memchr(action->text.p, ',', action->text.len);
}

/* Returns what is wrong with the rule at `index` of one of the rule set's lists, or NULL. The rule's name is
 * compared only with the earlier rules, so that the second of two namesakes is blamed. */
static const char *rule_problem(const struct contract_term *rules, int list, int index)
{
    const struct contract_term *rule = &rules->v[list].v[index];
    const struct slice mode = rule->v[RULE_MODE].text;
    const bool migrates = slice_starts_with(mode, "UP") || slice_is(mode, "DOWNGRADE");

    if (!is_rule_name(rule->name))
        return "needs a name of letters, digits, '_' and '-', which begins with a letter or '_'";
    for (int i = 0; i <= list; i++)
        if (has_rule(&rules->v[i], i < list ? rules->v[i].n : index, rule->name))
            return "has the name of another rule";
    if (!rule->v[RULE_TYPE].is_given)
        return "needs a type";
    if (migrates != (list == MIGRATION_RULES))
        return migrates ? "needs the mode WRITE, READ or WRITEREAD"
                        : "needs the mode UPGRADE, DOWNGRADE or UPDOWN";
    if (!slice_is(mode, "WRITEREAD") && !slice_is(mode, "UPDOWN") &&
        (has_two_actions(&rule->v[RULE_ON_SUCCESS]) || has_two_actions(&rule->v[RULE_ON_FAILURE])))
        return "has one direction, so it can't have two actions";
    return NULL;
}

const char *contract_problem(struct arena *a, const struct contract *c)
{
    if (c->flaw)
        return c->flaw;
    if (contract_property(c, SLICE(ENCRYPTED_PROPERTY)).p)
        return "another registry has encrypted the sensitive properties, and weir can't read them";
    for (int list = 0; list < RULE_LISTS && c->rules.is_given; list++)
        for (int i = 0; i < c->rules.v[list].n; i++) {
            const char *problem = i < RULES_MAX ? rule_problem(&c->rules, list, i) : "is one too many";

            if (problem)
                return arena_printf(a, "rule %d of '%s' %s", i + 1, RULE_SET.inner[list].name, problem);
        }
    if (contract_text(a, c).len > CONTRACT_TEXT_MAX)
        return arena_printf(a, "the metadata and the rules have more than %d bytes", CONTRACT_TEXT_MAX);
    return NULL;
}

/* ---- merging ---- */

/* An object is merged member by member. A set, a map or a list gets the elements of `lower` whose names
 * `upper` lacks, and then all elements of `upper`. */
static struct contract_term merge_terms(struct arena *a, const struct shape *shape,
                                        const struct contract_term *lower, const struct contract_term *upper)
{
    struct contract_term t = {.is_given = true};

    if (!lower->is_given || !upper->is_given || shape->kind == TEXT)
        return upper->is_given ? *upper : *lower;
    if (shape->kind == OBJECT) {
        ASSERT(lower->n == upper->n);
        for (int i = 0; i < upper->n; i++) {
            const struct contract_term member = merge_terms(a, &shape->inner[i], &lower->v[i], &upper->v[i]);

            *vector_add(a, &t) = member;
        }
        return t;
    }
    each (element, *lower) {
        if (shape->kind == LIST && has_rule(upper, upper->n, element->name))
            continue;
        if (shape->kind != LIST && find_sorted(upper, element->name))
            continue;
        *vector_add(a, &t) = *element;
    }
    each (element, *upper)
        *vector_add(a, &t) = *element;
    if (shape->kind != LIST)
        sort_without_repeats(&t);
    return t;
}

struct contract contract_merge(struct arena *a, const struct contract *lower, const struct contract *upper)
{
    return (struct contract){.metadata = merge_terms(a, &METADATA, &lower->metadata, &upper->metadata),
                             .rules = merge_terms(a, &RULE_SET, &lower->rules, &upper->rules),
                             .flaw = upper->flaw ?: lower->flaw};
}

/* ---- single parts ---- */

bool contract_has_rules(const struct contract *c)
{
    for (int list = 0; list < RULE_LISTS && c->rules.is_given; list++)
        if (c->rules.v[list].n > 0)
            return true;
    return false;
}

const struct contract_term *contract_properties(const struct contract *c)
{
    static const struct contract_term none = {0};

    return c->metadata.is_given ? &c->metadata.v[METADATA_PROPERTIES] : &none;
}

struct slice contract_property(const struct contract *c, struct slice name)
{
    const struct contract_term *found = find_sorted(contract_properties(c), name);

    return found ? found->text : SLICE_NULL;
}

bool contract_has_number(const struct contract *c)
{
    return contract_property(c, SLICE(NUMBER_PROPERTY)).p;
}

int32_t contract_number(const struct contract *c)
{
    int64_t number;

    if (!slice_int(contract_property(c, SLICE(NUMBER_PROPERTY)), 1, INT32_MAX, &number))
        return 0;
    return (int32_t)number;
}

struct contract contract_with_number(struct arena *a, const struct contract *c, int32_t number)
{
    const struct contract_term *old = contract_properties(c);
    struct contract_term properties = {0};
    struct contract result = *c;

    each (property, *old)
        if (!slice_is(property->name, NUMBER_PROPERTY))
            *vector_add(a, &properties) = *property;
    if (number > 0) {
        const char *text = arena_printf(a, "%d", number);

        *vector_add(a, &properties) =
            (struct contract_term){SLICE(NUMBER_PROPERTY), SLICE(text), .is_given = true};
    }
    sort_without_repeats(&properties);
    properties.is_given = properties.n > 0;
    /* `c` must not change, so the result gets its own copy of the metadata's members. */
    result.metadata = (struct contract_term){.is_given = true};
    for (int i = 0; i < METADATA_MEMBERS; i++)
        *vector_add(a, &result.metadata) =
            c->metadata.is_given ? c->metadata.v[i] : (struct contract_term){0};
    result.metadata.v[METADATA_PROPERTIES] = properties;
    return result;
}
