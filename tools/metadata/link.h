/* Connects `weir metadata` to the controllers that --bootstrap-controller names.
 *
 * Loop:   the main thread, which waits for each answer (session.h).
 * Memory: from t->arena. */
#pragma once
#include "tools/metadata/live.h"

/* Makes the metadata of that cluster available as a meta_place. false after tool_fail() or tool_usage(). */
bool meta_link_place(struct tool *t, struct meta_place *out);
