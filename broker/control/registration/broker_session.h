/* A broker's side of its session with the active controller (KIP-631). This module decides when the broker
 * registers, when it sends heartbeats, and when it may stop. To *leave* means to do a controlled shutdown.
 * The module is a state machine without I/O: events go in, and effects come out.
 *
 *     IDLE ──start──► REGISTERING ──registered──► FENCED ◄──heartbeat response──► ACTIVE
 *                      │       ▲                     │                              │
 *          refused, or │       │ epoch is stale      ├──────────────────────────────┘
 *          no success  │       └─────────────────────┤
 *          in time     ▼                             │ leave
 *                    FAILED                          ▼
 *                                                 LEAVING ──allowed, or no response in time──► LEFT
 *
 * 1. At most one request is in progress. If another request becomes due meanwhile, it is sent right after the
 *    response.
 * 2. A heartbeat carries the broker epoch of the last successful registration.
 * 3. The effect `ready` is reported once: when the metadata shows this broker, in this epoch, as unfenced.
 * 4. A broker in the same process as the active controller needs no heartbeats while it is ACTIVE. Such a
 *    broker sends heartbeats until it is ACTIVE, while it leaves, and when the metadata shows that it is
 *    fenced or unregistered after all. It also sends one heartbeat when its node becomes the active
 *    controller.
 * 5. The effect `tick_ms` says when the caller must pass in SESSION_TICK. A session that has failed or left
 *    needs no tick.
 * 6. A broker leaves without waiting for the controller if it isn't registered, if no other broker can take
 *    over its partitions, or if too many voters are dead to elect a leader.
 * 7. When the metadata newly shows the broker as fenced, the broker sends a heartbeat at once, so that it is
 *    unfenced again.
 * 8. A change of the broker's health problems makes a heartbeat due, at most every SESSION_HEALTH_MS. Rule 4
 *    doesn't hold for an unhealthy broker.
 * 9. Apache Kafka's controllers know of a broker only by these heartbeats. So a Kafka controller gets a
 *    heartbeat every kafka_heartbeat_ms. Even a cluster's only broker tells a Kafka controller that it
 *    leaves, because that controller would otherwise name the broker as a leader until the session has timed
 *    out.
 *
 * Times are milliseconds of one monotonic clock. */
#pragma once
#include "base/err.h"
#include "metadata/program.h"
#include <stdint.h>

enum {
    SESSION_RETRY_MS = 50, /* the delay before the first retry; it doubles up to SESSION_RETRY_MAX_MS */
    SESSION_RETRY_MAX_MS = 2000,
    /* While any broker is in a controlled shutdown, all brokers send heartbeats this often, to keep that
     * shutdown short. The shutdown must be short because a producer retries 100 ms after a leader change, and
     * librdkafka looks for the new leader only once the old broker is gone. */
    SESSION_LEAVE_POLL_MS = 20,
    /* A broker that shuts down stops waiting for the controller after this long without a response, because
     * the whole cluster may be stopping. */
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
    int64_t heartbeat_ms; /* the time between two heartbeats */
    /* The time between two heartbeats if the controller runs Kafka. Set it after broker_session_init(). */
    int64_t kafka_heartbeat_ms;
    /* Whether the controller runs weir or Kafka, as of the last successful response. */
    enum node_program controller_program;
    int64_t registration_ms; /* initial.broker.registration.timeout.ms */
    int64_t epoch;           /* the broker epoch; -1 if the broker hasn't registered yet */
    bool local;              /* this node is the active controller */
    bool in_flight;          /* a request is in progress */
    /* Send another request right after the response to the current request. */
    bool again;
    bool ready;       /* broker_session_effects.ready has been reported, which happens only once */
    bool unfenced;    /* the metadata shows this broker as unfenced */
    bool quorum_lost; /* too many voters are dead to elect a leader */
    /* Another broker is in a controlled shutdown. That broker may stop only once this broker's heartbeats
     * show that this broker has the metadata with the new leaders. */
    bool other_leaving;
    int tries;                /* how many requests in a row have failed */
    int64_t offset;           /* the offset of this node's metadata image */
    int64_t due_ms;           /* when the next request is due, or SESSION_NEVER */
    int64_t since_ms;         /* when the state REGISTERING or LEAVING began */
    int64_t last_response_ms; /* when the last response arrived */

    bool unhealthy;      /* this broker's heartbeats name a health problem */
    bool health_changed; /* the health problems have changed since the last heartbeat was sent */
    /* The earliest time for an extra heartbeat whose only cause is a change of the health problems. */
    int64_t health_next_ms;
};

enum broker_session_event_type {
    SESSION_START,
    /* The response to the registration has arrived; the caller sets the event's err, program and epoch. */
    SESSION_REGISTERED,
    /* The response to a heartbeat has arrived; the caller sets the event's err, program, fenced and
     * should_shut_down. */
    SESSION_HEARTBEAT_RESPONSE,
    /* There is new metadata; the caller sets the event's offset, unfenced and other_leaving. */
    SESSION_IMAGE,
    /* There is a new active controller; the caller sets the event's `local` if that is this node. */
    SESSION_LEADER,
    /* The broker is to begin a controlled shutdown; the caller sets the event's `alone`. */
    SESSION_LEAVE,
    /* Too many voters are dead to elect a controller, or no longer are; the event's quorum_lost says
     * which. */
    SESSION_QUORUM_LOST,
    /* The broker's health problems have changed; the caller sets the event's `unhealthy`. */
    SESSION_HEALTH,
    SESSION_TICK
};

struct broker_session_event {
    enum broker_session_event_type type;
    int64_t now_ms;
    enum err err;
    int64_t epoch;
    enum node_program program;
    bool fenced;
    bool should_shut_down; /* ShouldShutDown from the heartbeat's response */
    int64_t offset;
    bool unfenced;      /* the metadata shows this broker, in the session's epoch, as unfenced */
    bool other_leaving; /* another broker shuts down, and waits for this broker's heartbeats */
    bool local;
    bool quorum_lost;
    bool unhealthy;
    bool alone; /* no other broker can take over this broker's partitions */
};

struct broker_session_effects {
    bool send_registration; /* send BrokerRegistration; its response has the epoch */
    bool send_heartbeat;    /* send BrokerHeartbeat */
    bool want_shut_down;    /* set WantShutDown in that heartbeat */
    bool ready;
    bool left;
    enum err failed;
    int64_t tick_ms; /* The absolute time at which the caller must pass in SESSION_TICK, or SESSION_NEVER. */
};

void broker_session_init(struct broker_session *s, int64_t heartbeat_ms, int64_t registration_ms);
void broker_session_handle_event(struct broker_session *s, const struct broker_session_event *ev,
                                 struct broker_session_effects *fx);
