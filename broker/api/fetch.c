/* Fetch: sends records to consumers and followers.
 *
 * The serving loop of each partition finds the range of the log file to send. The NET loop divides max.bytes
 * among the ranges in request order and sends them from the page cache. Nothing is copied.
 * A shard is the part of a request that one serving loop gets (replica/scatter.h). A pass visits all shards once.
 * If a pass finds less than min.bytes, the fetch waits without polling: its shards watch their partitions.
 *
 *   start_pass(watch) ─► pass ─► on_pass_ended ─┬─ enough, or an error ─► finish_fetch
 *                                               └─ too little: wait ─► on_shard_wake ─┬─ one shard ──────► finish_fetch
 *                                                                                     └─ several shards ─► start_pass(watch)
 *   the time is over ──────────► start_pass(no watch) ─► pass ─► finish_fetch
 *   the connection has closed ─► finish_fetch
 *   finish_fetch ─┬─ no shard watches ─► end
 *                 └─ a shard watches ──► start_pass(no watch) ─► pass ─► end
 *
 * One shard:      when its partitions have grown, the serving loop reads again by itself. It wakes the NET loop
 *                once there is enough. While the shard watches, only its serving loop may use f->parts, the
 *                request's arena and the fetch session.
 * Several shards: when the partitions of a shard have grown, its serving loop wakes the NET loop. All shards are
 *                called again, because the others may have new records, too.
 * Wakes:         a shard has one wake message, which can't be posted twice. If it is still on its way when a
 *                pass begins, the shard doesn't watch in that pass, and the NET loop starts another one.
 * End:           a serving loop posts a wake before it returns from any later pass. So after a pass without
 *                watching, no wake is on its way, and the request may end. */
#include "base/call.h"
#include "base/check.h"
#include "broker/api/cluster.h"
#include "broker/api/fetch_part.h"
#include "broker/api/fetch_quota.h"
#include "broker/api/handlers.h"
#include "broker/api/new_leaders.h"
#include "broker/metrics/net_counts.h"
#include "broker/net/net.h"
#include "broker/node/lost_brokers.h"
#include "broker/replica/partitions.h"
#include "broker/storage/throttle.h"
#include "proto_gen.h"

/* From this version of Fetch on, consumers may read from followers (KIP-392). */
enum { FOLLOWERS_FROM = 11 };
/* A follower's idle partitions are still read this many times per replica.lag.time.max.ms. */
enum { IDLE_READS = 4 };
/* Staggers the fetch deadlines of different followers, so that a large cluster's work doesn't come in bursts. */
enum { FOLLOWER_STAGGER_MS = 7 };
/* A consumer gets records from at most RANGES_MAX partitions of each serving loop, and from none after ABORTED_MAX aborted transactions
 * have been read. That limits the time of a pass. The other partitions are treated as if max.bytes were used up. */
enum { RANGES_MAX = 2000, ABORTED_MAX = 50000 };

struct fetch_shard {
    struct watcher watcher;
    struct fetch *fetch;
    struct shard *shard;
    struct msg wake;            /* tells the NET loop that a watched partition has grown */
    bool is_watching;           /* the NET loop's copy of `pass_left_watching`; a wake clears it */
    uint32_t wakes_received;    /* total of wake messages that reached the NET loop */
    uint32_t wakes_before_pass; /* `wakes_received` when the current pass began */
    bool pass_left_watching; /* set by the serving loop in each pass: the shard now watches its partitions */
    /* Used only by the serving loop: */
    uint32_t wakes_sent; /* total of wake messages posted */
    bool counted;        /* the follower's fetch offset was recorded */
    bool pass_deferred;  /* the pass waits for on_partition_grown(), which is already queued */
};

