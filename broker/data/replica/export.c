/* An export repeats one step until it has enough: find the stretch of the segment that has the next offset,
 * and have the pool read that stretch and compare it with the manifest's checksum. A long stretch is first
 * surveyed, which divides it into short stretches (log/damage/stretch.h). */
#include "broker/data/replica/export.h"
#include "broker/data/replica/partitions_internal.h"
#include "bucket/format/pack.h"

/* Returns `err`, and records `why` for the operator. */
static enum err refuse(struct batch_export *e, enum err err, const char *why)
{
    e->why = why;
    return err;
}

static bool has_room(const struct batch_export *e)
{
    return e->bytes == 0 || e->bytes < e->max_bytes;
}

static void take_first_step(struct msg *m);
static void take_step(struct record_reader *reader);
static enum err read_next(struct batch_export *e);
static enum err start_read(struct batch_export *e, const struct partition *p);
static enum err read_stretch(struct read_job *job);
static void take_batches(struct batch_export *e, struct slice rest);
static void on_stretch_read(struct msg *call);
static enum err locate_damage(struct batch_export *e, const struct partition *p);
static void end_export(struct batch_export *e, enum err err);

/* ---- the steps, on the partition's loop ---- */

void export_start(struct batch_export *e)
{
    e->reader.owner = e->owner;
    e->reader.resume = take_step;
    e->reader.err = E_OK;
    e->why = NULL;
    e->bytes = 0;
    e->has_stretch = false;
    loop_post(e->owner->loop, &e->start, take_first_step);
}

void export_cancel(struct batch_export *e)
{
    atomic_store(&e->reader.is_canceled, true);
}

static void take_first_step(struct msg *m)
{
    take_step(&container_of(m, struct batch_export, start)->reader);
}

static bool wants_more(const struct batch_export *e)
{
    const bool has_taken_its_step = e->takes_one_step && e->bytes > 0;

    return e->offset < e->end && has_room(e) && !has_taken_its_step;
}

/* Continues the export until it has to wait, or has ended. */
static void take_step(struct record_reader *reader)
{
    struct batch_export *e = container_of(reader, struct batch_export, reader);
    enum err err = reader->err;

    while (!err && wants_more(e))
        err = read_next(e);
    if (err != E_PENDING)
        end_export(e, err);
}

/* Finds the partition if this broker leads it. A caller that checks the batches itself may use any
 * replica. */
static enum err find_partition(const struct batch_export *e, struct partition **out)
{
    const enum err err = partition_find(e->owner->partitions, &e->id, out);

    return err == E_NOT_LEADER_OR_FOLLOWER && *out && e->has_own_checksum ? E_OK : err;
}

/* Lowers *end to the high watermark. Fails if the next offset isn't committed, or is in doubt. */
static enum err limit_to_trusted(struct batch_export *e, const struct partition *p, int64_t *end)
{
    if (e->offset < log_start(p->log))
        return refuse(e, E_OFFSET_OUT_OF_RANGE, "its leader no longer has the records");
    const bool is_in_doubt = !log_is_verified(p->log) || records_may_be_lost(p, e->offset, true);

    if (is_in_doubt && !e->has_own_checksum)
        return refuse(e, E_OFFSET_NOT_AVAILABLE, "its log isn't verified yet");
    *end = min(*end, e->has_own_checksum ? log_end(p->log) : p->rep.hw);
    if (*end <= e->offset)
        return refuse(e, E_OFFSET_NOT_AVAILABLE, "its records aren't committed yet");
    return E_OK;
}

/* Puts the stretch to read next into e->survey.of. The export stays with a stretch until that is read or
 * surveyed, unless the log's files have changed. After a survey the log knows shorter stretches, and the
 * export takes one of these. Returns E_EOF if no batch follows. */
static enum err choose_stretch(struct batch_export *e, struct log *log)
{
    const uint32_t changes = log_truncations(log) + log_rewrites(log);

    if (e->has_stretch && e->log == log && e->log_changes == changes) {
        if (e->has_differed || e->survey.seen.size < e->survey.of.after.size)
            return E_OK;
        log_keep_survey(log, &e->survey);
    }

    const enum err err = log_find_stretch(log, e->offset, &e->survey.of);

    e->survey.seen = e->survey.of.before;
    e->survey.rows.n = 0;
    e->log = log;
    e->log_changes = changes;
    e->has_stretch = !err;
    e->has_differed = false;
    if (err == E_OFFSET_NOT_AVAILABLE)
        return refuse(e, err, "its log isn't scanned yet");
    return err;
}

/* Takes one step of the export. Returns E_PENDING if the step goes on in the pool, and E_OK if the next step
 * may follow at once. */
static enum err read_next(struct batch_export *e)
{
    struct partition *p;

    e->step_end = e->end;
    if (atomic_load(&e->reader.is_canceled))
        return E_CANCELED;

    enum err err = records_await_partition(&e->reader, &e->id);

    if (!err)
        err = find_partition(e, &p);
    if (!err)
        err = partition_epoch_check(p, e->leader_epoch);
    if (!err)
        err = limit_to_trusted(e, p, &e->step_end);
    if (err)
        return err;

    const int64_t damaged = ranges_next(log_damage(p->log), e->offset).first;

