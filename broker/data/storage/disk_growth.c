#include "broker/data/storage/disk_growth.h"
#include "base/text/text.h"
#include "broker/data/storage/last_space.h"
#include "metadata/topic_name.h"

enum {
    /* A smaller window would blame a short burst. A larger one would let a flood that begins in the last
     * space take more of it. */
    WINDOWS_PER_LAST_SPACE = 3,
    FADE_MS = 24 * 3600 * 1000, /* this much time weighs as much as one window of growth */
    LARGE_SHARE = 5,            /* a large topic has more than 1/5 of the window */
    FORGOTTEN_SHARE = 1000,     /* an idle topic with less than 1/1000 of the window loses its entry */
    SAVED_STEPS = 16,           /* a topic's part of the window is saved in sixteenths */
    PERIOD_EXTRA_MS = 60000,    /* covers a late retention pass, and Streams' DeleteRecords every 30 s */
    SECONDS_LEFT_MAX = 365 * 24 * 3600
};

int64_t log_growth_period(int64_t ms, int64_t retention_check_ms)
{
    return ms / (min(retention_check_ms, FADE_MS) + PERIOD_EXTRA_MS);
}

bool log_growth_is_idle(const struct log_growth *g)
{
    return g->produced + g->in_period + g->in_last_period == 0;
}

/* Returns the bytes that were produced in this period and the last, which limit the log's breath. */
static int64_t count_recent_bytes(struct log_growth *g, struct log_sample now)
{
    if (now.period != g->period) {
        g->in_last_period = now.period == g->period + 1 ? g->in_period : 0;
        g->in_period = 0;
        g->period = now.period;
    }
    g->in_period += g->produced;
    if (now.is_refused)
        g->in_period = g->in_last_period = 0;
    return g->in_period + g->in_last_period;
}

int64_t log_growth_take(struct log_growth *g, struct log_sample now)
{
    const int64_t recent = count_recent_bytes(g, now);
    /* Besides what was written recently, regular retention and compaction remove at most a segment, or about
     * half of a log. After a larger removal the old peak says nothing about the log, and would hide the log's
     * next flood. */
    const int64_t depth_max = recent + max(now.size, now.segment_bytes);
    const int64_t grown = min(max(now.size - g->peak, 0), g->produced);
    const int64_t depth = min(max(g->peak - now.size, 0), depth_max);
    const int64_t breath = min(depth, recent);
    const int64_t taken_back = now.is_refused ? 0 : max(depth - g->depth, 0);

    g->produced = 0;
    g->peak = now.size + depth;
    g->depth = min(max(g->depth, depth), depth_max);
    if (depth == 0 && now.size > 0)
        g->space_per_byte = (double)now.space / (double)now.size;
    g->held = (int64_t)((double)breath * max(g->space_per_byte, 1.0));
    return grown - taken_back;
}

int64_t disk_room_above_last_space(const struct disk_sample *s)
{
    return s->room - s->held - last_space_bytes(s->total);
}

void disk_growth_init(struct disk_growth *d, struct heap *heap, uint64_t seed, struct disk_sample first)
{
    *d = (struct disk_growth){.last = first};
    map_init(&d->topics, heap, seed);
}

void disk_growth_drop(struct disk_growth *d)
{
    map_each (struct topic_growth, t, &d->topics)
        heap_free(d->topics.heap, t);
    map_drop(&d->topics);
}

struct topic_growth *disk_growth_topic(struct disk_growth *d, struct slice name)
{
    struct topic_growth *t = map_get(&d->topics, name);

    if (!t) {
        t = heap_alloc(d->topics.heap, sizeof(*t) + name.len + 1);
        map_put(&d->topics, slice_copy_to(t->name, name), t);
    }
    return t;
}

int64_t disk_growth_window(int64_t total)
{
    return max(last_space_bytes(total) / WINDOWS_PER_LAST_SPACE, 1);
}

/* Adds the new growth to the window. All sums then shrink by the same factor, so that the whole never exceeds
 * the window, and older growth counts less and less. */
