/* `weir restore`: chooses the point, shows the plan and the progress, and gives bucket/restore its requests
 * and threads. */
#include "base/text/text.h"
#include "base/text/units.h"
#include "bucket/restore/restore.h"
#include "metadata/topic_name.h"
#include "tools/backup/points.h"
#include "tools/backup/target.h"
#include "tools/backup/threads.h"
#include "tools/cli/commands.h"
#include "tools/cli/message.h"
#include "tools/cli/screen.h"
#include "tools/client/session.h"

enum {
    PATIENCE_MS = 120000, /* see restore_options.patience_ms */
    LOG_EVERY_MS = 30000, /* how often the progress is printed if the output is no terminal */
};

const struct flag flags_restore[] = {
    {"topic", 0, FLAG_TEXT, "TOPIC", NULL, NULL,
     "restore only this topic, from the newest point that has it"},
    {"as", 0, FLAG_TEXT, "NAME", NULL, NULL, "give that topic another name"},
    {"first", 0, FLAG_LIST, "TOPIC", NULL, NULL,
     "restore these urgent topics before the others; names or regular expressions"},
    {"include", 0, FLAG_LIST, "TOPIC", NULL, NULL,
     "restore only these topics of the cluster now; the others stay closed for another command"},
    {"exclude", 0, FLAG_LIST, "TOPIC", NULL, NULL, "leave these topics closed and empty"},
    {"keep-expired", 0, FLAG_BOOL, NULL, NULL, NULL,
     "set retention.ms=-1 on topics whose records would be deleted at once"},
    {"skip-damaged", 0, FLAG_BOOL, NULL, NULL, NULL,
     "read all records first, name the records that are lost, and restore all others"},
    {"skip-groups", 0, FLAG_BOOL, NULL, NULL, NULL, "leave out the groups' offsets"},
    {"require-empty", 0, FLAG_BOOL, NULL, NULL, NULL,
     "refuse to begin if the cluster has a topic; a restore that has begun is continued"},
    FLAG_POINT,
    FLAGS_BUCKET(
        "bucket.url of a --config that you give, or else of the cluster, or else of " PACKAGED_SETTINGS),
    FLAGS_TARGET,
    FLAG_DRY_RUN,
    FLAG_YES,
    FLAGS_CLIENT,
    {0},
};

/* One value of --first, --include or --exclude. */
struct topic_filter {
    const char *flag, *text;
    const struct pattern *pattern;
    enum restore_wish wish;
    bool has_matched;
};

struct restore_command {
    VECTOR(struct topic_filter) filters;
    /* If another command begins the restore with another point meanwhile, this command may start over with
     * that point. */
    bool may_yield;
    bool is_choosing; /* nothing has begun and no plan is shown, so another point may still be taken */
    struct tool *t;
    struct restore *restore;
    struct backup_source source;
    struct folder_points points; /* in the source's folder */
    struct backup_target target;
    struct object_id point;
    const char *step;  /* the step whose progress is shown; NULL if there is none */
    int64_t logged_at; /* the io_clock() time at which the progress was last printed */
};

/* ---- the callbacks of struct restore_host ---- */

static void send_calls(void *arg, struct client_call *calls, int n)
{
    session_call_all(((struct restore_command *)arg)->t, calls, n);
}

/* Opens the target cluster's folder. The command has looked for that folder already if the plan has tiered
 * bytes. Otherwise it does so now. */
static struct bucket *open_target_folder(void *arg, const char *url, const char *cluster_id,
                                         char why[BUCKET_WHY_MAX])
{
    struct restore_command *c = arg;

    snprintf(why, BUCKET_WHY_MAX, "The cluster's bucket can't be used.");
    if (!c->target.settings && !backup_target_find(&c->source, cluster_id, &c->target))
        return NULL;
    return backup_open_folder(c->t, c->target.settings, cluster_id, why);
}

static bool is_line_due(const struct restore_command *c, bool is_new_step)
{
    return is_new_step || io_clock(c->t->io) - c->logged_at >= LOG_EVERY_MS * NS_PER_MS;
}

/* At a terminal, each step has one line that is overwritten. A redirected output gets a line when a step
 * begins, and then every LOG_EVERY_MS. */
