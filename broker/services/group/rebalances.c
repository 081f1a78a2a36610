#include "base/fairness/account.h"
#include "base/text/text.h"
#include "broker/services/group/group_internal.h"
#include "net/client_log.h"

enum {
    MINUTE_MS = 60000,
    RECENT_MINUTES = 30, /* older rebalances don't count */
    QUIET_MINUTES = 15,  /* a group without a rebalance for this long has settled */
    BUSY_MINUTES = 15,   /* a group that rebalances in this many recent minutes keeps rebalancing */
    /* Consumers restart no more if no run has ended for this long. Kubernetes waits up to 5 minutes before it
     * restarts a container that has crashed. */
    RESTART_MINUTES = 10,
    TOLD_MAX = 200, /* the bytes that are kept of a client's reason */
};

#define JAVA_POLL_TIMEOUT "consumer poll timeout has expired" /* the Reason in its LeaveGroup */

static const char *const CAUSES[] = {
    [REBALANCE_JOINED] = "a member joined",
    [REBALANCE_LEFT] = "a member left",
    [REBALANCE_ASKED] = "a member asked for a new assignment",
    [REBALANCE_SUBSCRIPTION] = "a subscription or a subscribed topic changed",
    [REBALANCE_NOT_STORED] = "its assignment could not be stored",
    [REBALANCE_REPLACED] = "a member stopped without leaving, and a new member has taken its place",
    [REBALANCE_POLLED_LATE] = "a member missed max.poll.interval.ms",
    [REBALANCE_CAME_BACK] =
        "a member left and came back without a restart, so it has probably missed max.poll.interval.ms",
    [REBALANCE_SILENT] = "a member sent no heartbeat within session.timeout.ms",
    [REBALANCE_TOO_SLOW] = "a member didn't take part in a rebalance within max.poll.interval.ms",
};

static bool is_troubled(enum rebalance_cause cause)
{
    return cause >= REBALANCE_POLLED_LATE;
}

/* ---- the step's reason ---- */

void rebalance_note(struct step *s, struct rebalance_reason reason)
{
    struct arena *a = &s->fx->arena;

    reason.client_id = arena_copy(a, slice_head(reason.client_id, CLIENT_NAME_MAX));
    reason.client_host = arena_copy(a, slice_head(reason.client_host, CLIENT_NAME_MAX));
    reason.told = arena_copy(a, slice_head(reason.told, TOLD_MAX));
    s->gs->unfinished.reason = reason;
}

static struct rebalance_reason reason_of_sender(const struct step *s, enum rebalance_cause cause)
{
    const struct step_request *r = s->request;

    if (!r)
        return (struct rebalance_reason){.cause = cause};
    return (struct rebalance_reason){
        .cause = cause, .client_id = r->client_id, .client_host = r->client_host};
}

void rebalance_note_if_first(struct step *s, enum rebalance_cause cause)
{
    if (s->gs->unfinished.reason.cause == REBALANCE_UNTOLD)
        rebalance_note(s, reason_of_sender(s, cause));
}

/* Returns a hash that identifies the connection of the current request, or 0 if the connection is unknown. */
static uint32_t connection_of_sender(const struct step *s)
{
    const struct step_request *r = s->request;

    return r && r->connected_ns ? (uint32_t)event_key((uint64_t)r->connected_ns, r->client_id) : 0;
}

void rebalance_note_join(struct step *s, struct group *g)
{
    struct rebalance_reason reason = reason_of_sender(s, REBALANCE_JOINED);
    const uint32_t connection = connection_of_sender(s);

    if (g)
        g->rebalances.joined_ms = s->now.ms;
    /* A member that joins on the connection on which one has left wasn't restarted, but has polled too
     * late. */
    for (int i = 0; g && connection && i < LEAVERS_KEPT; i++) {
        struct leaver *l = &g->rebalances.leavers[i];

        if (l->connection == connection) {
            reason.cause = REBALANCE_CAME_BACK;
            reason.timeout_ms = l->timeout_ms;
            l->connection = 0;
        }
    }
    rebalance_note(s, reason);
}

