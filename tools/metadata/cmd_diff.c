/* `weir metadata diff`: shows how the metadata differs between two offsets or times, or between two
 * clusters. */
#include "tools/metadata/cmd_metadata.h"
#include "tools/metadata/live.h"
#include "tools/metadata/words.h"

const struct flag flags_metadata_diff[] = {FLAGS_METADATA, {0}};

static void print_change(void *arg, const struct meta_change *c)
{
    struct tool *t = arg;

    row_begin(&t->rows, NULL);
    meta_add_change_fields(&t->rows, c);
    row_print(&t->rows, "{words}\n");
    row_end(&t->rows);
    tool_flush_if_full(t);
}

static void print_differences(struct tool *t, const struct image *before, const struct image *after)
{
    rows_printf(&t->rows, "from %s\nto   %s\n", meta_image_position(before, &t->arena),
                meta_image_position(after, &t->arena));
    meta_report_changes(before, after, t->heap, print_change, t);
}

/* One of the two images that are compared. */
struct side {
    struct meta_location place;
    struct meta_point point;
    struct meta_walk walk;
    struct image *image;
};

static bool side_load(struct tool *t, struct side *s)
{
    if (!meta_walk_open(&s->walk, t, &s->place, s->point, false))
        return false;
    s->image = meta_walk_to(&s->walk, s->point);
    if (!s->image)
        meta_walk_close(&s->walk);
    return s->image != NULL;
}

static void side_close(struct side *s)
{
    image_unref(s->image, &s->walk.state.free_list);
    meta_walk_close(&s->walk);
}

/* True if both sides are places in the same log, and `a` is the earlier one. Then the log is read only
 * once. */
static bool is_earlier_in_same_log(const struct side *a, const struct side *b)
{
    return strcmp(a->place.path, b->place.path) == 0 && a->point.kind == b->point.kind &&
           a->point.value <= b->point.value;
}

static void diff_within_one_log(struct tool *t, struct side *a, const struct side *b)
{
    if (!side_load(t, a))
        return;
    struct image *after = meta_walk_to(&a->walk, b->point);
    if (after) {
        print_differences(t, a->image, after);
        image_unref(after, &a->walk.state.free_list);
    }
    side_close(a);
}

/* Lists the positional arguments in their order, and returns their number. A --bootstrap flag stands for a
 * path, so it is listed too, as NULL, at its place on the command line. If the first argument is no path, a
 * NULL for WEIR_BOOTSTRAP_SERVERS comes first. */
static int list_positional_arguments(const struct tool *t, const char **out)
{
    const char *flag =
        flag_given(&t->flags, "bootstrap-server") ? "bootstrap-server" : "bootstrap-controller";
    const char *live = flag_text(&t->flags, flag);
    int n = 0;
    int rest = 0;

    if (!live && meta_index_after_path(t) == 0)
        out[n++] = NULL;
    for (int i = 0; i < t->argc; i++) {
        const char *word = t->argv[i];

        /* The parsed flags point into argv. So the flag's word is the one that ends where its value ends,
         * both in `--flag value` and in `--flag=value`. */
        if (rest < t->flags.n_rest && word == t->flags.rest[rest])
            out[n++] = t->flags.rest[rest++];
        else if (live && word + strlen(word) == live + strlen(live))
            out[n++] = NULL;
    }
    return n;
}

/* Finds the metadata at `path`, or in the running cluster if `path` is NULL. */
static bool locate(struct tool *t, const char *path, struct meta_location *out)
{
    if (path)
        return meta_location_find(t, path, out);
    return meta_live_open(t, out);
}

/* Parses one of these forms, where A and B are offsets or times: PATH A B; PATH A (B is the end); PATH PATH;
 * PATH A PATH B. */
static bool parse_sides(struct tool *t, struct side side[2])
{
    const char **word = arena_array(&t->arena, const char *, t->argc + 2);
    const int n = list_positional_arguments(t, word);
    int paths = 0;
    int points = 0;

    side[0].point = side[1].point = META_END;
    for (int i = 0; i < n; i++) {
        struct meta_point point;

        if (i > 0 && word[i] && meta_point_parse(word[i], io_wall_ms(t->io), &point)) {
            if (points < 2) /* a third point is refused below */
                side[paths == 2 ? 1 : points].point = point;
            points++;
        } else if (paths == 2) {
            tool_usage(t, "\"%s\" is one argument too many: PATH A B, or PATH [A] PATH [B]",
                       word[i] ? word[i] : "--bootstrap-controller");
        } else if (!locate(t, word[i], &side[paths].place)) {
            return false;
        } else {
            paths++;
        }
    }
    if (paths == 1)
        side[1].place = side[0].place;
    if (paths == 0 || (paths == 1 && points == 0) || points > 2) {
        tool_usage(t, "diff needs two states: `weir metadata diff PATH A B` (offsets or times), or PATH [A] "
                      "PATH [B]; --bootstrap-controller HOST:PORT can replace a PATH");
        return false;
    }
    return !t->ended;
}

void cmd_metadata_diff(struct tool *t)
{
    struct side side[2] = {0};

    t->world->interruptible(t->world->arg);
    if (!parse_sides(t, side))
        return;
    if (is_earlier_in_same_log(&side[0], &side[1])) {
        diff_within_one_log(t, &side[0], &side[1]);
        return;
    }
    if (!side_load(t, &side[0]))
        return;
    if (side_load(t, &side[1])) {
        print_differences(t, side[0].image, side[1].image);
        side_close(&side[1]);
    }
    side_close(&side[0]);
}
