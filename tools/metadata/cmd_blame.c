/* `weir metadata blame`: every change of one topic, partition, broker or setting, with the record that made
 * it. */
#include "tools/metadata/blame.h"
#include "tools/metadata/cmd_metadata.h"
#include "tools/metadata/words.h"

const struct flag flags_metadata_blame[] = {FLAGS_METADATA, {0}};

struct blame {
    struct tool *t;
    struct meta_target target;
    /* The record whose changes are printed. It is NULL while those of a snapshot, `image`, are printed. */
    const struct meta_item *item;
    const struct image *image;
    int printed;
};

static void print_change(void *arg, const struct meta_change *c)
{
    struct blame *b = arg;
    struct rows *r = &b->t->rows;
    int64_t offset = b->item ? b->item->offset : b->image->offset;
    int64_t ms = b->item ? b->item->time_ms : b->image->append_ms;
    int32_t epoch = b->item ? b->item->epoch : b->image->epoch;
    char time[MOMENT_TEXT_LEN + 1];

    if (strcmp(c->kind, "partition") == 0 && !meta_targets_partition_name(&b->target, c->subject))
        return; /* the record also changed another partition */
    b->printed++;
    row_begin(r, NULL);
    row_int(r, "offset", offset);
    row_int(r, "epoch", epoch);
    row_int(r, "timestamp", ms);
    row_bool(r, "snapshot", !b->item);
    meta_add_change_fields(r, c);
    row_label(r, "timestamp", "%s", moment_format(ms, time));
    row_label(r, "snapshot", "%s", b->item ? "" : "by ");
    row_print(r, "{snapshot}{offset}  epoch {epoch}  {timestamp}  {words}\n");
    row_end(r);
    tool_flush_if_full(b->t);
}

static bool affects_target(struct blame *b, struct meta_walk *w, const struct meta_item *i)
{
    struct meta_record r;

    return meta_item_record(i, &w->reader.arena, &r) && meta_record_affects(&b->target, w->state.draft, &r);
}

/* Applies the next record, and prints how the images before and after it differ. */
static bool apply_and_print(struct blame *b, struct meta_walk *w)
{
    struct meta_state *s = &w->state;
    struct meta_item item = *b->item;
    struct image *before = s->draft;

    image_seal(before);
    s->draft = image_draft(before, &s->free_list);
    const bool ok = meta_walk_apply(w);
    b->item = &item;
    if (ok)
        meta_report_changes(before, s->draft, b->t->heap, print_change, b);
    b->item = NULL;
    image_unref(before, &s->free_list);
    return ok;
}

/* Prints the target's state in the oldest snapshot, because the log before that snapshot has been deleted.
 * The snapshot is rebuilt record by record, and each record that concerns the target is shown as a change. */
static void snapshot_print(struct blame *b, const struct image *i)
{
    struct image_records all = image_records(i);
    struct free_list g;
    struct meta_record r;
    struct image *draft;

    free_list_init(&g, b->t->heap);
    b->image = i;
    for (draft = image_new(&g); image_records_next(&all, &r);) {
        struct image *before = draft;

        if (!meta_record_affects(&b->target, i, &r)) {
            image_replay(draft, &g, &r);
            continue;
        }
        image_seal(before);
        draft = image_draft(before, &g);
        image_replay(draft, &g, &r);
        meta_report_changes(before, draft, b->t->heap, print_change, b);
        image_unref(before, &g);
    }
    image_unref(draft, &g);
    free_list_drain(&g);
}

void cmd_metadata_blame(struct tool *t)
{
    struct blame b = {.t = t};
    int words = meta_index_after_path(t);
    struct meta_location p;
    struct meta_walk w;

    if (!meta_open(t, &p))
        return;
    if (t->flags.n_rest <= words) {
        tool_usage(t, "after the path, name a topic, TOPIC-PARTITION, a broker's id or a setting");
        return;
    }
    b.target = meta_target(t->flags.rest[words]);
    if (!meta_walk_open(&w, t, &p, META_END, p.n_logs > 0))
        return;
    if (w.state.header)
        snapshot_print(&b, w.state.draft);
    while ((b.item = meta_walk_peek(&w, META_END))) {
        bool ok;

        if (affects_target(&b, &w, b.item))
            ok = apply_and_print(&b, &w);
        else
            ok = meta_walk_apply(&w);
        if (!ok)
            break;
    }
    if (!t->ended && b.printed == 0)
        tool_fail(t, "nothing here concerns %s: no topic, partition, broker or setting of that name",
                  t->flags.rest[words]);
    meta_walk_close(&w);
}
