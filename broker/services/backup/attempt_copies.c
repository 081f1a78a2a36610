/* Decides what each leader uploads in an attempt, and in which order. Builds the BackupCopy requests
 * (copy.h), and adds the uploaded runs to the draft. An attempt copies in two phases: before the cut, while
 * a->step is CUT_SURVEY, and after the cut. */
#include "broker/services/backup/attempt_internal.h"
#include "broker/services/backup/copy.h"
#include "proto/schema/BackupCopy.h"
#include <stdlib.h>

enum {
    RENEWALS_MAX = 1024,            /* that are under way at once */
    TOPICS_WITH_OWN_PACKS_MAX = 16, /* for each leader */
    /* A leader reads for at most this long, and then responds with what it has uploaded. */
    COPY_READ_MS = 5000,
};

static bool is_before_cut(const struct attempt *a)
{
    return a->step == CUT_SURVEY;
}

/* ---- renewals ---- */

bool attempt_begin_renewals(struct attempt *a)
{
    const int64_t retention_ms = config_int(a->metadata->config, C_backup_retention_ms);
    struct draft *d = a->draft;
    __int128 credit = d->renewal_credit; /* what is left when the renewals under way have ended */
    int n_under_way = 0;

    each (entry, d->entries)
        if (entry->renewal) {
            n_under_way++;
            credit -= chain_backlog_bytes(entry->renewal);
        }

    /* The search begins at a random partition, so that each partition gets its turn even if the budget is too
     * small for all. The attempt's id is random, except for its lowest bit. */
    const uint64_t first = (uint32_t)(a->id >> 1);
    for (int i = 0; i < d->entries.n; i++) {
        struct draft_entry *entry = &d->entries.v[(first + (uint64_t)i) % (uint64_t)d->entries.n];

        if (!entry->may_copy)
            continue;
        const enum renewal renewal =
            chain_renewal(&entry->chain, entry->lifetime, d->source.now_ms, retention_ms);
        const bool has_budget = n_under_way < RENEWALS_MAX && credit > 0;

        if (renewal == RENEWAL_OVERDUE) {
            draft_drop_renewal(d, entry);
            chain_begin_base(&entry->chain, &d->source);
        } else if (renewal == RENEWAL_DUE && !entry->renewal && has_budget) {
            entry->renewal = heap_alloc(d->heap, sizeof(*entry->renewal));
            *entry->renewal = entry->chain;
            chain_begin_base(entry->renewal, &d->source);
            credit -= chain_backlog_bytes(entry->renewal);
            n_under_way++;
        }
    }
    return n_under_way > 0;
}

void attempt_finish_renewals(struct attempt *a)
{
    a->renews = false;
    each (entry, a->draft->entries)
        if (entry->renewal && chain_is_complete(entry->renewal)) {
            entry->chain = *entry->renewal;
            draft_drop_renewal(a->draft, entry);
        }
}

/* ---- the requests ---- */

/* A chain that has something to upload. */
struct wanted_copy {
    const struct chain *chain;
    /* A leader serves the copies in this order. So a large base holds up no other partition, and renewals get
     * the time that is left. */
    enum { COPY_USUAL, COPY_LARGE_BASE, COPY_RENEWAL } rank;
    enum lifetime lifetime;
    int entry; /* the partition's index in draft.entries */
    int64_t bytes;
    bool has_own_packs; /* the partition's topic shares no pack with another topic */
};
struct wanted_copies {
    VECTOR(struct wanted_copy);
};

/* Adds what the leader `leader` should upload of one of its partitions to `out`, and to the leader's
 * backlog. */
static void add_wanted_copies(struct attempt *a, struct attempt_leader *leader,
                              const struct draft_entry *entry, struct wanted_copies *out)
{
    const int index = (int)(entry - a->draft->entries.v);
    const bool copies_new_records = a->copies_backlog || !is_before_cut(a);

    if (copies_new_records && !chain_is_complete(&entry->chain)) {
        /* A leader may report any size, and the sum must not overflow. */
        const int64_t bytes = min(chain_backlog_bytes(&entry->chain), INT64_MAX - leader->backlog_bytes);
        const bool is_large_base = !entry->chain.has_caught_up && bytes > SMALL_BACKLOG_BYTES;

        *vector_add(&leader->arena, out) =
            (struct wanted_copy){&entry->chain, is_large_base ? COPY_LARGE_BASE : COPY_USUAL, entry->lifetime,
                                 index, .bytes = bytes};
        leader->backlog_bytes += bytes;
        if (is_large_base)
            leader->throttled_bytes += bytes;
    }
    if (a->renews && entry->renewal && !chain_is_complete(entry->renewal))
        *vector_add(&leader->arena, out) =
            (struct wanted_copy){entry->renewal, COPY_RENEWAL, entry->lifetime, .entry = index};
}

/* Gives the largest topics packs of their own, because `weir bucket free` can only remove a pack that no
 * other topic shares. A topic is large if it has a sixteenth of the leader's backlog, and at least 1 MiB.
 * `copies` must still be in the order of the topics. */
