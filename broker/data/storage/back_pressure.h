/* The pure rules by which a log directory's disk sets the pace of those who write to it. write_back.h carries them out.
 *
 * The backlog is what has been appended and isn't written back yet. The kernel blocks a thread that appends to a file while it writes that
 * file's backlog, and all writers when about 15 % of the memory is dirty. So the backlog has a limit in time and one in bytes.
 *
 * 1. Within both limits nobody waits.
 * 2. If either limit is exceeded, a writer pauses after its append. The pause grows with the excess and with the size of the append.
 *    So all writers together get the disk's speed. A pause holds no memory.
 * 3. Many connections can outrun the disk despite their pauses. So appends wait beforehand if the excess takes longer than the longest
 *    pause, or at twice the limit in bytes.
 * 4. Rules 2 and 3 don't apply to a log whose backlog is far below the average, because other logs have caused the excess. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

enum { BLOCK_BYTES = 256 << 10 }; /* so much of one log is worth a write */

/* What the disk has written in its last seconds of work. */
struct disk_speed {
    int64_t bytes, ns;
};
struct disk_speed disk_speed_initial(void);
struct disk_speed disk_speed_after(struct disk_speed s, int64_t bytes, int64_t ns);

struct backlog {
    struct disk_speed speed;
    int64_t bytes;
    /* Without the logs that have less than a block. These wait for more records, not for the disk. */
    int64_t due_bytes;
    int64_t n_logs, n_due_logs;
    int64_t max_ms, max_bytes;
};
int64_t backlog_max_bytes(int64_t memory, int n_dirs);
int64_t backlog_excess(const struct backlog *b); /* in bytes; 0: rule 1 */
/* Rule 2, after an append that has left its log with `log_bytes` of backlog. */
int32_t backlog_pause_ms(const struct backlog *b, int64_t log_bytes, int64_t appended);
bool backlog_is_full(const struct backlog *b); /* rule 3 applies */
/* True if an append has to wait after which its log would have so much backlog. */
bool backlog_holds_log(const struct backlog *b, int64_t log_bytes);
bool backlog_needs_memory(const struct backlog *b);  /* logs with less than a block can't wait for more */
int64_t backlog_step_bytes(const struct backlog *b); /* how much the disk is given at once */
