/* The findings (cluster/findings.def) that a node can see by itself: in the metadata, and in its own report.
 * They become the metric weir_finding, so that an alert needs no second detection of the same problem.
 * Memory: from the arena. The names also point into the report and the metadata. */
#pragma once
#include "broker/monitor/numbers.h"
#include "cluster/findings.h"
#include "proto/schema/NodeStatus.h"

/* A finding has one entry for each topic or group that it names, or else a single entry. */
struct own_finding {
    enum finding_id id;
    struct slice topic, group; /* null if the entry isn't about one */
};

struct own_findings {
    VECTOR(struct own_finding);
};

struct own_findings own_findings_find(struct arena *a, const struct numbers *n,
                                      const struct NodeStatusResponse *report);
