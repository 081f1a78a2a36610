#include "broker/services/backup/attempt.h"
#include "base/reason.h"
#include "base/trace.h"
#include "broker/services/backup/copy.h"
#include "config/topic_config.h"
#include "metadata/kinds/tiers.h"
#include "proto/schema/BackupCopy.h"
#include "proto/schema/BackupCut.h"
#include <stdio.h>
#include <stdlib.h>

enum {
    SMALL_BACKLOG_BYTES = PACK_BYTES,
    REST_BYTES_MAX = 512 << 20,
    SHORT_CATCH_UP_MS = 2000, /* leaves a backlog that can be copied within REMOVAL_HOLD_MS */
    CATCH_UPS_MAX = 3,
    RENEWALS_MAX = 1024,
    TOPICS_WITH_OWN_PACKS_MAX = 16,
    CUT_TIMEOUT_MS = 5000,
    COPY_READ_MS = 5000,
    COPY_TIMEOUT_MS = 600000
};

#define BEING_RESTORED "the restore of this cluster hasn't ended (`weir restore` continues or ends it)"

/* Of a partition that the image lacks. It may be new. */
struct early_mark {
    int32_t leader;
    enum cut_step step;
    struct BackupCutResponse_Partition mark;
};

#define each_entry(e, a)                                                                                     \
    for (struct draft_entry *e = (a)->draft->entries.v;                                                      \
         e && e < (a)->draft->entries.v + (a)->draft->entries.n; e++)
#define each_leader(l, a)                                                                                    \
    for (struct attempt_leader *l = (a)->leaders.v; l && l < (a)->leaders.v + (a)->leaders.n; l++)

static int64_t ms_since(const struct attempt *a, int64_t ns)
{
    return (io_clock(a->node->io) - ns) / NS_PER_MS;
}

/* Capped, so that it can be counted in nanoseconds. */
static int64_t grace_ms(const struct attempt *a)
{
    return min(config_int(a->node->config, C_bucket_grace_ms), INT32_MAX);
}

/* ---- problems; the first one is shown ---- */

__attribute__((format(printf, 2, 3))) static void fail(struct attempt *a, const char *format, ...)
{
    if (a->problem[0])
        return;
    FORMAT_ARGUMENTS(a->problem, format);
    reason_make_printable(a->problem); /* The reason may quote a transactional id, which a client chose. */
}

static struct slice topic_name(const struct attempt *a, struct uuid id)
{
    const struct image_topic *t = image_topic_by_id(a->metadata->image, id);

    return t ? t->name : SLICE("?");
}

/* Any other partition stops no point. */
static bool is_needed(const struct draft_entry *e)
{
    return e->keeps_records || e->step == CUT_HOLD;
}

static bool must_give_up(const struct attempt *a)
{
    return a->problem[0] && !a->may_be_partial;
}

static void blame_partition(struct attempt *a, const struct draft_entry *e, struct slice why)
{
    const struct slice topic = topic_name(a, e->series.saved.topic);

    if (e->leader < 0)
        fail(a, "%.*s-%d has no leader", STR(topic), e->series.saved.index);
    else
        fail(a, "%.*s-%d on broker %d: %.*s", STR(topic), e->series.saved.index, e->leader, STR(why));
}

static void blame_lost_tier(struct attempt *a, const struct draft_entry *e)
{
    char why[BUCKET_PROBLEM_MAX];

    snprintf(why, sizeof(why),
             "the bucket has lost some of its tiered records before offset %lld (if no replica uploads them "
             "again, put the "
             "objects back, or delete those records)",
             (long long)e->lost_tier_end);
    blame_partition(a, e, SLICE(why));
}

static void fail_partition(struct attempt *a, struct draft_entry *e, struct slice why)
{
    e->may_copy = false;
    if (!is_needed(e))
        return;
    e->has_failed = true;
    blame_partition(a, e, why);
}

static void blame_broker(struct attempt *a, const struct attempt_leader *l, struct slice why)
{
    fail(a, "broker %d: %.*s", l->call.to.node, STR(why));
}

/* It gets no further request, except those that end the attempt. */
static void fail_broker(struct attempt *a, struct attempt_leader *l, struct slice why)
{
    l->has_failed = true;
    blame_broker(a, l, why);
}

static struct slice error_text(int16_t code, struct slice message)
{
    return message.p ? message : SLICE(err_text(err_of_wire(code)));
}

