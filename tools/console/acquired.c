#include "tools/console/acquired.h"

enum { RECORD_MAX = 256 << 20 }; /* after decompression */

/* The progress through one partition's acquired offsets, which get their acknowledgements in order. */
struct walk {
    const struct acquired_reader *reader;
    int32_t partition;
    /* The ranges that aren't fully acknowledged. */
    const struct ShareFetchResponse_AcquiredRecords *range, *end;
    int64_t next; /* the first offset in *range that has no acknowledgement yet */
    struct arena *arena;
    struct acknowledgements *out;
};

/* Acknowledges the offsets from w->next to `last`. They extend the previous acknowledgement if that one is
 * adjacent and has the same type, which keeps the request small. */
static void acknowledgement_add(struct walk *w, int64_t last, enum acknowledge_type type)
{
    struct ShareAcknowledgeRequest_AcknowledgementBatch *b = w->out->n ? &w->out->v[w->out->n - 1] : NULL;

    if (!b || b->last_offset + 1 != w->next || b->acknowledge_types.v[0] != (int8_t)type) {
        b = vector_add(w->arena, w->out);
        b->first_offset = w->next;
        b->acknowledge_types.v = arena_alloc(w->arena, 1);
        b->acknowledge_types.v[b->acknowledge_types.n++] = (int8_t)type;
    }
    b->last_offset = last;
}

/* Gives this type to the acquired offsets up to `last` that have none yet. */
static void acknowledge_through(struct walk *w, int64_t last, enum acknowledge_type type)
{
    while (w->range < w->end && w->next <= last) {
        if (last < w->range->last_offset) {
            acknowledgement_add(w, last, type);
            w->next = last + 1;
            return;
        }
        acknowledgement_add(w, w->range->last_offset, type);
        if (++w->range < w->end)
            w->next = w->range->first_offset;
    }
}

/* Delivers the acquired records of the batch, and skips those that belong to other members. Returns
 * E_CANCELED if deliver() has refused a record. */
static enum err read_batch(struct walk *w, const struct batch_view *batch)
{
    struct acquired_record r = {.partition = w->partition, .batch = batch};
    struct record_iter it;
    enum err err = E_OK;

    if (!batch_crc_ok(batch))
        return E_CORRUPT_MESSAGE;
    if (batch->attributes & BATCH_CONTROL)
        return E_OK;
    record_iter_open(&it, w->arena->heap, w->reader->codecs, batch, RECORD_MAX);
    while (!err && w->range < w->end) {
        err = record_next(&it, &r.record);
        if (err)
            break;
        if (r.record.offset > w->next) /* compaction has removed the offsets in between */
            acknowledge_through(w, r.record.offset - 1, ACKNOWLEDGE_GAP);
        if (w->range == w->end || r.record.offset != w->next)
            continue;
        r.delivery_count = w->range->delivery_count;
        if (w->reader->deliver(w->reader->arg, &r))
            acknowledge_through(w, r.record.offset, w->reader->type);
        else
            err = E_CANCELED;
    }
    record_iter_close(&it);
    return err == E_EOF ? E_OK : err;
}

/* Reports `err` to the caller of acquired_read() if it means that a batch is damaged. Returns `err`. */
static enum err note_damage(struct walk *w, enum err err)
{
    if (err && err != E_CANCELED && err != E_EOF) {
        w->out->err = err;
        w->out->error_offset = w->next;
    }
    return err;
}

bool acquired_read(const struct acquired_reader *reader, const struct ShareFetchResponse_PartitionData *p,
                   struct arena *a, struct acknowledgements *out)
{
    const struct ShareFetchResponse_AcquiredRecords *ranges = p->acquired_records.v;
    struct slice rest = p->records;
    struct batch_view batch;
    enum err err = E_OK;

    *out = (struct acknowledgements){0};
    if (p->acquired_records.n <= 0)
        return true;
    for (int i = 0; i < p->acquired_records.n; i++)
        if (ranges[i].first_offset <= (i ? ranges[i - 1].last_offset : -1) ||
            ranges[i].last_offset < ranges[i].first_offset)
            return false;
    struct walk w = {.reader = reader,
                     .partition = p->partition_index,
                     .range = ranges,
                     .end = ranges + p->acquired_records.n,
                     .next = ranges->first_offset,
                     .arena = a,
                     .out = out};
    while (!err && w.range < w.end) {
        err = note_damage(&w, batch_next(&rest, &batch));
        if (err)
            break;
        if (batch.last_offset < w.next)
            continue;
        err = note_damage(&w, read_batch(&w, &batch));
        if (!err) {
            acknowledge_through(&w, batch.last_offset, ACKNOWLEDGE_GAP);
        } else if (err != E_CANCELED && reader->rejects_damaged) {
            acknowledge_through(&w, batch.last_offset, ACKNOWLEDGE_REJECT);
            err = E_OK;
        }
    }
    /* Offsets after the response's last batch have no records. But if we stopped early, the remaining offsets
     * may have records, which the group must deliver again. */
    acknowledge_through(&w, INT64_MAX, err == E_EOF ? ACKNOWLEDGE_GAP : ACKNOWLEDGE_RELEASE);
    return true;
}
