/* `weir schemas import`: copies another registry. It reads all of the source before it changes the target,
 * and leaves out the versions that the target has already. What the target refuses is reported, and the rest
 * is still copied. What only the target has is reported too, and never deleted. */
#include "base/containers/map.h"
#include "base/text/text.h"
#include "schema/identity.h"
#include "tools/cli/commands.h"
#include "tools/cli/settings.h"
#include "tools/schemas/versions.h"
#include <signal.h>

/* clang-format off */
const struct flag flags_schemas_import[] = {
    {"from", 0, FLAG_TEXT, "URL", NULL, NULL, "the registry to copy; it is only read"},
    {"from-config", 0, FLAG_TEXT, "FILE", NULL, NULL, "its basic.auth.user.info, bearer.auth.token or schema.registry.ssl.*, as properties"},
    {"final-mode", 0, FLAG_TEXT, "MODE", NULL, NULL, "the mode afterwards: READWRITE, READONLY or IMPORT; by default the mode before"},
    FLAG_REGISTRY, FLAGS_CLIENT, {0},
};
/* clang-format on */

/* One version of a subject in the source registry. */
struct item {
    struct schema_version version;
    bool is_deleted, is_visited, is_copied;
};

struct import {
    struct tool *tool;
    struct registry_client source, *target;
    struct map items;          /* the source's versions, by their paths */
    struct properties configs; /* the path and the body of each PUT that copies settings */
    struct properties modes;   /* the path and the mode of each subject that has one */
    /* The versions that the target has, from this import or an earlier one. Each comes after those that it
     * refers to. */
    VECTOR(struct item *) copied;
    struct arena scratch;
    int n_new, n_refused, n_differences;
};

/* ---- reading the source ---- */

/* Reads the settings at `path`, if there are any, and adds to `out` the body of the PUT that would set them.
 * All settings are passed on, because only the target knows which of them it has. */
static bool read_config(struct registry_client *r, struct arena *a, const char *path, struct properties *out)
{
    const struct doc *config = registry_send(r, a, "GET", path, NULL, DOC_OBJECT);
    struct bytes body = {.heap = a->heap};
    struct json j = {.out = &body};

    if (!config || config->n == 0)
        return config || r->status == 404;
    json_open(&j, NULL, '{');
    for (int i = 0; i < config->n; i++) { /* sorted, so that the texts of two registries can be compared */
        const struct doc *d = config->by_name[i];

        doc_write(&j, slice_is(d->name, "compatibilityLevel") ? "compatibility" : (const char *)d->name.p, d,
                  DOC_SORTED);
    }
    json_close(&j, '}');
    *vector_add(a, out) = (struct property){.name = path, .value = arena_str(a, bytes_slice(&body))};
    bytes_drop(&body);
    return true;
}

/* Sets *out to the member `name` of the object at `path`, or to NULL if it isn't set. Returns false if the
 * request fails. */
static bool fetch_setting(struct registry_client *r, struct arena *a, const char *path, const char *name,
                          const char **out)
{
    const struct doc *d = registry_send(r, a, "GET", path, NULL, DOC_OBJECT);

    *out = (const char *)doc_string(doc_get(d, name)).p;
    return d || r->status == 404;
}

static bool read_mode(struct import *im, const char *path)
{
    const char *mode;
    const bool ok = fetch_setting(&im->source, &im->tool->arena, path, "mode", &mode);

    if (mode)
        *vector_add(&im->tool->arena, &im->modes) = (struct property){.name = path, .value = mode};
    return ok;
}

static bool read_subject(struct import *im, const char *subject)
{
    struct arena *a = &im->tool->arena;
    struct listed_versions all;

    if (!versions_fetch(&im->source, a, subject, true, &all))
        return false;
    for (int i = 0; i < all.n; i++) {
        const struct version_name name = {subject, all.v[i].number};
        const char *path = version_path(a, name);
        struct item *item = arena_alloc(a, sizeof(*item));

        item->is_deleted = all.v[i].is_deleted;
        if (!version_fetch(&im->source, a, name, &item->version))
            return false;
        map_put(&im->items, SLICE(path), item);
    }
    return read_config(&im->source, a, registry_path(a, "/config/", subject, ""), &im->configs) &&
           read_mode(im, registry_path(a, "/mode/", subject, ""));
}

