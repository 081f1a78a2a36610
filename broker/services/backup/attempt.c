/* The stages of an attempt, in the order in which they run. attempt.h has the picture. A stage that must wait
 * sets a->stage to its successor, and returns what owner.c has to provide first. */
#include "base/check.h"
#include "base/trace.h"
#include "broker/services/backup/attempt_internal.h"
#include "config/topic_config.h"
#include <stdio.h>

enum {
    REST_BYTES_MAX = 512 << 20, /* the highest attempt.rest_bytes_max */
    /* If the backlog is copied within this time, the records that have arrived meanwhile are few enough to be
     * copied within REMOVAL_HOLD_MS. */
    SHORT_CATCH_UP_MS = 2000,
    /* This many attempts in a row may only copy the backlog, without a problem being reported. */
    CATCH_UPS_MAX = 3,
    CUT_TIMEOUT_MS = 5000,
};

#define BEING_RESTORED "the restore of this cluster hasn't ended (`weir restore` continues or ends it)"

static enum attempt_need on_surveyed(struct attempt *a);
static enum attempt_need on_backlog_copied(struct attempt *a);
static enum attempt_need on_image_renewed(struct attempt *a);
static enum attempt_need begin_cut(struct attempt *a);
static enum attempt_need on_step_taken(struct attempt *a);
static enum attempt_need on_cut_confirmed(struct attempt *a);
static enum attempt_need on_rest_copied(struct attempt *a);
static enum attempt_need end_holds(struct attempt *a);
static enum attempt_need publish(struct attempt *a);
static enum attempt_need on_point_reported(struct attempt *a);

static int64_t ms_since(const struct attempt *a, int64_t ns)
{
    return (io_clock(a->node->io) - ns) / NS_PER_MS;
}

static bool has_problem(const struct attempt *a)
{
    return a->problem[0] != '\0';
}

/* Returns true if the attempt can write no point: a complete point is impossible, and a partial point isn't
 * allowed. */
static bool must_give_up(const struct attempt *a)
{
    return has_problem(a) && !a->may_be_partial;
}

/* Brings the draft's partitions and the list of leaders in line with a->metadata. */
static void follow_image(struct attempt *a)
{
    attempt_drop(a);
    draft_follow_image(a->draft, a->metadata);
    attempt_list_leaders(a);
}

/* Sets a->complete to the last usable point that the draft knows. If the draft knows none, only the old
 * time is kept. */
static void learn_complete_point(struct attempt *a)
{
    const struct complete_point point = draft_complete_point(a->draft, a->metadata->image);

    a->complete = point.state == POINT_UNKNOWN ? (struct complete_point){.ms = a->complete.ms} : point;
}

/* ---- the requests of the cut ---- */

/* Adds two lists to a leader's CUT_SURVEY:
 * - How far the bucket has each of that leader's compacted partitions. Compaction keeps the tombstones beyond
 *   that offset, until the chain and its renewal both have them. Before the survey, the draft has only
 *   offsets that are published.
 * - All partitions whose tiered objects are lost. Every broker gets the whole list, because a follower may
 *   have the last copy of those records. */
static void fill_survey(const struct attempt *a, struct attempt_leader *leader, struct BackupCutRequest *in)
{
    VECTOR(struct BackupCutRequest_Copy) copies = {0};
    VECTOR(struct BackupCutRequest_LostTier) lost_tiers = {0};

    each (entry, a->draft->entries) {
        const struct point_partition *p = &entry->chain.saved;

        if (draft_entry_lacks_tiered_records(entry, a->metadata->image))
            *vector_add(&leader->arena, &lost_tiers) = (struct BackupCutRequest_LostTier){p->topic, p->index};
        if (entry->leader == leader->call.to.node && entry->lifetime == LIFETIME_COMPACTED)
            *vector_add(&leader->arena, &copies) = (struct BackupCutRequest_Copy){
                .topic_id = p->topic,
                .index = p->index,
                .end_offset = entry->renewal ? min(p->end, entry->renewal->saved.end) : p->end};
    }
    in->copies.v = copies.v;
    in->copies.n = copies.n;
    in->lost_tiers.v = lost_tiers.v;
    in->lost_tiers.n = lost_tiers.n;
}