static void choose_topics_with_own_packs(struct wanted_copies *copies, int64_t backlog_bytes)
{
    const int64_t large_bytes = max(backlog_bytes / TOPICS_WITH_OWN_PACKS_MAX, BLOCK_BYTES);

    for (int from = 0, to = 0; from < copies->n; from = to) {
        const struct uuid topic = copies->v[from].chain->saved.topic;
        int64_t bytes = 0;

        for (; to < copies->n && uuid_eq(copies->v[to].chain->saved.topic, topic); to++)
            bytes += copies->v[to].bytes;
        for (int i = from; i < to; i++)
            copies->v[i].has_own_packs = bytes >= large_bytes;
    }
}

/* Orders the copies by rank. Within a rank, the topics with their own packs come first, and records with the
 * same lifetime stand together, so that they share packs (chain.h). */
static int compare_copies(const void *a, const void *b)
{
    const struct wanted_copy *x = a, *y = b;

    if (x->rank != y->rank)
        return (int)x->rank - (int)y->rank;
    if (x->has_own_packs != y->has_own_packs)
        return y->has_own_packs - x->has_own_packs;
    if (x->lifetime != y->lifetime)
        return (int)x->lifetime - (int)y->lifetime;
    return x->entry - y->entry;
}

/* Lists all that the leader should upload, in the order of the uploads. */
static void list_wanted_copies(struct attempt *a, struct attempt_leader *leader, struct wanted_copies *out)
{
    each (entry, a->draft->entries)
        if (entry->leader == leader->call.to.node && entry->may_copy)
            add_wanted_copies(a, leader, entry, out);
    choose_topics_with_own_packs(out, leader->backlog_bytes);
    if (out->n > 1)
        qsort(out->v, (size_t)out->n, sizeof(*out->v), compare_copies);
}

/* Returns the range that takes the chain to its goal, with the checks that copy.h describes. */
static struct BackupCopyRequest_Range make_range(const struct chain *chain, bool is_after_cut)
{
    /* A leader has to show only once in its epoch that its log continues the chain. */
    const int64_t last_digest = chain_is_proven(chain) ? -1 : (int64_t)chain->saved.last_digest;
    /* Only a compaction after the cut could drop a record because of a record that the point lacks. */
    const int32_t compactions = is_after_cut ? chain->goal.log.compactions : -1;

    return (struct BackupCopyRequest_Range){.topic_id = chain->saved.topic,
                                            .index = chain->saved.index,
                                            .leader_epoch = chain->goal.log.leader_epoch,
                                            .series = (int64_t)chain->saved.chain,
                                            .start_offset = chain->saved.end,
                                            .end_offset = chain->goal.log.end,
                                            .is_base = !chain_has_runs(chain),
                                            .last_digest = last_digest,
                                            .rewrites = chain->rewrites,
                                            .compactions = compactions,
                                            .amendments = chain->goal.log.amendments};
}

/* Returns true if `copy` shouldn't share a pack with the copy before it. */
static bool begins_pack(const struct wanted_copy *before, const struct wanted_copy *copy)
{
    if (copy->rank != before->rank || copy->lifetime != before->lifetime)
        return true;
    return before->has_own_packs && !uuid_eq(before->chain->saved.topic, copy->chain->saved.topic);
}

/* Prepares the leader's BackupCopy request, unless the leader has nothing to upload. The time limits are
 * fractions of bucket.grace.ms, because the attempt must publish the uploads within half of that time. */
static void prepare_copy(struct attempt *a, struct attempt_leader *leader)
{
    struct wanted_copies wanted = {0};

    attempt_reset_call(leader, API_BackupCopy, min(attempt_grace_ms(a) / 2, COPY_TIMEOUT_MS));
    leader->backlog_bytes = 0;
    leader->throttled_bytes = 0;
    if (!leader->has_failed)
        list_wanted_copies(a, leader, &wanted);
    if (wanted.n == 0)
        return;

    struct BackupCopyRequest *in = proto_new(&BackupCopyRequest_type, &leader->arena, 1);
    in->max_ms = (int32_t)min(attempt_grace_ms(a) / 16, COPY_READ_MS);
    PROTO_ARRAY_NEW(&leader->arena, BackupCopyRequest_Range, in->ranges, min(wanted.n, COPY_RANGES_MAX));
    for (int i = 0; i < in->ranges.n; i++) {
        const struct wanted_copy *copy = &wanted.v[i];
        struct BackupCopyRequest_Range *range = &in->ranges.v[i];

        *range = make_range(copy->chain, !is_before_cut(a));
        /* After the cut nothing is throttled, because retention and compaction wait for the upload. */
        range->is_throttled = copy->rank != COPY_USUAL && is_before_cut(a);
        range->begins_pack = i > 0 && begins_pack(&wanted.v[i - 1], copy);
    }
    leader->call.in = in;
}

struct attempt_leader *attempt_prepare_copies(struct attempt *a)
{
    struct attempt_leader *busiest = NULL;

    each (leader, a->leaders) {
        prepare_copy(a, leader);
        if (!leader->call.in)
            continue;
        if (!busiest || leader->backlog_bytes > busiest->backlog_bytes)
            busiest = leader;
    }
    return busiest;
}

