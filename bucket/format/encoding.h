/* What the formats in a bucket share. Numbers are big-endian, and sizes are given in bytes.
 *
 *     object     "weir", version 2, kind 2, its content, and a seal. A pack has no seal
 *     seal       the XXH3 (8) of all bytes before, xor that of the name
 *     id         kind 1, ms 8, metadata offset 8, metadata epoch 4, epoch mark 4, cluster 4, random 8
 *     ref        id, position 4, length 4, XXH3 8
 *     list of x  count 4, then each x
 *     document   version 1, codec 1 (0: none, 4: zstd), then its fields in that codec. Readers fetch no header, so it has its own version
 *
 * Both versions are 1, except for the documents of some points (point.c) and of receipts (receipt.c).
 *
 * Always: 1. a reader accepts what a writer has written. A point, a catalog, a page and an index pass document_check() first, which runs
 *            the reader's own decoder. Their fields come from logs, peers and older objects, so a failure is an error and no assertion
 *         2. an object's name leads back to its id. Otherwise no list would show a point, and the sweep would remove its objects
 *         3. the kind in a name says what the object is. The sweep judges an object by that kind, without reading it */
#pragma once
#include "bucket/format/catalog.h"
#include "proto/bigend.h"

enum { OBJECT_HEADER_BYTES = 8, OBJECT_ID_BYTES = 37, SEAL_BYTES = 8, FORMAT_VERSION = 1 };
/* Before compression. Version 2 has room for a point with 8 million partitions. */
enum { DOCUMENT_BYTES_MAX = 64 << 20, VERSION_2_BYTES_MAX = 1 << 30 };
enum { READ_ATTEMPTS = 2 };

#define COMPARE(a, b) (((a) > (b)) - ((a) < (b)))

void encode_int(struct bytes *to, int size, uint64_t value);
void encode_slice(struct bytes *to, struct slice s); /* as a list of bytes */
void encode_header(struct bytes *to, int kind);
void encode_id(struct bytes *to, const struct object_id *id);
void encode_ref(struct bytes *to, const struct object_ref *ref);
void encode_pages(struct bytes *to, const struct run_page *v, int n);

/* After the first fault it yields zeros, so only the end needs a check. */
struct decoder {
    struct slice rest;
    struct arena *arena;
    bool failed;
    int version; /* of the document */
};
static inline void decode_require(struct decoder *d, bool holds)
{
    d->failed |= !holds;
}
static inline bool decode_is_complete(const struct decoder *d)
{
    return !d->failed && d->rest.len == 0;
}
/* These two are inline, because a sweep of 20 TB decodes billions of numbers. `size` is 1, 4 or 8. */
static inline uint64_t decode_int(struct decoder *d, int size)
{
    const uint8_t *p = d->rest.p;

    decode_require(d, (size_t)size <= d->rest.len);
    if (d->failed)
        return 0;
    d->rest = slice_of(d->rest.p + size, d->rest.len - (size_t)size);
    return size == 8 ? get_be64(p) : size == 4 ? get_be32(p) : *p;
}
/* A number that isn't negative as a signed one of that size. */
static inline int64_t decode_natural(struct decoder *d, int size)
{
    const uint64_t value = decode_int(d, size);

    decode_require(d, value >> (8 * size - 1) == 0);
    return d->failed ? 0 : (int64_t)value;
}
int decode_count(struct decoder *d, size_t element_size); /* no more elements than the rest can have */
struct slice decode_slice(struct decoder *d);             /* a copy */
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

/* Decodes and checks the fields of one kind of document. */
typedef void (*decode_fn)(struct decoder *d, void *out);

/* Fails unless a reader would take these fields. `scratch` is the decoder's `out`, and is useless afterwards. */
enum err document_check(struct bucket_call *c, int version, struct slice fields, decode_fn decode,
                        void *scratch);
void document_encode(int version, struct slice fields, struct bytes *to);
enum err document_decode(struct bucket_call *c, const char *name, struct decoder d, decode_fn decode,
                         void *out);
enum err document_write(struct bucket_call *c, enum object_kind kind, struct object_stamp stamp,
                        struct slice fields, struct object_ref *out);
enum err document_read(struct bucket_call *c, const struct object_ref *ref, struct arena *a, decode_fn decode,
                       void *out);
/* For documents to which nothing refers, so that only the seal checks them. */
enum err sealed_write(struct bucket_call *c, const char *name, int kind, struct slice fields);
enum err sealed_read(struct bucket_call *c, const char *name, struct arena *a, decode_fn decode, void *out);
/* For a writer that encodes the header and the document itself. It adds the seal to `object`. */
enum err put_sealed(struct bucket_call *c, const char *name, struct bytes *object);
uint64_t seal_of(const char *name, struct slice bytes);

/* Returns E_CORRUPT_MESSAGE. */
enum err object_fail_damaged(struct bucket_call *c, const struct object_id *id, const char *how);
