/* Reads all that a diagnosis looks at (cluster/diagnosis.h): the view of the cluster, and from each broker its throttles, the limits that it has
 * reached, its health problems, its damaged replicas and its lagging groups. What a broker doesn't report is left empty; Kafka's brokers report only throttles.
 * Memory: from the arena of the session. */
#pragma once
#include "tools/client/view_reader.h"

/* Returns false if it has reported an error. */
bool survey_cluster(struct tool *t, struct view *v);
