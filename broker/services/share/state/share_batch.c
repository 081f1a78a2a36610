#include "broker/services/share/state/share_batch.h"

struct share_batch share_batch_truncation(int64_t log_end)
{
    return (struct share_batch){log_end, INT64_MAX - 1, DELIVERY_AVAILABLE, 0};
}

bool share_batch_is_truncation(const struct share_batch *b)
{
    return b->last_offset == INT64_MAX - 1 && b->delivery_state == DELIVERY_AVAILABLE &&
           b->delivery_count == 0;
}

bool share_batch_is_valid(const struct share_batch *b)
{
    const bool has_valid_offsets =
        b->first_offset >= 0 && b->first_offset <= b->last_offset && b->last_offset < INT64_MAX;
    const bool has_known_state =
        b->delivery_state >= DELIVERY_AVAILABLE && b->delivery_state <= DELIVERY_ARCHIVED;
    const bool has_storable_state = has_known_state && b->delivery_state != DELIVERY_ACQUIRED;

    return has_valid_offsets && has_storable_state && b->delivery_count >= 0;
}

/* A record is first available, then perhaps waits for the dead-letter topic, and at last is finished. */
static int32_t stage_of(const struct share_batch *b)
{
    if (b->delivery_state == DELIVERY_AVAILABLE)
        return 0;
    return b->delivery_state == DELIVERY_ARCHIVING ? 1 : 2;
}

/* Returns a number that only grows during a record's life, so that the later of two states can be told. The
 * stage counts most, then the delivery count, and the state breaks ties. */
static int32_t batch_progress(const struct share_batch *b)
{
    return stage_of(b) << 24 | b->delivery_count << 8 | b->delivery_state;
}

/* Drops the batches that end before `offset`, and returns the part of the next batch from `offset` on. If no
 * batch is left, the result begins at INT64_MAX. */
static struct share_batch first_batch_from(struct share_batches *rest, int64_t offset)
{
    struct share_batch b = {.first_offset = INT64_MAX};

    for (; rest->n > 0 && rest->v->last_offset < offset; rest->n--)
        rest->v++;
    if (rest->n > 0)
        b = *rest->v;
    b.first_offset = max(b.first_offset, offset);
    return b;
}

/* Appends a batch, or extends the last one if the two are adjacent and in the same state. */
static void append_batch(struct share_batches *to, struct share_batch b)
{
    struct share_batch *last = to->n > 0 ? &to->v[to->n - 1] : NULL;

    if (last && last->last_offset + 1 == b.first_offset && batch_progress(last) == batch_progress(&b))
        last->last_offset = b.last_offset;
    else
        to->v[to->n++] = b;
}

/* Merges two sorted lists, from `offset` on. Each turn of the loop takes the batch that begins first, or the
 * more advanced one if both begin together. It takes that batch only up to where the other batch begins or
 * ends, because the winner may change there. */
static struct share_batches merge_sorted(struct share_batches a, struct share_batches b, int64_t offset,
                                         struct arena *arena)
{
    struct share_batches out = {.v = arena_alloc(arena, 2 * (size_t)(a.n + b.n) * sizeof(*out.v))};

    for (;;) {
        const struct share_batch x = first_batch_from(&a, offset);
        const struct share_batch y = first_batch_from(&b, offset);
        const bool together = x.first_offset == y.first_offset;
        const bool x_wins =
            together ? batch_progress(&x) > batch_progress(&y) : x.first_offset < y.first_offset;
        const struct share_batch other = x_wins ? y : x;
        const int64_t last_offset = together ? other.last_offset : other.first_offset - 1;
        struct share_batch next = x_wins ? x : y;

        if (next.first_offset == INT64_MAX)
            return out;
        next.last_offset = min(next.last_offset, last_offset);
        append_batch(&out, next);
        offset = next.last_offset + 1;
    }
}

/* Returns the valid batches, sorted and without overlaps. Leaders usually send them that way, and then
 * nothing is copied. Otherwise this is a merge sort, which drops an invalid batch when that batch stands
 * alone. */
static struct share_batches sort_batches(struct share_batches s, struct arena *arena)
{
    const int32_t half = s.n / 2;
    int32_t sorted = 0;

    while (sorted < s.n && share_batch_is_valid(&s.v[sorted]) &&
           (sorted == 0 || s.v[sorted - 1].last_offset < s.v[sorted].first_offset))
        sorted++;
    if (sorted == s.n || s.n == 1)
        return (struct share_batches){s.v, sorted};
    return share_batches_merge((struct share_batches){s.v, half},
                               (struct share_batches){s.v + half, s.n - half}, 0, arena);
}

struct share_batches share_batches_merge(struct share_batches a, struct share_batches b, int64_t start_offset,
                                         struct arena *arena)
{
    a = sort_batches(a, arena);
    b = sort_batches(b, arena);
    return merge_sorted(a, b, start_offset, arena);
}
