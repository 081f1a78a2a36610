/* `weir bucket`: compares the bucket with the metadata of a running cluster, gives partitions their forgotten
 * records back, ends a hold (bucket/sweep/hold.h), and makes room in a full bucket
 * (bucket/sweep/discard.h). */
#include "base/text/text.h"
#include "base/text/units.h"
#include "bucket/sweep/discard.h"
#include "bucket/sweep/forgotten.h"
#include "bucket/sweep/hold.h"
#include "bucket/sweep/sweep.h"
#include "config/settings.h"
#include "metadata/kinds/tiers.h"
#include "proto/schema/AlterTier.h"
#include "proto/schema/DescribeCluster.h"
#include "tools/admin/cmd_cluster.h"
#include "tools/backup/overlap.h"
#include "tools/backup/target.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/metadata/live.h"
#include "tools/metadata/walk.h"
#include <inttypes.h>

#define LOCAL_CONTROLLER "localhost:9093"

/* clang-format off */
const struct flag flags_bucket[] = {
    ACTION("status", "show what nothing needs any more, and whether its removal is on hold"),
    ACTION("reattach", "give partitions the tiered records back that restored metadata has forgotten"),
    ACTION("hold", "remove nothing and let no restore point expire, until `release`"),
    ACTION("release", "end a hold"),
    ACTION("free", "make room in a full bucket: give up the backup of a deleted topic at once"),
    {"topic", 0, FLAG_TEXT, "TOPIC", NULL, NULL, "free: a topic that was deleted, or has backup.enable=false"},
    {"bootstrap-controller", 'C', FLAG_TEXT, "HOST:PORT,...", NULL, NULL, "one or more controllers of the cluster; by default those that the brokers of -b name, or else " LOCAL_CONTROLLER},
    FLAGS_CONNECTION,
    {"replace", 0, FLAG_BOOL, NULL, NULL, NULL, "reattach without asking the brokers, even if that deletes records which were produced since"},
    {"give-up-forgotten", 0, FLAG_BOOL, NULL, NULL, NULL, "release: also if `status` lists forgotten records, which are then removed"},
    FLAGS_BUCKET("bucket.url of --config, or else of the cluster that -b names"),
    FLAG_DRY_RUN,
    FLAG_YES,
    FLAGS_TOOL,
    {0},
};
/* clang-format on */

/* What an action needs to compare the bucket with the cluster's current metadata. */
struct comparison {
    struct tool *t;
    struct backup_source source;
    const struct image *image;
    struct sweep sweep;
    struct forgotten_tiers forgotten;
};

/* Returns true if -b or WEIR_BOOTSTRAP_SERVERS names brokers. Without them, the command needs no running
 * broker. */
static bool names_brokers(struct tool *t)
{
    return flag_given(&t->flags, "bootstrap-server") ||
           strcmp(flag_text(&t->flags, "bootstrap-server"), "localhost:9092") != 0;
}

/* Returns why the forgotten records can't be reattached, with advice. Returns NULL if they can. */
static const char *find_obstacle(const struct image *image, const struct forgotten_tier *f)
{
    const struct image_topic *topic = image_topic_by_id(image, f->topic);
    const struct image_partition *p = topic ? image_partition(topic, f->partition) : NULL;

    if (!topic)
        return "the topic was deleted, or is newer than the metadata; `weir restore --topic` brings it back "
               "from a restore point";
    if (!p)
        return "the topic has fewer partitions now; add them first";
    if (!topic_is_tiered(image, topic->name))
        return "the topic isn't tiered now; set remote.storage.enable first";
    if (f->has_forked)
        return "other records have taken some of these offsets since; `weir restore --topic --as --point` "
               "makes a copy of the former ones";
    if (p->leader_epoch <= f->last_epoch && f->end > f->known_end)
        return "they aren't older than the leader's epoch; if the metadata has gone back, run `weir quorum "
               "recover` first";
    return NULL;
}

static void begin_tier_row(struct comparison *comparison, const struct forgotten_tier *f)
{
    const struct image_topic *topic = image_topic_by_id(comparison->image, f->topic);
    struct rows *r = &comparison->t->rows;
    char id[UUID_TEXT_LEN + 1];

    uuid_text(f->topic, id);
    row_begin(r, NULL);
    row_text(r, "topic", topic ? topic->name : SLICE(id));
    row_int(r, "partition", f->partition);
    row_int(r, "startOffset", f->start);
    row_int(r, "endOffset", f->end);
    row_int(r, "knownStartOffset", f->known_start);
    row_int(r, "knownEndOffset", f->known_end);
}

