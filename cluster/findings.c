#include "cluster/findings.h"

const struct finding_kind finding_kinds[FINDING_KINDS] = {
#define FINDING(name, severity, limit, text, advice) {#name, VERDICT_##severity, limit, text, advice},
#include "cluster/findings.def"
#undef FINDING
};

const char *verdict_name(enum verdict level)
{
    static const char *const names[] = {"OK", "WARNING", "CRITICAL", "UNKNOWN"};

    return names[level];
}
