/* A receipt is an object with one document, in the terms of encoding.h. In version 1 the document is empty.
 * Version 2 is never compressed, so that the summary can be read alone:
 *
 *     receipt  summary, broken 1, renewal credit 8, list of scopes, number from which names are known 4,
 *              list of names, list of disks
 *     summary  partial 1, lineage 4, topics 4, partitions 4, stale partitions 4, bytes 8, tiered bytes 8, and a seal of these fields
 *     scope    bits 1, prefix 1. There is one for each page of the point, in the same order
 *     name     XXH3 of the name 8, the lower half of the XXH3 of the topic's id 4, number of the last point 4
 *     disk     the lower half of the XXH3 of a log directory's id 4 */
#include "bucket/format/receipt.h"
#include "base/compression/codec.h"
#include "bucket/format/encoding.h"
#include "bucket/format/point.h"
#include <stdlib.h>

enum { RECEIPT_VERSION = 2, SUMMARY_AT = OBJECT_HEADER_BYTES + 2, SUMMARY_BYTES = 33 };
enum { SCOPE_BYTES = 2, NAME_BYTES = 16 };

static const char *receipt_name(const struct object_id *point, char name[BUCKET_NAME_MAX])
{
    const struct object_id receipt = point_receipt(point);

    return object_name(&receipt, name);
}

/* ---- names ---- */

struct topic_name topic_name_of(struct slice name, struct uuid id, uint32_t point)
{
    return (struct topic_name){xxh3_64(name), (uint32_t)xxh3_64(slice_of(id.b, sizeof(id.b))), point};
}

static int compare_newest_first(const void *a, const void *b)
{
    return COMPARE(((const struct topic_name *)b)->last_point, ((const struct topic_name *)a)->last_point);
}

static int compare_names(const void *a, const void *b)
{
    const struct topic_name *x = a, *y = b;

    return COMPARE(x->name_hash, y->name_hash) ?: COMPARE(x->id_hash, y->id_hash) ?: compare_newest_first(a, b);
}

static void sort_names(struct topic_names *names, int (*compare)(const void *, const void *))
{
    if (names->n > 1)
        qsort(names->v, (size_t)names->n, sizeof(*names->v), compare);
}

void topic_names_settle(struct topic_names *names, uint32_t point)
{
    int n = 0, n_present = 0;

    names->known_from = names->known_from ?: point;
    sort_names(names, compare_names);
    for (const struct topic_name *it = names->v; it < names->v + names->n; it++)
        if (n == 0 || it->name_hash != names->v[n - 1].name_hash || it->id_hash != names->v[n - 1].id_hash) {
            n_present += it->last_point == point;
            names->v[n++] = *it;
        }
    names->n = n;
    if (n <= n_present + DELETED_NAMES_MAX)
        return;
    sort_names(names, compare_newest_first);
    const uint32_t last_forgotten = names->v[n_present + DELETED_NAMES_MAX].last_point;
    while (names->n > 0 && names->v[names->n - 1].last_point <= last_forgotten)
        names->n--;
    names->known_from = last_forgotten + 1;
    sort_names(names, compare_names);
}

/* ---- disks ---- */

static int compare_hashes(const void *a, const void *b)
{
    return COMPARE(*(const uint32_t *)a, *(const uint32_t *)b);
}

struct disk_hashes disk_hashes_of(const struct image *image, struct arena *a)
{
    struct image_brokers brokers = image_brokers_all(image);
    struct disk_hashes disks = {0};

    for (const struct image_broker *b; (b = image_brokers_next(&brokers));)
        each (dir, b->reg.dirs)
            *vector_add(a, &disks) = (uint32_t)xxh3_64(slice_of(dir->b, sizeof(dir->b)));
    if (disks.n > 1)
        qsort(disks.v, (size_t)disks.n, sizeof(*disks.v), compare_hashes);
    return disks;
}

bool disks_are_foreign(const struct disk_hashes *disks, const struct image *image, struct arena *a)
{
    const struct disk_hashes own = disk_hashes_of(image, a);

    for (int i = 0; i < disks->n && own.n > 0; i++)
        if (bsearch(&disks->v[i], own.v, (size_t)own.n, sizeof(*own.v), compare_hashes))
            return false;
    return disks->n > 0 && own.n > 0;
}

