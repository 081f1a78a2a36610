#include "tools/backup/points.h"
#include "base/text/text.h"
#include "base/text/units.h"
#include "bucket/format/snapshot.h"
#include "bucket/store/jobs.h"
#include "tools/cli/message.h"
#include "tools/cli/moment.h"
#include "tools/cli/screen.h"

/* Returns the index of the newest point whose number is below `number`, or -1. Only the indexes below `end`
 * are searched. */
static int find_older(const struct point_ids *points, int end, int64_t number)
{
    while (end > 0 && point_number(&points->v[end - 1]) >= number)
        end--;
    return end - 1;
}

/* What a point says about its place among the other points. */
struct place {
    bool is_known, is_usable;
    uint32_t lineage;
    /* Only if the point isn't usable: the last usable point before it has a number below this one. */
    int64_t usable_below;
};

/* Reads the place of the point `id`. If the point can't be read, its receipt stands in. That is no error
 * here, because a command that goes on to use the point reports its loss. */
static bool read_place(struct backup_source *s, const struct object_id *id, struct place *out)
{
    struct restore_point point;
    struct arena a;

    arena_init(&a, s->t->heap, SIZE_MAX);
    enum err err = point_read(&s->call, id, &a, &point);
    if (!err) {
        const int64_t usable_below = point.last_complete.kind ? point_number(&point.last_complete) + 1LL : 0;

        *out = (struct place){true, point_is_usable(&point), point.lineage, usable_below};
    } else if (object_is_lost(err) || err == E_UNSUPPORTED_VERSION) {
        struct point_summary summary;

        err = point_read_summary(&s->call, id, &summary);
        const bool is_usable = !summary.is_partial || summary.is_nearly_complete;
        if (!err)
            *out = (struct place){summary.is_known, is_usable, summary.lineage, point_number(id)};
    }
    arena_drop(&a);
    return backup_source_check(s, err);
}

bool backup_list_points(struct backup_source *s, struct folder_points *out)
{
    *out = (struct folder_points){0};
    if (!backup_source_check(s, points_list(&s->call, &s->t->arena, &out->all)))
        return false;

    /* Each turn takes one lineage from the end of the list. Its newest readable point says at which number
     * the lineage begins, so the lineage's other points needn't be read. */
    for (int end = out->all.n; end > 0;) {
        struct place place = {0};
        int at = end;

        while (at > 0 && !place.is_known)
            if (!read_place(s, &out->all.v[--at], &place))
                return false;
        const int first = find_older(&out->all, at, place.lineage) + 1;
        *vector_add(&s->t->arena, &out->lineages) =
            (struct lineage){place.lineage, {.v = out->all.v + first, .n = end - first}};
        end = first;
    }
    return true;
}

/* Returns the index of the newest usable point at or before the index `at`. Returns -1 if there is none, or
 * after printing an error. Any other point names the last usable point, so the search jumps there. */
static int find_usable(struct backup_source *s, const struct point_ids *points, int at)
{
    struct place place = {0};

    while (at >= 0 && read_place(s, &points->v[at], &place)) {
        if (place.is_usable)
            return at;
        at = find_older(points, at, place.usable_below);
    }
    return -1;
}

/* ---- by --point ---- */

static bool has_points(struct backup_source *s, const struct folder_points *points)
{
    if (points->all.n == 0)
        tool_fail(s->t, "%s has no restore point", bucket_url(s->call.bucket));
    return points->all.n > 0;
}

/* Returns the index of the newest point that has this number, or -1. */
static int find_by_number(const struct point_ids *points, int64_t number)
{
    int at = points->n - 1;

    while (at >= 0 && point_number(&points->v[at]) != number)
        at--;
    return at;
}

/* Returns the index of the newest point that isn't later than `latest_ms`, or -1. */
static int find_by_time(const struct point_ids *points, int64_t latest_ms)
{
    int at = points->n - 1;

    while (at >= 0 && points->v[at].stamp.ms > latest_ms)
        at--;
    return at;
}

