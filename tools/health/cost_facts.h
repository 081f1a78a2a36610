/* Reads the facts for `weir cost` (cost_advice.h) from a cluster. What a broker doesn't tell, or the user may
 * not see, is left out and reported.
 * Loop: the main thread, in a session with the cluster. Memory: from session_arena(). */
#pragma once
#include "tools/client/missing_nodes.h"
#include "tools/health/cost_advice.h"

/* What the facts lack. */
struct cost_gaps {
    struct missing_nodes nodes;
    int lacks_settings; /* the number of costly topics whose settings couldn't be read */
    int lacks_sample;   /* the number of costly topics of which no sample could be read */
};

/* Fills in `f`, which has the arena and the user's choices. Returns false after printing an error. */
bool cost_facts_read(struct tool *t, struct cost_facts *f, struct cost_gaps *gaps);
