#include "base/cover.h"
#include "base/trace.h"
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/repair/repair.h"
#include "broker/data/replica/repair/repair_attempt.h"
#include "broker/data/replica/tier/local_tier.h"
#include "log/clean/purges.h"
#include "log/damage/scrub.h"

enum { PAUSE_MAX_NS = 100 * NS_PER_MS };

/* Returns the partition if its verification can go on. Otherwise ends the attempt, and returns NULL. */
static struct partition *partition_or_end(struct repair_attempt *r)
{
    struct partition *p = attempt_partition(r);

    if (p && log_damage(p->log)->n == 0 && partition_agrees_with_leader(p))
        return p;
    attempt_postpone(r);
    return NULL;
}

/* Ends the attempt so that the next attempt follows without a long back-off. */
static void end_with_progress(struct repair_attempt *r)
{
    r->result.has_progressed = true;
    attempt_postpone(r);
}

static void on_gap_searched(struct store_task *t, enum err err);
static void ask_replicas(struct repair_attempt *r);
static enum err mark_missing(struct exclusive_job *job, struct log *log);
static void on_marked_missing(struct exclusive_job *job, enum err err);
static void raise_start(struct repair_attempt *r, struct partition *p, int64_t start);
static void believe_log(struct repair_attempt *r, struct partition *p);
static void begin_copy(struct repair_attempt *r, struct partition *p, int64_t offset);
static void check_segment(struct repair_attempt *r, struct partition *p, int64_t offset);
static void ask_for_headers(struct timer *pause);
static void on_headers(struct replica_reader *reader);
static void copy_segment(struct repair_attempt *r, const struct partition *p, bool differs);

/* ---- step 1: look for a gap, and ask the other replicas ---- */

void unverified_begin_attempt(struct repair_attempt *r)
{
    struct unverified_attempt *u = &r->unverified;
    struct partition *p = partition_or_end(r);

    if (!p)
        return;
    *u = (struct unverified_attempt){.pause.fire = ask_for_headers};
    list_init(&u->pause.link);
    /* A log that has gaps although it was never compacted is first searched for its first gap. */
    if (partition_facts(r->ps, p).may_be_compacted || !log_shows_compaction(p->log)) {
        ask_replicas(r);
    } else if (store_task_may_start(p->open)) {
        gap_search_init(&u->search, p->log, 0);
        attempt_start_task(r, (struct store_task){.task = &u->search.task, .done = on_gap_searched});
    } else {
        attempt_postpone(r);
    }
}

static void on_gap_searched(struct store_task *t, enum err err)
{
    struct repair_attempt *r = container_of(t, struct repair_attempt, task);

    r->is_task_running = false;
    if (err)
        attempt_postpone(r);
    else if (partition_or_end(r))
        ask_replicas(r);
}

/* Asks the other replicas for the first offset that this log may have lost: the start of its first gap, or
 * else the offset before the log's start. */
static void ask_replicas(struct repair_attempt *r)
{
    const struct offset_range gap = r->unverified.search.gap;
    const int64_t before_start = max(log_start(r->partition->log) - 1, 0);

    attempt_ask_replicas(r, gap, range_is_empty(gap) ? before_start : gap.first);
}

/* ---- step 2: decide ---- */

/* Returns the timestamp below which this log's own retention may have deleted batches: -1 if retention
 * deletes nothing here, and INT64_MAX if retention.bytes may have deleted batches of any age. */
static int64_t find_expired_ms(const struct repair_attempt *r, const struct partition *p)
{
    const struct log_config *config = log_settings(p->log);

    if (partition_tier(p) || !config->cleanup_delete)
        return -1;
    if (config->retention_bytes >= 0 && log_size(p->log) >= config->retention_bytes)
        return INT64_MAX;
    return config->retention_ms >= 0 ? io_wall_ms(r->ps->io) - config->retention_ms : -1;
}

static int count_silent_replicas(const struct repair_attempt *r)
{
    int n = 0;

    for (int i = 0; i < r->repair.n_others; i++)
        n += !r->repair.others[i].has_answered;
    return n;
}

/* Gathers the facts for unverified_rules.h. If the log has missed a purge since it was copied, all that was
 * copied is in doubt again. */
static struct unverified_case describe_case(const struct repair_attempt *r, const struct partition *p)
{
    const int64_t missed_below = min(log_missed_purges_below(p->log), log_end(p->log));
    const int64_t end = max(min(r->options.scanned_end, log_end(p->log)), missed_below);
    const int64_t start = log_start(p->log);
    const int64_t checked_below = r->options.checked_below;

