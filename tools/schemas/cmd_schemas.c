/* `weir schemas`: all of its commands but `import`. */
#include "base/text/text.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/schemas/schema_text.h"
#include "tools/schemas/versions.h"
#include <inttypes.h>

/* clang-format off */
#define FLAG_SUBJECT {"subject", 0, FLAG_TEXT, "SUBJECT", NULL, NULL, "instead of the argument; for a name that begins with a dash"}
#define FLAGS_SCHEMA_FILE                                                                                                              \
    {"type", 0, FLAG_TEXT, "TYPE", NULL, NULL, "AVRO, PROTOBUF or JSON; by default, the file's ending tells: .avsc, .proto or .json"}, \
    {"reference", 0, FLAG_LIST, "NAME=SUBJECT[:VERSION]", NULL, NULL, "where a type, file or URL that the schema uses is registered"}

const struct flag flags_schemas_list[] = {
    FLAG_SUBJECT,
    {"deleted", 0, FLAG_BOOL, NULL, NULL, NULL, "include what is soft-deleted"},
    FLAG_REGISTRY, FLAGS_CLIENT, {0},
};
const struct flag flags_schemas_show[] = {
    FLAG_SUBJECT,
    {"version", 0, FLAG_NUMBER, "N", NULL, NULL, "the version of the subject; by default the latest"},
    {"id", 0, FLAG_NUMBER, "N", NULL, NULL, "the schema with this id, instead of a subject's"},
    FLAG_REGISTRY, FLAGS_CONNECTION, FLAGS_OUTPUT, {0},
};
const struct flag flags_schemas_diff[] = {
    FLAG_SUBJECT,
    {"from", 0, FLAG_NUMBER, "N", NULL, NULL, "the older version; by default the one before the newer"},
    {"to", 0, FLAG_NUMBER, "N", NULL, NULL, "the newer version; by default the latest"},
    FLAG_REGISTRY, FLAGS_CLIENT, {0},
};
const struct flag flags_schemas_register[] = {FLAGS_SCHEMA_FILE, FLAG_REGISTRY, FLAGS_CLIENT, {0}};
const struct flag flags_schemas_check[] = {
    {"subject", 0, FLAG_TEXT, "SUBJECT", NULL, NULL, "also check that it is compatible with this subject's versions"},
    FLAGS_SCHEMA_FILE, FLAG_REGISTRY, FLAGS_CLIENT, {0},
};
const struct flag flags_schemas_compatibility[] = {
    FLAG_SUBJECT,
    {"set", 0, FLAG_TEXT, "LEVEL", NULL, NULL, "NONE, BACKWARD, FORWARD or FULL; the last three also with _TRANSITIVE, for all earlier versions"},
    FLAG_REGISTRY, FLAGS_CLIENT, {0},
};
const struct flag flags_schemas_delete[] = {
    FLAG_SUBJECT,
    {"version", 0, FLAG_NUMBER, "N", NULL, NULL, "delete only this version"},
    {"permanent", 0, FLAG_BOOL, NULL, NULL, NULL, "also remove the schemas, so that their records can't be decoded any more"},
    FLAG_YES, FLAG_REGISTRY, FLAGS_CONNECTION, FLAGS_OUTPUT, {0},
};
const struct flag flags_schemas_take_over[] = {FLAG_YES, FLAG_REGISTRY, FLAGS_CLIENT, {0}};
/* clang-format on */

/* ---- arguments ---- */

/* Returns the subject that the first argument or --subject names, or NULL. */
static const char *chosen_subject(const struct tool *t)
{
    return t->flags.n_rest > 0 ? t->flags.rest[0] : flag_text(&t->flags, "subject");
}

/* Checks that the command has `min` to `max` arguments, counting --subject, and that its numbers are valid.
 * An empty subject, as from a script's unset variable, is refused, so that it can't stand for all
 * subjects. */
static bool check_arguments(struct tool *t, int min, int max, const char *usage)
{
    static const char *const numbers[] = {"version", "id", "from", "to", NULL};
    const bool has_flag = flag_is_present(&t->flags, "subject");
    const int n = t->flags.n_rest + has_flag;

    if (n < min || n > max || (n > 0 && !*chosen_subject(t)) ||
        (has_flag && !*flag_text(&t->flags, "subject")))
        tool_usage(t, "write `weir schemas %s %s`", t->command->second, usage);
    for (const char *const *name = numbers; *name && !t->ended; name++)
        if (flag_is_present(&t->flags, *name) &&
            (flag_number(&t->flags, *name) < 1 || flag_number(&t->flags, *name) > INT32_MAX))
            tool_usage(t, "--%s takes a number from 1 to %d", *name, INT32_MAX);
    return !t->ended;
}

