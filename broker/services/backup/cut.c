#include "broker/services/backup/cut.h"
#include "base/text/text.h"
#include "broker/data/replica/log_status.h"
#include "broker/data/replica/scatter.h"
#include "broker/data/replica/tier/local_tier.h"
#include "broker/node/bucket_health.h"
#include "broker/services/coordinator/coordinator.h"
#include "broker/services/transaction/commit_hold.h"
#include "config/topic_config.h"
#include "proto/order.h"
#include "proto/restore_codes.h"
#include "proto/schema/BackupCut.h"
#include <stdlib.h>

enum {
    PARTITIONS_PER_STEP = 1024, /* the loop serves other work after this many partitions */
    COMMITS_POLL_NS = NS_PER_MS,
    ID_SHOWN_MAX = 100, /* bytes of a transactional id in a message */
};

/* Pauses either the commits or the removals of one serving loop. */
struct hold {
    struct serving_loop *owner;
    void (*set)(struct serving_loop *owner, bool is_on);
    struct timer timer; /* ends the hold if no request does */
    int64_t attempt;    /* the last attempt that has asked for the hold; only that attempt can end it */
    int64_t began_ns;
    bool is_on;
};

struct cut_holds {
    struct hold commits, removals;
    int64_t upload_ms; /* how long recent cuts have taken from CUT_KEEP to CUT_END */
    /* The last attempt whose CUT_HOLD has found no commit under way, and how many commits had ever begun at
     * that moment. CUT_RELEASE checks that the number is still the same. */
    int64_t quiet_attempt;
    uint64_t n_commits;
    bool is_stopped;
};

/* One request on one serving loop. */
struct cut_shard {
    struct shard *shard;
    const struct BackupCutRequest *in;
    struct timer poll; /* waits for the commits under way */
    struct shard_turn turn;
    struct published *held; /* the image whose partitions are being walked */
    struct image_topics topics;
    const struct image_topic *topic; /* the topic that is being reported; NULL between topics */
    struct image_partitions partitions;
    VECTOR(struct BackupCutResponse_Partition) reported;
    /* For each of in->skippable, whether it lacks the marker of a commit. NULL until CUT_HOLD has succeeded. */
    bool *is_unmarked;
    const char *problem; /* why the commits couldn't be held; NULL if they could */
};

enum cut_step cut_step_of(struct slice topic)
{
    const struct coordinator_kind *kind = coordinator_kind_by_topic(topic);

    if (kind)
        return kind == &transaction_coordinator ? CUT_HOLD : CUT_GROUPS;
    return slice_eq(topic, SLICE(REGISTRY_TOPIC)) ? CUT_SCHEMAS : CUT_DATA;
}

/* ---- holds ---- */

/* Begins the hold, for at most `ms`. A hold that is already on passes to this attempt, but isn't
 * prolonged. */
static void hold_begin(struct hold *h, int64_t attempt, int64_t ms)
{
    h->attempt = attempt;
    if (h->is_on || h->owner->cut_holds->is_stopped)
        return;
    h->is_on = true;
    h->began_ns = loop_now(h->owner->loop);
    h->set(h->owner, true);
    timer_set(h->owner->loop, &h->timer, h->began_ns + ms * NS_PER_MS);
}

static void hold_end(struct hold *h, int64_t attempt)
{
    if (!h->is_on || attempt != h->attempt)
        return;
    h->is_on = false;
    timer_stop(&h->timer);
    h->set(h->owner, false);
}

static void on_hold_expired(struct timer *timer)
{
    struct hold *h = container_of(timer, struct hold, timer);

    hold_end(h, h->attempt);
}

struct cut_holds *cut_holds_new(struct serving_loop *owner)
{
    if (!owner->node->bucket)
        return NULL;
    struct cut_holds *holds = heap_alloc(owner->node->heap, sizeof(*holds));
    holds->commits = (struct hold){.owner = owner, .set = commits_hold, .timer.fire = on_hold_expired};
    holds->removals =
        (struct hold){.owner = owner, .set = partitions_hold_removals, .timer.fire = on_hold_expired};
    list_init(&holds->commits.timer.link);
    list_init(&holds->removals.timer.link);
    return holds;
}

