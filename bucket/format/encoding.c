/* Encodes and decodes numbers, references and documents, and writes and checks seals. encoding.h has the
 * layouts. */
#include "bucket/format/encoding.h"
#include "base/compression/codec.h"

enum { COMPRESS_FROM_BYTES = 16 << 10 };

void encode_int(struct bytes *to, int size, uint64_t value)
{
    uint8_t all[8];

    put_be64(all, value);
    bytes_add(to, all + 8 - size, (size_t)size);
}

void encode_slice(struct bytes *to, struct slice s)
{
    encode_int(to, 4, s.len);
    bytes_add(to, s.p, s.len);
}

void encode_header(struct bytes *to, int kind)
{
    bytes_add(to, "weir", 4);
    encode_int(to, 2, FORMAT_VERSION);
    encode_int(to, 2, kind);
}

void encode_id(struct bytes *to, const struct object_id *id)
{
    uint8_t ref[OBJECT_REF_BYTES];

    object_ref_encode(&(struct object_ref){.id = *id}, ref);
    bytes_add(to, ref, OBJECT_ID_BYTES);
}

void encode_ref(struct bytes *to, const struct object_ref *ref)
{
    object_ref_encode(ref, bytes_more(to, OBJECT_REF_BYTES));
}

/* Consumes the next `len` bytes. Returns a null slice if the decoder has failed, or fails now. */
static struct slice take(struct decoder *d, size_t len)
{
    const struct slice head = slice_of(d->rest.p, len);

    decode_require(d, len <= d->rest.len);
    if (d->failed)
        return SLICE_NULL;
    d->rest = slice_of(d->rest.p + len, d->rest.len - len);
    return head;
}

int decode_count(struct decoder *d, size_t element_size)
{
    const int64_t n = decode_natural(d, 4);

    decode_require(d, (size_t)n <= d->rest.len / element_size);
    return d->failed ? 0 : (int)n;
}

struct slice decode_slice(struct decoder *d)
{
    return arena_copy(d->arena, take(d, (size_t)decode_count(d, 1)));
}

struct uuid decode_uuid(struct decoder *d)
{
    struct uuid u = {{0}};

    slice_copy_to(u.b, take(d, sizeof(u.b)));
    return u;
}

struct object_id decode_id(struct decoder *d)
{
    struct object_id id = {.kind = (uint8_t)decode_int(d, 1)};

    decode_require(d, id.kind <= OBJECT_RECEIPT);
    id.stamp.ms = decode_natural(d, 8);
    id.stamp.metadata_offset = (int64_t)decode_int(d, 8);
    id.stamp.metadata_epoch = (int32_t)decode_int(d, 4);
    id.stamp.epoch_tag = (uint32_t)decode_int(d, 4);
    id.stamp.cluster = (uint32_t)decode_int(d, 4);
    id.random = decode_int(d, 8);
    return d->failed ? (struct object_id){0} : id;
}

struct object_ref decode_ref(struct decoder *d)
{
    struct object_ref ref = {.id = decode_id(d)};

    ref.at = (uint32_t)decode_int(d, 4);
    ref.len = (uint32_t)decode_int(d, 4);
    ref.checksum = decode_int(d, 8);
    decode_require(d, (int64_t)ref.at + ref.len <= OBJECT_BYTES_MAX);
    return ref;
}

/* ---- documents ---- */

static enum err fail_damaged(struct bucket_call *c, const char *name, const char *how)
{
    return bucket_fail(c, E_CORRUPT_MESSAGE, "the object %s is damaged: %s", name, how);
}

enum err object_fail_damaged(struct bucket_call *c, const struct object_id *id, const char *how)
{
    char name[BUCKET_NAME_MAX];

    return fail_damaged(c, object_name(id, name), how);
}

static size_t document_bytes_max(int version)
{
    return version == FORMAT_VERSION ? DOCUMENT_BYTES_MAX : VERSION_2_BYTES_MAX;
}

