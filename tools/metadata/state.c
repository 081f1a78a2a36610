#include "tools/metadata/state.h"
#include "proto/schema/SnapshotHeaderRecord.h"

enum { FREE_LIST_STEP = 1000 };

void meta_state_init(struct meta_state *s, struct heap *h)
{
    *s = (struct meta_state){0};
    free_list_init(&s->free_list, h);
    s->draft = image_new(&s->free_list);
}

void meta_state_drop(struct meta_state *s)
{
    image_unref(s->draft, &s->free_list);
    free_list_drain(&s->free_list);
}

/* Returns the current image, and continues with a new draft of it. */
static struct image *seal_and_continue(struct meta_state *s)
{
    struct image *now = s->draft;

    image_seal(now);
    s->draft = image_draft(now, &s->free_list);
    return now;
}

struct image *meta_state_image(struct meta_state *s)
{
    return s->draft->before ? image_ref(s->draft->before) : seal_and_continue(s);
}

/* ---- records ---- */

static const char *apply_data(struct meta_state *s, const struct meta_item *i, struct arena *a)
{
    struct meta_record r;

    if (!meta_item_record(i, a, &r))
        return NULL;
    const char *why = image_check_record(s->draft, &r, a);
    if (!why)
        image_replay(s->draft, &s->free_list, &r);
    return why;
}

/* Notes a snapshot's header and footer. The header has the time of the last record that the snapshot
 * includes. */
static const char *apply_control(struct meta_state *s, const struct meta_item *i, struct arena *a)
{
    struct SnapshotHeaderRecord head;

    if (meta_control_type(i) == CONTROL_SNAPSHOT_FOOTER)
        s->footer = true;
    if (meta_control_type(i) != CONTROL_SNAPSHOT_HEADER)
        return NULL;
    if (proto_decode(&SnapshotHeaderRecord_type, 0, i->value, a, &head))
        return "the snapshot's header can't be decoded";
    s->header = true;
    s->header_ms = head.last_contained_log_timestamp;
    return NULL;
}

const char *meta_state_apply(struct meta_state *s, const struct meta_item *i, struct arena *a)
{
    const char *why = i->is_control ? apply_control(s, i, a) : apply_data(s, i, a);

    if (why)
        return why;
    s->draft->offset = i->offset;
    s->draft->epoch = i->epoch;
    s->draft->append_ms = i->time_ms;
    (void)free_list_free_some(&s->free_list, FREE_LIST_STEP);
    return NULL;
}
