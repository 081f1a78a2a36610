#include "broker/replica/fetcher.h"
#include "base/call.h"
#include "broker/node/lost_brokers.h"
#include "broker/peer/backoff.h"
#include "broker/peer/channel.h"
#include "broker/replica/partitions_internal.h"
#include "broker/storage/throttle.h"
#include "proto_gen.h"

enum {
    FRESH_WAIT_MS = 10, /* max_wait_ms for newly followed partitions, so later ones hardly wait */
    VERSION_MIN = 17,   /* topics by id, the follower's epoch and directory */
    NO_SESSION = -1,
    THROTTLE_POLL_MS = 100, /* how often a stream that waits checks whether the rate has changed */
    THROTTLE_PARTS = 4,     /* a throttled request asks for 1/4 of the rate's bytes per second */
    LARGE_BATCH_SHARE = 4,  /* a batch above its topic's limit may take 1/4 of the memory */
    LARGE_POLL_MS = 20,     /* how often a stream checks whether it is its turn to fetch one */
    /* The memory that one partition takes in a response, without its records. */
    PARTITION_BYTES =
        2 * (sizeof(struct FetchResponse_FetchableTopicResponse) + sizeof(struct FetchResponse_PartitionData))
};

enum stream_kind { STREAM_STEADY, STREAM_FRESH, STREAM_THROTTLED, STREAM_KINDS };

struct fetch_stream {
    struct list link;
    struct fetchers *fetchers;
    enum stream_kind kind;
    int32_t leader;
    struct list followed;  /* struct following.link: partitions that the next request may name */
    struct list unchanged; /* the others: the same as in the last request, so it leaves them out */
    int32_t session;       /* at the leader; 0: none */
    int32_t session_epoch; /* of the next request; 0: it names all partitions */
    bool left;             /* a partition left the stream since the last request */
    int32_t batch_max;     /* the largest max.message.bytes of the partitions in the session */
    bool large; /* the last response was too large; while `busy`, it has throttles.large_batch_taken */
    bool busy;
    struct backoff backoff; /* after errors; its timer also serves the other waits of the stream */
    struct arena arena;
    struct FetchRequest *in;
    struct node_call call;
};

struct fetchers {
    struct partitions *ps;
    struct channel *channels[STREAM_KINDS]; /* NULL: no stream of that kind has sent a request yet */
    struct list streams;
    uint64_t replicated_bytes;
    bool stopping;
};

static void send_fetch_if_ready(struct fetch_stream *s);
static void on_response(struct node_call *call);

/* ---- requests ---- */

/* True if the partition's state is unchanged since the last request of the session. */
static bool leader_knows_fetch_state(const struct fetch_stream *s, const struct partition *p)
{
    const struct following *f = &p->following;

    return s->session_epoch > 0 && f->sent_end == log_end(p->log) && f->sent_epoch == p->rep.leader_epoch &&
           f->sent_hw == p->rep.hw && f->sent_start == log_start(p->log);
}

static void request_add_partition(const struct partitions *ps, struct partition *p,
                                  struct FetchRequest_FetchTopic *t, struct arena *a)
{
    struct FetchRequest_FetchPartition *out;

    p->following.sent_end = log_end(p->log);
    p->following.sent_epoch = p->rep.leader_epoch;
    p->following.sent_hw = p->rep.hw;
    p->following.sent_start = log_start(p->log);
    t->topic_id = p->id.topic_id;
    PROTO_ARRAY_NEW(a, FetchRequest_FetchPartition, t->partitions, 1);
    out = &t->partitions.v[0];
    out->partition = p->id.index;
    out->current_leader_epoch = p->rep.leader_epoch;
    out->fetch_offset = log_end(p->log);
    out->last_fetched_epoch = epochs_latest(log_epochs(p->log));
    out->log_start_offset = log_start(p->log);
    out->partition_max_bytes = (int32_t)config_int(ps->owner->config, C_replica_fetch_max_bytes);
    out->replica_directory_id = store_dir_id(ps->store, p->open);
    out->high_watermark = p->rep.hw;
}

