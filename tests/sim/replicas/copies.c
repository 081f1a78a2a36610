#include "copies.h"
#include "tests/sim/damage/replica_files.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include <stdio.h>

enum { NODES_MAX = VIEW_NODES_MAX, REPLICAS = 3, KEYS_MAX = 1 << 16 };

struct deletion {
    uint32_t offset;   /* of the key's first tombstone */
    bool is_committed; /* and synced, on some node */
};

struct copies {
    struct sim *s;
    struct heap *heap;
    struct arena arena; /* for one partition at a time */
    int nodes;
    struct history *histories;
    int n_histories;
    struct deletion deletions[KEYS_MAX];
};

struct copies *copies_new(struct sim *s, int nodes, struct clients *clients)
{
    struct heap *heap = heap_new(true);
    struct copies *c = heap_alloc(heap, sizeof(*c));

    c->s = s;
    c->heap = heap;
    c->nodes = nodes;
    c->n_histories = clients_histories(clients, &c->histories);
    arena_init(&c->arena, heap, SIZE_MAX);
    return c;
}

void copies_drop(struct copies *c)
{
    heap_drop(c->heap);
}

/* Reads the replicas that have records. They stay valid until the next call. */
static int read_replicas(struct copies *c, const struct history *b, struct replica_files v[NODES_MAX])
{
    struct partition_name *name;
    int n = 0;

    arena_reset(&c->arena);
    name = arena_alloc(&c->arena, sizeof(*name));
    *name = (struct partition_name){.topic = b->topic, .index = b->partition, .compacted = b->compacted};
    for (int node = 1; node <= c->nodes; node++) {
        v[n] = replica_files_read(c->s, &c->arena, node, name);
        n += v[n].batches.n > 0;
    }
    return n;
}

/* ---- compacted partitions ---- */

static uint32_t key_of(const struct record *r)
{
    uint32_t key = KEYS_MAX;

    if (r->key.len == sizeof(key))
        memcpy(&key, r->key.p, sizeof(key));
    SIM_CHECK(key < KEYS_MAX, "the record at %lld has key %u", (long long)r->offset, key);
    return key;
}

static void note_tombstones(struct copies *c, const struct replica_files *r, const struct batch_view *v)
{
    struct record_iter it;
    struct record record;

    if (v->last_offset >= r->recovery_point || v->last_offset >= r->high_watermark)
        return;
    record_iter_open(&it, NULL, NULL, v, v->len);
    while (record_next(&it, &record) == E_OK) {
        struct deletion *d = record.value.p ? NULL : &c->deletions[key_of(&record)];

        if (d && !d->is_committed)
            *d = (struct deletion){(uint32_t)record.offset, true};
    }
    record_iter_close(&it);
}

void copies_note_tombstones(struct copies *c)
{
    for (const struct history *b = c->histories; b < c->histories + c->n_histories; b++) {
        struct replica_files v[NODES_MAX];
        int n = b->compacted ? read_replicas(c, b, v) : 0;

        for (int i = 0; i < n; i++)
            for (int k = 0; k < v[i].batches.n && !v[i].flaw; k++)
                note_tombstones(c, &v[i], &v[i].batches.v[k].view);
    }
}

struct key_state {
    uint32_t newest; /* 1 + the offset of its newest record on the replica; 0: it has none */
    bool has_value;
    bool may_be_gone; /* a tombstone was sent for it, and may have expired */
};

static struct key_state *read_keys(struct copies *c, const struct replica_files *r, const struct history *b)
{
    struct key_state *keys = arena_array(&c->arena, struct key_state, KEYS_MAX);

    for (int i = 0; i < r->batches.n; i++) {
        struct record_iter it;
        struct record record;

        record_iter_open(&it, NULL, NULL, &r->batches.v[i].view, r->batches.v[i].view.len);
        while (record_next(&it, &record) == E_OK) {
            struct key_state *k = &keys[key_of(&record)];

            SIM_CHECK(key_of(&record) == history_key(b, history_number_of(b, &record)),
                      "%s-%d on node %d: the record at %lld has another's key", b->topic, b->partition,
                      r->node, (long long)record.offset);
            if (k->newest <= record.offset)
                *k = (struct key_state){(uint32_t)record.offset + 1, record.value.p != NULL, false};
        }
        record_iter_close(&it);
    }
    for (uint32_t number = 1; number <= b->numbers; number++)
        if (history_is_tombstone(b, number))
            keys[history_key(b, number)].may_be_gone = true;
    return keys;
}

