/* Reads all that a diagnosis looks at (diagnosis.h): the view of the cluster, and from each broker its throttles, the limits that it has
 * reached, its ailments and its damaged replicas. What a broker doesn't report is left empty; Kafka's brokers report only throttles.
 * Memory: from the arena of the session. */
#pragma once
#include "tools/client/view.h"

/* Returns false if it has reported an error. */
bool survey_cluster(struct tool *t, struct view *v);