static struct throttle_rate follower_rate(const struct fetch_stream *s)
{
    return throttle_rate(s->fetchers->ps->owner->config, C_follower_replication_throttled_rate);
}

/* A throttled stream asks for small responses, so that its records arrive evenly. */
static int32_t response_bytes_max(const struct fetch_stream *s)
{
    int64_t max = config_int(s->fetchers->ps->owner->config, C_replica_fetch_response_max_bytes);
    int64_t part = s->kind == STREAM_THROTTLED ? follower_rate(s).bytes / THROTTLE_PARTS : max;

    return (int32_t)(part < max ? part : max);
}

static void build_fetch_request(struct fetch_stream *s)
{
    struct partitions *ps = s->fetchers->ps;
    const struct config *c = ps->owner->config;
    const struct image_broker *self = image_broker(ps->owner->image, ps->owner->node->id);
    bool steady = s->kind == STREAM_STEADY;
    int n = 0;

    commit_sync_now(ps); /* the leader treats records below the fetch offset as stored */
    s->in = proto_new(&FetchRequest_type, &s->arena, 1);
    s->in->replica_state.replica_id = ps->owner->node->id;
    s->in->replica_state.replica_epoch = self ? self->reg.epoch : -1;
    s->in->max_wait_ms =
        s->kind == STREAM_FRESH ? FRESH_WAIT_MS : (int32_t)config_int(c, C_replica_fetch_wait_max_ms);
    s->in->min_bytes = (int32_t)config_int(c, C_replica_fetch_min_bytes);
    s->in->max_bytes = response_bytes_max(s);
    s->left = false;
    if (s->session_epoch == 0) {
        list_take(&s->followed, &s->unchanged);
        s->batch_max = 0;
    }
    s->in->session_id = steady ? s->session : 0;
    s->in->session_epoch = steady ? s->session_epoch : NO_SESSION;
    list_each (it, &s->followed)
        n += !leader_knows_fetch_state(s, container_of(it, struct partition, following.link));
    PROTO_ARRAY_NEW(&s->arena, FetchRequest_FetchTopic, s->in->topics, n);
    n = 0;
    list_each (it, &s->followed) {
        struct partition *p = container_of(it, struct partition, following.link);

        if (!leader_knows_fetch_state(s, p))
            request_add_partition(ps, p, &s->in->topics.v[n++], &s->arena);
        if (log_settings(p->log)->max_message_bytes > s->batch_max)
            s->batch_max = log_settings(p->log)->max_message_bytes;
    }
    if (steady)
        list_take(&s->unchanged, &s->followed);
}

/* Runs on the NET loop, so that a busy disk doesn't delay the report of a lost leader. */
static void track_leader_connection(struct node_call *call)
{
    const struct fetch_stream *s = container_of(call, struct fetch_stream, call);
    const struct net_loop *net = s->fetchers->ps->owner->net;

    if (call->err == E_EOF || call->err == E_RESET)
        lost_brokers_add(net->node->lost_brokers, s->leader, loop_now(net->loop));
    else if (!call->err)
        lost_brokers_remove(net->node->lost_brokers, s->leader);
}

static struct channel *get_or_open_channel(const struct fetch_stream *s)
{
    struct channel **channel = &s->fetchers->channels[s->kind];
    const struct serving_loop *owner = s->fetchers->ps->owner;

    if (!*channel) {
        const struct channel_options o = {.home = owner->loop,
                                          .net = owner->net,
                                          .to = DIAL_BROKERS,
                                          .timeout_ms =
                                              config_int(owner->node->config, C_replica_socket_timeout_ms)};

        *channel = channel_new(&o, "broker-%d-fetcher-%d", owner->node->id, owner->index);
    }
    return *channel;
}

