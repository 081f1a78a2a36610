#include "tools/schemas/versions.h"
#include "base/containers/map.h"
#include "base/text/text.h"
#include "schema/contract.h"
#include <inttypes.h>

/* Each request for a reference counts as this many steps of parsing, so that a hostile registry can't name
 * new references for ever. */
enum { REQUEST_STEPS = SCHEMA_STEPS_MAX / 5000 };

struct version_name version_name_parse(struct arena *a, const char *text)
{
    const char *colon = strrchr(text, ':');
    int64_t number;

    if (colon && slice_int(SLICE(colon + 1), 1, INT32_MAX, &number))
        return (struct version_name){arena_str(a, slice_of(text, (size_t)(colon - text))), number};
    return (struct version_name){text, LATEST_VERSION};
}

const char *version_path(struct arena *a, struct version_name name)
{
    return registry_path(a, "/subjects/", name.subject,
                         name.number == LATEST_VERSION ? "/versions/latest"
                                                       : arena_printf(a, "/versions/%" PRId64, name.number));
}

/* ---- fetching and posting ---- */

static bool fail_invalid(struct registry_client *r, const char *what)
{
    return registry_fail(r, STATUS_INVALID, "the schema registry's response has no valid %s", what);
}

const struct doc *subjects_fetch(struct registry_client *r, struct arena *a, bool with_deleted)
{
    const struct doc *list =
        registry_send(r, a, "GET", with_deleted ? "/subjects?deleted=true" : "/subjects", NULL, DOC_ARRAY);

    for (int i = 0; list && i < list->n; i++)
        if (list->v[i].kind != DOC_STRING) {
            fail_invalid(r, "subject");
            return NULL;
        }
    return list;
}

bool versions_fetch(struct registry_client *r, struct arena *a, const char *subject, bool with_deleted,
                    struct listed_versions *out)
{
    const char *path = registry_path(a, "/subjects/", subject, "/versions");
    /* A version is deleted if it is in the list of all versions, but not in that of the live ones. The lists
     * are fetched in this order, so that a version that is added meanwhile doesn't look deleted. */
    const struct doc *all = registry_send(
        r, a, "GET", with_deleted ? arena_printf(a, "%s?deleted=true", path) : path, NULL, DOC_ARRAY);
    const struct doc *live = all && with_deleted ? registry_send(r, a, "GET", path, NULL, DOC_ARRAY) : all;

    *out = (struct listed_versions){0};
    if (!all || (!live && r->status != 404))
        return false;
    for (int i = 0; i < all->n; i++) {
        struct listed_version *v = vector_add(a, out);

        if (!doc_int(&all->v[i], 1, INT32_MAX, &v->number))
            return fail_invalid(r, "version");
        v->is_deleted = with_deleted;
        for (int k = 0; live && k < live->n && v->is_deleted; k++)
            v->is_deleted = !slice_eq(live->v[k].text, all->v[i].text);
    }
    return true;
}

static bool read_schema(struct registry_client *r, struct arena *a, const struct doc *d,
                        struct schema_version *out)
{
    const struct doc *references = doc_get(d, "references");
    const struct slice type = doc_string(doc_get(d, "schemaType"));

    out->text = doc_string(doc_get(d, "schema"));
    out->rules = doc_get(d, "ruleSet");
    out->metadata = doc_get(d, "metadata");
    out->guid = doc_str(doc_get(d, "guid"));
    if (!out->text.p || (type.len > 0 && !schema_type_by_name(type, &out->type)))
        return fail_invalid(r, "schema");
    for (int i = 0; references && i < references->n; i++) {
        const struct doc *from = &references->v[i];
        struct schema_reference *to = vector_add(a, &out->references);

        to->name = (const char *)doc_string(doc_get(from, "name")).p;
        to->target.subject = (const char *)doc_string(doc_get(from, "subject")).p;
        if (!to->name || !to->target.subject ||
            !doc_int(doc_get(from, "version"), LATEST_VERSION, INT32_MAX, &to->target.number))
            return fail_invalid(r, "reference");
    }
    return true;
}

bool version_fetch(struct registry_client *r, struct arena *a, struct version_name name,
                   struct schema_version *out)
{
    const char *path =
        arena_printf(a, "%s%s", version_path(a, name), name.number == LATEST_VERSION ? "" : "?deleted=true");
    const struct doc *d = registry_send(r, a, "GET", path, NULL, DOC_OBJECT);

    *out = (struct schema_version){.name = name};
    if (d && (!doc_int(doc_get(d, "id"), 1, INT32_MAX, &out->id) ||
              !doc_int(doc_get(d, "version"), 1, INT32_MAX, &out->name.number)))
        return fail_invalid(r, "id and version");
    return d && read_schema(r, a, d, out);
}

bool version_fetch_by_id(struct registry_client *r, struct arena *a, int64_t id, struct schema_version *out)
{
    const struct doc *d =
        registry_send(r, a, "GET", arena_printf(a, "/schemas/ids/%" PRId64, id), NULL, DOC_OBJECT);

    *out = (struct schema_version){.id = id};
    return d && read_schema(r, a, d, out);
}

