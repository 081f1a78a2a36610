/* An image has one map for each *kind* of metadata, such as topics, brokers or ACLs. This header declares
 * what the files of this folder provide for each kind, and the helpers that those files share. Private to
 * metadata/. */
#pragma once
#include "base/check.h"
#include "metadata/image.h"
#include "proto/bigend.h"
#include "proto/records/AccessControlEntryRecord.h"

struct image_kind {
    struct pmap_kind map;
    /* Returns the metadata record that would create this value. The record points into the value. This
     * callback is NULL for a map that is only an index of another map. */
    struct meta_record (*record)(const struct pval *v);
};
#define KIND(name, map) extern const struct image_kind name##_kind;
#include "metadata/kinds/kinds.def"
/* IMAGE_KINDS[m] describes the values in image.maps[m]. */
extern const struct image_kind *const IMAGE_KINDS[IMAGE_MAPS];

/* This macro declares two functions for each type of metadata record. refuse_NAME() returns a text that says
 * why the record can't be applied to the image, or NULL if it can. That function checks everything that
 * replay_NAME() asserts, and everything that image.h promises. replay_NAME() applies the record to an image
 * that can still be changed (a draft). */
#define RECORD(NAME, name, message, number)                                                                  \
    const char *refuse_##name(const struct image *i, const struct meta_record *r, struct arena *a);          \
    void replay_##name(struct image *i, struct free_list *fl, const struct meta_record *r);
#include "metadata/record.def"
#undef RECORD

/* ---- values and keys ---- */

/* Lays out a value of the image in one block of memory: first the struct, then the data that the struct
 * points to. If the block's size isn't obvious, the same pack() calls run twice: first with `to` == NULL to
 * measure the size, and then to copy. */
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

static inline bool key_has_prefix(struct slice key, struct slice prefix)
{
    return key.len >= prefix.len && memcmp(key.p, prefix.p, prefix.len) == 0;
}

/* Removes a value that the map is known to have. A record may name anything, so replay calls this function
 * only with a key that replay itself, or refuse_NAME(), has found in the image. */
static inline void image_remove_existing(struct pmap *m, struct free_list *fl, struct slice key)
{
    const bool was_there = pmap_remove(m, fl, key);

    ASSERT(was_there);
}

/* owner_add() and owner_subtract() update the total amount of metadata that is charged to `user`. They are
 * called whenever a record adds or removes something that has an owner, such as a topic. */
void owner_add(struct image *i, struct free_list *fl, struct slice user, struct metadata_amount amount);
void owner_subtract(struct image *i, struct free_list *fl, struct slice user, struct metadata_amount amount);
void image_remove_config(struct image *i, struct free_list *fl, const struct image_config *c);
/* Removes the partition's tiered-storage state from the image, if the partition has any. */
void image_remove_tier(struct image *i, struct free_list *fl, struct uuid topic, int32_t index);

/* Allocates the image's value for an ACL. The value has three references: one for each of the image's three
 * maps of ACLs. */
struct image_acl *image_acl_make(struct free_list *fl, const struct AccessControlEntryRecord *r);

enum { NAME_KEY_MAX = 2 * 256 };
/* Returns true if the topic name contains '.' or '_', and so could collide with another name, as "a.b" does
 * with "a_b". *key is then the prefix that the keys of all those colliding names have in the image's map
 * `collisions`. */
bool image_collision_prefix(struct slice name, uint8_t to[NAME_KEY_MAX], struct slice *key);

/* ---- for messages ---- */

enum { SHOWN_BYTES_MAX = 300 }; /* of a name or value that a message quotes */

static inline const char *id_text(struct uuid id, struct arena *a)
{
    char text[UUID_TEXT_LEN + 1];

    uuid_text(id, text);
    return arena_str(a, SLICE(text));
}