static struct version_name chosen_version(struct tool *t, const char *flag)
{
    return (struct version_name){chosen_subject(t),
                                 flag_given(&t->flags, flag) ? flag_number(&t->flags, flag) : LATEST_VERSION};
}

/* Takes the schema's type from `name`, the value of --type, or else from the ending of `path`. */
static bool choose_type(const char *name, const char *path, enum schema_type *out)
{
    static const char *const endings[SCHEMA_TYPES] = {
        [SCHEMA_AVRO] = ".avsc", [SCHEMA_PROTOBUF] = ".proto", [SCHEMA_JSON] = ".json"};
    const char *ending = strrchr(path, '.');

    if (name)
        return schema_type_by_name(SLICE(name), out);
    for (*out = 0; ending && *out < SCHEMA_TYPES; ++*out)
        if (slice_is_caseless(SLICE(ending), endings[*out]))
            return true;
    return false;
}

static bool read_schema_file(struct tool *t, const char *path, struct schema_version *out)
{
    const struct flag_value *references = flag_list(&t->flags, "reference");
    struct property p;

    *out = (struct schema_version){0};
    if (!choose_type(flag_text(&t->flags, "type"), path, &out->type))
        tool_usage(t, "%s needs --type AVRO, PROTOBUF or JSON", path);
    for (int i = 0; i < references->n; i++) {
        if (property_split(&t->arena, references->list[i], &p) && *p.value)
            *vector_add(&t->arena, &out->references) =
                (struct schema_reference){p.name, version_name_parse(&t->arena, p.value)};
        else
            tool_usage(t, "--reference takes NAME=SUBJECT or NAME=SUBJECT:VERSION, not \"%s\"",
                       references->list[i]);
    }
    return !t->ended && tool_read_file(t, path, &out->text);
}

/* ---- list, show and diff ---- */

static void add_version_fields(struct rows *rows, const struct schema_version *v)
{
    row_str(rows, "subject", v->name.subject);
    row_optional(rows, "version", v->name.subject, v->name.number);
    row_int(rows, "id", v->id);
    row_str(rows, "type", schema_type_name(v->type));
}

static bool list_subjects(struct registry_client *r)
{
    static const struct layout layout = {.line = "{}\n"};
    struct tool *t = r->tool;
    const struct doc *subjects = subjects_fetch(r, &t->arena, flag_given(&t->flags, "deleted"));

    if (!subjects)
        return false;
    rows_begin(&t->rows, NULL, &layout);
    each (subject, *subjects)
        row_text(&t->rows, NULL, subject->text);
    rows_end(&t->rows);
    return true;
}

static bool list_versions(struct registry_client *r)
{
    struct tool *t = r->tool;
    const bool with_deleted = flag_given(&t->flags, "deleted");
    const struct column columns[] = {COLUMN("VERSION", "{version}"),
                                     COLUMN("ID", "{id}"),
                                     COLUMN("TYPE", "{type}"),
                                     COLUMN("DELETED", "{deleted}", .hidden = !with_deleted),
                                     {0}};
    const struct layout layout = {.columns = columns};
    const char *subject = chosen_subject(t);
    struct listed_versions all;
    struct schema_version v;
    int n = 0;

    if (!versions_fetch(r, &t->arena, subject, with_deleted, &all))
        return false;
    rows_begin(&t->rows, NULL, &layout);
    for (; n < all.n && version_fetch(r, &t->arena, (struct version_name){subject, all.v[n].number}, &v);
         n++) {
        row_begin(&t->rows, NULL);
        add_version_fields(&t->rows, &v);
        row_bool(&t->rows, "deleted", all.v[n].is_deleted);
        row_end(&t->rows);
    }
    rows_end(&t->rows);
    return n == all.n;
}

void cmd_schemas_list(struct tool *t)
{
    if (check_arguments(t, 0, 1, "[SUBJECT]"))
        registry_run_command(t, chosen_subject(t) ? list_versions : list_subjects);
}

/* Adds a version's metadata or rules to the JSON output, and prints them at a terminal. Does nothing if the
 * version lacks that part. */
