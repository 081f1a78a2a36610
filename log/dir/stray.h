/* Renames and reads stray directories. A "stray" is the directory of a partition that this node no longer
 * serves, but hasn't deleted. Its name is <topic>-<n>.<32 hexadecimal digits>-stray.
 *
 * In Kafka the digits are random. weir may store a "note" in them, which says why the directory became a
 * stray, and what its high watermark was. So one rename stores the note, even on a full disk:
 *
 *     77656972 ("weir")    cause, 2 digits    high watermark, 16 digits    6 random digits
 *
 * Loop:   any that may wait for the disk. stray_note_of() does no I/O.
 * Always: a stray is read without its manifest, and no file inside it is changed. */
#pragma once
#include "base/io.h"
#include "proto/batch.h"
#include "proto/uuid.h"

/* Why a partition's directory is a stray: a directory that this node no longer serves, but hasn't deleted.
 * Directory names store these numbers, so they must not change. The causes after STRAY_MOVED are reasons to
 * keep a stray, which broker/data/replica/strays/stray_rules.h decides on. */
enum stray_cause {
    /* The directory's name stores no cause, for example because Kafka has chosen the name. */
    STRAY_UNEXPLAINED,
    STRAY_MOVED, /* the metadata has given the replica to another broker */
    STRAY_BEFORE_UNCLEAN_EPOCH,
    STRAY_DIFFERS,
    STRAY_DAMAGED,
    STRAY_CAUSES
};

struct stray_note {
    enum stray_cause cause;
    int64_t hw; /* the high watermark, as far as the replica knew it */
};
struct stray_note stray_note_of(const char *name);

/* Renames the partition directory dir/name to a name that ends in -stray, and that encodes the cause and the
 * high watermark in `note`. The directory may already have such a name. The rename isn't synced. *renamed is
 * the new name, which the caller frees even after an error. */
enum err stray_rename(struct io *io, const char *dir, const char *name, struct stray_note note,
                      char **renamed);
/* Renames dir/name, a partition's directory or a stray, to a name that ends in -delete, and syncs the rename.
 * *renamed is the new name, which the caller frees even after an error. */
enum err stray_mark_deleted(struct io *io, const char *dir, const char *name, char **renamed);
/* Sets *bytes to the size of all files in the stray directory dir/name. */
enum err stray_size(struct io *io, const char *dir, const char *name, int64_t *bytes);

/* A position between two batches in the segment files of a stray directory. */
struct stray_cut {
    bool has_batch;
    struct batch_view batch; /* the header of the batch before the position; its CRC was checked */
    int64_t segment, at;     /* the base offset of a segment, and the position in its .log file */
    /* The bytes after the position in all segments, whether or not they are valid batches. Zeros at the ends
     * of files don't count. */
    int64_t bytes_after;
};
/* Finds, in the stray directory dir/name, the position after the last valid batch that ends before `offset`.
 * It reads from the nearest index entry on. */
enum err stray_find_cut(struct io *io, const char *dir, const char *name, int64_t offset,
                        struct stray_cut *out);
/* Saves the bytes of the stray directory dir/name that follow the position `cut`, by copying them to
 * weir-set-aside files (set_aside.h). The copies are labelled as not known to be committed. Returns E_FULL if
 * the disk has too little room. */
enum err stray_set_rest_aside(struct io *io, const char *dir, const char *name, struct uuid topic_id,
                              const struct stray_cut *cut);
