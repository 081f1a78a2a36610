/* The settings of a share group that the leaders of its partitions apply: the group's own, within the broker's bounds.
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