void rebalance_note_leave(struct step *s, struct group *g, struct rebalance_reason member)
{
    struct leaver *leavers = g->rebalances.leavers;

    member.cause = slice_starts_with(member.told, JAVA_POLL_TIMEOUT) ? REBALANCE_POLLED_LATE : REBALANCE_LEFT;
    /* If the member gives no reason, remember its connection, so that rebalance_note_join() can infer one. */
    if (member.told.len == 0) {
        memmove(leavers + 1, leavers, (LEAVERS_KEPT - 1) * sizeof(*leavers));
        leavers[0] = (struct leaver){connection_of_sender(s), member.timeout_ms};
    }
    rebalance_note(s, member);
}

/* ---- the history ---- */

/* Returns true if the group has had more than `n` troubled rebalances in the recent minutes. */
static bool has_recent_trouble(const struct rebalance_history *h, int n, int64_t now_ms)
{
    return h->n_troubles > n && now_ms - h->troubles_ms[n] <= RECENT_MINUTES * MINUTE_MS;
}

/* Adds a rebalance's reason to the history. A recent missed timeout stays the reported cause, even if
 * harmless rebalances follow, such as the one when that member joins again. */
static void count_trouble(struct rebalance_history *h, const struct rebalance_reason *reason, int64_t now_ms)
{
    if (is_troubled(reason->cause) || !has_recent_trouble(h, 0, now_ms))
        h->cause = (uint8_t)reason->cause;
    if (!is_troubled(reason->cause))
        return;
    if (h->n_troubles > 0 && now_ms - h->troubles_ms[0] < reason->timeout_ms)
        return; /* members that fail together count once */
    memmove(h->troubles_ms + 1, h->troubles_ms, (TROUBLES_KEPT - 1) * sizeof(*h->troubles_ms));
    h->troubles_ms[0] = now_ms;
    if (h->n_troubles < TROUBLES_KEPT)
        h->n_troubles++;
}

/* Notes the end of a run of the group's consumers, if a rebalance with this cause ends one. */
static void count_run(struct rebalance_history *h, enum rebalance_cause cause, int64_t now_ms)
{
    const bool is_member_gone =
        cause == REBALANCE_LEFT || cause == REBALANCE_REPLACED || cause == REBALANCE_SILENT;
    const bool has_run_begun = h->n_runs == 0 || h->joined_ms >= h->run_ends_ms[0];

    if (!is_member_gone && is_troubled(cause))
        h->n_runs = 0;
    if (!is_member_gone || !has_run_begun)
        return;
    memmove(h->run_ends_ms + 1, h->run_ends_ms, (RUNS_KEPT - 1) * sizeof(*h->run_ends_ms));
    h->run_ends_ms[0] = now_ms;
    if (h->n_runs < RUNS_KEPT)
        h->n_runs++;
}

int64_t rebalances_restarting_ms(const struct rebalance_history *h, int64_t now_ms)
{
    if (h->n_runs < RUNS_KEPT || now_ms - h->run_ends_ms[0] > RESTART_MINUTES * MINUTE_MS)
        return 0;
    return now_ms - h->run_ends_ms[RUNS_KEPT - 1];
}

/* Bit i of the result is set if a rebalance began i minutes ago. */
static uint32_t recent_minutes(const struct rebalance_history *h, int64_t now_ms)
{
    const int64_t passed = now_ms / MINUTE_MS - h->last_ms / MINUTE_MS;

    if (passed < 0 || passed >= RECENT_MINUTES)
        return 0;
    return (h->minutes << passed) & ((1u << RECENT_MINUTES) - 1);
}

