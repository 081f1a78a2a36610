/* Tests the decisions about repairs. */
#include "broker/data/replica/repair/repair_rules.h"
#include "tests/check.h"

enum { FACT_BITS = 6 };

static struct replica_facts facts_of_bits(int32_t id, unsigned bits)
{
    return (struct replica_facts){.id = id,
                                  .has_answered = true,
                                  .agrees = bits & 1,
                                  .doubt = bits & 2 ? DOUBT_NONE : DOUBT_NO_MANIFEST,
                                  .is_damaged = bits & 4,
                                  .may_be_compacted = bits & 8,
                                  .has_offset = true,
                                  .start = bits & 16 ? 25 : 10,
                                  .end = bits & 32 ? 28 : 50};
}

static void check_order(const struct repair_case *c, const struct repair_order *o)
{
    const struct replica_facts *source = c->others;
    const bool is_compacted = c->own.may_be_compacted || source->may_be_compacted;

    if (o->method == REPAIR_MATCH)
        return;
    CHECK(c->own.agrees && source->agrees);
    if (o->method == REPAIR_FILL)
        CHECK(!replica_is_verified(&c->own) && !is_compacted);
    else
        CHECK(replica_is_verified(source) && source->start <= o->offsets.first);
    if (is_compacted)
        CHECK(!source->is_damaged && source->end == 50 && o->offsets.first == 10 && o->offsets.end == 50);
}

/* In every state of two replicas, the attempts end and keep the rules. A verified log always tries to match
 * its manifest first. */
TEST(repair_rules, every_attempt_keeps_the_rules)
{
    for (unsigned bits = 0; bits < 16 << FACT_BITS; bits++) {
        const struct replica_facts other = facts_of_bits(2, bits >> 4);
        const struct repair_case c = {.own = facts_of_bits(1, bits & 15),
                                      .others = &other,
                                      .n_others = 1,
                                      .offsets = {20, 30},
                                      .damage_end = 30};
        struct repair_tries a = {0};
        struct repair_order order;
        int32_t source;
        int n = 0;

        for (; repair_choose(&c, &a, &order, &source); n++) {
            CHECK(n < 3 && (order.method == REPAIR_MATCH) == (replica_is_verified(&c.own) && n < 2));
            check_order(&c, &order);
            repair_note_failure(&a, OUTCOME_MISMATCH);
        }
        CHECK(n >= 2 * replica_is_verified(&c.own));
    }
}

/* A folder that was put back may have a segment that begins within a batch of the leader. No pass can end
 * there. */
TEST(repair_rules, an_unverified_log_that_cannot_be_filled_is_copied_to_its_end)
{
    const struct replica_facts other = facts_of_bits(2, 3);
    const struct repair_case c = {
        .own = facts_of_bits(1, 5), .others = &other, .n_others = 1, .offsets = {20, 30}};
    struct repair_tries a = {0};
    struct repair_order order;
    int32_t source;

    CHECK(repair_choose(&c, &a, &order, &source) && order.method == REPAIR_FILL);
    repair_note_failure(&a, OUTCOME_LACKING);
    CHECK(repair_choose(&c, &a, &order, &source) && order.method == REPAIR_COPY);
    CHECK(order.offsets.first == 20 && order.offsets.end == c.own.end);
}

/* A damaged log deletes only committed records that all other replicas have deleted, and only on the word of
 * verified ones. */
TEST(repair_rules, damage_is_deleted_only_if_all_others_start_later)
{
    struct replica_facts others[] = {{.has_answered = true, .start = 30},
                                     {.has_answered = true, .start = 25}};
    struct repair_case c = {.own = facts_of_bits(1, 0), .others = others, .hw = 40};

    CHECK_EQ(repair_find_deleted_end(&c), 0);
    c.n_others = 2;
    CHECK_EQ(repair_find_deleted_end(&c), 25);
    c.hw = 22;
    CHECK_EQ(repair_find_deleted_end(&c), 22);
    c.own.doubt = DOUBT_NONE;
    CHECK_EQ(repair_find_deleted_end(&c), 0);
    others[0].agrees = others[1].agrees = true;
    CHECK_EQ(repair_find_deleted_end(&c), 22);
    others[1].doubt = DOUBT_NO_MANIFEST;
    CHECK_EQ(repair_find_deleted_end(&c), 0);
}

