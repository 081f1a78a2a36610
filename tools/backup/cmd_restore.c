/* `weir restore`: chooses the point, shows the plan and the progress, and gives bucket/restore its requests and threads. */
#include "base/text/text.h"
#include "base/text/units.h"
#include "bucket/restore/restore.h"
#include "metadata/topic_name.h"
#include "tools/backup/points.h"
#include "tools/backup/target.h"
#include "tools/backup/threads.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/client/session.h"

enum { PATIENCE_MS = 120000, LOG_EVERY_MS = 30000 };

const struct flag flags_restore[] = {
    {"topic", 0, FLAG_TEXT, "TOPIC", NULL, NULL,
     "restore only this topic, from the newest point that has it"},
    {"as", 0, FLAG_TEXT, "NAME", NULL, NULL, "give that topic another name"},
    {"keep-expired", 0, FLAG_BOOL, NULL, NULL, NULL,
     "set retention.ms=-1 on topics whose records would be deleted at once"},
    {"skip-damaged", 0, FLAG_BOOL, NULL, NULL, NULL,
     "read the whole point first, name the records that are lost, and restore all others"},
    {"skip-groups", 0, FLAG_BOOL, NULL, NULL, NULL, "leave out the groups' offsets"},
    FLAG_POINT,
    FLAGS_BUCKET,
    FLAGS_TARGET,
    FLAG_DRY_RUN,
    FLAG_YES,
    FLAGS_CLIENT,
    {0},
};

struct restore_command {
    struct tool *t;
    struct restore *restore;
    struct backup_source source;
    struct folder_points points; /* of the source */
    struct backup_target target;
    struct object_id point;
    const char *step; /* that is shown */
    int64_t logged_at;
};

/* ---- the host ---- */

static void send_calls(void *arg, struct client_call *calls, int n)
{
    session_call_all(((struct restore_command *)arg)->t, calls, n);
}

/* Only a plan with tiered records has looked for the folder. */
static struct bucket *open_target_folder(void *arg, const char *url, const char *cluster_id,
                                         char why[BUCKET_WHY_MAX])
{
    struct restore_command *c = arg;

    snprintf(why, BUCKET_WHY_MAX, "The cluster's bucket can't be used.");
    if (!c->target.settings && !backup_target_find(&c->source, cluster_id, &c->target))
        return NULL;
    return backup_open_folder(c->t, c->target.settings, cluster_id, why);
}

static void show_progress(void *arg, const struct restore_progress *p)
{
    struct restore_command *c = arg;
    struct tool *t = c->t;
    struct arena *a = session_arena(t);
    const char *text = p->bytes ? arena_printf(a, "%s: %s of %s", p->step, text_of_bytes(a, p->bytes_done),
                                               text_of_bytes(a, p->bytes))
                                : p->step;

    if (c->step && c->step != p->step)
        screen_progress_end(t);
    screen_progress(t, "%s", text);
    if (screen_is_redirected(t) &&
        (c->step != p->step || io_clock(t->io) - c->logged_at >= LOG_EVERY_MS * NS_PER_MS)) {
        rows_printf(&t->rows, "%s\n", text);
        tool_flush(t);
        c->logged_at = io_clock(t->io);
    }
    c->step = p->step;
    session_reset_arena(t);
}

/* ---- the point ---- */

static bool names_bucket(struct tool *t)
{
    const struct flag_value *sets = flag_list(&t->flags, "set");

    for (int i = 0; i < sets->n; i++)
        if (slice_starts_with(SLICE(sets->list[i]), "bucket.url"))
            return true;
    return flag_given(&t->flags, "bucket") || flag_given(&t->flags, "config");
}

/* A topic comes from the cluster's own folder by default, and a whole cluster from another one. */
static bool open_source(struct restore_command *c, const struct restore_begun *begun)
{
    struct tool *t = c->t;
    const bool is_whole = !flag_given(&t->flags, "topic");

    if (!names_bucket(t) && begun->bucket_url[0])
        flag_set_default(&t->flags, "bucket", begun->bucket_url);
    if (begun->source_id || (!is_whole && begun->bucket_url[0]))
        flag_set_default(&t->flags, "cluster-id", begun->source_id ? begun->source_id : begun->target_id);
    if (!backup_source_open_except(t, begun->target_id, &c->source) ||
        !backup_list_points(&c->source, &c->points))
        return false;
    if (is_whole && !flag_text(&t->flags, "cluster-id") && c->points.lineages.n <= 1 &&
        strcmp(c->source.cluster_id, begun->target_id) == 0)
        tool_fail(t,
                  "the bucket has only this cluster's own points; name another one with --bucket, or a "
                  "deleted topic with --topic. If the cluster has just begun anew with the id of a lost one, "
                  "add --cluster-id=%s",
                  begun->target_id);
    return !t->ended;
}

/* A time such as 15m would mean another point at each attempt, so only a number can contradict the point that has begun. */
static bool find_point(struct restore_command *c, const struct restore_begun *begun)
{
    const char *given = flag_text(&c->t->flags, "point"), *topic = flag_text(&c->t->flags, "topic");
    int64_t number;

    c->point = begun->point;
    if (begun->source_id && strcmp(begun->source_id, c->source.cluster_id) == 0 &&
        !(given && slice_int(SLICE(given), 0, UINT32_MAX, &number) && number != point_number(&c->point)))
        return true;
    return backup_find_point_to_restore(&c->source, &c->points, topic, &c->point);
}

/* ---- output ---- */

static void add_point(struct tool *t, const char *cluster_id, const struct object_id *point)
{
    row_str(&t->rows, "clusterId", cluster_id);
    row_int(&t->rows, "point", point_number(point));
    row_str(&t->rows, "time", backup_time_text(&t->arena, point->stamp.ms));
}

