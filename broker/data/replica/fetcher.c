#include "broker/data/replica/fetcher.h"
#include "base/call.h"
#include "broker/data/replica/copy_window.h"
#include "broker/data/replica/fetch_memory.h"
#include "broker/data/replica/follower_reads.h"
#include "broker/data/replica/leader_watch.h"
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/storage/throttle.h"
#include "broker/node/lost_brokers.h"
#include "broker/peer/channel.h"
#include "net/backoff.h"
#include "proto/schema/Fetch.h"

enum {
    FRESH_WAIT_MS =
        10, /* max_wait_ms of the fresh stream; short, so that the next partition to join hardly waits */
    JOB_WAIT_MS = 10, /* how long a stream delays its next request for jobs in the pool */
    VERSION_MIN = 17, /* of Fetch: it names topics by id, and has the follower's broker epoch */
    NO_SESSION = -1,
    THROTTLE_POLL_MS = 100, /* how often a stream that waits checks whether the rate has changed */
    THROTTLE_PARTS = 4,     /* a throttled request asks for 1/4 of the rate's bytes per second */
    LARGE_BATCH_SHARE = 4,  /* a batch above its topic's limit may take 1/4 of the memory */
    /* The memory that one partition takes in a response, without its records. */
    PARTITION_BYTES =
        2 * (sizeof(struct FetchResponse_FetchableTopicResponse) + sizeof(struct FetchResponse_PartitionData))
};

enum stream_kind {
    STREAM_STEADY,
    STREAM_FRESH,
    STREAM_LAGGING,
    STREAM_THROTTLED,
    STREAM_BACKLOG,
    STREAM_KINDS
};

/* The Fetch requests of one kind to one leader. fetcher.h describes the kinds. */
struct fetch_stream {
    struct leader *leader;
    struct partitions *ps;
    enum stream_kind kind;
    /* Each partition of the stream is in one of these lists, by following.link. */
    struct list changed;   /* these partitions go into the next request */
    struct list unchanged; /* the fetch session has these partitions as they are */
    struct list working;   /* the next request waits for the jobs of these partitions */
    struct timer job_wait; /* ends that wait */
    /* The session at the leader. */
    int32_t session;                       /* 0: none */
    int32_t session_epoch;                 /* of the current or next request; 0: it names all partitions */
    int32_t batch_max;                     /* the largest max.message.bytes of its partitions */
    VECTOR(struct partition_id) forgotten; /* the partitions that have left since the last request */
    /* The request and its response, which is kept until nothing is `working`. */
    bool busy;             /* the request waits for its turn, or is on its way */
    struct copy_turn turn; /* only streams that catch up take turns */
    /* The last request was for partitions that are known to lag, and its response had no records. */
    bool was_withheld;
    /* The back-off after a request has failed. Its timer also serves the other waits before a request. */
    struct backoff backoff;
    struct arena arena;
    struct fetch_buffer buffer;
    struct node_call call;
    /* For the check that the leader still responds (leader_watch.h). */
    bool failed;       /* the last request got no response, and no check has found the next one waiting */
    uint64_t received; /* channel_bytes_received() at the last check */
};

/* A broker from which this loop fetches, or has fetched. */
struct leader {
    struct list link;
    int32_t id;
    struct fetch_stream streams[STREAM_KINDS];
    struct leader_watch watch;
    bool has_responded; /* since the last check of `watch` */
};

struct fetchers {
    struct partitions *ps;
    struct channel *channels[STREAM_KINDS]; /* NULL until a stream of that kind has sent a request */
    struct channel *probes;                 /* for the probes of leader_watch.h */
    struct fetch_pool in_sync, catching_up;
    struct list leaders;
    /* Checks that the leaders respond. Runs while anything is fetched, or a watch is active. */
    struct timer check;
    bool stopping;
};

/* Work in the pool, or a call to the leader, that must end before the partition is fetched again. */
struct follower_job {
    struct msg call;
    struct partitions *ps;
    struct partition *partition; /* NULL if the partition was unloaded meanwhile */
    struct follower_work work;
    /* The response that has caused this job. It is valid while the stream waits. */
    const struct FetchResponse_PartitionData *response;
    int32_t leader_epoch;
    int64_t began;
};

/* ---- joining and leaving streams ---- */

static struct partition *first_partition(const struct list *list)
{
    return list_first(list, struct partition, following.link);
}

static void move_to_end(struct list *list, struct partition *p)
{
    list_remove(&p->following.link);
    list_add(list, &p->following.link);
}

static bool has_partitions(const struct fetch_stream *s)
{
    return !list_empty(&s->changed) || !list_empty(&s->unchanged) || !list_empty(&s->working);
}

/* Has stream_continue() run after `ns`. */
static void stream_wait(struct fetch_stream *s, int64_t ns)
{
    struct loop *loop = s->ps->owner->loop;

    timer_set(loop, &s->backoff.timer, loop_now(loop) + ns);
}

