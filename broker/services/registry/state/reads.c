/* Builds the registry's responses, and decides the operations that only read. */
#include "base/reason.h"
#include "base/text/text.h"
#include "broker/services/registry/state/registry_internal.h"
#include "proto/schema_id.h"

enum {
    PAGE_BYTES = 512 << 10,
    PAGE_VISITS = 20000,
    ID_PAGE_ENTRIES = 100,
    LATER_ID_PAGE_ENTRIES = 2000,
    IMPORT_DEPTH_MAX = 100
};

bool step_refuse(struct registry_step *s, enum registry_status status, const char *fmt, ...)
{
    char text[4 * SUBJECT_LEN_MAX];

    FORMAT_ARGUMENTS(text, fmt);
    s->out->status = status;
    s->out->message = arena_copy(s->arena, SLICE(text));
    return false;
}

/* ---- entries ---- */

/* Adds the referenced versions to the response, each once, and each after the versions that it refers to
 * itself. */
static bool add_imports(struct registry_step *s, const struct reference *all, int n, int depth)
{
    for (const struct reference *r = all; r < all + n; r++) {
        struct subject_version *v = version_find(subject_find(s->reg, r->subject), r->version, true);

        /* A missing version is reported by the broker that parses the schema. */
        if (!v || v->imported_by == s->reg->n_requests)
            continue;
        v->imported_by = s->reg->n_requests;
        if (depth >= IMPORT_DEPTH_MAX || ++s->n_imports > REFERENCES_MAX)
            return step_refuse(s, SR_TOO_LARGE,
                               "The references are more than %d, or more than %d levels deep", REFERENCES_MAX,
                               IMPORT_DEPTH_MAX);
        if (!add_imports(s, v->schema->references, v->schema->n_references, depth + 1) ||
            !step_add_entry(s, v, ENTRY_IMPORT, WITH_TEXT))
            return false;
    }
    return true;
}

bool step_add_entry(struct registry_step *s, const struct subject_version *v, int roles,
                    enum entry_detail detail)
{
    registry_entry e = entry_of_version(v);

    if (detail == WITHOUT_TEXT)
        e.text = e.references = e.extras = SLICE("");
    s->bytes += sizeof(e) + e.subject.len + e.text.len + e.references.len + e.extras.len;
    if (s->bytes > REGISTRY_RESPONSE_MAX)
        return step_refuse(s, SR_TOO_LARGE,
                           "The versions and references that this needs have more than %d MiB",
                           REGISTRY_RESPONSE_MAX >> 20);
    e.roles = (int8_t)roles;
    e.subject = arena_copy(s->arena, e.subject);
    e.text = arena_copy(s->arena, e.text);
    e.references = arena_copy(s->arena, e.references);
    e.extras = arena_copy(s->arena, e.extras);
    *vector_add(s->arena, &s->entries) = e;
    return detail != WITH_IMPORTS || add_imports(s, v->schema->references, v->schema->n_references, 0);
}

bool step_add_request_imports(struct registry_step *s, struct references *references)
{
    struct schema_work w = schema_work_begin(&s->fx->arena, s->reg->seed);

    if (!references_parse(&w, s->in->references, references))
        return step_refuse(s, SR_INVALID_SCHEMA, "Invalid schema: %s", schema_why(&w));
    each (r, *references) {
        const bool with_deleted =
            r->version != VERSION_LATEST && (s->in->with_deleted || step_mode(s) == MODE_IMPORT);
        const struct subject_version *v =
            version_find(subject_find(s->reg, r->subject), r->version, with_deleted);

        if (!v)
            return step_refuse(
                s, SR_INVALID_SCHEMA,
                "Invalid schema: it refers to version %d of the subject '%s', which doesn't exist",
                r->version, (const char *)r->subject.p);
        r->version = v->number;
    }
    return add_imports(s, references->v, references->n, 0);
}

static enum entry_detail requested_detail(const struct registry_step *s)
{
    if (s->in->with_imports)
        return WITH_IMPORTS;
    return s->in->with_text ? WITH_TEXT : WITHOUT_TEXT;
}

/* ---- one version ---- */

bool step_need_subject(struct registry_step *s, bool with_deleted)
{
    return version_find(s->subject, VERSION_LATEST, with_deleted) ||
           step_refuse(s, SR_NO_SUBJECT, "Subject '%s' not found.", s->name);
}

struct subject_version *step_need_version(struct registry_step *s, bool with_deleted)
{
    struct subject_version *v = version_find(s->subject, s->in->version, with_deleted);

    if (!v && step_need_subject(s, with_deleted))
        step_refuse(s, SR_NO_VERSION, "Version %d not found.", s->in->version);
    return v;
}

/* A live version comes first, even if the request includes deleted versions: clients ask for those in order
 * to resolve references, and as "the latest" they still want a live version. */