/* The leader sends its first batch whole, even if that is more than was asked for. */
static void prepare_fetch_call(struct fetch_stream *s)
{
    const struct partitions *ps = s->fetchers->ps;

    s->call = (struct node_call){.to = to_node(s->leader),
                                 .api_key = API_Fetch,
                                 .version_min = VERSION_MIN,
                                 .in = s->in,
                                 .arena = &s->arena,
                                 .inspect = track_leader_connection,
                                 .done = on_response};
    s->call.response_more = (size_t)ps->loaded.count * PARTITION_BYTES;
    s->call.records_max = (size_t)s->in->max_bytes + (size_t)s->batch_max;
    if (s->large)
        s->call.records_max += (size_t)io_memory_max(ps->io) / LARGE_BATCH_SHARE;
}

/* The next request names all partitions and begins a new session in place of this one. */
static void session_end(struct fetch_stream *s)
{
    s->session_epoch = 0;
    s->left = true;
}

static struct fetch_stream *find_stream(struct fetchers *f, int32_t leader, enum stream_kind kind)
{
    struct fetch_stream *s;

    list_each (it, &f->streams) {
        s = container_of(it, struct fetch_stream, link);
        if (s->leader == leader && s->kind == kind)
            return s;
    }
    return NULL;
}

static void stream_add_partition(struct fetch_stream *s, struct partition *p)
{
    fetchers_forget(p);
    list_add(&s->followed, &p->following.link);
    p->following.stream = s;
}

/* Moves the partitions whose last fetch succeeded to the steady stream. A pending response of the fresh stream is then ignored for
 * them. */
static void take_ready_partitions(struct fetch_stream *steady)
{
    struct fetch_stream *fresh = find_stream(steady->fetchers, steady->leader, STREAM_FRESH);

    if (!fresh)
        return;
    list_each_safe (it, &fresh->followed) {
        struct partition *p = container_of(it, struct partition, following.link);

        if (p->following.ready)
            stream_add_partition(steady, p);
    }
}

static bool is_throttled(const struct partition *p)
{
    return p->throttled_follower && p->following.lags;
}

/* Partitions that are no longer throttled, because settings have changed, leave the throttled stream. */
static void release_unthrottled(struct fetch_stream *throttled)
{
    struct fetch_stream *fresh = find_stream(throttled->fetchers, throttled->leader, STREAM_FRESH);

    list_each_safe (it, &throttled->followed) {
        struct partition *p = container_of(it, struct partition, following.link);

        if (!is_throttled(p))
            stream_add_partition(fresh, p);
    }
    send_fetch_if_ready(fresh);
}

static void stream_wait(struct fetch_stream *s, int64_t ns)
{
    struct loop *loop = s->fetchers->ps->owner->loop;

    timer_set(loop, &s->backoff.timer, loop_now(loop) + ns);
}

/* Returns true if the rate is used up. A timer continues the stream then. */
static bool wait_if_throttled(struct fetch_stream *s)
{
    const struct serving_loop *owner = s->fetchers->ps->owner;
    struct throttle_rate rate = follower_rate(s);
    int64_t ns = throttle_wait(&owner->node->throttles->follower, &rate, loop_now(owner->loop));

    if (ns > 0)
        stream_wait(s,
                    ns < (int64_t)THROTTLE_POLL_MS * NS_PER_MS ? ns : (int64_t)THROTTLE_POLL_MS * NS_PER_MS);
    return ns > 0;
}

static void send_fetch_if_ready(struct fetch_stream *s)
{
    struct fetchers *f = s->fetchers;

    if (s->busy || backoff_is_waiting(&s->backoff) || f->stopping)
        return;
    if (s->kind == STREAM_STEADY)
        take_ready_partitions(s);
    if (s->kind == STREAM_THROTTLED) {
        release_unthrottled(s);
        if (!list_empty(&s->followed) && wait_if_throttled(s))
            return;
    }
    if (list_empty(&s->followed) && list_empty(&s->unchanged))
        return;
    if (s->large && atomic_exchange(&f->ps->owner->node->throttles->large_batch_taken, true)) {
        stream_wait(s, (int64_t)LARGE_POLL_MS * NS_PER_MS);
        return;
    }
    build_fetch_request(s);
    prepare_fetch_call(s);
    s->busy = true;
    channel_send(get_or_open_channel(s), &s->call);
}

