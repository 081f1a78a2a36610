#include "broker/liveness/liveness_verdict.h"

struct liveness_result liveness_evaluate(const struct liveness_evidence *l,
                                         const struct liveness_rules *rules, int64_t now_ms)
{
    int64_t session_ends = l->heard_ms + rules->session_ms;
    bool closed = l->closed_ms >= 0 && l->closed_ms >= l->heard_ms;

    if (closed && l->refused_ms >= l->closed_ms)
        return (struct liveness_result){.verdict = LIVENESS_DEAD,
                                        .why = "its connections closed and its listener refuses"};
    if (now_ms >= session_ends)
        return (struct liveness_result){.verdict = LIVENESS_DEAD, .why = "its session has timed out"};
    if (closed && now_ms - l->closed_ms < rules->grace_ms)
        return (struct liveness_result){.verdict = LIVENESS_SUSPECTED,
                                        .check_at_ms = now_ms + LIVENESS_PROBE_MS < session_ends
                                                           ? now_ms + LIVENESS_PROBE_MS
                                                           : session_ends};
    return (struct liveness_result){.verdict = LIVENESS_ALIVE, .check_at_ms = session_ends};
}
