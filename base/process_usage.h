/* Reports the CPU time, memory and descriptors that this process uses. In the simulator, all values are zero.
 *
 * Loop: io_process_usage() may block, so call it on an event loop that may block (a DISK loop, see io.h). */
#pragma once
#include "base/io.h"

struct process_usage {
    double cpu_seconds;
    int64_t resident_bytes;
    int64_t started_at_ms; /* the wall-clock time at which the process started */
    int files;             /* the number of open file descriptors */
};

/* Returns the resources that this process uses. A value that the operating system doesn't report is zero. */
struct process_usage io_process_usage(struct io *io);