    return (struct unverified_case){
        .replicas = &r->repair,
        .has_timed_out = r->options.has_timed_out && count_silent_replicas(r) <= r->options.n_silent,
        .doubted_end = r->options.scanned_end >= 0 && log_is_scanned(p->log) ? end : -1,
        .checked_below = checked_below > start && checked_below >= missed_below ? checked_below : start,
        .gaps_end = log_gaps_end(p->log),
        .gap = r->unverified.search.gap,
        .final_gap = log_final_gap(p->log),
        .is_start_unconfirmed = partition_start_is_unconfirmed(p),
        .starts_within_segment = log_starts_within_segment(p->log),
        .expired_ms = find_expired_ms(r, p)};
}

void unverified_note_better_logs(struct repair_attempt *r, const struct partition *p)
{
    const struct unverified_case c = describe_case(r, p);

    r->result.has_asked = true;
    r->result.n_silent = count_silent_replicas(r);
    r->result.better = unverified_find_better_logs(&c);
}

void unverified_on_replicas_asked(struct repair_attempt *r)
{
    struct unverified_step *step = &r->unverified.step;
    struct partition *p = partition_or_end(r);

    if (!p)
        return;
    r->repair.own.doubt = log_doubt(p->log); /* the log may have missed a purge meanwhile */

    const struct unverified_case c = describe_case(r, p);

    *step = unverified_decide(&c);
    unverified_note_better_logs(r, p);
    switch (step->action) {
    case UNVERIFIED_WAIT:
        r->result.may_be_followed = c.doubted_end >= 0 && !r->repair.awaits_agreement;
        attempt_postpone(r);
        break;
    case UNVERIFIED_ACCEPT_START:
        partition_note_deleted(p, r->repair.own.start);
        end_with_progress(r);
        break;
    case UNVERIFIED_ACCEPT_GAPS:
        log_set_compacted(p->log);
        end_with_progress(r);
        break;
    case UNVERIFIED_MARK_MISSING:
        COVER(unverified_log_has_a_hole);
        r->job = (struct exclusive_job){.queue = DIR_OPEN, .work = mark_missing, .done = on_marked_missing};
        exclusive_job_start(&r->job, p->open);
        break;
    case UNVERIFIED_RAISE_START:
        raise_start(r, p, step->source->start);
        break;
    case UNVERIFIED_COPY:
        begin_copy(r, p, c.checked_below);
        break;
    case UNVERIFIED_BELIEVE:
        believe_log(r, p);
    }
}

/* ---- step 3: carry out a short decision ---- */

/* Runs in the pool. Turns the missing offsets into damage, which a repair then fills. Does nothing if the log
 * has changed since the decision. */
static enum err mark_missing(struct exclusive_job *job, struct log *log)
{
    const struct repair_attempt *r = container_of(job, struct repair_attempt, job);

    if (log_start(log) == r->repair.own.start && log_truncations(log) == r->truncations)
        log_note_hole(log, r->unverified.step.missing);
    return E_OK;
}

static void on_marked_missing(struct exclusive_job *job, enum err err)
{
    struct repair_attempt *r = container_of(job, struct repair_attempt, job);

    if (r->partition)
        r->partition->n_corrections++;
    store_offsets_changed(r->ps->store);
    attempt_postpone(r);
}

/* Gives up the records before the source's start, which nobody can confirm. Only the leader deletes them, and
 * the followers follow. A tiered source may only have offloaded these records. Then the bucket replaces this
 * log's copy of them. */
static void raise_start(struct repair_attempt *r, struct partition *p, int64_t start)
{
    if (partition_tier(p))
        local_tier_note_unverified(p, start);
    else if (start <= p->rep.hw && p->rep.role == ROLE_LEADER)
        r->result.has_progressed = !partition_delete_local_records(p, start);
    attempt_postpone(r);
}

/* Accepts the log as complete. If it is the only replica, nothing has confirmed its records, so the bucket's
 * copy of the tiered records is the better one. */
static void believe_log(struct repair_attempt *r, struct partition *p)
{
    if (p->rep.n == 0 && partition_tier(p))
        local_tier_note_unverified(p, partition_tier(p)->end);
    if (r->unverified.step.is_unconfirmed)
        TRACE(r->ps->io, log_believed, log_name(p->log));
    log_set_verified(p->log);
    store_offsets_changed(r->ps->store); /* the next checkpoint saves it */
    watchers_wake_followers(p);
    end_with_progress(r);
}

/* ---- step 3, for a copy: compare each segment, and copy those that differ ---- */

/* Returns true if either log may be compacted, so that the log is copied as a whole or not at all. */
static bool is_copied_whole(const struct repair_attempt *r)
{
    return r->order.accepts_gaps;
}

/* Begins to compare and copy the log from `offset` on. That may take hours, so an attempt in the queue for
 * decisions only asks for an attempt in the queue for copies. */
