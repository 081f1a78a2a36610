/* Decides the registry's requests: registrations, deletions and changes of settings here, and the others in
 * reads.c. */
#include "base/text/utf8.h"
#include "broker/services/registry/state/registry_internal.h"
#include "proto/schema/Registry.h"

enum { COMPARED_BYTES_MAX = REGISTRY_RESPONSE_MAX / 2 };

/* ---- what every change has to pass ---- */

static bool may_write_topic(struct registry_step *s)
{
    if (s->reg->records_expire)
        return step_refuse(s, SR_STORE_FAILED,
                           "The topic " REGISTRY_TOPIC
                           " would delete old schemas. Set its cleanup.policy to compact");
    if (s->reg->owner == OWNED_BY_OTHER && s->in->operation != REGISTRY_TAKE_OVER)
        return step_refuse(
            s, SR_NOT_PERMITTED,
            "Another registry has written the topic " REGISTRY_TOPIC
            " last, so weir only reads it. Stop that registry, and run `weir schemas take-over`");
    if (s->reg->is_over_quota && s->in->operation != REGISTRY_DELETE)
        return step_refuse(
            s, SR_OVER_QUOTA,
            "This user has changed more bytes of schemas than its producer_byte_rate allows. Try again");
    return true;
}

static bool may_change_subject(struct registry_step *s)
{
    const enum registry_mode mode = step_mode(s);

    if (!may_write_topic(s))
        return false;
    return mode == MODE_READWRITE || mode == MODE_IMPORT ||
           step_refuse(s, SR_NOT_PERMITTED, "The mode is %s, so nothing can be changed",
                       registry_mode_name(mode));
}

static bool may_grow(struct registry_step *s, size_t bytes)
{
    const size_t max = s->reg->memory_max, used = accounts_used(s->reg->accounts, ACCOUNT_SCHEMAS);
    const struct growth g = {
        .bytes = bytes, .is_new = !s->subject, .user = account_growth_user(s->user, ACCOUNT_SCHEMAS)};

    if (growth_fits(g, account_effective_use(s->user, ACCOUNT_SCHEMAS, used, max), max))
        return true;
    s->fx->no_memory_for = s->in->subject;
    return step_refuse(s, SR_NOT_PERMITTED,
                       "The broker has no memory for more schemas of this user. Delete some permanently");
}

/* A subject's setting needs memory only if it grows. `old` is the charge for the present setting, or NULL if
 * the subject doesn't exist. */
static bool may_store_setting(struct registry_step *s, const struct charge *old, size_t text_bytes)
{
    const size_t bytes = ITEM_BYTES + s->in->subject.len + text_bytes;

    return !s->in->subject.p || (old && old->bytes >= bytes) || may_grow(s, bytes);
}

/* ---- comparing a schema with a subject's versions ---- */

static bool normalizes(const struct registry_step *s)
{
    return s->in->normalize == NORMALIZE_YES || step_config(s).normalize == NORMALIZE_YES;
}

static registry_entry requested_entry(const struct registry_step *s, bool is_normalized)
{
    const struct RegistryRequest *in = s->in;

    return (registry_entry){.roles = ENTRY_RESULT,
                            .subject = in->subject,
                            .version = in->version,
                            .id = in->id,
                            .type = in->type,
                            .text = is_normalized ? in->normalized_text : in->text,
                            .references = in->references,
                            .extras = SLICE("")};
}

/* Returns whether the request may mean `v`, judging by all but the schema's text. */
static bool may_be_meant(const struct registry_step *s, const struct subject_version *v,
                         enum contract_match match)
{
    return step_match_contract(s, v) == match && (!s->contract.wants_latest || v == s->contract.latest);
}

static int count_versions(const struct subject *subject)
{
    return subject ? subject->versions.n : 0;
}

/* Returns the newest version with the request's text, and prefers a live version. An import finds only the
 * version or the id that it names. */
