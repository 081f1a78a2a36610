/* The phases of a move, and the job that ends each:
 *
 *     OPENING ─open_copy─► COPYING ─make_placeholder─► PREPARED ─► RESERVED ─rename_copy─► RENAMED ─switch_logs─► SWITCHED
 *                                                          ▲           │                      │
 *                                                          └───────────┴── the disk is full, or the copy doesn't catch up
 *
 * In each phase from COPYING to RENAMED, the copy first catches up with the replica. In RESERVED and RENAMED,
 * the move has reserved the replica's log. That keeps syncs, truncation, retention and compaction away from
 * the log, but no append and no read.
 *
 * 1. A move does one thing at a time, and then calls end_step(). A cancellation and the stop take effect
 *    there.
 * 2. A piece is read by a job of the old directory, and appended by a job of the new directory, to which the
 *    copy is lent.
 * 3. The replica's log is never lent. A piece is discarded if a truncation may have run while the piece was
 *    read.
 * 4. A move waits while its replica is damaged or unverified. After damage the move starts over, because the
 *    repair may change what was copied.
 * 5. The new disk may be the bad one. So the copy is read back once it has caught up, and a copy that lacks
 *    anything starts over. So does a copy from an earlier run, unless its manifest confirms all of it. */
#include "base/whole_file.h"
#include "broker/data/storage/store_internal.h"
#include "broker/data/storage/throttle.h"
#include "broker/node/reports.h"
#include "log/clean/purges.h"
#include "log/damage/scan.h"
#include "log/follow.h"
#include "log/past.h"

enum {
    MOVE_BYTES = 1 << 20,  /* the size of a piece, at most */
    SYNC_BYTES = 16 << 20, /* the copy is synced after this much, so that its last sync is short */
    /* If the copy hasn't caught up after this many pieces, the move gives the reservation back for a
     * while. */
    RESERVED_PIECES_MAX = 256,
    /* The pause on a full disk; also the longest pause, because the rate may be raised. */
    RETRY_NS = NS_PER_S,
    LENT_NS = 10 * NS_PER_MS /* the pause while another job has the replica's log */
};

enum phase { OPENING, COPYING, PREPARED, RESERVED, RENAMED, SWITCHED };

struct directory_move;
typedef enum err (*move_work_fn)(struct directory_move *m, struct log *lent);
typedef void (*move_done_fn)(struct directory_move *m, enum err err);

struct directory_move {
    struct list link; /* in target.moves */
    struct target *target;
    struct store *store;
    struct open_log *source;   /* the replica's log; NULL if the partition is gone */
    struct open_log *reserved; /* the same log, from the request for `reservation` until its release */
    struct log_reservation reservation;
    struct list requests; /* the struct move_request that wait for an answer */
    struct msg *ended;    /* the call of directory_move_forget(), or NULL */
    /* While the copy starts over: what the replica knows of its records that are only in the bucket, or
     * NULL. */
    struct past_transfer *past;
    enum phase phase;
    bool busy; /* a step is running */
    bool canceled;
    bool waits;           /* the move waits for its replica (rule 4) */
    bool starts_over;     /* the replica or the copy was found damaged, so the copy must be emptied */
    bool caught_up;       /* in this phase, a piece has reached what was the replica's end */
    int reserved_pieces;  /* how many pieces were copied since the reservation was granted */
    uint32_t truncations; /* log_truncations() of the replica when the copy last agreed with it */
    struct log *log;      /* the copy; from SWITCHED on, the old log */
    /* The settings of `log`: a copy of the replica's, which may change during a job. */
    struct log_config config;
    /* The rest belongs to the pool during a job. */
    struct read_job read;
    struct write_job write;
    move_work_fn work;
    move_done_fn done;
    struct log *lent;
    char *name;        /* the name of the replica's directory, which is the copy's final name */
    char *placeholder; /* the placeholder's path; NULL if there is none */
    int64_t offset;    /* the offset to truncate at, or the replica's end when the piece was chosen */
    struct log_range range;
    struct bytes piece;
    int64_t unsynced; /* the bytes that were appended to the copy since its last regular sync */
    int64_t checked;  /* the copy was read back up to this offset; INT64_MAX: to its end */
};

/* The moves into one log directory. */
struct target {
    struct directory_moves *all;
    int dir;
    struct list moves;
    struct directory_move *turn; /* the move that copies now; may be NULL */
    struct timer timer;
    bool pausing; /* `timer` is set, and no step begins before it fires */
};

