/* The private structs and functions of the io_uv*.c files, which implement base/io.h on libuv. */
#pragma once
#include "base/check.h"
#include "base/containers/vector.h"
#include "base/io.h"
#include "base/system/io_uv.h"
#include "base/system/system.h"
#include "base/trace.h"
#include <pthread.h>
#include <stdatomic.h>
#include <uv.h>

/* The buffer in which log lines wait for a separate thread that writes them to stderr. So a full pipe or a
 * slow disk behind stderr blocks no event loop. */
struct log_writer {
    pthread_mutex_t lock;
    pthread_cond_t has_lines;
    pthread_t thread;
    bool started, ending;
    struct bytes waiting;
    /* The bytes in `waiting` that came from io_log(), and not from io_log_always(). Only these bytes count
     * towards the limit at which lines are dropped. */
    size_t droppable;
    struct bytes newest; /* a copy of the newest lines, for io_recent_log() */
    uint64_t dropped;
    struct log_progress progress;
    bool journal; /* True if stderr is systemd's journal. Each line then begins with its syslog priority. */
};

/* A connection that a listener has accepted, and that no loop has taken over with sock_adopt() yet. Code
 * outside base/ refers to it by `number`. */
struct ticket {
    int number, fd;
    const struct listener *from;
};

/* The process's list of write-backs, which are writes of dirty pages to the disk without a sync. A later sync
 * looks here for failed write-backs of its file (io_uv_write_back.c). */
struct write_backs {
    pthread_mutex_t lock;
    pthread_cond_t ended;
    struct list list; /* the write-backs that are running or have failed, oldest first */
    uint64_t begun;
};

struct io {
    struct heap *heap;
    int files_max;
    int64_t memory_max;
    int cores;
    int64_t started_at_ms;
    struct trace *trace;
    struct log_writer log;
    struct write_backs write_backs;
    _Atomic int64_t syncs_are_slow_until; /* by io_clock(); see is_worth_syncing_together() */
    pthread_mutex_t pool_lock;            /* the mutex behind io_lock() */
    pthread_mutex_t lock;                 /* protects the fields below */
    struct list loops;
    /* Assigns the serving loops (the event loops that serve clients) to threads. NULL until the first serving
     * loop starts. */
    struct scheduler *scheduler;
    int running;
    struct loop *stop_loop;
    struct msg *stop;
    VECTOR(struct ticket) tickets;
    int next_ticket;
    struct system_wakeup all_stopped; /* Wakes the main thread when the last loop has stopped. */
    int signal_fd;                    /* the signalfd, which only Linux has */
    /* The socket for sd_notify messages to the service manager, or -1 if there is no service manager. */
    int notify_fd;
};

/* A loop keeps its timers in this many sorted lists: one list for each power of two of the delay in
 * milliseconds. The timers in one list have similar delays, so a new timer belongs at or near the list's end,
 * and is inserted quickly. */
enum { TIMER_LISTS = 32 };

/* The state that weir's scheduler keeps for one serving loop. That scheduler runs the serving loops on shared
 * threads, and exists only on Linux. The scheduler's lock protects this struct. */
struct scheduled {
    struct list in_loops, in_ready;
    enum { SLEEPING, READY, RUNNING, RUNNING_AND_WOKEN } state;
    bool has_socket_events;
    bool has_used_up_watch; /* Those events were reported by the epoll that reports a loop only once. */
    int64_t due;            /* while the loop sleeps, the time of the loop's earliest timer */
};

/* In each turn, an event loop handles its sockets, its mailbox of posted messages, its timers and its pending
 * writes. Then the loop sleeps until there is more work.
 * 1. The mailbox (loop.mail) is a lock-free stack. Senders push messages. The loop takes the whole stack, and
 *    reverses it.
 * 2. ASLEEP is a bit in loop.mail, which is set only while the loop sleeps or is about to sleep. Only the
 *    sender that clears the bit wakes the loop. loop_post_quietly() leaves the bit set. */
enum { ASLEEP = 1 };
struct loop {
    struct io *io;
    struct list link; /* the node in the list io->loops */
    enum loop_kind kind;
    char name[16];
    /* The thread that was started for this loop. On Linux, a thread that was started for a serving loop may
     * run any serving loop. */
    pthread_t thread;
    int64_t now;
    int64_t step_from; /* when the current callback began */
    /* The thread's CPU time when the current callback began, or 0 if it wasn't measured. */
    int64_t cpu_time_from;
    _Atomic int64_t cpu_ns; /* the CPU time used so far, counted only for a serving loop */
    struct list timers[TIMER_LISTS];
    uint32_t timers_used; /* bit i is set if timers[i] may have a timer */

    /* Padding that puts `mail` and the fields after it into a separate cache line, because other threads
     * write those fields. */
    char padding[64];
    /* The top of the stack of posted messages, or 0 if there is no message, combined with the bit ASLEEP. */
    _Atomic uintptr_t mail;
    /* An event loop of the kind DISK, which has no sockets to poll, sleeps by waiting on this word, as on a
     * futex. */
    _Atomic uint32_t woken;
    /* A loop that sleeps in libuv polls this descriptor, so that other threads can wake the loop. */
    struct system_wakeup wakeup;
    struct scheduled scheduled;