static const struct subject_version *find_text(const struct registry_step *s, bool is_normalized,
                                               enum contract_match match)
{
    const registry_entry e = requested_entry(s, is_normalized);
    const struct content_hash hash = entry_hash(s->reg, &e, &s->contract.named);
    const struct subject_version *deleted = NULL;

    for (int i = count_versions(s->subject) - 1; i >= 0; i--) {
        const struct subject_version *v = s->subject->versions.v[i];
        const bool names_other_version = e.version && e.version != v->number;
        const bool names_other_id = e.id && e.id != v->schema->id;

        if (memcmp(v->schema->hash.text, hash.text, sizeof(hash.text)) != 0 || !may_be_meant(s, v, match))
            continue;
        if (names_other_version || names_other_id)
            continue;
        if (!v->is_deleted)
            return v;
        if (!deleted)
            deleted = v;
    }
    return s->in->with_deleted ? deleted : NULL;
}

/* A shortcut for the usual case, in which a producer posts the very text that is stored. If the texts differ,
 * the requesting broker has to parse both schemas and ask schema_is_same(). */
static const struct subject_version *find_same_schema(const struct registry_step *s,
                                                      enum contract_match match)
{
    const struct subject_version *v = find_text(s, false, match);

    if (!v && normalizes(s))
        return find_text(s, true, match);
    return v;
}

/* Returns whether `v` may mean the same as the posted schema, although the texts differ. The requesting
 * broker has to parse each such version, so of a huge subject only the newest versions count. An import means
 * its exact text, and has no such versions. */
static bool may_equal_request(const struct registry_step *s, struct schema_summary posted,
                              const struct subject_version *v, enum contract_match match)
{
    const struct RegistryRequest *in = s->in;
    const bool is_import = in->id || in->version;
    const bool is_visible = !v->is_deleted || in->with_deleted;

    if (in->operation == REGISTRY_CHECK || is_import || !is_visible)
        return false;
    return may_be_meant(s, v, match) && s->bytes < COMPARED_BYTES_MAX &&
           schema_may_be_same(posted, v->schema->summary);
}

/* Returns with how many of the newest live versions a new schema must be compatible. */
static int count_versions_to_check(enum compatibility level)
{
    if (level == COMPAT_NONE)
        return 0;
    return level >= COMPAT_BACKWARD_TRANSITIVE ? INT32_MAX : 1;
}

/* Adds all that a broker needs to compare the request's schema, the newest version first. The broker takes
 * the first equal version, so the versions whose contract fits less well come last. */
static bool add_versions_to_compare(struct registry_step *s, enum compatibility level)
{
    int n_to_check = count_versions_to_check(level);
    struct references references;

    s->out->level = (int8_t)level;
    s->out->normalize = normalizes(s) ? NORMALIZE_YES : NORMALIZE_NO;
    if (!step_add_request_imports(s, &references))
        return false;
    const struct schema_summary posted = schema_summarize(s->in->type, &references, s->reg->seed);

    for (int i = count_versions(s->subject) - 1; i >= 0; i--) {
        const struct subject_version *v = s->subject->versions.v[i];
        int roles = 0;

        if (!v->is_deleted && step_shares_group(s, v) && n_to_check-- > 0)
            roles |= ENTRY_TO_CHECK;
        if (may_equal_request(s, posted, v, CONTRACT_AS_NAMED))
            roles |= ENTRY_MAY_EQUAL;
        if (roles && !step_add_entry(s, v, roles, WITH_IMPORTS))
            return false;
    }
    for (enum contract_match match = CONTRACT_AS_NAMED - 1; match > CONTRACT_DIFFERS; match--)
        for (int i = count_versions(s->subject) - 1; i >= 0; i--)
            if (may_equal_request(s, posted, s->subject->versions.v[i], match) &&
                !step_add_entry(s, s->subject->versions.v[i], ENTRY_MAY_EQUAL, WITH_IMPORTS))
                return false;
    return true;
}

