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
    return b->first_offset >= 0 && b->first_offset <= b->last_offset && b->last_offset < INT64_MAX &&
           b->delivery_state >= DELIVERY_AVAILABLE && b->delivery_state <= DELIVERY_ARCHIVED &&
           b->delivery_state != DELIVERY_ACQUIRED && b->delivery_count >= 0;
}

/* A number that only grows during a record's life. */
static int32_t batch_progress(const struct share_batch *b)
{
    int32_t stage = b->delivery_state == DELIVERY_AVAILABLE   ? 0
                    : b->delivery_state == DELIVERY_ARCHIVING ? 1
                                                              : 2;

    return stage << 24 | b->delivery_count << 8 | b->delivery_state;
}

/* Drops the batches that end before `offset`, and returns the rest of the next one. It begins at INT64_MAX if
 * there is none. */
static struct share_batch first_batch_from(struct share_batches *rest, int64_t offset)
{
    struct share_batch b = {.first_offset = INT64_MAX};

    for (; rest->n > 0 && rest->v->last_offset < offset; rest->n--)
        rest->v++;
    if (rest->n > 0)
        b = *rest->v;
    if (b.first_offset < offset)
        b.first_offset = offset;
    return b;
}

static void append_batch(struct share_batches *to, struct share_batch b)
{
    struct share_batch *last = to->n > 0 ? &to->v[to->n - 1] : NULL;

    if (last && last->last_offset + 1 == b.first_offset && batch_progress(last) == batch_progress(&b))
        last->last_offset = b.last_offset;
    else
        to->v[to->n++] = b;
}

static struct share_batches merge_sorted(struct share_batches a, struct share_batches b, int64_t offset,
                                         struct arena *arena)
{
    struct share_batches out = {.v = arena_alloc(arena, 2 * (size_t)(a.n + b.n) * sizeof(*out.v))};

    for (;;) {
        struct share_batch x = first_batch_from(&a, offset), y = first_batch_from(&b, offset);
        bool together = x.first_offset == y.first_offset;
        bool x_wins = together ? batch_progress(&x) > batch_progress(&y) : x.first_offset < y.first_offset;
        struct share_batch next = x_wins ? x : y, other = x_wins ? y : x;
        int64_t last_offset = together ? other.last_offset : other.first_offset - 1;

        if (next.first_offset == INT64_MAX)
            return out;
        if (next.last_offset > last_offset)
            next.last_offset = last_offset;
        append_batch(&out, next);
        offset = next.last_offset + 1;
    }
}

/* A merge sort, which has nothing to do for the batches that leaders usually send. */
static struct share_batches sort_batches(struct share_batches s, struct arena *arena)
{
    int32_t sorted = 0, half = s.n / 2;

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
