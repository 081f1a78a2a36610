#include "broker/data/replica/traffic_meter.h"
#include "base/words.h"
#include <string.h>

/* A burst just after the start is spread over at least this part of the window: ten minutes of a day. */
enum { SHORTEST_FRACTION = 144 };

/* Appends a sample. If the samples already span a whole window, the oldest sample makes room. */
static void add_sample(struct traffic_meter *m, int64_t size)
{
    if (m->n > TRAFFIC_STEPS)
        memmove(m->v, m->v + 1, (size_t)--m->n * sizeof(*m->v));
    m->v[m->n++] = (struct traffic_sample){m->received, size};
}

void traffic_meter_advance(struct traffic_meter *m, int64_t now_ms, int64_t window_ms, int64_t size)
{
    const int64_t step_ms = window_ms / TRAFFIC_STEPS;

    if (m->n == 0 || m->window_ms != window_ms) {
        *m = (struct traffic_meter){.window_ms = window_ms, .began_ms = now_ms, .sampled_ms = now_ms};
        add_sample(m, size);
    }
    if (now_ms - m->sampled_ms < step_ms)
        return;
    const int64_t due = (now_ms - m->sampled_ms) / step_ms;

    /* An idle replica may have missed several steps, in which nothing was received. */
    for (int i = 0; i < due && i <= TRAFFIC_STEPS; i++)
        add_sample(m, size);
    m->sampled_ms += due * step_ms;
}

struct traffic traffic_meter_read(const struct traffic_meter *m, int64_t now_ms)
{
    if (m->n == 0)
        return (struct traffic){0};
    const struct traffic_sample *oldest = &m->v[0];
    const struct traffic_sample *newest = &m->v[m->n - 1];
    /* Once the samples span a whole window, exactly that window counts. Before, all bytes so far count. */
    const bool is_full = m->n > TRAFFIC_STEPS;
    const int64_t bytes = (is_full ? newest->received : m->received) - oldest->received;
    const int64_t ms = is_full ? m->window_ms : now_ms - m->began_ms;
    const double seconds = (double)max(ms, m->window_ms / SHORTEST_FRACTION) / 1000;

    return (struct traffic){
        .bytes_per_s = (int64_t)((double)bytes / seconds),
        .growth = m->n > 1 ? (newest->size - oldest->size) * TRAFFIC_STEPS / (m->n - 1) : 0,
        .measured = (int32_t)(1000 * min(now_ms - m->began_ms, 2 * m->window_ms) / m->window_ms)};
}
