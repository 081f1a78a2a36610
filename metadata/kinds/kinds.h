/* What the files of this folder provide for each kind of metadata, and the helpers that they share. Private to metadata/. */
#pragma once
#include "metadata/image.h"
#include "proto/bigend.h"
#include "proto/records/AccessControlEntryRecord.h"

struct image_kind {
    struct pmap_kind map;
    /* The value as the record that creates it, which borrows from the value. NULL for an index. */
    struct meta_record (*record)(const struct pval *v);
};
#define KIND(name, map) extern const struct image_kind name##_kind;
#include "metadata/kinds/kinds.def"
extern const struct image_kind *const IMAGE_KINDS[IMAGE_MAPS]; /* of image.maps[] */

/* Each record has two functions. refuse_…() returns why the record doesn't fit the image, or NULL. It checks all that
 * replay_…() asserts and all that image.h promises. replay_…() applies the record to a draft. */
#define RECORD(NAME, name, message, number)                                                                  \
    const char *refuse_##name(const struct image *i, const struct meta_record *r, struct arena *a);          \
    void replay_##name(struct image *i, struct free_list *fl, const struct meta_record *r);
#include "metadata/record.def"
#undef RECORD

/* ---- values and keys ---- */

/* Each value is one block of memory: the struct, then what it points to. If the size isn't obvious, a packer runs
 * twice over the same calls: first with to == NULL to measure, then to copy. */
struct packer {
    uint8_t *to;
    size_t len;
};

static inline void *pack(struct packer *p, const void *from, size_t len, size_t align)
{
    size_t at = (p->len + align - 1) / align * align;
    uint8_t *to = p->to ? p->to + at : NULL;

    p->len = at + len;
    if (to && len)
        memcpy(to, from, len);
    return to;
}

static inline struct slice pack_slice(struct packer *p, struct slice s)
{
    return s.p ? slice_of(pack(p, s.p, s.len, 1), s.len) : SLICE_NULL;
}

static inline struct slice image_int_key(uint8_t to[4], int32_t n)
{
    put_be32(to, (uint32_t)n);
    return slice_of(to, 4);
}

/* Replay calls these for each value with an owner that enters or leaves the image. */
void owner_add(struct image *i, struct free_list *fl, struct slice user, struct metadata_amount amount);
void owner_subtract(struct image *i, struct free_list *fl, struct slice user, struct metadata_amount amount);
void image_remove_config(struct image *i, struct free_list *fl, const struct image_config *c);
void image_remove_tier(struct image *i, struct free_list *fl, struct uuid topic, int32_t index); /* if any */

/* The ACL has one reference for each of its three maps. */
struct image_acl *image_acl_make(struct free_list *fl, const struct AccessControlEntryRecord *r);

enum { NAME_KEY_MAX = 2 * 256 };
/* Returns true if the topic name has '.' or '_'. *key is then the key prefix that it shares with all colliding names in
 * `collisions`. */
bool image_collision_prefix(struct slice name, uint8_t to[NAME_KEY_MAX], struct slice *key);

/* ---- for messages ---- */

#define TEXT(s) (int)((s).len > 300 ? 300 : (s).len), (const char *)(s).p

static inline const char *id_text(struct uuid id, struct arena *a)
{
    char text[UUID_TEXT_LEN + 1];

    uuid_text(id, text);
    return arena_str(a, SLICE(text));
}
