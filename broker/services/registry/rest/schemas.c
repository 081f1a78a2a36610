/* The requests that have to parse schemas. The pool does that, between the calls to the coordinator:
 *
 *     read the body ─► GET_IMPORTS ─► print the canonical texts ─► REGISTER, LOOK_UP or CHECK ─► compare ─► respond
 *                                                                     ▲                            │
 *                                                                     └─── with the fingerprint ───┘ */
#include "broker/services/registry/rest/rest_internal.h"
#include "proto/schema/Registry.h"
#include "schema/contract.h"

enum { COMPARISONS_MAX = 50 /* while other clients register in the same subject */, OBJECTIONS_MAX = 5 };

/* ---- in the pool: parsing with the imports of the last response ---- */

struct parsed_import {
    const registry_entry *entry;
    const struct schema *schema; /* NULL: it is invalid */
};

struct parser {
    struct exchange *x;
    struct arena arena;
    struct schema_work work;
    VECTOR(struct parsed_import) imports;
    struct schema_sender sender; /* of the texts that are parsed from now on */
};

static const struct schema *find_import(struct parser *p, const struct reference *r)
{
    for (int i = 0; i < p->imports.n && schema_step(&p->work, 1); i++) {
        const struct parsed_import *import = &p->imports.v[i];

        if (import->schema && import->entry->version == r->version &&
            slice_eq(import->entry->subject, r->subject))
            return import->schema;
    }
    schema_fail(&p->work, "its reference %s is missing or invalid", (const char *)r->name.p);
    return NULL;
}

/* Parses the entry's text with the imports that its references name. The result's schema is NULL if the entry
 * is invalid. */
static struct schema_identity parse_entry(struct parser *p, const registry_entry *e)
{
    struct references references;

    p->work.problems = (typeof(p->work.problems)){0};
    if (!references_parse(&p->work, e->references, &references))
        return (struct schema_identity){0};

    struct schema_import *imports = arena_array(p->work.arena, *imports, references.n);

    for (int i = 0; i < references.n; i++) {
        imports[i] = (struct schema_import){references.v[i].name, find_import(p, &references.v[i])};
        if (!imports[i].schema)
            return (struct schema_identity){0};
    }
    const struct schema_source source = {.text = e->text,
                                         .imports = imports,
                                         .n_imports = references.n,
                                         .is_stored = e->id > 0,
                                         .sender = p->sender};

    return (struct schema_identity){schema_parse(&p->work, e->type, &source), references};
}

/* Parses the imports of the coordinator's last response. The response lists an import before the schemas that
 * refer to it. */
static void parser_begin(struct parser *p, struct exchange *x)
{
    *p = (struct parser){.x = x};
    arena_init(&p->arena, x->body.heap, SIZE_MAX);
    p->work = schema_work_begin(&p->arena, x->rest->seed);
    each (e, x->call.out.entries) {
        if (e->roles & ENTRY_IMPORT) {
            const struct schema *schema = parse_entry(p, e).schema;

            *vector_add(&p->arena, &p->imports) = (struct parsed_import){e, schema};
        }
    }
}

static void parser_end(struct parser *p, bool is_valid)
{
    if (!is_valid || p->work.exceeded)
        exchange_fail(p->x, p->work.exceeded ? SR_TOO_LARGE : SR_INVALID_SCHEMA, "Invalid schema: %s",
                      schema_why(&p->work));
    arena_drop(&p->arena);
}

/* Parses the client's schema. With `is_known`, the schema is only looked for among the stored schemas, so it
 * may have the flaws that a stored schema may have and a new schema must not. */
static struct schema_identity parse_request(struct parser *p, bool is_known)
{
    const struct RegistryRequest *in = &p->x->call.in;

    return parse_entry(
        p, &(registry_entry){
               .id = is_known || in->id, .type = in->type, .text = in->text, .references = in->references});
}

/* Returns a null slice if that fails, or if `s` is NULL. */
static struct slice print_schema(struct parser *p, const struct schema *s, enum schema_style style,
                                 struct arena *to)
{
    struct bytes text = {.heap = to->heap};
    struct slice copy = SLICE_NULL;

