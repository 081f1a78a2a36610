#include "metadata/kinds/deleted_topics.h"
#include "base/compression/codec.h"
#include "base/text/text.h"
#include "metadata/kinds/kinds.h"
#include "metadata/kinds/tiers.h"
#include "proto/restore_codes.h"
#include "proto/undelete_codes.h"

enum { LENGTH_BYTES = 4, LIFE_BYTES = 2, LIVES_BYTES = 1024 * LIFE_BYTES };

/* The id of the table of lives. It is the highest id, so the table is the last entry. */
static const struct uuid LIVES_ID = {.b = {[0 ... 15] = 0xff}};

static struct slice deleted_topic_key(const struct pval *v)
{
    return slice_of(((const struct image_deleted_topic *)v)->id.b, sizeof(struct uuid));
}

static size_t deleted_topic_size(const struct pval *v)
{
    const struct image_deleted_topic *d = (const struct image_deleted_topic *)v;

    return sizeof(*d) + (size_t)d->n_end_offsets * sizeof(int64_t) + d->deleted_by.len + d->records.len;
}

static struct meta_record deleted_topic_record(const struct pval *v)
{
    const struct image_deleted_topic *d = (const struct image_deleted_topic *)v;

    return (struct meta_record){.type = RECORD_NO_OP,
                                .no_op = {.topic_id = d->id,
                                          .deleted_ms = d->deleted_ms,
                                          .deleted_by = d->deleted_by,
                                          .records = d->records,
                                          .undeleted_id = d->undeleted_id,
                                          .end_offsets = {(int64_t *)d->end_offsets, d->n_end_offsets}}};
}

const struct image_kind deleted_topic_kind = {.map = {.key = deleted_topic_key, .size = deleted_topic_size},
                                              .record = deleted_topic_record};

/* ---- reading ---- */

static const struct image_deleted_topic *find_entry(const struct image *i, struct uuid id)
{
    return (const struct image_deleted_topic *)pmap_get(&i->deleted_topics, slice_of(id.b, sizeof(id.b)));
}

const struct image_deleted_topic *image_deleted_topic(const struct image *i, struct uuid id)
{
    return uuid_eq(id, LIVES_ID) ? NULL : find_entry(i, id);
}

struct image_deleted_topics image_deleted_topics_all(const struct image *i)
{
    return (struct image_deleted_topics){pmap_first(&i->deleted_topics)};
}

const struct image_deleted_topic *image_deleted_topics_next(struct image_deleted_topics *all)
{
    const struct image_deleted_topic *d = (const struct image_deleted_topic *)pmap_next(&all->it);

    return d && !uuid_eq(d->id, LIVES_ID) ? d : NULL;
}

const struct image_deleted_topic *image_deleted_topic_by_prefix(const struct image *i, struct slice prefix)
{
    struct image_deleted_topics from = {pmap_from(&i->deleted_topics, prefix)};
    const struct image_deleted_topic *first = image_deleted_topics_next(&from);

    return first && key_has_prefix(deleted_topic_key(&first->ref), prefix) ? first : NULL;
}

bool deleted_topic_next_record(struct slice *rest, struct arena *a, struct meta_record *out)
{
    if (rest->len < LENGTH_BYTES || get_be32(rest->p) > rest->len - LENGTH_BYTES)
        return false;
    const struct slice encoded = slice_of(rest->p + LENGTH_BYTES, get_be32(rest->p));

    if (record_decode(encoded, a, out))
        return false;
    *rest = slice_of(encoded.p + encoded.len, rest->len - LENGTH_BYTES - encoded.len);
    return true;
}

enum err deleted_topics_visit_catalogs(const struct image *i, struct heap *h, deleted_catalog_fn visit,
                                       void *arg)
{
    struct image_deleted_topics all = image_deleted_topics_all(i);
    enum err err = E_OK;
    struct arena a;

    arena_init(&a, h, SIZE_MAX);
    for (const struct image_deleted_topic *d; !err && (d = image_deleted_topics_next(&all));) {
        struct slice rest = d->records;

        for (struct meta_record r; !err && deleted_topic_next_record(&rest, &a, &r);)
            if (r.type == RECORD_TIER && r.tier.catalog.len > 0)
                err = visit(arg, d, r.tier.catalog);
        arena_reset(&a);
    }
    arena_drop(&a);
    return err;
}

bool topic_is_being_undeleted(const struct image *i, const struct image_topic *t, struct uuid *deleted_id)
{
    const struct slice point = image_config(i, CONFIG_TOPIC, t->name, SETTING_RESTORE_POINT);
    const size_t id_at = strlen(UNDELETING_POINT);

    if (!slice_starts_with(point, UNDELETING_POINT))
        return false;
    return uuid_parse(slice_of(point.p + id_at, point.len - id_at), deleted_id);
}

const struct image_topic *deleted_topic_successor(const struct image *i, const struct image_deleted_topic *d)
{
    const struct image_topic *t = image_topic_by_id(i, d->undeleted_id);
    struct uuid deleted_id;

    if (!t || !topic_is_being_undeleted(i, t, &deleted_id))
        return NULL;
    return t;
}

/* ---- the table of lives ---- */

