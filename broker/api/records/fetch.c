/* Fetch: sends records to consumers and followers. Each partition's loop finds a range of a log file, and the
 * request's loop sends the ranges from the page cache.
 *
 *   fetch() ─► open the session ─► find the active partitions ─► first sweep ─► advance() ─► respond
 *                                                                                 ▲   │ too little, or not in memory
 *                                     a sweep or a job ends, a partition changes, └───┘
 *                                     max.wait is over, the connection closes
 *
 * This file runs on the request's loop. The others:
 *   fetch_session.h    which partitions a request has to look at
 *   fetch_set.h        takes them to their loops, and learns of their changes
 *   fetch_part.h       reads one of them, by the rules in fetch_consumer.c or fetch_follower.c
 *   fetch_response.h   divides max.bytes, and builds the response
 *   fetch_tls.h        checks the records that TLS reads anyway */
#include "proto/schema/Fetch.h"
#include "broker/api/handlers.h"
#include "broker/api/records/fetch_response.h"
#include "broker/node/lost_brokers.h"
#include "broker/request/cost.h"
#include "broker/request/net.h"
#include "broker/request/net_counts.h"

/* A session's idle partitions are still read this many times per replica.lag.time.max.ms. That keeps a
 * follower in the ISR, and shows every reader what retention has deleted. */
enum { IDLE_READS = 4 };

struct fetch {
    struct request *r;
    struct fetch_reader reader;
    struct fetch_session *session;
    struct timer timer;
    bool may_wait; /* true while the fetch may wait for min.bytes */
    bool is_shutting_down;
};

/* Updates the metrics when a fetch begins (1) or ends (-1), which is also when sessions come and go. */
static void count_fetch(const struct request *r, int change)
{
    struct net_counts *counts = net_counts(r->net->net);

    counts->fetches_in_progress += change;
    counts->fetch_sessions = fetch_sessions_count(r->net->sessions);
    counts->fetch_sessions_evicted = fetch_sessions_evicted(r->net->sessions);
}

/* ---- waiting and responding ---- */

static void end_fetch(struct fetch *f)
{
    timer_stop(&f->timer);
    fetch_set_end(&f->session->set);
    fetch_session_close(f->session);
    count_fetch(f->r, -1);
    request_respond(f->r);
}

/* Returns true if the response may leave out records that aren't in the page cache. A follower that catches
 * up on some partitions must not hold back its other partitions, whose producers wait. The follower's session
 * remembers what the pool has read, so a later response can have those records. Every other fetch waits for
 * the disk. */
static bool skips_cold(const struct fetch *f)
{
    return f->reader.is_broker && f->session->id;
}

/* Returns false if the response has to wait for the disk. */
static bool try_to_respond(struct fetch *f, bool is_urgent)
{
    struct fetch_division d = fetch_divide_max_bytes(f->session, f->reader.max_bytes, skips_cold(f));

    if (d.has_cold) {
        const bool is_worth_sending = d.bytes > 0 || is_urgent;

        if (!skips_cold(f) || !is_worth_sending)
            return false;
    }
    const bool may_send_records = f->reader.kind->charge(f->r, d.bytes, d.throttled_bytes, d.backlog_bytes);

    fetch_build_response(f->r, f->session, &f->reader, may_send_records);
    end_fetch(f);
    return true;
}

static bool waits_for_disk(const struct fetch *f)
{
    return f->session->set.jobs > 0 && !skips_cold(f);
}

/* As in Kafka, a fetch whose only records are in the bucket waits remote.fetch.max.wait.ms for them, even if
 * its max.wait is shorter. */
static bool keep_waiting_for_bucket(struct fetch *f, const struct fetch_found *found)
{
    struct request *r = f->r;
    const bool has_only_remote = found->has_remote && found->ranges <= 0;

    if (!has_only_remote || found->is_urgent)
        return false;
    if (f->is_shutting_down || !request_may_wait(r))
        return false;
    const int64_t deadline =
        r->received_at + config_int(r->net->config, C_remote_fetch_max_wait_ms) * NS_PER_MS;

    if (deadline <= loop_now(r->net->loop))
        return false;
    timer_set(r->net->loop, &f->timer, deadline);
    return true;
}