    /* The loop's aio_context_t for syncs (linux/io_uv_sync.c), or 0 if the loop has none. */
    unsigned long aio;
    struct timer aio_idle;
    struct timer trim; /* The timer that returns freed memory to the kernel (linux/io_uv_malloc.c). */

    struct msg start, stop;
    bool stopping;
    struct msg *stopped;

    /* The remaining fields are for sockets, so the loops of the kind DISK, which own no sockets, don't use
     * them. */
    uv_loop_t uv;
    uint8_t *read_buffer; /* NULL until loop_read_buffer() is called */
    bool is_wakeable;     /* true if the loop sleeps in libuv, and so uses wake_poll and wake_timer */
    uv_poll_t wake_poll;
    uv_timer_t wake_timer;
    /* True if the loop must run libuv's poll before it sleeps: its sockets may have more events, or libuv has
     * yet to tell the kernel which sockets to watch. */
    bool must_poll;
    /* True while the scheduler may report no further socket events for this loop, so that the loop has to poll
     * its sockets itself until they have none. */
    bool is_unwatched;
    struct list conns, listeners;
    struct list unsent; /* connections that have data to write */
    struct list ending; /* connections whose closing the loop has yet to finish */
    struct timer watch; /* A timer that checks for dead peers. It is set while a connection can't send. */
    bool watching;
    /* Limits the rate of log lines: before this time, the loop writes no further line about a refused
     * connection. */
    int64_t quiet_until;
};

struct file {
    struct io *io;
    int fd;
    atomic_int refs;
    atomic_bool peek_missed; /* True if file_peek() has missed the page cache since the last file_warm(). */
    /* Lets only one thread at a time wait for a sync of this file. The kernel reports a failed write to only
     * one caller, so that caller must set `sync_failed` before the next thread syncs. */
    uv_sem_t sync_turn;
    /* True once a sync of the file has failed. The flag is never cleared, because the kernel may have
     * discarded pages that it couldn't write. */
    bool sync_failed;
    /* The first position at which file_inspect() has found the page cache to differ from the disk. INT64_MAX
     * if no difference was found. */
    int64_t differs_at;
};

int64_t clock_ns(void); /* Returns the monotonic clock in nanoseconds. */
/* Marks the loop as awake, so that senders of messages no longer wake the loop's thread. */
void loop_mark_awake(struct loop *loop);
void step_begin(struct loop *loop);
/* Ends the timing of the callback that the event loop has just run (a "step"), and starts the timing of the
 * next callback. If the callback was slow, its address `what` is logged. */
void step_end(struct loop *loop, const void *what);

/* Returns the loop that this thread is running, or NULL if the thread runs no loop. */
struct loop *loop_current(void);

void *loop_thread_main(void *loop); /* The main function of a thread that runs only this one loop. */
/* loop_run_shared_turn() runs one turn of a serving loop on this thread: it handles the loop's pending events
 * once, without waiting for more. It returns the time until which the loop may sleep, 0 if the loop has more
 * work, or LOOP_ENDED if the loop has stopped. */
enum { LOOP_ENDED = -1 };
int64_t loop_run_shared_turn(struct loop *loop, int64_t now);

/* Ends the process with an error message, because the system has refused a resource without which the process
 * can't start. */
[[noreturn]] void start_failed(const char *what, int error);
/* Runs fn(arg) on a new detached thread. This is for rare and slow system calls. Returns false if the system
 * can't create a thread. */
bool run_in_background(void *(*fn)(void *), void *arg);

void net_start(struct loop *loop);
/* Lets other threads wake this loop while the loop sleeps in net_wait(). */
void net_make_wakeable(struct loop *loop);
/* Waits for socket events, at most until the time `until`, and handles them. INT64_MAX means no time
 * limit. */
void net_wait(struct loop *loop, int64_t until);
void net_flush(struct loop *loop);
/* Returns true if the loop's sockets have work for the next turn, so that the loop must not sleep. */
bool net_has_pending_work(const struct loop *loop);
void net_close_all(struct loop *loop);
/* Returns true if the loop has neither a connection nor a listener. */
bool net_has_no_sockets(const struct loop *loop);
void net_end(struct loop *loop);

void log_writer_init(struct io *io);
void log_writer_end(struct io *io);

enum err err_of_errno(int error);
/* Fails an assertion if it is called on an event loop of the kind NET, which must never wait for a disk. */
void assert_may_block(void);
/* Reads like pread(), but *got is less than `len` only at the end of the file. */
enum err descriptor_read(int fd, int64_t at, void *to, size_t len, size_t *got);

/* Write-backs, which write dirty pages to the disk without a sync (io_uv_write_back.c). */
void write_backs_init(struct io *io);
void write_backs_drop(struct io *io);
enum err write_back_range(struct io *io, int fd, int64_t at, int64_t len);
/* Checks whether a successful sync of `fd` can be trusted. Returns E_IO if an earlier write-back of the file
 * (a write of its dirty pages without a sync) has failed, because the kernel doesn't report that failure
 * again to the sync. Waits for the file's write-backs that are still running. Call this after the sync has
 * succeeded. */
enum err write_backs_check(struct io *io, int fd);