static bool has_version_that_fits(const struct registry_step *s, enum contract_match match)
{
    for (int i = 0; i < count_versions(s->subject); i++)
        if (may_be_meant(s, s->subject->versions.v[i], match))
            return true;
    return false;
}

/* Returns true if find_same_schema() has found the request's version, which is then the response. */
static bool respond_with_same_schema(struct registry_step *s)
{
    /* A version whose contract fits better comes first, even if its text is spelled differently, which only
     * the broker can tell. A fingerprint says that the broker has compared those versions already. */
    const bool broker_compares = !s->in->version && !s->in->fingerprint;
    const struct subject_version *v = NULL;

    step_plan_contract(s);
    for (enum contract_match match = CONTRACT_AS_NAMED; !v && match > CONTRACT_DIFFERS; match--) {
        v = find_same_schema(s, match);
        if (broker_compares && has_version_that_fits(s, match))
            break;
    }
    if (v)
        step_add_entry(s, v, ENTRY_RESULT, s->in->with_imports ? WITH_IMPORTS : WITH_TEXT);
    return v;
}

static void look_up_schema(struct registry_step *s)
{
    if (!respond_with_same_schema(s) && step_need_subject(s, s->in->with_deleted))
        add_versions_to_compare(s, COMPAT_NONE);
}

/* Adds the versions against which the broker checks the schema: the version that the request names, or else
 * all that the level demands. A first version is compatible with anything, so "the latest" needn't exist. */
static void check_schema(struct registry_step *s)
{
    const enum compatibility level = step_config(s).level;
    const struct subject_version *v =
        s->in->version > 0 ? step_need_version(s, false) : version_find(s->subject, s->in->version, false);

    step_plan_contract(s);
    if (s->out->status || !add_versions_to_compare(s, s->in->version ? COMPAT_NONE : level))
        return;
    s->out->level = (int8_t)level;
    if (v && level != COMPAT_NONE && step_shares_group(s, v))
        step_add_entry(s, v, ENTRY_TO_CHECK, WITH_IMPORTS);
}

/* ---- registering ---- */

/* Returns a hash of the level and the versions to compare, which is never 0. The broker sends the hash back
 * after comparing, and so proves that the subject hasn't changed. An id stands for its text, so the texts
 * needn't be hashed. */
static int64_t fingerprint(const struct registry_step *s)
{
    uint64_t hash = s->reg->seed + (uint64_t)s->out->level;

    each (e, s->entries)
        hash = map_hash(hash, slice_of((int32_t[]){e->id, e->version, e->roles}, sizeof(int32_t[3])));
    return (int64_t)(hash | 1);
}

/* Refuses a schema whose GUID means another schema already (rule 5 of registry.h). A GUID is the MD5 of texts
 * without separators, so different schemas can have the same GUID, by chance or on purpose. */
static bool choose_guid(struct registry_step *s, registry_entry *e, struct content_hash hash)
{
    struct schema_work w = schema_work_begin(&s->fx->arena, s->reg->seed);

    e->guid = e->id && !uuid_is_zero(s->in->guid) ? s->in->guid : entry_compute_guid(&w, e);

    const struct stored_schema *other = stored_schema_of_guid(s->reg, e->guid);

    return !other || stored_schema_is(other, hash) ||
           step_refuse(s, SR_NOT_PERMITTED,
                       "The schema would have the GUID of another schema, whose id is %d. Change the schema "
                       "or its metadata",
                       other->id);
}

/* Gives the entry its contract, its GUID and its id. A schema that is stored already keeps its id; a new
 * schema gets the next id, or the id that an import names. */
