/* `weir backup`: lists, verifies and deletes restore points. It needs only the bucket. */
#include "base/text/units.h"
#include "bucket/format/snapshot.h"
#include "tools/backup/source.h"
#include "tools/backup/verify.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"

/* clang-format off */
const struct flag flags_backup[] = {
    ACTION("list", "list the restore points, the oldest first"),
    ACTION("verify", "read all that a point needs, and show what is missing or damaged"),
    ACTION("delete", "give up a point before it expires"),
    FLAG_POINT,
    FLAGS_BUCKET,
    FLAG_DRY_RUN,
    FLAG_YES,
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

static void list_points(struct backup_source *s)
{
    static const struct column columns[] = {
        COLUMN("POINT", "{point}"), COLUMN("TIME", "{time}"), COLUMN("AGE", "{age}"), {0}};
    static const struct layout layout = {.columns = columns, .empty = "There is no restore point.\n"};
    struct tool *t = s->t;
    struct point_ids points;

    if (!backup_source_check(s, points_list(&s->call, &t->arena, &points)))
        return;
    rows_begin(&t->rows, NULL, &layout);
    for (int i = 0; i < points.n; i++) {
        const int64_t age_s = (io_wall_ms(t->io) - points.v[i].stamp.ms) / 1000;

        row_begin(&t->rows, NULL);
        add_point_fields(t, &points.v[i]);
        row_label(&t->rows, "age", "%s", age_s < 0 ? "in the future" : text_of_duration(&t->arena, age_s));
        row_end(&t->rows);
    }
    rows_end(&t->rows);
}

/* ---- verify ---- */

struct verifier {
    struct verification verification;
    struct tool *t;
    struct image *image; /* NULL: it is lost */
    int64_t losses, next_progress;
    bool shows_progress;
};

static void end_progress(struct verifier *x)
{
    if (x->shows_progress)
        screen_progress_end(x->t);
    x->shows_progress = false;
}

static void print_loss(struct verification *v, const struct point_partition *p, int64_t first, int64_t end,
                       const char *why)
{
    struct verifier *x = container_of(v, struct verifier, verification);
    struct rows *r = &x->t->rows;

    x->losses++;
    end_progress(x);
    row_begin(r, NULL);
    if (p) {
        const struct image_topic *topic = x->image ? image_topic_by_id(x->image, p->topic) : NULL;
        char id[UUID_TEXT_LEN + 1];

        uuid_text(p->topic, id);
        row_text(r, "topic", topic ? topic->name : SLICE(id));
        row_int(r, "partition", p->index);
        row_int(r, "firstOffset", first);
        row_int(r, "lastOffset", end - 1);
        row_print(r, "{topic}-{partition} lacks offsets {firstOffset} to {lastOffset}: ");
    }
    row_str(r, "why", why);
    row_print(r, "{why}\n");
    row_end(r);
}

static void show_progress(struct verification *v)
{
    struct verifier *x = container_of(v, struct verifier, verification);

    if (!screen_is_terminal(x->t) || io_clock(x->t->io) < x->next_progress)
        return;
    x->next_progress = io_clock(x->t->io) + NS_PER_S;
    x->shows_progress = true;
    screen_progress(x->t, "%s read", text_of_bytes(&x->t->arena, v->bytes));
}

static enum err find_losses(struct verifier *x, const struct restore_point *point)
{
    struct verification *v = &x->verification;
    struct free_list fl;

    free_list_init(&fl, x->t->heap);
    enum err err = bucket_snapshot_read(v->call, &point->snapshot, &fl, &x->image);
    if (object_is_lost(err))
        print_loss(v, NULL, 0, 0, arena_printf(&x->t->arena, "the metadata is lost: %s", v->call->why));
    if (!err || object_is_lost(err))
        err = verify_point(v, point);
    end_progress(x);
    if (x->image)
        image_unref(x->image, &fl);
    free_list_drain(&fl);
    return err;
}

static void verify(struct backup_source *s)
{
    struct tool *t = s->t;
    struct verifier x = {
        .verification = {.call = &s->call, .on_loss = print_loss, .on_progress = show_progress},
        .t = t,
        .next_progress = io_clock(t->io) + NS_PER_S};
    struct rows *r = &t->rows;
    struct restore_point point;
    struct object_id id;

    if (!backup_source_find_point(s, &id) ||
        !backup_source_check(s, point_read(&s->call, &id, &t->arena, &point)))
        return;
    row_begin(r, NULL);
    add_point_fields(t, &id);
    rows_begin(r, "losses", NULL);
    const enum err err = find_losses(&x, &point);
    rows_end(r);
    row_bool(r, "intact", !err && !x.losses);
    row_int(r, "partitions", point.partitions.n);
    row_int(r, "bytes", x.verification.bytes);
    row_label(r, "bytes", "%s", text_of_bytes(&t->arena, x.verification.bytes));
    if (!err && !x.losses)
        row_print(r,
                  "Restore point {point} of {time} is intact. Partitions: {partitions}. Records: {bytes}.\n");
    row_end(r);
    if (backup_source_check(s, err) && x.losses)
        tool_fail(t,
                  "restore point %u is damaged; put these objects back if the bucket keeps versions, or try "
                  "an older point. Later points share objects with it: if the cluster runs, raise "
                  "backup.generation to upload its records again",
                  point_number(&id));
}

/* ---- delete ---- */

static void delete_point(struct backup_source *s)
{
    struct tool *t = s->t;
    char name[BUCKET_NAME_MAX];
    struct object_id id;

    if (!backup_source_find_point(s, &id) ||
        !screen_confirm(t, CONFIRM_REQUIRED,
                        "Restore point %u of %s will be deleted from %s. What only it needs is removed after "
                        "the grace period.",
                        point_number(&id), backup_time_text(&t->arena, id.stamp.ms),
                        bucket_url(s->call.bucket)) ||
        !backup_source_check(s, bucket_remove(&s->call, object_name(&id, name))))
        return;
    row_begin(&t->rows, NULL);
    add_point_fields(t, &id);
    row_print(&t->rows, "Restore point {point} is deleted.\n");
    row_end(&t->rows);
}

void cmd_backup(struct tool *t)
{
    const char *word = tool_first_argument(t);
    void (*action)(struct backup_source *) = strcmp(word, "list") == 0     ? list_points
                                             : strcmp(word, "verify") == 0 ? verify
                                             : strcmp(word, "delete") == 0 ? delete_point
                                                                           : NULL;
    struct backup_source source;

    if (!action)
        tool_usage(t, "backup needs one of list, verify and delete");
    else if (action == delete_point && !flag_given(&t->flags, "point"))
        tool_usage(t, "delete needs the point: --point NUMBER");
    if (!action || t->ended)
        return;
    t->world->interruptible(t->world->arg);
    if (!backup_source_open(t, &source))
        return;
    action(&source);
    backup_source_close(&source);
}