/* Takes the partition out of its stream, if it is in one. The fetch session must then be told to forget the
 * partition. */
static void leave_stream(struct partition *p)
{
    struct following *f = &p->following;

    if (f->stream && f->stream->kind == STREAM_STEADY)
        *vector_add(f->stream->ps->heap, &f->stream->forgotten) = p->id;
    list_remove(&f->link);
    f->stream = NULL;
    f->sent_offset = -1;
    f->ready = false;
}

static void join_stream(struct fetch_stream *s, struct partition *p)
{
    ASSERT(s->leader == p->following.leader && !p->following.job);
    leave_stream(p);
    list_add(&s->changed, &p->following.link);
    p->following.stream = s;
}

static bool is_throttled(const struct fetch_stream *s)
{
    return s->kind == STREAM_THROTTLED || s->kind == STREAM_BACKLOG;
}

static bool is_catching_up(const struct fetch_stream *s)
{
    return s->kind == STREAM_LAGGING || is_throttled(s);
}

/* Returns the stream in which the partition begins or resumes fetching. No partition enters the steady stream
 * directly, because that stream's request may be waiting at the leader. */
static struct fetch_stream *entry_stream(const struct partition *p)
{
    struct fetch_stream *streams = p->following.leader->streams;

    if (!follower_lags(p) || p->rep.in_isr)
        return &streams[STREAM_FRESH];
    if (partition_is_backlog(p, p->rep.self, log_end(p->log)))
        return &streams[STREAM_BACKLOG];
    return &streams[p->throttled_follower ? STREAM_THROTTLED : STREAM_LAGGING];
}

/* Puts the partition into a stream. That stream sends its request only at the end of the loop's turn, so that
 * partitions that resume together share a request. */
static void resume_fetching(struct partition *p)
{
    struct fetch_stream *s = entry_stream(p);

    join_stream(s, p);
    if (!s->busy && !backoff_is_waiting(&s->backoff))
        stream_wait(s, 0);
}

static void on_retry_due(struct timer *t)
{
    resume_fetching(container_of(t, struct partition, following.retry));
}

/* Takes a partition that has failed with `err` out of its stream, until its back-off is over. A replica on a
 * full disk also asks to leave the ISR, because it would hold up the producers. */
static void back_off(struct partitions *ps, struct partition *p, enum err err)
{
    struct following *f = &p->following;
    int64_t ms =
        backoff_ms(f->failures, BACKOFF_FIRST_MS, config_int(ps->owner->config, C_replica_fetch_backoff_ms));

    if (err == E_FULL && log_directory(p->log)->full)
        isr_resign(ps, p);
    leave_stream(p);
    if (f->failures < INT8_MAX)
        f->failures++;
    f->last_error = (int16_t)err;
    f->retry.fire = on_retry_due;
    timer_set(ps->owner->loop, &f->retry, loop_now(ps->owner->loop) + ms * NS_PER_MS);
}

/* Decides how a partition goes on after a response or a job with the result `err`. After an error it backs
 * off. Otherwise it changes its stream only if it is in none, or belongs in another stream for catching
 * up. */
static void place_partition(struct partitions *ps, struct partition *p, enum err err, bool is_refusal)
{
    const struct following *f = &p->following;

    if (!f->leader || f->job)
        return;
    if (err) {
        follower_log_failure(ps, p, err, is_refusal);
        back_off(ps, p, err);
        return;
    }
    const struct fetch_stream *entry = entry_stream(p);
    const bool must_catch_up_elsewhere = is_catching_up(entry) && f->stream != entry;

    if (!f->stream || must_catch_up_elsewhere)
        resume_fetching(p);
}

/* Moves the partitions whose last response was good from the fresh stream to the steady stream. A partition
 * that the fetch session is about to forget stays for another response, because one request can't both forget
 * a partition and add it. */
static void take_ready_partitions(struct fetch_stream *steady)
{
    struct fetch_stream *fresh = &steady->leader->streams[STREAM_FRESH];

    if (!has_partitions(steady)) { /* a new session is simpler than forgetting all partitions */
        steady->session_epoch = 0;
        vector_drop(steady->ps->heap, &steady->forgotten);
    }
    each (id, steady->forgotten) {
        struct partition *p = partition_find_loaded(steady->ps, id);

        if (p && p->following.stream == fresh)
            p->following.ready = false;
    }
    list_each_safe (it, &fresh->changed) {
        struct partition *p = container_of(it, struct partition, following.link);

        if (p->following.ready)
            join_stream(steady, p);
    }
}

/* Moves each partition that no longer belongs in the catching-up stream `s` to its right stream. Either the
 * partition has caught up, or its throttle has changed. */
static void release_caught_up(struct fetch_stream *s)
{
    list_each_safe (it, &s->changed) {
        struct partition *p = container_of(it, struct partition, following.link);

        if (entry_stream(p) != s)
            resume_fetching(p);
    }
}