static bool choose_id(struct registry_step *s, registry_entry *e)
{
    struct contract_digest contract;

    if (!step_give_contract(s, e, &contract))
        return false;

    const struct content_hash hash = entry_hash(s->reg, e, &contract);
    const struct stored_schema *known =
        e->id ? stored_schema_find(s->reg, e->id) : map_get(&s->reg->by_hash, slice_of(&hash, sizeof(hash)));

    if ((step_mode(s) == MODE_IMPORT) != (e->id > 0))
        return step_refuse(s, SR_NOT_PERMITTED,
                           e->id ? "Subject '%s' isn't in the mode IMPORT, so the registry chooses the id"
                                 : "Subject '%s' is in the mode IMPORT, so a schema needs an id",
                           s->name);
    if (known && !stored_schema_is(known, hash))
        return step_refuse(s, SR_NOT_PERMITTED, "The id %d already means another schema", e->id);
    if (!known && e->id && e->id <= s->last_ids.deleted)
        return step_refuse(s, SR_NOT_PERMITTED,
                           "The id %d may have meant another schema: ids up to %d were deleted permanently",
                           e->id, s->last_ids.deleted);
    if (!known && !e->id && s->last_ids.used == INT32_MAX)
        return step_refuse(s, SR_STORE_FAILED, "All ids are used up");
    if (!known && !choose_guid(s, e, hash))
        return false;
    if (known) { /* all records of one id spell its metadata and rules alike */
        e->extras = arena_copy(s->arena, known->extras);
        e->guid = known->guid;
    }
    if (!e->id)
        e->id = known ? known->id : s->last_ids.used + 1;
    return true;
}

static bool choose_version(struct registry_step *s, registry_entry *e)
{
    const struct subject_version *last = version_find(s->subject, VERSION_LATEST, true);
    const struct subject_version *taken = version_find(s->subject, e->version, true);

    if (last && (s->subject->versions.n >= SUBJECT_VERSIONS_MAX || last->number == INT32_MAX))
        return step_refuse(s, SR_NOT_PERMITTED, "Subject '%s' has too many versions. Delete some permanently",
                           s->name);

    const int32_t next = last ? last->number + 1 : 1;

    if (e->version && e->version != next && step_mode(s) != MODE_IMPORT)
        return step_refuse(s, SR_INVALID_SCHEMA, "The next version of the subject '%s' is %d", s->name, next);
    if (taken && e->id && taken->schema->id != e->id)
        return step_refuse(s, SR_OTHER_ID, "Version %d of the subject '%s' has the id %d", e->version,
                           s->name, taken->schema->id);
    e->version = e->version ? e->version : next;
    return true;
}

/* The new version replaces the versions that were to be compared. Their imports stay in the response, because
 * the broker may have to parse the new version. */
static void respond_with_new_version(struct registry_step *s, registry_entry e)
{
    int n = 0;

    for (int i = 0; i < s->entries.n && s->in->with_imports; i++)
        if (s->entries.v[i].roles & ENTRY_IMPORT)
            s->entries.v[n++] = s->entries.v[i];
    s->entries.n = n;
    e.text = arena_copy(s->arena, e.text);
    e.references = arena_copy(s->arena, e.references);
    *vector_add(s->arena, &s->entries) = e;
}

/* A new schema takes two requests. The first has no matching fingerprint, and gets the versions to compare.
 * The broker compares them, and repeats the request with their fingerprint. */
static void register_schema(struct registry_step *s)
{
    registry_entry e = requested_entry(s, normalizes(s));

    if (respond_with_same_schema(s) ||
        !add_versions_to_compare(s, step_mode(s) == MODE_IMPORT ? COMPAT_NONE : step_config(s).level))
        return;
    s->out->fingerprint = fingerprint(s);
    if (s->in->fingerprint != s->out->fingerprint || !may_change_subject(s))
        return;
    if (!choose_version(s, &e) || !choose_id(s, &e) || !may_grow(s, entry_bytes(&e)))
        return;
    record_version(s, &e, s->user);
    respond_with_new_version(s, e);
}

/* ---- deleting ---- */

