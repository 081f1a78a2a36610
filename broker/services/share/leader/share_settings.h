/* Reads the settings of a share group that a partition's leader applies, such as the lock duration and the
 * delivery limit. The group's own settings apply, within the bounds that the broker's settings give.
 * Loop: any serving loop. */
#pragma once
#include "broker/node/node.h"
#include "broker/services/share/leader/in_flight.h"
#include "config/offset_reset.h"

struct share_settings {
    struct delivery_rules rules;
    bool reads_committed;
    struct offset_reset reset;
};

struct share_settings share_settings_of(const struct serving_loop *here, struct slice group_id);
int32_t share_lock_duration_ms(const struct serving_loop *here, struct slice group_id);