/* ---- throttles ---- */

static struct throttle_rate follower_rate(const struct fetch_stream *s)
{
    const enum config_id setting =
        s->kind == STREAM_BACKLOG ? C_balancer_bytes_per_second : C_follower_replication_throttled_rate;

    return throttle_rate(s->ps->owner->config, setting);
}

static struct throttle *follower_throttle(const struct fetch_stream *s)
{
    struct throttles *all = s->ps->owner->node->throttles;

    return s->kind == STREAM_BACKLOG ? &all->backlog_in : &all->follower;
}

static void charge_throttle(const struct fetch_stream *s, struct slice records)
{
    const struct serving_loop *owner = s->ps->owner;
    struct throttle_rate rate = follower_rate(s);

    throttle_add(follower_throttle(s), &rate, (int64_t)records.len, loop_now(owner->loop));
}

static void start_due_jobs(struct fetch_stream *s);
static bool wait_for_jobs(struct fetch_stream *s);
static bool wait_if_throttled(struct fetch_stream *s);
static void ask_for_turn(struct fetch_stream *s);
static void on_turn_granted(struct copy_turn *turn);
static void send_request(struct fetch_stream *s);
static void release_response(struct fetch_stream *s);
static void on_response(struct node_call *call);
static void apply_response(struct fetch_stream *s, const struct FetchResponse *out);
static void on_partition_response(struct fetch_stream *s, const struct uuid *topic,
                                  const struct FetchResponse_PartitionData *in);
static enum err apply_or_start_job(struct partitions *ps, struct partition *p,
                                   const struct FetchResponse_PartitionData *in);
static void job_start(struct partitions *ps, struct partition *p, struct follower_work work,
                      const struct FetchResponse_PartitionData *response);
static void on_job_ended(struct msg *call);
static void schedule_check(struct fetchers *f);

/* ---- step 1: wait until the stream may send ---- */

/* Sends the stream's next request, unless the stream has to wait for something. Whatever ends that wait calls
 * this function again. */
static void stream_continue(struct fetch_stream *s)
{
    if (s->busy || backoff_is_waiting(&s->backoff))
        return;
    if (s->kind == STREAM_STEADY)
        take_ready_partitions(s);
    if (s->session_epoch == 0) /* without a session, the request must name all partitions */
        list_take(&s->changed, &s->unchanged);
    start_due_jobs(s);
    if (wait_for_jobs(s))
        return;
    release_response(s);
    if (s->kind == STREAM_FRESH) /* the steady stream may be idle, and could take over partitions now */
        stream_continue(&s->leader->streams[STREAM_STEADY]);
    if (is_catching_up(s))
        release_caught_up(s);
    if (!has_partitions(s)) {
        s->was_withheld = false;
        arena_drop(&s->arena);
        fetch_buffer_drop(&s->buffer);
        return;
    }
    if (!is_catching_up(s) || s->turn.state == TURN_GRANTED)
        send_request(s);
    else if (!wait_if_throttled(s))
        ask_for_turn(s);
}

static void on_wait_ended(struct timer *t)
{
    stream_continue(container_of(t, struct fetch_stream, backoff.timer));
}

/* Starts a job for each partition that must sync its log, or report a problem, before the next request names
 * it (invariant 2 of fetcher.h). Unsynced records needn't come from the last response: they may be left from
 * an error, a time as leader, a restart or a new setting. */
static void start_due_jobs(struct fetch_stream *s)
{
    struct partition *p;
    struct list unchecked;

    list_init(&unchecked);
    list_take(&unchecked, &s->changed);
    while ((p = first_partition(&unchecked))) {
        move_to_end(&s->changed, p);
        if (follower_must_flush(p))
            job_start(s->ps, p, (struct follower_work){.kind = WORK_FLUSH}, NULL);
        else if (follower_must_report(p))
            job_start(s->ps, p, (struct follower_work){.kind = WORK_REPORT}, NULL);
    }
}

/* Returns true if the stream must wait for jobs. The end of the last job continues the stream, or else a
 * timer after JOB_WAIT_MS. */
static bool wait_for_jobs(struct fetch_stream *s)
{
    struct loop *loop = s->ps->owner->loop;

    if (list_empty(&s->working))
        timer_stop(&s->job_wait);
    else if (list_empty(&s->job_wait.link))
        timer_set(loop, &s->job_wait, loop_now(loop) + JOB_WAIT_MS * NS_PER_MS);
    return !list_empty(&s->working);
}

/* The stream has waited long enough, and goes on without the partitions whose jobs still run. */
static void on_job_wait_ended(struct timer *t)
{
    struct fetch_stream *s = container_of(t, struct fetch_stream, job_wait);
    struct partition *p;

    while ((p = first_partition(&s->working)))
        leave_stream(p);
    stream_continue(s);
}