struct fetch {
    struct request *r;
    const struct FetchRequest *in;
    struct fetch_session *session;
    struct fetch_part *parts, **last;
    int32_t n;
    struct scatter *scatter;
    struct timer deadline;
    int64_t max_bytes;
    struct fetch_reader by;
    struct slice authorized_topic; /* the topic that the authorizer last decided about */
    bool allowed;                  /* its decision; for a follower, the decision about all topics */
    bool may_watch;                /* shards may watch during the current pass */
    bool woken_during_pass;        /* a wake arrived during the pass, so another pass may be needed */
    bool expired;                  /* max.wait is over */
    bool finishing;                /* finish_fetch() has run: nothing more is read */
    bool one_shard;                /* one shard has all partitions */
    bool skips_idle;               /* unchanged partitions become idle in the session */
    bool pass_running;             /* the shards are at their serving loops */
    _Atomic bool gone;             /* the connection has closed, so read-ahead can stop */
    struct pool_job read_ahead;
};

static void on_shard_wake(struct msg *msg);

static bool is_isolation_level_valid(const struct FetchRequest *in)
{
    return in->isolation_level == 0 || in->isolation_level == 1;
}

/* ---- on the serving loop ---- */

static void watch_shard_partitions(struct shard *shard, int64_t need)
{
    struct partitions *ps = shard->owner->partitions;
    struct fetch_shard *fs = shard->state;

    watcher_start(ps, &fs->watcher, need);
    if (fs->fetch->by.replica >= 0)
        return;
    for (struct scatter_item *it = shard->first; it; it = it->next) {
        struct fetch_part *part = container_of(it, struct fetch_part, item);
        struct partition *p = partition_find_loaded(ps, &it->id);
        if (p && !it->err)
            watcher_add(&fs->watcher, &part->watch, p);
    }
}

static struct fetch_part *part_new(struct fetch *f, struct requested_partition *requested)
{
    struct fetch_part *p = arena_alloc(&f->r->arena, sizeof(*p));

    p->requested = requested;
    p->item.id.index = requested->partition;
    p->diverging.epoch = p->nearest = -1;
    p->hw = p->log_start = -1;
    *f->last = p;
    f->last = &p->next;
    f->n++;
    return p;
}

/* Adds the follower's idle partitions that have changed since the last read. */
static void shard_add_changed(struct shard *shard)
{
    struct fetch *f = shard->scatter->state;
    const struct partitions *ps = shard->owner->partitions;
    const struct partition *p = NULL;

    while ((p = partitions_next_news(ps, f->session->seen, p))) {
        const struct partition_id *id = partition_id(p);
        struct requested_partition *requested = fetch_session_wake(f->session, id->topic_id, id->index);

        if (requested) {
            struct scatter_item *item = &part_new(f, requested)->item;

            item->id = *id;
            shard_add(shard, item);
        }
    }
    f->session->seen = partitions_news_count(ps);
}

/* Reads all partitions of the shard. Returns how many bytes are missing to reach min.bytes, or 0 if the response is due anyway. */
static int64_t shard_read(struct shard *shard)
{
    const struct fetch *f = shard->scatter->state;
    struct fetch_shard *fs = shard->state;
    int64_t found = 0, aborted = 0;
    int ranges = 0;
    bool news = false;

    if (f->skips_idle)
        shard_add_changed(shard);
    for (struct scatter_item *it = shard->first; it; it = it->next) {
        struct fetch_part *part = container_of(it, struct fetch_part, item);
        fetch_part_drop(part);
        part->diverging.epoch = -1;
        part->no_space = ranges == RANGES_MAX || aborted >= ABORTED_MAX;
        it->err = fetch_part_read(shard->owner, &f->by, part, fs->counted);
        found += (int64_t)part->range.len;
        aborted += part->aborted.rows_read;
        ranges += f->by.replica < 0 && part->range.len > 0;
        news |= it->err != E_OK || fetch_part_has_news(&f->by, part);
    }
    fs->counted = true;
    return news || found > f->in->min_bytes ? 0 : f->in->min_bytes - found;
}

static void run_pass_on_shard(struct shard *shard)
{
    struct fetch *f = shard->scatter->state;
    struct fetch_shard *fs = shard->state;
    bool wake_pending = fs->wakes_sent != fs->wakes_before_pass;
    int64_t need = 0;

    fs->pass_deferred = watcher_is_waking(&fs->watcher);
    if (fs->pass_deferred)
        return;
    watcher_clear(&fs->watcher);
    if (!f->finishing)
        need = shard_read(shard);
    fs->pass_left_watching = f->may_watch && !wake_pending && need > 0;
    if (fs->pass_left_watching)
        watch_shard_partitions(shard, need);
    if (fs->pass_left_watching && f->one_shard)
        shard_return_quietly(shard);
    else
        shard_return(shard);
}

