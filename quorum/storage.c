/* Most jobs here have three steps: a function of storage.h begins the job on the control loop, the DISK loop
 * does the work, and a callback ends the job on the control loop. Each section has the steps of one job, in
 * that order. */
#include "quorum/storage.h"
#include "log/read.h"

enum {
    FULL_RETRY_MS = 500, /* how often a full disk is checked for space */
    /* A write may wait for this many syncs on a disk that works, as when it follows a snapshot or begins a
     * segment. */
    SYNCS_PER_WRITE_MAX = 8,
    END_SYNC_SHARE = 10 /* the pause after a sync of weir-log-end is this many times as long as that sync */
};

static void call_failure_handler(struct msg *msg);
static void apply_changes_and_reopen(struct msg *msg);
static void open_log_dir(struct storage *s);
static void return_open_result(struct storage *s, enum err err);
static void on_open_done(struct msg *msg);
static void enqueue_write(struct msg *call);
static void on_writes_queued(struct msg *msg);
static void write_and_sync_queue(struct storage *s);
static void return_writes(struct storage *s, const struct list *end, enum err err);
static void on_write_done(struct msg *msg);
static void note_stored_epoch(struct storage *s, int32_t epoch);
static void write_next_snapshot_part(struct msg *msg);
static void on_snapshot_done(struct msg *msg);
static void write_fetched_snapshot_piece(struct msg *msg);
static void serve_read(struct msg *msg);
static void schedule_retry(struct storage *s);
static void recheck_disk_space(struct timer *timer);
static void on_space_report(struct msg *msg);
static void on_space_report_returned(struct msg *msg);
static void stop_waiting_for_space(struct msg *msg);
static void close_files(struct msg *msg);
static void on_files_closed(struct msg *msg);

/* ---- errors ---- */

/* Sends the files' first error from the DISK loop to the control loop, once. Does nothing if there is no
 * error. */
static void report_failure(struct storage *s)
{
    if (!s->files.err || s->failure_reported)
        return;
    s->failure_reported = true;
    loop_post(s->env->control, &s->fail, call_failure_handler);
}

static void call_failure_handler(struct msg *msg)
{
    struct storage *s = container_of(msg, struct storage, fail);

    s->failed(s, s->files.err, s->files.what);
}

/* ---- whether the disk responds and has space ---- */

/* Notes on the control loop that the DISK loop has responded, and with how much space. Tells the broker if
 * the use of the reserve has begun or ended. */
static void note_disk_response(struct storage *s, struct disk_space space)
{
    int64_t now = loop_now(s->env->control);
    bool changed = space.on_reserve != s->space.on_reserve;

    if (s->silence_ns > 0)
        TRACE(s->env->io, metadata_disk_responds, (long long)((now - s->responded_ns) / NS_PER_MS));
    s->silence_ns = 0;
    s->responded_ns = now;
    s->space = space;
    if (changed && s->env->ops.on_reserve)
        s->env->ops.on_reserve(s->env->ops.arg, space.on_reserve);
}

static struct disk_space current_disk_space(const struct storage *s)
{
    return (struct disk_space){s->files.on_reserve, s->is_full};
}

static void set_disk_full(struct storage *s, bool is_full)
{
    if (is_full && !s->is_full)
        TRACE(s->env->io, metadata_disk_full);
    if (!is_full && s->is_full)
        TRACE(s->env->io, metadata_disk_has_space);
    s->is_full = is_full;
    schedule_retry(s);
}

bool storage_hangs(struct storage *s, int64_t least_ns)
{
    const int64_t silent = loop_now(s->env->control) - s->responded_ns;
    const int64_t expected_ns = SYNCS_PER_WRITE_MAX * s->last_sync_ns;
    const bool is_only_slow = silent < least_ns + expected_ns && silent < 3 * least_ns;

    if (s->writes == 0 || is_only_slow)
        return false;
    if (silent >= 2 * s->silence_ns) {
        s->silence_ns = silent;
        TRACE(s->env->io, metadata_disk_stalled, (long long)(silent / NS_PER_MS));
    }
    return true;
}

/* ---- opening ---- */

void storage_start(struct storage *s)
{
    list_init(&s->queue);
    s->retry.fire = recheck_disk_space;
    s->loop = loop_start(s->env->io, LOOP_DISK, "quorum");
    storage_open(s, (struct storage_changes){0});
}