struct directory_moves {
    struct store *store;
    int n_moves;
    struct msg *stopped;
    struct target targets[]; /* in the order of log.dirs */
};

static enum err work_on_log(struct write_job *job);
static void on_job_done(struct write_job *job, enum err err);
static void move_begin(struct store *st, struct open_log *o, int dir, const char *name);
static void on_stale_rows_replaced(struct msg *call);
static enum err open_copy(struct directory_move *m, struct log *copy);
static void give_turn(struct target *t);
static void begin_step(struct directory_move *m);
static void end_step(struct directory_move *m, enum err err);
static bool start_realigning(struct directory_move *m);
static enum err realign_copy(struct directory_move *m, struct log *copy);
static void copy_next_piece(struct directory_move *m);
static enum err read_piece(struct read_job *job);
static void on_piece_read(struct msg *call);
static enum err append_piece(struct directory_move *m, struct log *copy);
static void end_piece(struct directory_move *m, enum err err);
static enum err check_copy(struct directory_move *m, struct log *copy);
static void end_phase(struct directory_move *m);
static void enter_next_phase(struct directory_move *m, enum err err);
static enum err make_placeholder(struct directory_move *m, struct log *copy);
static void on_source_reserved(struct msg *call);
static enum err rename_copy(struct directory_move *m, struct log *copy);
static enum err switch_logs(struct directory_move *m);
static enum err sync_old_name(struct directory_move *m, struct log *old);
static void on_old_name_synced(struct directory_move *m, enum err err);
static enum err remove_placeholder_at_last(struct write_job *job);
static void on_placeholder_removed(struct write_job *job, enum err err);
static void cancel_move(struct directory_move *m);
static void end_if_unwanted(struct directory_move *m);
static enum err delete_copy(struct directory_move *m, struct log *copy);
static enum err close_copy(struct directory_move *m, struct log *copy);
static void release_source(struct directory_move *m);
static void move_free(struct directory_move *m, enum err err);

/* Counts one move less, and completes a stop after the last move. */
static void count_down(struct directory_moves *all)
{
    if (--all->n_moves == 0 && all->stopped)
        loop_return(all->stopped);
}

static void answer(struct move_request *r, enum err err)
{
    r->err = err;
    loop_return(r->call);
}

static bool has_final_name(const struct directory_move *m, const struct log *copy)
{
    return strcmp(log_name(copy), m->name) == 0;
}

static struct throttle_rate move_rate(const struct store *st)
{
    return throttle_rate(st->owner->config, C_replica_alter_log_dirs_io_max_bytes_per_second);
}

/* ---- jobs that have m->log to themselves ---- */

/* Lends m->log to the pool, which runs `work` in a queue of that log's directory. Then `done` runs on the
 * loop. A request waits for the opening of the copy, so that job gets a faster queue. */
static void run_job(struct directory_move *m, move_work_fn work, move_done_fn done)
{
    struct store *st = m->store;
    struct store_dir *dir = st->dirs;

    while (dir->log_dir != log_directory(m->log))
        dir++;
    m->busy = true;
    m->work = work;
    m->done = done;
    m->lent = write_job_borrow(&m->write, st, m->log);
    write_job_start(&m->write, dir, m->phase == OPENING ? DIR_OPEN : DIR_BACKGROUND, work_on_log,
                    on_job_done);
}

static enum err work_on_log(struct write_job *job)
{
    struct directory_move *m = container_of(job, struct directory_move, write);

    return m->work(m, m->lent);
}

static void on_job_done(struct write_job *job, enum err err)
{
    struct directory_move *m = container_of(job, struct directory_move, write);

    m->done(m, err);
}

/* ---- a move begins ---- */

void directory_move_start(struct move_request *r, struct open_log *o)
{
    struct store *st = r->store;
    struct directory_move *m = o ? o->move : NULL;

    if (!o || st->moves->stopped || store_dir_is_offline(st, r->dir)) {
        answer(r, E_KAFKA_STORAGE_ERROR);
        return;
    }
    const bool is_on_its_way = m && m->target->dir == r->dir && !m->canceled;
    const bool has_durable_copy = is_on_its_way && m->phase != OPENING;
    const bool is_there = !m && o->stored->dir == r->dir;

    r->after_end = m && !is_on_its_way;
    if (has_durable_copy || is_there) {
        answer(r, E_OK);
        return;
    }
    if (!m)
        move_begin(st, o, r->dir, r->copy_name);
    else if (r->after_end && m->phase != SWITCHED)
        cancel_move(m);
    list_add(&o->move->requests, &r->link);
}

