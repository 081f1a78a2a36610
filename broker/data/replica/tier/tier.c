#include "broker/data/replica/tier/tier.h"
#include "broker/data/replica/partitions_internal.h"

const struct image_tier *partition_tier(const struct partition *p)
{
    const struct image *image = p->all->owner->image;

    return image->tiers.count > 0 ? image_tier(image, p->id.topic_id, p->id.index) : NULL;
}