static void add_notes(struct tool *t, const struct restore_plan *plan, int from)
{
    rows_begin(&t->rows, "notes", NULL);
    for (int i = from; i < plan->notes.n; i++) {
        row_str(&t->rows, NULL, plan->notes.v[i]);
        screen_print_item(t, 2, "-", plan->notes.v[i]);
    }
    rows_end(&t->rows);
}

static void print_plan(struct restore_command *c, const struct restore_plan *plan)
{
    struct tool *t = c->t;
    struct rows *r = &t->rows;

    row_begin(r, NULL);
    add_point(t, c->source.cluster_id, &c->point);
    row_bool(r, "continues", plan->has_begun);
    row_int(r, "topics", plan->topics);
    row_int(r, "partitions", plan->partitions);
    row_int(r, "groups", plan->groups);
    row_int(r, "settings", plan->settings);
    row_int(r, "quotas", plan->quotas);
    row_int(r, "users", plan->users);
    row_int(r, "acls", plan->acls);
    row_int(r, "losses", plan->losses);
    row_int(r, "localBytes", plan->local_bytes);
    row_int(r, "tieredBytes", plan->tiered_bytes);
    row_label(r, "continues", "%s", plan->has_begun ? "; an earlier restore of it is continued" : "");
    row_label(r, "localBytes", "%s", text_of_bytes(&t->arena, plan->local_bytes));
    row_label(r, "tieredBytes", "%s", text_of_bytes(&t->arena, plan->tiered_bytes));
    row_print(r, "Point {point} of cluster {clusterId}, from {time}{continues}:\n"
                 "  topics: {topics}, partitions: {partitions}, groups: {groups}\n"
                 "  records: {localBytes} for the brokers' disks, {tieredBytes} tiered\n");
    if (!flag_given(&t->flags, "topic"))
        row_print(r, "  settings: {settings}, quotas: {quotas}, users: {users}, ACLs: {acls}\n");
    add_notes(t, plan, 0);
    if (plan->losses > 0)
        row_print(r, "Transactions that reach into lost offsets may be incomplete. Keys and groups may get "
                     "older values.\n");
    row_end(r);
    tool_flush(t);
}

static void print_finished(struct tool *t, const struct restore_begun *begun)
{
    row_begin(&t->rows, NULL);
    add_point(t, begun->source_id, &begun->point);
    row_bool(&t->rows, "restored", true);
    row_print(&t->rows,
              "Point {point} of cluster {clusterId} is restored already, so nothing was changed.\n");
    row_end(&t->rows);
}

/* ---- the command ---- */

static bool check_restore(struct restore_command *c, enum err err)
{
    if (c->step)
        screen_progress_end(c->t);
    if (err)
        tool_fail(c->t, "%s%s", restore_why(c->restore),
                  c->step && err != E_INVALID_REQUEST ? "\nThe same command continues the restore." : "");
    c->step = NULL;
    return !err;
}

static void plan_and_run(struct restore_command *c, const struct restore_begun *begun)
{
    const struct restore_plan *plan;
    struct tool *t = c->t;

    if (!check_restore(c, restore_make_plan(c->restore, c->source.call.bucket, &c->point, &plan)))
        return;
    if (plan->is_finished) {
        print_finished(t, begun);
        return;
    }
    print_plan(c, plan);
    const int notes_shown = plan->notes.n;
    const bool copies_tiers = plan->tiered_bytes > 0;
    if ((copies_tiers && !backup_target_find(&c->source, begun->target_id, &c->target)) ||
        !screen_confirm(t, CONFIRM_REQUIRED, "This restores it into the cluster %s.", begun->target_id) ||
        (copies_tiers && !backup_target_probe(&c->target)) || !check_restore(c, restore_run(c->restore)))
        return;
    row_begin(&t->rows, NULL);
    row_bool(&t->rows, "restored", true);
    add_notes(t, plan, notes_shown);
    row_print(&t->rows, "The restore is finished. Restart the clients of its topics.\n");
    row_end(&t->rows);
}

void cmd_restore(struct tool *t)
{
    struct restore_command c = {.t = t};
    const struct restore_options options = {.io = t->io,
                                            .host = {.send = send_calls,
                                                     .run_at_once = threads_run_at_once,
                                                     .open_folder = open_target_folder,
                                                     .show_progress = show_progress,
                                                     .arg = &c},
                                            .topic = flag_text(&t->flags, "topic"),
                                            .new_name = flag_text(&t->flags, "as"),
                                            .keeps_expired = flag_given(&t->flags, "keep-expired"),
                                            .skips_damaged = flag_given(&t->flags, "skip-damaged"),
                                            .skips_groups = flag_given(&t->flags, "skip-groups"),
                                            .patience_ms = PATIENCE_MS};
    struct restore_begun begun;

    if (options.new_name &&
        (!options.topic || !topic_name_ok(SLICE(options.new_name)) ||
         topic_is_internal(SLICE(options.new_name)) || strcmp(options.new_name, METADATA_TOPIC) == 0)) {
        tool_usage(t, "--as takes a valid name for the topic of --topic");
        return;
    }
    if (!session_begin(t) || !session_list_brokers(t)) /* which says what is wrong with a connection */
        return;
    t->world->interruptible(t->world->arg);
    c.restore = restore_new(&options);
    if (check_restore(&c, restore_find_begun(c.restore, &begun))) {
        if (begun.is_finished && !flag_given(&t->flags, "point") && !flag_given(&t->flags, "cluster-id"))
            print_finished(t, &begun);
        else if (open_source(&c, &begun) && find_point(&c, &begun))
            plan_and_run(&c, &begun);
    }
    restore_drop(c.restore);
    backup_source_close(&c.source);
    backup_target_drop(&c.target);
}
