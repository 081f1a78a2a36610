/* Reads and writes the report of the damage, which is an object with one document (format/encoding.h):
 *
 *     damage  cluster 4, number of the point 4, list of chain ids 8, list of ids, list of tiers, list of the bytes of the reason
 *     tier    topic id 16, partition 4, end offset 8 */
#include "bucket/sweep/damage.h"
#include "bucket/format/encoding.h"
#include <stdlib.h>

static const char *const NAMES[] = {[FOUND_BY_AUDIT] = "sweep/damage", [FOUND_BY_VERIFY] = "sweep/verified"};
enum { TIER_BYTES = 28 };

static int compare_chain_ids(const void *a, const void *b)
{
    return COMPARE(*(const uint64_t *)a, *(const uint64_t *)b);
}

void damage_sort_chains(struct backup_damage *d)
{
    if (d->chains.n > 1)
        qsort(d->chains.v, (size_t)d->chains.n, sizeof(*d->chains.v), compare_chain_ids);
}

void damage_add_point(struct backup_damage *d, struct arena *a, const struct restore_point *point,
                      const struct audit *audit)
{
    for (int i = 0; i < point->partitions.n; i++)
        if (range_is_lost(&audit->partitions[i].runs))
            *vector_add(a, &d->chains) = point->partitions.v[i].chain;
    damage_sort_chains(d);
    each_value (lost_page, audit->lost_pages)
        *vector_add(a, &d->objects) = lost_page;
    if (audit->is_snapshot_lost)
        *vector_add(a, &d->objects) = point->snapshot.v[0].id;
    if (d->why.len == 0)
        d->why = arena_copy(a, SLICE(audit->why));
}

bool damage_has_chain(const struct backup_damage *d, uint64_t chain)
{
    return d->chains.n > 0 &&
           bsearch(&chain, d->chains.v, (size_t)d->chains.n, sizeof(chain), compare_chain_ids);
}

bool damage_has_object(const struct backup_damage *d, const struct object_id *id)
{
    each (object, d->objects)
        if (object->random == id->random && object_id_eq(object, id)) /* the first test is only for speed */
            return true;
    return false;
}

/* The argument of decode_damage(): the cluster that the report must belong to, and the decoded report. */
struct read_damage {
    uint32_t cluster;
    struct backup_damage damage;
};

static void decode_damage(struct decoder *d, void *out)
{
    struct read_damage *read = out;
    struct backup_damage *damage = &read->damage;

    decode_require(d, decode_int(d, 4) == read->cluster);
    damage->point = (uint32_t)decode_int(d, 4);
    decode_vector(d, &damage->chains, 8);
    for (int i = 0; i < damage->chains.n; i++) {
        damage->chains.v[i] = decode_int(d, 8);
        decode_require(d, i == 0 || damage->chains.v[i - 1] <= damage->chains.v[i]);
    }
    decode_vector(d, &damage->objects, OBJECT_ID_BYTES);
    each (object, damage->objects)
        *object = decode_id(d);
    decode_vector(d, &damage->tiers, TIER_BYTES);
    each (tier, damage->tiers) {
        tier->topic = decode_uuid(d);
        tier->index = (int32_t)decode_natural(d, 4);
        tier->end = decode_natural(d, 8);
    }
    damage->why = decode_slice(d);
    decode_require(d, damage->why.len > 0 && damage->why.len < BUCKET_WHY_MAX);
}

enum err damage_read(struct bucket_call *c, enum damage_finder finder, uint32_t cluster, struct arena *a,
                     struct backup_damage *out)
{
    struct read_damage read = {.cluster = cluster};
    const enum err err = sealed_read(c, NAMES[finder], a, decode_damage, &read);

    *out = err ? (struct backup_damage){0} : read.damage;
    return object_is_lost(err) ? E_OK : err;
}

enum err damage_write(struct bucket_call *c, enum damage_finder finder, uint32_t cluster,
                      const struct backup_damage *d)
{
    struct bytes b = {.heap = c->heap};

    encode_int(&b, 4, cluster);
    encode_int(&b, 4, d->point);
    encode_int(&b, 4, d->chains.n);
    each_value (chain, d->chains)
        encode_int(&b, 8, chain);
    encode_int(&b, 4, d->objects.n);
    each (object, d->objects)
        encode_id(&b, object);
    encode_int(&b, 4, d->tiers.n);
    each (tier, d->tiers) {
        bytes_add(&b, tier->topic.b, sizeof(tier->topic.b));
        encode_int(&b, 4, tier->index);
        encode_int(&b, 8, tier->end);
    }
    encode_slice(&b, d->why);
    enum err err = document_check(c, FORMAT_VERSION, bytes_slice(&b), decode_damage,
                                  &(struct read_damage){.cluster = cluster});
    if (!err)
        err = sealed_write(c, NAMES[finder], 0, bytes_slice(&b));
    bytes_drop(&b);
    return err;
}

enum err damage_remove(struct bucket_call *c)
{
    return bucket_remove(c, NAMES[FOUND_BY_AUDIT]);
}
