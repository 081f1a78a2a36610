/* Reads this process's processor time, memory and open files from /proc.
 * Loop: the pool, because a process with many open files takes long. */
#pragma once
#include "base/io.h"
#include "broker/monitor/numbers.h"

enum { THREADS_MAX = LOOPS_MAX };

struct process_reading {
    struct process_numbers process;
    /* Threads with the same name, which are those of the pool, share a row. */
    struct thread_reading {
        char name[24];
        double cpu_seconds;
    } threads[THREADS_MAX];
    int n_threads;
};

/* Fields that can't be read are zero. */
void process_read(struct io *io, struct process_reading *out);