    if (damaged <= e->offset)
        return E_CORRUPT_MESSAGE;
    e->step_end = min(e->step_end, damaged);
    err = choose_stretch(e, p->log);
    if (err == E_EOF) {
        e->offset = e->step_end;
        return E_OK;
    }
    if (err)
        return err;
    if (e->has_differed)
        return locate_damage(e, p);
    return start_read(e, p);
}

/* Has the pool read the stretch's next bytes. records_find() serves only to open the segment's file and to
 * list the aborted transactions, and its range is then replaced. */
static enum err start_read(struct batch_export *e, const struct partition *p)
{
    ASSERT(log_is_verified(p->log) || e->has_own_checksum); /* invariant 2 */

    const struct stretch *s = &e->survey.of;
    const int64_t left = s->after.size - e->survey.seen.size;
    struct log_range *range = &e->reader.range;
    const struct log_limits limits = {.up_to = e->aborted ? e->end : INT64_MAX,
                                      .max_bytes = e->aborted ? INT32_MAX : 0,
                                      .min_one = true,
                                      .aborted = e->aborted};
    const enum err err = records_find(&e->reader, p, max(s->before.end, e->offset), &limits);

    if (err)
        return err;
    e->has_differed = !range->file;
    if (e->has_differed)
        return E_OK;
    range->at = e->survey.seen.size;
    range->len = (size_t)(stretch_is_short(s) ? left : min(left, STRETCH_BYTES));
    e->job = (struct read_job){.canceled = &e->reader.is_canceled, .read = read_stretch};
    read_job_start(&e->job, e->owner->loop, range, on_stretch_read);
    log_range_drop(range);
    return E_PENDING;
}

/* ---- in the pool ---- */

/* Reads the next part of the stretch. A long stretch only advances its survey. A short stretch is exported if
 * it matches its checksum. Sets e->has_differed if the bytes aren't what the manifest says. */
static enum err read_stretch(struct read_job *job)
{
    struct batch_export *e = container_of(job, struct batch_export, job);
    struct heap *heap = e->owner->node->heap;
    struct slice bytes = slice_of(heap_resize(heap, NULL, job->range.len), 0);
    const enum err err = file_read(job->range.file, job->range.at, bytes.p, job->range.len, &bytes.len);

    if (!err && !stretch_is_short(&e->survey.of)) {
        e->has_differed = !survey_add(&e->survey, heap, bytes);
    } else if (!err && stretch_has_batches(&e->survey.of, bytes, e->offset)) {
        take_batches(e, bytes);
        e->has_stretch = false;
    } else {
        e->has_differed = true;
    }
    heap_free(heap, bytes.p);
    return err;
}

/* Exports the batches of a checked stretch from e->offset on, up to the end of the step or the limit of
 * bytes. */
static void take_batches(struct batch_export *e, struct slice rest)
{
    struct slice taken = slice_of(rest.p, 0);
    struct batch_view v;

    while (e->offset < e->step_end && has_room(e) && !batch_next(&rest, &v)) {
        if (v.last_offset < e->offset) {
            taken.p = rest.p; /* the stretch begins before the wanted offset */
        } else if (v.base_offset >= e->step_end) {
            e->offset = e->step_end; /* the step's remaining offsets have no batch */
        } else if (v.last_offset >= e->step_end) {
            e->reader.err = refuse(e, E_OFFSET_NOT_AVAILABLE, "only a part of a batch is confirmed");
            break;
        } else {
            taken.len += v.len;
            e->bytes += v.len;
            e->offset = v.last_offset + 1;
            e->last_epoch = v.leader_epoch;
            e->last_digest = batch_digest(&v);
        }
    }
    if (e->pack && taken.len > 0)
        pack_add_batches(e->pack, taken);
    if (e->visit && taken.len > 0)
        e->visit(e, taken);
}

/* ---- back on the loop ---- */

static void on_stretch_read(struct msg *call)
{
    struct batch_export *e = container_of(call, struct batch_export, job.pool.call);

    if (e->job.err)
        end_export(e, e->job.err == E_CANCELED ? E_CANCELED : E_KAFKA_STORAGE_ERROR);
    else
        take_step(&e->reader);
}

/* Has the log look at a stretch that has differed from its checksum, so that the log notes exactly where the
 * damage is. Always returns an error. If all damage lies among deleted records, the segment is repaired only
 * if the partition has another replica to repair from. */
static enum err locate_damage(struct batch_export *e, const struct partition *p)
{
    const struct log_limits limits = {.up_to = INT64_MAX,
                                      .max_bytes = STRETCH_BYTES,
                                      .min_one = true,
                                      .checks_header = true,
                                      .needs_whole_segment = p->rep.n > 0};
    const enum err err =
        records_find(&e->reader, p, max(e->survey.of.before.end, log_start(p->log)), &limits);

    if (!err && log_damage(p->log)->n == 0 && e->survey.of.before.end < log_start(p->log))
        e->why = "its first segment is damaged among deleted records, so the rest can't be checked; delete "
                 "that too";
    return err ? err : E_CORRUPT_MESSAGE;
}

static void end_export(struct batch_export *e, enum err err)
{
    log_range_drop(&e->reader.range);
    vector_drop(e->owner->node->heap, &e->survey.rows);
    e->err = err;
    if (err && !e->why)
        e->why = err == E_CORRUPT_MESSAGE ? "its records are damaged" : err_text(err);
    e->done(e);
}
