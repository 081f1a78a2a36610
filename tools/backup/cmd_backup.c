/* `weir backup`: lists, verifies and deletes restore points. It needs only the bucket. */
#include "base/text/text.h"
#include "base/text/units.h"
#include "bucket/format/snapshot.h"
#include "bucket/store/jobs.h"
#include "bucket/sweep/damage.h"
#include "tools/backup/points.h"
#include "tools/backup/target.h"
#include "tools/backup/verify.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/client/session.h"

/* clang-format off */
const struct flag flags_backup[] = {
    ACTION("list", "list the restore points, the oldest first"),
    ACTION("verify", "read all that a point needs, show what is missing or damaged, and have the cluster upload that again"),
    ACTION("delete", "give up a point before it expires, or an old lineage"),
    FLAG_POINT,
    {"quick", 0, FLAG_BOOL, NULL, NULL, NULL, "verify only that all objects exist, and download no records"},
    {"lineage", 0, FLAG_TEXT, "NUMBER", NULL, NULL, "delete all points of this lineage, which must not be the newest"},
    FLAGS_BUCKET("bucket.url of --config, or else of the cluster that -b or WEIR_BOOTSTRAP_SERVERS names"),
    FLAG_DRY_RUN,
    FLAG_YES,
    {"bootstrap-server", 'b', FLAG_TEXT, "HOST:PORT,...", NULL, NULL, "ask these brokers for bucket.url and the cluster's id; the environment variable WEIR_BOOTSTRAP_SERVERS sets the default"},
    {"command-config", 'c', FLAG_TEXT, "FILE", NULL, NULL, "a file with settings of the client, such as TLS and SASL; WEIR_COMMAND_CONFIG sets the default"},
    FLAG_PROFILE,
    FLAGS_TOOL,
    {0},
};
/* clang-format on */

static void add_point_fields(struct tool *t, const struct object_id *id)
{
    char name[BUCKET_NAME_MAX];

    row_int(&t->rows, "point", point_number(id));
    row_int(&t->rows, "timestamp", id->stamp.ms);
    row_str(&t->rows, "time", backup_time_text(&t->arena, id->stamp.ms));
    row_str(&t->rows, "object", object_name(id, name));
}

/* ---- list ---- */

/* The points to list, and a summary for each. */
struct summaries {
    const struct object_id *points;
    struct point_summary *v;
};

static enum err read_summary(struct bucket_call *c, void *state, int i)
{
    const struct summaries *s = state;

    return point_read_summary(c, &s->points[i], &s->v[i]);
}

/* Returns NULL if the state is unknown. */
static const char *state_text(const struct point_summary *s)
{
    if (!s->is_known)
        return NULL;
    if (s->is_nearly_complete)
        return "nearly-complete";
    return s->is_partial ? "partial" : "complete";
}

/* Adds one point to the list. A point has no summary if its receipt is empty or damaged. */
static void add_point_row(struct tool *t, const struct object_id *id, uint32_t lineage,
                          const struct point_summary *s)
{
    const int64_t age_s = (io_wall_ms(t->io) - id->stamp.ms) / 1000;
    struct rows *r = &t->rows;

    row_begin(r, NULL);
    add_point_fields(t, id);
    row_label(r, "age", "%s", age_s < 0 ? "in the future" : text_of_duration(&t->arena, age_s));
    row_int(r, "lineage", lineage);
    row_optional(r, "topics", s->is_known, s->n_topics);
    row_optional(r, "bytes", s->is_known, backup_summary_bytes(s));
    row_str(r, "state", state_text(s));
    if (s->is_known)
        row_label(r, "bytes", "%s", text_of_bytes(&t->arena, backup_summary_bytes(s)));
    row_end(r);
}