/* A watched partition has grown. */
static void on_partition_grown(struct watcher *w)
{
    struct fetch_shard *fs = container_of(w, struct fetch_shard, watcher);
    struct fetch *f = fs->fetch;
    int64_t need;

    if (fs->pass_deferred) {
        run_pass_on_shard(fs->shard);
        return;
    }
    need = f->one_shard ? shard_read(fs->shard) : 0;
    if (need > 0) {
        watch_shard_partitions(fs->shard, need);
        return;
    }
    fs->wakes_sent++;
    loop_post(f->r->net->loop, &fs->wake, on_shard_wake);
}

/* ---- on the NET loop ---- */

static struct fetch_shard *state_of(const struct shard *shard)
{
    return shard->state;
}

static void shards_init(struct fetch *f)
{
    scatter_each_shard (shard, f->scatter) {
        struct fetch_shard *fs = shard->state;

        fs->fetch = f;
        fs->shard = shard;
        watcher_init(&fs->watcher, shard->owner->loop, f->by.reads, f->by.replica, on_partition_grown);
    }
}

/* Has all shards read their partitions. With `watch`, a shard that finds too little keeps watching them. */
static void start_pass(struct fetch *f, bool watch)
{
    ASSERT(!f->pass_running);
    scatter_each_shard (shard, f->scatter)
        state_of(shard)->wakes_before_pass = state_of(shard)->wakes_received;
    f->may_watch = watch;
    f->woken_during_pass = false;
    f->pass_running = true;
    scatter_send(f->scatter);
}

static int16_t part_error(const struct fetch_part *p)
{
    return p->error ? p->error : err_wire(p->item.err);
}

/* How much of a partition's range is sent if the response has space for `left` bytes. The first batch of a response is always sent:
 * otherwise a client could never read a batch that is larger than its limits. */
static size_t bytes_to_send(const struct fetch_part *p, int64_t left, bool first)
{
    size_t whole = p->range.first_len;

    if (p->range.len == 0)
        return 0;
    if (!first && (left < (int64_t)whole || p->requested->max_bytes < (int64_t)whole))
        return 0;
    if ((int64_t)p->range.len <= left)
        return p->range.len;
    return left > (int64_t)whole ? (size_t)left : whole;
}

/* Lists the aborted transactions in the response. The consumer skips their records. */
static void add_aborted_transactions(struct request *r, const struct fetch_part *p,
                                     struct FetchResponse_PartitionData *out)
{
    PROTO_ARRAY_NEW(&r->arena, FetchResponse_AbortedTransaction, out->aborted_transactions, p->aborted.n);
    for (int i = 0; i < p->aborted.n; i++) {
        out->aborted_transactions.v[i].producer_id = p->aborted.v[i].producer_id;
        out->aborted_transactions.v[i].first_offset = p->aborted.v[i].first;
    }
}

static void fill_partition_response(struct fetch *f, struct fetch_part *p, struct new_leaders *leaders,
                                    struct FetchResponse_PartitionData *out)
{
    struct request *r = f->r;

