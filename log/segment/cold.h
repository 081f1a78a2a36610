/* Keeps log_read() and log_search() from waiting for the disk on a loop that serves clients
 * (log_env_config.never_wait). Bytes are "cold" if they aren't in the page cache.
 *
 * Those functions bracket their work with cold_begin() and cold_end(). In between, two things end the work
 * with E_COLD, which all inner functions pass up unchanged:
 * - The work needs cold bytes. The caller then has the thread pool read the bytes, and calls again.
 * - The work would have to scan a segment or write files. The segment is then marked for log_reindex(), and
 *   the caller gets E_PENDING.
 *
 * Outside that bracket, and on other loops, the same inner functions wait for the disk, and rebuild indexes
 * at once. */
#pragma once
#include "log/segment/segment.h"

/* An event loop that serves clients scans at most this many bytes of a segment for damage or timestamps. A
 * longer scan is left to log_reindex(), on another thread. */
enum { COLD_SCAN_MAX = 4 << 20 };
enum reindex { REINDEX_TIMESTAMPS = 1, REINDEX_INDEXES = 2, REINDEX_ABORTED = 4 };

struct cold { /* the state of the current read; each log_env has one */
    bool active;
    enum inspect inspect; /* the mode for file_inspect(), or 0 for ordinary reads */
    size_t peeked;        /* bytes that this call has read */
    /* After E_COLD: the file range that the read needs in the page cache. If needed.file is NULL, the read
     * needs log_reindex() to run instead. */
    struct log_range needed;
};

void cold_begin(struct log *log);
/* Ends a read that must not wait for the disk, and that cold_begin() has begun. `err` is the read's result,
 * and the return value is the error for the read's caller. If that is E_COLD, *needed receives the file range
 * to bring into the page cache. */
enum err cold_end(struct log *log, enum err err, struct log_range *needed);
/* Makes `view`, a task's private copy of a log (task.h), read its files with file_inspect() in the mode `how`
 * from now on. cold.peeked counts the bytes that it reads. */
void cold_inspect(struct log *view, enum inspect how);
bool cold_is_active(const struct segment *s);
/* Like file_read(), but returns E_COLD where a serving loop would have to wait for the disk. `file` is the
 * segment's file of that `kind`. A few bad sectors on an otherwise working disk cause no error. They are read
 * as filler bytes, so the caller finds a wrong CRC, and treats the batch as damaged (damage/sectors.h). */
enum err cold_read(struct segment *s, enum segment_file kind, struct file *file, int64_t at, void *to,
                   size_t len, size_t *got);
/* Notes that the read which is under way will need `bytes` more of the segment's .log file. If that read then
 * ends with E_COLD, because some bytes aren't in the page cache, it asks its caller to load all those bytes
 * at once. */
void cold_expect(struct segment *s, size_t bytes);
/* Interrupts a long scan of the segment, so that the event loop isn't stalled, and returns E_COLD. The caller
 * of the read is asked to bring the .log file from the position `at` on into the page cache. The next read
 * continues the scan there. */
enum err cold_pause(struct segment *s, int64_t at);
/* Marks the segment so that log_reindex() will rebuild `what` on another thread. Returns E_COLD, which ends
 * the read that is under way. */
enum err cold_defer_reindex(struct segment *s, enum reindex what);
/* Checks whether the read that is under way may scan `bytes` of the segment for damage. Returns E_COLD if
 * that would stall an event loop that serves clients. log_reindex() will then find the damage, on another
 * thread. */
enum err cold_check_scan(struct segment *s, int64_t bytes);