static void check_keys(struct copies *c, const struct replica_files *r, const struct history *b)
{
    const struct key_state *keys = read_keys(c, r, b);

    for (int64_t o = 0; o < b->promised_end; o++) {
        const struct key_state *k = &keys[history_key(b, b->at[o])];

        SIM_CHECK(b->kept[o] == NOT_PROMISED || k->newest > o || k->may_be_gone,
                  "%s-%d on node %d: %lld was promised, and the newest of its key is at %lld", b->topic,
                  b->partition, r->node, (long long)o, (long long)k->newest - 1);
    }
    for (uint32_t key = 0; key < KEYS_MAX && key <= b->numbers; key++) {
        const struct deletion *d = &c->deletions[key];

        if (!d->is_committed)
            continue;
        SIM_CHECK(!keys[key].has_value || keys[key].newest > d->offset,
                  "%s-%d on node %d: key %u was deleted at %u, and its value at %u is back", b->topic,
                  b->partition, r->node, key, d->offset, keys[key].newest - 1);
        tally_add(TALLY_replicas_keys_deleted_for_good, keys[key].newest == 0);
    }
}

/* ---- other partitions ---- */

/* Checks that a producer's batches are in the order sent, without gaps or duplicates. */
static void check_sequences(struct copies *c, const struct replica_files *r)
{
    VECTOR(const struct batch_view *) last = {0}; /* of each producer */

    for (int i = 0; i < r->batches.n; i++) {
        const struct batch_view *v = &r->batches.v[i].view, *before;
        int k = 0;

        if (v->producer_id < 0)
            continue;
        while (k < last.n && last.v[k]->producer_id != v->producer_id)
            k++;
        before = k < last.n ? last.v[k] : *vector_add(&c->arena, &last);
        SIM_CHECK(!before || before->producer_epoch != v->producer_epoch ||
                      before->base_sequence + before->last_offset_delta + 1 == v->base_sequence,
                  "%s on node %d: producer %lld has sequence %d at %lld, after a batch with %d", r->dir,
                  r->node, (long long)v->producer_id, v->base_sequence, (long long)v->base_offset,
                  before->base_sequence);
        last.v[k] = v;
    }
}

/* Checks that the replica has a batch with each promised offset, and that the batch begins with the promised record. */
static void check_records(const struct replica_files *r, const struct history *b)
{
    int64_t next = 0;

    for (int i = 0; i < r->batches.n && next < b->promised_end; i++) {
        const struct batch_view *v = &r->batches.v[i].view;
        struct record_iter it;
        struct record first;

        record_iter_open(&it, NULL, NULL, v, v->len);
        SIM_CHECK(v->base_offset == next && record_next(&it, &first) == E_OK &&
                      (b->kept[next] == NOT_PROMISED || history_number_of(b, &first) == b->at[next]),
                  "%s on node %d lacks the promised record at %lld", r->dir, r->node, (long long)next);
        record_iter_close(&it);
        next = v->last_offset + 1;
    }
}

/* ---- all partitions ---- */

void copies_check_crcs(struct copies *c, int node, const char *line)
{
    for (const struct history *b = c->histories; b < c->histories + c->n_histories; b++) {
        struct replica_files v[NODES_MAX];
        int n = strstr(line, b->topic) ? read_replicas(c, b, v) : 0;

        for (int i = 0; i < n; i++)
            SIM_CHECK(v[i].node != node || v[i].invalid.n == 0,
                      "%s on node %d has copied the damaged batch at %lld", v[i].dir, node,
                      (long long)v[i].invalid.v[0].base_offset);
    }
}

static void check_promises(struct copies *c, const struct replica_files *r, const struct history *b)
{
    SIM_CHECK(r->end >= b->promised_end, "%s on node %d ends at %lld, but records up to %lld were promised",
              r->dir, r->node, (long long)r->end, (long long)b->promised_end);
    if (b->compacted) {
        check_keys(c, r, b);
    } else {
        check_records(r, b);
        check_sequences(c, r);
    }
}

static bool replicas_agree(struct copies *c, const struct history *b, char why[COPIES_WHY])
{
    struct replica_files v[NODES_MAX];
    int n = read_replicas(c, b, v);

    snprintf(why, COPIES_WHY, "%s-%d has %d replicas", b->topic, b->partition, n);
    for (int i = 1; i < n; i++) {
        if (v[i].end == v[0].end)
            continue;
        snprintf(why, COPIES_WHY, "%s-%d ends at %lld on node %d, at %lld on node %d", b->topic, b->partition,
                 (long long)v[0].end, v[0].node, (long long)v[i].end, v[i].node);
        return false;
    }
    for (int i = 0; i < n; i++)
        check_promises(c, &v[i], b);
    return n >= REPLICAS || b->promised_end == 0;
}

bool copies_agree(struct copies *c, char why[COPIES_WHY])
{
    for (int i = 0; i < c->n_histories; i++)
        if (!replicas_agree(c, &c->histories[i], why))
            return false;
    return true;
}

void copies_check_survivors(struct copies *c, int gone)
{
    for (const struct history *b = c->histories; b < c->histories + c->n_histories; b++) {
        struct replica_files v[NODES_MAX];
        int n = read_replicas(c, b, v), left = 0;

        for (int i = 0; i < n; i++) {
            if (v[i].node == gone)
                continue;
            check_promises(c, &v[i], b);
            left++;
        }
        SIM_CHECK(left >= REPLICAS - 1 || b->promised_end == 0, "%s-%d: %d copies are left", b->topic,
                  b->partition, left);
    }
}