static bool read_source(struct import *im)
{
    const struct doc *subjects = subjects_fetch(&im->source, &im->tool->arena, true);
    bool ok = subjects && read_config(&im->source, &im->tool->arena, "/config", &im->configs);

    for (int i = 0; ok && i < subjects->n; i++)
        ok = read_subject(im, (const char *)subjects->v[i].text.p);
    if (!ok)
        tool_fail(im->tool, "nothing was changed, because the registry of --from can't be read: %s",
                  im->source.why);
    return ok;
}

/* ---- writing the target ---- */

static volatile sig_atomic_t is_interrupted;

static void on_signal(int number)
{
    is_interrupted = 1;
}

/* Frees the memory of the previous request. Returns false if the import has to stop, after an error or
 * Ctrl-C. */
static bool begin_step(struct import *im)
{
    arena_reset(&im->scratch);
    if (!im->tool->ended && is_interrupted)
        tool_fail(im->tool, "the import was interrupted; run it again to continue");
    return !im->tool->ended;
}

static void report_refusal(struct import *im, const char *path)
{
    im->n_refused++;
    if (registry_is_unavailable(im->target))
        tool_fail(im->tool, "%s; run the import again to continue", im->target->why);
    else
        tool_warn(im->tool, "weir: %s isn't copied: %s", path, im->target->why);
}

/* Returns what schema_is_same() compares: the parsed schema and its references. The schema is NULL if the
 * version can't be parsed. */
static struct schema_identity identify(struct registry_client *r, struct arena *a,
                                       const struct schema_version *v)
{
    struct schema_identity identity = {.schema = version_parse(r, a, v)};

    each (to, v->references)
        *vector_add(a, &identity.references) =
            (struct reference){SLICE(to->name), SLICE(to->target.subject), (int32_t)to->target.number};
    return identity;
}

static void report_difference(struct import *im, const char *path, const char *here, const char *there)
{
    im->n_differences++;
    tool_warn(im->tool, "weir: %s is %s here, but %s in the registry of --from", path, here, there);
}

/* Reports it if the target's GUID of a version, `here`, differs from the source's. An id keeps its first
 * GUID, so the import can't correct that. */
static void compare_guids(struct import *im, const struct schema_version *v, const char *here)
{
    if (v->guid && here && strcasecmp(v->guid, here) != 0)
        report_difference(im,
                          arena_printf(&im->scratch, "the GUID of %s", version_path(&im->scratch, v->name)),
                          here, v->guid);
}

/* Returns true if the target already has this version, with the same id and an equivalent schema. The same id
 * alone proves nothing, because all registries count from 1. And the texts can't be compared, because each
 * registry has its own layout. */
static bool target_has(struct import *im, const struct schema_version *v)
{
    struct arena *a = &im->scratch;
    struct schema_version found;

    if (!version_fetch(im->target, a, v->name, &found) || found.id != v->id ||
        !slice_eq(version_contract_text(a, v), version_contract_text(a, &found)))
        return false;
    const struct schema_identity wanted = identify(im->target, a, v);
    const struct schema_identity present = identify(im->target, a, &found);
    struct schema_work w = version_work_begin(im->target, a);

    if (!wanted.schema || !present.schema || !schema_is_same(&w, &wanted, &present, true))
        return false;
    compare_guids(im, v, found.guid);
    return true;
}

static bool target_has_config(struct import *im, const struct property *config)
{
    struct properties found = {0};

    return read_config(im->target, &im->scratch, config->name, &found) && found.n == 1 &&
           strcmp(found.v[0].value, config->value) == 0;
}

/* The target ignores a setting that it doesn't know. Its response has only the settings that it has taken. */
static void copy_config(struct import *im, const struct property *config)
{
    struct arena *a = &im->scratch;
    const struct doc *sent =
        doc_parse(a, SLICE(config->value), &(struct doc_options){.allows_nul = true}, NULL);
    const struct doc *taken = registry_send(im->target, a, "PUT", config->name, config->value, DOC_OBJECT);

    if (!taken)
        report_refusal(im, config->name);
    for (int i = 0; taken && sent && i < sent->n; i++) {
        const char *name = (const char *)sent->v[i].name.p;

        if (sent->v[i].kind != DOC_NULL && !doc_get(taken, name))
            report_difference(im, arena_printf(a, "the setting %s of %s", name, config->name), "unknown",
                              "set");
    }
}

/* Copies the versions that this one refers to, and then this one. Returns true if the target has it
 * afterwards. A version is refused if one of its references isn't copied, because the target may have another
 * schema under that name. */
