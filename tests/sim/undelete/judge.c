/* Makes the demands 1 to 4 of ledger.h on what a consumer has read. */
#include "ledger.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include <ctype.h>
#include <inttypes.h>

/* Retention leaves a trimmed topic at least this many offsets. */
enum { RETAINED_MIN = 8 };

#define DEMAND(r, holds, format, ...)                                                                        \
    SIM_CHECK(holds, "incarnation %d, partition %d: " format, (r)->topic->number, (r)->partition, __VA_ARGS__)

static uint64_t bit_of(const struct incarnation *t)
{
    return UINT64_C(1) << t->number;
}

static uint64_t lineage_of(const struct incarnation *t)
{
    return t ? bit_of(t) | lineage_of(t->parent) : 0;
}

/* Returns the part of the lineage whose records are promised. */
static uint64_t promised_lineage_of(const struct incarnation *t)
{
    return bit_of(t) | (t->parent && !t->may_lack_records ? promised_lineage_of(t->parent) : 0);
}

static bool is_within(uint64_t incarnations, uint64_t lineage)
{
    return incarnations && !(incarnations & ~lineage);
}

bool lineage_has_records(const struct undelete_ledger *l, const struct incarnation *t, int partition)
{
    each (p, l->placements)
        if (l->records.v[p->record].partition == partition &&
            is_within(p->incarnations, promised_lineage_of(t)))
            return true;
    return false;
}

/* Returns the first line that has `text`, of what the commands have printed which undeleted the ancestors. */
static const char *find_output(const struct incarnation *t, const char *text)
{
    for (t = t->parent; t; t = t->parent) {
        const char *found = t->output.len ? memmem(t->output.p, t->output.len, text, strlen(text)) : NULL;

        if (found)
            return found;
    }
    return NULL;
}

/* ---- records ---- */

/* Returns true if a command has listed the producer's transaction that begins at `first`. With -1, any of the
 * producer's transactions counts. */
static bool is_listed(struct undelete_ledger *l, const struct reading *r, int64_t producer_id, int64_t first)
{
    const char *offset = first < 0 ? "" : arena_printf(&l->arena, "%" PRId64 " on", first);

    return find_output(r->topic,
                       arena_printf(&l->arena,
                                    "partition %d: the transaction of producer %" PRId64 " from offset %s",
                                    r->partition, producer_id, offset));
}

/* Returns true if a command has listed the transaction that the leader reports as aborted from `first` on. A
 * replica that was copied after a trim or a compaction knows a transaction only from its first remaining batch on. */
static bool is_abort_listed(struct undelete_ledger *l, const struct reading *r, int64_t producer_id,
                            int64_t first)
{
    const int64_t removed_below = r->topic->is_compacted ? first : r->start;
    int64_t earliest = 0;

    each (other, r->records)
        if (other->offset < first && l->records.v[other->record].producer_id == producer_id)
            earliest = other->offset + 1;
    for (int64_t earlier = earliest; earlier < removed_below; earlier++)
        if (is_listed(l, r, producer_id, earlier))
            return true;
    return is_listed(l, r, producer_id, first);
}

static const struct incarnation *writer_of(const struct incarnation *t, int32_t leader_epoch)
{
    return t->parent && leader_epoch < t->first_epoch ? writer_of(t->parent, leader_epoch) : t;
}

static void judge_read_record(struct undelete_ledger *l, const struct reading *r,
                              const struct read_record *found)
{
    const struct sent_record *sent = &l->records.v[found->record];
    const struct incarnation *writer = writer_of(r->topic, found->leader_epoch);
    const bool may_be_here =
        sent->partition == r->partition && window_incarnations(l, sent->window) & bit_of(writer);

    DEMAND(r, may_be_here, "record %d at offset %" PRId64 " is from another topic", found->record,
           found->offset);
    for (const struct read_record *other = r->records.v; other < found && sent->producer_id >= 0; other++)
        DEMAND(r, other->record != found->record || writer_of(r->topic, other->leader_epoch) != writer,
               "record %d is stored twice", found->record);
    if (!sent->transaction)
        return;
    if (found->aborted_from < 0) {
        DEMAND(r, *sent->transaction != OUTCOME_OPEN_OR_ABORTED,
               "record %d at offset %" PRId64 " is readable, but was never committed", found->record,
               found->offset);
    } else if (*sent->transaction == OUTCOME_COMMITTED) {
        const bool may_be_lost = !(promised_lineage_of(r->topic) & bit_of(writer));

        DEMAND(r, may_be_lost || is_abort_listed(l, r, sent->producer_id, found->aborted_from),
               "the committed record %d at offset %" PRId64
               " is aborted, and no command has listed the transaction of producer %" PRId64
               " from offset %" PRId64,
               found->record, found->offset, sent->producer_id, found->aborted_from);
        tally_add(TALLY_undelete_committed_records_listed, 1);
    }
}