/* Decides the next step after any event, from the present state alone. */
static void advance(void *arg)
{
    struct fetch *f = arg;
    struct fetch_set *set = &f->session->set;

    if (fetch_set_is_reading(set))
        return;
    stopwatch_enter(&f->r->stopwatch, TIME_LOCAL, loop_now(f->r->net->loop));
    if (waits_for_disk(f))
        return;
    if (!f->r->conn) {
        end_fetch(f);
        return;
    }
    if (fetch_set_has_unread(set)) {
        fetch_set_read(set);
        return;
    }
    const struct fetch_found found = fetch_set_found(set);
    /* Records that must first be searched for have no size yet. try_to_respond() starts that search. */
    const bool has_enough = found.bytes >= f->reader.min_bytes || found.searches > 0;
    const bool is_due = !f->may_wait || found.is_urgent || has_enough;

    if (is_due && !keep_waiting_for_bucket(f, &found) && try_to_respond(f, found.is_urgent))
        return;
    /* The fetch goes on waiting. Another sweep reads what has changed, and gives the wakes back to the
     * owners. */
    if (!waits_for_disk(f))
        fetch_set_read(set);
    if (!fetch_set_is_reading(set) && set->jobs == 0)
        stopwatch_enter(&f->r->stopwatch, TIME_IDLE, loop_now(f->r->net->loop));
}

static void on_max_wait_over(struct timer *t)
{
    struct fetch *f = container_of(t, struct fetch, timer);

    f->may_wait = false;
    advance(f);
}

static void on_shutdown_begun(struct request *r)
{
    struct fetch *f = r->state;

    f->is_shutting_down = true;
    timer_set(r->net->loop, &f->timer, loop_now(r->net->loop));
}

static void on_connection_closed(struct request *r)
{
    struct fetch *f = r->state;

    if (f->reader.is_broker)
        lost_brokers_add(r->net->node->lost_brokers, f->reader.replica, loop_now(r->net->loop));
    fetch_set_abandon_jobs(&f->session->set);
    advance(f);
}

/* ---- finding the partitions ---- */

/* A topic is looked up and authorized once for all its partitions in a row, because a fetch may name
 * thousands. */
struct topic_lookup {
    const struct fetch_part *of; /* the part for which the topic was looked up */
    enum err err;
    const struct image_topic *topic;
    const struct serving_loop *first; /* the loop of the topic's partition 0 */
};

static struct topic_lookup look_up_topic(struct fetch *f, const struct fetch_part *part)
{
    struct request *r = f->r;
    struct topic_lookup l = {.of = part,
                             .topic = r->version >= 13 ? image_topic_by_id(r->net->image, part->id.topic_id)
                                                       : image_topic_by_name(r->net->image, part->topic)};

    if (!l.topic && r->version >= 13)
        l.err = E_UNKNOWN_TOPIC_ID;
    else if (!f->reader.kind->authorize(r, &f->reader, l.topic ? l.topic->name : part->topic))
        l.err = E_TOPIC_AUTHORIZATION_FAILED;
    else if (!l.topic)
        l.err = E_UNKNOWN_TOPIC_OR_PARTITION;
    else
        l.first = partition_loop(r->net->node, l.topic->name, 0);
    return l;
}

/* Checks that the partition exists and that the reader may read it, and assigns the part to the partition's
 * loop. */
static enum err place_part(struct fetch *f, struct fetch_part *part, struct topic_lookup *last)
{
    if (!last->of || !fetch_parts_share_topic(last->of, part))
        *last = look_up_topic(f, part);
    if (last->err)
        return last->err;
    part->id.topic_id = last->topic->id;
    if (part->id.index < 0 || (uint32_t)part->id.index >= last->topic->partitions.count)
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    fetch_set_place(&f->session->set, part, partition_loop_from(last->first, part->id.index));
    return E_OK;
}

/* Stores this request's terms (struct fetch_terms) in the session. Returns true if they differ from the terms
 * of the session's last request, so that all partitions must be read again. */
static bool update_terms(struct fetch *f)
{
    const struct request *r = f->r;
    const struct FetchRequest *in = r->in;
    int64_t period_ms = config_int(r->net->config, C_replica_lag_time_max_ms) / IDLE_READS;
    /* The session's id staggers the periods, so that not all sessions are read at once. A follower ignores
     * access_version: it is authorized for all topics at once, and its watches report the changes of the
     * partitions that it follows. */
    struct fetch_terms terms = {.access_version = f->reader.is_broker ? 0 : r->net->access_version,
                                .replica_epoch = f->reader.replica_epoch,
                                .period =
                                    (loop_now(r->net->loop) / NS_PER_MS + f->session->id) / max(period_ms, 1),
                                .replica = f->reader.replica,
                                .version = r->version,
                                .isolation_level = in->isolation_level,
                                .is_malformed = f->reader.is_malformed};

    memcpy(terms.ip, r->peer->ip, sizeof(terms.ip));
    const bool differ = memcmp(&terms, &f->session->terms, sizeof(terms)) != 0;

    f->session->terms = terms;
    return differ;
}