static bool check_response(struct attempt *a, struct attempt_leader *l)
{
    if (!l->call.in)
        return false;
    if (l->call.err == E_UNSUPPORTED_VERSION)
        fail_broker(a, l, SLICE("it runs Kafka, or a weir without the backup"));
    else if (l->call.err == E_CANCELED)
        fail_broker(a, l, SLICE("it was fenced, or has restarted"));
    else if (l->call.err)
        fail_broker(a, l, SLICE(err_text(l->call.err)));
    return !l->call.err;
}

static void note_new_base(struct attempt *a, const struct series *s)
{
    a->n_new_bases++;
    a->new_base = (struct partition_id){s->saved.topic, s->saved.index};
}

/* ---- calls to the leaders ---- */

static struct attempt_leader *find_leader(const struct attempt *a, int32_t id)
{
    each_leader (l, a)
        if (l->call.to.node == id)
            return l;
    return NULL;
}

static void add_leader(struct attempt *a, int32_t id)
{
    if (id < 0 || find_leader(a, id))
        return;
    struct attempt_leader *l = vector_add(a->node->heap, &a->leaders);
    *l = (struct attempt_leader){.attempt = a, .call.to = to_node(id), .shares_bucket = id == a->node->id};
    arena_init(&l->arena, a->node->heap, SIZE_MAX);
}

/* A broker that leads nothing takes part too, because it may get a new partition. */
static void follow_image(struct attempt *a)
{
    struct image_brokers brokers = image_brokers_all(a->metadata->image);

    attempt_drop(a);
    draft_follow_image(a->draft, a->metadata);
    each_entry (e, a)
        add_leader(a, e->leader);
    for (const struct image_broker *b; (b = image_brokers_next(&brokers));)
        if (!b->reg.fenced)
            add_leader(a, b->reg.id);
}

static void reset_call(struct attempt_leader *l, int16_t api_key, int64_t timeout_ms)
{
    arena_drop(&l->arena);
    arena_init(&l->arena, l->attempt->node->heap, SIZE_MAX);
    l->call = (struct node_call){.to = l->call.to,
                                 .api_key = api_key,
                                 .only_to_weir = true,
                                 .as_broker = true,
                                 .arena = &l->arena,
                                 .timeout_ms = timeout_ms};
}

/* Before the survey, the draft has only what is published. A renewal needs the tombstones too. Every broker
 * hears of lost tiered objects, because a follower may have the last copy of their records. */
static void fill_survey(const struct attempt *a, struct attempt_leader *l, struct BackupCutRequest *in)
{
    VECTOR(struct BackupCutRequest_Copy) copies = {0};
    VECTOR(struct BackupCutRequest_LostTier) lost_tiers = {0};

    each_entry (e, a) {
        const struct point_partition *p = &e->series.saved;

        if (draft_entry_lacks_tiered_records(e, a->metadata->image))
            *vector_add(&l->arena, &lost_tiers) = (struct BackupCutRequest_LostTier){p->topic, p->index};
        if (e->leader == l->call.to.node && e->lifetime == LIFETIME_COMPACTED)
            *vector_add(&l->arena, &copies) = (struct BackupCutRequest_Copy){
                .topic_id = p->topic,
                .index = p->index,
                .end_offset = e->renewal ? min(p->end, e->renewal->saved.end) : p->end};
    }
    in->copies.v = copies.v;
    in->copies.n = copies.n;
    in->lost_tiers.v = lost_tiers.v;
    in->lost_tiers.n = lost_tiers.n;
}

static enum attempt_need send_step(struct attempt *a, enum cut_step step,
                                   enum attempt_need (*then)(struct attempt *a))
{
    each_leader (l, a) {
        reset_call(l, API_BackupCut, CUT_TIMEOUT_MS);
        if (l->has_failed && step < CUT_END)
            continue;
        struct BackupCutRequest *in = proto_new(&BackupCutRequest_type, &l->arena, 1);
        in->attempt = a->id;
        in->step = step;
        in->point_state = (int8_t)a->complete.state;
        in->point_age_ms = max(io_wall_ms(a->node->io) - a->complete.ms, 0);
        if (step == CUT_SURVEY)
            fill_survey(a, l, in);
        l->call.in = in;
        l->call.response_more = (size_t)a->draft->entries.n * 2 * sizeof(struct BackupCutResponse_Partition);
    }
    a->step = step;
    a->stage = then;
    return NEED_RESPONSES;
}

/* ---- marks ---- */