bool backup_find_point(struct backup_source *s, const struct folder_points *points, struct object_id *out)
{
    struct tool *t = s->t;
    const struct point_ids *all = &points->all;
    const char *text = flag_text(&t->flags, "point");
    int64_t number = -1;
    int64_t latest_ms = INT64_MAX;

    /* --point has the name of a point's object, or a number, or a time. */
    if (text && object_name_parse(text, out) && out->kind == OBJECT_POINT)
        return true;
    if (text && !slice_int(SLICE(text), 0, UINT32_MAX, &number) &&
        !moment_parse(text, io_wall_ms(t->io), &latest_ms)) {
        tool_usage(t, "--point takes a number from `weir backup list`, or a time: " MOMENT_EXAMPLES);
        return false;
    }
    if (!has_points(s, points))
        return false;

    const int at = number >= 0 ? find_by_number(all, number) : find_by_time(all, latest_ms);
    if (at < 0) {
        tool_fail(t,
                  "no restore point fits --point %s; the oldest is %u, of %s. `weir backup list` shows all",
                  text, point_number(&all->v[0]), backup_time_text(&t->arena, all->v[0].stamp.ms));
        return false;
    }
    *out = all->v[at];
    if (number < 0) { /* Only a number can choose another point while there is a usable one. */
        const int usable = find_usable(s, all, at);

        if (usable >= 0)
            *out = all->v[usable];
    }
    return !t->ended;
}

/* ---- the point that has a topic ---- */

/* Sets *out to the id that the topic `name` has in the point `id`, by reading the point's metadata. *out is
 * zero if the point lacks the topic, and after an error. */
static enum err read_topic_id(struct bucket_call *call, const struct object_id *id, const char *name,
                              struct uuid *out)
{
    struct restore_point point;
    struct free_list free_list;
    struct image *image = NULL;
    struct arena a;

    *out = (struct uuid){0};
    arena_init(&a, call->heap, SIZE_MAX);
    free_list_init(&free_list, call->heap);
    enum err err = point_read(call, id, &a, &point);
    if (!err)
        err = bucket_snapshot_read(call, &point.snapshot, &free_list, &image);
    if (!err) {
        const struct image_topic *topic = image_topic_by_name(image, SLICE(name));

        if (topic && point_find_partition(&point, topic->id, 0))
            *out = topic->id;
        image_unref(image, &free_list);
    }
    free_list_drain(&free_list);
    arena_drop(&a);
    return err;
}

bool backup_topic_lives_on(struct backup_source *s, const char *topic, const struct object_id *older,
                           const struct object_id *newer)
{
    struct uuid before;
    struct uuid after;

    (void)read_topic_id(&s->call, older, topic, &before);
    (void)read_topic_id(&s->call, newer, topic, &after);
    if (uuid_is_zero(after))
        return false;
    return uuid_is_zero(before) || uuid_eq(before, after); /* the older point may be unreadable */
}

/* An empty or damaged receipt names no topics, so the points' snapshots are read, the newest first. */
struct snapshot_search {
    struct tool *t;
    const struct object_id *points;
    int n;
    const char *name;
    /* The highest index so far of a point that has the topic, or is lost and so may have had it; -1 if there
     * is none. */
    atomic_int found;
};

/* Looks for the topic in the i-th newest point, unless a newer point has been found meanwhile. */
static enum err search_snapshot(struct bucket_call *c, void *state, int i)
{
    struct snapshot_search *search = state;
    const int at = search->n - 1 - i;
    int found = search->found;
    struct uuid id;

    if (at <= found)
        return E_OK;
    const enum err err = read_topic_id(c, &search->points[at], search->name, &id);
    /* This loop raises search->found to `at`, unless another thread raises it further. */
    if (!uuid_is_zero(id) || object_is_lost(err))
        while (at > found && !atomic_compare_exchange_weak(&search->found, &found, at))
            continue;
    return object_is_lost(err) ? E_OK : err;
}

static enum err show_search(struct bucket_call *c, void *state, int i)
{
    const struct snapshot_search *search = state;

