#include "clients.h"
#include "schema/work.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include <stdlib.h>

enum { OK = 200, INCOMPATIBLE = 409, INVALID = 42201, REFERENCED = 42206 };
enum { BUSY_SUBJECTS = 3, CHANGES_PER_SUBJECT = 25, RECENT = 8 };
static const int64_t BEAT_NS = 200 * NS_PER_MS;

#define TEXT(...) arena_printf(&c->arena, __VA_ARGS__)

static int below(struct schema_client *c, int n)
{
    return (int)sim_below(c->judge->s, (uint64_t)n);
}

/* ---- requests and responses ---- */

static int number(const struct doc *object, const char *name)
{
    int64_t n;

    SIM_CHECK(doc_int(doc_get(object, name), 1, INT32_MAX, &n), "a response has no %s", name);
    return (int)n;
}

static int number_after(const struct doc *object, const char *name, const char *mark)
{
    const char *text = (const char *)doc_string(doc_get(object, name)).p;

    SIM_CHECK(text && strstr(text, mark), "a response has no %s", name);
    return atoi(strstr(text, mark) + strlen(mark));
}

/* Returns OK, an error_code, or 0 if the outcome is unknown. */
static int request(struct schema_client *c, const char *target, const char *body)
{
    const int status = http_caller_request(&c->http, c->broker, target, body);
    const struct slice text = status ? c->http.body : SLICE("");
    struct schema_work work = schema_work_begin(&c->arena, 1);

    sim_note(c->judge->s, "HTTP at %d: %s: %d %.150s", c->broker, target, status, (const char *)text.p);
    c->response = status ? schema_parse_json(&work, text) : NULL;
    return status == OK ? OK : status / 100 == 4 ? number(c->response, "error_code") : 0;
}

static enum outcome outcome_of(int code)
{
    return code == OK ? OUTCOME_DONE : code ? OUTCOME_REFUSED : OUTCOME_UNKNOWN;
}

/* ---- schemas ---- */

static bool has_libraries(int subject)
{
    return subject % 3 == 0;
}

static const char *schema_text(struct schema_client *c, int schema)
{
    static const char *const types[] = {NULL, "int", "long", "string"};
    const struct model_schema *m = &c->judge->schemas[schema];
    const char *fields = "";

    for (int i = 0; i < FIELDS; i++)
        if (m->fields[i])
            fields = TEXT("%s{\"name\":\"f%d\",\"type\":\"%s\",\"default\":%s},", fields, i,
                          types[m->fields[i]], m->fields[i] == FIELD_STRING ? "\"\"" : "0");
    return TEXT("{\"type\":\"record\",\"name\":\"%s\",\"fields\":[%s{\"name\":\"mark%d\",\"type\":%s,"
                "\"default\":null}]}",
                m->is_library ? "Library" : "Main", fields, schema,
                m->reference.version ? "[\"null\",\"Library\"]" : "\"null\"");
}

static const char *schema_body(struct schema_client *c, int schema)
{
    const struct place to = c->judge->schemas[schema].reference;
    struct bytes text = {.heap = c->arena.heap};
    struct json j = {.out = &text};

    json_str(&j, "schema", schema_text(c, schema));
    if (to.version)
        bytes_printf(&text, ",\"references\":[{\"name\":\"Library\",\"subject\":\"s%d\",\"version\":%d}]",
                     to.subject, to.version);
    const char *body = TEXT("{%.*s}", STR(text));
    bytes_drop(&text);
    return body;
}

static struct place read_place(const struct doc *d)
{
    return (struct place){number_after(d, "subject", "s"), number(d, "version")};
}

static int read_schema(struct schema_client *c, const struct doc *d)
{
    const int schema = number_after(d, "schema", "mark");
    const struct doc *references = doc_get(d, "references");
    const struct place to = references ? read_place(&references->v[0]) : (struct place){0};

    SIM_CHECK(slice_eq(doc_string(doc_get(d, "schema")), SLICE(schema_text(c, schema))) &&
                  memcmp(&to, &c->judge->schemas[schema].reference, sizeof(to)) == 0,
              "schema %d has changed", schema);
    return schema;
}

