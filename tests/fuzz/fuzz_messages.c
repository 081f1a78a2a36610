/* The messages between voters: decoded and checked, with the entries of an append. A valid message is encoded and decoded again.
 *
 *     input   the bytes of a message
 *
 * FUZZ_CANARY: a reader that assumes that each entry is as long as the header of a batch. */
#include "fuzz.h"
#include "metadata/batches.h"
#include "quorum/messages.h"
#include <stdlib.h>

enum { EPOCH = 3, ENTRIES = 2 };

#ifdef FUZZ_CANARY
static void planted_bug(ProtobufCBinaryData entry)
{
    volatile uint8_t *own = malloc(entry.len + 1);

    for (int i = 0; i < BATCH_HEAD; i++)
        own[i] = 0;
    free((void *)own);
}
#else
static void planted_bug(ProtobufCBinaryData entry)
{
}
#endif

static void check_entries(const Quorum__Message *m, struct heap *h)
{
    struct entries entries;

    for (size_t i = 0; i < m->append->n_entries; i++) {
        planted_bug(m->append->entries[i]);
        fuzz_batches_repair(m->append->entries[i].data, m->append->entries[i].len, 4);
    }
    entries_init(&entries, h);
    if (message_read_entries(m, &entries))
        ASSERT(entries_next(&entries) - entries.first == m->append->n_entries);
    entries_drop(&entries);
}

/* Messages with unknown fields may not survive a round trip, because protobuf-c decodes the invalid field number 0 only if it is padded.
 * A voter never encodes unknown fields. */
static bool has_unknown_fields(const Quorum__Message *m)
{
    const ProtobufCMessage *kind = (const ProtobufCMessage *)m->append; /* all kinds begin with this */

    return m->base.n_unknown_fields > 0 || kind->n_unknown_fields > 0;
}

static void check_round_trip(const Quorum__Message *m, struct arena *a)
{
    const Quorum__Message *again;
    struct bytes first, second;

    bytes_init(&first, a->heap);
    bytes_init(&second, a->heap);
    protobuf_encode(&m->base, &first);
    again = message_decode(bytes_slice(&first), EPOCH, a);
    ASSERT(again && again->kind_case == m->kind_case);
    protobuf_encode(&again->base, &second);
    ASSERT(slice_eq(bytes_slice(&first), bytes_slice(&second)));
    bytes_drop(&first);
    bytes_drop(&second);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
    struct heap *h = heap_new(false);
    const Quorum__Message *m;
    struct arena a;

    arena_init(&a, h, SIZE_MAX);
    m = message_decode(slice_of(data, len), EPOCH, &a);
    ASSERT(a.used <= len + MESSAGE_OVERHEAD_MAX);
    if (m && !has_unknown_fields(m))
        check_round_trip(m, &a);
    if (m && m->kind_case == QUORUM__MESSAGE__KIND_APPEND)
        check_entries(m, h);
    arena_drop(&a);
    heap_drop(h);
    return 0;
}

/* Writes an append of valid batches, the last of which is then mutated. Returns its length, or 0 if it doesn't fit. */
static size_t write_append(uint8_t *data, size_t max)
{
    ProtobufCBinaryData entries[ENTRIES];
    Quorum__Message m =
        MESSAGE_APPEND(.previous_index = 1, .previous_epoch = 1, .n_entries = ENTRIES, .entries = entries);
    struct heap *h = heap_new(true);
    const size_t end = 1;
    struct bytes b;
    struct arena a;
    size_t len;

    arena_init(&a, h, SIZE_MAX);
    for (int i = 0; i < ENTRIES; i++) {
        bytes_init(&b, h);
        batches_write_data(&(struct batch_place){.base_offset = 2 + i, .epoch = 1 + i}, SLICE("x"), &end, 1,
                           &a, &b);
        entries[i] = (ProtobufCBinaryData){b.len, b.p};
    }
    entries[ENTRIES - 1].len = LLVMFuzzerMutate(b.p, b.len, b.len);
    fuzz_batches_repair(b.p, entries[ENTRIES - 1].len, 1);
    m.epoch = EPOCH;
    bytes_init(&b, h);
    protobuf_encode(&m.base, &b);
    len = b.len <= max ? b.len : 0;
    memcpy(data, b.p, len);
    heap_drop(h);
    return len;
}

/* Writes a message of a known or unknown kind, whose fields 1 to 3 are 1. */
static size_t write_kind(uint8_t *data, size_t max, unsigned kind)
{
    const uint8_t message[] = {1 << 3, EPOCH, (uint8_t)(kind << 3 | 2), 6, 1 << 3, 1, 2 << 3, 1, 3 << 3, 1};
    const size_t len = sizeof(message) <= max ? sizeof(message) : 0;

    memcpy(data, message, len);
    return len;
}

/* protobuf-c isn't instrumented, so the fuzzer seldom finds its way through the encoding without these examples. */
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t len, size_t max, unsigned seed)
{
    size_t made = seed % 8 == 0    ? write_append(data, max)
                  : seed % 64 == 1 ? write_kind(data, max, seed / 64 % 16)
                                   : 0;

    return made ? made : LLVMFuzzerMutate(data, len, max);
}