static void begin_copy(struct repair_attempt *r, struct partition *p, int64_t offset)
{
    const struct replica_facts *source = r->unverified.step.source;

    r->result.wants_copy = true;
    if (!r->options.may_copy) {
        end_with_progress(r);
        return;
    }
    r->order =
        (struct repair_order){.method = REPAIR_COPY,
                              .n_sources = 1,
                              .accepts_gaps = r->repair.own.may_be_compacted || source->may_be_compacted,
                              .accepts_kafka = true};
    r->sources[0] = source->id;
    r->generation = -1;
    r->unverified.rewrites = log_rewrites(p->log);
    check_segment(r, p, offset);
}

/* Begins to compare the segment at `offset` with the source. The batches before `offset` are known to be
 * equal. In a compacted log that counts as progress only once all later batches are equal too. */
static void check_segment(struct repair_attempt *r, struct partition *p, int64_t offset)
{
    struct unverified_attempt *u = &r->unverified;
    const bool is_complete = offset >= r->repair.own.end;

    if (is_complete || !is_copied_whole(r))
        r->result.checked_below = offset;
    if (is_complete || offset < log_start(p->log)) {
        end_with_progress(r);
        return;
    }
    u->segment = repair_segment_offsets(p->log, offset);
    u->offset = u->segment.first;
    u->source_crc = 0;
    /* The checksum of a segment that begins with deleted records includes these, so it can't be compared. */
    if (log_segment_row(p->log, offset)->base < u->segment.first) {
        copy_segment(r, p, false);
        return;
    }
    u->own_crc = log_segment_row(p->log, offset)->headers_crc;
    ask_for_headers(&u->pause);
}

/* Asks the source for the checksum of the next batch headers in the current segment, once the throttle allows
 * it. Unlike the copy itself, these requests don't hold the source's compaction, because they are repeated
 * for as long as this disk has no room for the copy. */
static void ask_for_headers(struct timer *pause)
{
    struct repair_attempt *r = container_of(pause, struct repair_attempt, unverified.pause);
    const struct unverified_attempt *u = &r->unverified;
    const int64_t wait_ns = attempt_charge_throttle(r, 0);
    struct loop *loop = r->ps->owner->loop;

    if (!partition_or_end(r))
        return;
    if (wait_ns >= NS_PER_MS) {
        timer_set(loop, pause, loop_now(loop) + min(wait_ns, PAUSE_MAX_NS));
        return;
    }
    replica_reader_send(&r->reader, r->partition,
                        (struct replica_query){.broker = r->sources[0],
                                               .offset = u->offset,
                                               .max_bytes = PIECE_BYTES,
                                               .headers_end = u->segment.end,
                                               .headers_crc = u->source_crc},
                        on_headers);
}

/* Continues the source's checksum. At the segment's end, goes on to the next segment if the checksums are
 * equal, and otherwise copies the segment. */
static void on_headers(struct replica_reader *reader)
{
    struct repair_attempt *r = container_of(reader, struct repair_attempt, reader);
    struct unverified_attempt *u = &r->unverified;
    struct partition *p = partition_or_end(r);

    if (!p)
        return;
    if (reader->piece.is_lacking || u->segment.end <= log_start(p->log) ||
        !repair_may_use_source(&r->order, &reader->facts)) {
        attempt_postpone(r);
        return;
    }
    /* If either log has rewritten segments meanwhile, the checksums prove nothing. A busy log may never hold
     * still, so the segment is copied instead of compared again. */
    if (!attempt_accept_source(r) || log_rewrites(p->log) != u->rewrites) {
        copy_segment(r, p, true);
        return;
    }
    u->source_crc = reader->headers_crc;
    u->offset = reader->piece.end;
    if (u->offset < u->segment.end) {
        (void)attempt_charge_throttle(r, PIECE_BYTES);
        ask_for_headers(&u->pause);
    } else if (u->source_crc == u->own_crc) {
        check_segment(r, p, u->segment.end);
    } else {
        copy_segment(r, p, true);
    }
}

/* Replaces the current segment, or the whole log, by the source's batches. `differs` is false if the segment
 * merely couldn't be compared. If the log has lost its manifest, what may differ is set aside, unless an
 * earlier attempt has done so. */
static void copy_segment(struct repair_attempt *r, const struct partition *p, bool differs)
{
    const bool may_lose_records = differs || is_copied_whole(r);

    COVER(unverified_log_is_copied);
    r->order.offsets = is_copied_whole(r) ? (struct offset_range){log_start(p->log), log_end(p->log)}
                                          : r->unverified.segment;
    r->sets_aside = may_lose_records && log_doubt(p->log) >= DOUBT_NO_MANIFEST &&
                    r->order.offsets.first >= r->options.set_aside_below;
    attempt_start_rewrite(r);
}
