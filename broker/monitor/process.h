/* Reads this process's processor time, memory and open files from /proc.
 * Loop: a serving loop. */
#pragma once
#include "base/io.h"
#include "broker/monitor/numbers.h"

enum { THREADS_MAX = LOOPS_MAX };

struct process_reading {
    struct process_numbers process;
    struct {
        char name[24];
        double cpu_seconds;
    } threads[THREADS_MAX];
    int n_threads;
};

/* Fields that can't be read are zero. */
void process_read(struct io *io, struct process_reading *out);