/* ---- responses ---- */

/* Truncates this log at the offset where it diverges from the leader's. */
static enum err truncate_to_leader(struct partitions *ps, struct partition *p, int32_t epoch, int64_t end)
{
    struct epoch_end own = log_epoch_end(p->log, epoch);
    int64_t to = own.end < end ? own.end : end;
    enum err err;

    if (to < log_start(p->log))
        to = log_start(p->log);
    TRACE(ps->io, follower_truncates, log_name(p->log), (long long)to, (long long)log_end(p->log),
          p->rep.leader);
    err = log_truncate(p->log, to);
    store_truncated(ps->store, p->open);
    partition_advance_hw(ps, p);
    return err;
}

/* Empties the log and restarts it at the leader's start offset. That is needed if the leader's log starts after our end. It is also
 * needed if our log was restarted and has no epochs yet, and the leader's log ends before ours after an unclean election. */
static enum err restart_log_at(struct partitions *ps, struct partition *p, int64_t start)
{
    enum err err;

    if (start <= log_end(p->log) && epochs_latest(log_epochs(p->log)) >= 0)
        return E_OFFSET_OUT_OF_RANGE;
    TRACE(ps->io, follower_restarts, log_name(p->log), (long long)start, (long long)log_end(p->log),
          p->rep.leader);
    err = log_restart_at(p->log, start, io_wall_ms(ps->io));
    store_truncated(ps->store, p->open);
    partition_advance_hw(ps, p);
    if (!err && replication_follow_leader_hw(
                    &p->rep, start)) /* the leader's high watermark is at least its log start */
        partition_hw_rose(ps, p);
    return err;
}

static enum err append_records(struct partitions *ps, struct partition *p, struct slice records)
{
    struct log_append a = {.bytes = batches_trim_partial(records),
                           .origin = LOG_FROM_LEADER,
                           .now_ms = io_wall_ms(ps->io),
                           .base_offset = -1};
    enum err err;

    if (records.len == 0)
        return E_OK;
    if (a.bytes.len == 0)
        return E_CORRUPT_MESSAGE;
    err = log_align_start_to_batch(p->log, a.bytes, a.now_ms);
    if (!err)
        err = log_append(p->log, &a);
    if (err && a.base_offset < 0) {
        partition_advance_hw(ps, p); /* the log may have been restarted */
        return err;
    }
    ps->fetchers->replicated_bytes += a.bytes.len;
    if (a.flush_due) /* even after an error: earlier batches stay appended */
        commit_sync_later(ps, p);
    partition_advance_hw(ps, p);
    store_appended(ps->store, p->open);
    return err;
}

static enum err apply_partition_response(struct partitions *ps, struct partition *p,
                                         const struct FetchResponse_PartitionData *in)
{
    enum err err = in->error_code ? err_of_wire(in->error_code) : E_OK;

    if (err == E_OFFSET_OUT_OF_RANGE && in->log_start_offset >= 0)
        return restart_log_at(ps, p, in->log_start_offset);
    if (err)
        return err;
    if (in->diverging_epoch.epoch >= 0)
        return truncate_to_leader(ps, p, in->diverging_epoch.epoch, in->diverging_epoch.end_offset);
    err = append_records(ps, p, in->records);
    if (err)
        return err;
    p->following.lags = in->high_watermark > log_end(p->log);
    if (replication_follow_leader_hw(&p->rep, in->high_watermark))
        partition_hw_rose(ps, p); /* consumers may read from a follower */
    if (in->log_start_offset > log_start(p->log) && in->log_start_offset <= p->rep.hw)
        err = log_start_set(p->log, in->log_start_offset, p->rep.hw);
    return err;
}