static void list_points(struct backup_source *s, const struct folder_points *points)
{
    const struct column columns[] = {COLUMN("POINT", "{point}"),
                                     COLUMN("TIME", "{time}"),
                                     COLUMN("AGE", "{age}"),
                                     COLUMN("TOPICS", "{topics|-}"),
                                     COLUMN("RECORDS", "{bytes|-}"),
                                     COLUMN("STATE", "{state|-}"),
                                     COLUMN("LINEAGE", "{lineage}", .hidden = points->lineages.n <= 1),
                                     {0}};
    const struct layout layout = {.columns = columns, .empty = "There is no restore point.\n"};
    struct tool *t = s->t;
    struct summaries all = {points->all.v, arena_array(&t->arena, *all.v, points->all.n)};
    const struct bucket_jobs jobs = {
        .n = points->all.n, .at_once = BUCKET_JOBS_AT_ONCE_MAX, .job = read_summary, .state = &all};
    const struct point_summary *summary = all.v;

    if (!backup_source_check(s, bucket_run_jobs(&s->call, &jobs)))
        return;
    rows_begin(&t->rows, NULL, &layout);
    /* Going through the lineages from the oldest on gives the order of points->all, and so of the
     * summaries. */
    for (int i = points->lineages.n - 1; i >= 0; i--) {
        const struct lineage *l = &points->lineages.v[i];

        each (point, l->points)
            add_point_row(t, point, l->number, summary++);
    }
    rows_end(&t->rows);
}

/* ---- verify ---- */

/* The state of `weir backup verify`. */
struct verifier {
    struct verification verification;
    struct tool *t;
    struct image *image; /* the point's metadata, for the topics' names; NULL if the metadata is lost */
    bool has_losses, has_kind[LOSS_KINDS];
    const struct restore_point *point;
    int64_t *lost_ends; /* for each of point->partitions: the offset after its last lost record, or 0 */
    bool is_snapshot_lost;
    int64_t next_progress; /* the io_clock() time at which the progress is next shown */
    bool shows_progress;
};

static void end_progress(struct verifier *verifier)
{
    if (verifier->shows_progress)
        screen_progress_end(verifier->t);
    verifier->shows_progress = false;
}

static void print_loss(struct verification *v, struct loss loss)
{
    const struct point_partition *p = loss.partition;
    struct verifier *verifier = container_of(v, struct verifier, verification);
    struct rows *r = &verifier->t->rows;

    verifier->has_losses = true;
    verifier->has_kind[loss.kind] = true;
    end_progress(verifier);
    row_begin(r, NULL);
    if (p) {
        const struct image_topic *topic =
            verifier->image ? image_topic_by_id(verifier->image, p->topic) : NULL;
        char id[UUID_TEXT_LEN + 1];
        int64_t *lost_end = &verifier->lost_ends[p - verifier->point->partitions.v];

        *lost_end = max(*lost_end, loss.end);
        uuid_text(p->topic, id);
        row_text(r, "topic", topic ? topic->name : SLICE(id));
        row_int(r, "partition", p->index);
        row_int(r, "firstOffset", loss.first);
        row_int(r, "lastOffset", loss.end - 1);
        row_print(r, "{topic}-{partition} lacks offsets {firstOffset} to {lastOffset}: ");
    }
    row_str(r, "why", loss.why);
    row_print(r, "{why}\n");
    row_end(r);
    tool_flush_if_full(verifier->t);
}

static void show_progress(struct verification *v)
{
    struct verifier *verifier = container_of(v, struct verifier, verification);

    if (!screen_is_terminal(verifier->t) || io_clock(verifier->t->io) < verifier->next_progress)
        return;
    verifier->next_progress = io_clock(verifier->t->io) + NS_PER_S;
    verifier->shows_progress = true;
    screen_progress(verifier->t, "%s read", text_of_bytes(&verifier->t->arena, v->bytes));
}

/* Verifies the point's metadata, and then its records. Each loss is printed when it is found. Lost metadata
 * doesn't end the search. */
static enum err find_losses(struct verifier *verifier, const struct restore_point *point)
{
    struct verification *v = &verifier->verification;
    struct free_list fl;

    free_list_init(&fl, verifier->t->heap);
    enum err err = bucket_snapshot_read(v->call, &point->snapshot, &fl, &verifier->image);
    verifier->is_snapshot_lost = object_is_lost(err);
    if (object_is_lost(err)) {
        print_loss(v, (struct loss){.kind = err == E_NOENT ? LOSS_MISSING : LOSS_DAMAGED,
                                    .why = arena_printf(&verifier->t->arena, "the metadata is lost: %s",
                                                        v->call->why)});
        err = E_OK;
    }
    if (!err && flag_given(&verifier->t->flags, "quick"))
        err = verify_objects_exist(v, point);
    else if (!err)
        err = verify_records(v, point);
    end_progress(verifier);
    if (verifier->image)
        image_unref(verifier->image, &fl);
    free_list_drain(&fl);
    return err;
}

