/* Reads this process's processor time, memory and open files from /proc.
 * Loop: the thread pool, because reading takes long if the process has many open files. */
#pragma once
#include "base/io.h"
#include "broker/monitor/numbers.h"

enum { THREADS_MAX = LOOPS_MAX };

struct process_reading {
    struct process_numbers process;
    /* The CPU time of each thread. Threads with the same name, which are the pool's threads, share a row. */
    struct thread_reading {
        char name[24];
        double cpu_seconds;
    } threads[THREADS_MAX];
    int n_threads;
};

/* Fills `out` with this process's CPU time, memory and open files, and with the CPU time of its threads.
 * Fields that can't be read are zero. */
void process_read(struct io *io, struct process_reading *out);