/* Offsets aren't skipped while an interrupted pass may still restore them. */
TEST(repair_rules, nothing_is_skipped_after_an_interruption)
{
    const struct repair_case c = {
        .own = facts_of_bits(1, 3), .leader = 1, .offsets = {20, 30}, .skip = {20, 30}};

    for (int is_interrupted = 0; is_interrupted < 2; is_interrupted++) {
        struct repair_tries a = {0};
        struct repair_order order;

        CHECK(repair_choose(&c, &a, &order, NULL));
        repair_note_failure(&a, is_interrupted ? OUTCOME_INTERRUPTED : OUTCOME_LACKING);
        CHECK(repair_choose(&c, &a, &order, NULL) == !is_interrupted);
    }
}

/* An unverified leader is damaged, and its follower waits for it to be verified. They don't wait for each
 * other for ever. */
TEST(repair_rules, a_follower_that_waits_to_truncate_is_the_last_source)
{
    const struct replica_facts others[] = {facts_of_bits(2, 0), {.id = 3}};
    struct repair_case c = {
        .own = facts_of_bits(1, 1), .others = others, .n_others = 2, .leader = 1, .offsets = {20, 30}};
    struct repair_order order;
    int32_t sources[2];

    CHECK(!repair_choose(&c, &(struct repair_tries){0}, &order, sources)); /* the third replica may agree */
    c.n_others = 1;
    CHECK(repair_choose(&c, &(struct repair_tries){0}, &order, sources));
    CHECK(order.method == REPAIR_FILL && sources[0] == 2);
}

/* A compacted leader is damaged twice, and no follower has reached the second place. Unless that is
 * committed, the operator isn't asked to give up the first. */
TEST(repair_rules, uncommitted_damage_makes_no_repair_impossible)
{
    const struct replica_facts other = facts_of_bits(2, 32 + 11);
    struct repair_case c = {.own = facts_of_bits(1, 15),
                            .others = &other,
                            .n_others = 1,
                            .leader = 1,
                            .hw = other.end,
                            .offsets = {10, 20},
                            .damage_end = 50};

    CHECK(repair_may_succeed_later(&c, &(struct repair_tries){0}));
    c.hw = c.damage_end;
    CHECK(!repair_may_succeed_later(&c, &(struct repair_tries){0}));
}

/* A leader makes no hole in its log if it can hand over to a replica that ends before the damage. */
TEST(repair_rules, giving_way_goes_before_a_hole)
{
    struct replica_facts other = {.id = 2, .has_answered = true, .agrees = true, .end = 10};
    const struct repair_case c = {.own = {.id = 1, .agrees = true, .has_answered = true, .end = 30},
                                  .recovered_tail = {10, 30},
                                  .others = &other,
                                  .n_others = 1,
                                  .leader = 1,
                                  .hw = 10,
                                  .offsets = {0, 30},
                                  .damage_end = 20,
                                  .is_retry = true};
    struct repair_order order;
    int32_t source;

    CHECK(repair_choose(&c, &(struct repair_tries){0}, &order, &source) && order.skip.end == 20);
    other.may_take_over = true;
    CHECK(!repair_choose(&c, &(struct repair_tries){0}, &order, &source));
}

/* A compacted leader can't copy a follower that waits to truncate. The operator is asked, and a skip takes
 * that follower's batches. */