/* Tells the user what may be surprising about the chosen point: that there are other lineages, that the point
 * is partial, or that it isn't the newest. */
static void add_choice(struct tool *t, const struct folder_points *points, const struct restore_point *point)
{
    const uint32_t newest = points->all.n > 0 ? point_number(&points->all.v[points->all.n - 1]) : 0;
    struct rows *r = &t->rows;

    row_int(r, "lineage", point->lineage);
    row_int(r, "newestPoint", newest);
    row_text(r, "partial", point_is_partial(point) ? point->partial_why : SLICE_NULL);
    if (points->lineages.n > 1)
        row_print(r, "The folder has several lineages, which `weir backup list` shows. Point {point} is of "
                     "lineage {lineage}.\n");
    if (point_is_nearly_complete(point))
        row_print(r, "Point {point} is nearly complete: {partial}.\n");
    else if (point_is_partial(point))
        row_print(r, "Point {point} is partial: {partial}.\n");
    if (!flag_given(&t->flags, "point") && newest > point_number(&point->id))
        row_print(r, "A restore takes point {point}. The later ones, up to {newestPoint}, are partial.\n");
}

/* Returns true if the partition `p` of the newest point still needs records that the verified point has lost. */
static bool needs_lost_records(const struct verifier *verifier, const struct point_partition *p)
{
    const struct point_partition *verified = point_find_partition(verifier->point, p->topic, p->index);

    if (!verified || !p->chain || verified->chain != p->chain)
        return false;
    return verifier->lost_ends[verified - verifier->point->partitions.v] > p->runs_from;
}

/* Writes the losses into the bucket, where a running cluster finds them (bucket/sweep/damage.h). The cluster may
 * not have heeded the previous report yet, so what still matters of that report is kept. */
static enum err report_losses(const struct verifier *verifier, const struct object_id *newest_id)
{
    const struct restore_point *point = verifier->point;
    const uint32_t cluster = point->id.stamp.cluster;
    struct bucket_call *c = verifier->verification.call;
    struct arena *a = &verifier->t->arena;
    struct restore_point newest;
    struct backup_damage earlier;

    /* A point that can't be read continues nothing, so the verified point stands in for it. */
    if (point_read(c, newest_id, a, &newest) != E_OK)
        newest = *point;
    const enum err err = damage_read(c, FOUND_BY_VERIFY, cluster, a, &earlier);
    if (err)
        return err;

    /* The time makes each report differ from the previous one. */
    struct backup_damage damage = {
        .point = point_is_usable(point) ? point_number(&point->id) : 0,
        .why =
            SLICE(arena_printf(a, "`weir backup verify` has found restore point %u damaged, at %s",
                               point_number(&point->id), backup_time_text(a, io_wall_ms(verifier->t->io))))};
    each (p, newest.partitions)
        if (needs_lost_records(verifier, p) || damage_has_chain(&earlier, p->chain))
            *vector_add(a, &damage.chains) = p->chain;
    damage_sort_chains(&damage);
    if (verifier->is_snapshot_lost)
        *vector_add(a, &damage.objects) = point->snapshot.v[0].id;
    if (damage_has_object(&earlier, &newest.snapshot.v[0].id))
        *vector_add(a, &damage.objects) = newest.snapshot.v[0].id;
    return damage_write(c, FOUND_BY_VERIFY, cluster, &damage);
}

/* Tells the cluster of the losses, and returns a sentence about that for the operator. */
static const char *tell_cluster(const struct verifier *verifier, const struct folder_points *points)
{
    const struct object_id *newest =
        points->all.n > 0 ? &points->all.v[points->all.n - 1] : &verifier->point->id;

    if (flag_given(&verifier->t->flags, "dry-run"))
        return "The cluster wasn't told, because of --dry-run.";
    if (report_losses(verifier, newest) == E_OK)
        return "The losses are noted in the bucket, so a running cluster uploads again what its brokers "
               "still have.";
    return arena_printf(
        &verifier->t->arena, "The cluster couldn't be told (%s). It notices missing objects by itself%s.",
        verifier->verification.call->why,
        verifier->has_kind[LOSS_DAMAGED] ? ", but for damaged ones, raise backup.generation" : "");
}