/* ---- writing ---- */

static void encode_summary(struct bytes *to, const char *name, const struct restore_point *point)
{
    const size_t at = to->len;
    int64_t bytes = 0;
    int n_stale = 0;

    each (partition, point->partitions) {
        bytes += partition->bytes;
        n_stale += partition->is_stale;
    }
    encode_int(to, 1, point_is_partial(point));
    encode_int(to, 4, point->lineage);
    encode_int(to, 4, point->receipt.summary.n_topics);
    encode_int(to, 4, point->partitions.n);
    encode_int(to, 4, n_stale);
    encode_int(to, 8, bytes);
    encode_int(to, 8, point->receipt.summary.tiered_bytes);
    encode_int(to, SEAL_BYTES, seal_of(name, slice_of(to->p + at, SUMMARY_BYTES)));
}

enum err receipt_write(struct bucket_call *c, const struct restore_point *point)
{
    const struct receipt *r = &point->receipt;
    struct bytes b = {.heap = c->heap};
    char name[BUCKET_NAME_MAX];

    encode_header(&b, OBJECT_RECEIPT);
    encode_int(&b, 1, RECEIPT_VERSION);
    encode_int(&b, 1, CODEC_NONE);
    encode_summary(&b, receipt_name(&point->id, name), point);
    encode_int(&b, 1, r->is_broken);
    encode_int(&b, 8, r->renewal_credit);
    encode_int(&b, 4, point->pages.n);
    each (page, point->pages) {
        encode_int(&b, 1, page->scope.bits);
        encode_int(&b, 1, page->scope.prefix);
    }
    encode_int(&b, 4, r->names.known_from);
    encode_int(&b, 4, r->names.n);
    for (int i = 0; i < r->names.n; i++) {
        encode_int(&b, 8, r->names.v[i].name_hash);
        encode_int(&b, 4, r->names.v[i].id_hash);
        encode_int(&b, 4, r->names.v[i].last_point);
    }
    encode_int(&b, 4, r->disks.n);
    each_value (disk, r->disks)
        encode_int(&b, 4, disk);
    const enum err err = put_sealed(c, name, &b);
    bytes_drop(&b);
    return err;
}

/* ---- reading ---- */

struct read_receipt {
    struct receipt receipt;
    VECTOR(struct page_scope) scopes;
};

static struct point_summary decode_summary(struct decoder *d)
{
    struct point_summary s = {.is_known = true, .is_partial = decode_int(d, 1)};

    s.lineage = (uint32_t)decode_int(d, 4);
    s.n_topics = (int32_t)decode_natural(d, 4);
    s.n_partitions = (int32_t)decode_natural(d, 4);
    s.n_stale = (int32_t)decode_natural(d, 4);
    s.bytes = decode_natural(d, 8);
    s.tiered_bytes = decode_natural(d, 8);
    return s;
}

static void decode_receipt(struct decoder *d, void *out)
{
    struct read_receipt *x = out;
    struct receipt *r = &x->receipt;

    if (d->version < RECEIPT_VERSION)
        return;
    r->summary = decode_summary(d);
    (void)decode_int(d, SEAL_BYTES);
    r->is_broken = decode_int(d, 1);
    r->renewal_credit = (int64_t)decode_int(d, 8);
    decode_require(d, r->renewal_credit > INT64_MIN / 2 && r->renewal_credit < INT64_MAX / 2);
    decode_vector(d, &x->scopes, SCOPE_BYTES);
    each (s, x->scopes) {
        s->bits = (uint8_t)decode_int(d, 1);
        s->prefix = (uint8_t)decode_int(d, 1);
        decode_require(d, s->bits <= PAGE_SCOPE_BITS_MAX && s->prefix >> s->bits == 0);
    }
    r->names.known_from = (uint32_t)decode_int(d, 4);
    decode_vector(d, &r->names, NAME_BYTES);
    each (name, r->names) {
        name->name_hash = decode_int(d, 8);
        name->id_hash = (uint32_t)decode_int(d, 4);
        name->last_point = (uint32_t)decode_int(d, 4);
    }
    decode_vector(d, &r->disks, 4);
    each (disk, r->disks)
        *disk = (uint32_t)decode_int(d, 4);
}

