#include "broker/services/backup/attempt.h"
#include "base/trace.h"
#include "broker/services/backup/copy.h"
#include "metadata/kinds/tiers.h"
#include "proto/schema/BackupCopy.h"
#include "proto/schema/BackupCut.h"
#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>

enum {
    SMALL_BACKLOG_BYTES = PACK_BYTES, /* of one leader; it is copied after the cut */
    SHORT_CATCH_UP_MS = 2000,         /* leaves a backlog that can be copied within REMOVAL_HOLD_MS */
    CATCH_UPS_MAX = 3,
    RENEWALS_MAX = 1024,
    CUT_TIMEOUT_MS = 5000,
    COPY_READ_MS = 5000,
    COPY_TIMEOUT_MS = 600000
};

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
    return MIN(config_int(a->node->config, C_bucket_grace_ms), INT32_MAX);
}

/* ---- problems; the first one is shown ---- */

__attribute__((format(printf, 2, 3))) static void fail(struct attempt *a, const char *format, ...)
{
    va_list args;

    if (a->problem[0])
        return;
    va_start(args, format);
    vsnprintf(a->problem, sizeof(a->problem), format, args);
    va_end(args);
    for (char *c = a->problem; *c; c++) /* a client has chosen the id of a transaction */
        *c = *c >= ' ' && *c <= '~' ? *c : '?';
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

static void fail_partition(struct attempt *a, struct draft_entry *e, struct slice why)
{
    const struct slice topic = topic_name(a, e->series.saved.topic);

    e->may_copy = false;
    if (!is_needed(e))
        return;
    if (e->leader < 0)
        fail(a, "%.*s-%d has no leader", (int)topic.len, (const char *)topic.p, e->series.saved.index);
    else
        fail(a, "%.*s-%d on broker %d: %.*s", (int)topic.len, (const char *)topic.p, e->series.saved.index,
             e->leader, (int)why.len, (const char *)why.p);
}

static void fail_broker(struct attempt *a, const struct attempt_leader *l, struct slice why)
{
    a->has_broker_failed = true;
    fail(a, "broker %d: %.*s", l->call.to.node, (int)why.len, (const char *)why.p);
}

static struct slice error_text(int16_t code, struct slice message)
{
    return message.p ? message : SLICE(err_text(err_of_wire(code)));
}

static bool check_response(struct attempt *a, const struct attempt_leader *l)
{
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

/* Before the survey, the draft has only what is published. A renewal needs the tombstones too. */
static void list_copies(const struct attempt *a, struct attempt_leader *l, struct BackupCutRequest *in)
{
    VECTOR(struct BackupCutRequest_Copy) copies = {0};

    each_entry (e, a) {
        const struct point_partition *p = &e->series.saved;

        if (e->leader == l->call.to.node && e->is_compacted)
            *vector_add(&l->arena, &copies) = (struct BackupCutRequest_Copy){
                .topic_id = p->topic,
                .index = p->index,
                .end_offset = e->renewal ? MIN(p->end, e->renewal->saved.end) : p->end};
    }
    in->copies.v = copies.v;
    in->copies.n = copies.n;
}

static enum attempt_need send_step(struct attempt *a, enum cut_step step,
                                   enum attempt_need (*then)(struct attempt *a))
{
    each_leader (l, a) {
        reset_call(l, API_BackupCut, CUT_TIMEOUT_MS);
        struct BackupCutRequest *in = proto_new(&BackupCutRequest_type, &l->arena, 1);
        in->attempt = a->id;
        in->step = step;
        if (step == CUT_SURVEY)
            list_copies(a, l, in);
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

/* The image is older than the mark, so tiered storage has lost nothing that was there at the cut, and has nothing beyond it. */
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
        if (out->error_code)
            fail_broker(a, l, error_text(out->error_code, out->error_message));
        for (int32_t i = 0; i < out->partitions.n; i++) {
            const struct BackupCutResponse_Partition *m = &out->partitions.v[i];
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
    for (int i = 0; i < a->early_marks.n; i++) {
        const struct early_mark *m = &a->early_marks.v[i];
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
    const int64_t end = MAX(s->saved.end, s->goal.log.end);
    /* Its first leader took part, and didn't know it yet. */
    const bool is_new = !e->is_cut && end == 0 && !tier && e->leader_epoch == 0 && find_leader(a, e->leader);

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

/* Renewals come last, so they get the time that is left. */
static void prepare_copy(struct attempt *a, struct attempt_leader *l)
{
    VECTOR(struct BackupCopyRequest_Range) ranges = {0};

    reset_call(l, API_BackupCopy, MIN(grace_ms(a) / 2, COPY_TIMEOUT_MS));
    l->backlog_bytes = 0;
    for (int renewals = 0; renewals <= a->renews; renewals++)
        each_entry (e, a) {
            const struct series *s = renewals ? e->renewal : &e->series;

            if (e->leader != l->call.to.node || !e->may_copy || !s || series_is_complete(s))
                continue;
            if (ranges.n < COPY_RANGES_MAX)
                *vector_add(&l->arena, &ranges) = make_range(s, a->step > CUT_SURVEY);
            if (!renewals)
                l->backlog_bytes += MIN(series_backlog_bytes(s), INT64_MAX - l->backlog_bytes);
        }
    if (ranges.n == 0)
        return;
    struct BackupCopyRequest *in = proto_new(&BackupCopyRequest_type, &l->arena, 1);
    in->max_ms = (int32_t)MIN(grace_ms(a) / 16, COPY_READ_MS);
    in->ranges.v = ranges.v;
    in->ranges.n = ranges.n;
    l->call.in = in;
}

/* Returns the leader with the largest backlog, or NULL if none has anything to copy. */
static const struct attempt_leader *prepare_copies(struct attempt *a)
{
    const struct attempt_leader *busiest = NULL;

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

    if (!in || !check_response(a, l))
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

/* Returns whether there are any. */
static bool begin_renewals(struct attempt *a)
{
    struct draft *d = a->draft;
    struct renewal_limits limits = {.now_ms = d->source.now_ms,
                                    .retention_ms = config_int(a->metadata->config, C_backup_retention_ms)};
    int n = 0, n_growing = 1;

    each_entry (e, a) {
        n += e->renewal != NULL;
        n_growing += e->series.saved.n_runs > 1;
    }
    limits.runs_max = draft_count_runs(d) > CHOSEN_RUNS_MAX / 4 ? CHOSEN_RUNS_MAX / 4 / n_growing : INT64_MAX;
    each_entry (e, a) {
        const enum renewal renewal =
            e->may_copy ? series_renewal(&e->series, e->is_compacted, &limits) : RENEWAL_NONE;

        if (renewal == RENEWAL_OVERDUE) {
            draft_drop_renewal(d, e);
            series_begin_base(&e->series, &d->source);
        } else if (renewal == RENEWAL_DUE && !e->renewal && n < RENEWALS_MAX) {
            e->renewal = heap_alloc(d->heap, sizeof(*e->renewal));
            *e->renewal = e->series;
            series_begin_base(e->renewal, &d->source);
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

static enum attempt_need publish(struct attempt *a)
{
    const bool is_too_large = draft_count_runs(a->draft) > CHOSEN_RUNS_MAX;
    const struct slice topic = topic_name(a, a->new_base.topic_id);

    if (a->n_new_bases > 0)
        TRACE(a->node->io, backup_new_base, a->n_new_bases, (int)topic.len, (const char *)topic.p,
              a->new_base.index);
    if (is_too_large)
        fail(a, "a restore point would have too many parts; raise backup.interval.ms");

    const bool is_point = a->step == CUT_END && !a->problem[0];
    const struct publication p = {.kind = is_point ? OBJECT_POINT : OBJECT_DRAFT,
                                  .stamp = a->stamp,
                                  .cluster_id = a->node->cluster_id,
                                  .metadata = a->metadata,
                                  .deadline = a->began_ns + grace_ms(a) / 2 * NS_PER_MS};
    if ((is_point || is_too_large || a->draft->new_runs.n > 0) && draft_publish(a->draft, &a->bucket, &p)) {
        a->problem[0] = 0;
        a->outcome = ATTEMPT_GIVEN_UP;
        fail(a, "%s", a->bucket.why);
    } else if (is_point) {
        a->outcome = ATTEMPT_WRITTEN;
    }
    return NEED_NOTHING;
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

    const struct attempt_leader *busiest = prepare_copies(a);
    if (busiest && ms_since(a, a->phase_began_ns) > MIN(grace_ms(a) / 4, COPY_TIMEOUT_MS))
        fail_broker(a, busiest, SLICE("its upload takes too long"));
    if (a->problem[0] || !(busiest || a->suspects_deletion))
        return end_holds(a);
    if (busiest)
        return NEED_RESPONSES;
    a->stage = on_cut_confirmed; /* the point gets metadata without that topic */
    return NEED_IMAGE;
}

static enum attempt_need on_cut_confirmed(struct attempt *a)
{
    if (!a->is_metadata_fresh) {
        fail(a, "the controller hasn't confirmed who leads the partitions");
        return end_holds(a);
    }
    draft_follow_image(a->draft, a->metadata);
    take_early_marks(a);
    each_entry (e, a)
        confirm_entry(a, e);
    if (a->problem[0])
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
    if (a->problem[0])
        return end_holds(a);
    if (a->step < CUT_RELEASE)
        return send_step(a, a->step + 1, on_step_taken);
    a->stage = on_cut_confirmed;
    return NEED_IMAGE;
}

static enum attempt_need begin_cut(struct attempt *a)
{
    finish_renewals(a);
    if (a->problem[0] || a->outcome == ATTEMPT_CATCHING_UP)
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

static enum attempt_need on_backlog_copied(struct attempt *a)
{
    each_leader (l, a)
        take_copy(a, l);

    const struct attempt_leader *busiest = prepare_copies(a);
    const int64_t ms = ms_since(a, a->phase_began_ns);
    const bool is_behind = busiest && busiest->backlog_bytes > SMALL_BACKLOG_BYTES;
    const bool may_be_behind = ms > SHORT_CATCH_UP_MS || a->has_skipped_backlog;

    if (busiest && !a->has_broker_failed &&
        ms < MIN(config_int(a->metadata->config, C_backup_interval_ms) / 2, grace_ms(a) / 8))
        return NEED_RESPONSES;
    if (!a->problem[0] && (is_behind || (may_be_behind && a->n_catching_up < CATCH_UPS_MAX)))
        a->outcome = ATTEMPT_CATCHING_UP;
    if (is_behind && a->n_catching_up >= CATCH_UPS_MAX)
        fail(a, "broker %d has about %lld MiB left to upload", busiest->call.to.node,
             (long long)(busiest->backlog_bytes >> 20));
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
    a->renews = a->n_catching_up == 0 && !a->problem[0] && begin_renewals(a);

    const struct attempt_leader *busiest = a->has_broker_failed ? NULL : prepare_copies(a);
    if (!busiest ||
        !(busiest->backlog_bytes > SMALL_BACKLOG_BYTES || a->renews || (is_in_doubt && !a->problem[0])))
        return begin_cut(a);
    a->phase_began_ns = io_clock(a->node->io);
    a->stage = on_backlog_copied;
    return NEED_RESPONSES;
}

static enum attempt_need begin(struct attempt *a)
{
    if (draft_open(a->draft, &a->bucket, (int32_t)config_int(a->metadata->config, C_backup_generation)))
        fail(a, "%s", a->bucket.why);
    if (!a->is_metadata_fresh)
        fail(a, "the controller doesn't respond");
    if (a->problem[0])
        return NEED_NOTHING;
    io_random(a->node->io, &a->id, sizeof(a->id));
    a->id |= 1;
    a->stamp = object_stamp_now(a->node->io, a->node->cluster_id, a->metadata->image);
    follow_image(a);
    return send_step(a, CUT_SURVEY, on_surveyed);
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
