#include "broker/services/share/leader/share_read.h"

enum {
    SEARCH_WORK = 32,      /* finding an offset costs as much as reading this many headers */
    ABORTED_PER_WORK = 64, /* comparing this many aborted transactions costs as much as one header */
    BYTES_PER_WORK = 2048, /* checking the CRC of this many bytes costs as much as one header */
    READ_BYTES = 1 << 20,  /* what one walk reads at most; that limits its list of aborted transactions */
    /* Transaction markers of up to this size between two batches are sent along. That is cheaper than another
     * piece. */
    MARKERS_SENT_BYTES_MAX = 512
};

/* A walk over consecutive batches, from one search in the log on. A read needs another walk where it has to
 * jump over records that aren't available. */
struct walk {
    struct share_read *read;
    int64_t next;                /* the offset after the last batch */
    bool is_over;                /* no other walk follows */
    struct log_range *range;     /* the part of a file that the search has found; the reader owns it */
    struct aborted_list aborted; /* the aborted transactions there, in the order of their markers */
    int aborted_passed;          /* how many of these have ended before the current batch */
    int64_t marker_bytes;        /* the size of the markers since the last batch that is sent */
};

bool share_budget_is_left(const struct share_budget *b)
{
    const bool is_first_batch = !b->is_used; /* which a fetch takes whatever its size */
    const bool has_bytes = b->bytes > 0 || is_first_batch;

    if (b->records <= 0 || b->work <= 0 || !has_bytes)
        return false;
    return held_files_may_add(b->files, is_first_batch);
}

void share_records_drop(struct share_records *records)
{
    while (records->pieces.n > 0)
        log_range_drop(&records->pieces.v[--records->pieces.n]);
}

/* Returns true if the batch belongs to an aborted transaction. The producer's next abort marker after the
 * batch decides: the batch is aborted if that transaction had begun by then. */
static bool is_aborted(struct walk *w, const struct batch_view *v)
{
    if (!(v->attributes & BATCH_TRANSACTIONAL))
        return false;
    while (w->aborted_passed < w->aborted.n && w->aborted.v[w->aborted_passed].last < v->base_offset)
        w->aborted_passed++;
    for (int i = w->aborted_passed; i < w->aborted.n; i++) {
        const struct aborted *a = &w->aborted.v[i];

        if ((i - w->aborted_passed + 1) % ABORTED_PER_WORK == 0)
            w->read->budget->work--;
        if (a->producer_id == v->producer_id)
            return a->first <= v->last_offset;
        if (a->stable > v->last_offset)
            break; /* the batch's transaction had ended by this marker, so no later marker aborts it */
    }
    return false;
}

/* Adds the batch at the file position `at` to the pieces that the response sends. The batch extends the last
 * piece if at most a few markers lie between them. */
static void add_batch_to_pieces(struct walk *w, int64_t at, size_t len)
{
    struct share_records *out = w->read->out;
    struct log_range *last = out->pieces.n > 0 ? &out->pieces.v[out->pieces.n - 1] : NULL;
    const bool is_same_file = last && last->file == w->range->file;
    const bool follows_last = is_same_file && last->at + (int64_t)last->len + w->marker_bytes == at;

    if (follows_last && w->marker_bytes <= MARKERS_SENT_BYTES_MAX) {
        len += (size_t)w->marker_bytes;
        last->len += len;
    } else {
        held_files_add(w->read->budget->files, !is_same_file);
        *vector_add(out->acquisition.arena, &out->pieces) =
            (struct log_range){.file = file_ref(w->range->file),
                               .origin = w->range->origin,
                               .at = at,
                               .len = len,
                               .warm = w->range->warm};
    }
    w->marker_bytes = 0;
    w->read->budget->bytes -= (int64_t)len;
    w->read->budget->is_used = true;
}

/* Handles one batch of a walk: archives its offsets if it has nothing to deliver, and otherwise acquires its
 * available records. Returns true if the walk goes on with the next batch. */
static bool take_batch(void *arg, const struct batch_view *v, int64_t at)
{
    struct walk *w = arg;
    struct in_flight *f = w->read->in_flight;
    struct share_budget *budget = w->read->budget;
    struct acquisition *a = &w->read->out->acquisition;
    const int64_t first = max(v->base_offset, w->next);
    const bool is_marker = v->attributes & BATCH_CONTROL;

    budget->work -= 1 + (int)(v->len / BYTES_PER_WORK);
    in_flight_skip(f, w->next, first); /* a gap before the batch, as compaction leaves it */
    w->next = v->last_offset + 1;
    if (is_marker || v->count == 0 || is_aborted(w, v)) {
        in_flight_skip(f, first, w->next);
        if (is_marker)
            w->marker_bytes += (int64_t)v->len;
    } else if (budget->is_used && (int64_t)v->len + w->marker_bytes > budget->bytes) {
        budget->bytes = 0; /* the batch doesn't fit, so the fetch is full */
    } else {
        const int64_t acquired = in_flight_acquire(f, a, first, w->next);
        if (acquired > 0) {
            budget->records -= acquired;
            add_batch_to_pieces(w, at, v->len);
        }
    }
    /* If f->end hasn't followed the walk, the batch lay beyond a limit, and so do all later ones. */
    w->is_over = !share_budget_is_left(budget) || a->n_records >= a->max_records || w->next > f->end;
    return !w->is_over && in_flight_next_available(f, w->next) == w->next;
}

/* True if waiting for more records would bring the fetch closer to min.bytes. */
static bool is_too_little(const struct walk *w)
{
    const struct share_budget *budget = w->read->budget;
    const bool lacks_bytes = (int64_t)w->range->len < budget->min_bytes && w->range->len < READ_BYTES;
    const bool lacks_records = w->read->up_to - w->next < budget->records;

    return !budget->is_used && lacks_bytes && lacks_records;
}

/* Finds the offset w->next in the log, and walks over the batches from there. */
static enum err walk_batches(struct walk *w)
{
    struct share_read *read = w->read;
    const struct log_limits limits = {.up_to = read->up_to,
                                      .max_bytes = READ_BYTES,
                                      .min_one = true,
                                      .aborted = read->reads_committed ? &w->aborted : NULL};
    enum err err = E_CORRUPT_MESSAGE;

    if (!records_may_be_lost(read->partition, w->next, true))
        err = records_find(read->reader, read->partition, w->next, &limits);
    read->budget->work -= SEARCH_WORK + w->aborted.n / ABORTED_PER_WORK;
    w->is_over = true; /* unless take_batch() finds that there is more to take */
    if (err)
        return err;
    if (w->range->file && !is_too_little(w))
        return records_walk(read->reader, read->partition, take_batch, w);
    log_range_drop(w->range);
    return E_OK;
}

enum err share_read(struct share_read *read)
{
    struct in_flight *f = read->in_flight;
    struct walk w = {0};
    enum err err = E_OK;

    read->out->acquisition.max_records = read->budget->records;
    in_flight_skip(f, f->start, partition_start(read->partition)); /* these records were deleted */
    while (!err && !w.is_over) {
        w = (struct walk){.read = read,
                          .range = &read->reader->range,
                          .next = in_flight_next_available(f, w.next),
                          .aborted.heap = f->heap};
        if (w.next >= read->up_to)
            break;
        err = walk_batches(&w);
        vector_drop(f->heap, &w.aborted);
    }
    return err;
}