/* A reader does without hints that it can't use. */
static enum err unless_unusable(enum err err)
{
    return object_is_lost(err) || err == E_UNSUPPORTED_VERSION ? E_OK : err;
}

static enum err read_receipt(struct bucket_call *c, const struct object_id *point, struct arena *a,
                             struct read_receipt *out)
{
    char name[BUCKET_NAME_MAX];

    *out = (struct read_receipt){0};
    const enum err err = sealed_read(c, receipt_name(point, name), a, decode_receipt, out);
    if (err)
        *out = (struct read_receipt){0};
    return unless_unusable(err);
}

enum err point_read_receipt(struct bucket_call *c, struct arena *a, struct restore_point *point)
{
    struct read_receipt x;
    const enum err err = read_receipt(c, &point->id, a, &x);

    if (!x.receipt.summary.is_known || x.scopes.n != point->pages.n)
        return err;
    point->receipt = x.receipt;
    for (int i = 0; i < x.scopes.n; i++)
        point->pages.v[i].scope = x.scopes.v[i];
    return E_OK;
}

enum err point_read_summary(struct bucket_call *c, const struct object_id *point, struct point_summary *out)
{
    enum { HEAD_BYTES = SUMMARY_AT + SUMMARY_BYTES + SEAL_BYTES };
    struct bytes b = {.heap = c->heap};
    char name[BUCKET_NAME_MAX];
    enum err err = E_OK;

    *out = (struct point_summary){0};
    for (int i = 0; i < READ_ATTEMPTS && !out->is_known; i++) {
        if ((err = bucket_get(c, receipt_name(point, name), 0, HEAD_BYTES, &b)))
            break;
        if (b.len < HEAD_BYTES) /* the receipt is empty, or the response was cut short */
            continue;
        struct decoder d = {.rest = slice_of(b.p + SUMMARY_AT, SUMMARY_BYTES + SEAL_BYTES)};
        const struct point_summary s = decode_summary(&d);

        if (decode_int(&d, SEAL_BYTES) == seal_of(name, slice_of(b.p + SUMMARY_AT, SUMMARY_BYTES)) &&
            !d.failed)
            *out = s;
    }
    bytes_drop(&b);
    return unless_unusable(err);
}

/* ---- the search for a topic ---- */

/* Returns the index of the newest point whose number is at most `number`, or -1. It looks from `at`
 * backwards. */
static int find_point(const struct point_ids *points, int at, int64_t number)
{
    while (at >= 0 && point_number(&points->v[at]) > number)
        at--;
    return at;
}

/* `names` are those of the point `at`. They are sorted by the age of their last points here. */
static void search_names(const struct point_ids *points, int at, struct topic_names *names,
                         uint64_t name_hash, uint32_t *newest_id, struct topic_search *out)
{
    sort_names(names, compare_newest_first);
    for (const struct topic_name *it = names->v; it < names->v + names->n && out->namesake < 0; it++) {
        if (it->name_hash != name_hash)
            continue;
        at = find_point(points, at, it->last_point);
        if (out->newest < 0) {
            out->newest = at;
            *newest_id = it->id_hash;
        } else if (it->id_hash != *newest_id) {
            out->namesake = at;
        }
    }
}

enum err points_find_topic(struct bucket_call *c, const struct point_ids *points, struct slice name,
                           struct topic_search *out)
{
    uint32_t newest_id = 0;
    struct read_receipt x;
    enum err err = E_OK;
    struct arena a;

    *out = (struct topic_search){.newest = -1, .namesake = -1};
    arena_init(&a, c->heap, SIZE_MAX);
    for (int at = points->n - 1; at >= 0 && out->namesake < 0; arena_reset(&a)) {
        if ((err = read_receipt(c, &points->v[at], &a, &x)) || !x.receipt.names.known_from) {
            out->n_unknown = at + 1;
            break;
        }
        search_names(points, at, &x.receipt.names, xxh3_64(name), &newest_id, out);
        at = find_point(points, at - 1, (int64_t)x.receipt.names.known_from - 1);
    }
    arena_drop(&a);
    return err;
}
