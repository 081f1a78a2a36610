#include "metadata/kinds/tiers.h"
#include "base/text/text.h"
#include "metadata/kinds/kinds.h"

/* The highest offset or size that a tier may have. Readers add a few of these numbers, and those sums must
 * not overflow. */
#define TIER_NUMBER_MAX (INT64_MAX / 4)

static struct slice tier_key(const struct pval *v)
{
    return slice_of(((const struct image_tier *)v)->key, PARTITION_KEY_BYTES);
}

static size_t tier_size(const struct pval *v)
{
    return sizeof(struct image_tier) + ((const struct image_tier *)v)->catalog.len;
}

struct TierRecord tier_record(const struct image_tier *t)
{
    return (struct TierRecord){.topic_id = t->topic,
                               .partition_id = t->index,
                               .start = t->start,
                               .is_first_start = t->is_first_start,
                               .end = t->end,
                               .catalog = t->catalog,
                               .bytes = t->bytes,
                               .last_epoch = t->last_epoch,
                               .max_timestamp = t->max_timestamp,
                               .oldest_end = t->oldest_end,
                               .oldest_bytes = t->oldest_bytes,
                               .oldest_timestamp = t->oldest_timestamp};
}

static struct meta_record tier_as_record(const struct pval *v)
{
    return (struct meta_record){.type = RECORD_TIER, .tier = tier_record((const struct image_tier *)v)};
}

const struct image_kind tier_kind = {.map = {.key = tier_key, .size = tier_size}, .record = tier_as_record};

/* ---- reading ---- */

const struct image_tier *image_tier(const struct image *i, struct uuid topic, int32_t index)
{
    uint8_t key[PARTITION_KEY_BYTES];

    return (const struct image_tier *)pmap_get(&i->tiers, partition_key_write(key, topic, index));
}

bool topic_asks_for_tiering(const struct image *i, struct slice topic)
{
    return slice_is_true(image_config(i, CONFIG_TOPIC, topic, SETTING_TIERED));
}

bool topic_is_tiered(const struct image *i, struct slice topic)
{
    return topic_asks_for_tiering(i, topic) && image_feature(i, FEATURE_WEIR) >= WEIR_VERSION_TIERS;
}

/* ---- records ---- */

const char *refuse_tier(const struct image *i, const struct meta_record *r, struct arena *a)
{
    const struct TierRecord *t = &r->tier;
    const struct image_topic *topic = image_topic_by_id(i, t->topic_id);

    if (!topic || !image_partition(topic, t->partition_id))
        return arena_printf(a, "topic %s has no partition %d", id_text(t->topic_id, a), t->partition_id);
    const bool are_offsets_valid = t->start >= 0 && t->start <= t->end && t->end <= TIER_NUMBER_MAX;
    const bool are_sizes_valid =
        t->oldest_bytes >= 0 && t->oldest_bytes <= t->bytes && t->bytes <= TIER_NUMBER_MAX;
    const bool has_catalog = t->catalog.len > 0;
    const bool has_records = t->start < t->end;

    if (!are_offsets_valid || !are_sizes_valid)
        return "an offset or a size of tiered storage is out of range";
    if (t->catalog.len > TIER_CATALOG_MAX || has_catalog != has_records)
        return "the catalog doesn't fit the tiered offsets";
    return NULL;
}

void replay_tier(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    const struct TierRecord *from = &r->tier;
    struct image_tier *t = heap_alloc(fl->heap, sizeof(*t) + from->catalog.len);

    /* refuse_tier() has checked invariants 2 and 3 of tiers.h. */
    ASSERT(0 <= from->start && from->start <= from->end);
    ASSERT((from->catalog.len > 0) == (from->start < from->end));
    *t = (struct image_tier){.ref.refs = 1,
                             .topic = from->topic_id,
                             .index = from->partition_id,
                             .last_epoch = from->last_epoch,
                             .start = from->start,
                             .is_first_start = from->is_first_start,
                             .end = from->end,
                             .bytes = from->bytes,
                             .max_timestamp = from->max_timestamp,
                             .oldest_end = from->oldest_end,
                             .oldest_bytes = from->oldest_bytes,
                             .oldest_timestamp = from->oldest_timestamp};
    t->catalog = pack_slice(&(struct packer){.to = (uint8_t *)t, .len = sizeof(*t)}, from->catalog);
    (void)partition_key_write(t->key, t->topic, t->index);
    pmap_put(&i->tiers, fl, &t->ref);
}

void image_remove_tier(struct image *i, struct free_list *fl, struct uuid topic, int32_t index)
{
    uint8_t key[PARTITION_KEY_BYTES];

    (void)pmap_remove(&i->tiers, fl, partition_key_write(key, topic, index));
}

const char *refuse_remove_tier(const struct image *i, const struct meta_record *r, struct arena *a)
{
    return NULL;
}

void replay_remove_tier(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    image_remove_tier(i, fl, r->remove_tier.topic_id, r->remove_tier.partition_id);
}