/* Fails the command, and says what happens next. */
static void advise(const struct verifier *verifier, const struct folder_points *points)
{
    static const char ABOUT_TIERS[] =
        " Damage among tiered records also reaches consumers, once the brokers have "
        "deleted their copies. If a replica still has all records of the damaged object (`weir "
        "get-offsets --time earliest-local` shows where its disk begins), remove that object from the "
        "bucket, and the replica uploads it again.";

    tool_fail(verifier->t,
              "restore point %u is damaged; put these objects back if the bucket keeps versions, or try "
              "another point. %s%s",
              point_number(&verifier->point->id), tell_cluster(verifier, points),
              verifier->has_kind[LOSS_DAMAGED_TIERED] ? ABOUT_TIERS : "");
}

static void verify(struct backup_source *s, const struct folder_points *points)
{
    struct tool *t = s->t;
    struct verifier verifier = {
        .verification = {.call = &s->call, .on_loss = print_loss, .on_progress = show_progress},
        .t = t,
        .next_progress = io_clock(t->io) + NS_PER_S};
    const bool is_quick = flag_given(&t->flags, "quick");
    struct rows *r = &t->rows;
    struct restore_point point;
    struct object_id id;

    if (!backup_find_point(s, points, &id) ||
        !backup_source_check(s, point_read(&s->call, &id, &t->arena, &point)))
        return;
    if (!backup_source_check(s, point_read_receipt(&s->call, &t->arena, &point)))
        return;
    verifier.point = &point;
    verifier.lost_ends = arena_array(&t->arena, int64_t, point.partitions.n);
    row_begin(r, NULL);
    add_point_fields(t, &id);
    add_choice(t, points, &point);
    rows_begin(r, "losses", NULL);
    const enum err err = find_losses(&verifier, &point);
    rows_end(r);
    row_bool(r, "intact", !err && !verifier.has_losses);
    row_int(r, "partitions", point.partitions.n);
    row_optional(r, "bytes", !is_quick, verifier.verification.bytes);
    row_label(r, "bytes", "%s", text_of_bytes(&t->arena, verifier.verification.bytes));
    if (!err && !verifier.has_losses)
        row_print(r, is_quick ? "Restore point {point} of {time} has all its objects. Partitions, with those "
                                "of internal topics: {partitions}. The records weren't read.\n"
                              : "Restore point {point} of {time} is intact. Partitions, with those of "
                                "internal topics: {partitions}. Records: {bytes}.\n");
    row_end(r);
    if (backup_source_check(s, err) && verifier.has_losses)
        advise(&verifier, points);
}

/* ---- delete ---- */

static enum err remove_point(struct bucket_call *c, void *points, int i)
{
    char name[BUCKET_NAME_MAX];

    return bucket_remove(c, object_name((const struct object_id *)points + i, name));
}

static void delete_point(struct backup_source *s, const struct folder_points *points)
{
    struct tool *t = s->t;
    struct object_id id;

    if (!backup_find_point(s, points, &id))
        return;
    if (!screen_confirm(t, CONFIRM_REQUIRED,
                        "Restore point %u of %s will be deleted from %s. What only it needs is removed after "
                        "the grace period.",
                        point_number(&id), backup_time_text(&t->arena, id.stamp.ms),
                        bucket_url(s->call.bucket)))
        return;
    if (!backup_source_check(s, remove_point(&s->call, &id, 0)))
        return;
    row_begin(&t->rows, NULL);
    add_point_fields(t, &id);
    row_print(&t->rows, "Restore point {point} is deleted.\n");
    row_end(&t->rows);
}

/* Returns the lineage that --lineage names. Fails the command and returns NULL if that is the newest lineage,
 * or doesn't exist. */
