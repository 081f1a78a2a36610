/* The objects of tiered storage and of the backup. Each is written under a new name, and its bytes never change.
 *
 *     the metadata's record of a tiered partition ─► catalog ─► pages ─► runs in packs
 *     a restore point ─► a snapshot of the metadata, which has such records
 *                     └► pages ─► runs in packs
 *
 * Each arrow is a reference with the checksum of what it leads to. So damaged, misdirected and outdated bytes all look the same:
 * E_CORRUPT_MESSAGE, after one more attempt to read them. Decoders also expect hostile bytes whose checksums hold.
 * E_UNSUPPORTED_VERSION: a newer weir has written it. A writer refuses what no reader would take, with E_INVALID_REQUEST.
 *
 * Loop:   functions with a bucket_call wait (store/bucket.h), and set its `why` on an error. The others are pure. */
#pragma once
#include "bucket/store/bucket.h"

enum object_kind {
    OBJECT_PACK = 1,
    OBJECT_PAGE,
    OBJECT_CATALOG,
    OBJECT_SNAPSHOT,
    OBJECT_POINT,
    OBJECT_DRAFT,
    OBJECT_RECEIPT
};
enum { OBJECT_BYTES_MAX = 256 << 20 };

/* When an object was written, by the wall clock and by the writer's image of the metadata. */
struct object_stamp {
    int64_t ms;
    int64_t metadata_offset;
    int32_t metadata_epoch;
    uint32_t epoch_mark; /* differs if the same epoch has begun twice; 0: unknown */
    uint32_t cluster;    /* a hash of the id of the cluster whose metadata that is; 0: none */
};
uint32_t epoch_mark_of(const struct image *image);
struct object_stamp object_stamp_now(struct io *io, const char *cluster_id, const struct image *committed);

/* It is also the name. Names are relative to the cluster's folder, so references stay valid in a copy. */
struct object_id {
    uint8_t kind; /* 0: no object */
    struct object_stamp stamp;
    uint64_t random;
};
struct object_id object_id_new(struct io *io, enum object_kind kind, struct object_stamp stamp);
bool object_id_eq(const struct object_id *a, const struct object_id *b);
enum { OBJECT_KEY_FREE_BITS = 4 };
uint64_t object_key(const struct object_id *id); /* a hash, whose lowest OBJECT_KEY_FREE_BITS are 0 */
const char *object_name(const struct object_id *id, char name[BUCKET_NAME_MAX]);
bool object_name_parse(const char *name, struct object_id *out); /* false: it is foreign, or damaged */
const char *object_folder(enum object_kind kind);                /* with its slash */

/* Some bytes of an object. */
struct object_ref {
    struct object_id id;
    uint32_t at, len;
    uint64_t checksum;
};
enum { OBJECT_REF_BYTES = 53 };
void object_ref_encode(const struct object_ref *ref, uint8_t to[OBJECT_REF_BYTES]);
bool object_ref_decode(struct slice bytes, struct object_ref *out); /* zeros are "no object" */

/* Writes a header, which has the version, and `content`. *out refers to the content. */
enum err object_write(struct bucket_call *c, enum object_kind kind, struct object_stamp stamp,
                      struct slice content, struct object_ref *out);
/* Finds that reference again, by a checksum at the object's end. */
enum err object_find_ref(struct bucket_call *c, const struct object_id *id, struct object_ref *out);
enum err object_read(struct bucket_call *c, const struct object_ref *ref, struct bytes *to); /* replaces */
enum err object_check_exists(struct bucket_call *c, const struct object_id *id);

/* True if the error of a read is about the object, and not about the way to the bucket. */
static inline bool object_is_lost(enum err err)
{
    return err == E_NOENT || err == E_CORRUPT_MESSAGE;
}
