/* `weir storage format`, also `weir format`: prepares the directories of a node, and names the first voters
 * of the quorum. */
#include "log/dir/dir.h"
#include "metadata/features.h"
#include "quorum/initial_features.h"
#include "tools/cli/commands.h"
#include "tools/client/scram_users.h"
#include "tools/node/storage.h"
#include "tools/node/voter_list.h"
#include <stdlib.h>

/* clang-format off */
#define FLAGS_FORMAT                                                                                                        \
    {"config", 'c', FLAG_TEXT, "FILE", NULL, NULL, "the node's server.properties"},                                                   \
    {"set", 0, FLAG_LIST, "NAME=VALUE", NULL, NULL, "a setting, which overrides the file; may be repeated"},                                   \
    {"cluster-id", 't', FLAG_TEXT, "ID", NULL, NULL, "the id of the cluster, 22 characters; the default is a random id"}, \
    {"ignore-formatted", 'g', FLAG_BOOL, NULL, NULL, NULL, "skip directories that are already formatted"},           \
    {"release-version", 'r', FLAG_TEXT, "VERSION", NULL, NULL, "the release whose feature levels to use, such as 4.4-IV2"},                                                  \
    {"feature", 'f', FLAG_LIST, "NAME=LEVEL", NULL, NULL, "a feature and its level"},                                       \
    {"add-scram", 'S', FLAG_LIST, "CREDENTIAL", NULL, NULL, "a user of a new cluster: SCRAM-SHA-256=[name=NAME,password=SECRET]"},                                                    \
    {"standalone", 's', FLAG_BOOL, NULL, NULL, NULL, "this controller is the first one of a new quorum; others can join later"},                                                         \
    {"no-initial-controllers", 'N', FLAG_BOOL, NULL, NULL, NULL, "this controller will join an existing quorum"},                                             \
    {"initial-controllers", 'I', FLAG_TEXT, "LIST", NULL, NULL, "the controllers of a new quorum: ID@HOST:PORT:DIRECTORY,..."}
const struct flag flags_storage[] = {
    ACTION("format", "prepare the directories of a node for its first start"),
    ACTION("info", "show the cluster id and the node id in each directory"),
    ACTION("version-mapping", "show the feature levels that belong to a release"),
    ACTION("feature-dependencies", "show the levels of other features that a feature level needs"),
    ACTION("random-uuid", "print a random id, such as that of a new cluster"),
    FLAGS_FORMAT, FLAGS_TOOL, {0}};
const struct flag flags_format[] = {FLAGS_FORMAT, FLAGS_TOOL, {0}};
const struct flag flags_random_uuid[] = {FLAGS_TOOL, {0}};
/* clang-format on */

/* ---- Directories ---- */

void storage_make_standalone_voter(struct tool *t, const struct config *c, struct formatted *out)
{
    struct config_list names = config_list(c, C_controller_listener_names);
    struct formatted_voter *v = &out->v[0];
    char text[UUID_TEXT_LEN + 1];
    int n;
    const struct config_listener *all = config_listeners(c, &n);

    *out = (struct formatted){.n = 1};
    v->node = (int32_t)config_int(c, C_node_id);
    snprintf(v->host, sizeof(v->host), "localhost");
    for (int i = n - 1; i >= 0; i--) {
        if (!all[i].controller || strcasecmp(all[i].name, names.v[0]) != 0)
            continue;
        snprintf(v->host, sizeof(v->host), "%s", config_advertised_host(c, &all[i]));
        v->port = all[i].advertised_port ? all[i].advertised_port : all[i].port;
    }
    storage_random_uuid(t, text);
    (void)!uuid_parse(SLICE(text), &v->directory_id);
}

/* Returns the directory id that the list of first voters has for this node, or else a new id. Sets *votes if
 * the node is in that list. */
static struct uuid choose_directory_id(struct tool *t, const struct formatted *first, int32_t node,
                                       bool *votes)
{
    char text[UUID_TEXT_LEN + 1];
    struct uuid id = {{0}};

    *votes = false;
    each (voter, *first)
        if (voter->node == node) {
            *votes = true;
            return voter->directory_id;
        }
    storage_random_uuid(t, text);
    (void)!uuid_parse(SLICE(text), &id);
    return id;
}