static void show_contract_part(struct tool *t, const char *name, const struct doc *d)
{
    struct bytes text = {.heap = t->heap};

    if (!doc_is(d, DOC_OBJECT))
        return;
    doc_write(&(struct json){.out = &text}, NULL, d, DOC_AS_GIVEN);
    row_json(&t->rows, name, arena_copy(&t->arena, bytes_slice(&text)));
    if (screen_is_terminal(t))
        rows_printf(&t->rows, "%s %.*s\n", name, STR(text));
    bytes_drop(&text);
}

/* Prints a schema. The heading and the references go only to a terminal. A file or a pipe gets only the
 * schema, so that it can be registered again. */
static bool show_schema(struct registry_client *r)
{
    static const struct layout reference_layout = {.line = "reference {name}={subject}:{version}\n"};
    struct tool *t = r->tool;
    struct schema_version v;
    bool is_found;

    if (chosen_subject(t))
        is_found = version_fetch(r, &t->arena, chosen_version(t, "version"), &v);
    else
        is_found = version_fetch_by_id(r, &t->arena, flag_number(&t->flags, "id"), &v);
    if (!is_found)
        return false;
    row_begin(&t->rows, NULL);
    add_version_fields(&t->rows, &v);
    if (screen_is_terminal(t))
        row_print(&t->rows,
                  v.name.subject ? "{subject}, version {version}: id {id}, {type}\n" : "id {id}, {type}\n");
    rows_begin(&t->rows, "references", screen_is_terminal(t) ? &reference_layout : NULL);
    each (reference, v.references) {
        row_begin(&t->rows, NULL);
        row_str(&t->rows, "name", reference->name);
        row_str(&t->rows, "subject", reference->target.subject);
        row_int(&t->rows, "version", reference->target.number);
        row_end(&t->rows);
    }
    rows_end(&t->rows);
    show_contract_part(t, "metadata", v.metadata);
    show_contract_part(t, "ruleSet", v.rules);
    const struct slice text = schema_text_indent(&t->arena, v.text);
    row_text(&t->rows, "schema", text);
    bytes_printf(rows_text_buffer(&t->rows), "%.*s\n", STR(text));
    row_end(&t->rows);
    return true;
}

void cmd_schemas_show(struct tool *t)
{
    const int n = flag_given(&t->flags, "id") ? 0 : 1;

    if (flag_given(&t->flags, "id") && flag_given(&t->flags, "version"))
        tool_usage(t, "give either --version or --id, not both");
    else if (check_arguments(t, n, n, "SUBJECT` or `weir schemas show --id N"))
        registry_run_command(t, show_schema);
}

/* Returns the text that `diff` compares. It includes the references, the metadata and the rules, because two
 * versions may differ in nothing else. */
static struct slice text_with_references(struct arena *a, const struct schema_version *v)
{
    const struct slice contract = version_contract_text(a, v);
    struct slice text = schema_text_indent(a, v->text);
    struct bytes all = {.heap = a->heap};

    each (r, v->references)
        bytes_printf(&all, "reference %s=%s:%" PRId64 "\n", r->name, r->target.subject, r->target.number);
    if (contract.len > 0) {
        const char *object = arena_printf(a, "{%.*s}", STR(contract));
        const struct slice lines = schema_text_indent(a, SLICE(object));

        bytes_printf(&all, "%.*s\n", STR(lines));
    }
    bytes_add(&all, text.p, text.len);
    text = arena_copy(a, bytes_slice(&all));
    bytes_drop(&all);
    return text;
}

/* Sets *number to the subject's latest version before `newer` that isn't deleted. */
static bool find_previous(struct registry_client *r, struct version_name newer, int64_t *number)
{
    struct listed_versions all;

    if (!versions_fetch(r, &r->tool->arena, newer.subject, false, &all))
        return false;
    *number = 0;
    each (version, all)
        if (version->number < newer.number && version->number > *number)
            *number = version->number;
    return *number > 0 ||
           registry_fail(r, 404, "%s has no version before %" PRId64, newer.subject, newer.number);
}

