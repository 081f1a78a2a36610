#include "check_history.h"
#include "metadata/batches.h"
#include "proto/batch.h"
#include "tests/sim/scenario.h"
#include <stdio.h>

enum { VOTERS = 8 };

struct row {
    int64_t base, last;
    int32_t epoch;
    uint64_t hash;
    struct image *image; /* the image after this batch */
};

struct voter_state {
    int64_t known, known_ever;
    int32_t epoch, epoch_ever; /* the last leader's epoch in this run; the highest epoch seen as a voter */
};

struct quorum_history {
    struct sim *sim;
    struct heap *heap;
    struct free_list free_list;
    struct row *rows;
    size_t n, capacity;
    struct raft_check *wire;
    struct qvoters *members;
    int32_t led; /* the newest epoch in which a node became leader */
    struct voter_state voters[VOTERS];
    struct image *empty;
    int64_t elections;
};

struct quorum_history *quorum_history_new(struct sim *s)
{
    struct heap *heap = heap_new(true);
    struct quorum_history *b = heap_alloc(heap, sizeof(*b));

    *b = (struct quorum_history){.sim = s, .heap = heap};
    for (int i = 0; i < VOTERS; i++)
        b->voters[i].known = b->voters[i].known_ever = -1;
    b->members = qvoters_new(s, heap);
    b->wire = raft_check_new(s, heap, b->members);
    free_list_init(&b->free_list, heap);
    b->empty = image_new(&b->free_list);
    image_seal(b->empty);
    return b;
}

void quorum_history_drop(struct quorum_history *b)
{
    heap_drop(b->heap);
}

int64_t quorum_history_end(const struct quorum_history *b)
{
    return b->n ? b->rows[b->n - 1].last + 1 : 0;
}

static int32_t epoch_of(const struct quorum_history *b)
{
    return b->n ? b->rows[b->n - 1].epoch : 0;
}

int64_t quorum_history_known(const struct quorum_history *b, int node)
{
    return b->voters[node].known;
}

int64_t quorum_history_rows(const struct quorum_history *b)
{
    return (int64_t)b->n;
}

int64_t quorum_history_elections(const struct quorum_history *b)
{
    return b->elections;
}

void quorum_history_start(struct quorum_history *b, int node)
{
    b->voters[node].known = -1;
    b->voters[node].epoch = 0;
    raft_check_start(b->wire, node);
}

void quorum_history_disk(struct quorum_history *b, int node, const struct uuid *directory, bool begins_log)
{
    b->voters[node] = (struct voter_state){.known = -1, .known_ever = -1};
    raft_check_new_disk(b->wire, node);
    qvoters_disk(b->members, node, directory, begins_log);
}

/* Returns the row that holds the offset; NULL: none. */
static struct row *row_at(struct quorum_history *b, int64_t offset)
{
    size_t low = 0, high = b->n;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (b->rows[middle].last < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low < b->n && b->rows[low].base <= offset ? &b->rows[low] : NULL;
}

static struct image *image_with(struct quorum_history *b, struct slice batch, bool first)
{
    struct image *before = b->n ? b->rows[b->n - 1].image : b->empty, *draft;
    struct batch_content c;
    struct arena a;
    size_t used;
    enum err err;

