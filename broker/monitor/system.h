/* Asks the kernel about this process and about the space of the node's directories. Each question is a job of the pool, because a
 * directory may hang. A job that hasn't returned isn't started again, and its previous numbers stay.
 * Loop: the monitor's. */
#pragma once
#include "broker/monitor/process.h"
#include "broker/node/node.h"

enum { SYSTEM_WAIT_MS = 500 };

struct system_numbers {
    struct process_reading process;
    struct dir_numbers dirs[DIRS_MAX]; /* the log directories in their order, and then the metadata's */
    int n_dirs;
    int64_t slowest_ns; /* how long the slowest job took, or has taken so far */
};

struct system_reader;
struct system_reader *system_reader_new(struct node *node, struct loop *loop);
/* Has the pool read the numbers. Returns `call` when the jobs of this call are done, or after SYSTEM_WAIT_MS. One call at a time. */
void system_read(struct system_reader *r, struct msg *call);
const struct system_numbers *system_numbers(const struct system_reader *r); /* the newest ones */
void system_reader_stop(struct system_reader *r, struct msg *call);         /* waits for all jobs */
void system_reader_drop(struct system_reader *r);                           /* NULL is fine */