static bool show_differences(struct registry_client *r)
{
    static const struct layout layout = {.line = "{change}{text}\n"};
    struct tool *t = r->tool;
    struct arena *a = &t->arena;
    struct version_name older = chosen_version(t, "from");
    struct schema_version from, to;

    if (!version_fetch(r, a, chosen_version(t, "to"), &to) ||
        (!flag_given(&t->flags, "from") && !find_previous(r, to.name, &older.number)) ||
        !version_fetch(r, a, older, &from))
        return false;
    const struct diff_lines lines =
        schema_text_diff(a, text_with_references(a, &from), text_with_references(a, &to));

    row_begin(&t->rows, NULL);
    row_str(&t->rows, "subject", older.subject);
    row_int(&t->rows, "from", from.name.number);
    row_int(&t->rows, "to", to.name.number);
    row_print(&t->rows, "--- {subject}, version {from}\n+++ {subject}, version {to}\n");
    rows_begin(&t->rows, "lines", &layout);
    each (line, lines) {
        row_begin(&t->rows, NULL);
        row_text(&t->rows, "change", slice_of(&line->change, 1));
        row_text(&t->rows, "text", line->text);
        row_end(&t->rows);
    }
    rows_end(&t->rows);
    row_end(&t->rows);
    return true;
}

void cmd_schemas_diff(struct tool *t)
{
    if (check_arguments(t, 1, 1, "SUBJECT"))
        registry_run_command(t, show_differences);
}

/* ---- register and check ---- */

/* Registers the file's schema. The response has only the schema's id, so a second request looks up its
 * version. */
static bool register_file(struct registry_client *r)
{
    struct tool *t = r->tool;
    struct arena *a = &t->arena;
    const char *subject = chosen_subject(t);
    struct schema_version v;

    if (!read_schema_file(t, t->flags.rest[1], &v) ||
        !version_post(r, a, registry_path(a, "/subjects/", subject, "/versions"), &v))
        return false;
    const struct doc *found = version_post(r, a, registry_path(a, "/subjects/", subject, ""), &v);
    if (!doc_int(doc_get(found, "id"), 1, INT32_MAX, &v.id) ||
        !doc_int(doc_get(found, "version"), 1, INT32_MAX, &v.name.number))
        return registry_fail(r, STATUS_INVALID, "the schema is registered, but its version is unknown: %s",
                             found ? "the response is invalid" : r->why);
    v.name.subject = subject;
    row_begin(&t->rows, NULL);
    add_version_fields(&t->rows, &v);
    row_print(&t->rows, "The schema is version {version} of {subject}, with the id {id}.\n");
    row_end(&t->rows);
    return true;
}

void cmd_schemas_register(struct tool *t)
{
    if (check_arguments(t, 2, 2, "SUBJECT FILE"))
        registry_run_command(t, register_file);
}

/* Prints the result of a check, and sets the exit code. `problems` is an array of texts, or NULL. Always
 * returns true, because the check itself has worked. */
static bool print_verdict(struct tool *t, bool passes, const char *verdict, const struct doc *problems)
{
    static const struct layout layout = {.line = "- {}\n"};

    row_begin(&t->rows, NULL);
    row_str(&t->rows, "file", tool_first_argument(t));
    row_bool(&t->rows, "passes", passes);
    row_str(&t->rows, "verdict", verdict);
    row_print(&t->rows, "{file}: {verdict}\n");
    rows_begin(&t->rows, "problems", &layout);
    for (int i = 0; problems && i < problems->n; i++)
        row_text(&t->rows, NULL, problems->v[i].text);
    rows_end(&t->rows);
    row_end(&t->rows);
    t->exit = passes ? EXIT_OK : EXIT_FAILED;
    return true;
}

/* Checks that the file's schema is valid and, with --subject, compatible. Returns false if the registry's
 * trouble has prevented a verdict. */
static bool check_file(struct registry_client *r)
{
    struct tool *t = r->tool;
    struct arena *a = &t->arena;
    const char *subject = flag_text(&t->flags, "subject");
    struct listed_versions versions;
    struct schema_version v;

    if (!read_schema_file(t, tool_first_argument(t), &v))
        return false;
    if (!version_parse(r, a, &v))
        return (r->status == STATUS_INVALID || r->status == 404) && print_verdict(t, false, r->why, NULL);
    if (!subject)
        return print_verdict(t, true, "the schema is valid", NULL);
    if (!versions_fetch(r, a, subject, false, &versions))
        return r->status == 404 &&
               print_verdict(t, true,
                             arena_printf(a, "the schema is valid, and %s has no versions yet", subject),
                             NULL);
    const struct doc *response = version_post(
        r, a, registry_path(a, "/compatibility/subjects/", subject, "/versions?verbose=true"), &v);
    if (!response)
        return r->status == 422 && print_verdict(t, false, r->why, NULL);
    const bool passes = doc_is(doc_get(response, "is_compatible"), DOC_TRUE);

    return print_verdict(t, passes,
                         arena_printf(a, "the schema is %scompatible with %s", passes ? "" : "in", subject),
                         doc_get(response, "messages"));
}

