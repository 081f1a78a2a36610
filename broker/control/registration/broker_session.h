/* Decides when a broker registers with the active controller, sends heartbeats, and may stop. A state machine
 * without I/O: events in, effects out.
 *
 *     IDLE ──start──► REGISTERING ──registered──► FENCED ◄──heartbeat response──► ACTIVE
 *                      │       ▲                     │                              │
 *          refused, or │       │ epoch is stale      ├──────────────────────────────┘
 *          no success  │       └─────────────────────┤
 *          in time     ▼                             │ leave
 *                    FAILED                          ▼
 *                                                 LEAVING ──allowed, or no response in time──► LEFT
 *
 * 1. At most one request is in progress. If another one becomes due meanwhile, it is sent right after the
 *    response.
 * 2. A heartbeat carries the epoch of the last successful registration.
 * 3. `ready` is reported once: when an image shows this broker, in this epoch, as unfenced.
 * 4. A broker in the same process as the active controller needs no heartbeats while it is ACTIVE. It sends
 *    them until then, while it leaves, and when an image shows that it is fenced or unregistered after all.
 *    It also sends one when its node becomes the active controller.
 * 5. `tick_ms` is when the caller must send SESSION_TICK. A session that has failed or left needs no tick.
 * 6. A broker leaves without waiting for the controller if it isn't registered, if no other broker can take
 *    over its partitions, or if too many voters are dead to elect a leader.
 * 7. A broker that an image newly shows as fenced sends a heartbeat at once, so that it is unfenced again.
 * 8. A change of its health problems makes a heartbeat due, at most every SESSION_HEALTH_MS. Rule 4 doesn't hold for an unhealthy broker.
 * 9. Apache Kafka's controllers know of a broker only by these heartbeats. So they get them every kafka_heartbeat_ms, and even the only
 *    broker tells them that it leaves: otherwise they would name it as a leader until the session has timed out.
 * Times are milliseconds of one monotonic clock. */
#pragma once
#include "base/err.h"
#include "metadata/program.h"
#include <stdbool.h>
#include <stdint.h>

enum {
    SESSION_RETRY_MS = 50, /* first retry delay; doubles up to SESSION_RETRY_MAX_MS */
    SESSION_RETRY_MAX_MS = 2000,
    /* While a broker shuts down, all brokers send heartbeats this often, to keep the shutdown short: a producer retries 100 ms after a
     * leader change, and librdkafka looks for the new leader only once the old broker is gone. */
    SESSION_LEAVE_POLL_MS = 20,
    /* a shutdown waits this long for a response: the whole cluster may be stopping */
    SESSION_LEAVE_SILENCE_MS = 3000,
    SESSION_LEAVE_MAX_MS = 60000,
    SESSION_HEALTH_MS = 50,
};
#define SESSION_NEVER INT64_MAX

enum broker_session_state {
    SESSION_IDLE,
    SESSION_REGISTERING,
    SESSION_FENCED,
    SESSION_ACTIVE,
    SESSION_LEAVING,
    SESSION_LEFT,
    SESSION_FAILED
};

struct broker_session {
    enum broker_session_state state;
    int64_t heartbeat_ms;       /* between two heartbeats */
    int64_t kafka_heartbeat_ms; /* the same under Kafka's controllers; set it after broker_session_init() */
    enum node_program controller_program; /* as of the last successful response */
    int64_t registration_ms;              /* initial.broker.registration.timeout.ms */
    int64_t epoch;                        /* -1: not registered yet */
    bool local;                           /* this node is the active controller */
    bool in_flight;                       /* a request is in progress */
    bool again;                           /* send another request right after this one */
    bool ready;                           /* the `ready` effect has been reported */
    bool unfenced;                        /* as the image says */
    bool quorum_lost;                     /* too many voters are dead to elect a leader */
    bool other_leaving; /* another broker shuts down and waits for the offset in this one's heartbeats */
    int tries;          /* consecutive failures */
    int64_t offset;     /* the offset of this node's metadata image */
    int64_t due_ms;     /* when the next request is due, or SESSION_NEVER */
    int64_t since_ms;   /* start of REGISTERING or LEAVING */
    int64_t last_response_ms; /* when the last response arrived */

    bool unhealthy;         /* its heartbeats name a health problem */
    bool health_changed;    /* since the last heartbeat was sent */
    int64_t health_next_ms; /* the earliest time for a heartbeat that only such a change causes */
};

enum broker_session_event_type {
    SESSION_START,
    SESSION_REGISTERED,         /* err, program, epoch */
    SESSION_HEARTBEAT_RESPONSE, /* err, program, fenced, should_shut_down */
    SESSION_IMAGE,              /* offset, unfenced, other_leaving */
    SESSION_LEADER,             /* local: this node is the new leader */
    SESSION_LEAVE,              /* alone */
    SESSION_QUORUM_LOST,        /* quorum_lost */
    SESSION_HEALTH,             /* unhealthy */
    SESSION_TICK
};

struct broker_session_event {
    enum broker_session_event_type type;
    int64_t now_ms;
    enum err err;
    int64_t epoch;
    enum node_program program;
    bool fenced;
    bool should_shut_down; /* ShouldShutDown */
    int64_t offset;
    bool unfenced;      /* the image shows this broker, in session.epoch, as unfenced */
    bool other_leaving; /* another broker shuts down and waits for this one */
    bool local;
    bool quorum_lost;
    bool unhealthy;
    bool alone; /* no other broker can take over partitions */
};

struct broker_session_effects {
    bool send_registration; /* send BrokerRegistration; its response has the epoch */
    bool send_heartbeat;    /* send BrokerHeartbeat */
    bool want_shut_down;    /* set WantShutDown in it */
    bool ready;
    bool left;
    enum err failed;
    int64_t tick_ms; /* an absolute time; SESSION_NEVER */
};

void broker_session_init(struct broker_session *s, int64_t heartbeat_ms, int64_t registration_ms);
void broker_session_handle_event(struct broker_session *s, const struct broker_session_event *ev,
                                 struct broker_session_effects *fx);
