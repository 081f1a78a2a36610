/* See decisions.h. */
#include "decisions.h"
#include "broker/control/controller/control_internal.h"
#include "tests/sim/damage/cluster_watch.h"
#include "tests/sim/scenario.h"

static void commit_first(struct decisions *d)
{
    const struct decision *first = &d->uncommitted.v[0];

    for (int i = 0; i < first->batch.n; i++) {
        d->on_record(d, first, &first->batch.records[i]);
        image_replay(d->image, &d->free_list, &first->batch.records[i]);
    }
    vector_remove(&d->uncommitted, 0, 1);
}

/* Its image tells how many of its predecessor's last batches have committed. */
static void change_controller(struct decisions *d, int node, const struct control *c)
{
    while (!image_equal(d->image, ctl_image(c->ctl), d->arena.heap)) {
        SIM_CHECK(d->uncommitted.n > 0, "controller %d begins with metadata that nobody has decided", node);
        commit_first(d);
    }
    d->uncommitted.n = 0;
    d->controller = node;
    d->epoch = ctl_image(c->ctl)->epoch;
    d->proposed = ctl_image(c->ctl)->offset;
}

static const struct quorum_entry *find_next_proposal(const struct decisions *d, const struct control *c)
{
    const struct quorum_entry *next = NULL;
    struct batch_view v;

    for (const struct flight *f = c->flight; f < c->flight + CTL_FLIGHT_MAX; f++)
        if (f->entry.base_offset > d->proposed && (!next || f->entry.base_offset < next->base_offset) &&
            batch_view(f->entry.bytes, &v) == E_OK && v.leader_epoch == d->epoch)
            next = &f->entry;
    return next;
}

static void follow_controller(struct decisions *d, const struct control *c)
{
    size_t used;

    for (const struct quorum_entry *e; (e = find_next_proposal(d, c)); d->proposed = e->last_offset) {
        struct decision *next = vector_add(&d->arena, &d->uncommitted);

        next->ns = sim_now(d->s);
        SIM_CHECK(batches_read(arena_copy(&d->arena, e->bytes), &d->arena, &next->batch, &used) == E_OK,
                  "the metadata at %lld can't be decoded", (long long)e->base_offset);
    }
    while (d->uncommitted.n > 0 && d->uncommitted.v[0].batch.last_offset <= ctl_image(c->ctl)->offset)
        commit_first(d);
}

static void after_event(struct sim_watcher *w)
{
    struct decisions *d = container_of(w, struct decisions, watcher);

    for (int node = 1; node <= VIEW_VOTERS; node++) {
        const struct control *c = sim_up(d->s, node) ? weir_node_control(d->nodes[node]) : NULL;

        if (!c || !c->leads)
            continue;
        if (ctl_image(c->ctl)->epoch > d->epoch)
            change_controller(d, node, c);
        if (node == d->controller)
            follow_controller(d, c);
    }
}

void decisions_follow(struct decisions *d, struct heap *heap)
{
    arena_init(&d->arena, heap, SIZE_MAX);
    free_list_init(&d->free_list, heap);
    d->image = image_new(&d->free_list);
    d->watcher.after_event = after_event;
    sim_watch(d->s, &d->watcher);
}

void decisions_end(struct decisions *d)
{
    list_remove(&d->watcher.link);
}