    out->partition_index = p->item.id.index;
    out->error_code = part_error(p);
    /* As in Kafka: empty if the partition wasn't read, else null. */
    out->aborted_transactions.n = p->error || !is_isolation_level_valid(f->in) ? 0 : -1;
    out->high_watermark = -1;
    out->records = SLICE(""); /* clients before Kafka 2.0 can't read null */
    if (out->error_code == 0 || out->error_code == err_wire(E_OFFSET_OUT_OF_RANGE)) {
        out->high_watermark = p->hw;
        out->last_stable_offset = p->last_stable;
        out->log_start_offset = p->log_start;
    }
    if (out->error_code == err_wire(E_OFFSET_OUT_OF_RANGE) &&
        f->by.replica < 0) /* a follower needs these offsets to start again */
        out->high_watermark = out->last_stable_offset = out->log_start_offset = -1;
    if (r->version >= 12 && (out->error_code == err_wire(E_NOT_LEADER_OR_FOLLOWER) ||
                             out->error_code == err_wire(E_FENCED_LEADER_EPOCH))) {
        struct new_leader now = new_leaders_look_up(leaders, &p->item.id.topic_id, p->item.id.index);

        out->current_leader.leader_id = now.id;
        out->current_leader.leader_epoch = now.epoch;
    }
    if (p->diverging.epoch >= 0) {
        out->diverging_epoch.epoch = p->diverging.epoch;
        out->diverging_epoch.end_offset = p->diverging.end;
    }
    if (f->in->isolation_level == 1 && out->error_code == 0)
        add_aborted_transactions(r, p, out);
    if (p->nearest >= 0)
        out->preferred_read_replica = p->nearest;
    if (p->len > 0) {
        struct part range = {.file = p->range.file, .at = p->range.at, .len = p->len};
        out->records = request_attach_range(r, &range);
        p->range.file = NULL; /* the request has the reference now */
    }
}

/* The partitions of one topic of a request share its name, which may be long. */
static bool same_name(struct slice a, struct slice b)
{
    return (a.p == b.p && a.len == b.len) || slice_eq(a, b);
}

static bool same_topic(const struct requested_partition *a, const struct requested_partition *b)
{
    return same_name(a->topic, b->topic) && uuid_eq(a->topic_id, b->topic_id);
}

/* Adjacent partitions of the same topic share one topic entry of the response. */
static void response_build(struct fetch *f)
{
    struct FetchResponse *out = f->r->out;
    struct FetchResponse_FetchableTopicResponse *topic = NULL;
    const struct requested_partition *first = NULL; /* of `topic` */
    struct new_leaders leaders = {.request = f->r};
    struct FetchResponse_PartitionData *slots =
        proto_new(&FetchResponse_PartitionData_type, &f->r->arena, f->n);

    out->responses.v = proto_new(&FetchResponse_FetchableTopicResponse_type, &f->r->arena, f->n);
    out->responses.n = 0;
    out->session_id = f->session ? f->session->id : 0;
    for (struct fetch_part *p = f->parts; p; p = p->next) {
        if (part_error(p))
            p->len = 0;
        if (f->skips_idle && p->in_sync && p->range.len == 0 && !part_error(p) &&
            !fetch_part_has_news(&f->by, p))
            fetch_session_set_idle(f->session, p->requested);
        if (!fetch_session_must_send(f->session, p->requested, part_error(p), p->hw, p->log_start, p->len > 0,
                                     p->diverging.epoch >= 0 || p->nearest >= 0))
            continue;
        if (!first || !same_topic(first, p->requested)) {
            first = p->requested;
            topic = &out->responses.v[out->responses.n++];
            topic->topic = arena_copy(&f->r->arena, p->requested->topic); /* the session may end first */
            topic->topic_id = p->requested->topic_id;
            topic->partitions.v = slots;
            topic->partitions.n = 0;
        }
        fill_partition_response(f, p, &leaders, slots++);
        net_counts_add_read(net_counts(f->r->net->net), f->r->net->image, &p->item.id.topic_id, p->len,
                            f->by.replica >= 0);
        topic->partitions.n++;
    }
    if (f->r->version >= 16 && leaders.n > 0)
        NEW_LEADERS_FILL(&leaders, FetchResponse_NodeEndpoint, out->node_endpoints);
}

static void respond_and_release(struct fetch *f)
{
    struct request *r = f->r;

    timer_stop(&f->deadline);
    if (r->conn)
        response_build(f);
    for (struct fetch_part *p = f->parts; p; p = p->next)
        fetch_part_drop(p);
    if (f->session)
        fetch_session_close(r->net->sessions, f->session);
    if (r->conn)
        request_respond(r);
    else
        request_end_without_response(r);
}

/* ---- read-ahead: a separate loop pages in ranges that may not be in memory, so that no NET loop blocks ---- */

