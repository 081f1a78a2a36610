/* The operating-system functions for event loops, files and sockets for which Linux has a better way than
 * POSIX. This interface has two implementations: linux/io_uv_*.c and posix/io_uv_posix.c. `make SYSTEM=posix`
 * chooses the second.
 *
 * Both implementations also define these functions of base/io.h: io_populate_pages(), io_keep_free_memory(),
 * io_return_free_memory(), file_peek(), file_warm(), file_inspect() and file_drop_differing_cache(). */
#pragma once
#include "base/system/io_uv_internal.h"
#include <signal.h>
#include <sys/socket.h>

/* ---- the process ---- */

int64_t memory_max_read(void);
int cores_read(void);
/* Gets random bytes from the kernel, and returns the same as read(). */
ssize_t random_read(void *to, size_t len);
size_t offset_in_program(const void *code);
void configure_malloc(void);
/* Starts the loop's timer that periodically returns freed malloc memory to the kernel. Each time, the timer
 * trims the memory of the thread that then runs the loop. Call this from a callback of `loop`. The POSIX
 * variant does nothing. */
void trim_arena_later(struct loop *loop);

/* Prepares signals_wait() for the signals in `set`, which all threads must have blocked. Returns false, and
 * sets errno, after an error. */
bool signals_open(struct io *io, const sigset_t *set);
/* Blocks the main thread until a signal in `set` arrives, or io->all_stopped is sent. Returns the signal's
 * number, or 0 if no signal has arrived. The function may also return 0 spuriously. */
int signals_wait(struct io *io, const sigset_t *set);
void signals_close(struct io *io);

/* ---- threads ---- */

void thread_set_name(pthread_t thread, const char *name);
/* Waits while *word is 0, as on a futex, but at most until the time `until` on the monotonic clock. INT64_MAX
 * means no time limit. The function may return spuriously. */
void word_wait(_Atomic uint32_t *word, int64_t until);
void word_wake(_Atomic uint32_t *word);

/* The scheduler assigns the serving loops to threads. On Linux the serving loops share threads. On POSIX each
 * serving loop has its own thread, and scheduler_new() returns NULL. */
struct scheduler *scheduler_new(struct heap *heap);
void scheduler_add(struct scheduler *s, struct loop *loop);
/* The main function of a scheduler's thread. Start one such thread for each serving loop. */
void *scheduler_thread_main(void *loop);
/* Makes the scheduler run one turn of the serving loop, in which the loop handles its pending events once.
 * Any thread may call this. */
void scheduler_wake(struct scheduler *s, struct loop *loop);
/* Makes the scheduler's threads end. Call this after all loops have ended. */
void scheduler_end(struct scheduler *s);
void scheduler_drop(struct scheduler *s, struct heap *heap);

/* ---- files ---- */

/* sync_descriptors() syncs each descriptor, concurrently if the kernel can do that. errs[i] gets the result
 * for fds[i]. Of a file only the data is synced, and of a directory everything. */
enum { SYNCS_AT_ONCE = 256 };
enum descriptor_kind { OF_FILES, OF_DIRECTORIES };
void sync_descriptors(const int *fds, int n, enum descriptor_kind kind, enum err *errs);
/* Hints to the kernel to start writing this range of the file to the disk. The call doesn't wait, and doesn't
 * consume a write error that a later call should report. A `len` of 0 means up to the end of the file. */
void range_start_writing(int fd, int64_t at, int64_t len);
/* Writes the range's dirty pages to the disk, and waits. Returns false if the file may have lost pages. */
bool range_write_and_wait(int fd, int64_t at, int64_t len);
/* Marks the file, with an extended attribute, as having had a failed write to the disk. Linux keeps the pages
 * that it couldn't write in the page cache, and counts them as clean. So after weir restarts, a sync of the
 * file would succeed without writing those pages. The attribute tells redo_failed_writes() to have the pages
 * written again.
 *
 * Call this as soon as the kernel has reported the error, because any later system call may hang until the
 * process is killed. The POSIX variant marks nothing. */
void mark_failed_write(int fd);
/* If mark_failed_write() has marked the file as having had a failed write, makes the file's cached pages
 * dirty, so that the kernel writes them again, and removes the attribute. Call this right after opening a
 * file for writing. The POSIX variant does nothing. */
enum err redo_failed_writes(struct file *f);
/* Locks the whole file until this descriptor is closed. The lock also excludes other descriptors of this
 * process. Returns false, and sets errno, after an error. */
bool descriptor_lock(int fd);

/* ---- sockets ---- */

/* The TCP keepalive settings, which detect a dead peer on an idle connection. The connection fails after
 * KEEP_IDLE_S + KEEP_INTERVAL_S * KEEP_COUNT seconds without a response. */
enum { KEEP_IDLE_S = 60, KEEP_INTERVAL_S = 15, KEEP_COUNT = 4 };

/* Works like accept(), but returns a non-blocking socket. */
int socket_accept(int listener, struct sockaddr *peer, socklen_t *len);
/* Hints to the kernel to report a new connection only once the connection has data to read. */
void socket_defer_accept(int listener);
void socket_set_system_options(int fd);
void socket_disable_local_pacing(int fd, const struct sockaddr_storage *peer);
/* Works like recv(), and also sets *arrived_at to the time at which the bytes reached this machine, or to 0
 * if that isn't known. `now` is the loop's current time, and *arrived_at is on the same clock. */
ssize_t socket_receive(int fd, void *to, size_t len, int64_t now, int64_t *arrived_at);
ssize_t socket_send(int fd, const struct msghdr *m, bool more_follows);
/* Sends `len` bytes of `file`, from the position `at` on, to the socket `fd`. Returns the same as send(), but
 * 0 means that the file ends at `at`. */
ssize_t socket_send_file(int fd, int file, off_t at, size_t len);
/* For a socket that currently can't send, returns true if the peer seems to be dead. */
bool socket_peer_is_dead(int fd);

/* Sets an integer socket option, and ignores errors. The options that weir sets aren't essential, and a
 * socket that was reset rejects some of them. */
static inline void socket_set_option(int fd, int level, int option, int value)
{
    (void)setsockopt(fd, level, option, &value, sizeof(value));
}