/* Returns Kafka's words for a directory that is formatted. */
static const char *directory_kind(bool has_metadata, bool has_first_voters, bool votes)
{
    if (votes)
        return "dynamic metadata voter";
    if (has_first_voters)
        return "dynamic metadata";
    return has_metadata ? "metadata" : "data";
}

/* Formats one directory with the cluster id and node id of `like`. The `metadata` directory also gets the
 * first voters, and any first users or unusual feature levels. meta.properties is written last, so a
 * directory with this file is completely formatted. */
static bool dir_format(struct tool *t, const struct config *c, const char *dir, bool metadata,
                       const struct log_meta *like, const struct storage_plan *plan)
{
    static const struct formatted no_voters;
    const struct formatted *first = metadata ? &plan->first : &no_voters;
    struct config_list names = config_list(c, C_controller_listener_names);
    const struct initial_features usual = initial_features_of(METADATA_VERSION);
    struct log_meta meta = *like;
    enum err err = log_dir_make(t->io, dir);
    bool votes;

    meta.directory_id = choose_directory_id(t, first, like->node_id, &votes);
    if (!err && metadata && (plan->users.n > 0 || memcmp(&plan->features, &usual, sizeof(usual)) != 0))
        err = bootstrap_write(t->io, dir, &plan->features, &plan->users);
    if (!err && first->n > 0)
        err = formatted_write(t->io, dir, names.v[0], first);
    if (!err)
        err = log_meta_write(t->io, dir, &meta);
    if (err)
        tool_fail(t, "%s can't be formatted: %s%s", dir, err_text(err),
                  err == E_READ_ONLY ? ". " SERVICE_WRITES_ADVICE : "");
    else
        rows_printf(&t->rows, "Formatting %s directory %s with metadata.version %s.\n",
                    directory_kind(metadata, first->n > 0, votes), dir,
                    metadata_version_name(plan->features.metadata));
    return !err;
}

bool storage_format(struct tool *t, const struct config *c, const struct storage_plan *plan)
{
    const char *cluster_id = plan->cluster_id;
    const char **dirs;
    const int n = storage_dirs(t, c, &dirs);
    int fresh = 0;
    struct log_meta like = {.node_id = (int32_t)config_int(c, C_node_id)};
    struct log_meta found;
    bool *is_fresh = arena_array(&t->arena, bool, n);

    /* Check all directories before any is written, and learn the cluster id from those that are formatted. */
    for (int i = 0; i < n; i++) {
        enum err err = log_meta_read(t->io, dirs[i], &found);

        is_fresh[i] = err == E_NOENT;
        fresh += is_fresh[i];
        if (err && err != E_NOENT) {
            tool_fail(t, "%s/meta.properties can't be read: %s", dirs[i], err_text(err));
            return false;
        }
        if (!err && !plan->again) {
            tool_fail(t, "%s is already formatted; --ignore-formatted skips such directories", dirs[i]);
            return false;
        }
        if (!err && cluster_id && strcmp(found.cluster_id, cluster_id) != 0) {
            tool_fail(t, "%s belongs to cluster %s", dirs[i], found.cluster_id);
            return false;
        }
        if (!err)
            snprintf(like.cluster_id, sizeof(like.cluster_id), "%s", found.cluster_id);
    }
    if (cluster_id)
        snprintf(like.cluster_id, sizeof(like.cluster_id), "%s", cluster_id);
    else if (!like.cluster_id[0])
        storage_random_uuid(t, like.cluster_id);
    for (int i = 0; i < n; i++)
        if (is_fresh[i] && !dir_format(t, c, dirs[i], i == 0, &like, plan))
            return false;
    if (fresh == 0)
        rows_printf(&t->rows, "All of the log directories are already formatted.\n");
    return true;
}

/* ---- format ---- */