static bool may_be_compacted(struct undelete_ledger *l, const struct reading *r, const struct placement *p)
{
    const struct sent_record *sent = &l->records.v[p->record];

    if (!r->topic->is_compacted)
        return false;
    each (later, r->records) {
        const bool has_same_key =
            later->record == p->record || (sent->key >= 0 && l->records.v[later->record].key == sent->key);

        if (has_same_key && later->offset > p->offset && later->aborted_from < 0)
            return true;
    }
    if (!sent->transaction || p->visibility == READ_COMMITTED)
        return false;
    return *sent->transaction != OUTCOME_COMMITTED || is_listed(l, r, sent->producer_id, -1);
}

static enum visibility visibility_of(const struct read_record *found)
{
    return found->aborted_from < 0 ? READ_COMMITTED : READ_ABORTED;
}

static void judge_placement(struct undelete_ledger *l, const struct reading *r, const struct placement *p)
{
    const struct read_record *found = NULL;

    each (record, r->records)
        if (record->offset == p->offset)
            found = record;
    if (!found) {
        const bool is_removed = p->offset < r->start || (p->offset < r->end && may_be_compacted(l, r, p));

        DEMAND(r, is_removed, "record %d is missing at offset %" PRId64 "; the log ends at %" PRId64,
               p->record, p->offset, r->end);
        return;
    }
    DEMAND(r, found->record == p->record, "offset %" PRId64 " has record %d in place of record %d", p->offset,
           found->record, p->record);
    DEMAND(r, p->visibility == NOT_READ || p->visibility == visibility_of(found),
           "the transaction at offset %" PRId64 " has changed its outcome", p->offset);
    tally_add(TALLY_undelete_records_back, !(p->incarnations & bit_of(r->topic)));
}

/* docs/guarantees.md: DeleteRecords is durable only with the next checkpoint, so replicas that crash earlier
 * may forget it. Returns true if every witness of an ancestor may have forgotten it, or lost its log.
 * If the topic was undeleted, one witness that has forgotten the deletion is enough. The election doesn't prefer a higher start offset, so
 * that witness may become the leader. */
static bool may_be_forgotten(const struct reading *r, const struct sent_deletion *d)
{
    for (const struct incarnation *t = r->topic; t; t = t->parent)
        if (!(t->partitions[r->partition].isr & ~(d->forgetful | t->harmed)))
            return true;
    for (const struct incarnation *t = r->topic->parent; t; t = t->parent)
        if (t->partitions[r->partition].witnesses & d->forgetful)
            return true;
    return __builtin_popcount(d->forgetful) >= 2;
}

static void judge_start(struct undelete_ledger *l, const struct reading *r)
{
    int64_t asked = 0;

    each_value (d, l->deletions) {
        const uint64_t reached = window_incarnations(l, d->window);

        if (d->partition != r->partition || !(reached & lineage_of(r->topic)))
            continue;
        asked = max(asked, d->before);
        const bool is_promised = d->acknowledged_ns && d->acknowledged_ns < r->began_ns &&
                                 is_within(reached, promised_lineage_of(r->topic));

        if (is_promised && !may_be_forgotten(r, d)) {
            DEMAND(r, r->start >= d->before, "the deleted offsets from %" PRId64 " to %" PRId64 " are back",
                   r->start, d->before - 1);
            tally_add(TALLY_undelete_deleted_records_stay_away, !(reached & bit_of(r->topic)));
        }
    }
    const bool is_retention = r->topic->is_trimmed && r->high_watermark - r->start >= RETAINED_MIN;
    const bool may_lack_records = promised_lineage_of(r->topic) != lineage_of(r->topic);

    DEMAND(r, r->start <= asked || is_retention || may_lack_records, "the log begins only at %" PRId64,
           r->start);
}