void cut_holds_stop(struct cut_holds *holds, struct msg *call)
{
    holds->is_stopped = true;
    hold_end(&holds->commits, holds->commits.attempt);
    hold_end(&holds->removals, holds->removals.attempt);
    loop_return(call);
}

void cut_holds_drop(struct cut_holds *holds)
{
    heap_free(holds->commits.owner->node->heap, holds);
}

/* ---- a request, in the order of its steps ---- */

static void take_step(struct shard *shard);
static void await_commits(struct timer *poll);
static void report_partitions(struct cut_shard *s);
static void report_next_partitions(struct shard_turn *turn);
static void report_partition(struct cut_shard *s, const struct image_partition *ip);
static void respond(struct scatter *scatter);

/* Notes the newest complete restore point, as the backup's owner reports it. A broker that owns the backup by
 * now knows better, and ignores the report. */
static void note_complete_point(struct node *node, const struct BackupCutRequest *in)
{
    const int64_t now_ms = io_wall_ms(node->io);
    struct complete_point point = {POINT_UNKNOWN, .ms = now_ms};

    if (in->point_state >= POINT_UNKNOWN && in->point_state <= POINT_BROKEN && in->point_age_ms >= 0)
        point = (struct complete_point){in->point_state, .ms = now_ms - min(in->point_age_ms, now_ms)};
    if (!node->bucket_health->writes_points)
        complete_point_set(node, point);
}

void cut_serve(struct request *r)
{
    const struct BackupCutRequest *in = r->in;
    struct BackupCutResponse *out = r->out;

    if (in->attempt == 0 || in->step < CUT_SURVEY || in->step > CUT_REPORT)
        out->error_code = err_wire(
            request_explain(r, E_INVALID_REQUEST, "the request names no attempt, or an unknown step"));
    else
        note_complete_point(r->net->node, in);
    if (out->error_code || in->step == CUT_REPORT) {
        request_respond(r);
        return;
    }
    struct scatter *s = scatter_new(r, NULL, take_step, respond);
    s->shard_state_bytes = sizeof(struct cut_shard);
    scatter_send_to_all(s);
}

/* Passes the lists of a CUT_SURVEY on to this loop's partitions: how far the backup has them, and whether
 * their tiered objects are lost. */
static void note_survey(struct serving_loop *owner, const struct BackupCutRequest *in)
{
    each (copy, in->copies) {
        struct partition *p =
            partition_find_loaded(owner->partitions, &(struct partition_id){copy->topic_id, copy->index});

        if (p)
            partition_note_backup(p, copy->end_offset);
    }
    each (lost, in->lost_tiers) {
        struct partition *p =
            partition_find_loaded(owner->partitions, &(struct partition_id){lost->topic_id, lost->index});

        if (p)
            partition_recheck_tier(p);
    }
}

static int compare_skippable(const void *a, const void *b)
{
    const struct BackupCutRequest_Skippable *x = a, *y = b;

    return compare_uuids(&x->topic_id, &y->topic_id) ?: (x->index > y->index) - (x->index < y->index);
}

/* Implements partition_test. The owner's list decides, and not the partition's state in this loop's image: the
 * point may do without a marker only where it can call the partition stale. Once s->is_unmarked exists, the
 * partitions that pass are noted there. */
static bool is_skippable(const void *arg, struct slice topic, int32_t index)
{
    const struct cut_shard *s = arg;
    const struct image_topic *t = image_topic_by_name(s->shard->owner->image, topic);

    if (!t || s->in->skippable.n <= 0)
        return false;
    const struct BackupCutRequest_Skippable wanted = {t->id, index};
    const struct BackupCutRequest_Skippable *found =
        bsearch(&wanted, s->in->skippable.v, (size_t)s->in->skippable.n, sizeof(*s->in->skippable.v),
                compare_skippable);

    if (found && s->is_unmarked)
        s->is_unmarked[found - s->in->skippable.v] = true;
    return found;
}

/* Notes the partitions whose markers the commits still lack. Call it when no commit counts as under way, so
 * that all those partitions are skippable. */