/* Returns true if this broker's rate is used up, or if the leader withholds the records, as it does when its
 * own rate is used up. A timer continues the stream then. */
static bool wait_if_throttled(struct fetch_stream *s)
{
    const struct serving_loop *owner = s->ps->owner;
    struct throttle_rate rate = follower_rate(s);
    int64_t ns = is_throttled(s) ? throttle_wait(follower_throttle(s), &rate, loop_now(owner->loop)) : 0;

    if (s->was_withheld)
        ns = THROTTLE_POLL_MS * NS_PER_MS;
    s->was_withheld = false;
    if (ns > 0)
        stream_wait(s, min(ns, THROTTLE_POLL_MS * NS_PER_MS));
    return ns > 0;
}

/* Returns how many bytes a request may ask for. A throttled stream asks for small responses, so that its
 * records arrive evenly. */
static int32_t response_bytes_max(const struct fetch_stream *s)
{
    int64_t bytes = config_int(s->ps->owner->config, C_replica_fetch_response_max_bytes);

    if (is_throttled(s))
        bytes = min(bytes, follower_rate(s).bytes / THROTTLE_PARTS);
    return fetch_pool_limit(s->buffer.pool, bytes);
}

/* Asks for a turn in the copy window (copy_window.h). A stream with few partitions asks for no more bytes
 * than these can get, and so leaves room for other streams. */
static void ask_for_turn(struct fetch_stream *s)
{
    const int64_t partition_max = config_int(s->ps->owner->config, C_replica_fetch_max_bytes);
    const int32_t response_max = response_bytes_max(s);
    int64_t bytes = 0;

    list_each (it, &s->changed)
        bytes += partition_max;
    s->busy = true;
    copy_turn_ask(&s->turn, s->ps->owner, (struct copy_source){.broker = s->leader->id},
                  (int32_t)min(bytes, response_max), on_turn_granted);
}

static void on_turn_granted(struct copy_turn *turn)
{
    struct fetch_stream *s = container_of(turn, struct fetch_stream, turn);

    s->busy = false;
    if (!s->ps->fetchers->stopping)
        stream_continue(s);
    if (!s->busy) /* the partitions have left meanwhile, or need a job first */
        copy_turn_end(turn);
}

/* ---- step 2: send the request ---- */

static void fill_partition(struct fetch_stream *s, struct partition *p,
                           struct FetchRequest_FetchPartition *out)
{
    ASSERT(p->following.stream == s && !p->following.job);                  /* invariant 1 */
    ASSERT(!log_flush_due(p->log));                                         /* invariant 2 */
    ASSERT(p->rep.role == ROLE_FOLLOWER && p->rep.leader == s->leader->id); /* invariant 3 */
    out->partition = p->id.index;
    out->current_leader_epoch = p->rep.leader_epoch;
    out->fetch_offset = p->following.sent_offset = follower_fetch_offset(p);
    out->last_fetched_epoch = follower_last_epoch(p);
    out->log_start_offset = follower_start(p);
    out->partition_max_bytes = (int32_t)config_int(s->ps->owner->config, C_replica_fetch_max_bytes);
    out->high_watermark = p->rep.hw;
    out->synced_offset = log_synced(p->log);
    out->lacks_space = follower_lacks_space(p);
    out->has_consumers = partition_has_consumers(p);
    out->owes_epoch = partition_owes_epoch(p, p->rep.leader_epoch);
    s->batch_max = max(s->batch_max, log_settings(p->log)->max_message_bytes);
}

/* Adds the partitions of s->changed to the request. Their order stays, because the leader serves the
 * partitions in that order. So only adjacent partitions of a topic share the topic's entry. */
static void add_changed_partitions(struct fetch_stream *s, struct FetchRequest *in)
{
    int n = 0;

    list_each (it, &s->changed)
        n++;

    struct FetchRequest_FetchPartition *slot = proto_new(&FetchRequest_FetchPartition_type, &s->arena, n);
    struct FetchRequest_FetchTopic *topic = NULL;

    in->topics.v = proto_new(&FetchRequest_FetchTopic_type, &s->arena, n);
    list_each (it, &s->changed) {
        struct partition *p = container_of(it, struct partition, following.link);

        if (!topic || !uuid_eq(topic->topic_id, p->id.topic_id)) {
            topic = &in->topics.v[in->topics.n++];
            topic->topic_id = p->id.topic_id;
            topic->partitions.v = slot;
        }
        fill_partition(s, p, slot++);
        topic->partitions.n++;
    }
}

static void add_forgotten_partitions(struct fetch_stream *s, struct FetchRequest *in)
{
    int32_t *slot = arena_array(&s->arena, int32_t, s->forgotten.n);
    struct FetchRequest_ForgottenTopic *topic = NULL;

    in->forgotten_topics_data.v = proto_new(&FetchRequest_ForgottenTopic_type, &s->arena, s->forgotten.n);
    each (id, s->forgotten) {
        if (!topic || !uuid_eq(topic->topic_id, id->topic_id)) {
            topic = &in->forgotten_topics_data.v[in->forgotten_topics_data.n++];
            topic->topic_id = id->topic_id;
            topic->partitions.v = slot;
        }
        *slot++ = id->index;
        topic->partitions.n++;
    }
}