/* Returns the metadata.version that --release-version names, or the newest one without that flag. */
static int release_level(struct tool *t)
{
    const char *text = flag_text(&t->flags, "release-version");
    int level = text ? metadata_version_find(text) : METADATA_VERSION;

    if (level < METADATA_VERSION_MIN)
        tool_usage(t, "there is no release version \"%s\"; the versions are %s to %s", text,
                   metadata_version_name(METADATA_VERSION_MIN), metadata_version_name(METADATA_VERSION));
    return level;
}

static int parse_metadata_level(struct tool *t, const char *text)
{
    char *end;
    long level = strtol(text, &end, 10);

    if (*end || level < METADATA_VERSION_MIN || level > METADATA_VERSION)
        tool_usage(t, "metadata.version must be from %d to %d, not \"%s\"", METADATA_VERSION_MIN,
                   METADATA_VERSION, text);
    return (int)level;
}

/* Checks --feature kraft.version=N, which has to agree with the flags that choose the voters. */
static void kraft_check(struct tool *t, const struct config *c, const char *text)
{
    bool dynamic = flag_given(&t->flags, "standalone") || flag_given(&t->flags, "initial-controllers") ||
                   flag_given(&t->flags, "no-initial-controllers");
    bool fixed = config_list(c, C_controller_quorum_voters).n > 0;

    if (strcmp(text, "0") != 0 && strcmp(text, "1") != 0)
        tool_fail(t, "No feature:kraft.version with feature level %s", text);
    else if (text[0] == '1' && (fixed || !dynamic))
        tool_fail(
            t, "Cannot set kraft.version to 1 unless controller.quorum.voters is empty and one of the flags "
               "--standalone, --initial-controllers, or --no-initial-controllers is used. For dynamic "
               "controllers support, try using one of --standalone, --initial-controllers, or "
               "--no-initial-controllers and removing controller.quorum.voters.");
    else if (text[0] == '0' && !fixed && dynamic)
        tool_fail(t,
                  "Cannot set kraft.version to 0 if controller.quorum.voters is empty and one of the flags "
                  "--standalone, --initial-controllers, or --no-initial-controllers is used. For dynamic "
                  "controllers support, try removing the --feature flag for kraft.version.");
}

/* Checks one NAME=LEVEL of --feature, and stores it. A feature that weir doesn't know may only be 0. */
static void feature_set(struct tool *t, const struct property *p, struct initial_features *out)
{
    const struct feature_row *row = feature_find(SLICE(p->name));
    char *end;
    long n = strtol(p->value, &end, 10);

    if (!row && strcmp(p->value, "0") == 0)
        return;
    if (!row)
        tool_usage(t, "%s can only be 0, because weir doesn't support what higher levels switch on", p->name);
    else if (*end || n < row->min || n > row->max)
        tool_usage(t, "%s must be from %d to %d, not \"%s\"", p->name, row->min, row->max, p->value);
    else if (n > 0 && out->metadata < row->needs_metadata)
        tool_usage(t, "%s needs release version %s", p->name, metadata_version_name(row->needs_metadata));
    else
        initial_level_set(out, row, (int16_t)n);
}

/* Applies --feature, which overrides the levels of --release-version. */
static bool features_choose(struct tool *t, const struct config *c, struct initial_features *out)
{
    const struct flag_value *list = flag_list(&t->flags, "feature");
    struct property p;

    /* metadata.version comes first, wherever it stands, because it resets the other levels to its
     * defaults. */
    for (int i = 0; i < list->n && !t->ended; i++)
        if (property_parse(&t->arena, list->list[i], &p) && strcmp(p.name, FEATURE_METADATA) == 0 &&
            !flag_given(&t->flags, "release-version"))
            *out = initial_features_of((int16_t)parse_metadata_level(t, p.value));
    for (int i = 0; i < list->n && !t->ended; i++) {
        if (!property_parse(&t->arena, list->list[i], &p))
            tool_usage(t, "--feature takes name=level, not \"%s\"", list->list[i]);
        else if (strcmp(p.name, FEATURE_METADATA) == 0 && flag_given(&t->flags, "release-version"))
            tool_usage(t, "--release-version also sets metadata.version: give only one of them");
        else if (strcmp(p.name, FEATURE_KRAFT) == 0)
            kraft_check(t, c, p.value);
        else
            feature_set(t, &p, out);
    }
    if (!t->ended && flag_given(&t->flags, "add-scram") && out->metadata < METADATA_VERSION_SCRAM)
        tool_fail(t, "SCRAM is only supported in metadata.version %s or later.",
                  metadata_version_name(METADATA_VERSION_SCRAM));
    return !t->ended;
}