void get_subject_version(struct registry_step *s)
{
    const struct subject_version *v = version_find(s->subject, s->in->version, false);

    if (!v)
        v = step_need_version(s, s->in->with_deleted);
    if (v)
        step_add_entry(s, v, ENTRY_RESULT, s->in->with_imports ? WITH_IMPORTS : WITH_TEXT);
}

void find_version_by_metadata(struct registry_step *s)
{
    const struct contract wanted = contract_parse(&s->fx->arena, s->in->extras);
    const struct contract_digest digest = contract_digest_of(s->reg, &s->fx->arena, &wanted);

    if (!step_need_subject(s, s->in->with_deleted))
        return;
    /* A flaw is a property that no version can have, such as one with a NUL in its name. `wanted` lacks that
     * property. */
    for (int i = s->subject->versions.n - 1; i >= 0 && !wanted.flaw; i--) {
        const struct subject_version *v = s->subject->versions.v[i];

        if ((!v->is_deleted || s->in->with_deleted) &&
            contract_digest_includes(&v->schema->contract, &digest)) {
            step_add_entry(s, v, ENTRY_RESULT, s->in->with_imports ? WITH_IMPORTS : WITH_TEXT);
            return;
        }
    }
    step_refuse(s, SR_NO_SCHEMA, "Schema not found: no version of the subject '%s' has this metadata",
                s->name);
}

/* The request's own references come last, in their order. */
void get_request_imports(struct registry_step *s)
{
    struct references all;
    bool ok = step_add_request_imports(s, &all);

    for (int i = 0; ok && i < all.n; i++)
        ok = step_add_entry(s, version_find(subject_find(s->reg, all.v[i].subject), all.v[i].version, true),
                            ENTRY_RESULT, WITHOUT_TEXT);
}

/* ---- lists ---- */

static void end_page(struct registry_step *s, struct slice next_subject, int32_t next_skip)
{
    s->out->has_more = true;
    s->out->next_subject = arena_copy(s->arena, next_subject);
    s->out->next_skip = next_skip;
}

/* Adds the versions whose number is above `skip`. Returns false if the page is full. */
static bool add_versions(struct registry_step *s, const struct subject *subject, int32_t skip)
{
    const struct subject_version *live = version_find(subject, VERSION_LATEST, false);
    const struct subject_version *latest = live ? live : version_find(subject, VERSION_LATEST, true);

    each_value (v, subject->versions) {
        const bool is_visible = !v->is_deleted || s->in->with_deleted;
        const bool is_wanted = !s->in->latest_only || v == latest;

        if (v->number <= skip || !is_visible || !is_wanted)
            continue;
        if (s->bytes >= PAGE_BYTES) {
            end_page(s, subject->name, v->number - 1);
            return false;
        }
        if (!step_add_entry(s, v, ENTRY_RESULT, requested_detail(s)))
            return false;
    }
    return true;
}

void list_all_subjects(struct registry_step *s)
{
    const struct slice prefix = s->in->prefix;
    struct pmap_iter it = pmap_from(&s->reg->subjects, s->in->subject.p ? s->in->subject : prefix);
    const struct subject *subject;
    int visits = 0;

    while ((subject = (const struct subject *)pmap_next(&it)) &&
           slice_eq(slice_head(subject->name, prefix.len), prefix)) {
        if (visits >= PAGE_VISITS)
            end_page(s, subject->name, 0);
        if (s->out->has_more || !add_versions(s, subject, subject == s->subject ? s->in->skip : 0))
            return;
        visits += 1 + subject->versions.n;
    }
}

void list_subject_versions(struct registry_step *s)
{
    if (step_need_subject(s, s->in->with_deleted))
        add_versions(s, s->subject, s->in->skip);
}

void list_subject_ids(struct registry_step *s)
{
    const int n = s->subject ? s->subject->versions.n : 0;

    s->out->ids.v = arena_array(s->arena, *s->out->ids.v, n);
    s->out->guids.v = arena_array(s->arena, *s->out->guids.v, n);
    for (int i = 0; i < n; i++) {
        const struct subject_version *v = s->subject->versions.v[i];

        if (v->is_deleted)
            continue;
        s->out->ids.v[s->out->ids.n++] = v->schema->id;
        s->out->guids.v[s->out->guids.n++] = v->schema->guid;
    }
}

bool stored_schema_refers_to(const struct stored_schema *schema, struct slice subject, int32_t number)
{
    for (const struct reference *r = schema->references; r < schema->references + schema->n_references; r++)
        if ((!number || r->version == number) && slice_eq(r->subject, subject))
            return true;
    return false;
}