TEST(repair_rules, a_follower_that_waits_to_truncate_is_not_awaited)
{
    const struct replica_facts other = facts_of_bits(2, 10);
    struct repair_case c = {
        .own = facts_of_bits(1, 13), .others = &other, .n_others = 1, .leader = 1, .offsets = {20, 30}};
    struct repair_tries a = {0};
    struct repair_order order;
    int32_t source;

    CHECK(!repair_choose(&c, &a, &order, &source) && !repair_may_succeed_later(&c, &a));
    c.skip = c.offsets;
    CHECK(repair_choose(&c, &a, &order, &source) && order.n_sources == 1);
    c.awaits_agreement = true;
    CHECK(repair_may_succeed_later(&c, &a));
}

/* A follower that agrees ends within the damage. The rest comes from one that waits to truncate. */
TEST(repair_rules, a_short_follower_does_not_hide_a_longer_source)
{
    const struct replica_facts others[] = {facts_of_bits(2, 32 + 3), facts_of_bits(3, 2)};
    struct repair_case c = {
        .own = facts_of_bits(1, 5), .others = others, .n_others = 2, .leader = 1, .offsets = {20, 30}};
    struct repair_order order;
    int32_t sources[2];

    c.damage_end = others[0].end;
    CHECK(repair_choose(&c, &(struct repair_tries){0}, &order, sources) && order.n_sources == 1);
    c.damage_end++;
    CHECK(repair_choose(&c, &(struct repair_tries){0}, &order, sources) && order.n_sources == 2);
    CHECK(order.needs_known_epoch);
}

/* Kafka compacts differently, so nothing of it matches the manifest. A damaged log copies all of it. */
TEST(repair_rules, a_compacted_log_is_replaced_from_a_kafka_replica)
{
    struct replica_facts kafka = facts_of_bits(2, 9);
    struct repair_case c = {
        .own = facts_of_bits(1, 15), .others = &kafka, .n_others = 1, .offsets = {20, 30}};
    struct repair_order order;
    int32_t source;

    kafka.end = INT64_MAX;
    CHECK(repair_choose(&c, &(struct repair_tries){.n_matches = 1}, &order, &source));
    CHECK_EQ(order.method, REPAIR_COPY);
    c.own.doubt = DOUBT_FROM_KAFKA;
    CHECK(repair_choose(&c, &(struct repair_tries){0}, &order, &source));
}

/* REPAIR_MATCH fails if no replica has the deleted records of a segment. The broker then copies the segment
 * from a replica that runs Kafka. But the broker doesn't do so if that replica's batches have already failed
 * to match the manifest's checksum. */
TEST(repair_rules, a_segment_is_copied_from_kafka_unless_the_manifest_contradicts_it)
{
    struct replica_facts kafka = facts_of_bits(2, 1);
    const struct repair_case c = {
        .own = facts_of_bits(1, 7), .others = &kafka, .n_others = 1, .offsets = {10, 30}};
    struct repair_tries lacking = {.n_matches = 1}, mismatched = {.n_matches = 2};
    struct repair_order order;
    int32_t source;

    kafka.end = INT64_MAX;
    repair_note_failure(&lacking, OUTCOME_LACKING);
    CHECK(repair_choose(&c, &lacking, &order, &source) && order.method == REPAIR_COPY);
    repair_note_failure(&mismatched, OUTCOME_MISMATCH);
    CHECK(!repair_choose(&c, &mismatched, &order, &source));
}

/* Kafka may have copied the bad disk, and a replica that is down may have the right batches. */
TEST(repair_rules, kafka_is_not_copied_while_a_replica_is_down)
{
    struct replica_facts others[] = {facts_of_bits(2, 9), {.id = 3}};
    const struct repair_case c = {
        .own = facts_of_bits(1, 15), .others = others, .n_others = 2, .offsets = {20, 30}};
    struct repair_order order;
    int32_t sources[2];

    others[0].end = INT64_MAX;
    CHECK(!repair_choose(&c, &(struct repair_tries){.n_matches = 1}, &order, sources));
}
