/* COUNT_DISTINCT. A continuous query stores a group after each change, so the state must stay small. A state
 * is empty, or has one byte for its form, and then:
 *
 *     2:  the sorted hashes of up to 2,000 values, of 8 bytes each, big-endian
 *     3:  a HyperLogLog sketch. The first 14 bits of a hash choose a register of one byte. The register has
 *         the latest place at which the rest of such a hash had its first 1
 *
 * A one-time query keeps the values themselves, as COLLECT_SET does. */
#include "base/crypto/siphash.h"
#include "base/libc.h"
#include "sql/functions/builtin.h"
#include <math.h>

enum { HASHES = 2, SKETCH = 3 };
enum { HASH_BYTES = 8, HASHES_MAX = 2000, INDEX_BITS = 14, REGISTERS = 1 << INDEX_BITS };

static bool is_sketch(struct slice state)
{
    return state.len == 1 + REGISTERS && state.p[0] == SKETCH;
}

static bool check_state(struct sql_computation *c, struct slice state)
{
    if (state.len > 0 && !is_sketch(state) && (state.p[0] != HASHES || state.len % HASH_BYTES != 1))
        sql_give_error(c, "its stored state is damaged");
    return !c->failed;
}

static uint64_t hash_at(const uint8_t *state, size_t index)
{
    uint64_t stored;

    memcpy(&stored, state + 1 + index * HASH_BYTES, sizeof(stored));
    return be64toh(stored);
}

static void sketch_put(uint8_t *sketch, uint64_t hash)
{
    uint8_t *latest = &sketch[1 + (hash >> (64 - INDEX_BITS))];

    *latest = (uint8_t)max(*latest, 1 + __builtin_clzll(hash << INDEX_BITS | 1));
}

/* Replaces a list of hashes by the sketch of those hashes. */
static void become_sketch(struct bytes *state)
{
    if (is_sketch(bytes_slice(state)))
        return;
    uint8_t sketch[1 + REGISTERS] = {SKETCH};

    for (size_t i = 0; i < state->len / HASH_BYTES; i++)
        sketch_put(sketch, hash_at(state->p, i));
    state->len = 0;
    bytes_add(state, sketch, sizeof(sketch));
}

/* Adds a hash to the state. A list stays sorted, and becomes a sketch when it exceeds HASHES_MAX. */
static void put_hash(struct bytes *state, uint64_t hash)
{
    const size_t n = state->len / HASH_BYTES;
    size_t low = 0;

    if (is_sketch(bytes_slice(state))) {
        sketch_put(state->p, hash);
        return;
    }
    for (size_t high = n; low < high;) {
        const size_t middle = (low + high) / 2;

        if (hash_at(state->p, middle) < hash)
            low = middle + 1;
        else
            high = middle;
    }
    if (low < n && hash_at(state->p, low) == hash)
        return;
    if (state->len == 0)
        *bytes_more(state, 1) = HASHES;
    uint8_t *at = bytes_more(state, HASH_BYTES) - (n - low) * HASH_BYTES;

    memmove(at + HASH_BYTES, at, (n - low) * HASH_BYTES);
    memcpy(at, &(uint64_t){htobe64(hash)}, HASH_BYTES);
    if (n >= HASHES_MAX)
        become_sketch(state);
}

/* The improved estimator of Ertl (2017), which needs no table of biases. Its standard error is 0.8 %. */
static double estimate(const uint8_t *registers)
{
    int counts[UINT8_MAX + 1] = {0};
    double sum = 0;

    for (int i = 0; i < REGISTERS; i++)
        counts[registers[i]]++;
    for (int place = UINT8_MAX; place > 0; place--)
        sum = (sum + counts[place]) / 2;
    sum += counts[0];
    double power = (double)counts[0] / REGISTERS;

    for (int k = 0; k < 32; k++) {
        power *= power;
        sum += ldexp(REGISTERS * power, k);
    }
    return REGISTERS / (2 * M_LN2) * REGISTERS / sum;
}

static void distinct_add(struct sql_computation *c, struct bytes *state, int64_t sequence)
{
    if (c->call->context->runs_once) {
        sql_aggregator_set.add(c, state, sequence);
    } else if (check_state(c, bytes_slice(state))) {
        sql_value_pack(c->text, c->v);
        /* The hash has a fixed key, because states are stored, and merged by other processes. */
        put_hash(state, siphash_64((const uint64_t[2]){0}, bytes_slice(c->text)));
    }
}

/* Only continuous queries merge states. */
static void distinct_merge(struct sql_computation *c, struct bytes *state, struct slice later)
{
    if (!check_state(c, bytes_slice(state)) || !check_state(c, later))
        return;
    if (is_sketch(later)) {
        become_sketch(state);
        for (int i = 1; i <= REGISTERS; i++)
            state->p[i] = max(state->p[i], later.p[i]);
    } else {
        for (size_t i = 0; i < later.len / HASH_BYTES; i++)
            put_hash(state, hash_at(later.p, i));
    }
}

static struct sql_value distinct_result(struct sql_computation *c, struct slice state)
{
    if (c->call->context->runs_once)
        return sql_set_size(c, state);
    if (!check_state(c, state) || !is_sketch(state))
        return sql_give_exact(c, state.len / HASH_BYTES);
    /* A sketch has seen more than HASHES_MAX values, so the count never falls when the form changes. */
    return sql_give_exact(c, llround(fmin(fmax(estimate(state.p + 1), HASHES_MAX + 1), 0x1p62)));
}

const struct sql_aggregator sql_aggregator_distinct = {distinct_add, NULL, distinct_merge, distinct_result};
