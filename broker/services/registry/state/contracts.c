/* What the metadata and the rules of a schema (schema/contract.h) mean for its identity, its GUID and the
 * next version.
 *
 * A new version gets, with later ones counting more: the defaults of the settings, the request's own part,
 * and the overrides of the settings. If the request lacks the metadata or the rule set, that part of the
 * latest version takes its place. An import gets only what it names. A request means an existing version if
 * that has what the request names, or what a new version would get. */
#include "base/crypto/crypto_md5.h"
#include "base/text/text.h"
#include "broker/services/registry/state/registry_internal.h"
#include "proto/bigend.h"
#include <stdlib.h>

/* ---- digests ---- */

static int compare_properties(const void *left, const void *right)
{
    const struct property_digest *x = left, *y = right;

    return (x->name > y->name) - (x->name < y->name);
}

struct contract_digest contract_digest_of(const struct registry *reg, struct arena *a,
                                          const struct contract *c)
{
    const struct contract unnumbered = contract_with_number(a, c, 0);
    const struct contract_term *properties = contract_properties(c);
    struct contract_digest d = {.whole = map_hash(reg->seed, contract_text(a, c)),
                                .unnumbered = map_hash(reg->seed, contract_text(a, &unnumbered)),
                                .number = contract_number(c),
                                .has_metadata = c->metadata.is_given,
                                .n_properties = properties->n,
                                .properties = arena_array(a, *d.properties, properties->n)};

    for (int i = 0; i < properties->n; i++)
        d.properties[i] = (struct property_digest){map_hash(reg->seed, properties->v[i].name),
                                                   map_hash(reg->seed, properties->v[i].text) | 1};
    if (d.n_properties > 0)
        qsort(d.properties, (size_t)d.n_properties, sizeof(*d.properties), compare_properties);
    return d;
}

/* Returns the hash of the property's value, or 0 if the contract has no such property. */
static uint64_t property_value(const struct contract_digest *d, uint64_t name)
{
    if (d->n_properties == 0)
        return 0;

    const struct property_digest key = {.name = name};
    const struct property_digest *found =
        bsearch(&key, d->properties, (size_t)d->n_properties, sizeof(key), compare_properties);

    return found ? found->value : 0;
}

bool contract_digest_includes(const struct contract_digest *d, const struct contract_digest *part)
{
    for (int i = 0; i < part->n_properties; i++)
        if (property_value(d, part->properties[i].name) != part->properties[i].value)
            return false;
    return d->has_metadata;
}

/* Returns whether a request with the contract `d` means the version `v`. The registry itself writes the
 * version's number into the metadata, so a request without a number matches any number. Otherwise each
 * repetition of a request would add a version. */
static bool digest_means(const struct contract_digest *d, const struct subject_version *v)
{
    const struct contract_digest *stored = &v->schema->contract;

    if (d->whole == stored->whole)
        return true;
    if (d->unnumbered != stored->unnumbered)
        return false;
    if (d->number)
        return !stored->number && d->number == v->number;
    return stored->number != 0;
}

/* ---- GUIDs ---- */

struct uuid entry_compute_guid(struct schema_work *w, const registry_entry *e)
{
    const struct contract c = contract_parse(w->arena, e->extras);
    struct bytes all = {.heap = w->arena->heap};
    struct references references;
    struct uuid guid;

    bytes_add(&all, e->text.p, e->text.len);
    (void)references_parse(w, e->references, &references);
    each (r, references) {
        bytes_add(&all, r->name.p, r->name.len);
        bytes_add(&all, r->subject.p, r->subject.len);
        put_be32(bytes_more(&all, sizeof(r->version)), (uint32_t)r->version);
    }
    contract_add_guid_bytes(&c, &all);
    if (!md5_make(bytes_slice(&all), guid.b))
        guid = (struct uuid){0};
    bytes_drop(&all);
    return guid;
}

/* ---- a request's contract ---- */