static size_t place_of_life(struct slice name)
{
    return crc32c(0, name.p, name.len) % (LIVES_BYTES / LIFE_BYTES) * LIFE_BYTES;
}

int32_t image_last_life(const struct image *i, struct slice name)
{
    const struct image_deleted_topic *lives = find_entry(i, LIVES_ID);

    return lives ? get_be16(lives->records.p + place_of_life(name)) : 0;
}

struct NoOpRecord last_life_record(const struct image *i, struct slice name, int32_t life, struct arena *a)
{
    const struct image_deleted_topic *old = find_entry(i, LIVES_ID);
    uint8_t *lives = arena_alloc(a, LIVES_BYTES);

    if (old)
        memcpy(lives, old->records.p, LIVES_BYTES);
    put_be16(lives + place_of_life(name), (uint16_t)life);
    return (struct NoOpRecord){
        .topic_id = LIVES_ID, .deleted_ms = 1, .records = slice_of(lives, LIVES_BYTES)};
}

/* ---- replay ---- */

static void add_record(struct bytes *records, struct meta_record r)
{
    const size_t at = records->len;

    (void)bytes_more(records, LENGTH_BYTES);
    record_encode(&r, records);
    put_be32(records->p + at, (uint32_t)(records->len - at - LENGTH_BYTES));
}

/* Adds the records that would create the topic as it is now. */
static void add_topic_records(struct bytes *records, const struct image *i, const struct image_topic *t)
{
    struct image_partitions partitions = image_partitions_from(t, 0);
    struct image_configs configs = image_configs_of(i, CONFIG_TOPIC, t->name);

    add_record(records, topic_kind.record(&t->ref));
    for (const struct image_partition *p; (p = image_partitions_next(&partitions));) {
        const struct image_tier *tier = image_tier(i, t->id, partition_index(p));
        struct meta_record r;

        partition_record(t, p, &r);
        add_record(records, r);
        if (tier)
            add_record(records, tier_kind.record(&tier->ref));
    }
    for (const struct image_config *c; (c = image_configs_next(&configs));)
        add_record(records, config_kind.record(&c->ref));
}

/* Takes the topic's name, owner and number of partitions from the entry's records. Returns false if the
 * records don't begin with a topic. */
static bool read_summary(struct image_deleted_topic *d, struct heap *heap)
{
    struct slice rest = d->records;
    struct meta_record r;
    struct arena a;

    arena_init(&a, heap, SIZE_MAX);
    const bool has_topic = deleted_topic_next_record(&rest, &a, &r) && r.type == RECORD_TOPIC;

    if (has_topic) { /* a decoded text points into the encoded record, and not into the arena */
        d->name = r.topic.name;
        d->owner = r.topic.owner;
    }
    while (deleted_topic_next_record(&rest, &a, &r))
        d->n_partitions += r.type == RECORD_PARTITION;
    arena_drop(&a);
    return has_topic;
}

/* Stores the entry that `r` describes, with these `records`, in place of an earlier entry. */
static void put_entry(struct image *i, struct free_list *fl, const struct NoOpRecord *r, struct slice records)
{
    const size_t offsets_bytes = (size_t)r->end_offsets.n * sizeof(int64_t);
    struct image_deleted_topic *d =
        heap_alloc(fl->heap, sizeof(*d) + offsets_bytes + r->deleted_by.len + records.len);
    struct packer p = {.to = (uint8_t *)d, .len = sizeof(*d)};

    *d = (struct image_deleted_topic){.ref.refs = 1,
                                      .id = r->topic_id,
                                      .deleted_ms = r->deleted_ms,
                                      .undeleted_id = r->undeleted_id,
                                      .n_end_offsets = r->end_offsets.n};
    d->end_offsets = pack(&p, r->end_offsets.v, offsets_bytes, alignof(int64_t));
    d->deleted_by = pack_slice(&p, r->deleted_by);
    d->records = pack_slice(&p, records);
    const bool is_valid = uuid_eq(d->id, LIVES_ID) ? records.len == LIVES_BYTES : read_summary(d, fl->heap);

    if (is_valid)
        pmap_put(&i->deleted_topics, fl, &d->ref);
    else
        heap_free(fl->heap, d);
}

/* A node may lack an entry, so a record that fits nothing in the image is skipped, and never refused. */
const char *refuse_no_op(const struct image *i, const struct meta_record *r, struct arena *a)
{
    return NULL;
}

void replay_no_op(struct image *i, struct free_list *fl, const struct meta_record *record)
{
    const struct NoOpRecord *r = &record->no_op;

    if (uuid_is_zero(r->topic_id))
        return;
    const struct image_deleted_topic *entry = image_deleted_topic(i, r->topic_id);
    const struct image_topic *topic = image_topic_by_id(i, r->topic_id);

    if (r->deleted_ms <= 0) {
        (void)pmap_remove(&i->deleted_topics, fl, slice_of(r->topic_id.b, sizeof(r->topic_id.b)));
    } else if (r->records.p) {
        put_entry(i, fl, r, r->records);
    } else if (entry) {
        put_entry(i, fl, r, entry->records);
    } else if (topic) {
        struct bytes records = {.heap = fl->heap};

        add_topic_records(&records, i, topic);
        put_entry(i, fl, r, bytes_slice(&records));
        bytes_drop(&records);
    }
}
