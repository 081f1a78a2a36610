/* Decides how long producers and followers must wait when they write to a log directory faster than its disk
 * can store their records. The functions are pure; write_back.h carries out their decisions.
 *
 * A directory's backlog is the bytes that have been appended to its logs, but are still only in the page
 * cache. A large backlog stalls the broker: the kernel blocks a thread that appends to a file while it writes
 * that file's backlog, and blocks all writers when about 15 % of the memory is dirty. So the backlog has two
 * limits: the time that the disk needs to write it, and a number of bytes. The excess is the bytes beyond
 * either limit.
 *
 * 1. While the backlog is within both limits, no writer waits.
 * 2. If there is an excess, a writer pauses after its append. The pause grows with the excess and with the
 *    size of the append, so all writers together get the disk's speed. A pause holds no memory.
 * 3. Many connections can outrun the disk despite their pauses. So writers also wait before they append, if
 *    the disk needs longer for the excess than the longest pause lasts, or if the backlog is over twice the
 *    limit in bytes.
 * 4. Rules 2 and 3 don't apply to a log whose own backlog is far below the average, because other logs have
 *    caused the excess. */
#pragma once
#include <stdint.h>

enum { BLOCK_BYTES = 256 << 10 }; /* a log with this much unwritten data is worth a write to the disk */

/* A disk's measured speed: in its last seconds of work, the disk has written `bytes` in `ns` nanoseconds. */
struct disk_speed {
    int64_t bytes, ns;
};
struct disk_speed disk_speed_initial(void);
struct disk_speed disk_speed_after(struct disk_speed s, int64_t bytes, int64_t ns);

struct backlog {
    struct disk_speed speed;
    int64_t bytes;
    /* The part of `bytes` that belongs to logs with at least BLOCK_BYTES unwritten. The other logs wait for
     * more records, not for the disk. */
    int64_t due_bytes;
    int64_t n_logs, n_due_logs;
    int64_t max_ms, max_bytes;
};
int64_t backlog_max_bytes(int64_t memory, int n_dirs);
/* Returns the bytes by which a disk's backlog (appended bytes that are still only in the page cache) exceeds
 * its limits of time and size. Returns 0 if the backlog is within both limits. */
int64_t backlog_excess(const struct backlog *b);
/* Returns how long a writer pauses after it has appended `appended` bytes (rule 2). `log_bytes` is the log's
 * unwritten bytes after that append. */
int32_t backlog_pause_ms(const struct backlog *b, int64_t log_bytes, int64_t appended);
/* Returns true if the disk is so far behind that writers must wait before they append (rule 3). */
bool backlog_is_full(const struct backlog *b);
/* Returns true if an append must wait for the disk. `log_bytes` is the unwritten bytes that the log would
 * have after the append. */
bool backlog_holds_log(const struct backlog *b, int64_t log_bytes);
/* Returns true if the logs with less than BLOCK_BYTES unwritten hold so much memory together that they must
 * be written now. */
bool backlog_needs_memory(const struct backlog *b);
/* Returns how many bytes to write from the page cache to the disk in one step. */
int64_t backlog_step_bytes(const struct backlog *b);
