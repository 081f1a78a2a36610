#include "tests/unit/metadata/recount.h"
#include "metadata/kinds/partition_sets.h"
#include "tests/check.h"

enum { FIRST_SET = SET_MOVING, SETS = 16 - FIRST_SET };

static bool belongs_to_set(const struct record_partition *p, int32_t set)
{
    const struct ids lists[] = {p->replicas, p->isr, p->removing, p->adding, p->elr, p->last_elr};

    if (set == SET_LEADERLESS)
        return p->leader == LEADER_NONE;
    if (set == SET_MOVING)
        return p->adding.n + p->removing.n > 0;
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++)
        if (ids_has(lists[i], set))
            return true;
    return false;
}

struct recount {
    struct set_partitions sets[SETS];
    uint32_t sizes[SETS];
    struct partition_counts counts;
};

static void recount_partition(struct recount *r, const struct image_topic *t, const struct image_partition *p)
{
    struct meta_record record;

    partition_record(t, p, &record);
    r->counts.under_replicated += p->n_isr < p->n_replicas - p->n_adding;
    r->counts.not_preferred += p->leader != record.partition.replicas.v[0];
    for (int s = 0; s < SETS; s++) {
        if (!belongs_to_set(&record.partition, FIRST_SET + s))
            continue;
        CHECK(set_partitions_next(&r->sets[s]) == p);
        CHECK(r->sets[s].topic == t);
        r->sizes[s]++;
    }
}

void check_partition_sets(const struct image *i)
{
    struct image_topics topics = image_topics_from(i, SLICE_NULL);
    struct recount r = {0};

    for (int s = 0; s < SETS; s++)
        r.sets[s] = set_partitions_all(i, FIRST_SET + s);
    for (const struct image_topic *t; (t = image_topics_next(&topics));) {
        struct image_partitions partitions = image_partitions_from(t, 0);

        for (const struct image_partition *p; (p = image_partitions_next(&partitions));)
            recount_partition(&r, t, p);
    }
    for (int s = 0; s < SETS; s++) {
        CHECK(!set_partitions_next(&r.sets[s]));
        CHECK_EQ(partition_set_size(i, FIRST_SET + s), r.sizes[s]);
    }
    CHECK_EQ(i->counts.under_replicated, r.counts.under_replicated);
    CHECK_EQ(i->counts.not_preferred, r.counts.not_preferred);
}
