#include "broker/data/storage/back_pressure.h"
#include "base/time.h"
#include "base/words.h"

enum {
    SPEED_WINDOW_MS = 3000,  /* a disk's speed is measured over about this much of its working time */
    MEMORY_SHARE = 20,       /* the backlogs of all directories together may take 1/20 of the memory */
    DUE_BYTES_MIN = 4 << 20, /* any disk may be a few batches behind */
    PAUSE_MS_MAX = 5000,     /* five requests in flight stay within request.timeout.ms */
    /* A step of the write-back takes 1/64 of SPEED_WINDOW_MS, about 47 ms. If the disk is behind, a step
     * takes 1/32 of the backlog, but at most 1/16 of SPEED_WINDOW_MS. */
    STEPS_PER_WINDOW = 64,
    LONG_STEPS_PER_WINDOW = 16,
    STEPS_PER_BACKLOG = 32,
    STEP_BYTES_MAX = 64 << 20,
};

/* A disk counts as fast at first, but earns a large backlog only by what it writes. */
struct disk_speed disk_speed_initial(void)
{
    return (struct disk_speed){.bytes = 16 << 20, .ns = 10 * NS_PER_MS};
}

/* Adds a write of `bytes` that took `ns`. Both sums then shrink by the same factor, so that older writes
 * count less and less, and the sum of the times approaches SPEED_WINDOW_MS. */
struct disk_speed disk_speed_after(struct disk_speed s, int64_t bytes, int64_t ns)
{
    const double window = SPEED_WINDOW_MS * NS_PER_MS;
    const double kept = window / (window + (double)ns);

    return (struct disk_speed){.bytes = max((int64_t)((double)(s.bytes + bytes) * kept), 1),
                               .ns = (int64_t)((double)(s.ns + ns) * kept)};
}

int64_t backlog_max_bytes(int64_t memory, int n_dirs)
{
    return memory / MEMORY_SHARE / n_dirs;
}

/* Returns how many bytes the disk has shown that it can write in `ms` milliseconds. */
static int64_t proven_bytes(const struct backlog *b, int64_t ms)
{
    return b->speed.bytes / SPEED_WINDOW_MS * ms;
}

/* The first BLOCK_BYTES of each log don't count against max_ms. Logs that grow at the same rate reach that
 * size together, which would make even a fast disk seem behind. */
int64_t backlog_excess(const struct backlog *b)
{
    const int64_t due_max = max(proven_bytes(b, b->max_ms), DUE_BYTES_MIN);
    const int64_t due = b->due_bytes - b->n_due_logs * BLOCK_BYTES;
    const int64_t excess = max(due - due_max, b->bytes - b->max_bytes);

    return max(excess, 0);
}

/* Returns true if a log has less than a quarter of the average backlog (rule 4). Such logs together have at
 * most a quarter of the whole backlog, however many they are. */
static bool is_far_below_average(const struct backlog *b, int64_t log_bytes)
{
    return log_bytes * (b->n_logs + 1) <= b->bytes / 4;
}

/* After an append of a block or more, the writer pauses until the disk has written the excess. A smaller
 * append gets its share of that pause. */
int32_t backlog_pause_ms(const struct backlog *b, int64_t log_bytes, int64_t appended)
{
    if (is_far_below_average(b, log_bytes))
        return 0;

    const int64_t bytes = backlog_excess(b) * min(appended, BLOCK_BYTES) / BLOCK_BYTES;
    const double ms = (double)bytes * (double)b->speed.ns / (double)b->speed.bytes / NS_PER_MS;

    return ms < PAUSE_MS_MAX ? (int32_t)ms : PAUSE_MS_MAX;
}

bool backlog_is_full(const struct backlog *b)
{
    return b->bytes > 2 * b->max_bytes || backlog_excess(b) > proven_bytes(b, PAUSE_MS_MAX);
}

bool backlog_holds_log(const struct backlog *b, int64_t log_bytes)
{
    return backlog_is_full(b) && !is_far_below_average(b, log_bytes);
}

bool backlog_needs_memory(const struct backlog *b)
{
    return b->bytes - b->due_bytes > b->max_bytes / 2;
}

/* Syncs, reads and the file system's journal queue behind a step, so a step is short. A disk that is behind
 * gets longer steps, which cost it fewer seeks and idle moments. */
int64_t backlog_step_bytes(const struct backlog *b)
{
    const int64_t if_behind = min(b->due_bytes / STEPS_PER_BACKLOG, b->speed.bytes / LONG_STEPS_PER_WINDOW);
    const int64_t wanted = max(b->speed.bytes / STEPS_PER_WINDOW, if_behind);
    const int64_t allowed = min(b->max_bytes / 4, STEP_BYTES_MAX);

    return max(min(wanted, allowed), BLOCK_BYTES);
}