    if (s && s->format->print(&p->work, s, style, &text))
        copy = text.p ? arena_copy(to, bytes_slice(&text)) : SLICE("");
    bytes_drop(&text);
    return copy;
}

/* ---- a stored schema in the response ---- */

static void format_result(struct exchange *x)
{
    const enum schema_style style = x->result.type == SCHEMA_AVRO ? SCHEMA_INLINED : SCHEMA_SERIALIZED;
    struct parser p;

    parser_begin(&p, x);
    x->result.text = print_schema(&p, parse_entry(&p, &x->result).schema, style, &x->call_arena);
    parser_end(&p, x->result.text.p);
}

static void write_result(struct exchange *x)
{
    x->route->write(x, &x->result);
    exchange_respond(x);
}

void respond_with_result(struct exchange *x)
{
    /* The parameter `format` has one value for Protobuf and one for Avro, and is ignored otherwise. */
    const struct slice format = x->parameters[P_FORMAT];
    const bool wants_serialized =
        x->result.type == SCHEMA_PROTOBUF && slice_is_caseless(format, "serialized");
    const bool wants_resolved = x->result.type == SCHEMA_AVRO && slice_is_caseless(format, "resolved");

    if (x->result.text.len > 0 && (wants_serialized || wants_resolved))
        exchange_work(x, format_result, write_result);
    else
        write_result(x);
}

/* ---- in the pool: the request's schema ---- */

/* Returns false for null, false, and objects and arrays that hold nothing else. Clients send such members for
 * features that they don't use. */
static bool has_content(const struct doc *d)
{
    for (int i = 0; d && i < d->n; i++)
        if (has_content(&d->v[i]))
            return true;
    return d && d->kind != DOC_NULL && d->kind != DOC_FALSE && d->kind != DOC_OBJECT && d->kind != DOC_ARRAY;
}

/* Unknown members of the body are ignored, as in Confluent's registry. But weir can't edit a schema's tags,
 * and a tag may mark a field for encryption. So a request to edit tags is refused. */
static bool edits_no_tags(struct parser *p, const struct doc *body)
{
    static const char *const edits[] = {"schemaTagsToAdd", "schemaTagsToRemove", "propagateSchemaTags"};

    for (size_t i = 0; i < sizeof(edits) / sizeof(*edits); i++)
        if (has_content(doc_get(body, edits[i])))
            return schema_fail(&p->work, "it has the member '%s', which weir doesn't support", edits[i]);
    return true;
}

static bool read_contract(struct parser *p, const struct doc *body)
{
    const struct contract c = contract_read(&p->arena, doc_get(body, "metadata"), doc_get(body, "ruleSet"));
    const char *problem = contract_problem(&p->arena, &c);

    if (problem)
        return schema_fail(&p->work, "in its metadata or ruleSet, %s", problem);
    p->x->call.in.extras = contract_text(&p->x->http->arena, &c);
    return true;
}

/* Reads where a registration wants its schema. An import names the id, and may name the GUID. The version -1
 * asks for the next version, unless the schema is the latest version already. */
static bool read_place(struct parser *p, const struct doc *body)
{
    const struct slice guid = doc_string(doc_get(body, "guid"));
    struct RegistryRequest *in = &p->x->call.in;
    int64_t number;

    in->id = doc_int(doc_get(body, "id"), 1, INT32_MAX, &number) ? (int32_t)number : 0;
    in->version = doc_int(doc_get(body, "version"), 1, INT32_MAX, &number) ? (int32_t)number : 0;
    in->latest_only = !in->id && doc_int_or_zero(doc_get(body, "version")) == VERSION_LATEST;
    return !in->id || guid.len == 0 || guid_parse(guid, &in->guid) ||
           schema_fail(&p->work, "its guid is invalid");
}

