/* The names of objects, and reads that check a reference. A name ends with the object's id (encoding.h) and
 * that id's CRC32C, in hex. So a listing that was damaged on the way can't invent an object.
 *
 *     packs/5f/01000001a6…                                  all kinds but points; 5f is the id's last byte
 *     points/0000000042-2027-01-01T17-24-05Z-05000001a6…    the point's number, and its time in UTC */
#include "base/check.h"
#include "base/compression/codec.h"
#include "base/text/calendar.h"
#include "base/text/text.h"
#include "bucket/format/encoding.h"
#include "bucket/format/point.h"
#include "proto/bigend.h"
#include <stdio.h>

enum { NAMED_BYTES = OBJECT_ID_BYTES + 4 }; /* the id and its CRC32C */

/* Two epochs with the same number have hardly begun in the same millisecond, so that time tells them
 * apart. */
uint32_t epoch_tag_of(const struct image *image)
{
    return image->opening.epoch == image->epoch ? (uint32_t)image->opening.ms : 0;
}

struct object_stamp object_stamp_now(struct io *io, const char *cluster_id, const struct image *committed)
{
    return (struct object_stamp){.ms = io_wall_ms(io),
                                 .metadata_offset = committed->offset,
                                 .metadata_epoch = committed->epoch,
                                 .epoch_tag = epoch_tag_of(committed),
                                 .cluster = (uint32_t)xxh3_64(SLICE(cluster_id)) | 1}; /* never 0 */
}

struct object_id object_id_new(struct io *io, enum object_kind kind, struct object_stamp stamp)
{
    struct object_id id = {.kind = (uint8_t)kind, .stamp = stamp};

    io_random(io, &id.random, sizeof(id.random));
    if (kind == OBJECT_POINT)
        id.random &= UINT32_MAX; /* point_id_after() puts the point's number into the upper half */
    return id;
}

static void put_id(const struct object_id *id, uint8_t to[OBJECT_ID_BYTES])
{
    to[0] = id->kind;
    put_be64(to + 1, (uint64_t)id->stamp.ms);
    put_be64(to + 9, (uint64_t)id->stamp.metadata_offset);
    put_be32(to + 17, (uint32_t)id->stamp.metadata_epoch);
    put_be32(to + 21, id->stamp.epoch_tag);
    put_be32(to + 25, id->stamp.cluster);
    put_be64(to + 29, id->random);
}

bool object_id_eq(const struct object_id *a, const struct object_id *b)
{
    uint8_t x[OBJECT_ID_BYTES], y[OBJECT_ID_BYTES];

    put_id(a, x);
    put_id(b, y);
    return memcmp(x, y, sizeof(x)) == 0;
}

uint64_t object_key(const struct object_id *id)
{
    uint8_t bytes[OBJECT_REF_BYTES];

    object_ref_encode(&(struct object_ref){.id = *id}, bytes);
    return xxh3_64(slice_of(bytes, sizeof(bytes))) << OBJECT_KEY_FREE_BITS;
}

const char *object_folder(enum object_kind kind)
{
    static const char *const FOLDERS[] = {"none/",      "packs/",  "pages/",  "catalogs/",
                                          "snapshots/", "points/", "drafts/", "receipts/"};

    ASSERT(kind <= OBJECT_RECEIPT);
    return FOLDERS[kind];
}

/* Prints the part of a point's name that is meant for people, and returns its length. */
static int print_point_prefix(const struct object_id *id, char name[BUCKET_NAME_MAX])
{
    const int second = (int)(id->stamp.ms / 1000 % 86400);
    const struct date date = date_of_days(id->stamp.ms / 1000 / 86400);

    return snprintf(name, BUCKET_NAME_MAX, "%s%010u-%04d-%02d-%02dT%02d-%02d-%02dZ-",
                    object_folder(OBJECT_POINT), point_number(id), date.year, date.month, date.day,
                    second / 3600, second / 60 % 60, second % 60);
}

const char *object_name(const struct object_id *id, char name[BUCKET_NAME_MAX])
{
    static const char DIGITS[] = "0123456789abcdef";
    uint8_t bytes[NAMED_BYTES];
    int len;

    if (id->kind == OBJECT_POINT)
        len = print_point_prefix(id, name);
    else
        len = snprintf(name, BUCKET_NAME_MAX, "%s%02x/", object_folder(id->kind), (uint8_t)id->random);
    put_id(id, bytes);
    put_be32(bytes + OBJECT_ID_BYTES, crc32c(0, bytes, OBJECT_ID_BYTES));
    for (int i = 0; i < NAMED_BYTES; i++) {
        name[len++] = DIGITS[bytes[i] >> 4];
        name[len++] = DIGITS[bytes[i] & 15];
    }
    name[len] = '\0';
    return name;
}

bool object_name_parse(const char *name, struct object_id *out)
{
    const size_t len = strlen(name);
    uint8_t bytes[OBJECT_ID_BYTES];
    char expected[BUCKET_NAME_MAX];

    if (len < 2 * NAMED_BYTES)
        return false;
    const uint8_t *hex = (const uint8_t *)name + len - 2 * NAMED_BYTES;
    for (int i = 0; i < OBJECT_ID_BYTES; i++)
        bytes[i] = (uint8_t)(hex_digit(hex[2 * i]) * 16 + hex_digit(hex[2 * i + 1]));
    *out = decode_id(&(struct decoder){.rest = slice_of(bytes, sizeof(bytes))});
    /* Printing the name again checks all the rest: the folder, the prefix, the digits and the CRC. */
    return out->kind && strcmp(name, object_name(out, expected)) == 0;
}

void object_ref_encode(const struct object_ref *ref, uint8_t to[OBJECT_REF_BYTES])
{
    put_id(&ref->id, to);
    put_be32(to + OBJECT_ID_BYTES, ref->at);
    put_be32(to + OBJECT_ID_BYTES + 4, ref->len);
    put_be64(to + OBJECT_ID_BYTES + 8, ref->checksum);
}

bool object_ref_decode(struct slice bytes, struct object_ref *out)
{
    struct decoder d = {.rest = bytes};

    *out = decode_ref(&d);
    return decode_is_complete(&d);
}

enum err object_read(struct bucket_call *c, const struct object_ref *ref, struct bytes *to)
{
    char name[BUCKET_NAME_MAX];

    for (int i = 0; i < READ_ATTEMPTS; i++) {
        const enum err err = bucket_get(c, object_name(&ref->id, name), ref->at, ref->len, to);

        if (err)
            return err;
        if (to->len == ref->len && xxh3_64(bytes_slice(to)) == ref->checksum)
            return E_OK;
    }
    return object_fail_damaged(c, &ref->id, to->len < ref->len ? "it is too short" : "its checksum is wrong");
}

enum err object_check_exists(struct bucket_call *c, const struct object_id *id)
{
    struct bytes first = {.heap = c->heap};
    char name[BUCKET_NAME_MAX];
    const enum err err = bucket_get(c, object_name(id, name), 0, 1, &first);

    bytes_drop(&first);
    return err;
}