void list_version_referrers(struct registry_step *s)
{
    const struct subject_version *target = step_need_version(s, true);

    list_each (it, &s->reg->referring) {
        const struct stored_schema *schema = container_of(it, struct stored_schema, referring);

        if (s->out->status)
            return;
        if (!stored_schema_refers_to(schema, s->in->subject, target->number))
            continue;
        list_each (at, &schema->versions) {
            const struct subject_version *v = container_of(at, struct subject_version, of_schema);

            if (!v->is_deleted || s->in->with_deleted) {
                step_add_entry(s, v, ENTRY_RESULT, WITHOUT_TEXT);
                break;
            }
        }
    }
}

/* Returns whether a later version of the same subject has the same schema. */
static bool is_repeated_later(const struct subject_version *v, bool with_deleted)
{
    for (int i = v->subject->versions.n - 1; v->subject->versions.v[i] != v; i--) {
        const struct subject_version *later = v->subject->versions.v[i];

        if (later->schema == v->schema && (with_deleted || !later->is_deleted))
            return true;
    }
    return false;
}

/* Adds one page of the versions that have the schema. Only the first entry has the schema's text. `n_passed`
 * counts the versions of all pages, and `n_added` those of this page. */
static void add_versions_of_schema(struct registry_step *s, const struct stored_schema *schema, int *n_passed,
                                   int *n_added)
{
    list_each (it, &schema->versions) {
        const struct subject_version *v = container_of(it, struct subject_version, of_schema);

        /* As a rule the first page is enough. Later pages are long, because each page walks the list from its
         * start. */
        if (*n_added == (s->in->skip > 0 ? LATER_ID_PAGE_ENTRIES : ID_PAGE_ENTRIES)) {
            end_page(s, SLICE_NULL, *n_passed);
            return;
        }
        if ((*n_passed)++ < s->in->skip)
            continue;
        if (v->is_deleted && !s->in->with_deleted)
            continue;
        if (s->in->latest_only && is_repeated_later(v, s->in->with_deleted))
            continue;
        step_add_entry(s, v, ENTRY_RESULT, (*n_added)++ == 0 ? requested_detail(s) : WITHOUT_TEXT);
    }
}

void get_schema_by_id(struct registry_step *s)
{
    const struct schema_id id = {s->in->id, s->in->guid};
    const struct stored_schema *first =
        id.number ? stored_schema_find(s->reg, id.number) : stored_schema_of_guid(s->reg, id.guid);
    char text[GUID_TEXT_LEN + 1];
    int n_passed = 0, n_added = 0;

    s->out->last_id = s->last_ids.used;
    if (!first)
        step_refuse(s, SR_NO_SCHEMA, "Schema %s not found", schema_id_text(id, text));
    /* Imports may have given one schema several ids, so a GUID finds the versions of all those ids. */
    for (const struct stored_schema *schema = first; schema && !s->out->has_more;
         schema = id.number ? NULL : schema->next_of_guid)
        if (stored_schema_is(schema, first->hash))
            add_versions_of_schema(s, schema, &n_passed, &n_added);
}

/* ---- settings ---- */

struct subject_config step_config(const struct registry_step *s)
{
    const struct subject_config global = s->reg->global.config;
    const struct subject_config own = s->subject ? s->subject->config : global;
    const enum compatibility default_level = global.level ? global.level : COMPAT_BACKWARD;

    return (struct subject_config){.level = own.level ? own.level : default_level,
                                   .normalize = own.normalize ? own.normalize : global.normalize};
}

enum registry_mode step_mode(const struct registry_step *s)
{
    const enum registry_mode global = s->reg->global.mode;

    if (s->reg->owner == OWNED_BY_OTHER)
        return MODE_READONLY;
    if (global != MODE_READONLY_OVERRIDE && s->subject && s->subject->mode)
        return s->subject->mode;
    return global ? global : MODE_READWRITE;
}

void get_subject_config(struct registry_step *s)
{
    const struct further_settings further = step_settings(s);

    s->out->settings = settings_text(s->arena, &further);
    s->out->level = (int8_t)step_config(s).level;
    s->out->normalize = (int8_t)step_config(s).normalize;
    if (s->in->subject.p && !s->in->with_defaults && !(s->subject && s->subject->config_charge.owner))
        step_refuse(s, s->in->operation == REGISTRY_GET_CONFIG ? SR_NO_CONFIG : SR_NO_SUBJECT,
                    "Subject '%s' has no compatibility level of its own", s->name);
}

void get_subject_mode(struct registry_step *s)
{
    s->out->mode = (int8_t)step_mode(s);
    if (s->in->subject.p && !s->in->with_defaults && !(s->subject && s->subject->mode_charge.owner))
        step_refuse(s, s->in->operation == REGISTRY_GET_MODE ? SR_NO_MODE : SR_NO_SUBJECT,
                    "Subject '%s' has no mode of its own", s->name);
}