static void on_read_ahead_done(struct msg *msg)
{
    respond_and_release(container_of(msg, struct fetch, read_ahead.call));
}

static void read_ranges_ahead(struct pool_job *job)
{
    struct fetch *f = container_of(job, struct fetch, read_ahead);

    for (struct fetch_part *p = f->parts; p; p = p->next)
        if (p->len > 0 && !p->warm && !atomic_load(&f->gone) &&
            file_warm(p->range.file, p->range.at, p->len) != E_OK)
            p->item.err = E_KAFKA_STORAGE_ERROR;
}

/* Divides max.bytes among the ranges in request order. Returns true if all that will be sent is in memory. */
static bool divide_max_bytes(struct fetch *f)
{
    struct throttle_rate rate = throttle_rate(f->r->net->config, C_leader_replication_throttled_rate);
    int64_t left = f->max_bytes, throttled = 0;
    bool first = true, warm = true;

    for (struct fetch_part *p = f->parts; p; p = p->next) {
        p->len = part_error(p) ? 0 : bytes_to_send(p, left, first);
        left -= (int64_t)p->len;
        throttled += p->throttled ? (int64_t)p->len : 0;
        first &= p->len == 0;
        warm &= p->len == 0 || p->warm;
    }
    if (f->by.replica < 0 && !fetch_quota_take(f->r, f->max_bytes - left))
        for (struct fetch_part *p = f->parts; p; p = p->next)
            p->len = 0;
    throttle_add(&f->r->net->node->throttles->leader, &rate, throttled, loop_now(f->r->net->loop));
    return warm;
}

static void read_ahead_and_respond(struct fetch *f)
{
    if (divide_max_bytes(f) || !f->r->conn) {
        respond_and_release(f);
        return;
    }
    pool_call(f->r->net->loop, &f->r->net->dialing, &f->read_ahead, read_ranges_ahead, on_read_ahead_done);
}

static bool is_any_shard_watching(const struct fetch *f)
{
    bool any = false;

    scatter_each_shard (shard, f->scatter)
        any |= state_of(shard)->is_watching;
    return any;
}

/* Ends the request, after one more pass if a shard still watches. */
static void finish_fetch(struct fetch *f)
{
    f->finishing = true;
    if (is_any_shard_watching(f))
        start_pass(f, false);
    else
        read_ahead_and_respond(f);
}

static bool has_enough_to_respond(const struct fetch *f)
{
    int64_t bytes = 0;

    for (const struct fetch_part *p = f->parts; p; p = p->next) {
        if (part_error(p) || fetch_part_has_news(&f->by, p))
            return true;
        bytes += (int64_t)p->range.len;
    }
    return bytes >= f->in->min_bytes || f->n == 0;
}

static void on_pass_ended(struct scatter *sc)
{
    struct fetch *f = sc->state;

    f->pass_running = false;
    scatter_each_shard (shard, sc)
        state_of(shard)->is_watching = state_of(shard)->pass_left_watching;
    if (f->finishing) {
        read_ahead_and_respond(f);
        return;
    }
    if (f->r->conn && f->one_shard && f->may_watch && !f->expired && is_any_shard_watching(f))
        return; /* the serving loop uses the parts now */
    if (!f->r->conn || has_enough_to_respond(f) || !f->may_watch || f->expired)
        finish_fetch(f);
    else if (f->woken_during_pass)
        start_pass(f, true);
}

static void on_shard_wake(struct msg *msg)
{
    struct fetch_shard *fs = container_of(msg, struct fetch_shard, wake);
    struct fetch *f = fs->fetch;

    fs->wakes_received++;
    fs->is_watching = false;
    if (f->finishing)
        return;
    if (f->pass_running)
        f->woken_during_pass = true;
    else if (f->one_shard)
        finish_fetch(f);
    else
        start_pass(f, true);
}

/* max.wait is over: one last pass, without watching. */
static void on_max_wait_expired(struct timer *t)
{
    struct fetch *f = container_of(t, struct fetch, deadline);

    if (f->finishing)
        return;
    f->expired = true;
    if (!f->pass_running)
        start_pass(f, false);
}

