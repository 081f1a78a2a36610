/* A receipt is an object with one document, in the terms of encoding.h. In version 1 the document is empty.
 * Version 2 is never compressed, so that the summary can be read alone:
 *
 *     receipt  summary, broken 1, renewal credit 8, list of scopes, number from which names are known 4,
 *              list of names, list of disks
 *     summary  partial 1, lineage 4, topics 4, partitions 4, stale partitions 4, bytes 8, tiered bytes 8, and a seal of these fields
 *     partial  0 for a complete point, 2 for a nearly complete one, and otherwise 1. weir 0.4.0 takes 2 for 1
 *     scope    bits 1, prefix 1. There is one for each page of the point, in the same order
 *     name     XXH3 of the name 8, the lower half of the XXH3 of the topic's id 4, number of the last point 4
 *     disk     the lower half of the XXH3 of a log directory's id 4 */
#include "bucket/format/receipt.h"
#include "base/compression/codec.h"
#include "bucket/format/encoding.h"
#include "bucket/format/point.h"
#include <stdlib.h>

enum { RECEIPT_VERSION = 2, SUMMARY_AT = OBJECT_HEADER_BYTES + 2, SUMMARY_BYTES = 33 };
enum { SCOPE_BYTES = 2, NAME_BYTES = 16, NEARLY_COMPLETE = 2 };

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
    const struct topic_name *x = a, *y = b;

    return COMPARE(y->last_point, x->last_point);
}

static int compare_names(const void *a, const void *b)
{
    const struct topic_name *x = a, *y = b;

    if (x->name_hash != y->name_hash)
        return COMPARE(x->name_hash, y->name_hash);
    if (x->id_hash != y->id_hash)
        return COMPARE(x->id_hash, y->id_hash);
    return compare_newest_first(a, b);
}

static void sort_names(struct topic_names *names, int (*compare)(const void *, const void *))
{
    if (names->n > 1)
        qsort(names->v, (size_t)names->n, sizeof(*names->v), compare);
}

static bool is_same_topic(const struct topic_name *a, const struct topic_name *b)
{
    return a->name_hash == b->name_hash && a->id_hash == b->id_hash;
}

void topic_names_settle(struct topic_names *names, uint32_t point)
{
    int n = 0;
    int n_present = 0; /* the topics that this point has; all others are deleted */

    names->known_from = names->known_from ?: point;

    /* A topic's entry with the newest point sorts first, and is the one that stays. */
    sort_names(names, compare_names);
    each (name, *names) {
        if (n > 0 && is_same_topic(name, &names->v[n - 1]))
            continue;
        n_present += name->last_point == point;
        names->v[n++] = *name;
    }
    names->n = n;
    if (n <= n_present + DELETED_NAMES_MAX)
        return;

    /* Topics with the same last point are forgotten together, so that the list stays complete for all later
     * points. */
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

    if (disks->n == 0 || own.n == 0)
        return false;
    each (disk, *disks)
        if (bsearch(disk, own.v, (size_t)own.n, sizeof(*own.v), compare_hashes))
            return false;
    return true;
}

/* ---- writing ---- */

/* Appends the point's summary. The summary has a seal of its own, so that point_read_summary() can check it
 * without downloading the rest of the receipt. */
static void encode_summary(struct bytes *to, const char *name, const struct restore_point *point)
{
    const size_t at = to->len;
    int64_t bytes = 0;
    int n_stale = 0;

    each (partition, point->partitions) {
        bytes += partition->bytes;
        n_stale += partition->is_stale;
    }
    encode_int(to, 1, point_is_nearly_complete(point) ? NEARLY_COMPLETE : point_is_partial(point));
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
    const struct receipt *receipt = &point->receipt;
    struct bytes b = {.heap = c->heap};
    char name[BUCKET_NAME_MAX];

    encode_header(&b, OBJECT_RECEIPT);
    encode_int(&b, 1, RECEIPT_VERSION);
    encode_int(&b, 1, CODEC_NONE);
    encode_summary(&b, receipt_name(&point->id, name), point);
    encode_int(&b, 1, receipt->is_broken);
    encode_int(&b, 8, receipt->renewal_credit);
    encode_int(&b, 4, point->pages.n);
    each (page, point->pages) {
        encode_int(&b, 1, page->scope.bits);
        encode_int(&b, 1, page->scope.prefix);
    }
    encode_int(&b, 4, receipt->names.known_from);
    encode_int(&b, 4, receipt->names.n);
    each (topic, receipt->names) {
        encode_int(&b, 8, topic->name_hash);
        encode_int(&b, 4, topic->id_hash);
        encode_int(&b, 4, topic->last_point);
    }
    encode_int(&b, 4, receipt->disks.n);
    each_value (disk, receipt->disks)
        encode_int(&b, 4, disk);
    const enum err err = put_sealed(c, name, &b);
    bytes_drop(&b);
    return err;
}

/* ---- reading ---- */

/* A decoded receipt. The scopes belong into the point's pages, so struct receipt has no field for them. */
struct read_receipt {
    struct receipt receipt;
    VECTOR(struct page_scope) scopes;
};

