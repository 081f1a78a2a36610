/* The names of the objects of tiered storage and of the backup, and the references between those objects.
 * Each object is written under a new name, and its bytes never change.
 *
 * Records are stored in "packs", as "runs" of one partition's batches (pack.h). A "page" lists runs, and a
 * "catalog" lists all that one partition has in tiered storage (catalog.h). The objects refer to each other
 * like this:
 *
 *     the metadata's record of a tiered partition ─► catalog ─► pages ─► runs in packs
 *     a restore point ─► a snapshot of the metadata, which has such records
 *                     └► pages ─► runs in packs
 *
 * Each arrow is a reference that includes the checksum of its target. So damaged, misdirected and outdated
 * bytes all give the same error, E_CORRUPT_MESSAGE, after one more attempt to read them. Decoders also expect
 * hostile bytes with valid checksums. A read returns E_UNSUPPORTED_VERSION if a newer weir has written the
 * object. A write returns E_INVALID_REQUEST for content that no reader would accept.
 *
 * Loop: the functions that take a bucket_call block (store/bucket.h), and explain an error in the call's
 *       `why`. The other functions do no I/O. */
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

/* When an object was written: by the wall clock, and by the position in the metadata log that the writer had
 * reached. The stamp is a part of the object's name. */
struct object_stamp {
    int64_t ms;
    int64_t metadata_offset;
    int32_t metadata_epoch;
    /* Tells two metadata epochs with the same number apart, which can occur after the metadata has gone back
     * in time. 0 if it is unknown. */
    uint32_t epoch_tag;
    /* A hash of the id of the cluster that this metadata belongs to; 0 if there is none. */
    uint32_t cluster;
};
uint32_t epoch_tag_of(const struct image *image);
struct object_stamp object_stamp_now(struct io *io, const char *cluster_id, const struct image *committed);

/* Identifies an object, and determines its name in the bucket. Names are relative to the cluster's folder, so
 * references stay valid in a copy of that folder. */
struct object_id {
    uint8_t kind; /* enum object_kind; 0 means "no object" */
    struct object_stamp stamp;
    uint64_t random;
};
struct object_id object_id_new(struct io *io, enum object_kind kind, struct object_stamp stamp);
bool object_id_eq(const struct object_id *a, const struct object_id *b);
enum { OBJECT_KEY_FREE_BITS = 4 };
/* Returns a hash of the id. Its lowest OBJECT_KEY_FREE_BITS bits are 0, so that the caller can store flags
 * there. */
uint64_t object_key(const struct object_id *id);
const char *object_name(const struct object_id *id, char name[BUCKET_NAME_MAX]);
/* The reverse of object_name(). Returns false if weir hasn't made the name, or if the name is damaged. */
bool object_name_parse(const char *name, struct object_id *out);
const char *object_folder(enum object_kind kind); /* such as "packs/", with the slash */

/* A reference to a byte range of an object, with the checksum of those bytes. */
struct object_ref {
    struct object_id id;
    uint32_t at, len;
    uint64_t checksum;
};
enum { OBJECT_REF_BYTES = 53 };
void object_ref_encode(const struct object_ref *ref, uint8_t to[OBJECT_REF_BYTES]);
/* Returns false if `bytes` are no valid reference. All zeros are valid, and mean "no object". */
bool object_ref_decode(struct slice bytes, struct object_ref *out);

/* Uploads a new object, which consists of a header with the format's version, and `content`. *out is a
 * reference to the content. */
enum err object_write(struct bucket_call *c, enum object_kind kind, struct object_stamp stamp,
                      struct slice content, struct object_ref *out);
/* Sets *out to the reference (position, length and checksum of the content) for an object of which only the
 * `id` is known. The result equals what object_write() has returned for that object. The function downloads
 * the object, and validates it by the checksum at its end. */
enum err object_find_ref(struct bucket_call *c, const struct object_id *id, struct object_ref *out);
/* Downloads the bytes that `ref` refers to, and checks their checksum. They replace the content of `to`. */
enum err object_read(struct bucket_call *c, const struct object_ref *ref, struct bytes *to);
enum err object_check_exists(struct bucket_call *c, const struct object_id *id);

/* True if a read has failed because the object is missing or damaged, and not because the bucket couldn't be
 * reached. */
static inline bool object_is_lost(enum err err)
{
    return err == E_NOENT || err == E_CORRUPT_MESSAGE;
}
