/* Estimates how long a disk's free space will last, from the rate at which the disk has filled in the last
 * one or two minutes. The functions are pure. A zeroed struct space_forecast has no samples. */
#pragma once
#include <stdint.h>

struct space_sample {
    int64_t ms; /* when the sample was taken, by a monotonic clock; above 0 */
    int64_t free_bytes;
};

struct space_forecast {
    struct space_sample older, newer, last;
};

void space_forecast_add(struct space_forecast *f, struct space_sample now);
/* Returns the seconds until the disk is full, at least 1. Returns 0 if the disk isn't filling. */
int64_t space_forecast_seconds(const struct space_forecast *f);