static bool find_forgotten(struct comparison *comparison)
{
    return backup_source_check(&comparison->source,
                               forgotten_tiers_find(&comparison->source.call, comparison->image,
                                                    &comparison->t->arena, &comparison->forgotten));
}

/* Returns the value of a setting that the sweeper uses: the cluster-wide value, or else that of the command's
 * settings. */
static int64_t setting_in_force(const struct comparison *comparison, enum config_id id)
{
    const struct slice text = image_config(comparison->image, CONFIG_BROKER, SLICE(""), config_row(id)->name);
    int64_t value;

    if (text.p && slice_int(slice_trim(text), 0, INT64_MAX, &value))
        return value;
    return config_int(comparison->source.settings, id);
}

/* Does a dry run of the sweep. During a hold it also looks for forgotten records, because metadata that has
 * gone back in time causes a hold. */
static bool preview(struct comparison *comparison)
{
    comparison->sweep.cluster_id = comparison->source.cluster_id;
    comparison->sweep.settings.interval_ms = setting_in_force(comparison, C_backup_interval_ms);
    comparison->sweep.settings.retention_ms = setting_in_force(comparison, C_backup_retention_ms);
    if (!backup_source_check(&comparison->source, sweep_preview(&comparison->sweep, comparison->image)))
        return false;
    return !comparison->sweep.hold[0] || find_forgotten(comparison);
}

static void add_amount(struct tool *t, const char *key, struct sweep_amount amount, const char *template)
{
    row_begin(&t->rows, key);
    row_int(&t->rows, "objects", amount.objects);
    row_int(&t->rows, "bytes", amount.bytes);
    row_label(&t->rows, "bytes", "%s", text_of_bytes(&t->arena, amount.bytes));
    row_print(&t->rows, template);
    row_end(&t->rows);
}

static void show_status(struct comparison *comparison)
{
    static const struct layout layout = {
        .line = "Forgotten:       {topic}-{partition} has the offsets "
                "{startOffset} up to {endOffset}, the metadata knows {knownStartOffset} up to "
                "{knownEndOffset}: {obstacle|run `weir bucket reattach`}\n"};
    const struct sweep *s = &comparison->sweep;
    struct rows *r = &comparison->t->rows;

    if (!preview(comparison))
        return;
    row_begin(r, NULL);
    row_str(r, "folder", bucket_url(s->call->bucket));
    row_str(r, "hold", s->hold[0] ? s->hold : NULL);
    row_int(r, "points", s->points.n);
    row_int(r, "expiredPoints", s->n_expired);
    row_int(r, "pointsOfOlderLineages", s->n_older);
    row_str(r, "unreadable", s->roots_err ? s->roots_why : NULL);
    row_print(r, "Folder:          {folder}\nHold:            {hold|none}\nRestore points:  {points} "
                 "({expiredPoints} expired)\n");
    /* If all points count as older, this command's image may only be older than the newest point. */
    if (s->n_older > 0 && s->n_older < s->points.n)
        row_print(r, "Older lineages:  {pointsOfOlderLineages} of these points, which never expire; see "
                     "`weir backup list`\n");
    add_amount(comparison->t, "all", s->all, "Objects:         {objects} ({bytes})\n");
    if (s->roots_err)
        row_print(r, "To be removed:   nothing, because {unreadable}\n");
    else
        add_amount(comparison->t, "unneeded", s->unneeded, "To be removed:   {objects} ({bytes})\n");
    rows_begin(r, "forgotten", &layout);
    each (tier, comparison->forgotten) {
        begin_tier_row(comparison, tier);
        row_str(r, "obstacle", find_obstacle(comparison->image, tier));
        row_end(r);
    }
    rows_end(r);
    row_end(r);
}

/* ---- holds ---- */

static void print_hold(struct tool *t, bool is_held)
{
    row_begin(&t->rows, NULL);
    row_bool(&t->rows, "held", is_held);
    row_print(&t->rows, is_held ? "Nothing is removed until `weir bucket release`.\n"
                                : "The bucket has no hold now.\n");
    row_end(&t->rows);
}