/* Creates a move of the log into log.dirs[dir]. `name` is that of an intact copy to continue, or NULL. The
 * copy is opened once the new directory's checkpoint files have no stale rows of the partition. */
static void move_begin(struct store *st, struct open_log *o, int dir, const char *name)
{
    struct directory_move *m = heap_alloc(st->heap, sizeof(*m));
    char *fresh = NULL;

    if (!name)
        fresh = log_dir_unique_name(st->io, stored_name(o->stored), "-future");
    /* `truncations` differs from the replica's, so that the first step compares the epochs. */
    *m = (struct directory_move){.target = &st->moves->targets[dir],
                                 .store = st,
                                 .source = o,
                                 .truncations = log_truncations(o->log) - 1,
                                 .config = *log_settings(o->log),
                                 .name = heap_str(st->heap, o->stored->name)};
    m->log = log_new_like(o->log, st->dirs[dir].log_dir, name ? name : fresh, &m->config);
    heap_free(st->heap, fresh);
    m->piece = (struct bytes){.heap = st->heap};
    list_init(&m->requests);
    list_add(&m->target->moves, &m->link);
    o->move = m;
    st->moves->n_moves++;
    m->busy = true;
    stale_rows_replace(st, dir, o->stored,
                       call_begin(st->owner->loop, &m->write.pool.call, on_stale_rows_replaced));
}

static void on_stale_rows_replaced(struct msg *call)
{
    run_job(container_of(call, struct directory_move, write.pool.call), open_copy, enter_next_phase);
}

/* Opens the copy that an earlier run has left, or creates a new copy, and makes its name durable. Runs in the
 * pool. */
static enum err open_copy(struct directory_move *m, struct log *copy)
{
    const bool from_kafka = m->store->dirs[m->target->dir].past.from_kafka;
    /* Nothing records whether the copy was closed cleanly, so recover the copy as after a power cut. If
     * recovery truncates the copy, the move reads those records from the replica again. */
    struct log_start from = {.start = -1,
                             .is_replicated = true,
                             .past = {.clean = false, .same_boot = false, .from_kafka = from_kafka}};
    enum err err = log_load(copy, &from);

    m->starts_over = !err && !log_is_verified(copy); /* rule 5 */
    if (!err)
        err = log_skip_to(copy, log_end(copy), io_wall_ms(m->store->io)); /* creates the copy's directory */
    if (!err)
        err = log_sync_name(copy);
    return err;
}

/* Answers the requests that wait for this move to begin. The requests that wait for its end stay. */
static void answer_requests(struct directory_move *m, enum err err)
{
    list_each_safe (it, &m->requests) {
        struct move_request *r = container_of(it, struct move_request, link);

        if (!r->after_end) {
            list_remove(it);
            answer(r, err);
        }
    }
}

/* ---- turns and steps ---- */

/* Lets the directory's next step begin after `ns` nanoseconds, but at most after RETRY_NS. */
static void pause_target(struct target *t, int64_t ns)
{
    struct loop *loop = t->all->store->owner->loop;

    t->pausing = true;
    timer_set(loop, &t->timer, loop_now(loop) + min(ns, RETRY_NS));
}

static void on_pause_ended(struct timer *timer)
{
    struct target *t = container_of(timer, struct target, timer);

    t->pausing = false;
    give_turn(t);
}

/* Returns true if the move must wait because its replica is damaged or unverified (rule 4). Logs when such a
 * wait begins. */
static bool awaits_repair(struct directory_move *m)
{
    const struct log *log = m->phase != SWITCHED && m->source ? m->source->log : NULL;
    const bool is_damaged = log && log_damage(log)->n > 0;
    const bool is_unverified = log && !log_is_verified(log);
    const bool waits = is_damaged || is_unverified;

    if (is_damaged && !m->waits)
        TRACE(m->store->io, replica_move_awaits_repair, m->name, store_dir_path(m->store, m->target->dir));
    else if (waits && !m->waits)
        TRACE(m->store->io, replica_move_awaits_check, m->name, store_dir_path(m->store, m->target->dir));
    m->starts_over |= is_damaged;
    m->waits = waits;
    return waits;
}

/* Gives the turn to the first move that can take a step. If the moves only wait for their replicas, they are
 * asked again after a pause. */
static void choose_turn(struct target *t)
{
    bool any_waits = false;

    list_each (it, &t->moves) {
        struct directory_move *m = container_of(it, struct directory_move, link);

        if (m->busy)
            continue;
        if (!awaits_repair(m)) {
            t->turn = m;
            return;
        }
        any_waits = true;
    }
    if (any_waits)
        pause_target(t, RETRY_NS);
}