static bool copy_version(struct import *im, struct item *item, int depth)
{
    const struct schema_version *v = &item->version;
    struct arena *a = &im->scratch;
    bool ok = true;

    if (item->is_visited)
        return item->is_copied;
    item->is_visited = true;
    for (int i = 0; ok && i < v->references.n; i++) {
        const char *path = version_path(a, v->references.v[i].target);
        struct item *needed = map_get(&im->items, SLICE(path));

        ok = (needed && depth < SCHEMA_DEPTH_MAX && copy_version(im, needed, depth + 1)) ||
             registry_fail(im->target, STATUS_INVALID, "it needs its reference %s", v->references.v[i].name);
    }
    if (!begin_step(im))
        return false;
    if (ok && !target_has(im, v)) {
        const struct doc *response =
            version_post(im->target, a, registry_path(a, "/subjects/", v->name.subject, "/versions"), v);

        ok = response;
        compare_guids(im, v, doc_str(doc_get(response, "guid")));
        im->n_new += ok;
    }
    if (ok)
        *vector_add(&im->tool->arena, &im->copied) = item;
    else
        report_refusal(im, version_path(a, v->name));
    item->is_copied = ok;
    return ok;
}

/* ---- comparing afterwards: false means that a request to the target has failed ---- */

/* Reports the subject's versions that only the target has, or that are deleted only there. */
static bool compare_versions(struct import *im, const char *subject)
{
    struct listed_versions all;

    if (!versions_fetch(im->target, &im->scratch, subject, true, &all))
        return false;
    for (int i = 0; i < all.n; i++) {
        const char *path = version_path(&im->scratch, (struct version_name){subject, all.v[i].number});
        const struct item *item = map_get(&im->items, SLICE(path));
        const char *here = all.v[i].is_deleted ? "soft-deleted" : "present";

        if (!item)
            report_difference(im, path, here, "missing");
        else if (all.v[i].is_deleted && !item->is_deleted)
            report_difference(im, path, here, "present");
    }
    return true;
}

/* Reports a compatibility level that the subject has only in the target. */
static bool compare_level(struct import *im, const char *subject)
{
    const char *path = registry_path(&im->scratch, "/config/", subject, "");
    const char *level;
    const bool ok = fetch_setting(im->target, &im->scratch, path, "compatibilityLevel", &level);

    if (level && !strstr(properties_get(&im->configs, path) ?: "", "\"compatibility\""))
        report_difference(im, path, level, "not set");
    return ok;
}

/* Reports it if the subject's mode differs between the registries. Only READONLY is copied, and only once no
 * version is missing. IMPORT would turn the checks off, and READWRITE would block the next import. */
static bool copy_or_compare_mode(struct import *im, const char *subject)
{
    const char *path = registry_path(&im->scratch, "/mode/", subject, ""), *here;
    const char *there = properties_get(&im->modes, path);

    if (!fetch_setting(im->target, &im->scratch, path, "mode", &here))
        return false;
    if (!here && there && strcmp(there, "READONLY") == 0 && im->n_refused == 0)
        return registry_put(im->target, &im->scratch, path, "mode", there);
    if (strcmp(here ?: "READWRITE", there ?: "READWRITE") != 0)
        report_difference(im, path, here ?: "not set", there ?: "not set");
    return true;
}

static void compare_all(struct import *im)
{
    const struct doc *subjects = subjects_fetch(im->target, &im->tool->arena, true);
    bool ok = subjects;

    for (int i = 0; ok && i < subjects->n && begin_step(im); i++) {
        const char *subject = (const char *)subjects->v[i].text.p;

        ok = compare_versions(im, subject) && compare_level(im, subject) && copy_or_compare_mode(im, subject);
    }
    if (!ok)
        tool_fail(im->tool, "the registries may still differ: %s", im->target->why);
}

/* ---- the command ---- */

/* Soft-deletes the version in the target, unless it is deleted there already. */
static void copy_deletion(struct import *im, const struct item *item)
{
    const char *path = version_path(&im->scratch, item->version.name);
    const bool has_deleted = registry_send(im->target, &im->scratch, "GET", path, NULL, DOC_OBJECT) &&
                             registry_send(im->target, &im->scratch, "DELETE", path, NULL, DOC_NUMBER);

    if (!has_deleted && im->target->status != 404)
        report_refusal(im, arena_printf(&im->scratch, "the deletion of %s", path));
}

