/* Changes which brokers a cluster has. `weir drain`, `weir cluster resize` and `weir cluster unregister` keep their progress in
 * cluster-wide settings, so that any later run continues it.
 *
 * Loop:   the main thread, with a session.
 * Memory: results come from the arena of the session.
 * Errors: each function returns false if it has reported an error. */
#pragma once
#include "metadata/ids.h"
#include "tools/client/session.h"

struct membership {
    struct ids leaving; /* balancer.leaving.brokers */
    bool is_growing;    /* cluster.growing */
};
bool membership_read(struct tool *t, struct membership *out); /* needs no active controller */
/* Other brokers stay as they are. */
bool membership_set_leaving(struct tool *t, struct ids brokers, bool is_leaving);
bool membership_set_growing(struct tool *t, bool is_growing);
/* A broker that is leaving may have been unregistered by the balancer already. Its id is free for a new broker afterwards. */
bool membership_unregister(struct tool *t, int32_t broker, bool is_leaving);