/* ---- the responses ---- */

/* Handles an error with which a leader has ended the upload of the partition's own chain. */
static void take_error(struct attempt *a, struct draft_entry *entry,
                       const struct BackupCopyResponse_Result *result)
{
    const enum err err = err_of_wire(result->error_code);
    const bool was_log_trimmed_or_changed = err == E_OFFSET_OUT_OF_RANGE || err == E_LOG_CHANGED;
    struct chain *chain = &entry->chain;

    if (err == E_CHAIN_BROKEN) {
        attempt_note_new_base(a, chain);
        chain_begin_base(chain, &a->draft->source);
        /* After the cut, uploading a large base would hold the removals for too long. */
        if (!is_before_cut(a) && chain_backlog_bytes(chain) > SMALL_BACKLOG_BYTES)
            attempt_fail_partition(a, entry, attempt_error_text(result->error_code, result->error_message));
    } else if (was_log_trimmed_or_changed && is_before_cut(a)) {
        /* That is no problem, because nothing holds the removals yet. CUT_KEEP will show what the log still
         * has. */
        entry->may_copy = false;
        a->has_skipped_backlog |= chain_backlog_bytes(chain) > SMALL_BACKLOG_BYTES;
    } else if (err == E_UNKNOWN_TOPIC_OR_PARTITION) {
        a->suspects_deletion = true;
        entry->may_copy = false;
        entry->is_cut = false;
    } else {
        attempt_fail_partition(a, entry, attempt_error_text(result->error_code, result->error_message));
    }
}

/* Takes the result of one range. `runs` has the uploaded runs of this range and of all later ranges. This
 * range's runs are taken from the front, and are added to the chain and to the draft. */
static void take_result(struct attempt *a, const struct BackupCopyRequest_Range *range,
                        const struct BackupCopyResponse_Result *result, struct runs *runs)
{
    struct draft_entry *entry = draft_find(a->draft, range->topic_id, range->index);
    const bool is_renewal = entry->renewal && entry->renewal->saved.chain == (uint64_t)range->series;
    struct chain *chain = is_renewal ? entry->renewal : &entry->chain;
    const enum err err = err_of_wire(result->error_code);

    while (runs->n > 0 && chain_add_run(chain, &runs->v[0])) {
        const struct run *run = &runs->v[0];

        *vector_add(a->draft->heap, &a->draft->new_runs) = *run;
        a->uploaded_bytes += run->bytes;
        if (is_renewal)
            a->renewed_bytes += run->bytes;
        chain->saved.last_digest = (uint32_t)result->last_digest;
        chain->rewrites = result->rewrites;
        runs->v++;
        runs->n--;
    }
    /* A leader checks the chain's last batch before it uploads anything. So any progress proves the chain,
     * even if an error has followed. */
    if (!err || chain->saved.end > range->start_offset)
        chain->proven_epoch = range->leader_epoch;
    if (err && is_renewal)
        draft_drop_renewal(a->draft, entry); /* a renewal only saves space, so its failure is no problem */
    else if (err)
        take_error(a, entry, result);
}

/* Returns true if this broker can read what the leader has uploaded, and otherwise fails the leader. If
 * bucket.url names a local directory on each machine, all uploads succeed, but no point could be restored.
 * Each leader is checked only once. */
static bool check_same_bucket(struct attempt *a, struct attempt_leader *leader, const struct run *run)
{
    if (leader->shares_bucket)
        return true;

    struct run_index index;
    const enum err err = run_read_index(&a->bucket, run, &leader->arena, &index);
    if (err == E_NOENT)
        attempt_fail(
            a,
            "broker %d can't see what broker %d has uploaded; bucket.url must name the same storage on all "
            "nodes",
            a->node->id, leader->call.to.node);
    if (err)
        attempt_fail_broker(a, leader, SLICE(a->bucket.why));
    leader->shares_bucket = !err;
    return leader->shares_bucket;
}

/* Takes one leader's response. The response has results only for the first ranges, if the leader has run out
 * of time. */
static void take_copy(struct attempt *a, struct attempt_leader *leader)
{
    const struct BackupCopyRequest *in = leader->call.in;
    const struct BackupCopyResponse *out = leader->call.out;
    struct runs runs = {0};

    if (out->error_code) {
        attempt_fail_broker(a, leader, attempt_error_text(out->error_code, out->error_message));
        return;
    }
    if (out->results.n < 1 || out->results.n > in->ranges.n ||
        !runs_decode(out->runs, &leader->arena, &runs)) {
        attempt_fail_broker(a, leader, SLICE("its response is invalid"));
        return;
    }
    if (runs.n > 0 && !check_same_bucket(a, leader, &runs.v[0]))
        return;
    for (int32_t i = 0; i < out->results.n; i++)
        take_result(a, &in->ranges.v[i], &out->results.v[i], &runs);
    if (runs.n > 0)
        attempt_fail_broker(a, leader, SLICE("it has uploaded other offsets than it was asked for"));
}

void attempt_take_copies(struct attempt *a)
{
    each (leader, a->leaders)
        if (attempt_check_response(a, leader))
            take_copy(a, leader);
}