/* Refuses the deletion of a version that another schema refers to (rule 2 of registry.h). A soft-deleted
 * schema can still be read by its id, so it needs its references until it is deleted permanently. With
 * `number` 0, all versions of the subject are deleted together, so they may refer to each other. */
static bool is_unreferenced(struct registry_step *s, int32_t number)
{
    list_each (it, &s->reg->referring) {
        const struct stored_schema *schema = container_of(it, struct stored_schema, referring);

        if (!stored_schema_refers_to(schema, s->in->subject, number))
            continue;
        list_each (at, &schema->versions) {
            const struct subject_version *v = container_of(at, struct subject_version, of_schema);
            const bool needs_reference = s->in->permanent || !v->is_deleted;
            const bool is_deleted_too = number == 0 && v->subject == s->subject;

            if (needs_reference && !is_deleted_too)
                return step_refuse(s, SR_IS_REFERENCED,
                                   "The schema with the id %d refers to it. Delete that one%s first",
                                   schema->id, s->in->permanent ? " permanently" : "");
        }
    }
    return true;
}

static void delete_version(struct registry_step *s)
{
    const struct subject_version *v =
        step_need_version(s, s->in->permanent || s->in->version != VERSION_LATEST);

    if (!v)
        return;
    if (s->in->permanent && !v->is_deleted)
        step_refuse(s, SR_VERSION_NOT_SOFT_DELETED,
                    "Version %d of the subject '%s' must be soft-deleted first", v->number, s->name);
    if (!s->in->permanent && v->is_deleted)
        step_refuse(s, SR_VERSION_SOFT_DELETED,
                    "Version %d of the subject '%s' is soft-deleted already. permanent=true removes it",
                    v->number, s->name);
    if (s->out->status || !is_unreferenced(s, v->number) || !step_add_entry(s, v, ENTRY_RESULT, WITHOUT_TEXT))
        return;
    if (s->in->permanent) {
        record_version_removal(s, v);
        if (s->subject->versions.n == 1)
            record_subject_deletion(s, 0);
    } else {
        registry_entry e = entry_of_version(v);

        e.is_deleted = true;
        record_version(s, &e, v->charge.owner);
    }
}

/* A soft deletion marks the subject's live versions. A permanent deletion needs a soft deletion first, and
 * removes all versions and the subject's settings. */
static void delete_subject(struct registry_step *s)
{
    const bool is_live = version_find(s->subject, VERSION_LATEST, false);
    const bool is_permanent = s->in->permanent;
    const struct subject *subject = s->subject;

    if (!step_need_subject(s, true))
        return;
    if (is_permanent && is_live)
        step_refuse(s, SR_SUBJECT_NOT_SOFT_DELETED, "Subject '%s' must be soft-deleted first", s->name);
    if (!is_permanent && !is_live)
        step_refuse(s, SR_SUBJECT_SOFT_DELETED,
                    "Subject '%s' is soft-deleted already. permanent=true removes it", s->name);
    for (int i = 0; i < subject->versions.n && !s->out->status; i++)
        if (subject->versions.v[i]->is_deleted == is_permanent)
            step_add_entry(s, subject->versions.v[i], ENTRY_RESULT, WITHOUT_TEXT);
    if (s->out->status || !is_unreferenced(s, 0))
        return;
    for (int i = subject->versions.n - 1; i >= 0 && is_permanent; i--)
        record_version_removal(s, subject->versions.v[i]);
    record_subject_deletion(s, is_permanent ? 0 : version_find(subject, VERSION_LATEST, true)->number);
    if (is_permanent && subject->config_charge.owner)
        record_config(s, (struct subject_config){0});
    if (is_permanent && subject->mode_charge.owner)
        record_mode(s, MODE_UNSET);
}