/* Returns the request's max_wait_ms. A stream that catches up doesn't wait for records at the leader, because
 * other streams wait for its turn in the copy window. */
static int32_t wait_ms(const struct fetch_stream *s)
{
    if (s->kind == STREAM_FRESH)
        return FRESH_WAIT_MS;
    if (is_catching_up(s))
        return 0;
    return (int32_t)config_int(s->ps->owner->config, C_replica_fetch_wait_max_ms);
}

/* Builds the stream's next request. In the steady stream, the partitions that the request names count as
 * unchanged from now on. */
static struct FetchRequest *build_request(struct fetch_stream *s)
{
    const struct serving_loop *owner = s->ps->owner;
    const struct image_broker *self = image_broker(owner->image, owner->node->id);
    struct FetchRequest *in = proto_new(&FetchRequest_type, &s->arena, 1);

    in->replica_state.replica_id = owner->node->id;
    in->replica_state.replica_epoch = self ? self->reg.epoch : -1;
    in->max_wait_ms = wait_ms(s);
    in->min_bytes = fetch_pool_limit(s->buffer.pool, config_int(owner->config, C_replica_fetch_min_bytes));
    in->max_bytes = is_catching_up(s) ? s->turn.bytes : response_bytes_max(s);
    in->runs_weir = true;
    in->reports_consumers = true;
    in->session_id = s->session;
    in->session_epoch = s->kind == STREAM_STEADY ? s->session_epoch : NO_SESSION;
    if (s->session_epoch == 0) /* the request names all partitions, and so finds their limit anew */
        s->batch_max = 0;
    else if (s->forgotten.n > 0)
        add_forgotten_partitions(s, in);
    add_changed_partitions(s, in);
    vector_drop(s->ps->heap, &s->forgotten);
    if (s->kind == STREAM_STEADY)
        list_take(&s->unchanged, &s->changed);
    return in;
}

static struct channel *open_channel(const struct serving_loop *owner, bool transient)
{
    const struct channel_options o = {.home = owner->loop,
                                      .net = owner->net,
                                      .to = DIAL_BROKERS,
                                      .timeout_ms =
                                          config_int(owner->node->config, C_replica_socket_timeout_ms),
                                      .transient = transient};

    return channel_new(&o, "broker-%d-fetcher-%d", owner->node->id, owner->index);
}

static struct channel *get_or_open_channel(const struct fetch_stream *s)
{
    struct channel **channel = &s->ps->fetchers->channels[s->kind];

    if (!*channel)
        *channel = open_channel(s->ps->owner, false);
    return *channel;
}

static void send_request(struct fetch_stream *s)
{
    const struct FetchRequest *in = build_request(s);

    ASSERT(!s->busy && list_empty(&s->working));
    s->call = (struct node_call){.to = to_node(s->leader->id),
                                 .api_key = API_Fetch,
                                 .version_min = VERSION_MIN,
                                 .in = in,
                                 .arena = &s->arena,
                                 .buffer = &s->buffer.response,
                                 .response_more = (size_t)s->ps->n_loaded * PARTITION_BYTES,
                                 .done = on_response};
    /* The leader sends its first batch whole, even if that is more than was asked for. */
    s->call.records_max = (size_t)in->max_bytes + (size_t)s->batch_max;
    s->call.records_max += (size_t)io_memory_max(s->ps->io) / LARGE_BATCH_SHARE;
    s->busy = true;
    channel_send(get_or_open_channel(s), &s->call);
    schedule_check(s->ps->fetchers);
}

/* ---- step 3: apply the response ---- */

/* A connection that the leader has closed or reset suggests that the leader has died
 * (node/lost_brokers.h). */
static void track_leader_connection(const struct fetch_stream *s, enum err err)
{
    const struct serving_loop *owner = s->ps->owner;

    if (err == E_EOF || err == E_RESET)
        lost_brokers_add(owner->node->lost_brokers, s->leader->id, loop_now(owner->loop));
    else if (!err)
        lost_brokers_remove(owner->node->lost_brokers, s->leader->id);
}

/* Returns true if a request without a response speaks against the leader. It doesn't if this broker has
 * cancelled the request, or had no memory for the response. */
static bool is_leader_at_fault(const struct fetch_stream *s, enum err err)
{
    return err != E_CANCELED && err != E_MESSAGE_TOO_LARGE && !fetch_buffer_is_waiting(&s->buffer);
}

static void release_response(struct fetch_stream *s)
{
    arena_reset(&s->arena);
    fetch_buffer_release(&s->buffer);
}

