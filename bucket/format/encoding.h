/* The encoding that all objects in the bucket share. A "document" is the structured content of an object,
 * such as a restore point. A "seal" is the checksum at an object's end, which also covers the object's name.
 * Below, the number after a field is its size in bytes. Integers are big-endian.
 *
 *     object     "weir", version 2, kind 2, its content, and a seal. A pack has no seal
 *     seal       8 bytes: the XXH3 of all earlier bytes, xor the XXH3 of the object's name
 *     id         kind 1, ms 8, metadata offset 8, metadata epoch 4, epoch tag 4, cluster 4, random 8
 *     ref        id, position 4, length 4, XXH3 8
 *     list of x  count 4, then each x
 *     document   version 1, codec 1 (0: none, 4: zstd), then its fields, compressed with that codec
 *
 * A document has a version of its own, because readers don't download the object's header. Both versions have
 * the value 1, except in the documents of some restore points (point.c) and of receipts (receipt.c).
 *
 * Always:
 * 1. A reader accepts whatever a writer has written. Before a point, a catalog, a page or an index is
 *    written, document_check() runs the reader's own decoder on it. The fields come from logs, peers and
 *    older objects, so a failure is an error, and not a failed assertion.
 * 2. An object's name can be parsed back into its id. Otherwise a listing wouldn't show a restore point, and
 *    the sweep would remove the point's objects.
 * 3. The kind in a name says what the object is. The sweep judges an object by that kind, without reading the
 *    object. */
#pragma once
#include "bucket/format/catalog.h"
#include "proto/bigend.h"

enum { OBJECT_HEADER_BYTES = 8, OBJECT_ID_BYTES = 37, SEAL_BYTES = 8, FORMAT_VERSION = 1 };
/* The largest size of a document (an object's encoded fields) before compression, in version 1 and in version
 * 2. Version 2 has room for a restore point with 8 million partitions. */
enum { DOCUMENT_BYTES_MAX = 64 << 20, VERSION_2_BYTES_MAX = 1 << 30 };
enum { READ_ATTEMPTS = 2 };

#define COMPARE(a, b) (((a) > (b)) - ((a) < (b)))

void encode_int(struct bytes *to, int size, uint64_t value);
void encode_slice(struct bytes *to, struct slice s); /* appends a 4-byte length, and then the bytes of `s` */
void encode_header(struct bytes *to, int kind);
void encode_id(struct bytes *to, const struct object_id *id);
void encode_ref(struct bytes *to, const struct object_ref *ref);
void encode_pages(struct bytes *to, const struct run_page *v, int n);

/* Reads fields from encoded bytes. After the first invalid field, `failed` is set and all further reads
 * return zeros. So the caller needs to check only once, at the end. */
struct decoder {
    struct slice rest;
    struct arena *arena;
    bool failed;
    int version; /* the format version of the document being decoded */
};
static inline void decode_require(struct decoder *d, bool holds)
{
    d->failed |= !holds;
}
static inline bool decode_is_complete(const struct decoder *d)
{
    return !d->failed && d->rest.len == 0;
}
/* Reads a big-endian integer of `size` bytes, which is 1, 4 or 8. This function and decode_natural() are
 * inline, because a sweep of 20 TB decodes billions of numbers. */
static inline uint64_t decode_int(struct decoder *d, int size)
{
    const uint8_t *p = d->rest.p;

    decode_require(d, (size_t)size <= d->rest.len);
    if (d->failed)
        return 0;
    d->rest = slice_of(d->rest.p + size, d->rest.len - (size_t)size);
    if (size == 8)
        return get_be64(p);
    if (size == 4)
        return get_be32(p);
    return *p;
}
/* Like decode_int(), but the decoder fails if the value would be negative as a signed integer of `size`
 * bytes. */
static inline int64_t decode_natural(struct decoder *d, int size)
{
    const uint64_t value = decode_int(d, size);

    decode_require(d, value >> (8 * size - 1) == 0);
    return d->failed ? 0 : (int64_t)value;
}
/* Reads the length of a list. The decoder fails if the remaining bytes can't hold that many elements of
 * `element_size` bytes. */
int decode_count(struct decoder *d, size_t element_size);
/* Reads a length and that many bytes, and returns a copy in the decoder's arena. */
struct slice decode_slice(struct decoder *d);
struct uuid decode_uuid(struct decoder *d);
struct object_id decode_id(struct decoder *d);
struct object_ref decode_ref(struct decoder *d);
void decode_runs(struct decoder *d, struct runs *out);
enum { PAGE_SUMMARY_BYTES = OBJECT_REF_BYTES + 36 };
struct run_page decode_page_summary(struct decoder *d);

/* Reads the length of a list, and allocates that many zeroed elements for `vec`, which must be empty. */
#define decode_vector(d, vec, element_size)                                                                  \
    ((vec)->n = (vec)->capacity = decode_count(d, element_size),                                             \
     (vec)->v = arena_alloc((d)->arena, (size_t)(vec)->n * sizeof(*(vec)->v)))

/* Decodes the fields of one kind of bucket object, such as a restore point, from `d` into *out. It sets
 * d->failed if a field is invalid. */
typedef void (*decode_fn)(struct decoder *d, void *out);

/* Checks, before `fields` are written to the bucket, that a reader would accept them: it runs `decode` on
 * them, and returns an error if that fails. `scratch` is passed to `decode` as its `out`, and its content is
 * useless afterwards. */
enum err document_check(struct bucket_call *c, int version, struct slice fields, decode_fn decode,
                        void *scratch);
void document_encode(int version, struct slice fields, struct bytes *to);
enum err document_decode(struct bucket_call *c, const char *name, struct decoder d, decode_fn decode,
                         void *out);
enum err document_write(struct bucket_call *c, enum object_kind kind, struct object_stamp stamp,
                        struct slice fields, struct object_ref *out);
enum err document_read(struct bucket_call *c, const struct object_ref *ref, struct arena *a, decode_fn decode,
                       void *out);
/* sealed_write() uploads `fields` as the object `name`, and sealed_read() downloads such an object and
 * decodes it into *out. Both are for objects that no other object refers to. No reference has the checksum of
 * such an object, so only a checksum at the object's own end (its seal) protects it. */
enum err sealed_write(struct bucket_call *c, const char *name, int kind, struct slice fields);
enum err sealed_read(struct bucket_call *c, const char *name, struct arena *a, decode_fn decode, void *out);
/* Appends a checksum (the seal) to the bytes in `object`, and uploads them under `name`. It is for a writer
 * that has encoded the object's header and content itself, instead of calling sealed_write(). */
enum err put_sealed(struct bucket_call *c, const char *name, struct bytes *object);
uint64_t seal_of(const char *name, struct slice bytes);

/* Sets c->why to say that the object `id` is damaged, and `how`. Returns E_CORRUPT_MESSAGE. */
enum err object_fail_damaged(struct bucket_call *c, const struct object_id *id, const char *how);