/* Returns the contract that a new version would get; the top of this file has the order. */
static struct contract inherit(const struct registry_step *s, const struct further_settings *settings,
                               struct contract own)
{
    const struct subject_version *latest = s->contract.latest;
    struct arena *a = &s->fx->arena;
    const struct contract before = contract_parse(a, latest ? latest->schema->extras : SLICE(""));
    const struct contract defaults =
        contract_read(a, settings->v[SETTING_DEFAULT_METADATA], settings->v[SETTING_DEFAULT_RULES]);
    const struct contract overrides =
        contract_read(a, settings->v[SETTING_OVERRIDE_METADATA], settings->v[SETTING_OVERRIDE_RULES]);

    /* `flaw` names a member that weir couldn't read. Inheriting a part without that member would drop the
     * member silently, so the flaw is inherited too. */
    if (!own.flaw && (!own.metadata.is_given || !own.rules.is_given))
        own.flaw = before.flaw;
    own.metadata = own.metadata.is_given ? own.metadata : before.metadata;
    own.rules = own.rules.is_given ? own.rules : before.rules;
    own = contract_merge(a, &defaults, &own);
    return contract_merge(a, &own, &overrides);
}

void step_plan_contract(struct registry_step *s)
{
    const struct further_settings settings = step_settings(s);
    const struct slice group = doc_string(settings.v[SETTING_GROUP]);
    struct arena *a = &s->fx->arena;
    const struct contract own = contract_parse(a, s->in->extras);
    const bool is_registration = s->in->operation == REGISTRY_REGISTER;
    struct contract_plan *plan = &s->contract;

    *plan = (struct contract_plan){.latest = version_find(s->subject, VERSION_LATEST, false),
                                   .next = own,
                                   .group = group.p ? map_hash(s->reg->seed, group) : 0};
    plan->named = plan->inherited = contract_digest_of(s->reg, a, &own);
    plan->wants_latest = is_registration && s->in->latest_only;
    s->out->accepts_flaws = doc_is(settings.v[SETTING_VALIDATE_NEW_SCHEMAS], DOC_FALSE);
    if (is_registration && step_mode(s) == MODE_IMPORT)
        return;
    plan->next = inherit(s, &settings, own);
    /* A confluent:version such as -1 or 0 asks for the next number, as the version -1 does. */
    if (is_registration && contract_has_number(&own) && !plan->named.number)
        plan->wants_latest = true;
    plan->gets_number = s->in->version || s->in->latest_only || contract_has_number(&plan->next);
    if (contract_has_number(&plan->next))
        plan->next = contract_with_number(a, &plan->next, plan->named.number);
    plan->inherited = contract_digest_of(s->reg, a, &plan->next);
    /* A version from before the defaults and overrides were set must not keep them from taking effect. */
    for (int i = SETTING_DEFAULT_METADATA; i <= SETTING_OVERRIDE_RULES && is_registration; i++)
        if (settings.v[i])
            plan->named = plan->inherited;
}

enum contract_match step_match_contract(const struct registry_step *s, const struct subject_version *v)
{
    if (s->contract.named.whole == v->schema->contract.whole)
        return CONTRACT_AS_NAMED;
    if (digest_means(&s->contract.named, v))
        return CONTRACT_BUT_FOR_NUMBER;
    if (digest_means(&s->contract.inherited, v))
        return CONTRACT_AS_INHERITED;
    return CONTRACT_DIFFERS;
}

bool step_shares_group(const struct registry_step *s, const struct subject_version *v)
{
    const uint64_t group = s->contract.group;

    return !group ||
           property_value(&s->contract.inherited, group) == property_value(&v->schema->contract, group);
}

bool step_give_contract(struct registry_step *s, registry_entry *e, struct contract_digest *digest)
{
    struct arena *a = &s->fx->arena;
    const struct contract c =
        s->contract.gets_number ? contract_with_number(a, &s->contract.next, e->version) : s->contract.next;
    const char *problem = contract_problem(a, &c);

    e->extras = contract_text(s->arena, &c);
    *digest = contract_digest_of(s->reg, a, &c);
    return !problem || step_refuse(s, SR_INVALID_SCHEMA,
                                   "The metadata and rules that the new version would get from the request, "
                                   "the latest version and the "
                                   "settings are invalid: %s",
                                   problem);
}