/* Ends the stream's request, and begins the next. After a failure, the next request opens a new session. */
static void on_response(struct node_call *call)
{
    struct fetch_stream *s = container_of(call, struct fetch_stream, call);
    const struct FetchResponse *out = call->out;

    ASSERT(s->busy);
    copy_turn_end(&s->turn);
    track_leader_connection(s, call->err);
    if (s->ps->fetchers->stopping) {
        fetch_buffer_drop(&s->buffer);
        return;
    }
    s->failed = !out && is_leader_at_fault(s, call->err);
    s->leader->has_responded |= out != NULL;
    if (call->err == E_MESSAGE_TOO_LARGE)
        TRACE(s->ps->io, follower_response_too_large, s->leader->id, (long long)call->records_max);
    if (out && !out->error_code) {
        apply_response(s, out);
        backoff_reset(&s->backoff);
    } else {
        const bool has_only_lost_session = out && s->session_epoch != 0;

        if (!has_only_lost_session)
            backoff_wait(&s->backoff, s->ps->owner->loop);
        s->session_epoch = 0;
        release_response(s);
    }
    s->busy = false;
    stream_continue(s);
}

/* Returns true if each partition of a catching-up stream has had a response that showed its lag. Before its
 * first response, a partition is only assumed to lag. */
static bool are_all_known_to_lag(const struct fetch_stream *s)
{
    list_each (it, &s->changed)
        if (!container_of(it, struct following, link)->ready)
            return false;
    return true;
}

/* Advances the fetch session, and applies the response to each partition that it names. */
static void apply_response(struct fetch_stream *s, const struct FetchResponse *out)
{
    bool has_session = s->kind == STREAM_STEADY && out->session_id && s->session_epoch < INT32_MAX;

    s->was_withheld = is_catching_up(s) && are_all_known_to_lag(s);
    s->session = s->kind == STREAM_STEADY ? out->session_id : 0;
    s->session_epoch = has_session ? s->session_epoch + 1 : 0;
    if (!has_session) /* the leader's cache of sessions may be full */
        list_take(&s->changed, &s->unchanged);
    each (topic, out->responses)
        each (part, topic->partitions)
            on_partition_response(s, &topic->topic_id, part);
}

/* Applies one partition's part of a response, unless that part is outdated (invariant 3 of fetcher.h). */
static void on_partition_response(struct fetch_stream *s, const struct uuid *topic,
                                  const struct FetchResponse_PartitionData *in)
{
    struct partition *p = partition_find_loaded(s->ps, &(struct partition_id){*topic, in->partition_index});

    if (is_throttled(s))
        charge_throttle(s, in->records);
    if (in->records.len > 0)
        s->was_withheld = false;
    if (!p || p->following.stream != s)
        return;
    if (p->following.job) /* the response names the partition twice */
        return;
    /* A session must learn the partition's new offset. Without a session, the partitions that got records go
     * last in the next request, so that the leader serves all partitions in turn. */
    if (s->session_epoch > 0 || in->records.len > 0)
        move_to_end(&s->changed, p);
    if (p->following.sent_offset == follower_fetch_offset(p))
        place_partition(s->ps, p, apply_or_start_job(s->ps, p, in), in->error_code != 0);
}

/* Applies the partition's part of a response to its log, and starts a job if that needs slow work. */
static enum err apply_or_start_job(struct partitions *ps, struct partition *p,
                                   const struct FetchResponse_PartitionData *in)
{
    struct follower_work work;
    enum err err = follower_apply(ps, p, in, &work);

    if (err || !p->following.stream) /* the log's directory may have failed meanwhile */
        return err;
    /* With these kinds of work, the response has been applied in full. */
    if (work.kind == WORK_NONE || work.kind == WORK_FLUSH || work.kind == WORK_PAUSE) {
        p->following.ready = true;
        p->following.failures = 0;
    }
    if (work.kind != WORK_NONE)
        job_start(ps, p, work, in);
    return E_OK;
}

/* ---- step 4: jobs ---- */

/* Starts the slow work that must precede the partition's next fetch. The stream waits briefly for the job,
 * unless the partition's last job was slow. */
static void job_start(struct partitions *ps, struct partition *p, struct follower_work work,
                      const struct FetchResponse_PartitionData *response)
{
    struct follower_job *job = heap_alloc(ps->heap, sizeof(*job));

    ASSERT(p->following.stream && !p->following.job);
    *job = (struct follower_job){.ps = ps,
                                 .partition = p,
                                 .work = work,
                                 .response = response,
                                 .leader_epoch = p->rep.leader_epoch,
                                 .began = loop_now(ps->owner->loop)};
    p->following.job = job;
    if (p->following.slow)
        leave_stream(p);
    else
        move_to_end(&p->following.stream->working, p);
    follower_work_start(ps, p, &job->work, get_or_open_channel(&p->following.leader->streams[STREAM_FRESH]),
                        call_begin(ps->owner->loop, &job->call, on_job_ended));
}