/* Chooses the parts that the first sweep reads. Returns false if any part was refused. */
static bool place_active_parts(struct fetch *f)
{
    const bool has_new_terms = f->session->id && update_terms(f);
    bool all_placed = true;
    struct topic_lookup last = {0};

    if (has_new_terms)
        fetch_session_activate_all(f->session);
    fetch_session_sort(f->session);
    list_each (it, &f->session->set.active) {
        struct fetch_part *part = container_of(it, struct fetch_part, active);

        if (has_new_terms || !part->shard || part->err)
            part->err = place_part(f, part, &last);
        part->is_refused = part->err != E_OK;
        part->is_idle = false;
        if (part->is_refused)
            all_placed = false;
        else
            fetch_set_mark_unread(part);
    }
    return all_placed;
}

/* ---- the request ---- */

static bool is_isolation_level_valid(const struct FetchRequest *in)
{
    return in->isolation_level == 0 || in->isolation_level == 1;
}

static void reader_init(struct fetch_reader *reader, struct request *r)
{
    const struct FetchRequest *in = r->in;
    int64_t limit = config_int(r->net->config, C_fetch_max_bytes);

    reader->replica = r->version >= 15 ? in->replica_state.replica_id : in->replica_id;
    reader->kind = reader->replica < 0 ? &fetch_by_consumer : &fetch_by_follower;
    reader->stopwatch = &r->stopwatch;
    r->fetch_origin = reader->replica < 0 ? FETCH_OF_CONSUMER : FETCH_OF_FOLLOWER;
    reader->is_malformed = in->max_bytes < 0 || !is_isolation_level_valid(in);
    reader->min_bytes = in->max_wait_ms > 0 ? in->min_bytes : 0;
    reader->max_bytes = min(in->max_bytes, limit);
    reader->deadline = loop_now(r->net->loop) + (int64_t)in->max_wait_ms * NS_PER_MS;
    reader->kind->begin(r, reader);
    cost_begin_fetch(r, reader->is_broker ? reader->replica : -1, in->rack_id, fetch_consumer_is_movable);
}

/* Finds or begins the request's fetch session. A request without one gets a temporary session, so that all
 * further code has only one case. */
static enum err open_session(struct fetch *f)
{
    struct request *r = f->r;
    const struct FetchRequest *in = r->in;
    const struct fetch_user user = {.name = r->principal->name, .follower = f->reader.is_broker};
    int32_t random = 0;

    if (in->session_epoch == FETCH_SESSION_INITIAL)
        io_random(r->net->node->io, &random, sizeof(random));
    const int32_t new_id = (random & INT32_MAX) | 1; /* positive, because 0 means no session */
    const enum err err = fetch_session_open(r->net->sessions, user, in, r->version, new_id,
                                            loop_now(r->net->loop) / NS_PER_MS, &f->session);

    if (err)
        return err;
    if (!f->session)
        f->session = fetch_session_for_request(r->net->sessions, in, r->arena.allowance);
    /* Before version 7 the response has no error code of its own, so each partition gets the error. */
    if (r->version < 7 || is_isolation_level_valid(in))
        return E_OK;
    fetch_session_close(f->session);
    return E_UNKNOWN_SERVER_ERROR;
}

static void fetch_partitions(struct request *r)
{
    struct fetch *f = arena_alloc(&r->arena, sizeof(*f));
    struct FetchResponse *out = r->out;

    f->r = r;
    reader_init(&f->reader, r);
    const enum err err = open_session(f);

    if (err) {
        out->error_code = err_wire(err);
        request_respond(r);
        return;
    }
    const bool is_all_placed = place_active_parts(f); /* a refusal is reported at once */
    const bool wants_to_wait = !fetch_session_is_empty(f->session) && f->reader.min_bytes > 0;

    f->may_wait = is_all_placed && wants_to_wait && request_may_wait(r);
    list_init(&f->timer.link);
    f->timer.fire = on_max_wait_over;
    if (f->may_wait)
        timer_set(r->net->loop, &f->timer, f->reader.deadline);
    count_fetch(r, 1);
    r->state = f;
    r->on_close = on_connection_closed;
    r->on_shutdown = on_shutdown_begun;
    request_enter_phase(r, TIME_QUEUE);
    fetch_set_begin(&f->session->set, r->net->loop, &f->reader, advance, f);
}

void fetch(struct request *r)
{
    if (r->listener && r->listener->controller)
        fetch_metadata(r);
    else
        fetch_partitions(r);
}
