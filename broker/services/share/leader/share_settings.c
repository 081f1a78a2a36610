#include "broker/services/share/leader/share_settings.h"
#include "base/text/text.h"
#include "broker/services/share/leader/dead_letters.h"
#include "config/settings.h"

/* Returns a group's setting, clamped to the bounds that two of the broker's settings give. */
static int64_t bounded_setting(const struct serving_loop *here, struct slice group_id, enum config_id id,
                               enum config_id lowest_id, enum config_id highest_id)
{
    const int64_t value = setting_int(settings_of(here->config, here->image, group_id), id);
    const int64_t lowest = config_int(here->config, lowest_id);
    const int64_t highest = config_int(here->config, highest_id);

    if (value < lowest)
        return lowest;
    return min(value, highest);
}

int32_t share_lock_duration_ms(const struct serving_loop *here, struct slice group_id)
{
    return (int32_t)bounded_setting(here, group_id, G_share_record_lock_duration_ms,
                                    C_group_share_min_record_lock_duration_ms,
                                    C_group_share_max_record_lock_duration_ms);
}

struct share_settings share_settings_of(const struct serving_loop *here, struct slice group_id)
{
    const struct settings group = settings_of(here->config, here->image, group_id);
    struct share_settings s = {.reads_committed =
                                   slice_is(setting_str(group, G_share_isolation_level), "read_committed")};

    if (!offset_reset_parse(setting_str(group, G_share_auto_offset_reset), &s.reset))
        s.reset.to = RESET_TO_LATEST;
    s.rules.lock_ms = share_lock_duration_ms(here, group_id);
    s.rules.max_locks = bounded_setting(here, group_id, G_share_partition_max_record_locks,
                                        C_group_share_min_partition_max_record_locks,
                                        C_group_share_max_partition_max_record_locks);
    s.rules.delivery_limit = (int16_t)bounded_setting(here, group_id, G_share_delivery_count_limit,
                                                      C_group_share_min_delivery_count_limit,
                                                      C_group_share_max_delivery_count_limit);
    s.rules.may_renew = setting_bool(group, G_share_renew_acknowledge_enable);
    s.rules.has_dead_letters = dead_letter_topic(group).len > 0;
    return s;
}
