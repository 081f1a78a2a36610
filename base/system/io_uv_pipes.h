/* Lets a pipe stand wherever a user names a file to read: <(command), /dev/stdin, a FIFO or a terminal. Scripts
 * use pipes to keep passwords off the disk.
 *
 * A pipe has no size, and yields its bytes only once, but weir reads some files twice. So the first reader
 * copies the pipe to its end into a file without a name, and each reader of that path gets the copy.
 * file_open() does that by itself.
 *
 * Loop:   any thread. An event loop gets the copies that exist, but makes none: a pipe may block for ever, and
 *         a client can choose some of the paths that a node's loops read.
 * Memory: a copy lasts until the process ends. */
#pragma once
#include "base/err.h"

/* If *path names a pipe, replaces *path by the path of the pipe's copy. On an event loop, a FIFO that has no
 * copy gives E_UNSUITABLE. */
enum err pipe_replace_by_copy(const char **path);
/* Gives the copies to all programs that this process starts from now on. Call it only if those programs are
 * weir itself, and get the same paths: in a shell, /dev/fd/63 would soon name another pipe. */
void pipe_hand_down_copies(void);
