#include "broker/replica/repair.h"
#include "broker/replica/partitions_internal.h"

enum repair_state partition_repair_state(const struct partition *p)
{
    return log_damage(p->log)->n > 0 ? REPAIR_WAITING : REPAIR_NONE;
}

enum err partition_skip_damage(struct partitions *ps, struct partition *p, struct offset_range range)
{
    return E_BUSY;
}