static struct listed read_version(struct schema_client *c, const struct doc *d)
{
    return (struct listed){read_place(d), number(d, "id"), read_schema(c, d)};
}

static int add_schema(struct schema_client *c, struct model_schema m)
{
    SIM_CHECK(c->judge->n_schemas + 1 < JUDGED_MAX, "there are too many schemas");
    c->judge->schemas[++c->judge->n_schemas] = m;
    return c->judge->n_schemas;
}

/* ---- single requests ---- */

static bool set_level(struct schema_client *c, int subject)
{
    const int64_t began = sim_now(c->judge->s);
    const int code = request(c, TEXT("PUT /config/s%d", subject),
                             TEXT("{\"compatibility\":\"%s\"}", subject_level(subject)->name));

    SIM_CHECK(!code || code == OK, "a level is refused with %d", code);
    if (code) {
        c->has_set_level[subject] = true;
        c->last_write = (typeof(c->last_write)){c->http.connections, began};
    }
    return code;
}

static bool register_schema(struct schema_client *c, int subject, int schema)
{
    const bool refers = c->judge->schemas[schema].reference.version;

    if (!c->has_set_level[subject] && !set_level(c, subject))
        return false;

    struct change *change =
        judge_begin_change(c->judge, (struct change){.at.subject = subject, .schema = schema});
    const int code = request(c, TEXT("POST /subjects/s%d/versions", subject), schema_body(c, schema));

    if (code == OK)
        c->last_id = change->id = number(c->response, "id");
    else if (code == INCOMPATIBLE)
        judge_incompatible(c->judge, change);
    else
        SIM_CHECK(!code || (code == INVALID && refers), "a schema is refused with %d", code);
    judge_end_change(c->judge, change, outcome_of(code));
    tally_add(refers ? TALLY_schemas_registered_with_a_reference : TALLY_schemas_registered, code == OK);
    return code == OK;
}

static bool delete_versions(struct schema_client *c, struct place at, bool permanent)
{
    struct change *change = judge_begin_change(c->judge, (struct change){.at = at, .permanent = permanent});
    const char *version = at.version ? TEXT("/versions/%d", at.version) : "";
    const int code = request(
        c, TEXT("DELETE /subjects/s%d%s%s", at.subject, version, permanent ? "?permanent=true" : ""), "");

    SIM_CHECK(!code || code == OK || code == REFERENCED || code / 100 == 404, "a deletion is refused with %d",
              code);
    judge_end_change(c->judge, change, outcome_of(code));
    tally_add(permanent ? TALLY_schemas_permanent_deletions : TALLY_schemas_soft_deletions, code == OK);
    tally_add(TALLY_schemas_kept_for_a_reference, code == REFERENCED);
    return code == OK;
}

static bool read_id(struct schema_client *c, int id)
{
    const int life = c->nodes->nodes[c->broker]->lives;
    int *served_in = &c->judge->ids[id].served_in[c->broker];
    const bool was_served = *served_in == life;
    const int code = request(c, TEXT("GET /schemas/ids/%d", id), "");

    if (code == OK) {
        judge_id(c->judge, id, read_schema(c, c->response));
        *served_in = life;
    } else if (c->response && was_served && life == c->nodes->nodes[c->broker]->lives) {
        SIM_CHECK(!judge_id_must_stay(c->judge, id), "broker %d no longer serves id %d", c->broker, id);
    }
    return code == OK;
}

static bool audit(struct schema_client *c, bool with_deleted)
{
    if (request(c, TEXT("GET /schemas?limit=%d%s", JUDGED_MAX, with_deleted ? "&deleted=true" : ""), "") !=
        OK)
        return false;

    struct listed *all = arena_array(&c->arena, struct listed, c->response->n);
    const bool is_fresh = c->last_write.connection == c->http.connections;

    for (int i = 0; i < c->response->n; i++)
        all[i] = read_version(c, &c->response->v[i]);
    judge_listing(c->judge, all, c->response->n, with_deleted, is_fresh ? c->last_write.began : 0);
    return is_fresh;
}