static const char *explain_mark(const struct draft_entry *e, const struct BackupCutResponse_Partition *m)
{
    const enum err err = err_of_wire(m->error_code);

    if (err == E_LEADER_NOT_AVAILABLE || err == E_COORDINATOR_LOAD_IN_PROGRESS)
        return "it is being loaded";
    if (err == E_OFFSET_NOT_AVAILABLE)
        return "its new leader waits for the followers";
    if (err == E_REPLICA_NOT_AVAILABLE)
        return "the other replicas have yet to confirm where its log starts";
    if (err)
        return err_text(err);
    if (m->start_offset < 0 || m->start_offset > m->end_offset || m->bytes < 0)
        return "its offsets are invalid";
    return m->leader_epoch == e->leader_epoch ? NULL : "its leader is changing";
}

static const struct image_tier *find_tier(const struct attempt *a, const struct draft_entry *e)
{
    return e->keeps_records ? image_tier(a->metadata->image, e->series.saved.topic, e->series.saved.index)
                            : NULL;
}

/* The image is older than the mark, so tiered storage has lost nothing that was there at the cut, and has
 * nothing beyond it. */
static const char *set_goal(struct attempt *a, struct draft_entry *e, const struct log_mark *mark)
{
    struct series *s = &e->series;
    const struct image_tier *tier = find_tier(a, e);
    const int64_t start = e->keeps_records ? mark->start : mark->end;
    const struct series_goal goal = {
        .log = *mark, .start = tier ? tier->start : start, .runs_from = tier ? tier->end : start};
    struct object_ref catalog = {0};

    if (goal.runs_from > mark->end)
        return "its log ends before its tiered records do";
    if (goal.start < goal.runs_from &&
        (!object_ref_decode(tier->catalog, &catalog) || catalog.id.kind != OBJECT_CATALOG))
        return "the metadata of its tiered records is invalid";
    s->saved.catalog = catalog;
    if (!series_set_goal(s, &goal, &a->draft->source))
        note_new_base(a, s);
    if (e->renewal) {
        e->renewal->saved.catalog = catalog;
        series_set_goal(e->renewal, &goal, &a->draft->source);
    }
    return s->saved.end < mark->start ? "its log starts after the end of its tiered records" : NULL;
}

static void take_mark(struct attempt *a, struct draft_entry *e, enum cut_step step,
                      const struct BackupCutResponse_Partition *m)
{
    /* The start stays that of CUT_KEEP, from before the groups' offsets were cut. */
    const struct log_mark mark = {.start = step > CUT_KEEP ? e->series.goal.log.start : m->start_offset,
                                  .end = m->end_offset,
                                  .bytes = m->bytes,
                                  .leader_epoch = m->leader_epoch,
                                  .compactions = m->compactions,
                                  .amendments = m->amendments,
                                  .is_trusted = m->is_trusted};
    const char *why = explain_mark(e, m);

    if (e->has_failed)
        return;
    e->may_copy = true;
    if (why || (why = set_goal(a, e, &mark)))
        fail_partition(a, e, SLICE(why));
    else
        e->is_cut = step == e->step && is_needed(e);
}

/* A missing mark is no problem yet: the topic may be new or deleted, which the next image shows. */
static void take_marks(struct attempt *a)
{
    each_entry (e, a) {
        if (a->step <= CUT_KEEP)
            e->may_copy = e->is_cut = false;
        if (e->leader < 0)
            fail_partition(a, e, SLICE_NULL);
    }
    each_leader (l, a) {
        const struct BackupCutResponse *out = l->call.out;

        if (!check_response(a, l))
            continue;
        if (err_of_wire(out->error_code) == E_CONCURRENT_TRANSACTIONS) /* its marks are good */
            blame_broker(a, l, error_text(out->error_code, out->error_message));
        else if (out->error_code)
            fail_broker(a, l, error_text(out->error_code, out->error_message));
        each (m, out->partitions) {
            struct draft_entry *e = draft_find(a->draft, m->topic_id, m->index);

            if (err_of_wire(m->error_code) == E_UNKNOWN_TOPIC_OR_PARTITION)
                continue;
            if (e && e->leader == l->call.to.node)
                take_mark(a, e, a->step, m);
            else if (e && m->leader_epoch > e->leader_epoch)
                fail_partition(a, e, SLICE("its leader has changed"));
            else if (!e && a->step >= CUT_KEEP)
                *vector_add(a->node->heap, &a->early_marks) =
                    (struct early_mark){l->call.to.node, a->step, *m};
        }
    }
}

/* ---- comparing the cut with the image that was confirmed after it ---- */