/* Sets a hold, unless there is one. An earlier hold keeps its reason. */
static bool ensure_hold(struct backup_source *s, const char *reason)
{
    char earlier[BUCKET_WHY_MAX];

    if (!backup_source_check(s, sweep_read_hold(&s->call, earlier)))
        return false;
    if (earlier[0])
        return true;
    return backup_source_check(s, sweep_hold(&s->call, reason));
}

/* `weir bucket hold` needs no cluster, so that the operator can set the hold before starting a cluster from
 * old disks. */
static void hold(struct tool *t)
{
    const bool asks_cluster = names_brokers(t) && backup_needs_url_of_cluster(t);
    struct backup_source s;

    if (asks_cluster && session_begin(t))
        (void)backup_take_folder_of_cluster(t, true);
    if (t->ended || !backup_source_open(t, &s))
        return;
    if (screen_confirm(t, CONFIRM_AT_TERMINAL, "%s will keep all objects, and grow.",
                       bucket_url(s.call.bucket)) &&
        ensure_hold(&s, "an operator has run `weir bucket hold`"))
        print_hold(t, true);
    backup_source_close(&s);
}

/* Tells the operator what a release would remove, and asks for consent. Forgotten records need a flag of
 * their own. */
static bool confirm_release(struct comparison *comparison)
{
    const struct sweep *s = &comparison->sweep;
    struct arena *a = &comparison->t->arena;
    const char *amount = "unknown";

    if (!s->roots_err)
        amount =
            arena_printf(a, "%" PRId64 ", with %s", s->unneeded.objects, text_of_bytes(a, s->unneeded.bytes));
    if (comparison->forgotten.n > 0 && !flag_given(&comparison->t->flags, "give-up-forgotten")) {
        tool_fail(comparison->t,
                  "the bucket may have the only copy of records that the metadata has forgotten (partitions: "
                  "%d). Bring them back as `weir bucket status` says, or add --give-up-forgotten",
                  comparison->forgotten.n);
        return false;
    }
    return screen_confirm(comparison->t, CONFIRM_REQUIRED,
                          "The bucket is on hold because %s. Expired restore points (%d) will be removed, "
                          "and after the grace period all objects that nothing needs (%s).",
                          s->hold, s->n_expired, amount);
}

static void release(struct comparison *comparison)
{
    if (!preview(comparison))
        return;
    if (comparison->sweep.hold[0]) {
        if (!confirm_release(comparison) ||
            !backup_source_check(&comparison->source, sweep_release(&comparison->sweep, comparison->image)))
            return;
    }
    print_hold(comparison->t, false);
}

/* ---- reattach ---- */

/* Checks that the forgotten records' objects exist, and has the controller give the partition their catalog.
 * Returns why that has failed, or NULL. */
static const char *install_catalog(struct comparison *comparison, const struct forgotten_tier *f)
{
    const struct image_tier *old = image_tier(comparison->image, f->topic, f->partition);
    struct tool *t = comparison->t;
    uint8_t ref[OBJECT_REF_BYTES];
    struct AlterTierRequest_Change change = {.topic_id = f->topic,
                                             .partition_id = f->partition,
                                             .start = f->start,
                                             .end = f->end,
                                             .catalog = slice_of(ref, sizeof(ref)),
                                             .old_catalog = old ? old->catalog : SLICE(""),
                                             .bytes = f->bytes,
                                             .last_epoch = f->last_epoch};
    struct AlterTierRequest *in = session_request(t, API_AlterTier);

    if (forgotten_tier_check(&comparison->source.call, f))
        return comparison->source.call.why;
    object_ref_encode(&f->catalog, ref);
    in->changes.v = &change;
    in->changes.n = 1;
    const struct AlterTierResponse *out = session_send(t, session_controller_route(t), API_AlterTier, in);
    const bool has_result = out && out->results.n == 1;
    const bool has_error = out && out->error_code;
    if (!has_result && !has_error)
        return "the controller has given no result";
    const int16_t code = out->error_code ? out->error_code : out->results.v[0];
    return code ? tool_error_text(t, code, SLICE_NULL) : NULL;
}

/* Returns an array that says for each forgotten tier why it must not be reattached, or has NULL if it may be.
 * The session moves from the controllers to the brokers for the time of the call, to compare the leaders'
 * logs. After an error the command has ended. */
