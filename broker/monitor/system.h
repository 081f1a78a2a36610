/* Asks the kernel about this process's resources, and about the disk space of the node's directories. Each
 * question is a separate job in the thread pool, because a directory may hang. A job that hasn't returned
 * isn't started again, and its previous numbers stay in use.
 * Loop: the monitor's loop. */
#pragma once
#include "broker/monitor/process.h"
#include "broker/node/node.h"

enum { SYSTEM_WAIT_MS = 500 };

struct system_numbers {
    struct process_reading process;
    /* The log directories in their order, and then the metadata directory. */
    struct dir_numbers dirs[DIRS_MAX];
    int n_dirs;
    int64_t slowest_ns; /* how long the slowest job took, or has taken so far */
};

struct system_reader;
struct system_reader *system_reader_new(struct node *node, struct loop *loop);
/* Has the thread pool read the process's resources and the directories' disk space anew, for
 * system_numbers(). Completes `call` when the jobs that this call has started are done, or at the latest
 * after SYSTEM_WAIT_MS. Only one call may be in progress at a time. */
void system_read(struct system_reader *r, struct msg *call);
const struct system_numbers *system_numbers(const struct system_reader *r); /* returns the newest numbers */
/* Completes `call` when all jobs in the thread pool have ended. */
void system_reader_stop(struct system_reader *r, struct msg *call);
/* Frees the reader. `r` may be NULL. */
void system_reader_drop(struct system_reader *r);
