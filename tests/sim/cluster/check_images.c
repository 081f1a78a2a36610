#include "check_images.h"
#include "base/check.h"
#include "tests/sim/quorum/disk_reader.h"
#include "tests/sim/scenario.h"
#include <stdio.h>

struct row {
    int64_t base, last;
    int32_t epoch;
    uint64_t hash;
};

struct node_state {
    int64_t image, image_ever; /* offsets; -1: none */
    int32_t epoch;
    uint64_t run_number;
};

struct lead {
    int leader; /* 0: unknown */
    uint64_t run_number;
};

struct metadata_check {
    struct sim *sim;
    struct heap *heap;
    int voters, n;
    struct row *rows;
    size_t n_rows, rows_capacity;
    uint64_t *images; /* by offset: the hash of the image; 0: unknown */
    size_t images_capacity;
    struct lead *leads; /* by epoch */
    size_t leads_capacity;
    int32_t led;
    struct node_state nodes[MODEL_NODES];
    struct model model;
    struct metadata_check_seen seen;
};

struct metadata_check *metadata_check_new(struct sim *s, int voters, int n)
{
    struct heap *heap = heap_new(true);
    struct metadata_check *b = heap_alloc(heap, sizeof(*b));

    ASSERT(n < MODEL_NODES);
    *b = (struct metadata_check){.sim = s, .heap = heap, .voters = voters, .n = n};
    for (int i = 0; i < MODEL_NODES; i++)
        b->nodes[i].image = b->nodes[i].image_ever = -1;
    model_init(&b->model, heap);
    return b;
}

void metadata_check_drop(struct metadata_check *b)
{
    heap_drop(b->heap);
}

void metadata_check_node_started(struct metadata_check *b, int node)
{
    b->nodes[node].image = -1;
    b->nodes[node].run_number++;
}

void metadata_check_new_disk(struct metadata_check *b, int node)
{
    b->nodes[node].image = b->nodes[node].image_ever = -1;
    b->nodes[node].epoch = 0;
}

int64_t metadata_check_end(const struct metadata_check *b)
{
    return b->n_rows ? b->rows[b->n_rows - 1].last + 1 : 0;
}

int64_t metadata_check_image(const struct metadata_check *b, int node)
{
    return b->nodes[node].image;
}

const struct model *metadata_check_model(const struct metadata_check *b)
{
    return &b->model;
}

const struct metadata_check_seen *metadata_check_seen(const struct metadata_check *b)
{
    return &b->seen;
}

int metadata_check_leader(const struct metadata_check *b)
{
    return b->led ? b->leads[b->led].leader : 0;
}

/* Grows an array so that it has element `at`. New elements are zero. */
static void *reach(struct metadata_check *b, void *v, size_t *capacity, size_t at, size_t size)
{
    size_t before = *capacity;

    if (at < before)
        return v;
    *capacity = at < 256 ? 512 : 2 * at;
    v = heap_resize(b->heap, v, *capacity * size);
    memset((char *)v + before * size, 0, (*capacity - before) * size);
    return v;
}

/* ---- committed batches ---- */

static uint64_t hash_of(const struct batch_view *v)
{
    return sim_hash(slice_of(v->p, v->len));
}