/* Copies the versions, then their deletions, and then the settings. Each change is preceded by a look at the
 * target, because a read-only subject refuses even a request that changes nothing. */
static void copy_all(struct import *im)
{
    map_each (struct item, item, &im->items)
        copy_version(im, item, 0);
    /* Backwards, because a version can't be deleted while a live one refers to it. */
    for (int i = im->copied.n - 1; i >= 0 && begin_step(im); i--)
        if (im->copied.v[i]->is_deleted)
            copy_deletion(im, im->copied.v[i]);
    for (int i = 0; i < im->configs.n && begin_step(im); i++)
        if (!target_has_config(im, &im->configs.v[i]))
            copy_config(im, &im->configs.v[i]);
    if (begin_step(im))
        compare_all(im);
}

static void print_summary(struct import *im, const char *mode)
{
    struct tool *t = im->tool;

    row_begin(&t->rows, NULL);
    row_int(&t->rows, "copied", im->n_new);
    row_int(&t->rows, "present", im->copied.n - im->n_new);
    row_int(&t->rows, "refused", im->n_refused);
    row_str(&t->rows, "mode", mode);
    row_print(
        &t->rows,
        "Versions copied: {copied}. Already there: {present}. Refused: {refused}. The mode is {mode}.\n");
    row_end(&t->rows);
    if (strcmp(mode, "IMPORT") == 0)
        tool_warn(
            t, "Clients can't register schemas in this mode. An import with --final-mode READWRITE ends it.");
    if (im->n_refused > 0 || im->n_differences > 0)
        t->exit = EXIT_FAILED;
}

/* Puts the target into the mode IMPORT, copies everything, and sets the final mode. The first Ctrl-C only
 * stops the copying, so that the mode is still restored. It is also restored if the request for IMPORT has
 * timed out, because that request may still have taken effect. */
static bool write_target(struct import *im)
{
    struct tool *t = im->tool;
    struct registry_client *r = im->target;
    const struct doc *before = registry_send(r, &t->arena, "GET", "/mode", NULL, DOC_OBJECT);
    const char *mode =
        flag_text(&t->flags, "final-mode") ?: (const char *)doc_string(doc_get(before, "mode")).p;
    const struct sigaction once = {.sa_handler = on_signal, .sa_flags = SA_RESETHAND | SA_RESTART};

    if (!before || !mode)
        return before && registry_fail(r, STATUS_INVALID, "the schema registry doesn't tell its mode");
    (void)sigaction(SIGINT, &once, NULL);
    (void)sigaction(SIGTERM, &once, NULL);
    if (registry_put(r, &t->arena, "/mode?force=true", "mode", "IMPORT"))
        copy_all(im);
    else if (registry_is_unavailable(r))
        tool_fail(t, "%s", r->why);
    else
        return false;
    if (registry_put(r, &t->arena, "/mode", "mode", mode))
        print_summary(im, mode);
    else
        tool_fail(t, "the mode may still be IMPORT: %s; run the import again with --final-mode %s", r->why,
                  mode);
    return true;
}

static bool import_registry(struct registry_client *target)
{
    struct tool *t = target->tool;
    struct import im = {.tool = t, .target = target};
    const char *path = flag_text(&t->flags, "from-config");
    struct properties settings = {0};

    if (path && !(tool_read_properties(t, path, &settings) && tool_expand_settings(t, &settings)))
        return false;
    registry_client_init(&im.source, t, flag_text(&t->flags, "from"), &settings);
    map_init(&im.items, t->heap, target->seed);
    arena_init(&im.scratch, t->heap, SIZE_MAX);
    const bool ok = read_source(&im) && write_target(&im);
    arena_drop(&im.scratch);
    map_drop(&im.items);
    registry_client_drop(&im.source);
    return ok;
}

void cmd_schemas_import(struct tool *t)
{
    const char *mode = flag_text(&t->flags, "final-mode");

    if (!flag_given(&t->flags, "from"))
        tool_usage(t, "--from URL is missing");
    else if (mode && strcmp(mode, "READWRITE") != 0 && strcmp(mode, "READONLY") != 0 &&
             strcmp(mode, "IMPORT") != 0)
        tool_usage(t, "--final-mode takes READWRITE, READONLY or IMPORT, not \"%s\"", mode);
    else
        registry_run_command(t, import_registry);
}