static void on_shutdown_begun(struct request *r)
{
    struct fetch *f = r->state;

    on_max_wait_expired(&f->deadline);
}

static void on_connection_closed(struct request *r)
{
    struct fetch *f = r->state;

    atomic_store(&f->gone, true);
    if (f->by.replica >= 0 && f->allowed)
        lost_brokers_add(r->net->node->lost_brokers, f->by.replica, loop_now(r->net->loop));
    if (!f->pass_running && !f->finishing)
        finish_fetch(f);
}

/* Authorizes consecutive partitions of a topic only once, because a fetch may name a thousand of them. */
static bool is_topic_authorized(struct fetch *f, struct slice topic)
{
    if (f->by.replica < 0 && (!f->authorized_topic.p || !same_name(f->authorized_topic, topic))) {
        f->authorized_topic = topic;
        f->allowed = authorize(f->r, OP_READ, RES_TOPIC, topic);
    }
    return f->allowed;
}

static enum err look_up_partition(struct request *r, bool replica, struct fetch_part *p)
{
    const struct image *image = r->net->image;
    const struct image_topic *topic = r->version >= 13 ? image_topic_by_id(image, p->requested->topic_id)
                                                       : image_topic_by_name(image, p->requested->topic);
    const struct image_partition *ip;

    if (!topic && r->version >= 13)
        return E_UNKNOWN_TOPIC_ID;
    if (!is_topic_authorized(r->state, topic ? topic->name : p->requested->topic))
        return E_TOPIC_AUTHORIZATION_FAILED;
    if (!topic)
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    ip = image_partition(topic, p->item.id.index);
    if (!ip)
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    scatter_set_destination(r, &p->item, topic);
    if (!replica && r->version >= FOLLOWERS_FROM && ids_has(partition_replicas(ip), r->net->node->id))
        return E_OK;
    return partition_check_leader(ip, r->net->node->id);
}

/* Finds a partition's serving loop. A follower's session caches the result until the topics change. */
static enum err part_resolve(struct request *r, bool replica, struct fetch_part *p)
{
    struct requested_partition *w = p->requested;
    enum err err;

    if (replica && w->led_version == r->net->topics_version) {
        p->item.id.topic_id = w->topic_id;
        p->item.owner = w->owner;
        return is_topic_authorized(r->state, SLICE_NULL) ? E_OK : E_TOPIC_AUTHORIZATION_FAILED;
    }
    err = look_up_partition(r, replica, p);
    if (!err && replica && r->version >= 13) {
        w->led_version = r->net->topics_version;
        w->owner = p->item.owner;
    }
    return err;
}

static void part_add(struct fetch *f, struct requested_partition *requested)
{
    struct fetch_part *p = part_new(f, requested);
    enum err err = part_resolve(f->r, f->by.replica >= 0, p);

    p->error = err_wire(err);
    if (!err)
        scatter_add(f->scatter, &p->item);
}

/* Adds the session's partitions. Idle ones are included periodically, because a follower's last fetch time keeps it in the ISR. */
static void add_session_partitions(struct fetch *f)
{
    const struct net_loop *net = f->r->net;
    struct fetch_session *s = f->session;
    int64_t now_ms = loop_now(net->loop) / NS_PER_MS;

    if (now_ms - s->all_active_ms > config_int(net->config, C_replica_lag_time_max_ms) / IDLE_READS)
        fetch_session_wake_all(s, now_ms);
    list_each (it, &s->order)
        part_add(f, container_of(it, struct requested_partition, link));
    if (!list_empty(&s->idle))
        (void)scatter_shard(f->scatter, list_first(&s->idle, struct requested_partition, link)->owner);
    f->skips_idle = f->by.replica >= 0 && f->allowed && f->r->version >= 13 && f->scatter->n_shards == 1;
    if (f->skips_idle)
        return;
    list_each (it, &s->idle)
        part_add(f, container_of(it, struct requested_partition, link));
    fetch_session_wake_all(s, now_ms);
}

