/* Records why each group rebalances, as events for `weir events` (broker/events), and finds the groups that
 * keep rebalancing. This code does no I/O.
 *
 * Code that changes a group's members notes the reason in the current step of the coordinator. If that step
 * then begins a rebalance, an event with the reason is recorded.
 *
 * Two reasons have to be inferred:
 * - A consumer that needs longer than max.poll.interval.ms leaves its group, and joins again at its next
 *   poll. Only Java's classic consumer says why it leaves. But a restarted process has a new connection. So
 *   if a member joins on the connection on which a member has left, the consumer has probably polled too
 *   late.
 * - Kafka Streams stops without leaving its group. So if a member stops sending heartbeats, and another
 *   member joins before the first one's session has expired, the first member counts as "replaced".
 *
 * A rebalance is "troubled" if a member has missed a timeout, and wasn't replaced. A group "keeps
 * rebalancing" if its last rebalance is at most 15 minutes old, and the last 30 minutes have one of these:
 * 1. Three troubled rebalances, which are at least the missed timeout apart. So ten members that fail
 *    together count once.
 * 2. Rebalances in 15 different minutes. A rolling restart of the consumers is usually over sooner.
 *
 * A "run" of a group's consumers ends when a member leaves or falls silent, and a member has joined since the
 * previous run ended. So ten members that crash together end one run. A member that polls too late is still
 * running, and the earlier runs are then forgotten. The ends of the last runs let the monitor find a consumer
 * that crashes again and again at one record (monitor/lag_verdict.h).
 *
 * Memory: a group's history of rebalances isn't stored. A new coordinator begins with an empty history. */
#pragma once
#include "base/mem.h"

struct group;
struct step;

enum rebalance_cause {
    REBALANCE_UNTOLD, /* no reason was noted, so no event is recorded */
    REBALANCE_JOINED,
    REBALANCE_LEFT,
    REBALANCE_ASKED,
    REBALANCE_SUBSCRIPTION,
    REBALANCE_NOT_STORED,
    REBALANCE_REPLACED,
    /* In the remaining causes, a member has missed a timeout. Rebalances with these causes are called
     * "troubled", and a few of them show that a group keeps rebalancing. */
    REBALANCE_POLLED_LATE,
    REBALANCE_CAME_BACK,
    REBALANCE_SILENT,
    REBALANCE_TOO_SLOW,
};

struct rebalance_reason {
    enum rebalance_cause cause;
    struct slice client_id, client_host; /* of the member that caused the rebalance; null if no member did */
    struct slice told;                   /* the reason that the member gave in its request; may be null */
    int32_t timeout_ms;                  /* the timeout that the member has missed */
};

enum { TROUBLES_KEPT = 3, LEAVERS_KEPT = 4, RUNS_KEPT = 3 };

/* The recent rebalances of one group, to detect that the group keeps rebalancing. The struct starts
 * zeroed. */
struct rebalance_history {
    uint64_t count;
    int64_t last_ms;
    int64_t joined_ms; /* when the last member joined; 0 if none has */
    uint32_t minutes;  /* bit i is set if a rebalance began i minutes before the minute of last_ms */
    uint8_t n_troubles, n_runs;
    /* An enum rebalance_cause. If a missed timeout has caused a recent rebalance, this is the cause of the
     * last such rebalance. Otherwise this is the cause of the last rebalance. */
    uint8_t cause;
    /* The times of the last rebalances due to a missed timeout, the newest first. */
    int64_t troubles_ms[TROUBLES_KEPT];
    int64_t run_ends_ms[RUNS_KEPT]; /* the newest first */
    struct leaver {
        /* A hash of the connection on which a member has left; 0 if the entry is unused. */
        uint32_t connection;
        int32_t timeout_ms;
    } leavers[LEAVERS_KEPT];
};

/* Notes the reason that is reported if the current request or timeout begins a rebalance. The strings in
 * `reason` are copied. rebalance_note_if_first(), rebalance_note_join() and rebalance_note_leave() also note
 * a reason. */
void rebalance_note(struct step *s, struct rebalance_reason reason);
/* Notes `cause` as the reason for a rebalance, and the sender of the current request as the member who caused
 * the rebalance. Does nothing if a reason has been noted for this request already. */
void rebalance_note_if_first(struct step *s, enum rebalance_cause cause);
/* Notes, as the reason for a rebalance, that the sender of the current request joins the group. `g` is NULL
 * for a new group. */
void rebalance_note_join(struct step *s, struct group *g);
/* Notes that a member leaves the group, as the reason for a rebalance. member.timeout_ms must be the member's
 * max.poll.interval.ms. member.cause is ignored. */
void rebalance_note_leave(struct step *s, struct group *g, struct rebalance_reason member);

void rebalance_begins(struct step *s, struct group *g);
/* Records an event for `weir events` that says that the group removes members, with the reason that
 * rebalance_note() has noted. Does nothing if no reason was noted. Call it when a member is removed during a
 * rebalance that has already begun. */
void rebalance_tell(struct step *s, struct group *g);

/* If the group keeps rebalancing, returns the reason, such as "a member sent no heartbeat within
 * session.timeout.ms". Otherwise returns NULL. */
const char *rebalances_keep_coming(const struct rebalance_history *h, int64_t now_ms);
/* Returns the time within which the last RUNS_KEPT runs of the group's consumers have ended, up to now. Returns 0
 * if there were fewer runs, or if the consumers have stopped restarting. */
int64_t rebalances_restarting_ms(const struct rebalance_history *h, int64_t now_ms);
