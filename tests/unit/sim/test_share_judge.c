/* Tests the judge of the scenario `shares`. */
#include "tests/check.h"
#include "tests/sim/shares/judge.h"

/* The judge excuses an unfinished record only if an intact replica has replaced it, and the group has passed its replacement. */
TEST(share_judge, excuses_only_what_compaction_has_removed)
{
    struct sim *s = sim_new(1);
    struct heap *heap = heap_new(true);
    struct judge *j = judge_new(s, (struct share_rules){.dead_letters = true, .delivery_limit = 3});
    struct ledger *l = judge_ledger(j, (struct uuid){0}, 0);
    struct batch_record records[] = {{.key = SLICE("a")}, {.key = SLICE("a")}};
    const struct record removed = {.offset = 4, .key = SLICE("a"), .value = SLICE("x")};
    const struct record lost = {.offset = 3, .key = SLICE("b")}, kept = {.offset = 5, .key = SLICE("a")};
    struct stored_batch batch = {0};
    struct replica_files replica = {.batches = {.v = &batch, .n = 1}};
    struct batch_spec spec;
    struct bytes bytes;

    batch_spec_init(&spec);
    spec.base_offset = 5;
    spec.v = records;
    spec.n = 2;
    bytes_init(&bytes, heap);
    batch_build(NULL, &spec, &bytes);
    struct slice rest = bytes_slice(&bytes);

    CHECK(batch_next(&rest, &batch.view) == E_OK);
    CHECK(judge_compaction_excuses(l, &removed, &replica, 7));
    CHECK(!judge_compaction_excuses(l, &removed, &replica, 5));
    CHECK(!judge_compaction_excuses(l, &lost, &replica, 7));
    CHECK(!judge_compaction_excuses(l, &kept, &replica, 7));
    replica.flaw = "damaged";
    CHECK(!judge_compaction_excuses(l, &removed, &replica, 7));
    replica.flaw = NULL;

    struct delivery *d =
        judge_delivered((struct delivery){.ledger = l, .offset = 4, .count = 1}, &batch.view, &removed);

    d->ack = ACK_REJECT;
    d->confirmed_at = 1;
    CHECK(!judge_compaction_excuses(l, &removed, &replica, 7));
    heap_drop(heap);
    judge_drop(j);
    sim_drop(s);
}
