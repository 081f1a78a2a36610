/* The parts of a view that a node takes from its metadata, for the status page and for the balancer. They point into the image. */
#pragma once
#include "cluster/view.h"
#include "metadata/image.h"

/* Only the id, if it isn't registered. */
struct view_broker image_view_broker(const struct image *image, int32_t id);
struct view_partition image_view_partition(struct arena *a, const struct image_topic *t,
                                           const struct image_partition *p, int min_isr);