static bool read_members(struct parser *p, const struct doc *body)
{
    const struct slice type_name = doc_string(doc_get(body, "schemaType"));
    struct RegistryRequest *in = &p->x->call.in;
    struct arena *a = &p->x->http->arena;
    enum schema_type type = SCHEMA_AVRO;
    struct references references;

    if (!edits_no_tags(p, body) || !read_contract(p, body) ||
        (in->operation == REGISTRY_REGISTER && !read_place(p, body)))
        return false;
    if (type_name.len > 0 && !schema_type_by_name(type_name, &type))
        return schema_fail(&p->work, "the schemaType must be AVRO, PROTOBUF or JSON");
    if (!references_read(&p->work, doc_get(body, "references"), &references))
        return false;
    each (r, references)
        *vector_add(a, &p->x->references) =
            (struct reference){arena_copy(a, r->name), arena_copy(a, r->subject), r->version};
    in->type = (int8_t)type;
    in->text = arena_copy(a, doc_string(doc_get(body, "schema")));
    in->references = references_text(&references, a);
    if (in->references.len > REFERENCES_TEXT_MAX)
        return exchange_fail(p->x, SR_TOO_LARGE, "The list of references has more than %d bytes",
                             REFERENCES_TEXT_MAX);
    if (in->text.len + in->references.len > SCHEMA_TEXT_MAX)
        return exchange_fail(p->x, SR_TOO_LARGE, "The schema has more than %d bytes", SCHEMA_TEXT_MAX);

    /* A registration of metadata or rules alone means the schema of the latest version. */
    const bool changes_only_contract =
        in->operation == REGISTRY_REGISTER && in->extras.len > 0 && !in->id && !in->version;

    if (in->text.len == 0 && !changes_only_contract)
        return schema_fail(&p->work, "the body needs the member 'schema', with the schema as a string");
    return true;
}

static void read_body(struct exchange *x)
{
    struct parser p;

    parser_begin(&p, x);

    const struct doc *body = schema_parse_json(&p.work, x->http->body);

    if (!body)
        exchange_fail(x, SR_BAD_REQUEST, "The body is invalid: %s", schema_why(&p.work));
    parser_end(&p, body && read_members(&p, body));
}

/* Replaces the client's text with its canonical and its normalized form, so that the coordinator can compare
 * texts without parsing them. */
static void print_texts(struct exchange *x)
{
    struct RegistryRequest *in = &x->call.in;
    struct parser p;

    parser_begin(&p, x);
    if (!in->id && !x->copies_latest) /* an import also copies a stored text */
        p.sender = (struct schema_sender){http_header(x->http, "Confluent-Client-Version"),
                                          in->normalize == NORMALIZE_YES};

    const struct schema *s = parse_request(&p, true).schema;

    in->text = print_schema(&p, s, SCHEMA_CANONICAL, &x->http->arena);
    in->normalized_text = print_schema(&p, s, SCHEMA_NORMALIZED, &x->http->arena);
    if (in->text.len > SCHEMA_TEXT_MAX || in->normalized_text.len > SCHEMA_TEXT_MAX)
        exchange_fail(x, SR_TOO_LARGE, "The schema's canonical text has more than %d bytes", SCHEMA_TEXT_MAX);
    parser_end(&p, in->text.p && in->normalized_text.p);
}

/* ---- in the pool: comparing it with the subject's versions ---- */

/* Notes why a version is incompatible, as "BEFORE version AFTER: the findings". */
static void add_objection(struct parser *p, const char *before, int32_t version, const char *after)
{
    struct arena *a = &p->x->http->arena;
    const char *text = arena_printf(a, "%s %d %s: %s", before, version, after, schema_why(&p->work));

    *vector_add(a, &p->x->objections) = text;
    p->work.problems.n = 0;
}

static void check_compatibility(struct parser *p, const struct schema_identity *posted,
                                const registry_entry *e)
{
    const enum compatibility level = p->x->call.out.level;
    const struct schema *own = posted->schema;
    const struct schema *other = parse_entry(p, e).schema;

    if (!other) {
        add_objection(p, "Version", e->version, "can't be parsed");
        return;
    }
    if (level != COMPAT_FORWARD && level != COMPAT_FORWARD_TRANSITIVE &&
        !schema_can_read(&p->work, own, other))
        add_objection(p, "The new schema (the reader) can't read the records of version", e->version,
                      "(the writer)");
    if (level != COMPAT_BACKWARD && level != COMPAT_BACKWARD_TRANSITIVE &&
        !schema_can_read(&p->work, other, own))
        add_objection(p, "Version", e->version,
                      "(the reader) can't read the records of the new schema (the writer)");
}