static void take_early_marks(struct attempt *a)
{
    each (m, a->early_marks) {
        struct draft_entry *e = draft_find(a->draft, m->mark.topic_id, m->mark.index);

        if (e && e->leader == m->leader && !find_tier(a, e)) /* a tier would be newer than the mark */
            take_mark(a, e, m->step, &m->mark);
        else if (m->step > CUT_KEEP && m->mark.end_offset > 0)
            fail(a, "broker %d: a topic was created or deleted meanwhile", m->leader);
    }
    a->early_marks.n = 0;
}

static void confirm_entry(struct attempt *a, struct draft_entry *e)
{
    const struct series *s = &e->series;
    const struct image_tier *tier = find_tier(a, e);
    const int64_t end = max(s->saved.end, s->goal.log.end);
    const struct attempt_leader *leader = e->is_cut ? NULL : find_leader(a, e->leader);
    /* Its first leader took part, and didn't know it yet. */
    const bool is_new =
        leader && !leader->has_failed && !e->has_failed && end == 0 && !tier && e->leader_epoch == 0;

    if (is_new || !is_needed(e)) {
        e->is_cut = false;
        set_goal(a, e, &(struct log_mark){.start = end, .end = end, .leader_epoch = e->leader_epoch});
    } else if (!e->is_cut) {
        fail_partition(a, e, SLICE("its leader or its backup.enable has changed"));
    } else if (s->goal.log.leader_epoch != e->leader_epoch) {
        fail_partition(a, e, SLICE("its leader has changed"));
    } else if (tier && tier->start < s->goal.start) {
        fail_partition(a, e, SLICE("its first records were tiered meanwhile"));
    }
}

/* ---- copies ---- */

static struct BackupCopyRequest_Range make_range(const struct series *s, bool is_after_cut)
{
    return (struct BackupCopyRequest_Range){.topic_id = s->saved.topic,
                                            .index = s->saved.index,
                                            .leader_epoch = s->goal.log.leader_epoch,
                                            .series = (int64_t)s->saved.series,
                                            .start_offset = s->saved.end,
                                            .end_offset = s->goal.log.end,
                                            .is_base = !series_has_runs(s),
                                            .last_digest =
                                                series_is_proven(s) ? -1 : (int64_t)s->saved.last_digest,
                                            .rewrites = s->rewrites,
                                            .compactions = is_after_cut ? s->goal.log.compactions : -1,
                                            .amendments = s->goal.log.amendments};
}

/* A series that has something to upload. */
struct wanted_copy {
    const struct series *series;
    /* A leader serves them in this order. So a large base holds up no other partition, and renewals get the
     * time that is left. */
    enum { COPY_USUAL, COPY_LARGE_BASE, COPY_RENEWAL } rank;
    enum lifetime lifetime;
    int entry;
    int64_t bytes;
    bool has_own_packs;
};
struct wanted_copies {
    VECTOR(struct wanted_copy);
};

static int compare_copies(const void *a, const void *b)
{
    const struct wanted_copy *x = a, *y = b;

    if (x->rank != y->rank)
        return (int)x->rank - (int)y->rank;
    if (x->has_own_packs != y->has_own_packs)
        return y->has_own_packs - x->has_own_packs;
    return (int)x->lifetime - (int)y->lifetime ?: x->entry - y->entry;
}

/* The largest topics share no packs, so that `weir bucket free` can remove theirs. `copies` is still in the
 * order of the topics. */
static void choose_topics_with_own_packs(struct wanted_copies *copies, int64_t backlog_bytes)
{
    for (int from = 0, to = 0; from < copies->n; from = to) {
        const struct uuid topic = copies->v[from].series->saved.topic;
        int64_t bytes = 0;

        for (; to < copies->n && uuid_eq(copies->v[to].series->saved.topic, topic); to++)
            bytes += copies->v[to].bytes;
        for (int i = from; i < to; i++)
            copies->v[i].has_own_packs = bytes >= max(backlog_bytes / TOPICS_WITH_OWN_PACKS_MAX, BLOCK_BYTES);
    }
}

static bool begins_pack(const struct wanted_copy *before, const struct wanted_copy *x)
{
    return x->rank != before->rank || x->lifetime != before->lifetime ||
           (before->has_own_packs && !uuid_eq(before->series->saved.topic, x->series->saved.topic));
}