void judge_reading(struct undelete_ledger *l, const struct reading *r)
{
    const uint64_t promised = promised_lineage_of(r->topic);

    judge_start(l, r);
    each (found, r->records)
        judge_read_record(l, r, found);
    for (const struct placement *p = l->placements.v; p < l->placements.v + r->n_placements; p++)
        if (l->records.v[p->record].partition == r->partition && is_within(p->incarnations, promised))
            judge_placement(l, r, p);
    each (found, r->records)
        *vector_add(&l->arena, &l->placements) =
            (struct placement){found->record, found->offset, bit_of(r->topic), visibility_of(found)};
}

/* ---- groups ---- */

/* Returns true if a command has printed the commit's offset instead of giving it back. */
static bool is_commit_printed(struct undelete_ledger *l, const struct incarnation *t,
                              const struct sent_commit *c)
{
    const char *heading = arena_printf(&l->arena, "The group %s hasn't", undelete_group_names[c->group]);
    const char *offset = arena_printf(&l->arena, " %d,%" PRId64, c->partition, c->offset);

    for (t = t->parent; t; t = t->parent) {
        char *rest = (char *)arena_str(&l->arena, bytes_slice(&t->output));

        for (const char *line; (line = strsep(&rest, "\n"));) {
            const char *found = strstr(line, heading) ? strstr(line, offset) : NULL;

            if (found && !isdigit(found[strlen(offset)]))
                return true;
        }
    }
    return false;
}

/* Returns true if a command has printed the offset of the commit `last`, or of one that may have followed. */
static bool is_offset_printed(struct undelete_ledger *l, const struct incarnation *t, int last)
{
    const struct sent_commit *due = l->commits.v[last];

    for (int i = 0; i < l->commits.n && due->group == GROUP_WITH_MEMBER; i++) {
        const struct sent_commit *c = l->commits.v[i];
        const bool may_be_last = i >= last || c->window.to == STILL;

        if (may_be_last && c->group == due->group && c->partition == due->partition &&
            is_commit_printed(l, t, c))
            return true;
    }
    return false;
}

void judge_group_offset(struct undelete_ledger *l, const struct incarnation *topic, int group, int partition,
                        int commit, int64_t offset, int n_commits)
{
    const struct reading r = {.topic = topic, .partition = partition};
    const uint64_t promised = promised_lineage_of(topic);
    const char *name = undelete_group_names[group];
    int last = -1;

    for (int i = 0; i < n_commits; i++) {
        const struct sent_commit *c = l->commits.v[i];

        if (c->group == group && c->partition == partition && c->is_acknowledged &&
            is_within(window_incarnations(l, c->window), promised))
            last = i;
    }
    if (commit >= 0) {
        const struct sent_commit *c = l->commits.v[commit];
        const uint64_t reached = window_incarnations(l, c->window);

        DEMAND(&r, c->group == group && c->partition == partition && reached & lineage_of(topic),
               "group %s has the offset of commit %d, which was for another topic", name, commit);
        /* An offset beyond the log's end would make the group skip new records. */
        DEMAND(&r, offset == c->offset || (offset < c->offset && !is_within(reached, promised)),
               "group %s has offset %" PRId64 ", but has committed %" PRId64, name, offset, c->offset);
        tally_add(TALLY_undelete_offsets_back, !(reached & bit_of(topic)));
        if (c->window.to == STILL) /* it may have come late */
            return;
    }
    if (commit >= last)
        return;
    const bool may_be_inherited = window_incarnations(l, l->commits.v[last]->window) != bit_of(topic);

    DEMAND(&r, may_be_inherited && is_offset_printed(l, topic, last),
           "group %s has the offset of commit %d in place of commit %d", name, commit, last);
    tally_add(TALLY_undelete_offsets_printed, 1);
}
