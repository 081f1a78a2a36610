/* Saves a copy of records that are about to be truncated from a log although they may have been acknowledged,
 * for example after an unclean election. This is called setting the records aside. The records of each
 * segment go into one file at the top of the log directory:
 *
 *     weir-set-aside.<state>.<wall clock in ms>.<topic id>.<topic>-<partition>.<first offset in 20 digits>.log
 *
 * The file has the segment's bytes unchanged, so `weir dump` can read it. A long topic name is shortened at
 * its beginning. A future format would get another prefix. Kafka ignores these files, and they stay when the
 * replica moves away. broker/data/storage/set_aside_files.h deletes them.
 *
 * Loop:   any that may wait for the disk.
 * Always: 1. A copy is durable when the call returns. Until the copy is complete, the state in its name is
 *            SET_ASIDE_PARTIAL.
 *         2. The log's records aren't changed. */
#pragma once
#include "log/log.h"

struct log_range;
struct segment;

enum set_aside_state {
    SET_ASIDE_PARTIAL,
    SET_ASIDE_UNCONFIRMED, /* this replica hasn't learned that any of the records was committed */
    /* This replica knows that some of the records were committed. Or an unclean election has dropped the
     * records, so that nobody can tell. */
    SET_ASIDE_COMMITTED,
    SET_ASIDE_STATES
};

struct set_aside_file {
    enum set_aside_state state;
    int64_t time_ms;
    struct uuid topic_id;
    struct slice partition; /* <topic>-<partition>; points into the file's name */
    int64_t first_offset;
};
/* Parses the name of a weir-set-aside file. Returns false if `name` is no such name. */
bool set_aside_parse(const char *name, struct set_aside_file *out);

/* As the argument `max_bytes`, this means that the operator wants no copies: the call copies nothing, and
 * succeeds. */
enum { SET_ASIDE_NOTHING = -1 };
/* Copies the batches with these offsets to weir-set-aside files, up to the end of the segment that has the
 * last offset. Records before `committed_end` are labelled as committed. Returns E_FULL if the copies need
 * more than `max_bytes`, or if the disk has too little room. The caller must then leave the records in the
 * log. */
enum err log_set_aside(struct log *log, struct offset_range offsets, int64_t committed_end,
                       int64_t max_bytes);
/* Copies the batches with these offsets to weir-set-aside files, and labels all copies as unconfirmed (not
 * known to be committed). Unlike log_set_aside(), it copies nothing and returns E_OK if the copies don't
 * fit. */
enum err log_set_aside_if_room(struct log *log, struct offset_range offsets, int64_t max_bytes);
/* Copies the segment's .log file from the position `at` on, including damaged bytes, to a weir-set-aside
 * file. Preallocated space that is known to be unused is left out. The caller passes an error to
 * log_handle_error(). */
enum err segment_set_aside(struct segment *s, int64_t at, int64_t first_offset, bool is_committed);

/* ---- for files that belong to no open log ---- */

struct set_aside_origin {
    struct io *io;
    const char *dir;       /* the log directory */
    const char *partition; /* <topic>-<partition> */
    struct uuid topic_id;
};
/* Copies the bytes of `range` to a new weir-set-aside file. If the source file ends before the range does,
 * the copy ends there. */
enum err set_range_aside(const struct set_aside_origin *from, const struct log_range *range,
                         bool is_committed);
/* True if a copy of `bytes` takes at most half of the disk's free space beyond `keep_free`, or if the free
 * space is unknown. A copy that filled the disk would stop the appends of all other partitions. */
bool set_aside_has_room(struct io *io, const char *dir, int64_t keep_free, int64_t bytes);