static void delete_subject_or_version(struct registry_step *s)
{
    if (!may_change_subject(s))
        return;
    if (s->in->version)
        delete_version(s);
    else
        delete_subject(s);
    if (s->out->status || !s->in->permanent)
        return;
    /* A stray record of a deleted version would bring that version back after compaction. */
    map_each (struct stray_record, stray, &s->reg->strays)
        if (slice_eq(stray->subject, s->in->subject) &&
            (!s->in->version || stray->number == s->entries.v[0].version))
            record_tombstone(s, stray->key);
}

/* ---- settings ---- */

/* Changes the settings that the request names, and keeps the others. A request that names none deletes them
 * all, and gets the old settings as its response. */
static void set_config(struct registry_step *s)
{
    const struct RegistryRequest *in = s->in;
    struct arena *a = &s->fx->arena;
    const struct doc *changes = settings_parse_object(a, in->settings);
    struct subject_config config = {0};

    if (!request_has_settings(in))
        get_subject_config(s);
    else if (s->subject)
        config = s->subject->config;

    struct further_settings further = settings_parse(a, config.further);

    settings_apply(a, &further, changes);
    config.further = settings_text(a, &further);
    if (config.further.len > SETTINGS_TEXT_MAX)
        step_refuse(s, SR_TOO_LARGE, "The settings would have more than %d bytes", SETTINGS_TEXT_MAX);
    if (doc_is(doc_get(changes, "compatibility"), DOC_NULL))
        config.level = COMPAT_UNSET;
    if (doc_is(doc_get(changes, "normalize"), DOC_NULL))
        config.normalize = NORMALIZE_UNSET;
    config.level = in->level ? (enum compatibility)in->level : config.level;
    config.normalize = in->normalize ? (enum normalization)in->normalize : config.normalize;
    if (!s->out->status && may_change_subject(s) &&
        may_store_setting(s, s->subject ? &s->subject->config_charge : NULL, config.further.len))
        record_config(s, config);
}

/* Looks at the request's subject, or at all subjects if the request names none. */
static bool has_live_versions(const struct registry_step *s)
{
    struct pmap_iter it = pmap_first(&s->reg->subjects);

    for (const struct subject *subject = s->subject; subject;
         subject = s->in->subject.p ? NULL : (const struct subject *)pmap_next(&it))
        if (version_find(subject, VERSION_LATEST, false))
            return true;
    return false;
}

static void set_mode(struct registry_step *s)
{
    if (!may_write_topic(s))
        return;
    if (!s->in->mode)
        get_subject_mode(s);
    else if (s->in->mode == MODE_IMPORT && step_mode(s) != MODE_IMPORT && !s->in->force &&
             has_live_versions(s))
        step_refuse(s, SR_NOT_PERMITTED,
                    "There are schemas already. force=true sets the mode IMPORT all the same");
    if (!s->out->status && may_store_setting(s, s->subject ? &s->subject->mode_charge : NULL, 0))
        record_mode(s, s->in->mode);
}

/* Makes weir the writer of a topic that another registry has written. Stray records get tombstones, because a
 * stray record would count again once compaction has removed the record that hides it. */
static void take_over(struct registry_step *s)
{
    if (!may_write_topic(s) || s->reg->owner != OWNED_BY_OTHER)
        return;
    map_each (struct stray_record, stray, &s->reg->strays)
        if (stray->ambiguous_id) {
            step_refuse(s, SR_NOT_PERMITTED,
                        "Version %d of the subject '%s' has the id %d, which also means another schema. "
                        "Delete that version permanently with the other registry",
                        stray->number, arena_str(s->arena, stray->subject), stray->ambiguous_id);
            return;
        }
    map_each (struct stray_record, stray, &s->reg->strays)
        if (!version_find(subject_find(s->reg, stray->subject), stray->number, true))
            record_tombstone(s, stray->key);
}

/* ---- a request ---- */

