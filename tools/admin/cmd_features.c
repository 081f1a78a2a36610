/* `weir features`: shows and changes the feature levels of a cluster. The controller validates every change;
 * with --dry-run it does nothing else. */
#include "metadata/features.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/UpdateFeatures.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/client/view_reader.h"
#include "tools/node/storage.h"
#include <stdlib.h>

/* clang-format off */
const struct flag flags_features[] = {
    ACTION("describe", "show the present and the supported levels of each feature"),
    ACTION("upgrade", "raise feature levels"),
    ACTION("downgrade", "lower feature levels"),
    ACTION("disable", "set features to level 0"),
    ACTION("version-mapping", "show the feature levels that belong to a release"),
    ACTION("feature-dependencies", "show the levels of other features that a feature level needs"),
    {"release-version", 0, FLAG_TEXT, "VERSION", NULL, NULL, "upgrade, downgrade: set all features to the levels of this release, such as 4.4-IV2"},
    {"feature", 0, FLAG_LIST, "NAME=LEVEL", NULL, NULL, "upgrade, downgrade: the feature and its new level; disable: only its name; may be repeated"},
    {"metadata", 0, FLAG_TEXT, "VERSION", NULL, NULL, "the older way to set the level of metadata.version"},
    {"unsafe", 0, FLAG_BOOL, NULL, NULL, NULL, "downgrade, disable: allow it even if metadata is lost"},
    FLAG_DRY_RUN,
    FLAG_YES,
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
    if (level < METADATA_VERSION_MIN || level > METADATA_VERSION)
        return arena_printf(&t->arena, "UNKNOWN %d", level);
    return metadata_version_name(level);
}

static int compare_feature_names(const void *a, const void *b)
{
    const struct ApiVersionsResponse_SupportedFeatureKey *x = a, *y = b;

    return slice_cmp(x->name, y->name);
}

static int finalized_level(const struct ApiVersionsResponse *out, struct slice name)
{
    each (finalized_feature, out->finalized_features)
        if (slice_eq(finalized_feature->name, name))
            return finalized_feature->max_version_level;
    return 0;
}

static void features_print(struct tool *t, const struct ApiVersionsResponse *out)
{
    static const struct column columns[] = {
        COLUMN("FEATURE", "{feature}"),
        COLUMN("LEVEL", "{finalizedVersionLevel}"),
        COLUMN("LOWEST", "{supportedMinVersion}"),
        COLUMN("HIGHEST", "{supportedMaxVersion}"),
        {0},
    };
    static const struct layout layout = {
        .line = "Feature: {feature:40}  SupportedMinVersion: {supportedMinVersion:15}  "
                "SupportedMaxVersion: {supportedMaxVersion:15}  "
                "FinalizedVersionLevel: {finalizedVersionLevel:15}  Epoch: {epoch}\n",
        .columns = columns};
    long long epoch = out->finalized_features_epoch;
    struct rows *r = &t->rows;

    rows_begin(r, NULL, &layout);
    each (f, out->supported_features) {
        int level = finalized_level(out, f->name);

        row_begin(r, NULL);
        row_text(r, "feature", f->name);
        row_str(r, "supportedMinVersion", level_text(t, f->name, f->min_version));
        row_str(r, "supportedMaxVersion", level_text(t, f->name, f->max_version));
        row_str(r, "finalizedVersionLevel", level_text(t, f->name, level));
        row_int(r, "level", level);
        row_label(r, "epoch", epoch < 0 ? "-" : "%lld", epoch);
        row_end(r);
    }
    rows_end(r);
}

static void describe_features(struct tool *t)
{
    if (!session_begin(t))
        return;
    const struct client_call *call = view_queue_versions(t, client_any());
    session_wait(t);
    const struct ApiVersionsResponse *out = tool_response_or_fail(t, call);
    if (!out)
        return;
    if (out->supported_features.n > 0)
        qsort(out->supported_features.v, (size_t)out->supported_features.n,
              sizeof(*out->supported_features.v), compare_feature_names);
    features_print(t, out);
}

/* ---- upgrade, downgrade, disable ---- */

static void update_add(struct tool *t, struct updates *u, const char *name, int level)
{
    for (int i = 0; i < u->n && !t->ended; i++)
        if (strcmp(u->v[i].name, name) == 0)
            tool_usage(t, "%s is named twice", name);
    u->v[u->n++] = (struct update){name, (int16_t)level};
}

/* Sets Kafka's features to the levels that a new cluster of that release has. An upgrade leaves out the
 * features that are off in that release, because setting them to 0 could be a downgrade. */
static void add_release_updates(struct tool *t, struct updates *u, const char *release)
{
    int version = metadata_version_find(release);

    if (version < 0) {
        tool_usage(t, "there is no release version \"%s\"; the versions are %s to %s", release,
                   metadata_version_name(METADATA_VERSION_MIN), metadata_version_name(METADATA_VERSION));
        return;
    }
    for (const struct feature_row *f = FEATURES; f < FEATURES + KAFKA_FEATURE_COUNT; f++)
        if (u->type != UPGRADE || feature_default_level(f, version) > 0)
            update_add(t, u, f->name, feature_default_level(f, version));
}

