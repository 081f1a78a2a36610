/* Keeps the spans of a history sorted, and checks them against the rules in history.h. */
#include "bucket/sweep/history.h"
#include "quorum/recover.h"
#include <inttypes.h>

/* Returns the index of the span with the key's epoch and tag. If there is no such span, returns the index at
 * which to insert it. */
static int find_span(const struct history *h, struct epoch_span key, bool *found)
{
    int low = 0;
    int high = h->n;

    while (low < high) {
        const int middle = (low + high) / 2;
        const struct epoch_span *s = &h->v[middle];
        const bool is_before_key = s->epoch != key.epoch ? s->epoch < key.epoch : s->tag < key.tag;

        if (is_before_key)
            low = middle + 1;
        else
            high = middle;
    }
    *found = low < h->n && h->v[low].epoch == key.epoch && h->v[low].tag == key.tag;
    return low;
}

bool history_add(struct history *h, struct arena *a, struct epoch_span span)
{
    bool found;
    const int at = find_span(h, span, &found);

    if (found) {
        h->v[at].first = min(h->v[at].first, span.first);
        h->v[at].last = max(h->v[at].last, span.last);
        return false;
    }
    /* A full history forgets its oldest span, which may be the new one. */
    if (h->n < HISTORY_SPANS_MAX || at > 0) {
        *vector_insert(a, h, at) = span;
        vector_remove(h, 0, h->n > HISTORY_SPANS_MAX ? 1 : 0);
    }
    return true;
}

bool history_covers(const struct history *h, struct epoch_span span)
{
    bool found;
    const int at = find_span(h, span, &found);

    return found && h->v[at].first <= span.first && span.last <= h->v[at].last;
}

const char *history_find_break(const struct history *h, struct arena *a)
{
    int64_t highest = INT64_MIN;                   /* the highest offset of all spans before `s` */
    int64_t highest_of_earlier_epochs = INT64_MIN; /* the same, but only of the spans with a lower epoch */

    for (int i = 1; i < h->n; i++) {
        const struct epoch_span *before = &h->v[i - 1];
        const struct epoch_span *s = &h->v[i];

        highest = max(highest, before->last);
        if (s->epoch != before->epoch)
            highest_of_earlier_epochs = highest;
        if ((int64_t)s->epoch - before->epoch >= RECOVER_EPOCHS / 2) /* rule 3 */
            return arena_printf(a, "the metadata was recovered (its epoch has leapt from %d to %d)",
                                before->epoch, s->epoch);
        if (s->epoch == before->epoch && before->tag) /* rule 1; an unknown tag is 0, and sorts first */
            return arena_printf(a, "the metadata has gone back in time (its epoch %d has begun twice)",
                                s->epoch);
        if (s->first <= highest_of_earlier_epochs) /* rule 2 */
            return arena_printf(a,
                                "the metadata has gone back in time (its offset %" PRId64
                                " was written again in epoch %d)",
                                s->first, s->epoch);
    }
    return NULL;
}

bool history_admits(const struct history *h, struct arena *a, struct epoch_span span)
{
    struct history with = {0};

    each_value (known, *h)
        *vector_add(a, &with) = known;
    history_add(&with, a, span);
    return !history_find_break(&with, a);
}

bool history_is_ahead_of(const struct history *h, const struct image *image)
{
    each (span, *h)
        if (span->epoch > image->epoch || span->last > image->offset)
            return true;
    return false;
}

bool stamp_fits_image(struct object_stamp stamp, const struct image *image)
{
    const uint32_t tag = epoch_tag_of(image);

    if (stamp.metadata_epoch > image->epoch || stamp.metadata_offset > image->offset)
        return false; /* rule 4 */
    if (!tag)
        return true; /* the image doesn't know when and where its epoch has begun */
    if (stamp.metadata_epoch == image->epoch)
        return !stamp.epoch_tag || stamp.epoch_tag == tag; /* rule 1 */
    return stamp.metadata_offset < image->opening.offset;  /* rule 2 */
}
