#include "broker/request/load_meter.h"
#include "cluster/load.h"

void load_meter_init(struct load_meter *m, struct heap *heap, uint64_t seed)
{
    *m = (struct load_meter){.generation = 1};
    map_init(&m->counters, heap, seed);
}

void load_meter_drop(struct load_meter *m)
{
    map_each (struct load_counter, c, &m->counters)
        heap_free(m->counters.heap, c);
    map_drop(&m->counters);
}

static int64_t weight(const struct load_counts *c)
{
    return c->bytes_in + c->bytes_out + (c->requests + c->errors) * LOAD_REQUEST_BYTES;
}

static int64_t mean_weight(const struct load_meter *m)
{
    int64_t sum = 0;

    map_each (const struct load_counter, c, &m->counters)
        sum += weight(&c->now);
    return sum / m->counters.count;
}

/* Returns how much of the time from `from_ms` to `to_ms` lies before the end of the counter's pause. */
static int64_t pause_within(const struct load_counter *c, int64_t from_ms, int64_t to_ms)
{
    const int64_t end = min(c->throttled_until_ms, to_ms);

    return end > from_ms ? end - from_ms : 0;
}

void load_meter_begin_window(struct load_meter *m, int64_t now_ms)
{
    const int64_t start = now_ms - now_ms % LOAD_WINDOW_MS;
    /* Counters up to this weight are dropped: normally the idle ones, but in a full table all below
     * average. */
    const int64_t light = m->counters.count >= LOAD_COUNTERS_MAX ? mean_weight(m) : 0;

    map_each (struct load_counter, c, &m->counters) {
        if (start == m->window_end_ms)
            c->before = c->now;
        else /* a whole window has gone by without requests */
            c->before = (struct load_counts){.throttle_ms = pause_within(c, start - LOAD_WINDOW_MS, start)};
        c->now = (struct load_counts){.throttle_ms = pause_within(c, start, start + LOAD_WINDOW_MS)};
        const bool stays_for_pause = light <= 0 && c->before.throttle_ms != 0;

        if (c->pins == 0 && weight(&c->before) <= light && !stays_for_pause)
            heap_free(m->counters.heap, map_remove(&m->counters, c->key));
    }
    m->window_end_ms = start + LOAD_WINDOW_MS;
    m->generation++;
}

static struct load_counter *find_or_add(struct load_meter *m, struct slice key, uint32_t counters_max)
{
    struct load_counter *c = map_get(&m->counters, key);

    if (c || m->counters.count >= counters_max)
        return c;
    c = heap_alloc(m->counters.heap, sizeof(*c) + key.len);
    c->key = slice_copy_to(c->key_bytes, key);
    (void)map_put(&m->counters, c->key, c);
    return c;
}

struct load_counter *load_meter_find(struct load_meter *m, struct slice key, size_t owner_len)
{
    struct load_counter *c = find_or_add(m, key, LOAD_COUNTERS_MAX);

    if (!c) /* the counter for the rest of this owner's keys */
        c = find_or_add(m, slice_of(key.p, owner_len), 2 * LOAD_COUNTERS_MAX);
    if (!c) /* the counter for all the rest */
        c = find_or_add(m, slice_of(key.p, 0), UINT32_MAX);
    return c;
}

/* A counter may have several connections, whose pauses overlap. */
void load_counter_add_pause(const struct load_meter *m, struct load_counter *c, int64_t now_ms,
                            int32_t pause_ms)
{
    const int64_t counted = pause_within(c, now_ms, m->window_end_ms);

    c->throttled_until_ms = max(c->throttled_until_ms, now_ms + pause_ms);
    c->now.throttle_ms += pause_within(c, now_ms, m->window_end_ms) - counted;
}

struct load_rates load_counter_rates(const struct load_meter *m, const struct load_counter *c, int64_t now_ms)
{
    const double ms =
        (double)(now_ms - (m->window_end_ms - 2 * LOAD_WINDOW_MS)); /* both windows, until now */
    const double seconds = ms / 1000;
    const int64_t paused_ms =
        c->before.throttle_ms + c->now.throttle_ms - pause_within(c, now_ms, m->window_end_ms);

    return (struct load_rates){.requests = (double)(c->before.requests + c->now.requests) / seconds,
                               .bytes_in = (double)(c->before.bytes_in + c->now.bytes_in) / seconds,
                               .bytes_out = (double)(c->before.bytes_out + c->now.bytes_out) / seconds,
                               .errors = (double)(c->before.errors + c->now.errors) / seconds,
                               .throttled = (double)paused_ms / ms};
}