static void add_update_from_flag(struct tool *t, struct updates *u, const char *text)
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
    const char *release = flag_text(&t->flags, "release-version");
    const char *metadata = flag_text(&t->flags, "metadata");

    u->v = arena_array(&t->arena, *u->v, list->n + FEATURE_COUNT + 1);
    if (release && (metadata || list->n)) {
        tool_usage(
            t, "--release-version sets all features, so it can't be combined with --feature or --metadata");
        return false;
    }
    if (release)
        add_release_updates(t, u, release);
    if (metadata) {
        int version = metadata_version_find(metadata);

        rows_printf(&t->rows, " `metadata` flag is deprecated and may be removed in a future release.\n");
        if (version < 0)
            tool_usage(t, "there is no metadata.version \"%s\"; the versions are %s to %s", metadata,
                       metadata_version_name(METADATA_VERSION_MIN), metadata_version_name(METADATA_VERSION));
        update_add(t, u, FEATURE_METADATA, version);
    }
    for (int i = 0; i < list->n && !t->ended; i++)
        add_update_from_flag(t, u, list->list[i]);
    if (!t->ended && u->n == 0)
        tool_usage(t, "%s needs --feature NAME%s or --release-version VERSION", u->verb,
                   strcmp(u->verb, "disable") ? "=LEVEL" : "");
    return !t->ended;
}

static int compare_update_names(const void *a, const void *b)
{
    const struct update *x = a, *y = b;

    return strcmp(x->name, y->name);
}

/* Returns the error of one feature's update, and stores its message. From version 2 on, the response has one
 * result for all features; earlier versions have one for each feature. */
static int16_t feature_error_code(const struct UpdateFeaturesResponse *out, const char *name,
                                  struct slice *message)
{
    *message = out->error_message;
    if (out->error_code)
        return out->error_code;
    each (result, out->results)
        if (slice_eq(result->feature, SLICE(name))) {
            *message = result->error_message;
            return result->error_code;
        }
    return 0;
}

static void results_print(struct tool *t, const struct updates *u, const struct UpdateFeaturesResponse *out)
{
    const bool dry = flag_given(&t->flags, "dry-run");
    const bool disable = strcmp(u->verb, "disable") == 0;
    struct rows *r = &t->rows;
    int failed = 0;

    rows_begin(r, NULL, NULL);
    for (int i = 0; i < u->n; i++) {
        struct slice message;
        int16_t code = feature_error_code(out, u->v[i].name, &message);
        const char *to = disable ? "" : arena_printf(&t->arena, " to %d", u->v[i].level);
        const char *why = NULL;

        if (code) {
            why = message.len ? arena_str(&t->arena, message) : err_text(err_of_wire(code));
            failed++;
        }
        row_begin(r, NULL);
        row_str(r, "feature", u->v[i].name);
        row_int(r, "level", u->v[i].level);
        row_str(r, "error", why);
        if (code)
            rows_printf(r, "%s %s %s%s. %s\n", dry ? "Can not" : "Could not", u->verb, u->v[i].name, to, why);
        else
            rows_printf(r, "%s %s %sd%s.\n", u->v[i].name, dry ? "can be" : "was", u->verb, to);
        row_end(r);
    }
    rows_end(r);
    if (failed)
        tool_fail(t, "%d out of %d operation(s) failed.", failed, u->n);
}

/* Returns false if the updates would close the way back to Kafka, and the user hasn't confirmed that. */
static bool confirm_weir_version(struct tool *t, const struct updates *u)
{
    bool raises = false;

    each (update, *u)
        raises |= u->type == UPGRADE && update->level > 0 && strcmp(update->name, FEATURE_WEIR) == 0;
    if (!raises)
        return true;
    tool_warn(t, "with " FEATURE_WEIR " above 0, this cluster can never go back to Kafka");
    return flag_given(&t->flags, "dry-run") ||
           screen_confirm(t, CONFIRM_REQUIRED,
                          "This raises " FEATURE_WEIR ", which can't be set to 0 again.");
}

static void update_features(struct tool *t, const char *verb)
{
    const int8_t downgrade = flag_given(&t->flags, "unsafe") ? UNSAFE_DOWNGRADE : SAFE_DOWNGRADE;
    struct updates u = {.verb = verb, .type = strcmp(verb, "upgrade") == 0 ? UPGRADE : downgrade};

    if (!updates_parse(t, &u) || !confirm_weir_version(t, &u) || !session_begin(t))
        return;
    qsort(u.v, (size_t)u.n, sizeof(*u.v), compare_update_names);
    struct UpdateFeaturesRequest *in = session_request(t, API_UpdateFeatures);
    in->timeout_ms = TIMEOUT_MS;
    in->validate_only = flag_given(&t->flags, "dry-run");
    PROTO_ARRAY_NEW(session_arena(t), UpdateFeaturesRequest_FeatureUpdateKey, in->feature_updates, u.n);
    for (int i = 0; i < u.n; i++) {
        in->feature_updates.v[i].feature = SLICE(u.v[i].name);
        in->feature_updates.v[i].max_version_level = u.v[i].level;
        in->feature_updates.v[i].upgrade_type = u.type;
    }
    const struct UpdateFeaturesResponse *out = session_send(t, client_any(), API_UpdateFeatures, in);
    if (out)
        results_print(t, &u, out);
}

void cmd_features(struct tool *t)
{
    const char *word = tool_first_argument(t);

    if (strcmp(word, "describe") == 0)
        describe_features(t);
    else if (strcmp(word, "upgrade") == 0 || strcmp(word, "downgrade") == 0 || strcmp(word, "disable") == 0)
        update_features(t, word);
    else if (strcmp(word, "version-mapping") == 0)
        storage_print_version_mapping(t);
    else if (strcmp(word, "feature-dependencies") == 0)
        storage_print_feature_dependencies(t);
    else
        tool_usage(t, "features takes one of describe, upgrade, downgrade, disable, version-mapping, "
                      "feature-dependencies");
}