/* True for errors that mean that a new leader or topic hasn't reached both brokers yet. The fetch is retried shortly. */
static bool is_stale_metadata_error(enum err err)
{
    return err == E_NOT_LEADER_OR_FOLLOWER || err == E_UNKNOWN_LEADER_EPOCH || err == E_FENCED_LEADER_EPOCH ||
           err == E_UNKNOWN_TOPIC_ID || err == E_UNKNOWN_TOPIC_OR_PARTITION || err == E_REPLICA_NOT_AVAILABLE;
}

static void charge_throttle(const struct fetch_stream *s, struct slice records)
{
    const struct serving_loop *owner = s->fetchers->ps->owner;
    struct throttle_rate rate = follower_rate(s);

    if (s->kind == STREAM_THROTTLED)
        throttle_add(&owner->node->throttles->follower, &rate, (int64_t)records.len, loop_now(owner->loop));
}

/* Returns true after an error that makes the stream back off. */
static bool on_partition_response(struct fetch_stream *s, const struct uuid *topic,
                                  const struct FetchResponse_PartitionData *in)
{
    struct partitions *ps = s->fetchers->ps;
    struct partition *p = partition_find_loaded(ps, &(struct partition_id){*topic, in->partition_index});
    enum err err;

    charge_throttle(s, in->records);
    if (!p || p->following.stream != s)
        return false;
    if (in->records.len > 0 || s->kind != STREAM_THROTTLED) {
        list_remove(&p->following.link); /* to the end, so that a throttled stream serves all in turn */
        list_add(&s->followed, &p->following.link);
    }
    if (p->following.sent_end != log_end(p->log) || p->following.sent_epoch != p->rep.leader_epoch ||
        log_directory(p->log)->offline)
        return false;
    err = apply_partition_response(ps, p, in);
    p->following.ready = err == E_OK;
    if (!err && s->kind != STREAM_THROTTLED && is_throttled(p)) {
        struct fetch_stream *throttled = find_stream(s->fetchers, s->leader, STREAM_THROTTLED);

        stream_add_partition(throttled, p);
        send_fetch_if_ready(throttled);
    }
    if (!err)
        return false;
    if (!is_stale_metadata_error(err))
        TRACE(ps->io, follower_failed, log_name(p->log), s->leader, err_text(err));
    if (s->kind == STREAM_STEADY) {
        struct fetch_stream *fresh = find_stream(s->fetchers, s->leader, STREAM_FRESH);

        stream_add_partition(fresh, p);
        send_fetch_if_ready(fresh);
        return false;
    }
    return true;
}

static void on_wait_ended(struct timer *t)
{
    send_fetch_if_ready(container_of(t, struct fetch_stream, backoff.timer));
}

/* Returns true if the leader has lost the session, so that the request must be repeated with all partitions. */
static bool session_update(struct fetch_stream *s, const struct FetchResponse *out)
{
    if (!out || out->error_code) {
        session_end(s);
        return out && s->in->session_epoch > 0;
    }
    s->session = out->session_id;
    s->session_epoch =
        out->session_id && !s->left && s->in->session_epoch < INT32_MAX ? s->in->session_epoch + 1 : 0;
    return false;
}

/* The response isn't needed any more. */
static void release_response(struct fetch_stream *s)
{
    const struct partitions *ps = s->fetchers->ps;
    bool too_large = s->call.err == E_MESSAGE_TOO_LARGE;

    arena_reset(&s->arena);
    if (s->large && too_large)
        TRACE(ps->io, follower_response_too_large, s->leader, (long long)s->call.records_max);
    if (s->large)
        atomic_store(&ps->owner->node->throttles->large_batch_taken, false);
    s->large = too_large && !s->large;
    s->busy = false;
}

