#include "broker/data/replica/tier/past_reader.h"
#include "bucket/format/catalog.h"

struct record_check {
    struct bucket_call *call;
    int64_t from;
    enum err err;
};

static bool check_run(void *arg, const struct run *run)
{
    struct record_check *check = arg;
    struct bytes batches = {.heap = check->call->heap};
    struct run_index index;
    struct arena a;

    arena_init(&a, check->call->heap, SIZE_MAX);
    check->err = run_read_index(check->call, run, &a, &index);
    for (int i = 0; !check->err && i < index.blocks.n; i++)
        if (index.blocks.v[i].end > check->from)
            check->err = run_read_blocks(check->call, &index.blocks.v[i], 1, &batches);
    bytes_drop(&batches);
    arena_drop(&a);
    return !check->err;
}

enum err past_read(struct bucket_call *c, const struct object_ref *ref, int64_t checked_from,
                   struct log_past *past)
{
    struct record_check check = {.call = c, .from = checked_from};
    struct tier_catalog catalog;
    struct arena a;
    enum err err;

    arena_init(&a, c->heap, SIZE_MAX);
    err = tier_catalog_read(c, ref, &a, &catalog);
    if (!err && catalog.end != past->end)
        err = bucket_fail(c, E_CORRUPT_MESSAGE, "its catalog ends at offset %lld, but the metadata says %lld",
                          (long long)catalog.end, (long long)past->end);
    if (!err && checked_from < past->end)
        err = tier_catalog_walk(c, &catalog, checked_from, check_run, &check);
    if (!err) {
        epochs_merge(&past->epochs, &(struct epochs){.v = catalog.epochs.v, .n = catalog.epochs.n});
        bytes_add(&past->producers, catalog.producers.p, catalog.producers.len);
    }
    arena_drop(&a);
    return err ? err : check.err;
}