static struct point_summary decode_summary(struct decoder *d)
{
    const uint64_t partial = decode_int(d, 1);
    struct point_summary s = {
        .is_known = true, .is_partial = partial != 0, .is_nearly_complete = partial == NEARLY_COMPLETE};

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
    struct read_receipt *decoded = out;
    struct receipt *receipt = &decoded->receipt;

    if (d->version < RECEIPT_VERSION)
        return;
    receipt->summary = decode_summary(d);
    (void)decode_int(d, SEAL_BYTES); /* the summary's seal; the whole object's seal is already checked */
    receipt->is_broken = decode_int(d, 1);
    receipt->renewal_credit = (int64_t)decode_int(d, 8);
    /* The next writer adds to the credit, which must not overflow then. */
    decode_require(d, receipt->renewal_credit > INT64_MIN / 2 && receipt->renewal_credit < INT64_MAX / 2);
    decode_vector(d, &decoded->scopes, SCOPE_BYTES);
    each (scope, decoded->scopes) {
        scope->bits = (uint8_t)decode_int(d, 1);
        scope->prefix = (uint8_t)decode_int(d, 1);
        decode_require(d, scope->bits <= PAGE_SCOPE_BITS_MAX && scope->prefix >> scope->bits == 0);
    }
    receipt->names.known_from = (uint32_t)decode_int(d, 4);
    decode_vector(d, &receipt->names, NAME_BYTES);
    each (name, receipt->names) {
        name->name_hash = decode_int(d, 8);
        name->id_hash = (uint32_t)decode_int(d, 4);
        name->last_point = (uint32_t)decode_int(d, 4);
    }
    decode_vector(d, &receipt->disks, 4);
    each (disk, receipt->disks)
        *disk = (uint32_t)decode_int(d, 4);
}

/* Returns E_OK for a receipt that is missing, damaged or of a newer version. A receipt's content is only a
 * hint, so a reader can do without it. */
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
    struct read_receipt decoded;
    const enum err err = read_receipt(c, &point->id, a, &decoded);

    if (!decoded.receipt.summary.is_known || decoded.scopes.n != point->pages.n)
        return err;
    point->receipt = decoded.receipt;
    for (int i = 0; i < decoded.scopes.n; i++)
        point->pages.v[i].scope = decoded.scopes.v[i];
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
        err = bucket_get(c, receipt_name(point, name), 0, HEAD_BYTES, &b);
        if (err)
            break;
        if (b.len < HEAD_BYTES) /* the receipt is empty, or the response was cut short */
            continue;
        struct decoder d = {.rest = slice_of(b.p + SUMMARY_AT, SUMMARY_BYTES + SEAL_BYTES)};
        const struct point_summary summary = decode_summary(&d);
        const uint64_t seal = decode_int(&d, SEAL_BYTES);

        if (!d.failed && seal == seal_of(name, slice_of(b.p + SUMMARY_AT, SUMMARY_BYTES)))
            *out = summary;
    }
    bytes_drop(&b);
    return unless_unusable(err);
}

/* ---- the search for a topic ---- */

/* Returns the index of the newest point whose number is at most `number`, or -1. The search goes backwards
 * from the index `at`. */
static int find_point(const struct point_ids *points, int at, int64_t number)
{
    while (at >= 0 && point_number(&points->v[at]) > number)
        at--;
    return at;
}

/* Continues the search of points_find_topic() in `names`, which come from the receipt of the point with the
 * index `at`. The first topic with the wanted name sets out->newest and *newest_id. The next topic with that
 * name and another id sets out->namesake. */
static void search_names(const struct point_ids *points, int at, struct topic_names *names,
                         uint64_t name_hash, uint32_t *newest_id, struct topic_search *out)
{
    sort_names(names, compare_newest_first);
    each (name, *names) {
        if (out->namesake >= 0)
            break;
        if (name->name_hash != name_hash)
            continue;
        at = find_point(points, at, name->last_point);
        if (out->newest < 0) {
            out->newest = at;
            *newest_id = name->id_hash;
        } else if (name->id_hash != *newest_id) {
            out->namesake = at;
        }
    }
}

enum err points_find_topic(struct bucket_call *c, const struct point_ids *points, struct slice name,
                           struct topic_search *out)
{
    uint32_t newest_id = 0;
    enum err err = E_OK;
    struct arena a;

    *out = (struct topic_search){.newest = -1, .namesake = -1};
    arena_init(&a, c->heap, SIZE_MAX);
    int at = points->n - 1;
    while (at >= 0 && out->namesake < 0) {
        struct read_receipt decoded;
        struct topic_names *names = &decoded.receipt.names;

        err = read_receipt(c, &points->v[at], &a, &decoded);
        if (err || !names->known_from) {
            out->n_unknown = at + 1;
            break;
        }
        search_names(points, at, names, xxh3_64(name), &newest_id, out);
        /* This receipt has covered all points back to `known_from`, so the search goes on before them. */
        at = find_point(points, at - 1, (int64_t)names->known_from - 1);
        arena_reset(&a);
    }
    arena_drop(&a);
    return err;
}
