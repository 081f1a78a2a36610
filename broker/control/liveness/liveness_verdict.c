#include "broker/control/liveness/liveness_verdict.h"
#include "base/words.h"

int64_t liveness_session_ms(const struct liveness_evidence *l, const struct liveness_rules *rules)
{
    int64_t missed_ms = (int64_t)LIVENESS_MISSED_MAX * l->interval_ms;

    if (l->interval_ms <= 0 || missed_ms > rules->session_ms)
        return rules->session_ms;
    return max(missed_ms, rules->session_min_ms);
}

void liveness_note_message(struct liveness_evidence *l, int64_t now_ms)
{
    const bool are_heartbeats_late = l->interval_ms > 0 && now_ms - l->heard_ms > 2 * (int64_t)l->interval_ms;

    if (are_heartbeats_late)
        l->lossy_until_ms = now_ms + LIVENESS_LOSSY_MS;
}

void liveness_note_fast_heartbeat(struct liveness_evidence *l, int32_t interval_ms, int64_t now_ms)
{
    liveness_note_message(l, now_ms);
    l->heard_ms = now_ms;
    l->interval_ms = interval_ms;
}

/* Returns for how long the broker may be silent. The broker's lease is never longer than its plain session. */
static int64_t tolerated_silence_ms(const struct liveness_evidence *l, const struct liveness_rules *rules)
{
    const int64_t session_ms = liveness_session_ms(l, rules);

    return l->heard_ms < l->lossy_until_ms ? min(2 * session_ms, rules->session_ms) : session_ms;
}

struct liveness_result liveness_evaluate(const struct liveness_evidence *l,
                                         const struct liveness_rules *rules, int64_t now_ms)
{
    const int64_t session_ms = tolerated_silence_ms(l, rules);
    const int64_t session_ends = l->heard_ms + session_ms;
    /* A heartbeat after the close shows that the broker has connected again. */
    const bool closed = l->closed_ms >= 0 && l->closed_ms >= l->heard_ms;

    if (closed && l->refused_ms >= l->closed_ms)
        return (struct liveness_result){.verdict = LIVENESS_DEAD,
                                        .why = "its connections closed and its listener refuses"};
    if (now_ms >= session_ends)
        return (struct liveness_result){
            .verdict = LIVENESS_DEAD,
            .why = session_ms < rules->session_ms
                       ? "its session has timed out, sooner than in Kafka; see broker.session.timeout.ms"
                       : "its session has timed out"};
    if (now_ms - l->full_ms >= session_ms && now_ms - l->full_ms >= LIVENESS_FAST_ONLY_MS)
        return (struct liveness_result){.verdict = LIVENESS_DEAD,
                                        .why = "its process runs, but no longer reports its state"};
    if (closed && now_ms - l->closed_ms < rules->grace_ms)
        return (struct liveness_result){.verdict = LIVENESS_SUSPECTED,
                                        .check_at_ms = min(now_ms + LIVENESS_PROBE_MS, session_ends)};
    return (struct liveness_result){.verdict = LIVENESS_ALIVE, .check_at_ms = session_ends};
}