static const char **find_refusals(struct comparison *comparison)
{
    struct tool *t = comparison->t;
    const char **refusals = arena_array(&t->arena, const char *, comparison->forgotten.n);
    const char *controllers = t->options.bootstrap;

    if (!session_move(t, flag_text(&t->flags, "bootstrap-server"), false))
        return NULL;
    for (int i = 0; i < comparison->forgotten.n; i++) {
        refusals[i] = find_obstacle(comparison->image, &comparison->forgotten.v[i]);
        if (refusals[i] || flag_given(&t->flags, "replace"))
            continue;
        if (!session_list_brokers(t)) /* so that a wrong address fails once, and not for each partition */
            return NULL;
        const char *why = overlap_find(&comparison->source, comparison->image, &comparison->forgotten.v[i]);
        if (why)
            refusals[i] =
                arena_printf(&t->arena, "%s; copy what you need of the partition, and add --replace", why);
    }
    if (!session_move(t, controllers, true))
        return NULL;
    return refusals;
}

/* Asks for the operator's consent, and sets a hold. Without the hold, the sweeper could remove the forgotten
 * objects while they are being reattached. */
static bool begin_reattaching(struct comparison *comparison, int n_partitions)
{
    const char *warning = flag_given(&comparison->t->flags, "replace")
                              ? "These replace what was produced at the same offsets since."
                              : "Their producers must be stopped.";

    if (!screen_confirm(comparison->t, CONFIRM_REQUIRED,
                        "Partitions (%d) will get the newest tiered records that the bucket has "
                        "of them. %s The bucket is then on hold until `weir bucket release`.",
                        n_partitions, warning))
        return false;
    return ensure_hold(&comparison->source, "an operator has run `weir bucket reattach`");
}

/* Gives one partition its forgotten records back. Returns why that has failed, or NULL. */
static const char *reattach_tier(struct comparison *comparison, struct forgotten_tier *f)
{
    if (forgotten_tier_join(&comparison->source.call, f) != E_OK)
        return comparison->source.call.why;
    return install_catalog(comparison, f);
}

static void reattach(struct comparison *comparison)
{
    static const struct layout layout = {
        .line = "{topic}-{partition}, offsets {startOffset} up to {endOffset}: {error|reattached}\n",
        .empty = "The metadata knows all tiered records.\n"};
    struct tool *t = comparison->t;
    int n_possible = 0;
    bool has_failed = false;

    if (!find_forgotten(comparison))
        return;
    const char **refusals = find_refusals(comparison);
    if (t->ended)
        return;
    for (int i = 0; i < comparison->forgotten.n; i++)
        n_possible += !refusals[i];
    if (n_possible > 0 && !begin_reattaching(comparison, n_possible))
        return;
    rows_begin(&t->rows, NULL, &layout);
    for (int i = 0; i < comparison->forgotten.n && !t->ended; i++) {
        struct forgotten_tier *f = &comparison->forgotten.v[i];
        const char *error = refusals[i];

        if (!error)
            error = reattach_tier(comparison, f);
        /* The records of a deleted topic can never be reattached, so they don't make the command fail. */
        if (error && image_topic_by_id(comparison->image, f->topic))
            has_failed = true;
        begin_tier_row(comparison, f);
        row_str(&t->rows, "error", error);
        row_end(&t->rows);
    }
    rows_end(&t->rows);
    if (has_failed && !t->ended)
        tool_fail(t, "not all partitions were reattached; run this again when the causes are removed");
}

/* ---- free ---- */

/* Fails the command unless the topic's backup may be given up. During a hold it may not, because the metadata
 * may only have forgotten a topic that nobody has deleted. */
static bool may_free(struct comparison *comparison, const char *topic)
{
    char hold[BUCKET_WHY_MAX];

    if (image_topic_by_name(comparison->image, SLICE(topic)) &&
        setting_bool(settings_of(comparison->source.settings, comparison->image, SLICE(topic)),
                     T_backup_enable))
        tool_fail(comparison->t,
                  "the topic %s is still backed up; delete it first, or set backup.enable=false for it",
                  topic);
    else if (backup_source_check(&comparison->source, sweep_read_hold(&comparison->source.call, hold)) &&
             hold[0])
        tool_fail(comparison->t, "the bucket is on hold because %s; see `weir bucket status`", hold);
    return !comparison->t->ended;
}