/* Begins the next step of a move into the directory, as soon as the throttle allows. A move that has reserved
 * its replica keeps the turn, and isn't throttled, because the replica's syncs wait for it. */
static void give_turn(struct target *t)
{
    struct store *st = t->all->store;
    const struct throttle_rate rate = move_rate(st);
    const int64_t wait_ns =
        throttle_wait(&st->owner->node->throttles->directories, &rate, loop_now(st->owner->loop));
    const bool is_step_running = t->turn && t->turn->busy;

    if (t->pausing || is_step_running)
        return;
    if (!t->turn)
        choose_turn(t);
    if (!t->turn)
        return;
    if (wait_ns > 0 && !t->turn->reserved)
        pause_target(t, wait_ns);
    else
        begin_step(t->turn);
}

/* Begins the move's next step, which is the first of these that is needed: remove from the copy what the
 * replica no longer has, copy a piece, read a segment back, or end the phase. */
static void begin_step(struct directory_move *m)
{
    ASSERT(!m->busy && m->target->turn == m && !log_is_lent(m->log));
    m->busy = true;
    if (m->phase == SWITCHED) {
        run_job(m, sync_old_name, on_old_name_synced);
        return;
    }
    ASSERT(m->source); /* a move whose partition is gone is canceled, and gets no turn */
    const struct log *log = m->source->log;

    m->config = *log_settings(log);
    if (log_is_offline(log) || log_is_offline(m->log))
        end_step(m, E_KAFKA_STORAGE_ERROR);
    else if (log_is_lent(log) || awaits_repair(m))
        end_step(m, E_PENDING);
    else if (start_realigning(m))
        return;
    else if (!m->caught_up && log_end(m->log) < log_end(log))
        copy_next_piece(m);
    else if (m->checked < INT64_MAX)
        run_job(m, check_copy, end_step);
    else
        end_phase(m);
}

/* Ends a step with the result `err`, and schedules the directory's next step. If the disk is full, a batch is
 * damaged, or the move has to wait, the step is tried again later. Any other error cancels the move, and the
 * replica stays in its directory. */
static void end_step(struct directory_move *m, enum err err)
{
    struct target *t = m->target;
    struct store *st = m->store;
    const bool is_temporary = err == E_FULL || err == E_PENDING || err == E_CORRUPT_MESSAGE;
    const bool retries = is_temporary && m->phase != OPENING; /* a request waits for the opening */
    const bool is_delayed = err || m->reserved_pieces > RESERVED_PIECES_MAX;
    int64_t pause_ns = 0;

    m->busy = false;
    answer_requests(m, err);
    if (err && !retries && !m->canceled) {
        TRACE(st->io, replica_not_moved, m->name, store_dir_path(st, t->dir), err_text(err));
        m->canceled = true;
    }
    if (is_delayed && m->phase != SWITCHED) /* the replica's syncs must not wait any longer */
        release_source(m);
    if (t->turn == m && !m->reserved) { /* the other moves go first */
        t->turn = NULL;
        list_remove(&m->link);
        list_add(&t->moves, &m->link);
    }
    end_if_unwanted(m);
    if (retries)
        pause_ns = err == E_FULL ? RETRY_NS : LENT_NS;
    /* Even without a pause, the timer begins the next step, so that steps without a job don't nest. */
    if (!t->turn || t->turn == m)
        pause_target(t, pause_ns);
}

/* ---- a step that removes records from the copy ---- */

/* Decides what the copy must do with the replica's answer, by the rules by which a follower follows its
 * leader (log/follow.h). Nothing of a copy is set aside, because the replica has set those records aside
 * itself. */
static struct follow_step decide_as_follower(const struct log *copy, struct follow_answer answer)
{
    return follow_decide(&(struct follow_replica){.log = log_claim(copy)}, &answer);
}

/* Starts a job if the copy has records that it must remove, or must start over. Returns false if the copy
 * agrees with the replica. As long as the replica isn't truncated, comparing the offsets is enough. After a
 * truncation, the epochs are compared too. */
