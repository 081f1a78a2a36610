#include "log/segment/recent.h"
#include "base/check.h"

/* True if the sample was taken less than `age_ms` ago. If the clock was set back, the age is unknown, and the
 * result is false. */
static bool is_younger_than(const struct recent_sample *sample, int64_t age_ms, int64_t now_ms)
{
    return sample->ms <= now_ms && now_ms - sample->ms < age_ms;
}

void recent_add(struct recent *r, int64_t base_offset, int64_t last_offset, int64_t at, size_t len,
                int64_t now_ms)
{
    const struct recent_sample here = {.at = at, .ms = now_ms};

    ASSERT(r->n == 0 || at == r->end);
    if (r->n == 0) {
        r->older = r->newer = here;
    } else if (!is_younger_than(&r->newer, RECENT_MS, now_ms)) {
        r->older = r->newer;
        r->newer = here;
    }
    r->ring[r->n++ % RECENT_BATCHES] =
        (struct recent_batch){base_offset, (uint32_t)(last_offset - base_offset), (uint32_t)len};
    r->end = at + (int64_t)len;
}

bool recent_find(const struct recent *r, int64_t offset, int64_t *at, struct batch_view *head)
{
    /* Go back from the newest batch, and keep the oldest batch so far in *at and *head. */
    *at = r->end;
    for (uint64_t age = 0; age < r->n && age < RECENT_BATCHES; age++) {
        const struct recent_batch *b = &r->ring[(r->n - 1 - age) % RECENT_BATCHES];

        /* If compaction has left a gap after this batch, the result is the batch after the gap. */
        if (b->base_offset + b->last_offset_delta < offset)
            return age > 0;
        *at -= b->len;
        head->base_offset = b->base_offset;
        head->last_offset = b->base_offset + b->last_offset_delta;
        head->len = b->len;
        if (b->base_offset <= offset)
            return true;
    }
    return false;
}

bool recent_is_warm(const struct recent *r, int64_t at, int64_t now_ms)
{
    const struct recent_sample *sample = at >= r->newer.at ? &r->newer : &r->older;

    if (r->n == 0 || at < sample->at) /* nothing tells when these bytes were appended */
        return false;
    /* A batch is up to RECENT_MS younger than the sample before it, so the sample counts for twice that
     * time. */
    return r->end - at <= RECENT_BYTES && is_younger_than(sample, 2 * RECENT_MS, now_ms);
}