static void free_topic(struct comparison *comparison)
{
    struct tool *t = comparison->t;
    const char *topic = flag_text(&t->flags, "topic");
    struct discard d;

    if (!may_free(comparison, topic))
        return;
    if (!backup_source_check(&comparison->source, discard_plan(&comparison->source.call, comparison->image,
                                                               SLICE(topic), &t->arena, &d)))
        return;

    const char *freed = text_of_bytes(&t->arena, d.bytes);
    const char *shared = text_of_bytes(&t->arena, d.shared_bytes);
    if (d.packs.n == 0) {
        tool_fail(t,
                  "no object has only records of %s (%s of them share objects with other topics); choose a "
                  "larger topic, or give the bucket more room",
                  topic, shared);
        return;
    }
    if (!screen_confirm(t, CONFIRM_REQUIRED,
                        "Objects (%d, with %s) that have only records of %s will be removed. No restore "
                        "point can bring that topic back afterwards. The other topics keep their backup.",
                        d.packs.n, freed, topic))
        return;
    if (!backup_source_check(&comparison->source, discard_run(&comparison->source.call, &d)))
        return;
    row_begin(&t->rows, NULL);
    row_int(&t->rows, "objects", d.packs.n);
    row_int(&t->rows, "bytes", d.bytes);
    row_int(&t->rows, "sharedBytes", d.shared_bytes);
    row_label(&t->rows, "bytes", "%s", freed);
    row_label(&t->rows, "sharedBytes", "%s", shared);
    row_print(&t->rows, "Removed: {bytes}. Left in objects that other topics need too: {sharedBytes}.\n");
    row_end(&t->rows);
}

/* ---- the cluster and its folder ---- */

/* Makes the brokers' bucket.url the default of --bucket. The session returns to the controllers afterwards. */
static void ask_brokers_for_bucket(struct tool *t)
{
    const char *controllers = t->options.bootstrap;

    if (session_move(t, flag_text(&t->flags, "bootstrap-server"), false) &&
        backup_take_folder_of_cluster(t, true))
        (void)session_move(t, controllers, true);
}

/* Opens the folder of the cluster that the controllers belong to. Comparing their metadata with another
 * cluster's folder would make all its objects look unneeded. */
static bool open_folder_of_cluster(struct tool *t, struct backup_source *out)
{
    const struct DescribeClusterResponse *cluster = cluster_describe(t);
    const char *given = flag_text(&t->flags, "cluster-id");

    if (!cluster)
        return false;
    const char *id = arena_str(&t->arena, cluster->cluster_id);
    if (given && strcmp(given, id) != 0)
        tool_usage(t, "these controllers belong to the cluster %s, not to %s", id, given);
    if (!t->ended && names_brokers(t) && backup_needs_url_of_cluster(t))
        ask_brokers_for_bucket(t);
    flag_set_default(&t->flags, "cluster-id", id);
    return !t->ended && backup_source_open(t, out);
}

/* Fetches the cluster's current metadata from the controllers, opens the cluster's folder, and runs the
 * action. */
static void compare_with_cluster(struct tool *t, void (*action)(struct comparison *))
{
    struct comparison comparison = {.t = t, .sweep.call = &comparison.source.call};
    struct meta_location place;
    struct meta_walk walk;

    if (!names_brokers(t))
        flag_set_default(&t->flags, "bootstrap-controller", LOCAL_CONTROLLER);
    if (!meta_live_open(t, &place) || !meta_walk_open(&walk, t, &place, META_END, false))
        return;
    struct image *image = meta_walk_to(&walk, META_END);
    if (image && open_folder_of_cluster(t, &comparison.source)) {
        comparison.image = image;
        action(&comparison);
        sweep_drop(&comparison.sweep);
        backup_source_close(&comparison.source);
    }
    if (image)
        image_unref(image, &walk.state.free_list);
    meta_walk_close(&walk);
}

void cmd_bucket(struct tool *t)
{
    const char *word = tool_first_argument(t);

    t->world->interruptible(t->world->arg);
    if (strcmp(word, "status") == 0)
        compare_with_cluster(t, show_status);
    else if (strcmp(word, "reattach") == 0)
        compare_with_cluster(t, reattach);
    else if (strcmp(word, "release") == 0)
        compare_with_cluster(t, release);
    else if (strcmp(word, "free") == 0 && !flag_given(&t->flags, "topic"))
        tool_usage(t, "free needs the topic: --topic NAME");
    else if (strcmp(word, "free") == 0)
        compare_with_cluster(t, free_topic);
    else if (strcmp(word, "hold") == 0)
        hold(t);
    else
        tool_usage(t, "bucket needs one of status, reattach, hold, release and free");
}