static bool start_realigning(struct directory_move *m)
{
    const struct log *log = m->source->log;
    const struct follow_source source = {.log = log_claim(log),
                                         .leader_epoch = INT32_MAX,
                                         .confirmed_start = log_start(log),
                                         .unverified_end = -1};
    const bool was_truncated = m->truncations != log_truncations(log);
    const int32_t last_epoch = was_truncated ? epochs_latest(log_epochs(m->log)) : -1;
    const struct follow_step step =
        decide_as_follower(m->log, follow_answer(&source, log_end(m->log), last_epoch));

    if (!m->starts_over && !log_may_continue_copy(m->log, log)) {
        COVER(copy_of_a_move_lacks_records);
        TRACE(m->store->io, replica_move_starts_over, m->name, store_dir_path(m->store, m->target->dir));
        m->starts_over = true;
    }
    if (step.action == FOLLOW_NOTHING && !m->starts_over) {
        log_note_original(m->log, log);
        m->truncations = log_truncations(log);
        return false;
    }
    m->starts_over |= step.action != FOLLOW_TRUNCATE;
    m->caught_up = false;
    m->offset = step.offset;
    m->past = NULL;
    if (m->starts_over) {
        m->offset = log_start(log);
        m->past = past_transfer_new(log);
    }
    m->checked = min(m->checked, m->offset);
    release_source(m);
    run_job(m, realign_copy, end_step);
    return true;
}

/* Empties the copy, or truncates it at m->offset, as start_realigning() has decided. Runs in the pool. */
static enum err realign_copy(struct directory_move *m, struct log *copy)
{
    const int64_t now_ms = io_wall_ms(m->store->io);
    enum err err;

    if (m->past)
        err = past_transfer_apply(m->past, copy, now_ms);
    else if (m->starts_over)
        err = log_restart_at(copy, m->offset, now_ms);
    else
        err = log_truncate(copy, m->offset);
    past_transfer_drop(m->past);
    if (m->starts_over && !err) {
        log_set_verified(copy);
        m->starts_over = false;
    }
    return err;
}

/* ---- a step that copies one piece ---- */

/* Sets m->range to the replica's records from the copy's end on, and m->offset to the replica's end. */
static enum err find_piece(struct directory_move *m, int64_t max_bytes)
{
    struct log_limits limits = {.up_to = log_end(m->source->log),
                                .max_bytes = (size_t)max_bytes,
                                .min_one = true,
                                .checks_header = true};

    m->offset = limits.up_to;
    return log_read(m->source->log, log_end(m->log), &limits, &m->range);
}

/* Returns false if the replica may have been truncated since the piece was chosen (rule 3). */
static bool is_source_unchanged(const struct directory_move *m)
{
    return m->source && !log_is_lent(m->source->log) && log_truncations(m->source->log) == m->truncations;
}

/* Begins to copy the next piece: the pool reads it from the old directory, and then appends it to the copy.
 * After E_COLD the pool only brings the range into the page cache. */
static void copy_next_piece(struct directory_move *m)
{
    struct store *st = m->store;
    /* A throttled move copies small pieces, so that the load on the disks is even. */
    const int64_t bytes = m->reserved ? MOVE_BYTES : move_rate(st).bytes / 4;
    const enum err err = find_piece(m, min(bytes, MOVE_BYTES));

    m->reserved_pieces++;
    if (err && err != E_COLD) {
        end_step(m, err);
    } else if (!m->range.file) { /* no records are left before the replica's end */
        run_job(m, append_piece, end_piece);
    } else {
        m->range.origin = &open_log_dir(m->source)->for_moves;
        m->read.read = err ? NULL : read_piece;
        read_job_start(&m->read, st->owner->loop, &m->range, on_piece_read);
        log_range_drop(&m->range);
    }
}

/* Reads the range into m->piece, in the pool. A file that ends within the first batch is damaged. */
static enum err read_piece(struct read_job *job)
{
    struct bytes *piece = &container_of(job, struct directory_move, read)->piece;
    const struct log_range *r = &job->range;
    const enum err err = file_read(r->file, r->at, bytes_more(piece, r->len), r->len, &piece->len);

    return !err && piece->len < r->first_len ? E_CORRUPT_MESSAGE : err;
}

static void on_piece_read(struct msg *call)
{
    struct directory_move *m = container_of(call, struct directory_move, read.pool.call);

    if (!is_source_unchanged(m))
        end_piece(m, E_OK);
    else if (m->read.err || !m->read.read) /* after E_COLD, the next step looks for the piece again */
        end_piece(m, m->read.err);
    else
        run_job(m, append_piece, end_piece);
}

/* Appends m->piece to the copy, in the pool. An empty piece means that the offsets up to the replica's end
 * have no records any more, so the copy skips them. */