/* Lists the partitions that the point may skip in a leader's request. A commit that waits only for them might
 * never end, so the cut doesn't wait for it. The response to CUT_HOLD names those that lack a marker. */
static void list_skippable(const struct attempt *a, struct attempt_leader *leader,
                           struct BackupCutRequest *in)
{
    VECTOR(struct BackupCutRequest_Skippable) skippable = {0};

    each (entry, a->draft->entries)
        if (point_may_skip(entry))
            *vector_add(&leader->arena, &skippable) =
                (struct BackupCutRequest_Skippable){entry->chain.saved.topic, entry->chain.saved.index};
    in->skippable.v = skippable.v;
    in->skippable.n = skippable.n;
}

/* Prepares the BackupCut requests for one step. The stage `then` runs when all leaders have responded. */
static enum attempt_need send_step(struct attempt *a, enum cut_step step,
                                   enum attempt_need (*then)(struct attempt *a))
{
    ASSERT(step != CUT_HOLD || !has_problem(a)); /* invariant 1 */
    each (leader, a->leaders) {
        attempt_reset_call(leader, API_BackupCut, CUT_TIMEOUT_MS);
        /* A broker that has failed may still hold its commits and removals, so it gets CUT_END. */
        if (leader->has_failed && step < CUT_END)
            continue;
        struct BackupCutRequest *in = proto_new(&BackupCutRequest_type, &leader->arena, 1);
        in->attempt = a->id;
        in->step = step;
        in->point_state = (int8_t)a->complete.state;
        in->point_age_ms = max(io_wall_ms(a->node->io) - a->complete.ms, 0);
        if (step == CUT_SURVEY)
            fill_survey(a, leader, in);
        if (step == CUT_SURVEY || step == CUT_HOLD)
            list_skippable(a, leader, in);
        leader->call.in = in;
        /* The response may have twice as many partitions as the draft knows, because topics may be new. */
        leader->call.response_more =
            (size_t)a->draft->entries.n * 2 * sizeof(struct BackupCutResponse_Partition);
    }
    a->step = step;
    a->stage = then;
    return NEED_RESPONSES;
}

/* ---- 1. the survey ---- */

static void blame_lost_tier(struct attempt *a, const struct draft_entry *entry)
{
    char why[BUCKET_PROBLEM_MAX];

    snprintf(why, sizeof(why),
             "the bucket has lost some of its tiered records before offset %lld (if no replica uploads them "
             "again, put the objects back, or delete those records)",
             (long long)entry->lost_tier_end);
    attempt_blame_partition(a, entry, SLICE(why));
}

/* Opens the draft, and asks all leaders how far their logs reach. Without the bucket or the controller, not
 * even a partial point is possible. */
static enum attempt_need begin(struct attempt *a)
{
    const struct image *image = a->metadata->image;
    const int32_t generation = (int32_t)config_int(a->metadata->config, C_backup_generation);

    a->stamp = object_stamp_now(a->node->io, a->node->cluster_id, image);
    if (draft_open(a->draft, &a->bucket, generation, image, a->stamp) != E_OK)
        attempt_fail(a, "%s", a->bucket.why);
    if (!a->is_metadata_fresh)
        attempt_fail(a, "the controller doesn't respond");
    if (has_problem(a))
        return NEED_NOTHING;

    learn_complete_point(a);
    io_random(a->node->io, &a->id, sizeof(a->id));
    a->id |= 1; /* a leader refuses the id 0 */
    follow_image(a);
    if (cluster_is_being_restored(image))
        attempt_fail(a, BEING_RESTORED);
    each (entry, a->draft->entries) {
        entry->has_failed = false;
        entry->is_skipped = false;
        if (draft_entry_lacks_tiered_records(entry, image))
            blame_lost_tier(a, entry);
    }
    return send_step(a, CUT_SURVEY, on_surveyed);
}

enum attempt_need attempt_continue(struct attempt *a)
{
    if (!a->stage)
        return begin(a);
    return a->stage(a);
}

/* ---- 2. before the cut: copy the backlog and the renewals ---- */

/* Returns true if an upload is likely to fail: the previous attempt had a problem, or a log with new records
 * isn't verified. */
