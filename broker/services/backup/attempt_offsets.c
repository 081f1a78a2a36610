/* Decides which offsets a restore point has of each partition. The leaders report offsets in the steps of the
 * cut (cut.h). The image that the controller confirms after the cut then decides which of those offsets
 * count. README.md says why that gives a consistent point. */
#include "broker/services/backup/attempt_internal.h"
#include "metadata/kinds/tiers.h"

/* ---- taking the offsets that the leaders report ---- */

/* Returns why the reported offsets can't be used, as a clause about the partition. Returns NULL if they can
 * be used. */
static const char *find_fault(const struct draft_entry *entry,
                              const struct BackupCutResponse_Partition *reported)
{
    const enum err err = err_of_wire(reported->error_code);

    if (err == E_LEADER_NOT_AVAILABLE || err == E_COORDINATOR_LOAD_IN_PROGRESS)
        return "it is being loaded";
    if (err == E_OFFSET_NOT_AVAILABLE)
        return "its new leader waits for the followers";
    if (err == E_REPLICA_NOT_AVAILABLE)
        return "the other replicas have yet to confirm where its log starts";
    if (err)
        return err_text(err);
    if (reported->start_offset < 0 || reported->start_offset > reported->end_offset || reported->bytes < 0)
        return "its offsets are invalid";
    if (reported->leader_epoch != entry->leader_epoch)
        return "its leader is changing";
    return NULL;
}

/* Returns the partition's tiered records, or NULL if it has none or the backup doesn't keep its records. */
static const struct image_tier *find_tier(const struct attempt *a, const struct draft_entry *entry)
{
    if (!entry->keeps_records)
        return NULL;
    return image_tier(a->metadata->image, entry->chain.saved.topic, entry->chain.saved.index);
}

/* Makes the offsets of the leader's log the goal of the partition's chain, and of its renewal. Returns why
 * the partition fails, or NULL.
 *
 * The point takes a tiered partition's first records from tiered storage, as the attempt's image describes
 * it. That image is older than the reported offsets. So the image's catalog still has all tiered records that
 * existed at the cut, and has none beyond the cut. */
static const char *set_goal(struct attempt *a, struct draft_entry *entry, const struct log_status *log)
{
    struct chain *chain = &entry->chain;
    const struct image_tier *tier = find_tier(a, entry);
    struct chain_goal goal = {.log = *log};

    if (tier) {
        goal.start = tier->start;
        goal.runs_from = tier->end;
    } else {
        /* With backup.enable=false, the point has only the partition's end offset, and no records. */
        goal.start = entry->keeps_records ? log->start : log->end;
        goal.runs_from = goal.start;
    }
    if (goal.runs_from > log->end)
        return "its log ends before its tiered records do";

    struct object_ref catalog = {0};
    if (goal.start < goal.runs_from) {
        if (!object_ref_decode(tier->catalog, &catalog) || catalog.id.kind != OBJECT_CATALOG)
            return "the metadata of its tiered records is invalid";
    }
    chain->saved.catalog = catalog;
    if (!chain_set_goal(chain, &goal, &a->draft->source))
        attempt_note_new_base(a, chain);
    if (entry->renewal) {
        entry->renewal->saved.catalog = catalog;
        chain_set_goal(entry->renewal, &goal, &a->draft->source);
    }
    /* The uploads continue at chain->saved.end, so the leader's log must still have that offset. */
    return chain->saved.end < log->start ? "its log starts after the end of its tiered records" : NULL;
}

/* Takes the offsets that the partition's leader has reported in `step`. They are the point's offsets only if
 * `step` is the step that cuts this partition. Offsets from an earlier step only say what can be uploaded
 * ahead. */
static void take_partition(struct attempt *a, struct draft_entry *entry, enum cut_step step,
                           const struct BackupCutResponse_Partition *reported)
{
    if (entry->has_failed)
        return;

    /* The start offset stays that of CUT_KEEP, which was read before the groups' offsets. A later start could
     * be beyond a group's offset in the point, if the application deletes what it has consumed. */
    const struct log_status log = {.start =
                                       step > CUT_KEEP ? entry->chain.goal.log.start : reported->start_offset,
                                   .end = reported->end_offset,
                                   .bytes = reported->bytes,
                                   .leader_epoch = reported->leader_epoch,
                                   .compactions = reported->compactions,
                                   .amendments = reported->amendments,
                                   .is_trusted = reported->is_trusted};
    const char *why = find_fault(entry, reported);

    entry->may_copy = true;
    if (!why)
        why = set_goal(a, entry, &log);
    if (why)
        attempt_fail_partition(a, entry, SLICE(why));
    else
        entry->is_cut = step == entry->step && point_needs(entry);
}

/* Takes one leader's response to the step a->step. A partition that the leader doesn't know, or leaves out,
 * is no problem yet. The topic may be new or deleted, which the image after the cut will show. */