static void note_unmarked(struct cut_shard *s)
{
    if (s->in->skippable.n <= 0)
        return;
    s->is_unmarked = arena_array(&s->shard->arena, bool, s->in->skippable.n);
    (void)commits_describe(s->shard->owner, is_skippable, s);
}

static void blame_transaction(struct cut_shard *s, struct slice id)
{
    s->problem = arena_printf(&s->shard->arena, "the commit of the transaction %.*s doesn't end",
                              STR_HEAD(id, ID_SHOWN_MAX));
}

/* Does the request's step (enum cut_step) on one serving loop. */
static void take_step(struct shard *shard)
{
    struct cut_shard *s = shard->state;
    struct cut_holds *holds = shard->owner->cut_holds;
    const struct BackupCutRequest *in = shard->scatter->request->in;

    *s = (struct cut_shard){.shard = shard, .in = in, .poll.fire = await_commits};
    list_init(&s->poll.link);
    const struct commits commits = commits_describe(shard->owner, is_skippable, s);
    switch (in->step) {
    case CUT_SURVEY:
        note_survey(shard->owner, in);
        /* A commit that has already taken longer than a hold lasts would make CUT_HOLD fail. The owner learns
         * that now, before it holds anything. */
        if (commits.oldest_id.p &&
            loop_now(shard->owner->loop) - commits.oldest_began_ns > COMMIT_HOLD_MS * NS_PER_MS)
            blame_transaction(s, commits.oldest_id);
        report_partitions(s);
        break;
    case CUT_KEEP:
        hold_begin(&holds->removals, in->attempt,
                   min(max(2 * holds->upload_ms, REMOVAL_HOLD_MS), REMOVAL_HOLD_MAX_MS));
        report_partitions(s);
        break;
    case CUT_HOLD:
        hold_begin(&holds->commits, in->attempt, COMMIT_HOLD_MS);
        await_commits(&s->poll);
        break;
    case CUT_RELEASE:
        if (holds->quiet_attempt != in->attempt || holds->n_commits != commits.n_begun)
            s->problem = "it couldn't hold commits until the cut was complete";
        hold_end(&holds->commits, in->attempt);
        shard_return(shard);
        break;
    case CUT_END:
        /* The estimate rises at once after a slow upload, and falls by at most half after a quick one. */
        if (in->attempt == holds->removals.attempt)
            holds->upload_ms = max(holds->upload_ms / 2,
                                   (loop_now(shard->owner->loop) - holds->removals.began_ns) / NS_PER_MS);
        hold_end(&holds->commits, in->attempt);
        hold_end(&holds->removals, in->attempt);
        shard_return(shard);
        break;
    default:
        report_partitions(s);
    }
}

/* CUT_HOLD: waits until no commit is under way on this loop, and then reports the transaction coordinators.
 * If the hold expires first, the step fails. */
static void await_commits(struct timer *poll)
{
    struct cut_shard *s = container_of(poll, struct cut_shard, poll);
    struct serving_loop *owner = s->shard->owner;
    const struct commits commits = commits_describe(owner, is_skippable, s);

    if (!commits.oldest_id.p) {
        owner->cut_holds->quiet_attempt = s->in->attempt;
        owner->cut_holds->n_commits = commits.n_begun;
        note_unmarked(s);
        report_partitions(s);
    } else if (owner->cut_holds->commits.is_on) {
        timer_set(owner->loop, poll, loop_now(owner->loop) + COMMITS_POLL_NS);
    } else {
        blame_transaction(s, commits.oldest_id);
        shard_return(s->shard);
    }
}

static void report_partitions(struct cut_shard *s)
{
    s->held = slot_hold(&s->shard->owner->net->slot);
    s->topics = image_topics_from(s->held->image, SLICE_NULL);
    report_next_partitions(&s->turn);
}

/* Advances to the image's next topic, and makes it s->topic if the request's step reports that topic. Returns
 * false if there is no further topic. */
static bool take_next_topic(struct cut_shard *s)
{
    const struct image_topic *t = image_topics_next(&s->topics);

    s->topic = NULL;
    if (!t)
        return false;
    const bool is_of_step = s->in->step <= CUT_KEEP || s->in->step == (int8_t)cut_step_of(t->name);
    if (is_of_step && !topic_is_being_restored(s->held->config, s->held->image, t->name)) {
        s->topic = t;
        s->partitions = image_partitions_from(t, 0);
    }
    return true;
}