void storage_open(struct storage *s, struct storage_changes changes)
{
    ASSERT(s->writes == 0);
    s->changes = changes;
    loop_call(s->env->control, s->loop, &s->open, apply_changes_and_reopen, on_open_done);
}

/* Records that this server was removed from the voters. The uncommitted end of the log is truncated first,
 * because a removal in weir-quorum-state means that the whole log has committed. */
static void record_removal(struct storage *s)
{
    struct quorum_state now = s->state;

    now.removed_index = s->changes.removed_by;
    now.founder = false;
    if (!quorum_files_truncate(&s->files, s->changes.delivered))
        (void)quorum_files_write_state(&s->files, &now); /* an error is in files.err */
}

/* Makes the requested changes to the open files, then closes the files and opens them again. A step that
 * fails leaves its error in s->files.err, and closing returns that error. At the first start there are no
 * changes, and nothing to close. */
static void apply_changes_and_reopen(struct msg *msg)
{
    struct storage *s = container_of(msg, struct storage, open);

    if (s->changes.removed_by > 0)
        record_removal(s);
    if (s->changes.install.offset > 0 && !quorum_files_install(&s->files, s->changes.install))
        TRACE(s->env->io, quorum_installed, (long long)s->changes.install.offset, s->changes.install.epoch);
    if (s->changes.takeover.n_without > 0)
        (void)quorum_files_record_error(
            &s->files, kafka_state_permit(s->env->io, s->files.path, s->state.epoch, &s->changes.takeover),
            "writing " KAFKA_STATE_FILE);
    if (quorum_files_close(&s->files))
        return_open_result(s, s->files.err);
    else
        open_log_dir(s);
}

/* Opens the files, and returns the result to the control loop. On a full disk nothing is returned yet, and
 * recheck_disk_space() calls this function again. */
static void open_log_dir(struct storage *s)
{
    quorum_files_init(&s->files, s->env->io, &s->env->settings);
    enum err err =
        opening_load_and_choose_role(&s->files, s->env->ops.fetch != NULL, s->changes.begin_log, &s->found);

    s->unopened = err == E_FULL && !s->ending;
    if (s->unopened) {
        (void)quorum_files_close(&s->files);
        s->files.err = E_OK;
        set_disk_full(s, true);
        return;
    }
    /* The broker has acted on the delivered records, so the reopened log must still have them. */
    if (!err && !s->found.takes_over && entries_end(&s->found.disk.log) < s->changes.delivered) {
        opened_drop(&s->found, &s->files.free_list);
        free_list_drain(&s->files.free_list);
        err = quorum_files_record_error(&s->files, E_OFFSET_OUT_OF_RANGE,
                                        "looking for all of the metadata log");
    }
    if (err && s->files.lacks && s->files.least > 0)
        TRACE(s->env->io, quorum_log_short, s->env->settings.dir, (long long)s->files.least - 1);
    if (err) {
        return_open_result(s, err);
        return;
    }
    set_disk_full(s, false);
    if (s->found.takes_over) { /* the takeover opens the files itself */
        return_open_result(s, quorum_files_close(&s->files));
        return;
    }
    TRACE(s->env->io, quorum_loaded, (long long)log_end(s->files.log), s->found.epoch,
          (long long)s->files.newest.offset);
    return_open_result(s, E_OK);
}

static void return_open_result(struct storage *s, enum err err)
{
    if (err)
        report_failure(s);
    s->open_succeeded = !err;
    s->space_opened = current_disk_space(s);
    loop_return(&s->open);
}

static void on_open_done(struct msg *msg)
{
    struct storage *s = container_of(msg, struct storage, open);
    const struct entries *log = &s->found.disk.log;

    if (!s->open_succeeded) /* failed() has been called */
        return;
    note_disk_response(s, s->space_opened);
    s->state = s->found.state;
    s->log_start = s->found.log_start;
    s->newest = s->found.disk.snapshot;
    s->has_kafka_state = s->files.kafka_state == KAFKA_STATE_WEIR;
    note_stored_epoch(s, log->n > 0 ? log->v[log->n - 1].epoch : s->newest.id.epoch);
    s->opened(s);
}

/* ---- writes, in order ---- */