bool version_find_id(struct registry_client *r, struct arena *a, struct uuid guid, int64_t *id)
{
    char text[GUID_TEXT_LEN + 1];

    guid_text(guid, text);
    const struct doc *all =
        registry_send(r, a, "GET", arena_printf(a, "/schemas/guids/%s/ids", text), NULL, DOC_ARRAY);

    for (int i = 0; i < doc_length(all); i++) /* the ids of other contexts mean other schemas */
        if (slice_is(doc_string(doc_get(&all->v[i], "context")), "."))
            return doc_int(doc_get(&all->v[i], "id"), 1, INT32_MAX, id) || fail_invalid(r, "id");
    return all && registry_fail(r, 404, "the schema registry's default context has no such schema");
}

struct slice version_contract_text(struct arena *a, const struct schema_version *v)
{
    const struct contract c = contract_read(a, v->metadata, v->rules);

    return contract_text(a, &c);
}

bool version_has_rules(struct arena *a, const struct schema_version *v)
{
    const struct contract c = contract_read(a, NULL, v->rules);

    return c.flaw || contract_has_rules(&c);
}

const struct doc *version_post(struct registry_client *r, struct arena *a, const char *path,
                               const struct schema_version *v)
{
    struct bytes body = {.heap = a->heap};
    struct json j = {.out = &body};

    json_open(&j, NULL, '{');
    if (v->id) {
        json_int(&j, "id", v->id);
        json_int(&j, "version", v->name.number);
        if (v->guid)
            json_str(&j, "guid", v->guid);
    }
    json_str(&j, "schemaType", schema_type_name(v->type));
    json_text(&j, "schema", v->text);
    json_open(&j, "references", '[');
    each (reference, v->references) {
        json_open(&j, NULL, '{');
        json_str(&j, "name", reference->name);
        json_str(&j, "subject", reference->target.subject);
        json_int(&j, "version", reference->target.number);
        json_close(&j, '}');
    }
    json_close(&j, ']');
    if (v->rules)
        doc_write(&j, "ruleSet", v->rules, DOC_AS_GIVEN);
    if (v->metadata)
        doc_write(&j, "metadata", v->metadata, DOC_AS_GIVEN);
    json_close(&j, '}');
    bytes_add(&body, "", 1);
    const struct doc *response = registry_send(r, a, "POST", path, (const char *)body.p, DOC_OBJECT);
    bytes_drop(&body);
    return response;
}

/* ---- parsing ---- */

struct parser {
    struct registry_client *registry;
    struct schema_work work;
    struct map parsed; /* the references, by their paths */
    bool has_request_failed;
};

static const struct schema *parse_with_references(struct parser *p, const struct schema_version *v);

/* Fetches and parses a schema that another one refers to, unless that has been done before. Returns NULL on
 * failure. */
static const struct schema *parse_reference(struct parser *p, const struct schema_reference *reference)
{
    const char *path = version_path(p->work.arena, reference->target);
    const struct schema *s = map_get(&p->parsed, SLICE(path));
    struct registry_client *r = p->registry;
    struct schema_version v;

    if (s || !schema_step(&p->work, REQUEST_STEPS) || !schema_enter(&p->work))
        return s;
    p->has_request_failed = !version_fetch(r, p->work.arena, reference->target, &v);
    if (p->has_request_failed)
        registry_fail(r, r->status, "the reference %s: %s", reference->name, r->why);
    else
        s = parse_with_references(p, &v);
    if (s)
        map_put(&p->parsed, SLICE(path), (void *)s);
    schema_leave(&p->work);
    return s;
}

static const struct schema *parse_with_references(struct parser *p, const struct schema_version *v)
{
    struct schema_import *imports = arena_array(p->work.arena, struct schema_import, v->references.n);

    for (int i = 0; i < v->references.n; i++) {
        imports[i] =
            (struct schema_import){SLICE(v->references.v[i].name), parse_reference(p, &v->references.v[i])};
        if (!imports[i].schema)
            return NULL;
    }
    return schema_parse(
        &p->work, v->type,
        &(struct schema_source){
            .text = v->text, .imports = imports, .n_imports = v->references.n, .is_stored = v->id > 0});
}

struct schema_work version_work_begin(struct registry_client *r, struct arena *a)
{
    struct schema_work w = schema_work_begin(a, r->seed);

    w.bytes_max = a->used + SCHEMA_BYTES_MAX;
    return w;
}

const struct schema *version_parse(struct registry_client *r, struct arena *a, const struct schema_version *v)
{
    struct parser p = {.registry = r, .work = version_work_begin(r, a)};

    map_init(&p.parsed, a->heap, r->seed);
    const struct schema *s = parse_with_references(&p, v);
    map_drop(&p.parsed);
    if (!s && !p.has_request_failed)
        registry_fail(r, STATUS_INVALID, "the schema is invalid: %s", schema_why(&p.work));
    return s;
}