/* Finishes the job's work. If the work had to precede an append, applies the response again. That is possible
 * only if the partition is still in its stream, because otherwise the response has been freed. */
static enum err continue_after_job(const struct follower_job *job)
{
    struct partition *p = job->partition;
    enum err err;

    if (!p->following.leader || job->leader_epoch != p->rep.leader_epoch)
        return E_OK;
    err = follower_work_end(job->ps, p, &job->work);
    if (err || !job->work.precedes_append || !p->following.stream)
        return err;
    return apply_or_start_job(job->ps, p, job->response);
}

/* Lets the partition be fetched again, and continues its stream if this was the last job that the stream
 * waited for. */
static void on_job_ended(struct msg *call)
{
    struct follower_job *job = container_of(call, struct follower_job, call);
    struct partitions *ps = job->ps;
    struct partition *p = job->partition;

    if (p) {
        struct fetch_stream *s = p->following.stream;

        ASSERT(p->following.job == job); /* invariant 1 */
        p->following.job = NULL;
        p->following.slow = loop_now(ps->owner->loop) - job->began >= JOB_WAIT_MS * NS_PER_MS;
        if (s)
            move_to_end(&s->changed, p);
        place_partition(ps, p, continue_after_job(job), false);
        if (s && list_empty(&s->working))
            stream_continue(s);
    }
    heap_free(ps->heap, job);
}

/* ---- checking that the leaders answer ---- */

/* Returns what the stream has shown of its leader since the last check, and begins the next period. A
 * response that waits for this broker's memory counts as an answer. */
static enum fetch_progress take_progress(struct fetch_stream *s)
{
    const struct channel *channel = s->ps->fetchers->channels[s->kind];
    uint64_t before = s->received;
    bool failed = s->failed && has_partitions(s);

    s->received = channel ? channel_bytes_received(channel, s->leader->id) : 0;
    s->failed = failed && !s->busy;
    if (failed)
        return FETCH_FAILING;
    if (s->received != before || fetch_buffer_is_waiting(&s->buffer))
        return FETCH_ANSWERED;
    return s->busy && s->turn.state != TURN_WAITING ? FETCH_WAITING : FETCH_IDLE;
}

/* The consumers of a follower that can't reach its leader must go to that leader (follower_reads.h). */
static void wake_consumers(const struct fetchers *f, const struct leader *l)
{
    list_each (it, &f->ps->loaded) {
        struct partition *p = container_of(it, struct partition, link);

        if (p->following.leader == l)
            watchers_wake_consumers(p);
    }
}

/* Tells the leader's watch what the streams have shown. Cancels the requests that are stuck: a stalled
 * response whose memory others need, and silent requests to a leader that is reachable again. Returns true if
 * the leader needs further checks. */
static bool check_leader(struct fetchers *f, struct leader *l, int64_t late_ms)
{
    enum fetch_progress of_stream[STREAM_KINDS];
    enum fetch_progress progress = FETCH_IDLE;
    const bool was_unreachable = leader_watch_is_unreachable(&l->watch);

    for (int kind = 0; kind < STREAM_KINDS; kind++) {
        of_stream[kind] = take_progress(&l->streams[kind]);
        if (fetch_buffer_must_give_way(&l->streams[kind].buffer, of_stream[kind] == FETCH_WAITING))
            channel_cancel(f->channels[kind], l->id);
        progress = max(of_stream[kind], progress);
    }
    l->has_responded = false;
    if (leader_watch_check(&l->watch, progress, late_ms, f->probes))
        for (int kind = 0; kind < STREAM_KINDS; kind++)
            if (of_stream[kind] == FETCH_WAITING)
                channel_cancel(f->channels[kind], l->id);
    if (!was_unreachable && leader_watch_is_unreachable(&l->watch))
        wake_consumers(f, l);
    return progress != FETCH_IDLE || leader_watch_is_active(&l->watch);
}

static void on_check_due(struct timer *t)
{
    struct fetchers *f = container_of(t, struct fetchers, check);
    const int64_t late_ms = (loop_now(f->ps->owner->loop) - t->due) / NS_PER_MS;

    list_each (it, &f->leaders)
        if (check_leader(f, container_of(it, struct leader, link), late_ms))
            schedule_check(f);
}

static void schedule_check(struct fetchers *f)
{
    struct loop *loop = f->ps->owner->loop;

    if (list_empty(&f->check.link))
        timer_set(loop, &f->check, loop_now(loop) + LEADER_CHECK_MS * NS_PER_MS);
}

/* ---- the partitions to follow ---- */

static struct leader *find_or_add_leader(struct fetchers *f, int32_t id)
{
    list_each (it, &f->leaders) {
        struct leader *known = container_of(it, struct leader, link);

        if (known->id == id)
            return known;
    }