static void advance_window(struct disk_growth *d, struct disk_sample now)
{
    const double window = (double)disk_growth_window(now.total);
    const double ms = (double)(now.ms - d->last.ms);
    const int64_t by_others = (d->last.room - now.room) - (now.appended - d->last.appended);
    double grown = (double)(max(by_others, 0) + now.copied - d->last.copied);

    map_each (const struct topic_growth, t, &d->topics)
        grown += (double)max(t->new_bytes, 0);

    const double kept = 1 / (1 + grown / window + ms / FADE_MS);

    d->bytes = (d->bytes + grown) * kept;
    d->ms = (d->ms + ms) * kept;
    d->last = now;
    map_each (struct topic_growth, t, &d->topics) {
        const bool has_grown = t->new_bytes > 0;

        t->bytes = min(max(t->bytes + (double)t->new_bytes, 0.0) * kept, (double)t->size);
        if (has_grown)
            t->grew_ms = now.ms;
        const bool has_faded = !has_grown && !t->is_refused && t->bytes < window / FORGOTTEN_SHARE;
        const bool is_gone = !t->is_present;

        t->new_bytes = t->size = 0;
        t->is_present = false;
        if (has_faded || is_gone)
            heap_free(d->topics.heap, map_remove(&d->topics, SLICE(t->name)));
    }
}

static bool is_large(const struct topic_growth *t, double window)
{
    const struct slice name = SLICE(t->name);
    const bool is_internal = topic_is_internal(name) || slice_eq(name, SLICE(REGISTRY_TOPIC));

    return t->bytes > window / LARGE_SHARE && !is_internal;
}

void disk_growth_judge(struct disk_growth *d, struct disk_sample now, bool may_refuse)
{
    const double window = (double)disk_growth_window(now.total);
    const bool refuses = may_refuse && disk_room_above_last_space(&now) < 0;
    double of_large = 0;

    advance_window(d, now);
    map_each (struct topic_growth, t, &d->topics) {
        t->is_refused &= refuses;
        if (!t->is_refused && is_large(t, window))
            of_large += t->bytes;
    }
    map_each (struct topic_growth, t, &d->topics) {
        if (t->is_refused) /* rule 5 */
            continue;
        t->floods = is_large(t, window) && of_large > window / 2;
        t->is_refused = t->floods && refuses;
        /* What was loaded after a restart has taken an unknown time, and isn't in d->bytes. */
        t->bytes_per_s = (int64_t)(1000 * min(t->bytes, d->bytes) / max(d->ms, 1.0));
    }
}

int64_t disk_growth_seconds_left(const struct disk_growth *d)
{
    const double seconds = (double)max(d->last.room - d->last.held, 0) / max(d->bytes, 1.0) * d->ms / 1000;

    return (int64_t)min(seconds, (double)SECONDS_LEFT_MAX);
}

/* ---- across a restart ---- */

void disk_growth_save(const struct disk_growth *d, struct bytes *to)
{
    const double step = (double)disk_growth_window(d->last.total) / SAVED_STEPS;
    const char *head = "0\n";

    if (disk_room_above_last_space(&d->last) >= disk_growth_window(d->last.total))
        return;
    map_each (const struct topic_growth, t, &d->topics) {
        const int steps = (int)min(t->bytes / step, (double)SAVED_STEPS);

        if (steps == 0 && !t->is_refused)
            continue;
        bytes_printf(to, "%s%s %c\n", head, t->name, t->is_refused ? 'R' : 'a' + steps);
        head = "";
    }
}

static void load_topic(struct disk_growth *d, struct slice name, uint8_t letter)
{
    const bool is_refused = letter == 'R';
    const int steps = is_refused ? SAVED_STEPS : letter - 'a';

    if (steps < 0 || steps > SAVED_STEPS || name.len == 0 || memchr(name.p, 0, name.len))
        return;
    struct topic_growth *t = disk_growth_topic(d, name);

    t->floods = t->is_refused = is_refused;
    t->bytes = (double)disk_growth_window(d->last.total) * steps / SAVED_STEPS;
}

void disk_growth_load(struct disk_growth *d, struct slice text)
{
    struct slice line, name;

    if (text.len == 0 || !slice_cut(&text, '\n', &line) || !slice_is(line, "0"))
        return;
    while (text.len > 0 && slice_cut(&text, '\n', &line))
        if (line.len > 0 && slice_cut(&line, ' ', &name) && line.len == 1)
            load_topic(d, name, line.p[0]);
}
