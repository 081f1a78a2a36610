/* Gathers all facts that the diagnosis of a cluster needs (cluster/diagnosis.h). These are the view of the
 * cluster, and from each broker its throttles, the limits that it has reached, its health problems, its
 * damaged replicas and its lagging groups. What a broker doesn't report is left empty; Kafka's brokers report
 * only throttles.
 * Memory: from the arena of the session. */
#pragma once
#include "tools/client/view_reader.h"

/* Fills `v` with the facts for a diagnosis. Returns false after printing an error. */
bool survey_cluster(struct tool *t, struct view *v);
