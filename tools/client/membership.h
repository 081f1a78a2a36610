/* Adds brokers to a cluster and removes them. `weir drain`, `weir cluster resize` and `weir cluster
 * unregister` keep their progress in cluster-wide settings, so that a later run can continue an interrupted
 * one.
 *
 * Loop:   the main thread, in a session with the cluster.
 * Memory: results come from the arena of the session.
 * Errors: a function that returns false has printed an error. */
#pragma once
#include "metadata/ids.h"
#include "tools/client/session.h"

struct membership {
    struct ids leaving; /* the setting balancer.leaving.brokers */
    bool is_growing;    /* the setting cluster.growing */
};
/* Reads the settings balancer.leaving.brokers and cluster.growing. This works even without an active
 * controller. */
bool membership_read(struct tool *t, struct membership *out);
/* Adds these brokers to balancer.leaving.brokers, or removes them from it. Other brokers in that list
 * stay. */
bool membership_set_leaving(struct tool *t, struct ids brokers, bool is_leaving);
bool membership_set_growing(struct tool *t, bool is_growing);
/* Unregisters a broker. With `is_leaving`, it is no error if the balancer has unregistered the broker
 * already, and the id is removed from balancer.leaving.brokers, so that a new broker can use the id. */
bool membership_unregister(struct tool *t, int32_t broker, bool is_leaving);