static void list_wanted_copies(struct attempt *a, struct attempt_leader *l, struct wanted_copies *out)
{
    each_entry (e, a) {
        const int64_t bytes = min(series_backlog_bytes(&e->series), INT64_MAX - l->backlog_bytes);
        struct wanted_copy copy = {&e->series, COPY_USUAL, e->lifetime, (int)(e - a->draft->entries.v),
                                   .bytes = bytes};

        if (e->leader != l->call.to.node || !e->may_copy)
            continue;
        if (!e->series.has_caught_up && bytes > SMALL_BACKLOG_BYTES)
            copy.rank = COPY_LARGE_BASE;
        if (!series_is_complete(&e->series) && (a->copies_backlog || a->step > CUT_SURVEY)) {
            *vector_add(&l->arena, out) = copy;
            l->backlog_bytes += bytes;
            l->throttled_bytes += copy.rank == COPY_LARGE_BASE ? bytes : 0;
        }
        if (a->renews && e->renewal && !series_is_complete(e->renewal))
            *vector_add(&l->arena, out) =
                (struct wanted_copy){e->renewal, COPY_RENEWAL, copy.lifetime, .entry = copy.entry};
    }
    choose_topics_with_own_packs(out, l->backlog_bytes);
    if (out->n > 1)
        qsort(out->v, (size_t)out->n, sizeof(*out->v), compare_copies);
}

static void prepare_copy(struct attempt *a, struct attempt_leader *l)
{
    struct wanted_copies wanted = {0};

    reset_call(l, API_BackupCopy, min(grace_ms(a) / 2, COPY_TIMEOUT_MS));
    l->backlog_bytes = l->throttled_bytes = 0;
    if (!l->has_failed)
        list_wanted_copies(a, l, &wanted);
    if (wanted.n == 0)
        return;
    struct BackupCopyRequest *in = proto_new(&BackupCopyRequest_type, &l->arena, 1);
    in->max_ms = (int32_t)min(grace_ms(a) / 16, COPY_READ_MS);
    PROTO_ARRAY_NEW(&l->arena, BackupCopyRequest_Range, in->ranges, min(wanted.n, COPY_RANGES_MAX));
    for (int i = 0; i < in->ranges.n; i++) {
        const struct wanted_copy *x = &wanted.v[i];

        in->ranges.v[i] = make_range(x->series, a->step > CUT_SURVEY);
        in->ranges.v[i].is_throttled = x->rank != COPY_USUAL && a->step == CUT_SURVEY;
        in->ranges.v[i].begins_pack = i > 0 && begins_pack(x - 1, x);
    }
    l->call.in = in;
}

/* Returns the leader with the largest backlog, or NULL if none has anything to copy. */
static struct attempt_leader *prepare_copies(struct attempt *a)
{
    struct attempt_leader *busiest = NULL;

    each_leader (l, a) {
        prepare_copy(a, l);
        if (l->call.in && (!busiest || l->backlog_bytes > busiest->backlog_bytes))
            busiest = l;
    }
    return busiest;
}

/* Takes the range's runs from the beginning of `runs`. */
static void take_result(struct attempt *a, const struct BackupCopyRequest_Range *range,
                        const struct BackupCopyResponse_Result *result, struct runs *runs)
{
    struct draft_entry *e = draft_find(a->draft, range->topic_id, range->index);
    struct series *s =
        e->renewal && e->renewal->saved.series == (uint64_t)range->series ? e->renewal : &e->series;
    const enum err err = err_of_wire(result->error_code);

    for (; runs->n > 0 && series_add_run(s, runs->v); runs->v++, runs->n--) {
        *vector_add(a->draft->heap, &a->draft->new_runs) = *runs->v;
        a->uploaded_bytes += runs->v->bytes;
        a->renewed_bytes += s == e->renewal ? runs->v->bytes : 0;
        s->saved.last_digest = (uint32_t)result->last_digest;
        s->rewrites = result->rewrites;
    }
    if (!err || s->saved.end > range->start_offset)
        s->proven_epoch = range->leader_epoch;
    if (err && s == e->renewal) {
        draft_drop_renewal(a->draft, e);
    } else if (err == E_SERIES_BROKEN) {
        note_new_base(a, s);
        series_begin_base(s, &a->draft->source);
        if (a->step > CUT_SURVEY && series_backlog_bytes(s) > SMALL_BACKLOG_BYTES)
            fail_partition(a, e, error_text(result->error_code, result->error_message));
    } else if (a->step == CUT_SURVEY && (err == E_OFFSET_OUT_OF_RANGE || err == E_LOG_CHANGED)) {
        e->may_copy = false; /* nothing holds removals yet, and the next mark shows what is left */
        a->has_skipped_backlog |= series_backlog_bytes(s) > SMALL_BACKLOG_BYTES;
    } else if (err == E_UNKNOWN_TOPIC_OR_PARTITION) {
        a->suspects_deletion = true;
        e->may_copy = e->is_cut = false;
    } else if (err) {
        fail_partition(a, e, error_text(result->error_code, result->error_message));
    }
}