static void show_progress(void *arg, const struct restore_progress *p)
{
    struct restore_command *c = arg;
    struct tool *t = c->t;
    struct arena *a = session_arena(t);
    const bool is_new_step = c->step != p->step;
    const char *text = p->step;

    if (p->bytes)
        text = arena_printf(a, "%s: %s of %s", p->step, text_of_bytes(a, p->bytes_done),
                            text_of_bytes(a, p->bytes));
    if (c->step && is_new_step)
        screen_progress_end(t);
    screen_progress(t, "%s", text);
    if (screen_is_redirected(t) && is_line_due(c, is_new_step)) {
        rows_printf(&t->rows, "%s\n", text);
        tool_flush(t);
        c->logged_at = io_clock(t->io);
    }
    c->step = p->step;
    session_reset_arena(t);
}

static void show_opened(void *arg, struct slice topic)
{
    struct tool *t = ((struct restore_command *)arg)->t;
    const bool shows_text = screen_is_redirected(t) || screen_is_terminal(t);

    if (flag_given(&t->flags, "topic") || !shows_text)
        return;
    screen_progress(t, "%.*s is open.", STR(topic));
    screen_progress_end(t);
    if (screen_is_redirected(t))
        rows_printf(&t->rows, "%.*s is open.\n", STR(topic));
    tool_flush(t);
}

/* ---- the topics ---- */

static bool add_filters(struct restore_command *c, const char *flag, enum restore_wish wish)
{
    const struct flag_value *given = flag_list(&c->t->flags, flag);

    if (given->n > 0 && flag_given(&c->t->flags, "topic"))
        tool_usage(c->t, "--%s chooses among the topics of a whole cluster, and doesn't go with --topic",
                   flag);
    for (int i = 0; i < given->n && !c->t->ended; i++)
        *vector_add(&c->t->arena, &c->filters) = (struct topic_filter){
            .flag = flag, .text = given->list[i], .pattern = pattern_new(c->t, given->list[i]), .wish = wish};
    return !c->t->ended;
}

/* The last filter that matches a topic counts. So --exclude wins over --first, and --first over --include. */
static bool read_filters(struct restore_command *c)
{
    return add_filters(c, "include", RESTORE_WANTED) && add_filters(c, "first", RESTORE_URGENT) &&
           add_filters(c, "exclude", RESTORE_EXCLUDED);
}

static enum restore_wish wish_for(void *arg, struct slice topic)
{
    struct restore_command *c = arg;
    enum restore_wish wish = flag_given(&c->t->flags, "include") ? RESTORE_ELSEWHERE : RESTORE_WANTED;

    each (f, c->filters)
        if (pattern_matches(f->pattern, topic)) {
            f->has_matched = true;
            wish = f->wish;
        }
    return wish;
}

/* Fails the command if a filter has matched no topic. A mistyped name would otherwise show only hours
 * later. */
static bool check_filters(struct restore_command *c)
{
    each (f, c->filters)
        if (!f->has_matched && !c->t->ended)
            tool_fail(c->t, "no topic of the point matches --%s %s", f->flag, f->text);
    return !c->t->ended;
}

/* ---- the point ---- */

/* Returns true if the command only repeats a restore that has finished. Such a command changes nothing, so it
 * also succeeds if the bucket can't be read. */
static bool means_finished_restore(struct tool *t, const struct restore_begun *begun)
{
    const char *source_id = flag_text(&t->flags, "cluster-id");

    if (!begun->is_finished || !begun->source_id || flag_given(&t->flags, "point"))
        return false;
    return !source_id || strcmp(source_id, begun->source_id) == 0;
}

/* Opens the folder to restore from, and lists its points. By default, a restore that has begun continues from
 * its folder, a single topic comes from the cluster's own folder, and a whole cluster comes from another
 * cluster's folder. */
static bool open_source(struct restore_command *c, const struct restore_begun *begun)
{
    struct tool *t = c->t;
    const bool is_whole = !flag_given(&t->flags, "topic");

    if (!backup_flags_name_bucket(t) && begun->bucket_url[0])
        flag_set_default(&t->flags, "bucket", begun->bucket_url);
    if (begun->source_id)
        flag_set_default(&t->flags, "cluster-id", begun->source_id);
    else if (!is_whole && begun->bucket_url[0])
        flag_set_default(&t->flags, "cluster-id", begun->target_id);
    if (!backup_source_open_except(t, begun->target_id, &c->source))
        return false;
    if (means_finished_restore(t, begun)) { /* It isn't worth waiting for the bucket. */
        bucket_set_patience(c->source.call.bucket, (struct bucket_patience){0});
        return true;
    }
    if (!backup_list_points(&c->source, &c->points))
        return false;

    const bool has_only_own_points =
        strcmp(c->source.cluster_id, begun->target_id) == 0 && c->points.lineages.n <= 1;
    if (is_whole && has_only_own_points && !flag_text(&t->flags, "cluster-id"))
        tool_fail(t,
                  "the bucket has only this cluster's own points; name another one with --bucket, or a "
                  "deleted topic with --topic. If the cluster has just begun anew with the id of a lost one, "
                  "add --cluster-id=%s",
                  begun->target_id);
    return !t->ended;
}