static bool is_upload_in_doubt(const struct attempt *a)
{
    if (a->n_given_up > 0)
        return true;
    each (entry, a->draft->entries)
        if (!entry->is_skipped && !entry->chain.goal.log.is_trusted && !chain_is_complete(&entry->chain))
            return true;
    return false;
}

/* Returns true if the leaders should upload their backlogs before the cut. Otherwise they upload everything
 * at once, after the cut (see attempt_next_rest_bytes_max()). */
static bool should_copy_backlog(const struct attempt *a, const struct attempt_leader *busiest,
                                bool is_in_doubt)
{
    /* An upload that will fail should do so before any commit is held back for this attempt. */
    if (is_in_doubt && !has_problem(a))
        return true;
    if (busiest && busiest->backlog_bytes > a->rest_bytes_max)
        return true;
    /* Only the uploads before the cut keep to backup.throttled.rate. */
    each (leader, a->leaders)
        if (leader->throttled_bytes > 0)
            return true;
    return false;
}

static enum attempt_need on_surveyed(struct attempt *a)
{
    attempt_take_offsets(a);
    const bool is_in_doubt = is_upload_in_doubt(a);

    /* Renewals only save space, so they wait while the backup catches up. */
    if (a->n_catching_up == 0 && !must_give_up(a))
        a->renews = attempt_begin_renewals(a);

    /* Preparing the requests with the backlog also measures each leader's backlog. If the backlog is then
     * left for later, the requests are prepared again, with only the renewals. */
    a->copies_backlog = true;
    const struct attempt_leader *busiest = attempt_prepare_copies(a);
    a->copies_backlog = should_copy_backlog(a, busiest, is_in_doubt);
    if (!a->copies_backlog)
        busiest = attempt_prepare_copies(a);
    if (!busiest)
        return begin_cut(a);
    a->phase_began_ns = io_clock(a->node->io);
    a->stage = on_backlog_copied;
    return NEED_RESPONSES;
}

/* Reports that the leaders can't keep up, and fails the unfinished partitions of each leader that is far
 * behind. Uploading those partitions after the cut would hold the removals for too long. */
static void fail_backlog(struct attempt *a, const struct attempt_leader *busiest)
{
    const bool is_throttled =
        busiest->throttled_bytes > 0 && config_int(a->metadata->config, C_backup_throttled_rate) < INT64_MAX;

    attempt_fail(a, "broker %d has about %lld MiB left to upload%s", busiest->call.to.node,
                 (long long)(busiest->backlog_bytes >> 20), is_throttled ? ", at backup.throttled.rate" : "");
    each (entry, a->draft->entries) {
        const struct attempt_leader *leader = attempt_find_leader(a, entry->leader);
        const bool is_leader_behind = leader && leader->backlog_bytes > SMALL_BACKLOG_BYTES;

        if (is_leader_behind && entry->may_copy && !chain_is_complete(&entry->chain))
            attempt_fail_partition(a, entry, SLICE_NULL);
    }
}

/* Repeats the copy requests until the leaders are done or the time is over. Then decides whether the attempt
 * goes on to the cut, or `hurries`: only publishes its uploads, so that the next attempt can go on at
 * once. */
static enum attempt_need on_backlog_copied(struct attempt *a)
{
    attempt_take_copies(a);

    const struct attempt_leader *busiest = attempt_prepare_copies(a);
    const int64_t ms = ms_since(a, a->phase_began_ns);
    const int64_t ms_max =
        min(config_int(a->metadata->config, C_backup_interval_ms) / 2, attempt_grace_ms(a) / 8);
    if (busiest && ms < ms_max)
        return NEED_RESPONSES;

    /* The survey's offsets are old by now. After a long copy, many new records may have arrived. */
    const bool is_behind = busiest && busiest->backlog_bytes > SMALL_BACKLOG_BYTES;
    const bool may_be_behind = ms > SHORT_CATCH_UP_MS || a->has_skipped_backlog;
    const bool may_catch_up = !has_problem(a) && a->n_catching_up < CATCH_UPS_MAX;

    a->hurries = is_behind;
    if (may_be_behind && may_catch_up)
        a->hurries = true;
    if (is_behind && !may_catch_up)
        fail_backlog(a, busiest);
    a->stage = on_image_renewed;
    return NEED_IMAGE;
}