static bool check_same_bucket(struct attempt *a, struct attempt_leader *l, const struct run *run)
{
    struct run_index index;
    const enum err err = l->shares_bucket ? E_OK : run_read_index(&a->bucket, run, &l->arena, &index);

    if (err == E_NOENT)
        fail(a,
             "broker %d can't see what broker %d has uploaded; bucket.url must name the same storage on all "
             "nodes",
             a->node->id, l->call.to.node);
    if (err)
        fail_broker(a, l, SLICE(a->bucket.why));
    return l->shares_bucket = !err;
}

static void take_copy(struct attempt *a, struct attempt_leader *l)
{
    const struct BackupCopyRequest *in = l->call.in;
    const struct BackupCopyResponse *out = l->call.out;
    struct runs runs = {0};

    if (!check_response(a, l))
        return;
    if (out->error_code) {
        fail_broker(a, l, error_text(out->error_code, out->error_message));
    } else if (out->results.n < 1 || out->results.n > in->ranges.n ||
               !runs_decode(out->runs, &l->arena, &runs)) {
        fail_broker(a, l, SLICE("its response is invalid"));
    } else if (runs.n == 0 || check_same_bucket(a, l, runs.v)) {
        for (int32_t i = 0; i < out->results.n; i++)
            take_result(a, &in->ranges.v[i], &out->results.v[i], &runs);
        if (runs.n > 0)
            fail_broker(a, l, SLICE("it has uploaded other offsets than it was asked for"));
    }
}

/* ---- renewals ---- */

/* Returns true if any renewal is under way. The search begins at a random partition, so that each partition
 * gets its turn even if the budget is too small for all. */
static bool begin_renewals(struct attempt *a)
{
    const int64_t retention_ms = config_int(a->metadata->config, C_backup_retention_ms);
    struct draft *d = a->draft;
    __int128 credit = d->renewal_credit;
    int n = 0;

    each_entry (e, a) {
        n += e->renewal != NULL;
        credit -= e->renewal ? series_backlog_bytes(e->renewal) : 0;
    }
    for (int i = 0; i < d->entries.n; i++) {
        struct draft_entry *e =
            &d->entries.v[((uint32_t)(a->id >> 1) + (uint64_t)i) % (uint64_t)d->entries.n];
        const enum renewal renewal =
            e->may_copy ? series_renewal(&e->series, e->lifetime, d->source.now_ms, retention_ms)
                        : RENEWAL_NONE;

        if (renewal == RENEWAL_OVERDUE) {
            draft_drop_renewal(d, e);
            series_begin_base(&e->series, &d->source);
        } else if (renewal == RENEWAL_DUE && !e->renewal && n < RENEWALS_MAX && credit > 0) {
            e->renewal = heap_alloc(d->heap, sizeof(*e->renewal));
            *e->renewal = e->series;
            series_begin_base(e->renewal, &d->source);
            credit -= series_backlog_bytes(e->renewal);
            n++;
        }
    }
    return n > 0;
}

static void finish_renewals(struct attempt *a)
{
    a->renews = false;
    each_entry (e, a)
        if (e->renewal && series_is_complete(e->renewal)) {
            e->series = *e->renewal;
            draft_drop_renewal(a->draft, e);
        }
}

/* ---- the stages, from the last to the first ---- */

static enum attempt_need end(struct attempt *a)
{
    return NEED_NOTHING;
}

static void learn_complete_point(struct attempt *a)
{
    const struct complete_point point = draft_complete_point(a->draft, a->metadata->image);

    a->complete = point.state == POINT_UNKNOWN ? (struct complete_point){.ms = a->complete.ms} : point;
}

static enum attempt_need publish(struct attempt *a)
{
    const struct slice topic = topic_name(a, a->new_base.topic_id);
    struct draft *d = a->draft;

    if (a->n_new_bases > 0)
        TRACE(a->node->io, backup_new_base, a->n_new_bases, STR(topic), a->new_base.index);
    each_entry (e, a)
        if (a->is_cut_confirmed && draft_entry_is_stale(e, a->metadata->image))
            blame_partition(a, e, SLICE("the bucket lacks some of its records"));