    if (search->found < 0)
        screen_progress(search->t, "Looking for %s in point %u", search->name,
                        point_number(&search->points[search->n - 1 - i]));
    return E_OK;
}

/* Sets search->newest by reading the snapshots of the points that no receipt covers. */
static enum err search_snapshots(struct backup_source *s, const struct point_ids *points, const char *name,
                                 struct topic_search *search)
{
    struct snapshot_search x = {s->t, points->v, search->n_unknown, name, -1};
    enum err err = search_snapshot(&s->call, &x, 0); /* usually the newest point has the topic */

    if (!err && x.found < 0) {
        err = bucket_run_jobs(&s->call, &(struct bucket_jobs){.n = x.n,
                                                              .at_once = BUCKET_JOBS_AT_ONCE,
                                                              .job = search_snapshot,
                                                              .state = &x,
                                                              .take = show_search});
        screen_progress_end(s->t);
    }
    search->newest = x.found;
    return err;
}

/* Returns the index of the last point that has an earlier topic with the same name as the point `newest` has,
 * or -1. A week has 10,000 points, so only samples are read, and a topic that existed only briefly may be
 * missed. */
static int sample_for_namesake(struct bucket_call *call, const struct object_id *points, int newest,
                               const char *name)
{
    struct uuid newest_id;
    struct uuid older_id = {0};
    int low = newest;

    if (read_topic_id(call, &points[newest], name, &newest_id) != E_OK)
        return -1;
    /* Go back 1, 2, 4 … points, until a point has another topic with this name. */
    for (int back = 1; uuid_is_zero(older_id) || uuid_eq(older_id, newest_id); back *= 2) {
        if (low == 0)
            return -1;
        low = max(newest - back, 0);
        (void)read_topic_id(call, &points[low], name, &older_id);
    }

    /* Bisect for the last point with that topic. The point `low` has it, and the point `high` doesn't. */
    int high = newest;
    while (high - low > 1) {
        const int middle = low + (high - low) / 2;
        struct uuid id;

        (void)read_topic_id(call, &points[middle], name, &id);
        if (uuid_eq(id, older_id))
            low = middle;
        else
            high = middle;
    }
    return low;
}

/* Finds the last points that have a topic called `name`. The receipts usually tell. The points' snapshots are
 * read only for what the receipts leave open. */
static bool search_topic(struct backup_source *s, const struct point_ids *points, const char *name,
                         struct topic_search *out)
{
    enum err err = points_find_topic(&s->call, points, SLICE(name), out);

    if (err || out->n_unknown <= 0)
        return backup_source_check(s, err);
    if (out->newest < 0)
        err = search_snapshots(s, points, name, out);
    if (!err && out->newest >= 0 && out->namesake < 0)
        out->namesake = sample_for_namesake(&s->call, points->v, out->newest, name);
    return backup_source_check(s, err);
}

/* ---- the point to restore ---- */

/* A point that the operator may mean: the best point of one lineage, or of one topic with the wanted name. */
struct candidate {
    const struct object_id *point;
    uint32_t lineage;
    bool is_partial;
    /* The newest point of that lineage or topic. If it isn't `point`, it is partial. */
    const struct object_id *newest;
};

struct candidates {
    VECTOR(struct candidate);
};

/* Adds the newest usable point of the lineage whose index is above `after`, and at most `newest`. If there
 * is no such point, it adds the partial point `newest`. */
static void add_candidate(struct backup_source *s, const struct lineage *l, const char *topic, int after,
                          int newest, struct candidates *to)
{
    const int found = find_usable(s, &l->points, newest);
    bool is_usable = found > after;

    if (is_usable && topic && found < newest) { /* the topic may be younger than that point */
        struct uuid id;
        const enum err err = read_topic_id(&s->call, &l->points.v[found], topic, &id);

        is_usable = backup_source_check(s, object_is_lost(err) ? E_OK : err) && !uuid_is_zero(id);
    }
    *vector_add(&s->t->arena, to) = (struct candidate){.point = &l->points.v[is_usable ? found : newest],
                                                       .lineage = l->number,
                                                       .is_partial = !is_usable,
                                                       .newest = &l->points.v[newest]};
}