static enum err append_piece(struct directory_move *m, struct log *copy)
{
    struct log_append a = {.bytes = batches_trim_partial(bytes_slice(&m->piece)),
                           .origin = LOG_FROM_LEADER,
                           .now_ms = io_wall_ms(m->store->io)};
    const struct follow_step step = decide_as_follower(
        copy, (struct follow_answer){.start = -1, .batch = {m->range.base_offset, m->range.first_end}});
    enum err err = E_OK;

    if (m->piece.len == 0)
        return log_skip_to(copy, m->offset, a.now_ms);
    if (step.action == FOLLOW_RESTART) /* the replica starts within this batch */
        err = log_restart_at(copy, step.offset, a.now_ms);
    if (!err)
        err = log_prepare_appends(copy);
    if (!err)
        err = log_append(copy, &a);
    m->unsynced += (int64_t)a.bytes.len;
    if (err || m->unsynced < SYNC_BYTES || m->phase == RENAMED)
        return err;
    m->unsynced = 0;
    return log_sync(&copy, 1, LOG_SYNC_ALL);
}

/* Counts the piece for the throttle, and ends the step. */
static void end_piece(struct directory_move *m, enum err err)
{
    struct throttle_rate rate = move_rate(m->store);

    throttle_add(&m->store->owner->node->throttles->directories, &rate, (int64_t)m->piece.len,
                 loop_now(m->store->owner->loop));
    bytes_drop(&m->piece);
    m->caught_up = log_end(m->log) >= m->offset;
    /* A corrupt batch is damage of the replica. Only the piece's first batch is reported, because a later one
     * will be the first of the next piece. */
    if (err == E_CORRUPT_MESSAGE && is_source_unchanged(m) && log_end(m->log) < m->range.first_end)
        log_note_bad_batch(m->source->log, &m->range);
    end_step(m, err);
}

/* ---- the steps of a copy that has caught up ---- */

/* Reads the copy's next segment back (rule 5). Runs in the pool. */
static enum err check_copy(struct directory_move *m, struct log *copy)
{
    return log_check_segment(copy, &m->checked);
}

/* Does the work that ends the current phase, now that the copy has caught up. */
static void end_phase(struct directory_move *m)
{
    enum err err;

    switch (m->phase) {
    case COPYING:
        run_job(m, make_placeholder, enter_next_phase);
        break;
    case PREPARED:
        m->reserved = m->source;
        store_reserve(m->source, &m->reservation,
                      call_begin(m->store->owner->loop, &m->write.pool.call, on_source_reserved));
        break;
    case RESERVED:
        err = log_inherit_claim(m->log, m->source->log);
        if (err)
            end_step(m, err);
        else
            run_job(m, rename_copy, enter_next_phase);
        break;
    default: /* RENAMED */
        err = switch_logs(m);
        m->caught_up = false;
        end_step(m, err == E_COLD ? E_OK : err);
    }
}

/* Ends the step that completes a phase. After an error the phase stays. In both cases the copy must catch up
 * again. */
static void enter_next_phase(struct directory_move *m, enum err err)
{
    if (!err)
        m->phase++;
    m->caught_up = false;
    end_step(m, err);
}

/* Syncs the copy, and creates the empty -future directory that stands for the move once the copy has its
 * final name (rule 2 of directory_moves.h). Runs in the pool. */
static enum err make_placeholder(struct directory_move *m, struct log *copy)
{
    struct store *st = m->store;
    enum err err = log_sync(&copy, 1, LOG_SYNC_ALL);

    if (err)
        return err;
    if (!m->placeholder) {
        char *name = log_dir_unique_name(st->io, m->name, "-future");

        m->placeholder = path_join(st->heap, log_directory(copy)->path, name);
        heap_free(st->heap, name);
    }
    err = dir_make(st->io, m->placeholder);
    if (err && err != E_EXISTS)
        return err;
    return log_sync_name(copy); /* syncs the log directory, which has the placeholder too */
}

static void on_source_reserved(struct msg *call)
{
    struct directory_move *m = container_of(call, struct directory_move, write.pool.call);

    m->reserved_pieces = 0;
    enter_next_phase(m, E_OK);
}

/* Syncs the copy, and durably gives it the replica's name. After a full disk, the copy may have that name
 * already. Runs in the pool. */
static enum err rename_copy(struct directory_move *m, struct log *copy)
{
    enum err err = log_prepare_appends(copy);

    if (!err)
        err = log_sync(&copy, 1, LOG_SYNC_ALL);
    if (!err && !has_final_name(m, copy))
        err = log_rename(copy, m->name);
    if (!err)
        err = log_sync_name(copy);
    return err;
}