enum err document_check(struct bucket_call *c, int version, struct slice fields, decode_fn decode,
                        void *scratch)
{
    struct arena a;
    struct decoder d = {
        .rest = fields, .arena = &a, .failed = fields.len > document_bytes_max(version), .version = version};

    arena_init(&a, c->heap, SIZE_MAX);
    decode(&d, scratch);
    arena_drop(&a);
    if (decode_is_complete(&d))
        return E_OK;
    return bucket_fail(
        c, E_INVALID_REQUEST,
        "an object wasn't written, because it is too large or contradicts itself before byte %zu of %zu",
        fields.len - d.rest.len, fields.len);
}

void document_encode(int version, struct slice fields, struct bytes *to)
{
    const enum codec codec = fields.len < COMPRESS_FROM_BYTES ? CODEC_NONE : CODEC_ZSTD;

    encode_int(to, 1, (uint64_t)version);
    encode_int(to, 1, codec);
    if (codec == CODEC_NONE) {
        bytes_add(to, fields.p, fields.len);
        return;
    }
    struct codec_cache *cache = codec_cache_new(to->heap);
    codec_compress(cache, codec, 1, fields, to);
    codec_cache_drop(cache);
}

/* Returns false if `in` is damaged, or decompresses to more than `max_bytes`. */
static bool decompress(struct slice in, size_t max_bytes, struct bytes *to)
{
    struct codec_cache *cache = codec_cache_new(to->heap);
    struct codec_stream *stream = codec_open(cache, CODEC_ZSTD, in);
    bool is_complete = false;
    struct slice piece;

    while (codec_next(stream, &piece) == E_OK) {
        is_complete = piece.len == 0;
        if (is_complete || to->len + piece.len > max_bytes)
            break;
        bytes_add(to, piece.p, piece.len);
    }
    codec_close(stream);
    codec_cache_drop(cache);
    return is_complete;
}

/* Returns the highest version of a document that this release can read in the object `name`. Only points,
 * drafts and receipts have a version 2. */
static int newest_version(const char *name)
{
    struct object_id id;

    return object_name_parse(name, &id) && id.kind >= OBJECT_POINT ? 2 : FORMAT_VERSION;
}

enum err document_decode(struct bucket_call *c, const char *name, struct decoder d, decode_fn decode,
                         void *out)
{
    d.version = (int)decode_int(&d, 1);
    const uint64_t codec = decode_int(&d, 1);
    struct bytes plain = {.heap = c->heap};

    if (d.version > FORMAT_VERSION && d.version > newest_version(name))
        return bucket_fail(c, E_UNSUPPORTED_VERSION, "a newer version of weir has written the object %s",
                           name);
    decode_require(&d, d.version >= FORMAT_VERSION);
    if (codec != CODEC_NONE) {
        decode_require(&d, codec == CODEC_ZSTD && decompress(d.rest, document_bytes_max(d.version), &plain));
        d.rest = bytes_slice(&plain);
    }
    decode(&d, out);
    bytes_drop(&plain);
    if (!decode_is_complete(&d))
        return fail_damaged(c, name, "its content is invalid");
    return E_OK;
}

enum err document_write(struct bucket_call *c, enum object_kind kind, struct object_stamp stamp,
                        struct slice fields, struct object_ref *out)
{
    struct bytes b = {.heap = c->heap};

    document_encode(FORMAT_VERSION, fields, &b);
    const enum err err = object_write(c, kind, stamp, bytes_slice(&b), out);
    bytes_drop(&b);
    return err;
}

enum err document_read(struct bucket_call *c, const struct object_ref *ref, struct arena *a, decode_fn decode,
                       void *out)
{
    if (ref->len > DOCUMENT_BYTES_MAX)
        return object_fail_damaged(c, &ref->id, "it is too large");

    struct bytes b = {.heap = c->heap};
    char name[BUCKET_NAME_MAX];
    enum err err = object_read(c, ref, &b);
    if (!err)
        err = document_decode(c, object_name(&ref->id, name),
                              (struct decoder){.rest = bytes_slice(&b), .arena = a}, decode, out);
    bytes_drop(&b);
    return err;
}