void storage_write(struct storage *s, const struct entries *log, uint64_t first,
                   void (*done)(struct storage_write *w))
{
    struct storage_write *w = heap_alloc(s->env->heap, sizeof(*w));
    struct bytes out;

    ASSERT(entries_at(log, first));
    *w = (struct storage_write){.id = entries_at(log, first)->write,
                                .offset = entries_offset(log, first),
                                .done = done,
                                .storage = s};
    bytes_init(&out, s->env->heap);
    for (uint64_t i = first; i < entries_next(log); i++) {
        const struct entry *e = entries_at(log, i);

        bytes_add(&out, e->batch.p, e->batch.len);
        w->epoch = e->epoch;
    }
    w->bytes = bytes_slice(&out);
    if (s->writes == 0) /* the time without a response begins now */
        s->responded_ns = loop_now(s->env->control);
    s->writes++;
    loop_call(s->env->control, s->loop, &w->call, enqueue_write, on_write_done);
}

/* Queues a write on the DISK loop. The work is posted, and not done here, so that all writes that have
 * already arrived join the same sync. */
static void enqueue_write(struct msg *call)
{
    struct storage_write *w = container_of(call, struct storage_write, call);
    struct storage *s = w->storage;

    list_add(&s->queue, &w->link);
    if (s->working)
        return;
    s->working = true;
    loop_post(s->loop, &s->work, on_writes_queued);
}

static void on_writes_queued(struct msg *msg)
{
    write_and_sync_queue(container_of(msg, struct storage, work));
}

/* Puts the write's batches into the log, in place of any batches at their offsets. Those are entries that a
 * new leader replaces, or a part of this write that an attempt on a full disk has left. */
static enum err truncate_and_append(struct storage *s, const struct storage_write *w)
{
    enum err err = quorum_files_truncate(&s->files, w->offset);

    if (err)
        return err;
    return quorum_files_append(&s->files, w->bytes);
}

/* Syncs the log, and stores the duration in the first queued write, for the metrics. */
static enum err sync_writes(struct storage *s)
{
    const int64_t began = loop_clock(s->loop);
    const enum err err = quorum_files_sync(&s->files);

    container_of(s->queue.next, struct storage_write, link)->sync_ns = loop_clock(s->loop) - began;
    return err;
}

/* Syncs the files that say how far the log reaches, at most once a second, and less often on a slow disk.
 * That takes three syncs, and the next write waits for them. The first write only starts the clock, so that
 * the node's start doesn't wait. */
static void sync_end_if_due(struct storage *s)
{
    const int64_t began = io_clock(s->env->io);

    if (began < s->end_sync_due_ns)
        return;
    if (s->end_sync_due_ns > 0)
        quorum_files_sync_end(&s->files);
    const int64_t ended = io_clock(s->env->io);
    const int64_t pause_ns = END_SYNC_SHARE * (ended - began);

    s->end_sync_due_ns = ended + max(pause_ns, NS_PER_S);
}

/* The group commit: appends all queued writes, and syncs them together. On a full disk, the writes that don't
 * fit stay in the queue until recheck_disk_space() tries again. After any other error, all writes end. */
static void write_and_sync_queue(struct storage *s)
{
    struct list *unwritten = s->queue.next;

    while (unwritten != &s->queue &&
           !truncate_and_append(s, container_of(unwritten, struct storage_write, link)))
        unwritten = unwritten->next;
    const bool has_appended_any = unwritten != s->queue.next;
    const bool has_unwritten = unwritten != &s->queue;

    if (has_appended_any && !sync_writes(s))
        return_writes(s, unwritten, E_OK);
    if (has_unwritten && s->ending)
        (void)quorum_files_record_error(&s->files, E_FULL, "waiting for disk space for the metadata log");
    s->working = has_unwritten && !s->files.err; /* without an error, only a full disk leaves writes over */
    if (!s->files.err)
        set_disk_full(s, s->working);
    if (!s->working)
        sync_end_if_due(s);
    if (s->files.err) {
        return_writes(s, &s->queue, s->files.err);
        report_failure(s);
    }
}

/* Completes the queued writes before `end`, by returning them to the control loop. */
static void return_writes(struct storage *s, const struct list *end, enum err err)
{
    while (s->queue.next != end) {
        struct storage_write *w = list_first(&s->queue, struct storage_write, link);

        list_remove(&w->link);
        w->err = err;
        w->space = current_disk_space(s);
        loop_return(&w->call);
    }
}