const char *rebalances_keep_coming(const struct rebalance_history *h, int64_t now_ms)
{
    if (h->count == 0 || now_ms - h->last_ms > QUIET_MINUTES * MINUTE_MS)
        return NULL;
    const bool misses_timeouts = has_recent_trouble(h, TROUBLES_KEPT - 1, now_ms);
    const bool is_busy = __builtin_popcount(recent_minutes(h, now_ms)) >= BUSY_MINUTES;
    return misses_timeouts || is_busy ? CAUSES[h->cause] : NULL;
}

/* ---- events ---- */

/* Names the member that caused a rebalance, by its client id and address. For a member that left, the reason
 * that it gave follows, such as "the consumer is being closed". */
static struct slice member_text(struct arena *a, const struct rebalance_reason *reason)
{
    const struct slice host = reason->client_host;
    const size_t slash = slice_starts_with(host, "/"); /* Kafka writes an address as "/192.0.2.8" */
    char client[CLIENT_NAME_MAX];
    char told[CLIENT_NAME_MAX];
    const bool quotes = reason->cause == REBALANCE_LEFT && reason->told.len > 0;

    return SLICE(arena_printf(a, "client %s at %.*s%s", client_name_text(client, reason->client_id),
                              (int)(host.len - slash), host.p + slash,
                              quotes ? arena_printf(a, " (%s)", client_name_text(told, reason->told)) : ""));
}

/* Returns the reason to report. A silent member counts as replaced if another member has joined within its
 * session timeout, as when Kafka Streams restarts. */
static const struct rebalance_reason *final_reason(struct step *s, const struct group *g)
{
    struct rebalance_reason *reason = &s->gs->unfinished.reason;
    const int64_t joined_ms = g->rebalances.joined_ms;

    if (reason->cause == REBALANCE_SILENT && joined_ms && s->now.ms - joined_ms < reason->timeout_ms)
        reason->cause = REBALANCE_REPLACED;
    return reason;
}

/* Records the event "group … `what`, because …" with the noted reason, and then forgets that reason. */
static void add_event(struct step *s, struct group *g, const char *what)
{
    const struct rebalance_reason *reason = final_reason(s, g);
    const struct slice owner = account_user(g->owner);
    const bool has_login = owner.p && !slice_is(owner, ANONYMOUS_USER);
    struct arena *a = &s->fx->arena;
    char group[CLIENT_NAME_MAX];
    struct event *e = vector_add(a->heap, &s->fx->events);

    *e = (struct event){
        .kind = EVENT_GROUP,
        .is_warning = is_troubled(reason->cause),
        .text = arena_printf(
            a, "group %s %s, because %s%s", client_name_text(group, g->id), what, CAUSES[reason->cause],
            is_troubled(reason->cause) ? arena_printf(a, " (%d ms)", reason->timeout_ms) : ""),
        .user = has_login ? arena_copy(a, owner) : SLICE_NULL,
        .group = arena_copy(a, slice_head(g->id, EVENT_NAME_BYTES + 1)),
        .source = event_key(0, has_login ? owner : reason->client_host),
        .streak = event_key(event_key(reason->cause, g->id), SLICE(what))};
    if (reason->client_host.len > 0)
        event_add_name(e, member_text(a, reason));
    count_trouble(&g->rebalances, reason, s->now.ms);
    count_run(&g->rebalances, reason->cause, s->now.ms);
    s->gs->unfinished.reason = (struct rebalance_reason){0};
}

void rebalance_tell(struct step *s, struct group *g)
{
    if (s->gs->unfinished.reason.cause != REBALANCE_UNTOLD)
        add_event(s, g, "removes members");
}

void rebalance_begins(struct step *s, struct group *g)
{
    struct rebalance_history *h = &g->rebalances;

    if (s->gs->unfinished.reason.cause == REBALANCE_UNTOLD)
        return;
    h->minutes = recent_minutes(h, s->now.ms) | 1;
    h->last_ms = s->now.ms;
    h->count++;
    add_event(s, g, group_member_count(g) > 0 ? "rebalances" : "has no members any more");
}