    struct leader *l = heap_alloc(f->ps->heap, sizeof(*l));

    l->id = id;
    leader_watch_init(&l->watch, f->ps->owner, id);
    for (int kind = 0; kind < STREAM_KINDS; kind++) {
        struct fetch_stream *s = &l->streams[kind];

        *s =
            (struct fetch_stream){.leader = l, .ps = f->ps, .kind = kind, .job_wait.fire = on_job_wait_ended};
        list_init(&s->changed);
        list_init(&s->unchanged);
        list_init(&s->working);
        list_init(&s->job_wait.link);
        backoff_init(&s->backoff, on_wait_ended);
        s->backoff.max_ms = config_int(f->ps->owner->config, C_replica_fetch_backoff_ms);
        arena_init(&s->arena, f->ps->heap, SIZE_MAX);
        fetch_buffer_init(&s->buffer, is_catching_up(s) ? &f->catching_up : &f->in_sync);
    }
    list_add(&f->leaders, &l->link);
    return l;
}

/* Stops fetching the partition. A running job goes on, and the partition isn't fetched from any leader until
 * that job has ended. */
static void stop_following(struct partition *p)
{
    leave_stream(p);
    timer_stop(&p->following.retry);
    p->following.leader = NULL;
}

void fetchers_update(struct fetchers *f, struct partition *p)
{
    stop_following(p);
    if (p->rep.role != ROLE_FOLLOWER || f->stopping || log_is_offline(p->log))
        return;
    p->following.leader = find_or_add_leader(f, p->rep.leader);
    p->following.failures = 0;
    follower_begin_epoch(p);
    if (p->following.job)
        return;
    backoff_reset(&entry_stream(p)->backoff); /* the leader may be back */
    resume_fetching(p);
}

void fetchers_report_state(struct partition *p)
{
    struct fetch_stream *s = p->following.stream;

    if (s && s->kind == STREAM_STEADY && !p->following.job)
        move_to_end(&s->changed, p);
}

/* `watch` learns of a response only at its next check. Until then, `has_responded` keeps a handover from
 * treating the leader as unreachable. */
static bool is_leader_silent(const struct leader *l)
{
    return leader_watch_is_unreachable(&l->watch) && !l->has_responded;
}

bool fetchers_is_failing(const struct partition *p)
{
    const struct following *f = &p->following;

    if (!f->leader || f->failures > 0 || is_leader_silent(f->leader))
        return true;
    /* One failure may be a connection that was reset, and the next attempt follows within milliseconds. */
    return f->stream && f->stream->failed && f->stream->backoff.failures > 1;
}

enum err fetchers_last_refusal(const struct partition *p)
{
    const struct following *f = &p->following;

    if (!f->leader || f->failures == 0 || is_leader_silent(f->leader))
        return E_OK;
    return f->last_error;
}

void fetchers_forget(struct partition *p)
{
    stop_following(p);
    if (p->following.job)
        p->following.job->partition = NULL;
    p->following.job = NULL;
}

/* ---- start and stop ---- */

struct fetchers *fetchers_new(struct partitions *ps)
{
    struct fetchers *f = heap_alloc(ps->heap, sizeof(*f));

    f->ps = ps;
    f->probes = open_channel(ps->owner, true);
    fetch_pool_init(&f->in_sync, ps->owner);
    fetch_pool_init(&f->catching_up, ps->owner);
    f->check.fire = on_check_due;
    list_init(&f->check.link);
    list_init(&f->leaders);
    return f;
}

void fetchers_stop(struct fetchers *f, struct msg *call)
{
    struct call_group *g = call_group_new(f->ps->heap, f->ps->owner->loop, call);

    f->stopping = true;
    timer_stop(&f->check);
    channel_stop(f->probes, call_group_add(g, NULL));
    list_each_safe (it, &f->ps->loaded) {
        struct partition *p = container_of(it, struct partition, link);

        fetchers_forget(p);
    }
    for (int kind = 0; kind < STREAM_KINDS; kind++) {
        list_each (it, &f->leaders) {
            struct fetch_stream *s = &container_of(it, struct leader, link)->streams[kind];

            backoff_reset(&s->backoff);
            timer_stop(&s->job_wait);
            copy_turn_await(&s->turn, call_group_add(g, NULL));
        }
        channel_stop(f->channels[kind], call_group_add(g, NULL));
    }
    call_group_close(g);
}

void fetchers_drop(struct fetchers *f)
{
    list_each_safe (it, &f->leaders) {
        struct leader *l = container_of(it, struct leader, link);

        for (int kind = 0; kind < STREAM_KINDS; kind++) {
            arena_drop(&l->streams[kind].arena);
            fetch_buffer_drop(&l->streams[kind].buffer);
            vector_drop(f->ps->heap, &l->streams[kind].forgotten);
        }
        heap_free(f->ps->heap, l);
    }
    heap_free(f->ps->heap, f);
}