/* ---- random requests. The clients move on to new subjects, because a deletion without a response excuses later losses ---- */

static int busy_subject(struct schema_client *c)
{
    return c->judge->n_changes / CHANGES_PER_SUBJECT + below(c, BUSY_SUBJECTS);
}

static struct listed recent_version(struct schema_client *c)
{
    const int i = c->judge->sightings.n - 1 - below(c, RECENT);

    return i >= 0 ? c->judge->sightings.v[i].what : (struct listed){{0, 1}, 1, 0};
}

static void register_at_random(struct schema_client *c)
{
    const int subject = busy_subject(c);
    const struct place recent = recent_version(c).at;
    struct model_schema m = {.is_library = has_libraries(subject)};
    int schema = c->judge->n_schemas - below(c, 2);

    for (int i = 0; i < FIELDS; i++)
        m.fields[i] = below(c, 3) ? (enum field_type)below(c, FIELD_TYPES) : FIELD_ABSENT;
    if (!m.is_library && has_libraries(recent.subject))
        m.reference = recent;
    if (schema < 1 || c->judge->schemas[schema].is_library != m.is_library || below(c, 4))
        schema = add_schema(c, m);
    if (register_schema(c, subject, schema) &&
        request(c, TEXT("POST /subjects/s%d", subject), schema_body(c, schema)) == OK) {
        SIM_CHECK(read_schema(c, c->response) == schema, "a look-up of schema %d finds another", schema);
        judge_version(c->judge, read_version(c, c->response));
    }
}

/* Half of the subjects keep all versions. A subject's level goes with it, so only those with the default are deleted as a whole. */
static void delete_at_random(struct schema_client *c, struct place at)
{
    if (at.subject % 4 >= 2)
        return;
    if (strcmp(subject_level(at.subject)->name, "BACKWARD") == 0 && below(c, 2))
        at.version = ALL_VERSIONS;
    delete_versions(c, at, false);
    if (below(c, 2))
        delete_versions(c, at, true);
}

static void delete_with_reference(struct schema_client *c, struct listed v)
{
    delete_at_random(c, v.at);
    if (c->judge->schemas[v.schema].reference.version)
        delete_at_random(c, c->judge->schemas[v.schema].reference);
}

/* ---- jobs ---- */

bool job_random_request(struct schema_client *c)
{
    const int percent = below(c, 100);

    if (!c->response || below(c, 8) == 0)
        c->broker = 1 + below(c, THREE);
    if (percent < 50)
        register_at_random(c);
    else if (percent < 70)
        delete_with_reference(c, recent_version(c));
    else if (percent < 96)
        read_id(c, below(c, 2) ? recent_version(c).id : 1 + below(c, RECENT));
    else if (set_level(c, busy_subject(c)))
        audit(c, below(c, 2));
    return false;
}

bool job_write_and_audit(struct schema_client *c)
{
    const int subject = PURGED_SUBJECT - 1;

    return register_schema(c, subject, add_schema(c, (struct model_schema){0})) && set_level(c, subject) &&
           audit(c, false) && audit(c, true) && read_id(c, c->last_id);
}

bool job_read_last_id(struct schema_client *c)
{
    return read_id(c, c->last_id);
}

bool job_delete_highest_id(struct schema_client *c)
{
    const struct place all = {PURGED_SUBJECT, ALL_VERSIONS};

    return register_schema(c, all.subject, add_schema(c, (struct model_schema){0})) &&
           delete_versions(c, all, false) && delete_versions(c, all, true);
}

bool job_write_setting(struct schema_client *c)
{
    set_level(c, 0);
    return false;
}

/* All clients begin their requests at the same moments, so that they race. */
void schema_client_run(struct caller *caller)
{
    struct schema_client *c = container_of(caller, struct schema_client, http.caller);

    arena_init(&c->arena, io_heap(caller->io), SIZE_MAX);
    for (;; caller_sleep(caller, BEAT_NS - sim_now(caller->s) % BEAT_NS)) {
        const schema_job job = c->job;

        arena_reset(&c->arena);
        if (job && job(c) && job == c->job)
            c->job = NULL;
    }
}