static void add_request_partitions(struct fetch *f)
{
    for (int32_t i = 0; i < f->in->topics.n; i++) {
        const struct FetchRequest_FetchTopic *t = &f->in->topics.v[i];
        for (int32_t j = 0; j < t->partitions.n; j++) {
            struct requested_partition *requested = arena_alloc(&f->r->arena, sizeof(*requested));
            requested_partition_init(t, &t->partitions.v[j], requested);
            part_add(f, requested);
        }
    }
}

static struct fetch *fetch_new(struct request *r)
{
    struct fetch *f = arena_alloc(&r->arena, sizeof(*f));
    int64_t limit = config_int(r->net->config, C_fetch_max_bytes);

    f->r = r;
    f->in = r->in;
    f->last = &f->parts;
    f->by.replica = r->version >= 15 ? f->in->replica_state.replica_id : f->in->replica_id;
    if (f->by.replica < 0)
        limit = fetch_quota_max_bytes(r, limit);
    f->max_bytes = f->in->max_bytes < limit ? f->in->max_bytes : limit;
    f->by.may_read_followers = f->by.replica < 0 && r->version >= FOLLOWERS_FROM;
    f->by.rack = f->in->rack_id;
    f->by.malformed = f->max_bytes < 0 || !is_isolation_level_valid(f->in);
    f->by.reads = f->by.replica >= 0            ? READS_ALL
                  : f->in->isolation_level == 1 ? READS_COMMITTED
                                                : READS_REPLICATED;
    f->by.replica_epoch = r->version >= 15 ? f->in->replica_state.replica_epoch : -1;
    f->scatter = scatter_new(r, NULL, run_pass_on_shard, on_pass_ended);
    f->scatter->must_finish = true;
    f->scatter->state = f;
    f->scatter->shard_state_bytes = sizeof(struct fetch_shard);
    list_init(&f->deadline.link);
    f->deadline.fire = on_max_wait_expired;
    r->state = f;
    r->on_close = on_connection_closed;
    r->on_shutdown = on_shutdown_begun;
    if (f->by.replica >= 0 && authorize(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME)) {
        f->allowed = true;
        request_exempt_from_quota(r);
        lost_brokers_remove(r->net->node->lost_brokers, f->by.replica);
    }
    return f;
}

/* Aligns the deadlines of one follower's fetches, so that one wake-up of a loop serves several. That shortens the first waits. */
static int64_t aligned_deadline(const struct fetch *f)
{
    const int64_t wait = f->in->max_wait_ms * NS_PER_MS, end = loop_now(f->r->net->loop) + wait;

    return f->by.replica < 0 ? end : end - (end + f->by.replica * NS_PER_MS * FOLLOWER_STAGGER_MS) % wait;
}

void fetch(struct request *r)
{
    struct FetchResponse *out = r->out;
    struct fetch *f;
    struct node *node = r->net->node;
    int32_t new_id;
    bool wait;
    enum err err;

    if (r->listener && r->listener->controller) {
        fetch_metadata(r);
        return;
    }
    f = fetch_new(r);
    io_random(node->io, &new_id, sizeof(new_id));
    new_id = (new_id & INT32_MAX) | 1;
    const struct fetch_user user = {.name = r->principal->name, .follower = f->by.replica >= 0 && f->allowed};
    err = fetch_session_open(r->net->sessions, user, f->in, r->version, new_id,
                             loop_now(r->net->loop) / NS_PER_MS, &f->session);
    if (!err && r->version >= 7 && !is_isolation_level_valid(f->in)) {
        if (f->session)
            fetch_session_close(r->net->sessions, f->session);
        err = E_UNKNOWN_SERVER_ERROR;
    }
    if (err) {
        r->on_close = NULL;
        out->error_code = err_wire(err);
        request_respond(r);
        return;
    }
    if (f->session)
        add_session_partitions(f);
    else
        add_request_partitions(f);
    shards_init(f);
    f->one_shard = f->scatter->n_shards == 1;
    wait = f->in->max_wait_ms > 0 && f->in->min_bytes > 0 && request_may_wait(r);
    for (const struct fetch_part *p = f->parts; p; p = p->next)
        wait &= p->error == 0;
    if (wait)
        timer_set(r->net->loop, &f->deadline, aligned_deadline(f));
    start_pass(f, wait);
}