static void on_response(struct node_call *call)
{
    struct fetch_stream *s = container_of(call, struct fetch_stream, call);
    struct fetchers *f = s->fetchers;
    const struct FetchResponse *out = s->call.err ? NULL : s->call.out;
    bool failed = !out || out->error_code;

    if (f->stopping)
        return;
    if (session_update(s, out)) {
        release_response(s);
        send_fetch_if_ready(s);
        return;
    }
    for (int i = 0; !failed && i < out->responses.n; i++)
        for (int j = 0; j < out->responses.v[i].partitions.n; j++)
            failed |=
                on_partition_response(s, &out->responses.v[i].topic_id, &out->responses.v[i].partitions.v[j]);
    release_response(s);
    commit_sync_now(f->ps); /* the next request acknowledges these records */
    if (failed)
        backoff_wait(&s->backoff, f->ps->owner->loop);
    else
        backoff_reset(&s->backoff);
    if (s->kind != STREAM_STEADY)
        send_fetch_if_ready(find_stream(f, s->leader, STREAM_STEADY));
    send_fetch_if_ready(s);
}

uint64_t partitions_replicated_bytes(const struct partitions *ps)
{
    return ps->fetchers->replicated_bytes;
}

/* ---- adding and removing partitions ---- */

void fetchers_forget(struct partition *p)
{
    if (p->following.stream)
        session_end(p->following.stream);
    list_remove(&p->following.link);
    p->following.sent_end = -1;
    p->following.stream = NULL;
}

static void stream_new(struct fetchers *f, int32_t leader, enum stream_kind kind)
{
    struct fetch_stream *s = heap_alloc(f->ps->heap, sizeof(*s));

    s->fetchers = f;
    s->leader = leader;
    s->kind = kind;
    list_init(&s->followed);
    list_init(&s->unchanged);
    backoff_init(&s->backoff, on_wait_ended);
    s->backoff.max_ms = config_int(f->ps->owner->config, C_replica_fetch_backoff_ms);
    arena_init(&s->arena, f->ps->heap, SIZE_MAX);
    list_add(&f->streams, &s->link);
}

void fetchers_update(struct fetchers *f, struct partition *p)
{
    struct fetch_stream *s;

    fetchers_forget(p);
    if (p->rep.role != ROLE_FOLLOWER || f->stopping)
        return;
    if (!find_stream(f, p->rep.leader, STREAM_STEADY))
        for (int kind = 0; kind < STREAM_KINDS; kind++)
            stream_new(f, p->rep.leader, kind);
    p->following.ready = false;
    p->following.lags = true;
    s = find_stream(f, p->rep.leader, is_throttled(p) ? STREAM_THROTTLED : STREAM_FRESH);
    stream_add_partition(s, p);
    backoff_reset(&s->backoff); /* the back-off was for other partitions */
    send_fetch_if_ready(s);
}

/* ---- beginning and end ---- */

struct fetchers *fetchers_new(struct partitions *ps)
{
    struct fetchers *f = heap_alloc(ps->heap, sizeof(*f));

    f->ps = ps;
    list_init(&f->streams);
    return f;
}

void fetchers_stop(struct fetchers *f, struct msg *call)
{
    struct call_group *g = call_group_new(f->ps->heap, f->ps->owner->loop, call);

    f->stopping = true;
    list_each (it, &f->streams)
        backoff_reset(&container_of(it, struct fetch_stream, link)->backoff);
    for (int kind = 0; kind < STREAM_KINDS; kind++)
        channel_stop(f->channels[kind], call_group_add(g, NULL));
    call_group_close(g);
}

void fetchers_drop(struct fetchers *f)
{
    list_each_safe (it, &f->streams) {
        struct fetch_stream *s = container_of(it, struct fetch_stream, link);

        arena_drop(&s->arena);
        heap_free(f->ps->heap, s);
    }
    heap_free(f->ps->heap, f);
}
