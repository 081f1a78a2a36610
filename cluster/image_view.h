/* Builds the brokers and partitions of a cluster view (view.h) from a node's metadata image, for the status
 * page and the balancer. The results point into the image. */
#pragma once
#include "cluster/view.h"
#include "metadata/image.h"

/* Returns the broker as the metadata describes it. If the broker isn't registered, the result has only the
 * id. */
struct view_broker image_view_broker(const struct image *image, int32_t id);
struct view_partition image_view_partition(struct arena *a, const struct image_topic *t,
                                           const struct image_partition *p, int min_isr);