/* The cut needs a new image, because leaders may have changed during the upload, and records may have been
 * tiered. */
static enum attempt_need on_image_renewed(struct attempt *a)
{
    follow_image(a);
    return begin_cut(a);
}

/* ---- 3. the cut ---- */

/* Begins the cut, unless this attempt only publishes its uploads in a draft. An attempt that has a problem
 * and may write a partial point does so even if it hurries. */
static enum attempt_need begin_cut(struct attempt *a)
{
    const bool only_catches_up = a->hurries && !has_problem(a);

    attempt_finish_renewals(a);
    if (must_give_up(a) || only_catches_up)
        return publish(a);
    a->phase_began_ns = io_clock(a->node->io);
    a->stamp.ms = io_wall_ms(a->node->io); /* the point has all records that were acknowledged before now */
    return send_step(a, CUT_KEEP, on_step_taken);
}

/* Takes the responses to one step of the cut, and sends the next step. A point that will be partial anyway
 * isn't worth holding commits for, so then CUT_HOLD and CUT_RELEASE are left out. */
static enum attempt_need on_step_taken(struct attempt *a)
{
    attempt_take_offsets(a);
    if (must_give_up(a))
        return end_holds(a);
    if (a->step == CUT_KEEP) {
        a->holds_commits = !has_problem(a);
        return send_step(a, a->holds_commits ? CUT_HOLD : CUT_GROUPS, on_step_taken);
    }

    const enum cut_step last_step = a->holds_commits ? CUT_RELEASE : CUT_SCHEMAS;
    if (a->step < last_step)
        return send_step(a, a->step + 1, on_step_taken);
    a->stage = on_cut_confirmed;
    return NEED_IMAGE;
}

/* Checks the cut against an image from after the cut, which becomes the point's metadata. Then begins to copy
 * the records up to the cut. */
static enum attempt_need on_cut_confirmed(struct attempt *a)
{
    a->is_cut_confirmed = a->is_metadata_fresh;
    if (!a->is_metadata_fresh) {
        attempt_fail(a, "the controller hasn't confirmed who leads the partitions");
        return end_holds(a);
    }
    draft_follow_image(a->draft, a->metadata);
    attempt_confirm_offsets(a);
    if (cluster_is_being_restored(a->metadata->image))
        attempt_fail(a, BEING_RESTORED);
    if (must_give_up(a))
        return end_holds(a);
    a->suspects_deletion = false;

    /* The point's stamp has the position of this image in the metadata log, but the time of the cut. */
    const int64_t cut_ms = a->stamp.ms;
    a->stamp = object_stamp_now(a->node->io, a->node->cluster_id, a->metadata->image);
    a->stamp.ms = cut_ms;

    a->stage = on_rest_copied;
    if (attempt_prepare_copies(a))
        return NEED_RESPONSES;
    return end_holds(a);
}

/* ---- 4. after the cut: copy the rest ---- */

/* Repeats the copy requests until the leaders have uploaded all records up to the cut, or the time is
 * over. */
static enum attempt_need on_rest_copied(struct attempt *a)
{
    attempt_take_copies(a);

    struct attempt_leader *busiest = attempt_prepare_copies(a);
    if (busiest && ms_since(a, a->phase_began_ns) > min(attempt_grace_ms(a) / 4, COPY_TIMEOUT_MS)) {
        attempt_fail_broker(a, busiest, SLICE("its upload takes too long"));
        busiest = NULL;
    }
    if (must_give_up(a))
        return end_holds(a);
    if (busiest)
        return NEED_RESPONSES;
    if (a->suspects_deletion) {
        /* No point may have a topic without its records. So the cut is confirmed again, by an image that
         * should lack the deleted topic. */
        a->stage = on_cut_confirmed;
        return NEED_IMAGE;
    }
    return end_holds(a);
}

/* Lets all brokers resume their commits and removals. */
static enum attempt_need end_holds(struct attempt *a)
{
    a->held_ns = io_clock(a->node->io) - a->phase_began_ns;
    return send_step(a, CUT_END, publish);
}

/* ---- 5. publish ---- */