/* Returns true if the command continues with the point of the restore that has begun. A time such as --point
 * 15m would mean another point at each attempt, so only a number can contradict that point. */
static bool continues_begun_point(const struct restore_command *c, const struct restore_begun *begun)
{
    const char *given = flag_text(&c->t->flags, "point");
    int64_t number;

    if (!begun->source_id || strcmp(begun->source_id, c->source.cluster_id) != 0)
        return false;
    if (given && slice_int(SLICE(given), 0, UINT32_MAX, &number))
        return number == point_number(&begun->point);
    return true;
}

static bool find_point(struct restore_command *c, const struct restore_begun *begun)
{
    c->point = begun->point;
    if (continues_begun_point(c, begun))
        return true;
    return backup_find_point_to_restore(&c->source, &c->points, flag_text(&c->t->flags, "topic"), &c->point);
}

/* ---- output ---- */

static void add_point(struct tool *t, const char *cluster_id, const struct object_id *point)
{
    row_str(&t->rows, "clusterId", cluster_id);
    row_int(&t->rows, "point", point_number(point));
    row_str(&t->rows, "time", backup_time_text(&t->arena, point->stamp.ms));
}

/* If the points after the chosen one are partial, returns a note that offers the newest of them. With
 * --topic, that point must have the same topic. Otherwise returns NULL. */
static const char *mention_partial_points(struct restore_command *c)
{
    const struct object_id *last = c->points.all.n > 0 ? &c->points.all.v[c->points.all.n - 1] : NULL;
    struct arena *a = &c->t->arena;
    const char *topic = flag_text(&c->t->flags, "topic");
    struct restore_point newest;

    if (!last || object_id_eq(last, &c->point))
        return NULL;
    if (point_read(&c->source.call, last, a, &newest) != E_OK)
        return NULL;
    if (!point_is_partial(&newest) || !object_id_eq(&newest.last_complete, &c->point))
        return NULL;
    if (topic && !backup_topic_lives_on(&c->source, topic, &c->point, last))
        return NULL;
    return arena_printf(a,
                        "The points after %u are partial: %.*s. `--point %u` restores the newest, from %s.",
                        point_number(&c->point), STR(newest.partial_why), point_number(last),
                        backup_time_text(a, last->stamp.ms));
}

static void add_note(struct tool *t, const char *note)
{
    row_str(&t->rows, NULL, note);
    screen_print_item(t, 2, "-", note);
}

/* Prints the note `first`, unless that is NULL, and then the plan's notes from the index `from` on. */
static void add_notes(struct tool *t, const char *first, const struct restore_plan *plan, int from)
{
    rows_begin(&t->rows, "notes", NULL);
    if (first)
        add_note(t, first);
    for (int i = from; i < plan->notes.n; i++)
        add_note(t, plan->notes.v[i]);
    rows_end(&t->rows);
}

static void print_plan(struct restore_command *c, const struct restore_plan *plan)
{
    struct tool *t = c->t;
    struct rows *r = &t->rows;

    row_begin(r, NULL);
    add_point(t, c->source.cluster_id, &plan->point);
    row_bool(r, "partial", plan->is_partial);
    row_bool(r, "continues", plan->has_begun);
    row_int(r, "topics", plan->topics);
    row_int(r, "partitions", plan->partitions);
    row_int(r, "groups", plan->groups);
    row_int(r, "settings", plan->settings);
    row_int(r, "quotas", plan->quotas);
    row_int(r, "users", plan->users);
    row_int(r, "acls", plan->acls);
    row_int(r, "losses", plan->losses);
    row_int(r, "failingTopics", plan->failing_topics);
    row_int(r, "localBytes", plan->local_bytes);
    row_int(r, "tieredBytes", plan->tiered_bytes);
    row_label(r, "continues", "%s", plan->has_begun ? "; an earlier restore of it is continued" : "");
    if (plan->groups < 0)
        row_label(r, "groups", "not counted yet");
    row_label(r, "localBytes", "%s", text_of_bytes(&t->arena, plan->local_bytes));
    row_label(r, "tieredBytes", "%s", text_of_bytes(&t->arena, plan->tiered_bytes));
    row_print(r, "Point {point} of cluster {clusterId}, from {time}{continues}:\n"
                 "  topics: {topics}, partitions: {partitions}, groups: {groups}\n"
                 "  records: {localBytes} for the brokers' disks, {tieredBytes} tiered\n");
    if (!flag_given(&t->flags, "topic"))
        row_print(r, "  settings: {settings}, quotas: {quotas}, users: {users}, ACLs: {acls}\n");

    const char *about_partial_points = NULL;
    if (!plan->has_begun)
        about_partial_points = mention_partial_points(c);
    add_notes(t, about_partial_points, plan, 0);
    if (plan->losses > 0)
        row_print(r, "Transactions that reach into lost offsets may be incomplete. Keys and groups may get "
                     "older values.\n");
    row_end(r);
    tool_flush(t);
}