/* ---- the switch, on the loop ---- */

/* Copies what was appended since the last piece, on the loop, so that no append comes in between. Returns
 * E_COLD if the rest isn't one intact piece in the page cache. The pool then has to go on. */
static enum err copy_rest(struct directory_move *m)
{
    struct log_append a = {.origin = LOG_FROM_LEADER, .now_ms = io_wall_ms(m->store->io)};
    struct log_range *r = &m->range;

    if (log_end(m->log) == log_end(m->source->log))
        return E_OK;
    enum err err = find_piece(m, MOVE_BYTES);
    const bool is_small_piece = !err && r->len > 0 && r->len < MOVE_BYTES;

    if (is_small_piece && r->base_offset == log_end(m->log))
        err = file_peek(r->file, r->at, bytes_more(&m->piece, r->len), r->len, &m->piece.len);
    a.bytes = batches_trim_partial(bytes_slice(&m->piece));
    if (!err && a.bytes.len > 0)
        err = log_append(m->log, &a);
    log_range_drop(r);
    bytes_drop(&m->piece);
    const bool is_still_behind = !err && log_end(m->log) < log_end(m->source->log);

    return err == E_CORRUPT_MESSAGE || is_still_behind ? E_COLD : err;
}

/* Makes the copy the replica's log, between two appends. The old log is renamed to -delete before the copy
 * takes its first append, so a killed process loses nothing. */
static enum err switch_logs(struct directory_move *m)
{
    struct store *st = m->store;
    struct open_log *o = m->source;
    struct log *old = o->log;
    char *name = log_dir_unique_name(st->io, m->name, "-delete");
    enum err err = copy_rest(m);

    if (!err)
        err = log_inherit_claim(m->log, old);
    if (!err && log_is_offline(m->log))
        err = E_KAFKA_STORAGE_ERROR;
    if (!err)
        err = log_rename(old, name);
    heap_free(st->heap, name);
    if (err)
        return err;
    ASSERT(reservation_is_granted(&m->reservation, o) && log_end(m->log) == log_end(old));
    log_configure(m->log, log_settings(old));
    log_configure(old, &m->config);
    store_replace_log(st, o, m->log, m->target->dir);
    m->log = old;
    m->phase = SWITCHED;
    TRACE(st->io, replica_moved, m->name, store_dir_path(st, m->target->dir));
    st->ops->log_synced(st->owner, o->user);
    return E_OK;
}

/* ---- the end of a move that has switched ---- */

/* Makes the old log's rename to -delete durable, which ends the move. Runs in the pool. */
static enum err sync_old_name(struct directory_move *m, struct log *old)
{
    return log_sync_name(old);
}

/* Ends a move that has switched: has the old log removed, reports the new directory to the controller, and
 * removes the placeholder. If the old directory has failed, the old log may come back. Then the replica's
 * syncs wait until the placeholder is gone too. */
static void on_old_name_synced(struct directory_move *m, enum err err)
{
    struct store *st = m->store;
    struct open_log *o = m->source;

    if (err == E_FULL && !m->target->all->stopped) {
        end_step(m, err);
        return;
    }
    if (err) {
        TRACE(st->io, partition_not_deleted, (int)strlen(m->name), m->name, err_text(err));
    } else {
        log_discard(m->log, io_wall_ms(st->io));
        m->log = NULL;
        retention_files_renamed(st->retention);
        release_source(m);
    }
    if (o)
        report_directory_chosen(st->owner->node, (struct partition_id){o->topic_id, o->stored->index},
                                store_dir_id(st, o));
    write_job_start(&m->write, &st->dirs[m->target->dir], DIR_BACKGROUND, remove_placeholder_at_last,
                    on_placeholder_removed);
}

/* Removes the placeholder durably, in the pool. If that fails, m->placeholder stays set, and the next start
 * finds the placeholder. */
static void remove_placeholder(struct directory_move *m)
{
    struct store *st = m->store;

    if (!m->placeholder || path_remove(st->io, m->placeholder) ||
        dir_sync(st->io, store_dir_path(st, m->target->dir)))
        return;
    heap_free(st->heap, m->placeholder);
    m->placeholder = NULL;
}

static enum err remove_placeholder_at_last(struct write_job *job)
{
    remove_placeholder(container_of(job, struct directory_move, write));
    return E_OK;
}

static void on_placeholder_removed(struct write_job *job, enum err err)
{
    move_free(container_of(job, struct directory_move, write), err);
}

/* ---- the end of a move that is canceled or stopped ---- */