/* ---- seals ---- */

uint64_t seal_of(const char *name, struct slice bytes)
{
    return xxh3_64(bytes) ^ xxh3_64(SLICE(name));
}

enum err put_sealed(struct bucket_call *c, const char *name, struct bytes *object)
{
    if (object->len > OBJECT_BYTES_MAX - SEAL_BYTES)
        return bucket_fail(c, E_INVALID_REQUEST, "%zu bytes are too many for one object", object->len);
    encode_int(object, SEAL_BYTES, seal_of(name, bytes_slice(object)));
    return bucket_put(c, name, bytes_slice(object));
}

enum err object_write(struct bucket_call *c, enum object_kind kind, struct object_stamp stamp,
                      struct slice content, struct object_ref *out)
{
    const struct object_id id = object_id_new(bucket_io(c->bucket), kind, stamp);
    struct bytes b = {.heap = c->heap};
    char name[BUCKET_NAME_MAX];

    encode_header(&b, kind);
    bytes_add(&b, content.p, content.len);
    const enum err err = put_sealed(c, object_name(&id, name), &b);
    bytes_drop(&b);
    if (!err)
        *out = (struct object_ref){id, OBJECT_HEADER_BYTES, (uint32_t)content.len, xxh3_64(content)};
    return err;
}

enum err sealed_write(struct bucket_call *c, const char *name, int kind, struct slice fields)
{
    struct bytes b = {.heap = c->heap};

    encode_header(&b, kind);
    document_encode(FORMAT_VERSION, fields, &b);
    const enum err err = put_sealed(c, name, &b);
    bytes_drop(&b);
    return err;
}

static bool has_valid_seal(const char *name, const struct bytes *object)
{
    if (object->len < OBJECT_HEADER_BYTES + SEAL_BYTES)
        return false;
    const size_t seal_at = object->len - SEAL_BYTES;
    return get_be64(object->p + seal_at) == seal_of(name, slice_of(object->p, seal_at));
}

/* Downloads a whole object into `b`, and checks its seal. A wrong seal gets a second attempt, because the
 * bytes may have been damaged on the way. */
static enum err get_sealed(struct bucket_call *c, const char *name, struct bytes *b)
{
    for (int i = 0; i < READ_ATTEMPTS; i++) {
        const enum err err = bucket_get(c, name, 0, OBJECT_BYTES_MAX, b);

        if (err || has_valid_seal(name, b))
            return err;
    }
    return fail_damaged(c, name, "its checksum is wrong");
}

/* Returns the bytes between the header and the seal of an object that get_sealed() has checked. */
static struct slice content_of(const struct bytes *b)
{
    return slice_of(b->p + OBJECT_HEADER_BYTES, b->len - OBJECT_HEADER_BYTES - SEAL_BYTES);
}

enum err object_find_ref(struct bucket_call *c, const struct object_id *id, struct object_ref *out)
{
    struct bytes b = {.heap = c->heap};
    char name[BUCKET_NAME_MAX];
    const enum err err = get_sealed(c, object_name(id, name), &b);

    if (!err)
        *out = (struct object_ref){*id, OBJECT_HEADER_BYTES, (uint32_t)content_of(&b).len,
                                   xxh3_64(content_of(&b))};
    bytes_drop(&b);
    return err;
}

enum err sealed_read(struct bucket_call *c, const char *name, struct arena *a, decode_fn decode, void *out)
{
    struct bytes b = {.heap = c->heap};
    enum err err = get_sealed(c, name, &b);

    if (!err)
        err = document_decode(c, name, (struct decoder){.rest = content_of(&b), .arena = a}, decode, out);
    bytes_drop(&b);
    return err;
}
