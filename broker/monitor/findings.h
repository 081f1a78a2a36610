/* The table of everything that can be wrong with a cluster (findings.def). The status page, `weir status` and the alert rules
 * take their severities, limits and texts from it. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

/* These are also the exit codes of `weir status`, because Nagios and similar systems expect them. */
enum verdict { VERDICT_OK = 0, VERDICT_WARNING = 1, VERDICT_CRITICAL = 2, VERDICT_UNKNOWN = 3 };
const char *verdict_name(enum verdict level);

enum finding_id {
#define FINDING(name, ...) FINDING_##name,
#include "broker/monitor/findings.def"
#undef FINDING
    FINDING_KINDS
};

struct finding_kind {
    const char *name;
    enum verdict severity; /* VERDICT_OK: information, not a problem */
    int64_t limit;
    const char *text, *advice;
};
extern const struct finding_kind finding_kinds[FINDING_KINDS];

/* A replica that a move is adding doesn't have to be in sync yet. */
static inline bool is_under_replicated(int in_sync, int replicas, int adding)
{
    return in_sync < replicas - adding;
}
