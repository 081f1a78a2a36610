/* Keeps log_read() and log_search() from waiting for the disk, in an environment with `never_wait`. Between cold_begin() and cold_end()
 * two things end the call with E_COLD, which its functions pass up unchanged:
 *
 *     bytes that aren't in the page cache        the caller has the pool read them, and calls again
 *     work that scans a segment or writes files  the segment is marked for log_reindex(), and the caller gets E_PENDING
 *
 * Outside such a call, and in other environments, the same functions wait for the disk and rebuild at once. */
#pragma once
#include "log/segment/segment.h"

enum { COLD_SCAN_MAX = 4 << 20 }; /* a longer scan for damage or timestamps is left to log_reindex() */
enum reindex { REINDEX_TIMESTAMPS = 1, REINDEX_INDEXES = 2, REINDEX_ABORTED = 4 };

struct cold { /* one for each environment */
    bool active;
    enum inspect inspect;    /* 0: ordinary reads */
    size_t peeked;           /* bytes that this call has read */
    struct log_range needed; /* after E_COLD; without a file, log_reindex() is needed */
};

void cold_begin(struct log *log);
/* Takes the call's result, and returns the one for its caller. With E_COLD, *needed receives the range to read. */
enum err cold_end(struct log *log, enum err err, struct log_range *needed);
/* From now on a view reads its files with file_inspect(). `peeked` counts the bytes. */
void cold_inspect(struct log *view, enum inspect how);
bool cold_is_active(const struct segment *s);
/* Like file_read(). `file` is the segment's file of that kind. In a view (task.h), a few bad sectors on an otherwise working disk cause
 * no error. They are read as filler bytes, so the caller finds a wrong CRC and treats them as damage. */
enum err cold_read(struct segment *s, enum segment_file kind, struct file *file, int64_t at, void *to,
                   size_t len, size_t *got);
/* The call is about to read so much of the .log: E_COLD asks for all of it. */
void cold_expect(struct segment *s, size_t bytes);
/* Ends a long call with E_COLD; the next one reads the .log from `at` on. */
enum err cold_pause(struct segment *s, int64_t at);
/* Marks the segment, and returns E_COLD. */
enum err cold_defer_reindex(struct segment *s, enum reindex what);
/* Call it before `bytes` of a segment are scanned for damage. E_COLD: they are too many, and log_reindex() will find the damage. */
enum err cold_check_scan(struct segment *s, int64_t bytes);