static void cancel_move(struct directory_move *m)
{
    m->canceled = true;
    end_if_unwanted(m);
}

/* Deletes the copy if the move is canceled, or closes the copy if the broker stops. A running step ends
 * first. A stop also waits for a move that has reserved its replica. */
static void end_if_unwanted(struct directory_move *m)
{
    const bool must_stop = m->target->all->stopped && !m->reserved;
    const bool is_unwanted = m->canceled || must_stop;

    if (m->busy || m->phase == SWITCHED || !is_unwanted)
        return;
    release_source(m);
    if (m->target->turn == m)
        m->target->turn = NULL;
    run_job(m, m->canceled ? delete_copy : close_copy, move_free);
}

/* Deletes the copy of a canceled move, in the pool. If that fails, the next start finds the copy. */
static enum err delete_copy(struct directory_move *m, struct log *copy)
{
    enum err err = log_delete(copy, io_wall_ms(m->store->io));

    if (!err)
        remove_placeholder(m);
    return err;
}

/* Closes the copy at the stop, in the pool. A copy that already has its final name needs its placeholder, so
 * that the next start doesn't take the copy for the replica. */
static enum err close_copy(struct directory_move *m, struct log *copy)
{
    if (!has_final_name(m, copy))
        remove_placeholder(m);
    return log_close(copy);
}

/* ---- the end of every move ---- */

/* Gives the reservation of the replica's log back. A move that was in its last phases has to go through them
 * again. */
static void release_source(struct directory_move *m)
{
    if (m->reserved)
        store_release(m->reserved);
    m->reserved = NULL;
    if (m->phase == RESERVED || m->phase == RENAMED)
        m->phase = PREPARED;
}

/* Frees the move, whose m->log is closed, deleted or given up. The requests that have waited for the move's
 * end begin their own moves now. */
static void move_free(struct directory_move *m, enum err err)
{
    struct store *st = m->store;
    struct target *t = m->target;
    const bool has_failed_to_close = err && !m->canceled;

    /* Without the clean marker, the next start sorts out what is left, as it does after a crash. */
    if (m->placeholder || has_failed_to_close)
        st->dirs[t->dir].close_failed = true;
    release_source(m);
    if (m->log)
        log_abandon(m->log);
    if (m->source)
        m->source->move = NULL;
    if (m->ended)
        loop_return(m->ended);
    if (t->turn == m)
        t->turn = NULL;
    list_remove(&m->link);
    list_each_safe (it, &m->requests) {
        list_remove(it);
        directory_move_start(container_of(it, struct move_request, link), m->source);
    }
    heap_free(st->heap, m->name);
    heap_free(st->heap, m->placeholder);
    heap_free(st->heap, m);
    give_turn(t);
    count_down(t->all);
}

/* ---- for the store ---- */

void directory_move_forget(struct open_log *o, struct msg *call)
{
    struct directory_move *m = o->move;

    if (!m) {
        loop_return(call);
        return;
    }
    const bool may_have_final_name = m->phase >= RESERVED || has_final_name(m, m->log);

    if (may_have_final_name)
        m->ended = call;
    else
        loop_return(call);
    o->move = NULL;
    m->source = NULL;
    cancel_move(m);
}

void directory_move_describe(const struct open_log *o, struct replica_location *out)
{
    const struct directory_move *m = o->move;

    if (!m || m->canceled || m->phase == SWITCHED)
        return;
    out->future_dir = m->target->dir;
    out->future_size = log_size(m->log);
    out->future_lag = log_end(o->log) - log_end(m->log);
}

struct directory_moves *directory_moves_new(struct store *st)
{
    struct directory_moves *all =
        heap_alloc(st->heap, sizeof(*all) + (size_t)st->n_dirs * sizeof(*all->targets));

    all->store = st;
    for (int i = 0; i < st->n_dirs; i++) {
        struct target *t = &all->targets[i];

        *t = (struct target){.all = all, .dir = i, .timer.fire = on_pause_ended};
        list_init(&t->moves);
        list_init(&t->timer.link);
    }
    return all;
}

void directory_moves_stop(struct directory_moves *all, struct msg *call)
{
    all->stopped = call;
    all->n_moves++; /* so that count_down() completes the call even if there is no move */
    for (int i = 0; i < all->store->n_dirs; i++)
        list_each (it, &all->targets[i].moves)
            end_if_unwanted(container_of(it, struct directory_move, link));
    count_down(all);
}

void directory_moves_drop(struct directory_moves *all)
{
    heap_free(all->store->heap, all);
}
