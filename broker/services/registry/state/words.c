/* The words and the JSON that the registry's records and its REST API share. */
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "broker/services/registry/state/registry.h"
#include "proto/schema/Registry.h"
#include "schema/schema.h"

static const char *const LEVELS[COMPAT_LEVELS] = {NULL,
                                                  "NONE",
                                                  "BACKWARD",
                                                  "FORWARD",
                                                  "FULL",
                                                  "BACKWARD_TRANSITIVE",
                                                  "FORWARD_TRANSITIVE",
                                                  "FULL_TRANSITIVE"};
static const char *const MODES[REGISTRY_MODES] = {NULL, "READWRITE", "READONLY", "READONLY_OVERRIDE",
                                                  "IMPORT"};

static int find_name(const char *const *names, int n, struct slice name)
{
    for (int i = 1; i < n; i++)
        if (slice_is_caseless(name, names[i]))
            return i;
    return 0;
}

const char *compatibility_name(int level)
{
    return level > 0 && level < COMPAT_LEVELS ? LEVELS[level] : NULL;
}

const char *registry_mode_name(int mode)
{
    return mode > 0 && mode < REGISTRY_MODES ? MODES[mode] : NULL;
}

enum compatibility compatibility_by_name(struct slice name)
{
    return find_name(LEVELS, COMPAT_LEVELS, name);
}

enum registry_mode registry_mode_by_name(struct slice name)
{
    return find_name(MODES, REGISTRY_MODES, name);
}

enum normalization normalization_of(const struct doc *d)
{
    if (doc_is(d, DOC_TRUE))
        return NORMALIZE_YES;
    return doc_is(d, DOC_FALSE) ? NORMALIZE_NO : NORMALIZE_UNSET;
}

bool subject_has_context(struct slice name)
{
    return slice_starts_with(name, ":.");
}

const char *subject_name_problem(struct slice name)
{
    if (name.len == 0 || name.len > SUBJECT_LEN_MAX)
        return "A subject's name must have 1 to 500 bytes";
    if (subject_has_context(name))
        return "weir has no contexts, so a subject's name can't begin with ':.'";
    for (size_t i = 0; i < name.len; i++)
        if (name.p[i] < ' ' || name.p[i] == 0x7f)
            return "A subject's name can't have control characters";
    return utf8_ok(name) ? NULL : "A subject's name must be valid UTF-8";
}

bool request_has_settings(const struct RegistryRequest *in)
{
    return in->level || in->normalize || in->settings.len > 0;
}

/* ---- references ---- */

bool references_read(struct schema_work *w, const struct doc *list, struct references *out)
{
    *out = (struct references){0};
    if (!list || doc_is(list, DOC_NULL))
        return true;
    if (!doc_is(list, DOC_ARRAY) || list->n > REFERENCES_MAX)
        return schema_fail(w, "the references must be a list of at most %d", REFERENCES_MAX);
    for (int i = 0; i < list->n; i++) {
        const struct doc *d = &list->v[i];
        const struct slice name = doc_string(doc_get(d, "name")), subject = doc_string(doc_get(d, "subject"));
        int64_t version;

        if (!name.p || !subject.p || !doc_int(doc_get(d, "version"), VERSION_LATEST, INT32_MAX, &version))
            return schema_fail(w, "reference %d needs a name, a subject and a version", i + 1);
        *vector_add(w->arena, out) = (struct reference){name, subject, (int32_t)version};
    }
    return true;
}

bool references_parse(struct schema_work *w, struct slice text, struct references *out)
{
    const struct doc *list = text.len > 0 ? schema_parse_json(w, text) : NULL;

    return references_read(w, list, out) && (list || text.len == 0);
}

struct slice references_text(const struct references *all, struct arena *a)
{
    struct bytes text = {.heap = a->heap};
    struct json j = {.out = &text};

    if (all->n == 0)
        return SLICE("");
    json_open(&j, NULL, '[');
    each (reference, *all) {
        json_open(&j, NULL, '{');
        json_text(&j, "name", reference->name);
        json_text(&j, "subject", reference->subject);
        json_int(&j, "version", reference->version);
        json_close(&j, '}');
    }
    json_close(&j, ']');
    const struct slice copy = arena_copy(a, bytes_slice(&text));
    bytes_drop(&text);
    return copy;
}

/* ---- versions ---- */

void entry_write_place(struct json *j, const struct RegistryResponse_Entry *e)
{
    json_text(j, "subject", e->subject);
    json_int(j, "version", e->version);
    json_int(j, "id", e->id);
}

void entry_write_schema(struct json *j, const struct RegistryResponse_Entry *e)
{
    if (e->type != SCHEMA_AVRO)
        json_str(j, "schemaType", schema_type_name(e->type));
    if (e->references.len > 0)
        json_raw(j, "references", e->references);
    if (e->extras.len > 0)
        json_raw(j, NULL, e->extras);
    json_text(j, "schema", e->text);
}
