#include "broker/data/storage/space_forecast.h"

enum {
    WINDOW_MS = 60 * 1000,            /* the sample `older` is between one and two of these windows old */
    HORIZON_SECONDS = 365 * 24 * 3600 /* a disk that lasts longer than this doesn't count as filling */
};

void space_forecast_add(struct space_forecast *f, struct space_sample now)
{
    /* The forecast begins anew when space was freed, because a large deletion would hide the growth that
     * follows it. */
    if (f->older.ms == 0 || now.free_bytes > f->older.free_bytes)
        f->older = f->newer = now;
    if (now.ms - f->newer.ms >= WINDOW_MS) {
        f->older = f->newer;
        f->newer = now;
    }
    f->last = now;
}

int64_t space_forecast_seconds(const struct space_forecast *f)
{
    double used = (double)f->older.free_bytes - (double)f->last.free_bytes;

    if (used <= 0)
        return 0;
    const double seconds = (double)f->last.free_bytes / used * (double)(f->last.ms - f->older.ms) / 1000;

    if (seconds > HORIZON_SECONDS)
        return 0;
    return seconds < 1 ? 1 : (int64_t)seconds;
}