static void check_equality(struct parser *p, const struct schema_identity *posted, const registry_entry *e)
{
    const struct schema_identity stored = parse_entry(p, e);

    if (stored.schema && schema_is_same(&p->work, posted, &stored, p->x->call.out.normalize == NORMALIZE_YES))
        p->x->result = *e;
}

/* Calls `check` for the response's entries with that role, until an equal version or enough objections are
 * found. Each version's memory is freed before the next is parsed, but all versions share one limit of
 * steps. */
static void check_each(struct parser *p, enum entry_role role, const struct schema_identity *posted,
                       void (*check)(struct parser *p, const struct schema_identity *posted,
                                     const registry_entry *e))
{
    struct exchange *x = p->x;
    struct arena arena;

    arena_init(&arena, x->body.heap, SIZE_MAX);
    p->work.arena = &arena;
    each (entry, x->call.out.entries) {
        if (x->result.id || x->objections.n >= OBJECTIONS_MAX || p->work.exceeded)
            break;
        if (entry->roles & role)
            check(p, posted, entry);
        /* The findings lie in the version's arena. */
        if (p->work.exceeded)
            p->work.exceeded = arena_str(&p->arena, SLICE(p->work.exceeded));
        p->work.problems = (typeof(p->work.problems)){0};
        arena_reset(&arena);
    }
    p->work.arena = &p->arena;
    arena_drop(&arena);
}

static bool has_entry(const struct exchange *x, enum entry_role role)
{
    each (entry, x->call.out.entries)
        if (entry->roles & role)
            return true;
    return false;
}

/* Looks for a version that means the same as the posted schema. The search has limits of its own, and ends
 * without an error when it reaches one. Otherwise a subject with many large versions could never get another
 * version. */
static void find_same_version(struct exchange *x)
{
    struct parser p;

    parser_begin(&p, x);
    const struct schema_identity posted = parse_request(&p, true);

    if (posted.schema)
        check_each(&p, ENTRY_MAY_EQUAL, &posted, check_equality);
    arena_drop(&p.arena);
}

static void compare_with_versions(struct exchange *x)
{
    struct parser p;

    if (has_entry(x, ENTRY_MAY_EQUAL))
        find_same_version(x);
    if (x->result.id || x->route->operation == REGISTRY_LOOK_UP)
        return;
    parser_begin(&p, x);
    const struct schema_identity posted =
        parse_request(&p, x->call.out.accepts_flaws && x->call.in.type == SCHEMA_AVRO);

    if (posted.schema)
        check_each(&p, ENTRY_TO_CHECK, &posted, check_compatibility);
    parser_end(&p, posted.schema);
}

/* ---- on the loop ---- */

static void ask_coordinator(struct exchange *x);

static void write_verdict(struct exchange *x)
{
    json_open(&x->json, NULL, '{');
    json_bool(&x->json, "is_compatible", x->objections.n == 0);
    if (exchange_flag(x, P_VERBOSE)) {
        json_open(&x->json, "messages", '[');
        each_value (objection, x->objections)
            json_str(&x->json, NULL, objection);
        json_close(&x->json, ']');
    }
    json_close(&x->json, '}');
}

/* Responds, unless the schema is new and compatible. Then the registration goes to the coordinator again,
 * with the fingerprint of the versions that were compared. If the subject has changed meanwhile, the
 * coordinator sends versions to compare once more. */
static void on_compared(struct exchange *x)
{
    const char *level = compatibility_name(x->call.out.level);

    if (x->route->operation == REGISTRY_CHECK) {
        write_verdict(x);
        exchange_respond(x);
        return;
    }
    if (x->result.id) {
        respond_with_result(x);
        return;
    }
    if (x->route->operation == REGISTRY_LOOK_UP)
        exchange_fail(x, SR_NO_SCHEMA, "Schema not found");
    else if (x->objections.n > 0)
        exchange_fail(
            x, SR_INCOMPATIBLE,
            "The schema is incompatible with an earlier schema of the subject '%s', whose level is %s. %s",
            (const char *)x->call.in.subject.p, level ? level : "unknown", x->objections.v[0]);
    else if (++x->n_comparisons > COMPARISONS_MAX)
        exchange_fail(x, SR_TIMED_OUT, "Other clients keep changing the subject. Try again");
    x->call.in.fingerprint = x->call.out.fingerprint;
    ask_coordinator(x);
}