/* Says that the restore has finished earlier. `plan` is NULL if no bucket is known, so that no plan could be
 * made. */
static void print_finished(struct tool *t, const char *cluster_id, const struct object_id *point,
                           const struct restore_plan *plan)
{
    row_begin(&t->rows, NULL);
    add_point(t, cluster_id, point);
    row_bool(&t->rows, "restored", true);
    row_print(&t->rows,
              "The restore of point {point} of cluster {clusterId} has finished, so nothing was changed.\n");
    if (plan)
        add_notes(t, NULL, plan, 0);
    else
        add_notes(t,
                  "With --bucket or --config, the command names the point's topics that the cluster lacks.",
                  &(struct restore_plan){0}, 0);
    row_end(&t->rows);
}

/* ---- the command ---- */

/* Prints the restore's error. A plan that fails isn't shown, so the error itself has to mention the partial
 * points, which may have what the complete point has lost. */
static void report_error(struct restore_command *c, enum err err)
{
    const char *why = restore_why(c->restore);
    const bool can_continue = c->step && err != E_INVALID_REQUEST;
    const char *about_partial_points = NULL;

    if (object_is_lost(err) && c->is_choosing)
        about_partial_points = mention_partial_points(c);
    message_fail_lines(c->t, SLICE(why));
    if (about_partial_points)
        tool_warn(c->t, "%s", about_partial_points);
    if (can_continue)
        tool_warn(c->t, "The same command continues the restore.");
}

/* Returns true if `err` is E_OK. An error is printed and ends the command, unless the command will start over
 * with the point of its rival. */
static bool check_restore(struct restore_command *c, enum err err)
{
    const bool yields = c->may_yield && restore_has_rival(c->restore);

    if (c->step)
        screen_progress_end(c->t);
    if (err && !yields)
        report_error(c, err);
    c->step = NULL;
    return !err;
}

static void print_result(struct restore_command *c, const struct restore_plan *plan, int notes_shown)
{
    struct rows *r = &c->t->rows;

    if (c->step)
        screen_progress_end(c->t);
    c->step = NULL;
    row_begin(r, NULL);
    row_bool(r, "restored", plan->closed_topics == 0 && plan->failing_topics == 0);
    row_int(r, "openedTopics", plan->opened_topics);
    row_int(r, "closedTopics", plan->closed_topics);
    row_int(r, "failedTopics", plan->failing_topics);
    add_notes(c->t, NULL, plan, notes_shown);
    if (plan->closed_topics > 0 && !flag_given(&c->t->flags, "topic"))
        row_print(r, "Topics opened: {openedTopics}, still closed: {closedTopics}. The restore ends, and the "
                     "quotas come back, when none is closed.\n");
    else if (plan->failing_topics == 0)
        row_print(r, "The restore is finished. Restart the clients of its topics.\n");
    row_end(r);
    tool_flush(c->t);
}

/* Makes the plan, shows it, and carries it out if the user agrees. Returns true if the command must start
 * over, because another command has begun first, with another point. */
static bool plan_and_run(struct restore_command *c, const struct restore_begun *begun)
{
    const struct restore_plan *plan;
    struct tool *t = c->t;

    c->is_choosing = !begun->source_id;
    if (!check_restore(c, restore_make_plan(c->restore, c->source.call.bucket, &c->point, &plan)))
        return !t->ended;
    c->is_choosing = false;
    if (plan->is_finished) {
        print_finished(t, c->source.cluster_id, &plan->point, plan);
        return false;
    }
    if (!check_filters(c))
        return false;
    print_plan(c, plan);
    const int notes_shown = plan->notes.n;
    const bool copies_tiers = plan->tiered_bytes > 0;
    if (copies_tiers && !backup_target_find(&c->source, begun->target_id, &c->target))
        return false;
    if (!screen_confirm(t, CONFIRM_REQUIRED, "This restores it into the cluster %s.", begun->target_id)) {
        if (plan->failing_topics > 0 && flag_given(&t->flags, "dry-run"))
            tool_fail(t, "%d of the topics would fail", plan->failing_topics);
        return false;
    }
    bool is_full = false;
    if (copies_tiers && !backup_target_probe(&c->target, &is_full))
        return false;
    if (is_full)
        restore_set_folder_full(c->restore);
    const enum err err = restore_run(c->restore);
    if (plan->has_ended)
        print_result(c, plan, notes_shown);
    return !check_restore(c, err) && !t->ended;
}

