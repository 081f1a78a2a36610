/* Temporary: with WEIR_SIM_BLOCKING=1, prints each distinct call stack with which a serving loop blocks, once. */
#include "sim_impl.h"
#include <execinfo.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

extern const char __executable_start[], etext[];

void blocking_report(void)
{
    enum { FRAMES_MAX = 24, STACKS_MAX = 4096 };
    static uint64_t seen[STACKS_MAX];
    static int n_seen;
    void *frames[FRAMES_MAX];
    char command[1024];

    if (!getenv("WEIR_SIM_BLOCKING"))
        return;
    int n = backtrace(frames, FRAMES_MAX);
    uint64_t hash = sim_hash(slice_of(frames, (size_t)n * sizeof(*frames)));
    for (int i = 0; i < n_seen; i++)
        if (seen[i] == hash)
            return;
    ASSERT(n_seen < STACKS_MAX);
    seen[n_seen++] = hash;
    int len = sprintf(command, "exec >&2; echo BLOCKING $(addr2line -f -e /proc/%d/exe", (int)getpid());
    for (int i = 1; i < n; i++)
        if ((char *)frames[i] > __executable_start && (char *)frames[i] < etext)
            len += sprintf(command + len, " %tx", (char *)frames[i] - 1 - __executable_start);
    sprintf(command + len,
            " | sed -n 'p;n' | grep -vE '^(fiber_|callback$|loop_may_block)' | sed 's/^/< /')");
    ASSERT(system(command) != -1);
}
