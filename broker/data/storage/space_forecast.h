/* How long a disk's free space will last, at the rate of the last one or two minutes. Pure; a zeroed struct has no samples. */
#pragma once
#include <stdint.h>

struct space_sample {
    int64_t ms; /* monotonic, and above 0 */
    int64_t free_bytes;
};

struct space_forecast {
    struct space_sample older, newer, last;
};

void space_forecast_add(struct space_forecast *f, struct space_sample now);
int64_t space_forecast_seconds(const struct space_forecast *f); /* at least 1; 0: the disk isn't filling */