static void on_write_done(struct msg *msg)
{
    struct storage_write *w = container_of(msg, struct storage_write, call);
    struct storage *s = w->storage;

    s->writes--;
    if (w->sync_ns > 0) {
        histogram_add(&s->syncs, w->sync_ns);
        s->last_sync_ns = w->sync_ns;
    }
    note_disk_response(s, w->space);
    if (!w->err)
        note_stored_epoch(s, w->epoch);
    w->done(w);
    heap_free(s->env->heap, w->bytes.p);
    heap_free(s->env->heap, w);
}

/* ---- epoch and vote ---- */

enum err storage_write_vote(struct storage *s, int32_t epoch, int32_t voted)
{
    struct quorum_state now = {
        .epoch = epoch, .voted_id = voted > 0 ? voted : -1, .founder = s->state.founder};
    /* A candidate closes the epoch to Kafka too, although only a winner needs to. So the winner can send its
     * first heartbeat without another sync. */
    const bool closes_epoch = voted > 0 && s->closed_epoch < epoch;
    enum err err = E_OK;

    if (closes_epoch)
        err = quorum_state_write_with_kafka_state(s->env->io, s->files.path, &now);
    if (closes_epoch && !err) {
        s->closed_epoch = epoch;
        s->has_kafka_state = true;
    }
    /* One file alone may still succeed if space or file descriptors are short. */
    if (!closes_epoch || err == E_FULL || err == E_FILES)
        err = quorum_state_write(s->env->io, s->files.path, &now);
    if (!err)
        s->state = now;
    return err;
}

enum err storage_close_epoch_to_kafka(struct storage *s)
{
    if (s->closed_epoch >= s->state.epoch)
        return E_OK;
    s->closed_epoch = s->state.epoch;
    s->has_kafka_state = true;
    return kafka_state_write(s->env->io, s->files.path, s->state.epoch);
}

/* Notes that the log on disk ends in `epoch`. Once the log has reached this node's epoch, Kafka would take
 * that epoch from the log, so the file quorum-state is removed (quorum_state.h). If that fails, the next
 * write tries again. */
static void note_stored_epoch(struct storage *s, int32_t epoch)
{
    if (epoch < s->state.epoch || epoch <= 0) /* Kafka may have voted with an empty log */
        return;
    s->closed_epoch = epoch;
    if (s->has_kafka_state && !kafka_state_remove(s->env->io, s->files.path))
        s->has_kafka_state = false;
}

/* ---- this node's own snapshot ---- */

void storage_write_snapshot(struct storage *s, const struct image *image, const struct core_snapshot *place)
{
    s->image = image;
    s->snapshot = *place;
    loop_call(s->env->control, s->loop, &s->snapshot_call, write_next_snapshot_part, on_snapshot_done);
}

/* Writes one part of the snapshot, and then posts itself again, so that writes of the log can run in
 * between. */
static void write_next_snapshot_part(struct msg *msg)
{
    struct storage *s = container_of(msg, struct storage, snapshot_call);
    bool more;
    const enum err err =
        quorum_files_snapshot_step(&s->files, s->snapshot.id, s->image, &s->snapshot.voters, &more);

    if (!err && more) {
        loop_post(s->loop, msg, write_next_snapshot_part);
        return;
    }
    /* A full disk postpones the snapshot without an error, so the newest snapshot is then still the old
     * one. */
    s->snapshot_good = !s->files.err && s->files.newest.offset == s->snapshot.id.offset;
    s->newest_bytes = s->files.writer.at;
    s->snapshot_log_start = s->files.log ? quorum_files_log_start(&s->files) : 0;
    report_failure(s);
    loop_return(msg);
}

static void on_snapshot_done(struct msg *msg)
{
    struct storage *s = container_of(msg, struct storage, snapshot_call);

    s->log_start = s->snapshot_log_start;
    if (s->snapshot_good)
        s->newest = s->snapshot;
    s->written(s, s->snapshot_good);
}

/* ---- a fetched snapshot ---- */

void storage_write_piece(struct storage *s, struct storage_piece *p, msg_fn done)
{
    p->storage = s;
    loop_call(s->env->control, s->loop, &p->call, write_fetched_snapshot_piece, done);
}

/* Returns true if a piece couldn't be written because space or file descriptors are short, or the earlier
 * pieces are gone. Any other error means that the directory has failed. */
static bool may_succeed_with_next_fetch(enum err err)
{
    return err == E_FULL || err == E_FILES || err == E_OFFSET_OUT_OF_RANGE;
}