static void take_response(struct attempt *a, struct attempt_leader *leader)
{
    const struct BackupCutResponse *out = leader->call.out;

    /* A broker that couldn't hold the commits has still reported good offsets, which a partial point can
     * use. */
    if (err_of_wire(out->error_code) == E_CONCURRENT_TRANSACTIONS)
        attempt_blame_broker(a, leader, attempt_error_text(out->error_code, out->error_message));
    else if (out->error_code)
        attempt_fail_broker(a, leader, attempt_error_text(out->error_code, out->error_message));

    /* The other partitions of those commits have their markers, so the point would have half a transaction
     * if it didn't call these partitions stale. */
    each (unmarked, out->unmarked) {
        struct draft_entry *entry = draft_find(a->draft, unmarked->topic_id, unmarked->index);

        if (entry)
            attempt_fail_partition(a, entry, SLICE("it lacks the marker of a commit"));
    }
    each (reported, out->partitions) {
        struct draft_entry *entry = draft_find(a->draft, reported->topic_id, reported->index);

        if (err_of_wire(reported->error_code) == E_UNKNOWN_TOPIC_OR_PARTITION)
            continue;
        if (entry && entry->leader == leader->call.to.node)
            take_partition(a, entry, a->step, reported);
        else if (entry && reported->leader_epoch > entry->leader_epoch)
            attempt_fail_partition(a, entry, SLICE("its leader has changed"));
        else if (!entry && a->step >= CUT_KEEP)
            *vector_add(a->node->heap, &a->early_offsets) =
                (struct early_offsets){leader->call.to.node, a->step, *reported};
    }
}

void attempt_take_offsets(struct attempt *a)
{
    each (entry, a->draft->entries) {
        /* In CUT_SURVEY and CUT_KEEP the leaders report all partitions, so older offsets no longer count. */
        if (a->step <= CUT_KEEP) {
            entry->may_copy = false;
            entry->is_cut = false;
        }
        if (entry->leader < 0)
            attempt_fail_partition(a, entry, SLICE_NULL);
    }
    each (leader, a->leaders)
        if (attempt_check_response(a, leader))
            take_response(a, leader);
}

/* ---- comparing the offsets with the image that was confirmed after the cut ---- */

/* Takes the offsets of the partitions that the image before the cut has lacked. If such offsets can't be used
 * now, and the partition had records at the cut, the point can't be complete. */
static void take_early_offsets(struct attempt *a)
{
    each (early, a->early_offsets) {
        struct draft_entry *entry = draft_find(a->draft, early->reported.topic_id, early->reported.index);

        /* set_goal() needs a tier that is older than the offsets, and this image is newer. */
        if (entry && entry->leader == early->leader && !find_tier(a, entry))
            take_partition(a, entry, early->step, &early->reported);
        else if (early->step > CUT_KEEP && early->reported.end_offset > 0)
            attempt_fail(a, "broker %d: a topic was created or deleted meanwhile", early->leader);
    }
    a->early_offsets.n = 0;
}

/* Returns true if the partition is so new that it was empty at the cut: its first leader has taken part in
 * the cut, and didn't know the partition yet. `end` is the highest end offset that is known of the
 * partition. */
static bool was_created_after_cut(const struct attempt *a, const struct draft_entry *entry, int64_t end)
{
    if (entry->is_cut || entry->has_failed || entry->leader_epoch != 0)
        return false;
    if (end != 0 || find_tier(a, entry))
        return false;
    const struct attempt_leader *leader = attempt_find_leader(a, entry->leader);
    return leader && !leader->has_failed;
}

/* Fails the partition unless the confirmed image agrees with the offsets that were reported for it. */
static void confirm_partition(struct attempt *a, struct draft_entry *entry)
{
    const struct chain *chain = &entry->chain;
    const struct image_tier *tier = find_tier(a, entry);
    const int64_t end = max(chain->saved.end, chain->goal.log.end);

    if (was_created_after_cut(a, entry, end) || !point_needs(entry)) {
        /* The point gets no records from this partition's log, only its last known end offset. */
        entry->is_cut = false;
        set_goal(a, entry,
                 &(struct log_status){.start = end, .end = end, .leader_epoch = entry->leader_epoch});
    } else if (!entry->is_cut) {
        attempt_fail_partition(a, entry, SLICE("its leader or its backup.enable has changed"));
    } else if (chain->goal.log.leader_epoch != entry->leader_epoch) {
        attempt_fail_partition(a, entry, SLICE("its leader has changed"));
    } else if (tier && tier->start < chain->goal.start) {
        attempt_fail_partition(a, entry, SLICE("its first records were tiered meanwhile"));
    }
}

void attempt_confirm_offsets(struct attempt *a)
{
    take_early_offsets(a);
    each (entry, a->draft->entries)
        confirm_partition(a, entry);
}