static void (*const OPERATIONS[REGISTRY_OPS])(struct registry_step *s) = {
    [REGISTRY_LIST] = list_all_subjects,
    [REGISTRY_LIST_VERSIONS] = list_subject_versions,
    [REGISTRY_LIST_REFERRERS] = list_version_referrers,
    [REGISTRY_GET_VERSION] = get_subject_version,
    [REGISTRY_GET_ID] = get_schema_by_id,
    [REGISTRY_GET_IMPORTS] = get_request_imports,
    [REGISTRY_LOOK_UP] = look_up_schema,
    [REGISTRY_CHECK] = check_schema,
    [REGISTRY_REGISTER] = register_schema,
    [REGISTRY_DELETE] = delete_subject_or_version,
    [REGISTRY_GET_CONFIG] = get_subject_config,
    [REGISTRY_SET_CONFIG] = set_config,
    [REGISTRY_GET_MODE] = get_subject_mode,
    [REGISTRY_SET_MODE] = set_mode,
    [REGISTRY_TAKE_OVER] = take_over,
    [REGISTRY_LIST_IDS] = list_subject_ids,
    [REGISTRY_FIND_BY_METADATA] = find_version_by_metadata,
};

static bool has_valid_subject(const struct RegistryRequest *in)
{
    if (!in->subject.p)
        return in->operation != REGISTRY_REGISTER;
    return in->operation == REGISTRY_LIST || !subject_name_problem(in->subject);
}

/* The request comes from another broker, so nothing in it is trusted. */
static bool is_valid_request(const struct RegistryRequest *in)
{
    const int32_t lowest_version = in->operation == REGISTRY_REGISTER ? 0 : VERSION_LATEST;
    const bool has_known_codes = (uint8_t)in->operation < REGISTRY_OPS && (uint8_t)in->type < SCHEMA_TYPES &&
                                 (uint8_t)in->level < COMPAT_LEVELS && (uint8_t)in->mode < REGISTRY_MODES &&
                                 (uint8_t)in->normalize <= NORMALIZE_YES;
    const bool has_valid_numbers = in->id >= 0 && in->version >= lowest_version;
    const bool is_within_limits =
        in->text.len <= SCHEMA_TEXT_MAX && in->normalized_text.len <= SCHEMA_TEXT_MAX &&
        in->references.len <= REFERENCES_TEXT_MAX && in->extras.len <= CONTRACT_TEXT_MAX &&
        in->settings.len <= SETTINGS_TEXT_MAX;

    if (!has_valid_subject(in) || !has_known_codes || !has_valid_numbers || !is_within_limits)
        return false;
    return utf8_ok(in->text) && utf8_ok(in->normalized_text);
}

void registry_request(void *core, struct step_request *r, struct step_time now, struct step_effects *fx)
{
    struct registry *reg = core;
    struct registry_step s = {.reg = reg,
                              .in = r->in,
                              .out = r->out,
                              .arena = r->arena,
                              .last_ids = reg->last_ids,
                              .fx = fx,
                              .wall_ms = now.wall_ms};

    list_add(&fx->responses_committed, &r->link);
    if (!is_valid_request(s.in)) {
        registry_refuse(r, E_INVALID_REQUEST);
        return;
    }
    reg->n_requests++;
    s.subject = subject_find(reg, s.in->subject);
    s.name = s.in->subject.p ? arena_str(&fx->arena, s.in->subject) : "";
    s.user = account_open(reg->accounts, s.in->user);
    OPERATIONS[s.in->operation](&s);
    account_unref(s.user);
    ASSERT(!s.out->status || fx->records.n == 0);
    if (s.out->status)
        return;
    if (fx->records.n > 0 || s.in->operation == REGISTRY_TAKE_OVER)
        record_ownership(&s);
    s.out->may_have_written = fx->records.n > 0;
    s.out->entries.v = s.entries.v;
    s.out->entries.n = s.entries.n;
}

void registry_refuse(struct step_request *r, enum err err)
{
    struct RegistryResponse *out = r->out;

    out->error_code = err_wire(err);
    out->message = SLICE("");
    out->entries.n = out->ids.n = out->guids.n = 0;
}
