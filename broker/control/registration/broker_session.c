#include "broker/control/registration/broker_session.h"
#include "base/check.h"
#include "net/backoff.h"

static int64_t interval_ms(const struct broker_session *s)
{
    return s->controller_program == PROGRAM_KAFKA ? s->kafka_heartbeat_ms : s->heartbeat_ms;
}

static int64_t retry_ms(const struct broker_session *s)
{
    return backoff_ms(s->tries, SESSION_RETRY_MS, SESSION_RETRY_MAX_MS);
}

static void end_session(struct broker_session *s, enum broker_session_state how)
{
    s->state = how;
    s->due_ms = SESSION_NEVER;
    s->again = false;
}

static void fail_session(struct broker_session *s, enum err why, struct broker_session_effects *fx)
{
    end_session(s, SESSION_FAILED);
    fx->failed = why;
}

static void leave_now(struct broker_session *s, struct broker_session_effects *fx)
{
    end_session(s, SESSION_LEFT);
    fx->left = true;
}

static void register_again(struct broker_session *s, int64_t now)
{
    s->state = SESSION_REGISTERING;
    s->since_ms = s->due_ms = now;
    s->tries = 0;
}

/* Returns true for errors that no retry will change, such as those for a broker of another cluster. */
static bool is_permanent_error(enum err err)
{
    return err == E_INCONSISTENT_CLUSTER_ID || err == E_INVALID_REGISTRATION ||
           err == E_UNSUPPORTED_VERSION || err == E_BROKER_ID_NOT_REGISTERED ||
           err == E_CLUSTER_AUTHORIZATION_FAILED;
}

static void on_registered(struct broker_session *s, const struct broker_session_event *ev,
                          struct broker_session_effects *fx)
{
    if (s->state != SESSION_REGISTERING)
        return;
    if (!ev->err) {
        s->state = SESSION_FENCED;
        s->epoch = ev->epoch;
        s->tries = 0;
        s->last_response_ms = ev->now_ms;
        /* The controller unfences the broker only when the broker has the metadata up to its registration,
         * whose offset is the epoch. on_image() sends the heartbeat as soon as that is so. */
        s->due_ms = s->offset >= s->epoch ? ev->now_ms : ev->now_ms + interval_ms(s);
    } else if (is_permanent_error(ev->err) || ev->now_ms - s->since_ms >= s->registration_ms) {
        fail_session(s, ev->err, fx);
    } else {
        s->due_ms = ev->now_ms + retry_ms(s);
        s->tries++;
    }
}

static bool leave_timed_out(const struct broker_session *s, int64_t now)
{
    int64_t heard = max(s->last_response_ms, s->since_ms);

    return now - heard >= SESSION_LEAVE_SILENCE_MS || now - s->since_ms >= SESSION_LEAVE_MAX_MS;
}

/* A broker that shuts down waits until the other brokers have reported that they know its partitions' new
 * leaders. So while one shuts down, the others send their heartbeats more often. */
static bool needs_frequent_heartbeats(const struct broker_session *s)
{
    return s->other_leaving && s->state == SESSION_ACTIVE && !s->local;
}

/* Returns when the next heartbeat is due, after the last one got a response or failed. */
static int64_t next_heartbeat_ms(const struct broker_session *s, const struct broker_session_event *ev)
{
    if (ev->err)
        return ev->now_ms + retry_ms(s);
    if (s->state == SESSION_LEAVING || needs_frequent_heartbeats(s))
        return ev->now_ms + SESSION_LEAVE_POLL_MS;
    if (s->state == SESSION_ACTIVE && s->local && !s->unhealthy) /* rule 4 of broker_session.h */
        return SESSION_NEVER;
    return ev->now_ms + interval_ms(s);
}

static void on_heartbeat_response(struct broker_session *s, const struct broker_session_event *ev,
                                  struct broker_session_effects *fx)
{
    bool leaving = s->state == SESSION_LEAVING;

    if (s->state != SESSION_FENCED && s->state != SESSION_ACTIVE && !leaving)
        return;
    if (ev->err == E_STALE_BROKER_EPOCH) {
        if (leaving)
            leave_now(s, fx);
        else
            register_again(s, ev->now_ms);
        return;
    }
    if (leaving && !ev->err && ev->should_shut_down) {
        leave_now(s, fx);
        return;
    }
    if (!ev->err) {
        s->last_response_ms = ev->now_ms;
        s->tries = 0;
        if (!leaving)
            s->state = ev->fenced ? SESSION_FENCED : SESSION_ACTIVE;
    }
    s->due_ms = next_heartbeat_ms(s, ev);
    s->tries += ev->err != E_OK;
}

static void on_image(struct broker_session *s, const struct broker_session_event *ev,
                     struct broker_session_effects *fx)
{
    bool caught_up = s->offset < s->epoch && ev->offset >= s->epoch;
    bool was_unfenced = s->unfenced;

    s->offset = ev->offset;
    if (s->epoch >= 0 && ev->unfenced && !s->ready) {
        s->ready = true;
        fx->ready = true;
    }
    s->other_leaving = ev->other_leaving;
    s->unfenced = ev->unfenced;
    const bool may_be_unfenced = s->state == SESSION_FENCED && caught_up;
    /* Rules 4 and 7 of broker_session.h. */
    const bool finds_itself_fenced = s->state == SESSION_ACTIVE && !s->unfenced && (s->local || was_unfenced);

    if (may_be_unfenced || finds_itself_fenced)
        s->due_ms = ev->now_ms;
    else if (needs_frequent_heartbeats(s) && !s->in_flight)
        s->due_ms = min(s->due_ms, s->last_response_ms + SESSION_LEAVE_POLL_MS);
}