/* Walks on through the image, and reports the partitions that this broker leads on this loop. The walk takes
 * turns with the loop's other work, and returns the shard after the last topic. */
static void report_next_partitions(struct shard_turn *turn)
{
    struct cut_shard *s = container_of(turn, struct cut_shard, turn);
    struct serving_loop *owner = s->shard->owner;

    for (int i = 0; i < PARTITIONS_PER_STEP; i++) {
        const struct image_partition *ip = NULL;

        if (s->topic)
            ip = image_partitions_next(&s->partitions);
        if (!ip && !take_next_topic(s)) {
            slot_release(&owner->net->slot, s->held);
            shard_return(s->shard);
            return;
        }
        if (ip && ip->leader == owner->node->id &&
            partition_loop(owner->node, s->topic->name, partition_index(ip)) == owner)
            report_partition(s, ip);
    }
    shard_await_turn(s->shard, turn, report_next_partitions);
}

/* Adds one partition of s->topic to the response. For __transaction_state no offsets are needed: the response
 * only shows that the partition's coordinator is loaded, and in which epoch. */
static void report_partition(struct cut_shard *s, const struct image_partition *ip)
{
    struct serving_loop *owner = s->shard->owner;
    struct log_status log = {.leader_epoch = ip->leader_epoch};
    enum err err;

    if (cut_step_of(s->topic->name) == CUT_HOLD) {
        struct coordinator *coordinator;

        err = coordinator_find(owner, &transaction_coordinator, partition_index(ip), &coordinator);
        if (!err)
            log.leader_epoch = coordinator->leader_epoch;
    } else {
        err = partitions_log_status(owner->partitions, s->topic, ip, &log);
    }
    *vector_add(&s->shard->arena, &s->reported) =
        (struct BackupCutResponse_Partition){.topic_id = s->topic->id,
                                             .index = partition_index(ip),
                                             .leader_epoch = log.leader_epoch,
                                             .start_offset = log.start,
                                             .end_offset = log.end,
                                             .bytes = log.bytes,
                                             .compactions = log.compactions,
                                             .amendments = log.amendments,
                                             .error_code = err_wire(err),
                                             .is_trusted = log.is_trusted};
}

/* Lists each skippable partition in which a commit of any serving loop lacks its marker. */
static void list_unmarked(struct scatter *scatter)
{
    struct request *r = scatter->request;
    const struct BackupCutRequest *in = r->in;
    struct BackupCutResponse *out = r->out;
    VECTOR(struct BackupCutResponse_Unmarked) unmarked = {0};

    for (int i = 0; i < in->skippable.n; i++) {
        bool is_unmarked = false;

        scatter_each_shard (shard, scatter) {
            const struct cut_shard *s = shard->state;

            is_unmarked |= s->is_unmarked && s->is_unmarked[i];
        }
        if (is_unmarked)
            *vector_add(&r->arena, &unmarked) =
                (struct BackupCutResponse_Unmarked){in->skippable.v[i].topic_id, in->skippable.v[i].index};
    }
    out->unmarked.v = unmarked.v;
    out->unmarked.n = unmarked.n;
}

/* Back on the request's loop, joins the partitions that all serving loops have reported. */
static void respond(struct scatter *scatter)
{
    struct request *r = scatter->request;
    struct BackupCutResponse *out = r->out;
    size_t n = 0;

    scatter_each_shard (shard, scatter)
        n += (size_t)((const struct cut_shard *)shard->state)->reported.n;
    out->partitions.v = arena_array(&r->arena, *out->partitions.v, n);
    scatter_each_shard (shard, scatter) {
        const struct cut_shard *s = shard->state;

        each_value (partition, s->reported)
            out->partitions.v[out->partitions.n++] = partition;
        if (s->problem) {
            out->error_code = err_wire(E_CONCURRENT_TRANSACTIONS);
            out->error_message = SLICE(s->problem);
        }
    }
    list_unmarked(scatter);
    request_respond(r);
}