/* Adds the lineage's best point with the topic, and the best point with the previous topic of that name. A
 * running producer may have created a deleted topic again, and only the operator knows which of the two is
 * meant. */
static void add_candidates_with_topic(struct backup_source *s, const struct lineage *l, const char *topic,
                                      struct candidates *to)
{
    struct topic_search search;

    if (!search_topic(s, &l->points, topic, &search) || search.newest < 0)
        return;
    add_candidate(s, l, topic, search.namesake, search.newest, to);
    if (search.namesake >= 0)
        add_candidate(s, l, topic, -1, search.namesake, to);
}

static const char *describe_candidate(struct backup_source *s, const struct candidate *c)
{
    struct arena *a = &s->t->arena;
    struct point_summary summary;
    const bool has_size = point_read_summary(&s->call, c->point, &summary) == E_OK && summary.is_known;
    const char *size = "";

    if (has_size)
        size = arena_printf(a, ", topics: %d, records: %s", summary.n_topics,
                            text_of_bytes(a, backup_summary_bytes(&summary)));
    return arena_printf(a, "--point %u   lineage %u, %s%s%s", point_number(c->point), c->lineage,
                        backup_time_text(a, c->point->stamp.ms), size, c->is_partial ? ", partial" : "");
}

/* Fails the command, and explains the choice that the operator has to make with --point. */
static void ask_for_point(struct backup_source *s, const struct candidates *all, const char *topic)
{
    struct tool *t = s->t;
    const struct candidate *newest = &all->v[0];
    const struct candidate *oldest = &all->v[all->n - 1];
    const char *lines = "";

    for (int i = all->n - 1; i >= 0; i--) {
        const struct candidate *c = &all->v[i];
        const struct candidate partial = {c->newest, c->lineage, .is_partial = true};

        lines = arena_printf(&t->arena, "%s\n  %s", lines, describe_candidate(s, c));
        if (c->newest != c->point)
            lines = arena_printf(&t->arena, "%s\n  %s", lines, describe_candidate(s, &partial));
    }
    if (all->n == 1)
        tool_fail(t,
                  "%s only in partial restore points, which may lack records and parts of transactions. The "
                  "newest is:",
                  topic ? arena_printf(&t->arena, "%s is", topic) : "the cluster is");
    else if (newest->lineage == oldest->lineage)
        tool_fail(t,
                  "%s was deleted and created again. --point %u has the topic that existed until %s, and "
                  "--point %u the newest one%s",
                  topic, point_number(oldest->point), backup_time_text(&t->arena, oldest->point->stamp.ms),
                  point_number(newest->point), newest->is_partial ? ", in a partial point" : "");
    else
        tool_fail(t,
                  "%s has several lineages of restore points, because the cluster began anew with the same "
                  "id, or its metadata went "
                  "back in time. Choose one:",
                  bucket_url(s->call.bucket));
    if (all->n == 1 || newest->lineage != oldest->lineage)
        message_warn_lines(t, SLICE(lines));
}

bool backup_find_point_to_restore(struct backup_source *s, const struct folder_points *points,
                                  const char *topic, struct object_id *out)
{
    struct tool *t = s->t;
    struct candidates all = {0};

    if (flag_given(&t->flags, "point"))
        return backup_find_point(s, points, out);
    if (!has_points(s, points))
        return false;
    for (int i = 0; i < points->lineages.n && !t->ended; i++) {
        const struct lineage *l = &points->lineages.v[i];

        if (topic)
            add_candidates_with_topic(s, l, topic, &all);
        else
            add_candidate(s, l, NULL, -1, l->points.n - 1, &all);
    }
    if (t->ended)
        return false;
    if (all.n == 0)
        tool_fail(t, "no restore point in %s has the topic %s; --cluster-id names another cluster",
                  bucket_url(s->call.bucket), topic);
    else if (all.n > 1 || all.v[0].is_partial)
        ask_for_point(s, &all, topic);
    else
        *out = *all.v[0].point;
    return !t->ended;
}
