/* Shared by the files of io_uv: one turn of a loop, and where each part takes its turn. */
#pragma once
#include "check.h"
#include "io.h"
#include "io_uv.h"
#include "trace.h"
#include "vector.h"
#include <pthread.h>
#include <stdatomic.h>
#include <uv.h>

/* Log lines wait here for a thread that writes them, so that a full pipe or a slow disk behind stderr stops no loop. */
struct say {
    pthread_mutex_t lock;
    pthread_cond_t some;
    pthread_t thread;
    bool started, ending;
    struct bytes waiting;
    size_t droppable;    /* bytes in `waiting` that came from io_log(): at most SAY_MAX */
    struct bytes newest; /* for io_recent_log() */
    uint64_t dropped;
    bool journal; /* stderr is the journal: a line begins with its priority */
};

/* A connection that was accepted and not yet adopted. */
struct ticket {
    int number, fd;
    const struct listener *from;
};

struct io {
    struct heap *heap;
    int files_max;
    int64_t memory_max;
    struct trace *trace;
    struct say say;
    pthread_mutex_t lock; /* all below */
    struct list loops;
    int running;
    struct loop *stop_loop;
    struct msg *stop;
    VECTOR(struct ticket) tickets;
    int next_ticket;
    int quiet_fd; /* eventfd: the last loop has stopped */
    int signal_fd;
    int notify_fd; /* the service manager; -1: there is none */
};

/* Timers lie in lists by how far ahead they were set, a list for each power of two of milliseconds. Timers of
 * one list have been set for about the same time ahead, so a new one belongs at its end or close to it. */
enum { TIMER_LISTS = 32 };

/* A loop's turn: sockets, mailbox, timers, writes; then it sleeps until one of them has something.
 * 1. The mailbox is a stack that senders push on and the loop takes as a whole and turns round.
 * 2. ASLEEP is set in it only while the loop sleeps or is about to: the sender that clears it wakes the loop, all
 * others need not. What is posted quietly leaves it set. */
enum { ASLEEP = 1 };
struct loop {
    struct io *io;
    struct list link; /* of io->loops */
    enum loop_kind kind;
    char name[16];
    pthread_t thread;
    int64_t now;
    int64_t step_from;     /* when the callback under way began */
    int64_t computed_from; /* the processor time of the thread then; 0: not measured */
    struct list timers[TIMER_LISTS];
    uint32_t timers_used; /* a bit for each list that may have a timer */

    char apart[64];         /* senders' cache line from the loop's own */
    _Atomic uintptr_t mail; /* the last message posted, or 0; and ASLEEP */
    _Atomic uint32_t woken; /* DISK loops sleep on it */
    int wake_fd;            /* NET loops poll it */

    struct msg stop;
    bool stopping;
    struct msg *stopped;

    /* NET loops only. */
    uv_loop_t uv;
    uv_poll_t wake_poll;
    uv_timer_t wake_timer;
    struct list conns, listeners;
    struct list unsent; /* connections with something to write */
    struct list ending; /* connections to finish */
    struct timer watch; /* set while a connection can't send: has its peer vanished? */
    bool watching;
    int64_t quiet_until; /* no line about a refused connection before then */
};

void step_begin(struct loop *loop);
void step_end(struct loop *loop, const void *what); /* ends a callback's time; the next one's begins */

struct loop *loop_current(void); /* of this thread; NULL outside loops */

/* Ends the process with a message, because the system has refused something that it can't start without. */
_Noreturn void start_failed(const char *what, int error);

void net_start(struct loop *loop);
void net_wait(struct loop *loop, int64_t until); /* runs sockets; INT64_MAX: no timer */
void net_flush(struct loop *loop);
bool net_busy(const struct loop *loop); /* has work for the next turn at once */
void net_close_all(struct loop *loop);
bool net_empty(const struct loop *loop); /* no connection, no listener */
void net_end(struct loop *loop);

void say_init(struct io *io);
void say_end(struct io *io);

enum err err_of_errno(int error);
int file_fd(const struct file *f);