static const struct row *row_at(const struct metadata_check *b, int64_t offset)
{
    size_t low = 0, high = b->n_rows;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (b->rows[middle].last < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low < b->n_rows && b->rows[low].base <= offset ? &b->rows[low] : NULL;
}

static void row_add(struct metadata_check *b, const struct row *row, struct slice bytes)
{
    int32_t epoch = b->n_rows ? b->rows[b->n_rows - 1].epoch : 0;
    struct batch_content c;
    struct arena a;
    size_t used;

    SIM_CHECK(row->epoch >= epoch, "epoch %d behind %d at offset %lld", row->epoch, epoch,
              (long long)row->base);
    arena_init(&a, b->heap, SIZE_MAX);
    SIM_CHECK(batches_read(bytes, &a, &c, &used) == E_OK && used == bytes.len,
              "the committed batch at %lld can't be decoded", (long long)row->base);
    model_batch(&b->model, &c);
    arena_drop(&a);
    if (b->n_rows == b->rows_capacity) {
        b->rows_capacity = b->rows_capacity ? 2 * b->rows_capacity : 256;
        b->rows = heap_resize(b->heap, b->rows, b->rows_capacity * sizeof(b->rows[0]));
    }
    b->rows[b->n_rows++] = *row;
}

/* A batch that disks hold beyond the known committed ones. Different batches at one offset are different candidates. */
struct candidate {
    struct row row;
    struct slice bytes;
    int disks;
};

struct search {
    struct metadata_check *b;
    struct arena arena;
    struct candidate *v;
    int n, capacity;
    int64_t from, to;
};

static void candidate_found(void *arg, const struct batch_view *v)
{
    struct search *x = arg;
    struct row row = {v->base_offset, v->last_offset, v->leader_epoch, 0};
    int i;

    if (v->base_offset > x->to)
        return;
    row.hash = hash_of(v);
    for (i = 0; i < x->n; i++)
        if (x->v[i].row.base == row.base && x->v[i].row.hash == row.hash && x->v[i].row.last == row.last)
            break;
    if (i == x->n) {
        if (x->n == x->capacity) {
            x->capacity = x->capacity ? 2 * x->capacity : 16;
            x->v = heap_resize(x->b->heap, x->v, (size_t)x->capacity * sizeof(x->v[0]));
        }
        x->v[x->n++] = (struct candidate){.row = row, .bytes = arena_copy(&x->arena, slice_of(v->p, v->len))};
    }
    x->v[i].disks++;
}

/* A node has published an image of offset `to`, so a majority of the disks must have the batches up to there. Adds them to the rows. */
static void rows_learn(struct metadata_check *b, int node, int64_t to)
{
    struct search x = {.b = b, .from = metadata_check_end(b), .to = to};

    arena_init(&x.arena, b->heap, SIZE_MAX);
    for (int i = 1; i <= b->voters; i++)
        qdisk_batches_from(b->sim, i, x.from, candidate_found, &x);
    while (metadata_check_end(b) <= to) {
        int64_t at = metadata_check_end(b);
        int i = 0;

        while (i < x.n && (x.v[i].row.base != at || 2 * x.v[i].disks <= b->voters))
            i++;
        SIM_CHECK(i < x.n, "node %d shows an image of %lld, and no majority of the disks has offset %lld",
                  node, (long long)to, (long long)at);
        row_add(b, &x.v[i].row, x.v[i].bytes);
    }
    heap_free(b->heap, x.v);
    arena_drop(&x.arena);
}

/* ---- log lines of the nodes ---- */

static void on_image_line(struct metadata_check *b, int node, int64_t offset, uint64_t hash)
{
    struct node_state *n = &b->nodes[node];

    SIM_CHECK(offset >= n->image, "node %d goes back from an image of %lld to %lld", node,
              (long long)n->image, (long long)offset);
    SIM_CHECK(n->image >= 0 || offset >= n->image_ever,
              "node %d showed an image of %lld, but restarts with %lld", node, (long long)n->image_ever,
              (long long)offset);
    n->image = offset;
    if (offset < 0)
        return;
    if (offset > n->image_ever)
        n->image_ever = offset;
    if (offset >= metadata_check_end(b))
        rows_learn(b, node, offset);
    b->images = reach(b, b->images, &b->images_capacity, (size_t)offset, sizeof(b->images[0]));
    SIM_CHECK(b->images[offset] == 0 || b->images[offset] == hash,
              "node %d: its image of %lld is %016llx, another node's was %016llx", node, (long long)offset,
              (unsigned long long)hash, (unsigned long long)b->images[offset]);
    b->images[offset] = hash;
    b->seen.images++;
}

static struct lead *on_leader_line(struct metadata_check *b, int node, int leader, int32_t epoch)
{
    struct lead *l;

    SIM_CHECK(epoch >= 0 && epoch < 1000000 && leader > 0 && leader <= b->voters,
              "node %d: %d leads epoch %d", node, leader, epoch);
    SIM_CHECK(epoch >= b->nodes[node].epoch, "node %d goes back from epoch %d to %d", node,
              b->nodes[node].epoch, epoch);
    b->nodes[node].epoch = epoch;
    b->leads = reach(b, b->leads, &b->leads_capacity, (size_t)epoch, sizeof(b->leads[0]));
    l = &b->leads[epoch];
    SIM_CHECK(l->leader == 0 || l->leader == leader, "epoch %d: node %d says that %d leads, and %d did",
              epoch, node, leader, l->leader);
    l->leader = leader;
    return l;
}

static void on_self_leader_line(struct metadata_check *b, int node, int32_t epoch, int64_t next)
{
    struct lead *l = on_leader_line(b, node, node, epoch);
    const struct row *last = b->n_rows ? &b->rows[b->n_rows - 1] : NULL;

    SIM_CHECK(l->run_number == 0 || l->run_number == b->nodes[node].run_number,
              "node %d leads epoch %d again after a restart", node, epoch);
    l->run_number = b->nodes[node].run_number;
    SIM_CHECK(!last || last->epoch > epoch || next > last->last,
              "node %d leads epoch %d from %lld, and %lld has committed in epoch %d", node, epoch,
              (long long)next, (long long)last->last, last->epoch);
    b->seen.elections += epoch > b->led;
    b->led = max(epoch, b->led);
}

void metadata_check_line(void *history, int node, struct slice line)
{
    struct metadata_check *b = history;
    char text[400];
    const char *at;
    long long offset, next;
    unsigned long long hash;
    int leader, epoch;

    if (node > b->n)
        return;
    snprintf(text, sizeof(text), "%.*s", STR(line));
    at = strstr(text, "] ");
    if (!at)
        return;
    at += 2;
    if (sscanf(at, "image of offset %lld, hash %llx", &offset, &hash) == 2)
        on_image_line(b, node, offset, hash);
    else if (sscanf(at, "this node leads the metadata in epoch %d; the next offset is %lld", &epoch, &next) ==
             2)
        on_self_leader_line(b, node, epoch, next);
    else if (sscanf(at, "node %d leads the metadata in epoch %d", &leader, &epoch) == 2) {
        (void)on_leader_line(b, node, leader, epoch);
        b->seen.follows++;
    }
    b->seen.snapshots += strncmp(at, "metadata: wrote the snapshot", 28) == 0;
    b->seen.installs += strncmp(at, "metadata: installed the snapshot", 32) == 0;
    b->seen.copies += node > b->voters && strncmp(at, "metadata: installed the snapshot", 32) == 0;
    b->seen.truncations += strstr(at, "the later records were never committed") != NULL;
    b->seen.dead += strstr(at, "its connections have closed and its port refuses") != NULL;
}

bool metadata_check_agree(const struct metadata_check *b)
{
    for (int i = 1; i <= b->n; i++)
        if (b->nodes[i].image < b->model.offset)
            return false;
    return true;
}

/* ---- disks ---- */

struct disk_walk {
    struct metadata_check *b;
    int node;
    int64_t up_to, end;
    uint32_t *held; /* for each row, a bit set of the nodes that have it; may be NULL */
};

static void disk_batch(void *arg, const struct batch_view *v)
{
    struct disk_walk *w = arg;
    const struct row *row = row_at(w->b, v->base_offset);
    bool same = row && row->base == v->base_offset && row->last == v->last_offset && row->hash == hash_of(v);

    w->end = v->last_offset + 1;
    if (same && w->held)
        w->held[row - w->b->rows] |= 1u << w->node;
    SIM_CHECK(same || v->base_offset > w->up_to,
              "node %d showed an image of %lld, and its disk has another batch at %lld, of epoch %d", w->node,
              (long long)w->up_to, (long long)v->base_offset, v->leader_epoch);
}

bool metadata_check_disk(struct metadata_check *b, int node)
{
    struct disk_walk w = {.b = b, .node = node, .up_to = b->nodes[node].image_ever};
    int64_t checkpoint = qdisk_checkpoint(b->sim, node);
    bool torn = qdisk_batches(b->sim, node, disk_batch, &w);

    SIM_CHECK(w.end > w.up_to || checkpoint > w.up_to || w.up_to < 0,
              "node %d showed an image of %lld, and its disk has a log up to %lld, a checkpoint of %lld",
              node, (long long)w.up_to, (long long)w.end, (long long)checkpoint);
    return torn;
}

void metadata_check_majority(struct metadata_check *b)
{
    uint32_t *held = heap_array(b->heap, uint32_t, b->n_rows + 1);

    for (int i = 1; i <= b->voters; i++) {
        struct disk_walk w = {.b = b, .node = i, .up_to = b->nodes[i].image_ever, .held = held};
        int64_t checkpoint = qdisk_checkpoint(b->sim, i);

        (void)qdisk_batches(b->sim, i, disk_batch, &w);
        for (size_t k = 0; k < b->n_rows && b->rows[k].last < checkpoint; k++)
            held[k] |= 1u << i; /* the checkpoint covers it, even if the log doesn't */
    }
    for (size_t k = 0; k < b->n_rows; k++)
        SIM_CHECK(2 * __builtin_popcount(held[k]) > b->voters,
                  "offset %lld had committed, and the disks %x of %d have it", (long long)b->rows[k].base,
                  held[k], b->voters);
    heap_free(b->heap, held);
}