    arena_init(&a, b->heap, SIZE_MAX);
    err = batches_read(batch, &a, &c, &used);
    SIM_CHECK(!err && used == batch.len, "a committed batch doesn't read: %s", err_text(err));
    draft = c.is_control ? image_ref(before) : image_draft(before, &b->free_list);
    if (!c.is_control) {
        for (int i = 0; i < c.n; i++)
            image_replay(draft, &b->free_list, &c.records[i]);
        draft->offset = c.last_offset;
        image_seal(draft);
    } else {
        qvoters_batch(b->members, &c, &a, first);
    }
    arena_drop(&a);
    return draft;
}

static void row_add(struct quorum_history *b, const struct batch_view *v, struct slice batch)
{
    struct image *image;

    SIM_CHECK(v->base_offset == quorum_history_end(b), "a gap in front of offset %lld",
              (long long)v->base_offset);
    SIM_CHECK(v->leader_epoch >= epoch_of(b), "epoch %d behind %d", v->leader_epoch, epoch_of(b));
    image = image_with(b, batch, v->leader_epoch != epoch_of(b));
    if (b->n == b->capacity) {
        b->capacity = b->capacity ? 2 * b->capacity : 256;
        b->rows = heap_resize(b->heap, b->rows, b->capacity * sizeof(b->rows[0]));
    }
    b->rows[b->n++] = (struct row){.base = v->base_offset,
                                   .last = v->last_offset,
                                   .epoch = v->leader_epoch,
                                   .hash = sim_hash(batch),
                                   .image = image};
}

static void know(struct quorum_history *b, int node, int64_t end)
{
    struct voter_state *v = &b->voters[node];

    v->known = end;
    if (end > v->known_ever)
        v->known_ever = end;
}

void quorum_history_committed(struct quorum_history *b, int node, struct slice batch)
{
    struct batch_view v;
    struct row *row;
    enum err err = batch_view(batch, &v);

    SIM_CHECK(!err && v.len == batch.len, "node %d was given an invalid committed batch", node);
    SIM_CHECK(b->voters[node].known == v.base_offset,
              "node %d knows commits up to %lld, but its next batch is at %lld", node,
              (long long)b->voters[node].known, (long long)v.base_offset);
    row = row_at(b, v.base_offset);
    if (row)
        SIM_CHECK(row->base == v.base_offset && row->last == v.last_offset && row->epoch == v.leader_epoch &&
                      row->hash == sim_hash(batch),
                  "node %d has another batch at %lld, of epoch %d and not of %d", node,
                  (long long)v.base_offset, v.leader_epoch, row->epoch);
    else
        row_add(b, &v, batch);
    know(b, node, v.last_offset + 1);
}

/* ---- images ---- */

struct log_files {
    struct quorum_history *b;
    int64_t up_to;
};

/* Adds a committed batch that no node has reported, from the log of a node whose image includes it. */
static void forgotten(void *arg, const struct batch_view *v)
{
    struct log_files *f = arg;

    if (quorum_history_end(f->b) < f->up_to && v->base_offset == quorum_history_end(f->b))
        row_add(f->b, v, slice_of(v->p, v->len));
}

struct sole_voter {
    struct log_files files;
    int node;
};

static void find_sole_voter(void *arg, const struct batch_view *v)
{
    struct sole_voter *s = arg;
    struct batch_content c;
    struct arena a;
    size_t used;

    arena_init(&a, s->files.b->heap, SIZE_MAX);
    if (batches_read(slice_of(v->p, v->len), &a, &c, &used) == E_OK && qvoters_leaves_only(&c, &a, s->node))
        s->files.up_to = v->last_offset + 1;
    arena_drop(&a);
}

/* A configuration with one voter has committed once it is in that voter's log. If the voter crashes at that moment, it notifies the
 * removed node after its restart, before it has reported the commit. */
static void add_commits_of_sole_voters(struct quorum_history *b)
{
    for (int node = 1; node < VOTERS; node++) {
        struct sole_voter s = {.files = {.b = b}, .node = node};

        if (b->voters[node].known >= 0 || !sim_up(b->sim, node))
            continue;
        (void)qdisk_batches(b->sim, node, find_sole_voter, &s);
        (void)qdisk_batches(b->sim, node, forgotten, &s.files);
    }
}

void quorum_history_removed(struct quorum_history *b, int node)
{
    if (!qvoters_was_removed(b->members, node))
        add_commits_of_sole_voters(b);
    qvoters_removed(b->members, node);
    b->voters[node].known_ever = -1;
}

void quorum_history_image(struct quorum_history *b, int node, const struct image *image, struct heap *h)
{
    struct voter_state *v = &b->voters[node];
    struct log_files files = {b, image->offset + 1};
    struct row *row;

    if (image->offset + 1 > quorum_history_end(b))
        (void)qdisk_batches(b->sim, node, forgotten, &files);
    SIM_CHECK(image->offset + 1 <= quorum_history_end(b),
              "node %d has an image of %lld, beyond what has committed (%lld)", node,
              (long long)image->offset, (long long)quorum_history_end(b));
    SIM_CHECK(v->known < image->offset + 1, "node %d goes back from %lld to an image of %lld", node,
              (long long)v->known, (long long)image->offset);
    SIM_CHECK(v->known_ever <= image->offset + 1,
              "node %d knew commits up to %lld but starts with an image of %lld", node,
              (long long)v->known_ever, (long long)image->offset);
    row = row_at(b, image->offset);
    SIM_CHECK(image_hash(image, h) == image_hash(row ? row->image : b->empty, b->heap),
              "node %d has another image of %lld", node, (long long)image->offset);
    know(b, node, image->offset + 1);
}

void quorum_history_check_end(struct quorum_history *b, int node, const struct image *image, struct heap *h)
{
    SIM_CHECK(b->voters[node].known == quorum_history_end(b), "node %d knows %lld of %lld", node,
              (long long)b->voters[node].known, (long long)quorum_history_end(b));
    SIM_CHECK(image_hash(image, h) == image_hash(b->rows[b->n - 1].image, b->heap),
              "node %d has another image in the end", node);
}

/* ---- leaders ---- */

void quorum_history_leader(struct quorum_history *b, int node, int leader, int32_t epoch, bool self,
                           int64_t next_offset, bool observes)
{
    struct voter_state *v = &b->voters[node];

    SIM_CHECK(v->known >= 0, "node %d is notified of a leader before its image is loaded", node);
    SIM_CHECK(epoch >= (observes ? v->epoch : v->epoch_ever), "node %d goes back from epoch %d to %d", node,
              observes ? v->epoch : v->epoch_ever, epoch);
    SIM_CHECK(!self || leader == node, "node %d is notified that it leads, but the leader is %d", node,
              leader);
    if (leader > 0)
        v->epoch = epoch;
    v->epoch_ever = observes ? v->epoch_ever : epoch;
    if (leader > 0 && !(observes && leader == node)) /* an observer may learn that it led before a restart */
        raft_check_leads(b->wire, node, leader, epoch);
    if (!self)
        return;
    for (size_t i = b->n; i > 0 && b->rows[i - 1].last >= v->known; i--)
        SIM_CHECK(b->rows[i - 1].epoch > epoch,
                  "node %d leads epoch %d and knows %lld of %lld that had committed", node, epoch,
                  (long long)v->known, (long long)quorum_history_end(b));
    SIM_CHECK(next_offset >= v->known, "node %d leads from %lld, behind %lld that had committed", node,
              (long long)next_offset, (long long)v->known);
    b->elections += epoch > b->led;
    b->led = max(epoch, b->led);
}

struct raft_check *quorum_history_wire(struct quorum_history *b)
{
    return b->wire;
}

struct qvoters *quorum_history_voters(struct quorum_history *b)
{
    return b->members;
}

/* ---- disks ---- */

struct disk_walk {
    struct quorum_history *b;
    int node;
    int64_t known, end;
};

static void disk_batch(void *arg, const struct batch_view *v)
{
    struct disk_walk *w = arg;
    const struct row *row = row_at(w->b, v->base_offset);

    w->end = v->last_offset + 1;
    if (v->base_offset >= w->known)
        return;
    SIM_CHECK(row && row->base == v->base_offset && row->epoch == v->leader_epoch &&
                  row->hash == sim_hash(slice_of(v->p, v->len)),
              "node %d knew commits up to %lld, but its disk has another batch at %lld", w->node,
              (long long)w->known, (long long)v->base_offset);
}

bool quorum_history_check_disk(struct quorum_history *b, int node)
{
    struct disk_walk w = {.b = b, .node = node, .known = b->voters[node].known_ever};
    int64_t checkpoint = qdisk_checkpoint(b->sim, node);

    bool torn;

    raft_check_disk(b->wire, node);
    torn = qdisk_batches(b->sim, node, disk_batch, &w);
    SIM_CHECK(w.known < 0 || w.end >= w.known || checkpoint >= w.known,
              "node %d knew commits up to %lld, but its disk has a log up to %lld, a checkpoint of %lld",
              node, (long long)w.known, (long long)w.end, (long long)checkpoint);
    return torn;
}