static const struct lineage *find_old_lineage(struct backup_source *s, const struct folder_points *points)
{
    const char *text = flag_text(&s->t->flags, "lineage");
    int64_t number = -1;

    (void)slice_int(SLICE(text), 0, UINT32_MAX, &number);
    if (points->lineages.n > 0 && points->lineages.v[0].number == number) {
        tool_fail(
            s->t,
            "lineage %s is the newest one, so it is the cluster's backup; its points expire by themselves",
            text);
        return NULL;
    }
    for (int i = 1; i < points->lineages.n; i++)
        if (points->lineages.v[i].number == number)
            return &points->lineages.v[i];
    tool_fail(s->t, "%s has no lineage %s; `weir backup list` shows them", bucket_url(s->call.bucket), text);
    return NULL;
}

static void delete_lineage(struct backup_source *s, const struct folder_points *points)
{
    struct tool *t = s->t;
    const struct lineage *l = find_old_lineage(s, points);

    if (!l)
        return;
    const struct object_id *first = &l->points.v[0];
    const struct object_id *last = &l->points.v[l->points.n - 1];
    if (!screen_confirm(t, CONFIRM_REQUIRED,
                        "The restore points %u to %u, from %s to %s, will be deleted from %s. What only they "
                        "need is removed after the grace period.",
                        point_number(first), point_number(last), backup_time_text(&t->arena, first->stamp.ms),
                        backup_time_text(&t->arena, last->stamp.ms), bucket_url(s->call.bucket)))
        return;
    if (!backup_source_check(s, bucket_for_each(&s->call, l->points.n, remove_point, l->points.v)))
        return;
    row_begin(&t->rows, NULL);
    row_int(&t->rows, "lineage", l->number);
    row_int(&t->rows, "points", l->points.n);
    row_print(&t->rows, "Lineage {lineage} is deleted. Points: {points}.\n");
    row_end(&t->rows);
}

static void delete_points(struct backup_source *s, const struct folder_points *points)
{
    if (flag_given(&s->t->flags, "lineage"))
        delete_lineage(s, points);
    else
        delete_point(s, points);
}

/* ---- the command ---- */

/* Returns true if --point is neither a point's number nor the name of a point's object. */
static bool names_a_time(struct tool *t)
{
    const char *text = flag_text(&t->flags, "point");

    return text && !slice_int(SLICE(text), 0, UINT32_MAX, &(int64_t){0}) &&
           !object_name_parse(text, &(struct object_id){0});
}

/* Takes the defaults of --bucket and --cluster-id from the cluster, if brokers are known. */
static bool ask_cluster_for_folder(struct tool *t)
{
    if (!flag_text(&t->flags, "bootstrap-server"))
        return true;
    const bool asks_for_url = backup_needs_url_of_cluster(t);
    const bool asks_for_id =
        !flag_given(&t->flags, "cluster-id") && (asks_for_url || flag_given(&t->flags, "bootstrap-server"));

    if (t->ended || !(asks_for_url || asks_for_id) || !session_begin(t))
        return !t->ended;
    return backup_take_folder_of_cluster(t, asks_for_url);
}

typedef void (*action_fn)(struct backup_source *s, const struct folder_points *points);

/* Returns NULL if `word` names no action. */
static action_fn find_action(const char *word)
{
    if (strcmp(word, "list") == 0)
        return list_points;
    if (strcmp(word, "verify") == 0)
        return verify;
    if (strcmp(word, "delete") == 0)
        return delete_points;
    return NULL;
}

void cmd_backup(struct tool *t)
{
    const action_fn action = find_action(tool_first_argument(t));
    struct backup_source source;
    struct folder_points points;

    if (!action) {
        tool_usage(t, "backup needs one of list, verify and delete");
        return;
    }
    /* A time would make `delete` take the last complete point before that time, which may be the only one. */
    if (action == delete_points && flag_given(&t->flags, "point") == flag_given(&t->flags, "lineage"))
        tool_usage(t, "delete needs either --point NUMBER or --lineage NUMBER");
    else if (action == delete_points && names_a_time(t))
        tool_usage(t, "delete takes no time; give --point a number from `weir backup list`");
    else if (action != delete_points && flag_given(&t->flags, "lineage"))
        tool_usage(t, "only delete takes --lineage; choose a point of a lineage with --point");
    if (t->ended || !ask_cluster_for_folder(t))
        return;
    t->world->interruptible(t->world->arg);
    if (!backup_source_open(t, &source))
        return;
    if (backup_list_points(&source, &points))
        action(&source, &points);
    backup_source_close(&source);
}
