/* Lists and reads the files on a node's disk. It may be called anywhere and takes no virtual time. Memory: the caller's arena. */
#pragma once
#include "base/containers/vector.h"
#include "proto/batch.h"
#include "tests/sim/sim.h"

#define DISKS_ROOT "/data" /* each directory in it is a disk */

struct stored_file {
    const char *path;
    bool is_dir;
    struct slice bytes; /* only in a copy */
};

struct stored_files {
    VECTOR(struct stored_file);
};

/* Returns the files and directories below `dir` whose paths contain `part`, depth first, in the order of their names. */
struct stored_files stored_files_list(struct sim *s, struct arena *a, int node, const char *dir,
                                      const char *part);
struct stored_files stored_files_copy(struct sim *s, struct arena *a, int node); /* of all disks */
/* Returns the file's bytes, which a NUL follows. Bad sectors read as zeros. If there is no such file, p is NULL. */
struct slice stored_file_read(struct sim *s, struct arena *a, int node, const char *path);
/* Also returns the bytes of bad sectors, which the page cache may still have. */
struct slice stored_file_read_cached(struct sim *s, struct arena *a, int node, const char *path);
/* Takes the next batch with a valid CRC off `rest`, and whatever lies before it. Returns false if there is none. */
bool find_next_batch(struct slice *rest, struct batch_view *v);

bool path_is_within(const char *path, const char *dir); /* or equal to it */
bool path_ends_with(const char *path, const char *ending);
/* True if the partition's directory has a whole partition.metadata. A power cut may lose that file before the log's first sync. The
 * node then sets the directory aside, so its records are lost like any others that weren't synced. */
bool stored_dir_names_topic(struct sim *s, int node, const char *dir);
