/* Fuzzes the objects of a bucket behind their checksums. The first byte chooses a kind. The others are xored onto a valid object of that
 * kind, and may make it longer. They are also parsed as a name.
 *
 * FUZZ_CANARY: a reader of pages that trusts their count. */
#include "fuzz.h"
#include "tests/unit/bucket/hostile_objects.h"

static struct slice input;

static void use_input(void)
{
    const enum hostile_kind kind = input.p[0] % HOSTILE_KINDS;
    const struct sample sample = sample_objects();
    struct slice originals[HOSTILE_KINDS];

    make_originals(&sample, originals);
    const size_t len = originals[kind].len >= input.len ? originals[kind].len : input.len - 1;
    uint8_t *p = slice_copy_to(arena_alloc(&w.arena, len), originals[kind]).p;
    for (size_t i = 1; i < input.len; i++)
        p[i - 1] ^= input.p[i];
    if (kind == HOSTILE_SNAPSHOT)
        fuzz_batches_repair(p, len, 7);
#ifdef FUZZ_CANARY
    ASSERT(kind != HOSTILE_PAGE || get_be32(p + 2) <= len);
#endif
    use_hostile(sample, kind, slice_of(p, len));
    object_name_parse(arena_str(&w.arena, input), &(struct object_id){0});
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
    input = slice_of(data, len);
    if (len > 0)
        with_bucket(use_input);
    return 0;
}