    const bool is_point = a->is_cut_confirmed && !must_give_up(a);
    const struct publication p = {.kind = is_point ? OBJECT_POINT : OBJECT_DRAFT,
                                  .partial_why = a->problem,
                                  .stamp = a->stamp,
                                  .cluster_id = a->node->cluster_id,
                                  .metadata = a->metadata,
                                  .deadline = a->began_ns + grace_ms(a) / 2 * NS_PER_MS};
    d->renewal_credit = renewal_credit_after(d->renewal_credit, a->uploaded_bytes - a->renewed_bytes,
                                             a->renewed_bytes, is_point);
    if ((is_point || d->new_runs.n > 0) && draft_publish(d, &a->bucket, &p)) {
        a->problem[0] = a->hurries = false;
        fail(a, "%s", a->bucket.why);
    } else if (is_point) {
        a->outcome = a->problem[0] ? ATTEMPT_PARTIAL : ATTEMPT_WRITTEN;
        learn_complete_point(a);
    } else if (!a->problem[0]) {
        a->outcome = ATTEMPT_CATCHING_UP;
    }
    return a->outcome == ATTEMPT_WRITTEN ? send_step(a, CUT_REPORT, end) : NEED_NOTHING;
}

static enum attempt_need end_holds(struct attempt *a)
{
    a->held_ns = io_clock(a->node->io) - a->phase_began_ns;
    return send_step(a, CUT_END, publish);
}

static enum attempt_need on_cut_confirmed(struct attempt *a);

static enum attempt_need on_rest_copied(struct attempt *a)
{
    each_leader (l, a)
        take_copy(a, l);

    struct attempt_leader *busiest = prepare_copies(a);
    if (busiest && ms_since(a, a->phase_began_ns) > min(grace_ms(a) / 4, COPY_TIMEOUT_MS)) {
        fail_broker(a, busiest, SLICE("its upload takes too long"));
        busiest = NULL;
    }
    if (must_give_up(a) || !(busiest || a->suspects_deletion))
        return end_holds(a);
    if (busiest)
        return NEED_RESPONSES;
    a->stage = on_cut_confirmed; /* the point gets metadata without that topic */
    return NEED_IMAGE;
}

static enum attempt_need on_cut_confirmed(struct attempt *a)
{
    a->is_cut_confirmed = a->is_metadata_fresh;
    if (!a->is_metadata_fresh) {
        fail(a, "the controller hasn't confirmed who leads the partitions");
        return end_holds(a);
    }
    draft_follow_image(a->draft, a->metadata);
    take_early_marks(a);
    each_entry (e, a)
        confirm_entry(a, e);
    if (cluster_is_being_restored(a->metadata->image))
        fail(a, BEING_RESTORED);
    if (must_give_up(a))
        return end_holds(a);
    a->suspects_deletion = false;
    const int64_t began_ms = a->stamp.ms;
    a->stamp = object_stamp_now(a->node->io, a->node->cluster_id, a->metadata->image);
    a->stamp.ms = began_ms;
    a->stage = on_rest_copied;
    return prepare_copies(a) ? NEED_RESPONSES : end_holds(a);
}

static enum attempt_need on_step_taken(struct attempt *a)
{
    take_marks(a);
    if (must_give_up(a))
        return end_holds(a);
    if (a->step == CUT_KEEP)
        a->holds_commits = !a->problem[0];
    if (a->step < (a->holds_commits ? CUT_RELEASE : CUT_SCHEMAS))
        return send_step(a, a->step == CUT_KEEP && !a->holds_commits ? CUT_GROUPS : a->step + 1,
                         on_step_taken);
    a->stage = on_cut_confirmed;
    return NEED_IMAGE;
}

static enum attempt_need begin_cut(struct attempt *a)
{
    finish_renewals(a);
    if (a->problem[0] ? must_give_up(a) : a->hurries)
        return publish(a);
    a->phase_began_ns = io_clock(a->node->io);
    a->stamp.ms = io_wall_ms(a->node->io); /* the point has all that was acknowledged before */
    return send_step(a, CUT_KEEP, on_step_taken);
}

/* Leaders may have changed during the upload, and records may have been tiered. */
static enum attempt_need on_image_renewed(struct attempt *a)
{
    follow_image(a);
    return begin_cut(a);
}