/* Writes a piece on the DISK loop. After the last piece, the snapshot is loaded once, so that only a readable
 * snapshot replaces the log. */
static void write_fetched_snapshot_piece(struct msg *msg)
{
    struct storage_piece *p = container_of(msg, struct storage_piece, call);
    struct storage *s = p->storage;
    struct image *image = NULL;
    struct voters voters;

    p->err = metadata_snapshot_part_write(s->env->io, s->files.path, p->id, p->at, p->size, p->bytes);
    if (p->err && !may_succeed_with_next_fetch(p->err)) {
        (void)quorum_files_record_error(&s->files, p->err, "writing a fetched snapshot");
        report_failure(s);
    }
    if (!p->err && p->last)
        p->err = quorum_files_load_snapshot(&s->files, p->id, true, &image, &voters);
    if (image)
        image_unref(image, &s->files.free_list);
    free_list_drain(&s->files.free_list);
    loop_return(msg);
}

/* ---- reads ---- */

void storage_read(struct storage *s, struct quorum_read *r)
{
    r->owner = s;
    r->diverges = r->needs_snapshot = false;
    r->range = (struct log_range){0};
    bytes_init(&r->batches, io_heap(s->env->io));
    loop_post(s->loop, &r->call, serve_read);
}

static void serve_read(struct msg *msg)
{
    struct quorum_read *r = container_of(msg, struct quorum_read, call);
    struct storage *s = r->owner;

    quorum_files_read(&s->files, r);
    report_failure(s);
    loop_return(msg);
}

/* ---- waiting for disk space ---- */

/* Has the DISK loop check the disk again soon, if the disk lacks space. Only one check is under way at a
 * time. */
static void schedule_retry(struct storage *s)
{
    const bool lacks_space = s->is_full || s->files.on_reserve;

    if (s->watching || s->ending || !lacks_space)
        return;
    s->watching = true;
    timer_set(s->loop, &s->retry, loop_now(s->loop) + FULL_RETRY_MS * NS_PER_MS);
}

/* Tries again what has failed for lack of space, and reports the disk's state to the control loop. That
 * report also shows that the disk doesn't hang. */
static void recheck_disk_space(struct timer *timer)
{
    struct storage *s = container_of(timer, struct storage, retry);

    if (!s->files.env) { /* closed: for lack of space, after a failure, or for a takeover */
        s->watching = false;
        if (s->unopened)
            open_log_dir(s);
        return;
    }
    quorum_files_check_reserve(&s->files);
    report_failure(s);
    if (s->is_full)
        write_and_sync_queue(s);
    s->space_seen = current_disk_space(s);
    loop_call(s->loop, s->env->control, &s->report, on_space_report, on_space_report_returned);
}

static void on_space_report(struct msg *msg)
{
    struct storage *s = container_of(msg, struct storage, report);

    note_disk_response(s, s->space_seen);
    loop_return(msg);
}

static void on_space_report_returned(struct msg *msg)
{
    struct storage *s = container_of(msg, struct storage, report);

    s->watching = false;
    schedule_retry(s);
}

void storage_end_waits(struct storage *s)
{
    if (!s->waits_ended)
        loop_post(s->loop, &s->end_waits, stop_waiting_for_space);
    s->waits_ended = true;
}

/* Tries the opening or the writes that wait for space once more, at once. This time a full disk is an
 * error. */
static void stop_waiting_for_space(struct msg *msg)
{
    struct storage *s = container_of(msg, struct storage, end_waits);

    s->ending = true;
    timer_stop(&s->retry);
    if (s->unopened)
        open_log_dir(s);
    else if (s->is_full)
        write_and_sync_queue(s);
}

/* ---- closing ---- */

void storage_stop(struct storage *s, struct msg *stopped)
{
    ASSERT(s->waits_ended && s->writes == 0);
    s->stopped = stopped;
    loop_call(s->env->control, s->loop, &s->stop, close_files, on_files_closed);
}

static void close_files(struct msg *msg)
{
    struct storage *s = container_of(msg, struct storage, stop);

    (void)quorum_files_close(&s->files); /* an error is in files.err */
    report_failure(s);
    loop_return(msg);
}

static void on_files_closed(struct msg *msg)
{
    struct storage *s = container_of(msg, struct storage, stop);

    loop_stop(s->loop, s->stopped);
}
