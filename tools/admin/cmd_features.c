/* `weir features`: shows and changes the feature levels of a cluster. The controller validates every change; with --dry-run it
 * does nothing else. */
#include "base/check.h"
#include "metadata/features.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/client/session.h"
#include "tools/node/features.h"
#include "tools/node/storage.h"
#include <stdlib.h>

/* clang-format off */
const struct flag flags_features[] = {
    {"release-version", 0, FLAG_TEXT, "VERSION", NULL, NULL, "upgrade, downgrade: set all features to the levels of this release, such as 4.3-IV0"},
    {"feature", 0, FLAG_LIST, "NAME=LEVEL", NULL, NULL, "upgrade, downgrade: the feature and its new level; disable: only its name; may be repeated"},
    {"metadata", 0, FLAG_TEXT, "VERSION", NULL, NULL, "the older way to set the level of metadata.version"},
    {"unsafe", 0, FLAG_BOOL, NULL, NULL, NULL, "downgrade, disable: allow it even if metadata is lost"},
    FLAG_DRY_RUN,
    FLAG_CONTROLLERS,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { UPGRADE = 1, SAFE_DOWNGRADE = 2, UNSAFE_DOWNGRADE = 3, TIMEOUT_MS = 60000 };

struct update {
    const char *name;
    int16_t level;
};

struct updates {
    const char *verb; /* upgrade, downgrade, disable */
    int8_t type;
    struct update *v;
    int n;
};

/* ---- describe ---- */

static const char *level_text(struct tool *t, struct slice feature, int level)
{
    if (!slice_eq(feature, SLICE(FEATURE_METADATA)))
        return arena_printf(&t->arena, "%d", level);
    if (level < FEATURES_FIRST || level > FEATURES_LAST)
        return arena_printf(&t->arena, "UNKNOWN %d", level);
    return features_version_name(level);
}

static int supported_order(const void *a, const void *b)
{
    const struct ApiVersionsResponse_SupportedFeatureKey *x = a, *y = b;

    return slice_cmp(x->name, y->name);
}

static int finalized_level(const struct ApiVersionsResponse *out, struct slice name)
{
    for (int i = 0; i < out->finalized_features.n; i++)
        if (slice_eq(out->finalized_features.v[i].name, name))
            return out->finalized_features.v[i].max_version_level;
    return 0;
}

static void feature_print(struct tool *t, struct json *j, const struct ApiVersionsResponse *out,
                          const struct ApiVersionsResponse_SupportedFeatureKey *f)
{
    int level = finalized_level(out, f->name);

    if (t->json) {
        json_open(j, NULL, '{');
        json_text(j, "feature", f->name);
        json_str(j, "supportedMinVersion", level_text(t, f->name, f->min_version));
        json_str(j, "supportedMaxVersion", level_text(t, f->name, f->max_version));
        json_str(j, "finalizedVersionLevel", level_text(t, f->name, level));
        json_int(j, "level", level);
        json_close(j, '}');
        return;
    }
    bytes_printf(&t->out,
                 "Feature: %-40s  SupportedMinVersion: %-15s  SupportedMaxVersion: %-15s  "
                 "FinalizedVersionLevel: %-15s  Epoch: ",
                 arena_str(&t->arena, f->name), level_text(t, f->name, f->min_version),
                 level_text(t, f->name, f->max_version), level_text(t, f->name, level));
    if (out->finalized_features_epoch < 0)
        bytes_printf(&t->out, "-\n");
    else
        bytes_printf(&t->out, "%lld\n", (long long)out->finalized_features_epoch);
}

static void features_show(struct tool *t, const struct ApiVersionsResponse *out)
{
    struct table table;

    table_init(&table, t->heap, 4);
    table_cell(&table, "FEATURE");
    table_cell(&table, "LEVEL");
    table_cell(&table, "LOWEST");
    table_cell(&table, "HIGHEST");
    for (int i = 0; i < out->supported_features.n; i++) {
        const struct ApiVersionsResponse_SupportedFeatureKey *f = &out->supported_features.v[i];

        table_cell(&table, "%s", arena_str(&t->arena, f->name));
        table_cell(&table, "%s", level_text(t, f->name, finalized_level(out, f->name)));
        table_cell(&table, "%s", level_text(t, f->name, f->min_version));
        table_cell(&table, "%s", level_text(t, f->name, f->max_version));
    }
    screen_table(t, &table);
    table_drop(&table);
}

static void describe(struct tool *t)
{
    struct json j = tool_json(t);

    if (!session_begin(t))
        return;
    struct ApiVersionsRequest *in = session_request(t, API_ApiVersions);
    in->client_software_name = SLICE("weir-tools");
    in->client_software_version = SLICE(WEIR_VERSION_TEXT);
    const struct ApiVersionsResponse *out = session_ask(t, client_any(), API_ApiVersions, in);
    if (!out)
        return;
    if (out->supported_features.n > 0)
        qsort(out->supported_features.v, (size_t)out->supported_features.n,
              sizeof(*out->supported_features.v), supported_order);
    if (screen_shown(t)) {
        features_show(t, out);
        return;
    }
    if (t->json)
        json_open(&j, NULL, '[');
    for (int i = 0; i < out->supported_features.n; i++)
        feature_print(t, &j, out, &out->supported_features.v[i]);
    if (t->json) {
        json_close(&j, ']');
        bytes_printf(&t->out, "\n");
    }
}

/* ---- upgrade, downgrade, disable ---- */

static void update_add(struct tool *t, struct updates *u, const char *name, int level)
{
    for (int i = 0; i < u->n && !t->ended; i++)
        if (strcmp(u->v[i].name, name) == 0)
            tool_usage(t, "%s is named twice", name);
    u->v[u->n++] = (struct update){name, (int16_t)level};
}

/* Sets all features to the levels that a new cluster of that release has. */
static void release_add(struct tool *t, struct updates *u, const char *release)
{
    int version = features_find(release);

    if (version < 0) {
        tool_usage(t, "there is no release version \"%s\"; the versions are %s to %s", release,
                   features_version_name(FEATURES_FIRST), features_version_name(FEATURES_LAST));
        return;
    }
    update_add(t, u, FEATURE_METADATA, version);
    for (int i = 0; i < FEATURES_N; i++)
        if (u->type != UPGRADE || features_level(i, version) > 0)
            update_add(t, u, features_names[i], features_level(i, version));
}

static void feature_add(struct tool *t, struct updates *u, const char *text)
{
    struct property p;
    char *end;

    if (strcmp(u->verb, "disable") == 0) {
        update_add(t, u, text, 0);
        return;
    }
    long level = property_parse(&t->arena, text, &p) ? strtol(p.value, &end, 10) : -1;
    if (level < 0 || level > INT16_MAX || end == p.value || *end)
        tool_usage(t, "--feature takes name=level, not \"%s\"", text);
    else
        update_add(t, u, p.name, (int)level);
}

static bool updates_parse(struct tool *t, struct updates *u)
{
    const struct flag_value *list = flag_list(&t->flags, "feature");
    const char *release = flag_text(&t->flags, "release-version"),
               *metadata = flag_text(&t->flags, "metadata");

    u->v = arena_alloc(&t->arena, (size_t)(list->n + FEATURES_N + 2) * sizeof(*u->v));
    if (release && (metadata || list->n)) {
        tool_usage(
            t, "--release-version sets all features, so it can't be combined with --feature or --metadata");
        return false;
    }
    if (release)
        release_add(t, u, release);
    if (metadata) {
        int version = features_find(metadata);

        bytes_printf(&t->out, " `metadata` flag is deprecated and may be removed in a future release.\n");
        if (version < 0)
            tool_usage(t, "there is no metadata.version \"%s\"; the versions are %s to %s", metadata,
                       features_version_name(FEATURES_FIRST), features_version_name(FEATURES_LAST));
        update_add(t, u, FEATURE_METADATA, version);
    }
    for (int i = 0; i < list->n && !t->ended; i++)
        feature_add(t, u, list->list[i]);
    if (!t->ended && u->n == 0)
        tool_usage(t, "%s needs --feature NAME%s or --release-version VERSION", u->verb,
                   strcmp(u->verb, "disable") ? "=LEVEL" : "");
    return !t->ended;
}

static int update_order(const void *a, const void *b)
{
    const struct update *x = a, *y = b;

    return strcmp(x->name, y->name);
}

/* From version 2 on, the response has one result for all features; before, one for each feature. */
static int16_t result_of(const struct UpdateFeaturesResponse *out, const char *name, struct slice *message)
{
    *message = out->error_message;
    for (int i = 0; !out->error_code && i < out->results.n; i++)
        if (slice_eq(out->results.v[i].feature, SLICE(name))) {
            *message = out->results.v[i].error_message;
            return out->results.v[i].error_code;
        }
    return out->error_code;
}

static void results_print(struct tool *t, const struct updates *u, const struct UpdateFeaturesResponse *out)
{
    bool dry = flag_given(&t->flags, "dry-run"), disable = strcmp(u->verb, "disable") == 0;
    struct json j = tool_json(t);
    int failed = 0;

    if (t->json)
        json_open(&j, NULL, '[');
    for (int i = 0; i < u->n; i++) {
        struct slice message;
        int16_t code = result_of(out, u->v[i].name, &message);
        const char *to = disable ? "" : arena_printf(&t->arena, " to %d", u->v[i].level);
        const char *why = !code         ? NULL
                          : message.len ? arena_str(&t->arena, message)
                                        : err_text(err_of_wire(code));

        failed += code != 0;
        if (t->json) {
            json_open(&j, NULL, '{');
            json_str(&j, "feature", u->v[i].name);
            json_int(&j, "level", u->v[i].level);
            json_str(&j, "error", why);
            json_close(&j, '}');
        } else if (code) {
            bytes_printf(&t->out, "%s %s %s%s. %s\n", dry ? "Can not" : "Could not", u->verb, u->v[i].name,
                         to, why);
        } else {
            bytes_printf(&t->out, "%s %s %sd%s.\n", u->v[i].name, dry ? "can be" : "was", u->verb, to);
        }
    }
    if (t->json) {
        json_close(&j, ']');
        bytes_printf(&t->out, "\n");
    }
    if (failed)
        tool_fail(t, "%d out of %d operation(s) failed.", failed, u->n);
}

static void change(struct tool *t, const char *verb)
{
    bool unsafe = flag_given(&t->flags, "unsafe");
    struct updates u = {.verb = verb,
                        .type = strcmp(verb, "upgrade") == 0 ? UPGRADE
                                : unsafe                     ? UNSAFE_DOWNGRADE
                                                             : SAFE_DOWNGRADE};

    if (!updates_parse(t, &u) || !session_begin(t))
        return;
    qsort(u.v, (size_t)u.n, sizeof(*u.v), update_order);
    struct UpdateFeaturesRequest *in = session_request(t, API_UpdateFeatures);
    in->timeout_ms = TIMEOUT_MS;
    in->validate_only = flag_given(&t->flags, "dry-run");
    PROTO_ARRAY_NEW(session_arena(t), UpdateFeaturesRequest_FeatureUpdateKey, in->feature_updates, u.n);
    for (int i = 0; i < u.n; i++) {
        in->feature_updates.v[i].feature = SLICE(u.v[i].name);
        in->feature_updates.v[i].max_version_level = u.v[i].level;
        in->feature_updates.v[i].upgrade_type = u.type;
    }
    const struct UpdateFeaturesResponse *out = session_ask(t, client_any(), API_UpdateFeatures, in);
    if (out)
        results_print(t, &u, out);
}

void cmd_features(struct tool *t)
{
    const char *word = tool_word(t);

    if (strcmp(word, "describe") == 0)
        describe(t);
    else if (strcmp(word, "upgrade") == 0 || strcmp(word, "downgrade") == 0 || strcmp(word, "disable") == 0)
        change(t, word);
    else if (strcmp(word, "version-mapping") == 0)
        storage_version_mapping(t);
    else if (strcmp(word, "feature-dependencies") == 0)
        storage_feature_dependencies(t);
    else
        tool_usage(t, "features takes one of describe, upgrade, downgrade, disable, version-mapping, "
                      "feature-dependencies");
}