/* What the leaders haven't reached in the attempt's time would hold removals for too long. */
static void fail_backlog(struct attempt *a, const struct attempt_leader *busiest)
{
    const bool is_throttled =
        busiest->throttled_bytes > 0 && config_int(a->metadata->config, C_backup_throttled_rate) < INT64_MAX;

    fail(a, "broker %d has about %lld MiB left to upload%s", busiest->call.to.node,
         (long long)(busiest->backlog_bytes >> 20), is_throttled ? ", at backup.throttled.rate" : "");
    each_entry (e, a) {
        const struct attempt_leader *l = find_leader(a, e->leader);

        if (l && l->backlog_bytes > SMALL_BACKLOG_BYTES && e->may_copy && !series_is_complete(&e->series))
            fail_partition(a, e, SLICE_NULL);
    }
}

static enum attempt_need on_backlog_copied(struct attempt *a)
{
    each_leader (l, a)
        take_copy(a, l);

    const struct attempt_leader *busiest = prepare_copies(a);
    const int64_t ms = ms_since(a, a->phase_began_ns);
    const bool is_behind = busiest && busiest->backlog_bytes > SMALL_BACKLOG_BYTES;
    const bool may_be_behind = ms > SHORT_CATCH_UP_MS || a->has_skipped_backlog;

    if (busiest && ms < min(config_int(a->metadata->config, C_backup_interval_ms) / 2, grace_ms(a) / 8))
        return NEED_RESPONSES;
    a->hurries = is_behind || (may_be_behind && !a->problem[0] && a->n_catching_up < CATCH_UPS_MAX);
    if (is_behind && (a->n_catching_up >= CATCH_UPS_MAX || a->problem[0]))
        fail_backlog(a, busiest);
    a->stage = on_image_renewed;
    return NEED_IMAGE;
}

static enum attempt_need on_surveyed(struct attempt *a)
{
    /* If a copy may fail, it had better do so before commits are held. */
    bool is_in_doubt = a->n_given_up > 0;

    take_marks(a);
    each_entry (e, a)
        is_in_doubt |= !e->series.goal.log.is_trusted && !series_is_complete(&e->series);
    a->renews = a->n_catching_up == 0 && !must_give_up(a) && begin_renewals(a);
    a->copies_backlog = true;

    const struct attempt_leader *busiest = prepare_copies(a);
    a->copies_backlog =
        (is_in_doubt && !a->problem[0]) || (busiest && busiest->backlog_bytes > a->rest_bytes_max);
    each_leader (l, a)
        a->copies_backlog |= l->throttled_bytes > 0;
    if (!(a->copies_backlog ? busiest : prepare_copies(a)))
        return begin_cut(a);
    a->phase_began_ns = io_clock(a->node->io);
    a->stage = on_backlog_copied;
    return NEED_RESPONSES;
}

static enum attempt_need begin(struct attempt *a)
{
    const struct image *image = a->metadata->image;

    a->stamp = object_stamp_now(a->node->io, a->node->cluster_id, image);
    if (draft_open(a->draft, &a->bucket, (int32_t)config_int(a->metadata->config, C_backup_generation), image,
                   a->stamp))
        fail(a, "%s", a->bucket.why);
    if (!a->is_metadata_fresh)
        fail(a, "the controller doesn't respond");
    if (a->problem[0])
        return NEED_NOTHING;
    learn_complete_point(a);
    io_random(a->node->io, &a->id, sizeof(a->id));
    a->id |= 1;
    follow_image(a);
    if (cluster_is_being_restored(image))
        fail(a, BEING_RESTORED);
    each_entry (e, a) {
        e->has_failed = false;
        if (draft_entry_lacks_tiered_records(e, image))
            blame_lost_tier(a, e);
    }
    return send_step(a, CUT_SURVEY, on_surveyed);
}

int64_t attempt_next_rest_bytes_max(const struct attempt *a)
{
    if (a->outcome == ATTEMPT_GIVEN_UP || a->held_ns > REMOVAL_HOLD_MS / 2 * NS_PER_MS)
        return max(a->rest_bytes_max / 2, REST_BYTES_MIN);
    if (a->held_ns > 0 && a->held_ns < REMOVAL_HOLD_MS / 4 * NS_PER_MS)
        return min(a->rest_bytes_max * 2, REST_BYTES_MAX);
    return a->rest_bytes_max;
}

enum attempt_need attempt_continue(struct attempt *a)
{
    return a->stage ? a->stage(a) : begin(a);
}

void attempt_drop(struct attempt *a)
{
    each_leader (l, a)
        arena_drop(&l->arena);
    vector_drop(a->node->heap, &a->leaders);
    vector_drop(a->node->heap, &a->early_marks);
}
