/* The settings of /config besides the level and `normalize`. A setting is accepted only if it has the effect
 * that it has in Confluent's registry. They are kept, and sent between brokers, as the text of a JSON object,
 * which is empty if none is set. */
#include "base/text/text.h"
#include "broker/services/registry/state/registry_internal.h"

/* weir 0.4.0 adds a rule set with this member to some records of settings. Such a rule set is no setting, and
 * is skipped. */
#define GUARD "needsWeir"

static const struct {
    const char *name;
    enum { A_FLAG, A_TEXT, A_METADATA, A_RULE_SET } kind;
    const char *only; /* the one value that describes what weir does; NULL: all values work */
} SETTINGS[FURTHER_SETTINGS] = {
    [SETTING_ALIAS] = {"alias", A_TEXT, ""},
    [SETTING_ALIAS_FOR_DEKS] = {"aliasForDeks", A_TEXT, ""},
    [SETTING_VALIDATE_FIELDS] = {"validateFields", A_FLAG, "false"},
    [SETTING_VALIDATE_NEW_SCHEMAS] = {"validateNewSchemas", A_FLAG, NULL},
    [SETTING_VALIDATE_RULES] = {"validateRules", A_FLAG, "false"},
    [SETTING_POLICY] = {"compatibilityPolicy", A_TEXT, "STRICT"},
    [SETTING_GROUP] = {"compatibilityGroup", A_TEXT, NULL},
    [SETTING_DEFAULT_METADATA] = {"defaultMetadata", A_METADATA, NULL},
    [SETTING_OVERRIDE_METADATA] = {"overrideMetadata", A_METADATA, NULL},
    [SETTING_DEFAULT_RULES] = {"defaultRuleSet", A_RULE_SET, NULL},
    [SETTING_OVERRIDE_RULES] = {"overrideRuleSet", A_RULE_SET, NULL},
};

static bool is_unset(const struct doc *d)
{
    return !d || d->kind == DOC_NULL || (d->kind == DOC_STRING && d->text.len == 0);
}

/* Returns the end of a sentence that says what is wrong with the setting's value, or NULL if the value is
 * valid. */
static const char *value_problem(struct arena *a, enum further_setting i, const struct doc *d)
{
    const bool is_flag = d->kind == DOC_TRUE || d->kind == DOC_FALSE;
    const char *flag_text = d->kind == DOC_TRUE ? "true" : "false";
    const struct slice text = is_flag ? SLICE(flag_text) : d->text;

    if (SETTINGS[i].kind == A_FLAG && !is_flag)
        return "must be true or false";
    if (SETTINGS[i].kind == A_TEXT && d->kind != DOC_STRING)
        return "must be a string";
    if (SETTINGS[i].kind >= A_METADATA && d->kind != DOC_OBJECT)
        return "must be an object";
    if (!SETTINGS[i].only || slice_is_caseless(text, SETTINGS[i].only))
        return NULL;
    return *SETTINGS[i].only ? arena_printf(a, "can only be %s in weir", SETTINGS[i].only)
                             : "doesn't exist in weir";
}

/* Returns FURTHER_SETTINGS if no setting has this name. */
static enum further_setting find_setting(struct slice name)
{
    enum further_setting i = 0;

    while (i < FURTHER_SETTINGS && !slice_is(name, SETTINGS[i].name))
        i++;
    return i;
}

bool setting_exists(struct slice name)
{
    return find_setting(name) < FURTHER_SETTINGS;
}

const char *setting_problem(struct arena *a, const struct doc *member)
{
    const enum further_setting i = find_setting(member->name);

    if (i == FURTHER_SETTINGS || is_unset(member))
        return NULL;

    const char *problem = value_problem(a, i, member);
    const struct contract c = contract_read(a, SETTINGS[i].kind == A_METADATA ? member : NULL,
                                            SETTINGS[i].kind == A_RULE_SET ? member : NULL);

    if (problem)
        return problem;
    problem = contract_problem(a, &c);
    return problem ? arena_printf(a, "is invalid: %s", problem) : NULL;
}

void settings_apply(struct arena *a, struct further_settings *all, const struct doc *changes)
{
    for (int i = 0; i < FURTHER_SETTINGS; i++) {
        const struct doc *d = doc_get(changes, SETTINGS[i].name);

        if (!d)
            continue;

        const bool is_no_setting = is_unset(d) || !is_unset(doc_get(d, GUARD)) || value_problem(a, i, d);

        all->v[i] = is_no_setting ? NULL : d;
    }
}

const struct doc *settings_parse_object(struct arena *a, struct slice text)
{
    if (text.len == 0)
        return NULL;
    return doc_parse(a, text, &(struct doc_options){.depth_max = SCHEMA_DEPTH_MAX, .allows_nul = true}, NULL);
}

struct further_settings settings_parse(struct arena *a, struct slice text)
{
    struct further_settings all = {0};

    settings_apply(a, &all, settings_parse_object(a, text));
    return all;
}

void settings_write_members(struct json *j, const struct further_settings *all)
{
    for (int i = 0; i < FURTHER_SETTINGS; i++)
        if (all->v[i])
            doc_write(j, SETTINGS[i].name, all->v[i], DOC_AS_GIVEN);
}

struct slice settings_text(struct arena *a, const struct further_settings *all)
{
    struct bytes text = {.heap = a->heap};
    struct json j = {.out = &text};

    json_open(&j, NULL, '{');
    settings_write_members(&j, all);
    json_close(&j, '}');
    const struct slice copy = text.len > strlen("{}") ? arena_copy(a, bytes_slice(&text)) : SLICE("");
    bytes_drop(&text);
    return copy;
}

/* As in Confluent's registry, a subject with any setting of its own gets no metadata and no rules from the
 * registry's settings. */
struct further_settings step_settings(const struct registry_step *s)
{
    struct further_settings all = settings_parse(&s->fx->arena, s->reg->global.config.further);

    if (!s->in->subject.p || !s->subject || !s->subject->config_charge.owner)
        return all;
    for (int i = 0; i < FURTHER_SETTINGS; i++)
        if (SETTINGS[i].kind >= A_METADATA)
            all.v[i] = NULL;
    settings_apply(&s->fx->arena, &all, settings_parse_object(&s->fx->arena, s->subject->config.further));
    return all;
}
