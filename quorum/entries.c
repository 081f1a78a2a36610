#include "quorum/entries.h"
#include "base/check.h"
#include "proto/batch.h"

void entries_init(struct entries *b, struct heap *h)
{
    *b = (struct entries){.heap = h, .first = 1};
}

void entries_drop(struct entries *b)
{
    entries_restart(b, 1, 0);
    vector_drop(b->heap, b);
}

void entries_restart(struct entries *b, uint64_t index, int64_t offset)
{
    entries_truncate(b, b->first);
    b->first = index;
    b->base = offset;
}

void entries_add(struct entries *b, const struct entry *e)
{
    ASSERT(e->last_offset >= entries_end(b));
    ASSERT(b->n == 0 || e->epoch >= b->v[b->n - 1].epoch);
    *vector_add(b->heap, b) = *e;
}

/* Finds out what a control batch means to Raft, and checks that the voters in it can be read, so that later
 * code needn't check. A list of voters that Kafka has written is no configuration for weir's Raft, and counts
 * as data. */
static enum err read_control_entry_kind(struct slice batch, struct heap *h, enum entry_kind *kind)
{
    struct batch_content c;
    struct voters voters;
    struct arena a;
    size_t used;

    arena_init(&a, h, SIZE_MAX);
    enum err err = batches_read(batch, &a, &c, &used);

    if (!err) {
        if (is_barrier_batch(&c))
            *kind = ENTRY_BARRIER;
        else if (is_kafka_voters_batch(&c, &a))
            *kind = ENTRY_DATA;
        else
            *kind = ENTRY_VOTERS;

        if (*kind == ENTRY_VOTERS)
            err = voters_read(&c, &a, &voters);
        else
            err = voters_read_kafka(&c, &a, &voters); /* E_NOENT if the batch lists no voters */
    }
    arena_drop(&a);
    return err == E_NOENT ? E_OK : err;
}

enum err entries_read(struct entries *b, struct slice batches, int32_t epoch)
{
    struct batch_view v;
    enum err err;

    while (!(err = batch_next(&batches, &v))) {
        struct entry e = {
            .last_offset = v.last_offset, .epoch = v.leader_epoch, .batch = slice_of(v.p, v.len)};

        const bool is_epoch_in_order = e.epoch >= epoch && e.epoch >= 1;

        if (!batch_crc_ok(&v) || v.base_offset != entries_end(b) || !is_epoch_in_order)
            return E_CORRUPT_MESSAGE;
        if (v.attributes & BATCH_CONTROL)
            err = read_control_entry_kind(e.batch, b->heap, &e.kind);
        if (err)
            return err;
        epoch = e.epoch;
        e.batch = heap_copy(b->heap, e.batch);
        entries_add(b, &e);
    }
    return err;
}

void entries_truncate(struct entries *b, uint64_t index)
{
    ASSERT(index >= b->first && index <= entries_next(b));
    while (entries_next(b) > index)
        heap_free(b->heap, b->v[--b->n].batch.p);
}

void entries_forget(struct entries *b, uint64_t index)
{
    if (index < b->first)
        return;
    ASSERT(index < entries_next(b));
    const int n = (int)(index - b->first) + 1;

    b->base = entries_offset(b, index + 1);
    for (int i = 0; i < n; i++)
        heap_free(b->heap, b->v[i].batch.p);
    b->first = index + 1;
    vector_remove(b, 0, n);
}

uint64_t entries_next(const struct entries *b)
{
    return b->first + (uint64_t)b->n;
}

int64_t entries_end(const struct entries *b)
{
    return entries_offset(b, entries_next(b));
}

const struct entry *entries_at(const struct entries *b, uint64_t index)
{
    return index >= b->first && index < entries_next(b) ? &b->v[index - b->first] : NULL;
}

int64_t entries_offset(const struct entries *b, uint64_t index)
{
    ASSERT(index >= b->first && index <= entries_next(b));
    return index == b->first ? b->base : entries_at(b, index - 1)->last_offset + 1;
}

/* ---- configurations ---- */

struct voters entry_voters(const struct entry *e, struct heap *h)
{
    struct voters voters;
    enum err err = voters_parse_batch(e->batch, h, &voters);

    ASSERT(!err); /* read_control_entry_kind() has validated it */
    return voters;
}

bool entry_kafka_voters(const struct entry *e, struct heap *h, struct voters *out)
{
    struct batch_content c;
    struct batch_view v;
    struct arena a;
    size_t used;

    if (batch_view(e->batch, &v) || !(v.attributes & BATCH_CONTROL))
        return false;
    arena_init(&a, h, SIZE_MAX);
    const bool found = !batches_read(e->batch, &a, &c, &used) && !voters_read_kafka(&c, &a, out);

    arena_drop(&a);
    return found;
}

void voters_log_add(struct voters_log *l, const struct voters *v, uint64_t index)
{
    ASSERT(index > l->index);
    if (l->index == 0) { /* the log's first configuration has no predecessor */
        voters_log_restart(l, v, index);
        return;
    }
    l->before = l->now;
    l->before_index = l->index;
    l->now = *v;
    l->index = index;
}

void voters_log_restart(struct voters_log *l, const struct voters *v, uint64_t index)
{
    l->now = l->before = *v;
    l->index = l->before_index = index;
}

bool voters_log_truncate(struct voters_log *l, uint64_t index)
{
    if (index > l->index)
        return true;
    if (index <= l->before_index)
        return false;
    l->now = l->before;
    l->index = l->before_index;
    return true;
}

const struct voters *voters_log_at(const struct voters_log *l, uint64_t index, uint64_t *at)
{
    bool newest = l->index <= index;

    *at = newest ? l->index : l->before_index;
    return newest ? &l->now : &l->before;
}