/* A new active controller gets a heartbeat at once, even if it runs in this process. Before that heartbeat,
 * the controller adds no replica of this broker to an ISR. */
static void on_leader(struct broker_session *s, const struct broker_session_event *ev)
{
    s->local = ev->local;
    if (s->state != SESSION_IDLE && s->state != SESSION_LEFT && s->state != SESSION_FAILED)
        s->due_ms = ev->now_ms;
}

static void on_leave(struct broker_session *s, const struct broker_session_event *ev,
                     struct broker_session_effects *fx)
{
    if (s->state == SESSION_LEAVING || s->state == SESSION_LEFT)
        return;
    const bool is_registered = s->state == SESSION_FENCED || s->state == SESSION_ACTIVE;
    const bool has_nobody_to_tell = ev->alone && s->controller_program != PROGRAM_KAFKA;

    if (!is_registered || has_nobody_to_tell) { /* rules 6 and 9 of broker_session.h */
        leave_now(s, fx);
        return;
    }
    s->state = SESSION_LEAVING;
    s->since_ms = s->due_ms = ev->now_ms;
}

/* Brings the next heartbeat forward if the broker's health problems have changed (rule 8 of
 * broker_session.h). A retry after a failure keeps its back-off, and carries the change anyway. */
static void schedule_changed_problems(struct broker_session *s)
{
    const bool sends_heartbeats = s->state == SESSION_FENCED || s->state == SESSION_ACTIVE;
    const bool is_idle = !s->in_flight && s->tries == 0;

    if (s->health_changed && sends_heartbeats && is_idle)
        s->due_ms = min(s->due_ms, s->health_next_ms);
}

/* Sends the next request if it is due, or right after the one in progress. */
static void send_if_due(struct broker_session *s, int64_t now, struct broker_session_effects *fx)
{
    if (s->due_ms > now)
        return;
    if (s->in_flight) {
        s->again = true;
        s->due_ms = SESSION_NEVER;
        return;
    }
    fx->send_registration = s->state == SESSION_REGISTERING;
    fx->send_heartbeat = !fx->send_registration;
    fx->want_shut_down = s->state == SESSION_LEAVING;
    if (fx->send_heartbeat && s->health_changed) {
        s->health_changed = false;
        s->health_next_ms = now + SESSION_HEALTH_MS;
    }
    s->in_flight = true;
    s->again = false;
    s->due_ms = SESSION_NEVER;
}

/* A session that has ended has nothing due. Any other session always has a next step, unless rule 4 of
 * broker_session.h applies. */
static bool invariant_holds(const struct broker_session *s)
{
    bool over = s->state == SESSION_IDLE || s->state == SESSION_LEFT || s->state == SESSION_FAILED;

    if (over)
        return s->due_ms == SESSION_NEVER && !s->again;
    if (s->state != SESSION_REGISTERING && s->epoch < 0)
        return false;
    return s->in_flight || s->due_ms != SESSION_NEVER || (s->local && s->state == SESSION_ACTIVE);
}

void broker_session_init(struct broker_session *s, int64_t heartbeat_ms, int64_t registration_ms)
{
    *s = (struct broker_session){.state = SESSION_IDLE,
                                 .heartbeat_ms = heartbeat_ms,
                                 .kafka_heartbeat_ms = heartbeat_ms,
                                 .registration_ms = registration_ms,
                                 .epoch = -1,
                                 .offset = -1,
                                 .due_ms = SESSION_NEVER};
}

static void on_response(struct broker_session *s, const struct broker_session_event *ev,
                        struct broker_session_effects *fx)
{
    bool again = s->again;

    ASSERT(s->in_flight);
    s->in_flight = s->again = false;
    if (!ev->err)
        s->controller_program = ev->program;
    if (ev->type == SESSION_REGISTERED)
        on_registered(s, ev, fx);
    else
        on_heartbeat_response(s, ev, fx);
    if (again && s->state != SESSION_LEFT && s->state != SESSION_FAILED)
        s->due_ms = ev->now_ms;
}

void broker_session_handle_event(struct broker_session *s, const struct broker_session_event *ev,
                                 struct broker_session_effects *fx)
{
    *fx = (struct broker_session_effects){.tick_ms = SESSION_NEVER};
    switch (ev->type) {
    case SESSION_START:
        ASSERT(s->state == SESSION_IDLE);
        register_again(s, ev->now_ms);
        break;
    case SESSION_REGISTERED:
    case SESSION_HEARTBEAT_RESPONSE:
        on_response(s, ev, fx);
        break;
    case SESSION_IMAGE:
        on_image(s, ev, fx);
        break;
    case SESSION_LEADER:
        on_leader(s, ev);
        break;
    case SESSION_LEAVE:
        on_leave(s, ev, fx);
        break;
    case SESSION_QUORUM_LOST:
        s->quorum_lost = ev->quorum_lost;
        break;
    case SESSION_HEALTH:
        s->unhealthy = ev->unhealthy;
        s->health_changed = true;
        break;
    case SESSION_TICK:
        break;
    }
    if (s->state == SESSION_LEAVING && (s->quorum_lost || leave_timed_out(s, ev->now_ms)))
        leave_now(s, fx);
    schedule_changed_problems(s);
    send_if_due(s, ev->now_ms, fx);
    fx->tick_ms = s->due_ms;
    if (s->state == SESSION_LEAVING && s->due_ms == SESSION_NEVER)
        fx->tick_ms = ev->now_ms + SESSION_LEAVE_POLL_MS; /* a response may never come */
    ASSERT(invariant_holds(s));
}