static void on_coordinator_response(struct exchange *x)
{
    const registry_entry *result = x->route->operation == REGISTRY_CHECK ? NULL : exchange_first_result(x);

    if (!result) {
        exchange_work(x, compare_with_versions, on_compared);
        return;
    }
    x->result = *result;
    respond_with_result(x);
}

static void ask_coordinator(struct exchange *x)
{
    x->call.in.operation = (int8_t)x->route->operation;
    exchange_call(x, on_coordinator_response);
}

/* The client must be allowed to see all imports, because a refusal of its schema may quote any of them. The
 * results are the request's own references, in their order, and say which version "latest" was. */
static void on_imports_found(struct exchange *x)
{
    for (int i = 0, n = 0; i < x->call.out.entries.n && !x->status; i++) {
        const registry_entry *e = &x->call.out.entries.v[i];

        if (exchange_authorize(x, OP_DESCRIBE, e->subject) && e->roles & ENTRY_RESULT && n < x->references.n)
            x->references.v[n++].version = e->version;
    }
    x->call.in.references = references_text(&x->references, &x->http->arena);
    exchange_work(x, print_texts, ask_coordinator);
}

/* Checks the client's rights on the subjects that its schema refers to, and fetches their schemas. Ids belong
 * to all subjects, so a client that chooses the id needs a right on the cluster. */
static void find_imports(struct exchange *x)
{
    if (x->call.in.id)
        exchange_authorize(x, OP_ALTER_CONFIGS, SLICE_NULL);
    for (int i = 0; i < x->references.n && !x->status; i++) {
        const char *problem = subject_name_problem(x->references.v[i].subject);

        if (problem)
            exchange_fail(x, SR_INVALID_SCHEMA, "Reference %d is invalid. %s", i + 1, problem);
        else
            exchange_authorize(x, OP_DESCRIBE, x->references.v[i].subject);
    }
    x->call.in.operation = REGISTRY_GET_IMPORTS;
    if (x->references.n > 0)
        exchange_call(x, on_imports_found);
    else
        on_imports_found(x);
}

/* Puts the text and the references of the subject's latest version into the request. Runs in the pool. */
static void take_latest_schema(struct exchange *x)
{
    const registry_entry *latest = exchange_first_result(x);
    struct schema_work w = schema_work_begin(&x->http->arena, x->rest->seed);
    struct RegistryRequest *in = &x->call.in;

    if (!latest || !references_parse(&w, latest->references, &x->references)) {
        exchange_fail(x, SR_INVALID_SCHEMA, "The latest version of the subject can't be read");
        return;
    }
    x->copies_latest = true;
    in->type = latest->type;
    in->text = arena_copy(w.arena, latest->text);
    in->references = references_text(&x->references, w.arena);
    in->version = 0;
    x->call.out.entries.n = 0;
}

static void on_latest_found(struct exchange *x)
{
    exchange_work(x, take_latest_schema, find_imports);
}

/* A registration with metadata or rules, but without a schema, means the schema of the latest version. */
static void on_body_read(struct exchange *x)
{
    if (x->call.in.text.len > 0) {
        find_imports(x);
        return;
    }
    x->call.in.operation = REGISTRY_GET_VERSION;
    x->call.in.version = VERSION_LATEST;
    x->call.in.text = SLICE("");
    exchange_call(x, on_latest_found);
}

void serve_posted_schema(struct exchange *x)
{
    struct RegistryRequest *in = &x->call.in;

    in->normalize = exchange_flag(x, P_NORMALIZE) ? NORMALIZE_YES : NORMALIZE_UNSET;
    in->with_deleted = exchange_flag(x, P_DELETED);
    in->with_imports = x->wants_format;
    exchange_work(x, read_body, on_body_read);
}
