/* sql/common/registry.h in memory. Ids count from 1, and each new version must be able to read the one before it. */
#include "sql/common/registry.h"
#include "tests/unit/sql/memory_cluster.h"

struct memory_registry {
    VECTOR(struct stored_schema {
        struct sql_schema schema;
        struct slice text;
    })
    schemas;
    VECTOR(struct stored_version {
        const char *subject;
        int32_t id;
    })
    versions;
};

static struct memory_registry *get_registry(struct sql_cluster *root)
{
    return root->registry = root->registry ?: arena_alloc(&root->arena, sizeof(*root->registry));
}

static struct sql_schema find_latest(const struct memory_registry *r, const char *subject)
{
    for (int i = r->versions.n - 1; i >= 0; i--)
        if (strcmp(r->versions.v[i].subject, subject) == 0)
            return r->schemas.v[r->versions.v[i].id - 1].schema;
    return (struct sql_schema){0};
}

bool sql_registry_by_id(struct sql_cluster *handle, int32_t id, struct sql_schema *out, struct sql_error *e)
{
    MEMORY_LOCK(c, handle);
    const struct memory_registry *r = get_registry(c);

    *out = id > 0 && id <= r->schemas.n ? r->schemas.v[id - 1].schema : (struct sql_schema){0};
    return memory_call_succeeds(handle, __func__, e);
}

/* A GUID's last byte is the id. */
bool sql_registry_by_guid(struct sql_cluster *handle, struct uuid guid, struct sql_schema *out,
                          struct sql_error *e)
{
    return sql_registry_by_id(handle, guid.b[sizeof(guid.b) - 1], out, e);
}

bool sql_registry_latest(struct sql_cluster *handle, const char *subject, struct sql_schema *out,
                         struct sql_error *e)
{
    MEMORY_LOCK(c, handle);

    *out = find_latest(get_registry(c), subject);
    return memory_call_succeeds(handle, __func__, e);
}

bool sql_registry_has(struct sql_cluster *handle, const char *subject, int32_t id, bool *exists,
                      struct sql_error *e)
{
    MEMORY_LOCK(c, handle);

    *exists = false;
    each (version, get_registry(c)->versions)
        *exists |= (!subject || strcmp(version->subject, subject) == 0) && (!id || version->id == id);
    return memory_call_succeeds(handle, __func__, e);
}

bool sql_registry_add_id(struct sql_cluster *handle, const char *subject, int32_t id, struct sql_error *e)
{
    MEMORY_LOCK(c, handle);
    struct memory_registry *r = get_registry(c);
    struct schema_work w = schema_work_begin(&c->arena, 0);
    struct sql_schema latest = find_latest(r, subject), added;

    if (!sql_registry_by_id(handle, id, &added, e))
        return false;
    for (int i = 0; i < r->versions.n; i++)
        if (r->versions.v[i].id == id && strcmp(r->versions.v[i].subject, subject) == 0)
            return true;
    if (!added.parsed || (latest.parsed && !schema_can_read(&w, added.parsed, latest.parsed)))
        return sql_fail(e, "the schema is incompatible with %s: %s", subject, schema_why(&w));
    *vector_add(&c->arena, &r->versions) = (struct stored_version){arena_str(&c->arena, SLICE(subject)), id};
    return true;
}

bool sql_registry_add(struct sql_cluster *handle, const char *subject, enum schema_type type,
                      struct slice text, struct sql_schema *out, struct sql_error *e)
{
    MEMORY_LOCK(c, handle);
    struct memory_registry *r = get_registry(c);
    struct schema_work w = schema_work_begin(&c->arena, 0);
    int i = 0;

    while (i < r->schemas.n && !(r->schemas.v[i].schema.type == type && slice_eq(r->schemas.v[i].text, text)))
        i++;
    if (i == r->schemas.n) {
        const struct schema *parsed = schema_parse(&w, type, &(struct schema_source){.text = text});

        if (!parsed)
            return sql_fail(e, "the schema is invalid: %s", schema_why(&w));
        *vector_add(&c->arena, &r->schemas) =
            (struct stored_schema){{i + 1, type, parsed, false}, arena_copy(&c->arena, text)};
    }
    *out = r->schemas.v[i].schema;
    return sql_registry_add_id(handle, subject, out->id, e);
}

bool sql_registry_delete(struct sql_cluster *handle, const char *subject, struct sql_error *e)
{
    MEMORY_LOCK(c, handle);
    struct memory_registry *r = get_registry(c);

    if (!memory_call_succeeds(handle, __func__, e))
        return false;
    for (int i = r->versions.n - 1; i >= 0; i--)
        if (strcmp(r->versions.v[i].subject, subject) == 0)
            vector_remove(&r->versions, i, 1);
    return true;
}