void cmd_schemas_check(struct tool *t)
{
    if (check_arguments(t, 1 + flag_given(&t->flags, "subject"), 2, "FILE [--subject SUBJECT]"))
        registry_run_command(t, check_file);
    if (t->ended && t->exit == EXIT_FAILED)
        t->exit = EXIT_UNCHECKED;
}

/* ---- compatibility, delete and take-over ---- */

static bool show_or_set_level(struct registry_client *r)
{
    struct tool *t = r->tool;
    struct arena *a = &t->arena;
    const char *subject = chosen_subject(t);
    const char *level = flag_text(&t->flags, "set");
    const char *path = subject ? registry_path(a, "/config/", subject, "") : "/config";

    if (level && !registry_put(r, a, path, "compatibility", level))
        return false;
    const struct doc *config =
        registry_send(r, a, "GET", arena_printf(a, "%s?defaultToGlobal=true", path), NULL, DOC_OBJECT);
    if (!config)
        return false;
    row_begin(&t->rows, NULL);
    row_str(&t->rows, "subject", subject);
    row_text(&t->rows, "compatibility", doc_string(doc_get(config, "compatibilityLevel")));
    row_print(&t->rows, "{compatibility}\n");
    row_end(&t->rows);
    return true;
}

void cmd_schemas_compatibility(struct tool *t)
{
    if (check_arguments(t, 0, 1, "[SUBJECT]"))
        registry_run_command(t, show_or_set_level);
}

/* Deletes a version or a whole subject. Only what is soft-deleted can be deleted permanently, so --permanent
 * sends two requests. The first may get the status 404, if the soft deletion has happened earlier. */
static bool delete_versions(struct registry_client *r)
{
    struct tool *t = r->tool;
    struct arena *a = &t->arena;
    const struct version_name name = chosen_version(t, "version");
    const bool is_one = flag_given(&t->flags, "version");
    const bool is_permanent = flag_given(&t->flags, "permanent");
    const char *path = is_one ? version_path(a, name) : registry_path(a, "/subjects/", name.subject, "");
    const char *what = is_one ? arena_printf(a, "version %" PRId64, name.number) : "all versions";
    const enum doc_kind kind = is_one ? DOC_NUMBER : DOC_ARRAY;

    if (!screen_confirm(t, is_permanent ? CONFIRM_REQUIRED : CONFIRM_AT_TERMINAL,
                        "This deletes %s of %s. Existing records %s.", what, name.subject,
                        is_permanent ? "may become unreadable for good" : "stay readable"))
        return false;
    if (!registry_send(r, a, "DELETE", path, NULL, kind) && (!is_permanent || r->status != 404))
        return false;
    if (is_permanent &&
        !registry_send(r, a, "DELETE", arena_printf(a, "%s?permanent=true", path), NULL, kind))
        return r->status != 404 &&
               registry_fail(r, r->status, "the deletion is only soft so far: %s", r->why);
    row_begin(&t->rows, NULL);
    row_str(&t->rows, "subject", name.subject);
    row_optional(&t->rows, "version", is_one, name.number);
    row_bool(&t->rows, "permanent", is_permanent);
    row_end(&t->rows);
    rows_printf(&t->rows, "Deleted %s of %s%s.\n", what, name.subject, is_permanent ? " permanently" : "");
    return true;
}

void cmd_schemas_delete(struct tool *t)
{
    if (check_arguments(t, 1, 1, "SUBJECT"))
        registry_run_command(t, delete_versions);
}

static bool take_over(struct registry_client *r)
{
    struct tool *t = r->tool;

    if (!screen_confirm(t, CONFIRM_AT_TERMINAL,
                        "weir will write the topic _schemas. If another registry still does, one id may get "
                        "two schemas.") ||
        !registry_send(r, &t->arena, "POST", "/weir/take-over", "{}", DOC_OBJECT))
        return false;
    row_begin(&t->rows, NULL);
    row_bool(&t->rows, "takenOver", true);
    row_print(&t->rows, "weir's registry now writes the topic _schemas.\n");
    row_end(&t->rows);
    return true;
}

void cmd_schemas_take_over(struct tool *t)
{
    registry_run_command(t, take_over);
}