/* Returns false, after printing an error, if --require-empty forbids the restore. The restore itself checks
 * that the schema registry's topic has no records. */
static bool check_cluster_is_empty(struct tool *t, const struct restore_begun *begun)
{
    if (!flag_given(&t->flags, "require-empty") || begun->source_id)
        return true;

    const struct MetadataResponse *m = session_list_topics(t, NULL);

    if (!m)
        return false;
    each (topic, m->topics)
        if (!topic_is_internal(topic->name) && !slice_is(topic->name, REGISTRY_TOPIC)) {
            tool_fail(t, "nothing was restored, because the cluster isn't empty: it has the topic %.*s",
                      STR(topic->name));
            return false;
        }
    return true;
}

/* Runs the whole command once. Returns true if the command must start over, as plan_and_run() does. */
static bool run_restore(struct restore_command *c, const struct restore_options *options)
{
    struct tool *t = c->t;
    struct restore_begun begun;
    bool has_yielded = false;

    c->restore = restore_new(options);
    if (check_restore(c, restore_find_begun(c->restore, &begun)) && check_cluster_is_empty(t, &begun)) {
        const bool knows_bucket = backup_flags_name_bucket(t) || begun.bucket_url[0];

        /* A command that knows of a begun restore, and still takes another point, means that point. */
        if (begun.source_id)
            c->may_yield = false;
        if (means_finished_restore(t, &begun) && !knows_bucket)
            print_finished(t, begun.source_id, &begun.point, NULL);
        else if (open_source(c, &begun) && find_point(c, &begun))
            has_yielded = plan_and_run(c, &begun);
    }
    restore_drop(c->restore);
    backup_source_close(&c->source);
    backup_target_drop(&c->target);
    return has_yielded;
}

/* Returns true if `text`, the value of --point, names one point exactly: by its number, or by its object. */
static bool names_exact_point(const char *text)
{
    if (!text)
        return false;
    return slice_int(SLICE(text), 0, UINT32_MAX, &(int64_t){0}) ||
           object_name_parse(text, &(struct object_id){0});
}

static bool is_valid_new_name(const char *name)
{
    return topic_name_ok(SLICE(name)) && !topic_is_internal(SLICE(name)) && strcmp(name, METADATA_TOPIC) != 0;
}

void cmd_restore(struct tool *t)
{
    struct restore_command c = {.t = t, .may_yield = true};
    const char *point = flag_text(&t->flags, "point");
    const struct restore_options options = {
        .io = t->io,
        .host = {.send = send_calls,
                 .run_at_once = t->world->yield ? NULL : threads_run_at_once,
                 .open_folder = open_target_folder,
                 .show_progress = show_progress,
                 .show_opened = show_opened,
                 .wish_for = wish_for,
                 .arg = &c},
        .connection_flags = tool_connection_flags(t, &t->arena),
        .topic = flag_text(&t->flags, "topic"),
        .new_name = flag_text(&t->flags, "as"),
        .keeps_expired = flag_given(&t->flags, "keep-expired"),
        .skips_damaged = flag_given(&t->flags, "skip-damaged"),
        .skips_groups = flag_given(&t->flags, "skip-groups"),
        .refuses_partial = !names_exact_point(point),
        .avoids_losses = !point,
        .patience_ms = PATIENCE_MS};

    if (flag_list(&t->flags, "topic")->times > 1) {
        tool_usage(t, "--topic takes one topic; run the command once for each");
        return;
    }
    const bool may_rename = options.new_name && options.topic && is_valid_new_name(options.new_name);
    if (options.new_name && !may_rename) {
        tool_usage(t, "--as takes a valid name for the topic of --topic");
        return;
    }
    if (!read_filters(&c))
        return;
    /* Listing the brokers first gives the usual advice if something is wrong with the connection. */
    if (!session_begin(t) || !session_list_brokers(t))
        return;
    t->world->interruptible(t->world->arg);

    const bool starts_over = run_restore(&c, &options);
    if (starts_over) {
        c.may_yield = false;
        run_restore(&c, &options);
    }
}
