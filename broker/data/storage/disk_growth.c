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
    SECONDS_LEFT_MAX = 365 * 24 * 3600
};

int64_t log_growth_take(struct log_growth *g, int64_t size, int64_t segment_bytes)
{
    /* Regular retention and compaction remove at most a segment, or about half of a log. After a larger
     * removal the old peak says nothing about the log, and would hide the log's next flood. */
    const int64_t peak = min(g->peak, size + max(size, segment_bytes));
    const int64_t grown = min(max(size - peak, 0), g->produced);

    *g = (struct log_growth){.peak = max(peak, size)};
    return grown;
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
    double grown = (double)max(by_others, 0);

    map_each (const struct topic_growth, t, &d->topics)
        grown += (double)t->new_bytes;

    const double kept = 1 / (1 + grown / window + ms / FADE_MS);

    d->bytes = (d->bytes + grown) * kept;
    d->ms = (d->ms + ms) * kept;
    d->last = now;
    map_each (struct topic_growth, t, &d->topics) {
        const bool has_grown = t->new_bytes > 0;

        t->bytes = (t->bytes + (double)t->new_bytes) * kept;
        if (has_grown)
            t->grew_ms = now.ms;
        const bool has_faded = !has_grown && !t->is_refused && t->bytes < window / FORGOTTEN_SHARE;
        const bool is_gone = !t->is_present;

        t->new_bytes = 0;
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
    const bool refuses = may_refuse && now.room < last_space_bytes(now.total);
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
    const double seconds = (double)max(d->last.room, 0) / max(d->bytes, 1.0) * d->ms / 1000;

    return (int64_t)min(seconds, (double)SECONDS_LEFT_MAX);
}

/* ---- across a restart ---- */

void disk_growth_save(const struct disk_growth *d, struct bytes *to)
{
    const double step = (double)disk_growth_window(d->last.total) / SAVED_STEPS;
    const char *head = "0\n";

    if (d->last.room >= last_space_bytes(d->last.total))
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
