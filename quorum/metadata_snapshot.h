/* Reads and writes the snapshot files of the metadata (KIP-630). The files lie beside the metadata log, and
 * have Kafka's names: `<offset, 20 digits>-<epoch, 10 digits>.checkpoint`. metadata/snapshot.h describes the
 * batches in a file. The voters (metadata/voters.h) follow after the header batch.
 *
 * A snapshot is written as <name>.tmp, synced, and only then renamed. So a file with its final name is
 * complete.
 *
 * Loop:   one DISK loop. A snapshot is written in short steps, so that other work can run in between.
 * Memory: a writer holds one batch. A reader holds a part of the file: a fixed size, or one batch if that is
 *         larger. */
#pragma once
#include "base/io.h"
#include "metadata/snapshot.h"
#include "metadata/voters.h"

/* The directory of the metadata log and its snapshots, inside metadata.log.dir. */
#define METADATA_LOG_NAME "__cluster_metadata-0"

enum { SNAPSHOT_NAME_LEN = 20 + 1 + 10 + 11 }; /* offset, dash, epoch, ".checkpoint" */
void metadata_snapshot_name(struct snapshot_id id, char name[SNAPSHOT_NAME_LEN + 1]);
/* Reads the offset and the epoch from a snapshot's file name. Returns false if `name` isn't the name of a
 * snapshot. */
bool metadata_snapshot_parse(const char *name, struct snapshot_id *out);

/* metadata_snapshot_list_read() lists at most this many snapshots, the newest first. It leaves out the file
 * for offset 0, which isn't a snapshot, but has the voters that `weir format` wrote (formatted.h). */
enum { METADATA_SNAPSHOT_LIST_MAX = 16 };
struct metadata_snapshot_list {
    struct snapshot_id v[METADATA_SNAPSHOT_LIST_MAX];
    int n;
};
enum err metadata_snapshot_list_read(struct io *io, const char *dir, struct metadata_snapshot_list *out);
/* Deletes all snapshots but the newest `keep`. *oldest gets the offset of the oldest remaining snapshot, or
 * -1 if there are fewer than `keep` snapshots. */
enum err metadata_snapshot_prune(struct io *io, const char *dir, int keep, int64_t *oldest);

/* Loads a snapshot's file into a sealed (immutable) metadata image and a list of voters. If `part` is true,
 * reads the temporary file of a snapshot that was fetched from another node. An error about the format means
 * that the file is damaged. E_INCONSISTENT_CLUSTER_ID means that a batch is marked as belonging to another
 * cluster, or to another position (stamp.h). */
enum err metadata_snapshot_load(struct io *io, const char *dir, const char *cluster_id, struct snapshot_id id,
                                bool part, struct free_list *g, struct image **image, struct voters *voters);

/* Renames a snapshot's file so that its suffix changes from `was` to `now`, and syncs the change. A complete
 * snapshot has the suffix "". */
enum err metadata_snapshot_rename(struct io *io, const char *dir, struct snapshot_id id, const char *was,
                                  const char *now);

/* Opens a snapshot's file, to send it to another node. Returns E_SNAPSHOT_NOT_FOUND if there is no such
 * file. */
enum err metadata_snapshot_open(struct io *io, const char *dir, struct snapshot_id id, struct file **out);

/* Writes one piece of a snapshot that is being fetched from another node into a temporary file, at position
 * `at`. The temporary file always has the same name, and a piece at position 0 truncates it. `size` is the
 * size of the whole snapshot. If `size` exceeds the free space, the first piece fails with E_FULL, so that no
 * peer can fill the disk.
 *
 * After the last piece, the caller validates the file by loading it. metadata_snapshot_part_finish() then
 * gives the file its final name, durably. */
enum err metadata_snapshot_part_write(struct io *io, const char *dir, struct snapshot_id id, int64_t at,
                                      int64_t size, struct slice bytes);
enum err metadata_snapshot_part_finish(struct io *io, const char *dir, struct snapshot_id id);

struct metadata_snapshot_writer {
    struct io *io;
    const char *dir, *cluster_id;
    struct snapshot_id id;
    struct snapshot_writer records;
    struct bytes out;
    struct file *file; /* NULL before the first step */
    int64_t at;        /* the number of bytes written so far */
};
/* Prepares `w` to write `image` as the snapshot `id`. No file is touched before the first
 * metadata_snapshot_write_next(). `dir` and `cluster_id` aren't copied. Between the image's last record and
 * id.offset, the metadata log may have only control batches. */
void metadata_snapshot_start(struct metadata_snapshot_writer *w, struct io *io, const char *dir,
                             const char *cluster_id, struct snapshot_id id, const struct image *image,
                             const struct voters *voters);
/* Writes the snapshot's next batch. When this sets *more to false without an error, the file is synced and
 * has its final name. */
enum err metadata_snapshot_write_next(struct metadata_snapshot_writer *w, bool *more);
/* Frees the writer, and may be called at any time. If the snapshot is incomplete, its file is deleted, if the
 * disk allows that. */
void metadata_snapshot_end(struct metadata_snapshot_writer *w);
