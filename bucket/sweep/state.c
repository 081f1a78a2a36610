/* Reads and writes the sweeper's state, which is an object with one document (format/encoding.h):
 *
 *     state  version 8, cluster 4, waited 8, idle 8, objects 8, id of the newest point, list of spans, list of accepted spans,
 *            list of candidates 8
 *     span   epoch 4, tag 4, first offset 8, last offset 8 */
#include "bucket/sweep/state.h"
#include "base/check.h"
#include "bucket/format/encoding.h"

#define STATE_NAME "sweep/state"
enum { SPAN_BYTES = 24 };

static void encode_history(struct bytes *to, const struct history *h)
{
    encode_int(to, 4, h->n);
    each (span, *h) {
        encode_int(to, 4, span->epoch);
        encode_int(to, 4, span->tag);
        encode_int(to, 8, span->first);
        encode_int(to, 8, span->last);
    }
}

/* Asserts that decode_state() will accept the state. A state that the next sweeper refuses would silently
 * count as lost, and nothing would ever be removed. */
static void assert_readable(const struct sweep_state *state)
{
    ASSERT(state->history.n <= HISTORY_SPANS_MAX && state->accepted.n <= HISTORY_SPANS_MAX);
    ASSERT(state->candidates.n <= CANDIDATES_MAX && candidates_are_valid(&state->candidates));
}

enum err sweep_state_write(struct bucket_call *c, struct sweep_state *state)
{
    struct bytes b = {.heap = c->heap};

    assert_readable(state);
    io_random(bucket_io(c->bucket), &state->version, sizeof(state->version));
    encode_int(&b, 8, state->version);
    encode_int(&b, 4, state->cluster);
    encode_int(&b, 8, state->waited_ms);
    encode_int(&b, 8, state->idle_ms);
    encode_int(&b, 8, state->n_objects);
    encode_id(&b, &state->newest_point);
    encode_history(&b, &state->history);
    encode_history(&b, &state->accepted);
    encode_int(&b, 4, state->candidates.n);
    each_value (candidate, state->candidates)
        encode_int(&b, 8, candidate);
    const enum err err = sealed_write(c, STATE_NAME, 0, bytes_slice(&b));
    bytes_drop(&b);
    return err;
}

static void decode_history(struct decoder *d, struct history *h)
{
    const int n = decode_count(d, SPAN_BYTES);

    decode_require(d, n <= HISTORY_SPANS_MAX);
    for (int i = 0; i < n && !d->failed; i++) {
        struct epoch_span span = {.epoch = (int32_t)decode_int(d, 4)};

        span.tag = (uint32_t)decode_int(d, 4);
        span.first = (int64_t)decode_int(d, 8);
        span.last = (int64_t)decode_int(d, 8);
        history_add(h, d->arena, span);
    }
}

static void decode_state(struct decoder *d, void *out)
{
    struct sweep_state *state = out;

    state->version = decode_int(d, 8);
    decode_require(d, decode_int(d, 4) == state->cluster);
    state->waited_ms = decode_natural(d, 8);
    state->idle_ms = decode_natural(d, 8);
    state->n_objects = decode_natural(d, 8);
    /* The sweeper adds to these times, which must not overflow then. */
    decode_require(d, state->waited_ms < INT64_MAX / 2 && state->idle_ms < INT64_MAX / 2);
    state->newest_point = decode_id(d);
    decode_history(d, &state->history);
    decode_history(d, &state->accepted);
    state->candidates.n_sorted = decode_count(d, 8);
    decode_require(d, state->candidates.n_sorted <= CANDIDATES_MAX);
    for (int i = 0; i < state->candidates.n_sorted && !d->failed; i++)
        *vector_add(d->arena->heap, &state->candidates) = decode_int(d, 8);
    decode_require(d, candidates_are_valid(&state->candidates));
}

enum err sweep_state_read(struct bucket_call *c, uint32_t cluster, struct arena *a, struct sweep_state *out)
{
    *out = (struct sweep_state){.cluster = cluster};
    const enum err err = sealed_read(c, STATE_NAME, a, decode_state, out);

    if (err) {
        vector_drop(a->heap, &out->candidates);
        *out = (struct sweep_state){.cluster = cluster};
    }
    return object_is_lost(err) ? E_OK : err;
}
