/* Draws and applies the faults of file_faults.def. It knows files and not their formats, except that it likes to aim at the headers and
 * boundaries of batches, and can make valid ones. It doesn't ask whether anybody could notice or repair a fault. */
#pragma once
#include "stored_files.h"

enum file_fault_kind {
#define FILE_FAULT(name) FILE_FAULT_##name,
#include "file_faults.def"
#undef FILE_FAULT
    FILE_FAULT_KINDS
};

struct file_fault {
    /* The caller sets these. */
    struct sim *s;
    struct arena *arena;
    int node;
    enum file_fault_kind kind;
    const struct stored_files *earlier; /* a copy of the node's disks */
    const char *near;                   /* it aims at the directory of this path; NULL: anywhere */
    bool aims_at_end;                   /* of that very file, if it exists */

    const char *first, *last; /* it hits the paths from `first` to `last`, and what is below them */
    uint64_t spared;          /* except a third of them, which this number selects; 0: none */
    int64_t from, to;         /* and these bytes of each file */
    struct slice content;     /* of `first` afterwards, if the fault brings bytes from another place */
    const char *source;       /* the file that they come from; NULL: they are made up */
};

/* Chooses where the fault hits. Returns false if it has found no place. */
bool file_fault_aim(struct file_fault *f);
/* Aims at a whole disk that has records, or at one log's directory. Returns false if the node has no log. */
bool file_fault_aim_at_directory(struct file_fault *f);
/* Aims at the files in that directory which only weir writes, and by which it could notice other damage. */
void file_fault_aim_at_checksums(struct file_fault *f, const char *dir);
bool file_fault_hits(const struct file_fault *f, const char *path);
void file_fault_apply(const struct file_fault *f);
