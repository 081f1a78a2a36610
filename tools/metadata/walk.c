#include "tools/metadata/walk.h"
#include <inttypes.h>

const char *meta_load_checkpoint(struct tool *t, const struct meta_file *f, struct meta_state *s)
{
    struct meta_reader r;
    struct meta_item i;
    const char *why = NULL;

    s->header_ms = -1;
    meta_reader_open(&r, t, meta_open_files(t, f, 1, 0));
    while (!why && meta_reader_next(&r, &i)) {
        if (s->footer)
            why = "there are records after the footer";
        else
            why = meta_state_apply(s, &i, &r.arena);
        if (!why && !s->header)
            why = "it doesn't begin with a snapshot's header";
        if (why)
            why = arena_printf(&t->arena, "%s: %s", meta_item_where(&i, &r.arena), why);
    }
    if (!why)
        why = r.why;
    if (!why && !s->footer)
        why = arena_printf(&t->arena, "%s: the footer is missing, so the file is incomplete", f->path);
    meta_reader_close(&r);
    s->draft->offset = f->offset - 1;
    s->draft->epoch = f->epoch;
    s->draft->append_ms = s->header_ms;
    return why;
}

/* ---- choosing the checkpoint to start from ---- */

/* Returns the time of a checkpoint's last record, from its header, or INT64_MAX if that can't be read. */
static int64_t checkpoint_ms(struct tool *t, const struct meta_file *f)
{
    struct meta_state s;
    struct meta_reader r;
    struct meta_item i;
    int64_t ms = INT64_MAX;

    meta_state_init(&s, t->heap);
    meta_reader_open(&r, t, meta_open_files(t, f, 1, 0));
    if (meta_reader_next(&r, &i) && !meta_state_apply(&s, &i, &r.arena) && s.header)
        ms = s.header_ms;
    meta_reader_close(&r);
    meta_state_drop(&s);
    return ms;
}

static bool is_checkpoint_at_or_before(struct tool *t, const struct meta_file *f, struct meta_point point)
{
    return point.kind == META_OFFSET ? f->offset - 1 <= point.value : checkpoint_ms(t, f) <= point.value;
}

/* Loads a checkpoint into the walk's state. If the checkpoint is unusable, warns, empties the state again,
 * and returns false. */
static bool load_checkpoint(struct meta_walk *w, const struct meta_file *f)
{
    const char *why = meta_load_checkpoint(w->t, f, &w->state);

    if (!why)
        return true;
    tool_warn(w->t, "%s", why);
    meta_state_drop(&w->state);
    meta_state_init(&w->state, w->t->heap);
    return false;
}

/* Loads the newest usable checkpoint that isn't after `point`. Returns the offset after it, or -1 if there is
 * none. */
static int64_t load_newest(struct meta_walk *w, struct meta_point point)
{
    const struct meta_location *p = w->place;

    for (int i = p->n_checkpoints - 1; i >= 0; i--)
        if (is_checkpoint_at_or_before(w->t, &p->checkpoints[i], point) &&
            load_checkpoint(w, &p->checkpoints[i]))
            return p->checkpoints[i].offset;
    return -1;
}

/* Loads the oldest usable checkpoint from which the log continues. Returns the offset after it, or -1 if
 * there is none. */
static int64_t load_oldest_checkpoint(struct meta_walk *w)
{
    const struct meta_location *p = w->place;
    int64_t first = p->n_logs ? p->logs[0].offset : 0;

    for (int i = 0; i < p->n_checkpoints; i++)
        if (p->checkpoints[i].offset >= first && load_checkpoint(w, &p->checkpoints[i]))
            return p->checkpoints[i].offset;
    return -1;
}

bool meta_walk_open(struct meta_walk *w, struct tool *t, const struct meta_location *place,
                    struct meta_point point, bool oldest)
{
    const int64_t first = place->n_logs ? place->logs[0].offset : -1;
    int64_t from = -1;

    *w = (struct meta_walk){.t = t, .place = place};
    meta_state_init(&w->state, t->heap);
    if (!oldest)
        from = load_newest(w, point);
    else if (first != 0) /* a log that begins at 0 needs no checkpoint */
        from = load_oldest_checkpoint(w);
    from = max(from, 0);
    meta_reader_open(&w->reader, t, meta_open_files(t, place->logs, place->n_logs, from));
    if (first < 0 && !w->state.header)
        tool_fail(t, "%s: there is no readable snapshot up to that point", place->path);
    else if (first > from)
        tool_fail(t,
                  "%s: the log begins at offset %" PRId64 ", and there is no snapshot of the state before it",
                  place->path, first);
    if (t->ended)
        meta_walk_close(w);
    return !t->ended;
}

void meta_walk_close(struct meta_walk *w)
{
    meta_reader_close(&w->reader);
    meta_state_drop(&w->state);
}

/* ---- applying records ---- */

/* An incomplete batch at the end of the last file is only a warning, because a node may be writing it. */
static void read_error_report(struct meta_walk *w)
{
    const char *last = w->place->n_logs ? w->place->logs[w->place->n_logs - 1].path : "";

    if (w->reader.torn && strcmp(last, w->reader.batch.where) == 0)
        tool_warn(w->t, "%s (being written at this moment, or truncated)", w->reader.why);
    else
        tool_fail(w->t, "%s", w->reader.why);
}

/* Reads the next record. Skips those that the state has already, because a checkpoint may end inside a
 * batch. */
static void record_read_next(struct meta_walk *w)
{
    int64_t next = w->state.draft->offset + 1;

    w->ended = !meta_reader_next(&w->reader, &w->held);
    if (w->ended && w->reader.why)
        read_error_report(w);
    w->holds = !w->ended && w->held.offset >= next;
    if (w->holds && w->held.offset > next) {
        w->ended = true;
        tool_fail(w->t, "%s: offset %" PRId64 " was expected here; the records in between are missing",
                  meta_item_where(&w->held, &w->reader.arena), next);
    }
}

const struct meta_item *meta_walk_peek(struct meta_walk *w, struct meta_point point)
{
    while (!w->holds && !w->ended)
        record_read_next(w);
    if (w->ended)
        return NULL;
    const int64_t reached = point.kind == META_OFFSET ? w->held.offset : w->held.time_ms;
    return reached > point.value ? NULL : &w->held;
}

bool meta_walk_apply(struct meta_walk *w)
{
    const char *why = meta_state_apply(&w->state, &w->held, &w->reader.arena);

    w->holds = false;
    if (why)
        tool_fail(w->t, "%s: %s", meta_item_where(&w->held, &w->reader.arena), why);
    return !why;
}

struct image *meta_walk_to(struct meta_walk *w, struct meta_point point)
{
    while (meta_walk_peek(w, point))
        if (!meta_walk_apply(w))
            return NULL;
    return w->t->ended ? NULL : meta_state_image(&w->state);
}
