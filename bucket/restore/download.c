/* Hands the batches of many partitions to a step of the restore, while run_reader.h downloads the later
 * batches. */
#include "bucket/restore/internal.h"

/* After this many bytes or runs, the step sends what it has gathered. Three full packs keep several leaders
 * busy. */
enum { FLUSH_BYTES = 48 << 20, FLUSH_RUNS = 16 << 10 };

void download_add(struct download *d, struct restored_partition *p, const struct runs *runs, int64_t from)
{
    each (run, *runs)
        if (run->end > from)
            run_reader_add(&d->reader, d->restore->heap, (struct wanted_run){.run = run, .owner = p});
}

/* Returns the end of the last lost range that begins at or before `offset`, or 0. */
static int64_t find_hole_end(const struct ranges *lost, int64_t offset)
{
    int low = 0;

    for (int high = lost->n; low < high;) {
        const int middle = (low + high) / 2;

        if (lost->v[middle].first <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low > 0 ? lost->v[low - 1].end : 0;
}

/* Returns the id that a producer gets in the target cluster. The bit RESTORED_PRODUCER keeps the id apart
 * from those of live producers.
 *
 * A hole may have had a transaction's marker, and the producer's next marker must not count in that marker's
 * place. So the id also depends on `hole_end`, the end of the last hole before the batch. A transaction that
 * was open at a hole thus stays open under the old id, and is aborted in the end. */
static int64_t new_producer_id(int64_t id, int64_t hole_end)
{
    enum {
        PRIME = 1000000007
    }; /* below 2^30, so that the shifted remainder changes only the bits 32 to 61 */

    return (id ^ (hole_end % PRIME << 32)) | RESTORED_PRODUCER;
}

static bool has_topic_failed(const void *partition)
{
    return has_failed(((const struct restored_partition *)partition)->topic);
}

/* Gives the batches their new producer ids, and passes those within the partition's offsets to d->take(). */
static void hand_on_batches(struct download *d, const struct wanted_run *wanted, struct slice batches)
{
    struct restored_partition *p = wanted->owner;
    struct batch_view batch;

    while (!d->restore->err && !has_failed(p->topic) && batch_next(&batches, &batch) == E_OK) {
        if (batch.producer_id >= 0)
            batch_producer_id_set(
                &batch, new_producer_id(batch.producer_id, find_hole_end(&p->lost, batch.last_offset)));
        if (batch.last_offset >= p->saved.start && batch.last_offset < p->saved.end)
            d->take(d, p, &batch);
    }
}

/* Returns true if the run has lost offsets that the restore needs. Damage does no harm among the offsets that
 * the partition doesn't need from this run, or that the plan has given up. */
static bool has_unplanned_loss(const struct wanted_run *wanted, const struct run_result *result)
{
    struct restored_partition *p = wanted->owner;
    const struct offset_range needed = {is_tiered_run(wanted->run) ? p->saved.start : p->saved.runs_from,
                                        p->saved.end};

    each_value (lost, result->lost)
        if (!ranges_cover(holes_of_list(p, wanted->run), range_intersection(lost, needed)))
            return true;
    return false;
}

/* Lets the step send what it has gathered, and counts those bytes as progress. */
static void flush(struct download *d)
{
    if (d->gathered_runs > 0 && !d->restore->err) {
        const bool is_sent = !d->flush || d->flush(d);

        if (is_sent)
            restore_count_bytes(d->restore, d->gathered_bytes);
    }
    d->gathered_bytes = 0;
    d->gathered_runs = 0;
}

/* Passes a downloaded run on to the step. A loss that the plan doesn't know fails the run's topic. */
static enum err take_run(struct run_reader *reader, const struct wanted_run *wanted,
                         const struct run_result *result)
{
    struct download *d = container_of(reader, struct download, reader);
    struct restore *r = d->restore;
    struct restored_partition *p = wanted->owner;

    d->gathered_bytes += wanted->run->bytes;
    d->gathered_runs++;
    if (result->loss && d->lose)
        d->lose(d, wanted, result);
    else if (has_unplanned_loss(wanted, result) && !has_failed(p->topic))
        restore_check_read(r, p->topic, &r->source, bucket_fail(&r->source, result->loss, "%s", result->why));
    else if (d->take)
        hand_on_batches(d, wanted, result->batches);
    if (d->gathered_bytes >= FLUSH_BYTES || d->gathered_runs >= FLUSH_RUNS)
        flush(d);
    return r->err;
}

bool download_run(struct download *d)
{
    struct restore *r = d->restore;

    d->reader.take = take_run;
    d->reader.is_given_up = has_topic_failed;
    if (r->err)
        run_reader_drop(&d->reader, r->heap);
    else if (restore_check_bucket(r, &r->source, run_reader_read(&d->reader, &r->source)))
        flush(d);
    return !r->err;
}

/* An unreadable batch fails the restore. A coordinator, too, gives up at a batch that it can't read. */
void download_each_record(struct download *d, const struct batch_view *batch, record_fn visit)
{
    struct restore *r = d->restore;
    struct record_iter it;
    struct record record;
    enum err err;

    record_iter_open(&it, r->heap, r->codecs, batch, RECORD_BYTES_MAX);
    while ((err = record_next(&it, &record)) == E_OK)
        visit(d, batch, &record);
    record_iter_close(&it);
    if (err != E_EOF)
        restore_fail(r, err, "The point has an unreadable batch of groups or schemas, at offset %lld.",
                     (long long)batch->base_offset);
}
