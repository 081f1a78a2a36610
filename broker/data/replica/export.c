#include "broker/data/replica/export.h"
#include "broker/data/replica/partitions_internal.h"
#include "bucket/format/pack.h"
#include "log/damage/gaps.h"
#include "log/damage/suspect.h"
#include "log/digests.h"
#include "proto/bigend.h"

static void take_step(struct record_reader *reader);

static void end_export(struct batch_export *e, enum err err)
{
    log_range_drop(&e->reader.range);
    bytes_drop(&e->digests);
    e->err = err;
    if (err && !e->why)
        e->why = err == E_CORRUPT_MESSAGE ? "its records are damaged" : err_text(err);
    e->done(e);
}

static enum err refuse(struct batch_export *e, enum err err, const char *why)
{
    e->why = why;
    return err;
}

/* In the pool. */
static void take_batches(struct record_reader *reader, struct slice batches, struct codec_cache *codecs)
{
    struct batch_export *e = container_of(reader, struct batch_export, reader);
    struct slice rest = digests_confirm(bytes_slice(&e->digests), batches);
    const uint8_t *digest = e->digests.p;
    const int64_t from = e->offset;
    struct batch_view v;

    for (batches.len = 0; !batch_next(&rest, &v); digest += DIGEST_BYTES) {
        if (v.base_offset >= e->step_end)
            e->offset = e->step_end;
        if (v.last_offset >= e->step_end)
            break;
        batches.len += v.len;
        e->offset = v.last_offset + 1;
        e->last_epoch = v.leader_epoch;
        e->last_digest = get_be32(digest);
    }
    e->has_advanced = e->offset > from;
    if (batches.len == 0)
        return;
    e->bytes += batches.len;
    if (e->pack)
        pack_add_batches(e->pack, batches);
    if (e->each)
        e->each(e, batches);
}

/* If the file has changed since the log has checked it, the next check finds that and notes the damage. */
static void on_batches_taken(struct record_reader *reader)
{
    struct batch_export *e = container_of(reader, struct batch_export, reader);

    log_range_drop(&reader->range);
    if (!reader->err && !e->has_advanced)
        end_export(e, E_CORRUPT_MESSAGE);
    else
        take_step(reader);
}

/* Lowers *end to the first offset that is in doubt. Fails if that is the next one. */
static enum err limit_to_trusted(struct batch_export *e, const struct partition *p, int64_t *end)
{
    const struct offset_range suspect = log_suspect_offsets(p->log);

    if (e->offset < log_start(p->log))
        return refuse(e, E_OFFSET_OUT_OF_RANGE, "its leader no longer has the records");
    if ((!log_is_verified(p->log) && e->offset < partition_unverified_end(p)) ||
        records_may_be_lost(p, e->offset, true))
        return refuse(e, E_OFFSET_NOT_AVAILABLE, "its log isn't verified yet");
    if (suspect.first < suspect.end && e->offset < suspect.end && suspect.first < *end)
        *end = suspect.first;
    if (*end <= e->offset)
        return refuse(e, E_OFFSET_NOT_AVAILABLE,
                      "the other replicas have yet to confirm what a crash has left of its log");
    *end = p->rep.hw < *end ? p->rep.hw : *end;
    return *end > e->offset ? E_OK : refuse(e, E_OFFSET_NOT_AVAILABLE, "its records aren't committed yet");
}

/* E_OK: it has passed over a gap. It reads beyond the end, because only a checked batch after a gap proves that there is none in it. */
static enum err read_next(struct batch_export *e)
{
    const size_t room = e->max_bytes - e->bytes;
    struct log_limits limits = {.up_to = INT64_MAX,
                                .max_bytes = room < EXPORT_STEP_BYTES ? room : EXPORT_STEP_BYTES,
                                .min_one = true,
                                .checks_header = true,
                                .digests = &e->digests};
    struct partition *p;
    enum err err;

    e->step_end = e->end;
    if (atomic_load(&e->reader.is_canceled))
        return E_CANCELED;
    if ((err = records_await_partition(&e->reader, &e->id)) ||
        (err = partition_find(e->owner->partitions, &e->id, &p)) ||
        (err = partition_epoch_check(p, e->leader_epoch)) || (err = limit_to_trusted(e, p, &e->step_end)) ||
        (err = records_find(&e->reader, p, e->offset, &limits)))
        return err;
    if (e->reader.range.is_unchecked)
        return refuse(e, E_OFFSET_NOT_AVAILABLE, "a segment is damaged, or hasn't been checked yet");
    if (e->reader.range.file) {
        records_process(&e->reader, p, take_batches, on_batches_taken);
        return E_PENDING;
    }
    if (!log_was_compacted(p->log) && !log_is_between_segments(p->log, e->offset))
        return refuse(e, E_OFFSET_NOT_AVAILABLE, "its log lacks a batch that it should have");
    e->offset = e->step_end;
    return E_OK;
}

static void take_step(struct record_reader *reader)
{
    struct batch_export *e = container_of(reader, struct batch_export, reader);
    enum err err = reader->err;

    while (!err && e->offset < e->end && (e->bytes == 0 || (e->bytes < e->max_bytes && !e->takes_one_step)))
        err = read_next(e);
    if (err != E_PENDING)
        end_export(e, err);
}

static void take_first_step(struct msg *m)
{
    take_step(&container_of(m, struct batch_export, start)->reader);
}

void export_start(struct batch_export *e)
{
    e->reader.owner = e->owner;
    e->reader.resume = take_step;
    e->reader.err = E_OK;
    e->why = NULL;
    e->bytes = 0;
    bytes_init(&e->digests, e->owner->node->heap);
    loop_post(e->owner->loop, &e->start, take_first_step);
}

void export_cancel(struct batch_export *e)
{
    atomic_store(&e->reader.is_canceled, true);
}
