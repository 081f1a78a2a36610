/* Reads and writes the snapshot files of the metadata. They are beside the metadata log and have Kafka's
 * names: `<offset, 20 digits>-<epoch, 10 digits>.checkpoint`. A file has the batches of metadata/snapshot.h.
 * The voters (voters.h) follow after the header batch.
 *
 * A snapshot is written as <name>.tmp, synced, and only then renamed: a file with its final name is complete.
 *
 * Loop:   one DISK loop. Writing goes in short steps, with other work in between.
 * Memory: a writer holds one batch. A reader holds a part of the file: a fixed size, or one batch if that is
 *         larger. */
#pragma once
#include "base/io.h"
#include "metadata/snapshot.h"
#include "metadata/voters.h"

#define METADATA_LOG_NAME "__cluster_metadata-0" /* their directory, in metadata.log.dir */

enum { SNAPSHOT_NAME_LEN = 20 + 1 + 10 + 11 }; /* offset, dash, epoch, ".checkpoint" */
void metadata_snapshot_name(struct snapshot_id id, char name[SNAPSHOT_NAME_LEN + 1]);
/* Returns false if the name isn't that of a snapshot. */
bool metadata_snapshot_parse(const char *name, struct snapshot_id *out);

/* Lists the newest snapshots, newest first. The file at offset 0 isn't a snapshot: it has the voters of `weir format` (formatted.h). */
enum { METADATA_SNAPSHOT_LIST_MAX = 16 };
struct metadata_snapshot_list {
    struct snapshot_id v[METADATA_SNAPSHOT_LIST_MAX];
    int n;
};
enum err metadata_snapshot_list_read(struct io *io, const char *dir, struct metadata_snapshot_list *out);
/* Deletes all but the newest `keep`. *oldest: the offset of the oldest one that is left; -1: there are fewer than `keep`. */
enum err metadata_snapshot_prune(struct io *io, const char *dir, int keep, int64_t *oldest);

/* Reads the sealed image and the voters. part: read the temporary file of a fetch. A format error means that the file is damaged.
 * E_INCONSISTENT_CLUSTER_ID: it has a wrong stamp (stamp.h). */
enum err metadata_snapshot_load(struct io *io, const char *dir, const char *cluster_id, struct snapshot_id id,
                                bool part, struct free_list *g, struct image **image, struct voters *voters);

/* Durably changes the file's suffix from `was` to `now`. A complete snapshot has the suffix "". */
enum err metadata_snapshot_rename(struct io *io, const char *dir, struct snapshot_id id, const char *was,
                                  const char *now);

/* Opens a snapshot's file, to send it to another node. E_SNAPSHOT_NOT_FOUND: there is no such file. */
enum err metadata_snapshot_open(struct io *io, const char *dir, struct snapshot_id id, struct file **out);

/* Writes a piece of a snapshot that is being fetched. The temporary file always has the same name, and a piece at position 0 truncates
 * it. The caller validates the complete file by loading it; metadata_snapshot_part_finish() then renames it durably.
 * `size` is that of the whole snapshot. If it exceeds the free space, the first piece fails with E_FULL, so that no peer fills the disk. */
enum err metadata_snapshot_part_write(struct io *io, const char *dir, struct snapshot_id id, int64_t at,
                                      int64_t size, struct slice bytes);
enum err metadata_snapshot_part_finish(struct io *io, const char *dir, struct snapshot_id id);

struct metadata_snapshot_writer {
    struct io *io;
    const char *dir, *cluster_id;
    struct snapshot_id id;
    struct snapshot_writer records;
    struct bytes out;
    struct file *file; /* NULL: not begun */
    int64_t at;        /* written up to here */
};
/* The strings are borrowed. Only control batches may lie between the image and id.offset. No file is touched before the first step. */
void metadata_snapshot_start(struct metadata_snapshot_writer *w, struct io *io, const char *dir,
                             const char *cluster_id, struct snapshot_id id, const struct image *image,
                             const struct voters *voters);
/* Writes the next batch. When it sets *more to false without an error, the file is synced and has its final name. */
enum err metadata_snapshot_write_next(struct metadata_snapshot_writer *w, bool *more);
/* May be called at any time. Deletes an incomplete file, if the disk allows it. */
void metadata_snapshot_end(struct metadata_snapshot_writer *w);