static void print_format_result(struct tool *t, const struct config *c)
{
    const char **dirs;
    struct rows *r = &t->rows;
    struct log_meta meta = {.cluster_id = ""};
    int n = storage_dirs(t, c, &dirs);

    if (log_meta_read(t->io, dirs[0], &meta))
        return;
    row_begin(r, NULL);
    row_str(r, "clusterId", meta.cluster_id);
    row_int(r, "nodeId", meta.node_id);
    rows_begin(r, "directories", NULL);
    for (int i = 0; i < n; i++)
        row_str(r, NULL, dirs[i]);
    rows_end(r);
    row_end(r);
}

/* ---- the first voters ---- */

/* Checks that at most one of the flags that choose the first voters is given. The message is Kafka's. */
static bool voter_flags_check(struct tool *t)
{
    static const char *const words[] = {"standalone", "no-initial-controllers", "initial-controllers"};
    static const char letters[] = {'s', 'N', 'I'};
    int given = -1;

    for (int i = 0; i < 3; i++) {
        if (!flag_given(&t->flags, words[i]))
            continue;
        if (given >= 0)
            tool_usage(t, "argument --%s/-%c: not allowed with argument --%s/-%c", words[i], letters[i],
                       words[given], letters[given]);
        given = i;
    }
    return !t->ended;
}

static bool initial_voters_from_flags(struct tool *t, const struct config *c, struct formatted *out)
{
    const bool fixed = config_list(c, C_controller_quorum_voters).n > 0;
    const bool alone = flag_given(&t->flags, "standalone");
    const char *list = flag_text(&t->flags, "initial-controllers");
    char why[VOTER_LIST_WHY_MAX];

    *out = (struct formatted){.n = 0};
    if (!fixed && config_is_controller(c) && !alone && !list &&
        !flag_given(&t->flags, "no-initial-controllers"))
        tool_fail(
            t, "Because controller.quorum.voters is not set on this controller, you must specify one of the "
               "following: --standalone, --initial-controllers, or --no-initial-controllers.");
    else if (fixed && (alone || list))
        tool_fail(
            t,
            "You cannot specify controller.quorum.voters and format the node with --initial-controllers or "
            "--standalone. If you want to use dynamic quorum, please remove controller.quorum.voters and "
            "specify controller.quorum.bootstrap.servers instead.");
    else if (alone && !config_is_controller(c))
        tool_fail(t, "You can only use --standalone on a controller.");
    else if (list && !voter_list_parse(list, out, why))
        tool_fail(t, "%s", why);
    else if (alone)
        storage_make_standalone_voter(t, c, out);
    return !t->ended;
}

void cmd_format(struct tool *t)
{
    struct storage_plan plan = {.cluster_id = flag_text(&t->flags, "cluster-id"),
                                .again = flag_given(&t->flags, "ignore-formatted")};
    struct uuid parsed;

    if (plan.cluster_id && !uuid_parse(SLICE(plan.cluster_id), &parsed)) {
        tool_usage(t,
                   "--cluster-id takes an id of 22 characters, such as `weir random-uuid` prints, not \"%s\"",
                   plan.cluster_id);
        return;
    }
    int16_t release = (int16_t)release_level(t);
    if (t->ended || !voter_flags_check(t))
        return;
    struct config *c = storage_load_config_from_flags(t);
    if (!c)
        return;
    plan.features = initial_features_of(release);
    if (scram_users_parse(t, flag_list(&t->flags, "add-scram"), &plan.users) &&
        initial_voters_from_flags(t, c, &plan.first) && features_choose(t, c, &plan.features) &&
        storage_format(t, c, &plan))
        print_format_result(t, c);
    config_drop(c);
}