/* Notes why the point lacks records of the partition, unless an earlier reason is known. */
static void explain_stale(struct attempt *a, const struct draft_entry *entry)
{
    const struct point_partition *p = &entry->chain.saved;

    if (!entry->is_skipped || draft_entry_lacks_tiered_records(entry, a->metadata->image))
        attempt_blame_partition(a, entry, SLICE("the bucket lacks some of its records"));
    else if (!a->skipped[0])
        snprintf(a->skipped, sizeof(a->skipped), "%.*s-%d %s", STR(attempt_topic_name(a, p->topic)), p->index,
                 entry->leader < 0 ? "has no leader" : "has too few in-sync replicas");
}

/* Writes the draft into the bucket, as a restore point or only as a draft. Returns false after an error. */
static bool write_to_bucket(struct attempt *a, enum object_kind kind)
{
    const bool is_nearly_complete = a->skipped[0] && !has_problem(a);
    const struct publication p = {.kind = kind,
                                  .partial_why = is_nearly_complete ? NEARLY_COMPLETE_WHY : a->problem,
                                  .stamp = a->stamp,
                                  .cluster_id = a->node->cluster_id,
                                  .metadata = a->metadata,
                                  .deadline = a->began_ns + attempt_grace_ms(a) / 2 * NS_PER_MS};

    /* A point has confirmed metadata, and is partial only where that is allowed. */
    ASSERT(kind == OBJECT_DRAFT || (a->is_cut_confirmed && !must_give_up(a)));
    if (draft_publish(a->draft, &a->bucket, &p) == E_OK)
        return true;
    /* The bucket's error replaces any earlier problem, because the uploads are now forgotten. */
    a->problem[0] = '\0';
    a->hurries = false;
    attempt_fail(a, "%s", a->bucket.why);
    return false;
}

/* Writes the restore point. If there can be no point, the new uploads are written as a draft, so that the
 * next attempt can continue them. */
static enum attempt_need publish(struct attempt *a)
{
    const struct slice topic = attempt_topic_name(a, a->new_base.topic_id);
    struct draft *d = a->draft;

    if (a->n_new_bases > 0)
        TRACE(a->node->io, backup_new_base, a->n_new_bases, STR(topic), a->new_base.index);
    each (entry, d->entries)
        if (a->is_cut_confirmed && draft_entry_is_stale(entry, a->metadata->image))
            explain_stale(a, entry);

    const bool is_point = a->is_cut_confirmed && !must_give_up(a);
    const bool has_news = is_point || d->new_runs.n > 0;
    d->renewal_credit = renewal_credit_after(d->renewal_credit, a->uploaded_bytes - a->renewed_bytes,
                                             a->renewed_bytes, is_point);
    if (has_news && !write_to_bucket(a, is_point ? OBJECT_POINT : OBJECT_DRAFT))
        return NEED_NOTHING;

    if (is_point) {
        a->outcome = has_problem(a) ? ATTEMPT_PARTIAL : ATTEMPT_WRITTEN;
        learn_complete_point(a);
    } else if (!has_problem(a)) {
        a->outcome = ATTEMPT_CATCHING_UP;
    }
    if (a->outcome == ATTEMPT_WRITTEN)
        return send_step(a, CUT_REPORT, on_point_reported);
    return NEED_NOTHING;
}

/* A broker that has missed CUT_REPORT learns of the point in the next attempt, so the responses don't
 * matter. */
static enum attempt_need on_point_reported(struct attempt *a)
{
    return NEED_NOTHING;
}

/* ---- after the attempt ---- */

int64_t attempt_next_rest_bytes_max(const struct attempt *a)
{
    const bool was_slow = a->held_ns > REMOVAL_HOLD_MS / 2 * NS_PER_MS;
    const bool was_quick = a->held_ns > 0 && a->held_ns < REMOVAL_HOLD_MS / 4 * NS_PER_MS;

    if (a->outcome == ATTEMPT_GIVEN_UP || was_slow)
        return max(a->rest_bytes_max / 2, REST_BYTES_MIN);
    if (was_quick)
        return min(a->rest_bytes_max * 2, REST_BYTES_MAX);
    return a->rest_bytes_max;
}

void attempt_drop(struct attempt *a)
{
    each (leader, a->leaders)
        arena_drop(&leader->arena);
    vector_drop(a->node->heap, &a->leaders);
    vector_drop(a->node->heap, &a->early_offsets);
}
