/* Implements base/io.h with real files, sockets, threads and time, on libuv. A process has one `struct io`.
 *
 * Loop:   on Linux the serving loops share threads, and each other loop has its own thread. The main thread
 *         only waits in io_uv_run(), which returns when every loop has stopped. Before the first loop starts,
 *         the main thread may make blocking calls on files. So a tool that only reads files needs no loop.
 *
 * The first SIGTERM or SIGINT posts the message that was registered with io_on_stop(). If no message is
 * registered, or a second signal comes, the signal ends the process as usual. */
#pragma once
#include "base/io.h"

/* The stack size of a loop's thread, and the size of the guard area beyond the stack. The same stack size
 * applies with AddressSanitizer and in the simulator. The guard area is large, because a large stack frame of
 * a library could skip over a single guard page. */
enum { LOOP_STACK_BYTES = 256 * 1024, LOOP_GUARD_BYTES = 1024 * 1024 };

struct io *io_uv_new(void);
void io_uv_run(struct io *io);
/* Writes the pending log lines, and frees `io`. Call it after all loops have stopped. */
void io_uv_drop(struct io *io);
/* Takes ownership of the connected socket `fd`, such as a socket to a child process. Returns a "ticket": the
 * number with which an event loop takes the socket over by sock_adopt(). */
int io_uv_socket_ticket(struct io *io, int fd);
